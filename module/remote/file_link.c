// SPDX-License-Identifier: GPL-2.0
/*
 * Remote files on the host: operations in flight and the connection to home.
 *
 * An operation stays in host->ops until its RESULT arrives. Every new connection resends all of
 * them, and home makes sure that none is performed twice. Callers send their own operations, under
 * host->send. The link thread connects, triggers the resend and receives. A caller that is killed
 * in the middle of a send breaks the connection, which only costs a reconnect.
 *
 * While home is away, the operations stay where they are; see file_outage.c.
 *
 * The link thread starts with the first operation, or with ctm_rhost_expect(), and runs until
 * ctm_rhost_stop(). It holds a reference to the module.
 */
#include <linux/memcontrol.h>
#include <linux/mm.h>
#include <linux/sched/jobctl.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>

#include "compat/compat.h"
#include "net/peers.h"
#include "process/format.h"
#include "remote/file_internal.h"

#define CONNECT_MS	5000u
#define RETRY_FIRST_MS	100u
#define RETRY_MAX_MS	2000u
#define ACK_AT		16u	/* send an ACK once this many results are unacknowledged */
#define DRAIN_MS	5000u
/* How long tasks wait for the deputy; see ctm_rhost_patience(). */
#define FREEZER_LOOK	HZ
#define CANCEL_TIME	(2 * HZ)	/* a later result has crossed an outage */
#define OUTSIDER_MS	10000u
#define EXITING_MS	30000u
#define KILLED_MS	5000u

/* ---- operations ---- */

static void release_rop(struct kref *ref)
{
	struct ctm_rop *op = container_of(ref, struct ctm_rop, ref);

	kvfree(op->data);
	kfree(op);
}

void ctm_rop_put(struct ctm_rop *op)
{
	if (op)
		kref_put(&op->ref, release_rop);
}

/* Returns true if the current task can switch to other IDs or raise capabilities. */
static bool has_reserves(void)
{
	const struct cred *c = current_cred();

	return !ctm_cred_one_identity(c) || (c->user_ns == &init_user_ns &&
					     !cap_issubset(c->cap_permitted, c->cap_effective));
}

static struct ctm_rw_cred current_rw_cred(void)
{
	const struct cred *c = current_cred();
	u64 caps = c->user_ns == &init_user_ns ? ctm_cap_u64(c->cap_effective) : 0;

	return (struct ctm_rw_cred){
		.uid = cpu_to_le32(from_kuid(&init_user_ns, c->fsuid)),
		.gid = cpu_to_le32(from_kgid(&init_user_ns, c->fsgid)),
		.caps = cpu_to_le64(caps | (has_reserves() ? CTM_RW_SETID : 0)),
		.fsize = cpu_to_le64(rlimit(RLIMIT_FSIZE)),
	};
}

struct ctm_rop *ctm_rop_new(enum ctm_rw_op_code code, u64 handle, unsigned int oflags,
			    u32 len, u32 room)
{
	/* Nobody could repeat a CLOSE, and the other end of a pipe would wait for it forever. */
	gfp_t gfp = GFP_KERNEL_ACCOUNT | (code == CTM_RW_CLOSE ? __GFP_NOFAIL : 0);
	struct ctm_rop *op = kzalloc(sizeof(*op), gfp);

	if (!op)
		return NULL;
	if (len || room) {
		op->data = kvzalloc(max(len, room), GFP_KERNEL_ACCOUNT);
		if (!op->data) {
			kfree(op);
			return NULL;
		}
	}
	kref_init(&op->ref);
	init_completion(&op->done);
	op->len = len;
	op->room = room;
	op->w.op = cpu_to_le32(code);
	op->w.oflags = cpu_to_le32(oflags & CTM_RFILE_FLAGS);
	op->w.handle = cpu_to_le64(handle);
	op->w.len = cpu_to_le32(len);
	op->w.room = cpu_to_le32(room);
	op->w.by = current_rw_cred();
	return op;
}

/*
 * Removes @op from host->ops. Returns false if it was already removed. Sets *@left if its caller
 * has stopped waiting.
 */
static bool remove_op(struct ctm_rhost *host, struct ctm_rop *op, bool *left)
{
	bool was;

	spin_lock(&host->lock);
	was = !list_empty(&op->link);
	if (was) {
		list_del_init(&op->link);
		host->nops--;
		host->nfull -= ctm_rw_weight(op->len);
	}
	*left = op->left;
	spin_unlock(&host->lock);
	if (was)
		wake_up_all(&host->room);
	return was;
}

/* A cancellation did not reach home in an outage. Another member may have needed the data. */
static void report_lost_input(struct ctm_rhost *host, const struct ctm_rop *op)
{
	const struct ctm_rnode *n;
	bool is_open = false;

	if (time_before(jiffies, op->left_at + CANCEL_TIME) || op->ret <= 0 ||
	    (op->w.op == cpu_to_le32(CTM_RW_SOCK_RECV) ? le64_to_cpu(op->w.a) & MSG_PEEK :
							 op->w.op != cpu_to_le32(CTM_RW_READ)))
		return;
	spin_lock(&host->lock);
	list_for_each_entry(n, &host->nodes, link)
		is_open |= n->stream && n->handle == le64_to_cpu(op->w.handle);
	spin_unlock(&host->lock);
	if (!is_open)
		return;
	ctm_outage_report(host->gpid, NULL,
			  "has lost input: home gave it to a process that was killed meanwhile");
	ctm_outage_loss(host);
}

