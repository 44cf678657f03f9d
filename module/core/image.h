/* SPDX-License-Identifier: GPL-2.0 */
/*
 * image.h - a process as typed records plus pages
 *
 * One format for what a handoff sends and what a checkpoint writes.  The
 * capture (module/resource/) writes it, ctm_image_check() (image.c) judges each
 * record as input from an enemy, the restorer (tools/restorer/) builds from it.
 *
 * A stream is a sequence of records: struct ctm_rec, then `len` bytes of
 * payload, and for CTM_REC_PAGES then count * 4096 bytes of raw pages.  It
 * decodes without dialogue: every record refers only to ids that came before.
 * Order: HEAD, TREE?, CREDS, TASK, RLIMITS, MM, PTY*, { FILE, RIGHTS, FILEDATA, WATCH, SEMAPHORES }*, FD*,
 * { EPOLL, LOCK }*, TTY?, VMA*, SIGHAND, POSIX_TIMER*, ITIMERS, USAGE*, { THREAD, XSTATE, USAGE? }* (main thread first),
 * FILTER*, CONFINED*, { PAGES, FILEDATA }*, PENDING*, then for each other member of a TREE { NEXT, TASK,
 * RLIMITS, MM, FD*, { EPOLL, LOCK }*, VMA*, ... PENDING* }, then APPLIED*, RESULT?, WAITS?, END.
 *
 * What the members of a tree share (credentials, open files) stands once, before the first
 * that has it.
 *
 * All numbers are little-endian; structures are naturally aligned, padding is
 * explicit and zero.  An image is for x86-64 only, so they are read in place.
 * Numbers of retired records stay reserved.  An unknown record with
 * CTM_REC_F_MUST is refused, without it skipped.
 */
#ifndef CTM_CORE_IMAGE_H
#define CTM_CORE_IMAGE_H

#include "env.h"
#include <linux/continuum.h>

#define CTM_IMAGE_MAGIC		0x31474d494d544301ull	/* "\1CTMIMG1" */
#define CTM_IMAGE_VERSION	4
#define CTM_PAGE		4096u

/* the longest record: header and payload */
#define CTM_REC_MAX		(256u * 1024)
/* pages in one PAGES record: 2 MiB */
#define CTM_PAGES_MAX		512u
#define CTM_THREADS_MAX		4096u
#define CTM_TGROUPS_MAX		1024u	/* entries of a TREE */
#define CTM_FILES_MAX		65536u
#define CTM_CPUS_MAX		1024u	/* to which a thread may be bound */
#define CTM_PATH_MAX		4096u

/*
 * The restorer's hole: a free range of the captured address space in which the
 * restorer lives while it builds.  The keeper and restorer program itself is
 * linked at CTM_KEEPER_BASE; the hole must not touch that range, and must lie
 * below CTM_HOLE_TOP, away from where the kernel puts the keeper's own stack
 * and vDSO.
 */
#define CTM_HOLE_BYTES		(2ull << 20)
#define CTM_HOLE_PER_THREAD	(32ull << 10)
#define CTM_HOLE_BOTTOM		0x0000001000000000ull
#define CTM_HOLE_TOP		0x0000700000000000ull
/** ctm_hole_ok() - a place for a restorer of @threads threads, of which it may have room for more */
bool ctm_hole_ok(u64 hole, u64 hole_len, u32 threads);
#define CTM_KEEPER_BASE		0x0000002000000000ull
#define CTM_KEEPER_BYTES	(64ull << 20)

