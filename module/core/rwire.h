/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Wire format of remote files (CTM_CHANNEL_RFILE) and of the terminal (CTM_CHANNEL_TERM).
 *
 * A frame is a struct ctm_rw_head followed by its payload. All numbers are little-endian. A
 * receiver calls the validators in this file before it allocates memory or trusts any field.
 *
 * For remote files, the host connects to the process's home node:
 *
 *   host                                       home
 *   HELLO gpid, epoch                   --->
 *                                       <---   WELCOME error
 *   OP id, struct ctm_rw_op, data       --->   executes each id once, even if it arrives twice
 *                                       <---   RESULT id, struct ctm_rw_result, data
 *   ACK ids                             --->   may forget these results
 *   CANCEL id                           --->   still sends a RESULT
 *                                       <---   READY handle, poll mask (after a poll wakeup)
 *                                       <---   FILE struct ctm_rw_file, path
 *
 * A HELLO gives the range of versions that its sender speaks, and the answer the latest one that
 * both share. These two frames have the same layout in all versions. A release speaks at least its
 * own version and that of the release before it.
 *
 * Ids count up from 1 in each epoch. After a reconnect, the host resends every OP that has no
 * RESULT yet. The home node answers those that it has already executed from its saved results.
 *
 * A HELLO with CTM_RW_RESTORING comes from a host that is still restoring the process, and permits
 * only INFO operations. A second HELLO without the flag, on the same connection, permits all.
 *
 * Home describes a regular file in a FILE frame before it answers an INFO, and each RESULT has the
 * file's state. If a WELCOME names another table than before, home has rebooted. The host then
 * sends the descriptions back, as REOPEN operations. A home that is stopping answers a HELLO with
 * its saved results, the final descriptions, and a WELCOME with EAGAIN.
 *
 * For the terminal, the home node connects to the process's host:
 *
 *   home                                          host
 *   HELLO gpid, epoch, stream offsets      --->
 *                                          <---   HELLO stream offsets
 *   DATA offset, input                     --->
 *                                          <---   DATA offset, output
 *   ACK output received, output limit      --->
 *                                          <---   ACK input consumed, input limit
 */
#ifndef CTM_CORE_RWIRE_H
#define CTM_CORE_RWIRE_H

#include "env.h"

#ifndef CTM_RW_VERSION		/* a test overrides it */
#define CTM_RW_VERSION		4u	/* of remote files, the terminal and the view */
#endif
#define CTM_RW_OLDEST		4u
#define CTM_RW_DATA_MAX		(128u * 1024)	/* data bytes in one OP or RESULT */
#define CTM_RW_WRITE_MAX	(4u << 20)	/* or in a write to a regular file */
#define CTM_RW_OPS_MAX		4352u		/* open OPs per process: one a thread, plus spare */
#define CTM_RW_FULL_MAX		256u		/* their weight; see ctm_rw_weight() */
#define CTM_RW_ACKS_MAX		64u		/* ids in one ACK */
#define CTM_RW_PATH_MAX		4096u		/* with the NUL */
#define CTM_RW_HANDLE_MAX	(1ull << 62)

/* Returns the latest version that this node shares with a peer's range, or 0 if there is none. */
static inline u32 ctm_rw_choose(__le32 oldest, __le32 latest)
{
	u32 version = le32_to_cpu(latest) < CTM_RW_VERSION ? le32_to_cpu(latest) : CTM_RW_VERSION;

	return version >= le32_to_cpu(oldest) && version >= CTM_RW_OLDEST ? version : 0;
}

enum ctm_rw_kind {
	CTM_RW_HELLO	= 1,
	CTM_RW_OP	= 2,
	CTM_RW_CANCEL	= 3,	/* no payload */
	CTM_RW_ACK	= 4,	/* array of __le64 ids */
	CTM_RW_WELCOME	= 16,
	CTM_RW_RESULT	= 17,
	CTM_RW_READY	= 18,
	CTM_RW_FILE	= 19,
	CTM_RW_THELLO	= 32,
	CTM_RW_TDATA	= 33,	/* terminal bytes; the id is their stream offset */
	CTM_RW_TACK	= 34,
};

