// SPDX-License-Identifier: GPL-2.0
/*
 * The file handles of a checkpoint; see saved_handles.h.
 *
 * open_by_handle_at(2) finds the path of any directory, but that of a regular file only while the
 * kernel has its name cached. Other regular files are looked for in the directory that had them.
 * A path counts only if the process's user reaches the same handle through it.
 *
 * 9p and SMB have no handles, so the inode number stands in. A later file can get that number. A
 * file with another name therefore counts only if it is old enough, or has the old mtime.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/file_handle.h"
#include "common/io.h"
#include "common/kept_file.h"
#include "common/trusted_path.h"
#include "continuumctl/util/output.h"
#include "lib/cluster.h"
#include "saved_handles.h"
#include "view/mounts.h"

#define CLOCK_SLACK_S	2	/* the time that a client has cached is not exactly the server's */

struct known_file {
	union handle handle;
	int64_t modified;	/* as in struct ctm_rec_handle */
	char *path;		/* in the checkpoint */
	char *new_path;		/* or NULL */
	bool is_elsewhere;
};

static struct list known;	/* sorted by path after the first pass */
static struct list watched;	/* of paths */
static bool has_new_paths;

#define each_known(k) \
	for (struct known_file *k = known.items; k < (struct known_file *)known.items + known.count; k++)

static int compare_known(const void *a, const void *b)
{
	return strcmp(((const struct known_file *)a)->path, ((const struct known_file *)b)->path);
}

static struct known_file *find_known(const char *path)
{
	const struct known_file key = { .path = (char *)path };

	return known.count ? bsearch(&key, known.items, known.count, sizeof(key), compare_known) : NULL;
}

void saved_handles_forget(void)
{
	each_known(k) {
		free(k->path);
		free(k->new_path);
	}
	while (watched.count)
		free(((char **)watched.items)[--watched.count]);
	known.count = 0;
	has_new_paths = false;
}

static int add_known(const struct ctm_rec_handle *rec, size_t path_len)
{
	char *path = strndup(rec->path, path_len);
	struct known_file *k = path ? list_grow(&known, sizeof(*k)) : NULL;

	if (!k) {
		free(path);
		return no_memory();
	}
	*k = (struct known_file){ .handle.head = { rec->bytes, rec->type }, rec->modified, path };
	memcpy(k->handle.head.f_handle, rec->handle, rec->bytes);
	return 0;
}

static int add_watched(const struct ctm_rec_watch *rec)
{
	char *path = strndup(rec->path, rec->path_len);
	char **slot = path ? list_grow(&watched, sizeof(*slot)) : NULL;

	if (!slot) {
		free(path);
		return no_memory();
	}
	*slot = path;
	return 0;
}

/* A file that is open several times has as many records. */
static void sort_known(void)
{
	struct known_file *all = known.items;
	size_t kept = 0;

	if (known.count)
		qsort(all, known.count, sizeof(*all), compare_known);
	each_known(k) {
		if (kept && !compare_known(k, &all[kept - 1]))
			free(k->path);
		else
			all[kept++] = *k;
	}
	known.count = kept;
}

int saved_handles_scan(const struct ctm_rec *rec)
{
	const struct ctm_rec_handle *h = (const void *)(rec + 1);

	if (rec->type == CTM_REC_HEAD)		/* a restart makes many attempts */
		saved_handles_forget();
	if (rec->type == CTM_REC_END)
		sort_known();
	if (rec->type == CTM_REC_WATCH)
		return add_watched((const void *)(rec + 1));
	/* The validator does not know this record. */
	if (rec->type != CTM_REC_HANDLE || rec->len <= sizeof(*h) || h->path[0] != '/' ||
	    rec->len - sizeof(*h) >= CTM_PATH_MAX || h->bytes > CTM_HANDLE_BYTES ||
	    known.count >= 2 * CTM_FILES_MAX)
		return 0;
	return add_known(h, rec->len - sizeof(*h));
}

static bool has_only_number(const struct known_file *k)
{
	return k->handle.head.handle_type == CTM_HANDLE_NUMBER;
}

static uint64_t number_of(const struct known_file *k)
{
	uint64_t number;

	memcpy(&number, k->handle.head.f_handle, sizeof(number));
	return number;
}

