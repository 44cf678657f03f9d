// SPDX-License-Identifier: GPL-2.0
/*
 * Takes back what a process has appended after its checkpoint; see saved_appends.h.
 *
 * An entry of the journal counts only if the file still has its first and last bytes. If others
 * have appended behind the process, their bytes move down. A lease keeps them away meanwhile.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include "continuumctl/util/ctl.h"
#include "continuumctl/util/output.h"
#include "lib/cluster.h"
#include "lib/text.h"
#include "saved_appends.h"

#define JOURNAL_ROOM	(6 * CTM_APPENDS_MAX)
#define EXTEND_MIN	(256u << 10)	/* a smaller copy of the journal is replaced whole */
#define QUIET_SECONDS	1

/* The entries of one file, in the order of their positions. */
struct appended {
	struct ctm_append **entry;
	size_t count;
	char path[PATH_MAX], name[PATH_MAX];
	const char *base;		/* the last part of @path */
	int directory, fd;
	bool has_writer;
	struct statx st;
	const struct image_head *head;
	uint64_t gpid;			/* that the process will have */
	int64_t open_size;		/* from saved_files_size() */
	bool replaced;			/* see was_replaced() */
	bool torn;			/* the file ends inside the process's bytes */
};

/* ---- the journal ---- */

/* Add what @call selects to @j. Return: 0 or -errno */
static int fetch(struct saved_journal *j, struct ctm_appends call)
{
	int device = continuum_open(), error = 0;
	size_t start = j->length;

	call.size = sizeof(call);
	call.op = CTM_APPENDS_READ;
	do {
		call.offset = j->length - start;
		call.buf = (uintptr_t)(j->bytes + j->length);
		if (j->length + CTM_APPENDS_PIECE > JOURNAL_ROOM)
			error = -EFBIG;
		else if (ioctl(device, CTM_IOC_APPENDS, &call))
			error = -errno;
		else if (!call.offset && call.serial == j->serial && !call.mark)
			error = -EALREADY;
		else if (!call.offset)
			j->serial = call.serial;
		j->length = error ? start : j->length + call.len;
	} while (!error && call.len);
	close(device);
	return error;
}

/* Return: 0 or -errno */
static int ask(struct ctm_appends call)
{
	int device = continuum_open(), error;

	call.size = sizeof(call);
	error = ioctl(device, CTM_IOC_APPENDS, &call) ? -errno : 0;
	close(device);
	return error;
}

static void rewind_to(uint64_t mark, uint32_t uid, uint32_t node, uint64_t gpid)
{
	ask((struct ctm_appends){ .op = CTM_APPENDS_REWIND, .node = node, .uid = uid, .gpid = gpid,
				  .mark = mark });
}

bool saved_appends_has_copy(const struct image_head *head, uint64_t gpid, bool ask_peers)
{
	struct ctm_appends call = {
		.op = CTM_APPENDS_COPY, .uid = head->uid, .gpid = gpid, .mark = head->gpid,
	};
	bool found = ask(call) == -EBUSY;
	struct list peers = { 0 };
	struct netlink nl;

	if (found || !ask_peers || netlink_open(&nl))
		return found;
	cluster_peers(&nl, &peers);
	netlink_close(&nl);
	call.gpid = 0;
	for (size_t i = 0; !found && i < peers.count; i++) {
		const struct peer *p = (struct peer *)peers.items + i;

		call.node = p->id;
		found = p->state == CTM_NL_PEER_ALIVE && ask(call) == -EBUSY;
	}
	free(peers.items);
	return found;
}

void saved_appends_doubt(const struct image_head *head)
{
	struct saved_journal j = { .bytes = malloc(JOURNAL_ROOM) };
	const struct ctm_append *a = NULL;
	size_t at = 0;

	if (j.bytes)
		fetch(&j, (struct ctm_appends){ .uid = head->uid, .gpid = head->gpid });
	for (; at < j.length; at += ctm_append_size(a)) {
		a = (void *)(j.bytes + at);
		if (a->flags & CTM_APPEND_REMOTE)
			break;
	}
	if (at < j.length)
		fprintf(stderr,
			"continuumctl: what the process has done to shared file systems while its host was cut off, if it was, is unknown and may be repeated\n");
	free(j.bytes);
}

