// SPDX-License-Identifier: GPL-2.0
/*
 * homefs.c - home's files for a process that is away: the streams between server and mount
 *
 * The host connects.  At home the thread that serves the connection gives it to the program that
 * is bound to the process, as a file, says so to the host, and stays until that file is closed or
 * the connection is aborted, which the file outlives: then it only answers EIO.  So does the
 * host's file, which belongs to a mount.  Nothing is sent again: when home is found dead, or this
 * node for home, the mount is dead until the process moves.
 *
 * 9P's client waits for the server's answer even for a task that was killed.  The server may be
 * stopped, or stand in a file system that does not answer: so each stream of a mount is watched, and
 * broken off when a task of the capsule cannot die.
 *
 * servers_lock covers the list of servers, and what waits for each.
 */
#include <linux/anon_inodes.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/pid_namespace.h>
#include <linux/poll.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>
#include <linux/uio.h>
#include <linux/workqueue.h>

#include "compat/compat.h"
#include "net/transport.h"
#include "remote/homefs.h"

#define CONNECT_MS	5000u
#define IO_MS		15000u
#define TAKE_MS		10000u	/* the server makes a process for each */
#define LOOK_MS		500u
#define WATCH_MS	10000u
#define WATCH_LOOKS	3u
#define LEFT_MS		60000u	/* a host that the process has left may use the stream no longer */
#define LOST_MS		30000u	/* a call by path lasts no longer, whatever becomes of home */

#define VERSION		1u

/* host to home */
struct hello {
	__le64 gpid;
	__le32 version;
	__le32 uid;
	__le32 gid;
	__le32 pad;
};
static_assert(sizeof(struct hello) == 24, "wire");

/* and back; then the stream is the server's */
struct answer {
	__le32 error;
	__le32 pad;
};
static_assert(sizeof(struct answer) == 8, "wire");

/** struct stream - a connection as a file; at home its serving thread has a reference, too */
struct stream {
	struct kref ref;
	struct ctm_conn *conn;		/* a reference; of one that we opened, all of it */
	bool outgoing;
	struct delayed_work watch;	/* on the host; it alone has the next three */
	struct pid *keeper;
	struct pid *dying;		/* found at the last look, ... */
	unsigned int looks;		/* ... and at so many before */
	bool taken, closed;		/* at home */
	wait_queue_head_t wait;		/* for these */
	struct list_head waiting;	/* servers_lock */
};

/** struct ctm_homefs_server - lives as long as the file that was bound */
struct ctm_homefs_server {
	struct list_head all;
	struct list_head waiting;	/* streams that it has not taken */
	struct ctm_process *p;		/* a reference */
	u32 uid, gid;
};

static LIST_HEAD(servers);
static DEFINE_SPINLOCK(servers_lock);

/* ---- the watch ---- */

/*
 * A task of the capsule that has been killed or ends, and is still there; or the keeper, when it has
 * ended and the mount has not.  A reference, or NULL
 */
static struct pid *find_dying(struct pid *keeper)
{
	struct task_struct *g, *t;
	struct pid *pid = NULL;

	rcu_read_lock();
	if (!pid_task(keeper, PIDTYPE_TGID))
		pid = get_pid(keeper);
	for_each_process_thread(g, t) {
		if (pid)
			break;
		if (t->exit_state || !(t->flags & PF_EXITING || fatal_signal_pending(t)) ||
		    task_active_pid_ns(t) != ns_of_pid(keeper))
			continue;
		pid = get_pid(task_pid(t));
	}
	rcu_read_unlock();
	return pid;
}

static void watch(struct work_struct *work)
{
	struct stream *s = container_of(to_delayed_work(work), struct stream, watch);
	struct pid *pid = find_dying(s->keeper);

	s->looks = pid && pid == s->dying ? s->looks + 1 : 0;
	put_pid(s->dying);
	s->dying = pid;
	if (s->looks < WATCH_LOOKS)
		schedule_delayed_work(&s->watch, msecs_to_jiffies(WATCH_MS));
	else
		ctm_conn_abort(s->conn);
}

