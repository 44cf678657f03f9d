// SPDX-License-Identifier: GPL-2.0
/*
 * continuumctl restore.
 *
 * The checkpoint is read three times. The first pass validates all of it, and the second sends its
 * records to the kernel. The third sends the pages and the contents of files while the process is
 * being restored.
 */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <libgen.h>
#include <linux/magic.h>
#include <pthread.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "common/call_proto.h"
#include "common/config.h"
#include "common/deputy.h"
#include "common/homefs.h"
#include "common/io.h"
#include "common/kept_file.h"
#include "common/reboot.h"
#include "common/temporary_store.h"
#include "common/trusted_path.h"
#include "common/tty.h"
#include "continuumctl/util/daemon.h"
#include "continuumctl/util/image_source.h"
#include "continuumctl/util/output.h"
#include "continuumctl/util/start_request.h"
#include "core/offset.h"
#include "restore.h"
#include "saved_absence.h"
#include "saved_appends.h"
#include "saved_changes.h"
#include "saved_environment.h"
#include "saved_fault.h"
#include "saved_handles.h"
#include "saved_ipc.h"
#include "saved_limits.h"
#include "saved_mounts.h"
#include "saved_progress.h"
#include "saved_shares.h"
#include "saved_sockets.h"
#include "saved_temporary.h"
#include "saved_undo.h"
#include "view/mounts.h"

/* Like fail(), but evaluates to RUN_FAILED, since the other statuses belong to the process. */
#define failed(error, ...)	(fail(error, __VA_ARGS__), RUN_FAILED)

#define NO_FD		UINT32_MAX
#define ENDING_MS	10000
#define POLL_MS		100

/* An open file that a restarted job shares with others, and that its home still holds. */
struct held_file {
	uint32_t id;
	int fd;
	uint32_t use;			/* CTM_USED_BY_*, since the checkpoint */
};

/* The state of the restore command. */
struct restoring {
	const char *path;		/* the file, or the name of the index block */
	bool as_new, detach, json, parked;
	bool lost_host;			/* which may have written on to shared files, unseen */
	bool force;
	bool suspended;
	uid_t caller;			/* before become_owner() */
	bool sets_protection;		/* @protect_ms takes the place of the checkpoint's interval */
	uint32_t protect_ms;
	enum later_output output;
	void (*started)(struct deputy *deputy);	/* only for a batch job */
	bool (*is_state)(const char *path);	/* likewise */
	const char *journal;		/* the copy of its journal of appends, or NULL */
	const int *streams;		/* only for the restart of a protected job */
	const struct revived *revived;	/* likewise */
	take_file_fn *take_file;	/* likewise */
	struct held_file held[CTM_RESTORE_SHARED_MAX];
	uint32_t held_count;
	bool has_lost_turns;		/* with others, at an input that its home no longer holds */
	bool is_outdated;		/* the process has made later checkpoints */
	int error;			/* of the last ioctl */
	struct saved_files saved;
	struct saved_journal changes;
	sigset_t mask;			/* of signals, before defer_signals() */
	const char *rival;		/* names the original or another copy that still runs */
	bool has_rival;			/* for that reason, no output is cut back */
	bool reported;			/* the error has been printed */
	struct image_source source;
	void *buffer;
	char log_dir[PATH_MAX];
	int64_t uptime_ns;		/* on the process's clock at the checkpoint; at least its age */
	bool terminal;			/* the process has a terminal */
	bool has_children;		/* of a distributed fork, for which it may still wait */
	bool was_cut[CTM_STREAMS];	/* see is_cut() */
	bool polls_input;		/* an epoll has a descriptor 0 */
	bool has_cut_pipe;		/* it reads a named pipe whose outside writer has gone */
	bool hears_others;		/* see saved_socket_hears_others() */
	bool has_noted_repeats;		/* see note_repeats() */
	bool shares_offset;		/* of a file, with another process */
	/* number of FILE records; @first_fd has the lowest fd of each */
	uint32_t files;
	uint32_t *first_fd;
	bool *sends_contents;		/* for each record: it is FILEDATA, and the kernel has got it */
	off_t shared_offset[CTM_RESTORE_SHARED_MAX];	/* for each of @call.shared */
	int device;
	struct ctm_restore call;
	int log;
};

static int bad_file(struct restoring *r, int error)
{
	r->error = error;
	return r->reported ? RUN_FAILED : failed(error, "%s: %s", r->path, r->source.reader.why);
}

/* ---- first pass: validation ---- */

/* Can the standard stream not be opened again? Messages for a pipe may as well go to the log. */
static bool is_cut(const struct ctm_rec_file *file)
{
	return file->u[3] || (file->handle != CTM_STREAM(STDERR_FILENO) &&
			      (S_ISFIFO(file->mode) || S_ISSOCK(file->mode)));
}

static bool has_shared_offset(const struct ctm_rec_file *f)
{
	return f->kind == CTM_FILE_PATH && CTM_OPEN_FILE_IS_SHARED(f->peer) && !(f->oflags & O_APPEND);
}

/* The job that a stop has saved last had the file to itself by then. */
static bool had_shared_offset(const struct restoring *r, const struct ctm_rec_file *f)
{
	return has_shared_offset(f) || (!(f->oflags & O_APPEND) && saved_shares_has(&r->source, f));
}

static void scan_record(struct restoring *r, const struct ctm_rec *rec)
{
	const struct ctm_rec_head *head = (const void *)(rec + 1);
	const struct ctm_rec_file *file = (const void *)(rec + 1);
	const struct ctm_rec_fd *fd = (const void *)(rec + 1);

	if (rec->type == CTM_REC_FILE && file->kind == CTM_FILE_HOME &&
	    file->handle - CTM_STREAM(0) < CTM_STREAMS)
		r->was_cut[file->handle - CTM_STREAM(0)] |= is_cut(file);
	if (rec->type == CTM_REC_FILE && file->kind == CTM_FILE_PIPE_R)
		r->has_cut_pipe |= file->u[4];
	if (rec->type == CTM_REC_FILE) {
		r->shares_offset |= had_shared_offset(r, file);
		r->hears_others |= saved_socket_hears_others(file);
	}
	if (rec->type == CTM_REC_EPOLL)
		r->polls_input |= !((const struct ctm_rec_epoll *)(rec + 1))->fd;
	if (rec->type == CTM_REC_HEAD)
		r->uptime_ns = (int64_t)head->boot_ns;
	if (rec->type == CTM_REC_HEAD)
		r->terminal = head->flags & CTM_ADOPT_TTY;
	else if (rec->type == CTM_REC_UNCOLLECTED)
		r->has_children = true;
	else if (rec->type == CTM_REC_FILE)
		r->first_fd[r->files++] = NO_FD;
	else if (rec->type == CTM_REC_FD && r->first_fd[fd->id - 1] > fd->fd)
		r->first_fd[fd->id - 1] = fd->fd;
}

/* The start of a restart closes the other files of the lost copy. */
static void hold_shared_file(struct restoring *r, const struct ctm_rec *rec)
{
	const struct ctm_rec_file *f = (const void *)(rec + 1);
	struct held_file *h = &r->held[r->held_count];
	struct stat st;
	int fd;

	if (!r->streams || rec->type != CTM_REC_FILE || !has_shared_offset(f) ||
	    r->held_count == CTM_RESTORE_SHARED_MAX)
		return;
	/* A standard stream has a handle, unless the job has been at home since. */
	if (CTM_HELD_FD(f->peer) < CTM_STREAMS && r->streams[CTM_HELD_FD(f->peer)] >= 0)
		return;
	fd = saved_files_open(&r->saved, f, &st);
	if (fd < 0)
		return;
	close(fd);
	for (const struct held_file *other = r->held; other < h; other++)
		if (is_open_as(other->fd, &st))		/* home finds them by their inodes */
			return;
	h->id = f->id;
	h->fd = r->take_file(0, st.st_ino, &h->use);
	r->has_lost_turns |= h->fd < 0 && h->use & CTM_USED_BY_OTHERS;
	if (is_open_as(h->fd, &st) && !((fcntl(h->fd, F_GETFL) ^ f->oflags) & (O_ACCMODE | O_APPEND)))
		r->held_count++;
	else
		close(h->fd);
}

