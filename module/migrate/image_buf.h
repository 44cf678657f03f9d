/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Image buffers: images that a node keeps in memory while it restores processes from them.
 *
 * A buffer holds the record stream of core/image.h in swappable memory. Each record is validated
 * when it is added, so readers need not validate it. One writer fills the buffer first. After
 * that, any number of readers may use it concurrently.
 */
#ifndef CTM_IMAGE_BUF_H
#define CTM_IMAGE_BUF_H

#include <linux/bvec.h>
#include <linux/uio.h>
#include "core/image.h"

struct ctm_image_buf;

/**
 * ctm_image_buf_new() - create an empty image buffer
 * @owner: the user whose limits it is charged to
 *
 * Return: The buffer with one reference, ERR_PTR(-EDQUOT) if @owner has too many buffers, or
 * ERR_PTR(-ENOMEM).
 */
struct ctm_image_buf *ctm_image_buf_new(kuid_t owner);
void ctm_image_buf_get(struct ctm_image_buf *s);
void ctm_image_buf_put(struct ctm_image_buf *s);	/* accepts NULL */

/**
 * ctm_image_buf_record() - validate and append a record
 * @s: the buffer
 * @rec: header and payload; add the data of a PAGES record with ctm_image_buf_bytes()
 * @len: the size of @rec in bytes
 * @why: receives a static string that explains -EBADMSG
 *
 * Return: 0, -EBADMSG, -ENOSPC if a size limit is reached, or the error of the write.
 */
int ctm_image_buf_record(struct ctm_image_buf *s, const struct ctm_rec *rec, u32 len,
			 const char **why);

/**
 * ctm_image_buf_bytes() - append part of the page data that the last record announced
 * @s: the buffer
 * @data: the data
 * @len: its size in bytes
 *
 * Return: As for ctm_image_buf_record().
 */
int ctm_image_buf_bytes(struct ctm_image_buf *s, const void *data, size_t len);

/**
 * ctm_image_buf_omit_data() - keep neither page data nor the contents in FILEDATA records
 * @s: an empty buffer; its reader has to get that data elsewhere
 */
void ctm_image_buf_omit_data(struct ctm_image_buf *s);

/**
 * ctm_image_buf_held() - tell how much of a record's payload a buffer keeps
 * @s: the buffer
 * @rec: the header of a valid record
 *
 * Return: The number of bytes, from the start of the payload.
 */
u32 ctm_image_buf_held(const struct ctm_image_buf *s, const struct ctm_rec *rec);

/**
 * ctm_image_buf_append() - append raw bytes without validation
 * @s: the buffer; if it is filled this way, it never counts as a complete image
 * @data: the data
 * @len: its size in bytes
 *
 * Return: 0, -ENOSPC, or the error of the write.
 */
int ctm_image_buf_append(struct ctm_image_buf *s, const void *data, size_t len);

/**
 * ctm_image_buf_len() - get the size of a buffer
 * @s: the buffer
 *
 * Return: The size in bytes.
 */
u64 ctm_image_buf_len(const struct ctm_image_buf *s);

/**
 * ctm_image_buf_pages() - count the memory pages in an image
 * @s: the buffer
 *
 * Return: The number of pages.
 */
u64 ctm_image_buf_pages(const struct ctm_image_buf *s);

/**
 * ctm_image_buf_share() - get the size limit of a buffer's owner
 * @s: the buffer
 *
 * Return: The bytes that all buffers of that user may have together.
 */
u64 ctm_image_buf_share(const struct ctm_image_buf *s);

/**
 * ctm_image_buf_whole() - test whether an image is complete
 * @s: the buffer
 *
 * Return: True if the END record and all page data have been added.
 */
bool ctm_image_buf_whole(const struct ctm_image_buf *s);

/**
 * ctm_image_buf_discard() - free the start of a buffer, which then is no longer whole
 * @s: buffer whose only reader is the caller
 * @end: the position up to which it has been read
 */
void ctm_image_buf_discard(struct ctm_image_buf *s, u64 end);

/**
 * ctm_image_buf_read() - read from a buffer into kernel memory
 * @s: the buffer
 * @pos: the offset, which advances on success
 * @buf: the destination
 * @len: the exact number of bytes to read
 *
 * Return: 0 or -errno.
 */
int ctm_image_buf_read(struct ctm_image_buf *s, u64 *pos, void *buf, size_t len);

/**
 * ctm_image_buf_read_iter() - read from a buffer into the user memory of current
 * @s: the buffer
 * @pos: the offset, which advances on success
 * @to: the destination, which is filled completely
 *
 * Return: 0 or -errno; -EFAULT for a short read.
 */
int ctm_image_buf_read_iter(struct ctm_image_buf *s, u64 *pos, struct iov_iter *to);

#endif /* CTM_IMAGE_BUF_H */
