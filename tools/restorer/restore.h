/* SPDX-License-Identifier: GPL-2.0 */
/*
 * restore.h - the restorer: a process builds itself from an image
 *
 * The keeper clones the leader-to-be; that child calls restore_enter() and never
 * returns.  It moves into the image's hole, empties its address space, reads the
 * records and does what each says, one file a kind of state, as in
 * module/resource/.  If the capsule has several processes it clones the others (pstree.c),
 * each with a `struct restore` of its own.  Each is single-threaded until threads_start(); the
 * other threads then touch their own slot and `struct restore` only as threads.c says.
 *
 * Whatever goes wrong ends in restore_fail(), which tells the module and exits:
 * so the functions here return nothing that must be checked.
 */
#ifndef RESTORER_RESTORE_H
#define RESTORER_RESTORE_H

#include "str.h"
#include "sys.h"

struct file_obj;
struct area;
struct attachment;
struct timerfd_arm;
struct file_owner;
struct filter;
struct pty_obj;
struct rights;
struct shut;
struct tree_sync;

/** struct special - one of our own vDSO and vvar areas */
struct special {
	__u64 start, end;	/* at present */
	__s64 off;		/* from the start of the vDSO */
	bool vdso;
};
#define SPECIALS_MAX	8

/*
 * A thread's part of the hole.  Its stack is the upper half; a frame for
 * rt_sigreturn, with extended state, is made in the lower one.
 */
struct slot {
	struct ctm_rec_thread rec;
	struct restore *r;
	struct ctm_usage used;
	__u32 xstate_len;	/* 0: none came */
	struct ctm_rec_confined confined;
	__u32 filter;		/* the latest that it has by now */
	struct ctm_last_wait wait;
	char rseq[128] __attribute__((aligned(128)));	/* stands in for the program's rseq area */
};
#define SLOT_FRAME	1536	/* offsets into the slot */
#define SLOT_XSTATE	2048
#define SLOT_XSTATE_MAX	(12u * 1024)
_Static_assert(sizeof(struct slot) <= SLOT_FRAME, "slot");
_Static_assert(SLOT_XSTATE + SLOT_XSTATE_MAX + 64 <= CTM_HOLE_PER_THREAD / 2, "xstate");

struct restore {
	int dev;		/* the landing */
	int master, slave;	/* of the pty, -1: none */
	int host;		/* the host's tree, where ours is home's (homefs.c); -1: it is ours */
	struct ctm_land land;
	unsigned int stage;	/* order of the last record: restore.c */

	/* our place in the hole */
	__u64 base;		/* of the copied program */
	void *stack;		/* its upper end */
	char *recs;		/* CTM_REC_ROOM bytes: records that were given */
	__u32 recs_at, recs_end;	/* those not yet looked at */
	struct ctm_rec *rec;	/* the present one */
	__u64 low, high;	/* free memory: tables grow from low, the rest from high */
	__u64 slots;
	struct special special[SPECIALS_MAX];
	unsigned int nspecial;

	/* which process of the capsule we are: pstree.c */
	struct ctm_rec_tree *tree;	/* NULL: there is but one */
	struct tree_sync *sync;
	unsigned int me;		/* our entry; 0: the leader */
	unsigned int table;		/* that of the last who shares our table of descriptors, and fills it */
	__u32 pid;
	unsigned int threads;		/* that we are to have */

	/* records kept for later */
	struct ctm_rec_head head;
	struct ctm_rec_creds *creds;
	struct ctm_rec_task *task;
	struct ctm_rec_rlimits *rlimits;
	struct ctm_rec_mm *mm;
	struct ctm_rec_itimers *itimers;
	bool have_sighand;
	bool have_usage;	/* else it begins anew */
	struct ctm_usage usage[2];	/* CTM_USAGE_GONE, CTM_USAGE_CHILDREN */

