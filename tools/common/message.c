// SPDX-License-Identifier: GPL-2.0
/* Messages with descriptors on unix sockets. */
#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "message.h"

#define FDS_MAX		253	/* SCM_MAX_FD of the kernel */

union control {
	struct cmsghdr header;
	char space[CMSG_SPACE(FDS_MAX * sizeof(int))];
};

int message_send(int socket, const void *data, size_t size, const int *fds, unsigned int count,
		 int flags)
{
	union control control = { 0 };
	struct iovec vector = { .iov_base = (void *)data, .iov_len = size };
	struct msghdr packet = { .msg_iov = &vector, .msg_iovlen = 1 };
	struct cmsghdr *header;

	if (count > FDS_MAX)
		return -EMFILE;
	if (count) {
		packet.msg_control = &control;
		packet.msg_controllen = CMSG_SPACE(count * sizeof(int));
		header = CMSG_FIRSTHDR(&packet);
		header->cmsg_level = SOL_SOCKET;
		header->cmsg_type = SCM_RIGHTS;
		header->cmsg_len = CMSG_LEN(count * sizeof(int));
		memcpy(CMSG_DATA(header), fds, count * sizeof(int));
	}
	while (sendmsg(socket, &packet, MSG_NOSIGNAL | flags) < 0)
		if (errno != EINTR)
			return -errno;
	return 0;
}

ssize_t message_receive(int socket, void *data, size_t size, int *fds, unsigned int count, int flags)
{
	union control control = { 0 };
	struct iovec vector = { .iov_base = data, .iov_len = size };
	struct msghdr packet = { .msg_iov = &vector, .msg_iovlen = 1 };
	ssize_t got;

	if (count > FDS_MAX)
		return -EMFILE;
	for (unsigned int i = 0; i < count; i++)
		fds[i] = -1;
	if (count) {
		packet.msg_control = &control;
		packet.msg_controllen = CMSG_LEN(count * sizeof(int));	/* padding would hold one more */
	}
	while ((got = recvmsg(socket, &packet, MSG_CMSG_CLOEXEC | flags)) < 0)
		if (errno != EINTR)
			return -errno;
	if (CMSG_FIRSTHDR(&packet) && control.header.cmsg_level == SOL_SOCKET &&
	    control.header.cmsg_type == SCM_RIGHTS)
		memcpy(fds, CMSG_DATA(&control.header), control.header.cmsg_len - CMSG_LEN(0));
	return got;
}
