/* SPDX-License-Identifier: GPL-2.0 */
/* For workloads that a test leads through several steps. */
#ifndef CTM_STEP_H
#define CTM_STEP_H

#include "workload.h"

/* Wait for the file STOP.@suffix, by which the test lets the program go on. */
static void await_step(const char *suffix)
{
	char path[256];

	snprintf(path, sizeof(path), "%s.%s", work_stop, suffix);
	while (access(path, F_OK)) {
		MUST(working());
		pause_ms(50);
	}
}

static void report(const char *line)
{
	puts(line);
	fflush(stdout);
}

#endif /* CTM_STEP_H */
