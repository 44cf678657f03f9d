/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The protocol from wordcount and map to the continuumctl that started them.
 *
 * Standard output is a pipe that carries frames: a struct voice_frame, then its payload. Both
 * programs come from the same build and run on the same node, so structures are sent unconverted.
 */
#ifndef WORDCOUNT_FRAMES_H
#define WORDCOUNT_FRAMES_H

#include <stddef.h>
#include <stdint.h>

/*
 * Frame types and their payloads.
 *
 * VOICE_DATA: bytes for standard output
 * VOICE_MESSAGE: a line for standard error, without the newline
 * VOICE_ERRORS: bytes that a command wrote to its standard error
 * VOICE_PROGRESS: struct voice_progress
 * VOICE_NODE: struct voice_node; one per node, at the end
 * VOICE_TOTALS: struct voice_totals; at the end, only on success
 */
enum voice_type {
	VOICE_DATA	= 1,
	VOICE_MESSAGE	= 2,
	VOICE_ERRORS	= 3,
	VOICE_PROGRESS	= 4,
	VOICE_NODE	= 5,
	VOICE_TOTALS	= 6,
};

#define VOICE_MAX	(1u << 20)	/* maximum payload in bytes */

struct voice_frame {
	uint32_t type;
	uint32_t length;
};

enum voice_phase {
	VOICE_PUT,	/* reading and storing */
	VOICE_FORK,
	VOICE_WORK,
	VOICE_PHASES,
};

/* Progress in bytes while storing, otherwise in chunks. @total is 0 if it is unknown. */
struct voice_progress {
	uint32_t phase;
	uint32_t pad;
	uint64_t done, total;
};

/* Totals of the workers that ended on one node. */
struct voice_node {
	char name[64];
	uint64_t workers, chunks, bytes, fetch_ns, work_ns;
};

/* Totals of the whole run. @again counts the jobs that were given to another worker. */
struct voice_totals {
	uint64_t words, bytes, chunks, workers, again, waves;
	uint64_t phase_ns[VOICE_PHASES], total_ns;
};

/**
 * voice_say() - send a frame, or exit if the write fails
 * @type: frame type
 * @data: the payload
 * @length: its size; VOICE_DATA and VOICE_ERRORS may exceed VOICE_MAX and are then split
 */
void voice_say(enum voice_type type, const void *data, size_t length);

/**
 * voice_tell() - send a VOICE_MESSAGE frame
 * @format: printf(3) format
 * @...: arguments for @format
 */
void voice_tell(const char *format, ...) __attribute__((format(printf, 1, 2)));

/**
 * voice_progress() - report progress, at most ten times per second within a phase
 * @phase: the current phase
 * @done: amount done
 * @total: total amount, or 0 if unknown
 */
void voice_progress(enum voice_phase phase, uint64_t done, uint64_t total);

/**
 * clock_ns() - read CLOCK_MONOTONIC
 *
 * Return: the time in nanoseconds.
 */
uint64_t clock_ns(void);

#endif /* WORDCOUNT_FRAMES_H */
