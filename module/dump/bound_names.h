/* SPDX-License-Identifier: GPL-2.0 */
/*
 * rendezvous.h - the files by which members find each other: named pipes and unix sockets
 *
 * They go where the process goes, and outlive whoever made them.  So the source removes them when the
 * process has left, and the destination when it has not come: its restorer may be dead by then.
 * Only those of this node's own file systems: on a shared one the name is that of the copy that runs.
 */
#ifndef CTM_RENDEZVOUS_H
#define CTM_RENDEZVOUS_H

#include <linux/list.h>
#include <linux/spinlock.h>

struct cred;
struct path;

/** ctm_rendezvous_remove() - unlink @path, if it is still there and @as may.  Context: sleeps */
void ctm_rendezvous_remove(const struct path *path, const struct cred *as);

/** struct ctm_rendezvous - those that were made for one landing; @lock covers all */
struct ctm_rendezvous {
	spinlock_t lock;
	struct list_head made;
	unsigned int count;
	bool settled;
};

void ctm_rendezvous_init(struct ctm_rendezvous *r);
/**
 * ctm_rendezvous_add() - current has made the file that @fd stands for
 * If it cannot be remembered, it is removed at once.  Context: sleeps
 * Return: 0, -EBADF, -EINVAL (no pipe or socket), -ENOMEM, -EMFILE, -ECONNABORTED (settled already)
 */
int ctm_rendezvous_add(struct ctm_rendezvous *r, int fd);
/** ctm_rendezvous_settle() - forget them, and remove them unless @keep.  The first call decides.  Context: sleeps */
void ctm_rendezvous_settle(struct ctm_rendezvous *r, bool keep);

#endif /* CTM_RENDEZVOUS_H */
