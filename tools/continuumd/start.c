// SPDX-License-Identifier: GPL-2.0
/*
 * Starts processes for clients.
 *
 * A struct start exists from the client's request until the keeper reports KEEPER_STARTED or
 * KEEPER_FAILED, or dies.  The client then gets its reply, and the keeper continues on its own.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/estate.h"
#include "detach.h"
#include "helper.h"
#include "keeper.h"
#include "log.h"
#include "record.h"
#include "start.h"
#include "start_request.h"

#define START_MS	30000

struct start {
	const struct config *config;
	struct client *client;		/* NULL after a hangup */
	struct keeper *keeper;
	struct timer timer;
	unsigned int flags;		/* DAEMON_* */
	struct process_log log;
};

static void start_end(struct start *start, const struct daemon_reply *reply, int fd)
{
	timer_cancel(&start->timer);
	if (start->keeper)
		start->keeper->owner = NULL;
	process_log_drop(&start->log);
	if (start->client)
		client_answer(start->client, reply, fd);
	free(start);
}

/* The keeper may wait for as long as the client likes when it closes the client's descriptors. */
static void charge_keeper(struct start *start)
{
	if (start->keeper && start->client)
		helper_charge(HELPER_DESCRIPTORS, start->client->peer.uid, start->keeper->pid);
}

static void start_fail(struct start *start, int error, unsigned int stage, const char *text)
{
	struct daemon_reply reply = { .error = (__u32)error, .stage = stage };

	charge_keeper(start);
	snprintf(reply.text, sizeof(reply.text), "%s", text);
	start_end(start, &reply, -1);
}

static void client_gone(void *waiting)
{
	struct start *start = waiting;

	charge_keeper(start);
	start->client = NULL;
	/* No one would learn that the process exists. */
	keeper_kill(start->keeper);
}

/* ESRCH is not an error here: the process has already exited and needs no deputy. */
static void start_done(struct start *start, __u64 gpid)
{
	struct daemon_reply reply = { .gpid = gpid };
	int fd = deputy_open(gpid, !(start->flags & DAEMON_DETACH));

	if (fd < 0 && fd != -ESRCH) {
		keeper_kill(start->keeper);
		start_fail(start, -fd, DAEMON_STAGE_CONTINUUM, "cannot create a deputy for the process");
		return;
	}
	if (fd >= 0)
		record_started(start->client, gpid, start->flags & DAEMON_DETACH);
	if (start->flags & DAEMON_DETACH && fd >= 0) {
		int error = detach_deputy(start->config, start->client, gpid, fd);

		if (error)
			log_error("process %s.%u: no deputy: %s", start->config->name,
				  CTM_GPID_SEQ(gpid), strerror(-error));
		close(fd);
		fd = -1;
	}
	start_end(start, &reply, fd);
	if (fd >= 0)
		close(fd);
}

static void name_log(struct start *start, const struct keeper_msg *message)
{
	int result = process_log_name(&start->log, start->config, message->gpid, &start->client->peer);

	if (!result) {
		keeper_send(start->keeper, message, NULL, 0);
		return;
	}
	keeper_kill(start->keeper);
	start_fail(start, -result, DAEMON_STAGE_CONTINUUM, "cannot give the log file its name and owner");
}

static void handle_message(struct keeper *keeper, const struct keeper_msg *message)
{
	struct start *start = keeper->data;

	switch (message->type) {
	case KEEPER_ADOPTED:
		if (start->client)
			name_log(start, message);
		return;
	case KEEPER_STARTED:
		if (start->client)
			start_done(start, message->gpid);
		return;
	case KEEPER_FAILED:
		start_fail(start, (int)message->error,
			   !strncmp(message->text, "exec", 4) ? DAEMON_STAGE_COMMAND :
			   DAEMON_STAGE_CONTINUUM, message->text);
		return;
	}
}

static void handle_exit(struct keeper *keeper)
{
	struct start *start = keeper->data;

	start->keeper = NULL;
	start_fail(start, EIO, DAEMON_STAGE_CONTINUUM,
		   "the keeper ended before the process started (see continuumd's log)");
}

static const struct keeper_owner owner = { .heard = handle_message, .ended = handle_exit };

