// SPDX-License-Identifier: GPL-2.0
/*
 * Workload whose members each keep one kind of watchdog from expiring.
 *
 * The test pauses it for longer than LIMIT_S. The last member has memory for that, so that the
 * others wait for it in a restore. A distant timer must keep its time, and so must a periodic one.
 */
#include "workload.h"
#include <signal.h>
#include <sys/random.h>
#include <sys/wait.h>

#define LIMIT_S		10
#define FAR_S		5000
#define ALARM		(-1)	/* instead of a clock */

static const struct watchdog {
	clockid_t clock;
	bool has_handler;
} kinds[] = {
	{ ALARM, true }, { ALARM, false }, { CLOCK_REALTIME, true }, { CLOCK_MONOTONIC, false },
	{ CLOCK_BOOTTIME, true },
};

#define KINDS		(sizeof(kinds) / sizeof(kinds[0]))

static char ballast[4 << 20];

static void on_alarm(int sig)
{
	_exit(sig);
}

static void on_tick(union sigval unused)
{
	(void)unused;
}

/* It expires at each multiple of LIMIT_S. The C library has no handler for its signal. */
static timer_t make_ticker(void)
{
	struct sigevent event = { .sigev_notify = SIGEV_THREAD, .sigev_notify_function = on_tick };
	const struct itimerspec value = { { LIMIT_S, 0 }, { LIMIT_S, 0 } };
	timer_t timer;

	MUST(!timer_create(CLOCK_MONOTONIC, &event, &timer));
	MUST(!timer_settime(timer, TIMER_ABSTIME, &value, NULL));
	return timer;
}

static bool is_in_phase(timer_t ticker)
{
	uint64_t before = clock_ns(CLOCK_MONOTONIC) - 200 * MS, after, left;
	struct itimerspec value;

	MUST(!timer_gettime(ticker, &value));
	after = clock_ns(CLOCK_MONOTONIC) + 200 * MS;
	left = value.it_value.tv_sec * SEC + value.it_value.tv_nsec;
	return (before + left) / (LIMIT_S * SEC) != (after + left) / (LIMIT_S * SEC);
}

static timer_t make_timer(clockid_t clock)
{
	timer_t timer;

	MUST(!timer_create(clock, NULL, &timer));
	return timer;
}

/* Return the seconds that the timer had left. */
static long set_timer(timer_t timer, long seconds)
{
	struct itimerspec value = { .it_value.tv_sec = seconds }, old;

	MUST(!timer_settime(timer, 0, &value, &old));
	return old.it_value.tv_sec;
}

static int watch(const struct watchdog *w, int ready)
{
	timer_t timer = w->clock == ALARM ? NULL : make_timer(w->clock);

	signal(SIGALRM, w->has_handler ? on_alarm : SIG_DFL);
	if (w == &kinds[KINDS - 1])
		MUST(getrandom(ballast, sizeof(ballast), 0) == sizeof(ballast));
	for (bool first = true; working(); first = false) {
		long left = w->clock == ALARM ? alarm(LIMIT_S) : set_timer(timer, LIMIT_S);

		if (first)
			close(ready);
		else
			VERIFY(left > 0 && left <= LIMIT_S);
		pause_ms(300);
	}
	return !!work_failures;
}

int main(int argc, char **argv)
{
	timer_t distant = make_timer(CLOCK_MONOTONIC), ticker;
	int ready[2], status;
	uint64_t due;
	long left;

	work_begin(argc, argv);
	MUST(!pipe(ready));
	for (size_t i = 0; i < KINDS; i++)
		if (!fork())
			return watch(&kinds[i], ready[1]);
	close(ready[1]);
	MUST(!read(ready[0], &status, 1));
	ticker = make_ticker();
	set_timer(distant, FAR_S);
	due = clock_ns(CLOCK_MONOTONIC) + FAR_S * SEC;
	work_ready();
	for (size_t i = 0; i < KINDS; i++)
		if (wait(&status) < 0 || status)
			fail("a member has ended with status %#x", status);
	left = (due - clock_ns(CLOCK_MONOTONIC)) / SEC;
	VERIFY(labs(set_timer(distant, 0) - left) < LIMIT_S / 2);
	VERIFY(is_in_phase(ticker));
	return work_end();
}
