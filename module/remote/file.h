/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Remote files: open files that stay on the home node when their process migrates.
 *
 * The home node keeps a table of the process's open files, indexed by handle. Threads of the deputy
 * perform the operations on them (CTM_IOC_SERVE). On a remote host the files are inodes of a small
 * pseudo file system, which forwards each operation to home over CTM_CHANNEL_RFILE.
 *
 * A migration uses this interface in the following order:
 *
 * - Source, during the dump: ctm_rfile_export() or ctm_rfile_handle(), and ctm_rfile_locker().
 * - Source, before any other node can learn of the COMMIT: ctm_rfiles_leave().
 * - Destination: ctm_rfiles_expect() while the process still runs on the source, then
 *   ctm_rfile_install() from the restorer, then ctm_rfiles_settle().
 * - Source, after COMMITTED and before its copy is destroyed: ctm_rfiles_ended(). Otherwise the
 *   exit of that copy would close the files at home.
 * - Destination, at COMMIT, after p->epoch and p->here are set and before the threads run:
 *   ctm_rfiles_arrived(), then ctm_rfiles_here().
 * - After an abort: ctm_rfiles_here() on the source, ctm_rfiles_ended() on the destination.
 */
#ifndef CTM_RFILE_H
#define CTM_RFILE_H

#include <linux/cred.h>
#include <linux/fs.h>
#include <linux/magic.h>

#include "compat/compat.h"
#include "core/image.h"
#include "net/transport.h"
#include "process/registry.h"

#define CTM_RFILES_MAX		16384u	/* exported files per process */

struct ctm_rfiles_known;
struct file;
struct iov_iter;
struct poll_table_struct;

/**
 * ctm_rfile_export() - add an open file to the home node's table
 * @p: process that owns the file
 * @f: open file
 * @handle: receives the handle; the same file always gets the same handle
 *
 * The table holds a reference to @f until the process runs at home again or exits.
 *
 * Context: Home node. May sleep.
 * Return: 0, -EMFILE if the table is full, -EOPNOTSUPP for a directory, an O_PATH file or an
 * unsupported socket, -ESRCH if the process has exited, or -ENOMEM.
 */
int ctm_rfile_export(struct ctm_process *p, struct file *f, u64 *handle);

/*
 * At home: describe the file @handle. With @inherited, @p could not open it by its path, as after a
 * checkpoint or a reboot. With @joint, a program outside has the same open file.
 */
void ctm_rfile_set_origin(struct ctm_process *p, u64 handle, bool inherited, bool joint);
bool ctm_rfile_is_inherited(struct ctm_process *p, u64 handle);

/* At home: is @f the log of "run -d", which continuumd names after the process? */
bool ctm_is_job_log(const struct ctm_process *p, const struct file *f);
/**
 * ctm_rfiles_keep_mounts() - keep the mount namespaces that the exported files were opened in
 * @p: frozen process, all of whose files have been exported
 * @leader: its leader
 *
 * Context: Home node. May sleep.
 * Return: 0 or -errno.
 */
int ctm_rfiles_keep_mounts(struct ctm_process *p, struct task_struct *leader);
/* iterate_dir() with a deadline. It returns -EBUSY if another task keeps the directory locked. */
int ctm_dir_iterate(struct file *f, struct dir_context *ctx);
/**
 * ctm_dir_unread() - check whether a directory has entries behind its position
 * @f: open directory that no task uses
 *
 * This acts like a getdents(2) whose buffer is too small for the next entry, so the process still
 * gets that entry later.
 *
 * Return: 1 if so, 0 if not, or -errno.
 */
int ctm_dir_unread(struct file *f);
/**
 * ctm_rfile_handle() - get the handle of a remote file or socket
 * @f: any open file
 *
 * Context: Any.
 * Return: The handle, or 0 if @f is not remote.
 */
u64 ctm_rfile_handle(struct file *f);
/* Return the inode number of @f on the node that has it, or 0 for a remote socket. */
u64 ctm_rfile_ino(struct file *f);
/* Is @f a remote file, and @pos the huge offset that stands for its position at home? */
bool ctm_rfile_is_own_position(struct file *f, loff_t pos);
/* Is the handle of the remote file @f one of @p? Descriptors can be passed between jobs. */
bool ctm_rfile_is_of(struct file *f, struct ctm_process *p);
/**
 * ctm_rfile_lost() - check whether a remote file or socket was lost in a reboot of home
 * @f: any open file
 *
 * Return: True if all calls on @f fail, and no other node could take it over.
 */
