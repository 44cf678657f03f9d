/* SPDX-License-Identifier: GPL-2.0 */
/*
 * resource.h - what the files of resource/ share while a process is captured
 *
 * One file a kind of state.  ctm_explain_X() names what would stop a move; it
 * runs first on the running process (its word is not final) and again on the
 * frozen one, so that each refusal is written once.  ctm_capture_X() writes the
 * records; it may rely on what ctm_explain_X() has just let pass.
 */
#ifndef CTM_RESOURCE_H
#define CTM_RESOURCE_H

#include <linux/list.h>
#include <linux/mm_types.h>
#include <linux/path.h>
#include <linux/sched.h>
#include <linux/sched/signal.h>
#include "dump/dump.h"
#include "dump/file_id.h"

struct files_struct;
struct super_block;
struct tty_struct;
struct ctm_timer_snap;
struct ctm_tgroups;

/* ---- mm.c: the areas of an address space ---- */

/** struct ctm_area - one area, copied from its vm_area_struct */
struct ctm_area {
	u64 start, end, off;
	u64 vm_flags;
	u32 prot, pkey, huge;		/* as in struct ctm_rec_vma */
	u32 kind;			/* enum ctm_vma_kind, 0: vDSO and vvar */
	u32 flags;			/* CTM_VMA_* */
	struct file *file;		/* referenced, or NULL */
	bool has_anon;			/* may hold private copies of pages */
	bool vdso, vvar;
	u32 id;				/* FILE record, set by ctm_files_classify(); 0: none */
	u64 isize;			/* CONTENT: bytes of the file */
	const char *refused;		/* constant text */
};

struct ctm_areas {
	struct mm_struct *mm;		/* referenced */
	struct ctm_area *a;		/* ascending, kvmalloc'ed */
	unsigned int n, room;
};

/** ctm_areas_get() - list the address space of @t.  Return: 0, -ESRCH (it is gone), -ENOMEM, -E2BIG */
int ctm_areas_get(struct ctm_areas *as, struct task_struct *t);
void ctm_areas_put(struct ctm_areas *as);	/* also of a zeroed one */
void ctm_explain_mm(struct ctm_explain_ctx *x);
/** ctm_tgroups_hole() - a range that is free in each member with its areas.  Return: 0 or -ENOMEM */
int ctm_tgroups_hole(const struct ctm_tgroups *tree, u64 len, u64 *hole);
/** ctm_areas_fork() - leave out what fork(2) does: areas and locks */
void ctm_areas_fork(struct ctm_areas *as);
bool ctm_areas_free(const struct ctm_areas *as, u64 start, u64 len);	/* nothing there? */
int ctm_capture_mm(struct ctm_capture *c);
int ctm_capture_vmas(struct ctm_capture *c);

/* ---- tree.c: the processes of a capsule ---- */

/** struct ctm_tgroup - one of them, or what has to be kept of one (enum ctm_tgroup_kind) */
struct ctm_tgroup {
	struct task_struct *leader;	/* its main thread, or another: ctm_thread_of(); referenced; NULL: a ghost */
	struct task_struct *ended;	/* its main thread, if that has ended before the others */
	struct ctm_tgroup_entry e;	/* but for e.via, which is a place in the list that is sent */
	u32 via;			/* pid of the entry that stands in for the parent that it has lost, or 0 */
	u32 heir;			/* pid of who adopts its orphans when the tree is made again */
	const void *files, *fs;		/* those of @leader, to compare only; NULL: it has ended */
	const char *refused;		/* constant text */
	/* while it is captured, of one that lives */
	struct task_struct **tasks;	/* its live threads, @leader first; borrowed from the capture */
	unsigned int ntasks;
	struct ctm_areas areas;
	struct ctm_pending_mark *mark;
	struct ctm_timer_snap *timers;
	bool stopped;			/* by job control, as the image says */
};

/* in the image one that has ended is there, too, and ends again */
static inline unsigned int ctm_tgroup_threads(const struct ctm_tgroup *m)
{
	return m->ntasks + !!m->ended;
}

struct ctm_tgroups {
	struct ctm_tgroup *m;		/* the capsule's leader first, parents before children */
	unsigned int n, room;
	bool unsettled;			/* somebody was on his way out: look again */
};

