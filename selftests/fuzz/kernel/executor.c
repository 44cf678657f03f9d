// SPDX-License-Identifier: GPL-2.0
/*
 * The executor: runs one program as an ordinary user, and exits with calls still in progress.
 *
 * The main thread hands each step to an idle thread. The threads share the slots without locks,
 * on purpose: one may close a file that another is using.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/daemon_proto.h"
#include "common/keeper_proto.h"
#include "fuzzer.h"

#define STEP_SECONDS	10	/* after this time the next step starts anyway */

static struct slot {
	int device;		/* /dev/continuum; the job's deputy file, if it has one */
	uint64_t gpid;
	int ends[3];		/* the other ends of the job's standard streams */
} slots[SLOTS];

static struct worker {
	pthread_t thread;
	sem_t start, done;
	const struct step *step;	/* NULL while the thread is idle */
} workers[THREADS];

static const struct image *last_image;

/* Mostly returns a slot that has a job. */
static struct slot *pick_slot(void)
{
	struct slot *slot = &slots[below(SLOTS)];

	return one_in(8) || slot->gpid ? slot : slots;
}

static struct slot *pick_free_slot(void)
{
	struct slot *any = &slots[below(SLOTS)];

	for (unsigned int i = 0; i < SLOTS; i++)
		if (!slots[i].gpid)
			return &slots[i];
	return any;
}

/* ---- the deputy ---- */

static void serve(int fd)
{
	struct ctm_serve arg = { .buf = (uintptr_t)pick_buffer(65536), .buf_len = 65536 };

	CALL(fd, CTM_IOC_SERVE, &arg);
}

static void *serve_thread(void *fd)
{
	serve((intptr_t)fd);
	return NULL;
}

/* Behaves like a real deputy, so that the job's remote operations make progress. */
static void *deputy_thread(void *arg)
{
	struct pollfd file = { (intptr_t)arg, POLLPRI };
	struct ctm_event event = { 0 };
	pthread_t thread;

	while (poll(&file, 1, -1) < 0 || file.revents == POLLPRI)
		if (!CALL(file.fd, CTM_IOC_EVENT, &event) && event.type == CTM_EV_WORKER)
			pthread_create(&thread, NULL, serve_thread, arg);
	return NULL;
}

/* Puts a new job into @slot. @deputy is its deputy file, or -1. */
static void adopt_job(struct slot *slot, uint64_t gpid, int deputy)
{
	unsigned int n = COUNT(gpid_count);
	pthread_t thread;

	if (n < GPIDS_MAX)
		shared->gpids[n] = gpid;
	slot->gpid = gpid;
	if (deputy < 0)
		return;
	slot->device = deputy;
	if (!reckless || one_in(2))
		pthread_create(&thread, NULL, deputy_thread, (void *)(intptr_t)deputy);
}

/* The owner of a job gets its table of files, for two operations. */
static void use_table(const struct slot *slot, struct ctm_homefs *any)
{
	struct ctm_homefs table = { .op = CTM_HOMEFS_TABLE, .gpid = slot->gpid, .fd = -1 };
	int file = open(one_in(2) ? "/tmp" : "/proc/self/exe", O_PATH | O_CLOEXEC);

	if (CALL(slot->device, CTM_IOC_HOMEFS, &table) >= 0 && table.op == CTM_HOMEFS_TABLE) {
		if (one_in(2))
			any->op = one_in(2) ? CTM_HOMEFS_TEMPORARY : CTM_HOMEFS_BORROW;
		any->type = below(2);
		any->fd = one_in(4) ? -1 : file;
		CALL(table.fd, CTM_IOC_HOMEFS, any);
		close(table.fd);
	}
	close(file);
}

static void op_deputy(void)
{
	struct slot *slot = pick_slot();
	struct ctm_deputy deputy = { .gpid = pick_slot()->gpid, .flags = below(2) };
	struct ctm_event event = { .type = one_in(2) ? CTM_EV_WINSIZE : below(14) };
	struct ctm_homefs homefs = { .flags = below(8), .op = below(CTM_HOMEFS_ASSIGN + 1) };

	switch (below(6)) {
	case 0:
		CALL(slot->device, CTM_IOC_DEPUTY, &deputy);
		break;
	case 1:
		CALL(slot->device, CTM_IOC_EVENT, &event);
		break;
	case 2:
		event.value = (uint32_t)random64();
		if (!CALL(slot->device, CTM_IOC_TELL, &event) && event.type != CTM_EV_WINSIZE)
			snprintf(shared->violation, sizeof(shared->violation), "event %u",
				 event.type);
		break;
	case 3:
		homefs.gpid = homefs.flags ? slot->gpid : 0;
		CALL(slot->device, CTM_IOC_HOMEFS, &homefs);
		use_table(slot, &homefs);
		break;
	default:
		serve(slot->device);
	}
}

