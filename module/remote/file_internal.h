/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internal interface of remote files.
 *
 *   file.c       struct ctm_rfiles: creation, installing descriptors, teardown
 *   file_table.c home: exported files
 *   file_home.c  home: pending operations, incoming connections
 *   file_exec.c  home: performing one operation on an open file
 *   file_reopen.c home: describing regular files, and opening them again after a reboot
 *   deputy.c     home: the deputy's file, events and serving threads
 *   file_link.c  host: operations in flight and the connection to home
 *   file_host.c  host: the pseudo file system
 *   file_outage.c host: waiting for home, and going on when it returns
 *   file_log.c   host: the buffer of a detached process's log
 *   epoll.c      host: epoll_wait(2)
 *   sock*.c      the same for sockets (see sock.h)
 *
 * Lock order at home: ctm_rfiles.send, ctm_hfile.watch_lock, ctm_process.lock, ctm_rfiles.lock. On
 * the host: ctm_rlog.order, then ctm_rlog.lock or ctm_rhost.send, then ctm_rhost.lock.
 */
#ifndef CTM_RFILE_PRIV_H
#define CTM_RFILE_PRIV_H

#include <linux/completion.h>
#include <linux/errno.h>
#include <linux/fs.h>
#include <linux/list.h>
#include <linux/poll.h>

#include "compat/compat.h"
#include "core/rwire.h"
#include "net/link.h"
#include "net/transport.h"
#include "process/recall.h"
#include "remote/file.h"

#define CTM_RFILE_MAGIC	0x43544d52	/* "CTMR": the file system of remote files */

#define CTM_RFILE_FLAGS		(O_APPEND | O_NONBLOCK)
#define CTM_RFILE_WORKERS	64u	/* most serving threads requested from a deputy */
#define CTM_RFILE_IDLE_MS	1000u	/* poll interval on an idle connection */
#define CTM_RFILE_IO_MS		15000u	/* I/O timeout in the middle of a frame */
#define CTM_RLOG_HELD		(256u << 10)	/* acknowledged log bytes that a host keeps */
#define CTM_HFILE_WAITS		4
#define CTM_DEPUTY_EVENTS	64

enum ctm_deputy_state { CTM_DEPUTY_NONE, CTM_DEPUTY_BOUND, CTM_DEPUTY_GONE };

/**
 * enum ctm_pause - how far home has stopped serving the files of a process
 * @CTM_PAUSE_NONE: it serves them
 * @CTM_PAUSE_HELD: it accepts no more operations
 * @CTM_PAUSE_QUIET: no operation on a regular file is left, and the files are on disk
 * @CTM_PAUSE_TOLD: the host has the final descriptions
 */
enum ctm_pause { CTM_PAUSE_NONE, CTM_PAUSE_HELD, CTM_PAUSE_QUIET, CTM_PAUSE_TOLD };

/**
 * struct ctm_rfiles - remote file state of a process (p->rfiles), freed with the process
 * @p: the process; constant, holds no reference
 * @lock: protects every field that names no other rule
 * @deputy: whether a deputy is bound, or was
 * @foreground: the deputy is "continuumctl run" itself
 * @deputy_pid: a detached deputy that has begun to serve; a reference, or NULL
 * @ev: ring of events for the deputy
 * @ev_first: index of the oldest event
 * @ev_count: number of queued events
 * @exit_posted: CTM_EV_EXITED has been queued
 * @ev_wait: the deputy waits here for events
 * @servers: threads in CTM_IOC_SERVE
 * @idle: how many of @servers wait for work
 * @asked: when another thread was requested, in jiffies; 0 once it has arrived
 * @work_wait: idle serving threads wait here
 * @ready: family members with queued operations; each entry holds a reference to its process
 * @nready: length of @ready
 * @root: for a child of DIST_FORK, the process whose deputy serves it; a reference, set once
 * @ready_link: entry in the root's @ready, protected by the root's @lock
 * @closed: the process has exited
 * @table: random ID of this table of files; constant
 * @pause: progress of an orderly stop; written under @send and @lock
 * @next_handle: highest handle assigned so far
 * @files: exported files (ctm_hfile.link)
 * @by_handle: @files, sorted by handle
 * @by_inode: those of the view, sorted by ctm_hfile.view_inode
 * @by_file: @files, sorted by the addresses of their file_inode() and of their open file
 * @nfiles: length of @files
 * @unseen_ns: CLOCK_BOOTTIME up to which both the process and others may have moved the offset of
 *	an input that is not in @files
 * @lost_input: an input that has left @files, and whose offset a crash has lost; a reference
 * @lost_offset: its offset at that time
 * @ops: all operations in order of arrival (ctm_hop.all)
 * @nops: length of @ops
 * @nfull: the sum of ctm_rw_weight() over @ops
 * @queue: operations that wait for a thread (ctm_hop.link)
 * @nqueue: length of @queue
 * @epoch: epoch to which @ops belong
 * @send: serializes sending; protects @conn and the freeing of operations
 * @conn: connection from the host that owns @epoch
 * @lock_id: identifies the process in POSIX lock owners (homefs_lock.c); set once
 * @deputy_tgid: PID that is reported as the holder of the process's locks
 * @lockers: migrating processes that hold POSIX locks; protected by @send
 * @nlockers: length of @lockers; protected by @send
 * @memcg: memory cgroup of the deputy, which pays for queued operations; a reference, set once
 * @job_memcg: likewise that of the job, which pays until the deputy has served a call
 * @locks_left: the module has taken over the locks of @lockers; protected by @send
 * @ready_due: one of @files may have its own ready_due set; no lock
 * @passes_creds: one of @files is a unix socket that asks for the credentials of senders
 * @mounts: mount namespaces that @files were opened in (mounts.c); protected by @send
 * @nviews: how many of @files are served through the view
 * @next_view: handle that the next of those gets, unless it is in use
 * @host: state on a remote host; a reference, NULL until first needed
 */
struct ctm_rfiles {
	struct ctm_process *p;
	spinlock_t lock;

	/* deputy */
	enum ctm_deputy_state deputy;
	bool foreground;
	struct pid *deputy_pid;
	struct { u32 type; u64 value; } ev[CTM_DEPUTY_EVENTS];
	unsigned int ev_first, ev_count;
	bool exit_posted;
	wait_queue_head_t ev_wait;
	unsigned int servers, idle;
	unsigned long asked;
	wait_queue_head_t work_wait;
	struct list_head ready;
	unsigned int nready;

	/* children of DIST_FORK */
	struct ctm_process *root;
	struct list_head ready_link;

