/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The data model of continuumctl report: a timeline of nodes and processes.
 *
 * A record consists of JSON lines. They are those of "events -j", plus three more kinds:
 *
 *   sample  the load of a node: node, pressure, cpu_pct, mem_pct
 *   at      the location of a process that was already running: gpid, node, text (its name)
 *   gone    the end of a process whose home is another node: gpid, node, text (how it ended)
 *
 * report.c produces the lines, report_data.c parses them, and report_svg.c draws the result.
 */
#ifndef CONTINUUMCTL_REPORT_H
#define CONTINUUMCTL_REPORT_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include <json-c/json.h>

#include <linux/continuum.h>

#include "lib/continuum.h"

#define REPORT_LANES	12		/* processes drawn at a time; the rest are only counted */

struct report_sample {
	int64_t ms;
	double pressure, cpu, mem;
};

struct report_node {
	char name[CTM_NAME_MAX];
	struct report_sample *samples;
	size_t count;
	int64_t dead_since;		/* 0: alive */
};

enum report_mark { MARK_START, MARK_END, MARK_SIGNAL, MARK_FAILED, MARK_NODE, MARK_MISSED, MARK_ROUND };

/* An event that is drawn as a mark. @process and @node are -1 if they do not apply. */
struct report_event {
	enum report_mark mark;
	int64_t ms;
	int process, node;
	char text[CTM_REASON_MAX + 32];
};

/* The time that a process spent on one node. @until is 0 while it is still there. */
struct report_stay {
	int process, node;
	int64_t from, until;
};

struct report_process {
	char gpid[CONTINUUM_GPID_MAX], comm[32];
	int lane;			/* -1 if no lane was free */
	int stay;			/* index of the current stay, or -1 */
	int64_t from, until;		/* 0: not ended */
};

/* A period in which a node was dead or had left. */
struct report_gap {
	int node;
	int64_t from, until;
};

struct report {
	struct report_node *nodes;
	struct report_process *processes;
	struct report_stay *stays;
	struct report_event *events;
	struct report_gap *gaps;
	size_t node_count, process_count, stay_count, event_count, gap_count;
	int64_t from, until;
	unsigned int laneless;
};

/**
 * report_take() - add one line of a record
 * @report: the report
 * @line: the parsed line
 *
 * Return: 0, -EINVAL if it is not an event, or -ENOMEM.
 */
int report_take(struct report *report, struct json_object *line);

/**
 * report_follows() - check whether a process is in the report and has not ended
 * @report: the report
 * @gpid: its printed GPID
 *
 * Return: true if so.
 */
bool report_follows(const struct report *report, const char *gpid);

/**
 * report_finish() - close all open stays and gaps at the end of the period
 * @report: the report
 */
void report_finish(struct report *report);
void report_free(struct report *report);

void report_draw(const struct report *report, FILE *to);

#endif /* CONTINUUMCTL_REPORT_H */
