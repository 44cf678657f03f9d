// SPDX-License-Identifier: GPL-2.0
/*
 * CTM_IOC_CALL: a byte stream from a program to continuumd on another node.
 *
 * The module vouches for the caller's identity and knows nothing of what the two then say. On the
 * called node, the connection's thread queues the stream for continuumd and stays until the file is
 * closed, the connection is aborted or the stream has been idle for too long.
 */
#include <linux/anon_inodes.h>
#include <linux/slab.h>
#include <linux/uio.h>

#include "base/quota.h"
#include "lifecycle/internal.h"
#include "lifecycle/record.h"
#include "process/access.h"

#define CONNECT_MS	5000
#define ACCEPT_MS	10000
#define PIECE		SZ_64K
#define IDLE		(600 * HZ)

struct call {
	struct kref ref;
	struct ctm_conn *conn;		/* a reference; owned if @outgoing */
	struct ctm_caller by;
	struct list_head waiting;	/* calls_lock */
	struct ctm_slot slot;		/* incoming calls only */
	unsigned long used;		/* jiffies */
	bool outgoing, answered, closed;
};

static LIST_HEAD(calls);
/* continuumd serves each incoming call with a process, which no cgroup of the caller limits. */
static CTM_DEFINE_POOL(servers, 512, 64);
static DEFINE_SPINLOCK(calls_lock);
static DECLARE_WAIT_QUEUE_HEAD(calls_wait);

static struct call *call_new(struct ctm_conn *conn, bool outgoing)
{
	struct call *c = kzalloc(sizeof(*c), GFP_KERNEL_ACCOUNT);

	if (!c)
		return NULL;
	kref_init(&c->ref);
	c->conn = outgoing ? conn : ctm_conn_get(conn);
	c->outgoing = outgoing;
	c->answered = outgoing;
	c->used = jiffies;
	return c;
}

static void call_free(struct kref *ref)
{
	struct call *c = container_of(ref, struct call, ref);

	if (c->outgoing)
		ctm_conn_close(c->conn);
	else
		ctm_conn_put(c->conn);
	ctm_slot_put(&c->slot);
	kfree(c);
}

/* The user can stall a page fault, which must not happen under the lock of the socket. */
static ssize_t transfer(struct call *c, struct iov_iter *user)
{
	struct kvec v = { .iov_len = min_t(size_t, iov_iter_count(user), PIECE) };
	struct iov_iter own;
	ssize_t n = -EFAULT;

	if (!v.iov_len)
		return 0;
	v.iov_base = kvmalloc(v.iov_len, GFP_KERNEL_ACCOUNT);
	if (!v.iov_base)
		return -ENOMEM;
	iov_iter_kvec(&own, iov_iter_rw(user), &v, 1, v.iov_len);
	if (iov_iter_rw(user) == READ) {
		n = ctm_conn_read(c->conn, &own, true);
		if (n > 0 && copy_to_iter(v.iov_base, n, user) != n)
			n = -EFAULT;
	} else if (copy_from_iter_full(v.iov_base, v.iov_len, user)) {
		n = ctm_conn_write(c->conn, &own, true);
	}
	kvfree(v.iov_base);
	return n;
}

static ssize_t call_read(struct kiocb *iocb, struct iov_iter *to)
{
	struct call *c = iocb->ki_filp->private_data;

	return transfer(c, to);
}

static ssize_t call_write(struct kiocb *iocb, struct iov_iter *from)
{
	struct call *c = iocb->ki_filp->private_data;
	ssize_t n, done = 0;

	WRITE_ONCE(c->used, jiffies);
	do {
		n = transfer(c, from);
		done += max(n, 0l);
	} while (n == PIECE);
	return done ?: n;
}

static int call_release(struct inode *inode, struct file *f)
{
	struct call *c = f->private_data;

	WRITE_ONCE(c->closed, true);
	wake_up_all(&calls_wait);
	kref_put(&c->ref, call_free);
	return 0;
}

static const struct file_operations call_fops = {
	.owner		= THIS_MODULE,
	.read_iter	= call_read,
	.write_iter	= call_write,
	.release	= call_release,
};

