// SPDX-License-Identifier: GPL-2.0
/*
 * continuumctl run.
 */
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <linux/kcmp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/config.h"
#include "common/deputy.h"
#include "common/fdinfo.h"
#include "common/tty.h"
#include "continuumctl/util/baseline.h"
#include "continuumctl/util/daemon.h"
#include "continuumctl/util/home_need.h"
#include "continuumctl/util/launch.h"
#include "continuumctl/util/output.h"
#include "continuumctl/util/repeats.h"
#include "continuumctl/util/start_request.h"

#define TELL_WAIT_S	10
#define AGAIN		(-1)	/* in the place of an exit status */
#define HANG_UP_MS	5000	/* how long continuumd may take to cancel a start */

/* Like fail(), but evaluates to RUN_FAILED. */
#define failed(error, ...)	(fail(error, __VA_ARGS__), RUN_FAILED)

static int parse_number(const char *text, uint32_t *number)
{
	unsigned long long value;
	char *end;

	errno = 0;
	value = strtoull(text, &end, 10);
	if (errno || *text < '0' || *text > '9' || *end || value > UINT32_MAX)
		return -EINVAL;
	*number = (uint32_t)value;
	return 0;
}

int parse_time(const char *text, uint32_t *ms)
{
	return config_parse_milliseconds(text, ms) ? -EINVAL : 0;
}

int parse_protect(const char *text, uint32_t *ms)
{
	*ms = 0;
	if (!strcmp(text, "off") || (!parse_time(text, ms) && *ms >= CTM_PROTECT_MIN_MS))
		return DONE;
	return usage_error("--protect needs a time of at least 1s, such as 10s or 5m, not \"%s\"", text);
}

/* Return: DONE or USAGE */
static int parse_run_options(int argc, char **argv, struct run_options *opts)
{
	static const struct option longs[] = {
		{ "to", required_argument, NULL, 't' },
		{ "queue", no_argument, NULL, 'q' },
		{ "cpu", required_argument, NULL, 'C' },
		{ "pin", no_argument, NULL, 'p' },
		{ "ttl", required_argument, NULL, 'l' },
		{ "lease", required_argument, NULL, 'L' },
		{ "protect", required_argument, NULL, 'P' },
		{ "linger", no_argument, NULL, 'g' },
		{ "fs", required_argument, NULL, 'f' },
		{ "detach", no_argument, NULL, 'd' },
		{ 0 }
	};
	int option;

	while ((option = next_option(argc, argv, "+dj", longs)) > 0) {
		if (option == 't')
			opts->to = optarg;
		else if (option == 'q')
			opts->queue = true;
		else if (option == 'C')
			opts->cpu = optarg;
		else if (option == 'p')
			opts->pin = true;
		else if (option == 'g')
			opts->linger = true;
		else if (option == 'f' && strcmp(optarg, "home") && strcmp(optarg, "host"))
			return usage_error("--fs needs \"home\" or \"host\", not \"%s\"", optarg);
		else if (option == 'f')
			opts->host_fs = !strcmp(optarg, "host");
		else if (option == 'd')
			opts->detach = true;
		else if (option == 'j')
			opts->json = true;
		else if (option == 'l' && (parse_number(optarg, &opts->ttl) || !opts->ttl))
			return usage_error("--ttl needs a number above 0, not \"%s\"", optarg);
		else if (option == 'P' && parse_protect(optarg, &opts->protect_ms))
			return USAGE;
		else if (option == 'L' && parse_time(optarg, &opts->lease_ms))
			return usage_error("--lease needs a time such as 500ms, 10s, 5m or 1h, not \"%s\"", optarg);
	}
	if (option < 0)
		return USAGE;
	if (opts->json && !opts->detach)
		return usage_error("-j requires -d: without it, standard output belongs to the command");
	return optind < argc ? DONE : usage_error("missing command");
}

/* Check that the node exists before starting anything. Return: DONE or an exit status. */
static int check_target(const char *node)
{
	uint32_t id;
	int error;

	if (!node || !strcmp(node, "any") || !strcmp(node, "home"))
		return DONE;
	error = names_find_id(node, &id);
	if (error == -ESRCH)
		return failed(error, "no node \"%s\" in the cluster (see continuumctl peers)", node);
	if (error == -ENOENT)
		return failed(error, "the module is not loaded on this machine (run continuumctl up)");
	if (error == -ENETDOWN)
		return failed(error, "the node is not up (run continuumctl up)");
	return error ? failed(error, "%s: %s", node, strerror(-error)) : DONE;
}