enum ctm_rec_type {
	CTM_REC_HEAD		= 1,
	CTM_REC_CREDS		= 2,
	CTM_REC_TASK		= 3,
	CTM_REC_RLIMITS		= 4,
	CTM_REC_MM		= 5,
	CTM_REC_FILE		= 6,
	CTM_REC_FILEDATA	= 7,
	CTM_REC_FD		= 8,
	CTM_REC_TTY		= 9,
	CTM_REC_VMA		= 10,
	CTM_REC_SIGHAND		= 11,
	CTM_REC_POSIX_TIMER	= 12,
	CTM_REC_ITIMERS		= 13,
	CTM_REC_THREAD		= 14,
	CTM_REC_XSTATE		= 15,
	CTM_REC_PAGES		= 16,
	CTM_REC_PENDING		= 17,
	CTM_REC_END		= 18,
	CTM_REC_EPOLL		= 19,	/* an entry of an epoll FILE, after the FDs */
	CTM_REC_APPLIED		= 20,	/* for the module, not the restorer; may be left out */
	CTM_REC_RESULT		= 21,	/* the same */
	CTM_REC_WAITS		= 22,	/* the same */
	CTM_REC_TREE		= 23,	/* several processes in the capsule */
	CTM_REC_NEXT		= 24,	/* what follows is the next member's */
	CTM_REC_SEMAPHORES	= 26,	/* a set of System V */
	CTM_REC_USAGE		= 25,	/* struct ctm_usage; may be left out: it begins anew */
	CTM_REC_PTY		= 27,	/* a pseudo terminal, before the FILEs that are its ends */
	CTM_REC_FILTER		= 28,	/* of seccomp(2) */
	CTM_REC_CONFINED	= 29,	/* which of these a thread has */
	CTM_REC_RIGHTS		= 30,	/* descriptors in flight */
	CTM_REC_WATCH		= 31,	/* of an inotify FILE */
	CTM_REC_LOCK		= 32,	/* of a file, after the FDs */
	CTM_REC_ABORT		= 0x7fff, /* anywhere: no more will come; struct ctm_rec_abort */
};

#define CTM_REC_F_MUST		(1u << 0)

/** struct ctm_rec - header of a record */
struct ctm_rec {
	__u16 type;
	__u16 flags;
	__u32 len;		/* payload bytes, without this header */
};

/**
 * ctm_rec_room() - bytes that a record of @len takes where several lie in memory
 * (CTM_IOC_RECORD): each is aligned, and has a zero byte behind it.
 */
static inline size_t ctm_rec_room(size_t len)
{
	return (len + 8) & ~(size_t)7;
}
#define CTM_REC_ROOM		(CTM_REC_MAX + 8)	/* of the longest */

/**
 * struct ctm_rec_head - what must be known before anything is built
 * @mono_ns, @boot_ns: the process's clocks at capture, as it sees them
 *          (in a handoff the module computes the landing's offsets from a
 *          round trip with the source instead).  What timers have left counts from then
 * @hole:   see CTM_HOLE_*; see ctm_hole_ok()
 * @leader: pid in the PID namespace
 * @threads: of the leader; the members of a TREE each have their own number
 * @xfeatures: mask of extended state components in the XSTATE records
 * @vdso_id: build id of the vDSO
 */
struct ctm_rec_head {
	__u64 magic;
	__u32 version;
	__u32 flags;		/* CTM_ADOPT_* */
	__u64 gpid;
	__u32 epoch;
	__u32 leader;
	__u32 threads;
	__u32 uid;
	__s64 mono_ns;
	__s64 boot_ns;
	__u64 hole;
	__u64 hole_len;
	__u64 xfeatures;
	__u8 vdso_id[20];
	__u32 xstate_size;
};

/**
 * enum ctm_tgroup_kind - what stands behind an entry of a TREE
 * @CTM_TGROUP_LIVE:   a process, the records of which follow in the order of the entries
 * @CTM_TGROUP_ZOMBIE: one that has ended, and for which its parent has not waited yet
 * @CTM_TGROUP_GHOST:  none: the number of a process group or session that has outlived its leader, or a
 *                     spare one, for the parent that orphans have lost.  It is there for as long as
 *                     it takes to make these, and to join it
 */
enum ctm_tgroup_kind {
	CTM_TGROUP_LIVE		= 1,
	CTM_TGROUP_ZOMBIE	= 2,
	CTM_TGROUP_GHOST	= 3,
};

#define CTM_SHARES_FILES	(1u << 0)	/* CLONE_FILES */
#define CTM_SHARES_FS		(1u << 1)	/* CLONE_FS */

