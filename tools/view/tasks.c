// SPDX-License-Identifier: GPL-2.0
/*
 * The task behind a request. The task waits for the reply meanwhile.
 *
 * FUSE names the owner of a lock by a hash, which is another on each host, and does not say whether
 * that is a process or an open file. Home needs the member's pid.
 */
#include <stdlib.h>

#include "relay.h"

#define CLAIMS_MAX	65536
#define NUMBER_MAX	((1u << 22) - 1)	/* the highest pid */

/**
 * struct claim - a descriptor table may have POSIX locks through an open file
 * @by_table: its key is FUSE's hash of the table
 * @by_number: its key is the number by which home knows the table
 * @file: the FUSE file handle
 * @tgid: the process whose pid the number was made from
 *
 * A table closes the file before it is freed, so a claim never belongs to a later table.
 */
struct claim {
	struct map_entry by_table, by_number;
	uint64_t file;
	uint32_t tgid;
};

static struct map by_table, by_number;

/* Return the result of CTM_HOMEFS_TASK, or zeros. */
static struct ctm_homefs find_task(uint32_t tid)
{
	struct ctm_homefs task = { .pid = (int32_t)tid };

	if (!tid || homefs_call(relay.device, CTM_HOMEFS_TASK, &task))
		return (struct ctm_homefs){ 0 };
	return task;
}

uint32_t task_member(uint32_t tid)
{
	return (uint32_t)find_task(tid).start;
}

uint64_t task_job(uint32_t tid)
{
	struct ctm_homefs task = find_task(tid);

	return task.start ? task.gpid : 0;
}

/* ---- owners of POSIX locks ---- */

static struct claim *next_claim(uint64_t table, const struct claim *after)
{
	struct map_entry *entry = map_find(&by_table, table, after ? &after->by_table : NULL);

	return entry ? container_of(entry, struct claim, by_table) : NULL;
}

static struct claim *find_claim(uint64_t table, uint64_t file)
{
	struct claim *claim = NULL;

	while ((claim = next_claim(table, claim)) && claim->file != file)
		;
	return claim;
}

/*
 * A table without claims has the pid of the first member that uses it, under which its locks from
 * earlier nodes are held too. Return that number, or 0, and set *@tgid to that process.
 */
static uint64_t find_number(uint32_t tid, uint64_t table, uint32_t *tgid)
{
	const struct claim *claim = next_claim(table, NULL);
	struct ctm_homefs task;
	uint64_t child, number, spare = NUMBER_MAX;

	if (claim) {
		*tgid = claim->tgid;
		return claim->by_number.key;
	}
	task = find_task(tid);
	*tgid = (uint32_t)task.handle;
	child = task.end && relay.shared ? (uint64_t)CTM_GPID_SEQ(task.gpid) << 32 : 0;
	number = child | task.end;
	while (map_find(&by_number, number, NULL))
		number = child | spare--;
	return number;
}

uint64_t task_lock_owner(uint32_t tid, uint64_t table, uint64_t file, bool locking)
{
	uint32_t tgid;
	uint64_t number = find_number(tid, table, &tgid);
	struct claim *claim;

	if (!number || !locking || by_table.count >= CLAIMS_MAX || find_claim(table, file))
		return number;
	claim = must_alloc(sizeof(*claim));
	claim->file = file;
	claim->tgid = tgid;
	map_add(&by_table, &claim->by_table, table);
	map_add(&by_number, &claim->by_number, number);
	return number;
}

bool task_has_asked(uint64_t table, uint64_t file)
{
	return find_claim(table, file);
}

void task_closed(uint64_t table, uint64_t file)
{
	struct claim *claim = find_claim(table, file);

	if (!claim)
		return;
	map_remove(&by_table, &claim->by_table);
	map_remove(&by_number, &claim->by_number);
	free(claim);
}

bool task_locks_orphaned(uint64_t file)
{
	for (struct map_entry *entry = NULL; (entry = map_next(&by_table, entry)); ) {
		const struct claim *claim = container_of(entry, struct claim, by_table);
		struct ctm_homefs task;

		if (claim->file != file)
			continue;
		task = find_task(claim->tgid);
		if (!(task.state & CTM_HOMEFS_RUNS) || task.end != (uint32_t)claim->by_number.key)
			return true;
	}
	return false;
}

/* A member may have taken its locks on an earlier node. */
uint32_t task_of_lock_owner(uint32_t tid, uint32_t owner)
{
	struct map_entry *entry = map_find(&by_number, owner, NULL);
	struct ctm_homefs task = { .pid = (int32_t)tid, .start = owner };

	if (owner == UINT32_MAX)
		return CTM_VIEW_PID_OFD;
	if (entry)
		return container_of(entry, struct claim, by_number)->tgid;
	return !owner || homefs_call(relay.device, CTM_HOMEFS_TASK, &task) ? 0 : (uint32_t)task.pid;
}

/* ---- other facts ---- */

bool task_locks_file(uint32_t tid)
{
	return find_task(tid).state & CTM_HOMEFS_OFD;
}

uint32_t task_call(uint32_t tid)
{
	return find_task(tid).type;
}

uint32_t task_listing_room(uint32_t tid)
{
	return (uint32_t)find_task(tid).fd;
}

void task_path(uint32_t tid, char *path, size_t room)
{
	struct ctm_homefs task = { .pid = (int32_t)tid, .start = (uintptr_t)path, .end = room - 1 };

	path[homefs_call(relay.device, CTM_HOMEFS_GUESS, &task) ? 0 : task.end] = '\0';
}

bool task_is_killed(uint32_t tid)
{
	return find_task(tid).state & CTM_HOMEFS_KILLED;
}

bool task_is_exiting(uint32_t tid)
{
	return !(find_task(tid).state & CTM_HOMEFS_RUNS);
}

size_t task_rights(uint32_t tid, uint64_t *capabilities, uint32_t groups[CREDS_GROUPS_MAX])
{
	struct ctm_homefs task = {
		.pid = (int32_t)tid, .start = (uintptr_t)groups, .end = CREDS_GROUPS_MAX,
	};

	if (homefs_call(relay.device, CTM_HOMEFS_RIGHTS, &task))
		return 0;
	*capabilities = task.handle;
	return task.end;
}
