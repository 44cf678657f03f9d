/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Declarations shared by the files that dump a process.
 *
 * Each file handles one kind of state. ctm_explain_X() reports what would block a migration. It
 * runs first on the running process, where its result is provisional, and again on the frozen
 * process, so each check is written only once. ctm_dump_X() writes the image records and may
 * assume that ctm_explain_X() has just passed.
 *
 * A member is a process (thread group) of the capsule. An area is a copy of a VMA.
 */
#ifndef CTM_RESOURCE_H
#define CTM_RESOURCE_H

#include <linux/list.h>
#include <linux/mm_types.h>
#include <linux/path.h>
#include <linux/pgtable.h>
#include <linux/sched.h>
#include <linux/sched/signal.h>
#include "../asm/asm.h"
#include "dump/dump.h"
#include "dump/file_id.h"
#include "process/origin.h"

struct ctm_dump_state;
struct files_struct;
struct sock;
struct super_block;
struct tty_struct;
struct ctm_timer_snap;
struct ctm_tgroups;

/* ---- platform.c: other kernels and CPUs ---- */

/**
 * ctm_platform_check() - check the frozen process against the destination's kernel and CPUs
 * @c: the dump, before its first record; c->platform is set
 *
 * Return: 0, or a negative errno with c->why set.
 */
int ctm_platform_check(struct ctm_dump *c);
/* Return a member whose C library does not know the baseline, or NULL. This uses c->buf. */
const struct ctm_tgroup *ctm_beyond_baseline(struct ctm_dump *c);
int ctm_dump_platform(struct ctm_dump *c);

/* ---- mm.c: the areas of an address space ---- */

/* One area of an address space, copied from its vm_area_struct. */
struct ctm_area {
	u64 start, end, off;
	u64 vm_flags;
	u32 prot, pkey, huge;		/* as in struct ctm_rec_vma */
	u32 kind;			/* enum ctm_vma_kind; 0 for vDSO and vvar */
	u32 flags;			/* CTM_VMA_* */
	struct file *file;		/* referenced, or NULL */
	bool has_anon;			/* may hold private copies of pages */
	const void *origin;		/* equal in areas that fork(2) copied; only compared */
	bool inherited;			/* another member may have pages of it too */
	bool tracked;			/* its pages have been sent ahead, to @window */
	u32 window;
	bool vdso, vvar;
	u32 id;				/* FILE record id, or 0; set by ctm_files_classify() */
	u64 isize;			/* file size in bytes, for CTM_VMA_CONTENT */
	bool unchanged;			/* likewise: all pages are those of the file */
	const char *refused;		/* why it cannot migrate (static string), or NULL */
};

struct ctm_areas {
	struct mm_struct *mm;		/* referenced */
	struct ctm_area *a;		/* sorted by address; from kvmalloc() */
	unsigned int n, room;
};

/**
 * ctm_areas_get() - copy the VMAs of a task
 * @as: receives the areas; release them with ctm_areas_put()
 * @t: task
 *
 * Return: 0, -ESRCH (the task has exited), -ENOMEM, -E2BIG, -EINTR or -ETIMEDOUT.
 */
int ctm_areas_get(struct ctm_areas *as, struct task_struct *t);
void ctm_areas_put(struct ctm_areas *as);	/* accepts a zeroed struct */
void ctm_explain_mm(struct ctm_explain_ctx *x);
/**
 * ctm_tgroups_hole() - find an address range that is free in every member
 * @tree: members, with their areas listed
 * @len: size of the range
 * @hole: receives its start
 *
 * Return: 0, or -ENOMEM if there is no such range.
 */
int ctm_tgroups_hole(const struct ctm_tgroups *tree, u64 len, u64 *hole);
/**
 * ctm_areas_fork() - remove what fork(2) does not copy: MADV_DONTFORK areas and memory locks
 * @as: areas
 */
void ctm_areas_fork(struct ctm_areas *as);
bool ctm_areas_free(const struct ctm_areas *as, u64 start, u64 len);	/* is the range unmapped? */
int ctm_dump_mm(struct ctm_dump *c);
int ctm_dump_vmas(struct ctm_dump *c);

/* ---- pstree.c: the processes of a capsule ---- */

/**
 * struct ctm_tgroup - a live member, a zombie or a helper task (see enum ctm_tgroup_kind)
 * @leader: the main thread, or another one if that has exited (see ctm_thread_of()); referenced.
 *	NULL for a helper task.
 * @ended: the main thread, if it has exited while other threads live
 * @e: its entry in the TREE record. e.via, an index in that record, is set only when writing it.
 * @via: pid of the entry that stands in for its lost parent during the restore, or 0
 * @heir: pid of the process that adopts its orphans during the restore
 * @files: @leader's descriptor table, for comparison only; NULL if it has exited
 * @fs: @leader's fs_struct, likewise
 * @needs_forker: a signal depends on which thread of its parent it belongs to
 * @refused: why it cannot migrate (a static string), or NULL
 * @tasks: its live threads, @leader first; borrowed from the dump
 * @ntasks: number of entries in @tasks
 * @areas: its address space
 * @mark: its pending signals
 * @timers: its timers
 * @fds_at: index in ctm_files.fd of the descriptor table that is dumped under this member
 * @nfds: number of descriptors in that table
 * @stopped: the image records it as stopped by job control
 *
 * The members from @tasks on are set during a dump, and only for a live process.
 */
struct ctm_tgroup {
	struct task_struct *leader;
	struct task_struct *ended;
	struct ctm_tgroup_entry e;
	u32 via;
	u32 heir;
	const void *files, *fs;
	bool needs_forker;
	const char *refused;
	struct task_struct **tasks;
	unsigned int ntasks;
	struct ctm_areas areas;
	struct ctm_pending_mark *mark;
	struct ctm_timer_snap *timers;
	unsigned int fds_at, nfds;
	bool stopped;
};

/* Count the threads in the image. An exited main thread is restored too, and exits again. */
static inline unsigned int ctm_tgroup_threads(const struct ctm_tgroup *m)
{
	return m->ntasks + !!m->ended;
}

struct ctm_tgroups {
	struct ctm_tgroup *m;		/* the capsule's leader first, parents before children */
	unsigned int n, room;
	bool unsettled;			/* a process was exiting during the scan: retry */
};

/**
 * ctm_tgroups_get() - list the processes of a capsule
 * @tree: receives the list; release it with ctm_tgroups_put()
 * @p: capsule
 * @leader: its leader
 *
 * Return: 0, -ESRCH, -ENOMEM, or -E2BIG if there are more than CTM_TGROUPS_MAX.
 */
int ctm_tgroups_get(struct ctm_tgroups *tree, struct ctm_process *p, struct task_struct *leader);
/**
 * ctm_tgroups_one() - make a list with a single entry, for a fork
 * @tree: receives the list
 * @leader: the forking thread
 *
 * Return: 0 or -ENOMEM.
 */
