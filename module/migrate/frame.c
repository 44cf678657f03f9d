// SPDX-License-Identifier: GPL-2.0
/*
 * Frame I/O for handoffs, the queue of pending actions and the table of outcomes.
 *
 * outcomes_lock protects the table of outcomes.
 */
#include <linux/mm.h>
#include <linux/slab.h>
#include <linux/vmalloc.h>

#include "base/fault.h"
#include "migrate/frame.h"

#define OUTCOMES	4096
#define QUERY_MS	2000

static struct ctm_ho_outcomes outcomes;
static DEFINE_MUTEX(outcomes_lock);

/* ---- frames ---- */

static int send_frame(struct ctm_conn *c, enum ctm_ho_frame_type type, const struct ctm_ho_id *id,
		      const void *a, size_t a_len, const void *b, size_t b_len)
{
	struct ctm_ho_frame f;
	int err;

	ctm_ho_frame_fill(&f, type, id, a_len + b_len);
	err = ctm_conn_send(c, &f, sizeof(f), a_len + b_len);
	if (!err && a_len)
		err = ctm_conn_send(c, a, a_len, b_len);
	if (!err && b_len)
		err = ctm_conn_send(c, b, b_len, false);
	return err;
}

int ctm_ho_send(struct ctm_conn *c, enum ctm_ho_frame_type type, const struct ctm_ho_id *id,
		const void *a, size_t a_len, const void *b, size_t b_len)
{
	enum ctm_fault fault;
	int err = 0;

	if (!c)
		return -ENOTCONN;
	fault = ctm_fault_frame("send", type);
	if (fault == CTM_FAULT_DROP)
		return 0;
	if (fault == CTM_FAULT_DUP)
		err = send_frame(c, type, id, a, a_len, b, b_len);
	return err ?: send_frame(c, type, id, a, a_len, b, b_len);
}

size_t ctm_reason_copy(char *to, const char *from)
{
	size_t n;

	for (n = 0; from[n] && n < CTM_REASON_MAX - 1; n++)
		to[n] = (u8)from[n] < 0x20 || from[n] == 0x7f ? '?' : from[n];
	to[n] = 0;
	return n;
}

int ctm_ho_send_text(struct ctm_conn *c, enum ctm_ho_frame_type type, const struct ctm_ho_id *id,
		     int error, const char *text)
{
	struct ctm_ho_text t = { .error = cpu_to_le32(error) };
	char clean[CTM_REASON_MAX];
	size_t n = ctm_reason_copy(clean, text);

	return ctm_ho_send(c, type, id, &t, sizeof(t), clean, n);
}

void ctm_ho_send_break(struct ctm_conn *c, const char *why)
{
	struct { struct ctm_rec rec; __u32 error, pad; char text[CTM_REASON_MAX]; } r = {
		.rec = { .type = CTM_REC_ABORT, .flags = CTM_REC_F_MUST }, .error = ECANCELED,
	};

	BUILD_BUG_ON(offsetof(typeof(r), text) != sizeof(r.rec) + offsetof(struct ctm_rec_abort,
									   text));
	r.rec.len = sizeof(struct ctm_rec_abort) + ctm_reason_copy(r.text, why);
	ctm_conn_send(c, &r, sizeof(r.rec) + r.rec.len, false);
}

static struct ctm_ho_frame *recv_frame(struct ctm_conn *c)
{
	struct ctm_ho_frame head, *f;
	const char *why;
	size_t len;
	int err;

	err = ctm_conn_recv(c, &head, sizeof(head));
	if (!err)
		err = ctm_ho_head_check(&head, &why);
	if (err)
		return ERR_PTR(err);
	len = le32_to_cpu(head.len);
	f = kvmalloc(sizeof(head) + len, GFP_KERNEL_ACCOUNT);
	if (!f)
		return ERR_PTR(-ENOMEM);
	*f = head;
	err = len ? ctm_conn_recv(c, f + 1, len) : 0;
	if (!err)
		err = ctm_ho_frame_check(f, sizeof(head) + len, &why);
	if (err) {
		kvfree(f);
		return ERR_PTR(err);
	}
	return f;
}

struct ctm_ho_frame *ctm_ho_recv(struct ctm_conn *c)
{
	struct ctm_ho_frame *f;

	if (!c)
		return ERR_PTR(-ENOTCONN);
	for (;;) {
		f = recv_frame(c);
		if (IS_ERR(f) || ctm_fault_frame("recv", le16_to_cpu(f->type)) != CTM_FAULT_DROP)
			return f;
		kvfree(f);
	}
}

int ctm_ho_text_get(const struct ctm_ho_frame *f, char *why)
{
	const struct ctm_ho_text *t = (const void *)(f + 1);
	size_t len = le32_to_cpu(f->len) - sizeof(*t);
	int error = le32_to_cpu(t->error);

	len = min_t(size_t, len, CTM_REASON_MAX - 1);
	memcpy(why, t->text, len);
	why[len] = 0;
	return error > 0 && error < 4096 ? error : EPROTO;
}

