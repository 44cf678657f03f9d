// SPDX-License-Identifier: GPL-2.0
/*
 * Reads the module's journal of changes to files; see saved_journal.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <linux/magic.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>

#include "common/io.h"
#include "common/journal_copy.h"
#include "common/reboot.h"
#include "common/temporary_store.h"
#include "continuumctl/util/ctl.h"
#include "lib/cluster.h"
#include "view/mounts.h"
#include "saved_journal.h"

#define JOURNAL_ROOM	(6 * CTM_APPENDS_MAX)
#define CONFIRM_TRIES	3
#define WEKAFS_MAGIC	0x18031977
#define SKEW_NS		2000000000ll	/* of the time of a file */
#define TAIL_NS		(CTM_APPENDS_TAIL_MS * 1000000ll + SKEW_NS)

/* Add what @call selects to @j. Return: 0 or -errno */
static int fetch(struct saved_journal *j, struct ctm_appends call)
{
	int device = continuum_open(), error = 0;
	size_t start = j->length;

	call.size = sizeof(call);
	call.op = CTM_APPENDS_READ;
	do {
		call.offset = j->length - start;
		call.buf = (uintptr_t)(j->bytes + j->length);
		if (j->length + CTM_APPENDS_PIECE > JOURNAL_ROOM)
			error = -EFBIG;
		else if (ioctl(device, CTM_IOC_APPENDS, &call))
			error = -errno;
		j->length = error ? start : j->length + call.len;
	} while (!error && call.len);
	close(device);
	return error;
}

/* Return: 0 or -errno */
static int ask(struct ctm_appends call)
{
	int device = continuum_open(), error;

	call.size = sizeof(call);
	error = ioctl(device, CTM_IOC_APPENDS, &call) ? -errno : 0;
	close(device);
	return error;
}

static void rewind_to(uint64_t mark, uint32_t uid, uint32_t node, uint64_t gpid, bool copied)
{
	ask((struct ctm_appends){ .op = CTM_APPENDS_REWIND, .node = node, .uid = uid, .gpid = gpid,
				  .mark = mark, .offset = copied });
}

/* If this fails, a full journal may take the checkpoint for a failed one once there is a later mark. */
void saved_journal_confirm(int device, uint64_t gpid)
{
	struct ctm_info info;

	if (continuum_info(device, gpid, &info))
		return;
	for (int i = 0; i < CONFIRM_TRIES; i++) {
		int error = ask((struct ctm_appends){ .op = CTM_APPENDS_CONFIRM, .node = info.home,
						      .uid = info.uid, .gpid = gpid });

		if (error != -ETIMEDOUT)
			break;
	}
}

bool saved_journal_has_copy(const struct image_head *head, uint64_t gpid, bool ask_peers)
{
	struct ctm_appends call = {
		.op = CTM_APPENDS_COPY, .uid = head->uid, .gpid = gpid, .mark = head->gpid,
	};
	bool found = ask(call) == -EBUSY;
	struct list peers = { 0 };

	if (found || !ask_peers)
		return found;
	cluster_survey(NULL, &peers);
	call.gpid = 0;
	for (size_t i = 0; !found && i < peers.count; i++) {
		const struct peer *p = (struct peer *)peers.items + i;

		call.node = p->id;
		found = p->state == CTM_NL_PEER_ALIVE && ask(call) == -EBUSY;
	}
	free(peers.items);
	return found;
}

