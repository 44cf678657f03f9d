// SPDX-License-Identifier: GPL-2.0
/* Test what a restart does with a shared offset, against each short history of its use. */
#include "../../module/core/offset.h"
#include "../lib/ktap.h"

/* Who has read from an input since the checkpoint, and where the process was then. */
enum { JOB_AWAY = 1, JOB_AT_HOME = 2, OTHER_AWAY = 4, OTHER_AT_HOME = 8, HISTORIES = 16 };

#define BY_JOB		(JOB_AWAY | JOB_AT_HOME)
#define BY_OTHERS	(OTHER_AWAY | OTHER_AT_HOME)
#define UNSEEN		(JOB_AT_HOME | OTHER_AT_HOME)

static enum ctm_offset_verdict judge_input(unsigned int history, bool was_at_home)
{
	return ctm_offset_judge(&(struct ctm_offset_use){
		.seen = (history & JOB_AWAY ? CTM_USED_BY_PROCESS : 0) |
			(history & OTHER_AWAY ? CTM_USED_BY_OTHERS : 0) |
			(was_at_home ? CTM_USED_AT_HOME : 0),
		.has_moved = history,
	});
}

static void inputs_are_safe(void)
{
	for (unsigned int history = 0; history < HISTORIES; history++) {
		enum ctm_offset_verdict verdict = judge_input(history, history & UNSEEN);

		CHECK(verdict != CTM_OFFSET_KEEP || !(history & BY_JOB));
		CHECK(verdict != CTM_OFFSET_REWIND || !(history & BY_OTHERS));
	}
}

static void no_false_alarms(void)
{
	CHECK(judge_input(0, true) == CTM_OFFSET_KEEP);
	CHECK(judge_input(OTHER_AWAY, false) == CTM_OFFSET_KEEP);
	CHECK(judge_input(JOB_AWAY, false) == CTM_OFFSET_REWIND);
}

static void outputs(void)
{
	struct ctm_offset_use u = { .seen = CTM_USED_AT_HOME, .has_moved = true, .extends = true };

	CHECK(ctm_offset_judge(&u) == CTM_OFFSET_KEEP);
	u.has_written = true;
	CHECK(ctm_offset_judge(&u) == CTM_OFFSET_REWIND);
	u.seen |= CTM_USED_BY_OTHERS;
	CHECK(ctm_offset_judge(&u) == CTM_OFFSET_CONFLICT);
}

static const struct ktap_test tests[] = {
	{ "offset: no input is lost or read twice without a conflict", inputs_are_safe },
	{ "offset: a single user is no conflict", no_false_alarms },
	{ "offset: the journal decides about an output", outputs },
};
KTAP_MAIN(tests)
