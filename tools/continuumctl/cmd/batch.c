// SPDX-License-Identifier: GPL-2.0
/*
 * continuumctl batch.
 *
 * This process holds the lock of the state directory and decides when to save the job. One child
 * starts or restores the job and is its deputy. Other children make the checkpoints. They all end
 * with this process, and the job ends with its deputy, so a free lock means that no job runs.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "batch_input.h"
#include "batch_owner.h"
#include "common/io.h"
#include "common/journal_copy.h"
#include "common/reboot.h"
#include "continuumctl/util/baseline.h"
#include "continuumctl/util/ctl.h"
#include "continuumctl/util/output.h"
#include "continuumctl/util/start_request.h"
#include "restore.h"
#include "saved_temporary.h"

/* The files in the state directory. The job may keep its own there, such as a "checkpoint". */
#define LOCK		"continuum.lock"
#define CHECKPOINT	"continuum.checkpoint"
#define COMMAND		"continuum.command"	/* the arguments, each with its NUL */
#define DIRECTORY	"continuum.directory"	/* its working directory, likewise */
#define TASK		"continuum.task"	/* its index in a Slurm array, likewise */
#define SCRATCH		"continuum.tmpdir"	/* its TMPDIR, likewise */
#define STREAMS		"continuum.streams"	/* its standard streams' paths, or "", likewise */
#define STOPPED		"continuum.stopped"	/* the job has not run since the checkpoint */
#define FRUITLESS	"continuum.fruitless"	/* the last run was stopped, and has saved nothing */
#define FINISHED	"continuum.finished"	/* the Slurm id and the status of a finished job */
#define APPENDS		"continuum.appends"	/* a copy of the journal, which a crash loses */

#define UNFINISHED	CHECKPOINT UNFINISHED_INFIX "??????"	/* left by a crash */
#define OUT_OF_MEMORY	"or another program of its cgroup has run out of memory"
#define MESSAGE_MAX	1024
#define PROBE_BYTES	(1 << 20)	/* a disk with less room counts as full */
#define RETRY_MS	10000
#define STOP_RETRY_MS	500		/* after a stop signal, whose checkpoint has failed */
#define SIGNALLED_MS	60000	/* a job that fails so soon may have got the stop signal too */
#define TERM_PATIENCE_MS 15000		/* then SIGTERM goes on to the job; Slurm allows 30 s */
#define TERM_REFUSED_MS	3000		/* the same if the last checkpoint has failed too */
#define FAILING_MINUTES	15
#define REST_FACTOR	20		/* early checkpoints take at most a 20th of the time */

/*
 * Run "scontrol $0" for this job. One task of an array has the id that stands for all of them.
 * scancel also sends SIGTERM, but the job is no longer RUNNING then. Neither is it after the time
 * limit, from which it goes on only if $1 says that it has just been saved.
 * If the state is unknown, $2 says that SIGTERM has come, perhaps from scancel.
 * squeue would not do, because the user's SQUEUE_* variables can hide the job.
 */
#define REQUEUE \
	"id=${SLURM_ARRAY_TASK_ID:+${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID}; " \
	"id=${id:-$SLURM_JOB_ID}; state=$(scontrol -o show job \"$id\" 2>/dev/null); " \
	"[ -n \"$state\" ] || [ -z \"$2\" ] || exit 1; case $1$state in " \
	"\"$1\" | *' JobState=RUNNING '* | saved*' Reason=TimeLimit '*) " \
	"exec scontrol \"$0\" \"$id\"; esac"

struct batch {
	const char *state, *cpu;
	unsigned int cpu_level;
	uint32_t every_ms;
	bool keep_output, skip_temporary, force;
	char **command;
	char checkpoint[PATH_MAX], journal[PATH_MAX];
	int lacks;			/* an eventfd: the last checkpoint may no longer be restored */
	int64_t due, rested;		/* the next checkpoint, and its earliest time; in ms */
	atomic_uint checkpoints;	/* that have succeeded */
	atomic_bool ended;		/* tells keep_journal() to return */
	int directory, lock, signals;
	sigset_t first_mask;
	pid_t deputy;
	int deputy_status;		/* as from wait(2), once @deputy is 0 */
	uint64_t gpid;			/* 0 if the job has not started */
	bool repeats;			/* it has run since the checkpoint from which it resumes */
	bool was_stopped;		/* STOPPED was there at the start */
	bool stopping;			/* SIGUSR1 or SIGTERM has come */
	bool terminated;		/* SIGTERM has, and may have reached the job too */
	bool interrupted;		/* SIGINT or SIGHUP has */
	bool forwarded;			/* the job is shutting down, and is not to be saved so */
	bool saved;			/* the job was ended at its checkpoint */
	char said[MESSAGE_MAX];		/* by the last checkpoint */
	bool refused;			/* that has failed */
	bool lost_state;		/* has_lost_state() has said so */
	bool cut_off;			/* its input has failed, so it was killed */
	bool filled;			/* it, or the job, has met a full disk */
	bool faulty;			/* a file system gives errors after the job has failed */
	unsigned long oom_kills;	/* in our cgroup, before the job */
	unsigned long harms;		/* kills since, and an interrupt, at the last look */
	int64_t failing_until;		/* in ms; see may_be_failing() */
	int64_t stopped_at;		/* when the last stop signal came */
	unsigned int paused_at;		/* @checkpoints when that was set */
	bool told_output;		/* tell_emptied_output() has run */
};

/* ---- the state directory ---- */

static int state_error(const struct batch *b, const char *name)
{
	fail(-errno, "%s/%s: %s", b->state, name, strerror(errno));
	return RUN_FAILED;
}

static bool has_file(const struct batch *b, const char *name)
{
	return !faccessat(b->directory, name, F_OK, 0);
}

static bool may_have_checkpoint(const struct batch *b)
{
	return has_file(b, CHECKPOINT) || errno != ENOENT;
}

