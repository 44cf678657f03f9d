// SPDX-License-Identifier: GPL-2.0
/*
 * The OFFER, and the question which of the process's files the destination has.
 */
#include <linux/audit.h>
#include <linux/slab.h>
#include <linux/utsname.h>

#include "base/strerror.h"
#include "base/trace.h"
#include "compat/compat.h"
#include "lifecycle/ttl.h"
#include "migrate/source_internal.h"
#include "process/clock.h"
#include "process/origin.h"
#include "process/usage.h"
#include "remote/deputy.h"

#define CONNECT_MS	5000
#define CONNECT_TRIES	2	/* all tries must fit in CTM_HO_T_OFFER */
#define IDENTS_ROOM	(256u << 10)
#define SMALL_BYTES	(32ul << 20)	/* not worth a search for shared pages */

static int collect_idents(struct ctm_mig_src *j)
{
	ssize_t n;

	if (!j->cap.idents)
		j->cap.idents = kvmalloc(IDENTS_ROOM, GFP_KERNEL_ACCOUNT);
	if (!j->cap.idents)
		return -ENOMEM;
	j->t_files = ktime_get();
	n = ctm_idents_collect(&j->cap, (void *)j->cap.idents, IDENTS_ROOM, &j->cap.nidents);
	if (n < 0)
		return n;
	j->cap.idents_len = n;
	kvfree(j->cap.ident_bits);
	j->cap.ident_bits = kvcalloc(BITS_TO_LONGS(j->cap.nidents + 1), sizeof(long),
				     GFP_KERNEL_ACCOUNT);
	return j->cap.ident_bits ? 0 : -ENOMEM;
}

void ctm_offer_pids(struct ctm_ho_offer *o, const struct ctm_pid_range *pids)
{
	o->pids.first = cpu_to_le32(pids->first);
	o->pids.count = cpu_to_le32(pids->count);
	o->pids.floor = cpu_to_le32(pids->floor);
}

/* At home these are the node's names. On another node they are those that the process brought. */
static void fill_names(struct task_struct *t, struct ctm_uts_names *names)
{
	task_lock(t);
	if (t->nsproxy) {
		const struct new_utsname *own = &t->nsproxy->uts_ns->name;

		memcpy(names->host, own->nodename, __NEW_UTS_LEN);
		memcpy(names->domain, own->domainname, __NEW_UTS_LEN);
	}
	task_unlock(t);
}

void ctm_offer_fill(struct ctm_process *p, struct task_struct *leader, struct ctm_ho_offer *o)
{
	struct ctm_life life;
	struct ctm_info info;

	ctm_process_info(p, &info);
	memset(o, 0, sizeof(*o));
	o->abi = ctm_abi_self();
	o->flags = cpu_to_le32(ctm_process_needs(p, false) & ~CTM_NEEDS_CPUSET);
	o->uid = cpu_to_le32(from_kuid(&init_user_ns, task_cred_xxx(leader, uid)));
	o->gid = cpu_to_le32(from_kgid(&init_user_ns, task_cred_xxx(leader, gid)));
	o->threads = cpu_to_le32(min_t(u32, get_nr_threads(leader), CTM_THREADS_MAX));
	o->hops = cpu_to_le32(p->hops);
	ctm_expiry_look(p, &life);
	o->ttl = cpu_to_le32(life.ttl);
	o->ttl_max = cpu_to_le32(life.ttl_max);
	o->lease_ms = cpu_to_le32(div_u64(life.lease, NSEC_PER_MSEC));
	o->lease_used_ms = cpu_to_le32(div_u64(life.used, NSEC_PER_MSEC));
	o->protect_ms = cpu_to_le32(info.protect_ms);
	o->rss = cpu_to_le64(info.rss);
	o->cpu_ns = cpu_to_le64(info.cpu_ns);
	memcpy(o->comm, info.comm, sizeof(o->comm));
	o->family = cpu_to_le64(p->family);
	ctm_origin_of(p, &o->confinement);
	o->confinement.loginuid = from_kuid(&init_user_ns, audit_get_loginuid(leader));
	ctm_offer_pids(o, &p->pids);
	fill_names(leader, &o->names);
	ctm_forward_get(p->gpid, &o->forward);
	spin_lock(&p->lock);
	if (p->protection.flags & CTM_PROTECTION_PLACES)
		o->protection = p->protection;
	spin_unlock(&p->lock);
	if (ctm_deputy_is_foreground(p))
		o->flags |= cpu_to_le32(CTM_ADOPT_FOREGROUND);
}

u64 ctm_source_size(struct ctm_process *p, struct task_struct *leader, u64 rss)
{
	return rss < SMALL_BYTES ? rss : rss - min(rss, ctm_shared_bytes(p, leader));
}

