// SPDX-License-Identifier: GPL-2.0
/*
 * A job: a Continuum process that makes random calls, on whichever node it finds itself.
 *
 * Its standard streams are a pipe, a regular file and a socket of the home node, or a terminal.
 * They become remote files when it migrates. Its calls are not counted, because it cannot share
 * memory with the supervisor.
 */
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fuzzer.h"

#define FDS	14

static int device;
static unsigned int offspring = 2;	/* threads and children that it may yet create */

static void run_steps(unsigned int count);

static void *run_thread(void *seed)
{
	seed_random((uintptr_t)seed);
	run_steps(40);
	return NULL;
}

static void run_child(void)
{
	offspring = one_in(4);
	run_steps(below(12));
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
}

static void create_offspring(void)
{
	pthread_t thread;

	if (!offspring)
		return;
	offspring--;
	if (one_in(2))
		fork_across_nodes();
	else if (one_in(2))
		pthread_create(&thread, NULL, run_thread, (void *)random64());
	else if (!fork())
		run_child();
}

/* Acquires one more kind of state for the dump to handle. */
static void create_file(void)
{
	int pair[2];

	switch (below(11)) {
	case 0:
		pipe2(pair, O_NONBLOCK);
		break;
	case 1:
		socketpair(AF_UNIX, (one_in(2) ? SOCK_STREAM : SOCK_DGRAM) | SOCK_NONBLOCK, 0,
			   pair);
		break;
	case 2:
		eventfd(1, EFD_NONBLOCK);
		break;
	case 3:
		timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK);
		break;
	case 4:
		memfd_create("job", 0);
		break;
	case 5:
		open("/tmp", O_TMPFILE | O_RDWR, 0600);
		break;
	case 6:
		inotify_add_watch(inotify_init1(IN_NONBLOCK), "/usr", IN_CREATE);
		break;
	case 7 ... 9:
		create_socket();
		break;
	default:
		dup(below(3));
	}
}

static void run_steps(unsigned int count)
{
	while (count--) {
		mutating = one_in(5);
		switch (below(30)) {
		case 0:
			call_query(device, 0);
			break;
		case 1:
			call_blocks(device);
			break;
		case 2:
			if (one_in(3))
				call_place(device);
			else
				call_migrate(device, 0);
			break;
		case 3:
			create_offspring();
			break;
		case 4:
			create_file();
			break;
		case 5:
			if (one_in(4))
				call_control(device, 0);
			else if (one_in(4))
				close(below(FDS));
			else
				waitpid(-1, NULL, WNOHANG);
			break;
		case 6 ... 7:
			call_socket(below(FDS));
			break;
		case 8 ... 10:
			call_path();
			break;
		case 11:
			if (one_in(4))
				call_at_home();
			break;
		default:
			call_file(below(one_in(3) ? FDS : 3));
		}
		sleep_ms(below(60));
	}
}

int job_main(unsigned int seed)
{
	/* The timer ends calls that would block for ever. */
	struct itimerval tick = { { 1, 0 }, { 1, 0 } };
	static const int caught[] = { SIGALRM, SIGUSR1, SIGPIPE, SIGIO, SIGXFSZ, 40 };

	coverage_enable(JOB_KCOV_FD);
	close(JOB_KCOV_FD);
	seed_random(seed);
	for (unsigned int i = 0; i < ARRAY_SIZE(caught); i++)
		catch_signal(caught[i]);
	setitimer(ITIMER_REAL, &tick, NULL);
	device = open_device();
	/* Some jobs stay idle at first, so that a checkpoint or a migration is sure to succeed. */
	for (unsigned int n = one_in(3) ? 5 : 0; n; n--)
		pause();
	run_steps(600);
	return 0;
}
