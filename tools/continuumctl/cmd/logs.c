// SPDX-License-Identifier: GPL-2.0
/*
 * continuumctl logs: reads the log file here, or through continuumd on the process's home.
 *
 * Each read names its offset, so a broken connection or a reboot of home repeats and loses nothing.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "common/config.h"
#include "continuumctl/util/call.h"
#include "continuumctl/util/output.h"

#define FOLLOW_US	200000
#define SAMPLE_MAX	64

/* Some bytes that were printed. */
struct sample {
	uint64_t at;
	size_t length;
	char bytes[SAMPLE_MAX];
};

struct log {
	const char *name;		/* the GPID as given */
	uint64_t gpid;			/* 0 if the node is down */
	uint32_t home;			/* the node that @fd reads from; 0 for a file */
	bool gap;			/* see CALL_F_GAP */
	int fd;				/* the file, or the stream to home; -1 if closed */
	uint32_t tenure, bridged;	/* of that home, and of the one whose gap is passed */
	uint64_t offset;
	struct sample first, last;
	char bytes[CALL_LOG_MAX];
};

static struct config config;

static ssize_t ask_home(struct log *log)
{
	struct call_request request = { .type = CALL_LOG, .gpid = log->gpid, .offset = log->offset };
	struct call_reply reply;
	int error = log->fd >= 0 ? 0 : call_open(log->home);

	if (error < 0)
		return error;
	if (log->fd < 0)
		log->fd = error;
	error = call_ask(log->fd, &request, &reply);
	if (!error && (reply.length > sizeof(log->bytes) ||
		       read_full(log->fd, log->bytes, reply.length) != (ssize_t)reply.length))
		error = -ECONNRESET;
	log->gap = !error && reply.flags & CALL_F_GAP;
	if (!error)
		return (ssize_t)reply.length;
	close(log->fd);
	log->fd = -1;
	return error;
}

/* Return: the number of bytes that follow log->offset, 0 at the end, or -errno. */
static ssize_t read_some(struct log *log)
{
	bool was_open = log->fd >= 0;
	ssize_t got;

	if (!log->home) {
		got = pread(log->fd, log->bytes, sizeof(log->bytes), (off_t)log->offset);
		return got < 0 ? -errno : got;
	}
	got = ask_home(log);
	/* Home hangs up on a reader that pauses, such as a pager. */
	return got == -ECONNRESET && was_open ? ask_home(log) : got;
}

static int open_file(struct log *log, const char *node, uint32_t sequence)
{
	char path[PATH_MAX + CTM_NAME_MAX + 24];

	snprintf(path, sizeof(path), "%s/%s.%u", config.log_dir, node, sequence);
	log->fd = open(path, O_RDONLY | O_CLOEXEC);
	if (log->fd < 0)
		return -errno;
	log->gap = !access(strcat(path, LOG_GAP_SUFFIX), F_OK);
	return 0;
}

static uint32_t own_id(void)
{
	uint32_t id = 0;

	names_find_id(config.name, &id);
	return id;
}

/* The process may get another home at any time. A former home still has the beginning. */
static int choose_source(struct log *log)
{
	struct ctm_forward forward;

	if (!log->gpid || continuum_where(log->gpid, &forward) == CTM_GPID_NODE(log->gpid) ||
	    (forward.tenure == log->tenure && (log->home || log->fd >= 0)))
		return 0;
	close(log->fd);
	log->fd = -1;
	log->tenure = forward.tenure;
	log->home = forward.home == own_id() ? 0 : forward.home;
	return log->home ? 0 : open_file(log, forward.issuer, CTM_GPID_SEQ(log->gpid));
}

static void take_samples(struct log *log, size_t printed)
{
	size_t length = printed < SAMPLE_MAX ? printed : SAMPLE_MAX;

	log->last = (struct sample){ .at = log->offset + printed - length, .length = length };
	memcpy(log->last.bytes, log->bytes + printed - length, length);
	if (log->offset)
		return;
	log->first.length = length;
	memcpy(log->first.bytes, log->bytes, length);
}

/* Print up to @end or the present end. A write error is left for main() to report. */
static int print_until(struct log *log, uint64_t end)
{
	ssize_t got = 0;

	while (log->offset < end && (got = read_some(log)) > 0) {
		size_t n = (uint64_t)got < end - log->offset ? (size_t)got : end - log->offset;

		if (fwrite(log->bytes, 1, n, stdout) != n)
			break;
		take_samples(log, n);
		log->offset += n;
	}
	fflush(stdout);
	return got < 0 ? (int)got : 0;
}

/* Take what a new home lacks from the first home, if that is back, or else say what is missing. */
static int bridge_gap(struct log *log)
{
	static struct log first;
	uint64_t start = log->offset;
	ssize_t got, zeros = 0;

	while ((got = read_some(log)) > 0 && log->gap) {
		for (zeros = 0; zeros < got && !log->bytes[zeros]; zeros++)
			;
		log->offset += (uint64_t)zeros;
		if (zeros < got)
			break;
	}
	if (log->offset == start)
		return got < 0 ? (int)got : 0;
	first.gpid = log->gpid;
	first.home = CTM_GPID_NODE(log->gpid);
	first.offset = start;
	first.fd = -1;
	if (first.home == own_id()) {
		first.home = 0;
		open_file(&first, config.name, CTM_GPID_SEQ(log->gpid));
	}
	print_until(&first, log->offset);
	close(first.fd);
	if (first.offset < log->offset)
		fprintf(stderr,
			"continuumctl: %s: %llu bytes of earlier output are only on the disk of its former home\n",
			log->name, (unsigned long long)(log->offset - first.offset));
	return 0;
}

