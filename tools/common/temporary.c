// SPDX-License-Identifier: GPL-2.0
/*
 * Finds a job's temporary files; see temporary.h.
 */
#include <dirent.h>
#include <fcntl.h>
#include <mntent.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "kept_file.h"
#include "temporary.h"

#define SAVED_MAX	256
#define SAVED_BYTES	(32u << 20)
#define DEPTH_MAX	32
#define SLACK_S		2	/* the job runs before its mark is made */
#define PUBLIC		(S_ISVTX | ACCESSPERMS)

struct search {
	uid_t uid;
	time_t since;
	dev_t device;
	unsigned int count;
	size_t bytes;
	void (*each)(const char *path, bool savable, void *data);
	void *data;
	char path[PATH_MAX];
};

static void report(struct search *s, const struct stat *st, unsigned int depth)
{
	size_t size = S_ISREG(st->st_mode) ? (size_t)st->st_size : 0;
	bool savable = depth <= CTM_KEPT_DEPTH && s->count < SAVED_MAX &&
		       size <= KEPT_FILE_MAX - sizeof(struct kept_file) &&
		       s->bytes + size <= SAVED_BYTES &&
		       (S_ISDIR(st->st_mode) || (S_ISREG(st->st_mode) && st->st_nlink == 1));

	s->count += savable;
	s->bytes += savable ? size : 0;
	s->each(s->path, savable, s->data);
}

/* Return false if the directory @fd, which is consumed, is empty. Its path is s->path. */
static bool search_directory(struct search *s, int fd, unsigned int depth)
{
	size_t length = strlen(s->path);
	DIR *list = fdopendir(fd);
	bool any = false;
	struct dirent *e;
	struct stat st;

	while (list && (e = readdir(list))) {
		if (!strcmp(e->d_name, ".") || !strcmp(e->d_name, ".."))
			continue;
		any = true;
		/* A socket is of no use without the program that has bound it. */
		if (length + strlen(e->d_name) + 2 > sizeof(s->path) ||
		    fstatat(fd, e->d_name, &st, AT_SYMLINK_NOFOLLOW) || st.st_uid != s->uid ||
		    st.st_dev != s->device || S_ISSOCK(st.st_mode))
			continue;
		s->path[length] = '/';
		strcpy(s->path + length + 1, e->d_name);
		if (S_ISDIR(st.st_mode) && depth < DEPTH_MAX &&
		    search_directory(s, openat(fd, e->d_name, O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC),
				     depth + 1))
			continue;
		if (st.st_ctime >= s->since || (S_ISREG(st.st_mode) && st.st_atime >= s->since))
			report(s, &st, depth);
	}
	s->path[length] = '\0';
	if (list)
		closedir(list);
	return any;
}

static void search_root(struct search *s, const char *path)
{
	struct stat st;

	if (stat(path, &st) || (st.st_mode & PUBLIC) != PUBLIC)
		return;
	s->device = st.st_dev;
	snprintf(s->path, sizeof(s->path), "%s", path);
	search_directory(s, open(path, O_DIRECTORY | O_CLOEXEC), 0);
}

void temporary_each(const struct ctm_entry *job,
		    void (*each)(const char *path, bool savable, void *data), void *data)
{
	struct search s = { .uid = job->uid, .each = each, .data = data };
	const struct mntent *mount;
	struct stat mark;
	FILE *table;

	if (job->end || !(job->flags & CTM_ADOPT_USED_DISK))
		return;
	snprintf(s.path, sizeof(s.path), STARTED_DIR "/%llu", job->family);
	s.since = stat(s.path, &mark) ? 0 : mark.st_mtime - SLACK_S;
	search_root(&s, "/tmp");
	table = setmntent("/proc/self/mounts", "re");
	while (table && (mount = getmntent(table)))
		if (!strcmp(mount->mnt_type, "tmpfs") && strcmp(mount->mnt_dir, "/tmp"))
			search_root(&s, mount->mnt_dir);
	if (table)
		endmntent(table);
}