bool ctm_rfile_lost(struct file *f);

/* Is @f a remote stream whose O_NONBLOCK programs at home may see and change? Does not sleep. */
bool ctm_rfile_shares_mode(struct file *f);
/*
 * Copy that flag from home, or set it here and at home. Only a change waits for the end of an
 * outage. Both sleep, and return 0 or -errno.
 */
int ctm_rfile_get_mode(struct file *f);
int ctm_rfile_set_mode(struct file *f, bool nonblocking);

struct ctm_rw_state;
/**
 * ctm_rfile_describe() - get what home has last reported about a remote regular file
 * @f: any open file
 * @state: receives its position and size
 * @path: receives its path at home, of up to CTM_RW_PATH_MAX bytes; may be NULL
 *
 * Return: False if @f is no such file, or if home has not described it.
 */
bool ctm_rfile_describe(struct file *f, struct ctm_rw_state *state, char *path);
/**
 * ctm_rfiles_delivered() - check that home needs nothing more from this host
 * @p: process that is frozen or has exited
 * @leaves: it migrates, so home must also have its closes, which no other host would repeat
 * @timeout_ms: how long to wait for that
 *
 * Context: May sleep.
 * Return: False while output to the log is buffered, or while home has rebooted and has not opened
 * the files again.
 */
bool ctm_rfiles_delivered(struct ctm_process *p, bool leaves, unsigned int timeout_ms);
/* Does the link of @p wait because its home has no record of it? May sleep. */
bool ctm_rfiles_unknown(struct ctm_process *p);
/**
 * ctm_rfile_locker() - record that a dumped process holds POSIX locks on exported files
 * @p: capsule that is being dumped
 * @pid: PID of the lock holder inside the capsule
 * @tgid: the holder's thread group on this node, or NULL to forget all recorded holders
 *
 * Context: Home node. May sleep.
 * Return: 0 or -ENOMEM.
 */
int ctm_rfile_locker(struct ctm_process *p, u32 pid, struct pid *tgid);
/* Was a lock set through @f, whoever owns it by now? */
bool ctm_file_has_lock(struct file *f);
/* Does only the last close of @f release a lock, an address, or an end of a named pipe? */
bool ctm_holds_until_closed(struct file *f);
/* Describe a lock for an image. @fd is copied. */
struct ctm_rec_lock ctm_lock_record(const struct file_lock_core *l, u32 fd);
/**
 * ctm_rfiles_leave() - prepare the files for the commit of a migration
 * @p: process that leaves this node
 *
 * At home, the module takes over the POSIX locks of the recorded holders; ctm_rfiles_here() gives
 * them back. On a remote host, this is ctm_rfiles_flush(), so that home learns of the last closes.
 *
 * Context: Source, once the contents of COMMIT are decided. May sleep.
 */
void ctm_rfiles_leave(struct ctm_process *p);
/**
 * ctm_rfiles_flush() - wait until home has completed the asynchronous operations
 * @p: frozen process; nothing happens if this node is its home
 *
 * Context: May sleep, with the timeout of ctm_rhost_drain().
 */
void ctm_rfiles_flush(struct ctm_process *p);
/**
 * ctm_rfiles_arrived() - return its POSIX locks to a process that was restored at home
 * @p: restored capsule; nothing happens if this node is not its home
 * @pid: PID of one of its processes inside the capsule
 * @tgid: that process's thread group on this node
 *
 * Context: Call for each process before ctm_rfiles_here(). May sleep.
 */
void ctm_rfiles_arrived(struct ctm_process *p, u32 pid, struct pid *tgid);
/**
 * ctm_rfiles_inherit() - copy the parent's exported files to a child that is being forked
 * @p: the child
 *
 * The child gets the files that the parent has now, under the same handles. The call may be
 * repeated.
 *
 * Context: Home node. May sleep.
 * Return: 0 or -ENOMEM.
 */
