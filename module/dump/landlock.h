/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Detect capsules in which a task has entered a Landlock sandbox.
 */
#ifndef CTM_LANDLOCK_H
#define CTM_LANDLOCK_H

#include <linux/types.h>

/**
 * ctm_landlock_init() - register the kprobe on landlock_restrict_self(2)
 *
 * A failure is only logged. See ctm_landlock_blind().
 *
 * Return: always 0.
 */
int ctm_landlock_init(void);
void ctm_landlock_exit(void);

/**
 * ctm_landlock_blind() - check whether sandboxes can be created unnoticed
 *
 * Return: true if the kernel has Landlock and the probe could not be registered.
 */
bool ctm_landlock_blind(void);

#endif /* CTM_LANDLOCK_H */
