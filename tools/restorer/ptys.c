/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores the pseudoterminals that the program created itself.
 *
 * A PTY record creates both ends with their settings and contents.  FILE records then open those
 * ends.  A session leader acquires its controlling terminal in pstree.c.  The restorer closes its
 * own descriptors before it installs the program's.
 */
#include "restore.h"
#include "pty.h"
#include <asm/errno.h>
#include <asm/ioctls.h>
#include <asm/termbits.h>
#include <asm/termios.h>

#define TRIES	500u		/* waits for buffer space, 1 ms each */

/* One pty.  @number is the position of its PTY record, from 1. */
struct pty_obj {
	struct pty_obj *next;
	__u32 number, flags, session;
	__s32 pgrp;
	int master, slave;	/* -1: never opened */
	bool claimed;		/* the master's FILE record has been seen */
};

/* ---- creation ------------------------------------------------------------------ */

/*
 * The kernel allocates the lowest free index, so hold the lower ones until it reaches @index.
 * If /dev/pts is shared, @index may be taken and the pty gets a higher one.
 */
static int master_make(struct restore *r, __u32 index)
{
	int held[CTM_PTYS_MAX], fd;
	unsigned int n = 0, number;

	for (;;) {
		fd = restore_must(r, sys_open("/dev/ptmx", O_RDWR | O_NOCTTY | O_CLOEXEC | O_NONBLOCK),
				  "terminal %u", index);
		restore_must(r, SYS(ioctl, fd, TIOCGPTN, &number), "terminal %u: number", index);
		if (number >= index || n == CTM_PTYS_MAX)
			break;
		held[n++] = fd;
	}
	while (n)
		SYS(close, held[--n]);
	return fd;
}

/* The data fitted on the source, so it fits here once the kernel has flushed its buffers. */
static void write_all(struct restore *r, int fd, const __u8 *bytes, __u32 len)
{
	unsigned int tries = TRIES;
	long n;

	while (len) {
		n = SYS(write, fd, bytes, pty_piece(len, true));
		if (n == -EAGAIN && tries--) {
			sys_nap(1000);
			continue;
		}
		restore_must(r, n, "terminal: contents");
		bytes += n;
		len -= n;
	}
}

/* Queue the master's unread data.  It has been through output processing already. */
static void output_fill(struct restore *r, const struct pty_obj *p, const struct ctm_rec_pty *rec)
{
	struct termios2 raw;

	if (!rec->out_len)
		return;
	memcpy(&raw, rec->tty.termios, sizeof(raw));
	raw.c_oflag = 0;
	restore_must(r, pty_termios(p->master, &raw), "terminal: settings");
	write_all(r, p->slave, rec->tty.in + rec->tty.in_len, rec->out_len);
}

/* No ioctl has the effect of ^S, so send it.  The kernel sees it even behind a full buffer. */
static void output_stop(struct restore *r, const struct pty_obj *p, const struct ctm_rec_pty *rec)
{
	bool full = rec->tty.in_len > rec->cooked;
	struct termios2 t;
	__u8 stop;

	memcpy(&t, rec->tty.termios, sizeof(t));
	stop = t.c_cc[VSTOP];
	if (rec->flags & CTM_PTY_STOPPED && t.c_iflag & IXON && stop && full)
		write_all(r, p->master, &stop, 1);
	else if (rec->flags & CTM_PTY_STOPPED && t.c_iflag & IXON && stop)
		restore_must(r, with_cap(r, CAP_SYS_ADMIN, SYS(ioctl, p->slave, TIOCSTI, &stop)),
			     "terminal: stop");
	else if (rec->flags & (CTM_PTY_STOPPED | CTM_PTY_HELD))
		restore_must(r, SYS(ioctl, p->slave, TCXONC, TCOOFF), "terminal: stop");
}

static void input_fill(struct restore *r, const struct pty_obj *p, const struct ctm_rec_pty *rec)
{
	union {
		struct ctm_tty_state tty;
		__u8 room[sizeof(rec->tty) + CTM_TTY_ENDS + CTM_PTY_COOKED];
	} cooked;

	memcpy(&cooked, &rec->tty, sizeof(rec->tty) + rec->cooked);
	cooked.tty.in_len = rec->cooked;
	restore_must(r, with_cap(r, CAP_SYS_ADMIN, pty_refill(p->master, p->slave, &cooked.tty, true)),
		     "terminal: input");
	output_stop(r, p, rec);
	write_all(r, p->master, rec->tty.in + rec->cooked, rec->tty.in_len - rec->cooked);
	if (rec->flags & CTM_PTY_EXCL)
		restore_must(r, SYS(ioctl, p->slave, TIOCEXCL), "terminal: exclusive");
}

static void settings_fill(struct restore *r, const struct pty_obj *p, const struct ctm_rec_pty *rec)
{
	struct winsize w = {
		.ws_row = rec->tty.rows, .ws_col = rec->tty.cols,
		.ws_xpixel = rec->xpixel, .ws_ypixel = rec->ypixel,
	};
	int on = 1;

	restore_must(r, pty_termios(p->master, rec->tty.termios), "terminal: settings");
	restore_must(r, SYS(ioctl, p->master, TIOCSWINSZ, &w), "terminal: size");
	if (p->slave >= 0)
		input_fill(r, p, rec);
	if (rec->flags & CTM_PTY_PACKET) /* last, so that the restore queues no status packet */
		restore_must(r, SYS(ioctl, p->master, TIOCPKT, &on), "terminal: packet mode");
}

