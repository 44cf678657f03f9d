/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores memory: VMAs, page contents and the fields of mm_struct.
 *
 * Each area is mapped with its final protection.  A read-only area is made writable only if pages
 * arrive for it, and is protected again at the end.
 *
 * The parts of one mapping can merge later only if they were merged when their first page came, and
 * mremap(2) fails across parts.  So whatever would split them is also applied at the end.
 */
#include "restore.h"
#include <asm/errno.h>
#include <linux/memfd.h>
#include <linux/prctl.h>

#ifndef MADV_POPULATE_WRITE
#define MADV_POPULATE_WRITE	23	/* 5.14 */
#endif

#ifndef PR_SET_MDWE
#define PR_SET_MDWE		65	/* 6.3 */
#endif
#define PR_MDWE_REFUSE_EXEC_GAIN 1ul
#define PR_MDWE_NO_INHERIT	2ul	/* 6.7 */

/*
 * One VMA, with the CTM_VMA_* flags that are applied at the end.  Keep it small: there may be
 * 65,530 of them, and they must fit in the hole.
 */
struct area {
	__u64 start;
	__u64 pages : 40;
	__u8 prot : 3;
	__u8 is_private : 1;
	__u8 opened : 1;	/* temporarily writable */
	__u8 locked : 1;
	__u8 onfault : 1;
	__u8 huge : 1;
	__u8 mergeable : 1;
	__u8 pkey : 4;
	__u8 guard : 1;
	__u8 advice : 5;	/* a bit for each of late_advice[] */
};
_Static_assert(sizeof(struct area) == 16, "area");

static __u64 area_end(const struct area *a)
{
	return a->start + (__u64)a->pages * CTM_PAGE;
}

static __u64 area_len(const struct area *a)
{
	return (__u64)a->pages * CTM_PAGE;
}

/* ---- mm_struct fields ------------------------------------------------------- */

void mm_take(struct restore *r, const struct ctm_rec_mm *rec)
{
	if (rec->nauxv > CTM_AUXV_MAX)
		restore_fail(r, EBADMSG, "auxiliary vector");
	r->mm = restore_keep(r, rec, sizeof(*rec) + rec->nauxv * 8);
}

/* Size up to and including AT_NULL.  A newer kernel saves more than this one may accept. */
static __u32 auxv_bytes(const struct ctm_rec_mm *mm)
{
	__u32 i;

	for (i = 0; i + 1 < mm->nauxv; i += 2)
		if (!mm->auxv[i])
			return (i + 2) * 8;
	return i * 8;
}

/* @exe is the executable, or -1.  The kernel accepts only one that the program's user may execute. */
static long layout_set(struct restore *r, int exe)
{
	const struct ctm_rec_mm *mm = r->mm;
	struct prctl_mm_map map = {
		.start_code = mm->start_code, .end_code = mm->end_code,
		.start_data = mm->start_data, .end_data = mm->end_data,
		.start_brk = mm->start_brk, .brk = mm->brk,
		.start_stack = mm->start_stack,
		.arg_start = mm->arg_start, .arg_end = mm->arg_end,
		.env_start = mm->env_start, .env_end = mm->env_end,
		.auxv = (__u64 *)mm->auxv, .auxv_size = auxv_bytes(mm), .exe_fd = exe,
	};

	if (!map.auxv_size)
		map.auxv = NULL;
	return with_cap(r, CAP_CHECKPOINT_RESTORE,
			sys_prctl(PR_SET_MM, PR_SET_MM_MAP, (long)&map, sizeof(map), 0));
}

