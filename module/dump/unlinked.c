// SPDX-License-Identifier: GPL-2.0
/*
 * Open regular files that have been unlinked.
 *
 * Most are temporary files, created with O_TMPFILE or unlinked right after opening. One that was
 * opened on the home node stays there when the process migrates. That is not possible for a file
 * opened on a remote host, or in a checkpoint. Such a file is dumped with its contents, like a
 * memfd (see shmem.c), provided that only members have it open. So is a file that can still be
 * written and has a private mapping, because a copy of that mapping would miss later writes. And so
 * is a data file that is mapped in part, because mremap(2) can reach the rest.
 *
 * An upgrade of a package leaves such files too. Nobody writes them, so others may have them open.
 */
#include <linux/dcache.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/mman.h>

#include "compat/compat.h"
#include "dump/internal.h"
#include "remote/file.h"
#include "remote/nfs.h"

#define PASSING_DIGITS	24
#define HOLES_MAX	(4ull << 30)
#define COMPRESSION_MAX	64

/* NFS renames an open file to .nfsXXXX when it is unlinked, and removes it at the last close. */
static bool is_renamed(const struct dentry *d)
{
	return d->d_flags & DCACHE_NFSFS_RENAMED;
}

/* Another node may have done that. The name then lasts as long as the process has the file open. */
static bool has_passing_name(const struct dentry *d)
{
	const char *name = d->d_name.name;

	return d->d_sb->s_magic == NFS_SUPER_MAGIC && str_has_prefix(name, ".nfs") &&
	       strspn(name + strlen(".nfs"), "0123456789abcdef") == PASSING_DIGITS;
}

struct dentry *ctm_other_name(struct dentry *d)
{
	struct dentry *other;

	if (!d_unlinked(d) || !d_is_reg(d) || !str_has_prefix(d->d_name.name, "sem."))
		return NULL;
	other = d_find_alias(d_inode(d));
	if (other && READ_ONCE(other->d_parent) == READ_ONCE(d->d_parent))
		return other;
	dput(other);
	return NULL;
}

bool ctm_is_removed(const struct path *path)
{
	struct dentry *other = ctm_other_name(path->dentry);

	dput(other);
	return (d_unlinked(path->dentry) && !other) || is_renamed(path->dentry);
}

bool ctm_removed_goes(const struct file *f, bool kept, bool fork)
{
	return !kept && !fork && ctm_is_removed(file_user_path(f));
}

bool ctm_removed_elsewhere(const struct ctm_files *t, const struct file *f)
{
	return t->checkpoint && has_passing_name(file_user_path(f)->dentry);
}

bool ctm_removed_mapped(const struct ctm_files *t, struct file *f)
{
	const struct ctm_area *a;
	struct ctm_tgroup *m;

	if (t->fork || !S_ISREG(file_inode(f)->i_mode) || !ctm_is_removed(file_user_path(f)) ||
	    !inode_is_open_for_write(file_inode(f)) || !mapping_mapped(f->f_mapping))
		return false;
	ctm_each_tgroup(m, t->tree)
		for (a = m->areas.a; a < m->areas.a + m->areas.n; a++)
			if (a->file && ctm_shmem_same(a->file, f) &&
			    a->kind == CTM_VMA_FILE_PRIVATE)
				return true;
	return false;
}

/*
 * Dentry references per open file. NFS and SMB hold a second one in their per-open context, and
 * overlayfs in the file that it opens on the underlying layer.
 */
static unsigned int dentry_refs_per_open(const struct dentry *d)
{
	switch (d->d_sb->s_magic) {
	case NFS_SUPER_MAGIC:
	case CIFS_SUPER_MAGIC:
	case SMB2_SUPER_MAGIC:
	case OVERLAYFS_SUPER_MAGIC:
		return 2;
	}
	return 1;
}

/*
 * The file may also have been renamed on a server, or be a transient entry such as those in
 * /proc/net. 9p is exempt because its cached link count may be stale.
 */
