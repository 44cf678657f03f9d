/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What the dirty page tracker (track.c, track_shmem.c) shares with the code that sends its pages
 * (stage.c).
 */
#ifndef CTM_DUMP_TRACK_INTERNAL_H
#define CTM_DUMP_TRACK_INTERNAL_H

#include <linux/bitmap.h>
#include <linux/mmu_notifier.h>
#include <linux/sizes.h>
#include <linux/xarray.h>

#include "dump/internal.h"
#include "dump/track.h"

#define CHUNK_PAGES	512u
#define CHUNK_SHIFT	PMD_SHIFT

/**
 * struct ctm_window - a range of addresses for which the destination keeps early pages
 * @list: in ctm_tracker.windows
 * @rec: the record that announces it
 * @id: its number in the stream
 * @announced: @rec has been sent
 * @dead: its member or its shared memory is gone; the destination is told to release it
 * @never_fitted: an area straddled this common window in the scan that made it
 * @name: follows @rec; empty unless it is for shared memory
 */
struct ctm_window {
	struct list_head list;
	struct ctm_rec_window rec;
	u32 id;
	bool announced;
	bool dead;
	bool never_fitted;
	char name[];
};

/**
 * struct ctm_space - windows that do not overlap, and what is known about their pages
 * @windows: struct ctm_window, by the number of its last chunk
 * @chunks: struct ctm_chunk, by number; a chunk is never removed
 * @track: the member, or NULL for the pages that members have in common
 * @flags: CTM_VMA_NORESERVE, CTM_VMA_GROWSDOWN or 0, which a mapping cannot change later
 */
struct ctm_space {
	struct xarray windows;
	struct xarray chunks;
	struct ctm_track *track;
	u32 flags;
};

/**
 * struct ctm_owners - who maps the pages of a common chunk; valid until the next scan
 * @pfn: the page frame, or 0 if it is unknown
 * @chunk: a member's chunk that has the page, or NULL if no member uses this address
 */
struct ctm_owners {
	unsigned long pfn[PTRS_PER_PTE];
	struct ctm_chunk *chunk[PTRS_PER_PTE];
};

/**
 * struct ctm_chunk - an aligned 2 MiB of a space, with one bit for each page in each bitmap
 * @space: the space
 * @window: the window that contains it
 * @start: its address
 * @huge: the last scan found a transparent huge page
 * @present: the last scan found a page
 * @clean: the page is as it was at that scan, unless its entry says otherwise; the track's lock
 * @todo: the page must be sent
 * @staged: the window has a page that may not be all zeros
 * @may_share: the last scan allowed the page to be a common one
 * @common: the member has the common page of this address; its own window does not count
 * @copied: @copy has what the window has
 * @read_only: the page is in an area that is not writable
 * @layout: a hash of the bounds of those areas
 * @last_layout: the same at the scan before
 * @copy: 2 MiB, or NULL. A write dirties a whole huge page; this tells which parts have changed.
 * @owners: for a common chunk only
 */
struct ctm_chunk {
	struct ctm_space *space;
	struct ctm_window *window;
	u64 start;
	bool huge;
	DECLARE_BITMAP(present, CHUNK_PAGES);
	DECLARE_BITMAP(clean, CHUNK_PAGES);
	DECLARE_BITMAP(todo, CHUNK_PAGES);
	DECLARE_BITMAP(staged, CHUNK_PAGES);
	DECLARE_BITMAP(may_share, CHUNK_PAGES);
	DECLARE_BITMAP(common, CHUNK_PAGES);
	DECLARE_BITMAP(copied, CHUNK_PAGES);
	DECLARE_BITMAP(read_only, CHUNK_PAGES);
	u64 layout, last_layout;
	void *copy;
	struct ctm_owners *owners;
};

#define CTM_SPACES	3

/**
 * struct ctm_track - the address space of one member
 * @list: in ctm_tracker.tracks or ctm_tracker.dead
 * @p: the process
 * @notifier: registered with @notifier.mm; it does not keep that memory alive
 * @lock: protects the @clean bitmaps; nests inside the page table locks
 * @pid: the member's pid in its capsule
 * @host_tid: one of its threads at the last scan, as this node numbers it
 * @seen: the last scan found the member
 * @has_ring: it found an area that cannot migrate, such as the ring of AIO or io_uring
 * @fitted: some scan has found no large area that lies only partly in a window
 * @stalled: mmap_lock has timed out since the last scan, so no further page is tried
 * @clearer: the task that is clearing the soft-dirty bits for us, or NULL
 * @space: areas without and with CTM_VMA_NORESERVE, and those with CTM_VMA_GROWSDOWN
 */
struct ctm_track {
	struct list_head list;
	struct ctm_process *p;
	struct mmu_notifier notifier;
	spinlock_t lock;	/* see above */
	u32 pid;
	pid_t host_tid;
	bool seen, has_ring, fitted, stalled;
	struct task_struct *clearer;
	struct ctm_space space[CTM_SPACES];
};

