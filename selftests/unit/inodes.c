// SPDX-License-Identifier: GPL-2.0
/* Test the table of the inode numbers that a job knows. */
#include <stdlib.h>

#include "../../module/core/inodes.h"
#include "../lib/ktap.h"

#define NUMBERS		8
#define COPY(from, to)	{ .known = { from, 1 }, .now = { to, 1 } }

static struct ctm_inode table[CTM_INODES_MAX];
static u32 count;

static u64 seen(u64 ino)
{
	return ctm_inodes_translate(table, count, (struct ctm_file_number){ ino, 1 }).ino;
}

static void exchanged(void)
{
	const struct ctm_inode in[] = { COPY(5, 6), COPY(6, 5), COPY(7, 8) };

	count = ctm_inodes_select(table, in, 3);
	CHECK(seen(6) == 5 && seen(5) == 6 && seen(8) == 7 && seen(7) == 8 && seen(9) == 9);
}

static void outdated(void)
{
	const struct ctm_inode in[] = { COPY(5, 5), { .known = { 7, 1 } }, COPY(5, 6), COPY(7, 8) };

	count = ctm_inodes_select(table, in, 4);
	CHECK(count == 1 && seen(5) == 5 && seen(6) == 6 && seen(8) == 7);
}

/* After the first reboot, a file on the disk gets the free number 100. */
static void displaced(void)
{
	struct ctm_inode in[3] = { COPY(100, 300), COPY(100, 200) };

	count = ctm_inodes_select(table, in + 1, 1);
	CHECK(seen(100) == 200);
	ctm_inodes_displaced(in + 2, table, count);
	count = ctm_inodes_select(table, in, 3);
	CHECK(seen(100) == 200 && seen(300) == 100);
}

static void full(void)
{
	static struct ctm_inode in[CTM_INODES_LISTED];

	for (u32 i = 0; i < CTM_INODES_LISTED; i++)
		in[i] = (struct ctm_inode)COPY(i, i + 1);
	count = ctm_inodes_select(table, in, CTM_INODES_LISTED);
	CHECK(count == CTM_INODES_MAX && seen(1) == 0 && seen(0) == CTM_INODES_MAX);
}

static void forged(void)
{
	struct ctm_inode in[NUMBERS];

	for (u32 round = 0; round < 20000; round++) {
		u32 all = 0;

		for (u32 i = 0; i < NUMBERS; i++)
			in[i] = (struct ctm_inode)COPY(rand() % NUMBERS, rand() % NUMBERS);
		count = ctm_inodes_select(table, in, NUMBERS);
		for (u32 i = 0; i < NUMBERS; i++)
			all |= 1u << seen(i);
		CHECK(all == (1u << NUMBERS) - 1);
	}
}

static const struct ktap_test tests[] = {
	{ "inodes: copies get each other's numbers", exchanged },
	{ "inodes: an original ends the entry of its copy", outdated },
	{ "inodes: a second copy changes no other file", displaced },
	{ "inodes: the table is bounded", full },
	{ "inodes: a forged table merges no files", forged },
};
KTAP_MAIN(tests)
