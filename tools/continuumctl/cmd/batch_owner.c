// SPDX-License-Identifier: GPL-2.0
/*
 * The owner of a batch job's state directory; see batch_owner.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "batch_owner.h"
#include "common/io.h"
#include "continuumctl/util/ctl.h"
#include "saved_files.h"

#define BEAT_S		3
#define SILENCE_MS	15000	/* then its owner counts as dead */
#define STALE_BEATS	3	/* then a claim that has not changed is an old copy */
#define LOOK_MS		250
#define RELEASE		SIGRTMIN	/* from the command to its child */

/* The contents of the file.  Their size is constant, so a full disk does not stop the counter. */
struct claim {
	char host[HOST_NAME_MAX + 8];
	uint64_t boot, beats;
	uint64_t lock;		/* the inode number of the locked file */
	int64_t began_ns;	/* identifies the command */
	int64_t replaced_ns;	/* that of the command from which it has taken over, or 0 */
};

static struct {
	pid_t command, child;
	int directory;		/* -1 unless this process is the owner */
	struct claim claim;
	int64_t beat_ms;	/* when the file was last read, or 0 */
	struct claim other;	/* of another boot, which the file has had since */
	unsigned int others;	/* this many looks */
} owner = { .directory = -1 };

/* A network file system passes changes on at close(2), and looks for them at open(2). */
static int read_claim(int directory, struct claim *claim)
{
	int fd = openat(directory, BATCH_OWNER, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);

	memset(claim, 0, sizeof(*claim));
	if (fd < 0)
		return -errno;
	read_full(fd, claim, sizeof(*claim));
	claim->host[HOST_NAME_MAX] = '\0';
	close(fd);
	return 0;
}

static int write_claim(int directory, int flags)
{
	int fd = openat(directory, BATCH_OWNER, O_WRONLY | O_NOFOLLOW | O_CLOEXEC | flags, 0600), error;

	if (fd < 0)
		return -errno;
	owner.claim.beats++;
	error = write_full(fd, &owner.claim, sizeof(owner.claim));
	return close(fd) ? -errno : error;
}

/*
 * The command was frozen or cut off for too long.  Its children and its job end with it.
 *
 * A job that copies its directory out and back can bring back the claim of an earlier run.  That
 * one never changes.  Return false while the claim in the file is being watched.
 */
static bool check_claim(void)
{
	static const char text[] = "continuumctl: a batch command on another node has taken the job over\n";
	struct claim now;
	int error = read_claim(owner.directory, &now);
	bool was_silent = owner.beat_ms && monotonic_ms() >= owner.beat_ms + SILENCE_MS;
	bool is_other = now.boot && now.boot != owner.claim.boot;
	bool beats = owner.others && memcmp(&now, &owner.other, sizeof(now));
	/* The other command may have ended by now.  Without a silence, the user has removed the file. */
	bool is_gone = error == -ENOENT || error == -ESTALE;
	bool replaced = is_gone ? was_silent :
			is_other && (was_silent || beats || now.replaced_ns == owner.claim.began_ns);

	/* Other errors are silence: a soft mount of NFS fails when it is cut off. */
	if (!error || is_gone)
		owner.beat_ms = is_gone ? 0 : monotonic_ms();
	owner.other = now;
	owner.others = is_other ? owner.others + 1 : 0;
	if (!replaced)
		return !is_other || owner.others > STALE_BEATS;
	write_full(STDERR_FILENO, text, strlen(text));
	kill(owner.command, SIGKILL);
	_exit(RUN_FAILED);
}

static void remove_claim(void)
{
	check_claim();
	unlinkat(owner.directory, BATCH_OWNER, 0);
}

