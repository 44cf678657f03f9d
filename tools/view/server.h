/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The file server of one session. It runs at home, with the job's credentials. One thread does all
 * but the waiting for locks and for the disk.
 *
 *   server.c   the session, the credentials and the main loop
 *   nodes.c    the inodes that the host's kernel knows
 *   files.c    open files: their handles, their reopening, and their use by other processes
 *   kept.c     temporary files across a reboot
 *   ops.c      the FUSE operations on names and attributes
 *   file_ops.c the FUSE operations on open files
 *   formats.c  the formats of programs that home can run
 *   locks.c    file locks
 *   slow.c     calls that the main loop must not wait for
 *   hung.c     file systems whose server does not answer
 *   sync.c     changes that a crash would lose
 *   sysv_take.c the System V objects of a job that has died
 *
 * The host caches no name and no attribute that a user can change, so each call of the job sees
 * what a call at home would. It caches pages, and asks for the attributes before each read.
 */
#ifndef VIEW_SERVER_H
#define VIEW_SERVER_H

#define FUSE_USE_VERSION 35

#include <fuse_lowlevel.h>
#include <limits.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/stat.h>

#include "link.h"
#include "mounts.h"

/**
 * struct node - an inode that the host's kernel knows
 * @by_id: its key is the FUSE node id
 * @by_ino: its key is the inode number
 * @device: st_dev, or 0 for a node from an earlier server that has not been found again
 * @born_ns: creation time, which tells reused inode numbers apart
 * @mount: for a directory, its mount, because the host allows a directory only one name
 * @mode: as last seen
 * @uid: as last seen
 * @parent: where it was last found, or NULL
 * @name: its name there
 * @likely: node id of the subdirectory that was looked up in it last, or 0
 * @users: lookups by the host, plus nodes that have it as @parent, plus open files
 * @fd: O_PATH descriptor, or -1 if it has to be opened again by name
 * @older: in the list of nodes whose @fd may be closed
 * @newer: the same
 * @used: when @fd was last needed
 * @files: its open files
 * @mtime: as the host's cached pages are known to be good for
 * @ctime: the same
 * @stale: those pages may be out of date although the times are the same
 * @racy: the same while it was @alone, so that only a call without an open can have done it
 * @size: as the host was last told; the job's own truncation sets it to 0
 * @largest: the largest size that the host may still have
 * @unsettled_until: until then, the host must not cache its pages; see sizes.c
 * @hides_writers: see writers_may_hide(); valid while the host caches pages
 * @watch: the state of writers_have_passed()
 * @locked: the job may hold locks on it
 * @mapped: the job may have a mapping of it
 * @held: the job may have an O_PATH descriptor of it, or work in it, so @fd stays open
 * @removed: it is a directory that was found removed when a server stopped
 * @mounted: it is the root of a mount
 * @unmounted: it was one for an earlier server, and this one has found the bare mount point
 * @protected: the host was last told CTM_VIEW_PROTECTED
 * @two_mounts: see CTM_VIEW_TWO_MOUNTS
 * @generated: a read has shown that it has contents although its size is 0
 * @guard: which processes the service should hold up when they open it
 * @unguarded: it needs a guard that the service could not give
 * @alone: it had no other user at the last look, and its guard has reported none since
 * @opened_until: until then, assume that another process is about to have it open
 * @handle: of a directory that files_keep_directory() has put into the table, or 0
 * @unchecked: FRAME_CHECKs that are unanswered
 * @writers_seen: how many of the processes that wait for the answers may write to the file
 * @checking_since: when the oldest check was due, or the time of the openers was renewed
 * @held_since: when the first process began to wait for the unanswered checks, or 0
 * @is_late: the log says that an opener has not got the answer to those checks
 * @gets_name: it is about to be linked
 * @waiting: how many of them hold up a process
 * @kept: an earlier server's copy of it, until its file is open again; or NULL
 * @copied: the relay has a copy of it
 * @named: the relay has the name of its copy on disk
 * @copied_ctime: its change time when that copy was made
 * @stamp: for a file on FUSE, a hash of its attributes when home went down; otherwise 0
 */
