// SPDX-License-Identifier: GPL-2.0
/*
 * Starts a keeper with its namespaces, cgroup and descriptors.
 *
 * The zygote (tools/keeper/zygote.c) normally creates it, at a third of the cost of a clone and
 * an exec.  Without a working zygote, the daemon falls back to those.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/continuum.h>
#include <limits.h>
#include <linux/sched.h>
#include <sched.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/message.h"
#include "capsule.h"
#include "helper.h"
#include "keeper.h"
#include "log.h"
#include "placement.h"

#define FIRST_FREE_FD	16	/* above every descriptor that a keeper receives */
#define PLACERS_MAX	256	/* helpers of one user that wait for cgroups */

static struct keeper *keepers;

/* What a new keeper receives. */
struct keeper_setup {
	const char *path;
	const char *mode;
	struct capsule capsule;
	int socket;		/* the keeper's end */
	int device;
};

static void die(const char *what)
{
	log_error("keeper: %s: %s", what, strerror(errno));
	_exit(127);
}

static int move_high(int fd)
{
	int moved = fcntl(fd, F_DUPFD, FIRST_FREE_FD);

	if (moved < 0)
		die("descriptors");
	return moved;
}

/* Install @fds from KEEPER_SOCKET_FD upwards, with /dev/null for each -1. */
static void place_descriptors(const int *fds, int given)
{
	int null = open("/dev/null", O_RDWR);
	int places[KEEPER_CODE_FD + 1] = {
		[STDIN_FILENO] = move_high(null),
		[STDOUT_FILENO] = move_high(null),
		[STDERR_FILENO] = move_high(STDERR_FILENO),
	};
	const int count = KEEPER_SOCKET_FD + given;

	for (int i = 0; i < given; i++)
		places[KEEPER_SOCKET_FD + i] = move_high(fds[i] < 0 ? null : fds[i]);

	for (int fd = 0; fd < count; fd++)
		if (dup2(places[fd], fd) < 0)
			die("descriptors");
	if (syscall(SYS_close_range, count, ~0U, 0))
		die("close_range");
}

static void become_keeper(const char *path, const char *mode, const int *fds, int count)
{
	char *const arguments[] = { (char *)"keeper", (char *)mode, NULL };
	sigset_t none;

	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	signal(SIGPIPE, SIG_DFL);
	if (chdir("/"))
		die("/");
	umask(022);
	place_descriptors(fds, count);
	execv(path, arguments);
	die(path);
}

/* ---- the zygote ---- */

#define ZYGOTE_ANSWER_S	5
#define ZYGOTE_AGAIN_MS	30000	/* delay before a failed zygote is replaced */

static struct {
	pid_t pid;		/* 0 if there is none; stays set until it is reaped */
	int socket;		/* -1 if there is no working zygote */
	char path[PATH_MAX];	/* its executable */
	uint64_t failed;	/* time of the last failure in ms, or 0 */
} zygote = { .socket = -1 };

/* The zygote exits when its socket is closed. */
static void zygote_disconnect(void)
{
	if (zygote.socket >= 0)
		close(zygote.socket);
	zygote.socket = -1;
}

static void zygote_failed(const char *what)
{
	log_warning("zygote failed (%s); starting keepers directly", what);
	zygote.failed = loop_now_ms();
	zygote_disconnect();
}