/* Is there a whole and valid entry at @at? */
static bool has_entry(const struct saved_journal *j, size_t at)
{
	const struct ctm_append *a = (const void *)(j->bytes + at);
	size_t name;

	if (j->length - at < sizeof(*a) || j->length - at < ctm_append_size(a) ||
	    (a->pos | a->len) >> 63 || a->kind > CTM_CHANGE_FAILED)
		return false;
	name = strnlen(a->path, a->path_len);
	if (name >= PATH_MAX)
		return false;
	switch (a->kind) {
	case CTM_CHANGE_APPEND:
		return name == a->path_len && (name || a->mark) && a->head_len <= sizeof(a->head) &&
		       a->tail_len <= sizeof(a->tail) && a->last_len <= a->len &&
		       a->tail_len <= a->len && a->prior_len <= sizeof(a->prior) &&
		       a->prior_len <= a->len - a->last_len;
	case CTM_CHANGE_DATA:
		return name < a->path_len && a->len <= CTM_PAGE && !a->call &&
		       (a->path_len == name + 1 || a->path_len == name + 1 + a->len);
	case CTM_CHANGE_LOST:
	case CTM_CHANGE_FOREIGN:
	case CTM_CHANGE_END:
	case CTM_CHANGE_FAILED:
		return !a->path_len || name < a->path_len;
	default:
		return a->path_len && !a->path[a->path_len - 1] &&
		       (a->path_len > name + 1 ||
			(a->kind != CTM_CHANGE_RENAME && a->kind != CTM_CHANGE_EXCHANGE &&
			 a->kind != CTM_CHANGE_LINK &&
			 (a->kind != CTM_CHANGE_REMOVE || !S_ISLNK(a->mode))));
	}
}

/* Return 0 if the node @id is unknown. */
static uint64_t boot_of(uint32_t id)
{
	struct list peers = { 0 };
	struct node node = { 0 };
	uint64_t boot;

	cluster_survey(&node, &peers);
	boot = node.id == id ? node.boot : 0;
	for (size_t i = 0; i < peers.count; i++)
		if (((struct peer *)peers.items)[i].id == id)
			boot = ((struct peer *)peers.items)[i].boot;
	free(peers.items);
	return boot;
}

bool saved_journal_is_forgotten(const struct saved_files *s, const struct image_head *head,
				uint32_t home)
{
	struct saved_journal j = { .bytes = malloc(JOURNAL_ROOM) };
	uint64_t boot = boot_of(home);
	const struct ctm_append *a;
	bool found = false;
	int error = -EINVAL;

	if (j.bytes && s->mark.mark && boot && head->boot && boot != head->boot)
		error = fetch(&j, (struct ctm_appends){ .node = home, .uid = head->uid,
							.gpid = head->gpid });
	for (size_t at = 0; has_entry(&j, at); at += ctm_append_size(a)) {
		a = (const void *)(j.bytes + at);
		found |= a->mark == s->mark.mark;
	}
	free(j.bytes);
	return error == -ENOENT || (!error && !found);
}

/* A crash may have cut the last entry short. */
static void load_copy(struct saved_journal *j, const char *path)
{
	int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	struct stat st;
	ssize_t got = fd < 0 || fstat(fd, &st) ? -errno : is_foreign(&st) ? -EPERM :
		      read_full(fd, j->bytes, JOURNAL_COPY_MAX);
	const struct ctm_append *a = NULL;
	size_t at = 0;

	if (got < 0 && got != -ENOENT)
		j->error = (int)got;
	j->length = got < 0 ? 0 : (size_t)got;
	for (; has_entry(j, at); at += ctm_append_size(a))
		a = (const void *)(j->bytes + at);
	j->length = at;
	if (a) {
		j->copy = path;
		j->undone = (st.st_mode & (UNDONE_WHOLE | S_IXGRP)) == UNDONE_WHOLE ? UNDONE_WHOLE :
			    st.st_mode & UNDONE_HALF;
		j->copied_ns = st.st_mtim.tv_sec * 1000000000 + st.st_mtim.tv_nsec;
		j->busy_ns = journal_copy_busy_ns(a, &st);
	}
	if (fd >= 0)
		close(fd);
}

/* See journal_copy.h for the entries without a time. */
static void take_end(struct saved_journal *j, const struct ctm_append *a)
{
	j->ended_ns = a->time_ns ?: j->ended_ns;
	j->lags |= !!a->len;
	j->busy_ns = (int64_t)a->pos ?: j->busy_ns;
}

/*
 * Collect the entries behind @mark, unless @j lacks it. Each journal and each copy of one has a run
 * of them. An append may be listed twice, but not another change, so then the longest run counts.
 */