/* ---- continuumd ---- */

union control {
	struct cmsghdr header;
	char room[CMSG_SPACE(8 * sizeof(int))];
};

static void send_request(int fd, struct daemon_request *request, const int *fds, size_t count)
{
	union control control = {
		.header = { CMSG_LEN(count * sizeof(int)), SOL_SOCKET, SCM_RIGHTS },
	};
	struct iovec data = { request, sizeof(*request) };
	struct msghdr message = {
		.msg_iov = &data, .msg_iovlen = 1,
		.msg_control = &control, .msg_controllen = count ? control.header.cmsg_len : 0,
	};

	memcpy(CMSG_DATA(&control.header), fds, count * sizeof(int));
	if (mutating && one_in(3))
		mutate(request, sizeof(*request));
	if (mutating && one_in(16))
		data.iov_len = below(sizeof(*request));
	COUNT(calls);
	sendmsg(fd, &message, 0);
}

/* Returns the descriptor that came with the reply, or -1. */
static int receive_reply(int fd, struct daemon_reply *reply)
{
	union control control = { 0 };
	struct iovec data = { reply, sizeof(*reply) };
	struct msghdr message = {
		.msg_iov = &data, .msg_iovlen = 1,
		.msg_control = &control, .msg_controllen = sizeof(control),
	};
	int passed = -1;

	if (recvmsg(fd, &message, MSG_CMSG_CLOEXEC) > 0 && message.msg_controllen)
		memcpy(&passed, CMSG_DATA(&control.header), sizeof(passed));
	return passed;
}

/* Makes one request. Returns the reply's GPID or 0, and stores the reply's descriptor. */
static uint64_t ask_daemon(struct daemon_request *request, const int *fds, size_t count,
			   int *passed)
{
	struct sockaddr_un address = { AF_UNIX, DAEMON_SOCKET };
	struct daemon_reply reply = { .error = EIO };
	struct ctm_origin origin = { 0 };
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0), device = open_device();

	*passed = -1;
	origin.size = sizeof(origin);
	ioctl(device, CTM_IOC_ORIGIN, &origin);
	request->version = DAEMON_VERSION;
	request->ticket = origin.ticket;
	if (!connect(fd, (void *)&address, sizeof(address))) {
		send_request(fd, request, fds, count);
		if (!mutating || !one_in(8))
			*passed = receive_reply(fd, &reply);
	}
	close(fd);
	close(device);
	if (reply.error)
		return 0;
	COUNT(accepted);
	if (request->type == DAEMON_STOP || request->type == DAEMON_RELOAD ||
	    request->type == DAEMON_CHECK)
		snprintf(shared->violation, sizeof(shared->violation), "continuumd request %u",
			 request->type);
	return reply.gpid;
}

/* Returns a sealed memfd with the request to start a job that has @count descriptors. */
static int describe_job(unsigned int flags, unsigned int count)
{
	struct keeper_start *start = calloc(1, sizeof(*start) + 4200);
	int fd = memfd_create("start", MFD_CLOEXEC | MFD_ALLOW_SEALING);
	size_t size;

	start->size = sizeof(*start);
	start->flags = flags;
	start->umask = 022;
	start->ttl = one_in(4) ? below(4) : 0;
	start->lease_ms = reckless && one_in(3) ? below(500) : 0;
	start->protect_ms = one_in(10) ? 5000 : 0;
	start->tty_fds = flags & CTM_ADOPT_TTY ? 7 : 0;
	start->nfds = count;
	for (unsigned int i = 0; i < count; i++)
		start->fds[i] = i;
	for (unsigned int i = 0; i < ARRAY_SIZE(start->rlimits); i++)
		getrlimit(i, (struct rlimit *)&start->rlimits[i]);
	start->argc = 3;
	start->bytes = 1 + sprintf(start->strings, "/%c%s%cjob%c%u", 0, self_path, 0, 0,
				   (unsigned int)random64());
	size = sizeof(*start) + start->bytes;
	if (mutating && one_in(2))
		mutate(start, 64);
	else if (mutating)
		mutate(&start->tty_fds, offsetof(struct keeper_start, groups) -
					offsetof(struct keeper_start, tty_fds));
	write(fd, start, size);
	if (!mutating || !one_in(16))
		fcntl(fd, F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_SHRINK | F_SEAL_GROW);
	free(start);
	return fd;
}

static void create_streams(struct slot *slot, int streams[3])
{
	int pipe_ends[2], sockets[2];

	pipe2(pipe_ends, O_CLOEXEC);
	socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, sockets);
	streams[0] = pipe_ends[0];
	streams[1] = open("/tmp/kernel-fuzz.data", O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	streams[2] = sockets[0];
	slot->ends[0] = pipe_ends[1];
	slot->ends[1] = open("/tmp/kernel-fuzz.data", O_RDWR | O_CLOEXEC);
	slot->ends[2] = sockets[1];
}

