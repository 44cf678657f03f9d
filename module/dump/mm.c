// SPDX-License-Identifier: GPL-2.0
/*
 * The address space: its VMAs (called areas here) and the fields of prctl(PR_SET_MM_MAP).
 *
 * The VMAs are copied into an array under mmap_lock, and everything else uses that copy. The layout
 * cannot change while the process is frozen, and no lock is held while records are sent.
 */
#include <linux/fs.h>
#include <linux/hugetlb.h>
#include <linux/magic.h>
#include <linux/membarrier.h>
#include <linux/mm.h>
#include <linux/mman.h>
#include <linux/pkeys.h>
#include <linux/rmap.h>
#include <linux/sched/mm.h>
#include <linux/slab.h>
#include <linux/sort.h>
#include <asm/mmu_context.h>
#include <asm/vdso.h>

#include "base/strerror.h"
#include "compat/compat.h"
#include "dump/internal.h"
#include "process/deadline.h"

#define AREAS_MAX	(1u << 20)

/* ---- listing the areas ---- */

static const char *special_name(struct vm_area_struct *vma)
{
	return vma->vm_ops && vma->vm_ops->name ? vma->vm_ops->name(vma) : NULL;
}

static u32 prot_of(unsigned long f)
{
	return (f & VM_READ ? PROT_READ : 0) | (f & VM_WRITE ? PROT_WRITE : 0) |
	       (f & VM_EXEC ? PROT_EXEC : 0);
}

static u32 flags_of(unsigned long f)
{
	static const struct { unsigned long vm; u32 ctm; } map[] = {
		{ VM_GROWSDOWN, CTM_VMA_GROWSDOWN }, { VM_NORESERVE, CTM_VMA_NORESERVE },
		{ VM_LOCKED, CTM_VMA_LOCKED }, { VM_LOCKONFAULT, CTM_VMA_LOCKONFAULT },
		{ VM_HUGEPAGE, CTM_VMA_HUGEPAGE }, { VM_NOHUGEPAGE, CTM_VMA_NOHUGEPAGE },
		{ VM_DONTDUMP, CTM_VMA_DONTDUMP }, { VM_DONTCOPY, CTM_VMA_DONTFORK },
		{ VM_WIPEONFORK, CTM_VMA_WIPEONFORK }, { VM_MERGEABLE, CTM_VMA_MERGEABLE },
		{ VM_SEQ_READ, CTM_VMA_SEQ_READ }, { VM_RAND_READ, CTM_VMA_RAND_READ },
	};
	unsigned int i;
	u32 ret = 0;

	for (i = 0; i < ARRAY_SIZE(map); i++)
		if (f & map[i].vm)
			ret |= map[i].ctm;
	return ret;
}

static void classify_special(struct ctm_area *a, struct vm_area_struct *vma, const char *name)
{
	if (!strcmp(name, "[vdso]"))
		a->vdso = true;
	else if (!strncmp(name, "[vvar", 5))
		a->vvar = true;
	else
		a->refused = "a special kernel mapping";
}

static void classify_file_area(struct ctm_area *a, struct vm_area_struct *vma)
{
	struct inode *inode = file_inode(vma->vm_file);

	/* A private MAP_HUGETLB mapping has a backing file, but that file stays empty. */
	if (is_vm_hugetlb_page(vma) && !(vma->vm_flags & VM_MAYSHARE) &&
	    ctm_is_anon_shmem(vma->vm_file)) {
		a->kind = CTM_VMA_ANON;
		a->huge = ctm_huge_shift(vma->vm_file);
		return;
	}
	a->file = get_file(vma->vm_file);
	a->off = (u64)vma->vm_pgoff << PAGE_SHIFT;
	if (!strcmp(inode->i_sb->s_type->name, "aio")) {
		a->refused = "asynchronous I/O (io_setup)";
		return;
	}
	if (!S_ISREG(inode->i_mode)) {
		a->refused = "memory of a device";
		return;
	}
	a->kind = vma->vm_flags & VM_MAYSHARE ? CTM_VMA_FILE_SHARED : CTM_VMA_FILE_PRIVATE;
}

