/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The restorer: a process that rebuilds itself from an image.
 *
 * The keeper clones the future leader, which calls restore_enter() and never returns.  It moves
 * into the hole (an address range that the image leaves free), unmaps everything else, and applies
 * the records.  There is one source file per kind of state, as in module/dump/.
 *
 * If the capsule has several processes, the leader clones the others (pstree.c), and each has its
 * own struct restore.  Until threads_start(), only one thread of a process runs at a time.
 * threads.c describes what the other threads may access.
 *
 * Every error ends in restore_fail(), which informs the module and exits.  Callers therefore have
 * no error returns to check.
 */
#ifndef RESTORER_RESTORE_H
#define RESTORER_RESTORE_H

#include "str.h"
#include "sys.h"
#include <linux/capability.h>

#define NICE_RESTORE	(-20)	/* the priority of a restorer while the process is frozen */

struct file_obj;
struct area;
struct attachment;
struct posix_timer;
struct timerfd_arm;
struct file_owner;
struct filter;
struct forker;
struct pty_obj;
struct rights;
struct tree_sync;

/* One of the restorer's vDSO and vvar areas. */
struct special {
	__u64 start, end;	/* current location */
	__s64 off;		/* offset from the start of the vDSO */
	bool vdso;
};
#define SPECIALS_MAX	8

/*
 * A thread's part of the hole.  The upper half is its stack.  The lower half holds this struct,
 * the rt_sigreturn frame and the extended state.
 */
struct slot {
	struct ctm_rec_thread rec;
	struct restore *r;
	struct ctm_usage used;
	__u32 xstate_len;	/* 0 until the XSTATE record arrives */
	struct ctm_rec_confined confined;
	__u32 set;		/* its credentials */
	struct forker *forker;	/* the thread exists already, or NULL */
	__u32 filter;		/* newest seccomp filter installed so far */
	struct ctm_last_wait wait;
	char rseq[128] __attribute__((aligned(128)));	/* substitute for the program's area */
};
#define SLOT_FRAME	1536	/* offsets into the slot */
#define SLOT_XSTATE	2048
#define SLOT_XSTATE_MAX	(12u * 1024)
_Static_assert(sizeof(struct slot) <= SLOT_FRAME, "slot");
_Static_assert(SLOT_XSTATE + SLOT_XSTATE_MAX + 64 <= CTM_HOLE_PER_THREAD / 2, "xstate");

struct restore {
	int dev;		/* /dev/continuum, bound to this restore */
	int master, slave;	/* the pty, or -1 */
	int host;		/* the host's root if the capsule sees home's files, or -1 */
	struct ctm_land land;
	unsigned int stage;	/* stage of the last record; see rec_stage() */

	/* Layout of the hole */
	__u64 base;		/* start of the copied program */
	void *stack;		/* top of the stack */
	char *recs;		/* record buffer, CTM_REC_ROOM bytes */
	__u32 recs_at, recs_end;	/* unprocessed part of the buffer */
	struct ctm_rec *rec;	/* current record */
	__u64 low, high;	/* free memory: arrays grow from low, the rest from high */
	__u64 slots;
	struct special special[SPECIALS_MAX];
	unsigned int nspecial;

	/* This process's place in the capsule; see pstree.c */
	struct ctm_rec_tree *tree;	/* NULL for a single process */
	struct tree_sync *sync;
	unsigned int me;		/* own entry; 0 is the leader */
	unsigned int table;		/* entry that fills this process's descriptor table */
	__u32 pid;
	unsigned int threads;		/* expected number of threads */