/* O_PATH leaves a slave that was never opened as it is. */
static void node_set(struct restore *r, const struct pty_obj *p, const struct ctm_rec_pty *rec)
{
	long fd = restore_must(r, SYS(ioctl, p->master, TIOCGPTPEER, O_PATH | O_CLOEXEC),
			       "terminal: slave");
	char path[32];
	struct stat st;

	restore_must(r, SYS(fstat, fd, &st), "terminal: slave");
	text_format(path, sizeof(path), "/proc/self/fd/%ld", fd);
	if ((st.st_mode & 0777) != rec->mode)
		restore_must(r, SYS(chmod, path, rec->mode), "terminal: permissions");
	if (st.st_uid != rec->uid || st.st_gid != rec->gid)
		restore_must(r, retry_with_cap(r, CAP_CHOWN,
					       SYS(fchownat, fd, "", rec->uid, rec->gid,
						   AT_EMPTY_PATH)),
			     "terminal: owner %u:%u", rec->uid, rec->gid);
	SYS(close, fd);
}

void ptys_take(struct restore *r, const struct ctm_rec_pty *rec)
{
	struct pty_obj *p = restore_alloc(r, sizeof(*p));
	int unlock = 0;

	p->next = r->ptys;
	p->number = r->ptys ? r->ptys->number + 1 : 1;
	r->ptys = p;
	p->flags = rec->flags;
	p->session = rec->session;
	p->pgrp = rec->tty.fg_pgrp;
	p->slave = -1;
	p->master = master_make(r, rec->index);
	restore_must(r, SYS(ioctl, p->master, TIOCSPTLCK, &unlock), "terminal: lock");
	if (!(rec->flags & CTM_PTY_FRESH))
		p->slave = restore_must(r, pty_slave(p->master, O_RDWR | O_NONBLOCK), "terminal: slave");
	node_set(r, p, rec);
	output_fill(r, p, rec);
	settings_fill(r, p, rec);
}

/* ---- opening the ends ----------------------------------------------------------- */

static struct pty_obj *pty_of(struct restore *r, __u32 number)
{
	struct pty_obj *p = r->ptys;

	while (p && p->number != number)
		p = p->next;
	if (!p)
		restore_fail(r, EBADMSG, "terminal number %u: not in the image", number);
	return p;
}

/* The other terminals have their numbers by now. */
static int open_hung_up(struct restore *r, unsigned int oflags)
{
	int master = master_make(r, 0), unlock = 0, slave;

	restore_must(r, SYS(ioctl, master, TIOCSPTLCK, &unlock), "terminal: lock");
	slave = restore_must(r, pty_slave(master, oflags), "terminal: slave");
	SYS(close, master);
	return slave;
}

int ptys_open(struct restore *r, const struct ctm_rec_file *rec)
{
	struct pty_obj *p;

	if (!rec->peer)
		return open_hung_up(r, rec->oflags);
	p = pty_of(r, rec->peer);
	if (rec->kind == CTM_FILE_PTS)		/* the capability overrides TIOCEXCL */
		return restore_must(r, retry_with_cap(r, CAP_SYS_ADMIN, pty_slave(p->master, rec->oflags)),
				    "terminal: slave");
	if (p->claimed)
		restore_fail(r, EBADMSG, "file %u: second master of a terminal", rec->id);
	p->claimed = true;
	return restore_must(r, SYS(fcntl, p->master, F_DUPFD_CLOEXEC, 0), "terminal: master");
}

/* ---- controlling terminals -------------------------------------------------------- */

void ptys_control(struct restore *r)
{
	for (struct pty_obj *p = r->ptys; p; p = p->next)
		if (p->session == r->pid)
			restore_must(r, SYS(ioctl, p->slave, TIOCSCTTY, 0), "terminal of session %u", r->pid);
}

void ptys_foreground(struct restore *r)
{
	for (struct pty_obj *p = r->ptys; p; p = p->next) {
		long ret = p->session == r->pid && p->pgrp ? pty_foreground(p->slave, p->pgrp) : 0;

		if (ret != -ESRCH && ret != -EPERM)	/* otherwise the group has exited */
			restore_must(r, ret, "terminal of session %u: foreground", r->pid);
	}
}

void ptys_finish(struct restore *r)
{
	int lock = 1;

	for (struct pty_obj *p = r->ptys; p; p = p->next) {
		if (p->flags & CTM_PTY_LOCKED && !r->me)	/* last: it blocks opens */
			restore_must(r, SYS(ioctl, p->master, TIOCSPTLCK, &lock), "terminal: lock");
		if (!restore_fills_table(r))
			continue;
		if (p->slave >= 0)
			SYS(close, p->slave);
		SYS(close, p->master);
	}
}