/**
 * struct ctm_rec_tree - the processes of a capsule, the leader first, parents before children
 * @threads: of all live members together
 * @pid:  all numbers are of the PID namespace
 * @ppid: that of an entry before it that lives; of the leader, and of what was orphaned, 1: the keeper
 * @pgid: 1, or that of an entry that is in it; own, of a GHOST and of who leads a session
 * @sid:  its own pid; or that of @via, if it has one; or that of its parent (the keeper's is 1); or, if the
 *        parent leads a session, that of the parent's parent
 * @via:  0, or of an orphan from another session than its parent's: the index of an entry before it that
 *        does not live and has no @via, whose child it is made, to be adopted when that one ends.  Not of a GHOST
 * @status: ZOMBIE: as wait4(2) tells it, of a signal by default deadly; its flag of a core
 *        file is not kept
 * @exit_signal: to its parent when it ends
 * @shares: LIVE, without @via: CTM_SHARES_*, what it has in common with its parent.  The FDs and EPOLLs
 *        of one table of descriptors come with the last entry that has it
 * @nthreads: LIVE: its threads; else 0
 */
struct ctm_rec_tree {
	__u32 members;		/* entries */
	__u32 threads;
	struct ctm_tgroup_entry {
		__u32 pid, ppid, pgid, sid;
		__u16 kind;		/* enum ctm_tgroup_kind */
		__u16 via;
		__u32 status;
		__u16 exit_signal;
		__u16 shares;
		__u32 nthreads;
	} member[];
};

/**
 * struct ctm_rec_next - the records of this member follow, from TASK on
 * Whether it is the entry whose turn it is, is for the reader to see, who has kept the TREE
 */
struct ctm_rec_next {
	__u32 pid;
	__u32 nthreads;
};

#define CTM_GROUPS_MAX	1024u
/** struct ctm_rec_creds - credentials, the same for all threads and members (else refused) */
struct ctm_rec_creds {
	__u32 ruid, euid, suid, fsuid;
	__u32 rgid, egid, sgid, fsgid;
	__u64 cap_inheritable, cap_permitted, cap_effective, cap_bset, cap_ambient;
	__u32 securebits;
	__u32 no_new_privs;	/* all have it; else CONFINED says who has */
	__u32 ngroups;
	__u32 pad;
	__u32 groups[];
};

/** struct ctm_rec_task - what the thread group as a whole has */
struct ctm_rec_task {
	__u32 pgid;		/* in the PID namespace; the keeper (1) leads the session.  A TREE says it, too */
	__u32 umask;
	__u32 personality;
	__s32 oom_score_adj;
	__u32 dumpable;
	__u32 child_subreaper;
	__u32 stopped;		/* the stop signal, when it was job-control stopped */
	__u32 cwd_len;		/* path, without NUL, follows; then the exe's path */
	__u32 exe_len;
	__u32 stop_told;	/* stopped, and its parent has waited for that */
	char paths[];
};

struct ctm_rec_rlimits {
	struct { __u64 cur, max; } lim[16];	/* index: RLIMIT_* */
};

/* what holds for memory that is mapped later */
#define CTM_MM_LOCK		(1u << 0)	/* mlockall(MCL_FUTURE) */
#define CTM_MM_LOCK_ONFAULT	(1u << 1)	/* with MCL_ONFAULT */
#define CTM_MM_NO_EXEC_GAIN	(1u << 2)	/* PR_SET_MDWE */
#define CTM_MM_NO_INHERIT	(1u << 3)	/* with PR_MDWE_NO_INHERIT */
/* and above them what a core dump would have: /proc/PID/coredump_filter, core(5) */
#define CTM_MM_DUMP_SHIFT	4
#define CTM_MM_DUMP_BITS	9

#define CTM_AUXV_MAX	64u
/** struct ctm_rec_mm - for PR_SET_MM_MAP */
struct ctm_rec_mm {
	__u64 start_code, end_code, start_data, end_data, start_brk, brk;
	__u64 start_stack, arg_start, arg_end, env_start, env_end;
	__u32 thp_disable;
	__u16 barriers;		/* of membarrier(2), its commands for what it has registered */
	__u16 modes;		/* CTM_MM_* */
	__u64 vdso, vdso_len;	/* addresses to move vDSO and vvar to, 0: none */
	__u64 vvar, vvar_len;	/* all vvar-like areas, adjacent, as one range */
	__u32 nauxv;		/* in u64 */
	__u32 pkeys;		/* protection keys that it has allocated, a bit each; never 0 */
	__u64 auxv[];
};

/* in a checkpoint: the handle of the standard stream fd, which it gets from whoever restores it */
#define CTM_STREAMS		3
#define CTM_STREAM(fd)		((fd) + 1)

