// SPDX-License-Identifier: GPL-2.0
/*
 * Test that ctm_image_check() accepts valid images and rejects all others.
 *
 * Each case takes a valid image and corrupts one thing.
 */
#include "../lib/ktap.h"
#include "random.h"
#include "sample.h"

static struct sample good, s;

static void fresh(void)
{
	sample_build(&good);
	s = good;
}

static void fresh_tree(void)
{
	sample_tree(&good);
	s = good;
}

/* Check that @sm is rejected. @what names the case in the diagnostics. */
static void refused(const struct sample *sm, const char *what)
{
	const char *why = "(nothing)";
	int err = sample_check(sm->bytes, sm->len, &why);

	if (!CHECK(err == -EBADMSG))
		ktap_note("%s: %d, %s", what, err, why);
}

static void passes(const struct sample *sm, const char *what)
{
	const char *why = "(nothing)";
	int err = sample_check(sm->bytes, sm->len, &why);

	if (!CHECK(err == 0))
		ktap_note("%s: %d, %s", what, err, why);
}

static void right_image(void)
{
	fresh();
	passes(&s, "the sample");
	fresh_tree();
	passes(&s, "the sample of a tree");
}

/* Set a field of a record to an invalid value. */
#define SET(type, rec, skip, expr, val) do {						\
	type *p_;									\
	s = good;									\
	p_ = (void *)(sample_find(&s, rec, skip) + 1);					\
	p_->expr = (val);								\
	refused(&s, #type "." #expr " = " #val);					\
} while (0)

#define OK(type, rec, skip, expr, val) do {						\
	type *p_;									\
	s = good;									\
	p_ = (void *)(sample_find(&s, rec, skip) + 1);					\
	p_->expr = (val);								\
	passes(&s, #type "." #expr " = " #val);						\
} while (0)

static void head(void)
{
	fresh();
#define H(expr, val) SET(struct ctm_rec_head, CTM_REC_HEAD, 0, expr, val)
	H(magic, 0);
	H(version, 1);
	H(version, CTM_IMAGE_VERSION + 1);
	H(flags, 1u << 30);
	H(gpid, 0);
	H(leader, 0);
	H(leader, 1);
	H(leader, 3);		/* differs from the first thread */
	H(leader, 5 << 20);
	H(threads, 0);
	H(threads, 1);
	H(threads, 3);
	H(threads, CTM_THREADS_MAX + 1);
	H(uid, 0);
	H(mono_ns, -1);
	H(boot_ns, 1ll << 62);
	H(hole, 0);
	H(hole, CTM_HOLE_BOTTOM + 1);
	H(hole, CTM_HOLE_TOP);
	H(hole, CTM_HOLE_TOP - CTM_HOLE_BYTES);
	H(hole, CTM_KEEPER_BASE);
	H(hole, CTM_KEEPER_BASE - CTM_HOLE_BYTES);
	H(hole, CTM_KEEPER_BASE + CTM_KEEPER_BYTES - 4096);
	H(hole, -4096ull);
	H(hole_len, CTM_HOLE_BYTES);
	H(hole_len, 0);
	H(hole_len, CTM_HOLE_BYTES + CTM_HOLE_PER_THREAD);	/* one thread short */
	H(hole_len, CTM_HOLE_BYTES + (CTM_THREADS_MAX + 1ull) * CTM_HOLE_PER_THREAD);
	H(hole_len, -4096ull);
	H(xfeatures, 1);
	H(xfeatures, 0);
	H(xstate_size, 0);
	H(xstate_size, 575);
	H(xstate_size, 840);
	H(xstate_size, 65537);
	H(xstate_size, 0xffffffff);
}

static void process(void)
{
	fresh();
#define C(expr, val) SET(struct ctm_rec_creds, CTM_REC_CREDS, 0, expr, val)
	C(ngroups, 1);
	C(ngroups, 3);
	C(ngroups, 0x40000002);
	C(ngroups, 0xffffffff);
	C(ruid, 1001);
	C(euid, -1);
	C(fsgid, -1);
	C(groups[1], -1);
	C(cap_effective, 1);
	C(cap_ambient, 1);
	C(securebits, 0x1000);
	C(no_new_privs, 2);
#define T(expr, val) SET(struct ctm_rec_task, CTM_REC_TASK, 0, expr, val)
	T(cwd_len, 0);
	T(cwd_len, 4);
	T(cwd_len, 6);
	T(cwd_len, 0xffffffff);
	T(exe_len, 0xfffffffb);
	T(exe_len, 4096);
	T(paths[0], 'x');
	T(paths[3], 0);
	T(paths[5], 'x');
	T(umask, 01000);
	T(personality, 0x10000);
	T(oom_score_adj, -1001);
	T(oom_score_adj, 1001);
	T(dumpable, 3);
	T(child_subreaper, 2);
	T(ptracer, 3);
	T(no_terminal, 2);
	T(stopped, 9);
	T(stopped, 23);
	T(pgid, -1);
	T(report, CTM_REPORT_SEEN);	/* but it is not stopped */
	T(report, 3);
	SET(struct ctm_rec_rlimits, CTM_REC_RLIMITS, 0, lim[15].cur, 1);
#define M(expr, val) SET(struct ctm_rec_mm, CTM_REC_MM, 0, expr, val)
	M(nauxv, 5);
	M(nauxv, 2);
	M(nauxv, 0x20000004);
	M(nauxv, CTM_AUXV_MAX + 2);
	M(start_code, 0x800000);
	M(end_data, 0x7fffffffffffull);
	M(brk, 0x6fffff);
	M(env_end, -1ull);
	M(start_stack, 0x7ffffffff000ull);
	M(thp_disable, 4);
	M(barriers, 1);			/* not a registration command */
	M(modes, 1 << 13);
	M(pkeys, 1);
	M(pkeys, 0x10000);
	SET(struct ctm_rec_platform, CTM_REC_PLATFORM, 0, flags, 4);
	SET(struct ctm_rec_platform, CTM_REC_PLATFORM, 0, vdso_len, CTM_PAGE);
	SET(struct ctm_rec_platform, CTM_REC_PLATFORM, 0, xstate[2].offset, 512);
	SET(struct ctm_rec_platform, CTM_REC_PLATFORM, 0, xstate[2].size, 0xffff);
	M(vdso, 0);
	M(vdso, 0x7ffff7fc5800ull);
	M(vdso, 0x7ffffffff000ull);
	M(vdso, -4096ull);
	M(vdso, 0x100000000000ull);	/* the hole */
	M(vdso_len, 0);
	M(vdso_len, 1 << 30);
	M(vdso_len, -4096ull);
	M(vvar, 0x7ffff7fc2000ull);	/* overlaps the vDSO */
	M(vdso, 0x7ffff0000000ull);	/* overlaps a VMA */
	SET(struct ctm_rec_sighand, CTM_REC_SIGHAND, 0, act[8].handler, 1);
	SET(struct ctm_rec_sighand, CTM_REC_SIGHAND, 0, act[18].handler, 0x400000);
	SET(struct ctm_rec_sighand, CTM_REC_SIGHAND, 0, act[3].handler, -1ull);
	SET(struct ctm_rec_sighand, CTM_REC_SIGHAND, 0, act[63].restorer, 1ull << 47);
	SET(struct ctm_rec_sighand, CTM_REC_SIGHAND, 0, act[3].flags, 1ull << 32);
	SET(struct ctm_rec_itimers, CTM_REC_ITIMERS, 0, it[2].value, 1ull << 62);
}