void mm_exe(struct restore *r)
{
	const struct ctm_rec_mm *mm = r->mm;
	char *path = restore_alloc(r, r->task->exe_len + 1);
	long fd = -1;

	memcpy(path, r->task->paths + r->task->cwd_len, r->task->exe_len);
	if (text_equal(r->exe_recorded, path))	/* inherited; the member may be unable to open it */
		path[0] = 0;
	r->exe_recorded = path;
	/* An empty path means that this node lacks the executable and its contents were sent. */
	if (path[0] && path[1] == '/')
		path++;
	if (path[0] && r->task->paths[r->task->cwd_len + 1] == '/' && r->host >= 0)
		fd = files_open_host(r, path, O_RDONLY | O_CLOEXEC);
	else if (path[0])
		fd = path_open(r, path, O_RDONLY | O_CLOEXEC);
	if (restore_try(r, fd, "program %s", path) < 0 && path[0] && r->land.flags & CTM_ADOPT_HOMEFS)
		fd = -1;		/* deleted at home; its mappings were sent as contents */
	else if (path[0])
		restore_must(r, fd, "program %s", path);
	restore_must(r, layout_set(r, fd), "program %s: memory map", path);
	if (path[0] || !r->task->exe_len)
		r->exe_unnamed = fd < 0;
	r->exe_fd = fd;
	r->exe = path;
	if (r->me)			/* the leader has already opened all files */
		mm_exe_close(r);
	/*
	 * A member inherits the leader's setting.  An older kernel lacks the "except advised" mode,
	 * so huge pages stay enabled there.
	 */
	if ((mm->thp_disable || r->me) &&
	    (!(mm->thp_disable & 2) || sys_prctl(PR_SET_THP_DISABLE, 1, 2, 0, 0)))
		restore_must(r, sys_prctl(PR_SET_THP_DISABLE, mm->thp_disable == 1, 0, 0, 0), "THP disable");
	/* Register before threads_start(): with more threads the kernel has to wait for them. */
	for (unsigned int command = 1; command <= mm->barriers; command <<= 1)
		if (mm->barriers & command)
			restore_must(r, SYS(membarrier, command, 0, 0), "membarrier %x", command);
}

void mm_modes(struct restore *r)
{
	unsigned int modes = r->mm->modes;

	if (modes & CTM_MM_LOCK)
		restore_must(r, SYS(mlockall, MCL_FUTURE | (modes & CTM_MM_LOCK_ONFAULT ? MCL_ONFAULT : 0)),
			     "memory: mlockall");
	if (modes & CTM_MM_NO_EXEC_GAIN)
		restore_must(r, sys_prctl(PR_SET_MDWE, PR_MDWE_REFUSE_EXEC_GAIN |
					  (modes & CTM_MM_NO_INHERIT ? PR_MDWE_NO_INHERIT : 0), 0, 0, 0),
			     "memory: PR_SET_MDWE");
}

/*
 * The image has a sealed copy of the program in @fd if this node's file differs. Then the path may
 * lead to another version, even in the view. The first page has the build id.
 */
static bool has_other_exe(int fd)
{
	static char page[2][CTM_PAGE];
	long seals = SYS(fcntl, fd, F_GET_SEALS, 0), exe, size, got;
	struct stat st[2];

	if (seals < 0 || !(seals & F_SEAL_WRITE))
		return false;
	exe = sys_open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
	if (exe < 0)
		return false;
	size = SYS(fstat, fd, &st[0]) ?: SYS(fstat, exe, &st[1]) ?:
	       SYS(pread64, fd, page[0], CTM_PAGE, 0);
	got = SYS(pread64, exe, page[1], CTM_PAGE, 0);
	SYS(close, exe);
	return size > 0 && got >= 0 &&
	       (st[0].st_size != st[1].st_size || memcmp(page[0], page[1], (size_t)size));
}

void mm_exe_close(struct restore *r)
{
	if (r->exe_fd >= 0)
		SYS(close, r->exe_fd);
	r->exe_fd = -1;
}

/* ---- areas ------------------------------------------------------------------ */

/*
 * By default, the kernel refuses a call that asks for more than all of its memory and swap.  But
 * it merges the results of smaller calls, so a sparse area can exceed that.  These two then work in
 * pieces, which merge again.  They return 0 or -errno.
 */
#define COMMIT_PIECE	(64ull << 20)

static __u64 piece_of(__u64 rest)
{
	return rest < COMMIT_PIECE ? rest : COMMIT_PIECE;
}