	/* home */
	bool closed;
	u64 table;
	enum ctm_pause pause;
	u64 next_handle;
	struct list_head files;
	struct rb_root by_handle, by_inode, by_file;
	unsigned int nfiles;
	u64 unseen_ns;
	struct file *lost_input;
	loff_t lost_offset;
	struct list_head ops;
	unsigned int nops, nfull;
	struct list_head queue;
	unsigned int nqueue;
	u32 epoch;
	struct mutex send;
	struct ctm_conn *conn;
	u64 lock_id;
	pid_t deputy_tgid;
	struct ctm_locker *lockers;
	unsigned int nlockers;
	struct mem_cgroup *memcg, *job_memcg;
	bool locks_left;
	bool ready_due;
	bool passes_creds;
	struct list_head mounts;
	unsigned int nviews;
	u32 next_view;

	/* host */
	struct ctm_rhost *host;
};

/**
 * ctm_rfiles_of() - get p->rfiles, allocating it on first use
 * @p: the process
 *
 * Return: The state, or NULL if out of memory.
 */
struct ctm_rfiles *ctm_rfiles_of(struct ctm_process *p);

/**
 * ctm_rfiles_alloc() - allocate an empty state that is not attached to a process
 * @p: value for its @p field; may be NULL if it holds only files of a view
 *
 * Return: The state, to be freed with kfree(), or NULL.
 */
struct ctm_rfiles *ctm_rfiles_alloc(struct ctm_process *p);

/* ---- home ---- */

struct ctm_hwait {
	wait_queue_entry_t entry;
	wait_queue_head_t *head;	/* NULL after POLLFREE */
	struct ctm_hfile *hf;
};

/**
 * struct ctm_hfile - an exported file on the home node
 * @ref: held by the table, by each operation on the file and by each queued work item
 * @rf: owner of the table
 * @link: entry in rf->files, protected by rf->lock
 * @by_handle: entry in rf->by_handle
 * @by_inode: entry in rf->by_inode, if it has a @view_inode
 * @by_file: entry in rf->by_file
 * @new_owner_has: during a transfer of locks, their new owner has this file open; rf->lock
 * @handle: number by which the host refers to the file
 * @file: the open file
 * @view_inode: if it is served through the view, its ctm_homefs_inode(); else NULL
 * @view_user: the latest table descriptor that has used it, protected by rf->lock
 * @denies_write: it is a running program, for which deny_write_access() was called
 * @twin: see CTM_EXPORT_TWIN
 * @shared: see CTM_EXPORT_SHARED; no lock
 * @successor: what the last restore at home has opened in place of @file, or NULL; rf->lock
 * @successor_pid: the leader of that restore
 * @member: for a unix socket: the PID in the capsule that SO_PEERCRED reports to its peers, or 0
 * @pollable: reads and writes can block
 * @regular: it is a regular file
 * @log: it is the log of a detached process
 * @inherited: see CTM_RW_INHERITED; accessed without a lock
 * @joint: CTM_RW_JOINT held at the export; likewise
 * @was_read: see CTM_RW_WAS_READ; likewise
 * @rewritten: see CTM_RW_REWRITTEN; accessed without a lock
 * @lost: a crash has lost data, and no call has failed for that yet; accessed without a lock
 * @path: of a regular file when it was exported, or NULL
 * @reopened: entry in the list of files that were opened again (file_reopen.c)
 * @was_share: for such a file, ctm_rw_file.share from before the reboot
 * @shares_offset: for such a file: others had it too, and it does not append
 * @wrote_at_end: for such a file: it is writable, and its offset was at the end
 * @is_awaited: it has left the table, and the list holds it for a host that is late
 * @found: for such a file, its size after the reboot
 * @for_restart: the restart of a protected process whose host is lost needs it; rf->lock
 * @since_ns: CLOCK_BOOTTIME when it was exported
 * @read_ns: CLOCK_BOOTTIME when a host has last read data from it, or 0; no lock
 * @offset: who has moved the offset of a regular file; rf->lock
 * @offset.known: its value after the last operation of the process
 * @offset.users: the operations that are running
 * @offset.used_ns: CLOCK_BOOTTIME when one has last moved it or changed the file, or 0
 * @offset.others_ns: the same when it was last found to have moved between two of them
 * @offset.is_reopened: the file was opened again after a reboot
 * @oflags: flags last received from the host, protected by file->f_lock
 * @parked: operations that wait for the file to become ready, protected by rf->lock
 * @retry: retries operations that have ctm_hop.by_clock set
 * @receiving: keeps other members from taking a message between a peek and its receive
 * @watch_lock: protects the fields below
 * @gone: removed from the table and never armed again; also read under rf->lock
 * @armed: the entries in @wait are on the file's wait queues
 * @subscribed: the host wants READY frames
 * @ready_due: it has had a wakeup since its last READY frame; no lock
 * @pt: poll table that fills @wait
 * @nwaits: entries used in @wait
 * @wait: wait queue entries
 * @work: runs after the file has woken one of its wait queues
 */
struct ctm_hfile {
	struct kref ref;
	struct ctm_rfiles *rf;
	struct list_head link;
	struct rb_node by_handle, by_inode, by_file;
	bool new_owner_has;
	u64 handle;
	struct file *file;
	const struct inode *view_inode;
	u64 view_user;
	bool denies_write, twin, shared;
	struct file *successor;
	pid_t successor_pid;
	u32 member;
	bool pollable;
	bool regular, log, inherited, joint, was_read, rewritten, lost;
	char *path;
	struct list_head reopened;
	u64 was_share;
	bool shares_offset, wrote_at_end, is_awaited;
	loff_t found;
	bool for_restart;
	u64 since_ns, read_ns;
	struct {
		loff_t known;
		unsigned int users;
		u64 used_ns, others_ns;
		bool is_reopened;
	} offset;
	unsigned int oflags;
	struct list_head parked;
	struct delayed_work retry;
	struct mutex receiving;

	struct mutex watch_lock;
	bool gone;
	bool armed;
	bool subscribed;
	bool ready_due;
	struct poll_table_struct pt;
	unsigned int nwaits;
	struct ctm_hwait wait[CTM_HFILE_WAITS];
	struct work_struct work;
};

enum ctm_hop_state { CTM_HOP_QUEUED, CTM_HOP_RUNNING, CTM_HOP_PARKED, CTM_HOP_DONE };

/**
 * struct ctm_hop - an operation on the home node
 * @link: entry in rf->queue or hf->parked
 * @all: entry in rf->ops
 * @rf: process that requested it
 * @hf: the file, referenced; NULL for SOCK_CREATE and for an unknown handle
 * @state: progress of the operation
 * @cancelled: finish the operation instead of parking it
 * @dead: removed from rf->ops; the result is no longer wanted
 * @old: arrived on an earlier connection and has not been resent
 * @try_until: jiffies until which it may stay queued although it is cancelled, or 0
 * @sleeper: the serving thread, while it waits for the other end of a named pipe
 * @id: ID assigned by the host
 * @op: enum ctm_rw_op_code
 * @oflags: CTM_RFILE_FLAGS of the file on the host
 * @pos: file position
 * @a: first argument; see enum ctm_rw_op_code
 * @b: second argument
 * @by: credentials of the task that requested it
 * @stronger: that task has IDs or capabilities that the serving thread cannot assume
 * @lacks_groups: the serving thread has assumed its IDs, but has no supplementary groups
 * @len: bytes of request data
 * @room: most bytes of reply data
 * @data: kvmalloc'ed buffer for the request data and then the reply data
 * @done: bytes written, or received from a socket, so far
 * @begun: it has run before, and had to wait
 * @by_clock: retry on a timer, because no wakeup will come (too little buffer space)
 * @tries: number of timer retries, or of attempts to write to a pipe
 * @ret: return value
 * @flags: result flags (CTM_RW_CANCELLED)
 * @sig: signal that the operation raised, or 0
 * @out: bytes of reply data
 *
 * rf->lock protects @link, @all, @state, @cancelled, @dead, @old and @sleeper.
 */