static bool has_other_name(const struct dentry *d)
{
	return d->d_sb->s_magic != V9FS_MAGIC && d_inode(d)->i_nlink > has_passing_name(d);
}

bool ctm_removed_in_part(const struct ctm_files *t, struct file *f)
{
	const struct dentry *d = file_user_path(f)->dentry;
	const struct ctm_area *a;
	struct ctm_tgroup *m;
	bool ret = false;

	if (!d_is_reg(d) || !ctm_removed_goes(f, t->at_home && !t->checkpoint, t->fork) ||
	    has_other_name(d) || (!ctm_in_view(f) && ctm_fs_users(d->d_sb)) ||
	    (!ctm_files_of_inode(t, file_inode(f), NULL) && d_count(d) > dentry_refs_per_open(d)))
		return false;
	ctm_each_tgroup(m, t->tree)
		for (a = m->areas.a; a < m->areas.a + m->areas.n; a++) {
			if (!a->file || !ctm_shmem_same(a->file, f))
				continue;
			if (a->prot & PROT_EXEC)	/* the copy may be on a noexec mount */
				return false;
			ret |= a->off + (a->end - a->start) < i_size_read(file_inode(f));
		}
	return ret;
}

static bool is_open_elsewhere(const struct ctm_files *t, const struct file *f)
{
	const struct dentry *d = file_user_path(f)->dentry;
	const struct ctm_open *o;
	unsigned int n = 0;

	ctm_each_open(o, t, file_inode(f))
		n++;
	return d_count(d) > n * dentry_refs_per_open(d);
}

/* A copy will belong to one member, which must not get to change what another one trusts. */
bool ctm_members_are_equals(const struct ctm_files *t)
{
	struct task_struct *first = t->tree->m[0].leader;
	struct ctm_tgroup *m;

	ctm_each_tgroup(m, t->tree)
		if (!uid_eq(task_euid(m->leader), task_euid(first)) ||
		    !gid_eq(task_cred_xxx(m->leader, egid), task_cred_xxx(first, egid)) ||
		    (m->areas.mm && ctm_task_dumpable(m->leader, m->areas.mm) != 1))
			return false;
	return true;
}

/* On a server, a file that seems removed may have been renamed, and have writers elsewhere. */
bool ctm_is_packaged(const struct ctm_files *t, const struct file *f)
{
	const struct inode *inode = file_inode(f);
	umode_t writers = gid_eq(inode->i_gid, GLOBAL_ROOT_GID) ? 0002 : 0022;

	return uid_eq(inode->i_uid, GLOBAL_ROOT_UID) &&
	       (inode->i_mode & (writers | 0004)) == 0004 &&
	       f->f_mode & FMODE_READ && !inode_is_open_for_write(inode) &&
	       !ctm_fs_users(inode->i_sb) && !ctm_fs_shared(inode->i_sb) &&
	       ctm_fs_holds_files(inode->i_sb) && ctm_members_are_equals(t);
}

bool ctm_is_program(const struct ctm_files *t, const struct file *f)
{
	struct ctm_tgroup *m;
	struct file *exe;
	bool runs;

	if (!(file_inode(f)->i_mode & 0111))
		return false;
	ctm_each_tgroup(m, t->tree) {
		exe = m->areas.mm ? ctm_mm_exe_file(m->areas.mm) : NULL;
		if (!exe)
			continue;
		runs = file_user_path(exe)->dentry == file_user_path(f)->dentry;
		fput(exe);
		if (runs)
			return true;
	}
	return false;
}

bool ctm_removed_program(const struct ctm_files *t, const struct file *f)
{
	const struct path *path = file_user_path(f);

	return !t->fork && ctm_is_removed(path) && !ctm_is_shmem(f) &&
	       i_size_read(file_inode(f)) <= CTM_COPY_MAX &&
	       path->dentry->d_name.len <= NAME_MAX / 2 && ctm_is_program(t, f) &&
	       ctm_is_packaged(t, f);
}

