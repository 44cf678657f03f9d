// SPDX-License-Identifier: GPL-2.0
/*
 * Home's durable record.  module/lifecycle/record.c states what it guarantees.
 *
 * The module's registry is the original.  After a start or a failed write, the daemon replaces all
 * entries of the database; otherwise it writes those that have changed.
 */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <grp.h>
#include <pwd.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "calls.h"
#include "common/claim.h"
#include "common/homefs.h"
#include "common/journal_copy.h"
#include "common/temporary_store.h"
#include "detach.h"
#include "lib/continuum.h"
#include "log.h"
#include "node.h"
#include "notify.h"
#include "park.h"
#include "record.h"
#include "rehome.h"
#include "results.h"
#include "temporary.h"

#define UNMARK_MS	500
#define SAVE_MS		1000
#define BATCH		64
#define UNSAVED_MAX	4096	/* starts that wait in memory while the disk is full */

struct unsaved {
	struct unsaved *next;
	struct owner owner;
};

static struct {
	const struct config *config;
	__u32 node;
	struct source source;		/* /dev/continuum */
	struct timer timer;
	bool complete;			/* the database lacks only what the module has not handed over */
	int failure;			/* of the last attempt to save */
	struct unsaved *starts;
	unsigned int start_count;
} record = { .source.fd = -1 };

static int call(int device, struct ctm_home *arg)
{
	arg->size = sizeof(*arg);
	return ioctl(device, CTM_IOC_HOME, arg) ? -errno : 0;
}

int record_act(int device, enum ctm_home_op op, __u64 gpid)
{
	return call(device, &(struct ctm_home){ .op = op, .gpid = gpid });
}

static const char *unsure_path(__u64 gpid, char path[64])
{
	snprintf(path, 64, CTM_UNSURE_FILE "%llu", process_number(record.config, gpid));
	return path;
}

/* Is this node the home?  An exit that it holds for another home has that mark. */
static bool is_own(const struct ctm_entry *entry)
{
	struct ctm_forward forward;

	if (CTM_GPID_NODE(entry->gpid) == record.node)
		return !(entry->state & CTM_ENTRY_HELD);
	return continuum_where(entry->gpid, &forward) == record.node;
}

/* ---- deputies ---- */

/* Without a record of the start, take the groups that the administrator has given the user. */
void record_guess_owner(const struct ctm_entry *entry, struct owner *owner)
{
	struct ctm_entry job = *entry;
	const struct passwd *user;
	int count = KEEPER_GROUPS_MAX;

	home_use_owner(&job);
	user = getpwuid(job.uid);
	*owner = (struct owner){ .gpid = job.gpid, .uid = job.uid, .gid = job.gid };
	if (user && getgrouplist(user->pw_name, job.gid, owner->groups, &count) > 0)
		owner->group_count = (unsigned int)count;
}

static int start_deputy(const struct owner *owner)
{
	int result = detach_deputy_again(record.config, owner);

	/* EBUSY: its deputy has outlived the previous daemon. */
	if (result && result != -EBUSY && result != -ESRCH)
		log_error("process %s: no deputy: %s",
			  process_name(record.config, owner->gpid, (char[PROCESS_NAME_MAX]){ 0 }),
			  strerror(-result));
	return result;
}

static bool needs_deputy(const struct ctm_entry *entry)
{
	return !entry->end && !entry->parent && is_own(entry) &&
	       !(entry->state & (CTM_ENTRY_FORGOTTEN | CTM_ENTRY_PARKED)) &&
	       (entry->host_boot || entry->leaving_to || entry->state & CTM_ENTRY_UNSURE);
}

static bool remember_owner(const struct owner *owner)
{
	struct unsaved *start = record.start_count < UNSAVED_MAX ? malloc(sizeof(*start)) : NULL;

	if (!start)
		return false;
	*start = (struct unsaved){ record.starts, *owner };
	record.starts = start;
	record.start_count++;
	return true;
}

void record_give_deputy(const struct ctm_entry *entry)
{
	struct owner owner;

	if (!database_find_owner(entry->gpid, &owner)) {
		record_guess_owner(entry, &owner);
		if (rehome_find_owner(&owner))
			remember_owner(&owner);
	}
	if (start_deputy(&owner) || owner.detached)
		return;
	/* However it was started, it is detached now, and so can be parked. */
	owner.detached = true;
	remember_owner(&owner);
}

static void revive(struct ctm_entry *entry, void *data)
{
	(void)data;
	if (needs_deputy(entry))
		record_give_deputy(entry);
}

/* ---- saving ---- */

static int put_starts(void)
{
	int result = 0;

	for (struct unsaved *start = record.starts; start && !result; start = start->next)
		result = database_put_owner(&start->owner);
	return result;
}

static void drop_starts(void)
{
	while (record.starts) {
		struct unsaved *start = record.starts;

		record.starts = start->next;
		free(start);
	}
	record.start_count = 0;
}

