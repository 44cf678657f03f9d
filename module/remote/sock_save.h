/* SPDX-License-Identifier: GPL-2.0 */
/* Reading a socket for a checkpoint, on the node that has it. */
#ifndef CTM_SOCK_SAVE_H
#define CTM_SOCK_SAVE_H

#include "core/sock.h"

struct file;

#define CTM_SOCK_SCRATCH	32u	/* bytes */

/**
 * ctm_sock_save() - read a part of a socket without changing it
 * @f: a socket of this node, whose process is frozen
 * @part: what to read
 * @at: the offset or the number, if the part has one
 * @buf: receives the part
 * @room: size of @buf, at least CTM_SOCK_STATE_MAX
 * @scratch: CTM_SOCK_SCRATCH bytes of present user memory, for CTM_SOCK_STATE
 *
 * Context: May sleep.
 * Return: The number of bytes in @buf, -ENODATA if the part is gone, -EMSGSIZE, or another -errno.
 */
int ctm_sock_save(struct file *f, enum ctm_sock_part part, u32 at, void *buf, u32 room,
		  void __user *scratch);
/**
 * ctm_rsock_save() - have the home call ctm_sock_save()
 * @f: a remote socket
 * @part: what to read
 * @at: the offset or the number, if the part has one
 * @buf: receives the part
 * @room: size of @buf, from CTM_SOCK_STATE_MAX to CTM_RW_DATA_MAX
 *
 * Context: Waits for the deputy, with a deadline.
 * Return: As ctm_sock_save(), or -ETIMEDOUT or -EIO.
 */
int ctm_rsock_save(struct file *f, enum ctm_sock_part part, u32 at, void *buf, u32 room);
/**
 * ctm_sock_frees_port() - let a restore bind the port of a connection that is being closed
 * @f: any open file of a process that has a checkpoint
 *
 * Otherwise the connection would hold its port for a minute, in TIME_WAIT.
 *
 * Context: Any.
 */
void ctm_sock_frees_port(struct file *f);
/**
 * ctm_sock_resets() - make the last close of a connection reset it
 * @f: any open file of a process that goes on without it. A proxy is left to its home.
 *
 * Otherwise the peer would take the close for the end of the data.
 *
 * Context: A task. Does not sleep.
 */
void ctm_sock_resets(struct file *f);
/* If @f is a TCP connection of this node, reset it now. Both ends get ECONNRESET. May sleep. */
void ctm_sock_disconnect(struct file *f);
int ctm_sock_save_init(void);
void ctm_sock_save_exit(void);

#endif /* CTM_SOCK_SAVE_H */