/* A server may compress the data. */
static u64 least_holes(const struct inode *inode, u64 blocks)
{
	u64 size = i_size_read(inode);

	return size - min(size / COMPRESSION_MAX / 512, blocks) * COMPRESSION_MAX * 512;
}

/* 9p and NFS before 4.2 show no holes, so a dump reads them all. Return false for too many. */
static bool count_holes(struct ctm_files *t, const struct file *f)
{
	const struct inode *inode = file_inode(f);
	struct kstat st;
	u64 holes;

	if (!ctm_fs_shared(inode->i_sb) || ctm_nfs_finds_holes(inode->i_sb))
		return true;
	holes = least_holes(inode, inode->i_blocks);
	/* This writes back what the client has cached. 9p may no longer find the file. */
	if (holes > HOLES_MAX - t->hole_bytes &&
	    !vfs_getattr(file_user_path(f), &st, STATX_BASIC_STATS, AT_STATX_SYNC_AS_STAT))
		holes = least_holes(inode, st.blocks);
	if (holes > HOLES_MAX - t->hole_bytes)
		return false;
	t->hole_bytes += holes;
	return true;
}

void ctm_removed_copy(struct ctm_open *o)
{
	o->kind = CTM_FILE_MEMFD;
	o->removed = true;
}

bool ctm_removed_classify(struct ctm_files *t, struct ctm_open *o)
{
	const struct dentry *d = file_user_path(o->file)->dentry;

	o->program = ctm_removed_program(t, o->file);
	if (o->program && (!o->fds || o->maps)) {
		ctm_removed_copy(o);
		return true;
	}
	if (!ctm_removed_goes(o->file, t->at_home && !t->checkpoint, t->fork) &&
	    !ctm_removed_mapped(t, o->file) && !ctm_removed_elsewhere(t, o->file))
		return false;
	/* Under another name, a data file may still grow. */
	if (ctm_is_packaged(t, o->file) && !o->relock && !ctm_open_outside(t, o) &&
	    (!has_other_name(d) || d_inode(d)->i_mode & 0111)) {
		ctm_removed_copy(o);
	} else if (ctm_open_outside(t, o) || is_open_elsewhere(t, o->file)) {
		t->unsure = true;	/* a reader of /proc/PID/fd holds it briefly */
		strscpy(o->refused, "a removed file that another process also has open",
			sizeof(o->refused));
	} else if (!ctm_in_view(o->file) && ctm_fs_users(d->d_sb)) {
		/* Reading it could block forever. */
		strscpy(o->refused, "a removed file that a user serves (FUSE)", sizeof(o->refused));
	} else if (!ctm_may_read(t, o->file)) {
		strscpy(o->refused, "a removed file that it may not read", sizeof(o->refused));
	} else if (!ctm_in_view(o->file) && ctm_has_other_alias(d)) {
		/* In a view, the restorer has opened each descriptor by an alias of its own. */
		strscpy(o->refused, "a removed file that was opened by two names",
			sizeof(o->refused));
	} else if (has_other_name(d)) {
		strscpy(o->refused, "a removed file that still has another name",
			sizeof(o->refused));
	} else if (!count_holes(t, o->file)) {
		strscpy(o->refused, "a removed file on a server, with gigabytes of holes",
			sizeof(o->refused));
	} else {
		ctm_removed_copy(o);
	}
	return true;
}

/* The caller has stored the former path, which tells the restorer where to create the file. */
void ctm_removed_fill(const struct ctm_open *o, struct ctm_rec_file *r, const char **name)
{
	const struct inode *inode = file_inode(o->file);

	r->size = i_size_read(inode);
	r->mode = inode->i_mode;
	/* Only a memfd can become /proc/PID/exe while the restorer has it open for writing. */
	if (o->program) {
		*name = file_user_path(o->file)->dentry->d_name.name;
		r->u[0] = CTM_SEALS_ALL;
		return;
	}
	r->u[1] = CTM_MEMFD_FILE;
	r->u[2] = from_kuid(&init_user_ns, inode->i_uid);
	r->u[3] = from_kgid(&init_user_ns, inode->i_gid);
}
