// SPDX-License-Identifier: GPL-2.0
/*
 * Loads and unloads continuum.ko.
 */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>

#include "common/stalled_fuse.h"
#include "ctl.h"
#include "lib/text.h"
#include "module.h"

#define UNLOAD_TRIES	50
#define UNLOAD_PAUSE_MS	100
#define REMOTE_FILE	"/[home]"
#define HOLDERS_NAMED	5
#define DEVICE		"/dev/continuum"

extern char **environ;

bool module_is_loaded(void)
{
	return !access("/sys/module/continuum", F_OK);
}

bool module_is_live(void)
{
	int fd = open("/sys/module/continuum/initstate", O_RDONLY | O_CLOEXEC);
	char state[4];
	bool live = read(fd, state, sizeof(state)) == sizeof(state) && !memcmp(state, "live", 4);

	close(fd);
	return live;
}

static const char *load_hint(int error)
{
	switch (-error) {
	case ENOEXEC:
		return "it was built for another kernel; rebuild it (dmesg has details)";
	case EKEYREJECTED:
	case ENOKEY:
		return "this kernel requires signed modules (Secure Boot); sign the module";
	case EPERM:
		return "loading requires root and is blocked by kernel lockdown";
	case ENOENT:
		return "it needs a symbol that this kernel does not provide (see dmesg)";
	default:
		return strerror(-error);
	}
}

static int load_file(const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	int error = 0;

	if (fd < 0)
		return fail(-errno, "%s: %s", path, strerror(errno));
	if (syscall(SYS_finit_module, fd, "", 0) && errno != EEXIST)
		error = -errno;
	close(fd);
	if (!error)
		return DONE;
	fail(error, "%s: %s", path, load_hint(error));
	return error == -EPERM ? DENIED : FAILED;
}

static int modprobe(void)
{
	char *const arguments[] = { (char *)"modprobe", (char *)"continuum", NULL };
	pid_t pid;
	int status;

	errno = posix_spawn(&pid, "/sbin/modprobe", NULL, NULL, arguments, environ);
	if (errno)
		return fail(-EIO, "/sbin/modprobe: %s", strerror(errno));
	while (waitpid(pid, &status, 0) < 0)
		if (errno != EINTR)
			return fail(-EIO, "modprobe: %s", strerror(errno));
	if (!status)
		return DONE;
	return fail(-EIO, "modprobe failed: install the module (make install, make dkms), or name its file with --module");
}

int module_load(const char *path)
{
	if (geteuid())
		return fail(-EPERM, "only root may load the module");
	return path ? load_file(path) : modprobe();
}

static bool is_in_use(void *unused)
{
	(void)unused;
	return syscall(SYS_delete_module, "continuum", O_NONBLOCK) && errno != ENOENT;
}

/* The device, or a remote file of a job that has run here. */
static bool is_of_module(const char *link)
{
	char target[sizeof(DEVICE) + 1] = "";

	return readlink(link, target, sizeof(target) - 1) > 0 &&
	       (!strcmp(target, DEVICE) || !strncmp(target, REMOTE_FILE, strlen(REMOTE_FILE)));
}

/* Print the first processes that have the device open. */
static void name_holders(void)
{
	unsigned int named = 0;
	int pid, last = 0;
	glob_t links;

	glob("/proc/[0-9]*/fd/*", GLOB_NOSORT, NULL, &links);
	for (size_t i = 0; i < links.gl_pathc && named < HOLDERS_NAMED; i++) {
		char path[32], command[32] = "";
		int fd;

		pid = atoi(links.gl_pathv[i] + strlen("/proc/"));
		if (pid == last || !is_of_module(links.gl_pathv[i]))
			continue;
		snprintf(path, sizeof(path), "/proc/%d/comm", pid);
		fd = open(path, O_RDONLY | O_CLOEXEC);
		if (read(fd, command, sizeof(command) - 1) > 0)
			command[strlen(command) - 1] = '\0';
		close(fd);
		text_clean(command);
		fprintf(stderr, "continuumctl: process %d (%s) has " DEVICE " open, or a job's file\n", pid,
			command);
		last = pid;
		named++;
	}
	globfree(&links);
}

/* Any user can keep the module in use, so this ends nobody's FUSE connection. */
static int report_in_use(void)
{
	char stalled[CTM_REASON_MAX];

	stalled_fuse_end(0, is_in_use, NULL, stalled);
	if (!is_in_use(NULL))
		return DONE;
	name_holders();
	return fail(-EBUSY, "the module is still in use; the node is down%s%s",
		    stalled[0] ? "; " : "", stalled);
}

int module_unload(void)
{
	const struct timespec pause = { .tv_nsec = UNLOAD_PAUSE_MS * 1000000L };

	for (int i = 0; i < UNLOAD_TRIES; i++) {
		if (!syscall(SYS_delete_module, "continuum", O_NONBLOCK) || errno == ENOENT)
			return DONE;
		if (errno != EAGAIN && errno != EBUSY)
			break;
		nanosleep(&pause, NULL);
	}
	if (errno == EAGAIN || errno == EBUSY)
		return report_in_use();
	return fail(-errno, "the module cannot be unloaded: %s", strerror(errno));
}
