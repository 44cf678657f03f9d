// SPDX-License-Identifier: GPL-2.0
/*
 * Terminal relay: the connection between home and host.
 *
 * Home connects, because it knows where the process runs. After the handshake both sides work
 * alike. Each connection has a sender thread and a receiver, which is the link thread at home and
 * the transport's thread on the host. Each side keeps data until it is acknowledged, and resends it
 * on the next connection.
 *
 * Only t->conn is valid. Frames on any other connection are ignored, so that a former host cannot
 * interfere.
 */
#include <linux/kthread.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>

#include "base/strerror.h"
#include "compat/compat.h"
#include "net/peers.h"
#include "process/format.h"
#include "remote/tty_internal.h"

#define CONNECT_MS	5000u
#define IO_MS		15000u
#define IDLE_MS		1000u
#define RETRY_MS	300u
#define CHUNK		(16u << 10)
#define HOME_LOST_MS	2000u

/* Runs only the home_lost work items. Module exit waits for them to finish. */
static struct workqueue_struct *watch_wq;
static bool leaving;
static atomic_t watches = ATOMIC_INIT(0);
static DECLARE_WAIT_QUEUE_HEAD(watches_wait);

static bool is_current_conn(struct ctm_term *t, struct ctm_conn *conn)
{
	return READ_ONCE(t->conn) == conn;
}

void ctm_term_cut(struct ctm_term *t)
{
	mutex_lock(&t->conn_lock);
	if (t->conn)
		ctm_conn_abort(t->conn);
	spin_lock(&t->lock);
	t->conn = NULL;
	spin_unlock(&t->lock);
	mutex_unlock(&t->conn_lock);
	wake_up_all(&t->wait);
}

/* ---- sending ---- */

/* Returns true if there is data to acknowledge or enough new room to grant. Needs t->lock. */
static bool ack_due(struct ctm_term *t, u64 *off, u64 *limit)
{
	struct ctm_stream *rx = ctm_term_rx(t);

	*off = t->home ? rx->head : rx->tail;
	*limit = rx->tail + CTM_TERM_WINDOW;
	return *off != t->told_off || *limit >= t->told_limit + CTM_TERM_WINDOW / 2;
}

/* Returns the number of bytes to send next. Needs t->lock. */
static u32 data_due(struct ctm_term *t)
{
	struct ctm_stream *tx = ctm_term_tx(t);
	u64 limit = t->home ? t->limit : max(t->limit, t->granted);
	u64 end = t->flushing ? tx->head : min(tx->head, limit);

	return end > t->sent ? min_t(u64, end - t->sent, CHUNK) : 0;
}

static bool work_due(struct ctm_term *t, struct ctm_conn *conn)
{
	u64 off, limit;
	bool due;

	spin_lock(&t->lock);
	due = t->conn != conn || data_due(t) || ack_due(t, &off, &limit);
	spin_unlock(&t->lock);
	return due;
}

static int send_ack(struct ctm_term *t, struct ctm_conn *conn)
{
	struct {
		struct ctm_rw_head head;
		struct ctm_rw_tack ack;
	} f = { .head.kind = cpu_to_le16(CTM_RW_TACK), .head.len = cpu_to_le32(sizeof(f.ack)) };
	u64 off, limit;
	bool due;

	spin_lock(&t->lock);
	due = ack_due(t, &off, &limit);
	if (due) {
		t->told_off = off;
		t->told_limit = limit;
	}
	spin_unlock(&t->lock);
	f.ack.off = cpu_to_le64(off);
	f.ack.limit = cpu_to_le64(limit);
	return due ? ctm_conn_send(conn, &f, sizeof(f), false) : 0;
}

static int send_data(struct ctm_term *t, struct ctm_conn *conn, struct ctm_rw_head *head)
{
	u64 from;
	u32 len;

	spin_lock(&t->lock);
	from = t->sent;
	len = t->conn == conn ? data_due(t) : 0;
	if (len) {
		ctm_stream_peek(ctm_term_tx(t), from, (u8 *)(head + 1), len);
		t->sent += len;
	}
	spin_unlock(&t->lock);
	if (!len)
		return 0;
	*head = (struct ctm_rw_head){
		.kind = cpu_to_le16(CTM_RW_TDATA),
		.len = cpu_to_le32(len),
		.id = cpu_to_le64(from),
	};
	return ctm_conn_send(conn, head, sizeof(*head) + len, false);
}

struct sender {
	struct ctm_term *t;
	struct ctm_conn *conn;
	struct ctm_rw_head *frame;	/* followed by CHUNK bytes */
};

