/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Moves the restorer into the hole, then reads and dispatches the image's records.
 *
 * The hole contains, in order: a copy of this program, the main thread's stack, the vDSO and vvar
 * areas (moved here to survive the unmapping), the record buffer, and memory for tables.  One
 * slot per thread follows at offset CTM_HOLE_BYTES.
 */
#include "restore.h"
#include "pty.h"
#include <asm/errno.h>

#define STACK_BYTES	(64u << 10)
#define SPECIAL_BYTES	(128u << 10)
#define TEMP_FD		256		/* first temporary descriptor */

/* Defined in keeper.lds. */
extern char image_start[], image_data[], image_end[] __attribute__((visibility("hidden")));

/* The copy of the program in the hole has its own instance, which it finds PC-relatively. */
static struct restore restore_state;

void restore_fail(struct restore *r, int err, const char *fmt, ...)
{
	struct ctm_land_fail f = { .size = sizeof(f), .error = err };
	size_t at;
	va_list ap;

	at = text_format(f.reason, sizeof(f.reason), "restore ");
	va_start(ap, fmt);
	at += text_vformat(f.reason + at, sizeof(f.reason) - at, fmt, ap);
	va_end(ap);
	text_format(f.reason + at, sizeof(f.reason) - at, ": %s", text_errno(err));
	SYS(ioctl, r->dev, CTM_IOC_LAND_FAIL, &f);
	sys_exit(1);
}

void *restore_alloc(struct restore *r, size_t len)
{
	len = (len + 15) & ~15ul;
	if (len > r->high - r->low)
		restore_fail(r, ENOMEM, "image: more records than the hole has room for");
	r->high -= len;
	return (void *)r->high;		/* fresh anonymous memory is zeroed */
}

__u64 restore_pages(struct restore *r, size_t len)
{
	return ((__u64)restore_alloc(r, len + 2 * CTM_PAGE) + CTM_PAGE - 1) & ~(__u64)(CTM_PAGE - 1);
}

void *restore_keep(struct restore *r, const void *data, size_t len)
{
	return memcpy(restore_alloc(r, len), data, len);
}

void *restore_grow(struct restore *r, size_t len)
{
	void *at = (void *)r->low;

	if (len > r->high - r->low)
		restore_fail(r, ENOMEM, "image: more records than the hole has room for");
	r->low += len;
	return at;
}

__s64 restore_elapsed(struct restore *r)
{
	__s64 ns = sys_clock_ns(CLOCK_MONOTONIC) - r->head.mono_ns;

	return ns > 0 ? ns : 0;
}

/* ---- the hole -------------------------------------------------------------- */

static __u64 parse_hex(const char **at)
{
	__u64 v = 0;

	for (;; (*at)++) {
		char c = **at;

		if (c >= '0' && c <= '9')
			v = v << 4 | (c - '0');
		else if (c >= 'a' && c <= 'f')
			v = v << 4 | (c - 'a' + 10);
		else
			return v;
	}
}

static bool ends_with(const char *line, const char *end, const char *what)
{
	size_t n = strlen(what);

	return (size_t)(end - line) >= n && !memcmp(end - n, what, n);
}

/* Parse one line of /proc/self/maps, which ends at @end. */
static void special_line(struct restore *r, const char *line, const char *end)
{
	bool vdso = ends_with(line, end, " [vdso]");
	struct special *s = &r->special[r->nspecial];

	if (!vdso && !ends_with(line, end, " [vvar]") && !ends_with(line, end, " [vvar_vclock]"))
		return;
	if (r->nspecial == SPECIALS_MAX)
		restore_fail(r, E2BIG, "vvar: too many areas");
	s->start = parse_hex(&line);
	line++;
	s->end = parse_hex(&line);
	s->vdso = vdso;
	r->nspecial++;
}

