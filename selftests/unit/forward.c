// SPDX-License-Identifier: GPL-2.0
/* Test that all nodes agree on the home of a process, in whatever order they hear of changes. */
#include <stdlib.h>

#include "../../module/core/forward.h"
#include "../lib/ktap.h"

#define NEWS	8

static struct ctm_forward record(u32 home, u32 tenure)
{
	return (struct ctm_forward){ CTM_GPID(1, 7), home, tenure, "n1" };
}

static struct ctm_forward hear(const struct ctm_forward *news, int first, int step)
{
	struct ctm_forward known = record(1, 0);

	for (int i = 0; i < 2 * NEWS; i++)
		if (ctm_forward_wins(&news[(first + i * step) % NEWS], &known))
			known = news[(first + i * step) % NEWS];
	return known;
}

static void any_order(void)
{
	struct ctm_forward news[NEWS], one, other;

	for (int round = 0; round < 1000; round++) {
		for (int i = 0; i < NEWS; i++)
			news[i] = record(2 + rand() % 4, 1 + rand() % 4);
		one = hear(news, 0, 1);
		other = hear(news, rand() % NEWS, 1 + rand() % 4 * 2);
		CHECK(one.home == other.home && one.tenure == other.tenure);
		for (int i = 0; i < NEWS; i++)
			CHECK(news[i].tenure <= one.tenure && !ctm_forward_wins(&news[i], &one));
	}
}

static void bad_records(void)
{
	struct ctm_forward good = record(2, 1), issuer = record(1, 1), first = record(2, 0);
	struct ctm_forward nowhere = record(0, 1), endless = good;

	memset(endless.issuer, 'n', sizeof(endless.issuer));
	CHECK(ctm_forward_is_valid(&good));
	CHECK(!ctm_forward_is_valid(&issuer) && !ctm_forward_is_valid(&first));
	CHECK(!ctm_forward_is_valid(&nowhere) && !ctm_forward_is_valid(&endless));
}

static void ties(void)
{
	CHECK(!ctm_forward_ties(CTM_ADOPT_HOMEFS | CTM_ADOPT_PIN | CTM_ADOPT_LINGER));
	CHECK(!ctm_forward_ties(CTM_ADOPT_USED_DISK));
	CHECK(ctm_forward_ties(CTM_ADOPT_HOMEFS | CTM_ADOPT_USED_DISK) == CTM_TIE_DISK);
	CHECK(ctm_forward_ties(CTM_ADOPT_USED_LOOPBACK) == CTM_TIE_LOOPBACK);
	CHECK(ctm_forward_ties(CTM_ADOPT_TTY | CTM_ADOPT_FOREGROUND | CTM_ADOPT_FORKED) ==
	      (CTM_TIE_TERMINAL | CTM_TIE_CALLER | CTM_TIE_FAMILY));
}

static const struct ktap_test tests[] = {
	{ "forward: the order of the news does not matter", any_order },
	{ "forward: bad records", bad_records },
	{ "forward: ties", ties },
};
KTAP_MAIN(tests)
