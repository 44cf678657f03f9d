/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Answers a struct ctm_tasks_call from the tasks of this node.
 */
#ifndef CTM_LIFECYCLE_TASK_INFO_H
#define CTM_LIFECYCLE_TASK_INFO_H

#include "core/rpc.h"

struct pid_namespace;

/**
 * ctm_task_info_answer() - answer a question about the tasks of one PID namespace
 * @ns: that of a job, or the initial one. The tasks of capsules are not part of the latter.
 * @c: the question. For CTM_TASKS_LIST, its number is a pid of @ns.
 * @a: a zeroed answer, with room for CTM_TASKS_DATA_MAX bytes of data
 *
 * Context: Sleeps, but waits for nothing that a user can hold up.
 * Return: 0, -ENOENT, -EACCES, -ENAMETOOLONG or -EINVAL.
 */
int ctm_task_info_answer(struct pid_namespace *ns, const struct ctm_tasks_call *c,
			 struct ctm_tasks_answer *a);

#endif /* CTM_LIFECYCLE_TASK_INFO_H */
