// SPDX-License-Identifier: GPL-2.0
/*
 * Distributed fork: the parent's side.
 *
 * A struct dist_fork represents one ioctl. The first phase distributes the image: it reserves
 * GPIDs at the home node, sends an offer to each destination, and then sends the image. A
 * single-threaded caller does this itself, because it cannot change while it is in the ioctl. For
 * a multi-threaded caller, a worker freezes the other threads and dumps the caller from outside,
 * because a caller that is being frozen could not wait for the network. In the second phase, a
 * worker collects the reports and closes the fork at the home node. It does so even if the caller
 * is killed, and then holds the last reference.
 *
 * The process is dumped once for each destination. The file records depend on which files that
 * node has, and pages are sent in place, without a copy.
 *
 * The caller holds p->op_lock throughout, which excludes migration, freezing and suspension.
 */
#include <linux/delay.h>
#include <linux/mm.h>
#include <linux/pid_namespace.h>
#include <linux/sched/mm.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/slab.h>
#include <linux/sort.h>
#include <linux/uaccess.h>
#include <linux/workqueue.h>

#include "base/quota.h"
#include "base/strerror.h"
#include "dump/dump.h"
#include "fork/internal.h"
#include "lifecycle/ttl.h"
#include "migrate/dest.h"
#include "migrate/frame.h"
#include "migrate/source.h"
#include "net/peers.h"
#include "process/clock.h"
#include "process/deadline.h"
#include "process/freeze.h"
#include "process/recall.h"
#include "process/route.h"
#include "process/usage.h"
#include "remote/file.h"
#include "remote/journal.h"
#include "sched/load.h"

#define CONNECT_MS	5000
#define IO_MS		10000
#define STORE_MS	60000	/* for the destination to store the image once it is sent */
#define FREEZE_MS	10000
#define ARRIVAL_MS	10000	/* as in migrate/source.c */
#define EXPORTS_MS	60000	/* a longer migration drops the exports itself */
#define QUIET_MS	180000	/* after this long without a report, the home node decides */
#define POLL_MS		20
#define CLOSE_RETRY_MS	500
#define FORKS_MAX	128	/* one user gets half */
#define IDENTS_ROOM	(256u << 10)

struct dist_fork;

/* A destination: a node that is to run some of the children. */
struct fork_dest {
	struct dist_fork *f;
	struct ctm_peer_info node;
	bool local;
	struct ctm_conn *c;
	int err;			/* once set, the node gets no more children */
	char *why;			/* CTM_REASON_MAX bytes, allocated on the first error */
	u32 instead;			/* index of the first entry that names the same node */
	u32 n, reported;
	struct ctm_ho_children *list;
	struct ctm_ho_begin begin;
	unsigned long *ident_bits;
	u64 mono_tx, boot_tx;
	struct ctm_image_buf *image;	/* only for the local node */
	struct ctm_fork_batch *batch;
	struct ctm_sink sink;
	unsigned long heard;		/* jiffies at the last report */
};

struct dist_fork {
	struct kref ref;
	struct ctm_slot slot;
	struct ctm_process *p;
	struct task_struct *caller;
	u64 index_at;
	u32 count;
	struct ctm_fork_child *child;	/* count entries */
	u32 *seq;			/* by child index: its GPID minus first */
	u32 *by_seq;			/* the inverse of seq */
	u32 reserved;
	u64 first;
	int reserve_err;		/* the result of RESERVE */
	u64 home_boot;
	struct fork_dest *place;
	u32 nplaces;
	struct ctm_ho_offer *offer;	/* followed by the file identities */
	s64 mono_ns, boot_ns;
	struct ctm_dump cap;
	bool cancel;			/* the caller was killed */
	int one_has_left;		/* worker or killed caller; the other drops the exports */
	struct mutex lock;		/* protects child[], why_of and why during reports */
	u32 why_of;			/* index of the failed child that why describes */
	char why[CTM_REASON_MAX];
	u32 made;
	bool shipped_by_worker;
	int ship_err;			/* result of distribute_image() */
	struct completion shipped, done;
	struct work_struct work;
};

static struct workqueue_struct *workers;
static CTM_DEFINE_POOL(forks, FORKS_MAX, FORKS_MAX);

static void fork_free(struct kref *ref)
{
	struct dist_fork *f = container_of(ref, struct dist_fork, ref);
	u32 i;

	for (i = 0; i < f->nplaces; i++) {
		struct fork_dest *l = &f->place[i];

		ctm_conn_close(l->c);
		ctm_image_buf_put(l->image);
		kvfree(l->ident_bits);
		kvfree(l->list);
		kfree(l->why);
	}
	kvfree(f->place);
	kvfree(f->offer);
	kvfree(f->cap.buf);
	kvfree(f->child);
	kvfree(f->seq);
	kvfree(f->by_seq);
	put_task_struct(f->caller);
	ctm_process_put(f->p);
	ctm_slot_put(&f->slot);
	kfree(f);
}

static void fork_put(struct dist_fork *f)
{
	kref_put(&f->ref, fork_free);
}

/* ---- errors ---- */

