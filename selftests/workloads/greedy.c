// SPDX-License-Identifier: GPL-2.0
/*
 * Programs that take all that they can get of something that users share, and keep it until STOP.
 *
 *   greedy STOP MODE ARGUMENT
 *
 * Each prints "got N: " and the error that stopped it. The modes follow the protocol of workload.h.
 */
#include "step.h"
#include "../../tools/common/daemon_proto.h"
#include "../../tools/lib/continuum.h"
#include <fcntl.h>
#include <linux/continuum.h>
#include <poll.h>
#include <pthread.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>

#define TRIES		300
#define FILES		50
#define WRITERS		256
#define WRITE_BYTES	(1 << 20)

static pthread_barrier_t together;
static int failures;
static void *page;

static void report_got(int count, int error)
{
	printf("got %d: %s\n", count, strerror(error));
	fflush(stdout);
}

static int open_device(void)
{
	int fd = open("/dev/continuum", O_RDWR);

	MUST(fd >= 0);
	return fd;
}

/* Make one request on each of many files, until it fails. */
static void repeat(unsigned int nr, const void *arg, size_t size)
{
	char copy[4096];
	int n = 0;

	while (n < TRIES && !ioctl(open_device(), nr, memcpy(copy, arg, size)))
		n++;
	report_got(n, errno);
	work_ready();
}

static uint64_t parse_gpid(const char *text)
{
	uint64_t gpid;

	MUST(!continuum_gpid_parse(text, &gpid));
	return gpid;
}

static void checkpoints(const char *gpid)
{
	struct ctm_checkpoint arg = { .size = sizeof(arg), .gpid = parse_gpid(gpid) };

	repeat(CTM_IOC_CHECKPOINT, &arg, sizeof(arg));
}

static void restores(const char *gpid)
{
	struct ctm_checkpoint saved = { .size = sizeof(saved), .gpid = parse_gpid(gpid) };
	struct ctm_restore arg = {
		.size = sizeof(arg), .flags = CTM_RESTORE_BEGIN | CTM_RESTORE_AS_NEW,
		.gpid = saved.gpid,
	};
	int device = open_device();

	MUST(!ioctl(device, CTM_IOC_CHECKPOINT, &saved) && !close(device));
	arg.abi_len = saved.abi_len;
	memcpy(arg.abi, saved.abi, sizeof(arg.abi));
	repeat(CTM_IOC_RESTORE, &arg, sizeof(arg));
}

static void calls(const char *gpid)
{
	struct ctm_call arg = { .size = sizeof(arg), .node = CTM_GPID_NODE(parse_gpid(gpid)) };

	repeat(CTM_IOC_CALL, &arg, sizeof(arg));
}

/* continuumd accepts in order, so it has decided on all connections when it closes the last one. */
static void connections(const char *path)
{
	struct sockaddr_un to = { .sun_family = AF_UNIX };
	struct pollfd all[TRIES];

	snprintf(to.sun_path, sizeof(to.sun_path), "%s", path);
	for (int i = 0; i < TRIES; i++) {
		all[i] = (struct pollfd){ .fd = socket(AF_UNIX, SOCK_SEQPACKET, 0) };
		MUST(!connect(all[i].fd, (void *)&to, sizeof(to)));
	}
	MUST(poll(&all[TRIES - 1], 1, -1) == 1);
	report_got(TRIES - poll(all, TRIES, 0), ECONNRESET);
	work_ready();
}

static void start_threads(int count, void *(*run)(void *))
{
	pthread_attr_t small;
	pthread_t thread;

	pthread_attr_init(&small);
	pthread_attr_setstacksize(&small, 64 << 10);
	pthread_barrier_init(&together, NULL, count + 1);
	for (long i = 0; i < count; i++)
		MUST(!pthread_create(&thread, &small, run, (void *)i));
}

static int signal_device;

static int probe(uint64_t gpid)
{
	struct ctm_signal arg = { .size = sizeof(arg), .gpid = gpid, .timeout_ms = 60000 };

	return ioctl(signal_device, CTM_IOC_SIGNAL, &arg) ? errno : 0;
}

static void *probe_unknown_node(void *unused)
{
	probe(CTM_GPID(1, 1));
	return unused;
}