/* Return: 1 if @fd is the file of @k, 0 if it is another one, or -errno if that is unknown */
static int compare_handle(const struct known_file *k, int fd)
{
	union handle now;
	struct stat st;

	if (!has_only_number(k))
		return handle_get(fd, "", &now) ?: handle_equal(&now, &k->handle);
	if (!mounts_has_server_numbers(fd))
		return -EOPNOTSUPP;
	return fstat(fd, &st) ? -errno : st.st_ino == number_of(k);
}

static int open_as_user(const struct saved_files *s, const char *path, unsigned int flags)
{
	return (int)trusted_open(path, s->creds[0]->fsuid, flags | O_CLOEXEC, 0);
}

static bool leads_to(const struct saved_files *s, const char *path, const struct known_file *k)
{
	int fd = open_as_user(s, path, O_PATH | O_NOFOLLOW);
	bool same = fd >= 0 && compare_handle(k, fd) > 0;

	close(fd);
	return same;
}

static int open_known(const struct saved_files *s, const struct known_file *k)
{
	int fd;

	saved_files_use_capabilities(1ull << CAP_DAC_READ_SEARCH);
	fd = handle_open(&k->handle, k->path, s->creds[0]->fsuid);
	saved_files_use_capabilities(s->creds[0]->cap_effective);
	return fd;
}

/* Return the entry for the first @length bytes of @path, or for the nearest directory above that. */
static const struct known_file *find_nearest(const char *path, size_t length)
{
	const struct known_file *k = NULL;
	char part[CTM_PATH_MAX];

	for (size_t end = length; end > 0 && !k; end--) {
		if (end < length && path[end] != '/')
			continue;
		snprintf(part, sizeof(part), "%.*s", (int)end, path);
		k = find_known(part);
	}
	return k;
}

/* Set @path to where the directory of @k is now. */
static void locate_directory(const struct known_file *k, char path[PATH_MAX])
{
	const int length = (int)(strrchr(k->path, '/') - k->path);
	const struct known_file *above = find_nearest(k->path, (size_t)length);
	const int moved = above && above->new_path ? (int)strlen(above->path) : 0;

	snprintf(path, PATH_MAX, "%s%.*s/", moved ? above->new_path : "", length - moved, k->path + moved);
}

static bool may_be_renamed(const struct known_file *k, int directory, const char *name)
{
	struct statx st;

	if (!has_only_number(k) || !strcmp(name, strrchr(k->path, '/') + 1))
		return true;
	if (statx(directory, name, AT_SYMLINK_NOFOLLOW, STATX_MTIME | STATX_BTIME, &st))
		return false;
	if (st.stx_mask & STATX_BTIME)
		return st.stx_btime.tv_sec - CLOCK_SLACK_S <= k->modified;
	return st.stx_mtime.tv_sec - CLOCK_SLACK_S <= k->modified &&
	       st.stx_mtime.tv_sec + CLOCK_SLACK_S >= k->modified;
}

static bool search_directory(const struct saved_files *s, const struct known_file *k, ino_t ino,
			     char path[PATH_MAX])
{
	const struct dirent *entry;
	bool found = false;
	size_t length;
	DIR *list;

	locate_directory(k, path);
	length = strlen(path);
	list = fdopendir(open_as_user(s, path, O_RDONLY | O_DIRECTORY));
	while (list && !found && (entry = readdir(list))) {
		snprintf(path + length, PATH_MAX - length, "%s", entry->d_name);
		found = entry->d_ino == ino && may_be_renamed(k, dirfd(list), entry->d_name) &&
			leads_to(s, path, k);
	}
	if (list)
		closedir(list);
	return found;
}

/* Would an inotify watch have reported the move of @k to @now? "tail -F" waits for that event. */
static bool is_move_watched(const struct known_file *k, const char *now)
{
	const size_t length = (size_t)(strrchr(k->path, '/') - k->path);
	char *const *watch = watched.items;
	char directory[PATH_MAX];

	locate_directory(k, directory);
	if (!strncmp(now, directory, strlen(directory)) &&
	    !strcmp(now + strlen(directory), k->path + length + 1))
		return false;		/* only a directory above it has moved */
	for (size_t i = 0; i < watched.count; i++)
		if (!strcmp(watch[i], k->path) || (!strncmp(watch[i], k->path, length) && !watch[i][length]))
			return true;
	return false;
}

/* Return false if the file is gone, as far as one can tell. Otherwise @path is its path, or "". */
static bool locate(const struct saved_files *s, const struct known_file *k, char path[PATH_MAX])
{
	struct stat st;
	bool exists;
	int fd;

	if (has_only_number(k))
		return search_directory(s, k, number_of(k), path);
	fd = open_known(s, k);
	exists = !fstat(fd, &st);
	kept_file_path(fd, path);
	close(fd);
	if (exists && !leads_to(s, path, k) && !search_directory(s, k, st.st_ino, path))
		path[0] = '\0';
	return exists;
}

