// SPDX-License-Identifier: GPL-2.0
/*
 * Remote files on the home node: pending operations and connections from hosts.
 *
 * An operation is performed once, however often its OP frame arrives. It stays in rf->ops with its
 * result until the host acknowledges the result. It is QUEUED until a thread of the deputy takes
 * it, RUNNING in that thread, and PARKED on its file while the file is not ready. A read that waits
 * for hours therefore occupies no thread, and a CANCEL always has a definite outcome.
 *
 * Operations belong to an epoch. A HELLO with a later epoch drops them. That is safe because a
 * process can be frozen, and so migrate, only when none of its operations is undecided.
 *
 * Results are sent and operations are freed under rf->send. An ACK therefore finds only results
 * that were sent, and no result is freed while it is being sent.
 */
#include <linux/delay.h>
#include <linux/mm.h>
#include <linux/module.h>
#include <linux/poll.h>
#include <linux/sched/mm.h>
#include <linux/slab.h>

#include "base/fs_kind.h"
#include "compat/compat.h"
#include "remote/file_internal.h"
#include "remote/pipe_close.h"
#include "remote/sock.h"

#define TRY_MS		500u		/* for a stopped deputy, before a call is interrupted */
#define RETRY_MIN_MS	5u	/* first interval of timer retries */
#define RETRY_MAX_MS	40u	/* the interval doubles up to this */
#define PAUSE_MS	5000u	/* a pause waits this long for operations, and then for hosts */
#define PAUSE_DISK_MS	40000	/* more, for calls that wait for a disk */
#define PAUSE_LOOK_MS	20u

/* ---- operations ---- */

static void queue_op(struct ctm_rfiles *rf, struct ctm_hop *op, bool first)
{
	lockdep_assert_held(&rf->lock);
	op->state = CTM_HOP_QUEUED;
	if (first)
		list_add(&op->link, &rf->queue);
	else
		list_add_tail(&op->link, &rf->queue);
	rf->nqueue++;
}

void ctm_hfile_unpark(struct ctm_hfile *hf)
{
	struct ctm_rfiles *rf = hf->rf;
	struct ctm_hop *op, *next;
	bool any = false;

	spin_lock(&rf->lock);
	list_for_each_entry_safe(op, next, &hf->parked, link) {
		list_del(&op->link);
		queue_op(rf, op, false);
		any = true;
	}
	spin_unlock(&rf->lock);
	if (any)
		ctm_deputy_need(rf);
}

static void free_op(struct ctm_hop *op)
{
	if (op->hf)
		ctm_hfile_put(op->hf);
	kvfree(op->data);
	kfree(op);
}

void ctm_hop_set_sleeper(struct ctm_hop *op, struct task_struct *task)
{
	spin_lock(&op->rf->lock);
	op->sleeper = task;
	if (task && op->cancelled)
		set_thread_flag(TIF_SIGPENDING);
	spin_unlock(&op->rf->lock);
}

/* A thread that sleeps for @op returns as if a signal had come. The caller holds rf->lock. */
static void mark_cancelled(struct ctm_hop *op)
{
	op->cancelled = true;
	if (!op->sleeper)
		return;
	set_tsk_thread_flag(op->sleeper, TIF_SIGPENDING);
	wake_up_process(op->sleeper);
}

/* Removes @op from rf->ops and moves it to @free, unless it is running. */
static void forget_op(struct ctm_rfiles *rf, struct ctm_hop *op, struct list_head *free)
{
	lockdep_assert_held(&rf->lock);
	list_del_init(&op->all);
	rf->nops--;
	rf->nfull -= ctm_rw_weight(op->len);
	if (op->state == CTM_HOP_RUNNING) {
		op->dead = true;	/* the serving thread frees it */
		mark_cancelled(op);
		return;
	}
	if (op->state == CTM_HOP_QUEUED)
		rf->nqueue--;
	if (op->state != CTM_HOP_DONE)
		list_del(&op->link);
	list_add(&op->all, free);
}

static void free_ops(struct list_head *free)
{
	struct ctm_hop *op, *next;

	list_for_each_entry_safe(op, next, free, all)
		free_op(op);
}

/*
 * The caller holds rf->send. A send error aborts the connection; the host then reconnects and
 * resends the operation.
 */
