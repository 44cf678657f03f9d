// SPDX-License-Identifier: GPL-2.0
/*
 * Workload with descriptors that are internal to the process.
 *
 * It holds a pipe with data, an eventfd, a timerfd, a signalfd, epoll instances over them
 * (including fired EPOLLONESHOT entries), sealed and mapped memfds, and socket pairs with queued
 * bytes and messages. It checks their flags, sizes and descriptor numbers. One thread polls files
 * that no other process has.
 */
#include "workload.h"
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/timerfd.h>

#define KEPT	3000		/* bytes that stay in the pipe */

#ifndef MFD_NOEXEC_SEAL
#define MFD_NOEXEC_SEAL	8u
#endif

static int pipe_r, pipe_w, dead_r, event, semaphore, timer, sigfd, epoll, memory, pair[2];
static int again, lone;			/* second opens of memfds; @lone has no first */
static int packets[2], quiet[2], half[2], quiet_event;
static int once, told, untold;		/* epoll, one-shot entries; @told is still ready */
static int plain, sealed;		/* memfds: no-exec (-1 on old kernels), write-sealed */
static const char *sealed_text;
static char *before_seal, *after_seal;
static uint64_t put, got;
static uint64_t *shared;

/* Numbers pass through the pipe with a lag of KEPT bytes. */
static void through_pipe(void)
{
	uint64_t n;

	VERIFY(write(pipe_w, &put, sizeof(put)) == sizeof(put));
	put++;
	if (put * sizeof(put) <= KEPT)
		return;
	VERIFY(read(pipe_r, &n, sizeof(n)) == sizeof(n));
	if (n != got)
		fail("the pipe gave %llu, not %llu", (unsigned long long)n,
		     (unsigned long long)got);
	got++;
}

static void through_pair(void)
{
	static uint64_t sent, received;
	uint64_t n;

	sent++;
	VERIFY(write(pair[sent % 2], &sent, sizeof(sent)) == sizeof(sent));
	VERIFY(read(pair[!(sent % 2)], &n, sizeof(n)) == sizeof(n));
	VERIFY(n == ++received);
}

/* Send packets of varying length in both directions, and always leave some queued. */
static void through_packets(void)
{
	static uint64_t sent, received;
	uint8_t bytes[512];
	uint64_t len;

	do {
		memset(bytes, sent, sizeof(bytes));
		VERIFY(write(packets[sent % 2], bytes, sent % 509 + 1) == (ssize_t)(sent % 509 + 1));
	} while (++sent < 8);
	len = received % 509 + 1;
	VERIFY(read(packets[!(received % 2)], bytes, sizeof(bytes)) == (ssize_t)len);
	VERIFY(bytes[0] == (uint8_t)received && bytes[len - 1] == (uint8_t)received);
	received++;
}

/* poll() holds references to the files, which look like references from another process. */
static void *poller(void *arg)
{
	struct pollfd p[3] = {
		{ .fd = quiet[0], .events = POLLIN }, { .fd = quiet_event, .events = POLLIN },
		{ .fd = quiet[0], .events = POLLIN },
	};

	VERIFY(poll(p, 3, -1) == 1 && p[1].revents == POLLIN);
	return arg;
}

static void through_epoll(void)
{
	struct epoll_event ev[8];
	uint64_t one = 1, n;
	int i, found = 0;

	VERIFY(write(event, &one, sizeof(one)) == sizeof(one));
	for (i = epoll_wait(epoll, ev, 8, 1000); i-- > 0;)
		if (ev[i].data.u64 == 0x1122334455667788ull)
			found = 1;
		else
			/* The pipe that is never empty, or EOF on the pipe without a writer. */
			VERIFY(ev[i].data.u64 == 99 || ev[i].data.u64 == 98);
	VERIFY(found);
	VERIFY(read(event, &n, sizeof(n)) == sizeof(n) && n == 1);
}

static void through_memory(void)
{
	uint64_t n = 0;

	shared[5]++;
	VERIFY(pread(memory, &n, sizeof(n), 5 * sizeof(n)) == sizeof(n) && n == shared[5]);
}

/* A stream socket that is filled with writes of all sizes and then half read. */
static int full[2];
static uint32_t in_full, out_of_full;

static uint8_t full_byte(uint32_t at)
{
	return at * 2654435761u >> 24;
}