/* Remove the files whose names match @pattern. */
static void remove_matches(const struct batch *b, const char *pattern)
{
	DIR *directory = opendir(b->state);
	const struct dirent *entry;

	while (directory && (entry = readdir(directory)))
		if (!fnmatch(pattern, entry->d_name, 0))
			unlinkat(b->directory, entry->d_name, 0);
	if (directory)
		closedir(directory);
}

/* In a shared place such as /tmp, another user may have made the directory first. */
static int check_state(const struct batch *b)
{
	char path[PATH_MAX];
	struct stat st, named;
	int end = snprintf(path, sizeof(path), "%.*s", PATH_MAX - 1, b->state);

	/* With a slash at its end, the path would stand for the target of a link. */
	while (end > 1 && (path[end - 1] == '/' || !strcmp(path + end - 2, "/.")))
		path[--end] = '\0';
	if (fstat(b->directory, &st) || lstat(path, &named))
		return state_error(b, "");
	if (is_foreign(&st) || is_foreign(&named)) {
		fail(-EPERM, "%s belongs to another user: use another --state", b->state);
		return RUN_FAILED;
	}
	return DONE;
}

/* In the order of their removal. */
static const char *const state_files[] = {
	CHECKPOINT, STOPPED, APPENDS, APPENDS ".new", APPENDS RESTORE_REPEATS, COMMAND, DIRECTORY, TASK,
	SCRATCH, STREAMS, FRUITLESS, BATCH_INPUT, LOCK, NULL,
};

static char state_path[PATH_MAX];	/* without links, as in the journal; or "" */

static bool is_state_name(const char *name)
{
	for (const char *const *known = state_files; *known; known++)
		if (!strcmp(name, *known))
			return true;
	return !strcmp(name, BATCH_OWNER) || !fnmatch(UNFINISHED, name, 0) ||
	       !fnmatch(APPENDS ".*", name, 0);
}

/* A job can write these when it copies its working directory. A restore must leave them alone. */
static bool is_state_file(const char *path)
{
	size_t length = strlen(state_path);

	return length && !strncmp(path, state_path, length) && path[length] == '/' &&
	       is_state_name(path + length + 1);
}

/* Others may be able to write a directory of root's. */
static int check_owners(const struct batch *b)
{
	DIR *directory = opendir(b->state);
	const struct dirent *entry;
	int status = DONE;
	struct stat st;

	while (directory && !status && (entry = readdir(directory)))
		if ((is_state_name(entry->d_name) || !strcmp(entry->d_name, FINISHED)) &&
		    !fstatat(b->directory, entry->d_name, &st, AT_SYMLINK_NOFOLLOW) && is_foreign(&st)) {
			fail(-EPERM, "%s/%s belongs to another user: give --state a directory of its own",
			     b->state, printable_path(strdupa(entry->d_name)));
			status = RUN_FAILED;
		}
	if (directory)
		closedir(directory);
	return status;
}

/* A state has an empty LOCK from first to last. A copy of one may have only the checkpoint's files. */
static int check_names(const struct batch *b)
{
	struct stat st;

	if ((!fstatat(b->directory, LOCK, &st, 0) && !st.st_size) ||
	    (has_file(b, CHECKPOINT) && has_file(b, COMMAND)))
		return DONE;
	for (const char *const *name = state_files; *name; name++) {
		if (!has_file(b, *name))
			continue;
		fail(-EEXIST, "%s/%s would be overwritten: give --state a directory of its own",
		     b->state, *name);
		return RUN_FAILED;
	}
	return DONE;
}

