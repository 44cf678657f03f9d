// SPDX-License-Identifier: GPL-2.0
/*
 * The sockets of a checkpoint that a migration would leave at home.
 *
 * The node that has a socket describes it (remote/sock_save.c). This file finds the connections
 * between members in the descriptions, and writes the records. A network socket becomes a
 * CTM_FILE_INET. A unix socket becomes what unix.c would have made of it.
 */
#include <linux/cred.h>
#include <linux/mm.h>
#include <linux/mman.h>
#include <linux/slab.h>
#include <net/tcp.h>
#include <net/transp_v6.h>

#include "base/strerror.h"
#include "compat/compat.h"
#include "dump/internal.h"
#include "remote/file.h"
#include "remote/sock.h"
#include "remote/sock_save.h"

#define PART_MAX	CTM_FILEDATA_MAX

/* The sockets of the members, by inode number. Those of the home have odd keys. */
struct sock_table {
	struct ctm_dump *c;
	struct ctm_files *t;
	struct xarray by_ino;
};

void ctm_saved_sock_classify(struct ctm_open *o)
{
	o->kind = CTM_FILE_SOCKET;	/* ctm_saved_socks_prepare() decides */
	o->handle = 0;
	o->peer = 0;
	o->saved_sock = true;
}

static bool is_remote(const struct ctm_open *o)
{
	return ctm_rfile_handle(o->file);
}

static bool is_unix(const struct ctm_sock_state *s)
{
	return s->family == AF_UNIX;
}

static int refuse(struct ctm_dump *c, const struct ctm_open *o, int err, const char *why)
{
	if (o->holder)
		ctm_state(c)->now = o->holder;	/* for the message; the dump ends */
	return ctm_fail(c, err, "fd %d: %s: %s", o->fd, why,
			err == -EAGAIN ? "try again" : ctm_refusal_text(true));
}

/* Read a part into ctm_filedata_buf(). Returns its size, or -errno with the reason set. */
static int read_part(struct ctm_dump *c, const struct ctm_open *o, enum ctm_sock_part part, u32 at,
		     void __user *scratch)
{
	void *buf = ctm_filedata_buf(c);
	int n = is_remote(o) ? ctm_rsock_save(o->file, part, at, buf, PART_MAX) :
			       ctm_sock_save(o->file, part, at, buf, PART_MAX, scratch);

	if (n == -EMSGSIZE)
		return refuse(c, o, -EOPNOTSUPP, "a socket with too large a message in it");
	if (n == -ETIMEDOUT || n == -EIO)
		return refuse(c, o, -EAGAIN, "a socket whose home or deputy does not answer");
	if (n == -ENODATA || n == -EFAULT)
		return refuse(c, o, -EAGAIN, "a socket that has changed meanwhile");
	return n < 0 ? ctm_fail(c, n, "fd %d: its socket cannot be read: %s", o->fd,
				ctm_error_string(n)) : n;
}

/* ---- the descriptions ---- */

/* Returns false if the socket is no standard stream. */
static bool make_stream(struct ctm_files *t, struct ctm_open *o)
{
	ctm_open_as_stream(t, o, "");
	if (o->kind != CTM_FILE_HOME)
		return false;
	kfree(o->sock);
	o->sock = NULL;
	return true;
}

static const char *check_rights(const struct ctm_files *t, const struct ctm_open *o)
{
	const struct cred *cred = get_task_cred((o->holder ?: t->tree->m)->leader);
	u64 lacks = o->sock->caps & ~(cred->user_ns == &init_user_ns ?
				      ctm_cap_u64(cred->cap_effective) : 0);

	put_cred(cred);
	if (lacks & BIT_ULL(CAP_NET_BIND_SERVICE))
		return "a socket on a privileged port, which it could not bind again";
	return lacks ? "a socket with an option that it has no privilege to set again" : NULL;
}

