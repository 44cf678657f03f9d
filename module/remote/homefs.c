// SPDX-License-Identifier: GPL-2.0
/*
 * Byte streams between the file server at home and the 9P mount on a remote host.
 *
 * The host connects. At home, the thread that serves the connection hands it as a file to the
 * server that is bound to the process, and sends the host a reply. The thread then stays until that
 * file is closed or the connection is aborted. The file outlives an aborted connection and returns
 * -EIO, as does the host's file, which belongs to a mount. Nothing is retransmitted: once either
 * node declares the other dead, the mount is unusable until the process migrates.
 *
 * The 9P client waits for the server's reply even if the calling task was killed. The server may be
 * stopped, or blocked in an unresponsive file system. A watchdog therefore aborts a mount's stream
 * when a task of the capsule is unable to exit, or when the server leaves a request unanswered
 * during a migration, whose worker may be the one that waits.
 *
 * servers_lock protects the list of servers and each server's list of waiting streams.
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
#define TAKE_MS		10000u	/* the server forks for each stream */
#define LOOK_MS		500u
#define WATCH_MS	10000u
#define WATCH_LOOKS	3u
#define LEFT_MS		60000u	/* how long a former host may keep its stream */
#define LOST_MS		30000u	/* bounds a path operation when home is unreachable */

#define VERSION		1u

/* Request from the host to home. */
struct homefs_hello {
	__le64 gpid;
	__le32 version;
	__le32 uid;
	__le32 gid;
	__le32 pad;
};
static_assert(sizeof(struct homefs_hello) == 24, "wire");

/* Reply from home. After it, the stream belongs to the server. */
struct homefs_reply {
	__le32 error;
	__le32 pad;
};
static_assert(sizeof(struct homefs_reply) == 8, "wire");

/* A connection presented as a file. At home, the connection's thread also holds a reference. */
struct stream {
	struct kref ref;
	struct ctm_conn *conn;		/* a reference; an outgoing connection is also owned */
	bool outgoing;
	struct delayed_work watch;	/* watchdog on the host; owns the next four fields */
	unsigned int stalls;	/* consecutive checks that found a migration without a reply */
	struct pid *keeper;
	struct pid *dying;		/* exiting task found by the last check */
	unsigned int looks;		/* consecutive earlier checks that found it too */
	u64 gpid;			/* on the host; constant */
	bool asked, heard;		/* a write came last; a read came since the last check */
	bool taken, closed;		/* at home */
	wait_queue_head_t wait;		/* woken when @taken or @closed is set */
	struct list_head waiting;	/* servers_lock */
};

/* A file server at home. It lives as long as the file that was bound. */
struct ctm_homefs_server {
	struct list_head all;
	struct list_head waiting;	/* streams that it has not accepted yet */
	struct ctm_process *p;		/* a reference */
	u32 uid, gid;
};

static LIST_HEAD(servers);
static DEFINE_SPINLOCK(servers_lock);

/* ---- watchdog ---- */

/*
 * Finds a task of the capsule that was killed or is exiting but has not finished. If the keeper is
 * gone while the mount still exists, the keeper counts as that task. Returns a reference, or NULL.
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

static bool stalls_migration(struct stream *s)
{
	struct ctm_process *p = ctm_process_find(s->gpid);
	bool ret = p && READ_ONCE(p->under_way) && READ_ONCE(s->asked) && !READ_ONCE(s->heard);

	WRITE_ONCE(s->heard, false);
	ctm_process_put(p);
	return ret;
}

static void check_stuck_tasks(struct work_struct *work)
{
	struct stream *s = container_of(to_delayed_work(work), struct stream, watch);
	struct pid *pid = find_dying(s->keeper);

	s->looks = pid && pid == s->dying ? s->looks + 1 : 0;
	put_pid(s->dying);
	s->dying = pid;
	s->stalls = stalls_migration(s) ? s->stalls + 1 : 0;
	if (s->looks < WATCH_LOOKS && s->stalls <= WATCH_LOOKS)
		schedule_delayed_work(&s->watch, msecs_to_jiffies(WATCH_MS));
	else
		ctm_conn_abort(s->conn);
}

static void stop_watchdog(struct stream *s)
{
	cancel_delayed_work_sync(&s->watch);
	put_pid(s->dying);
	put_pid(s->keeper);
}

/* ---- the stream's file ---- */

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
		INIT_DELAYED_WORK(&s->watch, check_stuck_tasks);
		schedule_delayed_work(&s->watch, msecs_to_jiffies(WATCH_MS));
	}
	return s;
}

static void stream_free(struct kref *ref)
{
	struct stream *s = container_of(ref, struct stream, ref);

	if (s->outgoing) {
		stop_watchdog(s);
		ctm_conn_close(s->conn);
	} else {
		ctm_conn_put(s->conn);
	}
	kfree(s);
}

/* Maps EOF and connection errors to -EIO. The 9P client would not treat EOF as an error. */
static ssize_t map_io_result(ssize_t ret)
{
	return ret > 0 || ret == -EAGAIN || ret == -ERESTARTSYS || ret == -EFAULT ? ret :
	       ret == -EINTR ? -ERESTARTSYS : -EIO;
}

static bool may_block(const struct kiocb *iocb)
{
	return !(iocb->ki_filp->f_flags & O_NONBLOCK || iocb->ki_flags & IOCB_NOWAIT);
}

