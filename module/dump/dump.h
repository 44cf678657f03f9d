/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Dumps a frozen process into an image, and explains what prevents that.
 *
 * Each kind of state has its own file in dump/, with two functions that dump.c calls:
 *
 *   ctm_explain_X()  reports what would stop a migration. The process may be running, so the
 *                    result is not final.
 *   ctm_dump_X()  writes the records. The process is frozen, or is dumping itself.
 *
 * All of them may sleep. The process can be killed at any time, so every access to a task's
 * sighand, mm or files must cope with their being gone.
 */
#ifndef CTM_DUMP_H
#define CTM_DUMP_H

#include <linux/bvec.h>
#include "core/image.h"
#include "process/registry.h"

/**
 * struct ctm_sink - the destination of an image, such as a connection
 * @record: write one record; its header and payload are in one buffer
 * @pages: write the pages that follow a PAGES record. The sink takes its own references if it needs
 * the pages after returning.
 * @idle: optional; called regularly during a long time without records
 */
struct ctm_sink {
	int (*record)(struct ctm_sink *s, const struct ctm_rec *rec, u32 len);
	int (*pages)(struct ctm_sink *s, struct bio_vec *bv, unsigned int nr);
	int (*idle)(struct ctm_sink *s);
};

/* The identity of a file. The OFFER lists them, and ACCEPT has a bit for each that matches. */
struct ctm_file_ident {
	__u64 ino;
	__u64 isize;
	__s64 mtime_ns;
	__u64 fsid;		/* or a hash of the NFS handle; if MAPPED, ctm_file_hash() */
	__u32 fstype;		/* s_magic */
	__u32 mode;
	__u32 flags;		/* CTM_IDENT_* */
	__u32 path_len;
	__u32 uid;		/* the file's owner */
	__u32 pad;
	/* The path is not NUL-terminated. */
	char path[];
};
#define CTM_IDENT_SHARED_FS	(1u << 0)	/* must be the same file on a shared file system */
#define CTM_IDENT_CONTENT	(1u << 1)	/* a copy will do: same size and mtime */
#define CTM_IDENT_DIR		(1u << 2)	/* a directory */
#define CTM_IDENT_CWD		(1u << 3)	/* a working directory, which must exist */
#define CTM_IDENT_MAPPED	(1u << 4)	/* the copy must also have the same contents */

struct ctm_dump;
struct ctm_tracker;
/**
 * ctm_idents_collect() - list the files that a destination might also have
 * @c: the dump; for a fork only the caller's files are listed, otherwise those of all members
 * @buf: receives a sequence of struct ctm_file_ident, each aligned to 8 bytes
 * @room: size of @buf
 * @count: receives the number of files
 *
 * Return: the number of bytes used, or a negative errno.
 */
ssize_t ctm_idents_collect(const struct ctm_dump *c, void *buf, size_t room, unsigned int *count);
/**
 * ctm_idents_check() - check, at the destination, which of the listed files exist
 * @buf: the list from ctm_idents_collect()
 * @len: its length
 * @count: the number of files
 * @user: for the files of a network file system that root does not find
 * @bits: bit i is set if file i is here
 * @why: buffer of CTM_REASON_MAX bytes; set if something required, such as the cwd, is missing
 *
 * Return: 0, or -EBADMSG if the list is malformed.
 */
int ctm_idents_check(const void *buf, size_t len, unsigned int count, const struct cred *user,
		     unsigned long *bits, char *why);
/**
 * ctm_idents_cwd() - find the leader's working directory, which is the first of the listed files
 * @buf: the list from ctm_idents_collect(), which may be malformed
 * @len: its length
 * @cwd: receives the path, or an empty string if there is none that fits
 */
void ctm_idents_cwd(const void *buf, size_t len, char cwd[CTM_LAND_CWD_MAX]);

