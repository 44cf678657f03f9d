// SPDX-License-Identifier: GPL-2.0
/* Test the validation of remote file frames and terminal frames. */
#include "../../module/core/reopen.h"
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

static void ops(void)
{
	u32 code;

	CHECK(!op(CTM_RW_READ, 0, CTM_RW_DATA_MAX, 0));
	CHECK(op(CTM_RW_READ, 0, CTM_RW_DATA_MAX + 1, 0));
	CHECK(op(CTM_RW_READ, 1, 1, 1));
	CHECK(!op(CTM_RW_WRITE, 5, 0, 5));
	CHECK(op(CTM_RW_WRITE, 5, 0, 4));
	CHECK(!op(CTM_RW_WRITE, CTM_RW_WRITE_MAX, 0, CTM_RW_WRITE_MAX));
	CHECK(op(CTM_RW_WRITE, CTM_RW_WRITE_MAX + 1, 0, CTM_RW_WRITE_MAX + 1));
	CHECK(op(CTM_RW_SOCK_SEND, CTM_RW_DATA_MAX + 1, 0, CTM_RW_DATA_MAX + 1));
	CHECK(op(CTM_RW_WRITE, 0xffffffff, 0, 5));
	CHECK(!op(CTM_RW_GETATTR, 0, sizeof(struct ctm_rw_attr), 0));
	CHECK(op(CTM_RW_GETATTR, 0, sizeof(struct ctm_rw_attr) - 1, 0));
	CHECK(!op(CTM_RW_SETATTR, sizeof(struct ctm_rw_setattr), 0, sizeof(struct ctm_rw_setattr)));
	CHECK(op(CTM_RW_SETATTR, 1, 0, 1));
	CHECK(!op(CTM_RW_IOCTL, 36, 36, 36));
	CHECK(op(CTM_RW_IOCTL, 4097, 0, 4097));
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

static u32 choose(u32 oldest, u32 latest)
{
	return ctm_rw_choose(cpu_to_le32(oldest), cpu_to_le32(latest));
}

static void versions(void)
{
	CHECK(choose(CTM_RW_OLDEST, CTM_RW_VERSION) == CTM_RW_VERSION);
	CHECK(choose(CTM_RW_VERSION, CTM_RW_VERSION + 1) == CTM_RW_VERSION);
	CHECK(choose(CTM_RW_OLDEST - 1, CTM_RW_OLDEST) == CTM_RW_OLDEST);
	CHECK(!choose(CTM_RW_VERSION + 1, CTM_RW_VERSION + 2));
	CHECK(!choose(0, CTM_RW_OLDEST - 1));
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

static void descriptions(void)
{
	struct { struct ctm_rw_file file; char path[CTM_RW_PATH_MAX + 8]; } d = { .path = "/a" };
	const u32 fixed = sizeof(d.file);

	CHECK(ctm_rw_file_check(&d.file, fixed + 3));		/* no handle */
	d.file.handle = cpu_to_le64(1);
	CHECK(!ctm_rw_file_check(&d.file, fixed + 3));
	CHECK(ctm_rw_file_check(&d.file, fixed + 2));		/* no NUL */
	CHECK(ctm_rw_file_check(&d.file, 0) && ctm_rw_file_check(&d.file, fixed));
	CHECK(ctm_rw_file_check(&d.file, fixed + CTM_RW_PATH_MAX + 1));
	CHECK(!op(CTM_RW_REOPEN, fixed + 2, 0, fixed + 2) && op(CTM_RW_REOPEN, fixed, 0, fixed));
	CHECK(head(CTM_RW_FILE, fixed) == -EBADMSG && head(CTM_RW_FILE, fixed + 2) == CTM_RW_FILE);
}

static void identity(void)
{
	const struct ctm_rw_file was = {
		.ino = cpu_to_le64(12), .generation = cpu_to_le32(7), .uuid = { 1 },
		.btime = { .sec = cpu_to_le64(100), .nsec = cpu_to_le32(5) },
	}, bare = { .ino = was.ino };
	struct ctm_rw_file other[4] = { was, was, was, was };

	CHECK(ctm_reopen_is_same(&was, &was));
	CHECK(ctm_reopen_is_same(&was, &bare) && ctm_reopen_is_same(&bare, &was));
	other[0].ino = cpu_to_le64(13);
	other[1].generation = cpu_to_le32(8);
	other[2].uuid[15] = 1;
	other[3].btime.nsec = cpu_to_le32(6);
	for (unsigned int i = 0; i < 4; i++)
		CHECK(!ctm_reopen_is_same(&was, &other[i]));
}

#define STATE(p, s, f) \
	(&(struct ctm_rw_state){ .pos = cpu_to_le64(p), .size = cpu_to_le64(s), .flags = cpu_to_le32(f) })

static bool repeats(u32 code, const struct ctm_rw_state *was, bool exact, u64 found)
{
	struct ctm_rw_op o = { .op = cpu_to_le32(code), .pos = cpu_to_le64(CTM_RW_POS_CURRENT) };

	return ctm_reopen_may_repeat(&o, false, was, exact, found);
}

static void reopened_files(void)
{
	const u32 w = CTM_RW_WRITABLE, shared = CTM_RW_JOINT | CTM_RW_WAS_READ;

	CHECK(ctm_reopen_has_lost(STATE(50, 50, w), 49) && !ctm_reopen_has_lost(STATE(50, 50, w), 50));
	CHECK(ctm_reopen_has_lost(STATE(5, 50, w | CTM_RW_REWRITTEN), 50));
	CHECK(!ctm_reopen_has_lost(STATE(50, 50, w | CTM_RW_REWRITTEN | CTM_RW_CLEAN), 0));
	CHECK(!ctm_reopen_has_lost(STATE(50, 50, 0), 0));
	CHECK(ctm_reopen_has_lost(STATE(5, 50, 0), 49) && !ctm_reopen_has_lost(STATE(5, 50, 0), 50));
	CHECK(ctm_reopen_has_lost(STATE(5, 50, shared), 50) && !ctm_reopen_has_lost(STATE(50, 50, shared), 50));
	CHECK(!ctm_reopen_has_lost(STATE(5, 50, shared | CTM_RW_CLEAN), 50));
	CHECK(!ctm_reopen_has_lost(STATE(5, 50, CTM_RW_JOINT), 50) && ctm_reopen_has_lost_pos(STATE(5, 50, CTM_RW_JOINT)));
	CHECK(ctm_reopen_pos(STATE(50, 50, w), 60) == 60 && ctm_reopen_pos(STATE(50, 50, w), 40) == 50);
	CHECK(ctm_reopen_pos(STATE(50, 50, 0), 60) == 50 && ctm_reopen_pos(STATE(5, 50, w), 60) == 5);
	CHECK(ctm_reopen_pos(STATE(50, 50, w | CTM_RW_CLEAN), 60) == 50);
	CHECK(ctm_reopen_pos(STATE(50, 50, w | CTM_RW_CLEAN | CTM_RW_SHARED), 60) == 60);
	CHECK(repeats(CTM_RW_WRITE, STATE(50, 50, w), true, 50));
	CHECK(!repeats(CTM_RW_WRITE, STATE(50, 50, w), true, 51));
	CHECK(!repeats(CTM_RW_WRITE, STATE(50, 50, w), false, 50));
	CHECK(!repeats(CTM_RW_WRITE, STATE(5, 50, w), true, 50));
	CHECK(repeats(CTM_RW_WRITE, STATE(5, 50, w | CTM_RW_CLEAN), false, 99));
	CHECK(repeats(CTM_RW_READ, STATE(5, 50, 0), true, 50));
	CHECK(!repeats(CTM_RW_READ, STATE(5, 50, 0), false, 50));
	CHECK(!repeats(CTM_RW_FALLOCATE, STATE(50, 50, w), true, 50));
}

static void reopened_logs(void)
{
	const struct ctm_reopen_log log = { .end = 100, .held = 30, .sent = 10 };
	bool whole;

	/* Wherever the crash cuts the file, the log goes on at that byte. */
	for (u64 found = 70; found <= 110; found++)
		CHECK(ctm_reopen_log(&log, STATE(0, 100, 0), found, &whole) == (s64)found - 100 && whole);
	CHECK(ctm_reopen_log(&log, STATE(0, 100, 0), 69, &whole) == -30 && !whole);
	CHECK(ctm_reopen_log(&log, STATE(0, 100, 0), 111, &whole) == 10 && !whole);
	CHECK(ctm_reopen_log(&log, STATE(0, 100, CTM_RW_SHARED), 105, &whole) == 10 && !whole);
	CHECK(ctm_reopen_log(&log, STATE(0, 100, CTM_RW_CLEAN), 0, &whole) == 0 && whole);
}

static const struct ktap_test tests[] = {
	{ "rwire: heads", heads },
	{ "rwire: operations", ops },
	{ "rwire: parts of a message", socket_parts },
	{ "rwire: versions", versions },
	{ "rwire: results", results },
	{ "rwire: truncated frames", truncated },
	{ "rwire: descriptions of files", descriptions },
	{ "reopen: identity of a file", identity },
	{ "reopen: regular files", reopened_files },
	{ "reopen: logs", reopened_logs },
};

KTAP_MAIN(tests)
