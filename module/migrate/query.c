// SPDX-License-Identifier: GPL-2.0
/*
 * Answers the QUERY and RELEASED RPCs, by which the two ends of a handoff agree on its outcome
 * after they have lost their connection.
 */
#include "migrate/frame.h"
#include "migrate/internal.h"

int ctm_serve_query(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_ho_frame *f = req;
	const struct ctm_ho_query *q = (const void *)(f + 1);
	struct { struct ctm_ho_frame f; struct ctm_ho_answer a; } __packed *out = resp;
	enum ctm_ho_outcome_type o = CTM_HO_UNKNOWN;
	size_t commit_len = 0;
	struct ctm_ho_id id;
	bool to_source;
	const char *why;
	int err;

	err = ctm_ho_frame_check(req, len, &why);
	if (err || le16_to_cpu(f->type) != CTM_HO_FRAME_QUERY)
		return -EBADMSG;
	ctm_ho_frame_id(f, &id);
	to_source = !le32_to_cpu(q->from_source);
	if (to_source) {
		commit_len = *resp_len - sizeof(*out);
		err = ctm_source_query(&id, q, &o, out + 1, &commit_len);
	} else {
		err = ctm_mig_dst_query(&id, q, &o);
	}
	if (err == -ENOENT)
		o = ctm_outcome_query(&id, to_source, le32_to_cpu(q->outcome));
	ctm_ho_frame_fill(&out->f, CTM_HO_FRAME_ANSWER, &id, sizeof(out->a) + commit_len);
	out->a.outcome = cpu_to_le32(o);
	out->a.commit_len = cpu_to_le32(commit_len);
	out->a.boot = cpu_to_le64(ctm_node_boot());
	*resp_len = sizeof(*out) + commit_len;
	return 0;
}

int ctm_serve_released(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_ho_frame *f = req;
	struct ctm_ho_id id;
	const char *why;

	*resp_len = 0;
	if (ctm_ho_frame_check(req, len, &why) || le16_to_cpu(f->type) != CTM_HO_FRAME_RELEASED)
		return -EBADMSG;
	ctm_ho_frame_id(f, &id);
	ctm_mig_dst_released(&id);
	return 0;
}
