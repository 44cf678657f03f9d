// SPDX-License-Identifier: GPL-2.0
/*
 * Writes and reads stores of temporary files; see temporary_store.h.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <pwd.h>
#include <search.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "config.h"
#include "descriptors.h"
#include "homefs.h"
#include "io.h"
#include "journal_old.h"
#include "kept_writer.h"
#include "path_set.h"
#include "temporary_store.h"
#include "vanished.h"

#define PROTECTED_DIR	STATE_DIR "/protected"
#define SHARES		".shares"	/* suffix of a mark: see temporary_is_sharing() */
#define LOST_MAX	32	/* names of unsaved files in a store */
#define STALL_SECONDS	20
#define SLOW_RATE	(64 << 10)	/* bytes per second; less does not count as progress */

/* The store of a protected job is collected in memory at each checkpoint, so it has to be small. */
#define PROTECTED_BYTES	(34u << 20)
#define PROTECTED_REST	(4u << 20)	/* of that, for files that the job has not used */
#define DISK_SHARE	128	/* it takes at most this part of the free space */
#define USER_SHARE	8	/* and the stores of one user this part */
#define HEAD_SIZE	sizeof(struct protected_head)
#define HEAD_MAGIC	0x31504d544d544301ull	/* "\1CTMTMP1" */
#define RIVALS_MAX	256

/* The files are made again with the ids that have read them, whichever the job has by then. */
struct protected_head {
	uint64_t magic, boot;
	uint32_t uid, gid;
};

/* The descriptors that a copier keeps: its own two, then the tables from open_rivals(). */
static int kept_fds[2 + RIVALS_MAX];
static int *const rivals = kept_fds + 2;
static unsigned int rival_count;

static int64_t cpu_time_of(pid_t pid)
{
	struct timespec used;
	clockid_t clock;

	return clock_getcpuclockid(pid, &clock) || clock_gettime(clock, &used) ? 0 : timespec_ns(used);
}

/* Return false if the child has not ended in time. A search makes progress without writing. */
static bool await_copier(const struct copier *copier, pid_t pid, struct pollfd *end)
{
	off_t last = lseek(copier->store, 0, SEEK_CUR), now;
	unsigned int left = copier->seconds ?: UINT_MAX;

	for (unsigned int waited = 0; waited < STALL_SECONDS && left; waited++, left--) {
		int64_t used = cpu_time_of(pid);

		if (copier->waiting)
			copier->waiting();
		if (poll(end, 1, 1000) > 0)
			return true;
		now = lseek(copier->store, 0, SEEK_CUR);
		if (now - last >= STALL_SECONDS * SLOW_RATE ||
		    (copier->seconds && cpu_time_of(pid) != used)) {
			last = now;
			waited = 0;
		}
	}
	return false;
}

int temporary_as_user(const struct copier *copier, int (*work)(void *data), void *data)
{
	struct pollfd end = { .events = POLLIN };
	pid_t pid = fork();
	int status;

	if (!pid) {
		prctl(PR_SET_NAME, "continuum-temp");
		kept_fds[0] = copier->store;
		kept_fds[1] = copier->table;
		close_all_but(kept_fds, 2 + rival_count);
		_exit(setgroups(copier->group_count, copier->groups) || setegid(copier->gid) ||
		      seteuid(copier->uid) ? EPERM : -work(data));
	}
	if (pid < 0)
		return -errno;
	end.fd = (int)syscall(SYS_pidfd_open, pid, 0);
	if (!await_copier(copier, pid, &end)) {
		kill(pid, SIGKILL);
		poll(&end, 1, 1000);
		waitpid(pid, NULL, WNOHANG);
		close(end.fd);
		return -ETIMEDOUT;
	}
	close(end.fd);
	return waitpid(pid, &status, 0) == pid && WIFEXITED(status) ? -WEXITSTATUS(status) : -EIO;
}

/* ---- any store ---- */

