// SPDX-License-Identifier: GPL-2.0
/*
 * The temporary files in a checkpoint; see saved_temporary.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <time.h>
#include <unistd.h>

#include "common/homefs.h"
#include "common/io.h"
#include "common/kept_attributes.h"
#include "common/kept_file.h"
#include "common/temporary_store.h"
#include "common/trusted_path.h"
#include "continuumctl/util/output.h"
#include "saved_fault.h"
#include "saved_temporary.h"
#include "saved_undo.h"

#define FILES_MAX	(1u << 20)
#define NAMED_MAX	3
#define PIECE		(64u << 10)
#define SKEW_S		2		/* between the clocks of two nodes */

/* A file of the annex. A directory and what lies below it follow each other, and form a tree. */
struct item {
	char *path;
	uint64_t at;			/* of its struct kept_file */
	uint64_t length;
	uint32_t mode;
	struct timespec time;
	struct kept_origin origin;
	struct kept_identity identity;	/* of a directory, or with KEPT_LOST */
	size_t tree_end;		/* for the top of a tree: the index behind its last file */
	bool replaced, made;
	bool given;			/* see saved_temporary_add_directory(); it has no record */
	bool optional;			/* such a directory, which the process may do without */
	bool reordered;			/* a directory in which positions have another meaning now */
};

/* What saved_temporary_end() appends to the file @path. */
struct left_list {
	char path[PATH_MAX + 32];
	char *text;
	size_t length;
};

static struct {
	struct kept_source source;
	struct image_reader *reader;
	uint64_t at;			/* of the next read through @source */
	struct item *item;
	size_t count;
	enum saved_temporary_mode mode;
	unsigned int said;
	bool at_home, force, changed;
	struct left_list left[2];	/* for the homes of the checkpoint and of the journal */
} annex;

static int become_user(const struct ctm_rec_creds *c)
{
	if (geteuid() || !c->fsuid)
		return 0;
	return saved_files_take_rights(c) ?: saved_files_use_capabilities(0);
}

/* ---- the list ---- */

static int read_head(uint64_t at, struct kept_file *copy)
{
	int error = image_read_annex(annex.reader, copy, sizeof(*copy), at);

	annex.at = at + sizeof(*copy);
	if (error)
		return error;
	if (copy->path[0] == '/' && !copy->path[PATH_MAX - 1] && annex.count <= FILES_MAX &&
	    kept_file_length(copy) <= annex.reader->head.annex_bytes - annex.at)
		return 0;
	strcpy(annex.reader->why, "its temporary files are invalid");
	return -EBADMSG;
}

static int read_contents(struct kept_source *source, void *to, size_t length)
{
	(void)source;
	annex.at += length;
	return image_read_annex(annex.reader, to, length, annex.at - length);
}

/* Read a part of the contents of @i. Return 0 or -errno. */
static int read_item(const struct item *i, void *to, size_t length, uint64_t at)
{
	return image_read_annex(annex.reader, to, length, i->at + sizeof(struct kept_file) + at);
}

static bool add_item(const struct kept_file *copy, uint64_t at)
{
	struct item *all = annex.count % 1024 ? annex.item :
			   reallocarray(annex.item, annex.count + 1024, sizeof(*all));

	if (!all)
		return false;
	annex.item = all;
	all[annex.count] = (struct item){
		.path = strdup(copy->path), .at = at, .length = kept_file_length(copy),
		.mode = copy->mode, .time = copy->times[1], .origin = copy->origin,
	};
	if (all[annex.count].length == sizeof(struct kept_identity) &&
	    (S_ISDIR(copy->mode) || copy->mode & KEPT_LOST))
		read_item(&all[annex.count], &all[annex.count].identity, sizeof(all->identity), 0);
	return all[annex.count++].path;
}

int saved_temporary_list(struct image_reader *reader)
{
	struct kept_file copy;
	size_t top = 0;
	int error;

	annex.source.read = read_contents;
	annex.reader = reader;
	for (uint64_t at = 0; at < reader->head.annex_bytes; at = annex.at + kept_file_length(&copy)) {
		error = read_head(at, &copy);
		if (error)
			return error;
		if (!add_item(&copy, at)) {
			strcpy(reader->why, strerror(ENOMEM));
			return -ENOMEM;
		}
		if (!path_is_within(copy.path, annex.item[top].path))
			top = annex.count - 1;
		annex.item[top].tree_end = annex.count;
	}
	return 0;
}

