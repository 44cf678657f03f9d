/* SPDX-License-Identifier: GPL-2.0 */
/* Waits with a deadline, for locks and memory that a user can hold up. */
#ifndef CTM_PROCESS_DEADLINE_H
#define CTM_PROCESS_DEADLINE_H

#include <linux/fs.h>
#include <linux/workqueue.h>

#include "process/registry.h"

/**
 * ctm_mutex_lock() - take a mutex that a user's task can hold during a page fault
 * @lock: the mutex
 * @timeout_ms: how long to wait
 *
 * Return: true if the caller has the lock.
 */
bool ctm_mutex_lock(struct mutex *lock, unsigned int timeout_ms);

/**
 * ctm_dir_lock() - lock a directory, waiting a quarter of a second at most
 * @dir: the directory. A reader holds its lock while it copies entries to its buffer.
 * @shared: lock it as inode_lock_shared() does, and not as inode_lock()
 *
 * Return: true if the caller has the lock.
 */
bool ctm_dir_lock(struct inode *dir, bool shared);

/**
 * ctm_op_lock() - take a process's op_lock
 * @p: the process
 * @timeout_ms: how long to wait
 *
 * Return: true if the caller has the lock.
 */
bool ctm_op_lock(struct ctm_process *p, unsigned int timeout_ms);

/**
 * ctm_op_try() - take a process's op_lock if it is free, or else make a pre-copy give way
 * @p: the process
 *
 * Return: true if the caller has the lock. If not, it should try again soon.
 */
bool ctm_op_try(struct ctm_process *p);

/**
 * struct ctm_alarm - ends the killable waits of a kernel worker after ten seconds
 * @work: sends the signal
 * @task: the worker
 */
struct ctm_alarm {
	struct delayed_work work;
	struct task_struct *task;
};

/**
 * ctm_alarm_set() - limit the killable waits of the current worker, until ctm_alarm_clear()
 * @a: on the caller's stack
 *
 * This is for kernel functions that take mmap_lock for writing. They then fail with -EINTR. It has
 * no effect on a user task, which can be killed anyway.
 */
void ctm_alarm_set(struct ctm_alarm *a);
void ctm_alarm_clear(struct ctm_alarm *a);

/**
 * ctm_op_wait() - take a process's op_lock, and make a pre-copy that holds it give way
 * @p: the process
 *
 * Return: 0, or -EINTR if the caller was killed.
 */
int ctm_op_wait(struct ctm_process *p);

/**
 * ctm_mmap_lock() - take the mmap_lock of a process for reading, waiting ten seconds at most
 * @mm: its address space
 *
 * Return: 0, -ETIMEDOUT, or -EINTR if the caller was killed.
 */
int ctm_mmap_lock(struct mm_struct *mm);

/**
 * ctm_access_memory() - read or write a few bytes of a task's memory
 * @t: the task
 * @addr: the address in that task
 * @buf: the data
 * @len: its size, at most PAGE_SIZE
 * @flags: FOLL_FORCE to read, or FOLL_WRITE
 *
 * Unlike access_process_vm(), this fails instead of waiting for a page from a FUSE server.
 *
 * Return: true if all bytes were copied.
 */
bool ctm_access_memory(struct task_struct *t, unsigned long addr, void *buf, size_t len,
		       unsigned int flags);

/* The same for an address space that the caller holds, and for any length. */
bool ctm_access_mm(struct mm_struct *mm, unsigned long addr, void *buf, size_t len,
		   unsigned int flags);

/* Return the number of bytes before the first page that cannot be read without a user's help. */
u64 ctm_read_memory(struct task_struct *t, u64 start, void *buf, u64 len);

#endif /* CTM_PROCESS_DEADLINE_H */