static void watch_end(struct stream *s)
{
	cancel_delayed_work_sync(&s->watch);
	put_pid(s->dying);
	put_pid(s->keeper);
}

/* ---- the file ---- */

static struct stream *stream_new(struct ctm_conn *conn, bool outgoing)
{
	struct stream *s = kzalloc(sizeof(*s), GFP_KERNEL_ACCOUNT);

	if (!s)
		return NULL;
	kref_init(&s->ref);
	s->conn = conn;
	s->outgoing = outgoing;
	ctm_conn_set_patience(conn, LOST_MS);
	init_waitqueue_head(&s->wait);
	INIT_LIST_HEAD(&s->waiting);
	if (outgoing) {
		s->keeper = get_pid(task_tgid(current));
		INIT_DELAYED_WORK(&s->watch, watch);
		schedule_delayed_work(&s->watch, msecs_to_jiffies(WATCH_MS));
	}
	return s;
}

static void stream_free(struct kref *ref)
{
	struct stream *s = container_of(ref, struct stream, ref);

	if (s->outgoing) {
		watch_end(s);
		ctm_conn_close(s->conn);
	} else {
		ctm_conn_put(s->conn);
	}
	kfree(s);
}

/* The end is an error: to a client of 9P none of its own would be one. */
static ssize_t verdict(ssize_t ret)
{
	return ret > 0 || ret == -EAGAIN || ret == -ERESTARTSYS || ret == -EFAULT ? ret :
	       ret == -EINTR ? -ERESTARTSYS : -EIO;
}

static bool waits(const struct kiocb *iocb)
{
	return !(iocb->ki_filp->f_flags & O_NONBLOCK || iocb->ki_flags & IOCB_NOWAIT);
}

static ssize_t stream_read(struct kiocb *iocb, struct iov_iter *to)
{
	struct stream *s = iocb->ki_filp->private_data;

	return iov_iter_count(to) ? verdict(ctm_conn_read(s->conn, to, waits(iocb))) : 0;
}

static ssize_t stream_write(struct kiocb *iocb, struct iov_iter *from)
{
	struct stream *s = iocb->ki_filp->private_data;

	return iov_iter_count(from) ? verdict(ctm_conn_write(s->conn, from, waits(iocb))) : 0;
}

static __poll_t stream_poll(struct file *f, struct poll_table_struct *pt)
{
	struct stream *s = f->private_data;

	return ctm_conn_file_poll(s->conn, f, pt);
}

static int stream_release(struct inode *inode, struct file *f)
{
	struct stream *s = f->private_data;

	WRITE_ONCE(s->closed, true);
	wake_up_all(&s->wait);
	kref_put(&s->ref, stream_free);
	return 0;
}

static const struct file_operations stream_fops = {
	.owner		= THIS_MODULE,
	.read_iter	= stream_read,
	.write_iter	= stream_write,
	.poll		= stream_poll,
	.release	= stream_release,
};

/* Takes over a reference, unless it fails.  Return: fd or -errno */
static int stream_install(struct stream *s)
{
	struct file *f;
	int fd = get_unused_fd_flags(O_CLOEXEC);

	if (fd < 0)
		return fd;
	f = anon_inode_getfile("[continuum-homefs]", &stream_fops, s, O_RDWR);
	if (IS_ERR(f)) {
		put_unused_fd(fd);
		return PTR_ERR(f);
	}
	fd_install(fd, f);
	return fd;
}

/* ---- home: the program that serves ---- */

static struct ctm_homefs_server *server_of(u64 gpid)
{
	struct ctm_homefs_server *s;

	lockdep_assert_held(&servers_lock);
	list_for_each_entry(s, &servers, all)
		if (s->p->gpid == gpid)
			return s;
	return NULL;
}

