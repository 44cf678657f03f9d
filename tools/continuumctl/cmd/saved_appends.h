/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Takes back what a process has appended to files after its checkpoint, by the module's journal
 * (CTM_IOC_APPENDS). Bytes that are not known to be the process's always stay.
 */
#ifndef CONTINUUMCTL_SAVED_APPENDS_H
#define CONTINUUMCTL_SAVED_APPENDS_H

#include "saved_journal.h"

/*
 * Take back some appends of @j, and sort @entry. If they are to one file, @origin may be its path at
 * the checkpoint. Return 0, or -errno after printing an error.
 */
int saved_appends_take_back(const struct saved_files *s, struct saved_journal *j,
			    struct ctm_append **entry, size_t count, const char *origin);

/**
 * saved_appends_undo() - take back the appends that saved_undo() has left in the journal
 * @s: the files of the checkpoint, after saved_files_cut()
 * @j: with OUTPUT_CUT: the journal, after saved_undo()
 * @head: its header
 * @how: only OUTPUT_CUT changes files
 *
 * Appends that have to stay for the sake of other programs are reported, and the restore goes on.
 *
 * Return: 0, or -errno after printing an error: a file that was open has been replaced, or one
 * cannot be set aside or cut.
 */
int saved_appends_undo(const struct saved_files *s, struct saved_journal *j,
		       const struct image_head *head, enum later_output how);

/**
 * saved_appends_finish() - prepare the journal for the restored process
 * @s: as for saved_appends_undo(), which has succeeded
 * @j: likewise
 * @head: likewise
 * @gpid: the GPID that the process will have
 * @how: likewise
 * @copy: as for saved_journal_load(); it is removed
 * @copied: as for saved_journal_rewind()
 *
 * With OUTPUT_KEEP, the journal and its copy stay until saved_appends_keep(). If the restore fails,
 * the next one may have to take the changes back.
 */
void saved_appends_finish(struct saved_files *s, struct saved_journal *j,
			  const struct image_head *head, uint64_t gpid, enum later_output how,
			  const char *copy, bool copied);

/* The process has started with OUTPUT_KEEP, so its earlier changes are final. */
void saved_appends_keep(const struct saved_files *s, const struct image_head *head, uint64_t gpid,
			const char *copy);

#endif /* CONTINUUMCTL_SAVED_APPENDS_H */
