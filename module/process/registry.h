/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The registry of Continuum processes, indexed by GPID.
 *
 * A node has a struct ctm_process for each process that runs on it (the host part), was started on
 * it (the home part), or both.
 *
 * Lock order: ctm_process.op_lock, then the registry's lock, then ctm_process.freeze_lock or
 * ctm_process.lock. op_lock is a mutex that serialises migration, suspend and destroy; lock is a
 * spinlock.
 */
#ifndef CTM_PROCESS_H
#define CTM_PROCESS_H

#include <linux/continuum.h>
#include <linux/kref.h>
#include <linux/mutex.h>
#include <linux/pid.h>
#include <linux/rhashtable.h>
#include <linux/spinlock.h>
#include <linux/wait.h>
#include <linux/workqueue.h>
#include "base/node.h"
#include "core/image.h"
#include "core/inodes.h"
#include "core/pids.h"
#include "core/policy.h"
#include "core/rpc.h"
#include "core/ttl.h"
#include "process/home.h"
#include "process/streams.h"
#include "process/temporary.h"

struct cgroup;
struct ctm_capsule;
struct ctm_keeper;	/* lifecycle/keeper.h */
struct ctm_locals;	/* remote/locals.c */
struct ctm_mig_src;	/* migrate/source_internal.h */
struct ctm_mig_dst;	/* migrate/dest_internal.h */
struct ctm_rfiles;	/* remote/file.c */
struct ctm_sig_applied;	/* core/signal.h */
struct ctm_term;	/* remote/tty.c */
struct ctm_waits;	/* process/timeouts.c */
struct netlink_callback;

/* See remote/homefs_devices.c. A struct ctm_devices follows. */
struct ctm_job_devices {
	struct rcu_head rcu;
	bool differ;
};

/* See core/inodes.h. It never changes. The memory of @table follows. */
struct ctm_job_inodes {
	struct rcu_head rcu;
	refcount_t users;
	struct ctm_inodes table;
};

static inline void ctm_job_inodes_put(struct ctm_job_inodes *job)
{
	if (job && refcount_dec_and_test(&job->users))
		kvfree_rcu(job, rcu);
}

#define CTM_PROCESSES_MAX	65536u	/* entries in the registry */
#define CTM_LAUNCHERS		6

/* The state of process/recall.c. */
struct ctm_recall {
	struct work_struct work;
	bool running;			/* @work is active; its end wakes p->wait */
	bool optional;			/* @work is for ctm_recall_if_movable() */
	bool stranded;			/* it could not be brought home for its exit; no lock */
	int failures, refusals;		/* of consecutive requests */
	int all_refusals;		/* the same, but no caller that gives up resets it */
	unsigned long ended, noted;	/* jiffies of the last request and of @why */
	time64_t away_since;		/* since when requests have found home away, or 0 */
	unsigned long given_up;		/* when ctm_recall() last did so, or 0 */
	unsigned long excused;		/* when ctm_recall_if_movable() gave up, or 0; no lock */
	unsigned long sent;		/* when the load balancer chose it at home, or 0; no lock */
	unsigned int bounces;		/* how often in a row it has returned soon; no lock */
	const char *why;
	atomic_t opening;		/* members that wait in remote/file_open.c; no lock */
	atomic_t deputy_opens;	/* the same, not only children of vfork(2) */
};

/*
 * A handoff or "recover" gives out fewer than CTM_EPOCH_LAG epochs that the home does not know. A
 * restart skips twice as many, so that the lost copy lags behind by more than a live one can.
 */
#define CTM_EPOCH_LAG	4

/* The copy of a protected process that was given up with its host; lifecycle/protect.c. */
struct ctm_lost_copy {
	u32 node;
	u32 epoch;			/* it cannot have a later one */
	u64 boot;			/* of @node */
	u64 silent_ns;			/* see struct ctm_protect */
	bool undone;			/* see ctm_protect_undone() */
};

