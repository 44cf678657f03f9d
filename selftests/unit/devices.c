// SPDX-License-Identifier: GPL-2.0
/* Test the table of the device numbers that a job knows. */
#include <stdlib.h>

#include "../../module/core/devices.h"
#include "../lib/ktap.h"

#define NUMBERS	24
#define KEYS	12

union table {
	struct ctm_devices t;
	char bytes[sizeof(struct ctm_devices) + CTM_DEVICES_MAX * sizeof(struct ctm_device)];
};

static union table job, node;

static void boots(u64 boot)
{
	node.t = (struct ctm_devices){ .boot = boot };
}

static void mounts(u64 key, u32 real)
{
	node.t.entry[node.t.count++] = (struct ctm_device){ key, real, real };
}

static bool is_valid(void)
{
	return ctm_devices_valid(&job.t, ctm_devices_size(job.t.count));
}

static u32 sees(u32 real)
{
	return ctm_devices_translate(&job.t, real);
}

static void arrives(void)
{
	const union table old = job;

	ctm_devices_merge(&job.t, &old.t, &node.t);
	CHECK(is_valid());
	for (u32 a = 1; a <= NUMBERS; a++)
		for (u32 b = 1; b < a; b++)
			CHECK(sees(a) != sees(b));
}

static void swapped(void)
{
	job.t.count = 0;
	boots(1), mounts(3, 8), mounts(5, 9), mounts(2, 20), arrives();
	CHECK(!ctm_devices_differ(&job.t));
	boots(2), mounts(3, 9), mounts(5, 8), mounts(4, 20), arrives();
	CHECK(ctm_devices_differ(&job.t) && sees(9) == 8 && sees(8) == 9 && sees(20) == 20);
	boots(3), mounts(2, 21), arrives();
	CHECK(sees(21) == 20 && sees(7) == 7);
}

static void reused(void)
{
	job.t.count = 0;
	boots(1), mounts(2, 15), arrives();
	boots(1), mounts(4, 15), arrives();
	boots(2), mounts(2, 16), mounts(4, 17), arrives();
	CHECK(sees(17) == 15);
}

/* A job that visits more nodes than its table holds still knows the shared file system. */
static void other_disks(void)
{
	u32 last = 0;

	job.t.count = 0;
	for (u32 i = 1; i < CTM_DEVICES_MAX + 50; i++) {
		boots(i), mounts(i << 1 | CTM_DEVICE_DISK, 8), mounts(2, 10 + i % 7), arrives();
		CHECK(sees(8) != last && sees(10 + i % 7) == 11);
		last = sees(8);
	}
}

static void random_mounts(void)
{
	u32 before[NUMBERS + 1];

	for (u32 round = 0; round < 20000; round++) {
		bool same = rand() % 2;

		if (round % 20 == 0)
			job.t.count = 0;
		for (u32 n = 1; n <= NUMBERS; n++)
			before[n] = sees(n);
		boots(job.t.boot + !same);
		for (u32 key = 0; key < KEYS; key++)
			if (rand() % 3)
				mounts(key, 1 + rand() % NUMBERS);
		arrives();
		for (u32 n = 1; same && n <= NUMBERS; n++)
			CHECK(sees(n) == before[n]);
	}
}

static void forged(void)
{
	u32 accepted = 0;

	for (u32 round = 0; round < 20000; round++) {
		job.t = (struct ctm_devices){ .boot = rand() % 2, .count = 4 };
		for (u32 i = 0; i < job.t.count; i++)
			job.t.entry[i] = (struct ctm_device){ rand() % 4, rand() % 6, rand() % 6 };
		if (!is_valid())
			continue;
		accepted++;
		boots(1), mounts(rand() % 4, rand() % 6), mounts(rand() % 4, rand() % 6), arrives();
	}
	CHECK(accepted > 100);
	CHECK(!ctm_devices_valid(&node.t, ctm_devices_size(node.t.count) - 1));
	job.t.count = CTM_DEVICES_MAX + 1;
	CHECK(!is_valid());
}

static const struct ktap_test tests[] = {
	{ "devices: a reboot swaps two disks", swapped },
	{ "devices: a reused number stays with its last mount", reused },
	{ "devices: another node's disk gets another number", other_disks },
	{ "devices: numbers stay distinct, and constant within a boot", random_mounts },
	{ "devices: a forged table merges no file systems", forged },
};
KTAP_MAIN(tests)
