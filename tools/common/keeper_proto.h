/* SPDX-License-Identifier: GPL-2.0 */
/*
 * keeper_proto.h - what continuumd and a keeper say to each other
 *
 * continuumd starts a keeper (PID 1 of a new PID, mount and time namespace, in
 * the cgroup of the capsule but not in the capsule's process cgroup) with
 *   argv: keeper run  |  keeper land  |  keeper zygote
 *   fd 3: a SOCK_SEQPACKET unix socket to continuumd
 *   fd 4: the directory of the cgroup that the process will live in
 *   fd 5: /dev/continuum, opened for this keeper alone
 *   fd 6: the code of this program in a sealed memfd, if the zygote could make one
 * fds 0 to 2 are /dev/null, /dev/null, and continuumd's error output.
 * The time namespace is the keeper's own work: after its exec (an exec enters a
 * time namespace that was unshared before it, from 6.3 on) it calls
 * unshare(CLONE_NEWTIME), so that its children will be in a new one whose
 * offsets may still be written (/proc/self/timens_offsets).
 *
 * "run": the keeper waits for one KEEPER_START, starts the command stopped before
 * its exec, ADOPTs it, lets it exec and answers KEEPER_STARTED with the GPID (or
 * KEEPER_FAILED with errno).  "land": it mounts /proc, says KEEPER_READY, and
 * waits in CTM_IOC_LAND; then KEEPER_LANDING (so that continuumd can prepare
 * another).  In both the keeper then minds the process until it ends or leaves,
 * and exits, or lands another child of the same fork, of which continuumd need not hear; when it is the last thing in the capsule, continuumd removes the
 * cgroup.
 *
 * "zygote": started first, in continuumd's own namespaces and with fd 3 alone (4 to 6 are
 * /dev/null), it answers each KEEPER_MAKE with KEEPER_MADE, and what it has made is a keeper
 * as above and continuumd's own child.  It ends with continuumd.  Where there is no
 * zygote, continuumd starts keepers itself.
 */
#ifndef COMMON_KEEPER_PROTO_H
#define COMMON_KEEPER_PROTO_H

#include <linux/continuum.h>
#include <linux/types.h>

#define KEEPER_SOCKET_FD	3
#define KEEPER_CGROUP_FD	4
#define KEEPER_DEVICE_FD	5
#define KEEPER_CODE_FD		6

#define KEEPER_MSG_MAX		(1u << 20)	/* START travels in a memfd: see below */
#define KEEPER_GROUPS_MAX	1024
#define KEEPER_MAKE_FDS		4

/* This file exists while the node has limits of its own, so that every job needs KEEPER_PLACE. */
#define KEEPER_LIMITS_FILE	"/run/continuum/limits"

enum keeper_msg_type {
	KEEPER_START	= 1,	/* to the keeper */
	KEEPER_STARTED	= 2,	/* from it: gpid */
	KEEPER_FAILED	= 3,	/* error (positive errno), text */
	KEEPER_READY	= 4,
	KEEPER_LANDING	= 5,	/* gpid */
	KEEPER_LANDED	= 6,	/* gpid */
	KEEPER_MAKE	= 7,	/* to the zygote: error 0: run, 1: land; with KEEPER_MAKE_FDS descriptors,
				 * fds 3 to 5 of the keeper and the directory of its own cgroup */
	KEEPER_MADE	= 8,	/* from it: error, or the pid in gpid */
	KEEPER_PLACE	= 9,	/* from a keeper: place */
	KEEPER_PLACED	= 10,	/* to it: error and text, or place; with the new cgroup if there is one */
};

/**
 * struct keeper_place - a job that needs a cgroup with limits
 * @caller: the restrictions of the task that started it; the reply has them as measured
 * @rss: bytes of memory that it brings
 * @uid: its owner
 * @home: id of its home node
 * @at_home: 1 if that is this node
 * @pad: 0
 */
struct keeper_place {
	struct ctm_confinement caller;
	__u64 rss;
	__u32 uid;
	__u32 home;
	__u32 at_home;
	__u32 pad;
};

/** struct keeper_msg - every datagram on fd 3, both ways */
struct keeper_msg {
	__u32 type;
	__u32 error;
	__u64 gpid;
	char text[240];
	struct keeper_place place;
};

/**
 * struct keeper_start - the command to start
 * Travels in a sealed memfd, the first descriptor (SCM_RIGHTS) of KEEPER_START;
 * the descriptors after it become the command's descriptors @fds[i].
 * Strings follow the structure, each with its NUL: cwd, then argc arguments,
 * then envc environment entries; @bytes is their total.
 */
struct keeper_start {
	__u32 size;		/* sizeof(struct keeper_start) */
	__u32 flags;		/* CTM_ADOPT_* */
	__u32 uid, gid;
	__u32 ngroups;
	__u32 umask;
	__s32 nice;
	__u32 ttl, lease_ms;
	__u32 nfds;		/* at most 250 */
	__s32 fds[250];		/* number in the command; the passed descriptors in this order */
	__u32 tty_fds;		/* bit n: fd n (0 to 2) is the pty's slave */
	__u16 rows, cols;
	__u8 termios[64];	/* struct termios2 for the new pty, of the caller's terminal */
	struct { __u64 cur, max; } rlimits[16];
	__u32 argc, envc;
	__u32 bytes;
	__u32 pad;		/* 0; strings begin where the structure ends */
	struct ctm_origin origin;	/* filled in by continuumd */
	__u32 groups[KEEPER_GROUPS_MAX];
	char strings[];
};

#endif /* COMMON_KEEPER_PROTO_H */
