// SPDX-License-Identifier: GPL-2.0
/*
 * The job's files at a checkpoint.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "continuumctl/cmd/saved_files.h"
#include "continuumctl/util/output.h"
#include "files.h"
#include "job.h"

#define MAPPED_MAX	(256u << 20)	/* a larger file is recorded only by its path */
#define MAPPED_FILES	65536
#define MAPPED_ALL	(16ull * MAPPED_MAX)

/* Call become_root() afterwards.  Return: a descriptor of a regular file, or -1 */
static int open_as_job(const struct job_files *f, int root, const struct ctm_rec_file *file,
		       struct stat *st)
{
	const struct ctm_rec_creds *creds = f->creds[f->selected];
	struct open_how how = {
		.flags = O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC,
		.resolve = RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS,
	};
	char path[CTM_PATH_MAX + 1];
	int fd = -1;

	snprintf(path, sizeof(path), "%.*s", (int)file->path_len, file->path);
	if (!saved_files_take_rights(creds))
		fd = (int)syscall(SYS_openat2, root, path, &how, sizeof(how));
	if (fd >= 0 && (fstat(fd, st) || !S_ISREG(st->st_mode))) {
		close(fd);
		fd = -1;
	}
	return fd;
}

/* A change of ids clears the signal that ends this program with continuumd. */
static void become_root(void)
{
	saved_files_return_rights();
	end_with_daemon();
}

/* A restart needs the file at least as long as it is now, whichever node crashes. */
static int sync_output(const struct job_files *f, const struct ctm_rec_file *file)
{
	struct stat st;
	int fd = open_as_job(f, f->root, file, &st), error = 0;

	if (fd >= 0 && fdatasync(fd) && errno != EINVAL)
		error = job_fail(-errno, "%.*s cannot be written: %s", (int)file->path_len,
				 file->path, strerror(errno));
	if (fd >= 0)
		close(fd);
	become_root();
	return error;
}

static bool is_unchanged(int fd, const struct mapped_file *m)
{
	struct stat st;

	return !fstat(fd, &st) && (uint64_t)st.st_size == m->size &&
	       st.st_mtim.tv_sec * (int64_t)NS_PER_S + st.st_mtim.tv_nsec == m->mtime_ns;
}

/* A file that cannot be read is left out.  The restart then needs it to be the same at home. */
static int copy_mapped(struct chain *c, int fd, const struct mapped_file *m)
{
	static char buffer[IMAGE_BUFFER];
	bool whole = is_unchanged(fd, m);
	int error = 0;

	for (uint64_t at = 0; whole && !error && at < m->size; at += sizeof(buffer)) {
		size_t length = m->size - at < sizeof(buffer) ? m->size - at : sizeof(buffer);

		memset(buffer + length, 0, pages_in(length) * CTM_PAGE - length);
		whole = read_full(fd, buffer, length) == (ssize_t)length;
		error = whole ? chain_add_pages(c, buffer, pages_in(length)) : 0;
	}
	if (whole && !error && is_unchanged(fd, m))
		return chain_put(c, PART_MAPPED, m, sizeof(*m) + m->path_len);
	c->run_count = 0;
	return error;
}

/* A guest maps its host's copy of a library.  The home may have another version by now. */
static int open_mapped(const struct job_files *f, const struct ctm_rec_file *file,
		       const struct mapped_file *m)
{
	struct stat st;
	int fd = open_as_job(f, f->root, file, &st);

	if (!is_unchanged(fd, m)) {
		int host = open("/", O_PATH | O_CLOEXEC);

		close(fd);
		fd = open_as_job(f, host, file, &st);
		close(host);
		if (fd >= 0 && st.st_uid && st.st_uid != file->u[1] - 1) {
			close(fd);
			fd = -1;
		}
	}
	become_root();
	return fd;
}

