// SPDX-License-Identifier: GPL-2.0
/*
 * Waits with a deadline, for locks and memory that a user can hold up.
 *
 * A user's FUSE server decides how long a page fault takes. The faulting thread may hold mmap_lock
 * or the mutex of a pipe meanwhile, and a checkpoint or fork that needs the page holds p->op_lock.
 * The kernel has no timed wait for these locks, so this file polls.
 */
#include <linux/delay.h>
#include <linux/magic.h>
#include <linux/mm.h>
#include <linux/sched/mm.h>
#include <linux/sched/signal.h>

#include "compat/compat.h"
#include "process/deadline.h"

#define MMAP_MS		10000
#define DIR_MS		250
#define PAUSE_MIN_US	50u
#define PAUSE_MAX_US	20000u

/* Sleep for a tenth of the time since @start. Return false once @timeout_ms have passed. */
static bool pause_within(ktime_t start, unsigned int timeout_ms)
{
	s64 waited = ktime_us_delta(ktime_get(), start);
	unsigned int us = clamp_t(s64, waited / 10, PAUSE_MIN_US, PAUSE_MAX_US);

	if (waited >= timeout_ms * (s64)USEC_PER_MSEC)
		return false;
	usleep_range(us, 2 * us);
	return true;
}

bool ctm_mutex_lock(struct mutex *lock, unsigned int timeout_ms)
{
	ktime_t start = ktime_get();

	while (!mutex_trylock(lock))
		if (!pause_within(start, timeout_ms))
			return false;
	return true;
}

bool ctm_dir_lock(struct inode *dir, bool shared)
{
	ktime_t start = ktime_get();

	while (!(shared ? inode_trylock_shared(dir) : inode_trylock(dir)))
		if (!pause_within(start, DIR_MS))
			return false;
	return true;
}

bool ctm_op_lock(struct ctm_process *p, unsigned int timeout_ms)
{
	return ctm_mutex_lock(&p->op_lock, timeout_ms);
}

bool ctm_op_try(struct ctm_process *p)
{
	if (mutex_trylock(&p->op_lock))
		return true;
	WRITE_ONCE(p->op_wanted, true);
	return false;
}

static void ring_alarm(struct work_struct *work)
{
	send_sig(SIGKILL, container_of(work, struct ctm_alarm, work.work)->task, 1);
}

void ctm_alarm_set(struct ctm_alarm *a)
{
	a->task = current->flags & PF_KTHREAD ? current : NULL;
	if (!a->task)
		return;
	allow_kernel_signal(SIGKILL);
	INIT_DELAYED_WORK_ONSTACK(&a->work, ring_alarm);
	schedule_delayed_work(&a->work, msecs_to_jiffies(MMAP_MS));
}

void ctm_alarm_clear(struct ctm_alarm *a)
{
	if (!a->task)
		return;
	cancel_delayed_work_sync(&a->work);
	destroy_delayed_work_on_stack(&a->work);
	disallow_signal(SIGKILL);	/* this also discards a pending one */
}

int ctm_op_wait(struct ctm_process *p)
{
	ktime_t start = ktime_get();

	while (!ctm_op_try(p)) {
		if (fatal_signal_pending(current))
			return -EINTR;
		pause_within(start, UINT_MAX);
	}
	return 0;
}

int ctm_mmap_lock(struct mm_struct *mm)
{
	ktime_t start = ktime_get();

	while (!mmap_read_trylock(mm)) {
		if (fatal_signal_pending(current))
			return -EINTR;
		if (!pause_within(start, MMAP_MS))
			return -ETIMEDOUT;
	}
	return 0;
}

static bool may_fault(const struct vm_area_struct *vma, unsigned int flags)
{
	unsigned long fs = vma->vm_file ? file_inode(vma->vm_file)->i_sb->s_magic : TMPFS_MAGIC;

	return flags & FOLL_WRITE ? fs == TMPFS_MAGIC : fs != FUSE_SUPER_MAGIC;
}

/* Copy within one page. The caller holds mmap_lock. */
static bool access_page(struct mm_struct *mm, unsigned long addr, void *buf, size_t len,
			unsigned int flags)
{
	struct vm_area_struct *vma = vma_lookup(mm, addr);
	struct page *page;

	if (!vma)
		return false;
	if (!may_fault(vma, flags))
		flags |= FOLL_NOFAULT;
	if (get_user_pages_remote(mm, addr & PAGE_MASK, 1, flags, &page, NULL) != 1)
		return false;
	if (flags & FOLL_WRITE) {
		memcpy(page_address(page) + offset_in_page(addr), buf, len);
		set_page_dirty(page);
	} else {
		memcpy(buf, page_address(page) + offset_in_page(addr), len);
	}
	put_page(page);
	return true;
}

bool ctm_access_mm(struct mm_struct *mm, unsigned long addr, void *buf, size_t len,
		   unsigned int flags)
{
	size_t done, part;

	if (ctm_mmap_lock(mm))
		return false;
	for (done = 0; done < len; done += part) {
		part = min_t(size_t, len - done, PAGE_SIZE - offset_in_page(addr + done));
		if (!access_page(mm, addr + done, buf + done, part, flags))
			break;
	}
	mmap_read_unlock(mm);
	return done == len;
}

bool ctm_access_memory(struct task_struct *t, unsigned long addr, void *buf, size_t len,
		       unsigned int flags)
{
	struct mm_struct *mm = get_task_mm(t);
	bool done;

	if (!mm)
		return false;
	done = len <= PAGE_SIZE && ctm_access_mm(mm, addr, buf, len, flags);
	mmput_async(mm);	/* the last reference would write mapped files back */
	return done;
}

u64 ctm_read_memory(struct task_struct *t, u64 start, void *buf, u64 len)
{
	u64 done, part;

	for (done = 0; done < len; done += part) {
		part = min_t(u64, len - done, PAGE_SIZE - offset_in_page(start + done));
		if (!ctm_access_memory(t, start + done, buf + done, part, FOLL_FORCE))
			break;
	}
	return done;
}
