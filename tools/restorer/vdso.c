/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores the vDSO.
 *
 * On the same kernel build, the restorer's own vDSO and vvar areas move to the recorded addresses.
 * On another build they move to a free range, and a proxy (vdso_proxy.h) takes the place of the
 * recorded ones.  To later dumps, the proxy is ordinary memory.
 */
#include "restore.h"
#include "vdso_proxy.h"
#include <asm/errno.h>
#include <linux/auxvec.h>

#define BELOW_HOLE	(512u << 10)	/* the dump leaves a gap on each side of the hole */

/* The addresses that this kernel's areas take together, relative to the start of its vDSO. */
struct extent {
	__u64 below, above;
};

static struct extent own_extent(const struct restore *r)
{
	struct extent e = { 0 };

	for (const struct special *s = r->special; s < r->special + r->nspecial; s++) {
		__s64 end = s->off + (s->end - s->start);

		if (-s->off > (__s64)e.below)
			e.below = -s->off;
		if (end > (__s64)e.above)
			e.above = end;
	}
	return e;
}

static struct special *own_vdso(struct restore *r)
{
	for (struct special *s = r->special; s < r->special + r->nspecial; s++)
		if (s->vdso)
			return s;
	restore_fail(r, EXDEV, "vDSO: this kernel has none (boot it without vdso=0)");
}

static bool own_id_is(struct restore *r, const __u8 *id)
{
	const struct special *own = own_vdso(r);

	return vdso_has_id((const void *)own->start, own->end - own->start, id);
}

/* Reserve room for this kernel's areas at or near @vdso, and move them there. */
static void own_move(struct restore *r, __u64 vdso, int fixed)
{
	struct extent e = own_extent(r);

	vdso = e.below + restore_must(r, sys_mmap(vdso - e.below, e.below + e.above, PROT_NONE,
						  MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | fixed,
						  -1, 0), "vDSO: place at %llx", vdso);
	for (struct special *s = r->special; s < r->special + r->nspecial; s++) {
		__u64 len = s->end - s->start, to = vdso + s->off;

		restore_must(r, SYS(mremap, s->start, len, len, MREMAP_MAYMOVE | MREMAP_FIXED, to),
			     "vDSO: mremap to %llx", to);
		s->start = to;
		s->end = to + len;
	}
}

/*
 * Find the proxy of an earlier move, at the address that the program got at its start.  If the
 * program has moved its vDSO since, the old proxy just leads to a new one.
 */
static struct vdso_proxy *proxy_find(struct restore *r)
{
	const struct ctm_rec_mm *mm = r->mm;

	for (unsigned int i = 0; i + 1 < mm->nauxv; i += 2) {
		__u64 at = mm->auxv[i + 1] - PROXY_PAGE;
		struct vdso_proxy *p = (void *)at;

		if (mm->auxv[i] == AT_SYSINFO_EHDR && !(at % PROXY_PAGE) &&
		    mm_is_code(r, at, PROXY_PAGE) && p->magic == PROXY_MAGIC && p->real == mm->vdso)
			return p;
	}
	return NULL;
}

static void proxy_protect(struct restore *r, __u64 start, __u64 len, int prot)
{
	restore_must(r, SYS(mprotect, start, len, PROT_READ | prot), "vDSO: proxy at %llx", start);
}

/* The proxy also covers the old vvar area, so that there is room if its build comes back. */
static struct vdso_proxy *proxy_create(struct restore *r)
{
	const struct ctm_rec_mm *mm = r->mm;
	bool adjacent = mm->vvar && mm->vvar + mm->vvar_len == mm->vdso;
	__u64 start = adjacent ? mm->vvar : mm->vdso - PROXY_PAGE;
	__u64 len = mm->vdso + mm->vdso_len - start;
	struct vdso_proxy *p = (void *)(mm->vdso - PROXY_PAGE);
	char why[PROXY_WHY];

	if (!r->platform || r->platform->vdso_len != mm->vdso_len)
		restore_fail(r, EXDEV, "vDSO: the image is from another kernel build and lacks its vDSO");
	restore_must(r, sys_mmap(start, len, PROT_READ | PROT_WRITE,
				 MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0),
		     "vDSO: proxy at %llx", start);
	memcpy((void *)mm->vdso, r->platform->vdso, mm->vdso_len);
	if (!proxy_make(p, mm->vdso_len, r->head.vdso_id, why))
		restore_fail(r, EXDEV, "on another kernel build: %s", why);
	proxy_protect(r, start, len, PROT_EXEC);
	return p;
}

/* Replace the proxy by the real vDSO if it is a copy of this kernel's. */
static bool proxy_remove(struct restore *r, const struct vdso_proxy *p)
{
	__u64 vdso = (__u64)p + PROXY_PAGE;
	struct extent e = own_extent(r);

	if (p->stubs_used || !own_id_is(r, p->id) || !mm_is_code(r, vdso - e.below, e.below + e.above))
		return false;
	own_move(r, vdso, MAP_FIXED);
	return true;
}

/* A main thread that has exited is to repeat a system call, at an instruction in the old vDSO. */
static void exited_leader_move(struct restore *r)
{
	const struct special *own = own_vdso(r);
	struct ctm_regs *regs = threads_main_regs(r);

	if (regs->ip - r->mm->vdso >= r->mm->vdso_len)
		return;
	for (__u64 at = own->start; regs->orig_ax == __NR_exit && at + 2 < own->end; at++) {
		if (!memcmp((const void *)at, "\x0f\x05", 2)) {
			regs->ip = at + 2;
			return;
		}
	}
	restore_fail(r, EXDEV, "vDSO: a thread is running the code of another kernel build");
}

static void vdso_replace(struct restore *r)
{
	struct vdso_proxy *p = proxy_find(r);
	const struct special *own = own_vdso(r);
	char why[PROXY_WHY];

	if (r->platform && r->platform->flags & CTM_PLATFORM_IN_VDSO)
		restore_fail(r, EXDEV, "on another kernel build: a stop or a signal handler has interrupted a call of the vDSO");
	if (!p || !proxy_remove(r, p)) {
		p = p ?: proxy_create(r);
		own_move(r, r->land.hole - BELOW_HOLE, 0);
		proxy_protect(r, (__u64)p, PROXY_PAGE, PROT_WRITE);
		if (!proxy_aim(p, (const void *)own->start, own->end - own->start, why))
			restore_fail(r, EXDEV, "on another kernel build: %s", why);
		proxy_protect(r, (__u64)p, PROXY_PAGE, PROT_EXEC);
	}
	exited_leader_move(r);
}

void vdso_place(struct restore *r)
{
	if (!r->mm->vdso)
		return;
	if (own_id_is(r, r->head.vdso_id))
		own_move(r, r->mm->vdso, MAP_FIXED_NOREPLACE);
	else
		vdso_replace(r);
}
