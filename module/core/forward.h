/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Which node is the home of a process that has left the node that issued its GPID.
 *
 * The host of a process chooses its next home, and raises the tenure. There is only one host, so
 * tenures are unique. The exception is the adoption of a process that has no host any more. That
 * can overlap with the last act of a host that was fenced. It skips a tenure, and so wins. The node
 * id breaks any remaining tie, so that all nodes agree in whatever order they hear the news.
 */
#ifndef CTM_CORE_FORWARD_H
#define CTM_CORE_FORWARD_H

#include <linux/continuum.h>

#include "env.h"

/**
 * ctm_forward_is_valid() - check a forwarding record from a peer or from user space
 * @f: the record
 *
 * Return: true if it is well formed. A process never returns to its issuer.
 */
static inline bool ctm_forward_is_valid(const struct ctm_forward *f)
{
	return CTM_GPID_NODE(f->gpid) && CTM_GPID_SEQ(f->gpid) && f->home && f->tenure &&
	       f->home != CTM_GPID_NODE(f->gpid) && f->issuer[0] && !f->issuer[CTM_NAME_MAX - 1];
}

/**
 * ctm_forward_wins() - decide whether a record replaces what a node knows
 * @news: the record
 * @known: the present one; its tenure is 0 if the issuer is the home
 *
 * Return: true if it does.
 */
static inline bool ctm_forward_wins(const struct ctm_forward *news, const struct ctm_forward *known)
{
	return news->tenure != known->tenure ? news->tenure > known->tenure :
					       news->home > known->home;
}

/**
 * ctm_forward_ties() - find what a process's flags say about its need for its home
 * @flags: CTM_ADOPT_*
 *
 * Return: CTM_TIE_* bits. With the host's paths, a process has no claim on its home's disk.
 */
static inline u32 ctm_forward_ties(u32 flags)
{
	return (flags & CTM_ADOPT_TTY ? CTM_TIE_TERMINAL : 0) |
	       (flags & CTM_ADOPT_FOREGROUND ? CTM_TIE_CALLER : 0) |
	       (flags & CTM_ADOPT_FORKED ? CTM_TIE_FAMILY : 0) |
	       (flags & CTM_ADOPT_USED_LOOPBACK ? CTM_TIE_LOOPBACK : 0) |
	       (flags & CTM_ADOPT_HOMEFS && flags & CTM_ADOPT_USED_DISK ? CTM_TIE_DISK : 0);
}

#endif /* CTM_CORE_FORWARD_H */
