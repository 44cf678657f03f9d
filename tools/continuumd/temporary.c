// SPDX-License-Identifier: GPL-2.0
/*
 * Saves and restores closed temporary files, with the rights of their user.
 *
 * Each user has one file in STORE_DIR: a struct store_head, and a struct kept_file for each file.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "cgroup.h"
#include "common/io.h"
#include "common/kept_file.h"
#include "common/rehome.h"
#include "common/temporary.h"
#include "log.h"
#include "node.h"
#include "park.h"
#include "temporary.h"

#define STORE_DIR	STATE_DIR "/temporary"
#define JOBS_MAX	16384

struct store_head {
	char boot[40];
	struct owner owner;
};

static const struct ctm_entry *job;	/* the user's oldest job that has used the disk, if any */
static int store_fd;

static char *mark_path(__u64 gpid, char path[64])
{
	snprintf(path, 64, STARTED_DIR "/%llu", gpid);
	return path;
}

void temporary_note_start(__u64 gpid, uid_t uid, pid_t caller)
{
	char path[64], directory[64];
	struct statx st = { 0 };

	snprintf(directory, sizeof(directory), "/proc/%d/cwd", caller);
	statx(AT_FDCWD, directory, AT_STATX_DONT_SYNC, STATX_INO, &st);
	snprintf(directory, sizeof(directory), "%llu %llu",
		 (unsigned long long)makedev(st.stx_dev_major, st.stx_dev_minor), st.stx_ino);
	if (!symlink(directory, mark_path(gpid, path)) && lchown(path, uid, (gid_t)-1))
		log_warning("%s: %s", path, strerror(errno));
}

void temporary_note_end(__u64 gpid)
{
	char path[64];

	unlink(mark_path(gpid, path));
}

static void read_boot(char boot[40])
{
	memset(boot, 0, 40);
	control_read("/proc/sys/kernel/random", "boot_id", boot, 40);
}

/* The owner may lack the permission to read, but can always take it. */
static int open_own(const char *path)
{
	const int flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK;
	int fd = open(path, flags);
	struct stat st;

	if (fd >= 0 || errno != EACCES || lstat(path, &st) || chmod(path, st.st_mode | S_IRUSR))
		return fd;
	fd = open(path, flags);
	chmod(path, st.st_mode);
	return fd;
}

static void save_file(const char *path, bool savable, void *failed)
{
	int fd = savable ? open_own(path) : -1;
	struct kept_file *copy = kept_file_save(fd);

	if (!copy || write_full(store_fd, copy, copy->size))
		*(bool *)failed = true;
	free(copy);
	close(fd);
}

static bool save_files(const char *unused)
{
	bool failed = false;

	(void)unused;
	temporary_each(job, save_file, &failed);
	return !failed;
}

static void save_user(void)
{
	static struct store_head store;
	char path[64];

	if (!database_find_owner(job->family, &store.owner))
		store.owner = (struct owner){ .uid = job->uid, .gid = job->gid };
	read_boot(store.boot);
	mkdir(STORE_DIR, 0700);
	snprintf(path, sizeof(path), STORE_DIR "/%u", job->uid);
	store_fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (write_full(store_fd, &store, sizeof(store)) ||
	    !park_as_owner(&store.owner, save_files, NULL) || fsync(store_fd))
		log_warning("not all temporary files of the processes of user %u can be saved",
			    job->uid);
	close(store_fd);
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

void temporary_save(const struct config *config)
{
	struct ctm_entry *jobs = calloc(JOBS_MAX, sizeof(*jobs));
	struct ctm_home arg = {
		.op = CTM_HOME_DESCRIBE, .serial = node_id(config), .count = JOBS_MAX,
		.entries = (uintptr_t)jobs,
	};

	if (!jobs || rehome_call(-1, &arg))
		arg.count = 0;
	if (arg.count)
		qsort(jobs, arg.count, sizeof(*jobs), by_user_and_age);
	job = NULL;
	for (const struct ctm_entry *e = jobs; e < jobs + arg.count; e++) {
		if (e->end || (job && job->uid == e->uid))
			continue;
		job = e;
		save_user();
	}
	free(jobs);
}

static bool restore_files(const char *unused)
{
	struct kept_file *copy = malloc(KEPT_FILE_MAX);
	bool whole = copy;
	ssize_t got;

	(void)unused;
	for (off_t at = sizeof(struct store_head);
	     copy && (got = pread(store_fd, copy, KEPT_FILE_MAX, at)); at += copy->size) {
		int fd;

		if (got < (ssize_t)sizeof(*copy) || got < copy->size || !copy->size)
			return false;
		fd = kept_file_restore(copy, copy->size);
		whole &= fd >= 0 || fd == -EEXIST;
		close(fd);
	}
	return whole;
}

void temporary_restore(void)
{
	DIR *list = opendir(STORE_DIR);
	static struct store_head store;
	struct dirent *e;
	char boot[40];

	mkdir(STARTED_DIR, 0755);
	read_boot(boot);
	while (list && (e = readdir(list))) {
		store_fd = openat(dirfd(list), e->d_name, O_RDONLY | O_CLOEXEC);
		if (read_full(store_fd, &store, sizeof(store)) == sizeof(store) &&
		    memcmp(store.boot, boot, sizeof(boot)) &&
		    !park_as_owner(&store.owner, restore_files, NULL))
			log_error("not all temporary files of user %u can be made again",
				  store.owner.uid);
		close(store_fd);
		unlinkat(dirfd(list), e->d_name, 0);
	}
	if (list)
		closedir(list);
}