struct ctm_hop {
	struct list_head link;
	struct list_head all;
	struct ctm_rfiles *rf;
	struct ctm_hfile *hf;
	enum ctm_hop_state state;
	bool cancelled;
	bool dead;
	bool old;
	unsigned long try_until;
	struct task_struct *sleeper;
	u64 id;
	u32 op, oflags;
	u64 pos, a, b;
	struct ctm_rw_cred by;
	bool stronger;
	bool lacks_groups;
	u32 len, room;
	u8 *data;
	u32 done;
	bool begun;
	bool by_clock;
	unsigned int tries;
	/* the result */
	s64 ret;
	u32 flags, sig, out;
};

/**
 * struct ctm_hscratch - bounce buffer in the serving thread's address space
 * @buf: user address, or NULL
 * @len: size in bytes
 */
struct ctm_hscratch {
	void __user *buf;
	u32 len;
};

enum ctm_hexec { CTM_HEXEC_DONE, CTM_HEXEC_WAIT, CTM_HEXEC_SIGNAL };

/**
 * ctm_hop_exec() - perform an operation in the current thread
 * @op: the operation
 * @scratch: buffer for files that accept only user memory
 *
 * Return: CTM_HEXEC_DONE if the result is in @op. CTM_HEXEC_WAIT if the operation must be retried
 * when the file is ready, or on a timer if op->by_clock is set. CTM_HEXEC_SIGNAL if a signal
 * interrupted this thread. In the last two cases op->done records any partial progress.
 */
enum ctm_hexec ctm_hop_exec(struct ctm_hop *op, const struct ctm_hscratch *scratch);
/**
 * ctm_hop_want() - get the poll events that an operation waits for
 * @op: the operation
 *
 * Return: A mask of which any bit suffices, or 0 if @op never waits.
 */
__poll_t ctm_hop_want(const struct ctm_hop *op);
/**
 * ctm_hfile_ready() - poll an exported file
 * @hf: the file
 * @want: poll events
 *
 * Context: May sleep.
 * Return: True if one of @want is set or a socket error is pending.
 */
bool ctm_hfile_ready(struct ctm_hfile *hf, __poll_t want);
/* Returns true if @op can be tried now. */
static inline bool ctm_hop_ready(const struct ctm_hop *op)
{
	__poll_t want = ctm_hop_want(op);

	return !want || ctm_hfile_ready(op->hf, want);
}

/* Returns true if @ret means that a signal interrupted the call. */
static inline bool ctm_interrupted(s64 ret)
{
	return ret == -EINTR || (ret <= -ERESTARTSYS && ret >= -ERESTART_RESTARTBLOCK);
}

/**
 * ctm_hfile_attr() - read the attributes of an exported file
 * @hf: the file
 * @out: receives the attributes in wire format
 * @sync: AT_STATX_*; selects whether a network file system asks its server
 *
 * Return: 0 or -errno.
 */
int ctm_hfile_attr(struct ctm_hfile *hf, struct ctm_rw_attr *out, unsigned int sync);
void ctm_hfile_flags(struct ctm_hfile *hf, unsigned int oflags);

/* Returns CTM_RW_RECALL if a security module of this node may check locks or paths, else 0. */
int ctm_home_file_policy(struct ctm_rfiles *rf);

/* mounts.c */
void ctm_home_drop_mounts(struct ctm_rfiles *rf);
/* Must a file of the view be opened again on a mount of the namespace in which it is used? */
bool ctm_home_needs_remount(struct file *f);
/**
 * ctm_home_remount() - open a file again on the current task's own mount of its file system
 * @f: open file
 * @flags: open flags, which must allow no more than those of @f
 *
 * Return: The new file, or another reference to @f if that is not possible or if a directory would
 * lose its position.
 */
struct file *ctm_home_remount(struct file *f, unsigned int flags);

/* These need rf->lock, and take no reference. */
void ctm_hfile_link(struct ctm_hfile *hf);
struct ctm_hfile *ctm_hfile_of_file(struct ctm_rfiles *rf, const struct inode *inode,
				    const struct file *f, bool view);
struct ctm_hfile *ctm_hfile_by_file(struct ctm_rfiles *rf, const struct ctm_hfile *after);
struct ctm_hfile *ctm_hfile_at(struct ctm_rfiles *rf, u64 handle);
struct ctm_hfile *ctm_hfile_above(struct ctm_rfiles *rf, u64 handle);
struct ctm_hfile *ctm_hfile_of_inode(struct ctm_rfiles *rf, const struct inode *inode,
				     struct ctm_hfile *after);

/* Return the file with this handle, or the first above @after, with a reference; or NULL. */
struct ctm_hfile *ctm_hfile_find(struct ctm_rfiles *rf, u64 handle);
struct ctm_hfile *ctm_hfile_next(struct ctm_rfiles *rf, u64 after);
void ctm_hfile_put(struct ctm_hfile *hf);
void ctm_hfile_close(struct ctm_rfiles *rf, u64 handle);
void ctm_hfile_close_all(struct ctm_rfiles *rf);
/*
 * A process that has left its home runs on before its old copy is gone, which has the same open
 * files. Sleep until then, for a bounded time. Return true if there was such a copy.
 */
bool ctm_home_await_old_copy(struct ctm_rfiles *rf);
/* Call ctm_sock_resets() for each file that only the table has, and no restart needs. */
void ctm_hfile_reset_sockets(struct ctm_rfiles *rf);
__poll_t ctm_hfile_poll(struct ctm_hfile *hf, struct poll_table_struct *pt);
/* Requeue the operations that are parked on @hf: now, at each wakeup, or in @ms milliseconds. */
void ctm_hfile_unpark(struct ctm_hfile *hf);
/* Send the READY frames that are due, so that no result overtakes them. Needs rf->send. */
void ctm_hfiles_send_ready(struct ctm_rfiles *rf);
/* Cancel the interrupted operations that the deputy has not tried in time. */
void ctm_hfile_cancel_overdue(struct ctm_hfile *hf);
int ctm_hfile_arm(struct ctm_hfile *hf);	/* -EIO if the file has left the table */
void ctm_hfile_retry(struct ctm_hfile *hf, unsigned int ms);

