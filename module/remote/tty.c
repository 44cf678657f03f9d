// SPDX-License-Identifier: GPL-2.0
/*
 * Terminal relay: the input and output streams, and the keeper's and deputy's access to them.
 *
 * A reference to the process keeps its struct ctm_term alive. At home the structure is created
 * once, by CTM_IOC_ADOPT. On a remote host it is created by the first restore and reset by each
 * later one.
 */
#include <linux/fs.h>
#include <linux/mm.h>
#include <linux/poll.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>
#include <linux/uaccess.h>
#include <linux/uio.h>

#include "compat/compat.h"
#include "remote/tty_internal.h"

/* ---- streams ---- */

static int stream_init(struct ctm_stream *s, u32 size)
{
	s->size = size;
	s->buf = kvmalloc(size, GFP_KERNEL_ACCOUNT);
	return s->buf ? 0 : -ENOMEM;
}

static void publish_offset(struct ctm_term *t, u64 *end, u64 value)
{
	spin_lock(&t->lock);
	*end = value;
	spin_unlock(&t->lock);
	wake_up_all(&t->wait);
}

u32 ctm_stream_put(struct ctm_term *t, struct ctm_stream *s, const u8 *data, u32 len)
{
	u64 head = s->head;		/* stable while s->wr is held */
	u32 room, at, n, done = 0;

	lockdep_assert_held(&s->wr);
	spin_lock(&t->lock);
	room = s->size - (head - s->tail);
	spin_unlock(&t->lock);
	len = min(len, room);
	while (done < len) {
		at = (head + done) & (s->size - 1);
		n = min(len - done, s->size - at);
		memcpy(s->buf + at, data + done, n);
		done += n;
	}
	if (done)
		publish_offset(t, &s->head, head + done);
	return done;
}

void ctm_stream_peek(const struct ctm_stream *s, u64 from, u8 *data, u32 len)
{
	u32 at, n, done = 0;

	while (done < len) {
		at = (from + done) & (s->size - 1);
		n = min(len - done, s->size - at);
		memcpy(data + done, s->buf + at, n);
		done += n;
	}
}

static u32 stream_used(struct ctm_term *t, struct ctm_stream *s)
{
	u32 n;

	spin_lock(&t->lock);
	n = t->adrift && s == &t->out ? CTM_TERM_WINDOW : s->head - s->tail;
	spin_unlock(&t->lock);
	return n;
}

/* What a remote host has sent beyond home's limit still counts against its window. */
static u32 stream_room(struct ctm_term *t, struct ctm_stream *s)
{
	u64 end;

	spin_lock(&t->lock);
	end = (t->home ? s->tail : min(s->tail, t->limit)) + CTM_TERM_WINDOW;
	if (s == &t->out)
		end = t->adrift ? 0 : max(end, t->granted);
	end = min(end, s->tail + s->size);
	end -= min(end, s->head);
	spin_unlock(&t->lock);
	return end;
}

/*
 * Kernel threads take the locks of the streams, and the user can delay a page fault indefinitely.
 * The copies below therefore take no faults; their callers resolve them without the lock.
 */
static ssize_t read_resident(struct ctm_term *t, struct ctm_stream *s, struct iov_iter *to)
{
	size_t n, done = 0;
	u64 tail, head;

	mutex_lock(&s->rd);
	spin_lock(&t->lock);
	tail = s->tail;
	head = s->head;
	spin_unlock(&t->lock);
	while (tail + done < head && iov_iter_count(to)) {
		u32 at = (tail + done) & (s->size - 1);

		n = min_t(u64, head - tail - done, s->size - at);
		pagefault_disable();
		n = copy_to_iter(s->buf + at, n, to);
		pagefault_enable();
		if (!n)
			break;
		done += n;
	}
	if (done)
		publish_offset(t, &s->tail, tail + done);
	mutex_unlock(&s->rd);
	return !done && tail < head && iov_iter_count(to) ? -EFAULT : done;
}

/* Returns the number of bytes read, 0 if the stream is empty, or -EFAULT. */
static ssize_t stream_read(struct ctm_term *t, struct ctm_stream *s, struct iov_iter *to)
{
	size_t len = min_t(size_t, iov_iter_count(to), CTM_TERM_WINDOW);
	ssize_t n;

	do
		n = read_resident(t, s, to);
	while (n == -EFAULT && !fatal_signal_pending(current) &&
	       fault_in_iov_iter_writeable(to, len) < len);
	return n;
}