bool saved_temporary_covers(const char *path)
{
	for (size_t top = 0; top < annex.count; top = annex.item[top].tree_end)
		if (!(annex.item[top].mode & KEPT_LASTING) && path_is_within(path, annex.item[top].path))
			return true;
	return false;
}

static struct item *find_item(const char *path, size_t length)
{
	for (struct item *i = annex.item; i < annex.item + annex.count; i++)
		if (!strncmp(i->path, path, length) && !i->path[length])
			return i;
	return NULL;
}

bool saved_temporary_add_directory(const char *path, bool is_needed)
{
	struct kept_file copy = { .size = sizeof(copy), .mode = KEPT_LOST | KEPT_LASTING | KEPT_BARE };
	size_t length = strlen(strcpy(copy.path, path));
	struct item *i;

	while (length > 1 && copy.path[length - 1] == '/')
		copy.path[--length] = '\0';
	if (find_item(copy.path, length))
		return true;
	if (!add_item(&copy, 0))
		return false;
	i = &annex.item[annex.count - 1];
	i->tree_end = annex.count;
	i->given = true;
	i->optional = !is_needed;
	return true;
}

bool saved_temporary_is_made(const char *path)
{
	const struct item *i = find_item(path, strlen(path));

	return i && i->made;
}

bool saved_temporary_replace(const char *path)
{
	struct item *i = find_item(path, strlen(path));

	if (!i || i->mode & (KEPT_LOST | KEPT_LINKED | S_IFMT))
		return false;
	i->replaced = true;
	return true;
}

/* ---- what a batch job leaves on other nodes ---- */

static char *list_path(const char *prefix, uint32_t node, char path[PATH_MAX + 32])
{
	snprintf(path, PATH_MAX + 32, "%s" SAVED_TEMPORARY_LEFT "%08x", prefix, node);
	return path;
}

/* Users keep files in /var/tmp and TMPDIR that they would not keep in these. */
static bool is_volatile(const char *path)
{
	return path_is_within(path, "/tmp") || path_is_within(path, "/dev/shm");
}

/* Return the name that @a gives to a temporary file, or NULL. */
static const char *new_name(const struct ctm_append *a)
{
	const char *path = a->kind == CTM_CHANGE_RENAME ? saved_second_part(a) :
			   a->kind == CTM_CHANGE_CREATE || a->kind == CTM_CHANGE_LINK ? a->path : "";

	return a->dev && temporary_is_scratch(path) ? path : NULL;
}

/*
 * Each entry of a list has three numbers and a path, with spaces between them, and ends with a NUL.
 * The first number is the time of the entry in seconds. Another program may have added to the file
 * if it was written after the second number, in nanoseconds, and is longer than the third.
 */
void saved_temporary_leave(const char *prefix, uint32_t node, const struct saved_journal *j)
{
	struct left_list *left = &annex.left[!!j];
	FILE *list = open_memstream(&left->text, &left->length);
	long long now = time(NULL);

	list_path(prefix, node, left->path);
	if (!list)
		return;
	for (const struct item *i = annex.item; i < annex.item + annex.count; i++) {
		if ((i->mode & (KEPT_OWN | KEPT_LOST)) != KEPT_OWN)
			continue;
		if (is_volatile(i->path))
			fprintf(list, "%lld 0 %lld %s%c", now,
				i->mode & KEPT_LINK ? LLONG_MAX : (long long)i->length, i->path, 0);
		else
			fprintf(list, "%lld %lld 0 %s%c", now,
				i->time.tv_sec * 1000000000ll + i->time.tv_nsec, i->path, 0);
	}
	for (ssize_t k = 0; j && k < j->count; k++) {
		const char *name = new_name(j->entry[k]);

		/* A file that the job has only renamed may be the only copy of an input. */
		if (name && !is_volatile(name) && j->entry[k]->kind != CTM_CHANGE_CREATE)
			fprintf(list, "%lld -1 0 %s%c", now, name, 0);
		else if (name)
			fprintf(list, "%lld %lld 0 %s%c", now, (long long)j->ended_ns ?: LLONG_MAX,
				name, 0);
	}
	fclose(list);
}

