// SPDX-License-Identifier: GPL-2.0
/*
 * Calls of CTM_IOC_HOMEFS and CTM_IOC_HOME; see homefs.h.
 */
#include <errno.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "homefs.h"
#include "lib/continuum.h"

int homefs_call(int fd, enum ctm_homefs_op op, struct ctm_homefs *arg)
{
	arg->size = sizeof(*arg);
	arg->op = op;
	return ioctl(fd, CTM_IOC_HOMEFS, arg) ? -errno : 0;
}

int homefs_table(struct ctm_homefs *arg)
{
	int device = continuum_open();
	int error = device < 0 ? device : homefs_call(device, CTM_HOMEFS_TABLE, arg);

	close(device);
	return error ?: arg->fd;
}

int homefs_borrow(int table, int path)
{
	struct ctm_homefs arg = { .fd = path };
	int error = path < 0 ? path : homefs_call(table, CTM_HOMEFS_BORROW, &arg);

	close(path);
	return error ?: arg.fd;
}

int rehome_call(int device, struct ctm_home *arg)
{
	int fd = device < 0 ? continuum_open() : device, error;

	arg->size = sizeof(*arg);
	error = fd < 0 ? fd : ioctl(fd, CTM_IOC_HOME, arg) ? -errno : 0;
	if (device < 0)
		close(fd);
	return error;
}

int home_describe(int device, __u64 gpid, struct ctm_entry *entry)
{
	struct ctm_home arg = {
		.op = CTM_HOME_DESCRIBE, .gpid = gpid, .count = 1, .entries = (uintptr_t)entry,
	};

	return rehome_call(device, &arg) ?: arg.count ? 0 : -ESRCH;
}