struct node {
	struct map_entry by_id, by_ino;
	dev_t device;
	int64_t born_ns;
	uint64_t mount;
	mode_t mode;
	uid_t uid;
	struct node *parent;
	char *name;
	uint64_t likely;
	uint64_t users;
	int fd;
	struct node *older, *newer;
	uint64_t used;
	struct file *files;
	struct timespec mtime, ctime;
	off_t size, largest;
	uint64_t unsettled_until;
	struct { struct node *next; uint64_t generation, blind_until; } watch;
	bool stale, racy, hides_writers, locked, mapped, held, protected, generated, unguarded, alone;
	enum { GUARD_NONE, GUARD_WRITERS, GUARD_ALL } guard;
	uint64_t opened_until;
	uint64_t handle;
	unsigned int unchecked;
	uint64_t writers_seen;
	uint64_t checking_since, held_since;
	bool is_late, gets_name;
	unsigned int waiting;
	struct kept_file *kept;
	bool copied, named, removed, mounted, unmounted, two_mounts;
	struct timespec copied_ctime;
	uint32_t stamp;
};

/**
 * struct file - an open file of the job
 * @by_id: its key is the FUSE file handle
 * @node: its node
 * @next: the node's next open file
 * @record: what the relay keeps of it
 * @written: number of the last write to it
 * @listed: for a directory, the last result of getdents64(2), or NULL
 * @listed_size: its bytes
 * @lost_place: it counts its entries, and may count differently since it was opened again
 */
struct file {
	struct map_entry by_id;
	struct node *node;
	struct file *next;
	struct file_record record;
	uint64_t written;
	char *listed;
	size_t listed_size;
	bool lost_place;
};

/**
 * struct server - the state of the server
 * @link: to the relay
 * @gpid: the job
 * @job: its name in messages
 * @entry: its entry, as of the start of this server
 * @owner: its user
 * @uid: the same, or 0 if each request has the credentials of its task
 * @table: the module's table of open files
 * @table_id: identifies it
 * @boot: identifies this boot of the machine
 * @calls: see service.h
 * @news: the same
 * @unguarded_ns: see server_main(); 0 once the open files have been examined
 * @next_id: for the next node or open file
 * @devices: put device numbers into st_blocks
 * @adopted: this node is not the job's first home, and serves only its estate
 * @begun: FRAME_BEGIN has been answered
 * @runs: the restore has been committed
 * @has_run: programs have used this view before this server began; the job may have left it
 * @undone: a crash has lost changes of a protected job, which will go back to its checkpoint
 * @written_back: when the host has last sent a page of a mapping
 * @unique: of the request that is being executed
 * @rest: if that is a lookup, the steps of its path that follow; NULL if they are unknown
 * @hint: for the next reply: the flags, node and ino of its frame
 * @mounts: from mounts_describe()
 */
struct server {
	struct link link;
	uint64_t gpid;
	char job[80];
	struct ctm_entry entry;
	uid_t owner, uid;
	int table;
	uint64_t table_id, boot;
	int calls, news;
	int64_t unguarded_ns;
	uint64_t next_id;
	bool devices, adopted, begun, runs, has_run, undone;
	uint64_t written_back, unique;
	char *rest;
	struct frame_head hint;
	char mounts[16 * VIEW_TEXT_MAX];
};

extern struct server server;

/* End the main loop's wait. For other threads. */
void server_wake(void);
/* Execute a request that has had to wait. @creds is what hung_defer() has got. */
void server_execute(struct fuse_in_header *in, const void *creds, size_t creds_size);
/* Learn of the processes that have opened guarded files while the server was held up. */
void server_catch_up(void);
/* The same, however recently it was done. Return true if no open can have been missed. */
bool server_read_notices(void);

/* Return the number that a device had when the job arrived on its host. */
dev_t server_device(dev_t real);

#define DELETED		" (deleted)"	/* ends the path in /proc of a removed file */

