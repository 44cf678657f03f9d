/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The page in continuumd's address space through which keys are passed to kernel TLS.
 */
#ifndef CTM_NET_KTLS_H
#define CTM_NET_KTLS_H

#include <linux/types.h>

struct mm_struct;
struct task_struct;

/**
 * ctm_ktls_register() - register a page of the calling process, replacing any earlier one
 * @addr: user address of the page
 *
 * Context: continuumd, in NODE_UP or NODE_SET. May sleep.
 * Return: 0, -EINVAL (not page aligned) or -EFAULT (not writable).
 */
int ctm_ktls_register(unsigned long addr);
void ctm_ktls_unregister(void);
/**
 * ctm_ktls_daemon() - check whether continuumd runs
 *
 * Return: true if a page is registered and its process is still alive.
 */
bool ctm_ktls_daemon(void);
/**
 * ctm_daemon_task() - find continuumd, the process that registered the page
 *
 * Return: its task, with a reference, or NULL.
 */
struct task_struct *ctm_daemon_task(void);
/**
 * ctm_daemon_scratch() - borrow one byte of user memory, for an interface that takes no other kind
 * @byte: receives its address in continuumd's page; all borrowers get the same one
 *
 * Return: continuumd's mm, to be released with mmput(), or NULL if none has registered.
 */
struct mm_struct *ctm_daemon_scratch(char __user **byte);
/**
 * ctm_daemon_borrow() - call a function that takes its argument only from user memory
 * @call: gets the address of a copy of @buf in continuumd's page, and @data. It must not wait for
 *	a user, because all callers take turns.
 * @data: for @call
 * @buf: the argument; receives the changes to the copy
 * @size: of @buf; less than PAGE_SIZE
 *
 * Context: May sleep. @call runs in a kernel worker.
 * Return: the result of @call, -ENOTCONN if no page is registered, or -EFAULT.
 */
int ctm_daemon_borrow(int (*call)(void __user *copy, void *data), void *data, void *buf,
		      size_t size);

#endif /* CTM_NET_KTLS_H */
