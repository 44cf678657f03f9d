// SPDX-License-Identifier: GPL-2.0
/*
 * Calls of a job that its home makes or answers, or that bring it home.
 *
 * There are only a few names, ports and keys, so that jobs meet and little is left behind.
 */
#include <dirent.h>
#include <fcntl.h>
#include <linux/netlink.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "common/view_proto.h"
#include "fuzzer.h"

#define NAMES	4
#define PORT	17000
#define KEY	0x46555a00

union address {
	struct sockaddr any;
	struct sockaddr_in in;
	struct sockaddr_un un;
};

static char *pick_path(char *path)
{
	sprintf(path, "/tmp/kernel-fuzz.%u", below(NAMES) + (reckless ? 0 : NAMES * (getpid() % 8)));
	return path;
}

static socklen_t pick_address(int fd, union address *to)
{
	socklen_t length = sizeof(int);
	int family = AF_INET;

	getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &family, &length);
	*to = (union address){ .un.sun_family = family };
	if (family == AF_UNIX) {
		pick_path(to->un.sun_path + below(2));	/* a file, or an abstract name */
	} else {
		to->in.sin_port = htons(PORT + below(NAMES));
		to->in.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	}
	if (mutating && one_in(2))
		mutate(to, 8);
	return mutating && one_in(4) ? below(sizeof(*to)) :
	       family == AF_UNIX ? sizeof(to->un) : sizeof(to->in);
}

/* A pair with a name and a signed message, which the restorer needs CTM_IOC_LAND_SOCKET for. */
static void create_named_pair(int type)
{
	int pair[2];

	if (socketpair(AF_UNIX, type, 0, pair))
		return;
	bind(pair[0], &(struct sockaddr){ .sa_family = AF_UNIX }, sizeof(sa_family_t));
	setsockopt(pair[1], SOL_SOCKET, SO_PASSCRED, &(int){ below(2) }, sizeof(int));
	send(pair[0], "signed", 6, 0);
}

void create_socket(void)
{
	int fd, peer, type = (one_in(2) ? SOCK_STREAM : SOCK_DGRAM) | (one_in(4) ? 0 : SOCK_NONBLOCK);
	union address own;
	socklen_t length;

	if (one_in(4)) {
		create_named_pair(type);
		return;
	}
	if (one_in(8)) {
		socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK, NETLINK_ROUTE);
		return;
	}
	fd = socket(one_in(2) ? AF_INET : AF_UNIX, type, 0);
	length = pick_address(fd, &own);
	if (one_in(2) && !bind(fd, &own.any, length))
		listen(fd, 1);
	else
		connect(fd, &own.any, length);
	if (one_in(2))
		return;
	peer = socket(own.any.sa_family, type | SOCK_NONBLOCK, 0);
	connect(peer, &own.any, length);
	send(peer, "queued", below(7), 0);
	if (type & SOCK_NONBLOCK)
		accept4(fd, NULL, NULL, SOCK_NONBLOCK);
}

void send_descriptor(int fd)
{
	union {
		struct cmsghdr header;
		int words[CMSG_SPACE(sizeof(int)) / sizeof(int)];
	} control = { .header = { CMSG_LEN(sizeof(int)), SOL_SOCKET, SCM_RIGHTS } };
	struct iovec data = { "x", 1 };
	struct msghdr message = {
		.msg_iov = &data, .msg_iovlen = 1,
		.msg_control = &control, .msg_controllen = sizeof(control),
	};

	*(int *)CMSG_DATA(&control.header) = below(JOB_FDS);
	if (mutating)
		mutate(&control, sizeof(control));
	sendmsg(fd, &message, MSG_DONTWAIT);
}

void call_socket(int fd)
{
	static const int levels[] = { SOL_TCP, SOL_IP, SOL_IPV6, SOL_NETLINK };
	static const unsigned long queries[] = { SIOCGIFFLAGS, SIOCGIFADDR, SIOCGIFINDEX };
	union address peer;
	socklen_t length = pick_address(fd, &peer), size = below(64);
	struct ifconf all = { .ifc_len = below(200), .ifc_buf = pick_buffer(200) };
	struct ifreq one = { .ifr_name = "lo" };

	switch (below(8)) {
	case 0:
		connect(fd, &peer.any, length);
		break;
	case 1 ... 2:
		accept4(fd, &peer.any, &length, SOCK_NONBLOCK);
		break;
	case 3:
		sendto(fd, pick_buffer(size), size, MSG_DONTWAIT, &peer.any, length);
		recvfrom(fd, pick_buffer(size), size, MSG_DONTWAIT, &peer.any, &length);
		break;
	case 4:
		send_descriptor(fd);
		break;
	case 5:
		setsockopt(fd, PICK(levels), below(40), pick_buffer(size), size);
		getsockopt(fd, PICK(levels), below(40), pick_buffer(size), &size);
		break;
	case 6:
		ioctl(fd, SIOCGIFCONF, &all);
		ioctl(fd, PICK(queries), &one);
		break;
	default:
		shutdown(fd, below(4));
	}
}

