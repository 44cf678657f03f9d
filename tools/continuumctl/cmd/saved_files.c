// SPDX-License-Identifier: GPL-2.0
/*
 * The files of a checkpoint's process at the restore; see saved_files.h.
 *
 * A mapped file, or an open one in /etc, /usr or /opt, that has been replaced or removed becomes a
 * memfd with the saved contents.
 * If it was being written, others may look for it, so it is created again under its
 * name instead. So is a temporary file that was open for writing.
 */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <grp.h>
#include <limits.h>
#include <linux/capability.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <time.h>

#include "common/fdinfo.h"
#include "common/io.h"
#include "common/kept_file.h"
#include "common/temporary.h"
#include "common/trusted_path.h"
#include "continuumctl/util/ctl.h"
#include "continuumctl/util/output.h"
#include "core/inodes.h"
#include "lib/text.h"
#include "saved_cuts.h"
#include "saved_fault.h"
#include "saved_files.h"
#include "saved_handles.h"
#include "saved_ipc.h"
#include "saved_progress.h"
#include "saved_temporary.h"
#include "saved_undo.h"
#include "view/mounts.h"

#define NS		1000000000ll	/* in a second */
#define LATE_NS		50000000	/* a last write may take that long, */
#define SKEW_NS		2000000000	/* and a file server's time is inexact */
#define MEMFD_NAME_MAX	249
#define END_BYTES	512		/* of output, by which it is known again */
#define SUMMED_MAX	256		/* files of a checkpoint that get such a checksum */
#define PIECE		(128 << 10)	/* the most that a FILEDATA record has */

struct saved_file {
	struct ctm_rec_file *rec;	/* its path ends with NUL */
	char *name;			/* the path, safe to print */
	const struct ctm_rec_creds *creds;
	int64_t made_ns;		/* of the checkpoint */
	bool gone, differs;
	bool unfinished;		/* see SAVED_UNFINISHED */
	bool is_log;			/* of "run -d", which may be truncated at any time */
	bool rewritten;			/* see saved_files_accept_changes() */
	bool own;			/* see saved_files_own() */
	uint32_t memfd;			/* the FILE that gets the saved contents, or 0 */
	int fd;				/* while it is compared or filled; otherwise -1 */
	uint64_t compared;		/* bytes from the start */
	bool made;			/* @fd is a new file, or else @refilled */
	bool refilled;
	bool was_renamed;		/* the undo has brought it back, and may have set its time */
	bool maps_writable;		/* a member can change it through a mapping */
	bool locked;
	bool is_stream;			/* see saved_files_share() */
	bool spared;			/* see saved_files_spare() */
	bool cut_others;		/* the cut has taken their output too */
	uint64_t own_ino;		/* as in struct saved_output */
	bool verified, lost_host;	/* as in struct saved_files */
};

struct saved_directory {
	struct saved_directory *next;
	uint32_t id;
	const struct ctm_rec_creds *creds;
	uint64_t listed;
	char path[];
};

static char piece[PIECE];

/* ---- the rights of the process ---- */

static gid_t own_gid, own_groups[NGROUPS_MAX];
static int own_group_count = -1;	/* while the rights are the caller's */
static const struct ctm_rec_creds *taken_rights;
static int death_signal;		/* a change of ids clears it */
static pid_t own_parent;
static bool (*cut_guard)(void);

int saved_files_use_capabilities(uint64_t wanted)
{
	struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct sets[2];

	if (syscall(SYS_capget, &header, sets))
		return -errno;
	sets[0].effective = sets[0].permitted & (uint32_t)wanted;
	sets[1].effective = sets[1].permitted & (uint32_t)(wanted >> 32);
	return syscall(SYS_capset, &header, sets) ? -errno : 0;
}

/*
 * Root's other capabilities would open the links in /proc, and lift disk quotas. /proc/sys goes by
 * the effective ids. The C library's wrappers would change the other threads too.
 */
int saved_files_take_rights(const struct ctm_rec_creds *c)
{
	saved_files_return_rights();
	if (geteuid())
		return 0;
	taken_rights = c;
	own_group_count = getgroups(NGROUPS_MAX, own_groups);
	own_gid = getegid();
	own_parent = getppid();
	prctl(PR_GET_PDEATHSIG, &death_signal);
	if (syscall(SYS_setgroups, c->ngroups, c->groups) ||
	    syscall(SYS_setresgid, -1, c->fsgid, -1) || syscall(SYS_setresuid, -1, c->fsuid, -1))
		return -errno;
	return geteuid() == c->fsuid && getegid() == c->fsgid ?
	       saved_files_use_capabilities(c->cap_effective) : -EPERM;
}

void saved_files_return_rights(void)
{
	taken_rights = NULL;
	if (own_group_count < 0)
		return;
	syscall(SYS_setresuid, -1, 0, -1);
	saved_files_use_capabilities(UINT64_MAX);
	syscall(SYS_setresgid, -1, own_gid, -1);
	syscall(SYS_setgroups, own_group_count, own_groups);
	own_group_count = -1;
	if (death_signal && !prctl(PR_SET_PDEATHSIG, death_signal) && getppid() != own_parent)
		raise(death_signal);
}

int saved_files_act_as(const struct saved_files *s, uint32_t fsuid)
{
	for (uint32_t set = 0; set < s->sets; set++)
		if (s->creds[set]->fsuid == fsuid)
			return saved_files_take_rights(s->creds[set]);
	return -ESRCH;
}

int saved_files_open_parent(const char *path, const char **base)
{
	struct open_how how = { .flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_NO_SYMLINKS };
	const char *slash = strrchr(path, '/');
	char parent[PATH_MAX];

	*base = slash ? slash + 1 : path;
	snprintf(parent, sizeof(parent), "%.*s", (int)(*base - path), path);
	return (int)saved_fault_check(syscall(SYS_openat2, AT_FDCWD, parent, &how, sizeof(how)), path);
}

const char *printable_path(const char *path)
{
	static char text[PATH_MAX];

	snprintf(text, sizeof(text), "%s", path);
	text_clean(text);
	return text;
}

/* A reader does not prevent a read lease. NFS and SMB may refuse one for reasons of their own. */
bool saved_files_has_writer(int directory, const char *name)
{
	int fd = openat(directory, name, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_NOFOLLOW | O_CLOEXEC);
	void (*before)(int);
	struct statfs fs;
	bool ret;

	if (saved_fault_check(fd, name) < 0)
		return false;
	before = signal(SIGIO, SIG_IGN);	/* somebody waits for the lease */
	ret = fcntl(fd, F_SETLEASE, F_RDLCK) && errno == EAGAIN && !fstatfs(fd, &fs) &&
	      fs.f_type != NFS_SUPER_MAGIC && fs.f_type != CIFS_SUPER_MAGIC &&
	      fs.f_type != SMB2_SUPER_MAGIC;
	close(fd);
	signal(SIGIO, before);
	return ret;
}

bool saved_files_is_later(int64_t end_ns, const struct timespec *t, bool shared)
{
	int64_t ns = timespec_ns(*t), now = realtime_ns();

	/* A time that has yet to come is from before the clock was set back. */
	if (!shared && end_ns <= now && ns > now + SKEW_NS)
		return false;
	return end_ns && ns > end_ns + (shared ? SKEW_NS : LATE_NS);
}

static bool was_written(const struct ctm_rec_file *rec)
{
	return rec->kind == CTM_FILE_PATH && rec->u[4] == CTM_SAVED_WRITTEN;
}

/* The checkpoint's copy can stand in for a file that was only read. */
static int check_fault(const struct saved_file *f, int result)
{
	if (!was_written(f->rec) && !f->maps_writable && !saved_files_lacks_memory(f->rec))
		return result;
	errno = -result;
	return (int)saved_fault_check(result, f->name);
}