static void op_start(void)
{
	struct slot *slot = pick_free_slot();
	struct daemon_request request = { .type = DAEMON_START };
	unsigned int flags = mutating ? random64() & CTM_ADOPT_FLAGS & ~CTM_ADOPT_LINGER :
			     (one_in(4) ? 0 : CTM_ADOPT_HOMEFS) | (one_in(4) ? CTM_ADOPT_TTY : 0);
	int fds[4], deputy;
	unsigned int count = 1;
	uint64_t gpid;

	if (!(flags & CTM_ADOPT_TTY)) {
		create_streams(slot, fds + 1);
		count += 3;
		request.flags |= one_in(3) ? DAEMON_DETACH : 0;
	}
	if (request.flags && one_in(2)) {	/* standard error is the log */
		request.log_fds = 1 << 2;
		close(fds[--count]);
	}
	fds[0] = describe_job(flags, count - 1);
	gpid = ask_daemon(&request, fds, count, &deputy);
	while (count)
		close(fds[--count]);
	if (!gpid)
		return;
	COUNT(started);
	adopt_job(slot, gpid, deputy);
}

static void op_daemon(void)
{
	struct slot *slot = pick_slot();
	struct daemon_request request = { .type = below(7), .gpid = slot->gpid };
	int fds[] = { slot->device, slot->device, slot->ends[2] }, passed;

	if (request.type == DAEMON_DEPUTY)
		request.log_fds = 0;
	ask_daemon(&request, fds, mutating ? below(4) : request.type == DAEMON_DEPUTY, &passed);
	close(passed);
}

/* ---- the other operations ---- */

static void op_query(void)
{
	struct slot *slot = pick_slot();

	call_query(slot->device, slot->gpid);
}

static void op_control(void)
{
	struct slot *slot = pick_slot();

	call_control(slot->device, slot->gpid);
}

static void op_migrate(void)
{
	struct slot *slot = pick_slot();

	call_migrate(slot->device, slot->gpid);
}

static void op_leave(void)
{
	struct slot *slot = pick_slot();

	call_leave(slot->device, slot->gpid);
}

static void op_blocks(void)
{
	call_blocks(pick_slot()->device);
}

static void op_any(void)
{
	call_any(pick_slot()->device);
}

static void op_forbidden(void)
{
	call_forbidden(pick_slot()->device);
}

static void op_device_file(void)
{
	call_file(pick_slot()->device);
}

/* Uses the home node's end of a job's stream: this feeds the job, and competes for its locks. */
static void op_stream(void)
{
	struct slot *slot = pick_slot();

	call_file(PICK(slot->ends));
}

/* Images are never freed, because another thread may be restoring one. */
static void op_checkpoint(void)
{
	uint64_t gpid = pick_slot()->gpid;

	last_image = image_dump(gpid, one_in(4)) ?: last_image;
}

static void op_restore(void)
{
	unsigned int flags = one_in(6) ? 0 : CTM_RESTORE_AS_NEW;
	int fd = open_device();
	uint64_t gpid = 0;

	mutating = false;
	flags |= one_in(4) ? CTM_RESTORE_FOREGROUND : 0;
	last_image = last_image ?: image_dump(slots[0].gpid, false);
	/* A valid image is the rare case here, whatever the step says. */
	for (unsigned int tries = 0; last_image && !gpid && tries < 4; tries++) {
		close(fd);
		fd = open_device();
		mutating = !one_in(6);
		gpid = image_restore(fd, last_image, flags);
	}
	if (gpid)
		adopt_job(pick_free_slot(), gpid, fd);
	else
		pick_free_slot()->device = fd;
}

/* Closes a device file or a stream, and keeps its number valid. */
static void op_close(void)
{
	struct slot *slot = pick_slot();
	int fd = open_device();

	dup3(fd, one_in(reckless ? 2 : 8) ? slot->device : PICK(slot->ends), O_CLOEXEC);
	close(fd);
}

/* Runs another operation in a child that shares the open files, and may kill it meanwhile. */
static void op_fork(void)
{
	static void (*const choices[])(void) = {
		op_migrate, op_deputy, op_checkpoint, op_restore, op_blocks, op_control, op_start,
	};
	pid_t child = fork();

	if (!child) {
		PICK(choices)();
		_exit(0);
	}
	if (child < 0)
		return;
	sleep_ms(below(300));
	kill(child, one_in(2) ? SIGKILL : SIGUSR1);
	waitpid(child, NULL, 0);
}

static void op_interrupt(void)
{
	pthread_kill(workers[below(THREADS)].thread, SIGUSR1);
}