/** ctm_tgroups_get() - those of @p, led by @leader.  Return: 0, -ESRCH, -ENOMEM, -E2BIG (more than CTM_TGROUPS_MAX) */
int ctm_tgroups_get(struct ctm_tgroups *tree, struct ctm_process *p, struct task_struct *leader);
/** ctm_tgroups_one() - @leader alone, a thread.  Return: 0 or -ENOMEM */
int ctm_tgroups_one(struct ctm_tgroups *tree, struct task_struct *leader);
void ctm_tgroups_put(struct ctm_tgroups *tree);	/* also of a zeroed one */
/** ctm_tgroups_next() - the next that lives, the first for NULL; NULL behind the last */
struct ctm_tgroup *ctm_tgroups_next(const struct ctm_tgroups *tree, const struct ctm_tgroup *m);
#define ctm_each_tgroup(m, tree) \
	for ((m) = ctm_tgroups_next(tree, NULL); (m); (m) = ctm_tgroups_next(tree, m))
/** ctm_tgroups_table() - the last that has the table of descriptors of @m: they count as its */
struct ctm_tgroup *ctm_tgroups_table(const struct ctm_tgroups *tree, struct ctm_tgroup *m);
/**
 * ctm_tgroups_areas() - list the address space of each
 * @still: they stand still; else any but the first may have ended, and has no areas
 * Return: as ctm_areas_get()
 */
int ctm_tgroups_areas(struct ctm_tgroups *tree, bool still);
/** ctm_keeper_rcu() - PID 1 of @t, which has what the node gives to all; NULL: one has ended.  Under RCU */
struct task_struct *ctm_keeper_rcu(struct task_struct *t);
void ctm_explain_tree(struct ctm_explain_ctx *x, struct ctm_tgroups *tree);
int ctm_capture_tree(struct ctm_capture *c);
int ctm_capture_next(struct ctm_capture *c);

/* ---- pages.c ---- */
u64 ctm_next_guard(struct mm_struct *mm, u64 addr, u64 end, u64 *len);
int ctm_capture_pages(struct ctm_capture *c);

/* ---- fdtable.c, classify.c, files.c: open file descriptions and who refers to them ---- */

/** struct ctm_segment - System V shared memory of the capsule's own (sysv.c) */
struct ctm_segment {
	struct file *file;		/* referenced */
	int id, key;
	u32 mode, uid, gid, maker;
	u64 size;
};

/** struct ctm_open - one open file description, once however many refer to it */
struct ctm_open {
	struct file *file;		/* referenced */
	u32 id;				/* of its FILE record: its place, plus 1 */
	u32 next;			/* id of the next in the same of ctm_files.hash, 0: the last */
	u32 kind;			/* enum ctm_file_kind, 0: not classified */
	u32 peer;
	u32 fds, maps, own;		/* references from descriptors, from areas, and ours */
	u32 flying;			/* and from messages in sockets (SCM_RIGHTS) */
	int fd;				/* the first descriptor, -1: none, ... */
	struct ctm_tgroup *holder;	/* ... and whose that is */
	u64 handle;
	const struct ctm_segment *segment;	/* is one, with that file for its memory */
	const struct ctm_file_ident *ident;	/* PATH, MAPPED: as the destination has it */
	bool home_path;			/* PATH: home's, and it has to be the same inode */
	bool mapped;			/* entry for areas only, apart from the descriptors' */
	bool locked;			/* and so it stays */
	const char *relock;		/* its locks are taken anew; constant text: the refusal, if they cannot be */
	bool in_memory;			/* HOME: mapped from there, shared */
	bool removed;			/* MEMFD: a file that has no name any more (removed.c) */
	const char *shm_name;		/* MEMFD: its name in /dev/shm (named_shm.c), which stays while the members stand still */
	bool again;			/* PIPE: opened more often than pipe(2) does */
	bool named;			/* PIPE: and there is a name for it */
	const struct ctm_open *name_of;	/* SOCKPAIR, SOCKET: the end that has a name, or NULL */
	bool carries;			/* a socket in which descriptors are in flight */
	bool at_end;			/* PATH: a directory that has been read */
	bool unsure;			/* somebody seemed to hold it or its other end */
	char refused[96];		/* why it cannot move, "" when it can */
};

struct ctm_fdent {
	const struct ctm_tgroup *of;
	int fd;
	bool cloexec;
	unsigned int open;		/* index */
	const struct ctm_open *watched_by;	/* the last epoll of which it is an entry */
};

