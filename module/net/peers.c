// SPDX-License-Identifier: GPL-2.0
/*
 * The peer table, and joining and leaving a cluster.
 *
 * A struct peer is created by the first completed handshake with a node. It stays until this node
 * goes down or leaves, or until the peer is forgotten. table.lock protects the table; it is a leaf
 * lock, taken with interrupts disabled. Code that uses a peer without the lock holds a reference.
 * The membership view in gossip.c has the same members and decides which of them are alive.
 *
 * There are two work items:
 *   beat_work  runs once a second. It refreshes this node's status and starts due handshakes.
 *   tell_work  compares each peer's state with the state last reported, aborts connections and
 *              calls the watchers. A change that is undone before it runs is never reported.
 */
#include <linux/hashtable.h>
#include <linux/jiffies.h>
#include <linux/mm.h>
#include <linux/random.h>
#include <linux/slab.h>
#include <linux/workqueue.h>
#include "base/events.h"
#include "net/gossip.h"
#include "net/peers_internal.h"

#define BEAT		HZ
#define LOOK_BEATS	30u		/* heartbeats between fetches of a random peer's table */
#define LEAVE_MS	2000u
#define WATCHERS_MAX	8u
#define FORGOTTEN_MAX	64u

/* Global, because a node belongs to one cluster. */
static struct {
	spinlock_t lock;
	DECLARE_HASHTABLE(hash, 10);
	struct list_head all;
	unsigned int n;
	u32 forgotten[FORGOTTEN_MAX];	/* a ring of the ids that an operator has removed */
	unsigned int forgotten_next;
	bool up;
	bool alone;		/* this node has left: reject all handshakes */
} table = {
	.lock = __SPIN_LOCK_UNLOCKED(table.lock),
	.all = LIST_HEAD_INIT(table.all),
};

static struct workqueue_struct *beat_wq, *tell_wq;
static void run_heartbeat(struct work_struct *work);
static void report_changes(struct work_struct *work);
static DECLARE_DELAYED_WORK(beat_work, run_heartbeat);
static DECLARE_WORK(tell_work, report_changes);
static unsigned int beats;

/* Callbacks for peer state changes, registered at module init. */
static void (*watchers[WATCHERS_MAX])(u32 id, enum ctm_peer_state state, u64 boot);

/* ---- the table ---- */

static void peer_free(struct kref *ref)
{
	struct peer *p = container_of(ref, struct peer, ref);

	ctm_sessions_free(&p->sessions);
	kfree(p);
}

void ctm_peer_put(struct peer *p)
{
	kref_put(&p->ref, peer_free);
}

static struct peer *find_locked(u32 id)
{
	struct peer *p;

	lockdep_assert_held(&table.lock);
	hash_for_each_possible(table.hash, p, hash, id)
		if (p->id == id)
			return p;
	return NULL;
}

struct peer *ctm_peer_get(u32 id)
{
	unsigned long flags;
	struct peer *p;

	spin_lock_irqsave(&table.lock, flags);
	p = find_locked(id);
	if (p)
		kref_get(&p->ref);
	spin_unlock_irqrestore(&table.lock, flags);
	return p;
}

static bool peer_is_present(const struct peer *p)
{
	return p->state == CTM_PEER_ALIVE || p->state == CTM_PEER_SUSPECT;
}

enum ctm_peer_state ctm_peer_where(u32 id, struct ctm_addr *addr)
{
	enum ctm_peer_state state = 0;
	unsigned long flags;
	struct peer *p;

	spin_lock_irqsave(&table.lock, flags);
	p = id ? find_locked(id) : NULL;
	if (p) {
		*addr = p->addr;
		state = p->state;
	}
	spin_unlock_irqrestore(&table.lock, flags);
	return state;
}

enum ctm_peer_state ctm_peer_state(u32 id)
{
	struct ctm_addr addr;

	return ctm_peer_where(id, &addr);
}

