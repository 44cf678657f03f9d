// SPDX-License-Identifier: GPL-2.0
/*
 * Workloads for state that a program could tell from a careless copy.
 *
 *   exact STOP MODE[=NUMBER],...
 *
 * See tree.h. The modes "users" and "pty" need root, and "itself" needs the nodes n1 and n2.
 */
#include "tree.h"
#include <arpa/inet.h>
#include <grp.h>
#include <linux/continuum.h>
#include <linux/filter.h>
#include <linux/rtnetlink.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <termios.h>

#define PAGE	4096ul

/* Store the text of a small file, whose path has one number in it. */
static char *text_of(char text[PAGE], const char *format, int nr)
{
	ssize_t n;
	int fd;

	snprintf(text, PAGE, format, nr);
	SURE((fd = open(text, O_RDONLY)) >= 0 && (n = read(fd, text, PAGE - 1)) >= 0);
	close(fd);
	text[n] = 0;
	return text;
}

/* A private mapping of a removed file shows what is written to the file. */
static void mapping(__attribute__((unused)) int number)
{
	char name[] = "/tmp/exact.XXXXXX";
	int fd = mkstemp(name);
	const volatile long *seen;
	long turn = 0;

	SURE(fd >= 0 && !unlink(name) && !ftruncate(fd, PAGE));
	seen = mmap(NULL, PAGE, PROT_READ, MAP_PRIVATE, fd, 0);
	SURE(seen != MAP_FAILED && !*seen);
	mode_ready();
	for (bool more = true; more; pause_ms(50)) {
		more = working();
		turn++;
		SURE(pwrite(fd, &turn, sizeof(turn), 0) == sizeof(turn) && *seen == turn);
	}
}

static void removed(__attribute__((unused)) int number)
{
	char top[] = "/tmp", cwd[PAGE] = "", now[PAGE] = "";
	struct stat above, st;
	int dir, place;

	snprintf(cwd, sizeof(cwd), "exact.%d.%llu", getpid(), clock_ns(CLOCK_REALTIME) / MS);
	SURE(!chdir(top) && !mkdir(cwd, 0700) && !chdir(cwd));
	SURE(!mkdir("a", 0750) && !mkdir("b", 0700));
	SURE((dir = open("a", O_RDONLY)) >= 0 && (place = open("b", O_PATH)) >= 0);
	SURE(!fchmod(dir, 0750) && !rmdir("a") && !rmdir("b"));
	SURE(!unlinkat(open("..", O_PATH), cwd, AT_REMOVEDIR));
	SURE(readlink("/proc/self/cwd", cwd, sizeof(cwd) - 1) > 0);
	mode_idle();
	SURE(readlink("/proc/self/cwd", now, sizeof(now) - 1) > 0 && !strcmp(cwd, now));
	SURE(!getcwd(now, sizeof(now)) && creat("new", 0600) < 0 && errno == ENOENT);
	SURE(!fstat(dir, &st) && st.st_mode == (S_IFDIR | 0750) && !st.st_nlink);
	SURE(mkdirat(place, "new", 0700) && errno == ENOENT && fcntl(place, F_GETFL) & O_PATH);
	SURE(!stat(top, &above) && !fstatat(dir, "../..", &st, 0) && st.st_ino == above.st_ino);
}

static void watch(int epoll, int fd, uint64_t data)
{
	SURE(!epoll_ctl(epoll, EPOLL_CTL_ADD, fd,
			&(struct epoll_event){ EPOLLIN, { .u64 = data } }));
}

static void fires(int epoll, int to, int from, uint64_t data)
{
	struct epoll_event got[4];
	uint64_t one = 1;

	SURE(write(to, &one, 8) == 8 && epoll_wait(epoll, got, 4, 0) == 1 && got->data.u64 == data);
	SURE(read(from, &one, 8) == 8);
}

/* One number is closed, and another has been given to a second watched file of the same inode. */
static void closed(__attribute__((unused)) int number)
{
	int epoll = epoll_create1(0), old = eventfd(0, 0), kept = dup(old), ends[2], reader;

	SURE(!pipe(ends) && (reader = dup(ends[0])) >= 0);
	watch(epoll, old, 1);
	watch(epoll, ends[0], 2);
	SURE(!close(old) && eventfd(0, EFD_CLOEXEC) == old && !close(ends[0]));
	watch(epoll, old, 3);
	mode_idle();
	fires(epoll, kept, kept, 1);
	fires(epoll, ends[1], reader, 2);
	fires(epoll, old, old, 3);
	SURE(fcntl(old, F_GETFD) == FD_CLOEXEC && fcntl(ends[0], F_GETFD) < 0);
}

