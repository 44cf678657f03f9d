// SPDX-License-Identifier: GPL-2.0
/*
 * Commands that act on processes by GPID.
 */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/config.h"
#include "common/deputy.h"
#include "common/io.h"
#include "common/stalled_fuse.h"
#include "continuumctl/util/arbiter.h"
#include "continuumctl/util/call.h"
#include "continuumctl/util/outcome.h"
#include "continuumctl/util/output.h"
#include "continuumctl/util/signals.h"
#include "continuumctl/util/targets.h"
#include "lib/text.h"

#define EXPLAIN_ROOM	65537
#define END_MS		1000	/* a killed process has usually ended by then */
#define END_LOOK_MS	20

const char *process_cause(int error, const char *reason)
{
	if (reason && reason[0])
		return reason;
	switch (-error) {
	case ESRCH:
		return "no such process";
	case EPERM:
		return "permission denied: only its owner and root may do this";
	case ENETDOWN:
		return "the node is not up (run continuumctl up)";
	case EHOSTUNREACH:
		return "a required node does not answer or is unknown (see continuumctl peers)";
	case EBUSY:
		return "it is already being migrated";
	case EINPROGRESS:
		return "the outcome is not known yet: the process is in limbo";
	default:
		return strerror(-error);
	}
}

/* Parse the options of a command whose only option is -j. Return: DONE or USAGE. */
static int parse_json_option(int argc, char **argv, const char *options, bool *json)
{
	int option;

	while ((option = next_option(argc, argv, options, NULL)) > 0)
		*json = true;
	return option < 0 ? USAGE : DONE;
}

int parse_process(int argc, char **argv, int more, uint64_t *gpid, int *device)
{
	int status;

	if (optind == argc)
		return usage_error("missing GPID");
	if (argc - optind > 1 + more)
		return usage_error("unexpected argument \"%s\"", argv[optind + 1 + more]);
	status = parse_gpid(argv[optind], gpid);
	if (status)
		return status;
	*device = open_device();
	return *device < 0 ? exit_status_of(*device) == DENIED ? DENIED : FAILED : DONE;
}

/* ---- kill, suspend, resume ---- */

struct operation {
	int device;
	const char *name;	/* name of the command */
	int sig;
};

/* The permit comes first, because the state of a remote job can take seconds. */
static bool is_held_here(int device, uint64_t gpid)
{
	struct ctm_arbiter permit;
	struct ctm_info info;

	return arbiter_state(&permit) && !permit.left_ms && !continuum_info(device, gpid, &info) &&
	       info.state == CTM_STATE_HELD;
}

/* This node may be cut off from the others, which then do not hear of the kill. */
static void kill_process(const struct operation *operation, struct target *t)
{
	bool held = operation->sig == SIGKILL && is_held_here(operation->device, t->gpid);

	t->error = continuum_signal(operation->device, t->gpid, operation->sig, 0, 0, t->reason);
	if (held && !t->error)
		fprintf(stderr,
			"continuumctl: %s: a held copy is killed; if another node has restarted the job meanwhile, kill it there too\n",
			continuum_gpid_print(t->gpid, (char[CONTINUUM_GPID_MAX]){ 0 }));
}

static void apply_to_target(struct target *t, void *data)
{
	const struct operation *operation = data;

	if (!strcmp(operation->name, "suspend"))
		t->error = continuum_suspend(operation->device, t->gpid, t->reason);
	else if (!strcmp(operation->name, "resume"))
		t->error = continuum_resume(operation->device, t->gpid, t->reason);
	else
		kill_process(operation, t);
}

/* Return true if the process is still on a host that answers. */
static bool outlives_kill(int device, uint64_t gpid, struct ctm_info *info)
{
	for (int waited = 0; !continuum_info(device, gpid, info) && info->state != CTM_STATE_ENDED &&
			     info->state != CTM_STATE_LIMBO; waited += END_LOOK_MS) {
		if (waited >= END_MS)
			return true;
		usleep(END_LOOK_MS * 1000);
	}
	return false;
}

