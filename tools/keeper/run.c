/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Starts a command in the capsule.
 *
 * The child sets itself up, waits on a pipe until the module has adopted it, and then calls exec.
 * It reports errors through a second pipe, which a successful exec closes.
 */
#include "common/bounding_set.h"
#include "restorer/group.h"
#include "restorer/pty.h"
#include "restorer/str.h"
#include "exec.h"
#include "keeper.h"
#include <asm/errno.h>
#include <linux/capability.h>
#include <linux/close_range.h>
#include <linux/prctl.h>

#define IOPRIO_WHO_PROCESS 1
#define FDS_MAX		251		/* the memfd and the command's descriptors */

_Static_assert(offsetof(struct keeper_start, strings) == sizeof(struct keeper_start), "strings");

/* A parsed KEEPER_START message. */
struct start_request {
	const struct keeper_start *start;
	int fds[FDS_MAX];		/* the memfd first */
	unsigned int nfds;
	char **argv, **envp;
	const char *cwd;
	struct keeper_place place;
	int go[2], status[2];		/* pipes: to the child, from it */
};

/* The child's error report. */
struct child_error {
	__s32 err;
	char what[200];
};

/* ---- the start request -------------------------------------------------------- */

static void start_request_receive(struct keeper *k, struct start_request *req)
{
	struct keeper_msg m;
	int n = keeper_receive(&m, req->fds, FDS_MAX);

	if (n == -EPIPE)
		sys_exit(1);
	if (n <= 0 || m.type != KEEPER_START)
		keeper_fail(k, EBADMSG, "start request");
	req->nfds = n;
}

static void start_request_map(struct keeper *k, struct start_request *req)
{
	struct stat st;
	long ret = SYS(fstat, req->fds[0], &st), at;
	const struct keeper_start *s;

	if (ret || st.st_size < (long)sizeof(*s) || st.st_size > KEEPER_MSG_MAX * 8l)
		keeper_fail(k, EBADMSG, "start request: size");
	at = sys_mmap(0, st.st_size, PROT_READ, MAP_PRIVATE, req->fds[0], 0);
	if (sys_failed(at))
		keeper_fail(k, -at, "start request: map");
	req->start = s = (const void *)at;
	if (s->size != sizeof(*s) || s->bytes > st.st_size - sizeof(*s) || !s->bytes ||
	    s->strings[s->bytes - 1] || s->nfds != req->nfds - 1 || s->ngroups > KEEPER_GROUPS_MAX ||
	    !s->argc || s->argc > s->bytes || s->envc > s->bytes)
		keeper_fail(k, EBADMSG, "start request: counts");
}

