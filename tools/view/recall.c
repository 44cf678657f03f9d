// SPDX-License-Identifier: GPL-2.0
/*
 * The host's cached pages, and files that a job maps while others use them at home.
 *
 * No network file system keeps such a mapping coherent. The relay therefore freezes the job, writes
 * its changes back, and migrates it home. The server starts this in two ways. It sends FRAME_CHECK
 * while it holds up a process that opens the file. And it marks its replies for a file that others
 * have open already; the page fault of a new mapping then ends only when the job is being frozen.
 *
 * A job goes home in the same way if root has replaced a mount there that the host provides itself.
 */
#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "lib/continuum.h"
#include "relay.h"

#define CHORES_MAX	256		/* each may need a thread; further checks wait */
#define WAITING_MAX	(512u << 10)	/* two for each file that a job can have */
#define HOLD_ALL_MS	1000	/* the freeze may itself have to wait for a reply */
#define PURGE_SOON_MS	5
#define BUSY_MS		300000	/* after that, the cause is in the job, which cannot change */
#define ASK_MS		500
#define QUIET_MS	2000	/* the server has found no other user for this long */

/* Something to do for the pages of a node. Afterwards @reply is delivered, or a check answered. */
struct chore {
	struct chore *next;
	struct chore *followers;	/* replies that wait for its purge */
	struct frame_head head;
	unsigned int server;
	uint64_t due;		/* for a purge that nobody waits for */
	uint64_t purged;	/* for a check: when its pages had left the cache */
	uint64_t reply[];
};

static enum { IDLE, FREEZING, FROZEN } recall;
static struct chore *held, *purging, *flushing, *waiting, **waiting_end = &waiting;
static unsigned int chores, waiting_count, servers;
static uint64_t recall_began;
static _Atomic uint64_t last_conflict;
static _Atomic uint64_t last_look;	/* the server has looked at its files since then */
static atomic_bool remounted;	/* home has replaced a mount that the jobs have from this node */
static _Atomic uint64_t busy_until;	/* then a busy home is no longer waited for */
static bool remount_waits;	/* no recall has begun since the server said so */

static void advance(struct chore *chore);
static void start_recall(void);

static int ask_cache(const struct frame_head *head, uint32_t flags, uint32_t *state)
{
	struct ctm_homefs cache = {
		.flags = flags, .fd = relay.mount, .handle = head->node, .ino = head->ino
	};
	int result = homefs_call(relay.device, CTM_HOMEFS_CACHE, &cache);

	*state = cache.state;
	return result;
}

static bool is_conflict(const struct frame_head *head)
{
	uint32_t state;
	int result;

	if (!(head->flags & (FRAME_F_OPENED | FRAME_F_WRITTEN)) || relay.mount < 0)
		return false;
	/* A check can arrive before the kernel has made the inode, or after it has dropped it. */
	result = ask_cache(head, 0, &state);
	if (result)
		state = result == -ENOENT ? 0 : ~0u;
	return ((head->flags & FRAME_F_OPENED && state & CTM_HOMEFS_MAPPED_SHARED) ||
		(head->flags & FRAME_F_WRITTEN && state & CTM_HOMEFS_MAPPED)) &&
	       relay_jobs(NULL, NULL) & CTM_HOMEFS_RUNS;
}

bool recall_is_mapped(const struct frame_head *head)
{
	uint32_t state;

	return !ask_cache(head, 0, &state) && state & CTM_HOMEFS_MAPPED;
}

/* A page fault has no other way to read. The job goes home if others write a mapped file. */
bool recall_repeat_reads(const struct frame_head *head)
{
	struct ctm_homefs cache = {
		.type = 1, .fd = relay.mount, .handle = head->node, .ino = head->ino
	};

	return !homefs_call(relay.device, CTM_HOMEFS_CACHE, &cache) &&
	       !(cache.state & CTM_HOMEFS_MAPPED);
}

/* ---- bringing the job home ---- */

/* Freeze the job so that its user cannot resume it, or end that. Return 0 or -errno. */
static int detain(uint64_t gpid, bool on)
{
	struct ctm_target arg = { .size = sizeof(arg), .flags = CTM_TARGET_DETAIN, .gpid = gpid };

	return ioctl(relay.device, on ? CTM_IOC_SUSPEND : CTM_IOC_RESUME, &arg) ? -errno : 0;
}

/* Another operation on the job may take longer than one request waits. */
static void release(uint64_t gpid)
{
	int error;

	while ((error = detain(gpid, false)) == -ETIMEDOUT || error == -EAGAIN || error == -ENOMEM)
		sleep(1);
}

