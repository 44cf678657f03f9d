/* SPDX-License-Identifier: GPL-2.0 WITH Linux-syscall-note */
/*
 * The ioctl interface of /dev/continuum.
 *
 * Programs use /dev/continuum (mode 0666) to query, migrate, signal and wait for Continuum
 * processes. Node control and listings use the generic netlink family "continuum" instead; see
 * <linux/continuum_netlink.h>. continuum(7) defines the terms used here.
 *
 * Calling convention
 * ------------------
 * Every call is ioctl(fd, CTM_IOC_xxx, &arg). Every argument structure begins with __u32 size,
 * which the caller sets to its sizeof the structure, and __u32 flags. Structures may grow at the
 * end. Trailing bytes that the module does not know must be zero, or the call fails with E2BIG.
 * Fields beyond the caller's size are read as zero and are not written back. Unknown flags cause
 * EINVAL.
 *
 * Errors (errno contract, for all calls)
 * --------------------------------------
 * E2BIG         unknown trailing bytes of the argument are not zero
 * EINVAL        size too small, unknown flag, value out of range, or wrong state
 * EFAULT        the argument, or a buffer that it points to, is not accessible
 * ENOTTY        no such ioctl
 * ESRCH         no such process (GPID) in the cluster, or no such task
 * EPERM         the caller may not act on this process
 * ENETDOWN      the node is not up; run "continuumctl up"
 * EHOSTUNREACH  a required node does not answer or is unknown
 * EBUSY         the process is already being migrated
 * EOPNOTSUPP    the process holds a resource that cannot be migrated; see reason
 * EXDEV         the destination refuses the process: policy, compatibility or capacity
 * ETIMEDOUT     a deadline passed; the process keeps running on the source
 * ECANCELED     the migration was aborted; the process keeps running on the source
 * ETIME         the process's time to live has expired, and it is destroyed
 * EINPROGRESS   the outcome is not known yet; the process is in limbo
 * ENOENT        no reachable node has a block of that name
 * EREMOTE       the process runs on another node; make the call there
 * EBADMSG       the image is invalid; see reason
 * EEXIST        a process with that GPID is alive
 * ENOSPC        a quota is exhausted; the reason names the quota and the node
 * EDQUOT        the user's share of a resource is exhausted; see reason
 * EUSERS        the node has too many processes
 * EACCES        the process would escape a restriction of the caller; see reason
 *
 * Where a structure has a reason field, a failed call stores a one-line description of the cause
 * there, for example "fd 7: io_uring: cannot move".
 */
#ifndef _UAPI_LINUX_CONTINUUM_H
#define _UAPI_LINUX_CONTINUUM_H

#include <linux/ioctl.h>
#include <linux/types.h>

/* Version of this interface. The tools and the module must have the same version. */
#ifndef CTM_ABI_VERSION		/* a test overrides it */
#define CTM_ABI_VERSION		2
#endif

#define CTM_IOC_MAGIC		'C'

#define CTM_NAME_MAX		64	/* node name, including the NUL */
#define CTM_REASON_MAX		256	/* error text, including the NUL */
#define CTM_RESULT_MAX		64	/* maximum size of a process's result */
#define CTM_COMM_MAX		16
#define CTM_PROBLEM_MAX		160	/* why a process lacks protection, including the NUL */

/*
 * A GPID is the cluster-wide id of a process: the 32-bit id of its home node and a 32-bit sequence
 * number. 0 is never a valid GPID. As an argument, it means the calling process.
 */
#define CTM_GPID(node, seq)	(((__u64)(node) << 32) | (__u32)(seq))
#define CTM_GPID_NODE(gpid)	((__u32)((__u64)(gpid) >> 32))
#define CTM_GPID_SEQ(gpid)	((__u32)(gpid))

/**
 * enum ctm_state - state of a process, as shown by "continuumctl ps"
 * @CTM_STATE_RUNNING: it runs on its host
 * @CTM_STATE_SUSPENDED: it was frozen by CTM_IOC_SUSPEND
 * @CTM_STATE_MOVING: a handoff is in progress
 * @CTM_STATE_LIMBO: its location is uncertain. Either COMMIT may have been sent and was not
 *                   answered, or its host does not answer, or the host was lost during a
 *                   migration. See CTM_IOC_RECOVER.
 * @CTM_STATE_ENDED: only its exit record is left
 * @CTM_STATE_WAITING: it is on a remote host, and one of its calls waits for its home node, which
 *                     is down or cut off
 * @CTM_STATE_HELD: it is protected, and frozen because its host cannot renew with the arbiter. Or
 *                  it is frozen until it can go home; see CTM_TARGET_DETAIN.
 */
enum ctm_state {
	CTM_STATE_RUNNING	= 1,
	CTM_STATE_SUSPENDED	= 2,
	CTM_STATE_MOVING	= 3,
	CTM_STATE_LIMBO		= 4,
	CTM_STATE_ENDED		= 5,
	CTM_STATE_WAITING	= 6,
	CTM_STATE_HELD		= 7,
};

/**
 * enum ctm_end - why a process ended
 * @CTM_END_EXIT: it exited; the status is the wait(2) status
 * @CTM_END_SIGNAL: a signal killed it; the status is the wait(2) status
 * @CTM_END_HOST_LOST: its host came back with a new boot id, or RECOVER gave the host up
 * @CTM_END_TTL: its time to live expired
 * @CTM_END_LEASE: its lease expired
 * @CTM_END_DESTROYED: CTM_IOC_DESTROY was called, or its capsule was removed
 * @CTM_END_INCOMPLETE: it exited, but its home has lost data of it or could not serve a call, or
 *	a remote host has killed a member for lack of memory. The status is that of SIGBUS.
 */
enum ctm_end {
	CTM_END_EXIT		= 1,
	CTM_END_SIGNAL		= 2,
	CTM_END_HOST_LOST	= 3,
	CTM_END_TTL		= 4,
	CTM_END_LEASE		= 5,
	CTM_END_DESTROYED	= 6,
	CTM_END_INCOMPLETE	= 7,
};

/* In the flags of a listed process: it waits in socket(2) or bind(2); see CTM_HOME_SERVES. */
#define CTM_INFO_AWAITS_SERVER	(1u << 0)

/**
 * struct ctm_info - CTM_IOC_INFO: get information about a process
 * @size: sizeof(struct ctm_info)
 * @flags: must be 0
 * @gpid: in: the process, or 0 for the caller; out: its GPID
 * @home: out: id of its home node
 * @host: out: id of the node that it runs on
 * @state: out: enum ctm_state
 * @pid: out: pid of its leader, in the host's initial PID namespace
 * @uid: out: real uid of the leader
 * @epoch: out: number of ownership changes
 * @hops: out: number of completed migrations
 * @ttl: out: remaining time to live, in hops
 * @cpu_ns: out: total CPU time of all members since the start, in ns
 * @rss: out: resident and swapped memory of all members (see CTM_IOC_TREE), in bytes
 * @comm: out: command name, NUL-terminated
 * @home_name: out: name of the home node, NUL-terminated
 * @host_name: out: name of the host, NUL-terminated
 * @family: out: GPID of the first process of its family, from which it descends by DIST_FORK. A
 *          process that was started by "continuumctl run" has its own GPID here.
 * @end: out: enum ctm_end if the process has ended, otherwise 0
 * @lease_ms: out: CPU time that it may use without useful work; 0 for no lease
 * @protect_ms: out: interval between its checkpoints; 0 if it is not protected
 * @restarts: out: as in struct ctm_protection
 * @saved_ns: out: as in struct ctm_protection
 * @problem: out: as in struct ctm_protection
 *
 * Any user may call this. If the process is on another node, the call waits up to 5 s for the
 * network.
 *
 * ESRCH means that there is no such process or, with @gpid 0, that the caller is not a Continuum
 * process.
 */
struct ctm_info {
	__u32 size;
	__u32 flags;
	__u64 gpid;
	__u32 home;
	__u32 host;
	__u32 state;
	__u32 pid;
	__u32 uid;
	__u32 epoch;
	__u32 hops;
	__u32 ttl;
	__u64 cpu_ns;
	__u64 rss;
	char comm[CTM_COMM_MAX];
	char home_name[CTM_NAME_MAX];
	char host_name[CTM_NAME_MAX];
	__u64 family;
	__u32 end;
	__u32 lease_ms;
	__u32 protect_ms;
	__u32 restarts;
	__u64 saved_ns;
	char problem[CTM_PROBLEM_MAX];
};

/**
 * struct ctm_forward - the home of a process, which need not be the node that issued its GPID
 * @gpid: the process
 * @home: id of its home node
 * @tenure: grows with each change of home; 0 while the issuer is the home
 * @issuer: the issuer's name, NUL-terminated, which is part of the printed GPID; "" at tenure 0
 */
struct ctm_forward {
	__u64 gpid;
	__u32 home;
	__u32 tenure;
	char issuer[CTM_NAME_MAX];
};

/**
 * struct ctm_where - CTM_IOC_WHERE: find the home of a process
 * @size: sizeof(struct ctm_where)
 * @flags: must be 0
 * @forward: in: the GPID, or only its sequence number and the issuer's name; out: the record
 *
 * Any user may call this. It does not use the network, and does not say whether the process exists.
 * A search by name finds only processes that have lost their first home, and fails with ESRCH.
 */
struct ctm_where {
	__u32 size;
	__u32 flags;
	struct ctm_forward forward;
};

#define CTM_MIGRATE_CLUSTER	(1u << 0)
#define CTM_MIGRATE_RESUME	(1u << 1)
#define CTM_MIGRATE_FORCE	(1u << 4)
#define CTM_MIGRATE_STOP_AND_COPY (1u << 5)
#define CTM_MIGRATE_THROTTLE	(1u << 6)
#define CTM_MIGRATE_STRICT	(1u << 7)
#define CTM_MIGRATE_VERIFY	(1u << 8)
#define CTM_MIGRATE_PROGRESS	(1u << 9)
#define CTM_MIGRATE_CANCEL	(1u << 10)
#define CTM_MIGRATE_FETCH	(1u << 11)
#define CTM_MIGRATE_SUSPENDED	(1u << 12)
#define CTM_MIGRATE_RECALL	(1u << 30)
#define CTM_MIGRATE_FLAGS	(CTM_MIGRATE_CLUSTER | CTM_MIGRATE_RESUME | CTM_MIGRATE_FORCE | \
				 CTM_MIGRATE_STOP_AND_COPY | CTM_MIGRATE_THROTTLE | \
				 CTM_MIGRATE_STRICT | CTM_MIGRATE_VERIFY | CTM_MIGRATE_PROGRESS | \
				 CTM_MIGRATE_CANCEL | CTM_MIGRATE_FETCH | CTM_MIGRATE_SUSPENDED | \
				 CTM_MIGRATE_RECALL)
#define CTM_BANDWIDTH_MIN	(256u << 10)

/**
 * struct ctm_progress - the state of a pre-copy migration
 * @round: the current round, from 1; 0 before the first, and without pre-copy
 * @speed: the share of the time in which the process may run, in thousandths
 * @remaining: bytes that this round has yet to send
 * @dirty_rate: bytes per second that the process changed during the previous round
 * @expected_ns: the downtime that a stop at the start of this round would have taken
 */
struct ctm_progress {
	__u32 round;
	__u32 speed;
	__u64 remaining;
	__u64 dirty_rate;
	__u64 expected_ns;
};

/**
 * struct ctm_migrate - CTM_IOC_MIGRATE: migrate a process to another node
 * @size: sizeof(struct ctm_migrate)
 * @flags: CTM_MIGRATE_CLUSTER is for schedulers and needs CAP_SYS_ADMIN. It counts the migration as
 *         initiated by the cluster, which uses one hop of the time to live. CTM_MIGRATE_FORCE
 *         allows an older kernel release, and fewer CPUs for a process with bound threads.
 *         With CTM_MIGRATE_RESUME a suspended process migrates too, and runs if that succeeds.
 *         With CTM_MIGRATE_SUSPENDED it migrates and stays suspended.
 *         With CTM_MIGRATE_FETCH its home takes it even during a drain, and the drain leaves it
 *         there. With CTM_MIGRATE_RECALL its home takes it even if it accepts no processes,
 *         but not during a drain. Both need CAP_SYS_ADMIN (EPERM).
 * @gpid: the process, or 0 for the caller
 * @node: in: name of the destination; "" or "any" for the best peer, "home" for the home node.
 *        out: name of the node where the process now runs.
 * @downtime_ns: out: time from the freeze request until STARTED arrived, on the source's clock
 * @total_ns: out: duration of the whole call
 * @bytes: out: bytes sent over TCP
 * @reason: out: error text
 * @max_downtime_ms: the downtime to aim for, or 0 for the source's setting
 * @rounds: out: rounds of pages that were sent while the process ran
 * @bandwidth: limit in bytes per second, at least CTM_BANDWIDTH_MIN, or 0 for none
 * @progress: out, with CTM_MIGRATE_PROGRESS
 *
 * If the memory would not cross within @max_downtime_ms, it is sent in rounds while the process
 * runs (pre-copy). CTM_MIGRATE_STOP_AND_COPY prevents that. CTM_MIGRATE_THROTTLE slows down a
 * process that changes its memory faster than it can be sent. With CTM_MIGRATE_STRICT, the call
 * fails with ETIMEDOUT rather than exceed the limit. CTM_MIGRATE_VERIFY compares hashes of all
 * anonymous pages on both nodes before the process starts; a difference gives EILSEQ.
 *
 * CTM_MIGRATE_PROGRESS and CTM_MIGRATE_CANCEL do not start a migration. They report on the one in
 * progress, or make it fail with ECANCELED unless it has been committed. Both fail with ENOENT if
 * there is none. Only the user who has started a migration, or CAP_SYS_ADMIN, may cancel it.
 *
 * The owner, or a caller with CAP_SYS_ADMIN, may call this on any node. All members of the process
 * migrate together; see CTM_IOC_TREE. The call blocks until the process runs on the destination or
 * the migration is aborted. A signal interrupts the call, but the migration continues.
 *
 * Any thread of any member can migrate its own process. The call then returns 0 on the
 * destination, where @node is the only output field that is filled in. If the process has other
 * threads or members, only SIGKILL interrupts the call.
 *
 * ETIME means that the cluster initiated the migration and the time to live had expired. The
 * process is destroyed.
 */
struct ctm_migrate {
	__u32 size;
	__u32 flags;
	__u64 gpid;
	char node[CTM_NAME_MAX];
	__u64 downtime_ns;
	__u64 total_ns;
	__u64 bytes;
	char reason[CTM_REASON_MAX];
	__u32 max_downtime_ms;
	__u32 rounds;
	__u64 bandwidth;
	struct ctm_progress progress;
};

#define CTM_PLACE_QUEUE		(1u << 0)
#define CTM_PLACE_REFUSED	8

/**
 * struct ctm_place - CTM_IOC_PLACE: choose the node on which the calling process should start
 * @size: sizeof(struct ctm_place)
 * @flags: 0, or CTM_PLACE_QUEUE to wait until the node has a free CPU
 * @node: in: name of a node, "home", or "" or "any" for the node with the fewest tasks per CPU,
 *        which may be the home node. out: name of the chosen node.
 * @refused: ids of nodes that must not be chosen; 0 in unused entries
 * @id: out: id of the chosen node
 * @at_home: out: 1 if that is the home node, else 0
 *
 * The call does not migrate the process. It counts the process as a task of the chosen node, so
 * that later calls spread out before any load report shows it. The caller then uses
 * CTM_IOC_MIGRATE. If "any" finds no node that accepts processes, the home node is chosen.
 *
 * With CTM_PLACE_QUEUE the call waits, interruptibly, behind the user's earlier calls for the same
 * @node. The process then keeps one CPU from that user's later calls until it ends, or until it
 * starts a process itself. Such a call also waits while no node accepts processes, and brings
 * a process that has left its home back there. For "any", it fails with ECONNREFUSED if @refused
 * leaves no node, and with ETIMEDOUT if the nodes that it leaves stay busy for ten seconds.
 *
 * ESRCH means that the caller is not a Continuum process, EREMOTE that it is not on its home node,
 * and EHOSTUNREACH that there is no such node.
 */
struct ctm_place {
	__u32 size;
	__u32 flags;
	char node[CTM_NAME_MAX];
	__u32 refused[CTM_PLACE_REFUSED];
	__u32 id;
	__u32 at_home;
};

/**
 * struct ctm_wait - CTM_IOC_WAIT: wait for a process to end
 * @size: sizeof(struct ctm_wait)
 * @flags: CTM_WAIT_*
 * @gpid: the process. With CTM_WAIT_CHILD, 0 means any child, and the child's GPID is stored here.
 * @status: out: wait(2) status
 * @end: out: enum ctm_end
 * @cpu_ns: out: CPU time used
 * @host: out: id of the node where it ended
 * @result_len: out: number of valid bytes in @result
 * @result: out: the value that it set with CTM_IOC_RESULT; only for its owner and CAP_SYS_ADMIN
 * @host_name: out: name of the node where it ended
 *
 * Any user may call this, on any node. The call is interruptible. The home node keeps the exit
 * record for one hour, or for a minute once the parent has waited for a child.
 *
 * A process whose host does not answer may still be running, so the call keeps waiting. If the
 * host returns with a new boot id, the process has ended with CTM_END_HOST_LOST. If the host never
 * returns, only CTM_IOC_RECOVER ends the wait. This also applies to children. A caller that cannot
 * wait so long should use CTM_IOC_INFO, which reports CTM_STATE_LIMBO for such a process.
 *
 * With CTM_WAIT_CHILD the call works like waitpid(2) for children made by DIST_FORK. Each child is
 * reported exactly once, to one thread. ECHILD means that no such child is left. While the caller's
 * home node does not answer, the call waits, even with CTM_WAIT_NOHANG. After home_timeout it fails
 * with EHOSTUNREACH. No child is lost then, and the call can be repeated.
 *
 * A process that catches SIGTERM may exit with 0 before its work is done. With CTM_WAIT_UNDISTURBED
 * the call fails with ECANCELED unless the process has ended on this node, its home, and no member
 * has got SIGTERM from outside there.
 */
struct ctm_wait {
	__u32 size;
	__u32 flags;
	__u64 gpid;
	__s32 status;
	__u32 end;
	__u64 cpu_ns;
	__u32 host;
	__u32 result_len;
	__u8 result[CTM_RESULT_MAX];
	char host_name[CTM_NAME_MAX];
};
#define CTM_WAIT_NOHANG		(1u << 0)	/* fail with EAGAIN instead of blocking */
#define CTM_WAIT_CHILD		(1u << 1)
#define CTM_WAIT_UNDISTURBED	(1u << 2)	/* not with CTM_WAIT_CHILD */

/**
 * struct ctm_result - CTM_IOC_RESULT: set the result value of the calling process
 * @size: sizeof(struct ctm_result)
 * @flags: must be 0
 * @len: number of valid bytes in @data, 0 to CTM_RESULT_MAX
 * @pad: must be 0
 * @data: the value
 *
 * The value migrates with the process and goes into its exit record, however the process ends. A
 * later call replaces it. ESRCH means that the caller is not a Continuum process.
 */
struct ctm_result {
	__u32 size;
	__u32 flags;
	__u32 len;
	__u32 pad;
	__u8 data[CTM_RESULT_MAX];
};

#define CTM_FORK_MAX		4096u	/* maximum children in one call */
#define CTM_FORK_NODES_MAX	4096u	/* maximum node names in one call */

/**
 * struct ctm_fork_child - result of CTM_IOC_DIST_FORK for one child
 * @gpid: out: the child's GPID, or 0 if it was not created
 * @node: out: id of the node that was chosen for it
 * @error: out: 0, or a positive errno if it was not created
 */
struct ctm_fork_child {
	__u64 gpid;
	__u32 node;
	__u32 error;
};

