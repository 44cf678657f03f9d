/* SPDX-License-Identifier: GPL-2.0 */
/*
 * File system names of a capsule's FIFOs and unix sockets.
 *
 * These names migrate with the process, but a name outlives the task that created it. The source
 * therefore unlinks them after a successful migration, and the destination after a failed one, when
 * the restorer may already be dead. Only names on local file systems are unlinked: on a shared file
 * system the name belongs to the copy that is running.
 */
#ifndef CTM_BOUND_NAMES_H
#define CTM_BOUND_NAMES_H

#include <linux/list.h>
#include <linux/spinlock.h>

struct cred;
struct path;

/**
 * ctm_bound_names_remove() - unlink a name if it still exists and is on a local file system
 * @path: the name
 * @as: credentials to unlink it with. Errors are ignored.
 *
 * Context: May sleep.
 */
void ctm_bound_names_remove(const struct path *path, const struct cred *as);

/**
 * struct ctm_bound_names - the names created during one restore
 * @lock: protects the other members
 * @made: list of the names
 * @count: number of names added
 * @settled: ctm_bound_names_settle() has been called
 */
struct ctm_bound_names {
	spinlock_t lock;
	struct list_head made;
	unsigned int count;
	bool settled;
};

void ctm_bound_names_init(struct ctm_bound_names *r);
/**
 * ctm_bound_names_add() - record a name that the current task has created
 * @r: names of this restore
 * @fd: descriptor that refers to the FIFO or socket file
 *
 * A name that cannot be recorded is unlinked immediately.
 *
 * Context: May sleep.
 * Return: 0, -EBADF, -EINVAL (not a FIFO or socket), -ENOMEM, -EMFILE, or -ECONNABORTED (@r is
 * already settled).
 */
int ctm_bound_names_add(struct ctm_bound_names *r, int fd);
/**
 * ctm_bound_names_settle() - release the recorded names at the end of a restore
 * @r: names of this restore
 * @keep: leave the names in the file system instead of unlinking them
 *
 * Only the first call has an effect.
 *
 * Context: May sleep.
 */
void ctm_bound_names_settle(struct ctm_bound_names *r, bool keep);

#endif /* CTM_BOUND_NAMES_H */
