/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The kernel fuzzer. It runs on a lab node; selftests/vm/fuzz starts it.
 *
 *   supervisor (root)    generates programs, reads the coverage, cleans up        supervisor.c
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
#define STEPS_MAX	96
#define PROGRAM_SECONDS	30
#define GPIDS_MAX	64
#define REFUSALS_MAX	128
#define JOB_FDS		16		/* a job uses the descriptors below this */
#define JOB_SIGNAL	40
#define JOB_TALLY	"/tmp/kernel-fuzz.tally"	/* has a byte for each TALLY_STEPS of a job */
#define TALLY_STEPS	32

#define STEP_ASYNC	(1u << 0)	/* the next step starts before this one has returned */
#define STEP_MUTATE	(1u << 1)	/* damage the arguments */
#define STEP_FAULT	(1u << 2)	/* fail one of the thread's next allocations */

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
	unsigned int gpid_count;	/* processes that the supervisor must destroy */
	uint64_t gpids[GPIDS_MAX];
	char violation[128];		/* a privileged request that was granted */
	struct refusal {		/* why migrations have failed */
		unsigned int count;
		char text[100];
	} refusals[REFUSALS_MAX];
};

extern struct shared *shared;
extern const struct op ops[];
extern const unsigned int op_count;
extern char self_path[];

#define COUNT(field)	__atomic_fetch_add(&shared->field, 1, __ATOMIC_RELAXED)

/* common.c. The generator's state and @mutating belong to the calling thread. */
extern __thread bool mutating;
extern bool reckless;	/* also do what ends a job, or keeps it from migrating */
void seed_random(uint64_t seed);
uint64_t random64(void);
unsigned int below(unsigned int limit);
bool one_in(unsigned int n);
void mutate(void *data, size_t size);
void *pick_buffer(size_t size);
void pick_node(char name[CTM_NAME_MAX]);
int call(int fd, unsigned int nr, void *arg, size_t size);
void inject_fault(bool on);
int open_device(void);
void become_user(void);
void catch_signal(int sig);
void sleep_ms(unsigned int ms);
double now(void);
void die(const char *what) __attribute__((noreturn));
#define CALL(fd, nr, arg)	call(fd, nr, arg, sizeof(*(arg)))

/* coverage.c */
unsigned long count_sites(void);

/* calls.c: requests that both the executor and the jobs make. */
void call_query(int fd, uint64_t gpid);
void call_control(int fd, uint64_t gpid);
void call_migrate(int fd, uint64_t gpid);
void call_leave(int fd, uint64_t gpid);
void call_place(int fd);
void call_blocks(int fd);
void call_forbidden(int fd);
void call_any(int fd);
void call_netlink(void);
void call_file(int fd);

/* home.c: calls of a job that its home makes or answers, or that bring it home. */
void create_socket(void);
void send_descriptor(int fd);
void call_socket(int fd);
void call_path(void);
void call_names(void);
void call_at_home(void);

/* state.c */
void create_file(void);
void fill_memory(void);
void change_memory(void);
void change_task(void);
void block_in_call(void);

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
