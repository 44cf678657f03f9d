// SPDX-License-Identifier: GPL-2.0
/*
 * Lists the processes of the whole cluster, by asking each node for its own.
 */
#include <linux/hash.h>
#include <linux/mm.h>
#include <linux/slab.h>
#include <linux/sort.h>

#include "lifecycle/internal.h"
#include "lifecycle/list.h"
#include "net/peers.h"
#include "process/mock.h"
#include "process/servers.h"
#include "process/usage.h"

#define LIST_TIMEOUT_MS		2000
#define LIST_BATCH	(CTM_RPC_MAX / sizeof(struct ctm_info))

/* List processes that run here or wait in limbo, and those whose home is this node. */
static bool is_listed(struct ctm_process *p, void *arg)
{
	const struct ctm_list_call *r = arg;

	if (p->gpid <= r->after || p->forking)
		return false;
	if (READ_ONCE(p->awaits))	/* even after its exit, if it has output for its home */
		return true;
	return p->here || p->limbo || (ctm_process_is_home(p) && (r->ended || !p->ended));
}

static int compare_gpids(const void *a, const void *b)
{
	const struct ctm_process *x = *(struct ctm_process *const *)a,
		*y = *(struct ctm_process *const *)b;

	return (x->gpid > y->gpid) - (x->gpid < y->gpid);
}

/* CTM_IOC_INFO returns no flags, because a program may pass the same structure again. */
static void describe(struct ctm_process *p, struct ctm_info *info)
{
	ctm_process_info(p, info);
	if (ctm_servers_awaited(p))
		info->flags |= CTM_INFO_AWAITS_SERVER;
}

/* Reply in ascending GPID order, so that the next request can continue after the last entry. */
int ctm_serve_list(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	struct ctm_list_call r;
	struct ctm_process **v;
	unsigned int n, i, room = min_t(size_t, *resp_len / sizeof(struct ctm_info), LIST_BATCH);

	*resp_len = 0;
	memcpy(&r, req, sizeof(r));
	n = ctm_process_collect(is_listed, &r, &v);
	sort(v, n, sizeof(*v), compare_gpids, NULL);
	for (i = 0; i < n && i < room; i++)
		describe(v[i], (struct ctm_info *)resp + i);
	ctm_process_collect_put(v, n);
	*resp_len = i * sizeof(struct ctm_info);
	return 0;
}

#define SNAPSHOT_MAX	(16 * CTM_PROCESSES_MAX)	/* of the whole cluster */

/* @slots is a hash table by GPID with 2 * @room entries. Each is 0 or an index into @v plus 1. */
struct snapshot {
	struct ctm_info *v;
	u32 *slots;
	unsigned int n, room;
};

/* Return the slot of @gpid, or the empty slot where it belongs. */
static u32 *snapshot_slot(const struct snapshot *s, u64 gpid)
{
	u32 mask = 2 * s->room - 1, at = hash_64(gpid, 32) & mask;

	while (s->slots[at] && s->v[s->slots[at] - 1].gpid != gpid)
		at = (at + 1) & mask;
	return &s->slots[at];
}

static void snapshot_free(struct snapshot *s)
{
	kvfree(s->slots);
	kvfree(s->v);
}

static int snapshot_grow(struct snapshot *s)
{
	struct snapshot more = { .n = s->n, .room = s->room ? 2 * s->room : 64 };
	unsigned int i;

	if (more.room > SNAPSHOT_MAX)
		return -E2BIG;
	/* A reader can keep the snapshot indefinitely, so charge it to the reader's cgroup. */
	more.v = kvmalloc_array(more.room, sizeof(*more.v), GFP_KERNEL_ACCOUNT);
	more.slots = kvcalloc(2 * more.room, sizeof(*more.slots), GFP_KERNEL_ACCOUNT);
	if (!more.v || !more.slots) {
		snapshot_free(&more);
		return -ENOMEM;
	}
	if (s->n)
		memcpy(more.v, s->v, s->n * sizeof(*s->v));
	for (i = 0; i < s->n; i++)
		*snapshot_slot(&more, more.v[i].gpid) = i + 1;
	snapshot_free(s);
	*s = more;
	return 0;
}

/* A new host knows nothing of the checkpoints until it has asked the home node. */
static void merge_protection(struct ctm_info *to, const struct ctm_info *other)
{
	if (to->saved_ns >= other->saved_ns)
		return;
	to->saved_ns = other->saved_ns;
	to->restarts = other->restarts;
}