long mm_map(__u64 at, __u64 len, int prot, int flags, int fd, __u64 off)
{
	long ret = sys_mmap(at, len, prot, flags, fd, off);

	if (ret == -ENOMEM) {
		ret = 0;
		for (__u64 done = 0; ret >= 0 && done < len; done += COMMIT_PIECE)
			ret = sys_mmap(at + done, piece_of(len - done), prot, flags, fd, off + done);
	}
	return ret < 0 ? ret : 0;
}

long mm_make_writable(__u64 at, __u64 len)
{
	long ret = SYS(mprotect, at, len, PROT_READ | PROT_WRITE);

	if (ret == -ENOMEM) {
		ret = 0;
		for (__u64 done = 0; !ret && done < len; done += COMMIT_PIECE)
			ret = SYS(mprotect, at + done, piece_of(len - done), PROT_READ | PROT_WRITE);
	}
	return ret;
}

static const struct {
	__u32 flag;
	int advice;
} late_advice[] = {
	{ CTM_VMA_DONTDUMP, MADV_DONTDUMP }, { CTM_VMA_DONTFORK, MADV_DONTFORK },
	{ CTM_VMA_WIPEONFORK, MADV_WIPEONFORK }, { CTM_VMA_SEQ_READ, MADV_SEQUENTIAL },
	{ CTM_VMA_RAND_READ, MADV_RANDOM },
};

#define LATE_ADVICES	(sizeof(late_advice) / sizeof(late_advice[0]))

static void area_add(struct restore *r, const struct ctm_rec_vma *rec)
{
	struct area *a = restore_grow(r, sizeof(*a));

	if (!r->nareas++)
		r->areas = a;
	a->start = rec->start;
	a->pages = (rec->end - rec->start) / CTM_PAGE;
	a->prot = rec->prot;
	a->is_private = rec->kind != CTM_VMA_FILE_SHARED;
	a->locked = !!(rec->flags & CTM_VMA_LOCKED);
	a->onfault = !!(rec->flags & CTM_VMA_LOCKONFAULT);
	a->huge = !!(rec->flags & CTM_VMA_HUGEPAGE);
	a->mergeable = !!(rec->flags & CTM_VMA_MERGEABLE);
	a->pkey = rec->pkey;
	a->guard = !!(rec->flags & CTM_VMA_GUARD);
	for (unsigned int i = 0; i < LATE_ADVICES; i++)
		a->advice |= !!(rec->flags & late_advice[i].flag) << i;
	/* This can fail for a huge reservation, which then stays split. */
	if (rec->flags & CTM_VMA_JOINS && rec->kind == CTM_VMA_ANON && !a->guard)
		a->opened = !SYS(mprotect, a->start, area_len(a), PROT_READ | PROT_WRITE);
}

/* Only a hint, which a kernel without huge pages rejects.  It must precede the pages. */
static void area_limit_pages(const struct ctm_rec_vma *rec)
{
	if (rec->flags & CTM_VMA_NOHUGEPAGE)
		SYS(madvise, rec->start, rec->end - rec->start, MADV_NOHUGEPAGE);
}

/* An area that is filled like anonymous memory, but has to end up as the mapping of a file. */
struct file_copy {
	struct file_copy *next;
	struct ctm_rec_vma rec;
};

static void copy_note(struct restore *r, const struct ctm_rec_vma *rec)
{
	struct file_copy *c = restore_alloc(r, sizeof(*c));

	if (rec->off > rec->end - rec->start)
		restore_fail(r, EBADMSG, "memory at %llx", rec->start);
	*c = (struct file_copy){ r->copies, *rec };
	r->copies = c;
}

/* Before 6.13 there are no guard regions.  PROT_NONE raises the same signal. */
static void guard_install(struct restore *r, const struct ctm_rec_vma *rec)
{
	__u64 len = rec->end - rec->start;

	if (SYS(madvise, rec->start, len, MADV_GUARD_INSTALL))
		restore_must(r, SYS(mprotect, rec->start, len, PROT_NONE), "memory at %llx: guard",
			     rec->start);
}

