/* SPDX-License-Identifier: GPL-2.0 */
/*
 * continuum-protect: does one duty for one protected job, as a child of continuumd.
 *
 * It runs as root, and may wait for storage and for the job's files, which continuumd must not.
 */
#ifndef PROTECT_JOB_H
#define PROTECT_JOB_H

#include <signal.h>

#include "common/config.h"
#include "lib/continuum.h"

#define NS_PER_MS	1000000ull
#define NS_PER_S	1000000000ull

struct job {
	uint64_t gpid;
	uint32_t epoch;
	char name[CONTINUUM_GPID_MAX];
	const char *config_path;
	struct config config;
	pid_t daemon;
	int device;
	struct ctm_protect known;	/* the result of the last successful job_call() */
	char why[4 * CTM_REASON_MAX];	/* the cause of the last error */
};

extern struct job job;
extern volatile sig_atomic_t stopping;	/* continuumd has sent SIGTERM */

/* Issue CTM_IOC_PROTECT with job.known as the argument.  Returns 0 or -errno. */
int job_call(enum ctm_protect_op op);
/* See CTM_PROTECT_OUTDATED.  The helper at home sets it, and the one on the host asks. */
void job_set_outdated(bool outdated);
bool job_is_outdated(void);

/* Return the serial of the last checkpoint that this node knows of. Any thread may ask. */
uint64_t job_last_checkpoint(void);

/* Issue an operation whose only input is a text.  Any thread may call this. */
int job_tell(enum ctm_protect_op op, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Set job.why.  Returns @error. */
int job_fail(int error, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Return @memory, or exit if it is NULL. */
void *must(void *memory);

/* Make room for @more elements after the first @count of the array *@items.  Returns the first. */
void *grow(void *items, size_t count, size_t more, size_t size);

/* Do so many bytes leave half of the free space of the file system of @fd? */
bool may_fill(int fd, uint64_t bytes);

uint64_t clock_ns(int clock);

/* Sleep, unless the program is stopping. */
void rest_ms(uint64_t ms);

/* Have this program killed when continuumd ends, and exit if that has happened. */
void end_with_daemon(void);

/* Wait for a restart that has outlived the last continuumd. */
void await_restart(void);

/* At home: get the right to run the job; see common/claim.h.  -ESTALE: it has another home. */
int job_claim(void);

/* Has this node had its permit without a lapse since job_claim()? */
bool job_is_claimed(void);

/* The duties.  Each returns the program's exit status. */
int save_regularly(void);
int restart(void);

#endif /* PROTECT_JOB_H */
