// SPDX-License-Identifier: GPL-2.0
/*
 * Unix sockets that are used only within the capsule. Other sockets stay on the home node (see
 * remote/sock.c).
 *
 * Connected pairs are recreated, whether socketpair(2) or accept(2) made them. A socket that can be
 * reached by its name stays on the home node, where other processes may connect to it. Its name
 * migrates instead, like a FIFO's (see pipe.c), in a checkpoint, or if it was bound on a remote
 * host by a process that has the host's paths.
 *
 * Queued stream data is read with MSG_PEEK and the socket's peek offset, which the process must not
 * be using. Peeking reports an empty message only once, and it delivers descriptors only to a user
 * process. How it treats out-of-band data depends on the kernel. All these are therefore read from
 * the receive queue, under its lock. For descriptors iolock is held too, which keeps receivers from
 * dequeuing.
 */
#include <linux/cred.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/net.h>
#include <net/af_unix.h>
#include <net/scm.h>
#include <net/sock.h>
#include <net/tcp_states.h>

#include "compat/compat.h"
#include "dump/internal.h"
#include "remote/file.h"
#include "remote/sock.h"

/* ---- descriptors in flight ---- */

/* The proxy for a socket on the home node has the same family, but it is not a struct unix_sock. */
bool ctm_sock_carries(struct file *f)
{
	struct sock *sk = ctm_sock_of(f);

	return sk && sk->sk_family == AF_UNIX && !ctm_rfile_handle(f) &&
	       atomic_read(&unix_sk(sk)->scm_stat.nr_fds);
}

/* Do not wait: a receiver may hold iolock for the whole duration of a page fault. */
static bool take_iolock(struct sock *sk)
{
	return CTM_LAYOUTS_KNOWN && mutex_trylock(&unix_sk(sk)->iolock);
}

int ctm_sock_collect(struct ctm_files *t, struct ctm_open *o)
{
	struct sock *sk = ctm_sock_of(o->file);
	struct sk_buff *skb;
	int i, err = 0;

	o->carries = ctm_sock_carries(o->file);
	if (!o->carries || !take_iolock(sk))
		return 0;
	spin_lock(&sk->sk_receive_queue.lock);
	skb_queue_walk(&sk->sk_receive_queue, skb) {
		const struct scm_fp_list *fp = ctm_unix_parms(skb)->fp;

		for (i = 0; !err && fp && i < fp->count; i++)
			err = ctm_files_flying(t, fp->fp[i]);
	}
	spin_unlock(&sk->sk_receive_queue.lock);
	mutex_unlock(&unix_sk(sk)->iolock);
	return err;
}

/* Store the file ids. Returns false if a file was not yet queued at ctm_sock_collect(). */
static bool fill_rights(struct ctm_files *t, const struct scm_fp_list *fp, struct ctm_rec_rights *r)
{
	BUILD_BUG_ON(SCM_MAX_FD != CTM_RIGHTS_MAX);
	for (r->n = 0; fp && r->n < fp->count; r->n++) {
		const struct ctm_open *o = ctm_files_find(t, fp->fp[r->n]);

		if (!o)
			return false;
		r->id[r->n] = o->id;
	}
	return true;
}

/* Write a RIGHTS record if skb @nr needs one. */
static int put_rights(struct ctm_dump *c, const struct ctm_open *o, struct sock *sk,
		      unsigned int nr)
{
	struct ctm_rec_rights *r = c->buf + sizeof(struct ctm_rec);
	bool known = take_iolock(sk);
	const struct sk_buff *skb;

	r->n = 0;
	if (known) {
		spin_lock(&sk->sk_receive_queue.lock);
		skb = ctm_nth_skb(sk, nr);
		if (skb)
			known = fill_rights(&ctm_state(c)->files, ctm_unix_parms(skb)->fp, r);
		spin_unlock(&sk->sk_receive_queue.lock);
		mutex_unlock(&unix_sk(sk)->iolock);
	}
	if (!known)
		return ctm_fail(c, -EOPNOTSUPP,
				"fd %d: a unix socket with descriptors in it that cannot be read: cannot move",
				o->fd);
	return r->n ? ctm_put_buf(c, CTM_REC_RIGHTS, struct_size(r, id, r->n)) : 0;
}

/* ---- names ---- */