struct writer {
	struct kept_writer out;
	int table;
	bool needs_all;		/* the job may depend on files that are not its own */
	time_t started;		/* at the latest; 0 if unknown */
	unsigned int lost_count;
	char *lost;
	bool rest;		/* the present file is TEMPORARY_REST */
	void *parents[2];	/* by @rest: trees with the paths of the directories above the copies */
};

/* The owner may lack the permission to read, but can always take it. */
int temporary_open(const char *path, int table)
{
	const int flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOATIME;
	struct stat st;
	int fd;

	if (!lstat(path, &st) &&
	    (!S_ISREG(st.st_mode) || kept_file_is_placeholder(st.st_mode, (uint64_t)st.st_size)))
		return open(path, O_PATH | O_NOFOLLOW);
	fd = table < 0 ? -1 : homefs_borrow(table, open(path, O_PATH | O_NOFOLLOW));
	if (fd < 0)
		fd = open(path, flags);
	if (fd >= 0 || errno != EACCES || table >= 0 || lstat(path, &st) ||
	    chmod(path, st.st_mode | S_IRUSR))
		return fd;
	fd = open(path, flags);
	chmod(path, st.st_mode);
	return fd;
}

static void note_parents(struct writer *w, const struct kept_file *copy)
{
	char path[PATH_MAX];

	strcpy(path, copy->path);
	for (uint32_t i = 0; i < copy->depth; i++) {
		*strrchr(path, '/') = '\0';
		if (path_set_has(w->parents[w->rest], path))
			return;
		path_set_add(&w->parents[w->rest], path);
	}
}

/* The record of a directory with entries adds only its times, so it gets the room that is left. */
static void write_parent(const void *node, VISIT order, void *writer)
{
	struct writer *w = writer;
	struct kept_file copy;
	int fd = order == postorder || order == leaf ?
		 open(*(char *const *)node, O_PATH | O_DIRECTORY | O_NOFOLLOW) : -1;

	if (fd < 0)
		return;
	if (kept_file_describe_any(fd, &copy, false)) {
		copy.times[0] = copy.times[1];		/* the search has just read it */
		copy.mode |= w->rest ? KEPT_REST : 0;
		kept_write(&w->out, &copy, fd);
	}
	close(fd);
}

static bool save_copy(struct writer *w, int fd)
{
	struct kept_file copy;

	if (!kept_file_describe_any(fd, &copy, false))
		return false;
	copy.mode |= (temporary_is_own(w->table, fd) ? KEPT_OWN : 0) | (w->rest ? KEPT_REST : 0);
	if (!kept_write(&w->out, &copy, fd))
		return false;
	note_parents(w, &copy);
	return true;
}

static void write_inode(struct writer *w, const char *path, int fd)
{
	static struct kept_file head = { .mode = KEPT_INODE };
	struct stat st;

	strncpy(head.path, path, PATH_MAX - 1);
	if (fstat(fd, &st))
		w->out.error = -errno;
	else
		kept_write_record(&w->out, &head, &(uint64_t){ st.st_ino }, sizeof(uint64_t));
}

/* A copy from another time would come back in place of the one that the other job needs. */
static bool is_of_rival(const char *path, int table)
{
	int fd = rival_count ? open(path, O_PATH | O_NOFOLLOW) : -1;
	bool found = false;

	for (unsigned int i = 0; i < rival_count && !found; i++)
		found = temporary_is_surely_own(rivals[i], fd);
	found = found && !temporary_is_own(table, fd);
	close(fd);
	return found;
}

static void write_name(struct writer *w, const char *path)
{
	static struct kept_file name = { .mode = KEPT_LOST };

	strcpy(w->lost, path);
	strncpy(name.path, path, PATH_MAX - 1);
	kept_write_record(&w->out, &name, "", 0);
}

/* Is it the job's own, or has another program put it into a directory of the job? */
static bool is_in_own_tree(int table, const char *file)
{
	char path[PATH_MAX], *slash;
	bool own = false;

	for (strcpy(path, file); !own && (slash = strrchr(path, '/')); *slash = '\0') {
		int fd = open(path, O_PATH | O_NOFOLLOW);

		own = fd < 0 || temporary_is_own(table, fd);
		close(fd);
	}
	return own;
}

