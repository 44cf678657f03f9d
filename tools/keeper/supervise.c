/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Supervises the capsule until its process has exited or migrated away.
 *
 * The keeper relays the terminal, reports the leader's state changes, and reaps children.  POLLHUP
 * on the device means that the capsule is no longer needed.  The keeper is PID 1, so its exit
 * kills whatever remains.
 */
#include "restorer/pty.h"
#include "restorer/str.h"
#include "keeper.h"
#include <asm/errno.h>
#include <asm/ioctls.h>
#include <linux/prctl.h>
#include <linux/signalfd.h>

#define TTY_SAVE_MS	3000		/* time allowed for draining pending output */
#define LAST_REAP_MS	1000
#define MS		1000000ll	/* in ns */
#define TICK_MS		100		/* how often members are looked at */
#define LOOK_SHARE	50		/* looking takes 1/50 of the time, if that is rarer */
#define LOOK_MAX_MS	1000
#define REPEAT_MS	5000		/* a note to an unreachable home is lost */
#define RETELL_MS	1000
#define GRACE_MS	10000
#define FORWARD_MS	2000	/* see grace_forward() */
#define GRACE_IDLE_MS	2000
#define ASK_HOME_MS	500
#define PROGRESS_MS	20		/* CPU time that counts as progress */
#define W_STOPPED(s)	(((s) & 0xff) == 0x7f)
#define W_CONTINUED(s)	((s) == 0xffff)

static __attribute__((noreturn)) void exit_capsule(struct keeper *k)
{
	(void)k;
	SYS(kill, -1, SIGKILL);
	sys_exit(0);
}

static long send_event(struct keeper *k, __u32 type, __u64 value, __u64 cpu_ns, const void *data,
		 __u32 len)
{
	struct ctm_event ev = {
		.size = sizeof(ev), .type = type, .value = value, .cpu_ns = cpu_ns,
		.data = (__u64)data, .data_len = len,
	};

	(void)k;
	return SYS(ioctl, KEEPER_DEVICE_FD, CTM_IOC_TELL, &ev);
}

static long send_note(struct keeper *k, enum note_type type, __u64 argument)
{
	return send_event(k, CTM_EV_CONTINUED, (__u64)type << NOTE_SHIFT | argument, 0, NULL, 0);
}

/* ---- terminal relay ------------------------------------------------------------ */

static __u32 relay_pending(const struct relay *r)
{
	return r->to - r->from;
}

/* These two do not block.  They return the bytes transferred, 0 or -errno. */
static long relay_read(struct relay *r, int fd, __u32 most)
{
	long n;

	if (relay_pending(r))
		return 0;
	n = SYS(read, fd, r->buf, most);
	r->from = 0;
	r->to = n > 0 ? n : 0;
	return n;
}

static long relay_write(struct relay *r, int fd)
{
	long n;

	if (!relay_pending(r))
		return 0;
	n = SYS(write, fd, r->buf + r->from, relay_pending(r));
	if (n > 0)
		r->from += n;
	return n;
}

/*
 * Forward all pending terminal output, for at most @ms, or without limit if @ms is -1.  Home keeps
 * it if the terminal's reader has stopped.
 * Return 0, or -ETIMEDOUT with the rest still queued.
 */
static long output_drain(struct keeper *k, int ms)
{
	struct sys_pollfd p = { .fd = KEEPER_DEVICE_FD, .events = POLLOUT };
	__s64 until = sys_clock_ns(CLOCK_MONOTONIC) + ms * 1000000ll;

	for (;;) {
		if (!relay_pending(&k->out) && relay_read(&k->out, k->master, RELAY_BYTES) <= 0)
			return 0;
		send_event(k, CTM_KEEPER_GRANT, relay_pending(&k->out), 0, NULL, 0);
		p.revents = 0;
		SYS(poll, &p, 1, ms < 0 ? -1 : 100);
		if (p.revents & (POLLHUP | POLLERR))
			exit_capsule(k);
		if (p.revents & POLLOUT)
			relay_write(&k->out, KEEPER_DEVICE_FD);
		if (ms >= 0 && sys_clock_ns(CLOCK_MONOTONIC) > until)
			return -ETIMEDOUT;
	}
}

static void output_hold(struct keeper *k, bool hold)
{
	if (hold != k->holds)
		pty_hold(k->master, k->slave, hold);
	k->holds = hold;
}

/*
 * Tell the deputy whether the job wants input.  This comes before each piece of output, so that
 * the real terminal has stopped echoing when the prompt for a password appears.
 */
