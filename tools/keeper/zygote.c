/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The zygote creates keepers by cloning itself.
 *
 * Each continuumd has one zygote as its child.  The keepers are continuumd's children too
 * (CLONE_PARENT).  A clone is ready at once, because it needs no exec, open or relocation.  All
 * keepers share one copy of the restorer's code (KEEPER_CODE_FD), which each maps into its hole.
 */
#include "restorer/restore.h"
#include "keeper.h"
#include <asm/errno.h>
#include <linux/memfd.h>
#include <linux/prctl.h>

#ifndef MFD_NOEXEC_SEAL
#define MFD_NOEXEC_SEAL		0x0008U		/* 6.3; still allows PROT_EXEC mappings */
#endif

/* Defined in keeper.lds. */
extern char image_start[], image_data[] __attribute__((visibility("hidden")));

/* A parsed KEEPER_MAKE message. */
struct make_request {
	bool land;
	int fds[KEEPER_MAKE_FDS];
	int mounts, namespace;		/* of the node, if @land */
};

/* Copy the code into a sealed memfd.  Return it, or -1; each restorer then makes a copy. */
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

/* Return false if the message is malformed. */
static bool receive_request(struct make_request *w)
{
	struct keeper_msg m;
	int n = keeper_receive(&m, w->fds, KEEPER_MAKE_FDS);

	if (n == -EPIPE)
		sys_exit(0);
	if (n != KEEPER_MAKE_FDS || m.type != KEEPER_MAKE)
		return false;
	w->land = m.error;
	return true;
}

/* Put the descriptors at the numbers that an executed keeper would find them at. */
static bool install_fds(const struct make_request *w)
{
	return SYS(dup3, w->fds[0], KEEPER_SOCKET_FD, 0) >= 0 &&
	       SYS(dup3, w->fds[1], KEEPER_CGROUP_FD, 0) >= 0 &&
	       SYS(dup3, w->fds[2], KEEPER_DEVICE_FD, 0) >= 0 &&
	       (!w->land || (SYS(dup3, w->mounts, KEEPER_MOUNTS_FD, 0) >= 0 &&
			     SYS(dup3, w->namespace, KEEPER_NAMESPACE_FD, 0) >= 0)) &&
	       !SYS(close_range, (w->land ? KEEPER_NAMESPACE_FD : KEEPER_CODE_FD) + 1, ~0u, 0);
}

/* Return the new keeper's pid, or -errno. */
static long keeper_clone(struct keeper *k, const struct make_request *w)
{
	struct clone_args args = {
		.flags = CLONE_NEWPID | CLONE_NEWNS | CLONE_PARENT | CLONE_INTO_CGROUP,
		.cgroup = w->fds[3],
	};
	long pid = SYS(clone3, &args, sizeof(args));

	if (pid)
		return pid;
	sys_prctl(PR_SET_NAME, (unsigned long)"keeper", 0, 0, 0);
	if (!install_fds(w))
		sys_exit(127);
	k->watches_mounts = w->land;
	keeper_begin(k, w->land);
}

void keeper_zygote(struct keeper *k)
{
	struct keeper_msg m = { .type = KEEPER_MADE };
	struct make_request w;
	unsigned int i;
	long pid;

	sys_prctl(PR_SET_NAME, (unsigned long)"keeper-zygote", 0, 0, 0);
	k->code = code_make();
	restore_prepare();
	for (;;) {
		if (!receive_request(&w))
			sys_exit(1);
		w.mounts = w.land ? sys_open("/proc/self/mountinfo", O_RDONLY) : -1;
		w.namespace = w.land ? sys_open("/proc/self/ns/mnt", O_RDONLY) : -1;
		pid = keeper_clone(k, &w);
		SYS(close, w.mounts);
		SYS(close, w.namespace);
		for (i = 0; i < KEEPER_MAKE_FDS; i++)
			SYS(close, w.fds[i]);
		m.error = pid < 0 ? -pid : 0;
		m.gpid = pid < 0 ? 0 : pid;
		SYS(sendto, KEEPER_SOCKET_FD, &m, sizeof(m), MSG_NOSIGNAL, 0, 0);
	}
}
