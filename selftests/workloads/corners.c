// SPDX-License-Identifier: GPL-2.0
/*
 * Rare states in which a freeze can find a process.
 *
 *   corners STOP masked|allocating|execute_only
 */
#include "workload.h"
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>

static char *volatile padding;

static void do_nothing(int sig)
{
	(void)sig;
}

/* The handler's frame may lie where the restarted call has its remaining time. */
static void *wait_masked(void *depth)
{
	const struct timespec timeout = { .tv_sec = 15 };
	int epoll = epoll_create1(0);
	uint64_t began = clock_ns(CLOCK_MONOTONIC), mask = 1ull << (SIGUSR1 - 1);
	struct epoll_event event;
	long ret;

	padding = alloca(16 * (size_t)depth + 1);
	ret = syscall(SYS_epoll_pwait2, epoll, &event, 1, &timeout, &mask, sizeof(mask));
	VERIFY(ret ? errno == EINTR : clock_ns(CLOCK_MONOTONIC) - began >= 15 * SEC);
	return NULL;
}

static void masked(void)
{
	pthread_t thread[4];

	signal(SIGUSR1, do_nothing);
	for (size_t i = 0; i < 4; i++)
		MUST(!pthread_create(&thread[i], NULL, wait_masked, (void *)i));
	pause_ms(1000);
	for (int i = 0; i < 4; i++)
		pthread_kill(thread[i], SIGUSR1);
	work_ready();
	for (int i = 0; i < 4; i++)
		pthread_join(thread[i], NULL);
}

static void allocating(void)
{
	int fd = memfd_create("allocating", 0);

	work_ready();
	while (working())
		for (int i = 0; i < 50; i++)
			MUST(!fallocate(fd, 0, 0, 8 << 20) && !ftruncate(fd, 0));
}

static void execute_only(void)
{
	unsigned char *code = mmap(NULL, 1, PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	MUST(code != MAP_FAILED);
	*code = 0xc3;		/* ret */
	MUST(!mprotect(code, 1, PROT_EXEC));
	work_ready();
	work_idle();
	((void (*)(void))code)();
}

int main(int argc, char **argv)
{
	work_begin(argc, argv);
	MUST(argc == 3);
	if (!strcmp(argv[2], "masked"))
		masked();
	else if (!strcmp(argv[2], "allocating"))
		allocating();
	else
		execute_only();
	work_idle();
	return work_end();
}
