/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Gives a process on a remote host the view of its home node's files.
 *
 * The view becomes the capsule's root.  This node's /sys and standard devices, the capsule's /proc,
 * and the trees that both nodes have are mounted in it.  Only the keeper and the restorer keep a
 * reference to the host's own tree.  The restorer maps identical programs and libraries from there,
 * so they need no transfer and no home.
 *
 * A user controls the files at home, so no symbolic link in the view is followed here.
 */
#include "common/view_proto.h"
#include "restorer/str.h"
#include "keeper.h"
#include "common/trusted_path.h"
#include <asm/errno.h>
#include <linux/mount.h>
#include <linux/openat2.h>

#define DETACH		2	/* MNT_DETACH */
#define SEQPACKET	5	/* SOCK_SEQPACKET */
#define STAGE		"/proc"	/* where the view is mounted until it becomes the root */
#define CLONE_TREE	(OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC)

static long must(struct keeper *k, long ret, const char *what)
{
	if (sys_failed(ret))
		keeper_fail(k, -ret, "home's files: %s", what);
	return ret;
}

/* Send @m to the relay and wait for its reply.  Return the number of descriptors, or -errno. */
static long ask_relay(struct keeper *k, struct view_msg *m, int *fd)
{
	long ret = SYS(sendto, k->view, m, sizeof(*m), MSG_NOSIGNAL, 0, 0);

	return ret < 0 ? ret : keeper_receive_from(k->view, m, sizeof(*m), fd, 1);
}

/* Return the descriptor that answers a request of this @type. The reply is in @m. */
static int open_view(struct keeper *k, const struct ctm_land *land, __u32 type, struct view_msg *m)
{
	static const struct { __u16 family; char path[sizeof(VIEW_SOCKET)]; } address = { AF_UNIX, VIEW_SOCKET };
	int fuse = -1;

	k->view = must(k, SYS(socket, AF_UNIX, SEQPACKET | O_CLOEXEC, 0), "socket");
	must(k, SYS(connect, k->view, &address, sizeof(address)), "continuum-view does not run on this node");
	*m = (struct view_msg){
		.type = type, .gpid = land->gpid, .fork = land->fork, .uid = land->uid,
		.privileged = !!(land->flags & CTM_LAND_PRIVILEGED),
	};
	must(k, ask_relay(k, m, &fuse), "their relay has ended (see continuumd's log)");
	if (m->error)
		keeper_fail(k, m->error == ETIMEDOUT ? ETIMEDOUT : 0, "home's files: %s", m->text);
	return fuse;
}

/* Return a descriptor of @path in the view, which is the working directory. */
static long find_in_view(const char *path)
{
	struct open_how how = {
		.flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_SYMLINKS,
	};

	return SYS(openat2, AT_FDCWD, path, &how, sizeof(how));
}

/* Mount the detached @tree at @path in the view, and close it.  Either may be an error. */
static long attach(long tree, const char *path)
{
	long to = tree < 0 ? tree : find_in_view(path);
	long ret = to < 0 ? to : SYS(move_mount, tree, "", to, "", MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH);

	SYS(close, to);
	SYS(close, tree);
	return ret;
}

/* A user may own a directory above a shared file system.  O_DIRECTORY triggers an automount. */
static long clone_trusted(const char *path, unsigned int flags)
{
	long fd = trusted_open(path, 0, O_PATH | O_DIRECTORY | O_CLOEXEC, 0), tree;

	if (fd == -ENOTDIR)
		fd = trusted_open(path, 0, O_PATH | O_CLOEXEC, 0);
	tree = fd < 0 ? fd : SYS(open_tree, fd, "", CLONE_TREE | AT_EMPTY_PATH | flags);
	SYS(close, fd);
	return tree;
}

/* A set-user-ID program would read its configuration from the view, so none is honoured. */
static long clone_common(const char *entry)
{
	bool local = entry[0] == VIEW_PATH_LOCAL;
	struct mount_attr attributes = { .attr_set = MOUNT_ATTR_NOSUID | (local ? MOUNT_ATTR_RDONLY : 0) };
	unsigned int below = local ? AT_RECURSIVE : 0;
	long tree = clone_trusted(entry + 1, below);
	long ret = tree < 0 ? tree : SYS(mount_setattr, tree, "", AT_EMPTY_PATH | below, &attributes, sizeof(attributes));

	if (ret < 0)
		SYS(close, tree);
	return ret < 0 ? ret : tree;
}

/* Return a detached mount of @path in the view. */
static long clone_in_view(const char *path)
{
	long fd = find_in_view(path);
	long tree = fd < 0 ? fd : SYS(open_tree, fd, "", CLONE_TREE | AT_EMPTY_PATH);

	SYS(close, fd);
	return tree;
}

