/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Takes back what a process has appended to files after its checkpoint, by the module's journal
 * (CTM_IOC_APPENDS). Bytes that are not known to be the process's always stay.
 */
#ifndef CONTINUUMCTL_SAVED_APPENDS_H
#define CONTINUUMCTL_SAVED_APPENDS_H

#include <time.h>

#include "saved_files.h"

/**
 * struct saved_journal - what a process has done since a checkpoint
 * @bytes: the entries as they were read, and room for more
 * @length: the bytes that are in use
 * @serial: see struct ctm_appends
 * @entry: the entries behind the checkpoint's mark, in order
 * @count: their number, or -1 if no journal has the mark
 * @ended_ns: when the process ended, or 0 if that is unknown
 * @head: of the checkpoint
 * @gpid: that the process will have
 */
struct saved_journal {
	char *bytes;
	size_t length;
	uint64_t serial;
	struct ctm_append **entry;
	ssize_t count;
	int64_t ended_ns;
	const struct image_head *head;
	uint64_t gpid;
};

static inline struct timespec saved_journal_time(const struct ctm_append *a)
{
	return (struct timespec){ a->time_ns / 1000000000, a->time_ns % 1000000000 };
}

/**
 * saved_appends_load() - fetch the journal for a restore
 * @j: receives it; free it with saved_journal_free()
 * @s: the files of the checkpoint, after the first pass
 * @head: its header
 * @gpid: the GPID that the process will have
 * @copy: a file from saved_appends_keep() for the case that the journal is gone, or NULL
 */
void saved_appends_load(struct saved_journal *j, const struct saved_files *s,
			const struct image_head *head, uint64_t gpid, const char *copy);
/* Return a copy of @a with another path and a NUL behind that, or NULL. It lasts as long as @j. */
struct ctm_append *saved_journal_copy(struct saved_journal *j, const struct ctm_append *a,
				      const char *path, size_t length);
void saved_journal_free(struct saved_journal *j);

/* Take back some appends of @j, and sort @entry. Return 0, or -ESTALE after printing an error. */
int saved_appends_take_back(const struct saved_files *s, const struct saved_journal *j,
			    struct ctm_append **entry, size_t count);

/**
 * saved_appends_undo() - prepare the files and the journal for a restore
 * @s: the files of the checkpoint, after saved_files_cut()
 * @j: with OUTPUT_CUT: the journal, after saved_undo()
 * @head: its header
 * @gpid: the GPID that the process will have
 * @how: only OUTPUT_CUT changes files
 * @copy: as for saved_appends_load(); it is removed
 *
 * Whatever cannot be taken back is reported, and the restore goes on.
 *
 * Return: 0, or -ESTALE if a file that was open has been replaced; that is reported too.
 */
int saved_appends_undo(struct saved_files *s, struct saved_journal *j,
		       const struct image_head *head, uint64_t gpid, enum later_output how,
		       const char *copy);

/* Before a restart: warn if the lost host may have made appends that the journal lacks. */
void saved_appends_doubt(const struct image_head *head);

/* Note that @gpid is restored from @head. Return true if another such copy runs on some node. */
bool saved_appends_has_copy(const struct image_head *head, uint64_t gpid, bool ask_peers);

/* Copy the journal of a process of this node to @path, unless its number is still *@serial. */
void saved_appends_keep(uint64_t gpid, uint32_t uid, const char *path, uint64_t *serial);

#endif /* CONTINUUMCTL_SAVED_APPENDS_H */
