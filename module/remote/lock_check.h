/* SPDX-License-Identifier: GPL-2.0 */
/* The check at load of what the module assumes about POSIX locks. */
#ifndef CTM_REMOTE_LOCK_CHECK_H
#define CTM_REMOTE_LOCK_CHECK_H

/**
 * ctm_locks_selftest() - check that a POSIX lock can change its owner in place
 *
 * Context: Sleeps.
 * Return: 0, -ENOMEM, or -EOPNOTSUPP after logging that the kernel is not supported.
 */
int ctm_locks_selftest(void);

#endif /* CTM_REMOTE_LOCK_CHECK_H */
