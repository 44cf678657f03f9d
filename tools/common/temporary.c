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
#include <sys/statvfs.h>
#include <unistd.h>

#include "config.h"
#include "homefs.h"
#include "kept_file.h"
#include "temporary.h"

#define BACK_DIR	"/run/continuum/back"	/* has an empty file for each family */
#define RESERVE_BYTES	(64u << 20)	/* this and a quarter of the other free space stay free */
#define DEPTH_MAX	32
#define PLACES_MAX	256
#define SLACK_S		2	/* the job runs before its mark is made */
#define PUBLIC		(S_ISVTX | ACCESSPERMS)

struct search {
	uid_t uid;
	time_t since;
	dev_t device;
	struct { unsigned long long device, inode; } places[PLACES_MAX];
	unsigned int place_count;
	bool old;
	struct temporary_limits left;
	void (*each)(const char *path, bool savable, void *data);
	void *data;
	char path[PATH_MAX];
};

static time_t start_of(const struct ctm_entry *job)
{
	char path[64];
	struct stat mark;

	snprintf(path, sizeof(path), STARTED_DIR "/%llu", job->family);
	return lstat(path, &mark) ? 0 : mark.st_mtime - SLACK_S;
}

static bool is_recent(const struct stat *st, time_t since)
{
	return st->st_ctime >= since || (S_ISREG(st->st_mode) && st->st_atime >= since);
}

static void each_root(void (*search)(void *data, const char *path), void *data)
{
	const struct mntent *mount;
	FILE *table;

	search(data, "/tmp");
	table = setmntent("/proc/self/mounts", "re");
	while (table && (mount = getmntent(table)))
		if (!strcmp(mount->mnt_type, "tmpfs") && strcmp(mount->mnt_dir, "/tmp"))
			search(data, mount->mnt_dir);
	if (table)
		endmntent(table);
}

/* ---- the files to save ---- */

struct temporary_limits temporary_share(unsigned int users)
{
	struct statvfs disk;
	uint64_t room = statvfs(STATE_DIR, &disk) ? 0 : (uint64_t)disk.f_bavail * disk.f_frsize;

	room = room > RESERVE_BYTES ? (room - RESERVE_BYTES) / 4 * 3 / (users ?: 1) : 0;
	return (struct temporary_limits){ TEMPORARY_FILES_MAX, room, UINT64_MAX };
}

/* The files are saved with their user's rights, though root may be searching now. */
static bool can_search(const struct search *s, const struct stat *st)
{
	return S_ISDIR(st->st_mode) &&
	       (!s->uid || (st->st_mode & (S_IRUSR | S_IXUSR)) == (S_IRUSR | S_IXUSR));
}

static void report(struct search *s, const struct stat *st, unsigned int depth)
{
	uint64_t size = S_ISREG(st->st_mode) ? (uint64_t)st->st_size : 0;
	bool savable = depth <= CTM_KEPT_DEPTH && s->left.files && size <= s->left.file_bytes &&
		       sizeof(struct kept_file) + size <= s->left.bytes &&
		       (S_ISDIR(st->st_mode) ? can_search(s, st) :
					      S_ISREG(st->st_mode) && st->st_nlink == 1);

	s->left.files -= savable;
	s->left.bytes -= savable ? sizeof(struct kept_file) + size : 0;
	s->each(s->path, savable, s->data);
}

static bool is_place(const struct search *s, unsigned long long device, unsigned long long inode)
{
	for (unsigned int i = 0; i < s->place_count; i++)
		if (s->places[i].device == device && s->places[i].inode == inode)
			return true;
	return false;
}

/* Collect the directories in which the user's jobs were started. */
static void find_places(struct search *s)
{
	DIR *marks = opendir(STARTED_DIR);
	unsigned long long device, inode;
	struct dirent *e;
	struct stat st;

	while (marks && s->place_count < PLACES_MAX && (e = readdir(marks))) {
		char text[64] = "";

		if (fstatat(dirfd(marks), e->d_name, &st, AT_SYMLINK_NOFOLLOW) ||
		    st.st_uid != s->uid ||
		    readlinkat(dirfd(marks), e->d_name, text, sizeof(text) - 1) < 0 ||
		    sscanf(text, "%llu %llu", &device, &inode) != 2 || is_place(s, device, inode))
			continue;
		s->places[s->place_count].device = device;
		s->places[s->place_count++].inode = inode;
	}
	if (marks)
		closedir(marks);
}

/*
 * Return false if the directory @fd, which is consumed, has no file of the user. Its path is
 * s->path. With @all, it lies below a job's starting directory.
 */