struct ctm_dump {
	struct ctm_process *p;
	struct ctm_sink *sink;
	struct task_struct *leader;	/* the leader; during the dump, the current member's */
	struct task_struct **tasks;	/* all live threads, leader first; referenced */
	unsigned int ntasks;
	const struct ctm_caller *by;	/* must own all members, unless NULL */
	struct task_struct *caller;	/* waits in CTM_IOC_MIGRATE while the others are frozen */
	struct ctm_tracker *tracker;	/* has sent pages ahead of the image, or NULL */
	bool verify;			/* add DIGEST records */
	bool trial;			/* leave out the contents of memory: it will never run */
	bool self;			/* current dumps itself in CTM_IOC_MIGRATE */
	bool fork;			/* dump only what fork(2) copies; @leader is the caller */
	bool checkpoint;		/* the image outlives the process: no file stays at home */
	bool increment;			/* it is for a restart at home, if the host is lost */
	loff_t keep_max;		/* it has the contents of mapped files up to this size */
	/* The file identities of the OFFER, and a bit for each that the destination has. */
	const void *idents;
	size_t idents_len;
	unsigned int nidents;
	const unsigned long *ident_bits;
	bool may_retry;			/* a failure because of @unasked will be retried */
	unsigned int unasked;		/* needed files that were opened after the OFFER */
	const struct ctm_abi *to;	/* of the destination, or NULL if that is not known */
	u32 forced;			/* CTM_NEEDS_FORCED or 0 */
	bool fetched;			/* a home that stops needs the process; CTM_MIGRATE_FETCH */
	bool may_wait;			/* -EAGAIN is better than an image for this kernel only */
	u32 platform;			/* CTM_PLATFORM_*; set by the dump */
	/* The address range announced for the restorer; see ctm_dump_hole(). */
	u64 hole, hole_len;
	bool outgrown;			/* that range is now in use, or too small */
	char *why;			/* CTM_REASON_MAX bytes for the reason of an error */
	const void *tty;		/* struct ctm_tty_state saved by the keeper, or NULL */
	size_t tty_len;
	u64 records, pages;		/* counted by ctm_put_* */
	unsigned long alive_due;	/* jiffies at which to send ALIVE; 0 at first */
	void *buf;			/* CTM_REC_MAX bytes of scratch for records */
	void *priv;			/* struct ctm_dump_state, until ctm_dump_done() */
	/* Optional. Checks the right to read @tasks, once a change of them would be noticed. */
	int (*may_read)(struct ctm_dump *c);
};

/* Write a record. For ctm_put_buf(), the payload is already in c->buf after the header. */
int ctm_put(struct ctm_dump *c, enum ctm_rec_type type, const void *data, u32 len);
int ctm_put_buf(struct ctm_dump *c, enum ctm_rec_type type, u32 len);
/* Like ctm_put(), for an optional record that a reader may skip if it does not know the type. */
int ctm_put_spare(struct ctm_dump *c, enum ctm_rec_type type, const void *data, u32 len);

/**
 * ctm_texts_restore() - give the current process the unread parts of its texts in /proc and /sys
 * @texts: the payload of a TEXTS record, which is untrusted
 * @size: its size, or 0
 *
 * Context: A restorer's main thread, after it has opened and positioned all files. May sleep.
 * Return: 0, -EBADMSG or -ENOMEM.
 */
int ctm_texts_restore(const void *texts, size_t size);

/**
 * ctm_dump_hole() - choose the address range for the restorer, with room for some more threads
 * @c: the dump; receives the range in c->hole and c->hole_len
 *
 * The process may still be running. The dump checks later that the range is still free.
 *
 * Return: 0, or a negative errno with c->why set.
 */
int ctm_dump_hole(struct ctm_dump *c);
/**
 * ctm_privileged() - check whether any thread of a process has root's uid or a capability
 * @p: the process, which may be running
 *
 * With the view, more than one identity counts too, because only root can serve their files.
 *
 * Return: true if a destination would accept it only with allow_root.
 */
bool ctm_privileged(struct ctm_process *p);
/**
 * ctm_shared_bytes() - estimate how much of the members' resident memory is counted repeatedly
 * @p: the process, which may be running
 * @leader: its leader
 *
 * Context: Walks the page tables of the areas that several members have.
 * Return: the bytes that a destination does not need, because the members share them there too.
 */
u64 ctm_shared_bytes(struct ctm_process *p, struct task_struct *leader);
/**
 * ctm_memory_digest() - hash the anonymous pages of an area
 * @mm: the address space, which does not change meanwhile
 * @start: first address
 * @end: address after the last page
 * @digest: receives a sum over the address and the hash of every page that is not all zeros
 *
 * Return: 0 or a negative errno.
 */
int ctm_memory_digest(struct mm_struct *mm, u64 start, u64 end, u64 *digest);
/**
 * ctm_shmem_digest() - hash the contents of shared memory, like ctm_memory_digest()
 * @of: a file of that memory, which does not change meanwhile
 * @digest: receives the hash
 *
 * Return: 0 or a negative errno.
 */
int ctm_shmem_digest(struct file *of, u64 *digest);
/**
 * ctm_dump_process() - write the whole image, from HEAD to END, to c->sink
 * @c: the dump; the process must be frozen unless c->self is set
 *
 * Return: 0, or a negative errno with c->why set.
 */
int ctm_dump_process(struct ctm_dump *c);
/**
 * ctm_dump_done() - drop the dump's references to files, memory, tasks and signal marks
 * @c: the dump
 *
 * This may be called after a failed dump, and more than once. While the old copy is alive it holds
 * its own references, so the call has no visible effect.
 */