static void finish_op(struct ctm_rhost *host, struct ctm_rop *op)
{
	bool left;

	if (!remove_op(host, op, &left))
		return;
	if (left) {
		ctm_rop_disown(host, op);
		report_lost_input(host, op);
	}
	if (op->log)
		ctm_rlog_done(host, op);
	complete_all(&op->done);
	ctm_rop_put(op);		/* the reference of host->ops */
}

void ctm_rop_disown(struct ctm_rhost *host, struct ctm_rop *op)
{
	bool makes = op->w.op == cpu_to_le32(CTM_RW_SOCK_ACCEPT) ||
		     op->w.op == cpu_to_le32(CTM_RW_SOCK_CREATE) ||
		     op->w.op == cpu_to_le32(CTM_RW_OPEN);
	struct ctm_rop *close = makes && op->ret > 0 ?
		ctm_rop_new(CTM_RW_CLOSE, op->ret, 0, 0, 0) : NULL;

	if (close)
		ctm_rop_post(host, close);
}

bool ctm_rops_fail(struct ctm_rhost *host, bool (*which)(const struct ctm_rop *op, void *arg),
		   void *arg)
{
	struct ctm_rop *op, *found;
	bool any = false;

	do {
		found = NULL;
		spin_lock(&host->lock);
		list_for_each_entry(op, &host->ops, link)
			if (!which || which(op, arg)) {
				kref_get(&op->ref);
				op->ret = -EIO;
				found = op;
				break;
			}
		spin_unlock(&host->lock);
		if (found) {
			finish_op(host, found);
			ctm_rop_put(found);
			any = true;
		}
	} while (found);
	return any;
}

/* Fails every operation, because home has rejected this host or the process has left. */
static void fail_all(struct ctm_rhost *host)
{
	ctm_rops_fail(host, NULL, NULL);
}

/* ---- sending; callers hold host->send ---- */

/* Acknowledges the received results, so that home can free them. */
static int send_acks(struct ctm_rhost *host, bool more)
{
	__le64 ids[CTM_RW_ACKS_MAX];
	unsigned int i, n, left;
	int err = 0;

	do {
		spin_lock(&host->lock);
		n = min(host->nacks, CTM_RW_ACKS_MAX);
		host->nacks -= n;
		left = host->nacks;
		for (i = 0; i < n; i++)
			ids[i] = cpu_to_le64(host->acks[left + i]);
		spin_unlock(&host->lock);
		if (n)
			err = ctm_rw_send(host->conn, CTM_RW_ACK, 0, ids, n * sizeof(ids[0]), NULL,
					  0, more || left);
	} while (!err && left);
	return err;
}

static int send_hello(struct ctm_rhost *host, struct ctm_conn *conn, bool more)
{
	struct ctm_rw_hello h = {
		.gpid = cpu_to_le64(host->gpid),
		.version = cpu_to_le32(CTM_RW_VERSION),
		.oldest = cpu_to_le32(CTM_RW_OLDEST),
	};
	struct ctm_rop *first;

	spin_lock(&host->lock);
	host->hello_full = host->live;
	h.epoch = cpu_to_le32(host->epoch);
	h.table = cpu_to_le64(host->table);
	h.handles = cpu_to_le64(host->top_handle);
	h.flags = cpu_to_le32(host->live ? 0 : CTM_RW_RESTORING);
	first = list_first_entry_or_null(&host->ops, struct ctm_rop, link);
	h.below = cpu_to_le64(first ? first->id : host->next_id + 1);
	spin_unlock(&host->lock);
	return ctm_rw_send(conn, CTM_RW_HELLO, 0, &h, sizeof(h), NULL, 0, more);
}

/* Returns true if no RESULT for @op has arrived on any connection. */
static bool op_pending(struct ctm_rhost *host, const struct ctm_rop *op)
{
	bool ret;

	spin_lock(&host->lock);
	ret = !list_empty(&op->link);
	spin_unlock(&host->lock);
	return ret;
}

static int send_op(struct ctm_rhost *host, struct ctm_rop *op)
{
	int err = 0;

	lockdep_assert_held(&host->send);
	if (!host->hello_full && READ_ONCE(host->live))
		err = send_hello(host, host->conn, true);
	if (!err)
		err = send_acks(host, true);
	/* If the result was just acknowledged, home would perform a resent operation again. */
	if (!err && !op_pending(host, op))
		return 0;
	if (!err)
		err = ctm_rw_send(host->conn, CTM_RW_OP, op->id, &op->w, sizeof(op->w),
				  op->data, op->len, false);
	op->gen = host->gen;
	op->cancel_sent = false;
	return err;
}