	/* Records saved for later */
	struct ctm_rec_head head;
	struct ctm_rec_creds *sets[CTM_CREDS_MAX];	/* CREDS and OTHER_CREDS */
	unsigned int nsets;
	unsigned int selected, own;	/* the set of the last USE_CREDS; this process's set */
	const struct ctm_rec_creds *creds;	/* the set in use */
	struct ctm_rec_task *task;
	struct ctm_rec_rlimits *rlimits;
	struct ctm_rec_mm *mm;
	struct ctm_rec_platform *platform;	/* or NULL; common to all members */
	struct ctm_rec_itimers *itimers;
	bool have_sighand;
	bool have_usage;	/* if false, the usage counters start afresh */
	struct ctm_usage usage[2];	/* CTM_USAGE_GONE, CTM_USAGE_CHILDREN */

	/* State inherited from the keeper, read before the first record */
	bool prepared;		/* the zygote has handled bounds, limits and handlers */
	__u64 cap_own;		/* capabilities available on this node */
	__u64 cap_inheritable, cap_bounds;
	struct ctm_rec_rlimits limits;
	__u64 xfeatures;
	struct ctm_xfeature xstate[CTM_XFEATURES];	/* this CPU's layout */
	int oom_adj, oom_min;	/* /proc/self/oom_score_adj, and the lowest that it may be set to */
	int dump_filter;	/* /proc/self/coredump_filter */

	bool exe_unnamed;	/* no path leads to the executable: use the file that has the code */
	int exe_fd;		/* the executable, until its FILE record claims it, or -1 */
	const char *exe;	/* its path */
	const char *exe_recorded;	/* the same as in TASK, where it may begin with two slashes */
	const char *cwd;	/* path of the working directory; NULL if it was removed */
	struct file_obj *files;	/* indexed by id - 1 */
	unsigned int nfiles;
	int temp_fd;		/* next number to try for a temporary descriptor */
	__u32 next_fd;		/* lowest number that the next FD record may have */
	struct timerfd_arm *timerfds;
	struct late_watch *watches;
	struct file_owner *owners;
	struct pair_end *ends;
	struct sock_later *socks;
	struct inet_sock *inets;
	struct sock_waiting *waiting;	/* clients that are not accepted yet, in order */
	struct full_name *full_names;	/* of the unix sockets that have relative ones */
	bool listening;		/* sock_listen() has run */
	struct lock *locks;
	struct proc_fd *proc_fds;
	bool proc_files;	/* some member has a file below /proc/PID open */
	struct rights *rights;	/* descriptors for the next socket message */
	struct pty_obj *ptys;	/* newest first */

	struct segment *segments;
	unsigned int segment_naps;	/* see segment_await_end() */
	struct attachment *attachments;	/* System V shared memory; see sysv.c */
	struct file_copy *copies;	/* mapped files that came by content; see mm.c */
	struct area *areas;	/* sorted by address */
	unsigned int nareas;
	struct ctm_rec_range *commons;	/* common memory that is still unclaimed */
	unsigned int ncommons;
	struct window *windows;	/* indexed by id; see early.c */
	unsigned int nwindows;

	struct posix_timer *timers;
	unsigned int ntimers;
	struct ctm_rec_pending *pending;	/* for threads, or with tid 0 for timers_arm() */
	unsigned int npending;
	__u64 timer_signals;			/* signals that timers have in the shared queue */

	struct filter *filters;	/* indexed by id; NULL if there are none */
	void *bypass_page;	/* seccomp bypass page; see <linux/continuum.h> */

	struct forker *forkers;	/* threads that have cloned members; see threads_call() */
	unsigned int nthreads;	/* THREAD records seen */
	unsigned int threads_named;	/* threads that have their ids; atomic; futex */
	unsigned int threads_done;	/* atomic; futex */
};

static inline bool restore_fills_table(const struct restore *r)
{
	return r->table == r->me;
}

/**
 * restore_enter() - turn the calling process into the image's leader
 * @dev: /dev/continuum, bound to this restore
 * @master: master of the capsule's pty, or -1
 * @slave: slave of that pty, or -1
 * @code: a file that holds this program's code, or -1
 * @host: the host's root directory if the capsule sees home's files, or -1
 * @land: the module's description of the restore
 *
 * Context: The caller must not share its address space.
 */
