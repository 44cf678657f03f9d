// SPDX-License-Identifier: GPL-2.0
/*
 * The first program of a job that "continuumctl run --to" starts.
 *
 *   launch GATE REPORT now|queue NODE COMMAND...
 *
 * It has the module choose a node, migrates itself there and executes COMMAND, so that no
 * instruction of COMMAND runs anywhere else. It has no privilege. It uses no C library, because
 * each of its pages has to migrate.
 *
 * GATE is a descriptor that reaches its end when the deputy exists. A failure is reported to the
 * descriptor REPORT, as the exit status in one byte and a message. If REPORT is 2, it gets only the
 * message.
 */
#include "restorer/str.h"
#include "restorer/sys.h"
#include "exec.h"
#include <asm/errno.h>
#include <linux/continuum.h>
#include <linux/prctl.h>

#define STDERR		2
#define BUSY_US		20000
#define BUSY_TRIES	3000
#define UNKNOWN_US	500000
#define SHORTAGE_TRIES	1200	/* with UNKNOWN_US between them */

enum { ARG_GATE = 1, ARG_REPORT, ARG_WHEN, ARG_NODE, ARG_COMMAND };

static int report = STDERR;

static __attribute__((noreturn, format(printf, 2, 3))) void fail(int status, const char *fmt, ...)
{
	char text[2 * CTM_REASON_MAX];
	size_t at = 1;
	va_list ap;

	text[0] = status;
	if (report == STDERR)
		at = text_format(text, sizeof(text), "continuumctl: ");
	va_start(ap, fmt);
	at += text_vformat(text + at, sizeof(text) - at - 1, fmt, ap);
	va_end(ap);
	if (report == STDERR)
		text[at++] = '\n';
	SYS(write, report, text, at);
	sys_exit(status);
}

static int number(const char *text)
{
	int value = 0;

	while (*text)
		value = value * 10 + *text++ - '0';
	return value;
}

/* A drain or an operator may have migrated this process meanwhile. */
static bool is_on(int device, const char *node)
{
	struct ctm_info self = { .size = sizeof(self) };

	return !SYS(ioctl, device, CTM_IOC_INFO, &self) &&
	       text_equal(self.host_name, text_equal(node, "home") ? self.home_name : node);
}

static long migrate(int device, const char *node, struct ctm_migrate *move)
{
	long ret = -EBUSY;

	for (int tries = 0; tries < BUSY_TRIES && (ret == -EBUSY || ret == -EINTR); tries++) {
		if (tries)		/* many jobs are leaving, or this one is */
			sys_nap(BUSY_US);
		if (is_on(device, node))
			return 0;
		*move = (struct ctm_migrate){ .size = sizeof(*move) };
		text_format(move->node, sizeof(move->node), "%s", node);
		ret = SYS(ioctl, device, CTM_IOC_MIGRATE, move);
	}
	return ret;
}

static bool mentions(const char *text, const char *words)
{
	for (size_t length = strlen(words); strlen(text) >= length; text++)
		if (!memcmp(text, words, length))
			return true;
	return false;
}

/* EXDEV stands for all refusals of a destination. */
static bool may_pass(long error, const char *reason)
{
	switch (-error) {
	case EXDEV:
		return mentions(reason, "no room") || mentions(reason, "does not accept") ||
		       mentions(reason, "stopped accepting") || mentions(reason, "no restorer");
	case EPROTO:
		return mentions(reason, "is continuumd running");
	case ENOMEM: case ETIMEDOUT: case EHOSTUNREACH: case ENETUNREACH: case ECONNREFUSED:
	case ECONNRESET: case ECONNABORTED: case EPIPE: case ESHUTDOWN:
		return true;
	}
	return false;
}

/* Return false if a queued job has found no node, and may find one later. */
static bool try_nodes(int device, const char *node, bool queue, bool may_repeat)
{
	struct ctm_place place = { .size = sizeof(place), .flags = queue ? CTM_PLACE_QUEUE : 0 };
	bool any = text_equal(node, "any"), repeats = false;
	struct ctm_migrate move;

	for (unsigned int refused = 0; ; refused++) {
		long ret;

		text_format(place.node, sizeof(place.node), "%s", node);
		/* "run" has checked the name. After a reboot, the home may not know the node yet. */
		while ((ret = SYS(ioctl, device, CTM_IOC_PLACE, &place)) == -EHOSTUNREACH && queue)
			sys_nap(UNKNOWN_US);
		if (ret == -EREMOTE && any)
			return true;
		/* The other nodes are busy, and a refusal may have passed. */
		if (ret == -ETIMEDOUT || (ret == -ECONNREFUSED && repeats))
			return false;
		if (ret == -ECONNREFUSED) {
			node = "home";
			continue;
		}
		if (ret && ret != -EREMOTE)
			fail(125, "cannot start the command on %s: %s", node, text_errno(-ret));
		ret = migrate(device, place.node, &move);
		/* Otherwise all jobs of the queue would fail, one after the other. */
		for (int i = 0; queue && !any && i < SHORTAGE_TRIES && may_pass(ret, move.reason); i++) {
			sys_nap(UNKNOWN_US);
			ret = migrate(device, place.node, &move);
		}
		if (!ret)
			return true;
		if (!any || place.at_home)
			fail(125, "cannot start the command on %s: %s", place.node,
			     move.reason[0] ? move.reason : text_errno(-ret));
		repeats |= queue && may_repeat && may_pass(ret, move.reason);
		if (refused == CTM_PLACE_REFUSED && repeats)
			return false;
		/* EOPNOTSUPP is about a descriptor of the job, so no other node would take it. */
		if (refused >= CTM_PLACE_REFUSED || ret == -EOPNOTSUPP)
			node = "home";
		else
			place.refused[refused] = place.id;
	}
}

static void travel(int device, const char *node, bool queue)
{
	for (int i = 0; !try_nodes(device, node, queue, i < SHORTAGE_TRIES); i++)
		sys_nap(UNKNOWN_US);
}

static void set_name(const char *command)
{
	const char *name = command;

	for (; *command; command++)
		if (*command == '/')
			name = command + 1;
	sys_prctl(PR_SET_NAME, (unsigned long)name, 0, 0, 0);
}

__attribute__((noreturn, used)) void launch_main(unsigned long *stack)
{
	char **argv = (char **)(stack + 1), byte;
	long device, ret;

	if (stack[0] <= ARG_COMMAND)
		fail(125, "launch is an internal program: use continuumctl run --to");
	set_name(argv[ARG_COMMAND]);
	report = number(argv[ARG_REPORT]);
	if (report != STDERR)
		SYS(fcntl, report, F_SETFD, FD_CLOEXEC);
	SYS(read, number(argv[ARG_GATE]), &byte, 1);
	SYS(close, number(argv[ARG_GATE]));
	device = sys_open("/dev/continuum", O_RDWR | O_CLOEXEC);
	if (device < 0)
		fail(125, "/dev/continuum: %s", text_errno(-device));
	travel(device, argv[ARG_NODE], text_equal(argv[ARG_WHEN], "queue"));
	ret = exec_search(argv + ARG_COMMAND, argv + stack[0] + 1);
	fail(ret == -ENOENT ? 127 : 126, "%s: %s", argv[ARG_COMMAND], text_errno(-ret));
}

asm(".text\n"
    ".globl _start\n"
    "_start:\n"
    "	mov %rsp, %rdi\n"
    "	call launch_main\n");
