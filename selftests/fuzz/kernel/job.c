// SPDX-License-Identifier: GPL-2.0
/*
 * A job: a Continuum process that makes random calls, on whichever node it finds itself.
 *
 * Its standard streams are a pipe, a regular file and a socket of the home node, or a terminal.
 * They become remote files when it migrates.
 *
 * A job that does everything is soon unable to migrate, or is brought home all the time. So each job
 * leaves out some kinds of steps (Groce et al., "Swarm Testing", ISSTA 2012), and few are reckless.
 */
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fuzzer.h"

static int device;
static double end;			/* the supervisor does not know all jobs */
static unsigned int offspring = 4;	/* threads and children that it may yet create */

static void run_steps(unsigned int count);

/* The timer ends calls that would block for ever. */
static void start_ticks(void)
{
	setitimer(ITIMER_REAL, &(struct itimerval){ { 1, 0 }, { 1, 0 } }, NULL);
}

static void *run_thread(void *seed)
{
	seed_random((uintptr_t)seed);
	run_steps(400);
	return NULL;
}

static void run_child(void)
{
	offspring = one_in(4);
	seed_random(random64());
	start_ticks();
	if (one_in(8))
		setsid();
	run_steps(below(one_in(2) ? 12 : 400));
	_exit(0);
}

static void fork_across_nodes(void)
{
	struct ctm_fork_child children[2];
	char nodes[2][CTM_NAME_MAX] = { "n1", "n2" };
	struct ctm_dist_fork arg = {
		.count = 1 + below(2),
		.nnodes = below(3),
		.nodes = (uintptr_t)nodes,
		.children = (uintptr_t)(mutating ? pick_buffer(sizeof(children)) : children),
	};

	if (one_in(2))
		pick_node(nodes[0]);
	if (!CALL(device, CTM_IOC_DIST_FORK, &arg))
		run_child();
	start_ticks();
	CALL(device, CTM_IOC_WAIT, &(struct ctm_wait){ .flags = CTM_WAIT_CHILD });
}

static void create_offspring(void)
{
	pthread_t thread;

	if (!offspring)
		return;
	offspring--;
	if (one_in(3))
		fork_across_nodes();
	else if (one_in(2))
		pthread_create(&thread, NULL, run_thread, (void *)random64());
	else if (!fork())
		run_child();
}

static void step_device(void)
{
	if (one_in(2))
		call_query(device, 0);
	else if (one_in(2))
		call_blocks(device);
	else if (!one_in(4))
		call_control(device, 0);
	else if (one_in(2))
		call_place(device);
	else
		call_migrate(device, 0);
}

static void step_leave(void)
{
	call_leave(device, 0);
}

static void step_close(void)
{
	close(reckless ? below(JOB_FDS) : device + 1 + below(JOB_FDS));
	close_range(2 * JOB_FDS, ~0u, 0);
	if (one_in(4))
		waitpid(-1, NULL, WNOHANG);
}

static void step_socket(void)
{
	if (one_in(5))
		create_socket();
	else
		call_socket(below(JOB_FDS));
}

static void step_stream(void)
{
	call_file(below(3));
}

static void step_file(void)
{
	call_file(3 + below(JOB_FDS - 3));
}

/* One job in @rarity makes steps of a kind. */
static struct {
	void (*run)(void);
	unsigned int weight, rarity;
} kinds[] = {
	{ step_close, 12, 1 }, { step_file, 30, 1 }, { step_leave, 1, 2 }, { step_stream, 30, 2 },
	{ step_device, 6, 3 }, { step_socket, 30, 3 }, { create_offspring, 5, 2 },
	{ create_file, 10, 2 }, { call_path, 20, 2 }, { call_names, 15, 2 }, { call_at_home, 2, 4 },
	{ change_memory, 10, 3 }, { change_task, 10, 2 }, { block_in_call, 4, 3 },
};
static unsigned int total_weight;

static void tally(void)
{
	int fd = open(JOB_TALLY, O_WRONLY | O_CREAT | O_APPEND, 0600);

	write(fd, "", 1);
	close(fd);
}

static void run_steps(unsigned int count)
{
	for (unsigned int n = 1; n <= count && now() < end; n++) {
		bool faulty = one_in(16);
		unsigned int kind = 0;

		for (unsigned int left = below(total_weight); left >= kinds[kind].weight; kind++)
			left -= kinds[kind].weight;
		mutating = one_in(5);
		if (faulty)
			inject_fault(true);
		kinds[kind].run();
		if (faulty)		/* a fault in the delivery of a signal ends the job */
			inject_fault(false);
		if (n % TALLY_STEPS == 0)
			tally();
		sleep_ms(below(30));
	}
}

int job_main(unsigned int seed)
{
	static const int caught[] = { SIGALRM, SIGUSR1, SIGPIPE, SIGIO, SIGXFSZ, JOB_SIGNAL };

	seed_random(seed);
	end = now() + PROGRAM_SECONDS;
	for (unsigned int i = 0; i < ARRAY_SIZE(caught); i++)
		catch_signal(caught[i]);
	reckless = one_in(5);
	for (unsigned int i = 0; i < ARRAY_SIZE(kinds); i++) {
		kinds[i].weight *= one_in(kinds[i].rarity);
		total_weight += kinds[i].weight;
	}
	device = open_device();
	if (one_in(4))
		fill_memory();
	/* Both are sure to succeed only before the first step and the first tick. */
	if (one_in(3))
		step_leave();
	if (one_in(5))
		fork_across_nodes();
	start_ticks();
	run_steps(2000);
	return 0;
}
