// SPDX-License-Identifier: GPL-2.0
/*
 * The migrate command.
 *
 * The main thread waits in CTM_IOC_MIGRATE. A second thread shows the progress and handles Ctrl-C.
 */
#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "continuumctl/util/output.h"

#define PROGRESS_MS	500
#define CANCEL_MS	50
#define RESTORE_MS	120000
#define WAKE_SIGNAL	SIGURG

struct watcher {
	int device;
	uint64_t gpid;
	bool terminal;		/* standard error shows the progress */
	sigset_t signals;
};

static void print_migration(const struct ctm_migrate *m, const char *gpid, bool json)
{
	struct json_object *object;

	if (!json) {
		printf("%s %s downtime_us=%" PRIu64 " total_us=%" PRIu64 " bytes=%" PRIu64 " rounds=%u\n",
		       gpid, m->node, (uint64_t)m->downtime_ns / 1000, (uint64_t)m->total_ns / 1000,
		       (uint64_t)m->bytes, m->rounds);
		return;
	}
	object = json_object_new_object();
	json_add_text(object, "gpid", gpid);
	json_add_text(object, "node", m->node);
	json_add_number(object, "downtime_us", m->downtime_ns / 1000);
	json_add_number(object, "total_us", m->total_ns / 1000);
	json_add_number(object, "bytes", m->bytes);
	json_add_number(object, "rounds", m->rounds);
	json_print(object);
}

/* Return: true if it has printed a line, without a newline */
static bool show_progress(const struct watcher *w)
{
	char remaining[16], rate[16];
	struct ctm_migrate m;
	const struct ctm_progress *p = &m.progress;

	if (continuum_migrate_as(w->device, w->gpid, "", CTM_MIGRATE_PROGRESS, &m) || !p->round)
		return false;
	fprintf(stderr, "\rround %u: %s remaining", p->round, size_text(p->remaining, remaining));
	if (p->round > 1)
		fprintf(stderr, ", dirty %s/s, expected downtime %" PRIu64 " ms",
			size_text(p->dirty_rate, rate), (uint64_t)p->expected_ns / 1000000);
	if (p->speed < 1000)
		fprintf(stderr, ", speed %.1f %%", p->speed / 10.0);
	fputs("\033[K", stderr);
	return true;
}

static void *watch(void *data)
{
	const struct watcher *w = data;
	bool cancelled = false, shown = false;
	int sig;

	do {
		struct timespec pause = { 0, (cancelled ? CANCEL_MS : PROGRESS_MS) * 1000000l };

		sig = sigtimedwait(&w->signals, NULL, cancelled || w->terminal ? &pause : NULL);
		if (sig == SIGINT && cancelled)		/* timeout(1) sends SIGTERM twice */
			_exit(128 + SIGINT);
		cancelled |= sig == SIGINT || sig == SIGTERM;
		/* Repeat it, because another attempt may be about to start. */
		if (cancelled && sig != WAKE_SIGNAL)
			continuum_migrate_as(w->device, w->gpid, "", CTM_MIGRATE_CANCEL, NULL);
		else if (w->terminal && sig != WAKE_SIGNAL)
			shown |= show_progress(w);
	} while (sig != WAKE_SIGNAL);
	if (shown)
		fputs("\r\033[K", stderr);
	return NULL;
}

static int migrate_watched(int device, const char *node, struct ctm_migrate *m)
{
	struct watcher w = { .device = device, .gpid = m->gpid, .terminal = isatty(STDERR_FILENO) };
	struct sigaction interrupt;
	pthread_t thread;
	sigset_t before;
	bool watched;
	int error;

	sigemptyset(&w.signals);
	sigaddset(&w.signals, WAKE_SIGNAL);
	if (!sigaction(SIGINT, NULL, &interrupt) && interrupt.sa_handler != SIG_IGN)
		sigaddset(&w.signals, SIGINT);
	if (!sigaction(SIGTERM, NULL, &interrupt) && interrupt.sa_handler != SIG_IGN)
		sigaddset(&w.signals, SIGTERM);
	pthread_sigmask(SIG_BLOCK, &w.signals, &before);
	watched = !pthread_create(&thread, NULL, watch, &w);
	if (!watched)
		pthread_sigmask(SIG_SETMASK, &before, NULL);
	error = continuum_migrate_with(device, node, m);
	if (watched) {
		pthread_kill(thread, WAKE_SIGNAL);
		pthread_join(thread, NULL);
	}
	return error;
}