unsigned int ctm_peers_list(struct ctm_wire_peer *out, unsigned int max, u32 start)
{
	unsigned long flags;
	unsigned int n = 0;
	struct peer *p;

	spin_lock_irqsave(&table.lock, flags);
	list_for_each_entry(p, &table.all, all) {
		if (!peer_is_present(p) || p->id <= start || n == max)
			continue;
		memset(&out[n], 0, sizeof(out[n]));
		memcpy(out[n].addr, &p->addr.ip, sizeof(out[n].addr));
		out[n].id = cpu_to_le32(p->id);
		out[n].port = cpu_to_le16(p->addr.port);
		n++;
	}
	spin_unlock_irqrestore(&table.lock, flags);
	return n;
}

static void remove_locked(struct peer *p)
{
	hash_del(&p->hash);
	list_del(&p->all);
	table.n--;
}

static void fill_info(const struct peer *p, struct ctm_peer_info *out)
{
	memset(out, 0, sizeof(*out));
	out->id = p->id;
	out->state = p->state;
	out->boot = p->boot;
	out->age_ms = jiffies_to_msecs(jiffies - READ_ONCE(p->heard));
	memcpy(out->name, p->report.name, sizeof(out->name));
	out->accepting = le32_to_cpu(p->report.flags) & CTM_WIRE_REPORT_ACCEPTING;
	out->mode = (le32_to_cpu(p->report.flags) & CTM_WIRE_REPORT_MODE) >>
		    CTM_WIRE_REPORT_MODE_SHIFT;
	out->processes = le32_to_cpu(p->report.processes);
	out->free_mib = le32_to_cpu(p->report.free_mib);
	out->cpus = (le32_to_cpu(p->report.flags) & CTM_WIRE_REPORT_CPUS) >>
		    CTM_WIRE_REPORT_CPUS_SHIFT;
	out->abi = p->report.abi;
}

static void fill_own(struct ctm_peer_info *out)
{
	struct ctm_node_config me;
	struct ctm_wire_report report;

	ctm_node_config(&me);
	ctm_peer_report(&report);
	memset(out, 0, sizeof(*out));
	out->id = me.id;
	out->state = CTM_PEER_ALIVE;
	out->boot = me.boot;
	memcpy(out->name, me.name, sizeof(out->name));
	out->accepting = me.accepting;
	out->processes = le32_to_cpu(report.processes);
	out->free_mib = le32_to_cpu(report.free_mib);
	out->cpus = num_online_cpus();
	out->abi = ctm_abi_self();
}

int ctm_peer_by_id(u32 id, struct ctm_peer_info *out)
{
	unsigned long flags;
	struct peer *p;

	if (id && id == ctm_node_id()) {
		fill_own(out);
		return 0;
	}
	spin_lock_irqsave(&table.lock, flags);
	p = find_locked(id);
	if (p)
		fill_info(p, out);
	spin_unlock_irqrestore(&table.lock, flags);
	return p ? 0 : -ESRCH;
}

/* A dead or departed peer may share its name with a live one. Prefer the live one. */
static struct peer *find_by_name_locked(const char *name)
{
	struct peer *p, *found = NULL;

	list_for_each_entry(p, &table.all, all)
		if (!strcmp(p->report.name, name) && (!found || peer_is_present(p)))
			found = p;
	return found;
}

int ctm_peer_by_name(const char *name, struct ctm_peer_info *out)
{
	unsigned long flags;
	struct peer *p;

	if (ctm_node_is_up() && !strcmp(name, ctm_node_name())) {
		fill_own(out);
		return 0;
	}
	spin_lock_irqsave(&table.lock, flags);
	p = find_by_name_locked(name);
	if (p)
		fill_info(p, out);
	spin_unlock_irqrestore(&table.lock, flags);
	return p ? 0 : -ESRCH;
}

/* A machine that was installed anew has another id, and issues the same GPID names again. */
static bool has_lost_name(const struct peer *p)
{
	const char *name = p->report.name;

	return !peer_is_present(p) &&
	       (!strcmp(name, ctm_node_name()) || find_by_name_locked(name) != p);
}

