/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What the files of the destination side (dest.c and dest_*.c) share.
 */
#ifndef CTM_MIGRATE_DEST_INTERNAL_H
#define CTM_MIGRATE_DEST_INTERNAL_H

#include <linux/kref.h>
#include <linux/xarray.h>

#include "dump/bound_names.h"
#include "migrate/dest.h"
#include "migrate/frame.h"
#include "process/capsule.h"

#define POLL_MS		200
#define REC_USUAL	16384	/* fits most records; a larger buffer costs more to clear */

enum verdict { UNDECIDED, GO, ABORTED };

/* One process of the capsule. It is created when its TASK record is read. */
struct restored_group {
	struct list_head list;		/* in the restore's groups; todo.lock; fixed after GO */
	u32 pid;			/* in its capsule */
	u32 stops;			/* the signal that stopped it, or 0 */
	bool was_stopped;		/* its parent has already got SIGCHLD for that stop */
	u16 report;			/* CTM_REPORT_* */
	struct pid *tgid;		/* set when a thread first enters the last wait */
	bool dumpable;			/* the program is dumpable; its restorer never is */
	bool main_left;			/* its main thread has the program's signal mask */
	bool queueing;			/* its main thread queues the COMMIT's signals; todo.lock */
	unsigned int queued;		/* position in those signals; main thread only */
	void *texts;			/* its TEXTS record, or NULL; main thread only */
	size_t texts_size;
	const void *files;		/* its descriptor table; never dereferenced */
	struct restored_group *table;	/* after COMMIT: the first group with that table */
	struct mutex remove_lock;	/* table->remove_lock protects the two flags below */
	bool closed;			/* in @table only: the restorer's descriptor is closed */
	bool unmapped;			/* the restorer is unmapped from this process */
};

struct ctm_mig_dst {
	struct kref ref;
	struct list_head list;		/* in standby_keepers or active_restores; pool_lock */
	u64 fork;			/* the fork batch it is reserved for, or 0 */
	u32 uid;			/* the user who has taken the keeper; pool_lock */
	struct ctm_capsule capsule;
	struct pid *keeper_pid;
	struct ctm_bound_names names;	/* names that restorers created; see the verdict */

	struct ctm_todo todo;		/* its lock protects the fields up to the blank line */
	struct ctm_ho_dest m;
	enum ctm_ho_outcome_type told;	/* caches the outcome table, which is slow to search */
	unsigned int waiting;		/* threads in the last wait */
	unsigned int gone;		/* threads that have left it after GO */
	bool killed;			/* a waiting thread was killed and will not leave */
	unsigned int queuers;		/* groups that are queueing signals */
	struct list_head groups;
	bool end_read;
	bool built;
	bool closed;			/* the keeper's file is closed */
	struct pid *leader;		/* of the restored process; set in the last wait */

	enum verdict verdict;		/* written once under todo.lock */
	wait_queue_head_t wait;		/* for changes of verdict, taken, dismissed and gone */
	bool taken;			/* an OFFER took this keeper, and BEGIN has arrived */
	bool dismissed;			/* dismissed on standby; written under pool_lock */
	struct ctm_conn *conn;		/* the serve thread's connection */
	/*
	 * The fork batch, used instead of conn. It is freed after finish_restore(), so other tasks
	 * may follow this pointer only after reader_enter(). Elsewhere they use the copies below.
	 */
	const struct ctm_restore_batch *order;
	u64 batch_id, index_at;
	bool from_checkpoint, no_usage;
	u64 image_at;			/* read position in the batch's image; restorer only */
	u32 index;
	u32 image_pid;			/* a fork's child: the pid that it has in the image */
	u32 next_pid;			/* from the NEXT_PID record, or 0 */
	atomic_t restorers;		/* groups in the last wait that still have the restorer */
	atomic_t reading;
	wait_queue_head_t read;		/* woken when reading drops to 0 */
	struct mutex turn;		/* the reader's lock: buf, check, raw_left, building */
	struct ctm_process *p;
	bool p_is_new;
	u32 source;
	bool was_accepting;		/* this node accepted processes when the OFFER came */
	bool was_draining;		/* likewise */
	bool admitted;			/* the gate admitted it and must be told the outcome */
	struct ctm_ho_offer offer;
	char cwd[CTM_LAND_CWD_MAX];	/* see struct ctm_land */
	struct ctm_ho_begin begin;
	struct ctm_rec_head head;
	u32 threads;			/* total of all processes; 0 until HEAD arrives */
	u64 caps[CTM_CREDS_MAX];	/* permitted capabilities of each set, as validated */
	u32 sets, set;			/* sets of credentials so far; the selected one */
	struct xarray thread_sets;	/* by tid: the set of each thread, unless it is the first */
	bool seccomp_bit_seen;		/* the bypass page has found SYSCALL_WORK_SECCOMP set */
	u32 building;			/* pid of the process whose records are being read */
	bool stopped;			/* stopped members have stopped again; the rest may run */
	struct ctm_image_state check;	/* validator state; used by one reader at a time */
	bool ready, ready_told;		/* the restorer is reading; READY was sent */
	u64 raw_read;			/* bytes of page data so far */
	u64 raw_left;			/* bytes of page data still to be read */
	u32 raw_lane;			/* the lane on which they come, or 0 */
	struct ctm_dst_lane *lane[CTM_LANES_MAX];	/* set once, under todo.lock */
	struct mm_struct *lane_mm;	/* the restorer's, from its first read on a lane */
	wait_queue_head_t lane_wait;	/* for the lanes' queues and for verdict */
	u32 copy_of;			/* member to copy them from; 0: the image */
	u64 copy_at;			/* next address in that member */
	unsigned long noted;		/* jiffies of the last progress report */
	struct ctm_ho_commit *commit;
	size_t commit_len;
	struct ctm_keeper *keeper;	/* set at GO */
	struct ctm_keeper *next_keeper;	/* allocated early, because a COMMIT must not fail */
	u32 queue[16], queues;		/* the ids of the QUEUE records */
	struct ctm_copy *copies;	/* from the INODES and COPIES records */
	u32 copy_count, copy_records;
	void *buf;			/* one record; initially REC_USUAL bytes */
	bool buf_full;			/* buf has grown to CTM_REC_ROOM bytes */
	int error;
	char why[CTM_REASON_MAX];
};