static void select_entries(struct saved_journal *j, uint64_t mark)
{
	ssize_t count = -1, start = 0, best = 0, best_end = 0;
	bool only_appends = true, found = false;
	struct ctm_append *a;
	uint32_t epoch = 0, node = 0;

	for (size_t at = 0; at < j->length; at += ctm_append_size(a)) {
		if (!has_entry(j, at))
			return;
		a = (void *)(j->bytes + at);
		if (a->mark == mark) {
			count = count < 0 ? 0 : count;
			start = count;
			epoch = a->epoch;
			node = (uint32_t)a->ino;
			j->gaps |= a->mode;
		} else if (!a->mark && count >= 0 && a->epoch >= epoch) {
			j->entry[count++] = a;	/* a former host may have reported late */
			only_appends &= a->kind == CTM_CHANGE_APPEND || a->kind == CTM_CHANGE_END ||
					(a->kind == CTM_CHANGE_TIMES && S_ISREG(a->mode));
			if (a->kind == CTM_CHANGE_END)
				take_end(j, a);
		}
		if (count >= 0 && (!found || count - start > best_end - best)) {
			best = start;
			best_end = count;
			j->node = node;
			found = true;
		}
	}
	j->count = only_appends ? count : best_end - best;
	if (!only_appends)
		memmove(j->entry, j->entry + best, (size_t)j->count * sizeof(*j->entry));
}

static int compare_calls(const void *one, const void *other)
{
	const struct ctm_append *a = one, *b = other;

	return (a->call > b->call) - (a->call < b->call);
}

static void drop_failed_calls(struct saved_journal *j)
{
	void *failed = NULL;
	ssize_t kept = 0;

	for (ssize_t i = 0; i < j->count; i++)
		if (j->entry[i]->kind == CTM_CHANGE_FAILED && !tsearch(j->entry[i], &failed, compare_calls))
			j->error = -ENOMEM;
	for (ssize_t i = 0; i < j->count; i++) {
		struct ctm_append *a = j->entry[i];

		if (a->kind != CTM_CHANGE_FAILED &&
		    !((ctm_append_changes_name(a) || journal_old_is_offered(a)) &&
		      tfind(a, &failed, compare_calls)))
			j->entry[kept++] = a;
	}
	if (j->count > 0)
		j->count = kept;
	while (failed)
		tdelete(*(void **)failed, &failed, compare_calls);
}

/* Return the number of old bytes that follow the path of @a. */
static size_t bytes_in(const struct ctm_append *a)
{
	return a->kind == CTM_CHANGE_DATA ? a->path_len - strlen(a->path) - 1 : 0;
}

static bool continues(const struct ctm_append *a, const struct ctm_append *next)
{
	return bytes_in(a) && bytes_in(next) && a->pos + a->len == next->pos && a->ino == next->ino &&
	       a->dev == next->dev && a->fsuid == next->fsuid && a->flags == next->flags &&
	       a->time_ns == next->time_ns && !strcmp(a->path, next->path);
}

/* On NFS, each step of a restore waits for the server's disk several times. */
static void join_data(struct saved_journal *j)
{
	static char joined[UINT16_MAX];
	ssize_t kept = 0, end;

	for (ssize_t i = 0; i < j->count; i = end) {
		struct ctm_append *a = j->entry[i], *all;
		size_t length = a->path_len;

		memcpy(joined, a->path, length);
		for (end = i + 1; end < j->count && continues(j->entry[end - 1], j->entry[end]) &&
				  length + j->entry[end]->len <= sizeof(joined); end++) {
			const struct ctm_append *next = j->entry[end];

			memcpy(joined + length, next->path + next->path_len - next->len, next->len);
			length += next->len;
		}
		all = end > i + 1 ? saved_journal_copy(j, a, joined, length) : NULL;
		if (all)
			all->len += length - a->path_len;
		else
			end = i + 1;
		j->entry[kept++] = all ?: a;
	}
	if (j->count > 0)
		j->count = kept;
}

/* Return the node that has written the copy since the checkpoint of @s, or 0. */
static uint32_t node_of_copy(const struct saved_journal *j, const struct saved_files *s)
{
	const struct ctm_append *a;
	uint32_t node = 0;

	for (size_t at = 0; at < j->length; at += ctm_append_size(a)) {
		a = (const void *)(j->bytes + at);
		if (a->mark == s->mark.mark)
			node = (uint32_t)a->ino ?: s->mark.home;
	}
	return node;
}

