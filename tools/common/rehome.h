/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds another home for a job. This runs as root on the job's host, which has the only copy and
 * so needs nobody's agreement. For a job that has ended, it runs on the node that has the exit.
 *
 * 1. It checks that the job needs nothing of its home but its log and its estate.
 * 2. It finds a node that would adopt the job, and gives that node the estate.
 * 3. It reserves room on its disk, and the module turns the job to that node. From now on the old
 *    home has no say.
 * 4. It writes the *will* to its own disk, and delivers it. If that fails, continuumd repeats it.
 *
 * The host keeps the will. Even after a reboot, it then tells an old home that asks for the job
 * where it went, so that this home never takes the job for lost.
 *
 * The host of a protected job also leaves a will beside its checkpoints, with the estate and a copy
 * of the log. If the job loses its home and its host, a survivor takes the place of the host.
 */
#ifndef COMMON_REHOME_H
#define COMMON_REHOME_H

#include "claim.h"
#include "estate.h"
#include "homefs.h"

#define WILL_DIR	STATE_DIR "/homes"	/* wills that are carried out, named by the GPID */
#define OWED_DIR	STATE_DIR "/owed"	/* wills that are still to be delivered */
#define WILL_VERSION	1

/* The files in a protected job's directory, by epoch or by hash. */
#define LEFT_WILL	"will-%u"
#define LEFT_LOG	"log-%u"
#define LEFT_ESTATE	"estate-%016llx"

/**
 * struct will - all that a new home needs to know of a job
 * @version: WILL_VERSION
 * @flags: WILL_*
 * @former: the home before
 * @left_epoch: with WILL_ORPHAN, the epoch in which it was left
 * @estate: the hash of its estate
 * @forward: the new home; in a protected job's directory, the present one
 * @claim: the claim that must precede the delivery, with WILL_UNCLAIMED
 * @entry: as the new home is to register it
 * @origin: the restrictions for its deputy, with WILL_ORIGIN
 * @trees: those of the estate that the job has now, from mounts_in_common()
 */
struct will {
	uint32_t version, flags, former, left_epoch;
	uint64_t estate;
	struct ctm_forward forward;
	struct claim claim;
	struct ctm_entry entry;
	struct ctm_origin origin;
	char trees[VIEW_TEXT_MAX];
};

#define WILL_LOG	(1u << 0)	/* the job writes to its log */
#define WILL_ORIGIN	(1u << 1)
#define WILL_PENDING	(1u << 2)	/* on the new home: the module may not have the entry yet */
#define WILL_UNCLAIMED	(1u << 3)
#define WILL_ORPHAN	(1u << 4)	/* the job has no host, and its log is in its directory */
#define WILL_GAP	(1u << 5)	/* that log has CALL_F_GAP */
#define WILL_AT_HOME	(1u << 6)	/* with WILL_ORPHAN: its last host was its home */
#define WILL_RETIRED	(1u << 7)	/* the former home is up, and has the log */

#define REHOME_CHECK	(1u << 0)	/* change nothing */
#define REHOME_FORCE	(1u << 1)	/* disregard CTM_TIES_SOFT */
#define REHOME_FENCED	(1u << 2)	/* do not ask the old home for anything */
#define REHOME_LOSS	(1u << 3)	/* the old home knows that the job has CTM_ADOPT_FILE_LOSS */

/**
 * rehome() - give a job another home
 * @config: this node's configuration
 * @gpid: the job
 * @flags: REHOME_*
 * @forward: receives the new home
 * @why: on failure, receives the reason, which speaks of the job as "it"
 *
 * Return: 0 or -errno.
 */
int rehome(const struct config *config, uint64_t gpid, unsigned int flags,
	   struct ctm_forward *forward, char why[CTM_REASON_MAX]);

/**
 * rehome_draft() - draw up the will that the host of a protected job leaves in its directory
 * @config: this node's configuration
 * @gpid: the job
 * @will: receives the will. Its @forward is valid even after a failure.
 * @why: as for rehome()
 *
 * Return: a descriptor of the packed estate, or -errno if the job needs its home.
 */
int rehome_draft(const struct config *config, uint64_t gpid, struct will *will,
		 char why[CTM_REASON_MAX]);

/* After rehome_draft(): return 0 if the job would still have @path. @how begins the reason. */
int rehome_check_path(const struct will *will, const char *how, const char *path,
		      char why[CTM_REASON_MAX]);

/* Choose a home for a job without a host, and deliver the will unless a claim has followed @last. */
int rehome_orphan(const struct config *config, struct will *will, const struct claim *last,
		  int estate, char why[CTM_REASON_MAX]);

/* Deliver a will of OWED_DIR, and move it to WILL_DIR. Return 0 or -errno. */
int rehome_deliver(const struct config *config, struct will *will, char why[CTM_REASON_MAX]);

/* Return -EBUSY if this node owes a will for a job of the home @former, or with 0 of any home. */
int will_find_owed(uint32_t former, char why[CTM_REASON_MAX]);

/* Opens a call to a new home. continuumd sets one that can also reach this node. */
extern int (*rehome_connect)(uint32_t node);

/**
 * rehome_estate() - get the packed estate of a job
 * @config: this node's configuration
 * @gpid: the job
 * @max_age: how many seconds ago a copy may last have been compared with the home's files; -1
 *           never asks that home
 *
 * Return: a descriptor or -errno.
 */
int rehome_estate(const struct config *config, uint64_t gpid, int max_age);

/* Tell this node's module of a new home. Return 0 or -errno. */
int rehome_forward(int device, const struct ctm_forward *forward);

/* Return the path of the will of @gpid in @directory. */
char *will_path(const char *directory, uint64_t gpid, char path[ESTATE_PATH_MAX]);
bool will_read(const char *directory, uint64_t gpid, struct will *will);
/* Write a will durably. Return 0 or -errno. */
int will_write(const char *directory, const struct will *will);

#endif /* COMMON_REHOME_H */
