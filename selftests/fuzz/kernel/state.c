// SPDX-License-Identifier: GPL-2.0
/*
 * Changes to a job's own state, which the dump and the restorer then have to handle.
 */
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/inotify.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/select.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/times.h>
#include <unistd.h>

#include "fuzzer.h"

#define PAGE		4096
#define AREA_PAGES	512

static char area[2 * AREA_PAGES * PAGE] __attribute__((aligned(PAGE)));
static struct sock_filter allow_all = BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
static const struct sock_fprog filter = { 1, &allow_all };

static struct itimerspec pick_times(void)
{
	return (struct itimerspec){ { below(4), 0 }, { below(4), below(1000000000) } };
}

static void create_terminal(void)
{
	int master = posix_openpt(O_RDWR | O_NOCTTY | O_NONBLOCK), slave;

	unlockpt(master);
	slave = ioctl(master, TIOCGPTPEER, O_RDWR | O_NONBLOCK);
	write(one_in(2) ? master : slave, "one\ntwo\4thr", below(12));
	if (one_in(4))
		close(one_in(2) ? master : slave);
}

static void create_epoll(void)
{
	static const uint32_t modes[] = { 0, 0, EPOLLET, EPOLLONESHOT };
	struct epoll_event event;
	int fd = epoll_create1(0);

	for (unsigned int n = below(4); n; n--) {
		event.events = EPOLLIN | EPOLLOUT | PICK(modes);
		epoll_ctl(fd, EPOLL_CTL_ADD, below(JOB_FDS), &event);
	}
	epoll_wait(fd, &event, 1, 0);
}

static void create_pair(int flags)
{
	static const int types[] = { SOCK_STREAM, SOCK_DGRAM, SOCK_SEQPACKET };
	int pair[2];

	if (one_in(2) ? pipe2(pair, flags | (one_in(4) ? O_DIRECT : 0)) :
			socketpair(AF_UNIX, PICK(types) | flags, 0, pair))
		return;
	write(pair[1], "queued", below(7));
	if (one_in(4))
		setsockopt(pair[0], SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter));
	if (one_in(2))
		send_descriptor(pair[1]);
}

void create_file(void)
{
	struct itimerspec times = pick_times();
	sigset_t signals = { { 1ul << (JOB_SIGNAL - 1) } };

	switch (below(16)) {
	case 0 ... 3:
		create_pair(one_in(3) ? 0 : O_NONBLOCK);
		break;
	case 4:
		eventfd(1, EFD_NONBLOCK);
		break;
	case 5:
		timerfd_settime(timerfd_create(below(2), TFD_NONBLOCK), below(4), &times, NULL);
		break;
	case 6:
		pwrite(memfd_create("job", MFD_ALLOW_SEALING), "x", 1, below(1 << 20));
		break;
	case 7:
		pwrite(open(one_in(2) ? "/tmp" : "/dev/shm", O_TMPFILE | O_RDWR, 0600), "x", 1,
		       below(1 << 20));
		break;
	case 8:
		inotify_add_watch(inotify_init1(IN_NONBLOCK), one_in(2) ? "/usr" : "/tmp", IN_CREATE);
		break;
	case 9 ... 10:
		create_terminal();
		break;
	case 11 ... 12:
		create_epoll();
		break;
	case 13:
		signalfd(-1, &signals, SFD_NONBLOCK);
		break;
	case 14:
		syscall(SYS_pidfd_open, getpid() + below(3), 0);
		break;
	default:
		dup(below(JOB_FDS));
	}
}

/* The kernel writes to the pages, so that a protected one gives an error and not a signal. */
static void touch_pages(char *at, size_t size)
{
	for (size_t i = 0; i < size; i += PAGE)
		syscall(SYS_getrandom, at + i, 8, 0);
}