static int send_cancel(struct ctm_rhost *host, struct ctm_rop *op)
{
	bool want;

	spin_lock(&host->lock);
	want = op->cancel && !op->cancel_sent;
	op->cancel_sent = want || op->cancel_sent;
	spin_unlock(&host->lock);
	return want ? ctm_rw_send(host->conn, CTM_RW_CANCEL, op->id, NULL, 0, NULL, 0, false) : 0;
}

/* Sends every operation and CANCEL that this connection has not carried yet, in ID order. */
static int send_all(struct ctm_rhost *host)
{
	struct ctm_rop *op;
	u64 after = 0;
	int err = 0;

	lockdep_assert_held(&host->send);
	WRITE_ONCE(host->behind, false);
	while (!err) {
		struct ctm_rop *next = NULL;

		spin_lock(&host->lock);
		list_for_each_entry(op, &host->ops, link)
			if (op->id > after) {
				next = op;
				kref_get(&op->ref);
				break;
			}
		spin_unlock(&host->lock);
		if (!next)
			break;
		after = next->id;
		if (next->gen != host->gen)
			err = send_op(host, next);
		if (!err)
			err = send_cancel(host, next);
		ctm_rop_put(next);
	}
	return err;
}

/* ---- submitting and waiting ---- */

bool ctm_rhost_member(const struct ctm_rhost *host)
{
	struct ctm_process *p;
	bool ret;

	rcu_read_lock();
	p = ctm_process_under(current);
	ret = p && p->gpid == host->gpid;
	rcu_read_unlock();
	return ret;
}

static unsigned int wait_limit_ms(const struct ctm_rhost *host)
{
	/* Before the commit the restorer waits, and the migration has its own deadlines. */
	if (!READ_ONCE(host->live))
		return 0;
	if (!ctm_rhost_member(host))
		return OUTSIDER_MS;
	if (!(current->flags & PF_EXITING))
		return 0;
	/* No signal reaches a task that is already exiting. */
	return (current->exit_code & 0x7f) == SIGKILL ? KILLED_MS : EXITING_MS;
}

long ctm_rhost_patience(struct ctm_rhost *host)
{
	long left = msecs_to_jiffies(wait_limit_ms(host));
	struct ctm_rop *op;

	if (!left)
		return MAX_SCHEDULE_TIMEOUT;
	spin_lock(&host->lock);
	list_for_each_entry(op, &host->ops, link)
		if (op->overdue) {
			left -= jiffies - op->since;
			break;
		}
	spin_unlock(&host->lock);
	return max(left, 0L);
}

/* Home answers these itself, so a stopped deputy does not delay them. */
static bool is_answered_inline(const struct ctm_rop *op)
{
	return op->w.op == cpu_to_le32(CTM_RW_INFO) || op->w.op == cpu_to_le32(CTM_RW_POLL) ||
	       op->w.op == cpu_to_le32(CTM_RW_SOCK_ERROR);
}

static long op_patience(struct ctm_rhost *host, const struct ctm_rop *op)
{
	if (is_answered_inline(op))
		return msecs_to_jiffies(wait_limit_ms(host)) ?: MAX_SCHEDULE_TIMEOUT;
	return ctm_rhost_patience(host);
}

static void kick(struct work_struct *work)
{
	struct ctm_rhost *host = container_of(work, struct ctm_rhost, kick);

	mutex_lock(&host->send);
	/* Home has to know its host even before the first operation, in case it stops. */
	if (host->conn && !host->hello_full && READ_ONCE(host->live))
		send_hello(host, host->conn, false);
	if (host->conn && !send_all(host))
		send_acks(host, false);
	mutex_unlock(&host->send);
	ctm_rhost_put(host);
}

/* Lets a worker send, because the caller was killed or must not wait for the network. */
static void queue_kick(struct ctm_rhost *host)
{
	kref_get(&host->ref);
	if (!queue_work(ctm_rfile_wq, &host->kick))
		ctm_rhost_put(host);
}

void ctm_rop_push(struct ctm_rhost *host, struct ctm_rop *op)
{
	bool waits = op->log ? !(current->flags & PF_KTHREAD) : !op->nowait;

	if (fatal_signal_pending(current) || !waits) {
		/* Keep the order: a bind may need the port that a posted close frees. */
		WRITE_ONCE(host->behind, true);
		queue_kick(host);
	} else {
		mutex_lock(&host->send);
		if (host->conn && READ_ONCE(host->behind))
			send_all(host);
		else if (host->conn && op_pending(host, op) &&
			 (op->gen == host->gen || !send_op(host, op)))
			send_cancel(host, op);
		mutex_unlock(&host->send);
	}
	wake_up(&host->wake);		/* the link thread connects if necessary */
}

static int start_link(struct ctm_rhost *host)
{
	bool start;
	int err = 0;

	mutex_lock(&host->start);
	spin_lock(&host->lock);
	start = !host->thread && !host->stop && !host->dead;
	host->thread |= start;
	spin_unlock(&host->lock);
	if (start) {
		kref_get(&host->ref);
		err = ctm_link_thread_start(&host->link, "ctm-rfile", CTM_GPID_SEQ(host->gpid));
	}
	if (err) {
		spin_lock(&host->lock);
		host->thread = false;
		spin_unlock(&host->lock);
		ctm_rhost_put(host);
	}
	mutex_unlock(&host->start);
	return err;
}

