/* SPDX-License-Identifier: GPL-2.0 WITH Linux-syscall-note */
/*
 * The generic netlink family "continuum": node control, listings and events.
 *
 * Programs that act on a single process use /dev/continuum instead; see <linux/continuum.h>.
 *
 * The family controls the whole machine, so it exists only in the initial network namespace.
 * Numbers are in host byte order unless stated otherwise. Strings are NUL-terminated.
 * continuum.yaml describes the family in the kernel's machine-readable YNL format.
 *
 * Errors
 * ------
 * Every error comes with an extended ACK message (set NETLINK_EXT_ACK) that names the cause and,
 * if there is one, the next step. For dumps this needs kernel support, which 6.1 lacks.
 * The errno contract:
 *
 * EINVAL        an attribute is missing, malformed or out of range
 * EPERM         the command needs CAP_NET_ADMIN in the initial user namespace
 * ENETDOWN      the node is not up; run "continuumctl up"
 * EALREADY      NODE_UP: the node is already up
 * EADDRINUSE, EADDRNOTAVAIL  NODE_UP: the address or port is not available
 * EBUSY         NODE_DOWN: the node still has processes; the message lists some of them.
 *               PEER_LEAVE: the named peer is alive
 * ENOENT        PEER_LEAVE: the named peer is unknown
 * EEXIST        the peer is another machine with this node's id or name
 * EKEYREJECTED  the peer has a different cluster key
 * EREMCHG       the peer has a different cluster name
 * EPROTO        the peer has a different encryption setting or protocol
 * EHOSTUNREACH, ECONNREFUSED, ETIMEDOUT  the peer does not answer
 * ENOTCONN      continuumd is not running, and this kernel needs it to set up encryption
 *
 * Commands
 * --------
 * Commands marked "admin" need CAP_NET_ADMIN. Any user may use the others.
 *
 *   CTM_CMD_NODE_UP      admin  do    bring the node up
 *   CTM_CMD_NODE_DOWN    admin  do    leave the cluster and take the node down
 *   CTM_CMD_NODE_SET     admin  do    change settings while the node is up
 *   CTM_CMD_NODE_GET            do    get the node's status, even while it is down
 *   CTM_CMD_PEER_JOIN    admin  do    join the cluster through a given node
 *   CTM_CMD_PEER_LEAVE   admin  do    leave the cluster, or forget one peer
 *   CTM_CMD_PEER_GET            dump  list all known nodes except this one
 *   CTM_CMD_PROCESS_GET         dump  list all processes in the cluster
 *   CTM_CMD_EVENT               multicast only, group "events"
 *   CTM_CMD_EVENT_GET           dump  list recent events
 *   CTM_CMD_BLOCKS_GET          dump  get the block store statistics of each node
 *   CTM_CMD_BLOCK_GET           dump  list individual blocks
 *
 * CTM_CMD_NODE_UP
 *
 *   CTM_NODE_A_NAME:        string, required. Node name, unique in the cluster: 1 to 63 letters,
 *                           digits, '-', '_' or '.'
 *   CTM_NODE_A_ID:          u32, required, not 0. Node id, derived from the machine id
 *   CTM_NODE_A_MACHINE_ID:  16 bytes, required. The machine id or a hash of it. It distinguishes
 *                           a node id collision from a reconnect of the same machine
 *   CTM_NODE_A_CLUSTER:     string, required. Cluster name, 1 to 63 bytes
 *   CTM_NODE_A_KEY:         32 bytes, required. The cluster key
 *   CTM_NODE_A_KEY_OLD:     32 bytes. A second key to accept during key rotation
 *   CTM_NODE_A_ADDR:        4 (IPv4) or 16 (IPv6) bytes in network order. Address to listen on;
 *                           if absent or zero, all IPv4 addresses
 *   CTM_NODE_A_PORT:        u16. UDP and TCP port; if absent or 0, CTM_PORT
 *   CTM_NODE_A_ENCRYPT:     u8, 0 or 1, default 1. Encrypt TCP; must match on all nodes
 *   CTM_NODE_A_ALLOW_ROOT:  u8, 0 or 1, default 0. Accept incoming processes of uid 0
 *   CTM_NODE_A_ACCEPTING:   u8, 0 or 1, default 1. Accept incoming processes
 *   CTM_NODE_A_PAGE:        u64. Address of one aligned, writable, private and preferably locked
 *                           page of the caller's memory. Linux 6.13 and newer take TLS keys only
 *                           from user memory, so the module writes them to this page and wipes
 *                           them afterwards. The caller (continuumd) must keep running while the
 *                           node is up. A new continuumd registers its own page with NODE_SET
 *
 *   CTM_NODE_A_T_HIGH:      u32, default 180000, at most 300000. Pressure, in thousandths, above
 *                           which the node sheds load
 *   CTM_NODE_A_T_LOW:       u32, default 100000, at least 20000 below T_HIGH. Pressure below
 *                           which a peer is a candidate destination
 *   CTM_NODE_A_VALVE:       u8, 0 or 1, default 1. Enable the load balancer
 *   CTM_NODE_A_WATCHDOG:    u8, 0 or 1, default 1. Also shed load below T_HIGH if the CPUs are
 *                           contended
 *   CTM_NODE_A_CONTENTION:  u8, 0 or 1, default 1. With 1, contention requires more runnable
 *                           tasks than CPUs. With 0, CPU usage above 90 % is enough
 *   CTM_NODE_A_FAMILY_BUDGET: u32, not 0, default 4096. Maximum number of processes in each
 *                           family whose home is this node
 *   CTM_NODE_A_HOME_TIMEOUT: u32, not 0, default 3600. Seconds for which the processes on this
 *                           node wait for a home node that is down or cut off
 *   CTM_NODE_A_MAX_DOWNTIME: u32, not 0, default 300. The downtime in milliseconds that
 *                           migrations from this node aim for
 *   CTM_NODE_A_BLOCKS_NODE_MIB: u32. Quota for all blocks on this node. If absent or 0, the module
 *                           parameter of that name applies, where 0 means 3/8 of the memory
 *   CTM_NODE_A_BLOCKS_OWNER_MIB: u32. Quota for each family and each user. If absent or 0, the
 *                           module parameter applies, where 0 means a third of the node's quota.
 *                           Lowering a quota does not remove blocks
 *
 *   The reply is an ACK. Each NODE_UP chooses a new boot id.
 *
 * CTM_CMD_NODE_DOWN
 *
 *   CTM_NODE_A_FORCE:       flag. Go down even if the node has processes; the cluster loses them
 *
 *   Without FORCE, the command pauses remote files as CTM_NODE_A_PAUSE does, and kills the
 *   deputies of detached processes. It succeeds if the node is already down.
 *
 * CTM_CMD_NODE_SET
 *
 *   CTM_NODE_A_ENCRYPT, _ALLOW_ROOT, _ACCEPTING, _PAGE, _KEY, _KEY_OLD, _T_HIGH,
 *   _T_LOW, _VALVE, _WATCHDOG, _CONTENTION, _FAMILY_BUDGET, _BLOCKS_NODE_MIB,
 *   _BLOCKS_OWNER_MIB, _HOME_TIMEOUT, _MAX_DOWNTIME: as for NODE_UP
 *   CTM_NODE_A_PAUSE:       u8. 1: prepare for a reboot. The node finishes the operations on the
 *                           files of its detached processes, writes the files out, and tells their
 *                           hosts to wait. This takes some seconds at most. 0: serve them again
 *   CTM_NODE_A_DRAIN:       u8. 1: migrate all unpinned processes away and accept no new ones;
 *                           2: also migrate pinned processes; 0: stop draining
 *
 *   If one attribute is rejected, nothing changes.
 *   ENCRYPT affects only new connections, which need the same setting on both nodes.
 *   KEY is used for new handshakes. The previous key becomes KEY_OLD, unless the request also has
 *   KEY_OLD. A KEY_OLD of 32 zero bytes means none.
 *
 * CTM_CMD_NODE_GET
 *
 *   The request has no attributes. While the node is down, the reply has only those marked *.
 *
 *   CTM_NODE_A_UP:          u8 *      1 while the node is up
 *   CTM_NODE_A_ABI_VERSION: u32 *     CTM_ABI_VERSION of the module
 *   CTM_NODE_A_NAME:        string
 *   CTM_NODE_A_ID:          u32
 *   CTM_NODE_A_BOOT:        u64       boot id, new at each NODE_UP
 *   CTM_NODE_A_CLUSTER:     string
 *   CTM_NODE_A_ADDR:        4 or 16 bytes
 *   CTM_NODE_A_PORT:        u16
 *   CTM_NODE_A_ENCRYPT:     u8        0 if TCP traffic is unprotected
 *   CTM_NODE_A_ALLOW_ROOT:  u8
 *   CTM_NODE_A_ACCEPTING:   u8
 *   CTM_NODE_A_PEERS:       u32       number of live nodes, including this one
 *   CTM_NODE_A_PROCESSES:   u32       number of processes that run here
 *   CTM_NODE_A_MODE:        string    "normal", "ejecting" or "draining"
 *   CTM_NODE_A_LOAD:        u32       the load figure L: PRESSURE / PEERS, in thousandths
 *   CTM_NODE_A_PRESSURE:    u32       CPU + 2 * MEM, in thousandths: 0 to 300000
 *   CTM_NODE_A_CPU:         u32       CPU usage, in thousandths of a percent: 0 to 100000
 *   CTM_NODE_A_MEM:         u32       unavailable memory, in thousandths of a percent
 *   CTM_NODE_A_RUNNABLE:    u32       runnable tasks per CPU, in thousandths
 *   CTM_NODE_A_FREE_MIB:    u32       available memory, in MiB
 *   CTM_NODE_A_VDSO_ID:     20 bytes  build id of the vDSO
 *   CTM_NODE_A_XFEATURES:   u64       extended state components available to user programs
 *   CTM_NODE_A_XSTATE_SIZE: u32       size of the extended state, in bytes
 *   CTM_NODE_A_DAEMON:      u8        1 if a PAGE is registered and its owner is alive
 *   CTM_NODE_A_COUNTERS:    nested *
 *     CTM_COUNTER_A_ITEM:   nested, one for each counter
 *       CTM_COUNTER_A_NAME:  string
 *       CTM_COUNTER_A_VALUE: u64
 *   CTM_NODE_A_SEEDS:       nested
 *     CTM_SEED_A_ITEM:      nested, one for each seed
 *       CTM_PEER_A_ADDR, CTM_PEER_A_PORT as below
 *   CTM_NODE_A_TICK:        string *  the module's tick source: "ftrace" (a hook on the
 *                                     scheduler tick), "hrtimer" or "none"
 *   CTM_NODE_A_TICK_WHY:    string *  why the preferred source is not used; absent if it is
 *   CTM_NODE_A_TICKS:       u64 *     ticks seen on all CPUs
 *   CTM_NODE_A_TICK_HITS:   u64 *     ticks that interrupted a Continuum process
 *   CTM_NODE_A_T_HIGH, _T_LOW, _VALVE, _WATCHDOG, _CONTENTION, _FAMILY_BUDGET,
 *   _BLOCKS_NODE_MIB, _BLOCKS_OWNER_MIB, _HOME_TIMEOUT, _MAX_DOWNTIME: as for NODE_UP
 *   CTM_NODE_A_RESTORERS:   u32       standby keepers that are waiting for an incoming process
 *   CTM_NODE_A_DRAINED:     u8        1 if the node is draining and every remaining process is
 *                                     pinned or has failed to migrate
 *
 * CTM_CMD_PEER_JOIN
 *
 *   CTM_PEER_A_ADDR:        4 or 16 bytes, required
 *   CTM_PEER_A_PORT:        u16, default CTM_PORT
 *   CTM_PEER_A_BACKGROUND:  flag. Reply without waiting for the peer
 *   CTM_PEER_A_NO_SEED:     flag. Give the address up once it has answered, or after ten attempts
 *
 *   The node connects, authenticates and fetches the peer's table. It then contacts the other
 *   peers in the background. Without BACKGROUND, the reply comes when the first peer is known, or
 *   with an error after at most 10 s. The address is kept as a seed and retried every few seconds
 *   without limit, even after a temporary error such as an unreachable peer.
 *
 * CTM_CMD_PEER_LEAVE
 *
 *   CTM_PEER_A_ID:          u32. Forget this peer, which must be dead or have left
 *   CTM_PEER_A_NAME:        string. The same, by name
 *
 *   Without either attribute, the node tells all peers that it is leaving, and forgets all peers
 *   and seeds. It stays up on its own.
 *
 * CTM_CMD_PEER_GET (dump)
 *
 *   The request has no attributes. The reply has one message for each peer:
 *
 *   CTM_PEER_A_ID:          u32
 *   CTM_PEER_A_NAME:        string
 *   CTM_PEER_A_BOOT:        u64
 *   CTM_PEER_A_ADDR:        4 or 16 bytes
 *   CTM_PEER_A_PORT:        u16
 *   CTM_PEER_A_STATE:       u32       enum ctm_nl_peer_state
 *   CTM_PEER_A_AGE_MS:      u32       time since the last message from it or update about it
 *   CTM_PEER_A_LOAD, _PRESSURE, _CPU, _MEM, _RUNNABLE, _FREE_MIB, _PROCESSES:
 *                           u32       last reported values; units as for CTM_NODE_A_*
 *   CTM_PEER_A_ACCEPTING:   u8
 *   CTM_PEER_A_COMPATIBLE:  u8        1 if processes from this node can run on the peer
 *   CTM_PEER_A_WHY:         string    the reason, if they cannot
 *   CTM_PEER_A_MODE:        string    "normal", "ejecting" or "draining"
 *   CTM_PEER_A_CPU_LEVEL:   u8        highest baseline x86-64-vN that can move there, or 0
 *
 * CTM_CMD_PROCESS_GET (dump)
 *
 *   CTM_PROCESS_A_ENDED:    flag, in the request. Include exit records
 *
 *   The reply has one message for each process. Fields and units are those of struct ctm_info in
 *   <linux/continuum.h>:
 *
 *   CTM_PROCESS_A_GPID:     u64
 *   CTM_PROCESS_A_HOME, _HOST, _PID, _UID, _EPOCH, _HOPS, _TTL, _END, _LEASE_MS: u32
 *   CTM_PROCESS_A_STATE:    u32       enum ctm_state
 *   CTM_PROCESS_A_CPU_NS, _RSS, _FAMILY: u64
 *   CTM_PROCESS_A_COMM, _HOME_NAME, _HOST_NAME: string
 *   CTM_PROCESS_A_PROTECT_MS, _RESTARTS: u32
 *   CTM_PROCESS_A_SAVED_NS: u64
 *   CTM_PROCESS_A_PROBLEM:  string
 *   CTM_PROCESS_A_FLAGS:    u32       CTM_INFO_*
 *
 * CTM_CMD_BLOCKS_GET (dump)
 *
 *   CTM_BLOCKS_A_HERE:      flag, in the request. Report only this node, without asking peers
 *
 *   The reply has one message for this node, and one for each peer that answers within 2 s:
 *
 *   CTM_BLOCKS_A_NODE:      u32       node id
 *   CTM_BLOCKS_A_NODE_NAME: string
 *   CTM_BLOCKS_A_BLOCKS:    u64       number of blocks held
 *   CTM_BLOCKS_A_BYTES:     u64       their total size
 *   CTM_BLOCKS_A_USED:      u64       bytes that count against the node's quota
 *   CTM_BLOCKS_A_LIMIT:     u64       the node's quota
 *   CTM_BLOCKS_A_OWNER_LIMIT: u64     quota of each family and each user on the node
 *   CTM_BLOCKS_A_PINNED:    u64       blocks that a user has pinned
 *   CTM_BLOCKS_A_UNDER:     u64       under-replicated blocks that the node has yet to copy
 *   CTM_BLOCKS_A_IN_FLIGHT: u64       blocks being sent or received
 *   CTM_BLOCKS_A_COPIED:    u64       total copies sent to peers by repair and rebalancing
 *   CTM_BLOCKS_A_DROPPED:   u64       total local copies dropped by repair and rebalancing
 *   CTM_BLOCKS_A_CORRUPT:   u64       total local copies that did not match their names
 *   CTM_BLOCKS_A_REPAIRED:  u64       how many of those were replaced
 *
 * CTM_CMD_BLOCK_GET (dump)
 *
 *   Both request attributes are optional:
 *
 *   CTM_BLOCK_A_NODE:       u32       list only this node's blocks; by default all live nodes
 *                                     are listed, starting with the local one
 *   CTM_BLOCK_A_FROM:       32 bytes  on the first node listed, start at this name
 *
 *   A user sees only the blocks that the user may read. CAP_SYS_ADMIN sees all. The dump fails
 *   with EPERM if the socket was opened by a user other than the sender.
 *
 *   The reply has three kinds of message. The first kind starts a page of a node's blocks:
 *
 *   CTM_BLOCK_A_NODE:       u32       node id
 *   CTM_BLOCK_A_NODE_NAME:  string
 *   CTM_BLOCK_A_FROM:       32 bytes  where the page starts; an interrupted dump can resume here
 *
 *   The second kind describes one block. Names ascend within a node:
 *
 *   CTM_BLOCK_A_NODE:       u32
 *   CTM_BLOCK_A_NAME:       32 bytes
 *   CTM_BLOCK_A_LEN:        u32       size in bytes
 *   CTM_BLOCK_A_COPIES:     u32       number of copies that the cluster should keep
 *   CTM_BLOCK_A_CORRUPT:    flag      this copy does not match its name and will be replaced
 *   CTM_BLOCK_A_OWNER:      nested, one for each owner, 1 to 64
 *     CTM_OWNER_A_UID:      u32       the user who pinned it or, with FAMILY, who stored it
 *     CTM_OWNER_A_FAMILY:   u64       GPID of the owning family's first process
 *     CTM_OWNER_A_SEALED:   flag      it is part of a checkpoint of that protected process
 *
 *   The third kind reports a node that failed to send a page within 2 s. Its remaining blocks are
 *   not listed:
 *
 *   CTM_BLOCK_A_NODE:       u32
 *   CTM_BLOCK_A_NODE_NAME:  string
 *   CTM_BLOCK_A_ERROR:      u32       errno; EOPNOTSUPP if its module is too old to list blocks
 *
 * CTM_CMD_EVENT (multicast group CTM_GENL_EVENTS; any user may listen)
 *
 *   CTM_EVENT_A_TYPE:       u32       enum ctm_nl_event
 *   CTM_EVENT_A_TIME_NS:    u64       CLOCK_REALTIME
 *   CTM_EVENT_A_GPID:       u64       the process, for process events
 *   CTM_EVENT_A_NODE:       u32       id of the peer, or of the process's current host
 *   CTM_EVENT_A_NODE_NAME:  string
 *   CTM_EVENT_A_TEXT:       string    human-readable details
 *   CTM_EVENT_A_SEQ:        u64       sequence number, from 1, without gaps
 *   CTM_EVENT_A_STREAM:     u64       identifies the sequence; it changes, and SEQ restarts,
 *                                     each time that the module is loaded
 *
 *   The groups CTM_GENL_EVENTS_PROCESSES and CTM_GENL_EVENTS_NODES receive only the process events
 *   and the peer events, so their sequence numbers have gaps.
 *
 *   The module never waits for a listener. A slow listener loses events (ENOBUFS), and can fetch
 *   them with CTM_CMD_EVENT_GET.
 *
 * CTM_CMD_EVENT_GET (dump; any user; works while the node is down)
 *
 *   CTM_EVENT_A_SEQ:        u64, in the request. List the events after this number; if absent,
 *                           list the newest
 *
 *   The reply has one message for each such event, in order, with the attributes of
 *   CTM_CMD_EVENT. The module keeps a limited history (parameter events_kept, default 1024). If
 *   the first number in the reply is not the next one, the events in between are lost.
 */
