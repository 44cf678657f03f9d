/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The inode numbers of a job's pipes, socket pairs and memfds.
 *
 * Programs recognize a file by that number: Node.js does before it makes its output blocking again.
 * So the number must move with the job. Each kernel counts from 1, and a file that is made on the
 * next node could get the same. A job's files therefore get random numbers from the upper half of
 * 32 bits when they are made.
 */
#ifndef CTM_PROCESS_ANONYMOUS_H
#define CTM_PROCESS_ANONYMOUS_H

#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/random.h>
#include <net/sock.h>
#include <net/tcp_states.h>

/* Of the unix sockets, only those of socketpair(2) are connected when they get their file. */
static inline struct sock *ctm_paired_sock(struct inode *inode)
{
	struct sock *sk = inode->i_sb->s_magic == SOCKFS_MAGIC ? SOCKET_I(inode)->sk : NULL;

	return sk && sk->sk_family == AF_UNIX && sk->sk_state == TCP_ESTABLISHED ? sk : NULL;
}

/* Is @inode an unnamed pipe, on the kernel's own tmpfs, or an end of a socket pair? */
static inline bool ctm_is_anonymous(struct inode *inode)
{
	const struct super_block *sb = inode->i_sb;

	return sb->s_magic == PIPEFS_MAGIC || ctm_paired_sock(inode) ||
	       (sb->s_magic == TMPFS_MAGIC && sb->s_flags & SB_NOUSER);
}

/* Give a new anonymous @inode the number @had if that is of a job, and otherwise a random one. */
static inline void ctm_number_anonymous(struct inode *inode, u64 had)
{
	struct sock *sk = ctm_paired_sock(inode);

	if (ctm_is_anonymous(inode))
		inode->i_ino = had >> 31 == 1 ? had : get_random_u32() | BIT(31);
	if (sk)		/* since Linux 6.17, this copies the number for /proc/net/unix */
		sk_set_socket(sk, SOCKET_I(inode));
}

#endif /* CTM_PROCESS_ANONYMOUS_H */
