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
#include "io.h"
#include "kept_file.h"
#include "rehome.h"
#include "temporary_store.h"

#define PROTECTED_DIR	STATE_DIR "/protected"
#define LOST_MAX	32	/* names of unsaved files in a store */
#define STORE_MAX	(34u << 20)
#define DISK_SHARE	128	/* a store takes at most this part of the free space */
#define USER_SECONDS	20

void temporary_boot_id(char boot[BOOT_ID_ROOM])
{
	int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);

	memset(boot, 0, BOOT_ID_ROOM);
	read_full(fd, boot, BOOT_ID_ROOM - 1);
	close(fd);
}

int temporary_as_user(const struct user_ids *ids, int fd, int (*work)(void *data), void *data)
{
	struct pollfd end = { .events = POLLIN };
	pid_t pid = fork();
	int status;

	if (!pid) {
		prctl(PR_SET_NAME, TEMPORARY_COPIER);
		close_all_but(&fd, 1);
		_exit(setgroups(ids->group_count, ids->groups) || setegid(ids->gid) ||
		      seteuid(ids->uid) ? EPERM : -work(data));
	}
	if (pid < 0)
		return -errno;
	end.fd = (int)syscall(SYS_pidfd_open, pid, 0);
	while (poll(&end, 1, USER_SECONDS * 1000) < 0 && errno == EINTR)
		;
	if (!end.revents) {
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
	int fd, error;
	bool running;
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
	int fd = savable ? open_own(path, w->running) : -1;
	struct kept_file *copy = kept_file_save(fd);
	struct stat st;

	if (copy && copy->size <= w->room) {
		w->room -= copy->size;
		w->error = w->error ?: write_full(w->fd, copy, copy->size);
	} else if (!lstat(path, &st) && w->lost_count++ < LOST_MAX) {
		strcpy(w->lost, path);
		strcpy(name.path, path);
		w->error = w->error ?: write_full(w->fd, &name, sizeof(name));
	}
	free(copy);
	close(fd);
}

int temporary_write(const struct ctm_entry *job, int fd, bool running, size_t room,
		    char lost[PATH_MAX])
{
	struct writer w = { .fd = fd, .running = running, .room = room, .lost = lost };

	lost[0] = '\0';
	temporary_each(job, write_file, &w);
	return w.error;
}

static bool is_back(const struct kept_file *copy)
{
	struct stat st;
	int fd;

	if (copy->mode & KEPT_LOST)
		return !lstat(copy->path, &st) && st.st_uid == geteuid();
	fd = kept_file_restore(copy, copy->size);
	close(fd);
	/* Another user may have taken the name since the boot. */
	return fd >= 0 || (fd == -EEXIST && !lstat(copy->path, &st) && st.st_uid == geteuid());
}

int temporary_read(int fd, off_t at, bool (*is_wanted)(const char *path, bool saved),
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
			 !is_back(copy))
			strcpy(lost, copy->path);
	}
	free(copy);
	return error;
}

/* ---- the store of a protected job ---- */

/* It begins with the boot id. A child with the user's rights works on this, in shared memory. */
struct work {
	struct ctm_entry job;
	int fd;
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

	return temporary_write(&w->job, w->fd, true, w->room, w->lost);
}

/* Another user may have filled /tmp with names. That must not stop the job's checkpoints. */
static int write_unlisted(struct work *w)
{
	static const struct kept_file name = {
		.size = sizeof(name), .mode = KEPT_LOST,
		.path = "temporary files that took too long to list",
	};

	strcpy(w->lost, name.path);
	return lseek(w->fd, BOOT_ID_ROOM, SEEK_SET) < 0 || ftruncate(w->fd, BOOT_ID_ROOM) ? -errno :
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
	char boot[BOOT_ID_ROOM];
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
	temporary_boot_id(boot);
	error = rehome_call(-1, &arg) ?: !arg.count ? -ESRCH : write_full(w->fd, boot, sizeof(boot));
	error = error ?: temporary_as_user(&(struct user_ids){ .uid = w->job.uid, .gid = w->job.gid },
					   w->fd, write_files, w);
	if (error == -ETIMEDOUT)
		error = write_unlisted(w);
	return work_end(w, error ?: is_stored(w) ? 0 : store(w), lost);
}

static int read_files(void *data)
{
	struct work *w = data;

	return temporary_read(w->fd, BOOT_ID_ROOM, w->is_wanted, w->lost);
}

int temporary_revive(const struct ctm_entry *job, bool (*is_wanted)(const char *path, bool saved),
		     char lost[PATH_MAX])
{
	static gid_t groups[NGROUPS_MAX];
	char path[80], now[BOOT_ID_ROOM], then[BOOT_ID_ROOM];
	const struct passwd *user = getpwuid(job->uid);
	struct user_ids ids = { job->uid, job->gid, 0, groups };
	struct work *w = work_new();
	int count = NGROUPS_MAX;

	if (!w)
		return -ENOMEM;
	w->is_wanted = is_wanted;
	w->fd = open(store_path(job->gpid, "", path), O_RDONLY | O_CLOEXEC);
	if (w->fd < 0)
		return work_end(w, errno == ENOENT ? 0 : -errno, lost);
	temporary_boot_id(now);
	if (read_full(w->fd, then, sizeof(then)) != sizeof(then))
		return work_end(w, -EIO, lost);
	if (!memcmp(now, then, sizeof(now)))
		return work_end(w, 0, lost);
	if (user && getgrouplist(user->pw_name, job->gid, groups, &count) > 0)
		ids.group_count = (size_t)count;
	return work_end(w, temporary_as_user(&ids, w->fd, read_files, w), lost);
}

void temporary_forget(__u64 gpid)
{
	char path[80];

	unlink(store_path(gpid, "", path));
	unlink(store_path(gpid, ".new", path));
}
