// SPDX-License-Identifier: GPL-2.0
/*
 * The fuzzing loop of all targets: mutate a random seed input, run it, and print KTAP.
 *
 *   TARGET [-n EXECUTIONS] [-t SECONDS] DIRECTORY...
 *
 * The seed inputs are the files in the directories. The run ends when both limits are reached; each
 * defaults to 0. Execution N depends only on SEED and N. SEED=n in the environment repeats a run,
 * and adding AT=n repeats only execution n. A failing input is saved.
 *
 * libFuzzer would add coverage guidance, but its runtime is not always installed with clang, and
 * its findings cannot be reproduced from a seed alone.
 */
#include <dirent.h>
#include <sanitizer/asan_interface.h>
#include <sanitizer/common_interface_defs.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include "../lib/ktap.h"
#include "fuzz.h"

#define SEEDS_MAX	256

static struct seed { u8 *bytes; size_t len; char name[256]; } seeds[SEEDS_MAX];
static unsigned int nseeds;

static u8 input[2 * FUZZ_MAX] __attribute__((aligned(8)));
static size_t input_len;
static u64 seed, at;
static const char *target;

/* ---- what targets use ---- */

const u8 *fuzz_seed(struct rng *r, size_t *len)
{
	const struct seed *s = &seeds[rng_below(r, nseeds)];

	*len = s->len;
	return s->bytes;
}

bool fuzz_each_seed(unsigned int i, u8 **bytes, size_t *len, const char **name)
{
	if (i >= nseeds)
		return false;
	*bytes = seeds[i].bytes;
	*len = seeds[i].len;
	*name = seeds[i].name;
	return true;
}

void fuzz_wrong(const char *format, ...)
{
	va_list args;

	printf("# ");
	va_start(args, format);
	vprintf(format, args);
	va_end(args);
	printf("\n");
	abort();
}

__attribute__((weak)) void fuzz_begin(void)
{
}

__attribute__((weak)) size_t fuzz_change(struct rng *r, u8 *b, size_t len)
{
	unsigned int n = 1 + rng_below(r, 8);
	u32 v;

	while (n--) {
		size_t where = rng_below(r, len);

		switch (rng_below(r, 5)) {
		case 0:
			b[where] ^= 1 << rng_below(r, 8);
			break;
		case 1:
			b[where] = rng_next(r);
			break;
		case 2:
			v = rng_percent(r, 50) ? (u32)-1 << rng_below(r, 32) : rng_below(r, 70000);
			where &= ~(size_t)3;
			memcpy(b + where, &v, len - where < 4 ? len - where : 4);
			break;
		case 3:
			b[where] = b[rng_below(r, len)];
			break;
		default:
			if (rng_percent(r, 10))
				len = where + 1;
		}
	}
	return len;
}

/* ---- seeds ---- */

static void read_seed(const char *dir, const char *name)
{
	struct seed *s = &seeds[nseeds];
	char path[4096];
	FILE *f;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	f = fopen(path, "r");
	if (!f)
		return;
	s->bytes = malloc(2 * FUZZ_MAX);
	s->len = fread(s->bytes, 1, FUZZ_MAX, f);
	snprintf(s->name, sizeof(s->name), "%s", name);
	nseeds += s->len > 0;
	fclose(f);
}

static int visible(const struct dirent *e)
{
	return e->d_name[0] != '.';
}

/* Read the seeds in name order, so that runs are reproducible. */
static void read_seeds(const char *dir)
{
	struct dirent **list;
	int n = scandir(dir, &list, visible, alphasort), i;

	for (i = 0; i < n; i++) {
		if (nseeds < SEEDS_MAX)
			read_seed(dir, list[i]->d_name);
		free(list[i]);
	}
	if (n >= 0)
		free(list);
}

/* ---- the loop ---- */

static void keep(void)
{
	char path[300];
	FILE *f;

	__asan_unpoison_memory_region(input, sizeof(input));
	snprintf(path, sizeof(path), "crash-%s", target);
	f = fopen(path, "w");
	if (f) {
		fwrite(input, 1, input_len, f);
		fclose(f);
	}
	ktap_note("SEED=%llu AT=%llu repeats it; its input is in %s",
		  (unsigned long long)seed, (unsigned long long)at, path);
	ktap_result(1, target, 0);
	fflush(stdout);
}

static void on_abort(int sig)
{
	keep();
	_exit(128 + sig);
}

static bool execute(void)
{
	struct rng r = { seed };
	const u8 *from;

	/* Decorrelate consecutive executions. */
	r.state = rng_next(&r) ^ at * 0xd1342543de82ef95ull;
	rng_next(&r);
	from = fuzz_seed(&r, &input_len);
	memcpy(input, from, input_len);
	input_len = fuzz_change(&r, input, input_len);
	return fuzz_one(input, input_len);
}

static double now(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec + t.tv_nsec / 1e9;
}

static void run(u64 executions, double seconds)
{
	double began = now(), took = 0;
	u64 accepted = 0;

	for (at = 0; at < executions || took < seconds; at++) {
		accepted += execute();
		if (at % 256 == 255)
			took = now() - began;
	}
	took = now() - began;
	printf("# %s: %llu executions, %.0f a second, %.1f %% accepted, %u seeds, SEED=%llu\n", target,
	       (unsigned long long)at, at / took, 100.0 * accepted / at, nseeds, (unsigned long long)seed);
	if (!accepted)
		fuzz_wrong("%s: nothing is accepted: that tests little", target);
}

int main(int argc, char **argv)
{
	const char *only = getenv("AT"), *slash = strrchr(argv[0], '/');
	double seconds = 0;
	u64 executions = 0;
	int option;

	target = slash ? slash + 1 : argv[0];
	while ((option = getopt(argc, argv, "n:t:")) > 0) {
		if (option == 'n')
			executions = strtoull(optarg, NULL, 0);
		else if (option == 't')
			seconds = atof(optarg);
		else
			return 2;
	}
	while (optind < argc)
		read_seeds(argv[optind++]);
	if (!nseeds || (!executions && !seconds && !only))
		return 2;
	__sanitizer_set_death_callback(keep);
	signal(SIGABRT, on_abort);
	seed = rng_seed(time(NULL));
	ktap_begin(1);
	fuzz_begin();
	if (only) {
		at = strtoull(only, NULL, 0);
		printf("# %s\n", execute() ? "accepted" : "refused");
	} else {
		run(executions, seconds);
	}
	ktap_result(1, target, 1);
	return 0;
}
