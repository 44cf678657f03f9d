/* SPDX-License-Identifier: GPL-2.0 */
/*
 * rfile.h - remote files: descriptors that stay at home
 *
 * At home: a table of open files of the process, by handle; the deputy's threads
 * make the calls (CTM_IOC_SERVE).  On the host: inodes of a small pseudo file
 * system of ours, whose operations travel to home over CTM_CHANNEL_RFILE.
 *
 * What the carrier of a handoff does with it, in this order:
 *   source    ctm_rfile_export() or ctm_rfile_handle(), and ctm_rfile_locker(), while
 *             capturing; ctm_rfiles_leave(), before the COMMIT can be heard of
 *   landing   ctm_rfiles_expect(), while the process still runs at the source;
 *             ctm_rfile_install(), in the restorer; ctm_rfiles_settle()
 *   source    once COMMITTED, before the copy is destroyed: ctm_rfiles_ended();
 *             without it the copy's death would close the files at home
 *   landing   at COMMIT, p->epoch and p->here set, before the threads run:
 *             ctm_rfiles_arrived(), ctm_rfiles_here()
 *   aborted   source: ctm_rfiles_here(); landing: ctm_rfiles_ended()
 */
#ifndef CTM_RFILE_H
#define CTM_RFILE_H

#include <linux/fs.h>
#include <linux/magic.h>

#include "process/registry.h"

struct ctm_rfiles_known;
struct file;
struct iov_iter;
struct poll_table_struct;

/**
 * ctm_rfile_export() - at home: the handle of @f
 * The same for the same file.  Takes a reference on it, until the process runs
 * at home again or ends.  Context: process, may sleep.
 * Return: 0, -EMFILE (too many), -EOPNOTSUPP (a directory or a socket), -ENOMEM
 */
int ctm_rfile_export(struct ctm_process *p, struct file *f, u64 *handle);
/**
 * ctm_rfile_sync() - if @f is a remote file of ours home gets what was changed in memory
 * Waits for a few seconds.  0 or -errno
 */
int ctm_rfile_sync(struct file *f);
/** ctm_rfile_size() - of any regular file; of one of ours home is asked */
u64 ctm_rfile_size(struct file *f);
/** ctm_rfile_handle() - the handle when @f is one of our remote files, else 0.  Any context */
u64 ctm_rfile_handle(struct file *f);
/**
 * ctm_rfile_locker() - at home: a process that is captured has POSIX locks on files that stay
 * @pid: in the capsule; @tgid: here.  NULL: nobody has, until the next call.  Return: 0, -ENOMEM
 */
int ctm_rfile_locker(struct ctm_process *p, u32 pid, struct pid *tgid);
/**
 * ctm_rfiles_leave() - what COMMIT says is decided: from now on home holds these locks
 * ctm_rfiles_here() gives them back.  Elsewhere: home hears of what was closed last.
 * Cannot fail, may sleep
 */
void ctm_rfiles_leave(struct ctm_process *p);
/** ctm_rfiles_flush() - it stands still, away from home: home gets what nobody waits for.  Up to a second */
void ctm_rfiles_flush(struct ctm_process *p);
/**
 * ctm_rfiles_arrived() - it landed: one of its processes, @pid in the capsule, is @tgid here
 * Before ctm_rfiles_here(), for each: at home it gets its POSIX locks.  Cannot fail, may sleep
 */
void ctm_rfiles_arrived(struct ctm_process *p, u32 pid, struct pid *tgid);
/**
 * ctm_rfile_claim_locks() - give the current descriptor table the POSIX locks that home holds
 * @pid: the first member that has the table
 *
 * Context: the last wait, before any task uses the table.  May sleep; cannot fail.
 */
void ctm_rfile_claim_locks(u32 pid);
/**
 * ctm_rfile_owns_locks() - check that a descriptor table would get its locks after a migration
 * @p: the frozen process
 * @table: the table
 * @pid: the first member that has the table
 *
 * Return: false if home holds the table's POSIX locks under another number than @pid.
 */
bool ctm_rfile_owns_locks(struct ctm_process *p, const void *table, u32 pid);
/**
 * ctm_rfiles_inherit() - at home: a child that is being forked has its parent's files, too
 * Under the same handles, as of now; may be called again.  Return: 0, -ENOMEM
 */
