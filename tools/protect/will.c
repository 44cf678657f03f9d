// SPDX-License-Identifier: GPL-2.0
/*
 * The will in the job's directory; see will.h.
 *
 * A host that is outdated may still write for a moment. So each epoch has its own will and its own
 * copy of the log, and the latest will counts.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "common/call.h"
#include "common/io.h"
#include "common/journal_copy.h"
#include "common/reboot.h"
#include "common/rehome.h"
#include "common/temporary_store.h"
#include "continuumd/log.h"
#include "core/forward.h"
#include "job.h"
#include "will.h"

#define QUOTA_RETRY_NS	(300 * 1000000000ull)	/* each attempt may copy the whole log */
#define NAME_ROOM	48
#define LOG_MAX		(1ull << 30)
#define LOG_OVERLAP	4096u
#define JOURNAL_LOCKS	"/run/continuum/journals.lock"

static struct will will;
static int estate = -1;
static char tie[CTM_REASON_MAX];	/* why the present image needs the home, or "" */
static uint64_t copied;			/* bytes of the log */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;	/* for the following */
static struct {
	int directory;			/* -1: the job leaves no will */
	bool at_home;
	bool revoked;
	bool waits;			/* for the directory, and so do the job's changes */
	bool abandons;			/* the copy of the journal */
	struct journal_copy journal;	/* valid after will_start_watching() */
} watched = { .directory = -1 };

/* ---- the directory ---- */