struct ctm_files {
	struct ctm_tgroups *tree;		/* borrowed */
	struct ctm_process *p;		/* borrowed */
	bool at_home;
	bool frozen;
	bool fork;			/* for children, who shall share what is open */
	bool checkpoint;		/* for a process that has no home: see classify_kept() */
	bool unsure;			/* set by ctm_open_outside() */
	bool homefs;			/* paths are home's, wherever it goes */
	bool paths;			/* only what ctm_by_path() says: who runs may close the others meanwhile */
	const struct super_block *home_tree;	/* ctm_home_tree() */
	struct ctm_capture *c;	/* with the idents, or NULL: explaining */
	struct ctm_open *o;
	unsigned int n, room;
	u32 *hash;			/* ids, by file, of those that are not mapped alone */
	unsigned int hash_bits;
	struct ctm_fdent *fd;
	unsigned int nfds, fd_room;
	struct ctm_segment *segment;
	unsigned int nsegments, segments_at;	/* the first one's entry in @o */
	const struct super_block *own_shm;	/* ctm_own_shm() */
	struct path *name;		/* all that has a name there */
	unsigned int nnames;
};

/** ctm_by_path() - is @f a file that has one, and is known by it elsewhere.  Any context */
bool ctm_by_path(const struct file *f);
/** ctm_stay_home() - @o is a file that its home keeps, or refused where it cannot; @what it is, for people */
void ctm_stay_home(struct ctm_files *t, struct ctm_open *o, const char *what);
/** ctm_files_get() - collect descriptors of all members.  Return: 0, -ESRCH, -ENOMEM, -EMFILE */
int ctm_files_get(struct ctm_files *t, struct ctm_tgroups *tree);
void ctm_files_put(struct ctm_files *t);	/* also of a zeroed one */
/**
 * ctm_files_classify() - count references of the members' areas, which have been listed, and
 * decide how each travels.  Return: 0, -ENOMEM, -EMFILE
 */
int ctm_files_classify(struct ctm_files *t);
/** ctm_files_flying() - one more message has @f in it.  Does not sleep.  Return: 0 or -ENOBUFS */
int ctm_files_flying(struct ctm_files *t, struct file *f);
struct ctm_open *ctm_files_find(struct ctm_files *t, const struct file *f);	/* or NULL */
/**
 * ctm_files_add() - add an open file to the table, and take a reference to it
 * @t: the table of open files
 * @f: the file
 * @mapped: only memory areas refer to it; ctm_files_find() does not find such entries
 *
 * Return: the new entry, or NULL if the table is full.
 */
struct ctm_open *ctm_files_add(struct ctm_files *t, struct file *f, bool mapped);
/**
 * ctm_open_as_stream() - in a checkpoint, treat a file as a standard stream, or refuse it
 * @t: the table of open files
 * @o: a file that cannot be opened again
 * @what: the refusal, if it is not a standard stream of the first process
 */
void ctm_open_as_stream(const struct ctm_files *t, struct ctm_open *o, const char *what);
/**
 * ctm_refusal_text() - get the words that end a refusal
 * @checkpoint: whether a checkpoint or a migration is refused
 *
 * Return: a constant string.
 */
const char *ctm_refusal_text(bool checkpoint);
struct ctm_fdent *ctm_files_by_fd(struct ctm_files *t, const struct ctm_tgroup *of, int fd);
/**
 * ctm_open_outside() - does anybody hold this open file who is none of the members?
 * Exact while these stand still; before, a thread of its own in poll() or
 * any other call seems to be somebody.  Who reads /proc/PID/fd does at all times.
 * So t->unsure is set when it says yes.
 */
bool ctm_open_outside(struct ctm_files *t, const struct ctm_open *o);
void ctm_explain_files(struct ctm_explain_ctx *x, struct ctm_tgroups *tree);
int ctm_capture_files(struct ctm_capture *c);	/* FILE, FILEDATA: of all members */
int ctm_capture_fds(struct ctm_capture *c);	/* FD, EPOLL */
#define CTM_FILEDATA_MAX	(128u << 10)
/** ctm_filedata_buf() - where up to CTM_FILEDATA_MAX bytes go before ctm_put_filedata() */
void *ctm_filedata_buf(struct ctm_capture *c);
int ctm_put_filedata(struct ctm_capture *c, u32 id, u64 off, u32 len);

