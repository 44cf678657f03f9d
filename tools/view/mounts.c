// SPDX-License-Identifier: GPL-2.0
/*
 * The parts of home's file tree that a host can provide itself.
 */
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>

#include "core/fs_magic.h"
#include "common/io.h"
#include "mounts.h"

#define NS		1000000000LL

char local_paths[VIEW_TEXT_MAX];

struct list {
	char *text;
	size_t used, room;
};

/* The file systems of ctm_fs_shared() in the module. */
static bool is_network_type(const char *type)
{
	static const char *const types[] = {
		"9p", "nfs", "nfs4", "afs", "coda", "ceph", "ocfs2", "cifs", "smb3", "lustre",
		"gfs2", "beegfs", "gpfs",
	};

	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++)
		if (!strcmp(type, types[i]))
			return true;
	return false;
}

struct mount_kind {
	bool is_network, has_server_numbers;
};

static struct mount_kind parse_kind(const char *line)
{
	const char *rest = strstr(line, " - ");
	char type[16];

	if (!rest || sscanf(rest, " - %15s", type) != 1 || !is_network_type(type))
		return (struct mount_kind){ 0 };
	return (struct mount_kind){ true, !strcmp(type, "9p") || strstr(rest, ",serverino") };
}

bool mounts_has_server(const char *line)
{
	const char *rest = strstr(line, " - ");

	return rest && (!strncmp(rest, " - fuse ", 8) || !strncmp(rest, " - fuse.", 8) ||
			parse_kind(line).is_network);
}

static struct mount_kind kind_of(int fd)
{
	static struct { unsigned long long id; struct mount_kind kind; } last = { .id = ~0ull };
	char *line = NULL;
	struct statx st;
	size_t room;
	FILE *table;

	if (statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_MNT_ID, &st))
		return (struct mount_kind){ 0 };
	if (st.stx_mnt_id == last.id)
		return last.kind;
	last.id = st.stx_mnt_id;
	last.kind = (struct mount_kind){ 0 };
	table = fopen("/proc/self/mountinfo", "re");
	while (table && getline(&line, &room, table) > 0)
		if (strtoull(line, NULL, 10) == last.id)
			last.kind = parse_kind(line);
	free(line);
	if (table)
		fclose(table);
	return last.kind;
}

bool mounts_is_network(int fd)
{
	return kind_of(fd).is_network;
}

bool mounts_has_server_numbers(int fd)
{
	return kind_of(fd).has_server_numbers;
}

static bool is_within(const char *path, const char *directory, size_t length)
{
	return !strncmp(path, directory, length) && (!path[length] || path[length] == '/');
}

static void add_entry(struct list *list, char kind, const char *path, const char *identity)
{
	size_t room = list->room - list->used - 1;
	int length = snprintf(list->text + list->used, room, "%c%s\n%s", kind, path, identity);

	if (length > 0 && (size_t)length < room && path[1] && !strchr(path, '\n'))
		list->used += (size_t)length + 1;
}

/* A file system with another mounted in or on it does not show all that lies below its path. */
static void remove_covered(struct list *list, const char *mount_point, bool below)
{
	char *entry = list->text;

	while (entry < list->text + list->used) {
		size_t size = strlen(entry) + 1, length = strcspn(entry + 1, "\n");

		if (is_within(mount_point, entry + 1, length) && (below || !mount_point[length])) {
			list->used -= size;
			memmove(entry, entry + size, list->used - (size_t)(entry - list->text));
		} else {
			entry += size;
		}
	}
}

static bool is_users_mount(const struct mntent *mount)
{
	const char *option = hasmntopt(mount, "user_id");

	return option && strtoul(option + strlen("user_id="), NULL, 10);
}

/* The user's Kerberos tickets or passwords are at home. */
static bool needs_secret(const struct mntent *mount)
{
	return hasmntopt(mount, "multiuser") ||
	       (!strncmp(mount->mnt_type, "nfs", 3) && strstr(mount->mnt_opts, "sec=krb5"));
}

