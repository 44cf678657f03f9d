// SPDX-License-Identifier: GPL-2.0
/*
 * The deputy's main loop, which relays terminal data, events and signals.
 *
 * One thread polls.  Work that may block has its own threads: operations on remote files
 * (deputy_threads.c) and sending signals (deputy_signals.c).
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/keeper.h"
#include "lib/continuum.h"
#include "lib/text.h"
#include "deputy.h"
#include "deputy_group.h"
#include "deputy_signals.h"
#include "deputy_threads.h"
#include "deputy_waker.h"
#include "tty.h"

#define CHUNK		4096
#define BACKGROUND_MS	250	/* how often a background job checks for the foreground */
#define FAILED		125
#define CTRL_C		3

/* The bytes from @start to @end are waiting to be written. */
struct buffer {
	size_t start, end;
	char bytes[CHUNK + 1];
};

/* State of the main loop. */
struct session {
	struct deputy *deputy;
	struct tty *tty;
	int signals;
	bool interrupted;	/* Ctrl-C was typed, and only the process has seen it */
	bool resized;		/* the window size changed since the last migration */
	bool unwatched;		/* the keeper has yet to get WATCH_READERS or HANG_UP */
	bool hung_up;		/* the terminal is gone */
	bool orphaned;		/* in the background, in an orphaned process group */
	bool ended;		/* the device has hung up, all output was read */
	bool lost;		/* with its host */
	bool have_status;
	int status;		/* wait(2) status */
	unsigned int killed;	/* members that outlived the leader */
	char names[NOTE_NAMES_MAX + 1];	/* of those */
	struct buffer input;	/* from the terminal, for the process */
	struct buffer output;	/* from the process, for the terminal */
};

/* The C library hides two signals, so use the system calls. */
const struct first_signals *deputy_first_signals(void)
{
	static struct first_signals first;
	static bool known;

	if (known)
		return &first;
	known = true;
	syscall(SYS_rt_sigprocmask, SIG_BLOCK, NULL, &first.blocked, sizeof(first.blocked));
	for (int sig = 1; sig < NSIG; sig++) {
		struct { sighandler_t handler; uint64_t flags, restorer, mask; } action;

		if (!syscall(SYS_rt_sigaction, sig, NULL, &action, sizeof(action.mask)) &&
		    action.handler == SIG_IGN)
			first.ignored |= SIGNAL_BIT(sig);
	}
	return &first;
}

/* The SIGPIPE or SIGXFSZ of a write names the writer as its sender. */
bool deputy_signal_is_own(const struct signalfd_siginfo *info)
{
	if (info->ssi_code > 0)
		return info->ssi_signo == SIGCHLD || info->ssi_signo == SIGXCPU;
	return info->ssi_code == SI_USER && (pid_t)info->ssi_pid == getpid() &&
	       (info->ssi_signo == SIGPIPE || info->ssi_signo == SIGXFSZ);
}

bool deputy_signal_is_terminal(const struct signalfd_siginfo *info)
{
	const uint64_t set = SIGNAL_BIT(SIGHUP) | SIGNAL_BIT(SIGINT) | SIGNAL_BIT(SIGQUIT) |
			     SIGNAL_BIT(SIGTSTP) | SIGNAL_BIT(SIGTTIN) | SIGNAL_BIT(SIGTTOU) |
			     SIGNAL_BIT(SIGWINCH);

	return info->ssi_code == SI_KERNEL && set & SIGNAL_BIT(info->ssi_signo);
}

/* A blocked signal is queued even if it is ignored.  The process may have a handler by now. */
void deputy_block_signals(void)
{
	sigset_t set;

	deputy_first_signals();
	sigfillset(&set);
	sigprocmask(SIG_BLOCK, &set, NULL);
}

int deputy_status(int status)
{
	if (WIFSIGNALED(status))
		return 128 + WTERMSIG(status);
	return WIFEXITED(status) ? WEXITSTATUS(status) : FAILED;
}

static bool is_empty(const struct buffer *buffer)
{
	return buffer->start == buffer->end;
}

/* ---- terminal ---- */

static void send_window_size(struct session *s)
{
	struct ctm_event event = {
		.size = sizeof(event),
		.type = CTM_EV_WINSIZE,
		.value = tty_window(s->tty),
	};

	if (s->hung_up)
		event.value |= HANG_UP;
	else if (s->orphaned)
		event.value |= WATCH_READERS | FAIL_READS;
	else if (s->tty->keys_only)
		event.value |= WATCH_READERS | (s->tty->was_cooked ? WATCH_MODES : 0);
	s->unwatched = ioctl(s->deputy->device, CTM_IOC_TELL, &event) &&
		       event.value & (HANG_UP | WATCH_READERS);
}

