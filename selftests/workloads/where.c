// SPDX-License-Identifier: GPL-2.0
/*
 * Print the node on which this program starts. The host name would be that of its home.
 */
#include "workload.h"
#include <fcntl.h>
#include <linux/continuum.h>
#include <sys/ioctl.h>

int main(void)
{
	struct ctm_info info = { .size = sizeof(info) };

	MUST(!ioctl(open("/dev/continuum", O_RDWR), CTM_IOC_INFO, &info));
	puts(info.host_name);
	return 0;
}