/* ---- rebuilt.c, inotify.c, pipe.c, unix.c, shmem.c, removed.c, pty.c: kinds that are rebuilt ---- */
/** the classifiers return false when it is none of theirs */
bool ctm_anon_classify(struct ctm_files *t, struct ctm_open *o);
bool ctm_pipe_classify(struct ctm_files *t, struct ctm_open *o);
/** ctm_sock_carries() - is @f a unix socket in which descriptors wait to be received?  Any context */
bool ctm_sock_carries(struct file *f);
/** ctm_sock_collect() - ctm_files_flying() for each of these.  Return: as that */
int ctm_sock_collect(struct ctm_files *t, struct ctm_open *o);
/** ctm_sock_classify() - false: it stays at home */
bool ctm_sock_classify(struct ctm_files *t, struct ctm_open *o);
bool ctm_shmem_classify(struct ctm_files *t, struct ctm_open *o);
bool ctm_pty_classify(struct ctm_files *t, struct ctm_open *o);
/** ctm_removed_classify() - false: it is there, or its home keeps it */
bool ctm_removed_classify(struct ctm_files *t, struct ctm_open *o);
bool ctm_is_removed(const struct path *path);
/** ctm_removed_goes() - is @f a removed file that would be carried?  @kept: its home would keep it */
bool ctm_removed_goes(const struct file *f, bool kept, bool fork);
bool ctm_is_shmem(const struct file *f);	/* memfd, shared anonymous memory, SysV */
u32 ctm_huge_shift(const struct file *f);	/* log2 of the size of its hugetlb pages; 0: it has none */
bool ctm_is_anon_shmem(const struct file *f);	/* what mmap(2) makes for MAP_ANONYMOUS */
/** ctm_shmem_outside() - has somebody who is none of the members such memory open? */
bool ctm_shmem_outside(const struct ctm_files *t, struct inode *inode);
bool ctm_shmem_same(const struct file *a, const struct file *b);	/* are these two openings of one? */
/** the fillers complete a FILE record that has the common part */
int ctm_anon_fill(struct ctm_capture *c, const struct ctm_open *o, struct ctm_rec_file *r);
void ctm_pipe_fill(const struct ctm_open *o, struct ctm_rec_file *r);
void ctm_sock_fill(const struct ctm_open *o, struct ctm_rec_file *r);	/* its path, too */
int ctm_shmem_fill(const struct ctm_open *o, struct ctm_rec_file *r, const char **name);
void ctm_removed_fill(const struct ctm_open *o, struct ctm_rec_file *r);
/** ctm_sock_awaits() - is @f a unix socket of this node that is reached by its name? */
bool ctm_sock_awaits(struct file *f);
/** ctm_sock_file() - the file that @o is bound to, if it is a SOCKET; good while @o is held.  Or NULL */
const struct path *ctm_sock_file(const struct ctm_open *o);
/** ctm_same_channel() - are they two ends of one pipe or socket pair? */
bool ctm_same_channel(const struct ctm_open *a, const struct ctm_open *b);
int ctm_pipe_data(struct ctm_capture *c, const struct ctm_open *o);
int ctm_sock_data(struct ctm_capture *c, const struct ctm_open *o);	/* contents of an end */
int ctm_shmem_data(struct ctm_capture *c, const struct ctm_open *o);
int ctm_epoll_entries(struct ctm_capture *c, const struct ctm_open *o);
/** ctm_inotify_classify() - it stays at home or is refused; else it is made anew, with ctm_inotify_watches() */
void ctm_inotify_classify(struct ctm_files *t, struct ctm_open *o);
void ctm_inotify_fill(const struct ctm_open *o, struct ctm_rec_file *r);
/** ctm_inotify_watches() - WATCH records; the process stands still.  Return: -EAGAIN while events wait in it */
int ctm_inotify_watches(struct ctm_capture *c, const struct ctm_open *o);
/** ctm_ptys_put() - PTY records, before all FILEs; the ends get their number */
int ctm_ptys_put(struct ctm_capture *c, struct ctm_files *t);
/** ctm_tty_of() - of which terminal is @f an end?  NULL: of none, or of no pty */
struct tty_struct *ctm_tty_of(const struct file *f);

/* ---- dir.c ---- */
/** ctm_dir_classify() - @o is a directory that has a path: may it go where its reading stands? */
void ctm_dir_classify(struct ctm_files *t, struct ctm_open *o);