static void add_shared(struct list *list, bool as_host)
{
	FILE *table = setmntent("/proc/self/mounts", "re");
	char identity[PATH_MAX];
	struct mntent *mount;
	struct mount_line line;
	struct statx root;

	while (table && (mount = next_mount(table, &line))) {
		/* A host binds a tree without the mounts in it. No user may take it from others. */
		remove_covered(list, mount->mnt_dir, !as_host || !is_users_mount(mount));
		/* Do not ask the server, which may be down. */
		if (!is_network_type(mount->mnt_type) || needs_secret(mount) ||
		    statx(AT_FDCWD, mount->mnt_dir, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT, STATX_INO,
			  &root))
			continue;
		snprintf(identity, sizeof(identity), "%s %s %llu %d%d%d%d%d", mount->mnt_type,
			 mount->mnt_fsname, (unsigned long long)root.stx_ino,
			 !!hasmntopt(mount, "ro"), !!hasmntopt(mount, "noexec"),
			 !!hasmntopt(mount, "nosuid"), !!hasmntopt(mount, "nodev"),
			 !!hasmntopt(mount, "nosymfollow"));
		add_entry(list, VIEW_PATH_SHARED, mount->mnt_dir, identity);
	}
	if (table)
		endmntent(table);
}

size_t mounts_local_trees(char list[VIEW_TEXT_MAX])
{
	char words[sizeof(local_paths)], real[PATH_MAX], *state = NULL;
	size_t used = 0;

	strcpy(words, local_paths);
	for (char *word = strtok_r(words, " ", &state); word; word = strtok_r(NULL, " ", &state)) {
		const char *path = realpath(word, real) ?: word;

		if (used + strlen(path) < VIEW_TEXT_MAX)
			used = (size_t)(stpcpy(list + used, path) + 1 - list);
	}
	return used;
}

static size_t describe(char *text, size_t room, bool as_host)
{
	struct list list = { .text = text, .room = room };
	char trees[VIEW_TEXT_MAX];
	const char *end = trees + mounts_local_trees(trees);
	struct statvfs fs;

	add_shared(&list, as_host);
	for (const char *path = trees; path < end; path += strlen(path) + 1)
		if (!statvfs(path, &fs))
			add_entry(&list, VIEW_PATH_LOCAL, path, fs.f_flag & ST_NOEXEC ? "noexec" : "");
	text[list.used] = '\0';
	return list.used + 1;
}

size_t mounts_describe(char *text, size_t room)
{
	return describe(text, room, false);
}

/* Any lookup can mount a part of an export, such as a snapshot, and does so on a host too. */
static bool is_submount(const struct mntent *mount, const char *entry)
{
	const char *type = strchr(entry, '\n') + 1;
	size_t length = strlen(mount->mnt_type);

	return mount->mnt_dir[type - entry - 2] && !strncmp(type, mount->mnt_type, length) &&
	       type[length] == ' ';
}

static bool is_same_export(const struct mntent *mount, const char *entry)
{
	char start[2 * PATH_MAX];

	snprintf(start, sizeof(start), "%s\n%s %s ", mount->mnt_dir, mount->mnt_type,
		 mount->mnt_fsname);
	return !strncmp(entry + 1, start, strlen(start));
}

/* A mount that has merely gone may have expired, and autofs would bring it back. */
bool mounts_replaced(const char *entry)
{
	const struct mntent *mount;
	struct mount_line line;
	bool found = false;
	FILE *table;

	if (*entry != VIEW_PATH_SHARED)
		return false;
	table = setmntent("/proc/self/mounts", "re");
	while (table && (mount = next_mount(table, &line))) {
		if (is_same_export(mount, entry))
			found = false;		/* it hides the earlier ones */
		else if (is_within(mount->mnt_dir, entry + 1, strcspn(entry + 1, "\n")))
			found |= strcmp(mount->mnt_type, "autofs") && !is_users_mount(mount) &&
				 !is_submount(mount, entry);
	}
	if (table)
		endmntent(table);
	return found;
}

