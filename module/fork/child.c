// SPDX-License-Identifier: GPL-2.0
/*
 * Distributed fork: the destination's side.
 *
 * The image is received once into an image buffer. A few workers then restore one child after
 * another from it (migrate/dest.c). The home node decides whether each may run (fork/home.c).
 */
#include <linux/delay.h>
#include <linux/mm.h>
#include <linux/slab.h>
#include <linux/workqueue.h>

#include "base/quota.h"
#include "dump/dump.h"
#include "fork/internal.h"
#include "migrate/dest.h"
#include "migrate/frame.h"
#include "net/peers.h"
#include "remote/file.h"

#define IO_MS		30000
#define BEGIN_MS	600000	/* long: the parent may send images to other nodes first */
#define LOOK_MS		500
#define START_RETRY_MS	300
#define WORKERS		8u	/* most concurrent restores for one fork */
#define WORKERS_MAX	64	/* most concurrent restores for all forks; one user gets half */
#define SLOT_RETRY_MS	20
#define PIECE		(256u << 10)

struct restore_worker {
	struct delayed_work work;
	struct ctm_slot slot;
	struct ctm_fork_batch *f;
};

struct ctm_fork_batch {
	struct ctm_restore_batch order;
	struct ctm_ho_offer offer;
	struct ctm_ho_begin begin;
	u64 home_boot;
	struct ctm_rfiles_known *files;
	ctm_fork_report report;
	void *arg;
	bool stop;
	atomic_t next;			/* index of the next child to restore */
	atomic_t working;
	wait_queue_head_t wait;		/* woken when working reaches 0 */
	struct restore_worker worker[WORKERS];
	u32 n;
	struct ctm_ho_child child[];
};

static struct workqueue_struct *restore_wq;
static CTM_DEFINE_POOL(restores, WORKERS_MAX, WORKERS_MAX);

/* ---- children ---- */

static bool fork_is_wanted(const struct ctm_restore_batch *o)
{
	const struct ctm_fork_batch *f = container_of(o, struct ctm_fork_batch, order);

	return !READ_ONCE(f->stop);
}

/*
 * The home node may have granted a START whose reply was lost. Retry until it answers, unless it
 * has restarted and forgotten the child. After the deadline, the outcome stays unknown.
 */
static int may_start(const struct ctm_restore_batch *o, u64 gpid)
{
	const struct ctm_fork_batch *f = container_of(o, struct ctm_fork_batch, order);
	unsigned long deadline = jiffies + CTM_FORK_RETRY;
	struct ctm_peer_info home;
	int err;

	if (READ_ONCE(f->stop))
		return -ECANCELED;
	/* Nothing was requested yet, so nothing was granted. Fail now and free the worker. */
	if (!ctm_peer_by_id(ctm_home_of(gpid), &home) && home.state == CTM_PEER_DEAD)
		return -EHOSTUNREACH;
	for (;;) {
		err = ctm_fork_start(gpid);
		if (!err || err == -ECANCELED || err == -EOPNOTSUPP)
			return err;
		if (!ctm_node_is_up())
			return -ENETDOWN;
		if (ctm_fork_home_boot(gpid) != f->home_boot)
			return -EHOSTUNREACH;
		if (time_after(jiffies, deadline))
			return -ETIME;
		msleep(START_RETRY_MS);
	}
}

static void restore_child(struct ctm_fork_batch *f, const struct ctm_ho_child *c)
{
	char why[CTM_REASON_MAX] = "";
	u64 gpid = le64_to_cpu(c->gpid);
	int err = -ECANCELED;

	if (fork_is_wanted(&f->order))
		err = ctm_dest_child(&f->order, gpid, le32_to_cpu(c->index), why);
	f->report(f->arg, gpid, err, why);
}

