// SPDX-License-Identifier: GPL-2.0
/*
 * Removed files across an orderly reboot of home: a library that an update has replaced, or the
 * file of tmpfile(3). Programs and system files are saved too, because an update may replace them
 * while the node is down. Such a copy is used only if the file is gone.
 *
 * When the node stops, a server copies each such file into REMOVED_DIR, under a random name that it
 * gives to the relay. The copy gets that name only when it is complete. The next server opens and
 * removes it.
 *
 * Users cannot reach the directory; a server opens it before it takes the user's ids.
 * module/dump/reboot.c tells "drain" which files are saved.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/random.h>
#include <sys/sendfile.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "common/config.h"
#include "common/io.h"
#include "common/kept_file.h"
#include "common/temporary.h"
#include "common/trusted_path.h"
#include "server.h"
#include "service.h"

#define PRIVATE_DIR	STATE_DIR "/removed"
#define REMOVED_DIR	PRIVATE_DIR "/files"
#define LAST_START	PRIVATE_DIR "/started"
#define NAME_SIZE	17		/* 16 hexadecimal digits */
#define SPARE_MAX	(512u << 20)	/* bytes of a file that may yet be replaced */
#define UNCLAIMED_S	(7 * 24 * 3600)

/* A file whose name the relay has, and that is still to be copied. */
static struct {
	int fd;
	bool spare;
	char name[NAME_SIZE];
} pending[COPIES_MAX];

static unsigned int pending_count;
static uint64_t pending_bytes;
static int directory = -1;

/* Ages count up to the previous start: a job cannot claim its copy while this node is down. */
void removed_prepare(void)
{
	const struct dirent *entry;
	struct stat st, last = { 0 };
	DIR *all;

	mkdir(PRIVATE_DIR, S_IRWXU);
	if (!mkdir(REMOVED_DIR, S_IRWXU))
		chmod(REMOVED_DIR, S_ISVTX | ACCESSPERMS);
	if (!stat(LAST_START, &last) && last.st_mtime > time(NULL))
		last.st_mtime = 0;	/* the clock has been set back since */
	close(creat(LAST_START, S_IRUSR | S_IWUSR));
	all = opendir(REMOVED_DIR);
	if (!all)
		return;
	while ((entry = readdir(all)))
		if (!fstatat(dirfd(all), entry->d_name, &st, AT_SYMLINK_NOFOLLOW) &&
		    last.st_mtime - st.st_ctime > UNCLAIMED_S)
			unlinkat(dirfd(all), entry->d_name, 0);
	closedir(all);
}

uint64_t removed_floor(void)
{
	struct statvfs fs;

	return statvfs(REMOVED_DIR, &fs) ? 0 : fs.f_bavail * fs.f_frsize / 8 * 7;
}