/**
 * struct ctm_tracker - all that is known about the memory of one process
 * @c: the dump that receives the records
 * @tracks: the live members
 * @dead: members that have exited or called exec
 * @windows: all windows, in the order of their ids
 * @nwindows: their number
 * @next_at: the free part of the stage begins here
 * @common: the pages that several members share since a fork, divided like ctm_track.space
 * @objects: shared memory, or NULL; see track_shmem.c
 * @todo: number of private pages to send after the last scan
 * @regrouped: how many of those are unchanged, but have become common or have ceased to be
 * @regroupings: number of scans in which those were the majority
 * @allowance: the limit of @used, as of the last scan
 * @used: bytes allocated for chunks and their copies
 * @copies: number of chunks that have a copy
 * @rounds: number of ROUND records sent
 * @numa_put_off: jiffies when the scans of NUMA balancing were last put off
 * @alive_due: jiffies at which a round sends its next ALIVE
 * @missed: a page of the current round could not be read
 * @started_anew: see ctm_tracker_started_anew()
 * @blind: an injected fault; no page is sent twice
 * @batch: scratch
 * @pfn: scratch
 */
struct ctm_tracker {
	struct ctm_dump *c;
	struct list_head tracks, dead, windows;
	u32 nwindows;
	u64 next_at;
	struct ctm_space common[2];
	struct ctm_objects *objects;
	u64 todo, regrouped;
	unsigned int regroupings;
	u64 allowance, used;
	unsigned int copies;
	u32 rounds;
	unsigned long numa_put_off, alive_due;
	bool missed;
	bool started_anew;
	bool blind;
	struct ctm_batch batch;
	unsigned long pfn[PTRS_PER_PTE];
};

/* Return the common space for an area or a space that has these CTM_VMA_* flags. */
static inline struct ctm_space *ctm_common_space(struct ctm_tracker *t, u32 flags)
{
	return &t->common[!!(flags & CTM_VMA_NORESERVE)];
}

/* Visit the chunks of a space that overlap the addresses from @start up to @end. */
#define ctm_each_chunk_in(chunk, index, space, start, end) \
	xa_for_each_range(&(space)->chunks, index, chunk, (start) >> CHUNK_SHIFT, \
			  ((end) - 1) >> CHUNK_SHIFT)

/**
 * ctm_chunk_mask() - select the pages of a chunk that lie in a range
 * @chunk: the chunk, which overlaps the range
 * @start: first address of the range
 * @end: address after its last page
 * @mask: receives the bitmap
 */
void ctm_chunk_mask(const struct ctm_chunk *chunk, u64 start, u64 end, unsigned long *mask);

/**
 * ctm_space_window() - find the window that contains a whole area
 * @space: the space
 * @a: the area
 *
 * Return: the window, or NULL.
 */
struct ctm_window *ctm_space_window(struct ctm_space *space, const struct ctm_area *a);

/**
 * ctm_track_space() - find the space in which an area is tracked
 * @t: the tracker
 * @m: a member
 * @a: one of its areas
 *
 * Return: the space, or NULL if the area's pages go into the image.
 */
struct ctm_space *ctm_track_space(struct ctm_tracker *t, const struct ctm_tgroup *m,
				  const struct ctm_area *a);

/**
 * ctm_chunk_get_pages() - take references to some pages of a member, which may be running
 * @chunk: the member's chunk
 * @mask: the pages; the bits of those that cannot be read are cleared
 * @pages: receives each page at the index of its bit
 */
void ctm_chunk_get_pages(struct ctm_chunk *chunk, unsigned long *mask, struct page **pages);

/**
 * ctm_chunk_forget() - make the next scan send some pages of a member again
 * @chunk: the member's chunk
 * @mask: the pages
 */
void ctm_chunk_forget(struct ctm_chunk *chunk, const unsigned long *mask);

/* Allocate a window, or return NULL. Adding it gives it its id and its part of the stage. */
struct ctm_window *ctm_window_new(const struct ctm_rec_window *rec, const char *name);
void ctm_window_add(struct ctm_tracker *t, struct ctm_window *w);

/* ---- track_shmem.c; @all may be NULL ---- */

u64 ctm_objects_bytes(const struct ctm_tgroups *tree);	/* that a survey would track */
/* Return the number of pages to send. *@covered receives the size of all that are tracked. */
u64 ctm_objects_todo(struct ctm_objects *all, u64 *covered);
/* Pages of zeros cause no record, but the destination gives up a silent connection. */
int ctm_tracker_go_on(struct ctm_tracker *t);
int ctm_objects_send(struct ctm_tracker *t);		/* 0 or a negative errno */
void ctm_objects_free(struct ctm_objects *all);

#endif /* CTM_DUMP_TRACK_INTERNAL_H */
