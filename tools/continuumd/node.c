// SPDX-License-Identifier: GPL-2.0
/*
 * Controls the node over netlink: NODE_UP, NODE_SET, NODE_DOWN and PEER_JOIN.
 */
#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/key.h"
#include "common/machine.h"
#include "common/reboot.h"
#include "lib/continuum.h"
#include "discover.h"
#include "log.h"
#include "loop.h"
#include "node.h"

#define SEED_RETRY_MS	5000
#define ABANDON_MS	15000

/*
 * Some kernels accept TLS keys only from user memory.  The module uses this page for them for as
 * long as the daemon runs.  See CTM_NODE_A_PAGE.
 */
static void *key_page;

/* Seeds whose names could not be resolved yet. */
static struct {
	const struct config *config;
	bool waiting[CONFIG_SEEDS_MAX];
	struct timer timer;
} seeds;

static int prepare_page(void)
{
	size_t size = (size_t)sysconf(_SC_PAGESIZE);

	if (key_page)
		return 0;
	key_page = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (key_page == MAP_FAILED) {
		key_page = NULL;
		return -errno;
	}
	memset(key_page, 0, size);
	mlock(key_page, size);
	madvise(key_page, size, MADV_DONTFORK);
	madvise(key_page, size, MADV_DONTDUMP);
	return 0;
}

/* Send @request.  On failure, write a message to @error. */
static int send_request(struct netlink *nl, struct nlmsghdr *request, char *error, size_t room)
{
	int result = netlink_send(nl, request, NULL, NULL);

	if (result && nl->error[0])
		snprintf(error, room, "%s", nl->error);
	else if (result)
		snprintf(error, room, "%s", strerror(-result));
	return result;
}

static struct netlink *connect_kernel(char *error, size_t room)
{
	struct netlink *nl = malloc(sizeof(*nl));
	int result = nl ? netlink_open(nl) : -ENOMEM;

	if (!result)
		return nl;
	free(nl);
	if (result == -ENOENT)
		snprintf(error, room, "the module is not loaded (modprobe continuum, or continuumctl up)");
	else
		snprintf(error, room, "netlink: %s", strerror(-result));
	errno = -result;
	return NULL;
}

static void disconnect_kernel(struct netlink *nl)
{
	explicit_bzero(nl->buffer, sizeof(nl->buffer));	/* it has held keys */
	netlink_close(nl);
	free(nl);
}

/* Add the cluster key, and the previous key during a rotation. */
static int put_keys(struct nlmsghdr *request, char *error, size_t room)
{
	unsigned char key[CTM_KEY_LEN] = { 0 };
	int result = key_read(CONFIG_KEY_FILE, key, error, room);

	if (result == -ENOENT)
		snprintf(error, room, "no cluster key: put the same one into %s on every node, mode 0600 (continuumctl genkey makes one)",
			 CONFIG_KEY_FILE);
	if (result)
		return result;
	mnl_attr_put(request, CTM_NODE_A_KEY, sizeof(key), key);
	memset(key, 0, sizeof(key));
	result = key_read(CONFIG_KEY_FILE ".old", key, error, room);
	if (!result || result == -ENOENT)
		mnl_attr_put(request, CTM_NODE_A_KEY_OLD, sizeof(key), key);
	explicit_bzero(key, sizeof(key));
	return result == -ENOENT ? 0 : result;
}

static int put_identity(struct nlmsghdr *request, const struct config *config, char *error,
			size_t room)
{
	unsigned char machine[CTM_MACHINE_ID_LEN];
	int result = machine_read(machine);

	if (result) {
		snprintf(error, room, "/etc/machine-id: %s (systemd-machine-id-setup makes one)",
			 strerror(-result));
		return result;
	}
	mnl_attr_put_strz(request, CTM_NODE_A_NAME, config->name);
	mnl_attr_put_strz(request, CTM_NODE_A_CLUSTER, config->cluster);
	mnl_attr_put_u32(request, CTM_NODE_A_ID, config->id ? config->id : machine_node_id(machine));
	mnl_attr_put(request, CTM_NODE_A_MACHINE_ID, sizeof(machine), machine);
	return 0;
}

uint32_t node_id(const struct config *config)
{
	return machine_choose_id(config->id);
}

