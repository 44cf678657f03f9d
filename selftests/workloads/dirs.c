// SPDX-License-Identifier: GPL-2.0
/*
 * Workload that reads directories of which each node has its own copy.
 *
 * One directory is at its start and one is partly read. Once the file STOP.more exists, the program
 * reads to the end. Each entry that exists at that point must be seen exactly once.
 */
#include "workload.h"
#include <dirent.h>
#include <fcntl.h>
#include <sys/syscall.h>

static long entries(int fd, size_t room)
{
	static char buf[4096];
	long n = syscall(SYS_getdents64, fd, buf, room), at, count = 0;

	VERIFY(n >= 0);
	for (at = 0; at < n; at += *(unsigned short *)(buf + at + 16))
		count++;
	return count;
}

/* Read exactly one entry, whatever the length of its name. */
static bool read_one(int fd)
{
	static char buf[512];
	size_t room;

	for (room = 24; room < sizeof(buf); room += 8)
		if (syscall(SYS_getdents64, fd, buf, room) > 0)
			return true;
	return false;
}

static long rest(int fd)
{
	long n, all = 0;

	while ((n = entries(fd, 4096)) > 0)
		all += n;
	return all;
}

int main(int argc, char **argv)
{
	int fresh = open("/tmp", O_RDONLY | O_DIRECTORY), part = open("/tmp", O_RDONLY | O_DIRECTORY), now;
	bool read_all = false;
	char more[512];

	work_begin(argc, argv);
	snprintf(more, sizeof(more), "%s.more", argv[1]);
	MUST(fresh >= 0 && part >= 0 && read_one(part));
	work_ready();
	while (working()) {
		if (!read_all && !access(more, F_OK)) {
			VERIFY(rest(part) > 0);
			read_all = true;
			printf("more\n");
			fflush(stdout);
		}
		pause_ms(50);
	}
	if (read_all)
		VERIFY(rest(part) == 0);
	now = open("/tmp", O_RDONLY | O_DIRECTORY);
	VERIFY(rest(fresh) == rest(now));
	VERIFY(!lseek(part, 0, SEEK_SET) && !lseek(now, 0, SEEK_SET) && rest(part) == rest(now));
	return work_end();
}