/* Record that child @i was not created. The ioctl reports the reason for the lowest index. */
static void child_failed(struct dist_fork *f, u32 i, int err, const char *why)
{
	mutex_lock(&f->lock);
	f->child[i].error = err < 0 ? -err : err;
	if (i < f->why_of && why && why[0]) {
		f->why_of = i;
		strscpy(f->why, why, sizeof(f->why));
	}
	mutex_unlock(&f->lock);
}

static __printf(3, 4) void dest_failed(struct fork_dest *l, int err, const char *fmt, ...)
{
	va_list args;

	if (l->err)
		return;
	l->err = err;
	l->why = kmalloc(CTM_REASON_MAX, GFP_KERNEL);
	if (!l->why)
		return;
	va_start(args, fmt);
	vsnprintf(l->why, CTM_REASON_MAX, fmt, args);
	va_end(args);
}

static int set_fork_reason(struct dist_fork *f, int err, const char *why)
{
	if (!f->why[0])
		strscpy(f->why, why, sizeof(f->why));
	return err;
}

/* ---- choosing destinations ---- */

static int get_peer_loads(u32 needs, struct ctm_po_peer **out)
{
	struct ctm_peer_row *rows;
	struct ctm_load self;
	struct ctm_po_peer *v;
	int i, n = ctm_peer_rows(&rows);

	if (n < 0)
		return n;
	v = kvcalloc(n + 1, sizeof(*v), GFP_KERNEL);
	for (i = 0; v && i < n; i++)
		v[i] = (struct ctm_po_peer){
			.id = rows[i].info.id,
			.usable = rows[i].info.state == CTM_PEER_ALIVE && rows[i].info.accepting &&
				  !ctm_abi_may_send(&rows[i].info.abi, needs, NULL),
			.load.pressure = rows[i].pressure,
		};
	kvfree(rows);
	if (!v)
		return -ENOMEM;
	ctm_load_get(&self);
	v[n] = (struct ctm_po_peer){
		.id = ctm_node_id(), .usable = ctm_node_accepting(), .load.pressure = self.pressure,
	};
	*out = v;
	return n + 1;
}

static void resolve_dest(struct fork_dest *l, const char *name)
{
	if (ctm_peer_by_name(name, &l->node)) {
		dest_failed(l, -EHOSTUNREACH, "%s: no such node (see continuumctl peers)", name);
		return;
	}
	l->local = l->node.id == ctm_node_id();
	if (l->node.state == CTM_PEER_DEAD || l->node.state == CTM_PEER_LEFT)
		dest_failed(l, -EHOSTUNREACH, "%s does not answer", l->node.name);
}

static int choose_dests(struct dist_fork *f)
{
	struct ctm_po_peer *v;
	u32 *order, i, n;
	int all = get_peer_loads(ctm_process_needs(f->p, true), &v);

	if (all < 0)
		return all;
	order = kvcalloc(all, sizeof(*order), GFP_KERNEL);
	n = order ? ctm_po_spread(v, all, order) : 0;
	n = min(n, f->count);
	f->place = n ? kvcalloc(n, sizeof(*f->place), GFP_KERNEL_ACCOUNT) : NULL;
	for (i = 0; f->place && i < n; i++)
		if (!ctm_peer_by_id(v[order[i]].id, &f->place[f->nplaces].node)) {
			f->place[f->nplaces].local = v[order[i]].id == ctm_node_id();
			f->nplaces++;
		}
	kvfree(order);
	kvfree(v);
	return f->nplaces ? 0 : set_fork_reason(f, -EXDEV,
						"no node can take a child (see continuumctl peers)");
}

static int read_named_dests(struct dist_fork *f, const struct ctm_dist_fork *arg)
{
	u32 i, k, n = min(arg->nnodes, f->count);
	char (*names)[CTM_NAME_MAX] = kvmalloc_array(n, CTM_NAME_MAX, GFP_KERNEL);
	int err = -ENOMEM;

	f->place = kvcalloc(n, sizeof(*f->place), GFP_KERNEL_ACCOUNT);
	if (!names || !f->place)
		goto out;
	err = -EFAULT;
	if (copy_from_user(names, u64_to_user_ptr(arg->nodes), (size_t)n * CTM_NAME_MAX))
		goto out;
	for (i = 0; i < n; i++) {
		err = -EINVAL;
		if (strnlen(names[i], CTM_NAME_MAX) == CTM_NAME_MAX)
			goto out;
		resolve_dest(&f->place[i], names[i]);
		f->nplaces++;
		/* Merge duplicates, so that each node gets the image only once. */
		for (k = 0; k < i; k++)
			if (f->place[k].node.id == f->place[i].node.id && f->place[k].node.id)
				break;
		f->place[i].instead = k;
	}
	err = 0;
out:
	kvfree(names);
	return err;
}

static struct fork_dest *dest_of_child(struct dist_fork *f, u32 i, bool named)
{
	struct fork_dest *l = &f->place[i % f->nplaces];

	return named ? &f->place[l->instead] : l;
}

