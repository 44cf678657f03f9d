/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The server that exports this node's files to a process on a remote host (run --home-fs).
 */
#ifndef CONTINUUMD_HOMEFS_H
#define CONTINUUMD_HOMEFS_H

#include "client.h"

/**
 * homefs_start() - start a process's file server, with the owner's ids and groups
 * @client: the owner
 * @gpid: the process
 *
 * The server outlives this daemon, and exits with the process.
 *
 * Return: 0, -ESRCH if the process has exited, or another -errno.
 */
int homefs_start(const struct client *client, __u64 gpid);

/* The main function of "continuumd --homefs UID". */
_Noreturn void homefs_main(int device, const char *uid);

#endif /* CONTINUUMD_HOMEFS_H */