static bool remove_files(int directory, uint32_t below_epoch, const char *but_estate)
{
	DIR *list = fdopendir(openat(directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
	const struct dirent *e;
	bool done = list;
	uint32_t epoch;

	for (errno = 0; list && (e = readdir(list)); errno = 0)
		if ((sscanf(e->d_name, LEFT_WILL, &epoch) == 1 && epoch < below_epoch) ||
		    (but_estate && sscanf(e->d_name, LEFT_LOG, &epoch) == 1 && epoch < below_epoch) ||
		    (but_estate && !strncmp(e->d_name, LEFT_ESTATE, strcspn(LEFT_ESTATE, "%")) &&
		     strcmp(e->d_name, but_estate)))
			done &= !unlinkat(directory, e->d_name, 0) || errno == ENOENT;
	done &= !errno;
	if (list)
		closedir(list);
	return done;
}

bool will_revoke(int directory)
{
	return remove_files(directory, job.epoch + 1, NULL) && (!fsync(directory) || errno == EINVAL);
}

/* The file gets @length bytes from @data or, if that is NULL, from the estate. */
static int write_file(struct storage *s, const char *name, const void *data, uint64_t length)
{
	char fresh[NAME_ROOM];
	int fd, error = s->kind->may_grow(s, length);

	if (error)
		return error;
	snprintf(fresh, sizeof(fresh), "new-%u", job.epoch);
	fd = openat(s->dir, fresh, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
	error = fd < 0 ? -errno : data ? write_full(fd, data, length) : copy_full(fd, estate, length);
	if (!error && (fsync(fd) || renameat(s->dir, fresh, s->dir, name) ||
		       (fsync(s->dir) && errno != EINVAL)))
		error = -errno;
	if (error)
		unlinkat(s->dir, fresh, 0);
	close(fd);
	return error;
}

/* ---- the log ---- */

static ssize_t read_own_log(uint64_t offset, char *to)
{
	char path[PATH_MAX + CONTINUUM_GPID_MAX + 16];
	uint64_t owner = call_log_owner(&job.known.entry);
	struct stat st;
	ssize_t got;
	int fd;

	snprintf(path, sizeof(path), "%s/%s.%u", job.config.log_dir, will.forward.issuer,
		 CTM_GPID_SEQ(job.gpid));
	fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	got = fd < 0 ? -1 : pread(fd, to, CALL_LOG_MAX, (off_t)offset);
	got = got < 0 ? -errno :
	      owner && (fstat(fd, &st) || st.st_uid != owner - 1) ? -ENOENT : got;
	close(fd);
	will.flags |= access(strcat(path, LOG_GAP_SUFFIX), F_OK) ? 0 : WILL_GAP;
	return got;
}

static ssize_t ask_for_log(int stream, uint64_t offset, char *to)
{
	struct call_request request = {
		.type = CALL_LOG, .gpid = job.gpid, .offset = offset,
		.owner = call_log_owner(&job.known.entry),
	};
	struct call_reply reply;
	int error = stream < 0 ? stream : call_ask(stream, &request, &reply);

	if (error)
		return error;
	will.flags |= reply.flags & CALL_F_GAP ? WILL_GAP : 0;
	return reply.length <= CALL_LOG_MAX &&
	       read_full(stream, to, reply.length) == (ssize_t)reply.length ?
	       (ssize_t)reply.length : -ECONNRESET;
}

static ssize_t read_log(int stream, uint64_t offset, char *to)
{
	return watched.at_home ? read_own_log(offset, to) : ask_for_log(stream, offset, to);
}

/* The owner may have emptied the log. The copy starts again unless the log still has its end. */
static int check_copy(int stream, int fd, char *bytes)
{
	ssize_t length = copied < LOG_OVERLAP ? (ssize_t)copied : LOG_OVERLAP;
	ssize_t got = length ? read_log(stream, copied - length, bytes) : 0;
	char end[LOG_OVERLAP];

	if (got < 0)
		return (int)got;
	if (got >= length && pread(fd, end, length, (off_t)(copied - length)) == length &&
	    !memcmp(end, bytes, length))
		return 0;
	if (ftruncate(fd, 0) || lseek(fd, 0, SEEK_SET))
		return -errno;
	copied = 0;
	return 0;
}

static int add_to_log(struct storage *s, int fd)
{
	int stream = watched.at_home ? -1 : call_open(will.forward.home);
	static char bytes[CALL_LOG_MAX];
	int error = check_copy(stream, fd, bytes);
	ssize_t got = CALL_LOG_MAX;

	while (!error && got == CALL_LOG_MAX) {
		got = read_log(stream, copied, bytes);
		error = got < 0 ? (int)got : copied > LOG_MAX ? -EFBIG :
			s->kind->may_grow(s, (uint64_t)got) ?: write_sparse(fd, bytes, (size_t)got);
		copied += error ? 0 : (uint64_t)got;
	}
	close(stream);
	return error ?: fdatasync(fd) ? -errno : 0;
}

/* The copy is made after the image, so it has at least what the checkpoint counts on. */
static int copy_log(struct storage *s)
{
	static uint64_t retry_ns;
	static int too_large;
	char name[NAME_ROOM];
	struct stat st;
	int fd, error;

	if (too_large == -EFBIG || (too_large && clock_ns(CLOCK_MONOTONIC) < retry_ns))
		return too_large;
	snprintf(name, sizeof(name), LEFT_LOG, job.epoch);
	fd = openat(s->dir, name, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (fd < 0)
		return -errno;
	if (!copied && !fstat(fd, &st))		/* by an earlier helper */
		copied = (uint64_t)st.st_size;
	error = lseek(fd, (off_t)copied, SEEK_SET) < 0 ? -errno : add_to_log(s, fd);
	close(fd);
	if (error == -EFBIG || error == -EDQUOT) {
		too_large = error;
		retry_ns = clock_ns(CLOCK_MONOTONIC) + QUOTA_RETRY_NS;
		copied = 0;
		unlinkat(s->dir, name, 0);
	}
	will.flags |= error ? 0 : WILL_LOG;
	return error == -ENOENT ? 0 : error;
}

/* ---- one checkpoint ---- */

/* When the job moves, the next helper may start before the last one has ended. */
static void lock_copy(short type)
{
	struct flock range = { .l_type = type, .l_start = CTM_GPID_SEQ(job.gpid), .l_len = 1 };
	static int locks = -1;

	if (locks < 0)
		locks = open(JOURNAL_LOCKS, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	fcntl(locks, F_SETLKW, &range);
}

/*
 * The job's directory could not be opened, with @error. A new home would take the outdated copy of
 * the journal there for the whole, so the job's changes must wait.
 */
static bool must_wait_for_directory(int error)
{
	static bool told;

	if (error == -ENOENT || ctm_forward_ties(job.known.entry.flags))
		return false;
	if (!told)
		job_tell(CTM_PROTECT_NOTE, "its changes to files wait until %s can open protect_dir: %s",
			 job.config.name, error == -ENXIO ? "it is not mounted" : strerror(-error));
	told = true;
	return true;
}

/* In protect_dir, the old files could take the room of the checkpoint that makes them needless. */
static void begin_copy(void)
{
	journal_copy_init(&watched.journal, job.gpid, job.known.entry.uid);
	temporary_journal(job.gpid, watched.journal.old.prefix);
	watched.journal.trimmed_for = job_last_checkpoint();
}

void will_start_watching(bool at_home)
{
	char path[80];

	if (watched.directory >= 0)
		return;
	pthread_mutex_lock(&lock);
	if (!watched.journal.gpid)
		begin_copy();
	watched.at_home = at_home;
	watched.waits = false;
	if (claim_is_needed(&job.known.entry)) {
		watched.directory = claim_open(&job.config, &job.known.entry);
		watched.waits = watched.directory < 0 && at_home && !watched.abandons &&
				job.known.entry.protection.saved_ns &&
				must_wait_for_directory(watched.directory);
	}
	if (watched.directory >= 0)
		watched.journal.serial = 0;	/* the copy has been in another file so far */
	if (at_home && watched.directory >= 0) {
		lock_copy(F_WRLCK);
		unlink(temporary_journal(job.gpid, path));
		lock_copy(F_UNLCK);
	}
	pthread_mutex_unlock(&lock);
}

void will_begin(void)
{
	close(estate);
	estate = -1;
	tie[0] = '\0';
	if (!claim_is_needed(&job.known.entry))
		return;
	estate = rehome_draft(&job.config, job.gpid, &will, tie);
	if (estate >= 0)
		tie[0] = '\0';
}

static void check_path(const char *how, const char *text, uint32_t length)
{
	char path[CTM_PATH_MAX + 1];

	snprintf(path, sizeof(path), "%.*s", (int)length, text);
	if (!tie[0])
		rehome_check_path(&will, how, path, tie);
}

static void check_file(const struct ctm_rec_file *file)
{
	switch (file->kind) {
	case CTM_FILE_PATH:
	case CTM_FILE_REMOVED_DIR:
		check_path("it has opened", file->path, file->path_len);
		break;
	case CTM_FILE_MAPPED:
		if (will.entry.flags & CTM_ADOPT_HOMEFS)
			check_path("it maps", file->path, file->path_len);
		break;
	case CTM_FILE_HOME:
	case CTM_FILE_TTY:
	case CTM_FILE_SOCKET:
	case CTM_FILE_INET:
	case CTM_FILE_NETLINK:
	case CTM_FILE_INOTIFY:
		strcpy(tie, "it has a socket, a pipe, a terminal or a watch there");
		break;
	case CTM_FILE_SEGMENT:
		strcpy(tie, "it has System V objects of its home");
		break;
	}
}

void will_take(const struct ctm_rec *rec)
{
	const struct ctm_rec_task *task = (const void *)(rec + 1);

	if (estate < 0 || tie[0])
		return;
	if (rec->type == CTM_REC_FILE) {
		check_file((const void *)(rec + 1));
	} else if (rec->type == CTM_REC_SEMAPHORES || rec->type == CTM_REC_QUEUE) {
		strcpy(tie, "it has System V objects of its home");
	} else if (rec->type == CTM_REC_TASK && will.entry.flags & CTM_ADOPT_HOMEFS) {
		check_path("it works in", task->paths, task->cwd_len);
		check_path("it runs", task->paths + task->cwd_len, task->exe_len);
	}
}

/* These ties never end, and the job would run into them again after a restart. */
static bool has_lasting_tie(void)
{
	struct ctm_home arg = { .op = CTM_HOME_EXAMINE, .gpid = job.gpid };

	return !rehome_call(job.device, &arg) && arg.count & (CTM_TIES_SOFT | CTM_TIE_FAMILY);
}

static char *journal_path(char path[CLAIM_PATH_MAX])
{
	return watched.directory >= 0 ? claim_journal(watched.directory, path) :
					temporary_journal(job.gpid, path);
}

static void copy_journal(void)
{
	char path[CLAIM_PATH_MAX];

	if (!watched.at_home)
		return;
	watched.journal.checkpoint = job_last_checkpoint();
	lock_copy(F_WRLCK);
	if (watched.abandons)
		journal_copy_abandon(&watched.journal, journal_path(path));
	else if (!stopping && !watched.waits)
		journal_copy_update(&watched.journal, journal_path(path));
	lock_copy(F_UNLCK);
	job_set_outdated(watched.journal.lacking);
}

/* Return true if this helper keeps a copy of the journal. */
static bool keep_up(void)
{
	bool at_home;

	pthread_mutex_lock(&lock);
	if (watched.directory >= 0 && !watched.revoked)
		watched.revoked = has_lasting_tie() && will_revoke(watched.directory);
	copy_journal();
	at_home = watched.at_home && !stopping && !watched.waits;
	pthread_mutex_unlock(&lock);
	return at_home;
}

static int write_will(struct storage *s)
{
	char name[NAME_ROOM], packed[NAME_ROOM];
	uint64_t size = (uint64_t)lseek(estate, 0, SEEK_END);
	int error = copy_log(s);

	lseek(estate, 0, SEEK_SET);
	snprintf(packed, sizeof(packed), LEFT_ESTATE, (unsigned long long)will.estate);
	if (!error && faccessat(s->dir, packed, F_OK, 0))
		error = write_file(s, packed, NULL, size);
	will.entry.protection.serial = s->piece.serial;
	will.entry.protection.saved_ns = clock_ns(CLOCK_REALTIME);
	snprintf(name, sizeof(name), LEFT_WILL, job.epoch);
	error = error ?: write_file(s, name, &will, sizeof(will));
	if (!error)
		remove_files(s->dir, job.epoch, packed);
	return error;
}

void will_leave(struct storage *s)
{
	static bool told;
	int error = 0;

	if (estate < 0 && !tie[0]) {
		/* Nothing would freeze this copy, but an earlier host may have had an arbiter. */
		will_revoke(s->dir);
		keep_up();
		return;
	}
	if (!tie[0] && has_lasting_tie())
		strcpy(tie, "it has used its home's own disk or services");
	if (!tie[0])
		error = write_will(s);
	if (error)
		snprintf(tie, sizeof(tie), "its log and its /etc cannot be copied to protect_dir: %s",
			 strerror(-error));
	pthread_mutex_lock(&lock);
	watched.revoked = tie[0] && will_revoke(s->dir);
	if (!tie[0])
		copy_journal();
	pthread_mutex_unlock(&lock);
	if (tie[0] && !told)
		job_tell(CTM_PROTECT_NOTE, "it would wait for its home if that failed: %s", tie);
	told |= !!tie[0];
}

static void watch_once(void)
{
	if (keep_up())
		journal_copy_await(&watched.journal);
	else
		usleep(CTM_APPENDS_AWAIT_MS * 1000);
}

void *will_watcher(void *unused)
{
	for (;;)
		watch_once();
	return unused;
}

/* If the job lives, the copy stays, and its changes wait for the next helper. */
void will_stop_watching(void)
{
	char path[80];

	pthread_mutex_lock(&lock);
	if (watched.at_home && (job_call(CTM_PROTECT_ENTRY) == -ESRCH || job.known.entry.end)) {
		unlink(temporary_journal(job.gpid, path));
		journal_old_trim(path, NULL, 0);
		journal_copy_end(&watched.journal);
		reboot_sync_disks();	/* no restart would write its results again */
	}
	watched.at_home = false;
	pthread_mutex_unlock(&lock);
}

void will_abandon(void)
{
	struct ctm_info info;

	if (continuum_info(job.device, job.gpid, &info))
		return;
	watched.abandons = true;
	will_start_watching(info.home == info.host);
	copy_journal();
	if (watched.directory >= 0)
		will_revoke(watched.directory);
}

int will_drop_mirror(void)
{
	int directory = claim_open(&job.config, &job.known.entry);
	char path[CLAIM_PATH_MAX];

	if (directory >= 0)
		unlink(claim_journal(directory, path));
	close(directory);
	return 0;
}

/* A new home needs the journal too. If the job has got one, the mirror is that node's. */
static int start_mirror(void)
{
	static struct journal_copy mirror;
	static char path[CLAIM_PATH_MAX];
	int directory = claim_open(&job.config, &job.known.entry);
	int error = directory < 0 ? directory : claim_check(directory, job.gpid, &(struct claim){ 0 });

	if (error) {
		close(directory);
		return error;
	}
	journal_copy_init(&mirror, job.gpid, job.known.entry.uid);
	watched.journal.mirror = &mirror;
	watched.journal.mirror_path = claim_journal(directory, path);
	return 0;
}

static bool must_wait_for_mirror(void)
{
	int error = start_mirror();

	if (error == -ESTALE) {
		log_info("process %s: it has got another home", job.name);
		stopping = true;
	}
	return error && !stopping && !job_call(CTM_PROTECT_ENTRY) && must_wait_for_directory(error);
}

int will_keep_journal(void)
{
	bool mirrors = claim_is_needed(&job.known.entry);

	begin_copy();
	watched.at_home = true;
	while (!stopping)
		if (mirrors && !watched.journal.mirror && must_wait_for_mirror())
			usleep(CTM_APPENDS_AWAIT_MS * 1000);
		else
			watch_once();
	will_stop_watching();
	return 0;
}
