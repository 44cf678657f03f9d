/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Selects the processes for kill, suspend and resume, and applies the operation to each.
 */
#ifndef CONTINUUMCTL_TARGETS_H
#define CONTINUUMCTL_TARGETS_H

#include "ctl.h"

/* One selected process and the result of the operation on it. */
struct target {
	uint64_t gpid;
	const char *name;		/* as given on the command line, or NULL */
	int error;			/* 0 or -errno */
	char reason[CTM_REASON_MAX];
};

/* A list filled by targets_find() and freed by targets_free(). */
struct targets {
	struct target *list;
	size_t count;
};

/* The options that select processes. */
struct selection {
	bool all;
	const char *user;		/* name or number, or NULL */
	const char *family;		/* GPID, or NULL */
};

/**
 * targets_find() - collect the named processes and those that match a selection
 * @selection: the options
 * @names: GPID operands, NULL-terminated
 * @targets: receives the list, which may have entries even after an error
 *
 * Return: DONE, or an exit status after printing an error.
 */
int targets_find(const struct selection *selection, char **names, struct targets *targets);
void targets_free(struct targets *targets);

/**
 * targets_each() - apply an operation to all targets in parallel, and print the failures
 * @targets: the list
 * @act: the operation; it sets the target's error and reason
 * @data: passed to @act
 *
 * Return: DONE, or the exit status for the first target that failed.
 */
int targets_each(struct targets *targets, void (*act)(struct target *target, void *data), void *data);

#endif /* CONTINUUMCTL_TARGETS_H */
