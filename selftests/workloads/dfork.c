// SPDX-License-Identifier: GPL-2.0
/*
 * Workload for the distributed fork.
 *
 *   dfork STOP MODE [COUNT [NODE...]]
 *
 *   each      children verify their state and leave results; the parent waits for all
 *   time      time the same with children that exit at once
 *   move_MODE migrate to the first NODE, then run MODE
 *   crash     like each, while a node may fail; every child's fate must be reported correctly
 *   unheard   like each, but a WNOHANG wait at STOP fails; the parent then migrates to the first
 *             NODE, where every exit record must arrive exactly once
 *   outage    one child lives until STOP, and the parent waits for it in a single call
 *   late      fork only at STOP, and wait with WNOHANG meanwhile
 *   excess    fork COUNT children at STOP, which must be refused; then live until it is killed
 *   collect   fork at STOP.fork and wait for one child; wait for the others at STOP
 *   hoard     fork without waiting until the call fails; then wait for all, and fork again
 *   spawn     like time, with fork and exec of this program
 *   threads   fork while other threads constantly change memory
 *   print     children print to the standard output that they inherited
 *   store     children append a line to the file "result"
 *   errors    calls that must fail completely or in part
 *   refuse X  hold X, which a child cannot inherit; "nothing": X is held from the start
 *   waste     fork to a node that refuses, until the home refuses too
 *   sleep     children live until they are killed, the parent until STOP
 *   lost      like sleep, and print how each child ended
 *   bomb      every process forks until the call fails with a reason
 *   mixed     descendants use fork() until it fails; the distributed fork must then fail too
 *   nest      children fork
 */
#include "workload.h"
#include <fcntl.h>
#include <linux/continuum.h>
#include <pthread.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/wait.h>

#define WORDS	(300 * 1024)

static int device;
static uint64_t *pattern;
static char nodes[64][CTM_NAME_MAX];
static uint32_t nnodes;
static struct ctm_fork_child child[CTM_FORK_MAX];
static struct ctm_dist_fork call;

/* Returns the result of the ioctl. In a child it returns 0, and call.index identifies the child. */
static int dist_fork(uint32_t count)
{
	int ret;

	fflush(stdout);
	memset(&call, 0, sizeof(call));
	call.size = sizeof(call);
	call.count = count;
	call.nnodes = nnodes;
	call.nodes = (uintptr_t)nodes;
	call.children = (uintptr_t)child;
	call.index = 0xffff;
	ret = ioctl(device, CTM_IOC_DIST_FORK, &call);
	return ret < 0 ? -errno : ret;
}

static int wait_child(uint64_t gpid, uint32_t flags, struct ctm_wait *w)
{
	memset(w, 0, sizeof(*w));
	w->size = sizeof(*w);
	w->flags = CTM_WAIT_CHILD | flags;
	w->gpid = gpid;
	return ioctl(device, CTM_IOC_WAIT, w) ? -errno : 0;
}

static void leave_result(const void *data, uint32_t len)
{
	struct ctm_result r = { .size = sizeof(r), .len = len };

	memcpy(r.data, data, len);
	if (ioctl(device, CTM_IOC_RESULT, &r))
		_exit(99);
}