/* Give each child a destination and a sequence number, or its destination's error. */
static int assign_children(struct dist_fork *f, bool named)
{
	u32 i;

	for (i = 0; i < f->count; i++) {
		struct fork_dest *l = dest_of_child(f, i, named);

		f->child[i].node = l->node.id;
		if (l->err)
			child_failed(f, i, l->err, l->why);
		else
			l->n++;
	}
	for (i = 0; i < f->nplaces; i++) {
		struct fork_dest *l = &f->place[i];

		l->f = f;
		if (l->n)
			l->list = kvzalloc(struct_size(l->list, child, l->n), GFP_KERNEL_ACCOUNT);
		if (l->n && !l->list)
			return -ENOMEM;
	}
	for (i = 0; i < f->count; i++) {
		struct fork_dest *l = dest_of_child(f, i, named);
		u32 at;

		if (l->err)
			continue;
		at = le32_to_cpu(l->list->count);
		l->list->child[at].index = cpu_to_le32(i);
		l->list->count = cpu_to_le32(at + 1);
		f->by_seq[f->reserved] = i;
		f->seq[i] = f->reserved++;
	}
	return f->reserved ? 0 : -f->child[0].error;
}

static void assign_gpids(struct dist_fork *f)
{
	u32 i, k;

	for (i = 0; i < f->nplaces; i++) {
		struct fork_dest *l = &f->place[i];

		for (k = 0; k < l->n; k++)
			l->list->child[k].gpid =
				cpu_to_le64(f->first +
					    f->seq[le32_to_cpu(l->list->child[k].index)]);
		if (l->list)
			l->list->index_at = cpu_to_le64(f->index_at);
	}
}

/* ---- reserving GPIDs ---- */

static int reserve_gpids(struct dist_fork *f)
{
	struct ctm_fork_reserved got;
	char home[CTM_NAME_MAX];
	int err;

	ctm_process_add_flags(f->p, CTM_ADOPT_FORKED);
	if (ctm_is_rehomed(f->p->gpid)) {
		strscpy(f->why, "a process that has lost its first home cannot found a family",
			sizeof(f->why));
		f->reserved = 0;
		return -EOPNOTSUPP;
	}
	f->home_boot = ctm_fork_home_boot(f->p->gpid);
	err = READ_ONCE(f->p->barred[0]) ? -EAGAIN :	/* see lifecycle/budget.c */
	      ctm_fork_reserve(f->p, f->reserved, &got);
	if (!err) {
		f->first = got.first;
		ctm_offer_pids(f->offer, &got.pids);
		f->offer->pids.child = cpu_to_le32(CTM_GPID_SEQ(got.first));
		assign_gpids(f);
		return 0;
	}
	f->reserve_err = err;
	ctm_peer_name(ctm_home_of(f->p->gpid), home);
	if (err == -EAGAIN)
		snprintf(f->why, sizeof(f->why),
			 "the family has used up its budget of processes (see continuumctl set family_budget)");
	else if (err == -ENOBUFS)
		snprintf(f->why, sizeof(f->why),
			 "too many children of this family or user have ended and were not waited for");
	else if (err == -EDQUOT)
		snprintf(f->why, sizeof(f->why),
			 "too many children of this user have failed to start; try again in some minutes");
	else if (err == -EUSERS)
		snprintf(f->why, sizeof(f->why),
			 "%s has too many processes, or too many of this user", home);
	else if (err == -EROFS)
		snprintf(f->why, sizeof(f->why),
			 "%s cannot save that the protected job has forked; see the log of continuumd",
			 home);
	else
		snprintf(f->why, sizeof(f->why),
			 "cannot reserve children at the home node %s: %s", home,
			 ctm_error_string(err));
	f->reserved = 0;
	if (err == -ENOBUFS || err == -EROFS)
		return -EAGAIN;
	return err == -ETIMEDOUT || err == -ECONNRESET ? -EHOSTUNREACH : err;
}

/* ---- image sinks ---- */

static int sink_record(struct ctm_sink *s, const struct ctm_rec *rec, u32 len)
{
	struct fork_dest *l = container_of(s, struct fork_dest, sink);
	const char *why;
	int err;

	if (READ_ONCE(l->f->cancel))
		return -EINTR;
	if (!l->local) {
		err = ctm_conn_poll(l->c, 0) ? -ECONNABORTED : 0;
		return err ?: ctm_conn_send(l->c, rec, len, rec->type != CTM_REC_END);
	}
	err = ctm_image_buf_record(l->image, rec, len, &why);
	if (err == -EBADMSG)
		dest_failed(l, err, "bad image: record of type %u: %s", rec->type, why);
	return err;
}

static int sink_pages(struct ctm_sink *s, struct bio_vec *bv, unsigned int nr)
{
	struct fork_dest *l = container_of(s, struct fork_dest, sink);
	unsigned int i;
	int err = 0;

	if (!l->local)
		return ctm_conn_send_bvec(l->c, bv, nr, (size_t)nr * PAGE_SIZE, true);
	for (i = 0; i < nr && !err; i++)
		err = ctm_image_buf_bytes(l->image, page_address(bv[i].bv_page), PAGE_SIZE);
	return err;
}

/* ---- distributing the image ---- */

static struct ctm_ho_id dest_handoff_id(struct fork_dest *l)
{
	return (struct ctm_ho_id){
		.gpid = l->f->p->gpid, .epoch = l->f->p->epoch, .attempt = 1,
		.src_boot = ctm_node_boot(), .dst_boot = l->node.boot,
	};
}

