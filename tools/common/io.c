// SPDX-License-Identifier: GPL-2.0
/*
 * Whole reads and writes, and directories that users cannot lock.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/fsuid.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "config.h"
#include "io.h"

ssize_t read_full(int fd, void *to, size_t length)
{
	size_t done = 0;

	while (done < length) {
		ssize_t n = read(fd, (char *)to + done, length - done);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return -errno;
		if (!n)
			break;
		done += (size_t)n;
	}
	return (ssize_t)done;
}

int write_full(int fd, const void *from, size_t length)
{
	const char *at = from;

	while (length) {
		ssize_t n = write(fd, at, length);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return -errno;
		at += n;
		length -= (size_t)n;
	}
	return 0;
}

int write_sparse(int fd, const void *from, size_t length)
{
	static const char zeros[4096];
	const char *data = from, *end = data + length, *at = data;
	int error = 0;

	for (size_t n; !error && at < end; at += n) {
		n = MIN((size_t)(end - at), sizeof(zeros));
		if (memcmp(at, zeros, n))
			continue;
		error = write_full(fd, data, (size_t)(at - data));
		if (!error && lseek(fd, (off_t)n, SEEK_CUR) < 0)
			error = -errno;
		data = at + n;
	}
	if (error || data < end)
		return error ?: write_full(fd, data, (size_t)(end - data));
	return length && ftruncate(fd, lseek(fd, 0, SEEK_CUR)) ? -errno : 0;
}

static int copy_with(int (*put)(int fd, const void *from, size_t length), int to, int from, uint64_t length)
{
	static char buffer[128 << 10];
	int error = 0;

	for (size_t n; length && !error; length -= n) {
		n = length < sizeof(buffer) ? length : sizeof(buffer);
		error = read_full(from, buffer, n) == (ssize_t)n ? put(to, buffer, n) : -EIO;
	}
	return error;
}

int copy_full(int to, int from, uint64_t length)
{
	return copy_with(write_full, to, from, length);
}

int copy_sparse(int to, int from, uint64_t length)
{
	return copy_with(write_sparse, to, from, length);
}

int make_directory(const char *path)
{
	return access(path, F_OK) && mkdir(path, UNLISTED_MODE) && errno != EEXIST ? -errno : 0;
}

int sync_directory(const char *path)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int error = fd < 0 || fsync(fd) ? -errno : 0;

	close(fd);
	return error;
}

int make_unlisted(const char *path)
{
	int error = make_directory(path);
	struct stat st;

	if (!error && !stat(path, &st) && st.st_mode & S_IROTH)
		chmod(path, st.st_mode & ~(st.st_gid ? S_IROTH : S_IROTH | S_IRGRP));
	return error;
}

bool is_fault(int error)
{
	return error == EIO || error == ESTALE || error == ETIMEDOUT || error == EREMOTEIO ||
	       error == ENOTCONN || error == EHOSTDOWN || error == ESHUTDOWN || error == EKEYEXPIRED ||
	       error == ENOMEM || error == EMFILE || error == ENFILE;
}

bool is_open_as(int fd, const struct stat *st)
{
	struct stat own;

	return !fstat(fd, &own) && own.st_dev == st->st_dev && own.st_ino == st->st_ino;
}

bool is_foreign(const struct stat *st)
{
	return st->st_uid && st->st_uid != geteuid();
}

bool is_pipe_or_socket(int fd)
{
	struct stat st;

	return !fstat(fd, &st) && (S_ISFIFO(st.st_mode) || S_ISSOCK(st.st_mode));
}

int reopen_path(int path_fd, int flags)
{
	char link[32];
	int fd;

	snprintf(link, sizeof(link), "/proc/self/fd/%d", path_fd);
	fd = open(link, flags | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

int reopen_as_owner(int path_fd, int flags)
{
	int fd = reopen_path(path_fd, flags);
	struct stat st;
	char link[32];

	if (fd != -EACCES)
		return fd;
	snprintf(link, sizeof(link), "/proc/self/fd/%d", path_fd);
	if (fstat(path_fd, &st) || !S_ISREG(st.st_mode) || chmod(link, st.st_mode | S_IRUSR | S_IWUSR))
		return -EACCES;
	fd = reopen_path(path_fd, flags);
	chmod(link, st.st_mode);
	return fd;
}

bool path_is_within(const char *path, const char *top)
{
	size_t length = strlen(top);

	return !strncmp(path, top, length) && (!path[length] || path[length] == '/');
}

struct mntent *next_mount(FILE *table, struct mount_line *line)
{
	char *last = &line->text[sizeof(line->text) - 1];
	struct mntent *entry;

	do {
		*last = 1;
		entry = getmntent_r(table, &line->entry, line->text, sizeof(line->text));
	} while (entry && !*last);
	return entry;
}

void unescape_mount(char *text)
{
	char *to = text;

	for (; *text; text++) {
		if (*text == '\\' && strspn(text + 1, "01234567") >= 3) {
			*to++ = (char)((text[1] & 7) << 6 | (text[2] & 7) << 3 | (text[3] & 7));
			text += 3;
		} else {
			*to++ = *text;
		}
	}
	*to = '\0';
}

uint64_t read_boot_id(void)
{
	int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
	char text[64] = "";

	read_full(fd, text, sizeof(text) - 1);
	close(fd);
	return strtoull(text, NULL, 16) << 32 | (uint32_t)strtoull(text + 24, NULL, 16) | 1;
}

int64_t monotonic_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

void return_to_fsuid(uid_t uid)
{
	setfsuid(uid);
	if ((uid_t)setfsuid((uid_t)-1) != uid)
		_exit(125);
}

/* The capabilities keep the user from attaching until the process is undumpable again. */
int drop_to_uid(uid_t uid)
{
	struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct none[2] = { 0 };

	prctl(PR_SET_KEEPCAPS, 1);
	if (setresuid(uid, uid, uid) || prctl(PR_SET_DUMPABLE, 0) ||
	    syscall(SYS_capset, &header, none))
		return -errno;
	prctl(PR_SET_KEEPCAPS, 0);
	return 0;
}

