/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tells each program that a job executes about the job's CPU baseline.
 */
#ifndef CTM_PROCESS_BASELINE_H
#define CTM_PROCESS_BASELINE_H

#include <linux/binfmts.h>

#include "process/registry.h"

/**
 * ctm_baseline_exec() - complete the environment of an execve(2) by a member
 * @p: the process of the current task
 * @bprm: the call, before a binary format has loaded anything
 *
 * Context: may sleep.
 * Return: 0, or the error with which the call must fail.
 */
int ctm_baseline_exec(struct ctm_process *p, struct linux_binprm *bprm);

#endif /* CTM_PROCESS_BASELINE_H */
