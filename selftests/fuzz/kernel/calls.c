// SPDX-License-Identifier: GPL-2.0
/*
 * The requests that both the executor and the jobs make. Each function makes one valid request of
 * its kind, which call() or mutate() then damages if the thread is mutating.
 */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/continuum_netlink.h>
#include <linux/genetlink.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "common/call_proto.h"
#include "common/view_proto.h"
#include "fuzzer.h"

#define ADDRESS(p)	((uintptr_t)(p))

/* Ask continuumd at the home or the host for logs or checkpoints, and read some of the answers. */
static void call_daemon(int fd, uint64_t gpid)
{
	struct ctm_call stream = { .node = CTM_GPID_NODE(gpid), .fd = -1 };
	struct ctm_info info = { .gpid = gpid };
	char answer[512];

	if (one_in(2) && !CALL(fd, CTM_IOC_INFO, &info))
		stream.node = info.host;
	if (CALL(fd, CTM_IOC_CALL, &stream) || mutating)
		return;
	do {
		struct call_request request = { CALL_VERSION, 1 + below(2), gpid, below(64) };

		if (one_in(2))
			mutate(&request, sizeof(request));
		if (write(stream.fd, &request, one_in(8) ? 1 : sizeof(request)) > 1 && one_in(2))
			(void)!read(stream.fd, answer, sizeof(answer));
	} while (one_in(3));
	close(stream.fd);
}

static void call_appends(int fd, uint64_t gpid)
{
	struct ctm_appends appends = {
		.op = 1 + below(CTM_APPENDS_REPLACE), .gpid = gpid,
		.node = one_in(2) ? CTM_GPID_NODE(gpid) : 0,
		.mark = below(3), .offset = one_in(4) ? below(256) : 0, .uid = getuid(),
		.buf = ADDRESS(pick_buffer(CTM_APPENDS_PIECE)),
	};

	CALL(fd, CTM_IOC_APPENDS, &appends);
}

void call_query(int fd, uint64_t gpid)
{
	struct ctm_info info = { .gpid = gpid };
	struct ctm_wait wait = { .gpid = gpid, .flags = one_in(8) ? 0 : 1 + below(3) };
	struct ctm_tree tree = { .gpid = gpid, .room = below(8) };
	struct ctm_explain explain = { .gpid = gpid, .buf_len = one_in(2) ? 4096 : below(64) };

	switch (below(6)) {
	case 0:
		CALL(fd, CTM_IOC_INFO, &info);
		break;
	case 4:
		call_appends(fd, gpid);
		break;
	case 3:
		call_daemon(fd, gpid);
		break;
	case 1:
		CALL(fd, CTM_IOC_WAIT, &wait);
		break;
	case 2:
		tree.list = ADDRESS(pick_buffer(tree.room * sizeof(struct ctm_tree_process)));
		CALL(fd, CTM_IOC_TREE, &tree);
		break;
	default:
		explain.buf = ADDRESS(pick_buffer(explain.buf_len));
		explain.flags = one_in(4) ? CTM_EXPLAIN_REBOOT : 0;
		pick_node(explain.node);
		CALL(fd, CTM_IOC_EXPLAIN, &explain);
	}
}

