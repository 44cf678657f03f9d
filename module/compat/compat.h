/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The current kernel API on older kernels.
 *
 * The module is written for the newest kernel. This header supplies what older kernels lack or name
 * differently, and cites the upstream change for each case. Version checks belong here. Each
 * section serves one part of the module.
 */
#ifndef CTM_COMPAT_H
#define CTM_COMPAT_H

#include <linux/version.h>

/* ---- net/, api/netlink.c ---- */
#include <crypto/blake2s.h>
#include <linux/namei.h>
#include <linux/net.h>
#include <linux/socket.h>
#include <linux/uio.h>
#include <net/genetlink.h>
#include <net/sock.h>

#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 19, 0)
/* "lib/crypto: blake2s: Rename blake2s_state to blake2s_ctx", and
 * "lib/crypto: blake2s: Adjust parameter order of blake2s()"
 */
#define blake2s_ctx blake2s_state

static inline void ctm_compat_blake2s(const u8 *key, size_t keylen, const u8 *in,
				      size_t inlen, u8 *out, size_t outlen)
{
	blake2s(out, in, key, outlen, inlen, keylen);
}
#define blake2s ctm_compat_blake2s

/* "net: Add struct sockaddr_unsized for sockaddr of unknown length" */
#define sockaddr_unsized sockaddr
#endif

#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 7, 0)
/*
 * 5c670a010de4 "genetlink: add genlmsg_iput() API"; genl_info_dump() came earlier in the same
 * series. The module uses only ->attrs of the result.
 */
#define genl_info_dump(cb) genl_dumpit_info(cb)
#endif

#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 5, 0)
/*
 * dc97391e6610 "sock: Remove ->sendpage*() in favour of sendmsg(MSG_SPLICE_PAGES)". Older kernels
 * take one page per call, so this may send less than was requested.
 */
#undef MSG_SPLICE_PAGES
#define MSG_SPLICE_PAGES 0x8000000

static inline int ctm_compat_sendmsg(struct socket *sock, struct msghdr *msg)
{
	const struct bio_vec *bv = msg->msg_iter.bvec;
	size_t off = msg->msg_iter.iov_offset, len;
	int flags = msg->msg_flags & ~MSG_SPLICE_PAGES;
	int ret;

	if (!(msg->msg_flags & MSG_SPLICE_PAGES))
		return sock_sendmsg(sock, msg);
	len = min(bv->bv_len - off, iov_iter_count(&msg->msg_iter));
	if (len < iov_iter_count(&msg->msg_iter))
		flags |= MSG_MORE | MSG_SENDPAGE_NOTLAST;
	ret = kernel_sendpage(sock, bv->bv_page, bv->bv_offset + off, len, flags);
	if (ret > 0)
		iov_iter_advance(&msg->msg_iter, ret);
	return ret;
}
#define sock_sendmsg ctm_compat_sendmsg
#endif

#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 8, 0)
/* 0b05b0cd78c9 "net/socket: Break down __sys_getsockopt", and 1406245c2945 before it */
static inline int ctm_sock_getsockopt(struct socket *sock, int level, int name, char __user *value,
				      int __user *len)
{
	return sock->ops->getsockopt ?
	       sock->ops->getsockopt(sock, level, name, value, len) : -EOPNOTSUPP;
}

static inline int ctm_sock_setsockopt(struct socket *sock, int level, int name, sockptr_t value,
				      int len)
{
	if (level == SOL_SOCKET)
		return sock_setsockopt(sock, level, name, value, len);
	if (!sock->ops->setsockopt)
		return -EOPNOTSUPP;
	return sock->ops->setsockopt(sock, level, name, value, len);
}
#else
#define ctm_sock_getsockopt(sock, level, name, value, len) \
	do_sock_getsockopt(sock, false, level, name, USER_SOCKPTR(value), USER_SOCKPTR(len))
#define ctm_sock_setsockopt(sock, level, name, value, len) \
	do_sock_setsockopt(sock, false, level, name, value, len)
#endif

/*
 * Since 6.13, do_tls_setsockopt_conf() triggers a FORTIFY_SOURCE "field-spanning write" warning
 * with newer compilers if the keys are in kernel memory, because it copies past the end of a struct
 * tls_crypto_info. Copies from user memory are not checked.
 */
#define CTM_TLS_KEYS_FROM_USER	(LINUX_VERSION_CODE >= KERNEL_VERSION(6, 13, 0))