/* Connected pairs are excluded, because their listener may belong to another process. */
const struct path *ctm_sock_file(const struct ctm_open *o)
{
	struct sock *sk = o->kind == CTM_FILE_SOCKET ? ctm_sock_of(o->file) : NULL;
	const struct path *path = sk && ctm_unix_address(sk) ? &unix_sk(sk)->path : NULL;

	return path && path->dentry && !d_unlinked(path->dentry) ? path : NULL;
}

/* Did the program choose a name? With SO_PASSCRED the kernel binds a socket to five digits. */
static bool has_chosen_name(struct sock *sk)
{
	const struct unix_address *a = ctm_unix_address(sk);

	return a && (a->name->sun_path[0] || a->len != offsetof(struct sockaddr_un, sun_path) + 6);
}

/* Return why bind(2) could not give the socket the same name on the destination, or NULL. */
static const char *check_name(struct sock *sk)
{
	const char *name = ctm_unix_address(sk)->name->sun_path, *now;
	const struct path *path = &unix_sk(sk)->path;
	char buf[UNIX_PATH_MAX + 1];

	if (!name[0])
		return NULL;
	if (!path->dentry)		/* see ctm_sock_complete() */
		return "a unix socket whose name was removed";
	if (name[0] != '/')
		return "a unix socket with a relative name";
	/* The destination would have to unlink the name before the migration is committed. */
	if (!ctm_fs_local(path->dentry->d_sb))
		return "a unix socket with a name on a shared file system";
	if (d_unlinked(path->dentry))
		return sk->sk_type == SOCK_DGRAM ?
		       "a unix datagram socket whose name was removed" : NULL;
	now = d_path(path, buf, sizeof(buf));
	return IS_ERR(now) || strncmp(now, name, UNIX_PATH_MAX) ?
	       "a unix socket whose bound name differs from its current path" : NULL;
}

/* ---- classification ---- */

static struct ctm_open *find_sock(struct ctm_files *t, const struct sock *sk)
{
	struct socket *sock = READ_ONCE(sk->sk_socket);	/* may be freed; it is not dereferenced */
	struct ctm_open *o = sock ? ctm_files_of_inode(t, SOCK_INODE(sock), NULL) : NULL;

	return o && ctm_sock_of(o->file) == sk ? o : NULL;
}

/*
 * Does the socket use only options that can be restored? Queued data is not checked here, because a
 * running process may have some at any moment. Other checks also wait until it is frozen.
 */
static bool has_plain_options(struct sock *sk)
{
	return !(ctm_sock_passes(sk) & CTM_PASSES_OTHER) && READ_ONCE(sk->sk_peek_off) < 0 &&
	       READ_ONCE(sk->sk_rcvlowat) == 1 && ctm_sock_filter_moves(sk) &&
	       !sock_flag(sk, SOCK_RCVTSTAMP);
}

static bool is_members_only(struct ctm_files *t, const struct ctm_open *o)
{
	return o && has_plain_options(ctm_sock_of(o->file)) && !ctm_open_outside(t, o);
}

/* Do socket names migrate? They do not if the sockets can stay at home. */
static bool names_migrate(const struct ctm_files *t)
{
	return !t->fork && (!t->at_home || t->checkpoint);
}

/*
 * The names of a recreated pair are not bound. That is exact for the name that accept(2) gives to
 * one end of a connection, but not for one that the program has bound.
 */
static bool classify_pair(struct ctm_files *t, struct ctm_open *o, struct sock *sk,
			  struct sock *peer, const struct ctm_open *other)
{
	int chosen = has_chosen_name(sk) + has_chosen_name(peer);

	if (sk->sk_type == SOCK_DGRAM ? chosen : chosen == 2 && !names_migrate(t))
		return false;
	if (other ? other == o || READ_ONCE(unix_sk(peer)->peer) != sk ||
	    !is_members_only(t, other) :
		    t->fork || !sock_flag(peer, SOCK_DEAD) || (chosen && !names_migrate(t)))
		return false;
	o->kind = CTM_FILE_SOCKPAIR;
	return true;
}

/* A listening, unconnected or datagram socket. The last may be connected to a member's name. */
static bool classify_single(struct ctm_files *t, struct ctm_open *o, struct sock *sk,
			    struct sock *peer, const struct ctm_open *to)
{
	if (!names_migrate(t) || ctm_sock_passes(sk) ||
	    (peer && (sk->sk_type != SOCK_DGRAM || !ctm_unix_address(peer) ||
		      !is_members_only(t, to))))
		return false;
	o->kind = CTM_FILE_SOCKET;
	o->peer = to ? to->id : 0;
	return true;
}

