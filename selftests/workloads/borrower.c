// SPDX-License-Identifier: GPL-2.0
/*
 * Programs that try to gain something from the calls that their home node makes for them, or to
 * hold up others with them.
 *
 *   borrower STOP MODE ARGUMENT
 *
 * The modes follow the protocol of workload.h. Most wait for the file STOP.go, which the test
 * creates once they run on a remote host.
 */
#include "step.h"
#include <arpa/inet.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#define NOBODY	65534

static void finish(void)
{
	report("done");
	work_idle();
}

static struct sockaddr_in loopback(int port)
{
	return (struct sockaddr_in){ AF_INET, htons(port), { htonl(INADDR_LOOPBACK) }, { 0 } };
}

/* Returns the port of a new listener. */
static int listen_somewhere(void)
{
	struct sockaddr_in a = loopback(0);
	socklen_t len = sizeof(a);
	int s = socket(AF_INET, SOCK_STREAM, 0);

	MUST(s >= 0 && !bind(s, (void *)&a, len) && !listen(s, 8));
	MUST(!getsockname(s, (void *)&a, &len));
	return ntohs(a.sin_port);
}

static bool reaches(int port)
{
	struct sockaddr_in a = loopback(port);
	int s = socket(AF_INET, SOCK_STREAM, 0);

	MUST(s >= 0);
	return !connect(s, (void *)&a, sizeof(a));
}

static bool child_succeeds(pid_t pid)
{
	int status;

	return pid > 0 && waitpid(pid, &status, 0) == pid && !status;
}

/* A sandbox without a network does not reach a listener at home. */
static void sandbox(char **args)
{
	int port = listen_somewhere();
	pid_t pid;

	(void)args;
	work_ready();
	await_step("go");
	VERIFY(reaches(port));
	pid = fork();
	if (!pid) {
		MUST(!unshare(CLONE_NEWUSER | CLONE_NEWNET));
		_exit(reaches(port));
	}
	VERIFY(child_succeeds(pid));
	finish();
}

/* args[0], a set-user-ID copy of this program, gets no socket from the user's deputy. */
static void run_setuid(char **args)
{
	char port[16];
	pid_t pid;

	snprintf(port, sizeof(port), "%d", listen_somewhere());
	work_ready();
	await_step("go");
	pid = fork();
	if (!pid)
		_exit(execl(args[0], args[0], work_stop, "privileged", port, NULL));
	VERIFY(child_succeeds(pid));
	finish();
}

static void privileged(char **args)
{
	MUST(!geteuid());
	VERIFY(!reaches(atoi(args[0])));
	MUST(!seteuid(getuid()));
	VERIFY(!reaches(atoi(args[0])));
	exit(work_failures != 0);
}

static void become(char **args)
{
	MUST(!execl(args[0], args[0], work_stop, "idle-as-root", "-", NULL));
}

static void idle_as_root(char **args)
{
	(void)args;
	MUST(!geteuid());
	work_ready();
	work_idle();
}

/* Like a command under sudo, the user cannot signal this one. It stops once. */
static void stop_as_root(char **args)
{
	(void)args;
	MUST(!setresuid(0, 0, 0));
	work_ready();
	raise(SIGSTOP);
	finish();
}

static int bind_error(int port)
{
	struct sockaddr_in a = loopback(port);
	int s = socket(AF_INET, SOCK_STREAM, 0), err;

	MUST(s >= 0);
	err = bind(s, (void *)&a, sizeof(a)) ? errno : 0;
	close(s);
	return err;
}

static struct stat stat_of(int fd)
{
	struct stat st;

	MUST(!fstat(fd, &st));
	return st;
}

/* Root's program becomes another user, while its deputy remains root. */
static void drop_root(char **args)
{
	int fd = open(args[0], O_RDWR | O_CREAT, 0600), port = listen_somewhere();
	const gid_t extra = 4242;
	struct stat before;

	MUST(fd >= 0 && !fchown(fd, NOBODY, NOBODY) && !fchmod(fd, 04755));
	work_ready();
	await_step("go");
	VERIFY(bind_error(388) == 0);
	VERIFY(write(fd, "x", 1) == 1 && stat_of(fd).st_mode & S_ISUID);
	MUST(!setgroups(1, &extra) && !setgid(NOBODY) && !setuid(NOBODY));
	VERIFY(bind_error(389) == EACCES);
	VERIFY(reaches(port));
	VERIFY(write(fd, "x", 1) == 1 && !(stat_of(fd).st_mode & S_ISUID));
	before = stat_of(fd);
	pause_ms(1100);
	VERIFY(!fchmod(fd, 04755) && stat_of(fd).st_ctime > before.st_ctime);
	VERIFY(!ftruncate(fd, 0) && !(stat_of(fd).st_mode & S_ISUID));
	VERIFY(!fchown(fd, -1, extra) && stat_of(fd).st_gid == extra);
	VERIFY(fchown(fd, 0, -1) && errno == EPERM);
	VERIFY(!futimens(fd, NULL));
	finish();
}