/* continuumd restarts a job, or brings one back from disk. Nobody could give it other CPUs. */
static bool is_unattended(const struct restoring *r)
{
	return r->streams || (r->detach && r->output == OUTPUT_KEEP && !getuid());
}

/* The validator has checked the file ids, and that there are at most CTM_FILES_MAX. */
static int scan_image(struct restoring *r)
{
	int more;

	while ((more = image_next(&r->source.reader, r->buffer)) > 0) {
		long pages;

		scan_record(r, r->buffer);
		saved_mounts_scan(r->buffer);
		saved_environment_scan(r->buffer);
		more = saved_files_scan(&r->saved, r->buffer) ?: saved_ipc_scan(r->buffer) ?:
		       saved_absence_scan(r->buffer) ?: saved_handles_scan(r->buffer);
		if (!more && !r->force && !is_unattended(r))
			more = saved_limits_check(r->buffer);
		r->reported = more;
		if (more)
			return more;
		hold_shared_file(r, r->buffer);
		pages = image_pages(&r->source.reader, r->buffer);
		if (pages < 0)
			return (int)pages;
		saved_environment_pages(r->buffer, (size_t)pages);
	}
	return more ?: image_check_annex(&r->source.reader, r->buffer) ?:
	       saved_temporary_list(&r->source.reader);
}

/* After the first pass, records have the paths that their files have now. */
static int next_record(struct restoring *r)
{
	int more = image_next(&r->source.reader, r->buffer);

	if (more > 0)
		saved_handles_edit(r->buffer);
	return more;
}

/* ---- second pass: sending to the kernel ---- */

static void turn_into_stream(struct ctm_rec *rec, uint32_t fd)
{
	struct ctm_rec_file *f = (void *)(rec + 1);

	f->kind = CTM_FILE_HOME;
	f->handle = CTM_STREAM(fd);
	f->mode = S_IFREG;
	f->ino = f->isize = f->mtime_ns = f->size = f->u[2] = f->u[4] = 0;
	f->peer = f->path_len = 0;
	rec->len = sizeof(*f);
}

static bool has_written(const struct saved_journal *j, const char *path)
{
	for (const struct saved_output *o = j->outputs; o; o = o->next)
		if (!strcmp(o->path, path))
			return true;
	for (ssize_t i = 0; i < j->count; i++)
		if (j->entry[i]->path_len == strlen(path) && !memcmp(j->entry[i]->path, path, strlen(path)))
			return true;
	return j->count < 0;
}

/*
 * Take back the job's use of the open file @fd, which it shares as @f. What only others have done to
 * it stays. Return false if both have moved the offset, which then cannot be right for both.
 */
static bool rewind_shared(struct restoring *r, const struct ctm_rec_file *f, int fd, uint32_t use)
{
	struct ctm_offset_use known = {
		.seen = use, .has_moved = lseek(fd, 0, SEEK_CUR) != (off_t)f->pos,
		.extends = (f->oflags & O_ACCMODE) == O_WRONLY && f->pos >= f->size,
	};
	char path[CTM_PATH_MAX + 1];

	snprintf(path, sizeof(path), "%.*s", (int)f->path_len, f->path);
	known.has_written = f->oflags & O_ACCMODE && has_written(&r->changes, path);
	switch (ctm_offset_judge(&known)) {
	case CTM_OFFSET_KEEP:
		saved_files_forget(&r->saved, f->id);
		return true;
	case CTM_OFFSET_CONFLICT:
		r->changes.keeps_changes = true;
		return false;
	case CTM_OFFSET_REWIND:
		break;
	}
	saved_files_share(&r->saved, f->id);
	return lseek(fd, (off_t)f->pos, SEEK_SET) >= 0;
}

/* At a restart, the job gets back the open file that it shares with its caller's shell. */
static void share_offset(struct restoring *r, struct ctm_rec *rec)
{
	const struct ctm_rec_file *f = (void *)(rec + 1);
	uint32_t fd = CTM_HELD_FD(f->peer), use;
	char link[32], path[PATH_MAX];
	struct stat st;

	if (f->kind != CTM_FILE_PATH || !f->peer || fd >= CTM_STREAMS)
		return;
	/* An input that has changed keeps its path, by which it is refused. */
	if (f->mtime_ns && !fstat(r->streams[fd], &st) &&
	    st.st_mtim.tv_sec * 1000000000 + st.st_mtim.tv_nsec != f->mtime_ns)
		return;
	snprintf(link, sizeof(link), "/proc/self/fd/%d", r->streams[fd]);
	if (readlink(link, path, sizeof(path) - 1) != f->path_len || memcmp(path, f->path, f->path_len))
		return;
	close(r->take_file(CTM_HELD_HANDLE(f->peer), 0, &use));
	/* An output is cut back in any case, and the journal tells if that costs others something. */
	if (!rewind_shared(r, f, r->streams[fd], f->oflags & O_ACCMODE ? use & ~CTM_USED_BY_OTHERS : use))
		return;
	/* Another job has joined it since the checkpoint; see share_output() in run.c. */
	if (fcntl(r->streams[fd], F_GETFL) & O_APPEND) {
		saved_files_forget(&r->saved, f->id);
		path[f->path_len] = '\0';
		if (has_written(&r->changes, path)) {
			fprintf(stderr, "continuumctl: other jobs write to %s too, so its output may be repeated\n",
				printable_path(path));
			r->changes.keeps_changes = true;
		}
	}
	turn_into_stream(rec, fd);
}

/*
 * In "{ continuumctl batch ...; echo done; } >out", the shell must go on where the job ends. If
 * the shell is at another offset, it has a use of its own for that, unless the output is cut back.
 */
static int find_inherited(const struct restoring *r, const struct ctm_rec_file *f)
{
	bool is_cut = f->u[4] == CTM_SAVED_WRITTEN && f->pos >= f->size && r->output != OUTPUT_KEEP;
	int fd;

	/* Another user's job could move root's offsets, and release its locks. */
	if (r->has_rival || r->caller != getuid() || r->caller != r->source.reader.head.uid)
		return -1;
	fd = saved_files_find_inherited(&r->saved, f, r->first_fd[f->id - 1]);
	for (uint32_t i = 0; i < r->call.nshared; i++)
		if (r->call.shared[i] == fd)
			return -1;
	return fd >= 0 && (is_cut || lseek(fd, 0, SEEK_CUR) == (off_t)f->pos) ? fd : -1;
}

/* The process gets @fd in the place of the file @rec. */
static void pass_open_file(struct restoring *r, struct ctm_rec *rec, int fd)
{
	uint32_t slot = r->call.nshared++;

	r->call.shared[slot] = fd;
	r->shared_offset[slot] = (off_t)((const struct ctm_rec_file *)(rec + 1))->pos;
	turn_into_stream(rec, CTM_STREAMS + slot);
}

/* Give the process an open file that it has shared with its caller, or with other saved jobs. */
static void share_again(struct restoring *r, struct ctm_rec *rec)
{
	const struct ctm_rec_file *f = (void *)(rec + 1);
	int fd;

	if (r->streams || r->call.nshared == CTM_RESTORE_SHARED_MAX)
		return;
	fd = r->detach ? saved_shares_join(&r->source, &r->saved, f) : find_inherited(r, f);
	if (fd < 0)
		return;
	saved_files_share(&r->saved, f->id);
	pass_open_file(r, rec, fd);
}

/* This moves the caller's offsets too, so it waits until the output has been cut back. */
static int seek_inherited(const struct restoring *r)
{
	for (uint32_t i = 0; !r->detach && !r->streams && i < r->call.nshared; i++)
		if (lseek(r->call.shared[i], r->shared_offset[i], SEEK_SET) < 0)
			return failed(-errno, "fd %d: %s", r->call.shared[i], strerror(errno));
	return DONE;
}

/* A job that was started by another inherits that one's log. Both have the same home. */
static bool is_own_log(const struct restoring *r, const struct ctm_rec_file *f)
{
	return saved_files_log_number(r->log_dir, f) == CTM_GPID_SEQ(r->source.reader.head.gpid);
}

static bool belongs_to_owner(const struct restoring *r, const struct ctm_rec_file *f)
{
	char path[CTM_PATH_MAX];
	struct stat st;

	snprintf(path, sizeof(path), "%.*s", (int)f->path_len, f->path);
	return !stat(path, &st) && st.st_uid == r->source.reader.head.uid;
}