/* The child has its own session, so it goes on while ^Z or SIGSTOP has stopped the command. */
static void start_beating(void)
{
	siginfo_t info;
	sigset_t all;

	owner.child = fork();
	if (owner.child)
		return;
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != owner.command)
		_exit(RUN_FAILED);
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, NULL);
	setsid();
	prctl(PR_SET_NAME, "continuum-owner");
	owner.directory = dup2(owner.directory, STDIN_FILENO);
	close(STDOUT_FILENO);
	close_range(STDERR_FILENO + 1, ~0U, 0);
	/* Beyond RLIMIT_SIGPENDING, a signal has no sender. */
	while (sigtimedwait(&all, &info, &(struct timespec){ .tv_sec = BEAT_S }) != RELEASE ||
	       (info.si_pid && info.si_pid != owner.command))
		if (check_claim())
			write_claim(owner.directory, 0);
	remove_claim();
	_exit(DONE);
}

/* The lock excludes a command that has had the same file, and an earlier boot of this node is over. */
static bool is_surely_dead(const struct claim *other)
{
	return other->boot == owner.claim.boot ? other->lock == owner.claim.lock :
						 !strcmp(other->host, owner.claim.host);
}

static bool is_alive(int directory, struct claim *now)
{
	const int64_t until = monotonic_ms() + SILENCE_MS;
	struct claim first;
	struct stat st;

	if (read_claim(directory, &first) || is_surely_dead(&first))
		return false;
	/* A file may be the job's output, whose end the restore has yet to examine. */
	if (fstat(STDERR_FILENO, &st) || !S_ISREG(st.st_mode))
		fprintf(stderr, "continuumctl: checking whether the job still runs on %s\n",
			printable_path(first.host));
	while (monotonic_ms() < until) {
		usleep(LOOK_MS * 1000);
		if (read_claim(directory, now))
			return false;
		if (memcmp(&first, now, sizeof(first)))
			return true;
	}
	return false;
}

/* Two nodes may find the owner dead at the same time.  The one that has written last wins. */
static int take_over(int directory, struct claim *now)
{
	sigset_t interrupt, before;
	int error;

	sigemptyset(&interrupt);
	sigaddset(&interrupt, SIGINT);
	sigprocmask(SIG_UNBLOCK, &interrupt, &before);
	error = is_alive(directory, now) ? -EBUSY : 0;
	sigprocmask(SIG_SETMASK, &before, NULL);
	if (!error && !read_claim(directory, now))
		owner.claim.replaced_ns = now->began_ns;
	error = error ?: write_claim(directory, O_CREAT);
	if (error)
		return error;
	usleep(2 * LOOK_MS * 1000);
	return read_claim(directory, now) ?: now->boot == owner.claim.boot ? 0 : -EBUSY;
}

int batch_owner_take(int directory, int lock, char rival[HOST_NAME_MAX + 1])
{
	struct claim other = { 0 };
	struct stat st;
	int error;

	if (fstat(lock, &st))
		return -errno;
	owner.claim.lock = st.st_ino;
	owner.claim.began_ns = realtime_ns();
	gethostname(owner.claim.host, HOST_NAME_MAX + 1);
	owner.claim.boot = read_boot_id();
	error = write_claim(directory, O_CREAT | O_EXCL);
	if (error == -EEXIST)
		error = take_over(directory, &other);
	memcpy(rival, other.host, HOST_NAME_MAX + 1);
	/* Without room for the file or a child, the job is better off with only the lock. */
	if (error && error != -ENOSPC && error != -EDQUOT)
		return error;
	owner.directory = directory;
	owner.beat_ms = error ? 0 : monotonic_ms();
	owner.command = getpid();
	start_beating();
	owner.beat_ms = 0;	/* only the child knows from now on */
	return 0;
}

void batch_owner_check_child(void)
{
	if (owner.directory >= 0 && (owner.child < 0 || waitpid(owner.child, NULL, WNOHANG) > 0))
		start_beating();
}

void batch_owner_release(void)
{
	int status = -1;

	if (owner.directory < 0)
		return;
	if (owner.child > 0 && !kill(owner.child, RELEASE) && !kill(owner.child, SIGCONT))
		waitpid(owner.child, &status, 0);
	if (status)
		remove_claim();
	owner.directory = -1;
}
