/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The protocol of continuum-view's socket, which only root can reach.
 *
 * continuumd sends VIEW_CONFIG and VIEW_STOP. A keeper that needs the view of its job's home sends
 * VIEW_OPEN, and keeps the connection for as long as it lives:
 *
 *   keeper                     relay
 *   VIEW_OPEN         --->
 *                     <---     error, or the paths to take from the host and /dev/fuse
 *   mounts the view
 *   VIEW_MOUNTED      --->
 *   ... the job exits
 *   VIEW_SETTLE       --->     error is the exit status
 *                     <---     once home has all changes; error if some were lost
 */
#ifndef COMMON_VIEW_PROTO_H
#define COMMON_VIEW_PROTO_H

#include <linux/types.h>

#define VIEW_SOCKET	"/run/continuum/view"
#define VIEW_TEXT_MAX	4096
#define VIEW_OPTIONS	"rootmode=40000,user_id=0,group_id=0,allow_other"

/* The first byte of each path in the reply to VIEW_OPEN. */
#define VIEW_PATH_LOCAL		'L'	/* one of local_paths: read-only, with all below it */
#define VIEW_PATH_SHARED	'S'	/* a file system that both nodes mount */

/*
 * The entries of /dev that mean the same on each node. The keeper mounts the host's over home's. The
 * relay provides the mount points, so that neither the mounts nor their use need the home.
 */
#define VIEW_DEVICES	{ "pts", "ptmx", "tty", "null", "zero", "full", "random", "urandom", \
			  "continuum", "fd", "stdin", "stdout", "stderr" }
#define VIEW_DEVICE_MAX	16	/* bytes in one of those names */

/*
 * The restorer opens a file that home holds under a handle in two steps. It reads this extended
 * attribute of "/", with the handle appended to the name, and "c" if a copy in local_paths would
 * do. The value is one of the bytes below and a path. It then opens that path.
 */
#define VIEW_ADOPT		"user.continuum.adopt."
#define VIEW_ADOPT_PATH		'P'	/* the file's own path */
#define VIEW_ADOPT_ALIAS	'A'	/* a temporary name, which the restorer then removes */
#define VIEW_ADOPT_SERVED	'S'	/* its own path, where a host's copy would not do */
#define VIEW_ADOPT_TMPFILE	'T'	/* a directory, to be opened with O_TMPFILE */
#define VIEW_ADOPT_COPY		'C'	/* its own path, where the host may have a copy */

enum view_msg_type {
	VIEW_CONFIG	= 1,	/* text: local_paths, separated by spaces */
	VIEW_STOP	= 2,	/* the connection ends when the file servers have */
	VIEW_OPEN	= 3,
	VIEW_MOUNTED	= 4,
	VIEW_SETTLE	= 5,
	VIEW_ESTATE	= 6,	/* the reply has a struct ctm_uts_names and a detached mount */
};

/**
 * struct view_msg - every datagram, in both directions
 * @type: enum view_msg_type
 * @error: in a reply: 0, or a positive errno with a message in @text
 * @gpid: VIEW_OPEN: the job
 * @fork: VIEW_OPEN: its distributed fork, or 0. The children of one fork share a view.
 * @uid: VIEW_OPEN: its real user id
 * @privileged: VIEW_OPEN: 1 if it needs CTM_HOMEFS_PRIVILEGED
 * @text: see above. Paths each end with a NUL, and an empty one ends the list.
 */
struct view_msg {
	__u32 type;
	__u32 error;
	__u64 gpid;
	__u64 fork;
	__u32 uid;
	__u32 privileged;
	char text[VIEW_TEXT_MAX];
};

#endif /* COMMON_VIEW_PROTO_H */