/* ---- process/freeze.c, dump/ ---- */
#include <linux/alarmtimer.h>
#include <linux/capability.h>
#include <linux/eventfd.h>
#include <linux/fs.h>
#include <linux/hrtimer.h>
#include <linux/kref.h>
#include <linux/mm.h>
#include <linux/posix-timers.h>
#include <linux/sched.h>
#include <linux/sched/coredump.h>
#include <linux/sched/signal.h>
#include <linux/wait.h>
#include <net/sock.h>
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 3, 0)
/* 5970e15dbcfe "filelock: move file locking definitions to separate header file" */
#include <linux/filelock.h>
#endif

#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 3, 0)
/* bc292ab00f6c "mm: introduce vma->vm_flags wrapper functions" */
#define vm_flags_init(vma, flags)	((vma)->vm_flags = (flags))
#endif

#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 5, 0)
/* ca5e863233e8 "mm/gup: remove vmas parameter from get_user_pages_remote()" */
#define get_user_pages_remote(mm, start, n, flags, pages, locked) \
	get_user_pages_remote(mm, start, n, flags, pages, NULL, locked)
#endif

#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 12, 0)
/* 1934b212615d "file: reclaim 24 bytes from f_owner" */
static inline struct fown_struct *file_f_owner(const struct file *file)
{
	return (struct fown_struct *)&file->f_owner;
}
#endif

#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 12, 0)
/* cd9626e9ebc7 "sched/fair: Fix external p->on_rq users" */
#define task_is_runnable(t)	(!!READ_ONCE((t)->on_rq))
#endif

#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 9, 0)
/* a69ce85ec9af "filelock: split common fields into struct file_lock_core" */
#define file_lock_core	file_lock
#define flc_list	fl_list
#define flc_owner	fl_owner
#define flc_pid		fl_pid
#define flc_type	fl_type
#define flc_flags	fl_flags
#define flc_file	fl_file
#define ctm_lock_core(fl)	(fl)
#define ctm_lock_of(core)	(core)
#else
#define ctm_lock_core(fl)	(&(fl)->c)
#define ctm_lock_of(core)	container_of(core, struct file_lock, c)
#endif

/*
 * Returns the executable of @mm with a reference, or NULL. get_file_rcu() changed in 0ede61d8589c
 * "file: convert to SLAB_TYPESAFE_BY_RCU" (6.7).
 */
static inline struct file *ctm_mm_exe_file(struct mm_struct *mm)
{
	struct file *f;

	rcu_read_lock();
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 7, 0)
	f = get_file_rcu(&mm->exe_file);
#else
	f = rcu_dereference(mm->exe_file);
	if (f && !get_file_rcu(f))
		f = NULL;
#endif
	rcu_read_unlock();
	return f;
}

#ifdef CONFIG_RSEQ
/*
 * The rseq state of a task became a struct in "rseq: Condense the inner structures" (6.19).
 * ee3e3ac05c26 "rseq: Introduce extensible rseq ABI" (6.3) added the length, which was always 32
 * before.
 */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 19, 0)
#define ctm_task_rseq(t)	((t)->rseq.usrptr)
#define ctm_task_rseq_sig(t)	((t)->rseq.sig)
#define ctm_task_rseq_len(t)	((t)->rseq.len)
#else
#define ctm_task_rseq(t)	((t)->rseq)
#define ctm_task_rseq_sig(t)	((t)->rseq_sig)
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 3, 0)
#define ctm_task_rseq_len(t)	((t)->rseq_len)
#else
#define ctm_task_rseq_len(t)	32u
#endif
#endif
#endif

/* In 7.x, the futex state of a task and the poll deadline in a restart block became structs. */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(7, 2, 0)
#define ctm_task_robust_list(t)	((t)->futex.robust_list)
#define ctm_poll_deadline(rb)	timespec64_to_ns(&(rb)->poll.end_time)
#else
#define ctm_task_robust_list(t)	((t)->robust_list)
#define ctm_poll_deadline(rb)	((s64)(rb)->poll.tv_sec * NSEC_PER_SEC + (s64)(rb)->poll.tv_nsec)
#endif

