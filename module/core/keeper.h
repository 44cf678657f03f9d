/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What only the module and the keepers and deputies of its node tell each other.
 */
#ifndef CTM_CORE_KEEPER_H
#define CTM_CORE_KEEPER_H

/**
 * enum ctm_keeper_call - further event types for a keeper's CTM_IOC_TELL
 * @CTM_KEEPER_CALL_OF: value is a thread, and becomes the number of the system call in which it
 *	sleeps. data is the keeper's descriptor of a pty, or -1. cpu_ns gets bit N if the thread's
 *	descriptor N can read that pty. Its top bit stands for the call's first argument instead.
 *	ESRCH if the thread does not sleep.
 * @CTM_KEEPER_ASK_HOME: EAGAIN if the members should go on waiting for their home. value is the
 *	time since the leader's exit, in seconds. The call may take a few seconds.
 * @CTM_KEEPER_KILLED: log that the keeper has killed value members
 * @CTM_KEEPER_GRANT: take the next value bytes of terminal output, even if nobody reads them
 * @CTM_KEEPER_FAIL_READS: end the reads that wait for input from a pty with EIO. data is the
 *	keeper's descriptor of it. A reader that is slow to wake needs another call.
 */
enum ctm_keeper_call {
	CTM_KEEPER_CALL_OF	= 64,
	CTM_KEEPER_ASK_HOME	= 65,
	CTM_KEEPER_KILLED	= 66,
	CTM_KEEPER_GRANT	= 67,
	CTM_KEEPER_FAIL_READS	= 68,
};

/* For a deputy's CTM_IOC_TELL: fails with EIO if the caller's process group is orphaned. */
#define CTM_DEPUTY_CHECK_GROUP	96

#define CTM_KEEPER_ARGUMENT	63	/* that top bit */

/* The keeper gets these in place of a SIGTERM or SIGKILL for a leader that has exited. */
#define CTM_KEEPER_SIGTERM	SIGUSR1
#define CTM_KEEPER_SIGKILL	SIGUSR2

#endif /* CTM_CORE_KEEPER_H */
