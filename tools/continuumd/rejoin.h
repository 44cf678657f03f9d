/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Remembers some live peers on disk, and joins the cluster through them after a reboot.
 *
 * Peers do not call a node that has stopped in order.  Without this, a node that has no seeds, or
 * whose seeds are down, would stay alone while its jobs wait for it on other nodes.
 */
#ifndef CONTINUUMD_REJOIN_H
#define CONTINUUMD_REJOIN_H

/* Call the remembered peers until a peer is alive, and from then on keep the list up to date. */
void rejoin_start(void);

/* Save the list now, because the node is about to go down. */
void rejoin_save(void);

#endif /* CONTINUUMD_REJOIN_H */
