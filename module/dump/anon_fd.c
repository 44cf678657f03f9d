// SPDX-License-Identifier: GPL-2.0
/*
 * Anonymous inode files that the restorer recreates: eventfd, timerfd, signalfd, epoll and pidfd.
 *
 * Their structures are private to the kernel, but /proc/PID/fdinfo shows their state. This file
 * calls each file's show_fdinfo method with its own buffer and parses the text.
 */
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/poll.h>
#include <linux/seq_file.h>
#include <linux/slab.h>
#include <linux/sort.h>
#include <linux/timekeeping.h>
#include <linux/timerfd.h>
#include <linux/uaccess.h>
#include <uapi/linux/pidfd.h>

#include "compat/compat.h"
#include "compat/eventpoll.h"
#include "dump/internal.h"
#include "net/ktls.h"
#include "process/clock.h"
#include "process/deadline.h"

#define EPOLL_MS	5000
#define FDINFO_MIN	(8u << 10)
#define FDINFO_MAX	(8u << 20)

/* ---- reading fdinfo ---- */

static bool print_fdinfo(struct file *f, struct file *proc, char *buf, size_t room)
{
	struct seq_file m = { .buf = buf, .size = room - 1, .file = proc };

	mutex_init(&m.lock);
	f->f_op->show_fdinfo(&m, f);
	if (seq_has_overflowed(&m))
		return false;
	buf[m.count] = 0;
	return true;
}

/*
 * Return the fdinfo text of @f, to be freed with kvfree(), or an ERR_PTR(). If the text contains
 * pids, @proc is a file in the procfs whose PID namespace they should be shown in.
 */
static char *read_fdinfo_in(struct file *f, struct file *proc)
{
	size_t room;
	char *buf;

	if (!f->f_op->show_fdinfo)
		return ERR_PTR(-EOPNOTSUPP);
	for (room = FDINFO_MIN; room <= FDINFO_MAX; room *= 4) {
		buf = kvmalloc(room, GFP_KERNEL);
		if (!buf)
			return ERR_PTR(-ENOMEM);
		if (print_fdinfo(f, proc, buf, room))
			return buf;
		kvfree(buf);
	}
	return ERR_PTR(-E2BIG);
}

static char *read_fdinfo(struct file *f)
{
	return read_fdinfo_in(f, NULL);
}

/* Return the text that follows @key at the start of a line, or NULL. */
static const char *value_of(const char *info, const char *key)
{
	size_t len = strlen(key);
	const char *at;

	for (at = info; at; at = strchr(at, '\n')) {
		at += *at == '\n';
		if (!strncmp(at, key, len))
			return at + len;
	}
	return NULL;
}

/* ---- file types ---- */

/* Get the type name that /proc/PID/fd/N shows, without brackets: eventfd, inotify, bpf-map, ... */
static void anon_name(const struct file *f, char *buf, size_t room)
{
	const char *name = f->f_path.dentry->d_name.name;
	size_t len;

	if (file_inode(f)->i_sb->s_magic == PID_FS_MAGIC)
		name = "pidfd";
	if (*name == '[')
		name++;
	strscpy(buf, name, room);
	len = strlen(buf);
	if (len && buf[len - 1] == ']')
		buf[len - 1] = 0;
}

static u32 anon_kind(const char *name)
{
	if (!strcmp(name, "eventfd"))
		return CTM_FILE_EVENTFD;
	if (!strcmp(name, "timerfd"))
		return CTM_FILE_TIMERFD;
	if (!strcmp(name, "signalfd"))
		return CTM_FILE_SIGNALFD;
	if (!strcmp(name, "eventpoll"))
		return CTM_FILE_EPOLL;
	if (!strcmp(name, "inotify"))
		return CTM_FILE_INOTIFY;
	if (!strcmp(name, "pidfd"))
		return CTM_FILE_PIDFD;
	return 0;
}

/* ---- the target of a pidfd ---- */

#define OUTSIDE	0
#define GONE	-1
#define DUMPED_CORE	0x80	/* in a wait status */

/* Return the target's pid in the capsule's PID namespace, OUTSIDE or GONE. */
static int pidfd_number(struct file *f, struct task_struct *leader)
{
	struct file *proc = ctm_open_proc(leader, "proc/version");
	int nr = OUTSIDE;
	const char *value;
	char *info;

	if (IS_ERR(proc))
		return OUTSIDE;
	info = read_fdinfo_in(f, proc);
	fput(proc);
	if (IS_ERR(info))
		return OUTSIDE;
	value = value_of(info, "Pid:");
	if (!value || sscanf(value, " %d", &nr) != 1)
		nr = OUTSIDE;
	kvfree(info);
	return nr;
}