static int keep_mapped(struct job_files *f, struct chain *c, const struct ctm_rec_file *file)
{
	struct mapped_file *m;
	int fd, error;

	if (file->u[4] || !file->u[1] || !file->isize || file->isize > MAPPED_MAX ||
	    f->count == MAPPED_FILES || file->isize > MAPPED_ALL - f->bytes)
		return 0;
	for (size_t i = 0; i < f->count; i++)
		if (is_mapped_file(f->mapped[i], file))
			return 0;
	if (file->kind == CTM_FILE_PATH) {
		if (file->isize > CTM_INSTALLED_MAX - f->installed_bytes)
			return 0;
		f->installed_bytes += file->isize;
	}
	f->bytes += file->isize;
	m = must(malloc(sizeof(*m) + file->path_len));
	*m = (struct mapped_file){ file->isize, file->mtime_ns, file->path_len };
	memcpy(m->path, file->path, file->path_len);
	*(struct mapped_file **)grow(&f->mapped, f->count++, 1, sizeof(m)) = m;
	fd = open_mapped(f, file, m);
	if (fd < 0)
		return 0;
	error = copy_mapped(c, fd, m);
	close(fd);
	return error;
}

/* The main thread may have exited before the others, and then has no root directory. */
static int open_root_of(pid_t pid)
{
	const struct dirent *thread;
	char path[NAME_MAX + 8];
	int fd = -1;
	DIR *list;

	snprintf(path, sizeof(path), "/proc/%d/task", pid);
	list = opendir(path);
	if (!list)
		return -1;
	while (fd < 0 && (thread = readdir(list))) {
		snprintf(path, sizeof(path), "%s/root", thread->d_name);
		if (thread->d_name[0] != '.')
			fd = openat(dirfd(list), path, O_PATH | O_CLOEXEC);
	}
	closedir(list);
	return fd;
}

static int open_root(struct job_files *f)
{
	struct ctm_info info;
	int error = continuum_info(job.device, job.gpid, &info);

	if (error || info.epoch != job.epoch || !info.pid)
		return job_fail(-ESRCH, "it has left or ended");
	f->root = open_root_of((pid_t)info.pid);
	return f->root < 0 ? job_fail(-EAGAIN, "its root directory cannot be opened") : 0;
}

static void tell_unsaved(const struct ctm_rec_file *file)
{
	static bool told;

	/* Every user can read events, so the path is left out. */
	if (!told)
		job_tell(CTM_PROTECT_NOTE,
			 "it may not restart: a file of %llu MiB that it maps writable is too large to save",
			 file->size >> 20);
	told = true;
}

int files_take(struct job_files *f, struct chain *c, const struct ctm_rec *rec)
{
	const struct ctm_rec_file *file = (const void *)(rec + 1);

	switch (rec->type) {
	case CTM_REC_HEAD:
		return open_root(f);
	case CTM_REC_CREDS:
	case CTM_REC_OTHER_CREDS:
		f->creds[f->sets++] = memcpy(must(malloc(rec->len)), rec + 1, rec->len);
		return 0;
	case CTM_REC_USE_CREDS:
		f->selected = ((const struct ctm_rec_use_creds *)(rec + 1))->set;
		return 0;
	case CTM_REC_FILE:
		if (file->kind == CTM_FILE_PATH && file->u[4] == CTM_SAVED_WRITTEN)
			return sync_output(f, file);
		if (saved_files_lacks_memory(file))
			tell_unsaved(file);
		if (file->kind == CTM_FILE_MAPPED || ctm_file_is_installed(file))
			return keep_mapped(f, c, file);
	}
	return 0;
}

void files_end_image(struct job_files *f)
{
	if (f->root > 0)
		close(f->root);
	f->root = 0;
	f->selected = 0;
	while (f->sets)
		free(f->creds[--f->sets]);
}

void files_free(struct job_files *f)
{
	while (f->count)
		free(f->mapped[--f->count]);
	free(f->mapped);
	f->mapped = NULL;
	f->bytes = f->installed_bytes = 0;
}
