// SPDX-License-Identifier: GPL-2.0
/*
 * Workload with state of epolls, pipes, sockets and shared memory that only a later event reveals.
 *
 *   channels STOP [fork|mixed]
 *
 * With "fork" it ends with a distributed fork. With "mixed" it has a pipe that cannot migrate.
 */
#include "workload.h"
#include <fcntl.h>
#include <linux/continuum.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/time.h>

#define PAGE	4096
#define QUEUED	16
#define SHORT	100		/* the size of shared memory that ends within a page */
#define LAST	(17 << 20)	/* the offset of the last page of the mapped file */

/* ---- epoll ---- */

static int edges, spent, pending, once, once_pipe[2], once_udp, queue, queued[QUEUED];

static int watch(int epoll, int op, int fd, uint32_t events)
{
	MUST(!epoll_ctl(epoll, op, fd, &(struct epoll_event){ events, { .fd = fd } }));
	return fd;
}

/* Return the only descriptor that @epoll reports, or the negated number of its reports. */
static int reported(int epoll)
{
	struct epoll_event got[QUEUED];
	int n = epoll_wait(epoll, got, QUEUED, 0);

	return n == 1 ? got->data.fd : -n;
}

static void prepare_epolls(void)
{
	int pair[2], ends[2], i;
	char byte;

	edges = epoll_create1(0);
	MUST(!socketpair(AF_UNIX, SOCK_STREAM, 0, pair) && !pipe(ends) && !close(ends[1]));
	spent = watch(edges, EPOLL_CTL_ADD, eventfd(1, 0), EPOLLIN | EPOLLET);
	watch(edges, EPOLL_CTL_ADD, pair[0], EPOLLOUT | EPOLLET);
	watch(edges, EPOLL_CTL_ADD, ends[0], EPOLLIN | EPOLLET);
	MUST(reported(edges) == -3);
	pending = watch(edges, EPOLL_CTL_ADD, eventfd(1, 0), EPOLLIN | EPOLLET);

	once = epoll_create1(0);
	MUST(!pipe(once_pipe) && write(once_pipe[1], "", 1) == 1);
	watch(once, EPOLL_CTL_ADD, once_pipe[0], EPOLLIN | EPOLLONESHOT);
	once_udp = socket(AF_INET, SOCK_DGRAM, 0);
	watch(once, EPOLL_CTL_ADD, once_udp, EPOLLOUT | EPOLLONESHOT);
	MUST(reported(once) == -2 && read(once_pipe[0], &byte, 1) == 1);

	queue = epoll_create1(0);
	for (i = 0; i < QUEUED; i++)
		queued[i] = watch(queue, EPOLL_CTL_ADD, eventfd(0, 0), EPOLLIN);
	for (i = 0; i < QUEUED; i++)
		MUST(!eventfd_write(queued[i * 7 % QUEUED], 1));
}

static void check_epolls(void)
{
	struct epoll_event got[QUEUED];
	int i, in_order = 0;

	VERIFY(reported(edges) == pending);
	VERIFY(!eventfd_write(spent, 1) && reported(edges) == spent);

	VERIFY(!close(once_pipe[1]) && !reported(once));
	watch(once, EPOLL_CTL_MOD, once_pipe[0], EPOLLIN | EPOLLONESHOT);
	VERIFY(reported(once) == once_pipe[0]);
	watch(once, EPOLL_CTL_MOD, once_udp, EPOLLOUT | EPOLLONESHOT);
	VERIFY(epoll_wait(once, got, QUEUED, 60000) == 1 && got->data.fd == once_udp);

	VERIFY(epoll_wait(queue, got, QUEUED, 0) == QUEUED);
	for (i = 0; i < QUEUED; i++)
		in_order += got[i].data.fd == queued[i * 7 % QUEUED];
	VERIFY(in_order == QUEUED);
}

/* ---- signals for input ---- */

static int async_pipe[2], async_pair[2], async_copy;
static sigset_t io_signal;

static void ask_for_signals(int fd)
{
	MUST(!fcntl(fd, F_SETOWN, getpid()) && !fcntl(fd, F_SETSIG, SIGRTMIN));
	MUST(!fcntl(fd, F_SETFL, O_ASYNC));
}

/* Return the descriptor that the next pending signal names, or -1. */
static int signalled(void)
{
	siginfo_t info;

	return sigtimedwait(&io_signal, &info, &(struct timespec){}) < 0 ? -1 : info.si_fd;
}

static void prepare_signals(void)
{
	int ends[2];

	sigaddset(&io_signal, SIGRTMIN);
	MUST(!sigprocmask(SIG_BLOCK, &io_signal, NULL));
	MUST(!pipe(async_pipe) && !socketpair(AF_UNIX, SOCK_STREAM, 0, async_pair));
	ask_for_signals(async_copy = dup2(async_pipe[0], 256));
	ask_for_signals(async_pair[0]);
	MUST(!pipe(ends) && !close(ends[1]));
	ask_for_signals(ends[0]);
}

static void check_signals(void)
{
	VERIFY(signalled() == -1);
	while (signalled() >= 0)
		;
	VERIFY(write(async_pipe[1], "", 1) == 1 && signalled() == async_copy);
	VERIFY(write(async_pair[1], "", 1) == 1 && signalled() == async_pair[0]);
}

