/* SPDX-License-Identifier: GPL-2.0 */
/*
 * capture.h - turn a frozen process into an image, and say what cannot be
 *
 * capture.c drives the files of resource/, one a kind of state.  Each has
 *   ctm_explain_X(struct ctm_explain_ctx *)  what would stop a move (may run
 *       while the process runs, so its word is not final), and
 *   ctm_capture_X(struct ctm_capture *)      writes its records (frozen).
 *
 * Context of all: process, may sleep; the process does not run (frozen, or
 * current itself in self-capture), but it may be killed at any moment: every
 * look at a task's sighand, mm or files copes with their being gone.
 */
#ifndef CTM_CAPTURE_H
#define CTM_CAPTURE_H

#include <linux/bvec.h>
#include "core/image.h"
#include "process/registry.h"

/**
 * struct ctm_sink - where an image goes (journey.c: the connection)
 * @record: one record, header and payload in one buffer of @len bytes
 * @pages:  after the PAGES record: the pages themselves.  The sink takes its
 *          own references where it needs them after returning
 */
struct ctm_sink {
	int (*record)(struct ctm_sink *s, const struct ctm_rec *rec, u32 len);
	int (*pages)(struct ctm_sink *s, struct bio_vec *bv, unsigned int nr);
};

/** one identity that the destination compares: sent with the OFFER, answered by a bit each */
struct ctm_file_ident {
	__u64 ino;
	__u64 isize;
	__s64 mtime_ns;
	__u64 fsid;		/* of the super block, for shared file systems */
	__u32 fstype;		/* s_magic */
	__u32 mode;
	__u32 flags;		/* CTM_IDENT_* */
	__u32 path_len;
	__u32 uid;		/* of its owner */
	__u32 pad;
	/* path follows, without NUL */
	char path[];
};
#define CTM_IDENT_SHARED_FS	(1u << 0)	/* must be the same file on the same shared file system */
#define CTM_IDENT_CONTENT	(1u << 1)	/* identical content will do: size, mtime (and build id) */
#define CTM_IDENT_DIR		(1u << 2)	/* a directory */
#define CTM_IDENT_CWD		(1u << 3)	/* a working directory: it must be there */

struct ctm_capture;
/**
 * ctm_idents_collect() - files that a destination might have too: of all members, of a fork its
 * caller's.  Before freezing.  Into @buf, a sequence of struct ctm_file_ident, each
 * 8-aligned.  Return: bytes, or -errno.  @count gets their number.
 */
ssize_t ctm_idents_collect(const struct ctm_capture *c, void *buf, size_t room, unsigned int *count);
/**
 * ctm_idents_check() - at the destination: set bit i in @bits when file i is here
 * @uid, @gid: whoever will open them must be able to.  Return: 0 or -EBADMSG (malformed)
 */
int ctm_idents_check(const void *buf, size_t len, unsigned int count, unsigned long *bits,
		     char *why /* CTM_REASON_MAX; set when something required (cwd) is missing */);

struct ctm_capture {
	struct ctm_process *p;
	struct ctm_sink *sink;
	struct task_struct *leader;	/* of the capsule; while it is captured, of member after member */
	struct task_struct **tasks;	/* all live threads of all members, leader first; referenced */
	unsigned int ntasks;
	bool self;			/* current captures itself in the MIGRATE call */
	bool fork;			/* for children: what fork(2) leaves out is, @leader is the caller */
	bool checkpoint;		/* to be restored when nothing of it is left: no file stays at home */
	/* which of the identities collected before the destination has */
	const void *idents;
	size_t idents_len;
	unsigned int nidents;
	const unsigned long *ident_bits;
	bool may_retry;			/* if it is refused with @unasked, there will be another attempt */
	unsigned int unasked;		/* needed so many that were opened after the list was made */
	/* where the restorer is told to live: ctm_capture_hole() */
	u64 hole, hole_len;
	bool outgrown;			/* meanwhile something else is there, or more threads are */
	char *why;			/* CTM_REASON_MAX: the cause of an error */
	const void *tty;		/* struct ctm_tty_state saved by the keeper, or NULL */
	size_t tty_len;
	u64 records, pages;		/* counted by ctm_put_* */
	void *buf;			/* CTM_REC_MAX bytes of scratch for records */
	void *priv;			/* struct ctm_capture_state, until ctm_capture_done() */
};

