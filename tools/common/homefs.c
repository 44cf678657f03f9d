// SPDX-License-Identifier: GPL-2.0
/*
 * Calls of CTM_IOC_HOMEFS; see homefs.h.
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
