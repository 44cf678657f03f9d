/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Turns the last whole state of a chain into an ordinary checkpoint file.
 *
 * Functions that return an int return 0, or -errno with a message in job.why.
 */
#ifndef PROTECT_ASSEMBLE_H
#define PROTECT_ASSEMBLE_H

#include "piece.h"

/* A standard stream that home holds; see CTM_PROTECT_STREAM. */
struct held_stream {
	bool needed;		/* otherwise, with @handle: a regular file, which has a path too */
	uint64_t handle, ino;
	bool has_pos;		/* a regular file that the job cannot open by its path */
	uint64_t pos;
};

struct state {
	uint64_t serial;
	struct piece_end end;
	char damage[CTM_REASON_MAX];	/* why a later checkpoint cannot be used, or "" */
	/* set by state_write() */
	struct held_stream stream[CTM_STREAMS];
	uint64_t mark;			/* in the journal */
	bool privileged;		/* its user may not read all of its memory */
	bool has_locks;
};

/* Verify and load the newest whole checkpoint that home knows of.  -ENODATA: there is none. */
int state_load(struct storage *s, struct state *state);

/* Write the state that was loaded last to an empty file. */
int state_write(struct storage *s, struct state *state, int fd);

/* Does that state have @path open or mapped?  With @copied: does it hold a copy for a writer? */
bool state_has_file(const char *path, bool copied);

#endif /* PROTECT_ASSEMBLE_H */
