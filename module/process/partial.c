// SPDX-License-Identifier: GPL-2.0
/*
 * Completes the system calls that a freeze has cut short; see partial.h.
 *
 * The frozen thread gets a restart block, as nanosleep(2) makes one. It then enters go_on() through
 * restart_syscall(2), on whichever node it thaws. That function decides whether the call would have
 * gone on at home, transfers the rest and returns the sum. If a signal handler comes first, the
 * call ends with the count so far, as it does at home.
 *
 * A call on a socket with a timeout takes the same path, even if it has transferred nothing. Its
 * timeout starts again at the first freeze, but not at later ones.
 *
 * So does a sleep of a thread that is restored as a stopped one. Its time runs during the stop.
 *
 * All state is in the restart block, which belongs to the thread unless that is frozen.
 */
#include <linux/file.h>
#include <linux/magic.h>
#include <linux/major.h>
#include <linux/module.h>
#include <linux/poll.h>
#include <linux/random.h>
#include <linux/sched/signal.h>
#include <linux/sched/task_stack.h>
#include <linux/uio.h>
#include <net/sock.h>
#include <asm/syscall.h>

#include "base/probe.h"
#include "base/redirect.h"
#include "compat/compat.h"
#include "compat/seccomp.h"
#include "process/partial.h"
#include "process/timeouts.h"

#define SYSCALL_SIZE	2	/* of the instruction */

/* Where a call has its data. */
enum form {
	UNKNOWN,
	NO_DATA,	/* only its timeout matters */
	BUFFER,		/* address and length in si and dx */
	VECTOR,		/* iovecs and their number in si and dx */
	MESSAGE,	/* a struct msghdr in si */
	FILES,
	RANDOM,
};

static const struct call {
	u16 nr;
	u8 form;
	bool out;
} calls[] = {
	{ __NR_read, BUFFER },		{ __NR_write, BUFFER, true },
	{ __NR_pread64, BUFFER },	{ __NR_pwrite64, BUFFER, true },
	{ __NR_recvfrom, BUFFER },	{ __NR_sendto, BUFFER, true },
	{ __NR_readv, VECTOR },		{ __NR_writev, VECTOR, true },
	{ __NR_preadv, VECTOR },	{ __NR_pwritev, VECTOR, true },
	{ __NR_preadv2, VECTOR },	{ __NR_pwritev2, VECTOR, true },
	{ __NR_recvmsg, MESSAGE },	{ __NR_sendmsg, MESSAGE, true },
	{ __NR_recvmmsg, NO_DATA },	{ __NR_sendmmsg, NO_DATA, true },
	{ __NR_accept, NO_DATA },	{ __NR_connect, NO_DATA, true },
	{ __NR_accept4, NO_DATA },	{ __NR_sendfile, FILES, true },
	{ __NR_getrandom, RANDOM },	{ __NR_copy_file_range, FILES, true },
};

/* What the restart block holds. @ip and @sp identify the call. */
struct state {
	struct ctm_partial call;
	unsigned long ip, sp;
	long (*instead)(const struct pt_regs *regs, u32 nr);
};

static long go_on(struct restart_block *rb);

static const struct call *find_call(u32 nr)
{
	static const struct call none;
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(calls); i++)
		if (calls[i].nr == nr)
			return &calls[i];
	return &none;
}

static struct state *state_of(struct task_struct *t)
{
	BUILD_BUG_ON(sizeof(struct state) > sizeof(t->restart_block.futex));
	return (struct state *)&t->restart_block.futex;
}

static bool is_pending(struct task_struct *t)
{
	const struct pt_regs *regs = task_pt_regs(t);
	const struct state *s = state_of(t);

	return t->restart_block.fn == go_on && regs->sp == s->sp &&
	       (regs->ip == s->ip || regs->ip + SYSCALL_SIZE == s->ip);
}

static void forget(struct task_struct *t)
{
	t->restart_block.fn = init_task.restart_block.fn;
}