/* A relative timer stays so, and one that is never read counts all its periods. */
static void timer(__attribute__((unused)) int number)
{
	struct itimerspec every = { { 0, 100 * MS }, { 0, 100 * MS } };
	uint64_t before = clock_ns(CLOCK_MONOTONIC), after, least, ticks;
	int fd = timerfd_create(CLOCK_MONOTONIC, 0);
	char text[PAGE];

	SURE(!timerfd_settime(fd, 0, &every, NULL));
	after = clock_ns(CLOCK_MONOTONIC);
	pause_ms(500);
	mode_idle();
	SURE(strstr(text_of(text, "/proc/self/fdinfo/%d", fd), "settime flags: 00\n"));
	least = (clock_ns(CLOCK_MONOTONIC) - after) / (100 * MS);
	SURE(read(fd, &ticks, 8) == 8 && ticks + 1 >= least);
	SURE(ticks <= (clock_ns(CLOCK_MONOTONIC) - before) / (100 * MS) + 1);
}

static void netlink(__attribute__((unused)) int number)
{
	struct { struct nlmsghdr h; struct ifinfomsg m; } ask = {
		{ sizeof(ask), RTM_GETLINK, NLM_F_REQUEST, 7, 0 }, { .ifi_index = 1 },
	};
	int fd = socket(AF_NETLINK, SOCK_RAW, NETLINK_GENERIC), on = 1, unbound;
	int route = socket(AF_NETLINK, SOCK_RAW, NETLINK_ROUTE);
	struct sockaddr_nl name = { AF_NETLINK, 0, clock_ns(CLOCK_REALTIME) | 1u << 30, 0 }, now;
	struct nlmsghdr answer[256];
	socklen_t len = sizeof(now);

	SURE(!bind(fd, (void *)&name, sizeof(name)));
	SURE((unbound = socket(AF_NETLINK, SOCK_DGRAM, NETLINK_GENERIC)) >= 0);
	SURE(!setsockopt(fd, SOL_NETLINK, NETLINK_EXT_ACK, &on, sizeof(on)));
	mode_idle();
	SURE(!getsockname(fd, (void *)&now, &len) && now.nl_pid == name.nl_pid);
	SURE(!getsockname(unbound, (void *)&now, &len) && !now.nl_pid);
	SURE(!getsockopt(fd, SOL_NETLINK, NETLINK_EXT_ACK, &on, &len) && on);
	SURE(!getsockopt(fd, SOL_NETLINK, NETLINK_CAP_ACK, &on, &len) && !on);
	SURE(!getsockopt(unbound, SOL_SOCKET, SO_PROTOCOL, &on, &len) && on == NETLINK_GENERIC);
	SURE(send(route, &ask, sizeof(ask), 0) > 0 && recv(route, answer, sizeof(answer), 0) > 0);
	SURE(answer->nlmsg_type == RTM_NEWLINK && answer->nlmsg_seq == 7);
}

static int cut_to(int fd, unsigned int bytes)
{
	struct sock_filter cut = BPF_STMT(BPF_RET | BPF_K, bytes);

	return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &(struct sock_fprog){ 1, &cut },
			  sizeof(struct sock_fprog));
}

/* A filter applies to new messages only, and can be attached wherever the job is. */
static void filter(__attribute__((unused)) int number)
{
	struct sockaddr_in at = { AF_INET, 0, { htonl(INADDR_LOOPBACK) }, {} };
	int pair[2], on = 1, udp = socket(AF_INET, SOCK_DGRAM, 0);
	socklen_t len = sizeof(at);
	char text[16];

	SURE(!socketpair(AF_UNIX, SOCK_DGRAM, 0, pair) && write(pair[1], "early", 5) == 5);
	SURE(!cut_to(pair[0], 2));
	SURE(!setsockopt(pair[0], SOL_SOCKET, SO_LOCK_FILTER, &on, sizeof(on)));
	SURE(!bind(udp, (void *)&at, len) && !getsockname(udp, (void *)&at, &len));
	SURE(!connect(udp, (void *)&at, len));
	mode_idle();
	SURE(write(pair[1], "late", 4) == 4 && read(pair[0], text, 16) == 5);
	SURE(read(pair[0], text, 16) == 2 && cut_to(pair[0], 3) && errno == EPERM);
	SURE(!cut_to(udp, 8 + 3) && write(udp, "datagram", 8) == 8 && read(udp, text, 16) == 3);
}

