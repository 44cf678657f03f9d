// SPDX-License-Identifier: GPL-2.0
/*
 * Workload with resources that the processes of a tree share.
 *
 *   shares STOP MODE[=NUMBER],...
 *
 *   pipes     pipes between members: full, with a blocked writer, and with no writer
 *   sockets   socket pairs with bytes and messages queued in both directions
 *   events    a shared eventfd and its flags; epoll over a file that a child writes, and epoll
 *             shared with the child; pidfds of the child and of a reaped process; an inotify
 *             instance without watches
 *   offset    one file offset shared by three processes (STOP.offset)
 *   memory    shared memory that contains locks, a memfd, an unlinked POSIX semaphore, and
 *             private memory
 *   sysv      System V memory and semaphores
 *   names     memory and semaphores in /dev/shm
 *   proc      partly read files under /proc/PID of a child and of its thread
 *   terminals pseudo terminals: one with a session and a job, one full of output, and an idle
 *             one with data queued in both directions
 */
#include "tree.h"
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/inotify.h>
#include <sys/ipc.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <termios.h>

/* ---- pipes ---- */

static uint8_t stream_byte(uint32_t at)
{
	return at * 2654435761u >> 24;
}

static void stream_make(uint8_t *bytes, uint32_t at, size_t len)
{
	size_t i;

	for (i = 0; i < len; i++)
		bytes[i] = stream_byte(at + i);
}

/*
 * Read and verify the stream from offset @at, blocking if it is empty. Returns the number of bytes
 * read, or 0 at EOF.
 */
static ssize_t stream_read(int fd, uint32_t at, size_t len)
{
	static uint8_t bytes[65536];
	ssize_t n, i;

	do
		n = read(fd, bytes, len < sizeof(bytes) ? len : sizeof(bytes));
	while (n < 0 && errno == EINTR);
	for (i = 0; i < n; i++)
		SURE(bytes[i] == stream_byte(at + i));
	return n;
}

static uint32_t stream_rest(int fd, uint32_t at)
{
	ssize_t n;

	while ((n = stream_read(fd, at, 65536)) > 0)
		at += n;
	SURE(n == 0);
	return at;
}

/*
 * Write faster than the reader reads. The process is usually blocked in the middle of a write,
 * which returns a short count when a migration interrupts it.
 */
static void pours(int fd, int count)
{
	static uint8_t bytes[50000];
	uint32_t at = 0;
	size_t len = 1;
	ssize_t n;

	gathered();
	for (; working(); len = len * 3 % 49993 + 1) {
		stream_make(bytes, at, len);
		n = write(fd, bytes, len);
		SURE(n > 0 && n <= (ssize_t)len);
		at += n;
	}
	SURE(write(count, &at, sizeof(at)) == sizeof(at));
}

/* Write as much as fits. */
static uint32_t fill(int fd)
{
	uint8_t bytes[3001];
	uint32_t at = 0;
	ssize_t n;

	SURE(!fcntl(fd, F_SETFL, O_NONBLOCK));
	for (;;) {
		stream_make(bytes, at, sizeof(bytes));
		n = write(fd, bytes, sizeof(bytes));
		if (n < 0)
			break;
		at += n;
	}
	SURE(errno == EAGAIN && at > 4096);
	return at;
}

static void pipes(int number)
{
	int stream[2], count[2], full[2], left[2];
	uint32_t at = 0, want, poured;
	pid_t child, grandchild;
	struct pollfd p;

	(void)number;
	gather_begin();
	SURE(!pipe(stream) && !pipe(count) && !pipe(full) && !pipe(left));
	SURE(fcntl(full[1], F_SETPIPE_SZ, 16384) == 16384);
	want = fill(full[1]);
	child = member();
	if (!child) {			/* reads nothing before the end */
		grandchild = member();
		if (!grandchild) {
			close(full[0]);
			close(full[1]);
			close(stream[0]);
			pours(stream[1], count[1]);
			_exit(0);
		}
		close(stream[0]);
		close(stream[1]);
		close(count[1]);
		close(full[1]);
		gathered();
		while (working()) {
			p = (struct pollfd){ .fd = full[0], .events = POLLIN };
			SURE(poll(&p, 1, 0) == 1 && p.revents & POLLIN);
			pause_ms(20);
		}
		SURE(stream_rest(full[0], 0) == want);
		SURE(status_of(grandchild) == 0);
		_exit(0);
	}
	close(stream[1]);
	close(count[1]);
	close(full[0]);
	/* A pipe whose writer has written and exited. */
	if (!(grandchild = member())) {
		SURE(write(left[1], "left behind", 11) == 11);
		_exit(0);
	}
	close(left[1]);
	SURE(status_of(grandchild) == 0);
	gather(2);
	mode_ready();
	while (working()) {
		p = (struct pollfd){ .fd = full[1], .events = POLLOUT };
		SURE(poll(&p, 1, 0) == 0 || !working());
		if (working())
			at += stream_read(stream[0], at, 1 + at % 5003);
		pause_ms(5);
	}
	close(full[1]);
	at = stream_rest(stream[0], at);
	read_all(count[0], &poured, sizeof(poured));
	SURE(at == poured);
	char text[12] = "";
	SURE(read(left[0], text, sizeof(text)) == 11 && !strcmp(text, "left behind"));
	SURE(read(left[0], text, 1) == 0);
	SURE(status_of(child) == 0);
}