static const char *check_socket(const struct ctm_files *t, const struct ctm_open *o)
{
	const struct ctm_sock_state *s = o->sock;

	if (s->refusal[0])
		return s->refusal;
	if (s->shared && (s->link <= CTM_LINK_LISTENS || (s->type == SOCK_DGRAM && s->name_len)))
		return "a socket that it shares with another process";
	if (!is_remote(o) && !ctm_sock_filter_moves(ctm_sock_of(o->file)))
		return "a socket with an eBPF filter";
	return check_rights(t, o);
}

static int describe(struct sock_table *st, struct ctm_open *o, void __user *scratch)
{
	bool shared = !is_remote(o) && ctm_open_outside(st->t, o);
	const void *buf = ctm_filedata_buf(st->c);
	const char *why;
	int n;

	if (ctm_rfile_lost(o->file))
		return make_stream(st->t, o) ? 0 :
		       refuse(st->c, o, -EOPNOTSUPP, "a socket that its home has lost in a reboot");
	n = read_part(st->c, o, shared ? CTM_SOCK_SHARED : CTM_SOCK_STATE, 0, scratch);
	if (n < 0)
		return n;
	if (!ctm_sock_state_ok(buf, n))
		return -EIO;
	o->sock = kmemdup(buf, n, GFP_KERNEL_ACCOUNT);
	if (!o->sock)
		return -ENOMEM;
	why = check_socket(st->t, o);
	if ((why || o->sock->shared) && make_stream(st->t, o))
		return 0;
	return why ? refuse(st->c, o, -EOPNOTSUPP, why) : 0;
}

static int describe_all(struct sock_table *st)
{
	struct ctm_open *o, *end = st->t->o + st->t->n;
	unsigned long scratch = -EINVAL;
	int err = 0;

	if (current->mm)
		scratch = vm_mmap(NULL, 0, PAGE_SIZE, PROT_READ | PROT_WRITE,
				  MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, 0);
	if (IS_ERR_VALUE(scratch))
		return scratch;
	for (o = st->t->o; !err && o < end; o++) {
		u64 ino;

		cond_resched();
		err = o->saved_sock ? describe(st, o, (void __user *)scratch) : 0;
		if (err || (o->kind != CTM_FILE_SOCKET && o->kind != CTM_FILE_SOCKPAIR) ||
		    (o->sock && o->sock->shared))
			continue;
		ino = o->sock ? o->sock->ino : file_inode(o->file)->i_ino;
		err = xa_err(xa_store(&st->by_ino, 2 * ino + is_remote(o), o, GFP_KERNEL_ACCOUNT));
	}
	vm_munmap(scratch, PAGE_SIZE);
	return err;
}

/* ---- connections ---- */

static struct ctm_open *find_beside(struct sock_table *st, const struct ctm_open *o, u64 ino)
{
	return ino && ino < CTM_SOCK_STRANGER ? xa_load(&st->by_ino, 2 * ino + is_remote(o)) : NULL;
}

static bool has_member_of(const struct ctm_files *t, u32 uid)
{
	struct ctm_tgroup *m;

	ctm_each_tgroup(m, t->tree)
		if (__kuid_val(task_euid(m->leader)) == uid)
			return true;
	return false;
}

/* The members of a privileged job may be any user, and the restore may connect as another one. */
static bool is_beyond_restore(struct sock_table *st, const struct ctm_open *listener, u64 client)
{
	if (client == CTM_SOCK_LEFT)
		return is_unix(listener->sock) && ctm_privileged(st->c->p);
	return client == CTM_SOCK_GONE ||
	       (client >= CTM_SOCK_STRANGER && has_member_of(st->t, client));
}

