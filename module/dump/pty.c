// SPDX-License-Identifier: GPL-2.0
/*
 * Pseudoterminals whose master and slave are both held only by members of the capsule.
 *
 * Unread data is in two places: the port's flip buffer and, after that, the line discipline's
 * private buffer. The flip buffer is copied in place. The line discipline is read as a user would
 * read it, complete lines first and the rest in raw mode, and the data is immediately pushed back.
 * The port is held meanwhile, so no data moves between the two and the line discipline still has
 * room for its data. Pushing it back therefore cannot fail, and an aborted migration has nothing to
 * undo.
 *
 * All users of the terminal are frozen during the dump.
 */
#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/major.h>
#include <linux/pid_namespace.h>
#include <linux/poll.h>
#include <linux/tty.h>
#include <linux/tty_driver.h>
#include <linux/tty_flip.h>
#include <linux/tty_ldisc.h>

#include "base/fs_kind.h"
#include "compat/compat.h"
#include "dump/internal.h"
#include "process/deadline.h"

#define BYTES_MAX	(64u << 10)	/* per direction; the kernel buffers about 20 KiB */

static bool is_master(const struct tty_struct *tty)
{
	return tty->driver->type == TTY_DRIVER_TYPE_PTY && tty->driver->subtype == PTY_TYPE_MASTER;
}

/* ---- ownership ---- */

/* Count the members' open files of @tty. Returns -1 if an outside process shares one of them. */
static int count_member_ends(struct ctm_files *t, const struct tty_struct *tty)
{
	unsigned int i;
	int n = 0;

	for (i = 0; i < t->n; i++) {
		if (t->o[i].mapped || ctm_tty_of(t->o[i].file) != tty)
			continue;
		if (ctm_open_outside(t, &t->o[i]))
			return -1;
		n++;
	}
	return n;
}

/*
 * Return the pid of the leader of the session that @slave controls, 0 if there is no session, or -1
 * if its leader is not in the capsule.
 */
static int session_of(const struct ctm_files *t, struct tty_struct *slave)
{
	struct pid_namespace *ns;
	unsigned int i;
	int nr = 0;

	rcu_read_lock();
	ns = task_active_pid_ns(t->tree->m[0].leader);
	spin_lock_irq(&slave->ctrl.lock);
	if (slave->ctrl.session)
		nr = (ns ? pid_nr_ns(slave->ctrl.session, ns) : 0) ?: -1;
	spin_unlock_irq(&slave->ctrl.lock);
	rcu_read_unlock();
	for (i = 0; nr > 0 && i < t->tree->n; i++)
		if (t->tree->m[i].e.pid == (u32)nr && t->tree->m[i].e.sid == (u32)nr)
			return nr;
	return nr ? -1 : 0;
}

bool ctm_tty_controls_member(const struct ctm_files *t, struct file *f)
{
	struct tty_struct *tty = ctm_tty_of(f);

	return tty && session_of(t, tty) > 0;
}

/* Do only members have this pty open? The slave's count includes one for the master. */
static bool is_members_only(struct ctm_files *t, struct tty_struct *master)
{
	int slaves = count_member_ends(t, master->link);
	bool ret = count_member_ends(t, master) == 1 && slaves >= 0 &&
		   slaves == master->link->count - 1 && session_of(t, master->link) >= 0;

	t->unsure |= !ret;		/* a member may be opening it */
	return ret;
}

bool ctm_pty_classify(struct ctm_files *t, struct ctm_open *o)
{
	struct tty_struct *tty = ctm_tty_of(o->file);
	bool master = tty && is_master(tty);

	if (!tty || tty->driver->type != TTY_DRIVER_TYPE_PTY || !tty->link)
		return false;
	if (is_members_only(t, master ? tty : tty->link)) {
		o->kind = master ? CTM_FILE_PTM : CTM_FILE_PTS;
		return true;
	}
	/* Its master is closed, so it has no state. At home it may be a stream of the job. */
	if (!master && !t->at_home && tty_hung_up_p(o->file)) {
		o->kind = CTM_FILE_PTS;
		return true;
	}
	if (master)
		strscpy(o->refused, "a terminal (ptmx) that an outside process also uses",
			sizeof(o->refused));
	return master;
}

