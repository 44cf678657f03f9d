// SPDX-License-Identifier: GPL-2.0
/*
 * continuum-arbiter run CLUSTER CA CERT KEY URL...: runs the protocol of core/fence.h with etcd, and
 * gives the results to the module. After each renewal it also writes the fences, as struct
 * ctm_fence, to standard output. With "nodes" for "run", it only writes the ids that have a beat.
 *
 * continuumd starts it and takes it along when it ends. It is a program of its own so that neither
 * waits for the other, and so that the daemon's children have neither libcurl nor the TLS key.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "common/config.h"
#include "continuumd/log.h"
#include "etcd.h"
#include "lib/cluster.h"
#include "lib/continuum.h"
#include "txn.h"

#define SECOND		(1000 * CTM_FENCE_MS)
#define ARG_CLUSTER	2
#define ARG_FILES	3
#define ARG_URLS	6

static int device;
static struct ctm_fencer fencer;
static struct fence_list fences;

/* The permit's clock; it counts the time that the machine is suspended. */
static u64 now(void)
{
	struct timespec t;

	clock_gettime(CLOCK_BOOTTIME, &t);
	return (u64)t.tv_sec * SECOND + (u64)t.tv_nsec;
}

static void rest(u64 ns)
{
	struct timespec t = { (time_t)(ns / SECOND), (long)(ns % SECOND) };

	clock_nanosleep(CLOCK_BOOTTIME, 0, &t, NULL);
}

/* The protocol must not go on after a step that the module has missed. */
static void tell_module(struct ctm_arbiter *arg)
{
	arg->size = sizeof(*arg);
	if (!ioctl(device, CTM_IOC_ARBITER, arg))
		return;
	if (errno != ENETDOWN)
		log_error("arbiter: /dev/continuum: %s", strerror(errno));
	exit(1);
}

static const char *name_of(u32 node, char name[CTM_NAME_MAX])
{
	if (names_find_name(node, name))
		snprintf(name, CTM_NAME_MAX, "#%08x", node);
	return name;
}

static void report(const char *problem)
{
	struct ctm_arbiter arg = { .op = CTM_ARBITER_SET, .timeout_ms = fencer.own.timeout_ms };
	static char reported[CTM_REASON_MAX] = "?";

	if (!strcmp(problem, reported))
		return;
	snprintf(reported, sizeof(reported), "%s", problem);
	memcpy(arg.problem, reported, sizeof(reported));
	tell_module(&arg);
}

/* Log an outage once, and not the failures of single members. */
static void log_outage(const char *problem)
{
	static bool logged;

	if (etcd_is_down() && !logged)
		log_error("arbiter: %s", problem);
	else if (!etcd_is_down() && logged)
		log_info("arbiter: it answers again");
	logged = etcd_is_down();
}

static void give_up_copies(const struct ctm_fence_request *rq, const struct ctm_fence_reply *reply)
{
	struct ctm_arbiter arg = { .op = CTM_ARBITER_VOID };
	time_t when = time(NULL);
	size_t length = strftime(arg.incident, sizeof(arg.incident), "%F %T", localtime(&when));

	snprintf(arg.incident + length, sizeof(arg.incident) - length,
		 ": this node gave up the protected processes of other homes, because %s",
		 reply->fence ? "it was fenced" :
		 "etcd has lost its renewals (was it restored from a backup?)");
	if (rq->op == CTM_FENCE_RENEW)
		log_warning("arbiter%s", arg.incident + length);
	tell_module(&arg);
	for (unsigned int i = 0; rq->op == CTM_FENCE_RENEW && !reply->fence && i < fences.count; i++)
		ctm_fencer_miss(&fencer, fences.items[i].node, fences.items[i].boot);
}

/* The pipe does not block. What does not fit comes first the next time. */
static void tell_daemon(void)
{
	static unsigned int next;

	for (unsigned int i = 0; i < fences.count; i++, next++)
		if (write(STDOUT_FILENO, &fences.items[next % fences.count], sizeof(*fences.items)) < 0)
			return;
}