/* ---- buffers ---- */

static u32 socket_flags(u32 nr, const struct pt_regs *a)
{
	if (nr == __NR_sendto || nr == __NR_recvfrom || nr == __NR_sendmmsg || nr == __NR_recvmmsg)
		return a->r10;
	return nr == __NR_sendmsg || nr == __NR_recvmsg ? a->dx : 0;
}

static rwf_t file_flags(u32 nr, const struct pt_regs *a)
{
	return (__force rwf_t)(nr == __NR_preadv2 || nr == __NR_pwritev2 ? a->r9 : 0);
}

/* Return how many of @len bytes a receive waits for. */
static size_t awaited(const struct sock *sk, u32 flags, size_t len)
{
	if (flags & (MSG_OOB | MSG_ERRQUEUE))
		return 0;
	return flags & MSG_WAITALL ? len : min_t(size_t, len, READ_ONCE(sk->sk_rcvlowat));
}

/* The address and the control messages have gone with the first bytes. */
static long socket_rest(struct socket *sock, u32 flags, struct iov_iter *data, u32 done)
{
	struct msghdr msg = { .msg_iter = *data };
	long n;

	if (iov_iter_rw(data) == WRITE) {
		msg.msg_flags = MSG_NOSIGNAL |
				(flags & (MSG_MORE | MSG_OOB | MSG_EOR | MSG_DONTROUTE));
		n = sock_sendmsg(sock, &msg);
	} else if (flags & MSG_PEEK && READ_ONCE(sock->sk->sk_peek_off) < 0) {
		iov_iter_revert(&msg.msg_iter, done);
		n = sock_recvmsg(sock, &msg, MSG_WAITALL | (flags & (MSG_PEEK | MSG_TRUNC)));
		n = n < 0 ? n : max(n - done, 0l);
	} else {
		n = sock_recvmsg(sock, &msg, MSG_WAITALL | (flags & (MSG_PEEK | MSG_TRUNC)));
	}
	/* At home the call returns its count, and leaves the error to the next one. */
	if (n == -ECONNRESET || n == -ETIMEDOUT || n == -EHOSTUNREACH || n == -ENETUNREACH)
		cmpxchg(&sock->sk->sk_err, 0, -n);
	return n;
}

/* Take the file's own position until end_at(), as a system call does. */
static loff_t begin_at(struct file *f)
{
	if (f->f_mode & FMODE_ATOMIC_POS)
		mutex_lock(&f->f_pos_lock);
	return f->f_pos;
}

static void end_at(struct file *f, loff_t pos)
{
	if (!(f->f_mode & FMODE_STREAM))
		f->f_pos = pos;
	if (f->f_mode & FMODE_ATOMIC_POS)
		mutex_unlock(&f->f_pos_lock);
}

static long file_rest(struct file *f, const struct ctm_partial *c, const struct pt_regs *a,
		      struct iov_iter *data)
{
	bool own = c->nr == __NR_read || c->nr == __NR_write || c->nr == __NR_readv ||
		   c->nr == __NR_writev || (s64)a->r10 < 0;
	loff_t pos = own ? begin_at(f) : a->r10 + c->done;
	loff_t *at = f->f_mode & FMODE_STREAM ? NULL : &pos;
	long n;

	if (iov_iter_rw(data) == WRITE)
		n = vfs_iter_write(f, data, at, file_flags(c->nr, a));
	else
		n = vfs_iter_read(f, data, at, file_flags(c->nr, a));
	if (own)
		end_at(f, pos);
	return n;
}

/*
 * A restore may have put a regular file in the place of a pipe. But a second write would raise
 * SIGXFSZ at the size limit, and would be a second command to a file of /proc or /sys.
 */
