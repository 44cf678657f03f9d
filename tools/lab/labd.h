/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The daemon of one lab.  It is the parent of every QEMU, the Ethernet switch between them, and
 * the relay between clients and agents.  It has one thread, and all state is in struct lab.
 * The virtual machines are killed whenever the daemon exits.
 */
#ifndef LABD_H
#define LABD_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "buf.h"
#include "loop.h"
#include "switch.h"

#define MAX_NODES (MAX_PORTS - 1)

enum node_state { NODE_DOWN, NODE_BOOTING, NODE_UP };

/* One virtual machine, and the link to the agent in it. */
struct node {
	struct lab *lab;
	int number;			/* from 1 */
	char name[8];

	enum node_state state;
	bool crashed;			/* it is down, and did not shut down by itself */
	char why[256];			/* why it is down, or had to be booted twice */
	pid_t pid;			/* QEMU, our child; 0: none */
	int boots;
	bool retried;			/* this boot is the second try */
	bool late;			/* it is being killed because it did not boot in time */
	bool stopping;			/* being killed by the daemon; @why is already set */
	uint64_t boot_started, boot_ms;
	long console_start;		/* where this boot begins in the console log */
	struct timer deadline;
	char boot_id[64], release[128];

	struct watch agent;		/* fd -1: none */
	unsigned int changes;		/* fresh_changes() at the node's last cache drop */
	struct buf rx, tx;
};

struct lab {
	char name[64], dir[256];	/* dir is also the working directory */
	char root[512], repo[512], release[128], accel[8], vmlinuz[512], initrd[512], append[512];
	char qemu[512];
	int mem, cpus, boot_timeout, nr_nodes;
	bool pair, etcd;
	int pair_fd[2];			/* direct link of --pair, until QEMU gets each end */
	struct node nodes[MAX_NODES];
	struct ether_switch sw;
	struct client *clients;
	uint32_t sessions;
	bool stop;
};

/* vm.c */
void vm_init(struct node *n);
int vm_start(struct node *n);		/* returns 0, or -1 with n->why set */
void vm_kill(struct node *n, const char *why);	/* waits for QEMU to exit */
void vm_exited(struct lab *lab, pid_t pid, int status);
void vm_hello(struct node *n, const char *boot_id, const char *release);

/* etcd_net.c: add the port after those of the nodes.  Returns 0 or -1. */
int etcd_net_start(struct lab *lab);

/* relay.c */
void relay_listen(struct lab *lab, int fd);
void relay_attach(struct node *n, int fd);
void relay_detach(struct node *n);	/* fails the node's sessions with n->why */

/* control.c: execute one request, write the reply to @out, and return an exit status. */
int control(struct lab *lab, int argc, char **argv, struct buf *out);
struct node *node_find(struct lab *lab, const char *name);

#endif