static void watch_demand(struct keeper *k)
{
	__s64 now = sys_clock_ns(CLOCK_MONOTONIC), rest;
	enum demand demand = k->demand;

	if (now >= k->look_at) {
		demand = members_demand(k);
		rest = (sys_clock_ns(CLOCK_MONOTONIC) - now) * LOOK_SHARE;
		rest = rest < TICK_MS * MS ? TICK_MS * MS : rest;
		k->look_at = now + (rest > LOOK_MAX_MS * MS ? LOOK_MAX_MS * MS : rest);
		if (demand == DEMAND_SURE && k->watch & FAIL_READS)
			send_event(k, CTM_KEEPER_FAIL_READS, 0, 0, (void *)(long)k->slave, 0);
	} else if (members_changed_modes(k)) {
		demand = DEMAND_SURE;
	}
	if (demand == k->demand && (!k->repeat_at || now < k->repeat_at))
		return;
	k->demand = demand;
	k->repeat_at = demand == DEMAND_NONE ? 0 : now + REPEAT_MS * MS;
	send_note(k, NOTE_DEMAND, demand);
}

/*
 * End the members' use of the pty, as the loss of a real terminal does.  The keeper takes it again,
 * because a migration needs it.  The deputy then repeats its request.
 */
static void terminal_hang_up(struct keeper *k)
{
	int foreground = 0;

	k->hangs_up = false;
	SYS(ioctl, k->slave, TIOCGPGRP, &foreground);
	if (SYS(ioctl, k->slave, TIOCVHANGUP, 0))
		return;
	SYS(close, k->slave);
	k->slave = pty_slave(k->master, O_RDWR);
	SYS(ioctl, k->slave, TIOCSCTTY, 0);
	SYS(ioctl, k->slave, TIOCSPGRP, &foreground);
}

/* ---- terminal migration --------------------------------------------------------- */

/*
 * The terminal's users are frozen.  On failure, send nothing; the module then gives up.
 *
 * A job whose output is not read would fill the pty again after each save, until home has no more
 * room for it.  So the pty then takes nothing until the deputy has caught up.
 */
static void terminal_save(struct keeper *k)
{
	struct sys_pollfd room = { .fd = KEEPER_DEVICE_FD, .events = POLLWRBAND };
	struct ctm_tty_state *s = k->saved;
	__u32 rest = relay_pending(&k->in);

	if (k->master < 0 || output_drain(k, TTY_SAVE_MS))
		return;
	output_hold(k, false);
	if (pty_save(k->slave, s, PTY_IN_MAX))
		return;
	SYS(poll, &room, 1, 0);
	output_hold(k, s->flow == CTM_TTY_FLOWS && !(room.revents & POLLWRBAND));
	if (k->holds)
		s->flow = CTM_TTY_BACKLOG;
	/* Append the input that the pty had no room for. */
	if (rest > PTY_IN_MAX - s->in_len)
		rest = PTY_IN_MAX - s->in_len;
	memcpy(s->in + s->in_len, k->in.buf + k->in.from, rest);
	s->in_len += rest;
	k->in.from = k->in.to = 0;
	k->paused = true;
	send_event(k, CTM_EV_TTY_STATE, 0, 0, s, sizeof(*s) + s->in_len);
}

/* What has no room now is the next input to be written. */
static void terminal_keep(struct keeper *k)
{
	long rest = k->paused ? pty_refill(k->master, k->slave, k->saved, false) : 0;

	if (rest > 0) {
		memcpy(k->in.buf, k->saved->in + k->saved->in_len - rest, rest);
		k->in.from = 0;
		k->in.to = rest;
	}
	k->paused = false;
}

/* ---- events ---------------------------------------------------------------------- */

static void restore_finished(struct keeper *k)
{
	if (!k->restoring)
		return;
	k->restoring = false;
	k->holds = k->master >= 0 && pty_is_held(k->master);
	if (!k->again)
		keeper_tell(k, KEEPER_RESTORED);
}

static void handle_event(struct keeper *k, const struct ctm_event *ev)
{
	switch (ev->type) {
	case CTM_EV_WINSIZE:
		if (k->master >= 0)
			pty_size(k->master, ev->value >> 16 & 0xffff, ev->value & 0xffff);
		k->watch = ev->value & (WATCH_READERS | WATCH_MODES | FAIL_READS);
		k->hangs_up = ev->value & HANG_UP;
		k->repeat_at = 1;
		break;
	case CTM_EV_TTY_SAVE:
		terminal_save(k);
		break;
	case CTM_EV_TTY_KEEP:
		terminal_keep(k);
		if (ev->value)
			send_event(k, CTM_EV_TTY_KEEP, 0, 0, NULL, 0);
		break;
	case CTM_EV_LANDED:
		restore_finished(k);
		break;
	}
}