static bool takes_more(struct file *f, u32 done)
{
	const struct inode *inode = file_inode(f);

	if (S_ISFIFO(inode->i_mode) || S_ISSOCK(inode->i_mode) || S_ISCHR(inode->i_mode))
		return !(f->f_flags & O_NONBLOCK);
	/* Only a file that stores data has pages that can be dirty. */
	return S_ISREG(inode->i_mode) && inode->i_sb->s_magic != SYSFS_MAGIC &&
	       (i_size_read(inode) >= done || f->f_mapping->a_ops->dirty_folio) &&
	       i_size_read(inode) != rlimit(RLIMIT_FSIZE) && f->f_pos != rlimit(RLIMIT_FSIZE);
}

/* /dev/zero, /dev/urandom and the like fill the whole buffer. */
static bool is_endless(const struct inode *inode)
{
	return S_ISCHR(inode->i_mode) && imajor(inode) == MEM_MAJOR &&
	       (iminor(inode) == 5 || (iminor(inode) >= 7 && iminor(inode) <= 9));
}

/* Return how many of its @len bytes the call would have transferred at home. */
static size_t goal_of(struct file *f, const struct ctm_partial *c, const struct pt_regs *a,
		      size_t len)
{
	const struct socket *sock = sock_from_file(f);
	u32 flags = socket_flags(c->nr, a);

	if (flags & MSG_DONTWAIT || file_flags(c->nr, a) & RWF_NOWAIT)
		return 0;
	if (sock && (sock->type != SOCK_STREAM || f->f_flags & O_NONBLOCK))
		return 0;
	if (find_call(c->nr)->out)
		return takes_more(f, c->done) ? len : 0;
	if (sock)
		return awaited(sock->sk, flags, len);
	return is_endless(file_inode(f)) ? len : 0;
}

/* Like import_iovec(), for any form of call. *@iov has room for one. */
static long import_data(struct file *f, const struct call *c, const struct pt_regs *a,
			struct iovec **iov, struct iov_iter *data)
{
	struct user_msghdr msg = { .msg_iov = (void __user *)a->si, .msg_iovlen = a->dx };
	const struct socket *sock = sock_from_file(f);
	struct iovec *one = *iov;

	*iov = NULL;
	if (c->form == BUFFER) {
		*one = (struct iovec){ (void __user *)a->si, min_t(size_t, a->dx, MAX_RW_COUNT) };
		iov_iter_init(data, c->out ? WRITE : READ, one, 1, one->iov_len);
		return access_ok(one->iov_base, one->iov_len) ? one->iov_len : -EFAULT;
	}
	if (c->form == MESSAGE && copy_from_user(&msg, (void __user *)a->si, sizeof(msg)))
		return -EFAULT;
	/* The rest may bring descriptors, and the size of their buffer has been overwritten. */
	if (!c->out && msg.msg_control && sock && sock->sk->sk_family == AF_UNIX)
		return 0;
	*iov = one;
	return import_iovec(c->out ? WRITE : READ, msg.msg_iov, msg.msg_iovlen, 1, iov, data);
}

/* ---- socket timeouts ---- */

static noinline_for_stack int wait_ready(struct file *f, __poll_t want, ktime_t deadline)
{
	struct poll_wqueues q;
	int err = 0;

	poll_initwait(&q);
	q.pt._key = want | EPOLLERR | EPOLLHUP;
	while (!err && !(vfs_poll(f, &q.pt) & q.pt._key) && !q.error) {
		q.pt._qproc = NULL;
		set_current_state(TASK_INTERRUPTIBLE);
		if (!READ_ONCE(q.triggered) && !schedule_hrtimeout(&deadline, HRTIMER_MODE_ABS))
			err = -EAGAIN;
		else if (signal_pending(current))
			err = -EINTR;
		__set_current_state(TASK_RUNNING);
		/* Pairs with the barrier in pollwake(). */
		smp_store_mb(q.triggered, 0);
	}
	poll_freewait(&q);
	return err;
}

