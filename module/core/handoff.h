/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The handoff protocol: transfer a process to another host, all or nothing.
 *
 * The source and the destination each run a state machine. The machines do no I/O: they take an
 * event with a timestamp and return a list of actions, to be performed in order. One machine
 * covers one attempt at one handoff, identified by struct ctm_ho_id. Its caller (migrate/source.c
 * or migrate/dest.c) feeds it one event at a time.
 *
 * Whatever the network and the hosts do, the two machines guarantee that:
 *  - at most one copy of the process runs, unless an operator uses RECOVER;
 *  - every attempt ends, or is reported as being in limbo;
 *  - after an aborted attempt, the process can run on the source.
 *
 * Source state     Meaning                         Advances on
 *   RUNNING        not started yet                 START
 *   CONSENT        waiting for the home node       CONSENTED
 *   OFFERED        waiting for the destination     ACCEPT
 *   FREEZING       freezing the process            FROZEN
 *   SENDING        sending the image               IMAGE_SENT (or PREPARED)
 *   WAIT_PREPARED  waiting for the restore         PREPARED, if no task is dying
 *   COMMITTED      never thaws on its own          STARTED
 *   LIMBO          as COMMITTED, shown to users    STARTED, an operator's RECOVER, or a reply
 *                                                  that the destination will never start its copy
 *   RELEASED, ABORTED, RECOVERED                   (final)
 *
 * Before COMMITTED, any failure aborts the attempt and thaws the source's copy. If STARTED arrives
 * that early, an operator has started the prepared copy, and the source releases its own.
 *
 * Destination state                                Advances on
 *   IDLE                                           OFFER
 *   ACCEPTED                                       BEGIN
 *   INCOMING       the restorer is running         BUILT
 *   PREPARED       never starts on its own         COMMIT, or the source's ANSWER
 *   LIMBO          source is silent or rebooted    the same, or an operator's RECOVER or DESTROY
 *   STARTED        runs, but cannot migrate yet    RELEASED
 *   SETTLED, DISCARDED, REFUSED                    (final)
 *
 * A node answers UNKNOWN when it has no record of an attempt. If that node still has the boot id
 * with which the attempt began, the asker can conclude the outcome:
 *  - A PREPARED destination concludes that the source aborted. A source forgets only attempts
 *    that it aborted or released, and it releases only after STARTED.
 *  - A STARTED destination concludes that the source released its copy. This also holds if the
 *    source has a new boot id, because its copy did not survive the reboot.
 *  - A COMMITTED source concludes that the destination discarded its copy. A destination forgets
 *    STARTED only after RELEASED.
 * So only COMMITTED, STARTED and RECOVERED must be remembered until the peer acknowledges them.
 * See struct ctm_ho_outcomes.
 *
 * The nodes exchange frames (struct ctm_ho_frame) on a CTM_CHANNEL_HANDOFF connection:
 *
 *   source                             destination
 *   OFFER (ctm_ho_offer, idents)  -->
 *                                 <--  ACCEPT (ctm_ho_accept, bitmap) or
 *                                      REFUSE (ctm_ho_text)
 *   BEGIN (ctm_ho_begin)          -->
 *                                 <--  READY: a restorer is waiting for records
 *   image records, up to END           ABORT (ctm_ho_text) at any time
 *    or CTM_REC_ABORT             -->
 *                                 <--  PREPARED
 *   COMMIT (ctm_ho_commit) or
 *   ABORT                         -->
 *                                 <--  STARTED
 *   RELEASED                      -->
 *
 * The source sends BEGIN first, and waits a limited time for READY before it freezes the process.
 * This only shortens the downtime; the state machines do not know about READY.
 *
 * In a pre-copy migration the image begins with rounds of early pages, while the process runs. The
 * destination answers each CTM_REC_SYNC with another READY. The OFFER gets old meanwhile, so the
 * source repeats it as FILES on a second connection, and gets ACCEPT or REFUSE there.
 *
 * Between BEGIN and CTM_REC_END the source sends image records instead of frames, so it aborts
 * with a CTM_REC_ABORT record. Inside the page data of a PAGES record it must first pad the data,
 * or close the connection. A connection that closes without an abort causes CONN_LOST.
 *
 * QUERY and ANSWER travel in the RPC CTM_RPC_QUERY. RELEASED can also travel in the RPC
 * CTM_RPC_RELEASED. Both RPCs use the same frame format.
 *
 * CTM_CHANNEL_FORK uses these frames to create many children from one image (fork/parent.h). The
 * sequence is OFFER and CHILDREN, then ACCEPT or REFUSE, then BEGIN and the image. The destination
 * then sends one STARTED or ABORT for each child, with the child's gpid in the frame's id.
 */
#ifndef CTM_CORE_HANDOFF_H
#define CTM_CORE_HANDOFF_H

#include "abi.h"
#include "env.h"
#include "image.h"

/**
 * struct ctm_ho_id - identifies one attempt at one handoff
 * @gpid: the process
 * @epoch: the source's ownership epoch; the destination gets @epoch + 1
 * @attempt: attempt number within the epoch; an aborted number is not reused
 * @src_boot: boot id of the source
 * @dst_boot: boot id of the destination
 */
