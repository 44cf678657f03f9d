// SPDX-License-Identifier: GPL-2.0
/* The lab daemon's event loop: embedded watches and timers on top of sd-event(3). */
#define _GNU_SOURCE
#include "loop.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <systemd/sd-event.h>
#include <time.h>

#define ACCURACY_US 1	/* by default sd-event may delay a timer by 250 ms */

static sd_event *loop;

static void exit_on_error(int result)
{
	if (result >= 0)
		return;
	fprintf(stderr, "labd: event loop: %s\n", strerror(-result));
	exit(1);
}

uint64_t now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * SEC + t.tv_nsec;
}

static int dispatch_watch(sd_event_source *handle, int fd, uint32_t events, void *data)
{
	struct watch *w = data;

	(void)handle;
	(void)fd;
	w->ready(w, events);
	return 0;
}

void watch_add(struct watch *w, uint32_t events)
{
	w->events = events;
	exit_on_error(sd_event_add_io(loop, &w->handle, w->fd, events, dispatch_watch, w));
}

void watch_set(struct watch *w, uint32_t events)
{
	if (w->events == events)
		return;
	w->events = events;
	exit_on_error(sd_event_source_set_io_events(w->handle, events));
}

void watch_del(struct watch *w)
{
	w->handle = sd_event_source_disable_unref(w->handle);
}

static int dispatch_timer(sd_event_source *handle, uint64_t due, void *data)
{
	struct timer *t = data;

	(void)handle;
	(void)due;
	timer_cancel(t);
	t->fire(t);
	return 0;
}

void timer_arm(struct timer *t, uint64_t due)
{
	timer_cancel(t);
	exit_on_error(sd_event_add_time(loop, &t->handle, CLOCK_MONOTONIC, (due + 999) / 1000,
					ACCURACY_US, dispatch_timer, t));
	/* Timers go before descriptors, so that heavy traffic does not stretch a link's delay. */
	exit_on_error(sd_event_source_set_priority(t->handle, SD_EVENT_PRIORITY_IMPORTANT));
}

void timer_cancel(struct timer *t)
{
	t->handle = sd_event_source_disable_unref(t->handle);
}

void loop_init(void)
{
	exit_on_error(sd_event_new(&loop));
}

void loop_turn(void)
{
	exit_on_error(sd_event_run(loop, UINT64_MAX));
}