void mounts_in_common(const char *theirs, size_t size, char list[VIEW_TEXT_MAX])
{
	static char own[16 * VIEW_TEXT_MAX];
	size_t used = 0;

	describe(own, sizeof(own), true);
	for (const char *entry = own; *entry; entry += strlen(entry) + 1) {
		const char *at = memmem(theirs, size, entry, strlen(entry) + 1);
		size_t length = strcspn(entry, "\n");

		if (!at || (at != theirs && at[-1]) || used + length + 2 > VIEW_TEXT_MAX)
			continue;
		memcpy(list + used, entry, length);
		used += length;
		list[used++] = '\0';
	}
	list[used] = '\0';
}

bool mounts_device(const char *path, uint64_t *device)
{
	struct statx root;

	if (statx(AT_FDCWD, path, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT, 0, &root))
		return false;
	*device = makedev(root.stx_dev_major, root.stx_dev_minor);
	return true;
}

bool mounts_is_own(const char *path)
{
	struct statfs fs;

	return !statfs(path, &fs) && (ctm_magic_is_lasting((uint32_t)fs.f_type) ||
				      fs.f_type == TMPFS_MAGIC || fs.f_type == RAMFS_MAGIC);
}

bool mounts_sample(const char *path, struct tree_sample *sample)
{
	const struct dirent *entry;
	size_t count = 0;
	struct statfs fs;
	struct statx st;
	DIR *directory;
	bool overlay = !statfs(path, &fs) && fs.f_type == OVERLAYFS_SUPER_MAGIC;

	memset(sample, 0, sizeof(*sample));
	if (!overlay && !mounts_is_own(path))
		return false;
	directory = opendir(path);
	while (directory && count < SAMPLE_SIZE && (entry = readdir(directory))) {
		if (!strcmp(entry->d_name, "..") ||
		    statx(dirfd(directory), entry->d_name,
			  AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT | AT_SYMLINK_NOFOLLOW,
			  STATX_INO | STATX_CTIME, &st) || st.stx_attributes & STATX_ATTR_MOUNT_ROOT)
			continue;
		/* An overlay may number directories as it meets them. Two nodes agree only by chance. */
		if (overlay && st.stx_ino != entry->d_ino)
			continue;
		sample->entry[count].ino = st.stx_ino;
		sample->entry[count++].changed_ns = st.stx_ctime.tv_sec * NS + st.stx_ctime.tv_nsec;
	}
	if (directory)
		closedir(directory);
	return true;
}

int64_t mounts_cloned_at(const struct tree_sample *a, const struct tree_sample *b)
{
	int64_t latest = 0;

	for (size_t i = 0; i < SAMPLE_SIZE; i++)
		for (size_t k = 0; k < SAMPLE_SIZE; k++)
			if (a->entry[i].changed_ns > latest &&
			    !memcmp(&a->entry[i], &b->entry[k], sizeof(a->entry[i])))
				latest = a->entry[i].changed_ns;
	return latest / NS;
}

bool mounts_share(const char *list, const char *path)
{
	for (; *list; list += strlen(list) + 1)
		if (*list == VIEW_PATH_SHARED && is_within(path, list + 1, strcspn(list + 1, "\n")))
			return true;
	return false;
}

bool mounts_cover(const char *list, const char *path)
{
	for (; *list; list += strlen(list) + 1)
		if (is_within(path, list + 1, strcspn(list + 1, "\n")))
			return true;
	return is_within(path, "/dev/pts", 8) || is_within(path, "/sys", 4) ||
	       is_within(path, "/proc", 5);
}

bool mounts_cover_estate(const char *list, const char *path)
{
	return is_within(path, "/dev", 4) ? !is_within(path, "/dev/shm", 8) : mounts_cover(list, path);
}
