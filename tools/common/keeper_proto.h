/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The protocol between continuumd and a keeper.
 *
 * continuumd starts a keeper as PID 1 of new PID and mount namespaces.  The keeper runs in its
 * capsule's cgroup, but outside the cgroup of the process.  It receives:
 *
 *   argv: keeper run  |  keeper land  |  keeper zygote
 *   fds 0 and 1: /dev/null
 *   fd 2: continuumd's standard error
 *   fd 3: a SOCK_SEQPACKET unix socket to continuumd
 *   fd 4: the cgroup directory for the process
 *   fd 5: /dev/continuum, opened for this keeper alone
 *   fd 6: this program's code in a sealed memfd, if the zygote could create one
 *   fds 7 and 8, for a standby keeper of the zygote: the node's mountinfo and mount namespace
 *
 * The keeper calls unshare(CLONE_NEWTIME) itself, so that its children get a time namespace whose
 * offsets it can still write.  This must follow the exec, because since 6.3 an exec enters an
 * unshared time namespace.
 *
 * "run": The keeper waits for one KEEPER_START.  It forks the command, holds it before the exec,
 * calls CTM_IOC_ADOPT and lets it continue.  It replies KEEPER_STARTED with the GPID, or
 * KEEPER_FAILED with an errno.
 *
 * "land" (a standby keeper): The keeper mounts /proc, sends KEEPER_READY and waits in
 * CTM_IOC_LAND.  When a process arrives it sends KEEPER_RESTORING, so that continuumd can replace
 * it.
 *
 * In both modes the keeper then supervises the process until it exits or migrates away.  The
 * keeper then exits, or restores another child of the same fork without telling continuumd.
 * continuumd removes the cgroup when the capsule is empty.
 *
 * "zygote": This starts first, in continuumd's namespaces, with fds 4 to 6 on /dev/null.  For each
 * KEEPER_MAKE it creates a keeper as a child of continuumd, and replies KEEPER_MADE.  It exits
 * with continuumd.  Without a zygote, continuumd starts the keepers itself.
 */
#ifndef COMMON_KEEPER_PROTO_H
#define COMMON_KEEPER_PROTO_H

#include <linux/continuum.h>
#include <linux/types.h>

#define KEEPER_SOCKET_FD	3
#define KEEPER_CGROUP_FD	4
#define KEEPER_DEVICE_FD	5
#define KEEPER_LINGERS		"keeper-linger"	/* its name once a job with --linger has ended */
#define KEEPER_CODE_FD		6
#define KEEPER_MOUNTS_FD	7
#define KEEPER_NAMESPACE_FD	8

#define KEEPER_MSG_MAX		(1u << 20)	/* size limit of the KEEPER_START memfd */
#define KEEPER_GROUPS_MAX	1024
#define KEEPER_MAKE_FDS		4

/* The root cgroup has this id. */
#define CGROUP_ROOT_ID		1

/* This file exists while the node has limits of its own, so that every job needs KEEPER_PLACE. */
#define KEEPER_LIMITS_FILE	"/run/continuum/limits"

enum keeper_msg_type {
	KEEPER_START	= 1,	/* to the keeper */
	KEEPER_STARTED	= 2,	/* from the keeper: gpid */
	KEEPER_FAILED	= 3,	/* error (positive errno), text */
	KEEPER_READY	= 4,
	KEEPER_RESTORING = 5,	/* gpid */
	KEEPER_RESTORED	= 6,	/* gpid */
	/*
	 * To the zygote.  @error is the mode: 0 for "run", 1 for "land".  The KEEPER_MAKE_FDS
	 * descriptors are the keeper's fds 3 to 5 and the directory of its own cgroup.
	 */
	KEEPER_MAKE	= 7,
	KEEPER_MADE	= 8,	/* from the zygote: error, or the pid in gpid */
	KEEPER_PLACE	= 9,	/* from a keeper: place */
	KEEPER_PLACED	= 10,	/* reply: error and text, or place and any new cgroup */
	KEEPER_ADOPTED	= 11,	/* from a keeper: gpid. The exec waits for the same in reply. */
};

/**
 * struct keeper_place - a job that needs a cgroup with limits
 * @caller: the restrictions of the task that started it; the reply has them as measured
 * @rss: bytes of memory that it brings
 * @uid: its owner
 * @home: id of its home node
 * @at_home: 1 if that is this node, and @caller is of its present boot
 * @rebooted: 1 if it is this node, and the job has been here in an earlier boot
 */
struct keeper_place {
	struct ctm_confinement caller;
	__u64 rss;
	__u32 uid;
	__u32 home;
	__u32 at_home;
	__u32 rebooted;
};

/* Every datagram on fd 3, in both directions. */
struct keeper_msg {
	__u32 type;
	__u32 error;
	__u64 gpid;
	char text[240];
	struct keeper_place place;
};

/**
 * struct keeper_inherited - attributes that an exec would keep; continuumd need not check them
 * @ignored: bit N - 1: signal N is ignored
 * @blocked: the signal mask, in the same form
 * @timerslack_ns: for PR_SET_TIMERSLACK
 * @personality: for personality(2)
 * @policy: the scheduling policy
 * @priority: the real-time priority
 * @ioprio: for ioprio_set(2)
 * @thp_disable: as from PR_GET_THP_DISABLE
 * @joins_group: 1 if the command must not lead its process group, so that setsid(2) works
 * @coredump_filter: as in /proc, or -1
 *
 * The CPU affinity is left out. The caller's mask names CPUs of one node and one allocation, but
 * the job would take it along as its own choice.
 */
struct keeper_inherited {
	__u64 ignored, blocked;
	__u64 timerslack_ns;
	__u32 personality;
	__s32 policy, priority;
	__s32 ioprio;
	__u16 thp_disable;
	__u16 joins_group;
	__s32 coredump_filter;
};

/*
 * A start request: the command to run.
 *
 * It is passed in a sealed memfd, the first descriptor (SCM_RIGHTS) of KEEPER_START.  The other
 * descriptors become the command's descriptors @fds[i].  NUL-terminated strings follow the
 * structure: the cwd, @argc arguments and @envc environment entries.  @bytes is their total size.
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
	__s32 fds[250];		/* the command's number for each passed descriptor */
	__u32 tty_fds;		/* bit n: fd n (0 to 2) is the pty's slave */
	__u16 rows, cols;
	__u8 termios[64];	/* the caller's struct termios2, for the new pty */
	struct { __u64 cur, max; } rlimits[16];
	__u32 argc, envc;
	__u32 bytes;
	__u32 protect_ms;	/* as in struct ctm_adopt */
	struct keeper_inherited inherited;
	struct ctm_origin origin;	/* filled in by continuumd */
	__u32 groups[KEEPER_GROUPS_MAX];
	char strings[];
};

#endif /* COMMON_KEEPER_PROTO_H */
