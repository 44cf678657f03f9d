// SPDX-License-Identifier: GPL-2.0
/*
 * Saves and restores closed temporary files, with the rights of their user.
 *
 * Each user has one file in STORE_DIR: a struct store_head, and a store of temporary_store.h.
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

#include "common/io.h"
#include "common/rehome.h"
#include "common/temporary_store.h"
#include "log.h"
#include "node.h"
#include "park.h"
#include "temporary.h"

#define STORE_DIR	STATE_DIR "/temporary"
#define JOBS_MAX	16384

struct store_head {
	char boot[BOOT_ID_ROOM];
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
	temporary_forget(gpid);
}

static int save_files(void *unused)
{
	char lost[PATH_MAX];
	int error = temporary_write(job, store_fd, false, SIZE_MAX, lost);

	(void)unused;
	if (lost[0])
		log_warning("the temporary file %s cannot be saved", lost);
	return error ?: lost[0] ? -EFBIG : 0;
}

static void save_user(void)
{
	static struct store_head store;
	char path[64];

	if (!database_find_owner(job->family, &store.owner))
		store.owner = (struct owner){ .uid = job->uid, .gid = job->gid };
	temporary_boot_id(store.boot);
	mkdir(STORE_DIR, 0700);
	snprintf(path, sizeof(path), STORE_DIR "/%u", job->uid);
	store_fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (write_full(store_fd, &store, sizeof(store)) ||
	    park_as_owner(&store.owner, store_fd, save_files, NULL) || fsync(store_fd))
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

static int restore_files(void *unused)
{
	char lost[PATH_MAX];
	int error = temporary_read(store_fd, sizeof(struct store_head), NULL, lost);

	(void)unused;
	if (lost[0])
		log_error("the temporary file %s is gone", lost);
	return error ?: lost[0] ? -ENOENT : 0;
}

void temporary_restore(void)
{
	DIR *list = opendir(STORE_DIR);
	static struct store_head store;
	struct dirent *e;
	char boot[BOOT_ID_ROOM];

	mkdir(STARTED_DIR, 0755);
	temporary_boot_id(boot);
	while (list && (e = readdir(list))) {
		store_fd = openat(dirfd(list), e->d_name, O_RDONLY | O_CLOEXEC);
		if (read_full(store_fd, &store, sizeof(store)) == sizeof(store) &&
		    memcmp(store.boot, boot, sizeof(boot)) &&
		    park_as_owner(&store.owner, store_fd, restore_files, NULL))
			log_error("not all temporary files of user %u can be made again",
				  store.owner.uid);
		close(store_fd);
		unlinkat(dirfd(list), e->d_name, 0);
	}
	if (list)
		closedir(list);
}
