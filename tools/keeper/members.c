// SPDX-License-Identifier: GPL-2.0
/*
 * Looks at the job's members: which of them are left, and what they wait for.
 *
 * The keeper must never wait for a member. Most files in /proc/PID do that during an exec.
 */
#include "restorer/str.h"
#include "keeper.h"
#include <asm/ioctls.h>
#include <asm/termbits.h>

#define OUTPUT_FDS	(1ull << 1 | 1ull << 2)
#define ARGUMENT_FD	(1ull << CTM_KEEPER_ARGUMENT)

/* Reads the numbers in a file of the job's cgroup. */
struct id_list {
	long fd, at, end;
	char text[512];
};

static void ids_open(struct id_list *l, const char *name)
{
	l->fd = SYS(openat, KEEPER_CGROUP_FD, name, O_RDONLY | O_CLOEXEC, 0);
	l->at = 0;
	l->end = 0;
}

/* Return the next id, or -1. */
static int ids_next(struct id_list *l)
{
	for (int id = 0; ; l->at++) {
		if (l->at == l->end) {
			l->at = 0;
			l->end = SYS(read, l->fd, l->text, sizeof(l->text));
		}
		if (l->end <= 0)
			return -1;
		if (l->text[l->at] == '\n') {
			l->at++;
			return id;
		}
		id = id * 10 + l->text[l->at] - '0';
	}
}

/* Read the beginning of /proc/@id/@name as a string.  Return its length, which is 0 on failure. */
static size_t proc_read(const struct keeper *k, int id, const char *name, char *text, size_t room)
{
	char path[32];
	long fd, n;

	text_format(path, sizeof(path), "%d/%s", id, name);
	fd = SYS(openat, k->proc, path, O_RDONLY | O_CLOEXEC, 0);
	n = SYS(read, fd, text, room - 1);
	SYS(close, fd);
	n = n < 0 ? 0 : n;
	text[n] = 0;
	return n;
}

unsigned int members_name(const struct keeper *k, char names[NOTE_NAMES_MAX])
{
	char name[17], last[17] = "";
	unsigned int count = 0;
	struct id_list list;
	size_t at = 0, n;
	int pid;

	memset(names, 0, NOTE_NAMES_MAX);
	ids_open(&list, "cgroup.procs");
	while ((pid = ids_next(&list)) >= 0) {
		n = proc_read(k, pid, "comm", name, sizeof(name));
		if (!n)
			continue;
		count++;
		name[n - 1] = 0;
		if (text_equal(name, last))
			continue;
		memcpy(last, name, n);
		at += text_format(names + at, NOTE_NAMES_MAX - at, "%s%s", at ? ", " : "", name);
	}
	SYS(close, list.fd);
	if (at == NOTE_NAMES_MAX - 1)
		memcpy(names + at - 3, "...", 3);
	return count;
}

/* Return the signals up to 32 of the mask that follows @label, such as "\nSigCgt:\t", in @text. */
static __u32 parse_mask(const char *text, size_t length, const char *label)
{
	const size_t skip = sizeof("\nSigCgt:\t") - 1, digits = 16;
	__u32 mask = 0;
	size_t at = 0;

	while (at + skip + digits <= length && memcmp(text + at, label, skip))
		at++;
	for (size_t i = at + skip; at + skip + digits <= length && i < at + skip + digits; i++)
		mask = mask << 4 | (text[i] <= '9' ? text[i] - '0' : text[i] - 'a' + 10);
	return mask;
}

/* The handler of make resets itself first, so its signal is only blocked. So is one for a signalfd. */
static __u32 caught_signals(const struct keeper *k, int pid)
{
	char text[4096];
	size_t length = proc_read(k, pid, "status", text, sizeof(text));

	return parse_mask(text, length, "\nSigCgt:\t") | parse_mask(text, length, "\nSigBlk:\t");
}

bool members_catch(const struct keeper *k, int sig)
{
	struct id_list list;
	bool any = false;
	int pid;

	ids_open(&list, "cgroup.procs");
	while (!any && (pid = ids_next(&list)) >= 0)
		any = caught_signals(k, pid) >> (sig - 1) & 1;
	SYS(close, list.fd);
	return any;
}

/* Return the system call in which a thread sleeps, or -1.  See CTM_KEEPER_CALL_OF for @readers. */
static int thread_call(const struct keeper *k, int tid, __u64 *readers)
{
	struct ctm_event call = {
		.size = sizeof(call), .type = CTM_KEEPER_CALL_OF, .value = tid, .data = k->slave,
	};
	long err = SYS(ioctl, KEEPER_DEVICE_FD, CTM_IOC_TELL, &call);

	*readers = call.cpu_ns;
	return err ? -1 : (int)call.value;
}

/* restart_syscall(2) does not count, because it may continue a transfer to home. */
bool members_only_sleep(const struct keeper *k)
{
	struct id_list list;
	bool sleep = false;
	__u64 unused;
	int tid, nr;

	ids_open(&list, "cgroup.threads");
	while ((tid = ids_next(&list)) >= 0) {
		nr = thread_call(k, tid, &unused);
		sleep = nr == __NR_nanosleep || nr == __NR_clock_nanosleep || nr == __NR_wait4 ||
			nr == __NR_waitid;
		if (!sleep)
			break;
	}
	SYS(close, list.fd);
	return sleep;
}

static enum demand thread_demand(const struct keeper *k, int tid)
{
	__u64 readers;

	switch (thread_call(k, tid, &readers)) {
	case __NR_read:
	case __NR_readv:
	case __NR_preadv2:
	case __NR_splice:
		return readers & ARGUMENT_FD ? DEMAND_SURE : DEMAND_NONE;
	case __NR_poll:
	case __NR_ppoll:
	case __NR_select:
	case __NR_pselect6:
	case __NR_epoll_wait:
	case __NR_epoll_pwait:
	case __NR_epoll_pwait2:
	case __NR_restart_syscall:
		return readers & ~(OUTPUT_FDS | ARGUMENT_FD) ? DEMAND_MAYBE : DEMAND_NONE;
	}
	return DEMAND_NONE;
}

bool members_changed_modes(const struct keeper *k)
{
	struct termios2 now;

	return k->watch & WATCH_MODES && !SYS(ioctl, k->slave, TCGETS2, &now) &&
	       (now.c_lflag & (ECHO | ICANON)) != (ECHO | ICANON);
}

enum demand members_demand(const struct keeper *k)
{
	enum demand most = DEMAND_NONE, one;
	struct id_list list;
	int tid;

	if (members_changed_modes(k))
		return DEMAND_SURE;
	ids_open(&list, "cgroup.threads");
	while (most != DEMAND_SURE && (tid = ids_next(&list)) >= 0) {
		one = thread_demand(k, tid);
		most = one > most ? one : most;
	}
	SYS(close, list.fd);
	return most;
}
