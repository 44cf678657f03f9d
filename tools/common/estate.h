/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The estate: what a job keeps of its first home's files when it gets another home.
 *
 * The new home's own files would be those of another machine, so the job never sees them. Its root
 * is a directory that has only:
 *
 * - mount points for the first home's shared file systems and local_paths (its *trees*), with the
 *   directories that lead to them;
 * - a copy of all that everyone can read in its /etc;
 * - the symbolic links beside these, such as /bin;
 * - a link to ESTATE_LOST for every other name. Each call on that mount fails with ENOTCONN;
 * - the names of the hidden files in home directories, and of the files in search paths, in
 *   ESTATE_NAMES. The module looks there to tell whether a job misses a file, or never had it.
 *
 * An estate travels as one packed file. A node unpacks it once, into a directory that is named
 * after its hash. Each adopted job has a link to that directory.
 */
#ifndef COMMON_ESTATE_H
#define COMMON_ESTATE_H

#include <stdbool.h>
#include <stdint.h>
#include <time.h>

#include "config.h"
#include "view_proto.h"

#define ESTATE_DIR	STATE_DIR "/estates"
#define ESTATE_LOST	CTM_VIEW_FORMER_HOME
#define ESTATE_NAMES	CTM_VIEW_FORMER_NAMES
#define ESTATE_PACKED	"packed"	/* in an unpacked estate: the packed file, and the root */
#define ESTATE_ROOT	"root"
#define ESTATE_MAX	(64u << 20)
#define ESTATE_PATH_MAX	96

/**
 * struct estate - the start of a packed estate
 * @names: the first home's host name and domain name
 * @log_dir: its directory of logs
 * @trees: its list from mounts_describe()
 */
struct estate {
	struct ctm_uts_names names;
	char log_dir[PATH_MAX];
	char trees[16 * VIEW_TEXT_MAX];
};

/**
 * estate_note_search() - have future estates list the directories of a search path
 * @uid: the user who starts a job with it
 * @list: the value of PATH or LD_LIBRARY_PATH
 *
 * If this fails, a job that searches there on a new home ends as incomplete.
 */
void estate_note_search(uid_t uid, const char *list);

/* Write this node's estate to the empty file @fd. Return 0 or -errno. */
int estate_pack(const struct config *config, int fd);

/* Does the packed estate @fd, which was begun in the second @since, lack a later change? */
bool estate_has_changed(int fd, time_t since);

/* Read the start of the packed estate @fd. Return 0 or -errno. */
int estate_read(int fd, struct estate *estate);

uint64_t estate_hash(int fd);

/* Unpack @fd durably, unless this node has done that already. Return 0 or -errno. */
int estate_unpack(int fd);

/* Return the path of the file @name, which may be "", in the unpacked estate with this hash. */
char *estate_path(uint64_t hash, const char *name, char path[ESTATE_PATH_MAX]);

/* The same for the estate of an adopted job. With @name NULL, return the path of its link. */
char *estate_of_job(uint64_t gpid, const char *name, char path[ESTATE_PATH_MAX]);

/* Would a job still have @path? @trees is a list from mounts_describe() or mounts_in_common(). */
bool estate_has(const char *trees, const char *path);

/* Remove a directory of ESTATE_DIR with all below it. */
void estate_remove(const char *path);

#endif /* COMMON_ESTATE_H */
