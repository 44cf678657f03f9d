/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Recall: a process on a remote host is brought home for a call that works only there.
 *
 * The call is stopped before it has any effect, and is restarted at home.
 */
#ifndef CTM_PROCESS_RECALL_H
#define CTM_PROCESS_RECALL_H

#include "process/registry.h"

/**
 * ctm_recall() - start to bring a process home, and wait until the call should be restarted
 * @p: the process. The current task is a member on a remote host, or any task at home.
 * @why: a static string that completes "it ...", or NULL if only home knows the reason
 *
 * A member waits for as long as home refuses the process, for home_timeout while home is away, and
 * for about 30 seconds while the process cannot migrate. The process then gets CTM_ADOPT_FILE_LOSS.
 * Other tasks give up.
 *
 * Context: a system call that has had no effect yet. Sleeps, interruptibly.
 * Return: -ERESTARTNOINTR, -EREMOTE if the process cannot be brought home, or -EIO on timeout.
 */
int ctm_recall(struct ctm_process *p, const char *why);

/* The same for the process of the current task. Gives -EREMOTE if the task belongs to none. */
int ctm_recall_caller(const char *why);

/*
 * Like ctm_recall(), for a caller that handles -EREMOTE. It gives up after about a second,
 * or after home_timeout if home is away.
 */
int ctm_recall_try(struct ctm_process *p, const char *why);

/**
 * ctm_recall_if_movable() - like ctm_recall(), for a call that also works on a remote host
 * @p: the process
 * @why: a static string that completes "it ..."
 *
 * If the migration fails a few times, ctm_recall_excused() is true for a while.
 *
 * Return: -ERESTARTNOINTR.
 */
int ctm_recall_if_movable(struct ctm_process *p, const char *why);
bool ctm_recall_excused(const struct ctm_process *p);

/**
 * ctm_recall_note() - record that a process has made a call that needs its home
 * @p: the process
 * @why: a static string that completes "it ..."
 *
 * Context: any.
 */
void ctm_recall_note(struct ctm_process *p, const char *why);

/**
 * ctm_recall_reason() - check whether a process has needed its home in the last seconds
 * @p: the process
 *
 * Return: the reason, or NULL. The load balancer leaves such a process where it is.
 */
const char *ctm_recall_reason(const struct ctm_process *p);

/* Does a call wait for a home that does not take the process? The caller holds @p->lock. */
bool ctm_recall_is_held_up(const struct ctm_process *p);

int ctm_recall_init(void);
void ctm_recall_exit(void);

#endif /* CTM_PROCESS_RECALL_H */