static int sender_main(void *arg)
{
	struct sender *s = arg;
	int err = 0;

	while (!kthread_should_stop()) {
		wait_event_idle(s->t->wait, kthread_should_stop() ||
				(!err && work_due(s->t, s->conn)));
		if (kthread_should_stop())
			break;
		if (!is_current_conn(s->t, s->conn))
			err = -ESHUTDOWN;
		if (!err)
			err = send_ack(s->t, s->conn);
		if (!err)
			err = send_data(s->t, s->conn, s->frame);
		if (err)
			ctm_conn_abort(s->conn);	/* the receiver then stops us */
	}
	return 0;
}

/* ---- receiving ---- */

/*
 * Appends received data. This waits for room only if the peer exceeded the window to flush. If the
 * deputy makes no room, the connection ends, and the peer sends the rest again on the next one.
 */
static int store_received(struct ctm_term *t, struct ctm_conn *conn, const u8 *data, u32 len)
{
	struct ctm_stream *rx = ctm_term_rx(t);
	unsigned long end = jiffies + msecs_to_jiffies(IO_MS);
	u32 n;

	while (len && is_current_conn(t, conn) && time_before(jiffies, end)) {
		mutex_lock(&rx->wr);
		n = is_current_conn(t, conn) ? ctm_stream_put(t, rx, data, len) : 0;
		mutex_unlock(&rx->wr);
		data += n;
		len -= n;
		if (len)
			wait_event_idle_timeout(t->wait, !is_current_conn(t, conn) ||
						READ_ONCE(rx->head) - READ_ONCE(rx->tail) <
						rx->size, HZ);
	}
	return len ? -ESHUTDOWN : 0;
}

/* At home, discards received output if the deputy is gone. */
static void drop_output(struct ctm_term *t)
{
	if (!t->home || !READ_ONCE(t->hungup))
		return;
	mutex_lock(&t->out.rd);
	spin_lock(&t->lock);
	t->out.tail = t->out.head;
	spin_unlock(&t->lock);
	mutex_unlock(&t->out.rd);
	wake_up_all(&t->wait);
}

static int on_data(struct ctm_term *t, struct ctm_conn *conn, u64 off, u32 len, u8 *buf)
{
	/* Only this thread advances the head while @conn is current. */
	u64 head = READ_ONCE(ctm_term_rx(t)->head);
	u32 skip;
	int err = 0;

	if (off > head)
		return -EBADMSG;
	while (len && !err) {
		u32 n = min(len, CHUNK);

		err = ctm_conn_recv(conn, buf, n);
		if (err)
			break;
		skip = min_t(u64, head - off, n);	/* already received */
		err = store_received(t, conn, buf + skip, n - skip);
		drop_output(t);
		off += n;
		head += n - skip;
		len -= n;
	}
	return err;
}

static int on_ack(struct ctm_term *t, struct ctm_conn *conn)
{
	struct ctm_stream *tx = ctm_term_tx(t);
	struct ctm_rw_tack a;
	int err = ctm_conn_recv(conn, &a, sizeof(a));
	u64 off = le64_to_cpu(a.off);

	if (err)
		return err;
	spin_lock(&t->lock);
	if (t->conn != conn) {
		err = -ESHUTDOWN;
	} else if (off > t->sent) {
		err = -EBADMSG;
	} else {
		tx->tail = max(tx->tail, off);
		t->limit = max(t->limit, le64_to_cpu(a.limit));
	}
	spin_unlock(&t->lock);
	wake_up_all(&t->wait);
	return err;
}

static int on_frame(struct ctm_term *t, struct ctm_conn *conn, u8 *buf)
{
	struct ctm_rw_head head;
	int err = ctm_conn_recv(conn, &head, sizeof(head));

	if (err)
		return err;
	switch (ctm_rw_head_check(&head)) {
	case CTM_RW_TDATA:
		return on_data(t, conn, le64_to_cpu(head.id), le32_to_cpu(head.len), buf);
	case CTM_RW_TACK:
		return on_ack(t, conn);
	default:
		return -EBADMSG;
	}
}

static void receive(struct ctm_term *t, struct ctm_conn *conn, u8 *buf)
{
	int err;

	do {
		err = ctm_conn_poll(conn, IDLE_MS);
		if (err > 0)
			err = on_frame(t, conn, buf);
	} while (!err && is_current_conn(t, conn));
	if (err == -EBADMSG)
		pr_notice_ratelimited("continuum: terminal: bad frame from node %08x\n",
				      ctm_conn_peer(conn));
}

/*
 * Relays data on either side, after the HELLO exchange has made @conn current. Returns when the
 * connection has ended; the caller may then close it.
 */