static uint32_t own_node(void)
{
	struct node node = { 0 };

	cluster_survey(&node, NULL);
	return node.id;
}

/*
 * A restore rewinds only two journals. Another node keeps that of an earlier attempt, whose changes
 * have been taken back. Drop what was fetched from @start on, if it is empty or ended before the copy.
 */
static void drop_earlier_attempt(struct saved_journal *j, size_t start)
{
	const struct ctm_append *a = NULL;
	bool earlier = true;

	for (size_t at = start; at < j->length; at += ctm_append_size(a)) {
		if (!has_entry(j, at))
			return;
		a = (const void *)(j->bytes + at);
		if (!a->mark)
			earlier = a->kind == CTM_CHANGE_END && a->time_ns < j->copied_ns;
	}
	if (earlier)
		j->length = start;
}

static void fetch_attempt(struct saved_journal *j, struct ctm_appends call, uint32_t node,
			  bool is_latest)
{
	size_t start = j->length;

	call.node = node;
	fetch(j, call);
	if (!is_latest)
		drop_earlier_attempt(j, start);
}

static uint32_t old_home_of(const struct saved_files *s, uint64_t gpid)
{
	return s->mark.home == CTM_GPID_NODE(gpid) ? 0 : s->mark.home;
}

void saved_journal_load(struct saved_journal *j, const struct saved_files *s,
			const struct image_head *head, uint64_t gpid, const char *copy)
{
	struct ctm_appends call = { .uid = head->uid, .gpid = gpid, .mark = s->mark.mark };
	uint32_t old_home = old_home_of(s, gpid), latest, own;
	size_t copied;

	*j = (struct saved_journal){ .bytes = malloc(JOURNAL_ROOM), .count = -1, .head = head,
				     .gpid = gpid };
	j->entry = calloc(JOURNAL_ROOM / sizeof(**j->entry), sizeof(*j->entry));
	j->error = call.mark && (!j->entry || !j->bytes) ? -ENOMEM : 0;
	if (j->error || !call.mark)
		return;
	if (copy)		/* first, because only it has entries before the mark */
		load_copy(j, copy);
	copied = j->length;
	latest = node_of_copy(j, s);
	own = latest ? own_node() : 0;
	fetch_attempt(j, call, 0, !own || latest == own);
	if (old_home)
		fetch_attempt(j, call, old_home, !own || latest == old_home);
	if (own && latest != own && latest != old_home)
		fetch_attempt(j, call, latest, true);
	select_entries(j, call.mark);
	drop_failed_calls(j);
	j->node = j->node ?: s->mark.home;
	j->lags |= j->length == copied && !j->ended_ns;
	join_data(j);
}

/* A rename concerns the name that it replaces. */
static bool concerns(const struct ctm_append *a, bool (*match)(const char *path))
{
	size_t skip = a->kind == CTM_CHANGE_RENAME ? strlen(a->path) + 1 : 0;
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%.*s", (int)(a->path_len - skip), a->path + skip);
	return match(path);
}

bool saved_journal_drop(struct saved_journal *j, bool (*match)(const char *path))
{
	const struct ctm_append *a;
	ssize_t kept = 0;
	bool found = false;

	for (size_t at = 0; !found && at < j->length && has_entry(j, at); at += ctm_append_size(a)) {
		a = (const void *)(j->bytes + at);
		found = concerns(a, match);
	}
	for (ssize_t i = 0; i < j->count; i++)
		if (!concerns(j->entry[i], match))
			j->entry[kept++] = j->entry[i];
	if (j->count > 0)
		j->count = kept;
	return found;
}

int saved_journal_open_old(const struct saved_journal *j, const struct ctm_append *a)
{
	return journal_old_open(j->old_prefix, a->call);
}