/* Returns true if a call must fail instead of waiting for home. */
static bool gives_up(struct ctm_rhost *host)
{
	return ctm_rhost_lost(host) || READ_ONCE(host->expired);
}

/* The process may have the log open twice, and only one handle has the buffer. */
static bool may_concern_log(struct ctm_rhost *host, const struct ctm_rop *op)
{
	return (op->w.handle && le64_to_cpu(op->w.handle) == READ_ONCE(host->log.handle)) ||
	       (op->w.op == cpu_to_le32(CTM_RW_WRITE) && op->w.oflags & cpu_to_le32(O_APPEND));
}

/* Other calls on the log come after the buffered writes. */
static bool has_room(struct ctm_rhost *host, const struct ctm_rop *op)
{
	if (is_answered_inline(op))	/* a stopped deputy may have filled host->ops */
		return !host->expired;
	if (may_concern_log(host, op) && ctm_rlog_owes(host))
		return false;
	return !host->expired && host->nops < CTM_RW_OPS_MAX &&
	       (!ctm_rw_weight(op->len) || host->nfull < CTM_RW_FULL_MAX);
}

/* Assigns an ID and adds @op to host->ops. Returns false if it has to wait or home is lost. */
static bool try_add_op(struct ctm_rhost *host, struct ctm_rop *op)
{
	bool added;

	spin_lock(&host->lock);
	added = !host->stop && !host->dead && (op->nowait || has_room(host, op));
	if (added) {
		op->id = ++host->next_id;
		op->since = jiffies;
		kref_get(&op->ref);
		list_add_tail(&op->link, &host->ops);
		host->nops++;
		host->nfull += ctm_rw_weight(op->len);
	}
	spin_unlock(&host->lock);
	return added;
}

bool ctm_rop_queue(struct ctm_rhost *host, struct ctm_rop *op)
{
	INIT_LIST_HEAD(&op->link);
	op->nowait = true;
	return try_add_op(host, op);
}

/* With @intr, any signal ends the wait for room in host->ops. */
static int submit_op(struct ctm_rhost *host, struct ctm_rop *op, bool intr)
{
	bool added = false;
	long left = 1;
	int err;

	/* Allow only queries during the restore: the process may still run on the source. */
	if (!READ_ONCE(host->live) && op->w.op != cpu_to_le32(CTM_RW_INFO) &&
	    op->w.op != cpu_to_le32(CTM_RW_SOCK_INFO))
		return -EIO;
	err = start_link(host);
	if (err)
		return err;
	if (op->nowait) {
		added = try_add_op(host, op);
	} else if (intr) {
		if (wait_event_interruptible(host->room, (added = try_add_op(host, op)) ||
					     gives_up(host)))
			return -ERESTARTSYS;
	} else {
		left = op_patience(host, op);
		if (left)
			left = wait_event_killable_timeout(host->room, added ||
							   (added = try_add_op(host, op)) ||
							   gives_up(host), left);
	}
	if (!added) {
		ctm_outage_refused(host, op);
		return left < 0 ? -EINTR : left ? -EIO : -ETIMEDOUT;
	}
	ctm_rop_push(host, op);
	return 0;
}

/* Home need not agree to cancel an operation that was never sent. */
static bool withdraw_op(struct ctm_rhost *host, struct ctm_rop *op)
{
	bool unsent;

	if (!READ_ONCE(host->away))
		return false;
	mutex_lock(&host->send);
	unsent = !host->conn && !op->gen && op_pending(host, op);
	if (unsent) {
		op->flags = CTM_RW_CANCELLED;
		op->withdrawn = true;
		finish_op(host, op);
	}
	mutex_unlock(&host->send);
	return unsent;
}

static void ask_to_cancel(struct ctm_rhost *host, struct ctm_rop *op)
{
	spin_lock(&host->lock);
	op->cancel = true;
	spin_unlock(&host->lock);
	ctm_rop_push(host, op);
}

void ctm_rop_cancel(struct ctm_rhost *host, struct ctm_rop *op)
{
	if (!withdraw_op(host, op))
		ask_to_cancel(host, op);
}

/*
 * The caller stops waiting. Either this function or finish_op() closes a socket that @op created.
 */
static void abandon_op(struct ctm_rhost *host, struct ctm_rop *op)
{
	bool over;

	spin_lock(&host->lock);
	op->left = true;
	op->left_at = jiffies;
	over = list_empty(&op->link);
	spin_unlock(&host->lock);
	if (over)
		ctm_rop_disown(host, op);
}

/* Returns 0 once the result is in @op, -EINTR if the caller was killed, or -ETIMEDOUT. */
static int await_result(struct ctm_rhost *host, struct ctm_rop *op)
{
	long left = wait_for_completion_killable_timeout(&op->done, op_patience(host, op));

	if (left)
		return left < 0 ? -EINTR : 0;
	spin_lock(&host->lock);
	op->overdue = true;
	spin_unlock(&host->lock);
	return -ETIMEDOUT;
}

