// SPDX-License-Identifier: GPL-2.0
/*
 * Byte streams between the relay of a view on a remote host and its file server at home.
 *
 * The host connects. At home, the thread that serves the connection queues it for the listener,
 * which accepts it as a file. The thread then stays until that file is closed or the connection is
 * aborted. The files on both nodes outlive an aborted connection and return -EIO. The relay then
 * connects again.
 *
 * streams_lock protects the queue and the number of listeners.
 */
#include <linux/anon_inodes.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/poll.h>
#include <linux/slab.h>
#include <linux/uaccess.h>
#include <linux/uio.h>

#include "base/fs_kind.h"
#include "compat/compat.h"
#include "core/rwire.h"
#include "net/transport.h"
#include "process/sysv.h"
#include "remote/homefs_internal.h"
#include "remote/locals.h"

#define CONNECT_MS	5000u
#define IO_MS		15000u
#define TAKE_MS		10000u	/* for the listener to accept a stream */
#define LOOK_MS		500u
#define LEFT_MS		60000u	/* how long a former host may keep its stream */
#define HELLO_FLAGS	(CTM_HOMEFS_SHARED | CTM_HOMEFS_PRIVILEGED)
#define LOST_MS		30000u	/* unacknowledged data ends a connection after this time */

/* Request from the host to home. See struct ctm_homefs, and core/rwire.h for the versions. */
struct homefs_hello {
	__le64 gpid;
	__le64 session;
	__le32 version;
	__le32 uid;
	__le32 flags;
	__le32 oldest;
};
static_assert(sizeof(struct homefs_hello) == 32, "wire");

/* Reply from home. After it, the stream belongs to the server. */
struct homefs_reply {
	__le32 error;
	__le32 version;
};
static_assert(sizeof(struct homefs_reply) == 8, "wire");

/* A connection presented as a file. At home, the connection's thread also holds a reference. */
struct stream {
	struct kref ref;
	struct ctm_conn *conn;		/* a reference; an outgoing connection is also owned */
	bool outgoing;
	struct homefs_hello hello;	/* at home; constant */
	u64 cgroup;			/* at home: of the process's caller; constant */
	u32 loginuid;			/* the same */
	bool taken, closed;		/* at home */
	u32 epoch;			/* at home: the last in which the peer was admitted */
	bool lost;			/* at home: the peer's copy has been given up */
	wait_queue_head_t wait;		/* woken when @taken or @closed is set */
	struct list_head waiting;	/* streams_lock */
};

static LIST_HEAD(streams);		/* not yet accepted */
static unsigned int listeners;
static DEFINE_SPINLOCK(streams_lock);
static DECLARE_WAIT_QUEUE_HEAD(streams_wait);

int ctm_homefs_install(const char *name, const struct file_operations *fops, void *data)
{
	return anon_inode_getfd(name, fops, data, O_RDWR | O_CLOEXEC);
}

long ctm_homefs_ioctl(struct file *f, unsigned int nr, unsigned long uarg,
		      int (*fn)(void *data, struct ctm_homefs *arg))
{
	void __user *user = (void __user *)uarg;
	struct ctm_homefs arg;
	int err;

	if (nr != CTM_IOC_HOMEFS)
		return -ENOTTY;
	if (copy_from_user(&arg, user, sizeof(arg)))
		return -EFAULT;
	if (arg.size != sizeof(arg) || arg.flags & ~CTM_HOMEFS_FLAGS)
		return -EINVAL;
	err = fn(f->private_data, &arg);
	return !err && copy_to_user(user, &arg, sizeof(arg)) ? -EFAULT : err;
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
	return s;
}

static void stream_free(struct kref *ref)
{
	struct stream *s = container_of(ref, struct stream, ref);

	if (s->outgoing)
		ctm_conn_close(s->conn);
	else
		ctm_conn_put(s->conn);
	kfree(s);
}

/* Maps EOF and connection errors to -EIO. */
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

	return iov_iter_count(to) ? map_io_result(ctm_conn_read(s->conn, to, may_block(iocb))) : 0;
}

