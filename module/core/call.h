/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Blocking system calls that a freeze can interrupt.
 *
 * For an x86-64 system call number, these functions tell whether the call can be restarted, and
 * which argument holds its relative timeout. A restarted call then waits only for the remaining
 * time. Calls whose deadline the kernel tracks itself (nanosleep, poll, futex) are not listed.
 */
#ifndef CTM_CORE_CALL_H
#define CTM_CORE_CALL_H

#include "env.h"

enum ctm_timeout_reg { CTM_TIMEOUT_DX, CTM_TIMEOUT_R10, CTM_TIMEOUT_R8 };

/**
 * enum ctm_timeout_form - how a system call takes its timeout
 * @CTM_TIMEOUT_MS: an int in milliseconds; negative means no timeout
 * @CTM_TIMEOUT_TIMESPEC: pointer to seconds and nanoseconds; NULL means no timeout
 * @CTM_TIMEOUT_TIMEVAL: pointer to seconds and microseconds; NULL means no timeout
 */
enum ctm_timeout_form { CTM_TIMEOUT_MS, CTM_TIMEOUT_TIMESPEC, CTM_TIMEOUT_TIMEVAL };

/**
 * struct ctm_timeout - describes the timeout argument of a system call
 * @nr: system call number
 * @reg: register that holds the argument, enum ctm_timeout_reg
 * @form: enum ctm_timeout_form
 * @updated: the system call writes the remaining time back itself
 */
struct ctm_timeout {
	u16 nr;
	u8 reg;
	u8 form;
	bool updated;
};

/**
 * ctm_call_timeout() - look up the timeout argument of a system call
 * @nr: system call number
 *
 * Return: the description, or NULL if the call is not listed.
 */
const struct ctm_timeout *ctm_call_timeout(u64 nr);

/**
 * ctm_call_repeats() - check whether a system call can be restarted after EINTR
 * @nr: system call number
 *
 * Return: true for calls that have had no effect when they return EINTR, so that a restart is
 * the same as one call. That excludes connect(), close() and similar calls.
 */
bool ctm_call_repeats(u64 nr);

/**
 * ctm_timeout_put() - convert nanoseconds to a timespec or timeval, rounding up
 * @t: the timeout's description; its form must not be CTM_TIMEOUT_MS
 * @ns: the remaining time; a negative value counts as 0
 * @v: receives the seconds, and the nanoseconds or microseconds
 */
void ctm_timeout_put(const struct ctm_timeout *t, s64 ns, s64 v[2]);

/**
 * ctm_timeout_ms() - convert nanoseconds to milliseconds, rounding up
 * @ns: the remaining time
 *
 * Return: milliseconds, clamped to the range 0 to INT_MAX.
 */
u32 ctm_timeout_ms(s64 ns);

/**
 * ctm_timeout_get() - convert a timeout argument to nanoseconds
 * @t: the timeout's description
 * @v: the two fields of the timespec or timeval; for CTM_TIMEOUT_MS, milliseconds in @v[0]
 *
 * Return: nanoseconds, or -1 if the timeout is infinite or invalid.
 */
s64 ctm_timeout_get(const struct ctm_timeout *t, const s64 v[2]);

#endif /* CTM_CORE_CALL_H */