/* Handle all events.  Return the final error: -EAGAIN, or -EINVAL before a restore's COMMIT. */
static long handle_events(struct keeper *k)
{
	long ret;

	for (;;) {
		struct ctm_event ev = { .size = sizeof(ev) };

		ret = SYS(ioctl, KEEPER_DEVICE_FD, CTM_IOC_EVENT, &ev);
		if (ret)
			return ret;
		handle_event(k, &ev);
	}
}

/*
 * The threads resume at COMMIT, before CTM_EV_LANDED is queued.  A state change of the leader can
 * therefore arrive before that event.
 */
static bool is_restoring(struct keeper *k)
{
	if (k->restoring && handle_events(k) == -EAGAIN)
		restore_finished(k);
	return k->restoring;
}

/* ---- children -------------------------------------------------------------------- */

/* The capsule's CPU time in ns.  cpu.stat includes processes that the keeper did not reap. */
static __u64 cpu_total(void)
{
	char text[256], *p;
	__u64 us = 0;
	long n = 0, fd = SYS(openat, KEEPER_CGROUP_FD, "cpu.stat", O_RDONLY | O_CLOEXEC, 0);
	struct {
		long utime[2], stime[2], rest[14];
	} ru = { 0 };

	if (fd >= 0) {
		n = SYS(read, fd, text, sizeof(text) - 1);
		SYS(close, fd);
	}
	if (n > 11 && !memcmp(text, "usage_usec ", 11)) {
		text[n] = 0;
		for (p = text + 11; *p >= '0' && *p <= '9'; p++)
			us = us * 10 + *p - '0';
		return us * 1000;
	}
	SYS(getrusage, RUSAGE_CHILDREN, &ru);
	return (ru.utime[0] + ru.stime[0]) * 1000000000ull + (ru.utime[1] + ru.stime[1]) * 1000ull;
}

/* CPU time since the previous call, which is that of the process that just exited. */
static __u64 cpu_time(struct keeper *k)
{
	__u64 total = cpu_total(), before = k->cpu_before;

	k->cpu_before = total;
	return total > before ? total - before : 0;
}

static void leader_ended(struct keeper *k, int status)
{
	__s64 until = sys_clock_ns(CLOCK_MONOTONIC) + LAST_REAP_MS * 1000000ll;
	long left = 0;

	k->leader_ended = true;
	if (is_restoring(k) && !status)	/* the source aborted */
		exit_capsule(k);
	if (k->restoring)
		keeper_fail(k, 0, "process %d exited during its restore (status %x)", k->leader,
			    status);
	if (status & 0x7f)		/* whoever kills the job means all of it */
		k->flags &= ~CTM_ADOPT_LINGER;
	if (!(k->flags & CTM_ADOPT_LINGER)) {
		/* Kill all remaining writers, so that the output ends. */
		SYS(kill, -1, SIGKILL);
		while ((left = SYS(wait4, -1, 0, WNOHANG, 0)) >= 0 && sys_clock_ns(CLOCK_MONOTONIC) < until)
			sys_nap(1000);
	}
	if (k->master >= 0)
		output_drain(k, k->flags & CTM_ADOPT_LINGER ? LAST_REAP_MS : -1);
	/* On a full disk at home, the process would have got this signal before it could exit. */
	if (!view_settle(k, status) && !(status & 0x7f))
		status = SIGBUS;
	send_event(k, CTM_EV_EXITED, (__u32)status, cpu_time(k), NULL, 0);
	if (k->flags & CTM_ADOPT_LINGER) {
		/* The remaining tasks belong to no Continuum process and do not need the module. */
		SYS(close, KEEPER_DEVICE_FD);
		sys_prctl(PR_SET_NAME, (unsigned long)KEEPER_LINGERS, 0, 0, 0);
		output_hold(k, false);
		return;
	}
	if (left == -ECHILD)		/* only the keeper remains */
		keeper_standby_again(k);
	if (k->leader_ended)
		exit_capsule(k);
}

/*
 * The leader has exited.  A child may still have work, as in "exec > >(sort >file)", so the job
 * lasts a little longer.  After a signal, it only lasts while a child's handler may clean up.
 * SIGKILL ends it at once: that is also how a migration ends the old copy.
 */
