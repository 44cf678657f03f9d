/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Checks for a reboot that concern the machine, and no job in the module's list.
 *
 * Each function returns DONE, or the exit status after printing what is wrong.
 */
#ifndef CONTINUUMCTL_DRAIN_MACHINE_H
#define CONTINUUMCTL_DRAIN_MACHINE_H

/* Look for processes that a job with --linger has left behind. */
int drain_check_lingering(void);

/* If the module is installed for the running kernel, it must be so for the newest one too. */
int drain_check_next_kernel(void);

#endif /* CONTINUUMCTL_DRAIN_MACHINE_H */