/* Return 0 when the call can go on, -EAGAIN after its timeout, or -EINTR. */
static int await_socket(struct file *f, struct ctm_partial *c, const struct pt_regs *a)
{
	const struct socket *sock = sock_from_file(f);
	bool out = find_call(c->nr)->out;
	long timeout;

	if (!sock || f->f_flags & O_NONBLOCK ||
	    socket_flags(c->nr, a) & (MSG_DONTWAIT | MSG_ERRQUEUE))
		return 0;
	timeout = out ? sock_sndtimeo(sock->sk, false) : sock_rcvtimeo(sock->sk, false);
	if (timeout == MAX_SCHEDULE_TIMEOUT)
		return 0;
	if (!c->deadline)
		c->deadline = ktime_get_ns() + min_t(u64, timeout, (u64)HZ << 31) * TICK_NSEC;
	return wait_ready(f, out ? EPOLLOUT : EPOLLIN, c->deadline);
}

/* ---- the forms of calls; see transfer_rest() ---- */

static long data_rest(struct file *f, struct ctm_partial *c, const struct pt_regs *a, bool *whole)
{
	struct socket *sock = sock_from_file(f);
	struct iovec one, *iov = &one;
	struct iov_iter data;
	long n = import_data(f, find_call(c->nr), a, &iov, &data);
	size_t goal = n > 0 ? goal_of(f, c, a, n) : 0;

	n = 0;
	if (goal > c->done) {
		iov_iter_truncate(&data, goal);
		iov_iter_advance(&data, c->done);
		if (sock)
			n = await_socket(f, c, a) ?:
			    socket_rest(sock, socket_flags(c->nr, a), &data, c->done);
		else
			n = file_rest(f, c, a, &data);
	}
	if (iov != &one)	/* some kernels since 6.4 leave that after an error */
		kfree(iov);
	*whole = n >= 0 && c->done + n >= goal;
	return n;
}

/* The first part has advanced the offsets, be they the files' own or in the program's memory. */
static long splice_rest(struct file *in, loff_t __user *in_at, struct file *out,
			loff_t __user *out_at, size_t len)
{
	loff_t from = in->f_pos, to = out->f_pos;
	long n;

	if ((in_at && get_user(from, in_at)) || (out_at && get_user(to, out_at)))
		return -EFAULT;
	if (!(in->f_mode & FMODE_READ) || !(out->f_mode & FMODE_WRITE))
		return -EBADF;
	n = rw_verify_area(READ, in, &from, len) ?: rw_verify_area(WRITE, out, &to, len) ?:
	    ctm_splice_direct(in, &from, out, &to, len);
	if (n <= 0)
		return n;
	if (!in_at)
		in->f_pos = from;
	if (!out_at)
		out->f_pos = to;
	return (in_at && put_user(from, in_at)) || (out_at && put_user(to, out_at)) ? -EFAULT : n;
}

/* sendfile(2) stops at a full pipe anyway. A copy within one file stops at its former end. */
static long files_rest(struct file *f, struct ctm_partial *c, const struct pt_regs *a, bool *whole)
{
	bool copies = c->nr == __NR_copy_file_range;
	struct file *other = fget(copies ? (u32)a->dx : (u32)a->si);
	struct file *in = copies ? f : other, *out = copies ? other : f;
	size_t goal = min_t(size_t, copies ? a->r8 : a->r10, MAX_RW_COUNT);
	long n = 0;

	if (!other)
		return -EBADF;
	if (goal > c->done && file_inode(in) != file_inode(out) &&
	    !S_ISFIFO(file_inode(out)->i_mode) && takes_more(out, c->done))
		n = await_socket(out, c, a) ?:
		    splice_rest(in, (loff_t __user *)(copies ? a->si : a->dx), out,
				(loff_t __user *)(copies ? a->r10 : 0), goal - c->done);
	fput(other);
	*whole = !n || (n > 0 && c->done + n >= goal);
	return n;
}