/* Give each member that waits in the queue of @o its place there. */
static int link_clients(struct sock_table *st, struct ctm_open *o)
{
	const u64 *ino = ctm_filedata_buf(st->c);
	int i, n = read_part(st->c, o, CTM_SOCK_UNREAD, 0, NULL);

	for (i = 0; i < n / (int)sizeof(*ino); i++) {
		struct ctm_open *client = find_beside(st, o, ino[i]);

		/*
		 * The client may have been a member, and nothing would tell of its lost data. The
		 * restore makes the closed connections last.
		 */
		if (is_beyond_restore(st, o, ino[i]) || (client && client->sock && o->sock->unread))
			return refuse(st->c, o, -EAGAIN,
				      "a listener that has yet to accept a closed connection");
		if (ino[i] != CTM_SOCK_LEFT && (!client || !client->sock)) {
			o->sock->flags |= CTM_INET_OUTSIDE;
			continue;
		}
		if (is_unix(o->sock) && o->sock->name.path[0] && !o->sock->mode)
			return refuse(st->c, o, -EAGAIN,
				      "a listener that has a connection waiting, but no name");
		if (!client) {
			o->sock->unread = i + 1;
			continue;
		}
		client->peer = o->id;
		client->sock->backlog = i;
	}
	return min(n, 0);
}

static bool member_listens(const struct ctm_files *t, const struct ctm_open *client)
{
	const struct ctm_open *o;

	for (o = t->o; o < t->o + t->n; o++)
		if (o->sock && o->sock->link == CTM_LINK_LISTENS && !is_unix(o->sock) &&
		    o->sock->name.inet.port == client->sock->peer.inet.port)
			return true;
	return false;
}

static bool is_mutual(const struct ctm_open *o, const struct ctm_open *other)
{
	return other != o && other->sock && other->sock->link == CTM_LINK_OPEN &&
	       other->sock->peer_ino == o->sock->ino;
}

/* The connection of @o leaves the job. */
static void link_outside(struct ctm_files *t, struct ctm_open *o)
{
	if (is_unix(o->sock) && make_stream(t, o))
		return;
	o->sock->link = CTM_LINK_FAR;
	o->sock->flags |= CTM_INET_OUTSIDE;
}

static int link_stream(struct sock_table *st, struct ctm_open *o, struct ctm_open *other)
{
	struct ctm_sock_state *s = o->sock;
	bool waits = s->link == CTM_LINK_UNACCEPTED && o->peer;

	if (other ? !is_mutual(o, other) :
		    s->link == CTM_LINK_HANDSHAKE && member_listens(st->t, o))
		return refuse(st->c, o, -EAGAIN, "a connection that is just being made or ended");
	if (is_unix(s) && s->link > CTM_LINK_LISTENS && !waits) {
		o->kind = CTM_FILE_SOCKPAIR;
		o->peer = other ? min(o->id, other->id) : o->id;
		s->peer_ino = other ? s->peer_ino : 0;
	} else if (other) {
		o->peer = other->id;
		s->peer = other->sock->name;
	}
	if (!other && !waits && s->link > CTM_LINK_LISTENS && s->link != CTM_LINK_CLOSED &&
	    s->link != CTM_LINK_BROKEN)
		link_outside(st->t, o);
	return 0;
}

static int link_unix_datagrams(struct sock_table *st, struct ctm_open *o, struct ctm_open *other)
{
	struct ctm_sock_state *s = o->sock;

	if (s->link != CTM_LINK_NONE && !s->name_len && !s->peer_len) {
		o->kind = CTM_FILE_SOCKPAIR;
		o->peer = other && is_mutual(o, other) ? min(o->id, other->id) : o->id;
	} else if (s->unread && !s->name_len) {
		return refuse(st->c, o, -EAGAIN, "an unbound unix socket with datagrams in it");
	} else if (other && s->peer_len) {
		o->peer = other->id;
	} else if (other) {
		return refuse(st->c, o, -EOPNOTSUPP, "a pair of datagram sockets with one name");
	}
	if (!other && s->link == CTM_LINK_OPEN)
		link_outside(st->t, o);
	return 0;
}