/* Find the vDSO and vvar areas.  Their number depends on the kernel version. */
static void special_find(struct restore *r)
{
	char buf[4096];
	size_t have = 0, i;
	long n, fd = restore_must(r, sys_open("/proc/self/maps", O_RDONLY), "/proc/self/maps");
	__u64 vdso = 0;

	while ((n = SYS(read, fd, buf + have, sizeof(buf) - have)) > 0) {
		size_t from = 0;

		have += n;
		for (i = 0; i < have; i++) {
			if (buf[i] != '\n')
				continue;
			special_line(r, buf + from, buf + i);
			from = i + 1;
		}
		if (!from && have == sizeof(buf))
			from = have;	/* too long to be a vDSO or vvar line */
		memmove(buf, buf + from, have - from);
		have -= from;
	}
	SYS(close, fd);
	for (i = 0; i < r->nspecial; i++)
		if (r->special[i].vdso)
			vdso = r->special[i].start;
	for (i = 0; i < r->nspecial; i++)
		r->special[i].off = r->special[i].start - vdso;
}

/* Move the vDSO and vvar areas into the hole, back to back. */
static void special_move(struct restore *r, __u64 to, __u64 room)
{
	for (unsigned int i = 0; i < r->nspecial; i++) {
		struct special *s = &r->special[i];
		__u64 len = s->end - s->start;

		if (len > room)
			restore_fail(r, ENOMEM, "vvar: no room in the hole");
		restore_must(r, SYS(mremap, s->start, len, len, MREMAP_MAYMOVE | MREMAP_FIXED, to),
			     "vvar: mremap");
		s->start = to;
		s->end = to + len;
		to += len;
		room -= len;
	}
}

static void restore_run(void *arg);

/*
 * Put the code in the hole.  If the zygote provided it as a file, map that, so that all restorers
 * share one copy.  Otherwise copy it.
 */
static void code_place(__u64 hole, __u64 len, int fd)
{
	if (fd >= 0 && sys_mmap(hole, len, PROT_READ | PROT_EXEC, MAP_PRIVATE | MAP_FIXED, fd, 0) == (long)hole)
		return;
	memcpy((void *)hole, image_start, len);
}

static void hole_make(struct restore *r, int code_fd)
{
	__u64 len = image_end - image_start, code = image_data - image_start;
	__u64 hole = r->land.hole;

	if (r->land.threads < 1 || r->land.threads > CTM_THREADS_MAX || hole % CTM_PAGE ||
	    r->land.hole_len < CTM_HOLE_BYTES + r->land.threads * CTM_HOLE_PER_THREAD)
		restore_fail(r, EBADMSG, "hole");
	restore_must(r, sys_mmap(hole, r->land.hole_len, PROT_READ | PROT_WRITE,
				 MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE | MAP_NORESERVE,
				 -1, 0), "hole: mmap at %llx", hole);
	/* Little of the hole is used, so clearing a huge page would waste time. */
	SYS(madvise, hole, CTM_HOLE_BYTES, MADV_NOHUGEPAGE);
	code_place(hole, code, code_fd);
	r->base = hole;
	r->stack = (void *)(hole + len + STACK_BYTES);
	r->slots = hole + CTM_HOLE_BYTES;
	r->low = hole + len + STACK_BYTES + SPECIAL_BYTES;
	r->recs = (void *)r->low;
	r->low += (CTM_REC_ROOM + CTM_PAGE - 1) & ~(CTM_PAGE - 1);
	r->high = r->slots;
	restore_must(r, SYS(mprotect, hole, code, PROT_READ | PROT_EXEC), "hole: mprotect");
}

/* Copy the data, which includes *@r, and continue in the copy on a new stack. */
static __attribute__((noreturn)) void hole_enter(struct restore *r)
{
	__u64 hole = r->land.hole;
	struct restore *copy = (void *)((char *)r - image_start + hole);

	memcpy((void *)(hole + (image_data - image_start)), image_data, image_end - image_data);
	stack_jump(r->stack, (void (*)(void *))((char *)restore_run - image_start + hole), copy);
}