static void files(void)
{
	fresh();
#define F(skip, expr, val) SET(struct ctm_rec_file, CTM_REC_FILE, skip, expr, val)
	F(0, id, 0);
	F(0, id, 2);
	F(1, id, 1);
	F(1, id, 3);
	F(10, u[4], CTM_SOCKET_SAVED);
	F(10, u[4], CTM_SOCKET_AWAITS_ROOM << 1);
	F(10, u[1], 1ull << 31);
	F(10, u[1], 1ull << 63);
	F(10, ino, CTM_TID_MAX + 1);
	F(10, isize, CTM_TID_MAX + 1);
	F(8, u[4], 21);		/* not a whole huge page */
	F(10, u[2], 1ull << 62);
	F(11, id, 0xffffffff);
	F(0, kind, 0);
	F(0, kind, CTM_FILE_SOCKET + 1);
	F(0, oflags, 0100);		/* O_CREAT */
	F(0, oflags, 01000);		/* O_TRUNC */
	F(0, oflags, 020200000);	/* O_TMPFILE */
	F(0, pos, 1ull << 63);
	F(0, size, 1ull << 62);
	F(0, sig, -1);
	F(0, sig, 65);
	F(0, mode, 0x10000);
	F(0, path_len, 12);
	F(0, path_len, 14);
	F(0, path_len, 0xffffffff);
	F(0, path[0], 'e');
	F(0, path[12], 0);
	F(0, u[0], 3);
	F(0, kind, CTM_FILE_HOME);	/* with a path */
	F(1, handle, 0);
	F(1, mode, 0100644);		/* a file on the home node has only a file type */
	F(2, peer, 0);
	F(2, size, (1ull << 30) + 1);
	F(4, u[0], -1ull);
	F(4, u[1], 2);
	F(5, u[0], 2);
	F(5, u[0], 10);
	F(5, u[1], 1ull << 62);
	F(5, u[4], 4);
	F(8, u[0], 0x40);
	F(8, u[1], 2);
	F(8, path[2], 0);
	F(10, peer, 0);
	F(10, u[0], 3);
	F(10, u[0], 2);			/* datagrams are not accepted */
	F(10, size, 2);
	OK(struct ctm_rec_file, CTM_REC_FILE, 10, path[0], 't');	/* a relative name */
	F(10, path[2], 0);
	F(10, kind, CTM_FILE_SOCKET);	/* a connected stream */
	OK(struct ctm_rec_file, CTM_REC_FILE, 10, path[0], 0);
	F(10, u[1], 1ull << 31);
	F(12, size, 0);
	F(12, u[0], 1ull << 31);
	F(12, u[1], 1ull << 32);
	F(12, u[2], 03600);
	F(12, u[4], 0xffffffff);
#define RI(expr, val) SET(struct ctm_rec_rights, CTM_REC_RIGHTS, 0, expr, val)
	RI(n, 0);
	RI(n, 3);
	RI(n, 2 + (1u << 30));
	RI(id[0], 0);
	RI(id[1], 17);
#define WA(expr, val) SET(struct ctm_rec_watch, CTM_REC_WATCH, 0, expr, val)
	WA(id, 17);
	WA(wd, 0);
	WA(wd, -1);
	WA(mask, 0x20000000);
	WA(path_len, 3);
	WA(path[0], 'x');
	WA(path[2], 0);
#define SE(expr, val) SET(struct ctm_rec_semaphores, CTM_REC_SEMAPHORES, 0, expr, val)
	SE(id, -1);
	SE(mode, 02600);
	SE(uid, -1);
	SE(n, 0);
	SE(n, 4);
	SE(n, 0x80000003);
	SE(value[2], 32768);
	OK(struct ctm_rec_semaphores, CTM_REC_SEMAPHORES, 0, key, -1);
	SET(struct ctm_rec_queue, CTM_REC_QUEUE, 0, id, -1);
	SET(struct ctm_rec_queue, CTM_REC_QUEUE, 0, mode, 01600);
	SET(struct ctm_rec_queue, CTM_REC_QUEUE, 0, bytes, 0x80000000);
	F(13, peer, 0);
	F(14, peer, 2);			/* no such terminal */
	F(15, path[0], 'x');
	F(15, u[0], 1);
	F(15, u[1], 3);
	F(15, u[3], 0xffffffff);
	F(15, peer, 17);
#define PTY(expr, val) SET(struct ctm_rec_pty, CTM_REC_PTY, 0, expr, val)
	PTY(index, CTM_PTYS_MAX);
	PTY(flags, CTM_PTY_HELD << 1);
	PTY(flags, CTM_PTY_FRESH);	/* but it holds data */
	PTY(session, CTM_TID_MAX + 1);
	PTY(mode, 01000);
	PTY(cooked, 3);
	PTY(out_len, 2);
	PTY(out_len, 4);
	PTY(out_len, -1);
	PTY(pad, 1);
	PTY(tty.in_len, 1);
	PTY(tty.in_len, -3);
	PTY(tty.fg_pgrp, 2);		/* the terminal has no session */
	PTY(tty.marked, 1);
	OK(struct ctm_rec_pty, CTM_REC_PTY, 0, session, 43);
	OK(struct ctm_rec_pty, CTM_REC_PTY, 0, flags, CTM_PTY_PACKET | CTM_PTY_LOCKED);
#define FD(expr, val) SET(struct ctm_rec_filedata, CTM_REC_FILEDATA, 0, expr, val)
	FD(id, 0);
	FD(id, 5);			/* defined later */
	FD(len, 0);
	FD(len, 99);
	FD(len, 101);
	FD(len, -16);
	FD(off, 1ull << 62);
	SET(struct ctm_rec_fd, CTM_REC_FD, 0, id, 0);
	SET(struct ctm_rec_fd, CTM_REC_FD, 0, id, 17);
	SET(struct ctm_rec_fd, CTM_REC_FD, 0, fd, 0x80000000);
	SET(struct ctm_rec_fd, CTM_REC_FD, 0, cloexec, 2);
	SET(struct ctm_rec_fd, CTM_REC_FD, 0, pad, 1);
	SET(struct ctm_rec_epoll, CTM_REC_EPOLL, 0, id, 17);
	SET(struct ctm_rec_epoll, CTM_REC_EPOLL, 0, fd, -1);
#define LO(expr, val) SET(struct ctm_rec_lock, CTM_REC_LOCK, 0, expr, val)
	LO(fd, -1);
	LO(kind, 3);
	LO(write, 2);
	LO(start, (1ull << 63) - 1);
	LO(len, -1);
	SET(struct ctm_tty_state, CTM_REC_TTY, 0, in_len, 4);
	SET(struct ctm_tty_state, CTM_REC_TTY, 0, in_len, 0xffffffff);
	SET(struct ctm_tty_state, CTM_REC_TTY, 0, fg_pgrp, -1);
	SET(struct ctm_tty_state, CTM_REC_TTY, 0, flow, CTM_TTY_BACKLOG + 1);
}

static void memory(void)
{
	fresh();
#define V(skip, expr, val) SET(struct ctm_rec_vma, CTM_REC_VMA, skip, expr, val)
	V(0, start, 0x400001);
	V(0, start, 0);
	V(0, start, 0xf000);
	V(0, end, 0x400000);
	V(0, end, 0x3ff000);
	V(0, end, 0x402000);		/* overlaps the next */
	V(3, end, 0x7ffffffff001ull);
	V(3, end, 0x800000000000ull);
	V(3, end, -4096ull);
	V(1, end, 0x100000001000ull);	/* into the hole */
	V(2, end, 0x7ffff7fc2000ull);	/* into the vvar */
	V(0, kind, 0);
	V(0, kind, 4);
	V(0, prot, 8);
	V(0, flags, CTM_VMA_DROPPABLE << 1);
	V(0, flags, CTM_VMA_GROWSDOWN);
	V(0, id, 0);
	V(0, id, 17);
	V(1, id, 1);
	V(0, off, 1);
	V(0, off, 1ull << 63);
	V(0, pkey, 16);
	V(1, huge, 12);
	V(1, huge, 21);			/* not aligned to a huge page */
	V(1, huge, 64);
	OK(struct ctm_rec_vma, CTM_REC_VMA, 3, flags, CTM_VMA_GROWSDOWN);
#define P(expr, val) SET(struct ctm_rec_pages, CTM_REC_PAGES, 0, expr, val)
	P(vaddr, 0x401001);
	P(vaddr, 0);
	P(vaddr, 0x7ffffffff000ull);
	P(vaddr, 0x7ffffff00000ull);	/* ends outside user space */
	P(vaddr, -4096ull);
	P(vaddr, 0x100000000000ull - 4096);
	P(vaddr, 0x100000000000ull + CTM_HOLE_BYTES);
	P(vaddr, 0x7ffff7fc0000ull);
	P(count, 0);
	P(count, CTM_PAGES_MAX + 1);
	P(count, 511);			/* END counts 513 pages */
	P(from, CTM_TID_MAX + 1);
	SET(struct ctm_rec_end, CTM_REC_END, 0, records, 1);
	SET(struct ctm_rec_end, CTM_REC_END, 0, pages, 1);
}