static int link_one(struct sock_table *st, struct ctm_open *o)
{
	const struct ctm_sock_state *s = o->sock;
	struct ctm_open *other = s->shared ? NULL : find_beside(st, o, s->peer_ino);

	if (!is_unix(s))
		o->kind = CTM_FILE_INET;
	if (s->type != SOCK_DGRAM)
		return link_stream(st, o, other);
	return is_unix(s) ? link_unix_datagrams(st, o, other) : 0;
}

/* Returns the member's socket on the same node as @o that @match accepts, or NULL. */
static const struct ctm_open *find_by(const struct ctm_files *t, const struct ctm_open *o,
				      bool (*match)(const struct ctm_open *o, const void *arg),
				      const void *arg)
{
	const struct ctm_open *other;

	cond_resched();
	for (other = t->o; other < t->o + t->n; other++)
		if (match(other, arg) && is_remote(other) == is_remote(o))
			return other;
	return NULL;
}

static struct in6_addr address_of(const struct ctm_inet_name *n)
{
	struct in6_addr a = { .s6_addr32[2] = htonl(0xffff) };

	if (n->family == AF_INET)
		memcpy(&a.s6_addr32[3], n->v4, sizeof(n->v4));
	else
		memcpy(&a, n->v6, sizeof(a));
	return a;
}

/* Return 0 if @o is NULL or the option is not set. */
static u32 option_of(const struct ctm_open *o, int level, int name)
{
	u32 value = 0;

	for (u32 i = 0; o && o->sock && i < o->sock->options; i++)
		if (o->sock->option[i].level == level && o->sock->option[i].name == name)
			memcpy(&value, o->sock->option[i].value, sizeof(value));
	return value;
}

/* Is @o a UDP socket that has the address @arg, or the wildcard with its port? */
static bool sends_from(const struct ctm_open *o, const void *arg)
{
	const struct ctm_inet_name *source = arg;
	struct in6_addr own, other = address_of(source);

	if (o->kind != CTM_FILE_INET || o->sock->type != SOCK_DGRAM ||
	    o->sock->name.inet.port != source->port ||
	    (ipv6_addr_v4mapped(&other) ? option_of(o, IPPROTO_IPV6, IPV6_V6ONLY) :
					  o->sock->family != AF_INET6))
		return false;
	own = address_of(&o->sock->name.inet);
	return ipv6_addr_any(&own) || (ipv6_addr_v4mapped(&own) && !own.s6_addr32[3]) ||
	       ipv6_addr_equal(&own, &other);
}

/* Could @o get a datagram that is sent to the socket @arg? */
static bool is_rival(const struct ctm_open *o, const void *arg)
{
	const struct ctm_open *to = arg;

	return o != to && o->sock && o->sock->family == to->sock->family &&
	       (sends_from(o, &to->sock->name.inet) ||
		(o->sock->type == SOCK_DGRAM && sends_from(to, &o->sock->name.inet))) &&
	       !memcmp(&o->sock->peer.inet, &to->sock->peer.inet, sizeof(o->sock->peer.inet));
}

/* Could the socket @o reject a datagram that the restore sends in the name of @source? */
static bool may_reject(const struct ctm_open *o, const struct ctm_inet_name *source)
{
	struct in6_addr address = address_of(source);

	return option_of(o, SOL_SOCKET, SO_BINDTODEVICE) ||
	       address.s6_addr16[0] == htons(0xfe80) ||	/* link-local */
	       (o->sock->peer.inet.port && o->sock->peer.inet.port != source->port);
}

