/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The temporary files and directories that a family has made or written on its home.
 *
 * A boot removes them, and only the home's kernel can tell them from other files of the same user.
 * It keeps their identities, which pin nothing and survive a rename. User space finds the files;
 * see CTM_HOMEFS_TEMPORARY. An entry may outlive its file.
 *
 * The functions take any process of the family, and do not sleep.
 */
#ifndef CTM_PROCESS_TEMPORARY_H
#define CTM_PROCESS_TEMPORARY_H

#include <linux/rbtree.h>
#include <linux/spinlock.h>

struct ctm_process;
struct inode;

/**
 * struct ctm_temporaries - the set of one family, in the entry of its first process
 * @lock: protects the rest; nests inside all other locks
 * @root: the identities
 * @count: their number
 * @incomplete: some files could not be entered
 * @closed: the family has ended
 */
struct ctm_temporaries {
	spinlock_t lock;	/* see above */
	struct rb_root root;
	unsigned int count;
	bool incomplete, closed;
};

/**
 * ctm_temporary_add() - enter a file
 * @p: a process of this home
 * @inode: the file, or NULL for files that cannot be identified
 */
void ctm_temporary_add(struct ctm_process *p, const struct inode *inode);

/**
 * ctm_temporary_remove() - forget a file that loses its last name
 * @p: a process of this home
 * @inode: any file
 */
void ctm_temporary_remove(struct ctm_process *p, const struct inode *inode);

/**
 * ctm_temporary_test() - look a file up
 * @p: a process of this home
 * @inode: the file, or NULL for any
 *
 * Return: CTM_HOMEFS_OWN if it is in the set, and CTM_HOMEFS_INCOMPLETE.
 */
u32 ctm_temporary_test(struct ctm_process *p, const struct inode *inode);

/* Return the number of entries in the set of @p for one file system. */
unsigned int ctm_temporary_count(struct ctm_process *p, dev_t dev);

/**
 * ctm_temporary_move() - pass the set on to the entry that replaces another
 * @to: the new entry, whose own set is dropped
 * @from: the old entry
 */
void ctm_temporary_move(struct ctm_process *to, struct ctm_process *from);

/**
 * ctm_temporary_close() - free the set in an entry, for good
 * @p: the entry
 */
void ctm_temporary_close(struct ctm_process *p);

#endif /* CTM_PROCESS_TEMPORARY_H */