/**
 * struct ctm_dist_fork - CTM_IOC_DIST_FORK: fork the caller onto nodes of the cluster
 * @size: sizeof(struct ctm_dist_fork)
 * @flags: must be 0
 * @count: number of children, 1 to CTM_FORK_MAX
 * @nnodes: number of names at @nodes; 0 lets the cluster choose, least loaded nodes first
 * @nodes: user address of @nnodes NUL-terminated names, each a char[CTM_NAME_MAX]. Child i goes to
 *         node i modulo @nnodes.
 * @children: user address of @count struct ctm_fork_child; filled in only in the parent
 * @index: out, in a child: its index, from 0
 * @made: out, in the parent: number of children created
 * @reason: out: error text for the first child that was not created
 *
 * This works like fork(2), but each child is a separate Continuum process with its own GPID, on
 * the chosen node. The caller must be a Continuum process. A child contains only the calling
 * thread. Processes that the caller has made with fork(2) stay with the caller.
 *
 * The call returns 0 in a child. In the parent it returns the number of children created, or an
 * error if there are none. It returns only when every child either exists or is certain never to
 * exist, and @children tells which. Signals other than SIGKILL are deferred until then.
 *
 * A child inherits a copy of the memory (with MADV_DONTFORK and MADV_WIPEONFORK as for fork(2)),
 * and the credentials, working directory, limits, signal handlers and signal mask. It has no
 * pending signals and no timers. It has a new pid, in a new PID namespace; the thread id that the C
 * library stores at the address of set_tid_address(2) is updated. It has its parent's home node and
 * family, and its parent's time to live minus one.
 *
 * The child reopens files that every node has, at the same offset, and then has its own offset.
 * Files that stay on the home node are shared with the parent, including the offset. They are
 * served by the deputy of the family's first process, for as long as that lives. A resource that
 * cannot be shared across nodes, such as shared memory or a pipe or socket between the caller's
 * threads, makes the call fail, and @reason names it.
 *
 * When the first process of a family ends, the others are destroyed, unless it was started with
 * "continuumctl run --linger" and was not killed. When any other parent ends, its children keep
 * running.
 *
 * Errors:
 *
 * - EAGAIN: the family has reached its process limit; see "continuumctl set family_budget". Or
 *   too many of its children have ended and were not waited for, or the user's processes on the
 *   child's node would exceed RLIMIT_NPROC. Or the job is protected, and its home cannot write
 *   its state database.
 * - ETIME: the caller's time to live is too low to have children.
 * - EOPNOTSUPP: the caller holds a resource that children on other nodes cannot inherit.
 * - ESRCH: the caller is not a Continuum process.
 * - EHOSTUNREACH: a node is unknown or does not answer; the family's home, for home_timeout.
 * - EXDEV: the node refuses the child.
 */
struct ctm_dist_fork {
	__u32 size;
	__u32 flags;
	__u32 count;
	__u32 nnodes;
	__u64 nodes;
	__u64 children;
	__u32 index;
	__u32 made;
	char reason[CTM_REASON_MAX];
};

/**
 * struct ctm_signal - CTM_IOC_SIGNAL: send a signal to a process on any node
 * @size: sizeof(struct ctm_signal)
 * @flags: 0, or CTM_SIGNAL_GROUP to signal the leader's whole process group, as job control does
 * @gpid: the process
 * @sig: signal number, 0 to 64; 0 only checks existence and permission
 * @timeout_ms: time to wait for the acknowledgement, up to 60000; 0 means 10000
 * @reason: out: error text
 *
 * The signal is sent to the process's last known location. If no answer comes, it spreads from
 * node to node until it finds the process. It is delivered only once, even if it arrives by
 * several routes or the process migrates meanwhile. The host checks the caller's uids by the rules
 * of kill(2). The call is interruptible.
 *
 * Errors:
 *
 * - ESRCH: the process has ended or never existed; @reason says which.
 * - ETIMEDOUT: no acknowledgement came in time. The signal may still arrive.
 * - EINTR: the caller was interrupted. The signal may still arrive.
 * - EAGAIN: this user has too many signals in flight from this node.
 */
struct ctm_signal {
	__u32 size;
	__u32 flags;
	__u64 gpid;
	__u32 sig;
	__u32 timeout_ms;
	char reason[CTM_REASON_MAX];
};
#define CTM_SIGNAL_GROUP	(1u << 0)

/**
 * struct ctm_target - argument of CTM_IOC_DESTROY, _SUSPEND, _RESUME and _RECOVER
 * @size: sizeof(struct ctm_target)
 * @flags: for ending a process at its checkpoint. SUSPEND with CTM_TARGET_SAVING comes before the
 *         checkpoint. With CTM_TARGET_IF_SAVED, SUSPEND and DESTROY fail with ESTALE if the process
 *         has been resumed or signalled since.
 *         With CTM_TARGET_DETAIN, which needs CAP_SYS_ADMIN, SUSPEND freezes the process apart from
 *         any suspension. That lasts until a RESUME with this flag, or until it leaves the node. A
 *         thread that is in a slow system call stops at the end of the call. Both fail with
 *         EREMOTE if the process is on another node.
 * @gpid: the process
 * @reason: out: error text
 *
 * The caller must be the owner or have CAP_SYS_ADMIN. DESTROY, SUSPEND and RESUME are delivered
 * like signals (see struct ctm_signal) and wait 10 s for the acknowledgement. SUSPEND and RESUME
 * are idempotent.
 *
 * RECOVER forces a process out of limbo. It resumes the copy on the source or, if no source
 * answers, the copy on the destination. If the other copy turns out to be running, it is killed
 * when the nodes reach each other again, so some work may be done twice. If the host is dead and
 * no node has a copy, the process ends with CTM_END_HOST_LOST, or is restarted if it is protected.
 * On success, @reason says which of these happened. The call blocks for up to 25 s per node.
 *
 * Errors of RECOVER:
 *
 * - EINVAL: the process is not in limbo.
 * - ESRCH: no reachable node has the process in limbo.
 * - EBUSY: a handoff is still trying to reach its peer; try again.
 * - ETIMEDOUT: the process did not start in time.
 */
struct ctm_target {
	__u32 size;
	__u32 flags;
	__u64 gpid;
	char reason[CTM_REASON_MAX];
};

#define CTM_TARGET_IF_SAVED	(1u << 1)
#define CTM_TARGET_SAVING	(1u << 2)
#define CTM_TARGET_DETAIN	(1u << 3)
#define CTM_TARGET_FLAGS	(CTM_TARGET_IF_SAVED | CTM_TARGET_SAVING | CTM_TARGET_DETAIN)

/**
 * struct ctm_explain - CTM_IOC_EXPLAIN: report what would prevent or slow down a migration
 * @size: sizeof(struct ctm_explain)
 * @flags: 0, or CTM_EXPLAIN_REBOOT (on the home node, with CAP_SYS_ADMIN): report all "reboot: "
 *         lines, wherever the process runs and without asking its host. Other lines may come too.
 * @gpid: the process
 * @node: destination to check against, or "" for the one that CTM_IOC_MIGRATE would choose
 * @buf: user address that receives the text
 * @buf_len: size of @buf, up to 65536; longer text is truncated
 * @needed: out: size of the complete text
 * @blockers: out: number of "stop:" lines
 * @pad: reserved
 * @rss_bytes: out: estimated number of bytes to send
 *
 * The caller must be the owner or have CAP_SYS_ADMIN. The text has one finding per line. Each line
 * begins with one of these prefixes:
 *
 * - "stop: " for something that prevents the migration
 * - "home: " for a resource that stays on the home node and is accessed remotely
 * - "reboot: " for a resource that does not survive a reboot of the home node
 * - "kept: " for the path of a temporary file that is saved across that reboot (only with
 *   CTM_EXPLAIN_REBOOT)
 * - "directory: " for the path of an open temporary directory, which is lost unless continuumd
 *   saves it (only with CTM_EXPLAIN_REBOOT)
 * - "device: " and MAJOR:MINOR for a file system that it uses at home (only with that flag)
 * - "save: " after a "reboot: " line, if a checkpoint would keep that resource (only with
 *   CTM_EXPLAIN_REBOOT)
 * - "mended: " and the text of a "reboot: " line, if the process runs here and its checkpoint is
 *   known to keep that resource (only with CTM_EXPLAIN_REBOOT)
 * - "offset: " for an open file whose offset other processes may share, as a hexadecimal number
 *   that is the same for all of them (only with CTM_EXPLAIN_REBOOT)
 * - "unsaved: " for something that prevents only a checkpoint (only with CTM_EXPLAIN_REBOOT)
 * - "note: " for other information
 * - "valve: " for the view of the host's load balancer (only without @node)
 * - "peer: NODE: " for the cost of a migration to that node (only without @node)
 *
 * The call makes a trial of the migration, so the destination applies all its checks. The trial
 * freezes the process briefly if it has state that only a restore can check.
 *
 * A finding about a member other than the leader gives its pid on the host and its name, as in
 * "stop: process 4711 (sh): fd 7: ...".
 */
struct ctm_explain {
	__u32 size;
	__u32 flags;
	__u64 gpid;
	char node[CTM_NAME_MAX];
	__u64 buf;
	__u32 buf_len;
	__u32 needed;
	__u32 blockers;
	__u32 pad;
	__u64 rss_bytes;
};

/* This line of the findings means that only "stop: " lines follow. */
#define CTM_EXPLAIN_CUT		"note: further notes are left out\n"
/* A note about a process on a remote host has these words if its home could not save it. */
#define CTM_EXPLAIN_UNSAVED	"no checkpoint can be made: "

#define CTM_EXPLAIN_REBOOT	(1u << 0)

#define CTM_TREE_MAX	1024u		/* maximum members in one call */
#define CTM_TREE_STATES	"RSDTtXZPI?"	/* as in ps(1); '?' is any other state */

/**
 * struct ctm_tree_process - one member of a Continuum process, that is, one thread group
 * @cpu_ns: CPU time that it has used on the current host, in ns
 * @rss: resident memory in bytes; 0 if it has already released its memory
 * @pid: pid in the capsule's PID namespace; getpid(2) returns this on every host
 * @ppid: the parent's pid in that namespace; 0 if the parent is not a member
 * @host_pid: pid in the host's initial PID namespace
 * @threads: number of threads
 * @state: one character of CTM_TREE_STATES
 * @pgid: its process group in that namespace; 0 if the host does not tell
 * @comm: command name, NUL-terminated
 */
struct ctm_tree_process {
	__u64 cpu_ns;
	__u64 rss;
	__u32 pid;
	__u32 ppid;
	__u32 host_pid;
	__u32 threads;
	__u32 state;
	__u32 pgid;
	char comm[CTM_COMM_MAX];
};

/**
 * struct ctm_tree - CTM_IOC_TREE: list the members of a process
 * @size: sizeof(struct ctm_tree)
 * @flags: must be 0
 * @gpid: the process
 * @list: user address of @room struct ctm_tree_process. It receives the leader and its
 *        descendants, including zombies, sorted by pid.
 * @room: number of entries at @list, up to CTM_TREE_MAX
 * @count: out: total number of members, which may exceed @room
 *
 * Any user may call this, on any node. The call waits up to 5 s for the host. The list is not an
 * atomic snapshot. ESRCH is also returned if the process has ended or is in limbo.
 */
struct ctm_tree {
	__u32 size;
	__u32 flags;
	__u64 gpid;
	__u64 list;
	__u32 room;
	__u32 count;
};

/**
 * enum ctm_property - properties for CTM_IOC_SET
 * @CTM_SET_PIN: 1 forbids the cluster to migrate the process on its own; 0 allows it
 * @CTM_SET_TTL: time to live, 1 to CTM_TTL_MAX hops
 * @CTM_SET_LEASE: CPU time allowed without useful work, in ms, counted from now; 0 for no lease
 * @CTM_SET_WAITING: 1 while a relay on the host holds a call of the process for its home node, then
 *                   0. See CTM_STATE_WAITING. Needs CAP_SYS_ADMIN, and does not migrate.
 * @CTM_SET_LOSS: enum ctm_loss, from the host. Needs CAP_SYS_ADMIN.
 */
enum ctm_property {
	CTM_SET_PIN	= 1,
	CTM_SET_TTL	= 2,
	CTM_SET_LEASE	= 3,
	CTM_SET_WAITING	= 4,
	CTM_SET_LOSS	= 5,
};
#define CTM_TTL_MAX	1000000u

/**
 * enum ctm_loss - whether a crash of the home node has lost changes that a process has made there
 * @CTM_LOSS_NONE: not since the last time
 * @CTM_LOSS_UNKNOWN: home is away with unwritten changes. The process does not migrate meanwhile.
 * @CTM_LOSS_LIKELY: sets CTM_ADOPT_LOSS for good
 * @CTM_LOSS_FILE: sets CTM_ADOPT_FILE_LOSS for good
 * @CTM_LOSS_CALL: a call is about to fail. This sets that flag too, but keeps CTM_LOSS_UNKNOWN.
 * @CTM_LOSS_HOST: the host shuts down. The state stays as it is; only for a protected process.
 * @CTM_LOSS_MAPPING: like CTM_LOSS_LIKELY. The leader also gets SIGBUS, and all others SIGKILL.
 *
 * The last five end a protected process, and its home restarts it from its checkpoint.
 */
enum ctm_loss {
	CTM_LOSS_NONE		= 0,
	CTM_LOSS_UNKNOWN	= 1,
	CTM_LOSS_LIKELY		= 2,
	CTM_LOSS_FILE		= 3,
	CTM_LOSS_CALL		= 4,
	CTM_LOSS_HOST		= 5,
	CTM_LOSS_MAPPING	= 6,
};

/**
 * struct ctm_set - CTM_IOC_SET: change a property of a process
 * @size: sizeof(struct ctm_set)
 * @flags: must be 0
 * @gpid: the process
 * @property: enum ctm_property
 * @pad: must be 0
 * @value: the new value
 * @reason: out: error text
 *
 * The owner, or a caller with CAP_SYS_ADMIN, may call this on any node. EINVAL means an unknown
 * property or an invalid value.
 */
struct ctm_set {
	__u32 size;
	__u32 flags;
	__u64 gpid;
	__u32 property;
	__u32 pad;
	__u64 value;
	char reason[CTM_REASON_MAX];
};

/**
 * struct ctm_worked - CTM_IOC_WORKED: declare that the calling process does useful work
 * @size: sizeof(struct ctm_worked)
 * @flags: must be 0
 * @ttl: out: the time to live after the reset
 * @pad: must be 0
 *
 * A process is destroyed if it uses up its time to live or its lease without doing useful work.
 * Writing bytes with write(2) or a related call counts as useful work, and so does storing blocks.
 * A process that does neither can make this call instead. It resets both the time to live and the
 * lease. ESRCH means that the caller is not a Continuum process.
 */
struct ctm_worked {
	__u32 size;
	__u32 flags;
	__u32 ttl;
	__u32 pad;
};

/* ---- blocks ---- */

#define CTM_BLOCK_NAME		32		/* size of a name: BLAKE2s-256 of the content */
#define CTM_BLOCK_MAX		(4u << 20)	/* maximum size of a block; it may be empty */
#define CTM_BLOCKS_MAX		256u		/* maximum blocks in one call */
#define CTM_BLOCK_COPIES	2u		/* default number of copies */
#define CTM_BLOCK_COPIES_MAX	8u		/* maximum number of copies */

/**
 * struct ctm_block - one entry in the list of a block call
 * @name: block name; output for PUT, otherwise input
 * @buf: user address, with any alignment; PUT reads the content from it, GET writes it there
 * @len: for PUT: size of the content. For GET: size of @buf on input, size of the block on output.
 * @error: out: 0 or a positive errno for this block
 * @copies: out, for PUT: number of nodes that hold the block, including this node
 * @flags: in: must be 0; out: 0 or CTM_BLOCK_DEGRADED
 */
struct ctm_block {
	__u8 name[CTM_BLOCK_NAME];
	__u64 buf;
	__u32 len;
	__u32 error;
	__u32 copies;
	__u32 flags;
};
#define CTM_BLOCK_DEGRADED	(1u << 0)	/* PUT: too few nodes for the requested copies */

/**
 * struct ctm_blocks - argument of CTM_IOC_PUT, _GET, _PIN and _DROP
 * @size: sizeof(struct ctm_blocks)
 * @flags: CTM_BLOCKS_*; see the individual calls below
 * @list: user address of @count struct ctm_block
 * @count: number of blocks, 1 to CTM_BLOCKS_MAX
 * @copies: for PUT and PIN: copies to keep, up to CTM_BLOCK_COPIES_MAX; 0 for CTM_BLOCK_COPIES
 * @done: out: number of blocks that succeeded
 * @pad: must be 0
 * @reason: out: error text for the first block that failed
 * @family: 0, or for PUT with CAP_SYS_ADMIN: a protected process on this node. The blocks count as
 *          its own and end with it, but only CAP_SYS_ADMIN gives access to them.
 *
 * A block is immutable, and its name is the unkeyed BLAKE2s-256 hash of its content. Storing the
 * same content twice gives the same block. Every node that stores, serves or receives a block
 * verifies the hash. A block is kept in the memory of @copies nodes until it has no owner left.
 *
 * An owner is a family or a user. A family is a process that was started by "continuumctl run",
 * together with its DIST_FORK descendants. A family loses its blocks a few seconds after it ends.
 * A user keeps blocks until they are dropped. A block has at most 64 owners, and its full size
 * counts against the quota of each.
 *
 * Knowing a block's name gives no access to it. To get, pin or locate a block, the caller must
 * belong to a family that owns it, be a user who has pinned or stored it, or have CAP_SYS_ADMIN.
 * Uids are those of the initial user namespace.
 *
 * PUT stores blocks. Without flags, the caller's family becomes the owner, and the call fails with
 * ESRCH if the caller is not a Continuum process. With CTM_BLOCKS_PIN, the caller's user becomes
 * the owner. The call returns when @copies nodes hold each block, as of its last check of the
 * membership. If there are fewer nodes, it stores the block on all and sets CTM_BLOCK_DEGRADED. A
 * node that is over quota or does not answer is replaced by another. If an intended holder is
 * silent but not yet declared dead, the call waits up to 40 s for that decision. A block that
 * fails is removed again from the reachable nodes. If the content changes during the call, the
 * error is EBADMSG.
 *
 * GET fetches blocks, from this node if possible, and otherwise from the other nodes in placement
 * order. A copy that does not match its name is never returned. It is counted and replaced, and
 * the next node is asked. After an error, the content of the block's buffer is undefined.
 *
 * PIN adds the caller's user as an owner, until DROP.
 *
 * DROP removes the caller's user as an owner. With CTM_BLOCKS_FAMILY it removes the caller's
 * family instead. With CTM_BLOCKS_ALL, which needs CAP_SYS_ADMIN, it removes all owners. A node
 * that is unreachable misses the DROP and brings the block back when it returns. Repeat the DROP
 * in that case.
 *
 * Each call tries all blocks. It returns 0 if all succeed, and otherwise the error of the first
 * that failed. Only a fatal signal interrupts it.
 *
 * Errors:
 *
 * - E2BIG: a block is larger than CTM_BLOCK_MAX.
 * - EMSGSIZE: the buffer for GET is too small; the block's len gives the required size.
 * - EINVAL: @count or @copies is out of range.
 * - ENOENT: no reachable node has the block or, for DROP, the caller does not own it.
 * - EPERM: the caller may not access the block.
 * - ENOSPC: on every candidate node, the node's or the owner's quota is exhausted. See
 *   blocks_node_mib and blocks_owner_mib in "continuumctl get".
 * - EHOSTUNREACH: nodes that may hold the block do not answer.
 * - EUCLEAN: all copies are corrupt.
 */
struct ctm_blocks {
	__u32 size;
	__u32 flags;
	__u64 list;
	__u32 count;
	__u32 copies;
	__u32 done;
	__u32 pad;
	char reason[CTM_REASON_MAX];
	__u64 family;
};
#define CTM_BLOCKS_PIN		(1u << 0)
#define CTM_BLOCKS_FAMILY	(1u << 1)
#define CTM_BLOCKS_ALL		(1u << 2)