/* The restore sends the datagrams again. It can be sure only of those from members. */
static int check_datagrams(struct sock_table *st, struct ctm_open *o)
{
	const struct ctm_sock_message *m = ctm_filedata_buf(st->c);
	bool has_rival = find_by(st->t, o, is_rival, o);
	u32 nr;
	int n;

	for (nr = 0; nr < o->sock->unread; nr++) {
		n = ctm_files_go_on(st->t) ?: read_part(st->c, o, CTM_SOCK_UNREAD, nr, NULL);
		if (n < (int)sizeof(*m))
			return n < 0 ? n : -EIO;
		if (!m->from && has_rival)
			return refuse(st->c, o, -EAGAIN,
				      "a UDP socket with datagrams in it that shares its port");
		if (m->from || !find_by(st->t, o, sends_from, &m->source) ||
		    may_reject(o, &m->source))
			o->sock->flags |= CTM_INET_OUTSIDE;
	}
	return 0;
}

int ctm_saved_socks_prepare(struct ctm_dump *c, struct ctm_files *t)
{
	struct sock_table st = { .c = c, .t = t };
	struct ctm_open *o, *end = t->o + t->n;
	int err;

	for (o = t->o; o < end && !o->saved_sock; o++)
		;
	if (o == end)
		return 0;
	WRITE_ONCE(c->p->sockets_saved, true);
	xa_init(&st.by_ino);
	err = describe_all(&st);
	ctm_files_start_clock(t);
	for (o = t->o; !err && o < end; o++)
		if (o->sock && o->sock->link == CTM_LINK_LISTENS)
			err = link_clients(&st, o);
	for (o = t->o; !err && o < end; o++)
		if (o->sock)
			err = link_one(&st, o) ?: ctm_files_go_on(t);
	for (o = t->o; !err && o < end; o++)
		if (o->kind == CTM_FILE_INET && o->sock->type == SOCK_DGRAM && o->sock->unread)
			err = check_datagrams(&st, o);
	xa_destroy(&st.by_ino);
	return err;
}

/* ---- the records ---- */

static enum ctm_inet_state inet_state(const struct ctm_sock_state *s)
{
	switch (s->link) {
	case CTM_LINK_NONE:		return CTM_INET_IDLE;
	case CTM_LINK_LISTENS:		return CTM_INET_LISTENS;
	case CTM_LINK_OPEN:		return CTM_INET_PAIR;
	case CTM_LINK_UNACCEPTED:	return CTM_INET_WAITS;
	case CTM_LINK_CLOSED:		return CTM_INET_CLOSED;
	default:			return CTM_INET_RESET;
	}
}

static bool has_ino(const struct ctm_open *o, const void *arg)
{
	return o->sock ? o->sock->ino == *(const u64 *)arg :
	       o->kind == CTM_FILE_SOCKET && file_inode(o->file)->i_ino == *(const u64 *)arg;
}

static u32 fixed_rcvbuf(const struct ctm_open *o)
{
	return option_of(o, SOL_SOCKET, SO_RCVBUF) & INT_MAX;
}

static void fill_inet(const struct ctm_files *t, const struct ctm_open *o, struct ctm_rec_file *r)
{
	const struct ctm_sock_state *s = o->sock;
	struct ctm_rec_inet *to = (void *)r->path;

	*to = (struct ctm_rec_inet){
		.state = inet_state(s), .flags = s->flags, .options = s->options,
		.name = s->name.inet, .peer = s->peer.inet,
	};
	if (to->state == CTM_INET_LISTENS || to->state == CTM_INET_WAITS)
		to->number = s->backlog;
	if (to->state == CTM_INET_PAIR)
		to->number = fixed_rcvbuf(find_by(t, o, has_ino, &s->peer_ino));
	if (s->link == CTM_LINK_FAR)
		to->flags |= CTM_INET_ERROR;
	memcpy(to->option, s->option, flex_array_size(to, option, s->options));
	r->path_len = struct_size(to, option, s->options);
}

static void add_name(struct ctm_rec_file *r, const union ctm_sock_name *name, u32 len)
{
	memcpy(r->path + r->path_len, name->path, len);
	r->path_len += len;
}