static void make_pattern(void)
{
	unsigned int i;

	pattern = mmap(NULL, WORDS * 8, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	MUST(pattern != MAP_FAILED);
	for (i = 0; i < WORDS; i++)
		pattern[i] = i * 0x9e3779b97f4a7c15ull;
}

static unsigned int pattern_errors(void)
{
	unsigned int i, n = 0;

	for (i = 0; i < WORDS; i++)
		n += pattern[i] != i * 0x9e3779b97f4a7c15ull;
	return n;
}

/* ---- each ---- */

struct result {
	uint32_t index;
	uint32_t wrong;			/* one bit per failed check */
	int32_t pid;
	char host[40];
};

static char *dont, *wipe;		/* MADV_DONTFORK, MADV_WIPEONFORK */

static void alarmed(int sig)
{
	(void)sig;
}

static __attribute__((noreturn)) void child_checks(void)
{
	struct ctm_info info = { .size = sizeof(info) };
	struct result r = { .index = call.index, .pid = getpid() };
	char name[CTM_NAME_MAX] = "";
	unsigned char in_core;
	struct itimerval it;
	sigset_t pending;
	clockid_t clock;
	int fd;

	gethostname(name, sizeof(name) - 1);
	r.wrong |= pattern_errors() ? 1 : 0;
	pattern[call.index] = 0;			/* must not affect any other process */
	r.wrong |= getitimer(ITIMER_REAL, &it) || it.it_value.tv_sec || it.it_value.tv_usec ? 2 : 0;
	r.wrong |= sigpending(&pending) || sigismember(&pending, SIGUSR1) ? 4 : 0;
	r.wrong |= mincore(dont, 4096, &in_core) == 0 || errno != ENOMEM ? 8 : 0;
	r.wrong |= wipe[0] ? 16 : 0;
	r.wrong |= ioctl(device, CTM_IOC_INFO, &info) || !info.gpid || info.family == info.gpid ? 32 : 0;
	memcpy(r.host, info.host_name, sizeof(r.host) - 1);
	r.wrong |= nnodes && strcmp(r.host, nodes[call.index % nnodes]) ? 64 : 0;
	r.wrong |= strcmp(info.home_name, name) ? 128 : 0;
	/* The C library passes the thread id that it has stored. */
	r.wrong |= pthread_getcpuclockid(pthread_self(), &clock) ||
		   ~(clock >> 3) != getpid() ? 512 : 0;
	fd = socket(AF_INET, SOCK_DGRAM, 0);		/* its only file on the home node */
	r.wrong |= fd < 0 || close(fd) ? 256 : 0;
	leave_result(&r, sizeof(r));
	_exit(call.index & 63);
}

/* Does the parent or another child of this fork have the pid of child @i? */
static bool is_repeated(pid_t pid, uint32_t i)
{
	static pid_t pids[CTM_FORK_MAX];
	static uint64_t gpids[CTM_FORK_MAX];

	pids[i] = pid;
	gpids[i] = child[i].gpid;
	for (uint32_t k = 0; k < call.count; k++)
		if (k != i && gpids[k] == child[k].gpid && pids[k] == pid)
			return true;
	return pid == getpid();
}

static void check_child(const struct ctm_wait *w, uint32_t count, char *seen)
{
	struct result r;
	uint32_t i;

	memcpy(&r, w->result, sizeof(r));
	for (i = 0; i < count && child[i].gpid != w->gpid; i++)
		;
	if (i == count || seen[i]++) {
		fail("child %llx: unknown, or seen before", (unsigned long long)w->gpid);
		return;
	}
	if (w->end != CTM_END_EXIT || WEXITSTATUS(w->status) != (i & 63) ||
	    w->result_len != sizeof(r) || r.index != i || r.wrong || is_repeated(r.pid, i) ||
	    strcmp(r.host, w->host_name))
		fail("child %u: end %u, status %x, result of %u bytes: index %u wrong %x pid %d host %s (%s)",
		     i, w->end, w->status, w->result_len, r.index, r.wrong, r.pid, r.host, w->host_name);
}

static void each(uint32_t count)
{
	struct itimerval it = { .it_value.tv_sec = 1000 };
	char *seen = calloc(1, count);
	struct ctm_wait w;
	sigset_t usr1;
	uint64_t begin;
	uint32_t i;
	int n;

	make_pattern();
	dont = mmap(NULL, 8192, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	wipe = mmap(NULL, 8192, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	MUST(seen && dont != MAP_FAILED && wipe != MAP_FAILED);
	dont[0] = wipe[0] = 'x';
	MUST(!madvise(dont, 8192, MADV_DONTFORK) && !madvise(wipe, 8192, MADV_WIPEONFORK));
	signal(SIGALRM, alarmed);
	setitimer(ITIMER_REAL, &it, NULL);
	sigemptyset(&usr1);
	sigaddset(&usr1, SIGUSR1);
	sigprocmask(SIG_BLOCK, &usr1, NULL);
	raise(SIGUSR1);
	VERIFY(wait_child(0, 0, &w) == -ECHILD);
	begin = clock_ns(CLOCK_MONOTONIC);
	n = dist_fork(count);
	if (!n)
		child_checks();
	printf("fork: %d in %llu ms\n", n, (unsigned long long)((clock_ns(CLOCK_MONOTONIC) - begin) / MS));
	if (n != (int)count)
		fail("made %d: %s", n, call.reason);
	VERIFY(call.made == count && call.index == 0xffff);
	for (i = 0; i < count; i++)
		if (child[i].error || !child[i].gpid)
			fail("child %u: error %u", i, child[i].error);
	/* Wait for one child by GPID, and for the others in any order. */
	if (n > 0 && !wait_child(child[count / 2].gpid, 0, &w))
		check_child(&w, count, seen);
	for (i = 1; (int)i < n; i++) {
		int err = wait_child(0, 0, &w);

		if (err) {
			fail("wait: %s", strerror(-err));
			break;
		}
		check_child(&w, count, seen);
	}
	VERIFY(wait_child(0, 0, &w) == -ECHILD);
	VERIFY(wait_child(child[0].gpid, CTM_WAIT_NOHANG, &w) == -ECHILD);
	VERIFY(!pattern_errors() && wipe[0] == 'x' && dont[0] == 'x');
	printf("waited after %llu ms\n", (unsigned long long)((clock_ns(CLOCK_MONOTONIC) - begin) / MS));
	free(seen);
}

/* ---- crash ---- */

static void crash(uint32_t count)
{
	uint32_t i, made = 0, lost = 0;
	struct ctm_wait w;
	int n, err;

	make_pattern();
	n = dist_fork(count);
	if (!n)
		_exit(pattern_errors() ? 1 : 0);
	for (i = 0; i < count; i++) {
		if (!child[i].gpid == !child[i].error)
			fail("child %u: gpid %llx, error %u", i, (unsigned long long)child[i].gpid,
			     child[i].error);
		made += !!child[i].gpid;
	}
	VERIFY(n < 0 ? !made : n == (int)made);
	printf("made %u of %u: %s\n", made, count, call.reason);
	for (i = 0; i < made; i++) {
		err = wait_child(0, 0, &w);
		if (err)
			fail("wait: %s", strerror(-err));
		else if (w.end == CTM_END_HOST_LOST)
			lost++;
		else if (w.end != CTM_END_EXIT || w.status)
			fail("child %llx: end %u status %x", (unsigned long long)w.gpid, w.end, w.status);
	}
	VERIFY(wait_child(0, 0, &w) == -ECHILD);
	printf("lost %u\n", lost);
}

static void move_to(const char *node)
{
	struct ctm_migrate m = { .size = sizeof(m) };

	snprintf(m.node, sizeof(m.node), "%s", node);
	if (ioctl(device, CTM_IOC_MIGRATE, &m))
		fail("to %s: %s: %s", node, strerror(errno), m.reason);
}

static void interrupt(int sig)
{
	(void)sig;
}

/* ---- unheard ---- */

static void unheard(uint32_t count)
{
	char *seen = calloc(1, count);
	struct ctm_wait w;
	uint32_t i, k;
	int err;

	make_pattern();
	err = dist_fork(count);
	if (!err)
		_exit(0);
	if (err != (int)count)
		fail("made %d: %s", err, call.reason);
	printf("forked\n");
	fflush(stdout);
	work_idle();
	/* Without a signal, the call would ask again. */
	MUST(!sigaction(SIGALRM, &(struct sigaction){ .sa_handler = interrupt }, NULL));
	ualarm(300000, 300000);
	err = wait_child(0, CTM_WAIT_NOHANG, &w);
	ualarm(0, 0);
	if (!err || err == -ECHILD)
		fail("the first wait: %s", strerror(-err));
	move_to(nodes[0]);
	for (i = 0; i < count; i++) {
		err = wait_child(0, 0, &w);
		for (k = 0; !err && k < count && child[k].gpid != w.gpid; k++)
			;
		if (err || k == count || seen[k]++)
			fail("wait %u: %s, child %u", i, strerror(-err), k);
	}
	VERIFY(wait_child(0, 0, &w) == -ECHILD);
	free(seen);
}

static void outage(void)
{
	struct ctm_wait w;
	int n = dist_fork(1);

	if (!n) {
		work_idle();
		_exit(5);
	}
	MUST(n == 1);
	printf("forked\n");
	fflush(stdout);
	VERIFY(!wait_child(0, 0, &w) && w.gpid == child[0].gpid && w.status == 5 << 8);
}

/* At STOP, one thread forks, and the other asks for a child without blocking. */
static void *look_for_child(void *unused)
{
	struct ctm_wait w;

	VERIFY(wait_child(1, CTM_WAIT_NOHANG, &w) == -ECHILD);
	return unused;
}

static void late(void)
{
	struct ctm_wait w;
	pthread_t thread;
	int n;

	printf("moved\n");
	fflush(stdout);
	work_idle();
	MUST(!pthread_create(&thread, NULL, look_for_child, NULL));
	n = dist_fork(1);
	if (!n)
		_exit(5);
	if (n != 1)
		fail("made %d: %s", n, call.reason);
	MUST(!pthread_join(thread, NULL));
	VERIFY(!wait_child(0, 0, &w) && w.status == 5 << 8);
}

static void excess(uint32_t count)
{
	work_idle();
	VERIFY(dist_fork(count) < 0);
	printf("refused: %s\n", call.reason);
	fflush(stdout);
	for (;;)
		pause();
}

/* ---- collect ---- */

static void collect(uint32_t count)
{
	char *seen = calloc(1, count), go[4096];
	struct ctm_wait w;
	uint32_t i, k;
	int err;

	snprintf(go, sizeof(go), "%s.fork", work_stop);
	while (access(go, F_OK))
		pause_ms(100);
	err = dist_fork(count);
	if (!err)
		_exit(5);
	if (err != (int)count)
		fail("made %d: %s", err, call.reason);
	for (i = 0; i < count; i++) {
		err = wait_child(0, 0, &w);
		for (k = 0; !err && k < count && child[k].gpid != w.gpid; k++)
			;
		if (err || k == count || seen[k]++ || w.status != 5 << 8)
			fail("wait %u: %s, child %u, status %x", i, strerror(-err), k, w.status);
		if (!i) {
			printf("forked\n");
			fflush(stdout);
			work_idle();
		}
	}
	VERIFY(wait_child(0, 0, &w) == -ECHILD);
	free(seen);
}

/* ---- time ---- */

static void timed(uint32_t count)
{
	uint64_t begin = clock_ns(CLOCK_MONOTONIC), forked;
	struct ctm_wait w;
	uint32_t i, bad = 0;
	int n = dist_fork(count);

	if (!n)
		_exit(0);
	forked = clock_ns(CLOCK_MONOTONIC);
	if (n != (int)count)
		fail("made %d: %s", n, call.reason);
	for (i = 0; (int)i < n; i++)
		if (wait_child(0, 0, &w) || w.end != CTM_END_EXIT || w.status)
			bad++;
	VERIFY(!bad);
	printf("children %d fork_ms %llu all_ms %llu\n", n, (unsigned long long)((forked - begin) / MS),
	       (unsigned long long)((clock_ns(CLOCK_MONOTONIC) - begin) / MS));
}

static void spawned(const char *self, uint32_t count)
{
	uint64_t begin = clock_ns(CLOCK_MONOTONIC);
	char *const argv[] = { (char *)"dfork", (char *)"-", (char *)"exit", NULL };
	uint32_t i, bad = 0;
	int status;

	for (i = 0; i < count; i++) {
		pid_t pid = fork();

		MUST(pid >= 0);
		if (!pid) {
			execv(self, argv);
			_exit(1);
		}
	}
	for (i = 0; i < count; i++)
		bad += wait(&status) < 0 || status;
	VERIFY(!bad);
	printf("spawned %u all_ms %llu\n", count,
	       (unsigned long long)((clock_ns(CLOCK_MONOTONIC) - begin) / MS));
}

/* ---- hoard ---- */

static void hoard(uint32_t most)
{
	struct ctm_wait w;
	uint32_t made = 0;
	int n = 0;

	while (made < most && (n = dist_fork(1)) == 1)
		made++;
	if (!n)
		_exit(5);
	VERIFY(n == -EAGAIN && strstr(call.reason, "not waited for"));
	while (made--)
		VERIFY(!wait_child(0, 0, &w) && w.status == 5 << 8);
	VERIFY(wait_child(0, 0, &w) == -ECHILD);
	timed(1);
}

/* ---- threads ---- */

static volatile uint64_t first, second;
static volatile bool over;

static void *spin(void *arg)
{
	(void)arg;
	while (!over) {
		first++;
		second++;
	}
	return NULL;
}

static unsigned int threads_here(void)
{
	char line[64];
	unsigned int n = 0;
	FILE *f = fopen("/proc/self/status", "r");

	while (f && fgets(line, sizeof(line), f))
		sscanf(line, "Threads: %u", &n);
	if (f)
		fclose(f);
	return n;
}

static uint32_t thread_count;

static void *forker(void *arg)
{
	struct ctm_wait w;
	uint32_t i;
	int n;

	(void)arg;
	n = dist_fork(thread_count);
	if (!n) {
		uint64_t a = first, b = second;

		pause_ms(300);
		_exit(a - b > 1 ? 1 : first != a ? 2 : threads_here() != 1 ? 3 : pattern_errors() ? 4 : 0);
	}
	if (n != (int)thread_count)
		fail("made %d: %s", n, call.reason);
	for (i = 0; (int)i < n; i++)
		if (wait_child(0, 0, &w) || w.end != CTM_END_EXIT || w.status)
			fail("child %llx: end %u status %x", (unsigned long long)w.gpid, w.end, w.status);
	return NULL;
}

static void from_threads(uint32_t count)
{
	pthread_t other, caller;
	uint64_t before;

	make_pattern();
	thread_count = count;
	MUST(!pthread_create(&other, NULL, spin, NULL));
	MUST(!pthread_create(&caller, NULL, forker, NULL));
	pthread_join(caller, NULL);
	before = first;
	pause_ms(300);
	VERIFY(first != before);
	over = true;
	pthread_join(other, NULL);
}

/* ---- print ---- */

static void print(uint32_t count, const char *file)
{
	struct ctm_wait w;
	uint32_t i;
	int n;

	printf("parent prints\n");
	n = dist_fork(count);
	if (!n) {
		int fd = file ? open(file, O_WRONLY | O_CREAT | O_APPEND, 0644) : STDOUT_FILENO;

		_exit(dprintf(fd, "child %u prints\n", call.index) > 0 ? 0 : errno);
	}
	if (n != (int)count)
		fail("made %d: %s", n, call.reason);
	for (i = 0; (int)i < n; i++)
		if (wait_child(0, 0, &w) || w.status)
			fail("child %llx: end %u status %x", (unsigned long long)w.gpid, w.end, w.status);
}

/* ---- errors ---- */

/* If the children's GPIDs cannot be written back, no children may be left behind. */
static void unheard_of(void)
{
	struct ctm_wait w;

	memset(&call, 0, sizeof(call));
	call.size = sizeof(call);
	call.count = 2;
	call.children = 4096;
	VERIFY(ioctl(device, CTM_IOC_DIST_FORK, &call) == -1 && errno == EFAULT && !call.made);
	VERIFY(wait_child(0, 0, &w) == -ECHILD);
}

static void errors(void)
{
	struct ctm_wait w;
	int n;

	VERIFY(dist_fork(1000000) == -EINVAL && call.reason[0]);
	VERIFY(dist_fork(0) == -EINVAL);
	unheard_of();
	strcpy(nodes[nnodes++], "no-such-node");
	n = dist_fork(nnodes);
	if (!n)
		_exit(0);
	VERIFY(n == (int)nnodes - 1 && child[nnodes - 1].error == EHOSTUNREACH && !child[nnodes - 1].gpid &&
	       strstr(call.reason, "no-such-node"));
	while (n-- > 0)
		VERIFY(!wait_child(0, 0, &w) && !w.status);
	VERIFY(wait_child(0, 0, &w) == -ECHILD);
	strcpy(nodes[0], "no-such-node");
	nnodes = 1;
	VERIFY(dist_fork(2) == -EHOSTUNREACH && child[1].error == EHOSTUNREACH);
	printf("reason: %s\n", call.reason);
}

/* ---- refuse ---- */

static void hold(const char *what)
{
	int fd[2];

	if (!strcmp(what, "pipe"))
		MUST(!pipe(fd));
	else if (!strcmp(what, "eventfd"))
		MUST(eventfd(0, 0) >= 0);
	else if (!strcmp(what, "timerfd"))
		MUST(timerfd_create(CLOCK_MONOTONIC, 0) >= 0);
	else if (!strcmp(what, "epoll"))
		MUST(epoll_create1(0) >= 0);
	else if (!strcmp(what, "memfd"))
		MUST(memfd_create("x", 0) >= 0);
	else if (!strcmp(what, "socketpair"))
		MUST(!socketpair(AF_UNIX, SOCK_STREAM, 0, fd));
	else if (!strcmp(what, "shared"))
		MUST(mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0) != MAP_FAILED);
	else
		MUST(!strcmp(what, "nothing") || !"a thing that can be held");
}

static void refuse(const char *what)
{
	hold(what);
	VERIFY(dist_fork(1) == -EOPNOTSUPP && call.reason[0] && child[0].error == EOPNOTSUPP);
	printf("reason: %s\n", call.reason);
}

/* ---- other modes ---- */

static void waste(uint32_t count)
{
	for (uint32_t wasted = 0; wasted < 65536; wasted += count)
		if (dist_fork(count) == -EDQUOT && strstr(call.reason, "failed to start"))
			return;
	fail("no limit: %s", call.reason);
}

static void sleepers(uint32_t count, bool wait)
{
	struct ctm_wait w;
	int n = dist_fork(count);

	if (!n)
		for (;;)
			pause();
	if (n != (int)count)
		fail("made %d: %s", n, call.reason);
	printf("forked\n");
	fflush(stdout);
	while (wait && n-- > 0) {
		int err = wait_child(0, 0, &w);

		if (err) {
			fail("wait: %s", strerror(-err));
			break;
		}
		printf("ended %u on %s\n", w.end, w.host_name);
		fflush(stdout);
	}
}

static void bomb(void)
{
	bool parent = true;
	int n;

	while ((n = dist_fork(2)) >= 0)
		parent &= n > 0;
	if (parent) {
		printf("stopped: %s: %s\n", strerror(-n), call.reason);
		fflush(stdout);
	}
	while (!parent)
		pause();
}

static void mixed(uint32_t count)
{
	bool first = dist_fork(count) == (int)count;
	pid_t pid;
	int n;

	while ((pid = fork()) >= 0)
		first &= pid > 0;
	while (!first)
		pause();
	printf("fork: %s\n", strerror(errno));
	n = dist_fork(1);
	if (!n)
		_exit(52);
	printf("stopped: %s: %s\n", strerror(-n), call.reason);
	fflush(stdout);
}

static void nest(uint32_t count)
{
	struct ctm_wait w;
	int level, n;

	for (level = 0; level < 2; level++) {
		n = dist_fork(count);
		if (!n)
			continue;
		if (n != (int)count)
			_exit(50);
		while (n-- > 0)
			if (wait_child(0, 0, &w) || w.status)
				_exit(51);
		if (level)
			_exit(0);
		return;
	}
	_exit(0);
}

int main(int argc, char **argv)
{
	uint32_t count = argc > 3 ? strtoul(argv[3], NULL, 10) : 3;
	const char *mode = argc > 2 ? argv[2] : "";
	int i;

	if (!strcmp(mode, "exit"))
		return 0;
	work_begin(argc, argv);
	for (i = 4; i < argc && nnodes < 60; i++)
		strncpy(nodes[nnodes++], argv[i], CTM_NAME_MAX - 1);
	device = open("/dev/continuum", O_RDWR | O_CLOEXEC);
	MUST(device >= 0);
	work_ready();
	if (!strncmp(mode, "move_", 5)) {
		move_to(nodes[0]);
		memmove(nodes[0], nodes[1], sizeof(nodes) - sizeof(nodes[0]));
		nnodes--;
		mode += 5;
		printf("moved\n");
		fflush(stdout);
	}
	if (!strcmp(mode, "each"))
		each(count);
	else if (!strcmp(mode, "time"))
		timed(count);
	else if (!strcmp(mode, "waste"))
		waste(count);
	else if (!strcmp(mode, "crash"))
		crash(count);
	else if (!strcmp(mode, "unheard"))
		unheard(count);
	else if (!strcmp(mode, "outage"))
		outage();
	else if (!strcmp(mode, "late"))
		late();
	else if (!strcmp(mode, "excess"))
		excess(count);
	else if (!strcmp(mode, "collect"))
		collect(count);
	else if (!strcmp(mode, "hoard"))
		hoard(count);
	else if (!strcmp(mode, "spawn"))
		spawned(argv[0], count);
	else if (!strcmp(mode, "threads"))
		from_threads(count);
	else if (!strcmp(mode, "print"))
		print(count, NULL);
	else if (!strcmp(mode, "store"))
		print(count, "result");
	else if (!strcmp(mode, "errors"))
		errors();
	else if (!strcmp(mode, "refuse"))
		refuse(argv[3]);
	else if (!strcmp(mode, "sleep"))
		sleepers(count, false);
	else if (!strcmp(mode, "lost"))
		sleepers(count, true);
	else if (!strcmp(mode, "bomb"))
		bomb();
	else if (!strcmp(mode, "mixed"))
		mixed(count);
	else if (!strcmp(mode, "nest"))
		nest(count);
	else
		MUST(!"a known mode");
	while (!strcmp(mode, "sleep") && working())
		pause_ms(100);
	return work_end();
}