__attribute__((noreturn)) void restore_enter(int dev, int master, int slave, int code, int host,
					      const struct ctm_land *land);

/* Optional: do the setup that is common to all future callers of restore_enter() in advance. */
void restore_prepare(void);

/* Read the records of a member other than the leader, and become that member. */
__attribute__((noreturn)) void restore_member(struct restore *r);

/* Abort the restore with the reason "restore WHAT: strerror(err)" and exit.  @err is positive. */
__attribute__((noreturn, format(printf, 3, 4)))
void restore_fail(struct restore *r, int err, const char *fmt, ...);

/* Evaluate to @ret, or call restore_fail() if @ret is an error. */
#define restore_must(r, ret, ...) ({				\
	long ret_ = (ret);					\
	if (sys_failed(ret_))					\
		restore_fail(r, -(int)ret_, __VA_ARGS__);	\
	ret_; })

/* Like restore_must(), for a call that may be refused.  A lack of memory is no refusal. */
#define restore_try(r, ret, ...) ({				\
	long ret_ = (ret);					\
	if (ret_ == -ENOMEM || ret_ == -EFAULT)			\
		restore_fail(r, -(int)ret_, __VA_ARGS__);	\
	ret_;							\
})

/* Allocate zeroed memory in the hole.  It is never freed. */
void *restore_alloc(struct restore *r, size_t len);
/* Reserve whole pages in the hole for a mapping of @len bytes, and return their address. */
__u64 restore_pages(struct restore *r, size_t len);
/* Copy @len bytes into memory from restore_alloc(). */
void *restore_keep(struct restore *r, const void *data, size_t len);
/* Allocate @len zeroed bytes directly after those from the previous call. */
void *restore_grow(struct restore *r, size_t len);

/* Nanoseconds since the dump, on the process's own clock. */
__s64 restore_elapsed(struct restore *r);

/*
 * creds_own() and sig_own() run before the first record, while the process still runs on the
 * source.  Their work therefore does not add to the time for which it is frozen.
 */

/* creds.c: none of these grants more than the keeper has */
void creds_bounds(struct restore *r);	/* read the bounding set; the zygote may do it */
void creds_own(struct restore *r);
void creds_take(struct restore *r, const struct ctm_rec_creds *rec);
void creds_select(struct restore *r, const struct ctm_rec_use_creds *rec);
void creds_use(struct restore *r, unsigned int set);	/* only before threads_start() */
void creds_member(struct restore *r);	/* make the selected set this process's own, and use it */
/* Change the thread @tid from the set @from to @to, before creds_drop(). */
void creds_thread(struct restore *r, unsigned int from, unsigned int to, __u32 tid);
void creds_raise(struct restore *r, unsigned int cap);	/* in this thread, until creds_lower() */
void creds_lower(struct restore *r);
void creds_drop(struct restore *r, unsigned int set);	/* for good; each thread calls it */

/* Evaluate @call with the capability @cap. A task that @call clones lowers it, too. */
#define with_cap(r, cap, call) ({				\
	long result_;						\
	creds_raise(r, cap);					\
	result_ = (call);					\
	creds_lower(r);						\
	result_; })

/* Evaluate @call, and again with the capability @cap if it fails. */
#define retry_with_cap(r, cap, call) ({				\
	long first_ = (call);					\
	sys_failed(first_) ? with_cap(r, cap, call) : first_; })

/* path.c */
long path_open(struct restore *r, const char *path, unsigned int flags);	/* or -errno */
/* For the working directory.  At home, it is also found if no path leads there. */
long path_open_directory(struct restore *r, const char *path, __u64 ino);
/* Like path_open(), but even an ordinary member follows no link of another user. */
long path_open_trusted(struct restore *r, const char *path, unsigned int flags);
/* The same for the directory of @path.  @base gets the last name. */
long path_open_parent(struct restore *r, const char *path, const char **base);
/* Like path_open() for a checkpoint, whose paths any user may have taken.  @owner had the file then. */
long path_open_saved(struct restore *r, const char *path, unsigned int flags, __u32 owner);
/* Fail if a privileged member is to create or watch @path, and its user could redirect that. */
void path_check(struct restore *r, const char *path);

