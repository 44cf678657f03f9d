/* SPDX-License-Identifier: GPL-2.0 */
/*
 * One end of a session: frames over a series of streams; see wire.h. Nothing here blocks.
 */
#ifndef VIEW_LINK_H
#define VIEW_LINK_H

#include "util.h"
#include "wire.h"

/**
 * struct frame - an outgoing frame
 * @next: in the queue of its link
 * @users: reference count
 * @mapped: it is from frame_map()
 * @sent: some of it has been written to a stream
 * @head: its header
 * @data: its payload
 */
struct frame {
	struct frame *next;
	unsigned int users;
	bool sent;
	bool mapped;
	struct frame_head head;
	char data[];
};

/**
 * struct link - one end of a session; initially zero except for @fd
 * @fd: the stream, or -1
 * @up: the other end's HELLO has arrived on it
 * @first: oldest frame that is not acknowledged
 * @last: newest frame
 * @unsent: first frame that is not completely written to this stream
 * @done: bytes of @unsent that are
 * @count: frames from @first to @last
 * @queued: payload bytes from @first to @last
 * @acked: number of frames before @first
 * @received: number of frames received
 * @owed: weight of the received frames that are not yet acknowledged
 * @extra: a HELLO or ACK to write before the next frame
 * @extra_left: its unwritten bytes
 * @in: receive buffer
 * @in_at: start of its unprocessed part
 * @in_end: end of that part
 */
struct link {
	int fd;
	bool up;
	struct frame *first, *last, *unsent;
	size_t done, count, queued;
	uint64_t acked, received;
	size_t owed;
	struct frame_head extra;
	size_t extra_left;
	char *in;
	size_t in_at, in_end;
};

/* Return a frame with one reference and @size bytes of payload, copied from @data unless NULL. */
struct frame *frame_new(enum frame_type type, const void *data, size_t size);
/* The same in the file @fd, which has frame_bytes() bytes. Return NULL if it cannot be mapped. */
struct frame *frame_map(int fd, enum frame_type type, const void *data, size_t size);
size_t frame_bytes(size_t size);
void frame_put(struct frame *frame);

/* Queue a frame. The link takes over one reference. */
void link_queue(struct link *link, struct frame *frame);
/* Queue a new frame, and return it so that the caller can complete its header. */
struct frame *link_send(struct link *link, enum frame_type type, uint64_t node, const void *data,
			size_t size);

/* Continue on the stream @fd, starting with a HELLO that has these flags. */
void link_attach(struct link *link, int fd, uint16_t flags);
void link_detach(struct link *link);
/* Forget all frames and counts, because the other end has. */
void link_reset(struct link *link);

/* Write what the stream takes. A broken stream is detached, here and in link_receive(). */
void link_flush(struct link *link);
/* Return the events to poll the stream for. */
short link_events(const struct link *link);

/**
 * link_receive() - read from the stream, and handle the complete frames
 * @link: the link
 * @handle: called for each frame but an ACK. The payload is aligned, and valid during the call. For
 *	a HELLO it may call link_reset().
 */
void link_receive(struct link *link, void (*handle)(const struct frame_head *head, void *data));

#endif /* VIEW_LINK_H */
