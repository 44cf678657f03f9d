/* SPDX-License-Identifier: GPL-2.0 */
/* Job control for a process that reads its caller's terminal. */
#ifndef CTM_TTY_JOBS_H
#define CTM_TTY_JOBS_H

#include <linux/types.h>

struct task_struct;
struct tty_struct;

/* Is the process group of @member orphaned, as POSIX defines that? Does not sleep. */
bool ctm_group_is_orphaned(struct task_struct *member);

/**
 * ctm_tty_check_reader() - check whether a process may read a terminal now
 * @tty: the terminal
 * @deputy: a thread of its deputy
 *
 * Context: does not sleep.
 * Return: 0, -EAGAIN if a plain program would be stopped until it is in the foreground, or -EIO.
 */
int ctm_tty_check_reader(const struct tty_struct *tty, struct task_struct *deputy);

int ctm_tty_jobs_init(void);
void ctm_tty_jobs_exit(void);

#endif /* CTM_TTY_JOBS_H */
