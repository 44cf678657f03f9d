// SPDX-License-Identifier: GPL-2.0
/*
 * Maps the state of a node to Prometheus metrics.
 *
 * Names follow the Prometheus conventions: base units (seconds, bytes, ratios from 0 to 1) and
 * "_total" for counters. Counters reset when the module is loaded. The samples of a metric must be
 * adjacent, so the outer loops iterate over metrics.
 */
#include <inttypes.h>
#include <string.h>

#include "continuumctl/util/output.h"
#include "metrics.h"

/* ---- the format ---- */

static void put_family(FILE *to, const char *name, const char *type, const char *help)
{
	fprintf(to, "# HELP continuum_%s %s\n# TYPE continuum_%s %s\n", name, help, name, type);
}

/* Write a label value. Escape \, " and newline, and replace other unprintable bytes. */
static void put_value(FILE *to, const char *text)
{
	for (; *text; text++) {
		if (*text == '\\' || *text == '"')
			fprintf(to, "\\%c", *text);
		else if (*text == '\n')
			fputs("\\n", to);
		else
			fputc((unsigned char)*text < 0x20 || (unsigned char)*text > 0x7e ? '?' : *text, to);
	}
}

/* Write the name and labels of a sample. @labels has name and value pairs and ends in NULL. */
static void put_sample(FILE *to, const char *name, const char *const *labels)
{
	fprintf(to, "continuum_%s", name);
	for (size_t i = 0; labels && labels[i]; i += 2) {
		fprintf(to, "%s%s=\"", i ? "," : "{", labels[i]);
		put_value(to, labels[i + 1]);
		fputc('"', to);
	}
	fputs(labels && labels[0] ? "} " : " ", to);
}

#define LABELS(...)	((const char *const []){ __VA_ARGS__, NULL })

static void put_count(FILE *to, uint64_t value)
{
	fprintf(to, "%" PRIu64 "\n", value);
}

static void put_milli(FILE *to, uint64_t value)
{
	fprintf(to, "%" PRIu64 ".%03u\n", value / 1000, (unsigned int)(value % 1000));
}

/* ---- load metrics, for this node and for peers ---- */

enum unit { COUNT, MILLI, RATIO, MIB };

static const struct load_metric {
	const char *name, *help;
	size_t offset;			/* of a uint32_t in struct load */
	enum unit unit;
} load_metrics[] = {
	{ "load", "Load: the pressure, divided by the live nodes of the cluster.",
	  offsetof(struct load, load), MILLI },
	{ "pressure", "CPU % plus twice the memory use in %, 0 to 300.",
	  offsetof(struct load, pressure), MILLI },
	{ "cpu_busy_ratio", "Share of CPU time in use.", offsetof(struct load, cpu), RATIO },
	{ "memory_used_ratio", "Share of memory that is not available.",
	  offsetof(struct load, mem), RATIO },
	{ "memory_available_bytes", "Memory that is available.",
	  offsetof(struct load, free_mib), MIB },
	{ "runnable_per_cpu", "Runnable tasks per CPU.", offsetof(struct load, runnable), MILLI },
	{ "processes_hosted", "Continuum processes running on the node.",
	  offsetof(struct load, processes), COUNT },
};

#define LOAD_METRICS	(sizeof(load_metrics) / sizeof(load_metrics[0]))

/* Percentages are in thousandths of a percent, so 100000 is a ratio of 1. */
static void put_load(FILE *to, const struct load_metric *metric, const struct load *load)
{
	uint32_t value = *(const uint32_t *)((const char *)load + metric->offset);

	switch (metric->unit) {
	case COUNT:
		put_count(to, value);
		break;
	case MILLI:
		put_milli(to, value);
		break;
	case RATIO:
		fprintf(to, "%u.%05u\n", value / 100000, value % 100000);
		break;
	case MIB:
		put_count(to, (uint64_t)value << 20);
		break;
	}
}

/* ---- this node ---- */

static void put_switch(FILE *to, const char *name, bool on, const char *help)
{
	put_family(to, name, "gauge", help);
	put_sample(to, name, NULL);
	put_count(to, on);
}

static void put_identity(FILE *to, const struct node *node)
{
	char id[16], module[16];

	snprintf(id, sizeof(id), "%08x", node->id);
	snprintf(module, sizeof(module), "%u", node->abi_version);
	put_family(to, "node_info", "gauge", "This node; the value is always 1.");
	put_sample(to, "node_info", LABELS("node", node->name, "id", id, "cluster", node->cluster,
				       "interface", module, "tick", node->tick));
	put_count(to, 1);
}

