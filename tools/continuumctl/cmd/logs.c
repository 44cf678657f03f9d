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

struct log {
	const char *name;		/* the GPID as given */
	uint64_t gpid;			/* 0 if the node is down */
	bool remote;
	int fd;				/* the file, or the stream to home; -1 if closed */
	uint64_t offset;
	char bytes[CALL_LOG_MAX];
};

static ssize_t ask_home(struct log *log)
{
	struct call_request request = { .type = CALL_LOG, .gpid = log->gpid, .offset = log->offset };
	struct call_reply reply;
	int error = log->fd >= 0 ? 0 : call_open(CTM_GPID_NODE(log->gpid));

	if (error < 0)
		return error;
	if (log->fd < 0)
		log->fd = error;
	error = call_ask(log->fd, &request, &reply);
	if (!error && (reply.length > sizeof(log->bytes) ||
		       read_full(log->fd, log->bytes, reply.length) != (ssize_t)reply.length))
		error = -ECONNRESET;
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

	if (!log->remote) {
		got = pread(log->fd, log->bytes, sizeof(log->bytes), (off_t)log->offset);
		return got < 0 ? -errno : got;
	}
	got = ask_home(log);
	/* Home hangs up on a reader that pauses, such as a pager. */
	return got == -ECONNRESET && was_open ? ask_home(log) : got;
}

/* Print up to the present end. A write error is left for main() to report. */
static int print_rest(struct log *log)
{
	ssize_t got;

	while ((got = read_some(log)) > 0 && fwrite(log->bytes, 1, (size_t)got, stdout) == (size_t)got)
		log->offset += (uint64_t)got;
	fflush(stdout);
	return got < 0 ? (int)got : 0;
}

/* Return: 0 if the process has ended, -EAGAIN if it lives, or another -errno. */
static int check_ended(uint64_t gpid)
{
	struct ctm_wait record;
	int error, device = continuum_open();

	if (device < 0)
		return -ENETDOWN;
	error = continuum_wait(device, gpid, CTM_WAIT_NOHANG, &record);
	close(device);
	return error == -ESRCH ? 0 : error;
}

static int follow(struct log *log)
{
	time_t since = 0;

	for (;;) {
		int ended = check_ended(log->gpid);
		int error = print_rest(log) ?: ended;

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
	char path[PATH_MAX + CTM_NAME_MAX + 16], node[CTM_NAME_MAX], text[512];
	struct config config;
	bool follows = false;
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
	if (config_read(CONFIG_FILE, &config, text, sizeof(text)))
		return fail(-EINVAL, "%s", text);
	snprintf(path, sizeof(path), "%s/%s.%u", config.log_dir, node, sequence);
	log.fd = open(path, O_RDONLY | O_CLOEXEC);
	error = log.fd < 0 ? -errno : 0;
	log.remote = error == -ENOENT && strcmp(node, config.name);
	if (error && !log.remote)
		return report_failure(&log, node, error);
	if ((log.remote || follows) && (error = parse_gpid(log.name, &log.gpid)))
		return error;
	error = follows ? follow(&log) : print_rest(&log);
	return error ? report_failure(&log, node, error) : ferror(stdout) ? FAILED : DONE;
}
