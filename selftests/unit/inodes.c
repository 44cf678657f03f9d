// SPDX-License-Identifier: GPL-2.0
/* Test the table of the inode numbers and change times that a job knows. */
#include <stdlib.h>

#include "../../module/core/inodes.h"
#include "../lib/ktap.h"

#define NUMBERS		8
#define ENTRY(what, from, to, ...) \
	{ .kind = CTM_COPY_##what, .known = { from, 1 }, .now = { to, 1 }, __VA_ARGS__ }
#define COPY(from, to)	ENTRY(NEW, from, to)

static struct ctm_inodes table;

static void clear(void)
{
	free(table.entry);
	table = (struct ctm_inodes){ 0 };
}

static void add(const struct ctm_copy *list, u32 count)
{
	struct ctm_inodes old = table;

	ctm_inodes_merge(&table, malloc(ctm_inodes_size(&old, count)), &old, list, count);
	free(old.entry);
}

static u64 seen(u64 ino)
{
	return ctm_inodes_translate(&table, (struct ctm_file_number){ ino, 1 }, &(s64){ 0 },
				    &(s64){ 0 }).ino;
}

static s64 seen_time(u64 ino, s64 changed_ns)
{
	ctm_inodes_translate(&table, (struct ctm_file_number){ ino, 1 }, &changed_ns, &(s64){ 0 });
	return changed_ns;
}

static s64 seen_size(u64 ino, s64 changed_ns, s64 size)
{
	ctm_inodes_translate(&table, (struct ctm_file_number){ ino, 1 }, &changed_ns, &size);
	return size;
}

static void exchanged(void)
{
	const struct ctm_copy in[] = { COPY(5, 6), COPY(6, 5), COPY(7, 8) };

	clear();
	add(in, 3);
	CHECK(seen(6) == 5 && seen(5) == 6 && seen(8) == 7 && seen(7) == 8 && seen(9) == 9);
}

static void outdated(void)
{
	const struct ctm_copy in[] = {
		COPY(5, 5), { .kind = CTM_COPY_SEEN, .known = { 7, 1 } }, COPY(5, 6), COPY(7, 8),
	};

	clear();
	add(in, 4);
	CHECK(table.count == 1 && seen(5) == 5 && seen(6) == 6 && seen(8) == 7);
}

/* After the first reboot, a file on the disk gets the free number 100. */
static void displaced(void)
{
	clear();
	add(&(struct ctm_copy)COPY(100, 200), 1);
	CHECK(seen(100) == 200);
	add(&(struct ctm_copy)COPY(200, 300), 1);
	CHECK(seen(100) == 200 && seen(300) == 100);
}

static void times(void)
{
	const struct ctm_copy first[] = {
		ENTRY(NEW, 5, 6, .known_ns = 10, .now_ns = 20),
		ENTRY(NEW, 7, 7, .known_ns = 11, .now_ns = 21),
	}, second[] = {
		ENTRY(SEEN, 5, 8),
		ENTRY(NEW, 6, 8, .known_ns = 20, .now_ns = 30),
		ENTRY(NEW, 7, 9, .known_ns = 25, .now_ns = 31),
	};

	clear();
	add(first, 2);
	CHECK(seen_time(6, 20) == 10 && seen_time(7, 21) == 11 && seen_time(7, 25) == 25);
	add(second, 3);
	CHECK(seen(8) == 5 && seen_time(8, 30) == 10 && seen(9) == 7 && seen_time(9, 31) == 25);
}

/* The job overwrites the file after each of two restores. The second journal has the real size. */
static void sizes(void)
{
	clear();
	add(&(struct ctm_copy)ENTRY(NEW, 5, 5, .known_ns = 10, .now_ns = 20, .size = 100), 1);
	CHECK(seen_size(5, 20, 7) == 100 && seen_size(5, 21, 7) == 7);
	add(&(struct ctm_copy)ENTRY(NEW, 5, 5, .known_ns = 20, .now_ns = 30, .size = 7), 1);
	CHECK(seen_size(5, 30, 8) == 100 && seen_time(5, 30) == 10);
}

/* Each reboot numbers the files anew, and a migration carries the table as a list. */
static void reboots(void)
{
	struct ctm_copy in[NUMBERS] = { 0 };
	struct ctm_inodes moved;

	clear();
	for (u32 i = 0; i < NUMBERS; i++)
		in[i] = (struct ctm_copy)ENTRY(NEW, 0, 1 + i, .now_ns = 1);
	for (u32 round = 0; round < 5000; round++) {
		u32 first = (u32)rand() % 40, step = 1 + (u32)rand() % 16;

		for (u32 i = 0; i < NUMBERS; i++)
			in[i] = (struct ctm_copy)ENTRY(NEW, in[i].now.ino, first + i * step % 17,
						       .known_ns = in[i].now_ns, .now_ns = round + 2);
		add(in, NUMBERS);
		ctm_inodes_merge(&moved, malloc(ctm_inodes_size(NULL, table.count)), NULL,
				 table.entry, table.count);
		clear();
		table = moved;
		for (u32 i = 0; i < NUMBERS; i++)
			CHECK(seen(in[i].now.ino) == 1 + i &&
			      seen_time(in[i].now.ino, in[i].now_ns) == 1);
	}
}

static void full(void)
{
	static struct ctm_copy in[CTM_COPIES_LISTED];

	for (u32 i = 0; i < CTM_COPIES_LISTED; i++)
		in[i] = (struct ctm_copy)COPY(i, i + 1);
	clear();
	add(in, CTM_COPIES_LISTED);
	CHECK(table.count == CTM_COPIES_MAX && seen(1) == 0 && seen(0) == CTM_COPIES_MAX);
}

static void forged(void)
{
	struct ctm_copy in[NUMBERS];

	for (u32 round = 0; round < 20000; round++) {
		u32 all = 0;

		for (u32 i = 0; i < NUMBERS; i++) {
			in[i] = (struct ctm_copy)COPY(rand() % NUMBERS, rand() % NUMBERS);
			in[i].kind = (u64)(rand() % 5 - 1);
		}
		if (!(round % 3))
			clear();
		add(in, NUMBERS);
		for (u32 i = 0; i < NUMBERS; i++)
			all |= 1u << seen(i);
		CHECK(all == (1u << NUMBERS) - 1);
	}
}

static const struct ktap_test tests[] = {
	{ "inodes: copies get each other's numbers", exchanged },
	{ "inodes: an original ends the entry of its copy", outdated },
	{ "inodes: a second copy changes no other file", displaced },
	{ "inodes: an unchanged copy has the original's change time", times },
	{ "inodes: a file that is not put back shows its old size", sizes },
	{ "inodes: numbers and times last through many reboots", reboots },
	{ "inodes: the table is bounded", full },
	{ "inodes: a forged table merges no files", forged },
};
KTAP_MAIN(tests)