	/* what the keeper's clone has; found out before there is a record */
	bool prepared;		/* bounds, limits and handlers have been seen to by the zygote */
	__u64 cap_own;		/* what this node lets us have */
	__u64 cap_inheritable, cap_bounds;
	struct ctm_rec_rlimits limits;
	int oom_adj;		/* /proc/self/oom_score_adj */
	int dump_filter;	/* /proc/self/coredump_filter */

	int exe_fd;		/* the program, open until its FILE has come; -1: none */
	const char *exe;	/* its path */
	struct file_obj *files;	/* by id - 1 */
	unsigned int nfiles;
	int temp_fd;		/* next place to try for a descriptor that is not the program's */
	struct timerfd_arm *timerfds;
	struct file_owner *owners;
	struct sock_later *socks;
	struct lock *locks;
	struct proc_fd *proc_fds;
	bool proc_files;	/* somebody in the tree has a file below /proc/PID */
	struct rights *rights;	/* for what is written into a socket next */
	struct pty_obj *ptys;	/* the latest first */

	struct attachment *attachments;	/* of System V shared memory: sysv.c */
	struct area *areas;	/* ascending */
	unsigned int nareas;

	struct ctm_rec_posix_timer *timers;
	unsigned int ntimers;
	struct ctm_rec_pending *pending;	/* of single threads: each queues its own */
	unsigned int npending;

	struct filter *filters;	/* by id; NULL: none came */
	void *trapdoor;		/* <linux/continuum.h> */

	unsigned int nthreads;	/* THREAD records seen */
	bool threads_run;
	unsigned int threads_done;	/* atomic; futex */
};

static inline bool restore_fills_table(const struct restore *r)
{
	return r->table == r->me;
}

/** restore_enter() - become the process; the leader-to-be calls it in its own memory.  @code: our code as a file, or -1; @host: as in struct restore */
__attribute__((noreturn)) void restore_enter(int dev, int master, int slave, int code, int host,
					      const struct ctm_land *land);

/** restore_prepare() - for clones that will call that: what is the same in all of them; optional */
void restore_prepare(void);

/** restore_member() - read the records of a member other than the leader, and become it */
__attribute__((noreturn)) void restore_member(struct restore *r);

/** restore_fail() - abort the landing: "restore WHAT: strerror(err)", then exit.  @err: positive */
__attribute__((noreturn, format(printf, 3, 4)))
void restore_fail(struct restore *r, int err, const char *fmt, ...);

/** restore_must() - @ret when it is no error, else restore_fail() */
#define restore_must(r, ret, ...) ({				\
	long ret_ = (ret);					\
	if (sys_failed(ret_))					\
		restore_fail(r, -(int)ret_, __VA_ARGS__);	\
	ret_; })

/** restore_alloc() - zeroed memory in the hole that stays until the end */
void *restore_alloc(struct restore *r, size_t len);
/** restore_pages() - the address of whole pages of that, for @len bytes to be mapped over them */
__u64 restore_pages(struct restore *r, size_t len);
/** restore_keep() - a copy of @len bytes */
void *restore_keep(struct restore *r, const void *data, size_t len);
/** restore_grow() - @len more bytes, zeroed, adjacent to those that the last call gave */
void *restore_grow(struct restore *r, size_t len);

/** restore_elapsed() - ns since the capture, on the process's own clock */
__s64 restore_elapsed(struct restore *r);

/*
 * The functions *_own() come before the first record, while the process still runs
 * at the source: what they do need not be done while it stands still.
 */

/* creds.c: each may only lower */
void creds_bounds(struct restore *r);	/* of the capabilities, as the zygote has them, too */
void creds_own(struct restore *r);
void creds_take(struct restore *r, const struct ctm_rec_creds *rec);
void creds_assume(struct restore *r);	/* ids and file privileges of the process */
/** creds_bare() - nothing but what the process has, while a path of the image is opened; creds_again() ends that */
void creds_bare(struct restore *r);
void creds_again(struct restore *r);
void creds_full(struct restore *r);	/* all that the keeper has, until creds_again() */
void creds_drop(struct restore *r);	/* all that is left, in each thread */