static void fill_pair(const struct ctm_files *t, const struct ctm_open *o, struct ctm_rec_file *r)
{
	const struct ctm_sock_state *s = o->sock;
	const struct ctm_open *other = s->peer_ino ? find_by(t, o, has_ino, &s->peer_ino) : NULL;

	r->size = !!s->name_len;
	add_name(r, r->size ? &s->name : &s->peer, r->size ? s->name_len : s->peer_len);
	r->ino = other && other->sock ? other->sock->member : 0;
	if (s->type != SOCK_DGRAM &&
	    (s->link == CTM_LINK_FAR ? !(s->shutdown & RCV_SHUTDOWN) :
	     s->link == CTM_LINK_CLOSED && s->flags & CTM_INET_ERROR))
		r->u[4] |= CTM_SOCKET_RESET;
}

static void fill_single(const struct ctm_open *o, struct ctm_rec_file *r)
{
	const struct ctm_sock_state *s = o->sock;

	r->u[4] |= CTM_SOCKET_SAVED;
	r->mode = s->mode;
	r->mtime_ns = s->relative;
	if (s->mode && s->options) {
		memcpy(&r->ino, s->option[0].value, sizeof(r->ino));
		r->ino++;
	}
	add_name(r, &s->name, s->name_len);
	if (s->link == CTM_LINK_LISTENS) {
		r->size = s->backlog + 1ull;
	} else if (s->link == CTM_LINK_UNACCEPTED) {
		r->isize = s->backlog;
	} else if (s->link != CTM_LINK_NONE && !o->peer) {
		r->u[4] |= CTM_SOCKET_RESET;
		if (s->link == CTM_LINK_FAR && (!s->peer.path[0] || s->peer.path[0] == '/'))
			r->handle = s->peer_len;
		add_name(r, &s->peer, r->handle);
	}
}

void ctm_saved_sock_fill(struct ctm_dump *c, const struct ctm_open *o, struct ctm_rec_file *r)
{
	const struct ctm_sock_state *s = o->sock;

	r->peer = o->peer;
	r->u[0] = s->type;
	r->u[4] = s->shutdown;
	if (!is_unix(s)) {
		fill_inet(&ctm_state(c)->files, o, r);
		return;
	}
	r->u[1] = s->sndbuf;
	r->u[2] = s->rcvtimeo_us;
	r->u[3] = s->sndtimeo_us;
	r->u[4] |= (s->passcred ? CTM_SOCKET_PASSCRED : 0) |
		   (s->flags & CTM_INET_OUTSIDE ? CTM_SOCKET_OUTSIDE : 0);
	if (o->kind == CTM_FILE_SOCKPAIR)
		fill_pair(&ctm_state(c)->files, o, r);
	else
		fill_single(o, r);
}

static int put_bytes(struct ctm_dump *c, const struct ctm_open *o, enum ctm_sock_part part, u32 len)
{
	int n, err = 0;
	u32 at;

	for (at = 0; !err && at < len; at += n) {
		n = read_part(c, o, part, at, NULL);
		if (n <= 0)
			return n ?: -EIO;
		n = min_t(u32, n, len - at);
		err = ctm_put_filedata(c, o->id, 0, n);
	}
	return err;
}

static int put_message(struct ctm_dump *c, const struct ctm_open *o, enum ctm_sock_part part,
		       u32 nr)
{
	struct ctm_sock_message *m = ctm_filedata_buf(c);
	const struct ctm_files *t = &ctm_state(c)->files;
	int n = read_part(c, o, part, nr, NULL);
	const struct ctm_open *from = NULL;
	u32 skip = sizeof(*m);

	if (n < (int)sizeof(*m))
		return n < 0 ? n : -EIO;
	if (o->kind == CTM_FILE_INET) {
		if (m->from)
			return 0;	/* the network could have lost it too */
		from = find_by(t, o, sends_from, &m->source);
		skip = offsetof(struct ctm_sock_message, source);
	} else if (m->from && o->kind == CTM_FILE_SOCKET) {
		from = find_by(t, o, has_ino, &m->from);
		if (!from || from->kind != CTM_FILE_SOCKET)
			return refuse(c, o, -EAGAIN,
				      "a unix socket with a message from an outside sender in it");
	}
	memmove(m, (u8 *)m + skip, n - skip);
	return ctm_put_filedata(c, o->id, from ? from->id : 0, n - skip);
}

