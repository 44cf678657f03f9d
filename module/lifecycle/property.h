/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The properties that an owner can set on a running process.
 */
#ifndef CTM_PROPERTY_H
#define CTM_PROPERTY_H

#include <linux/continuum.h>

/**
 * ctm_property_set() - handle CTM_IOC_SET for a process on any node
 * @arg: the request; receives the reason of an error
 *
 * Return: 0 or a negative errno.
 */
int ctm_property_set(struct ctm_set *arg);

#endif /* CTM_PROPERTY_H */
