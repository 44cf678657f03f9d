// SPDX-License-Identifier: GPL-2.0
/*
 * Ends a restore that cannot examine a file; see saved_fault.h.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/io.h"
#include "continuumctl/util/ctl.h"
#include "continuumctl/util/output.h"
#include "saved_fault.h"
#include "saved_files.h"

static int exit_status = RUN_FAILED;
static void (*cleanup)(void *data);
static void *cleanup_data;

void saved_fault_set_status(int status)
{
	exit_status = status;
}

void saved_fault_set_cleanup(void (*function)(void *data), void *data)
{
	cleanup = function;
	cleanup_data = data;
}

long saved_fault_check(long result, const char *path)
{
	static int faults;
	int error = errno;

	if (result >= 0 || !is_fault(error))
		return result;
	fail(-error, "%s cannot be examined: %s; try again when that has passed", printable_path(path),
	     strerror(error));
	if (cleanup && !faults++)
		cleanup(cleanup_data);
	fflush(NULL);
	_exit(exit_status);
}
