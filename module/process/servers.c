// SPDX-License-Identifier: GPL-2.0
/*
 * Saved servers; see servers.h.
 */
#include <linux/sched/signal.h>

#include "base/node.h"
#include "process/servers.h"

#define LOOK_TIME	(HZ / 4)
#define SHOWN_TIME	HZ
#define HOLD_TIME	(30 * 60 * HZ)	/* systemd gives a shutdown as long */

static DEFINE_MUTEX(servers_lock);	/* for the changes of these two: */
static bool any;			/* a process may have CTM_ENTRY_SERVES */
static unsigned long until;		/* jiffies; continuumd may never restore it */

struct search {
	struct ctm_process *client;
	bool any, holds;
};

void ctm_servers_changed(void)
{
	mutex_lock(&servers_lock);
	until = jiffies + HOLD_TIME;
	WRITE_ONCE(any, true);
	mutex_unlock(&servers_lock);
}

bool ctm_servers_may_hold(const struct ctm_process *p)
{
	return READ_ONCE(any) && jiffies - READ_ONCE(p->unheld_at) > LOOK_TIME;
}

static bool has_outlived_boot(const struct ctm_process *p)
{
	return p->confinement.boot != ctm_node_boot() || READ_ONCE(p->entry) & CTM_ENTRY_RESTORED;
}

/* A stalled server may never come back. Only its user's processes from before the boot wait. */
static bool holds(const struct ctm_process *server, const struct ctm_process *client)
{
	if (server->gpid == client->gpid)
		return false;
	if (!ctm_process_is_parked(server))
		return ctm_process_is_being_saved(server) || READ_ONCE(server->parking);
	return !READ_ONCE(server->stalled) ||
	       (READ_ONCE(server->uid) == READ_ONCE(client->uid) && has_outlived_boot(client));
}

static bool look_at(struct ctm_process *p, void *arg)
{
	const struct ctm_process *server;
	struct search *s = arg;

	spin_lock(&p->lock);
	server = p->replaced ?: p;
	if (READ_ONCE(server->entry) & CTM_ENTRY_SERVES && !READ_ONCE(server->ended)) {
		s->any = true;
		s->holds = holds(server, s->client);
	}
	spin_unlock(&p->lock);
	return !s->holds;
}

bool ctm_servers_hold(struct ctm_process *p)
{
	struct search s = { .client = p };

	mutex_lock(&servers_lock);
	if (time_before(jiffies, until))
		ctm_process_each(look_at, &s);
	WRITE_ONCE(any, s.any);
	mutex_unlock(&servers_lock);
	if (!s.holds)
		WRITE_ONCE(p->unheld_at, jiffies);
	return s.holds;
}

bool ctm_servers_awaited(const struct ctm_process *p)
{
	unsigned long at = READ_ONCE(p->awaited_at);

	return at && jiffies - at < SHOWN_TIME;
}

int ctm_servers_await(void)
{
	struct ctm_process *p = ctm_process_of_task(current);

	if (p)
		WRITE_ONCE(p->awaited_at, jiffies);
	ctm_process_put(p);
	schedule_timeout_interruptible(LOOK_TIME);
	return restart_syscall();
}
