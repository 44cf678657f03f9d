/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps a copy of a process's journal (CTM_IOC_APPENDS) on disk, for a restore after a crash.
 *
 * The process waits for the copy before it changes a file. So the copy lacks no change that can
 * have reached the disk, except for the last of a series of appends. While the process is idle, the
 * copy ends with a CTM_CHANGE_END entry that has no time, and then it lacks nothing.
 *
 * Such an entry with a length of 1 marks a reboot. Its position is journal_copy_busy_ns() of the
 * copy that was loaded then.
 *
 * The copy may be on another disk than the files, and could then have many changes that a crash has
 * taken from them. So each change of a name is committed before the next entry is. A restore then
 * finds at most the last one missing, as if it had failed.
 */
#ifndef COMMON_JOURNAL_COPY_H
#define COMMON_JOURNAL_COPY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#include "journal_old.h"

#define JOURNAL_COPY_MAX	(CTM_APPENDS_MAX + sizeof(struct ctm_append))

/**
 * struct journal_copy - the state of one copy
 * @device: /dev/continuum
 * @gpid: a process whose home is this node
 * @uid: its owner
 * @serial: of the journal when it was copied; 0 if there is no copy
 * @stable: the bytes of the copy that the journal can no longer change
 * @length: the bytes of all its entries
 * @changed_ms: when @serial was new, on CLOCK_MONOTONIC
 * @idle: the copy says that the process is idle
 * @lacking: the journal lacks a change since the last checkpoint, so its restore may be refused
 * @stuck: an outdated copy can be neither written nor emptied, so the process has to wait
 * @uses_disk: the journal has had a change on a disk of this node
 * @is_exposed: the caller sets it if the process can write the copy, which is then repaired
 * @written: with that, the file as it was last left
 * @unsynced: the set of directories whose names the last entries change
 * @mirror: a second copy for which the process waits too, or NULL
 * @mirror_path: its file
 * @old: the old contents that do not fit into the journal. The caller may set its prefix.
 * @checkpoint: The caller changes it when a checkpoint of its own has succeeded. Those of others
 *	do not make old contents needless.
 * @trimmed_for: its value when the old contents were last trimmed
 * @trim_ms: when to try that again
 */
struct journal_copy {
	int device;
	uint64_t gpid;
	uint32_t uid;
	uint64_t serial;
	size_t stable, length;
	int64_t changed_ms;
	bool idle, lacking;
	_Atomic bool stuck;
	bool uses_disk;
	bool is_exposed;
	struct stat written;
	void *unsynced;
	struct journal_copy *mirror;
	const char *mirror_path;
	struct journal_old old;
	uint64_t checkpoint, trimmed_for;
	int64_t trim_ms;
};

void journal_copy_init(struct journal_copy *c, uint64_t gpid, uint32_t uid);

/**
 * journal_copy_update() - bring the copy up to date, and let the process go on
 * @c: the copy
 * @path: its file. A copy that cannot be written is abandoned until it can.
 */
void journal_copy_update(struct journal_copy *c, const char *path);

/* Wait until the next update is due. It may run in one thread while another calls the others. */
void journal_copy_await(const struct journal_copy *c);

/* The process no longer waits for the copy. */
void journal_copy_end(const struct journal_copy *c);

/* The same for a process that goes on. An empty file tells a restore that changes are missing. */
void journal_copy_abandon(const struct journal_copy *c, const char *path);

/*
 * After a reboot, give the copy at @path to the module, unless that has a journal already. Return 0,
 * or -errno if the copy cannot be read. It is then abandoned.
 */
int journal_copy_load(const struct ctm_entry *job, const char *path);

/* Return when a copy that ends with @last was written, or 0 if the process was idle then. */
static inline int64_t journal_copy_busy_ns(const struct ctm_append *last, const struct stat *st)
{
	return last->kind == CTM_CHANGE_END ? 0 : st->st_mtim.tv_sec * 1000000000 + st->st_mtim.tv_nsec;
}

#endif /* COMMON_JOURNAL_COPY_H */
