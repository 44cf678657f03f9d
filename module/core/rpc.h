/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The numbers and messages of the RPCs between nodes.
 *
 * The fields are in the byte order of x86-64, the only architecture that the module supports. The
 * messages of the block store are in bwire.h, those of a handoff in handoff.h, and the peer table
 * in wire.h.
 */
#ifndef CTM_CORE_RPC_H
#define CTM_CORE_RPC_H

#include <linux/continuum.h>

#include "env.h"
#include "pids.h"

#define CTM_RPC_MAX	(64u * 1024)	/* bytes of a request or answer */

enum ctm_rpc_type {
	CTM_RPC_PEERS		= 1,	/* net/seeds.c: fetch the peer table, or leave */
	CTM_RPC_CONSENT		= 10,	/* source -> home: may the process migrate? */
	CTM_RPC_MOVED		= 11,	/* new host -> home: the process runs here now */
	CTM_RPC_EXITED		= 12,	/* host -> home: exit record */
	/* 13 is reserved: signals, which are now datagrams */
	CTM_RPC_INFO		= 14,
	CTM_RPC_LIST		= 15,
	CTM_RPC_WAIT		= 16,
	CTM_RPC_EXPLAIN		= 17,
	CTM_RPC_MIGRATE		= 18,
	/* 19 is reserved: destroy, suspend and resume, which are now datagrams */
	CTM_RPC_QUERY		= 20,	/* destination -> source: outcome of the handoff? */
	CTM_RPC_RELEASED	= 21,
	CTM_RPC_EVENT		= 22,	/* host <-> home: deputy events (stop, continue, ...) */
	CTM_RPC_SET		= 30,	/* lifecycle/property.c */
	CTM_RPC_TREE		= 31,	/* lifecycle/members.c */
	CTM_RPC_NFS_OPENED	= 33,	/* host -> home: an array of struct ctm_nfs_file */
	CTM_RPC_NFS_IS_OPEN	= 34,	/* home -> host: is that one still open? Else -ENOENT */
	CTM_RPC_APPENDS		= 35,	/* remote/journal.c */
	CTM_RPC_NFS_LEASE	= 36,	/* host -> home: remote/nfs.c */
	CTM_RPC_NFS_RECALL	= 37,	/* home -> host */
	CTM_RPC_LOCKS		= 38,	/* host -> home: which locks does an open file have? */
	CTM_RPC_PID		= 39,	/* host -> home: who has this pid? */
	CTM_RPC_RECOVER		= 40,	/* operator's request: resume a copy that is in limbo */
	CTM_RPC_HELD		= 41,	/* home -> destination: do you hold a copy? */
	CTM_RPC_VOID		= 42,	/* home -> host: your copy is no longer valid */
	CTM_RPC_RECLAIM		= 43,	/* destination -> source: your copy is the valid one */
	CTM_RPC_HANDED		= 44,	/* old host -> home: the process has a new host */
	CTM_RPC_HAS		= 45,	/* home -> any: do you have the process or its exit? */
	CTM_RPC_ADOPTED		= 46,	/* new home -> any: an array of struct ctm_forward */
	CTM_RPC_ADOPTIONS	= 47,	/* asks for that array, from a __u32 index on */
	CTM_RPC_SEEK		= 48,	/* any -> any: is there a copy that an heir would double? */
	CTM_RPC_PROTECT		= 49,	/* host -> home: lifecycle/protect.c */
	CTM_RPC_BLOCK_HAVE	= 50,	/* block store: see core/bwire.h */
	CTM_RPC_BLOCK_CHANGE	= 51,
	CTM_RPC_BLOCK_MERGE	= 52,
	CTM_RPC_BLOCK_FAMILY	= 53,
	CTM_RPC_BLOCK_STATUS	= 54,
	CTM_RPC_FORK_RESERVE	= 55,	/* forking node -> home: reserve GPIDs */
	CTM_RPC_FORK_START	= 56,	/* child's host -> home: may the child run? */
	CTM_RPC_FORK_CLOSE	= 57,	/* forking node -> home: which children exist? */
	CTM_RPC_FORK_WAIT	= 58,	/* host -> home: wait for a child to exit */
	CTM_RPC_FORK_TAKE	= 59,	/* host -> home: take a child's exit record */
	CTM_RPC_BLOCK_LIST	= 60,	/* store/list.c */
	CTM_RPC_FORK_FILES	= 61,	/* children's host -> home: describe their files */
	CTM_RPC_TASKS		= 62,	/* host -> home: lifecycle/tasks.c */
	CTM_RPC_JOB_TASKS	= 63,	/* home -> host: the same, about one job's members */
	CTM_RPC_TYPES		= 64
};

