/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The state of continuumctl top.
 *
 * top_data.c derives changes from consecutive samples, and top_view.c draws the state on a canvas.
 * Neither does I/O. top.c drives the terminal and queries the kernel.
 */
#ifndef CONTINUUMCTL_TOP_H
#define CONTINUUMCTL_TOP_H

#include <time.h>

#include "continuumctl/util/canvas.h"
#include "continuumctl/util/event.h"

#define TOP_HISTORY	64u	/* samples of a node's pressure */
#define TOP_EVENTS	64u
#define TOP_PRESSURE	300000u	/* the maximum pressure, in thousandths */

/* This node or a peer. */
struct top_node {
	uint32_t id;
	char name[CTM_NAME_MAX];
	uint32_t state, age_ms;			/* as in struct peer */
	bool self, accepting;
	struct load load;
	unsigned int samples;			/* total, including those no longer in @history */
	uint32_t history[TOP_HISTORY];		/* pressure; sample n is at n % TOP_HISTORY */
};

/* A process, with its CPU usage between samples in @permille. */
struct top_process {
	struct ctm_info info;
	uint32_t permille;
	/* time of the last change of cpu_ns; interval before it */
	uint64_t changed_ns, period_ns;
};

struct top_event {
	time_t at;
	uint32_t type;				/* enum ctm_nl_event */
	char subject[CONTINUUM_GPID_MAX];
	char detail[EVENT_DETAIL_MAX];
};

enum top_sort { SORT_CPU, SORT_MEMORY, SORT_TIME, SORT_GPID, SORT_HOST, SORT_HOPS, SORTS };

struct top {
	struct node node;
	struct top_node *nodes;			/* this one first, then by name */
	size_t node_count;
	/* sorted by GPID for sampling, by @sort for drawing */
	struct top_process *processes;
	size_t process_count;
	unsigned int events;			/* total, including those no longer in @event */
	struct top_event event[TOP_EVENTS];
	bool begun;				/* a sample exists, so differences are events */
	char trouble[256];			/* why there is nothing to show, or "" */
	time_t now;
	bool utf8;				/* the terminal supports UTF-8 */
	enum top_sort sort;
	bool reverse;
	size_t first;				/* index of the first visible process */
	int page;				/* number of process rows at the last redraw */
};

/**
 * top_sample() - update the state from a new sample
 * @top: the state
 * @node: this node
 * @peers: list of &struct peer
 * @processes: list of &struct ctm_info without ended processes; it is reordered
 * @at_ns: monotonic time
 * @now: wall-clock time
 *
 * Return: 0 or -ENOMEM.
 */
int top_sample(struct top *top, const struct node *node, struct list *peers,
	       struct list *processes, uint64_t at_ns, time_t now);

/**
 * top_trouble() - record that sampling failed
 * @top: the state
 * @why: the message to display
 * @now: wall-clock time
 */
void top_trouble(struct top *top, const char *why, time_t now);

/**
 * top_take_event() - add a kernel event, unless the next sample will reveal it anyway
 * @top: the state
 * @event: the event
 */
void top_take_event(struct top *top, const struct event *event);

/* Keys that are not characters. */
enum top_key { TOP_UP = 256, TOP_DOWN, TOP_PAGE_UP, TOP_PAGE_DOWN, TOP_HOME, TOP_END };

/**
 * top_key() - handle a key press
 * @top: the state
 * @key: a character or an &enum top_key
 *
 * Return: false if the user wants to quit.
 */
bool top_key(struct top *top, int key);

/**
 * top_draw() - sort the processes and draw the whole screen
 * @top: the state
 * @canvas: where to draw
 */
void top_draw(struct top *top, struct canvas *canvas);

void top_free(struct top *top);

#endif /* CONTINUUMCTL_TOP_H */
