// SPDX-License-Identifier: GPL-2.0
/*
 * A process that holds memory and measures its own downtime.
 *
 *   touch MIB FILE [zero|warm|sweep]
 *
 * It fills MIB of memory with incompressible data ("zero": it touches every page but leaves it
 * zero). It then prints "ready", and keeps reading the clock and writing words at random ("warm":
 * within 256 KiB; "sweep": all words in order). On SIGUSR1 it records the longest gap since the
 * previous SIGUSR1. On SIGTERM it does the same, verifies the memory, writes a line of JSON to
 * FILE, and exits with 0, or with 1 if the memory is corrupt.
 *
 * It uses CLOCK_REALTIME, the only clock that keeps advancing across a migration by other tools.
 * The nodes' clocks are synchronized beforehand (stream.c).
 */
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>

#define WORDS_PER_PAGE	(4096 / sizeof(uint64_t))
#define WARM_PAGES	64
#define GAPS_MAX	100

static volatile sig_atomic_t mark, end;
static size_t sweep;		/* 1 + the words written in order, or 0 to write at random */

static void on_signal(int sig)
{
	if (sig == SIGUSR1)
		mark = 1;
	else
		end = 1;
}

static uint64_t xorshift(uint64_t *state)
{
	*state ^= *state << 13;
	*state ^= *state >> 7;
	*state ^= *state << 17;
	return *state;
}

static int64_t now_us(void)
{
	struct timespec t;

	clock_gettime(CLOCK_REALTIME, &t);
	return t.tv_sec * INT64_C(1000000) + t.tv_nsec / 1000;
}

static uint64_t sum(const uint64_t *memory, size_t words)
{
	uint64_t total = 0;

	for (size_t i = 0; i < words; i++)
		total += memory[i] * (i | 1);
	return total;
}

/* Write to memory and track the change of the checksum, to avoid reading it all again. */
static uint64_t touch(uint64_t *memory, size_t pages, uint64_t *random, int zero)
{
	uint64_t change = 0;

	for (int n = 0; n < 100; n++) {
		uint64_t r = xorshift(random);
		size_t i = sweep ? sweep++ % (pages * WORDS_PER_PAGE) :
			   r % pages * WORDS_PER_PAGE + (r >> 40) % WORDS_PER_PAGE;
		uint64_t value = zero ? 0 : r;

		change += (value - memory[i]) * (i | 1);
		memory[i] = value;
	}
	return change;
}

static int report(const char *file, size_t mib, const int64_t *gap, int gaps, int ok)
{
	FILE *f = fopen(file, "w");

	if (!f)
		return 1;
	fprintf(f, "{\"mib\": %zu, \"ok\": %s, \"gaps_us\": [", mib, ok ? "true" : "false");
	for (int i = 0; i < gaps; i++)
		fprintf(f, "%s%lld", i ? ", " : "", (long long)gap[i]);
	fputs("]}\n", f);
	return fclose(f) || !ok;
}

int main(int argc, char **argv)
{
	size_t mib = argc > 2 ? strtoul(argv[1], NULL, 10) : 0;
	int zero = argc > 3 && !strcmp(argv[3], "zero");
	size_t pages = mib << 8, words = pages * WORDS_PER_PAGE;
	uint64_t random = 0x9e3779b97f4a7c15, expected, *memory;
	int64_t before, gap[GAPS_MAX] = { 0 };
	int gaps = 0;

	if (!mib) {
		fputs("usage: touch MIB FILE [zero|warm|sweep]\n", stderr);
		return 2;
	}
	memory = mmap(NULL, mib << 20, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (memory == MAP_FAILED)
		return 1;
	signal(SIGUSR1, on_signal);
	signal(SIGTERM, on_signal);
	for (size_t i = 0; i < words; i += zero ? WORDS_PER_PAGE : 1)
		((volatile uint64_t *)memory)[i] = zero ? 0 : xorshift(&random);
	expected = sum(memory, words);
	if (argc > 3 && !strcmp(argv[3], "warm"))
		pages = WARM_PAGES;
	sweep = argc > 3 && !strcmp(argv[3], "sweep");
	puts("ready");
	fflush(stdout);

	for (before = now_us(); !end; ) {
		int64_t now;

		expected += touch(memory, pages, &random, zero);
		now = now_us();
		if (now - before > gap[gaps])
			gap[gaps] = now - before;
		if (mark && gaps < GAPS_MAX - 1)
			gaps++;
		mark = 0;
		before = now;
	}
	return report(argv[2], mib, gap, gaps + 1, sum(memory, words) == expected);
}
