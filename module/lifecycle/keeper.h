/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The keeper of a process on its host: its file and its events.
 *
 * The keeper's open file (api/chardev.c) owns the struct ctm_keeper. The process points to it
 * (p->keeper, under p->lock) while it runs here. Lock order: ctm_process.lock, ctm_keeper.lock.
 */
#ifndef CTM_KEEPER_H
#define CTM_KEEPER_H

#include <linux/completion.h>
#include "process/registry.h"

#define CTM_KEEPER_EVENTS	32
#define CTM_TTY_STATE_MAX	(64u << 10)

/* @lock protects all fields that are not constant. */
struct ctm_keeper {
	struct ctm_process *p;		/* constant; holds a reference */
	spinlock_t lock;
	wait_queue_head_t wait;
	struct { u32 type; u64 value; } ev[CTM_KEEPER_EVENTS];
	unsigned int first, count;
	bool gone;			/* the process left or ended: POLLHUP */
	void *tty;			/* the keeper's struct ctm_tty_state; kvmalloc'ed */
	size_t tty_len;
	struct completion tty_told, tty_kept;
};

/**
 * ctm_keeper_new() - allocate a keeper
 * @p: its process; a reference is taken
 *
 * Return: the keeper, or NULL without memory.
 */
struct ctm_keeper *ctm_keeper_new(struct ctm_process *p);
/**
 * ctm_keeper_free() - free a keeper whose file is closed
 * @k: the keeper; if its process still ran here, that is reported as destroyed
 */
void ctm_keeper_free(struct ctm_keeper *k);

/**
 * ctm_adopt() - handle CTM_IOC_ADOPT: register a child of the caller as a new process
 * @arg: the request; receives the GPID
 * @pids: the range that CTM_IOC_PIDS has reserved
 *
 * Return: the keeper, or an ERR_PTR().
 */
struct ctm_keeper *ctm_adopt(struct ctm_adopt *arg, const struct ctm_pid_range *pids);
int ctm_keeper_event(struct ctm_keeper *k, struct ctm_event *ev);
int ctm_keeper_tell(struct ctm_keeper *k, struct ctm_event *ev);
__poll_t ctm_keeper_poll(struct ctm_keeper *k, struct file *f, struct poll_table_struct *pt);

/**
 * ctm_keeper_post() - queue an event for the keeper of a process, if it runs here
 * @p: the process
 * @type: CTM_EV_*
 * @value: the event's value
 *
 * Context: process context.
 */
void ctm_keeper_post(struct ctm_process *p, u32 type, u64 value);
/**
 * ctm_keeper_gone() - signal POLLHUP, because the process no longer runs here
 * @k: the keeper; the caller holds its process's lock
 */
void ctm_keeper_gone(struct ctm_keeper *k);
/**
 * ctm_keeper_winsize() - pass the deputy's new window size from home to the keeper
 * @p: the process
 * @value: the value of the CTM_EV_WINSIZE event
 *
 * Return: 0 or a negative errno.
 */
int ctm_keeper_winsize(struct ctm_process *p, u64 value);
/**
 * ctm_keeper_save_tty() - have the keeper drain and save the pty of a frozen capsule
 * @p: the process; the caller holds p->op_lock
 * @state: receives the state; free it with kvfree()
 * @len: receives its length
 * @timeout_ms: how long to wait for the keeper
 *
 * Return: 0, -ETIMEDOUT or -ESRCH.
 */
int ctm_keeper_save_tty(struct ctm_process *p, void **state, size_t *len, unsigned int timeout_ms);

/**
 * ctm_keeper_keep_tty() - have the keeper put back what ctm_keeper_save_tty() has taken
 * @p: the process, still frozen: the keeper changes the terminal's settings meanwhile
 * @state: the result of that call
 *
 * Context: as for that call. Waits for up to three seconds if there is unread input.
 */
void ctm_keeper_keep_tty(struct ctm_process *p, const struct ctm_tty_state *state);

#endif /* CTM_KEEPER_H */
