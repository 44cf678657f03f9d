// SPDX-License-Identifier: GPL-2.0
/*
 * Looks at the job's members through /proc: which of them are left, and which wait for input.
 */
#include "restorer/str.h"
#include "keeper.h"
#include <asm/ioctls.h>
#include <asm/termbits.h>

#define POLLED_FDS	64	/* a member that polls is searched for the terminal up to here */
#define OWNER_READS	0400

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

/* Is @fd of thread @tid the job's terminal, whose path is @pts, and open for reading? */
static bool is_terminal(const struct keeper *k, int tid, unsigned int fd, const char *pts)
{
	char path[32], link[32] = "";
	struct stat st;

	text_format(path, sizeof(path), "%d/fd/%u", tid, fd);
	SYS(readlinkat, k->proc, path, link, sizeof(link) - 1);
	/* In another session, /dev/tty is another terminal. */
	return (text_equal(link, pts) || (text_equal(link, "/dev/tty") && SYS(getsid, tid) == 1)) &&
	       !SYS(newfstatat, k->proc, path, &st, AT_SYMLINK_NOFOLLOW) && st.st_mode & OWNER_READS;
}

static unsigned int parse_number(const char **text, unsigned int base)
{
	unsigned int value = 0;

	for (; **text > ' '; ++*text)
		value = value * base + (**text <= '9' ? **text - '0' : **text - 'a' + 10);
	return value;
}

static enum demand thread_demand(const struct keeper *k, int tid, const char *pts)
{
	char call[32] = "";	/* "NUMBER 0xARGUMENT ..." or "running" */
	const char *at = call;

	if (!proc_read(k, tid, "syscall", call, sizeof(call)) || *at < '0' || *at > '9')
		return DEMAND_NONE;
	switch (parse_number(&at, 10)) {
	case __NR_read:
	case __NR_readv:
	case __NR_preadv2:
	case __NR_splice:
		at += strlen(" 0x");
		return is_terminal(k, tid, parse_number(&at, 16), pts) ? DEMAND_SURE : DEMAND_NONE;
	case __NR_poll:
	case __NR_ppoll:
	case __NR_select:
	case __NR_pselect6:
	case __NR_epoll_wait:
	case __NR_epoll_pwait:
	case __NR_epoll_pwait2:
	case __NR_restart_syscall:
		for (unsigned int fd = 0; fd < POLLED_FDS; fd++)
			if (fd != 1 && fd != 2 && is_terminal(k, tid, fd, pts))
				return DEMAND_MAYBE;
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
	unsigned int number = 0;
	struct id_list list;
	char pts[32];
	int tid;

	if (members_changed_modes(k))
		return DEMAND_SURE;
	SYS(ioctl, k->master, TIOCGPTN, &number);
	text_format(pts, sizeof(pts), "/dev/pts/%u", number);
	ids_open(&list, "cgroup.threads");
	while (most != DEMAND_SURE && (tid = ids_next(&list)) >= 0) {
		one = thread_demand(k, tid, pts);
		most = one > most ? one : most;
	}
	SYS(close, list.fd);
	return most;
}