void saved_journal_take_old(struct saved_journal *j, const char *prefix)
{
	struct stat st;

	snprintf(j->old_prefix, sizeof(j->old_prefix), "%s", prefix);
	for (ssize_t i = 0; i < j->count; i++) {
		struct ctm_append *a = j->entry[i];
		int fd = journal_old_is_offered(a) ? saved_journal_open_old(j, a) : -1;

		if (fd < 0)
			continue;
		if (!fstat(fd, &st)) {
			a->kind = CTM_CHANGE_DATA;
			a->pos = 0;
			a->len = (uint64_t)st.st_size;
		}
		close(fd);
	}
}

static const char *mirror;

void saved_journal_set_mirror(const char *path)
{
	mirror = path;
}

/* The mark is in the mode, so it needs no room, keeps the copy's time and goes with the copy. */
static void mark_copy(const char *path, enum saved_undone undone)
{
	int fd = path ? open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC) : -1;

	if (!fchmod(fd, S_IRUSR | S_IWUSR | undone))
		fsync(fd);
	close(fd);
}

void saved_journal_set_undone(struct saved_journal *j, enum saved_undone undone)
{
	char unused[PATH_MAX];

	/* A crash would bring back the temporary files as they were before the undo. */
	if (j->copy && undone == UNDONE_WHOLE && j->has_store && temporary_protect(j->gpid, unused))
		return;
	j->undone = undone;
	if (!j->copy)
		return;
	if (undone != UNDONE_HALF)
		reboot_sync_disks();
	mark_copy(j->copy, undone);
	mark_copy(mirror, undone);
}

static void remove_durably(const char *path)
{
	char directory[PATH_MAX];

	if (path && snprintf(directory, sizeof(directory), "%s", path) > 0 && !unlink(path))
		sync_directory(dirname(directory));
}

void saved_journal_remove_copy(const char *copy)
{
	reboot_sync_disks();
	remove_durably(mirror);
	remove_durably(copy);
}

static bool names(const struct ctm_append *a, const char *path)
{
	size_t first = strnlen(a->path, a->path_len);

	return (!strncmp(a->path, path, first) && !path[first]) ||
	       ((a->kind == CTM_CHANGE_RENAME || a->kind == CTM_CHANGE_EXCHANGE) &&
		!strcmp(a->path + first + 1, path));
}

static bool is_reboot(const struct ctm_append *a)
{
	return a->kind == CTM_CHANGE_END && a->len;
}

/* Return the number of entries before the last reboot, or of all if none is marked. */
static ssize_t count_before_reboot(const struct saved_journal *j)
{
	for (ssize_t i = j->count; i-- > 0; )
		if (is_reboot(j->entry[i]))
			return i;
	return j->count;
}

/* Return the first of @end entries that gives @path the number @ino, or one that matches no file. */
static struct ctm_append find_named(const struct saved_journal *j, ssize_t end, const char *path,
				    uint64_t ino)
{
	for (ssize_t i = 0; i < end; i++)
		if (j->entry[i]->ino == ino && names(j->entry[i], path))
			return *j->entry[i];
	return (struct ctm_append){ .ino = UINT64_MAX };
}

/* Before the reboot, another file of that name may have had the new number. It gets a false one. */
void saved_journal_renumber(struct saved_journal *j, const struct revived *revived)
{
	static struct { uint64_t ino, now; uint32_t dev; } map[2 * PROTECTED_FILES];
	const ssize_t end = count_before_reboot(j);
	size_t count = 0, k;

	for (k = 0; k < 2 * revived->count; k++) {
		const struct revived_file *f = &revived->file[k % revived->count];
		bool same = k < revived->count;
		struct ctm_append a = find_named(j, end, f->path, same ? f->before : f->now);

		map[count].ino = a.ino;
		map[count].dev = a.dev;
		map[count].now = same ? f->now : ~f->now;
		count += a.ino != UINT64_MAX;
	}
	for (ssize_t i = 0; i < end; i++) {
		struct ctm_append *a = j->entry[i];

		for (k = 0; k < count && (a->ino != map[k].ino || a->dev != map[k].dev); k++)
			;
		if (k < count)
			a->ino = map[k].now;
	}
}