static inline bool ctm_offer_is_trial(const struct ctm_ho_offer *o)
{
	return le32_to_cpu(o->flags) & CTM_HO_OFFER_TRIAL;
}

/* ---- dest_state.c ---- */

/**
 * ctm_dest_put() - drop a reference to a restore
 * @l: the restore
 */
void ctm_dest_put(struct ctm_mig_dst *l);

/* Does this node's permit allow the restored copy to start? */
bool ctm_dest_permitted(const struct ctm_mig_dst *l);

/**
 * ctm_dest_step() - feed an event to the destination's state machine and queue its actions
 * @l: the restore
 * @ev: the event; its time is filled in here
 *
 * Context: takes todo.lock.
 * Return: 0, or a negative errno if the state machine rejects the event.
 */
int ctm_dest_step(struct ctm_mig_dst *l, struct ctm_ho_event *ev);

/**
 * ctm_dest_event() - call ctm_dest_step() with an event that carries only an error
 * @l: the restore
 * @type: the kind of event
 * @error: positive errno, or 0
 */
void ctm_dest_event(struct ctm_mig_dst *l, enum ctm_ho_event_type type, int error);

/**
 * ctm_dest_fail() - report a local failure to the state machine; the first reason is kept
 * @l: the restore
 * @error: positive errno
 * @why: the reason, which other nodes display too
 */
void ctm_dest_fail(struct ctm_mig_dst *l, int error, const char *why);

/**
 * ctm_dest_set_verdict() - decide whether the restored threads run, and wake them
 * @l: the restore
 * @v: GO or ABORTED; only the first verdict counts
 */
void ctm_dest_set_verdict(struct ctm_mig_dst *l, enum verdict v);

/**
 * ctm_dest_member_alive() - check one process of the capsule
 * @l: the restore
 * @pid: its pid in the capsule
 *
 * Return: false if it has exited or has been killed.
 */
bool ctm_dest_member_alive(const struct ctm_mig_dst *l, u32 pid);

/**
 * ctm_dest_restorer_alive() - check the restorer whose records are being read
 * @l: the restore
 *
 * Return: false if it has exited or has been killed.
 */
bool ctm_dest_restorer_alive(const struct ctm_mig_dst *l);

/**
 * ctm_dest_restorer_died() - fail the restore because no restorer is left to read on
 * @l: the restore
 *
 * Return: -ECONNABORTED.
 */
int ctm_dest_restorer_died(struct ctm_mig_dst *l);

/* ---- dest_pool.c ---- */

/**
 * ctm_pool_take() - take a standby keeper for an OFFER, waiting a few seconds for one
 * @id: the handoff attempt
 * @o: its OFFER
 *
 * Return: a restore with a reference, NULL if no keeper came, or ERR_PTR(-EBUSY) if the process is
 * already being restored here.
 */
struct ctm_mig_dst *ctm_pool_take(const struct ctm_ho_id *id, const struct ctm_ho_offer *o);

/**
 * ctm_pool_take_for_child() - take a standby keeper for a child of a fork, waiting for one
 * @o: the fork batch
 * @id: the handoff attempt
 *
 * Return: a restore with a reference, NULL if no keeper came, or ERR_PTR(-EBUSY) if the process is
 * already being restored here.
 */
struct ctm_mig_dst *ctm_pool_take_for_child(const struct ctm_restore_batch *o,
					    const struct ctm_ho_id *id);

/**
 * ctm_pool_empty_error() - explain that no standby keeper is available
 * @why: buffer of CTM_REASON_MAX bytes for the reason of an error
 *
 * Return: -EXDEV.
 */
int ctm_pool_empty_error(char *why);

/**
 * ctm_pool_promised_bytes() - add up the memory that the undecided restores need
 * @but: the restore to leave out
 *
 * Return: the bytes that they have yet to receive.
 */