static void run(struct ctm_term *t, struct ctm_conn *conn)
{
	struct sender s = { .t = t, .conn = conn };
	struct task_struct *task;
	u8 *buf = kmalloc(CHUNK, GFP_KERNEL);

	s.frame = kmalloc(sizeof(*s.frame) + CHUNK, GFP_KERNEL);
	if (!buf || !s.frame)
		goto out;
	task = kthread_run(sender_main, &s, "ctm-term/%x", CTM_GPID_SEQ(t->p->gpid));
	if (!IS_ERR(task)) {
		receive(t, conn, buf);
		ctm_conn_abort(conn);	/* unblocks the sender */
		kthread_stop(task);
	}
out:
	kfree(s.frame);
	kfree(buf);
	mutex_lock(&t->conn_lock);
	spin_lock(&t->lock);
	if (t->conn == conn)
		t->conn = NULL;
	spin_unlock(&t->lock);
	mutex_unlock(&t->conn_lock);
}

/* Makes @conn current, with the offsets from the handshake. Needs t->lock. */
static void set_current_conn(struct ctm_term *t, struct ctm_conn *conn, u64 sent, u64 limit)
{
	t->sent = sent;
	t->limit = limit;
	t->told_off = 0;		/* forces an initial ACK: the HELLO may be out of date */
	t->told_limit = 0;
	t->conn = conn;
}

static int send_hello(struct ctm_conn *conn, const struct ctm_rw_thello *mine)
{
	struct ctm_rw_head head = {
		.kind = cpu_to_le16(CTM_RW_THELLO),
		.len = cpu_to_le32(sizeof(*mine)),
	};
	int err = ctm_conn_send(conn, &head, sizeof(head), true);

	return err ?: ctm_conn_send(conn, mine, sizeof(*mine), false);
}

static int recv_hello(struct ctm_conn *conn, struct ctm_rw_thello *h)
{
	struct ctm_rw_head head;
	int err = ctm_conn_recv(conn, &head, sizeof(head));

	if (!err && ctm_rw_head_check(&head) != CTM_RW_THELLO)
		err = -EBADMSG;
	if (!err)
		err = ctm_conn_recv(conn, h, sizeof(*h));
	return err ?: ctm_rw_choose(h->oldest, h->version) ? 0 : -EPROTO;
}

/* ---- home ---- */

/* The host's HELLO says how much input it has received and how much its keeper has read. */
static int accept_host(struct ctm_term *t, struct ctm_conn *conn, const struct ctm_rw_thello *h,
		       u32 node)
{
	u64 taken = le64_to_cpu(h->in), got = le64_to_cpu(h->in_got);
	int err = 0;

	if (h->error)
		return -ESRCH;
	mutex_lock(&t->conn_lock);
	spin_lock(&t->lock);
	if (t->ended || !t->remote || READ_ONCE(t->p->host) != node) {
		err = -ESHUTDOWN;
	} else if (taken < t->in.tail || taken > got || got > t->in.head ||
		   le64_to_cpu(h->out) < t->out.head) {
		err = -EBADMSG;
	} else {
		t->in.tail = taken;
		set_current_conn(t, conn, got, le64_to_cpu(h->limit));
	}
	spin_unlock(&t->lock);
	mutex_unlock(&t->conn_lock);
	return err;
}

static int session(struct ctm_term *t, struct ctm_conn *conn, u32 node)
{
	struct ctm_rw_thello h = {
		.gpid = cpu_to_le64(t->p->gpid),
		.version = cpu_to_le32(CTM_RW_VERSION),
		.oldest = cpu_to_le32(CTM_RW_OLDEST),
		.epoch = cpu_to_le32(READ_ONCE(t->p->epoch)),
	};
	int err;

	ctm_conn_set_timeout(conn, IO_MS);
	/* The host may give up first. TCP would then notice only at its next retransmission. */
	ctm_conn_set_patience(conn, IO_MS);
	spin_lock(&t->lock);
	h.in = cpu_to_le64(t->in.head);
	h.out = cpu_to_le64(t->out.head);
	h.limit = cpu_to_le64(t->out.tail + CTM_TERM_WINDOW);
	spin_unlock(&t->lock);
	err = send_hello(conn, &h);
	if (!err)
		err = recv_hello(conn, &h);
	if (!err)
		err = accept_host(t, conn, &h, node);
	if (!err)
		run(t, conn);
	if (err == -EBADMSG)
		pr_notice_ratelimited("continuum: terminal of process %s: node %08x sent inconsistent stream offsets\n",
				      ctm_gpid_string(t->p->gpid), node);
	return err;
}

