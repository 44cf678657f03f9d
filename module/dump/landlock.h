/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Detect capsules in which a task has entered a Landlock sandbox.
 */
#ifndef CTM_LANDLOCK_H
#define CTM_LANDLOCK_H

/**
 * ctm_landlock_init() - register the kprobe on landlock_restrict_self(2)
 *
 * A failure is only logged. Without the probe, only sandboxes that restrict files are detected.
 *
 * Return: always 0.
 */
int ctm_landlock_init(void);
void ctm_landlock_exit(void);

#endif /* CTM_LANDLOCK_H */
