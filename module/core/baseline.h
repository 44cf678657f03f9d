/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The environment that keeps glibc to a CPU baseline; see CTM_ADOPT_CPU.
 */
#ifndef CTM_CORE_BASELINE_H
#define CTM_CORE_BASELINE_H

#include "env.h"

#define CTM_BASELINE_HWCAPS	"glibc.cpu.hwcaps="
#define CTM_BASELINE_ROOM	256u	/* the most that an environment grows */

/**
 * ctm_baseline_environment() - add what an environment lacks for a baseline
 * @env: the variables, each with its NUL, followed by CTM_BASELINE_ROOM spare bytes
 * @len: their total length
 * @level: 2, 3 or 4, for x86-64-v2 to x86-64-v4
 *
 * This keeps the program's own tunables, and its own value of LD_BIND_NOW.
 *
 * Return: the new length, which is @len if nothing has changed.
 */
size_t ctm_baseline_environment(char *env, size_t len, unsigned int level);

#endif /* CTM_CORE_BASELINE_H */
