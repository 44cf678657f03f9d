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
#include <sys/prctl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "lib/continuum.h"
#include "log.h"
#include "loop.h"
#include "node.h"
#include "rehome.h"

#define LOCK_FILE	"/run/continuum/rehome-"
#define LOOK_MS		10000
#define ARRIVAL_MS	100
#define PREPARE_MS	600000
#define TASK_S		600
#define TIED_S		10			/* pause before a tied job is examined again */
#define WILL_KEPT_S	(30 * 24 * 3600)	/* longer than a node stays away */
#define GUESTS_MAX	4096

static const struct config *configuration;
static struct timer look, arrival;
static bool prepares;

/* Return true in a child, if no other child has the task @name.@number. */
static bool start_task(const char *name, uint32_t number, int how)
{
	char path[64];
	sigset_t none;

	if (fork())
		return false;
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	prctl(PR_SET_NAME, "continuum-home");
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	close_range(STDERR_FILENO + 1, ~0U, 0);
	alarm(TASK_S);
	snprintf(path, sizeof(path), LOCK_FILE "%s.%u", name, number);
	if (flock(open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0600), LOCK_EX | how))
		_exit(0);
	return true;
}

/* Call @each, unless it is NULL, for the wills in @directory.  Return their number. */
static unsigned int each_will(const char *directory, void (*each)(const struct will *will, int arg),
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

static void load_will(const struct will *will, int device)
{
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

static void expire_will(const struct will *will, int unused)
{
	struct ctm_entry entry;
	struct ctm_home arg = {
		.op = CTM_HOME_DESCRIBE, .gpid = will->forward.gpid, .count = 1,
		.entries = (uintptr_t)&entry,
	};
	char path[ESTATE_PATH_MAX];

	(void)unused;
	if (!is_older(AT_FDCWD, will_path(WILL_DIR, arg.gpid, path), WILL_KEPT_S) ||
	    rehome_call(-1, &arg) || arg.count)
		return;
	unlink(path);
	unlink(estate_of_job(arg.gpid, NULL, path));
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

static void deliver(const struct will *will, int unused)
{
	char why[CTM_REASON_MAX];

	(void)unused;
	rehome_deliver(will, why);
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

static void copy_estates(struct timer *timer)
{
	struct ctm_entry *guests;
	struct ctm_home arg = { .op = CTM_HOME_DESCRIBE, .count = GUESTS_MAX };
	struct ctm_forward forward;
	uint32_t node = node_id(configuration);

	timer_set(timer, PREPARE_MS);
	if (!start_task("estates", 0, 0))
		return;
	guests = calloc(GUESTS_MAX, sizeof(*guests));
	arg.entries = (uintptr_t)guests;
	if (!guests || rehome_call(-1, &arg))
		_exit(0);
	for (__u32 i = 0; i < arg.count; i++)
		if (guests[i].family == guests[i].gpid &&
		    continuum_where(guests[i].gpid, &forward) != node)
			close(rehome_estate(configuration, guests[i].gpid, PREPARE_MS / 2000));
	_exit(0);
}

void rehome_guest_arrived(void)
{
	static uint64_t due;

	if (!prepares || loop_now_ms() < due)
		return;
	due = loop_now_ms() + ARRIVAL_MS;
	timer_set(&arrival, ARRIVAL_MS);
}

void rehome_prepare(bool on)
{
	arrival.expired = copy_estates;
	prepares = on;
	if (on)
		timer_set(&arrival, ARRIVAL_MS);
	else
		timer_cancel(&arrival);
}

/* A fence may mean only that the node cannot reach the arbiter. */
static bool answers(uint32_t node)
{
	static struct netlink nl;
	struct list peers = { 0 };
	const struct peer *peer;

	if (netlink_open(&nl) || cluster_peers(&nl, &peers))
		return true;
	for (peer = peers.items; peer < (const struct peer *)peers.items + peers.count; peer++)
		if (peer->id == node)
			return peer->state == CTM_NL_PEER_ALIVE || peer->state == CTM_NL_PEER_SUSPECT;
	return false;
}

/* Return false if the job stays with its home.  Say why only once. */
static bool rescue(uint64_t gpid)
{
	char why[CTM_REASON_MAX], name[CONTINUUM_GPID_MAX], home[CTM_NAME_MAX] = "", mark[64];
	struct ctm_forward forward;
	int error = rehome(configuration, gpid, REHOME_FENCED, &forward, why);

	continuum_gpid_print(gpid, name);
	snprintf(mark, sizeof(mark), LOCK_FILE "told.%llu", (unsigned long long)gpid);
	if (!error) {
		names_find_name(forward.home, home);
		log_info("process %s: its home is fenced; %s is its home now", name, home);
	} else if (!mknod(mark, S_IFREG | 0600, 0)) {
		log_warning("process %s waits for its home, which is fenced: %s", name, why);
	}
	return !error;
}

void rehome_fenced(uint32_t node, uint32_t heir)
{
	static struct ctm_entry guests[GUESTS_MAX];
	struct ctm_home arg = {
		.op = CTM_HOME_DESCRIBE, .serial = node, .count = GUESTS_MAX,
		.entries = (uintptr_t)guests,
	};
	bool tied = false;

	(void)heir;
	if (!configuration || node == node_id(configuration) || rehome_call(-1, &arg) ||
	    !arg.count || !start_task("fenced", node, LOCK_NB))
		return;
	if (answers(node))
		_exit(0);
	for (__u32 i = 0; i < arg.count; i++)
		tied |= guests[i].family == guests[i].gpid && !rescue(guests[i].gpid);
	sleep(tied ? TIED_S : 0);
	_exit(0);
}

void rehome_start(const struct config *config)
{
	configuration = config;
	each_will(WILL_DIR, expire_will, 0);
	expire_estates();
	look.expired = look_at_wills;
	look_at_wills(&look);
}