static const char *check_vma_flags(struct vm_area_struct *vma)
{
	unsigned long f = vma->vm_flags;

	if (is_vm_hugetlb_page(vma) && !ctm_is_shmem(vma->vm_file))
		return "a file of huge pages";
	if (f & (VM_PFNMAP | VM_MIXEDMAP | VM_IO))
		return "memory of a device";
	if (f & (VM_UFFD_MISSING | VM_UFFD_WP | VM_UFFD_MINOR))
		return "memory under userfaultfd";
	if (f & VM_SHADOW_STACK)
		return "a shadow stack";
	if (f & VM_SEALED)
		return "sealed memory (mseal)";
	return NULL;
}

static void fill_area(struct ctm_area *a, struct vm_area_struct *vma)
{
	const char *name = special_name(vma);

	memset(a, 0, sizeof(*a));
	a->start = vma->vm_start;
	a->end = vma->vm_end;
	a->vm_flags = vma->vm_flags;
	a->prot = prot_of(vma->vm_flags);
	a->flags = flags_of(vma->vm_flags);
	a->pkey = vma_pkey(vma);
#ifdef CONFIG_X86_INTEL_MEMORY_PROTECTION_KEYS
	if (a->pkey == vma->vm_mm->context.execute_only_pkey)
		a->pkey = 0;		/* PROT_EXEC brings that key back */
#endif
	a->has_anon = vma->anon_vma;
	if (vma->vm_file && !vma_is_anonymous(vma))
		a->origin = file_inode(vma->vm_file);
	else if (vma->anon_vma)
		a->origin = vma->anon_vma->root;
	if (vma->vm_flags & VM_DROPPABLE)
		a->flags |= CTM_VMA_DROPPABLE | CTM_VMA_WIPEONFORK | CTM_VMA_DONTDUMP;
	/* Only a named VMA without a file is a special mapping; shmem VMAs may have names too. */
	if (name && !vma->vm_file) {
		classify_special(a, vma, name);
		return;
	}
	a->refused = check_vma_flags(vma);
	if (a->refused)
		a->file = vma->vm_file ? get_file(vma->vm_file) : NULL;
	else if (vma_is_anonymous(vma))		/* includes private mappings of /dev/zero */
		a->kind = CTM_VMA_ANON;
	else if (vma->vm_file)
		classify_file_area(a, vma);
	else
		a->refused = "memory of an unknown kind";
}

static int areas_read(struct ctm_areas *as)
{
	struct vm_area_struct *vma;
	VMA_ITERATOR(vmi, as->mm, 0);
	int err = ctm_mmap_lock(as->mm);

	if (err)
		return err;
	for_each_vma(vmi, vma) {
		if (as->n == as->room) {
			err = -ENOBUFS;
			break;
		}
		fill_area(&as->a[as->n++], vma);
	}
	mmap_read_unlock(as->mm);
	return err;
}

static void areas_clear(struct ctm_areas *as)
{
	while (as->n)
		if (as->a[--as->n].file)
			fput(as->a[as->n].file);
	kvfree(as->a);
	as->a = NULL;
}

int ctm_areas_get(struct ctm_areas *as, struct task_struct *t)
{
	int err;

	memset(as, 0, sizeof(*as));
	as->mm = get_task_mm(t);
	if (!as->mm)
		return -ESRCH;
	do {
		areas_clear(as);
		as->room = READ_ONCE(as->mm->map_count) + 64;
		if (as->room > AREAS_MAX) {
			err = -E2BIG;
			break;
		}
		as->a = kvcalloc(as->room, sizeof(*as->a), GFP_KERNEL_ACCOUNT);
		err = as->a ? areas_read(as) : -ENOMEM;
	} while (err == -ENOBUFS);
	if (err)
		ctm_areas_put(as);
	return err;
}

void ctm_areas_put(struct ctm_areas *as)
{
	areas_clear(as);
	if (as->mm)
		mmput_async(as->mm);	/* the last reference would write mapped files back */
	as->mm = NULL;
}

void ctm_areas_fork(struct ctm_areas *as)
{
	unsigned int i, n = 0;

	for (i = 0; i < as->n; i++) {
		struct ctm_area *a = &as->a[i];

		if (a->flags & CTM_VMA_DONTFORK && !a->vdso && !a->vvar) {
			if (a->file)
				fput(a->file);
			continue;
		}
		a->flags &= ~(CTM_VMA_LOCKED | CTM_VMA_LOCKONFAULT);
		as->a[n++] = *a;
	}
	as->n = n;
}