/* Mount the kernel's trees in the working directory, which is the future root. Closes @dev. */
static void attach_kernel_trees(struct keeper *k, int proc, long dev)
{
	long shm = clone_in_view("/dev/shm");

	must(k, attach(proc, "/proc"), "/proc");
	must(k, attach(dev, "/dev"), "/dev");
	must(k, attach(SYS(open_tree, AT_FDCWD, "/sys", CLONE_TREE | AT_RECURSIVE), "/sys"), "/sys");
	if (shm != -ENOENT)
		must(k, attach(shm, "/dev/shm"), "/dev/shm");
}

/* The kernel finds no terminals for a mounted /dev/ptmx, unless that is the one in /dev/pts. */
static void attach_devices(struct keeper *k)
{
	static const char names[][VIEW_DEVICE_MAX] = VIEW_DEVICES;
	char path[sizeof("/dev/") + VIEW_DEVICE_MAX];

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		const char *from = memcmp(names[i], "ptmx", sizeof("ptmx")) ? path : "/dev/pts/ptmx";
		long ret;

		text_format(path, sizeof(path), "/dev/%s", names[i]);
		ret = attach(SYS(open_tree, AT_FDCWD, from, CLONE_TREE | AT_SYMLINK_NOFOLLOW), path);
		if (ret)
			keeper_fail(k, -ret, "this node's %s", from);
	}
}

static void change_root(struct keeper *k)
{
	must(k, SYS(pivot_root, ".", "."), "pivot_root");
	must(k, SYS(umount2, ".", DETACH), "umount");
}

void view_enter(struct keeper *k, const struct ctm_land *land)
{
	char options[sizeof(VIEW_OPTIONS) + 16];
	struct view_msg m;
	int fuse = open_view(k, land, VIEW_OPEN, &m), proc;

	k->host = must(k, SYS(open_tree, AT_FDCWD, "/", CLONE_TREE | AT_RECURSIVE), "the host's tree");
	proc = must(k, SYS(open_tree, AT_FDCWD, "/proc", CLONE_TREE), "/proc");
	text_format(options, sizeof(options), "fd=%d," VIEW_OPTIONS, fuse);
	must(k, SYS(mount, "home", STAGE, "fuse", MS_NOSUID | MS_NODEV, options), "mount");
	SYS(close, fuse);
	must(k, SYS(chdir, STAGE), "chdir");
	/* By its own mount, the module tells /dev from home's disk. */
	attach_kernel_trees(k, proc, clone_in_view("/dev"));
	attach_devices(k);
	/* What cannot be mounted is served from home. */
	for (const char *entry = m.text; *entry; entry += strlen(entry) + 1)
		attach(clone_common(entry), entry + 1);
	change_root(k);
	m.type = VIEW_MOUNTED;
	must(k, SYS(sendto, k->view, &m, sizeof(m), MSG_NOSIGNAL, 0, 0), "their relay has ended");
}

void view_enter_cwd(struct ctm_land *land)
{
	/* The view holds the directory open at home. On NFS, a new one could get its inode number. */
	struct open_how how = {
		.flags = O_PATH | O_DIRECTORY, .resolve = RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV,
	};
	static char entered[sizeof(land->cwd)];

	if (land->cwd[0] == '/' && !entered[0]) {
		long fd = SYS(openat2, AT_FDCWD, land->cwd, &how, sizeof(how));

		if (fd >= 0 && !SYS(fchdir, fd))
			memcpy(entered, land->cwd, sizeof(entered));
		SYS(close, fd);
	}
	memcpy(land->cwd, entered, sizeof(entered));
}

void view_enter_estate(struct keeper *k, struct ctm_land *land)
{
	struct view_msg m;
	int tree = open_view(k, land, VIEW_ESTATE, &m), proc;

	SYS(close, k->view);
	k->view = -1;
	if (!land->names.host[0])	/* a checkpoint has none */
		memcpy(&land->names, m.text, sizeof(land->names));
	if (land->flags & CTM_ADOPT_HOMEFS) {
		proc = must(k, SYS(open_tree, AT_FDCWD, "/proc", CLONE_TREE), "/proc");
		must(k, SYS(move_mount, tree, "", AT_FDCWD, STAGE, MOVE_MOUNT_F_EMPTY_PATH), "mount");
		must(k, SYS(chdir, STAGE), "chdir");
		attach_kernel_trees(k, proc, SYS(open_tree, AT_FDCWD, "/dev", CLONE_TREE | AT_RECURSIVE));
		change_root(k);
	}
	SYS(close, tree);
}

bool view_settle(struct keeper *k, int status)
{
	struct view_msg m = { .type = VIEW_SETTLE, .error = (__u32)status };
	int unused;

	if (k->view < 0)
		return true;
	/* Since the death of the relay, each call on a file of the home has failed. */
	return ask_relay(k, &m, &unused) < 0 ? status != 0 : !m.error;
}
