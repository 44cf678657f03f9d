// SPDX-License-Identifier: GPL-2.0
/*
 * Unix sockets that are used only within the capsule. Other sockets stay on the home node (see
 * remote/sock.c).
 *
 * Unnamed socket pairs are always recreated. A named socket stays on the home node, where other
 * processes may connect to it. Its name migrates instead, like a FIFO's (see pipe.c), if it was
 * created on a remote host, in a checkpoint, or with "run --own-sockets". That is an option because
 * only the user knows whether outside processes will connect.
 *
 * Queued stream data is read with MSG_PEEK and the socket's peek offset, which the process must not
 * be using. Peeking reports an empty message only once, and it delivers descriptors only to a user
 * process. Messages and descriptors are therefore read from the receive queue, under its lock. For
 * descriptors iolock is held too, which keeps receivers from dequeuing.
 */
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

/* A copy of the kernel's private struct unix_skb_parms. See CTM_LAYOUTS_KNOWN. */
struct parms {
	struct pid *pid;
	kuid_t uid;
	kgid_t gid;
	struct scm_fp_list *fp;
#ifdef CONFIG_SECURITY_NETWORK
	u32 secid;
#endif
	u32 consumed;
};

static const struct parms *parms_of(const struct sk_buff *skb)
{
	return (const struct parms *)skb->cb;
}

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
		const struct scm_fp_list *fp = parms_of(skb)->fp;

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

/* Return the skb at index @nr of the receive queue, or NULL. The queue's lock is held. */
static const struct sk_buff *nth_skb(struct sock *sk, unsigned int nr)
{
	struct sk_buff *skb;

	skb_queue_walk(&sk->sk_receive_queue, skb)
		if (!nr--)
			return skb;
	return NULL;
}

/* Write a RIGHTS record if skb @nr needs one. Returns its unread bytes, 0 at the end, or -errno. */
static int put_rights(struct ctm_dump *c, const struct ctm_open *o, struct sock *sk,
		      unsigned int nr)
{
	struct ctm_rec_rights *r = c->buf + sizeof(struct ctm_rec);
	bool known = take_iolock(sk);
	const struct sk_buff *skb;
	int len = 0;

	r->n = 0;
	if (known) {
		spin_lock(&sk->sk_receive_queue.lock);
		skb = nth_skb(sk, nr);
		if (skb) {
			len = skb->len - parms_of(skb)->consumed;
			known = fill_rights(&ctm_state(c)->files, parms_of(skb)->fp, r);
		}
		spin_unlock(&sk->sk_receive_queue.lock);
		mutex_unlock(&unix_sk(sk)->iolock);
	}
	if (!known)
		return ctm_fail(c, -EOPNOTSUPP,
				"fd %d: a unix socket with descriptors in it that cannot be read: cannot move",
				o->fd);
	return (r->n ? ctm_put_buf(c, CTM_REC_RIGHTS, struct_size(r, id, r->n)) : 0) ?: len;
}

/* ---- names ---- */

/*
 * ->addr is set once, after ->path. ->path stays valid while the socket is open, and ->addr for as
 * long as the socket exists.
 */
static const struct unix_address *address_of(struct sock *sk)
{
	/* Pairs with the release in bind(), which publishes the complete address. */
	return smp_load_acquire(&unix_sk(sk)->addr);
}

static const struct path *file_of_name(const struct ctm_open *o)
{
	const struct path *path = o->name_of ? &unix_sk(ctm_sock_of(o->name_of->file))->path : NULL;

	return path && path->dentry && !d_unlinked(path->dentry) ? path : NULL;
}

/* Connected pairs are excluded, because their listener may belong to another process. */
const struct path *ctm_sock_file(const struct ctm_open *o)
{
	return o->kind == CTM_FILE_SOCKET ? file_of_name(o) : NULL;
}

bool ctm_sock_awaits(struct file *f)
{
	struct sock *sk = ctm_sock_of(f);

	return sk && sk->sk_family == AF_UNIX && !ctm_rfile_handle(f) && address_of(sk) &&
	       (sk->sk_type == SOCK_DGRAM || READ_ONCE(sk->sk_state) == TCP_LISTEN);
}