/* Hold the terminal only while the process wants input. */
static void follow_demand(struct tty *tty, enum demand demand)
{
	if (demand < tty->demand && tty->raw)
		tty_restore(tty);
	tty->demand = demand;
	tty_take(tty);
}

static void read_terminal(struct session *s)
{
	ssize_t got;

	if (!tty_in_foreground(s->tty)) {
		tty_restore(s->tty);
		return;
	}
	got = read(s->tty->in, s->input.bytes, CHUNK);
	if (got > 0) {
		s->input.start = 0;
		s->input.end = (size_t)got;
		s->interrupted |= s->tty->raw && memchr(s->input.bytes, CTRL_C, (size_t)got);
	} else if (!got || (errno != EINTR && errno != EAGAIN && tty_in_foreground(s->tty))) {
		s->tty->in = -1;	/* hung up; the kernel sends SIGHUP */
	}
}

static void take_typed_ahead(struct session *s)
{
	_Static_assert(TTY_AHEAD_MAX <= CHUNK, "it must fit");

	if (!s->tty || !s->tty->typed || !is_empty(&s->input))
		return;
	memcpy(s->input.bytes, s->tty->ahead, s->tty->typed);
	s->input.start = 0;
	s->input.end = s->tty->typed;
	s->tty->typed = 0;
}

static void write_input(struct session *s)
{
	ssize_t put = write(s->deputy->device, s->input.bytes + s->input.start,
			    s->input.end - s->input.start);

	if (put >= 0)
		s->input.start += (size_t)put;
	else if (errno != EAGAIN && errno != EINTR)
		s->input.start = s->input.end;	/* no reader: discard it */
}

static void read_output(struct session *s)
{
	char bytes[CHUNK];
	ssize_t got = read(s->deputy->device, bytes, sizeof(bytes));

	if (got > 0) {
		s->output.start = 0;
		s->output.end = tty_filter(s->tty, bytes, (size_t)got, s->output.bytes);
	} else if (!got || (errno != EAGAIN && errno != EINTR)) {
		s->ended = true;
	}
}

static void write_output(struct session *s)
{
	/* With "stty tostop", a write from the background must stop us. */
	bool stops = !tty_in_foreground(s->tty) &&
		     !(deputy_first_signals()->blocked & SIGNAL_BIT(SIGTTOU));
	sigset_t set;
	ssize_t put;

	sigemptyset(&set);
	sigaddset(&set, SIGTTOU);
	if (stops)
		sigprocmask(SIG_UNBLOCK, &set, NULL);
	put = write(s->tty->out, s->output.bytes + s->output.start,
		    s->output.end - s->output.start);
	if (stops)
		sigprocmask(SIG_BLOCK, &set, NULL);
	if (put >= 0)
		s->output.start += (size_t)put;
	else if (errno != EAGAIN && errno != EINTR)
		s->output.start = s->output.end;	/* the terminal is gone */
}

/* ---- stops ---- */

#define BLOCKED_MS	1000	/* a terminal that takes nothing for so long is not waited for */

static bool flush_output(struct session *s, int timeout_ms)
{
	struct pollfd terminal = { .fd = s->tty->out, .events = POLLOUT };

	while (!is_empty(&s->output) && poll(&terminal, 1, timeout_ms) > 0)
		write_output(s);
	return is_empty(&s->output);
}

static void pass_output(void *session)
{
	read_output(session);
	flush_output(session, -1);
}

/* Take the SIGCONT that has continued the deputy.  Returns its sender, or 0. */
static pid_t take_continue(void)
{
	const struct timespec now = { 0 };
	siginfo_t info;
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGCONT);
	return sigtimedwait(&set, &info, &now) == SIGCONT ? info.si_pid : 0;
}

/* A stop would halt the thread that is about to send a SIGCONT, and discard a pending one. */
static bool is_continued(void)
{
	sigset_t set;

	for (int ms = 0; ms < BLOCKED_MS && signal_relay_will_continue(); ms++)
		poll(NULL, 0, 1);
	return !sigpending(&set) && sigismember(&set, SIGCONT);
}

/* Go on, in the foreground or the background.  If @signals, continue the process too. */
static void resume(struct session *s, bool signals)
{
	if (signals)
		signal_relay_send(SIGCONT, true);
	if (!s->tty)
		return;
	tty_take(s->tty);
	send_window_size(s);
}

