// SPDX-License-Identifier: GPL-2.0
/*
 * Workload for the relationships between processes, and for how processes exit.
 *
 *   tree STOP MODE[=NUMBER],...
 *
 *   zombies   children that have exited but are not reaped, and their SIGCHLD signals
 *   groups    process groups and sessions whose leaders are alive, zombies or gone
 *   deserted  process groups whose leaders have joined other groups
 *   stopped   stopped children
 *   later     children that exec or are forked after the migrations
 *   orphan    children of members that have exited; NUMBER is their expected new parent
 *   reaper    orphans of a subreaper, and the parent-death signal
 *   daemons   members in a different session from their parents
 *   heirs     children that would notice the death of their parent in several ways
 *   churn     members that constantly fork, vfork and create threads
 *   threads   members with threads and both kinds of timers
 *   punctual  timers of a child whose parent has NUMBER MiB, which are transferred first
 *   many      a binary tree of NUMBER processes
 *   ballast   members with NUMBER MiB each
 *   victim    like ballast, but the test kills one member
 *   leaves    the first process exits with status 3 and leaves its children running
 */
#include "tree.h"
#include "../unit/random.h"
#include <poll.h>
#include <pthread.h>
#include <spawn.h>
#include <sys/resource.h>
#include <sys/time.h>

extern char **environ;

static void block(int sig)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, sig);
	SURE(!sigprocmask(SIG_BLOCK, &set, NULL));
}

/* Return true if @sig arrives within @ms. @info then identifies the sender. */
static bool came(int sig, siginfo_t *info, unsigned int ms)
{
	struct timespec t = { ms / 1000, ms % 1000 * MS };
	sigset_t set;
	int ret;

	sigemptyset(&set);
	sigaddset(&set, sig);
	ret = sigtimedwait(&set, info, &t);
	SURE(ret == sig || (ret < 0 && (errno == EAGAIN || errno == EINTR)));
	return ret == sig;
}

/* ---- zombies ---- */

static volatile sig_atomic_t children_ended;
static volatile siginfo_t child_ended;

static void on_child(int sig, siginfo_t *info, void *context)
{
	(void)sig, (void)context;
	children_ended++;
	child_ended = *info;
}

static bool child_pending(void)
{
	sigset_t set;

	SURE(!sigpending(&set));
	return sigismember(&set, SIGCHLD);
}

/* A child has exited, and its SIGCHLD stays pending until after the migrations. */
static void keeps_signal(void)
{
	siginfo_t info = {};
	pid_t child;

	block(SIGCHLD);
	child = member();
	if (!child)
		_exit(5);
	SOON(child_pending());
	gathered();
	do
		SURE(child_pending());
	while (!came(SIGUSR1, &info, 30));
	SURE(came(SIGCHLD, &info, 0));
	SURE(info.si_code == CLD_EXITED && info.si_pid == child && info.si_status == 5);
	SURE(info.si_uid == getuid());
	SURE(!came(SIGCHLD, &info, 0));
	SURE(WEXITSTATUS(status_of(child)) == 5);
	_exit(0);
}

static void zombies(int number)
{
	struct sigaction sa = { .sa_sigaction = on_child, .sa_flags = SA_SIGINFO | SA_RESTART };
	pid_t exits, terms, lives, keeps;
	struct rusage used;
	siginfo_t info;
	int status;

	(void)number;
	block(SIGUSR1);
	SURE(!sigaction(SIGCHLD, &sa, NULL));
	gather_begin();
	exits = member();
	if (!exits)
		_exit(7);
	SOON(children_ended == 1);
	terms = member();
	if (!terms)
		for (;;)
			pause();
	SURE(!kill(terms, SIGTERM));
	SOON(children_ended == 2);
	lives = member();
	if (!lives) {
		gathered();
		while (!came(SIGUSR1, &info, 1000))
			;
		_exit(11);
	}
	keeps = member();
	if (!keeps)
		keeps_signal();
	gather(2);
	mode_ready();
	while (working()) {
		SURE(children_ended == 2);
		SURE(!kill(exits, 0) && !kill(terms, 0));
		pause_ms(20);
	}
	SURE(children_ended == 2);

	SURE(!waitid(P_PID, terms, &info, WEXITED | WNOWAIT));
	SURE(info.si_code == CLD_KILLED && info.si_pid == terms && info.si_status == SIGTERM);
	SURE(wait4(terms, &status, 0, &used) == terms);
	SURE(WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM);
	SURE(!waitid(P_ALL, 0, &info, WEXITED));
	SURE(info.si_code == CLD_EXITED && info.si_pid == exits && info.si_status == 7);
	SURE(info.si_uid == getuid());
	SURE(kill(exits, 0) && errno == ESRCH);
	SURE(children_ended == 2);

	SURE(!kill(lives, SIGUSR1));
	SOON(children_ended == 3);
	SURE(child_ended.si_code == CLD_EXITED && child_ended.si_pid == lives && child_ended.si_status == 11);
	SURE(WEXITSTATUS(status_of(lives)) == 11);
	SURE(!kill(keeps, SIGUSR1));
	SOON(children_ended == 4);
	SURE(status_of(keeps) == 0);
	SURE(waitpid(-1, NULL, 0) == -1 && errno == ECHILD);
}