/* Return: a descriptor or -errno */
static int open_path(const struct saved_file *f, int flags, mode_t mode)
{
	uid_t trusted = f->creds->cap_effective ? 0 : f->creds->fsuid;

	return check_fault(f, (int)trusted_open(f->rec->path, trusted, (unsigned int)flags | O_CLOEXEC,
						mode));
}

/* Open the directory in which the name that follows @slash is. @slash points into the path. */
static int open_directory(const struct saved_file *f, char *slash)
{
	char first = slash[1];
	int fd;

	slash[1] = '\0';
	fd = open_path(f, O_PATH | O_DIRECTORY, 0);
	slash[1] = first;
	return fd;
}

static uid_t saved_owner(const struct saved_file *f)
{
	return f->rec->isize & CTM_FILE_OWNED_BY ? (uid_t)f->rec->isize : geteuid();
}

/* Another user may have taken the name, to get the contents. */
static bool has_saved_owner(const struct saved_file *f, const struct stat *st)
{
	return st->st_uid == geteuid() || st->st_uid == saved_owner(f);
}

/* Return: a descriptor or -errno. Unless @flags has O_PATH, the file is a regular one. */
static int open_file(const struct saved_file *f, int flags, struct stat *st)
{
	int fd = open_path(f, flags & O_PATH ? flags : flags | O_NONBLOCK | O_NOCTTY, 0);

	if (fd == -EACCES && flags & O_ACCMODE && !(f->rec->mode & S_IWUSR)) {
		int place = open_path(f, O_PATH, 0);

		fd = place < 0 ? place : reopen_as_owner(place, flags | O_NONBLOCK | O_NOCTTY);
		close(place);
	}
	if (fd < 0)
		return fd;
	if (!check_fault(f, fstat(fd, st) ? -errno : 0) && S_ISREG(st->st_mode))
		return fd;
	close(fd);
	return -ESTALE;
}

/* Take the rights of the member that has @f, or print why not. */
static int act_for(const struct saved_file *f)
{
	int error = saved_files_take_rights(f->creds);

	if (error)
		fail(error, "%s: cannot act as its user: %s", f->name, strerror(-error));
	return error;
}

/* Call @work for @f, with the rights of the process. */
static int as_process(int (*work)(struct saved_file *f, enum later_output how),
		      struct saved_file *f, enum later_output how)
{
	int error = act_for(f) ?: work(f, how);

	saved_files_return_rights();
	return error;
}

void saved_files_set_guard(bool (*guard)(void))
{
	cut_guard = guard;
}

bool saved_files_may_cut(void)
{
	const struct ctm_rec_creds *rights = taken_rights;
	bool may;

	if (!cut_guard)
		return true;
	saved_files_return_rights();
	may = cut_guard();
	return !(rights && saved_files_take_rights(rights)) && may;
}

static int refuse(const struct saved_file *f, int error, const char *what)
{
	fail(error, "%s: %s: %s", f->name, what, strerror(-error));
	return error;
}

static bool has_saved_time(const struct saved_file *f, const struct stat *st)
{
	return (uint64_t)st->st_mtim.tv_sec * 1000000000 + (uint64_t)st->st_mtim.tv_nsec ==
	       f->rec->u[2];
}

static void say_changed(const struct saved_file *f)
{
	fprintf(stderr,
		"continuumctl: %s has been changed since the checkpoint; that is not undone\n",
		f->name);
}

/* ---- first pass ---- */

static bool has_contents(const struct saved_file *f)
{
	return f && (f->rec->kind == CTM_FILE_MAPPED ? f->rec->u[4] == CTM_SAVED_CONTENTS :
						       f->rec->u[3]);
}

/* The dump records the owner only of a file that had no writer. */
static bool was_constant(const struct saved_file *f)
{
	return f->rec->u[1];
}

static int open_to_compare(struct saved_file *f, enum later_output how)
{
	struct stat st;

	(void)how;
	f->fd = open_file(f, O_RDONLY, &st);
	f->gone = f->fd == -ENOENT;
	f->unfinished = f->fd >= 0 && has_saved_owner(f, &st) &&
			st.st_mode & ~f->rec->mode & SAVED_UNFINISHED;
	f->differs = f->fd < 0 || f->unfinished || (uint64_t)st.st_size != f->rec->size ||
		     (was_constant(f) &&
		      (!has_saved_time(f, &st) || (st.st_uid && st.st_uid != f->rec->u[1] - 1)));
	return 0;
}

/* Return where the next data at or behind @at begins, or @end if only holes come before that. */
static off_t skip_hole(int fd, off_t at, off_t end)
{
	off_t data = lseek(fd, at, SEEK_DATA);

	return data < 0 && errno != ENXIO ? at : data < 0 || data > end ? end : data;
}

/* The checkpoint leaves zeros out. A constant file is known by its time. */
static void compare_zeros(struct saved_file *f, uint64_t end)
{
	while (f->fd >= 0 && !f->differs && !was_constant(f) && f->compared < end &&
	       (f->compared = (uint64_t)skip_hole(f->fd, (off_t)f->compared, (off_t)end)) < end) {
		ssize_t got = pread(f->fd, piece, end - f->compared < PIECE ? end - f->compared : PIECE,
				    (off_t)f->compared);

		f->differs = got <= 0 || piece[0] || memcmp(piece, piece + 1, (size_t)got - 1);
		f->compared += (uint64_t)got;
	}
}

static void close_last(struct saved_files *s)
{
	struct saved_file *f = s->count ? s->file[s->count - 1] : NULL;

	if (f)
		compare_zeros(f, f->rec->size);
	if (f && f->fd >= 0)
		close(f->fd);
	if (f)
		f->fd = -1;
}

static int add_directory(struct saved_files *s, const struct ctm_rec_file *rec)
{
	struct saved_directory *d = malloc(sizeof(*d) + rec->path_len + 1);

	if (!d)
		return no_memory();
	*d = (struct saved_directory){
		s->directories, s->count, s->creds[s->selected], saved_files_listed(rec),
	};
	sprintf(d->path, "%.*s", (int)rec->path_len, rec->path);
	s->directories = d;
	return 0;
}

static int add_file(struct saved_files *s, const struct ctm_rec_file *rec)
{
	struct saved_file *f;

	close_last(s);
	if (!s->file)
		s->file = calloc(CTM_FILES_MAX, sizeof(*s->file));
	if (!s->file)
		return no_memory();
	s->count++;
	if (rec->kind == CTM_FILE_PATH && S_ISDIR(rec->mode))
		return add_directory(s, rec);
	if ((rec->kind != CTM_FILE_PATH && rec->kind != CTM_FILE_MAPPED) || !S_ISREG(rec->mode) ||
	    rec->oflags & O_PATH)
		return 0;
	f = calloc(1, sizeof(*f) + sizeof(*rec) + 2 * (rec->path_len + 1));
	if (!f)
		return no_memory();
	f->rec = memcpy(f + 1, rec, sizeof(*rec) + rec->path_len);
	f->name = memcpy(f->rec->path + rec->path_len + 1, rec->path, rec->path_len);
	text_clean(f->name);
	f->creds = s->creds[s->selected];
	f->fd = -1;
	s->file[s->count - 1] = f;
	return has_contents(f) ? as_process(open_to_compare, f, OUTPUT_KEEP) : 0;
}

static void compare(struct saved_file *f, const struct ctm_rec_filedata *data)
{
	if (!has_contents(f))
		return;
	compare_zeros(f, data->off);
	if (!f->differs)
		f->differs = pread(f->fd, piece, data->len, (off_t)data->off) != data->len ||
			     memcmp(piece, data->data, data->len);
	f->compared = data->off + data->len;
}