static int parse_bandwidth(const char *text, __u64 *bandwidth)
{
	static const char units[] = "KMG";
	char *end;
	double rate = strtod(text, &end);
	const char *unit = *end ? strchr(units, *end & ~0x20) : NULL;

	if (unit) {
		rate *= 1 << 10 * (unit - units + 1);
		end++;
	}
	if (*text < '0' || *text > '9' || *end || rate < CTM_BANDWIDTH_MIN || rate > 1e15)
		return usage_error("--bandwidth must be bytes per second from 256K on, such as 50M, not \"%s\"", text);
	*bandwidth = (__u64)rate;
	return DONE;
}

/* Return: DONE or USAGE */
static int parse_options(int argc, char **argv, struct ctm_migrate *m, bool *json)
{
	enum { FLAG = 1 << 20 };
	static const struct option longs[] = {
		{ "bandwidth", required_argument, NULL, 'B' },
		{ "cluster", no_argument, NULL, FLAG | CTM_MIGRATE_CLUSTER },
		{ "force", no_argument, NULL, FLAG | CTM_MIGRATE_FORCE },
		{ "max-downtime", required_argument, NULL, 'D' },
		{ "stop-and-copy", no_argument, NULL, FLAG | CTM_MIGRATE_STOP_AND_COPY },
		{ "strict", no_argument, NULL, FLAG | CTM_MIGRATE_STRICT },
		{ "throttle", no_argument, NULL, FLAG | CTM_MIGRATE_THROTTLE },
		{ "verify", no_argument, NULL, FLAG | CTM_MIGRATE_VERIFY },
		{ 0 }
	};
	int option;

	while ((option = next_option(argc, argv, "j", longs)) > 0) {
		*json |= option == 'j';
		m->flags |= option & FLAG ? (uint32_t)(option & ~FLAG) : 0;
		if (option == 'B' && parse_bandwidth(optarg, &m->bandwidth))
			return USAGE;
		if (option == 'D' && parse_time(optarg, &m->max_downtime_ms))
			return usage_error("--max-downtime must be a time such as 300ms or 2s, not \"%s\"", optarg);
	}
	if (option >= 0 && m->flags & CTM_MIGRATE_STOP_AND_COPY && m->flags & CTM_MIGRATE_THROTTLE)
		return usage_error("--throttle has no effect with --stop-and-copy");
	return option < 0 ? USAGE : DONE;
}

/* Distinguish an unknown node name from a node that does not answer. */
static bool is_unknown(const char *node)
{
	uint32_t id;

	return strcmp(node, "any") && strcmp(node, "home") && names_find_id(node, &id) == -ESRCH;
}

static bool awaits_restore(int device, uint64_t gpid)
{
	struct ctm_info info;

	return !continuum_info(device, gpid, &info) && !info.pid && info.host == info.home &&
	       info.state != CTM_STATE_ENDED && info.state != CTM_STATE_WAITING;
}

/* A home that has just booted restores the jobs that it has saved. Return false if it does not. */
static bool await_restore(int device, uint64_t gpid, const char *name)
{
	for (int ms = 0; awaits_restore(device, gpid); ms += CANCEL_MS) {
		if (ms >= RESTORE_MS)
			return false;
		if (ms == 2 * PROGRESS_MS)
			fprintf(stderr, "continuumctl: waiting until %s is restored\n", name);
		usleep(CANCEL_MS * 1000);
	}
	return true;
}

int command_migrate(int argc, char **argv)
{
	struct ctm_migrate m = { 0 };
	bool json = false;
	const char *node;
	uint64_t gpid;
	int device;
	int status = parse_options(argc, argv, &m, &json);
	int error;

	if (!status)
		status = parse_process(argc, argv, 1, &gpid, &device);
	if (status)
		return status;
	node = argv[optind + 1] ? argv[optind + 1] : "any";
	m.gpid = gpid;
	if (!await_restore(device, gpid, argv[optind])) {
		close(device);
		return fail(-EBUSY, "%s is saved to disk and not restored yet: see the log of its home",
			    argv[optind]);
	}
	error = migrate_watched(device, node, &m);
	close(device);
	if (error == -EHOSTUNREACH && is_unknown(node))
		return fail(-ENOENT, "no node \"%s\" in the cluster (see continuumctl peers)", node);
	if (error == -EPERM && m.flags & CTM_MIGRATE_CLUSTER && !m.reason[0] && geteuid())
		return fail(error, "only root may use --cluster");
	if (error)
		return fail(error, "%s: %s", argv[optind], process_cause(error, m.reason));
	print_migration(&m, argv[optind], json);
	return DONE;
}
