// SPDX-License-Identifier: GPL-2.0
/*
 * The pool of standby keepers.
 */
#include <errno.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "keeper.h"
#include "log.h"
#include "rehome.h"
#include "standby.h"

#define MAX_STANDBY	64
#define FIRST_RETRY_MS	500
#define LAST_RETRY_MS	30000
/*
 * A used keeper is replaced only after its restore has finished.  Creating one takes more CPU time
 * than the restore, and would prolong the time for which the process is frozen.
 */
#define REFILL_MS	200
#define RESTORE_MS	5000	/* refill anyway if a restore takes this long */
/*
 * An empty pool is refilled at once.  If it empties repeatedly, there is a burst of restores (a
 * distributed fork), and the pool grows until the burst is over.
 */
#define EXTRA_MAX	16
#define AGAIN_MS	1000
#define OVER_MS		10000	/* idle time before shrinking, to spare an imminent restore */

static struct {
	const struct config *config;
	struct keeper *waiting[MAX_STANDBY];
	unsigned int count;
	unsigned int wanted;
	unsigned int extra;	/* added to @wanted during a burst */
	uint64_t emptied;	/* when the pool last became empty, in ms */
	uint64_t last_restore;	/* when a restore last began or ended, in ms */
	unsigned int retry_ms;	/* backoff after a failure, otherwise 0 */
	struct timer timer;
	struct timer over;	/* resets @extra */
} pool;

/* Return true if the keeper was in the pool. */
static bool pool_remove(const struct keeper *keeper)
{
	for (unsigned int i = 0; i < pool.count; i++) {
		if (pool.waiting[i] != keeper)
			continue;
		pool.waiting[i] = pool.waiting[--pool.count];
		return true;
	}
	return false;
}

static void retry_later(void)
{
	pool.retry_ms = pool.retry_ms ? pool.retry_ms * 2 : FIRST_RETRY_MS;
	if (pool.retry_ms > LAST_RETRY_MS)
		pool.retry_ms = LAST_RETRY_MS;
	timer_set(&pool.timer, pool.retry_ms);
}

static void pool_fill(void);

static void pool_emptied(void)
{
	uint64_t now = loop_now_ms();

	if (now - pool.emptied < AGAIN_MS) {
		pool.extra = pool.extra ? pool.extra * 2 : 2;
		if (pool.extra > EXTRA_MAX)
			pool.extra = EXTRA_MAX;
		timer_set(&pool.over, OVER_MS);
	}
	pool.emptied = now;
	pool_fill();
}

static void handle_message(struct keeper *keeper, const struct keeper_msg *message)
{
	if (message->type == KEEPER_RESTORING || message->type == KEEPER_RESTORED)
		pool.last_restore = loop_now_ms();
	switch (message->type) {
	case KEEPER_READY:
		pool.retry_ms = 0;
		return;
	case KEEPER_RESTORING:
		if (!pool_remove(keeper) || pool.retry_ms)
			return;
		if (!pool.count)
			pool_emptied();
		else if (pool.extra && pool.count <= (pool.wanted + pool.extra) / 2)
			pool_fill();
		else
			timer_set(&pool.timer, RESTORE_MS);
		return;
	case KEEPER_RESTORED:
		rehome_guest_arrived();
		if (!pool.retry_ms && pool.count < pool.wanted)
			timer_set(&pool.timer, REFILL_MS);
		return;
	case KEEPER_FAILED:
		log_warning("a standby keeper failed: %s: %s", message->text, strerror((int)message->error));
		return;
	}
}

static void handle_exit(struct keeper *keeper)
{
	if (pool_remove(keeper) && pool.count < pool.wanted)
		retry_later();
}

static const struct keeper_owner owner = { .heard = handle_message, .ended = handle_exit };

static void pool_fill(void)
{
	while (pool.count < pool.wanted + pool.extra && pool.count < MAX_STANDBY) {
		struct keeper *keeper = keeper_spawn(pool.config, "land", &owner, NULL);

		if (!keeper) {
			log_error("cannot start a standby keeper: %s", strerror(errno));
			retry_later();
			return;
		}
		pool.waiting[pool.count++] = keeper;
	}
}

static bool is_waiting(const struct keeper *keeper)
{
	for (unsigned int i = 0; i < pool.count; i++)
		if (pool.waiting[i] == keeper)
			return true;
	return false;
}

/*
 * Killing a keeper could fail a restore that was just accepted, so ask the module to dismiss it.
 * If the module does not know it as waiting, it is either still starting or has already been used.
 * Its pending messages tell which.
 */
static void dismiss(struct keeper *keeper)
{
	int result = keeper_dismiss(keeper);

	if (!result || result == -EBUSY)
		return;
	keeper_read_messages(keeper);
	if (is_waiting(keeper))
		keeper_kill(keeper);
}

static void pool_trim(void)
{
	for (unsigned int i = pool.count; i-- > pool.wanted;)
		if (i < pool.count)
			dismiss(pool.waiting[i]);
}

static void retry(struct timer *timer)
{
	(void)timer;
	pool_fill();
}

static void end_burst(struct timer *timer)
{
	if (loop_now_ms() - pool.last_restore < OVER_MS) {
		timer_set(timer, OVER_MS);
		return;
	}
	pool.extra = 0;
	pool_trim();
}

void standby_configure(const struct config *config)
{
	pool.config = config;
	pool.wanted = config->standby_keepers;
	pool.timer.expired = retry;
	pool.over.expired = end_burst;
	pool_trim();
	pool_fill();
}

void standby_stop(void)
{
	pool.wanted = 0;
	pool.extra = 0;
	timer_cancel(&pool.over);
	timer_cancel(&pool.timer);
	pool_trim();
}

unsigned int standby_count(void)
{
	return pool.count;
}