/**
 * struct ctm_changes - what this node has put into a process's journal; see remote/changes.c
 * @files: the files that the process has read or changed
 * @count: their number
 * @dated: how many of them have a CTM_CHANGE_TIMES entry
 * @marks: counts the events after which each change needs a new entry. It needs no lock.
 * @valid_marks: the value of @marks for which @files is right
 * @valid_epoch: on a remote host, likewise the epoch
 * @marked: 1 + the epoch of the last checkpoint on this node. It needs no lock.
 * @spent: bytes of old contents that have been saved since then
 * @unlisted: 1 + the size of the largest file that was read and is not in @files
 * @socket_noted: tells for which epoch and @marks the journal has CTM_GAP_SOCKET. It needs no lock.
 * @restoring: the last such event was a restore, which writes to the files. It needs no lock.
 * @full: a change is missing from @files and from the journal
 * @closed: the process has ended
 */
struct ctm_changes {
	struct list_head files;
	u32 count, dated, marks, valid_marks, valid_epoch, marked, spent;
	loff_t unlisted;
	u64 socket_noted;
	bool restoring, full, closed;
};

/* One process. @lock protects all fields unless noted otherwise. */
struct ctm_process {
	struct rhash_head node;
	struct hlist_node hosted;	/* hashed by @cgrp while @here; RCU */
	struct rcu_head rcu;
	struct kref ref;
	u64 gpid;			/* constant */
	u64 family;			/* constant: GPID of the root of its family */
	u64 parent;			/* constant, at home: GPID of its parent, or 0 */
	struct list_head all;		/* registry lock */
	unsigned long made_at;		/* constant: jiffies */

	spinlock_t lock;
	u32 host;			/* node id; at home: the last known host */
	u64 host_boot;			/* the host's boot id, or 0 for this node */
	u32 epoch;
	u32 hops;
	struct ctm_life life;		/* lifecycle/ttl.c */
	u32 flags;			/* CTM_ADOPT_* */
	struct ctm_confinement confinement; /* of the task that started it; .uid, .gid: @lock */
	struct ctm_std_stream streams[CTM_STREAMS];
	struct ctm_pid_range pids;	/* set before it first runs here */
	u32 launchers[CTM_LAUNCHERS];	/* at home: see ctm_ticket_describe(); constant */
	u32 leader_pid;			/* in its own namespace; 0 if it has not run here */
	enum ctm_state state;
	u32 uid;
	char comm[CTM_COMM_MAX];
	u32 leaving_to;			/* at home: destination that has consent, or 0 */
	struct pid *lingerer;		/* see ctm_pids_linger(); set once, no lock */
	struct hlist_node lingering;	/* hashed by @pid_ns once it has a @lingerer; RCU */