/* SIGKILL does not end a thread that waits for a FUSE server, which its user may run. */
static void finish_target(struct target *t, void *data)
{
	const struct operation *operation = data;
	struct call_request request = { .type = CALL_END_FUSE, .gpid = t->gpid };
	char name[CONTINUUM_GPID_MAX], error[512];
	struct call_reply reply = { 0 };
	struct config config;
	struct ctm_info info;
	bool killed = !t->error;
	int stream;

	t->error = 0;		/* it has been printed */
	if (!killed || !outlives_kill(operation->device, t->gpid, &info))
		return;
	if (!config_in_force(CONFIG_FILE, &config, error, sizeof(error)) &&
	    !strcmp(config.name, info.host_name)) {
		stalled_fuse_end_for(t->gpid, reply.reason);
	} else if ((stream = call_open(info.host)) >= 0) {
		call_ask(stream, &request, &reply);
		close(stream);
	}
	if (reply.reason[0])
		fprintf(stderr, "continuumctl: %s: on %.63s, %s\n",
			t->name ?: continuum_gpid_print(t->gpid, name), info.host_name, reply.reason);
}

/* Try every target. The first failure determines the exit status. */
static int apply_to_selection(struct operation *operation, const struct selection *selection,
			      char **names)
{
	struct targets targets;
	int found = targets_find(selection, names, &targets);
	int status = found;

	operation->device = status == USAGE || !targets.count ? -1 : open_device();
	if (operation->device >= 0) {
		status = targets_each(&targets, apply_to_target, operation);
		if (operation->sig == SIGKILL && !geteuid())
			targets_each(&targets, finish_target, operation);
		close(operation->device);
	} else if (!status) {
		status = exit_status_of(operation->device) == DENIED ? DENIED : FAILED;
	}
	targets_free(&targets);
	return found ? found : status;
}

static int run_signal_command(int argc, char **argv, const char *options)
{
	static const struct option longs[] = {
		{ "user", required_argument, NULL, 'u' },
		{ "family", required_argument, NULL, 'f' },
		{ "all", no_argument, NULL, 'a' },
		{ 0 }
	};
	struct selection selection = { 0 };
	struct operation operation = { .name = argv[0], .sig = SIGTERM };
	int option;

	while ((option = next_option(argc, argv, options, longs)) > 0) {
		if (option == 'u')
			selection.user = optarg;
		else if (option == 'f')
			selection.family = optarg;
		else if (option == 'a')
			selection.all = true;
		else if (option == 's' && (operation.sig = signal_parse(optarg)) < 0)
			return usage_error("unknown signal \"%s\" (kill -l lists them)", optarg);
	}
	if (option < 0)
		return USAGE;
	if (optind == argc && !selection.all && !selection.user && !selection.family)
		return usage_error("missing GPID");
	return apply_to_selection(&operation, &selection, argv + optind);
}

int command_kill(int argc, char **argv)
{
	return run_signal_command(argc, argv, "s:u:");
}

int command_suspend(int argc, char **argv)
{
	return run_signal_command(argc, argv, "u:");
}

int command_resume(int argc, char **argv)
{
	return run_signal_command(argc, argv, "u:");
}

/* ---- recover ---- */

int command_recover(int argc, char **argv)
{
	char reason[CTM_REASON_MAX] = "";
	uint64_t gpid;
	int status, device, error;

	if (next_option(argc, argv, "", NULL) < 0)
		return USAGE;
	status = parse_process(argc, argv, 0, &gpid, &device);
	if (status)
		return status;
	error = continuum_recover(device, gpid, reason);
	close(device);
	if (error)
		return fail(error, "%s: %s", argv[optind], process_cause(error, reason));
	text_clean(reason);
	if (outcome())
		json_add_text(outcome(), "result", reason);
	else
		printf("%s: %s\n", argv[optind], reason);
	return DONE;
}

/* ---- wait ---- */

static void print_record(const struct ctm_wait *record, const char *gpid)
{
	struct json_object *object = json_object_new_object();

	json_add_text(object, "gpid", gpid);
	json_add_number(object, "status", (uint64_t)deputy_status(record->status));
	json_add_text(object, "end", end_text(record->end));
	json_add_text(object, "host", record->host_name);
	json_add_number(object, "cpu_ms", record->cpu_ns / 1000000);
	json_print(object);
}