static void locked(__attribute__((unused)) int number)
{
	char name[] = "/tmp/exact.XXXXXX", text[PAGE], holder[32];
	int fd = mkstemp(name);

	SURE(fd >= 0 && !flock(fd, LOCK_EX));
	mode_idle();
	snprintf(holder, sizeof(holder), "WRITE %d ", getpid());
	SURE(strstr(text_of(text, "/proc/self/fdinfo/%d", fd), holder) && !unlink(name));
}

static void pty(__attribute__((unused)) int number)
{
	int master = posix_openpt(O_RDWR | O_NOCTTY);
	struct stat st;

	SURE(master >= 0 && !unlockpt(master));
	SURE(!chown(ptsname(master), 4711, 4712) && !chmod(ptsname(master), 0604));
	mode_idle();
	SURE(!stat(ptsname(master), &st) && st.st_uid == 4711 && st.st_gid == 4712);
	SURE((st.st_mode & 0777) == 0604);
}

/* @n each of files of the home's disk, network sockets, socket pairs and pipes. */
static void many(int n)
{
	int (*fd)[6] = calloc(n, sizeof(*fd));
	struct rlimit limit;
	long i, got;

	SURE(!getrlimit(RLIMIT_NOFILE, &limit));
	limit.rlim_cur = limit.rlim_max;
	SURE(fd && !setrlimit(RLIMIT_NOFILE, &limit));
	for (i = 0; i < n; i++) {
		char name[] = "/tmp/exact.XXXXXX";

		SURE((fd[i][0] = mkstemp(name)) >= 0 && !unlink(name));
		SURE(write(fd[i][0], &i, 8) == 8);
		SURE((fd[i][1] = socket(AF_INET, SOCK_DGRAM, 0)) >= 0);
		SURE(!socketpair(AF_UNIX, SOCK_STREAM, 0, fd[i] + 2));
		SURE(write(fd[i][3], &i, 8) == 8);
		SURE(!pipe(fd[i] + 4) && write(fd[i][5], &i, 8) == 8);
	}
	mode_idle();
	for (i = 0; i < n; i++) {
		SURE(pread(fd[i][0], &got, 8, 0) == 8 && got == i && !close(fd[i][1]));
		SURE(read(fd[i][2], &got, 8) == 8 && got == i);
		SURE(read(fd[i][4], &got, 8) == 8 && got == i);
	}
}

/* ---- a pool of workers ---- */

#define WORKERS	6

/* Worker @w changes one page in 64, and clears another. */
static long word_of(size_t page, int w)
{
	return page % 64 == (size_t)w ? -w : page % 64 == 32u + w ? 0 : (long)page + 1;
}

static long proportional_kib(void)
{
	char text[PAGE];
	char *at = strstr(text_of(text, "/proc/%d/smaps_rollup", getpid()), "Pss_Anon:");

	SURE(at);
	return atol(at + strlen("Pss_Anon:"));
}

static void worker(char *memory, size_t pages, int w, int *done)
{
	size_t i;

	for (i = 0; i < pages; i++)
		if (i % 64 == (size_t)w)
			*(long *)(memory + i * PAGE) = -w;
		else if (!word_of(i, w))
			SURE(!madvise(memory + i * PAGE, PAGE, MADV_DONTNEED));
	if (w == 2)
		SURE(!mprotect(memory, pages / 2 * PAGE, PROT_READ));
	if (w == 3)
		SURE(!munmap(memory + --pages * PAGE, PAGE));
	if (w) {
		gathered();
	} else {
		gather(WORKERS - 1);
		mode_ready();
	}
	work_idle();
	for (i = 0; i < pages; i++)
		SURE(*(long *)(memory + i * PAGE) == word_of(i, w));
	SURE(proportional_kib() < (long)(pages * PAGE / 1024 / 3));
	SURE(w != 3 || msync(memory + pages * PAGE, PAGE, 0));
	SURE(w != 2 || getcwd(memory, PAGE) == NULL);
	__atomic_add_fetch(done, 1, __ATOMIC_SEQ_CST);
	SOON(__atomic_load_n(done, __ATOMIC_SEQ_CST) == WORKERS);
	/* The area is still one mapping, and a write stays private. */
	SURE(w == 2 ||
	     (memory = mremap(memory, pages * PAGE, 2 * pages * PAGE,
			      MREMAP_MAYMOVE)) != MAP_FAILED);
	if (w != 2)
		memset(memory, w, 64 * PAGE);
}

