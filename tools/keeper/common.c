/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Helpers for all parts of the keeper: messages to continuumd, and the capsule's terminal.
 */
#include "restorer/pty.h"
#include "restorer/str.h"
#include "keeper.h"
#include <asm/errno.h>
#include <linux/mount.h>

bool keeper_tell(struct keeper *k, __u32 type)
{
	struct keeper_msg m = { .type = type, .gpid = k->gpid };

	return !sys_failed(SYS(sendto, KEEPER_SOCKET_FD, &m, sizeof(m), MSG_NOSIGNAL, 0, 0));
}

int keeper_receive(struct keeper_msg *m, int *fds, unsigned int room)
{
	return keeper_receive_from(KEEPER_SOCKET_FD, m, sizeof(*m), fds, room);
}

int keeper_receive_from(int socket, void *m, size_t size, int *fds, unsigned int room)
{
	union {
		struct sys_cmsghdr h;
		char space[sizeof(struct sys_cmsghdr) + KEEPER_RECEIVE_FDS * sizeof(int)];
	} control;
	struct sys_iovec iov = { m, size };
	struct sys_msghdr msg = {
		.iov = &iov, .iovlen = 1, .control = &control, .controllen = sizeof(control),
	};
	unsigned int count = 0;
	long n;

	do
		n = SYS(recvmsg, socket, &msg, MSG_CMSG_CLOEXEC);
	while (n == -EINTR);
	if (n <= 0)
		return -EPIPE;
	if (msg.controllen) {
		if (control.h.level != SOL_SOCKET || control.h.type != SCM_RIGHTS)
			return -EBADMSG;
		count = (control.h.len - sizeof(control.h)) / sizeof(int);
	}
	if ((size_t)n != size || count > room)
		return -EBADMSG;
	memcpy(fds, control.space + sizeof(control.h), count * sizeof(int));
	return count;
}

void keeper_fail(struct keeper *k, int err, const char *fmt, ...)
{
	struct keeper_msg m = { .type = KEEPER_FAILED, .error = err ? err : EIO, .gpid = k->gpid };
	struct ctm_land_fail f = { .size = sizeof(f), .error = err ? err : EIO };
	size_t at;
	va_list ap;

	va_start(ap, fmt);
	at = text_vformat(m.text, sizeof(m.text), fmt, ap);
	va_end(ap);
	if (err)
		text_format(m.text + at, sizeof(m.text) - at, ": %s", text_errno(err));
	/* The text may have a user's path, and goes to continuumd's log. */
	for (char *c = m.text; *c; c++)
		if ((unsigned char)*c < ' ' || *c == 0x7f)
			*c = '?';
	if (k->restoring) {
		text_format(f.reason, sizeof(f.reason), "keeper: %s", m.text);
		SYS(ioctl, KEEPER_DEVICE_FD, CTM_IOC_LAND_FAIL, &f);
	}
	SYS(sendto, KEEPER_SOCKET_FD, &m, sizeof(m), MSG_NOSIGNAL, 0, 0);
	SYS(write, 2, m.text, strlen(m.text));
	SYS(write, 2, "\n", 1);
	sys_exit(1);
}

const char *keeper_clone_error(int err)
{
	return err == EAGAIN ? "the job's cgroup may have no more processes (raise pids.max)" :
	       err == EOPNOTSUPP ? "a job cannot run in a threaded cgroup (start it from another)" :
	       "clone";
}

static void *map_buffer(struct keeper *k, size_t len)
{
	long at = sys_mmap(0, len, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (sys_failed(at))
		keeper_fail(k, -at, "memory");
	return (void *)at;
}

void keeper_pty(struct keeper *k, __u32 uid)
{
	long ret = pty_make(&k->master, &k->slave, uid);

	if (ret)
		keeper_fail(k, -ret, "terminal");
	k->out.buf = map_buffer(k, RELAY_BYTES);
	k->in.buf = map_buffer(k, RELAY_BYTES);
	k->saved = map_buffer(k, RELAY_BYTES);
}