/* Set up cwd, argv and envp from the strings. */
static void start_request_strings(struct keeper *k, struct start_request *req)
{
	const struct keeper_start *s = req->start;
	size_t want = s->argc + s->envc + 2, i;
	const char *at = s->strings, *end = at + s->bytes;
	long table = sys_mmap(0, want * sizeof(char *), PROT_READ | PROT_WRITE,
			      MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (sys_failed(table))
		keeper_fail(k, -table, "start request: memory");
	req->cwd = at;
	req->argv = (char **)table;
	req->envp = req->argv + s->argc + 1;
	at += strlen(at) + 1;
	for (i = 0; i < want - 1; i++) {
		if (i == s->argc)
			continue;	/* argv's terminating NULL */
		if (at >= end)
			keeper_fail(k, EBADMSG, "start request: strings");
		req->argv[i] = (char *)at;
		at += strlen(at) + 1;
	}
}

/* ---- the child ---------------------------------------------------------------- */

static __attribute__((noreturn, format(printf, 3, 4)))
void child_fail(struct start_request *req, int err, const char *fmt, ...)
{
	struct child_error e = { .err = err };
	va_list ap;

	va_start(ap, fmt);
	text_vformat(e.what, sizeof(e.what), fmt, ap);
	va_end(ap);
	SYS(write, req->status[1], &e, sizeof(e));
	sys_exit(126);
}

static long child_must(struct start_request *req, long ret, const char *what)
{
	if (sys_failed(ret))
		child_fail(req, -(int)ret, "%s", what);
	return ret;
}

/* Duplicate @fd above all of the command's descriptor numbers. */
static int child_move(struct start_request *req, int fd)
{
	int least = 3;

	for (unsigned int i = 0; i < req->start->nfds; i++)
		if (req->start->fds[i] >= least)
			least = req->start->fds[i] + 1;
	return child_must(req, SYS(fcntl, fd, F_DUPFD_CLOEXEC, least), "descriptors");
}

static void child_fds(struct keeper *k, struct start_request *req)
{
	const struct keeper_start *s = req->start;
	int status = child_move(req, req->status[1]), go = child_move(req, req->go[0]), tty = -1;
	unsigned int i;

	req->status[1] = status;
	req->go[0] = go;
	for (i = 0; i < s->nfds; i++)
		req->fds[i + 1] = child_move(req, req->fds[i + 1]);
	if (s->tty_fds)
		tty = child_move(req, child_must(req, pty_slave(k->master, O_RDWR), "terminal"));
	/* The exec closes every descriptor that is not installed below. */
	child_must(req, SYS(close_range, 0, ~0u, CLOSE_RANGE_CLOEXEC), "descriptors");
	for (i = 0; i < s->nfds; i++)
		child_must(req, SYS(dup3, req->fds[i + 1], s->fds[i], 0), "descriptors");
	for (i = 0; i < 3; i++)
		if (s->tty_fds >> i & 1)
			child_must(req, SYS(dup3, tty, i, 0), "descriptors");
}

static void child_signals(struct start_request *req)
{
	const struct keeper_inherited *from = &req->start->inherited;

	for (int sig = 1; sig <= 64; sig++) {
		struct sigaction act = {
			.sa_handler = from->ignored >> (sig - 1) & 1 ? SIG_IGN : SIG_DFL,
		};

		if (sig != SIGKILL && sig != SIGSTOP)
			SYS(rt_sigaction, sig, &act, 0, 8);
	}
	child_must(req, SYS(rt_sigprocmask, SIG_SETMASK, &from->blocked, 0, 8), "signal mask");
}

/*
 * The values are the client's word, so the child must have the user's credentials by now.  What
 * the user may not set, such as a real-time priority, stays at its default.
 */
static void child_inherit(const struct keeper_inherited *from)
{
	SYS(personality, from->personality);
	SYS(sched_setscheduler, 0, from->policy, &from->priority);
	/* Some kernels report a default that follows the nice value. */
	if (SYS(ioprio_get, IOPRIO_WHO_PROCESS, 0) != from->ioprio)
		SYS(ioprio_set, IOPRIO_WHO_PROCESS, 0, from->ioprio);
	sys_prctl(PR_SET_TIMERSLACK, from->timerslack_ns, 0, 0, 0);
	sys_prctl(PR_SET_THP_DISABLE, from->thp_disable & 1, from->thp_disable & ~1u, 0, 0);
}

static void child_restrict(struct start_request *req)
{
	const struct ctm_origin *origin = &req->start->origin;

	child_must(req, keeper_write_number("/proc/self/oom_score_adj", origin->oom_score_adj), "oom_score_adj");
	child_must(req, bounding_set_drop(~origin->cap_bset), "bounding set");
	child_must(req, sys_prctl(PR_SET_SECUREBITS, origin->securebits, 0, 0, 0), "securebits");
}

/* With SECBIT_NO_SETUID_FIXUP the change of uid has dropped nothing. */
static void child_drop_capabilities(struct start_request *req)
{
	struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct none[2] = { 0 };

	child_must(req, SYS(capset, &header, none), "capabilities");
}

/* Do the steps that need root first, because leaving uid 0 drops all capabilities. */
static void child_credentials(struct start_request *req)
{
	const struct keeper_start *s = req->start;
	long ret;

	for (int i = 0; i < 16; i++)
		child_must(req, SYS(prlimit64, 0, i, &s->rlimits[i], 0), "resource limits");
	child_must(req, SYS(setpriority, 0, 0, s->nice), "nice");
	SYS(umask, s->umask & 0777);
	if (s->inherited.coredump_filter >= 0)
		keeper_write_number("/proc/self/coredump_filter", s->inherited.coredump_filter);
	child_restrict(req);
	child_must(req, SYS(setgroups, s->ngroups, s->groups), "groups");
	child_must(req, SYS(setresgid, s->gid, s->gid, s->gid), "gid");
	/* With fs.suid_dumpable=1 the user could take the keeper's descriptors before the exec. */
	sys_prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0);
	child_must(req, SYS(setresuid, s->uid, s->uid, s->uid), "uid");
	child_must(req, sys_prctl(PR_SET_DUMPABLE, 0, 0, 0, 0), "dumpable");
	sys_prctl(PR_SET_KEEPCAPS, 0, 0, 0, 0);
	if (s->uid)
		child_drop_capabilities(req);
	ret = SYS(chdir, req->cwd);
	if (ret)
		child_fail(req, -(int)ret, "chdir %s", req->cwd);
}

static __attribute__((noreturn)) void child_run(struct keeper *k, struct start_request *req)
{
	char byte;

	child_fds(k, req);
	child_credentials(req);
	child_inherit(&req->start->inherited);
	child_signals(req);
	/* EOF means that the adoption failed. */
	if (SYS(read, req->go[0], &byte, 1) != 1)
		sys_exit(125);
	child_fail(req, -(int)exec_search(req->argv, req->envp), "exec %s", req->argv[0]);
}

/* ---- the keeper ---------------------------------------------------------------- */

static void pipe_make(struct keeper *k, int *fds)
{
	long ret = SYS(pipe2, fds, O_CLOEXEC);

	if (ret)
		keeper_fail(k, -ret, "pipe");
}

