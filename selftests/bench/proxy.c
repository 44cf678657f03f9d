// SPDX-License-Identifier: GPL-2.0
/*
 * Measure clock_gettime through a vDSO proxy against a direct call, on this machine's CPU. The
 * restorer's own code builds the proxy. The exit status is 1 if it costs over 1.5 times as much.
 */
#include <stdio.h>
#include <time.h>
#include "../unit/own_proxy.h"

#define CALLS	100000
#define ROUNDS	50
#define LIMIT	1.5

typedef int (*gettime_fn)(clockid_t, struct timespec *);

/* Lower *@best to the nanoseconds for each call in one round. */
static void measure(gettime_fn gettime, double *best)
{
	struct timespec start, now;
	double ns;

	clock_gettime(CLOCK_MONOTONIC, &start);
	for (int i = 0; i < CALLS; i++)
		gettime(CLOCK_MONOTONIC, &now);
	ns = ((now.tv_sec - start.tv_sec) * 1e9 + (now.tv_nsec - start.tv_nsec)) / CALLS;
	if (ns < *best)
		*best = ns;
}

int main(void)
{
	static const __u8 id[PROXY_ID];
	struct vdso_proxy *p = own_copy();
	double direct = 1e9, proxied = 1e9;
	char why[PROXY_WHY];

	if (!proxy_make(p, own_vdso_len(), id, why) || !proxy_aim(p, own_vdso(), own_vdso_len(), why)) {
		fprintf(stderr, "proxy: %s\n", why);
		return 1;
	}
	for (int i = 0; i < ROUNDS; i++) {
		measure(own_function(NULL, "__vdso_clock_gettime"), &direct);
		measure(own_function(p, "__vdso_clock_gettime"), &proxied);
	}
	printf("clock_gettime: %.1f ns direct, %.1f ns through a vDSO proxy: %.2f times (at most %.1f)\n",
	       direct, proxied, proxied / direct, LIMIT);
	return proxied > LIMIT * direct;
}