static ssize_t stream_write(struct kiocb *iocb, struct iov_iter *from)
{
	struct stream *s = iocb->ki_filp->private_data;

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
	return ctm_homefs_install("[continuum-view]", &stream_fops, s);
}

/* ---- home: the listener ---- */

static int accept_stream(struct ctm_homefs *arg)
{
	struct stream *s;

	spin_lock(&streams_lock);
	s = list_first_entry_or_null(&streams, struct stream, waiting);
	if (s) {
		list_del_init(&s->waiting);
		kref_get(&s->ref);
	}
	spin_unlock(&streams_lock);
	if (!s)
		return -EAGAIN;
	arg->gpid = le64_to_cpu(s->hello.gpid);
	arg->session = le64_to_cpu(s->hello.session);
	arg->uid = le32_to_cpu(s->hello.uid);
	arg->flags = le32_to_cpu(s->hello.flags);
	arg->cgroup = s->cgroup;
	arg->type = s->loginuid;
	arg->state = ctm_conn_peer(s->conn);
	kref_get(&s->ref);		/* another thread can close the descriptor at once */
	arg->fd = stream_install(s);
	if (arg->fd < 0)
		kref_put(&s->ref, stream_free);
	WRITE_ONCE(s->taken, arg->fd >= 0);
	wake_up_all(&s->wait);
	kref_put(&s->ref, stream_free);
	return min(arg->fd, 0);
}

static int find_writers(struct ctm_homefs *arg)
{
	struct file *f = fget_raw(arg->fd);
	const struct super_block *sb;
	int err;

	if (!f)
		return -EBADF;
	/* A user's overlay may lie on that user's FUSE server. */
	sb = f->f_path.dentry->d_sb;
	err = ctm_fs_users(sb) && !ctm_fs_local(sb) ? -EPERM : 0;
	arg->state = inode_is_open_for_write(file_inode(f)) ? CTM_HOMEFS_WRITERS : 0;
	arg->handle = max(atomic_read(&file_inode(f)->i_writecount), 0);
	/* On an overlay, a writer may count in either inode or in both. */
	if (ctm_homefs_inode(f) != file_inode(f))
		arg->handle += max(atomic_read(&ctm_homefs_inode(f)->i_writecount), 0);
	fput(f);
	return err;
}

static int call_listener(void *unused, struct ctm_homefs *arg)
{
	switch (arg->op) {
	case CTM_HOMEFS_ACCEPT:
		return accept_stream(arg);
	case CTM_HOMEFS_USERS:
		return find_writers(arg);
	case CTM_HOMEFS_LOST:
		return ctm_ipc_next_lost(&arg->type, &arg->handle, &arg->gpid) ? 0 : -ENOENT;
	}
	return -EINVAL;
}

void ctm_homefs_wake(void)
{
	wake_up_all(&streams_wait);
}

static long listener_ioctl(struct file *f, unsigned int nr, unsigned long uarg)
{
	return ctm_homefs_ioctl(f, nr, uarg, call_listener);
}

static __poll_t listener_poll(struct file *f, struct poll_table_struct *pt)
{
	poll_wait(f, &streams_wait, pt);
	return list_empty_careful(&streams) && !ctm_ipc_any_lost() ? 0 : EPOLLIN;
}

static void count_listeners(int change)
{
	spin_lock(&streams_lock);
	listeners += change;
	spin_unlock(&streams_lock);
}

static int listener_release(struct inode *inode, struct file *f)
{
	count_listeners(-1);
	return 0;
}

static const struct file_operations listener_fops = {
	.owner		= THIS_MODULE,
	.unlocked_ioctl	= listener_ioctl,
	.poll		= listener_poll,
	.release	= listener_release,
};

static int open_listener(struct ctm_homefs *arg)
{
	count_listeners(1);
	arg->fd = ctm_homefs_install("[continuum-views]", &listener_fops, NULL);
	if (arg->fd < 0)
		count_listeners(-1);
	return min(arg->fd, 0);
}