/* ---- sockets ---- */

/* Each side receives 0, 1, 2, ... until its peer stops. Returns true if a number arrived. */
static bool hear_bytes(int fd, uint64_t heard)
{
	ssize_t len;
	uint64_t n;

	do
		len = read(fd, &n, sizeof(n));
	while (len < 0 && errno == EINTR);
	SURE(len == 0 || (len == sizeof(n) && n == heard));
	return len;
}

static size_t message_len(uint64_t n) { return 1 + n * 37 % 499; }

static void say_message(int fd, uint64_t n)
{
	uint8_t text[512];

	memset(text, n, sizeof(text));
	SURE(write(fd, text, message_len(n)) == (ssize_t)message_len(n));
}

static bool hear_message(int fd, uint64_t heard)
{
	uint8_t text[512];
	ssize_t len;

	do
		len = read(fd, text, sizeof(text));
	while (len < 0 && errno == EINTR);
	SURE(len == 0 || (len == (ssize_t)message_len(heard) && text[0] == (uint8_t)heard &&
			  text[len - 1] == (uint8_t)heard));
	return len;
}

/* Exchange numbers, leaving each one queued for several turns. */
static void converse(int bytes, int messages, bool child)
{
	uint64_t said = 0, told = 0, heard = 0, got = 0;
	bool on = true;

	for (; said < 40; said++)
		SURE(write(bytes, &said, sizeof(said)) == sizeof(said));
	for (; told < 5; told++)
		say_message(messages, told);
	if (child)
		gathered();
	else
		mode_ready();
	while (on && working()) {
		SURE(write(bytes, &said, sizeof(said)) == sizeof(said));
		said++;
		say_message(messages, told++);
		on = hear_bytes(bytes, heard);
		heard += on;
		on = on && hear_message(messages, got);
		got += on;
		pause_ms(5);
	}
	SURE(!working());
	SURE(!shutdown(bytes, SHUT_WR) && !shutdown(messages, SHUT_WR));
	while (hear_bytes(bytes, heard))
		heard++;
	while (hear_message(messages, got))
		got++;
	SURE(heard > 40 && got > 5);
}

static void sockets(int number)
{
	int bytes[2], messages[2], quiet[2];
	char text[32] = "";
	pid_t child;

	(void)number;
	gather_begin();
	SURE(!socketpair(AF_UNIX, SOCK_STREAM, 0, bytes) && !socketpair(AF_UNIX, SOCK_SEQPACKET, 0, messages));
	SURE(!socketpair(AF_UNIX, SOCK_DGRAM, 0, quiet));
	child = member();
	if (!child) {
		close(bytes[0]);
		close(messages[0]);
		close(quiet[0]);
		SURE(write(quiet[1], "to the parent", 13) == 13);
		converse(bytes[1], messages[1], true);
		SURE(read(quiet[1], text, sizeof(text)) == 12 && !strcmp(text, "to the child"));
		_exit(0);
	}
	close(bytes[1]);
	close(messages[1]);
	close(quiet[1]);
	SURE(write(quiet[0], "to the child", 12) == 12);
	gather(1);
	converse(bytes[0], messages[0], false);
	SURE(read(quiet[0], text, sizeof(text)) == 13 && !strcmp(text, "to the parent"));
	SURE(status_of(child) == 0);
}

/* ---- events ---- */

static bool ready(int epoll, uint64_t data, int ms)
{
	struct epoll_event ev[4];
	int n, i, found = 0;

	do
		n = epoll_wait(epoll, ev, 4, ms);
	while (n < 0 && errno == EINTR);
	SURE(n >= 0);
	for (i = 0; i < n; i++)
		found += ev[i].data.u64 == data;
	return found;
}

static void watch(int epoll, int fd, uint32_t events, uint64_t data)
{
	struct epoll_event ev = { .events = events, .data.u64 = data };

	SURE(!epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &ev));
}

/* Increment the eventfd, then write to the pipe. */
static void adds(int event, int pipe, int both, int quiet)
{
	uint64_t one = 1, i;

	gathered();
	for (i = 0; working(); i++) {
		SURE(write(event, &one, 8) == 8);
		SURE(write(pipe, &i, 8) == 8);
		SURE(ready(both, 3, 0) == false);
		pause_ms(10);
	}
	i = ~0ull;
	SURE(write(pipe, &i, 8) == 8);
	/* The parent makes one eventfd non-blocking and the other one readable. */
	SOON(fcntl(event, F_GETFL) & O_NONBLOCK);
	SURE(ready(both, 3, SOON_S * 1000));
	SURE(read(quiet, &one, 8) == 8 && one == 5);
	SURE(!ready(both, 3, 0));
}