/* Return how much of @j the file has already. Mostly the journal only grows. */
static size_t common_start(int fd, const struct saved_journal *j)
{
	char piece[CTM_PAGE];
	size_t at = 0;

	while (at + sizeof(piece) <= j->length &&
	       pread(fd, piece, sizeof(piece), (off_t)at) == sizeof(piece) &&
	       !memcmp(piece, j->bytes + at, sizeof(piece)))
		at += sizeof(piece);
	return at;
}

static bool extend_copy(const char *path, const struct saved_journal *j)
{
	int fd = open(path, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
	size_t at = fd < 0 ? 0 : common_start(fd, j);
	struct stat st;
	bool done = at >= EXTEND_MIN && !fstat(fd, &st) && (size_t)st.st_size <= j->length &&
		    (size_t)st.st_size - at <= EXTEND_MIN && lseek(fd, (off_t)at, SEEK_SET) >= 0 &&
		    !write_full(fd, j->bytes + at, j->length - at) && !fdatasync(fd);

	if (fd >= 0)
		close(fd);
	return done;
}

static bool replace_copy(const char *path, const struct saved_journal *j)
{
	char temporary[PATH_MAX + 8];
	bool done;
	int fd;

	snprintf(temporary, sizeof(temporary), "%s.new", path);
	fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (fd < 0)
		return false;
	done = !write_full(fd, j->bytes, j->length) && !fsync(fd) && !rename(temporary, path);
	close(fd);
	return done;
}

void saved_appends_keep(uint64_t gpid, uint32_t uid, const char *path, uint64_t *serial)
{
	struct saved_journal j = { .bytes = malloc(JOURNAL_ROOM), .serial = *serial };

	if (j.bytes && !fetch(&j, (struct ctm_appends){ .uid = uid, .gpid = gpid }) &&
	    (extend_copy(path, &j) || replace_copy(path, &j)))
		*serial = j.serial;
	free(j.bytes);
}

/* Is there a whole and valid entry at @at? */
static bool has_entry(const struct saved_journal *j, size_t at)
{
	const struct ctm_append *a = (const void *)(j->bytes + at);
	size_t name;

	if (j->length - at < sizeof(*a) || j->length - at < ctm_append_size(a) ||
	    (a->pos | a->len) >> 63 || a->kind > CTM_CHANGE_END)
		return false;
	name = strnlen(a->path, a->path_len);
	if (name >= PATH_MAX)
		return false;
	switch (a->kind) {
	case CTM_CHANGE_APPEND:
		return name == a->path_len && (name || a->mark) && a->head_len <= sizeof(a->head) &&
		       a->tail_len <= sizeof(a->tail) && a->last_len <= a->len &&
		       a->tail_len <= a->len && a->prior_len <= sizeof(a->prior) &&
		       a->prior_len <= a->len - a->last_len;
	case CTM_CHANGE_DATA:
		return name < a->path_len && a->len <= CTM_PAGE &&
		       (a->path_len == name + 1 || a->path_len == name + 1 + a->len);
	case CTM_CHANGE_LOST:
	case CTM_CHANGE_FOREIGN:
	case CTM_CHANGE_END:
		return !a->path_len || name < a->path_len;
	default:
		return a->path_len && !a->path[a->path_len - 1] &&
		       (a->path_len > name + 1 ||
			(a->kind != CTM_CHANGE_RENAME && a->kind != CTM_CHANGE_EXCHANGE &&
			 a->kind != CTM_CHANGE_LINK &&
			 (a->kind != CTM_CHANGE_REMOVE || !S_ISLNK(a->mode))));
	}
}

/* A crash may have cut the last entry short. */
static void load_copy(struct saved_journal *j, const char *path)
{
	int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	struct stat st;
	ssize_t got = fd < 0 || fstat(fd, &st) || st.st_uid != geteuid() ? 0 :
		      read_full(fd, j->bytes, CTM_APPENDS_MAX);
	size_t at = 0;

	j->length = got < 0 ? 0 : (size_t)got;
	while (has_entry(j, at))
		at += ctm_append_size((struct ctm_append *)(j->bytes + at));
	j->length = at;
	if (fd >= 0)
		close(fd);
}

/*
 * Collect the entries behind @mark, unless @j lacks it. Each journal and each copy of one has a run
 * of them. An append may be listed twice, but not another change, so then the longest run counts.
 */
static void select_entries(struct saved_journal *j, uint64_t mark)
{
	ssize_t count = -1, start = 0, best = 0, best_end = 0;
	bool only_appends = true;
	struct ctm_append *a;
	uint32_t epoch = 0;

	for (size_t at = 0; at < j->length; at += ctm_append_size(a)) {
		if (!has_entry(j, at))
			return;
		a = (void *)(j->bytes + at);
		if (a->mark == mark) {
			count = count < 0 ? 0 : count;
			start = count;
			epoch = a->epoch;
		} else if (!a->mark && count >= 0 && a->epoch >= epoch) {
			j->entry[count++] = a;	/* a former host may have reported late */
			only_appends &= a->kind == CTM_CHANGE_APPEND || a->kind == CTM_CHANGE_END;
			if (a->kind == CTM_CHANGE_END)
				j->ended_ns = a->time_ns;
		}
		if (count - start >= best_end - best) {
			best = start;
			best_end = count;
		}
	}
	j->count = only_appends ? count : best_end - best;
	if (!only_appends)
		memmove(j->entry, j->entry + best, (size_t)j->count * sizeof(*j->entry));
}

static uint32_t old_home_of(const struct saved_files *s, uint64_t gpid)
{
	return s->mark.home == CTM_GPID_NODE(gpid) ? 0 : s->mark.home;
}

void saved_appends_load(struct saved_journal *j, const struct saved_files *s,
			const struct image_head *head, uint64_t gpid, const char *copy)
{
	struct ctm_appends call = { .uid = head->uid, .gpid = gpid, .mark = s->mark.mark };

	*j = (struct saved_journal){ .bytes = malloc(JOURNAL_ROOM), .count = -1, .head = head,
				     .gpid = gpid };
	j->entry = calloc(JOURNAL_ROOM / sizeof(**j->entry), sizeof(*j->entry));
	if (!j->entry || !j->bytes || !call.mark)
		return;
	if (copy)		/* first, because only it has entries before the mark */
		load_copy(j, copy);
	fetch(j, call);
	call.node = old_home_of(s, gpid);
	if (call.node)
		fetch(j, call);
	select_entries(j, call.mark);
}

struct ctm_append *saved_journal_copy(struct saved_journal *j, const struct ctm_append *a,
				      const char *path, size_t length)
{
	struct ctm_append *copy = (void *)(j->bytes + j->length);

	if (JOURNAL_ROOM - j->length < sizeof(*a) + length + 16)
		return NULL;
	*copy = *a;
	copy->path_len = (uint16_t)length;
	memcpy(copy->path, path, length);
	copy->path[length] = '\0';
	j->length += ctm_append_size(copy) + 8;
	return copy;
}

void saved_journal_free(struct saved_journal *j)
{
	free(j->bytes);
	free(j->entry);
	*j = (struct saved_journal){ .count = -1 };
}

static int compare_paths(const struct ctm_append *a, const struct ctm_append *b)
{
	return a->path_len != b->path_len ? a->path_len - b->path_len :
					    memcmp(a->path, b->path, a->path_len);
}

static int compare_entries(const void *one, const void *other)
{
	const struct ctm_append *a = *(struct ctm_append *const *)one;
	const struct ctm_append *b = *(struct ctm_append *const *)other;

	return compare_paths(a, b) ?: (a->pos > b->pos) - (a->pos < b->pos);
}

/* ---- one file ---- */

static bool was_open(const struct appended *f)
{
	return f->open_size >= 0;
}

static void say_left(const struct appended *f, const char *why)
{
	fprintf(stderr,
		"continuumctl: %s: what the process has appended since the checkpoint stays, and may be repeated: %s\n",
		f->name, why);
}

static bool has_bytes(int fd, uint64_t at, const uint8_t *bytes, size_t length)
{
	uint8_t now[CTM_APPEND_SAMPLE];

	return length && pread(fd, now, length, (off_t)at) == (ssize_t)length &&
	       !memcmp(now, bytes, length);
}

/* Return how many bytes of @a the file has. The last write may have been cut short by a kill. */
static uint64_t length_in_file(struct appended *f, const struct ctm_append *a)
{
	uint64_t room = f->st.stx_size - a->pos, before = a->len - a->last_len;

	if (a->ino != f->st.stx_ino || !has_bytes(f->fd, a->pos, a->head, a->head_len))
		return 0;
	if (a->len <= room &&
	    has_bytes(f->fd, a->pos + a->len - a->tail_len, a->tail, a->tail_len))
		return a->len;
	/* So may all of them by a crash. Only the process has written this file since. */
	if (a->len > room && a->pos == (uint64_t)f->open_size && f->count == 1 && room < before) {
		f->torn = true;
		return room;
	}
	return has_bytes(f->fd, a->pos + before - a->prior_len, a->prior, a->prior_len) ? before : 0;
}

/* Reduce the entries to what the file has, without overlaps. Return the sum of their lengths. */
static uint64_t verify(struct appended *f, bool *changed)
{
	uint64_t end = 0, total = 0;
	bool unknown = false;
	size_t kept = 0;

	for (size_t i = 0; i < f->count; i++) {
		struct ctm_append *a = f->entry[i];
		uint64_t until = a->pos < f->st.stx_size ? a->pos + length_in_file(f, a) : 0;

		if (a->pos < f->st.stx_size && until == a->pos && until >= end)
			*(a->head_len && a->tail_len ? changed : &unknown) = true;
		a->pos = a->pos < end ? end : a->pos;
		if (until <= a->pos)
			continue;
		a->len = until - a->pos;
		total += a->len;
		end = until;
		f->entry[kept++] = a;
	}
	if (unknown)
		say_left(f, "the journal has no sample of one of its writes");
	f->count = kept;
	return total;
}

/* Move down what lies between and behind the entries. Return the new size, or -errno. */
static off_t close_gaps(const struct appended *f)
{
	static char piece[1 << 16];
	off_t to = (off_t)f->entry[0]->pos;

	for (size_t i = 0; i < f->count; i++) {
		off_t from = (off_t)(f->entry[i]->pos + f->entry[i]->len);
		off_t end = i + 1 < f->count ? (off_t)f->entry[i + 1]->pos : INT64_MAX;
		ssize_t got;

		for (; from < end; from += got, to += got) {
			size_t want = end - from < (off_t)sizeof(piece) ? (size_t)(end - from) :
									  sizeof(piece);

			errno = ENOSPC;		/* for a short write */
			got = pread(f->fd, piece, want, from);
			if (got < 0 || pwrite(f->fd, piece, (size_t)got, to) != got)
				return -errno;
			if (!got)
				break;
		}
	}
	return to;
}

/* An empty file would tell the process that it has been here before. */
static bool was_created(const struct appended *f)
{
	const struct statx_timestamp *born = &f->st.stx_btime;

	return !was_open(f) &&
	       (f->entry[0]->flags & CTM_APPEND_CREATED ||
		(f->st.stx_mask & STATX_BTIME &&
		 born->tv_sec * 1000000000 + born->tv_nsec > f->head->made_ns));
}

static bool has_grown(const struct appended *f)
{
	struct stat now;

	return fstat(f->fd, &now) || (uint64_t)now.st_size != f->st.stx_size;
}

/* A batch job's output is also that of this command and of its scheduler, which say little. */
static bool is_quiet_output(const struct appended *f)
{
	struct stat own, st;

	return !fstat(STDOUT_FILENO, &own) && !fstat(f->fd, &st) && own.st_dev == st.st_dev &&
	       own.st_ino == st.st_ino && !sleep(QUIET_SECONDS) && !has_grown(f);
}

/* Return why the file must stay as it is, or NULL. A restarted job's caller has its output open. */
static const char *find_obstacle(const struct appended *f, uint64_t others, bool alone)
{
	struct ctm_appends shared = {
		.op = CTM_APPENDS_SHARED, .uid = f->head->uid, .gpid = f->gpid,
		.mark = f->entry[0]->ino, .offset = f->entry[0]->path_len,
	};

	if (ask(shared) == -EBUSY)	/* its own checkpoints rely on the positions */
		return "another job with checkpoints appends to it too";
	if (alone)
		return NULL;
	if (has_grown(f) || (f->has_writer && !was_open(f)))
		return "another program has it open for writing";
	if (others && !(was_open(f) && is_quiet_output(f)))
		return "another program appends to it too, and has it open";
	return NULL;
}

static void remove_entries(const struct appended *f, uint64_t total, bool alone)
{
	uint64_t first = f->entry[0]->pos, others = f->st.stx_size - first - total;
	char copy[] = SAVED_CUT_COPY;
	off_t size = (off_t)first;
	const char *obstacle = find_obstacle(f, others, alone);

	if (obstacle) {
		say_left(f, obstacle);
		return;
	}
	if (others || f->torn)
		size = saved_files_set_aside(f->fd, size, copy) ?: size;
	if (!saved_files_may_cut())
		size = -EAGAIN;
	if (size >= 0 && others && !f->torn)
		size = close_gaps(f);
	if (size < 0 || ftruncate(f->fd, size)) {
		say_left(f, strerror(size < 0 ? (int)-size : errno));
		return;
	}
	if (!others)		/* make(1) must not take the file for a new one */
		futimens(f->fd, (struct timespec[]){ { .tv_nsec = UTIME_OMIT },
						     saved_journal_time(f->entry[0]) });
	if (others || f->torn)
		fprintf(stderr,
			"continuumctl: %s loses the %" PRIu64 " bytes that the process has appended since the checkpoint; %" PRIu64 " other bytes stay, and its old end is in %s\n",
			f->name, total, others, copy);
	else if (!size && was_created(f) && !unlinkat(f->directory, f->base, 0))
		fprintf(stderr,
			"continuumctl: %s is removed: the process has made it since the checkpoint\n",
			f->name);
	else
		fprintf(stderr,
			"continuumctl: %s is cut back from %llu to %" PRIu64 " bytes, which takes back what the process has appended since the checkpoint\n",
			f->name, f->st.stx_size, first);
}

/*
 * The process has appended below the size at the checkpoint, so the file was rotated or emptied.
 * If the process did that, it would do it again, and overwrite the old file with this one.
 */
static bool was_replaced(const struct appended *f)
{
	for (size_t i = 0; i < f->count; i++) {
		const struct ctm_append *a = f->entry[i];

		if ((int64_t)a->pos < f->open_size && a->ino == f->st.stx_ino &&
		    has_bytes(f->fd, a->pos, a->head, a->head_len))
			return true;
	}
	return false;
}

static void undo_file(struct appended *f)
{
	bool changed = false, alone;
	uint64_t total;

	f->has_writer = f->directory >= 0 && saved_files_has_writer(f->directory, f->base);
	f->fd = f->directory < 0 ? -1 :
		openat(f->directory, f->base, O_RDWR | O_NONBLOCK | O_NOCTTY | O_NOFOLLOW | O_CLOEXEC);
	if (f->fd < 0) {
		if (errno != ENOENT)
			say_left(f, strerror(errno));
		else if (f->entry[0]->pos)
			fprintf(stderr, "continuumctl: %s, to which the process appends, is gone\n",
				f->name);
		return;
	}
	alone = !fcntl(f->fd, F_SETLEASE, F_WRLCK);
	if (!statx(f->fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_BASIC_STATS | STATX_BTIME,
		   &f->st) && S_ISREG(f->st.stx_mode)) {
		f->replaced = was_replaced(f);
		total = f->replaced ? 0 : verify(f, &changed);
		if (total)
			remove_entries(f, total, alone);
		if (changed)
			fprintf(stderr,
				"continuumctl: %s has been changed since the process appended to it; that is not undone\n",
				f->name);
	}
	close(f->fd);
}

/* The members of root's job may be other users, who must not borrow root's rights. */
static void undo_as_writer(const struct saved_files *s, struct appended *f)
{
	uint32_t fsuid = f->entry[0]->fsuid;
	int error;

	for (size_t i = 1; i < f->count; i++)
		if (f->entry[i]->fsuid != fsuid) {
			say_left(f, "it has appended as several users");
			return;
		}
	error = saved_files_act_as(s, fsuid);
	if (error == -ESRCH) {
		say_left(f, "it has appended as a user that the checkpoint does not have");
	} else if (error) {
		say_left(f, "cannot act as its user");
	} else {
		f->directory = saved_files_open_parent(f->path, &f->base);
		undo_file(f);
		if (f->directory >= 0)
			close(f->directory);
	}
	saved_files_return_rights();
}

int saved_appends_take_back(const struct saved_files *s, const struct saved_journal *j,
			    struct ctm_append **entry, size_t count)
{
	void (*before)(int) = signal(SIGIO, SIG_IGN);	/* somebody waits for a lease */
	static struct appended f;

	qsort(entry, count, sizeof(*entry), compare_entries);
	f.replaced = false;
	for (size_t i = 0, n; i < count && !f.replaced; i += n) {
		for (n = 1; i + n < count && !compare_paths(entry[i], entry[i + n]); n++)
			;
		f = (struct appended){ .entry = entry + i, .count = n, .head = j->head,
				       .gpid = j->gpid };
		memcpy(f.path, entry[i]->path, entry[i]->path_len);
		text_clean(strcpy(f.name, f.path));
		f.open_size = saved_files_size(s, f.path);
		if (f.open_size != SAVED_BY_SIZE)
			undo_as_writer(s, &f);
	}
	signal(SIGIO, before);
	if (f.replaced)
		fail(-ESTALE, SAVED_REPLACED, f.name);
	return f.replaced ? -ESTALE : 0;
}

int saved_appends_undo(struct saved_files *s, struct saved_journal *j,
		       const struct image_head *head, uint64_t gpid, enum later_output how,
		       const char *copy)
{
	uint32_t old_home = old_home_of(s, gpid);
	int error = how != OUTPUT_CUT || !s->has_mark ? 0 : j->count < 0 ? -ENOENT :
		    saved_appends_take_back(s, j, j->entry, (size_t)j->count);

	if (error == -ESTALE)
		return error;
	if (error && !s->mark.suspended)
		fprintf(stderr,
			"continuumctl: no node knows what the process has appended or changed since the checkpoint; it may do that twice\n");
	if (!saved_files_may_cut())	/* the next attempt needs the journal */
		return 0;
	if (how == OUTPUT_CUT)
		saved_files_tell_rest(s);
	if (copy)
		unlink(copy);
	if (!s->mark.mark)
		return 0;
	if (old_home)
		rewind_to(s->mark.mark, head->uid, old_home, 0);
	rewind_to(s->mark.mark, head->uid, 0, gpid);
	return 0;
}
