// SPDX-License-Identifier: GPL-2.0
/*
 * The check of the module's assumptions that needs a thread in user mode.
 *
 * The module gives a restored thread its rseq area and its robust list by writing the pointers in
 * the task.  That works only if the kernel keeps them nowhere else.  The kernel follows the rseq
 * pointer on the way to user mode, so the module cannot check this when it loads.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/continuum.h>
#include <linux/futex.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/rseq.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "trial.h"

#define TICK_US		1000
#define TICKS_MAX	2000

static volatile sig_atomic_t ticks;

static void count_tick(int sig)
{
	(void)sig;
	ticks++;
}

/* The kernel clears rseq_cs when a signal interrupts a thread outside that critical section. */
static bool uses_rseq_area(volatile struct rseq *area)
{
	static const uint32_t before_abort[2] = { RSEQ_SIG };
	const struct rseq_cs section = { .abort_ip = (uintptr_t)&before_abort[1] };
	const struct itimerval often = { { 0, TICK_US }, { 0, TICK_US } };
	sigset_t none;

	sigemptyset(&none);
	signal(SIGALRM, count_tick);
	sigprocmask(SIG_SETMASK, &none, NULL);
	setitimer(ITIMER_REAL, &often, NULL);
	area->rseq_cs = (uintptr_t)&section;
	while (area->rseq_cs && ticks < TICKS_MAX)
		__asm__ volatile("" : : "r"(&section) : "memory");
	return !area->rseq_cs;
}

static bool pointers_work(int device)
{
	static union { struct rseq area; char room[4096]; } rseq __attribute__((aligned(4096)));
	static struct robust_list_head list = { .list.next = &list.list };
	struct ctm_pointers pointers = {
		.size = sizeof(pointers),
		.rseq = __rseq_size ? (uintptr_t)&rseq : 0,
		.robust_list = (uintptr_t)&list,
	};
	struct robust_list_head *reported;
	size_t size;

	if (ioctl(device, CTM_IOC_POINTERS, &pointers))
		return errno == ENOTTY;	/* a module of another version is refused next */
	return !syscall(SYS_get_robust_list, 0, &reported, &size) && reported == &list &&
	       (!pointers.rseq || uses_rseq_area(&rseq.area));
}

int trial_run(char *error, size_t room)
{
	int status, device = open("/dev/continuum", O_RDWR | O_CLOEXEC);
	pid_t pid;

	if (device < 0)
		return 0;	/* bringing the node up fails next, and says why */
	pid = fork();
	if (!pid)
		_exit(!pointers_work(device));
	close(device);
	if (pid > 0 && waitpid(pid, &status, 0) == pid && !status)
		return 0;
	snprintf(error, room,
		 "the module cannot restore a thread's rseq area and robust list on this kernel: install matching versions of Continuum and the kernel");
	return -1;
}
