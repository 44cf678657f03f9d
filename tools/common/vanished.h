/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The names in /tmp and on each public tmpfs, kept on disk while this node is the home of a job.
 *
 * The names that are missing after a boot go to the module (CTM_HOME_VANISHED). They stay there
 * until they exist again, or until the jobs from before that boot have ended.
 */
#ifndef COMMON_VANISHED_H
#define COMMON_VANISHED_H

#include <stdbool.h>
#include <stdint.h>

#define VANISHED_USERS	64

/**
 * struct vanished_jobs - the living families of this home
 * @oldest: the lowest of their sequence numbers, or 0 if there is none
 * @newest: the highest
 * @user_count: of @user
 * @user: their users, whose files are listed first and also inside trees
 */
struct vanished_jobs {
	uint32_t oldest, newest, user_count;
	uint32_t user[VANISHED_USERS];
};

/**
 * vanished_update() - bring the list on disk and the module's up to date
 * @jobs: the jobs that may miss files
 * @waiting: if not NULL, is called every second
 *
 * Context: needs root. A child does the work, because users can stall it.
 * Return: 0, -ETIMEDOUT after 20 s, or another -errno.
 */
int vanished_update(const struct vanished_jobs *jobs, void (*waiting)(void));

/**
 * vanished_make_nests() - make the listed nests again, with the users' directories in them
 *
 * Context: needs root. Call it after a boot, before the stores are read and the list is updated.
 * Return: as for vanished_update().
 */
int vanished_make_nests(void);

/* Read the list for the next function. This needs root. */
void vanished_load(void);

/* Was the file at @path, whose copy has this mtime, changed or removed before the boot? */
bool vanished_is_outdated(const char *path, int64_t modified_ns);

#endif /* COMMON_VANISHED_H */
