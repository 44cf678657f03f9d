/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The image format: a process as a stream of typed records and pages.
 *
 * Migrations and checkpoints use the same format. The dump code (module/dump/) writes it,
 * ctm_image_check() validates each record as untrusted input, and the restorer (tools/restorer/)
 * rebuilds the process from it.
 *
 * A record is a struct ctm_rec followed by its payload. A PAGES record is also followed by its
 * page data. Records refer only to earlier records, so a stream can be decoded in one pass. They
 * come in this order ("?" means optional, "*" means any number):
 *
 *   { ROUND, { WINDOW, EARLY, ALIVE }*, SYNC? }* (only in a pre-copy migration),
 *   HEAD, RAW_CLOCK?, MARK?, LAST_CHILD?, UNCOLLECTED?, NEXT_PID?, TREE?, CREDS, OTHER_CREDS*,
 *   TASK, RLIMITS, MM, PLATFORM?,
 *   PTY*, { FILE, RIGHTS, FILEDATA, WATCH, EVENTS, SOCK_FILTER, SEMAPHORES, QUEUE }*,
 *   { COMMON, JOIN }*, PAGES*,
 *   FD*, { EPOLL, LOCK }*, TTY?, LOCALS*,
 *   VMA*, SIGHAND, POSIX_TIMER*, ITIMERS,
 *   USAGE*, { THREAD, XSTATE, USAGE? }* (main thread first),
 *   FILTER*, CONFINED*, { PAGES, DROP, COPY, FILEDATA, DIGEST }*, TEXTS?, PENDING*,
 *   for each further live member of the TREE:
 *     { NEXT, TASK, RLIMITS, MM, FD*, { EPOLL, LOCK }*, VMA*, ... PENDING* },
 *   APPLIED*, RESULT?, WAITS?, MOUNT*, DEVICES?, INODES?, END
 *
 * State that the members of a tree share (credentials, open files) is recorded once, with the
 * first member. A USE_CREDS record may come anywhere after the first MM.
 *
 * All numbers are little-endian. Structures are naturally aligned, with explicit zero padding.
 * Images are only for x86-64, so readers use the structures in place. The numbers of retired
 * record types stay reserved. A reader rejects an unknown record that has CTM_REC_F_MUST, and
 * skips any other unknown record.
 */
#ifndef CTM_CORE_IMAGE_H
#define CTM_CORE_IMAGE_H

#include "env.h"
#include <linux/continuum.h>

#define CTM_IMAGE_MAGIC		0x31474d494d544301ull	/* "\1CTMIMG1" */
#define CTM_IMAGE_VERSION	5
#define CTM_IMAGE_OLDEST	4	/* readers accept this version and all up to their own */
#define CTM_PAGE		4096u

static inline bool ctm_image_version_ok(__u32 version)
{
	return version >= CTM_IMAGE_OLDEST && version <= CTM_IMAGE_VERSION;
}

/* Maximum size of a record, including its header. */
#define CTM_REC_MAX		(256u * 1024)
/* Maximum number of pages in one PAGES record (2 MiB). */
#define CTM_PAGES_MAX		512u
#define CTM_THREADS_MAX		4096u
#define CTM_TGROUPS_MAX		1024u	/* entries in a TREE */
#define CTM_FILES_MAX		(256u << 10)	/* open files of all members together */
#define CTM_CPUS_MAX		1024u	/* size of a thread's affinity mask, in bits */
#define CTM_PATH_MAX		4096u
#define CTM_REMOVED_MAX		64u	/* removed directories at the end of a path */

/*
 * The hole is a range that is unused in the dumped address space. The restorer runs from it while
 * it rebuilds the process. The hole must not overlap CTM_KEEPER_BASE, where the keeper and restorer
 * binary is linked. It must also lie below CTM_HOLE_TOP, away from the addresses that the kernel
 * picks for the keeper's own stack and vDSO.
 */
#define CTM_HOLE_BYTES		(64ull << 20)
#define CTM_HOLE_PER_THREAD	(32ull << 10)
#define CTM_HOLE_BOTTOM		0x0000001000000000ull
#define CTM_HOLE_TOP		0x0000700000000000ull
/**
 * ctm_hole_ok() - validate the address range for the restorer
 * @hole: start address
 * @hole_len: size in bytes
 * @threads: number of threads to restore
 *
 * Return: true if the range is allowed and has room for at least @threads threads.
 */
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
	CTM_REC_EPOLL		= 19,	/* one entry of an epoll FILE; after the FDs */
	CTM_REC_APPLIED		= 20,	/* optional; read by the module, not the restorer */
	CTM_REC_RESULT		= 21,	/* as APPLIED */
	CTM_REC_WAITS		= 22,	/* as APPLIED */
	CTM_REC_TREE		= 23,	/* the capsule has several processes */
	CTM_REC_NEXT		= 24,	/* starts the records of the next member */
	CTM_REC_SEMAPHORES	= 26,	/* a System V semaphore set */
	CTM_REC_USAGE		= 25,	/* struct ctm_usage; if absent, counters restart at 0 */
	CTM_REC_PTY		= 27,	/* a pseudoterminal; precedes the FILEs for its ends */
	CTM_REC_FILTER		= 28,	/* a seccomp filter */
	CTM_REC_CONFINED	= 29,	/* a thread's seccomp filter and no_new_privs */
	CTM_REC_RIGHTS		= 30,	/* descriptors in flight on a unix socket */
	CTM_REC_WATCH		= 31,	/* one watch of an inotify FILE */
	CTM_REC_LOCK		= 32,	/* a file lock; after the FDs */
	/* optional; CTM_SEAL_BYTES that authenticate the USAGE records */
	CTM_REC_SEAL		= 33,
	CTM_REC_MARK		= 36,	/* optional; read by "continuumctl restore" */
	CTM_REC_COMMON		= 40,	/* struct ctm_rec_range: memory that members share */
	CTM_REC_DROP		= 41,	/* struct ctm_rec_range: common pages that one lacks */
	CTM_REC_SOCK_FILTER	= 42,	/* a socket's classic BPF filter; after its contents */
	CTM_REC_OTHER_CREDS	= 43,	/* struct ctm_rec_creds of some threads or members */
	CTM_REC_USE_CREDS	= 44,	/* selects credentials for the records that follow */
	CTM_REC_QUEUE		= 45,	/* an empty System V message queue */
	CTM_REC_PLATFORM	= 48,	/* if absent, the kernel and CPU must be the same */
	CTM_REC_ROUND		= 56,	/* a round of pre-copy begins */
	CTM_REC_WINDOW		= 57,
	CTM_REC_EARLY		= 58,	/* pages for a window */
	CTM_REC_SYNC		= 59,	/* optional, empty; the destination answers READY */
	CTM_REC_JOIN		= 60,	/* struct ctm_rec_range: a future VMA in a window */
	CTM_REC_COPY		= 61,	/* struct ctm_rec_range: early pages to copy into place */
	CTM_REC_DIGEST		= 62,	/* optional; read by the module */
	/* optional; read by the module; __s64: CLOCK_MONOTONIC_RAW minus CLOCK_MONOTONIC, in ns */
	CTM_REC_RAW_CLOCK	= 63,
	/* optional; read by the module; __u64: GPID of the latest child of a distributed fork */
	CTM_REC_LAST_CHILD	= 64,
	CTM_REC_ALIVE		= 65,	/* optional, empty; the source is still at work */
	CTM_REC_DEVICES		= 66,	/* optional; read by the module; struct ctm_devices */
	/* optional; CTM_CPUS_MAX bits: the CPUs that a program with bound threads has listed */
	CTM_REC_CPUSET		= 67,
	CTM_REC_INODES		= 68,	/* optional; read by the module; struct ctm_inode[] */
	/* optional; read by the module; __u64: the pid that the process would use next */
	CTM_REC_NEXT_PID	= 69,
	/* optional; __u64: children of distributed forks that it may wait for */
	CTM_REC_UNCOLLECTED	= 70,
	CTM_REC_TEXTS		= 71,	/* optional; read by the module; struct ctm_rec_text[] */
	CTM_REC_COPIES		= 72,	/* optional; read by the module; struct ctm_copy[] */
	CTM_REC_MOUNT		= 73,	/* optional; read by "continuumctl restore" */
	CTM_REC_HANDLE		= 75,	/* optional; read by "continuumctl restore" */
	/* optional; read by the module; __u32[CTM_CPUSETS]: hashes of its cpusets so far, or 0 */
	CTM_REC_CPUSETS		= 76,
	CTM_REC_LOCALS		= 77,	/* optional; read by the module; struct ctm_rec_local[] */
	CTM_REC_EVENTS		= 78,	/* unread events of an inotify FILE */
	CTM_REC_ABORT		= 0x7fff, /* ends the stream at any point; struct ctm_rec_abort */
};

