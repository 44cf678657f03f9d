/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The keeper: PID 1 of a capsule, and the parent of the process in it.
 */
#ifndef KEEPER_KEEPER_H
#define KEEPER_KEEPER_H

#include "common/keeper_proto.h"
#include "common/notes.h"
#include "core/keeper.h"
#include "restorer/sys.h"

#define RELAY_BYTES	(64u << 10)
#define KEEPER_RECEIVE_FDS 253	/* SCM_MAX_FD of the kernel */

/* One direction of the terminal relay.  The bytes from @from to @to in @buf are pending. */
struct relay {
	__u8 *buf;
	__u32 from, to;
};

/* The time that the other members get after the leader's exit.  Times are CLOCK_MONOTONIC. */
struct grace {
	__s64 until;		/* its latest end, or 0 before the leader's exit */
	__s64 idle_until;	/* its end unless the members make progress */
	__s64 began;
	__s64 ask_at;		/* when to ask for the home node again */
	__u64 cpu;		/* their CPU time when they last did */
	int status;		/* the leader's */
	int signal;		/* that has ended the leader, and that other members catch, or 0 */
	bool forwarded;		/* the keeper has sent them that signal */
};

struct keeper {
	int sigfd;
	int proc;		/* the capsule's /proc; its path may lead through the view */
	int master, slave;	/* the pty, or -1 */
	int code;		/* KEEPER_CODE_FD, or -1 */
	int view;		/* connection to the relay of its view, or -1 */
	int host;		/* with a view: the host's own root; else -1 */
	int node_names;		/* the node's UTS namespace, while it is in another; else -1 */
	bool daemon;		/* continuumd is still connected */
	int leader;		/* pid in the capsule's namespace */
	__u64 gpid;
	__u64 fork;		/* from struct ctm_land: the fork that may send more, or 0 */
	__u64 cpu_before;	/* ns of CPU time used by the capsule's earlier processes */
	__u32 flags;		/* CTM_ADOPT_* */
	__u32 loginuid;		/* its own, which the job inherits */
	bool restoring;		/* a restore is in progress and not yet committed */
	bool watches_mounts;	/* it has KEEPER_MOUNTS_FD and KEEPER_NAMESPACE_FD */
	bool leader_ended;
	bool again;		/* reused for another child; continuumd knows only the first */
	bool gone;		/* the device reported a hangup */
	bool paused;		/* the terminal state was saved, so input is held back */
	bool holds;		/* the pty is in CTM_TTY_BACKLOG */
	bool hangs_up;		/* the deputy's HANG_UP is yet to be carried out */
	struct grace grace;
	int change;		/* the wait status of the leader's last stop or continuation */
	__s64 retell_at;	/* when to report that again, or 0 */
	__u64 watch;		/* WATCH_* and FAIL_READS, from the deputy */
	enum demand demand;	/* as last reported */
	__s64 look_at;		/* when to look for a demand again */
	__s64 repeat_at;	/* when to report it even without a change, or 0 */
	struct relay out, in;	/* terminal output and input */
	struct ctm_tty_state *saved;	/* buffer of RELAY_BYTES */
};

/* Report a failure to continuumd, and to the module during a restore; exit.  @err may be 0. */
__attribute__((noreturn, format(printf, 3, 4)))
void keeper_fail(struct keeper *k, int err, const char *fmt, ...);
/* Name the restriction behind a failed clone into the job's cgroup. */
const char *keeper_clone_error(int err);
bool keeper_tell(struct keeper *k, __u32 type);	/* message continuumd; false if it is gone */
/* If the node's mounts have changed since this standby keeper was made, take a new copy of them. */
void keeper_renew_mounts(struct keeper *k);
/* Leave the job's names and clocks to the leader. A set-ID program gets the keeper's namespaces. */
void keeper_return_to_node(struct keeper *k);

/**
 * keeper_receive() - wait for a message from continuumd
 * @m: receives the message
 * @fds: receives its descriptors
 * @room: size of @fds
 *
 * Return: the number of descriptors, -EPIPE if continuumd has exited, or -EBADMSG.
 */
int keeper_receive(struct keeper_msg *m, int *fds, unsigned int room);
/* The same for a message of @size bytes from any @socket. */
int keeper_receive_from(int socket, void *m, size_t size, int *fds, unsigned int room);

/* Give the capsule a terminal. */
void keeper_pty(struct keeper *k, __u32 uid);

/* Return the keeper's login uid, or -1 if it has none. */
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

/* Return the number of members, and as many of their names as fit. */
unsigned int members_name(const struct keeper *k, char names[NOTE_NAMES_MAX]);
/* Does each thread wait only for the clock or for a child? */
bool members_only_sleep(const struct keeper *k);
/* Has any member a handler for @sig? */
bool members_catch(const struct keeper *k, int sig);
/* Has a member turned off the terminal's echo or line editing?  This is cheap. */
bool members_changed_modes(const struct keeper *k);
/* Does a member want input from the terminal?  This looks at each thread. */
enum demand members_demand(const struct keeper *k);

/* Start a command (run.c), or wait for a process to restore (standby.c).  Both set k->leader. */
void keeper_run(struct keeper *k);
void keeper_standby(struct keeper *k);
/* Reuse the empty capsule for another child of the same fork, if that is possible. */
void keeper_standby_again(struct keeper *k);
/**
 * view_enter() - make the view of the home node's files the capsule's root
 * @k: the keeper; it exits on failure. Sets k->view and k->host.
 * @land: the process, whose home is another node
 */
void view_enter(struct keeper *k, const struct ctm_land *land);
/*
 * Enter @land->cwd, so that the leader inherits it: each step of the path is a round trip, which
 * would otherwise add to the downtime. @land->cwd then names where the keeper is, or is empty.
 */
void view_enter_cwd(struct ctm_land *land);
/* At a new home, make the estate the root instead.  Fills in missing names of @land. */
void view_enter_estate(struct keeper *k, struct ctm_land *land);
/* Wait until home has the changes to files.  Return false if some may be lost. */
bool view_settle(struct keeper *k, int status);
/* Run as a capsule's keeper.  The caller is its PID 1 and has the keeper's descriptors. */
__attribute__((noreturn)) void keeper_begin(struct keeper *k, bool land);
/* Create keepers until continuumd exits. */
__attribute__((noreturn)) void keeper_zygote(struct keeper *k);
/* Supervise the process until it exits or migrates away. */
__attribute__((noreturn)) void keeper_supervise(struct keeper *k);

#endif /* KEEPER_KEEPER_H */