/* task.c */
void task_limits(struct restore *r);	/* read inherited limits; the zygote may do it */
void task_dump_filter(struct restore *r, int value);
void task_loginuid(struct restore *r, __u32 tid, __u32 uid);	/* called by thread @tid */
void task_take(struct restore *r, const struct ctm_rec_task *rec);
void task_settle(struct restore *r);	/* set cwd and umask, with the process's credentials */
void task_finish(struct restore *r);	/* set limits, personality and the subreaper flag */

/* mm.c */
#define NO_HUGE_PAGES	"huge pages (are enough of them free? sysctl vm.nr_hugepages)"
void mm_take(struct restore *r, const struct ctm_rec_mm *rec);
void mm_exe(struct restore *r);
void mm_exe_close(struct restore *r);	/* close the executable if no FILE claimed it */
void mm_vma(struct restore *r, const struct ctm_rec_vma *rec);
void mm_pages(struct restore *r, const struct ctm_rec_pages *rec);
long mm_map(__u64 at, __u64 len, int prot, int flags, int fd, __u64 off);
long mm_make_writable(__u64 at, __u64 len);
void mm_open(struct restore *r, __u64 start, __u64 end);	/* make private areas writable */
void mm_receive(struct restore *r, __u64 at, __u64 end, bool populate);	/* read page data */
void mm_finish(struct restore *r);	/* apply final protections and locks */
bool mm_is_code(struct restore *r, __u64 start, __u64 len);	/* private, in one r-x area */
void mm_modes(struct restore *r);	/* call after the last mapping */

/* vdso.c */
void vdso_place(struct restore *r);

/* early.c */
void early_round(const struct ctm_rec_round *rec);
void early_window(struct restore *r, const struct ctm_rec_window *rec);
void early_pages(struct restore *r, const struct ctm_rec_early *rec);
void early_sync(struct restore *r);
void early_end(struct restore *r);		/* HEAD has arrived */
/* Return the memfd that holds the early pages of a FILE.  The caller owns it. */
int early_memfd(struct restore *r, const struct ctm_rec_file *rec);
/* Move the first @size bytes of those pages to the mapping @to or, if that is NULL, to @fd. */
void early_fill(struct restore *r, const struct ctm_rec_file *rec, __u64 size, int fd, char *to);
void early_files_end(struct restore *r);	/* free the shared memory that no FILE has taken */
void early_join(struct restore *r, const struct ctm_rec_range *rec);
/* Let the entry @child inherit only the windows that it and its descendants need. */
void early_before_clone(struct restore *r, unsigned int child);
/* Move a part of the window @id into place, instead of mapping it. */
void early_move(struct restore *r, __u32 id, __u64 start, __u64 end, unsigned int prot);
void early_copy(struct restore *r, const struct ctm_rec_range *rec);
void early_release(struct restore *r);

/* common.c */
void common_take(struct restore *r, const struct ctm_rec_range *rec);
void common_claim(struct restore *r, const struct ctm_rec_vma *rec);	/* instead of mapping it */
void common_release(struct restore *r, __u64 below);	/* unmap what is unclaimed up to there */
void common_drop(struct restore *r, const struct ctm_rec_range *rec);

