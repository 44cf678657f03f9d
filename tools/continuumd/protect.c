// SPDX-License-Identifier: GPL-2.0
/*
 * Starts and stops the helpers of protected jobs. A job has one at a time.
 */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/journal_copy.h"
#include "common/temporary_store.h"
#include "log.h"
#include "loop.h"
#include "protect.h"
#include "record.h"

#define PROGRAM		"continuum-protect"	/* lies beside the keeper */
#define LOOK_MS		500
#define RETRY_MS	5000
#define STOP_MS		3000
#define FINISH_MS	12000	/* a helper that fails gets two more tries */
#define AWAY_FACTOR	16	/* times protect_user_jobs: the journals of one user's remote jobs */
#define BRIEF_MAX	8	/* helpers of one user for each duty other than saving */

struct helper {
	struct helper *next;
	struct ctm_duty duty;		/* gpid is 0 if it only has to exit */
	pid_t pid;			/* 0: none is running */
	uint64_t not_before;
	bool refusing;			/* the job is being told, or knows, of the quota */
	bool listed;
};

static struct {
	const struct config *config;
	const char *config_path;
	int device;
	struct timer timer;
	struct helper *helpers;
} protect = { .device = -1 };

static int call(struct ctm_protect *arg)
{
	arg->size = sizeof(*arg);
	return ioctl(protect.device, CTM_IOC_PROTECT, arg) ? -errno : 0;
}

static _Noreturn void become_helper(const struct helper *h, pid_t parent)
{
	static const char *const duties[] = {
		[CTM_DUTY_PREPARE] = "prepare", [CTM_DUTY_SAVE] = "save",
		[CTM_DUTY_RESTART] = "restart", [CTM_DUTY_REMOVE] = "remove",
		[CTM_DUTY_CLAIM] = "claim", [CTM_DUTY_JOURNAL] = "journal",
	};
	const char *refusal = h->duty.duty == CTM_DUTY_JOURNAL ? "drop-mirror" : "refuse";
	const char *keeper = protect.config->keeper, *slash = strrchr(keeper, '/');
	char path[PATH_MAX + sizeof(PROGRAM)], gpid[24], epoch[16];
	sigset_t none;

	snprintf(path, sizeof(path), "%.*s" PROGRAM, slash ? (int)(slash + 1 - keeper) : 0, keeper);
	snprintf(gpid, sizeof(gpid), "%llu", h->duty.gpid);
	snprintf(epoch, sizeof(epoch), "%u", h->duty.epoch);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent)
		_exit(1);
	close_range(STDERR_FILENO + 1, ~0U, 0);
	execl(path, PROGRAM, h->refusing ? refusal : duties[h->duty.duty], gpid, epoch,
	      protect.config_path, NULL);
	log_error("%s: %s", path, strerror(errno));
	_exit(1);
}

/* Does it run until it is dismissed? */
static bool lasts(const struct helper *h)
{
	return (h->duty.duty == CTM_DUTY_SAVE || h->duty.duty == CTM_DUTY_JOURNAL) && !h->refusing;
}

/* Count the helpers that do the duty of @h for its user. */
static unsigned int count_helpers(const struct helper *h, bool lasting)
{
	unsigned int count = 0;

	for (const struct helper *other = protect.helpers; other; other = other->next)
		count += other->pid && other->duty.uid == h->duty.uid &&
			 other->duty.duty == h->duty.duty && lasts(other) == lasting;
	return count;
}

/* A copy that nobody keeps up would pass for the whole journal, and the job would wait for it. */
static void drop_journal_copy(const struct ctm_duty *duty)
{
	struct journal_copy copy = { .device = protect.device, .gpid = duty->gpid, .uid = duty->uid };
	char path[80];

	journal_copy_abandon(&copy, temporary_journal(duty->gpid, path));
}

/* Each helper that lasts costs root memory and time, which no cgroup of the user limits. */
static bool may_start(struct helper *h)
{
	bool keeps = h->duty.duty == CTM_DUTY_JOURNAL, saves = h->duty.duty == CTM_DUTY_SAVE;
	unsigned int limit = protect.config->protect_user_jobs * (keeps ? AWAY_FACTOR : 1);

	if ((keeps || saves) && count_helpers(h, true) >= limit) {
		if (keeps)
			drop_journal_copy(&h->duty);
		if (h->refusing || count_helpers(h, false) >= BRIEF_MAX)
			return false;
		h->refusing = true;
		return true;
	}
	h->refusing = false;
	return saves || count_helpers(h, false) < BRIEF_MAX;
}

/* A job that was at home when that crashed has no deputy. */
static void ensure_deputy(__u64 gpid)
{
	struct ctm_protect arg = { .op = CTM_PROTECT_ENTRY, .gpid = gpid };

	if (!call(&arg))
		record_give_deputy(&arg.entry);
}