static void note_mapping(struct saved_files *s, const struct ctm_rec_vma *vma)
{
	const struct saved_file *mapped = vma->id ? s->file[vma->id - 1] : NULL;

	if (!mapped || vma->kind != CTM_VMA_FILE_SHARED || !(vma->prot & PROT_WRITE))
		return;
	for (uint32_t i = 0; i < s->count; i++)
		if (s->file[i] && !strcmp(s->file[i]->rec->path, mapped->rec->path))
			s->file[i]->maps_writable = true;
}

void saved_files_share(struct saved_files *s, uint32_t id)
{
	if (id - 1 < s->count && s->file[id - 1])
		s->file[id - 1]->is_stream = true;
}

static void note_descriptor(struct saved_files *s, const struct ctm_rec_fd *fd)
{
	if (fd->fd < SAVED_INHERITED_MAX)
		s->file_at[fd->fd] = fd->id;
	if (fd->fd == STDOUT_FILENO || fd->fd == STDERR_FILENO)
		saved_files_share(s, fd->id);
}

static void note_lock(struct saved_files *s, const struct ctm_rec_lock *lock)
{
	uint32_t id = lock->fd < SAVED_INHERITED_MAX ? s->file_at[lock->fd] : 0;

	if (id && s->file[id - 1])
		s->file[id - 1]->locked = true;
}

int saved_files_scan(struct saved_files *s, const struct ctm_rec *rec)
{
	const void *body = rec + 1;
	const struct ctm_rec_task *task = body;

	switch (rec->type) {
	case CTM_REC_CREDS:
	case CTM_REC_OTHER_CREDS:
		s->creds[s->sets] = malloc(rec->len);
		if (!s->creds[s->sets])
			return no_memory();
		memcpy(s->creds[s->sets++], body, rec->len);
		break;
	case CTM_REC_TASK:
		if (!s->cwd[0])
			snprintf(s->cwd, sizeof(s->cwd), "%.*s", (int)task->cwd_len, task->paths);
		break;
	case CTM_REC_MARK:
		s->has_mark = rec->len == sizeof(s->mark);
		if (s->has_mark)
			memcpy(&s->mark, body, sizeof(s->mark));
		break;
	case CTM_REC_USE_CREDS:
		s->selected = ((const struct ctm_rec_use_creds *)body)->set;
		break;
	case CTM_REC_FILE:
		return add_file(s, body);
	case CTM_REC_FILEDATA:
		compare(s->file[((const struct ctm_rec_filedata *)body)->id - 1], body);
		break;
	case CTM_REC_FD:
		note_descriptor(s, body);
		break;
	case CTM_REC_LOCK:
		note_lock(s, body);
		break;
	case CTM_REC_VMA:
		note_mapping(s, body);
		break;
	case CTM_REC_END:
		close_last(s);
		break;
	}
	return 0;
}

/* ---- mapped files ---- */

/* All open files of that version become one memfd. Its first FILE has to get the contents. */
static void use_memfd(struct saved_files *s, const struct saved_file *mapped)
{
	uint32_t first = 0;

	for (uint32_t i = 0; i < s->count; i++) {
		struct saved_file *f = s->file[i];

		if (!f || !was_constant(f) || strcmp(f->rec->path, mapped->rec->path) ||
		    f->rec->isize != mapped->rec->isize || f->rec->mtime_ns != mapped->rec->mtime_ns)
			continue;
		first = first ?: f->rec->id;
		f->memfd = first;
		f->rec->size = mapped->rec->size;
	}
	fprintf(stderr, "continuumctl: %s %s: the process gets the copy in the checkpoint\n",
		mapped->name, mapped->gone ? "is gone" : "is another file now");
}

/* Return false if another user may have taken the name of a directory, to get the contents. */
static bool make_parents(const struct saved_file *f)
{
	bool is_public = false, is_safe = true;

	for (char *slash = f->rec->path, *end; is_safe && slash; slash = end) {
		int directory = open_directory(f, slash);
		struct stat st = { 0 };

		fstat(directory, &st);
		is_safe = !is_public || !st.st_uid || has_saved_owner(f, &st);
		is_public |= st.st_mode & S_IWOTH;
		end = strchr(slash + 1, '/');
		if (is_safe && end) {
			*end = '\0';
			mkdirat(directory, slash + 1, S_IRWXU);
			*end = '/';
		}
		close(directory);
	}
	return is_safe;
}

static int make_again(struct saved_file *f, enum later_output how)
{
	(void)how;
	if (!make_parents(f))
		return refuse(f, -EEXIST, "it is gone, and another user owns a directory above it");
	f->fd = open_path(f, O_WRONLY | O_CREAT | O_EXCL, SAVED_UNFINISHED | S_IRUSR | S_IWUSR);
	f->made = f->fd >= 0;
	if (!f->made)
		errno = -f->fd;
	if (!f->made || fchmod(f->fd, SAVED_UNFINISHED | (f->rec->mode & ACCESSPERMS)) ||
	    (fchown(f->fd, saved_owner(f), (gid_t)-1) && errno != EPERM) ||
	    ftruncate(f->fd, (off_t)f->rec->size))
		return refuse(f, -errno, "it is gone, and cannot be made again");
	fprintf(stderr, "continuumctl: %s is gone: it is made again from the checkpoint\n", f->name);
	return 0;
}

/* Until the file is complete, it is older than the checkpoint, so the next restore fills it too. */
static void set_saved_time(const struct saved_file *f, int fd, bool complete)
{
	const struct timespec t = { (time_t)(f->rec->u[2] / NS) - !complete, (long)(f->rec->u[2] % NS) };

	futimens(fd, (struct timespec[]){ t, t });
}

static void set_unfinished(const struct saved_file *f, bool unfinished)
{
	struct stat st;

	if (!fstat(f->fd, &st) && !(f->rec->mode & SAVED_UNFINISHED))
		fchmod(f->fd, (st.st_mode & ~SAVED_UNFINISHED) | (unfinished ? SAVED_UNFINISHED : 0));
}

static int refuse_mapping(const struct saved_file *f, const char *why)
{
	fail(-ESTALE,
	     "%s cannot be put back as it was at the checkpoint: the process writes to it through a mapping, and %s; --keep-output goes on with it as it is",
	     f->name, why);
	return -ESTALE;
}

static bool is_shared(const struct saved_file *f)
{
	struct statfs fs;

	return !mounts_is_own(f->rec->path) &&
	       (statfs(f->rec->path, &fs) || fs.f_type != OVERLAYFS_SUPER_MAGIC);
}

/* Has an earlier run left this file here? In memory, a write through a mapping may change no time. */
static bool is_outdated(const struct saved_files *s, const struct saved_file *f, const struct stat *st)
{
	return st->st_mtime * NS + st->st_mtim.tv_nsec < (int64_t)f->rec->u[2] ||
	       (has_saved_time(f, st) && !s->at_home && !is_shared(f));
}

static bool predates_boot(const struct stat *st)
{
	return st->st_ctime < boot_time_ns() / 1000000000;
}

/* With @dispensable, only the process has changed it. Any user can fill the place for the copy. */
static int empty_file(struct saved_file *f, bool dispensable)
{
	char copy[] = SAVED_CUT_COPY;
	struct stat st;
	int error;

	if (fstat(f->fd, &st) || (st.st_uid && !has_saved_owner(f, &st)))
		return refuse(f, -ESTALE, "it belongs to another user now");
	error = saved_files_set_aside(f->fd, 0, copy);
	if (error && !dispensable)
		return refuse(f, error, "it cannot be set aside and put back");
	if (!saved_files_may_cut()) {
		if (!error)
			unlink(copy);
		return refuse(f, -EAGAIN, "it is not put back");
	}
	fprintf(stderr, "continuumctl: %s is put back as it was at the checkpoint%s%s\n", f->name,
		error ? "; no copy is kept: " : "; what it had is in ", error ? strerror(-error) : copy);
	error = 0;
	f->made = true;
	f->refilled = true;
	set_unfinished(f, true);
	if (ftruncate(f->fd, 0) || ftruncate(f->fd, (off_t)f->rec->size))
		error = refuse(f, -errno, "it cannot be put back");
	set_saved_time(f, f->fd, false);
	return error;
}