static char *map_page(const char *path, int prot)
{
	int fd = open(path, O_RDWR | O_CREAT, 0644);

	MUST(fd >= 0 && !ftruncate(fd, 4096));
	return mmap(NULL, 4096, prot, MAP_SHARED, fd, 0);
}

/* Changes the bytes on both sides of those that the test writes at home meanwhile. */
static void neighbours(char **args)
{
	volatile char *m = map_page(args[0], PROT_READ | PROT_WRITE);

	MUST(m != MAP_FAILED);
	memcpy((char *)m, "........", 8);
	work_ready();
	await_step("go");
	m[0] = 'a';
	MUST(!msync((void *)m, 4096, MS_SYNC));
	report("cached");
	await_step("written");
	m[1] = 'b';
	m[6] = 'c';
	MUST(!msync((void *)m, 4096, MS_SYNC));
	m[0] = '.';
	m[7] = 'd';
	finish();
}

/* A shared mapping becomes writable only afterwards. It may be refused. */
static void late_write(char **args)
{
	char *m;

	work_ready();
	await_step("go");
	m = map_page(args[0], PROT_READ);
	if (m != MAP_FAILED && !mprotect(m, 4096, PROT_READ | PROT_WRITE))
		*m = 'x';
	finish();
}

/* Keeps a mapped page dirty until it is killed, so that it always needs its deputy. */
static void scribble(char **args)
{
	volatile char *m = map_page(args[0], PROT_READ | PROT_WRITE);

	MUST(m != MAP_FAILED);
	work_ready();
	for (int i = 0; i < 600; i++) {
		m[0]++;
		pause_ms(2000);
	}
}

/* Only has a file open. */
static void hold(char **args)
{
	MUST(open(args[0], O_RDWR | O_CREAT, 0644) >= 0);
	work_ready();
	work_idle();
}

static char *map_existing(const char *path, int prot, int flags)
{
	int fd = open(path, O_RDWR);
	char *m = mmap(NULL, 4096, prot, flags, fd, 0);

	MUST(m != MAP_FAILED && !close(fd));
	return m;
}

/* A read through /proc/self/mem keeps mmap_lock during the page fault. */
static void *read_under_lock(void *page)
{
	char byte;

	pread(open("/proc/self/mem", O_RDONLY), &byte, 1, (off_t)page);
	return NULL;
}

/* The page of args[0] never comes. The waiting writer of mmap_lock then blocks all readers. */
static void jam_memory_map(char **args)
{
	char *m = map_existing(args[0], PROT_READ, MAP_PRIVATE);
	pthread_t thread;

	MUST(!pthread_create(&thread, NULL, read_under_lock, m));
	work_ready();
	await_step("go");
	munmap(m, 4096);
	finish();
}

static void *write_to_pipe(void *page)
{
	int ends[2];

	MUST(!pipe(ends));
	write(ends[1], page, 1);
	return NULL;
}

/* The page of args[0] never comes, and the writer has the pipe's mutex meanwhile. */
static void jam_pipe(char **args)
{
	pthread_t thread;

	MUST(!pthread_create(&thread, NULL, write_to_pipe,
			     map_existing(args[0], PROT_READ, MAP_PRIVATE)));
	work_ready();
	work_idle();
}

/* Returns an untouched page of @path, once SIGUSR1 says that its server is stopped. */
static char *await_stalled_page(const char *path)
{
	sigset_t usr1;
	char *page;

	sigemptyset(&usr1);
	sigaddset(&usr1, SIGUSR1);
	sigprocmask(SIG_BLOCK, &usr1, NULL);
	work_ready();
	await_step("go");
	MUST(!mlockall(MCL_CURRENT));		/* the program's own pages must not stall */
	page = map_existing(path, PROT_READ | PROT_WRITE, MAP_PRIVATE);
	report("mapped");
	sigwaitinfo(&usr1, NULL);
	return page;
}

/* Holds the lock of the host's /sys/fs/cgroup. A waiting writer then keeps out all readers. */
static void jam_directory(char **args)
{
	char *page = await_stalled_page(args[0]);
	int directory = open("/sys/fs/cgroup", O_RDONLY);

	if (fork())
		syscall(SYS_getdents64, directory, page, 4096);
	for (;; pause_ms(50))
		mkdirat(directory, "writer", 0);
}