/*
 * The user on whose behalf a node acts on a process. The node that takes the request fills this in.
 * The other nodes believe it, because all nodes trust root on every node.
 */
struct ctm_caller {
	__u32 uid;
	__u32 gid;
	__u32 flags;			/* CTM_CALLER_* */
	__u32 hops;			/* number of times that the request was forwarded */
};
#define CTM_CALLER_ADMIN	(1u << 0)	/* CAP_SYS_ADMIN */
#define CTM_CALLER_KILL		(1u << 1)	/* CAP_KILL */
static_assert(sizeof(struct ctm_caller) == 16, "wire");

/*
 * The start of an RPC that is addressed to a process. The process's host handles the request, and
 * its home node forwards it to the host. Every other node replies -ESRCH.
 */
struct ctm_route {
	__u64 gpid;
	struct ctm_caller by;
};
static_assert(sizeof(struct ctm_route) == 24, "wire");

/*
 * CTM_RPC_APPENDS: the fields are those of struct ctm_appends. A READ returns the serial and the
 * entries. With an @op of 0, entries of a host follow. @mark then numbers the batch, and @offset
 * has the CTM_GAP_* that precede it, and in its upper half the epoch of the sender. The home
 * answers ESTALE to an outdated copy, and EAGAIN while its disk lacks the entries.
 */
struct ctm_appends_call {
	__u64 gpid;
	__u64 mark;
	__u64 offset;
	__u32 op;
	__u32 uid;
};
static_assert(sizeof(struct ctm_appends_call) == 32, "wire");

/*
 * CTM_RPC_LOCKS: the reply is an array of struct ctm_rec_lock. In place of the descriptor, each has
 * the pid of its member, or 0 if it belongs to the open file.
 */
struct ctm_locks_call {
	__u64 gpid;
	__u64 handle;
};
static_assert(sizeof(struct ctm_locks_call) == 16, "wire");

struct ctm_nfs_file {
	__u64 fsid[2];			/* as the server reports them */
	__u64 ino;
};
static_assert(sizeof(struct ctm_nfs_file) == 24, "wire");

/* CTM_RPC_NFS_LEASE and CTM_RPC_NFS_RECALL: the right to append to a file on NFS. */
struct ctm_nfs_lease_call {
	struct ctm_nfs_file file;
	__u64 serial;			/* rises with each request; a recall repeats it */
};
static_assert(sizeof(struct ctm_nfs_lease_call) == 32, "wire");

/* CTM_RPC_CONSENT: the source asks the home node to allow a migration. */
struct ctm_consent_call {
	__u64 gpid;
	__u32 epoch;
	__u32 target;			/* 0: the source withdraws its request */
};
static_assert(sizeof(struct ctm_consent_call) == 16, "wire");

/* What a home node needs in order to register a process of which it has lost its record. */
struct ctm_whose {
	__u64 family;
	__u64 born;			/* the home's boot id when the process started */
	__u32 uid;
	__u32 gid;
	__u32 flags;			/* CTM_ADOPT_* */
	__u32 pad;
	char comm[CTM_COMM_MAX];
};
static_assert(sizeof(struct ctm_whose) == 48, "wire");

/*
 * CTM_RPC_MOVED: a host tells the home node that the process runs there, after a migration and
 * whenever the home node returns. The reply is -ESTALE if the home node knows of a later epoch or
 * of the process's end. The host's copy is then invalid. It is -EEXIST if the home node has lost
 * its disk and has given the GPID to another process.
 */
struct ctm_moved_call {
	__u64 gpid;
	__u64 boot;
	__u32 epoch;
	__u32 hops;
	struct ctm_whose whose;
};
static_assert(sizeof(struct ctm_moved_call) == 72, "wire");

