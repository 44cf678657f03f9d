// SPDX-License-Identifier: GPL-2.0
/*
 * Event history: the node's recent events, numbered so that a listener can fetch those it missed.
 *
 * The history is a ring of events_kept entries, protected by events.mutex. The mutex is also held
 * while an event is sent, so listeners receive events in sequence order.
 */
#include <linux/continuum_netlink.h>
#include <linux/ktime.h>
#include <linux/mm.h>
#include <linux/module.h>
#include <linux/mutex.h>
#include <linux/random.h>
#include <linux/rwsem.h>
#include <linux/slab.h>

#include "base/events.h"

#define KEPT_MIN	16u
#define KEPT_MAX	65536u

static unsigned int events_kept = 1024;
module_param(events_kept, uint, 0444);
MODULE_PARM_DESC(events_kept, "Number of past events to keep (16-65536, default 1024)");

/* A node has a single event stream. */
static struct {
	struct mutex mutex;
	struct ctm_event_row *ring;	/* constant; event n is at n % events_kept */
	u64 stream;			/* constant */
	u64 newest;			/* last sequence number, 0 if none; under @mutex */
} events = {
	.mutex = __MUTEX_INITIALIZER(events.mutex),
};

/* Held for reading while an event is sent, so that the listener and the ring stay. */
static DECLARE_RWSEM(listener_sem);
static void (*listener)(const struct ctm_event_row *row);

u64 ctm_events_stream(void)
{
	return events.stream;
}

static void add_event(struct ctm_event_row *row)
{
	mutex_lock(&events.mutex);
	row->seq = ++events.newest;
	events.ring[row->seq % events_kept] = *row;
	listener(row);
	mutex_unlock(&events.mutex);
}

void ctm_event_send(u32 type, u64 gpid, u32 node, const char *name, const char *text)
{
	struct ctm_event_row *row;

	down_read(&listener_sem);
	row = listener ? kzalloc(sizeof(*row), GFP_KERNEL) : NULL;
	if (row) {
		row->type = type;
		row->time_ns = ktime_get_real_ns();
		row->gpid = gpid;
		row->node = node;
		strscpy(row->node_name, name, sizeof(row->node_name));
		strscpy(row->text, text ?: "", sizeof(row->text));
		add_event(row);
		kfree(row);
	}
	up_read(&listener_sem);
}

void ctm_event_peer(u32 id, const char *name, enum ctm_peer_state state)
{
	static const u32 types[] = {
		[CTM_PEER_ALIVE] = CTM_NL_EV_PEER_ALIVE,
		[CTM_PEER_SUSPECT] = CTM_NL_EV_PEER_SUSPECT,
		[CTM_PEER_DEAD] = CTM_NL_EV_PEER_DEAD,
		[CTM_PEER_LEFT] = CTM_NL_EV_PEER_LEFT,
	};

	ctm_event_send(types[state], 0, id, name, NULL);
}

void ctm_events_listen(void (*fn)(const struct ctm_event_row *row))
{
	down_write(&listener_sem);
	listener = fn;
	up_write(&listener_sem);
}

/* Returns the lowest sequence number that was requested and is still in the ring. */
static u64 first_wanted_seq(const u64 *since)
{
	u64 oldest = events.newest >= events_kept ? events.newest - events_kept + 1 : 1;

	lockdep_assert_held(&events.mutex);
	if (!since)
		return max(events.newest, 1ull);
	if (*since >= events.newest)
		return events.newest + 1;
	return max(*since + 1, oldest);
}

int ctm_events_since(const u64 *since, struct ctm_event_row **rows)
{
	u64 seq;
	int n;

	*rows = NULL;
	mutex_lock(&events.mutex);
	seq = first_wanted_seq(since);
	n = events.newest + 1 - seq;
	if (n) {
		*rows = kvmalloc_array(n, sizeof(**rows), GFP_KERNEL_ACCOUNT);
		if (!*rows)
			n = -ENOMEM;
	}
	for (int i = 0; i < n; i++)
		(*rows)[i] = events.ring[(seq + i) % events_kept];
	mutex_unlock(&events.mutex);
	return n;
}

int ctm_events_init(void)
{
	events_kept = clamp(events_kept, KEPT_MIN, KEPT_MAX);
	events.ring = kvcalloc(events_kept, sizeof(*events.ring), GFP_KERNEL);
	if (!events.ring)
		return -ENOMEM;
	do {
		events.stream = get_random_u64();
	} while (!events.stream);
	return 0;
}

/* The caller guarantees that no event is added or read any more. */
void ctm_events_exit(void)
{
	kvfree(events.ring);
}
