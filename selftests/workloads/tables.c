// SPDX-License-Identifier: GPL-2.0
/*
 * Workload whose processes share a descriptor table (CLONE_FILES) or a directory (CLONE_FS).
 *
 *   tables STOP MODE,...
 *
 *   family    the first process keeps changing both; each other process must see the changes
 *             only in what it shares
 *   stopped   one of two sharing processes is stopped
 *   lock      an fcntl(2) lock belongs to both processes
 */
#include "tree.h"
#include <sys/mman.h>

#define MOVING_FD	260		/* in the range of the restorer's own descriptors */

static volatile struct {
	unsigned int round, seen;
} *board;

static pid_t sharer(unsigned long flags)
{
	pid_t pid = syscall(SYS_clone, flags | SIGCHLD, 0, 0, 0, 0);

	SURE(pid >= 0);
	return pid;
}

static unsigned int open_fds(void)
{
	unsigned int n = 0;

	for (int fd = 0; fd < 2 * MOVING_FD; fd++)
		n += fcntl(fd, F_GETFD) >= 0;
	return n;
}

/* In odd rounds there is one more descriptor and the directory is /usr. Round 0 means exit. */
static void watch(unsigned long shares)
{
	unsigned int round = 2;
	char cwd[16];

	for (;;) {
		SOON(board->round != round);
		round = board->round;
		if (!round)
			return;
		SURE((fcntl(MOVING_FD, F_GETFD) >= 0) == (shares & CLONE_FILES && round % 2));
		SURE(getcwd(cwd, sizeof(cwd)) && !strcmp(cwd, shares & CLONE_FS && round % 2 ? "/usr" : "/"));
		__atomic_add_fetch(&board->seen, 1, __ATOMIC_SEQ_CST);
	}
}

/* Create a child that shares @flags, and a grandchild that shares the child's table. */
static pid_t branch(unsigned long flags)
{
	pid_t pid = sharer(flags);

	if (pid)
		return pid;
	pid = sharer(CLONE_FILES);
	__atomic_add_fetch(&board->seen, 1, __ATOMIC_SEQ_CST);
	watch(pid ? flags : flags & CLONE_FILES);
	_exit(pid && status_of(pid));
}

static void family(int unused)
{
	unsigned int before;
	pid_t pids[3];

	(void)unused;
	board = mmap(NULL, sizeof(*board), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	SURE(board != MAP_FAILED && !chdir("/"));
	board->round = 2;
	pids[0] = branch(CLONE_FILES);
	pids[1] = branch(CLONE_FS);
	pids[2] = branch(CLONE_FILES | CLONE_FS);
	SOON(board->seen == 6);
	mode_ready();
	before = open_fds();
	for (int last = 2; last; last -= !working()) {
		SURE(board->round % 2 ? !close(MOVING_FD) && !chdir("/") : dup2(0, MOVING_FD) > 0 && !chdir("/usr"));
		board->seen = 0;
		board->round++;
		SOON(board->seen == 6);
	}
	SURE(open_fds() == before + board->round % 2);
	board->round = 0;
	for (int i = 0; i < 3; i++)
		SURE(status_of(pids[i]) == 0);
}

static void stopped(int unused)
{
	pid_t pid = sharer(CLONE_FILES);
	int status;

	(void)unused;
	if (!pid) {
		kill(getpid(), SIGSTOP);
		_exit(close(MOVING_FD));
	}
	SURE(waitpid(pid, &status, WUNTRACED) == pid && WIFSTOPPED(status));
	mode_idle();
	SURE(!waitpid(pid, &status, WUNTRACED | WNOHANG));
	SURE(dup2(0, MOVING_FD) > 0 && !kill(pid, SIGCONT) && status_of(pid) == 0 && close(MOVING_FD));
}

static void lock(int unused)
{
	struct flock all = { .l_type = F_WRLCK };
	char name[] = "/tmp/tables.XXXXXX";
	int fd = mkstemp(name);
	pid_t same, other;

	(void)unused;
	SURE(fd >= 0 && !unlink(name) && !fcntl(fd, F_SETLK, &all));
	same = sharer(CLONE_FILES);
	other = same ? member() : -1;
	if (!same || !other) {
		for (; working(); pause_ms(20))
			SURE(!fcntl(fd, F_SETLK, &all) == !same);
		_exit(0);
	}
	mode_ready();
	SURE(status_of(same) == 0 && status_of(other) == 0);
}

int main(int argc, char **argv)
{
	static const struct mode modes[] = { { "family", family }, { "stopped", stopped }, { "lock", lock }, {} };

	return modes_main(modes, argc, argv);
}
