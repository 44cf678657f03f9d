/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Operations on one name of a journal that are safe while other users change names.
 *
 * The functions that return an int return -1 and set errno if they fail.
 */
#ifndef CONTINUUMCTL_SAVED_PLACE_H
#define CONTINUUMCTL_SAVED_PLACE_H

#include "saved_journal.h"

/* A path, resolved without symbolic links. */
struct place {
	int directory;
	const char *base;
	bool exists;
	int error;			/* why it does not; -EMEDIUMTYPE because of place_confine() */
	struct stat st;
};

struct place place_find(const char *path);
void place_leave(struct place *p);

/*
 * From now on, find only places where the entry @a may be believed; with NULL, find all. What a
 * user's FUSE server has claimed must not be made real on a disk, and it must not get a disk's data.
 */
void place_confine(const struct ctm_append *a);

/* Declare a place that is left at the end of its scope. */
#define PLACE(name, path) \
	struct place name __attribute__((cleanup(place_leave))) = place_find(path)

/* Open the file that was found. These fail with ESTALE if the name has another one by now. */
int place_open(const struct place *p, int flags);
int place_open_to_write(const struct place *p, const struct ctm_append *a);

/* Is @t, which is a time of the file at @p, after @end_ns? A @shared one has its server's clock. */
bool place_is_after(int64_t end_ns, const struct place *p, struct timespec t, bool shared);

/* Is the file known to have been made by the time @ns? */
bool place_is_older(const struct place *p, int64_t ns);

/* Does the file have the type, owner, size and time of the entry @a? */
bool place_looks_like(const struct place *p, const struct ctm_append *a);

/* Give it the time or the mode of @a. With @private, only its owner gets access. */
bool place_has_time(const struct place *p, const struct ctm_append *a);
void place_set_time(const struct place *p, const struct ctm_append *a);
int place_set_mode(const struct place *p, const struct ctm_append *a, bool private);

/* Give it the access control list of the ATTRIBUTES entry @a. Return 1 if it had another, or 0. */
int place_set_acl(const struct place *p, const struct ctm_append *a);
/* The same for an entry with another extended attribute. */
int place_set_xattr(const struct place *p, const struct ctm_append *a);

/* Make the file that @a has removed, without contents, and update @p->st. */
int place_make(struct place *p, const struct ctm_append *a);

#endif /* CONTINUUMCTL_SAVED_PLACE_H */
