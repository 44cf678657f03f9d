/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Creates a pseudoterminal, and saves and restores its state.
 *
 * The line discipline holds input as cooked bytes: complete lines, the line being edited, and a
 * NUL for each end of file.  A flag on each byte tells whether it ends a line.  Complete lines are
 * read one by one, and the rest in raw mode.  The input is put back byte by byte with TIOCSTI,
 * under settings that translate and echo nothing.
 */
#include "pty.h"
#include "str.h"
#include <asm/errno.h>
#include <asm/ioctls.h>
#include <asm/termbits.h>
#include <asm/termios.h>

#define COOKED_MAX	4095u		/* line discipline capacity; more input queues before it */
#define IFLAG_CHANGES	(IGNBRK | BRKINT | PARMRK | ISTRIP | INLCR | IGNCR | ICRNL | IUCLC | \
			 IXANY | IXOFF)	/* clearing IXON would restart stopped output */
#define LFLAG_SHOWS	(ISIG | ECHO | ECHOE | ECHOK | ECHONL | ECHOCTL | ECHOPRT | ECHOKE)

_Static_assert(sizeof(struct termios2) == 44, "termios2");

long pty_slave(int master, unsigned int oflags)
{
	return SYS(ioctl, master, TIOCGPTPEER,
		   (oflags & (O_ACCMODE | O_NONBLOCK)) | O_NOCTTY | O_CLOEXEC);
}

long pty_make(int *master, int *slave, __u32 uid)
{
	int unlock = 0;
	long m, s, ret;

	m = sys_open("/dev/ptmx", O_RDWR | O_NOCTTY | O_CLOEXEC | O_NONBLOCK);
	if (m < 0)
		return m;
	ret = SYS(ioctl, m, TIOCSPTLCK, &unlock);
	if (ret)
		goto err_master;
	ret = s = pty_slave(m, O_RDWR);
	if (s < 0)
		goto err_master;
	ret = SYS(fchown, s, uid, -1);
	if (!ret)
		ret = SYS(fchmod, s, 0620);
	if (!ret)
		ret = SYS(ioctl, s, TIOCSCTTY, 0);
	if (ret)
		goto err_slave;
	*master = m;
	*slave = s;
	return 0;

err_slave:
	SYS(close, s);
err_master:
	SYS(close, m);
	return ret;
}

long pty_size(int master, unsigned int rows, unsigned int cols)
{
	struct winsize w = { .ws_row = rows, .ws_col = cols };

	return SYS(ioctl, master, TIOCSWINSZ, &w);
}

long pty_foreground(int slave, int pgrp)
{
	return SYS(ioctl, slave, TIOCSPGRP, &pgrp);
}

long pty_termios(int slave, const void *bytes)
{
	struct termios2 t;

	memcpy(&t, bytes, sizeof(t));
	return SYS(ioctl, slave, TCSETS2, &t);
}

static bool has_lines(const struct termios2 *t)
{
	return (t->c_lflag & (ICANON | EXTPROC)) == ICANON;
}

static bool is_delimiter(const struct termios2 *t, __u8 c)
{
	return c == '\n' || c == t->c_cc[VEOL] || (c == t->c_cc[VEOL2] && t->c_lflag & IEXTEN);
}

/* Settings under which only a newline is special.  Changing ICANON would clear the flags. */
static struct termios2 settings_quiet(const struct termios2 *own)
{
	struct termios2 quiet = *own;

	quiet.c_iflag &= ~IFLAG_CHANGES;
	quiet.c_lflag = (own->c_lflag & ~LFLAG_SHOWS) | IEXTEN;
	memset(quiet.c_cc, 0, sizeof(quiet.c_cc));
	quiet.c_cc[VMIN] = own->c_cc[VMIN];
	quiet.c_cc[VTIME] = own->c_cc[VTIME];
	return quiet;
}

/* ---- flow control ------------------------------------------------------------ */

/* The restorer and the keeper share the master's open file, so the mark is there. */
#define BACKLOG_MARK	SIGIO	/* for F_SETSIG */