/* No wait would bring the old mounts back, and a frozen job cannot get rid of its obstacle. */
static void give_up(uint64_t gpid, const char *reason)
{
	if (remounted) {
		continuum_set(relay.device, gpid, CTM_SET_LOSS, CTM_LOSS_CALL, NULL);
		log_warning("process %s goes on with the old mounts, and ends as incomplete: %.*s",
			    relay.job, CTM_REASON_MAX, reason);
	}
	release(gpid);
}

static void freeze_jobs(void *gpids)
{
	for (const uint64_t *gpid = gpids; *gpid; gpid++)
		detain(*gpid, true);
}

/* A job that cannot go home stays frozen for as long as the others use the file. */
static void move_job(uint64_t gpid)
{
	/* A thread is waiting, so total time counts. */
	const uint32_t flags = CTM_MIGRATE_FORCE | CTM_MIGRATE_RECALL | CTM_MIGRATE_STOP_AND_COPY |
			       CTM_MIGRATE_SUSPENDED;
	const char *why = remounted ? "the mounts have changed" :
				      "another process uses a file that it maps";
	struct ctm_migrate result;
	struct ctm_info info;
	int error;

	for (bool told = false;
	     (error = continuum_migrate_as(relay.device, gpid, "home", flags, &result));
	     told = true) {
		if (continuum_info(relay.device, gpid, &info) || info.state == CTM_STATE_ENDED ||
		    info.host == info.home || detain(gpid, true) == -EREMOTE) {
			release(gpid);
			return;
		}
		/* One mount sends all jobs of a home there at once. */
		if (remounted && (error == -EBUSY || error == -ETIMEDOUT) && now_ms() < busy_until)
			last_conflict = now_ms();
		if (last_look > last_conflict + QUIET_MS) {
			give_up(gpid, result.reason);
			return;
		}
		if (!told)
			log_warning("process %s is held: it cannot go home, where %s: %.*s",
				    relay.job, why, CTM_REASON_MAX, result.reason);
		sleep(1);
	}
	log_info("process %s has gone home, where %s", relay.job, why);
}

static void move_jobs(void *gpids)
{
	for (const uint64_t *gpid = gpids; *gpid; gpid++)
		move_job(*gpid);
}

static void jobs_moved(void *gpids)
{
	free(gpids);
	recall = IDLE;
	if (remount_waits)
		start_recall();
}

static void jobs_frozen(void *gpids)
{
	recall = FROZEN;
	run_aside(move_jobs, jobs_moved, gpids);
}

static void start_recall(void)
{
	uint64_t *gpids;

	relay_jobs(&gpids, NULL);
	remount_waits = false;
	recall = FREEZING;
	recall_began = now_ms();
	run_aside(freeze_jobs, jobs_frozen, gpids);
}

void recall_for_mount(const char *path)
{
	if (!remounted) {	/* the server repeats this, and each repetition gets one try */
		log_warning("process %s is sent home, where the mounts at %s have changed",
			    relay.job, path);
		last_conflict = now_ms();
		busy_until = last_conflict + BUSY_MS;
	}
	remounted = true;
	remount_waits = true;
	if (recall == IDLE)
		start_recall();
}

/* ---- chores ---- */

static struct chore *new_chore(const struct frame_head *head, const void *reply)
{
	struct chore *chore = must_alloc(sizeof(*chore) + (reply ? head->size : 0));

	chore->head = *head;
	chore->server = servers;
	if (reply)
		memcpy(chore->reply, reply, head->size);
	chores++;
	return chore;
}

static void hold(struct chore *chore)
{
	chore->next = held;
	held = chore;
}

/* Pages that a read has brought would let a later mapping work without a request. */
static void purge_soon(const struct frame_head *head)
{
	struct chore *chore;

	for (chore = held; chore; chore = chore->next)
		if (chore->due && chore->head.node == head->node)
			return;
	chore = new_chore(head, NULL);
	chore->head.type = FRAME_ACK;
	chore->head.flags |= FRAME_F_STALE;
	chore->due = now_ms() + PURGE_SOON_MS;
	hold(chore);
}

static void finish(struct chore *chore)
{
	if (chore->head.type == FRAME_CHECK && chore->server == servers)
		link_send(&relay.link, FRAME_CHECKED, chore->head.node, NULL, 0);
	if (chore->head.type == FRAME_FUSE) {
		requests_deliver((const void *)chore->reply);
		if (chore->head.flags & FRAME_F_OPENED && recall == IDLE)
			purge_soon(&chore->head);
	}
	free(chore);
	chores--;
}

static void purge(void *data)
{
	uint32_t state;

	ask_cache(&((struct chore *)data)->head, CTM_HOMEFS_PURGE, &state);
}