int ctm_ho_check_clock(const struct ctm_ho_accept *a, u64 round_trip_ns, const char *node,
		       char *why)
{
	s64 skew = ctm_ho_wall_skew(ktime_get_real_seconds(), le32_to_cpu(a->wall_s),
				    round_trip_ns / NSEC_PER_SEC);

	if (!skew)
		return 0;
	snprintf(why, CTM_REASON_MAX,
		 "the clock of %s is %lld s %s that of %s: synchronize them (NTP)", node, abs(skew),
		 skew < 0 ? "behind" : "ahead of", ctm_node_name());
	return -EXDEV;
}

/* ---- actions ---- */

void ctm_todo_init(struct ctm_todo *t)
{
	mutex_init(&t->lock);
	init_waitqueue_head(&t->wait);
	t->first = 0;
	t->count = 0;
}

void ctm_todo_add(struct ctm_todo *t, const struct ctm_ho_actions *a)
{
	unsigned int i;

	lockdep_assert_held(&t->lock);
	for (i = 0; i < a->n; i++) {
		if (a->list[i] == CTM_HO_SEND_ANSWER)
			continue;	/* the RPC's reply carries the answer */
		if (WARN_ON_ONCE(t->count == CTM_TODO_MAX))
			return;
		t->ring[(t->first + t->count++) % CTM_TODO_MAX] = a->list[i];
	}
	wake_up_all(&t->wait);
}

enum ctm_ho_action ctm_todo_next(struct ctm_todo *t)
{
	enum ctm_ho_action a = 0;

	mutex_lock(&t->lock);
	if (t->count) {
		a = t->ring[t->first];
		t->first = (t->first + 1) % CTM_TODO_MAX;
		t->count--;
	}
	mutex_unlock(&t->lock);
	return a;
}

/* ---- outcomes ---- */

int ctm_outcome_reserve(const struct ctm_ho_id *id, bool source)
{
	int err;

	mutex_lock(&outcomes_lock);
	err = ctm_ho_outcome_reserve(&outcomes, id, source);
	mutex_unlock(&outcomes_lock);
	return err;
}

void ctm_outcome_set(const struct ctm_ho_id *id, bool source, enum ctm_ho_outcome_type o)
{
	mutex_lock(&outcomes_lock);
	ctm_ho_outcome_set(&outcomes, id, source, o);
	mutex_unlock(&outcomes_lock);
}

enum ctm_ho_outcome_type ctm_outcome_query(const struct ctm_ho_id *id, bool source,
					   enum ctm_ho_outcome_type theirs)
{
	enum ctm_ho_outcome_type o;

	mutex_lock(&outcomes_lock);
	o = ctm_ho_outcome_query(&outcomes, id, source, theirs);
	mutex_unlock(&outcomes_lock);
	return o;
}

void ctm_outcome_ack(const struct ctm_ho_id *id, bool source)
{
	mutex_lock(&outcomes_lock);
	ctm_ho_outcome_ack(&outcomes, id, source);
	mutex_unlock(&outcomes_lock);
}

/* ---- the QUERY and RELEASED RPCs ---- */

int ctm_ho_ask(u32 node, const struct ctm_ho_id *id, bool from_source,
	       enum ctm_ho_outcome_type mine, enum ctm_ho_outcome_type *outcome, u64 *boot,
	       void **commit, size_t *commit_len)
{
	struct { struct ctm_ho_frame f; struct ctm_ho_query q; } req;
	struct { struct ctm_ho_frame f; struct ctm_ho_answer a; } __packed *resp;
	size_t len = CTM_RPC_MAX, extra;
	const char *why;
	int err;

	resp = kvmalloc(CTM_RPC_MAX, GFP_KERNEL_ACCOUNT);
	if (!resp)
		return -ENOMEM;
	ctm_ho_frame_fill(&req.f, CTM_HO_FRAME_QUERY, id, sizeof(req.q));
	req.q.from_source = cpu_to_le32(from_source);
	req.q.outcome = cpu_to_le32(mine);
	req.q.boot = cpu_to_le64(ctm_node_boot());
	err = ctm_rpc(node, CTM_RPC_QUERY, &req, sizeof(req), resp, &len, QUERY_MS);
	if (!err)
		err = len < sizeof(*resp) ? -EBADMSG : ctm_ho_frame_check(resp, len, &why);
	if (err)
		goto out;
	*outcome = le32_to_cpu(resp->a.outcome);
	*boot = le64_to_cpu(resp->a.boot);
	extra = le32_to_cpu(resp->a.commit_len);
	if (commit && extra) {
		*commit = kvmalloc(extra, GFP_KERNEL_ACCOUNT);
		if (!*commit) {
			err = -ENOMEM;
			goto out;
		}
		memcpy(*commit, resp + 1, extra);
		*commit_len = extra;
	}
out:
	kvfree(resp);
	return err;
}

int ctm_handoff_io_init(void)
{
	outcomes.slot = kvcalloc(OUTCOMES, sizeof(*outcomes.slot), GFP_KERNEL);
	if (!outcomes.slot)
		return -ENOMEM;
	outcomes.nr = OUTCOMES;
	return 0;
}

void ctm_handoff_io_exit(void)
{
	kvfree(outcomes.slot);
}