	/* host part: valid while @here */
	bool here;
	struct pid *leader;		/* constant while here */
	struct pid_namespace *pid_ns;	/* the leader's, only for comparison; no lock */
	struct uts_namespace *uts_ns;	/* the same, as it was before the leader ran here */
	struct time_namespace *time_ns;	/* the same */
	struct cgroup *cgrp;		/* the capsule's, not the keeper's; constant while here */
	struct file *freeze_file;	/* cgroup.freeze; constant while here */
	unsigned int freezers;		/* freeze.c, under @op_lock */
	bool detained;			/* the same: one of them is for CTM_TARGET_DETAIN */
	bool half_frozen;		/* the same: a task may still be in a system call */
	struct mutex freeze_lock;	/* freeze.c: protects cgroup.freeze and the next two */
	bool frozen;			/* by the holder of @op_lock */
	unsigned long thawed_at;	/* jiffies; no lock */
	bool stepping;			/* a thaw is only for the threads in the vDSO */
	bool as_saved;			/* see CTM_TARGET_IF_SAVED; no lock */
	u8 saving;			/* enum ctm_saving; set under @signal_lock */
	pid_t saver;			/* the process that has set it; the same */
	bool held;			/* frozen for lack of a permit */
	u32 permit_term;		/* the term in which this copy arrived; see core/fence.h */
	u32 permit_stint;		/* the stint in which it may run */
	struct ctm_waits *waits;	/* timeouts.c, under @op_lock; set while frozen */
	struct mutex op_lock;
	struct mutex examine_lock;	/* see ctm_explain_beside(); taken after @op_lock */
	bool op_wanted;			/* ctm_op_try() has failed: a pre-copy must give way */
	struct mutex fork_lock;		/* serialises its forks; taken before @op_lock */
	u64 cpu_before_ns;		/* CPU time used on earlier hosts */
	u64 cpu_brought_ns;		/* the part of its tasks' times restored from those */
	atomic64_t charged_ns;		/* time charged by ticks on this host; no lock */
	u64 here_since;			/* ktime ns; constant while here */
	struct ctm_po_cooling cooling;	/* balance.c, while it is here */
	u64 seen_ns;			/* balance.c: charged_ns at the last sample */
	u32 cpu;			/* balance.c: recent use, in thousandths of a CPU */
	u32 dirty_mib;			/* dirty_rate.c: MiB changed per second; 0 if unknown */
	struct ctm_dirty_sample *dirty_sample;	/* dirty_rate.c, or NULL */
	unsigned int tasks;		/* threads in its capsule at the last load sample */
	unsigned int running_now;	/* runnable threads at that sample */
	DECLARE_BITMAP(cpuset, CTM_CPUS_MAX);	/* its CPUs when it started or arrived here */
	u32 cpusets[CTM_CPUSETS];	/* see CTM_REC_CPUSETS; no lock */
	bool bound;			/* a thread was bound to some CPUs at that sample */
	bool per_cpu_data;		/* a member kept data for each CPU */
	u32 running;			/* balance.c: recent average of that, times 1000 */
	struct ctm_keeper *keeper;	/* NULL once the keeper's file is closed */
	bool committed;			/* its outgoing handoff has been committed */
	enum ctm_end copy_end;		/* how the copy ended while @committed, or 0; @op_lock */
	int copy_status;		/* that copy's exit status */
	u64 copy_cpu_ns;		/* that copy's CPU time */
	bool arriving;			/* restored, but the source has not sent RELEASED */
	u32 attempt;			/* handoffs tried in this epoch */
	bool uses_soft_dirty;		/* no lock: a member has cleared its soft-dirty bits */
	u32 precopy_failures;		/* failed attempts with rounds since the last request */
	struct ctm_mig_src *under_way;	/* the outgoing handoff; holds no reference */
	bool fetched;			/* no lock: it has come by CTM_MIGRATE_FETCH */
	bool polls_changes;		/* no lock: it has had a remote inotify on this node */
	bool sockets_saved;		/* no lock: a checkpoint has sockets of it that are here */
	bool mapped_nfs;		/* no lock: see ctm_nfs_has_mapped() */
	bool landlock_used;		/* landlock.c, no lock: by a task with no_new_privs */
	bool landlock_used_by_admin;	/* by a privileged task without no_new_privs */
	bool exit_told;			/* the keeper has reported EXITED */
	bool end_announced;		/* home was told before it was unhosted; @signal_lock */
	u64 lease_due;			/* ttl.c: charged_ns at which the lease ends; no lock */
	bool lease_paused;		/* an outage has renewed it; only for @reap */
	unsigned long reaping;		/* CTM_EXPIRING: @reap is active and has a reference */
	struct work_struct reap;
	enum ctm_end end_wanted;	/* the reason for @reap to use; no lock */
	bool killed;			/* it was sent SIGKILL or DESTROY here; wakes @wait */
	enum ctm_end end_why;		/* why the module killed it, or 0 */
	struct file *budget_file;	/* pids.events, or NULL; constant while here */
	u64 budget_hits;		/* refused forks seen so far on this host */
	char barred[16];		/* saved pids.max while forks are barred, else empty */
	struct mutex signal_lock;	/* protects the next two fields */
	struct ctm_sig_applied *applied;
	bool signals_closed;		/* @applied is in the COMMIT; apply no more here */
	unsigned long awaits;		/* CTM_AWAITS_*: what waits for home; atomic bits */
	u64 unanswered_since;		/* seconds: home is silent to ctm_await_home(); or 0 */
	bool limbo;			/* a restored copy waits here for its source */
	struct delayed_work report;	/* resends an unconfirmed exit report */
	struct delayed_work settle;	/* reconciles its location between home and host */
	u32 result_len;			/* length of the data set with CTM_IOC_RESULT */
	u8 result[CTM_RESULT_MAX];
	struct mutex wait_lock;		/* serialises waits for children; protects the next two */
	u32 takes;			/* TAKEs sent by this host */
	u64 took;			/* number of the last answered TAKE; migrates */
	struct ctm_job_devices __rcu *devices;	/* those that it knew when it was restored */
	struct ctm_job_inodes __rcu *inodes;
	struct ctm_locals *locals;	/* set once */
	u64 last_child;			/* the highest GPID that it has reserved, or 0; migrates */