struct ctm_ho_id {
	u64 gpid;
	u32 epoch;
	u32 attempt;
	u64 src_boot;
	u64 dst_boot;
};

bool ctm_ho_id_equal(const struct ctm_ho_id *a, const struct ctm_ho_id *b);

/**
 * ctm_ho_id_supersedes() - check whether a new offer proves that an older attempt was aborted
 * @id: the attempt being offered
 * @old: an attempt that the destination already knows
 *
 * A source starts a new attempt only after it has aborted the previous one.
 *
 * Return: true if @id is a later attempt with the same process, epoch and source boot id. The
 * caller then feeds CTM_HO_EV_SUPERSEDED to the machine of @old.
 */
bool ctm_ho_id_supersedes(const struct ctm_ho_id *id, const struct ctm_ho_id *old);

/**
 * enum ctm_ho_outcome_type - what one node reports about an attempt (wire values)
 * @CTM_HO_UNKNOWN: the node has forgotten the attempt, or has not seen it in this boot
 * @CTM_HO_UNDECIDED: the source has not committed, or the destination is not prepared, yet
 * @CTM_HO_COMMITTED: the source has committed and has not received STARTED
 * @CTM_HO_ABORTED: the source has aborted; the process runs, or has ended, on the source
 * @CTM_HO_RELEASED: the source has destroyed its copy
 * @CTM_HO_RECOVERED: an operator resumed the source's copy; the destination's copy is invalid
 * @CTM_HO_PREPARED: the destination is waiting for COMMIT
 * @CTM_HO_STARTED: the destination has started its copy, which may have ended since
 * @CTM_HO_DISCARDED: the destination has not started its copy and never will
 * @CTM_HO_OUTCOME_MAX: number of values
 */
enum ctm_ho_outcome_type {
	CTM_HO_UNKNOWN		= 0,
	CTM_HO_UNDECIDED	= 1,
	CTM_HO_COMMITTED	= 2,
	CTM_HO_ABORTED		= 3,
	CTM_HO_RELEASED		= 4,
	CTM_HO_RECOVERED	= 5,
	CTM_HO_PREPARED		= 6,
	CTM_HO_STARTED		= 7,
	CTM_HO_DISCARDED	= 8,
	CTM_HO_OUTCOME_MAX
};

/**
 * enum ctm_ho_event_type - input to the source (S) or destination (D) state machine
 * @CTM_HO_EV_OFFER: D: the source offers a process; see the event's ok and error
 * @CTM_HO_EV_ACCEPT: S: the destination accepts the offer
 * @CTM_HO_EV_REFUSE: S: the destination refuses the offer
 * @CTM_HO_EV_BEGIN: D: the image follows
 * @CTM_HO_EV_PREPARED: S: the destination has restored the process
 * @CTM_HO_EV_COMMIT: D: the source has committed
 * @CTM_HO_EV_STARTED: S: the process runs on the destination
 * @CTM_HO_EV_RELEASED: D: the source has destroyed its copy
 * @CTM_HO_EV_ABORT: S, D: the peer sent an ABORT frame or a CTM_REC_ABORT record
 * @CTM_HO_EV_QUERY: S, D: the peer asks for the outcome on this node
 * @CTM_HO_EV_ANSWER: S, D: the peer answers a QUERY
 * @CTM_HO_EV_MESSAGES: number of event types that are messages from the peer
 * @CTM_HO_EV_START: S: begin the attempt
 * @CTM_HO_EV_CONSENTED: S: the home node agrees
 * @CTM_HO_EV_FROZEN: S: the process is frozen
 * @CTM_HO_EV_IMAGE_SENT: S: CTM_REC_END was sent
 * @CTM_HO_EV_RECORD: D: part of the image has arrived
 * @CTM_HO_EV_BUILT: D: CTM_REC_END was read, and all restored threads are waiting
 * @CTM_HO_EV_FAILED: S: the home node refused, or the freeze or the dump failed.
 *                    D: the restorer or the keeper failed or died.
 * @CTM_HO_EV_COPY_DIED: S: the source's copy was killed
 * @CTM_HO_EV_CANCEL: S, D: abort if still possible; the node is going down or a drain gave up
 * @CTM_HO_EV_CONN_LOST: S, D: the connection closed
 * @CTM_HO_EV_PEER_BOOT: S, D: the peer came back with a new boot id
 * @CTM_HO_EV_TIMER: S, D: the machine's deadline has passed; ignored if it comes early
 * @CTM_HO_EV_SUPERSEDED: D: see ctm_ho_id_supersedes()
 * @CTM_HO_EV_RECOVER: S, D: an operator wants the copy on this node to run
 * @CTM_HO_EV_DESTROY: D: an operator wants the copy in limbo discarded
 * @CTM_HO_EV_MAX: number of values
 */
