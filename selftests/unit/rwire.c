// SPDX-License-Identifier: GPL-2.0
/* Test the validation of remote file frames and terminal frames. */
#include "../../module/core/rwire.h"
#include "../lib/ktap.h"

static int head(u16 kind, u32 len)
{
	struct ctm_rw_head h = { .kind = cpu_to_le16(kind), .len = cpu_to_le32(len) };

	return ctm_rw_head_check(&h);
}

static void heads(void)
{
	struct ctm_rw_head h = { .kind = cpu_to_le16(CTM_RW_CANCEL), .pad = cpu_to_le16(1) };
	unsigned int kind;

	CHECK(ctm_rw_head_check(&h) == -EBADMSG);
	for (kind = 0; kind < 0x10000; kind++)
		CHECK(head(kind, 0xffffffff) == -EBADMSG);
	CHECK(head(CTM_RW_HELLO, sizeof(struct ctm_rw_hello)) == CTM_RW_HELLO);
	CHECK(head(CTM_RW_HELLO, sizeof(struct ctm_rw_hello) - 1) == -EBADMSG);
	CHECK(head(CTM_RW_HELLO, sizeof(struct ctm_rw_hello) + 1) == -EBADMSG);
	CHECK(head(CTM_RW_CANCEL, 0) == CTM_RW_CANCEL);
	CHECK(head(CTM_RW_CANCEL, 1) == -EBADMSG);
	CHECK(head(CTM_RW_OP, CTM_RW_FRAME_MAX) == CTM_RW_OP);
	CHECK(head(CTM_RW_OP, CTM_RW_FRAME_MAX + 1) == -EBADMSG);
	CHECK(head(CTM_RW_ACK, 8 * CTM_RW_ACKS_MAX) == CTM_RW_ACK);
	CHECK(head(CTM_RW_ACK, 8 * CTM_RW_ACKS_MAX + 8) == -EBADMSG);
	CHECK(head(CTM_RW_TDATA, 0) == -EBADMSG);
}

static int op(u32 code, u32 len, u32 room, u32 frame_data)
{
	struct ctm_rw_op o = {
		.op = cpu_to_le32(code), .len = cpu_to_le32(len), .room = cpu_to_le32(room),
	};

	return ctm_rw_op_check(&o, sizeof(o) + frame_data);
}

static int patch(u64 bytes, u32 len)
{
	struct ctm_rw_op o = {
		.op = cpu_to_le32(CTM_RW_PATCH), .a = cpu_to_le64(bytes), .len = cpu_to_le32(len),
	};

	return ctm_rw_op_check(&o, sizeof(o) + len);
}