/* After a restore that has failed, the job may need its files on the old node. */
static void end_list(struct left_list *left, bool restored)
{
	int fd = !restored || !left->length ? -1 :
		 open(left->path, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0600);

	if (fd >= 0 && !write_full(fd, left->text, left->length))
		fsync(fd);
	if (fd >= 0)
		close(fd);
	free(left->text);
}

/* Return false if what follows @size in the file cannot be kept. */
static bool keep_rest(int directory, const char *path, off_t size)
{
	char copy[] = SAVED_CUT_COPY;
	int fd = openat(directory, strrchr(path, '/') + 1, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	int error = fd < 0 ? -errno : saved_files_set_aside(fd, size, copy);

	if (fd >= 0)
		close(fd);
	if (!error)
		fprintf(stderr,
			size ?
			"continuumctl: %s has grown on this node since the job's checkpoint; what was added is in %s\n" :
			"continuumctl: %s has changed on this node since the job's checkpoint; what it had is in %s\n",
			printable_path(path), copy);
	return !error;
}

/* The job's last node had another TMPDIR, so the checkpoint lacks the files of this one. */
static bool is_unsaved(const char *path)
{
	for (size_t top = 0; !is_volatile(path) && top < annex.count; top = annex.item[top].tree_end) {
		const struct item *i = &annex.item[top];

		if ((i->mode & (KEPT_LASTING | KEPT_BARE)) == KEPT_LASTING &&
		    !strncmp(i->path, path, (size_t)(strrchr(i->path, '/') - i->path) + 1))
			return !saved_temporary_covers(path);
	}
	return false;
}

struct left_entry {
	long long left, known_ns, size;
	const char *path;
};

/* A directory stays if it has other files. */
static void remove_in(int directory, const struct left_entry *e)
{
	const char *name = strrchr(e->path, '/') + 1;
	struct statx st;

	if (statx(directory, name, AT_SYMLINK_NOFOLLOW, STATX_BASIC_STATS | STATX_BTIME, &st) ||
	    st.stx_uid != geteuid())
		return;
	if (S_ISDIR(st.stx_mode)) {
		unlinkat(directory, name, AT_REMOVEDIR);
		return;
	}
	if (st.stx_mtime.tv_sec > e->left + SKEW_S ||
	    (st.stx_mask & STATX_BTIME && st.stx_btime.tv_sec > e->left + SKEW_S))
		return;
	if (S_ISREG(st.stx_mode) && saved_files_has_writer(directory, name))
		return;
	if (S_ISREG(st.stx_mode) && (long long)st.stx_size > e->size &&
	    statx_ns(st.stx_mtime) > e->known_ns && !keep_rest(directory, e->path, e->size))
		return;
	unlinkat(directory, name, 0);
}

/* Another user may have given the name of a directory to a symbolic link. */
static void remove_left(const char *entry)
{
	char parent[PATH_MAX];
	struct left_entry e;
	int length, directory;

	if (sscanf(entry, "%lld %lld %lld %n", &e.left, &e.known_ns, &e.size, &length) != 3)
		return;
	e.path = entry + length;
	if (e.path[0] != '/' || strlen(e.path) >= sizeof(parent) || is_unsaved(e.path))
		return;
	directory = (int)trusted_open(dirname(strcpy(parent, e.path)), geteuid(),
				      O_PATH | O_DIRECTORY | O_CLOEXEC, 0);
	if (directory < 0)
		return;
	remove_in(directory, &e);
	close(directory);
}

bool saved_temporary_return(const char *prefix, uint32_t node)
{
	char path[PATH_MAX + 32], *text = NULL;
	int fd = open(list_path(prefix, node, path), O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	ssize_t end = 0;
	struct stat st;

	if (fd < 0)
		return false;
	if (!fstat(fd, &st) && st.st_uid == geteuid())
		text = calloc(1, (size_t)st.st_size + 2);
	if (text)
		end = read_full(fd, text + 1, (size_t)st.st_size);
	for (; end > 0; end--)		/* backwards, so that files come before their directory */
		if (text[end] && !text[end - 1])
			remove_left(text + end);
	free(text);
	close(fd);
	unlink(path);
	return true;
}

/* ---- making the files; the functions return 0, or -errno after printing an error ---- */

static int refuse(const struct item *i, int error, const char *why)
{
	fail(error, "the process needs its temporary file %s: %s", printable_path(i->path), why);
	return error;
}

static void say(const struct item *i, const char *what)
{
	if (annex.said++ < NAMED_MAX)
		fprintf(stderr, "continuumctl: %s %s\n", printable_path(i->path), what);
}

/* With --keep-output, the user has chosen to go on. */
static int object(const struct item *i, int error, const char *why)
{
	if (annex.mode == TEMPORARY_OFFER) {
		if (annex.said++ < NAMED_MAX)
			fprintf(stderr, "continuumctl: %s: %s\n", printable_path(i->path), why);
		return 0;
	}
	fail(error, "the process needs its temporary file %s: %s; --keep-output goes on all the same",
	     printable_path(i->path), why);
	return error;
}

/* The process may not need a file on a disk any more, but only its user knows. */
static int miss(const struct item *i, const char *why)
{
	if (i->optional) {
		say(i, why);
		return 0;
	}
	if (annex.force || annex.mode == TEMPORARY_OFFER) {
		say(i, why);
		annex.left[0].length = 0;	/* the old node has the only copy now */
		annex.left[1].length = 0;
		return 0;
	}
	fail(-ENOENT, "%s %s: copy its files there with cp -a%s", printable_path(i->path), why,
	     i->mode & KEPT_UNLISTED ? ", and then use --force" : "; --force goes on without them");
	return -ENOENT;
}

/*
 * The owner of a directory can replace what lies below it, even if it is sticky. Such a directory
 * is accepted only while it has the user's file, which shows that the process has chosen it.
 * Return 1 if the tree is to be left out.
 */
static int check_parents(const struct item *top)
{
	char path[PATH_MAX];
	struct stat st;
	bool stayed = !kept_file_stat(top->path, &st) && st.st_uid == geteuid();

	strcpy(path, top->path);
	for (char *slash = path; (slash = strchr(slash + 1, '/')); *slash = '/') {
		*slash = '\0';
		if ((top->mode & KEPT_BARE ? lstat(path, &st) : kept_file_stat(path, &st)) ||
		    !st.st_uid || st.st_uid == geteuid() ||
		    (stayed && (st.st_mode & S_ISVTX || (geteuid() && !is_volatile(top->path)))))
			continue;
		if (is_volatile(top->path))
			return refuse(top, -EEXIST, "another user owns a directory above it");
		return miss(top, "was written by the process below another user's directory") ?: 1;
	}
	return 0;
}

static bool is_same_file(const struct item *i, const struct kept_identity *now)
{
	return now->ino == i->identity.ino && now->born_ns == i->identity.born_ns;
}

/* Return the number of bytes at the start of the file that equal its copy. */
static uint64_t common_length(const struct item *i)
{
	static char saved[PIECE], now[PIECE];
	int fd = temporary_open(i->path, -1);
	uint64_t at = 0;
	ssize_t got;

	while (at < i->length &&
	       (got = read(fd, now, i->length - at < PIECE ? i->length - at : PIECE)) > 0 &&
	       !read_item(i, saved, (size_t)got, at) && !memcmp(saved, now, (size_t)got))
		at += (uint64_t)got;
	close(fd);
	return at;
}

static int add_rest(const struct item *i, uint64_t at)
{
	static char piece[PIECE];
	int fd = open(i->path, O_WRONLY | O_APPEND | O_NOFOLLOW | O_CLOEXEC);
	int error = fd < 0 ? -errno : 0;

	for (size_t n; !error && at < i->length; at += n) {
		n = i->length - at < PIECE ? i->length - at : PIECE;
		error = read_item(i, piece, n, at) ?: write_full(fd, piece, n);
	}
	close(fd);
	annex.changed = true;
	return error ? refuse(i, error, strerror(-error)) : 0;
}

/* Times do not tell: a write through a mapping may change none. */
static int check_contents(const struct saved_files *s, struct item *i, const struct stat *st)
{
	uint64_t common = common_length(i), size = (uint64_t)st->st_size;

	/* Other programs may have appended. Open output is cut back later. */
	if (common == i->length && (size == common || annex.mode != TEMPORARY_EXACT ||
				    saved_files_size(s, i->path) != SAVED_NOT_OPEN))
		return 0;
	if (size == common && (is_open_as(STDOUT_FILENO, st) || is_open_as(STDERR_FILENO, st)))
		return add_rest(i, common);
	i->origin.ino = 0;	/* the process must be able to notice that */
	if (i->mode & KEPT_OWN && (annex.mode == TEMPORARY_EXACT ||
				   kept_file_born(i->path) > annex.reader->head.made_ns))
		return object(i, -EEXIST, "a different file has that name, and must be removed");
	say(i, "has been changed since the checkpoint; that is not undone");
	return 0;
}

static bool has_target(const struct item *i)
{
	char saved[PATH_MAX], now[PATH_MAX];

	return readlink(i->path, now, PATH_MAX) == (ssize_t)i->length &&
	       !read_item(i, saved, i->length, 0) && !memcmp(saved, now, i->length);
}

static int check_existing(const struct saved_files *s, struct item *i, const struct stat *st)
{
	if (st->st_uid != geteuid())
		return (i->mode & KEPT_OWN ? refuse : object)(i, -EEXIST, "another user has that name");
	if (i->mode & KEPT_LINK)
		return 0;
	if ((st->st_mode & S_IFMT) != ((i->mode & S_IFMT) ?: S_IFREG) ||
	    (S_ISLNK(st->st_mode) && !has_target(i)))
		return object(i, -EEXIST, "a different file has that name, and must be removed");
	if (S_ISDIR(st->st_mode) && annex.mode == TEMPORARY_EXACT &&
	    kept_file_identify(i->path).entries > i->identity.entries)
		say(i, "has more files than at the checkpoint; they stay");
	return S_ISREG(st->st_mode) ? check_contents(s, i, st) : 0;
}

static bool is_in_directory(const struct item *i)
{
	char parent[PATH_MAX];
	struct stat st;

	return !stat(dirname(strcpy(parent, i->path)), &st) || errno != ENOENT;
}

/* tar(1) also compares the device number, and another node's disk has another one. */
static bool fools_tar(const struct item *i)
{
	char path[PATH_MAX];
	struct statfs fs = { 0 };

	if (i->mode != KEPT_OWN || i->length || (i->origin.ino && annex.at_home))
		return false;
	for (strcpy(path, i->path); statfs(dirname(path), &fs) && errno == ENOENT; )
		;
	return !i->origin.ino || fs.f_type != TMPFS_MAGIC;
}

static int make_item(struct item *i)
{
	struct kept_file copy;
	int fd;

	if (fools_tar(i) &&
	    object(i, -ESTALE, "if tar has made it for a symbolic link, tar would leave a copy empty"))
		return -ESTALE;
	fd = read_head(i->at, &copy) ?: kept_file_extract(&copy, &annex.source);
	if ((fd == -ENOENT || fd == -EACCES) && !is_volatile(i->path) && !is_in_directory(i))
		return miss(i, "was written by the process, and its directory cannot be made");
	if (fd < 0)
		return refuse(i, fd, strerror(-fd));
	close(fd);
	i->made = true;
	annex.changed = true;
	return 0;
}

/* A file has no permissions until it is complete, so an interrupted restore has left this one. */
static bool is_unfinished(const struct item *i, const struct stat *st)
{
	return S_ISREG(st->st_mode) && !(st->st_mode & ALLPERMS) && i->mode & ACCESSPERMS &&
	       st->st_uid == geteuid() &&
	       kept_file_born(i->path) > annex.reader->head.made_ns;
}

/* Has the file been lost with its directory, which a wrapper has then made again? */
static bool is_wiped(const struct saved_files *s, const struct item *i)
{
	char parent[PATH_MAX];
	struct stat st;

	if (!lstat(i->path, &st) &&
	    (!S_ISREG(st.st_mode) || st.st_mtime == i->time.tv_sec || saved_undo_has_put_back(i->path) ||
	     saved_files_size(s, i->path) != SAVED_NOT_OPEN))
		return false;
	strcpy(strrchr(strcpy(parent, i->path), '/') + 1, ".");		/* this follows a link */
	return kept_file_born(parent) > annex.reader->head.made_ns;
}

/*
 * At home, the user may have taken a result away. A scheduler removes the whole directory. An
 * unlisted one stays on record even if the process has removed it.
 */
static int check_lasting_at_home(const struct saved_files *s, const struct item *i)
{
	struct stat st;
	bool is_gone = lstat(i->path, &st);

	if (i->mode & KEPT_NEEDED && is_gone)
		return miss(i, "is a temporary file that could not be saved, and is gone");
	if (i->mode & KEPT_UNLISTED)
		return 0;
	if (!is_in_directory(i))
		return miss(i, "was written by the process, and its directory is gone");
	if (is_wiped(s, i))
		return miss(i, "was written by the process, and its directory has been made anew");
	if (is_gone)
		say(i, "was written by the process, and is gone");
	return 0;
}

static int check_lasting(const struct saved_files *s, const struct item *i)
{
	struct stat st;

	if (annex.at_home)
		return check_lasting_at_home(s, i);
	if (i->mode & KEPT_UNLISTED)
		return miss(i, "has more files of the process on another node than can be checked");
	if (lstat(i->path, &st) || st.st_mtime < i->time.tv_sec)
		return miss(i, "was written by the process on the disk of another node");
	if (st.st_mtime > i->time.tv_sec)
		say(i, "is newer than the one that the process has left on another node");
	return 0;
}

/* The image has the later contents of a mapped file, so saved_files.c makes or refills that. */
static int revive_item(const struct saved_files *s, struct item *i)
{
	struct kept_identity now;
	struct stat st;
	bool exists = !saved_fault_check(kept_file_stat(i->path, &st), i->path);

	if (i->mode & KEPT_BARE)
		return 0;
	if (i->mode & KEPT_LASTING)
		return saved_files_refills(s, i->path) ? 0 : check_lasting(s, i);
	if (i->mode & KEPT_LOST) {
		now = kept_file_identify(i->path);
		return is_same_file(i, &now) || (!exists && saved_files_refills(s, i->path)) ? 0 :
		       object(i, -ENOENT, "it is gone, and could not be saved");
	}
	if (saved_files_refills(s, i->path) && !(exists && st.st_uid == (uid_t)-1) &&
	    (!exists || annex.mode != TEMPORARY_EXACT ||
	     (st.st_mode & SAVED_UNFINISHED && st.st_uid == geteuid())))
		return 0;
	if (exists && (i->replaced || is_unfinished(i, &st)))
		exists = unlink(i->path);
	return exists ? check_existing(s, i, &st) : make_item(i);
}

static int revive_tree(const struct saved_files *s, struct item *top)
{
	struct item *end = annex.item + top->tree_end;
	int error = top->mode & KEPT_LOST ? 0 : check_parents(top);
	bool any = false;

	if (error > 0)
		return 0;
	for (struct item *i = top; !error && i < end; i++) {
		error = revive_item(s, i);
		any |= i->made;
		if (i->made && (i == top || !top->made))
			say(i, i->replaced ? "is put back from the checkpoint" :
					     "is gone: it is made again from the checkpoint");
	}
	for (struct item *i = top; i < end; i++) {
		i->reordered = any;
		if (i->made && S_ISDIR(i->mode))
			utimensat(AT_FDCWD, i->path, (struct timespec[]){ i->time, i->time }, 0);
	}
	return error;
}

/* Another user may have taken a name since check_parents(). */
static bool make_parents(const struct item *i)
{
	char path[PATH_MAX];
	struct stat st;

	strcpy(path, i->path);
	for (char *slash = path; (slash = strchr(slash + 1, '/')); *slash = '/') {
		*slash = '\0';
		mkdir(path, S_IRWXU);
		if (lstat(path, &st) || is_foreign(&st))
			return false;
	}
	return true;
}

static int make_bare(struct item *i)
{
	struct stat st;
	int error;

	if (!lstat(i->path, &st))
		return (S_ISDIR(st.st_mode) && st.st_uid == geteuid()) ||
		       (annex.at_home && kept_file_born(i->path) <= annex.reader->head.made_ns) ?
		       0 : miss(i, "is a directory of the process, but something else has that name");
	error = check_parents(i);
	if (error)
		return error < 0 ? error : 0;
	if (!make_parents(i) || mkdir(i->path, S_IRWXU))
		return miss(i, "is a directory of the process, and cannot be made again");
	say(i, i->given ? "is gone: it is made again, because the process has it in its environment" :
			  "is gone: it is made again from the checkpoint");
	i->made = true;
	annex.changed = true;
	return 0;
}

static int complete_bare(const struct item *i)
{
	int fd = open(i->path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC), error;
	struct kept_file copy;

	if (fd < 0)
		return refuse(i, -errno, strerror(errno));
	error = read_head(i->at, &copy) ?:
		kept_attributes_restore(copy.path, fd, i->mode & ALLPERMS) ?:
		futimens(fd, copy.times) ? -errno : 0;
	close(fd);
	return error ? refuse(i, error, strerror(-error)) : 0;
}

/* This comes last: check_lasting() takes a directory that exists for one that has stayed. */
static int revive_bare(void)
{
	struct item *i;
	int error = 0;

	for (i = annex.item; !error && i < annex.item + annex.count; i++)
		error = i->mode & KEPT_BARE ? make_bare(i) : 0;
	while (i-- > annex.item)
		if (i->mode & KEPT_BARE && i->made && !i->given)
			error = complete_bare(i) ?: error;
	return error;
}

int saved_temporary_revive(const struct saved_files *s, enum saved_temporary_mode mode,
			   bool at_home, bool force)
{
	int error = annex.count ? become_user(s->creds[0]) : 0;

	annex.mode = mode;
	annex.at_home = at_home;
	annex.force = force;
	if (error)
		fail(error, "cannot act as the user of the process: %s", strerror(-error));
	for (size_t top = 0; !error && top < annex.count; top = annex.item[top].tree_end)
		error = revive_tree(s, &annex.item[top]);
	if (!error && annex.count)
		error = revive_bare();
	saved_files_return_rights();
	if (!error && annex.said > NAMED_MAX)
		fprintf(stderr, "continuumctl: %u more temporary files are made again or differ\n",
			annex.said - NAMED_MAX);
	return error ?: annex.changed;
}

size_t saved_temporary_copies(const struct saved_files *s, struct ctm_copy *out, size_t room)
{
	size_t count = 0;

	if (!annex.count || become_user(s->creds[0]))
		room = 0;
	for (const struct item *i = annex.item; i < annex.item + annex.count && count < room; i++)
		count += !(i->mode & (KEPT_LOST | KEPT_LINK)) &&
			 kept_file_find_copy(i->path, i->time, i->origin, out + count);
	saved_files_return_rights();
	return count;
}

bool saved_temporary_ends_at(const char *path, uint64_t position)
{
	const struct item *i = find_item(path, strlen(path));

	return i && S_ISDIR(i->mode) && position == i->identity.end;
}

/* The C library reads a small directory at once, so most positions are at the end. */
int saved_temporary_edit(struct ctm_rec *rec)
{
	struct ctm_rec_file *f = (void *)(rec + 1);
	struct kept_identity now;
	const struct item *i;

	if (rec->type != CTM_REC_FILE || f->kind != CTM_FILE_PATH || !S_ISDIR(f->mode) || !f->pos)
		return 0;
	i = find_item(f->path, f->path_len);
	if (!i || !S_ISDIR(i->mode))
		return 0;
	now = kept_file_identify(i->path);
	if (f->pos != i->identity.end && !i->reordered && is_same_file(i, &now))
		return 0;
	if (f->pos < i->identity.end)
		return object(i, -ESTALE,
			      "it has read a part of that directory, whose entries are in another order now");
	f->pos = now.end;
	return 0;
}

void saved_temporary_end(const struct saved_files *s, uint64_t gpid)
{
	int table = gpid && annex.count ? homefs_table(&(struct ctm_homefs){ .gpid = gpid }) : -1;
	bool notes = table >= 0 && !become_user(s->creds[0]);
	/* Of so many files, the next checkpoint takes those that are newer than the process. */
	bool many = annex.count > TEMPORARY_FILES_MAX;

	for (size_t i = 0; i < annex.count; i++) {
		int fd = !notes || annex.item[i].given ||
			 !(annex.item[i].mode & KEPT_OWN || annex.item[i].made) ? -1 :
			 open(annex.item[i].path, O_PATH | O_NOFOLLOW | O_CLOEXEC);

		if (fd >= 0) {
			if (!(annex.item[i].mode & KEPT_LASTING))
				temporary_note_own(table, fd);
			temporary_note_lasting(table, fd);
			if (many && annex.item[i].made && !(annex.item[i].mode & (S_ISUID | S_ISGID)) &&
			    fchownat(fd, "", (uid_t)-1, (gid_t)-1, AT_EMPTY_PATH))
				say(&annex.item[i], "may be missing in the next checkpoint");
			close(fd);
		}
		free(annex.item[i].path);
	}
	if (table >= 0) {
		saved_files_return_rights();
		close(table);
	}
	end_list(&annex.left[0], gpid);
	end_list(&annex.left[1], gpid);
	free(annex.item);
	memset(&annex, 0, sizeof(annex));
}
