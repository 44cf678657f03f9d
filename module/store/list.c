// SPDX-License-Identifier: GPL-2.0
/*
 * Block listing: the RPC handler, and the iterator that api/netlink.c uses.
 *
 * A node replies with one page at a time, sorted by name, and keeps no state: each request says
 * where to continue. A block that is added or removed meanwhile may or may not appear. Every other
 * block appears once for each node that holds it. User space merges the lists of the nodes. An
 * iterator belongs to one netlink dump and needs no lock.
 */
#include <linux/mm.h>
#include <linux/slab.h>

#include "process/registry.h"
#include "store/internal.h"

#define CALL_MS		2000u

/* ---- server ---- */

int ctm_serve_block_list(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	size_t room = *resp_len;

	BUILD_BUG_ON(CTM_BW_PAGE_MIN > CTM_RPC_MAX);
	*resp_len = 0;
	if (!ctm_bw_list_ok(req, len))
		return -EBADMSG;
	ctm_index_sync();
	*resp_len = ctm_block_list(req, resp, room);
	return 0;
}

/* ---- iterator ---- */

struct ctm_lister *ctm_lister_new(u32 node, const u8 *from, bool admin, u32 uid)
{
	struct ctm_lister *l = kzalloc(sizeof(*l), GFP_KERNEL_ACCOUNT);
	struct ctm_process *p;
	int n = -ENOMEM;

	if (!l)
		return ERR_PTR(-ENOMEM);
	l->page = kvmalloc(CTM_RPC_MAX, GFP_KERNEL_ACCOUNT);
	if (!l->page)
		goto err;
	n = node ? 0 : ctm_members_all(&l->m);
	if (n < 0)
		goto err;
	l->n = n;
	l->node = node ?: l->m[0].id;
	if (from)
		memcpy(l->q.from, from, sizeof(l->q.from));
	p = ctm_process_of_task(current);
	l->q.by.uid = cpu_to_le32(uid);
	l->q.by.flags = cpu_to_le32(admin ? CTM_BW_BY_ADMIN : 0);
	l->q.by.family = cpu_to_le64(p ? p->family : 0);
	ctm_process_put(p);
	return l;
err:
	ctm_lister_free(l);
	return ERR_PTR(n);
}

void ctm_lister_free(struct ctm_lister *l)
{
	if (!l)
		return;
	kvfree(l->page);
	kvfree(l->m);
	kfree(l);
}

static void advance_node(struct ctm_lister *l)
{
	l->what = CTM_LIST_END;
	if (++l->at >= l->n)
		return;
	l->what = CTM_LIST_NODE;
	l->node = l->m[l->at].id;
	memset(l->q.from, 0, sizeof(l->q.from));
}

/* Called after the last row of a page. */
static void next_page(struct ctm_lister *l)
{
	if (!(le32_to_cpu(l->page->flags) & CTM_BW_MORE)) {
		advance_node(l);
		return;
	}
	l->what = CTM_LIST_NODE;
	memcpy(l->q.from, l->page->next, sizeof(l->q.from));
}

static void next_row(struct ctm_lister *l)
{
	if (!l->left) {
		next_page(l);
		return;
	}
	l->left--;
	l->row = (const void *)l->row + ctm_bw_row_len(l->row);
}

void ctm_lister_next(struct ctm_lister *l)
{
	switch (l->what) {
	case CTM_LIST_NODE:
		l->what = CTM_LIST_ASK;
		break;
	case CTM_LIST_BLOCK:
		next_row(l);
		break;
	case CTM_LIST_ERROR:
		advance_node(l);
		break;
	case CTM_LIST_ASK:
	case CTM_LIST_END:
		break;
	}
}

void ctm_lister_ask(struct ctm_lister *l)
{
	size_t len = CTM_RPC_MAX;

	l->err = ctm_rpc(l->node, CTM_RPC_BLOCK_LIST, &l->q, sizeof(l->q), l->page, &len, CALL_MS);
	if (!l->err && !ctm_bw_listed_ok(&l->q, l->page, len))
		l->err = -EPROTO;
	if (l->err) {
		l->what = CTM_LIST_ERROR;
		return;
	}
	l->left = le32_to_cpu(l->page->count);
	if (!l->left) {
		next_page(l);
		return;
	}
	l->left--;
	l->row = (const void *)(l->page + 1);
	l->what = CTM_LIST_BLOCK;
}
