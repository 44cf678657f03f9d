// SPDX-License-Identifier: GPL-2.0
/*
 * Saves and restores closed temporary files, with the rights of their user.
 *
 * Each user has one file in STORE_DIR: a struct store_head, and a store of temporary_store.h.
 *
 * Each family that has own files has a list of them in LIST_DIR, because the module forgets them.
 * The next start looks for each. Only if all are back, it tells the file server so. Whatever goes
 * wrong in between, the job therefore does not go on as if nothing had happened.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/homefs.h"
#include "common/io.h"
#include "common/rehome.h"
#include "common/temporary_store.h"
#include "common/trusted_path.h"
#include "common/vanished.h"
#include "lib/continuum.h"
#include "log.h"
#include "loop.h"
#include "node.h"
#include "notify.h"
#include "park.h"
#include "record.h"
#include "temporary.h"

#define STORE_DIR	STATE_DIR "/temporary"
#define LIST_DIR	STATE_DIR "/own-files"
#define SHUTDOWN_MARK	"/run/continuum/shutdown"	/* only a soft reboot keeps it */
#define SOFT_MARK	"/run/continuum/soft-reboot"	/* a boot has found the other mark */
#define LOST		".lost"		/* suffix of a list whose files have not all come back */
#define KEPT		".temporary"	/* suffix of a store whose files had no room */
#define TIMEOUTS_MAX	3		/* of searches for jobs that are being parked */
#define RESTORE_TRIES	3
#define SEARCH_S	20		/* for one list; all lists share LISTING_ALL_S beyond that */
#define LISTING_S	60		/* for all jobs of one user, */
#define LISTING_ALL_S	300		/* unless an equal part of this is more */
#define SAVING_S	120		/* the same for saving the files */
#define SAVING_ALL_S	900
#define NAMES_MS	10000		/* between two looks at the names of all temporary files */
#define NAMES_SOON_MS	200		/* after a start; many jobs may start at once */

struct store_head {
	uint64_t boot;
	struct owner owner;
};

/* A list has the boot id, one of these and a path for each file, and then one with length 0. */
struct listed {
	uint32_t uid, length;
};

static const struct ctm_entry *job;	/* the user's oldest job that has used the disk, if any */
static int store_fd, table;
static pid_t daemon_pid;

static char *mark_path(__u64 gpid, char path[64])
{
	snprintf(path, 64, STARTED_DIR "/%llu", gpid);
	return path;
}

static char *list_path(__u64 family, const char *suffix, char path[80])
{
	snprintf(path, 80, LIST_DIR "/%llu%s", family, suffix);
	return path;
}

void temporary_note_start(__u64 gpid, uid_t uid, const struct daemon_place *place, bool restored)
{
	char path[64], directory[96];

	snprintf(directory, sizeof(directory), "%llu %llu %lld %llu", place->device, place->inode,
		 restored ? 0 : (long long)monotonic_ms() / 1000, place->mount);
	if (!symlink(directory, mark_path(gpid, path)) && lchown(path, uid, (gid_t)-1))
		log_warning("%s: %s", path, strerror(errno));
}

void temporary_note_end(const struct ctm_entry *entry)
{
	char path[80];

	unlink(mark_path(entry->gpid, path));
	/* The children of a fork end by the thousand, and have no lists or stores of their own. */
	if (entry->family != entry->gpid && !entry->protection.interval_ms)
		return;
	unlink(list_path(entry->gpid, LOST, path));
	temporary_forget(entry->gpid);
}

/* systemd listens only to the daemon itself. */
static void ask_for_time(void)
{
	if (getpid() == daemon_pid)
		notify("EXTEND_TIMEOUT_USEC=30000000\nWATCHDOG=1");
}

static struct copier copier_of(const struct owner *owner, int fd, unsigned int seconds)
{
	return (struct copier){
		owner->uid, owner->gid, owner->group_count, owner->groups, fd, -1, ask_for_time,
		seconds,
	};
}