static void fill_offer(struct ctm_mig_src *j, struct ctm_ho_offer *o, bool first)
{
	ctm_offer_fill(j->p, j->leader, o);
	o->flags |= cpu_to_le32((j->self ? CTM_HO_OFFER_SELF : 0) | j->cap.forced |
				(j->trial ? CTM_HO_OFFER_TRIAL : 0) |
				(j->cap.tracker ? CTM_HO_OFFER_PRECOPY : 0) |
				(ctm_privileged(j->p) ? CTM_HO_OFFER_PRIVILEGED : 0) |
				(j->flags & CTM_MIGRATE_FETCH ? CTM_HO_OFFER_FETCH : 0) |
				(j->flags & CTM_MIGRATE_RECALL ? CTM_HO_OFFER_RECALL : 0) |
				(j->cluster ? CTM_HO_OFFER_CLUSTER : 0));
	if (j->flags & CTM_MIGRATE_SUSPENDED && j->outer_freezers > j->p->detained)
		o->flags |= cpu_to_le32(CTM_HO_OFFER_SUSPENDED);
	if (first)
		o->rss = cpu_to_le64(j->size);
	o->nidents = cpu_to_le32(j->cap.nidents);
	o->ident_bytes = cpu_to_le32(j->cap.idents_len);
	j->mono_tx = ktime_get_ns() + j->mono_ns;
	j->boot_tx = ktime_get_boottime_ns() + j->boot_ns;
	o->mono_ns = cpu_to_le64(j->mono_tx);
	o->boot_ns = cpu_to_le64(j->boot_tx);
}

/* TCP waits for seconds if an early packet is lost, so retry while the peer is alive. */
static int connect_target(struct ctm_mig_src *j, struct ctm_conn **out)
{
	unsigned int tries = CONNECT_TRIES;
	struct ctm_peer_info now;
	char why[CTM_REASON_MAX];
	struct ctm_conn *c;

	do
		c = ctm_conn_open(j->target.id, CTM_CHANNEL_HANDOFF, CONNECT_MS, why);
	while (c == ERR_PTR(-ETIMEDOUT) && --tries && !ctm_peer_by_id(j->target.id, &now) &&
	       now.state == CTM_PEER_ALIVE);
	if (IS_ERR(c)) {
		snprintf(j->why, sizeof(j->why), "%s: %.*s", j->target.name,
			 (int)sizeof(why) - CTM_NAME_MAX - 2, why);
		return PTR_ERR(c);
	}
	ctm_conn_set_timeout(c, IO_MS);
	*out = c;
	return 0;
}

int ctm_source_broke(struct ctm_mig_src *j, int err)
{
	if (!j->why[0])
		snprintf(j->why, sizeof(j->why), "the connection to %s broke: %s", j->target.name,
			 ctm_error_string(err));
	return err;
}

int ctm_source_offer(struct ctm_mig_src *j, struct ctm_conn **c, enum ctm_ho_frame_type type)
{
	struct ctm_ho_offer o;
	int err = collect_idents(j);

	if (err) {
		strscpy(j->why, "cannot list the process's files", sizeof(j->why));
		return err;
	}
	err = *c ? 0 : connect_target(j, c);
	if (err)
		return err;
	if (type == CTM_HO_FRAME_OFFER)
		ctm_clock_offsets(j->leader, &j->mono_ns, &j->boot_ns);
	j->settings = atomic_read(&j->p->settings);
	fill_offer(j, &o, type == CTM_HO_FRAME_OFFER);
	if (type == CTM_HO_FRAME_OFFER)
		ctm_trace_phase(&j->m.id, CTM_PHASE_OFFER);
	err = ctm_ho_send(*c, type, &j->m.id, &o, sizeof(o), j->cap.idents, j->cap.idents_len);
	return err ? ctm_source_broke(j, err) : 0;
}

int ctm_source_take_files(struct ctm_mig_src *j, const struct ctm_ho_frame *f)
{
	const struct ctm_ho_accept *a = (const void *)(f + 1);

	if (le16_to_cpu(f->type) != CTM_HO_FRAME_ACCEPT ||
	    le32_to_cpu(a->nidents) != j->cap.nidents) {
		strscpy(j->why, "the destination's file list does not match the offer",
			sizeof(j->why));
		return -EPROTO;
	}
	memcpy((void *)j->cap.ident_bits, a->bits, (j->cap.nidents + 7) / 8);
	return 0;
}

int ctm_source_open_side(struct ctm_mig_src *j)
{
	return j->side ? 0 : connect_target(j, &j->side);
}

void ctm_source_close_side(struct ctm_mig_src *j)
{
	ctm_conn_close(j->side);
	j->side = NULL;
}

int ctm_source_ask_files(struct ctm_mig_src *j)
{
	struct ctm_ho_frame *f;
	int err = ctm_source_offer(j, &j->side, CTM_HO_FRAME_FILES);

	if (err)
		return err;
	f = ctm_ho_recv(j->side);
	ctm_source_close_side(j);
	if (IS_ERR(f))
		return ctm_source_broke(j, PTR_ERR(f));
	err = le16_to_cpu(f->type) == CTM_HO_FRAME_REFUSE ? -ctm_ho_text_get(f, j->why) :
	      ctm_source_take_files(j, f);
	kvfree(f);
	return err;
}