/* ---- groups ---- */

#define GROUPS	6
#define END	15			/* the signal after those of the groups */

static sigset_t group_signals;

static void block_group_signals(void)
{
	sigemptyset(&group_signals);
	for (int i = 0; i <= END; i++)
		sigaddset(&group_signals, SIGRTMIN + i);
	SURE(!sigprocmask(SIG_BLOCK, &group_signals, NULL));
}

/* Until END arrives, the process must keep its IDs and get its group's signal exactly once. */
static void belongs(pid_t group, pid_t session, int index)
{
	const struct timespec turn = { 0, 30 * MS };
	pid_t pid = getpid(), parent = getppid();
	unsigned int got = 0;
	int sig;

	gathered();
	do {
		SURE(syscall(SYS_getpid) == pid && getppid() == parent);
		SURE(getpgrp() == group && getpgid(0) == group && getsid(0) == session);
		sig = sigtimedwait(&group_signals, NULL, &turn);
		if (sig < 0)
			continue;
		SURE(!(got & 1u << (sig - SIGRTMIN)));
		got |= 1u << (sig - SIGRTMIN);
	} while (sig != SIGRTMIN + END);
	SURE(got == (1u << index | 1u << END));
}

static pid_t group_joins(pid_t group, int index)
{
	pid_t pid = member();

	if (pid) {
		SURE(!setpgid(pid, group ? group : pid));
		return pid;
	}
	SURE(!setpgid(0, group) || errno == EACCES);
	belongs(group ? group : getpid(), getsid(0), index);
	_exit(0);
}

/* Create a process that only starts a group. It is killed once the group has another member. */
static pid_t group_founder(void)
{
	pid_t pid = member();

	if (!pid) {
		close(gathering[0]);
		close(gathering[1]);
		for (;;)
			pause();
	}
	SURE(!setpgid(pid, pid));
	return pid;
}

/* Create a group leader with a child in its group. */
static pid_t group_pair(void)
{
	pid_t pid = member(), child;

	if (pid) {
		SURE(!setpgid(pid, pid));
		return pid;
	}
	setpgid(0, 0);
	child = member();
	if (!child) {
		belongs(getppid(), getsid(0), 1);
		_exit(0);
	}
	belongs(getpid(), getsid(0), 1);
	SURE(!kill(child, SIGRTMIN + END));
	SURE(status_of(child) == 0);
	_exit(0);
}

/* Create a session leader with a child that leads a group. */
static pid_t session_pair(void)
{
	pid_t pid = member(), child;

	if (pid)
		return pid;
	SURE(setsid() == getpid());
	child = group_joins(0, 5);
	belongs(getpid(), getpid(), 4);
	SURE(getpgid(child) == child && getsid(child) == getpid());
	SURE(!kill(-child, SIGRTMIN + 5) && !kill(child, SIGRTMIN + END));
	SURE(status_of(child) == 0);
	_exit(0);
}

static void groups(int number)
{
	pid_t plain, pair, gone, heir, dead, other, session, ours, sid;
	siginfo_t info;
	int i;

	(void)number;
	setpgid(0, 0);
	ours = getpgrp();
	sid = getsid(0);
	block_group_signals();
	gather_begin();
	plain = group_joins(ours, 0);
	pair = group_pair();
	gone = group_founder();
	heir = group_joins(gone, 2);
	SURE(!kill(gone, SIGKILL) && WTERMSIG(status_of(gone)) == SIGKILL);
	dead = group_founder();
	other = group_joins(dead, 3);
	SURE(!kill(dead, SIGKILL) && !waitid(P_PID, dead, &info, WEXITED | WNOWAIT));
	session = session_pair();
	gather(7);
	mode_ready();
	while (working()) {
		SURE(getpgrp() == ours && getsid(0) == sid && getpgid(plain) == ours);
		SURE(getpgid(pair) == pair && getpgid(heir) == gone && getpgid(other) == dead);
		SURE(getpgid(dead) == dead && getsid(heir) == sid && !kill(-gone, 0));
		SURE(getpgid(session) == session && getsid(session) == session);
		pause_ms(20);
	}
	SURE(kill(gone, 0) && errno == ESRCH);
	SURE(!kill(0, SIGRTMIN) && came(SIGRTMIN, &info, 0) && info.si_pid == getpid());
	SURE(!kill(-pair, SIGRTMIN + 1) && !kill(-gone, SIGRTMIN + 2) && !kill(-dead, SIGRTMIN + 3) &&
	     !kill(-session, SIGRTMIN + 4));
	SURE(!kill(plain, SIGRTMIN + END) && !kill(pair, SIGRTMIN + END) && !kill(heir, SIGRTMIN + END) &&
	     !kill(other, SIGRTMIN + END) && !kill(session, SIGRTMIN + END));
	SURE(!status_of(plain) && !status_of(pair) && !status_of(heir) && !status_of(other) && !status_of(session));
	SURE(WTERMSIG(status_of(dead)) == SIGKILL);
	SURE(kill(-gone, 0) && errno == ESRCH);
	for (i = 1; i < GROUPS; i++)
		SURE(!came(SIGRTMIN + i, &info, 0));
}

