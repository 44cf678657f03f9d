/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What a keeper and a deputy tell each other in the spare bits of events.
 *
 * The module passes an event's value on without looking at it.
 */
#ifndef COMMON_NOTES_H
#define COMMON_NOTES_H

/* To the keeper, in CTM_EV_WINSIZE.  Each such event replaces the previous one. */
#define WATCH_READERS	(1ull << 32)	/* send NOTE_DEMAND now, and after each change */
#define WATCH_MODES	(1ull << 33)	/* the pty began with echo and line editing */
#define HANG_UP		(1ull << 34)	/* the real terminal is gone */
#define FAIL_READS	(1ull << 35)	/* the deputy is in the background, and nobody can change that */

/* To the deputy, in CTM_EV_CONTINUED.  The top byte is the type, and the rest its argument. */
#define NOTE_SHIFT	56
#define NOTE_BYTES	7

enum note_type {
	NOTE_DEMAND	= 1,	/* enum demand */
	NOTE_NAMES	= 2,	/* the next NOTE_BYTES of the names for NOTE_KILLED */
	NOTE_KILLED	= 3,	/* the number of members that were killed after the leader's exit */
};

#define NOTE_NAMES_MAX	(8 * NOTE_BYTES)

/* Does the job want input from its terminal? */
enum demand {
	DEMAND_NONE,
	DEMAND_MAYBE,		/* a member that has opened it waits in poll(2) or a similar call */
	DEMAND_SURE,		/* a member reads it, or has turned echo or line editing off */
};

#endif /* COMMON_NOTES_H */
