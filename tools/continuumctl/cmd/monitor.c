// SPDX-License-Identifier: GPL-2.0
/*
 * Hands "top" and "trace" to lib/continuum/monitor, a second build of continuumctl.
 *
 * Only these two commands need ncurses and libbpf. Loading those libraries would otherwise slow
 * down every start of a job.
 */
#include <errno.h>
#include <string.h>

#include "continuumctl/util/ctl.h"
#include "continuumctl/util/libexec.h"

/* @argv is that of main() without its first entry. */
static int exec_monitor(char **argv)
{
	char path[PATH_MAX];

	if (!libexec_find("monitor", path) && !libexec_find("../lib/continuum/monitor", path))
		return fail(-EIO, "cannot find lib/continuum/monitor: install Continuum again");
	execv(path, argv - 1);
	return fail(-EIO, "%s: %s", path, strerror(errno));
}

int command_top(int argc, char **argv)
{
	(void)argc;
	return exec_monitor(argv);
}

int command_trace(int argc, char **argv)
{
	(void)argc;
	return exec_monitor(argv);
}
