// SPDX-License-Identifier: GPL-2.0
/*
 * Exits that wait for a sync; see results.h.
 */
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/reboot.h"
#include "database.h"
#include "lib/cluster.h"
#include "lib/continuum.h"
#include "log.h"
#include "loop.h"
#include "results.h"

#define PAUSE_MS	1000	/* between the starts of two syncs */
#define NEVER		UINT64_MAX

struct held_exit {
	struct ctm_entry entry;
	uint64_t needs;		/* the number of the sync that covers it; NEVER if that has failed */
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

static bool is_live(const struct ctm_entry *e)
{
	return !e->end && !(e->state & CTM_ENTRY_FORGOTTEN);
}

static struct ctm_entry as_after_crash(struct ctm_entry e)
{
	if (is_live(&e)) {
		e.flags |= CTM_ADOPT_FILE_LOSS;
	} else {
		e.end = CTM_END_INCOMPLETE;
		e.status = SIGBUS;
	}
	e.state |= DATABASE_UNSYNCED;
	return e;
}

int results_put_entry(const struct ctm_entry *entry, int error)
{
	static struct owner owner;
	struct held_exit *held = results.held.items;
	struct ctm_entry doubtful = *entry;
	uint64_t needs = results.begun + 1;
	/* The database has a job's owner until it gets the exit.  "run" gets a foreground job's status. */
	bool waits = (is_success(entry) || (is_live(entry) && entry->state & CTM_ENTRY_UNSYNCED)) &&
		     database_find_owner(entry->family, &owner) && owner.detached;

	for (size_t i = 0; i < results.held.count; i++) {
		if (held[i].entry.gpid != entry->gpid)
			continue;
		waits = is_success(entry) || is_live(entry);
		needs = held[i].needs == NEVER ? NEVER : needs;
		drop(&held[i]);
	}
	waits &= !results.finished || needs == NEVER;
	held = waits ? list_grow(&results.held, sizeof(*held)) : NULL;
	if (held) {
		*held = (struct held_exit){ *entry, needs };
		doubtful = as_after_crash(*entry);
	}
	return error ?: database_put_entry(&doubtful);
}

void results_keep_doubt(const struct ctm_entry *entry)
{
	struct held_exit *held = entry->end == CTM_END_INCOMPLETE ?
				 list_grow(&results.held, sizeof(*held)) : NULL;

	if (held)
		*held = (struct held_exit){ *entry, NEVER };
}

static bool any_is_covered_by(uint64_t sync)
{
	const struct held_exit *held = results.held.items;

	for (size_t i = 0; i < results.held.count; i++)
		if (held[i].needs <= sync)
			return true;
	return false;
}

bool results_are_due(void)
{
	return any_is_covered_by(results.done);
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
	if (!any_is_covered_by(results.begun + 1) || results.child > 0 ||
	    loop_now_ms() < results.begun_ms + PAUSE_MS)
		return;
	results.begun++;
	results.begun_ms = loop_now_ms();
	results.child = fork();
	if (results.child)
		return;
	close_range(0, ~0U, 0);
	_exit(-reboot_sync_disks());
}

/* The kernel reports an error only once, and drops the data. So another sync would prove nothing. */
static void end_sync(int error)
{
	struct held_exit *held = results.held.items;
	char name[CONTINUUM_GPID_MAX];

	for (size_t i = 0; error && i < results.held.count; i++) {
		if (held[i].needs == NEVER)
			continue;
		held[i].needs = NEVER;
		log_error("process %s has %s, but a disk has lost data: %s.  Check its results",
			  continuum_gpid_print(held[i].entry.gpid, name),
			  held[i].entry.end ? "ended with status 0" : "closed a file", strerror(-error));
	}
	results.done = results.begun;
}

bool results_reaped(pid_t pid, int status)
{
	if (pid != results.child)
		return false;
	results.child = 0;
	if (WIFEXITED(status))
		end_sync(-WEXITSTATUS(status));
	return WIFEXITED(status);
}

void results_finish(void)
{
	int status;

	if (results.child > 0 && waitpid(results.child, &status, 0) > 0)
		results_reaped(results.child, status);
	end_sync(any_is_covered_by(++results.begun) ? reboot_sync_disks() : 0);
	results.finished = true;
}
