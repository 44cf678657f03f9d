// SPDX-License-Identifier: GPL-2.0
/*
 * What a host does by itself about the homes of its guests.
 *
 * Each task runs in a child, because it waits for other nodes.  A lock file keeps it to one child.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/call.h"
#include "lib/continuum.h"
#include "log.h"
#include "loop.h"
#include "node.h"
#include "rehome.h"

#define LOCK_FILE	"/run/continuum/rehome-"
#define LOOK_MS		10000
#define ARRIVAL_MS	100
#define PREPARE_MS	10000
#define SEARCHERS_MAX	4
#define JOIN_MS		30000
#define SEARCH_MIN_MS	1000			/* pause between searches for orphans */
#define SEARCH_MAX_MS	60000
#define TASK_S		600
#define COPY_S		30			/* a copy that hangs keeps the next one out */
#define TIED_S		10			/* pause before a tied job is examined again */
#define WILL_KEPT_S	(30 * 24 * 3600)	/* longer than a node stays away */
#define GUESTS_MAX	4096

static const struct config *configuration;
static struct timer look, arrival;
static bool prepares;

/* Return true in a child, if no other child has the task @name.@number. */
static bool start_task(const char *name, uint32_t number, int how)
{
	pid_t parent = getpid();
	char path[64];
	sigset_t none;

	if (fork())
		return false;
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	prctl(PR_SET_NAME, "continuum-home");
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent)
		_exit(1);
	close_range(STDERR_FILENO + 1, ~0U, 0);
	alarm(TASK_S);
	snprintf(path, sizeof(path), LOCK_FILE "%s.%u", name, number);
	if (flock(open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0600), LOCK_EX | how))
		_exit(0);
	return true;
}

/* Call @each, unless it is NULL, for the wills in @directory.  Return their number. */
static unsigned int each_will(const char *directory, void (*each)(struct will *will, int arg),
			      int arg)
{
	DIR *list = opendir(directory);
	unsigned int count = 0;
	static struct will will;
	struct dirent *e;

	while (list && (e = readdir(list))) {
		if (!will_read(directory, strtoull(e->d_name, NULL, 10), &will))
			continue;
		count++;
		if (each)
			each(&will, arg);
	}
	if (list)
		closedir(list);
	return count;
}

/* ---- at the start ---- */

static void load_will(struct will *will, int device)
{
	if (!(will->flags & WILL_UNCLAIMED))
		rehome_forward(device, &will->forward);
}

void rehome_load(int device)
{
	each_will(WILL_DIR, load_will, device);
	each_will(OWED_DIR, load_will, device);
}

static bool is_older(int directory, const char *name, time_t seconds)
{
	struct stat st;

	return !fstatat(directory, name, &st, AT_SYMLINK_NOFOLLOW) &&
	       time(NULL) - st.st_mtime > seconds;
}

static void expire_will(struct will *will, int unused)
{
	__u64 gpid = will->forward.gpid;
	struct ctm_entry entry;
	char path[ESTATE_PATH_MAX];

	(void)unused;
	if (!is_older(AT_FDCWD, will_path(WILL_DIR, gpid, path), WILL_KEPT_S) ||
	    home_describe(-1, gpid, &entry) != -ESRCH)
		return;
	unlink(path);
	unlink(estate_of_job(gpid, NULL, path));
}

/* Mark the estates that adopted jobs have as new, and then remove whatever is old. */
static void expire_estates(void)
{
	DIR *list = opendir(ESTATE_DIR);
	char path[PATH_MAX];
	struct dirent *e;

	while (list && (e = readdir(list)))
		if (!strncmp(e->d_name, "job-", 4))
			utimensat(dirfd(list), e->d_name, NULL, 0);
	if (!list)
		return;
	for (rewinddir(list); (e = readdir(list)); ) {
		snprintf(path, sizeof(path), ESTATE_DIR "/%s", e->d_name);
		if (e->d_name[0] != '.' && strncmp(e->d_name, "job-", 4) &&
		    is_older(dirfd(list), e->d_name, WILL_KEPT_S))
			estate_remove(path);
	}
	closedir(list);
}