int ctm_tgroups_one(struct ctm_tgroups *tree, struct task_struct *leader);
void ctm_tgroups_put(struct ctm_tgroups *tree);	/* accepts a zeroed struct */
/**
 * ctm_tgroups_next() - iterate over the live members
 * @tree: members
 * @m: previous member, or NULL to start
 *
 * Return: the next live member, or NULL at the end.
 */
struct ctm_tgroup *ctm_tgroups_next(const struct ctm_tgroups *tree, const struct ctm_tgroup *m);
#define ctm_each_tgroup(m, tree) \
	for ((m) = ctm_tgroups_next(tree, NULL); (m); (m) = ctm_tgroups_next(tree, m))
/**
 * ctm_tgroups_table() - find the member under which a descriptor table is dumped
 * @tree: members
 * @m: a member that uses the table
 *
 * Return: the last member that shares the table with @m, or @m itself.
 */
struct ctm_tgroup *ctm_tgroups_table(const struct ctm_tgroups *tree, struct ctm_tgroup *m);
/**
 * ctm_tgroups_areas() - list the areas of every live member
 * @tree: members
 * @still: the capsule is frozen. Otherwise any member but the first may have exited, and then gets
 *	no areas.
 *
 * Return: as ctm_areas_get().
 */
int ctm_tgroups_areas(struct ctm_tgroups *tree, bool still);
/**
 * ctm_keeper_rcu() - find the keeper, which is PID 1 in a task's capsule
 * @t: task in a capsule
 *
 * The keeper has the settings that every capsule inherits from the node.
 *
 * Context: Under rcu_read_lock().
 * Return: the keeper, or NULL if it or @t has exited.
 */
struct task_struct *ctm_keeper_rcu(struct task_struct *t);
void ctm_explain_tree(struct ctm_explain_ctx *x, struct ctm_tgroups *tree);
int ctm_dump_tree(struct ctm_dump *c);
int ctm_dump_next(struct ctm_dump *c);

/* ---- identity.c ---- */

struct ctm_dump_state;

/* Record the credentials and programs of c->tasks, before any check. Return 0 or -errno. */
int ctm_identities_take(struct ctm_dump *c);
/* Return 0 if no task has changed them since, or -EAGAIN. */
int ctm_identities_check(struct ctm_dump *c);
void ctm_identities_put(struct ctm_dump_state *s);

/* ---- pages.c ---- */

/**
 * struct ctm_table - the locked page table entries of one aligned 2 MiB
 * @pte: the PTRS_PER_PTE entries, or NULL for a huge page, also one that is being migrated
 * @pmd: the entry above them; empty for a page of 1 GiB
 * @pmd_lock: held, unless NULL
 * @pte_lock: held, unless NULL
 */
struct ctm_table {
	const pte_t *pte;
	pmd_t pmd;
	spinlock_t *pmd_lock, *pte_lock;
};

/**
 * ctm_table_lock() - find and lock the page table entries around an address
 * @mm: the address space
 * @addr: the address
 * @t: receives the entries; release them with ctm_table_unlock()
 *
 * The locks are needed even if the process is frozen. The kernel clears an entry for a moment when
 * it swaps out, migrates or merges a page, and a reader without the lock would take it for a hole.
 *
 * Context: the caller holds mmap_lock.
 * Return: @addr, or, if nothing is mapped there, the next address to try. Nothing is locked then.
 */
u64 ctm_table_lock(struct mm_struct *mm, u64 addr, struct ctm_table *t);
void ctm_table_unlock(struct ctm_table *t);
int ctm_next_guard(struct mm_struct *mm, u64 *addr, u64 end, u64 *len);
int ctm_dump_pages(struct ctm_dump *c);
/* Return the end of an area's contents. A file mapping has none beyond the end of the file. */
u64 ctm_area_content_end(const struct ctm_area *a);

/**
 * struct ctm_batch - pages of one area, each referenced
 * @c: the dump, or NULL if the pages are only counted
 * @m: the member that maps them
 * @running: the member may have changed its areas, so take only pages that need no fault
 * @n: number of pages
 * @done: the address up to which DROP records have been considered
 * @at: their addresses, ascending
 * @page: the pages
 * @scan: scratch for finding zero pages
 * @bv: scratch for sending
 * @got: scratch for collecting
 * @from: for each page: the pid of a member that already sent it, CTM_PAGE_KEPT, or 0
 */
struct ctm_batch {
	struct ctm_dump *c;
	const struct ctm_tgroup *m;
	bool running;
	unsigned int n;
	u64 done;
	u64 at[CTM_PAGES_MAX];
	struct page *page[CTM_PAGES_MAX];
	struct ctm_page_scan scan[CTM_PAGES_MAX];
	struct bio_vec bv[CTM_PAGES_MAX];
	struct page *got[CTM_PAGES_MAX];
	u32 from[CTM_PAGES_MAX];
};

#define CTM_PAGE_KEPT	U32_MAX		/* the member has the page from a COMMON range */

typedef int ctm_batch_fn(struct ctm_batch *b, const struct ctm_area *a, void *arg);
/**
 * ctm_area_walk() - collect the pages of an area in batches
 * @b: an empty batch, with its dump and member set
 * @a: the area
 * @fn: called for each batch, without mmap_lock; the pages are released afterwards
 * @arg: passed to @fn
 *
 * Return: 0, the first error of @fn, or another -errno.
 */
int ctm_area_walk(struct ctm_batch *b, const struct ctm_area *a, ctm_batch_fn *fn, void *arg);
void ctm_batch_drop_zeros(struct ctm_batch *b);	/* only for areas restored zero-filled */
int ctm_batch_send(struct ctm_batch *b);	/* as PAGES records, according to b->from */
/**
 * ctm_batch_seen() - find an earlier member that had a page at the same address
 * @b: the batch
 * @i: index of the page
 * @tree: members
 * @seen: the first member and address for each page frame; a new frame is added
 *
 * Frames are reused, so the result is only a hint.
 *
 * Return: the member, or NULL.
 */
const struct ctm_tgroup *ctm_batch_seen(const struct ctm_batch *b, unsigned int i,
					const struct ctm_tgroups *tree, struct xarray *seen);

/* ---- stage.c, track_shmem.c: references to the pages that the tracker has sent ---- */

/* Set @a->tracked, @a->window, and CTM_VMA_STAGED or CTM_VMA_COMMON, if there is a tracker. */
void ctm_stage_classify(struct ctm_dump *c, const struct ctm_tgroup *m, struct ctm_area *a);
u32 ctm_stage_common_window(struct ctm_dump *c, const struct ctm_area *a);	/* a is common */
int ctm_stage_join(struct ctm_dump *c, const struct ctm_area *a);	/* JOIN, if it is staged */
/* Write DROP and COPY records for where a tracked area differs from the common pages. */
int ctm_stage_differences(struct ctm_dump *c, const struct ctm_area *a);
/* Return 1 + the window that has the first *@covered bytes of shared memory @f, or 0 for both. */
u64 ctm_stage_object(struct ctm_dump *c, const struct file *f, loff_t *covered);
int ctm_stage_digests(struct ctm_dump *c);	/* DIGEST records for the member's shared memory */