/**
 * struct ctm_holder - a node that holds a block
 * @node: node id
 * @pad: 0
 * @name: node name
 */
struct ctm_holder {
	__u32 node;
	__u32 pad;
	char name[CTM_NAME_MAX];
};

/**
 * struct ctm_locate - CTM_IOC_LOCATE: list the nodes that hold a block
 * @size: sizeof(struct ctm_locate)
 * @flags: must be 0
 * @name: block name
 * @holders: user address of @room struct ctm_holder
 * @room: number of entries at @holders, up to 4096
 * @count: out: total number of holders, which may exceed @room
 * @len: out: size of the block
 * @copies: out: number of copies that the cluster should keep
 * @reason: out: error text
 *
 * The call asks all nodes. Permissions, ENOENT and EPERM are as for CTM_IOC_GET.
 */
struct ctm_locate {
	__u32 size;
	__u32 flags;
	__u8 name[CTM_BLOCK_NAME];
	__u64 holders;
	__u32 room;
	__u32 count;
	__u32 len;
	__u32 copies;
	char reason[CTM_REASON_MAX];
};

#define CTM_CHECKPOINT_ABI	128
#define CTM_CHECKPOINT_FILE	(1u << 0)

/**
 * struct ctm_checkpoint_sum - checksums of one record that CTM_CHECKPOINT_FILE has written
 * @length: size of the record, including its header
 * @pages: number of 4096-byte pages that follow the record
 * @sum: XXH64 of the record, with seed 0
 * @pages_sum: XXH64 of the pages, with seed 0; 0 if there are none
 */
struct ctm_checkpoint_sum {
	__u32 length;
	__u32 pages;
	__u64 sum;
	__u64 pages_sum;
};

/**
 * struct ctm_checkpoint - CTM_IOC_CHECKPOINT: dump a process to an image
 * @size: sizeof(struct ctm_checkpoint)
 * @flags: 0 or CTM_CHECKPOINT_FILE
 * @gpid: the process; it must run on this node
 * @bytes: out: size of the image, including the pages
 * @records: out: number of records in the image
 * @pages: out: number of pages in the image
 * @epoch: out: the process's epoch
 * @uid: out: its uid
 * @gid: out: its gid
 * @threads: out: its number of threads
 * @ttl: out: value to which useful work resets its time to live
 * @lease_ms: out: its lease; 0 for none
 * @abi_len: out: number of valid bytes in @abi
 * @fd: with CTM_CHECKPOINT_FILE: a regular file that is open for writing; otherwise 0
 * @abi: out: what a node needs in order to run the image; pass it to CTM_IOC_RESTORE
 * @comm: out: the process's command name
 * @home_name: out: name of its home node
 * @reason: out: error text
 * @terminated: out: 1 if a member has got SIGTERM from outside the process, at most a minute before
 *	the freeze. The image may then be that of a program which is giving up its work.
 * @pad: unused
 *
 * Call this on a newly opened /dev/continuum. The caller needs CAP_SYS_ADMIN, or must own all
 * members of the process and be allowed to read their memory (they must be dumpable).
 *
 * The call freezes the process, dumps it to memory and thaws it. After that, read(2) on the same
 * file returns the image, a sequence of records (see core/image.h), followed by end of file. The
 * call is killable. It blocks for the freeze (up to 10 s, and 20 s more with a terminal) and for
 * the copy.
 *
 * With CTM_CHECKPOINT_FILE, the image is written to @fd instead, starting at its file position.
 * The position does not change, and the file is not synced. read(2) then returns one struct
 * ctm_checkpoint_sum for each record. Write errors are returned without a @reason.
 *
 * The image refers to open files by path and does not include their contents. It does include the
 * contents of private objects such as pipes, eventfds, memfds and unlinked files. If a standard
 * stream (0, 1 or 2) is a pipe, terminal or other object shared with outside processes, the caller
 * of CTM_IOC_RESTORE supplies a replacement.
 *
 * Errors:
 *
 * - EREMOTE: the process runs on another node.
 * - EOPNOTSUPP: the process holds a resource that cannot be dumped.
 * - ENOSPC: images would exceed their memory limit on this node.
 * - EINVAL: the caller is a member of the process.
 * - EXDEV: the kernel has no XXH64, or @fd is a file that a frozen process must not wait for
 *   (FUSE, O_DIRECT, O_APPEND, a pipe, ...). This is checked before anything else is done.
 */
struct ctm_checkpoint {
	__u32 size;
	__u32 flags;
	__u64 gpid;
	__u64 bytes;
	__u64 records;
	__u64 pages;
	__u32 epoch;
	__u32 uid;
	__u32 gid;
	__u32 threads;
	__u32 ttl;
	__u32 lease_ms;
	__u32 abi_len;
	__s32 fd;
	__u8 abi[CTM_CHECKPOINT_ABI];
	char comm[CTM_COMM_MAX];
	char home_name[CTM_NAME_MAX];
	char reason[CTM_REASON_MAX];
	__u32 terminated;
	__u32 pad;
};

#define CTM_INCREMENT_SEND	(1u << 0)
#define CTM_INCREMENT_UNTRACKED	(1u << 1)

/**
 * struct ctm_increment - CTM_IOC_INCREMENT: write what has changed in a process (CAP_SYS_ADMIN)
 * @size: sizeof(struct ctm_increment)
 * @flags: CTM_INCREMENT_*
 * @gpid: the process; it must run on this node
 * @epoch: its epoch
 * @fd: receives records and pages, from offset 0; a regular file unless CTM_INCREMENT_SEND is set
 * @limit: the most bytes of changed pages to write while the process is frozen
 * @room: the most bytes to write in all while it is frozen
 * @rest: out: bytes of changed pages
 * @untracked: out: an estimate of the memory that each image contains in full
 * @pause_ns: out: how long the process was frozen
 * @whole: out: 1 if an image was written
 * @tracked: out: 0 if the pages cannot be tracked, so that each image contains all of them
 * @result: out: as for CTM_IOC_CHECKPOINT, with @whole; its reason is the error text
 *
 * The calls on a newly opened /dev/continuum write one stream, like that of a pre-copy migration
 * (see core/image.h). A call freezes the process and finds the pages that the stream lacks. If they
 * are within @limit, it writes them, and then an image that refers to all earlier pages. Otherwise
 * the next call must have CTM_INCREMENT_SEND, and writes them while the process runs. With
 * CTM_INCREMENT_UNTRACKED in the first call, no pages are tracked.
 *
 * A failed call may have written pages, which count, and an incomplete image, which does not.
 * ENOTRECOVERABLE means that the stream cannot be continued, and EBUSY that another operation on
 * the process is in progress. EFBIG ends the stream too, and means that @room was too small. The
 * other errors are those of CTM_IOC_CHECKPOINT.
 *
 * The image lacks the contents of mapped files, unless they are small and being written.
 */
struct ctm_increment {
	__u32 size;
	__u32 flags;
	__u64 gpid;
	__u32 epoch;
	__s32 fd;
	__u64 limit;
	__u64 room;
	__u64 rest;
	__u64 untracked;
	__u64 pause_ns;
	__u32 whole;
	__u32 tracked;
	struct ctm_checkpoint result;
};

#define CTM_APPEND_SAMPLE	16
#define CTM_APPEND_CREATED	(1u << 0)	/* the process has created the file */
#define CTM_APPEND_READ		(1u << 2)	/* the process may have read the file */
#define CTM_APPEND_WHOLE	(1u << 3)	/* the change concerns all of the file */
#define CTM_APPEND_ACL		(1u << 4)	/* the file has an access control list */
#define CTM_APPEND_SAVED	(1u << 5)	/* the checkpoint of this mark has succeeded */
#define CTM_APPEND_FUSE		(1u << 6)	/* a FUSE server has described the file */
#define CTM_GAP_FULL		(1u << 0)	/* the journal had no room */
#define CTM_GAP_ROOT		(1u << 1)	/* in a chroot, or another mount namespace */
#define CTM_GAP_PATH		(1u << 2)	/* the path is too long, or cannot be searched */
#define CTM_GAP_CALL		(1u << 3)	/* by io_uring, 32-bit code or mprotect(2) */
#define CTM_GAP_RIGHTS		(1u << 4)	/* by a member with rights that the user lacks */
#define CTM_GAP_JOB		(1u << 5)	/* by another job that it has started */
#define CTM_GAP_NAME		(1u << 6)	/* through a removed name, and no other is known */
#define CTM_GAP_INPUT		(1u << 7)	/* it has begun to use others' temporary files */
#define CTM_GAP_PIPE		(1u << 8)	/* it has shared a named pipe with others */
#define CTM_GAP_SOCKET		(1u << 9)	/* it has opened a socket to or for others */
/* These bar no restore. */
#define CTM_GAP_TOLERATED	(CTM_GAP_RIGHTS | CTM_GAP_INPUT | CTM_GAP_PIPE | CTM_GAP_SOCKET)
#define CTM_APPENDS_PIECE	(64u << 10)
#define CTM_APPENDS_MAX		(16u << 20)	/* bytes of one journal; old entries give way */
#define CTM_APPENDS_OPEN	1024		/* the weight of the last entries that can grow */
#define CTM_APPENDS_IDLE_MS	500		/* see CTM_APPENDS_KEEP */
#define CTM_APPENDS_TAIL_MS	5000
#define CTM_APPENDS_AWAIT_MS	200
#define CTM_APPENDS_SHIFT	32		/* see &ctm_appends.serial */
#define CTM_APPEND_PATH_MAX	8192
#define CTM_STAND_IN_MODE	0201	/* a process with a journal cannot read such a file */
#define CTM_XATTR_ABSENT	1
#define CTM_XATTR_PRESENT	2
#define CTM_NEW_OWNER		(1ull << 32)

/**
 * enum ctm_change - the kinds of entries in a journal
 * @CTM_CHANGE_APPEND: a write with O_APPEND, or a mark
 * @CTM_CHANGE_CREATE: The path is about to be created, with the type in the mode.
 * @CTM_CHANGE_LINK: The file is about to get the path as another name. Its present one follows.
 * @CTM_CHANGE_REMOVE: The path is about to be removed. A symbolic link's target follows it.
 * @CTM_CHANGE_RENAME: The path is about to get the name that follows it.
 * @CTM_CHANGE_EXCHANGE: The path and the one that follows it are about to be exchanged.
 * @CTM_CHANGE_ATTRIBUTES: The file's mode or times are about to change. If the length is
 *	ACL_TYPE_ACCESS or ACL_TYPE_DEFAULT, so is that access control list. If the file has one,
 *	its struct posix_acl_xattr_entry follow the path, and then a NUL. If the length is
 *	CTM_XATTR_ABSENT or CTM_XATTR_PRESENT, a user's extended attribute is about to change or to
 *	go with the file. Its name and its old value follow the path, each with a NUL.
 *	If the length has CTM_NEW_OWNER, the file is about to go to the uid in its lower half.
 * @CTM_CHANGE_SIZE: The file's contents are about to change, for the first time since the mark.
 *	The length is its time of birth, or 0.
 * @CTM_CHANGE_DATA: Its old bytes in a range follow the path. If none follow, they were zeros.
 * @CTM_CHANGE_LOST: Its old bytes from the position on could not be saved.
 * @CTM_CHANGE_FOREIGN: Another program has written to a file that has a SIZE entry. It has no path.
 * @CTM_CHANGE_END: The process has ended. It has only the time. Those without a time are notes of
 *	the program that keeps a copy of the journal.
 * @CTM_CHANGE_TIMES: The directory is about to get or lose a name, or the file to get an append,
 *	for the first time since the mark. The entry only keeps its times, and may be missing.
 * @CTM_CHANGE_FAILED: The entries with the same call number are void, because another program has
 *	changed the name first, or the process was killed. It has only that number.
 *
 * An entry precedes its change, so the change may have failed. If an entry has no range, its
 * position is the size of the file.
 */
enum ctm_change {
	CTM_CHANGE_APPEND,
	CTM_CHANGE_CREATE,
	CTM_CHANGE_LINK,
	CTM_CHANGE_REMOVE,
	CTM_CHANGE_RENAME,
	CTM_CHANGE_EXCHANGE,
	CTM_CHANGE_ATTRIBUTES,
	CTM_CHANGE_SIZE,
	CTM_CHANGE_DATA,
	CTM_CHANGE_LOST,
	CTM_CHANGE_FOREIGN,
	CTM_CHANGE_END,
	CTM_CHANGE_TIMES,
	CTM_CHANGE_FAILED,
};

/**
 * struct ctm_append - an entry of a journal: a mark, or a change that a process has made to a file
 * @mark: the number of a checkpoint, or 0. A mark has only @ino, @epoch and @mode besides. One
 *	from a remote host has the struct ctm_output of that moment in @pos and @time_ns.
 * @ino: the file's inode number. For a mark: the node whose disks the entries after it concern.
 * @pos: the offset of the bytes
 * @len: their number. For a removal: the time at which the file was created, or 0 if unknown.
 *	For CTM_CHANGE_TIMES: the time of the entry.
 * @time_ns: the file's mtime before the change
 * @last_len: how many of them the last write had. That write may have failed.
 * @call: instead of that, for a change of a name: a number for its system call, or 0. For
 *	CTM_CHANGE_LOST: a random number if the file may be copied; see CTM_APPENDS_WAITS.
 * @epoch: of the process. An entry with a lower one than a mark belongs before that mark.
 * @path_len: length of @path, at most CTM_APPEND_PATH_MAX
 * @head_len: length of @head
 * @tail_len: length of @tail
 * @flags: CTM_APPEND_*
 * @kind: enum ctm_change
 * @prior_len: length of @prior
 * @fsuid: of the writer. Only that user's rights may take the change back.
 * @dev: tells files with the same @ino apart; 0 on a shared file system
 * @mode: the file's type and permissions; not for an append. For a mark: CTM_GAP_*, for the
 *	changes after it that have no entry.
 * @head: the first bytes of the first write
 * @tail: the last bytes of the last write
 * @prior: the last bytes of the write before that, if there is one
 * @uid: instead of these three, except for an append: the file's owner
 * @gid: its group
 * @nlink: the number of its names
 * @parent_uid: the owner of its directory
 * @parent_mode: the mode of that
 * @seen_dev: the st_dev that the process sees, if a struct ctm_copy applies to the file; else 0
 * @seen_ino: the inode number that it sees
 * @seen_ns: the ctime that it sees, or 0 if that is unknown
 * @seen_size: the size that it sees
 * @path: the file. Except for an append, a NUL follows, and then whatever @kind says. The next
 *	entry begins at a multiple of 8 bytes.
 */
struct ctm_append {
	__u64 mark;
	__u64 ino;
	__u64 pos;
	__u64 len;
	__s64 time_ns;
	union {
		__u64 last_len;
		__u64 call;
	};
	__u32 epoch;
	__u16 path_len;
	__u8 head_len;
	__u8 tail_len;
	__u8 flags;
	__u8 kind;
	__u16 prior_len;
	__u32 fsuid;
	__u32 dev;
	__u32 mode;
	union {
		struct {
			__u8 head[CTM_APPEND_SAMPLE];
			__u8 tail[CTM_APPEND_SAMPLE];
			__u8 prior[CTM_APPEND_SAMPLE];
		};
		struct {
			__u32 uid;
			__u32 gid;
			__u32 nlink;
			__u32 parent_uid;
			__u32 parent_mode;
			__u32 seen_dev;
			__u64 seen_ino;
			__s64 seen_ns;
			__s64 seen_size;
		};
	};
	char path[];
};
#define ctm_append_size(a)	(sizeof(*(a)) + (((a)->path_len + 7u) & ~7u))
/* For CTM_APPENDS_OPEN. Other entries than appends can be large. */
#define ctm_append_weight(a)	((a)->kind == CTM_CHANGE_APPEND ? 1u : 16u)

static inline int ctm_append_changes_name(const struct ctm_append *a)
{
	return a->kind >= CTM_CHANGE_CREATE && a->kind <= CTM_CHANGE_EXCHANGE;
}

static inline int ctm_append_has_xattr(const struct ctm_append *a)
{
	return a->kind == CTM_CHANGE_ATTRIBUTES &&
	       (a->len == CTM_XATTR_ABSENT || a->len == CTM_XATTR_PRESENT);
}

/**
 * enum ctm_appends_op - what CTM_IOC_APPENDS does
 * @CTM_APPENDS_READ: Read all journals that have the mark, from there on. Without a mark, read the
 *	whole journal of the GPID. It fails with ENOENT if there is none.
 * @CTM_APPENDS_REWIND: Drop the entries behind the mark, and its gaps. With a GPID, also put the
 *	mark into its journal, which is created if necessary. With an offset of 1, changes then wait
 *	as after CTM_APPENDS_KEEP.
 * @CTM_APPENDS_COPY: Fail with EBUSY if another process that has not ended was restored from a
 *	checkpoint of the GPID in the mark. With a GPID, also note that this one is such a copy.
 * @CTM_APPENDS_SHARED: Fail with EBUSY if the journal of another process that has not ended has
 *	the file whose inode number is in the mark. The offset is the length of its path. Later
 *	appends do not extend those entries. With the real uid 0, it needs no capability.
 * @CTM_APPENDS_KEEP: The caller has the GPID's journal on disk, up to the serial in the mark. From
 *	now on, a change to a file on this node waits until the caller has its entry too. A further
 *	append to a file does not wait, unless the journal has been idle for CTM_APPENDS_IDLE_MS, or
 *	the copy is older than CTM_APPENDS_TAIL_MS. A mark of 0 ends this. So does a wait of 10 s,
 *	or of home_timeout if the caller is root. It ignores the node.
 * @CTM_APPENDS_AWAIT: Wait until this node's journal of the GPID needs CTM_APPENDS_KEEP, for at
 *	most CTM_APPENDS_AWAIT_MS.
 * @CTM_APPENDS_LOAD: Add the whole entries in the buffer to this node's journal of the GPID. The
 *	mark is their length, and the offset that of earlier calls. The first call fails with EEXIST
 *	if there is such a journal. It needs CAP_SYS_ADMIN, and the node may be down.
 * @CTM_APPENDS_CONFIRM: The checkpoint that has added the GPID's newest mark has succeeded. Only
 *	such marks make the entries behind earlier ones dispensable.
 * @CTM_APPENDS_WAITS: Fail with ESTALE unless the change whose CTM_CHANGE_LOST entry has the call
 *	number in the mark still waits for CTM_APPENDS_KEEP. So long, the file is unchanged.
 *
 * The first two skip the journals of processes that have not ended, except for that of the GPID.
 * @CTM_APPENDS_REPLACE: Like CTM_APPENDS_REWIND, for a process that has been started since such a
 *	call with another mark, which is in the offset. The given mark takes the place of that one,
 *	so the entries behind it stay. It fails with ENOENT if the GPID's journal lacks that one.
 */
enum ctm_appends_op {
	CTM_APPENDS_READ	= 1,
	CTM_APPENDS_REWIND	= 2,
	CTM_APPENDS_COPY	= 3,
	CTM_APPENDS_SHARED	= 4,
	CTM_APPENDS_KEEP	= 5,
	CTM_APPENDS_AWAIT	= 6,
	CTM_APPENDS_LOAD	= 7,
	CTM_APPENDS_CONFIRM	= 8,
	CTM_APPENDS_WAITS	= 9,
	CTM_APPENDS_REPLACE	= 10,
};

/**
 * struct ctm_appends - CTM_IOC_APPENDS: how processes have changed files since their checkpoints
 * @size: sizeof(struct ctm_appends)
 * @flags: must be 0
 * @op: enum ctm_appends_op
 * @node: the node to ask, or 0 for this one
 * @gpid: a process, or 0
 * @mark: from the MARK record of a checkpoint, or 0
 * @offset: number of bytes that earlier calls have read
 * @buf: address of CTM_APPENDS_PIECE bytes, which receive whole struct ctm_append entries
 * @serial: out: A number that grows with each change. The bits from CTM_APPENDS_SHIFT on change if
 *	an entry goes, or a mark gets a gap.
 * @uid: the owner of the journals; any but the caller's needs CAP_SYS_ADMIN
 * @len: out: number of bytes in @buf; 0 at the end
 *
 * From its first checkpoint on, the home of a process keeps a journal of its changes to files.
 * The journal is in memory, and outlives the process. A user's older journals give way to newer
 * ones. The call is killable, and waits up to 2 s for another node.
 */
