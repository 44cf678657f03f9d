// SPDX-License-Identifier: GPL-2.0
/*
 * The supervisor: generates programs, and keeps those that reach new code as parents of others.
 *
 *   kernel-fuzz run SEED SECONDS FILE      fuzz, and write the programs to FILE
 *   kernel-fuzz replay FILE                run the programs of FILE again
 *   kernel-fuzz fail-nth ...               see fail_nth.c
 *
 * SIGUSR2 ends a run after the current program.
 *
 * The seed fixes all random choices, but coverage also depends on timing, so two guided runs drift
 * apart. Each program is therefore logged before it runs, as a line of NAME:FLAGS:SEED words.
 */
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fuzzer.h"

#define CORPUS_MAX	1024
#define KILL_SECONDS	240	/* as long as the hung task detector waits */

struct shared *shared;
char self_path[PATH_MAX];

static struct program corpus[CORPUS_MAX];
static unsigned int corpus_count, programs;
static unsigned long sites;
static volatile sig_atomic_t stopping;

/* ---- programs ---- */

static struct step generate_step(void)
{
	struct step step = { .seed = random64() };
	unsigned int total = 0;

	for (unsigned int i = 0; i < op_count; i++)
		total += ops[i].weight;
	for (total = below(total); total >= ops[step.op].weight; step.op++)
		total -= ops[step.op].weight;
	step.flags |= one_in(3) ? STEP_ASYNC : 0;
	step.flags |= one_in(3) ? STEP_MUTATE : 0;
	step.flags |= one_in(6) ? STEP_FAULT : 0;
	return step;
}

static void generate_program(struct program *program)
{
	program->count = STEPS_MAX / 2 + below(STEPS_MAX / 2);
	for (unsigned int i = 0; i < program->count; i++)
		program->steps[i] = generate_step();
	if (!one_in(8))
		program->steps[0] = (struct step){ .seed = random64() };
}

static void mutate_program(struct program *program)
{
	if (!one_in(4))		/* another first job */
		program->steps[0].seed = random64();
	for (unsigned int n = 2 + below(12); n; n--) {
		const struct program *other = &corpus[below(corpus_count)];
		struct step *step = &program->steps[below(program->count)];

		switch (below(5)) {
		case 0:
			step->seed = random64();
			break;
		case 1:
			step->flags ^= 1u << below(3);
			break;
		case 2:
			*step = other->steps[below(other->count)];
			break;
		case 3:
			if (program->count < STEPS_MAX)
				program->steps[program->count++] = *step;
			/* fall through */
		default:
			*step = generate_step();
		}
	}
}

/* The file is not kept open, so that the executor cannot write to it. */
static void log_program(const char *path, const struct program *program)
{
	FILE *file = fopen(path, "ae");

	if (!file)
		die(path);
	for (const struct step *s = program->steps; s < program->steps + program->count; s++)
		fprintf(file, "%s:%u:%u ", ops[s->op].name, s->flags, s->seed);
	fputc('\n', file);
	fflush(file);
	fsync(fileno(file));
	fclose(file);
}

static void parse_program(char *line, struct program *program)
{
	struct step step;
	char name[32];
	int used;

	program->count = 0;
	while (program->count < STEPS_MAX &&
	       sscanf(line, " %31[^:]:%u:%u%n", name, &step.flags, &step.seed, &used) == 3) {
		for (step.op = 0; step.op < op_count && strcmp(ops[step.op].name, name); step.op++)
			;
		if (step.op == op_count) {
			fprintf(stderr, "unknown operation \"%s\"\n", name);
			exit(1);
		}
		program->steps[program->count++] = step;
		line += used;
	}
}

/* ---- execution ---- */

/* Reaps the process group @group. Returns false if it outlasts @seconds. */
static bool reap(pid_t group, bool leader_only, unsigned int seconds)
{
	double end = now() + seconds;
	pid_t pid;

	while ((pid = waitpid(leader_only ? group : -group, NULL, WNOHANG)) >= 0) {
		if (!pid && now() > end)
			return false;
		if (!pid)
			sleep_ms(30);
	}
	return true;
}