static void zygote_start(const char *path)
{
	const struct timeval patience = { .tv_sec = ZYGOTE_ANSWER_S };
	int pair[2], fds[] = { -1, -1, -1, -1 };

	if (zygote.pid || (zygote.failed && loop_now_ms() - zygote.failed < ZYGOTE_AGAIN_MS))
		return;
	if (strlen(path) >= sizeof(zygote.path) ||
	    socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
		return;
	fds[0] = pair[1];
	zygote.pid = fork();
	if (!zygote.pid)
		become_keeper(path, "zygote", fds, sizeof(fds) / sizeof(fds[0]));
	close(pair[1]);
	if (zygote.pid < 0) {
		zygote.pid = 0;
		close(pair[0]);
		return;
	}
	zygote.socket = pair[0];
	setsockopt(zygote.socket, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
	strcpy(zygote.path, path);
}

/*
 * Return the keeper's pid, 0 if there is no zygote, or -errno.  After -ETIMEDOUT the zygote may
 * still create the keeper, so the descriptors and the capsule must not be reused.
 */
static pid_t zygote_make(const struct keeper_setup *setup)
{
	const int fds[KEEPER_MAKE_FDS] = {
		setup->socket, setup->capsule.process_fd, setup->device, setup->capsule.keeper_fd,
	};
	struct keeper_msg message = { .type = KEEPER_MAKE, .error = !strcmp(setup->mode, "land") };
	ssize_t got;

	if (strcmp(zygote.path, setup->path))
		zygote_disconnect();
	if (zygote.socket < 0)
		zygote_start(setup->path);
	if (zygote.socket < 0)
		return 0;
	if (message_send(zygote.socket, &message, sizeof(message), fds, KEEPER_MAKE_FDS, 0)) {
		zygote_failed("it has ended");
		return 0;
	}
	do
		got = recv(zygote.socket, &message, sizeof(message), 0);
	while (got < 0 && errno == EINTR);
	if (got != sizeof(message) || message.type != KEEPER_MADE) {
		zygote_failed("no answer");
		return -ETIMEDOUT;
	}
	return message.error ? -(pid_t)message.error : (pid_t)message.gpid;
}

void keepers_end(void)
{
	zygote_disconnect();
	if (!zygote.pid)
		return;
	kill(zygote.pid, SIGKILL);	/* it may be stuck */
	waitpid(zygote.pid, NULL, 0);
	zygote.pid = 0;
}

/* Return: pid or -errno */
static pid_t clone_keeper(const struct keeper_setup *setup)
{
	const int fds[] = { setup->socket, setup->capsule.process_fd, setup->device };
	struct clone_args args = {
		.flags = CLONE_NEWPID | CLONE_NEWNS | CLONE_INTO_CGROUP,
		.exit_signal = SIGCHLD,
		.cgroup = (unsigned int)setup->capsule.keeper_fd,
	};
	pid_t pid = zygote_make(setup);

	if (pid)
		return pid;
	pid = (pid_t)syscall(SYS_clone3, &args, sizeof(args));
	if (!pid)
		become_keeper(setup->path, setup->mode, fds, sizeof(fds) / sizeof(fds[0]));
	return pid < 0 ? -errno : pid;
}

static void hang_up(struct keeper *keeper)
{
	if (keeper->source.fd < 0)
		return;
	loop_remove(&keeper->source);
	close(keeper->source.fd);
	keeper->source.fd = -1;
}

/* Return the bytes that the other arrivals of @uid have announced, and not brought yet. */
static uint64_t awaited_bytes(uid_t uid)
{
	uint64_t sum = 0, have;

	for (const struct keeper *k = keepers; k; k = k->next) {
		have = k->uid == uid && k->arriving ? capsule_memory(k->capsule) : UINT64_MAX;
		sum += k->arriving > have ? k->arriving - have : 0;
	}
	return sum;
}

static void place_job(struct keeper *keeper, struct keeper_msg *message)
{
	bool is_guest = !message->place.at_home && !message->place.rebooted;
	int fd;

	message->type = KEEPER_PLACED;
	message->error = (__u32)-capsule_place(keeper->config, keeper->capsule, &message->place,
					       is_guest ? awaited_bytes(keeper->uid) : 0, &fd,
					       message->text, sizeof(message->text));
	keeper->arriving = fd >= 0 ? message->place.rss : 0;
	if (keeper_send(keeper, message, &fd, fd >= 0) && fd >= 0)
		capsule_unplace(fd);
	if (fd >= 0)
		close(fd);
}

static void have_job_placed(struct keeper *keeper, struct keeper_msg *message)
{
	bool over;
	pid_t pid;

	keeper->uid = message->place.uid;
	if (!placement_may_wait(&message->place)) {
		place_job(keeper, message);
		return;
	}
	over = helper_count(HELPER_CGROUP, keeper->uid) >= PLACERS_MAX;
	pid = over ? -1 : helper_fork(HELPER_CGROUP, keeper->uid, &keeper->source.fd, 1);
	if (!pid) {
		place_job(keeper, message);
		_exit(0);
	}
	if (pid > 0)
		return;
	message->type = KEEPER_PLACED;
	message->error = over ? EDQUOT : (__u32)errno;
	snprintf(message->text, sizeof(message->text), "cannot make the job's cgroup%s",
		 over ? " while so many jobs of its user wait for a locked one" : "");
	keeper_send(keeper, message, NULL, 0);
}

static void receive_message(struct source *source, uint32_t events)
{
	struct keeper *keeper = container_of(source, struct keeper, source);
	struct keeper_msg message;
	ssize_t got = recv(source->fd, &message, sizeof(message), MSG_DONTWAIT);

	(void)events;
	if (got < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (got != sizeof(message)) {
		hang_up(keeper);
		return;
	}
	message.text[sizeof(message.text) - 1] = '\0';
	if (message.type == KEEPER_RESTORED)
		keeper->arriving = 0;
	if (message.type == KEEPER_PLACE)
		have_job_placed(keeper, &message);
	else if (keeper->owner)
		keeper->owner->heard(keeper, &message);
}

static int open_setup(const struct config *config, struct keeper_setup *setup, int *socket_here)
{
	int pair[2];
	int result;

	setup->device = open("/dev/continuum", O_RDWR | O_CLOEXEC);
	if (setup->device < 0)
		return -errno;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair)) {
		result = -errno;
		goto err_device;
	}
	result = capsule_create(&setup->capsule, config->family_budget);
	if (result)
		goto err_sockets;
	setup->socket = pair[1];
	*socket_here = pair[0];
	return 0;

err_sockets:
	close(pair[0]);
	close(pair[1]);
err_device:
	close(setup->device);
	return result;
}

static void close_setup(struct keeper_setup *setup)
{
	capsule_close(&setup->capsule);
	close(setup->socket);
	close(setup->device);
}

static struct keeper *spawn(const struct config *config, const char *mode,
			    const struct keeper_owner *owner, void *data)
{
	struct keeper_setup setup = { .path = config->keeper, .mode = mode };
	struct keeper *keeper = calloc(1, sizeof(*keeper));
	int result;

	if (!keeper)
		return NULL;
	result = open_setup(config, &setup, &keeper->source.fd);
	if (result)
		goto err_free;
	keeper->source.ready = receive_message;
	result = loop_add(&keeper->source, EPOLLIN);
	if (result)
		goto err_setup;
	keeper->pid = clone_keeper(&setup);
	if (keeper->pid < 0) {
		result = keeper->pid;
		goto err_loop;
	}
	close_setup(&setup);
	keeper->capsule = setup.capsule.number;
	keeper->config = config;
	keeper->owner = owner;
	keeper->data = data;
	keeper->next = keepers;
	keepers = keeper;
	return keeper;

err_loop:
	loop_remove(&keeper->source);
err_setup:
	close(keeper->source.fd);
	close_setup(&setup);
	capsule_remove(setup.capsule.number, 0);
err_free:
	free(keeper);
	errno = -result;
	return NULL;
}

struct keeper *keeper_spawn(const struct config *config, const char *mode,
			    const struct keeper_owner *owner, void *data)
{
	struct keeper *keeper = spawn(config, mode, owner, data);

	/* Retry with a new capsule.  A late keeper from the zygote is killed with the old one. */
	return keeper || errno != ETIMEDOUT ? keeper : spawn(config, mode, owner, data);
}

int keeper_send(struct keeper *keeper, const struct keeper_msg *message, const int *fds,
		unsigned int count)
{
	return message_send(keeper->source.fd, message, sizeof(*message), fds, count, 0);
}

void keeper_kill(struct keeper *keeper)
{
	kill(keeper->pid, SIGKILL);
}

int keeper_dismiss(struct keeper *keeper)
{
	struct ctm_dismiss dismiss = { .size = sizeof(dismiss), .pid = keeper->pid };
	int device = open("/dev/continuum", O_RDWR | O_CLOEXEC);
	int result;

	if (device < 0)
		return -errno;
	result = ioctl(device, CTM_IOC_DISMISS, &dismiss) ? -errno : 0;
	close(device);
	return result;
}

void keeper_read_messages(struct keeper *keeper)
{
	while (keeper->source.fd >= 0) {
		char byte;
		ssize_t got = recv(keeper->source.fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);

		if (got <= 0)
			return;
		receive_message(&keeper->source, EPOLLIN);
	}
}

bool keeper_reaped(pid_t pid)
{
	struct keeper **at = &keepers;
	struct keeper *keeper;

	if (pid == zygote.pid) {
		zygote.pid = 0;
		if (zygote.socket >= 0)
			zygote_failed("it has ended");
		return true;
	}
	while (*at && (*at)->pid != pid)
		at = &(*at)->next;
	keeper = *at;
	if (!keeper)
		return false;
	*at = keeper->next;
	keeper_read_messages(keeper);
	hang_up(keeper);
	capsule_remove(keeper->capsule, keeper->uid);
	if (keeper->owner)
		keeper->owner->ended(keeper);
	free(keeper);
	return true;
}