static long random_rest(const struct ctm_partial *c, const struct pt_regs *a, bool *whole)
{
	size_t at = c->done, goal = min_t(size_t, a->si, MAX_RW_COUNT), len;
	u8 bytes[256];

	while (at < goal && !signal_pending(current)) {
		len = min(goal - at, sizeof(bytes));
		get_random_bytes(bytes, len);
		if (copy_to_user((void __user *)a->di + at, bytes, len))
			break;
		at += len;
		cond_resched();
	}
	memzero_explicit(bytes, sizeof(bytes));
	*whole = at >= goal;
	return at - c->done;
}

/* recvmmsg(2) stores its interruption as the error of the socket's next call. */
static void drop_interruption(struct file *f)
{
	struct socket *sock = sock_from_file(f);

	if (sock && cmpxchg(&sock->sk->sk_err, ERESTARTSYS, 0) == EINTR)
		cmpxchg(&sock->sk->sk_err, EINTR, 0);
}

/*
 * Return the number of further bytes, or -errno. Set *@whole if the call is complete with them, or
 * would not have gone on at home.
 */
static long transfer_rest(struct file *f, struct ctm_partial *c, const struct pt_regs *a,
			  bool *whole)
{
	switch (find_call(c->nr)->form) {
	case RANDOM:
		return random_rest(c, a, whole);
	case FILES:
		return f ? files_rest(f, c, a, whole) : -EBADF;
	case BUFFER: case VECTOR: case MESSAGE:
		return f ? data_rest(f, c, a, whole) : -EBADF;
	}
	if (f && c->nr == __NR_recvmmsg)
		drop_interruption(f);
	*whole = true;
	return 0;
}

/* Return the result of the call, or -ERESTART_RESTARTBLOCK if it is interrupted again. */
static long complete_call(struct ctm_partial *c, struct pt_regs *regs)
{
	struct file *f = c->nr == __NR_getrandom ? NULL : fget((u32)regs->di);
	bool whole = false;
	long n = 0;

	if (c->done)
		n = transfer_rest(f, c, regs, &whole);
	else if (f)
		n = await_socket(f, c, regs);
	if (f)
		fput(f);
	if (n > 0) {
		c->done += n;
		c->deadline = 0;
	}
	if (!whole && signal_pending(current) &&
	    (n >= 0 || n == -EINTR || (n <= -ERESTARTSYS && n >= -ERESTARTNOHAND)))
		return -ERESTART_RESTARTBLOCK;
	if (c->done)
		return c->done;
	if (n == -EAGAIN)
		return c->nr == __NR_connect ? -EINPROGRESS : n;
	regs->orig_ax = c->nr;
	return restart_syscall();
}

/* The calls for which the kernel keeps a deadline in a restart block of its own. */
static bool is_sleep(u32 nr)
{
	return nr == __NR_nanosleep || nr == __NR_clock_nanosleep || nr == __NR_poll ||
	       nr == __NR_futex;
}

static long restart_sleep(const struct ctm_partial *c, struct pt_regs *regs)
{
	ctm_sleep_set(c->nr, c->deadline - (s64)ktime_get_ns());
	regs->orig_ax = c->nr;
	set_thread_flag(TIF_SIGPENDING);
	return -ERESTARTNOHAND;
}

static long go_on(struct restart_block *rb)
{
	struct pt_regs *regs = task_pt_regs(current);
	struct state *s = state_of(current);
	long ret = -EINTR;

	if (!try_module_get(THIS_MODULE))
		return ret;
	if (is_pending(current) && s->instead) {
		ret = s->instead(regs, s->call.nr);
		regs->orig_ax = s->call.nr;
	} else if (is_pending(current)) {
		ret = is_sleep(s->call.nr) ? restart_sleep(&s->call, regs) :
					     complete_call(&s->call, regs);
	}
	if (ret != -ERESTART_RESTARTBLOCK)
		forget(current);
	return ctm_redirect_end(ret);
}

/* ---- beginning and ending ---- */