static bool classify_unix(struct ctm_files *t, struct ctm_open *o, struct sock *sk)
{
	struct sock *peer = ctm_unix_peer(sk);
	const struct ctm_open *other = peer ? find_sock(t, peer) : NULL;
	bool ret = is_members_only(t, o) &&
		   ((peer && classify_pair(t, o, sk, peer, other)) ||
		    classify_single(t, o, sk, peer, other));

	if (peer)
		sock_put(peer);
	t->unsure |= names_migrate(t);	/* members may be in the middle of connecting */
	return ret;
}

/* Return why the queue of a CTM_FILE_SOCKET cannot be restored, or NULL. */
static const char *check_queue(struct sock *sk)
{
	unsigned int n = skb_queue_len_lockless(&sk->sk_receive_queue);

	if (sk->sk_type != SOCK_DGRAM)
		return n ? "a unix socket with connections that it has not accepted yet" : NULL;
	if (n && !ctm_unix_address(sk))
		return "an unbound, unpaired unix socket with datagrams in it";
	return n > READ_ONCE(sk->sk_max_ack_backlog) + 1 ?
	       "a unix socket with more datagrams in it than net.unix.max_dgram_qlen" : NULL;
}

/* The restore of a checkpoint replaces the socket's file, with the rights of its holder. */
static bool may_bind_again(struct ctm_files *t, const struct ctm_open *o, struct sock *sk)
{
	const struct path *file = ctm_sock_file(o);
	struct path dir;
	bool ret;

	if (!file || (sk->sk_type != SOCK_DGRAM && sk->sk_state == TCP_ESTABLISHED) ||
	    ctm_fs_users(file->dentry->d_sb) || ctm_open_outside(t, o))
		return true;
	dir = (struct path){ .mnt = file->mnt, .dentry = dget_parent(file->dentry) };
	ret = ctm_task_may((o->holder ?: t->tree->m)->leader, &dir, MAY_WRITE | MAY_EXEC);
	dput(dir.dentry);
	return ret;
}

bool ctm_sock_classify(struct ctm_files *t, struct ctm_open *o)
{
	struct sock *sk = ctm_sock_of(o->file);
	const char *why = sk ? ctm_sock_stays(sk) : "a socket";

	if (sk && sk->sk_family == AF_UNIX && classify_unix(t, o, sk))
		why = o->kind == CTM_FILE_SOCKPAIR ? NULL :
		      (ctm_unix_address(sk) ? check_name(sk) : NULL) ?: check_queue(sk);
	else if (o->carries)
		why = "a unix socket with descriptors in it that is not part of a pair within the process";
	else if (!why && !t->checkpoint)
		return false;
	if (t->checkpoint && !o->carries && sk && !ctm_sock_stays(sk) && (why || !o->kind))
		ctm_saved_sock_classify(o);
	else if (why)
		strscpy(o->refused, why, sizeof(o->refused));
	if (t->checkpoint && sk && sk->sk_family == AF_UNIX && !may_bind_again(t, o, sk))
		strscpy(o->refused, "a unix socket in a directory that it may not write to",
			sizeof(o->refused));
	return true;
}

/* ---- records ---- */

/* Return the number of @pid in the capsule, or 0 if it is outside or has been reaped. */
static pid_t member_pid(struct ctm_dump *c, struct pid *pid)
{
	return pid && pid_has_task(pid, PIDTYPE_PID) ? pid_nr_ns(pid, ctm_state(c)->ns) : 0;
}

/* Return the member that has sent all queued messages, 0 if there are none, or -1. */
static pid_t find_sender(struct ctm_dump *c, struct sock *sk, bool *has_credentials)
{
	const struct cred *cred = get_task_cred(c->leader);
	const struct sk_buff *skb;
	pid_t ret = 0, pid;

	spin_lock(&sk->sk_receive_queue.lock);
	skb_queue_walk(&sk->sk_receive_queue, skb) {
		const struct ctm_unix_parms *p = ctm_unix_parms(skb);

		*has_credentials |= CTM_LAYOUTS_KNOWN && p->pid;
		pid = CTM_LAYOUTS_KNOWN ? member_pid(c, p->pid) : 0;
		ret = pid && (!ret || ret == pid) && uid_eq(p->uid, cred->uid) &&
		      gid_eq(p->gid, cred->gid) ? pid : -1;
	}
	spin_unlock(&sk->sk_receive_queue.lock);
	put_cred(cred);
	return ret;
}

