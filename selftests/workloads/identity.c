// SPDX-License-Identifier: GPL-2.0
/*
 * Workload that checks its host name, its addresses and its pids on every node.
 *
 *   identity STOP [THREADS]
 *
 * It describes the machine at the start and compares that with what it sees later. On each node
 * that it reaches, it then creates THREADS threads, one after another, and prints "on NODE". At the
 * end it prints the lowest and highest id that it has had, and how often the ids wrapped around.
 */
#include "workload.h"
#include <arpa/inet.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <linux/continuum.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <pthread.h>
#include <sys/ioctl.h>
#include <sys/utsname.h>

static pid_t lowest, highest, last;
static unsigned int wraps;

static unsigned int address_of(const struct sockaddr *address)
{
	return ((const struct sockaddr_in *)address)->sin_addr.s_addr;
}

static void describe_ioctls(FILE *out, int family)
{
	struct ifreq list[16];
	struct ifconf size = { 0 }, conf = { .ifc_len = sizeof(list), .ifc_req = list };
	int fd = socket(family, SOCK_DGRAM, 0);

	MUST(fd >= 0 && !ioctl(fd, SIOCGIFCONF, &size) && !ioctl(fd, SIOCGIFCONF, &conf));
	VERIFY(conf.ifc_len > (int)sizeof(*list) && size.ifc_len == conf.ifc_len);
	for (struct ifreq *i = list; i < list + conf.ifc_len / sizeof(*i); i++) {
		fprintf(out, "%s %x %u", i->ifr_name, address_of(&i->ifr_addr),
			if_nametoindex(i->ifr_name));
		MUST(!ioctl(fd, SIOCGIFHWADDR, i));
		for (int k = 0; k < 6; k++)
			fprintf(out, ":%hhx", i->ifr_hwaddr.sa_data[k]);
		fputs(", ", out);
	}
	close(fd);
}

/* Ask through a socket that was opened on the first node. */
static void describe_netlink(FILE *out, int fd)
{
	struct {
		struct nlmsghdr head;
		struct ifaddrmsg body;
	} ask = { { sizeof(ask), RTM_GETADDR, NLM_F_REQUEST | NLM_F_DUMP, 0, 0 },
		  { .ifa_family = AF_INET } };
	static struct nlmsghdr answer[512];

	MUST(send(fd, &ask, sizeof(ask), 0) == sizeof(ask));
	for (;;) {
		ssize_t len = recv(fd, answer, sizeof(answer), 0);

		MUST(len > 0);
		for (struct nlmsghdr *m = answer; NLMSG_OK(m, len); m = NLMSG_NEXT(m, len)) {
			if (m->nlmsg_type != RTM_NEWADDR)
				return;
			fprintf(out, "%x, ", *(unsigned int *)RTA_DATA(IFA_RTA(NLMSG_DATA(m))));
		}
	}
}

static char *describe(int netlink)
{
	struct ifaddrs *all;
	struct utsname names;
	char *text;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	MUST(out && !uname(&names) && !getifaddrs(&all));
	fprintf(out, "%s %s, ", names.nodename, names.domainname);
	for (struct ifaddrs *i = all; i; i = i->ifa_next)
		if (i->ifa_addr && i->ifa_addr->sa_family == AF_INET)
			fprintf(out, "%s %x, ", i->ifa_name, address_of(i->ifa_addr));
	freeifaddrs(all);
	describe_ioctls(out, AF_INET);
	describe_ioctls(out, AF_UNIX);
	describe_netlink(out, netlink);
	fclose(out);
	return text;
}

static void *note_id(void *unused)
{
	pid_t id = gettid();

	wraps += id <= last;
	last = id;
	lowest = id < lowest ? id : lowest;
	highest = id > highest ? id : highest;
	return unused;
}

int main(int argc, char **argv)
{
	struct ctm_info info = { .size = sizeof(info) };
	int device = open("/dev/continuum", O_RDWR);
	int netlink = socket(AF_NETLINK, SOCK_RAW, NETLINK_ROUTE);
	unsigned int host = 0;
	char *first, *now;
	pthread_t thread;

	work_begin(argc, argv);
	MUST(device >= 0 && netlink >= 0);
	lowest = highest = last = getpid();
	first = describe(netlink);
	work_ready();
	for (; working(); pause_ms(100)) {
		info.gpid = 0;
		MUST(!ioctl(device, CTM_IOC_INFO, &info));
		if (info.host == host)
			continue;
		host = info.host;
		now = describe(netlink);
		if (strcmp(first, now))
			fail("on %s: %s instead of %s", info.host_name, now, first);
		for (int i = argc > 2 ? atoi(argv[2]) : 3; i > 0; i--)
			MUST(!pthread_create(&thread, NULL, note_id, NULL) &&
			     !pthread_join(thread, NULL));
		printf("on %s\n", info.host_name);
		fflush(stdout);
	}
	printf("ids %d %d %u\n", lowest, highest, wraps);
	return work_end();
}