void ctm_peer_name(u32 id, char buf[CTM_NAME_MAX])
{
	unsigned long flags;
	struct peer *p;

	if (id && id == ctm_node_id()) {
		strscpy(buf, ctm_node_name(), CTM_NAME_MAX);
		return;
	}
	spin_lock_irqsave(&table.lock, flags);
	p = find_locked(id);
	if (p && has_lost_name(p))
		p = NULL;
	if (p)
		strscpy(buf, p->report.name, CTM_NAME_MAX);
	spin_unlock_irqrestore(&table.lock, flags);
	if (!p)
		snprintf(buf, CTM_NAME_MAX, "#%08x", id);
}

/* The caller holds table.lock. */
#define for_each_alive(p)						\
	list_for_each_entry(p, &table.all, all)				\
		if ((p)->state == CTM_PEER_ALIVE)

unsigned int ctm_peers(u32 *ids, unsigned int max)
{
	unsigned long flags;
	unsigned int n = 0;
	struct peer *p;

	spin_lock_irqsave(&table.lock, flags);
	for_each_alive(p)
		if (n < max)
			ids[n++] = p->id;
	spin_unlock_irqrestore(&table.lock, flags);
	return n;
}

#define HANDSHAKES_PER_SECOND	8

void ctm_peers_handshake(void)
{
	u32 *ids = kvmalloc_array(CTM_PEERS_MAX, sizeof(*ids), GFP_KERNEL);
	unsigned int i, n = ids ? ctm_peers(ids, CTM_PEERS_MAX) : 0;
	struct ctm_addr addr;

	for (i = 0; i < n; i++)
		if (!ctm_peer_addr(ids[i], &addr))
			ctm_target_add(&addr, ids[i], CTM_TARGET_WANTED,
				       i * HZ / HANDSHAKES_PER_SECOND);
	kvfree(ids);
}

static void member_put(struct ctm_member *m, u32 id, u64 boot)
{
	memset(m, 0, sizeof(*m));	/* callers may compare two lists with memcmp() */
	m->id = id;
	m->boot = boot;
}

unsigned int ctm_members(struct ctm_member *out, unsigned int max)
{
	unsigned long flags;
	unsigned int n = 0;
	struct peer *p;

	if (max)
		member_put(&out[n++], ctm_node_id(), ctm_node_boot());
	spin_lock_irqsave(&table.lock, flags);
	list_for_each_entry(p, &table.all, all)
		if (n < max && peer_is_present(p))
			member_put(&out[n++], p->id, p->boot);
	spin_unlock_irqrestore(&table.lock, flags);
	return n;
}

static bool id_in_list(u32 id, const u32 *ids, unsigned int n)
{
	while (n--)
		if (ids[n] == id)
			return true;
	return false;
}

unsigned int ctm_peers_random(u32 *ids, unsigned int n, const u32 *not, unsigned int nnot)
{
	unsigned int seen = 0, at;
	unsigned long flags;
	struct peer *p;

	/* Reservoir sampling: every candidate is chosen with the same probability. */
	spin_lock_irqsave(&table.lock, flags);
	for_each_alive(p) {
		if (id_in_list(p->id, not, nnot))
			continue;
		at = seen < n ? seen : get_random_u32() % (seen + 1);
		if (at < n)
			ids[at] = p->id;
		seen++;
	}
	spin_unlock_irqrestore(&table.lock, flags);
	return min(seen, n);
}

unsigned int ctm_peers_live(void)
{
	unsigned long flags;
	unsigned int n = 1;
	struct peer *p;

	spin_lock_irqsave(&table.lock, flags);
	list_for_each_entry(p, &table.all, all)
		n += peer_is_present(p);
	spin_unlock_irqrestore(&table.lock, flags);
	return n;
}

int ctm_peer_addr(u32 id, struct ctm_addr *addr)
{
	unsigned long flags;
	int err = -EHOSTUNREACH;
	struct peer *p;

	spin_lock_irqsave(&table.lock, flags);
	p = find_locked(id);
	if (p && peer_is_present(p)) {
		*addr = p->addr;
		err = 0;
	}
	spin_unlock_irqrestore(&table.lock, flags);
	return err;
}

