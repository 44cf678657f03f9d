// SPDX-License-Identifier: GPL-2.0
/*
 * Writes the annex of a checkpoint; see temporary_annex.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <search.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "homefs.h"
#include "io.h"
#include "kept_file.h"
#include "temporary_annex.h"
#include "temporary_store.h"

#define MEMORY_ROOM	(256u << 20)	/* the file system of a memfd has no size */
#define LOST_MAX	4096
#define PIECE		(16u << 20)

/* It is in shared memory, because a child of root does the work. */
struct writer {
	struct ctm_entry job;
	int fd, table, error;
	uint64_t room;
	unsigned int lost_count, lasting_count;
	void *linked;			/* a tree of struct linked; NULL until one is needed */
	char lost[PATH_MAX];
};

/* ---- hard links ---- */

/* A file with several names, of which the search finds @names. @first is the one that is saved. */
struct linked {
	dev_t device;
	ino_t inode;
	nlink_t names;
	char *first;
};

static int compare_linked(const void *one, const void *other)
{
	return memcmp(one, other, offsetof(struct linked, names));
}

static void free_linked(void *linked)
{
	free(((struct linked *)linked)->first);
	free(linked);
}

static struct linked *find_linked(struct writer *w, const struct stat *st)
{
	struct linked key = { .device = st->st_dev, .inode = st->st_ino };
	struct linked **found = tfind(&key, &w->linked, compare_linked);
	struct linked *new = found ? NULL : malloc(sizeof(key));

	if (new && !(found = tsearch(memcpy(new, &key, sizeof(key)), &w->linked, compare_linked)))
		free(new);
	return found ? *found : NULL;
}

static bool count_name(const char *path, const struct stat *st, void *writer)
{
	struct linked *l = S_ISDIR(st->st_mode) || st->st_nlink < 2 ? NULL : find_linked(writer, st);

	(void)path;
	if (l)
		l->names++;
	return true;
}

/* ---- records; the functions return false if they have written nothing ---- */

static bool take_room(struct writer *w, const struct kept_file *copy)
{
	uint64_t size = sizeof(*copy) + kept_file_length(copy);

	if (size > w->room)
		return false;
	w->room -= size;
	return true;
}

static void write_record(struct writer *w, const struct kept_file *copy, const void *contents)
{
	w->error = write_full(w->fd, copy, sizeof(*copy)) ?:
		   write_full(w->fd, contents, kept_file_length(copy));
}

static bool save_bytes(struct writer *w, struct kept_file *copy, const void *bytes, size_t length)
{
	kept_file_set_length(copy, length);
	if (!take_room(w, copy))
		return false;
	write_record(w, copy, bytes);
	return true;
}

/* Another program may shorten the file meanwhile, or fill the disk. */
static bool save_contents(struct writer *w, const struct kept_file *copy, int fd)
{
	off_t start = lseek(w->fd, 0, SEEK_CUR), at = 0, end = (off_t)kept_file_length(copy);

	if (!take_room(w, copy))
		return false;
	w->error = write_full(w->fd, copy, sizeof(*copy));
	while (!w->error && at < end &&
	       sendfile(w->fd, fd, &at, end - at < PIECE ? (size_t)(end - at) : PIECE) > 0)
		;
	if (at < end && (ftruncate(w->fd, start) || lseek(w->fd, start, SEEK_SET) < 0))
		w->error = -errno;
	return at == end;
}

static bool save_any(struct writer *w, struct kept_file *copy, int fd)
{
	char target[PATH_MAX];
	struct kept_identity id;
	ssize_t length;

	if (S_ISDIR(copy->mode)) {
		id = kept_file_identify(copy->path);
		return save_bytes(w, copy, &id, sizeof(id));
	}
	if (!S_ISLNK(copy->mode))
		return save_contents(w, copy, fd);
	length = readlinkat(fd, "", target, sizeof(target));
	return length > 0 && save_bytes(w, copy, target, (size_t)length);
}

/* A copy would not do for a file that also has a name elsewhere. */
static bool save_linked(struct writer *w, struct kept_file *copy, int fd, const struct stat *st)
{
	char unused[PATH_MAX];
	struct linked *l;

	if (!w->linked)
		temporary_each_recorded(&w->job, w->table, count_name, w, unused);
	l = find_linked(w, st);
	if (!l || l->names < st->st_nlink)
		return false;
	if (l->first) {
		copy->mode |= KEPT_LINK;
		return save_bytes(w, copy, l->first, strlen(l->first));
	}
	if (!save_any(w, copy, fd))
		return false;
	l->first = strdup(copy->path);
	w->error = l->first ? w->error : -ENOMEM;
	return true;
}