static int fill_again(struct saved_file *f, enum later_output how)
{
	struct stat st;

	(void)how;
	f->fd = open_file(f, O_RDWR, &st);
	if (f->fd < 0)
		return refuse(f, f->fd, "an earlier restore has left it incomplete");
	if (!st.st_size)	/* make_again() has not come that far */
		fchmod(f->fd, SAVED_UNFINISHED | (f->rec->mode & ACCESSPERMS));
	return empty_file(f, true);
}

/* Those of SQLite and LMDB. Readers change them too, and the database is checked by itself. */
static bool is_lock_table(const char *path)
{
	return !fnmatch("*-shm", path, 0) || !fnmatch("*-lock", path, 0) ||
	       !fnmatch("*/lock.mdb", path, 0);
}

/*
 * No write tells the journal of a change through a mapping, so the checkpoint's copy is used. A file
 * that another program of this node uses stays: it may be the lock table of a database. The caller
 * has the rights of the process.
 */
static int refill(struct saved_files *s, struct saved_file *f, enum later_output how)
{
	char *slash = strrchr(f->rec->path, '/');
	int directory = open_directory(f, slash), error = 0;
	bool shared = is_shared(f), later, own;
	struct stat st;

	if (directory >= 0 && !saved_files_has_writer(directory, slash + 1))
		f->fd = open_file(f, O_RDWR, &st);
	close(directory);
	later = f->fd >= 0 && saved_files_is_later(s->ended_ns, &st.st_mtim, shared);
	/* Jobs on other nodes may have written their own parts of a shared file. */
	own = f->fd >= 0 && !later &&
	      (is_outdated(s, f, &st) || (s->rewinds && (!shared || s->ended_ns)));
	if (own || (f->fd >= 0 && s->force && how == OUTPUT_CUT))
		error = empty_file(f, own && !shared && s->rewinds && (s->ended_ns || predates_boot(&st)));
	else if (f->fd < 0 || how != OUTPUT_CUT || (later && !shared && s->rewinds))
		say_changed(f);
	else
		error = refuse_mapping(f, "another program may have changed it too; --force puts it back all the same");
	if (!f->made) {
		s->is_inexact |= !is_lock_table(f->rec->path);
		close(f->fd);
		f->fd = -1;
	}
	return error;
}

bool saved_files_may_be_in_memory(int fd)
{
	struct statfs fs;

	return fstatfs(fd, &fs) || fs.f_type == TMPFS_MAGIC || fs.f_type == RAMFS_MAGIC ||
	       fs.f_type == HUGETLBFS_MAGIC || fs.f_type == OVERLAYFS_SUPER_MAGIC;
}

/* The dump has written the pages back, so a later write changes the time, except in memory. */
static int check_mapping(const struct saved_files *s, struct saved_file *f, bool has_run)
{
	struct stat st;
	int fd = open_file(f, O_PATH, &st);
	bool timeless = f->was_renamed || saved_files_may_be_in_memory(fd);

	close(fd);
	f->was_renamed |= fd < 0;
	/* An earlier attempt may have brought it back. */
	timeless |= fd >= 0 && saved_progress_resumes() &&
		    saved_files_is_later(s->made_ns, &st.st_ctim, false);
	if (fd < 0 || (!timeless && has_saved_time(f, &st)))
		return 0;
	if (s->rewinds && !saved_files_is_later(s->ended_ns, &st.st_mtim, false) &&
	    !saved_files_has_writer(AT_FDCWD, f->rec->path) && saved_temporary_replace(f->rec->path))
		return 0;
	return has_run || !has_saved_time(f, &st) ? refuse_mapping(f, "it was too large to save") : 0;
}

int saved_files_check_mappings(const struct saved_files *s, bool has_run)
{
	int error = 0;

	for (uint32_t i = 0; !error && i < s->count; i++)
		if (s->file[i] && saved_files_lacks_memory(s->file[i]->rec))
			error = act_for(s->file[i]) ?: check_mapping(s, s->file[i], has_run);
	saved_files_return_rights();
	return error;
}

static bool is_made(const struct saved_files *s, const char *path)
{
	for (uint32_t i = 0; i < s->count; i++)
		if (s->file[i] && s->file[i]->made && !strcmp(s->file[i]->rec->path, path))
			return true;
	return false;
}

/* The inode number may change with a reboot. Handle and birth time show that it was not replaced. */
static int accept_change(struct saved_file *f, enum later_output how)
{
	int fd = open_path(f, O_PATH, 0);
	struct statx st;

	(void)how;
	f->rewritten = fd >= 0 && !statx(fd, "", AT_EMPTY_PATH, STATX_BASIC_STATS | STATX_BTIME, &st) &&
		       st.stx_mask & STATX_BTIME && statx_ns(st.stx_btime) <= f->made_ns &&
		       !saved_handles_is_other(fd, f->rec->path) &&
		       (st.stx_size != f->rec->isize || statx_ns(st.stx_mtime) != f->rec->mtime_ns);
	/* Another version of a package may have been unpacked before the checkpoint. */
	if (f->rewritten && has_contents(f))
		f->rewritten = statx_ns(st.stx_mtime) >= f->made_ns;
	if (f->rewritten)
		say_changed(f);
	close(fd);
	return 0;
}

int saved_files_accept_changes(struct saved_files *s, int64_t made_ns)
{
	int error = 0;

	for (uint32_t i = 0; !error && i < s->count; i++) {
		struct saved_file *f = s->file[i];

		if (!f || f->rec->kind != CTM_FILE_PATH || !was_constant(f) ||
		    (has_contents(f) && !ctm_file_is_installed(f->rec)))
			continue;
		f->made_ns = made_ns;
		error = as_process(accept_change, f, OUTPUT_KEEP);
	}
	return error;
}

/* A rotation need not make a new log. check_size() reports that the file has shrunk. */
static int make_log(struct saved_file *f, enum later_output how)
{
	(void)how;
	close(open_path(f, O_WRONLY | O_CREAT | O_EXCL, f->rec->mode & DEFFILEMODE));
	return 0;
}

static bool is_log_of_saved_job(const struct saved_files *s, const struct saved_file *f)
{
	return s->verified && f && was_written(f->rec) && !has_contents(f) &&
	       (f->rec->oflags & (O_ACCMODE | O_APPEND)) == (O_WRONLY | O_APPEND) &&
	       !saved_files_log_number(s->log_dir, f->rec) && !saved_temporary_covers(f->rec->path) &&
	       !saved_files_reads(s, f->rec->path);
}

int saved_files_decide(struct saved_files *s, enum later_output how)
{
	int error = 0;

	for (uint32_t i = 0; !error && i < s->count; i++) {
		struct saved_file *f = s->file[i];

		if (is_log_of_saved_job(s, f))
			error = as_process(make_log, f, OUTPUT_KEEP);
		if (!has_contents(f) || !f->differs || f->memfd || f->rewritten)
			continue;
		if (f->rec->kind == CTM_FILE_PATH && !f->gone && !f->unfinished && !was_constant(f))
			continue;	/* saved_files_cut() looks at it */
		if (was_constant(f))
			use_memfd(s, f);
		else if (is_made(s, f->rec->path))
			continue;
		else if (f->gone)
			error = as_process(make_again, f, OUTPUT_KEEP);
		else if (f->unfinished)
			error = as_process(fill_again, f, OUTPUT_KEEP);
		else if (f->maps_writable && how != OUTPUT_KEEP)
			error = act_for(f) ?: refill(s, f, how);
		else
			say_changed(f);
	}
	saved_files_return_rights();
	return error;
}