/* ---- unread data ---- */

/*
 * Stop the flip buffer worker, which yields while the priority count is raised.
 * tty_buffer_lock_exclusive() would stop it too, but its holder must not read from the terminal.
 */
static void port_hold(struct tty_port *port)
{
	atomic_inc(&port->buf.priority);
	smp_mb__after_atomic();	/* raise the count before waiting for the worker */
	flush_work(&port->buf.work);
}

/* Undo port_hold(). The unlock restarts the worker if data is pending. */
static void port_release(struct tty_port *port)
{
	tty_buffer_lock_exclusive(port);
	atomic_dec(&port->buf.priority);
	tty_buffer_unlock_exclusive(port);
}

/*
 * Drain the line discipline, or read one line, to @to + @from. There must be data, or the read
 * would block. Returns the number of bytes that are then in @to.
 */
static size_t ldisc_drain(struct tty_struct *tty, struct tty_ldisc *ld, struct file *f, u8 *to,
			  size_t from)
{
	void *cookie = NULL;
	size_t have = from;
	struct ctm_alarm alarm;
	ssize_t n;

	ctm_alarm_set(&alarm);		/* another process can still flush the data */
	do {
		n = ld->ops->read(tty, f, to + have, CTM_PTY_COOKED - have, &cookie, have - from);
		if (n > 0)
			have += n;
	} while (cookie);
	ctm_alarm_clear(&alarm);
	return have;
}

/* Copy the data that has not reached the line discipline. Returns its size, or -E2BIG. */
static int port_copy(struct tty_port *port, u8 *to, size_t room)
{
	struct tty_buffer *b;
	size_t n, have = 0;

	tty_buffer_lock_exclusive(port);	/* TCFLSH frees the buffers */
	for (b = port->buf.head; b; b = b->next) {
		n = b->commit - b->read;
		if (n > room - have)
			break;
		memcpy(to + have, char_buf_ptr(b, b->read), n);
		have += n;
	}
	tty_buffer_unlock_exclusive(port);
	return b ? -E2BIG : have;
}

/*
 * Get the line discipline, or NULL if it is missing or not N_TTY. Hold only one side's at a time,
 * because both locks are in one lockdep class.
 */
static struct tty_ldisc *ldisc_get(struct tty_struct *tty)
{
	struct tty_ldisc *ld = tty_ldisc_ref(tty);

	if (ld && ld->ops->num != N_TTY) {
		tty_ldisc_deref(ld);
		ld = NULL;
	}
	return ld;
}

/* @f is any open file of the pair. Reading through it is not subject to job control checks. */
static bool ldisc_has_data(struct tty_struct *tty, struct tty_ldisc *ld, struct file *f)
{
	flush_work(&tty->port->buf.work);
	return ld->ops->poll(tty, f, NULL) & EPOLLIN;
}

/* Copy the data that the master can read. Returns its size, -E2BIG or -EOPNOTSUPP. */
static int output_copy(struct tty_struct *master, struct file *f, u8 *to)
{
	struct tty_ldisc *ld = ldisc_get(master);
	size_t have = 0;
	int n = 0;

	if (!ld)
		return -EOPNOTSUPP;
	if (ldisc_has_data(master, ld, f)) {
		port_hold(master->port);
		have = ldisc_drain(master, ld, f, to, 0);
		tty_ldisc_receive_buf(ld, to, NULL, have);
		n = port_copy(master->port, to + have, BYTES_MAX - have);
		port_release(master->port);
	}
	tty_ldisc_deref(ld);
	return n < 0 ? n : have + n;
}

/* Settings that pass input through unchanged. Keep IXON: clearing it restarts stopped output. */
static struct ktermios settings_raw(const struct ktermios *own)
{
	struct ktermios raw = *own;

