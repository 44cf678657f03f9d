// SPDX-License-Identifier: GPL-2.0
/* Test the choice of the node on which a job starts. */
#include "../../module/core/spread.h"
#include "../lib/ktap.h"

static const struct ctm_spread_job fresh = { .holds = true };

static void burst(void)
{
	for (u32 seed = 0; seed < 6; seed++) {
		struct ctm_spread_node nodes[] = {
			{ .cpus = 2, .home = true }, { .cpus = 2 }, { .cpus = 8, .runnable = 500 },
		};

		for (u32 i = 0; i < 8; i++) {
			int at = ctm_spread_choose(nodes, 3, true, seed + i);

			CHECK(at >= 0 && (i || at == 1));
			ctm_spread_count(&nodes[at], &fresh);
		}
		CHECK(nodes[0].held == 2 && nodes[1].held == 2 && nodes[2].held == 4);
		CHECK(ctm_spread_choose(nodes, 3, true, seed) == -1);
		CHECK(ctm_spread_choose(nodes, 3, false, seed) == 2);
	}
	CHECK(ctm_spread_choose(NULL, 0, false, 1) == -1);
}

/* Is a CPU free on a node with this report, on which @job was placed? */
static bool has_cpu(u32 runnable, struct ctm_spread_job job, u32 cpus)
{
	struct ctm_spread_node node = { .cpus = cpus, .runnable = runnable, .age_ms = 500 };

	ctm_spread_count(&node, &job);
	return !ctm_spread_choose(&node, 1, true, 0);
}

static void reports(void)
{
	struct ctm_spread_job old = { .placed_ms = 9000, .holds = true };

	CHECK(has_cpu(500, old, 2));		/* the one task in the report is that job */
	CHECK(!has_cpu(500, fresh, 2));		/* it is another one */
	CHECK(!has_cpu(0, old, 1));
	old.holds = false;
	CHECK(has_cpu(0, old, 1) && !has_cpu(1000, old, 1));
	old.ended = true;
	CHECK(has_cpu(1000, old, 1));		/* the report is older than its end */
	old.ended_ms = 2000;
	CHECK(!has_cpu(1000, old, 1));
}

static const struct ktap_test tests[] = {
	{ "spread: a burst fills the free CPUs", burst },
	{ "spread: a job counts once", reports },
};
KTAP_MAIN(tests)