/**
 * enum ctm_file_kind - how an open file is rebuilt
 * @CTM_FILE_PATH:   open(path, flags), lseek(pos); u[0] = 1: a directory, read to its end instead;
 *                   u[1]: uid of its owner, or root, + 1; 0: not checked
 * @CTM_FILE_HOME:   CTM_IOC_LAND_FILE(handle); in a checkpoint CTM_STREAM() only
 * @CTM_FILE_PIPE_R, @CTM_FILE_PIPE_W: ends of pipe `peer` (both carry the same
 *                   peer number; the first of the two makes it with pipe2); size
 *                   is its capacity (F_SETPIPE_SZ); contents as FILEDATA of the
 *                   write end, or of the read end when no write end is left.
 *                   u[0] = 1: there may be more than two, or one for both (O_RDWR): each
 *                   is opened anew, and the contents are the first one's.  Then it may have a
 *                   path, with mode, and u[1] uid of its owner.  u[2] = 1: what is in it are
 *                   packets (O_DIRECT)
 * @CTM_FILE_EVENTFD: u[0] count, u[1] EFD_SEMAPHORE
 * @CTM_FILE_TIMERFD: u[0] clockid, u[1] interval ns, u[2] ns until expiry (0:
 *                   disarmed) or absolute value, u[3] ticks not yet read,
 *                   u[4] settime flags
 * @CTM_FILE_SIGNALFD: u[0] mask
 * @CTM_FILE_EPOLL:  entries as EPOLL records
 * @CTM_FILE_MEMFD:  size, u[0] seals, path = its name; contents as FILEDATA.
 *                   Also stands for anonymous shared memory (u[1] = 1), which
 *                   has no FD.  Opened again: `peer` is the id of the first, which
 *                   has the contents.  And for a file that was removed (CTM_MEMFD_FILE):
 *                   path = where it was, u[2] uid, u[3] gid.  And for memory that has a name
 *                   (CTM_MEMFD_NAMED; HEAD has CTM_ADOPT_IPC): path = that, in /dev/shm, u[2], u[3] as before
 *                   u[4]: of a memfd in hugetlb pages log2 of their size, else 0
 * @CTM_FILE_TTY:    the capsule's pty slave: open /dev/tty-like, same pty
 * @CTM_FILE_SOCKPAIR: end of a unix socket pair `peer`; u[0] type, u[1]
 *                   SO_SNDBUF as the kernel shows it (0: as it comes); u[2] SO_RCVTIMEO,
 *                   u[3] SO_SNDTIMEO in us (0: none); u[4] shut down: 1 for reading, 2 for
 *                   writing; what can be read from it as FILEDATA, of messages one each.
 *                   If no FILE is the other end, that was closed.  Of a connection: path and mode
 *                   as its listener's (SOCKET), and size = 1 at the end that was accepted
 * @CTM_FILE_SOCKET: a unix socket that is no such end; u[] as before.  path = its name, if any, which is
 *                   abstract if it begins with NUL; mode of that file, 0: it was removed.  size: it listens,
 *                   with one less for its backlog.  Datagrams: `peer` is the SOCKET that it is connected to,
 *                   `off` of its FILEDATA the one that has sent that, or 0
 * @CTM_FILE_MAPPED: opened by path only for VMA records, no FD
 * @CTM_FILE_SEGMENT: System V shared memory (HEAD has CTM_ADOPT_IPC): no open file, no FD; size;
 *                   u[0] id, u[1] key, u[2] mode, with 01000 (SHM_DEST): removed when nobody has it
 *                   attached, u[3] uid, u[4] gid; contents as FILEDATA
 * @CTM_FILE_PTM:    the master end of PTY record number `peer`: there is but one
 * @CTM_FILE_PTS:    an opening of its slave end
 * @CTM_FILE_INOTIFY: u[0] the number of its next watch, or 0; those that it has as WATCH records
 * @CTM_FILE_PIDFD:  u[0] pid of a member, or 1, or 0: of one that is gone. Each member gets its own
 */
