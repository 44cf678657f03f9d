// SPDX-License-Identifier: GPL-2.0
/*
 * Writes and reads stores of temporary files; see temporary_store.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "config.h"
#include "descriptors.h"
#include "homefs.h"
#include "io.h"
#include "kept_file.h"
#include "rehome.h"
#include "temporary_store.h"

#define PROTECTED_DIR	STATE_DIR "/protected"
#define LOST_MAX	32	/* names of unsaved files in a store */
#define STORE_MAX	(34u << 20)
#define DISK_SHARE	128	/* a store takes at most this part of the free space */
#define USER_SECONDS	20
#define HEAD_SIZE	sizeof(uint64_t)

/* Return false if the child has not ended in time. */
static bool await_copier(const struct copier *copier, struct pollfd *end)
{
	for (unsigned int waited = 0; waited < USER_SECONDS; waited++) {
		if (copier->waiting)
			copier->waiting();
		if (poll(end, 1, 1000) > 0)
			return true;
	}
	return false;
}

int temporary_as_user(const struct copier *copier, int (*work)(void *data), void *data)
{
	struct pollfd end = { .events = POLLIN };
	pid_t pid = fork();
	int status;

	if (!pid) {
		prctl(PR_SET_NAME, TEMPORARY_COPIER);
		close_all_but((int[]){ copier->store, copier->table }, 2);
		_exit(setgroups(copier->group_count, copier->groups) || setegid(copier->gid) ||
		      seteuid(copier->uid) ? EPERM : -work(data));
	}
	if (pid < 0)
		return -errno;
	end.fd = (int)syscall(SYS_pidfd_open, pid, 0);
	if (!await_copier(copier, &end)) {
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
	int fd, table, error;
	size_t room;
	unsigned int lost_count;
	char *lost;
};

/* The owner may lack the permission to read, but can always take it. */
static int open_own(const char *path, bool running)
{
	const int flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOATIME;
	int fd = open(path, flags);
	struct stat st;

	if (fd >= 0 || errno != EACCES || running || lstat(path, &st) ||
	    chmod(path, st.st_mode | S_IRUSR))
		return fd;
	fd = open(path, flags);
	chmod(path, st.st_mode);
	return fd;
}

static void write_file(const char *path, bool savable, void *data)
{
	static struct kept_file name = { .size = sizeof(name), .mode = KEPT_LOST };
	struct writer *w = data;
	int fd = savable ? open_own(path, w->table >= 0) : -1;
	struct kept_file *copy = kept_file_save(fd);
	struct stat st;

	if (copy && copy->size <= w->room) {
		w->room -= copy->size;
		copy->mode |= temporary_is_own(w->table, fd) ? KEPT_OWN : 0;
		w->error = w->error ?: write_full(w->fd, copy, copy->size);
	} else if (!lstat(path, &st) && w->lost_count++ < LOST_MAX) {
		strcpy(w->lost, path);
		strcpy(name.path, path);
		w->error = w->error ?: write_full(w->fd, &name, sizeof(name));
	}
	free(copy);
	close(fd);
}

int temporary_write(const struct ctm_entry *job, int fd, int table, size_t room,
		    char lost[PATH_MAX])
{
	struct writer w = { .fd = fd, .table = table, .room = room, .lost = lost };

	lost[0] = '\0';
	temporary_each(job, write_file, &w);
	return w.error;
}

static bool is_back(const struct kept_file *copy, int table)
{
	struct stat st;
	int fd;

	if (copy->mode & KEPT_LOST)
		return !lstat(copy->path, &st) && st.st_uid == geteuid();
	fd = kept_file_restore(copy, copy->size);
	if (fd >= 0 && copy->mode & KEPT_OWN)
		temporary_note_own(table, fd);
	close(fd);
	/* Another user may have taken the name since the boot. */
	return fd >= 0 || (fd == -EEXIST && !lstat(copy->path, &st) && st.st_uid == geteuid());
}

int temporary_read(int fd, off_t at, int table, bool (*is_wanted)(const char *path, bool saved),
		   char lost[PATH_MAX])
{
	struct kept_file *copy = malloc(KEPT_FILE_MAX);
	int error = copy ? 0 : -ENOMEM;
	ssize_t got;

	lost[0] = '\0';
	for (; !error && (got = pread(fd, copy, KEPT_FILE_MAX, at)); at += copy->size) {
		if (got < (ssize_t)sizeof(*copy) || got < copy->size || !copy->size ||
		    copy->path[PATH_MAX - 1])
			error = -EIO;
		else if ((!is_wanted || is_wanted(copy->path, !(copy->mode & KEPT_LOST))) &&
			 !is_back(copy, table))
			strcpy(lost, copy->path);
	}
	free(copy);
	return error;
}

/* ---- the store of a protected job ---- */

/* It begins with the boot id. A child with the user's rights works on this, in shared memory. */
struct work {
	struct ctm_entry job;
	int fd, table;
	size_t room;
	bool (*is_wanted)(const char *path, bool saved);
	char lost[PATH_MAX];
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

static int write_files(void *data)
{
	struct work *w = data;

	return temporary_write(&w->job, w->fd, w->table, w->room, w->lost);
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

/* The files are collected in memory, so that the disk is written only if they have changed. */
int temporary_protect(__u64 gpid, char lost[PATH_MAX])
{
	struct ctm_home arg = { .op = CTM_HOME_DESCRIBE, .gpid = gpid, .count = 1 };
	struct work *w = work_new();
	uint64_t boot = read_boot_id();
	struct statvfs disk;
	int error;

	if (!w)
		return -ENOMEM;
	mkdir(PROTECTED_DIR, 0700);
	w->fd = memfd_create("temporary", MFD_CLOEXEC);
	if (w->fd < 0 || statvfs(PROTECTED_DIR, &disk))
		return work_end(w, -errno, lost);
	w->room = disk.f_bavail * disk.f_frsize / DISK_SHARE;
	if (w->room > STORE_MAX)
		w->room = STORE_MAX;
	arg.entries = (uintptr_t)&w->job;
	error = rehome_call(-1, &arg) ?: !arg.count ? -ESRCH : write_full(w->fd, &boot, HEAD_SIZE);
	error = error ?: work_as(&(struct copier){ .uid = w->job.uid, .gid = w->job.gid },
				 write_files, w, gpid);
	if (error == -ETIMEDOUT)
		error = write_unlisted(w);
	return work_end(w, error ?: is_stored(w) ? 0 : store(w), lost);
}

static int read_files(void *data)
{
	struct work *w = data;

	return temporary_read(w->fd, HEAD_SIZE, w->table, w->is_wanted, w->lost);
}

int temporary_revive(const struct ctm_entry *job, bool (*is_wanted)(const char *path, bool saved),
		     char lost[PATH_MAX])
{
	static gid_t groups[NGROUPS_MAX];
	char path[80];
	uint64_t boot;
	const struct passwd *user = getpwuid(job->uid);
	struct copier copier = { .uid = job->uid, .gid = job->gid, .groups = groups };
	struct work *w = work_new();
	int count = NGROUPS_MAX;

	if (!w)
		return -ENOMEM;
	w->is_wanted = is_wanted;
	w->fd = open(store_path(job->gpid, "", path), O_RDONLY | O_CLOEXEC);
	if (w->fd < 0)
		return work_end(w, errno == ENOENT ? 0 : -errno, lost);
	if (read_full(w->fd, &boot, HEAD_SIZE) != HEAD_SIZE)
		return work_end(w, -EIO, lost);
	if (boot == read_boot_id())
		return work_end(w, 0, lost);
	if (user && getgrouplist(user->pw_name, job->gid, groups, &count) > 0)
		copier.group_count = (size_t)count;
	return work_end(w, work_as(&copier, read_files, w, job->gpid), lost);
}

void temporary_forget(__u64 gpid)
{
	char path[80];

	unlink(store_path(gpid, "", path));
	unlink(store_path(gpid, ".new", path));
}
