/* SPDX-License-Identifier: GPL-2.0 */
/* Puts into a process's journal what a restore needs to take its changes to files back. */
#ifndef CTM_CHANGES_H
#define CTM_CHANGES_H

#include "remote/journal.h"

/* The flags with which the module opens a file to save it. No program has a use for them. */
#define CTM_CHANGES_OPEN (O_RDONLY | O_EXCL | O_NOCTTY | O_NONBLOCK | O_NOATIME | O_LARGEFILE)

/* Are changes on this file system put into the journal of @w? */
bool ctm_changes_concern(const struct ctm_writer *w, const struct super_block *sb);

/* A change gets no entry, so none is saved until the next mark. It does not sleep. */
void ctm_changes_give_up(struct ctm_writer *w, u32 gap);

/**
 * ctm_changes_check_paths() - do paths mean the same for the current task as for a restore?
 * @w: the process
 *
 * They do not in a chroot or another mount namespace. The journal then gets a gap.
 *
 * Context: May sleep.
 * Return: True if they do.
 */
bool ctm_changes_check_paths(struct ctm_writer *w);

/* Has @file lost its last name, so that changes to it need no entries? It does not sleep. */
bool ctm_changes_is_gone(const struct dentry *file);

/**
 * ctm_changes_find_name() - find the name under which a restore can take a change back
 * @w: the process
 * @path: the file, by a name that may have been removed while a hard link keeps the file
 *
 * Only the names in the dcache can be found.
 *
 * Context: May sleep. The inode may be locked.
 * Return: A referenced dentry in the mount of @path. NULL if there is none, and then the journal
 * has a gap.
 */
struct dentry *ctm_changes_find_name(struct ctm_writer *w, const struct path *path);

/**
 * ctm_changes_describe() - begin an entry
 * @w: the process
 * @path: a file or directory
 * @kind: enum ctm_change
 *
 * An entry for contents or attributes has the name from ctm_changes_find_name().
 *
 * Context: May sleep. The inode may be locked.
 * Return: An entry with the attributes, the path and a NUL, with room for PATH_MAX more bytes; free
 * it with kvfree(). NULL if the file has no path, and then the journal has a gap. Or an ERR_PTR().
 */
struct ctm_append *ctm_changes_describe(struct ctm_writer *w, const struct path *path,
					enum ctm_change kind);

/* Add a CTM_CHANGE_TIMES entry, if @path needs one and there is memory. May sleep. */
void ctm_changes_note_times(struct ctm_writer *w, const struct path *path);

/**
 * ctm_changes_saved() - can a range of a regular file be changed without ctm_changes_save()?
 * @w: the process
 * @file: the file
 * @pos: the start of the range
 * @len: its length, which may be 0 or reach beyond the end
 *
 * Context: Does not sleep.
 * Return: True if so. That is the case after ctm_changes_save() has succeeded.
 */
bool ctm_changes_saved(const struct ctm_writer *w, const struct dentry *file, u64 pos, u64 len);
/* What a call does with a range of a file. */
enum ctm_range_use {
	CTM_RANGE_WRITTEN,
	CTM_RANGE_BULK,		/* it cuts the range off, or maps it */
	CTM_RANGE_COPIED,	/* it copies into the range, perhaps only into the start */
};

/**
 * ctm_changes_save() - put a file's size and the old bytes of a range into the journal
 * @w: the process
 * @f: the open file
 * @pos: the start of the range
 * @len: its length
 * @use: what the call does
 *
 * If the bytes do not fit, the journal says so.
 *
 * Context: May sleep. With CTM_RANGE_WRITTEN, the inode may be locked.
 * Return: 0, or the -errno with which the change must fail.
 */
int ctm_changes_save(struct ctm_writer *w, struct file *f, u64 pos, u64 len,
		     enum ctm_range_use use);
/* The same for an unlocked file that is about to be cut off at @pos, or to lose a name. */
int ctm_changes_save_path(struct ctm_writer *w, const struct path *path, u64 pos, bool removes);

/*
 * The current task has been restored with its shared mappings, which count as writes for other
 * processes. With @saves, it has brought them from another node, and their files are saved too.
 */
void ctm_changes_note_mappings(bool saves);

/* A deputy is about to bind a socket to this path. May sleep. Returns 0 or -errno. */
int ctm_changes_note_socket(const char *name);

/* A set-ID program, or one with capabilities, reaches or has opened what its user cannot. */
bool ctm_cred_has_more_rights(const struct cred *c);

/*
 * @f is open at a mark. If it is an input that the journal takes only as one, note its reader. This
 * does not sleep.
 */
void ctm_changes_note_input(const struct ctm_process *p, const struct file *f);

/*
 * These do not sleep. A reader has opened the file only for reading, an updater for writing too.
 * @gpid is the process for which the current task writes, or 0.
 */
void ctm_changes_note_reader(struct ctm_writer *w, const struct inode *inode);
void ctm_changes_note_updater(struct ctm_writer *w, const struct inode *inode);
void ctm_changes_note_read(struct ctm_writer *w, const struct inode *inode);
void ctm_changes_note_writer(const struct inode *inode, u64 gpid);
/* Is the process known to have opened the file for reading since its last mark? Does not sleep. */
bool ctm_changes_has_read(const struct ctm_writer *w, const struct inode *inode);
/**
 * ctm_changes_note_pipe() - record that the current task opens a named pipe
 * @w: its process, or NULL if that has no journal
 * @f: the pipe
 *
 * No restore can take back what has passed between a process and another program. So a process
 * that has had the pipe open since its mark gets CTM_GAP_PIPE as soon as the pipe is both shared
 * and used. It is shared once another program has had it open too. It is used once anybody has
 * called ctm_changes_note_transfer() for it, or has opened it while it had data or lacked an end.
 *
 * Context: Does not sleep.
 */
void ctm_changes_note_pipe(struct ctm_writer *w, const struct file *f);
/* The current task is about to read, write or splice @f, which may be any file. Does not sleep. */
void ctm_changes_note_transfer(const struct file *f);
/* @p has this named pipe open at a mark or after a restore. It does not sleep. */
void ctm_changes_note_own_pipe(const struct ctm_process *p, const struct file *f);
/* After a mark or a restore, the next change to each file needs an entry again. */
void ctm_changes_expire(u64 gpid, u32 uid, bool restoring);
/* At home, put the end of @p into its journal. */
void ctm_changes_end(struct ctm_process *p);
/* Free what is known about the files of @p, for good. */
void ctm_changes_close(struct ctm_process *p);

/* The probes of remote/change_calls.c. */
int ctm_change_calls_init(void);
void ctm_change_calls_exit(void);

#endif /* CTM_CHANGES_H */