static void timed_out(struct timer *timer)
{
	struct start *start = container_of(timer, struct start, timer);

	keeper_kill(start->keeper);
	start_fail(start, ETIMEDOUT, DAEMON_STAGE_CONTINUUM, "the process did not start in time");
}

/* Append the log's descriptors to the client's.  Return 0 or -errno. */
static int add_log(struct start *start, unsigned int log_fds, struct start_request *req, struct request *request)
{
	for (int fd = 1; fd <= 2; fd++) {
		int copy;

		if (!(log_fds & (1u << fd)))
			continue;
		if (req->start->nfds == 250 || request->count == CLIENT_FDS_MAX)
			return -EMFILE;
		copy = fcntl(start->log.fd, F_DUPFD_CLOEXEC, 3);
		if (copy < 0)
			return -errno;
		req->start->fds[req->start->nfds++] = fd;
		request->fds[request->count++] = copy;
	}
	return 0;
}

static unsigned int log_fds_of(const struct client *client)
{
	return client->head.flags & DAEMON_DETACH ? client->head.log_fds & 6 : 0;
}

/* Each note writes a file, so a variable that is repeated counts once. */
static void note_search_path(const struct keeper_start *start, const char *prefix)
{
	const char *text = start->strings;

	for (__u32 i = 0; i <= start->argc + start->envc; i++, text += strlen(text) + 1) {
		if (i > start->argc && !strncmp(text, prefix, strlen(prefix))) {
			estate_note_search(start->uid, text + strlen(prefix));
			return;
		}
	}
}

/* Replace the client's memfd, request->fds[0], by one with the client's real credentials. */
static int rewrite_request(struct start *start, const struct client *client, struct request *request)
{
	struct start_request req;
	int result = request->count ? start_request_read(request->fds[0], request->count - 1, &req) : -EINVAL;

	if (result)
		return result;
	start_request_set_owner(&req, client);
	if (start->flags & DAEMON_DETACH && !(req.start->flags & CTM_ADOPT_USED_DISK)) {
		note_search_path(req.start, "PATH=");
		note_search_path(req.start, "LD_LIBRARY_PATH=");
	}
	result = add_log(start, log_fds_of(client), &req, request) ?: start_request_memfd(&req);
	start_request_free(&req);
	if (result < 0)
		return result;
	request->fds[0] = result;
	return 0;
}

/* Runs in a helper.  After a refusal the client hangs up, and the daemon kills the keeper. */
static void pass_to_keeper(struct client *client, struct request *request)
{
	const struct keeper_msg message = { .type = KEEPER_START };
	struct start *start = client->waiting;
	int result = rewrite_request(start, client, request) ?:
		     keeper_send(start->keeper, &message, request->fds, request->count);

	if (result)
		client_refuse(client, -result, "%s: %s", result == -E2BIG ? "arguments and environment are too long" :
			      "cannot pass the request to a keeper", strerror(-result));
}

/* Return: 0, or -errno with the step that failed in @what */
static int launch(struct start *start, struct client *client, const char **what)
{
	int result;

	*what = "cannot create the log file";
	result = log_fds_of(client) ? process_log_create(&start->log, start->config, &client->peer) : 0;
	if (result)
		return result;
	*what = "a keeper could not be started";
	start->keeper = keeper_spawn(start->config, "run", &owner, start);
	if (!start->keeper)
		return -errno;
	client->waiting = start;
	return client_delegate(client, (int[]){ start->keeper->source.fd, start->log.fd }, pass_to_keeper);
}

void start_begin(const struct config *config, struct client *client)
{
	struct start *start = calloc(1, sizeof(*start));
	char text[sizeof(((struct daemon_reply *)0)->text)];
	const char *what;
	int result;

	if (!start) {
		client_refuse(client, ENOMEM, "%s", strerror(ENOMEM));
		return;
	}
	start->config = config;
	start->client = client;
	start->log.fd = -1;
	start->flags = client->head.flags;
	start->timer.expired = timed_out;
	result = launch(start, client, &what);
	if (!result) {
		client->gone = client_gone;
		timer_set(&start->timer, START_MS);
		return;
	}
	if (start->keeper)
		keeper_kill(start->keeper);
	snprintf(text, sizeof(text), "%s: %s", what,
		 result == -EDQUOT ? LOGS_ARE_OVER : strerror(-result));
	start_fail(start, -result, DAEMON_STAGE_CONTINUUM, text);
}
