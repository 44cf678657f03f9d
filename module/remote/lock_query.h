/* SPDX-License-Identifier: GPL-2.0 */
/*
 * F_GETLK for the members of a job.
 */
#ifndef CTM_REMOTE_LOCK_QUERY_H
#define CTM_REMOTE_LOCK_QUERY_H

#include "compat/compat.h"

/**
 * ctm_lock_set_range() - set the range of a lock as fcntl(2) does
 * @fl: the lock
 * @asked: the program's argument
 * @base: the offset that its l_whence stands for
 *
 * Return: 0, -EINVAL or -EOVERFLOW.
 */
int ctm_lock_set_range(struct file_lock *fl, const struct flock *asked, loff_t base);

/* Tell @t, if it waits in F_GETLK on a view, the pid that home has named. Any context but IRQ. */
void ctm_lock_query_answer(const struct task_struct *t, pid_t holder);

int ctm_lock_query_init(void);
void ctm_lock_query_exit(void);

#endif /* CTM_REMOTE_LOCK_QUERY_H */
