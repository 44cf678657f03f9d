// SPDX-License-Identifier: GPL-2.0
/*
 * unix.c - unnamed unix socket pairs inside the process; other sockets stay at home (rsock.c)
 *
 * What waits in an end is read by recvmsg(MSG_PEEK) through the socket's own
 * offset for peeking, which only we use then.  Descriptors that are in flight the
 * kernel hands to none but a process, so for these alone we look into the queue: under
 * iolock, without which nothing is taken out of it, and its own lock.
 */
#include <linux/fs.h>
#include <linux/net.h>
#include <net/af_unix.h>
#include <net/scm.h>
#include <net/sock.h>

#include "../compat/compat.h"
#include "../rfile.h"
#include "../rsock.h"
#include "resource.h"

/* ---- descriptors in flight ---- */

/* struct unix_skb_parms: see CTM_LAYOUTS_KNOWN */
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

/* what stands in for a socket at home has its family, and nothing else of it */
bool ctm_sock_carries(struct file *f)
{
	struct sock *sk = ctm_sock_of(f);

	return sk && sk->sk_family == AF_UNIX && !ctm_rfile_handle(f) &&
	       atomic_read(&unix_sk(sk)->scm_stat.nr_fds);
}

/* Never waits: who receives may keep iolock for as long as a page fault of his takes. */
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

/* Return: false when one of them was not there when they were collected */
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

/*
 * RIGHTS, if there are any, of what was sent in one piece and begins @pos bytes into the queue.
 * Return: bytes of that piece, 0 behind the last, or -errno
 */
static int put_rights(struct ctm_capture *c, const struct ctm_open *o, struct sock *sk, u64 pos)
{
	struct ctm_rec_rights *r = c->buf + sizeof(struct ctm_rec);
	bool known = take_iolock(sk);
	struct sk_buff *skb;
	int len = 0;

	r->n = 0;
	if (known) {
		spin_lock(&sk->sk_receive_queue.lock);
		skb_queue_walk(&sk->sk_receive_queue, skb) {
			if (!pos) {
				len = skb->len - parms_of(skb)->consumed;
				known = fill_rights(&ctm_state(c)->files, parms_of(skb)->fp, r);
				break;
			}
			pos -= skb->len - parms_of(skb)->consumed;
		}
		spin_unlock(&sk->sk_receive_queue.lock);
		mutex_unlock(&unix_sk(sk)->iolock);
	}
	if (!known)
		return ctm_fail(c, -EOPNOTSUPP, "fd %d: a unix socket with descriptors in it that cannot be read: cannot move",
				o->fd);
	return (r->n ? ctm_put_buf(c, CTM_REC_RIGHTS, struct_size(r, id, r->n)) : 0) ?: len;
}

/* ---- pairs ---- */

static struct ctm_open *find_sock(struct ctm_files *t, const struct sock *sk)
{
	unsigned int i;

	for (i = 0; i < t->n; i++)
		if (ctm_sock_of(t->o[i].file) == sk)
			return &t->o[i];
	return NULL;
}

/* the other end, with a reference, or NULL */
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
 * Bytes in it do not matter: a running process has some there at any moment.
 * Nor does what cannot be known before the process stands still.
 */
static bool plain(struct sock *sk)
{
	return !unix_sk(sk)->addr && !ctm_sock_passes(sk) && READ_ONCE(sk->sk_peek_off) < 0 &&
	       READ_ONCE(sk->sk_rcvlowat) == 1 && !rcu_access_pointer(sk->sk_filter) &&
	       !sock_flag(sk, SOCK_RCVTSTAMP);
}

/* its other end was closed: what is in it is all that it will ever have */
static bool is_left_alone(struct sock *sk, struct sock *peer)
{
	return sk->sk_type != SOCK_DGRAM && sock_flag(peer, SOCK_DEAD) && !unix_sk(peer)->addr &&
	       !READ_ONCE(sk->sk_err) && plain(sk);
}

static bool is_pair(struct ctm_files *t, struct ctm_open *o, struct sock *sk)
{
	struct sock *peer = peer_of(sk), *back;
	struct ctm_open *other;
	bool ret = false;

	if (!peer)
		return false;
	other = find_sock(t, peer);
	back = peer_of(peer);
	if (other && other != o && back == sk && plain(sk) && plain(peer) &&
	    !ctm_open_outside(t, o) && !ctm_open_outside(t, other))
		ret = true;
	else if (!t->fork && is_left_alone(sk, peer))
		ret = !ctm_open_outside(t, o);
	if (back)
		sock_put(back);
	sock_put(peer);
	return ret;
}

