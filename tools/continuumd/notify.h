/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reports that continuumd is ready, or why it failed to start.
 *
 * The report goes to systemd (sd_notify(3)), or through a pipe to the parent of --daemon.
 */
#ifndef CONTINUUMD_NOTIFY_H
#define CONTINUUMD_NOTIFY_H

/* Send a state such as "READY=1", "STOPPING=1" or "EXTEND_TIMEOUT_USEC=N". */
void notify(const char *state);

/* Interval for "WATCHDOG=1": a third of systemd's WATCHDOG_USEC, or 0 if that is not set. */
unsigned int notify_watchdog_ms(void);

/* Report that startup failed with this message. */
void notify_failed(const char *error);

/**
 * notify_daemonize() - fork; the parent waits for the child's report and exits with 0 or 1
 * @log_dir: directory of the child's log file
 *
 * The child runs in a new session.
 *
 * Return: 0 in the child, or -1 after printing an error.
 */
int notify_daemonize(const char *log_dir);

/* Show @text in "systemctl status", or to the parent of --daemon if it still waits.  "" clears it. */
void notify_warning(const char *text);

#endif /* CONTINUUMD_NOTIFY_H */