/* Returns true if the link thread must exit. t->lock orders this with ctm_term_link_start(). */
static bool over(struct ctm_term *t)
{
	bool yes;

	spin_lock(&t->lock);
	yes = t->ended || !t->remote || !ctm_node_is_up();
	if (yes)
		t->thread = false;
	spin_unlock(&t->lock);
	return yes;
}

static bool find_host(struct ctm_link *link, u32 *node)
{
	struct ctm_term *t = container_of(link, struct ctm_term, link);

	if (over(t))
		return false;
	*node = READ_ONCE(t->p->host);
	return true;
}

static bool use_connection(struct ctm_link *link, struct ctm_conn *conn, u32 node)
{
	return !session(container_of(link, struct ctm_term, link), conn, node);
}

static void pause_link(struct ctm_link *link, u32 node, unsigned int delay_ms)
{
	struct ctm_term *t = container_of(link, struct ctm_term, link);

	wait_event_idle_timeout(t->wait, READ_ONCE(t->ended) || !READ_ONCE(t->remote) ||
				READ_ONCE(t->p->host) != node, msecs_to_jiffies(delay_ms));
}

static void finish_link(struct ctm_link *link)
{
	ctm_process_put(container_of(link, struct ctm_term, link)->p);
}

const struct ctm_link_ops ctm_term_link_ops = {
	.channel = CTM_CHANNEL_TERM,
	.connect_ms = CONNECT_MS,
	.retry_ms = RETRY_MS,
	.retry_max_ms = RETRY_MS,
	.get_target = find_host,
	.session = use_connection,
	.pause = pause_link,
	.finish = finish_link,
};

void ctm_term_link_start(struct ctm_term *t)
{
	bool start;
	int err;

	spin_lock(&t->lock);
	start = !t->thread && !t->ended;
	t->thread |= start;
	spin_unlock(&t->lock);
	if (!start)
		return;
	ctm_process_get(t->p);
	err = ctm_link_thread_start(&t->link, "ctm-tlink", CTM_GPID_SEQ(t->p->gpid));
	if (!err)
		return;
	pr_err("continuum: process %s: cannot start the terminal relay thread: %s\n",
	       ctm_gpid_string(t->p->gpid), ctm_error_string(err));
	spin_lock(&t->lock);
	t->thread = false;
	spin_unlock(&t->lock);
	ctm_process_put(t->p);
}

/* ---- host ---- */

/*
 * Hangs up the terminal once home has rebooted, or has been away for longer than home_timeout. The
 * work requeues itself while the process runs here without a connection from home.
 */
void ctm_term_home_lost(struct work_struct *work)
{
	struct ctm_term *t = container_of(to_delayed_work(work), struct ctm_term, home_lost);
	struct ctm_process *p = t->p;
	struct ctm_peer_info home = { .state = CTM_PEER_DEAD };
	bool rebooted, dead, done;

	ctm_peer_by_id(ctm_home_of(p->gpid), &home);
	spin_lock(&t->lock);
	t->home_boot = t->home_boot ?: home.boot;
	rebooted = home.boot && home.boot != t->home_boot;
	dead = !t->conn && ctm_node_is_up() &&
	       (rebooted || ktime_get_seconds() - t->cut_at > ctm_home_timeout());
	done = t->conn || !READ_ONCE(p->here) || READ_ONCE(leaving) || dead;
	if (done)
		t->watch = false;
	if (dead)
		t->hungup = true;
	assign_bit(CTM_AWAITS_TERMINAL, &p->awaits,
		   !done && (t->flushing || t->out.head - t->out.tail >= CTM_TERM_WINDOW));
	spin_unlock(&t->lock);
	if (!done) {
		queue_delayed_work(watch_wq, &t->home_lost, msecs_to_jiffies(HOME_LOST_MS));
		return;
	}
	if (dead) {
		ctm_event_process(CTM_NL_EV_PROCESS_OUTAGE, p->gpid, ctm_home_of(p->gpid),
				  rebooted ? "its terminal was lost in the reboot of its home" :
				  "its terminal was hung up after home_timeout");
		spin_lock(&p->lock);
		if (p->here)
			kill_pid(p->leader, SIGHUP, 1);
		spin_unlock(&p->lock);
		wake_up_all(&t->wait);
	}
	ctm_process_put(p);
	if (atomic_dec_and_test(&watches))
		wake_up(&watches_wait);
}

