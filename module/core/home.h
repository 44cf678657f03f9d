/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What a home node concludes from its entry of a process, which may have been loaded from disk.
 *
 * lifecycle/location.c asks these functions. selftests/unit/home.c simulates them with crashes of
 * all nodes, and selftests/model/home.pml is a model of the same protocol.
 */
#ifndef CTM_CORE_HOME_H
#define CTM_CORE_HOME_H

#include "env.h"

/**
 * struct ctm_home_view - the home node's entry of a process
 * @host: the last known host
 * @leaving_to: the destination that has consent, or 0
 * @epoch: the last known epoch
 * @ended: it has an exit record
 * @unconfirmed: the entry was loaded from disk, and no host has reported since
 */
struct ctm_home_view {
	u32 host, leaving_to, epoch;
	bool ended, unconfirmed;
};

/**
 * ctm_home_consent() - decide whether a process may migrate
 * @v: the entry; on success the caller must save it before it answers
 * @from: the node that asks
 * @target: the destination, or 0 to withdraw the consent
 *
 * Return: 0, -ESRCH if the process has ended, or -ESTALE if @from is not its host.
 */
static inline int ctm_home_consent(struct ctm_home_view *v, u32 from, u32 target)
{
	if (v->ended)
		return -ESRCH;
	if (v->host != from)
		return -ESTALE;
	v->leaving_to = target;
	v->unconfirmed = false;
	return 0;
}

/**
 * enum ctm_home_news - what a host's report means
 * @CTM_HOME_STALE: the host's copy is outdated or was given up, and must be killed
 * @CTM_HOME_KNOWN: nothing has changed
 * @CTM_HOME_EXPECTED: the saved entry covers it, so it can be saved later
 * @CTM_HOME_DECIDED: an operator has chosen this copy; save it before answering
 */
enum ctm_home_news { CTM_HOME_STALE, CTM_HOME_KNOWN, CTM_HOME_EXPECTED, CTM_HOME_DECIDED };

/**
 * ctm_home_report() - take a host's report that a process runs there; the highest epoch wins
 * @v: the entry
 * @host: the node that reports
 * @epoch: the epoch of its copy
 *
 * A repeated report keeps the consent, because a migration may be under way.
 *
 * Return: see enum ctm_home_news.
 */
static inline enum ctm_home_news ctm_home_report(struct ctm_home_view *v, u32 host, u32 epoch)
{
	bool was_unconfirmed = v->unconfirmed;
	bool consented = epoch == v->epoch + 1 && host == v->leaving_to;

	if (v->ended || epoch < v->epoch || (epoch == v->epoch && host != v->host))
		return CTM_HOME_STALE;
	v->unconfirmed = false;
	if (epoch == v->epoch)
		return was_unconfirmed ? CTM_HOME_EXPECTED : CTM_HOME_KNOWN;
	v->host = host;
	v->epoch = epoch;
	v->leaving_to = 0;
	return consented ? CTM_HOME_EXPECTED : CTM_HOME_DECIDED;
}

/**
 * ctm_home_asked_all() - check that a search for a process still covers all its possible places
 * @asked: the entry when the search began. Its host, and then its destination, had nothing.
 * @now: the entry after their answers
 *
 * Return: true if the process is lost.
 */
static inline bool ctm_home_asked_all(const struct ctm_home_view *asked,
				      const struct ctm_home_view *now)
{
	return !now->ended && now->epoch == asked->epoch && now->leaving_to == asked->leaving_to;
}

#endif /* CTM_CORE_HOME_H */
