/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Incremental checkpoints of a running process.
 */
#ifndef CTM_CHECKPOINT_INCREMENT_H
#define CTM_CHECKPOINT_INCREMENT_H

#include <linux/continuum.h>

struct ctm_series;

/**
 * ctm_series_new() - begin a series of increments
 * @arg: the first CTM_IOC_INCREMENT of an open file
 *
 * Return: the series, or an ERR_PTR().
 */
struct ctm_series *ctm_series_new(const struct ctm_increment *arg);

/**
 * ctm_series_call() - carry out CTM_IOC_INCREMENT; one task at a time may do so
 * @s: the series
 * @arg: the argument
 *
 * Return: 0 or a negative errno.
 */
int ctm_series_call(struct ctm_series *s, struct ctm_increment *arg);
void ctm_series_free(struct ctm_series *s);

int ctm_increment_init(void);
void ctm_increment_exit(void);

#endif /* CTM_CHECKPOINT_INCREMENT_H */