u64 ctm_pool_promised_bytes(const struct ctm_mig_dst *but);

/**
 * ctm_pool_find_process() - find the restore of a process
 * @gpid: the process
 *
 * Return: the restore with a reference, or NULL.
 */
struct ctm_mig_dst *ctm_pool_find_process(u64 gpid);

/**
 * ctm_pool_find_attempt() - find the restore of one handoff attempt
 * @id: the handoff attempt
 *
 * Return: the restore with a reference, or NULL.
 */
struct ctm_mig_dst *ctm_pool_find_attempt(const struct ctm_ho_id *id);

/**
 * ctm_pool_find_held() - find a complete copy of a process: prepared, in limbo or started
 * @gpid: the process
 *
 * Return: the restore with a reference, or NULL.
 */
struct ctm_mig_dst *ctm_pool_find_held(u64 gpid);

/**
 * ctm_pool_remove() - remove a finished restore from the list of those in progress
 * @l: the restore
 */
void ctm_pool_remove(struct ctm_mig_dst *l);

/* ---- dest_admit.c ---- */

/**
 * ctm_dest_admit() - validate an OFFER, take a standby keeper and send ACCEPT or REFUSE
 * @c: the connection from the source
 * @f: the OFFER frame
 * @mono_rx: CLOCK_MONOTONIC when the frame arrived, in ns
 * @boot_rx: CLOCK_BOOTTIME when the frame arrived, in ns
 *
 * Return: a restore with a reference, even after a refusal; NULL if no keeper was taken.
 */
struct ctm_mig_dst *ctm_dest_admit(struct ctm_conn *c, const struct ctm_ho_frame *f, u64 mono_rx,
				   u64 boot_rx);

/**
 * ctm_dest_files() - answer a FILES frame with ACCEPT or REFUSE
 * @c: the source's second connection
 * @f: the frame
 */
void ctm_dest_files(struct ctm_conn *c, const struct ctm_ho_frame *f);

/**
 * ctm_dest_register() - find or create the registry entry of the arriving process
 * @l: the restore
 *
 * Return: 0, -EEXIST if the process runs or has ended here, or another negative errno.
 */
int ctm_dest_register(struct ctm_mig_dst *l);

/**
 * ctm_dest_await_previous() - wait until an earlier restore of the same process has ended
 * @id: the handoff attempt
 * @why: buffer of CTM_REASON_MAX bytes for the reason of an error
 *
 * Return: 0, or -EBUSY after five seconds.
 */
int ctm_dest_await_previous(const struct ctm_ho_id *id, char *why);

/**
 * ctm_dest_leave_gate() - tell the load balancer how a restore that it admitted has ended
 * @l: the restore
 * @here: whether the process now runs here
 */
void ctm_dest_leave_gate(struct ctm_mig_dst *l, bool here);

/* ---- dest_lanes.c ---- */

/**
 * ctm_dest_lane() - answer a LANE frame, and serve that lane until the restore has its verdict
 * @c: the connection
 * @f: the frame
 */
void ctm_dest_lane(struct ctm_conn *c, const struct ctm_ho_frame *f);

/**
 * ctm_dest_lane_read() - let the lane l->raw_lane fill a buffer of the restorer later
 * @l: the restore
 * @to: the buffer, which must take all the page data of the current record
 *
 * Return: 0 or a negative errno.
 */
int ctm_dest_lane_read(struct ctm_mig_dst *l, struct iov_iter *to);

/**
 * ctm_dest_lanes_bytes() - bound the memory that the lanes have yet to fill
 * @l: the restore
 *
 * Return: the bytes.
 */
u64 ctm_dest_lanes_bytes(struct ctm_mig_dst *l);

/**
 * ctm_dest_lanes_await() - wait until the lanes have filled all buffers
 * @l: the restore
 *
 * Return: 0 or a negative errno.
 */
int ctm_dest_lanes_await(struct ctm_mig_dst *l);

/**
 * ctm_dest_lanes_stop() - make the threads of the lanes leave
 * @l: the restore, which has its verdict
 */
void ctm_dest_lanes_stop(struct ctm_mig_dst *l);

/* ---- dest_resume.c ---- */

/**
 * ctm_dest_assign_tables() - find which processes share a descriptor table, and pass on its locks
 * @l: the restore
 */
void ctm_dest_assign_tables(struct ctm_mig_dst *l);

/**
 * ctm_dest_assign_signals() - note which processes must queue the COMMIT's signals, or stop
 * @l: the restore
 */
void ctm_dest_assign_signals(struct ctm_mig_dst *l);

/**
 * ctm_dest_resume() - let the restored threads run; stopped processes stop again first
 * @l: the restore
 */
void ctm_dest_resume(struct ctm_mig_dst *l);

/**
 * ctm_dest_await_resumed() - wait up to ten seconds until all threads have left the last wait
 * @l: the restore
 */
void ctm_dest_await_resumed(struct ctm_mig_dst *l);

#endif /* CTM_MIGRATE_DEST_INTERNAL_H */
