// SPDX-License-Identifier: GPL-2.0
/*
 * Workloads for signals, timers and children that are on their way during a migration.
 *
 *   events STOP MODE,...
 *
 * See tree.h. The mode "main" must get SIGUSR1 from outside.
 */
#include "tree.h"
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <ucontext.h>

#define PERIOD		(20 * MS)
#define THREADS		8

static void mode_end(void)
{
	if (getpid() != first)
		_exit(work_failures != 0);
}

static sigset_t only(int sig)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, sig);
	return set;
}

static bool take(int sig, siginfo_t *info)
{
	sigset_t set = only(sig);

	return sigtimedwait(&set, info, &(struct timespec){ 0, 0 }) == sig;
}

static bool is_pending(int sig)
{
	sigset_t set;

	return !sigpending(&set) && sigismember(&set, sig);
}

/* Block @sig, and start a timer that sends it with @value. */
static timer_t timer_of(clockid_t clock, int sig, int value, int flags, uint64_t ns,
			uint64_t period)
{
	struct sigevent ev = {
		.sigev_notify = SIGEV_SIGNAL, .sigev_signo = sig, .sigev_value.sival_int = value,
	};
	struct itimerspec it = { { 0, period }, { ns / SEC, ns % SEC } };
	sigset_t set = only(sig);
	timer_t timer;

	SURE(!pthread_sigmask(SIG_BLOCK, &set, NULL));
	SURE(!timer_create(clock, &ev, &timer) && !timer_settime(timer, flags, &it, NULL));
	return timer;
}

/* ---- overruns: signals and overruns add up to the periods, if taken at once or at the end ---- */

static void count_periods(clockid_t clock, bool eager)
{
	uint64_t begin = clock_ns(CLOCK_MONOTONIC), armed, least, most, sum;
	timer_t timer = timer_of(clock, SIGRTMIN, 0, 0, PERIOD, PERIOD);
	sigset_t set = only(SIGRTMIN);
	siginfo_t info;

	armed = clock_ns(CLOCK_MONOTONIC);
	pause_ms(5 * PERIOD / MS);
	SURE(sigwaitinfo(&set, &info) == SIGRTMIN);
	sum = 1 + info.si_overrun;
	mode_ready();
	while (working()) {
		if (eager && sigwaitinfo(&set, &info) == SIGRTMIN)
			sum += 1 + info.si_overrun;
		if (!eager)
			pause_ms(100);
	}
	VERIFY(timer_getoverrun(timer) == info.si_overrun);
	least = (clock_ns(CLOCK_MONOTONIC) - armed) / PERIOD;
	SURE(sigwaitinfo(&set, &info) == SIGRTMIN);
	most = (clock_ns(CLOCK_MONOTONIC) - begin) / PERIOD;
	VERIFY(timer_getoverrun(timer) == info.si_overrun);
	sum += 1 + info.si_overrun;
	/* A migration can delay the phase a little. */
	if (sum + 1 < least || sum > most)
		fail("clock %d, eager %d: %lu expiries in %lu periods", clock, eager, sum, least);
	mode_end();
}

static void blocked(int clock)
{
	count_periods(clock, false);
}

static void eager(int clock)
{
	count_periods(clock, true);
}

/* ---- queue: each timer has its own signal, and the queue keeps its order ---- */

static void queue(__attribute__((unused)) int number)
{
	timer_t twin;
	struct itimerspec left;
	siginfo_t info;

	timer_of(CLOCK_MONOTONIC, SIGUSR2, 1, 0, 1, 0);
	SOON(is_pending(SIGUSR2));
	twin = timer_of(CLOCK_REALTIME, SIGUSR2, 2, 0, 1, 0);
	SOON(!timer_gettime(twin, &left) && !left.it_value.tv_nsec);
	timer_of(CLOCK_PROCESS_CPUTIME_ID, SIGRTMIN, 1, TIMER_ABSTIME, 1, PERIOD);
	SOON(is_pending(SIGRTMIN));
	SURE(!sigqueue(getpid(), SIGRTMIN, (union sigval){ .sival_int = 2 }));
	mode_idle();
	for (int i = 1; i <= 2; i++) {
		VERIFY(take(SIGUSR2, &info) && info.si_int == i);
		VERIFY(take(SIGRTMIN, &info) && info.si_int == i);
	}
	VERIFY(!take(SIGUSR2, &info));
	mode_end();
}