/* During a redirection, a shell has its log only under a higher descriptor. */
static uint32_t stream_of_log(const struct restoring *r, const struct ctm_rec_file *f)
{
	uint32_t fd = r->first_fd[f->id - 1];

	if (fd < CTM_STREAMS || !is_own_log(r, f) || (f->oflags & O_ACCMODE) != O_WRONLY ||
	    !(f->oflags & O_APPEND))
		return fd;
	return r->streams && r->streams[STDOUT_FILENO] >= 0 ? STDERR_FILENO : STDOUT_FILENO;
}

/* The log belongs to the original process. Turn a standard descriptor for it into a stream. */
static void redirect_log(struct restoring *r, struct ctm_rec *rec)
{
	struct ctm_rec_file *f = (void *)(rec + 1);
	uint32_t fd = stream_of_log(r, f);

	if (!saved_files_log_number(r->log_dir, f) || fd >= CTM_STREAMS)
		return;
	if (r->parked && !is_own_log(r, f) && belongs_to_owner(r, f))
		return;
	if (!r->detach || r->call.gpid != r->source.reader.head.gpid)
		saved_files_forget(&r->saved, f->id);
	turn_into_stream(rec, fd);
}

/* A user can restore a checkpoint under the past GPID of another user. Return a descriptor or -1. */
static int open_log_of(uint64_t gpid, const char *path)
{
	int fd = open(path, O_WRONLY | O_APPEND | O_NOFOLLOW | O_CLOEXEC);
	struct ctm_entry job;
	struct stat st;

	if (!fstat(fd, &st) && !home_describe(-1, gpid, &job) &&
	    (!call_log_owner(&job) || call_log_owner(&job) == st.st_uid + 1ull))
		return fd;
	close(fd);
	return -1;
}

static bool has_new_home(uint64_t gpid)
{
	return continuum_where(gpid, &(struct ctm_forward){ 0 }) != CTM_GPID_NODE(gpid);
}

/* A job that has lost its first home cannot reach its log by path, so it gets the open file. */
static void hand_over_log(struct restoring *r, struct ctm_rec *rec)
{
	struct ctm_rec_file *f = (void *)(rec + 1);
	uint64_t gpid = r->source.reader.head.gpid;
	uint32_t fd = stream_of_log(r, f);
	char path[PATH_MAX + CTM_NAME_MAX + 16];
	struct ctm_forward forward;

	if (!r->streams || !is_own_log(r, f) || fd >= CTM_STREAMS || r->streams[fd] >= 0 ||
	    continuum_where(gpid, &forward) == CTM_GPID_NODE(gpid))
		return;
	snprintf(path, sizeof(path), "%s/%s.%u", r->log_dir, forward.issuer, CTM_GPID_SEQ(gpid));
	if (strnlen(f->path, f->path_len) != strlen(path) || memcmp(f->path, path, strlen(path)))
		return;
	if (r->log < 0)
		r->log = open_log_of(gpid, path);
	if (r->log >= 0)
		turn_into_stream(rec, fd);
}

static uint32_t this_node(const struct restoring *r)
{
	struct ctm_forward forward;

	return continuum_where(r->call.gpid, &forward);
}

/* Was this node the home of the process? */
static bool is_at_home(const struct restoring *r)
{
	return !r->saved.has_mark || r->saved.mark.home == this_node(r);
}

/* Does the journal know what the process has done to this node's files since the checkpoint? */
static bool has_local_journal(const struct restoring *r)
{
	return r->changes.count >= 0 && r->changes.node == this_node(r);
}

/* Can the process have left System V objects in this kernel? */
static bool is_same_boot(const struct restoring *r)
{
	return boot_time_ns() <= r->source.reader.head.made_ns && is_at_home(r);
}

/* Nobody could decide for an unattended restore. A lost host takes its objects with it. */
static int check_ipc(const struct restoring *r)
{
	const struct image_head *head = &r->source.reader.head;
	int error = is_same_boot(r) ? 0 : saved_ipc_check_ids();

	if (!error && r->rival)
		error = saved_ipc_check_rival(r->rival);
	if (error || r->force || r->has_rival || r->output != OUTPUT_CUT || is_unattended(r))
		return error;
	if (has_local_journal(r) && r->changes.ended_ns)
		return saved_ipc_check_later(head, r->changes.ended_ns);
	return (is_at_home(r) || has_local_journal(r)) &&
	       (r->started || !saved_files_was_stopped(&r->saved, head)) ?
	       saved_ipc_check_later(head, 0) : 0;
}

/* On ext4, a position is the hash of a name, so it fits whatever happens to the directory. */
static bool is_position_fragile(const char *path, uint64_t position)
{
	struct statfs fs;

	return position && !saved_temporary_ends_at(path, position) && mounts_is_own(path) &&
	       !statfs(path, &fs) && fs.f_type != EXT4_SUPER_MAGIC;
}

static bool is_made_again(const struct restoring *r, const char *path)
{
	struct statx st;

	return !saved_temporary_covers(path) &&
	       !statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_BTIME, &st) &&
	       st.stx_mask & STATX_BTIME && statx_ns(st.stx_btime) > r->source.reader.head.made_ns;
}

/* Before Linux 6.6, a tmpfs counts its entries. Only a checkpoint at home has the right count. */
static bool is_reordered(const struct restoring *r, const char *path, uint64_t position)
{
	const struct image_head *head = &r->source.reader.head;
	struct kept_identity now;

	if (!is_position_fragile(path, position))
		return false;
	now = kept_file_identify(path);
	return position != now.end &&
	       (is_made_again(r, path) || (now.end == now.entries && strcmp(head->home, head->host)));
}

/* An overlay may count its entries. Only a checkpoint at home has the next name, for a search. */
static bool has_lost_count(const struct restoring *r, const struct ctm_rec_file *f, const char *path)
{
	struct statfs fs;
	struct stat st;

	if (f->pos > UINT32_MAX || (is_at_home(r) && (f->u[3] || f->size)) || statfs(path, &fs) ||
	    fs.f_type != OVERLAYFS_SUPER_MAGIC || stat(path, &st))
		return false;
	return timespec_ns(st.st_mtim) > r->source.reader.head.made_ns - r->uptime_ns &&
	       f->pos != kept_file_identify(path).end;
}

static int refuse_listing(const char *path, const char *cause)
{
	fail(-ESTALE, "the process has read a part of %s, which has another order %s --force",
	     printable_path(path), cause);
	return -ESTALE;
}

static bool is_own_directory(const char *path)
{
	int fd = open(path, O_PATH | O_CLOEXEC);
	bool is_own = mounts_is_own(path) && !mounts_is_network(fd);

	close(fd);
	return is_own;
}

/* Each disk lists a directory in its own order. */
static int check_position(const struct restoring *r, const struct ctm_rec *rec)
{
	const struct ctm_rec_file *f = (const void *)(rec + 1);
	char path[CTM_PATH_MAX + 1];

	if (rec->type != CTM_REC_FILE || !saved_files_listed(f) || r->force)
		return 0;
	snprintf(path, sizeof(path), "%.*s", (int)f->path_len, f->path);
	if (has_lost_count(r, f, path))
		return refuse_listing(path, "by now; it may miss entries with");
	if (is_at_home(r))
		return is_reordered(r, path, f->pos) ?
		       refuse_listing(path, "by now; it may miss entries with") : 0;
	return !saved_temporary_covers(path) && is_own_directory(path) ?
	       refuse_listing(path, "on this node; restore it on its home, or use") : 0;
}

/* Has the process given a file the path of entry @at since the checkpoint? */
static bool has_new_name(const struct saved_journal *j, ssize_t at, const char *path)
{
	while (at--) {
		const struct ctm_append *a = j->entry[at];
		size_t skip = a->kind == CTM_CHANGE_RENAME ? strlen(a->path) + 1 : 0;

		if ((skip || a->kind == CTM_CHANGE_CREATE || a->kind == CTM_CHANGE_LINK) &&
		    skip < a->path_len && strnlen(a->path + skip, a->path_len - skip) == strlen(path) &&
		    !memcmp(a->path + skip, path, strlen(path)))
			return true;
	}
	return false;
}