static int enter_server(struct ctm_homefs_server *s)
{
	int err = 0;

	spin_lock(&servers_lock);
	if (server_of(s->p->gpid))
		err = -EBUSY;
	else
		list_add_tail(&s->all, &servers);
	spin_unlock(&servers_lock);
	return err;
}

struct ctm_homefs_server *ctm_homefs_bind(const struct ctm_homefs *arg)
{
	struct ctm_homefs_server *s;
	struct ctm_process *p;
	int err = -EINVAL;

	if (!capable(CAP_SYS_ADMIN))
		return ERR_PTR(-EPERM);
	p = ctm_process_find(arg->gpid);
	if (!p)
		return ERR_PTR(-ESRCH);
	if (!ctm_process_is_home(p) || !(READ_ONCE(p->flags) & CTM_ADOPT_HOMEFS))
		goto err_process;
	s = kzalloc(sizeof(*s), GFP_KERNEL_ACCOUNT);
	err = -ENOMEM;
	if (!s)
		goto err_process;
	INIT_LIST_HEAD(&s->waiting);
	s->p = p;
	s->uid = arg->uid;
	s->gid = arg->gid;
	err = enter_server(s);
	if (!err)
		return s;
	kfree(s);
err_process:
	ctm_process_put(p);
	return ERR_PTR(err);
}

/* who waits here to be taken is told by his time, which is over soon */
void ctm_homefs_unbind(struct ctm_homefs_server *s)
{
	spin_lock(&servers_lock);
	list_del(&s->all);
	while (!list_empty(&s->waiting))
		list_del_init(s->waiting.next);
	spin_unlock(&servers_lock);
	ctm_process_put(s->p);
	kfree(s);
}

/* with a reference for its file */
static struct stream *take_stream(struct ctm_homefs_server *server)
{
	struct stream *s;

	spin_lock(&servers_lock);
	s = list_first_entry_or_null(&server->waiting, struct stream, waiting);
	if (s) {
		list_del_init(&s->waiting);
		kref_get(&s->ref);
	}
	spin_unlock(&servers_lock);
	return s;
}

int ctm_homefs_next(struct ctm_homefs_server *server, struct ctm_homefs *arg)
{
	struct stream *s = NULL;
	int fd = wait_event_interruptible(server->p->wait, READ_ONCE(server->p->ended) ||
					  (s = take_stream(server)));

	if (fd)
		return fd;
	if (!s)
		return -ESRCH;
	fd = stream_install(s);
	if (fd < 0) {
		kref_put(&s->ref, stream_free);
		return fd;
	}
	arg->fd = fd;
	WRITE_ONCE(s->taken, true);
	wake_up_all(&s->wait);
	return 0;
}

/* ---- home: the thread of a connection ---- */

/* it may ask who has the process, or will have it if a move that home has agreed to ends well */
static int may_ask(struct ctm_process *p, u32 node)
{
	int err;

	spin_lock(&p->lock);
	err = p->ended ? -ESRCH : p->leaving_to != node && p->host != node ? -EPERM : 0;
	spin_unlock(&p->lock);
	return err;
}

static bool still_may(const struct ctm_conn *conn, u64 gpid)
{
	struct ctm_process *p = ctm_process_find(gpid);
	bool may = p && !may_ask(p, ctm_conn_peer(conn));

	ctm_process_put(p);
	return may;
}

/* until its file is closed, the connection broken, or the process long gone from that node */
static void await_end(struct stream *s, u64 gpid)
{
	unsigned long seen = jiffies;

	while (!READ_ONCE(s->closed) && !ctm_conn_aborted(s->conn) &&
	       time_before(jiffies, seen + msecs_to_jiffies(LEFT_MS))) {
		if (still_may(s->conn, gpid))
			seen = jiffies;
		wait_event_idle_timeout(s->wait, READ_ONCE(s->closed), msecs_to_jiffies(LOOK_MS));
	}
}