static void fill(void)
{
	static uint8_t bytes[150000];
	size_t len = 1, i;
	ssize_t n;

	for (;; len = len * 3 % 149993 + 1) {
		for (i = 0; i < len; i++)
			bytes[i] = full_byte(in_full + i);
		n = write(full[0], bytes, len);
		if (n < 0)
			break;
		in_full += n;
	}
	MUST(errno == EAGAIN && in_full > 50000);
	out_of_full = read(full[1], bytes, 777);
}

static void check_full(void)
{
	static uint8_t bytes[10000];
	ssize_t n, i;

	while ((n = read(full[1], bytes, sizeof(bytes))) > 0)
		for (i = 0; i < n; i++, out_of_full++)
			if (bytes[i] != full_byte(out_of_full)) {
				fail("byte %u of the full socket is wrong", out_of_full);
				return;
			}
	VERIFY(n == -1 && errno == EAGAIN && out_of_full == in_full);
}

static void add_once(int fd)
{
	struct epoll_event ev = { .events = EPOLLIN | EPOLLONESHOT, .data.fd = fd };

	MUST(fd >= 0 && !epoll_ctl(once, EPOLL_CTL_ADD, fd, &ev));
	MUST(epoll_wait(once, &ev, 1, 0) == 1 && ev.data.fd == fd);
}

static void prepare_once(void)
{
	uint64_t n;

	once = epoll_create1(EPOLL_CLOEXEC);
	told = eventfd(1, 0);
	untold = eventfd(1, 0);
	add_once(told);
	add_once(untold);
	MUST(read(untold, &n, sizeof(n)) == sizeof(n));
}

static void check_once(void)
{
	struct epoll_event ev = { .events = EPOLLIN | EPOLLONESHOT, .data.fd = told };
	uint64_t n = 1;

	VERIFY(epoll_wait(once, &ev, 1, 0) == 0);
	VERIFY(write(untold, &n, sizeof(n)) == sizeof(n) && epoll_wait(once, &ev, 1, 0) == 0);
	VERIFY(!epoll_ctl(once, EPOLL_CTL_MOD, told, &ev));
	VERIFY(epoll_wait(once, &ev, 1, 0) == 1 && ev.data.fd == told && ev.events == EPOLLIN);
}

static void prepare_sealed(void)
{
	char name[64];
	int fd;

	plain = memfd_create("no program", MFD_NOEXEC_SEAL | MFD_ALLOW_SEALING);
	MUST(plain < 0 || write(plain, "plain", 5) == 5);
	sealed = memfd_create("sealed", MFD_ALLOW_SEALING);
	MUST(write(sealed, "sealed", 7) == 7 && !fcntl(sealed, F_ADD_SEALS, F_SEAL_WRITE));
	snprintf(name, sizeof(name), "/proc/self/fd/%d", sealed);
	fd = open(name, O_RDONLY);
	sealed_text = mmap(NULL, 4096, PROT_READ, MAP_SHARED, fd, 0);
	MUST(sealed_text != MAP_FAILED && !close(fd));
	fd = memfd_create("one writer", MFD_ALLOW_SEALING);
	MUST(!ftruncate(fd, 4096));
	before_seal = mmap(NULL, 4096, PROT_READ, MAP_SHARED, fd, 0);
	MUST(before_seal != MAP_FAILED && !fcntl(fd, F_ADD_SEALS, F_SEAL_FUTURE_WRITE));
	after_seal = mmap(NULL, 4096, PROT_READ, MAP_SHARED, fd, 0);
	MUST(after_seal != MAP_FAILED && !close(fd));
}

static void check_sealed(void)
{
	VERIFY(!strcmp(sealed_text, "sealed") && fcntl(sealed, F_GET_SEALS) == F_SEAL_WRITE);
	VERIFY(write(sealed, "x", 1) == -1 && errno == EPERM);
	VERIFY(mprotect(after_seal, 4096, PROT_READ | PROT_WRITE) == -1 && errno == EACCES);
	VERIFY(!mprotect(before_seal, 4096, PROT_READ | PROT_WRITE));
	before_seal[0]++;
	VERIFY(after_seal[0] == before_seal[0]);
	if (plain < 0)
		return;
	VERIFY(write(plain, "more", 4) == 4 && !ftruncate(plain, 100) && fchmod(plain, 0700) == -1);
}