#ifndef _UAPI_LINUX_CONTINUUM_NETLINK_H
#define _UAPI_LINUX_CONTINUUM_NETLINK_H

#define CTM_GENL_NAME		"continuum"
#define CTM_GENL_VERSION	1
#define CTM_GENL_EVENTS		"events"
#define CTM_GENL_EVENTS_PROCESSES "events-proc"
#define CTM_GENL_EVENTS_NODES	"events-nodes"

#define CTM_PORT		7117
#define CTM_KEY_LEN		32
#define CTM_MACHINE_ID_LEN	16
#define CTM_BUILD_ID_LEN	20
#define CTM_BLOCK_NAME_LEN	32

enum ctm_cmd {
	CTM_CMD_UNSPEC,
	CTM_CMD_NODE_UP		= 1,
	CTM_CMD_NODE_DOWN	= 2,
	CTM_CMD_NODE_SET	= 3,
	CTM_CMD_NODE_GET	= 4,
	CTM_CMD_PEER_JOIN	= 5,
	CTM_CMD_PEER_LEAVE	= 6,
	CTM_CMD_PEER_GET	= 7,
	CTM_CMD_PROCESS_GET	= 8,
	CTM_CMD_EVENT		= 9,
	CTM_CMD_BLOCKS_GET	= 10,
	CTM_CMD_EVENT_GET	= 11,
	CTM_CMD_BLOCK_GET	= 12,
};

