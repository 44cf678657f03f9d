/* SPDX-License-Identifier: GPL-2.0 */
/*
 * This machine's identity: a hash of machine-id(5), and the node id derived from it.
 */
#ifndef COMMON_MACHINE_H
#define COMMON_MACHINE_H

#include <stdint.h>

#include <linux/continuum_netlink.h>

/* Read and hash /etc/machine-id.  Returns 0 or -errno. */
int machine_read(unsigned char id[CTM_MACHINE_ID_LEN]);

/* Hash the file's text (32 hex digits).  Returns 0 or -EINVAL. */
int machine_parse(const char *text, unsigned char id[CTM_MACHINE_ID_LEN]);

/* Derive a nonzero node id that is stable across boots. */
uint32_t machine_node_id(const unsigned char id[CTM_MACHINE_ID_LEN]);

/* Return @configured, or else the id that is derived for this machine, or 0 if it has none. */
uint32_t machine_choose_id(uint32_t configured);

#endif /* COMMON_MACHINE_H */