bool ctm_freezer_waits(void)
{
	return READ_ONCE(current->jobctl) & JOBCTL_TRAP_FREEZE;
}

/*
 * The freezer does not wake a killable wait, so look for it now and then. Home cancels @op without
 * the deputy's help, unless the deputy has begun it.
 */
static void yield_to_freezer(struct ctm_rhost *host, struct ctm_rop *op)
{
	if (op_patience(host, op) != MAX_SCHEDULE_TIMEOUT)
		return;
	do {
		if (wait_for_completion_killable_timeout(&op->done, FREEZER_LOOK))
			return;
	} while (!ctm_freezer_waits());
	ctm_rop_cancel(host, op);
}

bool ctm_must_leave_call(void)
{
	struct sighand_struct *hand = rcu_dereference_protected(current->sighand, true);
	bool must = READ_ONCE(current->jobctl) & (JOBCTL_PENDING_MASK | JOBCTL_TRAP_FREEZE);
	sigset_t pending;
	int sig;

	spin_lock_irq(&hand->siglock);
	sigorsets(&pending, &current->pending.signal, &current->signal->shared_pending.signal);
	sigandnsets(&pending, &pending, &current->blocked);
	for (sig = 1; sig <= _NSIG; sig++)
		if (sigismember(&pending, sig) && hand->action[sig - 1].sa.sa_handler == SIG_DFL)
			must = true;
	spin_unlock_irq(&hand->siglock);
	return must && signal_pending(current);
}

/*
 * A signal handler or a timeout ends only a call that blocks, and only home can tell whether this
 * one does. So they wait for the end of an outage.
 */
static void interrupt_op(struct ctm_rhost *host, struct ctm_rop *op)
{
	ask_to_cancel(host, op);
	while (READ_ONCE(host->away) && !READ_ONCE(op->gen)) {
		if (ctm_must_leave_call() || op_patience(host, op) != MAX_SCHEDULE_TIMEOUT) {
			withdraw_op(host, op);
			return;
		}
		if (wait_for_completion_killable_timeout(&op->done, FREEZER_LOOK) > 0)
			return;
	}
}

/*
 * A killed caller leaves the operation behind. Home is told to cancel it, so that it does not keep
 * waiting for data on the caller's behalf. An overdue operation is not cancelled, because its
 * result shows when the deputy works again.
 */
static int wait_op(struct ctm_rhost *host, struct ctm_rop *op, bool intr, long timeout)
{
	long left;
	int err;

	if (intr) {
		left = wait_for_completion_interruptible_timeout(&op->done, timeout);
		if (left > 0)
			return 0;
		interrupt_op(host, op);
		/*
		 * Sending blocks signals, so another thread may have taken the signal by now. The
		 * system call must still go through signal handling to be restarted.
		 */
		if (left < 0)
			set_thread_flag(TIF_SIGPENDING);
	} else if (op->restartable) {
		yield_to_freezer(host, op);
	}
	err = await_result(host, op);
	if (!err)
		return 0;
	if (intr)
		queue_kick(host);
	else if (err == -EINTR)
		ctm_rop_cancel(host, op);
	abandon_op(host, op);
	return err;
}

static s64 call_home(struct ctm_rhost *host, struct ctm_rop *op, bool intr, long timeout)
{
	s64 ret;

	INIT_LIST_HEAD(&op->link);
	ctm_rhost_enter(host);
	ret = submit_op(host, op, intr);
	if (ret == -ERESTARTSYS && timeout != MAX_SCHEDULE_TIMEOUT)
		ret = -EINTR;
	if (!ret)
		ret = wait_op(host, op, intr, timeout);
	ctm_rhost_leave(host);
	if (ret)
		return ret;
	if (op->flags & CTM_RW_CANCELLED) {
		/* A program may count on room in its pipe, and on data that is there. */
		if (!intr || op->withdrawn || op->ret == CTM_RW_UNTRIED_READY ||
		    (op->ret == CTM_RW_UNTRIED && op->is_output))
			return restart_syscall();
		if (timeout == MAX_SCHEDULE_TIMEOUT)
			return -ERESTARTSYS;
		return signal_pending(current) ? -EINTR : -EAGAIN;	/* as sock_intr_errno() */
	}
	if (op->sig && !(op->sig == SIGPIPE && op->no_sigpipe))
		send_sig(op->sig, current, 0);
	return op->ret;
}

s64 ctm_rop_call(struct ctm_rhost *host, struct ctm_rop *op, bool intr)
{
	return call_home(host, op, intr, MAX_SCHEDULE_TIMEOUT);
}

s64 ctm_rop_call_for(struct ctm_rhost *host, struct ctm_rop *op, long timeout)
{
	return call_home(host, op, true, timeout);
}

int ctm_rop_start(struct ctm_rhost *host, struct ctm_rop *op)
{
	INIT_LIST_HEAD(&op->link);
	return submit_op(host, op, false);
}

void ctm_rop_post(struct ctm_rhost *host, struct ctm_rop *op)
{
	INIT_LIST_HEAD(&op->link);
	op->nowait = true;
	/* on error, home is lost and the operation no longer matters */
	submit_op(host, op, false);
	ctm_rop_put(op);
}

