// SPDX-License-Identifier: GPL-2.0
/*
 * Simulates a large cluster for listings. While the node is up, write
 *
 *   PEERS PROCESSES
 *
 * to /sys/module/continuum/parameters/crowd, once per module load. The mock peers are in the peer
 * table but in no membership view, so they are never probed. The mock processes have this node as
 * their home and are spread round-robin over those peers. A mock peer answers listings; anything
 * else sent to it fails. They all remain until the module is unloaded.
 *
 * `crowd` is written once, before `made` is set, and is freed when no listing can run any more.
 */
#include <linux/math64.h>
#include <linux/mm.h>
#include <linux/module.h>
#include <linux/moduleparam.h>
#include <linux/slab.h>
#include <net/ipv6.h>

#include "base/node.h"
#include "net/net.h"
#include "net/peers.h"
#include "process/mock.h"
#include "process/registry.h"

#define FIRST_ID	0xc0000001u	/* mock peers have consecutive ids from here */
#define BOOT		0xc0ffee01ull
#define PEERS_MAX	4000u
#define PROCESSES_MAX	60000u
#define TIMES_NS	7654321ull

static struct {
	unsigned int peers, processes;
	u64 gpids[];			/* process i runs on peer i % peers */
} *crowd;
static bool made;			/* set with release semantics when crowd is complete */
static DEFINE_MUTEX(lock);		/* serialises creation */

static void peer_name(unsigned int i, char name[CTM_NAME_MAX])
{
	snprintf(name, CTM_NAME_MAX, "crowd%u", i + 1);
}

static int make_peer(unsigned int i)
{
	struct ctm_hello h = {
		.id = FIRST_ID + i, .boot = BOOT,
		.addr.port = 9,
		.report.flags = cpu_to_le32(CTM_WIRE_REPORT_ACCEPTING),
		.report.processes = cpu_to_le32(crowd->processes / crowd->peers),
		.report.free_mib = cpu_to_le32(1024 + 7 * i),
		.report.load = cpu_to_le32(37 * i % 30000),
		.report.pressure = cpu_to_le32(3701 * i % 300000),
		.report.cpu = cpu_to_le32(1709 * i % 100000),
		.report.mem = cpu_to_le32(997 * i % 100000),
		.report.runnable = cpu_to_le32(131 * i % 4000),
	};

	memcpy(h.machine, &h.id, sizeof(h.id));
	ipv6_addr_set_v4mapped(htonl(0x7f010000u + i), &h.addr.ip);
	peer_name(i, h.report.name);
	h.report.abi = ctm_abi_self();
	return ctm_peer_enter_mock(&h);
}

static int make_process(unsigned int i)
{
	struct ctm_process *p = ctm_process_new(0, 0);

	if (IS_ERR(p))
		return PTR_ERR(p);
	crowd->gpids[i] = p->gpid;
	spin_lock(&p->lock);
	p->host = FIRST_ID + i % crowd->peers;
	p->host_boot = BOOT;
	p->hops = i % 9;
	p->uid = i % 4 ? 1000 : 0;
	snprintf(p->comm, sizeof(p->comm), "worker-%u", i);
	spin_unlock(&p->lock);
	ctm_process_put(p);
	return 0;
}

static int make_crowd(unsigned int peers, unsigned int processes)
{
	unsigned int i;
	int err = 0;

	if (crowd)
		return -EBUSY;
	crowd = kvzalloc(struct_size(crowd, gpids, processes), GFP_KERNEL);
	if (!crowd)
		return -ENOMEM;
	crowd->peers = peers;
	crowd->processes = processes;
	for (i = 0; i < peers && !err; i++)
		err = make_peer(i);
	for (i = 0; i < processes && !err; i++)
		err = make_process(i);
	if (err)
		return err;
	smp_store_release(&made, true);	/* publish the mock peers and processes */
	pr_info("continuum: crowd: %u peers, %u processes that do not exist\n", peers, processes);
	return 0;
}

/* Describe a process as its host would. The CPU time advances between listings. */
static void fill_info(struct ctm_info *out, unsigned int i)
{
	unsigned int peer = i % crowd->peers;

	memset(out, 0, sizeof(*out));
	out->size = sizeof(*out);
	out->gpid = crowd->gpids[i];
	out->family = out->gpid;
	out->home = CTM_GPID_NODE(out->gpid);
	out->host = FIRST_ID + peer;
	out->state = CTM_STATE_RUNNING;
	out->pid = 1000 + i;
	out->uid = i % 4 ? 1000 : 0;
	out->hops = i % 9;
	out->ttl = 32 - i % 9;
	out->cpu_ns = i * TIMES_NS + div_u64(ktime_get_ns(), 1 + i % 16);
	out->rss = (u64)(1 + i % 4096) << 16;
	snprintf(out->comm, sizeof(out->comm), "worker-%u", i);
	ctm_peer_name(out->home, out->home_name);
	peer_name(peer, out->host_name);
}

bool ctm_mock_list(u32 node, u64 after, struct ctm_info *out, unsigned int max, unsigned int *n)
{
	unsigned int i;

	/* Pairs with the release that sets made. */
	if (!smp_load_acquire(&made) || node < FIRST_ID || node - FIRST_ID >= crowd->peers)
		return false;
	*n = 0;
	for (i = node - FIRST_ID; i < crowd->processes && *n < max; i += crowd->peers)
		if (crowd->gpids[i] > after)
			fill_info(&out[(*n)++], i);
	return true;
}

void ctm_mock_exit(void)
{
	kvfree(crowd);
}

static int set(const char *value, const struct kernel_param *kp)
{
	unsigned int peers, processes;
	int err;

	if (sscanf(value, "%u %u", &peers, &processes) != 2 || !peers || peers > PEERS_MAX ||
	    processes > PROCESSES_MAX)
		return -EINVAL;
	mutex_lock(&lock);
	err = make_crowd(peers, processes);
	mutex_unlock(&lock);
	return err;
}

static const struct kernel_param_ops ops = { .set = set };
module_param_cb(crowd, &ops, NULL, 0200);
MODULE_PARM_DESC(crowd, "number of mock peers and processes");
