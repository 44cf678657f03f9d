// SPDX-License-Identifier: GPL-2.0
/*
 * Changes by other programs while a process was saved; see saved_absence.h.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "common/io.h"
#include "common/kept_file.h"
#include "common/trusted_path.h"
#include "continuumctl/util/output.h"
#include "core/fs_magic.h"
#include "saved_absence.h"
#include "saved_handles.h"
#include "saved_undo.h"

#define NAME_EVENTS	(IN_CREATE | IN_DELETE | IN_MOVE)
#define DATA_EVENTS	(IN_MODIFY | IN_CLOSE_WRITE)

enum use { DIRECTORY, INPUT, LOG, MAPPING, WATCH };

static struct used_path {
	struct used_path *next;
	enum use use;
	uint32_t events;	/* of a WATCH */
	uid_t owner;		/* of a MAPPING */
	uint64_t pos;		/* in an INPUT */
	uint32_t sum;		/* of the bytes before that, or 0 */
	char path[];
} *used;

#define AS(...)	(&(struct used_path){ .use = __VA_ARGS__ })

static int add_path(const struct used_path *how, const char *path, size_t length)
{
	struct used_path *u = calloc(1, sizeof(*u) + length + 1);

	if (!u)
		return no_memory();
	*u = *how;
	u->next = used;
	memcpy(u->path, path, length);
	used = u;
	return 0;
}

static void forget_paths(void)
{
	for (struct used_path *u; (u = used); free(u))
		used = u->next;
}

/* Did it have a writer, and no copy in the checkpoint? Loggers often open with O_RDWR | O_APPEND. */
static bool is_changing_input(const struct ctm_rec_file *f)
{
	return S_ISREG(f->mode) && f->isize & CTM_FILE_OWNED_BY && !f->u[3] && !(f->oflags & O_PATH) &&
	       ((f->oflags & O_ACCMODE) == O_RDONLY ||
		((f->oflags & O_ACCMODE) == O_RDWR && f->oflags & O_APPEND && f->pos && f->pos < f->size));
}

int saved_absence_scan(const struct ctm_rec *rec)
{
	const struct ctm_rec_watch *watch = (const void *)(rec + 1);
	const struct ctm_rec_task *task = (const void *)(rec + 1);
	const struct ctm_rec_file *f = (const void *)(rec + 1);

	if (rec->type == CTM_REC_HEAD)		/* a restart makes many attempts */
		forget_paths();
	if (rec->type == CTM_REC_WATCH)
		return add_path(AS(WATCH, .events = watch->mask), watch->path, watch->path_len);
	if (rec->type == CTM_REC_TASK && !task->cwd_removed && task->cwd_len > 1)
		return add_path(AS(DIRECTORY), task->paths, task->cwd_len);
	if (rec->type == CTM_REC_FILE && f->kind == CTM_FILE_MAPPED && f->isize & CTM_FILE_OWNED_BY)
		return add_path(AS(MAPPING, .owner = (uid_t)f->isize), f->path, f->path_len);
	if (rec->type != CTM_REC_FILE || f->kind != CTM_FILE_PATH || f->path_len <= 1)
		return 0;
	if (S_ISDIR(f->mode))
		return add_path(AS(DIRECTORY), f->path, f->path_len);
	if (is_changing_input(f))
		return add_path(AS(INPUT, .pos = f->pos, .sum = (uint32_t)(f->u[0] >> 32)), f->path, f->path_len);
	return f->oflags & O_APPEND ? add_path(AS(LOG), f->path, f->path_len) : 0;
}

/* A time that has yet to come is from before the clock was set back. */
static bool is_since(const struct saved_files *s, struct statx_timestamp t)
{
	return statx_ns(t) > s->made_ns && statx_ns(t) <= realtime_ns();
}

/* Return an O_PATH descriptor, or -1. The restorer reports a path that is gone. */
static int look_up(const struct saved_files *s, const struct used_path *u, struct statx *st)
{
	int fd = (int)trusted_open(u->path, s->creds[0]->fsuid, O_PATH | O_CLOEXEC, 0);

	if (fd >= 0 && !statx(fd, "", AT_EMPTY_PATH, STATX_BASIC_STATS | STATX_BTIME, st))
		return fd;
	close(fd);
	return -1;
}

