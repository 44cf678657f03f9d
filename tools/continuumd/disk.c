// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps one user's logs from costing other users their output or their jobs.
 *
 * A log belongs to its user, who can write to it at any time.  Only the file system could refuse
 * that, so there are two defences.  A child of the daemon, the watcher, adds up each user's logs.
 * It suspends the jobs that write on beyond the share, and the daemon makes no new logs for their
 * user.  The watcher also keeps a file, the reserve, whose blocks the stop uses for parking.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/sysinfo.h>
#include <time.h>
#include <unistd.h>

#include "common/descriptors.h"
#include "common/reboot.h"
#include "detach.h"
#include "disk.h"
#include "lib/continuum.h"
#include "log.h"
#include "loop.h"
#include "node.h"

#define RESERVE_PART	16		/* of the file system */
#define RESERVE_STEP	(1u << 20)	/* it grows by no less */
#define SHORT_PART	5		/* a disk is short of room if less than this part is free */
#define SMALL_BYTES	(16u << 20)	/* logs of so little are within any automatic share */
#define SMALL_COUNT	1024		/* and so are that few */
#define OVER_MAX	1024
#define LOOK_MS		1000
#define REST_FACTOR	10		/* the watcher rests so much longer than a look has taken */
#define STOP_MS		1000

static struct {
	const struct config *config;
	struct timer timer;
	pid_t watcher;
	int reserve;		/* the open RESERVE_FILE, or -1 */
	bool released;
	/* The watcher writes these in shared memory.  0 is an empty place. */
	volatile uid_t *over;
} disk = { .reserve = -1 };

struct usage {
	uid_t uid;
	uint64_t bytes, count;
};

uint64_t disk_free_bytes(void)
{
	struct statvfs fs;

	return statvfs(STATE_DIR, &fs) ? 0 : (uint64_t)fs.f_bfree * fs.f_frsize;
}

/* ---- the reserve ---- */

/* It takes at most half of the room that there is without it, and nothing that is really memory. */
static void keep_reserve(void)
{
	uint64_t wanted = disk.config->park_reserve, held, room;
	struct sysinfo node;
	struct statfs fs;
	struct stat st;

	if (fstat(disk.reserve, &st) || fstatfs(disk.reserve, &fs) || sysinfo(&node) ||
	    fs.f_type == TMPFS_MAGIC || fs.f_type == OVERLAYFS_SUPER_MAGIC)
		return;
	if (!wanted) {
		wanted = (uint64_t)fs.f_blocks * (uint64_t)fs.f_frsize / RESERVE_PART;
		if (wanted > (uint64_t)node.totalram * node.mem_unit)
			wanted = (uint64_t)node.totalram * node.mem_unit;
	}
	held = (uint64_t)st.st_size;
	if (held > wanted && ftruncate(disk.reserve, (off_t)wanted))
		return;
	room = ((uint64_t)fs.f_bavail * (uint64_t)fs.f_frsize + held) / 2;
	wanted = wanted < room ? wanted : room;
	if (st.st_nlink && wanted >= held + RESERVE_STEP)
		fallocate(disk.reserve, 0, 0, (off_t)wanted);
}

uint64_t disk_reserve_bytes(void)
{
	struct stat st;

	return fstat(disk.reserve, &st) ? 0 : (uint64_t)st.st_blocks * 512;
}

void disk_release_reserve(void)
{
	if (disk.released)
		return;
	disk.released = true;
	/* Without its name, the watcher leaves it alone.  The sync makes the blocks usable. */
	unlink(RESERVE_FILE);
	if (disk.reserve >= 0 && (ftruncate(disk.reserve, 0) || fsync(disk.reserve)))
		log_error(RESERVE_FILE ": %s", strerror(errno));
}

