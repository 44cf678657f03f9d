// SPDX-License-Identifier: GPL-2.0
/*
 * Counts the children that work for each user; see helper.h.
 */
#include <stdlib.h>
#include <unistd.h>

#include "common/descriptors.h"
#include "helper.h"

static struct charge {
	struct charge *next;
	enum helper_kind kind;
	pid_t pid;
	uid_t uid;
} *charges;

void helper_charge(enum helper_kind kind, uid_t uid, pid_t pid)
{
	struct charge *charge = malloc(sizeof(*charge));

	if (!charge)
		return;
	*charge = (struct charge){ charges, kind, pid, uid };
	charges = charge;
}

pid_t helper_fork(enum helper_kind kind, uid_t uid, const int *keep, unsigned int count)
{
	pid_t pid = fork();

	if (!pid)
		close_all_but(keep, count);
	if (pid > 0)
		helper_charge(kind, uid, pid);
	return pid;
}

unsigned int helper_count(enum helper_kind kind, uid_t uid)
{
	unsigned int count = 0;

	for (const struct charge *charge = charges; charge; charge = charge->next)
		count += charge->kind == kind && charge->uid == uid;
	return count;
}

void helper_reaped(pid_t pid)
{
	for (struct charge **link = &charges, *charge; (charge = *link); ) {
		if (charge->pid == pid) {
			*link = charge->next;
			free(charge);
		} else {
			link = &charge->next;
		}
	}
}