int temporary_as_owner(const struct owner *owner, int fd, int (*work)(void *data), void *data)
{
	const struct copier copier = copier_of(owner, fd, 0);

	return temporary_as_user(&copier, work, data);
}

/* Other users can make a search of /tmp slow, so root has a time limit too. */
static int work_on_list(int (*work)(void *data), void *data)
{
	static unsigned int spare_s = LISTING_ALL_S;
	const struct copier copier = {
		.store = store_fd, .table = table, .waiting = ask_for_time,
		.seconds = SEARCH_S + spare_s,
	};
	int64_t due = monotonic_ms() + SEARCH_S * 1000, late_s;
	int error = temporary_as_user(&copier, work, data);

	late_s = (monotonic_ms() - due) / 1000;
	if (late_s > 0)
		spare_s -= late_s < spare_s ? (unsigned int)late_s : spare_s;
	return error;
}

static int by_user_and_age(const void *a, const void *b)
{
	const struct ctm_entry *x = a, *y = b;

	if (x->uid != y->uid)
		return x->uid > y->uid ? 1 : -1;
	if ((x->flags ^ y->flags) & CTM_ADOPT_USED_DISK)
		return x->flags & CTM_ADOPT_USED_DISK ? -1 : 1;
	return (x->family > y->family) - (x->family < y->family);
}

/* Return the living processes of this home, in that order, or NULL.  The caller frees them. */
static struct ctm_entry *find_jobs(const struct config *config, size_t *count)
{
	struct ctm_entry *jobs = NULL;
	struct ctm_home arg;
	__u32 room = 1;

	*count = 0;
	do {			/* the module lists exit records too */
		free(jobs);
		room *= 4;
		jobs = calloc(room, sizeof(*jobs));
		arg = (struct ctm_home){
			.op = CTM_HOME_DESCRIBE, .serial = node_id(config), .count = room,
			.entries = (uintptr_t)jobs,
		};
		if (!jobs || rehome_call(-1, &arg)) {
			free(jobs);
			return NULL;
		}
	} while (arg.count == room);
	for (size_t i = 0; i < arg.count; i++) {
		home_use_owner(&jobs[i]);
		if (!jobs[i].end)
			jobs[(*count)++] = jobs[i];
	}
	qsort(jobs, *count, sizeof(*jobs), by_user_and_age);
	return jobs;
}

static unsigned int count_users(const struct ctm_entry *jobs, size_t count)
{
	unsigned int users = 0;

	for (size_t i = 0; i < count; i++)
		users += !i || jobs[i].uid != jobs[i - 1].uid;
	return users;
}

/* ---- the names of all temporary files; see common/vanished.h ---- */

static struct {
	struct timer timer;
	const struct config *config;
	pid_t child;
	bool soon;		/* the timer is set to NAMES_SOON_MS */
} names;

static int find_job_range(const struct config *config, struct vanished_jobs *range)
{
	size_t count;
	struct ctm_entry *jobs = find_jobs(config, &count);

	*range = (struct vanished_jobs){ 0 };
	if (!jobs)
		return -EAGAIN;
	for (size_t i = 0; i < count; i++) {
		uint32_t number = CTM_GPID_SEQ(jobs[i].family);

		if (CTM_GPID_NODE(jobs[i].family) != node_id(config))
			continue;
		range->oldest = !range->oldest || number < range->oldest ? number : range->oldest;
		range->newest = number > range->newest ? number : range->newest;
		if (range->user_count < VANISHED_USERS &&
		    (!range->user_count || range->user[range->user_count - 1] != jobs[i].uid))
			range->user[range->user_count++] = jobs[i].uid;
	}
	free(jobs);
	return 0;
}

static void update_names(const struct config *config)
{
	struct vanished_jobs range;
	int error = find_job_range(config, &range) ?: vanished_update(&range, ask_for_time);

	if (error)
		log_warning("jobs may not be told of temporary files that a boot removes: %s",
			    strerror(-error));
}