/* Leaders move to other groups: a live one to a group without a leader, and one that then dies. */
static void deserted(int number)
{
	pid_t live, dead, gone, first_heir, second_heir;
	siginfo_t info;

	(void)number;
	setpgid(0, 0);
	block_group_signals();
	gather_begin();
	live = group_founder();
	dead = group_founder();
	gone = group_founder();
	first_heir = group_joins(live, 1);
	second_heir = group_joins(dead, 2);
	gather(2);
	SURE(!setpgid(live, gone) && !setpgid(dead, live));
	SURE(!kill(gone, SIGKILL) && WTERMSIG(status_of(gone)) == SIGKILL);
	SURE(!kill(dead, SIGKILL) && !waitid(P_PID, dead, &info, WEXITED | WNOWAIT));
	mode_ready();
	while (working()) {
		SURE(getpgid(live) == gone && getpgid(dead) == live);
		pause_ms(20);
	}
	SURE(!kill(-live, SIGRTMIN + 1) && !kill(-live, SIGRTMIN + END) && !status_of(first_heir));
	SURE(!kill(-dead, SIGRTMIN + 2) && !kill(-dead, SIGRTMIN + END) && !status_of(second_heir));
	SURE(!kill(-gone, SIGKILL) && WTERMSIG(status_of(live)) == SIGKILL);
	SURE(WTERMSIG(status_of(dead)) == SIGKILL);
}

/* ---- stopped ---- */

/* Return the state letter of @pid. */
static char state_of(pid_t pid)
{
	char name[64], text[512], *p;
	ssize_t n;
	int fd;

	snprintf(name, sizeof(name), "/proc/%d/stat", pid);
	fd = open(name, O_RDONLY | O_CLOEXEC);
	SURE(fd >= 0);
	n = read(fd, text, sizeof(text) - 1);
	close(fd);
	SURE(n > 0);
	text[n] = 0;
	p = strrchr(text, ')');
	SURE(p);
	return p[2];
}

/* Create a child that keeps writing to @fd to show that it runs. */
static pid_t blinks(int fd)
{
	pid_t pid = member();

	if (pid)
		return pid;
	for (;;) {
		if (write(fd, "", 1) != 1)
			SURE(errno == EAGAIN);
		pause_ms(10);
	}
}

static bool blinked(int fd)
{
	char bytes[65536];
	ssize_t n = read(fd, bytes, sizeof(bytes));

	SURE(n > 0 || (n < 0 && errno == EAGAIN));
	return n > 0;
}

static void stopped(int number)
{
	pid_t taken, fresh, doomed;
	int status, fd[2];
	siginfo_t info;

	(void)number;
	SURE(!pipe2(fd, O_NONBLOCK));
	taken = blinks(fd[1]);
	SOON(blinked(fd[0]));
	SURE(!kill(taken, SIGSTOP));
	SURE(waitpid(taken, &status, WUNTRACED) == taken && WIFSTOPPED(status) && WSTOPSIG(status) == SIGSTOP);
	fresh = blinks(fd[1]);
	SURE(!kill(fresh, SIGSTOP));
	SURE(!waitid(P_PID, fresh, &info, WSTOPPED | WNOWAIT));
	doomed = blinks(fd[1]);
	SURE(!kill(doomed, SIGSTOP));
	SURE(waitpid(doomed, &status, WUNTRACED) == doomed);
	SURE(!kill(doomed, SIGTERM));
	blinked(fd[0]);
	mode_ready();
	while (working()) {
		SURE(!blinked(fd[0]));
		pause_ms(20);
	}
	SURE(state_of(taken) == 'T' && state_of(fresh) == 'T' && state_of(doomed) == 'T');
	SURE(waitpid(taken, &status, WUNTRACED | WNOHANG) == 0);
	SURE(waitpid(fresh, &status, WUNTRACED) == fresh && WIFSTOPPED(status) && WSTOPSIG(status) == SIGSTOP);
	SURE(!blinked(fd[0]));
	SURE(!kill(doomed, SIGCONT));
	SURE(WTERMSIG(status_of(doomed)) == SIGTERM);
	SURE(!kill(taken, SIGCONT));
	SURE(waitpid(taken, &status, WCONTINUED) == taken && WIFCONTINUED(status));
	SOON(blinked(fd[0]));
	SURE(!kill(taken, SIGKILL) && WTERMSIG(status_of(taken)) == SIGKILL);
	blinked(fd[0]);
	SURE(!blinked(fd[0]) && state_of(fresh) == 'T');
	SURE(!kill(fresh, SIGCONT));
	SOON(blinked(fd[0]));
	SURE(!kill(fresh, SIGTERM) && WTERMSIG(status_of(fresh)) == SIGTERM);
}