/* ---- second pass ---- */

static void edit_file(const struct saved_file *f, struct ctm_rec *rec)
{
	struct ctm_rec_file *to = (void *)(rec + 1);

	if (f)
		to->u[0] = (uint32_t)to->u[0];
	if (f && f->rewritten) {
		to->isize = CTM_FILE_OWNED_BY | (to->u[1] - 1);
		to->u[1] = 0;
		to->mtime_ns = 0;
	}
	if (!f || !f->memfd)
		return;
	*to = (struct ctm_rec_file){
		.id = to->id, .kind = CTM_FILE_MEMFD, .oflags = to->oflags, .peer = f->memfd,
		.pos = to->pos, .size = f->rec->size, .mode = to->mode,
		/* One member will own it, and another may trust it. */
		.u[0] = F_SEAL_SEAL | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE,
		.path_len = to->path_len < MEMFD_NAME_MAX ? to->path_len : MEMFD_NAME_MAX,
	};
	rec->len = (uint32_t)sizeof(*to) + to->path_len;
}

/* An empty path tells the restorer that this node lacks the executable. */
static void edit_task(const struct saved_files *s, struct ctm_rec *rec)
{
	struct ctm_rec_task *task = (void *)(rec + 1);

	for (uint32_t i = 0; i < s->count; i++) {
		const struct saved_file *f = s->file[i];

		if (f && f->memfd && f->rec->path_len == task->exe_len &&
		    !memcmp(f->rec->path, task->paths + task->cwd_len, task->exe_len)) {
			rec->len -= task->exe_len;
			task->exe_len = 0;
		}
	}
}

static int write_contents(const struct saved_file *f, const struct ctm_rec_filedata *data)
{
	int error = saved_files_take_rights(f->creds);

	errno = ENOSPC;		/* for a short write */
	if (!error && pwrite(f->fd, data->data, data->len, (off_t)data->off) != data->len)
		error = -errno;
	set_saved_time(f, f->fd, false);
	saved_files_return_rights();
	return error ? refuse(f, error, "it is gone, and cannot be made again") : 0;
}

static int edit_contents(struct saved_files *s, struct ctm_rec_filedata *data)
{
	const struct saved_file *f = s->file[data->id - 1];

	if (!has_contents(f))
		return 1;
	if (f->memfd) {
		data->id = f->memfd;
		return 1;
	}
	s->dropped++;
	return f->made ? write_contents(f, data) : 0;
}

static int finish_file(struct saved_file *f, enum later_output how)
{
	(void)how;
	if (fdatasync(f->fd) && errno != EINVAL)
		return refuse(f, -errno, "it cannot be put back");
	set_saved_time(f, f->fd, true);
	set_unfinished(f, false);
	close(f->fd);
	f->fd = -1;
	f->made = false;
	return 0;
}

static int finish_made(struct saved_files *s)
{
	int error = 0;

	for (uint32_t i = 0; !error && i < s->count; i++)
		if (s->file[i] && s->file[i]->made)
			error = as_process(finish_file, s->file[i], OUTPUT_KEEP);
	return error;
}

/*
 * The process must notice a new file that has only taken the name, such as a rotated log. A copy
 * has its old time, so it is born after its last change.
 */
static bool is_copy(const struct saved_files *s, const struct saved_file *f, int fd)
{
	struct statx st;

	if (is_made(s, f->rec->path) || saved_temporary_is_made(f->rec->path))
		return true;
	/* An earlier restore may have made it, and the process has then written to it. */
	if (f->rec->oflags & O_ACCMODE && !(f->rec->oflags & O_APPEND) &&
	    saved_temporary_covers(f->rec->path))
		return true;
	return !statx(fd, "", AT_EMPTY_PATH, STATX_BTIME | STATX_MTIME, &st) &&
	       (statx_ns(st.stx_mtime) <= s->made_ns ||
		(st.stx_mask & STATX_BTIME && statx_ns(st.stx_mtime) < statx_ns(st.stx_btime)));
}

/* Find the directory that has taken the place of the one in @entry. */
static void find_directory(const struct saved_files *s, struct ctm_inode *entry)
{
	const struct saved_directory *d = s->directories;
	char path[PATH_MAX], *slash;
	struct stat st;

	while (d && d->id != (uint32_t)entry->file)
		d = d->next;
	if (!d || saved_files_take_rights(d->creds))
		return;
	snprintf(path, sizeof(path), "%s", d->path);
	for (uint64_t up = entry->file >> 32; up && (slash = strrchr(path, '/')); up--)
		*slash = '\0';
	if (!lstat(path, &st) && S_ISDIR(st.st_mode))
		entry->now = (struct ctm_file_number){ st.st_ino, st.st_dev };
}

static void find_copies(const struct saved_files *s, struct ctm_inode *entry, size_t count)
{
	struct stat st;

	for (; count; entry++, count--) {
		const struct saved_file *f = entry->file - 1 < s->count ? s->file[entry->file - 1] : NULL;
		int fd = !f || f->memfd ? -1 : saved_files_take_rights(f->creds) ? -1 :
			 open_file(f, O_PATH, &st);

		if (fd >= 0 && is_copy(s, f, fd))
			entry->now = (struct ctm_file_number){ st.st_ino, st.st_dev };
		else if (f && f->memfd && f->rec->kind == CTM_FILE_MAPPED)
			entry->now = ctm_inodes_vacant(entry->known);
		if (!f)
			find_directory(s, entry);
		close(fd);
	}
	saved_files_return_rights();
}

static bool holds_flock(int fd, bool exclusive)
{
	int how = fdinfo_flock(fd);

	return exclusive ? how == LOCK_EX : how;
}

/* Under "flock FILE continuumctl batch", the process had the lock that this command has now. */
static bool is_inherited(const struct saved_files *s, const struct ctm_rec_lock *lock)
{
	uint32_t id = lock->fd < SAVED_INHERITED_MAX ? s->file_at[lock->fd] : 0;
	struct stat st;

	return s->in_foreground && id && s->file[id - 1] && lock->kind == CTM_LOCK_FLOCK &&
	       holds_flock((int)lock->fd, lock->write) && !stat(s->file[id - 1]->rec->path, &st) &&
	       is_open_as((int)lock->fd, &st);
}

static bool is_inherited_as(int fd, const struct saved_file *f, const struct stat *st)
{
	return !fcntl(fd, F_GETFD) && is_open_as(fd, st) &&
	       !((fcntl(fd, F_GETFL) ^ f->rec->oflags) & (O_ACCMODE | O_APPEND | O_PATH));
}

/* The restorer makes the same checks. It names a file that fails them. */
static bool is_as_saved(const struct saved_file *f, const struct ctm_rec_file *rec,
			const struct stat *st)
{
	uid_t owner = rec->u[1] ? (uid_t)rec->u[1] - 1 : (uid_t)rec->isize;

	if (rec->mtime_ns && (st->st_mtime * NS + st->st_mtim.tv_nsec != rec->mtime_ns ||
			      (uint64_t)st->st_size != rec->isize))
		return false;
	return !st->st_uid || st->st_uid == owner || st->st_uid == f->creds->fsuid;
}

int saved_files_open(const struct saved_files *s, const struct ctm_rec_file *rec, struct stat *st)
{
	const int flags = (int)rec->oflags & ~(O_NOFOLLOW | O_ASYNC);
	const struct saved_file *f = s->file[rec->id - 1];
	int fd;

	if (!f || rec->kind != CTM_FILE_PATH)
		return -1;
	fd = saved_files_take_rights(f->creds) ? -1 : open_file(f, flags, st);
	saved_files_return_rights();
	if (fd >= 0 && is_as_saved(f, rec, st) && !fcntl(fd, F_SETFL, flags))
		return fd;
	if (fd >= 0)
		close(fd);
	return -1;
}