long pty_hold(int master, int slave, bool hold)
{
	SYS(fcntl, master, F_SETSIG, hold ? BACKLOG_MARK : 0);
	return SYS(ioctl, slave, TCXONC, hold ? TCOOFF : TCOON);
}

bool pty_is_held(int master)
{
	return SYS(fcntl, master, F_GETSIG) == BACKLOG_MARK;
}

static bool takes_output(int slave)
{
	struct sys_pollfd p = { .fd = slave, .events = POLLOUT };

	return SYS(poll, &p, 1, 0) > 0;
}

/* TCOON does not undo the STOP character. */
static enum ctm_tty_flow flow_get(int slave)
{
	if (takes_output(slave))
		return CTM_TTY_FLOWS;
	SYS(ioctl, slave, TCXONC, TCOON);
	if (!takes_output(slave))
		return CTM_TTY_STOPPED;
	SYS(ioctl, slave, TCXONC, TCOOFF);
	return CTM_TTY_SUSPENDED;
}

/* The pty is new, so ^S stops it. */
static long flow_set(int master, int slave, enum ctm_tty_flow flow)
{
	return flow == CTM_TTY_STOPPED ? SYS(ioctl, slave, TIOCSTI, "\023") :
	       flow == CTM_TTY_SUSPENDED ? SYS(ioctl, slave, TCXONC, TCOOFF) :
	       flow == CTM_TTY_BACKLOG ? pty_hold(master, slave, true) : 0;
}

/* ---- saving ------------------------------------------------------------------ */

/*
 * Read the complete lines, and set their bits in @ends.  Return the number of bytes.
 *
 * A read hides the NUL of an end-of-file key.  So a line without a delimiter had one, unless it
 * dates from before the switch to canonical mode.  That is assumed for the first line; the two
 * cases differ only for a reader that leaves this mode.
 */
static size_t lines_take(int slave, const struct termios2 *own, __u8 *ends, __u8 *buf, size_t max)
{
	size_t have = 0;
	long n;

	while (have < COOKED_MAX && (n = SYS(read, slave, buf + have, max - have)) >= 0) {
		bool first = !have;

		have += n;
		if (!n || (!first && have < COOKED_MAX && !is_delimiter(own, buf[have - 1])))
			buf[have++] = 0;
		if (have <= COOKED_MAX)
			ends[(have - 1) / 8] |= 1 << (have - 1) % 8;
	}
	return have;
}

/* Read all pending input.  The caller must be in the foreground process group. */
static long input_take(int slave, const struct termios2 *own, struct ctm_tty_state *state, size_t max)
{
	size_t ends = has_lines(own) ? CTM_TTY_ENDS : 0, have = ends;
	struct termios2 t = settings_quiet(own);
	long n, flags = SYS(fcntl, slave, F_GETFL);

	/* Input that waits before a full line discipline follows, and must not overflow a line. */
	t.c_cc[VEOL] = '\r';
	t.c_cc[VEOL2] = own->c_cc[VEOF];
	t.c_cc[VMIN] = 1;
	n = SYS(ioctl, slave, TCSETS2, &t);
	if (n)
		return n;
	SYS(fcntl, slave, F_SETFL, flags | O_NONBLOCK);
	memset(state->in, 0, ends);
	if (ends)
		have += lines_take(slave, own, state->in, state->in + ends, max - ends);
	t.c_lflag &= ~(ICANON | IEXTEN | EXTPROC);
	n = SYS(ioctl, slave, TCSETS2, &t);
	while (n >= 0 && have < max && (n = SYS(read, slave, state->in + have, max - have)) > 0)
		have += n;
	SYS(fcntl, slave, F_SETFL, flags);
	if (ends)
		state->marked = have - ends < COOKED_MAX ? have - ends : COOKED_MAX;
	state->in_len = have > ends ? have : 0;
	return n == -EAGAIN || n > 0 ? 0 : n;
}

