/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Checkpoint and restore: images that user space reads after CTM_IOC_CHECKPOINT, or writes for
 * CTM_IOC_RESTORE.
 *
 * A struct ctm_image_file belongs to one open file of /dev/continuum. It holds the record stream of
 * core/image.h in an image buffer (migrate/image_buf.h). The tools define the on-disk format.
 */
#ifndef CTM_CHECKPOINT_H
#define CTM_CHECKPOINT_H

#include "process/registry.h"

struct ctm_deputy_file;
struct ctm_image_file;
struct iov_iter;

/**
 * ctm_checkpoint() - handle CTM_IOC_CHECKPOINT
 * @arg: the ioctl argument, already copied into the kernel
 *
 * Return: The checkpoint, for ctm_image_file_read(), or an ERR_PTR().
 */
struct ctm_image_file *ctm_checkpoint(struct ctm_checkpoint *arg);

/**
 * ctm_restore_begin() - handle CTM_IOC_RESTORE with CTM_RESTORE_BEGIN
 * @arg: the ioctl argument; receives the GPID that the process will get
 *
 * Return: An empty checkpoint, for ctm_image_file_write(), or an ERR_PTR().
 */
struct ctm_image_file *ctm_restore_begin(struct ctm_restore *arg);

/**
 * ctm_restore() - handle CTM_IOC_RESTORE: start a process from a complete image
 * @s: the checkpoint from ctm_restore_begin()
 * @arg: the ioctl argument
 * @p: on success, receives the running process with a reference held
 *
 * Return: The deputy of the process, NULL after a restart, or an ERR_PTR().
 */
struct ctm_deputy_file *ctm_restore(struct ctm_image_file *s, struct ctm_restore *arg,
				    struct ctm_process **p);

/**
 * ctm_image_file_read() - implement read(2) after ctm_checkpoint()
 * @s: the checkpoint
 * @to: the caller's buffer
 *
 * Return: The number of bytes read, or -errno.
 */
ssize_t ctm_image_file_read(struct ctm_image_file *s, struct iov_iter *to);

/**
 * ctm_image_file_write() - implement write(2) after ctm_restore_begin()
 * @s: the checkpoint
 * @from: exactly one record, or page data that the last record announced
 *
 * Return: The number of bytes written, or -errno.
 */
ssize_t ctm_image_file_write(struct ctm_image_file *s, struct iov_iter *from);

/**
 * ctm_image_file_free() - free a checkpoint in any state
 * @s: the checkpoint
 */
void ctm_image_file_free(struct ctm_image_file *s);

#endif /* CTM_CHECKPOINT_H */