static bool grace_begin(struct keeper *k, int status)
{
	__s64 now = sys_clock_ns(CLOCK_MONOTONIC);
	int sig = status & 0x7f;

	if (is_restoring(k) || (!sig && k->flags & CTM_ADOPT_LINGER))
		return false;
	if (sig && ((sig != SIGHUP && sig != SIGINT && sig != SIGTERM) || !members_catch(k, sig)))
		return false;
	k->grace = (struct grace){
		.began = now, .until = now + GRACE_MS * MS, .ask_at = now + ASK_HOME_MS * MS,
		.status = status, .signal = sig,
	};
	return true;
}

static void grace_end(struct keeper *k)
{
	k->grace.until = 0;
	leader_ended(k, k->grace.status);
}

/* End the grace time by force.  If home cannot be told, the exit status has to show it. */
static void kill_leftovers(struct keeper *k)
{
	char names[NOTE_NAMES_MAX];
	unsigned int count = members_name(k, names);
	long err = 0;

	SYS(kill, -1, SIGKILL);
	if (count)
		send_event(k, CTM_KEEPER_KILLED, count, 0, NULL, 0);
	for (size_t at = 0; !err && at < sizeof(names) && names[at]; at += NOTE_BYTES) {
		__u64 piece = 0;

		memcpy(&piece, names + at, NOTE_BYTES);
		err = send_note(k, NOTE_NAMES, piece);
	}
	if (count && (err || send_note(k, NOTE_KILLED, count)) && !k->grace.status)
		k->grace.status = SIGKILL;
	grace_end(k);
}

/*
 * Members that wait for their home are not idle.  After an outage they get the whole time again,
 * because their connections need a while to recover.
 *
 * Members that only sleep would be killed at home too, and a reboot of this node would lose an exit
 * status that waits for them.  Only the status 0 waits, because it would not survive their kill.
 */
static void grace_ask_home(struct keeper *k, __s64 before)
{
	struct grace *g = &k->grace;
	__s64 now, waited = (before - g->began) / (1000 * MS);
	long ret = 0;

	if (!g->status || !members_only_sleep(k))
		ret = send_event(k, CTM_KEEPER_ASK_HOME, waited, 0, NULL, 0);
	now = sys_clock_ns(CLOCK_MONOTONIC);
	g->ask_at = now + ASK_HOME_MS * MS;
	g->until = ret == -EAGAIN ? now + GRACE_MS * MS : g->until + now - before;
	g->idle_until = ret == -EAGAIN ? g->until : g->idle_until + now - before;
}

static bool grace_is_over(const struct grace *g, __s64 now)
{
	return now >= g->until || now >= g->idle_until;
}

/* The signal may have gone only to the leader. */
static void grace_forward(struct grace *g)
{
	if (!g->forwarded)
		SYS(kill, -1, g->signal);
	g->forwarded = true;
}

/* Whoever has sent the signal means all of the job, so the rest is killed without a message. */
static void grace_check_handlers(struct keeper *k)
{
	__s64 now = sys_clock_ns(CLOCK_MONOTONIC);
	struct grace *g = &k->grace;

	if (now >= g->until || !members_catch(k, g->signal))
		grace_end(k);
	else if (now >= g->began + FORWARD_MS * MS)
		grace_forward(g);
}

static void grace_check(struct keeper *k)
{
	__s64 now = sys_clock_ns(CLOCK_MONOTONIC);
	struct grace *g = &k->grace;
	__u64 cpu = cpu_total();

	if (!g->idle_until || cpu >= g->cpu + PROGRESS_MS * MS) {
		g->cpu = cpu;
		if (g->idle_until < now + GRACE_IDLE_MS * MS)
			g->idle_until = now + GRACE_IDLE_MS * MS;
	}
	if (now < g->ask_at && !grace_is_over(g, now))
		return;
	grace_ask_home(k, now);
	if (grace_is_over(g, sys_clock_ns(CLOCK_MONOTONIC)))
		kill_leftovers(k);
}

/* The deputy stops with the leader.  If it missed the end of that, the job's output would hang. */
static void tell_change(struct keeper *k)
{
	long err = W_CONTINUED(k->change) ? send_event(k, CTM_EV_CONTINUED, 0, 0, NULL, 0) :
		   send_event(k, CTM_EV_STOPPED, k->change >> 8 & 0xff, 0, NULL, 0);

	k->retell_at = err && err != -ESRCH ? sys_clock_ns(CLOCK_MONOTONIC) + RETELL_MS * MS : 0;
}