int ctm_rfiles_inherit(struct ctm_process *p);
/**
 * ctm_rfiles_expect() - start connecting to the home of an incoming process
 * @p: process that is being restored and may have files at home
 *
 * This only saves time later. It does not wait for the connection, and failure is harmless.
 *
 * Context: May sleep.
 */
void ctm_rfiles_expect(struct ctm_process *p);
/**
 * ctm_rfile_seek_listing() - set home's open directory on FUSE to the position of the process
 * @p: a process that is being restored. Nothing happens unless this node is its home.
 * @handle: of the directory
 * @pos: the position
 *
 * The view may have read ahead. ctm_rfile_install() looks at the position to decide whether it can
 * open the directory again.
 *
 * Context: The restorer's. May sleep.
 */
void ctm_rfile_seek_listing(struct ctm_process *p, u64 handle, loff_t pos);

/**
 * ctm_rfile_install() - install an exported file in the current task's descriptor table
 * @p: process that is being restored
 * @handle: handle of the file at home
 * @oflags: O_* flags from the image (access mode, O_NONBLOCK, O_APPEND)
 * @fmt: S_IFMT bits from the image, or 0 if unknown
 * @known: attributes from ctm_rfiles_ask(), or NULL
 *
 * At home this installs the original file. Elsewhere it creates a remote file and asks home for the
 * attributes, unless @known has them. Without @fmt it waits for the reply, interruptibly and for up
 * to several seconds.
 *
 * Return: The descriptor, -EBADF if home does not know the handle, -EIO if home is unreachable, or
 * another -errno.
 */
int ctm_rfile_install(struct ctm_process *p, u64 handle, unsigned int oflags, umode_t fmt,
		      const struct ctm_rfiles_known *known);
/**
 * ctm_rfiles_ask() - fetch the attributes of a parent's exported files from home
 * @gpid: parent whose children are about to start on this node
 *
 * One RPC serves all the children, so none of them has to connect to home before it uses a file.
 *
 * Context: May sleep.
 * Return: The attributes, to be freed with kvfree(). NULL if this node is home or the request
 * failed; each child then asks for itself.
 */
struct ctm_rfiles_known *ctm_rfiles_ask(u64 gpid);
/**
 * ctm_rfiles_settle() - wait until home has confirmed all installed files
 * @p: process that is being restored
 *
 * Context: Must succeed before the migration commits. Sleeps, killable.
 * Return: 0, an error of ctm_rfile_install(), or -EIO if a file's type differs from the image.
 */
int ctm_rfiles_settle(struct ctm_process *p);

/**
 * ctm_rfiles_here() - note that the process runs on this node
 * @p: process that was restored here, or whose migration was aborted
 *
 * At home this drops the exported files, because the process has its own references. On a remote
 * host it activates the remote files under p->epoch. The call is idempotent.
 *
 * Context: May sleep.
 */
void ctm_rfiles_here(struct ctm_process *p);
/**
 * ctm_rfiles_ended() - note that the process has left this node or has exited
 * @p: the process
 *
 * From now on its remote files on this node return -EIO and send nothing to home. If it has exited
 * and has written to its log, that begins only when home has its exit status. At home, if p->ended
 * is set, the exported files are dropped and the deputy's threads return.
 *
 * Context: May sleep.
 */
void ctm_rfiles_ended(struct ctm_process *p);

/**
 * ctm_rfiles_end_lost_input() - stop watching an input whose offset a crash of this home has lost
 * @p: a process that ends
 *
 * Return: true if that input has been read since the process came home.
 */
bool ctm_rfiles_end_lost_input(struct ctm_process *p);
/* Is such an input being watched? A checkpoint cannot carry that on. */
bool ctm_rfiles_has_lost_input(struct ctm_process *p);
/**
 * ctm_rfiles_is_late() - tell whether a host may know outdated offsets of shared files
 * @p: a process, at home
 *
 * Return: true if the host has heard of no file of @p since this node's boot, while other processes
 * have gone on with files that were shared. See CTM_ENTRY_LATE.
 */
bool ctm_rfiles_is_late(const struct ctm_process *p);
/* May that have changed for any process since the last call? */
bool ctm_rfiles_take_lateness_change(void);
/**
 * ctm_rfiles_stream() - find a file that has stayed at home for a process whose host is lost
 * @p: the process, at home
 * @arg: as for CTM_PROTECT_STREAM. This sets its count.
 *
 * Return: the file with a reference, ERR_PTR(-ENOENT), or ERR_PTR(-ESPIPE) if the process may have
 * read from it after the checkpoint.
 */