static void threads(void)
{
	fresh();
#define TH(expr, val) SET(struct ctm_rec_thread, CTM_REC_THREAD, 0, expr, val)
#define TH1(expr, val) SET(struct ctm_rec_thread, CTM_REC_THREAD, 1, expr, val)
	TH(tid, 0);
	TH(tid, 3);
	TH1(tid, 2);
	TH1(tid, 1);
	TH1(tid, 5 << 20);
	TH(wait.regs.cs, 0x23);		/* 32 bits */
	TH(wait.regs.cs, 0x10);		/* the kernel's code segment */
	TH(wait.regs.ss, 0x18);
	TH(wait.regs.ds, 0x18);
	TH(wait.regs.fs, 0x3);
	TH(wait.regs.gs, 0x10033);
	TH(wait.regs.flags, 0x46);	/* interrupts off */
	TH(wait.regs.flags, 0x3246);	/* IOPL */
	TH(wait.regs.flags, 0x20246);	/* VM */
	TH(wait.regs.flags, 0x100000246ull);
	TH(wait.regs.ip, 0x7ffffffff000ull);
	TH(wait.regs.ip, 0xffffffff81000000ull);
	TH(wait.regs.fs_base, 1ull << 47);
	TH(wait.regs.gs_base, 0xffff888000000000ull);
	TH(wait.regs.orig_ax, 1);	/* in a call, but no restart code */
	TH(wait.regs.orig_ax, -2);
	TH(wait.restart, 1);		/* not in a call */
	TH(wait.restart, 6);
	TH(wait.flags, 1);
	TH(wait.flags, 4);
	TH(wait.waitmask, 1);
	TH(wait.done, 1);
	TH(wait.restart_clock, 16);
	TH(wait.deadline_ns, -1);
	TH(rseq, 0x400001);
	TH(rseq, 0x400020);		/* without a length */
	TH(rseq, -32ull);
	TH(robust_list, -1ull);
	TH(clear_child_tid, 0x7ffffffff000ull);
	TH(altstack_flags, 4);
	TH(altstack_sp, -1ull);
	TH(altstack_size, -1ull);
	TH(policy, 4);
	TH(policy, 6);
	TH(policy, 8);
	TH(nice, 20);
	TH(nice, -21);
	TH(rt_priority, 100);
	TH(ioprio, 0x10000);
	TH(pdeath_signal, 65);
	TH(policy, 0x40000004);
	TH(speculation, 1);
	TH(speculation, 0x1000);
	TH(speculation, 0x10000);
	OK(struct ctm_rec_thread, CTM_REC_THREAD, 0, policy, 0x40000003);
	OK(struct ctm_rec_thread, CTM_REC_THREAD, 0, speculation, 0x810);
	TH(comm[15], 'x');
#define X(expr, val) SET(struct ctm_rec_xstate, CTM_REC_XSTATE, 0, expr, val)
	X(tid, 40);
	X(len, SAMPLE_XSTATE - 8);
	X(len, SAMPLE_XSTATE + 8);
	X(len, 0xffffffff);
	X(data[26], 1);			/* MXCSR */
	X(data[512], 8);		/* a component the head does not name */
	X(data[527], 0x80);		/* compacted */
	X(data[575], 1);
	OK(struct ctm_rec_xstate, CTM_REC_XSTATE, 0, data[512], 7);
#define US(skip, expr, val) SET(struct ctm_usage, CTM_REC_USAGE, skip, expr, val)
	US(0, who, 2);			/* the main thread, before its record */
	US(1, who, CTM_USAGE_GONE);	/* duplicate */
	US(2, who, 40);
	US(2, who, CTM_USAGE_CHILDREN);
	US(3, who, 2);
	US(3, who, CTM_USAGE_ZOMBIE + 2 * 7);	/* after a thread */
	US(1, who, ~0u);
	OK(struct ctm_usage, CTM_REC_USAGE, 1, who, CTM_USAGE_ZOMBIE + 2 * 7);
	US(3, dumped_core, 1);		/* not a zombie */
	US(0, runtime, CTM_USAGE_MAX);
	US(0, runtime, CTM_USAGE_MAX - 1000);	/* the sum is too large */
	/* A year on 256 CPUs. */
	OK(struct ctm_usage, CTM_REC_USAGE, 0, runtime, 256ull * 365 * 86400 * 1000000000);
	US(1, maxrss_kib, -1ull);
	US(3, told_system, CTM_USAGE_MAX);
	OK(struct ctm_usage, CTM_REC_USAGE, 2, system, CTM_USAGE_MAX / 2);
#define PT(skip, expr, val) SET(struct ctm_rec_posix_timer, CTM_REC_POSIX_TIMER, skip, expr, val)
	PT(0, id, -1);
	PT(1, id, 0);
	PT(0, clock, 16);
	PT(0, clock, -6);		/* a process CPU clock by PID */
	OK(struct ctm_rec_posix_timer, CTM_REC_POSIX_TIMER, 0, clock, -48 | 6);	/* of thread 5 */
	PT(0, notify, 2);
	PT(0, flags, 2);
	PT(0, signo, 0);
	PT(0, signo, 65);
	PT(1, signo, -1);
	PT(0, tid, -1);
	PT(0, overrun, -1);
	PT(0, interval, 1ull << 62);
	OK(struct ctm_rec_posix_timer, CTM_REC_POSIX_TIMER, 1, id, 0x7fffffff);
	SET(struct ctm_rec_file, CTM_REC_FILE, 8, peer, 10);	/* reopens a later memfd */
	OK(struct ctm_rec_file, CTM_REC_FILE, 8, peer, 9);
	SET(struct ctm_rec_pending, CTM_REC_PENDING, 0, signo, 0);
	SET(struct ctm_rec_pending, CTM_REC_PENDING, 0, signo, 65);
	SET(struct ctm_rec_pending, CTM_REC_PENDING, 0, signo, 11);	/* siginfo says 10 */
	SET(struct ctm_rec_pending, CTM_REC_PENDING, 0, tid, -1);
	SET(struct ctm_rec_applied, CTM_REC_APPLIED, 0, boot, 0);
	SET(struct ctm_rec_applied, CTM_REC_APPLIED, 0, node, 0);
	SET(struct ctm_rec_applied, CTM_REC_APPLIED, 0, floor, 0);
	SET(struct ctm_rec_applied, CTM_REC_APPLIED, 0, floor, -1ull);
	SET(struct ctm_rec_applied, CTM_REC_APPLIED, 0, left_ms, CTM_APPLIED_MS_MAX + 1);
	OK(struct ctm_rec_applied, CTM_REC_APPLIED, 0, bits[15], -1ull);
	SET(struct ctm_rec_result, CTM_REC_RESULT, 0, len, 0);
	SET(struct ctm_rec_result, CTM_REC_RESULT, 0, len, CTM_RESULT_MAX + 1);
	SET(struct ctm_rec_result, CTM_REC_RESULT, 0, pad, 1);
	OK(struct ctm_rec_result, CTM_REC_RESULT, 0, len, CTM_RESULT_MAX);
	SET(struct ctm_rec_waits, CTM_REC_WAITS, 0, took, 0);
	OK(struct ctm_rec_waits, CTM_REC_WAITS, 0, took, -1ull);
}

static void filters(void)
{
	fresh();
#define FI(expr, val) SET(struct ctm_rec_filter, CTM_REC_FILTER, 1, expr, val)
	FI(id, 1);
	FI(id, 3);
	FI(prev, 2);		/* a cycle */
	FI(log, 2);
	FI(len, 0);
	FI(len, 2);
	FI(len, 1 + (1u << 29));
	OK(struct ctm_rec_filter, CTM_REC_FILTER, 1, prev, 0);
#define CO(expr, val) SET(struct ctm_rec_confined, CTM_REC_CONFINED, 0, expr, val)
	CO(thread, 2);
	CO(filter, 3);
	CO(no_new_privs, 2);
	CO(pad, 1);
	OK(struct ctm_rec_confined, CTM_REC_CONFINED, 0, filter, 0);
}

/* Only some types of record may be missing from a valid image, or appear twice. */
static bool may_miss(u16 type)
{
	return type == CTM_REC_FD || type == CTM_REC_EPOLL || type == CTM_REC_TTY ||
	       type == CTM_REC_PLATFORM || type == CTM_REC_QUEUE ||
	       type == CTM_REC_VMA || type == CTM_REC_POSIX_TIMER || type == CTM_REC_FILEDATA ||
	       type == CTM_REC_PENDING || type == CTM_REC_APPLIED || type == CTM_REC_USAGE ||
	       type == CTM_REC_SEMAPHORES || type == CTM_REC_CONFINED || type == CTM_REC_RIGHTS ||
	       type == CTM_REC_RESULT || type == CTM_REC_WAITS || type == CTM_REC_WATCH || type == CTM_REC_LOCK ||
	       type == CTM_REC_PAGES;
}