struct ctm_appends {
	__u32 size;
	__u32 flags;
	__u32 op;
	__u32 node;
	__u64 gpid;
	__u64 mark;
	__u64 offset;
	__u64 buf;
	__u64 serial;
	__u32 uid;
	__u32 len;
};

#define CTM_RESTORE_SHARED_MAX	32

/**
 * struct ctm_restore - CTM_IOC_RESTORE: restore a process from an image
 * @size: sizeof(struct ctm_restore)
 * @flags: CTM_RESTORE_*
 * @gpid: in, with CTM_RESTORE_BEGIN: GPID in the image; out: GPID of the restored process
 * @stream: the caller's descriptors for standard streams 0, 1 and 2 that the image lacks; -1 for
 *          none
 * @ttl: time to live; 0 for the default
 * @lease_ms: lease; 0 for none
 * @abi_len: with CTM_RESTORE_BEGIN: as returned by CTM_IOC_CHECKPOINT
 * @abi: with CTM_RESTORE_BEGIN: as returned by CTM_IOC_CHECKPOINT
 * @reason: out: error text
 * @protect_ms: as in struct ctm_adopt; a restart and a parked process keep their own interval
 * @nshared: number of entries in @shared
 * @shared: further descriptors of the caller. The image refers to them as streams 3 and up.
 *
 * A restore takes three steps on a newly opened /dev/continuum:
 *
 * 1. Call with CTM_RESTORE_BEGIN. This checks that the process may be restored on this node and
 *    returns its GPID. The old GPID is kept if it belongs to this node and is not in use.
 * 2. Write the image with write(2). Each record needs one write of its own. The page data after a
 *    PAGES record may be split in any way. An invalid record invalidates the whole image.
 * 3. Call again, as the same user, without CTM_RESTORE_BEGIN. This restores and starts the
 *    process. This node becomes its home node, and the file becomes its deputy file (see
 *    CTM_IOC_DEPUTY). The call is killable. It blocks until the process runs, which can take 60 s
 *    if no restorer is ready.
 *
 * With CTM_RESTORE_DATA_LAST, bulk data needs no room in the kernel. Step 2 leaves out the page
 * data, and the kernel discards the contents in FILEDATA records. Another thread writes both, in
 * the order of the image, during step 3. Those writes fail with EPIPE once step 3 has failed. The
 * restore fails if the data stalls for 20 s, or stays below 256 KiB/s.
 *
 * With CTM_RESTORE_AS_NEW in both calls, the process gets a new GPID, and it does not matter
 * whether the original is still alive.
 *
 * CTM_RESTORE_RESTART in the first call needs CAP_SYS_ADMIN. It restarts a protected process whose
 * host is lost (CTM_DUTY_RESTART), and closes the files that home has held for it. The process
 * keeps its restrictions and its deputy.
 *
 * Any user may restore an image that has only that user's ids, no capabilities, and no limit or
 * priority that the user could not set. With CAP_SYS_ADMIN, the caller may restore any image that
 * the node accepts (see allow_root).
 *
 * Errors:
 *
 * - EEXIST: the original process is alive, or its directory in protect_dir was not removed within
 *   15 s; see @reason.
 * - EHOSTUNREACH: a node that would know whether it is alive does not answer.
 * - EBADMSG: the image is invalid or incomplete.
 * - EPERM: the image claims something that this user may not have.
 * - EXDEV: the CPU, kernel or image version does not fit, or this node accepts no processes.
 * - ENOSPC: there is no room for the image.
 *
 * A failure during the restore, such as a missing or replaced file, returns its own errno. After
 * any error no new process exists, and the record of the original is unchanged.
 */
struct ctm_restore {
	__u32 size;
	__u32 flags;
	__u64 gpid;
	__s32 stream[3];
	__u32 ttl;
	__u32 lease_ms;
	__u32 abi_len;
	__u8 abi[CTM_CHECKPOINT_ABI];
	char reason[CTM_REASON_MAX];
	__u32 protect_ms;
	__u32 nshared;
	__s32 shared[CTM_RESTORE_SHARED_MAX];
};
#define CTM_RESTORE_BEGIN	(1u << 0)
#define CTM_RESTORE_AS_NEW	(1u << 1)
#define CTM_RESTORE_FOREGROUND	(1u << 2)	/* as CTM_DEPUTY_FOREGROUND */
#define CTM_RESTORE_FORCE	(1u << 6)	/* with BEGIN: as CTM_MIGRATE_FORCE */
#define CTM_RESTORE_RESTART	(1u << 9)	/* with BEGIN */
#define CTM_RESTORE_SUSPENDED	(1u << 10)	/* with BEGIN: it waits for CTM_IOC_RESUME */
#define CTM_RESTORE_DATA_LAST	(1u << 11)	/* with BEGIN */

#define CTM_UNLIMITED		(~0ull)

/**
 * struct ctm_limits - the limits of a cgroup; each may be CTM_UNLIMITED
 * @memory_max: memory.max, in bytes
 * @memory_high: memory.high, in bytes
 * @swap_max: memory.swap.max, in bytes
 * @cpu_max: cpu.max, in thousandths of a CPU
 * @cpus: number of CPUs in the cpuset
 * @pids_max: pids.max
 */
struct ctm_limits {
	__u64 memory_max;
	__u64 memory_high;
	__u64 swap_max;
	__u64 cpu_max;
	__u64 cpus;
	__u64 pids_max;
};
#define CTM_LIMITS_NONE		((struct ctm_limits){ CTM_UNLIMITED, CTM_UNLIMITED, CTM_UNLIMITED, \
						      CTM_UNLIMITED, CTM_UNLIMITED, CTM_UNLIMITED })

#define CTM_LIMIT_LEVELS	4

/**
 * struct ctm_limit_level - a cgroup above the caller that has limits, or is delegated to a user
 * @cgroup: its id; 0 marks the end of the list
 * @limits: its own limits. The last level also has those of all cgroups below it.
 */
struct ctm_limit_level {
	__u64 cgroup;
	struct ctm_limits limits;
};

/**
 * struct ctm_confinement - the caller's restrictions that travel with a process
 * @level: the limits, topmost first, as continuumd last measured them on the home node
 * @cgroup: id of the caller's cgroup
 * @boot: boot id of the home node; cgroup ids mean nothing to a later boot
 * @loginuid: the audit login uid, or -1
 * @flags: CTM_CONFINEMENT_MEASURED: @level has been filled in. CTM_CONFINEMENT_EARLIER_BOOT, in
 *         a ticket: @boot is not the present one. CTM_CONFINEMENT_BY_ROOT: the caller was root.
 * @uid: the first user other than root to whom the process has belonged, or 0. Unlike the uid of
 *       the process, it does not change when a set-user-ID program changes the leader's.
 * @gid: the group that it had then
 * @task_limit: the caller's hard RLIMIT_NPROC, or 0 if unknown. The process can lower its own.
 * @pad: zero
 */
struct ctm_confinement {
	struct ctm_limit_level level[CTM_LIMIT_LEVELS];
	__u64 cgroup;
	__u64 boot;
	__u32 loginuid;
	__u32 flags;
	__u32 uid;
	__u32 gid;
	__u32 task_limit;
	__u32 pad;
};
#define CTM_CONFINEMENT_MEASURED	(1u << 0)
#define CTM_CONFINEMENT_EARLIER_BOOT	(1u << 1)
#define CTM_CONFINEMENT_BY_ROOT		(1u << 2)

/**
 * struct ctm_origin - CTM_IOC_ORIGIN: record the calling thread's restrictions for continuumd
 * @size: sizeof(struct ctm_origin)
 * @flags: 0, or CTM_ORIGIN_READ to read the record of @ticket (CAP_SYS_ADMIN). The record has
 *         CTM_ORIGIN_FOREGROUND if the thread belongs to a job whose caller waits for it.
 * @ticket: out, or in with CTM_ORIGIN_READ: a random number that names the record
 * @confinement: out: the thread's cgroup and login uid
 * @cap_bset: out: its capability bounding set
 * @rlimit_max: out: its hard resource limits, by RLIMIT_*
 * @uid: out: its effective uid
 * @securebits: out: its securebits
 * @nice: out: its nice value
 * @oom_score_adj: out: its OOM score adjustment
 * @node: out: id of this node
 * @pad: must be 0
 * @reason: out: error text
 *
 * continuumd starts a process for a client only with a ticket. The ticket is valid until the file
 * is closed. The file must be newly opened, and serves no other purpose afterwards.
 *
 * EACCES means that the caller has a restriction that a process cannot take over: no_new_privs, or
 * a namespace, root directory, security label or seccomp filter that continuumd does not have.
 * CTM_IOC_RESTORE makes the same check. ENETDOWN means that continuumd is not running, and ENOENT
 * that @ticket is not valid.
 *
 * The namespaces of a capsule are no restriction. For a member of a Continuum process, the ticket
 * has the cgroup of that process's own caller. A process on another node first returns to its home
 * node. EREMOTE means that it cannot.
 */
struct ctm_origin {
	__u32 size;
	__u32 flags;
	__u64 ticket;
	struct ctm_confinement confinement;
	__u64 cap_bset;
	__u64 rlimit_max[16];
	__u32 uid;
	__u32 securebits;
	__s32 nice;
	__s32 oom_score_adj;
	__u32 node;
	__u32 pad;
	char reason[CTM_REASON_MAX];
};
#define CTM_ORIGIN_READ		(1u << 0)
#define CTM_ORIGIN_FOREGROUND	(1u << 1)

/* ---- for continuumd, keepers and restorers (CAP_SYS_ADMIN in the initial user namespace) ---- */

/**
 * struct ctm_pids - CTM_IOC_PIDS: reserve a range of pids for a new process (keeper)
 * @size: sizeof(struct ctm_pids)
 * @flags: must be 0
 *
 * The keeper's next child gets a pid that no live process of this home node has. CTM_IOC_ADOPT on
 * the same file gives the range to the process. EUSERS means that no pids are left.
 */
struct ctm_pids {
	__u32 size;
	__u32 flags;
};

/**
 * struct ctm_adopt - CTM_IOC_ADOPT: register a capsule as a new Continuum process (keeper)
 * @size: sizeof(struct ctm_adopt)
 * @flags: CTM_ADOPT_*, see below
 * @pid: the leader, in the keeper's PID namespace; a child of the caller, waiting before its exec
 * @cgroup_fd: open directory of the capsule's cgroup (v2). The leader is in it; the keeper is not.
 * @ttl: time to live: cluster-initiated migrations allowed without useful work; 0 for the default
 *       of 32
 * @lease_ms: CPU time that the whole capsule may use without useful work; 0 for no limit
 * @gpid: out: GPID of the new process
 * @confinement: the restrictions of the task that asked for the process
 * @uid: the owner; the child may still be changing its IDs
 * @protect_ms: interval between checkpoints, at least CTM_PROTECT_MIN_MS; 0 for no protection
 * @stream: the caller's descriptors for the leader's standard input, output and error, or -1. A
 *          checkpoint knows these files under any descriptor.
 * @pad: 0
 * @ticket: that of the task that asked for the process, or 0. If the task belongs to another
 *          process of the same user or of root, stat(2) reports the same numbers in both.
 *
 * Flags:
 *
 * - CTM_ADOPT_TTY: the leader has a pty that this keeper owns.
 * - CTM_ADOPT_CPU_OF(N): it uses only the CPU features of x86-64-vN, for N from 2 to 4.
 * - CTM_ADOPT_PLAIN_XSAVE: set by the module if the process starts on a CPU without XSAVEC.
 * - CTM_ADOPT_PIN: the cluster never migrates the process on its own.
 * - CTM_ADOPT_LINGER: its DIST_FORK descendants keep running after it has ended.
 * - CTM_ADOPT_HOMEFS: on a remote host it sees the home node's files; see struct ctm_homefs.
 * - CTM_ADOPT_LOSS: its home may have lost its changes. If it exits, its status is that of SIGBUS.
 * - CTM_ADOPT_FILE_LOSS: an open file has lost data or a lock, or a signal is lost. The process may
 *   not have noticed, so the exit status 0 becomes that of SIGBUS.
 * - CTM_ADOPT_SAVED: it has a checkpoint, so its appends are recorded; see struct ctm_appends.
 * - CTM_ADOPT_USED_DISK, CTM_ADOPT_USED_LOOPBACK, CTM_ADOPT_FOREGROUND, CTM_ADOPT_FORKED: set by
 *   the module; see CTM_TIE_*. The caller may set the first one in advance.
 * - CTM_ADOPT_REHOMED: only from CTM_IOC_LAND: its home is not the node that issued its GPID.
 *
 * The file becomes the keeper's file; see "Keeper and deputy files" below. Closing it ends the
 * process, with CTM_END_DESTROYED unless the keeper has already reported CTM_EV_EXITED.
 */
struct ctm_adopt {
	__u32 size;
	__u32 flags;
	__s32 pid;
	__s32 cgroup_fd;
	__u32 ttl;
	__u32 lease_ms;
	__u64 gpid;
	struct ctm_confinement confinement;
	__u32 uid;
	__u32 protect_ms;
	__s32 stream[3];
	__u32 pad;
	__u64 ticket;
};
#define CTM_PROTECT_MIN_MS	1000u
#define CTM_ADOPT_TTY		(1u << 0)
#define CTM_ADOPT_PIN		(1u << 1)
#define CTM_ADOPT_LINGER	(1u << 2)
#define CTM_ADOPT_HOMEFS	(1u << 4)
#define CTM_ADOPT_USED_LOOPBACK	(1u << 6)
#define CTM_ADOPT_SAVED		(1u << 7)
#define CTM_ADOPT_USED_DISK	(1u << 8)
#define CTM_ADOPT_FOREGROUND	(1u << 9)
#define CTM_ADOPT_FORKED	(1u << 10)
#define CTM_ADOPT_LOSS		(1u << 11)
#define CTM_ADOPT_CPU		(3u << 12)
#define CTM_ADOPT_CPU_OF(level)	((level) ? ((level) - 1u) << 12 : 0)
#define CTM_ADOPT_CPU_LEVEL(flags) ((flags) & CTM_ADOPT_CPU ? ((flags) >> 12 & 3) + 1 : 0)
#define CTM_ADOPT_PLAIN_XSAVE	(1u << 14)
#define CTM_ADOPT_REHOMED	(1u << 15)
#define CTM_ADOPT_FILE_LOSS	(1u << 19)
#define CTM_ADOPT_FLAGS		(CTM_ADOPT_CPU | CTM_ADOPT_PLAIN_XSAVE | CTM_ADOPT_LOSS | \
				 CTM_ADOPT_FILE_LOSS | \
				 CTM_ADOPT_USED_DISK | CTM_ADOPT_FOREGROUND | CTM_ADOPT_FORKED | \
				 CTM_ADOPT_TTY | CTM_ADOPT_PIN | CTM_ADOPT_LINGER | \
				 CTM_ADOPT_SAVED | CTM_ADOPT_HOMEFS | CTM_ADOPT_USED_LOOPBACK)

/**
 * struct ctm_uts_names - the names that uname(2) reports to a process
 * @host: the host name, NUL-terminated
 * @domain: the NIS domain name, NUL-terminated
 */
struct ctm_uts_names {
	char host[68];
	char domain[68];
};

#define CTM_LAND_CWD_MAX	256

/**
 * struct ctm_land - CTM_IOC_LAND: wait for an incoming process (standby keeper)
 * @size: sizeof(struct ctm_land)
 * @flags: in: must be 0; out: the process's CTM_ADOPT_* flags, and CTM_LAND_PRIVILEGED if a member
 *         has privileges or other credentials than the leader
 * @cgroup_fd: open directory of this keeper's empty capsule cgroup
 * @pid: out: pid with which to create the leader, using set_tid of clone3(2)
 * @threads: out: number of threads per process that the hole has room for
 * @uid: out: real uid
 * @mono_off_ns: out: CLOCK_MONOTONIC offset to write to timens_offsets
 * @boot_off_ns: out: CLOCK_BOOTTIME offset to write to timens_offsets
 * @gpid: out: the process
 * @hole: out: start of the address range that the restorer may use
 * @hole_len: out: size of that range
 * @fork: in: normally 0. out: a nonzero batch id if the process is a DIST_FORK child and more
 *        children will come to this node. When the child has ended and the capsule is empty, the
 *        keeper may pass this id on a new file to wait for another child of the batch.
 * @confinement: out: the restrictions that the keeper must apply
 * @rss: out: estimated size of the process's memory, in bytes
 * @at_home: out: 1 if this node is the process's home and has not rebooted since, else 0
 * @remote: out: 1 if this node is not the process's home, else 0
 * @names: out: with @remote, the names for a UTS namespace that the keeper must create
 * @cwd: out: the likely working directory of the leader, NUL-terminated. It is empty if the path is
 *       unknown or too long. The keeper may enter it before the process is frozen.
 *
 * The call blocks, interruptibly, until this node has accepted a handoff and received its BEGIN.
 * The process is usually still running on the source at that time.
 *
 * The file then becomes the restore file. The keeper creates the leader in the cgroup. The leader
 * reads the image from the same open file with CTM_IOC_RECORD and read(2), restores itself, and
 * blocks in the last wait (see CTM_SEEK_WAIT). If the image has several processes, the leader
 * clones the others, and each reads its own part.
 *
 * ECANCELED means that the keeper was dismissed, or that the batch @fork has no more children.
 */
struct ctm_land {
	__u32 size;
	__u32 flags;
	__s32 cgroup_fd;
	__s32 pid;
	__u32 threads;
	__u32 uid;
	__s64 mono_off_ns;
	__s64 boot_off_ns;
	__u64 gpid;
	__u64 hole;
	__u64 hole_len;
	__u64 fork;
	struct ctm_confinement confinement;
	__u64 rss;
	__u32 at_home;
	__u32 remote;
	struct ctm_uts_names names;
	char cwd[CTM_LAND_CWD_MAX];
};

#define CTM_LAND_PRIVILEGED	(1u << 20)
/* In @flags too: the END record sets the clocks back, so no member may arm a timer before it. */
#define CTM_LAND_CHECKPOINT	(1u << 21)

/**
 * struct ctm_land_cgroup - CTM_IOC_LAND_CGROUP: restore into another cgroup (standby keeper)
 * @size: sizeof(struct ctm_land_cgroup)
 * @flags: must be 0
 * @cgroup_fd: open directory of an empty cgroup, which replaces that of CTM_IOC_LAND
 * @pad: must be 0
 * @confinement: replaces the process's restrictions
 *
 * The call must come before the first CTM_IOC_RECORD, or it fails with EINVAL.
 */
struct ctm_land_cgroup {
	__u32 size;
	__u32 flags;
	__s32 cgroup_fd;
	__u32 pad;
	struct ctm_confinement confinement;
};

/**
 * struct ctm_pointers - CTM_IOC_POINTERS: try out the last step of a restore (continuumd)
 * @size: sizeof(struct ctm_pointers)
 * @flags: must be 0
 * @rseq: address of an rseq area; 0 if and only if the caller has registered none
 * @robust_list: address of the head of a robust futex list
 *
 * The module replaces these pointers of the calling thread, as the last wait does. No system call
 * could do that there. The caller then checks that the kernel uses the new ones.
 */
struct ctm_pointers {
	__u32 size;
	__u32 flags;
	__u64 rseq;
	__u64 robust_list;
};

/**
 * struct ctm_dismiss - CTM_IOC_DISMISS: dismiss a standby keeper (continuumd)
 * @size: sizeof(struct ctm_dismiss)
 * @flags: must be 0
 * @pid: the keeper's pid in the caller's PID namespace
 * @pad: must be 0
 *
 * The keeper's CTM_IOC_LAND fails with ECANCELED. Killing the keeper instead could break a
 * migration that has just been accepted.
 *
 * EBUSY means that the keeper is already restoring a process. ESRCH means that it is not waiting
 * in CTM_IOC_LAND, or not yet.
 */