struct ctm_rw_head {
	__le32 len;
	__le16 kind;
	__le16 pad;
	__le64 id;
};
static_assert(sizeof(struct ctm_rw_head) == 16, "wire");

/**
 * struct ctm_rw_hello - HELLO payload for remote files
 * @gpid: the process
 * @below: the home node may forget the results of all lower ids
 * @version: CTM_RW_VERSION
 * @epoch: the process's epoch on this host
 * @flags: 0 or CTM_RW_RESTORING
 * @oldest: CTM_RW_OLDEST
 * @table: the table that the last WELCOME named, or 0
 * @handles: highest handle that the host has used; a new table assigns only higher ones
 */
struct ctm_rw_hello {
	__le64 gpid;
	__le64 below;
	__le32 version;
	__le32 epoch;
	__le32 flags;
	__le32 oldest;
	__le64 table;
	__le64 handles;
};
#define CTM_RW_RESTORING	(1u << 0)
static_assert(sizeof(struct ctm_rw_hello) == 48, "wire");

/**
 * struct ctm_rw_welcome - WELCOME payload
 * @error: 0, or a positive errno. ESRCH, ESTALE and EPROTO are final. With EAGAIN (home is
 *         stopping) and ENOENT (it has no record of the process), the host tries again.
 * @version: the version that home has chosen
 * @table: random ID of the table of open files that home has for the process
 */
struct ctm_rw_welcome {
	__le32 error;
	__le32 version;
	__le64 table;
};

/**
 * enum ctm_rw_op_code - remote operations, and how each uses the fields of struct ctm_rw_op
 * @CTM_RW_READ: read up to room bytes at pos
 * @CTM_RW_WRITE: write the data at pos; a is RWF_*
 * @CTM_RW_LSEEK: a is the offset, b is whence
 * @CTM_RW_FSYNC: a is the start, pos the end, b the datasync flag
 * @CTM_RW_FALLOCATE: pos is the offset, a the length, b the mode
 * @CTM_RW_GETATTR: returns struct ctm_rw_attr
 * @CTM_RW_SETATTR: the data is struct ctm_rw_setattr
 * @CTM_RW_IOCTL: a is the command, b the argument if it is not a pointer; data goes both ways
 * @CTM_RW_POLL: returns the poll mask, and enables READY frames for the file
 * @CTM_RW_CLOSE: the host has closed its last descriptor for the file
 * @CTM_RW_INFO: as GETATTR, but also allowed during the restore
 * @CTM_RW_SOCK_INFO: returns struct ctm_rw_sock; also allowed during the restore
 * @CTM_RW_SOCK_SEND: a is MSG_*, b the lengths as CTM_RW_PARTS(). The data is the address, the
 *                    control messages and the payload. On a stream, blocks until all is sent.
 * @CTM_RW_SOCK_RECV: a is MSG_*, b the buffer sizes as CTM_RW_PARTS(). Returns struct ctm_rw_recv,
 *                    the address buffer, the control buffer and the payload.
 * @CTM_RW_SOCK_ACCEPT: blocks; returns the new socket's handle and its struct ctm_rw_sock
 * @CTM_RW_SOCK_CONNECT: the data is the address, b the PID of the caller; it blocks
 * @CTM_RW_SOCK_BIND: the data is the address; b is the mode of a socket file
 * @CTM_RW_SOCK_LISTEN: a is the backlog, b the PID of the caller
 * @CTM_RW_SOCK_SHUTDOWN: a is the "how" of shutdown(2)
 * @CTM_RW_SOCK_NAME: returns the local address, or the peer's if a is 1. b is 1 if a policy
 *	of home applies to the call.
 * @CTM_RW_SOCK_SET: a is the level, b the option; the data is the value
 * @CTM_RW_SOCK_GET: a is the level, b the option; the value goes both ways as data
 * @CTM_RW_SOCK_ERROR: clears the pending error if it equals a, or sets it to b if there is none;
 *                     then returns the pending error (a positive errno, or 0)
 * @CTM_RW_SOCK_CREATE: takes no handle; a is CTM_RW_PARTS(family, type), b the protocol; returns
 *                      the same as ACCEPT
 * @CTM_RW_REOPEN: the data is struct ctm_rw_file and the path; returns the size that the file had
 *                 when it was first opened again
 * @CTM_RW_SOCK_IFACE: takes no handle; a is an ioctl that asks about network interfaces. The data
 *                     is a struct ifreq in both directions. SIOCGIFCONF sends none, and returns
 *                     the size of its list; the list itself comes back as data if there is room.
 * @CTM_RW_SOCK_SAVE: a is an enum ctm_sock_part, b the position in it; returns that part
 * @CTM_RW_OPEN: the data is the path of a named pipe or of a file that describes the network, a is
 *               the flags. With a handle, the path is "/", and it opens that pipe or terminal
 *               again. It blocks, and returns a new handle.
 * @CTM_RW_OP_END: one more than the highest value
 *
 * The socket operations that can block do not do so if MSG_DONTWAIT is set in field a. With
 * CTM_RW_BY_MODE there, home sets that flag if and only if its file has O_NONBLOCK.
 */
