// SPDX-License-Identifier: GPL-2.0
/*
 * The duty of the home when the job's host is lost: restore the job here, or give it up.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>

#include "assemble.h"
#include "common/claim.h"
#include "common/io.h"
#include "common/journal_copy.h"
#include "common/reboot.h"
#include "common/temporary_store.h"
#include "continuumctl/cmd/restore.h"
#include "continuumctl/cmd/saved_journal.h"
#include "continuumctl/cmd/saved_progress.h"
#include "continuumctl/util/output.h"
#include "continuumctl/util/repeats.h"
#include "continuumd/log.h"
#include "core/offset.h"
#include "job.h"
#include "lib/cluster.h"
#include "lib/text.h"
#include "will.h"

#define PATIENCE_NS	(300 * NS_PER_S)	/* for blocks, and for room on this node */
#define QUICK_NS	(120 * NS_PER_S)	/* then the attempts become rare */
#define ORDER_NS	(120 * NS_PER_S)	/* for the restarts of jobs with locks */
#define PRECEDENCE_NS	(10 * NS_PER_S)		/* then one that fails lets the others go first */
#define RETRY_MS	2000
#define LOOK_MS		100
#define NOTES_MAX	8

static struct storage store;
static struct state state;
static char path[PATH_MAX];			/* the assembled checkpoint, or "" */
static int streams[CTM_STREAMS] = { -1, -1, -1 };
static uint32_t stream_use[CTM_STREAMS];	/* CTM_USED_BY_* */
static char journal[CLAIM_PATH_MAX];		/* the copy of the journal, or "" */
static struct revived revived;
static int lock_fd;
static int order_fd = -1;			/* see announce_restart() */
static FILE *notes;				/* what the restore has printed */

static int write_file(void)
{
	int fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
	int error = fd < 0 ? job_fail(-errno, "%s: %s", path, strerror(errno)) :
		    state_write(&store, &state, fd);

	close(fd);
	if (error) {
		unlink(path);
		path[0] = '\0';
	}
	return error;
}

/* -EINPROGRESS: the store may be intact, so giving up the job would destroy its work. */
static int assemble(void)
{
	const struct ctm_protection *known = &job.known.entry.protection;
	int error;

	if (!(known->flags & CTM_PROTECTION_PLACES))
		return job_fail(-ENODATA, "it had no checkpoint yet");
	store_close(&store);
	/* After a reboot, the file system may not be mounted yet, and the peers not joined. */
	error = store_open(&store);
	if (error)
		return error == -ENOENT && !(known->flags & CTM_PROTECTION_IN_DIR) ? -EAGAIN :
		       -EINPROGRESS;
	error = state_load(&store, &state);
	/* The only node that has a block may be cut off. */
	if (error == -ENODATA && state.damage[0] && !(known->flags & CTM_PROTECTION_IN_DIR))
		return -EAGAIN;
	if (error)
		return error == -ENODATA ? error : -EINPROGRESS;
	if (access(temporary_journal(job.gpid, journal), F_OK) && errno == ENOENT)
		claim_journal(store.dir, journal);
	if (access(journal, F_OK) && errno == ENOENT)
		journal[0] = '\0';
	snprintf(path, sizeof(path), STATE_DIR "/%s.restart", job.name);
	error = write_file();
	if (error == -ENOSPC && store.dir >= 0) {
		snprintf(path, sizeof(path), "/proc/self/fd/%d/restart", store.dir);
		error = write_file();
	}
	return error && error != -EBADMSG ? -EINPROGRESS : error;
}

/* Take back what the lost copy has read. The journal has what it has written. */
static int rewind_stream(int stream, const char *name)
{
	const off_t pos = (off_t)state.stream[stream].pos;
	const int fd = streams[stream];
	enum ctm_offset_verdict verdict = ctm_offset_judge(&(struct ctm_offset_use){
		.seen = stream_use[stream], .has_moved = lseek(fd, 0, SEEK_CUR) != pos,
	});

	if ((fcntl(fd, F_GETFL) & O_ACCMODE) == O_WRONLY || verdict == CTM_OFFSET_KEEP)
		return 0;
	if (verdict == CTM_OFFSET_CONFLICT) {
		if (job_call(CTM_PROTECT_REPEATS))
			return job_fail(-EAGAIN, "its home cannot note that others use its standard %s", name);
		job_tell(CTM_PROTECT_NOTE,
			 "others may have used its standard %s too, so its exit status cannot be 0", name);
	}
	if (lseek(fd, pos, SEEK_SET) >= 0)
		return 0;
	return job_fail(-errno, "its standard %s cannot be rewound: %s", name, strerror(errno));
}

