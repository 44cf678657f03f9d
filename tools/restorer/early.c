/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps the pages that arrive ahead of the image, and moves them into place; see struct
 * ctm_rec_window.
 *
 * A window is one inaccessible mapping, so it counts against no limit.  The parts that receive
 * pages are made writable.  An area must come out as a single VMA that behaves like the original,
 * because mremap(2) fails across two.  Its parts merge only if they have the same anon_vma, and it
 * merges with later neighbours only if its page offset is that of its final address.
 *
 * A window for shared memory is a mapping of a memfd, which then becomes the program's own.  A
 * System V segment or an unlinked file cannot be made this early, so it gets a copy.
 */
#include "restore.h"
#include <asm/errno.h>
#include <linux/fs.h>
#include <linux/memfd.h>

#define HUGE_BYTES	(2ull << 20)
#define SECOND_NS	1000000000ll
#define CLOCK_WAIT_NS	(10 * SECOND_NS)

struct window {
	struct ctm_rec_window rec;
	int fd;			/* the memfd, or -1 for private memory */
	bool released;
	bool dont_fork;
};

/* Like restore_must().  EAGAIN makes the source try again, in the end without early pages. */
static void stage_must(struct restore *r, long ret, const char *what)
{
	if (sys_failed(ret))
		restore_fail(r, EAGAIN, "early pages: %s (%s)", what, text_errno(-(int)ret));
}

/* Return where the window @id keeps the range from @start to @end. */
static __u64 stage_address(struct restore *r, __u32 id, __u64 start, __u64 end)
{
	const struct window *w = id < r->nwindows ? &r->windows[id] : NULL;

	if (!w || w->released || start < w->rec.start || start >= end || end > w->rec.end)
		restore_fail(r, EBADMSG, "early pages at %llx: outside their window", start);
	return w->rec.at + (start - w->rec.start);
}

static void stage_open(struct restore *r, __u64 at, __u64 len)
{
	stage_must(r, mm_make_writable(at, len), "mprotect");
}

/* ---- before the image ------------------------------------------------------- */

/* The rounds may take minutes, and must not starve the other processes of this node. */
void early_round(const struct ctm_rec_round *rec)
{
	SYS(setpriority, 0, 0, rec->last ? NICE_RESTORE : 0);
}

static __u64 window_len(const struct window *w)
{
	return w->rec.end - w->rec.start;
}

static void shared_make(struct restore *r, struct window *w, const char *name)
{
	long fd = SYS(memfd_create, name, MFD_ALLOW_SEALING | MFD_CLOEXEC);

	stage_must(r, fd, "memfd");
	w->fd = fd;
	stage_must(r, SYS(ftruncate, fd, window_len(w)), "ftruncate");
	stage_must(r, sys_mmap(w->rec.at, window_len(w), PROT_READ | PROT_WRITE,
			       MAP_SHARED | MAP_FIXED_NOREPLACE, fd, 0), "mmap");
}

static void window_release(struct restore *r, struct window *w)
{
	stage_must(r, SYS(munmap, w->rec.at, window_len(w)), "munmap");
	if (w->fd >= 0)
		SYS(close, w->fd);
	w->fd = -1;
	w->released = true;
}

/* The pages stay in the memfd.  Removing their page table entries now shortens the downtime. */
void early_sync(struct restore *r)
{
	for (struct window *w = r->windows; w < r->windows + r->nwindows; w++)
		if (w->fd >= 0)
			SYS(madvise, w->rec.at, window_len(w), MADV_DONTNEED);
}

/*
 * The module has mapped one page at the window's own address and has written to it, which fixes the
 * page offset and creates the anon_vma.  Move it to the stage, and let it grow.
 */
void early_window(struct restore *r, const struct ctm_rec_window *rec)
{
	struct window *w = restore_grow(r, sizeof(*w));

	if (!r->nwindows++)
		r->windows = w;
	w->rec = *rec;
	w->fd = -1;
	if (r->land.hole < CTM_STAGE_END && r->land.hole + r->land.hole_len > CTM_STAGE_START)
		stage_must(r, -EEXIST, "stage");
	if (rec->flags & CTM_WINDOW_SHARED) {
		shared_make(r, w, (const char *)(rec + 1));
		return;
	}
	SYS(madvise, rec->start, CTM_PAGE, MADV_DONTNEED);
	stage_must(r, SYS(mremap, rec->start, CTM_PAGE, rec->end - rec->start,
			  MREMAP_MAYMOVE | MREMAP_FIXED, rec->at), "mremap");
}

/* A range that is open as a whole can get a huge page.  The process may have forbidden those. */
static void private_open(struct restore *r, const struct ctm_rec_early *rec, __u64 at)
{
	if (rec->op == CTM_EARLY_PAGES) {
		stage_open(r, at, CTM_PAGE);
		*(volatile char *)at = 0;
	}
	stage_open(r, at & ~(HUGE_BYTES - 1), HUGE_BYTES);
}

