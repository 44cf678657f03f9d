/* SPDX-License-Identifier: GPL-2.0 */
/* CTM_IOC_TAKE_LOCK: gives a file lock another owner, without releasing it in between. */
#ifndef CTM_REMOTE_LOCK_TAKE_H
#define CTM_REMOTE_LOCK_TAKE_H

#include <linux/types.h>

struct ctm_take_lock;

/**
 * ctm_lock_take_from_file() - take over a lock that was set through another open file
 * @arg: the lock and the two descriptors. The caller has checked for CAP_SYS_ADMIN.
 *
 * Return: 0, or an error that struct ctm_take_lock lists.
 */
int ctm_lock_take_from_file(const struct ctm_take_lock *arg);

/**
 * ctm_lock_take_from_guard() - take over a lock that a guard process holds
 * @arg: the lock and the descriptor
 * @guard: the guard's pid in the initial namespace, or 0 if there is none
 *
 * Return: 0, or an error that struct ctm_take_lock lists.
 */
int ctm_lock_take_from_guard(const struct ctm_take_lock *arg, pid_t guard);

#endif /* CTM_REMOTE_LOCK_TAKE_H */
