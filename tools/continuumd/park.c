// SPDX-License-Identifier: GPL-2.0
/*
 * Parking.  A child of the daemon does the work, with "continuumctl checkpoint" and "restore".
 *
 * An image in PARK_DIR means that the process has not run since the image was made.  The process is
 * suspended before the dump, and the image leaves the directory before the restore begins.  So no
 * crash can make work run twice.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/arith.h"
#include "common/io.h"
#include "common/kept_file.h"
#include "common/reboot.h"
#include "common/rehome.h"
#include "common/stalled_fuse.h"
#include "common/temporary_store.h"
#include "database.h"
#include "detach.h"
#include "disk.h"
#include "lib/continuum.h"
#include "lock_guard.h"
#include "log.h"
#include "loop.h"
#include "node.h"
#include "park.h"
#include "parked_offsets.h"
#include "record.h"
#include "temporary.h"

#define SUSPENDED	".suspended"	/* suffix of a mark: it was suspended before it was parked */
#define FILES		".files"	/* suffix: its temporary files, each a struct kept_file */
#define RUNNING		".running"	/* suffix of a mark: a worker is saving it, and found it running */
#define LOCKS		".locks"	/* suffix: its file locks; see lock_guard.h */
#define PINNED		".pinned"	/* suffix for boot_mark(): pin() has pinned it */
#define FETCHED		".fetched"	/* the same: park_gather() has taken it from its host */
#define FILES_MADE	".files-made"	/* the same: its FILES are back */
#define RETAIN_S	30		/* a user can stall the examination */
#define RESERVE_S	20		/* the server of protect_dir may be down */
#define UNRESERVED_MS	60000		/* after that, it is not asked for so long */
#define PATIENCE_MS	20000
#define BUSY_MS		120000		/* for a process that cannot be frozen, or a slow home */
#define GUARDS_MS	10000		/* for all guards to take their locks */
#define SHARERS_MS	10000		/* to find the processes that share an open file */
#define SERVERS_S	10		/* to find those of one user that listen */
#define REQUESTS_MS	2000		/* for the clients of a server to finish a request */
#define LOOK_MS		200
#define HOME_TRIES	5
#define SAVE_TRIES	3
#define WORKER_TRIES	10
#define PASSING_TRIES	8		/* within PATIENCE_MS, for an obstacle that may pass */
#define RESTORE_TRIES	3
#define RESTORE_TURN_MS	30000		/* for the restores of one user, while others wait */
#define RESTORE_PAUSE_S	10
#define RESTORE_GRACE_MS 120000		/* in which restores may still begin once the stop has */
#define MOUNT_LOOK_MS	2000
#define PAUSE_MAX_MS	(2 * 60000)	/* between the attempts for a job that stays saved */
#define SHARE_QUEUE_BYTES (16 << 20)
#define CANCEL_WAITS	12		/* of 10 s each, for all jobs together */
#define LEAVE_RATE	256		/* bytes a millisecond, on the slowest network */
#define SAVE_RATE	16384		/* the same on a slow disk */
#define SAVE_BASE_MS	60000		/* for a process of no size */
#define TURN_MAX_MS	(5 * 60000)	/* for one, while other users have not had their turns */
#define LEAVE_BASE_MS	2000		/* for a process of no size */
#define GATHER_MIN_MS	60000
#define GATHER_MAX_MS	(10 * 60000)
#define WAITS_MAX_MS	(15 * 60000)	/* in all; systemd forces a reboot after 30 minutes */
#define SAVES_EXTRA_MS	(10 * 60000)	/* beyond that, for checkpoints of any size */
#define INNER_DRAINS	10		/* inner jobs get this many times drain_seconds, */
#define INNER_MAX_S	600		/* but no more than this */
#define SPARE_PART	8		/* of the free space; see park_fairly() */
#define HOLDS_CLIENTS	"(older jobs of its user wait for it) "
#define NAME_ROOM	PROCESS_NAME_MAX
#define PATH_ROOM	(NAME_ROOM + 64)

static const struct config *configuration;
static pid_t worker, daemon_pid;
static bool awaits_inner;	/* the worker is that of park_await_inner_jobs() */
static bool lacks_memory;	/* in a worker: one of its restores does */
static bool needs_room;		/* the last worker has ended with PARK_NO_MEMORY */
static bool awaits_orphan;	/* the worker of an earlier daemon still runs */
static uint64_t waits_end;	/* from then on, the stop waits for no migration or checkpoint */
static uint64_t *restores_end;	/* shared with the worker, which then begins no more; or 0 */
static uint64_t turn_end;	/* in a worker: then its checkpoint is killed; or 0 */
static bool shuts_down;		/* a process that is not parked is lost */
static bool has_takers;		/* for the worker, which cannot ask */
static struct list tried;	/* the GPIDs that have had a turn to be parked */

bool park_is_busy(void)
{
	return worker > 0 || awaits_orphan;
}

/* The worker may have been killed for lack of memory before all had their turns. */
static void repeat_turns(void)
{
	static int tries = WORKER_TRIES;

	if (tried.count && tries-- > 0)
		tried.count = 0;
}

/* The jobs that are still saved after a start wait for a mount, a file or another repair. */
static struct {
	struct timer timer;
	struct pollfd mounts;	/* reports a change since the last attempt */
	uint64_t until, next, pause_ms;
} retry = { .pause_ms = RESTORE_PAUSE_S * 1000 };

static void consider_retry(struct timer *timer)
{
	uint64_t now = loop_now_ms();

	if (now < retry.next && now < retry.until && poll(&retry.mounts, 1, 0) <= 0)
		timer_set(timer, MOUNT_LOOK_MS);
	else
		park_restore_all(configuration);
}

/* Each attempt reads the whole image, so they become rarer. */
static void plan_retry(void)
{
	retry.next = loop_now_ms() + retry.pause_ms;
	retry.pause_ms += retry.pause_ms < PAUSE_MAX_MS ? RESTORE_PAUSE_S * 1000 : 0;
	retry.timer.expired = consider_retry;
	timer_set(&retry.timer, RESTORE_PAUSE_S * 1000);
}

void park_limit_restores(void)
{
	if (restores_end && !*restores_end)
		*restores_end = loop_now_ms() + RESTORE_GRACE_MS;
}

void park_end_restores(void)
{
	timer_cancel(&retry.timer);
}

void park_reaped(pid_t pid, int status)
{
	if (pid != worker)
		return;
	worker = 0;
	needs_room = WEXITSTATUS(status) == PARK_NO_MEMORY;
	if (needs_room || WEXITSTATUS(status) == PARK_STAYS_SAVED)
		plan_retry();
	else if (awaits_inner || (status && status != SIGALRM))
		repeat_turns();
	awaits_inner = false;
}

static char *image_path(__u64 gpid, const char *suffix, char path[PATH_ROOM])
{
	snprintf(path, PATH_ROOM, PARK_DIR "/%llu%s", process_number(configuration, gpid), suffix);
	return path;
}

/* Such a mark lasts only for one boot. */
static char *boot_mark(__u64 gpid, const char *suffix, char path[PATH_ROOM])
{
	snprintf(path, PATH_ROOM, RUN_DIR "/%llu%s", gpid, suffix);
	return path;
}

bool park_has_image(const struct config *config, __u64 gpid)
{
	char path[PATH_ROOM];

	configuration = config;
	return !access(image_path(gpid, "", path), F_OK);
}

static uint64_t disk_room(void)
{
	uint64_t room = disk_free_bytes() + disk_reserve_bytes();

	return room - room / SPARE_PART;
}

/* A worker outlives a daemon that is killed.  It finishes its process, and leaves the others. */
static bool is_orphan(void)
{
	return getppid() != daemon_pid;
}

/* Each worker has a shared lock.  Return its descriptor, or -errno. */
static int lock_images(int how)
{
	int fd, error;

	mkdir(PARK_DIR, 0700);
	fd = open(PARK_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd >= 0 && !flock(fd, how))
		return fd;
	error = -errno;
	close(fd);
	return error;
}

/* Fork the worker.  Return /dev/continuum in the worker, and -1 in the daemon. */
static int start_worker(void)
{
	sigset_t none;
	int device;

	daemon_pid = getpid();
	worker = fork();
	if (worker < 0) {
		log_error("cannot save or restore processes: %s", strerror(errno));
		repeat_turns();
	}
	if (worker)
		return -1;
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	prctl(PR_SET_NAME, "continuum-park");
	close_range(STDERR_FILENO + 1, ~0U, 0);
	lock_images(LOCK_SH);
	device = continuum_open();
	if (device < 0)
		_exit(1);
	return device;
}