static void pids_reserve(struct keeper *k)
{
	struct ctm_pids q = { .size = sizeof(q) };
	long ret = SYS(ioctl, KEEPER_DEVICE_FD, CTM_IOC_PIDS, &q);

	if (ret == -EUSERS)
		keeper_fail(k, 0, "this node has no pids left for another job: raise kernel.pid_max");
	if (ret)
		keeper_fail(k, -ret, "pids");
}

static void leader_clone(struct keeper *k, struct start_request *req)
{
	struct clone_args args = {
		.flags = CLONE_INTO_CGROUP,
		.exit_signal = SIGCHLD,
		.cgroup = KEEPER_CGROUP_FD,
	};
	long group = req->start->inherited.joins_group ? group_open(0, 0) : 0, ret;

	if (group < 0)
		keeper_fail(k, -group, "%s", keeper_clone_error(-group));
	pipe_make(k, req->go);
	pipe_make(k, req->status);
	ret = SYS(clone3, &args, sizeof(args));
	if (!ret)
		child_run(k, req);
	if (ret < 0)
		keeper_fail(k, -ret, "%s", keeper_clone_error(-ret));
	k->leader = ret;
	SYS(setpgid, ret, group);
	if (group)
		group_close(group);
	SYS(close, req->go[0]);
	SYS(close, req->status[1]);
}

static void leader_adopt(struct keeper *k, struct start_request *req)
{
	struct ctm_adopt q = {
		.size = sizeof(q), .flags = req->start->flags, .pid = k->leader,
		.cgroup_fd = KEEPER_CGROUP_FD, .ttl = req->start->ttl, .lease_ms = req->start->lease_ms,
		.confinement = req->place.caller, .uid = req->start->uid,
		.protect_ms = req->start->protect_ms, .stream = { -1, -1, -1 },
		.ticket = req->start->origin.ticket,
	};
	long ret;

	for (unsigned int i = 0; i < req->start->nfds; i++)
		if ((unsigned int)req->start->fds[i] < 3)
			q.stream[req->start->fds[i]] = req->fds[i + 1];
	ret = SYS(ioctl, KEEPER_DEVICE_FD, CTM_IOC_ADOPT, &q);
	/* Keep no copies: other holders of a file affect how the module migrates it. */
	for (unsigned int i = 0; i < req->nfds; i++)
		SYS(close, req->fds[i]);
	if (ret)
		keeper_fail(k, -ret, "adopt");
	k->gpid = q.gpid;
	k->flags = q.flags;
}

/* continuumd names the log now, while nothing of the user's can lock it. */
static void leader_announce(struct keeper *k)
{
	struct keeper_msg m;
	int unused;

	if (!keeper_tell(k, KEEPER_ADOPTED) || keeper_receive(&m, &unused, 1) < 0 ||
	    m.type != KEEPER_ADOPTED)
		keeper_fail(k, 0, "continuumd has stopped; try again");
}

/* Let the child exec, and report its error if that fails. */
static void leader_await(struct keeper *k, struct start_request *req)
{
	struct child_error e;
	long n;

	SYS(write, req->go[1], "", 1);
	SYS(close, req->go[1]);
	do
		n = SYS(read, req->status[0], &e, sizeof(e));
	while (n == -EINTR);
	SYS(close, req->status[0]);
	if (n == sizeof(e))
		keeper_fail(k, e.err, "%s", e.what);
}

static void terminal_make(struct keeper *k, const struct keeper_start *s)
{
	__u32 cflag;

	keeper_pty(k, s->uid);
	pty_size(k->master, s->rows, s->cols);
	memcpy(&cflag, s->termios + 8, 4);
	if (cflag)		/* all zeroes: the caller has no terminal */
		pty_termios(k->slave, s->termios);
}

void keeper_run(struct keeper *k)
{
	struct start_request req = { 0 };

	start_request_receive(k, &req);
	start_request_map(k, &req);
	start_request_strings(k, &req);
	req.place = (struct keeper_place){
		.caller = req.start->origin.confinement, .uid = req.start->uid, .home = req.start->origin.node,
		.rebooted = !!(req.start->origin.confinement.flags & CTM_CONFINEMENT_EARLIER_BOOT),
	};
	req.place.at_home = !req.place.rebooted;
	keeper_confine(k, &req.place);
	if (req.start->flags & CTM_ADOPT_TTY)
		terminal_make(k, req.start);
	else if (req.start->tty_fds)
		keeper_fail(k, EBADMSG, "start request: terminal");
	pids_reserve(k);
	leader_clone(k, &req);
	keeper_return_to_node(k);
	if (k->slave >= 0)
		pty_foreground(k->slave, SYS(getpgid, k->leader));
	leader_adopt(k, &req);
	leader_announce(k);
	leader_await(k, &req);
	if (!keeper_tell(k, KEEPER_STARTED))	/* the client has already seen a failure */
		sys_exit(1);
}