enum ctm_file_kind {
	CTM_FILE_PATH		= 1,
	CTM_FILE_HOME		= 2,
	CTM_FILE_PIPE_R		= 3,
	CTM_FILE_PIPE_W		= 4,
	CTM_FILE_EVENTFD	= 5,
	CTM_FILE_TIMERFD	= 6,
	CTM_FILE_SIGNALFD	= 7,
	CTM_FILE_EPOLL		= 8,
	CTM_FILE_MEMFD		= 9,
	CTM_FILE_TTY		= 10,
	CTM_FILE_SOCKPAIR	= 11,
	CTM_FILE_MAPPED		= 12,
	CTM_FILE_SEGMENT	= 13,
	CTM_FILE_PTM		= 14,
	CTM_FILE_PTS		= 15,
	CTM_FILE_PIDFD		= 16,
	CTM_FILE_INOTIFY	= 17,
	CTM_FILE_SOCKET		= 18,
};

#define CTM_SOCKET_NAME_MAX	108u	/* UNIX_PATH_MAX */
#define CTM_MEMFD_FILE		2	/* u[1] */
#define CTM_MEMFD_NAMED		3

/** struct ctm_rec_file - an open file description, shared by the FDs that name it */
struct ctm_rec_file {
	__u32 id;		/* 1, 2, ... in this order, without gaps */
	__u32 kind;
	__u32 oflags;		/* as F_GETFL, plus O_PATH, O_DIRECTORY */
	__u32 peer;
	__u64 pos;
	__u64 size;
	__u64 handle;		/* HOME */
	__u64 u[5];
	__s32 owner;		/* F_SETOWN pid (negative: group), 0 none */
	__s32 sig;		/* F_SETSIG */
	/* PATH, MAPPED: the file must be this one (0: not checked); HOME: S_IFMT of mode */
	__u64 ino;
	__u64 isize;
	__s64 mtime_ns;
	__u32 mode;
	__u32 path_len;		/* path, without NUL, follows */
	char path[];
};

/** struct ctm_rec_filedata - content for file @id at @off (pipes: in order) */
struct ctm_rec_filedata {
	__u32 id;
	__u32 len;		/* at most 128 KiB, 0 of an empty message; bytes follow */
	__u64 off;
	__u8 data[];
};

#define CTM_RIGHTS_MAX	253u	/* SCM_MAX_FD */
/** struct ctm_rec_rights - @n open files that come with the next FILEDATA of a SOCKPAIR (SCM_RIGHTS) */
struct ctm_rec_rights {
	__u32 n;
	__u32 id[];
};

#define CTM_WATCH_MASK	0x84000fffu	/* IN_ONESHOT, IN_EXCL_UNLINK, IN_ALL_EVENTS */
/** struct ctm_rec_watch - inotify @id watches @path, under the number @wd (1 and more), for @mask */
struct ctm_rec_watch {
	__u32 id;
	__s32 wd;
	__u32 mask;
	__u32 path_len;		/* path, without NUL, follows */
	char path[];
};

enum ctm_lock_kind {
	CTM_LOCK_POSIX		= 0,	/* F_SETLK */
	CTM_LOCK_OFD		= 1,	/* F_OFD_SETLK */
	CTM_LOCK_FLOCK		= 2,	/* flock(2) */
};

/** struct ctm_rec_lock - a lock that is taken by way of @fd, without waiting; @len 0: all from @start on */
struct ctm_rec_lock {
	__u32 fd;
	__u16 kind;		/* enum ctm_lock_kind */
	__u16 write;		/* 1: exclusive, 0: shared */
	__u64 start, len;
};

#define CTM_SEMAPHORES_MAX	32000u	/* SEMMSL */
#define CTM_SEMAPHORES_USED	01000u	/* in mode: semop(2) was called; until then others may wait for sem_otime */
/** struct ctm_rec_semaphores - a set of System V; HEAD has CTM_ADOPT_IPC */
struct ctm_rec_semaphores {
	__u32 id;
	__u32 key;
	__u32 mode;
	__u32 uid, gid;
	__u32 n;
	__u16 value[];
};

#define CTM_PTYS_MAX	1024u		/* numbers in the capsule's /dev/pts */
#define CTM_PTY_COOKED	4096u		/* bytes that its line discipline keeps */
#define CTM_PTY_LOCKED	(1u << 0)	/* TIOCSPTLCK */
#define CTM_PTY_PACKET	(1u << 1)	/* TIOCPKT, with nothing to tell */
#define CTM_PTY_EXCL	(1u << 2)	/* TIOCEXCL */
#define CTM_PTY_FRESH	(1u << 3)	/* nobody has opened its slave yet */
#define CTM_PTY_STOPPED	(1u << 4)	/* its output is, by the character for that */
#define CTM_PTY_HELD	(1u << 5)	/* ..., by tcflow() */