static void send_result(struct ctm_conn *conn, const struct ctm_hop *op)
{
	struct ctm_rw_result r = {
		.ret = cpu_to_le64(op->ret),
		.flags = cpu_to_le32(op->flags),
		.sig = cpu_to_le32(op->sig),
		.len = cpu_to_le32(op->out),
	};

	if (!conn)
		return;
	if (op->hf)
		ctm_hfile_state(op->hf, &r.state);
	if (op->hf && op->op == CTM_RW_INFO)
		ctm_hfile_describe(op->hf, conn, false);
	ctm_rw_send(conn, CTM_RW_RESULT, op->id, &r, sizeof(r), op->data, op->out, false);
	if (op->hf && op->op == CTM_RW_REOPEN)
		ctm_hfile_describe(op->hf, conn, false);
}

/* Closes the file that @op created, because the host will never learn its handle. */
static void undo_op(struct ctm_rfiles *rf, const struct ctm_hop *op)
{
	if ((op->op == CTM_RW_SOCK_ACCEPT || op->op == CTM_RW_SOCK_CREATE ||
	     op->op == CTM_RW_OPEN) && op->ret > 0)
		ctm_hfile_close(rf, op->ret);
}

/* Marks @op as done, sends its result and keeps the result until it is acknowledged. */
static void finish_op(struct ctm_rfiles *rf, struct ctm_hop *op)
{
	bool dead;

	mutex_lock(&rf->send);
	spin_lock(&rf->lock);
	op->state = CTM_HOP_DONE;
	dead = op->dead;
	spin_unlock(&rf->lock);
	if (!dead) {
		ctm_hfiles_send_ready(rf);
		send_result(rf->conn, op);
		if (!op->out) {
			kvfree(op->data);
			op->data = NULL;
		}
	}
	mutex_unlock(&rf->send);
	if (dead) {
		undo_op(rf, op);
		free_op(op);
	}
}

static void finish_cancelled(struct ctm_rfiles *rf, struct ctm_hop *op, int err)
{
	op->ret = op->done ? (s64)op->done : err;
	op->flags = !op->done && (err == -ECANCELED || err == CTM_RW_UNTRIED) ?
		    CTM_RW_CANCELLED : 0;
	if (op->ret == CTM_RW_UNTRIED &&
	    (op->hf->file->f_flags & O_NONBLOCK || ctm_hfile_ready(op->hf, EPOLLIN | EPOLLHUP)))
		op->ret = CTM_RW_UNTRIED_READY;
	finish_op(rf, op);
}

struct ctm_hop *ctm_home_take(struct ctm_rfiles *rf)
{
	struct ctm_hop *op;

	spin_lock(&rf->lock);
	op = list_first_entry_or_null(&rf->queue, struct ctm_hop, link);
	if (op) {
		list_del(&op->link);
		rf->nqueue--;
		op->state = CTM_HOP_RUNNING;
	}
	spin_unlock(&rf->lock);
	return op;
}

/* The reply buffer is allocated only while @op runs, because thousands of operations may wait. */
static int alloc_reply(struct ctm_hop *op)
{
	if (!op->data && op->room)
		op->data = kvzalloc(op->room, GFP_KERNEL_ACCOUNT);
	return op->data || !op->room ? 0 : -ENOMEM;
}

static void free_unused_reply(struct ctm_hop *op)
{
	if (op->len || op->done)
		return;
	kvfree(op->data);
	op->data = NULL;
}

/*
 * Parks @op on its file until a wakeup or the retry timer. As soon as @op is on the list, another
 * thread may requeue, cancel, perform and free it.
 */
static void park_op(struct ctm_rfiles *rf, struct ctm_hop *op)
{
	unsigned int ms = op->by_clock ?
			  min(RETRY_MIN_MS << min(op->tries++, 8u), RETRY_MAX_MS) : 0;
	struct ctm_hfile *hf = op->hf;
	__poll_t want = ctm_hop_want(op);
	int err = ms ? 0 : ctm_hfile_arm(hf);

	free_unused_reply(op);
	kref_get(&hf->ref);
	spin_lock(&rf->lock);
	if (!err && READ_ONCE(hf->gone))	/* otherwise hfile_drop() will still see the list */
		err = -EIO;
	if (!err && op->cancelled)
		err = -ECANCELED;
	if (!err) {
		op->state = CTM_HOP_PARKED;
		list_add_tail(&op->link, &hf->parked);
	}
	spin_unlock(&rf->lock);
	if (err)
		finish_cancelled(rf, op, err);
	else if (ms)
		ctm_hfile_retry(hf, ms);
	else if (ctm_hfile_ready(hf, want))	/* it became ready before @op was on the list */
		ctm_hfile_unpark(hf);
	ctm_hfile_put(hf);
}