static int put_closed(struct ctm_dump *c, const struct ctm_open *o, u32 nr)
{
	struct ctm_sock_message *m = ctm_filedata_buf(c);
	u32 skip = is_unix(o->sock) ? sizeof(*m) : offsetof(struct ctm_sock_message, source);
	int n = read_part(c, o, CTM_SOCK_CLOSED, nr, NULL);

	if (n < (int)sizeof(*m))
		return n > 0 ? -EIO : n;
	memmove(m, (u8 *)m + skip, n - skip);
	return ctm_put_filedata(c, o->id, 0, n - skip);
}

int ctm_saved_sock_data(struct ctm_dump *c, const struct ctm_open *o)
{
	const struct ctm_sock_state *s = o->sock;
	bool waits = s->link == CTM_LINK_UNACCEPTED;
	u32 nr, n = waits ? s->with_peer : s->unread;
	int err = 0;

	if (s->link == CTM_LINK_LISTENS) {
		for (nr = 0; !err && nr < n; nr++)
			err = put_closed(c, o, nr);
		return err;
	}
	if (is_unix(s) || s->type == SOCK_DGRAM) {
		for (nr = 0; !err && nr < n; nr++)
			err = put_message(c, o, waits ? CTM_SOCK_SENT : CTM_SOCK_UNREAD, nr);
		return err;
	}
	if (s->link == CTM_LINK_OPEN || s->link == CTM_LINK_CLOSED)
		return put_bytes(c, o, CTM_SOCK_COMING, s->with_peer);
	return put_bytes(c, o, waits ? CTM_SOCK_SENT : CTM_SOCK_UNREAD, n);
}

/* ---- restore ---- */

int ctm_sock_make_room(struct sock *sk)
{
	const struct netns_ipv4 *limits = &sock_net(sk)->ipv4;
	s64 both = max_t(s64, READ_ONCE(limits->sysctl_tcp_rmem[2]), 2ll * sysctl_rmem_max) +
		   max_t(s64, READ_ONCE(limits->sysctl_tcp_wmem[2]), 2ll * sysctl_wmem_max);

	if (sk->sk_family == AF_UNIX)
		both = READ_ONCE(sk->sk_sndbuf);
	else if (sk->sk_type != SOCK_STREAM || sk->sk_protocol != IPPROTO_TCP)
		return -EINVAL;
	lock_sock(sk);
	sk->sk_userlocks |= SOCK_SNDBUF_LOCK;
	WRITE_ONCE(sk->sk_sndbuf, min_t(s64, both + both / 4, INT_MAX / 2));
	release_sock(sk);
	return 0;
}

/* Each send then looks for a route, as it does when that of a connected socket has gone. */
int ctm_sock_set_peer(struct sock *sk, const void *name)
{
	const struct ctm_inet_name *peer = name;
	struct in6_addr a = address_of(peer);

	if (!ctm_inet_family_ok(peer->family) || sk->sk_family != peer->family ||
	    sk->sk_type != SOCK_DGRAM || sk->sk_protocol != IPPROTO_UDP || !sk->sk_num)
		return -EINVAL;
	lock_sock(sk);
	sk->sk_daddr = ipv6_addr_v4mapped(&a) ? a.s6_addr32[3] : LOOPBACK4_IPV6;
#if IS_ENABLED(CONFIG_IPV6)
	if (sk->sk_family == AF_INET6)
		sk->sk_v6_daddr = a;
#endif
	sk->sk_dport = peer->port;
	sk->sk_state = TCP_ESTABLISHED;
	release_sock(sk);
	return 0;
}