/* A file as the entries of one boot have it. @copy is the file that has its place now, or NULL. */
struct numbered {
	uint64_t ino;
	uint32_t dev, boots_ago;
	const struct ctm_copy *copy;
};

static int compare_numbered(const void *one, const void *other)
{
	return memcmp(one, other, offsetof(struct numbered, copy));
}

static const struct ctm_copy *find_copy(const struct temporary_copies *lists, uint32_t boots_ago,
					const struct ctm_append *a)
{
	const struct temporary_copies *list = &lists[boots_ago ? boots_ago - 1 : 0];

	for (size_t i = 0; boots_ago <= COPIES_BOOTS && i < list->count; i++) {
		const struct ctm_copy *e = &list->entry[i];

		if ((boots_ago ? e->known : e->now).ino == a->ino &&
		    saved_journal_mount(a).device == e->now.dev)
			return e;
	}
	return NULL;
}

/* Only an entry with a path tells its file system. Return NULL if there is no memory. */
static const struct numbered *find_numbered(void **tree, const struct temporary_copies *lists,
					    uint32_t boots_ago, const struct ctm_append *a)
{
	static const struct numbered unknown;
	struct numbered key = { a->ino, a->dev, boots_ago, NULL }, *new;
	struct numbered **found = tfind(&key, tree, compare_numbered);

	if (found || !a->path_len)
		return found ? *found : &unknown;
	key.copy = find_copy(lists, boots_ago, a);
	new = malloc(sizeof(key));
	if (new && tsearch(memcpy(new, &key, sizeof(key)), tree, compare_numbered))
		return new;
	free(new);
	return NULL;
}

int saved_journal_follow_reboots(struct saved_journal *j, const struct temporary_copies *lists)
{
	uint32_t boots_ago = 0;
	void *tree = NULL;
	int error = 0;

	for (ssize_t i = 0; i < j->count; i++)
		boots_ago += is_reboot(j->entry[i]);
	if (!lists || !boots_ago)
		return 0;
	for (ssize_t i = 0; !error && i < j->count; i++) {
		struct ctm_append *a = j->entry[i];
		const struct numbered *n;

		boots_ago -= is_reboot(a);
		if (!a->dev || a->kind == CTM_CHANGE_CREATE)
			continue;
		n = find_numbered(&tree, lists, boots_ago, a);
		error = n ? 0 : -ENOMEM;
		if (n && n->copy) {
			a->ino = n->copy->now.ino;
			a->dev = (uint32_t)n->copy->now.dev;	/* the module's has the generation too */
		}
	}
	tdestroy(tree, free);
	return error;
}

bool saved_journal_may_lack(const struct saved_journal *j, int64_t changed_ns)
{
	return j->lags && j->busy_ns && changed_ns >= j->busy_ns - SKEW_NS;
}

/* The process has not run since this node's boot, but other programs have. */
bool saved_journal_lacks_tail(const struct saved_journal *j, int64_t seconds, int64_t ns)
{
	int64_t later = seconds * 1000000000 + ns - j->busy_ns;
	int64_t boot = boot_time_ns() - j->busy_ns;

	return saved_journal_may_lack(j, j->busy_ns + later) && later <= TAIL_NS &&
	       (later <= SKEW_NS || boot < 0 || later < boot);
}

struct ctm_append *saved_journal_copy(struct saved_journal *j, const struct ctm_append *a,
				      const char *path, size_t length)
{
	struct ctm_append *copy = (void *)(j->bytes + j->length);

	if (JOURNAL_ROOM - j->length < sizeof(*a) + length + 16)
		return NULL;
	*copy = *a;
	copy->path_len = (uint16_t)length;
	memcpy(copy->path, path, length);
	copy->path[length] = '\0';
	j->length += ctm_append_size(copy) + 8;
	return copy;
}

void saved_journal_free(struct saved_journal *j)
{
	for (struct saved_output *o = j->outputs, *next; o; o = next) {
		next = o->next;
		free(o);
	}
	free(j->bytes);
	free(j->entry);
	free(j->copies);
	*j = (struct saved_journal){ .count = -1 };
}

