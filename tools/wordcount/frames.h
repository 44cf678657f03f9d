/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The protocol from wordcount and map to the continuumctl that started them.
 *
 * Standard output is a pipe that carries frames: a struct frame_header, then its payload. Both
 * programs come from the same build and run on the same node, so structures are sent unconverted.
 */
#ifndef WORDCOUNT_FRAMES_H
#define WORDCOUNT_FRAMES_H

#include <stddef.h>
#include <stdint.h>

/*
 * Frame types and their payloads.
 *
 * FRAME_DATA: bytes for standard output
 * FRAME_MESSAGE: a line for standard error, without the newline
 * FRAME_ERRORS: bytes that a command wrote to its standard error
 * FRAME_PROGRESS: struct frame_progress
 * FRAME_NODE: struct frame_node; one per node, at the end
 * FRAME_TOTALS: struct frame_totals; at the end, only on success
 */
enum frame_type {
	FRAME_DATA	= 1,
	FRAME_MESSAGE	= 2,
	FRAME_ERRORS	= 3,
	FRAME_PROGRESS	= 4,
	FRAME_NODE	= 5,
	FRAME_TOTALS	= 6,
};

#define FRAME_PAYLOAD_MAX	(1u << 20)	/* maximum payload in bytes */

struct frame_header {
	uint32_t type;
	uint32_t length;
};

enum frame_phase {
	PHASE_PUT,	/* reading and storing */
	PHASE_FORK,
	PHASE_WORK,
	PHASE_COUNT,
};

/* Progress in bytes while storing, otherwise in chunks. @total is 0 if it is unknown. */
struct frame_progress {
	uint32_t phase;
	uint32_t pad;
	uint64_t done, total;
};

/* Totals of the workers that ended on one node. */
struct frame_node {
	char name[64];
	uint64_t workers, chunks, bytes, fetch_ns, work_ns;
};

/* Totals of the whole run. @again counts the jobs that were given to another worker. */
struct frame_totals {
	uint64_t words, bytes, chunks, workers, again, waves;
	uint64_t phase_ns[PHASE_COUNT], total_ns;
};

/**
 * frame_send() - send a frame, or exit if the write fails
 * @type: frame type
 * @data: the payload
 * @length: its size; FRAME_DATA and FRAME_ERRORS may exceed FRAME_PAYLOAD_MAX and are then split
 */
void frame_send(enum frame_type type, const void *data, size_t length);

/**
 * frame_message() - send a FRAME_MESSAGE frame
 * @format: printf(3) format
 * @...: arguments for @format
 */
void frame_message(const char *format, ...) __attribute__((format(printf, 1, 2)));

/**
 * frame_send_progress() - report progress, at most ten times per second within a phase
 * @phase: the current phase
 * @done: amount done
 * @total: total amount, or 0 if unknown
 */
void frame_send_progress(enum frame_phase phase, uint64_t done, uint64_t total);

/**
 * clock_ns() - read CLOCK_MONOTONIC
 *
 * Return: the time in nanoseconds.
 */
uint64_t clock_ns(void);

#endif /* WORDCOUNT_FRAMES_H */