static void pool(int mib)
{
	size_t i, pages = ((size_t)mib << 20) / PAGE;
	char *memory = mmap(NULL, pages * PAGE, PROT_READ | PROT_WRITE,
			    MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	int *done = mmap(NULL, PAGE, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0), w;
	pid_t pid[WORKERS];

	SURE(memory != MAP_FAILED && done != MAP_FAILED);
	for (i = 0; i < pages; i++)
		*(long *)(memory + i * PAGE) = i + 1;
	gather_begin();
	for (w = 1; w < WORKERS; w++)
		if (!(pid[w] = member())) {
			worker(memory, pages, w, done);
			_exit(0);
		}
	worker(memory, pages, 0, done);
	for (w = 1; w < WORKERS; w++)
		SURE(!status_of(pid[w]));
}

/* ---- other credentials ---- */

static void own_credentials(char all[PAGE])
{
	char text[PAGE], *line, *rest;

	text_of(all, "/proc/self/task/%d/loginuid", gettid());
	text_of(text, "/proc/self/task/%d/status", gettid());
	for (line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest))
		if (strstr(line, "id:") == line + 1 || !strncmp(line, "Groups", 6) ||
		    !strncmp(line, "Cap", 3))
			strcat(all, line[0] == 'P' ? "" : line);
	sprintf(all + strlen(all), " %d", prctl(PR_GET_SECUREBITS));
}

/* Become user @arg in this thread only. An odd one keeps root as its saved uid. */
static void *stay_as(void *arg)
{
	char before[PAGE], after[PAGE];
	gid_t id = (long)arg;
	int fd, ends[2];
	struct stat st;

	snprintf(before, sizeof(before), "/proc/self/task/%d/loginuid", gettid());
	SURE((fd = open(before, O_WRONLY)) >= 0 && dprintf(fd, "%u", id) > 0 && !close(fd));
	SURE(!prctl(PR_CAPBSET_DROP, id % 8) && !syscall(SYS_setgroups, 1, &id));
	SURE(!syscall(SYS_setresgid, id, id, id));
	SURE(!syscall(SYS_setresuid, id, id, id % 2 ? 0 : id));
	SURE(!pipe(ends));
	own_credentials(before);
	SURE(write(gathering[1], "", 1) == 1);
	work_idle();
	own_credentials(after);
	if (strcmp(before, after))
		fail("%s, was %s", after, before);
	SURE(!strcmp(before, after) && open("/etc/shadow", O_RDONLY) < 0);
	SURE(!fstat(ends[0], &st) && st.st_uid == id);
	return NULL;
}

static void users(__attribute__((unused)) int number)
{
	char before[PAGE], after[PAGE];
	pthread_t thread;
	pid_t pid[2];

	gather_begin();
	for (long i = 0; i < 2; i++)
		if (!(pid[i] = member())) {
			stay_as((void *)(4710 + i));
			_exit(0);
		}
	SURE(!pthread_create(&thread, NULL, stay_as, (void *)4712));
	own_credentials(before);
	gather(3);
	mode_ready();
	SURE(!pthread_join(thread, NULL) && !status_of(pid[0]) && !status_of(pid[1]));
	own_credentials(after);
	SURE(!strcmp(before, after));
}

/* ---- a thread of a child moves the whole job ---- */