/* If @a has taken a name away, store that in @path and return its directory until the next call. */
static const char *directory_of_removal(const struct ctm_append *a, char path[CTM_PATH_MAX + 1])
{
	static char copy[CTM_PATH_MAX + 1];

	if (a->kind != CTM_CHANGE_REMOVE && a->kind != CTM_CHANGE_RENAME)
		return NULL;
	snprintf(path, CTM_PATH_MAX + 1, "%.*s", (int)a->path_len, a->path);
	return dirname(strcpy(copy, path));
}

/* An entry that the restore puts back gets another position in its directory. */
static int check_listings(const struct restoring *r)
{
	char path[CTM_PATH_MAX + 1];

	if (r->force || !has_local_journal(r))
		return 0;
	for (ssize_t i = 0; i < r->changes.count; i++) {
		const char *directory = directory_of_removal(r->changes.entry[i], path);

		if (directory &&
		    is_position_fragile(directory, saved_files_listed_in(&r->saved, directory)) &&
		    !has_new_name(&r->changes, i, path))
			return refuse_listing(directory, "once its files are back; it may miss entries with");
	}
	return 0;
}

/*
 * The restorer finds the place in a directory on FUSE or SMB by the next name, or by the sum of the
 * earlier ones.  After entries have been put back, only the sum proves that the order fits.
 */
static void edit_listing(const struct restoring *r, struct ctm_rec_file *f)
{
	char path[CTM_PATH_MAX + 1];

	if (f->kind != CTM_FILE_PATH || !S_ISDIR(f->mode))
		return;
	f->u[2] = r->force;
	for (ssize_t i = 0; !r->force && f->size && f->u[3] && i < r->changes.count; i++) {
		const char *directory = directory_of_removal(r->changes.entry[i], path);

		if (directory && strlen(directory) == f->path_len && !memcmp(directory, f->path, f->path_len))
			f->u[3] = 0;
	}
}

static void forbid_success(struct ctm_rec_head *head, const char *why)
{
	head->flags |= CTM_ADOPT_FILE_LOSS;
	fprintf(stderr, "continuumctl: %s, so its exit status cannot be 0\n", why);
}

static bool has_missed_file(uint64_t gpid)
{
	struct ctm_entry entry;

	return !home_describe(-1, gpid, &entry) && entry.protection.flags & CTM_PROTECTION_MISSED;
}

/* The caller's own files, such as a batch job's state, change too. But that caller sees a warning. */
static void tell_missed_event(const struct restoring *r, struct ctm_rec_head *head)
{
	const char *path = saved_absence_missed_event(&r->saved);

	if (!path)
		return;
	fprintf(stderr, "continuumctl: %s has changed since the checkpoint\n", path);
	if (r->parked || r->streams)
		forbid_success(head, "it watches that with inotify");
	else
		fputs("continuumctl: it watches that with inotify, and gets no event\n", stderr);
}

/* Only for OUTPUT_CUT. batch knows by itself whether its job has run since, and says so with that. */
static bool has_run(const struct restoring *r)
{
	return r->started || !saved_files_was_stopped(&r->saved, &r->source.reader.head);
}

static void edit_head(const struct restoring *r, struct ctm_rec_head *head)
{
	tell_missed_event(r, head);
	if ((r->hears_others || r->changes.gaps & CTM_GAP_SOCKET) && !r->has_rival &&
	    r->output == OUTPUT_CUT && has_run(r))
		fputs("continuumctl: it has run on after its checkpoint, and forgets what other programs have sent to its sockets since then\n",
		      stderr);
	if (r->started)
		head->flags |= CTM_ADOPT_PIN;
	if (r->was_cut[STDIN_FILENO] && !r->parked && !r->started && !r->streams)
		fprintf(stderr, "continuumctl: the rest of its standard input is lost; it now reads %s\n",
			r->detach ? "/dev/null" : "this command's");
	if (r->streams && r->saved.has_mark && r->changes.count < 0 && has_new_home(r->call.gpid))
		forbid_success(head, "its new home does not know which files it has changed since the checkpoint");
	if (r->streams && has_missed_file(r->call.gpid))
		forbid_success(head, "it has missed a temporary file that a boot of its home removed");
	if (!r->parked || !r->detach)
		return;
	/* A shell takes the failure of a read for the end of its input. */
	if (r->was_cut[STDIN_FILENO])
		forbid_success(head, "the file, pipe or socket on its standard input was cut");
	/* The shutdown may have ended or saved the writer before it saved this job. */
	if (r->has_cut_pipe)
		forbid_success(head, "the writer of a named pipe that it reads may have been cut off");
	/* The reader has seen the end of its input. */
	if (r->was_cut[STDOUT_FILENO])
		forbid_success(head,
			       "the file, pipe or socket on its standard output was cut; the rest goes to its log");
	if (r->was_cut[STDERR_FILENO])
		forbid_success(head, "the file on its standard error was cut; the rest goes to its log");
}

static const struct held_file *find_held(const struct restoring *r, uint32_t id)
{
	for (const struct held_file *h = r->held; h < r->held + r->held_count; h++)
		if (h->id == id)
			return h;
	return NULL;
}

/*
 * The same as share_offset() for any other open file. A standard stream gets here if the job has
 * been at home since the checkpoint, or if its home has rebooted and its caller is gone.
 */
static void share_held_file(struct restoring *r, struct ctm_rec *rec)
{
	const struct ctm_rec_file *f = (void *)(rec + 1);
	const struct held_file *h = find_held(r, f->id);
	char path[CTM_PATH_MAX + 1];

	if (!has_shared_offset(f))
		return;
	if (h && rewind_shared(r, f, h->fd, h->use)) {
		pass_open_file(r, rec, h->fd);
		return;
	}
	snprintf(path, sizeof(path), "%.*s", (int)f->path_len, f->path);
	fprintf(stderr, "continuumctl: it no longer shares its offset in %s with other processes\n",
		printable_path(path));
	/* A shell shares its standard streams with each command, and mostly just waits. */
	if (r->first_fd[f->id - 1] >= CTM_STREAMS || (r->has_lost_turns && !(f->oflags & O_ACCMODE)))
		r->changes.keeps_changes |= saved_files_needs_offset(&r->saved, f);
}

static size_t add_copies(struct ctm_copy *all, size_t count, const struct ctm_copy *more, size_t size)
{
	size = size < CTM_COPIES_MAX - count ? size : CTM_COPIES_MAX - count;
	memcpy(all + count, more, size * sizeof(*more));
	return count + size;
}

/* Tell the module of the files that were made again or put back. Return: 0 or -errno */
static int send_copies(struct restoring *r, struct ctm_rec_end *end)
{
	static struct {
		struct ctm_rec head;
		struct ctm_copy entry[CTM_COPIES_PER_RECORD];
	} rec;
	static struct ctm_copy all[CTM_COPIES_MAX];
	const struct image_head *head = &r->source.reader.head;
	const struct temporary_copies *rebooted =
		temporary_copies_of(temporary_copies_map(head->uid), head->boot);
	size_t count = saved_temporary_copies(&r->saved, all, CTM_COPIES_MAX), n;
	int error = 0;

	if (r->changes.copies)
		count = add_copies(all, count, r->changes.copies, r->changes.copy_count);
	if (r->revived)
		count = add_copies(all, count, r->revived->copy, r->revived->copy_count);
	if (rebooted && is_at_home(r))
		count = add_copies(all, count, rebooted->entry, rebooted->count);
	if (count == CTM_COPIES_MAX)
		fprintf(stderr, "continuumctl: only %u files keep their inode numbers\n",
			CTM_COPIES_MAX);
	for (size_t at = 0; !error && at < count; at += n, end->records++) {
		n = count - at < CTM_COPIES_PER_RECORD ? count - at : CTM_COPIES_PER_RECORD;
		rec.head = (struct ctm_rec){ CTM_REC_COPIES, 0, (uint32_t)(n * sizeof(*all)) };
		memcpy(rec.entry, all + at, rec.head.len);
		error = write_full(r->device, &rec, sizeof(rec.head) + rec.head.len);
	}
	return error;
}

