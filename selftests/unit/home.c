// SPDX-License-Identifier: GPL-2.0
/*
 * Simulate one process on four nodes that crash, with the decisions of core/home.h and a durable
 * record that lags behind.
 *
 * A handoff is one step here; sim.c has its details.  Each rule of the record can be broken, to
 * show that the checkers notice.
 */
#include "../../module/core/home.h"
#include "../lib/ktap.h"
#include "random.h"

#define HOME	1
#define NODES	4
#define RUNS	200000
#define STEPS	80

static struct rng rng;

enum broken { SOUND, LATE_CONSENT, EARLY_ACK, LATE_RECOVER };

struct entry {
	struct ctm_home_view view;
	bool status;			/* the exit record has the real status */
};

struct world {
	enum broken broken;
	struct entry memory, disk;
	u32 at, epoch;			/* the true copy; @at is 0 if there is none */
	u32 going;			/* the destination for which its host has consent */
	u32 holder;			/* the node that holds its exit, or 0 */
	bool acked, given_up;
	u32 late_host, late_epoch;	/* a report that is still in the network */
	struct ctm_home_view asked;	/* the search for a missing process */
	unsigned int search;		/* nodes that have answered "nothing", plus 1; 0: none */
	const char *fault;
};

static bool has(const struct world *w, u32 node)
{
	return node && (w->at == node || w->holder == node);
}

static void consent(struct world *w)
{
	u32 target = 1 + rng_below(&rng, NODES);

	if (!w->at || target == w->at || w->epoch != w->memory.view.epoch)
		return;
	w->going = 0;
	if (ctm_home_consent(&w->memory.view, w->at, target))
		return;
	if (w->given_up)
		w->fault = "a copy that was given up may migrate";
	if (w->broken != LATE_CONSENT)
		w->disk = w->memory;
	w->going = target;
}

static void hand_off(struct world *w)
{
	u32 source = w->at;

	if (!source || !w->going)
		return;
	w->at = w->going;
	w->going = 0;
	w->epoch++;
	if (source == HOME || w->at == HOME)
		ctm_home_report(&w->memory.view, w->at, w->epoch);
}

static void deliver_report(struct world *w)
{
	enum ctm_home_news news;

	if (!w->late_host)
		return;
	news = ctm_home_report(&w->memory.view, w->late_host, w->late_epoch);
	if (news == CTM_HOME_DECIDED)
		w->disk = w->memory;
	if (news == CTM_HOME_STALE && w->at == w->late_host && w->epoch == w->late_epoch) {
		if (!w->given_up)
			w->fault = "the only copy is killed";
		w->at = 0;
	}
	if (rng_below(&rng, 2))		/* otherwise it arrives again */
		w->late_host = 0;
}

static void deliver_exit(struct world *w)
{
	if (!w->holder)
		return;
	if (!w->memory.view.ended)
		w->memory.view.ended = w->memory.status = true;
	if (!w->disk.view.ended && w->broken != EARLY_ACK)
		return;
	w->holder = 0;
	w->acked = true;
}

static void search(struct world *w)
{
	if (!w->search) {
		w->asked = w->memory.view;
		w->search = 1;
	} else if (w->search < 3) {
		w->search = has(w, w->search == 1 ? w->asked.host : w->asked.leaving_to) ? 0 : w->search + 1;
	} else {
		w->search = 0;
		if (!ctm_home_asked_all(&w->asked, &w->memory.view))
			return;
		if (!w->given_up && (w->at || w->holder || w->acked))
			w->fault = "a process or its status is taken for lost";
		w->memory.view.ended = true;
	}
}

static void recover(struct world *w)
{
	if (w->memory.view.ended || w->at == HOME)
		return;
	w->memory.view.ended = true;
	if (w->broken != LATE_RECOVER)
		w->disk = w->memory;
	w->given_up = true;
	w->going = 0;			/* a destination that it reaches is killed when it reports */
}

/* A host keeps an exit on its own disk. */
static void crash(struct world *w, u32 node)
{
	if (w->at == node)
		w->at = 0;
	if (w->going == node)
		w->going = 0;
	if (node != HOME)
		return;
	w->memory = w->disk;
	w->memory.view.unconfirmed = true;
	w->search = 0;
}

static void end(struct world *w)
{
	if (w->at == HOME && !w->memory.view.ended)
		w->memory.view.ended = w->memory.status = true;
	else if (w->at && w->at != HOME)
		w->holder = w->at;
	w->at = 0;
}

static void step(struct world *w)
{
	unsigned int dice = rng_below(&rng, 100);

	if (dice < 18) {
		consent(w);
	} else if (dice < 34) {
		hand_off(w);
	} else if (dice < 44 && w->at && w->at != HOME) {
		w->late_host = w->at;
		w->late_epoch = w->epoch;
	} else if (dice < 56) {
		deliver_report(w);
	} else if (dice < 62) {
		deliver_exit(w);
	} else if (dice < 86) {
		search(w);
	} else if (dice < 91) {
		w->disk = w->memory;
	} else if (dice < 97) {
		crash(w, rng_below(&rng, 4) ? HOME : 2 + rng_below(&rng, NODES - 1));
	} else if (dice < 99) {
		end(w);
	} else {
		recover(w);
	}
}

/* Once the faults stop, home knows where the process is, or how it has ended. */
static void settle(struct world *w)
{
	bool exited = w->holder || w->acked;

	for (int i = 0; i < 8; i++) {
		w->late_host = w->at == HOME ? 0 : w->at;
		w->late_epoch = w->epoch;
		deliver_report(w);
		deliver_exit(w);
		search(w);
		w->disk = w->memory;
	}
	if (w->at ? w->memory.view.ended || w->memory.view.host != w->at : !w->memory.view.ended)
		w->fault = "home does not know what became of the process";
	if (w->given_up ? w->at != 0 : exited && !w->memory.status)
		w->fault = "a copy that was given up runs, or a status is lost";
}

static const char *simulate(enum broken broken)
{
	rng = (struct rng){ rng_seed(1) };
	for (int run = 0; run < RUNS; run++) {
		struct world w = { .broken = broken, .at = HOME, .memory.view.host = HOME };

		w.disk = w.memory;
		for (int i = rng_below(&rng, STEPS); i && !w.fault; i--)
			step(&w);
		if (!w.fault)
			settle(&w);
		if (w.fault) {
			printf("# run %d: %s\n", run, w.fault);
			return w.fault;
		}
	}
	return NULL;
}

static void sound(void)
{
	CHECK(!simulate(SOUND));
}

static void each_rule_is_needed(void)
{
	CHECK(simulate(LATE_CONSENT));
	CHECK(simulate(EARLY_ACK));
	CHECK(simulate(LATE_RECOVER));
}

static const struct ktap_test tests[] = {
	{ "home: no process or status is lost in a crash", sound },
	{ "home: each rule of the record is needed", each_rule_is_needed },
};
KTAP_MAIN(tests)