void call_control(int fd, uint64_t gpid)
{
	static const int signals[] = {
		0, SIGUSR1, JOB_SIGNAL, SIGCONT, SIGCONT, SIGSTOP, SIGTSTP,
	};
	static const unsigned int targets[] = {
		CTM_IOC_SUSPEND, CTM_IOC_RESUME, CTM_IOC_RESUME, CTM_IOC_RECOVER, CTM_IOC_DESTROY,
	};
	struct ctm_signal signal = { .gpid = gpid, .flags = below(2), .timeout_ms = below(2000) };
	struct ctm_set set = { .gpid = gpid, .property = 1 + below(CTM_SET_LOSS) };
	struct ctm_target target = { .gpid = gpid };
	struct ctm_result result = { .len = below(CTM_RESULT_MAX + 1) };
	struct ctm_worked worked = { 0 };
	bool harms = reckless || one_in(16);

	switch (below(8)) {
	case 0 ... 2:
		signal.sig = !harms ? signals[below(5)] : one_in(4) ? (int)below(65) : PICK(signals);
		CALL(fd, CTM_IOC_SIGNAL, &signal);
		break;
	case 3 ... 4:
		if (gpid && !harms)
			CALL(fd, CTM_IOC_SUSPEND, &(struct ctm_target){ .gpid = gpid });
		mutating &= harms;
		CALL(fd, harms ? PICK(targets) : CTM_IOC_RESUME, &target);
		break;
	case 5:
		set.value = harms ? below(one_in(2) ? 2 : 5000) : 60000 * below(2);
		CALL(fd, CTM_IOC_SET, &set);
		break;
	case 6:
		CALL(fd, CTM_IOC_RESULT, &result);
		break;
	default:
		CALL(fd, CTM_IOC_WORKED, &worked);
	}
}

/* Reasons that differ only in their numbers count as one. A race can list one twice. */
static void count_refusal(const char *reason)
{
	char text[sizeof(shared->refusals[0].text)] = "";

	for (size_t n = 0; *reason && n < sizeof(text) - 1; reason++)
		if (!isdigit((unsigned char)*reason))
			text[n++] = *reason;
	for (unsigned int i = 0; i < REFUSALS_MAX; i++) {
		if (!shared->refusals[i].count)
			strcpy(shared->refusals[i].text, text);
		if (!strcmp(shared->refusals[i].text, text)) {
			COUNT(refusals[i].count);
			return;
		}
	}
}

static void migrate_to(int fd, uint64_t gpid, const char node[CTM_NAME_MAX], unsigned int flags)
{
	struct ctm_migrate migrate = { .gpid = gpid, .flags = flags };

	migrate.max_downtime_ms = !one_in(3);	/* 1 ms asks for pre-copy */
	migrate.bandwidth = one_in(8) ? 2 << 20 : 0;
	memcpy(migrate.node, node, CTM_NAME_MAX);
	if (!CALL(fd, CTM_IOC_MIGRATE, &migrate)) {
		if (migrate.bytes)
			COUNT(migrated);
	} else if (gpid && !mutating) {
		count_refusal(migrate.reason[0] ? migrate.reason : strerror(errno));
		if (errno == EILSEQ)
			snprintf(shared->violation, sizeof(shared->violation), "a wrong page");
	}
}

void call_migrate(int fd, uint64_t gpid)
{
	char node[CTM_NAME_MAX] = "";

	pick_node(node);
	migrate_to(fd, gpid, node, 1u << below(16) & CTM_MIGRATE_FLAGS);
}

/* A valid request to go to the other node. A job that is away mostly stays there. */
void call_leave(int fd, uint64_t gpid)
{
	struct ctm_info info = { .gpid = gpid };
	char node[CTM_NAME_MAX] = "n1";

	mutating = false;
	if (CALL(fd, CTM_IOC_INFO, &info) || (info.host != CTM_GPID_NODE(info.gpid) && !one_in(4)))
		return;
	node[1] += !strcmp(info.host_name, "n1");
	migrate_to(fd, gpid, node,
		   CTM_MIGRATE_RESUME | (random64() & (CTM_MIGRATE_VERIFY | CTM_MIGRATE_THROTTLE)));
}

/* What the launcher of "run --to" does. */
void call_place(int fd)
{
	struct ctm_place place = { .flags = one_in(3) ? CTM_PLACE_QUEUE : 0 };
	struct ctm_migrate migrate = { 0 };

	pick_node(place.node);
	if (CALL(fd, CTM_IOC_PLACE, &place) || one_in(4))
		return;
	place.refused[below(CTM_PLACE_REFUSED)] = place.id;
	if (one_in(4))
		CALL(fd, CTM_IOC_PLACE, &place);
	memcpy(migrate.node, place.node, sizeof(migrate.node));
	CALL(fd, CTM_IOC_MIGRATE, &migrate);
}

