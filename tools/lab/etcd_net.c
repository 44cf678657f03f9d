// SPDX-License-Identifier: GPL-2.0
/*
 * The network of "lab up --etcd". The members run on the host, where they cost far less than in an
 * emulated node, in namespaces of their own. A tap device there is one more port of the switch.
 *
 * The process of this file relays the frames. It is also PID 1 of the members, so they die with it,
 * and it exits when the daemon does. "lab etcd" finds it through the file etcd/pid.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "labd.h"

#define LINK_FD		3
#define MEMBERS		3
#define FIRST_ADDRESS	101
#define MTU		60000

static void must(bool good, const char *what)
{
	if (good)
		return;
	fprintf(stderr, "labd: etcd's network: %s: %s\n", what, strerror(errno));
	_exit(1);
}

static void write_text(const char *path, const char *format, unsigned int id)
{
	int fd = open(path, O_WRONLY);

	must(fd >= 0 && dprintf(fd, format, id) > 0, path);
	close(fd);
}

static void bring_up(int sock, const char *name, const char *address)
{
	struct ifreq r = {};
	struct sockaddr_in *in = (struct sockaddr_in *)&r.ifr_addr;

	snprintf(r.ifr_name, sizeof(r.ifr_name), "%s", name);
	in->sin_family = AF_INET;
	inet_pton(AF_INET, address, &in->sin_addr);
	must(!ioctl(sock, SIOCSIFADDR, &r) && !ioctl(sock, SIOCGIFFLAGS, &r), name);
	r.ifr_flags |= IFF_UP;
	must(!ioctl(sock, SIOCSIFFLAGS, &r), name);
}

static int make_tap(void)
{
	struct ifreq r = { .ifr_name = "tap", .ifr_flags = IFF_TAP | IFF_NO_PI };
	int tap = open("/dev/net/tun", O_RDWR), sock = socket(AF_INET, SOCK_DGRAM, 0);
	char name[IFNAMSIZ], address[INET_ADDRSTRLEN];

	must(tap >= 0 && !ioctl(tap, TUNSETIFF, &r), "/dev/net/tun");
	r.ifr_mtu = MTU;
	must(!ioctl(sock, SIOCSIFMTU, &r), "MTU");
	bring_up(sock, "lo", "127.0.0.1");
	for (int i = 0; i < MEMBERS; i++) {
		snprintf(name, sizeof(name), i ? "tap:%d" : "tap", i);
		snprintf(address, sizeof(address), "10.77.0.%d", FIRST_ADDRESS + i);
		bring_up(sock, name, address);
	}
	close(sock);
	return tap;
}

static void relay(int tap)
{
	struct pollfd fds[] = { { .fd = LINK_FD, .events = POLLIN }, { .fd = tap, .events = POLLIN } };
	static struct { uint32_t length; char data[80 << 10]; } frame;
	ssize_t n;

	while (poll(fds, 2, -1) > 0) {
		if (fds[0].revents) {
			if (recv(LINK_FD, &frame, sizeof(frame.length), MSG_WAITALL) != sizeof(frame.length))
				return;
			n = ntohl(frame.length);
			if (n > (ssize_t)sizeof(frame.data) || recv(LINK_FD, frame.data, n, MSG_WAITALL) != n)
				return;
			must(write(tap, frame.data, n) == n, "write");
		}
		if (fds[1].revents && (n = read(tap, frame.data, sizeof(frame.data))) > 0) {
			frame.length = htonl(n);
			if (send(LINK_FD, &frame, sizeof(frame.length) + n, 0) < 0)
				return;
		}
	}
}

int etcd_net_start(struct lab *lab)
{
	unsigned int uid = geteuid(), gid = getegid();
	int link[2], tap;
	FILE *file;
	char ready;
	pid_t pid;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, link) < 0)
		return -1;
	pid = syscall(SYS_clone, CLONE_NEWUSER | CLONE_NEWNET | CLONE_NEWPID | SIGCHLD, 0, 0, 0, 0);
	if (pid == 0) {
		dup2(link[1], LINK_FD);
		close_range(LINK_FD + 1, ~0U, 0);
		signal(SIGCHLD, SIG_IGN);
		write_text("/proc/self/setgroups", "deny", 0);
		write_text("/proc/self/uid_map", "0 %u 1", uid);
		write_text("/proc/self/gid_map", "0 %u 1", gid);
		tap = make_tap();
		close_range(0, STDERR_FILENO, 0);
		if (write(LINK_FD, "", 1) == 1)
			relay(tap);
		_exit(0);
	}
	close(link[1]);
	if (pid < 0 || read(link[0], &ready, 1) != 1 || !(file = fopen("etcd/pid", "we")))
		return -1;
	fprintf(file, "%d\n", pid);
	switch_attach(&lab->sw, lab->nr_nodes, link[0]);
	lab->sw.ports[lab->nr_nodes].is_etcd = true;
	return fclose(file);
}
