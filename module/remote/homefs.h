/* SPDX-License-Identifier: GPL-2.0 */
/*
 * homefs.h - home's files for a process that is away (run --home-fs)
 *
 * A program at home serves them, with the process's credentials; the keeper at the host mounts
 * them.  What they say to each other (9P2000.L) is none of our business: here are the streams
 * that carry it, each a connection of its own which both sides have as a file.
 */
#ifndef CTM_HOMEFS_H
#define CTM_HOMEFS_H

#include "process/registry.h"

struct ctm_homefs_server;

/**
 * ctm_homefs_bind() - at home: the caller serves the files of a process
 * Return: ERR_PTR(-EPERM, -ESRCH, -EINVAL: it did not ask for that; -EBUSY: there is one; -ENOMEM)
 */
struct ctm_homefs_server *ctm_homefs_bind(const struct ctm_homefs *arg);
void ctm_homefs_unbind(struct ctm_homefs_server *s);
/** ctm_homefs_next() - wait for the next host.  Return: 0 with arg->fd, -ESRCH: it has ended; -ERESTARTSYS, ... */
int ctm_homefs_next(struct ctm_homefs_server *s, struct ctm_homefs *arg);

/**
 * ctm_homefs_open() - on a host: a stream to home's server for @p, in current's table
 * @uid, @gid: real ids of the process
 * Context: process, waits for home some seconds.
 * Return: fd or -errno: -ESRCH: nobody serves there; -EPERM: not with these ids
 */
int ctm_homefs_open(struct ctm_process *p, u32 uid, u32 gid);

int ctm_homefs_init(void);
void ctm_homefs_exit(void);

#endif /* CTM_HOMEFS_H */