enum ctm_rw_op_code {
	CTM_RW_READ	 = 1,
	CTM_RW_WRITE	 = 2,
	CTM_RW_LSEEK	 = 3,
	CTM_RW_FSYNC	 = 4,
	CTM_RW_FALLOCATE = 5,
	CTM_RW_GETATTR	 = 6,
	CTM_RW_SETATTR	 = 7,
	CTM_RW_IOCTL	 = 8,
	CTM_RW_POLL	 = 9,
	CTM_RW_CLOSE	 = 10,
	CTM_RW_INFO	 = 11,
	CTM_RW_SOCK_INFO = 12,
	CTM_RW_SOCK_SEND = 13,
	CTM_RW_SOCK_RECV = 14,
	CTM_RW_SOCK_ACCEPT = 15,
	CTM_RW_SOCK_CONNECT = 16,
	CTM_RW_SOCK_BIND = 17,
	CTM_RW_SOCK_LISTEN = 18,
	CTM_RW_SOCK_SHUTDOWN = 19,
	CTM_RW_SOCK_NAME = 20,
	CTM_RW_SOCK_SET	 = 21,
	CTM_RW_SOCK_GET	 = 22,
	CTM_RW_SOCK_ERROR = 23,
	CTM_RW_SOCK_CREATE = 24,
	CTM_RW_REOPEN	 = 25,
	CTM_RW_SOCK_IFACE,
	CTM_RW_SOCK_SAVE,
	CTM_RW_OPEN,
	CTM_RW_OP_END
};

#define CTM_RW_BY_MODE	(1ull << 32)

#define CTM_RW_IFACE_MAX	16000u	/* bytes of the list of SIOCGIFCONF */
#define CTM_RW_POS_CURRENT	(~0ull)	/* use the file position on the home node */

/**
 * struct ctm_rw_cred - credentials of the task that requests an operation
 * @uid: file system user ID
 * @gid: file system group ID
 * @caps: effective capabilities in the initial user namespace
 * @fsize: its RLIMIT_FSIZE
 */
struct ctm_rw_cred {
	__le32 uid;
	__le32 gid;
	__le64 caps;
	__le64 fsize;
};

/* In @caps: the task holds other IDs or capabilities in reserve. No deputy has this bit. */
#define CTM_RW_SETID		(1ull << 63)
/* Result of CTM_RW_SOCK_CREATE: the task must not depend on this deputy. */
#define CTM_RW_STAY_LOCAL	(-ENOANO)
/* Result of CTM_RW_SOCK_CREATE and _BIND: ask again in a moment; see process/servers.h. */
#define CTM_RW_LATER		(-ENOCSI)
/* Result of an operation that had no effect: the task must make it at home. */
#define CTM_RW_RECALL		(-EREMCHG)