bool saved_journal_is_shared(const struct saved_journal *j, const struct ctm_append *a)
{
	return ask((struct ctm_appends){ .op = CTM_APPENDS_SHARED, .uid = j->head->uid, .gpid = j->gpid,
					 .mark = a->ino, .offset = a->path_len }) == -EBUSY;
}

/* The marks of checkpoints are odd, so none is the complement of another. */
void saved_journal_start_anew(const struct saved_files *s, const struct image_head *head, uint64_t gpid)
{
	if (s->mark.mark)
		rewind_to(~s->mark.mark, head->uid, 0, gpid, false);
}

void saved_journal_drop_former(const struct saved_files *s, const struct image_head *head, uint64_t gpid)
{
	uint32_t old_home = old_home_of(s, gpid);

	if (!s->mark.mark)
		return;
	ask((struct ctm_appends){ .op = CTM_APPENDS_REPLACE, .uid = head->uid, .gpid = gpid,
				  .mark = s->mark.mark, .offset = ~s->mark.mark });
	if (old_home)
		rewind_to(s->mark.mark, head->uid, old_home, 0, false);
}

void saved_journal_rewind(const struct saved_files *s, const struct image_head *head, uint64_t gpid,
			  bool copied)
{
	saved_journal_drop_former(s, head, gpid);	/* a failed attempt may have left its mark */
	if (s->mark.mark)
		rewind_to(s->mark.mark, head->uid, 0, gpid, copied);
}

/* Mounts of one NFS export can have their own devices. Return the first with that server and fsid. */
static dev_t find_nfs_volume(dev_t device)
{
	FILE *volumes = fopen("/proc/fs/nfsfs/volumes", "re");
	struct { char server[40], port[8], fsid[40]; } one, own = { 0 };
	unsigned int major, minor;
	char line[256];

	for (int pass = 0; volumes && pass < 2; pass++) {
		rewind(volumes);
		while (fgets(line, sizeof(line), volumes)) {
			memset(&one, 0, sizeof(one));
			if (sscanf(line, "%*s %39s %7s %u:%u %39s", one.server, one.port, &major, &minor,
				   one.fsid) != 5)
				continue;
			if (!pass && makedev(major, minor) == device)
				own = one;
			if (pass && !memcmp(&one, &own, sizeof(one)) && makedev(major, minor) < device)
				device = makedev(major, minor);
		}
	}
	if (volumes)
		fclose(volumes);
	return device;
}

/* The search begins at the directory of @path, which it overwrites. */
static struct saved_mount find_mount(char *path)
{
	static char directory[PATH_MAX];
	static struct saved_mount last;
	char *slash = strrchr(path, '/');
	struct statfs fs = { 0 };
	const char *base;
	struct statx st;
	int fd;

	if (!slash)
		return (struct saved_mount){ 0 };
	slash[1] = '\0';
	if (!strcmp(path, directory))
		return last;
	strcpy(directory, path);
	while ((fd = saved_files_open_parent(path, &base)) < 0 && base > path)
		path[base - path - 1] = '\0';
	last.id = fstatfs(fd, &fs) ? 0 : (uint64_t)fs.f_type << 32 | (uint32_t)fs.f_fsid.__val[0];
	last.device = statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &st) ? 0 :
		      makedev(st.stx_dev_major, st.stx_dev_minor);
	if (fs.f_type == NFS_SUPER_MAGIC)
		last.device = find_nfs_volume(last.device);
	last.is_shared = last.id && mounts_is_network(fd);
	last.may_be_shared = last.id && (fs.f_type == FUSE_SUPER_MAGIC || fs.f_type == WEKAFS_MAGIC);
	close(fd);
	return last;
}

struct saved_mount saved_journal_mount(const struct ctm_append *a)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%.*s", (int)a->path_len, a->path);
	return find_mount(path);
}

/* Each node has its own device numbers, so the journal has none. A directory may be a mount point. */
dev_t saved_journal_volume(const struct ctm_append *a)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%.*s%s", (int)a->path_len, a->path,
		 a->kind && S_ISDIR(a->mode) ? "/" : "");
	return a->dev ? 0 : find_mount(path).device;
}
