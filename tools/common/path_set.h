/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A set of paths: a tree of tsearch(3) whose keys are strings from malloc(3). NULL is the empty set.
 */
#ifndef COMMON_PATH_SET_H
#define COMMON_PATH_SET_H

#include <search.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

static inline int path_set_compare(const void *a, const void *b)
{
	return strcmp(a, b);
}

static inline bool path_set_has(void *set, const char *path)
{
	return tfind(path, &set, path_set_compare);
}

/* Add a copy of @path, unless the set has it. Return false if there is no memory. */
static inline bool path_set_add(void **set, const char *path)
{
	char *copy;

	if (path_set_has(*set, path))
		return true;
	copy = strdup(path);
	if (copy && tsearch(copy, set, path_set_compare))
		return true;
	free(copy);
	return false;
}

#endif /* COMMON_PATH_SET_H */