/* Return: 0 or -errno. If the kernel rejects a record, the next ioctl reports why. */
static int send_records(struct restoring *r)
{
	struct ctm_rec *rec = r->buffer;
	int more, error;

	image_rewind(&r->source.reader);
	while ((more = next_record(r)) > 0) {
		int sends = check_position(r, rec) ?: saved_temporary_edit(rec) ?:
			    saved_files_edit(&r->saved, rec);

		r->reported = sends < 0;
		if (sends < 0)
			return sends;
		r->sends_contents[r->source.reader.next - 1] = sends && rec->type == CTM_REC_FILEDATA;
		saved_limits_edit(rec, r->force);
		if (rec->type == CTM_REC_HEAD)
			edit_head(r, (void *)(rec + 1));
		if (rec->type == CTM_REC_FILE) {
			struct ctm_rec_file *f = (void *)(rec + 1);

			if (is_own_log(r, f))
				saved_files_own(&r->saved, f->id);
			(r->streams ? share_offset : redirect_log)(r, rec);
			hand_over_log(r, rec);
			share_again(r, rec);
			if (r->streams)
				share_held_file(r, rec);
			edit_listing(r, f);
			saved_socket_edit(f, (int)r->first_fd[f->id - 1]);
		}
		error = rec->type == CTM_REC_END ? send_copies(r, (void *)(rec + 1)) : 0;
		if (!error && sends)
			error = write_full(r->device, rec, sizeof(*rec) + rec->len);
		if (error)
			return error;
	}
	return more;
}

/* Return false after an error. @length may be -errno. */
static bool feed(struct restoring *r, long length, size_t skip)
{
	return length >= 0 && !write_full(r->device, (char *)r->buffer + skip, (size_t)length - skip);
}

/*
 * A thread. After an error the restore fails, because it lacks data. The kernel does not wait long,
 * so this reads nothing but what it sends.
 */
static void *send_data(void *argument)
{
	const size_t head = sizeof(struct ctm_rec) + sizeof(struct ctm_rec_filedata);
	struct restoring *r = argument;
	struct image_reader *reader = &r->source.reader;

	image_rewind(reader);
	while (image_skip(reader) && (r->sends_contents[reader->next - 1] ?
				      feed(r, image_record(reader, r->buffer), head) :
				      feed(r, image_pages(reader, r->buffer), 0)))
		;
	return NULL;
}

static const char *describe_error(int error, const char *reason)
{
	return error == -EEXIST && !reason[0] ? "the process is still running" : process_cause(error, reason);
}

static int call_begin(struct restoring *r)
{
	const struct image_head *head = &r->source.reader.head;

	r->call = (struct ctm_restore){
		.flags = CTM_RESTORE_BEGIN | CTM_RESTORE_DATA_LAST |
			 (r->as_new ? CTM_RESTORE_AS_NEW : 0),
		.gpid = head->gpid, .abi_len = head->abi_len,
	};
	r->call.flags |= r->force ? CTM_RESTORE_FORCE : 0;
	r->call.flags |= r->streams ? CTM_RESTORE_RESTART : 0;
	r->call.flags |= r->suspended ? CTM_RESTORE_SUSPENDED : 0;
	memcpy(r->call.abi, head->abi, sizeof(r->call.abi));
	return continuum_restore(r->device, &r->call);
}

static bool is_parked(const struct restoring *r)
{
	struct ctm_info info;

	return !continuum_info(r->device, r->source.reader.head.gpid, &info) && reboot_is_parked(&info);
}

/* A node that has lost its disk, or has none, issues the same GPIDs again. */
static bool is_another_job(const struct restoring *r, const struct ctm_info *info)
{
	const struct image_head *head = &r->source.reader.head;

	if (info->uid != head->uid && info->uid != getuid())
		return true;
	return info->state != CTM_STATE_ENDED && !r->parked &&
	       saved_journal_is_forgotten(&r->saved, head, info->home);
}

static int begin_restore(struct restoring *r)
{
	const struct image_head *head = &r->source.reader.head;
	bool keeps_children = r->has_children && !r->as_new && !r->force;
	struct ctm_info info;
	int error = continuum_info(r->device, head->gpid, &info);

	r->lost_host = r->streams || (!error && info.end == CTM_END_HOST_LOST);
	r->parked = is_parked(r);
	if (r->started && !error && is_another_job(r, &info)) {
		r->as_new = true;
		r->parked = false;
	}
	error = call_begin(r);
	/* The lock of a batch job shows that its last run is over, or is just being ended. */
	for (int i = 0; r->started && error == -EEXIST && i < ENDING_MS / POLL_MS; i++) {
		usleep(POLL_MS * 1000);
		error = call_begin(r);
	}
	if (r->started && error == -EHOSTUNREACH) {
		r->as_new = true;
		error = call_begin(r);
	}
	r->error = error;
	/* continuumd restores only a job that still waits for that. */
	if (!error && getenv(PARK_SHARES_VARIABLE) && !is_parked(r))
		return failed(r->error = -ECANCELED, "it has been killed or given up meanwhile");
	if (!error && keeps_children && r->call.gpid != head->gpid)
		return failed(r->error = -ESTALE,
			      "%s.%u has yet to wait for children of a distributed fork, and needs its own GPID for that: restore it on %s when they have ended, or use --force",
			      head->home, CTM_GPID_SEQ(head->gpid), head->home);
	if (!error)
		return DONE;
	return failed(error, "%s.%u: %s%s", head->home, CTM_GPID_SEQ(head->gpid),
		      describe_error(error, r->call.reason),
		      !r->started && (error == -EEXIST || error == -EHOSTUNREACH) ?
		      " (use --as-new to restore it under a new GPID)" : "");
}

/* An epoll cannot have /dev/null. Return an end of a broken pipe, which acts as @null does. */
static int open_polled_null(int null)
{
	int ends[2], kept = (fcntl(null, F_GETFL) & O_ACCMODE) == O_WRONLY;

	if (pipe2(ends, O_CLOEXEC))
		return dup(null);
	close(ends[!kept]);
	return ends[kept];
}

static bool is_null(int fd)
{
	struct stat st;

	return !fstat(fd, &st) && S_ISCHR(st.st_mode) && st.st_rdev == makedev(1, 3);
}

static int commit_restore(struct restoring *r)
{
	const struct image_head *head = &r->source.reader.head;
	struct ctm_restore *c = &r->call;
	/* A reboot has cut the input of a parked job, which must not take that for its end. */
	int null = open("/dev/null", (r->parked ? O_WRONLY : O_RDWR) | O_CLOEXEC), polled = -1, error;

	c->flags = (r->as_new ? CTM_RESTORE_AS_NEW : 0) | (r->detach ? 0 : CTM_RESTORE_FOREGROUND);
	c->ttl = head->ttl;
	c->lease_ms = head->lease_ms;
	c->protect_ms = r->sets_protection ? r->protect_ms : head->protect_ms;
	for (int fd = 0; fd < CTM_STREAMS; fd++) {
		c->stream[fd] = r->streams ? r->streams[fd] : r->detach ? fd ? r->log : null : fd;
		if (r->streams && c->stream[fd] < 0)
			c->stream[fd] = r->log;
		if (fcntl(c->stream[fd], F_GETFD) < 0)
			c->stream[fd] = null;
	}
	if (r->polls_input && is_null(c->stream[STDIN_FILENO]))
		c->stream[STDIN_FILENO] = polled = open_polled_null(c->stream[STDIN_FILENO]);
	error = continuum_restore(r->device, c);
	r->error = error;
	close(polled);
	if (null > STDERR_FILENO)
		close(null);
	return error ? failed(error, "%s: %s", r->path, describe_error(error, c->reason)) : DONE;
}

static int commit_with_data(struct restoring *r)
{
	pthread_t thread;
	int status = pthread_create(&thread, NULL, send_data, r);

	if (status)
		return failed(r->error = -status, "%s", strerror(status));
	status = commit_restore(r);
	pthread_join(thread, NULL);
	return status && r->source.reader.why[0] ? bad_file(r, -EIO) : status;
}

/* A copy must not take away the output of the original, or of another copy, that still runs. */
static void look_for_rival(struct restoring *r)
{
	const struct image_head *head = &r->source.reader.head;
	bool by_hand = !r->started && !r->streams;
	const char *rival = NULL;
	struct ctm_info info;

	if (saved_journal_has_copy(head, r->call.gpid, by_hand && r->output == OUTPUT_CUT) && by_hand)
		rival = "another copy";
	if (r->as_new && by_hand && !continuum_info(r->device, head->gpid, &info) &&
	    info.state != CTM_STATE_ENDED)
		rival = "the original";
	r->has_rival = rival && r->output == OUTPUT_CUT;
	r->rival = rival;
	if (r->has_rival)
		fprintf(stderr, "continuumctl: %s still runs, so no output is cut back\n", rival);
}

