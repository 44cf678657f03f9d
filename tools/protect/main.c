// SPDX-License-Identifier: GPL-2.0
/*
 * continuum-protect DUTY GPID EPOCH CONFIG
 */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>

#include "common/claim.h"
#include "common/io.h"
#include "continuumd/log.h"
#include "job.h"
#include "lib/text.h"
#include "will.h"

struct job job;
volatile sig_atomic_t stopping;

static int call(struct ctm_protect *arg, enum ctm_protect_op op)
{
	arg->size = sizeof(*arg);
	arg->op = op;
	arg->gpid = job.gpid;
	arg->entry.epoch = job.epoch;
	return ioctl(job.device, CTM_IOC_PROTECT, arg) ? -errno : 0;
}

int job_call(enum ctm_protect_op op)
{
	struct ctm_protect arg = job.known;
	int error = call(&arg, op);

	if (!error)
		job.known = arg;
	else
		job.known.count = arg.count;	/* see CTM_PROTECT_STREAM */
	return error;
}

void job_set_outdated(bool outdated)
{
	static int told = -1;

	if (told != outdated &&
	    !call(&(struct ctm_protect){ .count = outdated }, CTM_PROTECT_OUTDATED))
		told = outdated;
}

bool job_is_outdated(void)
{
	struct ctm_protect arg = { 0 };

	return !call(&arg, CTM_PROTECT_GET) && arg.count;
}

uint64_t job_last_checkpoint(void)
{
	struct ctm_protect arg = { 0 };

	call(&arg, CTM_PROTECT_ENTRY);
	return arg.entry.protection.serial;
}

int job_tell(enum ctm_protect_op op, const char *format, ...)
{
	struct ctm_protect arg = { 0 };
	char text[2 * sizeof(job.why)];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	text_clean(text);
	text_shorten(arg.text, sizeof(arg.text), text);
	text_shorten(arg.entry.protection.problem, CTM_PROBLEM_MAX, text);
	if (op != CTM_PROTECT_PROBLEM)	/* that is repeated for as long as it lasts */
		log_info("process %s: %s", job.name, text);
	return call(&arg, op);
}

int job_fail(int error, const char *format, ...)
{
	char why[sizeof(job.why)];
	va_list args;

	va_start(args, format);
	vsnprintf(why, sizeof(why), format, args);
	va_end(args);
	strcpy(job.why, why);
	return error;
}

void *must(void *memory)
{
	if (memory)
		return memory;
	job_tell(CTM_PROTECT_PROBLEM, "%s has no memory for its checkpoints", job.config.name);
	exit(1);
}

/* The room of an array is the next power of two. */
static size_t room_for(size_t count)
{
	return count > 1 ? 2ul << (63 - __builtin_clzl(count - 1)) : count;
}

void *grow(void *items, size_t count, size_t more, size_t size)
{
	char *array;

	memcpy(&array, items, sizeof(array));
	if (count + more > room_for(count))
		array = must(reallocarray(array, room_for(count + more), size));
	memcpy(items, &array, sizeof(array));
	return array + count * size;
}

bool may_fill(int fd, uint64_t bytes)
{
	struct statvfs fs;

	/* The file system of a memfd has no size. */
	return fstatvfs(fd, &fs) || !fs.f_blocks || bytes / fs.f_frsize <= fs.f_bavail / 2;
}

uint64_t clock_ns(int clock)
{
	struct timespec now;

	clock_gettime(clock, &now);
	return (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
}

void rest_ms(uint64_t ms)
{
	struct timespec time = { (time_t)(ms / 1000), (long)(ms % 1000 * NS_PER_MS) };
	sigset_t term, before;

	sigemptyset(&term);
	sigaddset(&term, SIGTERM);
	sigprocmask(SIG_BLOCK, &term, &before);
	if (!stopping && sigtimedwait(&term, NULL, &time) > 0)
		stopping = true;
	sigprocmask(SIG_SETMASK, &before, NULL);
}

void end_with_daemon(void)
{
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() != job.daemon)
		_exit(1);
}

