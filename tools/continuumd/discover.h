/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Discovery of other nodes on the local network ("discover = yes").
 */
#ifndef CONTINUUMD_DISCOVER_H
#define CONTINUUMD_DISCOVER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <linux/continuum_netlink.h>

#include "common/config.h"

#define DISCOVER_GROUP	"239.255.71.17"		/* site-local; uses the node's port + 1 */

/**
 * struct announcement - a node's multicast datagram, in network byte order
 * @magic: "CTMA"
 * @version: format version
 * @port: the node's listening port; its address is the datagram's source
 * @id: the node's id
 * @nonce: random bytes
 * @cluster: the cluster's name
 * @tag: BLAKE2s of the preceding fields, keyed with the cluster key
 *
 * A valid tag proves only that some node of the cluster sent this at some time.  The handshake
 * that follows authenticates the sender.
 */
struct announcement {
	uint32_t magic;
	uint16_t version;
	uint16_t port;
	uint32_t id;
	uint8_t nonce[20];
	char cluster[CTM_NAME_MAX];
	uint8_t tag[32];
};

void announcement_make(struct announcement *a, const struct config *config, uint32_t id,
		       const unsigned char key[CTM_KEY_LEN]);
/* Is this an announcement for @config's cluster, with a valid tag under @key? */
bool announcement_check(const void *bytes, size_t length, const struct config *config,
			const unsigned char key[CTM_KEY_LEN], struct announcement *a);

/* Start or stop discovery as @config says.  @config must stay valid until discover_stop(). */
void discover_start(const struct config *config);
void discover_stop(void);

#endif /* CONTINUUMD_DISCOVER_H */
