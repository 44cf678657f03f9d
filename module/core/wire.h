/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Wire format of the handshake, of datagrams and of RPCs. All numbers are little-endian.
 *
 * Every handshake frame and every datagram begins with struct ctm_wire_head. Until the receiver
 * has verified the frame's authentication tag, it only compares the magic, version, type and
 * length with constants.
 *
 * The handshake runs on each new TCP connection. A connects and B answers:
 *
 *                    contents                                  the tag depends on
 *   A -> B  HELLO    A's identity and nonce, the wanted node   key
 *   B -> A  ANSWER   B's identity and nonce, A's boot id       key, HELLO
 *   A -> B  PROOF                                              key, HELLO, ANSWER
 *   B -> A  WELCOME                                            key, HELLO, ANSWER
 *
 * A HELLO can be a replay, so B records nothing about A before the PROOF, which covers B's fresh
 * nonce. ANSWER and WELCOME can carry a refusal (enum ctm_wire_status). A node without the cluster
 * key cannot authenticate its refusal, so such a refusal fails the connection and has no other
 * effect.
 *
 * The frames of the handshake have the same layout in all versions. HELLO and ANSWER give the
 * range of versions that their sender speaks, and both sides choose the latest that they share. A
 * release speaks at least its own version and that of the release before it.
 *
 * All later keys are derived from the cluster key and the hash of HELLO and ANSWER; see
 * net/auth.c.
 */
#ifndef CTM_CORE_WIRE_H
#define CTM_CORE_WIRE_H

#include "abi.h"

#define CTM_WIRE_MAGIC		0x314d5443u	/* "CTM1" */
#ifndef CTM_WIRE_VERSION	/* a test overrides it */
#define CTM_WIRE_VERSION	4
#endif
#define CTM_WIRE_OLDEST		4

#define CTM_WIRE_TAG		32u
#define CTM_WIRE_DGRAM_TAG	16u
#define CTM_WIRE_NONCE		32u
#define CTM_WIRE_NAME		64u
#define CTM_WIRE_MACHINE	16u
#define CTM_WIRE_DGRAM_MAX	1200u

enum ctm_wire_type {
	CTM_WIRE_HELLO		= 1,
	CTM_WIRE_ANSWER		= 2,
	CTM_WIRE_PROOF		= 3,
	CTM_WIRE_WELCOME	= 4,
	CTM_WIRE_DGRAM		= 5,
};

/**
 * enum ctm_wire_status - why a node refuses a handshake
 * @CTM_WIRE_OK: not refused
 * @CTM_WIRE_BAD_KEY: the tag matches none of the node's keys
 * @CTM_WIRE_VERSION_MISMATCH: the nodes have no protocol version in common
 * @CTM_WIRE_CLUSTER: the key matches, but the cluster name differs
 * @CTM_WIRE_SELF: the node has connected to itself
 * @CTM_WIRE_SAME_ID: the refusing node, or another machine, already has the peer's node id
 * @CTM_WIRE_SAME_NAME: the refusing node, or another node, already has the peer's name
 * @CTM_WIRE_NOT_ME: the peer asked for a different node
 * @CTM_WIRE_ENCRYPT: only one of the two nodes has encryption on
 * @CTM_WIRE_BUSY: the node has too many connections
 * @CTM_WIRE_NO_TLS: kernel TLS is not available on the node
 * @CTM_WIRE_CHANNEL: the node has no handler for the channel
 * @CTM_WIRE_LEFT: the node has left the cluster
 */
enum ctm_wire_status {
	CTM_WIRE_OK		= 0,
	CTM_WIRE_BAD_KEY	= 1,
	CTM_WIRE_VERSION_MISMATCH = 2,
	CTM_WIRE_CLUSTER	= 3,
	CTM_WIRE_SELF		= 4,
	CTM_WIRE_SAME_ID	= 5,
	CTM_WIRE_SAME_NAME	= 6,
	CTM_WIRE_NOT_ME		= 7,
	CTM_WIRE_ENCRYPT	= 8,
	CTM_WIRE_BUSY		= 9,
	CTM_WIRE_NO_TLS		= 10,
	CTM_WIRE_CHANNEL	= 11,
	CTM_WIRE_LEFT		= 12,
};

/**
 * struct ctm_wire_head - start of every handshake frame and datagram
 * @magic: CTM_WIRE_MAGIC
 * @version: in the handshake, the latest version of the sender; in a datagram, the chosen one
 * @type: enum ctm_wire_type
 * @len: size of the whole frame, including this header
 * @status: enum ctm_wire_status in ANSWER and WELCOME, otherwise 0
 */
struct ctm_wire_head {
	__le32 magic;
	__le16 version;
	__le16 type;
	__le32 len;
	__le32 status;
};
static_assert(sizeof(struct ctm_wire_head) == 16, "wire format");

