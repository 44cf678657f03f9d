/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The checkpoint file format.
 *
 *   header   struct image_head, 512 bytes
 *   stream   the records of module/core/image.h; page data follows each PAGES record
 *   table    one struct image_entry per record
 *   annex    the process's temporary files, see common/temporary_annex.h; may be empty
 *
 * These parts add up to exactly the size of the file. The header has checksums of itself, of the
 * table and of the annex. The table has checksums of each record and of its pages. Checksums detect
 * only accidental damage, so ctm_image_check() also validates every record. All numbers are
 * little-endian.
 */
#ifndef CONTINUUM_IMAGEFILE_H
#define CONTINUUM_IMAGEFILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <linux/continuum.h>
#include "../../module/core/image.h"

#define IMAGE_FILE_MAGIC	"\1CTMCKPT"
#define IMAGE_FILE_VERSION	2u	/* a file without an annex has version 1 */
#define IMAGE_MACHINE		"x86_64"
#define IMAGE_RECORDS_MAX	(1u << 24)
#define IMAGE_WHY_MAX		256
/* Large enough for any record, and for the pages that follow one. */
#define IMAGE_BUFFER		((size_t)CTM_PAGES_MAX * CTM_PAGE)

/*
 * The file header.
 *
 * @made_ns: creation time, in nanoseconds since 1970
 * @abi: as returned by CTM_IOC_CHECKPOINT
 * @kernel, @machine: from uname(2) on the node that made the checkpoint
 * @went_on: the process was suspended only for this checkpoint
 * @protect_ms: the interval of "run --protect", or 0
 * @boot: identifies the boot of the node that has written the file, or is 0
 * @sum: image_sum() of all preceding fields
 */
struct image_head {
	char magic[8];
	uint32_t version;
	uint32_t size;
	uint32_t image_version;
	uint32_t abi_len;
	uint64_t gpid;
	uint64_t bytes;			/* of the stream */
	uint64_t records, pages;
	int64_t made_ns;
	uint32_t epoch, uid, gid, threads, ttl, lease_ms;
	char comm[CTM_COMM_MAX];
	char home[CTM_NAME_MAX];
	char host[CTM_NAME_MAX];
	char kernel[64];
	char machine[16];
	uint8_t abi[CTM_CHECKPOINT_ABI];
	uint64_t table_sum;
	uint64_t annex_bytes, annex_sum;
	uint8_t went_on;
	uint8_t pad[3];
	uint32_t protect_ms;
	uint64_t boot;
	uint8_t zero[24];
	uint64_t sum;
};

/* A table entry. @length includes the record's header. @pages counts the pages that follow it. */
struct image_entry {
	uint32_t length;
	uint32_t pages;
	uint64_t sum;
	uint64_t pages_sum;
};

/**
 * image_sum() - compute XXH64 with seed 0, which detects damage but not tampering
 * @data: the bytes
 * @length: number of bytes
 *
 * Return: the checksum.
 */
uint64_t image_sum(const void *data, size_t length);

/* ---- storage backends ---- */

/*
 * A storage backend: a file, or blocks (see imageblocks.h). @read and @write transfer all of
 * @length. Each operation returns 0, or -errno with a message in @why.
 */
struct image_place {
	int (*read)(struct image_place *p, void *to, size_t length, uint64_t at);
	int (*write)(struct image_place *p, const void *from, size_t length, uint64_t at);
	int (*size)(struct image_place *p, uint64_t *size);
	char why[IMAGE_WHY_MAX];
};

struct image_file {
	struct image_place place;
	int fd;
};

/**
 * image_file_init() - set up a file as a storage backend
 * @f: the backend
 * @fd: the open file; the caller closes it
 */
void image_file_init(struct image_file *f, int fd);

/**
 * image_place_bad() - store an error message in a backend
 * @p: the backend
 * @error: negative errno
 * @format: printf(3) format
 * @...: arguments for @format
 *
 * Return: @error.
 */