static int pidfd_of(pid_t pid)
{
	int fd = syscall(SYS_pidfd_open, pid, 0);

	SURE(fd >= 0);
	return fd;
}

/* Return a pidfd of a process that has exited and been reaped. */
static int pidfd_gone(void)
{
	pid_t pid = member();
	int fd;

	if (!pid)
		_exit(0);
	fd = pidfd_of(pid);
	SURE(status_of(pid) == 0);
	return fd;
}

static bool has_ended(int pidfd)
{
	struct pollfd p = { .fd = pidfd, .events = POLLIN };

	SURE(poll(&p, 1, 0) >= 0);
	return p.revents;
}

static void events(int number)
{
	int event = eventfd(0, 0), quiet = eventfd(0, EFD_NONBLOCK), fd[2];
	int own = epoll_create1(EPOLL_CLOEXEC), both = epoll_create1(0);
	int idle = inotify_init1(IN_NONBLOCK), gone = pidfd_gone(), of_first = pidfd_of(first), of_child;
	uint64_t n, i = 0, sum = 0;
	pid_t child;

	(void)number;
	gather_begin();
	SURE(event >= 0 && quiet >= 0 && own >= 0 && both >= 0 && !pipe(fd));
	watch(both, quiet, EPOLLIN, 3);
	child = member();
	if (!child) {
		close(own);
		close(fd[0]);
		adds(event, fd[1], both, quiet);
		SURE(!has_ended(of_first) && !syscall(SYS_pidfd_send_signal, of_first, 0, NULL, 0));
		_exit(0);
	}
	close(fd[1]);
	watch(own, fd[0], EPOLLIN, 1);
	watch(own, quiet, EPOLLIN, 2);
	of_child = pidfd_of(child);
	watch(own, of_child, EPOLLIN, 4);
	gather(1);
	mode_ready();
	for (;; i++) {
		/* Leave the data queued long enough for a migration to find it. */
		SURE(ready(own, 1, SOON_S * 1000));
		read_all(fd[0], &n, 8);
		if (n == ~0ull)
			break;
		SURE(n == i && (!has_ended(of_child) || !working()));
		SURE(read(event, &n, 8) == 8 && n >= 1);
		sum += n;
		for (; n > 1; n--) {	/* these are in the pipe too, or will be */
			uint64_t other;

			read_all(fd[0], &other, 8);
			SURE(other == ++i);
		}
	}
	SURE(sum == i && i > 0);
	SURE(!fcntl(event, F_SETFL, O_NONBLOCK));
	SURE(read(event, &n, 8) < 0 && errno == EAGAIN);
	n = 5;
	SURE(write(quiet, &n, 8) == 8);
	SOON(ready(own, 4, 100) && has_ended(of_child));
	SURE(read(idle, &n, 8) < 0 && errno == EAGAIN && inotify_add_watch(idle, "/", IN_CREATE) > 0);
	SURE(status_of(child) == 0 && has_ended(gone));
	SURE(syscall(SYS_pidfd_send_signal, gone, 0, NULL, 0) < 0 && errno == ESRCH);
	SURE(ready(own, 1, SOON_S * 1000));	/* EOF on the pipe */
}

/* ---- offset ---- */

#define WRITERS	3

static void file_name(char *name, size_t len)
{
	snprintf(name, len, "%s.offset", work_stop);
}

static void writes_lines(int fd, int who, int count)
{
	uint32_t n = 0;
	char line[17];

	do {
		snprintf(line, sizeof(line), "%d %13u\n", who, n);
		SURE(write(fd, line, 16) == 16);
		n++;
		pause_ms(7 + who);
	} while (working());
	SURE(write(count, &n, sizeof(n)) == sizeof(n));
}