/* Return a descriptor or -errno. */
static int take_held(int fd, uint64_t handle, uint64_t ino)
{
	job.known.fd = fd;
	job.known.handle = handle;
	job.known.ino = ino;
	job.known.count = 0;
	job.known.home_ns = state.end.home_ns;
	return job_call(CTM_PROTECT_STREAM) ?: job.known.fd;
}

static int take_file(uint64_t handle, uint64_t ino, uint32_t *use)
{
	int fd = take_held(CTM_STREAMS, handle, ino);

	*use = job.known.count | (fd < 0 ? CTM_USED_BY_PROCESS : 0);
	return fd;
}

static int take_streams(void)
{
	static const char *const names[] = { "input", "output", "error" };

	for (int fd = 0; fd < CTM_STREAMS; fd++) {
		int held;

		if ((!state.stream[fd].needed && !state.stream[fd].handle) || streams[fd] >= 0)
			continue;
		held = take_held(fd, state.stream[fd].handle, state.stream[fd].ino);
		if (held < 0 && !state.stream[fd].needed)
			continue;
		/* If the job has been at home since, the file has another handle. */
		if (held == -ENOENT && state.stream[fd].handle)
			held = take_held(state.stream[fd].has_pos ? CTM_STREAMS : fd, 0, state.stream[fd].ino);
		if (held == -ESPIPE)
			return job_fail(held,
					"what it has read from its standard %s since its checkpoint cannot be read again",
					names[fd]);
		if (held < 0)
			return job_fail(held, "its standard %s is gone", names[fd]);
		streams[fd] = held;
		stream_use[fd] = job.known.count;
	}
	for (int fd = 0, error; fd < CTM_STREAMS; fd++)
		if (state.stream[fd].has_pos && (error = rewind_stream(fd, names[fd])))
			return error;
	return 0;
}

/* Nothing can be taken out of a pipe, so the deputy drops what the job writes there again. */
static void filter_output(void)
{
	struct repeats repeats = { 0 };
	static bool done;
	struct stat st;
	int filtered;

	if (done || fstat(streams[STDOUT_FILENO], &st) || !S_ISFIFO(st.st_mode))
		return;
	done = true;
	job.known.ino = st.st_ino;
	job.known.handle = state.mark;
	if (!(stream_use[STDOUT_FILENO] & CTM_USED_AT_HOME) && !job_call(CTM_PROTECT_OUTPUT))
		repeats = (struct repeats){ job.known.saved, job.known.lost, true };
	if (repeats.is_known && repeats.lost.bytes == repeats.saved.bytes)
		return;
	filtered = repeats_filter(job.gpid, job.known.entry.protection.uid, streams[STDOUT_FILENO],
				  &repeats);
	if (filtered < 0) {
		job_tell(CTM_PROTECT_NOTE, "its output to a pipe since the checkpoint may be repeated");
		return;
	}
	for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++)
		if (is_open_as(streams[fd], &st))
			dup3(filtered, streams[fd], O_CLOEXEC);
	close(filtered);
}

/* The restore makes a file again from the checkpoint's own copy, and names one that it misses. */
static bool is_wanted(const char *file, bool saved)
{
	return !state_has_file(file, saved);
}

/* The lock file keeps @revived for the next helper. The epoch follows it, and makes it valid. */
static bool load_revived(void)
{
	uint32_t epoch;

	return pread(lock_fd, &epoch, sizeof(epoch), sizeof(revived)) == sizeof(epoch) &&
	       epoch == job.epoch && pread(lock_fd, &revived, sizeof(revived), 0) == sizeof(revived);
}

static void save_revived(void)
{
	ssize_t size = (char *)&revived.file[revived.count] - (char *)&revived;
	uint32_t epoch = job.epoch;

	if (pwrite(lock_fd, &revived, (size_t)size, 0) != size ||
	    pwrite(lock_fd, &epoch, sizeof(epoch), sizeof(revived)) < 0)
		log_warning("process %s: its temporary files cannot be recorded in /run", job.name);
}

/* A restore that has failed may have renamed or removed some, so they are made only once. */
static int revive_files(void)
{
	static bool done;
	char lost[PATH_MAX] = "";
	int error;

	if (done || load_revived())
		return 0;
	error = temporary_revive(&job.known.entry, is_wanted, &revived, lost);
	if (error)
		return job_fail(-EAGAIN, "its temporary files cannot be made again: %s",
				strerror(-error));
	if (lost[0])
		return job_fail(-EINVAL, "the reboot of its home has removed %s", lost);
	done = true;
	save_revived();
	return 0;
}