int image_place_bad(struct image_place *p, int error, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* ---- writing ---- */

struct image_writer {
	struct image_place *place;
	struct image_entry *table;
	uint64_t count, room;
	uint64_t at;
	struct image_file *annex;	/* optional; image_write_end() moves its contents */
};

/**
 * image_write_begin() - start writing to an empty backend; the header is written last
 * @w: the writer
 * @place: the storage backend
 */
void image_write_begin(struct image_writer *w, struct image_place *place);

/**
 * image_write_record() - append a record
 * @w: the writer
 * @rec: the record
 *
 * Return: 0 or -errno.
 */
int image_write_record(struct image_writer *w, const struct ctm_rec *rec);

/**
 * image_write_pages() - append all pages of the last record
 * @w: the writer
 * @pages: the page data
 * @length: its size in bytes
 *
 * Return: 0 or -errno.
 */
int image_write_pages(struct image_writer *w, const void *pages, size_t length);

/**
 * image_written() - account for a record and its pages that the module wrote directly
 * @w: the writer
 * @sum: their lengths and checksums
 *
 * Return: 0 or -errno.
 */
int image_written(struct image_writer *w, const struct ctm_checkpoint_sum *sum);

/**
 * image_write_end() - write the table, the annex and the header
 * @w: the writer
 * @head: the fields that describe the process; the others are filled in here
 *
 * Return: 0 or -errno.
 */
int image_write_end(struct image_writer *w, struct image_head *head);
void image_write_free(struct image_writer *w);

/* ---- reading ---- */

struct image_reader {
	struct image_place *place;
	struct image_head head;
	struct image_entry *table;
	uint64_t next;			/* index of the next table entry */
	uint64_t at;			/* offset in the stream */
	struct ctm_image_state check;
	char why[IMAGE_WHY_MAX];	/* message for the last error */
};

/**
 * image_open() - read and validate the header and the table
 * @r: the reader
 * @place: the storage backend
 *
 * Return: 0, or -EBADMSG or another -errno with a message in @r->why.
 */
int image_open(struct image_reader *r, struct image_place *place);

/**
 * image_next() - read and validate the next record
 * @r: the reader
 * @buffer: IMAGE_BUFFER bytes
 *
 * Return: 1 for a record, 0 at the end of a complete image, or -errno with a message in @r->why.
 */
int image_next(struct image_reader *r, void *buffer);

/**
 * image_pages() - read the pages that follow the record from image_next()
 * @r: the reader
 * @buffer: IMAGE_BUFFER bytes
 *
 * Return: the number of bytes, which may be 0, or -errno.
 */
long image_pages(struct image_reader *r, void *buffer);

/**
 * image_skip() - pass the next record without reading it, in an image that has been validated
 * @r: the reader; only image_record() and image_pages() may follow, until image_rewind()
 *
 * Return: false at the end of the image.
 */
bool image_skip(struct image_reader *r);

/**
 * image_record() - read the record that image_skip() has passed
 * @r: the reader
 * @buffer: IMAGE_BUFFER bytes
 *
 * Return: its length with the header, or -errno.
 */
long image_record(struct image_reader *r, void *buffer);

/**
 * image_update() - replace a record by one of the same length, in a backend that can be written
 * @r: the reader
 * @rec: takes the place of the record from image_next()
 *
 * Return: 0 or -errno.
 */
int image_update(struct image_reader *r, const struct ctm_rec *rec);

/**
 * image_check_annex() - compare the annex with its checksum
 * @r: the reader
 * @buffer: IMAGE_BUFFER bytes
 *
 * Return: 0, or -errno with a message in @r->why.
 */
int image_check_annex(struct image_reader *r, void *buffer);

/**
 * image_read_annex() - read a part of the annex
 * @r: the reader
 * @to: receives the bytes
 * @length: their number
 * @at: their offset in the annex
 *
 * Return: 0, or -errno with a message in @r->why.
 */
int image_read_annex(struct image_reader *r, void *to, size_t length, uint64_t at);

/**
 * image_rewind() - go back to the first record
 * @r: the reader
 */
void image_rewind(struct image_reader *r);
void image_close(struct image_reader *r);	/* does not close the backend */

#endif /* CONTINUUM_IMAGEFILE_H */