void removed_init(void)
{
	directory = open(REMOVED_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/* The copies are not the job's work, so a restart must not try to take them back. */
static void mark_private(bool begin)
{
	homefs_call(server.table, CTM_HOMEFS_PRIVATE, &(struct ctm_homefs){ .type = begin });
}

/* Return the argument for end_private(). */
static uid_t begin_private(void)
{
	mark_private(true);
	return (uid_t)setfsuid(geteuid());
}

static void end_private(uid_t fsuid)
{
	return_to_fsuid(fsuid);
	mark_private(false);
}

static bool job_writes(const struct node *node)
{
	for (const struct file *file = node->files; file; file = file->next)
		if ((file->record.flags & O_ACCMODE) != O_RDONLY)
			return true;
	return false;
}

/* A file of an overlay's lower layer keeps its link, but nobody can change it any more. */
static bool has_no_name(int fd, const struct stat *st, const char *path)
{
	struct statfs fs;

	return !st->st_nlink || (!fstatfs(fd, &fs) && fs.f_type == OVERLAYFS_SUPER_MAGIC &&
				 st->st_nlink == 1 && access(path, F_OK));
}

/* A copy is as good as the file if nobody but the job can change it or see the job's changes. */
static bool can_copy(const struct node *node, const struct stat *st)
{
	struct ctm_homefs users = { .handle = node->files->record.handle };

	return S_ISREG(st->st_mode) && !(st->st_mode & (S_ISUID | S_ISGID)) && !node->locked &&
	       pending_count < COPIES_MAX - CTM_KEPT_FILES &&
	       pending_bytes + (uint64_t)st->st_size <= 2 * CTM_REMOVED_BYTES &&
	       !homefs_call(server.table, CTM_HOMEFS_USERS, &users) &&
	       !(job_writes(node) ? users.state : users.state & CTM_HOMEFS_WRITERS);
}

static bool find_removed_path(int fd, char path[PATH_MAX])
{
	ssize_t length = readlink(fd_path(fd), path, PATH_MAX - 1) - (ssize_t)strlen(DELETED);

	return length > 0 && path[0] == '/' && !strcmp(path + length, DELETED);
}

static int open_readable(const struct node *node)
{
	for (const struct file *file = node->files; file; file = file->next)
		if ((file->record.flags & O_ACCMODE) != O_WRONLY)
			return file_fd(file);
	return open(fd_path(node->fd), O_RDONLY | O_CLOEXEC);
}

static bool is_wanted(const struct node *node, int fd, bool spare, char path[PATH_MAX],
		      struct stat *st)
{
	if (fd < 0 || fstat(fd, st))
		return false;
	if (spare)
		return S_ISREG(st->st_mode) && st->st_size <= SPARE_MAX && !job_writes(node) &&
		       readlink(fd_path(fd), path, PATH_MAX - 1) > 0 &&
		       (!strncmp(path, "/usr/", strlen("/usr/")) || (node->mapped && !node->uid) ||
			files_is_program(node));
	return find_removed_path(fd, path) && has_no_name(fd, st, path);
}

/* A descriptor that was opened through /proc lacks O_TMPFILE, but has the name "#INODE". */
static bool is_tmpfile_path(const char *path, const struct stat *st)
{
	const char *slash = strrchr(path, '/');

	return slash && slash[1] == '#' && strtoull(slash + 2, NULL, 10) == st->st_ino;
}

struct kept_file *removed_describe(const struct node *node, bool spare)
{
	struct kept_file *copy = must_alloc(sizeof(*copy) + NAME_SIZE);
	int held = file_fd(node->files), fd = -1;
	bool unnamed = (fcntl(held, F_GETFL) & O_TMPFILE) == O_TMPFILE;
	uint64_t random;
	struct stat st;

	if (is_wanted(node, held, spare, copy->path, &st) && can_copy(node, &st) &&
	    getrandom(&random, sizeof(random), GRND_INSECURE) > 0)
		fd = open_readable(node);
	close(held);
	if (fd < 0) {
		free(copy);
		return NULL;
	}
	copy->size = sizeof(*copy) + NAME_SIZE;
	copy->mode = KEPT_REMOVED | (spare ? KEPT_SPARE : 0) | (st.st_mode & ACCESSPERMS) |
		     S_IRUSR | (job_writes(node) ? S_IWUSR : 0);
	copy->gid = st.st_gid;
	copy->times[0] = st.st_atim;
	copy->times[1] = st.st_mtim;
	if (!spare && (unnamed || is_tmpfile_path(copy->path, &st)))
		strrchr(copy->path, '/')[1] = '\0';
	else
		copy->path[0] = '\0';
	snprintf(copy->contents, NAME_SIZE, "%016llx", (unsigned long long)random);
	strcpy(pending[pending_count].name, copy->contents);
	pending[pending_count].spare = spare;
	pending[pending_count++].fd = fd;
	pending_bytes += (uint64_t)st.st_size;
	return copy;
}

static bool copy_contents(int to, int from)
{
	off_t offset = 0;
	ssize_t put;

	while ((put = sendfile(to, from, &offset, 1 << 26)) > 0)
		;
	return !put;
}

/* Half of the free space stays for the node's own records. */
static bool has_room(int fd, uint64_t size, uint64_t floor)
{
	struct statvfs fs;

	if (fstatvfs(fd, &fs) || fs.f_bavail * fs.f_frsize < size + (floor > size ? floor : size))
		return false;
	/* All servers do this at once, so take the room and look again. */
	return !floor || (fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)size) && errno != ENOSPC) ||
	       (!fstatvfs(fd, &fs) && fs.f_bavail * fs.f_frsize >= floor);
}