/* files.c */
void files_take(struct restore *r, const struct ctm_rec_file *rec);
/* Open @path with the host's own file tree as the root.  Return the descriptor or -errno. */
long files_open_host(struct restore *r, const char *path, unsigned int flags);
void files_watch(struct restore *r, const struct ctm_rec_watch *rec);
void files_add_watches(struct restore *r);	/* those that files_watch() has put off */
void files_events(struct restore *r, const struct ctm_rec_events *rec);
int files_map(struct restore *r, __u32 id);	/* descriptor of a mappable FILE */
int files_map_read_only(struct restore *r, __u32 id);	/* a memfd; the caller closes it */
/* Have home report the writers of that FILE, if it is in the view.  Return false if it cannot. */
bool files_guard(struct restore *r, __u32 id, bool shared);
/* Have @path, which starts in the directory @dir, removed if the restore fails. */
void files_name_made(struct restore *r, int dir, const char *path);
void files_parents_make(struct restore *r, char *path);		/* create its missing directories */
void files_pidfds(struct restore *r);		/* call when all members exist */
void files_proc(struct restore *r);		/* call when all threads of all members exist */
void files_own(struct restore *r);		/* apply F_SETOWN and O_ASYNC */
void files_sockets(struct restore *r);		/* connect, shut down and hang up what is filled */

/* Return the System V id of a FILE, or -1 if it is not a segment. */
int files_segment(struct restore *r, __u32 id);

/* file_data.c */
void files_rights(struct restore *r, const struct ctm_rec_rights *rec);
void files_data(struct restore *r, const struct ctm_rec_filedata *rec);

/* fdtable.c */
void files_fd(struct restore *r, const struct ctm_rec_fd *rec);
void files_epoll(struct restore *r, const struct ctm_rec_epoll *rec);
void files_seal(struct restore *r);		/* write-seal the memfds, once they are filled */
void files_finish(struct restore *r); /* close all but the program's descriptors and dev */
void files_arm(struct restore *r);		/* arm the timerfds */

/* removed_dir.c: open the directory @path, whose last @removed components no longer exist */
int removed_dir_open(struct restore *r, const char *path, __u32 removed, __u32 mode,
		     unsigned int oflags);

/* locks.c */
void locks_take(struct restore *r, const struct ctm_rec_lock *rec);
void locks_finish(struct restore *r);		/* after files_finish() */

/* sysv.c */
__u32 sysv_segment(struct restore *r, const struct ctm_rec_file *rec);	/* returns its id */
void sysv_early(struct restore *r, __u32 id, const struct ctm_rec_file *rec);
void sysv_data(struct restore *r, __u32 id, const struct ctm_rec_filedata *rec);
void sysv_attach(struct restore *r, __u32 id, const struct ctm_rec_vma *rec);
void sysv_semaphores(struct restore *r, const struct ctm_rec_semaphores *rec);
void sysv_queue(struct restore *r, const struct ctm_rec_queue *rec);

/* unix.c */
struct unix_name {
	struct { __u16 family; char path[CTM_SOCKET_NAME_MAX + 1]; } addr;
	int len;		/* of @addr */
};
void unix_name_of(struct restore *r, int fd, struct unix_name *name);
int unix_socket(struct restore *r, const struct ctm_rec_file *rec); /* create, bind, listen */
void unix_connect(struct restore *r, int fd, int to);
/* Connect a datagram socket to the @len bytes of @path, or else to a closed socket. */
void unix_connect_outside(struct restore *r, int fd, const char *path, __u32 len);

/* sock.c */
int netlink_open(struct restore *r, const struct ctm_rec_file *rec);
void sock_filter_take(struct restore *r, const struct ctm_rec_sock_filter *rec);

/* ptys.c */
void ptys_take(struct restore *r, const struct ctm_rec_pty *rec);
int ptys_open(struct restore *r, const struct ctm_rec_file *rec);	/* open one end */
void ptys_control(struct restore *r);		/* as session leader, acquire the terminal */
void ptys_foreground(struct restore *r);	/* call when all process groups exist */
void ptys_finish(struct restore *r);		/* call when all FILEs and sessions exist */