static void destroy_jobs(void)
{
	int fd = open_device();

	for (unsigned int i = 0; i < shared->gpid_count && i < GPIDS_MAX; i++) {
		struct ctm_target target = { .gpid = shared->gpids[i] };

		CALL(fd, CTM_IOC_DESTROY, &target);
	}
	shared->gpid_count = 0;
	close(fd);
}

/* Returns true if the program has reached new code. Exits if it has shown a fault. */
static bool execute(const struct program *program)
{
	unsigned long before = sites;
	pid_t executor = fork();

	if (executor < 0)
		die("fork");
	setpgid(executor, executor);
	if (!executor)
		run_program(program);
	programs++;
	reap(executor, true, PROGRAM_SECONDS);
	kill(-executor, SIGKILL);
	if (!reap(executor, false, KILL_SECONDS)) {
		printf("program %u: process group %d survives SIGKILL\n", programs, executor);
		exit(1);
	}
	destroy_jobs();
	if (shared->violation[0]) {
		printf("program %u: an ordinary user was granted %.100s\n", programs,
		       shared->violation);
		exit(1);
	}
	sites = count_sites();
	return sites > before;
}

static void fuzz(unsigned int seconds, const char *log)
{
	struct program program;

	for (double end = now() + seconds; now() < end && !stopping;) {
		if (!corpus_count || one_in(3)) {
			generate_program(&program);
		} else {
			program = corpus[below(corpus_count)];
			mutate_program(&program);
		}
		log_program(log, &program);
		if (!execute(&program))
			continue;
		corpus[corpus_count < CORPUS_MAX ? corpus_count++ : below(CORPUS_MAX)] = program;
	}
}

static void replay(const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	struct program program;
	char *text = NULL, *line;
	size_t room = 0;
	FILE *file = fdopen(fd, "r");

	if (!file || getdelim(&text, &room, 0, file) < 0)
		die(path);
	fclose(file);
	while (!stopping && (line = strsep(&text, "\n"))) {
		parse_program(line, &program);
		if (program.count)
			execute(&program);
	}
}

static void stop_soon(int sig)
{
	stopping = true;
}

static int supervise(char **argv, bool replaying)
{
	struct stat tally = { 0 };

	prctl(PR_SET_CHILD_SUBREAPER, 1);
	signal(SIGUSR2, stop_soon);
	sites = count_sites();
	if (!sites)
		puts("this module has no KCOV: the run is not guided");
	fflush(stdout);
	if (replaying) {
		replay(argv[0]);
	} else {
		seed_random(strtoull(argv[0], NULL, 0));
		fuzz(atoi(argv[1]), argv[2]);
	}
	for (unsigned int i = 0; i < REFUSALS_MAX && shared->refusals[i].count; i++)
		printf("not migrated: %u %.99s\n", shared->refusals[i].count,
		       shared->refusals[i].text);
	stat(JOB_TALLY, &tally);
	printf("job-steps=%ld ", tally.st_size * TALLY_STEPS);
	printf("programs=%u kept=%u calls=%lu accepted=%lu started=%lu migrated=%lu restored=%lu\n",
	       programs, corpus_count, shared->calls, shared->accepted, shared->started,
	       shared->migrated, shared->restored);
	return 0;
}

int main(int argc, char **argv)
{
	const char *mode = argc > 1 ? argv[1] : "";
	bool job = !strcmp(mode, "job") || !strcmp(mode, "fail-nth-job");

	/* Shared memory would keep a job from forking across nodes. */
	shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE,
		      MAP_ANONYMOUS | (job ? MAP_PRIVATE : MAP_SHARED), -1, 0);
	if (shared == MAP_FAILED)
		die("mmap");
	if (job)
		return argc == 3 ? job_main(strtoul(argv[2], NULL, 0)) : fail_nth_job();
	if (!realpath(argv[0], self_path))
		die(argv[0]);
	if (argc == 5 && !strcmp(mode, "run"))
		return supervise(argv + 2, false);
	if (argc == 3 && !strcmp(mode, "replay"))
		return supervise(argv + 2, true);
	if (argc == 6 && !strcmp(mode, "fail-nth"))
		return fail_nth_main(argv + 2);
	fputs("this program runs in the lab; start it with selftests/vm/fuzz\n", stderr);
	return 2;
}