static void tell_absent_node(const char *node)
{
	struct list list = { 0 };
	const struct peer *peer;
	uint32_t id;

	if (names_find_id(node, &id))
		return;
	cluster_survey(NULL, &list);
	for (peer = list.items; peer < (const struct peer *)list.items + list.count; peer++)
		if (peer->id == id && (peer->state == CTM_NL_PEER_DEAD || peer->state == CTM_NL_PEER_LEFT))
			fprintf(stderr, "continuumctl: %s is down; the job waits until it is back\n", node);
		else if (peer->id == id && strstr(peer->why, "older kernel"))
			fprintf(stderr, "continuumctl: %s has an older kernel; the job waits for its upgrade\n", node);
	free(list.items);
}

/* ---- starting the process ---- */

static int connect_daemon(void)
{
	int socket = daemon_connect();

	if (socket == -ENOENT || socket == -ECONNREFUSED)
		fail(socket, "continuumd is not running on this machine (run continuumctl up)");
	else if (socket < 0)
		fail(socket, "continuumd: %s", strerror(-socket));
	return socket;
}

static int report_refusal(const struct daemon_reply *reply)
{
	const char *text = reply->text[0] ? reply->text : strerror((int)reply->error);

	if (reply->stage != DAEMON_STAGE_COMMAND)
		return failed(-(int)reply->error, "%s", text);
	if (!strncmp(text, "exec ", 5))
		text += 5;
	fail(-(int)reply->error, "%s", text);
	return reply->error == ENOENT ? RUN_NOT_FOUND : RUN_NOT_EXEC;
}

/* Return a blocked, pending signal that would terminate this program, or 0. */
static int pending_fatal_signal(void)
{
	static const int ends[] = { SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGALRM };
	uint64_t harmless = deputy_first_signals()->ignored | deputy_first_signals()->blocked;
	sigset_t pending;

	sigpending(&pending);
	for (size_t i = 0; i < sizeof(ends) / sizeof(ends[0]); i++)
		if (sigismember(&pending, ends[i]) && !(harmless & SIGNAL_BIT(ends[i])))
			return ends[i];
	return 0;
}

/* Die from the pending signal @sig, because our parent distinguishes that from a normal exit. */
static int die_from_signal(int sig)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, sig);
	sigprocmask(SIG_UNBLOCK, &set, NULL);	/* the signal is delivered here */
	return 128 + sig;
}

/* A job or a build must not skip a step, or fail, because continuumd restarts. */
static bool is_patient(const struct run_options *opts)
{
	int device = continuum_open();
	bool patient = device >= 0 && (opts->dies_alike || !continuum_info(device, 0, &(struct ctm_info){ 0 }));

	close(device);
	return patient;
}

static bool lacks_daemon(void)
{
	int socket = daemon_connect();

	close(socket);
	return socket == -ENOENT || socket == -ECONNREFUSED;
}

/* A daemon that stops still listens for a while after it has taken the node down. */
static bool is_node_down(void)
{
	struct node node;

	return !cluster_survey(&node, NULL) && !node.up;
}

static void await_daemon(const struct run_options *opts, bool has_stopped)
{
	for (int waited = 0; waited < DAEMON_RESTART_S && is_patient(opts) &&
			     (lacks_daemon() || (has_stopped && is_node_down())); waited++) {
		if (waited == TELL_WAIT_S)
			fputs("continuumctl: waiting for continuumd to start (see continuumctl up)\n", stderr);
		sleep(1);
	}
}

/*
 * Signals are blocked, so poll for them. On a terminating signal, shut down the socket to cancel
 * the start, but keep waiting: the reply may already be on its way. A process that did start needs
 * its deputy, which then forwards the signal.
 */
static int await_reply(const struct run_options *opts, int socket, struct daemon_reply *reply, int *device)
{
	struct pollfd poll_socket = { .fd = socket, .events = POLLIN };
	int error, sig = 0;

	while (poll(&poll_socket, 1, sig ? HANG_UP_MS : 200) <= 0) {
		if (sig)		/* continuumd does not respond */
			return die_from_signal(sig);
		sig = pending_fatal_signal();
		if (sig)
			shutdown(socket, SHUT_WR);
	}
	error = daemon_receive(socket, reply, device);
	if (error && sig)
		return die_from_signal(sig);
	/* The daemon has exited without reading the request. After a plain end of file, the job may run. */
	if (error == -ECONNRESET && poll_socket.revents & POLLERR && is_patient(opts))
		return AGAIN;
	if (error)
		return failed(error, "continuumd: %s", strerror(-error));
	if (reply->error == ESHUTDOWN && is_patient(opts))
		return AGAIN;
	return reply->error ? report_refusal(reply) : DONE;
}

static int request_start(const struct start_request *req, const struct run_options *opts,
			 struct daemon_reply *reply, int *device)
{
	struct daemon_request request = {
		.version = DAEMON_VERSION,
		.type = DAEMON_START,
		.flags = opts->detach ? DAEMON_DETACH : 0,
		.log_fds = req->log_fds,
	};
	int ticket = open_ticket(&request.ticket);	/* this may migrate the caller, and wait */
	int status, socket;

