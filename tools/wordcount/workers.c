// SPDX-License-Identifier: GPL-2.0
/*
 * Distributes jobs to workers across the cluster, and retries the jobs that fail.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "workers.h"

#define SEC		1000000000ull
#define MS		1000000ull

/* maximum live workers; a family may have 4,096 processes */
#define AT_ONCE		4000u
#define TRIES		8u		/* attempts per job before the whole run fails */
#define FORK_PATIENCE	(90 * SEC)	/* give up if forks fail this long with no live worker */
#define FORK_PAUSE	(1 * SEC)
#define LOOK_EVERY	(2 * SEC)	/* interval for probing nodes with silent workers */
#define LONG_SILENCE	(300 * SEC)	/* suggest --timeout if no worker ends this long */

static void show_progress(const struct pool *pool, enum frame_phase phase)
{
	frame_send_progress(phase, pool->chunks->first + pool->chunks_done, pool->total);
}

/* ---- jobs ---- */

static int report_error(int error, const char *what, const char *reason)
{
	frame_message("%s: %s", what, reason && reason[0] ? reason : strerror(-error));
	return error;
}

static int create_jobs(struct pool *pool, uint32_t count, uint32_t workers)
{
	uint32_t jobs = workers < count ? workers : count;

	pool->jobs = calloc(jobs, sizeof(*pool->jobs));
	pool->todo = calloc(jobs, sizeof(*pool->todo));
	if (!pool->jobs || !pool->todo)
		return report_error(-ENOMEM, "jobs", NULL);
	for (uint32_t i = 0; i < jobs; i++) {
		uint32_t first = (uint32_t)((uint64_t)i * count / jobs);

		pool->jobs[i].first = first;
		pool->jobs[i].count = (uint32_t)((uint64_t)(i + 1) * count / jobs) - first;
	}
	pool->job_count = jobs;
	pool->done_count = 0;
	return 0;
}

static int requeue_job(struct pool *pool, uint32_t number, const char *why)
{
	struct pool_job *job = &pool->jobs[number];

	if (job->state != JOB_RUNNING)
		return 0;
	job->state = JOB_TODO;
	pool->totals.again++;
	if (++job->tries < TRIES)
		return 0;
	frame_message("chunks %llu to %llu: tried %u times; the last worker: %s",
		      (unsigned long long)pool->chunks->first + job->first,
		   (unsigned long long)pool->chunks->first + job->first + job->count - 1, TRIES, why);
	return -EIO;
}

/* ---- forks ---- */

static struct pool_worker *add_worker(struct pool *pool)
{
	if (pool->worker_count == pool->worker_slots) {
		uint32_t slots = pool->worker_slots ? 2 * pool->worker_slots : 1024;
		struct pool_worker *list = reallocarray(pool->workers, slots, sizeof(*list));

		if (!list)
			return NULL;
		pool->workers = list;
		pool->worker_slots = slots;
	}
	return &pool->workers[pool->worker_count++];
}

static void __attribute__((noreturn)) run_worker(struct pool *pool, uint32_t number)
{
	struct pool_result result = { .magic = POOL_MAGIC, .job = number };

	_Static_assert(sizeof(result) == CTM_RESULT_MAX, "a result");
	pool->work(pool->context, &pool->jobs[number], &result);
	_exit(continuum_result(pool->device, &result, sizeof(result)) || result.error);
}

static bool is_permanent_error(int error)
{
	return error == -EOPNOTSUPP || error == -ESRCH || error == -ETIME || error == -EINVAL ||
	       error == -EPERM || error == -ENOTTY || error == -E2BIG || error == -EFAULT;
}

static uint32_t choose_jobs(struct pool *pool)
{
	uint32_t room = pool->running < AT_ONCE ? AT_ONCE - pool->running : 0, count = 0;

	if (room > pool->batch)
		room = pool->batch;
	for (uint32_t i = 0; i < pool->job_count && count < room; i++)
		if (pool->jobs[i].state == JOB_TODO)
			pool->todo[count++] = i;
	return count;
}

