/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Gives a process another home.
 */
#ifndef CTM_LIFECYCLE_REHOME_H
#define CTM_LIFECYCLE_REHOME_H

#include "process/registry.h"

/**
 * ctm_home_learn() - take a peer's word about the home of a process
 * @f: the forwarding record; untrusted
 *
 * An outdated record has no effect. Neither has one that names this node, because only continuumd
 * can make this node a home. If this node was the home, it drops the process.
 *
 * Context: sleeps. The caller holds no lock of that process.
 * Return: 0, -EBADMSG, or an error of ctm_forward_put().
 */
int ctm_home_learn(const struct ctm_forward *f);

/**
 * ctm_homes_fetch() - ask every live peer which processes it has adopted
 *
 * Peers say this by themselves, soon after they see this node. A node that was fenced cannot wait
 * for that, because it would restart a process that is no longer its own.
 *
 * Context: sleeps.
 * Return: 0, or -EAGAIN if a peer has not answered.
 */
int ctm_homes_fetch(void);

#endif /* CTM_LIFECYCLE_REHOME_H */