/* ---- home: the connection's thread ---- */

/*
 * Admits only the current host, and the destination of a migration that home has approved. A shared
 * view serves many children of a fork, which end independently, so any node may have one.
 */
static int check_peer(struct stream *s)
{
	struct ctm_process *p = ctm_process_find(le64_to_cpu(s->hello.gpid));
	u32 node = ctm_conn_peer(s->conn);
	int err = -ESRCH;

	if (p) {
		spin_lock(&p->lock);
		if (!p->ended)
			err = p->leaving_to != node && p->host != node ? -EPERM : 0;
		s->lost = err && p->lost.node == node &&
			  p->lost.boot == ctm_conn_peer_boot(s->conn) && p->lost.epoch >= s->epoch;
		s->epoch = err ? s->epoch : p->epoch;
		spin_unlock(&p->lock);
		ctm_process_put(p);
	}
	return le32_to_cpu(s->hello.flags) & CTM_HOMEFS_SHARED ? 0 : err;
}

/* Finds out by whom the process's family was started. */
static void find_caller(struct stream *s)
{
	struct ctm_process *p = ctm_process_find(le64_to_cpu(s->hello.gpid));
	struct ctm_process *root = p ? ctm_process_find(p->family) : NULL;

	s->cgroup = root && root->confinement.boot == ctm_node_boot() ?
		    READ_ONCE(root->confinement.cgroup) : 0;
	s->loginuid = root ? READ_ONCE(root->confinement.loginuid) : -1;
	ctm_process_put(root);
	ctm_process_put(p);
}

/*
 * Waits until the file is closed, the connection is aborted, or the process has been gone from the
 * peer for LEFT_MS. A copy that was given up must not change the files of its successor.
 */
static void await_end(struct stream *s)
{
	unsigned long seen = jiffies;

	while (!READ_ONCE(s->closed) && !ctm_conn_aborted(s->conn) &&
	       ctm_home_of(le64_to_cpu(s->hello.gpid)) == ctm_node_id() &&
	       time_before(jiffies, seen + msecs_to_jiffies(LEFT_MS))) {
		if (!check_peer(s))
			seen = jiffies;
		else if (s->lost)
			ctm_conn_abort(s->conn);
		wait_event_idle_timeout(s->wait, READ_ONCE(s->closed), msecs_to_jiffies(LOOK_MS));
	}
}

static int admit_stream(struct stream *s)
{
	u32 uid = le32_to_cpu(s->hello.uid);
	int err = check_peer(s);

	if (!ctm_rw_choose(s->hello.oldest, s->hello.version) ||
	    le32_to_cpu(s->hello.flags) & ~HELLO_FLAGS)
		return -EPROTO;
	if (err || ctm_home_of(le64_to_cpu(s->hello.gpid)) != ctm_node_id())
		return err ?: -ESRCH;
	if ((!uid || le32_to_cpu(s->hello.flags) & CTM_HOMEFS_PRIVILEGED) && !ctm_node_allow_root())
		return -EACCES;
	if (!ctm_conn_charge(s->conn, uid))
		return -EDQUOT;
	find_caller(s);
	return READ_ONCE(listeners) ? 0 : -ECONNREFUSED;
}

static int hand_to_listener(struct stream *s)
{
	int err = 0;

	spin_lock(&streams_lock);
	if (listeners)
		list_add_tail(&s->waiting, &streams);
	else
		err = -ECONNREFUSED;
	spin_unlock(&streams_lock);
	if (err)
		return err;
	wake_up_all(&streams_wait);
	wait_event_idle_timeout(s->wait, READ_ONCE(s->taken), msecs_to_jiffies(TAKE_MS));
	spin_lock(&streams_lock);
	list_del_init(&s->waiting);
	spin_unlock(&streams_lock);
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
	s->hello = h;
	err = admit_stream(s);
	a.error = cpu_to_le32(-err);
	a.version = cpu_to_le32(ctm_rw_choose(h.oldest, h.version));
	/* Reply first: a server that is running already writes as soon as it has the stream. */
	if (!ctm_conn_send(conn, &a, sizeof(a), false) && !err && !hand_to_listener(s))
		await_end(s);
	kref_put(&s->ref, stream_free);
}

