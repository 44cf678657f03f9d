// SPDX-License-Identifier: GPL-2.0
/*
 * Packs and unpacks estates. After the struct estate come the files, each directory before its
 * contents: a struct item, the path from the root, and the contents or the target of the link.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <linux/openat2.h>
#include <mntent.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "estate.h"
#include "io.h"
#include "path_set.h"
#include "view/mounts.h"

#define FILE_MAX	(2u << 20)
#define COPIES_MAX	(32u << 20)
#define ENTRIES_MAX	20000	/* that are read from one directory of a user */
#define HOME_NAMES_MAX	2048	/* in and below one home directory, or one of a search path */
#define NAMES_MAX	65536
#define LINKS_MAX	8
#define SEARCHED_DIR	STATE_DIR "/searched"	/* a file for each uid, with a line for each path */
#define SEARCHED_MAX	4096	/* bytes of such a file */
#define SEARCHED_NAMES_MAX 8192	/* in the directories of one such file */

struct item {
	uint32_t mode, uid, gid, path_length;
	uint64_t size;
	int64_t mtime;
};

struct packing {
	FILE *out;
	const char *trees;
	size_t copied;
	unsigned int names;		/* in ESTATE_NAMES so far */
	unsigned int names_end;		/* its limit for the present directory */
	unsigned int all_names_end;	/* its limit for further directories */
	void *listed;			/* the set of paths that put_listing() has had */
	void *listed_fully;		/* those of them with all their names */
	void *served;			/* the set of the mount points that are not on a disk */
	char path[PATH_MAX];
};

char *estate_path(uint64_t hash, const char *name, char path[ESTATE_PATH_MAX])
{
	snprintf(path, ESTATE_PATH_MAX, ESTATE_DIR "/%016llx/%s", (unsigned long long)hash, name);
	return path;
}

char *estate_of_job(uint64_t gpid, const char *name, char path[ESTATE_PATH_MAX])
{
	snprintf(path, ESTATE_PATH_MAX, ESTATE_DIR "/job-%llu%s%s", (unsigned long long)gpid,
		 name ? "/" : "", name ?: "");
	return path;
}

/* Is @path the directory that the first @length bytes of @top name, or something below it? */
static bool is_below(const char *path, const char *top, size_t length)
{
	return !strncmp(path, top, length) && (strchr("/\n", path[length]) || !length);
}

static bool is_in_etc(const char *path)
{
	return is_below(path, "/etc", 4);
}

bool estate_has(const char *trees, const char *path)
{
	return !strcmp(path, "/") || is_in_etc(path) || mounts_cover_estate(trees, path);
}

static bool leads_to_tree(const char *trees, const char *path)
{
	for (; *trees; trees += strlen(trees) + 1)
		if (is_below(trees + 1, path, strlen(path)))
			return true;
	return false;
}

/* ---- packing ---- */

static void put_item(struct packing *p, const struct stat *st, const void *data, size_t size)
{
	struct item item = {
		st->st_mode, st->st_uid, st->st_gid, (uint32_t)strlen(p->path), size,
		S_ISREG(st->st_mode) ? st->st_mtime : 0,
	};

	fwrite(&item, sizeof(item), 1, p->out);
	fwrite(p->path, 1, item.path_length, p->out);
	fwrite(data, 1, size, p->out);
}

static void put_directory(struct packing *p, const char *path)
{
	strcpy(p->path, path);
	put_item(p, &(struct stat){ .st_mode = S_IFDIR | 0755 }, "", 0);
}

/* The copy has no access control list, so it could be open to a user whom the list excludes. */
static bool has_acl(int fd)
{
	return fgetxattr(fd, "system.posix_acl_access", NULL, 0) > 0;
}

static bool put_copy(struct packing *p, int directory, const char *name, int flags)
{
	static char data[FILE_MAX];
	int fd = openat(directory, name, O_RDONLY | O_NONBLOCK | O_CLOEXEC | flags);
	struct stat st;
	bool copied = fd >= 0 && !fstat(fd, &st) && S_ISREG(st.st_mode) && st.st_mode & S_IROTH &&
		      st.st_size <= FILE_MAX && p->copied + (size_t)st.st_size <= COPIES_MAX &&
		      !has_acl(fd) && read_full(fd, data, sizeof(data)) == st.st_size;

	if (copied) {
		put_item(p, &st, data, (size_t)st.st_size);
		p->copied += (size_t)st.st_size;
	}
	close(fd);
	return copied;
}