static void *travel(void *arg)
{
	static const char *const nodes[] = { "n2", "n1", "n2" };
	struct ctm_migrate wrong_one = { .size = sizeof(wrong_one), .node = "no-such-node" };
	int fd = open("/dev/continuum", O_RDWR);

	for (int i = 0; i < 3; i++) {
		struct ctm_migrate m = { .size = sizeof(m) };
		struct ctm_info info = { .size = sizeof(info) };

		strcpy(m.node, nodes[i]);
		if (ioctl(fd, CTM_IOC_MIGRATE, &m))
			fail("to %s: %s: %s", nodes[i], strerror(errno), m.reason);
		SURE(!ioctl(fd, CTM_IOC_INFO, &info) && !strcmp(info.host_name, nodes[i]));
	}
	SURE(ioctl(fd, CTM_IOC_MIGRATE, &wrong_one) && wrong_one.reason[0]);
	return arg;
}

static void itself(__attribute__((unused)) int number)
{
	pid_t pid = member();
	pthread_t thread;

	if (!pid) {
		SURE(!pthread_create(&thread, NULL, travel, NULL) && !pthread_join(thread, NULL));
		_exit(0);
	}
	SURE(!status_of(pid));
	mode_idle();
}

/* ---- out-of-band data ---- */

#define URGENT_CASES	32

/* The bits of @how select what happens to the pair. Return the end that has the data. */
static int urgent_pair(int how)
{
	int pair[2], on = 1, rcvbuf = 5000 + how;
	char byte;

	SURE(!socketpair(AF_UNIX, SOCK_STREAM, 0, pair));
	SURE(!setsockopt(pair[0], SOL_SOCKET, SO_RCVBUF, &rcvbuf, sizeof(rcvbuf)));
	SURE(!setsockopt(pair[0], SOL_SOCKET, SO_SNDBUF, &rcvbuf, sizeof(rcvbuf)));
	SURE(send(pair[1], "abc!", 4, MSG_OOB) == 4 && write(pair[1], "de", 2) == 2);
	SURE(read(pair[0], &byte, 1) == 1);
	SURE(!(how & 1) || recv(pair[0], &byte, 1, MSG_OOB) == 1);
	SURE(!(how & 2) || (send(pair[1], "?", 1, MSG_OOB) == 1 && write(pair[1], "f", 1) == 1));
	SURE(!(how & 4) || !setsockopt(pair[0], SOL_SOCKET, SO_OOBINLINE, &on, sizeof(on)));
	SURE(!(how & 8) || (read(pair[0], &byte, 1) == 1 && read(pair[0], &byte, 1) == 1));
	SURE(!(how & 16) || !close(pair[1]));
	return pair[0];
}

static void urgent_story(int fd, char *text)
{
	static const int options[] = { SO_RCVBUF, SO_SNDBUF, SO_OOBINLINE };
	socklen_t len = sizeof(int);
	char got[16] = "";
	int value, n;

	for (int i = 0; i < 3; i++) {
		SURE(!getsockopt(fd, SOL_SOCKET, options[i], &value, &len));
		text += sprintf(text, "%d ", value);
	}
	recv(fd, got, 1, MSG_OOB | MSG_PEEK);
	text += sprintf(text, "(%s)", got);
	do {
		value = sockatmark(fd);
		n = recv(fd, got, sizeof(got), MSG_DONTWAIT);
		text += sprintf(text, " %d:%.*s", value, n > 0 ? n : 0, got);
	} while (n > 0);
}

/* Kernels differ in the details, so compare each pair with a new one. */
static void urgent(__attribute__((unused)) int number)
{
	char got[256], want[256];
	int fd[URGENT_CASES], how;

	for (how = 0; how < URGENT_CASES; how++)
		fd[how] = urgent_pair(how);
	mode_idle();
	for (how = 0; how < URGENT_CASES; how++) {
		urgent_story(fd[how], got);
		urgent_story(urgent_pair(how), want);
		if (strcmp(got, want))
			fail("pair %d: %s, not %s", how, got, want);
	}
	SURE(!work_failures);
}

/* ---- unread input of a terminal ---- */

static void canonical(int slave, bool on)
{
	struct termios t;

	SURE(!tcgetattr(slave, &t));
	t.c_lflag = (t.c_lflag & ~(ICANON | ECHO)) | (on ? ICANON : 0);
	SURE(!tcsetattr(slave, TCSANOW, &t));
}

