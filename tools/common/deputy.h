/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The deputy: an ordinary process that represents a Continuum process on its home node.
 *
 * It owns the terminal, serves the descriptors that cannot migrate, forwards signals, and exits
 * with the process's status.  "continuumctl run" becomes a deputy itself.  For "run -d",
 * continuumd starts one.
 */
#ifndef COMMON_DEPUTY_H
#define COMMON_DEPUTY_H

#include <stdbool.h>
#include <stdint.h>

#define SIGNAL_BIT(sig)	(1ull << ((sig) - 1))

/* What the user is told about CTM_END_INCOMPLETE. */
#define DEPUTY_INCOMPLETE \
	"its results may be incomplete, because its home has lost data or could not serve a call, " \
	"a host has lacked memory, or a restart has left changes to files; " \
	"check its output, and see continuumctl events --since 0 on its hosts"

struct signalfd_siginfo;
struct tty;

/* Parameters of deputy_run(). */
struct deputy {
	int device;		/* /dev/continuum, bound by CTM_IOC_DEPUTY, O_NONBLOCK */
	uint64_t gpid;		/* 0 if detached; signals are then not forwarded */
	struct tty *tty;	/* NULL: the process has no terminal */
	bool is_batch;		/* the caller destroys the process itself, and takes group signals */
	bool dies_alike;	/* any signal that kills the process also kills the deputy */
	uint64_t withheld;	/* the SIGNAL_BIT() of each signal that is not forwarded */
	void (*flush)(void);	/* if set, it runs before the deputy exits or kills itself */
	const char *log;	/* the log of a detached process, or NULL */
};

/* Sets of SIGNAL_BIT(). */
struct first_signals {
	uint64_t ignored, blocked;
};

/* Return what this program has inherited.  The first call must precede any change. */
const struct first_signals *deputy_first_signals(void);

/* Has the kernel raised this signal for what the calling program itself has done? */
bool deputy_signal_is_own(const struct signalfd_siginfo *info);

/* Has a terminal sent this signal, to the whole process group? */
bool deputy_signal_is_terminal(const struct signalfd_siginfo *info);

/* Block all signals until deputy_run() reads them.  New threads inherit the mask. */
void deputy_block_signals(void);

/* Serve the process until it ends.  Returns an exit status; see deputy_status(). */
int deputy_run(struct deputy *deputy);

/* Convert a wait(2) status to an exit status, with 128 + N for signal N. */
int deputy_status(int status);

#endif /* COMMON_DEPUTY_H */