/* There are only a few different contents, so that users, families and nodes meet on a block. */
void call_blocks(int fd)
{
	static const unsigned int sizes[] = { 0, 1, 100, 4096, 70000 };
	static const unsigned int requests[] = {
		CTM_IOC_PUT, CTM_IOC_PUT, CTM_IOC_GET, CTM_IOC_PIN, CTM_IOC_DROP, CTM_IOC_LOCATE,
	};
	static uint8_t names[ARRAY_SIZE(sizes)][CTM_BLOCK_NAME];
	struct ctm_block list[SLOTS] = { 0 };
	struct ctm_blocks blocks = { .list = ADDRESS(list), .count = 1 + below(SLOTS) };
	unsigned int nr = PICK(requests), kind[SLOTS];

	if (!names[0][0] && one_in(2))
		nr = CTM_IOC_PUT;
	for (unsigned int i = 0; i < SLOTS; i++) {
		kind[i] = below(ARRAY_SIZE(sizes));
		memcpy(list[i].name, names[kind[i]], CTM_BLOCK_NAME);
		list[i].len = sizes[kind[i]];
		list[i].buf = ADDRESS(pick_buffer(list[i].len));
	}
	if (nr == CTM_IOC_LOCATE) {
		struct ctm_locate locate = {
			.holders = ADDRESS(pick_buffer(256)), .room = below(4),
		};

		memcpy(locate.name, list[0].name, CTM_BLOCK_NAME);
		CALL(fd, nr, &locate);
		return;
	}
	if (nr == CTM_IOC_PUT)
		blocks.flags = one_in(4) ? 0 : CTM_BLOCKS_PIN;
	if (nr == CTM_IOC_DROP)
		blocks.flags = one_in(4) ? CTM_BLOCKS_FAMILY : 0;
	if (nr == CTM_IOC_PUT || nr == CTM_IOC_PIN)
		blocks.copies = below(4);
	if (mutating && one_in(2))
		mutate(list, sizeof(list));
	if (CALL(fd, nr, &blocks) || nr != CTM_IOC_PUT || mutating)
		return;
	for (unsigned int i = 0; i < blocks.count; i++)
		memcpy(names[kind[i]], list[i].name, CTM_BLOCK_NAME);
}

static bool is_privileged(unsigned int nr)
{
	static const unsigned int privileged[] = {
		CTM_IOC_ADOPT, CTM_IOC_LAND, CTM_IOC_RECORD, CTM_IOC_LAND_FILE, CTM_IOC_LAND_FAIL,
		CTM_IOC_DISMISS, CTM_IOC_LAND_USAGE, CTM_IOC_HOMEFS, CTM_IOC_LAND_NAME,
		CTM_IOC_LAND_CGROUP, CTM_IOC_LAND_SOCKET, CTM_IOC_PIDS, CTM_IOC_POINTERS,
		CTM_IOC_HOME, CTM_IOC_LAND_EPOLL, CTM_IOC_LAND_TIMER, CTM_IOC_TAKE_LOCK,
		CTM_IOC_LAND_EVENTS,
	};

	for (unsigned int i = 0; i < ARRAY_SIZE(privileged); i++)
		if (nr == privileged[i])
			return true;
	return false;
}

static void must_fail(int fd, unsigned int nr, void *arg, size_t size)
{
	if (call(fd, nr, arg, size) >= 0)
		snprintf(shared->violation, sizeof(shared->violation), "ioctl %#x", nr);
}