void disk_renew_reserve(void)
{
	close(disk.reserve);
	disk.reserve = open(RESERVE_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	disk.released = false;
	disk_configure(disk.config);	/* the watcher has the old file */
}

/* ---- the logs ---- */

bool disk_logs_are_over(uid_t uid)
{
	for (unsigned int i = 0; uid && disk.over && i < OVER_MAX; i++)
		if (disk.over[i] == uid)
			return true;
	return false;
}

static void add_up_logs(struct list *users)
{
	DIR *logs = opendir(disk.config->log_dir);
	const struct dirent *e;
	struct usage *u;
	struct stat st;
	size_t i;

	while (logs && (e = readdir(logs))) {
		if (fstatat(dirfd(logs), e->d_name, &st, AT_SYMLINK_NOFOLLOW) ||
		    !S_ISREG(st.st_mode) || !st.st_uid)
			continue;
		for (u = users->items, i = 0; i < users->count && u[i].uid != st.st_uid; i++)
			;
		u = i < users->count ? &u[i] : list_grow(users, sizeof(*u));
		if (!u)
			break;
		u->uid = st.st_uid;
		u->bytes += (uint64_t)st.st_blocks * 512;
		u->count++;
	}
	if (logs)
		closedir(logs);
}

/* As in the module's pools, a user may hold no more than is left, but only once that is little. */
static uint64_t share_of(uint64_t left, uint64_t all, uint64_t small)
{
	return left >= all / SHORT_PART ? CTM_UNLIMITED : left > small ? left : small;
}

static void suspend(int device, const struct ctm_info *p, const struct usage *user, uint64_t share)
{
	struct ctm_protect note = { .size = sizeof(note), .op = CTM_PROTECT_NOTE, .gpid = p->gpid };
	char name[CONTINUUM_GPID_MAX], reason[CTM_REASON_MAX];

	if (continuum_suspend(device, p->gpid, reason))
		return;
	snprintf(note.text, sizeof(note.text),
		 "it is suspended: the logs of its user take %llu MiB, and log_user_max allows %llu MiB; truncate some, then resume it",
		 (unsigned long long)user->bytes >> 20, (unsigned long long)share >> 20);
	ioctl(device, CTM_IOC_PROTECT, &note);
	log_warning("process %s: %s", continuum_gpid_print(p->gpid, name), note.text);
}

/* The children of a distributed fork write to the log of their family. */
static bool has_written(const struct ctm_info *p, time_t since)
{
	char path[PATH_MAX + PROCESS_NAME_MAX], name[PROCESS_NAME_MAX];
	struct stat st;

	snprintf(path, sizeof(path), "%s/%s", disk.config->log_dir,
		 process_name(disk.config, p->family, name));
	return !lstat(path, &st) && st.st_uid == p->uid && st.st_size && st.st_ctime >= since;
}

static void suspend_writers(const struct usage *user, uint64_t share, time_t since)
{
	uint32_t node = node_id(disk.config);
	struct list list = { 0 };
	const struct ctm_info *p;
	int device;

	if (node_processes(&list))
		return;
	p = list.items;
	for (size_t i = 0; i < list.count; i++) {
		if (p[i].home != node || p[i].uid != user->uid || p[i].state != CTM_STATE_RUNNING ||
		    !has_written(&p[i], since))
			continue;
		device = continuum_open();
		suspend(device, &p[i], user, share);
		close(device);
	}
	free(list.items);
}

static void look_at_logs(time_t since)
{
	uint64_t bytes = disk.config->log_user_max, count = CTM_UNLIMITED;
	struct list users = { 0 };
	const struct usage *u;
	unsigned int over = 0;
	struct statvfs fs;

	if (bytes != CTM_UNLIMITED && !statvfs(disk.config->log_dir, &fs)) {
		bytes = bytes ?: share_of(fs.f_bavail * fs.f_frsize, fs.f_blocks * fs.f_frsize,
					  SMALL_BYTES);
		count = share_of(fs.f_favail, fs.f_files, SMALL_COUNT);
		if ((bytes & count) != CTM_UNLIMITED)
			add_up_logs(&users);
	}
	u = users.items;
	for (size_t i = 0; i < users.count && over < OVER_MAX; i++)
		if (u[i].bytes > bytes || u[i].count > count)
			disk.over[over++] = u[i].uid;
	while (over < OVER_MAX)
		disk.over[over++] = 0;
	for (size_t i = 0; i < users.count; i++)
		if (u[i].bytes > bytes)
			suspend_writers(&u[i], bytes, since);
	free(users.items);
}

/* ---- the watcher ---- */

static uint64_t cpu_ms(void)
{
	return (uint64_t)clock() / (CLOCKS_PER_SEC / 1000);
}

static _Noreturn void watch(pid_t parent)
{
	prctl(PR_SET_NAME, "continuum-disk");
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent)
		_exit(1);
	close_all_but(&disk.reserve, 1);
	for (time_t since = time(NULL), now = since; ; since = now) {
		uint64_t before = cpu_ms();

		now = time(NULL);
		keep_reserve();
		look_at_logs(since);
		poll(NULL, 0, (int)(LOOK_MS + REST_FACTOR * (cpu_ms() - before)));
	}
}

static void start_watcher(struct timer *timer)
{
	pid_t parent = getpid();

	disk.watcher = fork();
	if (!disk.watcher)
		watch(parent);
	if (disk.watcher < 0)
		timer_set(timer, LOOK_MS);
}

void disk_reaped(pid_t pid)
{
	if (pid != disk.watcher)
		return;
	disk.watcher = 0;
	timer_set(&disk.timer, 0);
}

void disk_configure(const struct config *config)
{
	void *shared;

	disk.config = config;
	if (disk.watcher > 0)
		kill(disk.watcher, SIGKILL);	/* its successor has the new configuration */
	if (disk.over)
		return;
	shared = mmap(NULL, OVER_MAX * sizeof(uid_t), PROT_READ | PROT_WRITE,
		      MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (shared == MAP_FAILED) {
		log_error("the logs have no quota: %s", strerror(errno));
		return;
	}
	disk.over = shared;
	disk.reserve = open(RESERVE_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	disk.timer.expired = start_watcher;
	timer_set(&disk.timer, 0);
}

/* The watcher may have /dev/continuum open, and the client may be about to unload the module. */
void disk_stop(void)
{
	timer_cancel(&disk.timer);
	if (disk.watcher > 0 && !kill(disk.watcher, SIGKILL))
		loop_await_child(disk.watcher, loop_now_ms() + STOP_MS);
	disk.watcher = 0;
	disk_release_reserve();
}