/* What a changed entry asks for besides being saved. */
static void follow_up(struct ctm_entry *entry)
{
	char path[64];

	if (entry->state & (CTM_ENTRY_FOUND | CTM_ENTRY_PAUSED))
		revive(entry, NULL);
	if (entry->state & CTM_ENTRY_FORGOTTEN && !entry->end)		/* it has another home */
		temporary_forget(entry->gpid);
	if (!entry->end)
		return;
	unlink(unsure_path(entry->gpid, path));
	temporary_note_end(entry);
}

/* Take all changes, also after an error, so that the module does not accumulate them. */
static int save_changes(__u64 *serial)
{
	static struct ctm_entry entries[BATCH];
	struct ctm_home arg = { .op = CTM_HOME_READ, .entries = (uintptr_t)entries };
	const struct unsaved *known = NULL;
	bool begun = false;
	int result = 0;

	do {
		arg.count = BATCH;
		if (call(record.source.fd, &arg))
			return begun ? database_end(-EIO) : -EIO;
		if (!begun && (arg.count || record.starts || !record.complete || results_are_due())) {
			begun = true;
			result = database_begin(!record.complete) ?: put_starts();
			result = results_put_due(result);
			known = record.starts;
		}
		for (__u32 i = 0; i < arg.count; i++) {
			result = results_put_entry(&entries[i], result);
			follow_up(&entries[i]);
		}
	} while (arg.count == BATCH);
	/* The owners of adopted processes have only just become known. */
	for (struct unsaved *start = record.starts; start != known && !result; start = start->next)
		result = database_put_owner(&start->owner);
	*serial = arg.serial;
	return begun ? database_end(result) : 0;
}

static void warn(const char *what, const char *outlook)
{
	char text[384];

	snprintf(text, sizeof(text), "%s: %s.  %s", what, database_error(), outlook);
	log_error("%s", text);
	notify_warning(text);
}

static void report_damage(void)
{
	warn(DATABASE_FILE " is damaged",
	     "It is kept as state.db.damaged.  Hosts report this node's running processes again; earlier exit records may be lost");
	database_set_aside();
}

static void report_result(int result)
{
	if (result == -EUCLEAN) {
		report_damage();
	} else if (result && result != record.failure) {
		warn("cannot write " DATABASE_FILE, "This node's processes run on, but do not migrate until it can be written");
	} else if (!result && record.failure) {
		log_info(DATABASE_FILE " is written again");
		notify_warning("");
	}
	record.failure = result;
}

int record_save(void)
{
	struct ctm_home saved = { .op = CTM_HOME_SAVED };
	int result = record.complete ? 0 : record_act(record.source.fd, CTM_HOME_ATTACH, 0);

	if (result)		/* the node is down, or a child of the previous daemon has its file */
		return result;
	result = save_changes(&saved.serial);
	report_result(result);
	record.complete = !result;
	if (!result)
		drop_starts();
	saved.error = (__u32)-result;
	call(record.source.fd, &saved);
	results_sync();
	return result;
}

void record_save_all(void)
{
	record.complete = false;
	record_save();
}

void record_reaped(pid_t pid, int status)
{
	if (results_reaped(pid, status) && record.source.fd >= 0)
		record_save();
}

void record_started(const struct client *client, __u64 gpid, bool detached)
{
	struct owner owner = {
		.gpid = gpid, .uid = client->peer.uid, .gid = client->peer.gid, .detached = detached,
		.has_origin = true, .origin = client->origin, .group_count = client->group_count,
	};

	memcpy(owner.groups, client->groups, client->group_count * sizeof(gid_t));
	temporary_note_start(gpid, client->peer.uid, &client->head.place, client->head.type == DAEMON_DEPUTY);
	if (detached)
		temporary_watch_names(record.config);
	if (remember_owner(&owner) && detached)
		record_save();
}

/*
 * A save that has begun at @began makes the marks of all earlier consents needless. The module
 * marks a later one only after it has waited for two seconds.
 */
static void drop_unsure_marks(uint64_t began)
{
	glob_t marks;

	if (glob(CTM_UNSURE_FILE "*", GLOB_NOSORT, NULL, &marks))
		return;
	for (size_t i = 0; i < marks.gl_pathc && loop_now_ms() - began < UNMARK_MS; i++)
		unlink(marks.gl_pathv[i]);
	globfree(&marks);
}

static void save_regularly(struct timer *timer)
{
	uint64_t began = loop_now_ms();

	if (!record_save())
		drop_unsure_marks(began);
	timer_set(timer, SAVE_MS);
}

static void device_ready(struct source *source, uint32_t events)
{
	if (events & EPOLLPRI)
		calls_accept(record.config, source->fd);
	/* If nothing can be taken, the device stays ready. */
	if (events & EPOLLIN && record_save() == -ENETDOWN)
		loop_remove(source);
}