/* Duplicate @fd into the temporary range. */
static int fd_away(struct restore *r, int fd)
{
	if (fd < 0)
		return -1;
	return restore_must(r, SYS(fcntl, fd, F_DUPFD_CLOEXEC, TEMP_FD), "fd: dup");
}

static void fds_clear(struct restore *r)
{
	int dev = fd_away(r, r->dev), master = fd_away(r, r->master), slave = fd_away(r, r->slave);
	int host = fd_away(r, r->host);

	SYS(close_range, 0, TEMP_FD - 1, 0);
	r->dev = dev;
	r->master = master;
	r->slave = slave;
	r->host = host;
	r->temp_fd = TEMP_FD;
	while (SYS(fcntl, r->temp_fd, F_GETFD) >= 0)
		r->temp_fd++;
}

/* Clones inherit everything that is set up here, including the addresses of the vDSO areas. */
void restore_prepare(void)
{
	struct restore *r = &restore_state;

	r->dev = -1;			/* errors can only be reported by exiting */
	special_find(r);
	creds_bounds(r);
	sig_own(r);
	task_limits(r);
	threads_layout(r);
	r->prepared = true;
}

void restore_enter(int dev, int master, int slave, int code, int host, const struct ctm_land *land)
{
	struct restore *r = &restore_state;

	r->dev = dev;
	r->master = master;
	r->slave = slave;
	r->host = host;
	r->land = *land;
	r->exe_fd = -1;
	if (!r->nspecial)
		special_find(r);
	hole_make(r, code);
	fds_clear(r);
	hole_enter(r);
}

/* ---- records --------------------------------------------------------------- */

/* Position of a record type in the order that core/image.h defines, or 0 if it is unknown. */
static unsigned int rec_stage(struct restore *r, unsigned int type)
{
	switch (type) {
	case CTM_REC_HEAD:
	case CTM_REC_TREE:	return 1;
	case CTM_REC_OTHER_CREDS:
	case CTM_REC_CREDS:	return 2;
	case CTM_REC_TASK:	return 3;
	case CTM_REC_RLIMITS:	return 4;
	case CTM_REC_MM:	return 5;
	case CTM_REC_SEMAPHORES:
	case CTM_REC_QUEUE:
	case CTM_REC_PLATFORM:
	case CTM_REC_PTY:
	case CTM_REC_RIGHTS:
	case CTM_REC_WATCH:
	case CTM_REC_EVENTS:
	case CTM_REC_FILE:	return 6;
	case CTM_REC_FD:	return 7;
	case CTM_REC_EPOLL:
	case CTM_REC_LOCK:
	case CTM_REC_TTY:	return 8;
	case CTM_REC_VMA:	return 9;
	case CTM_REC_SIGHAND:	return 10;
	case CTM_REC_POSIX_TIMER: return 11;
	case CTM_REC_ITIMERS:	return 12;
	case CTM_REC_USAGE:
	case CTM_REC_THREAD:
	case CTM_REC_FILTER:
	case CTM_REC_CONFINED:
	case CTM_REC_XSTATE:	return 13;
	case CTM_REC_PAGES:
	case CTM_REC_FILEDATA:	return r->stage <= 6 ? 6 : 14;
	case CTM_REC_PENDING:	return 15;
	case CTM_REC_JOIN:
	case CTM_REC_COMMON:	return 6;
	case CTM_REC_COPY:
	case CTM_REC_DROP:	return 14;
	case CTM_REC_SOCK_FILTER: return 6;
	case CTM_REC_USE_CREDS:	return r->stage;
	case CTM_REC_NEXT:
	case CTM_REC_END:	return 16;
	default:		return 0;
	}
}