/* The path by which a descriptor's file can be named. It lasts until the end of the block. */
#define fd_path(fd)	format_fd_path(fd, (char[32]){ 0 })
const char *format_fd_path(int fd, char path[32]);

/* ---- nodes.c; functions that return int give 0 or a descriptor, or -errno ---- */

int nodes_init(void);
/* Return the node, or NULL if the id is unknown. */
struct node *node_of(uint64_t id);
/* Return its O_PATH descriptor, valid during this request. -ESTALE for NULL or a vanished file. */
int node_fd(struct node *node);
/* Get its attributes, in the form for the host. */
int node_stat(struct node *node, struct stat *st);
/**
 * node_enter() - find or create the node of a file, and count one lookup by the host
 * @fd: O_PATH descriptor, which is consumed; a negative value is returned as it is
 * @parent: the directory in which it was found, or NULL
 * @name: its name there
 * @entry: receives the reply for the host
 *
 * Return: 0 or -errno.
 */
int node_enter(int fd, struct node *parent, const char *name, struct fuse_entry_param *entry);
/* The same for a file of this type that was made, and was gone before it could be looked up. */
void node_enter_vanished(mode_t type, struct fuse_entry_param *entry);
/* If the host knows the file @name in @parent, note that it has this name now. */
void node_renamed(struct node *parent, const char *name);
/*
 * Close this file if it was only looked up, or for a directory all such files. NFS renames an open
 * file instead of removing it, which also keeps its directory from being empty.
 */
void nodes_close_file(const struct stat *st);
/* Enter each step of the path that @fd has now. Return its node, with a reference, or NULL. */
struct node *node_enter_path(int fd);
/* Find the files and directories that others have renamed, so that the next server finds them. */
void nodes_follow_renames(void);

/* Home is going down. Note how to recognize an open file that may get another inode number. */
void node_stamp(struct node *node);
/* Open the node's file again, also the user's own if its mode forbids it. Gives an fd or -errno. */
int node_open(struct node *node, int flags);
void node_put(struct node *node, uint64_t count);
/* Call after a change to node->files. */
void node_files_changed(struct node *node);
/* Could the table of open files have another directory with the inode number of @node? */
bool node_has_namesake(const struct node *node);
/* Send the node's record to the relay. */
void node_report(const struct node *node);
void node_set_locked(struct node *node, bool locked);
void node_set_mapped(struct node *node, bool mapped);
/* Keep the node's descriptor until the host forgets it. Return 0. */
int node_hold(struct node *node);
/* The same for a directory that may be a working directory. This can set server.hint. */
void node_note_entered(struct node *node);
/* Close descriptors that have not been used lately. Return true if more will have to be. */
bool nodes_trim(void);
/* Take over a record of an earlier server. Call nodes_connect() after the last. */
void node_restore(uint64_t id, const struct node_record *record, size_t size);
void nodes_connect(void);
/* Is a directory in which the job may work out of reach, because a file system is not mounted? */
bool nodes_lack_mount(void);

/* ---- files.c ---- */

#define OPEN_FOR_EXEC	0x20	/* the kernel's __FMODE_EXEC */

/* Return the open file, or NULL if the id is unknown. */
struct file *file_of(uint64_t id);
/* Return a new descriptor for it, or -EIO if it has been lost. */
int file_fd(const struct file *file);
/**
 * file_enter() - make a descriptor an open file of the job
 * @node: its node
 * @fd: the descriptor, which is consumed; a negative value is returned as it is
 * @info: has the flags of the open, and receives the reply for the host
 *
 * Return: 0 or -errno.
 */
