/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The sequence numbers of this node's GPIDs. No number is used twice.
 */
#ifndef CTM_SEQUENCE_H
#define CTM_SEQUENCE_H

#include <linux/types.h>

/**
 * ctm_sequence_next() - allocate one sequence number
 * @seq: receives the number
 *
 * Context: may sleep, to reserve a new range on disk.
 * Return: 0, or a negative errno from the file.
 */
int ctm_sequence_next(u32 *seq);
/**
 * ctm_sequence_many() - allocate consecutive sequence numbers
 * @n: how many, up to 65536
 * @first: receives the first number
 *
 * Return: as for ctm_sequence_next().
 */
int ctm_sequence_many(u32 n, u32 *first);

/**
 * enum ctm_sequence_when - when a sequence number was issued
 * @CTM_SEQUENCE_PAST: before the module was loaded, or it was skipped
 * @CTM_SEQUENCE_PRESENT: since the module was loaded
 * @CTM_SEQUENCE_FUTURE: not yet
 */
enum ctm_sequence_when { CTM_SEQUENCE_PAST, CTM_SEQUENCE_PRESENT, CTM_SEQUENCE_FUTURE };
/**
 * ctm_sequence_where() - find out when a sequence number was issued
 * @seq: the number
 *
 * Context: may sleep.
 * Return: see enum ctm_sequence_when.
 */
enum ctm_sequence_when ctm_sequence_where(u32 seq);

/**
 * ctm_sequence_skip() - make sure that a number which is in use is not issued again
 * @seq: the number; it can lie ahead only if the file was lost
 *
 * Context: may sleep.
 */
void ctm_sequence_skip(u32 seq);

#endif /* CTM_SEQUENCE_H */
