/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What only the keeper and the module of one node tell each other. Both are built from this file.
 */
#ifndef CTM_CORE_KEEPER_H
#define CTM_CORE_KEEPER_H

/**
 * enum ctm_keeper_call - further event types for a keeper's CTM_IOC_TELL
 * @CTM_KEEPER_CALL_OF: value is a thread, and becomes the number of the system call in which it
 *	sleeps. data is the keeper's descriptor of a pty. cpu_ns gets bit N if the thread's
 *	descriptor N can read that pty. Its top bit stands for the call's first argument instead.
 *	ESRCH if the thread does not sleep.
 */
enum ctm_keeper_call {
	CTM_KEEPER_CALL_OF	= 64,
};

#define CTM_KEEPER_ARGUMENT	63	/* that top bit */

#endif /* CTM_CORE_KEEPER_H */