/* One signal gets no answer for a minute, and those that follow it use up the window. */
static void signals(const char *gpid)
{
	uint64_t never = CTM_GPID(CTM_GPID_NODE(parse_gpid(gpid)), INT32_MAX);
	int n = 0, error;

	signal_device = open_device();
	start_threads(1, probe_unknown_node);
	while ((error = probe(never)) == ESRCH && n < 10000)
		n++;
	report_got(n, error);
	work_ready();
}

/* The fork stays under way, because it reports to a page of @path that never comes. */
static void forks(const char *path)
{
	struct ctm_dist_fork arg = { .size = sizeof(arg), .count = 1 };

	page = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_PRIVATE, open(path, O_RDONLY), 0);
	MUST(page != MAP_FAILED);
	arg.children = (uintptr_t)page;
	MUST(ioctl(open_device(), CTM_IOC_DIST_FORK, &arg) < 0);
	report_got(0, errno);
	exit(0);
}

static void child(const char *unused)
{
	struct ctm_fork_child made = { 0 };
	struct ctm_dist_fork arg = { .size = sizeof(arg), .count = 1, .children = (uintptr_t)&made };
	int count = ioctl(open_device(), CTM_IOC_DIST_FORK, &arg);

	(void)unused;
	MUST(count >= 0);
	while (!count)
		pause();
	printf("child %u\n", CTM_GPID_SEQ(made.gpid));
	work_ready();
}

/* Ask for a deputy, but send no descriptor for it. */
static void deputy(const char *gpid)
{
	struct sockaddr_un to = { AF_UNIX, "/run/continuum/continuumd.sock" };
	struct ctm_origin origin = { .size = sizeof(origin) };
	struct daemon_request request = {
		.version = DAEMON_VERSION, .type = DAEMON_DEPUTY, .gpid = parse_gpid(gpid),
	};
	struct daemon_reply reply;
	int fd = socket(AF_UNIX, SOCK_SEQPACKET, 0);

	MUST(!ioctl(open_device(), CTM_IOC_ORIGIN, &origin));
	request.ticket = origin.ticket;
	MUST(!connect(fd, (void *)&to, sizeof(to)) && write(fd, &request, sizeof(request)) > 0 &&
	     read(fd, &reply, sizeof(reply)) == sizeof(reply));
	report_got(0, reply.error);
	work_ready();
}

static int create(const char *prefix, long number, int flags)
{
	char path[256];
	int fd;

	snprintf(path, sizeof(path), "%s.%ld", prefix, number);
	fd = open(path, flags | O_CREAT, 0600);
	MUST(fd >= 0);
	return fd;
}

/* Home guards each file that a job on another node has open for reading and writing. */
static void files(const char *prefix)
{
	work_ready();
	await_step("go");
	for (int i = 0; i < FILES; i++)
		create(prefix, i, O_RDWR);
	report("opened");
}

static int appended[WRITERS];

static void *append(void *number)
{
	pthread_barrier_wait(&together);
	if (write(appended[(long)number], page, WRITE_BYTES) < 0 &&
	    !__atomic_fetch_add(&failures, 1, __ATOMIC_RELAXED))
		report_got(0, errno);
	return NULL;
}

/* The host does not cache appends, so they take no memory but the relay's. */
static void appends(const char *prefix)
{
	page = mmap(NULL, WRITE_BYTES, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	work_ready();
	await_step("open");
	for (int i = 0; i < WRITERS; i++) {
		appended[i] = create(prefix, i, O_WRONLY | O_APPEND);
		MUST(write(appended[i], "x", 1) == 1);
	}
	start_threads(WRITERS, append);
	report("opened");
	await_step("go");
	pthread_barrier_wait(&together);
}

static const struct {
	const char *name;
	void (*run)(const char *argument);
} modes[] = {
	{ "checkpoints", checkpoints },
	{ "restores", restores },
	{ "calls", calls },
	{ "connections", connections },
	{ "signals", signals },
	{ "forks", forks },
	{ "child", child },
	{ "deputy", deputy },
	{ "files", files },
	{ "appends", appends },
};

int main(int argc, char **argv)
{
	work_begin(argc, argv);
	for (size_t i = 0; i < sizeof(modes) / sizeof(*modes); i++) {
		if (argc == 4 && !strcmp(argv[2], modes[i].name)) {
			modes[i].run(argv[3]);
			work_idle();
			return work_end();
		}
	}
	fprintf(stderr, "usage: %s STOP MODE ARGUMENT\n", argv[0]);
	return 2;
}
