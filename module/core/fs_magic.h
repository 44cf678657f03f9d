/* SPDX-License-Identifier: GPL-2.0 */
/* Kinds of file systems, by the number that statfs(2) reports. The module and the tools agree. */
#ifndef CTM_CORE_FS_MAGIC_H
#define CTM_CORE_FS_MAGIC_H

#include <linux/magic.h>

#include "env.h"

/* Is it a network or cluster file system that several machines can mount? */
static inline bool ctm_magic_is_shared(u32 magic)
{
	switch (magic) {
	case V9FS_MAGIC: case NFS_SUPER_MAGIC: case AFS_SUPER_MAGIC: case CODA_SUPER_MAGIC:
	case CEPH_SUPER_MAGIC: case OCFS2_SUPER_MAGIC:
	case 0xff534d42:	/* cifs */
	case 0xfe534d42:	/* smb2 */
	case 0x0bd00bd0:	/* lustre */
	case 0x01161970:	/* gfs2 */
	case 0x19830326:	/* beegfs */
	case 0x47504653:	/* gpfs */
		return true;
	}
	return false;
}

#endif /* CTM_CORE_FS_MAGIC_H */
