// SPDX-License-Identifier: GPL-2.0
/*
 * Workload with seccomp filters and no_new_privs.
 *
 *   sandbox STOP MODE,...
 *
 *   threads   each thread has a different filter chain, or none
 *   shared    threads that share a filter can still install another one on all of them at once
 *   deadly    a child's filter kills it for any call that a restorer would make
 *   node=1    the program ends on a node whose own filter forbids getsid(2), and must have both
 *             filters; with node=0 it ends on another node
 */
#include "tree.h"
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <stddef.h>
#include <sys/resource.h>

#define LOAD(field)	BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define IF_IS(k, skip)	BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, k, 0, skip)
#define ANSWER(what)	BPF_STMT(BPF_RET | BPF_K, what)
#define MARKS		6
#define MARK_PID	0x7000000	/* no process has this PID */

static long install(struct sock_filter *insn, size_t bytes, unsigned int flags)
{
	struct sock_fprog prog = { bytes / sizeof(*insn), insn };

	SURE(!prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0));
	return syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &prog);
}

/* Install a recognizable filter: getpgid(MARK_PID + @n) fails with EDOM. */
static void mark(int n, unsigned int flags)
{
	struct sock_filter insn[] = {
		LOAD(nr), IF_IS(SYS_getpgid, 3), LOAD(args[0]), IF_IS(MARK_PID + n, 1),
		ANSWER(SECCOMP_RET_ERRNO | EDOM), ANSWER(SECCOMP_RET_ALLOW),
	};

	SURE(install(insn, sizeof(insn), flags) == 0);
}

/* Return a bit mask of the marks that this thread has. */
static unsigned int marks(void)
{
	unsigned int bits = 0;

	for (int n = 0; n < MARKS; n++)
		bits |= (getpgid(MARK_PID + n) < 0 && errno == EDOM) << n;
	return bits;
}

static void stay_so(void)
{
	int no_new_privs = prctl(PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0);
	unsigned int bits = marks();
	bool more;

	do {
		pause_ms(20);
		more = working();
		SURE(marks() == bits && prctl(PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0) == no_new_privs);
	} while (more);
}

static pthread_barrier_t all;
static pthread_t others[8];
static unsigned int nothers;

static void spawn(void *(*fn)(void *), long arg)
{
	SURE(!pthread_create(&others[__atomic_fetch_add(&nothers, 1, __ATOMIC_SEQ_CST)], NULL, fn, (void *)arg));
}

static void join(void)
{
	while (nothers)
		SURE(!pthread_join(others[--nothers], NULL));
}

/* Install mark @n, unless it is 0, and then start a thread that inherits it. */
static void *branch(void *n)
{
	if (n) {
		mark((long)n, SECCOMP_FILTER_FLAG_LOG);
		spawn(branch, 0);
	}
	pthread_barrier_wait(&all);
	stay_so();
	return NULL;
}

static void threads(int unused)
{
	(void)unused;
	pthread_barrier_init(&all, NULL, 8);
	spawn(branch, 0);
	spawn(branch, 1);
	mark(2, 0);
	spawn(branch, 0);
	spawn(branch, 3);
	mark(4, 0);
	spawn(branch, 0);
	pthread_barrier_wait(&all);
	mode_ready();
	stay_so();
	SURE(marks() == (1 << 2 | 1 << 4));
	join();
}

static void *follow(void *unused)
{
	pthread_barrier_wait(&all);
	SURE(marks() == (1 << 1 | 1 << 2));
	return unused;
}

/* Neither the leader nor the follower is the main thread, which has no filter. */
static void *lead(void *unused)
{
	mark(1, 0);
	spawn(follow, 0);
	mode_ready();
	stay_so();
	mark(2, SECCOMP_FILTER_FLAG_TSYNC);
	return follow(unused);
}

static void shared(int unused)
{
	(void)unused;
	pthread_barrier_init(&all, NULL, 3);
	spawn(lead, 0);
	follow(NULL);
	join();
}

static void deadly(int unused)
{
	struct sock_filter insn[BPF_MAXINSNS];	/* the maximum length */
	const struct sock_filter end[] = {
		IF_IS(SYS_read, 1), ANSWER(SECCOMP_RET_ALLOW), IF_IS(SYS_write, 1), ANSWER(SECCOMP_RET_ALLOW),
		IF_IS(SYS_exit_group, 1), ANSWER(SECCOMP_RET_ALLOW), ANSWER(SECCOMP_RET_KILL_PROCESS),
	};
	int ask[2], answer[2], status;
	char byte = 1;
	pid_t pid;

	(void)unused;
	for (int i = 0; i < BPF_MAXINSNS; i++)
		insn[i] = (struct sock_filter)LOAD(nr);
	memcpy((char *)insn + sizeof(insn) - sizeof(end), end, sizeof(end));
	SURE(!pipe(ask) && !pipe(answer));
	pid = member();
	if (!pid) {
		SURE(!setrlimit(RLIMIT_CORE, &(struct rlimit){ 0, 0 }) && !install(insn, sizeof(insn), 0));
		while (write(answer[1], &byte, 1) == 1 && byte)
			read(ask[0], &byte, 1);
		lseek(0, 0, SEEK_CUR);
		_exit(0);
	}
	close(answer[1]);
	read_all(answer[0], &byte, 1);
	mode_ready();
	while (byte) {
		pause_ms(20);
		byte = working();
		SURE(write(ask[1], &byte, 1) == 1);
		read_all(answer[0], &byte, 1);
	}
	status = status_of(pid);
	SURE(WIFSIGNALED(status) && WTERMSIG(status) == SIGSYS);
}

/* @there is set if the program ends on the node that has a filter. */
static void node(int there)
{
	mark(1, 0);
	mode_ready();
	stay_so();
	SURE((getsid(MARK_PID) < 0 && errno == EDOM) == there);
}

/* sandbox - COMMAND...: as root, run COMMAND under the filter of such a node. */
static int confine(char **command)
{
	struct sock_filter insn[] = {
		LOAD(nr), IF_IS(SYS_getsid, 1), ANSWER(SECCOMP_RET_ERRNO | EDOM), ANSWER(SECCOMP_RET_ALLOW),
	};
	struct sock_fprog prog = { sizeof(insn) / sizeof(*insn), insn };

	MUST(!prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &prog));
	return execvp(*command, command);
}

int main(int argc, char **argv)
{
	static const struct mode modes[] = {
		{ "threads", threads }, { "shared", shared }, { "deadly", deadly }, { "node", node }, {}
	};

	return argc > 2 && !strcmp(argv[1], "-") ? confine(argv + 2) : modes_main(modes, argc, argv);
}
