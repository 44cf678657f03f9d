// SPDX-License-Identifier: GPL-2.0
/*
 * The temporary files in a checkpoint; see saved_temporary.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "common/homefs.h"
#include "common/kept_file.h"
#include "common/temporary_store.h"
#include "continuumctl/util/output.h"
#include "saved_temporary.h"

#define MEMORY_ROOM	(256u << 20)	/* the file system of a memfd has no size */
#define FILES_MAX	(1u << 20)
#define NAMED_MAX	3

/* A file of the annex. A directory and what lies below it follow each other, and form a tree. */
struct item {
	char *path;
	uint64_t at;			/* of its struct kept_file */
	uint64_t length;
	uint32_t mode;
	struct timespec time;
	size_t tree_end;		/* for the top of a tree: the index behind its last file */
	bool replaced, made;
};

static struct {
	struct kept_source source;
	struct image_reader *reader;
	uint64_t at;			/* of the next read through @source */
	struct item *item;
	size_t count;
	unsigned int said;
} annex;

/* common/kept_file.h goes by the effective user. */
static int become_user(const struct ctm_rec_creds *c)
{
	if (geteuid() || !c->fsuid)
		return 0;
	return saved_files_take_rights(c) ?: saved_files_use_capabilities(UINT64_MAX) ?:
	       seteuid(c->fsuid) ? -errno : 0;
}

static void return_to_caller(void)
{
	if (!seteuid(getuid()))
		saved_files_return_rights();
}

int saved_temporary_write(int fd, int table, const struct ctm_checkpoint *c)
{
	static struct ctm_rec_creds user;
	char lost[PATH_MAX] = "";
	struct statvfs fs;
	int error;

	if (fstatvfs(fd, &fs))
		return -errno;
	user = (struct ctm_rec_creds){ .fsuid = c->uid, .fsgid = c->gid };
	error = become_user(&user) ?:
		temporary_write_own(fd, table,
				    fs.f_blocks ? fs.f_bavail * fs.f_frsize / 2 : MEMORY_ROOM, lost);
	return_to_caller();
	if (!error && lost[0])
		fprintf(stderr,
			"continuumctl: the temporary file %s cannot be saved, so a restore needs it to be there\n",
			printable_path(lost));
	return error;
}

/* ---- the list ---- */

static bool is_within(const char *path, const char *top)
{
	size_t length = strlen(top);

	return !strncmp(path, top, length) && (!path[length] || path[length] == '/');
}

static int read_head(uint64_t at, struct kept_file *copy)
{
	int error = image_read_annex(annex.reader, copy, sizeof(*copy), at);

	annex.at = at + sizeof(*copy);
	if (error)
		return error;
	if (copy->path[0] == '/' && !copy->path[PATH_MAX - 1] && annex.count <= FILES_MAX &&
	    kept_file_length(copy) <= annex.reader->head.annex_bytes - annex.at)
		return 0;
	strcpy(annex.reader->why, "its temporary files are invalid");
	return -EBADMSG;
}

static int read_contents(struct kept_source *source, void *to, size_t length)
{
	(void)source;
	annex.at += length;
	return image_read_annex(annex.reader, to, length, annex.at - length);
}

static bool add_item(const struct kept_file *copy, uint64_t at)
{
	struct item *all = annex.count % 1024 ? annex.item :
			   reallocarray(annex.item, annex.count + 1024, sizeof(*all));

	if (!all)
		return false;
	annex.item = all;
	all[annex.count] = (struct item){
		.path = strdup(copy->path), .at = at, .length = kept_file_length(copy),
		.mode = copy->mode, .time = copy->times[1],
	};
	return all[annex.count++].path;
}

int saved_temporary_list(struct image_reader *reader)
{
	struct kept_file copy;
	size_t top = 0;
	int error;

	annex.source.read = read_contents;
	annex.reader = reader;
	for (uint64_t at = 0; at < reader->head.annex_bytes; at = annex.at + kept_file_length(&copy)) {
		error = read_head(at, &copy);
		if (error)
			return error;
		if (!add_item(&copy, at)) {
			strcpy(reader->why, strerror(ENOMEM));
			return -ENOMEM;
		}
		if (!is_within(copy.path, annex.item[top].path))
			top = annex.count - 1;
		annex.item[top].tree_end = annex.count;
	}
	return 0;
}

bool saved_temporary_covers(const char *path)
{
	for (size_t top = 0; top < annex.count; top = annex.item[top].tree_end)
		if (is_within(path, annex.item[top].path))
			return true;
	return false;
}

bool saved_temporary_replace(const char *path)
{
	for (struct item *i = annex.item; i < annex.item + annex.count; i++)
		if (!(i->mode & (KEPT_LOST | KEPT_LINKED | S_IFMT)) && !strcmp(i->path, path))
			return i->replaced = true;
	return false;
}

/* ---- making the files; the functions return 0, or -errno after printing an error ---- */

static int refuse(const struct item *i, int error, const char *why)
{
	fail(error, "the process needs its temporary file %s: %s", printable_path(i->path), why);
	return error;
}