/* ---- later ---- */

/* Create a child that calls exec on SIGUSR1. */
static pid_t execs(void)
{
	pid_t pid = member();
	siginfo_t info;
	char self[16];

	if (pid)
		return pid;
	gathered();
	while (!came(SIGUSR1, &info, 1000))
		;
	snprintf(self, sizeof(self), "%d", getpid());
	execl("/bin/sh", "sh", "-c", "test $$ = $1 && exit 5", "sh", self, NULL);
	SURE(!"exec");
	_exit(1);
}

static void later(int number)
{
	char *argv[] = { "sh", "-c", "exit 3", NULL }, line[64] = "";
	pid_t other, zombie, fresh, spawned;
	siginfo_t info;
	FILE *p;

	(void)number;
	block(SIGUSR1);
	gather_begin();
	other = execs();
	zombie = member();
	if (!zombie)
		_exit(9);
	SURE(!waitid(P_PID, zombie, &info, WEXITED | WNOWAIT));
	gather(1);
	mode_ready();
	work_idle();
	fresh = member();
	if (!fresh) {
		SURE(getpid() != other && getpid() != zombie);
		fresh = member();
		if (!fresh)
			_exit(4);
		_exit(WEXITSTATUS(status_of(fresh)) + 2);
	}
	SURE(fresh != other && fresh != zombie && fresh != getpid());
	SURE(!kill(other, 0) && !kill(zombie, 0));
	SURE(WEXITSTATUS(status_of(fresh)) == 6);
	SURE(!posix_spawn(&spawned, "/bin/sh", NULL, NULL, argv, environ));
	SURE(WEXITSTATUS(status_of(spawned)) == 3);
	p = popen("echo $PPID", "r");
	SURE(p && fgets(line, sizeof(line), p) && atoi(line) == getpid() && !pclose(p));
	SURE(!kill(other, SIGUSR1));
	SURE(WEXITSTATUS(status_of(other)) == 5);
	SURE(WEXITSTATUS(status_of(zombie)) == 9);
}

/* ---- orphans ---- */

/* When the parent exits, @whose must become the parent, unless it is 0. The orphan has a child. */
static void orphan_lives(pid_t was, pid_t whose, int tell)
{
	pid_t now, child, pid = getpid();

	SOON(getppid() != was);
	now = getppid();
	SURE(!whose || now == whose);
	child = member();
	if (!child) {
		close(tell);
		gathered();
		while (working()) {
			SURE(getppid() == pid);
			pause_ms(20);
		}
		_exit(8);
	}
	SURE(write(tell, &pid, sizeof(pid)) == sizeof(pid));
	gathered();
	while (working()) {
		SURE(getppid() == now && getpid() == pid);
		pause_ms(20);
	}
	SURE(WEXITSTATUS(status_of(child)) == 8);
	SURE(write(tell, &pid, sizeof(pid)) == sizeof(pid));
}

static void orphan_waits(pid_t was, int tell)
{
	pid_t pid = getpid();

	SOON(getppid() != was);
	SURE(write(tell, &pid, sizeof(pid)) == sizeof(pid));
	close(tell);
	gathered();
	for (;;)
		pause();
}

static void orphan(int whose)
{
	pid_t middle, lives = 0, waits, again;
	int tell[2], tell_waits[2];
	char byte;

	gather_begin();
	SURE(!pipe(tell) && !pipe(tell_waits));
	middle = member();
	if (!middle) {
		middle = getpid();
		if (!member()) {
			close(tell_waits[1]);
			orphan_lives(middle, whose, tell[1]);
			_exit(0);
		}
		close(tell[1]);
		if (!member())
			orphan_waits(middle, tell_waits[1]);
		_exit(0);
	}
	close(tell[1]);
	close(tell_waits[1]);
	SURE(status_of(middle) == 0);
	gather(3);
	read_all(tell[0], &lives, sizeof(lives));
	read_all(tell_waits[0], &waits, sizeof(waits));
	SURE(read(tell_waits[0], &byte, 1) == 0);
	mode_ready();
	while (working()) {
		SURE((!kill(lives, 0) || !working()) && !kill(waits, 0));
		SURE(waitpid(-1, NULL, WNOHANG) == -1 && errno == ECHILD);
		pause_ms(20);
	}
	read_all(tell[0], &again, sizeof(again));
	SURE(again == lives && read(tell[0], &byte, 1) == 0);
	SURE(!kill(waits, SIGTERM));
	/* An unknown PID 1 might not reap them. */
	if (whose)
		SOON(kill(waits, 0) && errno == ESRCH);
	if (whose)
		SOON(kill(lives, 0) && errno == ESRCH);
}

