// SPDX-License-Identifier: GPL-2.0
/*
 * The basic workload: compute a chain of numbers and verify it.
 *
 * Each link of the chain is stored in a ring buffer, and the ring is periodically recomputed from
 * its oldest link. The program sleeps between rounds, because most tests only need something to
 * migrate and emulated nodes are slow. Any argument, such as "busy", disables the sleep.
 *
 * With "vdso" it reads the clock constantly, so that it is usually frozen inside the vDSO. With
 * "deep" it counts at the bottom of a recursion.
 */
#include "workload.h"

#define RING	(1u << 16)

static uint64_t ring[RING];
static uint64_t count;
static bool rests;

static uint64_t next(uint64_t z)
{
	z += 0x9e3779b97f4a7c15ull;
	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9ull;
	return z ^ (z >> 31);
}

static void step(void)
{
	ring[(count + 1) % RING] = next(ring[count % RING]);
	count++;
}

static void verify(void)
{
	uint64_t first = count >= RING ? count - RING + 1 : 0, i;

	for (i = first; i < count; i++)
		if (next(ring[i % RING]) != ring[(i + 1) % RING]) {
			fail("link %llu of %llu is wrong", (unsigned long long)i,
			     (unsigned long long)count);
			return;
		}
}

static void count_on(bool vdso)
{
	uint64_t last = clock_ns(CLOCK_MONOTONIC), now;
	unsigned int i;

	/* A test may ask it to stop as soon as it is ready. */
	while (working() || !count) {
		for (i = 0; i < 20000; i++) {
			step();
			if (!vdso)
				continue;
			now = clock_ns(CLOCK_MONOTONIC);
			if (now < last)
				fail("the clock ran back by %llu ns",
				     (unsigned long long)(last - now));
			last = now;
		}
		verify();
		if (rests)
			pause_ms(50);
	}
}

static unsigned int deep(unsigned int level, bool vdso)
{
	volatile unsigned char frame[256];
	unsigned int i, sum = 0;

	memset((void *)frame, level, sizeof(frame));
	if (level)
		sum = deep(level - 1, vdso);
	else
		count_on(vdso);
	for (i = 0; i < sizeof(frame); i++)
		sum += frame[i] != (unsigned char)level;
	return sum;
}

int main(int argc, char **argv)
{
	bool vdso = argc > 2 && !strcmp(argv[2], "vdso");
	bool recurse = argc > 2 && !strcmp(argv[2], "deep");

	work_begin(argc, argv);
	rests = argc == 2;
	ring[0] = 42;
	work_ready();
	VERIFY(deep(recurse ? 2000 : 0, vdso) == 0);
	verify();
	VERIFY(count > 0);
	return work_end();
}
