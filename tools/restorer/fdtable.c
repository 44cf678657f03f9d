/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores the descriptor table, and what depends on it: epoll sets, memfd seals and timerfds.
 */
#include "files_internal.h"
#include <asm/errno.h>
#include <linux/eventpoll.h>
#include <linux/timerfd.h>

/* epoll flags that select a mode, not an event */
#define EPOLL_MODES		(EPOLLONESHOT | EPOLLET | EPOLLWAKEUP)

#define ARM_TRIES		3
#define ARM_NS			2000000

void files_fd(struct restore *r, const struct ctm_rec_fd *rec)
{
	struct file_obj *f = obj_of(r, rec->id);
	bool held;

	if (rec->fd > 0x7ffffff || rec->fd < r->next_fd || f->kind == CTM_FILE_MAPPED ||
	    !restore_fills_table(r))
		restore_fail(r, EBADMSG, "fd %u", rec->fd);
	r->next_fd = rec->fd + 1;
	held = proc_rec(r, f) && proc_note(r, f, rec);
	temp_evict(r, rec->fd);
	restore_must(r, SYS(dup3, held ? r->dev : f->fd, rec->fd, rec->cloexec ? O_CLOEXEC : 0), "fd %u", rec->fd);
	if (f->at < 0)
		f->at = rec->fd;
}

long number_borrow(struct number_loan *loan, int fd, int file)
{
	loan->fd = fd;
	loan->flags = SYS(fcntl, fd, F_GETFD);
	loan->saved = loan->flags < 0 ? -1 : SYS(fcntl, fd, F_DUPFD_CLOEXEC, 0);
	return loan->flags >= 0 && loan->saved < 0 ? loan->saved : SYS(dup2, file, fd);
}

void number_return(const struct number_loan *loan)
{
	if (loan->flags < 0)
		SYS(close, loan->fd);
	if (loan->saved < 0)
		return;
	if (SYS(dup3, loan->saved, loan->fd, loan->flags & FD_CLOEXEC ? O_CLOEXEC : 0) < 0)
		sys_exit(1);
	SYS(close, loan->saved);
}

/* Add an entry whose descriptor was closed. */
static long epoll_add_as(int epoll, int fd, int file, struct epoll_event *ev)
{
	struct number_loan loan;
	long ret = number_borrow(&loan, fd, file);

	if (ret >= 0)
		ret = SYS(epoll_ctl, epoll == fd ? loan.saved : epoll, EPOLL_CTL_ADD, fd, ev);
	number_return(&loan);
	return ret;
}

void files_epoll(struct restore *r, const struct ctm_rec_epoll *rec)
{
	const struct file_obj *f = obj_of(r, rec->id);
	struct epoll_event ev = { .events = rec->events & ~CTM_EPOLL_SPENT, .data = rec->data };
	bool fired = ev.events & EPOLLONESHOT && !(ev.events & ~EPOLL_MODES);
	struct ctm_land_epoll e = {
		.size = sizeof(e), .epoll = f->fd, .fd = rec->fd,
		.file = rec->file ? obj_of(r, rec->file)->fd : (int)rec->fd,
	};
	long ret;

	if (f->kind != CTM_FILE_EPOLL)
		restore_fail(r, EBADMSG, "file %u: not an epoll", rec->id);
	ret = rec->file ? epoll_add_as(f->fd, e.fd, e.file, &ev) :
			  SYS(epoll_ctl, f->fd, EPOLL_CTL_ADD, e.fd, &ev);
	if (!ret && rec->events & CTM_EPOLL_SPENT)
		ret = SYS(epoll_wait, f->fd, &ev, 1, 0);
	else if (!ret && fired)
		ret = SYS(ioctl, r->dev, CTM_IOC_LAND_EPOLL, &e);
	restore_must(r, ret, "epoll: fd %u%s", rec->fd,
		     ret == -EPERM && rec->fd < CTM_STREAMS ? " (restore it in the foreground, with a pipe there)" : "");
}

static void memfd_seal(struct restore *r, struct file_obj *f)
{
	restore_must(r, SYS(fcntl, f->other >= 0 ? f->other : f->fd, F_ADD_SEALS, f->peer), "memfd: seals");
	f->peer = 0;
}

void files_seal(struct restore *r)
{
	for (unsigned int i = 0; i < r->nfiles; i++)
		if (r->files[i].kind == CTM_FILE_MEMFD && r->files[i].peer & F_SEAL_WRITE)
			memfd_seal(r, &r->files[i]);
}

