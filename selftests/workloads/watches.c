// SPDX-License-Identifier: GPL-2.0
/*
 * Workload with an inotify instance that is recreated on the destination.
 *
 *   watches STOP DIRECTORY
 *
 * DIRECTORY exists on each node and contains a directory "sub dir" and a file "file". The watches
 * are added once STOP.more exists, because watches added on the home node would stay there. The
 * test covers gaps in the watch descriptors, masks and a one-shot watch.
 */
#include "workload.h"
#include <fcntl.h>
#include <sys/inotify.h>

static int fd;

/* A @wd of 0 expects no event. */
static bool hears(int wd, uint32_t mask, const char *name)
{
	_Alignas(struct inotify_event) char buf[2 * sizeof(struct inotify_event)];
	const struct inotify_event *e = (const void *)buf;

	if (read(fd, buf, name ? sizeof(buf) : sizeof(*e)) < 0)
		return !wd && errno == EAGAIN;
	return e->wd == wd && e->mask == mask && (!name || !strcmp(e->name, name));
}

static void skip_number(void)
{
	int wd = inotify_add_watch(fd, ".", IN_MOVE_SELF);

	MUST(wd > 0 && !inotify_rm_watch(fd, wd) && hears(wd, IN_IGNORED, NULL));
}

int main(int argc, char **argv)
{
	char more[512];

	work_begin(argc, argv);
	snprintf(more, sizeof(more), "%s.more", argv[1]);
	fd = inotify_init1(IN_NONBLOCK);
	MUST(argc == 3 && fd >= 0 && !chdir(argv[2]));
	work_ready();
	while (access(more, F_OK))
		pause_ms(20);
	skip_number();
	MUST(inotify_add_watch(fd, "sub dir", IN_CREATE) == 2);
	MUST(inotify_add_watch(fd, "/usr", IN_MOVE_SELF) == 3);
	skip_number();
	MUST(inotify_add_watch(fd, "file", IN_OPEN | IN_ONESHOT) == 5);
	skip_number();
	printf("more\n");
	fflush(stdout);
	work_idle();

	VERIFY(hears(0, 0, NULL));
	VERIFY(!mkdir("sub dir/new", 0700) && !rmdir("sub dir/new") && hears(2, IN_CREATE | IN_ISDIR, "new"));
	VERIFY(!close(open("file", O_RDONLY)) && hears(5, IN_OPEN, NULL) && hears(5, IN_IGNORED, NULL));
	VERIFY(hears(0, 0, NULL));
	VERIFY(inotify_add_watch(fd, "/usr", IN_MOVE_SELF) == 3 && inotify_add_watch(fd, ".", IN_MOVE_SELF) == 7);
	return work_end();
}