static void put_mode(FILE *to, const struct node *node)
{
	static const char *const modes[] = { "normal", "ejecting", "draining" };

	put_family(to, "mode", "gauge", "Mode of the node: 1 for the current mode, else 0.");
	for (size_t i = 0; i < sizeof(modes) / sizeof(modes[0]); i++) {
		put_sample(to, "mode", LABELS("mode", modes[i]));
		put_count(to, !strcmp(modes[i], node->mode));
	}
}

static void put_node(FILE *to, const struct node *node)
{
	put_identity(to, node);
	put_mode(to, node);
	put_switch(to, "daemon_up", node->daemon, "Whether continuumd serves the module.");
	put_switch(to, "accepting", node->accepting, "Whether this node accepts incoming processes.");
	put_switch(to, "encrypted", node->encrypt, "Whether TCP traffic is encrypted.");
	put_switch(to, "valve", node->valve, "Whether automatic load balancing is enabled.");
	put_family(to, "pressure_threshold", "gauge", "A node above high migrates processes to nodes below low.");
	put_sample(to, "pressure_threshold", LABELS("threshold", "high"));
	put_milli(to, node->t_high);
	put_sample(to, "pressure_threshold", LABELS("threshold", "low"));
	put_milli(to, node->t_low);
	put_family(to, "live_nodes", "gauge", "Live nodes of the cluster, this one included.");
	put_sample(to, "live_nodes", NULL);
	put_count(to, node->peers);
	for (const struct load_metric *m = load_metrics; m < load_metrics + LOAD_METRICS; m++) {
		put_family(to, m->name, "gauge", m->help);
		put_sample(to, m->name, NULL);
		put_load(to, m, &node->load);
	}
}

/* ---- counters ---- */

static const char *counter_help(const char *name)
{
	static const struct { const char *name, *help; } helps[] = {
		{ "bad_hello", "Hellos with a wrong cluster key, or none." },
		{ "bad_tag", "Datagrams with a wrong authentication tag." },
		{ "replayed", "Datagrams that were replayed." },
		{ "truncated", "Datagrams that were too short." },
		{ "oversized", "Datagrams that were too long." },
		{ "garbage", "Datagrams that are not in the Continuum format." },
		{ "handoff_out", "Processes migrated from this node." },
		{ "handoff_in", "Processes migrated to this node." },
		{ "handoff_aborted", "Outgoing migrations that were aborted." },
		{ "handoff_refused", "Migrations that were refused before they began." },
		{ "handoff_downtime_us", "Total downtime of outgoing migrations." },
		{ "handoff_bytes", "Bytes sent for outgoing migrations." },
		{ "precopy_rounds", "Rounds of memory sent while the processes ran." },
		{ "precopy_bytes", "Bytes sent in those rounds." },
		{ "lane_bytes", "Bytes of memory sent on further connections, before compression." },
		{ "signals", "Signals delivered to Continuum processes." },
		{ "bad_image", "Process images that were refused as malformed." },
		{ "unknown_sender", "Datagrams from a sender without a known handshake." },
		{ "valve_moved", "Successful migrations by the load balancer." },
		{ "valve_refused", "Load balancer migrations that the destination refused." },
		{ "valve_failed", "Failed migrations by the load balancer or a drain." },
		{ "drain_moved", "Processes migrated by a drain." },
		{ "not_admitted", "Incoming load balancer migrations that were refused." },
		{ "reaped", "Processes destroyed here because their TTL or lease expired." },
		{ "signals_relayed", "Rounds in which a signal was relayed to other nodes." },
		{ "signals_dropped", "Relayed signals dropped for lack of space." },
		{ "signals_late", "Signals forwarded after they reached an old copy of a process." },
		{ "flooded", "Datagrams from peers that exceeded the rate limit." },
		{ "bad_gossip", "Gossip messages that were authentic but malformed." },
		{ "blocks_corrupt", "Copies of blocks here that did not match their names." },
		{ "blocks_repaired", "Copies of blocks here that were replaced." },
		{ "forked_out", "Children that processes here made by distributed fork." },
		{ "forked_in", "Children of a distributed fork that were made here." },
		{ "peers_lost", "Peers that were found dead." },
		{ "names_refused", "Handshakes refused for a duplicate node name or id." },
		{ "signals_nobody", "Signals sent from here to processes that do not exist." },
		{ "settings_refused", "Invalid load balancer settings, such as thresholds out of order." },
		{ "clock_jumps", "Times that this node's clock was stepped by more than a second." },
	};

	for (size_t i = 0; i < sizeof(helps) / sizeof(helps[0]); i++)
		if (!strcmp(helps[i].name, name))
			return helps[i].help;
	return "A counter of the module that is newer than this program.";
}