static void fill_row(const struct peer *p, struct ctm_peer_row *r)
{
	fill_info(p, &r->info);
	r->addr = p->addr;
	r->load = le32_to_cpu(p->report.load);
	r->pressure = le32_to_cpu(p->report.pressure);
	r->cpu = le32_to_cpu(p->report.cpu);
	r->mem = le32_to_cpu(p->report.mem);
	r->runnable = le32_to_cpu(p->report.runnable);
}

int ctm_peer_rows(struct ctm_peer_row **out)
{
	unsigned int max = READ_ONCE(table.n) + 16, n = 0;
	unsigned long flags;
	struct peer *p;

	*out = kvmalloc_array(max, sizeof(**out), GFP_KERNEL_ACCOUNT);
	if (!*out)
		return -ENOMEM;
	spin_lock_irqsave(&table.lock, flags);
	list_for_each_entry(p, &table.all, all)
		if (n < max)
			fill_row(p, &(*out)[n++]);
	spin_unlock_irqrestore(&table.lock, flags);
	return n;
}

/* ---- handshake ---- */

static bool same_machine(const struct peer *p, const struct ctm_hello *h)
{
	return !memcmp(p->machine, h->machine, sizeof(p->machine));
}

/*
 * A known node id with a different machine id is a collision. A cloned machine has the same machine
 * id too; it is detected by its different name while the original is alive. As a result, a node
 * that is renamed and restarted within seconds is rejected until its old boot is suspected.
 */
static enum ctm_wire_status validate_peer_locked(const struct ctm_hello *h)
{
	struct peer *p = find_locked(h->id), *other;

	if (p && !same_machine(p, h))
		return CTM_WIRE_SAME_ID;
	if (p && p->state == CTM_PEER_ALIVE && p->boot != h->boot &&
	    strcmp(p->report.name, h->report.name))
		return CTM_WIRE_SAME_ID;
	other = find_by_name_locked(h->report.name);
	if (other && other != p && peer_is_present(other))
		return CTM_WIRE_SAME_NAME;
	return table.alone ? CTM_WIRE_LEFT : CTM_WIRE_OK;
}

bool ctm_peers_left(void)
{
	return READ_ONCE(table.alone);
}

enum ctm_wire_status ctm_peer_validate(const struct ctm_hello *h)
{
	struct ctm_node_config me;
	enum ctm_wire_status ret;
	unsigned long flags;

	ctm_node_config(&me);
	if (h->id == me.id) {
		ret = h->boot == me.boot ? CTM_WIRE_SELF : CTM_WIRE_SAME_ID;
	} else if (!strcmp(h->report.name, me.name)) {
		ret = CTM_WIRE_SAME_NAME;
	} else {
		spin_lock_irqsave(&table.lock, flags);
		ret = validate_peer_locked(h);
		spin_unlock_irqrestore(&table.lock, flags);
	}
	if (ret == CTM_WIRE_SAME_ID || ret == CTM_WIRE_SAME_NAME) {
		ctm_count(CTM_CNT_NAMES_REFUSED);
		pr_notice_ratelimited("continuum: node %.*s is refused: its name or id is already in use\n",
				      CTM_NAME_MAX - 1, h->report.name);
	}
	return ret;
}

static struct peer *peer_new(const struct ctm_hello *h)
{
	struct peer *p = kzalloc(sizeof(*p), GFP_KERNEL);

	if (!p)
		return NULL;
	kref_init(&p->ref);
	ctm_sessions_init(&p->sessions);
	p->id = h->id;
	memcpy(p->machine, h->machine, sizeof(p->machine));
	return p;
}

/* Insert @fresh, or update the existing peer. Returns the peer with a reference, or ERR_PTR(). */
static struct peer *insert_peer(const struct ctm_hello *h, struct peer *fresh)
{
	struct peer *p = ERR_PTR(-ENETDOWN);
	unsigned long flags;