static ssize_t write_resident(struct ctm_term *t, struct ctm_stream *s, struct iov_iter *from)
{
	size_t n, room, done = 0;
	u64 head;

	mutex_lock(&s->wr);
	head = s->head;
	room = stream_room(t, s);
	while (done < room && iov_iter_count(from)) {
		u32 at = (head + done) & (s->size - 1);

		n = min_t(size_t, room - done, s->size - at);
		pagefault_disable();
		n = copy_from_iter(s->buf + at, n, from);
		pagefault_enable();
		if (!n)
			break;
		done += n;
	}
	if (done)
		publish_offset(t, &s->head, head + done);
	mutex_unlock(&s->wr);
	return !done && room && iov_iter_count(from) ? -EFAULT : done;
}

/* Fills the stream up to its window. Returns the bytes written, 0 if full, or -EFAULT. */
static ssize_t stream_write(struct ctm_term *t, struct ctm_stream *s, struct iov_iter *from)
{
	size_t len = min_t(size_t, iov_iter_count(from), CTM_TERM_WINDOW);
	ssize_t n;

	do
		n = write_resident(t, s, from);
	while (n == -EFAULT && !fatal_signal_pending(current) &&
	       fault_in_iov_iter_readable(from, len) < len);
	return n;
}

static bool is_nonblocking(const struct file *f)
{
	return f->f_flags & O_NONBLOCK;
}

/* ---- the keeper's side ---- */

ssize_t ctm_term_keeper_read(struct ctm_process *p, struct file *f, struct iov_iter *to)
{
	struct ctm_term *t = p->term;
	ssize_t n;

	for (;;) {
		n = stream_read(t, &t->in, to);
		if (n || !iov_iter_count(to))
			return n;
		if (is_nonblocking(f))
			return -EAGAIN;
		if (wait_event_interruptible(t->wait, stream_used(t, &t->in)))
			return -ERESTARTSYS;
	}
}

/* Output is discarded if there is no deputy, or if a killed process would have to wait for it. */
static bool drops_output(struct ctm_process *p)
{
	struct ctm_term *t = p->term;

	return READ_ONCE(t->hungup) || (READ_ONCE(p->killed) && !stream_room(t, &t->out));
}

void ctm_term_grant(struct ctm_process *p, u32 len)
{
	struct ctm_term *t = p->term;

	spin_lock(&t->lock);
	t->granted = t->out.head + len;
	spin_unlock(&t->lock);
	wake_up_all(&t->wait);
}

/* A new host does not know that until home has connected. */
static bool home_has_room(struct ctm_term *t)
{
	bool ret;

	spin_lock(&t->lock);
	ret = t->out.head < (t->home ? t->out.tail + CTM_TERM_WINDOW : t->limit);
	spin_unlock(&t->lock);
	return ret;
}

ssize_t ctm_term_keeper_write(struct ctm_process *p, struct file *f, struct iov_iter *from)
{
	struct ctm_term *t = p->term;
	size_t all = iov_iter_count(from);
	ssize_t n;

	for (;;) {
		if (drops_output(p)) {
			iov_iter_advance(from, all);
			return all;
		}
		n = stream_write(t, &t->out, from);
		if (n || !all)
			return n;
		if (is_nonblocking(f))
			return -EAGAIN;
		if (wait_event_interruptible(t->wait, stream_room(t, &t->out) ||
					     READ_ONCE(t->hungup)))
			return -ERESTARTSYS;
	}
}

__poll_t ctm_term_keeper_poll(struct ctm_process *p, struct file *f, struct poll_table_struct *pt)
{
	struct ctm_term *t = p->term;
	__poll_t mask = 0;

	poll_wait(f, &t->wait, pt);
	poll_wait(f, &p->wait, pt);	/* for p->killed */
	if (stream_used(t, &t->in))
		mask |= EPOLLIN | EPOLLRDNORM;
	if (stream_room(t, &t->out) || drops_output(p))
		mask |= EPOLLOUT | EPOLLWRNORM;
	if (home_has_room(t) || drops_output(p))
		mask |= EPOLLWRBAND;
	return mask;
}