int ctm_home_run(struct ctm_rfiles *rf, struct ctm_hop *op, const struct ctm_hscratch *scratch)
{
	enum ctm_hexec how = CTM_HEXEC_DONE;

	op->ret = alloc_reply(op);
	if (!op->ret)
		how = ctm_hop_exec(op, scratch);
	if (how == CTM_HEXEC_SIGNAL && (signal_pending(current) || READ_ONCE(op->cancelled))) {
		spin_lock(&rf->lock);
		if (!op->cancelled) {
			queue_op(rf, op, true);
			spin_unlock(&rf->lock);
			ctm_deputy_need(rf);
			return -EINTR;
		}
		spin_unlock(&rf->lock);
		finish_cancelled(rf, op, -ECANCELED);
		return -EINTR;
	}
	if (how == CTM_HEXEC_SIGNAL)	/* no signal is pending: the file system returned this */
		op->ret = op->done ? (s64)op->done : -EINTR;
	if (how == CTM_HEXEC_WAIT)
		park_op(rf, op);
	else
		finish_op(rf, op);
	return 0;
}

static bool is_overdue(const struct ctm_hop *op)
{
	return op->try_until && time_after_eq(jiffies, op->try_until);
}

/*
 * Cancels operation @id. If that is 0, cancels all, or with CTM_RW_UNTRIED the overdue ones.
 * Queued and parked ones finish with @err. Running ones finish as soon as they can.
 */
static void cancel_ops(struct ctm_rfiles *rf, u64 id, int err)
{
	struct ctm_hop *op, *found;

	do {
		found = NULL;
		spin_lock(&rf->lock);
		list_for_each_entry(op, &rf->ops, all) {
			if ((id && op->id != id) || op->state == CTM_HOP_DONE ||
			    (err == CTM_RW_UNTRIED && !is_overdue(op)))
				continue;
			mark_cancelled(op);
			if (op->state == CTM_HOP_RUNNING)
				continue;
			if (op->state == CTM_HOP_QUEUED)
				rf->nqueue--;
			list_del(&op->link);
			op->state = CTM_HOP_RUNNING;	/* this thread finishes it */
			found = op;
			break;
		}
		spin_unlock(&rf->lock);
		if (found)
			finish_cancelled(rf, found, err);
	} while (found);
}

void ctm_hfile_cancel_overdue(struct ctm_hfile *hf)
{
	struct ctm_rfiles *rf = hf->rf;
	bool more = false;
	struct ctm_hop *op;

	cancel_ops(rf, 0, CTM_RW_UNTRIED);
	spin_lock(&rf->lock);
	list_for_each_entry(op, &rf->ops, all)
		more |= op->hf == hf && op->try_until && op->state == CTM_HOP_QUEUED;
	spin_unlock(&rf->lock);
	if (more)
		ctm_hfile_retry(hf, RETRY_MAX_MS);
}

void ctm_home_fail(struct ctm_rfiles *rf)
{
	cancel_ops(rf, 0, -EIO);
}

/* The caller holds rf->send. */
static void forget_all_ops(struct ctm_rfiles *rf)
{
	struct ctm_hop *op, *next;
	LIST_HEAD(free);

	spin_lock(&rf->lock);
	list_for_each_entry_safe(op, next, &rf->ops, all)
		forget_op(rf, op, &free);
	spin_unlock(&rf->lock);
	free_ops(&free);
}

void ctm_home_disconnect(struct ctm_rfiles *rf)
{
	mutex_lock(&rf->send);
	if (rf->conn)
		ctm_conn_abort(rf->conn);
	rf->conn = NULL;
	forget_all_ops(rf);
	mutex_unlock(&rf->send);
}

void ctm_home_drop(struct ctm_rfiles *rf)
{
	ctm_home_disconnect(rf);
	ctm_hfile_close_all(rf);
}

/* ---- an orderly stop ---- */

/* Advances the pause from @from to @to. A pause that was ended meanwhile stays ended. */
static void step_pause(struct ctm_rfiles *rf, enum ctm_pause from, enum ctm_pause to)
{
	mutex_lock(&rf->send);
	spin_lock(&rf->lock);
	if (rf->pause == from || to == CTM_PAUSE_NONE)
		WRITE_ONCE(rf->pause, to);
	spin_unlock(&rf->lock);
	/* The host learns of the change when it connects again. */
	if (rf->conn && to != CTM_PAUSE_TOLD)
		ctm_conn_abort(rf->conn);
	mutex_unlock(&rf->send);
}

