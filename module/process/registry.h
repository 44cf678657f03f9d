/* SPDX-License-Identifier: GPL-2.0 */
/*
 * process.h - the registry of Continuum processes
 *
 * A struct ctm_process exists on a node when the process runs here (host part)
 * or was started here (home part), or both.  Found by GPID.
 *
 * Lock order: ctm_process.lock is a leaf spinlock, taken under no other lock
 * than the registry's; what sleeps holds ctm_process.journey (a mutex: one
 * journey, suspend or destroy at a time) first.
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
#include "core/policy.h"
#include "core/rpc.h"
#include "core/ttl.h"

struct cgroup;
struct ctm_capsule;
struct ctm_keeper;	/* keeper.c */
struct journey;		/* journey.c */
struct ctm_landing;	/* land.c */
struct ctm_rfiles;	/* rfile.c */
struct ctm_sig_applied;	/* core/signal.h */
struct ctm_term;	/* term.c */
struct ctm_waits;	/* waits.c */
struct netlink_callback;

#define CTM_PROCESSES_MAX	65536u	/* entries in the registry */

/** struct ctm_process - @lock covers everything without a note */
struct ctm_process {
	struct rhash_head node;
	struct hlist_node hosted;	/* process.c: found by @cgrp while @here, under RCU */
	struct rcu_head rcu;
	struct kref ref;
	u64 gpid;			/* constant */
	u64 family;			/* constant: GPID of the root of its family */
	u64 parent;			/* constant, at home: who forked it; 0: nobody */
	struct list_head all;		/* registry lock */

	spinlock_t lock;
	u32 host;			/* node id; at home: where it was last known */
	u64 host_boot;			/* its boot id then, 0: this one */
	u32 epoch;
	u32 hops;
	struct ctm_life life;		/* reaper.c */
	u32 flags;			/* CTM_ADOPT_* */
	enum ctm_state state;
	u32 uid;
	char comm[CTM_COMM_MAX];
	u32 leaving_to;			/* at home: consent given for this node, 0: none */

	/* host part: valid while @here */
	bool here;
	struct pid *leader;		/* constant while here */
	struct cgroup *cgrp;		/* the capsule's, not the keeper's; constant while here */
	struct file *freeze_file;	/* cgroup.freeze; constant while here */
	unsigned int freezers;		/* freeze.c, under @journey */
	struct ctm_waits *waits;	/* waits.c, under @journey: while frozen */
	struct mutex journey;
	struct mutex fork_lock;		/* fork.c: one of its threads forks at a time; before @journey */
	u64 cpu_before_ns;		/* used on earlier hosts */
	u64 cpu_brought_ns;		/* of what its tasks have used: was not here */
	atomic64_t charged_ns;		/* tick.c: by ticks that hit it on this host; without lock */
	u64 here_since;			/* ktime ns; constant while here */
	struct ctm_po_cooling cooling;	/* balance.c's, once it is here */
	u64 seen_ns;			/* balance.c: of charged_ns, at its last sample */
	u32 cpu;			/* balance.c: thousandths of a CPU, lately */
	unsigned int tasks;		/* threads in its capsule, at the last sample of the load, ... */
	unsigned int running_now;	/* ... and those of them that ran or wanted to */
	u32 running;			/* balance.c: thousandths of such, lately */
	struct ctm_keeper *keeper;	/* its file; NULL once that is closed */
	bool committed;			/* a handoff away may not be undone any more */
	enum ctm_end copy_end;		/* how the copy ended while it was so, under @journey; 0: it has not, ... */
	int copy_status;		/* ... its status, ... */
	u64 copy_cpu_ns;		/* ... and what it had used */
	bool arriving;			/* landed, and the source has not confirmed RELEASED */
	u32 attempt;			/* handoffs tried in this epoch */
	struct journey *under_way;	/* journey.c: the handoff away; it holds itself */
	bool landlock_used;		/* landlock.c, without lock: by somebody with no_new_privs, ... */
	bool landlock_used_by_admin;	/* ... by somebody who did not need that */
	bool exit_told;			/* the keeper told EXITED */
	u64 lease_due;			/* reaper.c: of charged_ns; without lock */
	unsigned long reaping;		/* CTM_REAPING: @reap is queued or runs, and has a reference */
	struct work_struct reap;
	enum ctm_end end_wanted;	/* without lock: for @reap */
	enum ctm_end end_why;		/* it was killed by us, for this; 0: it was not */
	struct file *budget_file;	/* pids.events, or NULL; constant while here */
	u64 budget_hits;		/* forks that failed for it, as far as was seen here */
	char barred[16];		/* family.c: pids.max as it is to be again; empty: as it is */
	struct mutex signal_lock;	/* signals.c: covers the next two */
	struct ctm_sig_applied *applied;
	bool signals_closed;		/* the COMMIT has what was applied: no more to this copy */
	bool limbo;			/* land.c: a whole copy waits here, its source silent */
	struct delayed_work report;	/* exit record that home has not confirmed */
	struct delayed_work settle;	/* recovered: home has to hear; at home: host lost */
	u32 result_len;			/* what it has left with RESULT so far */
	u8 result[CTM_RESULT_MAX];
	struct mutex wait_lock;		/* fork_home.c: one child is taken at a time; covers: */
	u32 takes;			/* TAKEs sent by this host */
	u64 took;			/* goes with it: number of the last that was answered */