static void start_helper(struct helper *h)
{
	pid_t parent = getpid();

	if (h->duty.duty == CTM_DUTY_RESTART)
		ensure_deputy(h->duty.gpid);
	h->pid = fork();
	if (!h->pid)
		become_helper(h, parent);
	if (h->pid > 0)
		return;
	log_error("cannot start " PROGRAM ": %s", strerror(errno));
	h->pid = 0;
	h->refusing = false;
	h->not_before = loop_now_ms() + RETRY_MS;
}

/* The job has left or ended.  The helper may be stuck in a file system, so nothing waits for it. */
static void dismiss(struct helper *h)
{
	if (h->pid && h->duty.gpid)
		kill(h->pid, SIGTERM);
	h->duty.gpid = 0;
}

static struct helper *helper_for(const struct ctm_duty *duty)
{
	struct helper *h = protect.helpers;

	while (h && h->duty.gpid != duty->gpid)
		h = h->next;
	if (h && (!memcmp(&h->duty, duty, sizeof(*duty)) || (h->pid && !lasts(h))))
		return h;
	if (h)
		dismiss(h);
	h = calloc(1, sizeof(*h));
	if (!h)
		return NULL;
	h->duty = *duty;
	h->next = protect.helpers;
	protect.helpers = h;
	return h;
}

static void drop_unlisted(void)
{
	for (struct helper **link = &protect.helpers, *h; (h = *link); ) {
		if (!h->listed && (lasts(h) || !h->pid))
			dismiss(h);
		h->listed = false;
		if (h->pid || h->duty.gpid) {
			link = &h->next;
		} else {
			*link = h->next;
			free(h);
		}
	}
}

/* Return true if the directory of an ended job may still have to be removed. */
static bool assign_duties(struct timer *timer)
{
	static struct ctm_duty *duties;
	static __u32 room;
	struct ctm_protect arg = {
		.op = CTM_PROTECT_LIST, .list = (uintptr_t)duties, .count = room,
	};
	bool removing = false;

	timer_set(timer, LOOK_MS);
	if (call(&arg))
		return false;
	if (arg.count > room) {
		free(duties);
		duties = calloc(2 * arg.count, sizeof(*duties));
		room = duties ? 2 * arg.count : 0;
		timer_set(timer, duties ? 0 : LOOK_MS);
		return true;
	}
	for (__u32 i = 0; i < arg.count; i++) {
		struct helper *h = duties[i].duty ? helper_for(&duties[i]) : NULL;

		removing |= duties[i].duty == CTM_DUTY_REMOVE;
		if (!h)
			continue;
		h->listed = true;
		if (!h->pid && h->not_before <= loop_now_ms() && may_start(h))
			start_helper(h);
	}
	drop_unlisted();
	return removing;
}

static void look(struct timer *timer)
{
	assign_duties(timer);
}

void protect_reaped(pid_t pid, int status)
{
	for (struct helper *h = protect.helpers; h; h = h->next) {
		if (h->pid != pid)
			continue;
		h->pid = 0;
		h->refusing &= !status;
		h->not_before = loop_now_ms() + (status ? RETRY_MS : LOOK_MS);
		if (WIFSIGNALED(status) && h->duty.gpid)
			log_error(PROGRAM " died from signal %d", WTERMSIG(status));
		if (protect.device >= 0)
			timer_set(&protect.timer, 0);
	}
}

void protect_start(const struct config *config, const char *config_path)
{
	glob_t left = { 0 };

	glob(STATE_DIR "/*.restart", 0, NULL, &left);	/* by helpers that were killed */
	for (size_t i = 0; i < left.gl_pathc; i++)
		unlink(left.gl_pathv[i]);
	globfree(&left);
	protect.config = config;
	protect.config_path = config_path;
	protect.device = open("/dev/continuum", O_RDWR | O_CLOEXEC);
	protect.timer.expired = look;
	timer_set(&protect.timer, 0);
}

void protect_finish(void)
{
	uint64_t end = loop_now_ms() + FINISH_MS;
	int status;

	while (protect.device >= 0 && assign_duties(&protect.timer)) {
		if (loop_now_ms() >= end) {
			log_warning("protect_dir still has jobs that have ended; with an arbiter, another node may run them again");
			return;
		}
		usleep(10000);
		for (struct helper *h = protect.helpers; h; h = h->next)
			if (h->pid && waitpid(h->pid, &status, WNOHANG) > 0)
				protect_reaped(h->pid, status);
	}
}

/* A restart ignores SIGTERM once it has begun to restore its job. */
void protect_stop(void)
{
	uint64_t end = loop_now_ms() + STOP_MS;

	if (protect.device < 0)
		return;
	timer_cancel(&protect.timer);
	close(protect.device);
	protect.device = -1;
	for (struct helper *h = protect.helpers; h; h = h->next)
		if (h->pid)
			kill(h->pid, h->duty.duty == CTM_DUTY_RESTART ? SIGTERM : SIGKILL);
	for (struct helper *h = protect.helpers; h; h = h->next)
		if (h->pid)
			loop_await_child(h->pid, end);
}