int ctm_home_export(struct ctm_rfiles *rf, struct file *f, u64 *handle);
/**
 * ctm_home_lead() - let the deputy of the family's first process serve a child
 * @rf: the child's state
 *
 * Return: 0 or -ENOMEM.
 */
int ctm_home_lead(struct ctm_rfiles *rf);
/**
 * ctm_home_inherit() - copy the exported files that a child does not have yet
 * @rf: the child's state
 * @from: the parent's state
 *
 * Return: 0 or -ENOMEM.
 */
int ctm_home_inherit(struct ctm_rfiles *rf, struct ctm_rfiles *from);
/* Returns the state whose deputy serves @rf: that of the family's first process, or @rf itself. */
static inline struct ctm_rfiles *ctm_home_server(struct ctm_rfiles *rf)
{
	struct ctm_process *root = smp_load_acquire(&rf->root);

	return root ? root->rfiles : rf;
}

/**
 * ctm_home_file() - look up the original of an exported file
 * @rf: the process's state
 * @handle: handle of the file
 * @oflags: flags to apply to the file; only CTM_RFILE_FLAGS are used
 *
 * Return: The file with a reference, or NULL.
 */
struct file *ctm_home_file(struct ctm_rfiles *rf, u64 handle, unsigned int oflags);
/**
 * ctm_home_take() - dequeue the next operation and mark it as running
 * @rf: the process's state
 *
 * Return: The operation, or NULL.
 */
struct ctm_hop *ctm_home_take(struct ctm_rfiles *rf);
/**
 * ctm_home_run() - perform an operation, then send its result or park it
 * @rf: the process's state
 * @op: operation from ctm_home_take()
 * @scratch: the serving thread's bounce buffer
 *
 * Return: 0, or -EINTR if a signal interrupted the thread. @op is then requeued, unless it was
 * cancelled.
 */
int ctm_home_run(struct ctm_rfiles *rf, struct ctm_hop *op, const struct ctm_hscratch *scratch);
/**
 * ctm_home_fail() - fail every queued or parked operation with -EIO
 * @rf: the process's state
 */
void ctm_home_fail(struct ctm_rfiles *rf);
/* Aborts the connection and drops all operations. */
void ctm_home_disconnect(struct ctm_rfiles *rf);
/**
 * ctm_home_drop() - drop all exported files and operations, and abort the connection
 * @rf: the process's state
 */
void ctm_home_drop(struct ctm_rfiles *rf);
/**
 * ctm_home_pause() - stop serving the files of detached processes in order
 * @v: the processes, which run on remote hosts
 * @n: length of @v
 *
 * Context: Sleeps for some seconds at most, and while the disks write the files.
 */
void ctm_home_pause(struct ctm_process **v, unsigned int n);
void ctm_home_unpause(struct ctm_rfiles *rf);
struct ctm_hfile *ctm_hfile_new(struct ctm_rfiles *rf, struct file *f);

/**
 * ctm_home_charge() - charge what the current task allocates from now on to a table's user
 * @rf: the table
 *
 * Return: the argument for the set_active_memcg() that ends this.
 */
struct mem_cgroup *ctm_home_charge(struct ctm_rfiles *rf);
/**
 * ctm_home_insert() - add a file to the table under the handle that it had before a reboot
 * @op: the running CTM_RW_REOPEN; @hf becomes its file
 * @hf: the new file; freed on failure
 *
 * Return: 0 or -errno.
 */
int ctm_home_insert(struct ctm_hop *op, struct ctm_hfile *hf);
int ctm_home_init(void);
void ctm_home_exit(void);

/* file_reopen.c */
void ctm_reopen_init(void);
void ctm_reopen_exit(void);
void ctm_hfile_classify(struct ctm_hfile *hf);	/* fills in a new file's fields */
void ctm_hfile_unshare(struct ctm_hfile *hf);	/* @hf leaves the table */
void ctm_hfile_state(struct ctm_hfile *hf, struct ctm_rw_state *out);
/**
 * ctm_hfile_describe() - send a FILE frame, if the file is regular
 * @hf: the file
 * @conn: connection to the host; the caller holds rf->send
 * @clean: the state is final; see CTM_RW_CLEAN
 */
void ctm_hfile_describe(struct ctm_hfile *hf, struct ctm_conn *conn, bool clean);
/**
 * ctm_hfile_sync_log() - write a job's log to disk before the job gets a new host
 * @hf: any file; nothing is done unless it is the log
 *
 * After a crash of home, a host can write again only what was logged on that host.
 *
 * Context: Sleeps for the disk, but never for a file server.
 */
void ctm_hfile_sync_log(struct ctm_hfile *hf);
/* Returns true if @op changes a regular file in a way that its size would not show. */
bool ctm_hop_rewrites(const struct ctm_hop *op);
s64 ctm_hop_reopen(struct ctm_hop *op);
/* Lets a cancellation of @op interrupt the sleep of @task, which is current. NULL ends that. */
void ctm_hop_set_sleeper(struct ctm_hop *op, struct task_struct *task);
/* Performs CTM_RW_OPEN in a thread of the deputy, and returns its result. */
s64 ctm_hop_open(struct ctm_hop *op);

/* Note if another process has moved the offset of this regular file. Needs rf->lock. */
void ctm_hfile_check_offset(struct ctm_hfile *hf);
/* If both are files of one pipe, give @to the later @read_ns, and return true. Needs rf->lock. */
bool ctm_hfile_share_reads(const struct ctm_hfile *from, struct ctm_hfile *to);

/* homefs_lock.c */
/**
 * ctm_hlock_range() - handle CTM_HOMEFS_LOCK
 * @hf: a file of the view
 * @arg: the request; receives the results
 *
 * Return: 0, -EAGAIN if another owner holds the lock, or another -errno.
 */