static int fill_pair(struct ctm_dump *c, const struct ctm_open *o, struct sock *sk,
		     struct ctm_rec_file *r)
{
	bool has_credentials = false;
	pid_t sender = find_sender(c, sk, &has_credentials);
	struct sock *peer = ctm_unix_peer(sk);

	/* What is sent before accept(2) has credentials that nobody has asked for. */
	if (!ctm_sock_passes(sk) && (!has_credentials || ctm_unix_address(sk)))
		sender = max(sender, 0);
	if (sender < 0 || !peer) {
		if (peer)
			sock_put(peer);
		return ctm_fail(c, -EAGAIN,
				"fd %d: a unix socket has unread credentials that cannot be restored: try again",
				o->fd);
	}
	r->size = !!ctm_unix_address(sk);
	r->path_len = ctm_unix_name(r->size ? sk : peer, r->path);
	if (sk->sk_type != SOCK_DGRAM && sock_flag(peer, SOCK_DEAD) && READ_ONCE(sk->sk_err))
		r->u[4] |= CTM_SOCKET_RESET;
	sock_put(peer);
	if (ctm_sock_passes(sk))
		r->u[4] |= CTM_SOCKET_PASSCRED;
	if (o->file->f_flags & FASYNC && test_bit(SOCKWQ_ASYNC_NOSPACE, &sk->sk_socket->wq.flags))
		r->u[4] |= CTM_SOCKET_AWAITS_ROOM;
	r->isize = sender;
	r->mtime_ns = file_inode(o->file)->i_ino;
	spin_lock(&sk->sk_peer_lock);
	r->ino = member_pid(c, sk->sk_peer_pid);
	spin_unlock(&sk->sk_peer_lock);
	return 0;
}

int ctm_sock_fill(struct ctm_dump *c, const struct ctm_open *o, struct ctm_rec_file *r)
{
	struct sock *sk = sock_from_file(o->file)->sk;
	const struct path *file = ctm_sock_file(o);

	r->peer = o->peer;
	r->u[0] = sk->sk_type;
	r->u[1] = READ_ONCE(sk->sk_sndbuf);
	r->u[2] = ctm_sock_timeout_us(READ_ONCE(sk->sk_rcvtimeo));
	r->u[3] = ctm_sock_timeout_us(READ_ONCE(sk->sk_sndtimeo));
	r->u[4] = sk->sk_shutdown & SHUTDOWN_MASK;
	if (sock_flag(sk, SOCK_URGINLINE))
		r->u[4] |= CTM_SOCKET_OOBINLINE;
	if (sk->sk_userlocks & SOCK_RCVBUF_LOCK)
		r->u[1] |= (u64)READ_ONCE(sk->sk_rcvbuf) << 32;
	if (o->kind == CTM_FILE_SOCKPAIR)
		return fill_pair(c, o, sk, r);
	if (sk->sk_state == TCP_LISTEN)
		r->size = READ_ONCE(sk->sk_max_ack_backlog) + 1ull;
	if (c->checkpoint)
		r->u[4] |= CTM_SOCKET_SAVED;
	r->path_len = ctm_unix_name(sk, r->path);
	r->mode = file ? d_inode(file->dentry)->i_mode : 0;
	if (file)
		r->ino = 1 + ((u64)i_gid_read(d_inode(file->dentry)) << 32 |
			      i_uid_read(d_inode(file->dentry)));
	return 0;
}

/* Peek at the next bytes of the stream. Returns their number, 0 at the end, or -errno. */
static int peek_stream(struct ctm_dump *c, const struct ctm_open *o)
{
	struct kvec v = { .iov_base = ctm_filedata_buf(c), .iov_len = CTM_FILEDATA_MAX };
	struct msghdr msg = {};
	struct socket *sock = sock_from_file(o->file);
	int pending = xchg(&sock->sk->sk_err, 0);	/* the peek would consume it */
	int n = kernel_recvmsg(sock, &msg, &v, 1, CTM_FILEDATA_MAX, MSG_PEEK | MSG_DONTWAIT);

	cmpxchg(&sock->sk->sk_err, 0, pending);
	if (n == -EAGAIN)
		return 0;
	return n < 0 ? ctm_fail(c, n, "fd %d: its socket cannot be read", o->fd) : n;
}

