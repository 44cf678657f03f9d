/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Where the checkpoints of the job are kept: in protect_dir, or in the block store.
 *
 * Each checkpoint is one immutable piece; see piece.h. A piece exists completely or not at all.
 * Functions that return an int return 0, or -errno with a message in job.why.
 */
#ifndef PROTECT_STORE_H
#define PROTECT_STORE_H

#include "lib/imageblocks.h"

/* @serial has the epoch in its upper half.  A base needs no other piece. */
struct stored {
	uint64_t serial;
	uint64_t bytes;
	uint64_t is_base;
	uint8_t block[CTM_BLOCK_NAME];
};

struct storage;

/**
 * struct store_kind - the operations of one kind of storage
 * @open: lists the pieces
 * @create: sets the store's @place for writing @piece, from its start to its end
 * @may_grow: checks the quota for so many more bytes
 * @room: estimates how many more bytes fit
 * @commit: makes the new piece durable
 * @release: closes @place, and discards an uncommitted piece
 * @read: sets @place for reading a piece
 * @drop: removes a piece
 * @publish: prepares what home must be told of the new piece
 * @published: home has it
 */
struct store_kind {
	int (*open)(struct storage *s);
	int (*create)(struct storage *s);
	int (*may_grow)(struct storage *s, uint64_t bytes);
	uint64_t (*room)(struct storage *s);
	int (*commit)(struct storage *s);
	void (*release)(struct storage *s);
	int (*read)(struct storage *s, const struct stored *piece);
	void (*drop)(struct storage *s, const struct stored *piece);
	int (*publish)(struct storage *s);
	void (*published)(struct storage *s);
};

extern const struct store_kind store_in_directory, store_in_blocks;

struct storage {
	const struct store_kind *kind;
	struct stored *pieces;		/* by ascending serial */
	size_t count;
	struct image_place *place;	/* the piece that is being read or written, or NULL */
	struct stored piece;		/* the one that is being written */
	bool writing;
	uint64_t size;			/* of the one that is being read */
	uint64_t ahead_at, ahead_length; /* what store_read() has buffered of it */
	/* in a directory */
	int user_dir, dir;
	uint64_t allowed;		/* bytes that may be written before the quota is checked */
	struct image_file file;
	/* in blocks */
	struct image_blocks blocks;
	uint8_t old_list[CTM_BLOCK_NAME];
};

/* Open the store that job.known names.  Call store_close() even after a failure. */
int store_open(struct storage *s);
void store_close(struct storage *s);

/* Begin the next piece, append to it, and make it durable. */
int store_create(struct storage *s, bool is_base);
int store_write(struct storage *s, const void *data, size_t length);
int store_commit(struct storage *s);

/* Make home take the piece that was committed last for the job's checkpoint. */
int store_publish(struct storage *s);

/* Drop the pieces that the checkpoint which home knows of does not need. */
void store_trim(struct storage *s);

/* In a restart: may a missing block be on a node that is away, and is that still worth a wait? */
bool store_awaits_nodes(void);

/* Drop the blocks of the job that belong to no checkpoint.  No store may be open. */
void store_sweep_blocks(void);

/* Open a piece, which closes the one before, and read from it. */
int store_select(struct storage *s, size_t index);
int store_read(struct storage *s, void *to, size_t length, uint64_t at);

/* At home: the job's own directory in protect_dir. */
int store_make_directory(void);
int store_remove_directory(void);

#endif /* PROTECT_STORE_H */