static int queue_stream(struct stream *s, const struct hello *h)
{
	struct ctm_process *p = ctm_process_find(le64_to_cpu(h->gpid));
	struct ctm_homefs_server *server;
	int err = p ? may_ask(p, ctm_conn_peer(s->conn)) : -ESRCH;

	if (err)
		goto out;
	spin_lock(&servers_lock);
	server = server_of(p->gpid);
	if (!server)
		err = -ESRCH;
	else if (server->uid != le32_to_cpu(h->uid) || server->gid != le32_to_cpu(h->gid))
		err = -EACCES;
	else
		list_add_tail(&s->waiting, &server->waiting);
	spin_unlock(&servers_lock);
	if (!err)
		wake_up_all(&p->wait);
out:
	ctm_process_put(p);
	return err;
}

static int give(struct stream *s, const struct hello *h)
{
	int err = queue_stream(s, h);

	if (err)
		return err;
	wait_event_idle_timeout(s->wait, READ_ONCE(s->taken), msecs_to_jiffies(TAKE_MS));
	spin_lock(&servers_lock);
	list_del_init(&s->waiting);
	spin_unlock(&servers_lock);
	return READ_ONCE(s->taken) ? 0 : -ETIMEDOUT;
}

static void serve(struct ctm_conn *conn)
{
	struct answer a = {};
	struct stream *s;
	struct hello h;
	int err;

	ctm_conn_set_timeout(conn, IO_MS);
	if (ctm_conn_recv(conn, &h, sizeof(h)))
		return;
	s = stream_new(ctm_conn_get(conn), false);
	if (!s) {
		ctm_conn_put(conn);
		return;
	}
	ctm_conn_set_timeout(conn, 0);
	err = le32_to_cpu(h.version) == VERSION ? give(s, &h) : -EPROTO;
	a.error = cpu_to_le32(-err);
	if (!ctm_conn_send(conn, &a, sizeof(a), false) && !err)
		await_end(s, le64_to_cpu(h.gpid));
	kref_put(&s->ref, stream_free);
}

/* ---- host ---- */

static int ask_home(struct ctm_conn *conn, u64 gpid, u32 uid, u32 gid)
{
	struct hello h = {
		.gpid = cpu_to_le64(gpid),
		.version = cpu_to_le32(VERSION),
		.uid = cpu_to_le32(uid),
		.gid = cpu_to_le32(gid),
	};
	struct answer a;
	int err;

	ctm_conn_set_timeout(conn, IO_MS);
	err = ctm_conn_send(conn, &h, sizeof(h), false);
	if (!err)
		err = ctm_conn_recv(conn, &a, sizeof(a));
	ctm_conn_set_timeout(conn, 0);
	if (err)
		return err;
	return le32_to_cpu(a.error) < MAX_ERRNO ? -(int)le32_to_cpu(a.error) : -EPROTO;
}

int ctm_homefs_open(struct ctm_process *p, u32 uid, u32 gid)
{
	struct ctm_conn *conn = ctm_conn_open(CTM_GPID_NODE(p->gpid), CTM_CHANNEL_HOMEFS, CONNECT_MS, NULL);
	struct stream *s;
	int fd;

	if (IS_ERR(conn))
		return PTR_ERR(conn);
	fd = ask_home(conn, p->gpid, uid, gid);
	if (fd)
		goto err_close;
	s = stream_new(conn, true);
	fd = -ENOMEM;
	if (!s)
		goto err_close;
	fd = stream_install(s);
	if (fd < 0)
		kref_put(&s->ref, stream_free);
	return fd;

err_close:
	ctm_conn_close(conn);
	return fd;
}

int ctm_homefs_init(void)
{
	ctm_channel_serve(CTM_CHANNEL_HOMEFS, serve);
	return 0;
}

void ctm_homefs_exit(void)
{
	ctm_channel_serve(CTM_CHANNEL_HOMEFS, NULL);
}