/* ---- the link thread ---- */

static struct ctm_rop *find_op(struct ctm_rhost *host, u64 id)
{
	struct ctm_rop *op, *found = NULL;

	spin_lock(&host->lock);
	list_for_each_entry(op, &host->ops, link)
		if (op->id == id) {
			kref_get(&op->ref);
			found = op;
			break;
		}
	spin_unlock(&host->lock);
	return found;
}

/*
 * Queues an acknowledgement and returns true if an ACK is due. On a query-only connection, home
 * keeps no results and accepts no ACK.
 */
static bool add_ack(struct ctm_rhost *host, u64 id)
{
	bool full;

	spin_lock(&host->lock);
	if (host->hello_full && host->nacks < CTM_RHOST_ACKS)
		host->acks[host->nacks++] = id;
	full = host->nacks >= ACK_AT;
	spin_unlock(&host->lock);
	return full;
}

static int skip_bytes(struct ctm_conn *conn, u32 len)
{
	u8 buf[256];
	int err = 0;

	while (len && !err) {
		u32 n = min_t(u32, len, sizeof(buf));

		err = ctm_conn_recv(conn, buf, n);
		len -= n;
	}
	return err;
}

static int on_result(struct ctm_rhost *host, struct ctm_conn *conn, u64 id, u32 frame)
{
	struct ctm_rop *op = find_op(host, id);
	struct ctm_rw_result r;
	bool left = false;
	int err;

	err = ctm_conn_recv(conn, &r, sizeof(r));
	if (!err)
		err = ctm_rw_result_check(&r, frame, op ? op->room : CTM_RW_DATA_MAX);
	if (err || !op) {
		/* Without @op this is a duplicate of a result that was already handled. */
		err = err ?: skip_bytes(conn, le32_to_cpu(r.len));
		goto out;
	}
	op->got = le32_to_cpu(r.len);
	if (op->got)
		err = ctm_conn_recv(conn, op->data, op->got);
	if (err)
		goto out;
	op->ret = le64_to_cpu(r.ret);
	op->flags = le32_to_cpu(r.flags);
	op->sig = le32_to_cpu(r.sig);
	op->state = r.state;
	ctm_rkept_update(host, op);
	finish_op(host, op);
	left = op->left || op->w.op == cpu_to_le32(CTM_RW_CLOSE);
out:
	ctm_rop_put(op);
	/*
	 * A result keeps its file open at home. A caller that has left may have closed the file,
	 * and a close may have overtaken the acknowledgement of an earlier result.
	 */
	if (!err && (add_ack(host, id) || left))
		queue_kick(host);
	return err;
}

static int on_ready(struct ctm_rhost *host, struct ctm_conn *conn)
{
	struct ctm_rw_ready r;
	int err = ctm_conn_recv(conn, &r, sizeof(r));

	if (!err)
		ctm_rnode_ready(host, le64_to_cpu(r.handle),
				(__force __poll_t)le32_to_cpu(r.mask));
	return err;
}

/* Home decides whether this host may act for the process. Returns 1 if it may. */
static int on_welcome(struct ctm_rhost *host, struct ctm_conn *conn)
{
	struct ctm_rw_welcome w;
	int err = ctm_conn_recv(conn, &w, sizeof(w));
	bool live = READ_ONCE(host->live);
	u32 error = le32_to_cpu(w.error);
	u64 table = le64_to_cpu(w.table);

	if (err)
		return err;
	if (ctm_conn_peer(conn) != ctm_home_of(host->gpid))
		return -EAGAIN;
	if (!error && !ctm_rw_choose(w.version, w.version))
		error = EPROTO;
	/* A restore does not outlast a reboot of home. */
	if (!error && (live || !host->table || table == host->table)) {
		if (table != host->table)
			ctm_outage_new_table(host, table);
		host->unknown = false;
		return 1;
	}
	if (live && error == ENOENT && !host->unknown) {
		host->unknown = true;
		pr_notice_ratelimited("continuum: process %s: its home has no record of it; waiting\n",
				      ctm_gpid_string(host->gpid));
	}
	if (live && (error == EAGAIN || error == ENOENT))
		return -EAGAIN;
	spin_lock(&host->lock);
	host->dead = true;
	spin_unlock(&host->lock);
	return -ESTALE;
}

/* Returns 0, 1 for a WELCOME that accepts this host, or -errno. */
static int on_frame(struct ctm_rhost *host, struct ctm_conn *conn)
{
	struct ctm_rw_head head;
	int err = ctm_conn_recv(conn, &head, sizeof(head));

	if (err)
		return err;
	switch (ctm_rw_head_check(&head)) {
	case CTM_RW_RESULT:
		return on_result(host, conn, le64_to_cpu(head.id), le32_to_cpu(head.len));
	case CTM_RW_READY:
		return on_ready(host, conn);
	case CTM_RW_FILE:
		return ctm_rkept_receive(host, conn, le32_to_cpu(head.len));
	case CTM_RW_WELCOME:
		return on_welcome(host, conn);
	default:
		return -EBADMSG;
	}
}