static bool search_directory(struct search *s, int fd, unsigned int depth, bool all)
{
	size_t length = strlen(s->path);
	DIR *list = fdopendir(fd);
	bool any = false, inside, recent;
	struct dirent *e;
	struct stat st;

	while (list && (e = readdir(list))) {
		if (!strcmp(e->d_name, ".") || !strcmp(e->d_name, ".."))
			continue;
		/* A socket is of no use without the program that has bound it. */
		if (length + strlen(e->d_name) + 2 > sizeof(s->path) ||
		    fstatat(fd, e->d_name, &st, AT_SYMLINK_NOFOLLOW) || st.st_uid != s->uid ||
		    st.st_dev != s->device || S_ISSOCK(st.st_mode))
			continue;
		any = true;
		s->path[length] = '/';
		strcpy(s->path + length + 1, e->d_name);
		inside = all || is_place(s, st.st_dev, st.st_ino);
		if (can_search(s, &st) && depth < DEPTH_MAX &&
		    search_directory(s, openat(fd, e->d_name, O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC),
				     depth + 1, inside))
			continue;
		recent = is_recent(&st, s->since);
		if (s->old ? inside && !recent : recent)
			report(s, &st, depth);
	}
	s->path[length] = '\0';
	if (list)
		closedir(list);
	return any;
}

static void search_root(void *data, const char *path)
{
	struct search *s = data;
	struct stat st;

	if (stat(path, &st) || (st.st_mode & PUBLIC) != PUBLIC)
		return;
	s->device = st.st_dev;
	snprintf(s->path, sizeof(s->path), "%s", path);
	search_directory(s, open(path, O_DIRECTORY | O_CLOEXEC), 0, false);
}

void temporary_each(const struct ctm_entry *job, const struct temporary_limits *limits,
		    void (*each)(const char *path, bool savable, void *data), void *data)
{
	struct search s = { .uid = job->uid, .left = *limits, .each = each, .data = data };

	if (job->end)
		return;
	s.since = job->flags & CTM_ADOPT_USED_DISK ? start_of(job) : LONG_MAX;
	find_places(&s);
	/* The job's results must not lose their room to older files. */
	each_root(search_root, &s);
	s.old = true;
	each_root(search_root, &s);
}

/* ---- a job's own files ---- */

struct own_search {
	uid_t uid;
	time_t since;
	int table;
	dev_t device;
	bool ended;
	bool (*each)(const char *path, const struct stat *st, void *data);
	void *data;
	char path[PATH_MAX];
};

static uint32_t test_file(int table, int fd)
{
	struct ctm_homefs test = { .flags = CTM_HOMEFS_TEST, .fd = fd };

	return homefs_call(table, CTM_HOMEFS_TEMPORARY, &test) ? 0 : test.state;
}

bool temporary_has_own(int table)
{
	return test_file(table, -1);
}

bool temporary_is_own(int table, int fd)
{
	return fd >= 0 && test_file(table, fd);
}

void temporary_note_own(int table, int fd)
{
	homefs_call(table, CTM_HOMEFS_TEMPORARY, &(struct ctm_homefs){ .fd = fd });
}

/* The module also records a file that the job has only opened for writing. */
static bool is_own(const struct own_search *s, int directory, const char *name,
		   const struct stat *st)
{
	uint32_t state;
	int fd;

	if (S_ISSOCK(st->st_mode) || !is_recent(st, s->since))
		return false;
	fd = openat(directory, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return false;
	state = test_file(s->table, fd);
	close(fd);
	return state & CTM_HOMEFS_OWN || (state && st->st_uid == s->uid);
}

/* The directory @fd is consumed. Its path is s->path. */
static void search_own(struct own_search *s, int fd, unsigned int depth)
{
	size_t length = strlen(s->path);
	DIR *list = fdopendir(fd);
	struct dirent *e;
	struct stat st;

	while (list && !s->ended && (e = readdir(list))) {
		if (!strcmp(e->d_name, ".") || !strcmp(e->d_name, "..") ||
		    length + strlen(e->d_name) + 2 > sizeof(s->path) ||
		    fstatat(fd, e->d_name, &st, AT_SYMLINK_NOFOLLOW) || st.st_dev != s->device)
			continue;
		s->path[length] = '/';
		strcpy(s->path + length + 1, e->d_name);
		if (is_own(s, fd, e->d_name, &st))
			s->ended = !s->each(s->path, &st, s->data);
		if (S_ISDIR(st.st_mode) && depth < DEPTH_MAX)
			search_own(s, openat(fd, e->d_name, O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC),
				   depth + 1);
	}
	s->path[length] = '\0';
	if (list)
		closedir(list);
}

static void search_own_root(void *data, const char *path)
{
	struct own_search *s = data;
	struct stat st;

	if (stat(path, &st))
		return;
	s->device = st.st_dev;
	snprintf(s->path, sizeof(s->path), "%s", path);
	search_own(s, open(path, O_DIRECTORY | O_CLOEXEC), 0);
}

void temporary_each_own(const struct ctm_entry *job, int table,
			bool (*each)(const char *path, const struct stat *st, void *data),
			void *data)
{
	struct own_search s = {
		.uid = job->uid, .since = start_of(job), .table = table, .each = each, .data = data,
	};

	if (temporary_has_own(table))
		each_root(search_own_root, &s);
}

static char *back_path(__u64 family, char path[64])
{
	snprintf(path, 64, BACK_DIR "/%llu", family);
	return path;
}

bool temporary_are_back(__u64 family)
{
	char path[64];

	return !access(back_path(family, path), F_OK);
}

void temporary_note_back(__u64 family)
{
	char path[64];

	/* A file server looks for it with the rights of its user. */
	if (!mkdir(BACK_DIR, 0755))
		chmod(BACK_DIR, 0755);
	mknod(back_path(family, path), S_IFREG | 0644, 0);
}