/* ---- named_shm.c ---- */
/** ctm_own_shm() - the capsule's own /dev/shm, or NULL: it has none (run --ipc).  To compare only.  May sleep */
const struct super_block *ctm_own_shm(struct ctm_process *p, struct task_struct *leader);
/** ctm_is_named_shm() - is @f memory that has a name there, and goes along? */
bool ctm_is_named_shm(const struct super_block *own_shm, const struct file *f);
/** ctm_names_get() - all that has a name there into @t.  Return: 0, -ENOMEM, -EMFILE (too many) */
int ctm_names_get(struct ctm_files *t);
void ctm_names_put(struct ctm_files *t);
struct file *ctm_name_open(const struct path *name);	/* or an error; whatever its mode */
/** ctm_name_refused() - why memory of that name cannot go along, or NULL */
const char *ctm_name_refused(const struct ctm_files *t, const struct path *name);
bool ctm_named_shm_classify(struct ctm_files *t, struct ctm_open *o);
void ctm_named_shm_fill(const struct ctm_open *o, struct ctm_rec_file *r);

/* ---- sysv.c ---- */
/** ctm_segments_get() - those of the capsule into @t.  Return: 0, -ESRCH, -ENOMEM, -ENOBUFS (too many) */
int ctm_segments_get(struct ctm_files *t);
void ctm_segments_put(struct ctm_files *t);
void ctm_segment_classify(struct ctm_files *t, struct ctm_open *o);
void ctm_segment_fill(const struct ctm_open *o, struct ctm_rec_file *r);
int ctm_capture_semaphores(struct ctm_capture *c);
void ctm_explain_sysv(struct ctm_explain_ctx *x);

/* ---- locks.c ---- */
/** ctm_put_locks() - LOCK records of descriptor @e, whose open file @o has ->relock; the process stands still */
int ctm_put_locks(struct ctm_capture *c, const struct ctm_open *o, const struct ctm_fdent *e);
/**
 * ctm_file_locked() - what holds a member (@fork: and its child would) on @f?
 * Return: CTM_HELD_*
 */
unsigned int ctm_file_locked(struct file *f, const struct ctm_tgroups *tree, bool fork);
#define CTM_HELD_POSIX	(1u << 0)
#define CTM_HELD_FILE	(1u << 1)	/* F_OFD_SETLK: the open file's */
#define CTM_HELD_FLOCK	(1u << 2)
#define CTM_HELD_LEASE	(1u << 3)
/** ctm_put_lockers() - whose POSIX locks home is to hold.  Return: 0 or -ENOMEM */
int ctm_put_lockers(struct ctm_capture *c, struct ctm_files *t);

/* ---- ident.c ---- */
/** ctm_ident_have() - what the list says of @path, if the destination has that file, else NULL */
const struct ctm_file_ident *ctm_ident_have(struct ctm_capture *c, const struct path *path);
/** ctm_homefs() - will paths be home's (--home-fs) where it goes? */
static inline bool ctm_homefs(const struct ctm_process *p, bool fork, bool checkpoint)
{
	return READ_ONCE(p->flags) & CTM_ADOPT_HOMEFS && !fork && !checkpoint;
}
/**
 * ctm_home_tree() - the super block from which a process that is away (--home-fs) has home's files, or NULL
 * To compare with, while @leader lives.
 */
const struct super_block *ctm_home_tree(struct ctm_process *p, struct task_struct *leader);
/** ctm_path() - its path as the process sees it: into @buf of CTM_PATH_MAX, ERR_PTR */
char *ctm_path(const struct path *path, char *buf);
/** ctm_root_of() - the root directory of @t, for path_put().  Return: false: it has ended */
bool ctm_root_of(struct task_struct *t, struct path *root);
/** ctm_open_as() - open @name from the root directory of @t, with the caller's rights.  May sleep; ERR_PTR */
struct file *ctm_open_as(struct task_struct *t, const char *name, int flags);

/* ---- sig.c ---- */
/** ctm_lock_sighand() - siglock of @t, or NULL when it is gone; pair with ctm_unlock_sighand() */
struct sighand_struct *ctm_lock_sighand(struct task_struct *t, unsigned long *flags);
void ctm_unlock_sighand(struct sighand_struct *h, unsigned long *flags);
struct ctm_pending_mark *ctm_pending_mark_new(struct ctm_tgroup *m);
void ctm_pending_mark_free(struct ctm_pending_mark *m);
/** ctm_pending_take() - copy what is queued now; siglock held.  Return: 0 or -ENOBUFS (queues grew: again) */
int ctm_pending_take(struct ctm_pending_mark *m, struct ctm_capture *c);
/** ctm_pending_overruns() - what was taken says what it would when it is read: its timer stays behind */
void ctm_pending_overruns(struct ctm_pending_mark *m, const struct ctm_rec_posix_timer *t, unsigned int n);
int ctm_capture_sighand(struct ctm_capture *c);
int ctm_capture_pending(struct ctm_capture *c);

