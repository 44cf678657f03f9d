// SPDX-License-Identifier: GPL-2.0
/*
 * The filters of sockets that the restorer recreates (SO_ATTACH_FILTER).
 *
 * The kernel keeps the original instructions of a classic filter. An eBPF program has none.
 */
#include <linux/filter.h>
#include <net/sock.h>

#include "dump/internal.h"
#include "remote/sock.h"

bool ctm_sock_filter_moves(const struct sock *sk)
{
	const struct sk_filter *filter;
	bool ret;

	rcu_read_lock();
	filter = rcu_dereference(sk->sk_filter);
	ret = !filter || filter->prog->orig_prog;
	rcu_read_unlock();
	return ret;
}

int ctm_sock_filter_put(struct ctm_dump *c, const struct ctm_open *o)
{
	struct ctm_rec_sock_filter *r = c->buf + sizeof(struct ctm_rec);
	const struct sock *sk = ctm_sock_of(o->file);
	const struct sock_fprog_kern *prog;
	const struct sk_filter *filter;

	if (!sk || o->kind == CTM_FILE_HOME)
		return 0;
	*r = (struct ctm_rec_sock_filter){
		.id = o->id, .locked = sock_flag(sk, SOCK_FILTER_LOCKED),
	};
	rcu_read_lock();
	filter = rcu_dereference(sk->sk_filter);
	prog = filter ? filter->prog->orig_prog : NULL;
	if (prog) {
		r->len = min_t(u32, prog->len, CTM_FILTER_INSNS);
		memcpy(r->insn, prog->filter, r->len * sizeof(r->insn[0]));
	}
	rcu_read_unlock();
	if (!r->len && !r->locked)
		return 0;
	return ctm_put_buf(c, CTM_REC_SOCK_FILTER, struct_size(r, insn, r->len));
}
