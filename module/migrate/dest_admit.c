// SPDX-License-Identifier: GPL-2.0
/*
 * Admission at the destination: validates an OFFER, and answers it with ACCEPT or REFUSE.
 */
#include <linux/cred.h>
#include <linux/delay.h>
#include <linux/mm.h>
#include <linux/slab.h>

#include "base/trace.h"
#include "dump/dump.h"
#include "lifecycle/rehome.h"
#include "migrate/dest_internal.h"
#include "migrate/home_calls.h"
#include "net/peers.h"
#include "process/permit.h"
#include "process/pids.h"
#include "remote/file.h"
#include "remote/journal.h"
#include "remote/nfs.h"
#include "remote/sock_probe.h"
#include "remote/tty.h"
#include "signal/deliver.h"

#define ROOM_SPARE	(16ul << 20)	/* memory that a restore must leave free */
#define CLEAR_STEP_MS	100
#define CLEAR_MS	5000

static const struct ctm_dest_gate *dest_gate;

int ctm_dest_check_memory(u64 rss, char *why)
{
	u64 room = (u64)si_mem_available() << PAGE_SHIFT;

	if (rss + ROOM_SPARE <= room)
		return 0;
	snprintf(why, CTM_REASON_MAX, "%s: no room: needs %llu MiB, has %llu MiB", ctm_node_name(),
		 rss >> 20, room >> 20);
	return -EXDEV;
}

static int check_pids(const struct ctm_ho_pids *pids, char *why)
{
	u64 end = (u64)le32_to_cpu(pids->first) + le32_to_cpu(pids->count);
	u32 max = ctm_pid_max();

	if (le32_to_cpu(pids->count) > CTM_PIDS_RANGE_MAX ||
	    le32_to_cpu(pids->floor) > le32_to_cpu(pids->first))
		return -EBADMSG;
	if (end <= max)
		return 0;
	snprintf(why, CTM_REASON_MAX,
		 "%s: kernel.pid_max is %u, and the process has pids up to %llu: raise it there",
		 ctm_node_name(), max, end - 1);
	return -EXDEV;
}

static int check_root(const struct ctm_ho_offer *o, char *why)
{
	if ((o->uid && !(le32_to_cpu(o->flags) & CTM_HO_OFFER_PRIVILEGED)) || ctm_node_allow_root())
		return 0;
	snprintf(why, CTM_REASON_MAX, "%s: processes of root may not run there (allow_root)",
		 ctm_node_name());
	return -EXDEV;
}

static int check_needs(const struct ctm_ho_offer *o, u32 n, char *why)
{
	if (le32_to_cpu(o->flags) & CTM_HO_OFFER_CLUSTER && !o->ttl) {
		snprintf(why, CTM_REASON_MAX, "%s: its time to live is over", ctm_node_name());
		return -ETIME;
	}
	if (ctm_abi_may_take(&o->abi, le32_to_cpu(o->flags), why))
		return -EXDEV;
	return check_pids(&o->pids, why) ?:
	       ctm_dest_check_memory(le64_to_cpu(o->rss) * n, why);
}

static int check_fit(const struct ctm_ho_offer *o, u32 n, char *why)
{
	return check_root(o, why) ?: check_needs(o, n, why);
}

static int refuse_all(char *why)
{
	snprintf(why, CTM_REASON_MAX, "%s does not accept processes now", ctm_node_name());
	return -EXDEV;
}

int ctm_dest_validate(const struct ctm_ho_offer *o, u32 n, char *why)
{
	return ctm_node_accepting() ? check_fit(o, n, why) : refuse_all(why);
}

int ctm_dest_validate_restore(const struct ctm_restore_batch *o, char *why)
{
	if (ctm_node_draining())
		return refuse_all(why);
	return o->resumes ? check_needs(o->offer, 1, why) : check_fit(o->offer, 1, why);
}

/*
 * A home may take its own process although it accepts no others. If both nodes are about to stop,
 * it can save the process. And a recall would wait for ever on a node that only submits jobs.
 */