/* Well-formed requests that only root or a restorer may make. */
void call_forbidden(int fd)
{
	struct ctm_land_socket end = { .peer_pid = getpid(), .name_len = 1, .name = "x" };
	struct ctm_homefs homefs = { .op = 1 + below(CTM_HOMEFS_ASSIGN), .fd = fd, .pid = getpid() };
	struct ctm_origin ticket = { 0 };
	struct ctm_call accept = { .flags = CTM_CALL_ACCEPT };
	struct ctm_arbiter arbiter = { .op = 1 + below(CTM_ARBITER_FENCES), .timeout_ms = 1 };
	struct ctm_pids pids = { 0 };
	struct sockaddr_un view = { AF_UNIX, VIEW_SOCKET };
	int pair[2], own = open_device();

	mutating = false;
	if (!socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair)) {
		end.fd = pair[0];
		must_fail(fd, CTM_IOC_LAND_SOCKET, &end, sizeof(end));
		close(pair[0]);
		close(pair[1]);
	}
	must_fail(fd, CTM_IOC_HOMEFS, &homefs, sizeof(homefs));
	must_fail(fd, CTM_IOC_CALL, &accept, sizeof(accept));
	must_fail(fd, CTM_IOC_ARBITER, &arbiter, sizeof(arbiter));
	arbiter.op = CTM_ARBITER_GET;
	CALL(fd, CTM_IOC_ARBITER, &arbiter);
	must_fail(own, CTM_IOC_PIDS, &pids, sizeof(pids));
	CALL(own, CTM_IOC_ORIGIN, &ticket);
	ticket.flags = CTM_ORIGIN_READ;
	must_fail(fd, CTM_IOC_ORIGIN, &ticket, sizeof(ticket));
	close(own);
	own = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
	if (!connect(own, (void *)&view, sizeof(view)))
		snprintf(shared->violation, sizeof(shared->violation), "a connection to the view");
	close(own);
}

/* Any ioctl number, including the privileged ones, with any size and mostly zero fields. */
void call_any(int fd)
{
	unsigned int nr = CTM_IOC(one_in(2) ? 0x10 + below(0x20) : 0x40 + below(0x30));
	uint32_t arg[128] = { 0 };

	mutate(arg + 2, sizeof(arg) - 8);
	if (call(fd, nr, arg, one_in(4) ? 8 + 4 * below(32) : sizeof(arg)) < 0)
		return;
	if (is_privileged(nr))
		snprintf(shared->violation, sizeof(shared->violation), "ioctl %#x", nr);
}

/* ---- netlink ---- */

struct message {
	struct nlmsghdr header;
	struct genlmsghdr genl;
	char attributes[1024];
};

static void add_attribute(struct message *m, unsigned int type, const void *data, size_t size)
{
	struct nlattr *attribute = (void *)((char *)m + m->header.nlmsg_len);

	attribute->nla_type = type;
	attribute->nla_len = NLA_HDRLEN + size;
	memcpy(attribute + 1, data, size);
	m->header.nlmsg_len += NLA_ALIGN(attribute->nla_len);
}

static unsigned int find_family(int fd)
{
	struct message m = {
		{ NLMSG_LENGTH(GENL_HDRLEN), GENL_ID_CTRL, NLM_F_REQUEST },
		{ CTRL_CMD_GETFAMILY, 1 },
	};

	add_attribute(&m, CTRL_ATTR_FAMILY_NAME, CTM_GENL_NAME, sizeof(CTM_GENL_NAME));
	if (send(fd, &m, m.header.nlmsg_len, 0) < 0 || recv(fd, &m, sizeof(m), 0) < 0 ||
	    m.header.nlmsg_type != GENL_ID_CTRL)
		return 0;
	for (size_t at = 0; at < 64;) {
		struct nlattr *attribute = (void *)(m.attributes + at);

		if (attribute->nla_type == CTRL_ATTR_FAMILY_ID)
			return *(uint16_t *)(attribute + 1);
		at += NLA_ALIGN(attribute->nla_len) ?: 64;
	}
	return 0;
}

static bool needs_admin(unsigned int cmd)
{
	return cmd >= CTM_CMD_NODE_UP && cmd <= CTM_CMD_PEER_LEAVE && cmd != CTM_CMD_NODE_GET;
}

