// SPDX-License-Identifier: GPL-2.0
/*
 * Run the convergence rule of pre-copy against a model, and print the table of docs/performance.md.
 *
 * The process writes pages at a fixed rate, uniformly at random within a tenth of its memory. The
 * dump and the restore take FIXED_US, and a scan of the page tables SCAN_US for each GiB.
 */
#include <math.h>

#include "../../module/core/precopy.h"

#define GIB		(1024.0 * 1024 * 1024)
#define LIMIT_US	300000
#define FIXED_US	20000
#define SCAN_US		20		/* with huge pages */
#define WRITE_RATE	(200.0 * 1024 * 1024)

struct outcome {
	struct ctm_pc pc;
	double total;			/* as a multiple of one plain transfer */
};

static struct outcome migrate(double size, double link, bool throttle)
{
	double rest = size, hot = size / 10, sent = 0, seconds;
	struct outcome o;

	ctm_pc_init(&o.pc, LIMIT_US, FIXED_US, link);
	o.pc.throttle = throttle;
	while (ctm_pc_decide(&o.pc, rest, 0, SCAN_US * size / GIB) == CTM_PC_ROUND) {
		seconds = rest / link;
		ctm_pc_round_done(&o.pc, rest, seconds * 1e6);
		sent += rest;
		rest = hot * -expm1(-WRITE_RATE * o.pc.speed / CTM_PC_FULL_SPEED * seconds / hot);
	}
	o.total = (sent + rest) / size;
	return o;
}

int main(void)
{
	int failed = 0;

	puts("| Memory | Link | Stop-and-copy | Downtime | Rounds | Data sent | With `--throttle` | Speed |");
	puts("| ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |");
	for (int gib = 1; gib <= 1000; gib *= 10) {
		for (int gbit = 1; gbit <= 100; gbit *= 10) {
			double size = gib * GIB, link = gbit * 1e9 / 8;
			struct outcome plain = migrate(size, link, false);
			struct outcome slow = migrate(size, link, true);

			printf("| %d GiB | %d Gbit/s | %.2f s | %.2f s | %u | %.2f | %.2f s | %.1f %% |\n",
			       gib, gbit, FIXED_US / 1e6 + size / link, plain.pc.expected_us / 1e6,
			       plain.pc.rounds, plain.total, slow.pc.expected_us / 1e6,
			       slow.pc.speed / 10.0);
			failed |= slow.pc.expected_us > LIMIT_US || plain.total > 2.5 ||
				  (link > 2 * WRITE_RATE && plain.pc.expected_us > LIMIT_US);
		}
	}
	if (failed)
		puts("FAILED: a migration misses its limit, or sends too much");
	return failed;
}
