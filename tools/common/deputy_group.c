// SPDX-License-Identifier: GPL-2.0
/*
 * Tells a signal to the deputy's process group from one to the deputy alone; see deputy_group.h.
 */
#include <sched.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "deputy.h"
#include "deputy_group.h"
#include "io.h"

static pid_t deputy, witness;
static uint64_t witnessed;	/* signals that the deputy has not asked about yet */

/* The deputy has threads, so the child makes only system calls. */
static int stand_by(void *unused)
{
	(void)unused;
	syscall(SYS_prctl, PR_SET_PDEATHSIG, SIGKILL);
	syscall(SYS_prctl, PR_SET_NAME, "continuum-group");
	syscall(SYS_close_range, 0, ~0U, 0);
	while (syscall(SYS_getppid) == deputy)
		syscall(SYS_pause);
	return 0;
}

void group_watch_start(void)
{
	static char stack[16384] __attribute__((aligned(16)));

	deputy = getpid();
	witness = clone(stand_by, stack + sizeof(stack), 0, NULL);
}

void group_watch_stop(void)
{
	if (witness <= 0)
		return;
	kill(witness, SIGKILL);
	waitpid(witness, NULL, __WCLONE);
	witness = 0;
}

bool group_has_got(int sig)
{
	uint64_t pending = witness > 0 ? pending_signals(witness) : 0;
	bool got = (witnessed | pending) & SIGNAL_BIT(sig);

	witnessed = (witnessed | pending) & ~SIGNAL_BIT(sig);
	if (pending) {
		group_watch_stop();
		group_watch_start();
	}
	return got;
}
