// SPDX-License-Identifier: GPL-2.0
/*
 * Workload whose threads spend most of their time in the vDSO. One more sleeps with a timeout.
 */
#include "workload.h"
#include <pthread.h>

#define THREADS	16

static volatile int over;

static void *spin(void *unused)
{
	for (uint64_t last = 0, now; !over; last = now) {
		now = clock_ns(CLOCK_MONOTONIC);
		VERIFY(now >= last);
	}
	return unused;
}

int main(int argc, char **argv)
{
	pthread_t thread[THREADS];

	work_begin(argc, argv);
	for (int i = 0; i < THREADS; i++)
		MUST(!pthread_create(&thread[i], NULL, spin, NULL));
	work_ready();
	work_idle();
	over = 1;
	for (int i = 0; i < THREADS; i++)
		pthread_join(thread[i], NULL);
	return work_end();
}