static void offset(int number)
{
	int who, fd, count[2], other;
	uint32_t n, sum = 0, seen[WRITERS] = {};
	char name[512], line[17] = "";
	pid_t pid[WRITERS];

	(void)number;
	file_name(name, sizeof(name));
	fd = open(name, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	SURE(fd >= 0 && !pipe(count));
	gather_begin();
	for (who = 1; who < WRITERS; who++) {
		pid[who] = member();
		if (!pid[who]) {
			other = dup2(fd, 200 + who);	/* same file, other descriptor */
			close(fd);
			gathered();
			writes_lines(other, who, count[1]);
			_exit(0);
		}
	}
	gather(WRITERS - 1);
	mode_ready();
	writes_lines(fd, 0, count[1]);
	for (who = 0; who < WRITERS; who++) {
		read_all(count[0], &n, sizeof(n));
		sum += n;
	}
	for (who = 1; who < WRITERS; who++)
		SURE(status_of(pid[who]) == 0);
	SURE(lseek(fd, 0, SEEK_CUR) == 16l * sum && lseek(fd, 0, SEEK_END) == 16l * sum);
	SURE(lseek(fd, 0, SEEK_SET) == 0);
	while (read(fd, line, 16) == 16) {
		SURE(sscanf(line, "%d %u", &who, &n) == 2 && who >= 0 && who < WRITERS);
		SURE(n == seen[who]);
		seen[who]++;
	}
	for (n = 0, who = 0; who < WRITERS; who++)
		n += seen[who];
	SURE(n == sum);
	unlink(name);
}

/* ---- memory ---- */

#define PAGES	64
#define WORDS	(PAGES * 512)
#define SHARERS	3

struct common {
	pthread_mutex_t lock;
	pthread_cond_t turned;
	uint64_t count, turn, own[SHARERS];
	uint32_t ended;
	volatile uint64_t word[SHARERS];
	volatile uint64_t passed;		/* times that the gate was passed */
};

static struct common *common;
static uint64_t *private;
static int memory_fd;
static sem_t *gate;			/* an unlinked file in /dev/shm */

static void gate_make(void)
{
	char name[40];

	snprintf(name, sizeof(name), "/ctm-shares-%d", getpid());
	gate = sem_open(name, O_CREAT | O_EXCL, 0600, 1);
	SURE(gate != SEM_FAILED && !sem_unlink(name));
}

static void pass_gate(void)
{
	uint64_t n;

	while (sem_wait(gate))
		SURE(errno == EINTR);
	n = common->passed;
	sched_yield();
	common->passed = n + 1;
	SURE(!sem_post(gate));
}

static void common_make(void)
{
	pthread_mutexattr_t m;
	pthread_condattr_t c;

	common = mmap(NULL, PAGES * 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	SURE(common != MAP_FAILED);
	pthread_mutexattr_init(&m);
	pthread_condattr_init(&c);
	SURE(!pthread_mutexattr_setpshared(&m, PTHREAD_PROCESS_SHARED));
	SURE(!pthread_condattr_setpshared(&c, PTHREAD_PROCESS_SHARED));
	SURE(!pthread_mutex_init(&common->lock, &m) && !pthread_cond_init(&common->turned, &c));
}

static uint64_t pattern(int who, int i)
{
	return (who + 1) * 0x9e3779b97f4a7c15ull ^ i;
}

/* The processes take turns, skipping those that have finished. */
static void takes_turns(int who)
{
	uint64_t own = 0;
	bool on = true;

	while (on) {
		on = working();
		SURE(!pthread_mutex_lock(&common->lock));
		while (on && common->turn % SHARERS != (uint64_t)who)
			SURE(!pthread_cond_wait(&common->turned, &common->lock));
		common->count++;
		common->own[who]++;
		own++;
		if (!on)
			common->ended |= 1u << who;
		if (common->turn % SHARERS == (uint64_t)who || !on) {
			do
				common->turn++;
			while (common->ended & 1u << common->turn % SHARERS &&
			       common->ended != (1u << SHARERS) - 1);
		}
		SURE(!pthread_cond_broadcast(&common->turned));
		SURE(!pthread_mutex_unlock(&common->lock));
		pass_gate();
		pause_ms(3);
	}
	SURE(own == common->own[who]);
}

static void sharer(int who)
{
	/* Map the same pages again: at another address, in part, and read-only. */
	uint64_t *part, *file;
	uint64_t n;
	int i;

	for (i = who; i < WORDS; i += 3)
		private[i] = pattern(who, i);
	part = mremap(common, PAGES * 4096, PAGES * 4096, MREMAP_MAYMOVE | MREMAP_DONTUNMAP);
	if (part == MAP_FAILED)		/* some kernels support this only for private memory */
		part = (uint64_t *)common;
	else
		common = (struct common *)part;
	if (who)
		SURE(!mprotect((char *)part + 16 * 4096, 4 * 4096, PROT_READ));
	file = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, memory_fd, who * 4096);
	SURE(file != MAP_FAILED);
	file[1] = 100 + who;
	if (who)
		gathered();
	else {
		gather(SHARERS - 1);
		mode_ready();
	}
	takes_turns(who);

	common->word[who] = pattern(who, 1);
	file[2] = 200 + who;
	for (i = 0; i < SHARERS; i++) {
		SOON(common->word[i] == pattern(i, 1));
		SOON(pread(memory_fd, &n, 8, i * 4096 + 16) == 8 && n == 200u + i);
		SURE(pread(memory_fd, &n, 8, i * 4096 + 8) == 8 && n == 100u + i);
	}
	for (i = 0; i < WORDS; i++)
		SURE(private[i] == pattern(i % 3 == who ? who : 7, i));
	for (i = 16 * 512; i < WORDS; i++)
		SURE(part[i] == pattern(8, i));
}

static void memory(int number)
{
	pid_t pid[SHARERS];
	uint64_t sum = 0;
	int who, i;

	(void)number;
	common_make();
	gate_make();
	memory_fd = memfd_create("shares", MFD_CLOEXEC);
	SURE(memory_fd >= 0 && !ftruncate(memory_fd, SHARERS * 4096));
	private = mmap(NULL, WORDS * 8, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	SURE(private != MAP_FAILED);
	for (i = 0; i < WORDS; i++)
		private[i] = pattern(7, i);
	for (i = 16 * 512; i < WORDS; i++)
		((uint64_t *)common)[i] = pattern(8, i);
	gather_begin();
	for (who = 1; who < SHARERS; who++) {
		pid[who] = member();
		if (!pid[who]) {
			sharer(who);
			_exit(0);
		}
	}
	sharer(0);
	for (who = 1; who < SHARERS; who++)
		SURE(status_of(pid[who]) == 0);
	for (who = 0; who < SHARERS; who++)
		sum += common->own[who];
	SURE(sum == common->count && sum > SHARERS && sum == common->passed);
}

/* ---- System V ---- */

#define KEY_KEPT	0x51710001
#define KEY_TURNS	0x51710002
#define BYTES_KEPT	10000		/* not whole pages */
#define PAGES_GONE	32

static void add_to(int set, int number, int by)
{
	struct sembuf op = { .sem_num = number, .sem_op = by };

	while (semop(set, &op, 1))
		SURE(errno == EINTR);
}

static struct shmid_ds segment(int id)
{
	struct shmid_ds ds;

	SURE(!shmctl(id, IPC_STAT, &ds));
	return ds;
}

/*
 * Two processes take turns, each granted by the other. A process that finishes stores its number of
 * turns, which tells the other that no more will be granted. @gone and @view map the same segment
 * at different addresses.
 */
static void counts_on(int set, int who, volatile uint64_t *gone, const uint64_t *view)
{
	uint64_t turns = 0, last = 0;
	bool on = true;

	while (on) {
		on = working();
		add_to(set, who, -1);
		on = on && !gone[1 + !who];
		SURE(view[0] == gone[0] && gone[0] >= last);
		last = ++gone[0];
		turns++;
		if (!on)
			gone[1 + who] = turns;
		add_to(set, !who, 1);
		pause_ms(2);
	}
}

static void sysv(int number)
{
	int kept = shmget(KEY_KEPT, BYTES_KEPT, IPC_CREAT | IPC_EXCL | 0640), i;
	int gone = shmget(IPC_PRIVATE, PAGES_GONE * 4096, IPC_CREAT | 0600);
	int set = semget(KEY_TURNS, 3, IPC_CREAT | IPC_EXCL | 0600);
	uint64_t *p, *view;
	unsigned short values[3] = { 1, 0, 12345 };
	unsigned int attached;
	pid_t child;

	(void)number;
	SURE(kept >= 0 && gone >= 0 && set >= 0 && !semctl(set, 0, SETALL, values));
	/*
	 * One segment is not attached anywhere. The other is removed and exists only while
	 * attached.
	 */
	p = shmat(kept, NULL, 0);
	SURE(p != (void *)-1);
	for (i = 0; i < BYTES_KEPT / 8; i++)
		p[i] = pattern(1, i);
	SURE(!shmdt(p));
	p = shmat(gone, NULL, 0);
	SURE(p != (void *)-1 && !shmctl(gone, IPC_RMID, NULL));
	for (i = 512; i < PAGES_GONE * 512; i++)
		p[i] = pattern(2, i);
	/* The second mapping is read-only. The first has a hole and a read-only part. */
	view = shmat(gone, NULL, SHM_RDONLY);
	SURE(view != (void *)-1 && mprotect(view, 4096, PROT_READ | PROT_WRITE) && errno == EACCES);
	SURE(!munmap(p + 8 * 512, 4 * 4096) && !mprotect(p + 20 * 512, 4096, PROT_READ));
	gather_begin();
	child = member();
	if (!child) {
		gathered();
		counts_on(set, 1, p, view);
		_exit(0);
	}
	gather(1);
	attached = segment(gone).shm_nattch;
	mode_ready();
	counts_on(set, 0, p, view);
	SURE(status_of(child) == 0);

	SURE(p[0] == p[1] + p[2]);
	for (i = 512; i < PAGES_GONE * 512; i++)
		SURE(view[i] == pattern(2, i) && ((unsigned int)(i / 512 - 8) < 4 || p[i] == view[i]));
	SURE(mprotect(view, 4096, PROT_READ | PROT_WRITE) && errno == EACCES);
	/* Half of the attachments were the child's. */
	SURE(segment(gone).shm_nattch * 2 == attached && segment(gone).shm_perm.mode & SHM_DEST);
	SURE(!shmdt(view) && !shmdt(p));
	SURE(shmctl(gone, IPC_STAT, &(struct shmid_ds){}) && errno == EINVAL);
	SURE(shmget(KEY_KEPT, 0, 0) == kept && semget(KEY_TURNS, 0, 0) == set);
	SURE(segment(kept).shm_segsz == BYTES_KEPT && (segment(kept).shm_perm.mode & 0777) == 0640);
	p = shmat(kept, NULL, 0);
	SURE(p != (void *)-1);
	for (i = 0; i < BYTES_KEPT / 8; i++)
		SURE(p[i] == pattern(1, i));
	SURE(semctl(set, 2, GETVAL) == 12345 && semctl(set, 0, GETVAL) + semctl(set, 1, GETVAL) == 1);
	SURE(!shmctl(kept, IPC_RMID, NULL) && !semctl(set, 0, IPC_RMID));
}

/* ---- names in /dev/shm ---- */

#define BYTES_NAMED	70000

static uint64_t *named(const char *name, int flags, mode_t mode)
{
	int fd = shm_open(name, flags | O_RDWR, mode);
	uint64_t *p;

	SURE(fd >= 0 && !ftruncate(fd, BYTES_NAMED));
	p = mmap(NULL, BYTES_NAMED, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	SURE(p != MAP_FAILED && !close(fd));
	return p;
}

/* Take turns, as in counts_on(). */
static void adds_on(sem_t *mine, sem_t *other, volatile uint64_t *count, int who)
{
	uint64_t turns = 0;
	bool on = true;

	while (on) {
		on = working();
		while (sem_wait(mine))
			SURE(errno == EINTR);
		on = on && !count[1 + !who];
		count[0]++;
		turns++;
		if (!on)
			count[1 + who] = turns;
		SURE(!sem_post(other));
		pause_ms(2);
	}
}

static void names(int number)
{
	sem_t *first = sem_open("/shares.first", O_CREAT | O_EXCL, 0600, 1);
	sem_t *second = sem_open("/shares.second", O_CREAT | O_EXCL, 0600, 0);
	sem_t *gone = sem_open("/shares.gone", O_CREAT | O_EXCL, 0600, 5);
	uint64_t *kept = named("/shares.kept", O_CREAT | O_EXCL, 0640), *both;
	int fd = shm_open("/shares.open", O_CREAT | O_EXCL | O_RDWR, 0400), i;
	struct stat st;
	pid_t child;
	int value;

	(void)number;
	SURE(gone != SEM_FAILED);
	SURE(first != SEM_FAILED && second != SEM_FAILED && fd >= 0 && write(fd, "open", 4) == 4);
	for (i = 0; i < BYTES_NAMED / 8; i++)
		kept[i] = pattern(3, i);
	SURE(!munmap(kept, BYTES_NAMED));	/* now it is not mapped anywhere */
	both = named("/shares.both", O_CREAT | O_EXCL, 0600);
	gather_begin();
	child = member();
	if (!child) {		/* opens everything again by name */
		sem_t *mine = sem_open("/shares.second", 0), *other = sem_open("/shares.first", 0);

		gone = sem_open("/shares.gone", 0);
		both = named("/shares.both", 0, 0);
		gathered();
		adds_on(mine, other, both, 1);
		SURE(!sem_post(gone));
		_exit(0);
	}
	gather(1);
	SURE(!sem_unlink("/shares.gone"));
	mode_ready();
	adds_on(first, second, both, 0);
	SURE(status_of(child) == 0);

	SURE(!sem_getvalue(gone, &value) && value == 6);
	SURE(both[0] == both[1] + both[2] && both == mremap(both, BYTES_NAMED, BYTES_NAMED, 0));
	SURE(named("/shares.both", 0, 0)[0] == both[0]);
	kept = named("/shares.kept", 0, 0);
	for (i = 0; i < BYTES_NAMED / 8; i++)
		SURE(kept[i] == pattern(3, i));
	SURE(!stat("/dev/shm/shares.kept", &st) && (st.st_mode & 07777) == 0640 && st.st_uid == getuid());
	SURE(!fstat(fd, &st) && (st.st_mode & 07777) == 0400 && lseek(fd, 0, SEEK_CUR) == 4);
	SURE(write(fd, "!", 1) == 1 && lseek(fd, 0, SEEK_END) == 5);
	SURE(!shm_unlink("/shares.kept") && !shm_unlink("/shares.both") && !shm_unlink("/shares.open"));
	SURE(!sem_unlink("/shares.first") && !sem_unlink("/shares.second"));
}

/* ---- terminals ---- */

/* A pseudo terminal, as seen by the holder of its master. */
struct terminal {
	int master;
	char name[32];
};

static struct terminal terminal_make(tcflag_t lflag)
{
	struct terminal t = { .master = posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC) };
	struct termios s;

	SURE(t.master >= 0 && !grantpt(t.master) && !unlockpt(t.master));
	SURE(!ptsname_r(t.master, t.name, sizeof(t.name)));
	SURE(!tcgetattr(t.master, &s));		/* these are the slave's settings */
	s.c_lflag = lflag;
	if (!lflag)
		s.c_oflag = s.c_iflag = 0;
	SURE(!tcsetattr(t.master, TCSANOW, &s));
	return t;
}

static int slave_open(const struct terminal *t, int flags)
{
	int fd = open(t->name, O_RDWR | flags);

	SURE(fd >= 0);
	return fd;
}

static volatile int interrupts;

static void interrupted(int sig)
{
	(void)sig;
	interrupts++;
}

/* The foreground job: print the length of each input line until EOF. */
static void answers(void)
{
	struct sigaction on_int = { .sa_handler = interrupted, .sa_flags = SA_RESTART };
	char line[512];
	ssize_t n;

	SURE(!setpgid(0, 0) && !sigaction(SIGINT, &on_int, NULL));
	SOON(tcgetpgrp(0) == getpid());
	gathered();
	while ((n = read(0, line, sizeof(line))) > 0) {
		SURE(line[n - 1] == '\n');
		SURE(dprintf(0, "%zd\n", n - 1) > 0);
	}
	SURE(n == 0 && interrupts == 1 && tcgetpgrp(0) == getpid());
}

/* The session leader, which acts like a shell. */
static void session(const struct terminal *t)
{
	pid_t job, own = getpid();
	int fd;

	SURE(setsid() == own);
	fd = slave_open(t, 0);
	SURE(dup2(fd, 0) == 0 && !close(fd) && !close(t->master));	/* keep stdout for errors */
	signal(SIGTTOU, SIG_IGN);
	job = member();
	if (!job) {
		answers();
		_exit(0);
	}
	SOON(getpgid(job) == job);
	SURE(!tcsetpgrp(0, job));
	gathered();
	SURE(status_of(job) == 0);
	fd = open("/dev/tty", O_RDWR);		/* still its controlling terminal */
	SURE(fd >= 0 && tcgetsid(fd) == own && !tcsetpgrp(fd, own));
}

static size_t line_len(unsigned int n) { return n * 37 % 199; }

static void line_say(int master, unsigned int n)
{
	char line[200];

	memset(line, 'a' + n % 26, sizeof(line));
	line[line_len(n)] = '\n';
	SURE(write(master, line, line_len(n) + 1) == (ssize_t)line_len(n) + 1);
}

/* Like stream_read(), but returns 0 once the slave is closed. Its last bytes may arrive later. */
static size_t drain(int master, uint32_t at, size_t len)
{
	ssize_t n = stream_read(master, at, len);

	SURE(n > 0 || (n < 0 && errno == EIO));
	return n > 0 ? n : 0;
}

/* Keep some lines queued towards the job, and some answers queued in the other direction. */
static void questions(int master, int pours, uint32_t *poured)
{
	FILE *in = fdopen(dup(master), "r");
	unsigned int asked = 0, answered = 0;
	char answer[32];
	bool on;

	SURE(in);
	while ((on = working()) || answered < asked) {
		while (on && asked < answered + 4)
			line_say(master, asked++);
		SURE(fgets(answer, sizeof(answer), in) && (size_t)atoi(answer) == line_len(answered));
		answered++;
		*poured += drain(pours, *poured, 1 + *poured % 701);
		pause_ms(5);
	}
	fclose(in);
	SURE(write(master, "\003", 1) == 1);	/* only for the job; it would kill the others */
	SURE(write(master, "\004", 1) == 1);
}

/* Use packet mode, in which the first byte gives the type of each packet. */
static void quiet_say(const struct terminal *t, int slave)
{
	struct winsize size = { 33, 77, 5, 6 };
	int on = 1;

	SURE(!ioctl(t->master, TIOCSWINSZ, &size));
	SURE(write(slave, "shown\n", 6) == 6);
	SURE(write(t->master, "one\ntwo\n\004thr", 12) == 12);
	SURE(!ioctl(t->master, TIOCPKT, &on));
}

static void quiet_hear(const struct terminal *t, int slave)
{
	static const char shown[] = "shown\r\none\r\ntwo\r\nthr";
	struct winsize size = {};
	char text[64] = "", all[128] = "";
	struct stat a, b;
	ssize_t n;

	SURE(!ioctl(slave, TIOCGWINSZ, &size) && size.ws_row == 33 && size.ws_col == 77 && size.ws_ypixel == 6);
	SURE(read(slave, text, sizeof(text)) == 4 && !memcmp(text, "one\n", 4));
	SURE(read(slave, text, sizeof(text)) == 4 && !memcmp(text, "two\n", 4));
	SURE(read(slave, text, sizeof(text)) == 0);
	while (strlen(all) < sizeof(shown) - 1) {
		n = read(t->master, text, sizeof(text) - 1);
		SURE(n > 1 && text[0] == TIOCPKT_DATA);
		text[n] = 0;
		strcat(all, text + 1);
	}
	SURE(!strcmp(all, shown));
	SURE(write(t->master, "ee\n", 3) == 3);
	SURE(read(slave, text, sizeof(text)) == 6 && !memcmp(text, "three\n", 6));
	SURE(!stat(t->name, &a) && !fstat(slave, &b) && a.st_rdev == b.st_rdev && a.st_ino == b.st_ino);
}

static void terminals(int number)
{
	struct terminal job = terminal_make(ICANON | ISIG), full = terminal_make(0);
	struct terminal quiet = terminal_make(ICANON | ISIG | ECHO);
	int fresh = posix_openpt(O_RDWR | O_NOCTTY), slave = slave_open(&quiet, O_NOCTTY), count[2], locked;
	uint32_t poured = 0, want;
	char name[32], byte;
	pid_t shell, pourer;
	struct pollfd p;

	(void)number;
	SURE(fresh >= 0 && !pipe(count));
	quiet_say(&quiet, slave);
	gather_begin();
	shell = member();
	if (!shell) {
		session(&job);
		_exit(0);
	}
	pourer = member();
	if (!pourer) {
		int fd = slave_open(&full, O_NOCTTY);

		close(full.master);
		pours(fd, count[1]);
		_exit(0);
	}
	gather(3);
	mode_ready();
	questions(job.master, full.master, &poured);
	SURE(status_of(shell) == 0);
	SURE(read(job.master, &byte, 1) < 0 && errno == EIO);		/* the slave is closed */
	p = (struct pollfd){ .fd = count[0], .events = POLLIN };
	while (!poll(&p, 1, 0))		/* the writer may be blocked */
		poured += drain(full.master, poured, 5000);
	read_all(count[0], &want, sizeof(want));
	while (poured < want)
		poured += drain(full.master, poured, want - poured);
	SURE(status_of(pourer) == 0);
	quiet_hear(&quiet, slave);
	SURE(!ptsname_r(quiet.master, name, sizeof(name)) && !strcmp(name, quiet.name));
	SURE(!ioctl(fresh, TIOCGPTLCK, &locked) && locked);
	p = (struct pollfd){ .fd = fresh, .events = POLLIN };
	SURE(poll(&p, 1, 0) == 0);
}

/* ---- proc ---- */

static int thread_tid;

static void *named_thread(void *unused)
{
	SURE(!prctl(PR_SET_NAME, "threadbare"));
	__atomic_store_n(&thread_tid, gettid(), __ATOMIC_SEQ_CST);
	for (;;)
		pause();
	return unused;
}

static int name_open(pid_t pid, pid_t tid)
{
	char path[64], begin[6];
	int fd;

	snprintf(path, sizeof(path), "/proc/%d/task/%d/comm", pid, tid);
	fd = open(path, O_RDONLY);
	SURE(fd >= 0);
	read_all(fd, begin, sizeof(begin));
	return fd;
}

static void goes_on_with(int fd, const char *rest)
{
	char text[16] = "";

	SURE(read(fd, text, sizeof(text) - 1) >= 0 && !strcmp(text, rest));
}

static void proc_child(int to_parent)
{
	int maps = open("/proc/self/maps", O_RDONLY), dir = open("/proc/self", O_RDONLY | O_DIRECTORY);
	int thread, twin;
	pthread_t id;
	char byte;

	SURE(maps >= 0 && dir >= 0 && !pthread_create(&id, NULL, named_thread, NULL));
	SOON(__atomic_load_n(&thread_tid, __ATOMIC_SEQ_CST));
	thread = name_open(getpid(), thread_tid);
	twin = fcntl(thread, F_DUPFD_CLOEXEC, 0);
	SURE(write(to_parent, &thread_tid, sizeof(thread_tid)) == sizeof(thread_tid));
	read_all(to_parent, &byte, 1);
	goes_on_with(twin, "bare\n");
	goes_on_with(thread, "");
	SURE(fcntl(twin, F_GETFD) == FD_CLOEXEC && !fcntl(thread, F_GETFD) && !(fcntl(twin, F_GETFL) & O_NONBLOCK));
	SURE(read(maps, &byte, 1) == 1 && !faccessat(dir, "stat", R_OK, 0));
}

static void proc(int number)
{
	int pair[2], tid, thread;
	pid_t child;

	(void)number;
	SURE(!socketpair(AF_UNIX, SOCK_STREAM, 0, pair));
	child = member();
	if (!child) {
		proc_child(pair[1]);
		_exit(0);
	}
	read_all(pair[0], &tid, sizeof(tid));
	thread = name_open(child, tid);
	mode_idle();
	goes_on_with(thread, "bare\n");
	SURE(write(pair[0], "", 1) == 1 && status_of(child) == 0);
}

static const struct mode modes[] = {
	{ "pipes", pipes },
	{ "sockets", sockets },
	{ "events", events },
	{ "offset", offset },
	{ "memory", memory },
	{ "sysv", sysv },
	{ "names", names },
	{ "terminals", terminals },
	{ "proc", proc },
	{}
};

int main(int argc, char **argv)
{
	return modes_main(modes, argc, argv);
}