/* ---- wills that are owed ---- */

static void deliver(struct will *will, int unused)
{
	char why[CTM_REASON_MAX];

	(void)unused;
	rehome_deliver(configuration, will, why);
}

static void look_at_wills(struct timer *timer)
{
	if (each_will(OWED_DIR, NULL, 0) && start_task("owed", 0, LOCK_NB)) {
		each_will(OWED_DIR, deliver, 0);
		_exit(0);
	}
	timer_set(timer, LOOK_MS);
}

/* ---- fences ---- */

/* Each home has its own task, so that one which hangs does not delay the others. */
static void copy_estates(struct timer *timer)
{
	static struct ctm_entry guests[GUESTS_MAX];
	static uint32_t homes[GUESTS_MAX];
	struct ctm_home arg = {
		.op = CTM_HOME_DESCRIBE, .count = GUESTS_MAX, .entries = (uintptr_t)guests,
	};
	struct ctm_forward forward;

	timer_set(timer, PREPARE_MS);
	if (rehome_call(-1, &arg))
		return;
	for (__u32 i = 0; i < arg.count; i++)
		homes[i] = guests[i].family == guests[i].gpid ?
			   continuum_where(guests[i].gpid, &forward) : 0;
	for (__u32 i = 0; i < arg.count; i++) {
		uint32_t home = homes[i];
		bool in_task = home && start_task("estates", home, LOCK_NB);

		for (__u32 k = i; home && k < arg.count; k++) {
			if (homes[k] != home)
				continue;
			homes[k] = 0;
			if (!in_task)
				continue;
			alarm(COPY_S);
			close(rehome_estate(configuration, guests[k].gpid, PREPARE_MS / 2000));
		}
		if (in_task)
			_exit(0);
	}
}

void rehome_guest_arrived(void)
{
	static uint64_t due;

	if (!prepares || loop_now_ms() < due)
		return;
	due = loop_now_ms() + ARRIVAL_MS;
	timer_set(&arrival, ARRIVAL_MS);
}

void rehome_prepare(void)
{
	arrival.expired = copy_estates;
	prepares = true;
	timer_set(&arrival, ARRIVAL_MS);
}

static bool answers(const struct list *peers, uint32_t node)
{
	const struct peer *peer = peers->items;

	for (size_t i = 0; i < peers->count; i++)
		if (peer[i].id == node)
			return peer[i].state == CTM_NL_PEER_ALIVE || peer[i].state == CTM_NL_PEER_SUSPECT;
	return false;
}

void rehome_tell_waiting(uint64_t gpid, const char *why)
{
	char name[CONTINUUM_GPID_MAX], mark[64];

	snprintf(mark, sizeof(mark), LOCK_FILE "told.%llu", (unsigned long long)gpid);
	if (!mknod(mark, S_IFREG | 0600, 0))
		log_warning("process %s waits for its home, which is fenced: %s",
			    continuum_gpid_print(gpid, name), why);
}

/* Return false if the job stays with its home. */
static bool rescue(uint64_t gpid)
{
	char why[CTM_REASON_MAX], name[CONTINUUM_GPID_MAX], home[CTM_NAME_MAX] = "";
	struct ctm_forward forward;

	if (rehome(configuration, gpid, REHOME_FENCED, &forward, why)) {
		rehome_tell_waiting(gpid, why);
		return false;
	}
	names_find_name(forward.home, home);
	log_info("process %s: its home is fenced; %s is its home now",
		 continuum_gpid_print(gpid, name), home);
	return true;
}

/*
 * A fence may mean only that the node cannot reach the arbiter.  One that has stopped in order is
 * probably rebooting, and a new home would take its disk from its jobs for good.
 */