	raw.c_iflag &= ~(IGNBRK | BRKINT | PARMRK | ISTRIP | INLCR | IGNCR | ICRNL | IUCLC | IXANY |
			 IXOFF);
	raw.c_lflag &= ~(ISIG | ICANON | IEXTEN | EXTPROC | ECHO | ECHOE | ECHOK | ECHONL |
			 ECHOCTL | ECHOPRT | ECHOKE);
	memset(raw.c_cc, 0, sizeof(raw.c_cc));
	raw.c_cc[VMIN] = 1;
	return raw;
}

/* Raw settings that keep the lines: changing ICANON would make N_TTY forget where they end. */
static struct ktermios settings_quiet(const struct ktermios *own)
{
	struct ktermios quiet = settings_raw(own);

	quiet.c_lflag |= (own->c_lflag & (ICANON | EXTPROC)) | IEXTEN;
	return quiet;
}

/* N_TTY publishes its free space whenever it is offered data. */
static int ldisc_room(struct tty_struct *tty, struct tty_ldisc *ld)
{
	tty_ldisc_receive_buf(ld, (const u8 *)"", NULL, 0);
	return tty->receive_room;
}

/* Read the complete lines, and set their bits in @ends. A read hides the NUL of an end of file. */
static size_t ldisc_drain_lines(struct tty_struct *slave, struct tty_ldisc *ld, struct file *f,
				u8 *ends, u8 *to)
{
	size_t have = 0, from;
	int room;

	while (have < CTM_PTY_COOKED && ldisc_has_data(slave, ld, f)) {
		from = have;
		room = ldisc_room(slave, ld);
		have = ldisc_drain(slave, ld, f, to, from);
		if (have < CTM_PTY_COOKED &&
		    (have == from || ldisc_room(slave, ld) - room > (int)(have - from)))
			to[have++] = 0;
		ends[(have - 1) / 8] |= BIT((have - 1) % 8);
	}
	return have;
}

/* Enter @c in canonical mode, so that it is the @end of a line or not. */
static void ldisc_put(struct tty_struct *slave, struct tty_ldisc *ld, u8 c, bool end)
{
	struct ktermios quiet = slave->termios, special = quiet;
	u8 key = end && c ? c : 1;

	if (end == (c == '\n')) {
		tty_ldisc_receive_buf(ld, &c, NULL, 1);
		return;
	}
	special.c_cc[!end ? VLNEXT : c ? VEOL : VEOF] = key;
	tty_set_termios(slave, &special);
	tty_ldisc_receive_buf(ld, &key, NULL, 1);
	if (!end)
		tty_ldisc_receive_buf(ld, &c, NULL, 1);
	tty_set_termios(slave, &quiet);
}

/* Copy what has passed the line discipline, and set r->cooked. The port is held. */
static void cooked_copy(struct tty_struct *slave, struct tty_ldisc *ld, struct file *f,
			struct ctm_rec_pty *r)
{
	struct ktermios own = slave->termios, raw = settings_raw(&own);
	struct ktermios quiet = settings_quiet(&own);
	bool lines = (own.c_lflag & (ICANON | EXTPROC)) == ICANON;
	u8 *ends = r->tty.in, *to = ends + (lines ? CTM_TTY_ENDS : 0);
	size_t i, have = 0;

	if (lines) {
		memset(ends, 0, CTM_TTY_ENDS);
		tty_set_termios(slave, &quiet);
		have = ldisc_drain_lines(slave, ld, f, ends, to);
	}
	tty_set_termios(slave, &raw);
	if (ldisc_has_data(slave, ld, f))
		have = ldisc_drain(slave, ld, f, to, have);
	tty_set_termios(slave, &quiet);
	for (i = 0; i < have; i++) {
		if (lines)
			ldisc_put(slave, ld, to[i], ends[i / 8] & BIT(i % 8));
		else
			tty_ldisc_receive_buf(ld, to + i, NULL, 1);
	}
	tty_set_termios(slave, &own);
	r->tty.marked = lines ? have : 0;
	r->cooked = have ? to + have - ends : 0;
}