static void act(const struct ctm_fence_request *rq, const struct ctm_fence_reply *reply)
{
	u64 took_ms = (now() - rq->asked) / CTM_FENCE_MS;
	unsigned int todo = ctm_fencer_reply(&fencer, now(), rq, reply);
	char name[CTM_NAME_MAX], problem[CTM_REASON_MAX] = "";

	if (todo & CTM_FENCE_DO_VOID)
		give_up_copies(rq, reply);
	if (todo & CTM_FENCE_DO_RENEW)
		tell_module(&(struct ctm_arbiter){
			.op = CTM_ARBITER_RENEW, .asked_ns = rq->asked, .revision = reply->revision });
	if (todo & CTM_FENCE_DO_LIST) {
		tell_module(&(struct ctm_arbiter){
			.op = CTM_ARBITER_FENCES, .count = fences.count, .fences = (uintptr_t)fences.items,
			.asked_ns = todo & CTM_FENCE_DO_TRUST ? rq->asked : 0 });
		tell_daemon();
	}
	if (rq->op == CTM_FENCE_OTHER) {
		if (reply->succeeded && !rq->beat.revision)
			log_warning("arbiter: fenced node %s, which has not joined since etcd lost data",
				    name_of(rq->beat.node, name));
		else if (reply->succeeded)
			log_warning("arbiter: fenced node %s, which has not renewed for %u s",
				    name_of(rq->beat.node, name), rq->beat.timeout_ms / 1000);
		return;
	}
	if (!(todo & CTM_FENCE_DO_RENEW))
		strcpy(problem, "this node is joining, which takes a few seconds");
	else if (took_ms > fencer.own.timeout_ms / 10)
		snprintf(problem, sizeof(problem),
			 "it is slow: a renewal took %llu ms; check its disks, or raise arbiter_timeout",
			 took_ms);
	report(problem);
}

static void transact(const char *cluster, const struct ctm_fence_request *rq)
{
	struct json_object *answer = etcd_transact(txn_encode(cluster, fencer.own.node, rq),
						   fencer.own.timeout_ms / 4);
	char problem[CTM_REASON_MAX];
	struct ctm_fence_reply reply;

	etcd_problem(problem, sizeof(problem));
	log_outage(problem);
	if (answer && txn_decode(answer, rq, &reply, &fences)) {
		act(rq, &reply);
	} else {
		ctm_fencer_reply(&fencer, now(), rq, NULL);
		report(answer ? "its answer does not fit the request" : problem);
	}
	json_object_put(answer);
	if (etcd_is_down())
		rest(SECOND / 2);
}

static int list_nodes(const char *cluster, unsigned int timeout_ms)
{
	struct json_object *answer = NULL;
	u32 node;

	while (!answer && !etcd_is_down())
		answer = etcd_transact(txn_encode_nodes(cluster), timeout_ms / 4);
	for (size_t i = 0; (node = txn_node_at(answer, i)); i++)
		fwrite(&node, sizeof(node), 1, stdout);
	return !answer || fflush(stdout);
}

int main(int argc, char **argv)
{
	struct ctm_arbiter state = { .op = CTM_ARBITER_GET };
	struct ctm_fence_request rq;
	u64 wait;

	if (argc <= ARG_URLS || argc > ARG_URLS + CONFIG_ARBITERS_MAX) {
		fputs("continuum-arbiter is started by continuumd; see continuum-arbiter(8)\n", stderr);
		return 2;
	}
	device = continuum_open();
	tell_module(&state);
	if (!state.timeout_ms ||
	    !etcd_open(argv + ARG_URLS, (unsigned int)argc - ARG_URLS, state.node, argv + ARG_FILES))
		return 1;
	if (!strcmp(argv[1], "nodes"))
		return list_nodes(argv[ARG_CLUSTER], state.timeout_ms);
	ctm_fencer_init(&fencer, &(struct ctm_beat){
		.node = state.node, .timeout_ms = state.timeout_ms, .boot = state.boot,
		.revision = state.revision });
	for (;;) {
		wait = ctm_fencer_next(&fencer, now(), &rq);
		if (wait)
			rest(wait);
		else
			transact(argv[ARG_CLUSTER], &rq);
	}
}
