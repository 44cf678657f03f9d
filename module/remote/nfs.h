/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps a process's files on NFS coherent, although the process uses more than one NFS client.
 */
#ifndef CTM_REMOTE_NFS_H
#define CTM_REMOTE_NFS_H

#include "net/transport.h"

extern const struct ctm_rpc_handler ctm_nfs_rpcs[];

struct ctm_process;

/* Start to watch the NFS client. Return false if it is not loaded. This sleeps. */
bool ctm_nfs_attach(void);

/* The process @p of @uid has come here, and its restorer has opened its files. */
void ctm_nfs_arrived(const struct ctm_process *p, u32 uid);

/**
 * ctm_nfs_release() - delete the removed files that this home has kept for hosts that are done
 * @ended_on: a node on which a process has just ended
 *
 * Call this before anybody learns of that end. Such a file would keep "rm -r" from working.
 *
 * Context: Sleeps for half a second if there are such files, and longer if the node is slow.
 */
void ctm_nfs_release(u32 ended_on);

/* Make the next lookup in @dir ask the server, unless one has just done so. */
void ctm_nfs_expire_directory(struct inode *dir);

/* May @p have written to a mapping of a file on NFS since it came to this node? This sleeps. */
bool ctm_nfs_has_mapped(const struct ctm_process *p);

/**
 * ctm_nfs_publish() - send the changes to closed files to their servers
 * @p: the process
 *
 * close(2) does that, except for changes that are made through a mapping afterwards. Call this
 * before a process continues on another node, and before another node learns of its end.
 *
 * Context: Sleeps for ten seconds at most.
 * Return: false if a file that @p may have written is still being sent.
 */
bool ctm_nfs_publish(const struct ctm_process *p);

/* Has that sending taken a minute by now? */
bool ctm_nfs_is_stuck(void);

/**
 * ctm_nfs_expire() - have this node check all cached names and attributes before it uses them again
 *
 * Call this before anything on this node can depend on what a process has done elsewhere.
 *
 * Context: Sleeps for five seconds at most.
 */
void ctm_nfs_expire(void);

struct super_block;

/* Is @sb an NFS mount that hides the locks of flock(2), or else of fcntl(2), from its server? */
bool ctm_nfs_locks_locally(const struct super_block *sb, bool is_flock);

/* Is @sb an NFS mount whose server answers SEEK_HOLE? */
bool ctm_nfs_finds_holes(const struct super_block *sb);

/* Runs after the network has stopped. */
void ctm_nfs_exit(void);

#endif /* CTM_REMOTE_NFS_H */