/* The first pass has compared the checkpoint with files that have changed since. */
static int scan_files_again(struct restoring *r)
{
	int more;

	saved_files_free(&r->saved);
	image_rewind(&r->source.reader);
	while ((more = next_record(r)) > 0)
		if ((r->error = saved_files_scan(&r->saved, r->buffer) ?: saved_absence_scan(r->buffer)))
			return RUN_FAILED;
	return more ? bad_file(r, more) : DONE;
}

static void load_journal(struct restoring *r)
{
	char prefix[80];

	r->changes.count = -1;
	if (r->has_rival || r->output != OUTPUT_CUT)
		return;
	saved_journal_load(&r->changes, &r->saved, &r->source.reader.head, r->call.gpid, r->journal);
	/* The job may have brought back a checkpoint that is older than its journal. */
	if (r->is_state && saved_journal_drop(&r->changes, r->is_state) && r->changes.count < 0)
		r->is_outdated = true;
	if (r->journal)
		saved_journal_take_old(&r->changes,
				       r->revived ? temporary_journal(r->call.gpid, prefix) : r->journal);
	if (r->is_outdated && r->changes.undone)	/* maybe only back to a later checkpoint */
		r->changes.undone = UNDONE_HALF;
	r->saved.made_ns = r->source.reader.head.made_ns;
	if (r->changes.count < 0 || r->changes.lags)
		saved_changes_find(&r->saved, r->path, r->journal);
}

/* See journal_copy_abandon(). A journal may also have dropped the mark of an old checkpoint. */
static int check_abandoned(const struct restoring *r)
{
	struct stat st;

	if (!r->journal || r->output != OUTPUT_CUT || lstat(r->journal, &st) ||
	    (st.st_size && !r->is_outdated))
		return 0;
	fail(-ESTALE,
	     "its changes to files since the checkpoint are unknown: its journal %s; --keep-output goes on with the files as they are",
	     st.st_size ? "does not go back that far" : "had no copy on disk");
	return -ESTALE;
}

/* A shutdown or a scheduler sends these. The next attempt would then lack the record of this one. */
static void defer_signals(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGHUP);
	sigaddset(&set, SIGUSR1);
	sigprocmask(SIG_BLOCK, &set, NULL);
}

/* Return: 1 if files have changed, 0 if none have, or -errno */
static int undo_changes(struct restoring *r)
{
	if (r->changes.error) {
		fail(-EAGAIN, "its journal %s cannot be read: %s", r->journal ?: "of changes",
		     strerror(-r->changes.error));
		return -EAGAIN;
	}
	if (r->changes.count < 0)
		return check_abandoned(r);
	defer_signals();
	r->changes.has_store = this_node(r) == CTM_GPID_NODE(r->call.gpid) && r->revived;
	if (r->changes.has_store && !r->revived->came_back)
		saved_journal_renumber(&r->changes, r->revived);
	else if (r->changes.has_store &&
		 saved_journal_follow_reboots(&r->changes, temporary_copies_map(r->source.reader.head.uid)))
		return no_memory();
	return saved_undo(&r->saved, &r->changes, has_local_journal(r));
}

static enum saved_temporary_mode temporary_mode(const struct restoring *r)
{
	if (r->has_rival || r->output == OUTPUT_KEEP)
		return TEMPORARY_OFFER;
	if (has_local_journal(r))
		return TEMPORARY_COMPLETE;
	return is_at_home(r) && r->changes.count <= 0 &&
	       (r->output == OUTPUT_OF_OTHERS ||
		saved_files_was_stopped(&r->saved, &r->source.reader.head)) ?
	       TEMPORARY_COMPLETE : TEMPORARY_EXACT;
}

/* A batch job may come back to a node on which it has left temporary files. */
static bool change_node(struct restoring *r)
{
	if (!r->started || r->output == OUTPUT_KEEP)
		return false;
	if (!is_at_home(r))
		saved_temporary_leave(r->journal, r->saved.mark.home, NULL);
	if (r->changes.count >= 0 && r->changes.node && !has_local_journal(r))
		saved_temporary_leave(r->journal, r->changes.node, &r->changes);
	return saved_temporary_return(r->journal, this_node(r));
}

static void note_journal(struct restoring *r)
{
	r->saved.made_ns = r->source.reader.head.made_ns;
	r->saved.ended_ns = r->changes.ended_ns;
	r->saved.rewinds = has_local_journal(r);
	r->saved.at_home = is_at_home(r);
	r->saved.force = r->force;
	r->saved.lost_host = r->lost_host;
	r->saved.verified = r->parked;
	r->saved.in_foreground = !r->detach && !r->streams;
	r->saved.log_dir = r->log_dir;
}

static int check_mappings(const struct restoring *r)
{
	return r->has_rival || r->output != OUTPUT_CUT ? 0 :
	       saved_files_check_mappings(&r->saved, has_run(r));
}

/* Any other process may have renamed the files itself, or its user may have staged new ones. */
static int follow_renames(struct restoring *r)
{
	if (!is_at_home(r))
		saved_handles_forget();
	r->saved.log_dir = r->log_dir;
	return r->parked && saved_handles_follow(&r->saved) ? scan_files_again(r) : DONE;
}

/* continuumd keeps these directories itself, and its environment is not the caller's. */
static int check_environment(const struct restoring *r)
{
	return is_unattended(r) ? 0 : saved_environment_check(&r->source.reader.head, r->force);
}

/* Nobody reads the messages of a restart. The flags of the image would not last for the next one. */
static int forbid_success_of_restart(const struct restoring *r)
{
	struct ctm_protect arg = { .size = sizeof(arg), .op = CTM_PROTECT_REPEATS, .gpid = r->call.gpid };
	int device = continuum_open(), error = ioctl(device, CTM_IOC_PROTECT, &arg) ? -errno : 0;

	close(device);
	if (error)
		fail(error, "its home cannot note that changes stay: %s", strerror(-error));
	else
		fputs("continuumctl: its files may not be as at its checkpoint, so its exit status cannot be 0\n", stderr);
	return error;
}

/* The mark lasts until the job has finished, through any number of runs. */
static int forbid_success_of_batch(const struct restoring *r)
{
	char path[PATH_MAX + sizeof(RESTORE_REPEATS)];
	int fd, error;

	snprintf(path, sizeof(path), "%s" RESTORE_REPEATS, r->journal);
	fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	error = fd < 0 || fsync(fd) ? -errno : 0;
	close(fd);
	if (error)
		fail(error, "%s: %s", path, strerror(-error));
	else
		fprintf(stderr, "continuumctl: so its exit status cannot be 0; remove %s to accept that output\n",
			path);
	return error;
}

/* Call this after each step that can leave changes. The next attempt may skip that step. */
static int note_repeats(struct restoring *r)
{
	const struct saved_journal *j = &r->changes;
	/* A wrapper script may move or remove the files of a batch job between two runs. */
	bool repeats = r->streams ? j->keeps_appends || j->keeps_changes || r->saved.is_inexact :
				    r->journal && j->keeps_appends;

	if (!repeats || r->has_rival || r->has_noted_repeats)
		return 0;
	r->has_noted_repeats = true;
	return r->streams ? forbid_success_of_restart(r) : forbid_success_of_batch(r);
}

static int put_files_back(struct restoring *r)
{
	enum saved_temporary_mode mode;
	int undone, made;
	bool returned;

	look_for_rival(r);
	load_journal(r);
	saved_progress_begin(r->saved.mark.mark, &r->changes);
	note_journal(r);
	returned = change_node(r);
	mode = returned ? TEMPORARY_EXACT : temporary_mode(r);
	undone = check_ipc(r) ?: check_mappings(r) ?: check_listings(r) ?: check_environment(r) ?:
		 undo_changes(r);
	r->error = undone < 0 ? undone : note_repeats(r);
	/* A mapped file may only now have its old name again. */
	if (r->error || (undone && check_mappings(r)))
		return RUN_FAILED;
	made = saved_temporary_revive(&r->saved, mode, is_at_home(r), r->force);
	r->error = made < 0 ? made : 0;
	if (made < 0 || ((returned || undone || made) && scan_files_again(r)))
		return RUN_FAILED;
	note_journal(r);
	if (r->output == OUTPUT_KEEP && is_at_home(r) &&
	    saved_files_accept_changes(&r->saved, r->source.reader.head.made_ns))
		return RUN_FAILED;
	if (r->parked || !(r->force || r->has_rival || r->output == OUTPUT_KEEP))
		r->error = saved_absence_check(&r->saved);
	r->error = r->error ?: saved_files_decide(&r->saved, r->has_rival ? OUTPUT_KEEP : r->output);
	return r->error ? RUN_FAILED : DONE;
}