void early_pages(struct restore *r, const struct ctm_rec_early *rec)
{
	__u64 at = stage_address(r, rec->window, rec->start, rec->end), len = rec->end - rec->start;
	struct window *w = &r->windows[rec->window];

	switch (rec->op) {
	case CTM_EARLY_RELEASE:
		window_release(r, w);
		break;
	case CTM_EARLY_DROP:
		stage_must(r, SYS(madvise, at, len, w->fd < 0 ? MADV_DONTNEED : MADV_REMOVE), "madvise");
		break;
	default:
		if (w->fd < 0)
			private_open(r, rec, at);
		mm_receive(r, at, at + len, !rec->lane);	/* a lane uses its own CPU for that */
	}
}

/*
 * The clocks were compared by one round trip, whose halves may have been unequal, and they may have
 * drifted since.  The process must not see them run backwards.
 */
void early_end(struct restore *r)
{
	__s64 mono = r->head.mono_ns - sys_clock_ns(CLOCK_MONOTONIC);
	__s64 boot = r->head.boot_ns - sys_clock_ns(CLOCK_BOOTTIME);
	__s64 ahead = mono > boot ? mono : boot;
	__s64 time[2] = { ahead / SECOND_NS, ahead % SECOND_NS };

	if (ahead <= 0)
		return;
	if (ahead > CLOCK_WAIT_NS)
		stage_must(r, -ERANGE, "the clocks have drifted apart");
	SYS(nanosleep, time, 0);
}

/* ---- in the image ----------------------------------------------------------- */

static struct window *shared_of(struct restore *r, const struct ctm_rec_file *rec)
{
	if (rec->handle > r->nwindows || r->windows[rec->handle - 1].fd < 0)
		restore_fail(r, EBADMSG, "file %u: no such early pages", rec->id);
	return &r->windows[rec->handle - 1];
}

int early_memfd(struct restore *r, const struct ctm_rec_file *rec)
{
	struct window *w = shared_of(r, rec);
	int fd = w->fd;

	w->fd = -1;
	window_release(r, w);
	stage_must(r, with_cap(r, CAP_CHOWN, SYS(fchown, fd, r->creds->fsuid, r->creds->fsgid)), "fchown");
	return fd;
}

/* Each piece is freed once it is copied, so that the memory is not needed twice. */
void early_fill(struct restore *r, const struct ctm_rec_file *rec, __u64 size, int fd, char *to)
{
	struct window *w = shared_of(r, rec);
	long at = 0, end = 0, n;

	while ((at = at < end ? at : SYS(lseek, w->fd, at, SEEK_DATA)) != -ENXIO) {
		stage_must(r, at, "lseek");
		if ((__u64)at >= size)
			break;
		if (at >= end)
			stage_must(r, end = SYS(lseek, w->fd, at, SEEK_HOLE), "lseek");
		n = ((__u64)end < size ? end : (long)size) - at;
		n = n < (long)HUGE_BYTES ? n : (long)HUGE_BYTES;
		if (to)
			SYS(madvise, to + at, n, MADV_POPULATE_WRITE);
		n = to ? SYS(pread64, w->fd, to + at, n, at) : SYS(pwrite64, fd, w->rec.at + at, n, at);
		restore_must(r, n ?: -EIO, "file %u: contents", rec->id);
		SYS(madvise, w->rec.at + at, n & -(long)CTM_PAGE, MADV_REMOVE);
		at += n;
	}
	window_release(r, w);
}

void early_files_end(struct restore *r)
{
	for (struct window *w = r->windows; w < r->windows + r->nwindows; w++)
		if (w->fd >= 0)
			window_release(r, w);
}

void early_join(struct restore *r, const struct ctm_rec_range *rec)
{
	stage_open(r, stage_address(r, rec->window, rec->start, rec->end), rec->end - rec->start);
}

static void window_fork(struct window *w, bool dont_fork)
{
	if (w->released || w->dont_fork == dont_fork)
		return;
	w->dont_fork = dont_fork;
	/* ENOMEM only means that parts of the window have been moved away. */
	SYS(madvise, w->rec.at, w->rec.end - w->rec.start, dont_fork ? MADV_DONTFORK : MADV_DOFORK);
}

void early_before_clone(struct restore *r, unsigned int child)
{
	for (struct window *w = r->windows; w < r->windows + r->nwindows; w++)
		window_fork(w, !tree_descends(r, w->rec.pid, child));
}

void early_move(struct restore *r, __u32 id, __u64 start, __u64 end, unsigned int prot)
{
	__u64 at = stage_address(r, id, start, end), len = end - start;

	if (r->windows[id].fd >= 0)
		restore_fail(r, EBADMSG, "early pages at %llx: not private memory", start);
	window_fork(&r->windows[id], false);
	stage_open(r, at, len);
	stage_must(r, SYS(mremap, at, len, len, MREMAP_MAYMOVE | MREMAP_FIXED, start), "mremap");
	if (prot != (PROT_READ | PROT_WRITE))
		stage_must(r, SYS(mprotect, start, len, prot), "mprotect");
}

void early_copy(struct restore *r, const struct ctm_rec_range *rec)
{
	__u64 at = stage_address(r, rec->window, rec->start, rec->end), len = rec->end - rec->start;

	mm_open(r, rec->start, rec->end);
	memcpy((void *)rec->start, (void *)at, len);
	SYS(madvise, at, len, MADV_DONTNEED);
}

void early_release(struct restore *r)
{
	if (r->nwindows)
		stage_must(r, SYS(munmap, CTM_STAGE_START, CTM_STAGE_END - CTM_STAGE_START), "munmap");
}
