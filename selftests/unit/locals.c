// SPDX-License-Identifier: GPL-2.0
/* Test the rules that match a job's record of local_paths with a node's files. */
#include <stdlib.h>

#include "../../module/core/locals.h"
#include "../lib/ktap.h"

/* Node 1 has shown this file to the job at the time 100. */
static const struct ctm_rec_local seen = {
	.path = 5, .known = { 7, 8 }, .known_ns = 50, .seen_ns = 100, .mtime_ns = 40, .size = 9,
	.node = 1,
};

static struct ctm_local_file copy_on(u32 node, s64 ctime_ns, s64 mtime_ns)
{
	return (struct ctm_local_file){
		.path = 5, .known_dev = 8, .ctime_ns = ctime_ns, .mtime_ns = mtime_ns,
		.birth_ns = CTM_BIRTH_UNKNOWN, .size = 9, .node = node,
	};
}

static bool is_copy_on(u32 node, s64 ctime_ns, s64 mtime_ns)
{
	struct ctm_local_file f = copy_on(node, ctime_ns, mtime_ns);

	return ctm_local_is_copy(&seen, &f);
}

static void copies(void)
{
	CHECK(is_copy_on(2, 100, 41) && is_copy_on(1, 50, 40));
	CHECK(is_copy_on(2, 101, 40));
	CHECK(!is_copy_on(2, 101, 41) && !is_copy_on(1, 101, 40));
}

static void other_files(void)
{
	struct ctm_local_file longer = copy_on(2, 60, 40), new_home = longer;
	struct ctm_rec_local open = seen;

	longer.size++;
	new_home.known_dev++;
	open.in_use = 1;
	CHECK(!ctm_local_is_copy(&open, &longer));
	CHECK(!ctm_local_is_copy(&seen, &new_home) && ctm_local_is_copy(&open, &new_home));
}

static void directories(void)
{
	struct ctm_local_file f = copy_on(2, 101, 41);
	struct ctm_rec_local directory = seen;

	directory.size = f.size = CTM_LOCAL_DIRECTORY;
	CHECK(ctm_local_is_copy(&directory, &f));
}

static void originals(void)
{
	struct ctm_local_file f = copy_on(1, 101, 41);

	CHECK(ctm_local_is_original(&seen, &f));
	f.path++;
	CHECK(!ctm_local_is_original(&seen, &f));
	f.birth_ns = 100;
	CHECK(ctm_local_is_original(&seen, &f));
	f.node++;
	CHECK(!ctm_local_is_original(&seen, &f));
}

/* A copy shows a new ctime if, and only if, it has changed since the job's last look. */
static void changes(void)
{
	struct ctm_rec_local rec = seen;
	s64 looked = rec.seen_ns, now = looked;

	for (int round = 0; round < 10000; round++) {
		struct ctm_local_file f = copy_on(2, (now += rand() % 3) - rand() % 6, 40);
		s64 known = rec.known_ns;

		ctm_local_match(&rec, &f, now);
		CHECK((rec.known_ns != known) == (f.ctime_ns > looked));
		looked = rec.known_ns != known ? now : looked;
	}
}

static void future(void)
{
	struct ctm_local_file ahead = copy_on(2, 500, 40), other = copy_on(3, 400, 40);
	struct ctm_rec_local rec = seen;

	ctm_local_match(&rec, &ahead, 200);
	ctm_local_match(&rec, &other, 300);
	CHECK(rec.known_ns == 500);
}

/* The sanitizer finds a read beyond the input. */
static void forged(void)
{
	for (int round = 0; round < 100000; round++) {
		u32 left = (u32)rand() % (2 * CTM_LOCALS_ROOM) >> rand() % 8, size;
		struct ctm_rec_local *rec = calloc(1, left);

		if (left >= sizeof(*rec))
			rec->len = (u16)rand() >> rand() % 16;
		size = ctm_local_bytes(rec, left);
		CHECK(size <= left && size <= CTM_LOCALS_ROOM && !(size % 8));
		CHECK(!size || size >= sizeof(*rec) + rec->len);
		CHECK(size || left < CTM_LOCALS_ROOM || rec->len >= CTM_PATH_MAX);
		free(rec);
	}
}

static const struct ktap_test tests[] = {
	{ "locals: a later copy counts only on another node, with the same mtime", copies },
	{ "locals: another size or device is another file", other_files },
	{ "locals: a directory's mtime does not count", directories },
	{ "locals: a renamed original is told from a new file", originals },
	{ "locals: a match hides no change, and invents none", changes },
	{ "locals: a ctime in the future stays", future },
	{ "locals: forged entries are refused", forged },
};
KTAP_MAIN(tests)