static int check_offer(const struct ctm_ho_offer *o, u64 gpid, const struct ctm_peer_info *from,
		       char *why)
{
	u32 flags = le32_to_cpu(o->flags);

	if (ctm_home_of(gpid) != ctm_node_id() || flags & CTM_HO_OFFER_CLUSTER)
		return ctm_dest_validate(o, 1, why);
	if (!from->accepting || flags & CTM_HO_OFFER_FETCH ||
	    (flags & CTM_HO_OFFER_RECALL && !ctm_node_draining()))
		return check_fit(o, 1, why);
	/* "drain --check" on the host must learn of the obstacles that remain when it stops. */
	return check_fit(o, 1, why) ?: ctm_dest_validate(o, 1, why);
}

/* This node may not have heard of the new home yet. It may even be the former one. */
static int agree_on_home(u64 gpid, const struct ctm_forward *f, char *why)
{
	int err = !f->tenure ? 0 : f->gpid == gpid ? ctm_home_learn(f) : -EBADMSG;

	if (err || ctm_home_of(gpid) == (f->tenure ? f->home : CTM_GPID_NODE(gpid)))
		return err;
	snprintf(why, CTM_REASON_MAX, "%s knows of another home of the process", ctm_node_name());
	return -EXDEV;
}

/* A host keeps an exit until the home confirms it, and the process can be restored before that. */
static struct ctm_process *find_entry(const struct ctm_mig_dst *l)
{
	struct ctm_process *p = ctm_process_find(l->m.id.gpid);

	if (!p || p->here || p->state != CTM_STATE_ENDED || ctm_process_is_home(p) ||
	    p->epoch >= l->m.id.epoch || !ctm_rfiles_delivered(p, false, 0))
		return p;
	ctm_process_forget(p);
	ctm_process_put(p);
	return NULL;
}

/* The home can know of a use of its disk and of a loss that the host has not seen. */
static u32 flags_known_here(const struct ctm_process *p)
{
	u32 kept = ctm_is_rehomed(p->gpid) ? 0 : CTM_ADOPT_USED_DISK;

	if (ctm_process_is_home(p) && !READ_ONCE(p->restarting))	/* that repairs a loss */
		kept |= CTM_ADOPT_FILE_LOSS;
	return p->flags & kept;
}

/* The home may fail before this host can ask it where the checkpoints are. */
static void take_protection(struct ctm_process *p, const struct ctm_ho_offer *o)
{
	spin_lock(&p->lock);
	if (o->protection.id && !ctm_process_is_home(p)) {
		p->protection = o->protection;
		p->protection.problem[0] = 0;
	} else if (!ctm_process_is_protected(p)) {
		p->protection.uid = le32_to_cpu(o->uid);
	}
	if (!ctm_process_is_protected(p))
		p->protection.interval_ms = le32_to_cpu(o->protect_ms);
	spin_unlock(&p->lock);
}

/* A process that returns home already has an entry. */
int ctm_dest_register(struct ctm_mig_dst *l)
{
	struct ctm_process *p = find_entry(l);

	if (p && (p->here || p->state == CTM_STATE_ENDED)) {
		ctm_process_put(p);
		strscpy(l->why, "a process with this id already exists there", sizeof(l->why));
		return -EEXIST;
	}
	if (!p && !ctm_home_calls_caught()) {
		snprintf(l->why, sizeof(l->why),
			 "%s cannot take processes of other nodes (no kprobes)", ctm_node_name());
		return -EXDEV;
	}
	if (!p) {
		p = ctm_process_new(l->m.id.gpid, le64_to_cpu(l->offer.family));
		if (IS_ERR(p))
			return PTR_ERR(p);
		p->host = l->source;
		p->epoch = l->m.id.epoch;
		l->p_is_new = true;
	}
	l->p = p;
	if (!ctm_process_is_home(p) && !ctm_sockhook_works()) {
		snprintf(l->why, sizeof(l->why),
			 "%s cannot redirect socket(2) to a process's home: it needs working kprobes",
			 ctm_node_name());
		return -EXDEV;
	}
	p->flags = (le32_to_cpu(l->offer.flags) & CTM_ADOPT_FLAGS) | flags_known_here(p);
	WRITE_ONCE(p->fetched, le32_to_cpu(l->offer.flags) & CTM_HO_OFFER_FETCH);
	if (l->offer.protect_ms)
		take_protection(p, &l->offer);
	if (!READ_ONCE(p->restarting))		/* that has CTM_PROTECT_CLAIMED */
		ctm_permit_stamp(p);
	if (!ctm_dest_permitted(l)) {
		snprintf(l->why, sizeof(l->why),
			 "%s cannot take protected processes until it renews with the arbiter",
			 ctm_node_name());
		return -EXDEV;
	}
	l->next_keeper = ctm_keeper_new(p);
	if (!l->next_keeper || ctm_signals_load(p, NULL, 0))
		return -ENOMEM;
	if (p->flags & CTM_ADOPT_SAVED && ctm_journal_watch())
		return -EOPNOTSUPP;
	return p->flags & CTM_ADOPT_TTY && !p->term ? ctm_term_create(p) : 0;
}

