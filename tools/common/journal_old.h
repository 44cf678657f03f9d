/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps the old contents of files that are too large for a process's journal.
 *
 * The module's entry for such a file is CTM_CHANGE_LOST, and the change waits for the copy of the
 * journal (journal_copy.h). The keeper of that copy meanwhile copies the file to PREFIX.old.NUMBER.
 * A restore that finds this file treats the entry as one with old bytes.
 *
 * A hard link would be faster, but the process could see it, and it would not help against a write.
 */
#ifndef COMMON_JOURNAL_OLD_H
#define COMMON_JOURNAL_OLD_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "lib/continuum.h"

/* The process waits for at most this long for all files of one update. */
#define JOURNAL_OLD_MS	6000

/**
 * struct journal_old - the old files of one journal
 * @device: /dev/continuum
 * @gpid: the process
 * @uid: its owner
 * @prefix: the start of their paths, or "" if none are kept
 * @paid_ms: when the time that the copies have taken is paid off, on CLOCK_MONOTONIC
 */
struct journal_old {
	int device;
	uint64_t gpid;
	uint32_t uid;
	char prefix[PATH_MAX];
	int64_t paid_ms;
};

static inline bool journal_old_is_offered(const struct ctm_append *a)
{
	return a->kind == CTM_CHANGE_LOST && a->path_len && a->call;
}

/**
 * journal_old_keep() - copy the file of an entry, if that needs it and there is time and room
 * @old: where to
 * @a: a new entry
 * @end_ms: the deadline, on CLOCK_MONOTONIC
 *
 * The copies take at most a 20th of the time, and a 16th of the free space.
 */
void journal_old_keep(struct journal_old *old, const struct ctm_append *a, int64_t end_ms);

/* Return the bytes of all files with @prefix. */
uint64_t journal_old_size(const char *prefix);

/* Remove the files with @prefix that none of the @length bytes of @entries needs. */
void journal_old_trim(const char *prefix, const char *entries, size_t length);

/* Open the file for the entry with this call number. Return a descriptor, or -1. */
int journal_old_open(const char *prefix, uint64_t number);

#endif /* COMMON_JOURNAL_OLD_H */