/* ---- reaper ---- */

/* The parent exits after the migrations. This process gets SIGUSR2 and passes to the subreaper. */
static void hears_of_death(pid_t parent, pid_t reaper)
{
	siginfo_t info;

	SURE(!prctl(PR_SET_PDEATHSIG, SIGUSR2));
	gathered();
	while (!came(SIGUSR2, &info, 30))
		SURE(getppid() == parent || !working());
	SURE(!working());
	SOON(getppid() == reaper);
	_exit(12);
}

/* The parent exits before the migrations. */
static void is_reapers(pid_t parent, pid_t reaper)
{
	SOON(getppid() != parent);
	gathered();
	do
		SURE(getppid() == reaper);
	while (working() && !usleep(20000));
	_exit(13);
}

static void reaper(int number)
{
	pid_t self = getpid(), parent, before;
	int status, sum = 0;
	siginfo_t info;

	(void)number;
	block(SIGUSR1);
	block(SIGUSR2);
	SURE(!prctl(PR_SET_CHILD_SUBREAPER, 1));
	gather_begin();
	parent = member();
	if (!parent) {
		parent = getpid();
		if (!member())
			hears_of_death(parent, self);
		gathered();
		while (!came(SIGUSR1, &info, 1000))
			;
		_exit(0);
	}
	before = member();
	if (!before) {
		before = getpid();
		if (!member())
			is_reapers(before, self);
		_exit(0);
	}
	SURE(status_of(before) == 0);
	gather(3);
	mode_ready();
	work_idle();
	SURE(!kill(parent, SIGUSR1) && status_of(parent) == 0);
	while (wait(&status) > 0)
		sum += WEXITSTATUS(status);
	SURE(errno == ECHILD && sum == 12 + 13);
}

/* ---- daemons ---- */

static int unchanged[2];	/* pipe: each member that is unchanged at the end writes a byte */

/* The process must keep its parent, group and session. */
static void stays(void)
{
	pid_t parent = getppid(), group = getpgrp(), session = getsid(0);

	gathered();
	while (working()) {
		SURE(getppid() == parent || !working());
		SURE(getpgrp() == group && getsid(0) == session);
		pause_ms(20);
	}
	SURE(getpgrp() == group && getsid(0) == session && write(unchanged[1], "", 1) == 1);
}

/*
 * Create an orphan in our session. With @apart, its group has lost its leader. Returns the orphan's
 * parent, which exits.
 */
static pid_t orphan_made(bool apart, void (*life)(void))
{
	pid_t middle = member();

	if (middle)
		return middle;
	middle = getpid();
	SURE(!apart || !setpgid(0, 0));
	if (!member()) {
		SOON(getppid() != middle);
		life();
	}
	_exit(0);
}

/* Create a child that leads a session containing an orphan. The child exits unless @lives. */
static pid_t session_made(bool lives, bool apart, void (*life)(void))
{
	pid_t pid = member();

	if (pid)
		return pid;
	SURE(setsid() == getpid() && !status_of(orphan_made(apart, life)));
	if (lives)
		stays();
	_exit(0);
}

static void ends_at_once(void)
{
	_exit(21);
}

/* A subreaper that adopts a member of a dead session, a member of a live one, and a zombie. */
static void daemons_reaper(void)
{
	int status, wants = 0, sum = 0, n = 0;
	siginfo_t info;

	block(SIGCHLD);
	SURE(!prctl(PR_SET_CHILD_SUBREAPER, 1));
	SURE(!status_of(session_made(false, false, stays)) && !status_of(session_made(false, false, ends_at_once)));
	session_made(true, true, stays);
	SURE(!waitid(P_ALL, 0, &info, WEXITED | WNOWAIT) && info.si_status == 21);
	while (came(SIGCHLD, &info, 0))
		;
	gathered();
	while (working())
		SURE(!came(SIGCHLD, &info, 20) || !working());
	SURE(!prctl(PR_GET_CHILD_SUBREAPER, &wants) && wants);
	for (; wait(&status) > 0; n++)
		sum += WEXITSTATUS(status);
	SURE(n == 4 && sum == 21);
}