#define CTM_COPIES_PER_RECORD	4000u
#define CTM_CPUSETS		8u

#define CTM_SEAL_BYTES		32

#define CTM_REC_F_MUST		(1u << 0)

/**
 * struct ctm_rec - header of a record
 * @type: enum ctm_rec_type
 * @flags: 0 or CTM_REC_F_MUST
 * @len: size of the payload, without this header
 */
struct ctm_rec {
	__u16 type;
	__u16 flags;
	__u32 len;
};

/**
 * ctm_rec_room() - space that a record takes in a CTM_IOC_RECORD buffer
 * @len: size of the record
 *
 * Return: @len plus a terminating zero byte, rounded up to a multiple of 8.
 */
static inline size_t ctm_rec_room(size_t len)
{
	return (len + 8) & ~(size_t)7;
}
#define CTM_REC_ROOM		(CTM_REC_MAX + 8)	/* space for the largest record */

/**
 * struct ctm_rec_head - HEAD: what the restorer must know before it starts
 * @magic: CTM_IMAGE_MAGIC
 * @version: CTM_IMAGE_VERSION
 * @flags: CTM_ADOPT_*
 * @gpid: the process
 * @epoch: its ownership epoch
 * @leader: pid of the leader in its PID namespace
 * @threads: number of threads in the leader; a TREE gives the number for other members
 * @uid: real uid
 * @mono_ns: the process's CLOCK_MONOTONIC at the dump. Remaining timer values count from this
 *           moment. In a migration, the module derives the clock offsets from a round trip to the
 *           source instead of this value.
 * @boot_ns: the same for CLOCK_BOOTTIME
 * @hole: start of the address range for the restorer; see ctm_hole_ok()
 * @hole_len: size of that range
 * @xfeatures: mask of the extended state components in the XSTATE records
 * @vdso_id: build id of the vDSO
 * @xstate_size: size of the data in each XSTATE record
 */
