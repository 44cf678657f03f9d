/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Starts a command on another node, through the launcher (tools/keeper/launch.c).
 */
#ifndef CONTINUUMCTL_LAUNCH_H
#define CONTINUUMCTL_LAUNCH_H

#include <limits.h>

#include "start_request.h"

/* The pipes are -1 if they are not needed. The launcher inherits gate[0] and report[1]. */
struct launch {
	char **argv;		/* what continuumd must start */
	int gate[2], report[2];
	char path[PATH_MAX];
	char numbers[2][12];
};

/**
 * launch_prepare() - put the launcher in front of a command, if the options need it
 * @launch: receives the new command
 * @opts: options of the run command
 * @argv: the command, NULL-terminated
 *
 * Return: DONE, or an exit status after printing an error.
 */
int launch_prepare(struct launch *launch, const struct run_options *opts, char **argv);

/**
 * launch_begin() - let the launcher go on, because continuumd has set up the job
 * @launch: from launch_prepare()
 */
void launch_begin(struct launch *launch);

/**
 * launch_await() - wait until a detached command runs on its node, unless it is queued
 * @launch: from launch_prepare()
 * @interrupted: is polled; the wait ends if it does not return 0
 *
 * Return: DONE, or one of RUN_* after printing an error.
 */
int launch_await(struct launch *launch, int (*interrupted)(void));

#endif /* CONTINUUMCTL_LAUNCH_H */