void ctm_home_unpause(struct ctm_rfiles *rf)
{
	if (READ_ONCE(rf->pause))
		step_pause(rf, CTM_PAUSE_NONE, CTM_PAUSE_NONE);
}

/*
 * Drops the operations on regular files that have not begun; the host sends them again. Returns
 * true if none is left unfinished, or with @only_disks, none on a disk.
 */
static bool drop_waiting_ops(struct ctm_rfiles *rf, bool only_disks)
{
	struct ctm_hop *op, *next;
	bool quiet = true;
	LIST_HEAD(free);

	mutex_lock(&rf->send);
	spin_lock(&rf->lock);
	list_for_each_entry_safe(op, next, &rf->ops, all) {
		if (!rf->pause || !op->hf || !op->hf->regular || op->state == CTM_HOP_DONE)
			continue;
		if (op->state == CTM_HOP_RUNNING || op->done) {
			quiet &= only_disks && !ctm_fs_disk(file_inode(op->hf->file)->i_sb);
			continue;
		}
		forget_op(rf, op, &free);
	}
	spin_unlock(&rf->lock);
	mutex_unlock(&rf->send);
	free_ops(&free);
	return quiet;
}

/* Only file systems on disks: a user's file server could block this thread forever. */
static bool sync_files(struct ctm_rfiles *rf)
{
	struct ctm_hfile *hf;
	bool ok = true;
	u64 after = 0;

	while ((hf = ctm_hfile_next(rf, after))) {
		after = hf->handle;
		if (hf->regular && hf->file->f_mode & FMODE_WRITE &&
		    file_inode(hf->file)->i_sb->s_type->fs_flags & FS_REQUIRES_DEV)
			ok &= !vfs_fsync(hf->file, 0);
		ctm_hfile_put(hf);
	}
	return ok;
}

static bool awaits_host(struct ctm_process *p)
{
	struct ctm_rfiles *rf = p->rfiles;

	/* A child of DIST_FORK connects only when it uses a file. */
	return READ_ONCE(rf->pause) == CTM_PAUSE_QUIET &&
	       READ_ONCE(rf->nfiles) != READ_ONCE(rf->nviews) &&
	       (!p->parent || READ_ONCE(rf->epoch)) && !ctm_process_host_gone(p, false);
}

/* Each step is taken for all processes, because they may share files. */
void ctm_home_pause(struct ctm_process **v, unsigned int n)
{
	unsigned long end = jiffies + msecs_to_jiffies(PAUSE_MS);
	unsigned int i;

	for (i = 0; i < n; i++)
		step_pause(v[i]->rfiles, CTM_PAUSE_NONE, CTM_PAUSE_HELD);
	for (i = 0; i < n; i++)
		while (!drop_waiting_ops(v[i]->rfiles, time_after(jiffies, end)) &&
		       time_before(jiffies, end + msecs_to_jiffies(PAUSE_DISK_MS)))
			msleep(PAUSE_LOOK_MS);
	for (i = 0; i < n; i++)
		if (drop_waiting_ops(v[i]->rfiles, false) && sync_files(v[i]->rfiles))
			step_pause(v[i]->rfiles, CTM_PAUSE_HELD, CTM_PAUSE_QUIET);
	end = jiffies + msecs_to_jiffies(PAUSE_MS);
	for (i = 0; i < n; i++)
		while (awaits_host(v[i]) && time_before(jiffies, end))
			msleep(PAUSE_LOOK_MS);
}

/* The caller holds rf->send. */
static void describe_files(struct ctm_rfiles *rf, struct ctm_conn *conn, bool clean)
{
	struct ctm_hfile *hf;
	u64 after = 0;

	while ((hf = ctm_hfile_next(rf, after))) {
		after = hf->handle;
		ctm_hfile_describe(hf, conn, clean);
		ctm_hfile_put(hf);
	}
}

/* The caller holds rf->send, so no operation is added to rf->ops or removed from it. */
static void send_last_words(struct ctm_rfiles *rf, struct ctm_conn *conn)
{
	struct ctm_hop *op;

	list_for_each_entry(op, &rf->ops, all)
		if (READ_ONCE(op->state) == CTM_HOP_DONE)
			send_result(conn, op);
	describe_files(rf, conn, true);
}

/* ---- connections from hosts ---- */

/**
 * struct hlink - a connection from a host, owned by the thread that serves it
 * @conn: the connection, owned by the transport
 * @p: the process; a reference, set by the first HELLO
 * @rf: the process's state; lives as long as @p
 * @full: the process runs on the peer; otherwise the peer may only query attributes
 */
