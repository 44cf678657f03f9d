// SPDX-License-Identifier: GPL-2.0
/*
 * A process tree with one member that cannot be migrated.
 *
 *   odd STOP KIND
 *
 * That member is a grandchild named "odd-one". The migration must be refused before the tree is
 * frozen, the refusal must name the member, and the tree must keep running. "odd - kinds" lists
 * each kind with the pattern that its refusal must match.
 */
#include "tree.h"
#include <linux/netlink.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/ptrace.h>
#include <sys/socket.h>

#define CANNOT_TRY 4	/* exit status: the kernel or user does not allow the setup */

static __attribute__((noreturn)) void cannot(const char *what)
{
	printf("SKIP %s: %s\n", what, strerror(errno));
	fflush(stdout);
	if (getpid() != first)
		kill(first, SIGKILL);
	_exit(CANNOT_TRY);
}

static void do_seccomp(void)
{
	struct sock_filter allow = BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
	struct sock_fprog prog = { 1, &allow };

	SURE(!prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0));
	if (syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &prog) < 0)
		cannot("seccomp");
}

static void apart(int flag, const char *name)
{
	if (unshare(flag))
		cannot(name);
}

static void do_mntns(void) { apart(CLONE_NEWNS, "mount namespace"); }
static void do_userns(void) { apart(CLONE_NEWUSER, "user namespace"); }

static void do_chroot(void)
{
	static const char root[] = "/shared";

	if (chroot(root))
		cannot("chroot");
	SURE(!strncmp(work_stop, root, strlen(root)));
	work_stop += strlen(root);
}

static void do_socket(void)
{
	struct sockaddr_nl events = { .nl_family = AF_NETLINK, .nl_groups = 1 };

	SURE(!bind(socket(AF_NETLINK, SOCK_RAW, NETLINK_KOBJECT_UEVENT), (void *)&events,
		   sizeof(events)));
}

static void do_traced(void)
{
	if (ptrace(PTRACE_TRACEME))
		cannot("ptrace");
}

/* Returns in a child. The caller leaves that child in its old session and exits when it does. */
static void left_behind(void)
{
	pid_t parent = getpid(), child = member();

	if (child) {
		SURE(setsid() == parent);
		_exit(!!status_of(child));
	}
	SOON(getsid(parent) == parent);
}

/* Both the parent and the grandparent of the member start new sessions after it is forked. */
static void do_session(void)
{
	left_behind();
	left_behind();
}

static const struct kind {
	const char *name;
	void (*fn)(void);
	unsigned long shared;		/* clone flags: what it shares with its creator */
	const char *words;		/* extended regular expression */
} kinds[] = {
	{ "traced", do_traced, 0, "odd-one.*traced" },
	{ "seccomp", do_seccomp, 0, "odd-one.*seccomp filter that asks a supervisor" },
	{ "mntns", do_mntns, 0, "odd-one.*mount namespace" },
	{ "userns", do_userns, 0, "odd-one.*user namespace" },
	{ "chroot", do_chroot, 0, "odd-one.*root directory" },
	{ "socket", do_socket, 0, "odd-one.*netlink socket" },
	{ "files", NULL, CLONE_FILES, "(odd-one|even-one).*descriptors" },
	{ "fs", NULL, CLONE_FS, "(odd-one|even-one).*directory" },
	{ "vm", NULL, CLONE_VM, "(odd-one|even-one).*memory" },
	{ "session", do_session, 0, "odd-one.*session" },
	{}
};

static void odd_one(const struct kind *kind)
{
	pid_t parent = getppid();

	prctl(PR_SET_NAME, "odd-one");
	if (kind->fn)
		kind->fn();
	if (kind->shared == CLONE_FILES)	/* its sibling still needs the pipe */
		SURE(write(gathering[1], "", 1) == 1);
	else
		gathered();
	if (kind->fn != do_session)
		SURE(getppid() == parent);
	work_idle();
}

/* A member that shares memory runs on its own stack and must not fail. */
static int shares_memory(void *arg)
{
	(void)arg;
	prctl(PR_SET_NAME, "odd-one");
	while (access(work_stop, F_OK) && getppid() != 1)
		usleep(20000);
	_exit(0);
}

static pid_t odd_made(const struct kind *kind)
{
	static char stack[65536];
	pid_t pid;

	if (kind->shared == CLONE_VM) {
		pid = clone(shares_memory, stack + sizeof(stack), CLONE_VM | SIGCHLD, NULL);
		SURE(pid > 0);
		return pid;
	}
	if (kind->shared) {
		/* Use no new stack, like fork. Create a sibling: a child could be migrated. */
		pid = syscall(SYS_clone, kind->shared | CLONE_PARENT | SIGCHLD, 0, 0, 0, 0);
		SURE(pid >= 0);
	} else {
		pid = member();
	}
	if (!pid) {
		odd_one(kind);
		_exit(0);
	}
	return pid;
}

static void even_one(const struct kind *kind)
{
	pid_t odd;

	prctl(PR_SET_NAME, "even-one");
	odd = odd_made(kind);
	if (kind->shared) {
		SURE(write(gathering[1], "", 1) == 1);
		if (kind->shared == CLONE_VM)
			SURE(write(gathering[1], "", 1) == 1);
	} else {
		gathered();
	}
	work_idle();
	if (!(kind->shared & (CLONE_FILES | CLONE_FS)))
		SURE(status_of(odd) == 0);
}

int main(int argc, char **argv)
{
	const struct kind *kind = kinds;
	pid_t even;

	work_begin(argc, argv);
	MUST(argc == 3);
	if (!strcmp(argv[2], "kinds")) {
		for (; kind->name; kind++)
			printf("%s %s\n", kind->name, kind->words);
		return 0;
	}
	first = getpid();
	while (kind->name && strcmp(kind->name, argv[2]))
		kind++;
	MUST(kind->name);
	gather_begin();
	even = member();
	if (!even) {
		even_one(kind);
		_exit(0);
	}
	gather(2);
	work_ready();
	work_idle();
	SURE(status_of(even) == 0);
	return work_end();
}