static void prepare(void)
{
	const struct timeval patience = { .tv_sec = 1, .tv_usec = 500000 };
	int sndbuf = 40000;
	struct itimerspec far = { { 0, 0 }, { 4000, 0 } };
	struct epoll_event ev = { .events = EPOLLIN, .data.u64 = 0x1122334455667788ull };
	char name[64];
	sigset_t set;
	int p[2];

	MUST(!pipe2(p, O_CLOEXEC | O_NONBLOCK));
	pipe_r = dup2(p[0], 100);		/* leave gaps in the descriptor table */
	pipe_w = p[1];
	close(p[0]);
	MUST(fcntl(pipe_w, F_SETPIPE_SZ, 16384) == 16384);
	MUST(!pipe(p));				/* data but no writer */
	MUST(write(p[1], "left behind", 11) == 11);
	close(p[1]);
	dead_r = p[0];
	event = eventfd(0, EFD_NONBLOCK);
	semaphore = eventfd(5, EFD_SEMAPHORE);
	timer = timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK);
	timerfd_settime(timer, 0, &far, NULL);
	sigemptyset(&set);
	sigaddset(&set, SIGUSR2);
	sigprocmask(SIG_BLOCK, &set, NULL);
	sigfd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
	memory = memfd_create("kept in memory", MFD_ALLOW_SEALING);
	MUST(!ftruncate(memory, 65536));
	shared = mmap(NULL, 65536, PROT_READ | PROT_WRITE, MAP_SHARED, memory, 0);
	MUST(shared != MAP_FAILED);
	memset(shared, 0x5a, 65536);
	shared[5] = 0;
	MUST(!fcntl(memory, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW));
	snprintf(name, sizeof(name), "/proc/self/fd/%d", memory);
	again = open(name, O_RDONLY | O_CLOEXEC);
	MUST(again >= 0 && lseek(again, 4096, SEEK_SET) == 4096);
	/* Of this memfd, only the second open file description remains. */
	lone = memfd_create("read only", 0);
	MUST(write(lone, "reread", 6) == 6);
	snprintf(name, sizeof(name), "/proc/self/fd/%d", lone);
	MUST(dup2(open(name, O_RDONLY), lone) == lone);
	MUST(!socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair));
	MUST(!socketpair(AF_UNIX, SOCK_SEQPACKET, 0, packets));
	MUST(!setsockopt(packets[1], SOL_SOCKET, SO_SNDBUF, &sndbuf, sizeof(sndbuf)));
	MUST(!socketpair(AF_UNIX, SOCK_STREAM, 0, full));
	MUST(!fcntl(full[0], F_SETFL, O_NONBLOCK) && !fcntl(full[1], F_SETFL, O_NONBLOCK));
	fill();
	MUST(!socketpair(AF_UNIX, SOCK_DGRAM, 0, quiet));
	MUST(!socketpair(AF_UNIX, SOCK_STREAM, 0, half));
	MUST(write(half[0], "tail", 4) == 4 && !shutdown(half[0], SHUT_WR));
	MUST(!setsockopt(half[1], SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)));
	MUST(!setsockopt(half[0], SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience)));
	quiet_event = eventfd(0, 0);
	epoll = epoll_create1(EPOLL_CLOEXEC);
	MUST(event >= 0 && semaphore >= 0 && timer >= 0 && sigfd >= 0 && epoll >= 0);
	MUST(!epoll_ctl(epoll, EPOLL_CTL_ADD, event, &ev));
	ev.data.u64 = 99;
	MUST(!epoll_ctl(epoll, EPOLL_CTL_ADD, pipe_r, &ev));
	ev.data.u64 = 98;
	ev.events = 0;
	MUST(!epoll_ctl(epoll, EPOLL_CTL_ADD, dead_r, &ev));
	prepare_once();
	prepare_sealed();
}

/* Two opens of one memfd have separate offsets and access modes, but the same contents. */
static void check_again(void)
{
	struct stat a, b;
	char c = 0;

	VERIFY(!fstat(memory, &a) && !fstat(again, &b) && a.st_ino == b.st_ino);
	VERIFY((fcntl(again, F_GETFL) & O_ACCMODE) == O_RDONLY && fcntl(again, F_GETFD) == FD_CLOEXEC);
	VERIFY((fcntl(memory, F_GETFL) & O_ACCMODE) == O_RDWR);
	VERIFY(lseek(again, 0, SEEK_CUR) == 4096 && lseek(memory, 0, SEEK_CUR) == 0);
	VERIFY(write(again, &c, 1) == -1 && errno == EBADF);
	((char *)shared)[4096] = 'x';
	VERIFY(read(again, &c, 1) == 1 && c == 'x');
	VERIFY((fcntl(lone, F_GETFL) & O_ACCMODE) == O_RDONLY);
	VERIFY(lseek(lone, 5, SEEK_SET) == 5 && read(lone, &c, 1) == 1 && c == 'd');
}