struct hlink {
	struct ctm_conn *conn;
	struct ctm_process *p;
	struct ctm_rfiles *rf;
	bool full;
};

static int check_hello(struct hlink *l, const struct ctm_rw_hello *h)
{
	struct ctm_process *p = l->p;
	u32 epoch = le32_to_cpu(h->epoch);
	int err = 0;

	if (!ctm_rw_choose(h->oldest, h->version) || le32_to_cpu(h->flags) & ~CTM_RW_RESTORING)
		return -EPROTO;
	if (le64_to_cpu(h->handles) > CTM_RW_HANDLE_MAX)
		return -EPROTO;
	if (!p || !l->rf)
		return -ENOENT;
	/* A new home registers the process before it learns that it is the home. */
	if (!ctm_process_is_home(p))
		return -EAGAIN;
	spin_lock(&p->lock);
	if (p->ended)
		err = -ESRCH;
	else if (h->flags)
		;	/* CTM_RW_RESTORING: the peer only queries and need not own the process */
	else if (epoch < p->epoch || epoch < READ_ONCE(l->rf->epoch))
		err = -ESTALE;
	/* A later epoch is accepted: the process runs there and home has yet to be told. */
	else if (epoch == p->epoch && !p->here && p->host != ctm_conn_peer(l->conn))
		err = -ESTALE;
	spin_unlock(&p->lock);
	return err;
}

/* Makes this the connection of the process's current host. The caller holds rf->send. */
static void take_over_conn(struct hlink *l, const struct ctm_rw_hello *h)
{
	u64 below = le64_to_cpu(h->below);
	u32 epoch = le32_to_cpu(h->epoch);
	struct ctm_rfiles *rf = l->rf;
	struct ctm_hop *op, *next;
	LIST_HEAD(free);

	if (rf->conn && rf->conn != l->conn)
		ctm_conn_abort(rf->conn);
	rf->conn = l->conn;
	if (rf->epoch != epoch)
		forget_all_ops(rf);
	rf->epoch = epoch;
	spin_lock(&rf->lock);
	rf->next_handle = max(rf->next_handle, le64_to_cpu(h->handles));
	list_for_each_entry_safe(op, next, &rf->ops, all) {
		op->old = true;
		/* This includes pending ones, which the host gave up after home_timeout. */
		if (op->id < below)
			forget_op(rf, op, &free);
	}
	spin_unlock(&rf->lock);
	free_ops(&free);
}

static int on_hello(struct hlink *l, const struct ctm_rw_hello *h)
{
	struct ctm_rw_welcome w = { .version = cpu_to_le32(ctm_rw_choose(h->oldest, h->version)) };
	bool first = !l->p, last = false;
	int err, sent;

	if (!l->p) {
		l->p = ctm_process_find(le64_to_cpu(h->gpid));
		if (l->p && READ_ONCE(l->p->forking))
			ctm_rfiles_inherit(l->p);
		l->rf = l->p ? ctm_rfiles_of(l->p) : NULL;
		if (l->rf && l->p->parent)
			ctm_home_lead(l->rf);	/* the parent may have had no exported files */
	}
	if (l->p && l->p->gpid != le64_to_cpu(h->gpid))
		return -EBADMSG;
	/* Send no WELCOME: the host would take an error in it as final. */
	if (l->p && !l->rf)
		return -ENOMEM;
	if (l->p && !ctm_conn_charge(l->conn, READ_ONCE(l->p->uid)))
		return -EDQUOT;
	err = check_hello(l, h);
	w.error = cpu_to_le32(-err);
	if (!l->rf)
		return ctm_rw_send(l->conn, CTM_RW_WELCOME, 0, &w, sizeof(w), NULL, 0, false) ?:
		       err;
	mutex_lock(&l->rf->send);
	if (!err && !h->flags) {
		take_over_conn(l, h);
		l->full = true;
		last = l->rf->pause >= CTM_PAUSE_QUIET && le64_to_cpu(h->table) == l->rf->table;
		if (last)
			send_last_words(l->rf, l->conn);
		if (l->rf->pause)
			err = -EAGAIN;
	}
	w.error = cpu_to_le32(-err);
	w.table = cpu_to_le64(l->rf->table);
	sent = ctm_rw_send(l->conn, CTM_RW_WELCOME, 0, &w, sizeof(w), NULL, 0, false);
	if (!err && !h->flags && !h->table)	/* a child of DIST_FORK has sent no INFO */
		describe_files(l->rf, l->conn, false);
	mutex_unlock(&l->rf->send);
	/* The host closes the connection when it has read everything. */
	if (last && !sent && ctm_conn_poll(l->conn, CTM_RFILE_IDLE_MS) && first)
		step_pause(l->rf, CTM_PAUSE_QUIET, CTM_PAUSE_TOLD);
	return sent ?: err;
}