struct ctm_dismiss {
	__u32 size;
	__u32 flags;
	__s32 pid;
	__u32 pad;
};

/**
 * struct ctm_record - CTM_IOC_RECORD: read the next records of the image (restorer)
 * @size: sizeof(struct ctm_record)
 * @flags: must be 0
 * @buf: user address that receives the records (struct ctm_rec, see core/image.h)
 * @buf_len: size of @buf, at least CTM_REC_ROOM
 * @len: out: bytes written; each record takes ctm_rec_room() bytes
 *
 * The call blocks until one record is available, and also returns further records that have
 * already arrived. CTM_REC_PAGES, CTM_REC_NEXT and CTM_REC_END always end a batch.
 *
 * After CTM_REC_PAGES, the restorer must read(2) exactly count * 4096 bytes from this file,
 * directly to their final address. Until it has, this call fails with EINVAL. After CTM_REC_NEXT,
 * the next process makes the calls. After CTM_REC_END, the call fails with ENODATA.
 *
 * ECONNABORTED means that the source has aborted; the restorer must exit.
 */
struct ctm_record {
	__u32 size;
	__u32 flags;
	__u64 buf;
	__u32 buf_len;
	__u32 len;
};

/**
 * struct ctm_land_file - CTM_IOC_LAND_FILE: open a file that stays on the home node (restorer)
 * @size: sizeof(struct ctm_land_file)
 * @flags: 0, CTM_LAND_FILE_DIRECTORY or CTM_LAND_FILE_NUMBER
 * @handle: the handle from the image's FILE record. With CTM_LAND_FILE_DIRECTORY, on the home node:
 *          the inode number of a directory that the file server has put into the table.
 * @fd: out: a new descriptor without O_CLOEXEC. On the home node it refers to the original open
 *      file, and on other nodes to a remote file.
 * @oflags: O_* flags from the FILE record
 * @mode: S_IFMT bits from the FILE record; 0 or omitted if unknown
 * @pad: must be 0
 * @pos: the position from a FILE record of the kind CTM_FILE_PATH; otherwise 0 or omitted
 *
 * If @mode is given, the call does not wait for the home node's reply. The last wait does, and
 * the restore fails there if the home node has no such file.
 *
 * CTM_LAND_FILE_NUMBER opens nothing. It gives the new pipe, socket pair or memfd @fd its former
 * inode number @handle, or a random one unless that is from 2^31 to 2^32 - 1. Other files stay as
 * they are.
 */
struct ctm_land_file {
	__u32 size;
	__u32 flags;
	__u64 handle;
	__s32 fd;
	__u32 oflags;
	__u32 mode;
	__u32 pad;
	__u64 pos;
};
#define CTM_LAND_FILE_DIRECTORY	(1u << 0)
#define CTM_LAND_FILE_NUMBER	(1u << 1)

/**
 * struct ctm_land_fail - CTM_IOC_LAND_FAIL: report that the restore has failed (restorer, keeper)
 * @size: sizeof(struct ctm_land_fail)
 * @flags: must be 0
 * @error: positive errno
 * @pad: must be 0
 * @reason: error text, such as "restore fd 3 (/x/y): No such file or directory"
 *
 * This aborts the handoff with the given reason, and the source thaws its copy.
 */
struct ctm_land_fail {
	__u32 size;
	__u32 flags;
	__u32 error;
	__u32 pad;
	char reason[CTM_REASON_MAX];
};

/**
 * struct ctm_usage - resource usage of one thread, or of a group of threads
 * @who: a tid in the capsule, CTM_USAGE_GONE, CTM_USAGE_CHILDREN or CTM_USAGE_ZOMBIE
 * @dumped_core: 1 for a zombie whose wait(2) status has the core dump flag, otherwise 0
 * @runtime: run time by the scheduler's clock, as the CPU-time clocks report it, in ns
 * @user: user time as sampled by the tick, in ns
 * @system: system time as sampled by the tick, in ns
 * @told_user: user time last reported by times(2) or getrusage(2), in ns; it must not decrease
 * @told_system: the same for system time
 * @switches: ru_nvcsw
 * @preempted: ru_nivcsw
 * @minor_faults: ru_minflt
 * @major_faults: ru_majflt
 * @blocks_in: ru_inblock
 * @blocks_out: ru_oublock
 * @maxrss_kib: for a group: ru_maxrss
 * @started: for a thread: when it started, in ns of its CLOCK_BOOTTIME, or 0 if that is unknown
 */
struct ctm_usage {
	__u32 who;
	__u32 dumped_core;
	__u64 runtime, user, system;
	__u64 told_user, told_system;
	__u64 switches, preempted, minor_faults, major_faults, blocks_in, blocks_out;
	union {
		__u64 maxrss_kib;
		__u64 started;
	};
};
#define CTM_USAGE_GONE		0u	/* exited threads; told_* cover the whole process */
#define CTM_USAGE_CHILDREN	1u	/* reaped children and their descendants */
#define CTM_USAGE_ZOMBIE	(1u << 31)	/* + twice a child's pid + one of the above */
#define CTM_USAGE_MAX		(1ull << 63)	/* bound for each value and for total CPU time */

/**
 * struct ctm_land_usage - CTM_IOC_LAND_USAGE: restore the caller's resource usage (restorer)
 * @size: sizeof(struct ctm_land_usage)
 * @flags: must be 0
 * @first: user address of the first struct ctm_usage
 * @count: number of entries, at least 1
 * @step: distance between entries in bytes; at least sizeof(struct ctm_usage), and a multiple of 8
 *
 * The values replace what the process has used on this node so far. The main thread must make the
 * call, before any CPU-time timer is armed. The call waits until every listed thread is asleep.
 */
struct ctm_land_usage {
	__u32 size;
	__u32 flags;
	__u64 first;
	__u32 count;
	__u32 step;
};

/**
 * struct ctm_land_timer - CTM_IOC_LAND_TIMER: complete a POSIX timer of the caller (restorer)
 * @size: sizeof(struct ctm_land_timer)
 * @flags: must be 0
 * @id: the timer
 * @last: what timer_getoverrun(2) returns
 * @due: 0, or the next expiry of a periodic timer whose signal is pending, in ns of its clock.
 *       For a relative timer on CLOCK_REALTIME that clock is CLOCK_MONOTONIC
 * @overrun: with @due: the expiries before it, minus one
 * @next: if not 0, the call only makes this the id of the caller's next timer
 *
 * EAGAIN means that the timer is firing, or with @due that it has not fired yet.
 */
struct ctm_land_timer {
	__u32 size;
	__u32 flags;
	__s32 id;
	__s32 last;
	__u64 due;
	__s32 overrun;
	__u32 next;
};

/**
 * struct ctm_land_name - CTM_IOC_LAND_NAME: register a new FIFO or socket file (restorer)
 * @size: sizeof(struct ctm_land_name)
 * @flags: must be 0
 * @fd: the file, opened with O_PATH; it may be closed after the call
 * @pad: must be 0
 *
 * If the restore is aborted, the module unlinks the file, with the credentials that the caller has
 * now. It does not unlink files on a file system that other nodes may share.
 *
 * The call fails with EBADF, or with EINVAL for any other kind of file. It unlinks the file at
 * once if it fails with ECONNABORTED (the restore is over), EMFILE (more names than an image can
 * have files) or ENOMEM.
 */
struct ctm_land_name {
	__u32 size;
	__u32 flags;
	__s32 fd;
	__u32 pad;
};

/**
 * struct ctm_take_lock - CTM_IOC_TAKE_LOCK: take over a file lock that is never released meanwhile
 * @size: sizeof(struct ctm_take_lock)
 * @flags: must be 0
 * @fd: the caller's descriptor of the locked file
 * @from_fd: the open file through which the lock was set. This needs CAP_SYS_ADMIN. A restorer
 *           passes -1, and takes the lock from the guard of its process; see CTM_HOME_GUARD.
 * @kind: what the lock becomes: 0 for F_SETLK, 1 for F_OFD_SETLK, 2 for flock(2)
 * @write: 1 if the lock is exclusive, 0 if it is shared
 * @start: its first byte
 * @len: its length in bytes; 0 for everything from @start
 *
 * ENOENT means that the holder has no such lock, and EEXIST that it overlaps one of the new owner.
 * EOPNOTSUPP means that a file server manages the lock.
 */
struct ctm_take_lock {
	__u32 size;
	__u32 flags;
	__s32 fd;
	__s32 from_fd;
	__u32 kind;
	__u32 write;
	__u64 start;
	__u64 len;
};

/**
 * struct ctm_land_socket - CTM_IOC_LAND_SOCKET: complete one end of a unix socket pair (restorer)
 * @size: sizeof(struct ctm_land_socket)
 * @flags: CTM_LAND_SOCKET_AWAITS_ROOM if a send has found the end full, or one of those below
 * @fd: the end
 * @peer_pid: the PID for SO_PEERCRED, or 0 for none
 * @sender_pid: the PID for the credentials of the queued messages, or 0 to leave them alone
 * @of_peer: 1 if @name is that of the other end, otherwise 0
 * @name_len: length of @name, or 0 for no name
 * @name: what getsockname(2) is to report, without a final NUL
 *
 * Like the name of an accepted socket, the name is not bound, so nobody can connect to it. An end
 * that has a name keeps it. A PID that is not of the caller's user counts as one that is missing.
 *
 * With CTM_LAND_SOCKET_ROOM, @fd is a TCP socket and the other fields are ignored. Its send buffer
 * gets room for as much as the kernel lets the two ends of any connection hold. That of a unix
 * socket grows by a quarter.
 *
 * With CTM_LAND_SOCKET_PEER, @fd is a bound UDP socket, and @name has a socket address of its
 * family. The socket gets that peer, although connect(2) has found no route to it.
 *
 * With CTM_LAND_SOCKET_ERROR, @name has an errno as a __u32, which becomes the SO_ERROR of @fd.
 *
 * The call fails with EBADF, ENOMEM, ESRCH (no such sender) or EINVAL.
 */
struct ctm_land_socket {
	__u32 size;
	__u32 flags;
	__s32 fd;
	__s32 peer_pid;
	__s32 sender_pid;
	__u32 of_peer;
	__u32 name_len;
	char name[108];
};
#define CTM_LAND_SOCKET_ROOM		(1u << 0)
#define CTM_LAND_SOCKET_AWAITS_ROOM	(1u << 1)
#define CTM_LAND_SOCKET_PEER		(1u << 2)
#define CTM_LAND_SOCKET_ERROR		(1u << 3)

/**
 * struct ctm_land_events - CTM_IOC_LAND_EVENTS: queue unread events of an inotify (restorer)
 * @size: sizeof(struct ctm_land_events)
 * @flags: must be 0
 * @fd: the inotify instance
 * @len: the size of the events in bytes
 * @events: their address. Each is a struct inotify_event with its name, as read(2) returns it. A
 *	name may have any padding.
 *
 * The watches need not exist any more. As usual, events beyond fs.inotify.max_queued_events become
 * one IN_Q_OVERFLOW.
 *
 * The call fails with EBADF, EINVAL, EFAULT, ENOMEM, EINTR or EOPNOTSUPP (an unknown kernel).
 */
struct ctm_land_events {
	__u32 size;
	__u32 flags;
	__s32 fd;
	__u32 len;
	__u64 events;
};

/**
 * struct ctm_land_epoll - CTM_IOC_LAND_EPOLL: disarm an entry of an epoll (restorer)
 * @size: sizeof(struct ctm_land_epoll)
 * @flags: must be 0
 * @epoll: the epoll
 * @file: any descriptor of the watched file
 * @fd: the number under which the entry was added
 * @pad: must be 0
 *
 * The entry loses EPOLLERR and EPOLLHUP, which epoll_ctl(2) always adds. An EPOLLONESHOT entry
 * without other events is then like one that has fired.
 *
 * The call fails with EBADF, EINVAL, ENOENT (no such entry) or EOPNOTSUPP (an unknown kernel).
 */
struct ctm_land_epoll {
	__u32 size;
	__u32 flags;
	__s32 epoll;
	__s32 file;
	__s32 fd;
	__u32 pad;
};

/*
 * The sixth argument of the restorer's System V calls. Without it, a call on an object whose
 * contents are with a migrated process waits until that process is at home again.
 */
#define CTM_IPC_RESTORER	0x43544d2d49504331ull

/*
 * The seccomp bypass page: mmap(2) of a restore file; needs CAP_SYS_ADMIN
 *
 * A thread that reads from this mapping continues at the address in its ax register. Its seccomp
 * filters are then bypassed until it installs another filter, or until the last wait returns to
 * the program. A new thread does not inherit the bypass. After COMMIT, and for tasks outside the
 * capsule, an access raises SIGBUS.
 */

/*
 * The last wait: lseek(fd, (off_t)&struct ctm_last_wait, CTM_SEEK_WAIT)
 *
 * Every restored thread ends in this call, with all signals blocked and its extended register
 * state already loaded. The restore is PREPARED when CTM_REC_END has been read and all threads of
 * all processes are in the call.
 *
 * The restore fails with EPERM if the caller has a capability that the image does not name, is
 * dumpable, has an unblocked signal, a robust list or a clear_child_tid address, or has an rseq
 * area outside the hole.
 *
 * At COMMIT, the module sets each thread's registers and signal mask from the structure, and the
 * call returns into the program with the recorded ax. Before the first thread of a process leaves,
 * the module unmaps the hole, closes the descriptor, and makes the process dumpable if the image
 * says so. Processes that were stopped leave first and stop again; then the others leave. On an
 * abort, the call returns -ECONNABORTED and the thread must exit.
 *
 * Before it returns into the program, the call may return a signal number to a main thread. It
 * does so once for each process-wide signal in the COMMIT. The thread must queue the signal
 * with rt_sigqueueinfo(2), using the siginfo that is CTM_SEEK_SIGINFO bytes below its stack
 * pointer, and then repeat the call.
 *
 * If the freeze interrupted a system call, orig_ax holds the call's number and ax holds the
 * kernel's restart code; otherwise orig_ax is -1. The destination's kernel then applies its usual
 * rules: it either restarts the call, or runs a signal handler and returns EINTR.
 */
#define CTM_SEEK_WAIT		4	/* SEEK_HOLE, the highest whence that lseek(2) accepts */
#define CTM_SEEK_SIGINFO	256

/* General registers, in the order of struct user_regs_struct. */
struct ctm_regs {
	__u64 r15, r14, r13, r12, bp, bx, r11, r10, r9, r8, ax, cx, dx, si, di;
	__u64 orig_ax, ip, cs, flags, sp, ss, fs_base, gs_base, ds, es, fs, gs;
};

/**
 * enum ctm_restart - how to restart an interrupted system call with its remaining time
 * @CTM_RESTART_NONE: use the registers as they are
 * @CTM_RESTART_NANOSLEEP: relative nanosleep or clock_nanosleep; rewrite the request
 * @CTM_RESTART_POLL: poll; set dx to the remaining milliseconds
 * @CTM_RESTART_FUTEX: futex wait with a relative timeout; rewrite the timeout
 * @CTM_RESTART_CALL: another call with a relative timeout; rewrite the timeout
 * @CTM_RESTART_PARTIAL: a transfer that was cut short; go on with the rest. The deadline is that
 *	of its socket, or 0. Or the sleep of a stopped thread; rewrite its timeout when it goes on.
 */
enum ctm_restart {
	CTM_RESTART_NONE	= 0,
	CTM_RESTART_NANOSLEEP	= 1,
	CTM_RESTART_POLL	= 2,
	CTM_RESTART_FUTEX	= 3,
	CTM_RESTART_CALL	= 4,
	CTM_RESTART_PARTIAL	= 5,
};

/**
 * struct ctm_land_thread - the thread state that the last wait installs
 * @regs: general registers; the segment registers and reserved flags are validated
 * @sigmask: blocked signals
 * @restart: enum ctm_restart
 * @restart_clock: clockid of @deadline_ns
 * @deadline_ns: absolute end of the timeout, in the process's time namespace
 * @waitmask: with CTM_LAND_WAITMASK: the temporary signal mask of the interrupted call
 *            (sigsuspend, pselect, ...); @sigmask applies again when that call returns
 * @flags: CTM_LAND_WAITMASK, and CTM_LAND_EXECED if the thread has called execve(2)
 * @done: with CTM_RESTART_PARTIAL: bytes that the call has transferred; otherwise 0
 */
struct ctm_land_thread {
	struct ctm_regs regs;
	__u64 sigmask;
	__u32 restart;
	__u32 restart_clock;
	__s64 deadline_ns;
	__u64 waitmask;
	__u32 flags;
	__u32 done;
};
#define CTM_LAND_WAITMASK	(1u << 0)
#define CTM_LAND_EXECED		(1u << 1)

/**
 * struct ctm_last_wait - the argument of the last wait
 * @thread: registers and signal mask
 * @rseq: address of the program's rseq area, or 0.  The caller has registered an area in the hole
 *        with the same length and signature; this one replaces it
 * @robust_list: as for set_robust_list(2), or 0
 * @clear_child_tid: as for set_tid_address(2), or 0
 *
 * The kernel follows these pointers on its own, and rseq makes it jump.  So the restorer does not
 * register them.  The kernel installs them when the thread returns into the program.
 */
struct ctm_last_wait {
	struct ctm_land_thread thread;
	__u64 rseq;
	__u64 robust_list;
	__u64 clear_child_tid;
};

/*
 * Keeper and deputy files
 *
 * After CTM_IOC_ADOPT, or after the COMMIT of a migration, the keeper polls its file:
 *   POLLIN   read(2) returns terminal input for the pty master (with CTM_ADOPT_TTY)
 *   POLLOUT  write(2) accepts terminal output that was read from the master
 *   POLLPRI  CTM_IOC_EVENT returns the next event
 *   POLLHUP  the process has migrated away or was destroyed; the keeper must exit
 * The keeper reports the leader's state changes with CTM_IOC_TELL.
 *
 * After CTM_IOC_DEPUTY, the deputy polls its file in the same way:
 *   POLLIN   read(2) returns the process's terminal output
 *   POLLOUT  write(2) accepts terminal input for the process
 *   POLLPRI  CTM_IOC_EVENT returns the next event
 *   POLLHUP  the process has ended and all output has been read; read(2) returns 0
 */

/**
 * enum ctm_event_type - events sent with CTM_IOC_TELL and received with CTM_IOC_EVENT
 * @CTM_EV_EXITED: keeper to deputy: the leader has exited; value is the wait(2) status
 * @CTM_EV_STOPPED: keeper to deputy: the leader has stopped; value is the stop signal
 * @CTM_EV_CONTINUED: keeper to deputy: the leader has continued. A value other than 0 is a note
 *                    (tools/common/notes.h) instead.
 * @CTM_EV_WINSIZE: deputy to keeper: new window size; value is rows << 16 | cols. The upper
 *                  32 bits are for the tools.
 * @CTM_EV_TTY_SAVE: module to keeper: the capsule is frozen for a handoff; drain the pty, then
 *                   send CTM_EV_TTY_STATE
 * @CTM_EV_TTY_STATE: keeper to module: data is a struct ctm_tty_state
 * @CTM_EV_TTY_KEEP: module to keeper: the handoff was aborted; put the drained data back.
 *                   If value is 1, the keeper then sends this event back.
 * @CTM_EV_LANDED: module to keeper: COMMIT has arrived, and the process now runs here
 * @CTM_EV_WORKER: module to deputy: start one more thread that calls CTM_IOC_SERVE
 * @CTM_EV_MOVED: module to deputy: the process has migrated; value is the new host's node id
 * @CTM_EV_PAUSE: detached deputy to module: the system is stopping the deputy. The remote files of
 *                the process wait for the next deputy, instead of failing. The next one is outside
 *                the caller's cgroup, so this fails with EPERM without CTM_EV_TRUSTED.
 * @CTM_EV_TRUSTED: deputy to module, while it has CAP_SYS_ADMIN: its user cannot control this
 *                  process, which may therefore send CTM_EV_PAUSE
 */