int64_t realtime_ns(void)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	return now.tv_sec * 1000000000 + now.tv_nsec;
}

int mount_privately(const char *type)
{
	int context = fsopen(type, FSOPEN_CLOEXEC);
	int root = context < 0 || fsconfig(context, FSCONFIG_CMD_CREATE, NULL, NULL, 0) ? -1 :
		   fsmount(context, FSMOUNT_CLOEXEC, 0);

	if (context >= 0)
		close(context);
	return root;
}

int open_private_proc(void)
{
	int proc = mount_privately("proc");

	return proc >= 0 ? proc : open("/proc", O_PATH | O_CLOEXEC);
}

int64_t boot_time_ns(void)
{
	struct timespec up;

	clock_gettime(CLOCK_BOOTTIME, &up);
	return realtime_ns() - up.tv_sec * 1000000000 - up.tv_nsec;
}

bool read_proc(unsigned int pid, const char *file, const char *key, char value[PATH_MAX])
{
	int proc = open_private_proc();
	bool found = false;
	FILE *in;

	snprintf(value, PATH_MAX, "%u/%s", pid, file);
	in = fdopen(openat(proc, value, O_RDONLY | O_CLOEXEC), "r");
	close(proc);
	while (in && !found && fgets(value, PATH_MAX, in))
		found = !strncmp(value, key, strlen(key));
	if (in)
		fclose(in);
	if (found)
		memmove(value, value + strlen(key), strlen(value) - strlen(key) + 1);
	value[strcspn(value, "\n")] = '\0';
	return found;
}

FILE *open_members(unsigned int pid)
{
	char cgroup[PATH_MAX], path[PATH_MAX + 64];

	if (!read_proc(pid, "cgroup", "0::", cgroup)) {
		errno = ESRCH;
		return NULL;
	}
	snprintf(path, sizeof(path), "/sys/fs/cgroup%s/cgroup.procs", cgroup);
	return fopen(path, "re");
}

uint64_t pending_signals(pid_t pid)
{
	char value[PATH_MAX];

	return read_proc((unsigned int)pid, "status", "ShdPnd:", value) ? strtoull(value, NULL, 16) : 0;
}
