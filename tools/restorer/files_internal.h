/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The table of open files, shared by files.c, file_data.c and fdtable.c.
 */
#ifndef RESTORER_FILES_INTERNAL_H
#define RESTORER_FILES_INTERNAL_H

#include "restore.h"

#define NS			1000000000ull

/** struct file_obj - an open file; its id is its place in r->files, plus 1 */
struct file_obj {
	__s32 fd;		/* ours, -1: none */
	__s32 other;		/* ours: the other end of a pipe or pair, see memfd_take(); -1: none */
	__s32 mode;		/* MEMFD: when all have opened it; -1: none */
	__s32 at;		/* the program's first, -1: none */
	__u32 peer;		/* pipes and pairs; seals of a memfd; whose pidfd it is; the next watch; see proc_rec() */
	__u8 kind;
	__u8 other_free;	/* no FILE has claimed @other */
	__u8 removed;		/* SEGMENT, the id of which is @peer: by the last who has it */
	__u8 reachable;		/* SOCKET: its name leads to it */
	__u8 nonblock;		/* pidfds */
	__u8 again;		/* pipes: @other is for both reading and writing */
	__u8 memfd;		/* MEMFD: it is one, and no file */
	__u8 huge;		/* MEMFD: log2 of the size of its hugetlb pages, or 0 */
	__u8 packets;		/* pipes: what was written at once is read at once */
};

/** struct timerfd_arm - what is done when all else is */
struct timerfd_arm {
	struct timerfd_arm *next;
	__u32 id;
	int clock;
	__u64 interval, value, ticks, flags;
};

/** struct rights - FILEs that are to be in flight; @n is 0 once they are */
struct rights {
	__u32 n;
	__u32 id[CTM_RIGHTS_MAX];
};

/* Defined in files.c. */
struct file_obj *obj_of(struct restore *r, __u32 id);
const struct ctm_rec_file *proc_rec(const struct restore *r, const struct file_obj *f);
bool proc_note(struct restore *r, struct file_obj *f, const struct ctm_rec_fd *rec);
void temp_evict(struct restore *r, int fd);
int sndbuf_get(struct restore *r, int fd);
void sndbuf_set(struct restore *r, int fd, int bytes);
int socket_named(struct restore *r, __u64 id);

#endif /* RESTORER_FILES_INTERNAL_H */