/* ---- finding a free address range (the hole) for the restorer ---- */

#define HOLE_ALIGN	(2ull << 20)
#define HOLE_PASSES	64	/* members can interleave their areas so that a pass gains one */
#define HOLE_GUARD	(1ull << 20)	/* gap on each side of the hole */

/* Return the first address from @at on where the hole does not overlap the keeper. */
static u64 skip_keeper(u64 at, u64 len)
{
	if (at < CTM_KEEPER_BASE + CTM_KEEPER_BYTES + HOLE_GUARD &&
	    at + len + HOLE_GUARD > CTM_KEEPER_BASE)
		at = ALIGN(CTM_KEEPER_BASE + CTM_KEEPER_BYTES + HOLE_GUARD, HOLE_ALIGN);
	return at;
}

/* Return the first address from @at on where the hole does not overlap an area of @as. */
static u64 skip_areas(const struct ctm_areas *as, u64 at, u64 len)
{
	unsigned int i;

	for (i = 0; i < as->n; i++)
		if (as->a[i].start < at + len + HOLE_GUARD && at < as->a[i].end + HOLE_GUARD)
			at = ALIGN(as->a[i].end + HOLE_GUARD, HOLE_ALIGN);
	cond_resched();
	return at;
}

int ctm_tgroups_hole(const struct ctm_tgroups *tree, u64 len, u64 *hole)
{
	u64 at = ALIGN(CTM_HOLE_BOTTOM, HOLE_ALIGN), before;
	unsigned int passes = 0;
	struct ctm_tgroup *m;

	len = ALIGN(len, PAGE_SIZE);
	do {
		if (++passes > HOLE_PASSES)
			return -ENOMEM;
		before = at;
		at = skip_keeper(at, len);
		ctm_each_tgroup(m, tree)
			at = skip_areas(&m->areas, at, len);
	} while (at != before && at < CTM_HOLE_TOP);
	*hole = at;
	return at + len + HOLE_GUARD <= CTM_HOLE_TOP ? 0 : -ENOMEM;
}

bool ctm_areas_free(const struct ctm_areas *as, u64 start, u64 len)
{
	unsigned int i;

	for (i = 0; i < as->n; i++)
		if (as->a[i].start < start + len && start < as->a[i].end)
			return false;
	return true;
}

/* ---- migration blockers ---- */

static void refuse_area(struct ctm_explain_ctx *x, const struct ctm_area *a, const char *what,
			char *buf)
{
	char *path = a->file ? ctm_path(file_user_path(a->file), buf) : NULL;

	if (IS_ERR_OR_NULL(path))
		ctm_stop(x, "%s at %llx: cannot move", what, a->start);
	else
		ctm_stop(x, "%s (%s): cannot move", what, path);
}

/* Can the view serve the mapping? classify.c has the last word. */
static bool stays_home(const struct ctm_explain_ctx *x, const struct ctm_area *a)
{
	return !x->fork && ctm_homefs(x->p, x->fork, x->checkpoint) &&
	       (x->at_home || ctm_in_view(a->file));
}

static void explain_areas(struct ctm_explain_ctx *x, const struct ctm_areas *as, char *buf)
{
	const struct file *told = NULL;
	unsigned int i;

	for (i = 0; i < as->n; i++) {
		const struct ctm_area *a = &as->a[i];

		if (a->file && a->file == told)
			continue;
		if (a->refused)
			refuse_area(x, a, a->refused, buf);
		else if (x->fork && a->kind == CTM_VMA_FILE_SHARED && ctm_is_shmem(a->file))
			refuse_area(x, a,
				    "shared memory, which a child on another node cannot share",
				    buf);
		else if (a->kind == CTM_VMA_FILE_SHARED && a->vm_flags & VM_MAYWRITE &&
			 !ctm_is_shmem(a->file) &&
			 !ctm_removed_goes(a->file, x->at_home, x->fork) &&
			 !x->checkpoint && !ctm_fs_shared(file_user_path(a->file)->dentry->d_sb) &&
			 !stays_home(x, a))
			refuse_area(x, a, "a shared writable mapping", buf);
		else
			continue;
		told = a->file;
	}
}

