/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The module's part of the view: the home node's file tree, as a process on a remote host sees it.
 *
 * The view is a FUSE file system. A relay on the host passes its requests to a file server at home
 * (tools/view/). The module does not interpret them. It provides these things:
 *
 *   homefs.c        the authenticated stream between the relay and the server
 *   homefs_table.c  home: the open files, which outlive a server and a host
 *   homefs_lock.c   home: their POSIX locks
 *   homefs_io.c     host: appends, and other calls that FUSE would get wrong
 *   homefs_mount.c  host: the page cache and the device numbers of the mounted view
 */
#ifndef CTM_HOMEFS_H
#define CTM_HOMEFS_H

#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/string.h>

#include "process/registry.h"

/* super_block.s_id of a view. Only CTM_HOMEFS_MARK sets it. */
#define CTM_VIEW_ID	"continuum-view"

/**
 * ctm_fs_view() - check whether a file system is the view of a process on this host
 * @sb: any super block
 *
 * Return: true if so.
 */
static inline bool ctm_fs_view(const struct super_block *sb)
{
	return sb->s_magic == FUSE_SUPER_MAGIC && !strcmp(sb->s_id, CTM_VIEW_ID);
}

/**
 * ctm_homefs_call() - handle CTM_IOC_HOMEFS on /dev/continuum
 * @arg: the request; receives the results
 *
 * Context: May sleep.
 * Return: 0 or -errno; see struct ctm_homefs.
 */
int ctm_homefs_call(struct ctm_homefs *arg);

/**
 * enum ctm_export_flags - how a process uses a file that it leaves at home
 * @CTM_EXPORT_EXEC: it is a running program, which nobody may open for writing
 * @CTM_EXPORT_TWIN: it stands for another open file of the process, which ends with the source copy
 * @CTM_EXPORT_SHARED: another program has the open file too, so the process gets that very one back
 */
enum ctm_export_flags {
	CTM_EXPORT_EXEC		= BIT(0),
	CTM_EXPORT_TWIN		= BIT(1),
	CTM_EXPORT_SHARED	= BIT(2),
};

/**
 * ctm_homefs_export() - keep an open file at home, for the view on the next host
 * @p: process that leaves its home
 * @f: regular file or directory
 * @flags: enum ctm_export_flags
 * @handle: receives the handle; the same file always gets the same handle
 *
 * Context: Home node. May sleep.
 * Return: 0, -EMFILE, -ESRCH or -ENOMEM.
 */
int ctm_homefs_export(struct ctm_process *p, struct file *f, unsigned int flags, u64 *handle);

/**
 * ctm_homefs_open_directory() - get a directory from the table of a process that comes home
 * @p: the process
 * @ino: the directory's inode number
 *
 * Context: The restorer's. May sleep.
 * Return: a descriptor with O_CLOEXEC, -ENOENT, or another -errno.
 */
int ctm_homefs_open_directory(struct ctm_process *p, u64 ino);

/**
 * ctm_homefs_handle() - ask the relay under which handle home keeps a file of the view
 * @f: open regular file or directory of a view
 * @flush: first write changes that were made through mappings back to home
 *
 * Context: Sleeps. The relay gives up on a home that is silent for some seconds.
 * Return: the handle, CTM_VIEW_NO_HANDLE, CTM_VIEW_NO_HANDLE_LOCKED, or -errno. A handle has
 * CTM_VIEW_HANDLE_LOCKED added if locks were taken on the file.
 */
long ctm_homefs_handle(struct file *f, bool flush);

/**
 * ctm_homefs_await_writes() - wait until home has what a process has written through mappings
 * @t: a frozen member, with or without a view
 *
 * munmap(2) only queues those writes, and the process may have closed the file since.
 *
 * Context: Sleeps. The relay gives up on a home that is silent for some seconds.
 * Return: false if writes are still pending then.
 */
bool ctm_homefs_await_writes(struct task_struct *t);

/**
 * ctm_homefs_assign() - get a handle for a file of the view that the children of a fork share
 * @f: open regular file or directory, for which ctm_homefs_handle() has returned no handle
 * @gpid: the child that has it open
 *
 * Context: Sleeps. The relay gives up on a home that is silent for ten seconds.
 * Return: the handle, or -errno.
 */
long ctm_homefs_assign(struct file *f, u64 gpid);

/**
 * ctm_homefs_kind() - find out whether a file is on FUSE or SMB
 * @f: open regular file or directory. For one of a view, home's file system counts.
 *
 * Context: Sleeps. The relay answers without asking home.
 * Return: CTM_HOMEFS_FUSE, CTM_HOMEFS_SMB, 0, or -errno if a view does not tell.
 */
int ctm_homefs_kind(struct file *f);

/**
 * ctm_homefs_path() - ask home for the present path of a file of the view
 * @dentry: the file; its own path is out of date if a program at home has renamed it
 * @buf: room for CTM_PATH_MAX bytes
 * @removed: receives the number of components at the end of the path that were removed
 * @ino: if not NULL, receives its inode number
 *
 * Context: Sleeps. The relay gives up on a home that is silent for some seconds.
 * Return: the path, which lies in @buf, or ERR_PTR().
 */
char *ctm_homefs_path(struct dentry *dentry, char *buf, u32 *removed, u64 *ino);

/**
 * ctm_homefs_present_path() - like d_path(), but with the path that a file of a view has now
 * @path: any file
 * @buf: room for twice CTM_PATH_MAX bytes
 * @removed: receives whether it is a removed directory
 *
 * Context: Sleeps.
 * Return: the path, which lies in @buf, or ERR_PTR(). The error is CTM_RW_RECALL if one of several
 * links was renamed, because the server cannot tell which is meant, or if no path leads there.
 */