static bool is_running(void *end)
{
	return !poll(end, 1, 0);
}

/* The job of @uid may have files on that user's FUSE mount, and the jobs of others wait. */
static int await_ctl(pid_t pid, uid_t uid)
{
	struct pollfd end = { .fd = (int)syscall(SYS_pidfd_open, pid, 0), .events = POLLIN };
	char report[CTM_REASON_MAX];
	bool is_late = false;
	int status;

	while (end.fd >= 0 && !poll(&end, 1, PATIENCE_MS)) {
		is_late = turn_end && loop_now_ms() >= turn_end;
		if (is_late)
			kill(pid, SIGKILL);
		stalled_fuse_end(uid, is_running, &end, report);
		if (report[0])
			log_warning("%s", report);
	}
	close(end.fd);
	if (waitpid(pid, &status, 0) != pid || !WIFEXITED(status))
		return is_late ? -ETIME : -EINTR;
	lacks_memory |= WEXITSTATUS(status) == PARK_NO_MEMORY;
	if (WEXITSTATUS(status) == PARK_NO_MEMORY || WEXITSTATUS(status) == PARK_STAYS_SAVED)
		return -EINPROGRESS;
	return status ? -EIO : 0;
}

static int first_ctl = -1;	/* continuumctl as it was at the daemon's start */

static bool find_ctl(const char *name, char path[PATH_MAX])
{
	memset(path, 0, PATH_MAX);
	if (readlink("/proc/self/exe", path, PATH_MAX - strlen(name) - 1) <= 0)
		return false;
	strcpy(strrchr(path, '/') + 1, name);
	return !access(path, X_OK);
}

/* Find the continuumctl that belongs to this program, in a build tree or an installation. */
static bool find_own_ctl(char path[PATH_MAX])
{
	return find_ctl("continuumctl", path) || find_ctl("../bin/continuumctl", path);
}

