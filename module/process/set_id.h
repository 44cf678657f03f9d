/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Gives a set-ID program the node's names and clocks.
 */
#ifndef CTM_PROCESS_SET_ID_H
#define CTM_PROCESS_SET_ID_H

int ctm_set_id_init(void);
void ctm_set_id_exit(void);

#endif /* CTM_PROCESS_SET_ID_H */