enum ctm_ho_event_type {
	CTM_HO_EV_OFFER,
	CTM_HO_EV_ACCEPT,
	CTM_HO_EV_REFUSE,
	CTM_HO_EV_BEGIN,
	CTM_HO_EV_PREPARED,
	CTM_HO_EV_COMMIT,
	CTM_HO_EV_STARTED,
	CTM_HO_EV_RELEASED,
	CTM_HO_EV_ABORT,
	CTM_HO_EV_QUERY,
	CTM_HO_EV_ANSWER,
	CTM_HO_EV_MESSAGES,	/* Values below this are messages; the rest are local. */
	CTM_HO_EV_START = CTM_HO_EV_MESSAGES,
	CTM_HO_EV_CONSENTED,
	CTM_HO_EV_FROZEN,
	CTM_HO_EV_IMAGE_SENT,
	CTM_HO_EV_RECORD,
	CTM_HO_EV_BUILT,
	CTM_HO_EV_FAILED,
	CTM_HO_EV_COPY_DIED,
	CTM_HO_EV_CANCEL,
	CTM_HO_EV_CONN_LOST,
	CTM_HO_EV_PEER_BOOT,
	CTM_HO_EV_TIMER,
	CTM_HO_EV_SUPERSEDED,
	CTM_HO_EV_RECOVER,
	CTM_HO_EV_DESTROY,
	CTM_HO_EV_MAX
};

/**
 * struct ctm_ho_event - one input to a state machine
 * @type: what happened
 * @now: time in ns; all events of a machine must use the same monotonic clock
 * @id: for messages: the attempt that the message names
 * @outcome: for QUERY and ANSWER: the peer's outcome
 * @boot: for QUERY and ANSWER: the peer's boot id
 * @ok: for OFFER: this node accepts the process
 * @dying: for PREPARED: a task of the source's copy is dying, or its pending signals could not
 *         be read, so the source must not commit. For COMMIT and ANSWER on the destination: a
 *         restored task is dying, so the copy cannot start.
 * @error: for REFUSE, ABORT, FAILED and a refused OFFER: positive errno, which the machine keeps
 *         for the final report
 */
struct ctm_ho_event {
	enum ctm_ho_event_type type;
	u64 now;
	struct ctm_ho_id id;
	enum ctm_ho_outcome_type outcome;
	u64 boot;
	bool ok;
	bool dying;
	int error;
};

/**
 * enum ctm_ho_action - output of the source (S) or destination (D) state machine
 * @CTM_HO_ASK_HOME: S: send CTM_RPC_CONSENT; leads to CONSENTED or FAILED
 * @CTM_HO_SEND_OFFER: S: connect and send OFFER; leads to ACCEPT, REFUSE or CONN_LOST
 * @CTM_HO_FREEZE: S: freeze the process; leads to FROZEN or FAILED
 * @CTM_HO_SEND_IMAGE: S: send BEGIN and the records; leads to IMAGE_SENT, FAILED or CONN_LOST
 * @CTM_HO_SEND_COMMIT: S: send COMMIT; every retransmission must have the same bytes
 * @CTM_HO_SEND_ABORT: S, D: send an ABORT frame, or CTM_REC_ABORT while sending the image
 * @CTM_HO_SEND_RELEASED: S: send RELEASED
 * @CTM_HO_THAW: S: thaw the process
 * @CTM_HO_DESTROY_COPY: S: send SIGKILL to the frozen copy, which must never run again
 * @CTM_HO_QUERY_DEST: S: send QUERY with outcome COMMITTED; may lead to ANSWER
 * @CTM_HO_FORWARD_KILL: S: the source's copy got SIGKILL; forward it to the migrated process
 * @CTM_HO_GIVE_BACK: S: tell the home node that its consent was not used
 * @CTM_HO_REPORT_DONE: S: complete the migration request with success
 * @CTM_HO_REPORT_FAILED: S: fail the migration request with the machine's error
 * @CTM_HO_SEND_ACCEPT: D: send ACCEPT
 * @CTM_HO_SEND_REFUSE: D: send REFUSE
 * @CTM_HO_BUILD: D: wake a restorer; leads to RECORD, BUILT or FAILED
 * @CTM_HO_SEND_PREPARED: D: send PREPARED
 * @CTM_HO_RELEASE: D: take the pending signals and terminal positions from the COMMIT (or the
 *                  ANSWER), then let all threads run
 * @CTM_HO_SEND_STARTED: D: send STARTED
 * @CTM_HO_TELL_HOME: D: send CTM_RPC_MOVED until the home node has received it
 * @CTM_HO_DISCARD: D: make the restored tasks exit
 * @CTM_HO_KILL_COPY: D: kill the running copy, because the source's copy runs instead
 * @CTM_HO_QUERY_SOURCE: D: send QUERY with outcome PREPARED or STARTED; may lead to ANSWER
 * @CTM_HO_SETTLE: D: allow the process to migrate again
 * @CTM_HO_SEND_ANSWER: S, D: send ANSWER with ctm_ho_source_outcome() or ctm_ho_dest_outcome()
 * @CTM_HO_ENTER_LIMBO: S, D: show the process as being in limbo
 * @CTM_HO_LEAVE_LIMBO: S, D: stop showing the process as being in limbo
 * @CTM_HO_ACTION_MAX: one more than the highest value
 *
 * The caller performs the actions of a step in the order of the list. An action cannot fail, but
 * the work that it starts may end in a FAILED event. Sending is best effort: without a connection
 * the caller skips it, and the machines recover through QUERY.
 */