enum ctm_node_attr {
	CTM_NODE_A_UNSPEC,
	CTM_NODE_A_PAD,
	CTM_NODE_A_NAME,
	CTM_NODE_A_ID,
	CTM_NODE_A_MACHINE_ID,
	CTM_NODE_A_CLUSTER,
	CTM_NODE_A_KEY,
	CTM_NODE_A_KEY_OLD,
	CTM_NODE_A_ADDR,
	CTM_NODE_A_PORT,
	CTM_NODE_A_ENCRYPT,
	CTM_NODE_A_ALLOW_ROOT,
	CTM_NODE_A_ACCEPTING,
	CTM_NODE_A_PAGE,
	CTM_NODE_A_FORCE,
	CTM_NODE_A_UP,
	CTM_NODE_A_ABI_VERSION,
	CTM_NODE_A_BOOT,
	CTM_NODE_A_PEERS,
	CTM_NODE_A_PROCESSES,
	CTM_NODE_A_MODE,
	CTM_NODE_A_LOAD,
	CTM_NODE_A_PRESSURE,
	CTM_NODE_A_CPU,
	CTM_NODE_A_MEM,
	CTM_NODE_A_RUNNABLE,
	CTM_NODE_A_FREE_MIB,
	CTM_NODE_A_VDSO_ID,
	CTM_NODE_A_XFEATURES,
	CTM_NODE_A_XSTATE_SIZE,
	CTM_NODE_A_DAEMON,
	CTM_NODE_A_COUNTERS,
	CTM_NODE_A_SEEDS,
	CTM_NODE_A_TICK,
	CTM_NODE_A_TICK_WHY,
	CTM_NODE_A_TICKS,
	CTM_NODE_A_TICK_HITS,
	CTM_NODE_A_T_HIGH,
	CTM_NODE_A_T_LOW,
	CTM_NODE_A_VALVE,
	CTM_NODE_A_WATCHDOG,
	CTM_NODE_A_CONTENTION,
	CTM_NODE_A_DRAIN,
	CTM_NODE_A_DRAINED,
	CTM_NODE_A_FAMILY_BUDGET,
	CTM_NODE_A_BLOCKS_NODE_MIB,
	CTM_NODE_A_BLOCKS_OWNER_MIB,
	CTM_NODE_A_RESTORERS,
	CTM_NODE_A_HOME_TIMEOUT,
	CTM_NODE_A_PAUSE,
	CTM_NODE_A_MAX_DOWNTIME,
	__CTM_NODE_A_LAST
};
#define CTM_NODE_A_MAX		(__CTM_NODE_A_LAST - 1)