	spin_lock_irqsave(&table.lock, flags);
	if (!table.up || table.alone)
		goto out;
	p = find_locked(h->id);
	if (!p) {
		p = ERR_PTR(-ENOSPC);
		if (table.n >= CTM_PEERS_MAX)
			goto out;
		p = find_by_name_locked(h->report.name);
		if (p)
			pr_warn("continuum: node %s is back with another /etc/machine-id: it is not the home of its former processes, which are now named #%08x.N\n",
				p->report.name, p->id);
		p = fresh;
		kref_get(&p->ref);
		hash_add(table.hash, &p->hash, p->id);
		list_add_tail(&p->all, &table.all);
		table.n++;
	}
	p->boot = h->boot;
	p->addr = h->addr;
	p->report = h->report;
	p->state = CTM_PEER_ALIVE;
	WRITE_ONCE(p->heard, jiffies);
	kref_get(&p->ref);
out:
	spin_unlock_irqrestore(&table.lock, flags);
	return p;
}

/* Add the peer to both the table and the view, under the view's lock. */
static struct peer *add_member(const struct ctm_hello *h, struct peer *fresh)
{
	struct peer *p;

	ctm_gossip_lock();
	p = insert_peer(h, fresh);
	/* A node that this node contacted is already known to the cluster. */
	if (!IS_ERR(p))
		WARN_ON_ONCE(ctm_gossip_met(h->id, h->boot, !h->initiator));
	ctm_gossip_unlock();
	return p;
}

int ctm_peer_met(const struct ctm_hello *h)
{
	struct ctm_session *s = NULL;
	struct peer *fresh, *p;
	int err = -ENOMEM;

	fresh = peer_new(h);
	if (!fresh)
		return -ENOMEM;
	if (h->flags & CTM_WIRE_HELLO_SESSION) {
		s = ctm_session_new(h);
		if (!s)
			goto out;
	}
	p = add_member(h, fresh);
	err = PTR_ERR_OR_ZERO(p);
	if (err)
		goto out;
	ctm_sessions_drop(&p->sessions, h->boot);
	if (s)
		ctm_session_add(&p->sessions, s, h->initiator);
	s = NULL;
	ctm_peer_put(p);
	queue_work(tell_wq, &tell_work);
out:
	kfree_sensitive(s);
	ctm_peer_put(fresh);
	return err;
}

#ifdef CTM_CROWD
/* A mock peer is not added to the view, so it is never declared dead and never gossiped. */
int ctm_peer_enter_mock(const struct ctm_hello *h)
{
	struct peer *fresh = peer_new(h), *p;

	if (!fresh)
		return -ENOMEM;
	fresh->told_state = CTM_PEER_ALIVE;
	fresh->told_boot = h->boot;
	p = insert_peer(h, fresh);
	ctm_peer_put(fresh);
	if (IS_ERR(p))
		return PTR_ERR(p);
	ctm_peer_put(p);
	return 0;
}
#endif

/* ---- notifying watchers ---- */

void ctm_node_on_peer_change(void (*fn)(u32 id, enum ctm_peer_state state, u64 boot))
{
	unsigned int i;

	if (!fn)
		memset(watchers, 0, sizeof(watchers));
	for (i = 0; fn && i < WATCHERS_MAX; i++) {
		if (!watchers[i]) {
			watchers[i] = fn;
			return;
		}
	}
	WARN_ON(fn);
}

static void call_watchers(u32 id, enum ctm_peer_state state, u64 boot)
{
	unsigned int i;

	for (i = 0; i < WATCHERS_MAX && watchers[i]; i++)
		watchers[i](id, state, boot);
}

struct change {
	u32 id;
	char name[CTM_NAME_MAX];
	enum ctm_peer_state from, to;
	u64 old_boot, boot;
};