/* Start a new session and leave a child in the old one. */
static void daemons_parent(void)
{
	pid_t self = getpid(), child = member();

	if (!child) {
		SOON(getsid(self) == self);
		SURE(getsid(0) != self);
		stays();
		_exit(0);
	}
	SURE(setsid() == self);
	stays();
	SURE(!status_of(child));
}

static pid_t member_that(void (*life)(void))
{
	pid_t pid = member();

	if (!pid) {
		life();
		_exit(0);
	}
	return pid;
}

static void daemons(int number)
{
	enum { STAY = 10 };
	pid_t gone, lives, zombie, reaper, parent;
	char bytes[STAY];
	siginfo_t info;
	int wants = 1;

	(void)number;
	gather_begin();
	SURE(!pipe(unchanged));
	gone = session_made(false, false, stays);
	SURE(!status_of(gone) && !status_of(session_made(false, true, stays)));
	zombie = session_made(false, false, stays);
	SURE(!waitid(P_PID, zombie, &info, WEXITED | WNOWAIT));
	lives = session_made(true, false, stays);
	reaper = member_that(daemons_reaper);
	parent = member_that(daemons_parent);
	close(unchanged[1]);
	gather(STAY + 1);
	mode_idle();
	read_all(unchanged[0], bytes, STAY);
	SURE(kill(gone, 0) && errno == ESRCH && !prctl(PR_GET_CHILD_SUBREAPER, &wants) && !wants);
	SURE(!status_of(zombie) && !status_of(lives) && !status_of(reaper) && !status_of(parent));
	SURE(waitpid(-1, NULL, WNOHANG) == -1 && errno == ECHILD);
}

/* ---- churn ---- */

static void forks_on(void)
{
	struct sigaction sa = { .sa_sigaction = on_child, .sa_flags = SA_SIGINFO | SA_RESTART };
	pid_t pid;
	int i;

	SURE(!sigaction(SIGCHLD, &sa, NULL));
	for (i = 0; working(); i++) {
		pid = member();
		if (!pid)
			_exit(i & 127);
		SURE(WEXITSTATUS(status_of(pid)) == (i & 127));
		/* SIGCHLD must arrive exactly once, before the wait returns. */
		if (children_ended != i + 1 || child_ended.si_pid != pid)
			fail("SIGCHLD %d, of %d; it was child %d, pid %d", children_ended, child_ended.si_pid, i + 1, pid);
		SURE(children_ended == i + 1 && child_ended.si_pid == pid);
		pause_ms(2);
	}
}

static void spawns_on(void)
{
	char *argv[] = { "true", NULL };
	pid_t pid;

	while (working()) {
		SURE(!posix_spawn(&pid, "/bin/true", NULL, NULL, argv, environ));
		SURE(status_of(pid) == 0);
		pause_ms(2);
	}
}

static void *answers(void *arg) { return (char *)arg + 1; }

static void threads_on(void)
{
	pthread_t thread;
	uintptr_t i;
	void *answer;

	for (i = 0; working(); i++) {
		SURE(!pthread_create(&thread, NULL, answers, (void *)i));
		SURE(!pthread_join(thread, &answer) && (uintptr_t)answer == i + 1);
		pause_ms(2);
	}
}

static void churn(int number)
{
	static void (*const on[])(void) = { forks_on, spawns_on, threads_on };
	pid_t pid[3];
	int i;

	(void)number;
	for (i = 0; i < 3; i++) {
		pid[i] = member();
		if (!pid[i]) {
			on[i]();
			_exit(0);
		}
	}
	mode_ready();
	for (i = 0; i < 3; i++)
		SURE(status_of(pid[i]) == 0);
}

/* ---- threads and timers ---- */

#define MEMBERS	3
#define THREADS	4

struct ring {
	pthread_mutex_t lock;
	pthread_cond_t turned;
	unsigned int turn;
	bool end;
	unsigned int count[THREADS];
};

static struct ring ring = { PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, 0, false, {} };
static __thread unsigned int own_count;

/* The threads take turns in a ring. None may miss a turn or get two. */
static void *rings(void *arg)
{
	unsigned int i = (uintptr_t)arg;
	pid_t pid = getpid(), tid = syscall(SYS_gettid);

	pthread_mutex_lock(&ring.lock);
	while (!ring.end) {
		if (ring.turn % THREADS == i) {
			ring.turn++;
			ring.count[i]++;
			own_count++;
			pthread_cond_broadcast(&ring.turned);
		}
		SURE(getpid() == pid && syscall(SYS_gettid) == tid);
		pthread_mutex_unlock(&ring.lock);
		pause_ms(1);
		pthread_mutex_lock(&ring.lock);
		while (!ring.end && ring.turn % THREADS != i)
			pthread_cond_wait(&ring.turned, &ring.lock);
	}
	SURE(own_count == ring.count[i]);
	pthread_mutex_unlock(&ring.lock);
	return NULL;
}

static volatile sig_atomic_t alarms, ticks;