enum ctm_counter_attr {
	CTM_COUNTER_A_UNSPEC,
	CTM_COUNTER_A_PAD,
	CTM_COUNTER_A_ITEM,
	CTM_COUNTER_A_NAME,
	CTM_COUNTER_A_VALUE,
	__CTM_COUNTER_A_LAST
};
#define CTM_COUNTER_A_MAX	(__CTM_COUNTER_A_LAST - 1)

enum ctm_seed_attr {
	CTM_SEED_A_UNSPEC,
	CTM_SEED_A_ITEM,
	__CTM_SEED_A_LAST
};
#define CTM_SEED_A_MAX		(__CTM_SEED_A_LAST - 1)

enum ctm_peer_attr {
	CTM_PEER_A_UNSPEC,
	CTM_PEER_A_PAD,
	CTM_PEER_A_ID,
	CTM_PEER_A_NAME,
	CTM_PEER_A_BOOT,
	CTM_PEER_A_ADDR,
	CTM_PEER_A_PORT,
	CTM_PEER_A_BACKGROUND,
	CTM_PEER_A_STATE,
	CTM_PEER_A_AGE_MS,
	CTM_PEER_A_LOAD,
	CTM_PEER_A_PRESSURE,
	CTM_PEER_A_CPU,
	CTM_PEER_A_MEM,
	CTM_PEER_A_RUNNABLE,
	CTM_PEER_A_FREE_MIB,
	CTM_PEER_A_PROCESSES,
	CTM_PEER_A_ACCEPTING,
	CTM_PEER_A_COMPATIBLE,
	CTM_PEER_A_WHY,
	CTM_PEER_A_MODE,
	CTM_PEER_A_CPU_LEVEL,
	CTM_PEER_A_NO_SEED,
	__CTM_PEER_A_LAST
};
#define CTM_PEER_A_MAX		(__CTM_PEER_A_LAST - 1)