/* CTM_RPC_HANDED: the source tells the home node that the process now runs on @host. */
struct ctm_handed_call {
	__u64 gpid;
	__u64 boot;			/* of @host */
	__u32 epoch;
	__u32 hops;
	__u32 host;
	__u32 pad;
};
static_assert(sizeof(struct ctm_handed_call) == 32, "wire");

/* CTM_RPC_RECLAIM: the destination tells the source that the source's copy is the valid one. */
struct ctm_reclaim_call {
	__u64 gpid;
	__u32 epoch;
	__u32 pad;
};
static_assert(sizeof(struct ctm_reclaim_call) == 16, "wire");

/* CTM_RPC_VOID: the home node tells a host to destroy its copy, unless that has a later epoch. */
struct ctm_void_call {
	__u64 gpid;
	__u32 epoch;
	__u32 pad;
};
static_assert(sizeof(struct ctm_void_call) == 16, "wire");

/* CTM_RPC_PROTECT; the fields are those of struct ctm_protect and its entry. */
struct ctm_protect_call {
	__u64 gpid;
	__u32 epoch;
	__u32 op;			/* CTM_PROTECT_GET, _SAVED or _PROBLEM */
	struct ctm_protection protection;
	struct ctm_confinement confinement;	/* for a home that has lost its record */
};
static_assert(sizeof(struct ctm_protect_call) == 256 + sizeof(struct ctm_confinement), "wire");

struct ctm_protect_reply {
	__u64 is_outdated;		/* see CTM_PROTECT_OUTDATED */
	__u64 home_ns;
	struct ctm_protection protection;
};
static_assert(sizeof(struct ctm_protect_reply) == 256, "wire");

/*
 * CTM_RPC_EXITED: a host sends the exit record to the home node. The reply is -EINPROGRESS until
 * the record is on the home's disk. The host keeps it and repeats the call.
 */
struct ctm_exit_report {
	__u64 gpid;
	__u64 cpu_ns;
	__s32 status;
	__u32 end;
	__u32 epoch;
	__u32 result_len;
	__u8 result[CTM_RESULT_MAX];
	struct ctm_whose whose;
};
static_assert(sizeof(struct ctm_exit_report) == 80 + CTM_RESULT_MAX, "wire");

/* CTM_RPC_LIST: asks for the processes whose GPID is greater than @after. */
struct ctm_list_call {
	__u64 after;
	__u32 ended;
	__u32 pad;
};
static_assert(sizeof(struct ctm_list_call) == 16, "wire");

/* CTM_RPC_MIGRATE; the reply is a struct ctm_migrate. */
struct ctm_migrate_call {
	struct ctm_route route;
	char node[CTM_NAME_MAX];
#define CTM_MIGRATE_URGENT	(1u << 31)	/* a pre-copy to another node gives way */
	__u32 flags;
	__u32 max_downtime_ms;
	__u64 bandwidth;
};
static_assert(sizeof(struct ctm_migrate_call) == 40 + CTM_NAME_MAX, "wire");

/* CTM_RPC_EXPLAIN and its reply. */
struct ctm_explain_call {
	struct ctm_route route;
	char node[CTM_NAME_MAX];
};
static_assert(sizeof(struct ctm_explain_call) == 24 + CTM_NAME_MAX, "wire");

struct ctm_explain_answer {
	__u64 rss;
	__u32 blockers;
	__u32 needed;
	char text[];
};
static_assert(sizeof(struct ctm_explain_answer) == 16, "wire");

/* CTM_RPC_WAIT; the reply is a struct ctm_wait. */
struct ctm_wait_call {
	struct ctm_route route;
	__u32 slice_ms;
	__u32 pad;
};
static_assert(sizeof(struct ctm_wait_call) == 32, "wire");

/* CTM_RPC_EVENT: a CTM_EV_* event for the deputy or the keeper. */
struct ctm_event_call {
	__u64 gpid;
	__u64 value;
	__u32 type;
	__u32 epoch;
};
static_assert(sizeof(struct ctm_event_call) == 24, "wire");