static void on_alarm(int sig) { (void)sig; alarms++; }

static void on_tick(int sig, siginfo_t *info, void *context)
{
	(void)sig, (void)context;
	if (info->si_code == SI_TIMER && info->si_value.sival_int == 4711)
		ticks++;
}

static timer_t timer;

static void timers_set(int index)
{
	struct itimerval every = { { 0, (20 + index) * 1000 }, { 0, 20000 } };
	struct itimerspec ticking = { { 0, (30 + index) * MS }, { 0, 30 * MS } };
	struct sigevent ev = { .sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGRTMIN, .sigev_value.sival_int = 4711 };
	struct sigaction tick = { .sa_sigaction = on_tick, .sa_flags = SA_SIGINFO | SA_RESTART };
	struct sigaction alarm = { .sa_handler = on_alarm, .sa_flags = SA_RESTART };

	SURE(!sigaction(SIGALRM, &alarm, NULL) && !sigaction(SIGRTMIN, &tick, NULL));
	SURE(!timer_create(CLOCK_MONOTONIC, &ev, &timer));
	SURE(!setitimer(ITIMER_REAL, &every, NULL) && !timer_settime(timer, 0, &ticking, NULL));
}

static void timers_check(int index)
{
	struct itimerval every;
	struct itimerspec ticking;
	int a = alarms, t = ticks;

	SURE(!getitimer(ITIMER_REAL, &every) && !timer_gettime(timer, &ticking));
	SURE(every.it_interval.tv_usec == (20 + index) * 1000);
	SURE(ticking.it_interval.tv_nsec == (long)((30 + index) * MS));
	SOON(alarms > a + 3 && ticks > t + 3);
}

static void ring_run(int index)
{
	pthread_t thread[THREADS];
	unsigned int i, sum = 0;

	for (i = 0; i < THREADS; i++)
		SURE(!pthread_create(&thread[i], NULL, rings, (void *)(uintptr_t)i));
	timers_set(index);
	SOON(ring.turn > 10 && alarms && ticks);
	gathered();
	work_idle();
	i = ring.turn;
	SOON(ring.turn > i + 10);
	timers_check(index);
	pthread_mutex_lock(&ring.lock);
	ring.end = true;
	pthread_cond_broadcast(&ring.turned);
	pthread_mutex_unlock(&ring.lock);
	for (i = 0; i < THREADS; i++) {
		SURE(!pthread_join(thread[i], NULL));
		sum += ring.count[i];
	}
	SURE(sum == ring.turn);
}

static void threads(int number)
{
	pid_t pid[MEMBERS];
	int i;

	(void)number;
	gather_begin();
	for (i = 0; i < MEMBERS; i++) {
		pid[i] = member();
		if (!pid[i]) {
			ring_run(i);
			_exit(0);
		}
	}
	gather(MEMBERS);
	mode_ready();
	work_idle();
	for (i = 0; i < MEMBERS; i++)
		SURE(status_of(pid[i]) == 0);
}

/* ---- many ---- */

/*
 * Process @i of @n, whose children are 2i + 1 and 2i + 2. All wait for EOF on a pipe that the first
 * process holds. Each then passes the sum of its subtree to its parent.
 */
static int node(int i, int n, const int *gate, pid_t parent)
{
	int child, up[2], sum, total = i;
	pid_t pid[2] = {}, self = getpid();
	char byte;

	SURE(!pipe(up));
	for (child = 0; child < 2 && 2 * i + 1 + child < n; child++) {
		pid[child] = member();
		if (!pid[child]) {
			if (!i)
				close(gate[1]);
			close(up[0]);
			sum = node(2 * i + 1 + child, n, gate, self);
			SURE(write(up[1], &sum, sizeof(sum)) == sizeof(sum));
			_exit(0);
		}
	}
	close(up[1]);
	if (i) {
		gathered();
		SURE(read(gate[0], &byte, 1) == 0);
		SURE(getppid() == parent);
	} else {
		gather(n - 1);
		mode_ready();
		work_idle();
		close(gate[1]);
	}
	while (child--) {
		read_all(up[0], &sum, sizeof(sum));
		total += sum;
		SURE(status_of(pid[child]) == 0);
	}
	SURE(read(up[0], &byte, 1) == 0 && getpid() == self);
	return total;
}

static void many(int number)
{
	int gate[2];

	gather_begin();
	SURE(!pipe(gate));
	SURE(node(0, number, gate, 0) == number * (number - 1) / 2);
}

/* ---- members with memory, for disrupted migrations ---- */

