/* SPDX-License-Identifier: GPL-2.0 */
/*
 * keeper.h - the keeper: PID 1 of a capsule, parent of the process in it
 */
#ifndef KEEPER_KEEPER_H
#define KEEPER_KEEPER_H

#include "common/keeper_proto.h"
#include "restorer/sys.h"

#define RELAY_BYTES	(64u << 10)

/** struct relay - bytes on their way, between @from and @to in @buf */
struct relay {
	__u8 *buf;
	__u32 from, to;
};

struct keeper {
	int sigfd;
	int master, slave;	/* the pty, -1: none */
	int code;		/* KEEPER_CODE_FD, -1: none */
	bool daemon;		/* continuumd still listens */
	int leader;		/* pid in our namespace */
	__u64 gpid;
	__u64 fork;		/* struct ctm_land has it: more children of that may come; 0: none */
	__u64 cpu_before;	/* ns that those before it have used in this capsule */
	__u32 flags;		/* CTM_ADOPT_* */
	__u32 loginuid;		/* its own, which the job inherits */
	bool landing;		/* built here, not committed yet */
	bool leader_ended;
	bool again;		/* it has had a process before, of which continuumd knows */
	bool gone;		/* the module wants nothing of this file any more */
	bool paused;		/* the terminal was saved: its input waits */
	struct relay out, in;	/* of the terminal */
	struct ctm_tty_state *saved;	/* RELAY_BYTES */
};

/** keeper_fail() - tell continuumd, and the module when a landing fails by it; then exit.  @err: 0: none to be named */
__attribute__((noreturn, format(printf, 3, 4)))
void keeper_fail(struct keeper *k, int err, const char *fmt, ...);
bool keeper_tell(struct keeper *k, __u32 type);	/* to continuumd; false: it has gone */

/** keeper_pty() - give this capsule a terminal */
void keeper_pty(struct keeper *k, __u32 uid);

/** keeper_ipc() - and an IPC namespace of its own, with a /dev/shm */
void keeper_ipc(struct keeper *k);

/** keeper_read_loginuid() - Return: the keeper's login uid, or -1 if it has none */
__u32 keeper_read_loginuid(void);

/**
 * keeper_confine() - prepare the cgroup and the login uid with which the job is cloned
 * @k: the keeper; it exits on failure
 * @job: the job; its limits may be updated
 *
 * Return: true if KEEPER_CGROUP_FD is another cgroup now.
 */
bool keeper_confine(struct keeper *k, struct keeper_place *job);

/**
 * keeper_write_number() - write a decimal number to a file in /proc
 * @path: the file
 * @value: the number
 *
 * Return: 0 or -errno.
 */
long keeper_write_number(const char *path, long value);

/* run.c: start a command.  standby.c: let a process land.  Both return when it is there */
void keeper_run(struct keeper *k);
void keeper_land(struct keeper *k);
/** keeper_land_again() - the capsule is empty: another child of the same fork.  Returns when it is there, or cannot be */
void keeper_land_again(struct keeper *k);
/**
 * homefs_enter() - homefs.c: home's tree of files instead of this node's, for a process that is away
 * Return: the host's tree, a directory, or -1: the process is at home
 */
int homefs_enter(struct keeper *k);
/** keeper_begin() - main.c: PID 1 of a capsule, with its descriptors, becomes its keeper */
__attribute__((noreturn)) void keeper_begin(struct keeper *k, bool land);
/** keeper_zygote() - zygote.c: make keepers until continuumd ends */
__attribute__((noreturn)) void keeper_zygote(struct keeper *k);
/** keeper_mind() - supervise.c: until it has ended or left */
__attribute__((noreturn)) void keeper_mind(struct keeper *k);

#endif /* KEEPER_KEEPER_H */
