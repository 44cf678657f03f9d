/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Forwards the deputy's signals to the process.
 *
 * Sending a signal waits for an acknowledgement, possibly from a remote host.  One separate thread
 * does that, which keeps the terminal responsive and the signals in order.
 */
#ifndef COMMON_DEPUTY_SIGNALS_H
#define COMMON_DEPUTY_SIGNALS_H

#include <stdbool.h>
#include <stdint.h>

/* Start the thread.  If @gpid is 0, signals are dropped.  Returns 0, or -1 with errno. */
int signal_relay_start(int device, uint64_t gpid);

/* Queue a signal without blocking.  If @job, send it to the process group, like a terminal. */
void signal_relay_send(int sig, bool job);

/* Has a SIGCONT been queued, and not been delivered yet? */
bool signal_relay_will_continue(void);

#endif /* COMMON_DEPUTY_SIGNALS_H */