	/* home part: valid when ctm_home_of(gpid) == ctm_node_id() */
	bool ended;
	struct ctm_wait exit;		/* valid once @ended */
	wait_queue_head_t wait;		/* for @ended, @state, @host and (on the host) @arriving */
	unsigned long ended_at;		/* jiffies */
	u32 placed_on;			/* spread.c, under its lock: the node chosen for it, or 0 */
	unsigned long placed_at;	/* spread.c: jiffies */
	u32 placed_hops;		/* @hops at that time */
	bool queued;			/* spread.c: it has waited for a free CPU */
	bool starts_jobs;		/* a member has taken a ticket; no lock */
	bool forking;			/* only reserved: the fork may still fail */
	struct ctm_process *replaced;	/* stays on record until a restore has started this one */
	bool fork_over;			/* the fork is over; it must not start any more */
	bool doomed;			/* its family has ended, so it must end too */
	u32 fork_node;			/* constant: the forking node and its boot id */
	u64 fork_boot;
	bool taken;			/* its parent has waited for it */
	bool forked;			/* it has reserved GPIDs for children */
	unsigned int child_ends;	/* children that have ended; a change wakes @wait */
	u64 take_nr;			/* its last TAKE; take_lock in fork/home.c */
	u64 offered;			/* the child in the answer to that TAKE, or 0 */

	unsigned long terminated;	/* jiffies of a SIGTERM from outside, or 0; no lock */
	bool parking;			/* CTM_HOME_PARK has begun, and not failed; no lock */
	bool stalled;			/* see CTM_HOME_STALLED; no lock */
	unsigned long unheld_at;	/* servers.c: jiffies; no lock */
	unsigned long awaited_at;	/* the same, or 0 */
	pid_t lock_guard;		/* see CTM_HOME_GUARD; no lock */
	struct ctm_recall recall;
	struct {			/* tasks.c: jiffies of questions without an answer */
		unsigned long since, tried;
	} unlisted;
	unsigned int ipc_claims;	/* sysv.c, at home, under its lock */
	u64 ipc_full_at;		/* likewise: jiffies when none could be dropped, or 0 */
	bool made_queue;		/* at home: it has called mq_open(O_CREAT); no lock */
	struct ctm_output output;	/* at home: see CTM_PROTECT_OUTPUT; under @lock */
	u64 former_output;		/* the inode of the pipe that a restart has replaced */
	u64 fed_pipes[16];		/* at home: see ctm_pipe_note_open(); no lock */
	u64 mounts;			/* dump/mounts.c; changed by cmpxchg() */
	unsigned long ipc_shared[16];	/* sysv.c: shared objects that it has used, or 0 */
	unsigned long ipc_overflow;	/* sysv.c: the kinds of those that did not fit */

	/* what continuumd keeps on disk: lifecycle/record.c */
	u32 entry;			/* CTM_ENTRY_*, except TAKEN */
	u32 gid;			/* cached like @uid */
	u32 told_epoch;			/* the last epoch that the deputy was told of */
	bool loaded;			/* from disk, so it is older than @made_at */
	bool unconfirmed;		/* loaded from disk, and no host has reported it since */
	bool was_late;			/* loaded with CTM_ENTRY_LATE */
	bool files_described;		/* its host has been told of a file in this boot; no lock */
	bool recorded;			/* it belongs on disk; record_lock, as for the next two */
	struct list_head unsaved;	/* holds a reference */
	u64 change;			/* number of its last change */

