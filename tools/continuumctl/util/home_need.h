/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tells the user of "run --protect" that the job cannot do without its home.
 */
#ifndef CONTINUUMCTL_HOME_NEED_H
#define CONTINUUMCTL_HOME_NEED_H

#include <stdbool.h>

/**
 * home_need_tell() - print a note if a detached job will use this node's own disk from the start
 * @command: its arguments, which end with NULL
 * @host_fs: it has the host's paths, so that only its standard streams count
 */
void home_need_tell(char **command, bool host_fs);

#endif /* CONTINUUMCTL_HOME_NEED_H */