/* Another program is at work on it, and a crash must not bring an outdated state back. */
static bool is_others_work(const struct writer *w, const char *path)
{
	struct stat st;

	return !w->needs_all && w->started && !lstat(path, &st) && st.st_ctime > w->started &&
	       !is_in_own_tree(w->table, path);
}

static void write_file(const char *path, enum temporary_fate fate, void *data)
{
	struct writer *w = data;
	struct stat st;
	int fd;

	w->rest = fate == TEMPORARY_REST;
	if (is_of_rival(path, w->table) || (!w->rest && is_others_work(w, path)))
		return;
	fd = fate != TEMPORARY_LOST ? temporary_open(path, w->table) : -1;
	if (save_copy(w, fd)) {
		if (w->table >= 0)
			write_inode(w, path, fd);
	} else if (!w->rest && !lstat(path, &st) && (w->needs_all || is_in_own_tree(w->table, path)) &&
		   w->lost_count++ < LOST_MAX) {
		write_name(w, path);
	}
	close(fd);
}

int temporary_write(const struct ctm_entry *job, int fd, int table,
		    const struct temporary_limits *limits, char lost[PATH_MAX])
{
	struct writer w = {
		.out = { .fd = fd, .room = limits->bytes, .syncs = true }, .table = table, .lost = lost,
		.needs_all = !limits->own_first,
	};

	lost[0] = '\0';
	w.started = temporary_start_of(job);
	w.started += w.started ? TEMPORARY_SLACK_S : 0;
	temporary_each(job, limits, write_file, &w);
	for (int rest = 0; rest < 2; rest++) {
		w.rest = rest;
		twalk_r(w.parents[rest], write_parent, &w);
		tdestroy(w.parents[rest], free);
	}
	linked_free(w.out.linked);
	return w.out.error;
}

struct store_source {
	struct kept_source source;
	int fd;
};

static int read_store(struct kept_source *source, void *to, size_t length)
{
	return read_full(((struct store_source *)source)->fd, to, length) == (ssize_t)length ? 0 : -EIO;
}

static bool is_ours(const char *path)
{
	struct stat st;

	return !kept_file_stat(path, &st) && st.st_uid == geteuid();
}

