/* SPDX-License-Identifier: GPL-2.0 */
/* Kinds of file systems, as far as they decide where a file can be reached. */
#ifndef CTM_BASE_FS_KIND_H
#define CTM_BASE_FS_KIND_H

#include <linux/types.h>

struct delayed_call;
struct dentry;
struct file;
struct inode;
struct super_block;
struct tty_struct;

bool ctm_fs_shared(const struct super_block *sb);
/* Does the file system hold files, and not the state of this node's kernel? */
bool ctm_fs_holds_files(const struct super_block *sb);
/* Is it that of pipes, sockets or pseudo terminals, whose inodes no other node knows by name? */
bool ctm_fs_channels(const struct super_block *sb);
bool ctm_is_named_pipe(const struct inode *inode);
bool ctm_fs_local(const struct super_block *sb);	/* certainly local, served by the kernel */
bool ctm_fs_disk(const struct super_block *sb);	/* local, and outlasts a boot */
/* Is it a directory of an overlay whose position may be a count of entries, and not a hash? */
bool ctm_overlay_counts(const struct file *f);
/**
 * ctm_fs_users() - check whether a user may control a file system
 * @sb: super block
 *
 * Such a file system may never answer, and a wait for it in this module could not be killed.
 *
 * Return: true for FUSE and for file systems that were mounted in a user namespace.
 */
bool ctm_fs_users(const struct super_block *sb);

/* Is @inode /dev/console, a virtual console, a hypervisor's console or a serial line? */
bool ctm_is_console(const struct inode *inode);

/**
 * ctm_tty_of() - get the terminal behind a file
 * @f: any file
 *
 * Return: the terminal if @f was opened as a pty slave, /dev/ptmx, /dev/tty or a console,
 * otherwise NULL.
 */
struct tty_struct *ctm_tty_of(const struct file *f);

/**
 * ctm_link_target() - read an ordinary symbolic link
 * @link: the link
 * @done: releases the text; see do_delayed_call()
 *
 * Use this instead of vfs_get_link(). A magic link has no text: it moves the path walk of the
 * current task, and does not check that there is one.
 *
 * Return: the text, or an ERR_PTR(): -EINVAL if @link is no link, and -ELOOP for a magic link or
 * any other link of /proc.
 */
const char *ctm_link_target(struct dentry *link, struct delayed_call *done);

/**
 * ctm_is_proc_pid_file() - check whether a file of procfs belongs to a process
 * @f: the file
 *
 * Context: Any.
 * Return: true for the files below /proc/PID.
 */
bool ctm_is_proc_pid_file(const struct file *f);

/* Is another hard link of the file in use? It may have been unlinked since. */
bool ctm_has_other_alias(const struct dentry *d);

#endif /* CTM_BASE_FS_KIND_H */