struct file *ctm_rfiles_stream(struct ctm_process *p, struct ctm_protect *arg);
/* At home, before a checkpoint: what others have done to the offsets so far precedes it. */
void ctm_rfiles_check_offsets(struct ctm_process *p);
/* At home, for a mark from a host: calls ctm_changes_note_input() for each file that stays here. */
void ctm_rfiles_note_inputs(struct ctm_process *p);
/* Returns a number that tells the open files of this node apart, and reveals no address. */
u64 ctm_open_file_tag(const struct file *f);
/* Gives @f, which is consumed or an ERR_PTR, a close-on-exec descriptor. Returns 0 or -errno. */
int ctm_give_descriptor(struct file *f, s32 *fd);
/* At home: drops the locks, operations and all other files of the lost copy. May sleep. */
void ctm_rfiles_abandon(struct ctm_process *p);
/* At home: calls ctm_sock_disconnect() for the files of processes on other nodes. May sleep. */
void ctm_rfiles_disconnect_sockets(void);
/* called when the last reference to @p is dropped */
void ctm_rfiles_free(struct ctm_process *p);

/*
 * CTM_IOC_DEPUTY binds an open /dev/continuum to a process, and closing the file unbinds it.
 * Unbinding a foreground deputy kills the process.
 * Binding fails with -EBUSY if the process has a deputy, or has lost one outside a pause.
 */
struct ctm_deputy_file;
struct ctm_deputy_file *ctm_deputy_bind(struct ctm_process *p, bool foreground);
void ctm_deputy_unbind(struct ctm_deputy_file *d);

int ctm_rfile_init(void);
void ctm_rfile_exit(void);

/**
 * ctm_home_type() - get the file type that a remote host sees for an exported file
 * @f: open file at home
 *
 * Anonymous inodes have no type, or a misleading one, so they are presented as FIFOs.
 *
 * Return: S_IFMT bits.
 */
static inline umode_t ctm_home_type(const struct file *f)
{
	return file_inode(f)->i_sb->s_magic == ANON_INODE_FS_MAGIC ? S_IFIFO :
	       file_inode(f)->i_mode & S_IFMT;
}

extern const struct ctm_rpc_handler ctm_remote_rpcs[];

/**
 * ctm_cred_one_identity() - check that credentials have a single user ID and a single group ID
 * @c: the credentials
 *
 * Return: False for a set-user-ID or set-group-ID program that has not given up its privilege.
 */
static inline bool ctm_cred_one_identity(const struct cred *c)
{
	return uid_eq(c->uid, c->euid) && uid_eq(c->uid, c->suid) && uid_eq(c->uid, c->fsuid) &&
	       gid_eq(c->gid, c->egid) && gid_eq(c->gid, c->sgid) && gid_eq(c->gid, c->fsgid);
}

/**
 * ctm_rfiles_close() - close all that home holds open for a process, for good
 * @p: a process that has ended, or whose home this node no longer is
 */
void ctm_rfiles_close(struct ctm_process *p);

/**
 * ctm_rfiles_beyond_log() - check, on a remote host, what a process has open at home
 * @p: the process
 * @has_log: set to true if it has or had its log open
 *
 * Return: true if it has any other remote file.
 */
bool ctm_rfiles_beyond_log(struct ctm_process *p, bool *has_log);

/**
 * ctm_rfiles_reconnect() - leave the present connection, because the process has another home
 * @p: the process
 */
void ctm_rfiles_reconnect(struct ctm_process *p);

/**
 * ctm_open_or_recall() - like ctm_recall(), but let the deputy open the file if that cannot work
 * @p: the process of the current task, which is on a remote host
 * @why: as for ctm_recall()
 *
 * Context: a system call that has had no effect yet.
 * Return: the error with which the call must end.
 */
long ctm_open_or_recall(struct ctm_process *p, const char *why);

/* The same, but always try the deputy first. */
long ctm_open_at_home(struct ctm_process *p, const char *why);

#endif /* CTM_RFILE_H */