/* Consume the caller's reference, also on failure. */
static int install(struct call *c, struct ctm_call *arg)
{
	arg->fd = anon_inode_getfd("[continuum-call]", &call_fops, c, O_RDWR | O_CLOEXEC);
	if (arg->fd >= 0)
		return 0;
	WRITE_ONCE(c->closed, true);
	kref_put(&c->ref, call_free);
	return arg->fd;
}

static int accept_call(struct ctm_call *arg)
{
	struct call *c;

	if (!capable(CAP_SYS_ADMIN))
		return -EPERM;
	spin_lock(&calls_lock);
	c = list_first_entry_or_null(&calls, struct call, waiting);
	if (c) {
		list_del_init(&c->waiting);
		kref_get(&c->ref);
		c->answered = true;
	}
	spin_unlock(&calls_lock);
	if (!c)
		return -EAGAIN;
	arg->node = ctm_conn_peer(c->conn);
	arg->uid = c->by.uid;
	arg->gid = c->by.gid;
	arg->flags = CTM_CALL_ACCEPT | (c->by.flags & CTM_CALLER_ADMIN ? CTM_CALL_ADMIN : 0);
	return install(c, arg);
}

static int make_call(struct ctm_call *arg)
{
	char why[CTM_REASON_MAX];
	struct ctm_conn *conn = ctm_conn_open(arg->node, CTM_CHANNEL_DAEMON, CONNECT_MS, why);
	struct call *c = NULL;
	struct ctm_caller by;
	u32 error = 0;
	int err;

	if (IS_ERR(conn))
		return PTR_ERR(conn);
	ctm_caller_current(&by);
	ctm_conn_set_timeout(conn, CONNECT_MS);
	err = ctm_conn_send(conn, &by, sizeof(by), false) ?:
	      ctm_conn_recv(conn, &error, sizeof(error));
	ctm_conn_set_timeout(conn, 0);
	if (!err && !error)
		c = call_new(conn, true);
	if (c)
		return install(c, arg);
	ctm_conn_close(conn);
	return err ?: error == EDQUOT ? -EDQUOT : error ? -ECONNREFUSED : -ENOMEM;
}

int ctm_daemon_call(struct ctm_call *arg)
{
	return arg->flags & CTM_CALL_ACCEPT ? accept_call(arg) : make_call(arg);
}

bool ctm_daemon_call_waits(void)
{
	return !list_empty(&calls);
}

static bool is_over(struct call *c)
{
	unsigned long limit = READ_ONCE(c->answered) ? IDLE : msecs_to_jiffies(ACCEPT_MS);

	return READ_ONCE(c->closed) || ctm_conn_aborted(c->conn) ||
	       time_after(jiffies, READ_ONCE(c->used) + limit);
}

void ctm_serve_daemon_call(struct ctm_conn *conn)
{
	struct call *c = call_new(conn, false);
	u32 error;

	if (!c)
		return;
	ctm_conn_set_timeout(conn, CONNECT_MS);
	if (ctm_conn_recv(conn, &c->by, sizeof(c->by)))
		goto out;
	error = !ctm_record_has_daemon() ? ECONNREFUSED :
		!ctm_slot_take(&servers, &c->slot, 0, c->by.uid) ? EDQUOT : 0;
	if (ctm_conn_send(conn, &error, sizeof(error), false) || error)
		goto out;
	ctm_conn_set_timeout(conn, 0);
	spin_lock(&calls_lock);
	list_add_tail(&c->waiting, &calls);
	spin_unlock(&calls_lock);
	wake_up_all(&ctm_recorder_wait);
	while (!is_over(c))
		wait_event_idle_timeout(calls_wait, READ_ONCE(c->closed), HZ / 2);
	spin_lock(&calls_lock);
	list_del_init(&c->waiting);
	spin_unlock(&calls_lock);
	if (!READ_ONCE(c->closed))
		ctm_conn_abort(conn);
out:
	kref_put(&c->ref, call_free);
}
