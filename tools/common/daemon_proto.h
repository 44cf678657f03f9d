/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The protocol between continuumctl and continuumd.
 *
 * It runs over a SOCK_SEQPACKET unix socket with mode 0666.  SO_PEERCRED identifies the client.
 * Each connection carries one request and its reply.
 *
 * DAEMON_START starts a command.  The first descriptor (SCM_RIGHTS) is a memfd with a struct
 * keeper_start (keeper_proto.h) and its strings.  continuumd copies it, validates every length,
 * and overwrites the credentials and limits with the client's real ones.  The other descriptors
 * become the command's, in the order of keeper_start.fds.
 *
 * With DAEMON_DETACH, continuumd starts a deputy, and connects the descriptors whose bits are set
 * in @log_fds (1, 2) to a log file.  Otherwise the reply carries a descriptor of /dev/continuum
 * that is already bound as the deputy (CTM_IOC_DEPUTY).  A successful reply without that
 * descriptor means that the process has already exited.
 *
 * DAEMON_LOG returns a descriptor for appending to the log of this node's process @gpid.
 * If the log exists, the descriptor has O_PATH, and the client opens it.
 * The log must belong to the client.  A missing log is created if the GPID has been issued, and
 * is not on record as that of another user.
 *
 * DAEMON_DEPUTY starts a detached deputy.  The only descriptor is a /dev/continuum that is bound
 * as the deputy of @gpid.
 *
 * DAEMON_RELOAD and DAEMON_STOP need root.  The reply to STOP comes when the node is down.
 *
 * DAEMON_CHECK needs root, and asks what a SIGTERM would do.  It fails if the node would not be
 * drained.  With a @gpid, it also fails if that process could not be parked, given that parking
 * needs @flags MiB in all.
 */
#ifndef COMMON_DAEMON_PROTO_H
#define COMMON_DAEMON_PROTO_H

#include <linux/types.h>

#define DAEMON_SOCKET		"/run/continuum/continuumd.sock"
#define DAEMON_SOCKET_ENV	"CONTINUUM_SOCKET"
#define DAEMON_VERSION		3

enum daemon_request_type {
	DAEMON_START	= 1,
	DAEMON_RELOAD	= 2,
	DAEMON_STOP	= 3,
	DAEMON_LOG	= 4,
	DAEMON_DEPUTY	= 5,
	DAEMON_CHECK	= 6,
};

#define DAEMON_DETACH	(1u << 0)

/* The client's working directory. continuumd does not look at it, because that could block. */
struct daemon_place {
	__u64 device, inode, mount;
};

struct daemon_request {
	__u32 version;
	__u32 type;
	__u32 flags;
	__u32 log_fds;
	__u64 ticket; /* START, DEPUTY: from CTM_IOC_ORIGIN, on a file that is still open */
	__u64 gpid;
	struct daemon_place place; /* START, DEPUTY: a hint where to look for the user's files */
};

/**
 * struct daemon_reply - the reply to any request
 * @error: a positive errno, or 0 on success
 * @stage: where a START failed; an enum daemon_stage
 * @gpid: the process that a START created
 * @text: a one-line error message
 */
struct daemon_reply {
	__u32 error;
	__u32 stage;
	__u64 gpid;
	char text[240];
};

enum daemon_stage {
	DAEMON_STAGE_NONE	= 0,
	DAEMON_STAGE_CONTINUUM	= 1,	/* Continuum failed; "run" exits with 125 */
	DAEMON_STAGE_COMMAND	= 2,	/* exec failed; "run" exits with 126 or 127 */
};

#endif /* COMMON_DAEMON_PROTO_H */