static void stop_by(int sig, bool whole_job)
{
	sigset_t stop, old;

	if (sig == SIGSTOP) {
		raise(SIGSTOP);
		return;
	}
	sigemptyset(&stop);
	sigaddset(&stop, sig);
	signal(sig, SIG_DFL);
	kill(whole_job ? 0 : getpid(), sig);
	sigprocmask(SIG_UNBLOCK, &stop, &old);	/* stops here */
	sigprocmask(SIG_SETMASK, &old, NULL);
}

static void handle_event(struct session *s, const struct ctm_event *event);
static void handle_signals(struct session *s);

/*
 * The process has stopped, so stop the deputy too, as the shell expects.  Ctrl-Z normally stops
 * the whole job, but on a raw terminal only the process has seen it, so stop the rest of the job
 * here.  In an orphaned process group SIGTSTP has no effect, and the process continues at once.
 */
static void stop_self(struct session *s, int sig)
{
	bool whole_job = s->tty && s->tty->raw && sig == SIGTSTP;
	struct ctm_event event;
	struct waker waker = { .data = s };
	pid_t by;

	/* The other signals stop a whole group, whose last output must not follow the prompt. */
	if (s->tty && sig == SIGSTOP && flush_output(s, BLOCKED_MS))
		waker.pass_output = pass_output;
	if (s->tty)
		tty_restore(s->tty);
	waker_start(&waker, s->deputy->device);
	if (!is_continued())
		stop_by(sig, whole_job);
	while (waker_collect(&waker, &event))
		handle_event(s, &event);
	by = take_continue();
	handle_signals(s);	/* "kill %1" sends SIGTERM first, and the process must not run on */
	resume(s, by != waker.pid);
}

/* ---- events and signals ---- */

static void handle_note(struct session *s, uint64_t note)
{
	size_t at = strlen(s->names);

	switch (note >> NOTE_SHIFT) {
	case NOTE_DEMAND:
		if (s->tty && s->tty->keys_only)
			follow_demand(s->tty, (uint8_t)note);
		return;
	case NOTE_NAMES:
		if (at + NOTE_BYTES <= NOTE_NAMES_MAX)
			memcpy(s->names + at, &note, NOTE_BYTES);
		return;
	case NOTE_KILLED:
		s->killed = (uint32_t)note;
		return;
	}
}

static void handle_event(struct session *s, const struct ctm_event *event)
{
	switch (event->type) {
	case CTM_EV_EXITED:
		s->have_status = true;
		s->status = (int)event->value;
		return;
	case CTM_EV_STOPPED:
		if (s->deputy->gpid)
			stop_self(s, (int)event->value);
		return;
	case CTM_EV_CONTINUED:
		handle_note(s, event->value);
		return;
	case CTM_EV_MOVED:	/* a size sent during the migration went to the old host */
		if (s->tty && (s->resized || s->hung_up || s->orphaned || s->tty->keys_only))
			send_window_size(s);
		s->resized = false;
		return;
	case CTM_EV_WORKER:
		servers_start(s->deputy->device);
		return;
	}
}

static void handle_events(struct session *s)
{
	struct ctm_event event = { .size = sizeof(event) };

	while (!ioctl(s->deputy->device, CTM_IOC_EVENT, &event)) {
		handle_event(s, &event);
		event = (struct ctm_event){ .size = sizeof(event) };
	}
}

/* Init is stopping a detached deputy.  The process waits for the next one. */
static _Noreturn void leave(struct session *s)
{
	struct ctm_event event = { .size = sizeof(event), .type = CTM_EV_PAUSE };

	ioctl(s->deputy->device, CTM_IOC_TELL, &event);
	_exit(0);
}

/* A shell passes the hangup of its terminal on to the whole process group of each job. */
static bool is_hangup(const struct session *s, int sig)
{
	struct pollfd terminal = { .fd = s->tty ? s->tty->out : -1 };

	return sig == SIGHUP && poll(&terminal, 1, 0) > 0 && terminal.revents & POLLHUP;
}

static void handle_signals(struct session *s)
{
	struct signalfd_siginfo info;

	while (read(s->signals, &info, sizeof(info)) == sizeof(info)) {
		int sig = (int)info.ssi_signo;
		bool typed = deputy_signal_is_terminal(&info), to_group = group_has_got(sig);

		if (sig == SIGWINCH && s->tty) {
			s->resized = true;
			send_window_size(s);
			if (typed)	/* the pty signals the process */
				continue;
		}
		if (sig == SIGCONT)
			resume(s, true);
		else if (sig == SIGTERM && !s->deputy->gpid && info.ssi_pid == 1 &&
			 info.ssi_code == SI_USER)	/* a queued signal can name any sender */
			leave(s);
		else if (!deputy_signal_is_own(&info) && !(s->deputy->withheld & SIGNAL_BIT(sig)))
			signal_relay_send(sig, typed || to_group || is_hangup(s, sig));
	}
}

