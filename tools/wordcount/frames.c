// SPDX-License-Identifier: GPL-2.0
/*
 * Sends frames to continuumctl.
 */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "frames.h"

#define PROGRESS_NS	100000000ull

uint64_t clock_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * 1000000000ull + (uint64_t)t.tv_nsec;
}

static void write_all(const void *data, size_t length)
{
	for (const char *at = data; length;) {
		ssize_t n = write(STDOUT_FILENO, at, length);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			_exit(1);		/* continuumctl has gone */
		at += n;
		length -= (size_t)n;
	}
}

void frame_send(enum frame_type type, const void *data, size_t length)
{
	const char *at = data;

	do {
		struct frame_header frame = {
			.type = type,
			.length = length > FRAME_PAYLOAD_MAX ? FRAME_PAYLOAD_MAX : (uint32_t)length,
		};

		write_all(&frame, sizeof(frame));
		write_all(at, frame.length);
		at += frame.length;
		length -= frame.length;
	} while (length);
}

void frame_message(const char *format, ...)
{
	char text[1024];
	va_list args;
	int n;

	va_start(args, format);
	n = vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	if (n >= (int)sizeof(text))
		n = sizeof(text) - 1;
	frame_send(FRAME_MESSAGE, text, (size_t)n);
}

void frame_send_progress(enum frame_phase phase, uint64_t done, uint64_t total)
{
	static uint64_t last, last_phase = PHASE_COUNT;
	const struct frame_progress progress = { .phase = phase, .done = done, .total = total };
	uint64_t now = clock_ns();

	if (phase == last_phase && now - last < PROGRESS_NS)
		return;
	last = now;
	last_phase = phase;
	frame_send(FRAME_PROGRESS, &progress, sizeof(progress));
}