void ctm_dump_done(struct ctm_dump *c);

/**
 * ctm_dump_left() - remove the names of sockets and pipes that have migrated with the process
 * @c: the dump
 *
 * Call this once the process runs elsewhere, before ctm_dump_done().
 */
void ctm_dump_left(struct ctm_dump *c);

struct ctm_pending_mark;		/* dump/sig.c: the signals that the image contains */
struct ctm_sigwatch;
/**
 * ctm_dump_watch() - point a signal watch at the dumped thread groups
 * @c: the dump
 * @w: the watch
 *
 * Return: 0 or -ENOMEM.
 */
int ctm_dump_watch(struct ctm_dump *c, struct ctm_sigwatch *w);
/**
 * ctm_pending_new() - collect the signals that were queued since the dump
 * @c: the dump
 * @out: receives the signals, except those of timers, because the timers themselves migrate
 * @max: capacity of @out
 * @rest: receives the signals that do not fit. It is enabled for each group atomically with the
 * collection, so that, once added, it records all later signals.
 *
 * Return: the number of signals, -ESRCH if a task is dying, or -EAGAIN if there are too many.
 */
int ctm_pending_new(struct ctm_dump *c, struct ctm_rec_pending *out, unsigned int max,
		    struct ctm_sigwatch *rest);

/**
 * ctm_group_stop() - set the job control state of current's process
 * @sig: the signal that stops it, or 0 if it was continued and wait(2) has yet to report that
 * @notify: send SIGCHLD to the parent when all threads have stopped
 * @told: wait(2) has already reported the stop
 *
 * Context: all threads are in the last wait. Each must set TIF_SIGPENDING when it leaves.
 */
void ctm_group_stop(int sig, bool notify, bool told);

/**
 * ctm_sock_complete() - handle CTM_IOC_LAND_SOCKET
 * @arg: the request
 *
 * Return: 0 or a negative errno.
 */
int ctm_sock_complete(const struct ctm_land_socket *arg);

/**
 * ctm_epoll_disarm() - handle CTM_IOC_LAND_EPOLL
 * @arg: the request
 *
 * Return: 0 or a negative errno.
 */
int ctm_epoll_disarm(const struct ctm_land_epoll *arg);

/**
 * ctm_inotify_queue() - handle CTM_IOC_LAND_EVENTS
 * @arg: the request
 *
 * Return: 0 or a negative errno.
 */
int ctm_inotify_queue(const struct ctm_land_events *arg);

/**
 * ctm_timer_complete() - handle CTM_IOC_LAND_TIMER
 * @arg: the request
 *
 * Return: 0, -EINVAL or -EAGAIN.
 */
int ctm_timer_complete(const struct ctm_land_timer *arg);

/**
 * ctm_usage_set() - overwrite the usage of current's process, or of one of its threads or zombies
 * @u: the new counters
 *
 * Context: waits for the thread to sleep. No CPU-time timer may be armed.
 * Return: 0, -EINVAL, -ESRCH, or -EINTR if current is being killed.
 */
int ctm_usage_set(const struct ctm_usage *u);

/**
 * ctm_usage_selftest() - check that the scheduler keeps a CPU time that ctm_usage_set() has written
 *
 * Return: 0, -EOPNOTSUPP after logging that it does not, or another negative errno.
 */
int ctm_usage_selftest(void);

/**
 * struct ctm_usage_digest - what the SEAL record of a checkpoint authenticates; initially zero
 * @hash: hash chain over the USAGE records
 * @uid: real UID of the process
 *
 * A user can edit a checkpoint. The seal shows that its usage counters are those that a node of
 * this cluster has read.
 */
struct ctm_usage_digest {
	u8 hash[CTM_SEAL_BYTES];
	u32 uid;
};

/**
 * ctm_usage_digest_add() - add a USAGE record to a digest
 * @d: the digest
 * @u: the payload of the record
 */
void ctm_usage_digest_add(struct ctm_usage_digest *d, const struct ctm_usage *u);

/**
 * ctm_usage_sealed() - verify a SEAL record with the current and the old cluster key
 * @d: the digest of all USAGE records
 * @seal: CTM_SEAL_BYTES bytes
 *
 * Return: true if the seal is authentic.
 */
bool ctm_usage_sealed(const struct ctm_usage_digest *d, const u8 *seal);

/**
 * ctm_pipe_note_open() - remember the last named pipes that a job has opened for writing
 * @p: the job
 * @f: any file that one of its members opens
 *
 * Context: Any.
 */
void ctm_pipe_note_open(struct ctm_process *p, const struct file *f);