static bool next_change(struct change *c)
{
	unsigned long flags;
	bool found = false;
	struct peer *p;

	spin_lock_irqsave(&table.lock, flags);
	list_for_each_entry(p, &table.all, all) {
		if (p->told_state == p->state && p->told_boot == p->boot)
			continue;
		*c = (struct change){
			.id = p->id, .from = p->told_state, .to = p->state,
			.old_boot = p->told_boot, .boot = p->boot,
		};
		memcpy(c->name, p->report.name, sizeof(c->name));
		p->told_state = p->state;
		p->told_boot = p->boot;
		found = true;
		break;
	}
	spin_unlock_irqrestore(&table.lock, flags);
	return found;
}

static void report_change(const struct change *c)
{
	static const char * const words[] = {
		[CTM_PEER_ALIVE] = "is alive", [CTM_PEER_SUSPECT] = "does not answer",
		[CTM_PEER_DEAD] = "is dead", [CTM_PEER_LEFT] = "has left",
	};
	bool reboot = c->old_boot && c->old_boot != c->boot;
	bool was_there = c->from == CTM_PEER_ALIVE || c->from == CTM_PEER_SUSPECT;

	if (reboot) {
		ctm_conn_abort_peer(c->id, c->old_boot);
		if (was_there)
			call_watchers(c->id, CTM_PEER_DEAD, c->old_boot);
	}
	/* The peer may declare us dead first, and then closes its ends without our noticing. */
	if (c->to == CTM_PEER_SUSPECT)
		ctm_call_trim(true);
	if (c->to == CTM_PEER_DEAD || c->to == CTM_PEER_LEFT) {
		ctm_conn_abort_peer(c->id, c->boot);
		ctm_call_trim(false);
		call_watchers(c->id, c->to, c->boot);
	} else if (c->to == CTM_PEER_ALIVE && (!was_there || reboot)) {
		call_watchers(c->id, c->to, c->boot);
	}
	if (c->to != CTM_PEER_SUSPECT && !(c->to == CTM_PEER_ALIVE && c->from == CTM_PEER_SUSPECT))
		pr_info("continuum: node %s %s%s\n", c->name, words[c->to],
			reboot ? " (restarted)" : "");
	ctm_event_peer(c->id, c->name, c->to);
}

static void report_changes(struct work_struct *work)
{
	struct change c;

	while (next_change(&c))
		report_change(&c);
}

/* ---- updates from the membership view ---- */

void ctm_peers_tell(void)
{
	queue_work(tell_wq, &tell_work);
}

void ctm_peer_set_state(u32 id, enum ctm_peer_state state)
{
	unsigned long flags;
	struct peer *p;

	spin_lock_irqsave(&table.lock, flags);
	p = find_locked(id);
	if (p)
		p->state = state;
	spin_unlock_irqrestore(&table.lock, flags);
}

void ctm_peer_set_report(u32 id, const struct ctm_wire_report *report)
{
	char name[CTM_WIRE_NAME];
	unsigned long flags;
	struct peer *p;

	spin_lock_irqsave(&table.lock, flags);
	p = find_locked(id);
	if (p) {
		/* Keep the name that was validated in the handshake. */
		memcpy(name, p->report.name, sizeof(name));
		p->report = *report;
		memcpy(p->report.name, name, sizeof(name));
	}
	spin_unlock_irqrestore(&table.lock, flags);
}

void ctm_peer_set_load(u32 id, const struct ctm_mb_load *load)
{
	unsigned long flags;
	struct peer *p;

	spin_lock_irqsave(&table.lock, flags);
	p = find_locked(id);
	if (p) {
		p->report.flags = cpu_to_le32(load->flags);
		p->report.processes = cpu_to_le32(load->processes);
		p->report.free_mib = cpu_to_le32(load->free_mib);
		p->report.load = cpu_to_le32(load->load);
		p->report.pressure = cpu_to_le32(load->pressure);
		p->report.cpu = cpu_to_le32(load->cpu * 10);
		p->report.mem = cpu_to_le32(load->mem * 10);
		p->report.runnable = cpu_to_le32(load->runnable * 10);
		WRITE_ONCE(p->heard, jiffies);
	}
	spin_unlock_irqrestore(&table.lock, flags);
}

/* ---- heartbeat ---- */

