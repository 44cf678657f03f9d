/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The end of a process.
 */
#ifndef CTM_LIFECYCLE_EXIT_H
#define CTM_LIFECYCLE_EXIT_H

#include "process/registry.h"

/** ctm_process_ended() - it ended here: tell home (or keep the record, at home), and unhost */
void ctm_process_ended(struct ctm_process *p, int status, enum ctm_end end, u64 cpu_ns);

/**
 * ctm_process_stillborn() - at its host: a child that home says exists could not be let go
 * Home gets its exit record.  Forgets @p, unless this is its home.
 */
void ctm_process_stillborn(struct ctm_process *p);

/** ctm_process_on_end() - @fn is called at home when a process has ended.  At module init */
void ctm_process_on_end(void (*fn)(struct ctm_process *p));

#endif /* CTM_LIFECYCLE_EXIT_H */