	/* run --protect: lifecycle/protect.c; all but the first only at home */
	struct ctm_protection protection;
	bool restarting;		/* its host is lost, and it waits for continuumd */
	u64 silent_ns;			/* CLOCK_REALTIME since when its host is silent, or 0 */
	struct ctm_lost_copy lost;

	/* owned by remote/; set once and freed with the process */
	struct ctm_rfiles *rfiles;
	struct ctm_term *term;

	/* changes to home's files that a crash would lose; see CTM_HOMEFS_UNSYNCED */
	bool checkpoint_outdated;	/* at home: CTM_PROTECT_OUTDATED */
	bool loss_unknown;		/* on the host: CTM_LOSS_UNKNOWN */
	bool outdated;			/* on the host: its home has restarted it */
	bool host_stops;		/* on the host: CTM_LOSS_HOST, or an OOM kill */
	atomic_t settings;		/* on the host: counts changes of pin, ttl and lease */
	bool synced;			/* at home: there are none; no lock */
	time64_t cached_until;		/* at home: see CTM_ENTRY_UNSYNCED; no lock */
	u64 unsaved_boot;		/* on a host: the home that has its exit only in memory */
	u64 unsynced_by;		/* at home: the table descriptor that has reported them */
	struct ctm_temporaries temporaries;	/* at home */
	struct ctm_changes changes;
};

#define CTM_EXPIRING	0

enum {
	CTM_AWAITS_FILES, CTM_AWAITS_TERMINAL, CTM_AWAITS_RELAY, CTM_AWAITS_REPLY,
	CTM_AWAITS_JOURNAL,
};

/* These lookups return the process with a reference, or NULL. They work in any context. */
struct ctm_process *ctm_process_find(u64 gpid);
/* The same under RCU, without a reference. */
struct ctm_process *ctm_process_peek(u64 gpid);
/* Does this node know such a process of @uid that has not ended? For any context. */
bool ctm_process_lives(u64 gpid, u32 uid);
struct ctm_process *ctm_process_of_task(struct task_struct *t);
/* Is the current task a member of a process whose home is another node? For any context. */
bool ctm_current_is_guest(void);
/**
 * ctm_process_under() - find the local process that a task belongs to
 * @t: current, or a task that the caller has pinned
 *
 * Context: an RCU read-side critical section, which includes hard interrupts.
 * Return: the process, without a reference, or NULL.
 */
struct ctm_process *ctm_process_under(struct task_struct *t);
/* The same by the PID namespace. It searches all local processes. */
struct ctm_process *ctm_process_in_pid_ns(const struct pid_namespace *ns);
/**
 * ctm_process_in_cgroup() - find the process that runs here in a cgroup
 * @cgrp: a capsule's cgroup
 *
 * Context: an RCU read-side critical section.
 * Return: the process, without a reference, or NULL.
 */
struct ctm_process *ctm_process_in_cgroup(const struct cgroup *cgrp);
void ctm_process_get(struct ctm_process *p);
void ctm_process_put(struct ctm_process *p);		/* may sleep */

/**
 * ctm_process_eldest() - find the first process of a family
 * @p: any process of the family
 *
 * Context: Under RCU. The result has no reference.
 * Return: that process, or @p if this node has no entry for it.
 */
struct ctm_process *ctm_process_eldest(struct ctm_process *p);

/**
 * ctm_process_new() - add a process to the registry
 * @gpid: its id, or 0 to allocate one of this node
 * @family: its family, or 0 to start a new one
 *
 * Return: the process with a reference, or an ERR_PTR(): -EEXIST, -ENETDOWN, -ENOMEM, or -EUSERS if
 * the registry is full.
 */
struct ctm_process *ctm_process_new(u64 gpid, u64 family);
/**
 * ctm_process_new_child() - reserve an entry, at home, for a child that is being forked
 * @gpid: the child's id
 * @parent: its parent
 * @node: the node that forks it
 * @boot: that node's boot id
 *
 * Return: as for ctm_process_new(). p->forking is set.
 */