static int make_offer(struct dist_fork *f)
{
	struct ctm_life life;
	unsigned int n = 0;
	ssize_t len;

	ctm_expiry_look(f->p, &life);
	if (life.ttl < 2)
		return set_fork_reason(f, -ETIME, "its time to live does not allow children");
	f->offer = kvzalloc(sizeof(*f->offer) + IDENTS_ROOM, GFP_KERNEL_ACCOUNT);
	if (!f->offer)
		return -ENOMEM;
	len = ctm_idents_collect(&f->cap, f->offer->idents, IDENTS_ROOM, &n);
	if (len < 0)
		return set_fork_reason(f, len, "the list of its files could not be made");
	ctm_offer_fill(f->p, f->caller, f->offer);
	f->offer->flags &= ~cpu_to_le32(CTM_ADOPT_TTY);
	f->offer->threads = cpu_to_le32(1);
	f->offer->hops = cpu_to_le32(U32_MAX);	/* the first restore is not a hop */
	f->offer->cpu_ns = 0;
	f->offer->protect_ms = 0;
	f->offer->ttl = cpu_to_le32(life.ttl - 1);
	f->offer->ttl_max = f->offer->ttl;
	f->offer->lease_used_ms = 0;
	f->offer->nidents = cpu_to_le32(n);
	f->offer->ident_bytes = cpu_to_le32(len);
	f->cap.idents = f->offer->idents;
	f->cap.idents_len = len;
	f->cap.nidents = n;
	ctm_clock_offsets(f->caller, &f->mono_ns, &f->boot_ns);
	return 0;
}

static void handle_accept(struct fork_dest *l, const struct ctm_ho_frame *fr)
{
	const struct ctm_ho_accept *a = (const void *)(fr + 1);
	struct dist_fork *f = l->f;
	u64 mono_rx = ktime_get_ns() + f->mono_ns, boot_rx = ktime_get_boottime_ns() + f->boot_ns;
	char why[CTM_REASON_MAX];

	if (l->node.id != ctm_home_of(f->p->gpid) &&
	    ctm_ho_check_clock(a, mono_rx - l->mono_tx, l->node.name, why)) {
		dest_failed(l, -EXDEV, "%s", why);
		return;
	}
	if (le32_to_cpu(a->nidents) != f->cap.nidents) {
		dest_failed(l, -EPROTO, "%s answered for a different number of files",
			    l->node.name);
		return;
	}
	memcpy(l->ident_bits, a->bits, (f->cap.nidents + 7) / 8);
	l->begin.mono_off_ns = cpu_to_le64(ctm_ho_clock_offset(l->mono_tx, le64_to_cpu(a->mono_rx),
							       le64_to_cpu(a->mono_tx), mono_rx));
	l->begin.boot_off_ns = cpu_to_le64(ctm_ho_clock_offset(l->boot_tx, le64_to_cpu(a->boot_rx),
							       le64_to_cpu(a->boot_tx), boot_rx));
}

static void recv_accept(struct fork_dest *l)
{
	struct ctm_ho_frame *fr = ctm_ho_recv(l->c);
	char why[CTM_REASON_MAX];
	int err;

	if (IS_ERR(fr)) {
		dest_failed(l, PTR_ERR(fr), "%s does not answer: %s", l->node.name,
			    ctm_error_string(PTR_ERR(fr)));
		return;
	}
	switch (le16_to_cpu(fr->type)) {
	case CTM_HO_FRAME_ACCEPT:
		handle_accept(l, fr);
		break;
	case CTM_HO_FRAME_REFUSE:
		err = ctm_ho_text_get(fr, why);
		dest_failed(l, -err, "%s", why);
		break;
	default:
		dest_failed(l, -EPROTO, "%s sent an unexpected frame",
			    l->node.name);
	}
	kvfree(fr);
}

static void offer_remote(struct fork_dest *l)
{
	struct dist_fork *f = l->f;
	struct ctm_ho_id id = dest_handoff_id(l);
	char why[CTM_REASON_MAX];
	int err;

	l->c = ctm_conn_open(l->node.id, CTM_CHANNEL_FORK, CONNECT_MS, why);
	if (IS_ERR(l->c)) {
		l->c = NULL;
		dest_failed(l, -EHOSTUNREACH, "%s: %s", l->node.name, why);
		return;
	}
	ctm_conn_set_timeout(l->c, IO_MS);
	l->mono_tx = ktime_get_ns() + f->mono_ns;
	l->boot_tx = ktime_get_boottime_ns() + f->boot_ns;
	f->offer->mono_ns = cpu_to_le64(l->mono_tx);
	f->offer->boot_ns = cpu_to_le64(l->boot_tx);
	err = ctm_ho_send(l->c, CTM_HO_FRAME_OFFER, &id, f->offer, sizeof(*f->offer),
			  f->offer->idents, f->cap.idents_len);
	if (!err)
		err = ctm_ho_send(l->c, CTM_HO_FRAME_CHILDREN, &id, l->list,
				  struct_size(l->list, child, l->n), NULL, 0);
	if (err)
		dest_failed(l, err, "the connection to %s broke: %s", l->node.name,
			    ctm_error_string(err));
	else
		recv_accept(l);
}