/* ---- common.c ---- */
int ctm_mark_inherited(struct ctm_tgroups *tree);	/* set ctm_area.inherited; 0 or -ENOMEM */
int ctm_dump_common(struct ctm_dump *c);	/* COMMON records and their PAGES */
/**
 * ctm_common_drop() - write a DROP record if there are common pages between two addresses
 * @c: dump
 * @start: first address
 * @end: address after the last page
 *
 * Return: 0 or -errno.
 */
int ctm_common_drop(struct ctm_dump *c, u64 start, u64 end);
void ctm_common_put(struct xarray *common);

/* ---- fdtable.c, classify.c, files.c: open file descriptions and their references ---- */

/* A System V shared memory segment that migrates with the capsule (see sysv.c). */
struct ctm_segment {
	struct file *file;		/* referenced */
	int id, key;
	u32 mode, uid, gid, maker;
	bool is_own;			/* it was created in this capsule, at home */
	u64 size, attached;
};

/**
 * struct ctm_open - one open file description, however many references it has
 * @file: the file; referenced
 * @id: id of its FILE record, which is its index plus 1
 * @next: id of the next entry in its ctm_files.hash bucket, or 0
 * @sibling: the same for ctm_files.inodes
 * @kind: enum ctm_file_kind, or 0 until it is classified
 * @peer: links it to its other end; the meaning depends on @kind
 * @fds: references from descriptors
 * @maps: references from areas
 * @own: references held by the dump itself
 * @flying: references from SCM_RIGHTS messages that are queued in sockets
 * @watched_by: id of the last epoll found to watch it
 * @watched_as: the descriptor number of that epoll's entry
 * @fd: its first descriptor, or -1
 * @holder: the member that has @fd
 * @handle: HOME: its handle as a remote file
 * @segment: the System V segment that @file backs, or NULL
 * @ident: PATH, MAPPED: identity of the file that the destination has
 * @home_path: PATH: the path is on the home node and must lead to the same inode
 * @local_copy: PATH: it is of this host's local_paths; the restorer compares size and time
 * @held: PATH: home keeps it open for the view, under @handle once that is known (see view.c)
 * @copy_will_do: with @held: a file of the same path in the destination's local_paths may be used
 * @changes_memory: with @in_memory, or in a checkpoint: one of its mappings can change the file
 * @mapped: the entry is for mappings only, separate from the entry for descriptors
 * @locked: it holds file locks, and therefore stays on the home node
 * @home_locks: with @relock: the handle under which home has the locks, or 0 if they are here
 * @relock: if not NULL, its locks are acquired again at restore. The static string is the reason
 *	for refusing the migration if that is not possible.
 * @in_memory: it has a mapping that the view serves
 * @apart: with @in_memory: the mappings get an open file of their own at home
 * @removed: MEMFD: it is an unlinked file (see unlinked.c)
 * @program: with @removed: see ctm_removed_program()
 * @copy: MEMFD, with @mapped: it stands in for a file that the destination lacks (see copy.c)
 * @again: PIPE: it has other opens than the two that pipe(2) creates
 * @named: PIPE: it is a FIFO that still has its name
 * @carries: it is a socket with descriptors in its receive queue
 * @at_end: PATH: it is a directory that has been read to the end
 * @shift: PATH: what a new open of that directory has to add to its position
 * @next_name: PATH: identifies its next entry, or 0; see CTM_FILE_PATH
 * @names_before: PATH: the same for the entries before that
 * @unsure: an outside process appeared to hold it or its other end
 * @saved_sock: it is a socket that saved_sock.c records
 * @sock: its description, once ctm_saved_socks_prepare() has it
 * @refused: why it cannot migrate, or "" if it can
 */
struct ctm_open {
	struct file *file;
	u32 id;
	u32 next, sibling;
	u32 kind;
	u32 peer;
	u32 fds, maps, own;
	u32 flying;
	u32 watched_by, watched_as;
	int fd;
	struct ctm_tgroup *holder;
	u64 handle;
	const struct ctm_segment *segment;
	const struct ctm_file_ident *ident;
	bool home_path;
	bool local_copy;
	bool held;
	bool copy_will_do;
	bool changes_memory;
	bool mapped;
	bool locked;
	u32 home_locks;
	const char *relock;
	bool in_memory;
	bool apart;
	bool removed;
	bool program;
	bool copy;
	bool again;
	bool named;
	bool carries;
	bool at_end;
	bool unsure;
	bool saved_sock;
	u64 shift, next_name, names_before;
	struct ctm_sock_state *sock;
	char refused[96];
};

#define CTM_SEALS_ALL	(F_SEAL_SEAL | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE)
#define CTM_COPY_MAX	(256 << 20)	/* of a packaged file that the destination lacks */
#define CTM_FDS_MAX	(1u << 20)	/* descriptors of all members together */

struct ctm_fdent {
	const struct ctm_tgroup *of;
	int fd;
	bool cloexec;
	unsigned int open;		/* index in ctm_files.o */
};

struct ctm_files {
	struct ctm_tgroups *tree;		/* borrowed */
	struct ctm_process *p;		/* borrowed */
	bool at_home;
	bool frozen;
	bool fork;			/* for a fork: the children share the open files */
	bool checkpoint;		/* for a checkpoint: no file can stay on the home node */
	bool unsure;			/* set by ctm_open_outside() */
	bool homefs;			/* paths refer to the home node on every host */
	bool paths;			/* only ctm_by_path() files; members may close others */
	struct ctm_dump *c;	/* has the file identities; NULL when only explaining */
	struct ctm_open *o;
	unsigned int n, room;
	u32 *hash;			/* ids hashed by file, except for mapping-only entries */
	u32 *inodes;			/* all ids, hashed by inode; allocated with @hash */
	unsigned int hash_bits;
	u64 spent_ns, since_ns;		/* CPU time; see ctm_files_go_on() */
	unsigned long follow_until;	/* see ctm_follow_rename() */
	u32 last_copy;			/* an id; ctm_open.next leads to the other copies */
	u64 copied_bytes;
	u64 hole_bytes;			/* in the removed files that a dump reads from servers */
	u64 installed_bytes;		/* of open files of packages that the checkpoint has */
	u64 mapped_bytes[2];		/* of the saved files; [1] has those that it changes */
	struct ctm_fdent *fd;
	unsigned int nfds, fd_room;
	struct hlist_head late_entries;	/* of epolls; see ctm_epoll_late_entries() */
	struct ctm_segment *segment;
	unsigned int nsegments, segments_at;	/* index in @o of the first segment */
};

/**
 * ctm_may_read() - check whether the program could read the contents of a file
 * @t: the members' open files
 * @f: one of them
 *
 * The user can read an image, and owns the files that are restored from it. An image must
 * therefore contain nothing that the program could not have read.
 *
 * Return: true if a member has the file open for reading, or could reopen it that way.
 */