/* ---- timers.c ---- */
void ctm_explain_timers(struct ctm_explain_ctx *x);
/** ctm_timers_take() - read timers and pending signals in one instant */
int ctm_timers_take(struct ctm_capture *c);
int ctm_capture_timers(struct ctm_capture *c);

/** ctm_cpu_times() - ns of CPU time of @leader's group; exact while no thread of it is on a CPU */
void ctm_cpu_times(struct task_struct *leader, u64 *user, u64 *all, u64 *runtime);

/* ---- usage.c ---- */
int ctm_capture_usage(struct ctm_capture *c);
int ctm_capture_thread_usage(struct ctm_capture *c, struct task_struct *t, u32 tid);

/* ---- regs_x86.c ---- */
void ctm_explain_regs(struct ctm_explain_ctx *x, struct task_struct *t);
int ctm_capture_threads(struct ctm_capture *c);
int ctm_xstate_get(struct task_struct *t, void **data, u32 *len);	/* kvfree it */
u64 ctm_xstate_features(const void *data, u32 len);
/** ctm_capture_regs() - registers, mask and restart of @t into @w */
int ctm_capture_regs(struct ctm_capture *c, struct task_struct *t, struct ctm_land_thread *w);

/* ---- seccomp.c ---- */
/** ctm_seccomp_stop() - why what confines thread @t cannot go along, or NULL.  Does not sleep; takes its siglock */
const char *ctm_seccomp_stop(struct task_struct *t);
int ctm_capture_seccomp(struct ctm_capture *c);	/* FILTER, CONFINED */

/* ---- task.c, creds.c, ns.c ---- */
void ctm_explain_task(struct ctm_explain_ctx *x);
int ctm_capture_task(struct ctm_capture *c);
int ctm_capture_rlimits(struct ctm_capture *c);
void ctm_thread_fill(struct ctm_capture *c, struct task_struct *t, struct ctm_rec_thread *r);
void ctm_explain_creds(struct ctm_explain_ctx *x);
int ctm_capture_creds(struct ctm_capture *c);
void ctm_explain_ns(struct ctm_explain_ctx *x);

/* ---- the state of a capture, c->priv ---- */

struct ctm_capture_state {
	struct task_struct **tasks;	/* references of its own; grouped by member */
	unsigned int ntasks;
	struct ctm_tgroups tree;
	struct ctm_tgroup *now;		/* whose records are written; c->leader is its main thread */
	struct ctm_files files;
	struct pid_namespace *ns;	/* of the leader; lives as long as its tasks */
	u64 head_ns;			/* ktime_get_ns() of the clocks in HEAD */
	struct xarray sent;		/* pages.c: of members, by frame */
};

static inline struct ctm_capture_state *ctm_state(const struct ctm_capture *c)
{
	return c->priv;
}

static inline struct ctm_tgroup *ctm_present(const struct ctm_capture *c)
{
	return ctm_state(c)->now;
}

/**
 * ctm_from_head() - what a timer has just been seen to have @left, in ns, as the image has it: from HEAD on
 * Seconds lie between the two when others' pages came first.  Not for CPU time.  0 stays 0: disarmed
 */
static inline u64 ctm_from_head(const struct ctm_capture *c, u64 left)
{
	return left ? left + (ktime_get_ns() - ctm_state(c)->head_ns) : 0;
}

/** ctm_fail() - leave the cause in c->why; returns @err */
__printf(3, 4) int ctm_fail(struct ctm_capture *c, int err, const char *fmt, ...);

/**
 * ctm_put_record() - write the record whose payload is in c->buf, after the room for its header
 * @c: the dump
 * @type: the kind of record
 * @flags: CTM_REC_F_*
 * @len: bytes of payload
 *
 * Return: 0 or a negative errno.
 */
int ctm_put_record(struct ctm_capture *c, enum ctm_rec_type type, u16 flags, u32 len);

#endif /* CTM_RESOURCE_H */