static void offer_local(struct fork_dest *l)
{
	char why[CTM_REASON_MAX] = "";
	int err = ctm_dest_validate(l->f->offer, l->n, why);

	if (err) {
		dest_failed(l, err, "%s", why);
		return;
	}
	l->image = ctm_image_buf_new(task_uid(l->f->caller));
	if (IS_ERR(l->image)) {
		err = PTR_ERR(l->image);
		l->image = NULL;
		dest_failed(l, err,
			    err == -EDQUOT ?
			    "the user has too many images in memory on this node" :
			    "out of memory");
	}
	memset(l->ident_bits, 0xff, BITS_TO_LONGS(l->f->cap.nidents + 1) * sizeof(long));
	l->begin.mono_off_ns = cpu_to_le64(l->f->mono_ns);
	l->begin.boot_off_ns = cpu_to_le64(l->f->boot_ns);
}

static void send_offer(struct fork_dest *l)
{
	if (l->err || !l->n)
		return;
	l->sink.record = sink_record;
	l->sink.pages = sink_pages;
	l->ident_bits = kvcalloc(BITS_TO_LONGS(l->f->cap.nidents + 1), sizeof(long),
				 GFP_KERNEL_ACCOUNT);
	if (!l->ident_bits)
		dest_failed(l, -ENOMEM, "out of memory");
	else if (l->local)
		offer_local(l);
	else
		offer_remote(l);
}

static void send_image(struct fork_dest *l)
{
	struct dist_fork *f = l->f;
	struct ctm_ho_id id = dest_handoff_id(l);
	char why[CTM_REASON_MAX] = "";
	int err = 0;

	rcu_read_lock();
	l->begin.leader = cpu_to_le32(task_pid_nr_ns(f->caller, task_active_pid_ns(f->caller)));
	rcu_read_unlock();
	l->begin.hole = cpu_to_le64(f->cap.hole);
	l->begin.hole_len = cpu_to_le64(f->cap.hole_len);
	if (!l->local)
		err = ctm_ho_send(l->c, CTM_HO_FRAME_BEGIN, &id, &l->begin, sizeof(l->begin), NULL,
				  0);
	if (!err) {
		f->cap.sink = &l->sink;
		f->cap.ident_bits = l->ident_bits;
		f->cap.why = why;
		err = ctm_dump_process(&f->cap);
		ctm_dump_done(&f->cap);
	}
	if (!err)
		return;
	if (!why[0])
		snprintf(why, sizeof(why), "%s: the image could not be sent: %s",
			 l->node.name, ctm_error_string(err));
	dest_failed(l, err, "%s", why);
	if (!l->local && err != -ECONNABORTED)
		ctm_ho_send_break(l->c, why);
}

/* Wait until the node has the whole image. After that, no page of the process is in flight. */
static void await_stored(struct fork_dest *l)
{
	struct ctm_ho_frame *fr;
	char why[CTM_REASON_MAX];
	int err;

	if (l->err || !l->c)
		return;
	ctm_conn_set_timeout(l->c, STORE_MS);
	fr = ctm_ho_recv(l->c);
	ctm_conn_set_timeout(l->c, IO_MS);
	if (IS_ERR(fr)) {
		dest_failed(l, PTR_ERR(fr), "the connection to %s broke: %s", l->node.name,
			    ctm_error_string(PTR_ERR(fr)));
		return;
	}
	if (le16_to_cpu(fr->type) == CTM_HO_FRAME_ABORT) {
		err = ctm_ho_text_get(fr, why);
		dest_failed(l, -err, "%s: %s", l->node.name, why);
	} else if (le16_to_cpu(fr->type) != CTM_HO_FRAME_READY) {
		dest_failed(l, -EPROTO, "%s sent an unexpected frame",
			    l->node.name);
	}
	kvfree(fr);
}

static int send_images(struct dist_fork *f)
{
	char why[CTM_REASON_MAX] = "";
	u32 i;
	int err;

	f->cap.why = why;
	err = ctm_dump_hole(&f->cap);
	if (err)
		return set_fork_reason(f, err, why);
	for (i = 0; i < f->nplaces; i++)
		if (!f->place[i].err && f->place[i].n)
			send_image(&f->place[i]);
	for (i = 0; i < f->nplaces; i++)
		await_stored(&f->place[i]);
	return 0;
}

static int distribute_image(struct dist_fork *f)
{
	char why[CTM_REASON_MAX] = "";
	u32 i;
	int err = make_offer(f);

	if (!err)
		err = reserve_gpids(f);
	if (err)
		return err;
	for (i = 0; i < f->nplaces; i++)
		send_offer(&f->place[i]);
	if (f->cap.self)
		return send_images(f);
	err = ctm_freeze_around(f->p, f->caller, FREEZE_MS, why);
	if (err)
		return set_fork_reason(f, err, why);
	err = send_images(f);
	ctm_thaw_around(f->p);
	return err;
}

/* ---- reports ---- */

static void record_report(struct fork_dest *l, u64 gpid, int err, const char *why)
{
	struct dist_fork *f = l->f;
	u64 k = gpid - f->first;

	if (k >= f->reserved)
		return;
	if (err)
		child_failed(f, f->by_seq[k], err, why);
	mutex_lock(&f->lock);
	if (!err)
		f->child[f->by_seq[k]].gpid = gpid;
	l->reported++;
	l->heard = jiffies;
	mutex_unlock(&f->lock);
}

static void local_report(void *arg, u64 gpid, int err, const char *why)
{
	record_report(arg, gpid, err, why);
}