bool saved_files_needs_offset(const struct saved_files *s, const struct ctm_rec_file *rec)
{
	struct stat st;
	int fd = saved_files_open(s, rec, &st);
	bool locked;

	if (fd < 0)
		return false;
	close(fd);
	locked = s->file[rec->id - 1]->locked;
	if (rec->oflags & O_ACCMODE)
		return !locked || st.st_size > CTM_LOCK_FILE_MAX;
	return rec->pos < (uint64_t)st.st_size && (!locked || rec->pos);
}

int saved_files_find_inherited(const struct saved_files *s, const struct ctm_rec_file *rec,
			       uint32_t likely)
{
	const struct saved_file *f = s->file[rec->id - 1];
	struct stat st;
	int fd;

	if (!CTM_OPEN_FILE_IS_SHARED(rec->peer) || rec->oflags & O_APPEND)
		return -1;
	/* Root's descriptors must not give the process a file that it could not open. */
	fd = saved_files_open(s, rec, &st);
	if (fd < 0)
		return -1;
	close(fd);
	if (likely < SAVED_INHERITED_MAX && is_inherited_as((int)likely, f, &st))
		return (int)likely;
	for (fd = 0; fd < SAVED_INHERITED_MAX; fd++)
		if (is_inherited_as(fd, f, &st))
			return fd;
	return -1;
}

int saved_files_edit(struct saved_files *s, struct ctm_rec *rec)
{
	void *body = rec + 1;

	switch (rec->type) {
	case CTM_REC_FD:
		note_descriptor(s, body);
		break;
	case CTM_REC_LOCK:
		if (!is_inherited(s, body))
			break;
		s->dropped++;
		return 0;
	case CTM_REC_TASK:
		edit_task(s, rec);
		break;
	case CTM_REC_FILE:
		edit_file(s->file[((struct ctm_rec_file *)body)->id - 1], rec);
		break;
	case CTM_REC_FILEDATA:
		return edit_contents(s, body);
	case CTM_REC_INODES:
		find_copies(s, body, rec->len / sizeof(struct ctm_inode));
		break;
	case CTM_REC_END:
		((struct ctm_rec_end *)body)->records -= s->dropped;
		return finish_made(s) ?: 1;
	}
	return 1;
}

/* ---- files that were being written ---- */

void saved_files_forget(struct saved_files *s, uint32_t id)
{
	if (s->file[id - 1])
		s->file[id - 1]->rec->u[4] = 0;
}

void saved_files_own(struct saved_files *s, uint32_t id)
{
	if (s->file[id - 1])
		s->file[id - 1]->own = true;
}

static bool appends(const struct saved_file *f)
{
	return f->rec->oflags & O_APPEND;
}

/* Other files, such as a database, are written in place. Cutting one would damage it. */
static bool is_output(const struct saved_file *f)
{
	return appends(f) || f->rec->pos >= f->rec->size;
}

static bool is_journaled(const struct saved_file *f)
{
	return was_written(f->rec) && appends(f) && !f->own;
}

int64_t saved_files_size(const struct saved_files *s, const char *path)
{
	int64_t size = SAVED_NOT_OPEN;

	for (uint32_t i = 0; i < s->count; i++) {
		const struct saved_file *f = s->file[i];

		if (!f || f->rec->kind != CTM_FILE_PATH || !(f->rec->oflags & O_ACCMODE) ||
		    strcmp(f->rec->path, path))
			continue;
		if (!is_journaled(f) && (is_output(f) || !was_written(f->rec)))
			return SAVED_BY_SIZE;
		size = (int64_t)f->rec->size;
	}
	return size;
}

uint64_t saved_files_listed_in(const struct saved_files *s, const char *directory)
{
	for (const struct saved_directory *d = s->directories; d; d = d->next)
		if (d->listed && !strcmp(d->path, directory))
			return d->listed;
	return 0;
}

bool saved_files_has(const struct saved_files *s, const char *path)
{
	for (uint32_t i = 0; i < s->count; i++)
		if (s->file[i] && !strcmp(s->file[i]->rec->path, path))
			return true;
	return false;
}

uint32_t saved_files_log_number(const char *log_dir, const struct ctm_rec_file *f)
{
	size_t length = strlen(log_dir) + 1;
	char name[NAME_MAX + 1], *dot, *end;
	unsigned long number;

	if (f->kind != CTM_FILE_PATH || (f->oflags & O_ACCMODE) == O_RDONLY || f->path_len <= length ||
	    memcmp(f->path, log_dir, length - 1) || f->path[length - 1] != '/')
		return 0;
	snprintf(name, sizeof(name), "%.*s", (int)(f->path_len - length), f->path + length);
	dot = strrchr(name, '.');
	if (!dot || strchr(name, '/'))
		return 0;
	number = strtoul(dot + 1, &end, 10);
	return *end || number > UINT32_MAX ? 0 : (uint32_t)number;
}

bool saved_files_reads(const struct saved_files *s, const char *path)
{
	for (uint32_t i = 0; i < s->count; i++)
		if (s->file[i] && (s->file[i]->rec->oflags & O_ACCMODE) != O_WRONLY &&
		    !strcmp(s->file[i]->rec->path, path))
			return true;
	return false;
}

bool saved_files_refills(const struct saved_files *s, const char *path)
{
	for (uint32_t i = 0; i < s->count; i++) {
		const struct saved_file *f = s->file[i];

		if (f && f->rec->kind == CTM_FILE_MAPPED && has_contents(f) && f->maps_writable &&
		    !strcmp(f->rec->path, path))
			return true;
	}
	return false;
}

bool saved_files_cuts(const struct saved_files *s, const char *path)
{
	for (uint32_t i = 0; i < s->count; i++) {
		const struct saved_file *f = s->file[i];

		if (f && was_written(f->rec) && is_output(f) && !is_journaled(f) &&
		    !strcmp(f->rec->path, path))
			return true;
	}
	return false;
}

void saved_files_spare(struct saved_files *s, const char *path, bool spare)
{
	for (uint32_t i = 0; i < s->count; i++)
		if (s->file[i] && (!path || !strcmp(s->file[i]->rec->path, path)))
			s->file[i]->spared = spare;
}

void saved_files_note_output(struct saved_files *s, const struct saved_output *o)
{
	for (uint32_t i = 0; i < s->count; i++) {
		struct saved_file *f = s->file[i];

		if (!f || strcmp(f->rec->path, o->path))
			continue;
		f->spared = o->foreign || o->first_size > f->rec->size;
		f->own_ino = o->own_ino;
	}
}

static bool is_successor(const struct saved_file *f, int fd)
{
	const int64_t written_ns = (int64_t)f->rec->u[2];
	struct statx st;

	if (appends(f) || has_contents(f) || !written_ns ||
	    saved_fault_check(statx(fd, "", AT_EMPTY_PATH, STATX_BTIME | STATX_MTIME | STATX_SIZE, &st),
			      f->name) ||
	    (!f->rec->size && !(f->verified && st.stx_size)))
		return false;
	return saved_handles_is_successor(fd, f->rec->path, &st,
					  written_ns > f->made_ns ? written_ns : f->made_ns);
}

uint32_t saved_files_sum_before(int fd, uint64_t end)
{
	size_t length = end < END_BYTES ? end : END_BYTES;
	bool whole = pread(fd, piece, length, (off_t)(end - length)) == (ssize_t)length;

	close(fd);
	return whole && length ? (uint32_t)image_sum(piece, length) | 1 : 0;
}

static uint32_t sum_of_end(const struct saved_file *f, struct stat *st)
{
	return saved_files_sum_before(open_file(f, O_RDONLY, st), f->rec->size);
}