/* Allocated protection keys, except key 0 and the execute-only key, which mprotect() allocates. */
static u32 pkeys_of(const struct mm_struct *mm)
{
	u32 keys = 0;

#ifdef CONFIG_X86_INTEL_MEMORY_PROTECTION_KEYS
	keys = mm->context.pkey_allocation_map & ~1u;
	if (mm->context.execute_only_pkey > 0)
		keys &= ~(1u << mm->context.execute_only_pkey);
#endif
	return keys;
}

static void explain_context(struct ctm_explain_ctx *x, struct mm_struct *mm)
{
#ifdef CONFIG_MODIFY_LDT_SYSCALL
	if (READ_ONCE(mm->context.ldt))
		ctm_stop(x, "has custom x86 segments (modify_ldt): cannot move");
#endif
#ifdef CONFIG_ADDRESS_MASKING
	if (mm->context.lam_cr3_mask)
		ctm_stop(x, "uses linear address masking: cannot move");
#endif
	if (!mm->context.vdso)
		ctm_note(x, "note", "it has no vDSO");
}

void ctm_explain_mm(struct ctm_explain_ctx *x)
{
	struct ctm_areas as;
	char *buf = kvmalloc(CTM_PATH_MAX, GFP_KERNEL);
	int err = buf ? ctm_areas_get(&as, x->leader) : -ENOMEM;

	if (!err && x->fork)
		ctm_areas_fork(&as);
	if (err) {
		kvfree(buf);
		ctm_stop(x, err == -ESRCH ? "it is exiting" : err == -ETIMEDOUT ?
			 "its memory map stays locked: a thread waits for a file system" :
			 "its memory map cannot be read: %s", ctm_error_string(err));
		return;
	}
	explain_areas(x, &as, buf);
	explain_context(x, as.mm);
	ctm_areas_put(&as);
	kvfree(buf);
}

/* ---- records ---- */

static void range_of(const struct ctm_areas *as, bool vdso, u64 *start, u64 *len)
{
	unsigned int i;

	for (i = 0; i < as->n; i++) {
		if (!(vdso ? as->a[i].vdso : as->a[i].vvar))
			continue;
		if (!*len)
			*start = as->a[i].start;
		*len = as->a[i].end - *start;
	}
}

static u32 auxv_words(const struct mm_struct *mm)
{
	u32 n = 0;

	while (n + 2 <= min_t(u32, ARRAY_SIZE(mm->saved_auxv), CTM_AUXV_MAX)) {
		n += 2;
		if (!mm->saved_auxv[n - 2])	/* AT_NULL */
			break;
	}
	return n;
}

static u16 barriers_of(const struct mm_struct *mm)
{
	u16 ret = 0;

#ifdef CONFIG_MEMBARRIER
	static const struct { int state; u16 command; } map[] = {
		{ MEMBARRIER_STATE_GLOBAL_EXPEDITED, MEMBARRIER_CMD_REGISTER_GLOBAL_EXPEDITED },
		{ MEMBARRIER_STATE_PRIVATE_EXPEDITED, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED },
		{ MEMBARRIER_STATE_PRIVATE_EXPEDITED_SYNC_CORE,
		  MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED_SYNC_CORE },
		{ MEMBARRIER_STATE_PRIVATE_EXPEDITED_RSEQ,
		  MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED_RSEQ },
	};
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(map); i++)
		if (atomic_read(&mm->membarrier_state) & map[i].state)
			ret |= map[i].command;
#endif
	return ret;
}

static u16 dump_filter(struct mm_struct *mm)
{
	u16 ret = 0;
	int i;

	BUILD_BUG_ON(MMF_DUMP_FILTER_BITS != CTM_MM_DUMP_BITS);
	for (i = 0; i < MMF_DUMP_FILTER_BITS; i++)
		if (ctm_mm_flag(MMF_DUMP_FILTER_SHIFT + i, mm))
			ret |= 1u << (CTM_MM_DUMP_SHIFT + i);
	return ret;
}

/* As in fork(2), a child inherits MDWE (unless NO_INHERIT is set) but not mlockall(). */
static u16 modes_of(const struct ctm_dump *c, struct mm_struct *mm)
{
	u16 mdwe = ctm_mm_mdwe(mm), ret = dump_filter(mm);

	if (c->fork)
		return mdwe & CTM_MM_NO_INHERIT ? ret : ret | mdwe;
	ret |= mdwe;
	if (mm->def_flags & VM_LOCKED)
		ret |= CTM_MM_LOCK;
	if (mm->def_flags & VM_LOCKONFAULT)
		ret |= CTM_MM_LOCK_ONFAULT;
	return ret;
}