static bool put_link(struct packing *p, int directory, const char *name)
{
	char target[PATH_MAX];
	ssize_t length = readlinkat(directory, name, target, sizeof(target));

	if (length > 0)
		put_item(p, &(struct stat){ .st_mode = S_IFLNK }, target, (size_t)length);
	return length > 0;
}

static void put_contents(struct packing *p, int directory);

/* With @leads, it is on the way to a tree. */
static bool put_subdirectory(struct packing *p, int directory, const char *name, bool leads)
{
	int fd = openat(directory, name, O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	struct stat st;
	bool public = !fstat(fd, &st) && !has_acl(fd) &&
		      (leads || (st.st_mode & S_IRWXO & ~S_IWOTH) == (S_IROTH | S_IXOTH));

	if (public) {
		put_item(p, &st, "", 0);
		put_contents(p, fd);
	}
	close(fd);
	return public;
}

/*
 * Return false if p->path is lost. No tree is touched, because its server may be down. A user who
 * owns the directory can replace the entry with a symbolic link at any time.
 */
static bool put_name(struct packing *p, int directory, const struct dirent *entry)
{
	const char *name = entry->d_name;
	bool leads = leads_to_tree(p->trees, p->path);
	struct stat st = { .st_mode = S_IFDIR | 0755 };

	if (mounts_cover_estate(p->trees, p->path)) {
		put_item(p, &st, "", 0);
		return true;
	}
	/* This one is usually a link into /run. */
	if (!strcmp(p->path, "/etc/resolv.conf") && put_copy(p, directory, name, 0))
		return true;
	if ((entry->d_type == DT_LNK || entry->d_type == DT_UNKNOWN) && put_link(p, directory, name))
		return true;
	if ((!leads && !is_in_etc(p->path)) || fstatat(directory, name, &st, AT_SYMLINK_NOFOLLOW))
		return false;
	if (S_ISDIR(st.st_mode))
		return put_subdirectory(p, directory, name, leads);
	return S_ISREG(st.st_mode) && put_copy(p, directory, name, O_NOFOLLOW);
}

static bool is_dots(const char *name)
{
	return !strcmp(name, ".") || !strcmp(name, "..");
}

/* Replace what follows the first @length bytes of p->path. Return false if that is too long. */
static bool set_last_name(struct packing *p, size_t length, const char *name)
{
	return snprintf(p->path + length, sizeof(p->path) - length, "/%s", name) <
	       (int)(sizeof(p->path) - length);
}

static void put_contents(struct packing *p, int directory)
{
	size_t length = strlen(p->path);
	struct dirent **names = NULL;
	int count = scandirat(directory, ".", &names, NULL, alphasort);

	for (int i = 0; i < count; free(names[i++])) {
		const char *name = names[i]->d_name;

		/* A user may have filled the directory. No node takes such an estate. */
		if (ftell(p->out) > ESTATE_MAX || is_dots(name) || !strcmp(name, &ESTATE_LOST[1]) ||
		    !strcmp(name, &ESTATE_NAMES[1]) || !set_last_name(p, length, name))
			continue;
		if (!put_name(p, directory, names[i]))
			put_item(p, &(struct stat){ .st_mode = S_IFLNK }, ESTATE_LOST,
				 strlen(ESTATE_LOST));
	}
	p->path[length] = '\0';
	free(names);
}

/* ---- ESTATE_NAMES ---- */

/* A program does the same work without its cache. */
static bool is_wanted(const char *name, unsigned int depth)
{
	return !is_dots(name) &&
	       (depth || !strcmp(name, "bin") || (name[0] == '.' && strcmp(name, ".cache")));
}

static bool has_room_for(const struct packing *p, DIR *list, unsigned int depth)
{
	unsigned int names = p->names, entries = 0;
	const struct dirent *e;

	for (errno = 0; (e = readdir(list)); names += is_wanted(e->d_name, depth))
		if (++entries > ENTRIES_MAX)
			return false;
	return !errno && names <= p->names_end;
}

/*
 * Put p->path with the names in @fd, and close that. @depth counts from the first hidden name. A
 * search of PATH passes directories such as ~/.local/bin, so those go one level deeper.
 */
static bool put_names(struct packing *p, int fd, unsigned int depth)
{
	struct open_how how = {
		.flags = O_DIRECTORY | O_CLOEXEC, .resolve = RESOLVE_NO_XDEV | RESOLVE_NO_SYMLINKS,
	};
	size_t length = strlen(p->path);
	DIR *list = fd < 0 ? NULL : fdopendir(fd);
	const struct dirent *e;
	struct stat st;
	bool listed = list && !fstat(fd, &st) && !has_acl(fd) && has_room_for(p, list, depth);

	p->names++;
	if (listed) {
		st.st_mode = S_IFDIR | (st.st_mode & ACCESSPERMS) | (depth ? CTM_VIEW_FORMER_ALL : 0);
		rewinddir(list);
	}
	put_item(p, listed ? &st : &(struct stat){ .st_mode = S_IFREG }, "", 0);
	for (unsigned int i = 0; listed && i < ENTRIES_MAX && p->names < p->names_end + HOME_NAMES_MAX &&
	     (e = readdir(list)); i++)
		if (is_wanted(e->d_name, depth) && set_last_name(p, length, e->d_name))
			put_names(p, depth && (depth > 1 || strcmp(e->d_name, "bin")) ? -1 :
				  (int)syscall(SYS_openat2, fd, e->d_name, &how, sizeof(how)), depth + 1);
	p->path[length] = '\0';
	if (list)
		closedir(list);
	else
		close(fd);
	return listed;
}

/* A file server may be down, and a look at a directory can trigger a mount. */
static void find_served(struct packing *p)
{
	static const char disks[] = " ext2 ext3 ext4 xfs btrfs zfs f2fs bcachefs overlay tmpfs ";
	FILE *table = setmntent("/proc/self/mounts", "re");
	const struct mntent *m;
	struct mount_line line;
	char type[32];

	while (table && (m = next_mount(table, &line))) {
		snprintf(type, sizeof(type), " %s ", m->mnt_type);
		if (!strstr(disks, type))
			path_set_add(&p->served, m->mnt_dir);
	}
	if (table)
		endmntent(table);
}

static bool is_served(const struct packing *p, char *path)
{
	bool found = path_set_has(p->served, path);

	for (char *slash = path; !found && (slash = strchr(slash + 1, '/')); *slash = '/') {
		*slash = '\0';
		found = path_set_has(p->served, path);
	}
	return found;
}

/* Follow up to @links links of root at the end of @real. Does it then lie on this node's own disk? */
static bool is_on_own_disk(const struct packing *p, char real[PATH_MAX], int links)
{
	char target[PATH_MAX], *last;
	struct stat st;
	ssize_t length;

	for (int i = 0; i <= links && !estate_has(p->trees, real) && !is_served(p, real); i++) {
		if (lstat(real, &st) || !S_ISLNK(st.st_mode))
			return true;
		length = st.st_uid ? -1 : readlink(real, target, sizeof(target) - 1);
		last = length > 0 && target[0] == '/' ? real : strrchr(real, '/') + 1;
		if (length <= 0 || last - real + length >= PATH_MAX)
			break;
		*(char *)mempcpy(last, target, (size_t)length) = '\0';
	}
	return false;
}

/*
 * Put the directory @real as p->path, once. @depth is as for put_names(). Return false if nothing
 * can be put below it.
 */
static bool put_listing(struct packing *p, const char *real, unsigned int depth, bool searched)
{
	struct open_how how = {
		.flags = O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, .resolve = searched ? RESOLVE_NO_SYMLINKS : 0,
	};
	int fd;

	if (path_set_has(depth ? p->listed_fully : p->listed, p->path))
		return true;
	if (p->names >= p->all_names_end)
		return false;
	p->names_end = p->names + HOME_NAMES_MAX;
	fd = (int)syscall(SYS_openat2, AT_FDCWD, real, &how, sizeof(how));
	if (fd < 0 && errno == ENOENT) {
		p->names++;
		put_item(p, &(struct stat){ .st_mode = S_IFDIR | CTM_VIEW_FORMER_ABSENT | 0755 }, "", 0);
	} else if (!put_names(p, fd, depth)) {
		return false;
	}
	return path_set_add(&p->listed, p->path) && (!depth || path_set_add(&p->listed_fully, p->path));
}

/* Hidden files come and go in /tmp all the time, and each change would make a new estate. */
static bool put_tmp(struct packing *p)
{
	if (!path_set_has(p->listed, p->path))
		put_item(p, &(struct stat){ .st_mode = S_IFDIR | CTM_VIEW_FORMER_SOME | 0755 }, "", 0);
	return path_set_add(&p->listed, p->path);
}

/*
 * Put @path and the directories above it, which git and others search. A user has chosen a path that
 * is @searched, so only a link in the root is followed. Others could lead past a closed directory.
 */
static void put_path(struct packing *p, const char *path, bool searched)
{
	char *copy = strdup(path), *rest = copy, *name, real[PATH_MAX] = "";

	strcpy(p->path, ESTATE_NAMES);
	while ((name = strsep(&rest, "/"))) {
		bool is_last = !rest || !rest[strspn(rest, "/")];
		int links = searched && real[0] ? 0 : LINKS_MAX;

		if (!name[0])
			continue;
		if ((name[0] == '.' && !(searched && is_wanted(name, 0))) ||
		    strlen(real) + strlen(name) + 2 > sizeof(real) ||
		    !set_last_name(p, strlen(p->path), name) ||
		    !is_on_own_disk(p, strcat(strcat(real, "/"), name), links) ||
		    !(searched && !strcmp(real, "/tmp") ? put_tmp(p) :
		      put_listing(p, real, searched && is_last, searched)))
			break;
	}
	free(copy);
}

/* For /tmp, see put_tmp(). */
static void put_homes_in(struct packing *p, const char *parent)
{
	struct dirent **names = NULL;
	int count = scandir(*parent ? parent : "/", &names, NULL, alphasort);
	char home[PATH_MAX];

	for (int i = 0; i < count; free(names[i++])) {
		snprintf(home, sizeof(home), "%s/%s", parent, names[i]->d_name);
		if (names[i]->d_type != DT_REG && strcmp(home, "/tmp"))
			put_path(p, home, false);
	}
	free(names);
}

static void put_searched_by(struct packing *p, const char *uid)
{
	char text[SEARCHED_MAX + 1] = "", *rest = text, *path;
	int fd;

	snprintf(text, sizeof(text), SEARCHED_DIR "/%s", uid);
	fd = open(text, O_RDONLY | O_CLOEXEC);
	memset(text, 0, sizeof(text));
	if (!flock(fd, LOCK_SH))
		read_full(fd, text, SEARCHED_MAX);
	close(fd);
	p->all_names_end = MIN(p->names + SEARCHED_NAMES_MAX, 2 * NAMES_MAX);
	while ((path = strsep(&rest, "\n")))
		put_path(p, path, true);
}

static void put_searched(struct packing *p)
{
	struct dirent **names = NULL;
	int count = scandir(SEARCHED_DIR, &names, NULL, alphasort);

	for (int i = 0; i < count; free(names[i++]))
		if (!is_dots(names[i]->d_name))
			put_searched_by(p, names[i]->d_name);
	free(names);
}

/* This is the last part of an estate. The name service could have a million users. */
static void put_all_names(struct packing *p)
{
	FILE *users = fopen("/etc/passwd", "re");
	char homes[PATH_MAX] = "/home";
	const struct passwd *user;

	find_served(p);
	p->all_names_end = NAMES_MAX;
	strcpy(p->path, ESTATE_NAMES);
	if (put_listing(p, "/", 0, false)) {
		put_path(p, "/home", true);	/* a library's RUNPATH often has the place of its build */
		put_path(p, "/opt", true);
		while (users && (user = fgetpwent(users)))
			put_path(p, user->pw_dir, false);
		put_homes_in(p, "");
		if (is_on_own_disk(p, homes, LINKS_MAX))
			put_homes_in(p, "/home");
		put_searched(p);
	}
	if (users)
		fclose(users);
	tdestroy(p->listed, free);
	tdestroy(p->listed_fully, free);
	tdestroy(p->served, free);
}

/* ---- search paths ---- */

static bool has_line(const char *text, const char *line)
{
	for (const char *at = text; (at = strstr(at, line)); at++)
		if (at == text || at[-1] == '\n')
			return true;
	return false;
}

/* Append the directories of @list that @text lacks. The oldest lines make room. */
static bool add_searched(char text[SEARCHED_MAX + 1], const char *list)
{
	char line[NAME_MAX + 2];	/* the module knows no longer paths */
	bool added = false;

	for (size_t length; *list; list += length + !!list[length]) {
		length = strcspn(list, ":");
		snprintf(line, sizeof(line), "%.*s\n", (int)length, list);
		if (line[0] != '/' || length > NAME_MAX || strcspn(line, "\n") != length ||
		    has_line(text, line))
			continue;
		while (strlen(text) + strlen(line) > SEARCHED_MAX)
			memmove(text, strchrnul(text, '\n') + 1, strlen(strchrnul(text, '\n')));
		strcat(text, line);
		added = true;
	}
	return added;
}

void estate_note_search(uid_t uid, const char *list)
{
	char text[SEARCHED_MAX + 1] = "", path[sizeof(SEARCHED_DIR) + 16], *end;
	int fd;

	mkdir(SEARCHED_DIR, 0700);
	snprintf(path, sizeof(path), SEARCHED_DIR "/%u", uid);
	fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (!flock(fd, LOCK_EX) && read_full(fd, text, SEARCHED_MAX) >= 0) {
		end = strrchr(text, '\n');	/* a crash can leave half a line */
		*(end ? end + 1 : text) = '\0';
		if (add_searched(text, list) && pwrite(fd, text, strlen(text), 0) > 0)
			(void)!ftruncate(fd, (off_t)strlen(text));
	}
	close(fd);
}

/* ---- the whole ---- */

int estate_pack(const struct config *config, int fd)
{
	static struct estate estate;
	struct packing p = { .out = fdopen(dup(fd), "w"), .trees = estate.trees };
	struct utsname names;
	bool failed;
	int root;

	if (!p.out)
		return -errno;
	uname(&names);
	memset(&estate, 0, sizeof(estate));
	memcpy(estate.names.host, names.nodename, sizeof(names.nodename));
	memcpy(estate.names.domain, names.domainname, sizeof(names.domainname));
	strcpy(estate.log_dir, config->log_dir);
	strcpy(local_paths, config->local_paths);
	mounts_describe(estate.trees, sizeof(estate.trees));
	fwrite(&estate, sizeof(estate), 1, p.out);
	root = open("/", O_PATH | O_CLOEXEC);
	put_contents(&p, root);
	close(root);
	put_directory(&p, "/dev/shm");
	put_directory(&p, ESTATE_LOST);
	put_all_names(&p);
	failed = ferror(p.out);
	return fclose(p.out) || failed ? -ENOSPC : 0;
}

static time_t packed_at;

static int is_newer(const char *path, const struct stat *st, int type, struct FTW *walk)
{
	(void)path, (void)walk;
	return type != FTW_NS && st->st_ctime >= packed_at && st->st_ctime <= time(NULL);
}

static bool has_other_names(int fd)
{
	static struct estate estate;
	char *now = NULL, *then;
	size_t size = 0;
	struct packing p = { .trees = estate.trees };
	bool differ;

	if (estate_read(fd, &estate) || !(p.out = open_memstream(&now, &size)))
		return true;
	put_all_names(&p);
	then = fclose(p.out) ? NULL : malloc(size);
	differ = !then || pread(fd, then, size, lseek(fd, 0, SEEK_END) - (off_t)size) != (ssize_t)size ||
		 memcmp(now, then, size);
	free(then);
	free(now);
	return differ;
}

bool estate_has_changed(int fd, time_t since)
{
	struct stat st;

	packed_at = since;
	return (!stat("/etc/resolv.conf", &st) && is_newer(NULL, &st, FTW_F, NULL)) ||
	       nftw("/etc", is_newer, 16, FTW_PHYS) || has_other_names(fd);
}

/* ---- unpacking ---- */

int estate_read(int fd, struct estate *estate)
{
	if (pread(fd, estate, sizeof(*estate), 0) != sizeof(*estate))
		return fd < 0 ? -ENOENT : -EBADMSG;
	estate->log_dir[sizeof(estate->log_dir) - 1] = '\0';
	memset(estate->trees + sizeof(estate->trees) - 2, 0, 2);
	return 0;
}

/* FNV-1a. Only root makes estates. */
uint64_t estate_hash(int fd)
{
	uint64_t hash = 0xcbf29ce484222325, words[4096];
	ssize_t got;

	for (off_t at = 0; (got = pread(fd, memset(words, 0, sizeof(words)), sizeof(words), at)) > 0;
	     at += got)
		for (size_t i = 0; i < ((size_t)got + 7) / 8; i++) {
			hash = (hash ^ words[i]) * 0x100000001b3;
			hash ^= hash >> 32;
		}
	return hash;
}

static int make_link(const char *target, int directory, const char *name)
{
	const struct timespec mark[2] = { { .tv_nsec = UTIME_OMIT }, { .tv_sec = CTM_VIEW_FORMER_TIME } };

	if (symlinkat(target, directory, name) ||
	    (!strcmp(target, ESTATE_LOST) && utimensat(directory, name, mark, AT_SYMLINK_NOFOLLOW)))
		return -errno;
	return 0;
}

static int make_file(int directory, const char *name, const struct item *item, int from)
{
	const struct timespec times[2] = { { .tv_sec = item->mtime }, { .tv_sec = item->mtime } };
	const mode_t marks = S_ISDIR(item->mode) ?
			     CTM_VIEW_FORMER_ALL | CTM_VIEW_FORMER_ABSENT | CTM_VIEW_FORMER_SOME : 0;
	char target[PATH_MAX] = "";
	int fd, error = 0;

	if (S_ISLNK(item->mode))
		return item->size >= sizeof(target) ||
		       read_full(from, target, item->size) != (ssize_t)item->size ? -EBADMSG :
		       make_link(target, directory, name);
	/* A full listing can follow one of the hidden names. */
	if (S_ISDIR(item->mode) && mkdirat(directory, name, 0700) &&
	    (errno != EEXIST || !(item->mode & CTM_VIEW_FORMER_ALL)))
		return -errno;
	fd = openat(directory, name, O_NOFOLLOW | O_CLOEXEC |
		    (S_ISDIR(item->mode) ? O_DIRECTORY : O_WRONLY | O_CREAT | O_EXCL), 0600);
	if (fd < 0)
		return -errno;
	error = copy_full(fd, from, item->size);
	if (!error && (fchown(fd, item->uid, item->gid) ||
		       fchmod(fd, item->mode & (ACCESSPERMS | marks)) ||
		       (item->mtime && futimens(fd, times))))
		error = -errno;
	close(fd);
	return error;
}

static int unpack_item(int root, const struct item *item, int from)
{
	struct open_how how = {
		.flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_SYMLINKS,
	};
	char path[PATH_MAX] = "", *slash;
	int directory, error;
	bool is_name;

	if (item->path_length >= sizeof(path) ||
	    read_full(from, path, item->path_length) != item->path_length || path[0] != '/')
		return -EBADMSG;
	slash = strrchr(path, '/');
	*slash = '\0';
	is_name = is_below(path, ESTATE_NAMES, strlen(ESTATE_NAMES));
	directory = (int)syscall(SYS_openat2, root, path[0] ? path : "/", &how, sizeof(how));
	if (directory >= 0 && S_ISDIR(item->mode) && is_name)	/* a file may have stood for it so far */
		unlinkat(directory, slash + 1, 0);
	error = directory < 0 ? -errno : make_file(directory, slash + 1, item, from);
	close(directory);
	/* A name can be listed twice. */
	return is_name && (error == -EEXIST || error == -ENOTDIR) ? 0 : error;
}

static int unpack_into(int top, int fd)
{
	int packed = openat(top, ESTATE_PACKED, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	off_t size = lseek(fd, 0, SEEK_END);
	int root, error = packed < 0 || lseek(fd, 0, SEEK_SET) ? -errno :
			  copy_full(packed, fd, (uint64_t)size);
	struct item item;

	close(packed);
	mkdirat(top, ESTATE_ROOT, 0755);
	root = openat(top, ESTATE_ROOT, O_DIRECTORY | O_CLOEXEC);
	if (!error && (root < 0 || fchmod(root, 0755) ||
		       lseek(fd, sizeof(struct estate), SEEK_SET) < 0))
		error = -errno;
	while (!error && read_full(fd, &item, sizeof(item)) == sizeof(item))
		error = unpack_item(root, &item, fd);
	close(root);
	return error ?: syncfs(top) ? -errno : 0;
}

static int remove_file(const char *path, const struct stat *st, int type, struct FTW *walk)
{
	(void)st, (void)type, (void)walk;
	remove(path);
	return 0;
}

void estate_remove(const char *path)
{
	nftw(path, remove_file, 16, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
}

int estate_unpack(int fd)
{
	char path[ESTATE_PATH_MAX], fresh[] = ESTATE_DIR "/new-XXXXXX";
	int top, error;

	if (!access(estate_path(estate_hash(fd), "", path), F_OK))
		return 0;
	mkdir(ESTATE_DIR, 0700);
	top = mkdtemp(fresh) ? open(fresh, O_DIRECTORY | O_CLOEXEC) : -1;
	if (top < 0)
		return -errno;
	error = unpack_into(top, fd);
	if (!error && rename(fresh, path) && errno != ENOTEMPTY && errno != EEXIST)
		error = -errno;
	close(top);
	estate_remove(fresh);
	return error;
}
