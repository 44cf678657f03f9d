/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds out at its start that a job cannot do without its home.
 */
#ifndef CONTINUUMCTL_HOME_NEED_H
#define CONTINUUMCTL_HOME_NEED_H

#include <stdbool.h>

/**
 * home_need_programs() - does PATH have a directory with programs on this node's own disk?
 *
 * On another home, a search would go past it without an error, and might find another program.
 *
 * Return: true if so.
 */
bool home_need_programs(void);

/**
 * home_need_tell() - print a note if a job will need this node from the start
 * @command: its arguments, which end with NULL
 * @host_fs: it has the host's paths, so that only its standard streams count
 * @detached: it does not run in the foreground
 */
void home_need_tell(char **command, bool host_fs, bool detached);

#endif /* CONTINUUMCTL_HOME_NEED_H */