static int register_workers(struct pool *pool, const struct ctm_fork_child *children,
			    uint32_t count)
{
	uint64_t now = clock_ns();

	for (uint32_t i = 0; i < count; i++) {
		struct pool_worker *worker;

		if (children[i].error)
			continue;
		worker = add_worker(pool);
		if (!worker)
			return report_error(-ENOMEM, "workers", NULL);
		*worker = (struct pool_worker){
			.gpid = children[i].gpid, .node = children[i].node, .since = now,
			.job = pool->todo[i],
		};
		pool->jobs[pool->todo[i]].state = JOB_RUNNING;
		pool->running++;
		pool->totals.workers++;
	}
	pool->last_end = now;
	return 0;
}

/* Fork workers for as many unassigned jobs as possible. Return: 0 or -errno. */
static int fork_workers(struct pool *pool)
{
	char reason[CTM_REASON_MAX] = "";
	uint32_t count = choose_jobs(pool), index = 0;
	struct ctm_fork_child *children;
	uint64_t begin = clock_ns();
	int made, error;

	if (!count || (pool->fork_failed && begin - pool->fork_tried < FORK_PAUSE))
		return 0;
	children = calloc(count, sizeof(*children));
	if (!children)
		return report_error(-ENOMEM, "fork", NULL);
	show_progress(pool, PHASE_FORK);
	made = continuum_dist_fork(pool->device, children, count, NULL, 0, &index, reason);
	if (!made)
		run_worker(pool, pool->todo[index]);
	error = made > 0 ? register_workers(pool, children, count) : 0;
	free(children);
	pool->totals.phase_ns[PHASE_FORK] += clock_ns() - begin;
	if (made > 0 && (uint32_t)made == count) {
		pool->fork_failed = 0;
		pool->batch = pool->batch > CTM_FORK_MAX / 2 ? CTM_FORK_MAX : 2 * pool->batch;
		return error;
	}
	if (made < 0 && count > 1)
		pool->batch = count / 2;
	pool->fork_tried = made < 0 && count > 1 ? 0 : clock_ns();
	if (made > 0 || pool->running || !pool->fork_failed)
		pool->fork_failed = clock_ns();
	if (error || made > 0)
		return error;
	if (is_permanent_error(made) || (!pool->running && clock_ns() - pool->fork_failed > FORK_PATIENCE))
		return report_error(made, "fork", reason);
	return 0;
}

/* ---- collecting results ---- */

static struct pool_worker *find_worker(struct pool *pool, uint64_t gpid)
{
	for (uint32_t i = pool->worker_count; i--;)
		if (pool->workers[i].gpid == gpid)
			return &pool->workers[i];
	return NULL;
}

static struct frame_node *find_node(struct pool *pool, const char *name)
{
	uint32_t i = 0;

	while (i < pool->node_count && strncmp(pool->nodes[i].name, name, sizeof(pool->nodes[i].name)))
		i++;
	if (i == POOL_NODES)
		return NULL;
	if (i == pool->node_count) {
		snprintf(pool->nodes[i].name, sizeof(pool->nodes[i].name), "%.63s", name);
		pool->node_count++;
	}
	return &pool->nodes[i];
}

/* Deliver the available results in file order. */
static int take_in_order(struct pool *pool)
{
	int error = 0;

	while (!error && pool->next < pool->job_count && pool->jobs[pool->next].state == JOB_DONE)
		error = pool->done(pool->context, &pool->jobs[pool->next++]);
	return error;
}

static int take_result(struct pool *pool, struct pool_job *job, const struct pool_result *result,
		       const char *host)
{
	struct frame_node *node = find_node(pool, host);

	job->state = JOB_DONE;
	job->result = *result;
	pool->done_count++;
	pool->chunks_done += job->count;
	if (node) {
		node->workers++;
		node->chunks += job->count;
		node->bytes += chunks_bytes(pool->chunks, job->first, job->count);
		node->fetch_ns += result->fetch_ns;
		node->work_ns += result->work_ns;
	}
	show_progress(pool, PHASE_WORK);
	return take_in_order(pool);
}

/* A worker has reported that no node holds this chunk any more. */
static int put_again(struct pool *pool, uint32_t chunk)
{
	return chunk < pool->chunks->count ? chunks_again(pool->chunks, chunk) : -EIO;
}

