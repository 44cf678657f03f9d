/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Makes a process group that has no leader. The keeper and the restorer share this.
 */
#ifndef RESTORER_GROUP_H
#define RESTORER_GROUP_H

#include "sys.h"

/**
 * group_open() - make a process group whose only member is a child that has exited
 * @id: the id of the group, or 0 for the next free one
 * @flags: CLONE_VM, which saves time, or 0 if the child gets another time namespace
 *
 * Return: the id or -errno. Call group_close() once another process has joined.
 */
static inline long group_open(__s32 id, __u64 flags)
{
	struct clone_args args = {
		.flags = flags | CLONE_FILES, .set_tid = id ? (__u64)&id : 0, .set_tid_size = !!id,
	};
	long pid;

	/* The child must not touch the stack. */
	asm volatile("syscall; test %%eax, %%eax; jnz 1f; mov %4, %%eax; syscall; 1:"
		     : "=a"(pid)
		     : "0"((long)__NR_clone3), "D"(&args), "S"(sizeof(args)), "i"(__NR_exit)
		     : "rcx", "r11", "memory");
	return pid < 0 ? pid : SYS(setpgid, pid, pid) ?: pid;
}

static inline void group_close(__s32 id)
{
	SYS(wait4, id, 0, W_ALL, 0);
}

#endif /* RESTORER_GROUP_H */
