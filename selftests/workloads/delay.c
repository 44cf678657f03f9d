// SPDX-License-Identifier: GPL-2.0
/*
 * delay.c - holds a program up at random, as a busy computer does; for LD_PRELOAD
 *
 * A workload has to pass whenever its processes and threads get their turn, or it blames a move for a
 * race of its own, once in hundreds of runs.  With pauses before and after the calls by which they
 * meet it takes a few runs (Edelstein et al., "Multithreaded Java program test generation", 2002).
 */
#include <dlfcn.h>
#include <errno.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>

/* unistd.h and its like would declare what is defined below, with other types */
long syscall(long number, ...);

/* Often a little, seldom long.  Safe in a signal handler, and no cancellation point. */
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

/* Each takes no more than six integers or pointers, and returns one. */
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