/* CTM_RPC_SET; the reply is a reason of CTM_REASON_MAX bytes. */
struct ctm_set_call {
	struct ctm_route route;
	__u32 property;
	__u32 pad;
	__u64 value;
};
static_assert(sizeof(struct ctm_set_call) == 40, "wire");

/**
 * struct ctm_pid_answer - the reply to CTM_RPC_PID, whose request is a __u32
 * @gpid: 0 if a task of the home has the pid; otherwise the process whose host has to be asked
 * @uid: the real uid of that task, or the owner of that process
 * @suid: the saved uid of that task
 *
 * The call fails with ESRCH if nobody has the pid, and with EAGAIN if several processes may.
 */
struct ctm_pid_answer {
	__u64 gpid;
	__u32 uid;
	__u32 suid;
};
static_assert(sizeof(struct ctm_pid_answer) == 16, "wire");

/* What a job asks about the other tasks of its home, and the data of the answer. */
enum ctm_tasks_what {
	CTM_TASKS_EXISTS,		/* none */
	CTM_TASKS_INFO,			/* none, but hidepid=noaccess forbids it */
	CTM_TASKS_COMMAND,		/* /proc/PID/cmdline, from the offset @number on */
	CTM_TASKS_PROGRAM,		/* a path */
	CTM_TASKS_DIRECTORY,		/* a path */
	CTM_TASKS_FILE,			/* the path of the descriptor @number */
	CTM_TASKS_FILES,		/* descriptors, as __u32, from @number on */
	CTM_TASKS_THREADS,		/* tids, likewise */
	CTM_TASKS_LIST,			/* pids of processes, from the position @number on */
};

#define CTM_TASKS_THREAD	(1u << 0)	/* the times are to be those of one thread */
#define CTM_TASKS_TRACER	(1u << 1)	/* the caller has CAP_SYS_PTRACE */
#define CTM_TASKS_CONFINED	(1u << 2)	/* the caller may look into no other process */
#define CTM_TASKS_HIDDEN	(1u << 3)	/* set by the home: hidepid=invisible applies */
#define CTM_TASKS_CLOSED	(1u << 4)	/* likewise: hidepid=noaccess */
#define CTM_TASKS_PROGRAM_ASKS	(1u << 5)	/* the caller is in no job */
#define CTM_TASKS_SIGNALS	(1u << 6)	/* the caller has a signal for the task */

/**
 * struct ctm_tasks_call - CTM_RPC_TASKS and CTM_RPC_JOB_TASKS
 * @route: names the job that asks, or is 0 for an ordinary program. For JOB_TASKS, it names the
 *         job that is asked.
 * @what: enum ctm_tasks_what
 * @pid: the task, by the number that the jobs of its home know
 * @number: see @what
 * @flags: CTM_TASKS_THREAD and the following
 * @uid: the caller's fsuid
 * @gid: its fsgid
 * @groups: its first groups, filled up with @gid
 *
 * The call fails with ENOENT if there is no such task or file, with EACCES if the caller may not
 * look, and with EAGAIN if the answer is not available yet.
 */
struct ctm_tasks_call {
	struct ctm_route route;
	__u32 what;
	__u32 pid;
	__u32 number;
	__u32 flags;
	__u32 uid;
	__u32 gid;
	__u32 groups[64];
};
static_assert(sizeof(struct ctm_tasks_call) == 304, "wire");

/* The facts of /proc/PID/stat and /proc/PID/status. */
struct ctm_task_info {
	__u64 start_ns;			/* by the home's CLOCK_BOOTTIME */
	__u64 user_ns, system_ns;
	__u64 size, resident, shared;	/* in pages */
	__u32 tgid, parent, group, session;
	__u32 uid[4], gid[4];		/* real, effective, saved, file system */
	__u32 threads;
	__u32 flags;			/* PF_* */
	__s32 nice;
	__u32 state;			/* as from task_state_index() */
	char comm[CTM_COMM_MAX];
};
static_assert(sizeof(struct ctm_task_info) == 128, "wire");

/* What stat(2) gives for the target of a link. */
struct ctm_task_file {
	__u64 ino, size;
	__u32 dev, rdev;		/* as from new_encode_dev() */
	__u32 mode, nlink, uid, gid;
};
static_assert(sizeof(struct ctm_task_file) == 40, "wire");

