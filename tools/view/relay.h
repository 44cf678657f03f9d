/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The relay of one session. It runs on the host as root, outside the capsule, and passes requests
 * from /dev/fuse to the file server. The server belongs to a user, so its replies are untrusted
 * input, and nobody but the job waits for it without a deadline.
 *
 *   relay.c     the mount, the keepers, the connection and the main loop
 *   requests.c  requests and replies; what happens to them in an outage
 *   records.c   the server's records, kept for its successor
 *   tasks.c     what /proc says about the task behind a request
 *   recall.c    cached pages; bringing the job home when it shares a mapped file
 *   ahead.c     the next steps of a path, which home has looked up in advance
 *   sysv_send.c the System V objects of a job that has died
 *
 * One thread does all of this. Only calls that wait for the network or for the view itself run in
 * other threads (see run_aside()).
 */
#ifndef VIEW_RELAY_H
#define VIEW_RELAY_H

#include <linux/fuse.h>

#include "common/view_proto.h"
#include "link.h"

#define SAME_CALL_MS	50	/* a task with the same registers may be in its next call by then */

/**
 * struct relay - the state of the relay
 * @link: to the server
 * @device: /dev/continuum
 * @fuse: /dev/fuse
 * @mount: a mount of the view, or -1 once the last keeper has gone
 * @gpid: the job, or one of the children of a fork
 * @job: its name in messages
 * @uid: its user
 * @privileged: each request has the credentials of its task
 * @shared: the children of a fork share this view
 * @mounting: the first keeper is looking up the mount points
 * @ready: the present server has answered FRAME_BEGIN
 * @has_run: the restore has been committed
 * @told_runs: the present server has had FRAME_RUNS; a job in limbo does not run
 * @said_bye: the last server has ended in order
 * @expired: home has been away for longer than home_timeout
 * @was_dirty: at that time, an open file had data that was not on its disk
 * @lost: changes to files were lost
 * @file_lost: an open file has lost data or a lock
 * @heard: when the last reply arrived, or a frame of a server that is not @ready
 * @unsynced: the boot of home that has unwritten changes of the job, or 0
 * @saving: the boot of home whose stop has to save temporary files of the job, or 0
 * @boot: that of the last server's machine
 * @numbers: the first server's FRAME_NUMBERS, or NULL
 * @numbers_size: its size
 */
struct relay {
	struct link link;
	int device, fuse, mount;
	uint64_t gpid;
	char job[80];
	uint32_t uid;
	bool privileged;
	bool shared, mounting, ready, has_run, told_runs, said_bye, expired, was_dirty, lost, file_lost;
	uint64_t heard, unsynced, saving, boot;
	void *numbers;
	size_t numbers_size;
};

extern struct relay relay;

/* ---- relay.c ---- */

/**
 * run_aside() - make a blocking call in another thread
 * @call: runs in that thread
 * @done: runs afterwards in the main thread
 * @data: passed to both
 */
void run_aside(void (*call)(void *data), void (*done)(void *data), void *data);

/**
 * relay_jobs() - get the jobs that run with this view
 * @gpids: if not NULL, receives their GPIDs, which end with 0; the caller frees the array
 * @all: if not NULL, receives the CTM_HOMEFS_* state bits that all of them have
 *
 * Return: the state bits that any of them has.
 */
uint32_t relay_jobs(uint64_t **gpids, uint32_t *all);
/* Is this task in one of the capsules that have mounted the view? */
bool relay_serves(uint32_t tid);

/* Send a FRAME_PING, and return its number. */
uint64_t relay_ping(uint16_t flags);
bool relay_has_echo(uint64_t ping);

/* Is no task left that could want home's answers? */
bool relay_abandoned(void);

/* A call of @tid is about to fail, so its job cannot succeed. A protected job restarts instead. */
void relay_report_lost_call(uint32_t tid);

/* The mapped file @node, or a change to it, is lost. The job gets SIGBUS before the reply. */
void relay_report_lost_mapping(uint64_t node, int error);

/* ---- requests.c ---- */

/* Handle all requests that /dev/fuse has. Return false if the view is no longer mounted. */
bool requests_read(void);
/* Handle a FRAME_FUSE. */
void requests_take_reply(const struct frame_head *head, struct fuse_out_header *out);
/* Pass a reply to the kernel. */
void requests_deliver(const struct fuse_out_header *out);
/* Bring a new server up to date, and send the unanswered requests again. */
void requests_replay(void);
/* Fail the unanswered requests with EIO. */
void requests_expire(void);
/* Tell the server once that the restore has been committed. */
void requests_note_running(void);
/* Has home all changes to mapped files, and all closes, from before @since? /dev/fuse must be empty. */
bool requests_settled(uint64_t since);
/* The same for the writes of @node, or of all nodes for 0. */
bool requests_written_back(uint64_t node, uint64_t since);
/* Has home left a request unanswered, and been silent, for this long? */
bool requests_stalled(uint64_t ms);
/* End the waits that must not go on. Return true if this has to be called again soon. */
bool requests_watch(void);

/* ---- renumber.c ---- */

