// SPDX-License-Identifier: GPL-2.0
/*
 * Exits that wait for a sync; see results.h.
 */
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/reboot.h"
#include "database.h"
#include "lib/cluster.h"
#include "loop.h"
#include "results.h"

#define PAUSE_MS	1000	/* between the starts of two syncs */

struct held_exit {
	struct ctm_entry entry;
	uint64_t needs;		/* the number of the sync that covers it */
};

static struct {
	struct list held;
	uint64_t begun, done;		/* numbers of syncs */
	uint64_t begun_ms;
	pid_t child;
	bool finished;
} results;

static void drop(struct held_exit *held)
{
	*held = ((struct held_exit *)results.held.items)[--results.held.count];
}

static bool is_success(const struct ctm_entry *e)
{
	return e->end == CTM_END_EXIT && !e->status && !(e->state & CTM_ENTRY_FORGOTTEN);
}

int results_put_entry(const struct ctm_entry *entry, int error)
{
	static struct owner owner;
	struct held_exit *held = results.held.items;
	struct ctm_entry doubtful = *entry;
	/* The database has a job's owner until it gets the exit.  "run" gets a foreground job's status. */
	bool waits = is_success(entry) && database_find_owner(entry->gpid, &owner) && owner.detached;

	for (size_t i = 0; i < results.held.count; i++) {
		if (held[i].entry.gpid != entry->gpid)
			continue;
		waits = is_success(entry);
		drop(&held[i]);
	}
	held = waits && !results.finished ? list_grow(&results.held, sizeof(*held)) : NULL;
	if (held) {
		*held = (struct held_exit){ *entry, results.begun + 1 };
		doubtful.end = CTM_END_INCOMPLETE;
		doubtful.status = SIGBUS;
	}
	return error ?: database_put_entry(&doubtful);
}

bool results_are_due(void)
{
	const struct held_exit *held = results.held.items;

	for (size_t i = 0; i < results.held.count; i++)
		if (held[i].needs <= results.done)
			return true;
	return false;
}

/* After an error, the next transaction gets all entries from the module again. */
int results_put_due(int error)
{
	struct held_exit *held = results.held.items;

	for (size_t i = results.held.count; i--; ) {
		if (held[i].needs > results.done)
			continue;
		error = error ?: database_put_entry(&held[i].entry);
		drop(&held[i]);
	}
	return error;
}

void results_sync(void)
{
	if (!results.held.count || results.child > 0 || loop_now_ms() < results.begun_ms + PAUSE_MS)
		return;
	results.begun++;
	results.begun_ms = loop_now_ms();
	results.child = fork();
	if (results.child)
		return;
	close_range(0, ~0U, 0);
	reboot_sync_disks();	/* an error may be that of any disk */
	_exit(0);
}

bool results_reaped(pid_t pid, int status)
{
	if (pid != results.child)
		return false;
	results.child = 0;
	if (!status)
		results.done = results.begun;
	return !status;
}

void results_finish(void)
{
	if (results.held.count)
		reboot_sync_disks();
	results.child = 0;
	results.done = ++results.begun;
	results.finished = true;
}