/**
 * struct ctm_rw_op - OP payload
 * @op: enum ctm_rw_op_code
 * @oflags: the descriptor's O_APPEND and O_NONBLOCK
 * @handle: identifies the open file on the home node
 * @pos: file position, or CTM_RW_POS_CURRENT
 * @a: first argument; depends on @op
 * @b: second argument; depends on @op
 * @len: number of data bytes that follow
 * @room: maximum number of data bytes in the result
 * @by: credentials of the requesting task
 */
struct ctm_rw_op {
	__le32 op;
	__le32 oflags;
	__le64 handle;
	__le64 pos;
	__le64 a;
	__le64 b;
	__le32 len;
	__le32 room;
	struct ctm_rw_cred by;
};
static_assert(sizeof(struct ctm_rw_op) == 72, "wire");

/**
 * struct ctm_rw_state - what changes about an open regular file; all zero for other files
 * @pos: the file position
 * @size: the size
 * @flags: CTM_RW_REGULAR and the flags after it
 * @pad: zero
 */
struct ctm_rw_state {
	__le64 pos;
	__le64 size;
	__le32 flags;
	__le32 pad;
};
#define CTM_RW_REGULAR		(1u << 0)
#define CTM_RW_WRITABLE		(1u << 1)
#define CTM_RW_LOG		(1u << 2)	/* the log of a detached process */
#define CTM_RW_SHARED		(1u << 3)	/* others have the same open file */
#define CTM_RW_HAS_LOCKS	(1u << 4)
#define CTM_RW_REWRITTEN	(1u << 5)	/* changed before its end since the last fsync */
#define CTM_RW_CLEAN		(1u << 6)	/* final: no unanswered operation has run */
#define CTM_RW_ADOPTED		(1u << 7)	/* REOPEN at a new home: give the log this size */
#define CTM_RW_INHERITED	(1u << 8)	/* the process could not open it by its path */
#define CTM_RW_STILL		(1u << 9)	/* an ordinary file that has no writer */
#define CTM_RW_NONBLOCKING	(1u << 10)	/* a stream that has O_NONBLOCK */
#define CTM_RW_DAMAGED		(1u << 11)	/* a crash may have lost some of its data */
#define CTM_RW_JOINT		(1u << 12)	/* shared with a program outside the process */
#define CTM_RW_WAS_READ		(1u << 13)	/* the process has read it from another node */

/**
 * struct ctm_rw_result - RESULT payload
 * @ret: return value of the operation, or a negative errno
 * @flags: 0 or CTM_RW_CANCELLED
 * @sig: signal that the operation raised (SIGPIPE, SIGXFSZ), or 0
 * @len: number of data bytes that follow
 * @pad: zero
 * @state: of the file, when the result was sent
 */
struct ctm_rw_result {
	__le64 ret;
	__le32 flags;
	__le32 sig;
	__le32 len;
	__le32 pad;
	struct ctm_rw_state state;
};
#define CTM_RW_CANCELLED	(1u << 0)	/* the operation had no effect */
#define CTM_RW_UNTRIED		(-ETIME)	/* @ret of such a one, if the deputy was too slow */
#define CTM_RW_UNTRIED_READY	(-EAGAIN)	/* the same, if a read would not have blocked */
static_assert(sizeof(struct ctm_rw_result) == 48, "wire");

/* READY payload. The id in the frame header is 0. */
struct ctm_rw_ready {
	__le64 handle;
	__le32 mask;
	__le32 pad;
};

struct ctm_rw_time {
	__le64 sec;
	__le32 nsec;
	__le32 pad;
};

/**
 * struct ctm_rw_file - description of an open regular file; its path and a NUL follow
 * @state: its state
 * @handle: its handle
 * @share: the same for all processes that share the open file; only home interprets it
 * @ino: inode number
 * @uuid: of the file system, or zero
 * @btime: birth time, or zero
 * @generation: of the inode, or zero
 * @oflags: O_* flags
 */
struct ctm_rw_file {
	struct ctm_rw_state state;
	__le64 handle;
	__le64 share;
	__le64 ino;
	__u8 uuid[16];
	struct ctm_rw_time btime;
	__le32 generation;
	__le32 oflags;
};
static_assert(sizeof(struct ctm_rw_file) == 88, "wire");