/* Size of the fixed part of a record's payload. */
static size_t rec_min(unsigned int type)
{
	switch (type) {
	case CTM_REC_HEAD:	return sizeof(struct ctm_rec_head);
	case CTM_REC_TREE:	return sizeof(struct ctm_rec_tree);
	case CTM_REC_OTHER_CREDS:
	case CTM_REC_CREDS:	return sizeof(struct ctm_rec_creds);
	case CTM_REC_TASK:	return sizeof(struct ctm_rec_task);
	case CTM_REC_RLIMITS:	return sizeof(struct ctm_rec_rlimits);
	case CTM_REC_MM:	return sizeof(struct ctm_rec_mm);
	case CTM_REC_PLATFORM:	return sizeof(struct ctm_rec_platform);
	case CTM_REC_PTY:	return sizeof(struct ctm_rec_pty);
	case CTM_REC_FILE:	return sizeof(struct ctm_rec_file);
	case CTM_REC_RIGHTS:	return sizeof(struct ctm_rec_rights);
	case CTM_REC_WATCH:	return sizeof(struct ctm_rec_watch);
	case CTM_REC_EVENTS:	return sizeof(struct ctm_rec_events);
	case CTM_REC_FILEDATA:	return sizeof(struct ctm_rec_filedata);
	case CTM_REC_SEMAPHORES: return sizeof(struct ctm_rec_semaphores);
	case CTM_REC_QUEUE:	return sizeof(struct ctm_rec_queue);
	case CTM_REC_FD:	return sizeof(struct ctm_rec_fd);
	case CTM_REC_LOCK:	return sizeof(struct ctm_rec_lock);
	case CTM_REC_EPOLL:	return sizeof(struct ctm_rec_epoll);
	case CTM_REC_TTY:	return sizeof(struct ctm_tty_state);
	case CTM_REC_VMA:	return sizeof(struct ctm_rec_vma);
	case CTM_REC_SIGHAND:	return sizeof(struct ctm_rec_sighand);
	case CTM_REC_POSIX_TIMER: return sizeof(struct ctm_rec_posix_timer);
	case CTM_REC_ITIMERS:	return sizeof(struct ctm_rec_itimers);
	case CTM_REC_USAGE:	return sizeof(struct ctm_usage);
	case CTM_REC_THREAD:	return sizeof(struct ctm_rec_thread);
	case CTM_REC_XSTATE:	return sizeof(struct ctm_rec_xstate);
	case CTM_REC_FILTER:	return sizeof(struct ctm_rec_filter);
	case CTM_REC_CONFINED:	return sizeof(struct ctm_rec_confined);
	case CTM_REC_PAGES:	return sizeof(struct ctm_rec_pages);
	case CTM_REC_PENDING:	return sizeof(struct ctm_rec_pending);
	case CTM_REC_ROUND:	return sizeof(struct ctm_rec_round);
	case CTM_REC_WINDOW:	return sizeof(struct ctm_rec_window);
	case CTM_REC_EARLY:	return sizeof(struct ctm_rec_early);
	case CTM_REC_SYNC:	return 0;
	case CTM_REC_JOIN:
	case CTM_REC_COPY:
	case CTM_REC_COMMON:
	case CTM_REC_DROP:	return sizeof(struct ctm_rec_range);
	case CTM_REC_SOCK_FILTER: return sizeof(struct ctm_rec_sock_filter);
	case CTM_REC_USE_CREDS:	return sizeof(struct ctm_rec_use_creds);
	case CTM_REC_NEXT:	return sizeof(struct ctm_rec_next);
	default:		return sizeof(struct ctm_rec_end);
	}
}