long pty_save(int slave, struct ctm_tty_state *state, size_t max)
{
	struct sys_pollfd settle = { .fd = slave, .events = POLLIN };
	struct termios2 t;
	struct winsize w = { 0 };
	int pgrp = 0;
	long ret, n;

	/* Let recent input pass through the line discipline under the program's settings. */
	SYS(poll, &settle, 1, 0);
	sys_nap(1000);
	memset(state, 0, sizeof(*state));
	ret = SYS(ioctl, slave, TCGETS2, &t);
	if (!ret)
		ret = SYS(ioctl, slave, TIOCGWINSZ, &w);
	if (!ret)
		ret = SYS(ioctl, slave, TIOCGPGRP, &pgrp);
	if (ret)
		return ret;
	memcpy(state->termios, &t, sizeof(t));
	state->rows = w.ws_row;
	state->cols = w.ws_col;
	state->fg_pgrp = pgrp;
	state->flow = flow_get(slave);

	pty_foreground(slave, SYS(getpgid, 0));
	n = input_take(slave, &t, state, max);
	if (pgrp > 0)
		pty_foreground(slave, pgrp);
	ret = SYS(ioctl, slave, TCSETS2, &t);
	return n ?: ret;
}

/* ---- restoring --------------------------------------------------------------- */

/* Enter @c, so that it is the @end of a line or not.  The terminal has the settings @quiet. */
static long byte_put(int slave, const struct termios2 *quiet, __u8 c, bool end)
{
	struct termios2 t = *quiet;
	__u8 key = end && c ? c : 1;
	long ret;

	if (!has_lines(quiet) || end == (c == '\n'))
		return SYS(ioctl, slave, TIOCSTI, &c);
	t.c_cc[!end ? VLNEXT : c ? VEOL : VEOF] = key;
	ret = SYS(ioctl, slave, TCSETS2, &t) ?: SYS(ioctl, slave, TIOCSTI, &key);
	if (!ret && !end)
		ret = SYS(ioctl, slave, TIOCSTI, &c);
	return ret ?: SYS(ioctl, slave, TCSETS2, quiet);
}

long pty_refill(int master, int slave, const struct ctm_tty_state *state, bool squeezes)
{
	__u32 ends = state->marked ? CTM_TTY_ENDS : 0, i;
	__u32 len = ends ? ends + state->marked : state->in_len < COOKED_MAX ? state->in_len : COOKED_MAX;
	struct termios2 t, quiet;
	long ret;

	if (!state->in_len)
		return 0;
	memcpy(&t, state->termios, sizeof(t));
	quiet = settings_quiet(&t);
	ret = SYS(ioctl, slave, TCSETS2, &quiet);
	for (i = ends; !ret && i < len; i++) {
		__u8 c = state->in[i];

		/* Older images do not have the flags. */
		ret = byte_put(slave, &quiet, c, ends ? state->in[(i - ends) / 8] >> (i - ends) % 8 & 1 :
							!c || is_delimiter(&t, c));
	}
	if (!ret)
		ret = SYS(ioctl, slave, TCSETS2, &t);
	/* The rest had not reached the line discipline.  It gets there when there is room. */
	while (ret >= 0 && i < state->in_len) {
		ret = SYS(write, master, state->in + i, pty_piece(state->in_len - i, squeezes));
		i += ret > 0 ? ret : 0;
	}
	return ret < 0 && ret != -EAGAIN ? ret : (long)(state->in_len - i);
}

long pty_load(int master, int slave, const struct ctm_tty_state *state, bool continues)
{
	long ret = 0;

	if (continues || state->flow != CTM_TTY_STOPPED)
		ret = flow_set(master, slave, state->flow);
	if (!ret)
		ret = pty_termios(slave, state->termios);
	if (!ret)
		ret = pty_size(master, state->rows, state->cols);
	if (!ret)
		ret = pty_refill(master, slave, state, true);
	if (ret > 0)
		return -EAGAIN;
	if (!ret && state->fg_pgrp > 0) {
		ret = pty_foreground(slave, state->fg_pgrp);
		/* The group has exited, or the caller has left the session; see tree_foreground(). */
		if (ret == -ESRCH || ret == -EPERM || ret == -ENOTTY)
			ret = 0;
	}
	return ret;
}