enum ctm_ho_action {
	CTM_HO_ASK_HOME = 1,
	CTM_HO_SEND_OFFER,
	CTM_HO_FREEZE,
	CTM_HO_SEND_IMAGE,
	CTM_HO_SEND_COMMIT,
	CTM_HO_SEND_ABORT,
	CTM_HO_SEND_RELEASED,
	CTM_HO_THAW,
	CTM_HO_DESTROY_COPY,
	CTM_HO_QUERY_DEST,
	CTM_HO_FORWARD_KILL,
	CTM_HO_GIVE_BACK,
	CTM_HO_REPORT_DONE,
	CTM_HO_REPORT_FAILED,

	CTM_HO_SEND_ACCEPT,
	CTM_HO_SEND_REFUSE,
	CTM_HO_BUILD,
	CTM_HO_SEND_PREPARED,
	CTM_HO_RELEASE,
	CTM_HO_SEND_STARTED,
	CTM_HO_TELL_HOME,
	CTM_HO_DISCARD,
	CTM_HO_KILL_COPY,
	CTM_HO_QUERY_SOURCE,
	CTM_HO_SETTLE,

	CTM_HO_SEND_ANSWER,
	CTM_HO_ENTER_LIMBO,
	CTM_HO_LEAVE_LIMBO,
	CTM_HO_ACTION_MAX
};

#define CTM_HO_ACTIONS_MAX	8

struct ctm_ho_actions {
	unsigned int n;
	enum ctm_ho_action list[CTM_HO_ACTIONS_MAX];
};

enum ctm_ho_source_state {
	CTM_HO_SRC_RUNNING,
	CTM_HO_SRC_CONSENT,
	CTM_HO_SRC_OFFERED,
	CTM_HO_SRC_FREEZING,
	CTM_HO_SRC_SENDING,
	CTM_HO_SRC_WAIT_PREPARED,
	CTM_HO_SRC_COMMITTED,
	CTM_HO_SRC_LIMBO,
	CTM_HO_SRC_RELEASED,
	CTM_HO_SRC_ABORTED,
	CTM_HO_SRC_RECOVERED,
	CTM_HO_SRC_MAX
};

enum ctm_ho_dest_state {
	CTM_HO_DST_IDLE,
	CTM_HO_DST_ACCEPTED,
	CTM_HO_DST_INCOMING,
	CTM_HO_DST_PREPARED,
	CTM_HO_DST_LIMBO,
	CTM_HO_DST_STARTED,
	CTM_HO_DST_SETTLED,
	CTM_HO_DST_DISCARDED,
	CTM_HO_DST_REFUSED,
	CTM_HO_DST_MAX
};

/* State timeouts, in ns. Freezing and sending have their own timeouts outside the machine. */
#define CTM_HO_SEC		1000000000ull
#define CTM_HO_T_CONSENT	(15 * CTM_HO_SEC)
#define CTM_HO_T_OFFER		(10 * CTM_HO_SEC)
#define CTM_HO_T_PREPARE	(60 * CTM_HO_SEC)	/* IMAGE_SENT to PREPARED */
#define CTM_HO_T_STARTED	(5 * CTM_HO_SEC)	/* COMMIT to STARTED, then limbo */
#define CTM_HO_T_BEGIN		(30 * CTM_HO_SEC)	/* ACCEPT to BEGIN (the freeze) */
#define CTM_HO_T_STALL		(60 * CTM_HO_SEC)	/* between two RECORDs */
#define CTM_HO_T_QUERY		(2 * CTM_HO_SEC)	/* first query interval; it doubles */
#define CTM_HO_T_QUERY_MAX	(32 * CTM_HO_SEC)
#define CTM_HO_SILENT		3u			/* unanswered queries before limbo */

/**
 * struct ctm_ho_source - the source's state machine for one attempt
 * @id: the attempt; never changes
 * @state: changed only by ctm_ho_source_step()
 * @frozen: FREEZE was issued, so an abort must thaw, even if the freeze failed
 * @consented: the home node was asked, so an abort must return its consent
 * @deadline: when the next TIMER event is due; 0 for never
 * @tries: number of queries since the machine entered limbo
 * @error: positive errno that says why the attempt was aborted
 */
struct ctm_ho_source {
	struct ctm_ho_id id;
	enum ctm_ho_source_state state;
	bool frozen;
	bool consented;
	u64 deadline;
	u32 tries;
	int error;
};