/* Only a whole journal proves that the process has not written a file. */
static void find_output_of_others(struct restoring *r)
{
	const struct saved_journal *j = &r->changes;
	char path[PATH_MAX];

	saved_files_spare(&r->saved, NULL,
			  has_local_journal(r) && (j->ended_ns || r->streams) && !j->lags &&
			  !(j->gaps & ~CTM_GAP_SOCKET));
	for (const struct saved_output *o = j->outputs; o; o = o->next)
		saved_files_note_output(&r->saved, o);
	for (ssize_t i = 0; i < j->count; i++) {	/* saved_undo() has found only appends */
		snprintf(path, sizeof(path), "%.*s", (int)j->entry[i]->path_len, j->entry[i]->path);
		saved_files_spare(&r->saved, path, false);
	}
}

static int cut_output(struct restoring *r)
{
	const struct image_head *head = &r->source.reader.head;

	find_output_of_others(r);
	r->error = saved_files_cut(&r->saved, r->has_rival ? OUTPUT_KEEP : r->output);
	if (r->error || r->has_rival)
		return r->error ? RUN_FAILED : DONE;
	r->error = saved_appends_undo(&r->saved, &r->changes, head, r->output) ?: note_repeats(r);
	if (r->error)
		return RUN_FAILED;
	saved_appends_finish(&r->saved, &r->changes, head, r->call.gpid, r->output, r->journal,
			     r->streams || r->journal);
	saved_changes_tell(&r->saved);
	return DONE;
}

/* ---- continuumd's part in a detached restore ---- */

static bool is_daemon_away(int error)
{
	return error == -ENOENT || error == -ECONNREFUSED || error == -ECONNRESET || error == -EPIPE;
}

/* @number and @owner identify a log. Only root may ask for the log of another user. */
static int ask_daemon(uint32_t type, uint64_t gpid, uint32_t owner, const int *fds, unsigned int count, int *fd)
{
	struct daemon_request request = {
		.version = DAEMON_VERSION, .type = type, .gpid = gpid, .flags = owner,
	};
	struct daemon_reply reply;
	int error, ticket = open_ticket(&request.ticket);

	if (ticket < 0)
		return RUN_FAILED;
	/* The process runs by now, and this command is its deputy until the daemon is back. */
	for (int waited = 0; is_daemon_away(error = daemon_ask_with(&request, fds, count, &reply, fd)) &&
			     type == DAEMON_DEPUTY && waited < DAEMON_RESTART_S; waited++)
		sleep(1);
	close(ticket);
	if (error == -ENOENT || error == -ECONNREFUSED)
		return failed(error, "continuumd is not running on this machine (run continuumctl up)");
	if (error)
		return failed(error, "continuumd: %s", strerror(-error));
	return reply.error ? failed(-(int)reply.error, "%s", reply.text) : DONE;
}

/* O_NONBLOCK, because its user may have a lease on it. */
static int open_log(struct restoring *r)
{
	char path[32];
	int fd;

	if (!(fcntl(r->log, F_GETFL) & O_PATH))
		return DONE;
	snprintf(path, sizeof(path), "/proc/self/fd/%d", r->log);
	fd = open(path, O_WRONLY | O_APPEND | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0 || fcntl(fd, F_SETFL, O_APPEND))
		return failed(-errno, "cannot open the log: %s", strerror(errno));
	close(r->log);
	r->log = fd;
	return DONE;
}

static int get_log(struct restoring *r)
{
	const struct image_head *head = &r->source.reader.head;
	int status = r->detach ? ask_daemon(DAEMON_LOG, r->call.gpid, geteuid() ? 0 : head->uid, NULL, 0,
					      &r->log) ?: open_log(r) : DONE;
	struct stat st;

	/* If root restores another user's process, that user must be able to read the log. */
	if (!status && r->detach && !geteuid() && (fstat(r->log, &st) || st.st_uid != head->uid) &&
	    fchown(r->log, head->uid, head->gid))
		return failed(-errno, "cannot change the owner of its log: %s", strerror(errno));
	return status;
}

static int finish_detached(struct restoring *r)
{
	int none = -1;
	int status = ask_daemon(DAEMON_DEPUTY, r->call.gpid, 0, &r->device, 1, &none);

	print_gpid(r->call.gpid, r->json);
	return status;
}

/* ---- the command ---- */

static void report_new_gpid(const struct restoring *r)
{
	const struct image_head *head = &r->source.reader.head;
	char text[CONTINUUM_GPID_MAX];

	if (r->call.gpid == head->gpid)
		return;
	fprintf(stderr, "continuumctl: %s.%u is %s now%s\n", head->home, CTM_GPID_SEQ(head->gpid),
		continuum_gpid_print(r->call.gpid, text),
		r->as_new ? "" : ": the old GPID belongs to another node or to a forked child");
}

static int finish_restore(struct restoring *r, struct tty *tty)
{
	static const int streams[] = { STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO };
	struct deputy deputy = { .device = r->device, .gpid = r->call.gpid, .tty = tty };

	/* A restored process does not inherit what we ignore, for example under nohup. */
	deputy.withheld = deputy_first_signals()->ignored;
	if (r->started)
		r->started(&deputy);
	else
		report_new_gpid(r);
	if (r->detach)
		return finish_detached(r);
	if (!tty)
		run_release(streams, 3);
	for (uint32_t i = 0; i < r->call.nshared; i++)
		if (r->call.shared[i] > STDERR_FILENO)
			close(r->call.shared[i]);
	fcntl(r->device, F_SETFL, fcntl(r->device, F_GETFL) | O_NONBLOCK);
	return deputy_run(&deputy);
}

/* Without capabilities, a user can locate only the blocks that the same user has stored. */
static bool are_own_blocks(const struct restoring *r)
{
	struct ctm_locate block = { 0 };
	bool own = !continuum_block_parse(r->path, block.name) && !saved_files_use_capabilities(0) &&
		   !continuum_locate(r->source.fd, &block, NULL, 0);

	saved_files_use_capabilities(UINT64_MAX);
	return own;
}

/* Users write the contents of some of root's files, such as logs, and can make links to those. */
static bool is_linked_by_user(const char *name, const struct stat *st)
{
	char path[2 * PATH_MAX] = "", prefix[PATH_MAX];
	struct stat found;
	bool same;
	int fd;

	if (name[0] != '/' && !getcwd(path, PATH_MAX))
		return true;
	snprintf(path + strlen(path), PATH_MAX, "%s%s", name[0] == '/' ? "" : "/", name);
	if (strlen(path) >= PATH_MAX - 1)
		return true;
	if (!*trusted_prefix(path, 0, prefix))
		return false;
	fd = (int)trusted_open(path, 0, O_PATH | O_CLOEXEC, 0);
	same = !fstat(fd, &found) && found.st_dev == st->st_dev && found.st_ino == st->st_ino;
	close(fd);
	return !same;
}

/* Check that a file which seems to be root's cannot have come from a user. */
static int check_roots_file(const struct restoring *r, const struct stat *st)
{
	if ((S_ISREG(st->st_mode) || S_ISFIFO(st->st_mode)) &&
	    (st->st_mode & (st->st_gid ? S_IWGRP | S_IWOTH : S_IWOTH) ||
	     trusted_may_be_forged(r->source.fd)))
		return failed(-EPERM, "%s: a user can change it: restore it as that user, or a private copy",
			      r->path);
	if (!r->streams && is_linked_by_user(r->path, st))
		return failed(-EPERM, "%s: a user's symbolic link leads to this file of root: name the file itself",
			      r->path);
	return DONE;
}