static int put_address(struct nlmsghdr *request, const struct config *config, char *error,
		       size_t room)
{
	struct address address;
	int result;

	mnl_attr_put_u16(request, CTM_NODE_A_PORT, config->port);
	if (!config->address[0])
		return 0;
	result = address_parse(config->address, &address);
	if (result) {
		snprintf(error, room, "address \"%s\": %s", config->address, strerror(-result));
		return result;
	}
	mnl_attr_put(request, CTM_NODE_A_ADDR, address.length, address.bytes);
	return 0;
}

/* Add the settings that can also change while the node is up. */
static void put_settings(struct nlmsghdr *request, const struct config *config)
{
	mnl_attr_put_u8(request, CTM_NODE_A_ENCRYPT, config->encrypt);
	mnl_attr_put_u8(request, CTM_NODE_A_ALLOW_ROOT, config->allow_root);
	mnl_attr_put_u8(request, CTM_NODE_A_ACCEPTING, config->accept);
	mnl_attr_put_u32(request, CTM_NODE_A_T_HIGH, config->t_high);
	mnl_attr_put_u32(request, CTM_NODE_A_T_LOW, config->t_low);
	mnl_attr_put_u8(request, CTM_NODE_A_VALVE, config->valve);
	mnl_attr_put_u8(request, CTM_NODE_A_WATCHDOG, config->watchdog);
	mnl_attr_put_u8(request, CTM_NODE_A_CONTENTION, config->watchdog_contention);
	mnl_attr_put_u32(request, CTM_NODE_A_FAMILY_BUDGET, config->family_budget);
	mnl_attr_put_u32(request, CTM_NODE_A_HOME_TIMEOUT, config->home_timeout);
	mnl_attr_put_u32(request, CTM_NODE_A_MAX_DOWNTIME, config->max_downtime);
	mnl_attr_put_u32(request, CTM_NODE_A_BLOCKS_NODE_MIB, config->blocks_node_mib);
	mnl_attr_put_u32(request, CTM_NODE_A_BLOCKS_OWNER_MIB, config->blocks_owner_mib);
	mnl_attr_put_u64(request, CTM_NODE_A_PAGE, (uintptr_t)key_page);
}

static int send_set(struct netlink *nl, const struct config *config, char *error, size_t room)
{
	struct nlmsghdr *request = netlink_begin(nl, CTM_CMD_NODE_SET, false);
	int result = put_keys(request, error, room);

	put_settings(request, config);
	mnl_attr_put_u8(request, CTM_NODE_A_PAUSE, 0);
	return result ? result : send_request(nl, request, error, room);
}

static int send_up(struct netlink *nl, const struct config *config, char *error, size_t room)
{
	struct nlmsghdr *request = netlink_begin(nl, CTM_CMD_NODE_UP, false);
	int result = put_keys(request, error, room);

	if (!result)
		result = put_identity(request, config, error, room);
	if (!result)
		result = put_address(request, config, error, room);
	put_settings(request, config);
	return result ? result : send_request(nl, request, error, room);
}

static int send_join(struct netlink *nl, const struct address *address, bool as_seed, char *error,
		     size_t room)
{
	struct nlmsghdr *request = netlink_begin(nl, CTM_CMD_PEER_JOIN, false);

	mnl_attr_put(request, CTM_PEER_A_ADDR, address->length, address->bytes);
	mnl_attr_put_u16(request, CTM_PEER_A_PORT, address->port);
	mnl_attr_put(request, CTM_PEER_A_BACKGROUND, 0, NULL);
	if (!as_seed)
		mnl_attr_put(request, CTM_PEER_A_NO_SEED, 0, NULL);
	return send_request(nl, request, error, room);
}

int node_join(const struct address *address, bool as_seed, char *error, size_t room)
{
	struct netlink *nl = connect_kernel(error, room);
	int result;

	if (!nl)
		return -errno;
	result = send_join(nl, address, as_seed, error, room);
	disconnect_kernel(nl);
	return result;
}

/* Return false if the name did not resolve and needs a retry.  The module retries connections. */
static bool join_seed(struct netlink *nl, const char *seed)
{
	struct address address;
	char error[256];
	int result = address_parse(seed, &address);

	if (result) {
		log_warning("seed %s: %s", seed, result == -EINVAL ? "not an address" : strerror(-result));
		return result == -EINVAL;
	}
	if (send_join(nl, &address, true, error, sizeof(error)))
		log_warning("seed %s: %s", seed, error);
	return true;
}

