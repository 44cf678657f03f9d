/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The protocol between the relay on a host and the file server at home.
 *
 * Both ends send frames: a struct frame_head and a payload, in the byte order of x86-64. A session
 * lasts as long as the job's stay on the host, and may use many streams in turn. Frames from
 * FRAME_NUMBERED on are counted, and each end keeps them until the other has acknowledged them. A
 * new stream therefore continues where the last one broke, and no request is executed twice.
 *
 * The server reports what it knows about nodes and open files in records, which the relay only
 * stores. If the server is lost, for example in a reboot, the relay gives them to its successor.
 */
#ifndef VIEW_WIRE_H
#define VIEW_WIRE_H

#include <stdint.h>

#define FRAME_DATA_MAX		(1u << 20)
#define FRAME_PAYLOAD_MAX	(FRAME_DATA_MAX + 8192)
#define BACKGROUND_MAX		16	/* the relay holds these writes of 1 MiB at its own expense */
#define COPIES_MAX		1024	/* FRAME_KEPT records; CTM_KEPT_FILES may have contents */

/* In the flags of a FUSE_RELEASE: a child of a fork has taken the file along to another node. */
#define RELEASE_MOVED		(1u << 30)

enum frame_type {
	FRAME_HELLO	= 1,	/* the first on each stream, from either end */
	FRAME_ACK	= 2,
	FRAME_NUMBERED	= 16,
	/* in both directions */
	FRAME_FUSE	= 16,	/* a request or its reply; for a lookup, see also ahead_ask() */
	FRAME_NODE	= 17,	/* struct node_record of @node; empty if the node is gone */
	FRAME_FILE	= 18,	/* struct file_record of @node; empty if the file is closed */
	FRAME_BYE	= 19,	/* from the server: no unanswered request has been executed */
	FRAME_KEPT	= 20,	/* struct kept_file of @node; empty if that is out of date */
	FRAME_OBJECT	= 21,	/* struct object_frame; the last is empty, and is echoed */
	FRAME_PING	= 22,	/* the server echoes @node; with FRAME_F_OPENED after due checks */
	FRAME_NUMBERS	= 23,	/* struct ctm_devices of the first server; later ones keep to it */
	/* to the server */
	FRAME_BEGIN	= 32,	/* follows the records; @node is the first id that it may assign;
				 * @ino is @node of the last FRAME_UNSYNCED; the data is that of the
				 * last FRAME_READY, in 64 bits
				 */
	FRAME_CREDS	= 33,	/* struct creds_frame */
	FRAME_RUNS	= 34,	/* the restore has been committed */
	FRAME_CHECKED	= 35,	/* answers FRAME_CHECK */
	FRAME_MOUNTS	= 36,	/* the list of the first FRAME_READY that this relay has had */
	/* to the relay */
	FRAME_READY	= 48,	/* answers FRAME_BEGIN, with the list of mounts_describe();
				 * @node identifies the boot of its machine
				 */
	FRAME_CHECK	= 49,	/* others use @node: the job must not run here with it mapped */
	FRAME_UNSYNCED	= 50,	/* @node is the boot that has unwritten changes (sync.c), or 0;
				 * @ino is the boot whose stop has to save temporary files, or 0
				 */
	FRAME_RENUMBERED = 51,	/* @node was made again; the payload is a struct renumbered */
	FRAME_AHEAD	= 52,	/* struct fuse_direntplus in the directory @node; see ahead.c */
	FRAME_APPENDED	= 53,	/* the append of the task @node has ended at the offset @ino */
	FRAME_DEVICE	= 54,	/* a path from the list of FRAME_READY, its NUL, and perhaps a
				 * struct tree_sample; @node is its st_dev
				 */
	FRAME_REPLACED	= 55,	/* an entry of that list, up to its newline, that no longer holds */
	FRAME_LOSS	= 56,	/* like FRAME_F_LOST, at a later time */
	FRAME_COPIES	= 57,	/* struct ctm_copy for the temporary files of the boot @node */
};

#define FRAME_F_FRESH		(1u << 0)	/* HELLO: the server has seen no frame yet */
#define FRAME_F_DEVICES		(1u << 1)	/* BEGIN: use CTM_VIEW_DEVICE_SHIFT */
/* For replies and FRAME_CHECK: what the relay must know about @node. */
#define FRAME_F_STALE		(1u << 2)	/* its cached pages may be out of date */
#define FRAME_F_OPENED		(1u << 3)	/* others have it open; the job can write it */
#define FRAME_F_WRITTEN		(1u << 4)	/* others have it open for writing */
#define FRAME_F_UNSETTLED	(1u << 12)	/* this data should not be cached; see sizes.c */
#define FRAME_F_GONE		(1u << 13)	/* the server has lost a node, or cannot enter it */