/* Copy the data that the slave can read, and any incomplete line. Returns as output_copy(). */
static int input_copy(struct tty_struct *slave, struct file *f, struct ctm_rec_pty *r)
{
	struct tty_ldisc *ld = ldisc_get(slave);
	int n;

	if (!ld)
		return -EOPNOTSUPP;
	flush_work(&slave->port->buf.work);	/* process input with the original settings */
	port_hold(slave->port);
	cooked_copy(slave, ld, f, r);
	n = port_copy(slave->port, r->tty.in + r->cooked, BYTES_MAX - r->cooked);
	port_release(slave->port);
	tty_ldisc_deref(ld);
	return n < 0 ? n : r->cooked + n;
}

/* ---- records ---- */

static u32 flags_of(const struct tty_struct *master)
{
	const struct tty_struct *slave = master->link;

	return (test_bit(TTY_PTY_LOCK, &master->flags) ? CTM_PTY_LOCKED : 0) |
	       (master->ctrl.packet ? CTM_PTY_PACKET : 0) |
	       (test_bit(TTY_EXCLUSIVE, &slave->flags) ? CTM_PTY_EXCL : 0) |
	       (slave->count == 1 && !test_bit(TTY_OTHER_CLOSED, &master->flags) ?
		CTM_PTY_FRESH : 0) |
	       (slave->flow.tco_stopped ? CTM_PTY_HELD : slave->flow.stopped ? CTM_PTY_STOPPED : 0);
}

static void fill_settings(struct ctm_dump *c, struct tty_struct *master, struct ctm_rec_pty *r)
{
	struct tty_struct *slave = master->link;

	memset(r, 0, sizeof(*r));
	r->index = master->index;
	r->flags = flags_of(master);
	r->session = session_of(&ctm_state(c)->files, slave);
	r->xpixel = slave->winsize.ws_xpixel;
	r->ypixel = slave->winsize.ws_ypixel;
	r->tty.rows = slave->winsize.ws_row;
	r->tty.cols = slave->winsize.ws_col;
	BUILD_BUG_ON(sizeof(struct termios2) > sizeof(r->tty.termios));
	memcpy(r->tty.termios, &slave->termios, sizeof(struct termios2));
	spin_lock_irq(&slave->ctrl.lock);
	if (r->session && slave->ctrl.pgrp)
		r->tty.fg_pgrp = pid_nr_ns(slave->ctrl.pgrp, ctm_state(c)->ns);
	spin_unlock_irq(&slave->ctrl.lock);
}

/* The session's leader would be in the foreground afterwards, and get the signals of the keys. */
static bool has_lost_foreground(struct tty_struct *slave)
{
	bool ret;

	spin_lock_irq(&slave->ctrl.lock);
	ret = slave->ctrl.pgrp && !pid_has_task(slave->ctrl.pgrp, PIDTYPE_PGID);
	spin_unlock_irq(&slave->ctrl.lock);
	return ret;
}

/* Describe any state that the restorer could not recreate with system calls, or return NULL. */
static const char *check_pty_state(const struct tty_struct *master)
{
	if (master->ctrl.packet && master->link->ctrl.pktstatus)
		return "in packet mode with an unread status change";
	if (has_lost_foreground(master->link))
		return "whose foreground process group has ended (try again)";
	if (master->flow.stopped || master->termios.c_cc[VMIN] != 1)
		return "whose master has non-default settings";
	return master->index >= CTM_PTYS_MAX ? "whose pty number is too high" : NULL;
}

static int fill_bytes(struct tty_struct *master, struct file *f, struct ctm_rec_pty *r)
{
	int n = input_copy(master->link, f, r);

	if (n < 0)
		return n;
	r->tty.in_len = n;
	n = output_copy(master, f, r->tty.in + r->tty.in_len);
	if (n > 0)
		r->out_len = n;
	return min(n, 0);
}

/*
 * A reader holds locks of the terminal during its page faults, and an outside process may have got
 * the terminal since the classification. So make new opens and reads fail, and look once more.
 */
