// SPDX-License-Identifier: GPL-2.0
/*
 * Creates and removes the cgroups of capsules.
 *
 * A cgroup can be removed only some time after its last task has exited, so removal is retried
 * until it succeeds.
 *
 * A user can keep each cgroup locked that the user can list.  Those of the capsules are therefore
 * unlisted, and only helpers touch the cgroups that jobs have elsewhere.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "capsule.h"
#include "cgroup.h"
#include "common/io.h"
#include "helper.h"
#include "log.h"
#include "loop.h"
#include "placement.h"

#define FIRST_TRY_MS	20
/* An attribute of cap-N: the path of the job's cgroup, if that is not cap-N/process. */
#define PLACED_XATTR	"trusted.continuum.process"
#define LAST_TRY_MS	5000
#define EXIT_RETRIES	60	/* retries that let a keeper report the exit and output */
#define LEFTOVER_MS	2000	/* enough for an earlier daemon's keeper to finish exiting */
#define SWEEP_MS	20000
#define PATH_ROOM	(PATH_MAX + 64)

static struct {
	char path[PATH_MAX];	/* <cgroup v2>/continuum */
	unsigned int next;	/* number of the next capsule */
} root;

/* A pending removal.  It frees itself when it is done. */
struct removal {
	struct timer timer;
	struct removal *next;	/* in @delegated */
	pid_t helper;
	uid_t uid;
	unsigned int number;
	unsigned int wait_ms;
	bool keeper_lives;	/* left by an earlier daemon; keep it while it has a process */
	unsigned int patience;	/* remaining retries before its keeper is killed */
};

static struct removal *delegated;	/* the removals that wait for their helpers */

/* The result of one attempt, and the exit status of a helper. */
enum attempt { STAYS, IS_GONE, HAS_PROCESS, HAS_KEEPER };

static void capsule_path(unsigned int number, const char *below, char path[PATH_ROOM])
{
	snprintf(path, PATH_ROOM, "%s/cap-%u%s", root.path, number, below);
}

static int remove_directory(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
	(void)st;
	(void)ftw;
	return type == FTW_DP && rmdir(path) ? errno : 0;
}

/* Return: 0 or a positive errno */
static int remove_tree(const char *path)
{
	int result = nftw(path, remove_directory, 8, FTW_DEPTH | FTW_PHYS);

	return result < 0 ? errno == ENOENT ? 0 : errno : result;
}

/* Remove the three standard cgroups of a capsule.  Return 0 or a positive errno. */
static int remove_groups(unsigned int number)
{
	static const char *const groups[] = { "/process", "/keeper", "" };
	char path[PATH_ROOM];

	for (size_t i = 0; i < sizeof(groups) / sizeof(groups[0]); i++) {
		capsule_path(number, groups[i], path);
		if (rmdir(path) && errno != ENOENT)
			return errno;
	}
	return 0;
}

/* Return: whether the job has a cgroup outside its capsule's directory; that is then in @path */
static bool find_placed(unsigned int number, char path[PATH_ROOM])
{
	char capsule[PATH_ROOM];
	struct stat st;
	ssize_t length;

	capsule_path(number, "", capsule);
	length = getxattr(capsule, PLACED_XATTR, path, PATH_MAX - 1);
	if (length <= 0)
		return false;
	path[length] = '\0';
	/* The owner of a delegated cgroup can remove ours while it is empty, and create another. */
	return stat(path, &st) || !st.st_uid;
}

static void kill_all(unsigned int number)
{
	char path[PATH_ROOM];

	if (find_placed(number, path))
		control_write(path, "cgroup.kill", "1");
	capsule_path(number, "", path);
	control_write(path, "cgroup.kill", "1");
}

static bool is_populated(const char *cgroup)
{
	char text[128];

	return !control_read(cgroup, "cgroup.events", text, sizeof(text)) && strstr(text, "populated 1");
}

static bool has_process(unsigned int number)
{
	char path[PATH_ROOM];

	if (!find_placed(number, path))
		capsule_path(number, "/process", path);
	return is_populated(path);
}

static bool has_keeper(unsigned int number)
{
	char path[PATH_ROOM];

	capsule_path(number, "/keeper", path);
	return is_populated(path);
}

