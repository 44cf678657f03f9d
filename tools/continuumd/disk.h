/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Each user's share of the disks of the logs and of the parked processes.
 */
#ifndef CONTINUUMD_DISK_H
#define CONTINUUMD_DISK_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/config.h"

/* Start to watch the logs and to keep the reserve, or go on with a new configuration. */
void disk_configure(const struct config *config);

/* Return the bytes that the reserve holds. */
uint64_t disk_reserve_bytes(void);

/* Give the reserve up for the processes and files that the stop saves.  Logs stay watched. */
void disk_release_reserve(void);

/* Keep a reserve again, because the stop was refused. */
void disk_renew_reserve(void);

/* End the watch, and give the reserve up. */
void disk_stop(void);

/* Handle the exit of child @pid, which may have been the watcher. */
void disk_reaped(pid_t pid);

/* Did the logs of @uid exceed that user's share at the last look? */
bool disk_logs_are_over(uid_t uid);

/* Return the bytes that root can still write to the file system of STATE_DIR. */
uint64_t disk_free_bytes(void);

#endif /* CONTINUUMD_DISK_H */