int file_enter(struct node *node, int fd, struct fuse_file_info *info);
void file_release(struct file *file);
/* In a shared view: add the file to the own table of @child. Return its handle there, or -errno. */
long file_assign(struct file *file, uint64_t child);
/* Take it out of that table again, if it is in one. */
void file_unassign(struct file *file);
/* Does the host read and write it without its page cache? */
bool file_bypasses_cache(const struct file *file);
/* Return 0 if a directory can be read at @offset, 1 if that was its end before a reboot, or -EIO. */
int file_check_listing(struct file *file, off_t offset);
/* Store the value of CTM_VIEW_XATTR_PATH for @fd. Return its size, or -errno. */
int file_path(int fd, char reply[CTM_VIEW_PATH_AT + PATH_MAX]);
/* Is @fd on a file system that has no server? */
bool is_local(int fd);
/* Set or remove the guard of @node, whose open files, mappings or names have changed. */
void files_update_guard(struct node *node);
/* Does any file have a guard? */
bool files_guarded(void);
/*
 * If the user cannot reach the directory @node by the path in @reply, put it into the table for the
 * restorer. @reply has @length bytes from file_path(). Return its new length, or -errno.
 */
int files_keep_directory(struct node *node, char reply[CTM_VIEW_PATH_AT + PATH_MAX], int length);

/* Handle CTM_VIEW_XATTR_MAP. Return 0 or -EBUSY. */
int files_map(struct node *node);
/*
 * The job uses @file. If a reboot has lost that, return true and keep the job from exiting with 0:
 * many programs take a read error for the end of their input.
 */
bool file_report_lost(const struct file *file);
/* Note that the file has, or no longer has, data that is only in this machine's memory. */
void file_set_dirty(struct file *file, bool dirty);
/* Update &file_record.fresh_size from a descriptor of the file. With -1, clear it. */
void file_note_size(struct file *file, int fd);
/* The writes up to the number @last are on disk. */
void files_synced(uint64_t last);
/* Write all such data to disk, and give the relay copies of the temporary files. */
void files_sync(bool node_stops);
/* Does this inode come back after a crash, as a file that the relay has or a directory above it? */
bool files_come_back(dev_t device, ino_t inode);
/* Has the job locked a range of some file? A program holds such a lock for a short time. */
bool files_in_transaction(void);
/* Is the open file an ELF program or library? */
bool files_is_program(const struct node *node);
/* Take over a record of an earlier server. Call files_reopen() after the last. */
void file_restore(uint64_t id, const struct file_record *record);
/* Return true if the job has lost a file that it has locked or could write. */
bool files_reopen(uint64_t last_boot);

/* How the host's cached pages of a node take part in a request. */
enum page_use {
	PAGES_VALIDATE,	/* it asks for the attributes, which it does before it reads from them */
	PAGES_FILL,	/* it keeps the data that is read or written */
	PAGES_WRITE_BACK,	/* it writes them, and nothing else has changed the file */
	PAGES_BYPASS,	/* it has written without them */
};

/* Set server.hint for the reply to such a request. */
void files_hint(struct node *node, enum page_use use);

struct own_write {
	bool alone;		/* openers wait, but no other process could write at the start */
	bool is_unchanged;	/* the job alone has the file open, and its time is as last seen */
	uint64_t writers_seen;	/* of the node, at the start */
};

/*
 * These enclose a write of the job, so that it does not pass for the change of another process.
 * They return false if a page of the job would overwrite, or may have overwritten, such a change.
 */
bool files_begin_write(struct node *node, struct own_write *write);
bool files_end_write(struct node *node, const struct own_write *write);
/* Ask the relay whether the job maps a file that another process waits to open. */
void files_opened(uint64_t node, uint64_t since, uint64_t writers);
void files_checked(uint64_t node);
/* Keep such processes waiting while the job's changes to a mapping may still arrive. */
void files_hold_openers(void);
/* Look for other users of the files whose pages the host caches. Return false if there are none. */
bool files_poll(void);

/**
 * adopt_begin() - prepare for the restorer to open a file that the table has from an earlier host
 * @request: the handle in decimal, followed by "c" if a copy in local_paths would do
 * @reply: receives a VIEW_ADOPT_* byte and the path to open
 *
 * Return: the size of the reply, or -errno.
 */