/* Return: 0 or a positive errno */
static int remove_placed(unsigned int number)
{
	char path[PATH_ROOM];
	int result;

	if (!find_placed(number, path))
		return 0;
	result = rmdir(path) ? remove_tree(path) : 0;
	if (!result)
		placement_prune(path);
	return result;
}

static enum attempt attempt_removal(const struct removal *removal)
{
	char path[PATH_ROOM];

	if (removal->keeper_lives) {
		if (has_process(removal->number))
			return HAS_PROCESS;
		if (removal->patience && has_keeper(removal->number))
			return HAS_KEEPER;
		kill_all(removal->number);
	}
	/* Walk the whole tree if the capsule has other cgroups, its own or an earlier daemon's. */
	capsule_path(removal->number, "", path);
	if (!remove_placed(removal->number) &&
	    (!remove_groups(removal->number) || (removal->wait_ms > FIRST_TRY_MS && !remove_tree(path))))
		return IS_GONE;
	kill_all(removal->number);
	return STAYS;
}

static void continue_removal(struct removal *removal, enum attempt result)
{
	switch (result) {
	case IS_GONE:
		free(removal);
		return;
	case HAS_PROCESS:
	case HAS_KEEPER:
		removal->patience = result == HAS_PROCESS ? EXIT_RETRIES : removal->patience - 1;
		timer_set(&removal->timer, LAST_TRY_MS);
		return;
	default:
		removal->keeper_lives = false;
		timer_set(&removal->timer, removal->wait_ms);
		if (removal->wait_ms < LAST_TRY_MS)
			removal->wait_ms *= 2;
	}
}

static bool is_placed(unsigned int number)
{
	char path[PATH_ROOM];

	capsule_path(number, "", path);
	return getxattr(path, PLACED_XATTR, NULL, 0) > 0;
}

static void try_removal(struct timer *timer)
{
	struct removal *removal = container_of(timer, struct removal, timer);

	if (!is_placed(removal->number)) {
		continue_removal(removal, attempt_removal(removal));
		return;
	}
	removal->helper = helper_fork(HELPER_CGROUP, removal->uid, NULL, 0);
	if (!removal->helper)
		_exit(attempt_removal(removal));
	if (removal->helper < 0) {
		timer_set(timer, LAST_TRY_MS);
		return;
	}
	removal->next = delegated;
	delegated = removal;
}

void capsule_reaped(pid_t pid, int status)
{
	struct removal **link = &delegated, *removal;

	while (*link && (*link)->helper != pid)
		link = &(*link)->next;
	removal = *link;
	if (!removal)
		return;
	*link = removal->next;
	if (WIFEXITED(status))
		continue_removal(removal, WEXITSTATUS(status));
	else
		timer_set(&removal->timer, LAST_TRY_MS);
}

static void begin_removal(unsigned int number, uid_t uid, bool keeper_lives)
{
	struct removal *removal = calloc(1, sizeof(*removal));

	if (!removal) {
		log_error("cannot remove cap-%u: out of memory", number);
		return;
	}
	removal->timer.expired = try_removal;
	removal->number = number;
	removal->uid = uid;
	removal->wait_ms = FIRST_TRY_MS;
	removal->keeper_lives = keeper_lives;
	removal->patience = keeper_lives && (is_placed(number) || has_process(number)) ?
			    EXIT_RETRIES : 0;
	if (keeper_lives)
		timer_set(&removal->timer, LEFTOVER_MS);
	else
		try_removal(&removal->timer);
}

void capsule_remove(unsigned int number, uid_t uid)
{
	begin_removal(number, uid, false);
}

static void find_leftovers(void)
{
	DIR *directory = opendir(root.path);
	struct dirent *entry;
	unsigned int number;

	if (!directory)
		return;
	while ((entry = readdir(directory))) {
		if (sscanf(entry->d_name, "cap-%u", &number) != 1)
			continue;
		begin_removal(number, 0, true);
		if (number >= root.next)
			root.next = number + 1;
	}
	closedir(directory);
}

/* Budgets need the pids controller.  capsules_init() warns once if it is missing. */
static bool budgets;