/*
 * An earlier restore may still be waiting for a message that was lost. A newer attempt supersedes
 * it, because the source retries only after it has aborted the earlier one.
 */
int ctm_dest_await_previous(const struct ctm_ho_id *id, char *why)
{
	struct ctm_mig_dst *l;
	unsigned int ms;

	for (ms = 0; ms < CLEAR_MS; ms += CLEAR_STEP_MS) {
		l = ctm_pool_find_process(id->gpid);
		if (!l)
			return 0;
		if (ctm_ho_id_supersedes(id, &l->m.id))
			ctm_dest_event(l, CTM_HO_EV_SUPERSEDED, ECANCELED);
		ctm_dest_put(l);
		msleep(CLEAR_STEP_MS);
	}
	strscpy(why, "an earlier restore of this process is still in progress", CTM_REASON_MAX);
	return -EBUSY;
}

/* A file server may give root no rights. The capabilities stay, for the way to its mount. */
static int check_files(const struct ctm_ho_offer *o, unsigned long *bits, char *why)
{
	struct cred *user = prepare_creds();
	int err;

	if (!user)
		return -ENOMEM;
	user->fsuid = KUIDT_INIT(le32_to_cpu(o->uid));
	user->fsgid = KGIDT_INIT(le32_to_cpu(o->gid));
	err = ctm_idents_check(o->idents, le32_to_cpu(o->ident_bytes), le32_to_cpu(o->nidents),
			       user, bits, why);
	put_cred(user);
	return err;
}

int ctm_dest_accept(struct ctm_conn *c, const struct ctm_ho_id *id, const struct ctm_ho_offer *o,
		    u64 mono_rx, u64 boot_rx, char *why)
{
	unsigned int n = le32_to_cpu(o->nidents);
	size_t len = sizeof(struct ctm_ho_accept) + (n + 7) / 8;
	struct ctm_ho_accept *a;
	unsigned long *bits;
	int err = -ENOMEM;

	bits = kvcalloc(BITS_TO_LONGS(n + 1), sizeof(long), GFP_KERNEL_ACCOUNT);
	a = kvzalloc(len, GFP_KERNEL_ACCOUNT);
	if (!bits || !a)
		goto out;
	ctm_nfs_expire();
	err = check_files(o, bits, why);
	if (!err && why[0])
		err = -EXDEV;		/* a required file is missing here */
	if (err)
		goto out;
	a->nidents = o->nidents;
	memcpy(a->bits, bits, (n + 7) / 8);
	a->mono_rx = cpu_to_le64(mono_rx);
	a->boot_rx = cpu_to_le64(boot_rx);
	a->mono_tx = cpu_to_le64(ktime_get_ns());
	a->boot_tx = cpu_to_le64(ktime_get_boottime_ns());
	a->wall_s = cpu_to_le32(ktime_get_real_seconds());
	if (mono_rx)
		ctm_trace_phase(id, CTM_PHASE_ACCEPT);
	err = ctm_ho_send(c, CTM_HO_FRAME_ACCEPT, id, a, len, NULL, 0);
out:
	kvfree(a);
	kvfree(bits);
	return err;
}