int adopt_begin(const char *request, char reply[PATH_MAX + 1]);
/* If @name is the temporary name of that file, look it up and return true. */
bool adopt_lookup(struct node *parent, const char *name, struct fuse_entry_param *entry);
/* If @node is that file, open it and return true. */
bool adopt_open(struct node *node, struct fuse_file_info *info);
/* If @name is the temporary name, remove it and return true. */
bool adopt_unlink(const char *name);

/* ---- kept.c ---- */

/* Send the relay a copy of the file, if it is a temporary one that only the job uses. */
void kept_send(struct node *node, bool node_stops);
/* Make sure that the relay has an up-to-date copy if the file is mapped, and none otherwise. */
void kept_refresh(struct node *node);
/* The relay's copy of @node, which may be NULL, is out of date. */
void kept_withdraw(struct node *node);
/* Take over a FRAME_KEPT of an earlier server. */
void kept_take(uint64_t id, const void *copy, size_t size);
/* The node stops: if removed_describe() takes the file, send the name of its copy. */
void kept_send_name(struct node *node, bool spare);
/* The host has written pages of @node back: replace the relay's copy, if it has one. */
void kept_written(struct node *node);
/* Open and lock a node that has a copy, or make it again. Gives an fd or -errno. */
int kept_open(struct node *node, int flags);
/* Release the earlier server's copy of @node, if there is one. */
void kept_release(struct node *node);

/* ---- removed.c ---- */

/* In a server that is still root: open that directory. */
void removed_init(void);
/* Describe a removed file, or with @spare one that an update may replace. The caller frees this. */
struct kept_file *removed_describe(const struct node *node, bool spare);
/* Copy the files that have been described. The server exits afterwards. */
void removed_save(uint64_t floor);	/* from removed_floor() */
/* Open a copy with these open(2) flags, and remove it. Gives an fd or -errno. */
int removed_open(const struct kept_file *copy, int flags);
void removed_discard(const struct kept_file *copy);
/* Make @depth nested directories in @parent, and remove them. Return the deepest, or -ESTALE. */
int removed_make_directory(int parent, unsigned int depth);

/* ---- sizes.c ---- */

/* The host gets this @size of the file, or has written up to there. */
void sizes_tell(struct node *node, off_t size);
/* The host raises its own size to @end, which may not be that of the file. */
void sizes_grow(struct node *node, off_t end);
/* The job truncates the file, so the host takes the next size for certain. */
void sizes_empty(struct node *node);
/* Should the host not cache the data of a read that has @got so many bytes? */
bool sizes_are_unsettled(const struct node *node, off_t offset, size_t wanted, size_t got);

/* ---- sync.c ---- */

/* Have the node's file system written to disk later. Return the number of this change. */
uint64_t sync_schedule(const struct node *node);
/* The same for a change that no open file accounts for. @node may be NULL. */
void sync_note_change(const struct node *node);
/* Return the number of the last change. A sync that starts now covers it. */
uint64_t sync_mark(void);
void sync_note_fsync(struct node *node, uint64_t mark);
/* The job has made or written @node, which may be NULL. If it is temporary, it is the job's now. */
void sync_note_written(struct node *node);
/* The same for a file that the job has just renamed to @name. */
void sync_note_renamed(int directory, const char *name);
/* The job has looked up a node, and may depend on its user's temporary files from now on. */
void sync_note_found(struct node *node);
/* It has made @node; with @anew by a call that would not have kept old contents. */
void sync_note_made(struct node *node, bool anew);
/* It has not found @name in @directory. With NULL, it lists that directory. */
void sync_note_missed(struct node *directory, const char *name);
/* Call these before and after @name is removed or replaced, the second with the first's result. */
int sync_begin_removal(int directory, const char *name);
void sync_end_removal(int held);
/* The relay has got or lost the copy of a file. */
void sync_note_copies(void);
/* The server stops in order. The shutdown will write the changes, and save the temporary files. */
void sync_stop(void);
/* Take over the changes that the job has made on earlier nodes, if it has made any. */
void sync_inherit(bool certainly);
/* A detached job outlives a crash, which must not take the files that were just prepared for it. */
void sync_inputs(void);
/* Until the job runs here, its present host makes changes and syncs them. Look at that again. */
void sync_follow(void);
/* Start and finish the writing. Return true if this has to be called again after a while. */
bool sync_continue(void);
/* Return what syncfs(2) says of the mounts that the job has changed. It may run in any thread. */
int sync_take_error(void);
/* sync(2) has written all changes up to @mark. */
void sync_note_all(uint64_t mark);