static void watch_home(struct ctm_term *t)
{
	bool start;

	spin_lock(&t->lock);
	start = !t->watch && READ_ONCE(t->p->here);
	t->watch |= start;
	if (start)
		t->cut_at = ktime_get_seconds();
	spin_unlock(&t->lock);
	if (!start)
		return;
	ctm_process_get(t->p);
	atomic_inc(&watches);
	queue_delayed_work(watch_wq, &t->home_lost, msecs_to_jiffies(HOME_LOST_MS));
}

bool ctm_term_hung_up(struct ctm_process *p)
{
	return READ_ONCE(p->term->hungup);
}

bool ctm_term_awaits_home(struct ctm_process *p)
{
	struct ctm_term *t = p->term;
	struct ctm_peer_info home;

	if (READ_ONCE(t->hungup) || READ_ONCE(p->killed) || !READ_ONCE(p->here) ||
	    !ctm_node_is_up())
		return false;
	if (!READ_ONCE(t->conn)) {
		watch_home(t);
		return true;
	}
	return ctm_peer_by_id(ctm_home_of(p->gpid), &home) || home.state != CTM_PEER_ALIVE;
}

/* Home's HELLO says how much output it has received and how much more it accepts. */
static int accept_home(struct ctm_term *t, struct ctm_conn *conn, const struct ctm_rw_thello *h,
		       struct ctm_rw_thello *reply)
{
	u64 got = le64_to_cpu(h->out);
	int err = 0;

	spin_lock(&t->lock);
	if (t->adrift) {		/* nothing was written yet: stream_room() reports none */
		t->out.head = t->out.tail = got;
		t->in.head = t->in.tail = le64_to_cpu(h->in);
		t->adrift = false;
	}
	if (got < t->out.tail || got > t->out.head || le64_to_cpu(h->in) < t->in.head) {
		err = -EBADMSG;
	} else {
		t->out.tail = got;
		t->home_boot = ctm_conn_peer_boot(conn);
		set_current_conn(t, conn, got, le64_to_cpu(h->limit));
		reply->in = cpu_to_le64(t->in.tail);
		reply->in_got = cpu_to_le64(t->in.head);
		reply->out = cpu_to_le64(t->out.head);
		reply->limit = cpu_to_le64(t->in.tail + CTM_TERM_WINDOW);
	}
	spin_unlock(&t->lock);
	wake_up_all(&t->wait);
	return err;
}

static int admit_home(struct ctm_process *p, struct ctm_conn *conn, const struct ctm_rw_thello *h,
		      struct ctm_rw_thello *reply)
{
	struct ctm_term *t = p ? READ_ONCE(p->term) : NULL;
	int err;

	if (!t || t->home || !READ_ONCE(p->here) ||
	    ctm_home_of(p->gpid) != ctm_conn_peer(conn) ||
	    le32_to_cpu(h->epoch) < READ_ONCE(p->epoch))
		return -ESRCH;
	if (!ctm_conn_charge(conn, READ_ONCE(p->uid)))
		return -EDQUOT;
	ctm_term_cut(t);
	mutex_lock(&t->conn_lock);
	err = t->conn ? -EBUSY : accept_home(t, conn, h, reply);
	mutex_unlock(&t->conn_lock);
	return err;
}

static void serve_tty_conn(struct ctm_conn *conn)
{
	struct ctm_rw_thello h, reply = {};
	struct ctm_process *p;
	int err;

	ctm_conn_set_timeout(conn, IO_MS);
	if (recv_hello(conn, &h))
		return;
	p = ctm_process_find(le64_to_cpu(h.gpid));
	err = admit_home(p, conn, &h, &reply);
	reply.gpid = h.gpid;
	reply.version = cpu_to_le32(ctm_rw_choose(h.oldest, h.version));
	reply.oldest = reply.version;
	reply.epoch = h.epoch;
	reply.error = cpu_to_le32(-err);
	if (send_hello(conn, &reply) && !err) {
		ctm_term_cut(p->term);
		err = -ECONNRESET;
	}
	if (!err)
		run(p->term, conn);
	if (p && p->term && !p->term->home)
		watch_home(p->term);
	ctm_process_put(p);
}

int ctm_term_init(void)
{
	watch_wq = alloc_workqueue("ctm_term", WQ_UNBOUND, 0);
	if (!watch_wq)
		return -ENOMEM;
	ctm_channel_serve(CTM_CHANNEL_TERM, serve_tty_conn);
	return 0;
}

/* Each pending home_lost work item finishes within HOME_LOST_MS. */
void ctm_term_exit(void)
{
	ctm_channel_serve(CTM_CHANNEL_TERM, NULL);
	WRITE_ONCE(leaving, true);
	wait_event(watches_wait, !atomic_read(&watches));
	destroy_workqueue(watch_wq);
}