/* Validates a description of @len bytes, with its path. Returns 0 or -EBADMSG. */
static inline int ctm_rw_file_check(const struct ctm_rw_file *f, u32 len)
{
	if (len < sizeof(*f) + 2 || len > sizeof(*f) + CTM_RW_PATH_MAX)
		return -EBADMSG;
	if (!f->handle || le64_to_cpu(f->handle) > CTM_RW_HANDLE_MAX)
		return -EBADMSG;
	return ((const char *)f)[len - 1] ? -EBADMSG : 0;
}

#define CTM_RW_ANONYMOUS	(1u << 31)	/* it is no FIFO, but a file such as an inotify */

/* File attributes, as from statx(2). @mask holds STATX_* and CTM_RW_ANONYMOUS. */
struct ctm_rw_attr {
	__le32 mask;
	__le32 mode;
	__le32 nlink;
	__le32 blksize;
	__le32 uid;
	__le32 gid;
	__le32 dev_major, dev_minor;
	__le32 rdev_major, rdev_minor;
	__le64 ino;
	__le64 size;
	__le64 blocks;
	__le64 attributes;
	struct ctm_rw_time atime, mtime, ctime, btime;
};
static_assert(sizeof(struct ctm_rw_attr) == 136, "wire");

/* One entry in the reply to CTM_RPC_FORK_FILES. */
struct ctm_rw_known {
	__le64 handle;
	struct ctm_rw_attr attr;
};
static_assert(sizeof(struct ctm_rw_known) == 144, "wire");

#define CTM_RW_SET_MODE		(1u << 0)
#define CTM_RW_SET_UID		(1u << 1)
#define CTM_RW_SET_GID		(1u << 2)
#define CTM_RW_SET_SIZE		(1u << 3)
#define CTM_RW_SET_ATIME	(1u << 4)	/* to the current time, unless _TO is also set */
#define CTM_RW_SET_MTIME	(1u << 5)
#define CTM_RW_SET_ATIME_TO	(1u << 6)
#define CTM_RW_SET_MTIME_TO	(1u << 7)
#define CTM_RW_SET_ALL		0xffu
struct ctm_rw_setattr {
	__le32 valid;
	__le32 mode;
	__le32 uid;
	__le32 gid;
	__le64 size;
	struct ctm_rw_time atime, mtime;
};
static_assert(sizeof(struct ctm_rw_setattr) == 56, "wire");

#define CTM_RW_SOCK_OPTS	10	/* see remote/sock.c */

/* State of a socket on the home node. @opts holds SOL_SOCKET options that the kernel stores. */
struct ctm_rw_sock {
	__le16 family;		/* AF_INET, AF_INET6 or AF_UNIX */
	__le16 type;		/* SOCK_STREAM, SOCK_DGRAM or SOCK_SEQPACKET */
	__le16 protocol;
	__u8 listens;
	__u8 error;		/* pending errno */
	__le32 opts[CTM_RW_SOCK_OPTS];
	__le64 rcvtimeo_ms;	/* 0 for no timeout */
	__le64 sndtimeo_ms;
};
static_assert(sizeof(struct ctm_rw_sock) == 64, "wire");

#define CTM_RW_NAME_MAX		128u	/* size of struct sockaddr_storage */
#define CTM_RW_CONTROL_MAX	4096u
#define CTM_RW_SOCKOPT_MAX	4096u
/* Pack the address and control lengths. In the data, each part starts at a multiple of 8. */
#define CTM_RW_PARTS(name, control)	((u64)(name) | (u64)(control) << 32)

/**
 * struct ctm_rw_recv - start of the result data of CTM_RW_SOCK_RECV
 * @flags: MSG_*
 * @name: bytes used in the address buffer
 * @control: bytes used in the control buffer
 * @pad: zero
 */
struct ctm_rw_recv {
	__le32 flags;
	__le32 name;
	__le32 control;
	__le32 pad;
};

/* Return the padded size of a part of @len bytes. */
static inline u32 ctm_rw_part(u32 len)
{
	return (len + 7) & ~7u;
}