static bool is_lost(const struct list *peers, const struct ctm_fence *fence, uint64_t age_ms)
{
	const struct peer *peer = peers->items;

	for (size_t i = 0; i < peers->count; i++) {
		if (peer[i].id != fence->node)
			continue;
		/* It has started again without lifting its fence, so it may have no arbiter now. */
		if (peer[i].boot && peer[i].boot != fence->boot)
			return false;
		if (peer[i].state == CTM_NL_PEER_LEFT)
			return MIN(age_ms, peer[i].age_ms) / 1000 >= configuration->home_timeout / 2;
	}
	return !answers(peers, fence->node);
}

static void rescue_guests(const struct ctm_fence *fence, uint64_t age_ms)
{
	static struct ctm_entry guests[GUESTS_MAX];
	struct ctm_home arg = {
		.op = CTM_HOME_DESCRIBE, .serial = fence->node, .count = GUESTS_MAX,
		.entries = (uintptr_t)guests,
	};
	struct list peers = { 0 };
	bool tied = false;

	if (rehome_call(-1, &arg) || !arg.count || !start_task("fenced", fence->node, LOCK_NB))
		return;
	if (cluster_survey(NULL, &peers) || !is_lost(&peers, fence, age_ms))
		_exit(0);
	for (__u32 i = 0; i < arg.count; i++)
		tied |= guests[i].family == guests[i].gpid && !rescue(guests[i].gpid);
	sleep(tied ? TIED_S : 0);
	_exit(0);
}

/* When this node has first seen a fence, and when it next searches for that node's orphans. */
struct search {
	struct ctm_fence fence;
	uint64_t first, next;
};

static struct search *search_of(const struct ctm_fence *fence)
{
	static struct search searches[CTM_FENCES_MAX];
	struct search *s = searches;

	while (s < searches + CTM_FENCES_MAX - 1 && s->fence.node && s->fence.node != fence->node)
		s++;
	if (memcmp(&s->fence, fence, sizeof(*fence)))
		*s = (struct search){ .fence = *fence, .first = loop_now_ms() };
	return s;
}

/* A fence may stand for ever, so the searches become rarer with its age. */
static bool search_is_due(struct search *s)
{
	uint64_t now = loop_now_ms(), pause = SEARCH_MIN_MS + (now - s->first) / 8;

	if (now < s->next)
		return false;
	s->next = now + (pause < SEARCH_MAX_MS ? pause : SEARCH_MAX_MS);
	return true;
}

/*
 * The node that has written the fence searches.  It may be gone, or lack protect_dir, so those with
 * the lowest ids join in one by one.
 */
static bool should_search(const struct list *peers, const struct ctm_fence *fence, uint32_t self,
			  uint64_t age_ms)
{
	const struct peer *peer = peers->items;
	uint64_t before = answers(peers, fence->by);

	for (size_t i = 0; i < peers->count; i++)
		before += peer[i].state == CTM_NL_PEER_ALIVE && peer[i].id < self &&
			  peer[i].id != fence->by;
	return fence->by == self || (before < SEARCHERS_MAX && age_ms >= before * JOIN_MS);
}

void rehome_fenced(const struct ctm_fence *fence)
{
	struct list peers = { 0 };
	struct search *search = search_of(fence);
	uint64_t age_ms = loop_now_ms() - search->first;
	uint32_t self;

	if (!configuration)
		return;
	self = node_id(configuration);
	if (fence->node == self)
		return;
	rescue_guests(fence, age_ms);
	if (!configuration->protect_dir[0] || !search_is_due(search) ||
	    !start_task("orphans", fence->node, LOCK_NB))
		return;
	if (!cluster_survey(NULL, &peers) && is_lost(&peers, fence, age_ms) &&
	    should_search(&peers, fence, self, age_ms))
		orphans_adopt(configuration, fence, &peers, self);
	_exit(0);
}

static int connect_to(uint32_t node)
{
	return node == node_id(configuration) ? rehome_serve_self(configuration) : call_open(node);
}

void rehome_start(const struct config *config)
{
	configuration = config;
	rehome_connect = connect_to;
	each_will(WILL_DIR, expire_will, 0);
	expire_estates();
	look.expired = look_at_wills;
	look_at_wills(&look);
}
