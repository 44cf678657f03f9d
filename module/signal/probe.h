/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The probe on the signal_generate tracepoint.
 *
 * Every signal passes this tracepoint, with the target's siglock held, just after it was queued or
 * dropped. The probe does two things that no exported function can. It records signals sent to a
 * dying copy of a process, which the kernel drops while reporting success to the sender. It also
 * attaches the original siginfo to a signal that the module sends to a whole thread group.
 */
#ifndef CTM_SIGHOOK_H
#define CTM_SIGHOOK_H

#include <linux/list.h>
#include <linux/signal.h>
#include <linux/spinlock.h>
#include "core/image.h"

struct pid;
struct task_struct;

/**
 * struct ctm_sigwatch_group - a watched thread group, identified by its signal_struct
 * @leader: its leader; the watch holds a reference
 * @mark: the &ctm_rec_pending.tid to record for signals sent to the whole group
 * @on: recording has started; set under the group's siglock
 */
struct ctm_sigwatch_group {
	struct task_struct *leader;
	u32 mark;
	bool on;
};

/**
 * struct ctm_sigwatch - records the signals sent to the thread groups of a capsule
 * @list: entry in the list of active watches
 * @lock: protects @n, @v, @bare and @lost, and nests inside a group's siglock; not needed after
 *     ctm_sigwatch_del(), or once ctm_sigwatch_over() is true
 * @group: the thread groups; constant while the watch is active (see ctm_dump_watch())
 * @ngroups: the number of entries in @group
 * @v: the recorded signals in order; the watch's owner allocates and frees the array
 * @n: the number of entries in @v
 * @room: the capacity of @v
 * @lost: the number of signals that did not fit into @v
 * @bare: the signal numbers of those that did not fit, for the group whose mark is 0
 * @ending: set by the owner before it kills the first group
 */
struct ctm_sigwatch {
	struct list_head list;
	spinlock_t lock;
	struct ctm_sigwatch_group *group;
	unsigned int ngroups;
	struct ctm_rec_pending *v;
	unsigned int n, room, lost;
	sigset_t bare;
	bool ending;
};

/**
 * ctm_sigwatch_init() - initialize a watch
 * @w: zeroed memory
 */
void ctm_sigwatch_init(struct ctm_sigwatch *w);

/**
 * ctm_sigwatch_free() - release the thread groups of a watch
 * @w: a watch that is not active
 */
void ctm_sigwatch_free(struct ctm_sigwatch *w);

/**
 * ctm_sigwatch_add() - activate a watch; each group is recorded once its ->on is set
 * @w: the watch, which may already be active
 */
void ctm_sigwatch_add(struct ctm_sigwatch *w);

/**
 * ctm_sigwatch_del() - deactivate a watch
 * @w: the watch, which may already be inactive
 *
 * Context: May sleep.
 */
void ctm_sigwatch_del(struct ctm_sigwatch *w);

/**
 * ctm_sigwatch_over() - test whether all watched groups have been reaped
 * @w: the watch
 *
 * Return: True if they have. From then on, kill() fails with ESRCH.
 */
bool ctm_sigwatch_over(const struct ctm_sigwatch *w);

/**
 * ctm_kill_info() - send a signal with a given siginfo
 * @pid: the thread group or process group
 * @type: PIDTYPE_TGID or PIDTYPE_PGID
 * @sig: the signal number
 * @info: the siginfo; the signal arrives without it if the kernel cannot queue one
 *
 * Context: May sleep.
 * Return: As for kill_pid().
 */
int ctm_kill_info(struct pid *pid, enum pid_type type, int sig, const kernel_siginfo_t *info);

/**
 * ctm_pending_fill() - build the image record for a pending signal
 * @r: the record
 * @tid: the target, as in &ctm_rec_pending.tid
 * @sig: the signal number
 * @info: the siginfo, SEND_SIG_PRIV, or SEND_SIG_NOINFO (NULL)
 */
void ctm_pending_fill(struct ctm_rec_pending *r, u32 tid, int sig, const kernel_siginfo_t *info);

/**
 * ctm_pending_of_timer() - test whether a signal comes from one of the process's own timers
 * @sig: the signal number
 * @info: as for ctm_pending_fill()
 *
 * Return: True if so. The timer itself migrates with the process.
 */
bool ctm_pending_of_timer(int sig, const kernel_siginfo_t *info);

int ctm_sighook_init(void);
void ctm_sighook_exit(void);

#endif /* CTM_SIGHOOK_H */