static void recv_report(struct fork_dest *l)
{
	struct ctm_ho_frame *fr = ctm_ho_recv(l->c);
	char why[CTM_REASON_MAX];
	struct ctm_ho_id id;
	int err;

	if (IS_ERR(fr)) {
		dest_failed(l, -ECONNRESET, "the connection to %s broke: %s", l->node.name,
			    ctm_error_string(PTR_ERR(fr)));
		return;
	}
	ctm_ho_frame_id(fr, &id);
	switch (le16_to_cpu(fr->type)) {
	case CTM_HO_FRAME_STARTED:
		record_report(l, id.gpid, 0, NULL);
		break;
	case CTM_HO_FRAME_ABORT:
		err = ctm_ho_text_get(fr, why);
		if (id.gpid == l->f->p->gpid)
			dest_failed(l, -err, "%s: %s", l->node.name, why);
		else
			record_report(l, id.gpid, -err, why);
		break;
	default:
		dest_failed(l, -EPROTO, "%s sent an unexpected frame", l->node.name);
	}
	kvfree(fr);
}

/* Process the pending reports of @l. Returns true if more are expected. */
static bool poll_reports(struct fork_dest *l, unsigned int ms)
{
	int ready = 1;

	if (l->err || !l->n || READ_ONCE(l->reported) >= l->n)
		return false;
	if (l->local)
		return l->batch;
	while (ready > 0 && !l->err && l->reported < l->n) {
		ready = ctm_conn_poll(l->c, ms);
		ms = 0;
		if (ready > 0)
			recv_report(l);
	}
	if (ready < 0)
		dest_failed(l, ready, "the connection to %s broke: %s", l->node.name,
			    ctm_error_string(ready));
	if (time_after(jiffies, l->heard + msecs_to_jiffies(QUIET_MS)))
		dest_failed(l, -ETIMEDOUT, "%s stopped reporting on its children", l->node.name);
	return !l->err && l->reported < l->n;
}

static void restore_local_children(struct fork_dest *l)
{
	if (!l->local || l->err || !l->n)
		return;
	l->batch = ctm_fork_batch_begin(l->image, l->f->offer, &l->begin, l->f->p->gpid,
					ctm_node_id(),
					ctm_node_boot(), l->f->index_at, l->list->child, l->n,
					local_report, l);
	if (IS_ERR(l->batch)) {
		dest_failed(l, PTR_ERR(l->batch), "out of memory");
		l->batch = NULL;
	}
}

static void collect_reports(struct dist_fork *f)
{
	unsigned int more;
	u32 i;

	for (i = 0; i < f->nplaces; i++)
		restore_local_children(&f->place[i]);
	for (i = 0; i < f->nplaces; i++)
		f->place[i].heard = jiffies;
	do {
		more = 0;
		for (i = 0; i < f->nplaces; i++) {
			struct fork_dest *l = &f->place[i];

			if (l->batch && (READ_ONCE(f->cancel) || !ctm_node_is_up()))
				ctm_fork_batch_stop(l->batch);
			if (l->batch && ctm_fork_batch_over(l->batch, POLL_MS)) {
				ctm_fork_batch_end(l->batch);
				l->batch = NULL;
			}
			more += poll_reports(l, POLL_MS);
		}
	} while (more && ctm_node_is_up() && !READ_ONCE(f->cancel));
	for (i = 0; i < f->nplaces; i++)
		if (f->place[i].batch) {
			ctm_fork_batch_stop(f->place[i].batch);
			ctm_fork_batch_end(f->place[i].batch);
			f->place[i].batch = NULL;
		}
}

/* ---- closing the fork ---- */

/* Give an error to a child that was not created, unless a report already did. */
static void fail_unreported_child(struct dist_fork *f, u32 i, struct fork_dest *l)
{
	f->child[i].gpid = 0;
	if (f->child[i].error)
		return;
	if (l && l->err)
		child_failed(f, i, l->err, l->why);
	else
		child_failed(f, i, -ECANCELED, f->why[0] ? f->why : "the fork was cancelled");
}

/*
 * The home node decides which children exist, so retry until it answers. Give up if it has
 * restarted, because it has then forgotten the fork, if this node goes down, or at the deadline.
 * The home node cancels the unstarted children of a node that it has declared dead.
 */
static int close_at_home(struct dist_fork *f, unsigned long *made)
{
	unsigned long deadline = jiffies + CTM_FORK_RETRY;
	int err;

	for (;;) {
		err = ctm_fork_close(f->p->gpid, f->first, f->reserved, made);
		if (!err || !ctm_node_is_up() || ctm_fork_home_boot(f->p->gpid) != f->home_boot)
			return err;
		if (time_after(jiffies, deadline)) {
			strscpy(f->why,
				"the home node does not answer; unreported children may exist",
				sizeof(f->why));
			return err;
		}
		msleep(CLOSE_RETRY_MS);
	}
}