/**
 * enum ctm_nl_peer_state - values of CTM_PEER_A_STATE
 * @CTM_NL_PEER_ALIVE: the peer answers, or has announced that it is alive
 * @CTM_NL_PEER_SUSPECT: the peer has failed to answer a direct probe and indirect probes
 * @CTM_NL_PEER_DEAD: the peer did not refute the suspicion in time. That takes from 5 s (in a
 *                    small cluster, with confirmations) to a minute or two. The node keeps trying
 *                    to reconnect.
 * @CTM_NL_PEER_LEFT: the peer has announced that it is leaving; the node does not reconnect
 */
enum ctm_nl_peer_state {
	CTM_NL_PEER_ALIVE	= 1,
	CTM_NL_PEER_SUSPECT	= 2,
	CTM_NL_PEER_DEAD	= 3,
	CTM_NL_PEER_LEFT	= 4,
};

enum ctm_process_attr {
	CTM_PROCESS_A_UNSPEC,
	CTM_PROCESS_A_PAD,
	CTM_PROCESS_A_ENDED,
	CTM_PROCESS_A_GPID,
	CTM_PROCESS_A_HOME,
	CTM_PROCESS_A_HOST,
	CTM_PROCESS_A_STATE,
	CTM_PROCESS_A_PID,
	CTM_PROCESS_A_UID,
	CTM_PROCESS_A_EPOCH,
	CTM_PROCESS_A_HOPS,
	CTM_PROCESS_A_TTL,
	CTM_PROCESS_A_CPU_NS,
	CTM_PROCESS_A_RSS,
	CTM_PROCESS_A_COMM,
	CTM_PROCESS_A_HOME_NAME,
	CTM_PROCESS_A_HOST_NAME,
	CTM_PROCESS_A_FAMILY,
	CTM_PROCESS_A_END,
	CTM_PROCESS_A_LEASE_MS,
	CTM_PROCESS_A_PROTECT_MS,
	CTM_PROCESS_A_RESTARTS,
	CTM_PROCESS_A_SAVED_NS,
	CTM_PROCESS_A_PROBLEM,
	CTM_PROCESS_A_FLAGS,
	__CTM_PROCESS_A_LAST
};
#define CTM_PROCESS_A_MAX	(__CTM_PROCESS_A_LAST - 1)