static void restore_work(struct work_struct *work)
{
	struct restore_worker *w = container_of(to_delayed_work(work), struct restore_worker, work);
	struct ctm_fork_batch *f = w->f;
	unsigned int i;

	/*
	 * A user can stall a restore. One who is over the quota waits without occupying a worker.
	 */
	if (fork_is_wanted(&f->order) && atomic_read(&f->next) < f->n &&
	    !ctm_slot_take(&restores, &w->slot, 0, le32_to_cpu(f->offer.uid))) {
		queue_delayed_work(restore_wq, &w->work, msecs_to_jiffies(SLOT_RETRY_MS));
		return;
	}
	while ((i = atomic_inc_return(&f->next) - 1) < f->n)
		restore_child(f, &f->child[i]);
	ctm_slot_put(&w->slot);
	if (!atomic_dec_and_test(&f->working))
		return;
	ctm_restore_batch_close(&f->order);
	wake_up_all(&f->wait);
}

/* More workers than CPUs help a little, because some wait for the home node or a keeper. */
static unsigned int workers_for(u32 children)
{
	return min(children, clamp(2 * num_online_cpus() + 1, 3u, WORKERS));
}

struct ctm_fork_batch *ctm_fork_batch_begin(struct ctm_image_buf *image,
					    const struct ctm_ho_offer *o,
					    const struct ctm_ho_begin *b, u64 parent, u32 source,
					    u64 source_boot, u64 index_at,
					    const struct ctm_ho_child *children, u32 n,
					    ctm_fork_report report, void *arg)
{
	struct ctm_fork_batch *f = kvzalloc(struct_size(f, child, n), GFP_KERNEL_ACCOUNT);
	unsigned int i, workers = workers_for(n);

	if (!f)
		return ERR_PTR(-ENOMEM);
	ctm_image_buf_get(image);
	f->offer = *o;
	f->begin = *b;
	f->order = (struct ctm_restore_batch){
		.image = image, .offer = &f->offer, .begin = &f->begin, .parent = parent,
		.source = source, .source_boot = source_boot, .index_at = index_at,
		.may_start = may_start, .wanted = fork_is_wanted,
	};
	ctm_idents_cwd(o->idents, le32_to_cpu(o->ident_bytes), f->order.cwd);
	f->home_boot = ctm_fork_home_boot(parent);
	f->files = ctm_rfiles_ask(parent);
	f->order.files = f->files;
	f->report = report;
	f->arg = arg;
	f->n = n;
	memcpy(f->child, children, n * sizeof(*children));
	ctm_restore_batch_open(&f->order);
	init_waitqueue_head(&f->wait);
	atomic_set(&f->working, workers);
	for (i = 0; i < workers; i++) {
		f->worker[i].f = f;
		INIT_DELAYED_WORK(&f->worker[i].work, restore_work);
		queue_delayed_work(restore_wq, &f->worker[i].work, 0);
	}
	return f;
}

void ctm_fork_batch_stop(struct ctm_fork_batch *f)
{
	WRITE_ONCE(f->stop, true);
}

bool ctm_fork_batch_over(struct ctm_fork_batch *f, unsigned int ms)
{
	return wait_event_timeout(f->wait, !atomic_read(&f->working), msecs_to_jiffies(ms));
}

void ctm_fork_batch_end(struct ctm_fork_batch *f)
{
	unsigned int i;

	wait_event(f->wait, !atomic_read(&f->working));
	for (i = 0; i < WORKERS && f->worker[i].f; i++)
		flush_delayed_work(&f->worker[i].work);
	ctm_image_buf_put(f->order.image);
	kvfree(f->files);
	kvfree(f);
}

/* ---- forks from other nodes ---- */

/* The state of one CTM_CHANNEL_FORK connection. Its server thread owns it. */
struct remote_fork {
	struct ctm_conn *c;
	struct ctm_ho_id id;		/* identifies the parent */
	struct ctm_ho_frame *offer, *children, *begin;
	struct ctm_image_buf *image;
	struct mutex send;		/* serializes reports */
	bool broken;			/* sending a report has failed */
};