static void decode_op(struct ctm_hop *op, const struct ctm_rw_op *w, u64 id)
{
	op->id = id;
	op->op = le32_to_cpu(w->op);
	op->oflags = le32_to_cpu(w->oflags) & CTM_RFILE_FLAGS;
	op->pos = le64_to_cpu(w->pos);
	op->a = le64_to_cpu(w->a);
	op->b = le64_to_cpu(w->b);
	op->by = w->by;
	op->len = le32_to_cpu(w->len);
	op->room = le32_to_cpu(w->room);
	INIT_LIST_HEAD(&op->all);
}

static bool is_query(const struct ctm_hop *op)
{
	return op->op == CTM_RW_INFO || op->op == CTM_RW_SOCK_INFO;
}

/* This runs in a kernel thread, so the memory is charged to the deputy explicitly. */
static struct ctm_hop *alloc_op(struct ctm_rfiles *rf, const struct ctm_rw_op *w, u64 id)
{
	struct mem_cgroup *old = ctm_home_charge(rf);
	struct ctm_hop *op = kzalloc(sizeof(*op), GFP_KERNEL_ACCOUNT);
	size_t bytes = 0;

	if (op) {
		decode_op(op, w, id);
		op->rf = rf;
		/* Without request data, the buffer is allocated later, in alloc_reply(). */
		bytes = op->len || is_query(op) ? max(op->len, op->room) : 0;
	}
	if (bytes)
		op->data = kvzalloc(bytes, GFP_KERNEL_ACCOUNT);
	set_active_memcg(old);
	if (!bytes || op->data)
		return op;
	kfree(op);
	return NULL;
}

static struct ctm_hop *recv_op(struct hlink *l, u64 id, u32 frame)
{
	struct ctm_rw_op w;
	struct ctm_hop *op;
	int err;

	err = ctm_conn_recv(l->conn, &w, sizeof(w));
	if (!err)
		err = ctm_rw_op_check(&w, frame);
	if (err)
		return ERR_PTR(err);
	op = alloc_op(l->rf, &w, id);
	if (!op)
		return ERR_PTR(-ENOMEM);
	if (op->len)
		err = ctm_conn_recv(l->conn, op->data, op->len);
	if (err) {
		free_op(op);
		return ERR_PTR(err);
	}
	op->hf = ctm_hfile_find(l->rf, le64_to_cpu(w.handle));
	return op;
}

/* Handles POLL: from now on every wakeup sends a READY frame to the host. */
static void subscribe_poll(struct ctm_hop *op)
{
	WRITE_ONCE(op->hf->subscribed, true);
	op->ret = ctm_hfile_arm(op->hf);
}

static void get_sock_info(struct ctm_hop *op)
{
	const struct sock *sk = ctm_sock_of(op->hf->file);

	op->ret = sk ? 0 : -ENOTSOCK;
	if (op->ret)
		return;
	ctm_hsock_info(sk, (void *)op->data);
	op->out = op->room;
}

/*
 * Answers operations that wait for no user and are safe to repeat, without keeping their results.
 * Returns true, and frees @op, if it is one of these.
 */
static bool answer_inline(struct hlink *l, struct ctm_hop *op)
{
	struct ctm_rfiles *rf = l->rf;

	if (op->op != CTM_RW_POLL && op->op != CTM_RW_CLOSE && !is_query(op))
		return false;
	op->ret = op->hf ? 0 : -EBADF;
	if (op->hf && op->op == CTM_RW_POLL)
		subscribe_poll(op);
	if (op->hf && op->op == CTM_RW_CLOSE) {
		bool is_pipe = S_ISFIFO(file_inode(op->hf->file)->i_mode);

		/* Only this host would notice a crash that takes the data. */
		if (op->hf->regular && op->hf->file->f_mode & FMODE_WRITE)
			WRITE_ONCE(rf->p->cached_until, ktime_get_seconds() + CTM_WRITEBACK_S);
		ctm_hfile_close(rf, op->hf->handle);
		ctm_hfile_put(op->hf);		/* this wakes its peer before the result */
		op->hf = NULL;
		if (is_pipe)
			ctm_pipe_close_flush();
	}
	if (op->hf && op->op == CTM_RW_INFO) {
		if (!l->full)		/* a restore, which commits only after this answer */
			ctm_hfile_sync_log(op->hf);
		/* Use cached attributes: a file server could block this thread forever. */
		op->ret = ctm_hfile_attr(op->hf, (void *)op->data, AT_STATX_DONT_SYNC);
		op->out = op->ret ? 0 : op->room;
	}
	if (op->hf && op->op == CTM_RW_SOCK_INFO)
		get_sock_info(op);
	mutex_lock(&rf->send);
	ctm_hfiles_send_ready(rf);
	if (op->op == CTM_RW_POLL && !op->ret)
		op->ret = (__force u32)ctm_hfile_poll(op->hf, NULL);
	/* A full connection that has been replaced gets no more replies. */
	if (!l->full || rf->conn == l->conn)
		send_result(l->conn, op);
	mutex_unlock(&rf->send);
	free_op(op);
	return true;
}

