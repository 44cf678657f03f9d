/* SPDX-License-Identifier: GPL-2.0 */
/* What nfs.c and nfs_open.c share. */
#ifndef CTM_REMOTE_NFS_INTERNAL_H
#define CTM_REMOTE_NFS_INTERNAL_H

#include "compat/nfs.h"
#include "remote/nfs.h"

#define CTM_NFS_CALL_MS	2000

static inline struct ctm_nfs_file ctm_nfs_file_of(const struct super_block *sb, u64 ino)
{
	return (struct ctm_nfs_file){
		.fsid = { NFS_SB(sb)->fsid.major, NFS_SB(sb)->fsid.minor }, .ino = ino,
	};
}

static inline bool ctm_nfs_same_file(const struct ctm_nfs_file *a, const struct ctm_nfs_file *b)
{
	return a->ino == b->ino && a->fsid[0] == b->fsid[0] && a->fsid[1] == b->fsid[1];
}

/* Call @fn for the cached inode of the regular file @id in each file system. This sleeps. */
void ctm_nfs_visit(const struct ctm_nfs_file *id, void (*fn)(struct inode *inode, void *arg),
		   void *arg);

/* Call @fn for each cached inode, under a spinlock. It returns false. This sleeps. */
void ctm_nfs_each_inode(bool (*fn)(struct inode *inode, void *arg), void *arg);

/* The handlers of CTM_RPC_NFS_OPENED and CTM_RPC_NFS_IS_OPEN. */
int ctm_nfs_serve_opened(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_nfs_serve_is_open(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);

/* Parts of ctm_nfs_attach() and ctm_nfs_exit(). */
void ctm_nfs_open_attach(void);
void ctm_nfs_open_exit(void);

#endif /* CTM_REMOTE_NFS_INTERNAL_H */
