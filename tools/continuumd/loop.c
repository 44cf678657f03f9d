// SPDX-License-Identifier: GPL-2.0
/*
 * The daemon's event loop: embedded sources and timers on top of sd-event(3).
 */
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <systemd/sd-event.h>

#include "log.h"
#include "loop.h"

#define ACCURACY_US	1	/* by default sd-event may delay a timer by 250 ms */
#define LOOK_US		2000

static sd_event *loop;
static bool stopped;

/* Callers cannot recover from a lost timer. Exit; a new daemon takes the processes over. */
static void exit_on_error(int result)
{
	if (result >= 0)
		return;
	log_error("event loop: %s", strerror(-result));
	exit(1);
}

void loop_room(void)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit))
		return;
	limit.rlim_cur = limit.rlim_max;
	setrlimit(RLIMIT_NOFILE, &limit);
}

int loop_init(void)
{
	int result = sd_event_new(&loop);

	/*
	 * sd-event opens its timerfd for the first timer. Add one that never expires, so that
	 * timer_set() works even when no descriptor is free.
	 */
	if (result >= 0)
		result = sd_event_add_time(loop, NULL, CLOCK_MONOTONIC, UINT64_MAX, 0, NULL, NULL);
	return result < 0 ? result : 0;
}

static int dispatch_source(sd_event_source *handle, int fd, uint32_t events, void *data)
{
	struct source *source = data;

	(void)handle;
	(void)fd;
	source->ready(source, events);
	return 0;
}

int loop_add(struct source *source, uint32_t events)
{
	int result = sd_event_add_io(loop, &source->handle, source->fd, events, dispatch_source,
				     source);

	return result < 0 ? result : 0;
}

void loop_remove(struct source *source)
{
	source->handle = sd_event_source_disable_unref(source->handle);
}

uint64_t loop_now_ms(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return (uint64_t)ts.tv_sec * 1000 + (uint64_t)ts.tv_nsec / 1000000;
}

bool loop_await_child(pid_t pid, uint64_t until)
{
	while (!waitpid(pid, NULL, WNOHANG)) {
		if (loop_now_ms() >= until)
			return false;
		usleep(LOOK_US);
	}
	return true;
}

void timer_cancel(struct timer *timer)
{
	timer->handle = sd_event_source_disable_unref(timer->handle);
}

static int dispatch_timer(sd_event_source *handle, uint64_t due, void *data)
{
	struct timer *timer = data;

	(void)due;
	/*
	 * Queue the timer once more, behind the descriptors that are ready now. If the daemon was
	 * held up, a reply that has arrived meanwhile must be read before its timeout runs.
	 */
	if (!timer->requeued) {
		timer->requeued = true;
		exit_on_error(sd_event_source_set_enabled(handle, SD_EVENT_ONESHOT));
		return 0;
	}
	timer_cancel(timer);
	timer->expired(timer);
	return 0;
}

void timer_set(struct timer *timer, unsigned int ms)
{
	uint64_t due = (loop_now_ms() + ms) * 1000;

	timer_cancel(timer);
	timer->requeued = false;
	exit_on_error(sd_event_add_time(loop, &timer->handle, CLOCK_MONOTONIC, due, ACCURACY_US,
					dispatch_timer, timer));
}

/* sd_event_exit() is not used: after it, the cleanup code could not set timers any more. */
void loop_run(void)
{
	while (!stopped)
		exit_on_error(sd_event_run(loop, UINT64_MAX));
}

void loop_stop(void)
{
	stopped = true;
}