bool ctm_may_read(const struct ctm_files *t, const struct file *f);

/* May the image have all of a mapped file? A program that may only be executed is mapped too. */
bool ctm_may_read_mapped(struct ctm_dump *c, const struct file *f);

/**
 * ctm_copy_area() - have the image carry the file of a mapping
 * @t: the table of a dump
 * @a: a private mapping, or a shared one of a file without writers
 * @fd_entry: the entry of a descriptor for the same open file, or NULL
 *
 * Return: false if the file is too large or unreadable. @a is then unchanged.
 */
bool ctm_copy_area(struct ctm_files *t, struct ctm_area *a, struct ctm_open *fd_entry);

/* Write the records of such a file. Return 0 or -errno. */
int ctm_copy_put(struct ctm_dump *c, const struct ctm_open *o);

/* Write the bytes of @f from @at to @end as the contents of @o. Return 0 or -errno. */
int ctm_put_range(struct ctm_dump *c, const struct ctm_open *o, struct file *f, loff_t at,
		  loff_t end);

/**
 * ctm_by_path() - check whether a file is identified by its path on other nodes
 * @f: file
 *
 * Context: Any context.
 * Return: true if so.
 */
bool ctm_by_path(const struct file *f);
/**
 * ctm_stay_home() - classify a file as staying on the home node, or refuse it if it cannot stay
 * @t: file table
 * @o: the file
 * @what: description of the file, for messages
 */
void ctm_stay_home(struct ctm_files *t, struct ctm_open *o, const char *what);
/**
 * ctm_files_get() - collect the descriptors of all members
 * @t: file table; release it with ctm_files_put()
 * @tree: members
 *
 * Return: 0, -ESRCH, -ENOMEM or -EMFILE.
 */
int ctm_files_get(struct ctm_files *t, struct ctm_tgroups *tree);
void ctm_files_put(struct ctm_files *t);	/* accepts a zeroed struct */
/**
 * ctm_files_classify() - count the references from areas and decide how each file migrates
 * @t: file table. The members' areas must have been listed.
 *
 * Return: 0, -ENOMEM, -EMFILE or an error of ctm_files_go_on().
 */
int ctm_files_classify(struct ctm_files *t);

#define CTM_FILES_TOO_MANY	"has more files, mappings or locks than can be examined in time"

/* Count the current task's CPU time from now on, until the last ctm_files_go_on(). */
void ctm_files_start_clock(struct ctm_files *t);
/**
 * ctm_files_go_on() - reschedule, and check that the files have not taken too much CPU time
 * @t: file table
 *
 * Many steps compare one file with all others, or with all areas or locks. A user can make that
 * take hours. Each loop over such steps calls this.
 *
 * Return: 0, -E2BIG if the time is used up, -ESRCH if the process was killed, or -EINTR.
 */
int ctm_files_go_on(struct ctm_files *t);

/**
 * ctm_mem_device_path() - name a device that has no state and is the same on every node
 * @f: any open file
 *
 * The file's own path is useless if it was opened in a mount namespace that has ended.
 *
 * Return: the usual path of null, zero, full, random or urandom, or NULL for any other file.
 */
const char *ctm_mem_device_path(const struct file *f);
/**
 * ctm_files_flying() - count one reference from an SCM_RIGHTS message
 * @t: file table
 * @f: the file in the message
 *
 * Context: Does not sleep.
 * Return: 0 or -ENOBUFS.
 */
int ctm_files_flying(struct ctm_files *t, struct file *f);
struct ctm_open *ctm_files_find(struct ctm_files *t, const struct file *f);	/* or NULL */
/**
 * ctm_files_of_inode() - iterate over the open files of one inode, the latest entry first
 * @t: file table
 * @inode: the inode, which is only compared
 * @o: previous entry, or NULL to start
 *
 * Return: the next entry, or NULL at the end.
 */
struct ctm_open *ctm_files_of_inode(const struct ctm_files *t, const struct inode *inode,
				    const struct ctm_open *o);
#define ctm_each_open(o, t, inode) \
	for ((o) = ctm_files_of_inode(t, inode, NULL); (o); (o) = ctm_files_of_inode(t, inode, o))
/**
 * ctm_files_add() - add an open file to the table, and take a reference to it
 * @t: the table of open files
 * @f: the file
 * @mapped: only memory areas refer to it; ctm_files_find() does not find such entries
 *
 * Return: the new entry, or NULL if the table is full.
 */
struct ctm_open *ctm_files_add(struct ctm_files *t, struct file *f, bool mapped);
/* Return a mask with bit N if the process has got this file as its standard stream N. */
u32 ctm_open_streams(const struct ctm_files *t, const struct ctm_open *o);

/*
 * Return the standard stream that a file stands for in a checkpoint, or -1. Another file counts as
 * one if the leader has it under that number, and the original is closed.
 */
int ctm_open_stream(const struct ctm_files *t, const struct ctm_open *o);

/**
 * ctm_open_as_stream() - in a checkpoint, treat a file as a standard stream, or refuse it
 * @t: the table of open files
 * @o: a file that cannot be opened again
 * @what: the refusal, if it is not a standard stream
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
 * ctm_open_outside() - check whether anything outside the capsule holds an open file
 * @t: file table
 * @o: the file
 *
 * The check counts references, so a temporary one gives a false positive. A member holds one during
 * a system call such as poll(), unless the capsule is frozen. A reader of /proc/PID/fd may hold one
 * at any time. A positive result therefore also sets t->unsure.
 *
 * Return: true if there are references that the members do not account for.
 */
bool ctm_open_outside(struct ctm_files *t, const struct ctm_open *o);
/* The same, where a false positive does no harm. */
bool ctm_open_has_others(const struct ctm_open *o);
void ctm_explain_files(struct ctm_explain_ctx *x, struct ctm_tgroups *tree);
/**
 * ctm_explain_offered() - report what follows from the destination's answer to an OFFER
 * @x: receives the findings
 * @t: file table, classified with that answer
 */
void ctm_explain_offered(struct ctm_explain_ctx *x, struct ctm_files *t);
int ctm_dump_files(struct ctm_dump *c);		/* FILE and FILEDATA records of all members */
int ctm_dump_fds(struct ctm_dump *c);		/* FD and EPOLL records */
int ctm_dump_inodes(struct ctm_dump *c);
int ctm_dump_locals(struct ctm_dump *c);
int ctm_dump_mounts(struct ctm_dump *c);	/* mounts.c */
int ctm_dump_texts(struct ctm_dump *c);		/* text.c */
enum ctm_seek ctm_text_position(const struct file *f);
#define CTM_FILEDATA_MAX	(128u << 10)
/**
 * ctm_filedata_buf() - get the buffer for the payload of the next ctm_put_filedata()
 * @c: dump
 *
 * Return: a buffer of CTM_FILEDATA_MAX bytes.
 */