static bool may_repeat(u16 type)
{
	return type == CTM_REC_FD || type == CTM_REC_EPOLL || type == CTM_REC_FILEDATA || type == CTM_REC_SEMAPHORES ||
	       type == CTM_REC_PENDING || type == CTM_REC_APPLIED || type == CTM_REC_RIGHTS ||
	       type == CTM_REC_WATCH || type == CTM_REC_LOCK || type == CTM_REC_PAGES || type == CTM_REC_QUEUE;
}

/* @order holds indices of the records of the valid image. */
static void assemble(const unsigned int *order, unsigned int n)
{
	struct ctm_rec_end *e;
	unsigned int i;
	u64 pages = 0;

	memset(&s, 0, sizeof(s));
	for (i = 0; i < n; i++) {
		const struct ctm_rec *r = sample_record(&good, order[i]);

		memcpy(sample_add(&s, r->type, r->len), r + 1, r->len);
		if (r->type == CTM_REC_PAGES)
			pages += ((const struct ctm_rec_pages *)(r + 1))->count;
		if (r->type == CTM_REC_END) {
			e = (void *)(sample_record(&s, i) + 1);
			e->records = i;
			e->pages = pages;
		}
	}
}

static void each_missing(void)
{
	unsigned int order[SAMPLE_RECORDS], i, j, n;

	for (i = 0; i + 1 < good.n; i++) {
		u16 type = sample_record(&good, i)->type;

		for (j = n = 0; j < good.n; j++)
			if (j != i)
				order[n++] = j;
		assemble(order, n);
		if (may_miss(type))
			passes(&s, "a record less");
		else if (type == CTM_REC_FILE || type == CTM_REC_THREAD || type == CTM_REC_XSTATE)
			refused(&s, "a file or thread less");
		else
			refused(&s, "a record less");
	}
}

static void missing_records(void)
{
	fresh();
	each_missing();
	fresh_tree();
	each_missing();
}

static void each_repeated(void)
{
	unsigned int order[SAMPLE_RECORDS], i, j, n;

	for (i = 0; i + 1 < good.n; i++) {
		for (j = n = 0; j < good.n; j++) {
			order[n++] = j;
			if (j == i)
				order[n++] = j;
		}
		assemble(order, n);
		if (may_repeat(sample_record(&good, i)->type))
			passes(&s, "a record twice");
		else
			refused(&s, "a record twice");
		if (sample_record(&good, i)->type == CTM_REC_USAGE) {
			((struct ctm_usage *)(sample_record(&s, i + 1) + 1))->who = ~0u;
			refused(&s, "use by nobody");
		}
	}
}

static void repeated_records(void)
{
	fresh();
	each_repeated();
	fresh_tree();
	each_repeated();
}

/*
 * Swapping two records of different types is invalid, except for content and records without an ID.
 */
static void each_swapped(void)
{
	unsigned int order[SAMPLE_RECORDS], i, j;

	for (i = 0; i + 1 < good.n; i++) {
		u16 a = sample_record(&good, i)->type, b = sample_record(&good, i + 1)->type;

		if (a == b || a == CTM_REC_FILEDATA || b == CTM_REC_FILEDATA || b == CTM_REC_END ||
		    ((a == CTM_REC_FILE || a == CTM_REC_WATCH) && b == CTM_REC_SEMAPHORES) ||
		    (a == CTM_REC_SEMAPHORES && b == CTM_REC_QUEUE) ||
		    (a == CTM_REC_EPOLL && b == CTM_REC_LOCK))
			continue;
		for (j = 0; j < good.n; j++)
			order[j] = j == i ? i + 1 : j == i + 1 ? i : j;
		assemble(order, good.n);
		refused(&s, "two records swapped");
	}
}

static void swapped_records(void)
{
	fresh();
	each_swapped();
	fresh_tree();
	each_swapped();
}

static void each_length(void)
{
	unsigned int i;
	u32 len, delta;

	for (i = 0; i < good.n; i++) {
		struct ctm_image_state st = {}, before;
		const char *why;
		unsigned int j;

		for (j = 0; j < i; j++)
			ctm_image_check(&st, sample_record(&good, j),
					sample_record(&good, j)->len + sizeof(struct ctm_rec), &why);
		before = st;
		len = sample_record(&good, i)->len;
		for (delta = 1; delta <= 16; delta++) {
			/* The header matches the buffer, but the length is wrong for the type. */
			s = good;
			sample_record(&s, i)->len = len + delta;
			CHECK(ctm_image_check(&st, sample_record(&s, i), len + delta + 8, &why) ==
			      -EBADMSG);
			if (delta <= len) {
				sample_record(&s, i)->len = len - delta;
				CHECK(ctm_image_check(&st, sample_record(&s, i), len - delta + 8,
						      &why) == -EBADMSG);
			}
			/* The header does not match the buffer. */
			sample_record(&s, i)->len = len;
			CHECK(ctm_image_check(&st, sample_record(&s, i), len + delta + 8, &why) ==
			      -EBADMSG);
			CHECK(ctm_image_check(&st, sample_record(&s, i), len + 8 - delta, &why) ==
			      -EBADMSG);
		}
		/* A rejected record must not change the state. */
		CHECK(!memcmp(&st, &before, sizeof(st)));
	}
}

static void lengths(void)
{
	fresh();
	each_length();
	fresh_tree();
	each_length();
}

static void each_cut(void)
{
	const char *why;
	u32 end = good.at[good.n - 1] + sizeof(struct ctm_rec) + sizeof(struct ctm_rec_end), n;

	for (n = 0; n < end; n++) {
		u8 *part = malloc(n ? n : 1);

		memcpy(part, good.bytes, n);
		CHECK(sample_check(part, n, &why) == -ENODATA);
		free(part);
	}
}

static void cut_anywhere(void)
{
	fresh();
	each_cut();
	fresh_tree();
	each_cut();
}

/* Compute the validator's state after the records of s that precede @end. */
static void state_before(struct ctm_image_state *st, const struct ctm_rec *end)
{
	const char *why = "";
	unsigned int i;

	memset(st, 0, sizeof(*st));
	for (i = 0; i < s.n && sample_record(&s, i) != end; i++) {
		const struct ctm_rec *r = sample_record(&s, i);

		if (!CHECK(!ctm_image_check(st, r, r->len + sizeof(*r), &why)))
			ktap_note("record %u: %s", i, why);
	}
}

static void too_many_origins(void)
{
	struct ctm_rec_applied one = { .boot = 1, .floor = 3, .node = 2 };
	unsigned int i, last;

	fresh();
	for (last = CTM_APPLIED_MAX - 1; last <= CTM_APPLIED_MAX; last++) {
		struct ctm_image_state st;
		struct { struct ctm_rec rec; struct ctm_rec_applied a; } r = {
			{ CTM_REC_APPLIED, 0, sizeof(one) }, one,
		};
		const char *why;

		state_before(&st, sample_find(&s, CTM_REC_PENDING, 0));
		for (i = 0; i < last; i++)
			CHECK(!ctm_image_check(&st, &r.rec, sizeof(r), &why));
		CHECK((ctm_image_check(&st, &r.rec, sizeof(r), &why) == 0) ==
		      (last < CTM_APPLIED_MAX));
	}
}

/* ---- trees ---- */

/* Changes to fields of TREE entries. */
struct entry_change { unsigned int entry, at, value, size; };

static void change_entries(const struct entry_change *c, unsigned int n)
{
	struct ctm_rec_tree *t = (void *)(sample_find(&s, CTM_REC_TREE, 0) + 1);

	for (; n; n--, c++)
		memcpy((u8 *)&t->member[c->entry] + c->at, &c->value, c->size);
}