/* Handle a FRAME_RENUMBERED. */
void renumber_note(const struct frame_head *head, const struct renumbered *file);
/* Handle a FRAME_COPIES. */
void renumber_closed(const struct frame_head *head, const struct ctm_copy *list);
/* Let the jobs keep the old numbers of all files that were noted. The server runs in @boot. */
void renumber_finish(uint64_t boot);

/* ---- records.c ---- */

void records_store(const struct frame_head *head, const void *data);
void records_replay(void);
/* Return the record of an open file, or NULL. */
const struct file_record *records_file(uint64_t id);
/* Has an open file data that home has not written to its disk? */
bool records_have_dirty(void);
/* May the job hold locks on the node? */
bool records_locked(uint64_t node);
/* Return the born_ns of the node's record, or 0. */
int64_t records_birth(uint64_t node);

/* ---- tasks.c; a tid is one of this node, not of the capsule ---- */

/* Return the pid in its capsule of the task's process, or 0 if it is in no capsule. */
uint32_t task_member(uint32_t tid);
/* Return the GPID of the task's job, or 0. */
uint64_t task_job(uint32_t tid);
/**
 * task_lock_owner() - get the number under which home knows the POSIX locks of a task
 * @tid: the task
 * @table: the lock owner of its request
 * @file: the file handle of its request
 * @locking: it takes a lock, so the table keeps the number until task_closed()
 *
 * Return: the number, or 0 for a task outside the job.
 */
uint64_t task_lock_owner(uint32_t tid, uint64_t table, uint64_t file, bool locking);
void task_closed(uint64_t table, uint64_t file);
/* Has the descriptor table asked for a lock through this file? */
bool task_has_asked(uint64_t table, uint64_t file);
/* Has the file locks under a number that no member would find on another node? */
bool task_locks_orphaned(uint64_t file);
/* Return this node's pid of the process that has this number, or 0. @tid is the task that asks. */
uint32_t task_of_lock_owner(uint32_t tid, uint32_t owner);
/* Is the task asking for a lock of an open file description? */
bool task_locks_file(uint32_t tid);
/* Return a hash of the registers with which the task has entered its system call. */
uint32_t task_call(uint32_t tid);
/* Return the size of the buffer of its getdents(2), or 0 in another call. */
uint32_t task_listing_room(uint32_t tid);
/* Store what is probably the path in its system call, or an empty string. */
void task_path(uint32_t tid, char *path, size_t room);
bool task_is_killed(uint32_t tid);
bool task_is_exiting(uint32_t tid);
/* Get the effective capabilities and the supplementary groups. Return the number of groups. */
size_t task_rights(uint32_t tid, uint64_t *capabilities, uint32_t groups[CREDS_GROUPS_MAX]);

/* ---- recall.c ---- */

/* Deliver a reply once the cached pages of the node in @head are in order. */
void recall_reply(const struct frame_head *head, const struct fuse_out_header *out);
/* If the node's stale pages are being dropped, deliver the reply after that, and return true. */
bool recall_follow_purge(const struct frame_head *head, const struct fuse_out_header *out);
/* Have the node's reads repeated without the cache. Return true if its pages may be refused. */
bool recall_repeat_reads(const struct frame_head *head);
/* Answer a FRAME_CHECK once they are. */
void recall_check(const struct frame_head *head);
/* Send the jobs home, where @path no longer is the file system that this node gives them. */
void recall_for_mount(const char *path);
/* Ask the server whether frozen jobs may go on. Return true if this has to be called again. */
bool recall_watch(void);
/* The server was replaced, and expects no answers to its predecessor's checks. */
void recall_forget_checks(void);
/* Must all replies wait? A writer that was not held up may have changed a mapped file already. */
bool recall_holds_replies(void);
/* Continue what is held back. Return true if this has to be called again within a millisecond. */
bool recall_continue(void);
/* Does a job map the node that @head names? */
bool recall_is_mapped(const struct frame_head *head);
/* Answer the checks whose pages have reached home. Call this right after requests_read(). */
void recall_answer_checks(void);

/* ---- ahead.c ---- */

/* Append the rest of its path to a FUSE_LOOKUP, which must have room for PATH_MAX more bytes. */
void ahead_ask(struct fuse_in_header *in);
/* Handle a FRAME_AHEAD. */
void ahead_store(const struct frame_head *head, const struct fuse_direntplus *entry);
/* The entries that have just come belong to this request, whose reply follows them. */
void ahead_assign(const struct fuse_in_header *in);
/* Return the answer to a FUSE_LOOKUP, or NULL. It is valid until the next call. */
const struct fuse_entry_out *ahead_take(const struct fuse_in_header *in);
/* Drop the entries that have not been used. */
void ahead_drop(void);

/* ---- sysv_send.c ---- */

/* Send more of the objects of the job that this keeper had. Return true once that is over. */
bool sysv_send(pid_t keeper);
bool sysv_is_sending(void);
/* Handle the server's FRAME_OBJECT. */
void sysv_confirmed(void);
void sysv_server_replaced(void);

#endif /* VIEW_RELAY_H */