/* kernel/exec_state.c (7.2): dumpable moved from the mm to the task */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(7, 2, 0)
#include <linux/sched/exec_state.h>
static inline unsigned int ctm_task_dumpable(struct task_struct *t, struct mm_struct *mm)
{
	unsigned int d = 0;

	rcu_read_lock();
	if (rcu_access_pointer(t->exec_state))
		d = READ_ONCE(rcu_dereference(t->exec_state)->dumpable);
	rcu_read_unlock();
	return d;
}

/* prctl(PR_SET_DUMPABLE, 1) for a current task that is not dumpable; no setter is exported */
static inline void ctm_make_dumpable(void)
{
	WRITE_ONCE(rcu_dereference_protected(current->exec_state, true)->dumpable,
		   TASK_DUMPABLE_OWNER);
}
#else
static inline unsigned int ctm_task_dumpable(struct task_struct *t, struct mm_struct *mm)
{
	return get_dumpable(mm);
}

static inline void ctm_make_dumpable(void)
{
	/* SUID_DUMP_USER is bit 0 of mm->flags, whether that is a long or a bitmap. */
	BUILD_BUG_ON(SUID_DUMP_USER != 1 || MMF_DUMPABLE_MASK != 3);
	set_bit(0, (unsigned long *)&current->mm->flags);
}
#endif

/*
 * mm->flags became a bitmap with accessors in "mm: convert core mm to mm_flags_*() accessors"
 * (6.18). That release also has two modes of disabling transparent huge pages.
 */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 18, 0)
/* Returns the value of PR_GET_THP_DISABLE. */
#define ctm_mm_thp_disabled(mm)	(mm_flags_test(MMF_DISABLE_THP_COMPLETELY, mm) ? 1 : \
				 mm_flags_test(MMF_DISABLE_THP_EXCEPT_ADVISED, mm) ? 3 : 0)
#define ctm_mm_flag(bit, mm)	mm_flags_test(bit, mm)
#else
#define ctm_mm_thp_disabled(mm)	test_bit(MMF_DISABLE_THP, &(mm)->flags)
#define ctm_mm_flag(bit, mm)	test_bit(bit, &(mm)->flags)
#endif

/*
 * b507808ebce2 "mm: implement memory-deny-write-execute as a prctl" (6.3). The flag that keeps a
 * child from inheriting it came in 6.7.
 */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 7, 0)
#define ctm_mm_mdwe(mm)	((ctm_mm_flag(MMF_HAS_MDWE, mm) ? CTM_MM_NO_EXEC_GAIN : 0) | \
			 (ctm_mm_flag(MMF_HAS_MDWE_NO_INHERIT, mm) ? CTM_MM_NO_INHERIT : 0))
#elif LINUX_VERSION_CODE >= KERNEL_VERSION(6, 3, 0)
#define ctm_mm_mdwe(mm)	(ctm_mm_flag(MMF_HAS_MDWE, mm) ? CTM_MM_NO_EXEC_GAIN : 0)
#else
#define ctm_mm_mdwe(mm)	0
#endif

/* f122a08b197d "capability: just use a 'u64' instead of a 'u32[2]' array" (6.3) */
static inline u64 ctm_cap_u64(kernel_cap_t c)
{
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 3, 0)
	return c.val;
#else
	return (u64)c.cap[1] << 32 | c.cap[0];
#endif
}

/*
 * The list of POSIX timers is an hlist since 6.12. The series of "signal: Provide
 * ignored_posix_timers list" (6.13) replaced two fields with it_status: 0 means disarmed, 1 armed,
 * and 2 that the signal is queued.
 */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 12, 0)
#define ctm_for_each_timer(pos, signal) \
	hlist_for_each_entry(pos, &(signal)->posix_timers, list)
#else
#define ctm_for_each_timer(pos, signal) \
	list_for_each_entry(pos, &(signal)->posix_timers, list)
#endif
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 13, 0)
#define ctm_timer_armed(tmr)	((tmr)->it_status == 1)
#define ctm_timer_queued(tmr)	((tmr)->it_status == 2)
#else
#define ctm_timer_armed(tmr)	((tmr)->it_active && !((tmr)->it_requeue_pending & 1))
#define ctm_timer_queued(tmr)	((tmr)->it_requeue_pending & 1)
#endif

/*
 * "posix-timers: Ensure timer ID search-loop limit is valid" (6.5, 6.1.42) named this field. It
 * became an atomic_t in 6.15.
 */