/* Size of the variable part, according to the counts in the fixed part. */
static size_t rec_tail(const struct ctm_rec *rec)
{
	const void *p = rec + 1;

	switch (rec->type) {
	case CTM_REC_TREE:
		return sizeof(struct ctm_tgroup_entry) * ((const struct ctm_rec_tree *)p)->members;
	case CTM_REC_OTHER_CREDS:
	case CTM_REC_CREDS:
		return 4ul * ((const struct ctm_rec_creds *)p)->ngroups;
	case CTM_REC_TASK:
		return (size_t)((const struct ctm_rec_task *)p)->cwd_len +
			((const struct ctm_rec_task *)p)->exe_len;
	case CTM_REC_MM:
		return 8ul * ((const struct ctm_rec_mm *)p)->nauxv;
	case CTM_REC_PLATFORM:
		return ((const struct ctm_rec_platform *)p)->vdso_len;
	case CTM_REC_PTY:
		return ctm_pty_len(p);
	case CTM_REC_FILE:
		return ((const struct ctm_rec_file *)p)->path_len;
	case CTM_REC_WATCH:
		return ((const struct ctm_rec_watch *)p)->path_len;
	case CTM_REC_EVENTS:
		return ((const struct ctm_rec_events *)p)->len;
	case CTM_REC_RIGHTS:
		return 4ul * ((const struct ctm_rec_rights *)p)->n;
	case CTM_REC_FILEDATA:
		return ((const struct ctm_rec_filedata *)p)->len;
	case CTM_REC_SEMAPHORES:
		return 2ul * ((const struct ctm_rec_semaphores *)p)->n;
	case CTM_REC_TTY:
		return ((const struct ctm_tty_state *)p)->in_len;
	case CTM_REC_XSTATE:
		return ((const struct ctm_rec_xstate *)p)->len;
	case CTM_REC_SOCK_FILTER:
		return 8ul * ((const struct ctm_rec_sock_filter *)p)->len;
	case CTM_REC_FILTER:
		return 8ul * ((const struct ctm_rec_filter *)p)->len;
	case CTM_REC_WINDOW:
		return rec->len - sizeof(struct ctm_rec_window);
	default:
		return 0;
	}
}

/* Read all available records, waiting for at least one. */
static void recs_get(struct restore *r)
{
	struct ctm_record q = {
		.size = sizeof(q), .buf = (__u64)r->recs, .buf_len = CTM_REC_ROOM,
	};
	long ret;

	do
		ret = SYS(ioctl, r->dev, CTM_IOC_RECORD, &q);
	while (ret == -EINTR);
	if (ret == -ECONNABORTED)
		sys_exit(0);
	restore_must(r, ret, "image: next record");
	if (q.len > CTM_REC_ROOM)
		restore_fail(r, EBADMSG, "image: length of records");
	r->recs_at = 0;
	r->recs_end = q.len;
}

/* These records precede HEAD, at stage 0. */
static bool is_early(unsigned int type)
{
	return type == CTM_REC_ROUND || type == CTM_REC_WINDOW || type == CTM_REC_EARLY ||
	       type == CTM_REC_SYNC;
}

static bool in_order(const struct restore *r, unsigned int type, unsigned int stage)
{
	if (is_early(type))
		return !r->stage;
	if (type == CTM_REC_TREE)
		return r->stage == 1 && !r->tree;
	if (type == CTM_REC_OTHER_CREDS)
		return r->stage == 2 && !r->creds;
	if (type == CTM_REC_USE_CREDS)
		return r->creds;
	if (stage <= 5)
		return stage == r->stage + 1;
	/* The leader opens the files of all members. */
	return r->stage >= 5 && stage >= r->stage && (stage != 6 || !r->me);
}

/* Point r->rec at the next record of a known type.  A trailing path is NUL-terminated. */
static void rec_next(struct restore *r)
{
	struct ctm_rec *rec;
	unsigned int stage;

	for (;;) {
		if (r->recs_at == r->recs_end)
			recs_get(r);
		r->rec = rec = (void *)(r->recs + r->recs_at);
		if (r->recs_end - r->recs_at < sizeof(*rec) || rec->len > CTM_REC_MAX ||
		    ctm_rec_room(sizeof(*rec) + rec->len) > r->recs_end - r->recs_at)
			restore_fail(r, EBADMSG, "image: length of a record");
		r->recs_at += ctm_rec_room(sizeof(*rec) + rec->len);
		stage = rec_stage(r, rec->type);
		if (stage || is_early(rec->type))
			break;
		if (rec->flags & CTM_REC_F_MUST)
			restore_fail(r, EOPNOTSUPP, "image: record of type %u", rec->type);
	}
	if (!in_order(r, rec->type, stage))
		restore_fail(r, EBADMSG, "image: order of records, type %u", rec->type);
	if (rec->len < rec_min(rec->type) || rec->len - rec_min(rec->type) != rec_tail(rec))
		restore_fail(r, EBADMSG, "image: length of a record of type %u", rec->type);
}

