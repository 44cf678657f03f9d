/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Creates a pseudoterminal, and saves and restores its state.
 *
 * All functions act on the slave's settings, through either end.  The caller must lead the
 * session that the slave controls, or belong to it and block SIGTTOU.  Errors are -errno.
 */
#ifndef RESTORER_PTY_H
#define RESTORER_PTY_H

#include "sys.h"

/* Most input bytes in a saved state. */
#define PTY_IN_MAX	((64u << 10) - sizeof(struct ctm_tty_state))

/* Create a pty whose slave belongs to @uid, as this session's controlling terminal. */
long pty_make(int *master, int *slave, __u32 uid);
/* Open the slave again, with O_NOCTTY. */
long pty_slave(int master, unsigned int oflags);
long pty_size(int master, unsigned int rows, unsigned int cols);
/* Set the foreground process group. */
long pty_foreground(int slave, int pgrp);
/* Set the terminal attributes from @bytes, a struct termios2 (44 bytes). */
long pty_termios(int slave, const void *bytes);
/* Begin or end CTM_TTY_BACKLOG, in which the terminal takes no output. */
long pty_hold(int master, int slave, bool hold);
bool pty_is_held(int master);

/**
 * pty_save() - save the terminal's state and remove its unread input
 * @slave: the slave end
 * @state: receives the state
 * @max: size of @state->in
 *
 * Context: The terminal's users must be frozen, and its output must have been read.
 * Return: 0 or -errno.
 */
long pty_save(int slave, struct ctm_tty_state *state, size_t max);
/*
 * Apply a saved state to a new pty.  The foreground group is set only if it exists.  Ctrl-S lasts
 * only if the job @continues from that moment: after a checkpoint, Ctrl-Q may have come and gone.
 */
long pty_load(int master, int slave, const struct ctm_tty_state *state, bool continues);
/*
 * Put back the input that pty_save() removed, without echo or signals.  Return the number of bytes
 * at its end that had no room, or -errno.  For @squeezes, see pty_piece().
 */
long pty_refill(int master, int slave, const struct ctm_tty_state *state, bool squeezes);

/*
 * Return how many of @len bytes to write next.  Pieces of 256 fit the most data into the kernel's
 * buffers.  A last, large one @squeezes in more.  A terminal that is refilled in that way again and
 * again would come to hold more than a new one can take.
 */
static inline __u32 pty_piece(__u32 len, bool squeezes)
{
	return len <= (squeezes ? 3584 : 256) ? len : 256;
}

#endif /* RESTORER_PTY_H */
