/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Distributes jobs to workers across the cluster.
 *
 * A job is a range of chunks of the current wave. A worker is a child created by DIST_FORK, and
 * returns a struct pool_result. Only the first result of a job is used. If a worker or its node is
 * lost, the job goes to another worker, up to a limited number of attempts.
 */
#ifndef WORDCOUNT_WORKERS_H
#define WORDCOUNT_WORKERS_H

#include <stdbool.h>
#include <stdint.h>

#include "../lib/continuum.h"
#include "chunks.h"
#include "options.h"
#include "frames.h"

#define POOL_NODES	256u

/*
 * The result of a worker, 64 bytes.
 *
 * @job: index of the job
 * @error: 0, or the positive errno of a failure at chunk @chunk of the wave
 * @fetch_ns, @work_ns: time spent fetching blocks and processing them
 * @words, @bytes, @head, @tail: for wordcount, a struct words_span
 * @name: for map, the block that lists the output
 */
struct pool_result {
	uint32_t magic;
	uint32_t job;
	uint32_t error;
	uint32_t chunk;
	uint64_t fetch_ns, work_ns;
	union {
		struct {
			uint64_t words, bytes;
			uint8_t head, tail, pad[14];
		};
		uint8_t name[CTM_BLOCK_NAME];
	};
};
#define POOL_MAGIC	0x6b726f77u

enum pool_state { JOB_TODO, JOB_RUNNING, JOB_DONE };

/* A job covers chunks @first to @first + @count - 1 of the wave. */
struct pool_job {
	uint32_t first, count;
	uint32_t state;			/* enum pool_state */
	uint32_t tries;
	struct pool_result result;
};

struct pool_worker {
	uint64_t gpid;
	uint64_t since;			/* clock_ns() of its start */
	uint32_t node, job;
	bool gone;			/* it has ended or was abandoned */
};

/*
 * A pool of workers. The fields from @jobs on are private.
 *
 * @work: runs in a worker; does @job and fills in @result
 * @done: runs in the controller for each result, in file order; returns 0 or a reported -errno
 * @over: runs in the controller after each wave; may be NULL
 * @chunks: the input, not yet opened
 * @timeout_ns: a worker that takes longer is destroyed; 0 for no limit
 * @total: number of chunks in the file, for progress reports
 */
struct pool {
	int device;
	void *context;
	void (*work)(void *context, const struct pool_job *job, struct pool_result *result);
	int (*done)(void *context, const struct pool_job *job);
	void (*over)(void *context);
	struct chunks *chunks;
	uint64_t timeout_ns, total;

	struct pool_job *jobs;
	uint32_t job_count, done_count;
	uint32_t next;			/* the job whose result is delivered next */
	uint32_t batch;			/* maximum children per fork; reduced when forks fail */
	uint32_t *todo;			/* job of each child of the current fork */
	struct pool_worker *workers;
	uint32_t worker_count, worker_slots, running;
	uint64_t last_end, last_look, fork_failed, fork_tried;
	uint64_t chunks_done;
	bool hinted;			/* --timeout has been suggested */

	struct frame_node nodes[POOL_NODES];
	uint32_t node_count;
	struct frame_totals totals;
};

/**
 * pool_run() - process the whole file, one wave at a time
 * @pool: the pool
 * @o: the options
 *
 * This returns only in the controller.
 *
 * Return: 0 when all jobs are done, or -errno after reporting the error.
 */
int pool_run(struct pool *pool, const struct options *o);

/**
 * pool_report() - send the FRAME_NODE and FRAME_TOTALS frames
 * @pool: the pool
 */
void pool_report(struct pool *pool);

#endif /* WORDCOUNT_WORKERS_H */