static inline void ctm_set_next_timer_id(u32 id)
{
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 1, 42)
	BUILD_BUG_ON(sizeof(current->signal->next_posix_timer_id) != sizeof(id));
	WRITE_ONCE(*(u32 *)&current->signal->next_posix_timer_id, id);
#endif
}

/* "posix-timers: Embed sigqueue in struct k_itimer" (6.13) */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 13, 0)
#define ctm_timer_info(tmr)	(&(tmr)->sigq.info)

/* The signal of a timer that has been set or deleted since stays queued, but is never delivered. */
static inline bool ctm_signal_is_void(const struct sigqueue *q)
{
	const struct k_itimer *tmr = container_of(q, struct k_itimer, sigq);

	return q->flags & SIGQUEUE_PREALLOC && tmr->it_signal_seq != tmr->it_sigqueue_seq;
}
#else
#define ctm_signal_is_void(q)	false
#define ctm_timer_info(tmr)	(&(tmr)->sigq->info)
#endif

/* 98cfa4630912 "x86: Introduce userspace API for shadow stack" (6.6) */
#ifdef CONFIG_X86_USER_SHADOW_STACK
#define ctm_task_shadow_stack(t)	((t)->thread.features & 1)
#else
#define ctm_task_shadow_stack(t)	false
#endif

/*
 * Since 33d8b5d78264 "eventfd: show the EFD_SEMAPHORE flag in fdinfo" (6.6), fdinfo shows whether
 * an eventfd is a semaphore. Older kernels have the flag only in the private structure, whose
 * layout is the same from 5.2 to 6.5.
 */
#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 6, 0)
struct ctm_compat_eventfd {
	struct kref kref;
	wait_queue_head_t wqh;
	__u64 count;
	unsigned int flags;
	int id;
};
#define ctm_eventfd_semaphore(f, shown) \
	(!!(((struct ctm_compat_eventfd *)(f)->private_data)->flags & EFD_SEMAPHORE))
#else
#define ctm_eventfd_semaphore(f, shown)	(shown)
#endif

/*
 * fdinfo shows no remaining time both for a disarmed timerfd and for one whose interrupt is late,
 * and none for a periodic one that has not been read, so only the timer itself tells when it fires.
 * It does not show a cancellation either. The private structure has begun in this way since
 * 11ffa9d6065f "timerfd: Add alarm timers" (3.11).
 */
struct ctm_compat_timerfd {
	union {
		struct hrtimer tmr;
		struct alarm alarm;
	};
	ktime_t interval;
	ktime_t clock_offset;
};

/* Has the clock been set since the last read? Only for a timer with TFD_TIMER_CANCEL_ON_SET. */
static inline bool ctm_timerfd_is_cancelled(const struct file *f)
{
	const struct ctm_compat_timerfd *t = f->private_data;

	return READ_ONCE(t->clock_offset) == KTIME_MAX;
}

static inline const struct hrtimer *ctm_timerfd_timer(const struct file *f, int clock)
{
	const struct ctm_compat_timerfd *t = f->private_data;
	bool alarm = clock == CLOCK_REALTIME_ALARM || clock == CLOCK_BOOTTIME_ALARM;

	return alarm ? &t->alarm.timer : &t->tmr;
}

/*
 * VMA flags that older kernels lack: "mm: add MAP_DROPPABLE" (6.11), 8be7258aad44 "mseal: add mseal
 * syscall" (6.10), "x86/mm: Introduce VM_SHADOW_STACK" (6.6).
 */
#ifndef VM_DROPPABLE
#define VM_DROPPABLE		0
#endif
#ifndef VM_SEALED
#define VM_SEALED		0
#endif
#ifndef VM_SHADOW_STACK
#define VM_SHADOW_STACK		0
#endif

/*
 * Guard regions came with 662df3e5c376 "mm: madvise: implement lightweight guard page mechanism"
 * (6.13). VM_MAYBE_GUARD, which marks the VMAs that may have them, and the softleaf helpers came in
 * 6.19. On the kernels in between, a VMA with guard regions cannot be read.
 */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 19, 0)
#include <linux/swap.h>
#include <linux/leafops.h>
#define ctm_pte_guard(pte) \
	(pte_is_marker(pte) && softleaf_is_guard_marker(softleaf_from_pte(pte)))
#else
#define VM_MAYBE_GUARD		0
#define ctm_pte_guard(pte)	false
#endif

