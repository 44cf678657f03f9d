/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The kernel fuzzer. It runs on a lab node; selftests/vm/fuzz starts it.
 *
 *   supervisor (root)    generates programs, owns the KCOV buffers, cleans up     supervisor.c
 *     executor (user)    runs one program on several threads; is also the deputy  executor.c
 *       jobs (user)      Continuum processes that make random calls of their own  job.c
 *
 * A program is a list of steps. All arguments of a step derive from its seed, so a program is
 * short to write down, and a mutation of one step leaves the others as they are.
 */
#ifndef FUZZER_H
#define FUZZER_H

#include <linux/continuum.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ARRAY_SIZE(a)	(sizeof(a) / sizeof((a)[0]))
#define PICK(a)		((a)[below(ARRAY_SIZE(a))])

#define FUZZ_UID	65534
#define THREADS		4
#define SLOTS		3		/* device files, jobs and blocks of one program */
#define STEPS_MAX	48
#define GPIDS_MAX	64
#define TEXT_MAX	(8u << 20)	/* upper bound for the size of the module's code */
#define JOB_KCOV_FD	3

#define STEP_ASYNC	(1u << 0)	/* the next step starts before this one has returned */
#define STEP_MUTATE	(1u << 1)	/* damage the arguments */

struct step {
	unsigned int op, flags, seed;
};

struct program {
	unsigned int count;
	struct step steps[STEPS_MAX];
};

/* An operation. @weight is its share of the generated steps. */
struct op {
	const char *name;
	void (*run)(void);
	unsigned int weight;
};

/* Memory that the supervisor shares with the executor. */
struct shared {
	unsigned long calls, accepted;	/* requests made, and those that succeeded */
	unsigned long started, migrated, restored;
	unsigned long sites;		/* bits set in @reached */
	unsigned int gpid_count;	/* processes that the supervisor must destroy */
	uint64_t gpids[GPIDS_MAX];
	char violation[128];		/* a privileged request that was granted */
	uint8_t reached[TEXT_MAX / 8];
};

extern struct shared *shared;
extern const struct op ops[];
extern const unsigned int op_count;
extern char self_path[];

#define COUNT(field)	__atomic_fetch_add(&shared->field, 1, __ATOMIC_RELAXED)

/* common.c. The generator's state and @mutating belong to the calling thread. */
extern __thread bool mutating;
void seed_random(uint64_t seed);
uint64_t random64(void);
unsigned int below(unsigned int limit);
bool one_in(unsigned int n);
void mutate(void *data, size_t size);
void *pick_buffer(size_t size);
void pick_node(char name[CTM_NAME_MAX]);
int call(int fd, unsigned int nr, void *arg, size_t size);
int open_device(void);
void become_user(void);
void catch_signal(int sig);
void sleep_ms(unsigned int ms);
double now(void);
void die(const char *what) __attribute__((noreturn));
#define CALL(fd, nr, arg)	call(fd, nr, arg, sizeof(*(arg)))

/* coverage.c. There is a buffer for each thread of the executor, and then one for each job. */
bool coverage_open(void);
int coverage_fd(unsigned int buffer);
void coverage_enable(int fd);
void coverage_collect(unsigned int buffer);
void coverage_save(const char *path);

/* calls.c: requests that both the executor and the jobs make. */
void call_query(int fd, uint64_t gpid);
void call_control(int fd, uint64_t gpid);
void call_migrate(int fd, uint64_t gpid);
void call_place(int fd);
void call_blocks(int fd);
void call_forbidden(int fd);
void call_any(int fd);
void call_netlink(void);
void call_file(int fd);

/* home.c: calls of a job that its home makes or answers, or that bring it home. */
void create_socket(void);
void call_socket(int fd);
void call_path(void);
void call_at_home(void);

/* image.c */
struct image {
	struct ctm_checkpoint header;
	size_t size;
	char data[];
};

struct image *image_dump(uint64_t gpid, bool to_file);
uint64_t image_restore(int fd, const struct image *image, unsigned int flags);

void run_program(const struct program *program) __attribute__((noreturn));
int job_main(unsigned int seed);
int fail_nth_main(char **argv);
int fail_nth_job(void);

#endif /* FUZZER_H */