static void follow(const struct saved_files *s, struct known_file *k)
{
	char path[PATH_MAX] = { 0 };

	if (leads_to(s, k->path, k) || !locate(s, k, path))
		return;
	k->new_path = path[0] && !is_move_watched(k, path) ? strdup(path) : NULL;
	k->is_elsewhere = !k->new_path;
	if (!k->new_path)
		return;
	has_new_paths = true;
	fprintf(stderr, "continuumctl: %s has been renamed: ", printable_path(k->path));
	fprintf(stderr, "the process goes on with %s\n", printable_path(k->new_path));
}

/* In this order, a directory comes before its files. */
bool saved_handles_follow(const struct saved_files *s)
{
	const size_t length = strlen(s->log_dir);

	if (s->sets && !saved_files_take_rights(s->creds[0]))
		each_known(k)
			if (strncmp(k->path, s->log_dir, length) || k->path[length] != '/')
				follow(s, k);
	saved_files_return_rights();
	return has_new_paths;
}

/* @at is a path of *@length bytes within @rec. Its last @tail bytes must stay as they are. */
static void edit_path(struct ctm_rec *rec, char *at, __u32 *length, __u64 tail)
{
	const struct known_file *k = tail < *length ? find_nearest(at, *length - tail) : NULL;
	const char *end = (char *)(rec + 1) + rec->len;
	__u32 old_length, new_length;

	if (!k || !k->new_path)
		return;
	old_length = (__u32)strlen(k->path);
	new_length = (__u32)strlen(k->new_path);
	if (*length - old_length + new_length >= CTM_PATH_MAX)
		return;
	memmove(at + new_length, at + old_length, (size_t)(end - at) - old_length);
	memcpy(at, k->new_path, new_length);
	rec->len += new_length - old_length;
	*length += new_length - old_length;
}

static void edit_file(struct ctm_rec *rec, struct ctm_rec_file *f)
{
	switch (f->kind) {
	case CTM_FILE_PATH: case CTM_FILE_MAPPED: case CTM_FILE_PIPE_R: case CTM_FILE_PIPE_W:
		edit_path(rec, f->path, &f->path_len, 0);
		break;
	case CTM_FILE_SOCKET:		/* its relative name, and that of its peer */
		edit_path(rec, f->path, &f->path_len, (__u64)f->mtime_ns + f->handle);
		break;
	}
}

void saved_handles_edit(struct ctm_rec *rec)
{
	struct ctm_rec_watch *watch = (void *)(rec + 1);
	struct ctm_rec_task *task = (void *)(rec + 1);

	if (!has_new_paths)
		return;
	if (rec->type == CTM_REC_FILE)
		edit_file(rec, (void *)(rec + 1));
	if (rec->type == CTM_REC_WATCH)
		edit_path(rec, watch->path, &watch->path_len, 0);
	if (rec->type == CTM_REC_TASK) {
		edit_path(rec, task->paths, &task->cwd_len, 0);
		edit_path(rec, task->paths + task->cwd_len, &task->exe_len, 0);
	}
}

const char *saved_handles_former(const char *path)
{
	if (has_new_paths)
		each_known(k)
			if (k->new_path && !strcmp(k->new_path, path))
				return k->path;
	return path;
}

bool saved_handles_is_elsewhere(const char *path)
{
	const struct known_file *k = find_known(saved_handles_former(path));

	return k && k->is_elsewhere;
}

bool saved_handles_is_other(int fd, const char *path)
{
	const struct known_file *k = find_known(saved_handles_former(path));

	return k && !compare_handle(k, fd);
}

/* A copy that has kept its times is born after its last change. */
bool saved_handles_is_successor(int fd, const char *path, const struct statx *st, int64_t saved_ns)
{
	const struct known_file *k = find_known(saved_handles_former(path));
	const int64_t born = statx_ns(st->stx_btime), changed = statx_ns(st->stx_mtime);
	const bool has_birth = st->stx_mask & STATX_BTIME;

	if (!k || compare_handle(k, fd))
		return has_birth && born > saved_ns && born <= changed;
	return st->stx_mtime.tv_sec < k->modified || (has_birth ? born <= changed : changed > saved_ns);
}
