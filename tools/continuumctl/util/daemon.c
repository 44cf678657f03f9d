// SPDX-License-Identifier: GPL-2.0
/*
 * The client side of continuumd's unix socket.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/message.h"
#include "daemon.h"

int daemon_connect(void)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	const char *path = getenv(DAEMON_SOCKET_ENV);
	int fd;
	int result;

	if (!path)
		path = DAEMON_SOCKET;
	if (strlen(path) >= sizeof(address.sun_path))
		return -ENAMETOOLONG;
	strcpy(address.sun_path, path);
	fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return -errno;
	while (connect(fd, (struct sockaddr *)&address, sizeof(address))) {
		if (errno == EINTR)
			continue;
		result = -errno;
		close(fd);
		return result;
	}
	return fd;
}

int daemon_send(int socket, const struct daemon_request *request, const int *fds, unsigned int count)
{
	struct daemon_request whole = *request;
	struct statx st;

	if ((whole.type == DAEMON_START || whole.type == DAEMON_DEPUTY) &&
	    !statx(AT_FDCWD, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO | STATX_MNT_ID, &st))
		whole.place = (struct daemon_place){
			makedev(st.stx_dev_major, st.stx_dev_minor), st.stx_ino, st.stx_mnt_id,
		};
	return message_send(socket, &whole, sizeof(whole), fds, count, 0);
}

int daemon_receive(int socket, struct daemon_reply *reply, int *fd)
{
	ssize_t got = message_receive(socket, reply, sizeof(*reply), fd, 1, 0);

	if (got < 0)
		return (int)got;
	if (got != sizeof(*reply))
		return -ECONNRESET;	/* continuumd died, or its version differs */
	reply->text[sizeof(reply->text) - 1] = '\0';
	return 0;
}

int daemon_ask_with(const struct daemon_request *request, const int *fds, unsigned int count,
		    struct daemon_reply *reply, int *fd)
{
	int socket = daemon_connect();
	int result;

	if (socket < 0)
		return socket;
	result = daemon_send(socket, request, fds, count);
	if (!result)
		result = daemon_receive(socket, reply, fd);
	close(socket);
	return result;
}

int daemon_ask(__u32 type, struct daemon_reply *reply)
{
	const struct daemon_request request = { .version = DAEMON_VERSION, .type = type };
	int fd = -1;
	int result = daemon_ask_with(&request, NULL, 0, reply, &fd);

	if (fd >= 0)
		close(fd);
	return result;
}