static ssize_t stream_read(struct kiocb *iocb, struct iov_iter *to)
{
	struct stream *s = iocb->ki_filp->private_data;
	ssize_t n = iov_iter_count(to) ?
		    map_io_result(ctm_conn_read(s->conn, to, may_block(iocb))) : 0;

	if (n > 0) {
		WRITE_ONCE(s->asked, false);
		WRITE_ONCE(s->heard, true);
	}
	return n;
}

static ssize_t stream_write(struct kiocb *iocb, struct iov_iter *from)
{
	struct stream *s = iocb->ki_filp->private_data;

	WRITE_ONCE(s->asked, true);
	return iov_iter_count(from) ?
		map_io_result(ctm_conn_write(s->conn, from, may_block(iocb))) : 0;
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

/* Returns a descriptor or -errno. On success the file takes over the caller's reference. */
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

/* ---- home: the file server ---- */

static struct ctm_homefs_server *find_server(u64 gpid)
{
	struct ctm_homefs_server *s;

	lockdep_assert_held(&servers_lock);
	list_for_each_entry(s, &servers, all)
		if (s->p->gpid == gpid)
			return s;
	return NULL;
}

static int add_server(struct ctm_homefs_server *s)
{
	int err = 0;

	spin_lock(&servers_lock);
	if (find_server(s->p->gpid))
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
	err = add_server(s);
	if (!err)
		return s;
	kfree(s);
err_process:
	ctm_process_put(p);
	return ERR_PTR(err);
}

/* Streams that are still waiting are not woken; they time out after TAKE_MS. */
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

/* Returns the next waiting stream with a reference for its file, or NULL. */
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

/* ---- home: the connection's thread ---- */

/* Admits only the current host, and the destination of a migration that home has approved. */
static int check_peer(struct ctm_process *p, u32 node)
{
	int err;

	spin_lock(&p->lock);
	err = p->ended ? -ESRCH : p->leaving_to != node && p->host != node ? -EPERM : 0;
	spin_unlock(&p->lock);
	return err;
}

static bool peer_still_allowed(const struct ctm_conn *conn, u64 gpid)
{
	struct ctm_process *p = ctm_process_find(gpid);
	bool may = p && !check_peer(p, ctm_conn_peer(conn));

	ctm_process_put(p);
	return may;
}

/*
 * Waits until the file is closed, the connection is aborted, or the process has been gone from the
 * peer for LEFT_MS.
 */
static void await_end(struct stream *s, u64 gpid)
{
	unsigned long seen = jiffies;

	while (!READ_ONCE(s->closed) && !ctm_conn_aborted(s->conn) &&
	       time_before(jiffies, seen + msecs_to_jiffies(LEFT_MS))) {
		if (peer_still_allowed(s->conn, gpid))
			seen = jiffies;
		wait_event_idle_timeout(s->wait, READ_ONCE(s->closed), msecs_to_jiffies(LOOK_MS));
	}
}

static int queue_stream(struct stream *s, const struct homefs_hello *h)
{
	struct ctm_process *p = ctm_process_find(le64_to_cpu(h->gpid));
	struct ctm_homefs_server *server;
	int err = p ? check_peer(p, ctm_conn_peer(s->conn)) : -ESRCH;

	if (!err && !ctm_conn_charge(s->conn, le32_to_cpu(h->uid)))
		err = -EDQUOT;
	if (err)
		goto out;
	spin_lock(&servers_lock);
	server = find_server(p->gpid);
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

static int hand_to_server(struct stream *s, const struct homefs_hello *h)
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

static void serve_homefs_conn(struct ctm_conn *conn)
{
	struct homefs_reply a = {};
	struct stream *s;
	struct homefs_hello h;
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
	err = le32_to_cpu(h.version) == VERSION ? hand_to_server(s, &h) : -EPROTO;
	a.error = cpu_to_le32(-err);
	if (!ctm_conn_send(conn, &a, sizeof(a), false) && !err)
		await_end(s, le64_to_cpu(h.gpid));
	kref_put(&s->ref, stream_free);
}

/* ---- host ---- */

static int request_stream(struct ctm_conn *conn, u64 gpid, u32 uid, u32 gid)
{
	struct homefs_hello h = {
		.gpid = cpu_to_le64(gpid),
		.version = cpu_to_le32(VERSION),
		.uid = cpu_to_le32(uid),
		.gid = cpu_to_le32(gid),
	};
	struct homefs_reply a;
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
	struct ctm_conn *conn = ctm_conn_open(CTM_GPID_NODE(p->gpid), CTM_CHANNEL_HOMEFS,
					      CONNECT_MS, NULL);
	struct stream *s;
	int fd;

	if (IS_ERR(conn))
		return PTR_ERR(conn);
	fd = request_stream(conn, p->gpid, uid, gid);
	if (fd)
		goto err_close;
	s = stream_new(conn, true);
	fd = -ENOMEM;
	if (!s)
		goto err_close;
	s->gpid = p->gpid;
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
	ctm_channel_serve(CTM_CHANNEL_HOMEFS, serve_homefs_conn);
	return 0;
}

void ctm_homefs_exit(void)
{
	ctm_channel_serve(CTM_CHANNEL_HOMEFS, NULL);
}
