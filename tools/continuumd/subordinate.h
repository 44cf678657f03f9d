/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps subordinate uids (subuid(5)) from using Continuum. Each uid has its own share of every
 * pool, and Debian gives each user 65,536 of them.
 */
#ifndef CONTINUUMD_SUBORDINATE_H
#define CONTINUUMD_SUBORDINATE_H

#include <stdbool.h>
#include <sys/types.h>

/**
 * subordinate_configure() - tell the module which uids to refuse, and follow /etc/subuid from now on
 * @allowed: refuse none (allow_subordinate_uids)
 *
 * Return: 0 or -errno.
 */
int subordinate_configure(bool allowed);

bool subordinate_is_refused(uid_t uid);

#endif /* CONTINUUMD_SUBORDINATE_H */
