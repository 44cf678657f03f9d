/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps the journal's entries for a name in the order of the changes.
 *
 * An entry is made before its change, outside the locks of the file system. Two tasks that replace
 * one file could therefore both describe the old one. So a task claims the names of its system call
 * before it looks them up, and the other members wait until that call has ended.
 *
 * Other programs do not wait. If one of them is faster, the call fails, and the journal gets a
 * CTM_CHANGE_FAILED entry. Otherwise a restore would take back that program's change.
 */
#ifndef CTM_REMOTE_NAME_CLAIMS_H
#define CTM_REMOTE_NAME_CLAIMS_H

#include <linux/types.h>

struct ctm_name_claim;
struct ctm_writer;
struct super_block;

/**
 * ctm_names_claim() - claim the last components of paths, until the system call returns
 * @gpid: the process, whose other members may have to wait
 * @sb: the file system
 * @one: a path, or NULL
 * @other: a second path, or NULL
 *
 * Context: A task in a system call. Sleeps for up to 30 s, and only SIGKILL ends that.
 * Return: the claim, or NULL if the task has one already or has got none.
 */
struct ctm_name_claim *ctm_names_claim(u64 gpid, const struct super_block *sb,
				       const char __user *one, const char __user *other);

/* @w has made the call's entries, which are void if it loses a race. @claim may be NULL. */
void ctm_names_watch(struct ctm_name_claim *claim, const struct ctm_writer *w);

/* End @claim, which may be NULL, at once. The call changes no name, and it may block for long. */
void ctm_names_release(struct ctm_name_claim *claim);

void ctm_name_claims_init(void);

#endif /* CTM_REMOTE_NAME_CLAIMS_H */
