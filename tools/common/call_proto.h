/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The protocol between continuumctl and continuumd on another node, over CTM_IOC_CALL.
 *
 * The client sends a struct call_request and receives a struct call_reply with @length bytes of
 * data.  It may then send another request.  The client closes the stream.
 *
 * CALL_LOG returns the log of @gpid from @offset on, up to CALL_LOG_MAX bytes at a time. A user
 * can restore a checkpoint under a past GPID, so root names the @owner whose log it wants to copy.
 * CALL_SPARSE_LOG does the same, but may answer with CALL_F_HOLE. It ends at about the size that the
 * log had when the stream asked for offset 0.
 *
 * CALL_SYNC, for root, writes the node's disks and saves the temporary files of the job @gpid.
 * After a success, the reason is the path of such a file that cannot be saved, or empty.
 *
 * CALL_END_FUSE, for root, runs stalled_fuse_end_for() for @gpid.  The reason is its report.
 *
 * CALL_CHECKPOINT dumps @gpid.  The data is a struct call_checkpoint and the image.
 *
 * CALL_HAS_ANNEX fails with ENODATA unless the job @gpid of that home has temporary files.
 * CALL_ANNEX returns up to @offset bytes of them; see temporary_annex.h.  The reason is as for
 * CALL_SYNC.
 *
 * CALL_TIME returns the node's CLOCK_REALTIME in nanoseconds, as a __s64.
 *
 * CALL_OWES_WILL, for root, runs will_find_owed() for the node whose id is @offset.
 *
 * The other calls need CAP_SYS_ADMIN; see rehome.h.  CALL_REHOME has the host find another home for
 * @gpid, with REHOME_* in @offset, and returns a struct ctm_forward.  CALL_GET_ESTATE returns the
 * packed estate of @gpid, or EALREADY if its hash is @offset.  The last three requests are followed
 * by @offset bytes: CALL_PUT_ESTATE by such an estate, and the others by a struct will.
 * CALL_MAY_ADOPT fails with ENODATA if the node lacks the estate.
 */
#ifndef COMMON_CALL_PROTO_H
#define COMMON_CALL_PROTO_H

#include <linux/continuum.h>

#define CALL_VERSION	2	/* a new type of call needs no new version: others answer EINVAL */
#define CALL_LOG_MAX	(256u << 10)

enum call_type {
	CALL_LOG	= 1,
	CALL_CHECKPOINT	= 2,
	CALL_SYNC	= 5,
	CALL_REHOME	= 8,
	CALL_GET_ESTATE	= 9,
	CALL_PUT_ESTATE	= 10,
	CALL_MAY_ADOPT	= 11,
	CALL_ADOPT	= 12,
	CALL_END_FUSE	= 13,
	CALL_HAS_ANNEX	= 14,
	CALL_ANNEX	= 15,
	CALL_SPARSE_LOG	= 16,
	CALL_OWES_WILL	= 17,
	CALL_TIME	= 18,
};

struct call_request {
	__u32 version;			/* CALL_VERSION */
	__u32 type;
	__u64 gpid;
	__u64 offset;
	__u64 owner;			/* CALL_LOG: a uid plus 1, or 0 for any */
};

/* Return the @owner for the log of @job. Root may have started it for any user. */
static inline __u64 call_log_owner(const struct ctm_entry *job)
{
	return job->confinement.flags & CTM_CONFINEMENT_BY_ROOT ? 0 :
	       (job->confinement.uid ?: job->uid) + 1ull;
}

struct call_reply {
	__u32 error;			/* 0 or a positive errno */
	__u32 flags;
	__u64 length;
	char reason[CTM_REASON_MAX];
};

/* CALL_LOG: the zeros at the start of the log stand for output that a former home has. */
#define CALL_F_GAP	(1u << 0)
#define CALL_F_HOLE	(1u << 1)	/* @length is that of a hole, and no data follows */
#define LOG_GAP_SUFFIX	".gap"		/* of an empty file beside such a log */

struct call_checkpoint {
	struct ctm_checkpoint result;
	char kernel[72];		/* the host's release, as in uname(2) */
};

#endif /* COMMON_CALL_PROTO_H */
