/* SPDX-License-Identifier: GPL-2.0 */
/* Declarations that the files of the view share; see homefs.h. */
#ifndef CTM_HOMEFS_INTERNAL_H
#define CTM_HOMEFS_INTERNAL_H

#include <linux/fs.h>
#include <linux/dirent.h>	/* it needs the types of fs.h */

#include "remote/homefs.h"

/**
 * ctm_homefs_install() - give the current task a descriptor for a new anonymous file
 * @name: name of the file
 * @fops: its operations
 * @data: its private data, which the file owns on success
 *
 * Return: The descriptor, with close-on-exec, or -errno.
 */
int ctm_homefs_install(const char *name, const struct file_operations *fops, void *data);

/**
 * ctm_homefs_ioctl() - copy the argument of CTM_IOC_HOMEFS in and out, for such a file
 * @f: the file
 * @nr: ioctl number
 * @uarg: its argument
 * @fn: performs the operation
 *
 * Return: The result of @fn, or -errno.
 */
long ctm_homefs_ioctl(struct file *f, unsigned int nr, unsigned long uarg,
		      int (*fn)(void *data, struct ctm_homefs *arg));

/* The operations of the same names. Each returns 0 or -errno. */
int ctm_homefs_table(struct ctm_homefs *arg);
int ctm_homefs_mark(struct ctm_homefs *arg);
int ctm_homefs_state(struct ctm_homefs *arg);
int ctm_homefs_cache(struct ctm_homefs *arg);
int ctm_homefs_charge(struct ctm_homefs *arg);
int ctm_homefs_appended(struct ctm_homefs *arg);
int ctm_homefs_device(struct ctm_homefs *arg);
int ctm_homefs_mounts(struct ctm_homefs *arg);

static inline struct ctm_file_number ctm_stat_number(const struct kstat *st)
{
	return (struct ctm_file_number){ st->ino, new_encode_dev(st->dev) };
}

/*
 * For locals.c, which repeats what stat(2) does to a result in the current task. The first step
 * gives the number that the view shows, and the second the one that the job knows.
 */
void ctm_homefs_use_homes_number(struct kstat *st);
struct ctm_file_number ctm_homefs_known_number(const struct ctm_process *p, const struct kstat *st,
					       s64 *changed_ns);
/* An overlay without xino gives each layer a device, for which the relay cannot ask for a tag. */
void ctm_homefs_tag_layer(struct dentry *dentry, struct kstat *st);
/* Does the second step apply to the current task of @p? */
bool ctm_homefs_translates(const struct ctm_process *p);
/* Register the probes that take those steps. May sleep. Returns 0 or -errno. */
int ctm_homefs_probe_stat(void);

/* A getdents64(2) in progress. It has put @used bytes into the buffer of @outer. */
struct ctm_listing {
	struct dir_context ctx, *outer;
	size_t used;
	bool refused;
};

/* The actor of such a listing. */
bool ctm_listing_pass(struct dir_context *ctx, const char *name, int len, loff_t pos, u64 ino,
		      unsigned int type);

static inline size_t ctm_listing_size(size_t name_len)
{
	return ALIGN(offsetof(struct linux_dirent64, d_name) + name_len + 1, sizeof(u64));
}

/* Give home what the current job has stored through mappings of a file. May sleep. */
void ctm_homefs_send_changes(struct dentry *dentry);
/* Have the reads of @inode that are in progress repeated without the cache. Does not sleep. */
void ctm_homefs_repeat_reads(const struct inode *inode);
int ctm_homefs_copies(struct ctm_homefs *arg);
int ctm_homefs_task(struct ctm_homefs *arg);
int ctm_homefs_rights(struct ctm_homefs *arg);
int ctm_homefs_guess_path(struct ctm_homefs *arg);
void ctm_homefs_mount_exit(void);
void ctm_homefs_table_init(void);
void ctm_homefs_table_exit(void);

/* Register the probes of homefs_devices.c and homefs_io.c, once FUSE is loaded: 0 or -errno. */
int ctm_homefs_getattr_init(void);
void ctm_homefs_getattr_exit(void);
void ctm_homefs_devices_exit(void);
int ctm_homefs_io_init(void);
void ctm_homefs_io_exit(void);

/* Does the current system call follow ".." from this directory of a view? Does not sleep. */
bool ctm_homefs_climbs_from(const struct inode *dir);
/* Ask home where that directory is now, and move its dentry there. Returns 0 or -ENOMEM. */
int ctm_homefs_find_parent(struct dentry *dir);

/* A rename in the view @sb may be about to get ESTALE, after which it is tried once more. */
void ctm_homefs_note_stale_rename(struct super_block *sb);
/* Can the current system call be that rename? Does not sleep. */
bool ctm_homefs_retries_rename(const struct super_block *sb);
/* Look up both of its paths, which moves their dentries. The rename must not hold its locks yet. */
void ctm_homefs_find_names(void);

#endif /* CTM_HOMEFS_INTERNAL_H */
