/* SPDX-License-Identifier: GPL-2.0 */
/* State shared by checkpoint/save.c and checkpoint/restore.c. */
#ifndef CTM_CHECKPOINT_INTERNAL_H
#define CTM_CHECKPOINT_INTERNAL_H

#include <linux/wait.h>
#include <linux/xarray.h>

#include "checkpoint/save.h"
#include "core/handoff.h"
#include "dump/dump.h"
#include "migrate/image_buf.h"

/**
 * struct ctm_feed - bulk data on its way from the caller of a restore to the restorer
 * @writing: lets one task write at a time
 * @wait: the writer and the restorer wait here for each other
 * @piece: CTM_REC_MAX bytes; NULL until the records are complete
 * @len: bytes in @piece. It belongs to the writer while this is 0, otherwise to the restorer.
 * @at: bytes of @piece that the restorer has read
 * @patience: how many more jiffies the restorer waits
 * @closed: the restore is over
 */
struct ctm_feed {
	struct mutex writing;
	wait_queue_head_t wait;
	void *piece;
	size_t len, at;
	long patience;
	bool closed;
};

void ctm_feed_init(struct ctm_feed *feed);
void ctm_feed_open(struct ctm_feed *feed, void *piece);
bool ctm_feed_is_open(struct ctm_feed *feed);
void ctm_feed_close(struct ctm_feed *feed);

/**
 * ctm_feed_write() - wait until the restorer has read the last piece, and give it the next
 * @feed: an open feed
 * @from: the data
 *
 * Return: The number of bytes taken, -EPIPE after ctm_feed_close(), or another -errno.
 */
ssize_t ctm_feed_write(struct ctm_feed *feed, struct iov_iter *from);

/**
 * ctm_feed_read() - read data; only one task may do so at a time
 * @feed: an open feed
 * @to: the destination, which is filled completely
 *
 * Return: 0, -ETIMEDOUT if the writer is too slow, or another -errno.
 */
int ctm_feed_read(struct ctm_feed *feed, struct iov_iter *to);

/**
 * struct ctm_image_file - a checkpoint that user space is reading or writing
 * @lock: protects all fields but @feed; the file operations take it
 * @image: the image buffer; NULL after a successful restore
 * @at: the read offset
 * @written: user space writes this image for a restore; the fields below apply only then
 * @cred: credentials of the caller of CTM_RESTORE_BEGIN
 * @restart: see CTM_RESTORE_RESTART
 * @parked: the process was parked at that time
 * @admin: that caller had CAP_SYS_ADMIN
 * @no_new_privs: that caller's no_new_privs
 * @idle: its policy is SCHED_IDLE
 * @nice: its nice value
 * @oom_min: its lowest oom_score_adj
 * @rlim: its resource limits
 * @of: GPID of the process that the image must be from
 * @gpid: GPID that the restored process will get
 * @abi: ABI of the node that made the image
 * @needs: CTM_NEEDS_* of the process
 * @suspended: see CTM_RESTORE_SUSPENDED
 * @data_last: pages and the contents of files come through @feed
 * @feed: see CTM_RESTORE_DATA_LAST
 * @due: bytes of page data expected before the next record
 * @signals: number of queued real-time signals and POSIX timers of all members
 * @locked: bytes of locked memory that the current member claims
 * @mapped: bytes of all its areas
 * @data: bytes of those that count against RLIMIT_DATA
 * @in_memory: the last FILE has its contents in memory, not on a disk
 * @contents: bytes of FILEDATA for such files
 * @makes_files: the image contains a removed file or a file in /dev/shm
 * @loginuid: that of the CREDS record
 * @paths: digests of the paths of the image's files, by id
 * @exe: digest of the current member's executable until it is mapped, otherwise NULL
 * @threads: threads seen so far, in all members
 * @last_child: from the LAST_CHILD record, or 0
 * @next_pid: from the NEXT_PID record, or 0
 * @took: from the WAITS record, or 0
 * @usage: digest of the USAGE records so far
 * @sealed: a valid SEAL record covers them
 * @head: the HEAD record
 * @uid: real UID from the last CREDS record
 * @gid: real GID from the last CREDS record
 * @comm: command name of the leader
 * @buf: bounce buffer of CTM_REC_MAX bytes
 * @error: -errno once the image has been rejected
 * @why: the reason for @error
 */
struct ctm_image_file {
	struct mutex lock;
	struct ctm_image_buf *image;
	u64 at;

	bool written;
	const struct cred *cred;
	bool restart;
	bool parked;
	bool admin;
	bool no_new_privs;
	bool idle;
	int nice, oom_min;
	struct rlimit rlim[RLIM_NLIMITS];
	u64 of;
	u64 gpid;
	struct ctm_abi abi;
	u32 needs;
	bool suspended;
	bool data_last;
	struct ctm_feed feed;
	u64 due;
	u64 signals, locked, mapped, data;
	bool in_memory;
	u64 contents;
	bool makes_files;
	u32 loginuid;
	struct xarray paths;
	void *exe;
	u32 threads;
	u64 last_child, next_pid, took;
	struct ctm_usage_digest usage;
	bool sealed;
	struct ctm_rec_head head;
	u32 uid, gid;
	char comm[CTM_COMM_MAX];
	void *buf;
	int error;
	char why[CTM_REASON_MAX];
};

/**
 * ctm_image_file_new() - allocate an empty checkpoint
 *
 * Return: The checkpoint, ERR_PTR(-ENETDOWN) or ERR_PTR(-ENOMEM).
 */
struct ctm_image_file *ctm_image_file_new(void);

/**
 * struct ctm_step - how the image of an increment differs from an ordinary checkpoint
 * @sink: receives the image
 * @tracker: has written the pages that the image refers to, or NULL
 * @frozen: called when the process is frozen. Unless it returns 0, no image is written.
 * @pause_ns: receives the longest time for which the process was frozen
 */
struct ctm_step {
	struct ctm_sink *sink;
	struct ctm_tracker *tracker;
	int (*frozen)(struct ctm_step *step, struct task_struct *leader);
	u64 pause_ns;
};

/**
 * ctm_checkpoint_step() - freeze a process, write an increment, and thaw it
 * @p: the process; the caller holds p->op_lock
 * @step: the increment
 * @result: receives the description of the image, or the reason for an error
 *
 * Return: 0, the result of @step->frozen, or a negative errno.
 */
int ctm_checkpoint_step(struct ctm_process *p, struct ctm_step *step,
			struct ctm_checkpoint *result);

#endif /* CTM_CHECKPOINT_INTERNAL_H */
