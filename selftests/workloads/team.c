// SPDX-License-Identifier: GPL-2.0
/*
 * Workload that binds its threads as OpenMP does: it lists the CPUs at its start and binds the main
 * thread to the first. At the end it starts a thread on each of them.
 */
#include "workload.h"
#include <pthread.h>
#include <sched.h>

static void *member(void *unused)
{
	return unused;
}

int main(int argc, char **argv)
{
	cpu_set_t all, one;
	pthread_attr_t attr;
	pthread_t thread;

	work_begin(argc, argv);
	MUST(!sched_getaffinity(0, sizeof(all), &all));
	CPU_ZERO(&one);
	CPU_SET(0, &one);
	MUST(!sched_setaffinity(0, sizeof(one), &one));
	work_ready();
	work_idle();
	for (int cpu = 0; cpu < CPU_SETSIZE; cpu++) {
		if (!CPU_ISSET(cpu, &all))
			continue;
		CPU_ZERO(&one);
		CPU_SET(cpu, &one);
		MUST(!pthread_attr_init(&attr) && !pthread_attr_setaffinity_np(&attr, sizeof(one), &one));
		VERIFY(!pthread_create(&thread, &attr, member, NULL) && !pthread_join(thread, NULL));
	}
	return work_end();
}