struct ctm_rec_head {
	__u64 magic;
	__u32 version;
	__u32 flags;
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
 * enum ctm_tgroup_kind - kind of a TREE entry
 * @CTM_TGROUP_LIVE: a live process; the records of these follow in the order of their entries
 * @CTM_TGROUP_ZOMBIE: a process that has exited and that its parent has not reaped
 * @CTM_TGROUP_HELPER: a helper task, which exists only during the restore. It either creates a
 *                    process group or session whose leader has exited, so that others can join,
 *                    or uses a spare pid to stand in for the dead parent of orphans.
 */
enum ctm_tgroup_kind {
	CTM_TGROUP_LIVE		= 1,
	CTM_TGROUP_ZOMBIE	= 2,
	CTM_TGROUP_HELPER	= 3,
};

#define CTM_SHARES_FILES	(1u << 0)	/* CLONE_FILES */
#define CTM_SHARES_FS		(1u << 1)	/* CLONE_FS */

/**
 * struct ctm_rec_tree - TREE: the processes of a capsule
 * @members: number of entries in @member
 * @threads: total number of threads in the live members
 * @member: the entries. The leader comes first, and parents precede their children.
 * @member.pid: pid; all ids are in the capsule's PID namespace
 * @member.ppid: pid of an earlier live entry, or 1 (the keeper) for the leader and its orphans
 * @member.pgid: 1, or the pid of an entry in the same session, which may have left this group. A
 *               helper task or a session leader has its own pid here.
 * @member.sid: with via, the session of that entry. Otherwise the entry's own pid, or its parent's
 *              session (1 for the keeper), or, if the parent leads a session, its grandparent's.
 * @member.kind: enum ctm_tgroup_kind
 * @member.via: for an orphan whose session differs from its parent's: the index of an earlier
 *              entry that is not live and has no via. The orphan is forked by that entry and
 *              reparented when it exits. Otherwise 0, and always 0 for a helper task.
 * @member.status: for a zombie: the wait4(2) status, without the core dump flag. A signal in it
 *                 must be one that is fatal by default.
 * @member.forker: for a live entry without via: the thread of its parent whose child it is, or 0
 *                 for the main thread. That thread must have no seccomp filter of its own.
 * @member.exit_signal: signal that the parent gets when the process exits
 * @member.shares: for a live entry without via: CTM_SHARES_*, what it shares with its parent. The
 *                 FD and EPOLL records of a shared descriptor table come with its last user.
 * @member.nthreads: number of threads in a live entry, otherwise 0
 */
struct ctm_rec_tree {
	__u32 members;
	__u32 threads;
	struct ctm_tgroup_entry {
		__u32 pid, ppid, pgid, sid;
		__u16 kind;
		__u16 via;
		union {
			__u32 status;
			__u32 forker;
		};
		__u16 exit_signal;
		__u16 shares;
		__u32 nthreads;
	} member[];
};

/**
 * struct ctm_rec_next - NEXT: the records of another member follow, starting with TASK
 * @pid: the member's pid
 * @nthreads: its number of threads
 *
 * ctm_image_check() does not keep the TREE, so the reader must check that this is the next entry.
 */
struct ctm_rec_next {
	__u32 pid;
	__u32 nthreads;
};

#define CTM_GROUPS_MAX	1024u
#define CTM_CREDS_MAX	64u	/* CREDS and OTHER_CREDS records together */
/* CREDS: the credentials of the leader's main thread. OTHER_CREDS: each further set. */
struct ctm_rec_creds {
	__u32 ruid, euid, suid, fsuid;
	__u32 rgid, egid, sgid, fsgid;
	__u64 cap_inheritable, cap_permitted, cap_effective, cap_bset, cap_ambient;
	__u32 securebits;
	__u32 no_new_privs;	/* set on all threads; otherwise see the CONFINED records */
	__u32 ngroups;
	__u32 loginuid;		/* set only where it differs from the first set's */
	__u32 groups[];
};

/**
 * struct ctm_rec_use_creds - USE_CREDS: select one set of credentials
 * @set: 0 for CREDS, which is selected at first, or 1, 2, ... for an OTHER_CREDS record
 * @pad: must be 0
 *
 * A TASK or a THREAD has the set that is selected at its record; a main thread has that of its
 * TASK. With several sets, one follows each NEXT. The restorer opens and fills each FILE with
 * the selected set.
 */
struct ctm_rec_use_creds {
	__u32 set;
	__u32 pad;
};

#define CTM_PTRACER_ANY		1
#define CTM_PTRACER_MEMBER	2	/* it has named a member, and all members may trace it */

#define CTM_REPORT_SEEN		1	/* wait(2) has already reported the stop */
#define CTM_REPORT_CONTINUED	2	/* wait(2) has yet to report that it was continued */

/*
 * TASK: state of the whole thread group. If the executable's path begins with two slashes, it is
 * the host's own, even if the process has the view of its home's files.
 */
struct ctm_rec_task {
	__u32 pgid;		/* in the PID namespace, whose keeper (1) leads the session */
	__u32 umask;
	__u32 personality;
	__s32 oom_score_adj;
	__u32 dumpable;
	__u8 child_subreaper;
	__u8 ptracer;		/* 0 or CTM_PTRACER_*: what PR_SET_PTRACER has allowed */
	__u16 no_terminal;	/* its session has a controlling terminal, but it has none */
	__u32 stopped;		/* the stop signal if stopped by job control, otherwise 0 */
	__u32 cwd_len;		/* @paths holds the cwd, then the executable's path, without NULs */
	__u32 exe_len;
	__u16 report;		/* 0 or CTM_REPORT_* */
	__s16 oom_score_adj_min;	/* the lowest value that it may set */
	__u32 cwd_removed;	/* number of components at the end of the cwd that were removed */
	union {
		__u32 cwd_mode;		/* permissions of a cwd that was removed */
		__u32 cwd_owner;	/* of any other: in a checkpoint its uid plus 1, else 0 */
	};
	__u64 cwd_ino;		/* inode number of a cwd that is the home's on every node, or 0 */
	char paths[];
};

/*
 * In the isize of a checkpoint's PATH or MAPPED file that may change, with the uid of its owner. A
 * boot empties /tmp, and another user can then take the file's name.
 */
#define CTM_FILE_OWNED_BY	(1ull << 63)
#define CTM_VERSION_UNKNOWN	(~0ull)		/* see CTM_FILE_MAPPED */

struct ctm_rec_rlimits {
	struct { __u64 cur, max; } lim[16];	/* indexed by RLIMIT_* */
};

/* Modes that apply to future mappings. */
#define CTM_MM_LOCK		(1u << 0)	/* mlockall(MCL_FUTURE) */
#define CTM_MM_LOCK_ONFAULT	(1u << 1)	/* with MCL_ONFAULT */
#define CTM_MM_NO_EXEC_GAIN	(1u << 2)	/* PR_SET_MDWE */
#define CTM_MM_NO_INHERIT	(1u << 3)	/* with PR_MDWE_NO_INHERIT */
/* The higher bits hold /proc/PID/coredump_filter; see core(5). */
#define CTM_MM_DUMP_SHIFT	4
#define CTM_MM_DUMP_BITS	9

#define CTM_AUXV_MAX	64u
/* MM: address space layout, mostly for PR_SET_MM_MAP. */
struct ctm_rec_mm {
	__u64 start_code, end_code, start_data, end_data, start_brk, brk;
	__u64 start_stack, arg_start, arg_end, env_start, env_end;
	__u32 thp_disable;
	__u16 barriers;		/* MEMBARRIER_CMD_REGISTER_* commands that are in effect */
	__u16 modes;		/* CTM_MM_* */
	__u64 vdso, vdso_len;	/* where to move the vDSO; 0 if there is none */
	__u64 vvar, vvar_len;	/* the same for all the adjacent vvar areas, as one range */
	__u32 nauxv;		/* number of u64 values in @auxv */
	__u32 pkeys;		/* bitmap of allocated protection keys; bit 0 is never set */
	__u64 auxv[];
};

#define CTM_XFEATURES		32u
#define CTM_XFEATURES_LEGACY	3ull	/* x87 and SSE; a CPU without XSAVE has only these */
#define CTM_XSTATE_MIN		576u	/* their area, and the header */
#define CTM_VDSO_MAX		(64u * 1024)
#define CTM_PLATFORM_IN_HANDLER	(1u << 0)	/* a thread runs a signal handler */
#define CTM_PLATFORM_IN_VDSO	(1u << 1)	/* a thread will go on inside the vDSO */

/**
 * struct ctm_rec_platform - PLATFORM: what a restore on another kernel or CPU needs to know
 * @flags: CTM_PLATFORM_*; may be left out if the destination has the same kernel and CPU
 * @vdso_len: size of @vdso; 0 if the destination has the same kernel build
 * @xstate: where each component lies in the XSTATE records (CPUID leaf 0xd); zero if it does not
 * @xstate.offset: its offset
 * @xstate.size: its size
 * @vdso: the vDSO of the source's kernel, which all members have
 */
struct ctm_rec_platform {
	__u32 flags;
	__u32 vdso_len;
	struct ctm_xfeature {
		__u16 offset, size;
	} xstate[CTM_XFEATURES];
	__u8 vdso[];
};

/**
 * struct ctm_rec_mark - MARK: the place of a checkpoint in the journal of CTM_IOC_APPENDS
 * @mark: its number there, or 0 if the journal could not be kept
 * @home: the node that has the journal
 * @suspended: 1 if the process was suspended, so that it has probably not run on
 */
struct ctm_rec_mark {
	__u64 mark;
	__u32 home;
	__u32 suspended;
};

#define CTM_MOUNTS_MAX	32u
/**
 * struct ctm_rec_mount - MOUNT: a file system on which the process of a checkpoint works
 * @shared_root: the inode number of its root if other nodes can mount it, or 0 if it is the home's
 * @path: its mount point, which fills the record and has no NUL
 */
struct ctm_rec_mount {
	__u64 shared_root;
	char path[];
};

#define CTM_HANDLE_BYTES	128	/* MAX_HANDLE_SZ */
#define CTM_HANDLE_NUMBER	0	/* only the inode number, as a __u64 */
/**
 * struct ctm_rec_handle - HANDLE: the identity of a file or directory that a checkpoint names
 * @type: as name_to_handle_at(2) returns it, or CTM_HANDLE_NUMBER
 * @bytes: how much of @handle is used
 * @handle: likewise as from name_to_handle_at(2)
 * @modified: the file's modification time, in seconds. A copy of the file is not older.
 * @path: where the file was. It fills the record and has no NUL.
 */
struct ctm_rec_handle {
	__s32 type;
	__u32 bytes;
	__u8 handle[CTM_HANDLE_BYTES];
	__s64 modified;
	char path[];
};

/* In a checkpoint: the handle for standard stream @fd, which the restoring process supplies. */
#define CTM_STREAMS		3
#define CTM_STREAM(fd)		((fd) + 1)
/* The restoring process may supply more; see ctm_restore.shared. */
#define CTM_STREAMS_MAX		(CTM_STREAMS + CTM_RESTORE_SHARED_MAX)

/**
 * enum ctm_seek - how to find the position in a file whose contents the kernel generates
 * @CTM_SEEK_EXACT: seek to it
 * @CTM_SEEK_END: read to the end; the process has read all of a directory or of a text
 * @CTM_SEEK_LINE: go to the first start of a line from there; the process has read whole lines
 */
enum ctm_seek {
	CTM_SEEK_EXACT,
	CTM_SEEK_END,
	CTM_SEEK_LINE,
};

/**
 * ctm_name_hash() - identify an entry of a directory
 * @name: its name
 * @len: the length of @name
 *
 * This is FNV-1a with a step of MurmurHash3's finalizer. Without that step, different sets of
 * similar names often have the same sum.
 *
 * Return: A value other than 0.
 */
static inline __u64 ctm_name_hash(const char *name, unsigned int len)
{
	__u64 hash = 0xcbf29ce484222325ull;

	while (len--)
		hash = (hash ^ (__u8)*name++) * 0x100000001b3ull;
	hash = (hash ^ hash >> 33) * 0xff51afd7ed558ccdull;
	return (hash ^ hash >> 33) | 1;
}

#define CTM_NO_NAMES	(1ull << 61)

/* Add @hash to @sum, which begins as CTM_NO_NAMES. The result is a valid size, and not 0. */
static inline __u64 ctm_name_sum(__u64 sum, __u64 hash)
{
	return (sum + hash) % CTM_NO_NAMES + CTM_NO_NAMES;
}

/**
 * struct ctm_rec_text - what the kernel has generated of a text, and the process has not read yet
 * @pos: the position of the open file
 * @fd: its descriptor in the present member
 * @len: number of bytes that follow. Zeros pad them to a multiple of 8.
 */
struct ctm_rec_text {
	__u64 pos;
	__u32 fd, len;
};

/**
 * struct ctm_rec_local - a file in local_paths that the process has passed to stat(2)
 * @path: the ctm_name_hash() of its path
 * @known: the number that the process has seen
 * @known_ns: the ctime that it has seen
 * @seen_ns: CLOCK_REALTIME when it saw that. A copy with a later ctime has changed since.
 * @mtime_ns: its mtime on @node
 * @size: in bytes, or CTM_LOCAL_DIRECTORY. A file of another size is another file.
 * @len: the length of the path that follows, below CTM_PATH_MAX. Zeros pad it to a multiple of 8.
 *       It is 0 unless the file has several links.
 * @in_use: not 0 if it is open, a working directory, or a directory above such a file
 * @node: the node on which the process has first seen it
 */
struct ctm_rec_local {
	__u64 path;
	struct ctm_file_number known;
	__s64 known_ns, seen_ns, mtime_ns, size;
	__u16 len, in_use;
	__u32 node;
};

#define CTM_LOCAL_DIRECTORY	(-1ll)
#define CTM_LOCALS_ROOM		(sizeof(struct ctm_rec_local) + CTM_PATH_MAX)

/**
 * enum ctm_file_kind - how to recreate an open file, and what the fields of its FILE record mean
 * @CTM_FILE_PATH: Open path with oflags, then go to pos as the enum ctm_seek in u[0] says.
 *      u[1] is 1 + the uid that must own the file, unless root does; 0
 *      skips this check. If handle is not 0, the home node keeps the file open for the view, and
 *      path is only for messages; u[2] is then 1 if a copy in local_paths may be used instead.
 *      A directory may count its entries, so that pos holds only while it does not change. Unless
 *      they are 0, u[3] is then the ctm_name_hash() of its next entry, and size is the
 *      ctm_name_sum() of those before it. The restorer must find one of them, unless u[2] is 1.
 * @CTM_FILE_HOME: A file that stays on the home node; pass handle to CTM_IOC_LAND_FILE. In a
 *      checkpoint, handle must be a CTM_STREAM(). In an increment, u[0] is then the handle of the
 *      remote file that it stands for, and u[1] its inode number at home, or 0. In a migration,
 *      u[2] has bit N if the process has got the file as its standard stream N. In a checkpoint,
 *      u[3] is 1 for a regular file other than the log. In an increment, u[2] is 1 if pos is the
 *      offset of such a file.
 * @CTM_FILE_PIPE_R: The read end of pipe number peer. The first FILE of a pipe creates it with
 *      pipe2(), and size is its capacity (F_SETPIPE_SZ). The contents are FILEDATA of the write
 *      end, or of the read end if no write end is left. If u[0] is 1, the pipe may have more than
 *      two open files, or an O_RDWR one: each is opened separately, and the contents belong to
 *      the first. Such a pipe may also have a path and a mode, with the owner's uid in u[1]. If
 *      u[2] is 1, the contents are packets (O_DIRECT). If u[4] is 1, it is or was a named pipe,
 *      and its last writer was outside the job and has gone. ino is for CTM_LAND_FILE_NUMBER, as
 *      in a MEMFD.
 * @CTM_FILE_PIPE_W: The write end of a pipe; fields as for CTM_FILE_PIPE_R.
 * @CTM_FILE_EVENTFD: u[0] is the count, u[1] is EFD_SEMAPHORE.
 * @CTM_FILE_TIMERFD: u[0] is the clockid, u[1] the interval in ns, u[2] the ns until expiry (0 if
 *      disarmed) or the absolute expiry time, u[3] the unread ticks, u[4] the settime flags.
 * @CTM_FILE_SIGNALFD: u[0] is the signal mask.
 * @CTM_FILE_EPOLL: EPOLL records hold the entries.
 * @CTM_FILE_MEMFD: A memory-backed file of size bytes, with its contents in FILEDATA. If the file
 *      was opened more than once, peer is the id of the first FILE, which has the contents. u[4]
 *      is log2 of the hugetlb page size, or 0. u[1] selects one of three variants. 0 is a memfd,
 *      with its name in path and its seals in u[0]. 1 is anonymous shared memory, which has no FD.
 *      CTM_MEMFD_FILE is an unlinked file, with its former path. It has its uid in u[2] and
 *      its gid in u[3].
 * @CTM_FILE_TTY: The slave end of the capsule's own terminal.
 * @CTM_FILE_SOCKPAIR: One end of the connected unix socket pair number peer. If no FILE has the
 *      other end, that end was closed. u[0] is the type, u[1] SO_SNDBUF as the kernel reports it
 *      (0 for the default), u[2] SO_RCVTIMEO and u[3] SO_SNDTIMEO in microseconds (0 for none),
 *      u[4] the shutdown state (1 reading, 2 writing). Unread data is in FILEDATA, one record for
 *      each message. u[4] may also have CTM_SOCKET_* flags. path is the name of this end if size is
 *      1, otherwise that of the other end, if any. ino is the PID for SO_PEERCRED and isize that
 *      of the sender of the unread data, or 0. If the program has set SO_RCVBUF, the upper half of
 *      u[1] has that. In a stream, off in a FILEDATA may have a CTM_DATA_* flag. mtime_ns is the
 *      inode number, or 0.
 * @CTM_FILE_SOCKET: Any other unix socket; u[] as for CTM_FILE_SOCKPAIR. path is its name, if any,
 *      and begins with NUL if abstract. mode is that of the socket file, or 0 if it was unlinked.
 *      ino is 1 + (gid << 32 | uid) of that file, or 0 if they are not known.
 *      For a listening socket, size is the backlog plus 1. For a datagram socket, peer is the
 *      SOCKET that it is connected to, and off in each FILEDATA is the sending SOCKET, or 0.
 *      With CTM_SOCKET_SAVED in u[4], missing directories are created, and more is allowed. A
 *      stream socket with a peer waits at position isize in the queue of that listener, and
 *      FILEDATA has what it has sent. A datagram socket with CTM_SOCKET_RESET is connected to the
 *      name in the last handle bytes of path, or else to a closed socket. Unless mtime_ns is 0,
 *      the program has bound a relative name, which is so many bytes at the end of the full one.
 * @CTM_FILE_MAPPED: A file that is opened by path only for VMA records. It has no FD. If u[0]
 *      is 1, the path is the host's own, even if the process has the view of its home's files.
 *      u[3] is LOCK_SH or LOCK_EX if the open file has a flock(2) lock, else 0. In an increment
 *      that lacks the contents, ino is the ctime in ns, or CTM_VERSION_UNKNOWN if no time shows a
 *      change, or 0 if the size and mtime_ns are enough.
 * @CTM_FILE_SEGMENT: A System V shared memory segment of size bytes, with its contents in
 *      FILEDATA. It has no open file or FD. u[0] is the id, u[1]
 *      the key, u[2] the mode, u[3] the uid, u[4] the gid. SHM_DEST (01000) in the mode means
 *      that the last detach removes the segment. peer is 1 if the process is at home, and has
 *      created the segment since it came there.
 * @CTM_FILE_PTM: The master end of PTY record number peer. Each PTY has only one.
 * @CTM_FILE_PTS: An open file for the slave end of PTY record number peer. With peer 0, the
 *      terminal is hung up.
 * @CTM_FILE_PIDFD: u[0] is the pid of a member, or 1 (the keeper), or 0 for a process that no
 *      longer exists. u[1] is then its wait status, if the kernel tells that. Each member gets its
 *      own open file.
 * @CTM_FILE_INOTIFY: u[0] is the next watch descriptor, or 0. WATCH records hold the watches.
 * @CTM_FILE_REMOVED_DIR: A directory with this mode that was removed. peer is the number of
 *      components at the end of path that were removed.
 * @CTM_FILE_NETLINK: A netlink socket without messages, groups or a peer. u[0] to u[3] are as for
 *      CTM_FILE_SOCKPAIR. u[4] has bit n set if SOL_NETLINK option n is on. peer is the protocol,
 *      handle the port id or 0 if it is unbound, and size is SO_RCVBUF as the kernel reports it.
 * @CTM_FILE_INET: A TCP or UDP socket of a checkpoint. u[0] is the type, u[4] the shutdown state.
 *      In place of a path it has a struct ctm_rec_inet (core/sock.h).
 * @CTM_FILE_KINDS: One more than the last kind.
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
	CTM_FILE_REMOVED_DIR	= 19,
	CTM_FILE_NETLINK	= 20,
	CTM_FILE_INET		= 21,
	CTM_FILE_KINDS
};

/* The path of a PATH may begin with one of these. None exists, so the restorer replaces it. */
#define CTM_PATH_OUTSIDE_TASK	"/proc/outside/"	/* "/proc/", for a task outside the job */
#define CTM_PATH_FORMER_TASK	"/proc/0"	/* a task that has been reaped */
#define CTM_PATH_OWN_CGROUP	CTM_CGROUP_MOUNT "/continuum/self/"	/* the job's new cgroup */
#define CTM_CGROUP_MOUNT	"/sys/fs/cgroup"
/* The sixth argument of the openat(2) with which the restorer opens a file of an outside task. */
#define CTM_OUTSIDE_RESTORER	0x43544d2d50524f43ull

#define CTM_SOCKET_NAME_MAX	108u	/* UNIX_PATH_MAX */
#define CTM_SOCKET_SHUTDOWN	3u	/* in u[4] of a SOCKPAIR or SOCKET */
#define CTM_SOCKET_PASSCRED	4u	/* in u[4] of a SOCKPAIR: SO_PASSCRED */
#define CTM_SOCKET_RESET	8u	/* likewise: the other end was closed with unread data */
#define CTM_SOCKET_OUTSIDE	16u	/* a checkpoint has lost a connection to another process */
#define CTM_SOCKET_SAVED	32u	/* in u[4] of a SOCKET: it is of a checkpoint */
#define CTM_SOCKET_OOBINLINE	64u	/* in u[4] of a SOCKPAIR or SOCKET: SO_OOBINLINE */
#define CTM_SOCKET_AWAITS_ROOM	128u	/* in u[4] of a SOCKPAIR: SIGIO is due when it has room */
#define CTM_DATA_URGENT		(1ull << 61)	/* the byte was sent with MSG_OOB */
#define CTM_DATA_TAKEN		(1ull << 60)	/* and was received so; only its mark is left */
#define CTM_MEMFD_FILE		2	/* a value of u[1] for CTM_FILE_MEMFD */

/*
 * In a checkpoint, u[4] of a regular PATH or MAPPED file may be one of these. size is then the
 * size of the file, and u[2] its modification time in ns, or 0. The restorer ignores all that;
 * "continuumctl restore" acts on it. A MAPPED file is WRITTEN if the process can change it, and its
 * contents are not saved. For a WRITTEN PATH, "continuumctl checkpoint" may put a checksum of the
 * file's last bytes into the upper half of u[0]. For an input, that covers the bytes before pos.
 */
#define CTM_SAVED_WRITTEN	1	/* a PATH open for writing; with u[3], FILEDATA follows */
#define CTM_SAVED_CONTENTS	2	/* a MAPPED file whose contents follow in FILEDATA */

/* FILE: an open file description, shared by the FDs that refer to it. See enum ctm_file_kind. */
struct ctm_rec_file {
	__u32 id;		/* 1, 2, ... in stream order, without gaps */
	__u32 kind;
	__u32 oflags;		/* as F_GETFL, plus O_PATH, O_DIRECTORY */
	__u32 peer;
	__u64 pos;		/* without a position: 1 + the descriptor that SIGIO names, or 0 */
	__u64 size;
	__u64 handle;		/* for HOME and PATH; for MEMFD and SEGMENT, 1 + its window, or 0 */
	__u64 u[5];
	__s32 owner;		/* F_SETOWN pid; negative for a process group, 0 for none */
	__s32 sig;		/* F_SETSIG */
	/*
	 * For PATH and MAPPED, the reopened file must match these fields; 0 skips the check.
	 * For HOME, @mode holds the S_IFMT bits.
	 */
	__u64 ino;
	__u64 isize;
	__s64 mtime_ns;
	__u32 mode;
	__u32 path_len;		/* length of @path, which has no NUL */
	char path[];
};

/**
 * struct ctm_rec_filedata - FILEDATA: part of a file's contents
 * @id: the FILE
 * @len: size of @data, at most 128 KiB; 0 for an empty message
 * @off: file offset; the data of a pipe comes in order instead
 * @data: the contents
 *
 * For shared memory, a record at the end of the file has the rest of its last page. For a unix
 * listener, each record has the data of a waiting connection whose client has closed it.
 */
struct ctm_rec_filedata {
	__u32 id;
	__u32 len;
	__u64 off;
	__u8 data[];
};

#define CTM_RIGHTS_MAX	253u	/* SCM_MAX_FD */
/**
 * struct ctm_rec_rights - RIGHTS: SCM_RIGHTS files attached to the next FILEDATA of a SOCKPAIR
 * @n: number of entries in @id
 * @id: FILE ids
 */
struct ctm_rec_rights {
	__u32 n;
	__u32 id[];
};

/**
 * struct ctm_rec_sock_filter - SOCK_FILTER: the filter of a socket (SO_ATTACH_FILTER)
 * @id: the socket's FILE
 * @len: number of instructions, up to CTM_FILTER_INSNS; 0 if there is only the lock
 * @locked: 1 for SO_LOCK_FILTER
 * @insn: array of struct sock_filter; the destination's kernel verifies it
 */
struct ctm_rec_sock_filter {
	__u32 id;
	__u16 len;
	__u16 locked;
	__u64 insn[];
};

#define CTM_WATCH_MASK	0x84000fffu	/* IN_ONESHOT, IN_EXCL_UNLINK, IN_ALL_EVENTS */
/**
 * struct ctm_rec_watch - WATCH: one inotify watch
 * @id: the inotify FILE
 * @wd: watch descriptor, 1 or higher
 * @mask: events and flags, within CTM_WATCH_MASK
 * @path_len: length of @path
 * @path: the watched path, without NUL
 */
struct ctm_rec_watch {
	__u32 id;
	__s32 wd;
	__u32 mask;
	__u32 path_len;
	char path[];
};

/**
 * struct ctm_rec_events - EVENTS: unread events of an inotify instance, oldest first
 * @id: the inotify FILE
 * @len: size of @events in bytes
 * @events: as for CTM_IOC_LAND_EVENTS, which validates them
 */
struct ctm_rec_events {
	__u32 id, len;
	__u8 events[];
};

enum ctm_lock_kind {
	CTM_LOCK_POSIX		= 0,	/* F_SETLK */
	CTM_LOCK_OFD		= 1,	/* F_OFD_SETLK */
	CTM_LOCK_FLOCK		= 2,	/* flock(2) */
};

/**
 * struct ctm_rec_lock - LOCK: a file lock, which the restorer takes without waiting
 * @fd: descriptor through which to take it
 * @kind: enum ctm_lock_kind
 * @write: 1 for exclusive, 0 for shared
 * @start: first byte
 * @len: number of bytes; 0 for everything from @start
 */
struct ctm_rec_lock {
	__u32 fd;
	__u16 kind;
	__u16 write;
	__u64 start, len;
};

/*
 * The System V objects that a job creates get random ids. An id has an index in its lower 15 or 24
 * bits, and the kernel itself uses low indexes.
 */
#define CTM_IPC_INDEX_FIRST	1024u
#define CTM_IPC_INDEXES		16384u
#define CTM_IPC_SEQUENCE_SHIFT	24

static inline int ctm_ipc_is_made_by_job(__u32 id)
{
	return id >> CTM_IPC_SEQUENCE_SHIFT &&
	       id % (1u << CTM_IPC_SEQUENCE_SHIFT) - CTM_IPC_INDEX_FIRST < CTM_IPC_INDEXES;
}

#define CTM_SEMAPHORES_MAX	32000u	/* SEMMSL */
#define CTM_SEMAPHORES_USED	01000u	/* in mode: sem_otime is set; programs may wait for that */
/* SEMAPHORES: a System V semaphore set with @n values. */
struct ctm_rec_semaphores {
	__u32 id;
	__u32 key;
	__u32 mode;
	__u32 uid, gid;
	__u32 n;
	__u16 value[];
};

/* QUEUE: an empty System V message queue with room for @bytes. Only checkpoints have it. */
struct ctm_rec_queue {
	__u32 id;
	__u32 key;
	__u32 mode;
	__u32 uid, gid;
	__u32 bytes;
};

#define CTM_PTYS_MAX	1024u		/* limit for numbers in the capsule's /dev/pts */
#define CTM_PTY_COOKED	4096u		/* size of the line discipline's buffer */
#define CTM_PTY_LOCKED	(1u << 0)	/* TIOCSPTLCK */
#define CTM_PTY_PACKET	(1u << 1)	/* TIOCPKT, with no status pending */
#define CTM_PTY_EXCL	(1u << 2)	/* TIOCEXCL */
#define CTM_PTY_FRESH	(1u << 3)	/* the slave has never been opened */
#define CTM_PTY_STOPPED	(1u << 4)	/* output stopped by the STOP character */
#define CTM_PTY_HELD	(1u << 5)	/* output stopped by tcflow() */

/**
 * struct ctm_rec_pty - PTY: a pseudoterminal with both ends inside the capsule
 * @index: its number in /dev/pts; must be higher than in the previous PTY record
 * @flags: CTM_PTY_*
 * @session: pid of the session leader whose controlling terminal this is, or 0
 * @mode: permissions of the slave's device node
 * @xpixel: window width in pixels
 * @ypixel: window height in pixels
 * @cooked: number of input bytes that have already passed the line discipline, including the
 *          CTM_TTY_ENDS that they may begin with
 * @out_len: number of output bytes that the master has not read; they follow the input
 * @pad: must be 0
 * @uid: owner of the slave's device node
 * @gid: its group
 * @tty: settings, foreground group (only with @session) and unread input
 *
 * FILE records refer to PTY records by position: 1, 2, ... in stream order.
 */
struct ctm_rec_pty {
	__u32 index;
	__u32 flags;
	__u32 session;
	__u32 mode;
	__u16 xpixel, ypixel;
	__u32 cooked;
	__u32 out_len;
	__u32 pad;
	__u32 uid, gid;
	struct ctm_tty_state tty;
};

/* Return the number of input and output bytes that follow the structure. */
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

/* In events: the file is ready, but that edge has been reported. Such entries come first. */
#define CTM_EPOLL_SPENT	(1u << 26)

/* EPOLL: an entry. If @fd no longer refers to the watched file, @file is that FILE, otherwise 0. */
struct ctm_rec_epoll {
	__u32 id;		/* the epoll FILE */
	__u32 fd;
	__u32 events;
	__u32 file;
	__u64 data;
};

enum ctm_vma_kind {
	CTM_VMA_ANON		= 1,	/* private anonymous; contents as PAGES */
	CTM_VMA_FILE_PRIVATE	= 2,	/* MAP_PRIVATE of a FILE; modified pages as PAGES */
	CTM_VMA_FILE_SHARED	= 3,	/* MAP_SHARED of a FILE (path, memfd or anonymous) */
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
#define CTM_VMA_CONTENT		(1u << 12)	/* private file mapping sent whole; map as ANON */
#define CTM_VMA_GUARD		(1u << 13)	/* MADV_GUARD_INSTALL range; has its own record */

#define CTM_VMA_DROPPABLE	(1u << 15)	/* the kernel may discard it; no contents sent */
#define CTM_VMA_READ_ONLY	(1u << 14)	/* shared memory that cannot become writable */
#define CTM_VMA_COMMON		(1u << 16)	/* part of a COMMON range, whose pages it keeps */
#define CTM_VMA_STAGED		(1u << 17)	/* ANON: its pages are in the window @off */
#define CTM_VMA_JOINS		(1u << 18)	/* ANON: it can merge with both neighbours */

/*
 * VMA: one memory area. Areas come in ascending order and do not overlap. With CTM_VMA_CONTENT,
 * an @off other than 0 is the number of bytes that the file covers, and a memfd gets those.
 */
struct ctm_rec_vma {
	__u64 start, end;
	__u64 off;		/* file offset in bytes */
	__u32 kind;
	__u32 prot;		/* PROT_* */
	__u32 flags;		/* CTM_VMA_* */
	__u32 id;		/* the FILE; 0 for ANON */
	__u32 pkey;
	__u32 huge;		/* for ANON hugetlb memory: log2 of the page size; otherwise 0 */
};

/**
 * struct ctm_rec_range - COMMON, DROP, JOIN or COPY: a range of pages
 * @start: first address
 * @end: address after the last page
 * @flags: for COMMON, CTM_VMA_NORESERVE and CTM_VMA_STAGED may be set; otherwise 0
 * @window: for JOIN, COPY and with CTM_VMA_STAGED, the window that has the pages; otherwise 0
 *
 * COMMON ranges ascend and do not overlap. The leader maps them and fills them from the PAGES that
 * follow before it clones the other members, so all share these pages copy-on-write. A member keeps
 * the parts that its VMAs claim with CTM_VMA_COMMON. There its own PAGES replace common pages, and
 * its DROP records remove them. After pre-copy, even a single process can have such ranges.
 */
struct ctm_rec_range {
	__u64 start, end;
	__u32 flags;
	__u32 window;
};

/* The restorer keeps early pages in the stage. A process with memory there cannot use pre-copy. */
#define CTM_STAGE_START		0x0000410000000000ull
#define CTM_STAGE_END		0x0000540000000000ull
#define CTM_WINDOW_ALIGN	(2ull << 20)
#define CTM_WINDOW_TOP		0x0000800000000000ull
#define CTM_WINDOWS_MAX		4096u
#define CTM_WINDOW_SHARED	(1u << 31)
#define CTM_SHARED_BASE		CTM_WINDOW_ALIGN	/* the start of such a window */
#define CTM_ROUNDS_MAX		128u
#define CTM_LANES_MAX		8u

/**
 * struct ctm_rec_round - ROUND: the early pages that follow
 * @pages: how many there are at most
 * @number: counts from 1 up to CTM_ROUNDS_MAX
 * @last: 1 if the process is frozen, else 0
 */
struct ctm_rec_round {
	__u64 pages;
	__u32 number;
	__u32 last;
};

/**
 * struct ctm_rec_window - WINDOW: a place for early pages; windows are numbered from 0
 * @start: the first address in the process
 * @end: the address after the last
 * @at: where @start lies in the stage; after the previous window
 * @pid: the member, or 0 for pages that several members have in common
 * @flags: 0, CTM_VMA_NORESERVE, CTM_VMA_GROWSDOWN or CTM_WINDOW_SHARED
 *
 * The addresses are multiples of CTM_WINDOW_ALIGN. A VMA or COMMON record with CTM_VMA_STAGED moves
 * its part of a window into place. In a tree, a JOIN record announces each such VMA before the
 * members are cloned. A member's own early pages in a common area are copied there by COPY records.
 *
 * With CTM_WINDOW_SHARED the window holds shared memory, whose offset 0 lies at @start. The name of
 * the memfd follows the structure. A MEMFD or SEGMENT record takes the contents over.
 */
struct ctm_rec_window {
	__u64 start, end;
	__u64 at;
	__u32 pid;
	__u32 flags;
};

/**
 * enum ctm_early_op - what an EARLY record does
 * @CTM_EARLY_PAGES: store the page data that follows the record
 * @CTM_EARLY_HUGE: the same; the source has a huge page there
 * @CTM_EARLY_DROP: the pages are zeros again
 * @CTM_EARLY_RELEASE: the window is no longer needed
 */
enum ctm_early_op { CTM_EARLY_PAGES, CTM_EARLY_HUGE, CTM_EARLY_DROP, CTM_EARLY_RELEASE };

/**
 * struct ctm_rec_early - EARLY: a change to a window
 * @start: first address in the process
 * @end: address after the last page; page data does not cross a multiple of CTM_WINDOW_ALIGN
 * @window: the window, which contains the range
 * @op: enum ctm_early_op
 * @lane: 0, or the number of the lane on which the page data comes instead; see struct ctm_ho_lane
 */
struct ctm_rec_early {
	__u64 start, end;
	__u32 window;
	__u16 op;
	__u16 lane;
};

/**
 * struct ctm_rec_digest - DIGEST: what an area of the current member must contain now
 * @start: first address
 * @end: address after the last page
 * @digest: see ctm_memory_digest()
 *
 * If the area is a shared mapping, @digest covers its whole file; see ctm_shmem_digest(). The same
 * holds if @end is 0, and @start is then a descriptor of that file.
 */
struct ctm_rec_digest {
	__u64 start, end;
	__u64 digest;
};

struct ctm_rec_sighand {
	struct { __u64 handler, flags, restorer, mask; } act[64];
};

/**
 * struct ctm_rec_itimers - ITIMERS: the setitimer(2) timers
 * @it: ITIMER_REAL, ITIMER_VIRTUAL and ITIMER_PROF
 * @it.interval: period in ns
 * @it.value: ns until expiry; 0 if disarmed
 */
struct ctm_rec_itimers {
	struct { __u64 interval, value; } it[3];
};

#define CTM_TIMER_WALL	1	/* the value is an absolute time on CLOCK_REALTIME or CLOCK_TAI */

/*
 * POSIX_TIMER: one timer_create(2) timer. The restored timer must get the same id. If it has fired
 * and its signal is among the PENDING records, the value is the start of its next period.
 */
struct ctm_rec_posix_timer {
	__s32 id;
	__s32 clock;
	__u16 notify;		/* SIGEV_* */
	__u16 flags;		/* 0 or CTM_TIMER_WALL */
	__s32 signo;
	__u64 sigval;
	__s32 tid;		/* SIGEV_THREAD_ID */
	__s32 overrun;		/* of the last signal that was delivered */
	__u64 interval;		/* ns */
	__u64 value;		/* ns until expiry; 0 if disarmed */
};

/*
 * The kernel's restart codes (include/linux/errno.h), found in ax after an interrupted system
 * call. The dump turns -ERESTART_RESTARTBLOCK into CTM_RESTARTNOHAND plus a deadline.
 */
#define CTM_RESTARTSYS		(-512)
#define CTM_RESTARTNOINTR	(-513)
#define CTM_RESTARTNOHAND	(-514)
#define CTM_RPCS_MAX		4096u	/* limit for system call numbers */

#define CTM_SCHED_RESET_ON_FORK	0x40000000u	/* ORed into a policy; sched_setscheduler(2) */

/*
 * A thread's speculation field has one byte for PR_SPEC_STORE_BYPASS and one for
 * PR_SPEC_INDIRECT_BRANCH. Each holds the PR_SPEC_* value set with PR_SET_SPECULATION_CTRL, or 0.
 */
#define CTM_SPECULATION_BITS	8

/* THREAD: the state of one thread, except for its extended registers. */
struct ctm_rec_thread {
	__u32 tid;		/* in the PID namespace */
	__u32 rseq_sig;
	struct ctm_land_thread wait;	/* registers, signal mask, system call restart */
	__u64 altstack_sp, altstack_size;
	__u32 altstack_flags;
	__u32 rseq_len;
	__u64 rseq;		/* user address; 0 if not registered */
	__u64 robust_list;	/* user address; 0 for none */
	__u64 clear_child_tid;
	__u64 timerslack_ns;
	__u32 policy;		/* SCHED_*, optionally with CTM_SCHED_RESET_ON_FORK */
	__s32 nice;
	__u32 rt_priority;
	__u32 ioprio;
	__u32 pdeath_signal;
	__u32 speculation;	/* see CTM_SPECULATION_BITS */
	char comm[16];
	/* CPU affinity mask. All zero if the thread is unbound, or bound only beyond this mask. */
	__u64 cpus[CTM_CPUS_MAX / 64];
};

/**
 * struct ctm_rec_xstate - XSTATE: a thread's extended register state
 * @tid: the thread; must match the preceding THREAD record
 * @len: size of @data; must match xstate_size in HEAD
 * @data: the NT_X86_XSTATE regset, not compacted
 */
struct ctm_rec_xstate {
	__u32 tid;
	__u32 len;
	__u8 data[];
};

#define CTM_FILTERS_MAX		1024u	/* for all threads of one member together */
#define CTM_FILTER_INSNS	4096u	/* BPF_MAXINSNS */

/**
 * struct ctm_rec_filter - FILTER: a seccomp filter, recorded once for all threads of a member
 * @id: 1, 2, ... in stream order; restarts for each member
 * @prev: the filter that was installed before this one; 0 if there are only the node's own
 * @log: 1 for SECCOMP_FILTER_FLAG_LOG
 * @len: number of instructions
 * @insn: array of struct sock_filter; the destination's kernel verifies it
 */
struct ctm_rec_filter {
	__u32 id;
	__u32 prev;
	__u32 log;
	__u32 len;
	__u64 insn[];
};

/**
 * struct ctm_rec_confined - CONFINED: the restrictions on one thread
 * @thread: index among the member's THREAD records, from 0; must ascend
 * @filter: id of the thread's most recent FILTER, or 0
 * @no_new_privs: 1 if the thread has no_new_privs set
 * @pad: must be 0
 */
struct ctm_rec_confined {
	__u32 thread;
	__u32 filter;
	__u32 no_new_privs;
	__u32 pad;
};

/**
 * struct ctm_rec_pages - PAGES: memory contents
 * @vaddr: address of the first page
 * @count: number of pages, 1 to CTM_PAGES_MAX
 * @from: 0 if @count * 4096 bytes follow the record. Otherwise no data follows, and the pages
 *        equal those at the same address in the earlier member with this pid. Always 0 in a
 *        checkpoint.
 */
struct ctm_rec_pages {
	__u64 vaddr;
	__u32 count;
	__u32 from;
};

#define CTM_TID_MAX	(4u << 20)	/* PID_MAX_LIMIT */

/*
 * In a COMMIT, pending signals are not grouped by member. There, a tid with this bit names a whole
 * process, whose pid is in the lower bits.
 */
#define CTM_PENDING_GROUP	(1u << 31)

/**
 * struct ctm_rec_pending - PENDING: one queued signal; the records are in queue order
 * @tid: the target thread, or 0 for the whole thread group
 * @signo: signal number
 * @siginfo: the siginfo_t
 */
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
 * An APPLIED record lists cluster signals that the process has already received, including those
 * queued in PENDING records (see core/signal.h). It holds one or more struct ctm_rec_applied; an
 * image has at most CTM_APPLIED_MAX in total. The record does not have CTM_REC_F_MUST.
 */
#define CTM_APPLIED_BITS	1024u
#define CTM_APPLIED_MAX		64u

/**
 * struct ctm_rec_applied - the signals from one boot of one origin that were applied
 * @boot: boot id of the origin
 * @floor: signals with lower numbers are no longer applied
 * @node: node id of the origin
 * @left_ms: how long duplicates can still arrive
 * @bits: bit n % CTM_APPLIED_BITS is set if signal n was applied, for n from @floor to
 *        @floor + CTM_APPLIED_BITS - 1
 */
struct ctm_rec_applied {
	__u64 boot;
	__u64 floor;
	__u32 node;
	__u32 left_ms;
	__u64 bits[CTM_APPLIED_BITS / 64];
};
#define CTM_APPLIED_MS_MAX	80000u	/* maximum signal lifetime plus CTM_SIG_SLACK */

static inline bool ctm_applied_ok(const struct ctm_rec_applied *a)
{
	return a->boot && a->node && a->floor && a->floor < ~0ull - CTM_APPLIED_BITS &&
	       a->left_ms <= CTM_APPLIED_MS_MAX;
}

/**
 * struct ctm_rec_result - RESULT: the value last set with CTM_IOC_RESULT; no CTM_REC_F_MUST
 * @len: number of valid bytes in @data, 1 to CTM_RESULT_MAX
 * @pad: must be 0
 * @data: the value
 */
struct ctm_rec_result {
	__u32 len;
	__u32 pad;
	__u8 data[CTM_RESULT_MAX];
};

/**
 * struct ctm_rec_waits - WAITS: state of waiting for distributed children; no CTM_REC_F_MUST
 * @took: number of the last TAKE request (fork/home.c) whose reply the process has seen; not 0
 */
struct ctm_rec_waits {
	__u64 took;
};

#define CTM_INSTALLED_MAX	(256u << 20)	/* saved of all such files together */
/**
 * ctm_file_is_installed() - check whether a checkpoint's open file may belong to a package
 * @f: a validated FILE record
 *
 * Return: true for a regular file of root's in /usr or /opt that had no writer.
 */
bool ctm_file_is_installed(const struct ctm_rec_file *f);

/**
 * ctm_usage_ok() - check that usage counters are small enough to be added without overflow
 * @u: the counters
 * @sum: running total of the process's CPU times in ns, below CTM_USAGE_MAX; those of @u are added
 *
 * Return: true if each counter and the new total are below CTM_USAGE_MAX.
 */
bool ctm_usage_ok(const struct ctm_usage *u, u64 *sum);

/**
 * struct ctm_rec_abort - ABORT: the source has given up; has CTM_REC_F_MUST
 * @error: positive errno
 * @pad: must be 0
 * @text: the reason, shorter than CTM_REASON_MAX and not NUL-terminated
 */
struct ctm_rec_abort {
	__u32 error;
	__u32 pad;
	char text[];
};

struct ctm_rec_end {
	__u64 records;		/* number of records before this one */
	__u64 pages;
};

/* What ctm_image_check() remembers between the records of one stream. */
struct ctm_image_state {
	__u64 records;
	__u64 pages;
	__u64 last_end;		/* end of the last VMA */
	__u64 common_end;	/* end of the last COMMON range */
	__u64 hole, hole_len;
	__u64 xfeatures;
	__u32 xstate_size;
	__u32 threads, threads_seen;
	__u32 members, threads_left;	/* live members and their threads still to come */
	__u32 member;		/* index of the current live member */
	__u32 files;		/* highest FILE id seen */
	__u32 ptys, next_pty;	/* PTY records seen; lowest index allowed for the next */
	__u32 stage;
	__u32 last_tid;
	__u32 ended;
	__u32 leader, uid;
	__u32 creds;		/* sets of credentials seen */
	__u32 xstate_due;	/* the last THREAD still lacks its XSTATE */
	__s64 next_timer;	/* lowest id allowed for the next POSIX_TIMER */
	__u64 vdso, vdso_len;
	__u64 vvar, vvar_len;
	__u32 applied;		/* entries seen in APPLIED records */
	__u32 filters, next_confined;	/* member's FILTERs; lowest thread for next CONFINED */
	__u32 usage_next;	/* the "who" expected in the next USAGE */
	__u64 used_ns;		/* CPU time in the member's USAGE records */
	__u32 precopy;		/* set by the caller: records may precede HEAD */
	__u32 rounds, windows;	/* ROUND and WINDOW records seen */
	__u64 early_left;	/* pages that the round may still bring */
	__u64 stage_used;	/* bytes of the stage below the end of the last window */
};

/**
 * ctm_image_check() - validate one record as untrusted input
 * @st: state of the stream; zero it before the first record
 * @rec: the header, followed by the payload
 * @len: number of bytes at @rec, including the header
 * @why: receives a static error string on failure
 *
 * This checks the record's type and position, and every length, count, address, flag and reference
 * that can be checked from the stream alone. A valid CTM_REC_ABORT passes and ends the stream.
 *
 * Context: Any.
 * Return: 0 or -EBADMSG.
 */
int ctm_image_check(struct ctm_image_state *st, const struct ctm_rec *rec,
		    __u32 len, const char **why);

/* peer of a PATH in an increment: a standard stream whose offset is shared with others at home */
#define CTM_HELD_STREAM(handle, fd)	((handle) << 2 | (fd))
#define CTM_HELD_HANDLE(u)		((u) >> 2)
#define CTM_HELD_FD(u)			((u) & 3)
/*
 * peer of any other regular PATH in a checkpoint. Images that one node has made since its boot have
 * the same @tag for the same open file. It is 0 for a file that stays at another node.
 */
#define CTM_OPEN_FILE(tag, has_others)	CTM_HELD_STREAM((tag) << 1 | (has_others), CTM_STREAMS)
#define CTM_OPEN_FILE_TAG(u)		(CTM_HELD_FD(u) == CTM_STREAMS ? (u) >> 3 : 0)
/* Did a process outside the job have that open file too? */
#define CTM_OPEN_FILE_IS_SHARED(u)	((u) && (CTM_HELD_FD(u) < CTM_STREAMS || (u) & 4))

#endif /* CTM_CORE_IMAGE_H */