/* ---- the loop ---- */

/*
 * A client can hand continuumd the deputy file of a process that has a terminal. POLLHUP does not
 * come until that terminal's output has been read.
 */
static void discard_output(struct session *s)
{
	char bytes[CHUNK];

	s->ended |= !read(s->deputy->device, bytes, sizeof(bytes));
}

enum { DEVICE, SIGNALS, TTY_IN, TTY_OUT, POLLED };

static void choose_polls(const struct session *s, struct pollfd polls[POLLED])
{
	bool reads = s->tty && s->tty->in >= 0 && is_empty(&s->input) && !s->ended &&
		     (s->tty->raw || (!s->tty->shared && tty_in_foreground(s->tty)));

	polls[DEVICE] = (struct pollfd){ .fd = s->ended ? -1 : s->deputy->device, .events = POLLPRI };
	if (is_empty(&s->output))
		polls[DEVICE].events |= POLLIN;
	if (!is_empty(&s->input))
		polls[DEVICE].events |= POLLOUT;
	polls[SIGNALS] = (struct pollfd){ .fd = s->signals, .events = POLLIN };
	polls[TTY_IN] = (struct pollfd){ .fd = reads ? s->tty->in : -1, .events = POLLIN };
	polls[TTY_OUT] = (struct pollfd){
		.fd = !s->tty || (s->hung_up && is_empty(&s->output)) ? -1 : s->tty->out,
		.events = is_empty(&s->output) ? 0 : POLLOUT,
	};
}

static void device_ready(struct session *s, short events)
{
	if (events & POLLPRI)
		handle_events(s);
	if (events & POLLOUT && !is_empty(&s->input))
		write_input(s);
	if (!s->tty) {
		if (events & POLLIN)
			discard_output(s);
		s->ended |= !!(events & (POLLHUP | POLLERR));
		return;
	}
	if (events & (POLLIN | POLLHUP | POLLERR) && is_empty(&s->output))
		read_output(s);
}

/* No signal reports that a running job has moved to the foreground, so poll for it. */
static bool watches_foreground(const struct session *s)
{
	return s->tty && (tty_is_wanted(s->tty) || s->orphaned) && !s->ended;
}

/* Return true if the keeper has to be told. */
static bool follow_foreground(struct session *s)
{
	struct ctm_event check = { .size = sizeof(check), .type = CTM_DEPUTY_CHECK_GROUP };
	bool foreground = tty_in_foreground(s->tty), was_orphaned = s->orphaned;

	s->orphaned = !foreground && ioctl(s->deputy->device, CTM_IOC_TELL, &check) && errno == EIO;
	if (foreground)
		tty_take(s->tty);
	return foreground || s->orphaned != was_orphaned;
}

static void run_once(struct session *s)
{
	struct pollfd polls[POLLED];
	short device;

	take_typed_ahead(s);
	choose_polls(s, polls);
	if (poll(polls, POLLED, watches_foreground(s) || s->unwatched ? BACKGROUND_MS : -1) < 0)
		return;
	device = polls[DEVICE].revents;
	/*
	 * POLLHUP stays set while output is pending.  Wait for the terminal to avoid a busy loop.
	 */
	if (device & POLLHUP && s->tty && !is_empty(&s->output) && !(device & POLLPRI))
		poll(&polls[TTY_OUT], 1, -1);
	if (polls[TTY_OUT].revents && !is_empty(&s->output))
		write_output(s);
	if (device)
		device_ready(s, device);
	if (polls[TTY_IN].revents)
		read_terminal(s);
	if (polls[SIGNALS].revents)
		handle_signals(s);
	if (polls[TTY_OUT].revents & ~POLLOUT && !s->hung_up) {
		s->hung_up = true;
		send_window_size(s);
	}
	if ((watches_foreground(s) && follow_foreground(s)) ||
	    (s->unwatched && !s->ended && !device))
		send_window_size(s);
}

static void write_pending_cr(struct session *s)
{
	if (s->tty && s->tty->cr_pending && write(s->tty->out, "\r", 1) < 0)
		return;
}

/* ---- exit ---- */

static const char *end_text(unsigned int end)
{
	switch (end) {
	case CTM_END_HOST_LOST:	return "its host was lost";
	case CTM_END_TTL:	return "its time to live ran out";
	case CTM_END_LEASE:	return "its lease ran out";
	case CTM_END_DESTROYED:	return "it was destroyed";
	case CTM_END_INCOMPLETE: return DEPUTY_INCOMPLETE;
	default:		return NULL;
	}
}