static void ops(void)
{
	u32 code;

	CHECK(!op(CTM_RW_READ, 0, CTM_RW_DATA_MAX, 0));
	CHECK(op(CTM_RW_READ, 0, CTM_RW_DATA_MAX + 1, 0));
	CHECK(op(CTM_RW_READ, 1, 1, 1));
	CHECK(!op(CTM_RW_WRITE, 5, 0, 5));
	CHECK(op(CTM_RW_WRITE, 5, 0, 4));
	CHECK(op(CTM_RW_WRITE, 0xffffffff, 0, 5));
	CHECK(!op(CTM_RW_GETATTR, 0, sizeof(struct ctm_rw_attr), 0));
	CHECK(op(CTM_RW_GETATTR, 0, sizeof(struct ctm_rw_attr) - 1, 0));
	CHECK(!op(CTM_RW_SETATTR, sizeof(struct ctm_rw_setattr), 0, sizeof(struct ctm_rw_setattr)));
	CHECK(op(CTM_RW_SETATTR, 1, 0, 1));
	CHECK(!op(CTM_RW_IOCTL, 36, 36, 36));
	CHECK(op(CTM_RW_IOCTL, 4097, 0, 4097));
	CHECK(!op(CTM_RW_LOCK, sizeof(struct ctm_rw_lock), 0, sizeof(struct ctm_rw_lock)));
	CHECK(!op(CTM_RW_LOCK, sizeof(struct ctm_rw_lock), sizeof(struct ctm_rw_lock),
		  sizeof(struct ctm_rw_lock)));
	CHECK(op(CTM_RW_LOCK, sizeof(struct ctm_rw_lock) - 1, 0, sizeof(struct ctm_rw_lock) - 1));
	CHECK(op(CTM_RW_LOCK, sizeof(struct ctm_rw_lock), 1, sizeof(struct ctm_rw_lock)));
	CHECK(op(CTM_RW_LOCK, 0, sizeof(struct ctm_rw_lock), 0));
	CHECK(op(CTM_RW_LSEEK, 0, 1, 0));
	CHECK(!op(CTM_RW_SOCK_INFO, 0, sizeof(struct ctm_rw_sock), 0));
	CHECK(op(CTM_RW_SOCK_ACCEPT, 0, sizeof(struct ctm_rw_sock) - 1, 0));
	CHECK(!op(CTM_RW_SOCK_CONNECT, 16, 0, 16));
	CHECK(op(CTM_RW_SOCK_CONNECT, 1, 0, 1));
	CHECK(op(CTM_RW_SOCK_BIND, CTM_RW_NAME_MAX + 1, 0, CTM_RW_NAME_MAX + 1));
	CHECK(!op(CTM_RW_SOCK_SET, CTM_RW_SOCKOPT_MAX, 0, CTM_RW_SOCKOPT_MAX));
	CHECK(op(CTM_RW_SOCK_SET, CTM_RW_SOCKOPT_MAX + 1, 0, CTM_RW_SOCKOPT_MAX + 1));
	CHECK(op(CTM_RW_SOCK_GET, 4, 8, 4));
	CHECK(op(CTM_RW_SOCK_ERROR, 0, 4, 0));
	CHECK(!patch(4096, 4096 + 512));
	CHECK(!patch(1, 16));
	CHECK(patch(4096, 4096));
	CHECK(patch(1ull << 32 | 1, 16));
	CHECK(op(0, 0, 0, 0));
	for (code = CTM_RW_OP_END; code < 1000; code++)
		CHECK(op(code, 0, 0, 0));
}

static int with_parts(u32 code, u64 b, u32 len, u32 room)
{
	struct ctm_rw_op o = {
		.op = cpu_to_le32(code), .len = cpu_to_le32(len), .room = cpu_to_le32(room),
		.b = cpu_to_le64(b),
	};

	return ctm_rw_op_check(&o, sizeof(o) + len);
}

/* Each part must be within its own limit, and all parts must fit in the frame or buffer. */
static void socket_parts(void)
{
	const u32 head = sizeof(struct ctm_rw_recv);
	u32 name, control;

	for (name = 0; name <= CTM_RW_NAME_MAX + 9; name++)
		for (control = 0; control < 64; control++) {
			u64 b = CTM_RW_PARTS(name, control);
			u32 both = ctm_rw_part(name) + ctm_rw_part(control);
			bool fits = name <= CTM_RW_NAME_MAX;

			CHECK(!with_parts(CTM_RW_SOCK_SEND, b, both, 0) == fits);
			CHECK(!with_parts(CTM_RW_SOCK_RECV, b, 0, head + both) == fits);
			CHECK(!both || with_parts(CTM_RW_SOCK_SEND, b, both - 1, 0));
			CHECK(with_parts(CTM_RW_SOCK_RECV, b, 0, head + both - 1));
		}
	CHECK(with_parts(CTM_RW_SOCK_SEND, CTM_RW_PARTS(0, CTM_RW_CONTROL_MAX + 1), 100000, 0));
	CHECK(with_parts(CTM_RW_SOCK_SEND, CTM_RW_PARTS(0xffffffff, 0xffffffff), 100, 0));
	CHECK(with_parts(CTM_RW_SOCK_RECV, CTM_RW_PARTS(0xfffffff9, 8), 0, 100));
	CHECK(with_parts(CTM_RW_SOCK_SEND, 0, 8, 8));
}

static int lock(u32 kind, u32 cmd, u32 type, u32 flags, u32 owner)
{
	struct ctm_rw_lock l = {
		.kind = cpu_to_le16(kind), .cmd = cpu_to_le16(cmd), .type = cpu_to_le16(type),
		.flags = cpu_to_le16(flags), .owner = cpu_to_le32(owner),
	};

	return ctm_rw_lock_check(&l);
}