static int fill_bytes_alone(struct ctm_files *t, struct tty_struct *master, struct file *f,
			    struct ctm_rec_pty *r)
{
	struct tty_struct *slave = master->link;
	bool exclusive = test_and_set_bit(TTY_EXCLUSIVE, &slave->flags);
	bool slave_failed = test_and_set_bit(TTY_IO_ERROR, &slave->flags);
	bool master_failed = test_and_set_bit(TTY_IO_ERROR, &master->flags);
	int err = is_members_only(t, master) ? fill_bytes(master, f, r) : -EBUSY;

	assign_bit(TTY_IO_ERROR, &master->flags, master_failed);
	assign_bit(TTY_IO_ERROR, &slave->flags, slave_failed);
	assign_bit(TTY_EXCLUSIVE, &slave->flags, exclusive);
	return err;
}

static void packet_set(struct tty_struct *master, bool packet)
{
	spin_lock_irq(&master->ctrl.lock);
	master->ctrl.packet = packet;
	spin_unlock_irq(&master->ctrl.lock);
}

static int fill_pty_record(struct ctm_dump *c, const struct ctm_open *o, struct tty_struct *master,
			   struct ctm_rec_pty *r)
{
	const char *why = check_pty_state(master);
	int err = 0;

	BUILD_BUG_ON(sizeof(*r) + 2 * BYTES_MAX > CTM_REC_MAX - sizeof(struct ctm_rec));
	if (!why) {
		fill_settings(c, master, r);
		packet_set(master, false);	/* otherwise reads would add packet headers */
		err = fill_bytes_alone(&ctm_state(c)->files, master, o->file, r);
		packet_set(master, r->flags & CTM_PTY_PACKET);
		if (err)
			why = err == -E2BIG ? "with too much unread data" :
			      err == -EBUSY ? "that an outside process also uses" :
			      "with a line discipline other than N_TTY";
		else if (r->flags & CTM_PTY_FRESH && ctm_pty_len(r))
			why = "that has input but whose slave was never opened";
	}
	if (!why)
		return 0;
	ctm_state(c)->now = o->holder;		/* name the holder in the error; the dump ends */
	return ctm_fail(c, -EOPNOTSUPP, "fd %d: a terminal %s: cannot move", o->fd, why);
}

/* The slave holds its devpts node for as long as the master is open. */
static void fill_node(struct ctm_rec_pty *r, const struct tty_struct *slave)
{
	const struct inode *node = d_inode(slave->driver_data);

	r->mode = node->i_mode & 0777;
	r->uid = from_kuid(&init_user_ns, node->i_uid);
	r->gid = from_kgid(&init_user_ns, node->i_gid);
}

/* Return the master with the lowest pty index that has not been dumped yet. */
static struct ctm_open *next_master(struct ctm_files *t)
{
	struct ctm_open *next = NULL;
	unsigned int i;

	for (i = 0; i < t->n; i++) {
		struct ctm_open *o = &t->o[i];

		if (o->kind == CTM_FILE_PTM && !o->peer &&
		    (!next || ctm_tty_of(o->file)->index < ctm_tty_of(next->file)->index))
			next = o;
	}
	return next;
}

int ctm_ptys_put(struct ctm_dump *c, struct ctm_files *t)
{
	struct ctm_rec_pty *r = c->buf + sizeof(struct ctm_rec);
	struct ctm_open *o;
	unsigned int i;
	u32 number = 0;
	int err = 0;

	while (!err && (o = next_master(t))) {
		struct tty_struct *master = ctm_tty_of(o->file);

		o->peer = ++number;
		for (i = 0; i < t->n; i++)
			if (t->o[i].kind == CTM_FILE_PTS &&
			    ctm_tty_of(t->o[i].file) == master->link)
				t->o[i].peer = number;
		err = fill_pty_record(c, o, master, r);
		if (err)
			break;
		fill_node(r, master->link);
		err = ctm_put_buf(c, CTM_REC_PTY, sizeof(*r) + ctm_pty_len(r));
	}
	return err;
}