static struct ctm_hop *find_op(struct ctm_rfiles *rf, u64 id)
{
	struct ctm_hop *op;

	lockdep_assert_held(&rf->lock);
	list_for_each_entry(op, &rf->ops, all)
		if (op->id == id)
			return op;
	return NULL;
}

/* A signal interrupts only a call that has to wait, so the deputy gets some time to try it. */
static void interrupt_op(struct ctm_rfiles *rf, u64 id)
{
	struct ctm_hfile *hf = NULL;
	struct ctm_hop *op;

	spin_lock(&rf->lock);
	op = find_op(rf, id);
	if (op && op->state == CTM_HOP_QUEUED && !op->cancelled && op->hf && op->hf->pollable) {
		mark_cancelled(op);
		op->try_until = jiffies + msecs_to_jiffies(TRY_MS) ?: 1;
		hf = op->hf;
		kref_get(&hf->ref);
	}
	spin_unlock(&rf->lock);
	if (!hf) {
		cancel_ops(rf, id, -ECANCELED);
		return;
	}
	ctm_hfile_retry(hf, RETRY_MAX_MS);
	ctm_hfile_put(hf);
}

/*
 * On a new connection the host first resends its pending operations, in ID order. An old operation
 * that it skips is no longer needed: its ACK was lost with the previous connection.
 */
static void forget_skipped_ops(struct ctm_rfiles *rf, u64 id, struct list_head *free)
{
	struct ctm_hop *op, *next;

	lockdep_assert_held(&rf->lock);
	list_for_each_entry_safe(op, next, &rf->ops, all) {
		if (op->old && op->id < id)
			forget_op(rf, op, free);
		else if (op->id == id)
			op->old = false;
	}
}

/* Returns true if operation @id has arrived before. If it is done, its result is sent again. */
static bool answer_duplicate(struct hlink *l, u64 id)
{
	struct ctm_rfiles *rf = l->rf;
	struct ctm_hop *op;
	LIST_HEAD(free);
	bool done;

	mutex_lock(&rf->send);
	spin_lock(&rf->lock);
	if (rf->conn == l->conn)
		forget_skipped_ops(rf, id, &free);
	op = find_op(rf, id);
	done = op && op->state == CTM_HOP_DONE;
	spin_unlock(&rf->lock);
	if (done && rf->conn == l->conn)
		send_result(l->conn, op);
	mutex_unlock(&rf->send);
	free_ops(&free);
	return op;
}

