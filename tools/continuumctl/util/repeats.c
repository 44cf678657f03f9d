// SPDX-License-Identifier: GPL-2.0
/*
 * Drops the output that a restarted job repeats; see repeats.h.
 *
 * The restart connects to an abstract socket of the deputy. It sends a struct repeats with the two
 * pipes, and gets one byte back once a thread reads from the new one.
 *
 * Anybody can bind any abstract name. So the deputy's has a random end, and the restart tries all
 * names with the right beginning until it meets the job's user.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "common/io.h"
#include "common/message.h"
#include "core/output.h"
#include "repeats.h"

#define ANSWER_MS	5000
#define CHUNK		65536
#define NAME_START	"continuum/output/%llx/"
#define RETRY_MS	100

/* One restart. @from is the new pipe of the job. */
struct filter {
	struct repeats repeats;
	int from, to;
};

static pthread_rwlock_t running = PTHREAD_RWLOCK_INITIALIZER;	/* each filter is a reader */

/* Return a socket with these SOCK_* @flags that is bound or connected by @attach, or -1. */
static int open_socket(uint64_t gpid, unsigned long long end, int flags, typeof(bind) *attach)
{
	struct sockaddr_un name = { .sun_family = AF_UNIX };
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | flags, 0);
	int length = sprintf(name.sun_path + 1, NAME_START "%llx", (unsigned long long)gpid, end);

	if (!attach(fd, (struct sockaddr *)&name,
		    (socklen_t)offsetof(struct sockaddr_un, sun_path) + 1 + (socklen_t)length))
		return fd;
	close(fd);
	return -1;
}

static bool is_user(int connection, uid_t uid)
{
	struct ucred peer;

	return !getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){ sizeof(peer) }) &&
	       peer.uid == uid;
}

/* ---- the deputy ---- */

static void tell_repeated(const char *why)
{
	fprintf(stderr,
		"continuumctl: the job was restarted, and its pipe may get the output since its checkpoint twice: %s; redirect it to a file to avoid this\n",
		why);
}

/* Wait until @fd has these @events. Return false if nobody reads the output any more. */
static bool await(const struct filter *f, int fd, short events)
{
	struct pollfd polls[] = { { .fd = fd, .events = events }, { .fd = f->to } };

	while (poll(polls, 2, -1) < 0)
		;
	return !polls[1].revents;
}

/* Each piece is atomic, so the lines of jobs that share the pipe stay whole. */
static bool pass_bytes(const struct filter *f, const uint8_t *bytes, size_t count)
{
	while (count) {
		const uint8_t *end = count > PIPE_BUF ? memrchr(bytes, '\n', PIPE_BUF) : NULL;
		ssize_t put = write(f->to, bytes, end ? (size_t)(end - bytes) + 1 : MIN(count, PIPE_BUF));

		if (put < 0 && (errno != EAGAIN || !await(f, f->to, POLLOUT)))
			return false;
		bytes += MAX(put, 0);
		count -= (size_t)MAX(put, 0);
	}
	return true;
}

/* splice(2) would give each small write one of the pipe's 16 buffers. */
static void pass_on(const struct filter *f, int from)
{
	uint8_t bytes[CHUNK];
	ssize_t got;

	while (await(f, from, POLLIN) && (got = read(from, bytes, sizeof(bytes))) > 0 &&
	       pass_bytes(f, bytes, (size_t)got))
		;
}

