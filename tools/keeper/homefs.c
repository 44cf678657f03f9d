/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Gives a process on a remote host its home node's file tree (run --home-fs).
 *
 * That tree becomes the capsule's root, with this node's /dev and /sys and the capsule's /proc
 * mounted in it.  Only the restorer keeps a reference to the host's own tree.  It maps identical
 * programs and libraries from there, so they need no transfer and survive the loss of home.
 */
#include "restorer/str.h"
#include "keeper.h"
#include <asm/errno.h>
#include <linux/mount.h>

#define DETACH		2	/* MNT_DETACH */

/*
 * Reads and writes are not cached, so they are coherent with other processes at home. From Linux
 * 6.4 on, "readahead" does that, because the server reports no file versions. Older kernels get
 * "none". Both modes refuse shared mappings that could become writable. Do not use "mmap": before
 * 6.4, a write to a shared mapping that mprotect() made writable then hits a BUG() in the client.
 */
static const char caches[][16] = { "readahead", "none" };
static const char options[] = "trans=fd,rfdno=%d,wfdno=%d,version=9p2000.L,access=any,msize=65536,aname=/,locktimeout=1,cache=%s";

static const struct {
	char path[8];
	unsigned int flags;
} own[] = { { "proc", 0 }, { "dev", AT_RECURSIVE }, { "sys", AT_RECURSIVE } };
#define OWN	(sizeof(own) / sizeof(own[0]))

static long must(struct keeper *k, long ret, const char *what)
{
	if (sys_failed(ret))
		keeper_fail(k, -ret, "home's files: %s", what);
	return ret;
}

static int connect_home(struct keeper *k)
{
	struct ctm_homefs q = { .size = sizeof(q) };
	long ret = SYS(ioctl, KEEPER_DEVICE_FD, CTM_IOC_HOMEFS, &q);

	if (ret == -ESRCH || ret == -ETIMEDOUT)
		keeper_fail(k, 0, "home's files: nobody serves them there any more");
	if (ret == -EACCES)
		keeper_fail(k, 0, "home's files: it has another user or group than it was started with");
	must(k, ret, "home");
	return q.fd;
}

static void mount_home(struct keeper *k, int fd)
{
	char text[sizeof(options) + 32];
	long ret = -EINVAL;

	for (size_t i = 0; i < sizeof(caches) / sizeof(caches[0]) && ret == -EINVAL; i++) {
		text_format(text, sizeof(text), options, fd, fd, caches[i]);
		ret = SYS(mount, "home", "/proc", "9p", MS_NOSUID | MS_NODEV, text);
	}
	if (ret == -ENODEV)
		keeper_fail(k, 0, "home's files: this node's kernel has no 9p file system (Debian's cloud kernels lack it: linux-image-amd64)");
	must(k, ret, "mount");
}

int homefs_enter(struct keeper *k)
{
	int home = connect_home(k), trees[OWN], host;
	size_t i;

	if (home < 0)		/* the process is at home */
		return -1;
	must(k, SYS(chdir, "/"), "chdir");
	host = must(k, SYS(open_tree, AT_FDCWD, "/", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE),
		    "the host's tree");
	for (i = 0; i < OWN; i++)
		trees[i] = must(k, SYS(open_tree, AT_FDCWD, own[i].path,
				       OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | own[i].flags), own[i].path);
	mount_home(k, home);
	SYS(close, home);
	must(k, SYS(chdir, "/proc"), "chdir");
	for (i = 0; i < OWN; i++) {
		must(k, SYS(move_mount, trees[i], "", AT_FDCWD, own[i].path, MOVE_MOUNT_F_EMPTY_PATH),
		     own[i].path);
		SYS(close, trees[i]);
	}
	must(k, SYS(pivot_root, ".", "."), "pivot_root");
	must(k, SYS(umount2, ".", DETACH), "umount");
	must(k, SYS(chdir, "/"), "chdir");
	return host;
}