static int put_stream(struct ctm_dump *c, const struct ctm_open *o, struct sock *sk)
{
	int n, err = 0;
	u64 pos;

	WRITE_ONCE(sk->sk_peek_off, 0);
	for (pos = 0; !err && (n = peek_stream(c, o)) > 0; pos += n)
		err = ctm_put_filedata(c, o->id, pos, n);
	WRITE_ONCE(sk->sk_peek_off, -1);	/* has_plain_options() saw it disabled */
	return err ?: n;
}

/*
 * Return CTM_DATA_URGENT, CTM_DATA_TAKEN or 0 for an skb in the locked queue. An out-of-band byte
 * stays there after it has been received, and a read still ends at it.
 */
static u64 urgency_of(struct sock *sk, const struct sk_buff *skb)
{
#if IS_ENABLED(CONFIG_AF_UNIX_OOB)
	if (skb == READ_ONCE(unix_sk(sk)->oob_skb))
		return CTM_DATA_URGENT;
#endif
	return CTM_LAYOUTS_KNOWN && sk->sk_type == SOCK_STREAM && skb->len == 1 &&
	       ctm_unix_parms(skb)->consumed ? CTM_DATA_TAKEN : 0;
}

static bool has_urgent_data(struct sock *sk)
{
	const struct sk_buff *skb;
	bool ret = false;

	spin_lock(&sk->sk_receive_queue.lock);
	skb_queue_walk(&sk->sk_receive_queue, skb)
		ret |= !!urgency_of(sk, skb);
	spin_unlock(&sk->sk_receive_queue.lock);
	return ret;
}

/* Write skb @nr. In a stream, that keeps descriptors with the bytes that they were sent with. */
static int put_message(struct ctm_dump *c, const struct ctm_open *o, struct sock *sk,
		       unsigned int nr)
{
	int err = o->carries ? put_rights(c, o, sk, nr) : 0;
	bool stream = sk->sk_type == SOCK_STREAM;
	const struct ctm_open *from = NULL;
	const struct sk_buff *skb;
	const char *why = NULL;
	u32 len, done = 0;
	u64 urgency;

	if (err)
		return err;
	spin_lock(&sk->sk_receive_queue.lock);
	skb = stream && !CTM_LAYOUTS_KNOWN ? NULL : ctm_nth_skb(sk, nr);
	urgency = skb ? urgency_of(sk, skb) : 0;
	if (skb && stream && !urgency)
		done = READ_ONCE(ctm_unix_parms(skb)->consumed);
	len = skb ? skb->len - done : 0;
	if (len > CTM_FILEDATA_MAX) {
		why = "of more than 128 KiB";
	} else if (!skb || skb_copy_bits(skb, done, ctm_filedata_buf(c), len)) {
		why = "that cannot be read";
	} else if (o->kind == CTM_FILE_SOCKET && ctm_unix_address(skb->sk)) {
		/* The skb holds a reference to its sender. */
		from = find_sock(&ctm_state(c)->files, skb->sk);
		if (!from || from->kind != CTM_FILE_SOCKET)
			why = "from an outside sender";
	}
	spin_unlock(&sk->sk_receive_queue.lock);
	if (why)
		return ctm_fail(c, -EOPNOTSUPP,
				"fd %d: a unix socket with a message %s in it: cannot move", o->fd,
				why);
	return ctm_put_filedata(c, o->id, from ? from->id : urgency, len);
}

/*
 * Write the unread data as FILEDATA records, preserving message boundaries. There is no concurrent
 * reader: only members have the socket, and they are frozen or are making this call. Data that an
 * outside process sends to a named socket after this point is not migrated.
 */
int ctm_sock_data(struct ctm_dump *c, const struct ctm_open *o)
{
	struct sock *sk = sock_from_file(o->file)->sk;
	unsigned int nr, n = skb_queue_len_lockless(&sk->sk_receive_queue);
	int err = 0;

	if (o->kind == CTM_FILE_SOCKET && sk->sk_type != SOCK_DGRAM)
		return 0;
	if (sk->sk_type == SOCK_STREAM && !o->carries && !has_urgent_data(sk))
		return put_stream(c, o, sk);
	for (nr = 0; !err && nr < n; nr++)
		err = put_message(c, o, sk, nr);
	return err;
}

struct ctm_open *ctm_sock_other(struct ctm_files *t, const struct ctm_open *o)
{
	struct sock *peer = ctm_unix_peer(ctm_sock_of(o->file));
	struct ctm_open *other = peer ? find_sock(t, peer) : NULL;