/* ---- the deputy's side ---- */

ssize_t ctm_term_deputy_read(struct ctm_process *p, struct file *f, struct iov_iter *to)
{
	struct ctm_term *t = p->term;
	bool ended;
	ssize_t n;

	for (;;) {
		ended = READ_ONCE(t->ended);	/* read first, so that no final output is missed */
		n = stream_read(t, &t->out, to);
		if (n || ended || !iov_iter_count(to))
			return n;
		if (is_nonblocking(f))
			return -EAGAIN;
		if (wait_event_interruptible(t->wait, stream_used(t, &t->out) ||
					     READ_ONCE(t->ended)))
			return -ERESTARTSYS;
	}
}

ssize_t ctm_term_deputy_write(struct ctm_process *p, struct file *f, struct iov_iter *from)
{
	struct ctm_term *t = p->term;
	ssize_t n;

	for (;;) {
		if (READ_ONCE(t->ended))
			return -EIO;
		n = stream_write(t, &t->in, from);
		if (n || !iov_iter_count(from))
			return n;
		if (is_nonblocking(f))
			return -EAGAIN;
		if (wait_event_interruptible(t->wait, stream_used(t, &t->in) < CTM_TERM_WINDOW ||
					     READ_ONCE(t->ended)))
			return -ERESTARTSYS;
	}
}

__poll_t ctm_term_deputy_poll(struct ctm_process *p, struct file *f, struct poll_table_struct *pt)
{
	struct ctm_term *t = p->term;
	__poll_t mask = 0;

	poll_wait(f, &t->wait, pt);
	if (stream_used(t, &t->out))
		mask |= EPOLLIN | EPOLLRDNORM;
	if (stream_used(t, &t->in) < CTM_TERM_WINDOW && !READ_ONCE(t->ended))
		mask |= EPOLLOUT | EPOLLWRNORM;
	return mask;
}

/* A keeper at home sees this immediately. A remote host keeps sending, and home drops the data. */
void ctm_term_hangup(struct ctm_process *p)
{
	struct ctm_term *t = p->term;

	if (!t)
		return;
	mutex_lock(&t->out.rd);
	spin_lock(&t->lock);
	t->hungup = true;
	t->out.tail = t->out.head;
	spin_unlock(&t->lock);
	mutex_unlock(&t->out.rd);
	wake_up_all(&t->wait);
}

/* ---- migration and exit ---- */

static bool is_flushed(struct ctm_term *t)
{
	return !stream_used(t, &t->out);
}

int ctm_term_flush(struct ctm_process *p, unsigned int timeout_ms)
{
	struct ctm_term *t = p->term;
	long left;

	if (!t || t->home)
		return 0;
	spin_lock(&t->lock);
	t->flushing++;
	spin_unlock(&t->lock);
	wake_up_all(&t->wait);
	left = wait_event_killable_timeout(t->wait, is_flushed(t), msecs_to_jiffies(timeout_ms));
	spin_lock(&t->lock);
	t->flushing--;
	spin_unlock(&t->lock);
	return left > 0 ? 0 : left ? -EINTR : -ETIMEDOUT;
}

void ctm_term_get_pos(struct ctm_process *p, struct ctm_term_pos *pos)
{
	struct ctm_term *t = p->term;

	spin_lock(&t->lock);
	pos->in_taken = t->in.tail;
	pos->out_sent = t->out.head;
	spin_unlock(&t->lock);
}

/*
 * Home already has the streams. Only the amount of consumed input can be out of date, if the host's
 * last ACK was lost.
 */
static void set_pos_home(struct ctm_term *t, const struct ctm_term_pos *pos)
{
	if (pos->in_taken > t->in.tail && pos->in_taken <= t->in.head)
		t->in.tail = pos->in_taken;
}

static void set_pos_host(struct ctm_term *t, const struct ctm_term_pos *pos)
{
	t->in.head = t->in.tail = pos->in_taken;
	t->out.head = t->out.tail = pos->out_sent;
	t->sent = t->limit = pos->out_sent;
	t->granted = 0;
	t->hungup = false;
}