bool ctm_sock_classify(struct ctm_files *t, struct ctm_open *o)
{
	struct sock *sk = ctm_sock_of(o->file);
	const char *why = sk ? ctm_sock_stays(sk) : "a socket";

	if (sk && sk->sk_family == AF_UNIX && is_pair(t, o, sk))
		o->kind = CTM_FILE_SOCKPAIR;
	else if (o->carries)
		strscpy(o->refused, "a unix socket with descriptors in it that is no pair within the process",
			sizeof(o->refused));
	else if (why)
		strscpy(o->refused, why, sizeof(o->refused));
	else
		return false;
	return true;
}

/* 0: it waits for ever */
static u64 timeout_us(long jiffies)
{
	return jiffies == MAX_SCHEDULE_TIMEOUT ? 0 : min_t(u64, max(jiffies_to_usecs(jiffies), 1u), U32_MAX);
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
}

/* the next bytes or message behind those that were peeked at; 0: no more */
static int peek(struct ctm_capture *c, const struct ctm_open *o, void *to, size_t room)
{
	struct kvec v = { .iov_base = to, .iov_len = room };
	struct msghdr msg = {};
	int n = kernel_recvmsg(sock_from_file(o->file), &msg, &v, 1, room, MSG_PEEK | MSG_DONTWAIT);

	if (n == -EAGAIN)
		return 0;
	if (n < 0)
		return ctm_fail(c, n, "fd %d: its socket cannot be read", o->fd);
	if (msg.msg_flags & MSG_TRUNC)
		return ctm_fail(c, -EOPNOTSUPP, "fd %d: a unix socket with a message of more than %zu bytes in it: cannot move",
				o->fd, room);
	return n;
}

/* The next bytes, from @pos on; descriptors come with just those that they were sent with.  Return: as peek() */
static int next_piece(struct ctm_capture *c, const struct ctm_open *o, struct sock *sk, u64 pos)
{
	int len = o->carries ? put_rights(c, o, sk, pos) : CTM_FILEDATA_MAX;

	if (len > (int)CTM_FILEDATA_MAX && sk->sk_type == SOCK_STREAM)
		return ctm_fail(c, -EOPNOTSUPP, "fd %d: a unix socket with descriptors and a piece of %d bytes in it: cannot move",
				o->fd, len);
	return len <= 0 ? len : peek(c, o, ctm_filedata_buf(c), min_t(int, len, CTM_FILEDATA_MAX));
}

static int put_queue(struct ctm_capture *c, const struct ctm_open *o, struct sock *sk)
{
	unsigned int messages = 0;
	u64 pos = 0;
	int n, err;

	while ((n = next_piece(c, o, sk, pos)) > 0) {
		err = ctm_put_filedata(c, o->id, pos, n);
		if (err)
			return err;
		pos += n;
		messages++;
	}
	if (!n && sk->sk_type != SOCK_STREAM && messages != skb_queue_len_lockless(&sk->sk_receive_queue))
		return ctm_fail(c, -EOPNOTSUPP, "fd %d: a unix socket with an empty message in it: cannot move", o->fd);
	return n;
}

/*
 * What can be read from an end, as FILEDATA; messages stay messages.  Nobody else
 * uses the pair: both ends are the process's alone, which is frozen or calls this
 * itself.
 */
int ctm_sock_data(struct ctm_capture *c, const struct ctm_open *o)
{
	struct sock *sk = sock_from_file(o->file)->sk;
	int err;

#if IS_ENABLED(CONFIG_AF_UNIX_OOB)
	if (READ_ONCE(unix_sk(sk)->oob_skb))
		return ctm_fail(c, -EOPNOTSUPP, "fd %d: a unix socket with out-of-band data in it: cannot move", o->fd);
#endif
	WRITE_ONCE(sk->sk_peek_off, 0);
	err = put_queue(c, o, sk);
	WRITE_ONCE(sk->sk_peek_off, -1);	/* as plain() has found it */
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
