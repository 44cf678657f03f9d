/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Access to the home node's file systems from a remote host (run --home-fs).
 *
 * A server at home exports the files with the process's credentials, and the keeper on the host
 * mounts them. They speak 9P2000.L, which the module does not interpret. The module only provides
 * the streams. Each stream is a separate connection that both sides see as a file.
 */
#ifndef CTM_HOMEFS_H
#define CTM_HOMEFS_H

#include "process/registry.h"

struct ctm_homefs_server;

/**
 * ctm_homefs_bind() - register the caller as the file server of a process
 * @arg: the process, and the user and group IDs that hosts must present
 *
 * Context: Home node. May sleep.
 * Return: The server, or an ERR_PTR(): -EPERM without CAP_SYS_ADMIN, -ESRCH for an unknown process,
 * -EINVAL if this is not its home or it was started without CTM_ADOPT_HOMEFS, -EBUSY if it already
 * has a server, or -ENOMEM.
 */
struct ctm_homefs_server *ctm_homefs_bind(const struct ctm_homefs *arg);
void ctm_homefs_unbind(struct ctm_homefs_server *s);
/**
 * ctm_homefs_next() - wait for the next stream from a host
 * @s: the server
 * @arg: receives the stream's descriptor in arg->fd
 *
 * Return: 0, -ESRCH if the process has exited, -ERESTARTSYS, or another -errno.
 */
int ctm_homefs_next(struct ctm_homefs_server *s, struct ctm_homefs *arg);

/**
 * ctm_homefs_open() - open a stream to the file server at home
 * @p: process on this remote host
 * @uid: real user ID of the process
 * @gid: real group ID of the process
 *
 * Context: Process context. Waits for home for several seconds.
 * Return: A descriptor in the current task's table, -ESRCH if there is no server, -EPERM if home
 * does not expect the process on this node, -EACCES if the IDs do not match, or another -errno.
 */
int ctm_homefs_open(struct ctm_process *p, u32 uid, u32 gid);

int ctm_homefs_init(void);
void ctm_homefs_exit(void);

#endif /* CTM_HOMEFS_H */