/* ---- wall: a timer for a time of day keeps that time, also in a checkpoint ---- */

static void wall(__attribute__((unused)) int number)
{
	uint64_t due = clock_ns(CLOCK_REALTIME) + 5000 * SEC, before, left;
	timer_t timer = timer_of(CLOCK_REALTIME, SIGRTMIN, 0, TIMER_ABSTIME, due, 0);
	struct itimerspec it;

	mode_idle();
	before = clock_ns(CLOCK_REALTIME);
	SURE(!timer_gettime(timer, &it));
	left = it.it_value.tv_sec * SEC + it.it_value.tv_nsec;
	VERIFY(before + left < due + 100 * MS && clock_ns(CLOCK_REALTIME) + left >= due);
	mode_end();
}

/* ---- tick: a CPU timer that is due fires only when a tick finds its thread running ---- */

static pthread_barrier_t barrier;

static void *misses_tick(void *arg)
{
	int sig = SIGRTMIN + (long)arg;
	uint64_t end;

	timer_of(CLOCK_THREAD_CPUTIME_ID, sig, 0, 0, 1, 0);
	pthread_barrier_wait(&barrier);
	pthread_barrier_wait(&barrier);
	end = clock_ns(CLOCK_THREAD_CPUTIME_ID) + SEC;
	while (clock_ns(CLOCK_THREAD_CPUTIME_ID) < end)
		if (is_pending(sig))
			return NULL;
	fail("a CPU timer was lost");
	return NULL;
}

static void tick(__attribute__((unused)) int number)
{
	pthread_t threads[THREADS];
	sigset_t all;

	sigfillset(&all);
	SURE(!sigprocmask(SIG_BLOCK, &all, NULL));
	SURE(!pthread_barrier_init(&barrier, NULL, THREADS + 1));
	for (long i = 0; i < THREADS; i++)
		SURE(!pthread_create(&threads[i], NULL, misses_tick, (void *)i));
	pthread_barrier_wait(&barrier);
	mode_idle();
	pthread_barrier_wait(&barrier);
	for (int i = 0; i < THREADS; i++)
		SURE(!pthread_join(threads[i], NULL));
	mode_end();
}

/* ---- faults: the handler learns the kind of access ---- */

static void on_fault(__attribute__((unused)) int sig, siginfo_t *info, void *context)
{
	greg_t *regs = ((ucontext_t *)context)->uc_mcontext.gregs;

	VERIFY(regs[REG_TRAPNO] == 14 && regs[REG_ERR] & 2);
	VERIFY(regs[REG_CR2] == (greg_t)info->si_addr);
	regs[REG_RIP] += 3;
}

static void *faults_forever(void *page)
{
	for (;;)
		asm volatile("movb $0, (%%rax)" : : "a"(page) : "memory");
	return NULL;
}

