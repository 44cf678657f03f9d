/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Takes back what a process has appended to files after its checkpoint, by the module's journal
 * (CTM_IOC_APPENDS). Bytes that are not known to be the process's always stay.
 */
#ifndef CONTINUUMCTL_SAVED_APPENDS_H
#define CONTINUUMCTL_SAVED_APPENDS_H

#include "saved_files.h"

/**
 * saved_appends_undo() - prepare the files and the journal for a restore
 * @s: the files of the checkpoint, after saved_files_cut()
 * @head: its header
 * @gpid: the GPID that the process will have
 * @how: only OUTPUT_CUT changes files
 * @copy: a file from saved_appends_keep() for the case that the journal is gone, or NULL
 *
 * Whatever cannot be taken back is reported, and the restore goes on.
 *
 * Return: 0, or -ESTALE if a file that was open has been replaced; that is reported too.
 */
int saved_appends_undo(struct saved_files *s, const struct image_head *head, uint64_t gpid,
		       enum later_output how, const char *copy);

/* Before a restart: warn if the lost host may have made appends that the journal lacks. */
void saved_appends_doubt(const struct image_head *head);

/* Note that @gpid is restored from @head. Return true if another such copy runs on some node. */
bool saved_appends_has_copy(const struct image_head *head, uint64_t gpid, bool ask_peers);

/* Copy the journal of a process of this node to @path, unless its number is still *@serial. */
void saved_appends_keep(uint64_t gpid, uint32_t uid, const char *path, uint64_t *serial);

#endif /* CONTINUUMCTL_SAVED_APPENDS_H */