static void write_name(struct writer *w, const char *path)
{
	struct kept_identity id = kept_file_identify(path);
	struct kept_file name = { .mode = KEPT_LOST | KEPT_OWN };

	strcpy(w->lost, path);
	strcpy(name.path, path);
	kept_file_set_length(&name, sizeof(id));
	if (w->lost_count++ < LOST_MAX)
		write_record(w, &name, &id);
	else
		w->error = -ENOSPC;
}

static bool write_lasting(const char *path, const struct stat *st, void *data)
{
	struct kept_file name = { .mode = KEPT_LOST | KEPT_OWN | KEPT_LASTING, .times[1] = st->st_mtim };
	struct writer *w = data;

	strcpy(name.path, path);
	kept_file_set_length(&name, 0);
	if (!w->error && (!geteuid() || st->st_uid == geteuid()) && w->lasting_count++ < LOST_MAX)
		write_record(w, &name, "");
	return !w->error;
}

/* If the module has lost count, earlier checkpoints could pass for files of the job. */
static bool is_beside_annex(const struct writer *w, const char *path)
{
	size_t length = (size_t)(strrchr(path, '/') - path) + 1;
	char annex[PATH_MAX] = "";

	return !kept_file_path(w->fd, annex) && !strncmp(annex, path, length) &&
	       !strchr(annex + length, '/');
}

/* The file of another user is another program's, although the job has written to it. */
static bool write_file(const char *path, const struct stat *st, void *data)
{
	struct writer *w = data;
	int place = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC), fd;
	bool own = temporary_is_surely_own(w->table, place), saved;
	struct kept_file copy;

	if (place < 0 || (geteuid() && st->st_uid != geteuid()) ||
	    (!own && is_beside_annex(w, path))) {
		close(place);
		return true;
	}
	fd = S_ISREG(st->st_mode) ? temporary_open(path, w->table) : dup(place);
	saved = kept_file_describe_any(fd, &copy);
	copy.mode |= own ? KEPT_OWN : 0;
	saved = saved && (copy.mode & KEPT_LINKED ? save_linked(w, &copy, fd, st) :
						    save_any(w, &copy, fd));
	if (!saved && !kept_file_path(place, (char[PATH_MAX]){ 0 }))
		write_lasting(strcpy(w->lost, path), st, w);
	else if (!saved && !w->error)
		write_name(w, path);
	close(fd);
	close(place);
	return !w->error;
}

static int write_files(void *data)
{
	struct writer *w = data;
	char unlisted[PATH_MAX];

	temporary_each_recorded(&w->job, w->table, write_file, w, unlisted);
	if (!w->error && unlisted[0])
		write_name(w, unlisted);
	temporary_sample_lasting(w->table, write_lasting, w);
	tdestroy(w->linked, free_linked);
	return w->error;
}

static int write_as_user(struct writer *w)
{
	static gid_t groups[NGROUPS_MAX];
	const struct passwd *user;
	struct copier copier = {
		.groups = groups, .store = w->fd,
		.table = w->table,
	};
	int count = NGROUPS_MAX;

	home_use_owner(&w->job);
	copier.uid = w->job.uid;
	copier.gid = w->job.gid;
	user = getpwuid(w->job.uid);
	if (user && getgrouplist(user->pw_name, w->job.gid, groups, &count) > 0)
		copier.group_count = (size_t)count;
	return temporary_as_user(&copier, write_files, w);
}

int temporary_annex_write(uint64_t gpid, int fd, uint64_t room, char lost[PATH_MAX])
{
	struct writer *w = mmap(NULL, sizeof(*w), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS,
				-1, 0);
	int error;

	lost[0] = '\0';
	if (w == MAP_FAILED)
		return -ENOMEM;
	w->job = (struct ctm_entry){ .uid = geteuid(), .family = gpid };
	w->fd = fd;
	w->room = room;
	w->table = homefs_table(&(struct ctm_homefs){ .gpid = gpid });
	if (w->table < 0)
		error = w->table;
	else if (geteuid())
		error = write_files(w);
	else
		error = home_describe(-1, gpid, &w->job) ?: write_as_user(w);
	strcpy(lost, w->lost);
	close(w->table);
	munmap(w, sizeof(*w));
	return error;
}

int temporary_annex_is_needed(uint64_t gpid)
{
	int table = homefs_table(&(struct ctm_homefs){ .gpid = gpid });
	int result = table < 0 ? table : temporary_has_own(table) || temporary_has_lasting(table);

	if (table >= 0)
		close(table);
	return result;
}

uint64_t temporary_annex_room(int fd)
{
	struct statvfs fs;

	return fstatvfs(fd, &fs) || !fs.f_blocks ? MEMORY_ROOM : fs.f_bavail * fs.f_frsize / 2;
}