/** ctm_put() - write a record from payload @data; ctm_put_buf(): payload of @len already in c->buf after a struct ctm_rec */
int ctm_put(struct ctm_capture *c, enum ctm_rec_type type, const void *data, u32 len);
int ctm_put_buf(struct ctm_capture *c, enum ctm_rec_type type, u32 len);
/** ctm_put_spare() - the same as ctm_put(), of what may be skipped by who does not know it */
int ctm_put_spare(struct ctm_capture *c, enum ctm_rec_type type, const void *data, u32 len);

/**
 * ctm_capture_hole() - choose c->hole, with room for some more threads
 * The process may run on: its capture looks whether the place is still free.
 * Return: 0 or -errno with c->why
 */
int ctm_capture_hole(struct ctm_capture *c);
/**
 * ctm_capture_process() - the whole image, HEAD to END, into c->sink
 * Frozen by the caller (or c->self).  Return: 0, or -errno with c->why set.
 */
int ctm_capture_process(struct ctm_capture *c);
/**
 * ctm_capture_done() - drop what the capture holds on the process (files, memory,
 * tasks, the marks of ctm_pending_new()).  Also after a failed capture, and twice.
 * Before the copy is killed it lets go of nothing that anybody would miss.
 */
void ctm_capture_done(struct ctm_capture *c);

/** ctm_capture_left() - before that, when the process runs elsewhere: names that went with it are removed here */
void ctm_capture_left(struct ctm_capture *c);

struct ctm_pending_mark;		/* resource/sig.c: which signals the image has */
struct ctm_sigwatch;
/** ctm_capture_watch() - let @w look at the thread groups that were captured.  Return: 0 or -ENOMEM */
int ctm_capture_watch(struct ctm_capture *c, struct ctm_sigwatch *w);
/**
 * ctm_pending_new() - signals queued since the capture, into @out
 * Not those of timers: the timers travel themselves.
 * @rest: gets what does not fit there, and is switched on for each group in the same instant:
 *        all that comes later is noted there, if it was added
 * Return: their number; -ESRCH when a task is dying; -EAGAIN: they are too many
 */
int ctm_pending_new(struct ctm_capture *c, struct ctm_rec_pending *out, unsigned int max,
		    struct ctm_sigwatch *rest);

/** ctm_stop_told() - what the parent of @t, which is stopped, is told: by which signal; 0: it knows */
void ctm_stop_told(struct task_struct *t, int sig);

/**
 * ctm_nocldstop() - set or clear SA_NOCLDSTOP of @t's group, which cannot do so itself now
 * Return: 0, -EALREADY (as it was), -ESRCH
 */
int ctm_nocldstop(struct task_struct *t, bool on);

/**
 * ctm_usage_set() - @u takes the place of what current's process, or a thread of it, has used
 * No clock of CPU time may be armed.  Waits for a thread to sleep.  Return: 0, -EINVAL,
 * -ESRCH, -EINTR: current is being killed
 */
int ctm_usage_set(const struct ctm_usage *u);

struct ctm_explain_ctx {
	struct ctm_process *p;
	struct task_struct *leader;	/* of the capsule; while it is explained, of member after member */
	struct task_struct *top;	/* of the capsule; ctm_explain_process() sets it */
	char *buf;			/* lines */
	size_t room, len;		/* len: bytes wanted so far, may pass room */
	unsigned int blockers;
	char first[CTM_REASON_MAX];	/* the first blocker, for the error of migrate */
	bool at_home;
	bool frozen;			/* it does not run: what is read is exact */
	bool unsure;			/* a blocker may be somebody's call under way: ask again */
	bool fork;			/* what would stop a fork of @leader, a thread */
	bool checkpoint;		/* what would stop a checkpoint */
};
/** ctm_stop()/ctm_note() - add a "stop: " or "note: "/"home: " line, of x->leader */
__printf(2, 3) void ctm_stop(struct ctm_explain_ctx *x, const char *fmt, ...);
__printf(3, 4) void ctm_note(struct ctm_explain_ctx *x, const char *kind, const char *fmt, ...);
/** ctm_explain_process() - all findings.  Return: 0 or -errno; findings are in @x */
int ctm_explain_process(struct ctm_explain_ctx *x);
/** ctm_explain_frozen() - the same while it stands still: a blocker that may be gone in a moment gets that moment */
int ctm_explain_frozen(struct ctm_explain_ctx *x);

/**
 * ctm_dump_set_device_check() - tell the dump how to recognise a stateless open /dev/continuum
 * @fn: returns true for such a file, which the destination then opens by its path
 *
 * Context: module load, before the device is registered.
 */
void ctm_dump_set_device_check(bool (*fn)(const struct file *f));

#endif /* CTM_CAPTURE_H */
