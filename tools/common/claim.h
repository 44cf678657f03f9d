/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Claims decide which node may bring a protected job to life, when several could.
 *
 * With an arbiter, a survivor may adopt the job of a fenced home (continuumd/orphans.c). That home
 * may come back at any time, unaware of it, and may reach no peer. All of these nodes need the job's
 * directory in protect_dir. It has a sequence of symbolic links, claim-1, claim-2 and so on. Only
 * one node can create the next link, and the last one names the job's home.
 *
 * - A home makes a claim before it restarts the job, or thaws it after a lapse of its permit.
 * - A node that gives the job another home reads the last claim, then checks that it may do so, and
 *   then makes the next claim. If the home has acted meanwhile, that fails. Only the host of a copy
 *   that is still valid tries again.
 *
 * Functions that return an int return 0 or a descriptor, or -errno.
 */
#ifndef COMMON_CLAIM_H
#define COMMON_CLAIM_H

#include "config.h"

#define CLAIM_DIRECTORY_MAX	64
#define CLAIM_PATH_MAX		80

/**
 * struct claim - one claim
 * @number: its place in the sequence; 0 if there is none yet
 * @epoch: a copy of an earlier epoch is outdated
 * @restarts: as in struct ctm_protection
 * @parked: the home has the job on its own disk, with more work than its checkpoints
 * @forward: the home
 */
struct claim {
	uint32_t number, epoch, restarts, parked;
	struct ctm_forward forward;
};

/* Does this job need claims? */
bool claim_is_needed(const struct ctm_entry *job);

/* Return the name of the job's directory, which lies in that of its user. */
char *claim_directory(const struct ctm_entry *job, char name[CLAIM_DIRECTORY_MAX]);

/* Open a directory to which only root has access. */
int claim_open_private(int parent, const char *name);

/* Open the job's directory. -ENOENT: it is gone. -ENXIO: protect_dir is not available. */
int claim_open(const struct config *config, const struct ctm_entry *job);

/* Return the path of the copy of the job's journal in its open @directory. */
char *claim_journal(int directory, char path[CLAIM_PATH_MAX]);

/* Give that copy to the module, if the job has one; see journal_copy_load(). */
int claim_load_journal(const struct config *config, const struct ctm_entry *job);

int claim_read_last(int directory, uint64_t gpid, struct claim *claim);

/* Make @claim durably. -EEXIST: a different one has its number. */
int claim_make(int directory, const struct claim *claim);

/* Read the last claim. If it names a later home, tell the module, and return -ESTALE. */
int claim_check(int directory, uint64_t gpid, struct claim *claim);

/* Make the next claim for this node, the job's home. -ESTALE: as for claim_check(). */
int claim_as_home(const struct config *config, const struct ctm_entry *job, bool parked);

#endif /* COMMON_CLAIM_H */