enum ctm_event_type {
	CTM_EV_EXITED		= 1,
	CTM_EV_STOPPED		= 2,
	CTM_EV_CONTINUED	= 3,
	CTM_EV_WINSIZE		= 4,
	CTM_EV_TTY_SAVE		= 5,
	CTM_EV_TTY_STATE	= 6,
	CTM_EV_TTY_KEEP		= 7,
	CTM_EV_LANDED		= 8,
	CTM_EV_WORKER		= 9,
	CTM_EV_MOVED		= 10,
	CTM_EV_PAUSE		= 11,
	CTM_EV_TRUSTED		= 12,
};

/**
 * struct ctm_event - argument of CTM_IOC_EVENT (receive) and CTM_IOC_TELL (send)
 * @size: sizeof(struct ctm_event)
 * @flags: must be 0
 * @type: enum ctm_event_type
 * @pad: must be 0
 * @value: depends on @type
 * @cpu_ns: with CTM_EV_EXITED: CPU time of the whole capsule on this host
 * @data: with CTM_EV_TTY_STATE: user address of the state
 * @data_len: size of the state, up to 64 KiB
 * @pad2: reserved
 *
 * CTM_IOC_EVENT fails with EAGAIN if no event is pending.
 */
struct ctm_event {
	__u32 size;
	__u32 flags;
	__u32 type;
	__u32 pad;
	__u64 value;
	__u64 cpu_ns;
	__u64 data;
	__u32 data_len;
	__u32 pad2;
};

/**
 * enum ctm_tty_flow - why a pty takes no output
 * @CTM_TTY_FLOWS: it does
 * @CTM_TTY_STOPPED: the user has typed the STOP character
 * @CTM_TTY_SUSPENDED: a program has called tcflow(TCOOFF)
 * @CTM_TTY_BACKLOG: the keeper has done so, until the deputy has caught up
 */
enum ctm_tty_flow {
	CTM_TTY_FLOWS		= 0,
	CTM_TTY_STOPPED		= 1,
	CTM_TTY_SUSPENDED	= 2,
	CTM_TTY_BACKLOG		= 3,
};

/**
 * struct ctm_tty_state - the state of a pty, as the keeper saves and restores it
 * @termios: the kernel's struct termios2 (44 bytes), as returned by TCGETS2
 * @flow: enum ctm_tty_flow; 0 in a pty that is not the keeper's
 * @rows: window height
 * @cols: window width
 * @fg_pgrp: foreground process group, in the capsule's PID namespace
 * @in_len: size of @in
 * @marked: 0, or in canonical mode the number of bytes that have passed the line discipline. @in
 *          then begins with CTM_TTY_ENDS bytes that have a bit for each of those, low bit first.
 *          It is set if the byte ends a line. A NUL that ends a line is an end of file.
 * @in: input that the program has not read yet
 *
 * This is the payload of the image record CTM_REC_TTY.
 */
struct ctm_tty_state {
	__u8 termios[60];
	__u32 flow;
	__u16 rows;
	__u16 cols;
	__s32 fg_pgrp;
	__u32 in_len;
	__u32 marked;
	__u8 in[];
};
#define CTM_TTY_ENDS	512u

/**
 * struct ctm_deputy - CTM_IOC_DEPUTY: become the deputy of a process on its home node
 * @size: sizeof(struct ctm_deputy)
 * @flags: 0, or CTM_DEPUTY_FOREGROUND: the process gets SIGKILL when the file is closed
 * @gpid: the process; this node must be its home, and it must not have a deputy yet
 *
 * The caller must be the owner or have CAP_SYS_ADMIN. If the file is closed before the process
 * ends, the process's remote files return EIO, and it gets SIGHUP if it has a terminal.
 * If the files were paused (CTM_EV_PAUSE, CTM_NODE_A_PAUSE), they wait for a new deputy instead.
 */
struct ctm_deputy {
	__u32 size;
	__u32 flags;
	__u64 gpid;
};
#define CTM_DEPUTY_FOREGROUND	(1u << 0)

/**
 * struct ctm_protection - the state of a protected process, which is restarted if its host is lost
 * @id: a random number that tells its checkpoints from those of an earlier holder of its GPID
 * @saved_ns: CLOCK_REALTIME of its last checkpoint, or 0
 * @serial: the number of that checkpoint, or 0
 * @restarted_ns: CLOCK_REALTIME at which its host was last found to be lost, and from the end of
 *	the restart on that of this end; or 0
 * @interval_ms: time between checkpoints; 0 if the process is not protected
 * @uid: the user who has started it
 * @restarts: the number of hosts that it has lost in quick succession
 * @flags: CTM_PROTECTION_*
 * @block: with CTM_PROTECTION_IN_BLOCKS, the name of the block that lists its checkpoints
 * @problem: why the last attempt to make or to restore a checkpoint has failed; or ""
 */
struct ctm_protection {
	__u64 id;
	__u64 saved_ns;
	__u64 serial;
	__u64 restarted_ns;
	__u32 interval_ms;
	__u32 uid;
	__u32 restarts;
	__u32 flags;
	__u8 block[CTM_BLOCK_NAME];
	char problem[CTM_PROBLEM_MAX];
};
#define CTM_PROTECTION_IN_DIR		(1u << 0)	/* it has a directory in protect_dir */
#define CTM_PROTECTION_IN_BLOCKS	(1u << 1)
#define CTM_PROTECTION_PLACES		(CTM_PROTECTION_IN_DIR | CTM_PROTECTION_IN_BLOCKS)
#define CTM_PROTECTION_FORKED		(1u << 2)	/* it has used CTM_IOC_DIST_FORK */
#define CTM_PROTECTION_KILLED		(1u << 3)	/* a SIGKILL for it has passed its home */
#define CTM_PROTECTION_MISSED		(1u << 4)	/* a checkpoint follows a missed file */
#define CTM_PROTECTION_REPEATS		(1u << 5)	/* see CTM_PROTECT_REPEATS */

/**
 * struct ctm_entry - what a node must remember of one process across a reboot
 * @gpid: the process
 * @family: the first process of its family
 * @parent: its parent by DIST_FORK, or 0
 * @host_boot: boot id of @host; 0 if the process was at home
 * @cpu_ns: CPU time, once it has ended
 * @take_nr: number of its last request for the exit record of a child
 * @offered: the child in the answer to that request
 * @age_s: seconds since it ended
 * @state: CTM_ENTRY_*
 * @flags: CTM_ADOPT_*
 * @host: the node on which it runs or ended
 * @leaving_to: the node to which home has allowed it to migrate, or 0
 * @epoch: as in struct ctm_info
 * @hops: as in struct ctm_info
 * @uid: its real uid
 * @gid: its real gid
 * @status: as in struct ctm_wait
 * @end: enum ctm_end, or 0 while it lives
 * @result_len: as in struct ctm_wait
 * @pid_first: the first pid of its range; see struct ctm_pids
 * @pid_count: the size of that range
 * @pid_floor: the lowest pid that it may use when the range is full
 * @result: as in struct ctm_wait
 * @comm: command name
 * @host_name: as in struct ctm_wait
 * @confinement: the restrictions of the task that started it
 * @protection: all zeros unless it is protected
 */
struct ctm_entry {
	__u64 gpid;
	__u64 family;
	__u64 parent;
	__u64 host_boot;
	__u64 cpu_ns;
	__u64 take_nr;
	__u64 offered;
	__u64 age_s;
	__u32 state;
	__u32 flags;
	__u32 host;
	__u32 leaving_to;
	__u32 epoch;
	__u32 hops;
	__u32 uid;
	__u32 gid;
	__u32 status;
	__u32 end;
	__u32 result_len;
	__u32 pid_first;
	__u32 pid_count;
	__u32 pid_floor;
	__u8 result[CTM_RESULT_MAX];
	char comm[CTM_COMM_MAX];
	char host_name[CTM_NAME_MAX];
	struct ctm_confinement confinement;
	struct ctm_protection protection;
};
#define CTM_ENTRY_FORGOTTEN	(1u << 0)	/* delete the entry */
#define CTM_ENTRY_TAKEN		(1u << 1)	/* its parent has waited for it */
#define CTM_ENTRY_RESTORED	(1u << 2)	/* it was restored from a checkpoint */
#define CTM_ENTRY_FOUND		(1u << 3)	/* home had no entry, and a host reported it */
#define CTM_ENTRY_UNSURE	(1u << 4)	/* it may have migrated without being recorded */
#define CTM_ENTRY_PARKED	(1u << 5)	/* it waits in a checkpoint on this node's disk */
#define CTM_ENTRY_HELD		(1u << 6)	/* an exit that this node holds for another home */
#define CTM_ENTRY_PAUSED	(1u << 7)	/* it needs a deputy, after CTM_EV_PAUSE */
#define CTM_ENTRY_SUPERSEDES	(1u << 8)	/* a lost host may still have an earlier copy */
#define CTM_ENTRY_SERVES	(1u << 9)	/* see CTM_HOME_SERVES */
#define CTM_ENTRY_UNSYNCED	(1u << 10)	/* it has just closed an inherited output file */
#define CTM_ENTRY_STOPPED	(1u << 11)	/* it was ended after a checkpoint */
#define CTM_ENTRY_LATE		(1u << 12)	/* others went on with shared files without it */

/*
 * If continuumd cannot save a consent in time, the module creates this file, with the process's
 * sequence number, or its whole GPID if another node issued that. continuumd then loads that entry
 * with CTM_ENTRY_UNSURE.
 */
#define CTM_UNSURE_FILE		"/var/lib/continuum/unrecorded-"

/**
 * enum ctm_arbiter_op - operations of CTM_IOC_ARBITER; all but the first need CAP_SYS_ADMIN
 * @CTM_ARBITER_GET: only report the state, as all operations do
 * @CTM_ARBITER_SET: set @timeout_ms and @problem. From now on, and until the node goes down,
 *                   protected processes run here only while the node has a permit.
 * @CTM_ARBITER_RENEW: give the node a permit that ends @timeout_ms after @asked_ns, with @revision
 * @CTM_ARBITER_VOID: end the permit. If there was one, kill the protected processes of other homes
 *                    without an exit record, and set @incident.
 * @CTM_ARBITER_FENCES: the @count nodes at @fences were fenced at some time after @asked_ns.
 *                      With @asked_ns 0, the module only counts them.
 */
enum ctm_arbiter_op {
	CTM_ARBITER_GET		= 0,
	CTM_ARBITER_SET		= 1,
	CTM_ARBITER_RENEW	= 2,
	CTM_ARBITER_VOID	= 3,
	CTM_ARBITER_FENCES	= 4,
};

/**
 * struct ctm_fence - a node that the arbiter has fenced
 * @node: its id
 * @by: the node that has written the fence
 * @boot: the boot id of @node at its last renewal
 * @revision: the arbiter's number for the fence
 */
struct ctm_fence {
	__u32 node;
	__u32 by;
	__u64 boot;
	__u64 revision;
};

#define CTM_FENCES_MAX		4096u

/**
 * struct ctm_arbiter - CTM_IOC_ARBITER: this node's permit to run protected processes
 * @size: sizeof(struct ctm_arbiter)
 * @flags: must be 0
 * @op: enum ctm_arbiter_op
 * @count: in and out: the number of fenced nodes
 * @fences: user address of an array of struct ctm_fence
 * @asked_ns: CLOCK_BOOTTIME before the request to the arbiter
 * @revision: in and out: the arbiter's number for the last renewal, or 0
 * @boot: out: this node's boot id
 * @node: out: this node's id
 * @timeout_ms: in and out: the length of a permit; 0 if the node has no arbiter
 * @left_ms: out: the rest of the permit
 * @held: out: the number of processes that are held, including suspended ones
 * @problem: in and out: what is wrong with the arbiter, or ""
 * @incident: in and out: when and why this node last gave up its protected processes, or ""
 */
struct ctm_arbiter {
	__u32 size;
	__u32 flags;
	__u32 op;
	__u32 count;
	__u64 fences;
	__u64 asked_ns;
	__u64 revision;
	__u64 boot;
	__u32 node;
	__u32 timeout_ms;
	__u32 left_ms;
	__u32 held;
	char problem[CTM_REASON_MAX];
	char incident[CTM_REASON_MAX];
};

/**
 * enum ctm_home_op - operations of CTM_IOC_HOME
 * @CTM_HOME_LOAD: register the saved entry at @entries, before the node comes up. EEXIST means
 *                 that the module has it already.
 * @CTM_HOME_ATTACH: make this file the one that saves entries, and mark all entries as changed.
 *                   The node must be up. The module starts to look for the loaded processes. The
 *                   file polls as POLLIN while a change is urgent, and as POLLPRI while a
 *                   CTM_IOC_CALL waits. The call may be repeated.
 * @CTM_HOME_READ: take up to @count changed entries. If there are fewer, @serial covers all
 *                 changes so far.
 * @CTM_HOME_SAVED: report that the changes up to @serial are on disk, or why not (@error)
 * @CTM_HOME_PARK: kill the suspended process @gpid without an exit record. It stays listed until
 *                 CTM_IOC_RESTORE, with CAP_SYS_ADMIN, brings it back with its own restrictions.
 *                 A @count of 1 has the effect of CTM_TARGET_IF_SAVED. With 0, a process whose
 *                 checkpoint lacks a signal gets CTM_ADOPT_FILE_LOSS.
 * @CTM_HOME_GIVE_UP: end the parked process @gpid with CTM_END_HOST_LOST
 * @CTM_HOME_GUARD: note that the process with the pid @count holds the file locks of the parked
 *                  process @gpid. Its restorer may take them with CTM_IOC_TAKE_LOCK.
 * @CTM_HOME_SAVING: set the enum ctm_saving of @gpid to @count. It lasts until the caller exits or
 *                   the process leaves this node.
 * @CTM_HOME_STALLED: the restore of the parked process @gpid has failed, and will be repeated.
 *                    @entries has the cause, in CTM_PROBLEM_MAX bytes. CTM_IOC_RECOVER can give
 *                    the process up from now on.
 * @CTM_HOME_VANISHED: replace the list of temporary files that a boot has removed with the @count
 *                     struct ctm_vanished at @entries. A family that fails to find one of them, and
 *                     does not replace it, ends as CTM_END_INCOMPLETE instead of with status 0.
 * @CTM_HOME_SERVES: with @count 1, note that @gpid has a listening or bound socket; 0 clears that.
 *                   While such a process is being saved or is parked, socket(2) and bind(2) wait in
 *                   the other detached processes of this home. After CTM_HOME_STALLED, only those
 *                   of its user wait, and only if they are older than the boot.
 * @CTM_HOME_RESET: reset the TCP connections that this node holds for processes on other nodes.
 *                  A reboot would end them without a word to their peers. The node may be down.
 * @CTM_HOME_DESCRIBE: get the entry of @gpid. With @gpid 0, get up to @count entries whose home is
 *                     the node @serial, or with @serial 0 is any other node.
 * @CTM_HOME_EXAMINE: set @count to the CTM_TIE_* bits of @gpid, and @serial to 1 if it writes to
 *                    its log from this node
 * @CTM_HOME_TURN: the same, and if @count is then 0, make the process turn to the home in the
 *                 struct ctm_forward at @entries. On input, @count may have CTM_TIES_SOFT, which
 *                 are then ignored. The process must be a guest, or have its exit on this node.
 * @CTM_HOME_ADOPT: like CTM_HOME_LOAD while the node is up. CTM_HOME_FORWARD must follow.
 * @CTM_HOME_FORWARD: store the struct ctm_forward of @gpid at @entries, unless it is outdated
 * @CTM_HOME_SEEK: succeed if the struct ctm_fence at @entries stands, and if the node @serial is
 *                 fenced too, or is neither the home of @gpid nor has a copy of epoch @count or
 *                 later. EBUSY means that it has one.
 * @CTM_HOME_FITS: fail with EXDEV if this node's kernel or CPUs cannot restore a process with the
 *                 CTM_ADOPT_* flags @count that has run on the known node @serial
 */
enum ctm_home_op {
	CTM_HOME_LOAD		= 1,
	CTM_HOME_ATTACH		= 2,
	CTM_HOME_READ		= 3,
	CTM_HOME_SAVED		= 4,
	CTM_HOME_PARK		= 5,
	CTM_HOME_GIVE_UP	= 6,
	CTM_HOME_GUARD		= 7,
	CTM_HOME_SAVING		= 8,
	CTM_HOME_STALLED	= 9,
	CTM_HOME_VANISHED	= 10,
	CTM_HOME_SERVES		= 11,
	CTM_HOME_RESET		= 12,
	CTM_HOME_DESCRIBE	= 20,
	CTM_HOME_EXAMINE	= 21,
	CTM_HOME_TURN		= 22,
	CTM_HOME_ADOPT		= 23,
	CTM_HOME_FORWARD	= 24,
	CTM_HOME_SEEK		= 25,
	CTM_HOME_FITS		= 26,
};

#define CTM_VANISHED_MAX	4096
#define CTM_VANISHED_PATH	128
#define CTM_VANISHED_PUBLIC	(1u << 0)	/* the families of other users can miss it too */
#define CTM_VANISHED_LISTED	(1u << 1)	/* it had data, which a listing misses */

/**
 * struct ctm_vanished - a file or directory in /tmp or on a public tmpfs that a boot has removed
 * @newest: CTM_GPID_SEQ() of the last family that this node has started before that boot
 * @uid: its owner
 * @flags: CTM_VANISHED_*
 * @shown: the length of @path up to the end of its top entry, which every user may see
 * @path: absolute, without symbolic links, and NUL-terminated
 */
struct ctm_vanished {
	__u32 newest;
	__u32 uid;
	__u32 flags;
	__u32 shown;
	char path[CTM_VANISHED_PATH];
};

/**
 * enum ctm_saving - which requests wait while continuumd saves a process to disk
 * @CTM_SAVING_NONE: none
 * @CTM_SAVING_BEGUN: SUSPEND, except root's with CTM_TARGET_SAVING or CTM_TARGET_IF_SAVED
 * @CTM_SAVING_FINAL: also RESUME and all signals but SIGKILL, because no other checkpoint follows.
 *	The checkpoint leaves out unread events of inotify, and sets CTM_ADOPT_FILE_LOSS for that.
 *
 * A request that still waits when its time is up fails with ETIMEDOUT.
 */
enum ctm_saving {
	CTM_SAVING_NONE		= 0,
	CTM_SAVING_BEGUN	= 1,
	CTM_SAVING_FINAL	= 2,
};

/* What keeps a process from getting another home. */
#define CTM_TIE_TERMINAL	(1u << 0)
#define CTM_TIE_CALLER		(1u << 1)	/* it ends with the command that started it */
#define CTM_TIE_FAMILY		(1u << 2)	/* it has called DIST_FORK, or is a child */
#define CTM_TIE_FILES		(1u << 3)	/* it has remote files besides its log */
#define CTM_TIE_DISK		(1u << 4)	/* it has used files that only its home has */
#define CTM_TIE_MOVING		(1u << 5)	/* it is migrating, or is not on this node */
#define CTM_TIE_LOOPBACK	(1u << 6)	/* it has used a service that only its home has */
#define CTM_TIES_SOFT		(CTM_TIE_DISK | CTM_TIE_LOOPBACK)	/* it may need them again */

/**
 * struct ctm_home - CTM_IOC_HOME: keep the home node's record on disk (continuumd)
 * @size: sizeof(struct ctm_home)
 * @flags: must be 0
 * @op: enum ctm_home_op
 * @count: in: room at @entries; out: entries stored
 * @entries: user address of an array of struct ctm_entry
 * @serial: counts changes
 * @gpid: a process
 * @error: 0 or a positive errno
 * @pad: must be 0
 */
struct ctm_home {
	__u32 size;
	__u32 flags;
	__u32 op;
	__u32 count;
	__u64 entries;
	__u64 serial;
	__u64 gpid;
	__u32 error;
	__u32 pad;
};