static bool vma_is_sane(const struct ctm_rec_vma *v)
{
	return v->start < v->end && v->end <= TASK_TOP && !(v->start % CTM_PAGE) &&
		!(v->end % CTM_PAGE) && !(v->prot & ~7u) && v->pkey < 16;
}

/* The journal of changes would take a writable mmap() here for the write of another program. */
static long map_shared(const struct ctm_rec_vma *rec, int flags, int fd)
{
	__u64 length = rec->end - rec->start;
	long at = sys_mmap(rec->start, length, rec->prot & ~PROT_WRITE, flags, fd, rec->off);

	return at < 0 ? at : SYS(mprotect, rec->start, length, rec->prot);
}

static void map_read_only(struct restore *r, const struct ctm_rec_vma *rec, int flags)
{
	int fd = files_map_read_only(r, rec->id);

	restore_must(r, mm_map(rec->start, rec->end - rec->start, rec->prot, flags, fd, rec->off),
		     "memory at %llx, file %u", rec->start, rec->id);
	SYS(close, fd);
}

void mm_vma(struct restore *r, const struct ctm_rec_vma *rec)
{
	bool anon = rec->kind == CTM_VMA_ANON || (rec->flags & CTM_VMA_CONTENT);
	int flags = MAP_FIXED_NOREPLACE, fd = -1, segment = -1;

	if (!vma_is_sane(rec) || rec->kind < CTM_VMA_ANON || rec->kind > CTM_VMA_FILE_SHARED ||
	    (r->nareas && rec->start < area_end(&r->areas[r->nareas - 1])))
		restore_fail(r, EBADMSG, "memory at %llx", rec->start);
	if (!(rec->flags & CTM_VMA_COMMON))
		common_release(r, rec->end);
	flags |= rec->kind == CTM_VMA_FILE_SHARED ? MAP_SHARED : MAP_PRIVATE;
	flags |= rec->flags & CTM_VMA_NORESERVE ? MAP_NORESERVE : 0;
	flags |= rec->flags & CTM_VMA_GROWSDOWN ? MAP_GROWSDOWN : 0;
	if (anon)
		flags |= MAP_ANONYMOUS;
	/* MAP_DROPPABLE needs 6.11.  On older kernels the memory is only wiped on fork. */
	if (rec->flags & CTM_VMA_DROPPABLE &&
	    sys_mmap(rec->start, rec->end - rec->start, rec->prot,
		     (flags & ~MAP_PRIVATE) | MAP_DROPPABLE, -1, 0) == (long)rec->start) {
		area_add(r, rec);
		return;
	}
	if (!anon)
		segment = files_segment(r, rec->id);
	if (!anon && segment < 0)
		fd = files_map(r, rec->id);
	if (fd >= 0 && !files_guard(r, rec->id, flags & MAP_SHARED))
		restore_fail(r, EBUSY, "memory at %llx: its home cannot report changes to the mapped file",
			     rec->start);
	/* If the kernel refuses the file, the process can do without its /proc/PID/exe. */
	if (fd >= 0 && r->mm->start_code - rec->start < rec->end - rec->start &&
	    (r->exe_unnamed || has_other_exe(fd)))
		restore_try(r, layout_set(r, fd), "program: memory map");
	if (rec->flags & CTM_VMA_COMMON)
		common_claim(r, rec);
	else if (rec->flags & CTM_VMA_STAGED)
		early_move(r, rec->off, rec->start, rec->end, rec->prot);
	else if (segment >= 0)
		sysv_attach(r, segment, rec);
	else if (rec->huge)
		restore_must(r, sys_mmap(rec->start, rec->end - rec->start, rec->prot,
					 flags | MAP_HUGETLB | rec->huge << MAP_HUGE_SHIFT, -1, 0), NO_HUGE_PAGES);
	else if (fd >= 0 && rec->flags & CTM_VMA_READ_ONLY)
		map_read_only(r, rec, flags);
	else if (fd >= 0 && flags & MAP_SHARED && rec->prot & PROT_WRITE)
		restore_must(r, map_shared(rec, flags, fd), "memory at %llx, file %u", rec->start,
			     rec->id);
	else
		restore_must(r, mm_map(rec->start, rec->end - rec->start, rec->prot, flags, fd,
				       anon ? 0 : rec->off),
			     "memory at %llx, file %u", rec->start, rec->id);
	area_limit_pages(rec);
	if (rec->flags & CTM_VMA_CONTENT && !rec->id && rec->off)
		copy_note(r, rec);
	if (rec->flags & CTM_VMA_GUARD)
		guard_install(r, rec);
	area_add(r, rec);
}