void call_netlink(void)
{
	static const struct { unsigned int cmd, type, size; } valid[] = {
		{ CTM_CMD_PROCESS_GET, CTM_PROCESS_A_ENDED, 0 },
		{ CTM_CMD_BLOCKS_GET, CTM_BLOCKS_A_HERE, 0 },
		{ CTM_CMD_BLOCK_GET, CTM_BLOCK_A_NODE, 4 },
		{ CTM_CMD_BLOCK_GET, CTM_BLOCK_A_FROM, CTM_BLOCK_NAME_LEN },
		{ CTM_CMD_EVENT_GET, CTM_EVENT_A_SEQ, 8 },
		{ CTM_CMD_NODE_SET, CTM_NODE_A_ACCEPTING, 1 },
	};
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_GENERIC);
	unsigned int cmd = below(CTM_CMD_BLOCK_GET + 2), group = 1 + below(16);
	struct message m = {
		{ NLMSG_LENGTH(GENL_HDRLEN), find_family(fd), NLM_F_REQUEST | NLM_F_ACK },
		{ cmd, CTM_GENL_VERSION },
	};
	uint64_t data[8] = { below(100) };
	struct { struct nlmsghdr header; int error; char rest[8192]; } reply;

	/* An allocation has failed. The kernel would acknowledge a message of type 0 unread. */
	if (!m.header.nlmsg_type) {
		close(fd);
		return;
	}
	if (cmd >= CTM_CMD_PEER_GET)
		m.header.nlmsg_flags |= NLM_F_DUMP;
	for (unsigned int i = 0; i < ARRAY_SIZE(valid); i++)
		if (valid[i].cmd == cmd && one_in(2))
			add_attribute(&m, valid[i].type, data, valid[i].size);
	for (unsigned int n = mutating ? below(4) : 0; n; n--) {
		unsigned int type = below(CTM_NODE_A_MAX + 2);

		mutate(data, sizeof(data));
		add_attribute(&m, type, data, one_in(2) ? 1u << below(6) : below(sizeof(data)));
	}
	group = one_in(4) ? group : 0;
	setsockopt(fd, SOL_NETLINK, NETLINK_ADD_MEMBERSHIP, &group, sizeof(group));
	if (mutating && one_in(2))
		mutate(&m.genl, m.header.nlmsg_len - NLMSG_HDRLEN);
	COUNT(calls);
	send(fd, &m, m.header.nlmsg_len, 0);
	/* Often close the socket in the middle of a dump. */
	for (unsigned int n = one_in(3) ? below(2) : 64; n; n--) {
		if (recv(fd, &reply, sizeof(reply), MSG_DONTWAIT) < (int)NLMSG_LENGTH(sizeof(int)))
			break;
		if (reply.header.nlmsg_type > NLMSG_DONE || reply.error)
			continue;
		COUNT(accepted);
		if (needs_admin(m.genl.cmd))
			snprintf(shared->violation, sizeof(shared->violation),
				 "netlink command %u", m.genl.cmd);
	}
	close(fd);
}

/* ---- files: the device in any role, and a job's files, which may be remote ---- */

static void lock_file(int fd)
{
	static const int commands[] = {
		F_SETLK, F_SETLK, F_SETLKW, F_GETLK, F_OFD_SETLK, F_OFD_SETLKW, F_OFD_GETLK,
	};
	static const int kinds[] = { LOCK_SH, LOCK_EX, LOCK_UN };
	struct flock lock = { .l_type = below(3), .l_start = below(16), .l_len = below(16) };
	struct stat st;

	if (!reckless && (fd < 3 || fstat(fd, &st) || !S_ISREG(st.st_mode) || !st.st_nlink))
		return;
	if (mutating)
		mutate(&lock, sizeof(lock));
	if (one_in(3))
		flock(fd, PICK(kinds) | (one_in(4) ? 0 : LOCK_NB));
	else
		fcntl(fd, PICK(commands), &lock);
}