enum ctm_blocks_attr {
	CTM_BLOCKS_A_UNSPEC,
	CTM_BLOCKS_A_PAD,
	CTM_BLOCKS_A_NODE,
	CTM_BLOCKS_A_NODE_NAME,
	CTM_BLOCKS_A_BLOCKS,
	CTM_BLOCKS_A_BYTES,
	CTM_BLOCKS_A_USED,
	CTM_BLOCKS_A_LIMIT,
	CTM_BLOCKS_A_OWNER_LIMIT,
	CTM_BLOCKS_A_PINNED,
	CTM_BLOCKS_A_UNDER,
	CTM_BLOCKS_A_IN_FLIGHT,
	CTM_BLOCKS_A_COPIED,
	CTM_BLOCKS_A_DROPPED,
	CTM_BLOCKS_A_CORRUPT,
	CTM_BLOCKS_A_REPAIRED,
	CTM_BLOCKS_A_HERE,
	__CTM_BLOCKS_A_LAST
};
#define CTM_BLOCKS_A_MAX	(__CTM_BLOCKS_A_LAST - 1)

enum ctm_block_attr {
	CTM_BLOCK_A_UNSPEC,
	CTM_BLOCK_A_PAD,
	CTM_BLOCK_A_NODE,
	CTM_BLOCK_A_NODE_NAME,
	CTM_BLOCK_A_FROM,
	CTM_BLOCK_A_ERROR,
	CTM_BLOCK_A_NAME,
	CTM_BLOCK_A_LEN,
	CTM_BLOCK_A_COPIES,
	CTM_BLOCK_A_CORRUPT,
	CTM_BLOCK_A_OWNER,
	__CTM_BLOCK_A_LAST
};
#define CTM_BLOCK_A_MAX		(__CTM_BLOCK_A_LAST - 1)