/**
 * struct ctm_ho_dest - the destination's state machine for one attempt
 * @id: the attempt; never changes
 * @state: changed only by ctm_ho_dest_step()
 * @recovered: an operator started the copy, without a COMMIT from the source
 * @outbid: an operator has recovered the source's copy too, with a higher epoch
 * @deadline: when the next TIMER event is due; 0 for never
 * @tries: number of consecutive queries without a useful answer
 * @error: positive errno that says why the copy was refused or discarded
 */
struct ctm_ho_dest {
	struct ctm_ho_id id;
	enum ctm_ho_dest_state state;
	bool recovered, outbid;
	u64 deadline;
	u32 tries;
	int error;
};

void ctm_ho_source_init(struct ctm_ho_source *s, const struct ctm_ho_id *id);
void ctm_ho_dest_init(struct ctm_ho_dest *d, const struct ctm_ho_id *id);

/**
 * ctm_ho_source_step() - feed one event to the source's state machine
 * @s: the machine
 * @ev: the event
 * @out: receives the actions; empty if the event has no effect
 *
 * Context: Any. The caller serializes calls for one machine.
 * Return: 0, or -ESTALE if @ev is a message for another attempt. Nothing changes in that case.
 */
int ctm_ho_source_step(struct ctm_ho_source *s, const struct ctm_ho_event *ev,
		       struct ctm_ho_actions *out);

/**
 * ctm_ho_dest_step() - feed one event to the destination's state machine
 * @d: the machine
 * @ev: the event
 * @out: receives the actions; empty if the event has no effect
 *
 * Context: Any. The caller serializes calls for one machine.
 * Return: 0, or -ESTALE if @ev is a message for another attempt. Nothing changes in that case.
 */
int ctm_ho_dest_step(struct ctm_ho_dest *d, const struct ctm_ho_event *ev,
		     struct ctm_ho_actions *out);

enum ctm_ho_outcome_type ctm_ho_source_outcome(const struct ctm_ho_source *s);
enum ctm_ho_outcome_type ctm_ho_dest_outcome(const struct ctm_ho_dest *d);
/* True in a final state. The caller may then record the outcome and free the machine. */
bool ctm_ho_source_over(const struct ctm_ho_source *s);
bool ctm_ho_dest_over(const struct ctm_ho_dest *d);

/* ---- outcome table ---- */

/**
 * struct ctm_ho_outcome - the remembered outcome of one attempt
 * @id: the attempt; a gpid of 0 marks a free slot
 * @source: true if this node was the source, false if it was the destination
 * @acked: the peer knows the outcome
 * @outcome: UNDECIDED (a reserved slot), COMMITTED, PREPARED, STARTED and RECOVERED are kept
 *           until they are acknowledged. Other outcomes are kept until the slot is needed.
 * @age: value of the table's clock at the last change
 */
struct ctm_ho_outcome {
	struct ctm_ho_id id;
	bool source;
	bool acked;
	enum ctm_ho_outcome_type outcome;
	u64 age;
};

/**
 * struct ctm_ho_outcomes - table of outcomes, protected by one lock of the caller
 * @slot: array provided by the caller
 * @nr: number of entries in @slot
 * @recent: index of the slot that was used last
 * @clock: counts changes, so that the oldest entry can be found
 */
struct ctm_ho_outcomes {
	struct ctm_ho_outcome *slot;
	unsigned int nr;
	unsigned int recent;
	u64 clock;
};

/**
 * ctm_ho_outcome_reserve() - reserve a slot for an attempt before it begins
 * @t: the table
 * @id: the attempt
 * @source: true if this node is the source
 *
 * Return: 0, -EEXIST if the attempt is already known (a late duplicate), or -ENOSPC if too many
 * outcomes are unacknowledged. After an error the attempt must not begin.
 */
int ctm_ho_outcome_reserve(struct ctm_ho_outcomes *t, const struct ctm_ho_id *id, bool source);

/**
 * ctm_ho_outcome_set() - record the outcome of an attempt
 * @t: the table
 * @id: the attempt; ignored if it has no slot
 * @source: true if this node is the source
 * @outcome: the new outcome
 *
 * Call this after every step that changes the outcome.
 */
void ctm_ho_outcome_set(struct ctm_ho_outcomes *t, const struct ctm_ho_id *id, bool source,
			enum ctm_ho_outcome_type outcome);

/**
 * ctm_ho_outcome_query() - answer a QUERY for an attempt that has no state machine
 * @t: the table
 * @id: the attempt
 * @source: true if this node was the source
 * @theirs: the peer's outcome; DISCARDED and RELEASED also acknowledge this node's outcome
 *
 * Return: the recorded outcome, or CTM_HO_UNKNOWN.
 */
enum ctm_ho_outcome_type ctm_ho_outcome_query(struct ctm_ho_outcomes *t,
					      const struct ctm_ho_id *id, bool source,
					      enum ctm_ho_outcome_type theirs);

/**
 * ctm_ho_outcome_ack() - note that the peer knows the outcome, so that its slot can be reused
 * @t: the table
 * @id: the attempt
 * @source: true if this node was the source
 *
 * Call this when RELEASED arrives, or when ABORT arrives for a recovered attempt.
 */