void ctm_term_set_pos(struct ctm_process *p, const struct ctm_term_pos *pos)
{
	struct ctm_term *t = p->term;

	if (!t->home)
		ctm_term_cut(t);	/* from the last time that the process ran here */
	mutex_lock(&t->in.rd);
	mutex_lock(&t->in.wr);
	mutex_lock(&t->out.rd);
	mutex_lock(&t->out.wr);
	spin_lock(&t->lock);
	if (t->home)
		set_pos_home(t, pos);
	else
		set_pos_host(t, pos);
	spin_unlock(&t->lock);
	mutex_unlock(&t->out.wr);
	mutex_unlock(&t->out.rd);
	mutex_unlock(&t->in.wr);
	mutex_unlock(&t->in.rd);
	wake_up_all(&t->wait);
}

void ctm_term_lost_pos(struct ctm_process *p)
{
	struct ctm_term_pos none = {};

	if (p->term->home)
		return;
	ctm_term_set_pos(p, &none);
	spin_lock(&p->term->lock);
	p->term->adrift = true;
	spin_unlock(&p->term->lock);
}

void ctm_term_moved(struct ctm_process *p)
{
	struct ctm_term *t = p->term;
	bool remote;

	if (!t || !t->home)
		return;
	spin_lock(&p->lock);
	remote = p->host != ctm_node_id();
	spin_unlock(&p->lock);
	ctm_term_cut(t);
	spin_lock(&t->lock);
	t->remote = remote;
	spin_unlock(&t->lock);
	wake_up_all(&t->wait);
	if (remote)
		ctm_term_link_start(t);
}

/* Frees the ring. @s is empty from now on. */
static void drop_buffer(struct ctm_term *t, struct ctm_stream *s)
{
	u8 *buf;

	mutex_lock(&s->rd);
	mutex_lock(&s->wr);
	spin_lock(&t->lock);
	buf = s->buf;
	s->tail = s->head;
	s->size = 0;
	s->buf = NULL;
	t->sent = t->in.head;
	spin_unlock(&t->lock);
	mutex_unlock(&s->wr);
	mutex_unlock(&s->rd);
	kvfree(buf);
}

void ctm_term_trim(struct ctm_process *p)
{
	struct ctm_term *t = p->term;

	if (!t || !t->home || !READ_ONCE(t->ended) || !READ_ONCE(t->hungup))
		return;
	ctm_term_cut(t);
	drop_buffer(t, &t->in);
	drop_buffer(t, &t->out);
}

void ctm_term_ended(struct ctm_process *p)
{
	struct ctm_term *t = p->term;

	if (!t)
		return;
	spin_lock(&t->lock);
	t->ended = true;
	spin_unlock(&t->lock);
	ctm_term_cut(t);
	wake_up_all(&t->wait);
	ctm_term_trim(p);
}

/* ---- lifetime ---- */

static void free_term(struct ctm_term *t)
{
	kvfree(t->in.buf);
	kvfree(t->out.buf);
	kfree(t);
}

int ctm_term_create(struct ctm_process *p)
{
	struct ctm_term *t;

	if (p->term)
		return 0;
	t = kzalloc(sizeof(*t), GFP_KERNEL_ACCOUNT);
	if (!t)
		return -ENOMEM;
	t->p = p;
	t->link.ops = &ctm_term_link_ops;
	t->home = ctm_process_is_home(p);
	spin_lock_init(&t->lock);
	mutex_init(&t->conn_lock);
	/*
	 * Separate mutex_init() calls give separate lockdep classes. This is also the lock order.
	 */
	mutex_init(&t->in.rd);
	mutex_init(&t->in.wr);
	mutex_init(&t->out.rd);
	mutex_init(&t->out.wr);
	init_waitqueue_head(&t->wait);
	INIT_DELAYED_WORK(&t->home_lost, ctm_term_home_lost);
	if (stream_init(&t->in, CTM_TERM_WINDOW) ||
	    stream_init(&t->out, t->home ? CTM_TERM_OUT : CTM_TERM_WINDOW) ||
	    cmpxchg(&p->term, NULL, t)) {
		free_term(t);
		return p->term ? 0 : -ENOMEM;
	}
	return 0;
}

/* The link thread, a connection thread and the pending work each hold a reference to @p. */
void ctm_term_free(struct ctm_process *p)
{
	if (p->term)
		free_term(p->term);
	p->term = NULL;
}