/**
 * struct ctm_wire_report - node status, sent in handshakes and heartbeats
 * @name: node name, padded with NULs
 * @flags: CTM_WIRE_REPORT_*
 * @processes: number of Continuum processes on the node
 * @free_mib: available memory, in MiB
 * @load: the load figure L, in thousandths
 * @pressure: @cpu + 2 * @mem
 * @cpu: CPU usage, in thousandths of a percent
 * @mem: memory usage, in thousandths of a percent
 * @runnable: runnable tasks per CPU, in thousandths
 * @abi: the node's CPU and kernel ABI
 */
struct ctm_wire_report {
	char name[CTM_WIRE_NAME];
	__le32 flags;
	__le32 processes;
	__le32 free_mib;
	__le32 load;
	__le32 pressure;
	__le32 cpu;
	__le32 mem;
	__le32 runnable;
	struct ctm_abi abi;
};
static_assert(sizeof(struct ctm_wire_report) == 168, "wire format");
#define CTM_WIRE_REPORT_ACCEPTING	(1u << 0)
#define CTM_WIRE_REPORT_LEAVING	(1u << 1)
#define CTM_WIRE_REPORT_MODE	(3u << 2)	/* enum ctm_po_mode */
#define CTM_WIRE_REPORT_MODE_SHIFT 2
#define CTM_WIRE_REPORT_CPUS	(0xfffu << 4)	/* number of CPUs; 0 if unknown */
#define CTM_WIRE_REPORT_CPUS_SHIFT 4

/**
 * struct ctm_wire_hello - HELLO and ANSWER frame
 * @head: common header
 * @from: the sender's node id
 * @to: the receiver's node id; 0 in a HELLO if unknown
 * @from_boot: the sender's boot id
 * @to_boot: the receiver's boot id; 0 in a HELLO if unknown
 * @nonce: the sender's nonce
 * @machine: the sender's machine id
 * @cluster: cluster name, padded with NULs
 * @channel: enum ctm_channel
 * @flags: CTM_WIRE_HELLO_*
 * @port: port on which the sender listens
 * @oldest: the oldest protocol version that the sender speaks
 * @report: the sender's node status
 * @tag: authentication tag
 */
struct ctm_wire_hello {
	struct ctm_wire_head head;
	__le32 from;
	__le32 to;
	__le64 from_boot;
	__le64 to_boot;
	__u8 nonce[CTM_WIRE_NONCE];
	__u8 machine[CTM_WIRE_MACHINE];
	char cluster[CTM_WIRE_NAME];
	__le16 channel;
	__le16 flags;
	__le16 port;
	__le16 oldest;
	struct ctm_wire_report report;
	__u8 tag[CTM_WIRE_TAG];
};
static_assert(sizeof(struct ctm_wire_hello) == 360, "wire format");
#define CTM_WIRE_HELLO_ENCRYPT	(1u << 0)	/* switch to kernel TLS after the handshake */
#define CTM_WIRE_HELLO_SESSION	(1u << 1)	/* derive new datagram keys */

/**
 * struct ctm_wire_proof - PROOF and WELCOME frame
 * @head: common header
 * @tag: authentication tag
 */
struct ctm_wire_proof {
	struct ctm_wire_head head;
	__u8 tag[CTM_WIRE_TAG];
};
static_assert(sizeof(struct ctm_wire_proof) == 48, "wire format");

/**
 * struct ctm_wire_dgram - header of a datagram; the payload follows
 * @head: common header; its length includes the payload
 * @from: the sender's node id
 * @kind: enum ctm_dgram_type
 * @pad: zero
 * @boot: the sender's boot id
 * @session: identifies the handshake from which the keys were derived
 * @counter: counts the datagrams sent with these keys, from 1
 * @tag: authenticates the preceding fields and the payload
 */
struct ctm_wire_dgram {
	struct ctm_wire_head head;
	__le32 from;
	__le16 kind;
	__le16 pad;
	__le64 boot;
	__le64 session;
	__le64 counter;
	__u8 tag[CTM_WIRE_DGRAM_TAG];
};
static_assert(sizeof(struct ctm_wire_dgram) == 64, "wire format");
#define CTM_WIRE_DGRAM_BYTES	(sizeof(struct ctm_wire_dgram) + CTM_WIRE_DGRAM_MAX)

/**
 * struct ctm_wire_request - header of an RPC request
 * @len: number of payload bytes that follow
 * @type: RPC number, CTM_RPC_*
 * @pad: zero
 * @id: request id, repeated in the reply
 */
struct ctm_wire_request {
	__le32 len;
	__le16 type;
	__le16 pad;
	__le64 id;
};
static_assert(sizeof(struct ctm_wire_request) == 16, "wire format");

/**
 * struct ctm_wire_reply - header of an RPC reply
 * @len: number of payload bytes that follow
 * @status: 0, or a positive errno up to 4095
 * @id: id of the request
 */
