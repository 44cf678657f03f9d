/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The waker: a child that stands in for a stopped deputy, and continues it when its process
 * continues or ends.
 */
#ifndef COMMON_DEPUTY_WAKER_H
#define COMMON_DEPUTY_WAKER_H

#include <stdbool.h>
#include <sys/types.h>

struct ctm_event;

struct waker {
	pid_t pid;		/* -1 if it could not be started */
	int socket;
	void (*pass_output)(void *data);	/* called when the pty has output, or NULL */
	void *data;
};

/* Start the waker, which reads the events of @device from now on.  All signals must be blocked. */
void waker_start(struct waker *waker, int device);

/*
 * Dismiss the waker, and return the next event that it has kept for the deputy.  Call this until it
 * returns false.  Stops, moves and demands for input are not kept.
 */
bool waker_collect(struct waker *waker, struct ctm_event *event);

#endif /* COMMON_DEPUTY_WAKER_H */