static struct area *area_find(struct restore *r, __u64 addr)
{
	unsigned int low = 0, high = r->nareas;

	while (low < high) {
		unsigned int mid = (low + high) / 2;

		if (addr >= area_end(&r->areas[mid]))
			low = mid + 1;
		else
			high = mid;
	}
	return low < r->nareas && addr >= r->areas[low].start ? &r->areas[low] : NULL;
}

bool mm_is_code(struct restore *r, __u64 start, __u64 len)
{
	const struct area *a = area_find(r, start);

	return a && a->is_private && a->prot == (PROT_READ | PROT_EXEC) && !a->guard &&
	       len <= area_end(a) - start;
}

/* ---- pages ------------------------------------------------------------------ */

/* Check that private areas cover @start to @end, and make them writable. */
void mm_open(struct restore *r, __u64 start, __u64 end)
{
	struct area *a;

	for (; start < end; start = area_end(a)) {
		a = area_find(r, start);
		if (!a || !a->is_private)
			restore_fail(r, EBADMSG, "page at %llx: no memory there", start);
		if ((a->prot & PROT_WRITE) || a->opened)
			continue;
		restore_must(r, mm_make_writable(a->start, area_len(a)),
			     "memory at %llx: open", a->start);
		a->opened = 1;
	}
}

void mm_receive(struct restore *r, __u64 at, __u64 end, bool populate)
{
	/* Populate the range while the data is in transit.  Faults in read() cost a third more. */
	if (populate)
		SYS(madvise, at, end - at, MADV_POPULATE_WRITE);
	while (at < end) {
		long n = SYS(read, r->dev, at, end - at);

		if (n == -EINTR)
			continue;
		if (n == -ECONNABORTED)
			sys_exit(0);
		if (!n)
			n = -EIO;
		restore_must(r, n, "pages at %llx", at);
		at += n;
	}
}

void mm_pages(struct restore *r, const struct ctm_rec_pages *rec)
{
	__u64 at = rec->vaddr, end = at + (__u64)rec->count * CTM_PAGE;

	if (!rec->count || rec->count > CTM_PAGES_MAX || at % CTM_PAGE || end < at)
		restore_fail(r, EBADMSG, "pages at %llx", at);
	if (r->nthreads)		/* otherwise they are common pages */
		mm_open(r, at, end);
	mm_receive(r, at, end, true);
}

/* ---- copies of mapped files ------------------------------------------------- */

#define COPY_PIECE	(16ull << 20)	/* this much memory is needed twice */

static bool is_zero(__u64 page)
{
	const __u64 *word = (const __u64 *)page;

	for (unsigned int i = 0; i < CTM_PAGE / sizeof(*word); i++)
		if (word[i])
			return false;
	return true;
}

/* Write the memory from @at to @end into @fd, whose start is at @base.  Zeros stay holes. */
static void copy_write(struct restore *r, int fd, __u64 base, __u64 at, __u64 end)
{
	while (at < end) {
		__u64 to = at;

		while (to < end && !is_zero(to))
			to += CTM_PAGE;
		if (to == at)
			at += CTM_PAGE;
		else
			at += restore_must(r, SYS(pwrite64, fd, at, to - at, at - base),
					   "memory at %llx", at);
	}
}

/*
 * MADV_DONTNEED would clear anonymous memory, so move the contents into a memfd.  The next member
 * may be copying them meanwhile, and must never see a gap.
 */
