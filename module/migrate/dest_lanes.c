// SPDX-License-Identifier: GPL-2.0
/*
 * Lanes, at the destination; see source_lanes.c.
 *
 * The restorer's read(2) for the data of an EARLY record on a lane only queues its buffer. The
 * lane's thread then decrypts and decompresses into that buffer, and takes the page faults. A lane
 * thus carries no addresses or sizes of its own. All lanes have caught up before the restorer gets
 * a record that depends on their pages or unmaps them.
 */
#include <linux/kthread.h>
#include <linux/poll.h>
#include <linux/sched/mm.h>
#include <linux/slab.h>

#include "migrate/dest_internal.h"
#include "migrate/lz4.h"

#define QUEUE		8u
#define LANE_MS		60000

/**
 * struct ctm_dst_lane - one connection; the restore frees it
 * @conn: NULL once its thread has left; todo.lock
 * @queued: number of buffers so far; written by the restorer, under l->turn
 * @filled: number of those that the lane's thread has filled
 * @buffer: the others, at their number modulo QUEUE; they are in l->lane_mm
 */
struct ctm_dst_lane {
	struct ctm_conn *conn;
	unsigned int queued, filled;
	struct iov_iter buffer[QUEUE];
};

static unsigned int backlog(const struct ctm_dst_lane *lane)
{
	/* Each pairs with the release that advances the number. */
	return smp_load_acquire(&lane->queued) - smp_load_acquire(&lane->filled);
}

static bool is_over(const struct ctm_mig_dst *l)
{
	return READ_ONCE(l->verdict) != UNDECIDED;
}

/* ---- the lane's thread ---- */

static int receive_block(struct ctm_conn *c, struct ctm_lz4 *z, struct iov_iter *to)
{
	u32 packed, len = min_t(size_t, iov_iter_count(to), CTM_LANE_BLOCK);
	__le32 head;
	int err = ctm_conn_recv(c, &head, sizeof(head));

	if (err)
		return err;
	packed = le32_to_cpu(head);
	if (!packed)
		return ctm_conn_recv_iter(c, to);
	if (!z || packed >= len)
		return -EBADMSG;
	err = ctm_conn_recv(c, z->packed, packed) ?: ctm_lz4_unpack(z, packed, len);
	return err ?: copy_to_iter(z->plain, len, to) == len ? 0 : -EFAULT;
}

static int fill_buffer(struct ctm_mig_dst *l, struct ctm_conn *c, struct ctm_lz4 *z,
		       struct iov_iter *to)
{
	int err = 0;

	if (!mmget_not_zero(l->lane_mm))
		return -ESRCH;
	kthread_use_mm(l->lane_mm);
	while (!err && iov_iter_count(to)) {
		err = receive_block(c, z, to);
		cond_resched();
	}
	kthread_unuse_mm(l->lane_mm);
	mmput(l->lane_mm);
	return err;
}

static int run_lane(struct ctm_mig_dst *l, struct ctm_dst_lane *lane, struct ctm_lz4 *z)
{
	int err;

	while (!is_over(l)) {
		if (ctm_conn_aborted(lane->conn))
			return -ECONNRESET;
		wait_event_interruptible_timeout(l->lane_wait, backlog(lane) || is_over(l),
						 msecs_to_jiffies(POLL_MS));
		if (!backlog(lane) || is_over(l))
			continue;
		err = fill_buffer(l, lane->conn, z, &lane->buffer[lane->filled % QUEUE]);
		if (err)
			return err;
		smp_store_release(&lane->filled, lane->filled + 1);	/* see backlog() */
		wake_up_all(&l->lane_wait);
	}
	return 0;
}

static struct ctm_dst_lane *add_lane(struct ctm_mig_dst *l, struct ctm_conn *c, u32 number)
{
	struct ctm_dst_lane *lane = NULL;

	mutex_lock(&l->todo.lock);
	if (!is_over(l) && l->check.precopy && l->source == ctm_conn_peer(c) &&
	    !l->lane[number - 1])
		lane = kzalloc(sizeof(*lane), GFP_KERNEL_ACCOUNT);
	if (lane) {
		lane->conn = c;
		smp_store_release(&l->lane[number - 1], lane);	/* pairs with lane_of() */
	}
	mutex_unlock(&l->todo.lock);
	return lane;
}