static void leader_changed(struct keeper *k, int status)
{
	k->retell_at = 0;
	if (W_CONTINUED(status) || W_STOPPED(status)) {
		k->change = status;
		if (!is_restoring(k))
			tell_change(k);
	} else if (!grace_begin(k, status)) {
		leader_ended(k, status);
	}
}

static void reap_children(struct keeper *k)
{
	int status;
	long pid;

	while ((pid = SYS(wait4, -1, &status, WNOHANG | WUNTRACED | WCONTINUED, 0)) > 0)
		if (pid == k->leader && !k->leader_ended && !k->grace.until)
			leader_changed(k, status);
	if (pid == -ECHILD && k->grace.until)
		grace_end(k);
	if (pid == -ECHILD && k->leader_ended)
		exit_capsule(k);
}

static void handle_signals(struct keeper *k)
{
	struct signalfd_siginfo info;

	while (SYS(read, k->sigfd, &info, sizeof(info)) > 0) {
		if (info.ssi_signo == SIGCHLD || !k->grace.until)
			continue;
		/* timeout(1) signals its child first, and then the group. */
		if (k->grace.signal == SIGTERM && info.ssi_signo == CTM_KEEPER_SIGTERM) {
			grace_forward(&k->grace);
			continue;
		}
		k->grace.status = info.ssi_signo == CTM_KEEPER_SIGTERM ? SIGTERM : SIGKILL;
		kill_leftovers(k);
	}
	reap_children(k);
}

/* ---- the loop ------------------------------------------------------------------------ */

/* Discard messages from continuumd.  Only EOF matters now. */
static void drain_daemon_socket(struct keeper *k)
{
	char buf[64];

	if (SYS(read, KEEPER_SOCKET_FD, buf, sizeof(buf)) <= 0)
		k->daemon = false;
}

static bool is_relaying(const struct keeper *k)
{
	return k->master >= 0 && !k->paused && !k->restoring;
}

static bool is_watching(const struct keeper *k)
{
	return k->watch & WATCH_READERS && is_relaying(k) && !k->leader_ended;
}

void keeper_supervise(struct keeper *k)
{
	for (;;) {
		bool relay = is_relaying(k);
		bool ticks = k->grace.until || k->retell_at || is_watching(k);
		struct sys_pollfd p[4] = {
			{ .fd = k->leader_ended ? -1 : KEEPER_DEVICE_FD, .events = POLLPRI },
			{ .fd = k->sigfd, .events = POLLIN },
			{ .fd = k->daemon ? KEEPER_SOCKET_FD : -1, .events = POLLIN },
			{ .fd = relay ? k->master : -1 },
		};

		/* Read from one side only when the previous data has been written to the other. */
		p[3].events = relay_pending(&k->out) ? 0 : POLLIN;
		p[3].events |= relay_pending(&k->in) ? POLLOUT : 0;
		p[0].events |= relay && relay_pending(&k->out) ? POLLOUT : 0;
		p[0].events |= relay && !relay_pending(&k->in) ? POLLIN : 0;
		p[0].events |= relay && k->holds ? POLLWRBAND : 0;
		SYS(poll, p, 4, ticks ? TICK_MS : -1);
		if (p[2].revents)
			drain_daemon_socket(k);
		if (p[0].revents & POLLPRI)
			handle_events(k);
		/* Input ends the hold too, because the pty would not notice Ctrl-S in it. */
		if (is_relaying(k) && (p[0].revents & (POLLWRBAND | POLLIN) || p[3].revents & POLLOUT))
			output_hold(k, false);
		if (k->hangs_up && is_relaying(k))
			terminal_hang_up(k);
		if (relay && p[3].revents & POLLIN)
			relay_read(&k->out, k->master, RELAY_BYTES);
		if (is_watching(k))
			watch_demand(k);
		if (k->leader_ended)		/* discard the output of lingering tasks */
			k->out.from = k->out.to;
		if (relay && p[0].revents & POLLOUT)
			relay_write(&k->out, KEEPER_DEVICE_FD);
		if (is_relaying(k) && p[0].revents & POLLIN)
			relay_read(&k->in, KEEPER_DEVICE_FD, 256);
		if (is_relaying(k) && relay_pending(&k->in))
			relay_write(&k->in, k->master);
		k->gone = p[0].revents & (POLLHUP | POLLERR);
		if (p[1].revents)
			handle_signals(k);
		if (k->gone)
			exit_capsule(k);
		if (k->retell_at && sys_clock_ns(CLOCK_MONOTONIC) >= k->retell_at)
			tell_change(k);
		if (k->grace.until && k->grace.signal)
			grace_check_handlers(k);
		else if (k->grace.until)
			grace_check(k);
	}
}