/* The home has recorded the exit, and wait() has returned, before the host hears of that. */
static bool confirms_exit(const struct ctm_info *record, const struct ctm_info *held)
{
	return record->state == CTM_STATE_ENDED && held->state == CTM_STATE_WAITING && !held->pid &&
	       record->epoch >= held->epoch;
}

/*
 * If several nodes list a process, its host's entry wins. A source still takes itself for the host
 * until it hears that the destination has started the process, but it has an older epoch.
 */
static int snapshot_add(struct snapshot *s, struct ctm_info *in, u32 from)
{
	u32 *slot;
	int err;

	if (s->n == s->room) {
		err = snapshot_grow(s);
		if (err)
			return err;
	}
	slot = snapshot_slot(s, in->gpid);
	if (!*slot) {
		s->v[s->n++] = *in;
		*slot = s->n;
	} else if (confirms_exit(in, &s->v[*slot - 1]) ||
		   (in->host == from && in->state != CTM_STATE_ENDED &&
		    in->epoch >= s->v[*slot - 1].epoch && !confirms_exit(&s->v[*slot - 1], in))) {
		merge_protection(in, &s->v[*slot - 1]);
		s->v[*slot - 1] = *in;
	} else {
		merge_protection(&s->v[*slot - 1], in);
	}
	return 0;
}

static int snapshot_own(struct snapshot *s, bool ended)
{
	struct ctm_list_call r = { .ended = ended };
	struct ctm_process **v;
	struct ctm_info info;
	unsigned int n, i;
	int err = 0;

	n = ctm_process_collect(is_listed, &r, &v);
	for (i = 0; i < n && !err; i++) {
		describe(v[i], &info);
		err = snapshot_add(s, &info, ctm_node_id());
	}
	ctm_process_collect_put(v, n);
	return err;
}

static int request_list(u32 node, const struct ctm_list_call *r, struct ctm_info *batch,
			unsigned int *n)
{
	size_t len = LIST_BATCH * sizeof(*batch);
	int err;

	if (ctm_mock_list(node, r->after, batch, LIST_BATCH, n))
		return 0;
	err = ctm_rpc(node, CTM_RPC_LIST, r, sizeof(*r), batch, &len, LIST_TIMEOUT_MS);
	*n = len / sizeof(*batch);
	return err;
}

static int snapshot_peer(struct snapshot *s, u32 node, struct ctm_info *batch, bool ended)
{
	struct ctm_list_call r = { .ended = ended };
	unsigned int i, n;
	int err;

	do {
		if (request_list(node, &r, batch, &n))
			return 0;	/* skip this peer; "peers" shows why */
		for (i = 0; i < n; i++) {
			batch[i].comm[CTM_COMM_MAX - 1] = 0;
			batch[i].problem[CTM_PROBLEM_MAX - 1] = 0;
			batch[i].home_name[CTM_NAME_MAX - 1] = 0;
			batch[i].host_name[CTM_NAME_MAX - 1] = 0;
			err = snapshot_add(s, &batch[i], node);
			if (err)
				return err;
		}
		if (n && batch[n - 1].gpid <= r.after)
			break;			/* the peer makes no progress */
		if (n)
			r.after = batch[n - 1].gpid;
	} while (n == LIST_BATCH);
	return 0;
}

#define SNAPSHOT_PEERS	4096u

int ctm_process_snapshot(struct ctm_info **out, unsigned int *n, bool ended)
{
	struct snapshot s = {};
	struct ctm_info *batch;
	unsigned int i, peers;
	u32 *ids;
	int err = -ENOMEM;

	batch = kvmalloc_array(LIST_BATCH, sizeof(*batch), GFP_KERNEL);
	ids = kvmalloc_array(SNAPSHOT_PEERS, sizeof(*ids), GFP_KERNEL);
	if (!batch || !ids)
		goto out;
	err = snapshot_own(&s, ended);
	peers = ctm_peers(ids, SNAPSHOT_PEERS);
	for (i = 0; i < peers && !err; i++)
		err = snapshot_peer(&s, ids[i], batch, ended);
out:
	kvfree(ids);
	kvfree(batch);
	if (err) {
		snapshot_free(&s);
		return err;
	}
	kvfree(s.slots);
	*out = s.v;
	*n = s.n;
	return 0;
}
