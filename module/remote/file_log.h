/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The buffer of a detached process's log, as the layers above see it.
 */
#ifndef CTM_REMOTE_FILE_LOG_H
#define CTM_REMOTE_FILE_LOG_H

#include "process/registry.h"

/**
 * ctm_rfiles_owe_log() - check whether a reboot of this host would lose output of a process
 * @p: the process
 *
 * Context: May sleep.
 * Return: True if writes to its log have returned whose data its home may not have on disk.
 */
bool ctm_rfiles_owe_log(struct ctm_process *p);

#endif /* CTM_REMOTE_FILE_LOG_H */