#define AT(entry, field, value) \
	{ SAMPLE_##entry, offsetof(struct ctm_tgroup_entry, field), value, sizeof(sample_entries->field) }
#define ENTRIES(verdict, what, ...) do {						\
	static const struct entry_change c_[] = { __VA_ARGS__ };			\
	s = good;									\
	change_entries(c_, ARRAY_SIZE(c_));						\
	verdict(&s, what);								\
} while (0)
#define WRONG(entry, field, value) \
	ENTRIES(refused, #entry "." #field " = " #value, AT(entry, field, value))
#define RIGHT(entry, field, value) \
	ENTRIES(passes, #entry "." #field " = " #value, AT(entry, field, value))

static void tree_entries(void)
{
	fresh_tree();
	WRONG(LEADER, pid, 3);
	WRONG(CHILD, pid, 0);
	WRONG(CHILD, pid, 1);
	WRONG(CHILD, pid, CTM_TID_MAX + 1);
	WRONG(CHILD, pid, 2);
	WRONG(ZOMBIE, pid, 41);			/* duplicate PID */
	WRONG(ZOMBIE, pid, 43);
	WRONG(ZOMBIE, pid, 45);
	WRONG(HELPER, pid, 45);
	RIGHT(ZOMBIE, pid, CTM_TID_MAX);
	WRONG(LEADER, ppid, 41);
	WRONG(LEADER, ppid, 2);
	WRONG(LEADER, ppid, 0);
	WRONG(CHILD, ppid, 0);
	WRONG(CHILD, ppid, 7);			/* no such parent */
	WRONG(CHILD, ppid, 41);			/* its own parent */
	WRONG(CHILD, ppid, 43);			/* a cycle through its child */
	WRONG(CHILD, ppid, 45);			/* the parent comes later */
	WRONG(HELPER, ppid, 42);			/* the parent is a zombie */
	RIGHT(HELPER, ppid, 45);
	ENTRIES(refused, "the zombie's child", AT(ORPHAN, ppid, 42));
	ENTRIES(refused, "the helper's child", AT(HELPER, ppid, 46));
	WRONG(ZOMBIE, ppid, 1);			/* the keeper reaps it */
	WRONG(HELPER, ppid, 1);
	WRONG(CHILD, sid, 0);
	WRONG(CHILD, sid, 2);
	WRONG(LEADER, sid, 41);
	WRONG(GRANDCHILD, sid, 2);
	WRONG(GRANDCHILD, sid, 41);
	WRONG(ORPHAN, sid, 43);
	WRONG(HELPER, sid, 46);			/* puts the orphan's group in another session */
	ENTRIES(passes, "the grandchild has no session of its own", AT(GRANDCHILD, sid, 1));
	ENTRIES(passes, "nor a group", AT(GRANDCHILD, sid, 1), AT(GRANDCHILD, pgid, 2));
	WRONG(CHILD, pgid, 0);
	WRONG(CHILD, pgid, 7);			/* there is no such entry */
	RIGHT(CHILD, pgid, 42);			/* its leader has left it */
	WRONG(CHILD, pgid, 43);			/* a group of another session */
	WRONG(GRANDCHILD, pgid, 1);
	WRONG(GRANDCHILD, pgid, 2);
	RIGHT(LEADER, pgid, 46);		/* its own group has other members */
	WRONG(HELPER, pgid, 2);
	RIGHT(CHILD, pgid, 1);
	RIGHT(CHILD, pgid, 41);
	RIGHT(CHILD, pgid, 46);
	ENTRIES(refused, "who leads a session cannot join a group", AT(ZOMBIE, ppid, 41),
		AT(GRANDCHILD, pgid, 46), AT(HELPER, ppid, 43), AT(HELPER, sid, 43), AT(ORPHAN, pgid, 1));
	ENTRIES(refused, "a helper in a group", AT(HELPER, pgid, 2), AT(ORPHAN, pgid, 2));
}

/* The zombie leads a session. The orphan was its child in that session. */
#define DAEMON	AT(ZOMBIE, sid, 42), AT(ZOMBIE, pgid, 42), AT(ORPHAN, sid, 42), AT(ORPHAN, pgid, 42), \
		AT(ORPHAN, via, SAMPLE_ZOMBIE)

static void tree_sessions(void)
{
	fresh_tree();
	ENTRIES(passes, "a daemon", DAEMON);
	ENTRIES(passes, "by way of a helper", DAEMON, AT(ZOMBIE, kind, CTM_TGROUP_HELPER), AT(ZOMBIE, status, 0));
	ENTRIES(passes, "that a member adopts", DAEMON, AT(ORPHAN, ppid, 2));
	ENTRIES(refused, "but shares nothing with", DAEMON, AT(ORPHAN, ppid, 2), AT(ORPHAN, shares, CTM_SHARES_FS));
	ENTRIES(refused, "made by nobody of its session", DAEMON, AT(ORPHAN, via, 0));
	ENTRIES(refused, "made by one of another", DAEMON, AT(ORPHAN, sid, 1), AT(ORPHAN, pgid, 1));
	WRONG(ORPHAN, via, SAMPLE_CHILD);	/* does not exit */
	WRONG(ORPHAN, via, SAMPLE_ORPHAN);
	WRONG(ORPHAN, via, SAMPLE_HELPER);	/* comes later */
	WRONG(ORPHAN, via, 0xffff);
	WRONG(HELPER, via, SAMPLE_ZOMBIE);
	ENTRIES(passes, "a child from before its parent's setsid", AT(ORPHAN, ppid, 43));
	ENTRIES(refused, "and its grandparent's", AT(ORPHAN, ppid, 43), AT(CHILD, sid, 41), AT(CHILD, pgid, 41),
		AT(HELPER, ppid, 2));
}

static void tree_values(void)
{
	fresh_tree();
	WRONG(LEADER, kind, CTM_TGROUP_ZOMBIE);
	WRONG(CHILD, kind, 0);
	WRONG(CHILD, kind, CTM_TGROUP_HELPER + 1);
	WRONG(ZOMBIE, kind, CTM_TGROUP_LIVE);	/* without a thread */
	WRONG(ZOMBIE, kind, CTM_TGROUP_HELPER);	/* with a status */
	WRONG(HELPER, kind, CTM_TGROUP_LIVE);
	RIGHT(HELPER, kind, CTM_TGROUP_ZOMBIE);
	RIGHT(CHILD, forker, 256);
	WRONG(CHILD, forker, 1);
	WRONG(CHILD, forker, 2);		/* the main thread */
	WRONG(CHILD, forker, CTM_TID_MAX + 1);
	WRONG(GRANDCHILD, forker, 256);		/* its parent has one thread */
	WRONG(ORPHAN, forker, 256);
	WRONG(LEADER, forker, 256);
	WRONG(HELPER, status, 9);
	WRONG(ZOMBIE, status, 1 << 16);
	WRONG(ZOMBIE, status, 0x309);		/* a code and a signal */
	WRONG(ZOMBIE, status, 0x8b);		/* with a core file */
	WRONG(ZOMBIE, status, 0x80);
	WRONG(ZOMBIE, status, 0x7f);		/* stopped */
	WRONG(ZOMBIE, status, 0x137f);
	WRONG(ZOMBIE, status, 65);
	WRONG(ZOMBIE, status, 17);		/* signals that do not terminate */
	WRONG(ZOMBIE, status, 18);
	WRONG(ZOMBIE, status, 19);
	WRONG(ZOMBIE, status, 22);
	WRONG(ZOMBIE, status, 23);
	WRONG(ZOMBIE, status, 28);
	RIGHT(ZOMBIE, status, 0);
	RIGHT(ZOMBIE, status, 255 << 8);
	RIGHT(ZOMBIE, status, 1);
	RIGHT(ZOMBIE, status, 9);
	RIGHT(ZOMBIE, status, 16);
	RIGHT(ZOMBIE, status, 24);
	RIGHT(ZOMBIE, status, 31);
	RIGHT(ZOMBIE, status, 32);
	RIGHT(ZOMBIE, status, 64);
	WRONG(CHILD, exit_signal, 65);
	WRONG(CHILD, exit_signal, 0xffff);
	WRONG(CHILD, shares, 4);
	WRONG(LEADER, shares, CTM_SHARES_FILES);	/* with the keeper */
	WRONG(ORPHAN, shares, CTM_SHARES_FS);
	WRONG(ZOMBIE, shares, CTM_SHARES_FILES);
	RIGHT(CHILD, shares, CTM_SHARES_FILES | CTM_SHARES_FS);
	RIGHT(CHILD, exit_signal, 64);
	RIGHT(CHILD, exit_signal, 0);
	WRONG(LEADER, nthreads, 1);
	WRONG(LEADER, nthreads, 3);
	WRONG(CHILD, nthreads, 0);
	WRONG(CHILD, nthreads, 2);		/* does not match the total */
	WRONG(ZOMBIE, nthreads, 1);
	WRONG(HELPER, nthreads, 1);
	ENTRIES(refused, "threads, though the sum is right", AT(ZOMBIE, nthreads, 1),
		AT(GRANDCHILD, nthreads, 1));
	ENTRIES(refused, "the sum is right when it has gone round", AT(CHILD, nthreads, 0x80000001),
		AT(GRANDCHILD, nthreads, 0x80000002));
	ENTRIES(refused, "the leader's, and the head's", AT(LEADER, nthreads, 1), AT(CHILD, nthreads, 2));
#define TR(expr, val) SET(struct ctm_rec_tree, CTM_REC_TREE, 0, expr, val)
	TR(threads, 0);
	TR(threads, 5);
	TR(threads, 7);
	TR(members, 0);
	TR(members, 1);
	TR(members, SAMPLE_MEMBERS - 1);
	TR(members, SAMPLE_MEMBERS + 1);
	TR(members, 0x08000000 + SAMPLE_MEMBERS);	/* the length wraps in 32 bits */
	TR(members, 0xffffffff);
}

/* Reorder the entries. A child must not precede its parent. */
static void tree_order(void)
{
	struct ctm_rec_tree *t;
	struct ctm_tgroup_entry e;
	unsigned int i, k;

	fresh_tree();
	t = (void *)(sample_find(&s, CTM_REC_TREE, 0) + 1);
	for (i = 0; i < SAMPLE_MEMBERS; i++)
		for (k = i + 1; k < SAMPLE_MEMBERS; k++) {
			s = good;
			e = t->member[i];
			t->member[i] = t->member[k];
			t->member[k] = e;
			if (!i || (i == SAMPLE_CHILD && k > SAMPLE_ZOMBIE))
				refused(&s, "entries in another order");
			else	/* only the members' total thread count is kept */
				passes(&s, "entries in another order");
		}
}

/* Validate a head and a TREE of @n entries, of which @live are alive with @threads in total. */
static int verdict_on(u32 n, u32 live, u32 threads, struct ctm_image_state *st, const char **why)
{
	struct ctm_rec *r;
	struct ctm_rec_tree *t;
	u32 i;
	int err;

	memset(st, 0, sizeof(*st));
	memset(&s, 0, sizeof(s));
	sample_head(&s);
	t = sample_add(&s, CTM_REC_TREE, sizeof(*t) + n * sizeof(t->member[0]));
	t->members = n;
	t->threads = threads;
	for (i = 0; i < n; i++) {
		t->member[i] = sample_entries[i ? SAMPLE_CHILD : SAMPLE_LEADER];
		t->member[i].pid += i;
		t->member[i].nthreads = i >= live ? 0 : i == 1 ? threads - live : i ? 1 : 2;
		t->member[i].kind = i < live ? CTM_TGROUP_LIVE : CTM_TGROUP_ZOMBIE;
	}
	r = sample_record(&s, 0);
	err = ctm_image_check(st, r, r->len + sizeof(*r), why);
	r = sample_record(&s, 1);
	return err ? err : ctm_image_check(st, r, r->len + sizeof(*r), why);
}

static void tree_sizes(void)
{
	struct ctm_image_state st;
	const char *why;

	CHECK(verdict_on(0, 0, 0, &st, &why) == -EBADMSG);
	CHECK(verdict_on(1, 1, 2, &st, &why) == -EBADMSG);
	CHECK(!verdict_on(2, 1, 2, &st, &why) && !st.members && !st.threads_left);
	CHECK(!verdict_on(2, 2, 3, &st, &why) && st.members == 1 && st.threads_left == 1);
	CHECK(!verdict_on(CTM_TGROUPS_MAX, 3, 5, &st, &why) && st.members == 2 && st.threads_left == 3);
	CHECK(verdict_on(CTM_TGROUPS_MAX + 1, 3, 5, &st, &why) == -EBADMSG);
	CHECK(!verdict_on(3, 2, CTM_THREADS_MAX, &st, &why) && st.threads_left == CTM_THREADS_MAX - 2);
	CHECK(verdict_on(3, 2, CTM_THREADS_MAX + 1, &st, &why) == -EBADMSG);
	CHECK(!st.members && !st.threads_left);	/* a rejection changes no state */
}

/* Return the index of the @skip-th record of a type after the @nr-th NEXT. */
static unsigned int in_member(unsigned int nr, u16 type, unsigned int skip)
{
	unsigned int i;

	for (i = 0; i < good.n; i++) {
		u16 t = sample_record(&good, i)->type;

		if (t == CTM_REC_NEXT && nr) {
			nr--;
			if (!nr && type == CTM_REC_NEXT)
				return i;
		} else if (!nr && t == type && !skip--) {
			return i;
		}
	}
	CHECK(!"there is such a record");
	return 0;
}

/*
 * Build s from the valid image, with record @what inserted before record @before. With @keep, the
 * record also stays in its old place.
 */
static void put_before(unsigned int what, unsigned int before, bool keep)
{
	unsigned int order[SAMPLE_RECORDS], i, n = 0;

	for (i = 0; i < good.n; i++) {
		if (i == before)
			order[n++] = what;
		if (i != what || keep)
			order[n++] = i;
	}
	assemble(order, n);
}

/* Build s from the valid image, with the records [from, to) left out or duplicated. */
static void leave_out(unsigned int from, unsigned int to)
{
	unsigned int order[SAMPLE_RECORDS], i, n = 0;

	for (i = 0; i < good.n; i++)
		if (i < from || i >= to)
			order[n++] = i;
	assemble(order, n);
}

static void put_twice(unsigned int from, unsigned int to)
{
	unsigned int order[SAMPLE_RECORDS], i, n = 0;

	for (i = 0; i < to; i++)
		order[n++] = i;
	for (i = from; i < good.n; i++)
		order[n++] = i;
	assemble(order, n);
}

#define LIVE_MEMBERS	3	/* not counting the leader */

static void tree_members(void)
{
	unsigned int from, to, nr;

	fresh_tree();
	for (nr = 1; nr <= LIVE_MEMBERS; nr++) {
		from = in_member(nr, CTM_REC_NEXT, 0);
		to = nr < LIVE_MEMBERS ? in_member(nr + 1, CTM_REC_NEXT, 0) :
					 in_member(nr, CTM_REC_APPLIED, 0);
		leave_out(from, to);
		refused(&s, "a member is missing");
		put_twice(from, to);
		refused(&s, "a member too many");
	}
	leave_out(in_member(1, CTM_REC_NEXT, 0), in_member(3, CTM_REC_APPLIED, 0));
	refused(&s, "all members are missing");
	leave_out(in_member(1, CTM_REC_NEXT, 0), in_member(3, CTM_REC_END, 0));
	refused(&s, "nothing but the end behind the leader");
	put_before(in_member(0, CTM_REC_APPLIED, 0), in_member(3, CTM_REC_NEXT, 0), false);
	refused(&s, "a member comes behind what is of all");
	leave_out(in_member(0, CTM_REC_TREE, 0), in_member(0, CTM_REC_TREE, 0) + 1);
	refused(&s, "members without a tree");
}

static void tree_places(void)
{
	unsigned int tree, nr;

	fresh_tree();
	tree = in_member(0, CTM_REC_TREE, 0);
	put_before(tree, 0, false);
	refused(&s, "the tree before the head");
	put_before(tree, in_member(0, CTM_REC_TASK, 0), false);
	refused(&s, "the tree behind the credentials");
	put_before(tree, in_member(0, CTM_REC_VMA, 0), false);
	refused(&s, "the tree behind the files");
	put_before(tree, in_member(1, CTM_REC_NEXT, 0), false);
	refused(&s, "the tree behind the leader");
	put_before(tree, in_member(1, CTM_REC_TASK, 0), false);
	refused(&s, "the tree behind NEXT");
	put_before(tree, in_member(3, CTM_REC_END, 0), false);
	refused(&s, "the tree at the end");
	put_before(in_member(1, CTM_REC_NEXT, 0), in_member(0, CTM_REC_TASK, 0), true);
	refused(&s, "NEXT before the leader");
	for (nr = 1; nr <= LIVE_MEMBERS; nr++) {
		put_before(in_member(0, CTM_REC_HEAD, 0), in_member(nr, CTM_REC_TASK, 0), true);
		refused(&s, "a head in a member");
		put_before(tree, in_member(nr, CTM_REC_TASK, 0), true);
		refused(&s, "a tree in a member");
		put_before(in_member(0, CTM_REC_CREDS, 0), in_member(nr, CTM_REC_TASK, 0), true);
		refused(&s, "credentials in a member");
		put_before(in_member(0, CTM_REC_PTY, 0), in_member(nr, CTM_REC_FD, 0), true);
		refused(&s, "a pseudo terminal in a member");
		put_before(in_member(0, CTM_REC_FILE, 0), in_member(nr, CTM_REC_FD, 0), true);
		((struct ctm_rec_file *)(sample_find(&s, CTM_REC_FILE, 16) + 1))->id = 17;
		refused(&s, "a file in a member");
		put_before(in_member(0, CTM_REC_FILEDATA, 0), in_member(nr, CTM_REC_FD, 0), true);
		refused(&s, "contents, early in a member");
		put_before(in_member(0, CTM_REC_FILEDATA, 1), in_member(nr, CTM_REC_PAGES, 0), true);
		passes(&s, "contents, late in a member");
		put_before(in_member(0, CTM_REC_TTY, 0), in_member(nr, CTM_REC_VMA, 0), true);
		refused(&s, "a terminal in a member");
		put_before(in_member(nr, CTM_REC_FD, 0), in_member(nr, CTM_REC_TASK, 0), false);
		refused(&s, "a descriptor before its member");
		leave_out(in_member(nr, CTM_REC_FD, 0), in_member(nr, CTM_REC_FD, 0) + 2);
		refused(&s, "an epoll entry without a descriptor");
		leave_out(in_member(nr, CTM_REC_FD, 0), in_member(nr, CTM_REC_EPOLL, 0) + 1);
		passes(&s, "a member without descriptors");
	}
	leave_out(in_member(0, CTM_REC_FILE, 0), in_member(0, CTM_REC_FD, 0));
	refused(&s, "descriptors, and no files at all");
}

/* Per-process memory state is reset for each member. The rest of the state carries over. */
static void tree_memory(void)
{
	fresh_tree();
#define MV(skip, expr, val) SET(struct ctm_rec_vma, CTM_REC_VMA, 4 + (skip), expr, val)
	OK(struct ctm_rec_vma, CTM_REC_VMA, 4, start, 0x10000);
	MV(0, end, 0x402000);			/* overlaps the next of the same member */
	MV(1, start, 0x400000);
	MV(1, end, 0x100000001000ull);		/* into the hole */
	MV(1, end, 0x7ffff7fc2000ull);		/* into its own vvar */
	MV(0, id, 17);
	SET(struct ctm_rec_pages, CTM_REC_PAGES, 2, vaddr, 0x100000000000ull);
	SET(struct ctm_rec_pages, CTM_REC_PAGES, 2, vaddr, 0x100000000000ull - 4096);
	SET(struct ctm_rec_pages, CTM_REC_PAGES, 4, vaddr, 0x100000000000ull + CTM_HOLE_BYTES);
	SET(struct ctm_rec_pages, CTM_REC_PAGES, 4, vaddr, 0x7ffff7fc5000ull);
	SET(struct ctm_rec_pages, CTM_REC_PAGES, 4, count, 1);
	SET(struct ctm_rec_mm, CTM_REC_MM, 1, vdso, 0x100000000000ull);
	SET(struct ctm_rec_fd, CTM_REC_FD, 14, id, 17);
	SET(struct ctm_rec_posix_timer, CTM_REC_POSIX_TIMER, 3, id, 0);
	OK(struct ctm_rec_posix_timer, CTM_REC_POSIX_TIMER, 1, id, 0x7fffffff);
	/* Each member has its own vDSO, and may map something where the leader's is. */
	s = good;
	((struct ctm_rec_mm *)(sample_find(&s, CTM_REC_MM, 1) + 1))->vdso = 0x7ffff7000000ull;
	((struct ctm_rec_vma *)(sample_find(&s, CTM_REC_VMA, 5) + 1))->start = 0x7ffff7fc5000ull;
	((struct ctm_rec_vma *)(sample_find(&s, CTM_REC_VMA, 5) + 1))->end = 0x7ffff7fc6000ull;
	passes(&s, "an area where the leader's vDSO is");
	((struct ctm_rec_vma *)(sample_find(&s, CTM_REC_VMA, 7) + 1))->start = 0x7ffff7fc5000ull;
	((struct ctm_rec_vma *)(sample_find(&s, CTM_REC_VMA, 7) + 1))->end = 0x7ffff7fc6000ull;
	refused(&s, "an area where its own is");
}

/* Validate a NEXT record after all the records that precede it. */
static bool next_passes(unsigned int nr, u32 pid, u32 nthreads)
{
	const struct ctm_rec *at = sample_find(&s, CTM_REC_NEXT, nr);
	struct { struct ctm_rec rec; struct ctm_rec_next next; } r = {
		{ CTM_REC_NEXT, CTM_REC_F_MUST, sizeof(r.next) }, { pid, nthreads },
	};
	struct ctm_image_state st, before;
	const char *why = "";
	int err;

	state_before(&st, at);
	before = st;
	err = ctm_image_check(&st, &r.rec, sizeof(r), &why);
	if (err)
		CHECK(err == -EBADMSG && !memcmp(&st, &before, sizeof(st)));
	else
		CHECK(st.threads == nthreads && st.leader == pid && st.member == nr + 1);
	return !err;
}

static void tree_next(void)
{
	fresh_tree();
	CHECK(next_passes(0, 41, 1));
	CHECK(next_passes(0, 41, 2));
	CHECK(!next_passes(0, 41, 0));
	CHECK(!next_passes(0, 41, 3));		/* of four threads, two are for later members */
	CHECK(!next_passes(0, 41, 4));
	CHECK(!next_passes(0, 41, 5));
	CHECK(!next_passes(0, 41, 0xffffffff));
	CHECK(!next_passes(0, 0, 1));
	CHECK(!next_passes(0, 1, 1));
	CHECK(!next_passes(0, 2, 1));		/* the leader again */
	CHECK(!next_passes(0, CTM_TID_MAX + 1, 1));
	CHECK(next_passes(0, CTM_TID_MAX, 1));
	CHECK(next_passes(1, 43, 1) && next_passes(1, 43, 2) && !next_passes(1, 43, 3));
	CHECK(!next_passes(1, 41, 2));
	CHECK(next_passes(2, 45, 1) && !next_passes(2, 45, 0) && !next_passes(2, 45, 2));
	/* The main thread must have the PID that NEXT announced. */
	SET(struct ctm_rec_next, CTM_REC_NEXT, 0, pid, 44);
	SET(struct ctm_rec_thread, CTM_REC_THREAD, 2, tid, 2);
	SET(struct ctm_rec_thread, CTM_REC_THREAD, 4, tid, 43);
	SET(struct ctm_rec_next, CTM_REC_NEXT, 0, nthreads, 2);
	SET(struct ctm_rec_next, CTM_REC_NEXT, 1, nthreads, 1);
	SET(struct ctm_rec_next, CTM_REC_NEXT, 2, nthreads, 2);
	/* The hole may have no room for more threads than the head declares. */
	s = good;
	change_entries((struct entry_change[]){ AT(GRANDCHILD, nthreads, 3) }, 1);
	((struct ctm_rec_tree *)(sample_find(&s, CTM_REC_TREE, 0) + 1))->threads = 7;
	CHECK(!next_passes(1, 43, 3) && next_passes(1, 43, 2));
	((struct ctm_rec_head *)(sample_find(&s, CTM_REC_HEAD, 0) + 1))->hole_len += CTM_HOLE_PER_THREAD;
	CHECK(next_passes(1, 43, 3));
}

/* The members have fewer threads than the TREE declares. */
static void tree_threads_left(void)
{
	fresh_tree();
	change_entries((struct entry_change[]){ AT(ORPHAN, nthreads, 2) }, 1);
	((struct ctm_rec_tree *)(sample_find(&s, CTM_REC_TREE, 0) + 1))->threads = 7;
	refused(&s, "a thread that no member has");
}

/* Rebuild the valid image with one more record before the first one of type @before. */
static void add_before(u16 before, u16 type, const void *data, u32 len)
{
	const struct ctm_rec *at = sample_find(&good, before, 0);
	struct ctm_rec_end *end;

	memset(&s, 0, sizeof(s));
	for (unsigned int i = 0; i < good.n; i++) {
		const struct ctm_rec *rec = sample_record(&good, i);

		if (rec == at)
			memcpy(sample_add(&s, type, len), data, len);
		memcpy(sample_add(&s, rec->type, rec->len), rec + 1, rec->len);
	}
	end = (void *)(sample_find(&s, CTM_REC_END, 0) + 1);
	end->records++;
	end->pages += type == CTM_REC_PAGES ? ((const struct ctm_rec_pages *)data)->count : 0;
}

/* Add a record that must be refused there, or one that must pass and is kept. */
#define ADD(check, before, type, name, ...) do {				\
	struct name rec_ = { __VA_ARGS__ };					\
	add_before(CTM_REC_##before, CTM_REC_##type, &rec_, sizeof(rec_));	\
	check(&s, #type " { " #__VA_ARGS__ " } before " #before);		\
	if (check == passes)							\
		good = s;							\
} while (0)

static void other_creds(void)
{
	fresh_tree();
	ADD(refused, THREAD, USE_CREDS, ctm_rec_use_creds, .set = 1);
	ADD(refused, CREDS, OTHER_CREDS, ctm_rec_creds, .ruid = 1000);
	ADD(refused, RLIMITS, OTHER_CREDS, ctm_rec_creds, .ruid = 7);
	ADD(refused, TASK, OTHER_CREDS, ctm_rec_creds, .cap_effective = 1);
	ADD(passes, TASK, OTHER_CREDS, ctm_rec_creds, .ruid = 7);
	ADD(refused, TASK, USE_CREDS, ctm_rec_use_creds, .set = 1);
	ADD(refused, FILE, USE_CREDS, ctm_rec_use_creds, .set = 2);
	ADD(passes, FILE, USE_CREDS, ctm_rec_use_creds, .set = 1);
	ADD(passes, THREAD, USE_CREDS, ctm_rec_use_creds, .set = 0);
}

static void common_memory(void)
{
	fresh();
	ADD(passes, FD, COMMON, ctm_rec_range, 0x401000, 0x601000, 0, 0);
	fresh_tree();
	SET(struct ctm_rec_vma, CTM_REC_VMA, 1, flags, CTM_VMA_COMMON);
	ADD(refused, FD, PAGES, ctm_rec_pages, 0x401000, 1, 0);
	ADD(refused, NEXT, DROP, ctm_rec_range, 0x401000, 0x402000, 0, 0);
	ADD(refused, FILE, COMMON, ctm_rec_range, 0x401000, 0x601000, 0, 0);
	ADD(refused, FD, COMMON, ctm_rec_range, 0x401000, 0x100000001000, 0, 0);
	ADD(refused, FD, COMMON, ctm_rec_range, 0x401000, 0x601000, CTM_VMA_LOCKED, 0);
	ADD(passes, FD, COMMON, ctm_rec_range, 0x401000, 0x601000, 0, 0);
	ADD(refused, FD, COMMON, ctm_rec_range, 0x600000, 0x602000, 0, 0);
	ADD(refused, FD, PAGES, ctm_rec_pages, 0x600000, 2, 0);
	ADD(refused, FD, PAGES, ctm_rec_pages, 0x600000, 1, 41);
	ADD(passes, FD, PAGES, ctm_rec_pages, 0x600000, 1, 0);
	ADD(passes, PENDING, DROP, ctm_rec_range, 0x401000, 0x402000, 0, 0);
}

static void socket_filters_and_removed(void)
{
	fresh();
	ADD(refused, FD, SOCK_FILTER, ctm_rec_sock_filter, .id = 1, .len = 1);
	ADD(refused, FD, SOCK_FILTER, ctm_rec_sock_filter, .id = 99);
	ADD(passes, FD, SOCK_FILTER, ctm_rec_sock_filter, .id = 1, .locked = 1);
	SET(struct ctm_rec_epoll, CTM_REC_EPOLL, 0, file, 99);
	OK(struct ctm_rec_task, CTM_REC_TASK, 0, cwd_removed, 1);
	SET(struct ctm_rec_task, CTM_REC_TASK, 0, cwd_removed, 2);
}

static void unknown_records(void)
{
	unsigned int order[SAMPLE_RECORDS], i;
	struct ctm_rec *r;

	fresh();
	for (i = 0; i < good.n; i++)
		order[i] = i;
	assemble(order, good.n);
	r = sample_record(&s, 8);		/* give a FILE record an unknown type */
	r->type = 999;
	refused(&s, "unknown, must be understood");
	r->flags = 0;
	refused(&s, "unknown, skipped: the next file's id has a gap");
	/* An unknown record that nothing refers to. */
	s = good;
	r = sample_find(&s, CTM_REC_EPOLL, 0);
	r->type = 999;
	r->flags = 0;
	passes(&s, "unknown, skipped");
	r->flags = CTM_REC_F_MUST;
	refused(&s, "unknown, must be understood");
	r->flags = 2;
	refused(&s, "unknown flags");
	s = good;
	sample_record(&s, 0)->type = 999;
	sample_record(&s, 0)->flags = 0;
	refused(&s, "an unknown record before the head");
	s = good;
	sample_record(&s, 3)->type = 0;
	refused(&s, "type 0");
}

/* The source may abort at any point. Its reason must be a single harmless line. */
static void aborts(void)
{
	struct {
		struct ctm_rec rec;
		struct ctm_rec_abort abort;
		char text[CTM_REASON_MAX + 8];
	} a = { { CTM_REC_ABORT, CTM_REC_F_MUST, sizeof(a.abort) + 4 }, { .error = 5 }, "text" };
	const char *why;
	unsigned int i, j;
	u32 n;

	fresh();
	for (i = 0; i < good.n; i++) {
		struct ctm_image_state st = {};

		for (j = 0; j < i; j++)
			ctm_image_check(&st, sample_record(&good, j),
					sample_record(&good, j)->len + sizeof(struct ctm_rec), &why);
		CHECK(ctm_image_check(&st, &a.rec, sizeof(a.rec) + a.rec.len, &why) == 0);
		CHECK(st.ended);
		CHECK(ctm_image_check(&st, &a.rec, sizeof(a.rec) + a.rec.len, &why) == -EBADMSG);
	}
	memset(a.text, 'x', sizeof(a.text));
	for (n = 0; n <= CTM_REASON_MAX; n++) {
		struct ctm_image_state st = {};

		a.rec.len = sizeof(a.abort) + n;
		CHECK(ctm_image_check(&st, &a.rec, sizeof(a.rec) + a.rec.len, &why) ==
		      (n < CTM_REASON_MAX ? 0 : -EBADMSG));
	}
	a.rec.len = sizeof(a.abort) + 4;
	for (i = 0; i < 256; i++) {
		struct ctm_image_state st = {};

		a.text[2] = i;
		CHECK(ctm_image_check(&st, &a.rec, sizeof(a.rec) + a.rec.len, &why) ==
		      (i < 0x20 || i == 0x7f ? -EBADMSG : 0));
	}
	for (i = 0; i < sizeof(a.abort); i++) {
		struct ctm_image_state st = {};

		a.rec.len = i;
		CHECK(ctm_image_check(&st, &a.rec, sizeof(a.rec) + a.rec.len, &why) == -EBADMSG);
	}
}

/* The validator must return for any input and must stay within the buffer. */
static void each_damage(void)
{
	u64 seed = rng_seed(7), passed = 0;
	struct rng r = { seed };
	const char *why;
	unsigned int i, n;

	ktap_note("SEED=%llu", (unsigned long long)seed);
	for (i = 0; i < 20000; i++) {
		s = good;
		for (n = 1 + rng_below(&r, 4); n; n--) {
			u32 at = rng_below(&r, s.len);

			switch (rng_below(&r, 3)) {
			case 0:
				s.bytes[at] ^= 1 << rng_below(&r, 8);
				break;
			case 1:
				s.bytes[at] = rng_next(&r);
				break;
			default:
				memset(s.bytes + (at & ~3u), rng_percent(&r, 50) ? 0xff : 0, 4);
			}
		}
		passed += sample_check(s.bytes, s.len, &why) == 0;
	}
	ktap_note("%llu of 20000 damaged images pass (damage to names, addresses, contents)",
		  (unsigned long long)passed);
}

static void random_damage(void)
{
	fresh();
	each_damage();
	fresh_tree();
	each_damage();
}

static const struct ktap_test tests[] = {
	{ "image: a right one", right_image },
	{ "image: head", head },
	{ "image: credentials, task, limits, mm, handlers", process },
	{ "image: files", files },
	{ "image: areas and pages", memory },
	{ "image: threads, timers, signals", threads },
	{ "image: seccomp filters", filters },
	{ "image: a record is missing", missing_records },
	{ "image: a record comes twice", repeated_records },
	{ "image: records change places", swapped_records },
	{ "image: wrong lengths", lengths },
	{ "image: cut at any byte", cut_anywhere },
	{ "image: too many origins of signals", too_many_origins },
	{ "image: whose child everybody is, in which group and session", tree_entries },
	{ "image: sessions of a tree", tree_sessions },
	{ "image: values of a tree", tree_values },
	{ "image: order of a tree", tree_order },
	{ "image: sizes of trees", tree_sizes },
	{ "image: members are missing, or too many", tree_members },
	{ "image: what may be in a member", tree_places },
	{ "image: memory of members", tree_memory },
	{ "image: the next member", tree_next },
	{ "image: threads of no member", tree_threads_left },
	{ "image: other credentials", other_creds },
	{ "image: common memory", common_memory },
	{ "image: socket filters, closed fds, removed directories", socket_filters_and_removed },
	{ "image: unknown records", unknown_records },
	{ "image: the source gives up", aborts },
	{ "image: random damage", random_damage },
};
KTAP_MAIN(tests)