/* Counters in microseconds are exported in seconds. */
static void put_counter(FILE *to, const char *name, const char *help, uint64_t value)
{
	int length = (int)strlen(name);
	bool us = length > 3 && !strcmp(name + length - 3, "_us");
	char full[64];

	snprintf(full, sizeof(full), "%.*s%s_total", us ? length - 3 : length, name, us ? "_seconds" : "");
	put_family(to, full, "counter", help);
	put_sample(to, full, NULL);
	if (us)
		fprintf(to, "%" PRIu64 ".%06u\n", value / 1000000, (unsigned int)(value % 1000000));
	else
		put_count(to, value);
}

/* Counter names from the module become part of metric names, so restrict their characters. */
static bool is_name(const char *text)
{
	return *text && !text[strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789_")];
}

static void put_counters(FILE *to, const struct node *node)
{
	for (const struct counter *c = node->counters; c < node->counters + node->counter_count; c++)
		if (is_name(c->name))
			put_counter(to, c->name, counter_help(c->name), c->value);
	put_counter(to, "ticks", "Ticks that the module has seen, on all CPUs.", node->ticks);
	put_counter(to, "tick_hits", "Ticks on a Continuum process.", node->tick_hits);
}

/* ---- peers ---- */

static const char *peer_name(const struct peer *peer, char text[CTM_NAME_MAX])
{
	return node_text(peer->name, peer->id, text);
}

static void put_peer_states(FILE *to, const struct metrics *m)
{
	put_family(to, "peers", "gauge", "Other nodes, by state.");
	for (uint32_t state = CTM_NL_PEER_ALIVE; state <= CTM_NL_PEER_LEFT; state++) {
		uint64_t count = 0;

		for (size_t i = 0; i < m->peer_count; i++)
			count += m->peers[i].state == state;
		put_sample(to, "peers", LABELS("state", peer_state_text(state)));
		put_count(to, count);
	}
}

static void put_peer_switch(FILE *to, const struct metrics *m, const char *name, const char *help,
			    bool (*is)(const struct peer *peer))
{
	char text[CTM_NAME_MAX];

	put_family(to, name, "gauge", help);
	for (const struct peer *p = m->peers; p < m->peers + m->peer_count; p++) {
		put_sample(to, name, LABELS("peer", peer_name(p, text)));
		put_count(to, is(p));
	}
}

static bool is_alive(const struct peer *peer)
{
	return peer->state == CTM_NL_PEER_ALIVE;
}

static bool is_accepting(const struct peer *peer)
{
	return peer->accepting;
}

static bool is_compatible(const struct peer *peer)
{
	return peer->compatible;
}

static void put_peer_load(FILE *to, const struct metrics *m, const struct load_metric *metric)
{
	char name[64], text[CTM_NAME_MAX];

	snprintf(name, sizeof(name), "peer_%s", metric->name);
	put_family(to, name, "gauge", metric->help);
	for (const struct peer *p = m->peers; p < m->peers + m->peer_count; p++) {
		put_sample(to, name, LABELS("peer", peer_name(p, text)));
		put_load(to, metric, &p->load);
	}
}

static void put_peers(FILE *to, const struct metrics *m)
{
	char text[CTM_NAME_MAX];

	put_peer_states(to, m);
	if (!m->peer_count)
		return;
	put_peer_switch(to, m, "peer_up", "Whether the peer is alive.", is_alive);
	put_peer_switch(to, m, "peer_accepting", "Whether the peer accepts incoming processes.", is_accepting);
	put_peer_switch(to, m, "peer_compatible", "Whether processes can migrate from this node to the peer.",
			is_compatible);
	put_family(to, "peer_last_heard_seconds", "gauge", "Time since the last news of the peer.");
	for (const struct peer *p = m->peers; p < m->peers + m->peer_count; p++) {
		put_sample(to, "peer_last_heard_seconds", LABELS("peer", peer_name(p, text)));
		put_milli(to, p->age_ms);
	}
	for (const struct load_metric *metric = load_metrics; metric < load_metrics + LOAD_METRICS; metric++)
		put_peer_load(to, m, metric);
}

/* ---- blocks: only this node's, so a sum over nodes counts copies ---- */

static void put_store(FILE *to, const struct store *s)
{
	const struct {
		const char *name, *help;
		uint64_t value;
	} gauges[] = {
		{ "blocks_held", "Blocks that this node holds.", s->blocks },
		{ "blocks_held_bytes", "Bytes of the blocks that this node holds.", s->bytes },
		{ "blocks_used_bytes", "Bytes that count against the quota of this node.", s->used },
		{ "blocks_limit_bytes", "Quota of this node for blocks.", s->limit },
		{ "blocks_pinned", "Blocks here that a user has pinned.", s->pinned },
		{ "blocks_under_replicated", "Blocks with too few copies that this node must repair.", s->under },
		{ "blocks_in_flight", "Blocks being sent or received.", s->in_flight },
	};

	for (size_t i = 0; i < sizeof(gauges) / sizeof(gauges[0]); i++) {
		put_family(to, gauges[i].name, "gauge", gauges[i].help);
		put_sample(to, gauges[i].name, NULL);
		put_count(to, gauges[i].value);
	}
	put_counter(to, "blocks_copied", "Copies that repair and rebalancing have made elsewhere.", s->copied);
	put_counter(to, "blocks_dropped", "Copies here that repair and rebalancing have given up.", s->dropped);
}

/* ---- processes: only local ones, so a sum over nodes counts each once ---- */

static bool is_here(const struct metrics *m, const struct ctm_info *process)
{
	return process->host == m->node->id;
}

static void put_process_states(FILE *to, const struct metrics *m)
{
	put_family(to, "processes", "gauge", "Continuum processes whose host is this node, by state.");
	for (uint32_t state = CTM_STATE_RUNNING; state <= CTM_STATE_HELD; state++) {
		uint64_t count = 0;

		if (state == CTM_STATE_ENDED)
			continue;
		for (size_t i = 0; i < m->process_count; i++)
			count += is_here(m, &m->processes[i]) && m->processes[i].state == state;
		put_sample(to, "processes", LABELS("state", process_state_text(state)));
		put_count(to, count);
	}
}

static void put_cpu(FILE *to, const struct ctm_info *p)
{
	uint64_t ns = p->cpu_ns;

	fprintf(to, "%" PRIu64 ".%09u\n", ns / 1000000000, (unsigned int)(ns % 1000000000));
}

static void put_rss(FILE *to, const struct ctm_info *p)
{
	put_count(to, p->rss);
}

static void put_hops(FILE *to, const struct ctm_info *p)
{
	put_count(to, p->hops);
}

static void put_ttl(FILE *to, const struct ctm_info *p)
{
	put_count(to, p->ttl);
}

static void put_each(FILE *to, const struct metrics *m)
{
	static const struct {
		const char *name, *type, *help;
		void (*put)(FILE *to, const struct ctm_info *process);
	} each[] = {
		{ "process_cpu_seconds_total", "counter", "CPU time on all nodes.", put_cpu },
		{ "process_resident_memory_bytes", "gauge", "Memory in use.", put_rss },
		{ "process_hops_total", "counter", "Migrations of the process.", put_hops },
		{ "process_ttl_hops", "gauge", "Remaining hops allowed without useful work.", put_ttl },
	};
	char gpid[CONTINUUM_GPID_MAX], uid[16];

	for (size_t i = 0; i < sizeof(each) / sizeof(each[0]); i++) {
		put_family(to, each[i].name, each[i].type, each[i].help);
		for (const struct ctm_info *p = m->processes; p < m->processes + m->process_count; p++) {
			if (!is_here(m, p) || p->state == CTM_STATE_ENDED)
				continue;
			snprintf(uid, sizeof(uid), "%u", p->uid);
			put_sample(to, each[i].name, LABELS("gpid", gpid_text(p, gpid), "uid", uid, "comm", p->comm));
			each[i].put(to, p);
		}
	}
}

static void put_progress(FILE *to, const struct metrics *m)
{
	static const struct { const char *name, *help; } gauges[] = {
		{ "precopy_round", "Current round of a migration from this node." },
		{ "precopy_remaining_bytes", "Memory that this round has yet to send." },
		{ "precopy_dirty_bytes_per_second", "Memory that the process changed during the previous round." },
		{ "precopy_expected_downtime_seconds", "Downtime of a stop at the start of this round." },
	};
	char gpid[CONTINUUM_GPID_MAX];

	for (size_t k = 0; k < sizeof(gauges) / sizeof(gauges[0]); k++) {
		bool first = true;

		for (size_t i = 0; i < m->process_count; i++) {
			const struct ctm_progress *p = &m->progress[i];
			const uint64_t counts[] = { p->round, p->remaining, p->dirty_rate };

			if (!p->round)
				continue;
			if (first)
				put_family(to, gauges[k].name, "gauge", gauges[k].help);
			first = false;
			put_sample(to, gauges[k].name, LABELS("gpid", gpid_text(&m->processes[i], gpid)));
			if (k < sizeof(counts) / sizeof(counts[0]))
				put_count(to, counts[k]);
			else
				put_milli(to, p->expected_ns / 1000000);
		}
	}
}

/* ---- the whole document ---- */

void metrics_print(FILE *to, const struct metrics *m)
{
	put_switch(to, "up", m->node && m->node->up, "Whether the node is up.");
	if (!m->node)
		return;
	put_counters(to, m->node);
	if (!m->node->up)
		return;
	put_node(to, m->node);
	put_peers(to, m);
	if (m->store)
		put_store(to, m->store);
	put_process_states(to, m);
	if (m->progress)
		put_progress(to, m);
	if (m->each_process)
		put_each(to, m);
}