/* Return why bind(2) could not give the socket the same name on the destination, or NULL. */
static const char *check_name(const struct ctm_open *o)
{
	struct sock *sk = ctm_sock_of(o->name_of->file);
	const char *name = address_of(sk)->name->sun_path, *now;
	const struct path *path = &unix_sk(sk)->path;
	char buf[UNIX_PATH_MAX + 1];

	if (!name[0])
		return NULL;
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

static void fill_name(const struct ctm_open *o, struct ctm_rec_file *r)
{
	const struct unix_address *a = address_of(ctm_sock_of(o->name_of->file));
	const struct path *file = file_of_name(o);
	const char *name = a->name->sun_path;

	r->path_len = name[0] ? strnlen(name, UNIX_PATH_MAX) :
		      a->len - offsetof(struct sockaddr_un, sun_path);
	memcpy(r->path, name, r->path_len);
	r->mode = file ? d_inode(file->dentry)->i_mode : 0;
}

/* ---- classification ---- */

static struct ctm_open *find_sock(struct ctm_files *t, const struct sock *sk)
{
	unsigned int i;

	for (i = 0; i < t->n; i++)
		if (ctm_sock_of(t->o[i].file) == sk)
			return &t->o[i];
	return NULL;
}

/* Return the peer socket with a reference, or NULL. */
static struct sock *peer_of(struct sock *sk)
{
	struct sock *peer;

	unix_state_lock(sk);
	peer = unix_sk(sk)->peer;
	if (peer)
		sock_hold(peer);
	unix_state_unlock(sk);
	return peer;
}

/*
 * Does the socket use only options that can be restored? Queued data is not checked here, because a
 * running process may have some at any moment. Other checks also wait until it is frozen.
 */
static bool has_plain_options(struct sock *sk)
{
	return !ctm_sock_passes(sk) && READ_ONCE(sk->sk_peek_off) < 0 &&
	       READ_ONCE(sk->sk_rcvlowat) == 1 && !rcu_access_pointer(sk->sk_filter) &&
	       !sock_flag(sk, SOCK_RCVTSTAMP);
}

/* The peer has been closed, so no more data can arrive. */
static bool peer_is_closed(struct sock *sk, struct sock *peer)
{
	return sk->sk_type != SOCK_DGRAM && sock_flag(peer, SOCK_DEAD) && !address_of(peer) &&
	       !READ_ONCE(sk->sk_err);
}

static bool is_members_only(struct ctm_files *t, const struct ctm_open *o)
{
	return o && has_plain_options(ctm_sock_of(o->file)) && !ctm_open_outside(t, o);
}

/* Do socket names migrate? With homefs the destination would unlink the name that is in use. */
static bool names_migrate(const struct ctm_files *t)
{
	bool own = READ_ONCE(t->p->flags) & CTM_ADOPT_SOCKETS && !t->homefs;

	return !t->fork && (!t->at_home || t->checkpoint || own);
}

/* A pair comes from socketpair(2), or from accept(2), which gives one end the listener's name. */
static bool classify_pair(struct ctm_files *t, struct ctm_open *o, struct sock *sk,
			  struct sock *peer, const struct ctm_open *other)
{
	bool ours = address_of(sk), theirs = address_of(peer);

	if ((ours || theirs) && (ours == theirs || sk->sk_type == SOCK_DGRAM || !names_migrate(t)))
		return false;
	if (other ? other == o || READ_ONCE(unix_sk(peer)->peer) != sk ||
	    !is_members_only(t, other) :
		    t->fork || !peer_is_closed(sk, peer))
		return false;
	o->kind = CTM_FILE_SOCKPAIR;
	o->name_of = ours ? o : theirs ? other : NULL;
	return true;
}

/* A listening, unconnected or datagram socket. The last may be connected to a member's name. */
static bool classify_single(struct ctm_files *t, struct ctm_open *o, struct sock *sk,
			    struct sock *peer, const struct ctm_open *to)
{
	if (!names_migrate(t) ||
	    (peer && (sk->sk_type != SOCK_DGRAM || !address_of(peer) || !is_members_only(t, to))))
		return false;
	o->kind = CTM_FILE_SOCKET;
	o->name_of = address_of(sk) ? o : NULL;
	o->peer = to ? to->id : 0;
	return true;
}

static bool classify_unix(struct ctm_files *t, struct ctm_open *o, struct sock *sk)
{
	struct sock *peer = peer_of(sk);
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
	if (n && !address_of(sk))
		return "an unbound, unpaired unix socket with datagrams in it";
	return n > READ_ONCE(sk->sk_max_ack_backlog) + 1 ?
	       "a unix socket with more datagrams in it than net.unix.max_dgram_qlen" : NULL;
}

bool ctm_sock_classify(struct ctm_files *t, struct ctm_open *o)
{
	struct sock *sk = ctm_sock_of(o->file);
	const char *why = sk ? ctm_sock_stays(sk) : "a socket";

	if (sk && sk->sk_family == AF_UNIX && classify_unix(t, o, sk))
		why = (o->name_of ? check_name(o) : NULL) ?:
		      o->kind == CTM_FILE_SOCKET ? check_queue(sk) : NULL;
	else if (o->carries)
		why = "a unix socket with descriptors in it that is not part of a pair within the process";
	else if (!why)
		return false;
	if (why)
		strscpy(o->refused, why, sizeof(o->refused));
	return true;
}

/* ---- records ---- */

/* Returns 0 for no timeout. */
static u64 timeout_us(long timeout)
{
	return timeout == MAX_SCHEDULE_TIMEOUT ?
	       0 : min_t(u64, max(jiffies_to_usecs(timeout), 1u), U32_MAX);
}

void ctm_sock_fill(const struct ctm_open *o, struct ctm_rec_file *r)
{
	const struct sock *sk = sock_from_file(o->file)->sk;

	r->peer = o->peer;
	r->u[0] = sk->sk_type;
	r->u[1] = READ_ONCE(sk->sk_sndbuf);
	r->u[2] = timeout_us(READ_ONCE(sk->sk_rcvtimeo));
	r->u[3] = timeout_us(READ_ONCE(sk->sk_sndtimeo));
	r->u[4] = sk->sk_shutdown & SHUTDOWN_MASK;
	if (o->kind == CTM_FILE_SOCKPAIR)
		r->size = o->name_of == o;
	else if (sk->sk_state == TCP_LISTEN)
		r->size = READ_ONCE(sk->sk_max_ack_backlog) + 1ull;
	if (o->name_of)
		fill_name(o, r);
}

/* Peek at the next bytes of the stream. Returns their number, 0 at the end, or -errno. */
static int peek_stream(struct ctm_dump *c, const struct ctm_open *o, size_t room)
{
	struct kvec v = { .iov_base = ctm_filedata_buf(c), .iov_len = room };
	struct msghdr msg = {};
	int n = kernel_recvmsg(sock_from_file(o->file), &msg, &v, 1, room, MSG_PEEK | MSG_DONTWAIT);

	if (n == -EAGAIN)
		return 0;
	return n < 0 ? ctm_fail(c, n, "fd %d: its socket cannot be read", o->fd) : n;
}

/* Keep descriptors with exactly the bytes that they were sent with. Returns as peek_stream(). */
static int read_next_chunk(struct ctm_dump *c, const struct ctm_open *o, struct sock *sk,
			   unsigned int nr)
{
	int len = o->carries ? put_rights(c, o, sk, nr) : CTM_FILEDATA_MAX;

	if (len > (int)CTM_FILEDATA_MAX)
		return ctm_fail(c, -EOPNOTSUPP,
				"fd %d: a unix socket with descriptors and a single write of %d bytes in it: cannot move",
				o->fd, len);
	return len <= 0 ? len : peek_stream(c, o, len);
}

static int put_stream(struct ctm_dump *c, const struct ctm_open *o, struct sock *sk)
{
	unsigned int nr = 0;
	int n, err = 0;
	u64 pos;

#if IS_ENABLED(CONFIG_AF_UNIX_OOB)
	if (READ_ONCE(unix_sk(sk)->oob_skb))
		return ctm_fail(c, -EOPNOTSUPP,
				"fd %d: a unix socket with out-of-band data in it: cannot move",
				o->fd);
#endif
	WRITE_ONCE(sk->sk_peek_off, 0);
	for (pos = 0; !err && (n = read_next_chunk(c, o, sk, nr++)) > 0; pos += n)
		err = ctm_put_filedata(c, o->id, pos, n);
	WRITE_ONCE(sk->sk_peek_off, -1);	/* has_plain_options() saw it disabled */
	return err ?: n;
}

static int put_message(struct ctm_dump *c, const struct ctm_open *o, struct sock *sk,
		       unsigned int nr)
{
	int len = o->carries ? put_rights(c, o, sk, nr) : 0;
	const struct ctm_open *from = NULL;
	const struct sk_buff *skb;
	const char *why = NULL;

	if (len < 0)
		return len;
	spin_lock(&sk->sk_receive_queue.lock);
	skb = nth_skb(sk, nr);
	len = skb ? skb->len : 0;
	if (len > CTM_FILEDATA_MAX) {
		why = "of more than 128 KiB";
	} else if (!skb || skb_copy_bits(skb, 0, ctm_filedata_buf(c), len)) {
		why = "that cannot be read";
	} else if (o->kind == CTM_FILE_SOCKET && address_of(skb->sk)) {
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
	return ctm_put_filedata(c, o->id, from ? from->id : 0, len);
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
	if (sk->sk_type == SOCK_STREAM)
		return put_stream(c, o, sk);
	for (nr = 0; !err && nr < n; nr++)
		err = put_message(c, o, sk, nr);
	return err;
}

bool ctm_same_channel(const struct ctm_open *a, const struct ctm_open *b)
{
	struct sock *peer;
	bool ret;

	if (b->kind == CTM_FILE_PIPE_R || b->kind == CTM_FILE_PIPE_W)
		return a->kind != CTM_FILE_SOCKPAIR && file_inode(a->file) == file_inode(b->file);
	if (a->kind != CTM_FILE_SOCKPAIR || b->kind != CTM_FILE_SOCKPAIR)
		return false;
	peer = peer_of(sock_from_file(a->file)->sk);
	ret = peer && peer == sock_from_file(b->file)->sk;
	if (peer)
		sock_put(peer);
	return ret;
}