/* task.c */
void task_limits(struct restore *r);	/* and two more in /proc: as the zygote has them, too */
void task_dump_filter(struct restore *r, int value);
void task_take(struct restore *r, const struct ctm_rec_task *rec);
void task_settle(struct restore *r);	/* with the process's credentials: cwd, umask */
void task_finish(struct restore *r);	/* limits, personality, whether it wants orphans */

/* mm.c */
#define NO_HUGE_PAGES	"huge pages (are enough of them free? sysctl vm.nr_hugepages)"
void mm_take(struct restore *r, const struct ctm_rec_mm *rec);
void mm_exe(struct restore *r);
void mm_exe_close(struct restore *r);	/* no FILE has taken it */
void mm_vma(struct restore *r, const struct ctm_rec_vma *rec);
void mm_pages(struct restore *r, const struct ctm_rec_pages *rec);
void mm_finish(struct restore *r);	/* protection, locks */
void mm_vdso(struct restore *r);
void mm_modes(struct restore *r);	/* when nothing more is mapped */

/* files.c */
void files_take(struct restore *r, const struct ctm_rec_file *rec);
void files_watch(struct restore *r, const struct ctm_rec_watch *rec);
int files_map(struct restore *r, __u32 id);	/* a descriptor of a FILE that can be mapped */
void files_name_made(struct restore *r, const char *path);	/* a pipe or socket: it goes if the landing fails */
void files_pidfds(struct restore *r);		/* all members are there */
void files_proc(struct restore *r);		/* all threads of all members are there */
void files_own(struct restore *r);		/* who is told of what happens to them */
void files_sockets(struct restore *r);		/* they have their contents: connected, shut down */

/** files_segment() - the System V id behind a FILE, -1: it is something else */
int files_segment(struct restore *r, __u32 id);

/* file_data.c */
void files_rights(struct restore *r, const struct ctm_rec_rights *rec);
void files_data(struct restore *r, const struct ctm_rec_filedata *rec);

/* fdtable.c */
void files_fd(struct restore *r, const struct ctm_rec_fd *rec);
void files_epoll(struct restore *r, const struct ctm_rec_epoll *rec);
void files_seal(struct restore *r);		/* memfds that may not be written: after their contents */
void files_finish(struct restore *r);		/* only the program's descriptors, and dev, are left */
void files_arm(struct restore *r);		/* timerfds */

/* locks.c */
void locks_take(struct restore *r, const struct ctm_rec_lock *rec);
void locks_finish(struct restore *r);		/* after files_finish() */

/* sysv.c */
void sysv_segment(struct restore *r, const struct ctm_rec_file *rec);
void sysv_data(struct restore *r, __u32 id, const struct ctm_rec_filedata *rec);
void sysv_attach(struct restore *r, __u32 id, const struct ctm_rec_vma *rec);
void sysv_remove(struct restore *r, __u32 id);	/* as soon as nobody has it attached */
void sysv_semaphores(struct restore *r, const struct ctm_rec_semaphores *rec);

/* unix.c */
struct unix_name {
	struct { __u16 family; char path[CTM_SOCKET_NAME_MAX + 1]; } addr;
	int len;		/* of @addr */
};
void unix_name_of(struct restore *r, int fd, struct unix_name *name);
bool unix_listens_for(struct restore *r, int fd, const struct ctm_rec_file *rec);
int unix_socket(struct restore *r, const struct ctm_rec_file *rec);		/* a SOCKET, bound and listening */
/** unix_connection() - @fds: who has connected, who was accepted.  @listener: -1: there is none yet, or any more */
void unix_connection(struct restore *r, const struct ctm_rec_file *rec, int listener, int fds[2]);
void unix_connect(struct restore *r, int fd, int to);