/* sig.c */
void sig_own(struct restore *r);	/* reset all handlers, so SIGHAND can skip defaults */
void sig_actions(struct restore *r, const struct ctm_rec_sighand *rec);
void sig_pending(struct restore *r, const struct ctm_rec_pending *rec);
void sig_queue(struct restore *r, const struct ctm_rec_pending *rec);
void sig_pending_own(struct restore *r, __u32 tid);	/* called by thread @tid */

/* timers.c */
void timers_take(struct restore *r, const struct ctm_rec_posix_timer *rec);
void timers_arm(struct restore *r);
/* Return true if a timer has sent @signal, and will send it again.  It keeps the pointer. */
bool timers_claim(struct restore *r, const struct ctm_rec_pending *signal);

/* usage.c */
void usage_take(struct restore *r, const struct ctm_usage *rec);
void usage_finish(struct restore *r);	/* after threads_await(), before limits and timers */

/* seccomp.c */
void seccomp_take(struct restore *r, const struct ctm_rec_filter *rec);
/* Return the filter that follows @from in the chain that ends at @to, or 0. */
__u32 seccomp_toward(const struct restore *r, __u32 from, __u32 to);
/* Return true for the first caller only.  One thread installs a filter; others inherit it. */
bool seccomp_claim(struct restore *r, __u32 id);
void seccomp_install(struct restore *r, __u32 id);
void seccomp_suspend(const struct restore *r);	/* a new thread must call this first */

/* pstree.c */
void tree_take(struct restore *r, const struct ctm_rec_tree *rec);
/* Clone the other members.  Returns only in the leader, once all members exist. */
void tree_make(struct restore *r);
__attribute__((noreturn)) void exit_with_status(__u32 status);	/* a wait status */
/* If the leader has left the terminal's session, a member of @pgrp puts that in the foreground. */
void tree_foreground(struct restore *r, int pgrp);
/* This member has read all its records.  Let the next one read. */
void tree_next(struct restore *r, const struct ctm_rec_next *rec);
/* Wait until the descriptor table is filled.  This may change r->dev. */
void tree_table(struct restore *r);
/* Wait until all members have their memory and threads. */
void tree_whole(struct restore *r);
/* Is the member @pid the entry @top, or cloned from it, perhaps through others? */
bool tree_descends(const struct restore *r, __u32 pid, unsigned int top);
bool tree_last(const struct restore *r);	/* is this the last live member? */

/* threads.c */
void threads_layout(struct restore *r);	/* read r->xstate; the zygote may do it */
void threads_take(struct restore *r, const struct ctm_rec_thread *rec);
void threads_xstate(struct restore *r, const struct ctm_rec_xstate *rec);
void threads_usage(struct restore *r, const struct ctm_usage *rec);
void threads_confined(struct restore *r, const struct ctm_rec_confined *rec);
/* The main thread's usage.  The other threads' follow at steps of CTM_HOLE_PER_THREAD. */
const struct ctm_usage *threads_used(struct restore *r);
struct ctm_regs *threads_main_regs(struct restore *r);
/* Have the thread @tid make this call, and wait for it.  Create that thread if necessary. */
void threads_call(struct restore *r, __u32 tid, void (*call)(struct restore *r, unsigned int arg),
		  unsigned int arg);
void threads_start(struct restore *r);	/* create all threads but the main one */
void threads_await(struct restore *r);	/* wait until they are ready for the final wait */
__attribute__((noreturn)) void threads_finish(struct restore *r); /* main thread's last step */

/* entry.S.  Hidden visibility avoids calls through the GOT. */
#pragma GCC visibility push(hidden)
__attribute__((noreturn)) void stack_jump(void *top, void (*fn)(void *), void *arg);
long thread_clone(struct clone_args *args, size_t size, void (*fn)(void *), void *arg);
__attribute__((noreturn)) void thread_sigreturn(void *ucontext);
void thread_last_wait(void);
void thread_seccomp_bypass(void *page);
#pragma GCC visibility pop

#endif /* RESTORER_RESTORE_H */
