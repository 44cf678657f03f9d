/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A guest that loses a member to the OOM killer.
 *
 * The home may have had the memory, and a script that misses a step can still exit with 0. So the
 * process cannot end with that status any more. A protected one restarts at home instead.
 */
#ifndef CTM_LIFECYCLE_OOM_H
#define CTM_LIFECYCLE_OOM_H

int ctm_oom_init(void);
void ctm_oom_exit(void);

#endif /* CTM_LIFECYCLE_OOM_H */