static const struct ctm_ho_offer *offer_of(const struct remote_fork *g)
{
	return (const void *)(g->offer + 1);
}

static const struct ctm_ho_children *children_of(const struct remote_fork *g)
{
	return (const void *)(g->children + 1);
}

static struct ctm_ho_frame *expect_frame(struct remote_fork *g, enum ctm_ho_frame_type type)
{
	struct ctm_ho_frame *f = ctm_ho_recv(g->c);
	struct ctm_ho_id id;

	if (IS_ERR(f))
		return NULL;
	ctm_ho_frame_id(f, &id);
	if (le16_to_cpu(f->type) == type &&
	    (type == CTM_HO_FRAME_OFFER || ctm_ho_id_equal(&id, &g->id)))
		return f;
	kvfree(f);
	return NULL;
}

static int admit_fork(struct remote_fork *g)
{
	char why[CTM_REASON_MAX] = "";
	u64 mono_rx, boot_rx;
	int err = 0;

	g->offer = expect_frame(g, CTM_HO_FRAME_OFFER);
	if (!g->offer)
		return -EPROTO;
	mono_rx = ktime_get_ns();
	boot_rx = ktime_get_boottime_ns();
	ctm_ho_frame_id(g->offer, &g->id);
	g->children = expect_frame(g, CTM_HO_FRAME_CHILDREN);
	if (!g->children)
		return -EPROTO;
	if (g->id.src_boot != ctm_conn_peer_boot(g->c) || g->id.dst_boot != ctm_node_boot())
		err = -ESTALE;
	if (!err)
		err = ctm_dest_validate(offer_of(g), le32_to_cpu(children_of(g)->count), why);
	if (!err)
		err = ctm_dest_accept(g->c, &g->id, offer_of(g), mono_rx, boot_rx, why);
	if (err) {
		ctm_count(CTM_CNT_HANDOFF_REFUSED);
		ctm_ho_send_text(g->c, CTM_HO_FRAME_REFUSE, &g->id, -err, why[0] ? why : "refused");
	}
	return err;
}

static int recv_pages(struct remote_fork *g, const struct ctm_rec_pages *r, void *buf)
{
	u64 left = (u64)r->count * CTM_PAGE;
	int err = 0;

	while (left && !err) {
		size_t n = min_t(u64, left, PIECE);

		err = ctm_conn_recv(g->c, buf, n);
		if (!err)
			err = ctm_image_buf_bytes(g->image, buf, n);
		left -= n;
	}
	return err;
}

static int recv_record(struct remote_fork *g, struct ctm_rec *rec, void *pages, const char **why)
{
	struct ctm_rec_pages head;
	int err = ctm_conn_recv(g->c, rec, sizeof(*rec));

	*why = "the image was not received";
	if (err)
		return err;
	if (rec->len > CTM_REC_MAX - sizeof(*rec)) {
		*why = "bad image: longer than any record";
		return -EBADMSG;
	}
	if (rec->len)
		err = ctm_conn_recv(g->c, rec + 1, rec->len);
	if (err)
		return err;
	if (rec->type == CTM_REC_ABORT)
		return -ECANCELED;
	if (rec->type == CTM_REC_TREE) {	/* a fork copies only the calling process */
		*why = "bad image: several processes";
		return -EBADMSG;
	}
	err = ctm_image_buf_record(g->image, rec, sizeof(*rec) + rec->len, why);
	if (err == -EBADMSG)
		ctm_count(CTM_CNT_BAD_IMAGE);
	if (err == -ENOSPC)
		*why = "no room for the image";
	if (err || rec->type != CTM_REC_PAGES)
		return err;
	memcpy(&head, rec + 1, sizeof(head));
	return recv_pages(g, &head, pages);
}