static void look_at_names(struct timer *timer)
{
	struct vanished_jobs range;

	names.soon = names.child > 0;
	if (names.soon) {
		timer_set(timer, NAMES_SOON_MS);
		return;
	}
	if (find_job_range(names.config, &range)) {
		timer_set(timer, NAMES_MS);
		return;
	}
	names.child = fork();
	if (!names.child) {
		prctl(PR_SET_NAME, "continuum-temp");
		close_range(STDERR_FILENO + 1, ~0U, 0);
		_exit(!!vanished_update(&range, NULL));
	}
	if (range.oldest)
		timer_set(timer, NAMES_MS);
}

void temporary_watch_names(const struct config *config)
{
	names.config = config;
	names.timer.expired = look_at_names;
	if (!names.soon)
		timer_set(&names.timer, NAMES_SOON_MS);
	names.soon = true;
}

void temporary_reaped(pid_t pid)
{
	if (pid == names.child)
		names.child = 0;
}

/* ---- at the stop ---- */

static bool list_file(const char *path, const struct stat *st, void *error)
{
	static unsigned int count;
	const struct listed file = { st->st_uid, (uint32_t)strlen(path) };

	*(int *)error = count++ == TEMPORARY_OWN_MAX ? -E2BIG :
			write_full(store_fd, &file, sizeof(file)) ?:
			write_full(store_fd, path, file.length);
	return !*(int *)error;
}

static int list_files(void *entry)
{
	const struct listed end = { 0 };
	int error = 0;

	temporary_each_own(entry, table, list_file, &error);
	return error ?: write_full(store_fd, &end, sizeof(end));
}