static int prepare(void)
{
	bool in_dir = job.config.protect_dir[0];

	if (in_dir && store_make_directory()) {
		job_tell(CTM_PROTECT_PROBLEM, "%s", job.why);
		return 1;
	}
	job.known.entry.protection.flags =
		in_dir ? CTM_PROTECTION_IN_DIR : CTM_PROTECTION_IN_BLOCKS;
	return !!job_call(CTM_PROTECT_PLACE);
}

static int64_t claimed = -1;	/* the stint of the last claim */

bool job_is_claimed(void)
{
	struct ctm_protect arg = { 0 };

	return !call(&arg, CTM_PROTECT_STINT) && claimed == arg.count;
}

int job_claim(void)
{
	struct ctm_protect arg = { 0 };
	int error = call(&arg, CTM_PROTECT_STINT);

	if (error)
		return job_fail(error == -ESRCH ? -ESTALE : error, "its home %s cannot reach the arbiter",
				job.config.name);
	if (claimed != arg.count && claim_is_needed(&job.known.entry))
		error = claim_as_home(&job.config, &job.known.entry, false);
	if (error == -ESTALE)
		log_info("process %s: it has got another home", job.name);
	if (error)
		return job_fail(error, "protect_dir on %s cannot tell whether it has another home: %s",
				job.config.name, strerror(-error));
	claimed = arg.count;
	return call(&arg, CTM_PROTECT_CLAIMED) ? -ESTALE : 0;
}

static int claim(void)
{
	int error = job_claim();

	if (error && error != -ESTALE)
		job_tell(CTM_PROTECT_PROBLEM, "it stays held: %s", job.why);
	return !!error;
}

/* A copy that was outdated may have been killed here. */
static bool may_have_other_home(void)
{
	int directory = claim_open(&job.config, &job.known.entry);
	struct claim last;
	int error = directory < 0 ? directory : claim_check(directory, job.gpid, &last);
	bool other = error == -ESTALE || (is_fault(-error) && claim_is_needed(&job.known.entry));

	if (directory >= 0 && !other)
		will_revoke(directory);
	close(directory);
	return other;
}

static int remove_state(void)
{
	if (may_have_other_home())
		return 1;
	if (store_remove_directory()) {
		log_error("process %s: its checkpoints cannot be removed: %s", job.name, job.why);
		return 1;
	}
	job.known.entry.protection.flags = 0;
	return !!job_call(CTM_PROTECT_PLACE);
}

static int refuse(void)
{
	will_abandon();
	return !!job_tell(CTM_PROTECT_PROBLEM,
			  "its user already has %u protected jobs on %s (protect_user_jobs)",
			  job.config.protect_user_jobs, job.config.name);
}

static void on_term(int sig)
{
	(void)sig;
	stopping = true;
}

int main(int argc, char **argv)
{
	static const struct { const char *name; int (*run)(void); } duties[] = {
		{ "prepare", prepare }, { "save", save_regularly }, { "restart", restart },
		{ "remove", remove_state }, { "refuse", refuse }, { "claim", claim },
		{ "journal", will_keep_journal }, { "drop-mirror", will_drop_mirror },
	};
	char error[512];

	if (argc != 5) {
		fputs("continuum-protect is started by continuumd; see continuumd(8)\n", stderr);
		return 2;
	}
	job.gpid = strtoull(argv[2], NULL, 10);
	job.epoch = (uint32_t)strtoul(argv[3], NULL, 10);
	job.config_path = argv[4];
	job.daemon = getppid();
	job.device = continuum_open();
	continuum_gpid_print(job.gpid, job.name);
	umask(077);
	signal(SIGPIPE, SIG_IGN);
	signal(SIGTERM, on_term);
	if (!strcmp(argv[1], "save"))
		await_restart();
	if (job_call(CTM_PROTECT_ENTRY))
		return 1;
	if (config_in_force(job.config_path, &job.config, error, sizeof(error))) {
		job_tell(CTM_PROTECT_PROBLEM, "%s", error);
		return 1;
	}
	for (size_t i = 0; i < sizeof(duties) / sizeof(duties[0]); i++)
		if (!strcmp(argv[1], duties[i].name))
			return duties[i].run();
	return 2;
}