/**
 * struct ctm_rec_pty - a pseudo terminal of which both ends are inside
 * PTY records are numbered 1, 2, ... as they come.
 * @index:   its number in /dev/pts, higher than that of the one before
 * @session: whose terminal of control it is: a member of the TREE that leads one; 0: none's
 * @mode:    permissions of the slave's node; 0: as it comes
 * @cooked:  so many of the bytes of input have passed the line discipline already
 * @out_len: bytes that the master has not read yet: behind the input
 * @tty:     settings, foreground group (with a session only), and what was typed
 */
struct ctm_rec_pty {
	__u32 index;
	__u32 flags;		/* CTM_PTY_* */
	__u32 session;
	__u32 mode;
	__u16 xpixel, ypixel;
	__u32 cooked;
	__u32 out_len;
	__u32 pad;
	struct ctm_tty_state tty;
};
/** ctm_pty_len() - bytes behind the structure */
static inline u64 ctm_pty_len(const struct ctm_rec_pty *p)
{
	return (u64)p->tty.in_len + p->out_len;
}

struct ctm_rec_fd {
	__u32 fd;
	__u32 id;
	__u32 cloexec;
	__u32 pad;
};

struct ctm_rec_epoll {
	__u32 id;		/* the epoll FILE */
	__u32 fd;
	__u32 events;
	__u32 pad;
	__u64 data;
};

enum ctm_vma_kind {
	CTM_VMA_ANON		= 1,	/* private anonymous; contents as PAGES */
	CTM_VMA_FILE_PRIVATE	= 2,	/* MAP_PRIVATE of file id; changed pages as PAGES */
	CTM_VMA_FILE_SHARED	= 3,	/* MAP_SHARED of file id (path, memfd, anonymous shared) */
};

#define CTM_VMA_GROWSDOWN	(1u << 0)
#define CTM_VMA_NORESERVE	(1u << 1)
#define CTM_VMA_LOCKED		(1u << 2)	/* mlock */
#define CTM_VMA_LOCKONFAULT	(1u << 3)
#define CTM_VMA_HUGEPAGE	(1u << 4)
#define CTM_VMA_NOHUGEPAGE	(1u << 5)
#define CTM_VMA_DONTDUMP	(1u << 6)
#define CTM_VMA_DONTFORK	(1u << 7)
#define CTM_VMA_WIPEONFORK	(1u << 8)
#define CTM_VMA_MERGEABLE	(1u << 9)
#define CTM_VMA_SEQ_READ	(1u << 10)
#define CTM_VMA_RAND_READ	(1u << 11)
#define CTM_VMA_CONTENT		(1u << 12)	/* was private file memory, shipped by content: map it anonymous */
#define CTM_VMA_GUARD		(1u << 13)	/* madvise(MADV_GUARD_INSTALL): part of an area, recorded by itself */

#define CTM_VMA_DROPPABLE	(1u << 15)	/* the kernel may wipe it, so it comes without contents */
#define CTM_VMA_READ_ONLY	(1u << 14)	/* of a SEGMENT: attached with SHM_RDONLY */

/** struct ctm_rec_vma - one area; areas come in ascending order, not overlapping */
struct ctm_rec_vma {
	__u64 start, end;
	__u64 off;		/* bytes into the file */
	__u32 kind;
	__u32 prot;		/* PROT_* */
	__u32 flags;		/* CTM_VMA_* */
	__u32 id;		/* FILE, 0 for ANON */
	__u32 pkey;
	__u32 huge;		/* ANON in hugetlb pages: log2 of their size; else 0 */
};

struct ctm_rec_sighand {
	struct { __u64 handler, flags, restorer, mask; } act[64];
};

/** struct ctm_rec_itimers - REAL, VIRTUAL, PROF: ns; value 0: disarmed */
struct ctm_rec_itimers {
	struct { __u64 interval, value; } it[3];
};

/** struct ctm_rec_posix_timer - the id must come out the same */
struct ctm_rec_posix_timer {
	__s32 id;
	__s32 clock;
	__s32 notify;		/* SIGEV_* */
	__s32 signo;
	__u64 sigval;
	__s32 tid;		/* SIGEV_THREAD_ID */
	__s32 overrun;
	__u64 interval;		/* ns */
	__u64 value;		/* ns left, 0: disarmed */
};