/* ptys.c */
void ptys_take(struct restore *r, const struct ctm_rec_pty *rec);
int ptys_open(struct restore *r, const struct ctm_rec_file *rec);	/* an end of one */
void ptys_control(struct restore *r);		/* we lead a session: take what is its terminal */
void ptys_foreground(struct restore *r);	/* all process groups are there */
void ptys_finish(struct restore *r);		/* all FILEs are there, and the sessions: ours are closed */

/* sig.c */
void sig_own(struct restore *r);	/* no handlers: SIGHAND needs to set only what is one */
void sig_actions(struct restore *r, const struct ctm_rec_sighand *rec);
void sig_pending(struct restore *r, const struct ctm_rec_pending *rec);
void sig_pending_own(struct restore *r, __u32 tid);	/* by thread @tid */

/* timers.c */
void timers_take(struct restore *r, const struct ctm_rec_posix_timer *rec);
void timers_arm(struct restore *r);
/** timers_left() - of @ns at capture, 0 for disarmed; else at least 1 */
__u64 timers_left(struct restore *r, int clock, __u64 ns);
/** timers_due() - the same for timer_settime(2) and timerfd_settime(2), with their @flags */
__u64 timers_due(struct restore *r, int clock, __u64 ns, int *flags);

/* usage.c */
void usage_take(struct restore *r, const struct ctm_usage *rec);
void usage_finish(struct restore *r);	/* behind threads_await(), before limits and timers */

/* seccomp.c */
void seccomp_take(struct restore *r, const struct ctm_rec_filter *rec);
/** seccomp_toward() - the filter behind @from in the chain that ends with @to; 0: none */
__u32 seccomp_toward(const struct restore *r, __u32 from, __u32 to);
/** seccomp_claim() - true for the first who asks: one thread installs a filter, the others inherit it */
bool seccomp_claim(struct restore *r, __u32 id);
void seccomp_install(struct restore *r, __u32 id);
void seccomp_suspend(const struct restore *r);	/* a new thread's first deed */

/* pstree.c */
void tree_take(struct restore *r, const struct ctm_rec_tree *rec);
/** tree_make() - clone the other members.  Returns in the leader only, when all have been made */
void tree_make(struct restore *r);
/** tree_next() - we have all of our records: let the next member read its own */
void tree_next(struct restore *r, const struct ctm_rec_next *rec);
/** tree_table() - until our table of descriptors is the program's; r->dev may be another then */
void tree_table(struct restore *r);
/** tree_whole() - until all members have their memory and their threads */
void tree_whole(struct restore *r);
bool tree_last(const struct restore *r);	/* is no member behind us? */

/* threads.c */
void threads_take(struct restore *r, const struct ctm_rec_thread *rec);
void threads_xstate(struct restore *r, const struct ctm_rec_xstate *rec);
void threads_usage(struct restore *r, const struct ctm_usage *rec);
void threads_confined(struct restore *r, const struct ctm_rec_confined *rec);
/** threads_used() - of the main thread; those of the others stand CTM_HOLE_PER_THREAD apart */
const struct ctm_usage *threads_used(struct restore *r);
void threads_start(struct restore *r);	/* all but the main one */
void threads_await(struct restore *r);	/* they have nothing more to do but wait */
__attribute__((noreturn)) void threads_finish(struct restore *r);	/* the main one: last of all */

/* start.S; hidden: no detour through a table of addresses */
#pragma GCC visibility push(hidden)
__attribute__((noreturn)) void stack_jump(void *top, void (*fn)(void *), void *arg);
long thread_clone(struct clone_args *args, size_t size, void (*fn)(void *), void *arg);
__attribute__((noreturn)) void thread_sigreturn(void *ucontext);
void thread_last_wait(void);
void thread_trapdoor(void *page);
#pragma GCC visibility pop

#endif /* RESTORER_RESTORE_H */
