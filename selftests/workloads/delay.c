// SPDX-License-Identifier: GPL-2.0
/*
 * An LD_PRELOAD library that delays a program at random, as a busy machine does.
 *
 * A workload must pass under any schedule. Otherwise a race of its own looks like a migration bug
 * once in hundreds of runs. Delays around synchronizing calls expose such a race within a few runs
 * (Edelstein et al., "Multithreaded Java program test generation", 2002).
 */
#include <dlfcn.h>
#include <errno.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>

/* unistd.h and similar headers would conflict with the wrappers defined below. */
long syscall(long number, ...);

/* Sleep, usually briefly. This is async-signal-safe and not a cancellation point. */
static void delay(void)
{
	struct timespec t = {};
	int err = errno;
	uint32_t r[2];

	if (syscall(SYS_getrandom, r, sizeof(r), 0) == sizeof(r) && r[0] % 4 == 0) {
		t.tv_nsec = r[1] % (r[0] % 1024 == 0 ? 999999999 : r[0] % 64 == 0 ? 100000000 : 4000000);
		syscall(SYS_nanosleep, &t, NULL);
	}
	errno = err;
}

/* A wrapped function takes at most six integers or pointers and returns one. */
#define DELAYED(name)									\
static long (*next_##name)(long, long, long, long, long, long);				\
__attribute__((constructor)) static void find_##name(void)				\
{											\
	next_##name = dlsym(RTLD_NEXT, #name);						\
}											\
long delayed_##name(long a, long b, long c, long d, long e, long f) __asm__(#name);	\
long delayed_##name(long a, long b, long c, long d, long e, long f)			\
{											\
	long result;									\
											\
	delay();									\
	result = next_##name(a, b, c, d, e, f);						\
	delay();									\
	return result;									\
}

DELAYED(access)
DELAYED(epoll_wait)
DELAYED(fork)
DELAYED(kill)
DELAYED(poll)
DELAYED(pthread_create)
DELAYED(pthread_kill)
DELAYED(read)
DELAYED(recvmsg)
DELAYED(sem_post)
DELAYED(semop)
DELAYED(sendmsg)
DELAYED(setitimer)
DELAYED(setpgid)
DELAYED(setsid)
DELAYED(timer_settime)
DELAYED(timerfd_settime)
DELAYED(waitpid)
DELAYED(write)