static bool may_pass(int error)
{
	return error == ENOMEM || error == ENOSPC || error == EAGAIN || error == EBUSY ||
	       error == ETIMEDOUT || error == ECANCELED || error == ENETDOWN || error == EINTR ||
	       error == EADDRINUSE || error == EDQUOT || error == ENETUNREACH ||
	       error == EHOSTUNREACH || error == EADDRNOTAVAIL || error == ENODEV ||
	       (is_fault(error) && error != ESTALE);	/* that is a refusal here */
}

/* The restore reports on standard error.  Its last line is the cause of a failure. */
static int restore(void)
{
	int said = memfd_create("notes", MFD_CLOEXEC), status = 0;
	pid_t pid = said < 0 ? -1 : fork();
	char cause[sizeof(job.why)], mirror[CLAIM_PATH_MAX];

	if (!pid) {
		dup2(said, STDERR_FILENO);
		saved_files_set_guard(job_is_claimed);
		if (store.dir >= 0)
			saved_journal_set_mirror(claim_journal(store.dir, mirror));
		_exit(-restore_protected_job(path, journal[0] ? journal : NULL, &revived, streams,
					     take_file, state.damage[0], state.end.suspended));
	}
	if (pid < 0 || waitpid(pid, &status, 0) < 0 || !WIFEXITED(status)) {
		close(said);
		return job_fail(-EAGAIN, "its restore was interrupted");
	}
	if (!status) {
		notes = fdopen(said, "r");
		return 0;
	}
	reboot_restore_cause(said, path, cause, sizeof(cause));
	close(said);
	return job_fail(may_pass(WEXITSTATUS(status)) ? -EAGAIN : -EINVAL, "%s", cause);
}

/* Events are few. Routine notes come in the middle, so those go only to the log. */
static void tell_notes(void)
{
	unsigned int count = 0;
	char *line = NULL;
	size_t room = 0;

	for (rewind(notes); getline(&line, &room, notes) > 0; count++)
		;
	rewind(notes);
	for (unsigned int i = 0; getline(&line, &room, notes) > 0; i++) {
		line[strcspn(line, "\n")] = '\0';
		text_clean(line);
		if (i < NOTES_MAX || count - i <= NOTES_MAX)
			job_tell(CTM_PROTECT_NOTE, "%s", reboot_skip_prefixes(line, path));
		else
			log_info("process %s: %s", job.name, reboot_skip_prefixes(line, path));
	}
	if (count > 2 * NOTES_MAX)
		job_tell(CTM_PROTECT_NOTE, "%u more notes are in the log of continuumd on %s",
			 count - 2 * NOTES_MAX, job.config.name);
	free(line);
}

/* The crash lies between the last checkpoint and the moment at which the host was missed. */
static void tell_restart(void)
{
	const struct ctm_protection *known = &job.known.entry.protection;
	uint64_t made = (uint64_t)state.end.head.made_ns, lost = job.known.silent_ns;
	uint64_t next = known->saved_ns + known->interval_ms * NS_PER_MS;
	char host[CTM_NAME_MAX] = "its host";
	bool measured = lost || known->restarted_ns < next;

	if (!lost)
		lost = measured ? known->restarted_ns : next;
	names_find_name(job.known.node, host);
	if (state.damage[0])
		job_tell(CTM_PROTECT_NOTE, "%s; the last whole one is used", state.damage);
	if (notes)
		tell_notes();
	job_tell(CTM_PROTECT_RESTARTED,
		 "%s was lost; %s %.1f s of work is repeated (restart %u of %u)",
		 host, measured ? "up to" : known->problem[0] ? "more than" : "about",
		 lost > made ? (double)(lost - made) / 1e9 : 0, known->restarts,
		 job.config.protect_restarts);
}

static void tell_suspension(void)
{
	struct ctm_info info;

	if (!continuum_info(job.device, job.gpid, &info) && info.state == CTM_STATE_RUNNING)
		job_tell(CTM_PROTECT_NOTE, "it was suspended, but runs now");
	else
		job_tell(CTM_PROTECT_NOTE,
			 "it is suspended, as at its last checkpoint; continuumctl resume %s continues it",
			 job.name);
}

static int finish(void)
{
	struct ctm_protection *known = &job.known.entry.protection;

	if (state.end.suspended)
		tell_suspension();
	tell_restart();
	unlink(path);
	job.epoch++;
	if (known->serial != state.serial) {	/* or the next trim would drop this one */
		known->serial = state.serial;
		known->saved_ns = (uint64_t)state.end.head.made_ns;
		job_call(CTM_PROTECT_SAVED);
	}
	return 0;
}