/* Resolving a name can block for seconds, so handle one seed per pass of the event loop. */
static void join_waiting(struct timer *timer)
{
	static unsigned int at;
	char error[256];
	struct netlink *nl = connect_kernel(error, sizeof(error));
	const unsigned int count = seeds.config->seed_count;
	bool again = false;

	if (!nl)
		return;
	if (at >= count)
		at = 0;
	while (at < count && !seeds.waiting[at])
		at++;
	if (at < count) {
		seeds.waiting[at] = !join_seed(nl, seeds.config->seeds[at]);
		at++;
	}
	disconnect_kernel(nl);
	for (unsigned int i = 0; i < count; i++)
		again |= seeds.waiting[i];
	if (again)
		timer_set(timer, at < count ? 1 : SEED_RETRY_MS);
}

static void join_seeds(const struct config *config)
{
	seeds.config = config;
	seeds.timer.expired = join_waiting;
	for (unsigned int i = 0; i < CONFIG_SEEDS_MAX; i++)
		seeds.waiting[i] = i < config->seed_count;
	if (config->seed_count)
		timer_set(&seeds.timer, 0);
	else
		timer_cancel(&seeds.timer);
}

/* The daemon and its restorers would misread the structures of another ABI version. */
static int check_version(struct netlink *nl, char *error, size_t room)
{
	struct node node;
	int result = cluster_node(nl, &node);

	if (result) {
		snprintf(error, room, "cannot get the module's version: %s",
			 nl->error[0] ? nl->error : strerror(-result));
		return result;
	}
	if (node.abi_version == CTM_ABI_VERSION)
		return 0;
	snprintf(error, room, "the module speaks version %u, continuumd %u: continuumctl down, then up, loads the one that is installed",
		 node.abi_version, CTM_ABI_VERSION);
	return -EPROTO;
}

int node_up(const struct config *config, char *error, size_t room)
{
	struct netlink *nl;
	int result = prepare_page();

	if (result) {
		snprintf(error, room, "cannot allocate the key page: %s", strerror(-result));
		return result;
	}
	nl = connect_kernel(error, room);
	if (!nl)
		return -errno;
	result = check_version(nl, error, room);
	if (!result)
		result = send_up(nl, config, error, room);
	if (result == -EALREADY)
		result = send_set(nl, config, error, room);
	disconnect_kernel(nl);
	if (!result) {
		join_seeds(config);
		discover_start(config);
	}
	return result;
}

int node_reload(const struct config *config, char *error, size_t room)
{
	struct netlink *nl = connect_kernel(error, room);
	int result;

	if (!nl)
		return -errno;
	result = send_set(nl, config, error, room);
	disconnect_kernel(nl);
	join_seeds(config);
	discover_start(config);
	return result;
}

int node_drain(bool on, bool *done, char *error, size_t room)
{
	struct netlink *nl = connect_kernel(error, room);
	static int64_t until;		/* a daemon drains only once */
	static bool begun;		/* that ends an earlier "drain --force", which ignores pins */
	struct nlmsghdr *request;
	struct node node;
	int result;

	if (!nl)
		return -errno;
	result = cluster_node(nl, &node);
	if (!result && node.up && (!on || !begun || strcmp(node.mode, "draining"))) {
		begun = true;
		request = netlink_begin(nl, CTM_CMD_NODE_SET, false);
		mnl_attr_put_u8(request, CTM_NODE_A_DRAIN, on);
		/*
		 * The daemon is exiting, and a reboot may follow.  Refuse migrations, and have the
		 * hosts of detached processes wait.  The next daemon undoes both.
		 */
		if (!on) {
			mnl_attr_put_u8(request, CTM_NODE_A_ACCEPTING, 0);
			mnl_attr_put_u8(request, CTM_NODE_A_PAUSE, 1);
		}
		result = send_request(nl, request, error, room);
	}
	if (done)
		*done = result || !node.up || cluster_drain_is_over(nl, &node, &until);
	disconnect_kernel(nl);
	return result;
}

void node_interrupt_drain(void)
{
	char error[256];
	struct netlink *nl = connect_kernel(error, sizeof(error));
	struct nlmsghdr *request;

	if (!nl)
		return;
	request = netlink_begin(nl, CTM_CMD_NODE_SET, false);
	mnl_attr_put_u8(request, CTM_NODE_A_DRAIN, 0);
	mnl_attr_put_u8(request, CTM_NODE_A_ACCEPTING, 0);
	if (send_request(nl, request, error, sizeof(error)))
		log_warning("drain: %s", error);
	disconnect_kernel(nl);
}