/**
 * enum ctm_protect_duty - what continuumd has to do for a protected process
 * @CTM_DUTY_PREPARE: at home: make a place for its checkpoints, then use CTM_PROTECT_PLACE
 * @CTM_DUTY_SAVE: it runs here: make checkpoints
 * @CTM_DUTY_RESTART: at home: its host is lost; use CTM_RESTORE_RESTART or CTM_PROTECT_GIVE_UP
 * @CTM_DUTY_REMOVE: at home: it has ended; remove its directory, then use CTM_PROTECT_PLACE
 * @CTM_DUTY_CLAIM: at home: it is held, and another node may have adopted it; see CTM_PROTECT_STINT
 * @CTM_DUTY_JOURNAL: at home: it runs on another node; keep its journal on disk (CTM_APPENDS_KEEP)
 */
enum ctm_protect_duty {
	CTM_DUTY_PREPARE	= 1,
	CTM_DUTY_SAVE		= 2,
	CTM_DUTY_RESTART	= 3,
	CTM_DUTY_REMOVE		= 4,
	CTM_DUTY_CLAIM		= 5,
	CTM_DUTY_JOURNAL	= 6,
};

/**
 * struct ctm_duty - one entry of CTM_PROTECT_LIST
 * @gpid: the process
 * @epoch: its epoch
 * @uid: its user
 * @duty: enum ctm_protect_duty, or 0 if there is none any more
 * @pad: 0
 */
struct ctm_duty {
	__u64 gpid;
	__u32 epoch;
	__u32 uid;
	__u32 duty;
	__u32 pad;
};

/**
 * enum ctm_protect_op - the operations of CTM_IOC_PROTECT
 * @CTM_PROTECT_LIST: Stores up to count struct ctm_duty at list, and sets count to their total.
 * @CTM_PROTECT_ENTRY: Fills entry with what this node knows. count becomes 1 if the process is
 *	held, even if it is also suspended, and otherwise 0.
 * @CTM_PROTECT_GET: Asks home for the protection, and fills entry, home_ns, node and silent_ns.
 *	entry.epoch must be the epoch that the caller works for. Like the next two, it fails with
 *	ESTALE unless this node is the host in that epoch, with EAGAIN if home does not know that
 *	yet, and with the error of the network if home does not answer.
 * @CTM_PROTECT_SAVED: Reports a checkpoint, by saved_ns, serial, block and restarts of
 *	entry.protection. Home has it on disk when the call returns.
 * @CTM_PROTECT_PROBLEM: Reports entry.protection.problem.
 * @CTM_PROTECT_PLACE: Home. Takes over the CTM_PROTECTION_IN_* flags of entry.protection.
 * @CTM_PROTECT_STREAM: Home, before a restart. Replaces fd, the number of a standard stream, by a
 *	descriptor of the file that home holds under handle or, if that is 0, of the pipe or socket
 *	with the inode number ino. With a higher fd, ino is that of a regular file whose offset the
 *	process shares. Home keeps the file until the restart. ENOENT if there is none. ESPIPE if
 *	the process may have read from a pipe or socket since home_ns. For a regular file,
 *	count gets the CTM_USED_BY_* flags for that time; for any other, only CTM_USED_AT_HOME.
 *	With ENOENT, it gets CTM_USED_BY_OTHERS if both the process and others may have used an
 *	input that home no longer holds.
 * @CTM_PROTECT_GIVE_UP: Home. Ends a process that waits for its restart, for the reason in
 *	entry.protection.problem.
 * @CTM_PROTECT_RESTARTED: Publishes text as the event of a restart.
 * @CTM_PROTECT_NOTE: Publishes text as another event about the protection.
 * @CTM_PROTECT_STINT: Sets count to a number that changes whenever this node's permit has lapsed.
 *	EAGAIN if the node has no permit.
 * @CTM_PROTECT_CLAIMED: Home. The process has had no other home up to now, and may run here for as
 *	long as CTM_PROTECT_STINT returns count.
 * @CTM_PROTECT_OUTDATED: Home. count is 1 if the process has made a change that a restart from its
 *	last checkpoint cannot take back, and else 0. CTM_PROTECT_GET returns that in count.
 * @CTM_PROTECT_REPEATS: Home. The restart has not taken back all changes of the process. This and
 *	each later restart then give it CTM_ADOPT_FILE_LOSS.
 * @CTM_PROTECT_OUTPUT: Home, before a restart. ino is the pipe that the process has got as its
 *	standard output, and handle is the mark of a checkpoint that was made on a remote host.
 *	Fills saved and lost. The restart may replace that pipe, and CTM_PROTECT_STREAM then finds
 *	the new one by the old number. ENOENT for another ino, or if the journal lacks the mark.
 */
enum ctm_protect_op {
	CTM_PROTECT_LIST	= 1,
	CTM_PROTECT_ENTRY	= 2,
	CTM_PROTECT_GET		= 3,
	CTM_PROTECT_SAVED	= 4,
	CTM_PROTECT_PROBLEM	= 5,
	CTM_PROTECT_PLACE	= 6,
	CTM_PROTECT_STREAM	= 7,
	CTM_PROTECT_GIVE_UP	= 8,
	CTM_PROTECT_RESTARTED	= 9,
	CTM_PROTECT_NOTE	= 10,
	CTM_PROTECT_STINT	= 11,
	CTM_PROTECT_CLAIMED	= 12,
	CTM_PROTECT_OUTDATED	= 13,
	CTM_PROTECT_REPEATS	= 14,
	CTM_PROTECT_OUTPUT	= 15,
};

#define CTM_USED_BY_PROCESS	(1u << 0)	/* it may have moved the offset, or written */
#define CTM_USED_BY_OTHERS	(1u << 1)	/* another process may have moved the offset */
#define CTM_USED_AT_HOME	(1u << 2)	/* for a while, anybody may have, unseen */

/**
 * struct ctm_output - what a process has written to its standard output from remote hosts
 * @bytes: their number
 * @hash: their 64-bit FNV-1a hash, with an offset basis of 0
 */
struct ctm_output {
	__u64 bytes;
	__u64 hash;
};

/**
 * struct ctm_protect - CTM_IOC_PROTECT: one operation for protected processes (continuumd)
 * @size: sizeof(struct ctm_protect)
 * @flags: must be 0
 * @op: enum ctm_protect_op, which says how the other fields are used
 * @count: a number of struct ctm_duty, a stint, or flags
 * @gpid: a protected process; ESRCH for any other
 * @list: user address of an array of struct ctm_duty
 * @node: out, at home: the host that was lost last
 * @fd: a descriptor; one that the module returns has O_CLOEXEC
 * @handle: a remote file
 * @ino: an inode number
 * @home_ns: CLOCK_BOOTTIME of the home node
 * @silent_ns: out, at home: CLOCK_REALTIME at which the lost host was first missed, or 0
 * @saved: out: the output up to a checkpoint
 * @lost: out: the output up to the loss of the host
 * @entry: the process
 * @text: one line. CTM_PROTECT_GET on a host returns why the home could not restart the process.
 */
struct ctm_protect {
	__u32 size;
	__u32 flags;
	__u32 op;
	__u32 count;
	__u64 gpid;
	__u64 list;
	__u32 node;
	__s32 fd;
	__u64 handle;
	__u64 ino;
	__u64 home_ns;
	__u64 silent_ns;
	struct ctm_output saved, lost;
	struct ctm_entry entry;
	char text[CTM_REASON_MAX];
};

/**
 * struct ctm_call - CTM_IOC_CALL: connect to continuumd on another node
 * @size: sizeof(struct ctm_call)
 * @flags: 0, or CTM_CALL_ACCEPT to take a waiting call (CAP_SYS_ADMIN; EAGAIN if there is none).
 *         Out, with CTM_CALL_ACCEPT: also CTM_CALL_ADMIN if the caller has CAP_SYS_ADMIN.
 * @node: the node to call
 * @uid: out, with CTM_CALL_ACCEPT: the caller's real uid
 * @gid: out, with CTM_CALL_ACCEPT: the caller's real gid
 * @fd: out: a byte stream to the other side, with O_CLOEXEC
 *
 * continuumctl uses this for logs and checkpoints of other nodes. ECONNREFUSED means that
 * continuumd does not take the call. The stream is cut if it is idle for ten minutes.
 */
struct ctm_call {
	__u32 size;
	__u32 flags;
	__u32 node;
	__u32 uid;
	__u32 gid;
	__s32 fd;
};
#define CTM_CALL_ACCEPT		(1u << 0)
#define CTM_CALL_ADMIN		(1u << 1)

/**
 * struct ctm_serve - CTM_IOC_SERVE: execute remote file operations (deputy thread)
 * @size: sizeof(struct ctm_serve)
 * @flags: must be 0
 * @buf: user address of a bounce buffer that only this thread uses. The module needs it for
 *       ioctls, and for files that can read only into user memory. With 0, such operations fail.
 * @buf_len: size of @buf, from 4096 bytes to 128 KiB; a larger buffer allows longer reads
 * @pad: must be 0
 *
 * A dedicated thread calls this on the deputy's file. The module then executes the remote
 * process's file operations in that thread, one at a time, with the thread's credentials and
 * signals. The call returns 0 when the process has ended, or fails with EINTR.
 *
 * The module requests each such thread, including the first, with CTM_EV_WORKER. It requests at
 * most 64.
 */
struct ctm_serve {
	__u32 size;
	__u32 flags;
	__u64 buf;
	__u32 buf_len;
	__u32 pad;
};

/**
 * enum ctm_homefs_op - the operations of CTM_IOC_HOMEFS, which serve the view of home's files
 * @CTM_HOMEFS_LISTEN: Home. Returns in fd a listener, which is readable while a stream waits.
 * @CTM_HOMEFS_ACCEPT: On a listener. Returns in fd a stream from a host, with the gpid, session,
 *	uid and flags of its CONNECT, the cgroup of the job's caller, and in type the caller's login
 *	uid. state is the host's node id. EAGAIN if none waits.
 * @CTM_HOMEFS_TABLE: Home. Returns in fd the table of the open files of process gpid, or with
 *	CTM_HOMEFS_SHARED a new table that ends with fd. session is set to a number that is the same
 *	only for the same table. ESRCH if the process is unknown. The owner of the process needs no
 *	capability, but can then use only TEMPORARY, and BORROW from this table. A process's table
 *	is readable for poll(2) unless the process runs on the node state, or is on its way there.
 * @CTM_HOMEFS_PUT: On a table. Adds the regular file or directory fd, and returns its handle.
 *	With CTM_HOMEFS_EXEC, nobody can open it for writing while it is in the table. ETXTBSY if
 *	somebody has; EMFILE if the table is full; ESRCH if the process has ended. Here and for GET,
 *	state has CTM_HOMEFS_NOEXEC, CTM_HOMEFS_FUSE and CTM_HOMEFS_SMB if they apply.
 * @CTM_HOMEFS_GET: On a table. Returns in fd a descriptor for handle, and sets CTM_HOMEFS_LOCKED
 *	in state if its inode has locks, and CTM_HOMEFS_HOLDS_LOCK if one was set through this open
 *	file. With CTM_HOMEFS_PATH it is, if possible, an O_PATH descriptor on the caller's own
 *	mount. EBADF for an unknown handle, here and below.
 * @CTM_HOMEFS_DROP: On a table. Removes handle, and the POSIX locks that were taken through it.
 * @CTM_HOMEFS_SWEEP: On a table. Removes the files that earlier hosts have left, which are those
 *	for which neither this table descriptor nor a later one was used with PUT or GET.
 * @CTM_HOMEFS_USERS: On a table. Sets in state CTM_HOMEFS_READERS and CTM_HOMEFS_WRITERS if the
 *	inode of handle is open in those ways outside the table. On a listener, it sets
 *	CTM_HOMEFS_WRITERS if the file fd is open for writing, or is being opened so, and handle to
 *	at least the number of these writers. There, EPERM says that a user can stall the file.
 * @CTM_HOMEFS_LOCK: On a table. Like F_SETLK on handle, or with CTM_HOMEFS_TEST like F_GETLK, for
 *	the member whose pid in the capsule is pid. A member of a job is reported by its pid in
 *	its capsule, an open file description as -1. With CTM_HOMEFS_WAIT it is like F_SETLKW. With
 *	CTM_HOMEFS_TEST and pid 0 it is like F_OFD_GETLK.
 * @CTM_HOMEFS_CONNECT: Host. Returns in fd a stream to the home of gpid, for the user uid. session
 *	is passed on. Waits for home for some seconds. EACCES for uid 0 or CTM_HOMEFS_PRIVILEGED if
 *	home does not have allow_root; EPERM or ESRCH if home does not expect the process here;
 *	ECONNREFUSED if home has no listener; EDQUOT if the user has too many connections.
 * @CTM_HOMEFS_MARK: Host. Declares the FUSE mount fd to be a view. EOPNOTSUPP if the module cannot
 *	probe this kernel's FUSE client.
 * @CTM_HOMEFS_STATE: Host. Sets state for the process whose keeper has this pid. gpid is a hint,
 *	or 0, and is set to that process.
 * @CTM_HOMEFS_CACHE: Host. Sets CTM_HOMEFS_MAPPED and CTM_HOMEFS_MAPPED_SHARED in state for the
 *	inode of the view fd that has the FUSE node id handle and the inode number ino. With
 *	CTM_HOMEFS_PURGE, also writes its changed pages back and drops all pages, for which the
 *	relay must keep serving requests. Of a directory it drops the names that are not in use.
 *	ENOENT if the kernel does not have that inode. Without CTM_HOMEFS_PURGE, that is ESTALE
 *	if a mapped inode may be the same under another number. Unless
 *	start is 0, it becomes the inode's number, and end is exchanged with its count of blocks.
 *	With type 1, the reads of the inode that are in progress are repeated without the cache.
 * @CTM_HOMEFS_TASK: Host. Describes the task whose id is pid, and waits for nothing. pid is set to
 *	its process, and start to the pid of that in its capsule, or 0. handle and end are the same
 *	for its oldest ancestor with the same descriptor table. Sets CTM_HOMEFS_KILLED and
 *	CTM_HOMEFS_OFD in state, and CTM_HOMEFS_RUNS unless the process has exited. ESRCH if
 *	there is no such task. If start is not 0, it describes instead the member with that pid in
 *	the capsule of the task; if there is none, the task's F_GETLK reports that pid. type is set
 *	to a hash of the registers of its system call, and gpid to its Continuum process, or 0. fd
 *	is set to the size of its buffer if the call is getdents(2), and otherwise to 0.
 * @CTM_HOMEFS_RIGHTS: Host. Returns in handle the effective capabilities of the task whose id is
 *	pid, or 0 if it has another user namespace. Stores up to end of its supplementary groups at
 *	the user address start, as __u32, and sets end to their number. ESRCH as above.
 * @CTM_HOMEFS_GUESS: Host. Guesses the path in the system call of the task whose id is pid: copies
 *	up to end bytes of it, without a NUL, to the user address start, and sets end to their
 *	number. The path may be cut short. EAGAIN if this would have to wait. ESRCH unless the task
 *	is a member of a Continuum process.
 * @CTM_HOMEFS_UNSYNCED: On a table. Records whether the process has made changes that are not on
 *	disk yet (type 1) or not (0). Only the descriptor that has last set the mark can clear it.
 *	Running at home sets it too. With CTM_HOMEFS_TEST, the mark is returned in type.
 * @CTM_HOMEFS_RETURN: On a table. Declares that the System V object with the id handle has its
 *	present contents again. type is CTM_HOMEFS_SEGMENT or CTM_HOMEFS_SEMAPHORES. ENOENT unless
 *	the object is lent to the process. CTM_HOMEFS_TEST only checks that.
 * @CTM_HOMEFS_LOST: On a listener, which is readable while there is one. Returns in type and handle
 *	the next System V object whose contents were lost with the process gpid, or ENOENT. Each use
 *	of it fails with EIDRM. The caller removes it before its next call.
 * @CTM_HOMEFS_CHARGE: Host. Allocates the first end bytes of the memfd fd, and charges them to the
 *	memory cgroup of the process gpid. ESRCH if that does not run here.
 * @CTM_HOMEFS_APPENDED: Host. Sets the position after the append in which the task pid is waiting
 *	for the view fd to end. Has no effect if there is no such append.
 * @CTM_HOMEFS_TEMPORARY: On a table. Records that the process's family has made or written the
 *	temporary file fd, or forgets the file if it has no link. The module does so itself while
 *	the process runs at home, for each tmpfs and below each directory of mode 1777. With
 *	CTM_HOMEFS_TEST, it sets CTM_HOMEFS_OWN in state if fd is recorded, or for fd -1 if any
 *	file is. It also sets CTM_HOMEFS_INCOMPLETE then. With type 1, it instead sets handle to
 *	the number of recorded files on the file system of fd. ESRCH if this is not the first home.
 *	Type 1 without CTM_HOMEFS_TEST records a lasting file, on another part of the node's disks.
 *	Only a test of that file finds it, and a count with type 2.
 *	Type 2 without CTM_HOMEFS_TEST says that the family uses the temporary file fd. A test with
 *	fd -1 sets handle to 1 if it has used one of its user's that was not recorded then.
 *	Type 1 with CTM_HOMEFS_TEST and fd -1 lists up to 256
 *	directories of disks that have recorded files: it copies number handle, or "", to the
 *	PATH_MAX bytes at the address start. The state then refers to lasting files. It lacks
 *	CTM_HOMEFS_OWN if the family has only made directories there.
 *	The last directory can have CTM_HOMEFS_UNLISTED, and then ends with a slash.
 * @CTM_HOMEFS_BORROW: On a table. Returns in fd a descriptor for an open file, in any table, that
 *	can read the inode of fd. No guard sees that, and it is not another user of the inode. The
 *	caller must own the inode or have CAP_SYS_ADMIN. ENOENT if there is no such open file.
 *	But a local file whose mode keeps its owner from reading is then opened for that owner.
 * @CTM_HOMEFS_DEVICE: Host. For tasks whose root is the view fd, stat(2) reports the host's device
 *	number start as end. If type is not 0, it also changes the bits CTM_VIEW_INO_TAG of the
 *	inode numbers of that device, for files whose ctime is after handle (seconds). Returns in fd
 *	a descriptor; closing it ends that.
 * @CTM_HOMEFS_MOUNTS: start is the address of a struct ctm_devices of end bytes. With fd -1, that
 *	lists this node's file systems. Otherwise it lists those of the view fd, and holds until the
 *	descriptor that is returned in fd is closed. EINVAL if the table is malformed.
 * @CTM_HOMEFS_ASSIGN: On a shared table. Adds the open file handle to the own table of the child
 *	gpid, where its next host finds it, and returns its handle there. GET, DROP and LOCK take
 *	such a handle together with that gpid. ESRCH unless gpid is the child of a fork, runs on
 *	another node, and has the uid of the TABLE call, if that is not 0.
 * @CTM_HOMEFS_COPIES: Host. start is the address of end struct ctm_copy, at most CTM_COPIES_MAX,
 *	for files of a view that were made again. Both of their numbers are as the view reports
 *	them. stat(2) in the process gpid goes on reporting what it did for the old files.
 * @CTM_HOMEFS_PRIVATE: On a table. With type 1, the calling thread begins to work on the server's
 *	own files, which the process's journal (CTM_IOC_APPENDS) leaves out. Type 0 ends that.
 * @CTM_HOMEFS_MISSED: On a table. The process has not found the name at the address start in the
 *	directory fd, or with start 0 it lists that directory. See CTM_HOME_VANISHED. With the
 *	type CTM_MISSED_*, it has made the file fd instead. ENODATA if no such file concerns the
 *	process, and further calls are needless.
 * @CTM_HOMEFS_LOCAL_PATHS: start is the address of this node's local_paths, each with a
 *	terminator, in end bytes (at most 16,384). A file below one keeps the inode number and ctime
 *	that stat(2) has reported to a process, also on other nodes.
 */