/*
 * Returns true once home is declared dead or has left the cluster, or is no longer the boot that
 * @conn (if not NULL) leads to. Until then it may just be slow.
 */
static bool home_gone(struct ctm_rhost *host, struct ctm_conn *conn)
{
	struct ctm_peer_info info;

	if (!ctm_node_is_up() || ctm_peer_by_id(ctm_home_of(host->gpid), &info))
		return true;
	return info.state == CTM_PEER_DEAD || info.state == CTM_PEER_LEFT ||
	       (conn && info.boot != ctm_conn_peer_boot(conn));
}

/* Handles one frame. Returns 0, -ETIME if none arrives for a while, or another -errno. */
static int receive_one(struct ctm_rhost *host, struct ctm_conn *conn)
{
	int err = ctm_conn_poll(conn, CTM_RFILE_IDLE_MS);

	if (err > 0)
		err = min(on_frame(host, conn), 0);
	else if (!err)
		err = home_gone(host, conn) ? -EHOSTUNREACH : -ETIME;
	if (err == -EBADMSG)
		pr_notice_ratelimited("continuum: remote files: bad frame from node %08x\n",
				      ctm_conn_peer(conn));
	return ctm_rhost_lost(host) ? -ESHUTDOWN : err;
}

static void receive(struct ctm_rhost *host, struct ctm_conn *conn)
{
	int err;

	do {
		err = receive_one(host, conn);
		if (!err || err == -ETIME)
			ctm_outage_heard(host, !err);
		if (err == -ETIME)
			ctm_rlog_send(host);	/* if memory was short before */
	} while (!err || err == -ETIME);
}

int ctm_rop_call_first(struct ctm_rhost *host, struct ctm_conn *conn, struct ctm_rop *op)
{
	int err;

	if (!ctm_rop_queue(host, op))
		return -ESHUTDOWN;
	err = ctm_rw_send(conn, CTM_RW_OP, op->id, &op->w, sizeof(op->w), op->data, op->len, false);
	while ((!err || err == -ETIME) && op_pending(host, op)) {
		err = receive_one(host, conn);
		if (err == -ETIME)		/* the process has no deputy yet */
			ctm_outage_tick(host);
	}
	finish_op(host, op);
	return err;
}

/*
 * Exchanges HELLO and WELCOME, then publishes the connection in host->conn. Until then only this
 * thread uses it. A worker resends the backlog: home answers some operations immediately, so this
 * thread must be free to receive.
 */
static int open_session(struct ctm_rhost *host, struct ctm_conn *conn)
{
	int err;

	ctm_conn_set_timeout(conn, CTM_RFILE_IO_MS);
	err = send_hello(host, conn, false);
	while (!err)			/* a home that is stopping sends other frames first */
		err = on_frame(host, conn);
	if (err > 0)
		err = ctm_outage_resume(host, conn);
	if (err)
		return err;
	mutex_lock(&host->send);
	host->conn = conn;
	host->gen++;
	WRITE_ONCE(host->behind, true);
	if (ctm_rhost_lost(host)) {
		host->conn = NULL;
		err = -ESHUTDOWN;
	}
	mutex_unlock(&host->send);
	if (!err)
		queue_kick(host);
	return err;
}

/* Returns false if home has not accepted the connection. */
static bool use_connection(struct ctm_link *link, struct ctm_conn *conn, u32 node)
{
	struct ctm_rhost *host = container_of(link, struct ctm_rhost, link);

	if (open_session(host, conn))
		return false;
	ctm_rnodes_wake(host);		/* pollers must subscribe again on the new connection */
	wake_up_all(&host->room);
	receive(host, conn);
	ctm_conn_abort(conn);		/* unblocks a sender that holds host->send */
	mutex_lock(&host->send);
	host->conn = NULL;
	mutex_unlock(&host->send);
	return true;
}

static bool wanted(struct ctm_rhost *host)
{
	return READ_ONCE(host->stop) || host->away || ctm_rhost_needs_home(host);
}

/* Returns true if the link thread must exit. ctm_rhost_live() can allow a new one to start. */
static bool over(struct ctm_rhost *host)
{
	bool yes;

	spin_lock(&host->lock);
	yes = host->stop || host->dead;
	if (yes)
		host->thread = false;
	spin_unlock(&host->lock);
	return yes;
}

static bool await_link_needed(struct ctm_link *link, u32 *node)
{
	struct ctm_rhost *host = container_of(link, struct ctm_rhost, link);

	*node = ctm_home_of(host->gpid);
	while (!over(host)) {
		wait_event_idle(host->wake, wanted(host));
		if (!ctm_rhost_lost(host))
			return true;
	}
	return false;
}

static void pause_link(struct ctm_link *link, u32 node, unsigned int delay_ms)
{
	struct ctm_rhost *host = container_of(link, struct ctm_rhost, link);

	if (!ctm_node_is_up())
		ctm_outage_give_up(host);
	if (ctm_rhost_lost(host))
		return;
	if (READ_ONCE(host->live))
		ctm_outage_tick(host);
	else if (home_gone(host, NULL))	/* a restore does not wait */
		fail_all(host);
	/* A home that is stopping accepts connections, so the delay would not grow. */
	if (host->away && ktime_get_seconds() - host->away_since > 2)
		delay_ms = max(delay_ms, CTM_RFILE_IDLE_MS);
	wait_event_idle_timeout(host->wake, READ_ONCE(host->stop), msecs_to_jiffies(delay_ms));
}