static void copy_back(struct restore *r, const struct ctm_rec_vma *rec)
{
	__u64 at, to, filled = rec->start + rec->off;
	int fd = restore_must(r, SYS(memfd_create, "copy", MFD_ALLOW_SEALING | MFD_CLOEXEC),
			      "memory at %llx: memfd", rec->start);

	restore_must(r, SYS(ftruncate, fd, rec->off), "memory at %llx: memfd", rec->start);
	mm_open(r, rec->start, rec->end);
	for (at = rec->start; at < rec->end; at = to) {
		to = at < filled && at + COPY_PIECE < rec->end ? at + COPY_PIECE : rec->end;
		copy_write(r, fd, rec->start, at, to < filled ? to : filled);
		restore_must(r, sys_mmap(at, to - at, rec->prot, MAP_PRIVATE | MAP_FIXED |
					 (rec->flags & CTM_VMA_NORESERVE ? MAP_NORESERVE : 0),
					 fd, at - rec->start), "memory at %llx", at);
	}
	restore_must(r, SYS(fcntl, fd, F_ADD_SEALS,
			    F_SEAL_SEAL | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE),
		     "memory at %llx: seals", rec->start);
	SYS(close, fd);
	area_limit_pages(rec);
}

/* ---- final protection ------------------------------------------------------- */

/*
 * The kernel allocates protection keys in ascending order.  Allocate up to the highest key that
 * the process owns or an area uses, then free the unused ones.  The access rights for each key are
 * in the threads' extended state.
 */
static void pkeys_take(struct restore *r)
{
	unsigned int used = r->mm->pkeys, key, have = 0;
	long got;

	for (unsigned int i = 0; i < r->nareas; i++)
		used |= 1u << r->areas[i].pkey;
	used &= ~1u;
	for (key = 1; key < 16 && used >> key; key++) {
		got = restore_must(r, SYS(pkey_alloc, 0, 0), "memory: protection keys");
		have |= 1u << got;
	}
	if (used & ~have)
		restore_fail(r, EBUSY, "memory: protection keys");
	for (key = 1; key < 16; key++)
		if (have & ~used & 1u << key)
			SYS(pkey_free, key);
}

static void area_close(struct restore *r, const struct area *a)
{
	long ret = 0;

	for (unsigned int i = 0; i < LATE_ADVICES; i++)
		if (a->advice >> i & 1)
			restore_must(r, SYS(madvise, a->start, area_len(a), late_advice[i].advice),
				     "memory at %llx: madvise %d", a->start, late_advice[i].advice);
	if (a->huge)
		SYS(madvise, a->start, area_len(a), MADV_HUGEPAGE);
	if (a->mergeable)
		SYS(madvise, a->start, area_len(a), MADV_MERGEABLE);
	if (a->pkey)
		ret = SYS(pkey_mprotect, a->start, area_len(a), a->prot, a->pkey);
	else if (a->opened)
		ret = SYS(mprotect, a->start, area_len(a), a->prot);
	restore_must(r, ret, "memory at %llx: protection", a->start);
	if (!a->locked)
		return;
	ret = SYS(mlock2, a->start, area_len(a), a->onfault ? MLOCK_ONFAULT : 0);
	/* Pages beyond the end of a file fail like this. The second call checks the limit. */
	if (ret == -ENOMEM && !a->onfault && !SYS(mlock2, a->start, area_len(a), MLOCK_ONFAULT)) {
		SYS(mlock2, a->start, area_len(a), 0);
		return;
	}
	/* Inaccessible memory cannot be populated, but mlock2() still marks it as locked. */
	if (ret != -ENOMEM || (!a->guard && a->prot & PROT_READ))
		restore_must(r, ret, "memory at %llx: mlock", a->start);
}

void mm_finish(struct restore *r)
{
	common_release(r, TASK_TOP);
	early_release(r);
	task_dump_filter(r, r->mm->modes >> CTM_MM_DUMP_SHIFT);
	for (const struct file_copy *c = r->copies; c; c = c->next)
		copy_back(r, &c->rec);
	pkeys_take(r);
	for (unsigned int i = 0; i < r->nareas; i++)
		area_close(r, &r->areas[i]);
}
