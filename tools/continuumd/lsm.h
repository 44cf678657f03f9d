/* SPDX-License-Identifier: GPL-2.0 */
/* Whether this node has a security policy for socket calls. */
#ifndef CONTINUUMD_LSM_H
#define CONTINUUMD_LSM_H

/* Keep the module's parameter socket_policy up to date from now on. */
void lsm_watch(void);

#endif /* CONTINUUMD_LSM_H */
