/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The files of a remote host's /proc that describe what is at home.
 */
#ifndef CTM_REMOTE_PROC_H
#define CTM_REMOTE_PROC_H

#include <linux/fs.h>

#define CTM_PROC_NAME_MAX	128

/**
 * ctm_proc_is_home_setting() - check whether a sysctl governs what a job does at its home
 * @path: an absolute path
 *
 * Return: true for the settings of the network, of files, of IPC and of keys.
 */
bool ctm_proc_is_home_setting(const char *path);

/* Does @path list locks, keys or System V objects? Only a job at home finds its own there. */
bool ctm_proc_lists_objects(const char *path);

/**
 * ctm_proc_name() - get the usual path of a file of a proc file system
 * @dentry: any file
 * @buf: CTM_PROC_NAME_MAX bytes
 *
 * Context: any.
 * Return: a path in @buf that begins with /proc, or "" for another file or a longer path.
 */
const char *ctm_proc_name(const struct dentry *dentry, char *buf);

/**
 * ctm_proc_open_fdinfo() - open /proc/PID/fdinfo/FD, at home if only home has all of its lines
 * @inode: its inode
 * @f: the file that the current task, a member on a remote host, is opening
 *
 * This is a replacement in the sense of base/redirect.h.
 *
 * Return: 0 or -errno.
 */
int ctm_proc_open_fdinfo(struct inode *inode, struct file *f);

#endif /* CTM_REMOTE_PROC_H */
