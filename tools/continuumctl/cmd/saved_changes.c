// SPDX-License-Identifier: GPL-2.0
/*
 * Changes since a checkpoint; see saved_changes.h.
 */
#include <dirent.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/io.h"
#include "common/trusted_path.h"
#include "lib/text.h"
#include "saved_changes.h"

#define LEVELS		3
#define SEARCH_MS	1000
#define CHANGES_MAX	256
#define NAMED_MAX	3

static struct change {
	char *path;
	int64_t at_ns;
} changes[CHANGES_MAX];
static size_t change_count;

/* @known are the restore's own files: its output, the checkpoint, and the journal's directory. */
struct search {
	const struct saved_files *files;
	struct stat known[4];
	int64_t until_ms;
};

static int64_t to_ns(struct timespec t)
{
	return t.tv_sec * 1000000000ll + t.tv_nsec;
}

static bool is_known(const struct search *s, const struct stat *st)
{
	for (size_t i = 0; i < sizeof(s->known) / sizeof(s->known[0]); i++)
		if (s->known[i].st_dev == st->st_dev && s->known[i].st_ino == st->st_ino)
			return true;
	return false;
}

static void add_change(const char *path, const struct stat *st)
{
	char *copy = change_count < CHANGES_MAX ? strdup(path) : NULL;

	if (copy)
		changes[change_count++] = (struct change){ copy, to_ns(st->st_ctim) };
}

/* It closes @fd. The directory itself counts only if no new entry explains its change. */
static void search(const struct search *s, int fd, const char *path, int levels)
{
	const uid_t user = s->files->creds[0]->fsuid;
	DIR *directory = fd < 0 ? NULL : fdopendir(fd);
	const struct dirent *entry = NULL;
	bool explained = false;
	char below[PATH_MAX];
	struct stat own, st;

	if (!directory || fstat(fd, &own)) {
		if (directory)
			closedir(directory);
		return;
	}
	while ((entry = readdir(directory)) && monotonic_ms() < s->until_ms) {
		const char *name = entry->d_name;

		if (!strcmp(name, ".") || !strcmp(name, "..") ||
		    snprintf(below, sizeof(below), "%s/%s", path, name) >= PATH_MAX ||
		    fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT))
			continue;
		explained |= !S_ISDIR(st.st_mode) && to_ns(st.st_ctim) > s->files->made_ns;
		if (st.st_uid != user || st.st_dev != own.st_dev || is_known(s, &st))
			continue;
		if (S_ISDIR(st.st_mode) && levels > 1)
			search(s, openat(fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC),
			       below, levels - 1);
		if (S_ISREG(st.st_mode) && to_ns(st.st_ctim) > s->files->made_ns &&
		    !saved_files_has(s->files, below))
			add_change(below, &st);
	}
	if (!entry && !explained && own.st_uid == user && to_ns(own.st_mtim) > s->files->made_ns)
		add_change(path, &own);
	closedir(directory);
}

void saved_changes_find(const struct saved_files *files, const char *image, const char *journal)
{
	struct search s = { .files = files, .until_ms = monotonic_ms() + SEARCH_MS };
	char state[PATH_MAX];

	if (!files->sets || files->cwd[0] != '/' || !files->cwd[1])
		return;
	fstat(STDOUT_FILENO, &s.known[0]);
	fstat(STDERR_FILENO, &s.known[1]);
	if (image)
		stat(image, &s.known[2]);
	if (journal && snprintf(state, sizeof(state), "%s", journal) < PATH_MAX)
		stat(dirname(state), &s.known[3]);
	if (!saved_files_take_rights(files->creds[0]))
		search(&s, (int)trusted_open(files->cwd, files->creds[0]->fsuid,
					     O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0), files->cwd, LEVELS);
	saved_files_return_rights();
}

void saved_changes_tell(const struct saved_files *files)
{
	bool may_look = change_count && !saved_files_take_rights(files->creds[0]);
	size_t left = 0;
	struct stat st;

	for (struct change *c = changes; c < changes + change_count; c++) {
		if (may_look && !lstat(c->path, &st) && to_ns(st.st_ctim) == c->at_ns &&
		    left++ < NAMED_MAX) {
			text_clean(c->path);
			fprintf(stderr,
				"continuumctl: %s has changed since the checkpoint; if the process did that, it may do it twice\n",
				c->path);
		}
		free(c->path);
	}
	if (left > NAMED_MAX)
		fprintf(stderr, "continuumctl: so have at least %zu other files there\n",
			left - NAMED_MAX);
	change_count = 0;
	saved_files_return_rights();
}