static const char *end_text(const struct ctm_wait *record)
{
	static const char *const ends[] = {
		[CTM_END_EXIT] = "it ended without a result", [CTM_END_SIGNAL] = "killed by a signal",
		[CTM_END_HOST_LOST] = "its host was lost", [CTM_END_TTL] = "its time to live expired",
		[CTM_END_LEASE] = "its lease ran out", [CTM_END_DESTROYED] = "destroyed",
		[CTM_END_INCOMPLETE] = "its host or its home has failed it",
	};

	return record->end < sizeof(ends) / sizeof(ends[0]) && ends[record->end] ? ends[record->end] :
	       "it ended";
}

/* Handle the exit of a worker: accept its result, or requeue its job. */
static int handle_exit(struct pool *pool, const struct ctm_wait *record)
{
	struct pool_worker *worker = find_worker(pool, record->gpid);
	struct pool_result result;
	struct pool_job *job;
	bool was_gone;
	int error;

	if (!worker)
		return 0;
	was_gone = worker->gone;
	if (!was_gone)
		pool->running--;
	worker->gone = true;
	job = &pool->jobs[worker->job];
	if (job->state == JOB_DONE)
		return 0;
	memcpy(&result, record->result, sizeof(result));
	if (record->end == CTM_END_INCOMPLETE || record->result_len != sizeof(result) ||
	    result.magic != POOL_MAGIC || result.job != worker->job)
		return was_gone ? 0 : requeue_job(pool, worker->job, end_text(record));
	if (!result.error)
		return take_result(pool, job, &result, record->host_name);
	if (result.error == ENOENT || result.error == EUCLEAN) {
		error = put_again(pool, result.chunk);
		if (error)
			return error;
		job->tries = 0;		/* this is progress; chunks_again() has its own limit */
	}
	return was_gone ? 0 : requeue_job(pool, worker->job, strerror((int)result.error));
}

/* Handle all available exit records. Return: their number, or -errno. */
static int collect_exits(struct pool *pool)
{
	struct ctm_wait record;
	int error, count = 0;

	for (;;) {
		error = continuum_wait(pool->device, 0, CTM_WAIT_CHILD | CTM_WAIT_NOHANG, &record);
		if (error == -EINTR)
			continue;
		/* If the home node does not answer, nothing is lost. The caller retries soon. */
		if (error == -EAGAIN || error == -ECHILD || error == -EHOSTUNREACH ||
		    error == -ETIMEDOUT || error == -ECONNRESET)
			return count;
		if (error)
			return report_error(error, "wait", NULL);
		error = handle_exit(pool, &record);
		if (error)
			return error;
		pool->last_end = clock_ns();
		count++;
	}
}

/* ---- unresponsive workers ---- */

static int abandon_worker(struct pool *pool, struct pool_worker *worker, const char *why)
{
	worker->gone = true;
	pool->running--;
	return requeue_job(pool, worker->job, why);
}

/* A node does not answer, so give up on all of its workers. */
static int abandon_node(struct pool *pool, uint32_t node)
{
	uint32_t count = 0;
	int error = 0;

	for (uint32_t i = 0; i < pool->worker_count && !error; i++)
		if (!pool->workers[i].gone && pool->workers[i].node == node) {
			error = abandon_worker(pool, &pool->workers[i], "its node does not answer");
			count++;
		}
	frame_message("a node does not answer: the jobs of its %u workers are given to others", count);
	return error;
}

static int probe_worker(struct pool *pool, struct pool_worker *worker)
{
	struct ctm_info info;
	int error = continuum_info(pool->device, worker->gpid, &info);

	if (error == -ESRCH)
		return abandon_worker(pool, worker, "it is gone");
	if (error == -EHOSTUNREACH || error == -ETIMEDOUT || (!error && info.state == CTM_STATE_LIMBO))
		return abandon_node(pool, worker->node);
	return 0;
}

/* If no worker has ended for a while, probe one worker on each node. */
static int probe_nodes(struct pool *pool)
{
	uint32_t seen[POOL_NODES], count = 0, i, k;
	uint64_t now = clock_ns();
	int error = 0;

	if (now - pool->last_end < LOOK_EVERY || now - pool->last_look < LOOK_EVERY)
		return 0;
	for (i = 0; i < pool->worker_count && !error; i++) {
		struct pool_worker *worker = &pool->workers[i];

		if (worker->gone)
			continue;
		for (k = 0; k < count && seen[k] != worker->node; k++)
			;
		if (k < count || count == POOL_NODES)
			continue;
		seen[count++] = worker->node;
		error = probe_worker(pool, worker);
	}
	pool->last_look = clock_ns();
	return error;
}

