// SPDX-License-Identifier: GPL-2.0
/*
 * Selects the processes for kill, suspend and resume, and applies the operation to each.
 *
 * A signal to a process on an unresponsive node takes ten seconds to fail, so several threads
 * share the targets. Errors are printed at the end, in the order of the targets.
 */
#include <ctype.h>
#include <errno.h>
#include <pthread.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "output.h"
#include "targets.h"

#define THREADS_MAX	16

/* ---- selecting targets ---- */

static int add_target(struct targets *targets, uint64_t gpid, const char *name)
{
	struct target *list;

	for (size_t i = 0; i < targets->count; i++)
		if (targets->list[i].gpid == gpid)
			return 0;
	list = realloc(targets->list, (targets->count + 1) * sizeof(*list));
	if (!list)
		return -ENOMEM;
	targets->list = list;
	list[targets->count++] = (struct target){ .gpid = gpid, .name = name };
	return 0;
}

/* Return: DONE or USAGE */
static int parse_user(const char *text, uint32_t *uid)
{
	const struct passwd *user = getpwnam(text);
	unsigned long number;
	char *end;

	if (user) {
		*uid = user->pw_uid;
		return DONE;
	}
	errno = 0;
	number = strtoul(text, &end, 10);
	if (!isdigit((unsigned char)*text) || *end || errno || number >= UINT32_MAX)
		return usage_error("unknown user \"%s\"", text);
	*uid = (uint32_t)number;
	return DONE;
}

/* Return the caller's GPID, or 0 if it has none. Like kill -1, --all skips the caller. */
static uint64_t own_gpid(void)
{
	struct ctm_info info;
	int fd = continuum_open();
	int error = fd < 0 ? fd : continuum_info(fd, 0, &info);

	if (fd >= 0)
		close(fd);
	return error ? 0 : info.gpid;
}

struct filter {
	bool by_user, by_family;
	uint32_t uid;
	uint64_t family;
	uint64_t self;
};

/* For users other than root, --all selects only their own processes. */
static int make_filter(const struct selection *s, struct filter *f)
{
	int status = DONE;

	*f = (struct filter){ .by_user = s->user, .by_family = s->family, .self = own_gpid() };
	if (s->user)
		status = parse_user(s->user, &f->uid);
	if (!status && s->family)
		status = parse_gpid(s->family, &f->family);
	if (s->all && !s->user && geteuid()) {
		f->by_user = true;
		f->uid = getuid();
	}
	return status;
}

static bool filter_matches(const struct filter *f, const struct ctm_info *p)
{
	return p->state != CTM_STATE_ENDED && (!f->by_user || p->uid == f->uid) &&
	       (!f->by_family || p->family == f->family) && p->gpid != f->self;
}

static int find_selected(const struct selection *selection, struct targets *targets)
{
	struct list list = { 0 };
	struct filter filter;
	struct netlink *nl;
	size_t before = targets->count;
	int status = make_filter(selection, &filter);
	int error;

	if (status)
		return status;
	nl = open_netlink(&status);
	if (!nl)
		return status;
	error = cluster_processes(nl, false, &list);
	if (error)
		status = fail(error, "%s", netlink_text_of(nl, error));
	close_netlink(nl);
	for (size_t i = 0; !error && i < list.count; i++) {
		const struct ctm_info *p = (const struct ctm_info *)list.items + i;

		if (filter_matches(&filter, p))
			error = add_target(targets, p->gpid, NULL);
	}
	if (error == -ENOMEM)
		status = fail(error, "%s", strerror(ENOMEM));
	if (!status && targets->count == before)
		status = fail(-ESRCH, "no such process: nothing matches the selection");
	free(list.items);
	return status;
}

int targets_find(const struct selection *selection, char **names, struct targets *targets)
{
	int result = DONE;

	*targets = (struct targets){ 0 };
	for (; *names; names++) {
		uint64_t gpid;
		int status = parse_gpid(*names, &gpid);

		if (!status && add_target(targets, gpid, *names))
			status = fail(-ENOMEM, "%s", strerror(ENOMEM));
		if (!result)
			result = status;
		if (status == USAGE)
			return status;
	}
	if (selection->all || selection->user || selection->family) {
		int status = find_selected(selection, targets);

		if (!result)
			result = status;
	}
	return result;
}

void targets_free(struct targets *targets)
{
	free(targets->list);
	*targets = (struct targets){ 0 };
}

/* ---- applying the operation ---- */

struct pool {
	struct targets *targets;
	void (*act)(struct target *target, void *data);
	void *data;
	size_t next;		/* index of the next target, incremented atomically */
};

static void *pool_thread(void *argument)
{
	struct pool *pool = argument;
	size_t i;

	while ((i = __atomic_fetch_add(&pool->next, 1, __ATOMIC_RELAXED)) < pool->targets->count)
		pool->act(&pool->targets->list[i], pool->data);
	return NULL;
}

static const char *describe_error(const struct target *t)
{
	if (t->reason[0])
		return t->reason;
	switch (-t->error) {
	case ESRCH:
		return "no such process (see continuumctl ps)";
	case EPERM:
		return "permission denied: only its owner and root may do this";
	case ETIMEDOUT:
		return "unconfirmed: its host does not answer, so the request may or may not have arrived";
	case ENETDOWN:
		return "the node is not up (run continuumctl up)";
	default:
		return strerror(-t->error);
	}
}

int targets_each(struct targets *targets, void (*act)(struct target *target, void *data), void *data)
{
	struct pool pool = { .targets = targets, .act = act, .data = data };
	pthread_t threads[THREADS_MAX];
	size_t started = 0;
	int result = DONE;

	while (started < THREADS_MAX && started + 1 < targets->count &&
	       !pthread_create(&threads[started], NULL, pool_thread, &pool))
		started++;
	pool_thread(&pool);
	while (started)
		pthread_join(threads[--started], NULL);
	for (size_t i = 0; i < targets->count; i++) {
		const struct target *t = &targets->list[i];
		char text[CONTINUUM_GPID_MAX];
		int status;

		if (!t->error)
			continue;
		status = fail(t->error, "%s: %s",
			      t->name ? t->name : continuum_gpid_print(t->gpid,
								       text), describe_error(t));
		if (!result)
			result = status;
	}
	return result;
}