/* Periodically fetch a random peer's table, to find members missed after a failed handshake. */
static void resync_random_peer(void)
{
	struct ctm_addr addr;
	u32 id;

	if (++beats % LOOK_BEATS == 0 && ctm_peers_random(&id, 1, NULL, 0) &&
	    !ctm_peer_addr(id, &addr))
		ctm_target_add(&addr, 0, CTM_TARGET_WANTED, 0);
}

static void (*heartbeat_fn)(void);	/* set once, at module load */

void ctm_peers_on_heartbeat(void (*fn)(void))
{
	heartbeat_fn = fn;
}

/* The module does not depend on wall-clock time, but logs and files do, so report jumps. */
static void watch_clock(void)
{
	static s64 last;		/* used only by the heartbeat work */
	s64 now = ktime_get_real_ns() - ktime_get_boottime_ns(), by = now - last;

	if (last && abs(by) > NSEC_PER_SEC) {
		ctm_count(CTM_CNT_CLOCK_JUMPS);
		pr_notice_ratelimited("continuum: the clock of %s was set %lld s %s\n",
				      ctm_node_name(),
				      div_s64(abs(by), NSEC_PER_SEC), by < 0 ? "back" : "forward");
	}
	last = now;
}

static void run_heartbeat(struct work_struct *work)
{
	heartbeat_fn();
	watch_clock();
	resync_random_peer();
	ctm_targets_start();
	ctm_call_trim(false);
	queue_delayed_work(beat_wq, &beat_work, BEAT);
}

/* ---- join, leave ---- */

static void set_alone(bool alone)
{
	unsigned long flags;

	spin_lock_irqsave(&table.lock, flags);
	table.alone = alone;
	spin_unlock_irqrestore(&table.lock, flags);
}

/* Is this an error that retrying cannot fix? */
static bool is_permanent_error(int err)
{
	return err == -EEXIST || err == -EREMCHG || err == -EPROTO || err == -EKEYREJECTED ||
	       err == -EAFNOSUPPORT;
}

int ctm_peers_join(const struct ctm_addr *addr, bool wait, bool seed, char *why)
{
	char cause[CTM_REASON_MAX], text[CTM_ADDR_TEXT];
	u32 id = 0;
	int err;

	set_alone(false);
	err = ctm_target_add(addr, 0, seed ? CTM_TARGET_SEED : CTM_TARGET_WANTED, 0);
	if (err) {
		snprintf(why, CTM_REASON_MAX, "too many seeds (or no memory)");
		return err;
	}
	if (wait) {
		err = ctm_handshake(addr, 0, true, &id, cause);
		if (err == -ELOOP)
			err = 0;
		if (is_permanent_error(err))
			ctm_targets_drop(addr);
		ctm_addr_text(addr, text);
		scnprintf(why, CTM_REASON_MAX, "%s: %.190s", text, cause);
	}
	mod_delayed_work(beat_wq, &beat_work, 0);
	return err;
}

/* Notify all peers by datagram, and as many by RPC as the deadline allows. */
static void announce_leave(void)
{
	struct ctm_wire_peers_req req = { .op = cpu_to_le32(CTM_WIRE_PEERS_LEAVE) };
	unsigned long deadline = jiffies + 2 * msecs_to_jiffies(LEAVE_MS);
	unsigned int n, i;
	u32 *ids;

	ctm_gossip_leave();
	ids = kvmalloc_array(CTM_PEERS_MAX, sizeof(*ids), GFP_KERNEL);
	if (!ids)
		return;
	n = ctm_peers(ids, CTM_PEERS_MAX);
	ctm_gossip_farewell(ids, n);
	for (i = 0; i < n && time_before(jiffies, deadline); i++)
		ctm_rpc(ids[i], CTM_RPC_PEERS, &req, sizeof(req), NULL, NULL, LEAVE_MS);
	ctm_gossip_farewell(ids, n);
	kvfree(ids);
}