struct ctm_process *ctm_process_new_child(u64 gpid, struct ctm_process *parent, u32 node, u64 boot);
/**
 * ctm_process_recall() - add a process that was known before this node came up
 * @e: its saved or reported entry
 * @fill: sets the other fields from @e, before anyone can find the process
 *
 * Return: as for ctm_process_new(), but the node may be down.
 */
struct ctm_process *ctm_process_recall(const struct ctm_entry *e,
				       void (*fill)(struct ctm_process *p,
						    const struct ctm_entry *e));
/**
 * ctm_process_replace() - reserve an entry for a process that is restored from a checkpoint
 * @gpid: its id
 * @old: the exit record or parked process with that id, which is replaced, or NULL
 *
 * If the restore fails, ctm_process_put_back() removes the new entry and reinserts @old. The caller
 * holds a reference to @old until then, or until it has cleared p->replaced under p->lock.
 *
 * Return: as for ctm_process_new(). p->forking is set.
 */
struct ctm_process *ctm_process_replace(u64 gpid, struct ctm_process *old);
void ctm_process_put_back(struct ctm_process *p, struct ctm_process *old);
/**
 * ctm_process_forget() - remove a process from the registry; references remain valid
 * @p: the process
 */
void ctm_process_forget(struct ctm_process *p);

/**
 * ctm_process_host() - record that a process runs on this node from now on
 * @p: the process
 * @leader: its leader; a new reference is taken
 * @c: its capsule; the handles move to @p
 * @keeper: its keeper
 */
void ctm_process_host(struct ctm_process *p, struct pid *leader, struct ctm_capsule *c,
		      struct ctm_keeper *keeper);
/**
 * ctm_process_goes_first() - decide which of two exit records to drop first
 * @a: one record
 * @b: the other
 *
 * Return: true for @a. A record that was waited for goes first, otherwise the older one.
 */
bool ctm_process_goes_first(const struct ctm_process *a, const struct ctm_process *b);

/**
 * ctm_process_unhost() - record that a process no longer runs on this node
 * @p: the process; the caller holds p->op_lock
 */
void ctm_process_unhost(struct ctm_process *p);

/**
 * ctm_thread_of() - find a live thread of a thread group
 * @main: its main thread; the caller holds RCU
 *
 * Return: @main, or another thread if @main has exited before it.
 */
struct task_struct *ctm_thread_of(struct task_struct *main);
/**
 * ctm_process_leader() - get a live thread of a process's leader; see ctm_thread_of()
 * @p: the process
 *
 * Return: the task with a reference, or NULL if the process is not here or is gone.
 */
struct task_struct *ctm_process_leader(struct ctm_process *p);

/**
 * ctm_process_refresh() - update the cached command name and uid from the leader
 * @p: the process; nothing happens unless it runs here
 */
void ctm_process_refresh(struct ctm_process *p);

/**
 * enum ctm_family - what this node knows about a family, which is named after its root process
 * @CTM_FAMILY_UNKNOWN: it has no record. After the home node restarts, only the hosts have one.
 * @CTM_FAMILY_LIVES: the root, or a child that may outlive it, is alive
 * @CTM_FAMILY_ENDED: the root has ended
 */
enum ctm_family { CTM_FAMILY_UNKNOWN, CTM_FAMILY_LIVES, CTM_FAMILY_ENDED };
enum ctm_family ctm_process_family(u64 family);
/**
 * ctm_process_host_gone() - check, at home, whether the remote host of a process is gone
 * @p: the process
 * @rebooted: count only a host that has come back with another boot id
 *
 * Return: true if the host has rebooted or, without @rebooted, is unknown, dead or has left.
 */
bool ctm_process_host_gone(const struct ctm_process *p, bool rebooted);

/**
 * ctm_process_count_here() - count the local processes
 *
 * Return: the number of processes that run here or wait here in limbo.
 */