	if (ticket < 0)
		return RUN_FAILED;
	deputy_block_signals();
	socket = connect_daemon();
	if (socket < 0) {
		close(ticket);
		return RUN_FAILED;
	}
	status = daemon_send(socket, &request, req->fds, req->count);
	if ((status == -EPIPE || status == -ECONNRESET) && is_patient(opts))
		status = AGAIN;
	else if (status)
		status = failed(status, "continuumd: %s", strerror(-status));
	else
		status = await_reply(opts, socket, reply, device);
	close(ticket);
	close(socket);
	return status;
}

/* A node that stops moves or saves the calling job, which must not skip a step meanwhile. */
static int start_patiently(const struct start_request *req, const struct run_options *opts,
			   struct daemon_reply *reply, int *device)
{
	sigset_t mask;
	int status;

	sigprocmask(SIG_BLOCK, NULL, &mask);
	while ((status = request_start(req, opts, reply, device)) == AGAIN) {
		sigprocmask(SIG_SETMASK, &mask, NULL);
		sleep(1);
		await_daemon(opts, true);
	}
	return status;
}

/* ---- after the start ---- */

/* No deputy has taken the signal. A shell leaves a loop only if its command dies from Ctrl-C. */
static int status_or_signal(int status)
{
	int sig = pending_fatal_signal();

	fflush(stdout);
	return sig ? die_from_signal(sig) : status;
}

/* The job goes on after a signal, so its GPID is printed in any case. */
static int finish_detached(const struct run_options *opts, uint64_t gpid, struct launch *launch)
{
	int status = launch_await(launch, pending_fatal_signal);

	if (!status)
		print_gpid(gpid, opts->json);
	return status_or_signal(status);
}

/* Its next write would go over a message that we have appended through another open file. */
static bool parent_shares_stderr(void)
{
	for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++)
		if (!syscall(SYS_kcmp, getpid(), getppid(), KCMP_FILE, STDERR_FILENO, fd))
			return !(fcntl(STDERR_FILENO, F_GETFL) & O_APPEND);
	return false;
}

/*
 * A file that another process also has open cannot migrate, and a pipe that we hold never reaches
 * end of file. Only standard error stays usable for our own messages: a regular file is reopened
 * unless our parent has it anyway, and anything else is kept.
 */
void run_release(const int *fds, unsigned int count)
{
	int null = open("/dev/null", O_RDWR | O_CLOEXEC);

	for (unsigned int i = 0; i < count; i++) {
		int fd = fds[i];
		struct stat st;
		int own;

		if (fd > STDERR_FILENO) {
			close(fd);
			continue;
		}
		if (fd == STDERR_FILENO && !fstat(fd, &st) &&
		    (!S_ISREG(st.st_mode) || parent_shares_stderr()))
			continue;
		own = fd == STDERR_FILENO ?
		      open("/proc/self/fd/2", O_WRONLY | O_APPEND | O_CLOEXEC) : -1;
		dup2(own < 0 ? null : own, fd);
		if (own >= 0)
			close(own);
	}
	if (null > STDERR_FILENO)
		close(null);
}

/* The process ended before it got a deputy, so read its exit record. */
static int finish_ended(uint64_t gpid)
{
	struct ctm_wait record;
	int fd = open_device();
	int error = fd < 0 ? fd : continuum_wait(fd, gpid, 0, &record);

	return error ? failed(error, "the process has ended, but its exit status cannot be read: %s", strerror(-error)) :
	       deputy_status(record.status);
}

static int finish_deputy(const struct run_options *opts, uint64_t gpid, int device, struct tty *tty)
{
	struct deputy deputy = {
		.device = device, .gpid = gpid, .tty = tty, .dies_alike = opts->dies_alike,
		.flush = repeats_finish,
	};

	if (opts->started)
		opts->started(&deputy);
	return device < 0 ? status_or_signal(finish_ended(gpid)) : deputy_run(&deputy);
}

/* Such a lock outlasts an exec, but it belongs to this process and cannot be handed to the job. */
static int check_locks(const int *fds, unsigned int count)
{
	struct stat st;

	for (unsigned int i = 0; i < count; i++)
		if (!fstat(fds[i], &st) && S_ISREG(st.st_mode) &&
		    fdinfo_lock_kinds(-1, 0, fds[i]) & 1u << CTM_LOCK_POSIX)
			return failed(-EBUSY,
				      "descriptor %d has an fcntl lock, which a job cannot inherit: take the lock inside the job, or use flock",
				      fds[i]);
	return DONE;
}

#define OUTPUT_MARK	SIGIO	/* for F_SETSIG, which has no other effect on a regular file */