int ctm_hlock_range(struct ctm_hfile *hf, struct ctm_homefs *arg);
/* Return the pid by which this home's jobs know the holder of a POSIX lock, or 0. */
pid_t ctm_hlock_holder(const struct file_lock_core *l);
/* Handle CTM_RPC_LOCKS. */
int ctm_hlock_serve_list(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
/**
 * ctm_hlock_drop() - release the process's POSIX locks on a file
 * @hf: file that was removed from the table
 */
void ctm_hlock_drop(struct ctm_hfile *hf);
/* The process is back. Give the flock(2) lock of each file to its ctm_hfile.successor. */
void ctm_hlock_pass_on(struct ctm_rfiles *rf);
u64 ctm_hlock_id(void);			/* allocates a value for rf->lock_id */
/**
 * ctm_hlock_leave() - transfer the POSIX locks of rf->lockers
 * @rf: the process's state
 * @leave: true to pass the locks to the module's stand-in owners, false to give them back
 */
void ctm_hlock_leave(struct ctm_rfiles *rf, bool leave);
/**
 * ctm_hlock_forget() - clear rf->lockers once those tasks can no longer resume
 * @rf: the process's state
 */
void ctm_hlock_forget(struct ctm_rfiles *rf);

/**
 * ctm_deputy_need() - wake a serving thread, and request another if too few are idle
 * @rf: state that has queued operations
 */
void ctm_deputy_need(struct ctm_rfiles *rf);
/**
 * ctm_deputy_drain() - fail the waiting operations of a family's children with -EIO
 * @rf: state of the family's first process, whose deputy no longer serves
 */
void ctm_deputy_drain(struct ctm_rfiles *rf);

/* ---- host ---- */

#define CTM_WRITEBACK_S	45	/* the default age of dirty pages, and the time to write them */
#define CTM_RHOST_ACKS	1024u

/**
 * struct ctm_rlog - the buffer of a detached process's log; see file_log.c
 * @order: held for the whole of a write
 * @lock: protects the other fields
 * @handle: handle of the log, or 0; set once
 * @buf: the bytes from @base to @head; changed under both locks
 * @size: size of @buf
 * @base: offset of the first byte in @buf
 * @held: the bytes from here to @acked are the end of the file at home
 * @acked: home has written the bytes before this offset
 * @promised: the writes before this offset have returned
 * @start: offset of the last write
 * @head: offset after the last write
 * @end: size of the file at home at @acked
 * @acked_at: ktime_get_seconds() when @acked last grew, or 0
 * @op: the WRITE in flight, or NULL; host->ops holds the reference
 * @by: credentials of the last writer
 * @error: why home refused the bytes that were last dropped
 * @sig: signal that came with @error, or 0
 * @failed: output was lost, and no write has failed for that yet
 * @attr: the last attributes from home, or zero
 */
struct ctm_rlog {
	struct mutex order;
	struct mutex lock;
	u64 handle;
	u8 *buf;
	size_t size;
	u64 base, held, acked, promised, start, head;
	u64 end, acked_at;
	struct ctm_rop *op;
	struct ctm_rw_cred by;
	int error;
	u32 sig;
	bool failed;
	struct ctm_rw_attr attr;
};

/**
 * struct ctm_rhost - remote file state of one process on a remote host
 * @ref: held by struct ctm_rfiles, by each struct ctm_rnode and by the link thread
 * @gpid: the process; constant
 * @link: the reconnecting link; constant
 * @lock: protects every field that names no other rule
 * @live: the process runs here under @epoch
 * @stop: the process has left or exited
 * @dead: home has rejected this host or no longer knows the process
 * @epoch: epoch that is sent in HELLO
 * @boot: boot ID of home when the files were last open there
 * @table: ID of home's table of files, once known
 * @top_handle: highest handle of any node so far
 * @stale: the handles up to this one date from before a reboot of home
 * @kept: descriptions of the regular files (file_outage.c)
 * @nkept: length of @kept
 * @memcg: is charged for @kept; set once, by the first task that opens a file
 * @away: home is needed, and does not serve the files
 * @away_since: when that began, in seconds
 * @heard_at: time in seconds at which the boot of home that has the table was last known to run
 * @expired: that has lasted longer than home_timeout
 * @unknown: home has said that it has no record of the process; set by the link thread
 * @callers: tasks in a call that needs home
 * @log: the buffer of the log
 * @next_id: highest operation ID assigned so far
 * @ops: operations in flight, by ascending ID (ctm_rop.link)
 * @nops: length of @ops
 * @nfull: the sum of ctm_rw_weight() over @ops
 * @room: woken when @nops or @nfull drops
 * @acks: IDs to acknowledge; home keeps the results of any that do not fit until the next
 *   connection
 * @nacks: entries used in @acks
 * @nodes: open remote files and sockets (ctm_rnode.link)
 * @asked: attribute requests that ctm_remote_settle() has yet to check
 * @nasked: length of @asked
 * @thread: the link thread is running
 * @start: held while that thread is started, so that no task relies on a start that fails
 * @has_closed: a file was closed since the last poll, which may have made another one ready
 * @has_writable: home has described a writable file other than the log, and the process has not
 *   failed
 * @closed_at: time in seconds of the last unsynced write to a file that is closed by now, or 0
 * @ended: the process has exited
 * @late_close: ID of the last CLOSE that a task has waited for in vain, or 0
 * @watching: a task has polled a file, so the connection must stay up
 * @epoll_held: jiffies when an outage last kept an epoll_wait(2) from timing out, or 0; no lock
 * @expected: the process is being restored, so connect before the first operation
 * @wake: the link thread waits here
 * @kick: sends on behalf of callers that were killed or must not wait
 * @send: serializes sending; protects the fields below
 * @conn: connection to home, or NULL
 * @gen: generation number of @conn
 * @behind: earlier operations must be sent first; also set without @send
 * @hello_full: a HELLO without CTM_RW_RESTORING was sent on @conn; also protected by @lock
 */
struct ctm_rhost {
	struct kref ref;
	u64 gpid;
	struct ctm_link link;
	spinlock_t lock;
	bool live;
	bool stop;
	bool dead;
	u32 epoch;
	u64 boot;
	u64 table;
	u64 top_handle, stale;
	struct list_head kept;
	unsigned int nkept;
	struct mem_cgroup *memcg;
	bool away;
	u64 away_since, heard_at;
	bool expired;
	bool unknown;
	atomic_t callers;
	struct ctm_rlog log;
	u64 next_id;
	struct list_head ops;
	unsigned int nops, nfull;
	wait_queue_head_t room;
	u64 acks[CTM_RHOST_ACKS];
	unsigned int nacks;
	struct list_head nodes;
	struct list_head asked;
	unsigned int nasked;
	bool thread;
	struct mutex start;
	bool has_closed;
	bool has_writable;
	u64 closed_at;
	bool ended;
	u64 late_close;
	bool watching;
	unsigned long epoll_held;
	bool expected;
	wait_queue_head_t wake;
	struct work_struct kick;

	struct mutex send;
	struct ctm_conn *conn;
	u32 gen;
	bool behind;
	bool hello_full;
};

/**
 * struct ctm_rop - an operation in flight from a remote host
 * @ref: held by the caller and by host->ops
 * @link: entry in host->ops, protected by host->lock
 * @done: completed when the result is known
 * @id: ID, assigned on submission
 * @w: the request in wire format
 * @len: bytes of request data
 * @room: most bytes of reply data
 * @data: kvmalloc'ed buffer for the request data and then the reply data
 * @gen: generation of the connection it was last sent on, protected by host->send
 * @cancel: home should cancel it, protected by host->lock
 * @cancel_sent: CANCEL was sent, protected by host->lock
 * @nowait: the caller does not wait for the result
 * @log: it writes from host->log
 * @restartable: the system call has done nothing yet, so the freezer may cancel and restart it
 * @is_output: it writes to a file, a pipe or a connection
 * @withdrawn: it was cancelled before it was sent
 * @left: the caller has stopped waiting, protected by host->lock
 * @left_at: when it did, in jiffies
 * @no_sigpipe: the call has RWF_NOSIGNAL
 * @overdue: a wait for it has timed out, protected by host->lock
 * @since: when it was submitted, in jiffies
 * @ret: return value
 * @flags: result flags (CTM_RW_CANCELLED)
 * @sig: signal to raise in the caller, or 0
 * @got: bytes of reply data
 * @state: of the file after the operation
 */
struct ctm_rop {
	struct kref ref;
	struct list_head link;
	struct completion done;
	u64 id;
	struct ctm_rw_op w;
	u32 len, room;
	void *data;
	u32 gen;
	bool cancel, cancel_sent;
	bool nowait;
	bool log;
	bool restartable;
	bool is_output;
	bool withdrawn;
	bool left;
	unsigned long left_at;
	bool no_sigpipe;
	bool overdue;
	unsigned long since;
	s64 ret;
	u32 flags, sig, got;
	struct ctm_rw_state state;
};

/* Returns @ret, unless it says that the current task must make its call at home. */
static inline int ctm_or_recall(int ret)
{
	return ret == CTM_RW_RECALL ? ctm_recall_caller(NULL) : ret;
}

/* Returns true if no operation will reach home any more. */
static inline bool ctm_rhost_lost(struct ctm_rhost *host)
{
	return READ_ONCE(host->dead) || READ_ONCE(host->stop);
}

/**
 * ctm_rfiles_live() - get the active host state of the current task's process
 * @p: process of the current task
 *
 * Context: May sleep.
 * Return: The state with a reference. NULL if this node is home or the state is stopped.
 * ERR_PTR(-ENOMEM) if memory is short.
 */
struct ctm_rhost *ctm_rfiles_live(struct ctm_process *p);
/* Returns the host state of @p with a reference, or NULL if it has never needed one. */
struct ctm_rhost *ctm_rfiles_host(struct ctm_process *p);
struct ctm_rhost *ctm_rhost_new(struct ctm_process *p);
void ctm_rhost_put(struct ctm_rhost *host);
/**
 * ctm_rhost_expect() - start connecting to home, so that the restore need not wait for it
 * @host: the host state
 *
 * Context: May sleep.
 */
void ctm_rhost_expect(struct ctm_rhost *host);
/**
 * ctm_rhost_live() - activate the remote files, because the process now runs here
 * @host: the host state
 * @epoch: the process's epoch
 * @keep: keep @host even if it has no files; otherwise an unused @host is stopped
 */
void ctm_rhost_live(struct ctm_rhost *host, u32 epoch, bool keep);
/**
 * ctm_rhost_drain() - wait until home has completed the operations that have no waiter
 * @host: state of a frozen process that is about to leave
 *
 * Gives up after five seconds.
 */
void ctm_rhost_drain(struct ctm_rhost *host);
/* Is the current task to be stopped, frozen or ended, and not just to run a signal handler? */
bool ctm_must_leave_call(void);
/* Returns true unless a CLOSE is still on its way to home. */
bool ctm_rhost_closed_all(struct ctm_rhost *host);
void ctm_rhost_stop(struct ctm_rhost *host);
/**
 * ctm_rhost_member() - check whether the current task belongs to the process
 * @host: the host state
 *
 * Return: False for kernel threads, and for other processes that have got hold of a remote file.
 */
bool ctm_rhost_member(const struct ctm_rhost *host);
/**
 * ctm_rhost_patience() - get how long the current task may wait for the deputy
 * @host: the host state
 *
 * The user can stop the deputy. Only the process's own tasks wait for it without a limit, and only
 * while they can be killed. For all others the time runs from the oldest overdue operation, so that
 * a stopped deputy costs them one timeout rather than one for each call.
 *
 * Return: Jiffies, possibly 0, or MAX_SCHEDULE_TIMEOUT.
 */
long ctm_rhost_patience(struct ctm_rhost *host);
/**
 * ctm_rop_new() - allocate an operation
 * @code: what to do
 * @handle: handle of the file
 * @oflags: flags of the open file
 * @len: bytes of request data
 * @room: most bytes of reply data
 *
 * Return: The operation with a zeroed data buffer, or NULL if out of memory.
 */
struct ctm_rop *ctm_rop_new(enum ctm_rw_op_code code, u64 handle, unsigned int oflags,
			    u32 len, u32 room);
void ctm_rop_put(struct ctm_rop *op);
/**
 * ctm_rop_cancel() - ask home to drop an operation, unless the deputy has begun it
 * @host: the host state
 * @op: the operation; its result will tell
 */
void ctm_rop_cancel(struct ctm_rhost *host, struct ctm_rop *op);
/**
 * ctm_freezer_waits() - check whether the current task holds up the freezing of its cgroup
 *
 * Return: True if so.
 */
bool ctm_freezer_waits(void);
/**
 * ctm_rop_call() - send an operation to home and wait for its result
 * @host: the host state
 * @op: the operation
 * @intr: let a signal or the freezer cancel the operation. Home then either drops it before it has
 *   any effect, or completes it.
 *
 * Return: The result from home, -ERESTARTSYS if cancelled, -EINTR if the caller was killed,
 * -ETIMEDOUT as described at ctm_rhost_patience(), or -EIO.
 */
s64 ctm_rop_call(struct ctm_rhost *host, struct ctm_rop *op, bool intr);
/**
 * ctm_rop_call_for() - interruptible ctm_rop_call() with a timeout
 * @host: the host state
 * @op: the operation
 * @timeout: in jiffies, or MAX_SCHEDULE_TIMEOUT
 *
 * Return: As ctm_rop_call(), or -EAGAIN on timeout. With a finite timeout a signal gives -EINTR and
 * the call is not restarted, as with local sockets.
 */
s64 ctm_rop_call_for(struct ctm_rhost *host, struct ctm_rop *op, long timeout);
/**
 * ctm_rop_disown() - have home close the socket that an operation created, if any
 * @host: the host state
 * @op: completed operation whose result will not be used
 */
void ctm_rop_disown(struct ctm_rhost *host, struct ctm_rop *op);
/**
 * ctm_rop_start() - send an operation without waiting for its result
 * @host: the host state
 * @op: the operation; op->done completes when the result arrives
 *
 * Return: 0 or -errno.
 */
int ctm_rop_start(struct ctm_rhost *host, struct ctm_rop *op);
/**
 * ctm_rop_post() - queue an operation whose result is not needed
 * @host: the host state
 * @op: the operation; the caller's reference is consumed
 */
void ctm_rop_post(struct ctm_rhost *host, struct ctm_rop *op);

/*
 * The two halves of ctm_rop_post(). The first does not sleep, and returns false if home is lost.
 * The caller keeps its reference.
 */
bool ctm_rop_queue(struct ctm_rhost *host, struct ctm_rop *op);
void ctm_rop_push(struct ctm_rhost *host, struct ctm_rop *op);
/**
 * ctm_rop_call_first() - perform an operation before those that are waiting
 * @host: the host state
 * @conn: a connection that is not in host->conn yet
 * @op: the operation
 *
 * Context: The link thread.
 * Return: 0 once the result is in @op, or the error that ends the connection.
 */
int ctm_rop_call_first(struct ctm_rhost *host, struct ctm_conn *conn, struct ctm_rop *op);
/**
 * ctm_rops_fail() - fail operations in flight with -EIO
 * @host: the host state
 * @which: selects them, under host->lock; NULL for all
 * @arg: passed to @which
 *
 * Return: True if there were any.
 */
bool ctm_rops_fail(struct ctm_rhost *host, bool (*which)(const struct ctm_rop *op, void *arg),
		   void *arg);

/* ---- file_outage.c ---- */

#define CTM_OUTAGE_LOST \
	"may have lost data in the crash of its home; the next call on it fails with EIO"

/**
 * ctm_outage_report() - log that an outage has consequences for a process, and send an event
 * @gpid: the process
 * @path: the file that @what is about, or NULL
 * @what: the message
 */
void ctm_outage_report(u64 gpid, const char *path, const char *what);
/* The same for a file that could not be opened again, because of @err. */
void ctm_outage_unopened(u64 gpid, const char *path, int err);
/* Note that the process has lost data of a file, so that it cannot end with status 0. */
void ctm_outage_loss(struct ctm_rhost *host);

/* The caller of @op gets an error without @op having been sent. */
void ctm_outage_refused(struct ctm_rhost *host, const struct ctm_rop *op);
/* Returns true if the link has to be connected. */
bool ctm_rhost_needs_home(struct ctm_rhost *host);
/* Returns true if home is away, or at least suspected. */
bool ctm_rhost_cut_off(struct ctm_rhost *host);
/* Returns true if it is cut off, and calls still wait for it. */
bool ctm_rhost_paused(struct ctm_rhost *host);
/* Returns true unless this host has output for home, or files to open again there. */
bool ctm_rhost_settled(struct ctm_rhost *host);
/* May this host have the only copy of some output? The caller holds host->lock. */
bool ctm_rhost_keeps_output(struct ctm_rhost *host);
/* Could a crash of home take data that the process has written? Then the link outlasts its exit. */
bool ctm_rhost_has_written(struct ctm_rhost *host);
/* These bracket a call that waits for home, so that ps can show it. They may sleep. */
void ctm_rhost_enter(struct ctm_rhost *host);
void ctm_rhost_leave(struct ctm_rhost *host);
void ctm_rhost_show_waiting(struct ctm_rhost *host);
void ctm_rkept_free(struct ctm_rhost *host);

/* Only the link thread calls the following. */
void ctm_outage_give_up(struct ctm_rhost *host);	/* this node is down; the link ends */
void ctm_outage_heard(struct ctm_rhost *host, bool frame);	/* on a frame, or when idle */
void ctm_outage_tick(struct ctm_rhost *host);	/* every few seconds while home does not serve */
void ctm_outage_end(struct ctm_rhost *host);
void ctm_outage_new_table(struct ctm_rhost *host, u64 table);
/**
 * ctm_outage_resume() - have home open again the files that its table lacks, and end the outage
 * @host: the host state
 * @conn: a connection that home has welcomed, and that is not in host->conn yet
 *
 * Return: 0, or the error that ends the connection.
 */
int ctm_outage_resume(struct ctm_rhost *host, struct ctm_conn *conn);
int ctm_rkept_receive(struct ctm_rhost *host, struct ctm_conn *conn, u32 len);	/* a FILE frame */
void ctm_rkept_update(struct ctm_rhost *host, const struct ctm_rop *op);	/* a result */

/* ---- file_log.c; all but ctm_rlog_owes() may sleep ---- */

/* Home has said that @handle is the log, and has @size bytes. */
void ctm_rlog_found(struct ctm_rhost *host, u64 handle, u64 size);
/* Has home write to disk what was logged on earlier hosts, which this one could not repeat. */
void ctm_rlog_sync(struct ctm_rhost *host);
/* Returns true if writes have returned whose data home does not have yet. */
bool ctm_rlog_owes(struct ctm_rhost *host);
/* Returns the position in the log from which this host can write it again. */
u64 ctm_rlog_held_from(struct ctm_rhost *host);
/* Sends the next WRITE, unless one is in flight. */
void ctm_rlog_send(struct ctm_rhost *host);
void ctm_rlog_done(struct ctm_rhost *host, const struct ctm_rop *op);
/**
 * ctm_rlog_write() - append to the log
 * @host: the host state
 * @op: a WRITE with the data; it is not submitted
 *
 * Context: A task of the process. Sleeps, killable.
 * Return: The number of bytes written or buffered, or -errno.
 */
s64 ctm_rlog_write(struct ctm_rhost *host, const struct ctm_rop *op);
/**
 * ctm_rlog_resume() - go on after home has opened the log again
 * @host: the host state
 * @was: the last state before the reboot
 * @found: size of the log after the reboot
 * @size: its size now
 *
 * Return: False if output is missing from the log.
 */
bool ctm_rlog_resume(struct ctm_rhost *host, const struct ctm_rw_state *was, u64 found, u64 size);

/**
 * struct ctm_rnode - a remote file (inode->i_private) or socket (sk->sk_user_data)
 * @host: the host state, referenced
 * @link: entry in host->nodes, protected by host->lock
 * @handle: handle of the file at home
 * @ino: its inode number there; 0 for a socket
 * @reopens: its open files besides the first; negative when none is left
 * @stream: I/O can block indefinitely
 * @anonymous: see CTM_RW_ANONYMOUS
 * @transfers: a read or write of several operations holds it exclusively, and others shared
 * @wait: pollers wait here
 * @mask: last poll mask from home, protected by host->lock
 * @told: number of READY frames received, protected by host->lock
 * @armed: value of host->gen for which home sends READY frames, or 0
 * @poller: the last task that has polled it with a timeout; only compared, and no lock
 * @poll_late_ms: shortly before that timeout, on CLOCK_MONOTONIC
 * @restarter: like @poller, a task that had to leave its wait for the end of an outage
 * @oflags: for a regular file, its flags when it was opened here
 * @dev: the first device number that home has reported, which a reboot must not change; or 0
 * @inherited: it has come with the process, so programs at home may share it
 */
struct ctm_rnode {
	struct ctm_rhost *host;
	struct list_head link;
	u64 handle, ino;
	atomic_t reopens;
	bool stream;
	bool anonymous;
	struct rw_semaphore transfers;
	wait_queue_head_t wait;
	__poll_t mask;
	u32 told;
	u32 armed;
	const struct task_struct *poller, *restarter;
	u64 poll_late_ms;
	unsigned int oflags;
	dev_t dev;
	bool inherited;
};

/*
 * Is @f a remote file such as an inotify?  The job changes the watched files through another
 * connection, whose results can overtake a READY frame.
 */
bool ctm_rfile_reports_changes(struct file *f);

/* Returns the handle if @inode is a remote pipe or terminal of the current process, or 0. */
u64 ctm_rfile_stream_handle(const struct inode *inode);

#define CTM_OPENS_AGAIN	"opens a file again that stays at home"
/* Lets the deputy make the current open(2) of such an inode. Returns the error that ends it. */
long ctm_open_again(void);

static inline struct ctm_rnode *ctm_rnode_of(const struct file *f)
{
	return file_inode(f)->i_private;
}

/**
 * ctm_rnode_new() - allocate a node, without adding it to host->nodes
 * @host: the host state
 * @handle: handle of the file at home
 *
 * Return: The node, or NULL if out of memory.
 */
struct ctm_rnode *ctm_rnode_new(struct ctm_rhost *host, u64 handle);
void ctm_rnode_free(struct ctm_rnode *n);
/* Returns true if the file has not survived a reboot of home. */
bool ctm_rnode_lost(struct ctm_rnode *n);
/* stdio calls fstat(2) before it writes, so the log has attributes even while home is away. */
void ctm_rlog_note_attr(struct ctm_rnode *n, const struct ctm_rw_attr *a);
bool ctm_rlog_guess_attr(struct ctm_rnode *n, struct ctm_rw_attr *a);
/**
 * ctm_rnode_add() - add a node to host->nodes, so that it receives poll masks
 * @n: the node
 */
void ctm_rnode_add(struct ctm_rnode *n);
/**
 * ctm_rnode_close() - remove a node, and close the file at home if no other node uses it
 * @n: node whose last user is gone
 * @oflags: flags of the open file
 */
void ctm_rnode_close(struct ctm_rnode *n, unsigned int oflags);
/**
 * ctm_rnode_poll() - implement poll for a remote file or socket
 * @n: node of @f
 * @f: the open file
 * @pt: poll table
 *
 * Return: The poll mask.
 */
__poll_t ctm_rnode_poll(struct ctm_rnode *n, struct file *f, struct poll_table_struct *pt);

/**
 * ctm_rnode_ready() - handle a READY frame from home
 * @host: the host state
 * @handle: handle of the file
 * @mask: its new poll mask
 */
void ctm_rnode_ready(struct ctm_rhost *host, u64 handle, __poll_t mask);
/**
 * ctm_rnodes_wake() - discard the cached poll masks and wake all pollers
 * @host: the host state
 */
void ctm_rnodes_wake(struct ctm_rhost *host);
/**
 * ctm_remote_open() - create a remote file or socket
 * @host: the host state
 * @handle: handle of the file at home
 * @oflags: O_* flags
 * @fmt: S_IFMT bits, or 0. If they are given, the wait for the attributes may be deferred to
 *   ctm_remote_settle().
 * @known: attributes that were fetched for the children of a fork, or NULL to ask home
 *
 * Return: The file or an ERR_PTR().
 */
struct file *ctm_remote_open(struct ctm_rhost *host, u64 handle, unsigned int oflags, umode_t fmt,
			     const struct ctm_rw_attr *known);
/**
 * ctm_remote_settle() - wait for the attribute requests that ctm_remote_open() deferred
 * @host: the host state
 *
 * Context: Sleeps, killable.
 * Return: 0 or -errno.
 */
int ctm_remote_settle(struct ctm_rhost *host);
/**
 * ctm_remote_forget() - discard the deferred attribute requests
 * @host: stopped host state
 */
void ctm_remote_forget(struct ctm_rhost *host);
int ctm_remote_init(void);
void ctm_remote_exit(void);

/**
 * ctm_rw_send() - send one frame
 * @conn: connection whose send mutex the caller holds
 * @kind: frame type
 * @id: operation ID, or 0
 * @payload: fixed part of the payload
 * @len: size of @payload
 * @data: bytes that follow @payload
 * @data_len: size of @data
 * @more: another frame follows immediately
 *
 * Return: 0 or -errno. A send error aborts the connection, so that both ends notice it.
 */
int ctm_rw_send(struct ctm_conn *conn, enum ctm_rw_kind kind, u64 id, const void *payload,
		u32 len, const void *data, u32 data_len, bool more);

extern struct workqueue_struct *ctm_rfile_wq;	/* runs ctm_hfile and ctm_rhost work items */

/**
 * struct ctm_plain_ioctl - an ioctl that can be forwarded to home
 * @cmd: ioctl number
 * @in: bytes that it reads through its argument
 * @out: bytes that it writes through its argument
 *
 * If @in and @out are both 0, the argument is an integer.
 */
struct ctm_plain_ioctl {
	unsigned int cmd;
	u32 in, out;
};

/**
 * ctm_plain_ioctl() - look up an ioctl in the allowlist
 * @cmd: ioctl number
 *
 * Return: Its description, or NULL if it must not be forwarded.
 */
const struct ctm_plain_ioctl *ctm_plain_ioctl(unsigned int cmd);

/* ---- sock_home.c ---- */

struct sock;

/**
 * ctm_hsock_member() - find the value of ctm_hfile.member for a file that is being exported
 * @p: the process
 * @f: any open file
 *
 * Return: the PID, or 0.
 */
u32 ctm_hsock_member(struct ctm_process *p, struct file *f);
/**
 * ctm_hsock_arrived() - make SO_PEERCRED report a member that is at home again
 * @rf: the process's files
 * @pid: the member's PID in the capsule
 * @tgid: its thread group on this node
 *
 * Until then the peers of its sockets see the deputy, or the member's former copy.
 */
void ctm_hsock_arrived(struct ctm_rfiles *rf, u32 pid, struct pid *tgid);
void ctm_hsock_info(const struct sock *sk, struct ctm_rw_sock *info);
/* Perform CTM_RW_SOCK_ERROR and return its result. This never sleeps, and needs no deputy. */
int ctm_hsock_error(const struct ctm_hop *op);
/* The parts of ctm_hop_exec() and ctm_hop_want() that handle the CTM_RW_SOCK_* codes. */
enum ctm_hexec ctm_hsock_exec(struct ctm_hop *op, const struct ctm_hscratch *sc);
__poll_t ctm_hsock_want(const struct ctm_hop *op);

static inline struct ctm_rw_time ctm_rw_put_time(struct timespec64 t)
{
	return (struct ctm_rw_time){ .sec = cpu_to_le64(t.tv_sec), .nsec = cpu_to_le32(t.tv_nsec) };
}

static inline struct timespec64 ctm_rw_get_time(struct ctm_rw_time t)
{
	return (struct timespec64){ .tv_sec = le64_to_cpu(t.sec), .tv_nsec = le32_to_cpu(t.nsec) };
}

#endif /* CTM_RFILE_PRIV_H */