/* "command >FILE" keeps the inode, and may leave more than the process had written. */
static bool is_overwritten(const struct saved_file *f, enum later_output how)
{
	uint32_t saved = (uint32_t)(f->rec->u[0] >> 32), now;
	struct stat st;

	/* Otherwise the process itself may have changed it. */
	if (!saved || !(f->verified || how == OUTPUT_OF_OTHERS))
		return false;
	/* A log may have been rotated. If it had stayed short, check_size() would go on with it too. */
	if (appends(f) && (how == OUTPUT_KEEP || f->is_log))
		return false;
	now = sum_of_end(f, &st);
	return now && now != saved;
}

/* The restart of another job may have taken back lines that the file had at the checkpoint. */
static bool is_cut_for_others(const struct saved_file *f, int fd, const struct stat *st)
{
	bool is_cut;

	if (!is_journaled(f) || (uint64_t)st->st_size >= f->rec->size)
		return false;
	is_cut = saved_cuts_lock(st->st_ino) &&
		 saved_cuts_size(fd, f->rec->size, f->made_ns) <= (uint64_t)st->st_size;
	saved_cuts_unlock();
	return is_cut;
}

static int check_size(struct saved_file *f, enum later_output how)
{
	struct stat st;
	int fd = open_file(f, O_PATH, &st);
	bool replaced, emptied;

	/* Root cannot look into a user's FUSE mount. The restorer reports all other errors. */
	if (fd == -EACCES && taken_rights)
		fprintf(stderr, "continuumctl: %s: root cannot check its size\n", f->name);
	if (fd < 0 || is_cut_for_others(f, fd, &st)) {
		close(fd);
		return 0;
	}
	/* A reboot makes a temporary file again, and another job may have written to it since. */
	replaced = (f->verified ? !kept_file_path(fd, (char[PATH_MAX]){ 0 }) :
				  how != OUTPUT_KEEP && is_output(f)) &&
		   st.st_ino != f->own_ino && is_successor(f, fd) &&
		   !saved_temporary_covers(f->rec->path) &&
		   !(kept_file_path(fd, (char[PATH_MAX]){ 0 }) && temporary_was_restored(f->rec->path));
	/* A second instance empties a pid file before it finds that locked. */
	emptied = how == OUTPUT_KEEP && !st.st_size && f->rec->size <= CTM_LOCK_FILE_MAX && f->locked &&
		  !is_successor(f, fd);
	close(fd);
	if ((uint64_t)st.st_size >= f->rec->size && (replaced || is_overwritten(f, how))) {
		fail(-ESTALE, f->verified ? "%s has been replaced or emptied: put the old file back" : SAVED_REPLACED,
		     f->name);
		return -ESTALE;
	}
	if ((uint64_t)st.st_size >= f->rec->size) {
		if (!is_output(f) && f->rec->u[2] && !has_saved_time(f, &st) &&
		    !saved_undo_has_put_back(f->rec->path))
			say_changed(f);
		return 0;
	}
	if (emptied) {
		fprintf(stderr, "continuumctl: the locked file %s has been emptied, and stays so\n", f->name);
		return 0;
	}
	if ((how == OUTPUT_KEEP || f->is_log) && appends(f)) {
		fprintf(stderr, "continuumctl: %s has shrunk; the process appends to what is left\n",
			f->name);
		return 0;
	}
	fail(-ESTALE,
	     "%s has shrunk from %llu to %lld bytes since the checkpoint: put the file back%s",
	     f->name, f->rec->size, (long long)st.st_size,
	     appends(f) ? ", or go on without that output (--keep-output)" :
	     is_output(f) ? ", or give it that size with truncate -s and go on with --keep-output" : "");
	return -ESTALE;
}

int saved_files_set_aside(int from, off_t at, char *path)
{
	int to = mkostemp(path, O_CLOEXEC), error = to < 0 ? -errno : 0;
	const off_t start = at, end = lseek(from, 0, SEEK_END);
	ssize_t got = 1;

	for (; !error && got; at += got) {
		at = at < end ? skip_hole(from, at, end) : at;
		got = pread(from, piece, sizeof(piece), at);
		error = got < 0 || lseek(to, at - start, SEEK_SET) < 0 ? -errno :
			write_full(to, piece, (size_t)got);
	}
	if (!error && ftruncate(to, at - start))
		error = -errno;
	if (to >= 0 && close(to) && !error)
		error = -errno;
	if (to >= 0 && error)
		unlink(path);
	return error;
}

/* Copy what follows the saved size to a new file. Others may have written some of it. */
static int copy_tail(const struct saved_file *f, char *path)
{
	struct stat st;
	int from = open_file(f, O_RDONLY, &st), error;

	if (from < 0)
		return from;
	error = saved_files_set_aside(from, (off_t)f->rec->size, path);
	close(from);
	return error;
}

static void say_cut(const struct saved_file *f, const struct stat *st, const char *copy)
{
	fprintf(stderr,
		"continuumctl: %s is cut back from %lld to %llu bytes, its size at the checkpoint%s%s\n",
		f->name, (long long)st->st_size, f->rec->size, copy ? "; the rest is in " : "",
		copy ?: "");
}

static int cut_open_file(const struct saved_file *f, int fd, const struct stat *st,
			 enum later_output how)
{
	bool is_large = (uint64_t)st->st_size - f->rec->size > SAVED_CUT_COPY_MAX;
	bool needs_copy = appends(f) || (is_large && how == OUTPUT_OF_OTHERS);
	char path[] = SAVED_CUT_COPY;
	/* The process would overwrite only a part of a message that follows its output. */
	bool quiet = !appends(f) && is_open_as(STDERR_FILENO, st);
	int error = needs_copy || !is_large ? copy_tail(f, path) : -EFBIG;

	/* Any user can fill the place for the copy, and the job writes its log again. */
	if (error && needs_copy && !(f->is_log && f->lost_host && (error == -ENOSPC || error == -EDQUOT)))
		return refuse(f, error,
			      "its later output cannot be set aside (see --keep-output)");
	if (!saved_files_may_cut()) {
		if (!error)
			unlink(path);
		return refuse(f, -EAGAIN, "it is not cut back");
	}
	if (ftruncate(fd, (off_t)f->rec->size))
		return refuse(f, -errno, "it cannot be cut back (see --keep-output)");
	if (f->rec->u[2])	/* make(1) must not take the file for a new one */
		set_saved_time(f, fd, true);
	if (!quiet)
		say_cut(f, st, error ? NULL : path);
	return 0;
}

static int cut_output(struct saved_file *f, enum later_output how)
{
	struct stat st;
	int fd, error;

	if (!is_output(f) || is_journaled(f) || how == OUTPUT_KEEP ||
	    (how == OUTPUT_OF_OTHERS && appends(f)))
		return 0;
	fd = open_file(f, O_PATH, &st);
	if (fd < 0)
		return 0;	/* see check_size() */
	close(fd);
	if ((uint64_t)st.st_size <= f->rec->size)
		return 0;
	f->spared &= !appends(f) && !(f->lost_host && is_shared(f));
	/* Messages about the process follow its streams. Other files may have a slice for each job. */
	if (!appends(f) && !f->is_stream && (f->spared || how == OUTPUT_OF_OTHERS) &&
	    !is_open_as(STDOUT_FILENO, &st) && !is_open_as(STDERR_FILENO, &st)) {
		fprintf(stderr,
			"continuumctl: %s is not cut back, because another program has written to it; the process goes on at its own offset, and its output may be repeated\n",
			f->name);
		return 0;
	}
	fd = open_file(f, O_WRONLY, &st);
	if (fd < 0)
		return refuse(f, fd, "it cannot be cut back (see --keep-output)");
	error = cut_open_file(f, fd, &st, how);
	f->cut_others = f->spared;
	close(fd);
	return error;
}

