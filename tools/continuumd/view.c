// SPDX-License-Identifier: GPL-2.0
/*
 * Runs continuum-view. The daemon stays connected to it, and so learns when it ends.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/devices.h"
#include "common/view_proto.h"
#include "log.h"
#include "loop.h"
#include "notify.h"
#include "view.h"

#define PROGRAM		"continuum-view"	/* lies beside the keeper */
#define SOCKET_FD	3
#define RESTART_MS	1000
#define STOP_S		600	/* it takes more than 20 only while the disks are being written */

static const struct sockaddr_un address = { .sun_family = AF_UNIX, .sun_path = VIEW_SOCKET };
static const struct config *configuration;
static struct source service = { .fd = -1 };
static struct timer restart;

static int connect_service(void)
{
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof(address))) {
		close(fd);
		return -1;
	}
	return fd;
}

static _Noreturn void become_service(int listener)
{
	char path[PATH_MAX + sizeof(PROGRAM)];
	const char *slash = strrchr(configuration->keeper, '/');

	snprintf(path, sizeof(path), "%.*s" PROGRAM,
		 slash ? (int)(slash + 1 - configuration->keeper) : 0, configuration->keeper);
	if (setsid() >= 0 && !chdir("/") && dup2(listener, SOCKET_FD) >= 0 &&
	    !fcntl(SOCKET_FD, F_SETFD, 0) && !close_range(SOCKET_FD + 1, ~0U, 0))
		execl(path, PROGRAM, NULL);
	log_error("%s: %s", path, strerror(errno));
	_exit(1);
}

static int start_service(void)
{
	int listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), fd = -1;

	unlink(VIEW_SOCKET);
	if (listener >= 0 && !fchmod(listener, 0600) &&
	    !bind(listener, (const struct sockaddr *)&address, sizeof(address)) &&
	    !listen(listener, SOMAXCONN))
		fd = connect_service();
	if (fd >= 0 && !fork())
		become_service(listener);
	if (fd < 0)
		log_error(VIEW_SOCKET ": %s", strerror(errno));
	close(listener);
	return fd;
}

static void start_again(struct timer *timer)
{
	(void)timer;
	view_configure(configuration);
}

static void service_ended(struct source *source, uint32_t events)
{
	(void)events;
	loop_remove(source);
	close(source->fd);
	source->fd = -1;
	timer_set(&restart, RESTART_MS);
}

void view_configure(const struct config *config)
{
	struct view_msg message = { .type = VIEW_CONFIG };

	if (!configuration)	/* saved jobs need this before the service has started */
		devices_publish();
	configuration = config;
	restart.expired = start_again;
	service.ready = service_ended;
	if (service.fd < 0) {
		service.fd = connect_service();
		if (service.fd < 0)
			service.fd = start_service();
		if (service.fd < 0 || loop_add(&service, EPOLLIN))
			timer_set(&restart, RESTART_MS);
	}
	snprintf(message.text, sizeof(message.text), "%s", config->local_paths);
	send(service.fd, &message, sizeof(message), MSG_NOSIGNAL);
}

void view_stop(void)
{
	const struct view_msg message = { .type = VIEW_STOP };
	struct pollfd end = { .fd = service.fd, .events = POLLIN };

	if (send(service.fd, &message, sizeof(message), MSG_NOSIGNAL) < 0)
		return;
	for (int i = 0; i < STOP_S && !end.revents; i++) {
		notify("EXTEND_TIMEOUT_USEC=30000000\nWATCHDOG=1");
		poll(&end, 1, 1000);
	}
	service_ended(&service, 0);
	timer_cancel(&restart);
}