/* Holds the mutex of an epoll. A child that nests it then waits with the mutex of all epolls. */
static void jam_epolls(char **args)
{
	char *page = await_stalled_page(args[0]);
	int inner = epoll_create(1), outer = epoll_create(1);
	struct epoll_event event = { .events = EPOLLIN };

	MUST(!epoll_ctl(inner, EPOLL_CTL_ADD, eventfd(1, 0), &event));
	if (fork())
		epoll_wait(inner, (void *)page, 1, 0);
	for (;; pause_ms(50)) {
		epoll_ctl(outer, EPOLL_CTL_ADD, inner, &event);
		epoll_ctl(outer, EPOLL_CTL_DEL, inner, NULL);
	}
}

/* Looks as if it ran a signal handler, on a stack that is the untouched page of args[0]. */
static void stack_in_file(char **args)
{
	char *m = map_existing(args[0], PROT_READ | PROT_WRITE, MAP_PRIVATE);

	MUST(!sigaction(SIGUSR1, &(struct sigaction){ .sa_handler = _exit, .sa_flags = SA_NODEFER },
			NULL));
	work_ready();
	__asm__ volatile("mov %0, %%rsp; 1: mov %1, %%eax; syscall; jmp 1b"
			 : : "r"(m + 2048), "i"(SYS_pause));
}

/* Descriptor 0 is a regular file at home. */
static void poll_input(char **args)
{
	(void)args;
	work_ready();
	await_step("go");
	VERIFY(poll(&(struct pollfd){ .events = POLLIN }, 1, 0) == 1);
	finish();
}

static void map_shared(char **args)
{
	map_existing(args[0], PROT_READ | PROT_WRITE, MAP_SHARED);
	work_ready();
	work_idle();
}

static volatile sig_atomic_t too_large;

static void count_too_large(int sig)
{
	(void)sig;
	too_large++;
}

static void set_size_limit(rlim_t bytes)
{
	MUST(!setrlimit(RLIMIT_FSIZE, &(struct rlimit){ bytes, RLIM_INFINITY }));
}

/* Descriptor 0 is an empty file at home. The caller's soft limit of file size is 8 KiB. */
static void change_size_limit(char **args)
{
	static const char data[20000];

	(void)args;
	signal(SIGXFSZ, count_too_large);
	work_ready();
	await_step("go");
	set_size_limit(1000);
	VERIFY(write(0, data, sizeof(data)) == 1000 && !too_large);
	VERIFY(write(0, data, 1) < 0 && errno == EFBIG && too_large == 1);
	VERIFY(ftruncate(0, 1001) && errno == EFBIG && too_large == 2);
	VERIFY(fallocate(0, 0, 0, 1001) && errno == EFBIG && too_large == 3);
	MUST(!fcntl(0, F_SETFL, O_APPEND) && !lseek(0, 0, SEEK_SET));
	VERIFY(write(0, data, 1) < 0 && errno == EFBIG);
	set_size_limit(RLIM_INFINITY);
	VERIFY(write(0, data, sizeof(data)) == sizeof(data) && stat_of(0).st_size == 21000);
	finish();
}

/* Writes numbered lines to descriptor 0, a file at home, and reads them back at the end. */
static void write_lines(char **args)
{
	unsigned int n = 0, got;
	char line[16];
	FILE *f;

	(void)args;
	work_ready();
	for (; working(); pause_ms(20))
		MUST(write(0, line, sprintf(line, "%u\n", n++)) > 0);
	f = fdopen(0, "r");
	MUST(f && !fseek(f, 0, SEEK_SET));
	for (unsigned int i = 0; i < n; i++)
		VERIFY(fscanf(f, "%u", &got) == 1 && got == i);
	VERIFY(fscanf(f, "%u", &got) == EOF);
}

static const struct {
	const char *name;
	void (*run)(char **args);
} modes[] = {
	{ "sandbox", sandbox },
	{ "run-setuid", run_setuid },
	{ "privileged", privileged },
	{ "become", become },
	{ "idle-as-root", idle_as_root },
	{ "stop-as-root", stop_as_root },
	{ "drop-root", drop_root },
	{ "neighbours", neighbours },
	{ "late-write", late_write },
	{ "scribble", scribble },
	{ "hold", hold },
	{ "jam-memory-map", jam_memory_map },
	{ "jam-pipe", jam_pipe },
	{ "jam-directory", jam_directory },
	{ "jam-epolls", jam_epolls },
	{ "stack-in-file", stack_in_file },
	{ "poll-input", poll_input },
	{ "map-shared", map_shared },
	{ "change-size-limit", change_size_limit },
	{ "write-lines", write_lines },
};

int main(int argc, char **argv)
{
	work_begin(argc, argv);
	for (size_t i = 0; i < sizeof(modes) / sizeof(*modes); i++) {
		if (argc == 4 && !strcmp(argv[2], modes[i].name)) {
			modes[i].run(argv + 3);
			return work_end();
		}
	}
	fprintf(stderr, "usage: %s STOP MODE ARGUMENT\n", argv[0]);
	return 2;
}