static bool set_state(struct task_struct *t, const struct ctm_partial *call)
{
	const struct pt_regs *regs = task_pt_regs(t);

	if (!ctm_seccomp_allows(t, __NR_restart_syscall))
		return false;
	*state_of(t) = (struct state){ .call = *call, .ip = regs->ip, .sp = regs->sp };
	t->restart_block.arch_data = 0;
	t->restart_block.fn = go_on;
	return true;
}

static bool begin(struct task_struct *t, const struct ctm_partial *call)
{
	return find_call(call->nr)->form != UNKNOWN && set_state(t, call);
}

long ctm_partial_divert(long (*instead)(const struct pt_regs *regs, u32 nr))
{
	struct ctm_partial call = { .nr = task_pt_regs(current)->orig_ax };

	if (!set_state(current, &call))
		return 0;
	state_of(current)->instead = instead;
	set_thread_flag(TIF_SIGPENDING);
	return -ERESTART_RESTARTBLOCK;
}

/*
 * To restart a call, the kernel puts its number into ax and moves ip back. A thread can be frozen
 * again before it gets further. Only the return address in cx tells that number from a count.
 */
void ctm_partial_catch(struct task_struct *t)
{
	struct pt_regs *regs = task_pt_regs(t);
	struct ctm_partial call = { .nr = regs->orig_ax };
	long ax = regs->ax;

	if (!user_64bit_mode(regs) || task_thread_info(t)->status & TS_COMPAT || task_is_traced(t))
		return;
	if (ax == __NR_restart_syscall && regs->ip + SYSCALL_SIZE ==
	    (t->restart_block.fn == go_on ? state_of(t)->ip : regs->cx)) {
		regs->ip += SYSCALL_SIZE;
		regs->orig_ax = __NR_restart_syscall;
		regs->ax = -ERESTART_RESTARTBLOCK;
		return;
	}
	if (ax > 0 && ax < MAX_RW_COUNT && (ax != call.nr || regs->cx == regs->ip))
		call.done = ax;
	else if (ax != -EINTR)
		return;
	if (call.done && find_call(call.nr)->form == BUFFER && call.done >= regs->dx)
		return;
	if (begin(t, &call))
		regs->ax = -ERESTART_RESTARTBLOCK;
}

bool ctm_partial_get(struct task_struct *t, struct ctm_partial *call)
{
	bool ret;

	*call = state_of(t)->call;
	task_lock(t);			/* see ctm_task_regs() */
	ret = t->files && is_pending(t);
	task_unlock(t);
	return ret;
}

long ctm_partial_resume(const struct ctm_partial *call)
{
	if (is_sleep(call->nr) ? set_state(current, call) : begin(current, call))
		return -ERESTART_RESTARTBLOCK;
	return call->done ?: (long)-ERESTARTNOHAND;
}

/* The kernel is about to act on a signal, and would make the call fail with EINTR. */
static void on_delivery(void *data, int sig, struct kernel_siginfo *info, struct k_sigaction *ka)
{
	struct pt_regs *regs = task_pt_regs(current);
	const struct state *s = state_of(current);

	if (ka->sa.sa_handler == SIG_DFL || ka->sa.sa_handler == SIG_IGN)
		return;
	if (current->restart_block.fn != go_on) {
		ctm_timeout_before_handler(regs);
		return;
	}
	if (is_pending(current)) {
		regs->ip = s->ip;
		regs->orig_ax = s->call.nr;
		regs->ax = s->instead ? -ERESTARTNOINTR : (long)s->call.done ?: -EINTR;
	}
	forget(current);
}

static struct ctm_probe probe = { .name = "signal_deliver", .function = on_delivery };

int ctm_partial_init(void)
{
	return ctm_probe_register(&probe);
}

void ctm_partial_exit(void)
{
	struct task_struct *g, *t;

	ctm_probe_unregister(&probe);
	rcu_read_lock();
	for_each_process_thread(g, t)
		if (t->restart_block.fn == go_on)
			forget(t);
	rcu_read_unlock();
	synchronize_rcu_tasks();
}