/* ---- sysv_take.c ---- */

/* Handle a FRAME_OBJECT. */
void sysv_take(const struct frame_head *head, const struct object_frame *object);

/* ---- slow.c ---- */

/**
 * struct slow_call - a request whose system call may take long
 * @call: makes that call, possibly in another thread
 * @reply: then answers @req, in the main thread
 * @req: the request, or NULL
 * @node: its node, which is kept meanwhile
 * @info: for an open
 * @fd: for @call, which closes it
 * @argument: for @call and @reply
 * @mark: for a sync, sync_mark() at its start
 * @waits: @call may wait for another program, so it needs a thread even without guards
 * @result: of @call
 * @next: private
 * @thread: private
 * @unique: private
 * @interrupted: private
 * @returned: private
 */
struct slow_call {
	void (*call)(struct slow_call *slow);
	void (*reply)(struct slow_call *slow);
	fuse_req_t req;
	struct node *node;
	struct fuse_file_info info;
	int fd, result;
	uint64_t argument, mark;
	bool waits;
	struct slow_call *next;
	pthread_t thread;
	uint64_t unique;
	bool interrupted;
	atomic_bool returned;
};

/* Execute a copy of @call. Its reply comes now, or from slow_continue(). */
void slow_start(const struct slow_call *call);

/* Return true if it must be called again soon. */
bool slow_continue(void);

/* Make the call for the request @unique fail with EINTR, if it is still waiting. */
void slow_interrupt(uint64_t unique);
bool slow_is_running(void (*call)(struct slow_call *slow), const struct node *node);

/* ---- hung.c ---- */

/* Find the mounts that have a server. Call this at the start, and when the mounts have changed. */
void hung_read_mounts(void);
/* Might a call on @node, or on @name in it, hold up the main loop? */
bool hung_would_wait(struct node *node, const char *name);
/* The same for the files_poll() that has begun at the time @began. */
bool hung_skips_poll(const struct node *node, uint64_t began);
/* If that is so for this request, keep a copy for server_execute(), and return true. */
bool hung_defer(const struct fuse_in_header *in, const void *creds, size_t creds_size);
/* Drop the request @unique. Return false if it is not waiting. */
bool hung_cancel(uint64_t unique);

/* ---- ops.c, file_ops.c, locks.c ---- */

/* Stands for the name in a FUSE_TMPFILE, which is passed to libfuse as a FUSE_CREATE. */
#define TMPFILE_NAME	"/"

void ops_fill(struct fuse_lowlevel_ops *ops);
void file_ops_fill(struct fuse_lowlevel_ops *ops);
/* Is a slow open of @node under way? */
bool file_ops_is_opening(const struct node *node);
void lock_ops_fill(struct fuse_lowlevel_ops *ops);
/* Reply with 0 or the error in @result, which is -errno if it is negative. */
void reply_result(fuse_req_t req, long result);
/* Convert the result of a system call to that form. */
long checked(long result);

/* Try the locks that requests wait for again. Return the milliseconds until the next try, or -1. */
int locks_retry(void);
/* End the wait of the request @unique. */
void locks_interrupt(uint64_t unique);

/* ---- formats.c ---- */

/* @program is the end of a CTM_VIEW_XATTR_FORMAT. Return 0 if it has a handler, -ENODATA or -EDOM. */
int formats_find(const char *program);

/* ---- writers.c ---- */

/* Can a mapping change the file without changing its times, not even at the first store? */
bool writers_may_hide(const struct node *node);
/* May a writer have closed the file since the last call? The first call says yes. */
bool writers_have_passed(struct node *node);
/* Stop watching the file. */
void writers_forget(struct node *node);

#endif /* VIEW_SERVER_H */