int ctm_dump_mm(struct ctm_dump *c)
{
	struct ctm_rec_mm *r = c->buf + sizeof(struct ctm_rec);
	const struct ctm_areas *as = &ctm_present(c)->areas;
	struct mm_struct *mm = as->mm;
	u32 i;

	memset(r, 0, sizeof(*r));
	spin_lock(&mm->arg_lock);
	r->start_code = mm->start_code;
	r->end_code = mm->end_code;
	r->start_data = mm->start_data;
	r->end_data = mm->end_data;
	r->start_brk = mm->start_brk;
	r->brk = mm->brk;
	r->start_stack = mm->start_stack;
	r->arg_start = mm->arg_start;
	r->arg_end = mm->arg_end;
	r->env_start = mm->env_start;
	r->env_end = mm->env_end;
	spin_unlock(&mm->arg_lock);
	r->thp_disable = ctm_mm_thp_disabled(mm);
	r->pkeys = pkeys_of(mm);
	r->barriers = barriers_of(mm);
	r->modes = modes_of(c, mm);
	range_of(as, true, &r->vdso, &r->vdso_len);
	range_of(as, false, &r->vvar, &r->vvar_len);
	r->nauxv = auxv_words(mm);
	for (i = 0; i < r->nauxv; i++)
		r->auxv[i] = mm->saved_auxv[i];
	return ctm_put_buf(c, CTM_REC_MM, struct_size(r, auxv, r->nauxv));
}

static bool are_parts(const struct ctm_area *a, const struct ctm_area *b)
{
	return a->kind == CTM_VMA_ANON && a->end == b->start && a->origin && a->origin == b->origin;
}

static bool joins_neighbours(const struct ctm_areas *as, const struct ctm_area *a)
{
	return a > as->a && a + 1 < as->a + as->n && !(a->prot & PROT_WRITE) &&
	       a->vm_flags & (VM_ACCOUNT | VM_NORESERVE) && are_parts(a - 1, a) &&
	       are_parts(a, a + 1);
}

static int put_piece(struct ctm_dump *c, const struct ctm_area *a, u64 start, u64 end, u32 flags)
{
	struct ctm_rec_vma r = {
		.start = start, .end = end, .kind = a->kind, .prot = a->prot,
		.flags = a->flags | flags, .id = a->id, .pkey = a->pkey, .huge = a->huge,
		.off = a->id ? a->off + (start - a->start) : 0,
	};

	if (joins_neighbours(&ctm_present(c)->areas, a))
		r.flags |= CTM_VMA_JOINS;
	if (a->flags & CTM_VMA_STAGED)
		r.off = a->window;
	if (a->unchanged && !(r.flags & (CTM_VMA_COMMON | CTM_VMA_GUARD)))
		r.off = clamp(ctm_area_content_end(a), start, end) - start;
	return start < end ? ctm_put(c, CTM_REC_VMA, &r, sizeof(r)) : 0;
}

/* Write a record for each guard region and each piece in between. The kernel merges them again. */
static int put_area(struct ctm_dump *c, const struct ctm_area *a)
{
	struct mm_struct *mm = ctm_present(c)->areas.mm;
	u64 at = a->start, guard, len;
	int err;

	if (!(a->vm_flags & VM_MAYBE_GUARD))
		return put_piece(c, a, a->start, a->end, 0);
	do {
		guard = at;
		err = ctm_next_guard(mm, &guard, a->end, &len);
		if (err)
			return ctm_fail(c, err, "its memory map stays locked");
		err = put_piece(c, a, at, guard, 0);
		if (!err)
			err = put_piece(c, a, guard, guard + len, CTM_VMA_GUARD);
		at = guard + len;
	} while (!err && at < a->end);
	return err;
}

int ctm_dump_vmas(struct ctm_dump *c)
{
	const struct ctm_areas *as = &ctm_present(c)->areas;
	unsigned int i;
	int err = 0;

	for (i = 0; !err && i < as->n; i++)
		if (!as->a[i].vdso && !as->a[i].vvar)
			err = put_area(c, &as->a[i]);
	return err;
}
