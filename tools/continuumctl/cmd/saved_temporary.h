/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores the temporary files in a checkpoint (common/temporary_annex.h). A reboot removes them,
 * and another node lacks them.
 *
 * The journal first takes back later changes, which keeps inode numbers and the work of other
 * programs. Then what is missing is made, and what is there is compared with its copy.
 */
#ifndef CONTINUUMCTL_SAVED_TEMPORARY_H
#define CONTINUUMCTL_SAVED_TEMPORARY_H

#include "saved_journal.h"

/* Begin a restore. @reader must last. Return 0, or -errno with a message in @reader. */
int saved_temporary_list(struct image_reader *reader);

/* Is @path one of the saved files, or below one? */
bool saved_temporary_covers(const char *path);

/* Describe the files that stand in for the saved ones now. Return their number, at most @room. */
size_t saved_temporary_copies(const struct saved_files *s, struct ctm_copy *out, size_t room);

/* Was @position behind the last entry of this temporary directory at the checkpoint? */
bool saved_temporary_ends_at(const char *path, uint64_t position);

/* Has saved_temporary_revive() made @path again? */
bool saved_temporary_is_made(const char *path);

/* The journal cannot put @path back. Return true if its saved copy will take its place. */
bool saved_temporary_replace(const char *path);

/**
 * saved_temporary_add_directory() - have saved_temporary_revive() make a directory that is missing
 * @path: an absolute path
 * @is_needed: the restore is refused if that fails. Otherwise it only says so.
 *
 * Return: false without memory.
 */
bool saved_temporary_add_directory(const char *path, bool is_needed);

/* A batch job has a list for each node that it has left: @prefix, this, and the node's id. */
#define SAVED_TEMPORARY_LEFT	".left."

/*
 * If the restore succeeds, list the saved files for @node. With @j, add those that the process has
 * made there since.
 */
void saved_temporary_leave(const char *prefix, uint32_t node, const struct saved_journal *j);

/*
 * Remove the files in the list of this node, unless they have changed since it was written. What
 * others may have appended before that is set aside. Return true if there is a list.
 */
bool saved_temporary_return(const char *prefix, uint32_t node);

enum saved_temporary_mode {
	TEMPORARY_OFFER,	/* make the missing files, and only warn of the others */
	TEMPORARY_COMPLETE,	/* refuse one that has been replaced, or could not be saved */
	TEMPORARY_EXACT,	/* refuse any that differs: it may be from another time */
};

/* Return 1 if files were made, 0 if none were, or -errno after printing an error. */
int saved_temporary_revive(const struct saved_files *s, enum saved_temporary_mode mode,
			   bool at_home, bool force);

/* Adapt the position in an open directory. Return 0, or -errno after printing an error. */
int saved_temporary_edit(struct ctm_rec *rec);

/* End the restore. Unless @gpid is 0, the next checkpoint of that process has the files too. */
void saved_temporary_end(const struct saved_files *s, uint64_t gpid);

#endif /* CONTINUUMCTL_SAVED_TEMPORARY_H */