static void locks(void)
{
	CHECK(!lock(CTM_RW_LOCK_POSIX, CTM_RW_LOCK_GET, 1, CTM_RW_LOCK_HERE, 7));
	CHECK(!lock(CTM_RW_LOCK_POSIX, CTM_RW_LOCK_SET, 1, CTM_RW_LOCK_END, 7));
	CHECK(lock(CTM_RW_LOCK_POSIX, CTM_RW_LOCK_SET, 1, CTM_RW_LOCK_HERE | CTM_RW_LOCK_END, 7));
	CHECK(!lock(CTM_RW_LOCK_POSIX, CTM_RW_LOCK_WAIT, 0, 0, (1u << CTM_RW_OWNER_BITS) - 1));
	CHECK(lock(CTM_RW_LOCK_POSIX, CTM_RW_LOCK_SET, 0, 0, 1u << CTM_RW_OWNER_BITS));
	CHECK(lock(CTM_RW_LOCK_POSIX, CTM_RW_LOCK_SET, 0, 0, 0));
	CHECK(!lock(CTM_RW_LOCK_OFD, CTM_RW_LOCK_SET, 2, 0, 0));
	CHECK(lock(CTM_RW_LOCK_OFD, CTM_RW_LOCK_SET, 2, 0, 7));
	CHECK(!lock(CTM_RW_LOCK_FLOCK, CTM_RW_LOCK_WAIT, 1, 0, 0));
	CHECK(lock(CTM_RW_LOCK_FLOCK, CTM_RW_LOCK_GET, 1, 0, 0));
	CHECK(lock(CTM_RW_LOCK_FLOCK, CTM_RW_LOCK_SET, 1, CTM_RW_LOCK_HERE, 0));
	CHECK(lock(CTM_RW_LOCK_OFD, CTM_RW_LOCK_SET, 3, 0, 0));
	CHECK(lock(CTM_RW_LOCK_OFD, CTM_RW_LOCK_SET, 1, 4, 0));
	CHECK(lock(CTM_RW_LOCK_OFD, 0, 1, 0, 0));
	CHECK(lock(CTM_RW_LOCK_OFD, 4, 1, 0, 0));
	CHECK(lock(0, CTM_RW_LOCK_SET, 1, 0, 0));
	CHECK(lock(4, CTM_RW_LOCK_SET, 1, 0, 0));
}

static int result(s64 ret, u32 sig, u32 len, u32 frame_data, u32 room)
{
	struct ctm_rw_result r = {
		.ret = cpu_to_le64(ret), .sig = cpu_to_le32(sig), .len = cpu_to_le32(len),
	};

	return ctm_rw_result_check(&r, sizeof(r) + frame_data, room);
}

static void results(void)
{
	CHECK(!result(10, 0, 10, 10, 10));
	CHECK(result(11, 0, 11, 11, 10));	/* more than was asked for */
	CHECK(result(10, 0, 10, 9, 10));
	CHECK(!result(-EPIPE, 13, 0, 0, 0));
	CHECK(result(0, 65, 0, 0, 0));
	CHECK(!result(-4095, 0, 0, 0, 0));
	CHECK(result(-4096, 0, 0, 0, 0));
}

/* Every truncated frame must be rejected, whatever length it claims. */
static void truncated(void)
{
	struct ctm_rw_op o = { .op = cpu_to_le32(CTM_RW_POLL) };
	struct ctm_rw_result r = { .len = 0 };
	u32 len;

	for (len = 0; len < sizeof(o); len++)
		CHECK(ctm_rw_op_check(&o, len));
	for (len = 0; len < sizeof(r); len++)
		CHECK(ctm_rw_result_check(&r, len, 0));
}

static const struct ktap_test tests[] = {
	{ "rwire: heads", heads },
	{ "rwire: operations", ops },
	{ "rwire: parts of a message", socket_parts },
	{ "rwire: locks", locks },
	{ "rwire: results", results },
	{ "rwire: truncated frames", truncated },
};

KTAP_MAIN(tests)