#ifdef PIDFD_INFO_EXIT
static int get_pidfd_info(void __user *info, void *file)
{
	struct file *f = file;

	return f->f_op->unlocked_ioctl(f, PIDFD_GET_INFO, (unsigned long)info);
}

/* Return the wait status of a target that is GONE, or -errno. */
static int pidfd_status(struct file *f)
{
	struct pidfd_info info = { .mask = PIDFD_INFO_EXIT };
	int err = ctm_daemon_borrow(get_pidfd_info, f, &info, sizeof(info));

	if (err)
		return err == -ESRCH ? 0 : err;		/* the job cannot learn it either */
	return info.mask & PIDFD_INFO_EXIT ? info.exit_code & 0xffff : -EAGAIN;
}
#else	/* before Linux 6.15, a pidfd does not tell it */
static int pidfd_status(struct file *f)
{
	return 0;
}
#endif

static void classify_pidfd(struct ctm_files *t, struct ctm_open *o)
{
	int nr = pidfd_number(o->file, t->tree->m[0].leader);
	unsigned int i;

	if (o->file->f_flags & O_EXCL) {	/* PIDFD_THREAD */
		strscpy(o->refused, "pidfd of a thread", sizeof(o->refused));
		return;
	}
	for (i = 0; i < t->tree->n && t->tree->m[i].e.pid != (u32)nr; i++)
		;
	if (i == t->tree->n && nr != GONE && nr != 1) {		/* 1: the keeper */
		strscpy(o->refused, "pidfd of a process outside", sizeof(o->refused));
		t->unsure |= nr != OUTSIDE;	/* it may have just started or exited */
	}
	if (nr == GONE && max(pidfd_status(o->file), 0) & DUMPED_CORE)
		strscpy(o->refused, "pidfd of a process that has dumped core", sizeof(o->refused));
}

bool ctm_anon_classify(struct ctm_files *t, struct ctm_open *o)
{
	unsigned long magic = file_inode(o->file)->i_sb->s_magic;
	char name[48];

	if (magic != ANON_INODE_FS_MAGIC && magic != PID_FS_MAGIC)
		return false;
	anon_name(o->file, name, sizeof(name));
	o->kind = anon_kind(name);
	if (!o->kind)
		strscpy(o->refused, name, sizeof(o->refused));
	else if (o->kind == CTM_FILE_INOTIFY)
		ctm_inotify_classify(t, o);
	else if (ctm_open_outside(t, o) && o->kind == CTM_FILE_EVENTFD)
		ctm_stay_home(t, o, "an eventfd shared with another process");
	else if (ctm_open_outside(t, o))
		snprintf(o->refused, sizeof(o->refused), "%s shared with another process", name);
	else if (o->kind == CTM_FILE_PIDFD)
		classify_pidfd(t, o);
	return true;
}

/* ---- state ---- */

static int fill_eventfd(struct ctm_rec_file *r, const struct file *f, const char *info)
{
	const char *count = value_of(info, "eventfd-count:");
	const char *sem = value_of(info, "eventfd-semaphore:");
	unsigned long long n;
	int shown = 0;

	if (!count || sscanf(count, " %llx", &n) != 1)
		return -EIO;
	if (sem && sscanf(sem, " %d", &shown) != 1)
		return -EIO;
	r->u[0] = n;
	r->u[1] = ctm_eventfd_semaphore(f, shown);
	return 0;
}

static u64 now_of(struct task_struct *t, int clock)
{
	s64 mono, boot;

	ctm_clock_offsets(t, &mono, &boot);
	switch (clock) {
	case CLOCK_MONOTONIC:
		return ktime_get_ns() + mono;
	case CLOCK_BOOTTIME:
	case CLOCK_BOOTTIME_ALARM:
		return ktime_get_boottime_ns() + boot;
	default:
		return ktime_get_real_ns();
	}
}