/* The restorer knows an input by its size and time, which a copy has too. So can another file. */
static bool is_replaced_input(const struct saved_files *s, const struct saved_file *f)
{
	struct statx st;
	bool is_new;
	int fd;

	if (!s->lost_host || !s->at_home || f->rec->kind != CTM_FILE_PATH || !was_constant(f) ||
	    has_contents(f) || saved_temporary_covers(f->rec->path) ||
	    saved_undo_has_put_back(f->rec->path) || saved_files_take_rights(f->creds))
		return false;
	fd = open_path(f, O_PATH, 0);
	is_new = !statx(fd, "", AT_EMPTY_PATH, STATX_BTIME, &st) && st.stx_mask & STATX_BTIME &&
		 statx_ns(st.stx_btime) > s->made_ns + SKEW_NS && statx_ns(st.stx_btime) <= realtime_ns() &&
		 !is_shared(f);
	close(fd);
	if (is_new)
		fprintf(stderr, "continuumctl: %s has been replaced by a file of the same size and time\n",
			f->name);
	return is_new;
}

static int each_written(struct saved_files *s, int (*work)(struct saved_file *, enum later_output),
			enum later_output how)
{
	int error = 0;

	for (uint32_t i = 0; !error && i < s->count; i++)
		if (s->file[i] && was_written(s->file[i]->rec))
			error = as_process(work, s->file[i], how);
	return error;
}

int saved_files_cut(struct saved_files *s, enum later_output how)
{
	int error;

	for (uint32_t i = 0; i < s->count; i++) {
		if (!s->file[i])
			continue;
		s->file[i]->made_ns = s->made_ns;
		s->file[i]->lost_host = s->lost_host;
		s->file[i]->verified = s->verified;
		s->file[i]->is_log = saved_files_log_number(s->log_dir, s->file[i]->rec);
	}
	error = each_written(s, check_size, how) ?: each_written(s, cut_output, how);
	for (uint32_t i = 0; !error && i < s->count; i++)
		s->is_inexact |= s->file[i] && (s->file[i]->cut_others || is_replaced_input(s, s->file[i]));
	saved_files_return_rights();
	return error;
}

static int tell_rest(struct saved_file *f, enum later_output how)
{
	struct stat st;
	int fd = open_file(f, O_PATH, &st);

	(void)how;
	if (fd < 0)
		return 0;
	close(fd);
	if ((uint64_t)st.st_size > f->rec->size)
		fprintf(stderr,
			"continuumctl: %s keeps %llu bytes from after the checkpoint, because others may have appended them; the process's output may be repeated\n",
			f->name, (unsigned long long)st.st_size - f->rec->size);
	return 0;
}

void saved_files_tell_rest(struct saved_files *s)
{
	const char *last = "";

	for (uint32_t i = 0; i < s->count; i++) {
		struct saved_file *f = s->file[i];

		if (!f || !is_journaled(f) || !strcmp(f->rec->path, last))
			continue;
		last = f->rec->path;
		as_process(tell_rest, f, OUTPUT_KEEP);
	}
}

static int remove_made(struct saved_file *f, enum later_output how)
{
	char *slash = strrchr(f->rec->path, '/');
	int directory = open_directory(f, slash), error = unlinkat(directory, slash + 1, 0);

	(void)how;
	close(directory);
	close(f->fd);
	return error;
}

void saved_files_free(struct saved_files *s)
{
	for (uint32_t i = 0; i < s->count; i++) {
		if (s->file[i] && s->file[i]->made && !s->file[i]->refilled)
			as_process(remove_made, s->file[i], OUTPUT_KEEP);
		free(s->file[i]);
	}
	while (s->directories) {
		struct saved_directory *next = s->directories->next;

		free(s->directories);
		s->directories = next;
	}
	while (s->sets)
		free(s->creds[--s->sets]);
	free(s->file);
	*s = (struct saved_files){ 0 };
}

/* ---- at the checkpoint ---- */

/* The file is not here if the process has another home, or has removed it since. */
static int sync_file(struct saved_file *f, enum later_output how)
{
	struct stat st;
	int fd = open_file(f, O_RDONLY, &st), error;

	(void)how;
	if (fd < 0)
		return 0;
	error = fdatasync(fd) && errno != EINVAL ? -errno : 0;
	close(fd);
	return error ? refuse(f, error, "it cannot be written") : 0;
}

/* A file that is not as the dump has seen it may be another node's, and gets no checksum. */
static int sum_output(struct saved_file *f, enum later_output how)
{
	struct stat st;
	uint64_t sum = sum_of_end(f, &st);

	(void)how;
	if (sum && (uint64_t)st.st_size == f->rec->size && has_saved_time(f, &st))
		f->rec->u[0] |= sum << 32;
	return 0;
}

/* Any other input must keep its size and time. */
static bool is_input_with_writer(const struct ctm_rec_file *file)
{
	return file->kind == CTM_FILE_PATH && !(file->oflags & O_ACCMODE) &&
	       file->isize & CTM_FILE_OWNED_BY && file->pos;
}

/* On 9p and SMB, only its contents tell such an input from a later file with its inode number. */
static int sum_input(struct saved_file *f, enum later_output how)
{
	int place = open_path(f, O_PATH, 0);
	bool needs_sum = place >= 0 && mounts_has_server_numbers(place);
	struct stat st;

	(void)how;
	close(place);
	if (!needs_sum)
		return -EOPNOTSUPP;
	f->rec->u[0] |= (uint64_t)saved_files_sum_before(open_file(f, O_RDONLY, &st), f->rec->pos) << 32;
	return 0;
}

/* Add a checksum to @rec, the last record of @reader, if its file is plain output or such an input. */
static int note_sum(struct saved_files *s, struct image_reader *reader, struct ctm_rec *rec)
{
	struct ctm_rec_file *file = (void *)(rec + 1);
	struct saved_file *f = s->file[file->id - 1];
	const bool is_input = !was_written(file);

	if (!f || (!is_input && ((file->oflags & O_ACCMODE) != O_WRONLY || !is_output(f) || !file->size)) ||
	    s->summed >= SUMMED_MAX || as_process(is_input ? sum_input : sum_output, f, OUTPUT_KEEP))
		return 0;
	s->summed++;
	file->u[0] = f->rec->u[0];
	return image_update(reader, rec);
}

static void say_unsaved(const struct ctm_rec_file *file)
{
	char path[PATH_MAX];
	static bool told;

	snprintf(path, sizeof(path), "%.*s", (int)file->path_len, file->path);
	if (!told)
		fprintf(stderr,
			"continuumctl: the mapped file %s is too large to save, so a restore needs it to be unchanged\n",
			printable_path(path));
	told = true;
}

int saved_files_sync(struct image_place *place)
{
	struct ctm_rec *rec = aligned_alloc(CTM_PAGE, IMAGE_BUFFER);
	struct saved_files s = { 0 };
	struct image_reader reader = { 0 };
	int error = rec ? image_open(&reader, place) : -ENOMEM;

	/* All FILE records come before the first VMA. */
	while (!error && (error = image_next(&reader, rec)) > 0 && rec->type != CTM_REC_VMA) {
		struct ctm_rec_file *file = (void *)(rec + 1);

		if (rec->type == CTM_REC_FILE && saved_files_lacks_memory(file))
			say_unsaved(file);
		if (rec->type == CTM_REC_FILE && !was_written(file) && !is_input_with_writer(file))
			file->mode = 0;
		error = saved_files_scan(&s, rec) ?: saved_ipc_scan(rec);
		if (!error && rec->type == CTM_REC_FILE)
			error = note_sum(&s, &reader, rec);
	}
	if (error >= 0)
		error = each_written(&s, sync_file, OUTPUT_KEEP);
	saved_files_free(&s);
	image_close(&reader);
	free(rec);
	return error;
}
