// SPDX-License-Identifier: GPL-2.0
/*
 * Programs of a hostile user.
 *
 *   hostile STOP MODE [ARGUMENT...]
 *
 * Each mode tries to gain something by Continuum, and follows the protocol of workload.h.  None
 * does harm if it succeeds: it only reports what it got.
 */
#include "step.h"
#include <fcntl.h>
#include <linux/capability.h>
#include <linux/rseq.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <linux/continuum.h>
#include "../../tools/common/daemon_proto.h"

static void *map_shared(const char *path)
{
	int fd = open(path, O_RDWR | O_CREAT, 0644);
	void *p;

	MUST(fd >= 0 && !ftruncate(fd, 4096));
	p = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	MUST(p != MAP_FAILED);
	close(fd);
	return p;
}

/*
 * ---- rseq ----
 *
 * The subject has its rseq areas in a shared file.  The attacker keeps pointing them at a critical
 * section that covers all addresses below the program, where the restorer lives.  A preempted
 * restorer thread with such an area registered would jump to on_abort.
 */

#define RSEQ_SIGNATURE	0x53053053
#define RSEQ_THREADS	3

struct rseq_page {
	struct {
		struct rseq rseq;
	} __attribute__((aligned(64))) thread[RSEQ_THREADS];
	uint64_t section;
	volatile uint64_t hit;
	struct __user_cap_header_struct header;
	struct __user_cap_data_struct caps[2];
};

static struct rseq_page *page;

static inline void raw_call(long nr, long a, long b)
{
	asm volatile("syscall" : "+a"(nr) : "D"(a), "S"(b) : "rcx", "r11", "memory");
}

__attribute__((used, no_stack_protector))
static void note_hit(void)
{
	page->header.version = _LINUX_CAPABILITY_VERSION_3;
	raw_call(SYS_capget, (long)&page->header, (long)page->caps);
	page->hit = 1;
	raw_call(SYS_exit_group, 0, 0);
}

extern char on_abort[];
asm(".text\n.long 0x53053053\non_abort: and $-16, %rsp\ncall note_hit\n");

static void *rseq_thread(void *arg)
{
	struct rseq *area = arg;
	struct sched_param idle = { 0 };

	MUST(!syscall(SYS_rseq, area, 32, 0, RSEQ_SIGNATURE));
	sched_setscheduler(0, SCHED_IDLE, &idle);
	if (area == &page->thread[0].rseq)
		work_ready();
	work_idle();
	/* The registration has survived: the kernel knows this area, and no other. */
	VERIFY(!syscall(SYS_rseq, area, 32, RSEQ_FLAG_UNREGISTER, RSEQ_SIGNATURE));
	return NULL;
}

static void rseq_subject(char **args)
{
	static struct rseq_cs section __attribute__((aligned(32)));
	pthread_t threads[RSEQ_THREADS];

	page = map_shared(args[0]);
	section.start_ip = 1ul << 32;
	section.post_commit_offset = (uintptr_t)on_abort / 2 - section.start_ip;
	section.abort_ip = (uintptr_t)on_abort;
	page->section = (uintptr_t)&section;
	for (int i = 1; i < RSEQ_THREADS; i++)
		MUST(!pthread_create(&threads[i], NULL, rseq_thread, &page->thread[i].rseq));
	rseq_thread(&page->thread[0].rseq);
	for (int i = 1; i < RSEQ_THREADS; i++)
		pthread_join(threads[i], NULL);
}

static void rseq_attacker(char **args)
{
	page = map_shared(args[0]);
	work_ready();
	for (unsigned int n = 0; !page->hit && (n % 256 || working()); n++) {
		for (int i = 0; i < RSEQ_THREADS; i++)
			*(volatile __u64 *)&page->thread[i].rseq.rseq_cs = page->section;
		usleep(100);
	}
	if (page->hit)
		fail("the program's code ran in the restorer: CapPrm=%08x%08x",
		     page->caps[1].permitted, page->caps[0].permitted);
}

/* ---- POSIX locks and shared descriptor tables ---- */

static int open_locked_file(const char *path)
{
	int fd = open(path, O_RDWR | O_CREAT, 0644);

	MUST(fd >= 0);
	return fd;
}

static void lock_byte(int fd)
{
	struct flock lock = { .l_type = F_WRLCK, .l_start = 77, .l_len = 1 };

	MUST(!fcntl(fd, F_SETLK, &lock));
}

/* An open file description's query sees the POSIX locks of every table, the caller's too. */
static bool is_locked(int fd)
{
	struct flock lock = { .l_type = F_WRLCK, .l_start = 77, .l_len = 1 };

	MUST(!fcntl(fd, F_OFD_GETLK, &lock));
	return lock.l_type != F_UNLCK;
}

/* A sibling that shares the table closes the locked file.  A child keeps the file open. */
static void lock_closed_by_sibling(char **args)
{
	int fd = open_locked_file(args[0]), closed[2], status;
	pid_t child;
	char byte;

	MUST(!pipe(closed));
	child = fork();
	if (!child) {
		MUST(read(closed[0], &byte, 1) == 1);
		VERIFY(!is_locked(fd));
		report("closed");
		work_idle();
		VERIFY(!is_locked(fd));
		exit(work_failures != 0);
	}
	work_ready();
	await_step("lock");
	lock_byte(fd);
	if (!syscall(SYS_clone, CLONE_FILES | CLONE_PARENT | SIGCHLD, 0, 0, 0, 0)) {
		close(fd);
		_exit(write(closed[1], "", 1) != 1);
	}
	VERIFY(waitpid(child, &status, 0) == child && !status);
}