void park_init(void)
{
	void *shared = mmap(NULL, sizeof(*restores_end), PROT_READ | PROT_WRITE,
			    MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	char path[PATH_MAX];

	restores_end = shared == MAP_FAILED ? NULL : shared;
	if (find_own_ctl(path))
		first_ctl = open(path, O_PATH | O_CLOEXEC);
}

/* After an upgrade, only the replaced continuumctl is sure to work with the loaded module. */
static bool find_replaced_ctl(char path[PATH_MAX])
{
	char target[PATH_MAX] = "";

	snprintf(path, PATH_MAX, "/proc/%d/fd/%d", daemon_pid, first_ctl);
	return !is_orphan() && readlink(path, target, sizeof(target) - 1) > 0 &&
	       strstr(target, " (deleted)");
}

/*
 * Run continuumctl with @errors as its standard error.  Return 0, -EINTR if it was killed,
 * -ETIME if that was because of turn_end, -EINPROGRESS if a restore may succeed later, or -EIO.
 */
static int run_ctl(uid_t uid, int errors, const char *const *words)
{
	char path[PATH_MAX] = "", *const *arguments = (char *const *)words;
	bool found = find_replaced_ctl(path) || find_own_ctl(path);
	pid_t pid = fork();

	if (pid)
		return pid > 0 ? await_ctl(pid, uid) : -EIO;
	dup2(open("/dev/null", O_WRONLY | O_CLOEXEC), STDOUT_FILENO);
	dup2(errors, STDERR_FILENO);
	if (found)
		execv(path, arguments);
	execvp("continuumctl", arguments);
	log_error("continuumctl: %s", strerror(errno));
	_exit(127);
}

static bool sync_images(void)
{
	return !sync_directory(PARK_DIR);
}

/* ---- temporary files ---- */

static int store = -1;	/* the FILES of the process that is being saved or restored */

/* The owners of those processes, up to one with GPID 0.  The worker has no database. */
static struct owner *owners;

/* temporary_save() takes a file that is too large for this. */
static int copy_out(void *path)
{
	int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
	struct kept_file *copy = kept_file_save(fd), large;

	if (!copy)
		return kept_file_describe(fd, &large) ? 0 : -EINVAL;
	return write_full(store, copy, copy->size);
}

/* Without a reboot, the files are still there. */
static int copy_in(void *unused)
{
	char lost[PATH_MAX];

	(void)unused;
	return temporary_read(store, 0, -1, NULL, NULL, lost) ?: lost[0] ? -ENOENT : 0;
}

static const struct owner *owner_of(__u64 gpid)
{
	const struct owner *owner = owners;

	while (owner->gpid && owner->gpid != gpid)
		owner++;
	return owner->gpid ? owner : NULL;
}

/* Root may have started or restored a job of a user.  The store then belongs to that user. */
static int work_on_store(const struct owner *owner, int (*work)(void *data), void *data)
{
	static struct owner user;
	struct stat st;

	if (fstat(store, &st) || !st.st_uid)
		return temporary_as_owner(owner, store, work, data);
	user = (struct owner){ .uid = st.st_uid, .gid = st.st_gid };
	return temporary_as_owner(&user, store, work, data);
}

static int create_store(const struct ctm_info *p)
{
	struct ctm_entry entry;
	char path[PATH_ROOM];

	store = open(image_path(p->gpid, FILES, path), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (owner_of(p->gpid)->uid || !p->uid)
		return 0;
	return home_describe(-1, p->gpid, &entry) ?: fchown(store, entry.uid, entry.gid);
}

static void save_file(const struct ctm_info *p, const char *file)
{
	if ((store < 0 && create_store(p)) ||
	    work_on_store(owner_of(p->gpid), copy_out, (void *)file) || fsync(store))
		log_error("%s cannot be saved with its process", file);
}

static void save_files(int device, const struct ctm_info *p)
{
	char path[PATH_ROOM];

	unlink(image_path(p->gpid, FILES, path));
	unlink(boot_mark(p->gpid, FILES_MADE, path));
	reboot_kept_files(device, p, save_file);
	close(store);
	store = -1;
}

static bool make_files(const struct owner *owner)
{
	char name[NAME_ROOM], path[PATH_ROOM];
	bool made;

	process_name(configuration, owner->gpid, name);
	store = open(image_path(owner->gpid, FILES, path), O_RDONLY | O_CLOEXEC);
	made = store < 0 || !work_on_store(owner, copy_in, NULL);
	if (!made)
		log_error("process %s: its temporary files cannot be made again", name);
	close(store);
	store = -1;
	return made;
}

/* Another job may remove such a file between two attempts, and it must then stay removed. */
static void restore_files_once(const struct owner *owner)
{
	char mark[PATH_ROOM];

	if (access(boot_mark(owner->gpid, FILES_MADE, mark), F_OK) && make_files(owner))
		mknod(mark, S_IFREG | 0600, 0);
}

/* ---- at the stop ---- */

/* The processes that were found migrating away, and the time that they have for it. */
static struct {
	struct list seen;
	uint64_t until;
	bool any;
} leaving;

bool park_awaits_migration(void)
{
	uint64_t now = loop_now_ms();

	return leaving.any && now < leaving.until && now < waits_end;
}

static uint64_t progress_at;

static void note_count(size_t here)
{
	static size_t fewest = SIZE_MAX;

	if (here >= fewest)
		return;
	fewest = here;
	progress_at = loop_now_ms();
}

bool park_sees_progress(void)
{
	return loop_now_ms() < progress_at + PATIENCE_MS && loop_now_ms() < waits_end;
}

/* This node will be fenced, but no survivor may restart the process from an older checkpoint. */
static int reserve(int device, __u64 gpid, bool parked)
{
	static uint64_t hangs_until;
	struct ctm_entry entry;
	int status, error = home_describe(device, gpid, &entry);
	pid_t pid;

	if (error || !claim_is_needed(&entry))
		return error;
	if (loop_now_ms() < hangs_until)
		return -ETIMEDOUT;
	pid = fork();
	if (!pid) {
		alarm(RESERVE_S);
		_exit(-claim_as_home(configuration, &entry, parked));
	}
	if (pid < 0 || waitpid(pid, &status, 0) != pid)
		return -errno;
	if (WIFEXITED(status))
		return -WEXITSTATUS(status);
	hangs_until = loop_now_ms() + UNRESERVED_MS;
	return -ETIMEDOUT;
}

/* A shutdown keeps an image without a claim, because try_restore() makes one too. */
static bool may_keep(int device, __u64 gpid, char reason[CTM_REASON_MAX])
{
	int error = reserve(device, gpid, true);
	char name[NAME_ROOM];

	if (error == -ESTALE)
		strcpy(reason, "It has got another home");
	else if (error && !shuts_down)
		snprintf(reason, CTM_REASON_MAX, "protect_dir: %s", strerror(-error));
	else if (error)
		log_warning("process %s: protect_dir: %s; another node may restart it from an older checkpoint",
			    continuum_gpid_print(gpid, name), strerror(-error));
	return !error || (shuts_down && error != -ESTALE);
}

static uint64_t saved_bytes(__u64 gpid)
{
	struct stat image = { 0 }, files = { 0 };
	char path[PATH_ROOM];

	stat(image_path(gpid, "", path), &image);
	stat(image_path(gpid, FILES, path), &files);
	return (uint64_t)(image.st_blocks + files.st_blocks) * 512;
}

static bool fits(__u64 gpid, uint64_t room, char reason[CTM_REASON_MAX])
{
	if (saved_bytes(gpid) <= room)
		return true;
	strcpy(reason, "It needs more than its user's share of " STATE_DIR);
	return false;
}

/* Any user can stall the search.  An image that only root can restore is better than none. */
static bool list_files(__u64 gpid)
{
	int error = temporary_list_job(gpid);

	return !error || ((error == -ETIMEDOUT || error == -E2BIG) && shuts_down);
}

static int suspend_with(int device, __u64 gpid, uint32_t flags, char *reason)
{
	struct ctm_target arg = { .size = sizeof(arg), .flags = flags, .gpid = gpid };
	int error = ioctl(device, CTM_IOC_SUSPEND, &arg) ? -errno : 0;

	if (reason)
		snprintf(reason, CTM_REASON_MAX, "%.*s", CTM_REASON_MAX - 1, arg.reason);
	return error;
}

static void set_saving(int device, __u64 gpid, enum ctm_saving saving)
{
	struct ctm_home arg = { .op = CTM_HOME_SAVING, .gpid = gpid, .count = saving };

	rehome_call(device, &arg);
}

/*
 * Suspend the process, and cancel its migration for that.  On a slow network the cancellation takes
 * longer than a suspension waits, and the drain may then start another migration.
 */
static int suspend_here(int device, const struct ctm_info *p, char reason[CTM_REASON_MAX])
{
	static int waits = CANCEL_WAITS;
	struct ctm_info now;
	bool moving;
	int error;

	do {
		moving = !continuum_migrate_as(device, p->gpid, "", CTM_MIGRATE_CANCEL, NULL);
		error = suspend_with(device, p->gpid, CTM_TARGET_SAVING, reason);
		if (continuum_info(device, p->gpid, &now))
			return -ESRCH;
		if (now.host != p->host)
			return -EREMOTE;
	} while (error && (moving || now.state == CTM_STATE_MOVING) && waits-- > 0);
	return error;
}

/* A checkpoint command that is killed leaves files that can be as large as the process. */
static void remove_unfinished(__u64 gpid)
{
	char pattern[PATH_ROOM];
	glob_t found = { 0 };

	glob(image_path(gpid, UNFINISHED_INFIX "??????", pattern), 0, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc; i++)
		unlink(found.gl_pathv[i]);
	globfree(&found);
}

/* The image must not have the pin of pin(), but the process needs it whenever it runs. */
static void set_own_pin(int device, __u64 gpid, bool on)
{
	char path[PATH_ROOM];

	if (!access(boot_mark(gpid, PINNED, path), F_OK))
		continuum_set(device, gpid, CTM_SET_PIN, on, NULL);
}

static int resume_unsaved(int device, __u64 gpid, char *reason)
{
	set_own_pin(device, gpid, true);
	return continuum_resume(device, gpid, reason);
}

/*
 * Suspend the process and write its image.  @suspended is cleared if the process is found running.
 * Return 0, -EBUSY if another operation on it has not ended in time, -EINTR if the writer was
 * killed, -ETIME if it has taken too long, or -EIO.
 */
static int save_image(int device, const struct ctm_info *p, const char *name, bool *suspended,
		      char reason[CTM_REASON_MAX])
{
	char path[PATH_ROOM];
	struct ctm_info now;
	int error;

	unlink(image_path(p->gpid, "", path));
	unlink(image_path(p->gpid, SUSPENDED, path));
	if (continuum_info(device, p->gpid, &now))
		return -EIO;
	*suspended &= now.state == CTM_STATE_SUSPENDED;
	mknod(image_path(p->gpid, *suspended ? SUSPENDED : RUNNING, path), S_IFREG | 0600, 0);
	error = suspend_here(device, p, reason);
	if (error)
		return error == -ETIMEDOUT ? -EBUSY : -EIO;
	set_own_pin(device, p->gpid, false);
	save_files(device, p);
	parked_offsets_note(device, p);
	if (!list_files(p->gpid))
		return -EIO;
	error = run_ctl(p->uid, STDERR_FILENO, (const char *[]){ "continuumctl", "checkpoint", name,
			image_path(p->gpid, "", path), "--skip-temporary", NULL });
	if (error == -EINTR || error == -ETIME)
		remove_unfinished(p->gpid);
	if (error == -ETIME)
		strcpy(reason, "Its checkpoint takes too long");
	if (error || continuum_info(device, p->gpid, &now) || !now.pid)
		return error ?: -EIO;
	return 0;
}

/* The process may have been suspended at a bad moment, such as in the handshake of a connection. */
static int save_patiently(int device, const struct ctm_info *p, enum ctm_saving saving,
			  bool *suspended, char reason[CTM_REASON_MAX])
{
	uint64_t until = loop_now_ms() + PATIENCE_MS;
	char name[NAME_ROOM];
	int error;

	continuum_gpid_print(p->gpid, name);
	for (unsigned int tries = 1; ; tries++) {
		bool is_last = tries == PASSING_TRIES ||
			       (tries > 1 && (*suspended || loop_now_ms() >= until));

		set_saving(device, p->gpid, is_last ? CTM_SAVING_FINAL : saving);
		error = save_image(device, p, name, suspended, reason);
		if (error)
			set_saving(device, p->gpid, CTM_SAVING_BEGUN);
		if (error != -EIO || !shuts_down || is_last || loop_now_ms() >= waits_end || is_orphan() ||
		    (!*suspended && resume_unsaved(device, p->gpid, NULL)) || !reboot_can_save(device, p))
			return error;
		usleep(tries * LOOK_MS * 1000 / 4);
	}
}

static int move(int device, const struct ctm_info *p, const char *node, uint32_t flags,
		struct ctm_migrate *result)
{
	if (p->state == CTM_STATE_SUSPENDED && !(flags & CTM_MIGRATE_RESUME))
		flags |= CTM_MIGRATE_SUSPENDED;
	return continuum_migrate_as(device, p->gpid, node, flags | CTM_MIGRATE_STOP_AND_COPY, result);
}

static void migrate_patiently(__u64 gpid, uint64_t retries_end)
{
	int device = continuum_open();
	struct ctm_migrate result = { 0 };
	char name[NAME_ROOM];
	struct ctm_info now;

	for (int i = 1; ; i++, sleep(1)) {
		if (continuum_info(device, gpid, &now) || now.host != now.home || !now.pid ||
		    !move(device, &now, "any", 0, &result))
			return;
		if (i == HOME_TRIES || loop_now_ms() >= retries_end)
			break;
	}
	log_error("process %s cannot leave: %s", continuum_gpid_print(gpid, name), result.reason);
}

/* The drain is over.  park_all() waits for a migration that it finds under way. */
static void send_away(int device, __u64 gpid)
{
	uint64_t until = loop_now_ms() + PATIENCE_MS;
	static uint64_t retries_end;	/* of all processes together */
	struct ctm_info now;
	pid_t pid;

	retries_end = retries_end ?: until;
	pid = fork();
	if (!pid) {
		migrate_patiently(gpid, retries_end);
		_exit(0);
	}
	while (pid > 0 && !waitpid(pid, NULL, WNOHANG) && loop_now_ms() < until &&
	       !continuum_info(device, gpid, &now) && now.state != CTM_STATE_MOVING)
		usleep(LOOK_MS * 1000);
}

static bool is_listed(const struct list *list, __u64 gpid)
{
	for (size_t i = 0; i < list->count; i++)
		if (((__u64 *)list->items)[i] == gpid)
			return true;
	return false;
}

static void release_retained(int device, const struct ctm_info *p)
{
	char path[PATH_ROOM];
	bool pinned = !unlink(boot_mark(p->gpid, PINNED, path));
	bool fetched = p->host == p->home && !unlink(boot_mark(p->gpid, FETCHED, path));
	/* The drain has left it here, because it is pinned or could not come back. */
	bool spared = shuts_down && p->host == p->home && p->state == CTM_STATE_RUNNING &&
		      is_listed(&tried, p->gpid);

	if (!park_has_image(configuration, p->gpid) &&
	    (pinned ? !continuum_set(device, p->gpid, CTM_SET_PIN, 0, NULL) :
		      fetched || (spared && node_has_takers())))
		send_away(device, p->gpid);
}

static bool is_as_saved(int device, __u64 gpid)
{
	char name[NAME_ROOM];

	if (suspend_with(device, gpid, CTM_TARGET_IF_SAVED, NULL) != -ESTALE)
		return true;
	log_warning("process %s was resumed or signalled while it was saved",
		    continuum_gpid_print(gpid, name));
	return false;
}

/*
 * Return -ESTALE if the image lacks a signal or a resume, and the caller @may_repeat.  Otherwise
 * this fails only if the process was killed.  The module cannot hold a kill(2) for a member, but it
 * then keeps the process from ending with status 0.
 */
static int end_saved(int device, __u64 gpid, bool may_repeat)
{
	struct ctm_home park = { .op = CTM_HOME_PARK, .gpid = gpid };
	char name[NAME_ROOM], path[PATH_ROOM];
	bool has_locks;
	int error;

	set_saving(device, gpid, CTM_SAVING_FINAL);
	if (!is_as_saved(device, gpid) && may_repeat)
		return -ESTALE;
	has_locks = lock_guard_start(image_path(gpid, LOCKS, path), owner_of(gpid));
	if (has_locks)
		sync_images();
	park.count = may_repeat && !has_locks;	/* another image would lack the locks */
	error = rehome_call(device, &park);
	if (error && has_locks) {
		log_error("process %s was resumed without its locks, and is killed",
			  continuum_gpid_print(gpid, name));
		continuum_destroy(device, gpid, NULL);
		lock_guard_end(path);
	}
	return error;
}

/* Return 0, -EBUSY as save_image() does, or -EIO. */
static int park_one(int device, const struct ctm_info *p, uint64_t room)
{
	char name[NAME_ROOM], path[PATH_ROOM], reason[CTM_REASON_MAX] = "";
	bool suspended = access(image_path(p->gpid, RUNNING, path), F_OK), saved = false;
	int error = -ESTALE;
	struct ctm_info now;

	if (is_orphan() || (!continuum_info(device, p->gpid, &now) && now.host != p->host))
		return -EIO;
	continuum_gpid_print(p->gpid, name);
	for (int tries = SAVE_TRIES; tries-- && (error == -ESTALE || error == -EINTR); ) {
		error = save_patiently(device, p, tries ? CTM_SAVING_BEGUN : CTM_SAVING_FINAL,
				       &suspended, reason);
		if (error)
			continue;
		saved = true;
		error = fits(p->gpid, room, reason) && may_keep(device, p->gpid, reason) ?
			end_saved(device, p->gpid, tries) : -EIO;
	}
	unlink(image_path(p->gpid, RUNNING, path));
	if (!error) {
		parked_offsets_commit();
		log_info("process %s is saved to disk; the next start restores it", name);
		return 0;
	}
	log_error("process %s cannot be saved to disk%s%s", name, reason[0] ? ": " : "", reason);
	unlink(image_path(p->gpid, "", path));
	unlink(image_path(p->gpid, SUSPENDED, path));
	unlink(image_path(p->gpid, FILES, path));
	sync_images();
	if (saved)
		reserve(device, p->gpid, false);
	set_saving(device, p->gpid, CTM_SAVING_BEGUN);
	if (!suspended)
		resume_unsaved(device, p->gpid, reason);
	set_saving(device, p->gpid, CTM_SAVING_NONE);
	return error == -EBUSY ? error : -EIO;
}

static bool is_detached(__u64 gpid, struct owner *owner)
{
	return database_find_owner(gpid, owner) && owner->detached;
}

/* A checkpoint has one process of a family, and cannot bring a child back under its GPID. */
static bool can_be_parked(const struct list *list, const struct ctm_info *p, uint32_t node,
			  struct owner *owner)
{
	const struct ctm_info *other = list->items;

	if (p->home != node || !p->pid)
		return false;
	for (size_t i = 0; i < list->count; i++)
		if (other[i].family == p->family && other[i].gpid != p->family)
			return false;
	return is_detached(p->gpid, owner);
}

static bool is_unpinned(int device, __u64 gpid)
{
	struct ctm_entry entry;

	return !home_describe(device, gpid, &entry) && !(entry.flags & CTM_ADOPT_PIN);
}

/* Keep the drain from taking the process, until release_retained(). */
static void pin(int device, const struct ctm_info *p)
{
	char path[PATH_ROOM];

	if (is_unpinned(device, p->gpid) &&
	    !mknod(boot_mark(p->gpid, PINNED, path), S_IFREG | 0600, 0))
		continuum_set(device, p->gpid, CTM_SET_PIN, 1, NULL);
}

static void retain_one(int device, const struct ctm_info *p)
{
	if (reboot_losses(device, p, NULL) && reboot_can_save(device, p))
		pin(device, p);
}

typedef bool choose_fn(const struct list *list, const struct ctm_info *p, uint32_t node);
typedef void work_fn(int device, const struct list *chosen, uint32_t node);

/* The daemon chooses processes, because it has the database.  A worker then gets them, if any. */
static void work_on(uint32_t node, choose_fn *choose, work_fn *work)
{
	struct list all = { 0 }, chosen = { 0 };
	struct ctm_info *p, *copy;
	int device;

	if (node_processes(&all))
		return;
	p = all.items;
	for (size_t i = 0; i < all.count; i++)
		if (choose(&all, &p[i], node) && (copy = list_grow(&chosen, sizeof(*copy))))
			*copy = p[i];
	if (chosen.count && (device = start_worker()) >= 0) {
		work(device, &chosen, node);
		while (wait(NULL) > 0)
			;
		_exit(0);
	}
	free(chosen.items);
	free(all.items);
}

static bool may_stay(const struct list *list, const struct ctm_info *p, uint32_t node)
{
	static struct owner owner;

	return p->host == node && can_be_parked(list, p, node, &owner) &&
	       !park_obstacle(p->gpid, p->rss);
}

/* Each user's processes get a child of their own, so that no user takes the time of another. */
static void fork_for_users(const struct list *chosen, unsigned int seconds,
			   void (*work)(int device, const struct ctm_info *p),
			   void (*then)(int device, const struct ctm_info *p))
{
	const struct ctm_info *p = chosen->items;
	size_t first;
	int device;

	for (size_t i = 0; i < chosen->count; i++) {
		for (first = 0; p[first].uid != p[i].uid; first++)
			;
		if (first < i || fork())
			continue;
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		alarm(seconds);
		device = continuum_open();
		for (; work; work = then, then = NULL)
			for (i = first; i < chosen->count; i++)
				if (p[i].uid == p[first].uid)
					work(device, &p[i]);
		_exit(0);
	}
	alarm(seconds);		/* a child may be unkillable */
}

static void retain_all(int device, const struct list *chosen, uint32_t node)
{
	(void)device, (void)node;
	fork_for_users(chosen, RETAIN_S, retain_one, NULL);
}

void park_retain(const struct config *config)
{
	configuration = config;
	if (node_has_takers())
		work_on(node_id(config), may_stay, retain_all);
}

/* Return the flags with which the next attempt may succeed, after one that has failed. */
static uint32_t insist(int device, const struct ctm_info *p, uint32_t flags, int error,
		       const char *reason)
{
	char name[NAME_ROOM];

	/* An older kernel is a smaller risk than the loss of the job or of its lock. */
	if (error == -EXDEV && shuts_down &&
	    (flags & CTM_MIGRATE_FETCH ? reboot_loses_lock(device, p) :
					 p->host == node_id(configuration) || !has_takers))
		return flags | CTM_MIGRATE_FORCE;
	/* A call on a closed descriptor then restarts as after SIGSTOP, but the job lives. */
	if (error != -EOPNOTSUPP || p->state == CTM_STATE_SUSPENDED || flags & CTM_MIGRATE_RESUME ||
	    continuum_suspend(device, p->gpid, NULL))
		return flags;
	log_warning("process %s is suspended for another try: %s",
		    continuum_gpid_print(p->gpid, name), reason);
	return flags | CTM_MIGRATE_RESUME;
}

/*
 * A node runs only so many migrations at once. A home must also stay up for a process that its
 * host is sending already, whereas park_all() waits for a guest that is leaving.
 */
static bool is_worth_waiting_for(const struct ctm_info *p, int error)
{
	/* A slow home misses the deadlines of a migration, and the guest would be lost. */
	if (error == -ETIMEDOUT)
		return shuts_down && p->host == node_id(configuration);
	return error == -EBUSY &&
	       (p->state != CTM_STATE_MOVING || p->home == node_id(configuration));
}

/* The home refuses until it has heard that the host accepts nothing, and both nodes may ask. */
static void send_home(int device, __u64 gpid, uint32_t flags, uint64_t busy_until)
{
	struct ctm_migrate result = { 0 };
	char name[NAME_ROOM];
	struct ctm_info info;
	int error;

	for (int i = 0; i < HOME_TRIES; i++, sleep(1)) {
		if (continuum_info(device, gpid, &info) || info.host == info.home ||
		    info.state == CTM_STATE_ENDED)
			return;
		error = move(device, &info, "home", flags, &result);
		if (!error)
			return;
		if (is_worth_waiting_for(&info, error) &&
		    loop_now_ms() < busy_until + (error == -ETIMEDOUT ? BUSY_MS : 0))
			i--;
		flags = insist(device, &info, flags, error, result.reason);
	}
	/* The drain has left out a guest that is pinned or suspended. */
	if (shuts_down && info.host == node_id(configuration) && error != -EBUSY &&
	    !move(device, &info, "any", flags & ~CTM_MIGRATE_FORCE, &(struct ctm_migrate){ 0 }))
		return;
	if (flags & CTM_MIGRATE_RESUME)
		continuum_resume(device, gpid, NULL);
	log_error("process %s cannot go to its home: %s", continuum_gpid_print(gpid, name),
		  result.reason);
}

static bool is_guest(const struct list *list, const struct ctm_info *p, uint32_t node)
{
	(void)list;
	/* A guest also waits if its home has no room for it. Another node may have. */
	return p->host == node && p->home != node && p->pid &&
	       (p->state != CTM_STATE_WAITING || node_is_alive(p->home));
}

static bool is_guest_or_own(const struct list *list, const struct ctm_info *p, uint32_t node)
{
	static struct owner owner;

	return is_guest(list, p, node) ||
	       (p->host != node && can_be_parked(list, p, node, &owner) &&
		!park_obstacle(p->gpid, p->rss));
}

/* A user can stall the migrations, so their size sets a deadline. */
static uint64_t leaving_deadline(const struct list *list, uid_t uid)
{
	const struct ctm_info *p = list->items;
	uint64_t ms = GATHER_MIN_MS;

	for (size_t i = 0; i < list->count; i++)
		ms += p[i].uid == uid ? LEAVE_BASE_MS + p[i].rss / LEAVE_RATE : 0;
	return loop_now_ms() + (ms < GATHER_MAX_MS ? ms : GATHER_MAX_MS);
}

static bool has_takers_now;	/* has_takers, in a later round */
static uint64_t gather_room;	/* the same: what the disk can take */
static struct list modest_users;	/* the uids of those whose processes all fit into their share */
static bool parked_since_gathering;
static bool fetches_sharers;	/* see parked_offsets.h */

/*
 * A lock or a listening socket ends with this node's kernel, and a checkpoint keeps it. Only a lock
 * is worth the risk that the job can neither be saved nor leave again.
 */
static bool must_fetch(int device, const struct ctm_info *p)
{
	if (fetches_sharers && parked_offsets_match(device, p) && !reboot_losses(device, p, NULL))
		return true;
	return shuts_down && reboot_needs_saving(device, p) &&
	       (has_takers_now || reboot_loses_lock(device, p));
}

static void send_all_home(int device, const struct list *chosen, uint32_t node)
{
	const uint64_t left = rest_of(waits_end, loop_now_ms());
	const struct ctm_info *p = chosen->items;
	char path[PATH_ROOM];

	/* Migrations that are under way go on. */
	alarm((unsigned int)(left < GATHER_MAX_MS ? left : GATHER_MAX_MS) / 1000 + 1);
	for (size_t i = 0; i < chosen->count; i++) {
		bool own = p[i].home == node;
		bool fetch = own && must_fetch(device, &p[i]);

		if (own && !fetch && (has_takers || reboot_losses(device, &p[i], NULL)))
			continue;
		/* One that comes and cannot be saved ends here, while its host might stay up. */
		if (own && p[i].rss > gather_room && !is_listed(&modest_users, p[i].uid))
			continue;
		gather_room = rest_of(gather_room, own ? p[i].rss : 0);
		if (fork())
			continue;
		if (fetch)
			mknod(boot_mark(p[i].gpid, FETCHED, path), S_IFREG | 0600, 0);
		send_home(continuum_open(), p[i].gpid, fetch ? CTM_MIGRATE_FETCH : 0,
			  leaving_deadline(chosen, p[i].uid));
		_exit(0);
	}
}

/* Return true the first time for each @gpid, so that the stop comes to an end. */
static bool is_new(struct list *seen, __u64 gpid)
{
	__u64 *item = is_listed(seen, gpid) ? NULL : list_grow(seen, sizeof(*item));

	if (item)
		*item = gpid;
	return item;
}

/* These get their share in park_fairly(), whatever the processes of others claim to need. */
static void find_modest_users(const struct list *all, uint32_t node)
{
	const struct ctm_info *p = all->items;
	struct list users = { 0 };
	uint64_t share, bytes;

	for (size_t i = 0; i < all->count; i++)
		if (p[i].home == node && p[i].state != CTM_STATE_ENDED)
			is_new(&users, p[i].uid);
	share = disk_room() / (users.count + 1);
	modest_users.count = 0;
	for (const __u64 *uid = users.items; uid < (__u64 *)users.items + users.count; uid++) {
		bytes = 0;
		for (size_t i = 0; i < all->count; i++)
			bytes += p[i].home == node && p[i].uid == *uid ? p[i].rss : 0;
		if (bytes < share)
			is_new(&modest_users, *uid);
	}
	free(users.items);
}

/* The processes that are here already need the disk first. */
static uint64_t room_beside_own(uint32_t node)
{
	uint64_t room = disk_room();
	struct list all = { 0 };

	node_processes(&all);
	for (const struct ctm_info *p = all.items; p < (struct ctm_info *)all.items + all.count; p++)
		if (may_stay(&all, p, node))
			room = rest_of(room, p->rss);
	find_modest_users(&all, node);
	free(all.items);
	return room;
}

/*
 * Guests that are still here have nowhere else to go.  If no node accepts processes, the hosts of
 * this node's processes are about to stop too, and could not send them to a home that is down.
 */
void park_gather(const struct config *config, bool shutdown)
{
	configuration = config;
	shuts_down = shutdown;
	tried.count = 0;
	has_takers = node_has_takers();
	has_takers_now = has_takers;
	gather_room = room_beside_own(node_id(config));
	waits_end = loop_now_ms() + WAITS_MAX_MS;
	work_on(node_id(config), has_takers && !shutdown ? is_guest : is_guest_or_own, send_all_home);
}

/* One that could not be saved and has left again would get no further turn. */
static bool is_own(const struct list *list, const struct ctm_info *p, uint32_t node)
{
	return p->home == node && is_guest_or_own(list, p, node) &&
	       !(has_takers && is_listed(&tried, p->gpid));
}

/* park_gather() could not send this guest home, because it was on its way to another node. */
static bool is_stranded(const struct list *list, const struct ctm_info *p, uint32_t node)
{
	static struct list stranded;

	return is_guest(list, p, node) && is_listed(&leaving.seen, p->gpid) &&
	       is_new(&stranded, p->gpid);
}

bool park_gather_more(void)
{
	if (loop_now_ms() >= waits_end)
		return false;
	work_on(node_id(configuration), is_stranded, send_all_home);
	if (park_is_busy() || !parked_since_gathering)
		return park_is_busy();
	/* A process that cannot be saved must be able to leave again. */
	has_takers_now = has_takers && node_has_takers();
	fetches_sharers = has_takers_now && parked_offsets_any();
	if (has_takers && !fetches_sharers && !shuts_down)
		return false;
	parked_since_gathering = false;
	gather_room = disk_room();
	work_on(node_id(configuration), is_own, send_all_home);
	return park_is_busy();
}

static unsigned int inner_seconds(void)
{
	return (unsigned int)MIN(MIN(configuration->drain_seconds * (uint64_t)INNER_DRAINS, INNER_MAX_S),
				 rest_of(waits_end, loop_now_ms()) / 1000 + 1);
}

static void pin_outer_job(int device, const struct ctm_info *p)
{
	char name[NAME_ROOM];

	if (!reboot_awaits_job(device, p))
		return;
	pin(device, p);
	log_info("waiting up to %u s for the jobs that process %s has started", inner_seconds(),
		 continuum_gpid_print(p->gpid, name));
}

/* The daemon starts no more jobs for it, so it stops at its next start. */
static void await_outer_job(int device, const struct ctm_info *p)
{
	while (reboot_awaits_job(device, p))
		sleep(1);
}

static void await_inner_jobs(int device, const struct list *chosen, uint32_t node)
{
	(void)device, (void)node;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	fork_for_users(chosen, inner_seconds(), pin_outer_job, await_outer_job);
}

/* The inner jobs may also have ended since a process had its turn. */
bool park_await_inner_jobs(void)
{
	static bool done;

	if (done || !shuts_down || loop_now_ms() >= waits_end)
		return false;
	done = true;
	work_on(node_id(configuration), may_stay, await_inner_jobs);
	awaits_inner = worker > 0;
	return awaits_inner;
}

bool park_awaits_inner_jobs(void)
{
	return awaits_inner;
}

void park_hurry(void)
{
	if (awaits_inner)
		kill(worker, SIGKILL);
}

/* A client may have its socket already, so a server is saved last and restored first. */
static bool is_server(int device, __u64 gpid)
{
	struct ctm_entry entry;

	return !home_describe(device, gpid, &entry) && entry.state & CTM_ENTRY_SERVES;
}

/* One for each process.  That of a user's first process has the user's sums. */
struct turn {
	struct turn *user;
	uint64_t bytes, ms;
	uint64_t busy_at;	/* when its last attempt found it busy, or 0 */
	uint64_t first_at;	/* when its first attempt began */
	bool due, is_server;
};

/* A user can make each attempt slow, so the user who has taken the least time comes next. */
static struct turn *next_turn(struct turn *turns, size_t count)
{
	struct turn *next = NULL;

	for (struct turn *t = turns; t < turns + count; t++)
		if (t->due && (!next || t->user->ms < next->user->ms ||
			       (t->user->ms == next->user->ms && t->is_server < next->is_server)))
			next = t;
	if (next)
		next->due = false;
	return next;
}

/*
 * A user can make a checkpoint last for ever.  It gets the time for its size, but lasts until
 * @at_least.  That is 0 for a first turn, which is kept short.
 */
static bool take_turn(int device, struct turn *t, const struct ctm_info *p, uint64_t room,
		      uint64_t at_least)
{
	uint64_t began = loop_now_ms(), ms = SAVE_BASE_MS + p->rss / SAVE_RATE;
	int error;

	turn_end = at_least ? MAX(began + ms, at_least) : began + MIN(ms, TURN_MAX_MS);
	error = park_one(device, p, room);
	turn_end = 0;
	t->first_at = t->first_at ?: began;
	t->busy_at = error == -EBUSY ? loop_now_ms() : 0;
	t->user->ms += loop_now_ms() - began;
	t->user->bytes += saved_bytes(p->gpid);
	return !error;
}

/*
 * A large checkpoint takes minutes, and so can the job's own fsync(2). Its user can stall both, so
 * the job's size sets a deadline.
 */
static bool repeat_busy(struct turn *turns, const struct list *list)
{
	const struct ctm_info *p = list->items;
	bool any = false;

	for (size_t i = 0; i < list->count; i++)
		any |= turns[i].due = turns[i].busy_at && turns[i].busy_at < waits_end &&
				      turns[i].busy_at - turns[i].first_at <
				      (shuts_down ? BUSY_MS : 0) + p[i].rss / LEAVE_RATE;
	return any;
}

/*
 * First each user gets an equal share of the free space.  One more share is for the dump, which is
 * larger than the image.  The processes that do not fit then get the rest, except for an eighth:
 * the temporary files of all users are saved later.
 */
static void park_fairly(int device, const struct list *list, bool *chosen)
{
	struct turn *turns = calloc(list->count, sizeof(*turns)), *t;
	const struct ctm_info *p = list->items;
	uint64_t all = disk_free_bytes(), room;
	unsigned int users = 0;
	size_t first;

	if (!turns)
		return;
	for (size_t i = 0; i < list->count; i++) {
		for (first = 0; first < i && !(chosen[first] && p[first].uid == p[i].uid); first++)
			;
		turns[i] = (struct turn){
			.user = &turns[first], .due = chosen[i],
			.is_server = chosen[i] && is_server(device, p[i].gpid),
		};
		users += chosen[i] && first == i;
	}
	while (users > 1 && (t = next_turn(turns, list->count))) {
		room = rest_of(all / (users + 1), t->user->bytes);
		if (p[t - turns].rss < room)
			chosen[t - turns] = !take_turn(device, t, &p[t - turns], room, 0);
	}
	for (size_t i = 0; i < list->count; i++)
		turns[i].due = chosen[i];
	do {
		while ((t = next_turn(turns, list->count)))
			take_turn(device, t, &p[t - turns],
				  users > 1 ? rest_of(disk_free_bytes(), all / SPARE_PART) : UINT64_MAX,
				  waits_end + SAVES_EXTRA_MS);
	} while (repeat_busy(turns, list));
	free(turns);
}

const char *park_obstacle(__u64 gpid, uint64_t bytes)
{
	static struct owner owner;

	if (!is_detached(gpid, &owner))
		return "continuumd has no record of its start, and cannot save it to disk";
	return bytes > disk_room() ? STATE_DIR " may have no room to save it" : NULL;
}

/* Is the process migrating, and in time?  Its user can stall it, so its size sets a deadline. */
static bool note_leaving(const struct ctm_info *p)
{
	uint64_t now = loop_now_ms();
	char name[NAME_ROOM];

	if (p->state != CTM_STATE_MOVING)
		return false;
	leaving.any = true;
	if (is_new(&leaving.seen, p->gpid)) {
		leaving.until = now + rest_of(leaving.until, now) + p->rss / LEAVE_RATE;
		log_info("waiting for the migration of process %s",
			 continuum_gpid_print(p->gpid, name));
	}
	return park_awaits_migration();
}

/* The drain may have taken the process just before its turn, so a migration earns another one. */
static bool has_turn(__u64 gpid)
{
	static struct list tried_again;
	bool is_first = is_new(&tried, gpid);

	return is_listed(&leaving.seen, gpid) ? is_new(&tried_again, gpid) : is_first;
}

/* The drain must not part them.  A user can stall the examination, so a child does it. */
static void pin_sharers(int device, const struct list *list, const bool *chosen)
{
	const uint64_t until = loop_now_ms() + SHARERS_MS;
	const struct ctm_info *p = list->items;
	pid_t pid = fork();

	for (size_t i = 0; !pid && i < list->count; i++)
		if (chosen[i] && parked_offsets_may_share(device, &p[i]))
			pin(device, &p[i]);
	if (!pid)
		_exit(0);
	if (pid > 0 && !loop_await_child(pid, until))
		kill(pid, SIGKILL);
}

static void note_server(int device, const struct ctm_info *p)
{
	rehome_call(device, &(struct ctm_home){
		.op = CTM_HOME_SERVES, .gpid = p->gpid, .count = reboot_serves(device, p),
	});
}

static _Noreturn void note_servers(const struct list *list, const bool *chosen)
{
	struct list copies = { 0 };
	struct ctm_info *copy;

	for (size_t i = 0; i < list->count; i++)
		if (chosen[i] && (copy = list_grow(&copies, sizeof(*copy))))
			*copy = ((struct ctm_info *)list->items)[i];
	fork_for_users(&copies, SERVERS_S, note_server, NULL);
	while (wait(NULL) > 0)
		;
	_exit(0);
}

/* From now on, other processes get no new sockets.  So they find no server gone. */
static void hold_clients(int device, const struct list *list, const bool *chosen)
{
	const struct ctm_info *p = list->items;
	pid_t pid = fork();
	bool any = false;

	if (!pid)
		note_servers(list, chosen);
	if (pid > 0)
		waitpid(pid, NULL, 0);
	for (size_t i = 0; i < list->count; i++)
		if (chosen[i] && is_server(device, p[i].gpid)) {
			set_saving(device, p[i].gpid, CTM_SAVING_BEGUN);
			any = true;
		}
	if (any)
		usleep(REQUESTS_MS * 1000);
}

bool park_all(const struct config *config, bool shutdown)
{
	uint32_t node = node_id(config);
	struct list list = { 0 };
	const struct ctm_info *p;
	bool *chosen, moving = false;
	size_t count = 0, here = 0;
	int device, lock;

	configuration = config;
	shuts_down = shutdown;
	leaving.any = false;
	record_save();		/* if it fails, an earlier entry and the image are enough */
	if (node_processes(&list))
		return true;
	p = list.items;
	chosen = calloc(list.count + 1, sizeof(*chosen));
	owners = calloc(list.count + 1, sizeof(*owners));
	for (size_t i = 0; chosen && owners && i < list.count; i++) {
		count += chosen[i] = p[i].host == node && !note_leaving(&p[i]) &&
				     can_be_parked(&list, &p[i], node, &owners[count]) &&
				     has_turn(p[i].gpid);
		moving |= p[i].home == node && p[i].state == CTM_STATE_MOVING;
		here += p[i].host == node && p[i].pid;
	}
	note_count(here);
	parked_since_gathering |= count;
	if (count)
		parked_offsets_init();
	if (count && (device = start_worker()) >= 0) {
		for (size_t i = 0; i < list.count; i++)
			chosen[i] = chosen[i] && (shutdown || !reboot_losses(device, &p[i], NULL));
		if (count > 1)
			pin_sharers(device, &list, chosen);
		if (shutdown)
			hold_clients(device, &list, chosen);
		lock = open(PARKING_LOCK, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
		flock(lock, LOCK_EX);
		park_fairly(device, &list, chosen);
		close(lock);	/* the children of send_away() outlive this worker */
		for (size_t i = 0; i < list.count; i++)
			release_retained(device, &p[i]);
		_exit(0);
	}
	free(owners);
	free(chosen);
	free(list.items);
	return count || moving;
}

/* ---- at the start ---- */

void park_guard_locks(const struct config *config, bool with_files)
{
	char image[PATH_ROOM], why[LOCK_GUARD_WHY_MAX];
	int lock = lock_images(LOCK_EX | LOCK_NB);
	glob_t lists = { 0 };
	int64_t until;

	configuration = config;
	if (with_files)
		temporary_restore_files();
	glob(PARK_DIR "/*" LOCKS, 0, NULL, &lists);
	for (size_t i = 0; i < lists.gl_pathc; i++) {
		const char *list = lists.gl_pathv[i];

		snprintf(image, sizeof(image), "%.*s", (int)(strlen(list) - strlen(LOCKS)), list);
		/* A worker of an earlier daemon moves the image away while it restores it. */
		if (!access(image, F_OK))
			lock_guard_resume(list, with_files ? make_files : NULL);
		else if (lock >= 0)
			lock_guard_end(list);
	}
	close(lock);
	until = monotonic_ms() + GUARDS_MS;
	for (size_t i = 0; i < lists.gl_pathc; i++)
		lock_guard_check(lists.gl_pathv[i], until, why);
	globfree(&lists);
}

static bool is_parked(int device, __u64 gpid, struct ctm_info *info)
{
	return !continuum_info(device, gpid, info) && reboot_is_parked(info);
}

/* Let the restorer have the locks.  Return 0, or an error of lock_guard_check(). */
static int offer_locks(int device, __u64 gpid, char why[LOCK_GUARD_WHY_MAX])
{
	char path[PATH_ROOM];
	int guard = lock_guard_check(image_path(gpid, LOCKS, path), monotonic_ms() + PATIENCE_MS, why);
	struct ctm_home arg = { .op = CTM_HOME_GUARD, .gpid = gpid, .count = (__u32)guard };

	return guard > 0 ? rehome_call(device, &arg) : guard;
}

/* Return the result of run_ctl().  The messages of the restore go to the log. */
static int run_restore(uid_t uid, const char *image, bool suspended, char why[LOCK_GUARD_WHY_MAX])
{
	int messages = memfd_create("messages", MFD_CLOEXEC);
	/* The process has not run since, so what its logs have gained is the output of others. */
	int error = run_ctl(uid, messages, (const char *[]){ "continuumctl", "restore", "-d", image,
			    "--keep-output", suspended ? "--suspended" : NULL, NULL });
	off_t size = lseek(messages, 0, SEEK_END);

	if (size > 0 && !lseek(messages, 0, SEEK_SET))
		copy_full(STDERR_FILENO, messages, (uint64_t)size);
	if (error == -EINPROGRESS)
		reboot_restore_cause(messages, image, why, LOCK_GUARD_WHY_MAX);
	close(messages);
	return error;
}

/* Return 0, -ESTALE if no attempt can succeed, or another error.  @why may have the cause. */
static int try_restore(int device, __u64 gpid, const char *image, bool suspended,
		       char why[LOCK_GUARD_WHY_MAX])
{
	struct ctm_info info;
	int error;

	if (!is_parked(device, gpid, &info)) {
		strcpy(why, "it is not on record as saved");
		return -ESTALE;
	}
	error = reserve(device, gpid, true);
	if (error == -ESTALE || error == -ENOENT) {
		strcpy(why, "another node has taken it over");
		return -ESTALE;
	}
	if (error) {
		snprintf(why, LOCK_GUARD_WHY_MAX, "protect_dir: %s", strerror(-error));
		return -EINPROGRESS;
	}
	if (owner_of(gpid))
		restore_files_once(owner_of(gpid));
	if (temporary_were_lost(gpid)) {
		strcpy(why, "the reboot has removed one of its temporary files");
		return -ESTALE;
	}
	error = offer_locks(device, gpid, why);
	if (error)
		return error == -EBUSY ? -ESTALE : error;
	record_load_journal(device, gpid);
	return run_restore(info.uid, image, suspended, why);
}

/* "ps" shows the cause to the user, who cannot read the log. */
static void report_stalled(int device, __u64 gpid, const char *why)
{
	char text[CTM_PROBLEM_MAX] = "";
	struct ctm_home arg = { .op = CTM_HOME_STALLED, .gpid = gpid, .entries = (uintptr_t)text };

	snprintf(text, sizeof(text), "%s", is_server(device, gpid) ? HOLDS_CLIENTS : "");
	strncat(text, why, sizeof(text) - 1 - strlen(text));
	rehome_call(device, &arg);
}

/* The checkpoint stays root's: it may have the memory of a member that its user may not trace. */
void park_tell_kept(const struct config *config, __u64 gpid, const char *why)
{
	char name[NAME_ROOM], kept[PATH_ROOM];

	reboot_kept_path(process_name(config, gpid, name), kept, sizeof(kept));
	if (access(kept, F_OK))
		return;
	log_error("process %s is not restored%s%s.  Its checkpoint is kept: continuumctl restore -d --keep-output %s",
		  name, why[0] ? ", because " : "", why, kept);
}

static void give_up(int device, __u64 gpid, const char *why)
{
	park_tell_kept(configuration, gpid, why);
	record_act(device, CTM_HOME_GIVE_UP, gpid);
}

/*
 * If it fails and the image is still in PARK_DIR, the process has not run.  Return true if it waits
 * for a repair.
 */
static bool restore_one(const struct config *config, int device, __u64 gpid, bool last_try)
{
	char name[NAME_ROOM], path[PATH_ROOM], kept[PATH_ROOM];
	bool suspended = !unlink(image_path(gpid, SUSPENDED, path)), again, waits, is_down;
	char why[LOCK_GUARD_WHY_MAX];
	struct ctm_info info;
	int error;

	reboot_kept_path(process_name(config, gpid, name), kept, sizeof(kept));
	if (rename(image_path(gpid, "", path), kept) || !sync_images()) {
		log_error("process %s stays saved in %s: %s", name, path, strerror(errno));
		return false;
	}
	error = try_restore(device, gpid, kept, suspended, why);
	/* The command can fail after it has started the process. */
	if (!error || (error != -ESTALE && !continuum_info(device, gpid, &info) && info.pid)) {
		unlink(kept);
		log_info("process %s is restored", name);
		return false;
	}
	waits = error == -EINPROGRESS && loop_now_ms() < retry.until;
	/* A restore needs the daemon.  The next one tries again. */
	again = error != -ESTALE && (waits || is_orphan() || !last_try);
	is_down = continuum_info(device, gpid, &info) == -ENETDOWN;
	if ((is_down || (again && is_parked(device, gpid, &info))) && !rename(kept, path)) {
		if (suspended)
			close(open(image_path(gpid, SUSPENDED, path), O_WRONLY | O_CREAT, 0600));
		sync_images();
		if (waits)
			report_stalled(device, gpid, why);
		log_warning("process %s stays saved %s%s%s", name, !waits ? "for another attempt" :
			    "until it can be restored (continuumctl recover gives it up)",
			    why[0] ? ": " : "", why);
		return waits;
	}
	give_up(device, gpid, why);
	return false;
}

/* Remove what was saved together with an image that has left PARK_DIR. */
static void remove_companions(__u64 gpid)
{
	char path[PATH_ROOM];

	temporary_unpark(gpid);
	unlink(boot_mark(gpid, FILES_MADE, path));
	unlink(image_path(gpid, RUNNING, path));
	unlink(image_path(gpid, FILES, path));
	lock_guard_end(image_path(gpid, LOCKS, path));
}

/* A worker that is killed may have taken an image away without restoring it. */
static void give_up_stranded(void)
{
	int device = continuum_open();
	struct list all = { 0 };
	struct ctm_entry entry;

	node_processes(&all);
	for (const struct ctm_info *p = all.items; p < (struct ctm_info *)all.items + all.count; p++)
		if (p->state == CTM_STATE_SUSPENDED && !home_describe(device, p->gpid, &entry) &&
		    entry.state & CTM_ENTRY_PARKED && !park_has_image(configuration, p->gpid)) {
			give_up(device, p->gpid, "its restore was interrupted");
			remove_companions(p->gpid);
		}
	free(all.items);
	close(device);
}

static int is_image(const struct dirent *entry)
{
	return !entry->d_name[strspn(entry->d_name, "0123456789")];
}

static __u64 gpid_of(const struct config *config, const struct dirent *image)
{
	__u64 number = strtoull(image->d_name, NULL, 10);

	return CTM_GPID_NODE(number) ? number : CTM_GPID(node_id(config), number);
}

/* One for each image.  @ms is the time that the restores of its user have taken. */
struct restore_turn {
	__u64 gpid;
	uint64_t ms;
	uid_t uid;
	bool due;
};

/* A user can stall a restore.  The order holds, except that such a user's others come later. */
static struct restore_turn *next_restore(struct restore_turn *turns, int count)
{
	struct restore_turn *next = NULL;

	for (struct restore_turn *t = turns; t < turns + count; t++)
		if (t->due && (!next || t->ms / RESTORE_TURN_MS < next->ms / RESTORE_TURN_MS))
			next = t;
	if (next)
		next->due = false;
	return next;
}

/* A user's slow restores must not take the time in which a stop saves the running jobs. */
static bool may_restore(void)
{
	return !is_orphan() && !(restores_end && *restores_end && loop_now_ms() >= *restores_end);
}

/* Return true if an image is left, other than those that are @waiting for a repair. */
static bool restore_each(int device, struct restore_turn *turns, int count, bool last_try,
			 struct list *waiting)
{
	const struct restore_turn *t;
	bool left = false;

	for (int i = 0; i < count; i++)
		turns[i].due = true;
	while (may_restore() && (t = next_restore(turns, count))) {
		const uint64_t began = loop_now_ms();
		const __u64 gpid = t->gpid;
		bool waits = is_listed(waiting, gpid) ||
			     (park_has_image(configuration, gpid) &&
			      restore_one(configuration, device, gpid, last_try) && is_new(waiting, gpid));
		const uint64_t ms = loop_now_ms() - began;

		for (int i = 0; i < count; i++)
			turns[i].ms += turns[i].uid == t->uid ? ms : 0;
		if (waits)
			continue;
		if (park_has_image(configuration, gpid))
			left = true;
		else
			remove_companions(gpid);
	}
	return left;
}

/* The restores inherit these. The files in the queue are closed when the worker exits. */
static void offer_share_queue(void)
{
	const int room = SHARE_QUEUE_BYTES;
	int ends[2], list = memfd_create("shares", 0);
	char text[48];

	if (list < 0 || socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends))
		return;
	setsockopt(ends[1], SOL_SOCKET, SO_SNDBUFFORCE, &room, sizeof(room));
	snprintf(text, sizeof(text), "%d %d %d", list, ends[0], ends[1]);
	setenv(PARK_SHARES_VARIABLE, text, 1);
}

static void put_servers_first(int device, struct dirent **images, int count)
{
	for (int i = 0, servers = 0; i < count; i++) {
		struct dirent *image = images[i];

		if (!is_server(device, gpid_of(configuration, image)))
			continue;
		memmove(images + servers + 1, images + servers, (size_t)(i - servers) * sizeof(*images));
		images[servers++] = image;
	}
}

/* During a boot, a disk can stall, and an address can come late.  Return the exit status. */
static int restore_patiently(int device, struct dirent **images, int count)
{
	struct restore_turn *turns = calloc((size_t)count, sizeof(*turns));
	struct list waiting = { 0 };
	int tries = RESTORE_TRIES;

	if (!turns)
		return PARK_NO_MEMORY;
	offer_share_queue();
	put_servers_first(device, images, count);
	for (int i = 0; i < count; i++) {
		turns[i].gpid = gpid_of(configuration, images[i]);
		turns[i].uid = owner_of(turns[i].gpid) ? owner_of(turns[i].gpid)->uid : 0;
	}
	while (restore_each(device, turns, count, tries == 1, &waiting) && --tries && may_restore())
		sleep(RESTORE_PAUSE_S);
	return !waiting.count ? 0 : lacks_memory ? PARK_NO_MEMORY : PARK_STAYS_SAVED;
}

/* Return the largest process that could leave to make room for a saved one, or 0. */
static __u64 find_crowding(void)
{
	const struct ctm_info *largest = NULL;
	struct list all = { 0 };
	__u64 gpid;

	node_processes(&all);
	for (const struct ctm_info *p = all.items; p < (struct ctm_info *)all.items + all.count; p++)
		if (p->pid && p->host == p->home && p->state == CTM_STATE_RUNNING &&
		    (!largest || p->rss > largest->rss) && is_unpinned(-1, p->gpid))
			largest = p;
	gpid = largest && node_has_takers() ? largest->gpid : 0;
	free(all.items);
	return gpid;
}

static void restore_later(struct timer *timer)
{
	(void)timer;
	if (!waits_end && worker <= 0)		/* or the daemon is stopping by now */
		park_restore_all(configuration);
}

void park_restore_all(const struct config *config)
{
	static struct timer later = { .expired = restore_later };
	int device, count, lock = lock_images(LOCK_EX | LOCK_NB);
	struct dirent **images;
	__u64 crowding;

	configuration = config;
	close(lock);
	awaits_orphan = lock == -EWOULDBLOCK;
	if (awaits_orphan) {
		timer_set(&later, LOOK_MS);
		return;
	}
	give_up_stranded();
	count = scandir(PARK_DIR, &images, is_image, versionsort);
	owners = count > 0 ? calloc((size_t)count + 1, sizeof(*owners)) : NULL;
	for (int i = 0, found = 0; owners && i < count; i++)
		found += database_find_owner(gpid_of(config, images[i]), &owners[found]);
	if (owners && !retry.until) {
		retry.mounts = (struct pollfd){ open("/proc/self/mounts", O_RDONLY | O_CLOEXEC), POLLPRI, 0 };
		retry.until = loop_now_ms() + config->home_timeout * 1000ull;
	}
	crowding = owners && needs_room ? find_crowding() : 0;
	if (owners && (device = start_worker()) >= 0) {
		if (crowding)
			migrate_patiently(crowding, 0);
		_exit(restore_patiently(device, images, count));
	}
	if (count < 0 ? errno != ENOENT : count && worker <= 0)
		timer_set(&later, RESTORE_PAUSE_S * 1000);
	free(owners);
	for (int i = 0; i < count; i++)
		free(images[i]);
	if (count >= 0)
		free(images);
}
