/* SPDX-License-Identifier: GPL-2.0 */
/*
 * landlock.h - which capsules have had somebody enter a sandbox of Landlock
 */
#ifndef CTM_LANDLOCK_H
#define CTM_LANDLOCK_H

/*
 * Without it, only sandboxes for files are found: there is a line in the log, and nothing
 * else depends on it.  Always returns 0.
 */
int ctm_landlock_init(void);
void ctm_landlock_exit(void);

#endif /* CTM_LANDLOCK_H */