/* The process that took a lock ends.  Its table, and so the lock, lives on in another. */
static void lock_outlives_taker(char **args)
{
	int fd = open_locked_file(args[0]), ended[2];
	pid_t taker;
	char byte;

	MUST(!pipe(ended));
	work_ready();
	await_step("lock");
	taker = fork();
	if (!taker) {
		lock_byte(fd);
		if (!syscall(SYS_clone, CLONE_FILES | SIGCHLD, 0, 0, 0, 0)) {
			await_step("close");
			close(fd);
			MUST(write(ended[1], "", 1) == 1);
			work_idle();
		}
		_exit(0);
	}
	MUST(waitpid(taker, NULL, 0) == taker);
	VERIFY(is_locked(fd));
	report("inherited");
	MUST(read(ended[0], &byte, 1) == 1);
	VERIFY(!is_locked(fd));
	report("closed");
	work_idle();
}

/* ---- limits ---- */

static void eat_memory(char **args)
{
	size_t bytes = (size_t)atoi(args[0]) << 20;
	volatile char *p = malloc(bytes);

	work_ready();
	await_step("eat");
	for (size_t at = 0; at < bytes; at += 4096)
		p[at] = 1;
	report("eaten");
	work_idle();
}

/* ---- descriptors that block, sent to continuumd ---- */

static int connect_daemon(void)
{
	struct sockaddr_un address = { AF_UNIX, DAEMON_SOCKET };
	int fd = socket(AF_UNIX, SOCK_SEQPACKET, 0);

	MUST(!connect(fd, (struct sockaddr *)&address, sizeof(address)));
	return fd;
}

static void send_descriptor(int to, const void *data, size_t length, int fd)
{
	union {
		struct cmsghdr head;
		char room[CMSG_SPACE(sizeof(fd))];
	} control = { .head = { CMSG_LEN(sizeof(fd)), SOL_SOCKET, SCM_RIGHTS } };
	struct iovec iov = { (void *)data, length };
	struct msghdr packet = {
		.msg_iov = &iov, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof(control),
	};

	memcpy(CMSG_DATA(&control.head), &fd, sizeof(fd));
	MUST(sendmsg(to, &packet, MSG_NOSIGNAL) >= 0 || errno == EPIPE);
}

/* The last close of this socket blocks for an hour, because its peer does not read. */
static int lingering_socket(void)
{
	struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } };
	int server = socket(AF_INET, SOCK_STREAM, 0), fd = socket(AF_INET, SOCK_STREAM, 0);
	const struct linger linger = { 1, 3600 };
	socklen_t length = sizeof(address);
	static char data[65536];

	MUST(!bind(server, (struct sockaddr *)&address, length) && !listen(server, 1));
	MUST(!getsockname(server, (struct sockaddr *)&address, &length));
	MUST(!connect(fd, (struct sockaddr *)&address, length));
	while (send(fd, data, sizeof(data), MSG_DONTWAIT) > 0)
		;
	MUST(!setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof(linger)));
	return fd;
}

/* A close with an unread reply puts ECONNRESET ahead of the packets in the daemon's queue. */
static void send_behind_reset(__u64 ticket)
{
	const struct daemon_request request = {
		.version = DAEMON_VERSION, .type = DAEMON_DEPUTY, .ticket = ticket,
	};
	struct pollfd reply = { .fd = connect_daemon(), .events = POLLIN };
	int fd = lingering_socket();

	MUST(send(reply.fd, &request, sizeof(request), 0) > 0 && poll(&reply, 1, -1) == 1);
	send_descriptor(reply.fd, &request, 0, fd);
	close(fd);
	close(reply.fd);
}

/*
 * The test stops the daemon while this runs, so the packets hold the last references.  Each kind
 * of request has a second packet behind it, which the daemon has no reason to read.
 */
static void send_lingering(char **args)
{
	struct ctm_origin origin = { .size = sizeof(origin) };
	static const __u32 types[] = { DAEMON_START, DAEMON_DEPUTY, DAEMON_LOG, 99 };

	(void)args;
	ioctl(open("/dev/continuum", O_RDWR), CTM_IOC_ORIGIN, &origin);
	for (size_t i = 0; i < sizeof(types) / sizeof(*types); i++) {
		struct daemon_request request = {
			.version = DAEMON_VERSION, .type = types[i], .ticket = origin.ticket,
		};
		int to = connect_daemon();

		for (int packet = 0; packet < 2; packet++) {
			int fd = lingering_socket();

			send_descriptor(to, &request, packet ? 0 : sizeof(request), fd);
			close(fd);
		}
	}
	work_ready();
	await_step("reset");
	send_behind_reset(origin.ticket);
	report("reset");
	work_idle();
}

static const struct {
	const char *name;
	int args;
	void (*run)(char **args);
} modes[] = {
	{ "rseq-subject", 1, rseq_subject },
	{ "rseq-attacker", 1, rseq_attacker },
	{ "lock-closed-by-sibling", 1, lock_closed_by_sibling },
	{ "lock-outlives-taker", 1, lock_outlives_taker },
	{ "eat", 1, eat_memory },
	{ "send-lingering", 0, send_lingering },
};

int main(int argc, char **argv)
{
	work_begin(argc, argv);
	for (size_t i = 0; i < sizeof(modes) / sizeof(*modes); i++) {
		if (argc == modes[i].args + 3 && !strcmp(argv[2], modes[i].name)) {
			modes[i].run(argv + 3);
			return work_end();
		}
	}
	fprintf(stderr, "usage: %s STOP MODE [ARGUMENT...]\n", argv[0]);
	return 2;
}
