/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores POSIX timers and interval timers.
 *
 * The time since the dump counts towards expiry, except on CPU-time clocks and for watchdogs.
 *
 * A timer whose signal was pending fires again.  A copy of the signal would not be linked to it, so
 * the timer would queue a second one instead of counting overruns.
 */
#include "restore.h"
#include "core/watchdog.h"
#include <asm/errno.h>

#define NS		1000000000ull
#define ID_TRIES	100000
#define ID_FEW		100	/* the module skips to a higher id */
#define SI_TIMER	(-2)
#define SIGEV_NONE	1

/* The kernel's struct sigevent. */
struct event {
	__u64 value;
	__s32 signo, notify, tid;
	__s32 pad[11];
};

/* The start of a timer's siginfo. */
struct timer_info {
	__s32 signo, err, code, pad, id, overrun;
	__u64 value;
};

struct posix_timer {
	struct ctm_rec_posix_timer rec;
	const struct ctm_rec_pending *signal;	/* if it is pending */
};

/* Return what is left of @ns since the dump: 0 if that is 0, otherwise at least 1. */
static __u64 time_left(struct restore *r, __u64 ns)
{
	__u64 gone = restore_elapsed(r);

	return ns > gone ? ns - gone : !!ns;
}

/* Return @ns, a time from the dump to an expiry, with the delay that a watchdog is allowed. */
static __u64 put_off(struct restore *r, __u64 ns, __u64 interval)
{
	__s64 gone = restore_elapsed(r);

	return interval || ns < CTM_WATCHDOG_MIN_NS ? ns : (__u64)gone + ctm_watchdog_after(ns, gone);
}

static bool may_be_watchdog(const struct ctm_rec_posix_timer *t)
{
	return t->notify != SIGEV_NONE && !(t->flags & CTM_TIMER_WALL) &&
	       (t->clock == CLOCK_REALTIME || t->clock == CLOCK_MONOTONIC || t->clock == CLOCK_BOOTTIME);
}

/*
 * Return the absolute expiry.  If it has already passed, the kernel counts periods from that time
 * and loses none.  A relative timer on CLOCK_REALTIME runs on CLOCK_MONOTONIC.
 */
static __u64 timer_due(struct restore *r, const struct ctm_rec_posix_timer *t)
{
	if (!t->value || t->flags & CTM_TIMER_WALL)
		return t->value;
	switch (t->clock) {
	case CLOCK_REALTIME:
	case CLOCK_MONOTONIC:
		return r->head.mono_ns + t->value;
	case CLOCK_BOOTTIME:
		return r->head.boot_ns + t->value;
	case CLOCK_TAI:
		return t->value - restore_elapsed(r) + sys_clock_ns(CLOCK_TAI);
	default:
		return sys_clock_ns(t->clock) + t->value;
	}
}

/* The module has checked that the ids ascend. */
void timers_take(struct restore *r, const struct ctm_rec_posix_timer *rec)
{
	struct posix_timer *p = restore_grow(r, sizeof(*p));

	*p = (struct posix_timer){ .rec = *rec };
	if (!r->ntimers++)
		r->timers = p;
}

static struct posix_timer *sender_of(struct restore *r, const struct ctm_rec_pending *signal)
{
	const struct timer_info *info = (const void *)signal->siginfo;

	for (unsigned int i = 0; info->code == SI_TIMER && i < r->ntimers; i++) {
		const struct ctm_rec_posix_timer *t = &r->timers[i].rec;

		if (t->id == info->id && t->signo == info->signo && t->sigval == info->value &&
		    t->notify != SIGEV_NONE)
			return &r->timers[i];
	}
	return NULL;
}

bool timers_claim(struct restore *r, const struct ctm_rec_pending *signal)
{
	struct posix_timer *p = sender_of(r, signal);

	if (!p || p->signal || (__u32)p->rec.tid != signal->tid)
		return false;
	p->signal = signal;
	return true;
}

static long timer_make(const struct ctm_rec_posix_timer *t, __s32 *id)
{
	struct event ev = {
		.value = t->sigval, .signo = t->signo, .notify = t->notify, .tid = t->tid,
	};

	return SYS(timer_create, t->clock, &ev, id);
}