static int parse_timerfd(struct ctm_rec_file *r, const char *info)
{
	const char *clockid = value_of(info, "clockid:"), *ticks = value_of(info, "ticks:");
	const char *flags = value_of(info, "settime flags:");
	const char *value = value_of(info, "it_value:"), *intv = value_of(info, "it_interval:");
	unsigned long long n, vs, vn, is, in;
	unsigned int how;
	int clock;

	if (!clockid || !ticks || !flags || !value || !intv ||
	    sscanf(clockid, " %d", &clock) != 1 || sscanf(ticks, " %llu", &n) != 1 ||
	    sscanf(flags, " %o", &how) != 1 || sscanf(value, " (%llu, %llu)", &vs, &vn) != 2 ||
	    sscanf(intv, " (%llu, %llu)", &is, &in) != 2)
		return -EIO;
	r->u[0] = clock;
	r->u[1] = is * NSEC_PER_SEC + in;
	r->u[2] = vs * NSEC_PER_SEC + vn;
	r->u[3] = n;
	r->u[4] = how;
	return 0;
}

static int read_timerfd(struct ctm_rec_file *r, struct file *f)
{
	char *info = read_fdinfo(f);
	int err;

	if (IS_ERR(info))
		return PTR_ERR(info);
	err = parse_timerfd(r, info);
	kvfree(info);
	return err;
}

/*
 * The timer shows no time left and no ticks. Either it is disarmed, or it has expired and its
 * interrupt has not run yet. The interrupt may also run during this check, so read the state again.
 * The program is frozen and cannot rearm the timer.
 */
static int recheck_timerfd(struct ctm_rec_file *r, struct file *f)
{
	if (!hrtimer_active(ctm_timerfd_timer(f, r->u[0])))
		return read_timerfd(r, f);
	r->u[2] = 1;
	return 0;
}

/*
 * An expired timer rests until the next read, which counts the periods in between. A restore sets
 * the clocks back, so what has happened in the last @undone ns does not count.
 *
 * Returns false if the timer has ended. *@left may become negative, but stays above -@undone.
 */
static bool count_expiries(struct ctm_rec_file *r, struct file *f, s64 undone, s64 *left)
{
	s64 late = -hrtimer_expires_remaining(ctm_timerfd_timer(f, r->u[0]));
	u64 part;

	*left = -late;
	if (late < 0)
		return r->u[1];
	if (late < undone) {
		r->u[3]--;
		return true;
	}
	if (!r->u[1])
		return false;
	r->u[3] += div64_u64_rem(late - undone, r->u[1], &part);
	*left = r->u[1] - part - undone;
	return true;
}

static int sample_timerfd(struct ctm_dump *c, struct ctm_rec_file *r, struct file *f)
{
	int err = read_timerfd(r, f);
	s64 since_head, left;

	if (!err && !r->u[2] && !r->u[3])
		err = recheck_timerfd(r, f);
	if (err)
		return err;
	since_head = ktime_get_ns() - ctm_state(c)->head_ns;
	left = r->u[2];
	if (left || (r->u[3] && count_expiries(r, f, c->checkpoint ? since_head : 0, &left)))
		r->u[2] = left + (r->u[4] & TFD_TIMER_ABSTIME ? now_of(c->leader, r->u[0]) :
								since_head);
	ctm_limit_timer(&r->u[2], &r->u[1]);
	return 0;
}

#define SAMPLE_TRIES	3
#define SAMPLE_US	2000

/* A preemption between the reads of the timer and of the clock would delay the timer for good. */
static int fill_timerfd(struct ctm_dump *c, const struct ctm_open *o, struct ctm_rec_file *r)
{
	unsigned int tries = SAMPLE_TRIES;
	ktime_t began;
	int err;

	do {
		began = ktime_get();
		err = sample_timerfd(c, r, o->file);
	} while (!err && ktime_us_delta(ktime_get(), began) > SAMPLE_US && --tries);
	if (err)
		return ctm_fail(c, err, "fd %d: its timer cannot be read", o->fd);
	/* A step of the clock has added a tick. Restored, that would be an early expiry. */
	if (r->u[4] == (TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET) && r->u[3] &&
	    ctm_timerfd_is_cancelled(o->file))
		return ctm_fail(c, -EAGAIN, "fd %d: a timerfd is cancelled and unread: try again",
				o->fd);
	return 0;
}

static int fill_signalfd(struct ctm_rec_file *r, const char *info)
{
	const char *mask = value_of(info, "sigmask:");
	unsigned long long m;

	if (!mask || sscanf(mask, " %llx", &m) != 1)
		return -EIO;
	r->u[0] = m;
	return 0;
}

