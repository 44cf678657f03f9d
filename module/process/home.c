// SPDX-License-Identifier: GPL-2.0
/*
 * The table of forwarding records. Readers use RCU, and a record is never changed in place.
 */
#include <linux/hashtable.h>
#include <linux/rculist.h>
#include <linux/slab.h>

#include "process/registry.h"

#define FORWARDS_MAX	CTM_PROCESSES_MAX

struct forward {
	struct hlist_node node;
	struct list_head all;
	struct rcu_head rcu;
	struct ctm_forward f;
};

static DEFINE_HASHTABLE(forwards, 10);
static LIST_HEAD(oldest_first);
static unsigned int forward_count;

static struct forward *find_forward(u64 gpid)
{
	struct forward *e;

	hash_for_each_possible_rcu(forwards, e, node, gpid)
		if (e->f.gpid == gpid)
			return e;
	return NULL;
}

u32 ctm_home_of(u64 gpid)
{
	const struct forward *e;
	u32 home;

	rcu_read_lock();
	e = find_forward(gpid);
	home = e ? e->f.home : CTM_GPID_NODE(gpid);
	rcu_read_unlock();
	return home;
}

void ctm_forward_get(u64 gpid, struct ctm_forward *out)
{
	const struct forward *e;

	rcu_read_lock();
	e = find_forward(gpid);
	*out = e ? e->f : (struct ctm_forward){ .gpid = gpid, .home = CTM_GPID_NODE(gpid) };
	rcu_read_unlock();
}

static struct forward *find_unused(void)
{
	struct ctm_process *p;
	struct forward *e;

	list_for_each_entry(e, &oldest_first, all) {
		p = ctm_process_find(e->f.gpid);
		if (!p)
			return e;
		ctm_process_put(p);
	}
	return NULL;
}

static void drop_forward(struct forward *e)
{
	hash_del_rcu(&e->node);
	list_del_rcu(&e->all);
	kfree_rcu(e, rcu);
	forward_count--;
}

int ctm_forward_put(const struct ctm_forward *f)
{
	struct forward *old, *e;

	rcu_read_lock();
	old = find_forward(f->gpid);
	rcu_read_unlock();
	if (!old && forward_count == FORWARDS_MAX) {
		old = find_unused();
		if (!old)
			return -EUSERS;
		drop_forward(old);
		old = NULL;
	}
	e = kzalloc(sizeof(*e), GFP_KERNEL);
	if (!e)
		return -ENOMEM;
	e->f = *f;
	if (old) {
		hlist_replace_rcu(&old->node, &e->node);
		list_replace_rcu(&old->all, &e->all);
		kfree_rcu(old, rcu);
	} else {
		hash_add_rcu(forwards, &e->node, f->gpid);
		list_add_tail_rcu(&e->all, &oldest_first);
		forward_count++;
	}
	return 0;
}

unsigned int ctm_forwards_to(u32 home, unsigned int skip, struct ctm_forward *out,
			     unsigned int room)
{
	const struct forward *e;
	unsigned int n = 0;

	rcu_read_lock();
	list_for_each_entry_rcu(e, &oldest_first, all) {
		if (n == room)
			break;
		if (e->f.home == home && skip)
			skip--;
		else if (e->f.home == home)
			out[n++] = e->f;
	}
	rcu_read_unlock();
	return n;
}

int ctm_where(struct ctm_where *arg)
{
	struct ctm_forward *f = &arg->forward;
	const struct forward *e;
	int err = -ESRCH;

	if (CTM_GPID_NODE(f->gpid)) {
		ctm_forward_get(f->gpid, f);
		return 0;
	}
	rcu_read_lock();
	list_for_each_entry_rcu(e, &oldest_first, all) {
		if (CTM_GPID_SEQ(e->f.gpid) == CTM_GPID_SEQ(f->gpid) &&
		    !strncmp(e->f.issuer, f->issuer, sizeof(f->issuer))) {
			*f = e->f;
			err = 0;
		}
	}
	rcu_read_unlock();
	return err;
}

void ctm_forwards_exit(void)
{
	while (!list_empty(&oldest_first))
		drop_forward(list_first_entry(&oldest_first, struct forward, all));
}
