/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The end of a process.
 */
#ifndef CTM_LIFECYCLE_EXIT_H
#define CTM_LIFECYCLE_EXIT_H

#include "process/registry.h"

/**
 * ctm_process_ended() - unhost a process that has ended here, and report that to its home node
 * @p: the process
 * @status: its wait status
 * @end: how it ended
 * @cpu_ns: the CPU time that it used on this host
 */
void ctm_process_ended(struct ctm_process *p, int status, enum ctm_end end, u64 cpu_ns);

/**
 * ctm_process_stillborn() - report the exit of a child that home knows of but that never started
 * @p: the child; it is forgotten unless this node is its home
 */
void ctm_process_stillborn(struct ctm_process *p);

/**
 * ctm_exit_mark_taken() - record, at home, that no wait of its parent may report a child any more
 * @p: the child
 */
void ctm_exit_mark_taken(struct ctm_process *p);

/**
 * ctm_exit_is_awaited() - check, at home, whether a living parent has yet to collect an exit record
 * @p: any process
 *
 * Context: any.
 * Return: true if @p has ended, and its record must be kept for its parent.
 */
bool ctm_exit_is_awaited(const struct ctm_process *p);

/**
 * ctm_process_on_end() - register, at module init, a hook for the end of a process
 * @fn: called on the home node
 */
void ctm_process_on_end(void (*fn)(struct ctm_process *p));

#endif /* CTM_LIFECYCLE_EXIT_H */