/* Check that the lengths packed in @b are within their limits and fit in @len bytes. */
static inline bool ctm_rw_parts_ok(u64 b, u32 len)
{
	u32 name = (u32)b, control = b >> 32;

	return name <= CTM_RW_NAME_MAX && control <= CTM_RW_CONTROL_MAX &&
	       ctm_rw_part(name) + ctm_rw_part(control) <= len;
}

/**
 * struct ctm_rw_thello - terminal HELLO payload, sent in both directions
 * @gpid: the process
 * @in: from the home node: end offset of its input. From the host: input consumed by the keeper.
 * @out: from the home node: output received. From the host: end offset of its output.
 * @limit: offset up to which the sender accepts data
 * @in_got: from the host: input received
 * @version: from the home node: CTM_RW_VERSION. From the host: the version that it has chosen.
 * @epoch: the process's epoch
 * @error: from the host: 0 or a positive errno
 * @oldest: from the home node: CTM_RW_OLDEST. From the host: the same as @version.
 */
struct ctm_rw_thello {
	__le64 gpid;
	__le64 in;
	__le64 out;
	__le64 limit;
	__le64 in_got;
	__le32 version;
	__le32 epoch;
	__le32 error;
	__le32 oldest;
};
static_assert(sizeof(struct ctm_rw_thello) == 56, "wire");

/**
 * struct ctm_rw_tack - terminal ACK payload
 * @off: data below this offset has been delivered and need not be sent again
 * @limit: the peer may send up to this offset
 */
struct ctm_rw_tack {
	__le64 off;
	__le64 limit;
};

#define CTM_RW_FRAME_MAX	(sizeof(struct ctm_rw_op) + CTM_RW_WRITE_MAX)

/**
 * ctm_rw_head_check() - check that a header has a known kind and a valid length for that kind
 * @h: the header
 *
 * Context: Any.
 * Return: the kind (enum ctm_rw_kind), or -EBADMSG.
 */
static inline int ctm_rw_head_check(const struct ctm_rw_head *h)
{
	u32 len = le32_to_cpu(h->len), min, max;

	switch (le16_to_cpu(h->kind)) {
	case CTM_RW_HELLO:
		min = max = sizeof(struct ctm_rw_hello);
		break;
	case CTM_RW_OP:
		min = sizeof(struct ctm_rw_op);
		max = CTM_RW_FRAME_MAX;
		break;
	case CTM_RW_CANCEL:
		min = max = 0;
		break;
	case CTM_RW_ACK:
		min = 8;
		max = CTM_RW_ACKS_MAX * 8;
		break;
	case CTM_RW_WELCOME:
		min = max = sizeof(struct ctm_rw_welcome);
		break;
	case CTM_RW_RESULT:
		min = sizeof(struct ctm_rw_result);
		max = min + CTM_RW_DATA_MAX;
		break;
	case CTM_RW_READY:
		min = max = sizeof(struct ctm_rw_ready);
		break;
	case CTM_RW_FILE:
		min = sizeof(struct ctm_rw_file) + 2;
		max = sizeof(struct ctm_rw_file) + CTM_RW_PATH_MAX;
		break;
	case CTM_RW_THELLO:
		min = max = sizeof(struct ctm_rw_thello);
		break;
	case CTM_RW_TDATA:
		min = 1;
		max = CTM_RW_DATA_MAX;
		break;
	case CTM_RW_TACK:
		min = max = sizeof(struct ctm_rw_tack);
		break;
	default:
		return -EBADMSG;
	}
	return len < min || len > max || h->pad ? -EBADMSG : le16_to_cpu(h->kind);
}

/**
 * ctm_rw_op_check() - validate an OP frame
 * @o: the payload
 * @len: size of the payload
 *
 * Return: 0 or -EBADMSG.
 */