/* ---- pipes and sockets ---- */

static int bytes[2], patient[2];

static void prepare_streams(bool mixed)
{
	static const char page[PAGE];
	struct timeval day = { 24 * 3600, 0 };
	int on = 1, sndbuf = 200000;

	MUST(!pipe2(bytes, O_NONBLOCK) && write(bytes[1], page, PAGE) == PAGE);
	MUST(!fcntl(bytes[1], F_SETFL, O_DIRECT));
	MUST(!mixed || write(bytes[1], "packet", 6) == 6);

	MUST(!socketpair(AF_UNIX, SOCK_STREAM, 0, patient));
	MUST(!setsockopt(patient[0], SOL_SOCKET, SO_RCVTIMEO, &day, sizeof(day)));
	MUST(!setsockopt(patient[0], SOL_SOCKET, SO_SNDBUF, &sndbuf, sizeof(sndbuf)));
	MUST(!setsockopt(patient[1], SOL_SOCKET, SO_PASSCRED, &on, sizeof(on)));
	MUST(write(patient[1], "", 1) == 1);
}

static void check_streams(void)
{
	struct { struct cmsghdr head; struct ucred sender; } control = {};
	char text[PAGE];
	struct iovec one = { text, 1 };
	struct msghdr msg = { NULL, 0, &one, 1, &control, sizeof(control), 0 };
	struct timeval day;
	socklen_t len = sizeof(day);
	int on = 1;

	VERIFY(read(bytes[0], text, 1) == 1 && read(bytes[0], text, PAGE - 1) == PAGE - 1);
	VERIFY(!getsockopt(patient[0], SOL_SOCKET, SO_RCVTIMEO, &day, &len));
	VERIFY(day.tv_sec == 24 * 3600);
	VERIFY(!setsockopt(patient[0], SOL_SOCKET, SO_PASSCRED, &on, sizeof(on)));
	VERIFY(recvmsg(patient[0], &msg, 0) == 1 && control.sender.pid == getpid());
}

/* ---- memory ---- */

static char *segment, *memory, *copied;
static int segment_id, memfd;

static void prepare_memory(void)
{
	char name[] = "/tmp/channels.XXXXXX";
	int fd = mkstemp(name);

	segment_id = shmget(IPC_PRIVATE, SHORT, 0600);
	memfd = memfd_create("short", 0);
	MUST((segment = shmat(segment_id, NULL, 0)) != (void *)-1 && !ftruncate(memfd, SHORT));
	memory = mmap(NULL, PAGE, PROT_READ | PROT_WRITE, MAP_SHARED, memfd, 0);
	MUST(memory != MAP_FAILED);
	memset(segment, 's', PAGE);
	memset(memory, 'm', PAGE);

	/* No other node has this file. The last page of its mapping lies beyond its end. */
	MUST(pwrite(fd, "first", 5, 0) == 5 && pwrite(fd, "last", 4, LAST) == 4 && !close(fd));
	copied = mmap(NULL, LAST + 2 * PAGE, PROT_READ, MAP_SHARED, fd = open(name, O_RDONLY), 0);
	MUST(copied != MAP_FAILED && !close(fd) && !unlink(name));
}

static void check_copied(void)
{
	VERIFY(!madvise(copied, LAST + 2 * PAGE, MADV_DONTNEED));
	VERIFY(!strcmp(copied, "first") && !copied[PAGE] && !strcmp(copied + LAST, "last"));
	VERIFY(access(copied + LAST + PAGE, F_OK) && errno == EFAULT);
}

static void check_memory(void)
{
	VERIFY(segment[SHORT] == 's' && segment[PAGE - 1] == 's');
	VERIFY(memory[SHORT] == 'm' && memory[PAGE - 1] == 'm');
	VERIFY(lseek(memfd, 0, SEEK_END) == SHORT);
	check_copied();
	MUST(!munmap(memory, PAGE) && !shmdt(segment) && !shmctl(segment_id, IPC_RMID, NULL));
}

/* The copy of a mapped file is not memory that a child would have to share. */
static void check_fork(void)
{
	struct ctm_fork_child one;
	struct ctm_dist_fork call = { .size = sizeof(call), .count = 1, .children = (__u64)&one };
	struct ctm_wait child = { .size = sizeof(child), .flags = CTM_WAIT_CHILD };
	int device, made;

	MUST(!close_range(3, ~0u, 0) && (device = open("/dev/continuum", O_RDWR)) >= 0);
	made = ioctl(device, CTM_IOC_DIST_FORK, &call);
	if (!made) {
		check_copied();
		_exit(!!work_failures);
	}
	if (made != 1)
		fail("the distributed fork: %s", call.reason);
	VERIFY(!ioctl(device, CTM_IOC_WAIT, &child) && !child.status);
}

int main(int argc, char **argv)
{
	const char *how = argc > 2 ? argv[2] : "";

	work_begin(argc, argv);
	prepare_epolls();
	prepare_signals();
	prepare_streams(!strcmp(how, "mixed"));
	prepare_memory();
	work_ready();
	work_idle();
	check_epolls();
	check_signals();
	check_streams();
	check_memory();
	if (!strcmp(how, "fork"))
		check_fork();
	return work_end();
}