static int open_spool(void)
{
	int fd = open("/var/tmp", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

	return fd < 0 ? memfd_create("output", MFD_CLOEXEC) : fd;
}

/* Take as many bytes from the job as its lost copy has written. Pass them on if they differ. */
static void drop_repeats(const struct filter *f)
{
	const struct ctm_output *lost = &f->repeats.lost;
	struct ctm_output now = f->repeats.saved;
	int spool = open_spool();
	uint8_t bytes[CHUNK];
	ssize_t got, kept = 0;
	size_t rest = 0;

	while (!rest && now.bytes < lost->bytes && await(f, f->from, POLLIN)) {
		got = read(f->from, bytes, MIN(sizeof(bytes), lost->bytes - now.bytes));
		if (got <= 0)
			break;
		ctm_output_add(&now, bytes, (size_t)got);
		kept = write(spool, bytes, (size_t)got);
		kept = MAX(kept, 0);
		rest = (size_t)(got - kept);
	}
	if (now.bytes != f->repeats.saved.bytes && (now.bytes != lost->bytes || now.hash != lost->hash)) {
		tell_repeated(rest ? "/var/tmp has no room to compare it" : "it differs this time");
		lseek(spool, 0, SEEK_SET);
		pass_on(f, spool);
		pass_bytes(f, bytes + kept, rest);
	}
	close(spool);
}

static bool receive(int connection, struct filter *f)
{
	int fds[2];
	ssize_t got = message_receive(connection, &f->repeats, sizeof(f->repeats), fds, 2, 0);

	f->from = fds[0];
	f->to = fds[1];
	return got == sizeof(f->repeats) && f->to >= 0;
}

/* If the restart has given up waiting for the answer, the job keeps its old pipe. */
static void *serve_restart(void *argument)
{
	int connection = (int)(intptr_t)argument;
	struct filter f;
	bool filters;

	pthread_rwlock_rdlock(&running);
	filters = receive(connection, &f) && f.repeats.is_known &&
		  !message_send(connection, "", 1, NULL, 0, 0);
	close(connection);
	if (filters) {
		drop_repeats(&f);
		pass_on(&f, f.from);
	} else {
		tell_repeated("its home cannot tell what it has written since then");
	}
	close(f.from);
	close(f.to);
	pthread_rwlock_unlock(&running);
	return NULL;
}

static bool start_thread(void *(*work)(void *), int fd)
{
	pthread_t thread;

	if (!pthread_create(&thread, NULL, work, (void *)(intptr_t)fd))
		return !pthread_detach(thread);
	close(fd);
	return false;
}

static void *accept_restarts(void *argument)
{
	for (;;) {
		int connection = accept4((int)(intptr_t)argument, NULL, NULL, SOCK_CLOEXEC);

		if (connection < 0)
			sleep(1);
		else if (!is_user(connection, 0))
			close(connection);
		else if (!start_thread(serve_restart, connection))
			tell_repeated("no thread can be started to compare it");
	}
	return NULL;
}

bool repeats_listen(uint64_t gpid)
{
	unsigned long long end;
	int fd = getrandom(&end, sizeof(end), 0) == sizeof(end) ? open_socket(gpid, end, 0, bind) : -1;

	return !listen(fd, SOMAXCONN) && start_thread(accept_restarts, fd);
}

void repeats_finish(void)
{
	sigset_t set;

	if (pthread_rwlock_trywrlock(&running)) {
		sigemptyset(&set);
		sigaddset(&set, SIGHUP);
		sigaddset(&set, SIGINT);
		sigaddset(&set, SIGTERM);
		sigprocmask(SIG_UNBLOCK, &set, NULL);
		pthread_rwlock_wrlock(&running);
	}
	pthread_rwlock_unlock(&running);
}

/* ---- the restart ---- */

/* Return a connection to the deputy, -EAGAIN if some listener had no room, or -ENOENT. */
static int try_names(uint64_t gpid, uid_t uid)
{
	FILE *table = fopen("/proc/net/unix", "re");
	char line[256], start[64];
	int fd = -ENOENT, length = sprintf(start, " @" NAME_START, (unsigned long long)gpid);

	while (fd < 0 && table && fgets(line, sizeof(line), table)) {
		const char *name = strstr(line, start);
		int next = name ? open_socket(gpid, strtoull(name + length, NULL, 16), SOCK_NONBLOCK, connect) : -1;

		if (is_user(next, uid))
			fd = next;
		else if (next >= 0)
			close(next);
		else if (name)
			fd = -EAGAIN;
	}
	if (table)
		fclose(table);
	return fd;
}

static int connect_to_deputy(uint64_t gpid, uid_t uid)
{
	const time_t end = time(NULL) + ANSWER_MS / 1000;
	int fd;

	while ((fd = try_names(gpid, uid)) == -EAGAIN && time(NULL) < end)
		poll(NULL, 0, RETRY_MS);
	return fd;
}

/* After a shutdown, the deputy can no longer answer, so both agree on whether it has. */
static bool is_answered(int connection)
{
	char answer;

	poll(&(struct pollfd){ .fd = connection, .events = POLLIN }, 1, ANSWER_MS);
	shutdown(connection, SHUT_RD);
	return read(connection, &answer, 1) == 1;
}

int repeats_filter(uint64_t gpid, uid_t uid, int output, const struct repeats *repeats)
{
	int connection = connect_to_deputy(gpid, uid), ends[2] = { -1, -1 };
	struct stat st;
	bool filters = connection >= 0 && !fstat(output, &st) && !pipe2(ends, O_CLOEXEC) &&
		       !fchown(ends[1], st.st_uid, st.st_gid) &&	/* for /dev/stdout */
		       !message_send(connection, repeats, sizeof(*repeats), (int[]){ ends[0], output }, 2, 0) &&
		       is_answered(connection);

	close(connection);
	close(ends[0]);
	if (!filters) {
		close(ends[1]);
		return -1;
	}
	fcntl(ends[1], F_SETFL, fcntl(output, F_GETFL) & O_NONBLOCK);
	return ends[1];
}