/*
 * Is the page mapped by several processes? This is only an estimate. page_mapcount() went in 6.11,
 * and 6.15 renamed folio_likely_mapped_shared().
 */
static inline bool ctm_page_shared(struct page *page)
{
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 15, 0)
	return folio_maybe_mapped_shared(page_folio(page));
#elif LINUX_VERSION_CODE >= KERNEL_VERSION(6, 10, 0)
	return folio_likely_mapped_shared(page_folio(page));
#else
	return page_mapcount(page) > 1;
#endif
}

/* "for_each_alias(): helper macro for iterating through dentries of given inode" (7.x) */
#ifndef for_each_alias
#define for_each_alias(dentry, inode) \
	hlist_for_each_entry(dentry, &(inode)->i_dentry, d_u.d_alias)
#endif

#ifndef PID_FS_MAGIC		/* "pidfd: add pidfs" (6.9) */
#define PID_FS_MAGIC		0x50494446
#endif

#ifndef SO_PEERPIDFD		/* 7b26952a91cf "net: core: add getsockopt SO_PEERPIDFD" (6.5) */
#define SO_PEERPIDFD		77
#endif

#include <net/af_unix.h>

#define CTM_PASSES_CRED		1u	/* SO_PASSCRED */
#define CTM_PASSES_OTHER	2u	/* SO_PASSSEC, SO_PASSPIDFD, SO_INQ, or no SO_PASSRIGHTS */

/* Returns the CTM_PASSES_* flags of a unix socket. Hold its file, or rcu_read_lock(). */
static inline unsigned int ctm_sock_passes(const struct sock *sk)
{
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 16, 0)
	/* 0e81cfd971dc "af_unix: Move SOCK_PASS{CRED,PIDFD,SEC} to struct sock" */
	bool cred = sk->sk_scm_credentials, other = sk->sk_scm_security || sk->sk_scm_pidfd;

	other |= sk->sk_family == AF_UNIX && !sk->sk_scm_rights;
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 17, 0)
	/* "af_unix: Introduce SO_INQ." */
	other |= sk->sk_family == AF_UNIX && READ_ONCE(unix_sk(sk)->recvmsg_inq);
#endif
#else
	const struct socket *sock = READ_ONCE(sk->sk_socket);
	bool cred = sock && test_bit(SOCK_PASSCRED, &sock->flags);
	bool other = sock && test_bit(SOCK_PASSSEC, &sock->flags);

#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 5, 0)
	/* 5e2ff6704a27 "scm: add SO_PASSPIDFD and SCM_PIDFD" */
	other |= sock && test_bit(SOCK_PASSPIDFD, &sock->flags);
#endif
#endif

	return (cred ? CTM_PASSES_CRED : 0) | (other ? CTM_PASSES_OTHER : 0);
}

#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 13, 0)
#include <linux/security.h>

/* "lsm: add the lsm_prop data structure", "lsm: use lsm_prop in security_current_getsecid" */
struct lsm_prop {
	u32 secid;
};

static inline void security_task_getlsmprop_obj(struct task_struct *p, struct lsm_prop *prop)
{
	security_task_getsecid_obj(p, &prop->secid);
}
#endif

/* ---- remote/ ---- */
#include <linux/mount.h>

/*
 * b74d24f7a74f "fs: port ->getattr() to pass mnt_idmap" and its series (6.3). Older kernels pass a
 * user namespace instead.
 */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 3, 0)
#define ctm_idmap		mnt_idmap
#define ctm_mnt_idmap(mnt)	mnt_idmap(mnt)
#else
#define ctm_idmap		user_namespace
#define ctm_mnt_idmap(mnt)	mnt_user_ns(mnt)
#endif

/*
 * 33b3b041543e "splice: Add a func to do a splice from an O_DIRECT file without ITER_PIPE" (6.5,
 * renamed by b85930a07fa1). Older kernels use generic_file_splice_read() for this.
 */
#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 5, 0)
#define copy_splice_read generic_file_splice_read
#endif

/*
 * Since 6.5, FUSE splices from its page cache without going through its read function. The function
 * fuse_splice_read() came with passthrough, in 6.9.
 */
#define CTM_FUSE_SPLICES_CACHE	(LINUX_VERSION_CODE >= KERNEL_VERSION(6, 9, 0))

/* "fs: add RWF_NOSIGNAL flag for pwritev2" (6.18) */
#ifndef IOCB_NOSIGNAL
#define IOCB_NOSIGNAL	0
#endif