int ctm_anon_fill(struct ctm_dump *c, const struct ctm_open *o, struct ctm_rec_file *r)
{
	char *info;
	int err;

	if (o->kind == CTM_FILE_EPOLL)
		return 0;
	if (o->kind == CTM_FILE_TIMERFD)
		return fill_timerfd(c, o, r);
	if (o->kind == CTM_FILE_PIDFD) {
		int nr = pidfd_number(o->file, ctm_state(c)->tree.m[0].leader);
		int status = nr == GONE ? pidfd_status(o->file) : 0;

		r->u[0] = max(nr, 0);
		r->u[1] = max(status, 0);
		return nr != OUTSIDE && status >= 0 ? 0 :
		       ctm_fail(c, -EAGAIN, "fd %d: its process cannot be found: try again", o->fd);
	}
	info = read_fdinfo(o->file);
	if (IS_ERR(info))
		return ctm_fail(c, PTR_ERR(info), "fd %d: its state cannot be read", o->fd);
	if (o->kind == CTM_FILE_EVENTFD)
		err = fill_eventfd(r, o->file, info);
	else
		err = fill_signalfd(r, info);
	kvfree(info);
	return err ? ctm_fail(c, err, "fd %d: its fdinfo cannot be parsed", o->fd) : 0;
}

/* ---- epoll ---- */

/*
 * Is @f the file of entry @r of @epoll? The inode number cannot tell, because anonymous files share
 * one inode. Return @unknown if some epoll watches @f and the kernel's layout is another one.
 */
static bool is_watched(struct file *f, const struct file *epoll, const struct ctm_rec_epoll *r,
		       bool unknown)
{
	const struct epitem_end *e;
	bool ret = false;

	spin_lock(&f->f_lock);
	if (f->f_ep)
		hlist_for_each_entry(e, f->f_ep, fllink)
			ret |= !CTM_LAYOUTS_KNOWN || e->file != f ? unknown :
			       e->ep == epoll->private_data && e->fd == r->fd &&
			       e->event.data == r->data &&
			       (__force u32)e->event.events == r->events;
	spin_unlock(&f->f_lock);
	return ret;
}

static bool claim_entry(struct ctm_open *to, const struct ctm_open *epoll,
			const struct ctm_rec_epoll *r, u64 ino, bool unknown)
{
	if (file_inode(to->file)->i_ino != ino ||
	    (to->watched_by == epoll->id && to->watched_as == r->fd) ||
	    !is_watched(to->file, epoll->file, r, unknown))
		return false;
	to->watched_by = epoll->id;
	to->watched_as = r->fd;
	return true;
}

/* An entry outlives its descriptor if the file is still open under another number or elsewhere. */
static struct ctm_open *find_watched(struct ctm_dump *c, const struct ctm_open *epoll,
				     struct ctm_rec_epoll *r, u64 ino)
{
	struct ctm_files *t = &ctm_state(c)->files;
	const struct ctm_fdent *e = ctm_files_by_fd(t, ctm_present(c), r->fd);
	struct ctm_open *to;

	if (e && claim_entry(&t->o[e->open], epoll, r, ino, true))
		return &t->o[e->open];
	cond_resched();
	for (to = t->o; to < t->o + t->n; to++) {
		if (!to->mapped && claim_entry(to, epoll, r, ino, false)) {
			r->file = to->id;
			return to;
		}
	}
	return NULL;
}

/*
 * Has an entry that is not queued already reported its edge? The restorer then discards one report,
 * so that must not be a new one: nothing else may reach the file, and it must be ready now. A pipe
 * that is open for both directions, or a socket, may also become writable, because its data gets
 * packed.
 */
static bool is_spent(const struct ctm_open *to, __poll_t events)
{
	bool pipe = to->kind == CTM_FILE_PIPE_R ||
		    (to->kind == CTM_FILE_PIPE_W && !(to->file->f_mode & FMODE_READ));
	bool pair = to->kind == CTM_FILE_SOCKPAIR && !to->sock &&
		    (!(events & EPOLLOUT) || vfs_poll(to->file, NULL) & EPOLLOUT);

	return CTM_LAYOUTS_KNOWN && (events & (EPOLLET | EPOLLONESHOT)) == EPOLLET &&
	       (to->kind == CTM_FILE_EVENTFD || (pipe && !to->named) || pair) &&
	       vfs_poll(to->file, NULL) & events;
}

/* The kernel's private struct eppoll_entry. */
struct epoll_hook {
	void *next, *item;
	wait_queue_entry_t wait;
	wait_queue_head_t *queue;
};