enum ctm_owner_attr {
	CTM_OWNER_A_UNSPEC,
	CTM_OWNER_A_PAD,
	CTM_OWNER_A_UID,
	CTM_OWNER_A_FAMILY,
	CTM_OWNER_A_SEALED,
	__CTM_OWNER_A_LAST
};
#define CTM_OWNER_A_MAX		(__CTM_OWNER_A_LAST - 1)

enum ctm_event_attr {
	CTM_EVENT_A_UNSPEC,
	CTM_EVENT_A_PAD,
	CTM_EVENT_A_TYPE,
	CTM_EVENT_A_TIME_NS,
	CTM_EVENT_A_GPID,
	CTM_EVENT_A_NODE,
	CTM_EVENT_A_NODE_NAME,
	CTM_EVENT_A_TEXT,
	CTM_EVENT_A_SEQ,
	CTM_EVENT_A_STREAM,
	__CTM_EVENT_A_LAST
};
#define CTM_EVENT_A_MAX		(__CTM_EVENT_A_LAST - 1)

enum ctm_nl_event {
	CTM_NL_EV_PROCESS_STARTED	= 1,
	CTM_NL_EV_PROCESS_MOVED		= 2,
	CTM_NL_EV_PROCESS_ENDED		= 3,
	CTM_NL_EV_PROCESS_FAILED	= 4,	/* a migration failed; the text says why */
	CTM_NL_EV_PROCESS_BUDGET	= 5,	/* its process budget is exhausted; sent once */
	CTM_NL_EV_PROCESS_SIGNALLED	= 7,	/* sent from this node; at most 20 per second;
						 * the text names it, such as "signal 15"
						 */
	CTM_NL_EV_PROCESS_OUTAGE	= 8,	/* an outage of its home made a call fail */
	CTM_NL_EV_PROCESS_ROUND		= 9,	/* a round of pre-copy begins */
	CTM_NL_EV_PROCESS_RESTARTED	= 10,	/* the text says how much work is repeated */
	CTM_NL_EV_PROCESS_UNPROTECTED	= 11,	/* a checkpoint or a restart has failed */
	CTM_NL_EV_PROCESS_PROTECT	= 12,	/* other news about its protection */
	CTM_NL_EV_PEER_ALIVE		= 16,
	CTM_NL_EV_PEER_SUSPECT		= 17,
	CTM_NL_EV_PEER_DEAD		= 18,
	CTM_NL_EV_PEER_LEFT		= 19,
};

#endif /* _UAPI_LINUX_CONTINUUM_NETLINK_H */