static void head_take(struct restore *r, const struct ctm_rec_head *head)
{
	r->head = *head;
	r->pid = head->leader;
	r->threads = head->threads;
	if (head->magic != CTM_IMAGE_MAGIC || !ctm_image_version_ok(head->version))
		restore_fail(r, EBADMSG, "image: version %u; this keeper reads %u to %u", head->version,
			     CTM_IMAGE_OLDEST, CTM_IMAGE_VERSION);
	if (head->threads > r->land.threads || (__s32)head->leader != r->land.pid ||
	    head->hole != r->land.hole)
		restore_fail(r, EBADMSG, "image: not the one that was announced");
	early_end(r);
}

/* Do the work that belongs between two stages. */
static void stage_enter(struct restore *r, unsigned int stage)
{
	if (r->stage <= 5 && stage > 5) {
		task_settle(r);
		mm_exe(r);
	}
	if (r->stage <= 6 && stage > 6 && !r->me) {	/* all files are open */
		creds_use(r, r->own);
		mm_exe_close(r);
		early_files_end(r);
		files_sockets(r);
		files_seal(r);		/* only once: members inherit this state */
		if (r->tree)
			tree_make(r);
		ptys_finish(r);
		files_pidfds(r);
		files_own(r);
	}
	if (r->stage < 15 && stage >= 15) {	/* memory is complete */
		mm_finish(r);
		files_finish(r);
	}
	r->stage = stage;
}

static void tty_take(struct restore *r, const struct ctm_tty_state *tty)
{
	bool continues = !(r->land.flags & CTM_LAND_CHECKPOINT);

	if (r->master < 0)
		restore_fail(r, EBADMSG, "terminal: the process was announced without one");
	restore_must(r, with_cap(r, CAP_SYS_ADMIN, pty_load(r->master, r->slave, tty, continues)),
		     "terminal");
	tree_foreground(r, tty->fg_pgrp);
}