/*
 * The entry of a signalfd waits for the signals of the process that has added it. Return that
 * member, or NULL if it is gone.
 */
static const struct ctm_tgroup *find_adder(struct ctm_files *t, struct file *f,
					   const struct file *epoll, int fd)
{
	struct epoll_hook hook = {};
	const struct epitem_end *e;
	struct ctm_tgroup *m;

	spin_lock(&f->f_lock);
	if (CTM_LAYOUTS_KNOWN && f->f_ep)
		hlist_for_each_entry(e, f->f_ep, fllink)
			if (e->file == f && e->ep == epoll->private_data && e->fd == fd)
				copy_from_kernel_nofault(&hook, e->pwqlist, sizeof(hook));
	spin_unlock(&f->f_lock);
	ctm_each_tgroup(m, t->tree)
		if ((void *)rcu_access_pointer(m->leader->sighand) +
		    offsetof(struct sighand_struct, signalfd_wqh) == hook.queue)
			return m;
	return NULL;
}

struct late_entry {
	struct hlist_node node;
	const struct ctm_tgroup *adder;
	struct ctm_rec_epoll r;
};

/* Leave @r to the records of @adder, so that the same process adds it again. */
static int put_off_entry(struct ctm_dump *c, const struct ctm_open *o,
			 const struct ctm_rec_epoll *r, const struct ctm_tgroup *adder)
{
	struct late_entry *late;

	if (adder < ctm_present(c) || !adder->nfds)
		return ctm_fail(c, -EOPNOTSUPP,
				"fd %d: epoll watches a signalfd or pidfd for process %u, which has closed the epoll or shares its descriptors: cannot move",
				o->fd, adder->e.pid);
	late = kmalloc(sizeof(*late), GFP_KERNEL_ACCOUNT);
	if (!late)
		return -ENOMEM;
	late->adder = adder;
	late->r = *r;
	hlist_add_head(&late->node, &ctm_state(c)->files.late_entries);
	return 0;
}

int ctm_epoll_late_entries(struct ctm_dump *c)
{
	const struct late_entry *late;
	int err = 0;

	hlist_for_each_entry(late, &ctm_state(c)->files.late_entries, node)
		if (!err && late->adder == ctm_present(c))
			err = ctm_put(c, CTM_REC_EPOLL, &late->r, sizeof(late->r));
	return err;
}

void ctm_epoll_late_free(struct ctm_files *t)
{
	struct hlist_node *next;
	struct late_entry *late;

	hlist_for_each_entry_safe(late, next, &t->late_entries, node)
		kfree(late);
	INIT_HLIST_HEAD(&t->late_entries);
}

struct epoll_entry {
	struct ctm_rec_epoll r;
	const struct ctm_tgroup *adder;	/* if another member must add it */
	long rank;		/* its place in the queue from 1, 0 if it has none, -1 if spent */
};

static int parse_entry(struct ctm_dump *c, const struct ctm_open *o, const char *line,
		       struct xarray *ranks, struct epoll_entry *e)
{
	const struct ctm_open *to;
	unsigned long long ino;
	long long pos;

	e->r.id = o->id;
	if (sscanf(line, " %u events: %x data: %llx pos:%lli ino:%llx",
		   &e->r.fd, &e->r.events, &e->r.data, &pos, &ino) != 5)
		return ctm_fail(c, -EIO, "fd %d: its fdinfo cannot be parsed", o->fd);
	to = find_watched(c, o, &e->r, ino);
	if (!to)
		return ctm_fail(c, -EOPNOTSUPP,
				"fd %d: epoll watches a file that was fd %u and that only another process has open: cannot move",
				o->fd, e->r.fd);
	if (to->kind == CTM_FILE_SIGNALFD)
		e->adder = find_adder(&ctm_state(c)->files, to->file, o->file, e->r.fd);
	if (to->kind == CTM_FILE_PIDFD && e->r.file)	/* each member opens its own */
		e->adder = to->holder;
	if (e->adder == ctm_present(c))
		e->adder = NULL;
	if (e->adder)
		e->r.file = to->id;
	e->rank = xa_to_value(xa_load(ranks, e->r.fd));
	e->r.events &= ~CTM_EPOLL_SPENT;
	if (!e->rank && is_spent(to, (__force __poll_t)e->r.events)) {
		e->r.events |= CTM_EPOLL_SPENT;
		e->rank = -1;
	}
	return 0;
}

