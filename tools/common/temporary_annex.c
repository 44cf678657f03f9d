// SPDX-License-Identifier: GPL-2.0
/*
 * Writes the annex of a checkpoint; see temporary_annex.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "homefs.h"
#include "io.h"
#include "kept_attributes.h"
#include "kept_writer.h"
#include "temporary_annex.h"
#include "temporary_store.h"

#define MEMORY_ROOM	(256u << 20)	/* the file system of a memfd has no size */
#define LOST_MAX	4096

/* It is in shared memory, because a child of root does the work. */
struct writer {
	struct ctm_entry job;
	struct kept_writer out;
	int table;
	unsigned int lost_count, lasting_count, bare_count;
	char lost[PATH_MAX];
};

static bool count_name(const char *path, const struct stat *st, void *tree)
{
	(void)path;
	linked_count(tree, st);
	return true;
}

static bool has_all_names(struct writer *w, const struct stat *st)
{
	char unused[PATH_MAX];

	if (!w->out.linked)
		temporary_each_recorded(&w->job, w->table, count_name, &w->out.linked, unused);
	return linked_is_complete(&w->out.linked, st);
}

static bool save_copy(struct writer *w, struct kept_file *copy, int fd, const struct stat *st)
{
	struct kept_identity id;

	if (!S_ISDIR(copy->mode))
		return (!(copy->mode & KEPT_LINKED) || has_all_names(w, st)) &&
		       kept_write(&w->out, copy, fd);
	id = kept_file_identify(copy->path);
	return kept_write_bytes(&w->out, copy, &id, sizeof(id));
}

static void write_name(struct writer *w, const char *path)
{
	struct kept_identity id = kept_file_identify(path);
	struct kept_file name = { .mode = KEPT_LOST | KEPT_OWN };

	strcpy(w->lost, path);
	strcpy(name.path, path);
	if (w->lost_count++ < LOST_MAX)
		kept_write_record(&w->out, &name, &id, sizeof(id));
	else
		w->out.error = -ENOSPC;
}

static bool write_lasting(const char *path, const struct stat *st, void *data)
{
	struct kept_file name = { .mode = KEPT_LOST | KEPT_OWN | KEPT_LASTING };
	struct writer *w = data;

	strcpy(name.path, path);
	name.mode |= temporary_is_scratch(path) ? KEPT_NEEDED : 0;
	if (st)
		name.times[1] = st->st_mtim;
	else
		name.mode |= KEPT_UNLISTED;
	if (!st || ((!geteuid() || st->st_uid == geteuid()) && w->lasting_count++ < LOST_MAX))
		kept_write_record(&w->out, &name, "", 0);
	return !w->out.error;
}

static bool write_bare(const char *path, const struct stat *st, void *data)
{
	struct kept_file name = {
		.mode = KEPT_LOST | KEPT_OWN | KEPT_LASTING | KEPT_BARE | (st->st_mode & ALLPERMS),
		.times = { st->st_atim, st->st_mtim },
	};
	struct writer *w = data;

	if (w->bare_count++ >= LOST_MAX)
		return w->bare_count > LOST_MAX + 1 || write_lasting(path, NULL, w);
	strcpy(name.path, path);
	if (kept_attributes_save(name.path) < 0)
		return write_lasting(path, st, w);
	kept_write_record(&w->out, &name, "", 0);
	return !w->out.error;
}

/* If the module has lost count, earlier checkpoints could pass for files of the job. */
static bool is_beside_annex(const struct writer *w, const char *path)
{
	size_t length = (size_t)(strrchr(path, '/') - path) + 1;
	char annex[PATH_MAX] = "";

	return !kept_file_path(w->out.fd, annex) && !strncmp(annex, path, length) &&
	       !strchr(annex + length, '/');
}

/* The file of another user is another program's, although the job has written to it. */
static bool write_file(const char *path, const struct stat *st, void *data)
{
	struct writer *w = data;
	int place = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC), fd;
	bool gone = place < 0 && !is_fault(errno);
	bool own = temporary_is_surely_own(w->table, place), saved;
	struct kept_file copy;

	if (gone || (geteuid() && st->st_uid != geteuid()) ||
	    (!own && is_beside_annex(w, path))) {
		close(place);
		return true;
	}
	fd = temporary_open(path, w->table);
	saved = kept_file_describe_any(fd, &copy, true);
	copy.mode |= own ? KEPT_OWN : 0;
	saved = saved && save_copy(w, &copy, fd, st);
	if (!saved && !kept_file_path(place, (char[PATH_MAX]){ 0 }))
		write_lasting(strcpy(w->lost, path), st, w);
	else if (!saved && !w->out.error)
		write_name(w, path);
	close(fd);
	close(place);
	return !w->out.error;
}

static int write_files(void *data)
{
	struct writer *w = data;
	char unlisted[PATH_MAX];

	temporary_each_recorded(&w->job, w->table, write_file, w, unlisted);
	if (!w->out.error && unlisted[0])
		write_name(w, unlisted);
	temporary_sample_lasting(w->table, write_lasting, write_bare, w);
	linked_free(w->out.linked);
	return w->out.error;
}

static int write_as_user(struct writer *w)
{
	static gid_t groups[NGROUPS_MAX];
	const struct passwd *user;
	struct copier copier = {
		.groups = groups, .store = w->out.fd,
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
	w->out.fd = fd;
	w->out.room = room;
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