struct ctm_wire_reply {
	__le32 len;
	__le32 status;
	__le64 id;
};
static_assert(sizeof(struct ctm_wire_reply) == 16, "wire format");

/**
 * struct ctm_wire_peers_req - CTM_RPC_PEERS request: fetch the peer table, or leave the cluster
 * @op: CTM_WIRE_PEERS_GET or CTM_WIRE_PEERS_LEAVE
 * @start: list the peers after this node id; 0 to start with the first
 */
struct ctm_wire_peers_req {
	__le32 op;
	__le32 start;
};
static_assert(sizeof(struct ctm_wire_peers_req) == 8, "wire format");
#define CTM_WIRE_PEERS_GET	1u
#define CTM_WIRE_PEERS_LEAVE	2u

/**
 * struct ctm_wire_peer - one entry of the peer table
 * @addr: IPv6 address, or IPv4-mapped IPv6 address
 * @id: node id
 * @port: port on which the peer listens
 * @pad: zero
 */
struct ctm_wire_peer {
	__u8 addr[16];
	__le32 id;
	__le16 port;
	__le16 pad;
};
static_assert(sizeof(struct ctm_wire_peer) == 24, "wire format");

/**
 * struct ctm_wire_peers - reply to CTM_WIRE_PEERS_GET
 * @count: number of entries in @peer
 * @next: start value for the next request; 0 if the table is complete
 * @peer: the entries
 */
struct ctm_wire_peers {
	__le32 count;
	__le32 next;
	struct ctm_wire_peer peer[];
};
#define CTM_WIRE_PEERS_MAX	2048u		/* entries in one reply: 48 KiB */

/**
 * enum ctm_wire_verdict - result of checking a frame header
 * @CTM_WIRE_FINE: the header is acceptable
 * @CTM_WIRE_GARBAGE: wrong magic, version or type
 * @CTM_WIRE_SHORT: the length is below the minimum
 * @CTM_WIRE_LONG: the length is above the maximum
 */
enum ctm_wire_verdict {
	CTM_WIRE_FINE,
	CTM_WIRE_GARBAGE,
	CTM_WIRE_SHORT,
	CTM_WIRE_LONG,
};

/**
 * ctm_wire_look() - check a frame header; the only check made before the tag is verified
 * @h: the header
 * @type: expected frame type
 * @min: minimum frame size
 * @max: maximum frame size
 *
 * Return: CTM_WIRE_FINE, or what is wrong.
 */
static inline enum ctm_wire_verdict ctm_wire_look(const struct ctm_wire_head *h,
						  enum ctm_wire_type type,
						  u32 min, u32 max)
{
	u32 len = le32_to_cpu(h->len), version = le16_to_cpu(h->version);

	if (h->magic != cpu_to_le32(CTM_WIRE_MAGIC) || h->type != cpu_to_le16(type))
		return CTM_WIRE_GARBAGE;
	if (type == CTM_WIRE_DGRAM && (version < CTM_WIRE_OLDEST || version > CTM_WIRE_VERSION))
		return CTM_WIRE_GARBAGE;
	if (len < min)
		return CTM_WIRE_SHORT;
	if (len > max)
		return CTM_WIRE_LONG;
	return CTM_WIRE_FINE;
}

/**
 * ctm_wire_choose() - choose the protocol version for a peer
 * @oldest: the oldest version that the peer speaks
 * @latest: the latest one
 *
 * Return: the latest version that both nodes speak, or 0 if there is none.
 */
static inline u16 ctm_wire_choose(u16 oldest, u16 latest)
{
	u16 version = latest < CTM_WIRE_VERSION ? latest : CTM_WIRE_VERSION;

	return version >= oldest && version >= CTM_WIRE_OLDEST ? version : 0;
}

static inline void ctm_wire_head(struct ctm_wire_head *h, enum ctm_wire_type type,
				 u32 len, u32 status)
{
	h->magic = cpu_to_le32(CTM_WIRE_MAGIC);
	h->version = cpu_to_le16(CTM_WIRE_VERSION);
	h->type = cpu_to_le16(type);
	h->len = cpu_to_le32(len);
	h->status = cpu_to_le32(status);
}

/**
 * ctm_wire_name_ok() - validate a node or cluster name from the wire
 * @name: the name field
 * @room: size of the field
 *
 * Return: true if the field holds 1 to @room - 1 letters, digits, '-', '_' or '.', followed only
 * by NULs.
 */
static inline bool ctm_wire_name_ok(const char *name, size_t room)
{
	size_t i, n = 0;

	while (n < room && name[n])
		n++;
	if (!n || n == room)
		return false;
	for (i = 0; i < n; i++) {
		char c = name[i];

		if (!((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
		      (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.'))
			return false;
	}
	for (; n < room; n++)
		if (name[n])
			return false;
	return true;
}

#endif /* CTM_CORE_WIRE_H */