/* Number the queued entries, by descriptor. While the mutex is held, the queue can only grow. */
static int rank_queue(const struct eventpoll_start *ep, struct xarray *ranks)
{
	const struct list_head *at = &ep->rdllist;
	unsigned long n = 0;
	int err = 0;

	while (!err && (at = READ_ONCE(at->next)) != &ep->rdllist)
		err = xa_err(xa_store(ranks, list_entry(at, struct epitem_end, rdllink)->fd,
				      xa_mk_value(++n), GFP_KERNEL_ACCOUNT));
	return err;
}

/*
 * epoll_wait(2) holds the epoll's mutex while it copies events, and show_fdinfo would wait for that
 * without a deadline. So take the mutex here, and show a copy of the private struct eventpoll that
 * has a free one. @ranks receives the result of rank_queue().
 */
static char *read_epoll_info(struct file *f, struct xarray *ranks)
{
	struct mutex *lock = f->private_data, *copy;
	char *info = ERR_PTR(-ENOMEM);
	struct file *stand_in;

	if (!CTM_LAYOUTS_KNOWN)
		return read_fdinfo(f);
	if (!ctm_mutex_lock(lock, EPOLL_MS))
		return ERR_PTR(-ETIMEDOUT);
	copy = kmemdup(lock, ksize(lock), GFP_KERNEL);
	stand_in = kzalloc(sizeof(*stand_in), GFP_KERNEL);
	if (copy && stand_in && !rank_queue(f->private_data, ranks)) {
		mutex_init(copy);
		stand_in->f_op = f->f_op;
		stand_in->private_data = copy;
		info = read_fdinfo(stand_in);
	}
	mutex_unlock(lock);
	kfree(stand_in);
	kfree(copy);
	return info;
}

static int compare_ranks(const void *a, const void *b)
{
	return ((const struct epoll_entry *)a)->rank - ((const struct epoll_entry *)b)->rank;
}

/* The restorer adds the entries in this order, which queues the ready ones as they are now. */
static int put_entries(struct ctm_dump *c, const struct ctm_open *o, const char *info,
		       struct xarray *ranks)
{
	struct epoll_entry *all;
	const char *line;
	size_t i, n = 0;
	int err = 0;

	for (line = info; (line = value_of(line, "tfd:")); )
		n++;
	all = kvcalloc(n, sizeof(*all), GFP_KERNEL_ACCOUNT);
	if (!all)
		return -ENOMEM;
	for (line = info, i = 0; !err && (line = value_of(line, "tfd:")); i++)
		err = parse_entry(c, o, line, ranks, &all[i]) ?:
		      ctm_files_go_on(&ctm_state(c)->files);
	sort(all, n, sizeof(*all), compare_ranks, NULL);
	for (i = 0; !err && i < n; i++)
		err = all[i].adder ? put_off_entry(c, o, &all[i].r, all[i].adder) :
				     ctm_put(c, CTM_REC_EPOLL, &all[i].r, sizeof(all[i].r));
	kvfree(all);
	return err;
}

int ctm_epoll_entries(struct ctm_dump *c, const struct ctm_open *o)
{
	struct xarray ranks;
	char *info;
	int err;

	xa_init(&ranks);
	info = read_epoll_info(o->file, &ranks);
	if (IS_ERR(info)) {
		err = ctm_fail(c, PTR_ERR(info), "fd %d: its state cannot be read", o->fd);
	} else {
		err = put_entries(c, o, info, &ranks);
		kvfree(info);
	}
	xa_destroy(&ranks);
	return err;
}

static int disarm_entry(struct file *f, const struct file *epoll, int fd)
{
	struct epitem_end *e;
	int err = -ENOENT;

	spin_lock(&f->f_lock);
	if (f->f_ep) {
		hlist_for_each_entry(e, f->f_ep, fllink) {
			if (e->file != f || e->ep != epoll->private_data || e->fd != fd)
				continue;
			e->event.events &= ~(EPOLLERR | EPOLLHUP);
			err = 0;
		}
	}
	spin_unlock(&f->f_lock);
	return err;
}

int ctm_epoll_disarm(const struct ctm_land_epoll *arg)
{
	struct file *epoll = fget(arg->epoll), *f = fget(arg->file);
	int err = !epoll || !f ? -EBADF : arg->pad ? -EINVAL :
		  CTM_LAYOUTS_KNOWN ? disarm_entry(f, epoll, arg->fd) : -EOPNOTSUPP;

	if (epoll)
		fput(epoll);
	if (f)
		fput(f);
	return err;
}
