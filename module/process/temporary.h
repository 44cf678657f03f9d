/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The temporary files and directories that a family has made or written on its home.
 *
 * A boot removes them, and only the home's kernel can tell them from other files of the same user.
 * It keeps their identities, which pin nothing and survive a rename. User space finds the files;
 * see CTM_HOMEFS_TEMPORARY. An entry may outlive its file.
 *
 * The set also has the family's other files on the home's own disks. These are *lasting*: they
 * survive a boot, but a restore on another node lacks them.
 *
 * The functions take any process of the family, and do not sleep.
 */
#ifndef CTM_PROCESS_TEMPORARY_H
#define CTM_PROCESS_TEMPORARY_H

#include <linux/rbtree.h>
#include <linux/spinlock.h>

struct ctm_process;
struct ctm_file_place;
struct dentry;
struct inode;
struct path;

/**
 * struct ctm_temporaries - the set of one family, in the entry of its first process
 * @lock: protects the rest; nests inside all other locks
 * @root: the identities
 * @count: the number of temporary ones
 * @lasting: the number of the others
 * @places: a list of directories on disks that have some of the files
 * @unplaced: the number of files whose directory is not in that list
 * @rest: a directory above all of those, with a final slash
 * @incomplete: some temporary files could not be entered
 * @overflow: some lasting ones could not
 * @shares: the family has used a temporary file of its user that was not in the set
 * @closed: the family has ended
 */
struct ctm_temporaries {
	spinlock_t lock;	/* see above */
	struct rb_root root;
	unsigned int count, lasting;
	struct ctm_file_place *places;
	unsigned long unplaced;
	struct { char path[128]; } rest;
	bool incomplete, overflow, shares, closed;
};

/**
 * ctm_temporary_add() - enter a file
 * @p: a process of this home
 * @inode: the file, or NULL for files that cannot be identified
 */
void ctm_temporary_add(struct ctm_process *p, const struct inode *inode);

/*
 * The family uses @inode, a temporary file or directory, and may depend on others of its user.
 * NULL stands for those of a job that it starts. Return true if it did not depend on any before.
 */
bool ctm_temporary_use(struct ctm_process *p, const struct inode *inode);

/* Has it used one of its user's that it has neither made nor written? */
bool ctm_temporary_is_sharing(struct ctm_process *p);

/**
 * ctm_temporary_add_lasting() - enter a file of a disk; a temporary one stays temporary
 * @p: a process of this home
 * @inode: the file
 * @path: where it is, or NULL
 */
void ctm_temporary_add_lasting(struct ctm_process *p, const struct inode *inode,
			       const struct path *path);

/**
 * ctm_temporary_add_place() - note where the family makes a directory on a disk
 * @p: a process of this home
 * @path: the directory, which does not exist yet
 *
 * Its parent stays in the list until the family ends. Only the first 64 parents are noted.
 */
void ctm_temporary_add_place(struct ctm_process *p, const struct path *path);

/**
 * ctm_temporary_is_subtree() - is this a directory in one that the set has?
 * @p: a process of this home
 * @name: its name; a negative one counts as a directory
 *
 * Return: true if it needs no place, because user space searches the family's own trees.
 */
bool ctm_temporary_is_subtree(struct ctm_process *p, const struct dentry *name);

/**
 * ctm_temporary_place() - get one of the directories that have files of the set
 * @p: a process of this home
 * @index: counts from 0
 * @to: receives the path, or "" after the last one; has PATH_MAX bytes
 *
 * Return: CTM_HOMEFS_OWN if lasting files were opened in @to, or anywhere if there is no such
 * directory. CTM_HOMEFS_INCOMPLETE means that the set lacks some.
 * CTM_HOMEFS_UNLISTED means that @to is the last directory, and lies above all other files.
 */
u32 ctm_temporary_place(struct ctm_process *p, u64 index, char *to);

/**
 * ctm_temporary_remove() - forget a file that loses its last name
 * @p: a process of this home
 * @inode: any file
 */
void ctm_temporary_remove(struct ctm_process *p, const struct inode *inode);

/**
 * ctm_temporary_test() - look a file up
 * @p: a process of this home
 * @inode: the file, or NULL for any temporary one
 *
 * Return: CTM_HOMEFS_OWN if it is in the set, and CTM_HOMEFS_INCOMPLETE.
 */
u32 ctm_temporary_test(struct ctm_process *p, const struct inode *inode);

/* Count the entries in the set of @p for one file system: @all of them, or the temporary ones. */
unsigned int ctm_temporary_count(struct ctm_process *p, dev_t dev, bool all);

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