/* ---- host ---- */

static int request_stream(struct ctm_conn *conn, const struct ctm_homefs *arg)
{
	struct homefs_hello h = {
		.gpid = cpu_to_le64(arg->gpid),
		.session = cpu_to_le64(arg->session),
		.version = cpu_to_le32(CTM_RW_VERSION),
		.oldest = cpu_to_le32(CTM_RW_OLDEST),
		.uid = cpu_to_le32(arg->uid),
		.flags = cpu_to_le32(arg->flags & HELLO_FLAGS),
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
	if (!a.error && !ctm_rw_choose(a.version, a.version))
		return -EPROTO;
	return le32_to_cpu(a.error) < MAX_ERRNO ? -(int)le32_to_cpu(a.error) : -EPROTO;
}

static int connect_home(struct ctm_homefs *arg)
{
	char said[CTM_REASON_MAX];	/* keeps the relay's retries out of the kernel log */
	struct ctm_conn *conn = ctm_conn_open(ctm_home_of(arg->gpid), CTM_CHANNEL_HOMEFS,
					      CONNECT_MS, said);
	struct stream *s;
	int err;

	if (IS_ERR(conn))
		return PTR_ERR(conn);
	err = request_stream(conn, arg);
	s = err ? NULL : stream_new(conn, true);
	if (!s) {
		ctm_conn_close(conn);
		return err ?: -ENOMEM;
	}
	arg->fd = stream_install(s);
	if (arg->fd < 0)
		kref_put(&s->ref, stream_free);
	return min(arg->fd, 0);
}

int ctm_homefs_call(struct ctm_homefs *arg)
{
	if (arg->op != CTM_HOMEFS_TABLE && !capable(CAP_SYS_ADMIN))
		return -EPERM;
	switch (arg->op) {
	case CTM_HOMEFS_LISTEN:
		return open_listener(arg);
	case CTM_HOMEFS_TABLE:
		return ctm_homefs_table(arg);
	case CTM_HOMEFS_CONNECT:
		return connect_home(arg);
	case CTM_HOMEFS_MARK:
		return ctm_homefs_mark(arg);
	case CTM_HOMEFS_STATE:
		return ctm_homefs_state(arg);
	case CTM_HOMEFS_CACHE:
		return ctm_homefs_cache(arg);
	case CTM_HOMEFS_CHARGE:
		return ctm_homefs_charge(arg);
	case CTM_HOMEFS_APPENDED:
		return ctm_homefs_appended(arg);
	case CTM_HOMEFS_DEVICE:
		return ctm_homefs_device(arg);
	case CTM_HOMEFS_MOUNTS:
		return ctm_homefs_mounts(arg);
	case CTM_HOMEFS_LOCAL_PATHS:
		return ctm_locals_configure(arg);
	case CTM_HOMEFS_COPIES:
		return ctm_homefs_copies(arg);
	case CTM_HOMEFS_TASK:
		return ctm_homefs_task(arg);
	case CTM_HOMEFS_GUESS:
		return ctm_homefs_guess_path(arg);
	case CTM_HOMEFS_RIGHTS:
		return ctm_homefs_rights(arg);
	}
	return -EINVAL;
}

int ctm_homefs_init(void)
{
	ctm_homefs_table_init();
	ctm_channel_serve(CTM_CHANNEL_HOMEFS, serve_homefs_conn);
	return 0;
}

void ctm_homefs_exit(void)
{
	struct ctm_homefs lost;

	ctm_channel_serve(CTM_CHANNEL_HOMEFS, NULL);
	ctm_locals_exit();
	ctm_homefs_mount_exit();
	ctm_homefs_table_exit();
	while (ctm_ipc_next_lost(&lost.type, &lost.handle, &lost.gpid))
		;
}