/* The module and the restorer ask the view in these ways, which are open to the job too. */
static void ask_view(int fd)
{
	static const char *const names[] = { CTM_VIEW_XATTR_PATH, CTM_VIEW_XATTR_MAP };
	size_t size = one_in(2) ? 4096 : below(32);
	char adopt[64];

	sprintf(adopt, VIEW_ADOPT "%u%s", below(16), one_in(2) ? "c" : "");
	if (one_in(3))
		ioctl(fd, CTM_VIEW_IOC_HANDLE, below(2));
	else if (one_in(2))
		fgetxattr(fd, PICK(names), pick_buffer(size), size);
	else
		getxattr("/", adopt, pick_buffer(size), size);
}

/* On a remote host, these go through the view. The files that stay open join the job's others. */
void call_path(void)
{
	static const int flags[] = {
		O_RDONLY, O_RDWR | O_CREAT, O_RDWR | O_CREAT, O_RDWR | O_APPEND, O_WRONLY | O_TRUNC,
		O_PATH,
	};
	char path[32], other[32];
	int fd;

	pick_path(path);
	switch (below(8)) {
	case 0:
		remove(path);
		break;
	case 1:
		rename(path, pick_path(other));
		break;
	case 2:
		if (one_in(2))
			mkdir(path, 0700);
		else
			chdir(one_in(2) ? path : "/");
		break;
	case 3:
		fd = open("/tmp", O_RDONLY | O_DIRECTORY);
		getdents64(fd, pick_buffer(100), 100);
		if (!one_in(4))
			close(fd);
		break;
	default:
		fd = open(path, PICK(flags) | O_NONBLOCK, 0600);
		if (one_in(4))
			ask_view(fd);
		call_file(fd);
		if (one_in(2))
			close(fd);
	}
}

/* Calls with paths, which the journal of changes records after a checkpoint. */
void call_names(void)
{
	char path[64], other[32];
	struct statx st;

	pick_path(path);
	pick_path(other);
	if (one_in(8))
		strcat(path, one_in(2) ? "/../kernel-fuzz.0" : "/file");
	switch (below(10)) {
	case 0:
		link(other, path);
		break;
	case 1:
		symlink(one_in(2) ? other : strrchr(other, '/') + 1, path);
		break;
	case 2:
		renameat2(AT_FDCWD, path, AT_FDCWD, other, below(3));
		break;
	case 3:
		truncate(path, below(20000));
		break;
	case 4:
		chmod(path, 0700 | below(0100));
		utimensat(AT_FDCWD, path, NULL, 0);
		break;
	case 5:
		statx(AT_FDCWD, path, 0, STATX_ALL, &st);
		statfs(path, pick_buffer(sizeof(struct statfs)));
		getcwd(pick_buffer(100), 100);
		break;
	case 6:
		close(open(path, O_WRONLY | O_CREAT | O_NONBLOCK | (one_in(2) ? O_EXCL : O_TRUNC), 0600));
		break;
	default:
		remove(path);
	}
}

void call_at_home(void)
{
	struct sembuf post = { .sem_op = 1, .sem_flg = IPC_NOWAIT | (reckless && one_in(2) ? SEM_UNDO : 0) };
	struct ctm_origin ticket = { 0 };
	char path[32];
	int id, key = KEY + (reckless ? (int)below(NAMES) : NAMES + getpid());

	switch (below(7)) {
	case 0:
		mkfifo(pick_path(path), 0600);
		close(open(path, O_RDWR | O_NONBLOCK));
		break;
	case 1:
		id = shmget(key, 4096, IPC_CREAT | 0600);
		shmat(id, NULL, 0);
		if (one_in(2))
			shmctl(id, IPC_RMID, NULL);
		break;
	case 2:
		id = semget(key, 1, IPC_CREAT | 0600);
		semop(id, &post, 1);
		if (one_in(2))
			semctl(id, 0, IPC_RMID);
		break;
	case 3:
		close(open("/proc/net/dev", O_RDONLY));
		break;
	case 4:
		kill(2 + below(32768), 0);
		break;
	case 5:
		if (!vfork()) {
			close(open(pick_path(path), O_RDONLY | O_NONBLOCK));
			execl("/usr/bin/mount", "mount", "--version", NULL);	/* set-user-ID */
			_exit(0);
		}
		break;
	default:
		id = open_device();
		CALL(id, CTM_IOC_ORIGIN, &ticket);
		close(id);
	}
}
