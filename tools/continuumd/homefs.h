/* SPDX-License-Identifier: GPL-2.0 */
/*
 * homefs.h - who serves this node's files to a process that is away (run --home-fs)
 */
#ifndef CONTINUUMD_HOMEFS_H
#define CONTINUUMD_HOMEFS_H

#include "client.h"

/**
 * homefs_start() - start the server of a process, with its owner's ids and groups
 * It outlives this daemon, and ends with the process.  Return: 0, -ESRCH: that has ended; or -errno
 */
int homefs_start(const struct client *client, __u64 gpid);

/** homefs_main() - the server's program (continuumd --homefs UID); does not return */
_Noreturn void homefs_main(int device, const char *uid);

#endif /* CONTINUUMD_HOMEFS_H */