/* "fuse: support idmapped ->setattr op" (6.12) has given fuse_do_setattr() a new first argument. */
#define CTM_FUSE_TAKES_IDMAP	(LINUX_VERSION_CODE >= KERNEL_VERSION(6, 12, 0))

/* da549bdd15c2 "dentry: switch the lists of children to hlist" (6.8) */
#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 8, 0)
#define ctm_for_each_child(child, dir)	list_for_each_entry(child, &(dir)->d_subdirs, d_child)

/* Put the unused cursor @new of dcache_readdir() where @old is. Needs the directory's d_lock. */
static inline void ctm_copy_cursor(struct dentry *new, struct dentry *old)
{
	if (!list_empty(&old->d_child))
		list_add(&new->d_child, &old->d_child);
}
#else
#define ctm_for_each_child(child, dir)	hlist_for_each_entry(child, &(dir)->d_children, d_sib)

static inline void ctm_copy_cursor(struct dentry *new, struct dentry *old)
{
	if (!hlist_unhashed(&old->d_sib))
		hlist_add_behind(&new->d_sib, &old->d_sib);
}
#endif

/* 269aed7014b3 "fs: move file_start_write() into vfs_iter_write()" (6.8) */
#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 8, 0)
static inline ssize_t ctm_compat_iter_write(struct file *file, struct iov_iter *iter,
					    loff_t *pos, rwf_t flags)
{
	ssize_t n;

	file_start_write(file);
	n = vfs_iter_write(file, iter, pos, flags);
	file_end_write(file);
	return n;
}
#define vfs_iter_write ctm_compat_iter_write
#endif

#include <linux/splice.h>

/* da40448ce4eb "fs: move file_start_write() into direct_splice_actor()" (6.8) */
static inline long ctm_splice_direct(struct file *in, loff_t *from, struct file *out, loff_t *to,
				     size_t len)
{
	bool locks = LINUX_VERSION_CODE < KERNEL_VERSION(6, 8, 0);
	long n;

	if (locks)
		file_start_write(out);
	n = do_splice_direct(in, from, out, to, len, 0);
	if (locks)
		file_end_write(out);
	return n;
}

/* "signal: Remove task argument from dequeue_signal()" (6.12) */
#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 12, 0)
#define dequeue_signal(mask, info, type) dequeue_signal(current, mask, info, type)
#endif

/*
 * def3ae83da02 "fs: store real path instead of fake path in backing file f_path" (6.7). Since then,
 * f_path of a file mapped through overlayfs is the path in the layer. Before, it was the path that
 * the user sees.
 */
#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 7, 0)
#include <linux/fs.h>
static inline const struct path *file_user_path(const struct file *f)
{
	return &f->f_path;
}
#endif

/*
 * Since "x86/fpu: Make task_struct::thread constant size" and its debug check (6.16),
 * x86_task_fpu() warns when it is called for a kernel thread. The regset for another task's
 * extended state calls it for current, only to compare addresses. Clear PF_KTHREAD during the call,
 * with interrupts off so that no other code on this CPU sees the change.
 */
#include <linux/regset.h>
static inline int ctm_regset_get(struct task_struct *t, const struct user_regset *rs,
				 unsigned int size, void *data)
{
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 16, 0)
	unsigned int kthread = current->flags & PF_KTHREAD;
	unsigned long irq;
	int ret;

	local_irq_save(irq);
	current->flags &= ~kthread;
	ret = regset_get(t, rs, size, data);
	current->flags |= kthread;
	local_irq_restore(irq);
	return ret;
#else
	return regset_get(t, rs, size, data);
#endif
}

/*
 * Since "net: introduce and use custom sockopt socket flag" (6.2), SOL_SOCKET options can be passed
 * to rsock_setsockopt(). Older kernels store them in the proxy's struct sock, so a job goes home
 * for those that the module does not mirror.
 */
#include <linux/net.h>
#define CTM_SOCK_TAKES_OPTIONS	(LINUX_VERSION_CODE >= KERNEL_VERSION(6, 2, 0))
static inline void ctm_sock_take_options(struct socket *sock)
{
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 2, 0)
	set_bit(SOCK_CUSTOM_SOCKOPT, &sock->flags);
#endif
}