static void report_killed(struct session *s)
{
	const char *path = s->deputy->log;
	int log;

	if (!s->killed)
		return;
	log = path ? open(path, O_WRONLY | O_APPEND | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC) : -1;
	text_clean(s->names);
	if (path && log < 0)		/* standard error is continuumd's log */
		fprintf(stderr, "%s: ", basename(path));
	dprintf(log < 0 ? STDERR_FILENO : log,
		"continuumctl: killed %u process%s that the command left running (%s): wait for %s, or use run --linger\n",
		s->killed, s->killed == 1 ? "" : "es", s->names, s->killed == 1 ? "it" : "them");
	if (log >= 0)
		close(log);
}

static void report_refused_restart(const struct deputy *deputy)
{
	struct ctm_info info;

	if (continuum_info(deputy->device, deputy->gpid, &info) || !info.problem[0])
		return;
	text_clean(info.problem);
	fprintf(stderr, "continuumctl: %s (see continuumctl events --since 0)\n", info.problem);
}

/* Prefer the module's exit record, which also says why the process ended. */
static int exit_status(struct session *s)
{
	struct ctm_wait record;
	const char *text;

	if (!s->deputy->gpid)
		return s->have_status ? deputy_status(s->status) : FAILED;
	/* The record may be that of a later process, which was restored under this GPID. */
	if (continuum_wait(s->deputy->device, s->deputy->gpid, CTM_WAIT_NOHANG, &record) ||
	    (s->have_status && record.status != s->status))
		return s->have_status ? deputy_status(s->status) : FAILED;
	text = end_text(record.end);
	if (text && !(record.end == CTM_END_DESTROYED && s->deputy->is_batch))
		fprintf(stderr, "continuumctl: the process ended: %s\n", text);
	s->lost = record.end == CTM_END_HOST_LOST;
	if (s->lost)
		report_refused_restart(s->deputy);
	return s->lost ? FAILED : deputy_status(record.status);
}

/*
 * Die from the same signal as the process.  A shell loop or script continues after a normal exit,
 * but not after death by Ctrl-C.  If the terminal was raw, the rest of the job has not seen the
 * Ctrl-C, so signal it too.
 */
static int reraise_exit_signal(const struct session *s, int status, bool whole_job)
{
	int sig = s->have_status && WIFSIGNALED(s->status) ? WTERMSIG(s->status) : 0;
	sigset_t set;

	if (s->deputy->dies_alike && s->lost)
		sig = SIGKILL;
	else if (!s->deputy->gpid || !sig || status != 128 + sig ||
		 (!s->deputy->dies_alike && sig != SIGINT && sig != SIGTERM && sig != SIGHUP))
		return status;
	fflush(NULL);
	prctl(PR_SET_DUMPABLE, 0);	/* its core would replace that of the process */
	signal(sig, SIG_DFL);
	sigemptyset(&set);
	sigaddset(&set, sig);
	kill(whole_job && sig == SIGINT ? 0 : getpid(), sig);
	sigprocmask(SIG_UNBLOCK, &set, NULL);	/* dies here */
	return status;
}

static int open_signals(void)
{
	sigset_t set;

	sigfillset(&set);
	return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

int deputy_run(struct deputy *deputy)
{
	struct session s = { .deputy = deputy, .tty = deputy->tty };
	bool whole_job;

	deputy_block_signals();
	s.signals = open_signals();
	if (s.signals < 0 || signal_relay_start(deputy->device, deputy->gpid) ||
	    servers_start(deputy->device)) {
		fprintf(stderr, "continuumctl: deputy: %s\n", errno != EAGAIN ? strerror(errno) :
			"cannot start its threads: too many processes (raise ulimit -u or pids.max)");
		return FAILED;
	}
	if (deputy->gpid && !deputy->is_batch)
		group_watch_start();
	if (s.tty)
		tty_take(s.tty);
	if (s.tty && s.tty->keys_only)
		send_window_size(&s);
	while (!s.ended || !is_empty(&s.output))
		run_once(&s);
	group_watch_stop();
	handle_events(&s);
	write_pending_cr(&s);
	whole_job = s.tty && s.tty->raw && !s.tty->shared && s.interrupted;
	if (s.tty)
		tty_restore(s.tty);
	if (deputy->flush)
		deputy->flush();
	report_killed(&s);
	return reraise_exit_signal(&s, exit_status(&s), whole_job);
}
