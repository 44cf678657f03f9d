// SPDX-License-Identifier: GPL-2.0
/*
 * Passes the pages and file contents of a checkpoint from user space to the restorer, in pieces.
 *
 * Such data needs no validation, so the kernel does not have to hold it. The restorer shares no
 * lock with the writer, and waits for it only with a deadline.
 */
#include <linux/uio.h>

#include "checkpoint/internal.h"

#define PATIENCE	(20 * HZ)
#define BYTES_PER_S	(256u << 10)	/* this much data earns the writer another second */

void ctm_feed_init(struct ctm_feed *feed)
{
	mutex_init(&feed->writing);
	init_waitqueue_head(&feed->wait);
	feed->patience = PATIENCE;
}

void ctm_feed_open(struct ctm_feed *feed, void *piece)
{
	/* Pairs with ctm_feed_is_open(). */
	smp_store_release(&feed->piece, piece);
}

bool ctm_feed_is_open(struct ctm_feed *feed)
{
	/* Pairs with ctm_feed_open(). */
	return smp_load_acquire(&feed->piece);
}

void ctm_feed_close(struct ctm_feed *feed)
{
	WRITE_ONCE(feed->closed, true);
	wake_up_all(&feed->wait);
}

static size_t piece_len(struct ctm_feed *feed)
{
	/* Pairs with hand_over(). */
	return smp_load_acquire(&feed->len);
}

static void hand_over(struct ctm_feed *feed, size_t len)
{
	/* Pairs with piece_len(). */
	smp_store_release(&feed->len, len);
	wake_up_all(&feed->wait);
}

ssize_t ctm_feed_write(struct ctm_feed *feed, struct iov_iter *from)
{
	size_t len = min_t(size_t, iov_iter_count(from), CTM_REC_MAX);
	int err;

	if (mutex_lock_interruptible(&feed->writing))
		return -ERESTARTSYS;
	err = wait_event_interruptible(feed->wait, !piece_len(feed) || READ_ONCE(feed->closed));
	if (!err && READ_ONCE(feed->closed))
		err = -EPIPE;
	if (!err && !copy_from_iter_full(feed->piece, len, from))
		err = -EFAULT;
	if (!err)
		hand_over(feed, len);
	mutex_unlock(&feed->writing);
	return err ? err : len;
}

int ctm_feed_read(struct ctm_feed *feed, struct iov_iter *to)
{
	while (iov_iter_count(to)) {
		long left = wait_event_killable_timeout(feed->wait, piece_len(feed),
							feed->patience);
		size_t len;

		if (left <= 0)
			return left ? -EINTR : -ETIMEDOUT;
		len = min(iov_iter_count(to), feed->len - feed->at);
		if (copy_to_iter(feed->piece + feed->at, len, to) != len)
			return -EIO;
		feed->patience = min_t(long, PATIENCE, left + len * HZ / BYTES_PER_S);
		feed->at += len;
		if (feed->at == feed->len) {
			feed->at = 0;
			hand_over(feed, 0);
		}
	}
	return 0;
}
