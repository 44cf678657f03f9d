// SPDX-License-Identifier: GPL-2.0
/*
 * One end of a session: frames over a series of streams.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

#include "link.h"

#define IN_BYTES	(2 * (sizeof(struct frame_head) + FRAME_PAYLOAD_MAX))
#define IOV_COUNT	64
/* An ACK is sent when this much is owed. Each frame counts at least FRAME_WEIGHT. */
#define OWED_MAX	(4u << 20)
#define FRAME_WEIGHT	(16u << 10)

/* Payloads are padded on the wire, so that each is aligned in the receive buffer. */
static size_t wire_size(const struct frame_head *head)
{
	return sizeof(*head) + ((head->size + 7ul) & ~7ul);
}

size_t frame_bytes(size_t size)
{
	return sizeof(struct frame) + size + 8;
}

static struct frame *fill_frame(struct frame *frame, enum frame_type type, const void *data,
				size_t size)
{
	*frame = (struct frame){ .users = 1, .head = { .type = type, .size = (uint32_t)size } };
	if (data)
		memcpy(frame->data, data, size);
	memset(frame->data + size, 0, 8);
	return frame;
}

struct frame *frame_new(enum frame_type type, const void *data, size_t size)
{
	return fill_frame(malloc(frame_bytes(size)) ?: must_alloc(frame_bytes(size)), type, data,
			  size);
}

struct frame *frame_map(int fd, enum frame_type type, const void *data, size_t size)
{
	struct frame *frame = mmap(NULL, frame_bytes(size), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

	if (frame == MAP_FAILED)
		return NULL;
	fill_frame(frame, type, data, size)->mapped = true;
	return frame;
}

void frame_put(struct frame *frame)
{
	if (!frame || --frame->users)
		return;
	if (frame->mapped)
		munmap(frame, frame_bytes(frame->head.size));
	else
		free(frame);
}

void link_queue(struct link *link, struct frame *frame)
{
	frame->next = NULL;
	if (link->first)
		link->last->next = frame;
	else
		link->first = frame;
	link->last = frame;
	if (!link->unsent)
		link->unsent = frame;
	link->count++;
	link->queued += frame->head.size;
}

struct frame *link_send(struct link *link, enum frame_type type, uint64_t node, const void *data,
			size_t size)
{
	struct frame *frame = frame_new(type, data, size);

	frame->head.node = node;
	link_queue(link, frame);
	return frame;
}

static void drop_first(struct link *link)
{
	struct frame *frame = link->first;

	link->first = frame->next;
	link->count--;
	link->queued -= frame->head.size;
	link->acked++;
	frame_put(frame);
}

void link_reset(struct link *link)
{
	while (link->first)
		drop_first(link);
	link->unsent = NULL;
	link->done = 0;
	link->acked = 0;
	link->received = 0;
	link->owed = 0;
}

static void set_extra(struct link *link, enum frame_type type, uint16_t flags)
{
	link->extra = (struct frame_head){ .type = type, .flags = flags, .ack = link->received };
	link->extra_left = sizeof(link->extra);
	link->owed = 0;
}

void link_detach(struct link *link)
{
	if (link->fd >= 0)
		close(link->fd);
	link->fd = -1;
	link->up = false;
}

void link_attach(struct link *link, int fd, uint16_t flags)
{
	link_detach(link);
	link->fd = fd;
	fcntl(fd, F_SETFL, O_NONBLOCK);
	if (!link->in)
		link->in = must_alloc(IN_BYTES);
	link->in_at = 0;
	link->in_end = 0;
	link->done = 0;
	set_extra(link, FRAME_HELLO, flags);
}

short link_events(const struct link *link)
{
	return POLLIN | (link->extra_left || (link->up && link->unsent) ? POLLOUT : 0);
}

static int gather_output(struct link *link, struct iovec *iov)
{
	size_t skip = link->done;
	int n = 0;

	if (link->extra_left)
		iov[n++] = (struct iovec){ (char *)(&link->extra + 1) - link->extra_left,
					   link->extra_left };
	for (struct frame *frame = link->unsent; link->up && frame && n < IOV_COUNT;
	     frame = frame->next) {
		if (!skip) {
			frame->head.ack = link->received;
			link->owed = 0;
		}
		iov[n++] = (struct iovec){ (char *)&frame->head + skip,
					   wire_size(&frame->head) - skip };
		skip = 0;
	}
	return n;
}

static void note_written(struct link *link, size_t bytes)
{
	size_t extra = bytes < link->extra_left ? bytes : link->extra_left;

	link->extra_left -= extra;
	link->done += bytes - extra;
	while (link->done) {
		link->unsent->sent = true;
		if (link->done < wire_size(&link->unsent->head))
			break;
		link->done -= wire_size(&link->unsent->head);
		link->unsent = link->unsent->next;
	}
}

void link_flush(struct link *link)
{
	struct iovec iov[IOV_COUNT];

	if (link->up && link->owed >= OWED_MAX && !link->unsent && !link->extra_left)
		set_extra(link, FRAME_ACK, 0);
	while (link->fd >= 0 && link_events(link) & POLLOUT) {
		ssize_t put = writev(link->fd, iov, gather_output(link, iov));

		if (put < 0 && errno == EAGAIN)
			return;
		if (put < 0 && errno != EINTR)
			link_detach(link);
		if (put > 0)
			note_written(link, (size_t)put);
	}
}

/* Return false if the other end acknowledges what was not sent to it. */
static bool take_ack(struct link *link, uint64_t ack)
{
	while (link->acked < ack) {
		if (!link->first || (link->up && link->first == link->unsent))
			return false;
		drop_first(link);
	}
	return true;
}

static bool take_frame(struct link *link, const struct frame_head *head,
		       void (*handle)(const struct frame_head *head, void *data))
{
	if (link->up == (head->type == FRAME_HELLO))
		return false;
	if (head->type == FRAME_HELLO) {
		/* A fresh server has sent nothing, whatever the relay had from its predecessor. */
		bool fresh = link->extra.flags & FRAME_F_FRESH;

		handle(head, NULL);
		link->up = fresh || take_ack(link, head->ack);
		link->unsent = link->first;
		return link->up;
	}
	if (!take_ack(link, head->ack))
		return false;
	if (head->type < FRAME_NUMBERED)
		return true;
	link->received++;
	link->owed += FRAME_WEIGHT + head->size;
	handle(head, (void *)(head + 1));
	return true;
}

void link_receive(struct link *link, void (*handle)(const struct frame_head *head, void *data))
{
	ssize_t got = read(link->fd, link->in + link->in_end, IN_BYTES - link->in_end);

	if (got <= 0) {
		if (!got || (errno != EAGAIN && errno != EINTR))
			link_detach(link);
		return;
	}
	link->in_end += (size_t)got;
	while (link->fd >= 0 && link->in_end - link->in_at >= sizeof(struct frame_head)) {
		const struct frame_head *head = (void *)(link->in + link->in_at);

		if (head->size <= FRAME_PAYLOAD_MAX && link->in_end - link->in_at < wire_size(head))
			break;
		if (head->size > FRAME_PAYLOAD_MAX || !take_frame(link, head, handle)) {
			log_warning("view: bad frame of type %u", head->type);
			link_detach(link);
			return;
		}
		link->in_at += wire_size(head);
	}
	if (link->in_at == link->in_end || link->in_at >= IN_BYTES / 2) {
		memmove(link->in, link->in + link->in_at, link->in_end - link->in_at);
		link->in_end -= link->in_at;
		link->in_at = 0;
	}
}