/* a08c7193e4f1 "mm/filemap: remove hugetlb special casing in filemap.c" (6.7) */
#define CTM_HUGETLB_HUGE_INDEX	(LINUX_VERSION_CODE < KERNEL_VERSION(6, 7, 0))

/* The last parameters of proto_ops.accept: 92ef0fd55ac8 "net: change proto and proto_ops accept" */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 10, 0)
#define CTM_ACCEPT_PARAMS	struct proto_accept_arg *arg
#define CTM_ACCEPT_FLAGS	(arg->flags)
#else
#define CTM_ACCEPT_PARAMS	int flags, bool kern
#define CTM_ACCEPT_FLAGS	flags
#endif

/* dc97391e6610 "sock: Remove ->sendpage*() in favour of sendmsg(MSG_SPLICE_PAGES)" (6.5) */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 5, 0)
#define CTM_NO_SENDPAGE
#else
/* sendmsg() must be able to tell these calls from others. */
static inline ssize_t ctm_no_sendpage(struct socket *sock, struct page *page, int offset,
				      size_t size, int flags)
{
	return sock_no_sendpage(sock, page, offset, size, flags | MSG_SPLICE_PAGES);
}

#define CTM_NO_SENDPAGE		.sendpage = ctm_no_sendpage,
#endif

/* Older kernels export this function but may not declare it for modules. */
#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 12, 0)
int vfs_path_lookup(struct dentry *, struct vfsmount *, const char *, unsigned int, struct path *);
#endif

/*
 * For struct folio_batch. Its own header was renamed by 7.2, but writeback.h has included it since
 * 6.9.
 */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 9, 0)
#include <linux/writeback.h>
#else
#include <linux/pagevec.h>
#endif

/* Returns true if the process has requested AMX tile registers. Images do not record that. */
static inline bool ctm_task_amx(struct task_struct *t)
{
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 16, 0)
	/* Open-coded x86_task_fpu(), which is not exported with CONFIG_X86_DEBUG_FPU. */
	struct fpu *fpu = (void *)t->group_leader + sizeof(*t);
	u64 perm = READ_ONCE(fpu->perm.__state_perm);
#else
	u64 perm = READ_ONCE(t->group_leader->thread.fpu.perm.__state_perm);
#endif
	return perm & XFEATURE_MASK_XTILE_DATA;
}

/* ---- store/, base/trace.h ---- */
/* 5f60d5f6bbc1 "move asm/unaligned.h to linux/unaligned.h" (6.12) */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 12, 0)
#include <linux/unaligned.h>
#else
#include <asm/unaligned.h>
#endif

/* ---- store/data.c ---- */
/* "mm: update shmem_[kernel]_file_*() functions to use vma_flags_t" (7.0) */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(7, 0, 0)
#define CTM_SHMEM_NORESERVE	mk_vma_flags(VMA_NORESERVE_BIT)
#else
#define CTM_SHMEM_NORESERVE	VM_NORESERVE
#endif

/*
 * ---- private kernel structures ----
 *
 *   process/sysv.h  the containers of struct kern_ipc_perm  ipc/shm.c, ipc/sem.c
 *   seccomp.h       struct seccomp_filter                   kernel/seccomp.c
 *   dump/inotify.c  struct inotify_inode_mark               fs/notify/inotify/inotify.h
 *   dump/inotify.c  struct inotify_event_info               fs/notify/inotify/inotify.h
 *   eventpoll.h     the end of struct epitem                fs/eventpoll.c
 *   eventpoll.h     the start of struct eventpoll           fs/eventpoll.c
 *   dump/netlink.c  the start of struct netlink_sock        net/netlink/af_netlink.h
 *   dump/unix.c     struct unix_skb_parms                   net/unix/af_unix.h
 *
 * The module's copies were compared with these files for 6.1 to 7.2. Compare them again before you
 * raise the version limit. Where the layouts may differ, the module does not access these
 * structures and refuses to dump a process that has such state.
 */
#define CTM_LAYOUTS_KNOWN \
	(!IS_ENABLED(CONFIG_RANDSTRUCT) && LINUX_VERSION_CODE < KERNEL_VERSION(7, 3, 0))

/* ---- dump/inotify.c ---- */
#include <linux/fsnotify_backend.h>

/* "fsnotify: pass object pointer and type to fsnotify mark helpers" (6.10) */
static inline struct inode *ctm_mark_inode(const struct fsnotify_mark *mark)
{
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 10, 0)
	return mark->connector->obj;