	/* home part: valid when CTM_GPID_NODE(gpid) == ctm_node_id() */
	bool ended;
	struct ctm_wait exit;		/* valid once @ended */
	wait_queue_head_t wait;		/* for @ended, @state, @host; on the host for @arriving */
	unsigned long ended_at;		/* jiffies */
	bool forking;			/* reserved: it does not exist yet, and perhaps never will */
	bool fork_over;			/* never: nobody may start it any more */
	bool doomed;			/* at home: its family has ended, and it is to */
	u32 fork_node;			/* the node that forks it, and its boot: constant */
	u64 fork_boot;
	bool taken;			/* its parent has waited for it */
	bool forked;			/* it has reserved numbers for children */
	unsigned int child_ends;	/* children of it that have ended: their number changes @wait */
	u64 take_nr;			/* fork_home.c, under its take_lock: its last TAKE, ... */
	u64 offered;			/* ... and the child that it was answered; 0: none */

	/* parts with owners of their own; set once, freed with the process */
	struct ctm_rfiles *rfiles;
	struct ctm_term *term;
};

#define CTM_REAPING	0

/* Finders take a reference, or return NULL.  Context: any */
struct ctm_process *ctm_process_find(u64 gpid);
struct ctm_process *ctm_process_of_task(struct task_struct *t);
/**
 * ctm_process_under() - the process that runs here and that @t is a task of, or NULL
 * No reference.  Context: any, also hard interrupts; an RCU read-side section, which
 * a stretch with interrupts off is one of, and @t is current or held.
 */
struct ctm_process *ctm_process_under(struct task_struct *t);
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
 * ctm_process_new() - enter a process into the registry
 * @gpid: 0: a new one of this node
 * @family: 0: its own
 * Return: with a reference, or ERR_PTR(-EEXIST, -ENETDOWN, -ENOMEM, -EUSERS: too many)
 */
struct ctm_process *ctm_process_new(u64 gpid, u64 family);
/**
 * ctm_process_new_child() - at home: an entry for a child of @parent that may come to be
 * @node, @boot: who forks it.  Return: as above; p->forking is set
 */
struct ctm_process *ctm_process_new_child(u64 gpid, struct ctm_process *parent, u32 node, u64 boot);
/**
 * ctm_process_replace() - an entry of a process that is to be restored, for now as one that is forked
 * @old: the entry of an earlier one of that id, which has ended and gives place, or NULL
 * Return: as above.  ctm_process_put_back(): nothing came of it, @old (if it stood
 * there) has its place again
 */
struct ctm_process *ctm_process_replace(u64 gpid, struct ctm_process *old);
void ctm_process_put_back(struct ctm_process *p, struct ctm_process *old);
/** ctm_process_forget() - take it out of the registry (references stay good) */
void ctm_process_forget(struct ctm_process *p);

/**
 * ctm_process_host() - it runs here from now on
 * @leader: a reference of its own is taken
 * @c: taken over
 */
void ctm_process_host(struct ctm_process *p, struct pid *leader, struct ctm_capsule *c,
		      struct ctm_keeper *keeper);
/** ctm_process_goes_first() - of two exit records: one that was waited for, or else the older */
bool ctm_process_goes_first(const struct ctm_process *a, const struct ctm_process *b);

/** ctm_process_unhost() - it does not run here any more; holds p->journey */
void ctm_process_unhost(struct ctm_process *p);

/** ctm_thread_of() - @main, or if it has ended before others of its group, one of these.  Holds RCU */
struct task_struct *ctm_thread_of(struct task_struct *main);
/** ctm_process_leader() - ctm_thread_of() its leader, with a reference, or NULL when not here or gone */
struct task_struct *ctm_process_leader(struct ctm_process *p);

/** ctm_process_refresh() - look up the name and user of a leader that runs here; its record keeps them */
void ctm_process_refresh(struct ctm_process *p);

/**
 * enum ctm_family - what this node knows of a family, by the process that it is named by
 * Its home knows best, but not after a restart: then only the hosts do.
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

/** ctm_process_count_here() - processes that run on this node, or wait here in limbo */
unsigned int ctm_process_count_here(void);
/**
 * ctm_process_each_here() - @fn with each process that runs here, until it returns false
 * Context: sleeps.  The registry is locked: @fn must not call it.
 */
void ctm_process_each_here(bool (*fn)(struct ctm_process *p, void *arg), void *arg);
/** ctm_process_each() - the same, with every entry */
void ctm_process_each(bool (*fn)(struct ctm_process *p, void *arg), void *arg);
/**
 * ctm_process_collect() - those for which @want says so, with references
 * @v: kvmalloc'ed; ctm_process_collect_put() frees it.  Context: sleeps; @want may not.
 * Return: their number; fewer when memory is short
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
 * @free: frees the remote files and the terminal when the last reference is dropped. May sleep.
 */
struct ctm_process_ops {
	void (*init)(struct ctm_process *p);
	void (*unhost)(struct ctm_process *p);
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
	return CTM_GPID_NODE(p->gpid) == ctm_node_id();
}

#endif /* CTM_PROCESS_H */