/* Enable the pids controller from the root cgroup down to the capsules. */
static void enable_budgets(void)
{
	int result = control_write(cgroup_mount(), "cgroup.subtree_control", "+pids") ?:
		     control_write(root.path, "cgroup.subtree_control", "+pids");

	budgets = !result;
	if (result)
		log_warning("no pids controller (%s): family_budget is not enforced by cgroups",
			    strerror(-result));
}

static void sweep(struct timer *timer)
{
	placement_sweep();
	timer_set(timer, SWEEP_MS);
}

int capsules_init(char *error, size_t room)
{
	static struct timer sweeper = { .expired = sweep };
	int result;

	if (!cgroup_mount()) {
		snprintf(error, room, "no cgroup v2 file system is mounted (mount -t cgroup2 none /sys/fs/cgroup)");
		return -ENOENT;
	}
	snprintf(root.path, sizeof(root.path), "%s/continuum", cgroup_mount());
	result = make_unlisted(root.path) ?: placement_init();
	if (result) {
		snprintf(error, room, "cannot make cgroups in %s: %s", cgroup_mount(), strerror(-result));
		return result;
	}
	cgroup_keep_name("/continuum");
	enable_budgets();
	find_leftovers();
	timer_set(&sweeper, SWEEP_MS);
	return 0;
}

/* Create and open a cgroup.  Return the descriptor or -errno. */
static int make_group(unsigned int number, const char *below)
{
	char path[PATH_ROOM];
	int fd;

	capsule_path(number, below, path);
	if (mkdir(path, UNLISTED_MODE))
		return -errno;
	fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

static void set_budget(unsigned int number, unsigned int budget)
{
	char path[PATH_ROOM];
	int result;

	if (!budgets)
		return;
	capsule_path(number, "", path);
	result = control_write(path, "cgroup.subtree_control", "+pids") ?:
		 control_write(path, "process/pids.max", "%u", budget);
	if (result)
		log_warning("%s: %s", path, strerror(-result));
}

int capsule_create(struct capsule *capsule, unsigned int budget)
{
	char path[PATH_ROOM];
	int result;

	do {
		capsule->number = root.next++;
		capsule_path(capsule->number, "", path);
		result = mkdir(path, UNLISTED_MODE) ? -errno : 0;
	} while (result == -EEXIST);
	if (result)
		return result;
	capsule->keeper_fd = make_group(capsule->number, "/keeper");
	if (capsule->keeper_fd < 0) {
		result = capsule->keeper_fd;
		goto err_remove;
	}
	capsule->process_fd = make_group(capsule->number, "/process");
	if (capsule->process_fd < 0) {
		result = capsule->process_fd;
		goto err_close;
	}
	set_budget(capsule->number, budget);
	return 0;

err_close:
	close(capsule->keeper_fd);
err_remove:
	capsule_remove(capsule->number, 0);
	return result;
}

int capsule_place(const struct config *config, unsigned int number, struct keeper_place *job,
		  uint64_t awaited, int *fd, char *error, size_t room)
{
	char path[PATH_MAX], capsule[PATH_ROOM];
	struct stat st;
	int result = placement_make(config, number, job, awaited, path, error, room);

	*fd = -1;
	if (result || !path[0])
		return result;
	capsule_path(number, "", capsule);
	*fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (*fd < 0 || fstat(*fd, &st) || setxattr(capsule, PLACED_XATTR, path, strlen(path), XATTR_CREATE))
		result = -errno;
	else if (st.st_uid)
		result = -EEXIST;
	if (!result)
		return 0;
	snprintf(error, room, "cannot use the cgroup %.150s", path);
	if (*fd >= 0)
		close(*fd);
	*fd = -1;
	rmdir(path);
	placement_prune(path);
	return result;
}

uint64_t capsule_memory(unsigned int number)
{
	char path[PATH_ROOM];

	return find_placed(number, path) ? placement_memory(path) : 0;
}

void capsule_unplace(int fd)
{
	char path[PATH_MAX];
	struct stat st;

	/* A cgroup's id is its inode number. */
	if (!fstat(fd, &st) && !cgroup_find(st.st_ino, path) && !rmdir(path))
		placement_prune(path);
}

void capsule_close(struct capsule *capsule)
{
	close(capsule->keeper_fd);
	close(capsule->process_fd);
}
