/* SPDX-License-Identifier: GPL-2.0 */
/* The NFS client's declarations, with what older kernels lack. */
#ifndef CTM_COMPAT_NFS_H
#define CTM_COMPAT_NFS_H

#include <linux/nfs_fs.h>

/* "NFS: Request a directory delegation on ACCESS, CREATE, and UNLINK" (6.19) */
#ifdef NFS_CAP_DIR_DELEG
#define CTM_NFS_CAP_DIR_DELEG	NFS_CAP_DIR_DELEG
#else
#define CTM_NFS_CAP_DIR_DELEG	0
#endif

#endif /* CTM_COMPAT_NFS_H */