static int recv_image(struct remote_fork *g)
{
	const char *why = "out of memory";
	void *rec = kvmalloc(CTM_REC_MAX, GFP_KERNEL_ACCOUNT);
	void *pages = kvmalloc(PIECE, GFP_KERNEL_ACCOUNT);
	int err = rec && pages ? 0 : -ENOMEM;

	g->image = err ? NULL :
		   ctm_image_buf_new(make_kuid(&init_user_ns, le32_to_cpu(offer_of(g)->uid)));
	if (IS_ERR_OR_NULL(g->image)) {
		err = g->image ? PTR_ERR(g->image) : -ENOMEM;
		g->image = NULL;
	}
	if (err == -EDQUOT)
		why = "the user has too many images in memory on that node";
	while (!err && !ctm_image_buf_whole(g->image))
		err = recv_record(g, rec, pages, &why);
	kvfree(pages);
	kvfree(rec);
	if (err)
		ctm_ho_send_text(g->c, CTM_HO_FRAME_ABORT, &g->id, -err, why);
	return err;
}

static void send_report(void *arg, u64 gpid, int err, const char *why)
{
	struct remote_fork *g = arg;
	struct ctm_ho_id id = g->id;

	id.gpid = gpid;
	mutex_lock(&g->send);
	if (!g->broken)
		err = err ? ctm_ho_send_text(g->c, CTM_HO_FRAME_ABORT, &id, -err,
					     why[0] ? why : "failed") :
		      ctm_ho_send(g->c, CTM_HO_FRAME_STARTED, &id, NULL, 0, NULL, 0);
	g->broken |= err;
	mutex_unlock(&g->send);
}

static void restore_children(struct remote_fork *g)
{
	const struct ctm_ho_children *l = children_of(g);
	struct ctm_fork_batch *f;

	f = ctm_fork_batch_begin(g->image, offer_of(g), (const void *)(g->begin + 1), g->id.gpid,
				 ctm_conn_peer(g->c), g->id.src_boot, le64_to_cpu(l->index_at),
				 l->child, le32_to_cpu(l->count), send_report, g);
	if (IS_ERR(f)) {
		ctm_ho_send_text(g->c, CTM_HO_FRAME_ABORT, &g->id, -PTR_ERR(f), "out of memory");
		return;
	}
	/* The parent's node sends nothing more. It closes the connection to cancel. */
	while (!ctm_fork_batch_over(f, LOOK_MS))
		if (ctm_conn_poll(g->c, 0) || READ_ONCE(g->broken))
			ctm_fork_batch_stop(f);
	ctm_fork_batch_end(f);
}

static void serve_fork(struct ctm_conn *c)
{
	struct remote_fork g = { .c = c };

	mutex_init(&g.send);
	ctm_conn_set_timeout(c, IO_MS);
	if (admit_fork(&g) || ctm_conn_read_ahead(c))
		goto out;
	ctm_conn_set_timeout(c, BEGIN_MS);
	g.begin = expect_frame(&g, CTM_HO_FRAME_BEGIN);
	ctm_conn_set_timeout(c, IO_MS);
	if (!g.begin || recv_image(&g))
		goto out;
	/* READY tells the parent that its pages have arrived and that it may change them again. */
	if (!ctm_ho_send(c, CTM_HO_FRAME_READY, &g.id, NULL, 0, NULL, 0))
		restore_children(&g);
out:
	ctm_image_buf_put(g.image);
	kvfree(g.begin);
	kvfree(g.children);
	kvfree(g.offer);
}

int ctm_fork_batch_init(void)
{
	restore_wq = alloc_workqueue("ctm_fork_batch", WQ_UNBOUND | WQ_HIGHPRI, 2 * WORKERS_MAX);
	if (!restore_wq)
		return -ENOMEM;
	ctm_channel_serve(CTM_CHANNEL_FORK, serve_fork);
	return 0;
}

void ctm_fork_batch_exit(void)
{
	ctm_channel_serve(CTM_CHANNEL_FORK, NULL);
	destroy_workqueue(restore_wq);
}
