// SPDX-License-Identifier: GPL-2.0
/*
 * Workload that compares every function of the vDSO with its system call.
 *
 *   clocks STOP [orphans|handler|interrupted|ticking]
 *
 * With "orphans" the main thread exits. With "handler" it waits in a signal handler. With
 * "interrupted" that handler has interrupted time() in the vDSO; STOP.go lets it return. With
 * "ticking" it is in such a handler for half of the time, until STOP.go.
 */
#include "workload.h"
#include <dlfcn.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/times.h>

#define SLACK	(5 * SEC)	/* coarse clocks lag, and the nodes' wall clocks differ */

static long (*vdso_getrandom)(void *buffer, size_t len, unsigned int flags, void *state, size_t size);
static unsigned int (*vdso_unlock)(unsigned int *lock, unsigned int tid, uint64_t *pending);
static time_t *guarded;

static uint64_t kernel_ns(clockid_t clock)
{
	struct timespec t;

	syscall(SYS_clock_gettime, clock, &t);
	return t.tv_sec * SEC + t.tv_nsec;
}

static void verify_between(const char *what, uint64_t before, uint64_t now, uint64_t after, uint64_t slack)
{
	if (now + slack < before || now > after + slack)
		fail("%s: %lu is not between %lu and %lu", what, now, before, after);
}

static void verify_clock(clockid_t clock, uint64_t slack)
{
	uint64_t before = kernel_ns(clock), now = clock_ns(clock);

	verify_between("clock_gettime", before, now, kernel_ns(clock), slack);
}

/* times() keeps the distance to CLOCK_MONOTONIC that it had in this thread's first call. */
static void verify_ticks(void)
{
	static __thread uint64_t least, most;
	uint64_t before = kernel_ns(CLOCK_MONOTONIC);
	uint64_t ticks = (uint64_t)times(NULL) * (SEC / sysconf(_SC_CLK_TCK));
	uint64_t after = kernel_ns(CLOCK_MONOTONIC);

	least = least ?: ticks - after;
	most = most ?: ticks - before;
	verify_between("times", before + least, ticks, after + most, SEC / 5);
}

static void verify_newer_functions(void)
{
	uint64_t random[2] = { 0 }, pending = 1;
	unsigned int lock = 7;
	char state[8];

	/* A state of the wrong size makes the vDSO use the system call. */
	if (vdso_getrandom)
		VERIFY(vdso_getrandom(random, 16, 0, state, sizeof(state)) == 16 && random[0] != random[1]);
	if (vdso_unlock)
		VERIFY(vdso_unlock(&lock, 8, &pending) == 7 && pending &&
		       vdso_unlock(&lock, 7, &pending) == 7 && !lock && !pending);
}

static void verify_all(void)
{
	uint64_t before = kernel_ns(CLOCK_REALTIME);
	time_t seconds = time(NULL);
	struct timespec step;
	struct timeval tv;
	unsigned int cpu = ~0u;

	gettimeofday(&tv, NULL);
	verify_between("time", before, seconds * SEC, kernel_ns(CLOCK_REALTIME), SLACK);
	verify_between("gettimeofday", before, tv.tv_sec * SEC, kernel_ns(CLOCK_REALTIME), SLACK);
	verify_clock(CLOCK_MONOTONIC, 0);
	verify_clock(CLOCK_BOOTTIME, 0);
	verify_clock(CLOCK_REALTIME, SLACK);
	verify_clock(CLOCK_REALTIME_COARSE, SLACK);
	verify_clock(CLOCK_MONOTONIC_COARSE, SLACK);
	VERIFY(!clock_getres(CLOCK_MONOTONIC, &step) && step.tv_nsec > 0 && step.tv_nsec <= 10000000);
	VERIFY(!getcpu(&cpu, NULL) && cpu < 4096);
	verify_ticks();
	verify_newer_functions();
}

static void *work(void *last)
{
	do {
		for (int i = 0; i < 20; i++)
			verify_all();
		pause_ms(50);
	} while (working());
	verify_all();
	if (last)
		exit(work_end());
	return NULL;
}

static void wait_in_handler(int sig)
{
	char go[256];

	(void)sig;
	snprintf(go, sizeof(go), "%s.go", work_stop);
	work_ready();
	while (access(go, F_OK) && working())
		pause_ms(100);
	mprotect(guarded, 4096, PROT_READ | PROT_WRITE);
}

static void nap_in_handler(int sig)
{
	(void)sig;
	usleep(20000);
	mprotect(guarded, sizeof(*guarded), PROT_READ | PROT_WRITE);
}

static void tick_until_go(const char *stop)
{
	char go[4096];

	snprintf(go, sizeof(go), "%s.go", stop);
	signal(SIGSEGV, nap_in_handler);
	work_ready();
	while (access(go, F_OK)) {
		MUST(!mprotect(guarded, sizeof(*guarded), PROT_NONE));
		VERIFY(time(guarded) > 0);
		usleep(20000);
	}
}

int main(int argc, char **argv)
{
	void *vdso = dlopen("linux-vdso.so.1", RTLD_LAZY | RTLD_NOLOAD);
	const char *mode = argc > 2 ? argv[2] : "";
	pthread_t thread;

	work_begin(argc, argv);
	MUST(vdso);
	vdso_getrandom = dlsym(vdso, "__vdso_getrandom");
	vdso_unlock = dlsym(vdso, "__vdso_futex_robust_list64_try_unlock");
	MUST((guarded = mmap(NULL, 4096, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)) != MAP_FAILED);
	signal(SIGSEGV, wait_in_handler);
	if (!strcmp(mode, "handler"))
		raise(SIGSEGV);
	else if (!strcmp(mode, "interrupted"))
		VERIFY(time(guarded) > 0);
	else if (!strcmp(mode, "ticking"))
		tick_until_go(argv[1]);
	else
		work_ready();
	signal(SIGSEGV, SIG_DFL);
	printf("running\n");
	fflush(stdout);
	MUST(!pthread_create(&thread, NULL, work, !strcmp(mode, "orphans") ? &thread : NULL));
	if (!strcmp(mode, "orphans"))
		pthread_exit(NULL);
	work(NULL);
	pthread_join(thread, NULL);
	return work_end();
}
