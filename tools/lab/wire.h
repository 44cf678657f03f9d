/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The protocol between the lab's client, its daemon and the agents in the guests.  It consists of
 * frames on a byte stream: a unix socket to the daemon, and virtio-serial from there.
 *
 * A session is one command on one node.  The client opens it with ATTACH, which tells the daemon
 * the node, and OPEN, which goes to the agent.  After that the daemon only relays frames and
 * fills in the session number.
 *
 * Flow control: a sender may have at most LAB_WINDOW bytes in flight per stream, and the receiver
 * returns CREDIT for bytes that it has written out.  No hop buffers more than one window.
 */
#ifndef LAB_WIRE_H
#define LAB_WIRE_H

#include <stdint.h>

#include "buf.h"

#define LAB_WINDOW	(256u << 10)
#define LAB_CHUNK	(32u << 10)	/* most bytes in one DATA frame */
#define LAB_FRAME_MAX	(256u << 10)	/* most payload bytes in any frame */
#define LAB_FAILED	125		/* exit status: the lab failed, not the command */
#define LAB_PORT	"lab.agent"	/* name of the virtio-serial port */

enum lab_frame_type {
	LAB_HELLO = 1,	/* agent to daemon: boot id, kernel release; "\0" after each */
	LAB_ATTACH,	/* client: node name */
	LAB_OPEN,	/* client: struct lab_open, then strings */
	LAB_OPENED,	/* agent: the command was started */
	LAB_DATA,	/* stream data; an empty frame means EOF */
	LAB_CREDIT,	/* uint32_t: bytes of a stream that were passed on */
	LAB_WINCH,	/* client: struct lab_winsize */
	LAB_SIGNAL,	/* client: uint32_t signal for the command's process group */
	LAB_CLOSE,	/* daemon to agent: the client is gone, kill the command */
	LAB_EXIT,	/* uint32_t exit status, 128+N for signal N; ends the session */
	LAB_FAIL,	/* uint32_t exit status, then text; ends the session */
	LAB_REFRESH,	/* daemon to agent: executables changed on the host */
	LAB_TEXT,	/* client: NUL-terminated arguments; daemon: reply text */
};

enum lab_stream { LAB_STDIN, LAB_STDOUT, LAB_STDERR };

struct lab_frame {
	uint32_t len;		/* of the payload */
	uint16_t type;
	uint16_t stream;
	uint32_t session;
};

struct lab_winsize {
	uint16_t rows, cols;
};

#define LAB_OPEN_TTY	1u
#define LAB_OPEN_FIXED	2u	/* disable address space randomization */

/* Followed by strings: the user ("" is root), NAME=VALUE..., "", ARGV... */
struct lab_open {
	uint32_t flags;
	struct lab_winsize size;
};

void frame_put(struct buf *b, int type, int stream, uint32_t session,
	       const void *payload, size_t len);
void frame_put_u32(struct buf *b, int type, int stream, uint32_t session, uint32_t value);

/*
 * Peek at the first frame in a buffer.  Returns 1 and sets @f and @payload, 0 if the frame is
 * incomplete, or -1 if the stream is corrupt.  @payload is valid until the buffer changes.
 * Remove the frame with frame_drop().
 */
int frame_get(const struct buf *b, struct lab_frame *f, const char **payload);
void frame_drop(struct buf *b, const struct lab_frame *f);
uint32_t frame_u32(const struct lab_frame *f, const char *payload);

#endif