static void mode_set(struct restore *r, const struct file_obj *f)
{
	struct stat st;
	long ret;

	/* Another member may have set it, and have added a watch that would report this. */
	if (r->watches && !SYS(fstat, f->fd, &st) && (st.st_mode & 07777) == (unsigned int)f->mode)
		return;
	ret = SYS(fchmod, f->fd, f->mode);
	if (!f->memfd || ret != -EPERM)		/* for EPERM, see memfd_make() */
		restore_must(r, ret, "file %u: mode", (unsigned int)(f - r->files) + 1);
}

/* Consecutive descriptors to close.  Each member inherits those of all, often thousands. */
struct fd_run {
	int first, n;
};

/* Add @fd to the run, closing the run first if @fd is not adjacent.  An @fd of -1 flushes it. */
static void close_in_runs(struct restore *r, struct fd_run *run, int fd)
{
	if (fd == run->first + run->n) {
		run->n++;
		return;
	}
	if (run->n)
		restore_must(r, SYS(close_range, run->first, run->first + run->n - 1, 0), "fd: close");
	*run = (struct fd_run){ fd, 1 };
}

void files_finish(struct restore *r)
{
	struct fd_run run = {};
	int dev;

	if (!restore_fills_table(r))
		return;
	for (unsigned int i = 0; i < r->nfiles; i++) {
		struct file_obj *f = &r->files[i];

		/* The last member seals it, after all have mapped it. */
		if (f->kind == CTM_FILE_MEMFD && f->peer && tree_last(r))
			memfd_seal(r, f);
		if (f->mode >= 0) {
			creds_use(r, f->set);
			mode_set(r, f);
		}
		if (f->other_free)
			close_in_runs(r, &run, f->other);
	}
	close_in_runs(r, &run, -1);
	files_add_watches(r);
	for (unsigned int i = 0; i < r->nfiles; i++)
		if (r->files[i].fd >= 0)
			close_in_runs(r, &run, r->files[i].fd);
	close_in_runs(r, &run, -1);
	creds_use(r, r->own);
	if (r->master >= 0)
		SYS(close, r->master);
	if (r->slave >= 0)
		SYS(close, r->slave);
	if (r->host >= 0)
		SYS(close, r->host);
	/* The last thread closes r->dev.  Move it to the lowest free number until then. */
	dev = restore_must(r, SYS(fcntl, r->dev, F_DUPFD_CLOEXEC, 0), "fd: dup");
	SYS(close, r->dev);
	r->dev = dev;
}

/*
 * Arm a timerfd as the program did, relative or absolute.  The periods that have passed since the
 * dump are added to the unread expirations.  Return false if it may have fired before they were
 * set, which loses one, or if a preemption has made it late.
 */
static bool timerfd_arm(struct restore *r, int fd, const struct timerfd_arm *t)
{
	bool absolute = t->flags & TFD_TIMER_ABSTIME;
	__u64 now = absolute ? sys_clock_ns(t->clock) : restore_elapsed(r);
	__u64 due = t->value, ticks = t->ticks, value, v[4], after;

	if (due && due <= now && t->interval) {
		__u64 periods = (now - due) / t->interval + 1;

		ticks += periods;
		due += periods * t->interval;
	}
	value = absolute || !due ? due : due > now ? due - now : 1;
	v[0] = t->interval / NS;
	v[1] = t->interval % NS;
	v[2] = value / NS;
	v[3] = value % NS;
	if (value || t->interval || t->flags)
		restore_must(r, SYS(timerfd_settime, fd, t->flags, v, 0), "timerfd %d", fd);
	if (ticks)
		restore_must(r, SYS(ioctl, fd, TFD_IOC_SET_TICKS, &ticks), "timerfd %d: expirations", fd);
	after = absolute ? sys_clock_ns(t->clock) : restore_elapsed(r);
	return !due || ((!ticks || due > after) && (absolute || after - now < ARM_NS));
}

void files_arm(struct restore *r)
{
	for (struct timerfd_arm *t = r->timerfds; t; t = t->next) {
		int fd = obj_of(r, t->id)->at;

		for (int tries = ARM_TRIES; fd >= 0 && tries && !timerfd_arm(r, fd, t); tries--)
			;
	}
}