/* The kernel touches the mapping, so that a failed page fault is an error and not a signal. */
static void map_file(int fd)
{
	void *map = mmap(NULL, 8192, PROT_READ | PROT_WRITE, one_in(2) ? MAP_SHARED : MAP_PRIVATE,
			 fd, 0);

	if (map == MAP_FAILED)
		return;
	getcwd(map, 4096);
	pread(fd, map, 8192, 0);
	msync(map, 8192, MS_SYNC);
	if (!one_in(reckless ? 4 : 32))
		munmap(map, 8192);
}

static void poll_file(int fd)
{
	struct epoll_event event = { .events = EPOLLIN | EPOLLOUT | EPOLLPRI };
	int epoll = epoll_create1(0);

	poll(&(struct pollfd){ fd, POLLIN | POLLPRI }, 1, below(20));
	epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event);
	epoll_wait(epoll, &event, 1, 0);
	if (!one_in(16))
		close(epoll);
}

static void open_again(int fd)
{
	char path[32];

	sprintf(path, "/proc/self/%s/%d", one_in(4) ? "fdinfo" : "fd", fd);
	readlink(path, pick_buffer(100), 100);
	close(open(path, below(3) | O_NONBLOCK | O_NOCTTY));
}

void call_file(int fd)
{
	static const unsigned long ioctls[] = {
		FIONREAD, FIONBIO, TCGETS, TCSETS, TIOCGWINSZ, TIOCSWINSZ, TIOCOUTQ, FIOASYNC,
	};
	static const int flags[] = { 0, O_NONBLOCK, O_NONBLOCK, O_APPEND, O_DIRECT, O_ASYNC };
	size_t size = below(one_in(4) ? 140000 : 300);
	char *buffer = pick_buffer(size);
	struct iovec vector[] = { { buffer, size / 2 }, { buffer + size / 2, size / 2 } };
	off_t offset = below(10000);
	socklen_t length = below(128);
	struct stat st;

	if (mutating && one_in(2))
		mutate(&offset, sizeof(offset));
	COUNT(calls);
	switch (below(22)) {
	case 0:
		read(fd, buffer, size);
		break;
	case 1 ... 2:
		write(fd, buffer, size);
		break;
	case 3:
		preadv(fd, vector, 2, offset);
		break;
	case 4:
		pwritev2(fd, vector, 2, offset, mutating ? below(32) : 0);
		break;
	case 5:
		lseek(fd, offset, below(5));
		break;
	case 6 ... 8:
		lock_file(fd);
		break;
	case 9:
		if (reckless || fd >= 3)	/* a stream would bring the job home */
			map_file(fd);
		break;
	case 10:
		poll_file(fd);
		break;
	case 11:
		ioctl(fd, ioctls[below(ARRAY_SIZE(ioctls) - !reckless)], buffer);
		break;
	case 12:
		fcntl(fd, F_SETFL, flags[below(ARRAY_SIZE(flags) - !reckless)]);
		break;
	case 13:
		ftruncate(fd, offset);
		fsync(fd);
		fstat(fd, &st);
		break;
	case 14:
		sendfile(below(3), fd, NULL, size);
		break;
	case 15:
		send(fd, buffer, size, MSG_DONTWAIT);
		recv(fd, buffer, size, MSG_DONTWAIT | (one_in(2) ? MSG_PEEK : 0));
		break;
	case 16:
		getsockname(fd, (void *)buffer, &length);
		getsockopt(fd, SOL_SOCKET, below(80), buffer, &length);
		break;
	case 17:
		fallocate(fd, below(4), offset, size);
		break;
	case 18:
		splice(fd, NULL, below(JOB_FDS), NULL, size, SPLICE_F_NONBLOCK);
		copy_file_range(fd, &offset, below(JOB_FDS), &(off_t){ 0 }, size, 0);
		break;
	case 19:
		fchmod(fd, 0600 | below(0100));
		futimens(fd, NULL);
		fstatfs(fd, (void *)buffer);
		break;
	case 20:
		open_again(fd);
		break;
	default:
		setsockopt(fd, SOL_SOCKET, below(80), buffer, length);
	}
}