/* Makes the job large enough for pre-copy. */
void fill_memory(void)
{
	if (one_in(2))
		mmap(area, 128 * PAGE, PROT_READ | PROT_WRITE, MAP_FIXED | MAP_SHARED | MAP_ANONYMOUS,
		     -1, 0);
	madvise(area, sizeof(area), MADV_POPULATE_WRITE);
	touch_pages(area + below(256) * PAGE, 32 * PAGE);
}

void change_memory(void)
{
	static const int advice[] = {
		MADV_DONTNEED, MADV_FREE, MADV_REMOVE, MADV_DONTFORK, MADV_WIPEONFORK, MADV_MERGEABLE,
		MADV_HUGEPAGE, MADV_PAGEOUT,
	};
	char *at = area + below(AREA_PAGES) * PAGE;
	size_t size = (1 + below(one_in(3) ? AREA_PAGES / 2 : 16)) * PAGE;
	int flags = MAP_FIXED | (one_in(3) ? MAP_SHARED : MAP_PRIVATE);

	switch (below(10)) {
	case 0 ... 1:
		mmap(at, size, PROT_READ | PROT_WRITE, flags | (one_in(4) ? 0 : MAP_ANONYMOUS),
		     below(JOB_FDS), 0);
		break;
	case 2:
		mprotect(at, size, below(8));
		break;
	case 3:
		madvise(at, size, PICK(advice));
		return;
	case 4:
		mremap(at, size, size, MREMAP_MAYMOVE | MREMAP_FIXED, area + below(AREA_PAGES) * PAGE);
		break;
	case 5:
		mlock(at, PAGE);
		break;
	}
	touch_pages(at, size);
}

static void create_timer(void)
{
	struct sigevent event = { .sigev_notify = below(2), .sigev_signo = JOB_SIGNAL };
	struct itimerspec times = pick_times();
	int id;

	syscall(SYS_timer_delete, below(8));
	if (!syscall(SYS_timer_create, below(8), &event, &id))
		syscall(SYS_timer_settime, id, 0, &times, NULL);
}

void change_task(void)
{
	sigset_t signals = { { 1ul << (JOB_SIGNAL - 1) } };
	cpu_set_t cpus = { { 1 + below(3) } };

	switch (below(12)) {
	case 0:
		create_timer();
		break;
	case 1 ... 2:
		sigprocmask(below(2), &signals, NULL);
		sigqueue(getpid(), JOB_SIGNAL, (union sigval){ 1 });
		break;
	case 3:
		if (one_in(4) && !prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
			syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, below(2), &filter);
		break;
	case 4:
		setpgid(0, one_in(2) ? 0 : getppid());
		break;
	case 5:
		prctl(PR_SET_CHILD_SUBREAPER, below(2));
		prctl(PR_SET_PDEATHSIG, SIGUSR1);
		break;
	case 6:
		sched_setaffinity(0, sizeof(cpus), &cpus);
		break;
	case 7:
		kill(getpid() + 1 + below(3), one_in(2) ? SIGCONT : one_in(2) ? SIGSTOP : SIGUSR1);
		break;
	case 8:
		fcntl(below(JOB_FDS), F_SETOWN, getpid());
		fcntl(below(JOB_FDS), F_ADD_SEALS, below(32));
		break;
	default:
		times(NULL);
		syscall(SYS_clock_gettime, CLOCK_MONOTONIC_RAW, pick_buffer(16));
	}
}

/* Blocks in a call that a freeze must continue. */
void block_in_call(void)
{
	struct timespec time = { 0, below(500000000) };
	int fd = below(JOB_FDS);

	switch (below(6)) {
	case 0:
		poll(NULL, 0, time.tv_nsec / 1000000);
		break;
	case 1:
		pselect(0, NULL, NULL, NULL, &time, NULL);
		break;
	case 2:
		sigtimedwait(&(sigset_t){ 0 }, NULL, &time);
		break;
	case 3:
		epoll_wait(fd, pick_buffer(12), 1, time.tv_nsec / 1000000);
		break;
	case 4:
		recv(fd, pick_buffer(100), 100, MSG_WAITALL);
		break;
	default:
		write(fd, pick_buffer(250000), 250000);
	}
}