/* ---- start and stop ---- */

/* The job goes on with its files as soon as this node is up, and its journal must go on too. */
static void load_journal(const struct ctm_entry *entry, bool has_run_here)
{
	char path[80];
	int error = access(temporary_journal(entry->gpid, path), F_OK) && has_run_here ?
		    claim_load_journal(record.config, entry) : journal_copy_load(entry, path);

	if (error)
		log_error("process %s: its journal: %s; it cannot be restarted before its next checkpoint",
			  continuum_gpid_print(entry->gpid, path), strerror(-error));
}

void record_load_journal(int device, __u64 gpid)
{
	struct ctm_entry entry;

	if (!home_describe(device, gpid, &entry) && entry.protection.interval_ms)
		load_journal(&entry, true);
}

static void load_entry(struct ctm_entry *entry, void *data)
{
	struct ctm_home arg = { .op = CTM_HOME_LOAD, .entries = (uintptr_t)entry };
	bool own = is_own(entry);
	unsigned int *foreign = data;
	char path[80];
	int result;

	if (!own && !(entry->state & CTM_ENTRY_HELD)) {
		++*foreign;
		return;
	}
	if (own && !entry->end && !access(unsure_path(entry->gpid, path), F_OK))
		entry->state |= CTM_ENTRY_UNSURE;
	entry->state &= ~CTM_ENTRY_PARKED;
	if (own && !entry->end && !entry->host_boot && park_has_image(record.config, entry->gpid))
		entry->state |= CTM_ENTRY_PARKED;
	result = call(record.source.fd, &arg);
	if (!result && own && !entry->end && !entry->host_boot && !(entry->state & CTM_ENTRY_PARKED))
		park_tell_kept(record.config, entry->gpid, "this node went down during its restore");
	if (!result && own && !entry->end && entry->host_boot && entry->protection.interval_ms)
		load_journal(entry, false);
	/* EEXIST, EBUSY: the module has stayed loaded, and knows better. */
	if (result == -EEXIST || result == -EBUSY)
		results_keep_doubt(entry);
	else if (result)
		log_error("process %u in " DATABASE_FILE ": the module refuses it: %s", CTM_GPID_SEQ(entry->gpid),
			  strerror(-result));
}

int record_load(const struct config *config, char *error, size_t room)
{
	unsigned int foreign = 0;
	struct stat st;
	bool existed = !stat(DATABASE_FILE, &st) && st.st_size;
	int result;

	record.config = config;
	record.node = node_id(config);
	record.source.fd = open("/dev/continuum", O_RDWR | O_CLOEXEC);
	if (record.source.fd < 0)
		return 0;		/* node_up() says what is missing */
	rehome_load(record.source.fd);
	if ((!existed || database_open() == -EUCLEAN) && database_use_spare()) {
		log_warning(DATABASE_FILE " is %s.  The copy from the last stop replaces it",
			    existed ? "damaged" : "missing or empty");
		existed = true;
	}
	result = database_open() ?: database_read(load_entry, &foreign);
	if (foreign)
		log_warning(DATABASE_FILE ": %u processes were started under another node id, and are dropped", foreign);
	if (result == -EUCLEAN)
		report_damage();
	else if (!existed)
		log_info(DATABASE_FILE " is new.  If this node had processes, their hosts report them");
	if (!result || result == -EUCLEAN || !existed)
		return 0;
	snprintf(error, room, "cannot read " DATABASE_FILE ": %s.  Mend that, or move the file away", database_error());
	return result;
}

static void resume_entry(struct ctm_entry *entry, void *data)
{
	char path[64];

	if (record.complete)
		unlink(unsure_path(entry->gpid, path));
	revive(entry, data);
}

void record_start(void)
{
	database_drop_spare();
	record.timer.expired = save_regularly;
	save_regularly(&record.timer);
	record.source.ready = device_ready;
	if (loop_add(&record.source, EPOLLIN | EPOLLPRI))
		log_error("cannot watch /dev/continuum: migrations will be slow");
	if (!database_open())
		database_read(resume_entry, NULL);
}

static void note_parked(struct ctm_entry *entry, void *any)
{
	*(bool *)any |= !entry->end && park_has_image(record.config, entry->gpid);
}

/* No host can report a parked process, so damage to the database would end it. */
static void insure_parked(void)
{
	bool any = false;

	if (!database_read(note_parked, &any) && any && database_make_spare())
		log_warning("cannot make a spare copy of " DATABASE_FILE ": %s", database_error());
}

void record_stop(void)
{
	if (record.source.fd < 0)
		return;
	record_save();
	results_finish();
	record_save();
	if (record.complete)
		insure_parked();
	timer_cancel(&record.timer);
	loop_remove(&record.source);
	database_close();
	close(record.source.fd);
	record.source.fd = -1;
}
