/* SPDX-License-Identifier: GPL-2.0 */
/* Classifies file systems by their magic number. The view's file server uses this file too. */
#ifndef CTM_CORE_FS_MAGIC_H
#define CTM_CORE_FS_MAGIC_H

#include <linux/magic.h>

#define CTM_LUSTRE_MAGIC	0x0bd00bd0
#define CTM_ZFS_MAGIC		0x2fc12fc1

/* Is it on a local disk, where a file keeps its inode number and birth time across a boot? */
static inline int ctm_magic_is_lasting(unsigned long magic)
{
	return magic == EXT4_SUPER_MAGIC || magic == XFS_SUPER_MAGIC ||
	       magic == BTRFS_SUPER_MAGIC || magic == F2FS_SUPER_MAGIC || magic == CTM_ZFS_MAGIC;
}

/* Does a file handle name the same file after a boot, and never another one? */
static inline int ctm_magic_has_handles(unsigned long magic)
{
	return ctm_magic_is_lasting(magic) || magic == NFS_SUPER_MAGIC || magic == CEPH_SUPER_MAGIC;
}

static inline int ctm_magic_is_smb(unsigned long magic)
{
	return magic == 0xff534d42 || magic == 0xfe534d42;	/* cifs, smb2 */
}

/* Does it lack file handles, but can have the inode numbers of its server? */
static inline int ctm_magic_has_numbers(unsigned long magic)
{
	return magic == V9FS_MAGIC || ctm_magic_is_smb(magic);
}

/* Can several machines mount it? */
static inline int ctm_magic_is_shared(unsigned long magic)
{
	switch (magic) {
	case V9FS_MAGIC: case NFS_SUPER_MAGIC: case AFS_SUPER_MAGIC: case CODA_SUPER_MAGIC:
	case CEPH_SUPER_MAGIC: case OCFS2_SUPER_MAGIC:
	case CTM_LUSTRE_MAGIC:
	case 0x01161970:	/* gfs2 */
	case 0x19830326:	/* beegfs */
	case 0x47504653:	/* gpfs */
		return 1;
	}
	return ctm_magic_is_smb(magic);
}

#endif /* CTM_CORE_FS_MAGIC_H */