/* One end is shut down for writing, and both ends have timeouts. */
static void check_half(void)
{
	struct timeval t = { 0 }, u = { 0 };
	socklen_t len = sizeof(t);
	char text[16] = "";

	VERIFY(!getsockopt(half[1], SOL_SOCKET, SO_RCVTIMEO, &t, &len) && t.tv_sec == 1 && t.tv_usec == 500000);
	VERIFY(!getsockopt(half[0], SOL_SOCKET, SO_SNDTIMEO, &t, &len) && t.tv_sec == 1 && t.tv_usec == 500000);
	VERIFY(!getsockopt(half[0], SOL_SOCKET, SO_RCVTIMEO, &u, &len) && !u.tv_sec && !u.tv_usec);
	VERIFY(read(half[1], text, sizeof(text)) == 4 && !strcmp(text, "tail") && read(half[1], text, 1) == 0);
	VERIFY(send(half[0], "more", 4, MSG_NOSIGNAL) == -1 && errno == EPIPE);
	VERIFY(write(half[1], "back", 4) == 4 && read(half[0], text, 4) == 4 && !strcmp(text, "back"));
}

static void check(void)
{
	struct signalfd_siginfo info;
	struct itimerspec left;
	char text[16] = "";
	int sndbuf = 0;
	socklen_t len = sizeof(sndbuf);
	uint64_t n;

	while (got < put) {
		VERIFY(read(pipe_r, &n, sizeof(n)) == sizeof(n) && n == got);
		if (++got > put + 1 || work_failures > 10)
			break;
	}
	VERIFY(read(pipe_r, &n, 1) == -1 && errno == EAGAIN);
	VERIFY(fcntl(pipe_w, F_GETPIPE_SZ) == 16384);
	VERIFY(fcntl(pipe_w, F_GETFD) == FD_CLOEXEC && fcntl(pipe_r, F_GETFD) == 0);
	VERIFY((fcntl(pipe_r, F_GETFL) & O_NONBLOCK) && pipe_r == 100);
	VERIFY(read(dead_r, text, sizeof(text)) == 11 && !strcmp(text, "left behind"));
	VERIFY(read(dead_r, text, 1) == 0);
	VERIFY(read(semaphore, &n, sizeof(n)) == sizeof(n) && n == 1);
	VERIFY(read(semaphore, &n, sizeof(n)) == sizeof(n) && n == 1);
	VERIFY(!timerfd_gettime(timer, &left) && left.it_value.tv_sec > 3000 &&
	       left.it_value.tv_sec < 4000);
	VERIFY(read(timer, &n, sizeof(n)) == -1 && errno == EAGAIN);
	raise(SIGUSR2);
	VERIFY(read(sigfd, &info, sizeof(info)) == sizeof(info) && info.ssi_signo == SIGUSR2);
	VERIFY(fcntl(memory, F_GET_SEALS) == (F_SEAL_SHRINK | F_SEAL_GROW));
	VERIFY(shared[6] == 0x5a5a5a5a5a5a5a5aull && shared[8191] == 0x5a5a5a5a5a5a5a5aull);
	VERIFY(ftruncate(memory, 4096) == -1 && errno == EPERM);
	check_again();
	check_once();
	check_sealed();
	check_full();
	check_half();
	VERIFY(!getsockopt(packets[1], SOL_SOCKET, SO_SNDBUF, &sndbuf, &len) && sndbuf == 80000);
	VERIFY(!getsockopt(packets[0], SOL_SOCKET, SO_SNDBUF, &sndbuf, &len) && sndbuf != 80000);
	n = 1;
	VERIFY(write(quiet_event, &n, sizeof(n)) == sizeof(n));
	shutdown(pair[0], SHUT_WR);
	VERIFY(read(pair[1], text, 1) == 0);
	VERIFY(fcntl(pair[0], F_GETFD) == FD_CLOEXEC);
}

int main(int argc, char **argv)
{
	pthread_t waits;

	work_begin(argc, argv);
	prepare();
	through_pipe();
	MUST(!pthread_create(&waits, NULL, poller, NULL));
	work_ready();
	while (working()) {
		through_pipe();
		through_pair();
		through_packets();
		through_epoll();
		through_memory();
		pause_ms(1);
	}
	check();
	VERIFY(!pthread_join(waits, NULL));
	return work_end();
}