enum ctm_homefs_op {
	CTM_HOMEFS_LISTEN	= 1,
	CTM_HOMEFS_ACCEPT	= 2,
	CTM_HOMEFS_TABLE	= 3,
	CTM_HOMEFS_PUT		= 4,
	CTM_HOMEFS_GET		= 5,
	CTM_HOMEFS_DROP		= 6,
	CTM_HOMEFS_SWEEP	= 7,
	CTM_HOMEFS_USERS	= 8,
	CTM_HOMEFS_LOCK		= 9,
	CTM_HOMEFS_CONNECT	= 10,
	CTM_HOMEFS_MARK		= 11,
	CTM_HOMEFS_STATE	= 12,
	CTM_HOMEFS_CACHE	= 13,
	CTM_HOMEFS_TASK		= 14,
	CTM_HOMEFS_UNSYNCED	= 15,
	CTM_HOMEFS_RETURN	= 16,
	CTM_HOMEFS_LOST		= 17,
	CTM_HOMEFS_CHARGE	= 18,
	CTM_HOMEFS_APPENDED	= 19,
	CTM_HOMEFS_TEMPORARY	= 20,
	CTM_HOMEFS_BORROW	= 21,
	CTM_HOMEFS_DEVICE	= 22,
	CTM_HOMEFS_MOUNTS	= 23,
	CTM_HOMEFS_ASSIGN	= 25,
	CTM_HOMEFS_COPIES	= 26,
	CTM_HOMEFS_RIGHTS	= 27,
	CTM_HOMEFS_GUESS	= 28,
	CTM_HOMEFS_PRIVATE	= 29,
	CTM_HOMEFS_MISSED	= 30,
	CTM_HOMEFS_LOCAL_PATHS	= 31,
};

#define CTM_MISSED_CREATED	1	/* by a call that would have kept old contents */
#define CTM_MISSED_REPLACED	2

#define CTM_DEVICES_MAX		512
#define CTM_DEVICE_DISK		1ull
#define CTM_DEVICE_TMPFS	0xffffffffull	/* all set: any tmpfs at that mount point */

/**
 * struct ctm_device - the device number of one mount
 * @key: identifies the mount across boots and nodes; has CTM_DEVICE_DISK if it is a node's own
 * @real: its st_dev, or 0 if this boot lacks it
 * @seen: the st_dev that a process sees; not 0. In a node's table it equals @real.
 */
struct ctm_device {
	__u64 key;
	__u32 real;
	__u32 seen;
};

/**
 * struct ctm_devices - a table of device numbers
 * @boot: identifies the boot that has assigned the real numbers, or 0
 * @count: of entries, at most CTM_DEVICES_MAX
 * @pad: 0
 * @entry: two that have a real number agree in both numbers or in neither
 */
struct ctm_devices {
	__u64 boot;
	__u32 count;
	__u32 pad;
	struct ctm_device entry[];
};

#define CTM_INODES_MAX		256

/**
 * struct ctm_file_number - what tells files apart
 * @ino: st_ino
 * @dev: st_dev, below 2^32; or 0 if the file is unknown
 */
struct ctm_file_number {
	__u64 ino;
	__u64 dev;
};

/**
 * struct ctm_inode - a copy that stands in for a regular file or a directory
 * @now: the number of the copy
 * @known: that of the original
 * @file: in a checkpoint, CTM_INODE_FILE(): the id of a FILE, and how many steps up from its path
 *        the restore finds the file for @now; otherwise 0
 */
struct ctm_inode {
	struct ctm_file_number now, known;
	__u64 file;
};

#define CTM_INODE_FILE(id, up)	((__u64)(up) << 32 | (id))

#define CTM_COPIES_MAX		32768

/**
 * enum ctm_copy_kind - what the numbers of a struct ctm_copy mean
 * @CTM_COPY_EARLIER: it is from the table of a process, and has the devices that the process sees
 * @CTM_COPY_SEEN: the known number and time are what the process has seen
 * @CTM_COPY_NEW: the known number and time are the original's real ones
 */
enum ctm_copy_kind {
	CTM_COPY_EARLIER	= 0,
	CTM_COPY_SEEN		= 1,
	CTM_COPY_NEW		= 2,
};

/**
 * struct ctm_copy - a file of any type that stands in for another
 * @now: the number of the copy
 * @known: that of the original
 * @now_ns: the copy's ctime when it was complete, in nanoseconds since 1970; 0 if unknown
 * @known_ns: the original's ctime; 0 if unknown
 * @size: what stat(2) reports as the size for as long as the ctime is @now_ns; 0 for the real one
 * @kind: enum ctm_copy_kind
 */
struct ctm_copy {
	struct ctm_file_number now, known;
	__s64 now_ns, known_ns;
	__s64 size;
	__u64 kind;
};

#define CTM_HOMEFS_SEMAPHORES	0
#define CTM_HOMEFS_SEGMENT	2

/**
 * struct ctm_homefs - CTM_IOC_HOMEFS: one operation for the view of the home node's files
 * @size: sizeof(struct ctm_homefs)
 * @flags: CTM_HOMEFS_FLAGS
 * @op: enum ctm_homefs_op, which says how the other fields are used
 * @fd: a descriptor; those that the module returns have O_CLOEXEC
 * @gpid: a process
 * @session: identifies a view across its connections
 * @cgroup: a cgroup id, or 0
 * @handle: an open file in a table, CTM_VIEW_HANDLE_FIRST to CTM_VIEW_HANDLE_LAST
 * @ino: an inode number
 * @uid: real user id of the process
 * @pid: a process id
 * @state: out: CTM_HOMEFS_* state bits
 * @type: F_RDLCK, F_WRLCK or F_UNLCK
 * @start: first byte of a lock
 * @end: its last byte, at most 2^63 - 1
 *
 * On /dev/continuum the call needs CAP_SYS_ADMIN. On a listener or a table it needs no privilege.
 * Only continuum-view(8) uses it.
 */
struct ctm_homefs {
	__u32 size;
	__u32 flags;
	__u32 op;
	__s32 fd;
	__u64 gpid;
	__u64 session;
	__u64 cgroup;
	__u64 handle;
	__u64 ino;
	__u32 uid;
	__s32 pid;
	__u32 state;
	__u32 type;
	__u64 start;
	__u64 end;
};

/*
 * The journal saves this many old bytes after one checkpoint. A larger file that is open for
 * writing counts as read only once its home has seen a read, so a host must not keep it cached.
 */
#define CTM_JOURNAL_OLD_BYTES	(6u << 20)

#define CTM_VIEW_INO_TAG	(0x1fffull << 40)	/* the result still fits a double */

#define CTM_HOMEFS_SHARED	(1u << 0)	/* one view for a fork's children on a host */
#define CTM_HOMEFS_TEST		(1u << 1)
#define CTM_HOMEFS_PURGE	(1u << 2)
#define CTM_HOMEFS_PATH		(1u << 3)
#define CTM_HOMEFS_EXEC		(1u << 4)
#define CTM_HOMEFS_WAIT		(1u << 5)
#define CTM_HOMEFS_PRIVILEGED	(1u << 6)	/* serve each task with its own ids, as for root */
#define CTM_HOMEFS_FLAGS	(CTM_HOMEFS_SHARED | CTM_HOMEFS_TEST | CTM_HOMEFS_PURGE | \
				 CTM_HOMEFS_PATH | CTM_HOMEFS_EXEC | CTM_HOMEFS_WAIT | \
				 CTM_HOMEFS_PRIVILEGED)

#define CTM_HOMEFS_LOCKED	(1u << 0)
#define CTM_HOMEFS_READERS	(1u << 1)
#define CTM_HOMEFS_WRITERS	(1u << 2)
#define CTM_HOMEFS_HOLDS_LOCK	(1u << 3)
#define CTM_HOMEFS_RUNS		(1u << 4)	/* it runs here and has not been handed on */
#define CTM_HOMEFS_KILLED	(1u << 5)	/* it was sent SIGKILL */
#define CTM_HOMEFS_FREEZING	(1u << 6)	/* no task will return to user mode */
#define CTM_HOMEFS_MAPPED	(1u << 7)
#define CTM_HOMEFS_MAPPED_SHARED (1u << 8)	/* by a mapping that can change the file */
#define CTM_HOMEFS_OFD		(1u << 9)	/* the task is in fcntl(F_OFD_*) */
#define CTM_HOMEFS_OWN		(1u << 10)
#define CTM_HOMEFS_INCOMPLETE	(1u << 11)	/* there were too many files to record */
#define CTM_HOMEFS_NOEXEC	(1u << 12)	/* the file was opened on a noexec mount */
#define CTM_HOMEFS_UNLISTED	(1u << 13)	/* the directory lies above all further files */
#define CTM_HOMEFS_FUSE		(1u << 14)	/* the file is on a FUSE file system */
#define CTM_HOMEFS_SMB		(1u << 15)	/* the file is on an SMB share */

/*
 * The module sends this ioctl to an open file of a view. If the argument is 1, the relay answers
 * only when home has all writes. The result is a handle or one of the two NO_HANDLE values.
 */
#define CTM_VIEW_IOC_HANDLE	_IO(CTM_IOC_MAGIC, 0x7f)
#define CTM_VIEW_NO_HANDLE	0
#define CTM_VIEW_NO_HANDLE_LOCKED CTM_VIEW_HANDLE_LOCKED
#define CTM_VIEW_HANDLE_FIRST	(1u << 29)
#define CTM_VIEW_HANDLE_LAST	((1u << 30) - 1)
#define CTM_VIEW_HANDLE_LOCKED	(1u << 30)

/*
 * The same in a shared view, which has no handles. The argument is the GPID of a child that is
 * about to migrate. The result is the handle from CTM_HOMEFS_ASSIGN.
 */
#define CTM_VIEW_IOC_ASSIGN	_IO(CTM_IOC_MAGIC, 0x7d)

/* The same, before it maps the file. The result is 1 if home has it on a noexec mount, or 0. */
#define CTM_VIEW_IOC_NOEXEC	_IO(CTM_IOC_MAGIC, 0x7e)

/* The same, before it saves a position. The result is CTM_HOMEFS_FUSE, CTM_HOMEFS_SMB or 0. */
#define CTM_VIEW_IOC_KIND	_IO(CTM_IOC_MAGIC, 0x7c)

/* The same, before F_SETFL adds O_DIRECT. The argument is that call's, and so is the error. */
#define CTM_VIEW_IOC_FLAGS	_IO(CTM_IOC_MAGIC, 0x7b)

/* A view's server answers with this error if the job must read a directory at home. */
#define CTM_VIEW_RECALL		78	/* EREMCHG */

/*
 * Limits on the open temporary files that are saved across an orderly reboot of home: their number
 * for each process, and the directories between a file and /tmp or a similar place. A file of up to
 * CTM_KEPT_BYTES needs no room on home's disk, even if it grows to four times that size.
 */
#define CTM_KEPT_FILES		64
#define CTM_LOCK_FILE_MAX	64	/* bytes; a larger locked file is taken to hold data */
#define CTM_KEPT_DEPTH		60
#define CTM_KEPT_BYTES		(256u << 10)
/* The removed files of a process count as safe up to this total, and are saved up to twice that. */
#define CTM_REMOVED_BYTES	(1ull << 30)

/* In a reply to FUSE_GETLK, this pid stands for an open file description. */
#define CTM_VIEW_PID_OFD	1

/*
 * The module reads this extended attribute to learn the present path of a file at home. The value
 * is the inode number (8 bytes), the number of components at the end of the path that were removed
 * (1 byte), and the path. The server puts a directory into the table if the user can no longer
 * reach it by that path; see CTM_LAND_FILE_DIRECTORY. If no path leads there, because of a mount
 * or an unmount, the path is CTM_VIEW_NO_PATH, which never exists.
 */
#define CTM_VIEW_XATTR_PATH	"user.continuum.path"
#define CTM_VIEW_PATH_AT	9
#define CTM_VIEW_NO_PATH	"/proc/0/unmounted or covered"

/*
 * The same for a file that is open under several names. The hexadecimal ctm_view_path_hash() of the
 * path that the host knows follows this prefix. ENOENT means that no open file has that path.
 */
#define CTM_VIEW_XATTR_LINK	"user.continuum.link."

/* FNV-1a */
static inline __u64 ctm_view_path_hash(const char *path)
{
	__u64 hash = 0xcbf29ce484222325ull;

	while (*path)
		hash = (hash ^ (__u8)*path++) * 0x100000001b3ull;
	return hash;
}

/*
 * Reading this one announces a shared mapping of an open file. The value is empty. EBUSY means that
 * the mapping could miss changes at home.
 */
#define CTM_VIEW_XATTR_MAP	"user.continuum.map"

/* Reading this one makes home write its disks, as sync(2) does. The value is empty. */
#define CTM_VIEW_XATTR_SYNC	"user.continuum.sync"

/* This one is the file's birth time, an __s64 in ns since the epoch. It is empty if unknown. */
#define CTM_VIEW_XATTR_BIRTH	"user.continuum.birth"

/*
 * This one, of the root, exists if home's binfmt_misc has a handler for a program. Its name goes on
 * with the first CTM_VIEW_FORMAT_BYTES of the program in hexadecimal, and with its extension
 * including the dot. The value is empty. EDOM means that a handler looks only at later bytes.
 */
#define CTM_VIEW_XATTR_FORMAT	"user.continuum.format."
#define CTM_VIEW_FORMAT_BYTES	64

/*
 * The module reads this one after it has closed a file, and so waits until home has closed it too.
 * With a size of 0, it waits only if the file may have had locks. The value is empty.
 */
#define CTM_VIEW_XATTR_CLOSED	"user.continuum.closed"

/*
 * Reading this one, of the root, waits until home has all changes that were made through mappings
 * and have left the host's cache. EAGAIN means that home is silent. The value is empty.
 */
#define CTM_VIEW_XATTR_WRITTEN	"user.continuum.written"

/* Reading this one makes home hold a file until the host forgets its inode. The value is empty. */
#define CTM_VIEW_XATTR_HOLD	"user.continuum.hold"

/* This one is the struct statfs of the file, with the type, id and flags that FUSE leaves out. */
#define CTM_VIEW_XATTR_STATFS	"user.continuum.statfs"

/* After a change of home, each path of the former one is a link with this target and mtime. */
#define CTM_VIEW_FORMER_HOME	"/.former-home"
#define CTM_VIEW_FORMER_TIME	7117

/*
 * This tree tells which files the former home had. Each directory has all hidden names of the
 * original, and "bin". Its mode can say more. A regular file stands for anything else.
 */
#define CTM_VIEW_FORMER_NAMES	"/.former-names"
#define CTM_VIEW_FORMER_ALL	04000	/* the directory has all names */
#define CTM_VIEW_FORMER_ABSENT	02000	/* the original did not exist */
#define CTM_VIEW_FORMER_SOME	01000	/* it only leads to others, and may lack any name */

/* What execve(2) reads from a program that the user may execute but not read. It runs at home. */
#define CTM_VIEW_UNREADABLE	"\177continuum: unreadable"

/*
 * FUSE has no field for st_dev. The file server therefore puts the device's major number (9 bits)
 * and minor number (15 bits) above this bit of st_blocks, and the module moves them to st_dev.
 */
#define CTM_VIEW_DEVICE_SHIFT	40
#define CTM_VIEW_MINOR_BITS	15

/*
 * FUSE hides the sticky bit from the host's kernel, which also lacks home's mount options. This bit
 * of st_blocks therefore marks a symbolic link that home may refuse to follow, a directory that it
 * may refuse to search, and another file that it may refuse to open with O_CREAT. See
 * fs.protected_symlinks, protected_regular and nosymfollow.
 */
#define CTM_VIEW_PROTECTED	(1ull << 39)

/* This bit of st_blocks marks a file that has contents although its size is 0. */
#define CTM_VIEW_GENERATED	(1ull << 38)

/* This bit of st_blocks marks a directory that is the root of a mount at home. */
#define CTM_VIEW_MOUNTED	(1ull << 37)

/*
 * On a regular file, the same bit says that the job has reached it through mounts with different
 * rights. FUSE does not tell the server which of them an open(2) means, so that call runs at home.
 */
#define CTM_VIEW_TWO_MOUNTS	CTM_VIEW_MOUNTED

#define CTM_IOC(nr)		_IO(CTM_IOC_MAGIC, nr)

#define CTM_IOC_INFO		CTM_IOC(0x10)
#define CTM_IOC_MIGRATE		CTM_IOC(0x11)
#define CTM_IOC_DIST_FORK	CTM_IOC(0x12)
#define CTM_IOC_WAIT		CTM_IOC(0x13)
#define CTM_IOC_SIGNAL		CTM_IOC(0x14)
#define CTM_IOC_DESTROY		CTM_IOC(0x15)
#define CTM_IOC_SUSPEND		CTM_IOC(0x16)
#define CTM_IOC_RESUME		CTM_IOC(0x17)
#define CTM_IOC_PUT		CTM_IOC(0x18)
#define CTM_IOC_GET		CTM_IOC(0x19)
#define CTM_IOC_PIN		CTM_IOC(0x1a)
#define CTM_IOC_DROP		CTM_IOC(0x1b)
#define CTM_IOC_LOCATE		CTM_IOC(0x1c)
#define CTM_IOC_WORKED		CTM_IOC(0x1d)
#define CTM_IOC_RESULT		CTM_IOC(0x1e)
#define CTM_IOC_CHECKPOINT	CTM_IOC(0x1f)
#define CTM_IOC_RESTORE		CTM_IOC(0x20)
#define CTM_IOC_EXPLAIN		CTM_IOC(0x21)
#define CTM_IOC_SET		CTM_IOC(0x22)
#define CTM_IOC_RECOVER		CTM_IOC(0x23)
#define CTM_IOC_TREE		CTM_IOC(0x24)
#define CTM_IOC_ORIGIN		CTM_IOC(0x25)
#define CTM_IOC_PLACE		CTM_IOC(0x2c)
#define CTM_IOC_WHERE		CTM_IOC(0x6e)

#define CTM_IOC_ADOPT		CTM_IOC(0x40)
#define CTM_IOC_LAND		CTM_IOC(0x41)
#define CTM_IOC_RECORD		CTM_IOC(0x42)
#define CTM_IOC_LAND_FILE	CTM_IOC(0x43)
#define CTM_IOC_LAND_FAIL	CTM_IOC(0x44)
#define CTM_IOC_EVENT		CTM_IOC(0x45)
#define CTM_IOC_TELL		CTM_IOC(0x46)
#define CTM_IOC_DEPUTY		CTM_IOC(0x47)
#define CTM_IOC_SERVE		CTM_IOC(0x48)
#define CTM_IOC_DISMISS		CTM_IOC(0x49)
#define CTM_IOC_LAND_USAGE	CTM_IOC(0x4a)
#define CTM_IOC_HOMEFS		CTM_IOC(0x4b)
#define CTM_IOC_LAND_NAME	CTM_IOC(0x4c)
#define CTM_IOC_LAND_CGROUP	CTM_IOC(0x4d)
#define CTM_IOC_LAND_SOCKET	CTM_IOC(0x54)
#define CTM_IOC_LAND_EPOLL	CTM_IOC(0x55)
#define CTM_IOC_LAND_TIMER	CTM_IOC(0x56)
#define CTM_IOC_TAKE_LOCK	CTM_IOC(0x57)
#define CTM_IOC_PIDS		CTM_IOC(0x58)
#define CTM_IOC_LAND_EVENTS	CTM_IOC(0x59)
#define CTM_IOC_POINTERS	CTM_IOC(0x5e)
#define CTM_IOC_ARBITER		CTM_IOC(0x64)
#define CTM_IOC_HOME		CTM_IOC(0x68)
#define CTM_IOC_APPENDS		CTM_IOC(0x63)
#define CTM_IOC_CALL		CTM_IOC(0x69)
#define CTM_IOC_PROTECT		CTM_IOC(0x6c)
#define CTM_IOC_INCREMENT	CTM_IOC(0x6d)

#endif /* _UAPI_LINUX_CONTINUUM_H */
