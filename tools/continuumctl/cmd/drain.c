// SPDX-License-Identifier: GPL-2.0
/*
 * continuumctl drain: migrates all processes off this node and reports what remains.
 *
 * The kernel does the migrations. This command polls until the node is empty or the kernel reports
 * that it can do no more. The node keeps draining, and refuses incoming processes, until "drain
 * off", even if the command is interrupted.
 *
 * An empty node is still the home of its processes, so the command also fails if one of them would
 * lose something in a reboot. With --retire, it has their hosts find other homes for them.
 */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <time.h>

#include "common/call.h"
#include "common/homefs.h"
#include "common/io.h"
#include "common/kept_file.h"
#include "common/machine.h"
#include "common/path_set.h"
#include "common/reboot.h"
#include "common/rehome.h"
#include "common/temporary.h"
#include "common/temporary_store.h"
#include "continuumctl/util/daemon.h"
#include "continuumctl/util/outcome.h"
#include "continuumctl/util/output.h"
#include "drain_machine.h"
#include "drain_mounts.h"
#include "saved_files.h"

#define LOOK_MS		200
#define EXPLAIN_ROOM	65537
#define SETTLE_S	30
#define UNSAVED_SHOWN	10
#define GUESTS_MAX	4096
#define TRIALS_MAX	16
#define SEARCH_MS	1000	/* for the temporary files of each job, */
#define SEARCH_SPARE_MS	60000	/* and this much more for each user */
#define STRANDED	"it could not come back from the CPUs of other nodes (--force moves it all the same)"
#define NO_ROOM		"no other node accepts processes"

static int set_drain_mode(struct netlink *nl, unsigned int what)
{
	struct nlmsghdr *request = netlink_begin(nl, CTM_CMD_NODE_SET, false);
	int error;

	mnl_attr_put_u8(request, CTM_NODE_A_DRAIN, (uint8_t)what);
	error = netlink_send(nl, request, NULL, NULL);
	return error ? fail(error, "drain: %s", netlink_text_of(nl, error)) : DONE;
}

static bool is_hosted_on(const struct ctm_info *p, uint32_t node)
{
	return p->host == node && p->state != CTM_STATE_ENDED;
}

/*
 * Print one line about a process. With -j, append an object to the array @key instead: "moved"
 * and "rehomed" objects have a node, the others have a reason.
 */
static void report_process(const struct ctm_info *p, const char *key, const char *words,
			   const char *detail)
{
	struct json_object *object, *list = NULL;
	char name[CONTINUUM_GPID_MAX];

	if (!outcome()) {
		printf("%s (%s) %s%s\n", gpid_text(p, name), p->comm, words, detail);
		return;
	}
	if (!json_object_object_get_ex(outcome(), key, &list)) {
		list = json_object_new_array();
		json_object_object_add(outcome(), key, list);
	}
	object = json_object_new_object();
	json_add_text(object, "gpid", gpid_text(p, name));
	json_add_text(object, "command", p->comm);
	json_add_text(object, !strcmp(key, "moved") || !strcmp(key, "rehomed") ? "node" : "reason", detail);
	json_object_array_add(list, object);
}

/* Return the findings about @p, which last until the next call; or NULL, with errno set. */
static char *explain(int device, const struct ctm_info *p, const char *node, uint32_t flags,
		     unsigned int *blockers)
{
	static char text[EXPLAIN_ROOM];
	struct ctm_explain call = {
		.size = sizeof(call), .flags = flags, .gpid = p->gpid, .buf = (uintptr_t)text,
		.buf_len = sizeof(text) - 1,
	};

	strcpy(call.node, node);
	memset(text, 0, sizeof(text));
	if (ioctl(device, CTM_IOC_EXPLAIN, &call))
		return NULL;
	text_clean_lines(text);
	*blockers = call.blockers;
	return text;
}

/* The valve may be moving a process. Until this time, a check waits for the outcome. */
static time_t settle_until;

/*
 * Count the explain findings that start with @kind, such as "stop: ". With @key, report them.
 *
 * This node's own processes are examined without a trial of the migration, whose failure would not
 * keep them from being saved to disk.
 */
static unsigned int report_findings(int device, const struct ctm_info *p, const char *kind, const char *key,
				    const char *words)
{
	char *text, *line, *state = NULL;
	unsigned int count = 0, blockers;

	for (;; usleep(LOOK_MS * 1000)) {
		text = explain(device, p, "", p->home == p->host ? CTM_EXPLAIN_REBOOT : 0, &blockers);
		if (!text)
			return 0;
		if (time(NULL) > settle_until || !strstr(text, "stop: it is already being migrated"))
			break;
	}
	for (line = strtok_r(text, "\n", &state); line; line = strtok_r(NULL, "\n", &state))
		if (!strncmp(line, kind, strlen(kind))) {
			if (key)
				report_process(p, key, words, strstr(line, ": ") + 2);
			count++;
		}
	return count;
}

/* Many descriptors can give the same finding. */
static void report_loss(const struct ctm_info *p, const char *what)
{
	static char last[PATH_MAX];
	static uint64_t last_gpid;

	if (p->gpid == last_gpid && !strcmp(what, last))
		return;
	last_gpid = p->gpid;
	snprintf(last, sizeof(last), "%s", what);
	report_process(p, "lost", "would lose in a reboot: ", what);
}

/* The child of loses_files() writes its findings here, each with a NUL. */
static int findings;

static void note_loss(const char *what)
{
	write_full(findings, what, strlen(what) + 1);
}

/*
 * The temporary files of one process. It needs those in @needed: its own, large open ones, and open
 * directories. The stop would save those in @saved. Both are sets of paths.
 */
static struct {
	void *needed, *saved;
	unsigned int needed_count, unsaved;
} temporaries;

/* @directory ends with a slash, and is equal to each path below it. */
static int compare_directory(const void *directory, const void *path)
{
	return strncmp(directory, path, strlen(directory));
}

