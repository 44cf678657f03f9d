/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Completes the system calls that a freeze has cut short.
 *
 * A blocking write that is interrupted after some bytes returns their number, and cannot be
 * restarted. A program without signal handlers never sees that at home, and may ignore the count.
 */
#ifndef CTM_PROCESS_PARTIAL_H
#define CTM_PROCESS_PARTIAL_H

#include <linux/types.h>

struct pt_regs;
struct task_struct;

/**
 * struct ctm_partial - a call that is not complete; its arguments are still in the registers
 * @nr: the system call
 * @done: bytes that it has transferred
 * @deadline: when the timeout of its socket or its sleep ends, on this host's CLOCK_MONOTONIC,
 *            or 0
 */
struct ctm_partial {
	u32 nr;
	u32 done;
	s64 deadline;
};

/**
 * ctm_partial_catch() - have a frozen thread go on with its call, if that may have been cut short
 * @t: the thread; the caller holds RCU
 */
void ctm_partial_catch(struct task_struct *t);

/**
 * ctm_partial_get() - get the call that a frozen thread will go on with
 * @t: the thread
 * @call: receives the call
 *
 * Return: false if there is none.
 */
bool ctm_partial_get(struct task_struct *t, struct ctm_partial *call);

/**
 * ctm_partial_resume() - have the current thread go on with a call from an image
 * @call: the call. The thread has its registers already.
 *
 * Return: the value for ax, with which the thread must pass through signal delivery.
 */
long ctm_partial_resume(const struct ctm_partial *call);

/**
 * ctm_partial_divert() - end the current system call, and make it again in another way
 * @instead: makes the call; it gets the registers of the program and the number of the call
 *
 * Context: a system call that has had no effect yet.
 * Return: the error with which the call must end, or 0 if it cannot be diverted.
 */
long ctm_partial_divert(long (*instead)(const struct pt_regs *regs, u32 nr));

int ctm_partial_init(void);
void ctm_partial_exit(void);

#endif /* CTM_PROCESS_PARTIAL_H */