static inline int ctm_rw_op_check(const struct ctm_rw_op *o, u32 len)
{
	u32 op = le32_to_cpu(o->op), data = le32_to_cpu(o->len), room = le32_to_cpu(o->room);

	if (len < sizeof(*o) || data != len - sizeof(*o) || room > CTM_RW_DATA_MAX ||
	    data > (op == CTM_RW_WRITE ? CTM_RW_WRITE_MAX : CTM_RW_DATA_MAX))
		return -EBADMSG;
	switch (op) {
	case CTM_RW_READ:
	case CTM_RW_SOCK_SAVE:
		return data ? -EBADMSG : 0;
	case CTM_RW_WRITE:
		return room ? -EBADMSG : 0;
	case CTM_RW_GETATTR:
	case CTM_RW_INFO:
		return data || room != sizeof(struct ctm_rw_attr) ? -EBADMSG : 0;
	case CTM_RW_SETATTR:
		return room || data != sizeof(struct ctm_rw_setattr) ? -EBADMSG : 0;
	case CTM_RW_REOPEN:
		return room || data < sizeof(struct ctm_rw_file) + 2 ||
		       data > sizeof(struct ctm_rw_file) + CTM_RW_PATH_MAX ? -EBADMSG : 0;
	case CTM_RW_OPEN:
		return room || data < 2 || data > CTM_RW_PATH_MAX ? -EBADMSG : 0;
	case CTM_RW_IOCTL:
		return data > 4096 || room > 4096 ? -EBADMSG : 0;
	case CTM_RW_SOCK_INFO:
	case CTM_RW_SOCK_ACCEPT:
	case CTM_RW_SOCK_CREATE:
		return data || room != sizeof(struct ctm_rw_sock) ? -EBADMSG : 0;
	case CTM_RW_SOCK_SEND:
		return room || !ctm_rw_parts_ok(le64_to_cpu(o->b), data) ? -EBADMSG : 0;
	case CTM_RW_SOCK_RECV:
		return data || room < sizeof(struct ctm_rw_recv) ||
		       !ctm_rw_parts_ok(le64_to_cpu(o->b), room - sizeof(struct ctm_rw_recv)) ?
		       -EBADMSG : 0;
	case CTM_RW_SOCK_CONNECT:
	case CTM_RW_SOCK_BIND:
		return room || data < 2 || data > CTM_RW_NAME_MAX ? -EBADMSG : 0;
	case CTM_RW_SOCK_NAME:
		return data || room != CTM_RW_NAME_MAX ? -EBADMSG : 0;
	case CTM_RW_SOCK_SET:
		return room || data > CTM_RW_SOCKOPT_MAX ? -EBADMSG : 0;
	case CTM_RW_SOCK_IFACE:
		return data > CTM_RW_SOCKOPT_MAX || room > CTM_RW_IFACE_MAX ? -EBADMSG : 0;
	case CTM_RW_SOCK_GET:
		return data != room || data > CTM_RW_SOCKOPT_MAX ? -EBADMSG : 0;
	case CTM_RW_SOCK_LISTEN:
	case CTM_RW_SOCK_SHUTDOWN:
	case CTM_RW_SOCK_ERROR:
	case CTM_RW_LSEEK:
	case CTM_RW_FSYNC:
	case CTM_RW_FALLOCATE:
	case CTM_RW_POLL:
	case CTM_RW_CLOSE:
		return data || room ? -EBADMSG : 0;
	default:
		return -EBADMSG;
	}
}

/**
 * ctm_rw_result_check() - validate a RESULT frame
 * @r: the payload
 * @len: size of the payload
 * @room: maximum data size that the OP allowed
 *
 * Return: 0 or -EBADMSG.
 */
static inline int ctm_rw_result_check(const struct ctm_rw_result *r, u32 len, u32 room)
{
	u32 data = le32_to_cpu(r->len), sig = le32_to_cpu(r->sig);

	if (len < sizeof(*r) || data != len - sizeof(*r) || data > room || sig > 64)
		return -EBADMSG;
	if ((s64)le64_to_cpu(r->ret) < -4095)
		return -EBADMSG;
	return 0;
}

/* The weight of an OP with @len data bytes. Addresses and typical options weigh nothing. */
static inline u32 ctm_rw_weight(u32 len)
{
	return len > 512 ? (len + CTM_RW_DATA_MAX - 1) / CTM_RW_DATA_MAX : 0;
}

#endif /* CTM_CORE_RWIRE_H */