static void close_fork(struct dist_fork *f)
{
	unsigned long *made = kvcalloc(BITS_TO_LONGS(CTM_FORK_MAX), sizeof(long),
				       GFP_KERNEL | __GFP_NOFAIL);
	bool known;
	u32 i, k, c;

	if (!f->reserved)
		goto out;
	known = !close_at_home(f, made);
	for (i = 0; i < f->nplaces; i++) {
		struct fork_dest *l = &f->place[i];

		for (k = 0; k < l->n; k++) {
			c = le32_to_cpu(l->list->child[k].index);
			/* The home node may have forgotten a child that ran and was waited for. */
			if (f->child[c].gpid || (known && test_bit(f->seq[c], made))) {
				f->child[c].gpid = f->first + f->seq[c];
				f->child[c].error = 0;
				f->made++;
				ctm_count(CTM_CNT_FORKED_OUT);
			} else {
				fail_unreported_child(f, c, l);
			}
		}
	}
	/* A home that has crashed may not know whose they are, and a wait would miss them. */
	if (f->made && (!known || ctm_fork_home_boot(f->p->gpid) != f->home_boot))
		ctm_process_harmed(f->p);
out:
	kvfree(made);
}

/* The children hold the shared files now. Without op_lock, this could take those of a migration. */
static void drop_exports(struct dist_fork *f)
{
	struct ctm_process *p = f->p;

	lockdep_assert_held(&p->op_lock);
	if (f->reserved && ctm_process_is_home(p) && p->here && !p->committed)
		ctm_rfiles_here(p);
}

/* Give @err to every child that has no error yet. */
static void fail_all_children(struct dist_fork *f, int err)
{
	u32 i;

	for (i = 0; i < f->count; i++)
		if (!f->child[i].error)
			f->child[i].error = -err;
}

static void fork_work(struct work_struct *work)
{
	struct dist_fork *f = container_of(work, struct dist_fork, work);
	int err;

	if (f->shipped_by_worker) {
		f->ship_err = distribute_image(f);
		complete_all(&f->shipped);
	}
	err = f->ship_err;
	if (!err)
		collect_reports(f);
	if (err)
		/* Fallback reason. */
		fail_all_children(f, set_fork_reason(f, err, "the fork was cancelled"));
	close_fork(f);
	if (xchg(&f->one_has_left, 1) && ctm_mutex_lock(&f->p->op_lock, EXPORTS_MS)) {
		drop_exports(f);
		mutex_unlock(&f->p->op_lock);
	}
	complete_all(&f->done);
	fork_put(f);
}

/* ---- the ioctl ---- */

/* Check for anything that prevents the fork, before any work is done. */
static int check_forkable(struct dist_fork *f)
{
	struct ctm_explain_ctx x = {
		.p = f->p, .leader = f->caller, .at_home = ctm_process_is_home(f->p),
		.frozen = f->cap.self, .fork = true, .room = CTM_REASON_MAX,
	};
	int err;

	x.buf = f->cap.buf;
	err = x.frozen ? ctm_explain_frozen(&x) : ctm_explain_process(&x);
	/* A thread in a system call can make a file look shared. The dump rechecks when frozen. */
	if (!err && x.blockers && !(x.unsure && !f->cap.self))
		err = set_fork_reason(f, -EOPNOTSUPP, x.first);
	return err;
}

static struct dist_fork *fork_new(struct ctm_process *p, const struct ctm_dist_fork *arg)
{
	struct dist_fork *f = kzalloc(sizeof(*f), GFP_KERNEL_ACCOUNT);

	if (!f || !ctm_slot_take(&forks, &f->slot, 0, from_kuid(&init_user_ns, current_uid()))) {
		kfree(f);
		return NULL;
	}
	kref_init(&f->ref);
	ctm_process_get(p);
	f->p = p;
	get_task_struct(current);
	f->caller = current;
	mutex_init(&f->lock);
	init_completion(&f->shipped);
	init_completion(&f->done);
	INIT_WORK(&f->work, fork_work);
	f->count = arg->count;
	f->why_of = U32_MAX;
	f->child = kvcalloc(f->count, sizeof(*f->child), GFP_KERNEL_ACCOUNT);
	f->seq = kvcalloc(f->count, sizeof(*f->seq), GFP_KERNEL_ACCOUNT);
	f->by_seq = kvcalloc(f->count, sizeof(*f->by_seq), GFP_KERNEL_ACCOUNT);
	f->cap.buf = kvmalloc(CTM_REC_MAX, GFP_KERNEL_ACCOUNT);
	f->cap.p = p;
	f->cap.fork = true;
	f->cap.self = thread_group_empty(current);
	f->cap.leader = current;
	f->cap.tasks = &f->caller;
	f->cap.ntasks = 1;
	if (f->child && f->seq && f->by_seq && f->cap.buf)
		return f;
	fork_put(f);
	return NULL;
}

static int prepare_fork(struct dist_fork *f, const struct ctm_dist_fork *arg)
{
	int err = arg->nnodes ? read_named_dests(f, arg) : choose_dests(f);

	if (!err)
		err = assign_children(f, arg->nnodes);
	if (!err)
		err = check_forkable(f);
	return err;
}

/* Run the fork and wait for it. The caller holds p->op_lock. */
static int run_fork(struct dist_fork *f)
{
	int err = 0;

	kref_get(&f->ref);		/* for the work item */
	f->shipped_by_worker = !f->cap.self;
	if (f->cap.self)
		err = f->ship_err = distribute_image(f);
	if (err && !f->reserved) {
		fork_put(f);
		return err;
	}
	queue_work(workers, &f->work);
	if (f->shipped_by_worker && wait_for_completion_killable(&f->shipped)) {
		WRITE_ONCE(f->cancel, true);
		wait_for_completion(&f->shipped);
	}
	if (wait_for_completion_killable(&f->done)) {
		WRITE_ONCE(f->cancel, true);
		if (!xchg(&f->one_has_left, 1))
			return -EINTR;
		err = -EINTR;
	}
	drop_exports(f);
	return err;
}