void ctm_ho_outcome_ack(struct ctm_ho_outcomes *t, const struct ctm_ho_id *id, bool source);

/* ---- wire format ---- */

enum ctm_ho_frame_type {
	CTM_HO_FRAME_OFFER	= 1,
	CTM_HO_FRAME_ACCEPT	= 2,
	CTM_HO_FRAME_REFUSE	= 3,
	CTM_HO_FRAME_BEGIN	= 4,
	CTM_HO_FRAME_PREPARED	= 5,
	CTM_HO_FRAME_COMMIT	= 6,
	CTM_HO_FRAME_STARTED	= 7,
	CTM_HO_FRAME_RELEASED	= 8,
	CTM_HO_FRAME_ABORT	= 9,
	CTM_HO_FRAME_QUERY	= 10,
	CTM_HO_FRAME_ANSWER	= 11,
	CTM_HO_FRAME_READY	= 12,
	CTM_HO_FRAME_CHILDREN	= 13,	/* only on CTM_CHANNEL_FORK */
	CTM_HO_FRAME_FILES	= 14,	/* payload as in OFFER */
	CTM_HO_FRAME_LANE	= 15,
	CTM_HO_FRAME_MAX
};

struct ctm_ho_wire_id {
	__le64 gpid;
	__le32 epoch;
	__le32 attempt;
	__le64 src_boot;
	__le64 dst_boot;
};

/**
 * struct ctm_ho_frame - header of a frame
 * @type: enum ctm_ho_frame_type
 * @flags: must be 0
 * @len: number of payload bytes that follow
 * @id: the attempt
 */
struct ctm_ho_frame {
	__le16 type;
	__le16 flags;
	__le32 len;
	struct ctm_ho_wire_id id;
};
static_assert(sizeof(struct ctm_ho_frame) == 40, "wire");

#define CTM_HO_IDENTS_MAX	4096u			/* file identities in one OFFER */
#define CTM_HO_IDENT_BYTES_MAX	(1024u * 1024)		/* their total size */

/* OFFER flags, in addition to CTM_ADOPT_*. */
#define CTM_HO_OFFER_CLUSTER	(1u << 16)	/* requested by the cluster, not by an operator */
#define CTM_HO_OFFER_SELF	(1u << 17)	/* the process called MIGRATE on itself */
#define CTM_HO_OFFER_PRIVILEGED	(1u << 20)	/* see ctm_privileged() */
#define CTM_HO_OFFER_TRIAL	(1u << 21)	/* for explain: the copy must never be prepared */
#define CTM_HO_OFFER_PRECOPY	(1u << 22)	/* early pages precede the image */
#define CTM_HO_OFFER_FETCH	(1u << 23)	/* see CTM_MIGRATE_FETCH */
#define CTM_HO_OFFER_RECALL	(1u << 28)	/* a call of the process works only at home */
#define CTM_HO_OFFER_SUSPENDED	(1u << 29)	/* it arrives suspended */
#define CTM_HO_OFFER_OWN_FLAGS	(CTM_HO_OFFER_CLUSTER | CTM_HO_OFFER_SELF | \
				 CTM_HO_OFFER_SUSPENDED | \
				 CTM_HO_OFFER_PRIVILEGED | CTM_HO_OFFER_TRIAL | \
				 CTM_HO_OFFER_PRECOPY | CTM_HO_OFFER_FETCH | CTM_HO_OFFER_RECALL)
#define CTM_HO_OFFER_FLAGS	(CTM_ADOPT_FLAGS | CTM_HO_OFFER_OWN_FLAGS | CTM_NEEDS_FLAGS)
static_assert(!(CTM_ADOPT_FLAGS & (CTM_HO_OFFER_OWN_FLAGS | CTM_NEEDS_FLAGS)) &&
	      !(CTM_HO_OFFER_OWN_FLAGS & CTM_NEEDS_FLAGS),
	      "the flags of a process share a word with those of its OFFER");
/* The error with which either side aborts a trial that has found no obstacle. */
#define CTM_HO_TRIAL_PASSED	EALREADY

/**
 * struct ctm_ho_pids - a range of pids in an OFFER; see struct ctm_pid_range
 * @first: the first pid
 * @count: the number of pids
 * @floor: the end of the pids that belong to no range
 * @child: for a fork: sequence number of the child with this range; those of later ones follow it
 */
struct ctm_ho_pids {
	__le32 first;
	__le32 count;
	__le32 floor;
	__le32 child;
};

