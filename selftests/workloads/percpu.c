// SPDX-License-Identifier: GPL-2.0
/*
 * Workload that prepares for per-CPU data as TCMalloc does. It must never see a further CPU.
 */
#include "workload.h"
#include <linux/membarrier.h>
#include <sys/syscall.h>

int main(int argc, char **argv)
{
	long cpus = sysconf(_SC_NPROCESSORS_ONLN);

	work_begin(argc, argv);
	MUST(!syscall(SYS_membarrier, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED_RSEQ, 0, 0));
	work_ready();
	work_idle();
	VERIFY(sysconf(_SC_NPROCESSORS_ONLN) <= cpus);
	return work_end();
}