static int print_rest(struct log *log)
{
	int error = choose_source(log);

	if (!error && log->tenure != log->bridged) {
		uint64_t start = log->offset;

		error = bridge_gap(log);
		if (!error && (log->offset != start || !log->gap || read_some(log) > 0))
			log->bridged = log->tenure;
	}
	return error ?: print_until(log, UINT64_MAX);
}

/* Return: 0 if the process has ended, -EAGAIN if it lives, -ESRCH without a record, or -errno. */
static int check_ended(uint64_t gpid)
{
	struct ctm_wait record;
	int error, device = continuum_open();

	if (device < 0)
		return -ENETDOWN;
	error = continuum_wait(device, gpid, CTM_WAIT_NOHANG, &record);
	close(device);
	return error;
}

enum match { SAME, SHORTER, DIFFERENT };

/* Return an enum match, or -errno. NUL bytes stand for what a crash or a new home lacks. */
static int compare_sample(struct log *log, const struct sample *s)
{
	uint64_t offset = log->offset;
	ssize_t got;

	log->offset = s->at;
	got = s->length ? read_some(log) : 0;
	log->offset = offset;
	for (ssize_t i = 0; i < got && (size_t)i < s->length; i++)
		if (log->bytes[i] && log->bytes[i] != s->bytes[i])
			return DIFFERENT;
	return got < 0 ? (int)got : (size_t)got < s->length ? SHORTER : SAME;
}

/* After a restart or a crash of home, a shorter log usually gets the same bytes again. */
static int rewind_if_truncated(struct log *log, bool ended)
{
	int match = choose_source(log) ?: compare_sample(log, &log->last);

	if (match == SHORTER)
		match = ended && !log->gap ? DIFFERENT : compare_sample(log, &log->first);
	if (match != DIFFERENT)
		return match < 0 ? match : 0;
	fprintf(stderr, "continuumctl: %s: its log was truncated, and is printed from its start\n",
		log->name);
	log->offset = log->first.length = log->last.length = 0;
	return 0;
}

/* The record of a job that ended long ago is gone. So is any after the loss of the database. */
static int follow(struct log *log)
{
	int64_t known_until = 0;
	time_t since = 0;

	for (;;) {
		int ended = check_ended(log->gpid), error;

		if (ended != -ESRCH)
			known_until = monotonic_ms() + 1000 * REPORT_S;
		else if (!known_until)
			ended = 0;
		else if (monotonic_ms() < known_until)
			ended = -EAGAIN;
		error = rewind_if_truncated(log, !ended) ?: print_rest(log) ?: ended;
		if (ferror(stdout))
			return 0;
		if (error == -EAGAIN || error == -EINTR) {
			since = 0;
			usleep(FOLLOW_US);
		} else if (!is_outage(error) || !outage_wait(&since, log->name)) {
			return error;
		}
	}
}

static int report_failure(const struct log *log, const char *home, int error)
{
	if (error == -ENOENT)
		return fail(error, "%s: no log (only run -d creates one, and only if the output does not go to a file)",
			    log->name);
	if (error == -ESRCH)
		return fail(error, "%s: its home has no record of it, so more output may follow", log->name);
	if (error == -EACCES)
		return fail(error, "%s: only its owner and root may read its log", log->name);
	if (is_outage(error))
		return fail(-EIO, "%s: its log is on %s, which does not answer (see continuumctl peers)", log->name,
			    home);
	return fail(error, "%s: cannot read its log: %s", log->name, strerror(-error));
}

int command_logs(int argc, char **argv)
{
	static const struct option longs[] = {
		{ "follow", no_argument, NULL, 'f' },
		{ 0 }
	};
	static struct log log = { .fd = -1 };
	char node[CTM_NAME_MAX], text[512];
	bool follows = false, remote;
	struct ctm_forward forward;
	uint32_t sequence;
	int option, error;

	while ((option = next_option(argc, argv, "f", longs)) > 0)
		follows = true;
	if (option < 0)
		return USAGE;
	if (optind + 1 != argc)
		return usage_error("expected exactly one GPID");
	log.name = argv[optind];
	if (continuum_gpid_split(log.name, node, &sequence) || strchr(node, '/'))
		return usage_error("\"%s\" is not a GPID (NODE.SEQ, as ps shows it)", log.name);
	if (config_in_force(CONFIG_FILE, &config, text, sizeof(text)))
		return fail(-EINVAL, "%s", text);
	error = open_file(&log, node, sequence);
	remote = error == -ENOENT && strcmp(node, config.name);
	/* A file here is all that is needed, even if the node is down. */
	if (continuum_gpid_parse(log.name, &log.gpid) && (remote || (follows && !error)))
		return parse_gpid(log.name, &log.gpid);
	if (error && !remote && continuum_where(log.gpid, &forward) == CTM_GPID_NODE(log.gpid))
		return report_failure(&log, node, error);
	log.home = remote ? CTM_GPID_NODE(log.gpid) : 0;
	error = follows ? follow(&log) : print_rest(&log);
	if (error && log.tenure)
		strcpy(node, "its new home");
	return error ? report_failure(&log, node, error) : ferror(stdout) ? FAILED : DONE;
}
