/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps processes from finding their server, another process of their home, saved to disk.
 *
 * A client waits in socket(2). It could not wait in connect(2), because its socket would not
 * survive the reboot. So the address is not known yet, and each saved server holds up each client.
 * bind(2) waits too, or a process could take the server's address, and with it the clients.
 */
#ifndef CTM_PROCESS_SERVERS_H
#define CTM_PROCESS_SERVERS_H

#include "process/registry.h"

/* Call this after a process has got CTM_ENTRY_SERVES. It may sleep. */
void ctm_servers_changed(void);

/* Is ctm_servers_hold() worth a call? Not for a moment after it has said no. For any context. */
bool ctm_servers_may_hold(const struct ctm_process *p);

/**
 * ctm_servers_hold() - decide whether a process has to wait in socket(2) or bind(2)
 * @p: a detached process of this home
 *
 * Context: Takes the registry's lock.
 * Return: true while another process with CTM_ENTRY_SERVES is being saved, parked or restored,
 * but only for half an hour after ctm_servers_changed().
 */
bool ctm_servers_hold(struct ctm_process *p);

/* Has a member of @p, which runs on this node, just been in ctm_servers_await()? */
bool ctm_servers_awaited(const struct ctm_process *p);

/**
 * ctm_servers_await() - sleep for a moment in a system call that has to wait
 *
 * Return: the result of restart_syscall().
 */
int ctm_servers_await(void);

#endif /* CTM_PROCESS_SERVERS_H */