/**
 * struct ctm_ho_offer - OFFER payload: what the destination needs to accept or refuse
 * @abi: the source's CPU and kernel ABI
 * @flags: CTM_ADOPT_*, CTM_HO_OFFER_* and CTM_NEEDS_*
 * @uid: real uid of the leader
 * @gid: real gid of the leader
 * @threads: number of threads in the leader, 1 to CTM_THREADS_MAX
 * @hops: number of completed migrations
 * @ttl: hops left before this migration
 * @rss: estimated number of bytes to send
 * @mono_ns: the process's CLOCK_MONOTONIC at sending; first sample for ctm_ho_clock_offset()
 * @boot_ns: the same for CLOCK_BOOTTIME
 * @cpu_ns: CPU time used so far, on all hosts
 * @nidents: number of file identities in @idents
 * @ident_bytes: size of @idents
 * @comm: command name, padded with NULs
 * @ttl_max: value to which useful work resets the TTL
 * @lease_ms: CPU time allowed without useful work; 0 for no lease
 * @lease_used_ms: part of the lease that is already used
 * @protect_ms: interval between its checkpoints; 0 if it is not protected
 * @family: GPID of the first process of the family
 * @confinement: the restrictions of the task that started it, little-endian like an image record
 * @pids: the process's range of pids
 * @names: the host name and domain name that the process has on the source
 * @forward: its home, if that is not the issuer of its GPID; little-endian like @confinement
 * @protection: with @protect_ms, what the source knows of its checkpoints, or zeros;
 *	little-endian like @confinement
 * @idents: sequence of struct ctm_file_ident
 */
struct ctm_ho_offer {
	struct ctm_abi abi;
	__le32 flags;
	__le32 uid;
	__le32 gid;
	__le32 threads;
	__le32 hops;
	__le32 ttl;
	__le64 rss;
	__le64 mono_ns;
	__le64 boot_ns;
	__le64 cpu_ns;
	__le32 nidents;
	__le32 ident_bytes;
	__u8 comm[CTM_COMM_MAX];
	__le32 ttl_max;
	__le32 lease_ms;
	__le32 lease_used_ms;
	__le32 protect_ms;
	__le64 family;
	struct ctm_confinement confinement;
	struct ctm_ho_pids pids;
	struct ctm_uts_names names;
	struct ctm_forward forward;
	struct ctm_protection protection;
	__u8 idents[];
};
static_assert(sizeof(struct ctm_ho_offer) == 912, "wire");

/**
 * struct ctm_ho_accept - ACCEPT payload
 * @mono_rx: the destination's CLOCK_MONOTONIC when the OFFER arrived
 * @boot_rx: the same for CLOCK_BOOTTIME
 * @mono_tx: the destination's CLOCK_MONOTONIC when this frame was sent
 * @boot_tx: the same for CLOCK_BOOTTIME
 * @nidents: as in the OFFER
 * @wall_s: the destination's CLOCK_REALTIME in seconds, modulo 2^32
 * @bits: bit i is set if the destination has file i. The low bit of each byte comes first, and
 *        unused bits are zero.
 */
struct ctm_ho_accept {
	__le64 mono_rx;
	__le64 boot_rx;
	__le64 mono_tx;
	__le64 boot_tx;
	__le32 nidents;
	__le32 wall_s;
	__u8 bits[];
};
static_assert(sizeof(struct ctm_ho_accept) == 40, "wire");

/**
 * struct ctm_ho_text - REFUSE and ABORT payload
 * @error: positive errno
 * @pad: must be 0
 * @text: the reason, shorter than CTM_REASON_MAX and not NUL-terminated
 */
struct ctm_ho_text {
	__le32 error;
	__le32 pad;
	__u8 text[];
};

/**
 * struct ctm_ho_begin - BEGIN payload: what the keeper needs to create the leader
 * @mono_off_ns: the process's CLOCK_MONOTONIC minus the destination's
 * @boot_off_ns: the same for CLOCK_BOOTTIME
 * @leader: pid of the leader in its PID namespace
 * @pad: must be 0
 * @hole: start of the address range for the restorer; see ctm_hole_ok()
 * @hole_len: size of that range
 *
 * Except in the last attempt, the source sends BEGIN while the process still runs. The image's
 * HEAD record repeats the leader and the hole. If they differ, the attempt fails.
 */
struct ctm_ho_begin {
	__le64 mono_off_ns;
	__le64 boot_off_ns;
	__le32 leader;
	__le32 pad;
	__le64 hole;
	__le64 hole_len;
};
static_assert(sizeof(struct ctm_ho_begin) == 40, "wire");

#define CTM_LANE_BLOCK	(32u * 1024)

/**
 * struct ctm_ho_lane - LANE payload: opens a lane, and is also the answer
 * @number: 1 to CTM_LANES_MAX
 * @lz4: 1 if the sender can use LZ4, else 0
 *
 * A lane is a further connection for the page data of EARLY records. The data of one record is a
 * series of blocks, each led by a __le32. If that is 0, all the rest follows unchanged. Otherwise
 * so many bytes of LZ4 follow, which give the next CTM_LANE_BLOCK bytes, or the rest if it is less.
 */
struct ctm_ho_lane {
	__le32 number;
	__le32 lz4;
};
static_assert(sizeof(struct ctm_ho_lane) == 8, "wire");

/**
 * struct ctm_ho_child - one child that the destination should create
 * @gpid: GPID reserved by the family's home node
 * @index: position of the child in the DIST_FORK call
 * @pad: must be 0
 */
struct ctm_ho_child {
	__le64 gpid;
	__le32 index;
	__le32 pad;
};