void *ctm_filedata_buf(struct ctm_dump *c);
int ctm_put_filedata(struct ctm_dump *c, u32 id, u64 off, u32 len);

/* ---- files that the restorer recreates: anonymous inodes, pipes, sockets, memfds, ptys ---- */
/* Each classifier returns false if the file is not of its kind. */
bool ctm_anon_classify(struct ctm_files *t, struct ctm_open *o);
bool ctm_pipe_classify(struct ctm_files *t, struct ctm_open *o);
/* Tell the journal of the named pipes that the process has at its new mark. */
void ctm_pipe_note_marked(struct ctm_files *t);
/* Is @f a named pipe whose last writer has gone, and was not the job's own? */
bool ctm_pipe_is_cut(const struct ctm_process *p, struct file *f);
/**
 * ctm_sock_carries() - check for descriptors in flight
 * @f: any file
 *
 * Context: Any context.
 * Return: true if @f is a unix socket with descriptors in its receive queue.
 */
bool ctm_sock_carries(struct file *f);
/**
 * ctm_sock_collect() - call ctm_files_flying() for each descriptor queued in a socket
 * @t: file table
 * @o: the socket
 *
 * Return: as ctm_files_flying().
 */
int ctm_sock_collect(struct ctm_files *t, struct ctm_open *o);
/* Returns false if the socket stays on the home node. */
bool ctm_sock_classify(struct ctm_files *t, struct ctm_open *o);
/* May @task search all directories above @path? Those that a user serves are not asked. */
bool ctm_may_reach(struct task_struct *task, const struct path *path);
/* Has "umount -l" taken @path away from @task? d_path() then gives the path of another file. */
bool ctm_is_unmounted(struct task_struct *task, const struct path *path);
/* Has a file system been mounted on @path, or on a directory above it? */
bool ctm_is_covered(struct task_struct *task, const struct path *path);
/* Could its holder open @o by its path? It may be inherited, or its mode may have changed. */
bool ctm_may_reopen(const struct ctm_files *t, const struct ctm_open *o);
bool ctm_shmem_classify(struct ctm_files *t, struct ctm_open *o);
bool ctm_pty_classify(struct ctm_files *t, struct ctm_open *o);
/* Is @f a terminal whose session a member leads? The exit of the old copy would hang it up. */
bool ctm_tty_controls_member(const struct ctm_files *t, struct file *f);
/* Returns false if the file is not unlinked, or if it stays on the home node. */
bool ctm_removed_classify(struct ctm_files *t, struct ctm_open *o);
/* Is @f root's, readable for all and without a writer, and may these members get a copy of it? */
bool ctm_is_packaged(const struct ctm_files *t, const struct file *f);
/* Is @f an open file of a member's executable? */
bool ctm_is_program(const struct ctm_files *t, const struct file *f);
/* Do all members have the same ids, and may their user trace them? */
bool ctm_members_are_equals(const struct ctm_files *t);
/* Is @f a member's executable that an upgrade has replaced, and that is to be copied whole? */
bool ctm_removed_program(const struct ctm_files *t, const struct file *f);
/* Send the file's contents. The restorer makes an unlinked file of them. */
void ctm_removed_copy(struct ctm_open *o);
/**
 * ctm_other_name() - find the name of a POSIX semaphore that was opened by a temporary one
 * @d: dentry of an open file
 *
 * sem_open(3) creates and maps a temporary file, links it to the semaphore's name, and unlinks it.
 * Other processes open the file by that name, so it must not be treated as unlinked.
 *
 * Return: a reference to the dentry of that name, or NULL.
 */
struct dentry *ctm_other_name(struct dentry *d);
bool ctm_is_removed(const struct path *path);
/* Is this for a checkpoint, and has another NFS client removed @f? */
bool ctm_removed_elsewhere(const struct ctm_files *t, const struct file *f);
/**
 * ctm_removed_goes() - check whether a file would be dumped as an unlinked file
 * @f: file
 * @kept: the home node would keep it
 * @fork: the dump is for a fork
 *
 * Return: true if @f is unlinked and its contents would go into the image.
 */
bool ctm_removed_goes(const struct file *f, bool kept, bool fork);
/**
 * ctm_removed_mapped() - check whether an unlinked file must go into the image for its mappings
 * @t: file table; the members' areas must have been listed
 * @f: file
 *
 * Return: true if @f is unlinked, can still be written, and a member has mapped it privately.
 */
bool ctm_removed_mapped(const struct ctm_files *t, struct file *f);
/**
 * ctm_removed_in_part() - check whether a mapping can grow into more of an unlinked data file
 * @t: the table of open files
 * @f: the file of a mapping
 *
 * Return: true if a mapping ends before the file does, and the whole file can go into the image.
 */
bool ctm_removed_in_part(const struct ctm_files *t, struct file *f);
bool ctm_is_shmem(const struct file *f);	/* memfd, shared anonymous memory, SysV */
u32 ctm_huge_shift(const struct file *f);	/* log2 of its hugetlb page size, or 0 */
const char *ctm_shmem_name(const struct file *f);	/* for memfd_create(2) */
bool ctm_is_anon_shmem(const struct file *f);	/* created by mmap(2) for MAP_ANONYMOUS? */
bool ctm_shmem_same(const struct file *a, const struct file *b);	/* same inode? */
bool ctm_shmem_constant(const struct ctm_open *o);	/* a sealed memfd that is only mapped? */
/* Each fill function completes a FILE record whose common fields are already set. */
int ctm_anon_fill(struct ctm_dump *c, const struct ctm_open *o, struct ctm_rec_file *r);
int ctm_pipe_fill(struct ctm_dump *c, const struct ctm_open *o, struct ctm_rec_file *r);
int ctm_sock_fill(struct ctm_dump *c, const struct ctm_open *o, struct ctm_rec_file *r);
int ctm_shmem_fill(const struct ctm_open *o, struct ctm_rec_file *r, const char **name);
void ctm_removed_fill(const struct ctm_open *o, struct ctm_rec_file *r, const char **name);
/**
 * ctm_sock_file() - get the file that a CTM_FILE_SOCKET is bound to
 * @o: any open file
 *
 * Return: the path, valid while @o is held, or NULL.
 */
const struct path *ctm_sock_file(const struct ctm_open *o);
/**
 * ctm_sock_other() - find the other end of a socket pair
 * @t: file table
 * @o: a CTM_FILE_SOCKPAIR
 *
 * Return: its entry, or NULL if that end was closed.
 */
struct ctm_open *ctm_sock_other(struct ctm_files *t, const struct ctm_open *o);
int ctm_pipe_data(struct ctm_dump *c, const struct ctm_open *o);
int ctm_sock_data(struct ctm_dump *c, const struct ctm_open *o);	/* unread data of one end */
int ctm_shmem_data(struct ctm_dump *c, const struct ctm_open *o, loff_t from);
int ctm_epoll_entries(struct ctm_dump *c, const struct ctm_open *o);
/* Write the entries that ctm_epoll_entries() has left to the present member. */
int ctm_epoll_late_entries(struct ctm_dump *c);
void ctm_epoll_late_free(struct ctm_files *t);
/**
 * ctm_inotify_classify() - decide how an inotify instance migrates
 * @t: file table
 * @o: the instance
 *
 * It stays on the home node, is refused, or is recreated from the records of ctm_inotify_watches().
 */
