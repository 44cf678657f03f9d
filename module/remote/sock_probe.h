/* SPDX-License-Identifier: GPL-2.0 */
/*
 * sockhook.h - network sockets that a process makes away from home are home's
 */
#ifndef CTM_SOCKHOOK_H
#define CTM_SOCKHOOK_H

/*
 * Without it, such sockets are the host's: there is a line in the log, and nothing
 * else depends on it.  Always returns 0.
 */
int ctm_sockhook_init(void);
void ctm_sockhook_exit(void);

#endif /* CTM_SOCKHOOK_H */
