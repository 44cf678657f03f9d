/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What the processes on this node use.
 */
#ifndef CTM_PROCESS_USAGE_H
#define CTM_PROCESS_USAGE_H

#include "process/registry.h"

/**
 * ctm_group_cpu() - add up the CPU time of a thread group
 * @leader: its leader; the caller holds RCU
 *
 * Return: the time in ns.
 */
u64 ctm_group_cpu(struct task_struct *leader);

/**
 * ctm_task_rss() - get the resident size of a task
 * @t: the task; the caller holds RCU or a reference
 *
 * It includes swapped pages, because a destination or a checkpoint needs room for them too.
 *
 * Return: the size in bytes, or 0 if the task has no mm.
 */
u64 ctm_task_rss(struct task_struct *t);

/* The same in pages, for one @counter such as MM_FILEPAGES. */
u64 ctm_task_pages(struct task_struct *t, int counter);

/**
 * ctm_process_member() - find any member of a process; members can outlive the leader
 * @p: the process
 *
 * Return: a reference to a task, which is exiting only if all are; or NULL if none is here.
 */
struct task_struct *ctm_process_member(struct ctm_process *p);

/**
 * ctm_process_memcg() - find the memory cgroup of a process
 * @p: the process
 *
 * Return: a reference for mem_cgroup_put(), or NULL if the process has no task here.
 */
struct mem_cgroup *ctm_process_memcg(struct ctm_process *p);

/**
 * ctm_process_info() - describe a process from what this node knows
 * @p: the process
 * @out: receives the description
 */
void ctm_process_info(struct ctm_process *p, struct ctm_info *out);

/**
 * ctm_process_usage() - get the CPU time and memory of a process
 * @p: the process
 * @cpu_ns: receives its CPU time on all hosts
 * @rss: receives its resident size in bytes
 *
 * Return: false if the process no longer runs here.
 */
bool ctm_process_usage(struct ctm_process *p, u64 *cpu_ns, u64 *rss);

/**
 * ctm_process_brought() - record the CPU time that the tasks were restored with
 * @p: a process that has just been restored and does not run yet
 */
void ctm_process_brought(struct ctm_process *p);

/**
 * ctm_process_runnable() - count the runnable tasks in all capsules on this node
 *
 * Also updates p->tasks and p->running_now of each process.
 *
 * Context: may sleep.
 * Return: the number of tasks that run or wait for a CPU.
 */
unsigned int ctm_process_runnable(void);

/**
 * ctm_process_note_cpuset() - record the CPUs that the program can list on this node
 * @p: a process that is starting or arriving
 * @pid: one of its tasks, which is in its cgroup and has not been bound yet
 */
void ctm_process_note_cpuset(struct ctm_process *p, struct pid *pid);

/**
 * ctm_thread_is_bound() - check whether the program has bound a thread to some of its CPUs
 * @p: the process
 * @t: one of its threads
 *
 * Return: true if so.
 */
bool ctm_thread_is_bound(const struct ctm_process *p, const struct task_struct *t);

/**
 * ctm_process_needs() - find what a process needs of a destination, for ctm_abi_check()
 * @p: the process
 * @fresh: examine its threads now, instead of using the last load sample
 *
 * Return: its CTM_ADOPT_* and CTM_NEEDS_* flags.
 */
u32 ctm_process_needs(struct ctm_process *p, bool fresh);

#endif /* CTM_PROCESS_USAGE_H */