/* Close @device. It is not kept open during an outage, because that may be a reload of the module. */
static int wait_patiently(int device, uint64_t gpid, const char *name, struct ctm_wait *record)
{
	time_t since = 0, known_until = 0;
	int error;

	for (;; device = continuum_open()) {
		error = device < 0 ? -ENETDOWN : continuum_wait(device, gpid, CTM_WAIT_NOHANG, record);
		if (error == -EAGAIN) {
			since = 0;
			error = continuum_wait(device, gpid, 0, record);
			known_until = monotonic_ms() / 1000 + REPORT_S;
		}
		if (device >= 0)
			close(device);
		if (is_outage(error) && outage_wait(&since, name))
			known_until = monotonic_ms() / 1000 + REPORT_S;
		else if (error == -ESRCH && monotonic_ms() / 1000 < known_until)
			sleep(1);
		else if (error != -EINTR)
			return error;
	}
}

/* A protected job that was given up has the reason as its problem. */
static void report_end(const struct ctm_wait *record, const char *name)
{
	struct ctm_info info = { 0 };
	int device = record->end == CTM_END_HOST_LOST ? continuum_open() : -1;

	if (device >= 0 && continuum_info(device, record->gpid, &info))
		info.problem[0] = '\0';
	close(device);
	text_clean(info.problem);
	fail(0, "%s: %s%s%s", name, end_cause(record->end), info.problem[0] ? "; " : "", info.problem);
}

int command_wait(int argc, char **argv)
{
	struct ctm_wait record;
	bool json = false;
	uint64_t gpid;
	int device;
	int status = parse_json_option(argc, argv, "j", &json);
	int error;

	if (!status)
		status = parse_process(argc, argv, 0, &gpid, &device);
	if (status)
		return status == USAGE ? USAGE : RUN_FAILED;
	error = wait_patiently(device, gpid, argv[optind], &record);
	if (error) {
		fail(error, "%s: %s", argv[optind], process_cause(error, NULL));
		return RUN_FAILED;
	}
	if (json)
		print_record(&record, argv[optind]);
	if (end_cause(record.end))
		report_end(&record, argv[optind]);
	if (record.end == CTM_END_HOST_LOST)
		return RUN_FAILED;
	return deputy_status(record.status);
}

/* ---- explain ---- */

static void print_findings(const struct ctm_explain *e, char *text, const char *gpid, bool json)
{
	struct json_object *object, *findings;
	char *line, *state = NULL;
	char size[16];

	if (!json) {
		if (!e->blockers)
			puts("nothing stands in the way");
		fputs(text, stdout);
		if (*text && text[strlen(text) - 1] != '\n')
			putchar('\n');
		printf("size: %s\n", size_text(e->rss_bytes, size));
		return;
	}
	object = json_object_new_object();
	findings = json_object_new_array();
	json_add_text(object, "gpid", gpid);
	json_add_number(object, "blockers", e->blockers);
	json_add_number(object, "rss_kib", e->rss_bytes / 1024);
	for (line = strtok_r(text, "\n", &state); line; line = strtok_r(NULL, "\n", &state))
		json_object_array_add(findings, json_object_new_string(line));
	json_object_object_add(object, "findings", findings);
	json_print(object);
}

int command_explain(int argc, char **argv)
{
	static char text[EXPLAIN_ROOM];
	struct ctm_explain e;
	bool json = false;
	uint64_t gpid;
	int device;
	int status = parse_json_option(argc, argv, "j", &json);
	int error;

	if (!status)
		status = parse_process(argc, argv, 1, &gpid, &device);
	if (status)
		return status;
	error = continuum_explain(device, gpid, argv[optind + 1] ? argv[optind + 1] : "", text,
				  sizeof(text), &e);
	close(device);
	if (error)
		return fail(error, "%s: %s", argv[optind], process_cause(error, NULL));
	text_clean_lines(text);
	print_findings(&e, text, argv[optind], json);
	return DONE;
}