/* The owner of a checkpoint can make it claim any credentials, and root's would be believed. */
static int become_owner(const struct restoring *r)
{
	const struct passwd *user;
	const struct image_head *head = &r->source.reader.head;
	struct stat st = { .st_uid = head->uid };
	gid_t gid;

	if (geteuid() || (r->source.in_blocks && are_own_blocks(r)))
		return DONE;
	if (!r->source.in_blocks && fstat(r->source.fd, &st))
		return failed(-errno, "%s: %s", r->path, strerror(errno));
	if (!r->source.in_blocks && !st.st_uid)
		return check_roots_file(r, &st);
	if (!st.st_uid)
		return failed(-EPERM, "%s: it claims to be root's, but a user has stored it", r->path);
	user = getpwuid(st.st_uid);
	if (!user)	/* the file's group proves nothing: it may be root's or the directory's */
		return failed(-EPERM, "%s: its user %u is unknown here: restore it as that user", r->path,
			      st.st_uid);
	gid = user->pw_gid;
	if (initgroups(user->pw_name, gid) || setresgid(gid, gid, gid) || drop_to_uid(st.st_uid))
		return failed(-errno, "%s: cannot restore it as its owner: %s", r->path, strerror(errno));
	if (r->source.in_blocks && !are_own_blocks(r))
		return failed(-EPERM, "%s: the user whom it names has not stored it", r->path);
	return DONE;
}

/* Standard error may be the process's output, where a message would count as another's append. */
static void hold_messages(bool hold)
{
	static char held[1 << 16];

	fflush(stderr);
	setvbuf(stderr, hold ? held : NULL, hold ? _IOFBF : _IONBF, sizeof(held));
}

/* After a lapse of this node's permit, the files may belong to a copy on a new home. */
static int check_guard(struct restoring *r)
{
	if (saved_files_may_cut())
		return DONE;
	r->error = -EAGAIN;
	return failed(-EAGAIN, "its home has lost touch with the arbiter during the restart");
}

static int check_mounts(struct restoring *r)
{
	r->error = r->force ? 0 : saved_mounts_check(&r->saved, is_at_home(r));
	return r->error ? RUN_FAILED : DONE;
}

static int restore(struct restoring *r)
{
	struct tty tty;
	int error = scan_image(r), status;

	if (error)
		return bad_file(r, error);
	if (r->terminal && !r->streams && (r->detach || !tty_find(&tty)))
		return failed(-EINVAL, "%s: the process has a terminal: restore it from a terminal, without -d", r->path);
	r->device = open_device();
	if (r->device < 0)
		return RUN_FAILED;
	status = check_guard(r) ?: begin_restore(r) ?: check_mounts(r) ?: follow_renames(r);
	if (status)
		return status;
	sigprocmask(SIG_BLOCK, NULL, &r->mask);
	if (put_files_back(r))
		return check_guard(r) ?: RUN_FAILED;
	error = send_records(r);
	r->error = error;
	if (error && (r->reported || r->source.reader.why[0]))
		return bad_file(r, error);
	if (error)		/* the image was rejected, and the ioctl reports why */
		return commit_restore(r) ?: RUN_FAILED;
	status = cut_output(r);
	saved_journal_free(&r->changes);
	status = check_guard(r) ?: status ?: seek_inherited(r) ?: get_log(r);
	hold_messages(false);
	sigprocmask(SIG_SETMASK, &r->mask, NULL);
	if (status)
		return status;
	deputy_block_signals();
	status = commit_with_data(r);
	if (!status && r->output == OUTPUT_KEEP)
		saved_appends_keep(&r->saved, &r->source.reader.head, r->call.gpid, r->journal);
	saved_temporary_end(&r->saved, status ? 0 : r->call.gpid);
	image_source_close(&r->source);		/* a foreground process may run for days */
	saved_files_free(&r->saved);
	return status || r->streams ? status : finish_restore(r, r->terminal ? &tty : NULL);
}

static int prepare_restore(struct restoring *r)
{
	struct config config;
	char error[512];

	r->buffer = aligned_alloc(CTM_PAGE, IMAGE_BUFFER);
	r->first_fd = malloc((CTM_FILES_MAX + 1) * sizeof(*r->first_fd));
	r->sends_contents = calloc(IMAGE_RECORDS_MAX, sizeof(*r->sends_contents));
	if (!r->buffer || !r->first_fd || !r->sends_contents)
		return failed(r->error = -ENOMEM, "%s", strerror(ENOMEM));
	if (config_in_force(CONFIG_FILE, &config, error, sizeof(error)))
		return failed(-EINVAL, "%s", error);
	snprintf(r->log_dir, sizeof(r->log_dir), "%s", config.log_dir);
	return DONE;
}

/* batch has found the checkpoint by its path, which may lead to another file by now. */
static int check_batch_owner(const struct restoring *r)
{
	struct stat st;

	if (r->started && (fstat(r->source.fd, &st) || is_foreign(&st)))
		return failed(-EPERM, "%s belongs to another user", r->path);
	return DONE;
}

static int open_and_restore(struct restoring *r, bool in_blocks)
{
	int error, status = prepare_restore(r);

	if (status)
		return status;
	r->caller = getuid();
	error = image_source_open(&r->source, r->path, in_blocks);
	hold_messages(true);
	status = error ? bad_file(r, error) : check_batch_owner(r) ?: become_owner(r) ?: restore(r);
	hold_messages(false);
	saved_progress_end(false);
	image_source_close(&r->source);
	saved_files_free(&r->saved);
	saved_journal_free(&r->changes);
	saved_ipc_free();
	free(r->sends_contents);
	free(r->first_fd);
	free(r->buffer);
	/* Parked jobs that share an open file get it back only if they are restored together. */
	if (!status || !(r->parked || getenv(PARK_SHARES_VARIABLE)) || !r->detach || r->shares_offset)
		return status;
	return r->error == -ENOMEM ? PARK_NO_MEMORY : PARK_STAYS_SAVED;
}

int restore_batch_job(const char *path, const char *journal, enum later_output output, bool force,
		      void (*started)(struct deputy *deputy), bool (*is_state)(const char *path))
{
	static struct restoring r = { .device = -1, .log = -1 };

	r.path = path;
	r.journal = journal;
	r.output = output;
	r.force = force;
	r.started = started;
	r.is_state = is_state;
	r.sets_protection = true;	/* batch makes the checkpoints of its job */
	return open_and_restore(&r, false);
}

int restore_protected_job(const char *path, const char *journal, const struct revived *revived,
			  const int streams[CTM_STREAMS], take_file_fn *take_file, bool is_outdated,
			  bool suspended)
{
	static struct restoring r = { .device = -1, .log = -1 };

	r.path = path;
	r.journal = journal;
	r.revived = revived;
	r.streams = streams;
	r.take_file = take_file;
	r.is_outdated = is_outdated;
	r.suspended = suspended;
	saved_fault_set_status(EAGAIN);
	return open_and_restore(&r, false) ? r.error ?: -EINVAL : 0;
}

int command_restore(int argc, char **argv)
{
	static const struct option longs[] = {
		{ "force", no_argument, NULL, 'F' },
		{ "blocks", required_argument, NULL, 'b' },
		{ "as-new", no_argument, NULL, 'n' },
		{ "keep-output", no_argument, NULL, 'k' },
		{ "protect", required_argument, NULL, 'P' },
		{ "suspended", no_argument, NULL, 's' },
		{ "detach", no_argument, NULL, 'd' },
		{ 0 }
	};
	static struct restoring r = { .device = -1, .log = -1 };
	const char *blocks = NULL;
	int option, status;

	while ((option = next_option(argc, argv, "dj", longs)) > 0) {
		r.as_new |= option == 'n';
		r.detach |= option == 'd';
		r.force |= option == 'F';
		r.json |= option == 'j';
		r.suspended |= option == 's';
		r.output = option == 'k' ? OUTPUT_KEEP : r.output;
		blocks = option == 'b' ? optarg : blocks;
		r.sets_protection |= option == 'P';
		if (option == 'P' && parse_protect(optarg, &r.protect_ms))
			return USAGE;
	}
	status = option < 0 ? USAGE : image_source_argument(argc, argv, blocks, &r.path);
	if (!status && r.json && !r.detach)
		status = usage_error("-j requires -d: without it, standard output belongs to the process");
	return status ?: open_and_restore(&r, blocks);
}