void ctm_inotify_classify(struct ctm_files *t, struct ctm_open *o);
void ctm_inotify_fill(const struct ctm_open *o, struct ctm_rec_file *r);
/**
 * ctm_inotify_watches() - write the WATCH and EVENTS records of an inotify instance
 * @c: dump of a frozen process
 * @o: the instance
 *
 * Return: 0, -EAGAIN if it has too many unread events or has just lost a watch, or another -errno.
 */
int ctm_inotify_watches(struct ctm_dump *c, const struct ctm_open *o);
/**
 * ctm_ptys_put() - write the PTY records, which precede all FILE records
 * @c: dump
 * @t: file table. The peer field of each pty end is set to the number of its record.
 *
 * Return: 0 or -errno.
 */
int ctm_ptys_put(struct ctm_dump *c, struct ctm_files *t);

/* ---- netlink.c, sock_filter.c ---- */
bool ctm_netlink_classify(struct ctm_files *t, struct ctm_open *o);	/* false: another kind */
void ctm_netlink_fill(const struct ctm_open *o, struct ctm_rec_file *r);
bool ctm_sock_filter_moves(const struct sock *sk);	/* has it no filter, or a classic one? */
int ctm_sock_filter_put(struct ctm_dump *c, const struct ctm_open *o);	/* for any open file */

/* ---- saved_sock.c ---- */
void ctm_saved_sock_classify(struct ctm_open *o);
/**
 * ctm_saved_socks_prepare() - describe the sockets of a checkpoint, and decide their kinds
 * @c: dump of a frozen process
 * @t: file table, classified
 *
 * Context: A task with an address space. Waits for the home, with a deadline.
 * Return: 0 or -errno.
 */
int ctm_saved_socks_prepare(struct ctm_dump *c, struct ctm_files *t);
void ctm_saved_sock_fill(struct ctm_dump *c, const struct ctm_open *o, struct ctm_rec_file *r);
int ctm_saved_sock_data(struct ctm_dump *c, const struct ctm_open *o);
int ctm_sock_make_room(struct sock *sk);	/* see CTM_LAND_SOCKET_ROOM */
int ctm_sock_set_peer(struct sock *sk, const void *name);	/* see CTM_LAND_SOCKET_PEER */

/* ---- dir.c ---- */
/**
 * ctm_dir_classify() - check whether the read position of a directory can be restored
 * @t: file table
 * @o: a directory that is reopened by path
 */
void ctm_dir_classify(struct ctm_files *t, struct ctm_open *o);

/**
 * ctm_dir_remains() - find the nearest directory above a removed one that still exists
 * @dir: a directory
 * @above: receives that directory, or @dir itself if it exists; release it with path_put()
 *
 * Return: the number of removed directories below @above, down to @dir.
 */
unsigned int ctm_dir_remains(const struct path *dir, struct path *above);
/**
 * ctm_dir_removed_refused() - check whether the restorer could recreate a removed directory
 * @dir: a directory that was removed
 * @t: a task that has it open, or as its working directory
 *
 * Return: the reason why it could not, to follow "a directory that", or NULL.
 */
const char *ctm_dir_removed_refused(const struct path *dir, struct task_struct *t);
/**
 * ctm_dir_removed_classify() - decide how a removed directory migrates
 * @t: file table
 * @o: any open file
 *
 * Return: false if it is not a removed directory.
 */
bool ctm_dir_removed_classify(struct ctm_files *t, struct ctm_open *o);
/**
 * ctm_dir_path() - like ctm_path(), but give a removed directory its former path
 * @dir: a directory
 * @buf: buffer of CTM_PATH_MAX bytes
 * @removed: receives the number of components at the end of the path that were removed
 * @ino: if not NULL, receives the inode number if home was asked for the path, or else 0
 *
 * Return: a pointer into @buf, or an ERR_PTR().
 */
char *ctm_dir_path(const struct path *dir, char *buf, u32 *removed, u64 *ino);
/**
 * ctm_view_ino() - get the inode number by which another node can recognise a directory
 * @dir: a directory of a process that has the view; not one of a mounted view
 * @at_home: this node is the home of the process
 *
 * Return: the number, or 0 if other nodes have a directory of their own in its place.
 */
u64 ctm_view_ino(const struct path *dir, bool at_home);
/**
 * ctm_dir_at_end() - check whether a directory of a local file system has been read to its end
 * @f: open directory of a frozen process
 *
 * Return: true if so.
 */
bool ctm_dir_at_end(struct file *f);
/* Return the offset at which a new open file goes on like @f, which may be of any type. */
loff_t ctm_dir_position(const struct file *f);

/* ---- view.c ---- */
bool ctm_in_view(const struct file *f);		/* is it a file of a view on this host? */
bool ctm_has_file_server(const struct file *f);	/* other than that of a view */
/**
 * ctm_view_serves() - check whether the next remote host would get a file through the view
 * @t: file table
 * @f: open or mapped file
 *
 * Return: true if so.
 */
bool ctm_view_serves(struct ctm_files *t, const struct file *f);
/**
 * ctm_view_opener() - find the descriptor's open file behind a mapping on overlayfs
 * @t: file table
 * @f: the file of a mapping
 *
 * Return: its entry, or NULL.
 */
struct ctm_open *ctm_view_opener(struct ctm_files *t, const struct file *f);
/**
 * ctm_view_separate() - give the mappings of a read-only file an entry of their own, if needed
 * @t: file table, with all mappings counted
 * @o: any entry
 *
 * A descriptor whose position an outside process shares becomes a remote file, which cannot be
 * mapped. The view then serves the mappings through another open file.
 */
void ctm_view_separate(struct ctm_files *t, struct ctm_open *o);
/**
 * ctm_view_find_removed() - learn which files of the view a program at home has removed or replaced
 * @t: file table, not yet classified
 *
 * A checkpoint or a fork would otherwise take the file that has the old name now.
 *
 * Return: 0, or a negative errno, which fails the dump.
 */
int ctm_view_find_removed(struct ctm_files *t);
/* Like ctm_path(), but ask home if the image needs the present name of a file of the view. */
const char *ctm_view_path(const struct ctm_files *t, const struct ctm_open *o, char *buf);
/* Returns false if the view does not serve the file. */
bool ctm_view_classify(struct ctm_files *t, struct ctm_open *o);
/* Refuses a shared mapping of a file that others use. All files must have been classified. */
void ctm_view_validate(struct ctm_files *t, struct ctm_open *o);
/* Puts a held file into home's table and sets o->handle. Returns 0, or -errno with c->why set. */
int ctm_view_export(struct ctm_dump *c, struct ctm_open *o);

