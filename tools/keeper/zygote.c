/* SPDX-License-Identifier: GPL-2.0 */
/*
 * zygote.c - makes keepers, by a clone each
 *
 * One for each continuumd, whose child it is; so are the keepers that it makes (CLONE_PARENT). A
 * clone of it is a keeper at once: nothing is executed, opened or relocated, and little is
 * copied.  All share one copy of the restorer's code in memory (KEEPER_CODE_FD), which each
 * maps into the hole of its process instead of making another.
 */
#include "restorer/restore.h"
#include "keeper.h"
#include <asm/errno.h>
#include <linux/memfd.h>
#include <linux/prctl.h>

#ifndef MFD_NOEXEC_SEAL
#define MFD_NOEXEC_SEAL		0x0008U		/* 6.3; of the file's mode: it may still be mapped */
#endif

/* keeper.lds */
extern char image_start[], image_data[] __attribute__((visibility("hidden")));

/** struct wish - one keeper, as KEEPER_MAKE has it */
struct wish {
	bool land;
	int fds[KEEPER_MAKE_FDS];
};

/* What is read in the file is what runs here.  Without one, each restorer copies it.  Return: -1 */
static int code_make(void)
{
	size_t len = image_data - image_start;
	long code = -1, fd = SYS(memfd_create, "continuum-restorer", MFD_CLOEXEC | MFD_ALLOW_SEALING | MFD_NOEXEC_SEAL);

	if (fd == -EINVAL)
		fd = SYS(memfd_create, "continuum-restorer", MFD_CLOEXEC | MFD_ALLOW_SEALING);
	if (fd < 0)
		return -1;
	if (SYS(write, fd, image_start, len) == (long)len &&
	    !SYS(fcntl, fd, F_ADD_SEALS, F_SEAL_SEAL | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE))
		code = SYS(dup3, fd, KEEPER_CODE_FD, O_CLOEXEC);
	SYS(close, fd);
	return code < 0 ? -1 : code;
}

/* false: no message that we know */
static bool wish_receive(struct wish *w)
{
	struct keeper_msg m;
	union {
		struct sys_cmsghdr h;
		char room[sizeof(struct sys_cmsghdr) + sizeof(w->fds)];
	} control;
	struct sys_iovec iov = { &m, sizeof(m) };
	struct sys_msghdr msg = {
		.iov = &iov, .iovlen = 1, .control = &control, .controllen = sizeof(control),
	};
	long n;

	do
		n = SYS(recvmsg, KEEPER_SOCKET_FD, &msg, MSG_CMSG_CLOEXEC);
	while (n == -EINTR);
	if (n <= 0)			/* continuumd has gone */
		sys_exit(0);
	if (n != sizeof(m) || m.type != KEEPER_MAKE || msg.controllen < sizeof(control) ||
	    control.h.level != SOL_SOCKET || control.h.type != SCM_RIGHTS ||
	    control.h.len != sizeof(control))
		return false;
	memcpy(w->fds, control.room + sizeof(control.h), sizeof(w->fds));
	w->land = m.error;
	return true;
}

/* a keeper's descriptors, as if it had been executed with them */
static bool keeper_dress(const struct wish *w)
{
	return SYS(dup3, w->fds[0], KEEPER_SOCKET_FD, 0) >= 0 &&
	       SYS(dup3, w->fds[1], KEEPER_CGROUP_FD, 0) >= 0 &&
	       SYS(dup3, w->fds[2], KEEPER_DEVICE_FD, 0) >= 0 &&
	       !SYS(close_range, KEEPER_CODE_FD + 1, ~0u, 0);
}

/* Return: its pid, or -errno */
static long keeper_clone(struct keeper *k, const struct wish *w)
{
	struct clone_args args = {
		.flags = CLONE_NEWPID | CLONE_NEWNS | CLONE_PARENT | CLONE_INTO_CGROUP,
		.cgroup = w->fds[3],
	};
	long pid = SYS(clone3, &args, sizeof(args));

	if (pid)
		return pid;
	sys_prctl(PR_SET_NAME, (unsigned long)"keeper", 0, 0, 0);
	if (!keeper_dress(w))
		sys_exit(127);
	keeper_begin(k, w->land);
}

void keeper_zygote(struct keeper *k)
{
	struct keeper_msg m = { .type = KEEPER_MADE };
	struct wish w;
	unsigned int i;
	long pid;

	sys_prctl(PR_SET_NAME, (unsigned long)"keeper-zygote", 0, 0, 0);
	k->code = code_make();
	restore_prepare();
	for (;;) {
		if (!wish_receive(&w))
			sys_exit(1);
		pid = keeper_clone(k, &w);
		for (i = 0; i < KEEPER_MAKE_FDS; i++)
			SYS(close, w.fds[i]);
		m.error = pid < 0 ? -pid : 0;
		m.gpid = pid < 0 ? 0 : pid;
		SYS(sendto, KEEPER_SOCKET_FD, &m, sizeof(m), MSG_NOSIGNAL, 0, 0);
	}
}