static int wait_for_arrival(struct ctm_process *p, char *why)
{
	if (READ_ONCE(p->arriving) && wait_event_killable_timeout(p->wait, !READ_ONCE(p->arriving),
								  msecs_to_jiffies(ARRIVAL_MS)) < 0)
		return -EINTR;
	if (!p->here || READ_ONCE(p->arriving)) {
		strscpy(why, "its last migration has not finished; try again", CTM_REASON_MAX);
		return -EBUSY;
	}
	return 0;
}

static int fork_process(struct ctm_process *p, struct ctm_dist_fork *arg, u64 index_at,
			int *reserve_err)
{
	struct dist_fork *f = fork_new(p, arg);
	int err;

	if (!f) {
		strscpy(arg->reason,
			"too many forks are under way on this node, or it is out of memory",
			sizeof(arg->reason));
		return -EAGAIN;
	}
	f->index_at = index_at;
	/* Check first that the result array is writable, so that no child goes unreported. */
	err = copy_to_user(u64_to_user_ptr(arg->children), f->child, f->count * sizeof(*f->child)) ?
	      -EFAULT : prepare_fork(f, arg);
	if (!err) {
		err = ctm_op_wait(p);
		if (!err) {
			err = wait_for_arrival(p, f->why) ?: ctm_journal_note_job() ?: run_fork(f);
			mutex_unlock(&p->op_lock);
		}
	}
	if (err)
		fail_all_children(f, err);
	if (err != -EINTR && copy_to_user(u64_to_user_ptr(arg->children), f->child,
					  f->count * sizeof(*f->child)))
		err = -EFAULT;
	*reserve_err = f->reserve_err;
	arg->made = f->made;
	strscpy(arg->reason, f->made == f->count ? "" : f->why, sizeof(arg->reason));
	if (!err && !f->made)
		err = -(int)f->child[0].error;
	if (!err)
		err = f->made;
	fork_put(f);
	return err;
}

static int try_fork(struct ctm_process *p, struct ctm_dist_fork *arg, u64 index_at, int *home_err)
{
	struct ctm_peer_info home;
	int err;

	*home_err = 0;
	if (ctm_peer_by_id(ctm_home_of(p->gpid), &home) || home.state == CTM_PEER_DEAD ||
	    home.state == CTM_PEER_LEFT) {
		strscpy(arg->reason, "its home does not answer", sizeof(arg->reason));
		arg->made = 0;
		*home_err = -EHOSTUNREACH;
		return *home_err;
	}
	/* Interruptible: the lock holder must freeze threads that wait here. */
	if (mutex_lock_interruptible(&p->fork_lock))
		return -ERESTARTSYS;
	err = fork_process(p, arg, index_at, home_err);
	mutex_unlock(&p->fork_lock);
	return err;
}

int ctm_dist_fork(struct ctm_dist_fork *arg, u64 index_at)
{
	struct ctm_process *p;
	int err, home_err;

	if (!arg->count || arg->count > CTM_FORK_MAX || arg->nnodes > CTM_FORK_NODES_MAX) {
		snprintf(arg->reason, sizeof(arg->reason),
			 "a fork needs 1 to %u children, on up to %u nodes",
			 CTM_FORK_MAX, CTM_FORK_NODES_MAX);
		return -EINVAL;
	}
	if (!ctm_node_is_up())
		return -ENETDOWN;
	p = ctm_process_of_task(current);
	if (!p) {
		strscpy(arg->reason,
			"the caller is not a Continuum process; start it with continuumctl run",
			sizeof(arg->reason));
		return -ESRCH;
	}
	/* No child exists before RESERVE is answered, so the whole fork can be repeated. */
	do
		err = try_fork(p, arg, index_at, &home_err);
	while (ctm_await_home(p, &home_err));
	if (home_err == -ERESTARTSYS)
		err = home_err;
	/* Only the home can keep a pipe or a lock for the children. */
	if (err == -EOPNOTSUPP && !ctm_process_is_home(p) && !ctm_is_rehomed(p->gpid) &&
	    !ctm_recall_excused(p))
		err = ctm_recall_if_movable(p, "forks with something that its host cannot share");
	ctm_process_put(p);
	return err;
}

int ctm_fork_init(void)
{
	int err;

	workers = alloc_workqueue("ctm_fork", WQ_UNBOUND, FORKS_MAX);
	if (!workers)
		return -ENOMEM;
	err = ctm_fork_home_init();
	if (err)
		goto err_workers;
	err = ctm_fork_batch_init();
	if (err)
		goto err_home;
	return 0;

err_home:
	ctm_fork_home_exit();
err_workers:
	destroy_workqueue(workers);
	return err;
}

void ctm_fork_exit(void)
{
	destroy_workqueue(workers);	/* waits for running forks */
	ctm_fork_batch_exit();
	ctm_fork_home_exit();
}