/* Apply the current record.  Return false after this process's last one. */
static bool rec_do(struct restore *r)
{
	const void *p = r->rec + 1;
	/* The next member may start while this one finishes, unless they share descriptors. */
	bool overlap = r->rec->type == CTM_REC_NEXT && r->stage > 6 && restore_fills_table(r);

	if (overlap)
		tree_next(r, p);
	stage_enter(r, rec_stage(r, r->rec->type));
	if (r->stage == 6)
		creds_use(r, r->selected);
	switch (r->rec->type) {
	case CTM_REC_ROUND:	early_round(p);		break;
	case CTM_REC_WINDOW:	early_window(r, p);	break;
	case CTM_REC_EARLY:	early_pages(r, p);	break;
	case CTM_REC_SYNC:	early_sync(r);		break;
	case CTM_REC_JOIN:	early_join(r, p);	break;
	case CTM_REC_COPY:	early_copy(r, p);	break;
	case CTM_REC_HEAD:	head_take(r, p);	break;
	case CTM_REC_TREE:	tree_take(r, p);	break;
	case CTM_REC_OTHER_CREDS:
	case CTM_REC_CREDS:	creds_take(r, p);	break;
	case CTM_REC_TASK:	task_take(r, p);	break;
	case CTM_REC_RLIMITS:
		r->rlimits = restore_keep(r, p, sizeof(*r->rlimits));
		break;
	case CTM_REC_MM:	mm_take(r, p);		break;
	case CTM_REC_PLATFORM:
		r->platform = restore_keep(r, p, r->rec->len);
		break;
	case CTM_REC_PTY:	ptys_take(r, p);	break;
	case CTM_REC_FILE:	files_take(r, p);	break;
	case CTM_REC_RIGHTS:	files_rights(r, p);	break;
	case CTM_REC_WATCH:	files_watch(r, p);	break;
	case CTM_REC_EVENTS:	files_events(r, p);	break;
	case CTM_REC_FILEDATA:	files_data(r, p);	break;
	case CTM_REC_SEMAPHORES: sysv_semaphores(r, p);	break;
	case CTM_REC_QUEUE:	sysv_queue(r, p);	break;
	case CTM_REC_FD:	files_fd(r, p);		break;
	case CTM_REC_EPOLL:	files_epoll(r, p);	break;
	case CTM_REC_LOCK:	locks_take(r, p);	break;
	case CTM_REC_TTY:	tty_take(r, p);		break;
	case CTM_REC_VMA:	mm_vma(r, p);		break;
	case CTM_REC_SIGHAND:	sig_actions(r, p);	break;
	case CTM_REC_POSIX_TIMER: timers_take(r, p);	break;
	case CTM_REC_ITIMERS:
		r->itimers = restore_keep(r, p, sizeof(*r->itimers));
		break;
	case CTM_REC_USAGE:	usage_take(r, p);	break;
	case CTM_REC_THREAD:	threads_take(r, p);	break;
	case CTM_REC_XSTATE:	threads_xstate(r, p);	break;
	case CTM_REC_FILTER:	seccomp_take(r, p);	break;
	case CTM_REC_CONFINED:	threads_confined(r, p);	break;
	case CTM_REC_PAGES:	mm_pages(r, p);		break;
	case CTM_REC_PENDING:	sig_pending(r, p);	break;
	case CTM_REC_COMMON:	common_take(r, p);	break;
	case CTM_REC_DROP:	common_drop(r, p);	break;
	case CTM_REC_SOCK_FILTER: sock_filter_take(r, p);	break;
	case CTM_REC_USE_CREDS:	creds_select(r, p);	break;
	case CTM_REC_NEXT:
		if (!overlap)
			tree_next(r, p);
		return false;
	case CTM_REC_END:
		return false;
	}
	return true;
}

/* Apply all records, then enter the program. */
static __attribute__((noreturn)) void restore_build(struct restore *r)
{
	do
		rec_next(r);
	while (rec_do(r));
	if (r->tree)
		tree_table(r);
	threads_start(r);
	vdso_place(r);
	threads_await(r);
	if (r->tree && (r->proc_files || r->land.flags & CTM_LAND_CHECKPOINT))
		tree_whole(r);
	files_proc(r);
	locks_finish(r);
	usage_finish(r);
	mm_modes(r);
	task_finish(r);
	threads_finish(r);
}

/* The state is a copy of the leader's at the time of the clone.  Reset the per-process parts. */
void restore_member(struct restore *r)
{
	r->stage = 2;
	r->recs_at = r->recs_end = 0;
	r->task = NULL;
	r->rlimits = NULL;
	r->mm = NULL;
	r->itimers = NULL;
	r->have_sighand = false;
	r->have_usage = false;
	r->attachments = NULL;
	restore_build(r);
}

/* Runs in the copied program, on the stack in the hole. */
static void restore_run(void *arg)
{
	struct restore *r = arg;
	__u64 end = r->land.hole + r->land.hole_len;

	special_move(r, (__u64)r->recs - SPECIAL_BYTES, SPECIAL_BYTES);
	restore_must(r, SYS(munmap, 0, r->land.hole), "munmap below the hole");
	restore_must(r, SYS(munmap, end, TASK_TOP - end), "munmap above the hole");
	if (!r->prepared) {
		creds_bounds(r);
		sig_own(r);
		task_limits(r);
		threads_layout(r);
	}
	creds_own(r);
	restore_build(r);
}