static void report_unsaved(const char *path)
{
	char text[PATH_MAX + 80];

	if (temporaries.unsaved++ >= UNSAVED_SHOWN)
		return;
	snprintf(text, sizeof(text), "a temporary file of its user that cannot be saved: %s", path);
	text_clean(text);
	note_loss(text);
}

static bool note_own(const char *path, const struct stat *st, void *unused)
{
	(void)st, (void)unused;
	path_set_add(&temporaries.needed, path);
	return ++temporaries.needed_count < TEMPORARY_OWN_MAX;
}

static void note_open(const struct ctm_info *p, const char *path)
{
	struct stat st;

	(void)p;
	if (!lstat(path, &st) && (S_ISDIR(st.st_mode) || st.st_size > CTM_KEPT_BYTES))
		path_set_add(&temporaries.needed, path);
}

static void note_saved(const char *path, enum temporary_fate fate, void *unused)
{
	(void)unused;
	if (fate != TEMPORARY_LOST)
		path_set_add(&temporaries.saved, path);
	else
		report_unsaved(path);
}

/* A directory comes back with the files in it. The process may have removed a file meanwhile. */
static void check_needed(const void *node, VISIT visit, int depth)
{
	const char *path = *(char *const *)node;
	char directory[PATH_MAX + 1];
	struct stat st;

	(void)depth;
	snprintf(directory, sizeof(directory), "%s/", path);
	if ((visit == postorder || visit == leaf) && !path_set_has(temporaries.saved, path) &&
	    !tfind(directory, &temporaries.saved, compare_directory) && !lstat(path, &st))
		report_unsaved(path);
}

/* Return the set of the members' working directories. Root finds those of a remote job too. */
static void *find_working_directories(int device, const struct ctm_info *p)
{
	static struct ctm_tree_process members[CTM_TREE_MAX];
	char link[32], path[PATH_MAX];
	uint32_t count = 0;
	void *found = NULL;
	ssize_t length;

	if (p->state == CTM_STATE_LIMBO || continuum_tree(device, p->gpid, members, CTM_TREE_MAX, &count))
		count = 0;
	for (uint32_t i = 0; i < count && i < CTM_TREE_MAX; i++) {
		snprintf(link, sizeof(link), "/proc/%u/cwd",
			 p->host == p->home ? members[i].host_pid : members[i].pid);
		length = readlink(link, path, sizeof(path) - 1);
		if (length <= 0)
			continue;
		path[length] = '\0';
		path_set_add(&found, path);
	}
	return found;
}