struct pid_namespace;
/**
 * ctm_pipe_note_restored() - do the same for the named pipes that a job has after a restore
 * @p: the job
 * @ns: its pid namespace
 *
 * One without a writer counts too, because the restore has already judged how it lost that.
 */
void ctm_pipe_note_restored(struct ctm_process *p, struct pid_namespace *ns);

struct ctm_explain_ctx {
	struct ctm_process *p;
	struct task_struct *leader;	/* the leader; during the walk, the current member's */
	struct task_struct *top;	/* the capsule's leader; set by ctm_explain_process() */
	char *buf;			/* the findings, one per line */
	size_t room, len;		/* len is the size needed so far; it may exceed room */
	unsigned int blockers;
	unsigned int kept;		/* temporary files that are saved across a reboot */
	u32 kept_tag[CTM_KEPT_FILES];	/* hashes of their inodes; this is on the stack */
	u64 removed_bytes;		/* of the removed files among them */
	unsigned int mended;		/* lines for @stop */
	unsigned long follow_until;	/* see ctm_follow_rename() */
	dev_t devices[8];		/* those that have a "device: " line, or 0 */
	char first[CTM_REASON_MAX];	/* the first blocker: the reason if migrate fails */
	const struct ctm_caller *by;	/* as in struct ctm_dump */
	struct task_struct *caller;	/* likewise */
	struct ctm_dump *offer;		/* has the files that the destination has, or NULL */
	struct ctm_explain_ctx *stop;	/* with @checkpoint: gets the "mended: " lines, or NULL */
	bool at_home;
	bool frozen;			/* the process does not run, so the findings are exact */
	bool unsure;			/* a blocker may be caused by a call in progress; recheck */
	bool will_freeze;		/* the caller checks again, frozen, if @unsure is set */
	bool reads_clock;		/* a thread is stopped in the vDSO; see CTM_READS_CLOCK */
	bool fork;			/* explain a fork by the thread @leader */
	bool checkpoint;		/* explain a checkpoint */
	bool reboot;			/* CTM_EXPLAIN_REBOOT: the "reboot: " lines must be exact */
};

/* This is no blocker of ctm_explain_process(), because a forced migration goes on. */
#define CTM_READS_CLOCK \
	"a stop or a signal handler has interrupted a call of the vDSO, which could return a wrong time: let it run for a moment, or use --force"

/* Add a finding about x->leader: a "stop: " line, or a line that starts with @kind. */
__printf(2, 3) void ctm_stop(struct ctm_explain_ctx *x, const char *fmt, ...);
__printf(3, 4) void ctm_note(struct ctm_explain_ctx *x, const char *kind, const char *fmt, ...);
/**
 * ctm_explain_process() - collect all findings about a process
 * @x: the process to examine; receives the findings
 *
 * Return: 0 or a negative errno. Blockers are not errors.
 */
int ctm_explain_process(struct ctm_explain_ctx *x);
/**
 * ctm_explain_beside() - like ctm_explain_process(), while another task holds the op_lock
 * @x: as there
 *
 * An examination holds references to the open files. A dump would take those for another process's,
 * so the two exclude each other until the dump has classified the files.
 *
 * Return: as for ctm_explain_process(), or -EBUSY if a dump has not got that far in time.
 */
int ctm_explain_beside(struct ctm_explain_ctx *x);
/**
 * ctm_explain_frozen() - explain a frozen process, briefly retrying transient blockers
 * @x: the process to examine; receives the findings
 *
 * Return: as for ctm_explain_process().
 */
int ctm_explain_frozen(struct ctm_explain_ctx *x);

/**
 * enum ctm_device_use - what an open character device is to the dump
 * @CTM_DEVICE_OTHER: none of the following
 * @CTM_DEVICE_PLAIN: /dev/continuum without state, which the destination opens by its path
 * @CTM_DEVICE_JOB: /dev/continuum, by which a member starts another job or is its deputy
 */
enum ctm_device_use { CTM_DEVICE_OTHER, CTM_DEVICE_PLAIN, CTM_DEVICE_JOB };

/**
 * ctm_dump_set_device_check() - tell the dump how to recognise an open /dev/continuum
 * @fn: examines a file
 *
 * Context: module load, before the device is registered.
 */
void ctm_dump_set_device_check(enum ctm_device_use (*fn)(const struct file *f));

/**
 * ctm_explain_home_reboot() - add findings for what the deputy holds that a reboot would end
 * @x: the findings; this node is the home of x->p
 *
 * Return: 0 or -ENOMEM.
 */
int ctm_explain_home_reboot(struct ctm_explain_ctx *x);

#endif /* CTM_DUMP_H */
