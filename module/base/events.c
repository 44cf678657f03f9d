// SPDX-License-Identifier: GPL-2.0
/*
 * Event history: the node's recent events, numbered so that a listener can fetch those it missed.
 *
 * The history has up to events_kept entries. When it is full, the user with the most entries loses
 * the oldest one, so nobody can push out the events of others. events.mutex protects the history.
 * It is also held while an event is sent, so listeners receive events in sequence order.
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

/* A user who has events in the history. */
struct event_user {
	struct list_head link;
	struct list_head events;	/* oldest first */
	unsigned int count;
	u32 uid;
};

struct kept_event {
	struct list_head all, of_user;
	struct ctm_event_row row;
};

/* A node has a single event stream. */
static struct {
	struct mutex mutex;
	struct list_head all;		/* oldest first */
	struct list_head users;
	unsigned int count;
	u64 stream;			/* constant */
	u64 newest;			/* last sequence number, 0 if none; under @mutex */
} events = {
	.mutex = __MUTEX_INITIALIZER(events.mutex),
	.all = LIST_HEAD_INIT(events.all),
	.users = LIST_HEAD_INIT(events.users),
};

/* Held for reading while an event is sent, so that the listener and the history stay. */
static DECLARE_RWSEM(listener_sem);
static void (*listener)(const struct ctm_event_row *row);

u64 ctm_events_stream(void)
{
	return events.stream;
}

static struct event_user *get_user_entry(u32 uid)
{
	struct event_user *u;

	list_for_each_entry(u, &events.users, link)
		if (u->uid == uid)
			return u;
	u = kzalloc(sizeof(*u), GFP_KERNEL);
	if (u) {
		u->uid = uid;
		INIT_LIST_HEAD(&u->events);
		list_add_tail(&u->link, &events.users);
	}
	return u;
}

/* Of users with equally many events, the one who came first loses one. */
static void drop_event(void)
{
	struct event_user *u, *most = list_first_entry(&events.users, struct event_user, link);
	struct kept_event *e;

	list_for_each_entry(u, &events.users, link)
		if (u->count > most->count)
			most = u;
	e = list_first_entry(&most->events, struct kept_event, of_user);
	list_del(&e->all);
	list_del(&e->of_user);
	kfree(e);
	events.count--;
	if (!--most->count) {
		list_del(&most->link);
		kfree(most);
	}
}

static void add_event(struct kept_event *e, u32 uid)
{
	struct event_user *u;

	mutex_lock(&events.mutex);
	e->row.seq = ++events.newest;
	listener(&e->row);
	u = get_user_entry(uid);
	if (u) {
		list_add_tail(&e->all, &events.all);
		list_add_tail(&e->of_user, &u->events);
		u->count++;
		if (++events.count > events_kept)
			drop_event();
	} else {
		kfree(e);
	}
	mutex_unlock(&events.mutex);
}

void ctm_event_send(u32 type, u64 gpid, u32 uid, u32 node, const char *name, const char *text)
{
	struct kept_event *e;

	down_read(&listener_sem);
	e = listener ? kzalloc(sizeof(*e), GFP_KERNEL) : NULL;
	if (e) {
		e->row.type = type;
		e->row.time_ns = ktime_get_real_ns();
		e->row.gpid = gpid;
		e->row.node = node;
		strscpy(e->row.node_name, name, sizeof(e->row.node_name));
		strscpy(e->row.text, text ?: "", sizeof(e->row.text));
		add_event(e, uid);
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

	ctm_event_send(types[state], 0, 0, id, name, NULL);
}

void ctm_events_listen(void (*fn)(const struct ctm_event_row *row))
{
	down_write(&listener_sem);
	listener = fn;
	up_write(&listener_sem);
}

/* Return the number of events after *@since, and copy the oldest @room of them to @rows. */
static int copy_events(const u64 *since, struct ctm_event_row *rows, int room)
{
	struct kept_event *e;
	int i, n = 0;

	mutex_lock(&events.mutex);
	list_for_each_entry_reverse(e, &events.all, all) {
		if (since ? e->row.seq <= *since : n)
			break;
		n++;
	}
	for (i = 0; i < min(n, room); i++) {
		e = list_next_entry(e, all);
		rows[i] = e->row;
	}
	mutex_unlock(&events.mutex);
	return n;
}

/* A user can make the allocation sleep (memory.high), so it is made without the lock. */
int ctm_events_since(const u64 *since, struct ctm_event_row **rows)
{
	int room = copy_events(since, NULL, 0);

	*rows = room ? kvmalloc_array(room, sizeof(**rows), GFP_KERNEL_ACCOUNT) : NULL;
	if (!*rows)
		return room ? -ENOMEM : 0;
	return min(copy_events(since, *rows, room), room);
}

int ctm_events_init(void)
{
	events_kept = clamp(events_kept, KEPT_MIN, KEPT_MAX);
	do {
		events.stream = get_random_u64();
	} while (!events.stream);
	return 0;
}

/* The caller guarantees that no event is added or read any more. */
void ctm_events_exit(void)
{
	while (events.count)
		drop_event();
}