/* Only the user knows how long a job may take, so suggest --timeout instead of killing workers. */
static void hint_at_timeout(struct pool *pool)
{
	if (pool->hinted || !pool->running || clock_ns() - pool->last_end < LONG_SILENCE)
		return;
	pool->hinted = true;
	frame_message("no worker has ended for %llu minutes; use --timeout T to give the jobs of hung workers to others",
		      LONG_SILENCE / SEC / 60);
}

static int destroy_overdue(struct pool *pool)
{
	uint64_t now = clock_ns();
	int error = 0;

	if (!pool->timeout_ns) {
		hint_at_timeout(pool);
		return 0;
	}
	for (uint32_t i = 0; i < pool->worker_count && !error; i++) {
		struct pool_worker *worker = &pool->workers[i];

		if (worker->gone || now - worker->since < pool->timeout_ns)
			continue;
		frame_message("a worker has not answered for %llu s: it is destroyed, and its job is given to another",
			      (unsigned long long)((now - worker->since) / SEC));
		continuum_destroy(pool->device, worker->gpid, NULL);
		error = abandon_worker(pool, worker, "it did not answer in time");
	}
	return error;
}

/* ---- main loop ---- */

static void pause_for(uint64_t ns)
{
	struct timespec t = { .tv_nsec = (long)ns };

	nanosleep(&t, NULL);
}

static int run_jobs(struct pool *pool)
{
	uint64_t pause = 2 * MS;
	int error, ends;

	while (pool->done_count < pool->job_count) {
		error = fork_workers(pool);
		ends = error ? error : collect_exits(pool);
		if (ends < 0)
			return ends;
		if (ends) {
			pause = 2 * MS;
			continue;
		}
		error = probe_nodes(pool);
		if (!error)
			error = destroy_overdue(pool);
		if (error)
			return error;
		pause_for(pause);
		pause = pause < 50 * MS ? 2 * pause : pause;
	}
	return 0;
}

static int run_wave(struct pool *pool, uint32_t workers)
{
	uint64_t begin = clock_ns(), forked = pool->totals.phase_ns[PHASE_FORK];
	uint32_t count = pool->chunks->count;
	int error;

	if (!count)
		return 0;
	pool->chunks_done = 0;
	pool->next = 0;
	pool->worker_count = pool->running = 0;
	pool->fork_failed = 0;
	pool->batch = CTM_FORK_MAX;
	pool->last_end = pool->last_look = begin;
	error = create_jobs(pool, count, workers);
	if (!error)
		error = run_jobs(pool);
	free(pool->jobs);
	free(pool->todo);
	pool->jobs = NULL;
	pool->todo = NULL;
	pool->totals.waves++;
	pool->totals.chunks += count;
	pool->totals.phase_ns[PHASE_WORK] += clock_ns() - begin -
					     (pool->totals.phase_ns[PHASE_FORK] - forked);
	return error;
}

int pool_run(struct pool *pool, const struct options *o)
{
	struct chunks *chunks = pool->chunks;
	uint64_t begin = clock_ns();
	int error = chunks_open(chunks);

	pool->total = (chunks->total + o->chunk - 1) / o->chunk;
	while (!error && !chunks->over) {
		uint64_t put = clock_ns();

		error = chunks_next(chunks);
		pool->totals.phase_ns[PHASE_PUT] += clock_ns() - put;
		if (!error)
			error = run_wave(pool, options_share(o, chunks->count, pool->total));
		if (pool->over)
			pool->over(pool->context);
	}
	if (!error)
		error = chunks_close(chunks);
	pool->totals.bytes = chunks->bytes;
	pool->totals.total_ns = clock_ns() - begin;
	return error;
}

void pool_report(struct pool *pool)
{
	for (uint32_t i = 0; i < pool->node_count; i++)
		frame_send(FRAME_NODE, &pool->nodes[i], sizeof(pool->nodes[i]));
	frame_send(FRAME_TOTALS, &pool->totals, sizeof(pool->totals));
}