/* FUSE takes a page for written once it has queued a copy, as munmap(2) makes it do. */
static void await_writeback(struct chore *chore)
{
	chore->purged = now_ms();
	chore->next = flushing;
	flushing = chore;
}

static void release_followers(struct chore *chore)
{
	struct chore **at = &purging, *follower;

	while (*at != chore)
		at = &(*at)->next;
	*at = chore->next;
	while ((follower = chore->followers)) {
		chore->followers = follower->next;
		advance(follower);
	}
}

/* The job may have mapped the file meanwhile. */
static void purged(void *data)
{
	struct chore *chore = data;

	release_followers(chore);
	if (recall == IDLE && is_conflict(&chore->head))
		advance(chore);
	else if (chore->head.type == FRAME_CHECK)
		await_writeback(chore);
	else
		finish(chore);
}

void recall_answer_checks(void)
{
	for (struct chore **at = &flushing, *chore; (chore = *at); ) {
		if (requests_written_back(chore->head.node, chore->purged)) {
			*at = chore->next;
			finish(chore);
		} else {
			at = &chore->next;
		}
	}
}

/* A reply can go once no task will return to user mode. An opener must wait until none runs. */
static bool must_hold(const struct chore *chore)
{
	uint32_t all;

	if (recall != FREEZING)
		return false;
	relay_jobs(NULL, &all);
	return chore->head.type != FRAME_FUSE || !(all & CTM_HOMEFS_FREEZING);
}

bool recall_holds_replies(void)
{
	return recall == FREEZING && now_ms() - recall_began < HOLD_ALL_MS;
}

static void start_purge(struct chore *chore)
{
	chore->next = purging;
	purging = chore;
	run_aside(purge, purged, chore);
}

static void advance(struct chore *chore)
{
	bool conflict = is_conflict(&chore->head);

	if (conflict)
		last_conflict = now_ms();
	if (conflict && recall == IDLE)
		start_recall();
	if ((conflict || (chore->head.type == FRAME_FUSE && recall_holds_replies())) &&
	    must_hold(chore))
		hold(chore);
	else if (chore->head.flags & FRAME_F_STALE && relay.mount >= 0)
		start_purge(chore);
	else
		finish(chore);
}

void recall_reply(const struct frame_head *head, const struct fuse_out_header *out)
{
	advance(new_chore(head, out));
}

/* The server reports a change once. Another reader would find the pages that are still there. */
bool recall_follow_purge(const struct frame_head *head, const struct fuse_out_header *out)
{
	struct chore *chore = purging, *follower;

	while (chore && chore->head.node != head->node)
		chore = chore->next;
	if (!chore || head->flags & FRAME_F_STALE)
		return false;
	follower = new_chore(head, out);
	follower->next = chore->followers;
	chore->followers = follower;
	return true;
}

static void start_checks(void)
{
	while (waiting && chores - waiting_count < CHORES_MAX) {
		struct chore *chore = waiting;

		waiting = chore->next;
		if (!--waiting_count)
			waiting_end = &waiting;
		advance(chore);
	}
}

void recall_check(const struct frame_head *head)
{
	struct chore *chore;

	if (waiting_count == WAITING_MAX)
		return;
	chore = new_chore(head, NULL);
	chore->head.flags |= FRAME_F_STALE;
	if (recall == IDLE && is_conflict(head)) {	/* later replies must find the recall begun */
		advance(chore);
		return;
	}
	*waiting_end = chore;
	waiting_end = &chore->next;
	waiting_count++;
	start_checks();
}

void recall_forget_checks(void)
{
	servers++;
}

static bool has_opener(const struct chore *list)
{
	while (list && (list->head.type != FRAME_CHECK ||
			!(list->head.flags & (FRAME_F_OPENED | FRAME_F_WRITTEN))))
		list = list->next;
	return list;
}

/* A busy server repeats its checks rarely, and a stopped one never. */
bool recall_watch(void)
{
	static uint64_t ping, asked;

	if (recall == FROZEN && relay.ready && relay_has_echo(ping)) {
		last_look = asked;
		if (now_ms() >= asked + ASK_MS) {
			asked = now_ms();
			ping = relay_ping(FRAME_F_OPENED);
		}
	}
	return recall != IDLE;
}

bool recall_continue(void)
{
	struct chore *chore = held, *next;
	uint64_t now = now_ms();

	if (!relay.ready)
		last_conflict = now;	/* silence does not mean that the others have gone */
	if (recall != IDLE && (has_opener(purging) || has_opener(flushing)))
		last_conflict = now;	/* the server sends no further check meanwhile */
	for (held = NULL; chore; chore = next) {
		next = chore->next;
		if (chore->due > now)
			hold(chore);
		else
			advance(chore);
	}
	start_checks();
	return held;
}
