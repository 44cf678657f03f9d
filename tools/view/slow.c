// SPDX-License-Identifier: GPL-2.0
/*
 * Slow calls of the file server.
 *
 * A program that opens a guarded file waits for this server, but only for some seconds. So while
 * there are guards, the main loop must not wait for a disk, or for the guard of another server.
 */
#include <signal.h>
#include <stdlib.h>

#include "server.h"

#define QUICK_MS	20	/* other requests wait this long for a call */
#define STACK_SIZE	(64 << 10)

static struct slow_call *running;

static void *call_in_thread(void *argument)
{
	struct slow_call *slow = argument;

	slow->call(slow);
	slow->returned = true;
	server_wake();
	return NULL;
}

static bool start_thread(struct slow_call *slow)
{
	pthread_attr_t attributes;
	int error;

	pthread_attr_init(&attributes);
	pthread_attr_setstacksize(&attributes, STACK_SIZE);
	error = pthread_create(&slow->thread, &attributes, call_in_thread, slow);
	pthread_attr_destroy(&attributes);
	return !error;
}

static void finish_call(struct slow_call *slow)
{
	slow->reply(slow);
	node_put(slow->node, 1);
	free(slow);
}

void slow_start(const struct slow_call *call)
{
	struct slow_call *slow = must_alloc(sizeof(*slow));
	uint64_t due = now_ms() + QUICK_MS;
	struct timespec until = { (time_t)(due / 1000), (long)(due % 1000) * 1000000 };

	*slow = *call;
	slow->unique = slow->req ? server.unique : 0;
	slow->node->users++;
	if ((!slow->waits && !files_guarded()) || !start_thread(slow)) {
		slow->call(slow);
	} else if (pthread_clockjoin_np(slow->thread, NULL, CLOCK_MONOTONIC, &until)) {
		slow->next = running;
		running = slow;
		return;
	}
	finish_call(slow);
}

bool slow_is_running(void (*call)(struct slow_call *slow), const struct node *node)
{
	for (const struct slow_call *slow = running; slow; slow = slow->next)
		if (slow->call == call && slow->node == node)
			return true;
	return false;
}

void slow_interrupt(uint64_t unique)
{
	for (struct slow_call *slow = running; slow; slow = slow->next)
		slow->interrupted |= slow->unique == unique;
}

/* The signal is repeated, because the thread may not have begun to wait. */
bool slow_continue(void)
{
	bool signalled = false;

	for (struct slow_call **at = &running, *slow; (slow = *at); ) {
		if (!slow->returned) {
			if (slow->interrupted)
				signalled |= !pthread_kill(slow->thread, SIGUSR1);
			at = &slow->next;
			continue;
		}
		*at = slow->next;
		pthread_join(slow->thread, NULL);
		finish_call(slow);
	}
	return signalled;
}