static bool writes_at_end(int fd)
{
	struct stat st;

	return (fcntl(fd, F_GETFL) & O_ACCMODE) == O_WRONLY && !fstat(fd, &st) &&
	       S_ISREG(st.st_mode) && lseek(fd, 0, SEEK_CUR) >= st.st_size;
}

/* A job that runs alone may seek, so the mark of one in the foreground lasts as long as its command. */
static bool is_marked(int fd, bool detach)
{
	pid_t first = fcntl(fd, F_GETOWN);

	return detach ? fcntl(fd, F_GETSIG) == OUTPUT_MARK : first > 0 && !kill(first, 0);
}

/*
 * In "for ...; do continuumctl run -d ...; done >out", or under "xargs -P", all jobs share one
 * offset. A restart of one would cut off what the others have written. So they append, as the jobs
 * of make do. The first job only marks the open file, because a restore can then cut its output back
 * by size. Programs may seek in their other descriptors.
 */
static void share_output(bool detach)
{
	for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++)
		if (writes_at_end(fd) && is_marked(fd, detach))
			fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_APPEND);
	for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++)
		if (writes_at_end(fd) && !is_marked(fd, detach))
			fcntl(fd, detach ? F_SETSIG : F_SETOWN, detach ? OUTPUT_MARK : getpid());
}

/* make has removed its half-written targets by now, so the command must not begin any more. */
static void end_if_interrupted(uint64_t gpid)
{
	int sig = pending_fatal_signal(), fd = sig ? continuum_open() : -1;

	if (fd < 0)
		return;
	continuum_signal(fd, gpid, sig, 0, 0, NULL);
	close(fd);
}

/* A restart cuts a file back, but not a pipe. What lingers would outlast the filter of repeats.h. */
static void watch_output(const struct run_options *opts, uint64_t gpid)
{
	struct stat st;

	if (!opts->protect_ms || !is_pipe_or_socket(STDOUT_FILENO))
		return;
	deputy_block_signals();
	if (opts->linger || fstat(STDOUT_FILENO, &st) || !S_ISFIFO(st.st_mode) || !repeats_listen(gpid))
		fputs("continuumctl: the job writes to a pipe or socket, where a restart repeats its output since the last checkpoint; redirect it to a file to avoid this\n",
		      stderr);
}

int run_process(const struct run_options *opts, struct tty *tty, char **argv)
{
	struct daemon_reply reply;
	struct start_request req;
	struct launch launch;
	int device = -1;
	int status;

	/* A job that maps sssd's cache could not leave, because sssd writes it. See sssd(8). */
	if (!access("/var/lib/sss/mc/passwd", F_OK))
		setenv("SSS_NSS_USE_MEMCACHE", "NO", 0);
	/* All runs of ccache would map one file of hashes, and so keep each other at home. */
	if (!access("/usr/bin/ccache", F_OK) && !getenv("CCACHE_INODECACHE"))
		setenv("CCACHE_NOINODECACHE", "1", 0);
	await_daemon(opts, false);
	if (check_target(opts->to) || launch_prepare(&launch, opts, argv))
		return RUN_FAILED;
	if (opts->queue && opts->to && strcmp(opts->to, "any"))
		tell_absent_node(opts->to);
	status = start_request_build(&req, opts, tty, launch.argv);
	if (status)
		return failed(status, "%s: %s", req.cause, strerror(-status));
	if (opts->detach || opts->protect_ms)
		share_output(opts->detach);
	status = check_locks(req.fds + 1, req.count - 1) ?:
		 start_patiently(&req, opts, &reply, &device);
	if (status)
		return status;
	close(req.fds[0]);
	if (!opts->detach && launch.gate[1] >= 0)
		end_if_interrupted(reply.gpid);
	/* The launcher moves at once, and this command must not count as sharing its files. */
	for (unsigned int i = 1; opts->detach && i < req.count; i++)
		if (req.fds[i] > STDERR_FILENO && req.fds[i] != launch.report[1])
			close(req.fds[i]);
	launch_begin(&launch);
	if (opts->detach)
		return finish_detached(opts, reply.gpid, &launch);
	watch_output(opts, reply.gpid);
	run_release(req.fds + 1, req.count - 1);
	return finish_deputy(opts, reply.gpid, device, tty);
}

int command_run(int argc, char **argv)
{
	struct run_options opts = { 0 };
	struct tty tty;
	int status = parse_run_options(argc, argv, &opts);

	if (!status)
		status = baseline_choose(opts.cpu, &opts.cpu_level);
	if (status)
		return status;
	/* make removes a half-written target only if a signal has killed its child. */
	opts.dies_alike = is_run_by_make();
	opts.needs_disk = opts.detach && !opts.host_fs && home_need_programs();
	if (opts.protect_ms)
		home_need_tell(argv + optind, opts.host_fs, opts.detach);
	return run_process(&opts, tty_find(&tty) && tty_claim(&tty) ? &tty : NULL, argv + optind);
}