int node_down(char *error, size_t room)
{
	struct netlink *nl = connect_kernel(error, room);
	int result;

	if (!nl)
		return -errno;
	result = send_request(nl, netlink_begin(nl, CTM_CMD_NODE_DOWN, false), error, room);
	disconnect_kernel(nl);
	if (!result) {
		timer_cancel(&seeds.timer);
		discover_stop();
	}
	return result;
}

static bool read_node(struct node *node)
{
	char error[256];
	struct netlink *nl = connect_kernel(error, sizeof(error));
	bool up = nl && !cluster_node(nl, node) && node->up;

	if (nl)
		disconnect_kernel(nl);
	return up;
}

uint64_t node_boot(void)
{
	struct node node;

	return read_node(&node) ? node.boot : 0;
}

bool node_has_peers(void)
{
	struct node node;

	return read_node(&node) && node.peers > 1;
}

struct list node_peers(void)
{
	char error[256];
	struct netlink *nl = connect_kernel(error, sizeof(error));
	struct list peers = { 0 };

	if (nl && cluster_peers(nl, &peers))
		peers.count = 0;
	if (nl)
		disconnect_kernel(nl);
	return peers;
}

bool node_has_takers(void)
{
	char error[256];
	struct netlink *nl = connect_kernel(error, sizeof(error));
	struct list peers = { 0 };
	bool any = !nl || cluster_peers(nl, &peers) || cluster_has_takers(&peers);

	free(peers.items);
	if (nl)
		disconnect_kernel(nl);
	return any;
}

int node_processes(struct list *list)
{
	char error[256];
	struct netlink *nl = connect_kernel(error, sizeof(error));
	int result = nl ? cluster_processes(nl, false, list) : -errno;

	if (result == -E2BIG || result == -ENOMEM)
		log_error("cannot list the processes: %s", strerror(-result));
	if (nl)
		disconnect_kernel(nl);
	return result;
}

static bool is_alive(const struct list *peers, uint32_t node)
{
	const struct peer *peer = peers->items;

	for (size_t i = 0; i < peers->count; i++)
		if (peer[i].id == node)
			return peer[i].state == CTM_NL_PEER_ALIVE;
	return false;
}

bool node_is_alive(uint32_t node)
{
	struct list peers = { 0 };
	bool alive = !cluster_survey(NULL, &peers) && is_alive(&peers, node);

	free(peers.items);
	return alive;
}

bool node_awaits_homes(uint32_t node)
{
	char error[256];
	struct netlink *nl = connect_kernel(error, sizeof(error));
	struct list list = { 0 }, peers = { 0 };
	const struct ctm_info *p;
	bool awaits = false;

	if (!nl)
		return false;
	if (!cluster_processes(nl, false, &list) && !cluster_peers(nl, &peers))
		for (p = list.items; p < (const struct ctm_info *)list.items + list.count; p++)
			if (p->host == node && p->home != node && p->state != CTM_STATE_ENDED)
				awaits |= p->state == CTM_STATE_WAITING || !p->pid ||
					  !is_alive(&peers, p->home);
	free(peers.items);
	free(list.items);
	disconnect_kernel(nl);
	return awaits;
}

unsigned int node_count_dependent(uint32_t node)
{
	int device = continuum_open();
	struct list list = { 0 };
	const struct ctm_info *p;
	unsigned int count = 0;

	if (!node_processes(&list))
		for (p = list.items; p < (const struct ctm_info *)list.items + list.count; p++)
			count += p->home == node && p->host != node && reboot_losses(device, p, NULL);
	free(list.items);
	close(device);
	return count;
}

static bool runs_on(int device, __u64 gpid, uint32_t node)
{
	struct ctm_info info;

	return !continuum_info(device, gpid, &info) && info.host == node && info.pid;
}

void node_abandon_protected(uint32_t node)
{
	const uint64_t until = loop_now_ms() + ABANDON_MS;
	int device = continuum_open();
	struct list list = { 0 };
	char name[CONTINUUM_GPID_MAX];
	const struct ctm_info *p;

	node_processes(&list);
	for (p = list.items; p < (const struct ctm_info *)list.items + list.count; p++) {
		if (p->host != node || p->home == node || !p->pid || !p->saved_ns ||
		    continuum_set(device, p->gpid, CTM_SET_LOSS, CTM_LOSS_HOST, NULL))
			continue;
		log_warning("process %s cannot leave; its home restarts it from its checkpoint",
			    continuum_gpid_print(p->gpid, name));
		while (loop_now_ms() < until && runs_on(device, p->gpid, node))
			usleep(50000);
	}
	free(list.items);
	close(device);
}