/* Without @search, the list gets no end, and so counts as lost after a reboot. */
static int write_list(struct ctm_entry *entry, bool search)
{
	const uint64_t boot = read_boot_id();
	char path[80];
	int error;

	mkdir(LIST_DIR, 0700);
	store_fd = open(list_path(entry->family, "", path),
			O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (store_fd < 0)
		return -errno;
	error = write_full(store_fd, &boot, sizeof(boot)) ?:
		search ? work_on_list(list_files, entry) : -ETIMEDOUT;
	if (fsync(store_fd))
		error = -errno;
	close(store_fd);
	return sync_directory(LIST_DIR) ?: error;
}

static int list_family(struct ctm_entry *entry, bool search)
{
	char path[80];
	int error = 0;

	table = homefs_table(&(struct ctm_homefs){ .gpid = entry->gpid });
	if (table < 0)
		error = table;
	else if (temporary_has_own(table))
		error = write_list(entry, search);
	else
		unlink(list_path(entry->family, "", path));
	close(table);
	if (error)
		log_error("process %s: its temporary files cannot be listed: %s",
			  continuum_gpid_print(entry->family, path), strerror(-error));
	return error;
}

int temporary_list_job(__u64 gpid)
{
	static unsigned int timeouts;	/* all jobs have the same directories to search */
	struct ctm_entry entry;
	int error = home_describe(-1, gpid, &entry) ?: list_family(&entry, timeouts < TIMEOUTS_MAX);

	timeouts += error == -ETIMEDOUT;
	return error;
}

void temporary_list(const struct config *config)
{
	size_t count;
	struct ctm_entry *jobs = find_jobs(config, &count);
	time_t until = 0, part = LISTING_ALL_S / (count_users(jobs, count) ?: 1);

	for (size_t i = 0; i < count; i++) {
		if (!i || jobs[i].uid != jobs[i - 1].uid)
			until = time(NULL) + (part > LISTING_S ? part : LISTING_S);
		ask_for_time();
		/* A parked job has the list that was made with its image. */
		if ((!i || jobs[i].family != jobs[i - 1].family) &&
		    (time(NULL) < until || !(jobs[i].state & CTM_ENTRY_PARKED)))
			list_family(&jobs[i], time(NULL) < until);
	}
	free(jobs);
}

static struct temporary_copies *earlier;	/* what this boot has made of the user's files */

static int save_files(void *limits)
{
	char lost[PATH_MAX];
	int error = temporary_write(job, store_fd, -1, limits, lost);

	if (!error && earlier)
		error = temporary_write_earlier(store_fd, sizeof(struct store_head), earlier);
	if (lost[0])
		log_warning("the temporary file %s cannot be saved", lost);
	return error ?: lost[0] ? -EFBIG : 0;
}

static void save_user(struct temporary_limits *limits, unsigned int seconds)
{
	static struct store_head store;
	struct copier copier;
	char path[64];

	/* Root may have started or restored the job, but a copier saves only its own files. */
	if (!database_find_owner(job->family, &store.owner) || store.owner.uid != job->uid)
		record_guess_owner(job, &store.owner);
	store.boot = read_boot_id();
	mkdir(STORE_DIR, 0700);
	snprintf(path, sizeof(path), STORE_DIR "/%u", job->uid);
	store_fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	earlier = temporary_copies_map(job->uid);
	copier = copier_of(&store.owner, store_fd, seconds);
	if (write_full(store_fd, &store, sizeof(store)) ||
	    temporary_as_user(&copier, save_files, limits) ||
	    fsync(store_fd) || sync_directory(STORE_DIR))
		log_warning("not all temporary files of the processes of user %u can be saved",
			    job->uid);
	if (earlier)
		munmap(earlier, COPIES_SIZE);
	close(store_fd);
}

/* Return the next user's jobs. A restore makes a job older than its GPID suggests. */
static const struct ctm_entry *choose_oldest(const struct ctm_entry *next, const struct ctm_entry *end)
{
	for (job = next; next < end && next->uid == job->uid; next++)
		if (next->flags & CTM_ADOPT_USED_DISK && temporary_start_of(next) < temporary_start_of(job))
			job = next;
	return next;
}

void temporary_save(const struct config *config)
{
	size_t count;
	struct ctm_entry *jobs = find_jobs(config, &count);
	unsigned int users = count_users(jobs, count), part = SAVING_ALL_S / (users ?: 1);
	struct temporary_limits share = temporary_share(users, 0);

	for (const struct ctm_entry *next = jobs; next < jobs + count; ) {
		next = choose_oldest(next, jobs + count);
		save_user(&share, part > SAVING_S ? part : SAVING_S);
	}
	free(jobs);
	timer_cancel(&names.timer);
	if (names.child > 0)		/* it would keep the module from being unloaded */
		waitpid(names.child, NULL, 0);
	update_names(config);
}

void temporary_note_shutdown(void)
{
	mknod(SHUTDOWN_MARK, S_IFREG | 0600, 0);
}

/* ---- at the start ---- */

void temporary_note_boot(void)
{
	rename(SHUTDOWN_MARK, SOFT_MARK);
}

static int restore_files(void *data)
{
	const off_t start = sizeof(struct store_head);
	struct temporary_copies *copies = data;
	char lost[PATH_MAX];
	int error = temporary_read(store_fd, start, -1, NULL, NULL, lost);

	if (copies) {
		copies->count = temporary_find_copies(store_fd, start, copies->entry, CTM_COPIES_MAX);
		temporary_find_earlier(store_fd, start, copies + 1);
	}
	if (lost[0])
		log_error("the temporary file %s is gone", lost);
	return error ?: lost[0] ? -ENOENT : 0;
}

static bool publish_copies(uid_t uid, const struct temporary_copies *copies)
{
	char path[64];
	bool done;
	int fd;

	mkdir(COPIES_DIR, 0700);
	snprintf(path, sizeof(path), COPIES_DIR "/%u", uid);
	fd = open(COPIES_DIR "/new", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	done = !ftruncate(fd, COPIES_SIZE);
	for (const struct temporary_copies *c = copies; done && c < copies + COPIES_BOOTS; c++)
		done = lseek(fd, (char *)c - (char *)copies, SEEK_SET) >= 0 &&
		       !write_full(fd, c, (size_t)((char *)&c->entry[c->count] - (char *)c));
	done = done && !rename(COPIES_DIR "/new", path);
	close(fd);
	return done && copies->count < CTM_COPIES_MAX;
}

/* The store is the only copy, and a disk can stall during a boot. */
static int restore_user(const struct store_head *store)
{
	struct temporary_copies *copies = mmap(NULL, COPIES_SIZE, PROT_READ | PROT_WRITE,
					       MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	int error = -ETIMEDOUT;

	if (copies == MAP_FAILED)
		copies = NULL;
	else
		copies->boot = store->boot;
	for (int i = 0; i < RESTORE_TRIES && error == -ETIMEDOUT; i++)
		error = temporary_as_owner(&store->owner, store_fd, restore_files, copies);
	if (!copies || (copies->count && !publish_copies(store->owner.uid, copies)))
		log_warning("the jobs of user %u see new inode numbers of some temporary files",
			    store->owner.uid);
	if (copies)
		munmap(copies, COPIES_SIZE);
	return error;
}

/* Return a number that changes when a directory for temporary files is mounted. */
static uint64_t identify_mounts(void)
{
	FILE *mounts = setmntent("/proc/self/mounts", "re");
	const struct mntent *m;
	struct mount_line line;
	uint64_t sum = 1;
	struct statx st;

	while (mounts && (m = next_mount(mounts, &line)))
		if ((!strcmp(m->mnt_dir, "/tmp") || !strcmp(m->mnt_type, "tmpfs")) &&
		    !statx(AT_FDCWD, m->mnt_dir, AT_STATX_DONT_SYNC, STATX_MODE, &st) &&
		    st.stx_mode & S_IWOTH && !st.stx_uid)
			sum = sum * 31 + st.stx_mnt_id;
	if (mounts)
		endmntent(mounts);
	return sum;
}

/* The system has shut down and started again, but the kernel has stayed up. */
static bool soft_reboot;

/* Only root knows when there is room, and whether the files are still wanted. */
static void keep_store(const char *name, const struct store_head *store)
{
	char path[PATH_MAX], kept[80];

	snprintf(path, sizeof(path), STORE_DIR "/%s", name);
	snprintf(kept, sizeof(kept), STATE_DIR "/%u.%llx" KEPT, store->owner.uid,
		 (unsigned long long)store->boot);
	if (!rename(path, kept))
		log_error("they are kept: make room, move %s into " STORE_DIR ", and restart continuumd", kept);
}

/* Return true if the store is from an earlier boot. @is_last: keep it if this attempt fails. */
static bool restore_store(const char *name, bool is_last, bool *complete)
{
	static struct store_head store;
	int error;

	if (read_full(store_fd, &store, sizeof(store)) != sizeof(store) ||
	    (store.boot == read_boot_id() && !soft_reboot && !strstr(name, KEPT)))
		return false;
	error = restore_user(&store);
	if (error)
		log_error("not all temporary files of user %u can be made again", store.owner.uid);
	if (!error || error == -ENOENT)		/* that file was not saved */
		return true;
	*complete = false;
	if (is_last)
		keep_store(name, &store);
	return true;
}

/*
 * The early service leaves the stores: if no daemon follows, nothing saves the files again. The
 * daemon reads them again if that service has failed, or if a later mount may hide its files.
 */
static void restore_stores(bool remove)
{
	struct timespec times[2] = { [1].tv_nsec = UTIME_NOW };
	int mark = open(RESTORED_MARK, O_RDONLY | O_NOATIME | O_CLOEXEC);
	const char *new_mark = mark < 0 ? RESTORED_MARK : RESTORED_AGAIN;
	uint64_t mounts = identify_mounts(), done = 0;
	bool any = mark < 0, complete = true;
	DIR *list = opendir(STORE_DIR);
	struct dirent *e;

	clock_gettime(CLOCK_REALTIME_COARSE, &times[0]);
	read_full(mark, &done, sizeof(done));
	close(mark);
	if ((done != mounts || soft_reboot) && vanished_make_nests())
		log_warning("root's directories in /tmp cannot be made again");
	while (list && (e = readdir(list))) {
		store_fd = openat(dirfd(list), e->d_name, O_RDONLY | O_CLOEXEC);
		if (done != mounts || soft_reboot || strstr(e->d_name, KEPT))
			any |= restore_store(e->d_name, remove, &complete);
		close(store_fd);
		if (remove)
			unlinkat(dirfd(list), e->d_name, 0);
	}
	if (list)
		closedir(list);
	mark = any ? open(new_mark, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600) : -1;
	write_full(mark, &mounts, complete ? sizeof(mounts) : 0);
	futimens(mark, times);
	close(mark);
}

void temporary_restore_files(void)
{
	restore_stores(false);
}

/* Tell the module of each listed file that exists.  @name is the job's, or NULL without a boot. */
static int find_listed(void *name)
{
	char path[PATH_MAX];
	struct listed file;
	struct stat st;
	int fd, error = 0;

	while (read_full(store_fd, &file, sizeof(file)) == sizeof(file) && file.length < PATH_MAX &&
	       read_full(store_fd, path, file.length) == file.length) {
		if (!file.length)
			return error;
		path[file.length] = '\0';
		fd = (int)trusted_open(path, 0, O_PATH | O_NOFOLLOW | O_CLOEXEC, 0);
		if (!fstat(fd, &st) && st.st_uid == file.uid) {
			temporary_note_own(table, fd);
		} else if (name && !error) {
			log_error("process %s: the reboot has removed %s", (char *)name, path);
			error = -ENOENT;
		}
		close(fd);
	}
	return error ?: -EIO;
}

bool temporary_were_lost(__u64 family)
{
	char path[80];

	return !access(list_path(family, LOST, path), F_OK);
}

/* Open the list of @family and its table.  Return true if the list is from an earlier boot. */
static bool open_list(__u64 family)
{
	char path[80];
	uint64_t boot = 0;

	store_fd = open(list_path(family, "", path), O_RDONLY | O_CLOEXEC);
	read_full(store_fd, &boot, sizeof(boot));
	table = homefs_table(&(struct ctm_homefs){ .gpid = family });
	return boot != read_boot_id();
}

/* The module still has the open files of a remote job, so copies cannot stand in for them. */
static void check_remote_job(__u64 family, bool parked)
{
	char name[CONTINUUM_GPID_MAX];

	continuum_gpid_print(family, name);
	if (!open_list(family) && !parked && table >= 0 &&
	    work_on_list(find_listed, name) == -ENOENT)
		temporary_note_fate(family, false);
}

/* A parked job needs its list until it runs, because the node may crash before that. */
static void check_list(__u64 family, bool parked)
{
	char path[80], lost[80], name[CONTINUUM_GPID_MAX];
	bool booted = open_list(family) || soft_reboot, whole;

	list_path(family, "", path);
	continuum_gpid_print(family, name);
	whole = !work_on_list(find_listed, booted ? name : NULL);
	if (booted && whole && !temporary_were_lost(family))
		temporary_note_fate(family, true);
	if (booted && !whole && table >= 0)
		rename(path, list_path(family, LOST, lost));
	else if (!parked)
		unlink(path);
}

static void each_list(const struct config *config, void (*work)(__u64 family, bool parked))
{
	DIR *lists = opendir(LIST_DIR);
	struct dirent *e;
	char *end;

	while (lists && (e = readdir(lists))) {
		__u64 family = strtoull(e->d_name, &end, 10);

		if (*end)
			continue;
		work(family, park_has_image(config, family));
		close(table);
		close(store_fd);
	}
	if (lists)
		closedir(lists);
}

void temporary_restore(const struct config *config)
{
	daemon_pid = getpid();
	make_unlisted(STARTED_DIR);
	soft_reboot = !unlink(SOFT_MARK);
	unlink(SHUTDOWN_MARK);
	if (soft_reboot)
		each_list(config, check_remote_job);
	restore_stores(true);
	each_list(config, check_list);
	update_names(config);
	temporary_watch_names(config);
}

void temporary_unpark(__u64 gpid)
{
	char path[80];

	unlink(list_path(gpid, "", path));
}
