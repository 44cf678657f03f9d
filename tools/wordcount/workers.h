/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Distributes jobs to workers across the cluster.
 *
 * A job is a range of chunks of the current wave. A worker is a child created by DIST_FORK, and
 * returns a struct crew_result. Only the first result of a job is used. If a worker or its node is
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

#define CREW_NODES	256u

/*
 * The result of a worker, 64 bytes.
 *
 * @job: index of the job
 * @error: 0, or the positive errno of a failure at chunk @chunk of the wave
 * @fetch_ns, @work_ns: time spent fetching blocks and processing them
 * @words, @bytes, @head, @tail: for wordcount, a struct words_span
 * @name: for map, the block that lists the output
 */
struct crew_result {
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
#define CREW_MAGIC	0x6b726f77u

enum crew_state { CREW_TODO, CREW_RUNNING, CREW_DONE };

/* A job covers chunks @first to @first + @count - 1 of the wave. */
struct crew_job {
	uint32_t first, count;
	uint32_t state;			/* enum crew_state */
	uint32_t tries;
	struct crew_result result;
};

struct crew_worker {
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
struct crew {
	int device;
	void *context;
	void (*work)(void *context, const struct crew_job *job, struct crew_result *result);
	int (*done)(void *context, const struct crew_job *job);
	void (*over)(void *context);
	struct chunks *chunks;
	uint64_t timeout_ns, total;

	struct crew_job *jobs;
	uint32_t job_count, done_count;
	uint32_t next;			/* the job whose result is delivered next */
	uint32_t batch;			/* maximum children per fork; reduced when forks fail */
	uint32_t *todo;			/* job of each child of the current fork */
	struct crew_worker *workers;
	uint32_t worker_count, worker_slots, running;
	uint64_t last_end, last_look, fork_failed, fork_tried;
	uint64_t chunks_done;
	bool hinted;			/* --timeout has been suggested */

	struct voice_node nodes[CREW_NODES];
	uint32_t node_count;
	struct voice_totals totals;
};

/**
 * crew_run() - process the whole file, one wave at a time
 * @crew: the pool
 * @o: the options
 *
 * This returns only in the controller.
 *
 * Return: 0 when all jobs are done, or -errno after reporting the error.
 */
int crew_run(struct crew *crew, const struct options *o);

/**
 * crew_report() - send the VOICE_NODE and VOICE_TOTALS frames
 * @crew: the pool
 */
void crew_report(struct crew *crew);

#endif /* WORDCOUNT_WORKERS_H */