/*
 * What an interrupted call has in ax, kernel's numbers (include/linux/errno.h);
 * -ERESTART_RESTARTBLOCK is turned into RESTARTNOHAND with a deadline.
 */
#define CTM_RESTARTSYS		(-512)
#define CTM_RESTARTNOINTR	(-513)
#define CTM_RESTARTNOHAND	(-514)
#define CTM_CALLS_MAX		4096u	/* numbers of system calls */

#define CTM_SCHED_RESET_ON_FORK	0x40000000u	/* with a policy: as sched_setscheduler(2) takes it */

/*
 * PR_SPEC_* that was set with PR_SET_SPECULATION_CTRL, 0: nothing; a byte each for
 * PR_SPEC_STORE_BYPASS and PR_SPEC_INDIRECT_BRANCH
 */
#define CTM_SPECULATION_BITS	8

/** struct ctm_rec_thread */
struct ctm_rec_thread {
	__u32 tid;		/* in the PID namespace */
	__u32 rseq_sig;
	struct ctm_land_thread wait;	/* registers, mask, restart */
	__u64 altstack_sp, altstack_size;
	__u32 altstack_flags;
	__u32 rseq_len;
	__u64 rseq;		/* user address, 0: not registered */
	__u64 robust_list;	/* user address, 0: none */
	__u64 clear_child_tid;
	__u64 timerslack_ns;
	__u32 policy;		/* SCHED_*, perhaps CTM_SCHED_RESET_ON_FORK */
	__s32 nice;
	__u32 rt_priority;
	__u32 ioprio;
	__u32 pdeath_signal;
	__u32 speculation;	/* see above */
	char comm[16];
	/* bound to these CPUs, a bit each; none: not bound (or to others than these) */
	__u64 cpus[CTM_CPUS_MAX / 64];
};

/** struct ctm_rec_xstate - NT_X86_XSTATE regset image (not compacted) */
struct ctm_rec_xstate {
	__u32 tid;
	__u32 len;
	__u8 data[];
};

#define CTM_FILTERS_MAX		1024u	/* of all threads of one member */
#define CTM_FILTER_INSNS	4096u	/* BPF_MAXINSNS */

/**
 * struct ctm_rec_filter - a seccomp filter, once however many threads of the member have it
 * @id:   1, 2, ... in this order, in each member anew
 * @prev: the one that was installed before it, 0: none but those of the node
 * @log:  SECCOMP_FILTER_FLAG_LOG
 * @insn: @len times struct sock_filter; the kernel that it lands on verifies them
 */
struct ctm_rec_filter {
	__u32 id;
	__u32 prev;
	__u32 log;
	__u32 len;
	__u64 insn[];
};

/**
 * struct ctm_rec_confined - what one thread has given up
 * @thread: the place of its THREAD among those of the member, from 0; ascending
 * @filter: its latest FILTER, 0: none
 */
struct ctm_rec_confined {
	__u32 thread;
	__u32 filter;
	__u32 no_new_privs;
	__u32 pad;
};

/**
 * struct ctm_rec_pages - contents of memory
 * @from: 0: count * 4096 bytes follow the record.  Else none do: they are the same as in the member
 *        with that pid, at the same place, which has come before.  Not in a checkpoint
 */
struct ctm_rec_pages {
	__u64 vaddr;
	__u32 count;
	__u32 from;
};

#define CTM_TID_MAX	(4u << 20)	/* PID_MAX_LIMIT */

/*
 * In a COMMIT, where it does not stand between a member's records: shared by the group of
 * the member with the pid in the lower bits.
 */
#define CTM_PENDING_GROUP	(1u << 31)

/** struct ctm_rec_pending - one queued signal, in order; tid 0: shared by the group */
struct ctm_rec_pending {
	__u32 tid;
	__u32 signo;
	__u8 siginfo[128];
};

static inline bool ctm_pending_ok(const struct ctm_rec_pending *p)
{
	__s32 si_signo;

	memcpy(&si_signo, p->siginfo, sizeof(si_signo));
	return p->signo >= 1 && p->signo <= 64 && si_signo == (__s32)p->signo;
}