/* ---- file_hash.c ---- */
/**
 * ctm_file_hash() - hash the contents of a file
 * @path: the file
 * @st: its current attributes
 * @deadline: in jiffies; a file that is not cached is not read beyond this time
 *
 * Context: May sleep.
 * Return: the hash, or 0 if the file is too large, is being written or could not be read in time.
 */
u64 ctm_file_hash(const struct path *path, const struct kstat *st, unsigned long deadline);

/* ---- sysv.c ---- */
/**
 * ctm_segments_get() - list the segments that migrate with the capsule
 * @t: file table, which receives them
 *
 * Return: 0, -ENOBUFS if there are too many, -ESRCH, -ENOMEM, -EAGAIN or -EOPNOTSUPP.
 */
int ctm_segments_get(struct ctm_files *t);
void ctm_segments_put(struct ctm_files *t);
void ctm_segment_classify(struct ctm_files *t, struct ctm_open *o);
void ctm_segment_fill(const struct ctm_open *o, struct ctm_rec_file *r);
int ctm_dump_semaphores(struct ctm_dump *c);
int ctm_dump_queues(struct ctm_dump *c);
/* May the exit of @t change a semaphore (SEM_UNDO)? The caller holds RCU. */
bool ctm_has_undo(struct task_struct *t);
void ctm_explain_sysv(struct ctm_explain_ctx *x);

/* ---- locks.c ---- */
/**
 * ctm_put_locks() - write the LOCK records of a descriptor
 * @c: dump of a frozen process
 * @o: its open file, which has relock set
 * @e: the descriptor
 *
 * Return: 0 or -errno.
 */
int ctm_put_locks(struct ctm_dump *c, const struct ctm_open *o, const struct ctm_fdent *e);
/**
 * ctm_file_locked() - find the kinds of lock that members hold on a file
 * @f: file
 * @tree: members
 * @fork: report only locks that a child would inherit
 *
 * Return: a mask of CTM_HELD_* flags.
 */
unsigned int ctm_file_locked(struct file *f, const struct ctm_tgroups *tree, bool fork);
#define CTM_HELD_POSIX	(1u << 0)
#define CTM_HELD_FILE	(1u << 1)	/* open file description lock (F_OFD_SETLK) */
#define CTM_HELD_FLOCK	(1u << 2)
#define CTM_HELD_LEASE	(1u << 3)
/* Returns 0, or 1 if @f has a shared flock(2) lock, or 2 if it has an exclusive one. */
unsigned int ctm_file_flock(struct file *f);
/**
 * ctm_put_lockers() - register the members whose POSIX locks the home node must keep holding
 * @c: dump
 * @t: file table
 *
 * Return: 0 or -ENOMEM.
 */
int ctm_put_lockers(struct ctm_dump *c, struct ctm_files *t);

/* ---- file_id.c ---- */
/**
 * ctm_ident_have() - check whether the destination has a file
 * @c: dump, or NULL
 * @path: the file
 *
 * Return: its entry in the identity list if the destination has it, otherwise NULL.
 */
const struct ctm_file_ident *ctm_ident_have(struct ctm_dump *c, const struct path *path);
/* Does the destination have a file with the path, size and time of this open file? */
bool ctm_ident_alike(struct ctm_dump *c, const struct path *path);
/* Will paths on the destination refer to the home node's files? */
static inline bool ctm_homefs(const struct ctm_process *p, bool fork, bool checkpoint)
{
	return READ_ONCE(p->flags) & CTM_ADOPT_HOMEFS && !checkpoint;
}

/* Is @f a program or a system file, which nobody is expected to change in place? */
bool ctm_is_constant(struct file *f);

/*
 * May the destination's copy, which matches @id, stand in for @f? Nothing guards the copy or
 * reports changes to the original. So it must be of a package, whose files are only ever replaced.
 */
bool ctm_is_installed(struct file *f, const struct ctm_file_ident *id);

/**
 * ctm_path() - format a path as the process sees it
 * @path: path
 * @buf: buffer of CTM_PATH_MAX bytes
 *
 * Return: a pointer into @buf, or an ERR_PTR().
 */
char *ctm_path(const struct path *path, char *buf);
/**
 * ctm_open_proc() - open a file of a capsule's /proc for reading, with the caller's credentials
 * @member: a task of the capsule
 * @name: the path, which starts with "proc/"
 *
 * The lookup starts at the keeper's root, because a member can choose its own root and mounts.
 *
 * Context: May sleep.
 * Return: the file or an ERR_PTR().
 */
struct file *ctm_open_proc(struct task_struct *member, const char *name);

/* ---- sig.c ---- */
struct ctm_pending_mark *ctm_pending_mark_new(struct ctm_tgroup *m);
void ctm_pending_mark_free(struct ctm_pending_mark *m);
/**
 * ctm_pending_take() - copy the current member's pending signals
 * @m: receives the signals
 * @c: dump
 *
 * Context: The caller holds the siglock.
 * Return: 0, or -ENOBUFS if the queues have outgrown @m and the dump must be retried.
 */
int ctm_pending_take(struct ctm_pending_mark *m, struct ctm_dump *c);
/**
 * ctm_pending_overrun() - store a timer's overrun count in its copied signal
 * @m: copied signals
 * @id: the POSIX timer
 * @overrun: the count, which the kernel sets only when the signal is dequeued
 */
void ctm_pending_overrun(struct ctm_pending_mark *m, int id, int overrun);
int ctm_dump_sighand(struct ctm_dump *c);
int ctm_dump_pending(struct ctm_dump *c);

/* ---- timers.c ---- */
void ctm_explain_timers(struct ctm_explain_ctx *x);
/**
 * ctm_timers_take() - read the current member's timers and pending signals atomically
 * @c: dump
 *
 * Return: 0 or -errno.
 */
int ctm_timers_take(struct ctm_dump *c);
int ctm_dump_timers(struct ctm_dump *c);

/**
 * ctm_cpu_times() - sum the CPU time of a thread group, in nanoseconds
 * @leader: a thread of the group
 * @user: receives the user time
 * @all: receives the user plus system time
 * @runtime: receives the scheduler's run time
 *
 * The result is exact only while none of the threads is running.
 */
void ctm_cpu_times(struct task_struct *leader, u64 *user, u64 *all, u64 *runtime);

/* ---- usage.c ---- */
int ctm_dump_usage(struct ctm_dump *c);
int ctm_dump_seal(struct ctm_dump *c);
int ctm_dump_thread_usage(struct ctm_dump *c, struct task_struct *t, u32 tid);