/* If the kernel cannot @choose ids, it counts upwards.  Delete timers until the id matches. */
static void timer_make_at(struct restore *r, const struct ctm_rec_posix_timer *t, bool choose)
{
	struct ctm_land_timer skip = { .size = sizeof(skip), .next = t->id };
	__s32 id = t->id;

	if (!choose && id > ID_FEW)
		SYS(ioctl, r->dev, CTM_IOC_LAND_TIMER, &skip);
	for (int tries = 0; tries < ID_TRIES; tries++) {
		restore_must(r, timer_make(t, &id), "timer %d", t->id);
		if (id == t->id)
			return;
		SYS(timer_delete, id);
		if (choose || id > t->id)
			break;
	}
	restore_fail(r, EBUSY, "timer %d: cannot get this id", t->id);
}

static void timer_set(struct restore *r, int id, int flags, __u64 interval, __u64 value)
{
	__u64 v[4] = { interval / NS, interval % NS, value / NS, value % NS };

	restore_must(r, SYS(timer_settime, id, flags, v, 0), "timer %d", id);
}

static void timer_fire_once(struct restore *r, int id)
{
	__u64 v[4];

	timer_set(r, id, TIMER_ABSTIME, 0, 1);
	do
		restore_must(r, SYS(timer_gettime, id, v), "timer %d", id);
	while (v[2] | v[3]);
}

static void timer_start(struct restore *r, const struct posix_timer *p)
{
	const struct ctm_rec_posix_timer *t = &p->rec;
	int flags = t->clock == CLOCK_REALTIME && !(t->flags & CTM_TIMER_WALL) ? 0 : TIMER_ABSTIME;
	struct ctm_land_timer arg = { .size = sizeof(arg), .id = t->id, .last = t->overrun };
	__u64 due = timer_due(r, t), value = flags ? due : time_left(r, t->value);
	/* A relative time cannot lie in the past, so the periods since then need the module too. */
	bool late = !flags && value == 1 && t->notify != SIGEV_NONE;
	long ret;

	if (t->interval && due && (p->signal || late)) {
		const struct timer_info *info = p->signal ? (const void *)p->signal->siginfo : NULL;

		arg.due = due;
		arg.overrun = info ? info->overrun : -1;
		value = 1;
	} else if (p->signal) {
		timer_fire_once(r, t->id);
	}
	if (value)
		timer_set(r, t->id, flags, t->interval, value);
	if (!arg.due && !arg.last)
		return;
	while ((ret = SYS(ioctl, r->dev, CTM_IOC_LAND_TIMER, &arg)) == -EAGAIN)
		;
	restore_must(r, ret, "timer %d: overruns", t->id);
}

static void itimers_arm(struct restore *r)
{
	for (int which = 0; which < 3; which++) {
		__u64 every = r->itimers->it[which].interval;
		__u64 value = r->itimers->it[which].value;
		__u64 left = which ? value : time_left(r, put_off(r, value, every));
		__u64 us = (left + 999) / 1000;
		__u64 v[4] = { every / NS, every % NS / 1000, us / 1000000, us % 1000000 };

		if (left)
			restore_must(r, SYS(setitimer, which, v, 0), "interval timer %d", which);
	}
}

void timers_arm(struct restore *r)
{
	bool choose = r->ntimers && !sys_prctl(PR_TIMER_CREATE_RESTORE_IDS, 1, 0, 0, 0);
	unsigned int i;

	for (i = 0; i < r->ntimers; i++) {
		struct ctm_rec_posix_timer *t = &r->timers[i].rec;

		timer_make_at(r, t, choose);
		if (may_be_watchdog(t))
			t->value = put_off(r, t->value, t->interval);
	}
	if (choose)
		sys_prctl(PR_TIMER_CREATE_RESTORE_IDS, 0, 0, 0, 0);
	for (i = 0; i < r->npending; i++) {
		const struct ctm_rec_pending *signal = &r->pending[i];
		const struct posix_timer *p = sender_of(r, signal);

		if (p && p->signal == signal)
			timer_start(r, p);
		else if (!signal->tid)
			sig_queue(r, signal);
	}
	for (i = 0; i < r->ntimers; i++)
		if (!r->timers[i].signal)
			timer_start(r, &r->timers[i]);
	itimers_arm(r);
}