#else
	return container_of(mark->connector->obj, struct inode, i_fsnotify_marks);
#endif
}

/* ---- sched/tick.c ---- */
#include <linux/hrtimer.h>

/* 86dd6c04ef9f "sched/balancing: Rename scheduler_tick() => sched_tick()" (6.10) */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 10, 0)
#define CTM_SCHED_TICK	"sched_tick"
#else
#define CTM_SCHED_TICK	"scheduler_tick"
#endif

/* 908a1d775422 "hrtimers: Introduce hrtimer_setup() to replace hrtimer_init()" (6.13) */
#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 13, 0)
static inline void hrtimer_setup(struct hrtimer *t, enum hrtimer_restart (*fn)(struct hrtimer *),
				 clockid_t clock, const enum hrtimer_mode mode)
{
	hrtimer_init(t, clock, mode);
	t->function = fn;
}
#endif

/* ---- process/pids.c ---- */

/* 7863dcc72d0f "pid: allow pid_max to be set per pid namespace"; a new one has the highest limit */
#define CTM_PID_MAX_PER_NS	(LINUX_VERSION_CODE >= KERNEL_VERSION(6, 14, 0))

/* ---- lifecycle/task_dirs.c ---- */

/* 5be1fa8abd7b "Pass parent directory inode and expected name to ->d_revalidate()" (6.14) */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 14, 0)
#define CTM_REVALIDATE_PARAMS \
	struct inode *dir, const struct qstr *name, struct dentry *dentry, unsigned int flags
#else
#define CTM_REVALIDATE_PARAMS	struct dentry *dentry, unsigned int flags
#endif

/* "fs: new accessor methods for atime and mtime" (6.7) */
#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 7, 0)
static inline void simple_inode_init_ts(struct inode *inode)
{
	inode->i_ctime = current_time(inode);
	inode->i_mtime = inode->i_ctime;
	inode->i_atime = inode->i_ctime;
}
#endif

/* ---- remote/homefs_devices.c ---- */

/* "fs: remove the inode argument to ->d_real() method" (6.9). A lookup of the data could fail. */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 9, 0)
#define ctm_layer_dentry(dentry)	d_real(dentry, D_REAL_METADATA)
#else
#define ctm_layer_dentry(dentry)	d_real(dentry, NULL)
#endif

/* ---- remote/homefs_mount.c ---- */

/* The hash value of an inode has the type of its number, which newer kernels have widened. */
#define ctm_inode_hash_t	typeof(((struct inode *)NULL)->i_ino)

/* Look a name up in a directory that the caller has locked. */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 16, 0)
#define ctm_lookup_locked(name, dir)	lookup_noperm(&QSTR(name), dir)
#else
static inline struct dentry *ctm_lookup_locked(const char *name, struct dentry *dir)
{
	return lookup_one_len(name, dir, strlen(name));
}
#endif

/* "fs: rename current get acl method" (6.2) */
#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 2, 0)
#define get_inode_acl(inode, type)	get_acl(inode, type)
#endif

/* "fs: new accessor methods for atime and mtime" (6.7) */
#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 7, 0)
#define ctm_inode_mtime(inode)	((inode)->i_mtime)
#else
#define ctm_inode_mtime(inode)	inode_get_mtime(inode)
#endif

/* "fs: add ctime accessors infrastructure" (6.6) */
#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 6, 0)
#define ctm_inode_ctime(inode)	((inode)->i_ctime)
#else
#define ctm_inode_ctime(inode)	inode_get_ctime(inode)
#endif

/* "fs: provide accessors for ->i_state" (6.19) */
#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 19, 0)
#define inode_state_read_once(inode)	READ_ONCE((inode)->i_state)
#define inode_state_set(inode, flags)	((inode)->i_state |= (flags))
#endif

/* "ipc/sem: use flexible array in 'struct sem_undo'" (6.6). Before, a pointer led to it. */
#define CTM_UNDO_HAS_POINTER	(LINUX_VERSION_CODE < KERNEL_VERSION(6, 6, 0))

/*
 * Drop a reference to an nsproxy unless it is the last, and return whether it was dropped. The
 * count is an atomic_t in 6.1, and later a refcount_t, which wraps one.
 */
#define ctm_nsproxy_put_shared(ns)	atomic_add_unless((atomic_t *)&(ns)->count, -1, 1)

#endif /* CTM_COMPAT_H */