char *ctm_homefs_present_path(const struct path *path, char *buf, bool *removed);

#define CTM_DELETED	" (deleted)"	/* what d_path() appends */

static inline bool ctm_says_deleted(const char *path)
{
	size_t len = strlen(path), end = strlen(CTM_DELETED);

	return len > end && !strcmp(path + len - end, CTM_DELETED);
}

/* Is the current task in one of the system calls that open a path? */
bool ctm_in_open_call(void);

/**
 * ctm_homefs_getcwd() - getcwd(2) with the path that the directory has at home now
 * @to: the program's buffer
 * @room: its size
 *
 * Return: as for the system call.
 */
long ctm_homefs_getcwd(char __user *to, size_t room);

/**
 * ctm_homefs_readlink() - readlinkat(2) for a link in /proc that may lead to a file of a view
 * @dir: the arguments of the system call
 * @link: the same
 * @to: the same
 * @room: the same
 *
 * Return: as for the system call.
 */
long ctm_homefs_readlink(int dir, const char __user *link, char __user *to, size_t room);

/**
 * ctm_homefs_statfs() - statfs(2), with home's answer for a file of a view
 * @path: any file
 * @to: the program's struct statfs
 *
 * Return: as for the system call.
 */
long ctm_homefs_statfs(const struct path *path, void __user *to);

/**
 * ctm_homefs_may_map() - have home report from now on when a writer opens a file of the view
 * @f: an open regular file that is about to be mapped
 *
 * Context: Sleeps.
 * Return: false if the mapping could miss changes, so that the process has to go home.
 */
bool ctm_homefs_may_map(struct file *f);

/**
 * ctm_homefs_refresh() - get the present size of a file of the view from home
 * @f: an open regular file
 *
 * Context: Sleeps.
 * Return: 0 or -errno.
 */
int ctm_homefs_refresh(struct file *f);

/* At home: does the table of @p have every open file of the inode of @f? */
bool ctm_homefs_has_all_users(struct ctm_process *p, const struct file *f);

/** ctm_homefs_wake() - tell the listener that CTM_HOMEFS_LOST has news */
void ctm_homefs_wake(void);

/**
 * ctm_homefs_users() - count the open files of an inode on this node
 * @inode: result of ctm_homefs_inode()
 * @readers: receives the number of files that are open only for reading
 * @writers: receives the number of files that are open for writing
 */
static inline void ctm_homefs_users(const struct inode *inode, int *readers, int *writers)
{
	*readers = atomic_read(&inode->i_readcount);
	*writers = max(atomic_read(&inode->i_writecount), 0);
}

/**
 * ctm_homefs_inode() - get the inode that holds the data of an open file
 * @f: any open file
 *
 * Return: the inode; on overlayfs, that of the underlying layer. It lives as long as @f.
 */
static inline struct inode *ctm_homefs_inode(const struct file *f)
{
	return d_real_inode(f->f_path.dentry);
}

/**
 * ctm_devices_dump() - get the device numbers that a process knows
 * @p: the process
 * @t: one of its tasks
 * @out: the table, with room for CTM_DEVICES_MAX entries
 *
 * Context: may sleep.
 */
void ctm_devices_dump(struct ctm_process *p, struct task_struct *t, struct ctm_devices *out);

/**
 * ctm_devices_restore() - make stat(2) report the numbers that a process knows
 * @p: the process, which does not run here yet
 * @known: its table; untrusted input
 * @size: of @known, in bytes
 *
 * Context: the restorer's, which has the root directory of @p. May sleep.
 * Return: 0, -EBADMSG or -ENOMEM.
 */
int ctm_devices_restore(struct ctm_process *p, const struct ctm_devices *known, size_t size);

/**
 * ctm_homefs_number() - get the number that a view shows for a file that the host provides
 * @t: a task of the job
 * @number: the real number of a file that was just removed; changed if @t is in a view
 */
void ctm_homefs_number(struct task_struct *t, struct ctm_file_number *number);

/**
 * ctm_inodes_describe() - put into a journal entry what a process sees of a file
 * @gpid: the process. While it is on another node, this knows only the table that it left with.
 * @st: the file's real attributes
 * @a: gets its seen_* fields
 *
 * Context: any.
 */
void ctm_inodes_describe(u64 gpid, const struct kstat *st, struct ctm_append *a);

/**
 * ctm_inodes_dump() - get the inode numbers that a process knows
 * @p: the process
 * @list: entries whose known numbers are real ones, and are translated. One without a FILE keeps
 *        new files from showing that number.
 * @count: of @list
 *
 * Context: any.
 * Return: the table of @p, for ctm_job_inodes_put(); or NULL.
 */
struct ctm_job_inodes *ctm_inodes_dump(struct ctm_process *p, struct ctm_inode *list, u32 count);

/**
 * ctm_inodes_restore() - make stat(2) report the inode numbers and change times of an image
 * @p: the process, which has its device numbers already
 * @list: untrusted input, which is overwritten
 * @count: of @list, at most CTM_COPIES_LISTED; 0 removes the table
 *
 * Context: may sleep.
 * Return: 0 or -ENOMEM.
 */
int ctm_inodes_restore(struct ctm_process *p, struct ctm_copy *list, u32 count);

/**
 * ctm_numbers_inherit() - make stat(2) report the same numbers and change times as in another job
 * @p: a new process, which does not run yet
 * @outer: the process at home that has started it. It has no effect if it is another user's.
 *
 * Context: may sleep.
 * Return: 0 or -ENOMEM.
 */
int ctm_numbers_inherit(struct ctm_process *p, struct ctm_process *outer);

int ctm_homefs_init(void);
void ctm_homefs_exit(void);

#endif /* CTM_HOMEFS_H */