#define CTM_TASKS_LEADS		(1u << 0)	/* the path leads a job to the same file */
#define CTM_TASKS_READS		(1u << 1)	/* the descriptor is open for reading */
#define CTM_TASKS_WRITES	(1u << 2)
#define CTM_TASKS_ABSENT	(1u << 3)	/* its job could not be asked */

/**
 * struct ctm_tasks_answer - the reply to a struct ctm_tasks_call
 * @task: the task, except for CTM_TASKS_LIST
 * @file: the file, if @data is a path
 * @flags: CTM_TASKS_LEADS and the following
 * @next: the @number with which @data goes on, or 0 at its end
 * @len: the size of @data
 * @pad: 0
 * @data: see enum ctm_tasks_what
 */
struct ctm_tasks_answer {
	struct ctm_task_info task;
	struct ctm_task_file file;
	__u32 flags;
	__u32 next;
	__u32 len;
	__u32 pad;
	__u8 data[];
};
static_assert(sizeof(struct ctm_tasks_answer) == 184, "wire");
#define CTM_TASKS_DATA_MAX	(CTM_RPC_MAX - sizeof(struct ctm_tasks_answer))

/* The reply to CTM_RPC_TREE, whose request is a struct ctm_route. */
struct ctm_tree_answer {
	__u32 count;			/* includes members that do not fit in the list */
	__u32 pad;
	struct ctm_tree_process list[];
};
static_assert(sizeof(struct ctm_tree_answer) == 8, "wire");

/* CTM_RPC_RECOVER; the reply is a reason of CTM_REASON_MAX bytes. */
struct ctm_recover_call {
	struct ctm_route route;		/* route.hops is unused */
	__u32 which;			/* enum which of migrate/recover.c */
	__u32 pad;
};
static_assert(sizeof(struct ctm_recover_call) == 32, "wire");

/* CTM_RPC_FORK_RESERVE; the reply is a struct ctm_fork_reserved. */
struct ctm_fork_reserve_call {
	__u64 parent;
	__u64 boot;			/* of the node that forks */
	__u32 epoch;
	__u32 count;
};
static_assert(sizeof(struct ctm_fork_reserve_call) == 24, "wire");

/* The GPID and the pids of the first child. Those of the other children follow them. */
struct ctm_fork_reserved {
	__u64 first;
	struct ctm_pid_range pids;
	__u32 pad;
};
static_assert(sizeof(struct ctm_fork_reserved) == 24, "wire");

/* CTM_RPC_FORK_START: a child's host asks the home node whether the child may run. */
struct ctm_fork_start_call {
	__u64 gpid;
	__u64 boot;			/* of the node where it would run */
};
static_assert(sizeof(struct ctm_fork_start_call) == 16, "wire");

/* CTM_RPC_FORK_CLOSE; the reply has one bit for each child, set if it exists. */
struct ctm_fork_close_call {
	__u64 parent;
	__u64 first;
	__u32 count;
	__u32 pad;
};
static_assert(sizeof(struct ctm_fork_close_call) == 24, "wire");

/* CTM_RPC_FORK_WAIT; the reply is a struct ctm_wait. */
struct ctm_fork_child_call {
	__u64 parent;
	__u64 child;			/* 0: any */
	__u32 slice_ms;
	__u32 pad;
};
static_assert(sizeof(struct ctm_fork_child_call) == 24, "wire");

/*
 * TAKE hands a child's exit record to its parent exactly once.
 *
 * Each TAKE has a sequence number whose high bits are the parent's epoch, so the numbers keep
 * rising across migrations. A TAKE also carries the number of the last one that was answered,
 * which migrates with the parent. The home node remembers which child it offered last. That child
 * counts as taken when a later TAKE confirms that the reply arrived. Otherwise it can be offered
 * again.
 */
struct ctm_fork_take_call {
	__u64 parent;
	__u64 child;			/* 0: any */
	__u64 nr;			/* not 0 */
	__u64 took;			/* 0: none */
};
static_assert(sizeof(struct ctm_fork_take_call) == 32, "wire");

#endif /* CTM_CORE_RPC_H */