#define FRAME_F_UNSYNCED	(1u << 5)	/* BEGIN: the last server had unwritten changes */
#define FRAME_F_FIRST		(1u << 6)	/* OBJECT: clear the segment */
#define FRAME_F_LAST		(1u << 7)	/* OBJECT: the segment is complete */
#define FRAME_F_ADOPTED		(1u << 8)	/* READY: the job has lost its first home */
#define FRAME_F_LOST		(1u << 9)	/* READY: a written or locked file is lost */
#define FRAME_F_RESTORED	(1u << 10)	/* READY: its temporary files are back */
#define FRAME_F_HAS_RUN		(1u << 11)	/* BEGIN: the restore of this view is over */

/**
 * struct frame_head - the start of each frame
 * @size: of the payload, at most FRAME_PAYLOAD_MAX
 * @type: enum frame_type
 * @flags: FRAME_F_*
 * @ack: how many numbered frames the sender has received in this session
 * @node: a FUSE node id or file handle
 * @ino: the inode number of that node
 */
struct frame_head {
	uint32_t size;
	uint16_t type;
	uint16_t flags;
	uint64_t ack;
	uint64_t node;
	uint64_t ino;
};

#define CREDS_GROUPS_MAX	1024

/* The ids and the effective capabilities with which the following requests are executed. */
struct creds_frame {
	uint32_t uid, gid;
	uint64_t capabilities;
	uint32_t groups[];
};

/**
 * struct object_frame - contents of a System V object, which go home when the job has died
 * @kind: CTM_HOMEFS_SEGMENT or CTM_HOMEFS_SEMAPHORES
 * @id: of the object
 * @offset: of @data in a segment
 * @data: a part of a segment, or the values of all semaphores
 */
struct object_frame {
	uint32_t kind;
	int32_t id;
	uint64_t offset;
	char data[];
};

/**
 * struct node_record - how to find a node again
 * @parent: node id of its directory, or 0 if it has no name
 * @ino: inode number
 * @born_ns: creation time, or 0 if the file system has none
 * @type: the S_IFMT bits
 * @locked: 1 if the job may hold locks on it
 * @own: 1 if it belongs to the job's user
 * @mapped: 1 if the job may have a mapping of it
 * @held: NODE_HELD if the job may have opened it with O_PATH, or have it as a working directory;
 *	NODE_REMOVED for a directory that has been removed
 * @name: its name in @parent, with a NUL. For a mount's root or a third user's directory, another
 *	string may follow: the uid, and then "m" if it is such a root. A file with a stamp has
 *	that string too, followed by "s" and the stamp.
 */
struct node_record {
	uint64_t parent;
	uint64_t ino;
	int64_t born_ns;
	uint32_t type;
	uint8_t locked;
	uint8_t own;
	uint8_t mapped;
	uint8_t held;
	char name[];
};

#define NODE_HELD	(1u << 0)
#define NODE_REMOVED	(1u << 1)

/**
 * struct file_record - an open file
 * @node: its node id
 * @handle: in the module's table, or 0 if the file has been lost
 * @table: identifies that table
 * @child: in a shared view, the GPID of the child whose own table has it too, or 0
 * @childs_handle: its handle in that table
 * @fresh_size: without @child: the size of a new file that the job has only read, or 0. A crash may
 *	take the end of that.
 * @dirty_boot: identifies the boot in whose page cache it has unwritten data, or 0
 * @flags: of open(2)
 * @noexec: 1 if it was opened on a noexec mount
 * @kind: CTM_HOMEFS_FUSE or CTM_HOMEFS_SMB, shifted right by FILE_KIND_SHIFT, or 0; and
 *	FILE_PLACE_HOLDS
 * @listing: 0, or LISTING_*: how far the job had read a temporary directory when its home went down
 */
struct file_record {
	uint64_t node;
	uint64_t handle;
	uint64_t table;
	uint64_t child;
	union {
		uint64_t childs_handle;
		uint64_t fresh_size;
	};
	uint64_t dirty_boot;
	uint32_t flags;
	uint8_t noexec;
	uint8_t kind;
	uint16_t listing;
};

#define FILE_KIND_SHIFT		8
#define FILE_PLACE_HOLDS	1	/* when home went down, a new list had the same positions */

/* A tmpfs gets its directories back in another order, so only the two ends keep their meaning. */
#define LISTING_IN_PART		1
#define LISTING_AT_END(offset)	(2 + (uint64_t)(offset) % (UINT16_MAX - 1))

/**
 * struct renumbered - the new attributes of a file that was made again
 * @ino: its inode number
 * @blocks: its count of blocks, which has the device number too
 */
struct renumbered {
	uint64_t ino, blocks;
};

#endif /* VIEW_WIRE_H */