static void faults(__attribute__((unused)) int number)
{
	struct sigaction sa = { .sa_sigaction = on_fault, .sa_flags = SA_SIGINFO };
	void *page = mmap(NULL, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	pthread_t thread;

	SURE(page != MAP_FAILED && !sigaction(SIGSEGV, &sa, NULL));
	for (int i = 0; i < 4; i++)
		SURE(!pthread_create(&thread, NULL, faults_forever, page));
	mode_idle();
	mode_end();
}

/* ---- stopped: a handler interrupts the call of a stopped child, once that is continued ---- */

static int handled[2];

static void on_term(__attribute__((unused)) int sig)
{
	write(handled[1], "", 1);
}

static bool reads(pid_t pid)
{
	char text[64];
	int fd;

	snprintf(text, sizeof(text), "/proc/%d/stat", pid);
	SURE((fd = open(text, O_RDONLY)) >= 0);
	text[0] = text[sizeof(text) - 1] = 0;
	read_all(fd, text, sizeof(text) - 1);
	close(fd);
	return strstr(text, ") S ");
}

static pid_t stopped_reader(int fd)
{
	pid_t pid = member();
	char byte;
	int status;

	if (!pid) {
		close(modes_ready);
		_exit(read(fd, &byte, 1) != -1 || errno != EINTR);
	}
	SOON(reads(pid));
	SURE(!kill(pid, SIGSTOP) && waitpid(pid, &status, WUNTRACED) == pid);
	return pid;
}

static void stopped(__attribute__((unused)) int number)
{
	struct sigaction sa = { .sa_handler = on_term };
	pid_t sleeper, continued;
	int input[2], status;
	siginfo_t info;
	sigset_t set = only(SIGCHLD);
	char byte;

	SURE(!pipe(input) && !pipe(handled) && !sigaction(SIGTERM, &sa, NULL));
	SURE(!sigprocmask(SIG_BLOCK, &set, NULL));
	continued = stopped_reader(input[0]);
	SOON(take(SIGCHLD, &info));
	SURE(!kill(continued, SIGCONT));
	SOON(take(SIGCHLD, &info));
	sleeper = stopped_reader(input[0]);
	SOON(take(SIGCHLD, &info));
	mode_idle();
	VERIFY(!take(SIGCHLD, &info));
	VERIFY(waitpid(continued, &status, WCONTINUED | WNOHANG) == continued &&
	       WIFCONTINUED(status));
	SURE(!kill(continued, SIGKILL) && status_of(continued));
	SURE(!kill(sleeper, SIGTERM) && !kill(sleeper, SIGCONT));
	read_all(handled[0], &byte, 1);
	SURE(write(input[1], "", 1) == 1);
	VERIFY(status_of(sleeper) == 0);
	mode_end();
}

/* ---- zombies: they keep their order and their CPU time ---- */

static void zombies(__attribute__((unused)) int number)
{
	pid_t pids[6];
	struct rusage used;
	siginfo_t info;

	for (int i = 0; i < 6; i++) {
		pids[i] = member();
		while (!pids[i])
			if (clock_ns(CLOCK_PROCESS_CPUTIME_ID) > 50 * MS)
				_exit(0);
		SURE(!waitid(P_PID, pids[i], &info, WEXITED | WNOWAIT));
	}
	mode_idle();
	for (int i = 0; i < 6; i++) {
		VERIFY(wait4(-1, NULL, 0, &used) == pids[i]);
		VERIFY(used.ru_utime.tv_sec || used.ru_stime.tv_sec ||
		       used.ru_utime.tv_usec + used.ru_stime.tv_usec >= 49000);
	}
	mode_end();
}

/* ---- main: the main thread gets a signal that all threads would accept ---- */

static volatile pid_t taker;

static void on_usr1(__attribute__((unused)) int sig)
{
	taker = syscall(SYS_gettid);
}

static void *sleeps(void *arg)
{
	for (;;)
		pause();
	return arg;
}

static void main_thread(__attribute__((unused)) int number)
{
	pthread_t thread;

	signal(SIGUSR1, on_usr1);
	for (int i = 0; i < 4 * THREADS; i++)
		SURE(!pthread_create(&thread, NULL, sleeps, NULL));
	mode_idle();
	VERIFY(taker == getpid());
}

/* ---- doomed: a child with a parent-death signal, whose parent's main thread has ended ---- */

static void *has_child(void *leader)
{
	pid_t pid;

	SURE(!pthread_join(*(pthread_t *)leader, NULL));
	pid = member();
	if (!pid) {
		SURE(!prctl(PR_SET_PDEATHSIG, SIGKILL));
		mode_idle();
		_exit(0);
	}
	SURE(!status_of(pid));
	exit(work_end());
}

static void doomed(__attribute__((unused)) int number)
{
	static pthread_t leader, thread;

	leader = pthread_self();
	SURE(!pthread_create(&thread, NULL, has_child, &leader));
	syscall(SYS_exit, 0);
}

/* ---- raw: CLOCK_MONOTONIC_RAW keeps its distance to CLOCK_MONOTONIC ---- */

static void raw(__attribute__((unused)) int number)
{
	int64_t least = INT64_MIN, most = INT64_MAX, before, after, by_vdso, by_call;
	struct timespec t;

	mode_ready();
	for (bool more = true; more; pause_ms(20)) {
		more = working();
		before = clock_ns(CLOCK_MONOTONIC);
		by_vdso = clock_ns(CLOCK_MONOTONIC_RAW);
		SURE(!syscall(SYS_clock_gettime, CLOCK_MONOTONIC_RAW, &t));
		by_call = t.tv_sec * SEC + t.tv_nsec;
		after = clock_ns(CLOCK_MONOTONIC);
		SURE(by_vdso <= by_call);
		if (by_call - after > least)
			least = by_call - after;
		if (by_vdso - before < most)
			most = by_vdso - before;
		SURE(least < most + (int64_t)(100 * MS));
	}
	mode_end();
}

/* ---- overdue: the time of a sleep runs on while the process is stopped ---- */

#define SLEEPS		4

static bool sleeps_well(int how, int seconds)
{
	struct timespec t = { seconds, 0 };
	int word = 0;

	switch (how) {
	case 0:
		return !syscall(SYS_nanosleep, &t, NULL);
	case 1:
		return !clock_nanosleep(CLOCK_MONOTONIC, 0, &t, NULL);
	case 2:
		return !poll(NULL, 0, seconds * 1000);
	}
	return syscall(SYS_futex, &word, FUTEX_WAIT, 0, &t) && errno == ETIMEDOUT;
}

/* Only a sleep that outlasts the last migration can show the difference. */
static void overdue(int seconds)
{
	uint64_t due, continued;
	pid_t pids[SLEEPS];
	int i;

	for (i = 0; i < SLEEPS; i++) {
		pids[i] = member();
		if (!pids[i]) {
			close(modes_ready);
			_exit(!sleeps_well(i, seconds));
		}
		SOON(reads(pids[i]));
		SURE(!kill(pids[i], SIGSTOP) && waitpid(pids[i], NULL, WUNTRACED) == pids[i]);
	}
	due = clock_ns(CLOCK_MONOTONIC) + seconds * SEC;
	mode_idle();
	SOON(clock_ns(CLOCK_MONOTONIC) > due);
	for (i = 0; i < SLEEPS; i++)
		SURE(!kill(pids[i], SIGCONT));
	continued = clock_ns(CLOCK_MONOTONIC);
	for (i = 0; i < SLEEPS; i++)
		VERIFY(!status_of(pids[i]));
	VERIFY(clock_ns(CLOCK_MONOTONIC) < continued + seconds * SEC / 4);
	mode_end();
}

/* ---- silent: timers without a signal that run, are disarmed or have expired ---- */

static bool runs(timer_t timer)
{
	struct itimerspec left;

	SURE(!timer_gettime(timer, &left));
	return left.it_value.tv_sec || left.it_value.tv_nsec;
}

static void silent(__attribute__((unused)) int number)
{
	struct sigevent ev = { .sigev_notify = SIGEV_NONE };
	struct itimerspec far = { .it_value.tv_sec = 5000 }, near = { .it_value.tv_nsec = 1 };
	timer_t timers[3];
	bool ran;

	for (int i = 0; i < 3; i++)
		SURE(!timer_create(CLOCK_MONOTONIC, &ev, &timers[i]) &&
		     !timer_settime(timers[i], 0, i == 2 ? &near : &far, NULL));
	SURE(!timer_settime(timers[1], 0, &(struct itimerspec){}, NULL));
	ran = runs(timers[1]);		/* older kernels go on reporting its time */
	mode_idle();
	VERIFY(runs(timers[0]) && runs(timers[1]) == ran && !runs(timers[2]));
	mode_end();
}

static const struct mode modes[] = {
	{ "blocked", blocked }, { "eager", eager }, { "queue", queue }, { "wall", wall },
	{ "tick", tick }, { "faults", faults }, { "stopped", stopped }, { "zombies", zombies },
	{ "main", main_thread }, { "doomed", doomed },
	{ "raw", raw }, { "overdue", overdue }, { "silent", silent }, {}
};

int main(int argc, char **argv)
{
	return modes_main(modes, argc, argv);
}
