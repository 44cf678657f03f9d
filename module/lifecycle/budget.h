/* SPDX-License-Identifier: GPL-2.0 */
/*
 * family.h - how many processes a family may have on one node
 */
#ifndef CTM_FAMILY_H
#define CTM_FAMILY_H

/**
 * ctm_families_look() - bars families that have more tasks here than their budget
 * After ctm_process_runnable(), which counts them.  Context: sleeps; one caller at a time.
 */
void ctm_families_look(void);

#endif /* CTM_FAMILY_H */