/*
 * Signals that were sent through the cluster and are applied, or queued in PENDING
 * records: numbers of one boot of the node where they were sent (core/signal.h).
 * An APPLIED record holds some of these, up to CTM_APPLIED_MAX in all.  It does not
 * have CTM_REC_F_MUST.
 */
#define CTM_APPLIED_BITS	1024u
#define CTM_APPLIED_MAX		64u

/**
 * struct ctm_rec_applied - what of one origin was applied
 * @floor: everything below is settled
 * @left_ms: copies of what was applied may come for that long
 * @bits:  number n, from @floor up to @floor + CTM_APPLIED_BITS - 1: bit
 *         n % CTM_APPLIED_BITS
 */
struct ctm_rec_applied {
	__u64 boot;
	__u64 floor;
	__u32 node;
	__u32 left_ms;
	__u64 bits[CTM_APPLIED_BITS / 64];
};
#define CTM_APPLIED_MS_MAX	80000u	/* a signal's life and slack: core/signal.h */

static inline bool ctm_applied_ok(const struct ctm_rec_applied *a)
{
	return a->boot && a->node && a->floor && a->floor < ~0ull - CTM_APPLIED_BITS &&
	       a->left_ms <= CTM_APPLIED_MS_MAX;
}

/** struct ctm_rec_result - what it has left with RESULT so far; no CTM_REC_F_MUST */
struct ctm_rec_result {
	__u32 len;		/* 1 to CTM_RESULT_MAX */
	__u32 pad;
	__u8 data[CTM_RESULT_MAX];
};

/**
 * struct ctm_rec_waits - how it waits for its children; no CTM_REC_F_MUST
 * @took: number of the last TAKE (fork_home.c) whose answer it has seen; not 0
 */
struct ctm_rec_waits {
	__u64 took;
};

/**
 * ctm_usage_ok() - may the kernel add these up?
 * @sum: ns of those of the same process that came before, below CTM_USAGE_MAX; gets these
 */
bool ctm_usage_ok(const struct ctm_usage *u, u64 *sum);

/** struct ctm_rec_abort - the source gave up; CTM_REC_F_MUST is set */
struct ctm_rec_abort {
	__u32 error;		/* positive errno */
	__u32 pad;
	char text[];		/* why, without NUL, below CTM_REASON_MAX */
};

struct ctm_rec_end {
	__u64 records;		/* before this one */
	__u64 pages;
};

/**
 * ctm_image_check() - judge one record (header and payload) as enemy input
 * @st:  running state of the stream, zeroed before the first record
 * @rec: header, followed by rec->len bytes of payload
 * @len: bytes there, header included
 * @why: gets a constant text on an error
 *
 * Checks type, order, every length, count, address, flag and reference that the
 * stream itself can prove.  CTM_REC_ABORT, too, passes and ends the stream.
 * Pure; Context: any.  Return: 0, or -EBADMSG.
 */
struct ctm_image_state {
	__u64 records;
	__u64 pages;
	__u64 last_end;		/* end of the last VMA */
	__u64 hole, hole_len;
	__u64 xfeatures;
	__u32 xstate_size;
	__u32 threads, threads_seen;
	__u32 members, threads_left;	/* live ones of a TREE, and their threads, that are to come */
	__u32 member;		/* live ones before the present one */
	__u32 files;		/* highest FILE id seen */
	__u32 ptys, next_pty;	/* PTY records seen; the lowest index that the next may have */
	__u32 stage;
	__u32 last_tid;
	__u32 ended;
	__u32 leader, uid;
	__u32 xstate_due;	/* a THREAD came, its XSTATE not yet */
	__s64 next_timer;	/* the lowest id that the next POSIX_TIMER may have */
	__u64 vdso, vdso_len;
	__u64 vvar, vvar_len;
	__u32 applied;		/* entries of APPLIED records */
	__u32 ipc;		/* CTM_ADOPT_IPC */
	__u32 filters, next_confined;	/* of the member: FILTERs; the first thread that a CONFINED may name */
	__u32 usage_next;	/* whose USAGE may come */
	__u64 used_ns;		/* CPU time of the member's USAGE records */
};
int ctm_image_check(struct ctm_image_state *st, const struct ctm_rec *rec,
		    __u32 len, const char **why);

#endif /* CTM_CORE_IMAGE_H */
