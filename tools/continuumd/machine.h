/* SPDX-License-Identifier: GPL-2.0 */
/*
 * This machine's identity: a hash of machine-id(5), and the node id derived from it.
 */
#ifndef CONTINUUMD_MACHINE_H
#define CONTINUUMD_MACHINE_H

#include <stdint.h>

#include <linux/continuum_netlink.h>

/* Read and hash /etc/machine-id.  Returns 0 or -errno. */
int machine_read(unsigned char id[CTM_MACHINE_ID_LEN]);

/* Hash the file's text (32 hex digits).  Returns 0 or -EINVAL. */
int machine_parse(const char *text, unsigned char id[CTM_MACHINE_ID_LEN]);

/* Derive a nonzero node id that is stable across boots. */
uint32_t machine_node_id(const unsigned char id[CTM_MACHINE_ID_LEN]);

#endif /* CONTINUUMD_MACHINE_H */