/* A boot brings back /tmp itself, and root's mounts. */
static void note_working_directory(const void *node, VISIT visit, int depth)
{
	const char *name = *(char *const *)node;
	char path[PATH_MAX] = "";
	struct statx st;
	int fd;

	(void)depth;
	if (visit != postorder && visit != leaf)
		return;
	fd = open(name, O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return;
	if (kept_file_path(fd, path) && strcmp(path, "/tmp") &&
	    !statx(fd, "", AT_EMPTY_PATH, STATX_UID, &st) &&
	    (st.stx_uid || !(st.stx_attributes & STATX_ATTR_MOUNT_ROOT)))
		path_set_add(&temporaries.needed, path);
	close(fd);
}

struct file_check {
	const struct ctm_info *p;
	const struct temporary_limits *limits;
	void *directories;
};

static void check_temporaries(int device, const struct file_check *check)
{
	const struct ctm_info *p = check->p;
	struct ctm_entry entry;
	int table;

	if (p->family != p->gpid || home_describe(device, p->gpid, &entry))
		return;
	memset(&temporaries, 0, sizeof(temporaries));
	table = homefs_table(&(struct ctm_homefs){ .gpid = p->gpid });
	temporary_each_own(&entry, table, note_own, NULL);
	close(table);
	reboot_kept_files(device, p, note_open);
	reboot_open_directories(device, p, note_open);
	twalk(check->directories, note_working_directory);
	temporary_each(&entry, check->limits, note_saved, NULL);
	if (!temporaries.unsaved)
		twalk(temporaries.needed, check_needed);
	tdestroy(temporaries.needed, free);
	tdestroy(temporaries.saved, free);
}

/* This may never return, so it must not keep the reader of the command's output waiting. */
static int check_files(void *data)
{
	const struct file_check *check = data;
	int device = continuum_open(), null = open("/dev/null", O_RDWR);

	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		dup2(null, fd);
	if (device >= 0)
		check_temporaries(device, check);
	return device < 0 ? device : 0;
}

struct searched_user {
	uint32_t uid;
	int64_t left_ms;
};

static struct searched_user *find_searched(struct list *users, uint32_t uid)
{
	struct searched_user *user = users->items;

	for (size_t i = 0; i < users->count; i++)
		if (user[i].uid == uid)
			return &user[i];
	user = list_grow(users, sizeof(*user));
	if (user)
		*user = (struct searched_user){ uid, SEARCH_SPARE_MS };
	return user;
}

/* A user can keep a directory locked or make it large, so a child with a time limit does the search. */
static bool loses_files(int device, const struct ctm_info *p, const struct temporary_limits *limits,
			struct list *users)
{
	struct searched_user *user = find_searched(users, p->uid);
	struct copier copier = { .store = memfd_create("findings", MFD_CLOEXEC), .table = -1 };
	FILE *file = fdopen(copier.store, "r");
	int error = !file || !user ? -ENOMEM : user->left_ms < 0 ? -ETIMEDOUT : 0;
	char *text = NULL, why[128];
	size_t room = 0;
	bool any = false;

	if (!error) {
		int64_t began = monotonic_ms();
		struct file_check check = { p, limits, find_working_directories(device, p) };

		findings = copier.store;
		error = temporary_as_user(&copier, check_files, &check);
		tdestroy(check.directories, free);
		user->left_ms += SEARCH_MS - (monotonic_ms() - began);
		if (error == -ETIMEDOUT)
			user->left_ms = -1;
		for (rewind(file); getdelim(&text, &room, '\0', file) > 0; any = true)
			report_loss(p, text);
	}
	if (error) {
		snprintf(why, sizeof(why), "any temporary files, which cannot be listed: %s",
			 error == -ETIMEDOUT ? "a directory is locked or too large" : strerror(-error));
		report_loss(p, why);
	}
	free(text);
	if (file)
		fclose(file);
	return any || error;
}

static bool lives_at(const struct ctm_info *p, uint32_t home)
{
	return p->home == home && p->state != CTM_STATE_ENDED;
}

static unsigned int count_users(const struct list *list, uint32_t node)
{
	const struct ctm_info *p = list->items;
	unsigned int users = 0;

	for (size_t i = 0, first; i < list->count; i++) {
		if (!lives_at(&p[i], node))
			continue;
		for (first = 0; !lives_at(&p[first], node) || p[first].uid != p[i].uid; first++)
			;
		users += first == i;
	}
	return users;
}

/* Send DAEMON_CHECK. Return: 0, or -errno with the reason in @reply */
static int ask_about_stop(uint64_t gpid, uint64_t bytes, struct daemon_reply *reply)
{
	const struct daemon_request request = {
		.version = DAEMON_VERSION, .type = DAEMON_CHECK, .gpid = gpid,
		.flags = (uint32_t)(bytes >> 20) + 1,
	};
	int none, error = daemon_ask_with(&request, NULL, 0, reply, &none);

	if (error == -ENOENT || error == -ECONNREFUSED)
		strcpy(reply->text, "continuumd is not running (run continuumctl up)");
	else if (error)
		snprintf(reply->text, sizeof(reply->text), "continuumd: %s", strerror(-error));
	return error ?: -(int)reply->error;
}

/* A host that does not hear of the stop takes the reboot for a crash. */
static bool is_out_of_reach(const struct ctm_info *p)
{
	if (p->state != CTM_STATE_LIMBO || p->host == p->home)
		return false;
	report_loss(p, "what it has been writing, because its host does not answer (continuumctl recover gives it up)");
	return true;
}

/* The stop gives continuumd's reserve to the checkpoints first. */
static uint64_t beyond_reserve(uint64_t bytes)
{
	struct stat st;
	uint64_t reserve = stat(RESERVE_FILE, &st) ? 0 : (uint64_t)st.st_blocks * 512;

	return bytes > reserve ? bytes - reserve : 0;
}

/* The processes that the stop would save to disk. */
struct parked {
	uint64_t sum, largest;		/* of their memory */
	struct list here;		/* the GPIDs of those that run on this node */
	uint64_t leaving;		/* the memory of the processes that would migrate instead */
	bool needs_drain;		/* one of those would end before continuumd stops */
};

static bool is_parked_here(const struct parked *parked, uint64_t gpid)
{
	for (size_t i = 0; i < parked->here.count; i++)
		if (((uint64_t *)parked->here.items)[i] == gpid)
			return true;
	return false;
}

static bool loses_mount(int device, const struct ctm_info *p, const struct list *manual)
{
	const struct manual_mount *m = manual->items;
	char text[PATH_MAX + 80] = "";
	struct list used = { 0 };
	int start = manual->count ? reboot_devices(device, p, &used) : -1;

	for (size_t i = 0, at; i < manual->count; i++) {
		for (at = 0; at < used.count && ((dev_t *)used.items)[at] != m[i].device; at++)
			;
		if (m[i].id != start && (at == used.count || !m[i].device))
			continue;
		snprintf(text, sizeof(text), "a file system that the boot does not mount (see fstab): %s",
			 printable_path(m[i].path));
		report_loss(p, text);
	}
	free(used.items);
	return text[0];
}

/* A shutdown saves such a process only if there is time and room, so it still counts as a loss. */
static void note_savable(const struct ctm_info *p)
{
	if (!outcome())
		report_process(p, NULL, "keeps all that if an orderly shutdown can save it to disk", "");
}

static int check_losses(int device, const struct list *list, uint32_t node,
			const struct parked *parked)
{
	unsigned int users = count_users(list, node), count = 0;
	struct temporary_limits limits = temporary_share(users, beyond_reserve(parked->sum));
	const struct ctm_info *p = list->items;
	struct list searched = { 0 }, manual = { 0 };
	struct daemon_reply stop;
	int error = users ? ask_about_stop(0, 0, &stop) : 0;

	/* Until the stop, the files and the checkpoints may grow. */
	limits.bytes -= limits.bytes / 4;
	drain_find_manual_mounts(&manual);
	for (size_t i = 0; i < list->count; i++) {
		unsigned int losses;
		bool loses;

		if (!lives_at(&p[i], node))
			continue;
		losses = reboot_losses_if(device, &p[i], is_parked_here(parked, p[i].gpid), report_loss);
		loses = is_out_of_reach(&p[i]);
		loses |= loses_mount(device, &p[i], &manual);
		loses |= loses_files(device, &p[i], &limits, &searched);
		if (!loses && !is_parked_here(parked, p[i].gpid) &&
		    reboot_saving_prevents(device, &p[i], losses))
			note_savable(&p[i]);
		count += loses || losses;
	}
	free(manual.items);
	free(searched.items);
	fflush(stdout);
	/* Even a daemon that does not drain (EBUSY) saves the temporary files. */
	if (error && error != -EBUSY)
		return fail(-EBUSY, "no temporary files would be saved: %s", stop.text);
	if (!count)
		return DONE;
	return fail(-EBUSY, "%u process%s on this node staying up: let %s end first", count,
		    count == 1 ? " depends" : "es depend", count == 1 ? "it" : "them");
}

int check_reboot(int device, const struct list *list, uint32_t node)
{
	return check_losses(device, list, node, &(struct parked){ 0 });
}

static bool has_live_peer(struct netlink *nl)
{
	struct list peers = { 0 };
	bool found = false;

	cluster_peers(nl, &peers);
	for (size_t i = 0; i < peers.count; i++)
		found |= ((const struct peer *)peers.items)[i].state == CTM_NL_PEER_ALIVE;
	free(peers.items);
	return found;
}

/* The service's stop saves a job of this node, which then needs its checkpoint no longer. */
static bool outlives_node(const struct block_owner *owner, const struct list *list, uint32_t node)
{
	const struct ctm_info *p = list->items;

	for (size_t i = 0; i < list->count; i++)
		if (p[i].family == owner->family && p[i].state != CTM_STATE_ENDED)
			return !owner->sealed || p[i].host != node || p[i].home != node;
	return !owner->family || CTM_GPID_NODE(owner->family) != node;
}

static int check_only_copies(struct netlink *nl, const struct list *list, uint32_t node, bool alone)
{
	const struct block_owner *owner = NULL;
	char name[CONTINUUM_GPID_MAX];
	struct holdings held = { 0 };
	int status = DONE;

	cluster_holdings(nl, node, &held);
	for (size_t i = 0; i < held.items.count && !status; i++) {
		const struct holding *h = (const struct holding *)held.items.items + i;

		for (size_t k = 0; (alone || h->copies == 1) && k < h->owners && !status; k++) {
			owner = (const struct block_owner *)held.owners.items + h->first + k;
			status = outlives_node(owner, list, node) ? FAILED : DONE;
		}
	}
	if (status && !owner->family) {
		fail(-EBUSY, "no other node has the pinned blocks of this one: get them into files, and drop them");
	} else if (status) {
		struct ctm_info p = { .gpid = owner->family, .home = CTM_GPID_NODE(owner->family) };

		names_find_name(p.home, p.home_name);
		fail(-EBUSY, "no other node has the %s of %s: start another node, or let that job end",
		     owner->sealed ? "checkpoint" : "blocks", gpid_text(&p, name));
	}
	holdings_free(&held);
	return status;
}

/* Blocks are in memory. After another node's reboot, this one has their only copies for a while. */
static int check_blocks(struct netlink *nl, const struct list *list, uint32_t node)
{
	time_t end = time(NULL) + SETTLE_S;
	struct store store;
	bool alone;

	if (cluster_store(nl, &store) || !store.blocks)
		return DONE;
	alone = !has_live_peer(nl);
	if (check_only_copies(nl, list, node, alone))
		return FAILED;
	if (alone)
		return DONE;
	while (store.under && time(NULL) < end && !cluster_store(nl, &store))
		usleep(LOOK_MS * 1000);
	return !store.under ? DONE :
	       fail(-EBUSY, "this node has blocks with too few copies: wait until continuumctl blocks shows UNDER 0");
}

/* Check what does not belong to one process. */
static int check_node(struct netlink *nl, const struct list *list, uint32_t node, bool retires)
{
	static struct config config;
	char text[512], name[CTM_NAME_MAX];

	if (!retires && config_read(CONFIG_FILE, &config, text, sizeof(text)))
		return fail(-EINVAL, "continuumd would not start again: %s", text);
	if (!retires && count_users(list, node) && machine_choose_id(config.id) != node)
		return fail(-EINVAL, "this node would lose its jobs, because it would get another id from %s",
			    config.id ? CONFIG_FILE : "/etc/machine-id");
	if (!retires && count_users(list, node) && !names_find_name(node, name) &&
	    strcmp(name, config.name))
		return fail(-EINVAL, "this node would be %s, and not find the logs of its jobs: set name = %s in %s",
			    config.name, name, CONFIG_FILE);
	if (!retires && count_users(list, node) && drain_check_next_kernel())
		return FAILED;
	return drain_check_lingering() ?: check_blocks(nl, list, node);
}

static void report_need(const struct ctm_info *p, const char *what)
{
	report_process(p, "tied", "needs this node: ", what);
}

static int ask_host(const struct ctm_info *p, unsigned int flags, struct ctm_forward *forward,
		    char why[CTM_REASON_MAX])
{
	struct call_request request = { .type = CALL_REHOME, .gpid = p->gpid, .offset = flags };
	struct call_reply reply = { 0 };
	int error, stream = call_open(p->host);
	struct ctm_entry entry;

	if (!home_describe(-1, p->gpid, &entry) && entry.flags & CTM_ADOPT_FILE_LOSS)
		request.offset |= REHOME_LOSS;
	error = stream < 0 ? stream : call_ask(stream, &request, &reply);
	if (!error && read_full(stream, forward, sizeof(*forward)) != sizeof(*forward))
		error = -ECONNRESET;
	if (reply.reason[0])
		strcpy(why, reply.reason);
	else
		snprintf(why, CTM_REASON_MAX, "its host %s does not answer", p->host_name);
	close(stream);
	return error;
}

/* Give a process or its exit record another home. Return false if it stays. */
static bool retire_process(const struct config *config, int device, const struct ctm_info *p,
			   unsigned int flags)
{
	bool ended = p->state == CTM_STATE_ENDED;
	char why[CTM_REASON_MAX], name[CTM_NAME_MAX] = "";
	struct ctm_forward forward;
	struct ctm_info now;
	int error;

	if (!ended && reboot_losses(device, p, report_need))
		return false;
	if (!ended && p->host == p->home && !(flags & REHOME_CHECK))
		return false;		/* it has been reported as left */
	error = ended || p->host == p->home ? rehome(config, p->gpid, flags, &forward, why) :
					      ask_host(p, flags, &forward, why);
	if (error && !ended && !continuum_info(device, p->gpid, &now) &&
	    (now.state == CTM_STATE_ENDED || now.host != p->host))
		return retire_process(config, device, &now, flags);
	if (error) {
		report_process(p, "tied", ended ? "keeps its exit record here: " : "needs this node: ",
			       why);
		return ended && (flags & REHOME_FORCE || error == -ESRCH);
	}
	if (flags & REHOME_CHECK)
		return true;
	rehome_forward(-1, &forward);
	names_find_name(forward.home, name);
	if (!ended)
		report_process(p, "rehomed", "has its home on ", name);
	return true;
}

/* A host keeps the exit of a guest until the home has saved it, which usually takes a moment. */
static unsigned int count_held_exits(int device)
{
	static struct ctm_entry guests[GUESTS_MAX];
	struct ctm_home arg = { .op = CTM_HOME_DESCRIBE, .count = GUESTS_MAX, .entries = (uintptr_t)guests };
	time_t end = time(NULL) + SETTLE_S;
	unsigned int count = 0;

	if (rehome_call(device, &arg))
		return 0;
	for (struct ctm_entry *e = guests; e < guests + arg.count; e++) {
		struct ctm_info p = { .gpid = e->gpid, .home = CTM_GPID_NODE(e->gpid) };
		bool held = e->state & CTM_ENTRY_HELD;

		while (held && (held = !home_describe(device, p.gpid, e)) && time(NULL) < end)
			usleep(LOOK_MS * 1000);
		if (!held)
			continue;
		memcpy(p.comm, e->comm, sizeof(p.comm));
		names_find_name(p.home, p.home_name);
		report_need(&p, "its home has not taken its exit status");
		count++;
	}
	return count;
}

/* An earlier attempt may have turned a job to a home that has not fetched its log from here. */
static int check_owed_wills(struct netlink *nl, uint32_t node)
{
	struct call_request request = { .type = CALL_OWES_WILL, .offset = node };
	struct list peers = { 0 };
	struct call_reply reply;
	const struct peer *peer;
	int status = DONE, error = cluster_peers(nl, &peers);

	if (error)
		return fail(error, "%s", netlink_text_of(nl, error));
	if (will_find_owed(0, reply.reason))
		status = fail(-EBUSY, "%s (see continuumd's log there)", reply.reason);
	for (peer = peers.items; peer < (const struct peer *)peers.items + peers.count; peer++) {
		int stream;

		if (peer->id == node ||
		    (peer->state != CTM_NL_PEER_ALIVE && peer->state != CTM_NL_PEER_SUSPECT))
			continue;
		stream = call_open(peer->id);
		error = stream < 0 ? stream : call_ask(stream, &request, &reply);
		close(stream);
		if (error == -EBUSY && stream >= 0)
			status = fail(error, "%s (see continuumd's log there)", reply.reason);
		else if (error && error != -EINVAL)	/* the previous version lacks the call */
			status = fail(error, "cannot ask %s whether a job there needs this node: %s (--force disregards this)",
				      peer->name, strerror(-error));
	}
	free(peers.items);
	return status;
}

static int retire(struct netlink *nl, int device, uint32_t node, unsigned int flags)
{
	static struct config config;
	struct list list = { 0 };
	const struct ctm_info *p;
	unsigned int count = 0;
	struct daemon_reply stop;
	char text[512];
	int error = ask_about_stop(0, 0, &stop);

	if (error && error != -EBUSY)
		return fail(-EBUSY, "no logs would be handed over: %s", stop.text);
	if (config_in_force(CONFIG_FILE, &config, text, sizeof(text)))
		return fail(-EINVAL, "%s", text);
	error = cluster_processes(nl, true, &list);
	if (error)
		return fail(error, "%s", netlink_text_of(nl, error));
	for (p = list.items; p < (const struct ctm_info *)list.items + list.count; p++)
		if (p->home == node && (p->state != CTM_STATE_ENDED || p->family == p->gpid))
			count += !retire_process(&config, device, p, flags);
	free(list.items);
	if (!outcome())
		printf("the logs of jobs that ended over an hour ago stay in %s\n", config.log_dir);
	if (!(flags & REHOME_FORCE))
		error = check_owed_wills(nl, node);
	if (!(flags & REHOME_FORCE) && count_held_exits(device))
		error = fail(-EBUSY, "this node holds exit records for another home: bring that back, or use --force");
	fflush(stdout);
	if (!count)
		return error;
	return fail(-EBUSY, "%u process%s this node as %s home: let %s end first", count,
		    count == 1 ? " needs" : "es need", count == 1 ? "its" : "their",
		    count == 1 ? "it" : "them");
}

static int wait_drained(struct netlink *nl)
{
	const struct timespec pause = { .tv_nsec = LOOK_MS * 1000000L };
	int64_t until = 0;
	struct node node;
	int error;

	do {
		nanosleep(&pause, NULL);
		error = cluster_node(nl, &node);
		if (error)
			return fail(error, "%s", netlink_text_of(nl, error));
		if (!node.up)
			return fail(-ENETDOWN, "the node went down during the drain");
		if (strcmp(node.mode, "draining"))
			return fail(-ECANCELED, "the drain was cancelled");
	} while (!cluster_drain_is_over(nl, &node, &until));
	return DONE;
}

static const struct ctm_info *find_process(const struct list *list, uint64_t gpid)
{
	const struct ctm_info *p = list->items;

	for (size_t i = 0; i < list->count; i++)
		if (p[i].gpid == gpid)
			return &p[i];
	return NULL;
}

/* Return: why the last migration of @gpid in @events has failed, or NULL */
static const char *last_failure(const struct list *events, uint64_t gpid)
{
	const struct event *e = events->items;

	for (size_t i = events->count; i--;)
		if (e[i].gpid == gpid && e[i].type == CTM_NL_EV_PROCESS_FAILED)
			return e[i].text;
	return NULL;
}

/* Would the drain skip @peer, or with NULL any peer, because @p could not come back from there? */
static bool would_strand(int device, const struct ctm_info *p, const char *peer)
{
	char start[CTM_NAME_MAX + 16], *state = NULL;
	unsigned int blockers;
	char *text = explain(device, p, "", 0, &blockers);

	snprintf(start, sizeof(start), peer ? "peer: %s: " : "peer: %s", peer ?: "");
	for (char *line = text ? strtok_r(text, "\n", &state) : NULL; line; line = strtok_r(NULL, "\n", &state))
		if (!strncmp(line, start, strlen(start)) && strstr(line, "a drain needs --force"))
			return true;
	return false;
}

/* Report @p, which waits for a repair. Return true if it is left: it outlasts only a reboot. */
static bool report_saved(const struct ctm_info *p, bool retires)
{
	report_process(p, retires ? "left" : "parked", "stays saved on this node's disk: ", p->problem);
	return retires;
}

/* Return: DONE, or FAILED if processes remain on this node. */
static int report_result(int device, const struct list *before, const struct list *after,
			 const struct list *events, uint32_t node, bool retires)
{
	const struct ctm_info *p = before->items, *now;
	char host[CTM_NAME_MAX];
	unsigned int left = 0;
	bool pinned = false;

	for (size_t i = 0; i < before->count; i++) {
		if (!is_hosted_on(&p[i], node))
			continue;
		now = find_process(after, p[i].gpid);
		if (now && now->host != node)
			report_process(now, "moved", "moved to ", node_text(now->host_name, now->host, host));
	}
	p = after->items;
	for (size_t i = 0; i < after->count; i++) {
		if (!is_hosted_on(&p[i], node))
			continue;
		if (reboot_stays_saved(&p[i])) {
			left += report_saved(&p[i], retires);
			continue;
		}
		left++;
		if (report_findings(device, &p[i], "stop: ", "left", "is left: "))
			continue;
		if (report_findings(device, &p[i], "note: it is pinned", "left", "is left: "))
			pinned = true;
		else if (p[i].state == CTM_STATE_WAITING)
			report_process(&p[i], "left", "is left: ", "its home does not answer");
		else if (p[i].state == CTM_STATE_SUSPENDED)
			report_process(&p[i], "left", "is left: ", "it is suspended");
		else if (!find_process(before, p[i].gpid))
			report_process(&p[i], "left", "is left: ", "it has started during the drain");
		else if (p[i].state == CTM_STATE_MOVING)
			report_process(&p[i], "left", "is left: ", "its migration makes no progress");
		else
			report_process(&p[i], "left", "is left: ", last_failure(events, p[i].gpid) ?:
				       would_strand(device, &p[i], NULL) ? STRANDED :
				       "no other node has accepted it (see continuumctl peers)");
	}
	if (!left)
		return DONE;
	return fail(-EBUSY, "%u process%s left%s", left, left == 1 ? " is" : "es are",
		    pinned ? " (--force moves pinned ones, too)" :
		    " (\"continuumctl kill -s KILL GPID\" ends one)");
}

/* A job that came home now might not outlive the reboot, so the module refuses it. */
static void mention_waiting(const struct list *list, uint32_t node)
{
	const struct ctm_info *p = list->items;
	size_t count = 0;

	for (size_t i = 0; i < list->count; i++)
		count += lives_at(p + i, node) && p[i].host != node;
	if (count && isatty(STDERR_FILENO))
		fprintf(stderr, "%zu process%s of this node run%s elsewhere. A call that works only here, as in \"tail -f\", waits until the reboot or \"continuumctl drain off\".\n",
			count, count == 1 ? "" : "es", count == 1 ? "s" : "");
}

static int drain(struct netlink *nl, bool force, bool retires)
{
	struct list before = { 0 }, after = { 0 }, events = { 0 };
	uint64_t since = 0;
	struct node node;
	int device = open_device();
	int error, status;

	if (device < 0)
		return FAILED;
	error = cluster_node(nl, &node);
	if (!error)
		error = cluster_processes(nl, false, &before);
	if (error) {
		status = fail(error, "%s", netlink_text_of(nl, error));
		goto out;
	}
	if (!cluster_events(nl, NULL, &events) && events.count)
		since = ((const struct event *)events.items)->seq;
	free(events.items);
	events = (struct list){ 0 };
	status = set_drain_mode(nl, force ? 2 : 1);
	if (status)
		goto out;
	status = wait_drained(nl);
	if (!status) {
		error = cluster_processes(nl, false, &after) ?: cluster_events(nl, &since, &events);
		status = error ? fail(error, "%s", netlink_text_of(nl, error)) :
			 report_result(device, &before, &after, &events, node.id, retires);
		if (!error && (retires ? retire(nl, device, node.id, force ? REHOME_FORCE : 0) :
					 check_reboot(device, &after, node.id)))
			status = FAILED;
		if (!error && check_node(nl, &after, node.id, retires))
			status = FAILED;
		if (!status && !retires)
			mention_waiting(&after, node.id);
		/* The user may cut the power next, and the jobs still need their input. */
		error = reboot_sync_disks();
		if (error)
			status = fail(error, "cannot write this node's disks: %s", strerror(-error));
	}
out:
	free(before.items);
	free(after.items);
	free(events.items);
	close(device);
	return status;
}

/* @p runs on this node. */
static bool may_take(const struct peer *peer, const struct ctm_info *p)
{
	struct ctm_entry entry;

	return peer->accepting && (peer->compatible ||
				   (!home_describe(-1, p->gpid, &entry) && entry.flags & CTM_ADOPT_CPU &&
				    peer->cpu_level >= CTM_ADOPT_CPU_LEVEL(entry.flags)));
}

/* Why can the process @p not leave this node, given the @peers? Return: NULL if it can. */
static const char *why_stuck(const struct list *peers, const struct ctm_info *p)
{
	const struct peer *peer = peers->items;
	bool destination = false, home = p->home == p->host;

	for (size_t i = 0; i < peers->count; i++) {
		if (peer[i].id == p->host || peer[i].state != CTM_NL_PEER_ALIVE)
			continue;
		destination = destination || may_take(&peer[i], p);
		home |= peer[i].id == p->home;
	}
	return !home ? "its home does not answer" : !destination ? NO_ROOM : NULL;
}

static bool has_relatives(const struct list *list, const struct ctm_info *p)
{
	const struct ctm_info *other = list->items;

	for (size_t i = 0; i < list->count; i++)
		if (other[i].family == p->family && other[i].gpid != p->family)
			return true;
	return false;
}

/* Why does the service's stop not save @p to disk? Return: a clause to append, or "" if it does. */
static const char *why_not_saved(const struct list *list, const struct ctm_info *p)
{
	return p->home != p->host ? "; only its home can save it to disk" :
	       has_relatives(list, p) ? "; a family of forks cannot be saved to disk" : "";
}

/* Make a trial of a migration. Return: NULL if it passes, or else the first obstacle */
static const char *try_move(int device, const struct ctm_info *p, const char *node)
{
	static char obstacle[2 * CTM_REASON_MAX];	/* it must outlast the next explain() */
	unsigned int blockers;
	char *stop, *text = explain(device, p, node, 0, &blockers);

	if (!text)
		return errno == ESRCH ? NULL : strerror(errno);
	if (!blockers)
		return NULL;
	stop = strncmp(text, "stop: ", 6) ? strstr(text, "\nstop: ") : text;
	snprintf(obstacle, sizeof(obstacle), "%s",
		 stop ? strtok(strchr(stop, ' ') + 1, "\n") ?: "" : "it cannot migrate now");
	return obstacle;
}

/* A home takes its process even if it accepts no others, but only from such a host. */
static bool may_go_home(int device, const struct ctm_info *p)
{
	const char *obstacle = try_move(device, p, "home");

	return !obstacle || strstr(obstacle, "does not accept processes now");
}

/* report_findings() makes no trial of this node's own process. Return: NULL if a peer takes it */
static const char *why_unfit(int device, const struct list *peers, const struct ctm_info *p,
			     bool force)
{
	const struct peer *peer = peers->items;
	const char *obstacle = NULL, *stranded = NULL;

	for (size_t i = 0, trials = 0; i < peers->count && trials < TRIALS_MAX; i++) {
		if (peer[i].id == p->host || peer[i].state != CTM_NL_PEER_ALIVE || !peer[i].accepting)
			continue;
		trials++;
		obstacle = try_move(device, p, peer[i].name);
		if (!obstacle && !force && would_strand(device, p, peer[i].name))
			stranded = STRANDED;
		else if (!obstacle || strstr(obstacle, "already being migrated"))
			return NULL;
	}
	return stranded ?: obstacle;
}

/* Each trial has had the other nodes to itself. */
static bool fits_with_others(const struct list *peers, const struct ctm_info *p, struct parked *parked)
{
	const struct peer *peer = peers->items;
	uint64_t room = 0;

	for (size_t i = 0; i < peers->count; i++)
		if (peer[i].id != p->host && peer[i].state == CTM_NL_PEER_ALIVE && may_take(&peer[i], p))
			room += (uint64_t)peer[i].load.free_mib << 20;
	if (parked->leaving && parked->leaving + p->rss > room)
		return false;
	parked->leaving += p->rss;
	return true;
}

/* An image may not compress at all, and its dump is on the disk too until it is finished. */
static bool would_be_parked(const struct ctm_info *p, struct parked *parked,
			    struct daemon_reply *reply)
{
	uint64_t largest = p->rss > parked->largest ? p->rss : parked->largest, *gpid;

	if (ask_about_stop(p->gpid, parked->sum + p->rss + largest, reply))
		return false;
	parked->sum += p->rss;
	parked->largest = largest;
	gpid = p->host == p->home ? list_grow(&parked->here, sizeof(*gpid)) : NULL;
	if (gpid)
		*gpid = p->gpid;
	return true;
}

/* A job at home is in its caller's cgroup. Find the unit that has it, unless that is a user's. */
static bool find_service(const struct ctm_info *p, char unit[NAME_MAX + 1])
{
	char line[PATH_MAX], *name, *state = NULL;

	if (!read_proc(p->pid, "cgroup", "0::/", line) || path_is_within(line, "user.slice"))
		return false;
	for (name = strtok_r(line, "/", &state); name; name = strtok_r(NULL, "/", &state))
		if (fnmatch("*.slice", name, 0))
			break;
	if (!name || (fnmatch("*.service", name, 0) && fnmatch("*.scope", name, 0)) || strchr(name, '\''))
		return false;
	snprintf(unit, NAME_MAX + 1, "%s", name);
	return strcmp(unit, "continuumd.service") && strcmp(unit, "init.scope");
}

/* Would a shutdown end @p with its caller's service, while continuumd is still saving jobs? */
static bool ends_with_service(const struct ctm_info *p, char *why, size_t room)
{
	char unit[NAME_MAX + 1], command[NAME_MAX + 256];
	static char asked[NAME_MAX + 1];	/* one unit may have started thousands */
	static bool is_ordered;

	if (p->home != p->host || access("/run/systemd/system", F_OK) || !find_service(p, unit))
		return false;
	snprintf(command, sizeof(command),
		 "timeout 10 systemctl show -p KillMode -p Before -- '%s' | grep -qE '^KillMode=(process|none)$|[= ]continuumd.service( |$)'",
		 unit);
	if (strcmp(unit, asked))
		is_ordered = !system(command);
	strcpy(asked, unit);
	if (is_ordered)
		return false;
	snprintf(why, room, "systemd stops it with %.100s (give that unit Before=continuumd.service)", unit);
	return true;
}

/* Root's own job may not leave, but nothing keeps the stop from saving it. */
static bool is_kept_by_policy(int device, const struct ctm_info *p)
{
	return p->home == p->host && !p->uid && report_findings(device, p, "stop: belongs to root", NULL, NULL) &&
	       report_findings(device, p, "stop: ", NULL, NULL) == 1;
}

/* Return true if the process @p, which runs here, would end with this node. */
static bool would_be_left(int device, const struct list *list, const struct list *peers,
			  const struct ctm_info *p, bool force, bool retires, struct parked *parked)
{
	const char *why = why_stuck(peers, p), *unsaved = retires ? "" : why_not_saved(list, p);
	struct daemon_reply reply = { 0 };
	char text[CTM_REASON_MAX + sizeof(reply.text)];

	if (why && !strcmp(why, NO_ROOM) && p->home != p->host && !retires &&
	    p->state == CTM_STATE_RUNNING && may_go_home(device, p)) {
		report_process(p, "parked", "would go to its home when continuumd stops: ", why);
		return false;
	}
	/* For a guest, explain also says that no node would take it, but not why. */
	if (!retires && is_kept_by_policy(device, p))
		why = "it belongs to root (allow_root)";
	else if (!(why && p->home != p->host) &&
		 report_findings(device, p, "stop: ", "left", "would be left: "))
		return true;
	if (!why && p->state != CTM_STATE_RUNNING && p->state != CTM_STATE_MOVING)
		why = p->state == CTM_STATE_SUSPENDED ? "it is suspended" :
		      p->state == CTM_STATE_WAITING ? "its home does not answer" :
		      "it cannot migrate now";
	if (!why && !force && report_findings(device, p, "note: it is pinned", NULL, NULL))
		why = "it is pinned";
	if (!why && p->home == p->host && p->state == CTM_STATE_RUNNING)
		why = why_unfit(device, peers, p, force);
	if (!why && !fits_with_others(peers, p, parked))
		why = "the other nodes have no memory for all processes of this one";
	if (!why && !retires && ends_with_service(p, text, sizeof(text))) {
		report_process(p, "early", "must be drained before the reboot: ", text);
		parked->needs_drain = true;
	}
	if (!why)
		return false;
	if (!retires && report_findings(device, p, "unsaved: ", "left", "would be left: "))
		return true;
	if (!retires && !*unsaved && p->state != CTM_STATE_LIMBO &&
	    !reboot_losses_if(device, p, true, NULL) &&
	    !ends_with_service(p, reply.text, sizeof(reply.text)) &&
	    would_be_parked(p, parked, &reply)) {
		report_process(p, "parked", "would be saved to disk when continuumd stops: ", why);
		return false;
	}
	snprintf(text, sizeof(text), "%s%s%s", why, reply.text[0] ? "; " : unsaved, reply.text);
	report_process(p, "left", "would be left: ", text);
	return true;
}

/* If no node accepts processes, the whole cluster may stop. Then only this node can save @p. */
static bool would_stay_away(int device, const struct list *list, const struct ctm_info *p,
			    struct parked *parked)
{
	struct daemon_reply reply = { 0 };
	char text[CTM_NAME_MAX + 2 + sizeof(reply.text)], *unsaved;
	unsigned int blockers;

	if (has_relatives(list, p))
		return false;		/* its host names a family */
	unsaved = strstr(explain(device, p, "home", 0, &blockers) ?: "", CTM_EXPLAIN_UNSAVED);
	if (unsaved)
		snprintf(reply.text, sizeof(reply.text), "%s", strtok(unsaved, "\n"));
	else if (would_be_parked(p, parked, &reply))
		return false;
	snprintf(text, sizeof(text), "%s: %s", p->host_name, reply.text);
	report_process(p, "left", "would be left on ", text);
	return true;
}

static int check(struct netlink *nl, bool force, bool retires)
{
	struct list list = { 0 }, peers = { 0 };
	struct parked parked = { 0 };
	struct daemon_reply stop;
	const struct ctm_info *p;
	unsigned int left = 0;
	struct node node;
	int device, status, error = cluster_node(nl, &node) ?: cluster_processes(nl, false, &list);

	if (error)
		return fail(error, "%s", netlink_text_of(nl, error));
	device = open_device();
	if (device < 0) {
		free(list.items);
		return FAILED;
	}
	settle_until = time(NULL) + SETTLE_S;
	cluster_peers(nl, &peers);	/* without the list, no process can leave */
	error = retires ? 0 : ask_about_stop(0, 0, &stop);
	for (p = list.items; p < (const struct ctm_info *)list.items + list.count; p++) {
		if (!is_hosted_on(p, node.id))
			continue;
		if (reboot_stays_saved(p)) {
			left += report_saved(p, retires);
			continue;
		}
		if (error)
			report_process(p, "left", "would be left: ", stop.text);
		left += error || would_be_left(device, &list, &peers, p, force, retires, &parked);
	}
	for (p = list.items; p < (const struct ctm_info *)list.items + list.count; p++)
		if (!error && !retires && lives_at(p, node.id) && p->host != node.id &&
		    !cluster_has_takers(&peers))
			left += would_stay_away(device, &list, p, &parked);
	status = retires ? retire(nl, device, node.id, REHOME_CHECK | (force ? REHOME_FORCE : 0)) :
			   check_losses(device, &list, node.id, &parked);
	status = check_node(nl, &list, node.id, retires) ?: status;
	if (left)
		status = fail(-EBUSY, "%u process%s would be left", left, left == 1 ? "" : "es");
	if (!status && !outcome())
		puts(retires ? "this node can be retired without losing work" :
		     parked.needs_drain ? "this node can reboot after continuumctl drain" :
					  "this node can reboot without losing work");
	free(parked.here.items);
	free(peers.items);
	free(list.items);
	close(device);
	return status;
}

int command_drain(int argc, char **argv)
{
	static const struct option longs[] = {
		{ "force", no_argument, NULL, 'f' },
		{ "check", no_argument, NULL, 'c' },
		{ "retire", no_argument, NULL, 'r' },
		{ 0 }
	};
	struct netlink *nl;
	bool force = false, retires = false, only_check = false, off;
	int status = DONE;
	int option;

	while ((option = next_option(argc, argv, "", longs)) > 0) {
		force |= option == 'f';
		only_check |= option == 'c';
		retires |= option == 'r';
	}
	if (option < 0)
		return USAGE;
	off = !only_check && !retires && optind < argc && !strcmp(argv[optind], "off");
	if (argc > optind + off)
		return usage_error("unexpected argument \"%s\"", argv[optind + off]);
	if (only_check && geteuid())
		return fail(-EPERM, "only root may examine the processes of all users");
	nl = open_netlink(&status);
	if (!nl)
		return status;
	status = off ? set_drain_mode(nl, 0) :
		 only_check ? check(nl, force, retires) : drain(nl, force, retires);
	close_netlink(nl);
	return status;
}