static bool is_unchanged(const struct item *i)
{
	struct stat st;

	return !lstat(i->path, &st) && (st.st_mode & S_IFMT) == ((i->mode & S_IFMT) ?: S_IFREG) &&
	       (!S_ISREG(st.st_mode) || i->mode & KEPT_LINK || (uint64_t)st.st_size == i->length) &&
	       (S_ISFIFO(st.st_mode) || !memcmp(&st.st_mtim, &i->time, sizeof(i->time)));
}

/* The job may have left this tree when it last ran on this node. */
static int clear_tree(const struct item *top)
{
	char aside[PATH_MAX + 32];
	bool differs = false;
	struct stat st;

	for (const struct item *i = top; i < annex.item + top->tree_end; i++) {
		if (i->mode & KEPT_LOST)
			return 0;
		differs = differs || !is_unchanged(i);
	}
	if (!differs || lstat(top->path, &st) || st.st_uid != geteuid())
		return 0;
	if (S_ISREG(st.st_mode) && saved_files_has_writer(AT_FDCWD, top->path))
		return refuse(top, -EBUSY, "another program writes to a file of that name");
	snprintf(aside, sizeof(aside), "%s.old-%lld", top->path, (long long)time(NULL));
	if (renameat2(AT_FDCWD, top->path, AT_FDCWD, aside, RENAME_NOREPLACE))
		return refuse(top, -errno, "another file has its name, and cannot be renamed");
	fprintf(stderr, "continuumctl: %s differs from the checkpoint, and gets the suffix %s\n",
		printable_path(top->path), aside + strlen(top->path));
	return 0;
}

static int check_unsaved(const struct item *i, enum saved_temporary_mode mode)
{
	if (!faccessat(AT_FDCWD, i->path, F_OK, AT_EACCESS | AT_SYMLINK_NOFOLLOW))
		return 0;
	if (mode != TEMPORARY_OFFER)
		return refuse(i, -ENOENT,
			      "it is gone, and could not be saved; --keep-output goes on without it");
	if (annex.said++ < NAMED_MAX)
		fprintf(stderr, "continuumctl: %s is gone, and could not be saved\n",
			printable_path(i->path));
	return 0;
}

static int make_item(struct item *i)
{
	struct kept_file copy;
	struct stat st;
	int fd;

	if (i->replaced)
		unlink(i->path);
	if (!lstat(i->path, &st))
		return st.st_uid == geteuid() ? 0 : refuse(i, -EEXIST, "another user has that name");
	fd = read_head(i->at, &copy) ?: kept_file_extract(&copy, &annex.source);
	if (fd < 0)
		return refuse(i, fd, strerror(-fd));
	close(fd);
	i->made = true;
	return 0;
}

static void tell_made(const struct item *i)
{
	if (annex.said++ < NAMED_MAX)
		fprintf(stderr, "continuumctl: %s %s from the checkpoint\n", printable_path(i->path),
			i->replaced ? "is put back" : "is gone: it is made again");
}

/* The image has the later contents of a mapped file, if the process was on another node. */
static int make_tree(const struct saved_files *s, struct item *top, enum saved_temporary_mode mode)
{
	int error = mode == TEMPORARY_REPLACE ? clear_tree(top) : 0;
	struct item *end = annex.item + top->tree_end;

	for (struct item *i = top; !error && i < end; i++) {
		if (saved_files_refills(s, i->path))
			continue;
		error = i->mode & KEPT_LOST ? check_unsaved(i, mode) : make_item(i);
		if (i->made && (i == top || !top->made))
			tell_made(i);
	}
	for (const struct item *i = top; i < end; i++)
		if (i->made && S_ISDIR(i->mode))
			utimensat(AT_FDCWD, i->path, (struct timespec[]){ i->time, i->time }, 0);
	return error;
}

int saved_temporary_revive(const struct saved_files *s, enum saved_temporary_mode mode)
{
	int error = annex.count ? become_user(s->creds[0]) : 0;
	bool made = false;

	if (error)
		fail(error, "cannot act as the user of the process: %s", strerror(-error));
	for (size_t top = 0; !error && top < annex.count; top = annex.item[top].tree_end)
		error = make_tree(s, &annex.item[top], mode);
	return_to_caller();
	if (annex.said > NAMED_MAX)
		fprintf(stderr, "continuumctl: so are %u more temporary files\n",
			annex.said - NAMED_MAX);
	for (size_t i = 0; i < annex.count; i++)
		made |= annex.item[i].made;
	return error ?: made;
}

void saved_temporary_end(uint64_t gpid)
{
	int table = gpid && annex.count ? homefs_table(&(struct ctm_homefs){ .gpid = gpid }) : -1;

	for (size_t i = 0; i < annex.count; i++) {
		int fd = table < 0 ? -1 : open(annex.item[i].path, O_PATH | O_NOFOLLOW | O_CLOEXEC);

		if (fd >= 0) {
			temporary_note_own(table, fd);
			close(fd);
		}
		free(annex.item[i].path);
	}
	if (table >= 0)
		close(table);
	free(annex.item);
	memset(&annex, 0, sizeof(annex));
}