/* The position of @store is at the contents. @shortage receives an error that may pass. */
static bool is_back(const struct kept_file *copy, int store, int table, int *shortage)
{
	int fd;

	if (copy->mode & KEPT_LOST || !kept_file_is_anchored(copy))
		return is_ours(copy->path);
	fd = kept_file_extract(copy, &(struct store_source){ { read_store }, store }.source);
	if (fd == -ENOSPC || fd == -EDQUOT || fd == -ENOMEM || fd == -EROFS || fd == -EIO)
		*shortage = fd;
	/* Another user may have taken the name since the boot. */
	if (fd == -EEXIST && is_ours(copy->path))
		fd = open(copy->path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	if (fd >= 0 && copy->mode & KEPT_OWN)
		temporary_note_own(table, fd);
	close(fd);
	return fd >= 0;
}

/* Another job may have brought the file back from an earlier checkpoint. */
static bool remove_older(const struct kept_file *copy)
{
	struct stat st;

	return !(copy->mode & (S_IFMT | KEPT_LOST | KEPT_LINK | KEPT_LINKED)) &&
	       kept_file_is_anchored(copy) && !kept_file_stat(copy->path, &st) && S_ISREG(st.st_mode) &&
	       st.st_uid == geteuid() && st.st_nlink == 1 &&
	       timespec_ns(st.st_mtim) < timespec_ns(copy->times[1]) &&
	       timespec_ns(st.st_mtim) < boot_time_ns() && !unlink(copy->path);
}

static void read_inode(const char *path, int store, struct revived *revived)
{
	struct revived_file *f;
	struct stat st;

	if (!revived || revived->count == PROTECTED_FILES || lstat(path, &st))
		return;
	f = &revived->file[revived->count];
	f->now = st.st_ino;
	strcpy(f->path, path);
	if (read_full(store, &f->before, sizeof(f->before)) == sizeof(f->before))
		revived->count += f->before != f->now;
}

static bool is_sound(const struct kept_file *copy)
{
	return kept_file_length(copy) <= INT64_MAX / 2 && !copy->path[PATH_MAX - 1];
}

int temporary_read(int fd, off_t at, int table, bool (*is_wanted)(const char *path, bool saved),
		   struct revived *revived, char lost[PATH_MAX])
{
	struct kept_file copy;
	int shortage = 0;
	ssize_t got;

	lost[0] = '\0';
	for (; lseek(fd, at, SEEK_SET) >= 0; at += (off_t)(sizeof(copy) + kept_file_length(&copy))) {
		unsigned int replaced = 0;
		bool wanted, rest, back;

		got = read_full(fd, &copy, sizeof(copy));
		if (!got)
			return shortage;
		if (got != sizeof(copy) || !is_sound(&copy))
			break;
		if (copy.mode & KEPT_INODE) {
			read_inode(copy.path, fd, revived);
			continue;
		}
		wanted = !is_wanted || copy.mode & KEPT_LINKED ||
			 is_wanted(copy.path, !(copy.mode & KEPT_LOST));
		rest = copy.mode & KEPT_REST;
		/* Other jobs would take the state of a checkpoint for the last one. */
		if (rest && revived && !S_ISFIFO(copy.mode) && !S_ISSOCK(copy.mode) &&
		    vanished_is_outdated(copy.path, timespec_ns(copy.times[1])))
			continue;
		/* All jobs do this at once, so the older copy is looked for afterwards. */
		do
			back = !wanted || is_back(&copy, fd, table, rest ? &(int){ 0 } : &shortage);
		while (revived && replaced++ < RIVALS_MAX && remove_older(&copy) &&
		       lseek(fd, at + (off_t)sizeof(copy), SEEK_SET) >= 0);
		if (rest && back)
			temporary_note_rest(copy.path, copy.depth);
		else if (!rest && !back)
			strcpy(lost, copy.path);
	}
	return -EIO;
}

static bool read_head(int fd, off_t at, struct kept_file *copy)
{
	return pread(fd, copy, sizeof(*copy), at) == sizeof(*copy) && is_sound(copy);
}

static off_t record_size(const struct kept_file *copy)
{
	return (off_t)(sizeof(*copy) + kept_file_length(copy));
}

static bool has_origin(const struct kept_file *copy)
{
	return !(copy->mode & (KEPT_LOST | KEPT_INODE | KEPT_LINK));
}

/* This comes last, because each new name changes the ctime of its directory and of its file. */
size_t temporary_find_copies(int fd, off_t at, struct ctm_copy *out, size_t room)
{
	struct kept_file copy;
	size_t count = 0;

	for (; count < room && read_head(fd, at, &copy); at += record_size(&copy))
		count += has_origin(&copy) &&
			 kept_file_find_copy(copy.path, copy.times[1], copy.origin, out + count);
	return count;
}

/* ---- the numbers of earlier boots ---- */

/* The contents of a KEPT_EARLIER record. @at is the offset of a file's own record. */
struct earlier {
	uint64_t boot;
	struct earlier_file {
		off_t at;
		struct kept_origin origin;
	} file[CTM_COPIES_MAX];
};

static int compare_now(const void *one, const void *other)
{
	const struct ctm_copy *a = one, *b = other;

	return memcmp(&a->now, &b->now, sizeof(a->now));
}

/* Return the number of files in the store that @list knows. */
static size_t collect_earlier(int fd, off_t at, struct temporary_copies *list, struct earlier *out)
{
	const struct ctm_copy *e;
	struct kept_file copy;
	size_t count = 0;
	struct stat st;

	out->boot = list->boot;
	qsort(list->entry, list->count, sizeof(*e), compare_now);
	for (; count < CTM_COPIES_MAX && read_head(fd, at, &copy); at += record_size(&copy)) {
		if (!has_origin(&copy) || lstat(copy.path, &st))
			continue;
		e = bsearch(&(struct ctm_copy){ .now = { copy.origin.ino, st.st_dev } },
			    list->entry, list->count, sizeof(*e), compare_now);
		if (!e)
			continue;
		copy.origin.ino = e->known.ino;
		if (copy.origin.changed_ns == e->now_ns)
			copy.origin.changed_ns = e->known_ns;
		out->file[count++] = (struct earlier_file){ at, copy.origin };
	}
	return count;
}

int temporary_write_earlier(int fd, off_t at, struct temporary_copies *lists)
{
	static struct kept_file head = { .mode = KEPT_INODE | KEPT_EARLIER };
	struct earlier *all = malloc(sizeof(*all));
	struct kept_writer out = { .fd = fd, .error = all ? 0 : -ENOMEM };

	for (unsigned int i = 0; !out.error && i < COPIES_BOOTS - 1 && lists[i].boot; i++) {
		size_t count = collect_earlier(fd, at, &lists[i], all);

		kept_write_record(&out, &head, all, sizeof(all->boot) + count * sizeof(*all->file));
	}
	free(all);
	return out.error;
}

static void read_earlier(int fd, off_t at, off_t end, struct temporary_copies *list)
{
	struct earlier_file file;
	struct kept_file copy;

	list->count = 0;
	if (pread(fd, &list->boot, sizeof(list->boot), at) != sizeof(list->boot))
		return;
	for (at += sizeof(list->boot); at < end && list->count < CTM_COPIES_MAX; at += sizeof(file))
		list->count += pread(fd, &file, sizeof(file), at) == sizeof(file) &&
			       read_head(fd, file.at, &copy) &&
			       kept_file_find_copy(copy.path, copy.times[1], file.origin,
						   list->entry + list->count);
}

void temporary_find_earlier(int fd, off_t at, struct temporary_copies *lists)
{
	const struct temporary_copies *end = lists + COPIES_BOOTS - 1;
	struct kept_file head;

	for (; lists < end && read_head(fd, at, &head); at += record_size(&head))
		if (head.mode & KEPT_EARLIER)
			read_earlier(fd, at + (off_t)sizeof(head), at + record_size(&head), lists++);
}

/* ---- the store of a protected job ---- */

/* It begins with the boot id. A child with the user's rights works on this, in shared memory. */
struct work {
	struct ctm_entry job;
	int fd, table;
	struct temporary_limits limits;
	bool shares;
	bool (*is_wanted)(const char *path, bool saved);
	char lost[PATH_MAX];
	struct revived revived;
};

static char *store_path(__u64 gpid, const char *suffix, char path[80])
{
	snprintf(path, 80, PROTECTED_DIR "/%llu%s", gpid, suffix);
	return path;
}

static struct work *work_new(void)
{
	struct work *w = mmap(NULL, sizeof(*w), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS,
			      -1, 0);

	return w == MAP_FAILED ? NULL : w;
}

/* The path goes into an event. Only its name in /tmp, or on a tmpfs, is no secret. */
static void cut_to_public(char *path)
{
	bool public = false;
	struct stat st;

	for (char *slash = path; *path && (slash = strchr(slash + 1, '/')); *slash = '/') {
		*slash = '\0';
		if (public)
			return;
		public = !stat(path, &st) && st.st_mode & S_ISVTX;
	}
}

/* Call @work in a child that has the ids in @copier, the store and the job's table. */
static int work_as(struct copier *copier, int (*work)(void *data), struct work *w, __u64 gpid)
{
	int error;

	w->table = homefs_table(&(struct ctm_homefs){ .gpid = gpid });
	if (w->table < 0)
		return w->table;
	copier->store = w->fd;
	copier->table = w->table;
	error = temporary_as_user(copier, work, w);
	close(w->table);
	return error;
}

static int work_end(struct work *w, int error, char lost[PATH_MAX])
{
	strcpy(lost, error ? "" : w->lost);
	cut_to_public(lost);
	close(w->fd);
	munmap(w, sizeof(*w));
	return error;
}

static void note_fit(const char *path, enum temporary_fate fate, void *all_fit)
{
	(void)path;
	*(bool *)all_fit &= fate != TEMPORARY_LOST;
}

/*
 * A file that the job may never have read must not keep it from restarting by its size. Nor must
 * any file of another program, unless the job has used one.
 */
static int write_files(void *data)
{
	struct work *w = data;
	struct temporary_limits trial = w->limits;
	bool all_fit = true;

	trial.unsure = true;
	trial.rest_bytes = 0;
	temporary_each(&w->job, &trial, note_fit, &all_fit);
	w->limits.unsure = all_fit;
	w->shares |= temporary_is_sharing(w->table);
	w->limits.own_first = w->shares ? NULL : &w->table;
	return temporary_write(&w->job, w->fd, w->table, &w->limits, w->lost);
}

/* Another user may have filled /tmp with names. That must not stop the job's checkpoints. */
static int write_unlisted(struct work *w)
{
	static const struct kept_file name = {
		.size = sizeof(name), .mode = KEPT_LOST,
		.path = "temporary files that took too long to list",
	};

	strcpy(w->lost, name.path);
	return lseek(w->fd, HEAD_SIZE, SEEK_SET) < 0 || ftruncate(w->fd, HEAD_SIZE) ? -errno :
	       write_full(w->fd, &name, sizeof(name));
}

static bool is_stored(const struct work *w)
{
	static char old[1 << 16], new[1 << 16];
	char path[80];
	int fd = open(store_path(w->job.gpid, "", path), O_RDONLY | O_CLOEXEC);
	ssize_t got;
	off_t at = 0;
	bool same;

	do {
		got = pread(w->fd, new, sizeof(new), at);
		same = got >= 0 && pread(fd, old, sizeof(old), at) == got &&
		       !memcmp(old, new, (size_t)got);
		at += got;
	} while (same && got);
	close(fd);
	return same;
}

static int store(const struct work *w)
{
	char path[80], fresh[80];
	off_t size = lseek(w->fd, 0, SEEK_END);
	int error, fd = open(store_path(w->job.gpid, ".new", fresh),
			     O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

	if (fd < 0)
		return -errno;
	lseek(w->fd, 0, SEEK_SET);
	error = copy_full(fd, w->fd, (uint64_t)size);
	if (!error && (fsync(fd) || rename(fresh, store_path(w->job.gpid, "", path))))
		error = -errno;
	if (error)
		unlink(fresh);
	close(fd);
	return error;
}

/* Open the tables of the user's other jobs that have stores. Return the bytes of those stores. */
static uint64_t open_rivals(const struct ctm_entry *job)
{
	DIR *stores = opendir(PROTECTED_DIR);
	const struct dirent *e;
	struct ctm_entry other;
	uint64_t bytes = 0;
	struct stat st;
	char *end;

	while (stores && (e = readdir(stores))) {
		__u64 gpid = strtoull(e->d_name, &end, 10);

		if (*end || gpid == job->gpid || home_describe(-1, gpid, &other) || other.end)
			continue;
		home_use_owner(&other);
		if (other.uid != job->uid)
			continue;
		if (!fstatat(dirfd(stores), e->d_name, &st, 0))
			bytes += (uint64_t)st.st_size;
		if (rival_count == RIVALS_MAX)
			continue;
		rivals[rival_count] = homefs_table(&(struct ctm_homefs){ .gpid = gpid });
		rival_count += rivals[rival_count] >= 0;
	}
	if (stores)
		closedir(stores);
	return bytes;
}

static uint64_t room_of_store(const struct statvfs *disk, uint64_t rival_bytes)
{
	uint64_t free_bytes = disk->f_bavail * disk->f_frsize, share = free_bytes / USER_SHARE;

	return MIN(MIN(PROTECTED_BYTES, free_bytes / DISK_SHARE), share - MIN(share, rival_bytes));
}

/* The files are collected in memory, so that the disk is written only if they have changed. */
int temporary_protect(__u64 gpid, char lost[PATH_MAX])
{
	struct work *w = work_new();
	struct protected_head head;
	struct statvfs disk;
	char mark[80];
	int error;

	if (!w)
		return -ENOMEM;
	mkdir(PROTECTED_DIR, 0700);
	w->shares = !access(store_path(gpid, SHARES, mark), F_OK);	/* a boot resets the module's */
	w->fd = memfd_create("temporary", MFD_CLOEXEC);
	if (w->fd < 0 || statvfs(PROTECTED_DIR, &disk))
		return work_end(w, -errno, lost);
	error = home_describe(-1, gpid, &w->job);
	home_use_owner(&w->job);
	head = (struct protected_head){ HEAD_MAGIC, read_boot_id(), w->job.uid, w->job.gid };
	error = error ?: write_full(w->fd, &head, HEAD_SIZE);
	if (!error) {
		w->limits = (struct temporary_limits){
			PROTECTED_FILES, room_of_store(&disk, open_rivals(&w->job)),
			KEPT_FILE_MAX - sizeof(struct kept_file), PROTECTED_REST, false, NULL,
		};
		error = work_as(&(struct copier){ .uid = w->job.uid, .gid = w->job.gid },
				write_files, w, gpid);
	}
	while (rival_count)
		close(rivals[--rival_count]);
	if (error == -ETIMEDOUT)
		error = write_unlisted(w);
	if (!error && w->shares && mknod(mark, S_IFREG | 0600, 0) && errno != EEXIST)
		error = -errno;
	error = error ?: is_stored(w) ? 0 : store(w);
	if (!error && (home_describe(-1, gpid, &w->job) == -ESRCH || w->job.end))
		temporary_forget(gpid);		/* continuumd has already done that */
	return work_end(w, error, lost);
}

static int read_files(void *data)
{
	struct work *w = data;
	struct revived *r = &w->revived;
	int error = temporary_read(w->fd, HEAD_SIZE, w->table, w->is_wanted, r, w->lost);

	r->copy_count = temporary_find_copies(w->fd, HEAD_SIZE, r->copy,
					      sizeof(r->copy) / sizeof(*r->copy));
	return error;
}

int temporary_revive(const struct ctm_entry *job, bool (*is_wanted)(const char *path, bool saved),
		     struct revived *revived, char lost[PATH_MAX])
{
	static gid_t groups[NGROUPS_MAX];
	char path[80];
	struct protected_head head;
	const struct passwd *user;
	struct copier copier;
	struct work *w = work_new();
	int count = NGROUPS_MAX, error;

	if (!w)
		return -ENOMEM;
	w->is_wanted = is_wanted;
	w->fd = open(store_path(job->gpid, "", path), O_RDONLY | O_CLOEXEC);
	if (w->fd < 0)
		return work_end(w, errno == ENOENT ? 0 : -errno, lost);
	if (read_full(w->fd, &head, HEAD_SIZE) != HEAD_SIZE || head.magic != HEAD_MAGIC)
		return work_end(w, -EIO, lost);
	revived->came_back = head.boot != read_boot_id() && temporary_are_back(job->family);
	if (head.boot == read_boot_id() || revived->came_back)
		return work_end(w, 0, lost);
	copier = (struct copier){ .uid = head.uid, .gid = head.gid, .groups = groups };
	user = getpwuid(head.uid);
	if (user && getgrouplist(user->pw_name, head.gid, groups, &count) > 0)
		copier.group_count = (size_t)count;
	vanished_load();
	error = work_as(&copier, read_files, w, job->gpid);
	memcpy(revived, &w->revived, (size_t)((char *)&w->revived.file[w->revived.count] -
					      (char *)&w->revived));
	return work_end(w, error, lost);
}

char *temporary_journal(__u64 gpid, char path[80])
{
	return store_path(gpid, ".journal", path);
}

void temporary_forget(__u64 gpid)
{
	char path[80];

	unlink(store_path(gpid, "", path));
	unlink(store_path(gpid, ".new", path));
	unlink(store_path(gpid, SHARES, path));
	unlink(temporary_journal(gpid, path));
	journal_old_trim(path, NULL, 0);
	unlink(store_path(gpid, ".journal.new", path));
}