void ctm_dest_lane(struct ctm_conn *c, const struct ctm_ho_frame *f)
{
	struct ctm_ho_lane hello = *(const struct ctm_ho_lane *)(f + 1);
	struct ctm_dst_lane *lane;
	struct ctm_mig_dst *l;
	struct ctm_ho_id id;
	struct ctm_lz4 *z;
	int err;

	ctm_ho_frame_id(f, &id);
	l = id.src_boot == ctm_conn_peer_boot(c) ? ctm_pool_find_attempt(&id) : NULL;
	if (!l)
		return;
	lane = add_lane(l, c, le32_to_cpu(hello.number));
	if (!lane)
		goto out;
	z = hello.lz4 ? ctm_lz4_new() : NULL;
	hello.lz4 = cpu_to_le32(!!z);
	ctm_conn_set_timeout(c, LANE_MS);
	err = ctm_ho_send(c, CTM_HO_FRAME_LANE, &id, &hello, sizeof(hello), NULL, 0) ?:
	      run_lane(l, lane, z);
	ctm_lz4_free(z);
	mutex_lock(&l->todo.lock);
	lane->conn = NULL;
	mutex_unlock(&l->todo.lock);
	if (err == -EBADMSG)
		ctm_count(CTM_CNT_BAD_IMAGE);
	if (err && !is_over(l) && backlog(lane))
		ctm_dest_fail(l, -err, err == -EBADMSG ? "bad image: invalid LZ4 data" :
			      err == -EFAULT ? "no room: early pages cannot be stored" :
			      "a connection for early pages broke");
	wake_up_all(&l->lane_wait);
out:
	ctm_dest_put(l);
}

void ctm_dest_lanes_stop(struct ctm_mig_dst *l)
{
	unsigned int i;

	mutex_lock(&l->todo.lock);
	for (i = 0; i < CTM_LANES_MAX; i++)
		if (l->lane[i] && l->lane[i]->conn && backlog(l->lane[i]))
			ctm_conn_abort(l->lane[i]->conn);
	mutex_unlock(&l->todo.lock);
	wake_up_all(&l->lane_wait);
}

/* ---- the restorer ---- */

static struct ctm_dst_lane *lane_of(struct ctm_mig_dst *l, unsigned int number)
{
	return smp_load_acquire(&l->lane[number - 1]);		/* pairs with add_lane() */
}

/* The lane's timeout limits this wait. */
static int await_lane(struct ctm_mig_dst *l, struct ctm_dst_lane *lane, unsigned int most)
{
	int err = wait_event_killable(l->lane_wait, backlog(lane) <= most || is_over(l) ||
				      !READ_ONCE(lane->conn));

	return err ?: backlog(lane) > most ? -ECONNRESET : 0;
}

int ctm_dest_lane_read(struct ctm_mig_dst *l, struct iov_iter *to)
{
	struct ctm_dst_lane *lane = lane_of(l, l->raw_lane);
	int err;

	lockdep_assert_held(&l->turn);
	if (!l->lane_mm) {
		l->lane_mm = current->mm;
		mmgrab(l->lane_mm);
	}
	/* Only this kind of iterator can be copied. */
	if (!lane || !iter_is_ubuf(to) || iov_iter_count(to) != l->raw_left ||
	    l->lane_mm != current->mm)
		return -EBADMSG;
	err = await_lane(l, lane, QUEUE - 1);
	if (err)
		return err;
	lane->buffer[lane->queued % QUEUE] = *to;
	smp_store_release(&lane->queued, lane->queued + 1);	/* see backlog() */
	wake_up_all(&l->lane_wait);
	iov_iter_advance(to, l->raw_left);
	return 0;
}

u64 ctm_dest_lanes_bytes(struct ctm_mig_dst *l)
{
	unsigned int i, buffers = 0;

	for (i = 1; i <= CTM_LANES_MAX; i++)
		buffers += lane_of(l, i) ? backlog(lane_of(l, i)) : 0;
	return buffers * CTM_WINDOW_ALIGN;
}

int ctm_dest_lanes_await(struct ctm_mig_dst *l)
{
	unsigned int i;
	int err = 0;

	for (i = 1; !err && l->lane_mm && i <= CTM_LANES_MAX; i++)
		if (lane_of(l, i))
			err = await_lane(l, lane_of(l, i), 0);
	return err;
}