unsigned int ctm_process_count_here(void);
/**
 * ctm_process_each_here() - iterate over the processes that run here
 * @fn: called with the registry locked, so it must not use the registry; false ends the iteration
 * @arg: passed to @fn
 *
 * Context: may sleep.
 */
void ctm_process_each_here(bool (*fn)(struct ctm_process *p, void *arg), void *arg);
/**
 * ctm_process_each() - like ctm_process_each_here(), but for all entries
 * @fn: the callback
 * @arg: passed to @fn
 */
void ctm_process_each(bool (*fn)(struct ctm_process *p, void *arg), void *arg);
/**
 * ctm_process_collect() - take references to all entries that match a filter
 * @want: the filter; must not sleep
 * @arg: passed to @want
 * @v: receives the array; release it with ctm_process_collect_put()
 *
 * Context: may sleep. It waits for memory, because most callers could not try again.
 * Return: the number of entries in the array.
 */
unsigned int ctm_process_collect(bool (*want)(struct ctm_process *p, void *arg), void *arg,
				 struct ctm_process ***v);
void ctm_process_collect_put(struct ctm_process **v, unsigned int n);
/**
 * ctm_process_first() - get the oldest entry of the registry
 *
 * Return: the process with a reference, or NULL if the registry is empty.
 */
struct ctm_process *ctm_process_first(void);

/**
 * struct ctm_process_ops - what the layers above the registry do for each entry
 * @init: initialises the work items of a new entry
 * @unhost: detaches the keeper when the process no longer runs here. Called with p->lock held.
 * @forget: called, with the registry locked, when an entry is dropped for good
 * @free: frees the remote files and the terminal when the last reference is dropped. May sleep.
 */
struct ctm_process_ops {
	void (*init)(struct ctm_process *p);
	void (*unhost)(struct ctm_process *p);
	void (*forget)(struct ctm_process *p);
	void (*free)(struct ctm_process *p);
};

/**
 * ctm_registry_init() - create the empty registry
 * @ops: must stay valid until ctm_registry_exit()
 *
 * Return: 0 or a negative errno.
 */
int ctm_registry_init(const struct ctm_process_ops *ops);

/**
 * ctm_registry_exit() - destroy the registry, which must be empty
 */
void ctm_registry_exit(void);

static inline bool ctm_process_is_home(const struct ctm_process *p)
{
	return ctm_home_of(p->gpid) == ctm_node_id();
}

/* Would the home restart this guest from a checkpoint, if its copy here were given up? */
bool ctm_process_can_restart(const struct ctm_process *p);

/**
 * ctm_process_harmed() - note a failure that the process might not have had at home
 * @p: the process, which runs here
 *
 * A call fails because home_timeout has passed, or a member is killed for lack of memory.
 * Its exit status cannot be 0 any more. A protected process would lose its checkpoints with that
 * end. So it is killed, and restarts once its home is back.
 *
 * Context: Takes p->lock.
 */
void ctm_process_harmed(struct ctm_process *p);

/* Set CTM_ADOPT_* @flags. Takes p->lock. */
static inline void ctm_process_add_flags(struct ctm_process *p, u32 flags)
{
	spin_lock(&p->lock);
	p->flags |= flags;
	spin_unlock(&p->lock);
}

static inline bool ctm_process_is_protected(const struct ctm_process *p)
{
	return READ_ONCE(p->protection.interval_ms);
}

/* The process waits in a checkpoint for continuumd's next start. */
static inline bool ctm_process_is_parked(const struct ctm_process *p)
{
	return READ_ONCE(p->entry) & CTM_ENTRY_PARKED;
}

/* Does a worker of continuumd that has announced a checkpoint (CTM_HOME_SAVING) still live? */
bool ctm_process_is_being_saved(const struct ctm_process *p);

static inline bool ctm_process_is_stopped(const struct ctm_process *p)
{
	return READ_ONCE(p->entry) & CTM_ENTRY_STOPPED;
}

/* Is it parked, and has a restore failed? */
static inline bool ctm_process_is_stalled(const struct ctm_process *p)
{
	return ctm_process_is_parked(p) && READ_ONCE(p->stalled);
}

#endif /* CTM_PROCESS_H */
