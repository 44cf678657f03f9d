// SPDX-License-Identifier: GPL-2.0
/*
 * What /proc says about the task behind a request. The task waits for the reply meanwhile.
 *
 * FUSE names the owner of a lock by a hash, which is another on each host, and does not say whether
 * that is a process or an open file. Home needs the member's pid.
 */
#include <fcntl.h>
#include <linux/kcmp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "relay.h"

#define CACHE_SIZE	256
#define CACHE_MS	1000	/* shorter than it takes to use a tid again */
#define ASLEEP_TRIES	10000
#define PF_EXITING	4

struct task {
	uint32_t tid, tgid, member, owner;
	uint64_t until;
	uint64_t table;		/* FUSE's hash of its descriptor table, once known */
};

static struct task cache[CACHE_SIZE];
static char text[16384];

static bool read_proc(uint32_t tid, const char *name)
{
	char path[48];
	ssize_t got;
	int fd;

	snprintf(path, sizeof(path), "/proc/%u/%s", tid, name);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	got = fd < 0 ? -1 : read(fd, text, sizeof(text) - 1);
	text[got > 0 ? got : 0] = '\0';
	if (fd >= 0)
		close(fd);
	return got > 0;
}

/* Return what follows "\nNAME:" in the status file that was read last. */
static char *field(const char *name)
{
	char *at = strstr(text, name);

	return at ? at + strlen(name) : text + strlen(text);
}

/* Read the ids of a task's process. Return the pid of its parent. */
static uint32_t read_ids(uint32_t tid, uint32_t *tgid, uint32_t *member)
{
	char *next;

	read_proc(tid, "status");
	*tgid = (uint32_t)strtoul(field("\nNStgid:"), &next, 10);
	*member = *next == '\t' ? (uint32_t)strtoul(next, NULL, 10) : 0;
	return (uint32_t)strtoul(field("\nPPid:"), NULL, 10);
}

static struct task *find_task(uint32_t tid)
{
	struct task *task = &cache[tid % CACHE_SIZE];
	uint32_t parent, tgid, member;
	uint64_t now = now_ms();

	if (task->tid == tid && now < task->until)
		return task;
	*task = (struct task){ .tid = tid, .until = now + CACHE_MS };
	parent = read_ids(tid, &task->tgid, &task->member);
	tgid = task->tgid;
	member = task->member;
	/* Processes that share a descriptor table own their locks together. */
	while (member && parent && !syscall(SYS_kcmp, tid, parent, KCMP_FILES, 0, 0))
		parent = read_ids(parent, &tgid, &member);
	/* The children of a fork all have the same pid in their capsules. */
	task->owner = member && relay.shared ? tgid : member;
	return task;
}

uint32_t task_member(uint32_t tid)
{
	return tid ? find_task(tid)->member : 0;
}

uint32_t task_lock_owner(uint32_t tid)
{
	return tid ? find_task(tid)->owner : 0;
}

uint32_t task_of_lock_owner(uint32_t owner)
{
	for (unsigned int i = 0; owner && i < CACHE_SIZE; i++)
		if (cache[i].owner == owner)
			return cache[i].tgid;
	return 0;
}

bool task_locks_file(uint32_t tid, uint64_t owner)
{
	struct task *task = find_task(tid);
	unsigned long number = 0, command = 0;

	if (task->table == owner)
		return false;
	/* The file says "running" until the task has gone to sleep. */
	for (int i = 0; i < ASLEEP_TRIES && read_proc(tid, "syscall") && text[0] == 'r'; i++)
		usleep(100);
	if (sscanf(text, "%lu %*x %lx", &number, &command) != 2 || number != SYS_fcntl)
		return false;
	command = (unsigned int)command;
	if (command == F_OFD_GETLK || command == F_OFD_SETLK || command == F_OFD_SETLKW)
		return true;
	task->table = owner;
	return false;
}

/* A task that is exiting has taken the signal, which is then in its exit status. */
bool task_is_killed(uint32_t tid)
{
	unsigned long flags = 0;
	char *at;

	read_proc(tid, "status");
	if ((strtoull(field("\nSigPnd:"), NULL, 16) | strtoull(field("\nShdPnd:"), NULL, 16)) >>
		    (SIGKILL - 1) &
	    1)
		return true;
	at = read_proc(tid, "stat") ? strrchr(text, ')') : NULL;
	return at && sscanf(at, ") %*c %*d %*d %*d %*d %*d %lu", &flags) == 1 &&
	       flags & PF_EXITING && atoi(strrchr(text, ' ')) & 0x7f;
}

size_t task_groups(uint32_t tid, uint32_t groups[CREDS_GROUPS_MAX])
{
	size_t count = 0;
	char *at;

	read_proc(tid, "status");
	at = field("\nGroups:");
	for (at += strspn(at, "\t "); count < CREDS_GROUPS_MAX && *at >= '0' && *at <= '9';
	     at += strspn(at, " "))
		groups[count++] = (uint32_t)strtoul(at, &at, 10);
	return count;
}