	if (peer)
		sock_put(peer);
	return other;
}

/* ---- restore ---- */

/* Give @sk a name without binding it, as accept(2) does. */
static int set_name(struct sock *sk, const char *name, u32 len)
{
	struct unix_address *a = kzalloc(struct_size(a, name, 1) + 1, GFP_KERNEL_ACCOUNT);

	if (!a)
		return -ENOMEM;
	refcount_set(&a->refcnt, 1);
	a->len = offsetof(struct sockaddr_un, sun_path) + len + !!name[0];
	a->name->sun_family = AF_UNIX;
	memcpy(a->name->sun_path, name, len);
	mutex_lock(&unix_sk(sk)->bindlock);
	if (ctm_unix_address(sk))
		kfree(a);
	else
		smp_store_release(&unix_sk(sk)->addr, a);	/* see ctm_unix_address() */
	mutex_unlock(&unix_sk(sk)->bindlock);
	return 0;
}

/* Return @nr with a reference, or NULL unless it is a task of the current user. */
static struct pid *get_own_pid(pid_t nr)
{
	struct task_struct *t;
	struct pid *pid;

	rcu_read_lock();
	t = pid_task(find_vpid(nr), PIDTYPE_PID);
	pid = t && uid_eq(task_uid(t), current_uid()) ? get_task_pid(t, PIDTYPE_PID) : NULL;
	rcu_read_unlock();
	return pid;
}

static int set_sender(struct sock *sk, pid_t nr)
{
	struct pid *pid = CTM_LAYOUTS_KNOWN ? get_own_pid(nr) : NULL;
	struct sk_buff *skb;

	if (!pid)
		return -ESRCH;
	mutex_lock(&unix_sk(sk)->iolock);
	spin_lock(&sk->sk_receive_queue.lock);
	skb_queue_walk(&sk->sk_receive_queue, skb) {
		put_pid(ctm_unix_parms(skb)->pid);
		ctm_unix_parms(skb)->pid = get_pid(pid);
		ctm_unix_parms(skb)->uid = current_uid();
		ctm_unix_parms(skb)->gid = current_gid();
	}
	spin_unlock(&sk->sk_receive_queue.lock);
	mutex_unlock(&unix_sk(sk)->iolock);
	put_pid(pid);
	return 0;
}

static int complete_end(struct sock *sk, struct sock *peer, const struct ctm_land_socket *arg)
{
	struct pid *pid = get_own_pid(arg->peer_pid);
	int err = 0;

	spin_lock(&sk->sk_peer_lock);
	swap(sk->sk_peer_pid, pid);
	spin_unlock(&sk->sk_peer_lock);
	put_pid(pid);
	if (arg->flags & CTM_LAND_SOCKET_AWAITS_ROOM)
		set_bit(SOCKWQ_ASYNC_NOSPACE, &sk->sk_socket->wq.flags);
	if (arg->name_len)
		err = set_name(arg->of_peer ? peer : sk, arg->name, arg->name_len);
	return err ?: arg->sender_pid ? set_sender(sk, arg->sender_pid) : 0;
}

static int set_error(struct sock *sk, u32 error)
{
	if (error >= ERESTARTSYS)
		return -EINVAL;
	WRITE_ONCE(sk->sk_err, error);
	return 0;
}

int ctm_sock_complete(const struct ctm_land_socket *arg)
{
	struct file *f = fget(arg->fd);
	struct sock *sk, *peer;
	int err = -EINVAL;

	if (!f)
		return -EBADF;
	sk = ctm_rfile_handle(f) ? NULL : ctm_sock_of(f);
	peer = sk && sk->sk_family == AF_UNIX ? ctm_unix_peer(sk) : NULL;
	if (arg->flags & CTM_LAND_SOCKET_ROOM)
		err = sk ? ctm_sock_make_room(sk) : err;
	else if (arg->flags & CTM_LAND_SOCKET_PEER)
		err = sk ? ctm_sock_set_peer(sk, arg->name) : err;
	else if (arg->flags & CTM_LAND_SOCKET_ERROR)
		err = sk ? set_error(sk, *(const u32 *)arg->name) : err;
	else if (peer && arg->name_len <= sizeof(arg->name) && arg->of_peer <= 1)
		err = complete_end(sk, peer, arg);
	if (peer)
		sock_put(peer);
	fput(f);
	return err;
}