int ctm_rfiles_inherit(struct ctm_process *p);
/**
 * ctm_rfiles_expect() - a process lands that may have files at home: connect to it
 * Nobody waits for it, and nothing depends on it.  May sleep.
 */
void ctm_rfiles_expect(struct ctm_process *p);
/**
 * ctm_rfile_install() - in current's table: the original file at home, else a remote one
 * @oflags: O_* of the image (access mode, O_NONBLOCK, O_APPEND).
 * @fmt: S_IFMT bits of the image, or 0
 * @known: what home has said of it already, or NULL
 * Else asks home about the file.  Without @fmt it waits for the answer, up to some
 * seconds; interruptible.
 * Return: fd or -errno (-EBADF: home knows no such handle; -EIO: no home)
 */
int ctm_rfile_install(struct ctm_process *p, u64 handle, unsigned int oflags, umode_t fmt,
		      const struct ctm_rfiles_known *known);
/**
 * ctm_rfiles_ask() - what home says of the files of @gpid, for its children here
 * Once for all of them: none has to connect to home before it uses one.  May sleep.
 * Return: NULL: home is here, or has not said it: each child asks for itself.  Freed by kvfree()
 */
struct ctm_rfiles_known *ctm_rfiles_ask(u64 gpid);
/**
 * ctm_rfiles_settle() - home knows all files that were installed, and they are what was said
 * Before the process may be committed.  Waits, killable.
 * Return: 0, or as ctm_rfile_install(); -EIO also when one is something else
 */
int ctm_rfiles_settle(struct ctm_process *p);

/**
 * ctm_rfiles_here() - the process runs on this node: it landed, or a handoff was aborted
 * At home: exported files are forgotten, for it has its own.  Elsewhere: its
 * remote files come to life under p->epoch.  Idempotent, cannot fail, may sleep.
 */
void ctm_rfiles_here(struct ctm_process *p);
/**
 * ctm_rfiles_ended() - the process left this host, or it ended
 * Remote files of it here answer EIO from now on and tell home nothing; at home
 * and with p->ended: files are dropped, the deputy's threads return.  Cannot
 * fail, may sleep.
 */
void ctm_rfiles_ended(struct ctm_process *p);
void ctm_rfiles_free(struct ctm_process *p);	/* last reference is going */

/** the deputy: DEPUTY binds, SERVE blocks, close unbinds (cannot fail) */
struct ctm_deputy_file;
struct ctm_deputy_file *ctm_deputy_bind(struct ctm_process *p);	/* ERR_PTR(-EBUSY): has, or had, one */
void ctm_deputy_unbind(struct ctm_deputy_file *d);
/** ctm_deputy_serve_ioctl() - CTM_IOC_SERVE; @uarg: user address of struct ctm_serve */
long ctm_deputy_serve_ioctl(struct ctm_deputy_file *d, unsigned long uarg);
/** events for the deputy; also used by term.c and process.c; @ev->type, @value.  Any context that may sleep */
void ctm_deputy_post(struct ctm_process *p, u32 type, u64 value);
int ctm_deputy_event(struct ctm_deputy_file *d, struct ctm_event *ev);	/* -EAGAIN */
__poll_t ctm_deputy_poll(struct ctm_deputy_file *d, struct file *f, struct poll_table_struct *pt);
ssize_t ctm_deputy_read(struct ctm_deputy_file *d, struct file *f, struct iov_iter *to);	/* terminal output */
ssize_t ctm_deputy_write(struct ctm_deputy_file *d, struct file *f, struct iov_iter *from);	/* terminal input */

int ctm_rfile_init(void);
void ctm_rfile_exit(void);

/** ctm_home_type() - the S_IFMT under which its host knows @f.  Anonymous files have none, or one that is wrong: they are streams */
static inline umode_t ctm_home_type(const struct file *f)
{
	return file_inode(f)->i_sb->s_magic == ANON_INODE_FS_MAGIC ? S_IFIFO : file_inode(f)->i_mode & S_IFMT;
}

#endif /* CTM_RFILE_H */