/* ---- regs_x86.c ---- */
void ctm_explain_regs(struct ctm_explain_ctx *x, struct task_struct *t);
int ctm_dump_threads(struct ctm_dump *c);
int ctm_xstate_get(struct task_struct *t, void **data, u32 *len);	/* kvfree() *data */
u64 ctm_xstate_features(const void *data, u32 len);
/* ---- seccomp.c ---- */
/**
 * ctm_seccomp_stop() - check whether a thread's seccomp state can migrate
 * @t: thread
 *
 * Context: Does not sleep. Takes the thread's siglock.
 * Return: the reason why it cannot, or NULL.
 */
const char *ctm_seccomp_stop(struct task_struct *t);
/* Count the filters of @t that it did not inherit from the keeper. */
int ctm_seccomp_count(struct task_struct *t);
int ctm_dump_seccomp(struct ctm_dump *c);	/* FILTER and CONFINED records */

/* ---- task.c, creds.c, ns.c ---- */
void ctm_explain_task(struct ctm_explain_ctx *x);
int ctm_dump_task(struct ctm_dump *c);
int ctm_dump_rlimits(struct ctm_dump *c);
void ctm_thread_fill(struct ctm_dump *c, struct task_struct *t, struct ctm_rec_thread *r);
void ctm_explain_creds(struct ctm_explain_ctx *x);
int ctm_dump_creds(struct ctm_dump *c);
void ctm_creds_put(struct ctm_dump_state *s);
/* Write a USE_CREDS record for a thread or for an open file, unless that set is selected. */
int ctm_use_creds_of(struct ctm_dump *c, struct task_struct *t);
int ctm_use_creds_for(struct ctm_dump *c, const struct ctm_open *o);
int ctm_use_creds_anew(struct ctm_dump *c);	/* a member's restorer saw no earlier record */
/**
 * ctm_task_may() - check a task's permission for one file, without the directories above it
 * @t: task
 * @path: the file
 * @mask: MAY_READ, MAY_WRITE and MAY_EXEC
 *
 * Return: true if it is permitted; false also if a user serves the file and may never answer.
 */
bool ctm_task_may(struct task_struct *t, const struct path *path, int mask);
/* Name an open file at home that the process has no right to open after a reboot. */
void ctm_explain_file_denied(struct ctm_explain_ctx *x, struct file *f, char *buf);

/**
 * ctm_follow_rename() - give a file on NFS the name that another node has renamed it to
 * @path: an open file or a working directory; nothing happens on other file systems
 * @t: the member that has it, whose rights are used
 * @verify: ask the server about each name in @path, and not only about those that look removed
 * @until: the deadline for all files of the process, in jiffies; the caller starts it as 0
 *
 * Context: Waits for the server.
 * Return: false if a directory of @path has been moved, and was not found.
 */
bool ctm_follow_rename(const struct path *path, struct task_struct *t, bool verify,
		       unsigned long *until);

/* For a reboot, name a file system that the process uses, so that drain can check its mount. */
void ctm_explain_device(struct ctm_explain_ctx *x, const struct super_block *sb);
void ctm_explain_ns(struct ctm_explain_ctx *x);

/* ---- the state of a dump, c->priv ---- */

struct ctm_dump_state {
	struct task_struct **tasks;	/* referenced; grouped by member */
	unsigned int ntasks;
	struct ctm_tgroups tree;
	struct ctm_tgroup *now;		/* the member being dumped; c->leader is its main thread */
	struct ctm_files files;
	struct pid_namespace *ns;	/* the leader's; valid as long as its tasks are */
	u64 head_ns;			/* ktime_get_ns() when the clocks in HEAD were read */
	struct ctm_usage_digest usage;	/* of the USAGE records so far; only for a checkpoint */
	struct {
		const struct cred *cred;	/* referenced */
		kuid_t loginuid;
	} creds[CTM_CREDS_MAX];		/* the sets in the image */
	unsigned int ncreds, creds_used;
	struct xarray common;		/* common.c: the common pages by number; referenced */
	struct xarray sent;		/* pages.c: first sender of each shared page, by pfn */
	struct ctm_identity *identities;	/* one for each of ctm_dump.tasks */
	unsigned int nidentities;
	bool excludes_examination;	/* it holds the process's examine_lock */
};

static inline struct ctm_dump_state *ctm_state(const struct ctm_dump *c)
{
	return c->priv;
}

static inline struct ctm_tgroup *ctm_present(const struct ctm_dump *c)
{
	return ctm_state(c)->now;
}

/**
 * ctm_from_head() - convert a timer's remaining time to be relative to the HEAD record
 * @c: dump
 * @left: time remaining now, in nanoseconds, or 0 if disarmed. Not for CPU time.
 *
 * Seconds may have passed since HEAD if other members' pages were sent first.
 *
 * Return: the time that remained at HEAD, or 0 if disarmed.
 */
static inline u64 ctm_from_head(const struct ctm_dump *c, u64 left)
{
	return left ? left + (ktime_get_ns() - ctm_state(c)->head_ns) : 0;
}

#define CTM_DEADLINE_MAX ((1ll << 62) - 1)	/* the latest that an image can hold: 146 years */

/* Programs say "never" with the largest time that there is. */
static inline void ctm_limit_timer(u64 *value, u64 *interval)
{
	*value = min_t(u64, *value, CTM_DEADLINE_MAX);
	*interval = min_t(u64, *interval, CTM_DEADLINE_MAX);
}

/**
 * ctm_fail() - store an error message in c->why
 * @c: dump
 * @err: error code
 * @fmt: printf format of the message
 * @...: its arguments
 *
 * Return: @err.
 */
__printf(3, 4) int ctm_fail(struct ctm_dump *c, int err, const char *fmt, ...);

/**
 * ctm_dump_go_on() - check for a kill, and keep the connection alive, in a loop without records
 * @c: the dump
 *
 * Return: 0, -EINTR if the caller was killed, or -ESRCH if the process was.
 */
int ctm_dump_go_on(struct ctm_dump *c);

/**
 * ctm_put_record() - write the record whose payload is in c->buf, after the room for its header
 * @c: the dump
 * @type: the kind of record
 * @flags: CTM_REC_F_*
 * @len: bytes of payload
 *
 * Return: 0 or a negative errno.
 */
int ctm_put_record(struct ctm_dump *c, enum ctm_rec_type type, u16 flags, u32 len);

/**
 * ctm_explain_file_reboot() - add a finding if an open file does not survive this node's reboot
 * @x: the findings
 * @t: the files of the process, or NULL if it is on another node
 * @f: a file that stays on this node, the process's home
 * @in_view: the view serves it
 * @buf: scratch space of CTM_PATH_MAX bytes
 */
void ctm_explain_file_reboot(struct ctm_explain_ctx *x, const struct ctm_files *t, struct file *f,
			     bool in_view, char *buf);

/**
 * ctm_explain_file_saved() - tell @x->stop if a checkpoint keeps what a reboot would take
 * @x: the findings about a checkpoint
 * @f: a file that the checkpoint can save, and that is not a standard stream of the caller
 * @path: its path
 */
void ctm_explain_file_saved(struct ctm_explain_ctx *x, struct file *f, const char *path);

#endif /* CTM_RESOURCE_H */
