/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides how a pause of the process affects a timer that may be a watchdog.
 *
 * Programs set a timer before a piece of work, and give the work up if it expires. A checkpoint or
 * a migration can take longer than that allows. The restorer uses this file too.
 */
#ifndef CTM_CORE_WATCHDOG_H
#define CTM_CORE_WATCHDOG_H

#include <linux/types.h>

/* A one-shot timer with less time left is taken to pace the program, and keeps its time. */
#define CTM_WATCHDOG_MIN_NS	1000000000ll

/**
 * ctm_watchdog_after() - compute what a watchdog has left after a pause
 * @left: what it had left before, in nanoseconds; positive
 * @pause: the length of the pause; not negative
 *
 * A pause takes at most a quarter of what the timer has beyond CTM_WATCHDOG_MIN_NS. So it is still
 * a watchdog in the next phase of a migration, and timers keep their order. A distant timer keeps
 * its time, so that regular pauses do not add up.
 *
 * Return: A value from 1 to @left.
 */
static inline __s64 ctm_watchdog_after(__s64 left, __s64 pause)
{
	__s64 spare = left > CTM_WATCHDOG_MIN_NS ? (left - CTM_WATCHDOG_MIN_NS) / 4 : 0;

	return left - (pause < spare ? pause : spare);
}

#endif /* CTM_CORE_WATCHDOG_H */