static int lock_state(struct batch *b)
{
	struct stat held, named;

	if (mkdir(b->state, S_IRWXU) && errno != EEXIST)
		return state_error(b, "");
	b->directory = open(b->state, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (b->directory < 0)
		return state_error(b, "");
	if (check_state(b) || check_owners(b) || check_names(b))
		return RUN_FAILED;
	if (!realpath(b->state, state_path))
		state_path[0] = '\0';
	b->lock = openat(b->directory, LOCK, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (b->lock < 0)
		return state_error(b, LOCK);
	if (flock(b->lock, LOCK_EX | LOCK_NB)) {
		if (errno != EWOULDBLOCK)
			return state_error(b, LOCK);
	} else if (!fstat(b->lock, &held) && !fstatat(b->directory, LOCK, &named, 0) &&
		   held.st_ino == named.st_ino) {	/* the last holder removes the file */
		return DONE;
	}
	fail(-EBUSY, "%s is in use by another batch command: wait for that, or use another --state",
	     b->state);
	return RUN_FAILED;
}

static int own_state(const struct batch *b)
{
	char rival[HOST_NAME_MAX + 1];
	int error = batch_owner_take(b->directory, b->lock, rival);

	errno = -error;
	if (error != -EBUSY)
		return error ? state_error(b, BATCH_OWNER) : DONE;
	fail(error, "%s is in use by a batch command on %s: wait for that, or use another --state",
	     b->state, printable_path(rival));
	return RUN_FAILED;
}

/* The errors of other disks than that of the working directory may not concern the job. */
static int sync_results(void)
{
	int fd = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int error = (reboot_sync_disks() | reboot_sync_clusters()) && fd >= 0 && syncfs(fd) ? -errno : 0;

	close(fd);
	return error;
}

/* The checkpoint goes first: without it, the other files mean nothing. */
static int remove_state(const struct batch *b)
{
	if (unlinkat(b->directory, CHECKPOINT, 0) && errno != ENOENT)
		return state_error(b, CHECKPOINT);
	remove_matches(b, UNFINISHED);
	journal_old_trim(b->journal, NULL, 0);
	remove_matches(b, APPENDS SAVED_TEMPORARY_LEFT "*");
	for (const char *const *name = state_files; *name; name++)
		if (unlinkat(b->directory, *name, 0) && errno != ENOENT)
			state_error(b, *name);
	batch_owner_release();
	fsync(b->directory);
	close(b->lock);
	rmdir(b->state);	/* unless the user has other files there */
	return DONE;
}

static int write_words(const struct batch *b, const char *name, char **words)
{
	int fd = openat(b->directory, name,
			O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
	int error = fd < 0 ? -errno : 0;

	for (char **word = words; !error && *word; word++)
		error = write_full(fd, *word, strlen(*word) + 1);
	if (!error && fsync(fd))
		error = -errno;
	close(fd);
	errno = -error;
	return error ? state_error(b, name) : DONE;
}

/* Return the path of the regular file @fd, or "" if it has none. */
static char *stream_path(int fd, char path[PATH_MAX])
{
	char link[32];
	struct stat st;

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	memset(path, 0, PATH_MAX);
	if (fstat(fd, &st) || !S_ISREG(st.st_mode) || !st.st_nlink || fcntl(fd, F_GETFD) ||
	    readlink(link, path, PATH_MAX - 1) < 0)
		path[0] = '\0';
	return path;
}

static int write_command(const struct batch *b)
{
	char here[PATH_MAX], paths[CTM_STREAMS][PATH_MAX], *streams[CTM_STREAMS + 1] = { 0 };

	for (int fd = 0; fd < CTM_STREAMS; fd++)
		streams[fd] = stream_path(fd, paths[fd]);
	return write_words(b, DIRECTORY, (char *[]){ getcwd(here, sizeof(here)), NULL }) ?:
	       write_words(b, STREAMS, streams) ?:
	       write_words(b, TASK, (char *[]){ getenv("SLURM_ARRAY_TASK_ID"), NULL }) ?:
	       write_words(b, SCRATCH, (char *[]){ getenv("TMPDIR"), NULL }) ?:
	       write_words(b, COMMAND, b->command);
}

static bool read_word(const struct batch *b, const char *name, char word[PATH_MAX])
{
	int fd = openat(b->directory, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	struct stat st;
	bool has_word;

	memset(word, 0, PATH_MAX);
	has_word = !fstat(fd, &st) && !is_foreign(&st) && read_full(fd, word, PATH_MAX - 1) > 0;
	close(fd);
	return has_word;
}

/* The tasks of an array differ only in their environment. */
static int check_task(const struct batch *b)
{
	const char *task = getenv("SLURM_ARRAY_TASK_ID");
	char first[PATH_MAX];

	if (!task || !read_word(b, TASK, first) || !strcmp(task, first))
		return DONE;
	fail(-EEXIST, "%s has the checkpoint of task %s of an array: give each task its own --state",
	     b->state, first);
	return RUN_FAILED;
}

/* The same words mean another job in another directory. */
static int check_directory(const struct batch *b)
{
	char first[PATH_MAX];
	struct stat then, now;

	if (!read_word(b, DIRECTORY, first) || stat(first, &then) || stat(".", &now) ||
	    (then.st_dev == now.st_dev && then.st_ino == now.st_ino))
		return DONE;
	fail(-EEXIST, "%s has the checkpoint of a job in %s: resume it there, or use another --state",
	     b->state, first);
	return RUN_FAILED;
}

/* The job keeps the file @first that it has had as @fd, whatever the caller has there now. */
static int check_stream(const struct batch *b, int fd, const char *first)
{
	static const char *const names[] = { "input", "output", "error" };
	struct stat then, now;

	if (stat(first, &then) || is_open_as(fd, &then) || fstat(fd, &now))
		return DONE;
	if (fd == STDIN_FILENO && S_ISREG(now.st_mode) && !b->force) {
		fail(-EEXIST,
		     "%s has the checkpoint of a job that reads %s: give it that file again, or use another --state; --force goes on with that file",
		     b->state, printable_path(first));
		return RUN_FAILED;
	}
	if (fd != STDIN_FILENO || !S_ISCHR(now.st_mode))
		fprintf(stderr, "continuumctl: the job's standard %s is still %s\n", names[fd],
			printable_path(first));
	return DONE;
}

static int check_streams(const struct batch *b)
{
	FILE *file = fdopen(openat(b->directory, STREAMS, O_RDONLY | O_CLOEXEC), "r");
	char *first = NULL;
	int status = DONE;
	size_t room = 0;

	if (!file)
		return DONE;
	for (int fd = 0; !status && fd < CTM_STREAMS && getdelim(&first, &room, '\0', file) > 0; fd++)
		status = check_stream(b, fd, first);
	free(first);
	fclose(file);
	return status;
}

/* A checkpoint runs with the caller's rights, and stands for one command only. */
static int check_checkpoint(const struct batch *b)
{
	char **word = b->command, *saved = NULL;
	size_t room = 0;
	struct stat st;
	bool same = true;
	FILE *file;

	if (stat(b->checkpoint, &st))
		return state_error(b, CHECKPOINT);
	if (is_foreign(&st)) {
		fail(-EPERM, "%s belongs to another user", b->checkpoint);
		return RUN_FAILED;
	}
	file = fdopen(openat(b->directory, COMMAND, O_RDONLY | O_CLOEXEC), "r");
	if (!file)
		return state_error(b, COMMAND);
	while (same && getdelim(&saved, &room, '\0', file) > 0)
		same = *word && !strcmp(*word++, saved);
	free(saved);
	fclose(file);
	if (same && !*word)
		return check_directory(b) ?: check_task(b) ?: check_streams(b);
	fail(-EEXIST, "%s has the checkpoint of another command: remove it, or use another --state",
	     b->state);
	return RUN_FAILED;
}

/* ---- children ---- */

static pid_t fork_child(const struct batch *b)
{
	pid_t parent = getpid(), pid = fork();

	if (pid)
		return pid;
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent)
		_exit(RUN_FAILED);
	close(b->lock);
	return 0;
}

/* These may be sent to our whole process group, but only this process is to act on them. */
static void ignore_stop_signals(void)
{
	signal(SIGTERM, SIG_IGN);
	signal(SIGUSR1, SIG_IGN);
}

/* Run a program to its end, with @errors as standard error. Return true if it succeeds. */
static bool run_program(const struct batch *b, const char *path, const char *const *argv,
			int errors)
{
	pid_t pid = fork_child(b);
	int status;

	if (pid)
		return pid > 0 && waitpid(pid, &status, 0) == pid && !status;
	ignore_stop_signals();
	sigprocmask(SIG_SETMASK, &b->first_mask, NULL);
	dup2(errors, STDERR_FILENO);
	dup2(open("/dev/null", O_WRONLY | O_CLOEXEC), STDOUT_FILENO);
	execv(path, (char *const *)argv);
	_exit(fail(-errno, "%s: %s", path, strerror(errno)));
}

static int gpid_pipe;	/* in the deputy */

static void on_started(struct deputy *deputy)
{
	deputy->withheld |= SIGNAL_BIT(SIGTERM) | SIGNAL_BIT(SIGUSR1);
	deputy->is_batch = true;
	write_full(gpid_pipe, &deputy->gpid, sizeof(deputy->gpid));
	close(gpid_pipe);
}

/* A clean stop repeats nothing, and a restore takes back what has gone into a file. */
static void tell_repeated_output(void)
{
	if (is_pipe_or_socket(STDOUT_FILENO))
		fputs("continuumctl: the job repeats what it has written to its pipe since its checkpoint; redirect its output to a file to avoid this\n",
		      stderr);
}

/* The producer of the input may take long, so let the user end the wait. */
static int begin_input(struct batch *b, bool resumes)
{
	sigset_t blocked, waiting = b->first_mask;
	int error;

	sigaddset(&waiting, SIGUSR1);
	sigprocmask(SIG_SETMASK, resumes ? &waiting : NULL, &blocked);
	error = batch_input_begin(b->directory, b->checkpoint, resumes, b->force);
	sigprocmask(SIG_SETMASK, &blocked, NULL);
	return error;
}

/* Return a time of the file @name in ns, or 0. @which is STATX_CTIME or STATX_BTIME. */
static long long time_of(const struct batch *b, const char *name, unsigned int which)
{
	struct statx st;

	if (statx(b->directory, name, AT_STATX_FORCE_SYNC, which, &st) || !(st.stx_mask & which))
		return 0;
	return statx_ns(which == STATX_BTIME ? st.stx_btime : st.stx_ctime);
}

/* The header has the time of the checkpoint, so this tells it from others of the job. */
static unsigned int sum_of_header(const struct batch *b)
{
	int fd = openat(b->directory, CHECKPOINT, O_RDONLY | O_CLOEXEC);
	struct image_head head = { 0 };

	read_full(fd, &head, sizeof(head));
	close(fd);
	return (unsigned int)image_sum(&head, sizeof(head));
}

static void mark_stopped(const struct batch *b)
{
	char stamp[64];

	close(openat(b->directory, STOPPED, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
	snprintf(stamp, sizeof(stamp), "%lld %lld %u", time_of(b, CHECKPOINT, STATX_CTIME),
		 time_of(b, STOPPED, STATX_BTIME), sum_of_header(b));
	write_words(b, STOPPED, (char *[]){ stamp, NULL });
}

/*
 * A copy of the state may be older than the job's last run. Its checkpoint has another ctime, but
 * so has the original after "chmod -R". Each run removes the mark, so only a copy of that is newer.
 */
static bool is_copied_mark(const struct batch *b)
{
	long long changed = 0, born = 0;
	char stamp[PATH_MAX];
	unsigned int sum = 0;

	if (!read_word(b, STOPPED, stamp))
		return false;
	sscanf(stamp, "%lld %lld %u", &changed, &born, &sum);
	return changed != time_of(b, CHECKPOINT, STATX_CTIME) &&
	       !(born && born == time_of(b, STOPPED, STATX_BTIME) && sum == sum_of_header(b));
}

/* Set @b->was_stopped, and remove the mark. The journal in a copy is as outdated as the mark. */
static int take_stop_mark(struct batch *b)
{
	bool is_copy = is_copied_mark(b);
	struct stat st;

	/* The mark must not come back from a backup of "cp -al". */
	if (!fstatat(b->directory, STOPPED, &st, 0) && st.st_nlink > 1 &&
	    write_words(b, STOPPED, (char *[]){ "-1", NULL }))
		return RUN_FAILED;
	if (is_copy && unlinkat(b->directory, APPENDS, 0) && errno != ENOENT)
		return state_error(b, APPENDS);
	if (unlinkat(b->directory, STOPPED, 0))
		return errno == ENOENT ? DONE : state_error(b, STOPPED);
	b->was_stopped = !is_copy;
	return DONE;
}

/* A resumed job has the TMPDIR of its first run, so the checkpoints must search that. */
static void take_first_tmpdir(const struct batch *b)
{
	char first[PATH_MAX];

	if (read_word(b, SCRATCH, first))
		setenv("TMPDIR", first, 1);
}

/* The job stays on this node: its checkpoints are made here, and a scheduler has placed it. */
static int start_job(struct batch *b, bool resumes)
{
	struct run_options options = { .pin = true, .started = on_started, .cpu_level = b->cpu_level };
	enum later_output output = b->keep_output ? OUTPUT_KEEP : OUTPUT_CUT;
	int ends[2];

	if (take_stop_mark(b))
		return RUN_FAILED;
	if (b->was_stopped && !b->keep_output)
		output = OUTPUT_OF_OTHERS;
	b->repeats = resumes && !b->was_stopped;
	if ((fsync(b->directory) && errno != EINVAL) || pipe2(ends, O_CLOEXEC))
		return state_error(b, "");
	b->deputy = fork_child(b);
	if (b->deputy < 0)
		return fail(-errno, "fork: %s", strerror(errno)), RUN_FAILED;
	if (!b->deputy) {
		gpid_pipe = ends[1];
		batch_input_hand_over();
		sigprocmask(SIG_SETMASK, &b->first_mask, NULL);
		_exit(resumes ? restore_batch_job(b->checkpoint, b->journal, output, b->force,
						  on_started, is_state_file) :
				run_process(&options, NULL, b->command));
	}
	close(ends[1]);
	take_first_tmpdir(b);
	batch_input_release();
	if (read_full(ends[0], &b->gpid, sizeof(b->gpid)) != sizeof(b->gpid))
		b->gpid = 0;
	close(ends[0]);
	if (b->gpid && b->repeats)
		tell_repeated_output();
	return DONE;
}

static bool read_exit(const struct batch *b, uint32_t flags, struct ctm_wait *record)
{
	int device = continuum_open();
	bool ended = !continuum_wait(device, b->gpid, CTM_WAIT_NOHANG | flags, record);

	close(device);
	return ended;
}

/* Return true if the job has ended, and then set @record. */
static bool has_ended(const struct batch *b, struct ctm_wait *record)
{
	return read_exit(b, 0, record);
}

/* Has the job done its work before any SIGTERM has reached it? */
static bool has_succeeded(const struct batch *b)
{
	struct ctm_wait record;

	return read_exit(b, CTM_WAIT_UNDISTURBED, &record) && record.end == CTM_END_EXIT &&
	       !record.status;
}

/* Pass on the warnings of a checkpoint, or why it has failed, unless that is no news. */
static void report_checkpoint(struct batch *b, int errors, bool saved)
{
	char said[MESSAGE_MAX] = "";
	struct ctm_wait record;

	if (pread(errors, said, sizeof(said) - 1, 0) < 0)
		return;
	if (!saved && !said[0])
		strcpy(said, "continuumctl: the checkpoint was killed, maybe for its memory or file size\n");
	b->filled = !saved && (strstr(said, strerror(ENOSPC)) || strstr(said, strerror(EDQUOT)));
	if ((!saved && has_ended(b, &record)) || !strcmp(said, b->said))
		return;
	strcpy(b->said, said);
	b->refused = !saved;
	fputs(said, stderr);
	if (!saved)
		fprintf(stderr, "continuumctl: the job is not saved%s\n",
			has_file(b, CHECKPOINT) ? "; its last checkpoint stays" : "");
}

/* The job has lost some input, or got it twice. Its last checkpoint is still right. */
static void cut_off(struct batch *b)
{
	b->cut_off = true;
	kill(b->deputy, SIGKILL);
}

/* A job that tidies its working directory can remove the files that a resume needs. */
static bool has_lost_state(struct batch *b)
{
	if (has_file(b, COMMAND) || errno != ENOENT)
		return false;
	if (!b->lost_state)
		fail(0, "the job is not saved: files in %s have been removed; put --state where the job does not clean up",
		     b->state);
	b->lost_state = true;
	return true;
}

/* Scratch file systems purge old files, and a resume needs those that the first run has written. */
static void refresh_state(const struct batch *b)
{
	static const char *const names[] = { COMMAND, DIRECTORY, TASK, SCRATCH, STREAMS, LOCK };

	for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
		utimensat(b->directory, names[i], NULL, AT_SYMLINK_NOFOLLOW);
}

/* The restore would refuse an emptied file. Do not mix this into a file of the job's. */
static void tell_emptied_output(struct batch *b)
{
	char path[PATH_MAX];

	if (!b->told_output && !stream_path(STDERR_FILENO, path)[0] &&
	    stream_path(STDOUT_FILENO, path)[0] && !(fcntl(STDOUT_FILENO, F_GETFL) & O_APPEND))
		fprintf(stderr, "continuumctl: resume the job with >>, because > would empty %s\n",
			printable_path(path));
	b->told_output = true;
}

static bool save_job(struct batch *b, bool ends)
{
	char gpid[CONTINUUM_GPID_MAX];
	const char *argv[8] = {
		"continuumctl", "checkpoint", continuum_gpid_print(b->gpid, gpid), b->checkpoint,
		"--unless-terminated",
	}, **option = argv + 5;
	int errors, error = b->cut_off ? -EBUSY : batch_input_save();
	bool saved;

	if (error == -EBUSY)
		cut_off(b);
	if (error || has_lost_state(b))
		return false;
	refresh_state(b);
	errors = memfd_create("errors", MFD_CLOEXEC);
	if (ends)
		*option++ = "--kill";
	if (b->skip_temporary)
		*option++ = "--skip-temporary";
	saved = run_program(b, "/proc/self/exe", argv, errors);
	b->checkpoints += saved;
	if (saved)
		unlinkat(b->directory, FRUITLESS, 0);
	batch_input_note_checkpoint();
	if (!saved)
		remove_matches(b, UNFINISHED);
	else
		tell_emptied_output(b);
	report_checkpoint(b, errors, saved);
	close(errors);
	return saved;
}

/* ---- while the job runs ---- */

/* An obstacle often passes, so a failure makes the next attempt due. */
static void save_and_end(struct batch *b)
{
	int64_t start = monotonic_ms(), end;

	b->saved = save_job(b, true);
	end = monotonic_ms();
	b->due = b->saved ? INT64_MAX : end + 4 * (end - start) + STOP_RETRY_MS;
	if (b->saved)
		mark_stopped(b);
}

static void stop_job(struct batch *b, int sig)
{
	int64_t until = monotonic_ms() + (b->refused ? TERM_REFUSED_MS : TERM_PATIENCE_MS);
	char reason[CTM_REASON_MAX];
	struct ctm_wait record;
	int device;

	b->stopping = true;
	b->stopped_at = monotonic_ms();
	batch_input_doubt_end();
	b->terminated |= sig == SIGTERM;
	if (b->saved || !b->gpid || b->forwarded)
		goto forward;
	if (b->refused)		/* say again why */
		b->said[0] = '\0';
	save_and_end(b);
	while (!b->saved && sig == SIGTERM && monotonic_ms() < until && !has_ended(b, &record)) {
		poll(NULL, 0, STOP_RETRY_MS);
		save_and_end(b);
	}
forward:
	if (b->saved || !b->gpid || sig != SIGTERM || has_succeeded(b))
		return;
	b->forwarded = true;
	device = continuum_open();
	continuum_signal(device, b->gpid, SIGTERM, 0, 0, reason);
	close(device);
}

static void handle_signal(struct batch *b)
{
	struct signalfd_siginfo info;

	if (read(b->signals, &info, sizeof(info)) != sizeof(info))
		return;
	b->interrupted |= !!(SIGNAL_BIT(info.ssi_signo) & (SIGNAL_BIT(SIGINT) | SIGNAL_BIT(SIGHUP)) &
			     ~deputy_first_signals()->ignored);
	if (info.ssi_signo == SIGUSR1 || info.ssi_signo == SIGTERM)
		stop_job(b, (int)info.ssi_signo);
	else if (!deputy_signal_is_own(&info) && !deputy_signal_is_terminal(&info))
		kill(b->deputy, (int)info.ssi_signo);	/* a terminal signals the deputy itself */
	if (info.ssi_signo != SIGCHLD)
		return;
	batch_owner_check_child();
	if (waitpid(b->deputy, &b->deputy_status, WNOHANG) > 0)
		b->deputy = 0;
}

/* The job waits for this thread, so the thread must also run during a checkpoint. */
static void *keep_journal(void *batch)
{
	struct batch *b = batch;
	struct journal_copy copy;

	journal_copy_init(&copy, b->gpid, getuid());
	strcpy(copy.old.prefix, b->journal);
	copy.is_exposed = true;
	while (!b->ended) {
		copy.checkpoint = b->checkpoints;
		journal_copy_update(&copy, b->journal);
		if (copy.lacking)
			eventfd_write(b->lacks, 1);
		journal_copy_await(&copy);
	}
	journal_copy_update(&copy, b->journal);
	journal_copy_end(&copy);
	return NULL;
}

/* The job runs below the cgroup of this command. */
static unsigned long count_oom_kills(void)
{
	char line[PATH_MAX], path[PATH_MAX + 32] = "";
	FILE *file = fopen("/proc/self/cgroup", "re");
	unsigned long kills = 0;

	while (file && fgets(line, sizeof(line), file))
		if (!strncmp(line, "0::", 3))
			snprintf(path, sizeof(path), "/sys/fs/cgroup%s/memory.events",
				 strtok(line + 3, "\n"));
	if (file)
		fclose(file);
	file = fopen(path, "re");
	while (file && fgets(line, sizeof(line), file) && sscanf(line, "oom_kill %lu", &kills) != 1)
		;
	if (file)
		fclose(file);
	return kills;
}

/*
 * The job may take long to fail from its harm. A checkpoint of that would replace the good one.
 * A job that lives on is saved again, however many processes of the cgroup are killed.
 */
static bool may_be_failing(struct batch *b)
{
	unsigned long harms = count_oom_kills() - b->oom_kills + b->interrupted;

	if (harms != b->harms && has_file(b, CHECKPOINT) &&
	    (!b->failing_until || b->paused_at != b->checkpoints)) {
		b->paused_at = b->checkpoints;
		b->failing_until = monotonic_ms() + FAILING_MINUTES * 60000;
		fprintf(stderr, "continuumctl: the job %s; its last checkpoint stays for %d minutes\n",
			count_oom_kills() > b->oom_kills ? OUT_OF_MEMORY : "was interrupted",
			FAILING_MINUTES);
	}
	b->harms = harms;
	return monotonic_ms() < b->failing_until;
}

/* The interval counts from the end of a checkpoint, so that a slow one leaves time for work. */
static void save_when_due(struct batch *b)
{
	int64_t start = monotonic_ms(), end;
	bool failed, runs = b->gpid && !b->saved && !b->forwarded;

	if (runs && b->stopping) {
		save_and_end(b);
		return;
	}
	if (runs && may_be_failing(b)) {
		b->due = b->failing_until;
		b->rested = b->due;
		return;
	}
	failed = runs && !save_job(b, false);
	end = monotonic_ms();
	eventfd_read(b->lacks, &(eventfd_t){ 0 });
	b->rested = start + REST_FACTOR * (end - start);
	b->due = b->every_ms ? end + b->every_ms : INT64_MAX;
	if (failed && b->rested + RETRY_MS < b->due)
		b->due = b->rested + RETRY_MS;
}

/* A checkpoint comes early if the job has made a change that a restore cannot take back. */
static void await_work(struct batch *b)
{
	struct pollfd polls[3] = { { b->signals, POLLIN, 0 }, { b->lacks, POLLIN, 0 }, { .fd = -1 } };
	bool feeds = b->gpid && !b->saved && !b->cut_off;
	int64_t left = b->due - monotonic_ms();
	int look = feeds ? batch_input_poll(&polls[2]) : INT_MAX;

	if (poll(polls, 3, left > look ? look : left > 0 ? (int)left : 0) < 0)
		return;
	if (polls[0].revents)
		handle_signal(b);
	else if (feeds && batch_input_pass())
		cut_off(b);
	else if (polls[1].revents && !eventfd_read(b->lacks, &(eventfd_t){ 0 }) && b->rested < b->due)
		b->due = b->rested;
	else if (monotonic_ms() >= b->due)
		save_when_due(b);
}

static void supervise(struct batch *b)
{
	pthread_t keeper;
	bool keeps;

	b->lacks = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	b->due = b->every_ms ? monotonic_ms() + b->every_ms : INT64_MAX;
	keeps = b->gpid && !b->keep_output && !pthread_create(&keeper, NULL, keep_journal, b);
	while (b->deputy)
		await_work(b);
	b->ended = true;
	/*
	 * If the job has not run, the next run must not take the changes of others for the job's.
	 * The restore blocks signals before it starts the job, so only SIGKILL leaves that open.
	 */
	if (b->was_stopped && !b->gpid &&
	    (WIFEXITED(b->deputy_status) || WTERMSIG(b->deputy_status) != SIGKILL))
		mark_stopped(b);
	b->cut_off |= !!batch_input_withdraw();
	if (keeps)
		pthread_join(keeper, NULL);
}

static void requeue(const struct batch *b, const char *how)
{
	const char *const argv[] = {
		"sh", "-c", REQUEUE, how, b->saved ? "saved" : "", b->terminated ? "term" : "", NULL,
	};

	batch_owner_release();
	flock(b->lock, LOCK_UN);	/* the next run may start before this one has ended */
	if (getenv("SLURM_JOB_ID") && !run_program(b, "/bin/sh", argv, STDERR_FILENO))
		fprintf(stderr,
			"continuumctl: the job is saved, but not requeued: submit it again with --state %s\n",
			b->state);
}

/* Another node may take the job. A new submission would have another id, and start again. */
static int hold(const struct batch *b, int status)
{
	if (getenv("SLURM_JOB_ID") && getenv("SLURM_RESTART_COUNT")) {
		fputs("continuumctl: Slurm is asked to hold the job; scontrol release tries again\n",
		      stderr);
		requeue(b, "requeuehold");
	}
	return status;
}

/* A job that cannot be saved any more would repeat the same work in each run. */
static void requeue_stopped(const struct batch *b)
{
	bool is_fruitless = b->gpid && !b->checkpoints;

	if (is_fruitless && has_file(b, FRUITLESS) && getenv("SLURM_RESTART_COUNT")) {
		fputs("continuumctl: two runs in a row have made no checkpoint\n", stderr);
		hold(b, CHECKPOINTED);
		return;
	}
	if (is_fruitless)
		write_words(b, FRUITLESS, (char *[]){ NULL });
	requeue(b, "requeue");
}

/* Only a write shows a quota. */
static void probe_disk(struct batch *b, const char *directory)
{
	static char zeros[PROBE_BYTES];
	char path[PATH_MAX + 32];
	int fd, error;

	snprintf(path, sizeof(path), "%s/.continuum.XXXXXX", directory);
	fd = mkostemp(path, O_CLOEXEC);
	error = fd < 0 ? -errno : write_full(fd, zeros, sizeof(zeros)) ?: fsync(fd) ? -errno : 0;
	if (fd >= 0) {
		close(fd);
		unlink(path);
	}
	b->filled |= error == -ENOSPC || error == -EDQUOT;
	b->faulty |= is_fault(-error);
}

/* Python, for one, ignores SIGPIPE and exits with an error. */
static bool has_lost_reader(void)
{
	struct pollfd streams[] = { { .fd = STDOUT_FILENO }, { .fd = STDERR_FILENO } };

	return poll(streams, 2, 0) > 0 && (streams[0].revents | streams[1].revents) & (POLLERR | POLLHUP);
}

/* Return what the job has lacked, if that may be why it has failed. */
static const char *find_shortage(const struct batch *b)
{
	return count_oom_kills() > b->oom_kills ? OUT_OF_MEMORY :
	       b->filled ? "has failed after the disk was full" :
	       b->faulty ? "has failed while a file system gives I/O errors" :
	       has_lost_reader() ? "has failed after the reader of its output was gone" : NULL;
}

/*
 * Has the job come to its own end? Otherwise its last checkpoint is still of use. Only the exit
 * record tells, because a deputy that fails takes the job with it.
 */
static bool is_finished(const struct batch *b)
{
	struct ctm_wait record;
	int status;

	if (!b->gpid || !has_ended(b, &record) || record.end == CTM_END_HOST_LOST)
		return false;
	if (b->terminated)	/* a job that catches SIGTERM may exit with any status */
		return has_succeeded(b);
	status = deputy_status(record.status);
	/* mpirun, for one, catches these signals and exits with 1. */
	if (status && (b->interrupted || find_shortage(b) ||
		       (b->stopping && monotonic_ms() < b->stopped_at + SIGNALLED_MS)))
		return false;
	switch (status - 128) {
	case SIGBUS: case SIGILL:	/* a replaced file, or this node's CPU */
	case SIGKILL: case SIGHUP: case SIGINT: case SIGPIPE: case SIGXCPU: case SIGXFSZ:
		return false;
	case SIGTERM: case SIGUSR1:
		return !b->stopping;
	}
	return true;
}

/* Slurm requeues a job that it has begun to preempt, even if that finishes. */
static void mark_finished(const struct batch *b, int status)
{
	const char *id = getenv("SLURM_JOB_ID");
	sigset_t pending;
	char word[64];

	sigpending(&pending);
	if (!id || !(b->terminated || sigismember(&pending, SIGTERM)) || !is_finished(b))
		return;
	snprintf(word, sizeof(word), "%d %s", status, id);
	write_words(b, FINISHED, (char *[]){ word, NULL });
}

/* Remove that mark. Return the status with which this Slurm job has finished, or -1. */
static int take_finish_mark(const struct batch *b)
{
	const char *own_id = getenv("SLURM_JOB_ID");
	char word[PATH_MAX], *id;
	int status;

	if (!read_word(b, FINISHED, word))
		return -1;
	unlinkat(b->directory, FINISHED, 0);
	status = (int)strtol(word, &id, 10);
	return *id && own_id && !strcmp(id + 1, own_id) ? status : -1;
}

/* The job's results must be on disk before its checkpoint is gone, or a crash would take both. */
static int conclude(const struct batch *b, int status)
{
	int error = may_have_checkpoint(b) ? sync_results() : 0;

	if (error) {
		fail(error, "the job's results may not be on disk, so its last checkpoint stays in %s: %s",
		     b->state, strerror(-error));
		return status ?: RUN_FAILED;
	}
	if (!status && has_file(b, APPENDS RESTORE_REPEATS)) {
		fputs("continuumctl: the job has finished, but a resume could not take back what it had appended; check its output for repeated lines\n",
		      stderr);
		status = 128 + SIGBUS;
	}
	mark_finished(b, status);
	return remove_state(b) && !status ? RUN_FAILED : status;
}

static int finish(struct batch *b)
{
	int status = deputy_status(b->deputy_status);

	if (b->cut_off)
		return RUN_FAILED;
	if (status && !b->saved && b->gpid && may_have_checkpoint(b)) {
		probe_disk(b, ".");
		probe_disk(b, b->state);
		probe_disk(b, getenv("TMPDIR") ?: "/tmp");
	}
	/* The job has got the signal because it could not be saved, and may have caught it. */
	if (!b->saved && b->forwarded && !may_have_checkpoint(b) && !has_succeeded(b))
		return status ?: 128 + SIGTERM;
	if (!b->saved && (is_finished(b) || !may_have_checkpoint(b)))
		return conclude(b, status);
	if (b->saved || (b->stopping && status != RUN_FAILED)) {
		requeue_stopped(b);
		return CHECKPOINTED;
	}
	fprintf(stderr, "continuumctl: the job %s; its last checkpoint stays in %s\n",
		b->gpid ? find_shortage(b) ?: "was killed" : "is not resumed", b->state);
	return b->gpid ? status : hold(b, status);
}

/* ---- the command ---- */

static int parse_batch(int argc, char **argv, struct batch *b)
{
	static const struct option longs[] = {
		{ "state", required_argument, NULL, 's' },
		{ "every", required_argument, NULL, 'e' },
		{ "keep-output", no_argument, NULL, 'k' },
		{ "skip-temporary", no_argument, NULL, 't' },
		{ "cpu", required_argument, NULL, 'c' },
		{ "force", no_argument, NULL, 'F' },
		{ 0 }
	};
	int option;

	while ((option = next_option(argc, argv, "+", longs)) > 0) {
		if (option == 's')
			b->state = optarg;
		else if (option == 'k')
			b->keep_output = true;
		else if (option == 't')
			b->skip_temporary = true;
		else if (option == 'c')
			b->cpu = optarg;
		else if (option == 'F')
			b->force = true;
		else if (parse_time(optarg, &b->every_ms))
			return usage_error("--every needs a time such as 30s, 10m or 1h, not \"%s\"",
					   optarg);
	}
	if (option < 0)
		return USAGE;
	if (!b->state || !b->state[0])
		return usage_error("missing --state DIR");
	if (snprintf(b->checkpoint, PATH_MAX, "%s/" CHECKPOINT, b->state) >= PATH_MAX)
		return usage_error("the name of the state directory is too long");
	snprintf(b->journal, PATH_MAX, "%s/" APPENDS, b->state);
	b->command = argv + optind;
	return optind < argc ? DONE : usage_error("missing command");
}

static int take_signals(struct batch *b)
{
	static const int job_control[] = { SIGTSTP, SIGTTIN, SIGTTOU, SIGCONT };
	sigset_t set;

	deputy_first_signals();
	sigfillset(&set);
	for (size_t i = 0; i < sizeof(job_control) / sizeof(job_control[0]); i++)
		sigdelset(&set, job_control[i]);
	signal(SIGCHLD, SIG_DFL);
	sigprocmask(SIG_BLOCK, &set, &b->first_mask);
	b->signals = signalfd(-1, &set, SFD_CLOEXEC);
	return b->signals < 0 ? (fail(-errno, "signalfd: %s", strerror(errno)), RUN_FAILED) : DONE;
}

static int run_batch(struct batch *b)
{
	int status = take_finish_mark(b);
	bool resumes;

	if (status >= 0) {
		fputs("continuumctl: the job had finished when Slurm requeued it\n", stderr);
		remove_state(b);
		return status;
	}
	remove_matches(b, UNFINISHED);
	b->oom_kills = count_oom_kills();
	resumes = has_file(b, CHECKPOINT);
	if (!resumes && errno != ENOENT)
		return hold(b, state_error(b, CHECKPOINT));
	if (!resumes)
		unlinkat(b->directory, APPENDS RESTORE_REPEATS, 0);
	if (!resumes && has_file(b, COMMAND))
		fprintf(stderr,
			"continuumctl: the last run was never saved: the job starts again, and repeats its output\n");
	status = resumes ? check_checkpoint(b) :
			   baseline_choose(b->cpu, &b->cpu_level) ?: write_command(b);
	if (!status && begin_input(b, resumes)) {
		if (!resumes)		/* the state must stay, or the next attempt would succeed */
			return RUN_FAILED;
		b->deputy_status = W_EXITCODE(RUN_FAILED, 0);	/* like a restore that is refused */
		return finish(b);
	}
	status = status ?: start_job(b, resumes);
	if (status)
		return status;
	supervise(b);
	return finish(b);
}

int command_batch(int argc, char **argv)
{
	static struct batch b = { .lock = -1 };
	int status = parse_batch(argc, argv, &b) ?: take_signals(&b);

	if (status)
		return status;
	status = lock_state(&b) ?: own_state(&b);
	status = status ? hold(&b, status) : run_batch(&b);
	batch_owner_release();
	return status;
}
