/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Notes whether a process has used or changed the files that only its home has.
 */
#ifndef CTM_MIGRATE_HOME_DISK_H
#define CTM_MIGRATE_HOME_DISK_H

#include "process/registry.h"

struct dentry;
struct path;
struct vfsmount;

/**
 * ctm_home_disk_open() - note that the current task opens a file
 * @p: its process
 * @f: the file
 *
 * Context: a kprobe.
 */
void ctm_home_disk_open(struct ctm_process *p, const struct file *f);

/**
 * ctm_home_disk_name() - note that the current task makes, renames or writes a file
 * @p: its process
 * @name: the name that the file has or gets
 * @inode: the file, or NULL
 *
 * Context: a kprobe.
 */
void ctm_home_disk_name(struct ctm_process *p, const struct dentry *name,
			const struct inode *inode);

/**
 * ctm_home_disk_mkdir() - note that the current task is about to make a directory
 * @p: its process
 * @parent: where
 * @name: the name that the directory gets
 *
 * Context: a kprobe.
 */
void ctm_home_disk_mkdir(struct ctm_process *p, const struct path *parent, struct dentry *name);

/**
 * ctm_home_disk_change() - note that the current task is about to change a file system
 * @p: its process
 * @mnt: the mount
 *
 * Context: a kprobe.
 */
void ctm_home_disk_change(struct ctm_process *p, const struct vfsmount *mnt);

/**
 * ctm_home_disk_exec() - note the files that a new program inherits, which others may have opened
 * @p: the process of the current task
 */
void ctm_home_disk_exec(struct ctm_process *p);

/* Does this symbolic link stand for a part of the former home's disk? */
bool ctm_home_disk_is_lost(const struct ctm_process *p, const struct inode *link);

/**
 * ctm_home_disk_link() - note that the current task follows a symbolic link
 * @p: its process
 * @link: the link
 *
 * A process that writes to its former home's disk, or enters it, gets CTM_ADOPT_FILE_LOSS.
 *
 * Context: Does not sleep.
 */
void ctm_home_disk_link(struct ctm_process *p, const struct inode *link);

/* Does the current system call test, read or run a file? Does not sleep. */
bool ctm_home_disk_searches(void);

/**
 * ctm_home_disk_search() - fail such a call, which has met a link to the former home
 * @p: the process of the current task
 *
 * The process gets CTM_ADOPT_FILE_LOSS, unless CTM_VIEW_FORMER_NAMES shows that the file did not
 * exist. A few other paths do not count, because most programs can do without them.
 *
 * Context: Sleeps.
 * Return: -errno, but not ENOTCONN for a program or a hidden file: execvp(3) and git give up.
 */
long ctm_home_disk_search(struct ctm_process *p);

#endif /* CTM_MIGRATE_HOME_DISK_H */