static void finish_link(struct ctm_link *link)
{
	struct ctm_rhost *host = container_of(link, struct ctm_rhost, link);

	fail_all(host);
	ctm_outage_end(host);
	wake_up_all(&host->room);
	ctm_rnodes_wake(host);
	ctm_rhost_put(host);
}

static const struct ctm_link_ops link_ops = {
	.channel = CTM_CHANNEL_RFILE,
	.connect_ms = CONNECT_MS,
	.retry_ms = RETRY_FIRST_MS,
	.retry_max_ms = RETRY_MAX_MS,
	.get_target = await_link_needed,
	.session = use_connection,
	.pause = pause_link,
	.finish = finish_link,
};

/* ---- lifetime ---- */

struct ctm_rhost *ctm_rhost_new(struct ctm_process *p)
{
	struct ctm_rhost *host = kzalloc(sizeof(*host), GFP_KERNEL_ACCOUNT);

	if (!host)
		return NULL;
	kref_init(&host->ref);
	host->gpid = p->gpid;
	host->link.ops = &link_ops;
	spin_lock_init(&host->lock);
	mutex_init(&host->start);
	mutex_init(&host->send);
	INIT_LIST_HEAD(&host->ops);
	INIT_LIST_HEAD(&host->nodes);
	INIT_LIST_HEAD(&host->asked);
	INIT_LIST_HEAD(&host->kept);
	mutex_init(&host->log.order);
	mutex_init(&host->log.lock);
	init_waitqueue_head(&host->room);
	init_waitqueue_head(&host->wake);
	INIT_WORK(&host->kick, kick);
	return host;
}

static void release_rhost(struct kref *ref)
{
	struct ctm_rhost *host = container_of(ref, struct ctm_rhost, ref);

	ctm_rkept_free(host);
	mem_cgroup_put(host->memcg);
	kvfree(host->log.buf);
	kfree(host);
}

void ctm_rhost_put(struct ctm_rhost *host)
{
	if (host)
		kref_put(&host->ref, release_rhost);
}

void ctm_rhost_expect(struct ctm_rhost *host)
{
	WRITE_ONCE(host->expected, true);
	if (!start_link(host))
		wake_up(&host->wake);
}

void ctm_rhost_live(struct ctm_rhost *host, u32 epoch, bool keep)
{
	bool unused, arrives;

	spin_lock(&host->lock);
	arrives = !host->live;
	unused = !keep && !host->live && list_empty(&host->nodes);
	/* After recovery this copy is valid again, although home rejected its old epoch. */
	if (host->epoch != epoch) {
		host->dead = false;
		host->hello_full = false;	/* send a HELLO with the new epoch first */
	}
	host->live = true;
	host->epoch = epoch;
	WRITE_ONCE(host->expected, false);
	spin_unlock(&host->lock);
	if (unused) {
		ctm_rhost_stop(host);	/* no remote files; socket(2) creates a new state */
		return;
	}
	ctm_rnodes_wake(host);		/* polls during the restore got no answer */
	if (!READ_ONCE(host->table))
		return;
	if (!start_link(host))
		wake_up(&host->wake);
	queue_kick(host);
	if (arrives)
		ctm_rlog_sync(host);
}

/* Considers only operations without a waiter. The others can block at home indefinitely. */
static bool has_posted(struct ctm_rhost *host)
{
	struct ctm_rop *op;
	bool any = false;

	spin_lock(&host->lock);
	list_for_each_entry(op, &host->ops, link)
		any |= (op->nowait && op->w.op != cpu_to_le32(CTM_RW_FSYNC)) || op->left;
	spin_unlock(&host->lock);
	return any;
}

bool ctm_rhost_closed_all(struct ctm_rhost *host)
{
	struct ctm_rop *op;
	bool any = false;

	spin_lock(&host->lock);
	list_for_each_entry(op, &host->ops, link)
		any |= op->w.op == cpu_to_le32(CTM_RW_CLOSE);
	spin_unlock(&host->lock);
	return !any || ctm_rhost_lost(host);
}

void ctm_rhost_drain(struct ctm_rhost *host)
{
	wait_event_timeout(host->room, !has_posted(host) || ctm_rhost_lost(host),
			   msecs_to_jiffies(DRAIN_MS));
}

/* Waiting callers get -EIO from the link thread, or from here if there is no thread. */
void ctm_rhost_stop(struct ctm_rhost *host)
{
	bool thread;

	spin_lock(&host->lock);
	host->stop = true;
	thread = host->thread;
	spin_unlock(&host->lock);
	mutex_lock(&host->send);
	if (host->conn)
		ctm_conn_abort(host->conn);
	mutex_unlock(&host->send);
	wake_up_all(&host->wake);
	wake_up_all(&host->room);
	if (!thread)
		fail_all(host);
	ctm_remote_forget(host);
}