/* Stops this process, which is the deputy, while a child acts on the job. */
static void op_stop_deputy(void)
{
	pid_t self = getpid(), child = fork();

	if (child) {
		waitpid(child, NULL, 0);
		return;
	}
	catch_signal(SIGALRM);
	alarm(2);
	kill(self, SIGSTOP);
	(one_in(2) ? op_migrate : one_in(2) ? op_checkpoint : op_control)();
	sleep_ms(below(300));
	kill(self, SIGCONT);
	_exit(0);
}

static void op_sleep(void)
{
	sleep_ms(below(500));
}

/* The first entry begins most programs. */
const struct op ops[] = {
	{ "start", op_start, 1 },
	{ "daemon", op_daemon, 4 },
	{ "query", op_query, 10 },
	{ "control", op_control, 8 },
	{ "migrate", op_migrate, 4 },
	{ "leave", op_leave, 5 },
	{ "blocks", op_blocks, 10 },
	{ "any", op_any, 8 },
	{ "netlink", call_netlink, 8 },
	{ "deputy", op_deputy, 6 },
	{ "device-file", op_device_file, 5 },
	{ "stream", op_stream, 6 },
	{ "checkpoint", op_checkpoint, 2 },
	{ "restore", op_restore, 2 },
	{ "close", op_close, 2 },
	{ "fork", op_fork, 3 },
	{ "interrupt", op_interrupt, 3 },
	{ "stop-deputy", op_stop_deputy, 2 },
	{ "sleep", op_sleep, 2 },
	{ "forbidden", op_forbidden, 1 },
};
const unsigned int op_count = ARRAY_SIZE(ops);

/* ---- threads ---- */

static void *worker_thread(void *arg)
{
	struct worker *worker = arg;

	for (;;) {
		while (sem_wait(&worker->start))
			;
		seed_random(worker->step->seed);
		mutating = worker->step->flags & STEP_MUTATE;
		if (worker->step->flags & STEP_FAULT)
			inject_fault(true);
		ops[worker->step->op].run();
		if (worker->step->flags & STEP_FAULT)
			inject_fault(false);
		__atomic_store_n(&worker->step, NULL, __ATOMIC_RELEASE);
		sem_post(&worker->done);
	}
	return NULL;
}

/* If all threads are blocked, interrupts their calls until one is idle. */
static struct worker *find_idle_worker(void)
{
	static unsigned int victim;

	for (;;) {
		for (unsigned int i = 0; i < THREADS; i++)
			if (!__atomic_load_n(&workers[i].step, __ATOMIC_ACQUIRE))
				return &workers[i];
		pthread_kill(workers[victim++ % THREADS].thread, SIGUSR1);
		sleep_ms(50);
	}
}

static void run_step(const struct step *step)
{
	struct worker *worker = find_idle_worker();
	bool slow = ops[step->op].run == op_start || ops[step->op].run == op_leave ||
		    ops[step->op].run == op_restore || ops[step->op].run == op_checkpoint;
	double end = now() + (slow ? STEP_SECONDS : 0.3);
	struct timespec deadline = { (time_t)end, (end - (time_t)end) * 1e9 };

	while (!sem_trywait(&worker->done))
		;
	worker->step = step;
	sem_post(&worker->start);
	if (step->flags & STEP_ASYNC)
		sleep_ms(step->seed % 4 ? 0 : step->seed % 200);
	else
		sem_clockwait(&worker->done, CLOCK_MONOTONIC, &deadline);
}

void run_program(const struct program *program)
{
	int null = open("/dev/null", O_RDWR);

	/* Mutated descriptor numbers are often small. Keep them off the supervisor's output. */
	for (int fd = 0; fd < 3; fd++)
		dup2(null, fd);
	setrlimit(RLIMIT_CORE, &(struct rlimit){ 0, 0 });
	setrlimit(RLIMIT_FSIZE, &(struct rlimit){ 32 << 20, 32 << 20 });
	become_user();
	reckless = program->steps[0].seed % 5 == 0;
	catch_signal(SIGUSR1);
	signal(SIGPIPE, SIG_IGN);
	signal(SIGXFSZ, SIG_IGN);
	signal(SIGIO, SIG_IGN);
	for (unsigned int i = 0; i < SLOTS; i++)
		slots[i] = (struct slot){ open_device(), 0, { dup(null), dup(null), dup(null) } };
	for (unsigned int i = 0; i < THREADS; i++) {
		sem_init(&workers[i].start, 0, 0);
		sem_init(&workers[i].done, 0, 0);
		if (pthread_create(&workers[i].thread, NULL, worker_thread, &workers[i]))
			_exit(1);
	}
	for (unsigned int i = 0; i < program->count; i++)
		run_step(&program->steps[i]);
	_exit(0);
}