static int on_op(struct hlink *l, u64 id, u32 frame)
{
	struct ctm_rfiles *rf = l->rf, *server;
	struct ctm_hop *op;
	bool found, gone, direct;
	int err = 0;

	if (!rf)
		return -EBADMSG;
	op = recv_op(l, id, frame);
	if (IS_ERR(op))
		return PTR_ERR(op);
	if (!l->full && !is_query(op)) {
		free_op(op);
		return -EBADMSG;
	}
	if (op->op == CTM_RW_CLOSE)	/* a result whose ACK was lost would keep the file open */
		answer_duplicate(l, id);
	if (answer_inline(l, op))
		return 0;
	server = ctm_home_server(rf);
	if (answer_duplicate(l, id)) {
		free_op(op);
		return 0;
	}
	direct = op->op == CTM_RW_SOCK_ERROR;	/* needs no deputy, but must not be repeated */
	mutex_lock(&rf->send);		/* keeps rf->conn from being replaced */
	spin_lock(&rf->lock);
	found = op->hf || op->op == CTM_RW_SOCK_CREATE || op->op == CTM_RW_REOPEN ||
		op->op == CTM_RW_SOCK_IFACE || op->op == CTM_RW_OPEN;
	gone = READ_ONCE(server->deputy) == CTM_DEPUTY_GONE || READ_ONCE(server->closed) ||
	       !found ||
	       (server == rf && rf->p->parent);		/* the family's first process is gone */
	if (rf->closed || rf->conn != l->conn || rf->pause)
		err = -ESRCH;
	else if (rf->nops >= 2 * CTM_RW_OPS_MAX || rf->nfull >= 2 * CTM_RW_FULL_MAX)
		err = -ENOSPC;		/* a correct host stays below these limits */
	if (!err) {
		list_add_tail(&op->all, &rf->ops);
		rf->nops++;
		rf->nfull += ctm_rw_weight(op->len);
		if (gone || direct)
			op->state = CTM_HOP_RUNNING;
		else
			queue_op(rf, op, false);
	}
	spin_unlock(&rf->lock);
	mutex_unlock(&rf->send);
	if (err) {
		free_op(op);
	} else if (gone) {
		finish_cancelled(rf, op, -EIO);
	} else if (direct) {
		op->ret = ctm_hsock_error(op);
		finish_op(rf, op);
	} else {
		ctm_deputy_need(rf);
	}
	return err;
}

static int on_ack(struct hlink *l, u32 frame)
{
	__le64 ids[CTM_RW_ACKS_MAX];
	struct ctm_rfiles *rf = l->rf;
	struct ctm_hop *op;
	LIST_HEAD(free);
	u32 i;
	int err;

	if (frame % sizeof(ids[0]))
		return -EBADMSG;
	err = ctm_conn_recv(l->conn, ids, frame);
	if (err)
		return err;
	mutex_lock(&rf->send);
	spin_lock(&rf->lock);
	for (i = 0; rf->conn == l->conn && i < frame / sizeof(ids[0]); i++) {
		op = find_op(rf, le64_to_cpu(ids[i]));
		if (op && op->state == CTM_HOP_DONE)
			forget_op(rf, op, &free);
	}
	spin_unlock(&rf->lock);
	mutex_unlock(&rf->send);
	free_ops(&free);
	return 0;
}

static int on_frame(struct hlink *l, const struct ctm_rw_head *head)
{
	struct ctm_rw_hello hello;
	u64 id = le64_to_cpu(head->id);
	u32 len = le32_to_cpu(head->len);
	int err;

	switch (ctm_rw_head_check(head)) {
	case CTM_RW_HELLO:
		err = ctm_conn_recv(l->conn, &hello, sizeof(hello));
		return err ?: on_hello(l, &hello);
	case CTM_RW_OP:
		return on_op(l, id, len);
	case CTM_RW_CANCEL:
		if (!l->full || !id)
			return -EBADMSG;
		interrupt_op(l->rf, id);
		return 0;
	case CTM_RW_ACK:
		return l->full ? on_ack(l, len) : -EBADMSG;
	default:
		return -EBADMSG;
	}
}

/*
 * Runs in a kernel thread of the transport until the connection ends. ctm_home_drop() and a newer
 * connection for the same process end it by aborting it.
 */
static void serve_rfile_conn(struct ctm_conn *conn)
{
	struct hlink l = { .conn = conn };
	struct ctm_rw_head head;
	int err;

	ctm_conn_set_timeout(conn, CTM_RFILE_IO_MS);
	do {
		err = ctm_conn_poll(conn, CTM_RFILE_IDLE_MS);
		if (!err)
			continue;
		if (err > 0)
			err = ctm_conn_recv(conn, &head, sizeof(head));
		if (!err)
			err = on_frame(&l, &head);
	} while (err >= 0 && !(l.rf && READ_ONCE(l.rf->closed)));
	if (err == -EBADMSG)
		pr_notice_ratelimited("continuum: remote files: bad frame from node %08x\n",
				      ctm_conn_peer(conn));
	ctm_conn_abort(conn);		/* unblocks a sender that holds rf->send */
	if (l.rf) {
		mutex_lock(&l.rf->send);
		if (l.rf->conn == conn)
			l.rf->conn = NULL;
		mutex_unlock(&l.rf->send);
	}
	ctm_process_put(l.p);
}

int ctm_home_init(void)
{
	ctm_reopen_init();
	ctm_channel_serve(CTM_CHANNEL_RFILE, serve_rfile_conn);
	return 0;
}

void ctm_home_exit(void)
{
	ctm_channel_serve(CTM_CHANNEL_RFILE, NULL);
}