struct ctm_mig_dst *ctm_dest_admit(struct ctm_conn *c, const struct ctm_ho_frame *f, u64 mono_rx,
				   u64 boot_rx)
{
	const struct ctm_ho_offer *o = (const void *)(f + 1);
	struct ctm_ho_event ev = { .type = CTM_HO_EV_OFFER, .ok = true };
	bool was_accepting = ctm_node_accepting(), was_draining = ctm_node_draining();
	struct ctm_mig_dst *l = NULL;
	struct ctm_peer_info from;
	char why[CTM_REASON_MAX] = "";
	int err;

	ctm_ho_frame_id(f, &ev.id);
	ctm_trace_phase(&ev.id, CTM_PHASE_OFFERED);
	err = ctm_peer_by_id(ctm_conn_peer(c), &from);
	if (!err && (ev.id.src_boot != ctm_conn_peer_boot(c) || ev.id.dst_boot != ctm_node_boot()))
		err = -ESTALE;
	if (!err)
		err = check_offer(o, ev.id.gpid, &from, why) ?:
		      agree_on_home(ev.id.gpid, &o->forward, why);
	if (err)
		goto no;
	do {				/* another OFFER of this process may also be waiting */
		err = ctm_dest_await_previous(&ev.id, why);
		l = err ? NULL : ctm_pool_take(&ev.id, o);
	} while (IS_ERR(l));
	if (!err && !l)
		err = ctm_pool_empty_error(why);
	if (err)
		goto no;
	if (dest_gate && le32_to_cpu(o->flags) & CTM_HO_OFFER_CLUSTER) {
		err = dest_gate->admit(from.id, le64_to_cpu(o->rss), l->why);
		l->admitted = !err;
	}
	l->conn = c;
	l->source = from.id;
	l->was_accepting = was_accepting;
	l->was_draining = was_draining;
	l->offer = *o;
	ctm_idents_cwd(o->idents, le32_to_cpu(o->ident_bytes), l->cwd);
	l->check.precopy = !!(le32_to_cpu(o->flags) & CTM_HO_OFFER_PRECOPY);
	if (!err)
		err = ctm_dest_check_memory(le64_to_cpu(o->rss) + ctm_pool_promised_bytes(l),
					    l->why);
	if (!err)
		err = ctm_outcome_reserve(&ev.id, false);
	if (!err)
		err = ctm_dest_register(l);
	if (!err)
		err = ctm_conn_read_ahead(c);
	if (!err)
		err = ctm_dest_accept(c, &ev.id, o, mono_rx, boot_rx, l->why);
	if (!err)
		ctm_rfiles_expect(l->p);
	strscpy(why, l->why[0] ? l->why : "cannot restore the process", sizeof(why));
no:
	if (err && !ctm_offer_is_trial(o))
		ctm_count(CTM_CNT_HANDOFF_REFUSED);
	if (err)
		ctm_ho_send_text(c, CTM_HO_FRAME_REFUSE, &ev.id, -err, why[0] ? why : "refused");
	ev.ok = !err;
	ev.error = -err;
	if (l)
		ctm_dest_step(l, &ev);
	return l;
}

/* Take over what may have changed since the OFFER. It is used only after the COMMIT. */
static void renew_offer(struct ctm_mig_dst *l, const struct ctm_ho_offer *o)
{
	mutex_lock(&l->todo.lock);
	if (l->m.state == CTM_HO_DST_INCOMING) {
		l->offer.ttl = o->ttl;
		l->offer.ttl_max = o->ttl_max;
		l->offer.lease_ms = o->lease_ms;
		l->offer.lease_used_ms = o->lease_used_ms;
		memcpy(l->offer.comm, o->comm, sizeof(o->comm));
	}
	mutex_unlock(&l->todo.lock);
}

void ctm_dest_files(struct ctm_conn *c, const struct ctm_ho_frame *f)
{
	const struct ctm_ho_offer *o = (const void *)(f + 1);
	char why[CTM_REASON_MAX] = "";
	struct ctm_mig_dst *l;
	struct ctm_ho_id id;
	int err = -ECANCELED;

	ctm_ho_frame_id(f, &id);
	l = id.src_boot == ctm_conn_peer_boot(c) ? ctm_pool_find_attempt(&id) : NULL;
	if (l) {
		renew_offer(l, o);
		ctm_dest_put(l);
		err = ctm_dest_accept(c, &id, o, 0, 0, why);
	}
	if (err)
		ctm_ho_send_text(c, CTM_HO_FRAME_REFUSE, &id, -err,
				 why[0] ? why : "the destination has given up the restore");
}

void ctm_dest_leave_gate(struct ctm_mig_dst *l, bool here)
{
	if (l->admitted)
		dest_gate->ended(here);
	l->admitted = false;
}

void ctm_dest_gate(const struct ctm_dest_gate *gate)
{
	WRITE_ONCE(dest_gate, gate);
}