static bool save(int from, const char *name, uint64_t floor)
{
	int fd = openat(directory, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, S_IRWXU);
	struct stat st;
	bool done = fd >= 0 && !fstat(from, &st);

	if (done && !has_room(fd, (uint64_t)st.st_size, floor)) {
		errno = ENOSPC;
		done = false;
	}
	done = done && !fchmod(fd, S_IRUSR | S_IWUSR) && copy_contents(fd, from) &&
	       (geteuid() || !fchown(fd, st.st_uid, st.st_gid)) && !fsync(fd) &&
	       !linkat(AT_FDCWD, fd_path(fd), directory, name, AT_SYMLINK_FOLLOW);
	if (!done)
		log_error("process %s: a file that it uses cannot be saved in %s: %s",
			  server.job, REMOVED_DIR, strerror(errno));
	close(fd);
	return done;
}

void removed_save(uint64_t floor)
{
	uid_t fsuid = begin_private();
	bool any = false;

	for (unsigned int i = 0; i < pending_count; i++)
		any |= save(pending[i].fd, pending[i].name, pending[i].spare ? floor : 0);
	if (any)
		fsync(directory);
	end_private(fsuid);
}

static const char *name_of(const struct kept_file *copy)
{
	return copy->size == sizeof(*copy) + NAME_SIZE && !copy->contents[NAME_SIZE - 1] &&
	       !strchr(copy->contents, '/') ? copy->contents : "";
}

void removed_discard(const struct kept_file *copy)
{
	uid_t fsuid = begin_private();

	unlinkat(directory, name_of(copy), 0);
	end_private(fsuid);
}

/* The job may yet give a name to a file of O_TMPFILE, so it is made again in its directory. */
static int remake_unnamed(int fd, int saved)
{
	struct stat st;

	if (fd >= 0 && !fstat(saved, &st) && copy_contents(fd, saved) &&
	    !fchown(fd, st.st_uid, (gid_t)-1)) {
		close(saved);
		return fd;
	}
	close(fd);
	return saved;
}

/* Give the file its attributes, and return it opened with @flags. */
static int finish_copy(const struct kept_file *copy, int fd, int flags)
{
	int reopened;

	if (fchown(fd, (uid_t)-1, copy->gid) && errno != EPERM)
		log_warning("process %s: a removed file has lost its group", server.job);
	fchmod(fd, copy->mode & ACCESSPERMS);
	futimens(fd, copy->times);
	if ((flags & O_ACCMODE) == (fcntl(fd, F_GETFL) & O_ACCMODE) && !fcntl(fd, F_SETFL, flags))
		return fd;
	reopened = (int)checked(open(fd_path(fd), flags | O_CLOEXEC));
	close(fd);
	return reopened;
}

/* In a privileged job, only the directory of an unnamed file is used with a member's rights. */
int removed_open(const struct kept_file *copy, int flags)
{
	int mode = (flags & O_ACCMODE) == O_WRONLY ? O_WRONLY : O_RDWR;
	int unnamed = copy->path[0] ? open(copy->path, O_TMPFILE | mode | O_CLOEXEC, 0) : -1;
	uid_t fsuid = begin_private();
	int fd = (int)checked(openat(directory, name_of(copy), O_RDWR | O_NOFOLLOW | O_CLOEXEC));

	if (temporary_is_scratch(copy->path) && trusted_may_be_forged(unnamed)) {
		close(unnamed);
		unnamed = -1;
	}
	unlinkat(directory, name_of(copy), 0);
	if (fd >= 0)
		fd = finish_copy(copy, remake_unnamed(unnamed, fd), flags);
	else
		close(unnamed);
	end_private(fsuid);
	return fd;
}

/* Each level gets a name that no other user can guess and take first. */
int removed_make_directory(int parent, unsigned int depth)
{
	unsigned long long number = (unsigned long long)realtime_ns();
	char name[32];
	int fd = -1, below;

	(void)!getrandom(&number, sizeof(number), 0);
	snprintf(name, sizeof(name), ".removed.%016llx", number);
	mark_private(true);
	if (!mkdirat(parent, name, S_IRWXU))
		fd = openat(parent, name, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	mark_private(false);
	if (fd < 0)
		return -ESTALE;
	below = depth > 1 ? removed_make_directory(fd, depth - 1) : dup(fd);
	close(fd);
	mark_private(true);
	if (unlinkat(parent, name, AT_REMOVEDIR)) {
		close(below);
		below = -1;
	}
	mark_private(false);
	return below < 0 ? -ESTALE : below;
}
