/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A learning Ethernet switch between the nodes.  Each port is a stream socket to a QEMU
 * (-netdev stream), on which a 32-bit big-endian length precedes each frame.
 *
 * A sender is paused while the receiver's queue is full, so TCP sees a slow link and not a lossy
 * one.  If a receiver stops reading for STALL_NS, frames to it are dropped instead.  Injected
 * faults apply to both directions of a port.
 */
#ifndef LAB_SWITCH_H
#define LAB_SWITCH_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "loop.h"

#define MAX_PORTS 65		/* the nodes and etcd */

struct blob;

struct port {
	struct watch w;			/* fd is -1 if not connected */
	char *in;			/* bytes received, not yet forwarded */
	uint32_t in_head, in_tail;
	struct blob *out, *last;	/* sorted by time due */
	uint64_t queued;
	struct port *waits_for;		/* the full port that pauses this one's input */
	struct timer delay, stall;
	bool stalled;

	/* faults */
	double loss;			/* 0 to 1 */
	uint64_t delay_ns;
	bool cut;
	bool cut_etcd;			/* from the port that has @is_etcd */
	bool is_etcd;

	uint64_t rx_frames, rx_bytes, tx_frames, dropped;
};

struct ether_switch {
	int nr_ports;
	struct port ports[MAX_PORTS];
	FILE *capture;			/* pcap, or NULL */
};

void switch_init(struct ether_switch *sw, int nr_ports);
void switch_attach(struct ether_switch *sw, int port, int fd);
void switch_detach(struct ether_switch *sw, int port);
/* A NULL @path ends the capture.  Returns -1 with errno if the file cannot be opened. */
int switch_capture(struct ether_switch *sw, const char *path);

#endif