/* As for "continuumctl checkpoint", the user must be allowed to trace the job. */
static bool user_may_read(void)
{
	FILE *file = fopen("/proc/sys/kernel/yama/ptrace_scope", "re");
	bool open_to_all = !file || fgetc(file) == '0';

	if (file)
		fclose(file);
	return open_to_all && !state.privileged;
}

static void sync_file_system(const char *file)
{
	int fd = open(file, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

	if (syncfs(fd))
		log_error("%s: %s", file, strerror(errno));
	close(fd);
}

/* The checkpoint lacks the temporary files, and their copies are removed with the job. */
static void leave_files(void)
{
	char why[sizeof(job.why)];

	strcpy(why, job.why);
	if (revive_files())
		job_tell(CTM_PROTECT_NOTE, "%s", job.why);
	else if (revived.count)
		job_tell(CTM_PROTECT_NOTE, "its temporary files are back, until this node reboots");
	strcpy(job.why, why);
}

/* The module keeps the journal of a job that has ended, but a reboot has left only the copy. */
static void leave_journal(void)
{
	struct journal_copy copy = { .device = job.device, .gpid = job.gpid, .uid = job.known.entry.uid };

	if (journal[0] && !journal_copy_load(&job.known.entry, journal))
		journal_copy_end(&copy);
}

/* The store is removed with the job, so leave its work where "restore" can use it. */
static void keep_work(void)
{
	char kept[PATH_MAX] = "", link[32];
	struct stat st;

	leave_files();
	leave_journal();
	reboot_kept_path(job.name, kept, sizeof(kept));
	if (rename(path, kept)) {		/* it is in the job's directory, which then stays */
		snprintf(link, sizeof(link), "/proc/self/fd/%d", store.dir);
		memset(kept, 0, sizeof(kept));
		if (readlink(link, kept, sizeof(kept) - sizeof("/restart")) > 0)
			strcat(kept, "/restart");
		will_revoke(store.dir);		/* or a survivor would restart the job some day */
		job.known.entry.protection.flags = 0;
		job_call(CTM_PROTECT_PLACE);
	} else if (user_may_read() && chown(kept, job.known.entry.protection.uid, (gid_t)-1)) {
		log_error("%s: %s", kept, strerror(errno));
	}
	sync_file_system(kept);
	if (!stat(kept, &st))
		saved_progress_hand_over(st.st_uid);
	job_tell(CTM_PROTECT_NOTE, "its last checkpoint is kept for continuumctl restore: %s",
		 kept);
}

static int give_up(void)
{
	if (job.known.entry.protection.flags & CTM_PROTECTION_KILLED)
		unlink(path);
	else if (path[0])
		keep_work();
	return !!job_tell(CTM_PROTECT_GIVE_UP, "not restarted: %s", job.why);
}

/*
 * A crash of the home releases all file locks. A job that waits for one must not restart before the
 * job that holds it. So each restart of a user has a shared lock while its job may hold locks.
 */
static void announce_restart(void)
{
	char name[64];

	snprintf(name, sizeof(name), "/run/continuum/restarts.%u", job.known.entry.protection.uid);
	order_fd = open(name, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	flock(order_fd, LOCK_SH);
}

/* Return true if it has waited. */
static bool await_lock_holders(void)
{
	static uint64_t end;
	bool waited = false;

	end = end ?: clock_ns(CLOCK_MONOTONIC) + ORDER_NS;
	flock(order_fd, LOCK_UN);
	while (flock(order_fd, LOCK_EX | LOCK_NB) && errno == EWOULDBLOCK && !stopping &&
	       clock_ns(CLOCK_MONOTONIC) < end) {
		waited = true;
		rest_ms(LOOK_MS);
	}
	flock(order_fd, LOCK_UN);
	return waited;
}

/* No later helper knows what finish() has to do, so this one outlives its daemon from here on. */
static int restore_to_the_end(void)
{
	int error;

	if (stopping)
		_exit(1);
	signal(SIGTERM, SIG_IGN);
	prctl(PR_SET_PDEATHSIG, 0);
	error = restore();
	if (!error)
		return 0;
	signal(SIGTERM, SIG_DFL);
	end_with_daemon();
	return error;
}

static int try_restart(void)
{
	const struct ctm_protection *known = &job.known.entry.protection;
	int error = job_call(CTM_PROTECT_GET);

	if (error == -ESTALE || error == -ESRCH)
		return -EALREADY;
	/* A restart that is not on disk would not be counted if it crashed this node. */
	if (error)
		return job_fail(-EINPROGRESS, "its home cannot save its record: %s",
				strerror(-error));
	if (job_claim() == -ESTALE)
		return -EALREADY;
	if (known->flags & CTM_PROTECTION_KILLED)
		return job_fail(-EINVAL, "it had been killed");
	error = path[0] ? 0 : assemble();
	if (error)
		return error;
	if (known->flags & CTM_PROTECTION_FORKED)
		return job_fail(-EINVAL, "it had forked onto other nodes");
	if (known->restarts > job.config.protect_restarts)
		return job_fail(-EINVAL,
				"given up after %u restarts, each of which lost its node again (protect_restarts)",
				job.config.protect_restarts);
	if (!state.has_locks && await_lock_holders())
		return try_restart();	/* the job may have been killed meanwhile */
	error = job_claim();
	if (error)
		return error == -ESTALE ? -EALREADY : -EINPROGRESS;
	error = revive_files() ?: take_streams();
	if (!error) {
		filter_output();
		error = restore_to_the_end();
	}
	return error == -EAGAIN && !job_is_claimed() ? -EINPROGRESS : error;
}

static char *lock_path(char lock[PATH_MAX])
{
	snprintf(lock, PATH_MAX, "/run/continuum/%s.restarting", job.name);
	return lock;
}

void await_restart(void)
{
	uint64_t end = clock_ns(CLOCK_MONOTONIC) + PATIENCE_NS;
	char lock[PATH_MAX];
	int fd = open(lock_path(lock), O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return;
	while (flock(fd, LOCK_SH | LOCK_NB) && !stopping && clock_ns(CLOCK_MONOTONIC) < end)
		rest_ms(LOOK_MS);
	close(fd);
}

/* The size of the file @counter counts the turns of all helpers that have waited for the blocks. */
static bool may_wait_another_turn(const char *counter)
{
	int fd = open(counter, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	off_t turns = lseek(fd, 0, SEEK_END);
	bool counted = turns >= 0 && !ftruncate(fd, turns + 1);

	close(fd);
	return !counted || (uint64_t)turns * PATIENCE_NS < job.config.home_timeout * NS_PER_S;
}

/* No cgroup of the user pays for a restart, so it must go before any running job does. */
static void yield_to_oom_killer(void)
{
	int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);

	write_full(fd, "1000", 4);
	close(fd);
}

/* An earlier helper may outlive its daemon, and has the lock. */
int restart(void)
{
	uint64_t start = clock_ns(CLOCK_MONOTONIC), end = 0;
	char lock[PATH_MAX], progress[PATH_MAX], counter[PATH_MAX];
	bool assembled = false;
	int error, tries = 0;

	signal(SIGTERM, SIG_DFL);
	lock_fd = open(lock_path(lock), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (flock(lock_fd, LOCK_EX | LOCK_NB))
		return 1;
	snprintf(progress, sizeof(progress), "/run/continuum/%s.undo", job.name);
	snprintf(counter, sizeof(counter), "/run/continuum/%s.turns", job.name);
	saved_progress_set_path(progress);
	yield_to_oom_killer();
	announce_restart();
	while ((error = try_restart()) == -EINPROGRESS || error == -EAGAIN) {
		uint64_t now = clock_ns(CLOCK_MONOTONIC);

		if (path[0] && !assembled)
			end = 0;
		assembled = path[0];
		end = error == -EAGAIN ? end ?: now + PATIENCE_NS : 0;
		/* Until the checkpoint is assembled, giving up would destroy it. */
		if (end && now >= end && !assembled && may_wait_another_turn(counter))
			return 1;
		if (end && now >= end)
			break;
		job_tell(CTM_PROTECT_PROBLEM, "its restart waits: %s", job.why);
		if (now > start + PRECEDENCE_NS)
			flock(order_fd, LOCK_UN);
		rest_ms(now < start + QUICK_NS ? RETRY_MS : 10 * RETRY_MS);
		if (!path[0] || state.has_locks)
			flock(order_fd, LOCK_SH);
		/* A user has few restarts at once. continuumd starts this one again. */
		if (stopping || (++tries > 1 && !end && !path[0] && now > start + PATIENCE_NS))
			return 1;
	}
	flock(order_fd, LOCK_UN);
	if (error == -EALREADY)
		unlink(path);
	error = error == -EALREADY ? 0 : error ? give_up() : finish();
	unlink(progress);
	unlink(counter);
	unlink(lock);
	return error;
}