static void mark_all_left(void)
{
	unsigned long flags;
	struct peer *p;

	spin_lock_irqsave(&table.lock, flags);
	list_for_each_entry(p, &table.all, all)
		p->state = CTM_PEER_LEFT;
	spin_unlock_irqrestore(&table.lock, flags);
	queue_work(tell_wq, &tell_work);
	flush_work(&tell_work);
}

/* Remove departed peers from the table only. The caller discards the whole view. */
static void drop_left_peers(void)
{
	struct peer *p, *next;
	unsigned long flags;
	LIST_HEAD(old);

	spin_lock_irqsave(&table.lock, flags);
	list_for_each_entry_safe(p, next, &table.all, all) {
		if (p->state != CTM_PEER_LEFT)
			continue;
		remove_locked(p);
		list_add(&p->all, &old);
	}
	spin_unlock_irqrestore(&table.lock, flags);
	list_for_each_entry_safe(p, next, &old, all)
		ctm_peer_put(p);
}

void ctm_peers_leave(void)
{
	/* Stop all handshakes first. One after the announcement would look like a rejoin. */
	set_alone(true);
	ctm_targets_drop(NULL);
	ctm_conn_abort_handshakes();
	ctm_targets_flush();
	ctm_conn_abort_streams();	/* they would end anyway, and delay the announcement */
	announce_leave();
	mark_all_left();
	drop_left_peers();
	/* Prepare an empty view for the next join. */
	if (ctm_gossip_up())
		pr_warn("continuum: no memory for the membership view: run continuumctl down, then up\n");
}

int ctm_peer_forget(u32 id)
{
	unsigned long flags;
	struct peer *p;
	int err = -ENOENT;

	ctm_gossip_lock();
	spin_lock_irqsave(&table.lock, flags);
	p = find_locked(id);
	if (p) {
		err = peer_is_present(p) ? -EBUSY : 0;
		if (!err) {
			remove_locked(p);
			ctm_gossip_forget(id);
			table.forgotten[table.forgotten_next++ % FORGOTTEN_MAX] = id;
		}
	}
	spin_unlock_irqrestore(&table.lock, flags);
	ctm_gossip_unlock();
	if (!err)
		ctm_peer_put(p);
	return err;
}

bool ctm_peer_is_forgotten(u32 id)
{
	unsigned long flags;
	bool ret = false;
	unsigned int i;

	spin_lock_irqsave(&table.lock, flags);
	for (i = 0; i < FORGOTTEN_MAX; i++)
		ret |= table.forgotten[i] == id;
	spin_unlock_irqrestore(&table.lock, flags);
	return ret;
}

/* ---- up and down ---- */

static void set_table_up(bool up)
{
	unsigned long flags;

	spin_lock_irqsave(&table.lock, flags);
	table.up = up;
	memset(table.forgotten, 0, sizeof(table.forgotten));
	table.alone = false;
	spin_unlock_irqrestore(&table.lock, flags);
}

int ctm_peers_up(void)
{
	int err = ctm_gossip_up();

	if (err)
		return err;
	set_table_up(true);
	mod_delayed_work(beat_wq, &beat_work, 0);
	return 0;
}

/* On return no work item is pending and the table is empty. */
void ctm_peers_down(void)
{
	set_table_up(false);
	cancel_delayed_work_sync(&beat_work);
	ctm_gossip_down();
	ctm_targets_drop(NULL);
	ctm_targets_flush();
	mark_all_left();
	drop_left_peers();
	ctm_call_trim(true);
}

int ctm_peers_init(void)
{
	hash_init(table.hash);
	beat_wq = alloc_ordered_workqueue("ctm_beat", 0);
	tell_wq = alloc_ordered_workqueue("ctm_tell", 0);
	if (!beat_wq || !tell_wq || ctm_targets_init() || ctm_gossip_init()) {
		ctm_peers_exit();
		return -ENOMEM;
	}
	return 0;
}

void ctm_peers_exit(void)
{
	ctm_gossip_exit();
	ctm_targets_exit();
	if (beat_wq)
		destroy_workqueue(beat_wq);
	if (tell_wq)
		destroy_workqueue(tell_wq);
}