/* A file server has a clock of its own, and often no birth times. */
static bool is_other_file(const struct saved_files *s, const struct used_path *u, int fd,
			  struct statx *st)
{
	struct statfs fs;

	if (!fstatfs(fd, &fs) && ctm_magic_is_lasting((uint32_t)fs.f_type) && st->stx_mask & STATX_BTIME)
		return statx_ns(st->stx_btime) <= realtime_ns() &&
		       saved_handles_is_successor(fd, u->path, st, s->made_ns);
	st->stx_mask &= ~STATX_BTIME;
	return (u->use == INPUT && st->stx_size < u->pos) ||
	       (u->sum && S_ISREG(st->stx_mode) &&
		u->sum != saved_files_sum_before(reopen_path(fd, O_RDONLY), u->pos)) ||
	       saved_handles_is_successor(fd, u->path, st, s->made_ns);
}

/* A boot makes temporary files again. */
static bool is_replaced(const struct saved_files *s, const struct used_path *u)
{
	struct statx st;
	int fd = look_up(s, u, &st);
	bool ret = fd >= 0 && !kept_file_path(fd, (char[PATH_MAX]){ 0 }) &&
		   !saved_undo_has_put_back(u->path) && is_other_file(s, u, fd, &st);

	close(fd);
	return ret;
}

/* The restore takes the process's own output back only later. */
static bool has_changed(const struct saved_files *s, const char *path, const struct statx *st)
{
	return is_since(s, st->stx_mtime) && saved_files_size(s, path) == SAVED_NOT_OPEN;
}

static bool has_written_entry(const struct saved_files *s, const char *directory, int place)
{
	DIR *list = fdopendir(openat(place, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
	char path[PATH_MAX + NAME_MAX + 1];
	const struct dirent *entry;
	bool found = false;
	struct statx st;

	while (list && !found && (entry = readdir(list))) {
		snprintf(path, sizeof(path), "%s/%s", directory, entry->d_name);
		found = !statx(dirfd(list), entry->d_name, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT,
			       STATX_TYPE | STATX_MTIME, &st) &&
			S_ISREG(st.stx_mode) && has_changed(s, path, &st);
	}
	if (list)
		closedir(list);
	return found;
}

static bool has_missed_event(const struct saved_files *s, const struct used_path *u)
{
	struct statx st;
	int fd = u->use == WATCH ? look_up(s, u, &st) : -1;
	bool ret = fd >= 0 && ((u->events & (NAME_EVENTS | DATA_EVENTS) && has_changed(s, u->path, &st)) ||
			       (u->events & DATA_EVENTS && S_ISDIR(st.stx_mode) &&
				has_written_entry(s, u->path, fd)));

	close(fd);
	return ret;
}

/*
 * If a rotation has removed a log, nothing is lost by appending to the new one. A service such as
 * sssd makes the files that its clients map anew at each start.
 */
static bool has_other_file(const struct saved_files *s, const struct used_path *u)
{
	if (u->use != WATCH && saved_handles_is_elsewhere(u->path))
		return true;
	if (u->use == MAPPING && (!u->owner || u->owner != s->creds[0]->fsuid))
		return false;
	return (u->use == INPUT || ((u->use == DIRECTORY || u->use == MAPPING) && s->verified)) &&
	       is_replaced(s, u);
}

static const char *find_path(const struct saved_files *s,
			     bool (*matches)(const struct saved_files *s, const struct used_path *u))
{
	const struct used_path *u = s->sets && !saved_files_take_rights(s->creds[0]) ? used : NULL;

	while (u && !matches(s, u))
		u = u->next;
	saved_files_return_rights();
	return u ? printable_path(u->path) : NULL;
}

int saved_absence_check(const struct saved_files *s)
{
	const char *path = find_path(s, has_other_file);

	if (!path)
		return 0;
	fail(-ESTALE, "%s has been %s since the checkpoint: put the old one back%s", path,
	     saved_handles_is_elsewhere(path) ? "moved" : "replaced",
	     s->verified ? "" : ", or go on with this one (--force)");
	return -ESTALE;
}

const char *saved_absence_missed_event(const struct saved_files *s)
{
	return find_path(s, has_missed_event);
}