static void holds(int index, size_t words)
{
	struct rng rng = { .state = 77 + index };
	uint64_t *memory = malloc(words * 8);
	size_t i;

	SURE(memory);
	for (i = 0; i < words; i++)
		memory[i] = rng_next(&rng);
	gathered();
	for (i = 0; working(); i = (i + 4711) % words) {
		memory[i] += 1;
		pause_ms(20);
		memory[i] -= 1;
	}
	rng.state = 77 + index;
	for (i = 0; i < words; i++)
		SURE(memory[i] == rng_next(&rng));
	printf("member %d ends\n", index);
	fflush(stdout);
}

/* Return the signal that killed the second member, or 0. */
static int held(int mib)
{
	pid_t pid[MEMBERS];
	int i, status, sig = 0;

	gather_begin();
	for (i = 0; i < MEMBERS; i++) {
		pid[i] = member();
		if (!pid[i]) {
			if (i == 1)
				prctl(PR_SET_NAME, "tree-victim");
			holds(i, mib * 131072ul);
			_exit(0);
		}
	}
	gather(MEMBERS);
	mode_ready();
	work_idle();
	for (i = 0; i < MEMBERS; i++) {
		status = status_of(pid[i]);
		if (i == 1 && WIFSIGNALED(status))
			sig = WTERMSIG(status);
		else
			SURE(status == 0);
	}
	return sig;
}

static void ballast(int number) { SURE(held(number) == 0); }
static void victim(int number) { SURE(held(number) == SIGKILL); }

static void punctual(int number)
{
	uint64_t due;
	struct itimerspec posix = { .it_value.tv_sec = 1000 };
	struct itimerval real = { .it_value.tv_sec = 1000 };
	static char *volatile memory;
	timer_t timer;
	pid_t pid;

	SURE((memory = malloc(number << 20)));
	memset(memory, 1, number << 20);
	pid = member();
	if (pid) {
		SURE(status_of(pid) == 0);
		return;
	}
	due = clock_ns(CLOCK_MONOTONIC) + 1000 * SEC - MS;
	SURE(!timer_create(CLOCK_MONOTONIC, NULL, &timer) && !timer_settime(timer, 0, &posix, NULL));
	SURE(!setitimer(ITIMER_REAL, &real, NULL));
	mode_idle();
	SURE(!timer_gettime(timer, &posix) && !getitimer(ITIMER_REAL, &real));
	SURE(clock_ns(CLOCK_MONOTONIC) + posix.it_value.tv_sec * SEC + posix.it_value.tv_nsec >= due);
	SURE(clock_ns(CLOCK_MONOTONIC) + real.it_value.tv_sec * SEC + real.it_value.tv_usec * 1000 >= due);
	_exit(0);
}

static void leaves(int number)
{
	int i;

	(void)number;
	gather_begin();
	for (i = 0; i < MEMBERS; i++) {
		if (member())
			continue;
		if (i == 1 && member())
			_exit(0);		/* its child becomes an orphan */
		gathered();
		for (;;)
			pause();
	}
	gather(MEMBERS);
	mode_ready();
	work_idle();
	_exit(3);
}

/* ---- heirs ---- */

static void heir(void)
{
	sigset_t set;

	sigfillset(&set);
	SURE(!sigprocmask(SIG_BLOCK, &set, NULL) && !prctl(PR_SET_PDEATHSIG, SIGUSR2));
	gathered();
	work_idle();
	SURE(!sigpending(&set) && !sigismember(&set, SIGHUP) && sigisemptyset(&set));
}

/*
 * After a migration, the members of the source copy die one at a time. This member leads a session
 * on a terminal. Given root's real-time priority, it exits before its child is killed.
 */
static void testator(void)
{
	struct sched_param urgent = { .sched_priority = 1 };
	int master = posix_openpt(O_RDWR | O_NOCTTY);
	pid_t child;

	SURE(master >= 0 && !unlockpt(master) && setsid() > 0 && open(ptsname(master), O_RDWR) >= 0);
	child = member();
	if (!child) {
		heir();
		_exit(0);
	}
	SURE(!sched_setscheduler(0, SCHED_FIFO, &urgent) || errno == EPERM);
	gathered();
	SURE(status_of(child) == 0);
}

static void heirs(int number)
{
	pid_t pid;

	(void)number;
	gather_begin();
	pid = member();
	if (!pid) {
		testator();
		_exit(0);
	}
	gather(2);
	mode_ready();
	SURE(status_of(pid) == 0);
}

static const struct mode modes[] = {
	{ "zombies", zombies },
	{ "groups", groups },
	{ "deserted", deserted },
	{ "stopped", stopped },
	{ "later", later },
	{ "orphan", orphan },
	{ "reaper", reaper },
	{ "daemons", daemons },
	{ "heirs", heirs },
	{ "churn", churn },
	{ "threads", threads },
	{ "punctual", punctual },
	{ "many", many },
	{ "ballast", ballast },
	{ "victim", victim },
	{ "leaves", leaves },
	{}
};

int main(int argc, char **argv)
{
	return modes_main(modes, argc, argv);
}
