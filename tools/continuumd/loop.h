/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The event loop of continuumd: descriptors and timers.
 *
 * The loop runs in one thread and must be created after the --daemon fork. A source or timer is
 * embedded in the object that it serves and starts out zeroed. It may be removed or cancelled at
 * any time, also inside a callback, and its memory may be freed after that.
 */
#ifndef CONTINUUMD_LOOP_H
#define CONTINUUMD_LOOP_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* A watched descriptor.  @ready receives EPOLL* bits. */
struct source {
	int fd;
	void (*ready)(struct source *source, uint32_t events);
	struct sd_event_source *handle;	/* NULL: not watched */
};

/* A one-shot timer that calls @expired. */
struct timer {
	struct sd_event_source *handle;	/* NULL: not armed */
	bool requeued;			/* see dispatch_timer() */
	void (*expired)(struct timer *timer);
};

#define container_of(pointer, type, member) \
	((type *)((char *)(pointer) - offsetof(type, member)))

int loop_init(void);
/* Raise RLIMIT_NOFILE to its hard limit. */
void loop_room(void);
/* Watch source->fd for @events.  Returns 0 or -errno. */
int loop_add(struct source *source, uint32_t events);
void loop_remove(struct source *source);

/* Arm or rearm a timer.  The daemon exits if memory runs out. */
void timer_set(struct timer *timer, unsigned int ms);
void timer_cancel(struct timer *timer);

/* CLOCK_MONOTONIC, the timers' clock. */
uint64_t loop_now_ms(void);

/* Block until the child @pid is reaped.  Return false if loop_now_ms() reaches @until first. */
bool loop_await_child(pid_t pid, uint64_t until);

/* Run until loop_stop() is called. */
void loop_run(void);
void loop_stop(void);

#endif /* CONTINUUMD_LOOP_H */