/**
 * struct ctm_ho_children - CHILDREN payload; follows an OFFER on CTM_CHANNEL_FORK
 * @index_at: user address at which each child finds its index
 * @count: number of entries in @child, 1 to CTM_FORK_MAX
 * @pad: must be 0
 * @child: the children. They have the same home node as their parent, the gpid in the frame's id.
 */
struct ctm_ho_children {
	__le64 index_at;
	__le32 count;
	__le32 pad;
	struct ctm_ho_child child[];
};
static_assert(sizeof(struct ctm_ho_children) == 16, "wire");

/* A COMMIT carries at most this many signals that arrived after the dump. More prevent a commit. */
#define CTM_HO_PENDING_MAX	256u

/**
 * struct ctm_ho_commit - COMMIT payload; the point of no return
 * @npending: number of entries in @pending
 * @napplied: number of struct ctm_rec_applied after @pending, one for each origin whose signals
 *            were applied after the dump
 * @term_in: terminal input position (struct ctm_term_pos)
 * @term_out: terminal output position
 * @cpu_ns: CPU time used up to the freeze
 * @next_pid: the pid that the process would use next, or 0
 * @pad: 0
 * @pending: signals that arrived after the dump, in order
 */
struct ctm_ho_commit {
	__le32 npending;
	__le32 napplied;
	__le64 term_in;
	__le64 term_out;
	__le64 cpu_ns;
	__le32 next_pid;
	__le32 pad;
	struct ctm_rec_pending pending[];
};
static_assert(sizeof(struct ctm_ho_commit) == 40, "wire");

#define CTM_HO_COMMIT_BYTES_MAX	\
	(sizeof(struct ctm_ho_commit) + CTM_HO_PENDING_MAX * sizeof(struct ctm_rec_pending) + \
	 CTM_APPLIED_MAX * sizeof(struct ctm_rec_applied))

/* Return the @c->napplied entries that follow the pending signals. */
static inline const struct ctm_rec_applied *ctm_ho_commit_applied(const struct ctm_ho_commit *c)
{
	return (const void *)(c->pending + le32_to_cpu(c->npending));
}

/**
 * struct ctm_ho_query - QUERY payload: ask the peer for the outcome of an attempt
 * @from_source: 1 if the sender is the source, 0 if it is the destination
 * @outcome: the sender's outcome; CTM_HO_STARTED has the effect of a STARTED frame
 * @boot: the sender's boot id
 */
struct ctm_ho_query {
	__le32 from_source;
	__le32 outcome;
	__le64 boot;
};

/**
 * struct ctm_ho_answer - ANSWER payload
 * @outcome: the sender's outcome; with CTM_HO_COMMITTED, the COMMIT payload follows
 * @commit_len: size of that payload, or 0
 * @boot: the sender's boot id
 */
struct ctm_ho_answer {
	__le32 outcome;
	__le32 commit_len;
	__le64 boot;
};

void ctm_ho_frame_fill(struct ctm_ho_frame *f, enum ctm_ho_frame_type type,
		       const struct ctm_ho_id *id, u32 payload);
void ctm_ho_frame_id(const struct ctm_ho_frame *f, struct ctm_ho_id *id);

/**
 * ctm_ho_head_check() - validate a frame header before allocating memory for the payload
 * @f: the header; its type must be known, and its length possible for that type
 * @why: receives a static error string on failure
 *
 * Return: 0 or -EBADMSG.
 */
int ctm_ho_head_check(const struct ctm_ho_frame *f, const char **why);

/**
 * ctm_ho_frame_check() - validate a complete frame as untrusted input
 * @buf: header and payload, aligned to 8 bytes
 * @len: number of bytes received
 * @why: receives a static error string on failure
 *
 * This does not validate the file identities in an OFFER; ctm_idents_check() does.
 *
 * Return: 0 or -EBADMSG.
 */
int ctm_ho_frame_check(const void *buf, size_t len, const char **why);

/**
 * ctm_ho_clock_offset() - estimate the offset between two clocks from one round trip
 * @a_tx: clock A when the request was sent
 * @b_rx: clock B when the request arrived
 * @b_tx: clock B when the reply was sent
 * @a_rx: clock A when the reply arrived
 *
 * All four values must be below 2^62.
 *
 * Return: A minus B. The error is at most half the total time in transit.
 */
s64 ctm_ho_clock_offset(u64 a_tx, u64 b_rx, u64 b_tx, u64 a_rx);

#define CTM_HO_SKEW_MAX	60	/* seconds by which the wall clocks of two nodes may differ */

/**
 * ctm_ho_wall_skew() - compare the wall clocks of two nodes
 * @here: this node's clock when the answer arrived, in seconds modulo 2^32
 * @there: the clock in the answer
 * @round_trip: seconds between the request and the answer
 *
 * Return: the seconds by which @there is certainly ahead, or behind if negative. 0 if that is
 * within CTM_HO_SKEW_MAX.
 */
s64 ctm_ho_wall_skew(u32 here, u32 there, u32 round_trip);

#endif /* CTM_CORE_HANDOFF_H */