static bool has_unread(int slave, int bytes)
{
	int n;

	return !ioctl(slave, FIONREAD, &n) && n == bytes;
}

static int typed_pty(void)
{
	static const char keys[] = "a\0b\nc\4\4d\26\ne\nrest";
	int master = posix_openpt(O_RDWR | O_NOCTTY), slave;

	SURE(master >= 0 && !unlockpt(master));
	SURE((slave = open(ptsname(master), O_RDWR | O_NOCTTY | O_NONBLOCK)) >= 0);
	canonical(slave, false);
	SURE(write(master, "x\ny", 3) == 3);
	SOON(has_unread(slave, 3));
	canonical(slave, true);
	SURE(write(master, keys, sizeof(keys) - 1) == sizeof(keys) - 1);
	SOON(has_unread(slave, 12));
	return slave;
}

#define READS(fd, text) ({							\
	char got_[64];								\
	read(fd, got_, sizeof(got_)) == sizeof(text) - 1 && !memcmp(got_, text, sizeof(text) - 1); })

static void typed(__attribute__((unused)) int number)
{
	int lines = typed_pty(), bytes = typed_pty();
	char byte;

	mode_idle();
	SURE(READS(lines, "x\ny") && READS(lines, "a\0b\n") && READS(lines, "c"));
	SURE(READS(lines, "") && READS(lines, "d\ne\n") && read(lines, &byte, 1) < 0);
	canonical(lines, false);
	canonical(bytes, false);
	SURE(READS(lines, "rest") && READS(bytes, "x\nya\0b\nc\0\0d\ne\nrest"));
}

/* An inherited epoll reports the signals of the child that has added a signalfd to it. */
static void inherited(__attribute__((unused)) int number)
{
	int epoll = epoll_create1(0);
	struct epoll_event got;
	sigset_t set;
	pid_t pid;

	gather_begin();
	pid = member();
	if (!pid) {
		SURE(!sigemptyset(&set) && !sigaddset(&set, SIGUSR1));
		SURE(!sigprocmask(SIG_BLOCK, &set, NULL));
		watch(epoll, signalfd(-1, &set, 0), 7);
		gathered();
		work_idle();
		SURE(!epoll_wait(epoll, &got, 1, 0) && !kill(getpid(), SIGUSR1));
		SURE(epoll_wait(epoll, &got, 1, 0) == 1 && got.data.u64 == 7);
		_exit(0);
	}
	gather(1);
	mode_idle();
	SURE(!status_of(pid));
}

/* A parent can change the group of a child only until that calls execve(2). */
static void execed(__attribute__((unused)) int number)
{
	char text[PAGE];
	pid_t pid[2];

	for (int i = 0; i < 2; i++) {
		pid[i] = member();
		if (!pid[i] && i)
			execlp("sleep", "sleep", "1000", NULL);
		if (!pid[i])
			_exit(pause());
	}
	SOON(strstr(text_of(text, "/proc/%d/stat", pid[1]), "(sleep) S"));
	mode_idle();
	SURE(!setpgid(pid[0], 0) && setpgid(pid[1], 0) && errno == EACCES);
	for (int i = 0; i < 2; i++)
		SURE(!kill(pid[i], SIGKILL) && status_of(pid[i]));
}

/* The time of the boot agrees with the job's clocks. */
static void booted(__attribute__((unused)) int number)
{
	long long btime = 0, want;
	char line[PAGE];
	FILE *f;

	mode_idle();
	SURE((f = fopen("/proc/stat", "r")));
	while (fgets(line, sizeof(line), f))
		sscanf(line, "btime %lld", &btime);
	want = (clock_ns(CLOCK_REALTIME) - clock_ns(CLOCK_BOOTTIME)) / SEC;
	SURE(llabs(btime - want) <= 2);
}

static const struct mode modes[] = {
	{ "mapping", mapping }, { "removed", removed }, { "closed", closed }, { "timer", timer },
	{ "netlink", netlink }, { "filter", filter }, { "pty", pty }, { "many", many },
	{ "pool", pool }, { "users", users }, { "itself", itself }, { "locked", locked },
	{ "urgent", urgent }, { "typed", typed }, { "inherited", inherited },
	{ "execed", execed }, { "booted", booted }, {}
};

int main(int argc, char **argv)
{
	return modes_main(modes, argc, argv);
}
