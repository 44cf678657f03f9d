/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Brings the files of a checkpoint's process back to what the process expects.
 *
 * A restore calls the functions in the order of this file. They use the rights of the process,
 * also if root restores it. Those that return an int return 0, or -errno after printing an error.
 */
#ifndef CONTINUUMCTL_SAVED_FILES_H
#define CONTINUUMCTL_SAVED_FILES_H

#include <sys/stat.h>

#include "lib/imagefile.h"

/* What becomes of data that was appended to a file after the checkpoint. */
enum later_output {
	OUTPUT_CUT,
	OUTPUT_KEEP,		/* a log may even have been rotated */
	OUTPUT_OF_OTHERS,	/* the process has not run since, so its logs stay as they are */
};

/* Marks a file while a restore fills it. Linux gives the bit no meaning for regular files. */
#define SAVED_UNFINISHED	((mode_t)S_ISVTX)

#define SAVED_CUT_COPY	"/var/tmp/continuum-cut.XXXXXX"
#define SAVED_CUT_COPY_MAX	(16 << 20)	/* for a file that the process writes again anyway */
#define SAVED_REPLACED \
	"%s has been replaced or emptied since the checkpoint: put the old file back, or go on with this one (--keep-output)"

#define SAVED_INHERITED_MAX	1024	/* the descriptors that a wrapper script may use */

struct saved_file;
struct saved_directory;

/* What the journal knows of a file that the process has written since, and that would be cut back. */
struct saved_output {
	struct saved_output *next;
	bool foreign;		/* another program has written to it after the process */
	uint64_t first_size;	/* before the process did; 0 if that may have been stale */
	uint64_t own_ino;	/* of the file, if only the process has changed it; otherwise 0 */
	char path[];
};

/* Zero it before use. */
struct saved_files {
	struct saved_file **file;	/* by id - 1; NULL unless it is a regular file */
	uint32_t count;
	struct saved_directory *directories;	/* the open ones */
	uint32_t file_at[SAVED_INHERITED_MAX];	/* by descriptor, for the member being edited */
	struct ctm_rec_creds *creds[CTM_CREDS_MAX];
	uint32_t sets, selected;
	uint32_t summed;		/* files to which saved_files_sync() has given a checksum */
	uint64_t dropped;		/* records that saved_files_edit() has left out */
	int64_t made_ns;		/* of the checkpoint; set before saved_files_edit() */
	char cwd[CTM_PATH_MAX];		/* of the first member */
	const char *log_dir;		/* set before saved_files_cut() */
	bool in_foreground;		/* this command lasts as long as the process */
	bool at_home;			/* this node was the home of the process */
	bool rewinds;			/* later changes to this node's files are taken back */
	bool force;			/* so are changes to mapped files that others may have made */
	bool verified;			/* a replaced file is refused even with OUTPUT_KEEP */
	bool lost_host;			/* which may have written on to shared files, unseen */
	bool is_inexact;		/* a file is not as at the checkpoint, or others lose output */
	int64_t ended_ns;		/* as in struct saved_journal */
	bool has_mark;
	struct ctm_rec_mark mark;
};

/* Was the process suspended for good, so that it has probably not run since the checkpoint? */
static inline bool saved_files_was_stopped(const struct saved_files *s, const struct image_head *head)
{
	return s->mark.suspended && !head->went_on;
}

/* If @f writes to the log of a job, return the number in that job's GPID.  Otherwise return 0. */
uint32_t saved_files_log_number(const char *log_dir, const struct ctm_rec_file *f);

/* Return the position in a directory that may be read in part, or 0. On ext4, the largest is the end. */
static inline uint64_t saved_files_listed(const struct ctm_rec_file *f)
{
	return f->kind == CTM_FILE_PATH && S_ISDIR(f->mode) && !f->u[0] && f->pos != INT64_MAX ? f->pos : 0;
}

/* The same for a directory by its path, after the first pass. */
uint64_t saved_files_listed_in(const struct saved_files *s, const char *directory);

/* The process shares the offset of the FILE @id with its caller, as it does on a standard stream. */
void saved_files_share(struct saved_files *s, uint32_t id);

/* Note whether another program has written the end of @path, or with NULL, of all files. */
void saved_files_spare(struct saved_files *s, const char *path, bool spare);

/* The same from the journal. If the process has gone on with an inode, a late birth proves nothing. */
void saved_files_note_output(struct saved_files *s, const struct saved_output *o);

/* First pass: take note of a valid record, and compare saved contents with their file. */
int saved_files_scan(struct saved_files *s, const struct ctm_rec *rec);

/* Is @fd on a file system in memory, or on an overlay, which does not tell on what it lies? */
bool saved_files_may_be_in_memory(int fd);

/* Is this a file that the process can change through a mapping, and whose contents are not saved? */
static inline bool saved_files_lacks_memory(const struct ctm_rec_file *file)
{
	return file->kind == CTM_FILE_MAPPED && file->u[4] == CTM_SAVED_WRITTEN;
}

/* Refuse if such a file has changed. If the process @has_run since, also if that is unknown. */
int saved_files_check_mappings(const struct saved_files *s, bool has_run);

/* Let the process go on with the files that it reads, if they were changed in place since then. */
int saved_files_accept_changes(struct saved_files *s, int64_t made_ns);

/* Decide about the mapped files, and create those again that were being written and are gone. */
int saved_files_decide(struct saved_files *s, enum later_output how);

/* Second pass: change @rec as decided. Return 1 to send it, 0 to leave it out, or -errno. */
int saved_files_edit(struct saved_files *s, struct ctm_rec *rec);

/* Open a regular file as the restorer would. Return a descriptor, or -1. It prints nothing. */
int saved_files_open(const struct saved_files *s, const struct ctm_rec_file *rec, struct stat *st);

/* Can the offset of @rec still matter? It does not at the end of an input, or for a mere lock. */
bool saved_files_needs_offset(const struct saved_files *s, const struct ctm_rec_file *rec);

/*
 * Return the descriptor that this command has inherited for a file whose offset the process shared
 * with its caller, or -1. @likely is the process's own number for it. It prints nothing.
 */
int saved_files_find_inherited(const struct saved_files *s, const struct ctm_rec_file *rec,
			       uint32_t likely);

/* The process gets another file instead of FILE @id, so leave that one alone. */
void saved_files_forget(struct saved_files *s, uint32_t id);

/* FILE @id is the process's log, to which nobody else appends. */
void saved_files_own(struct saved_files *s, uint32_t id);

/*
 * Refuse a file that has shrunk. If there is none, cut the later output off, as @how says. That
 * leaves the files to which others may have appended too; see saved_appends.h.
 */
int saved_files_cut(struct saved_files *s, enum later_output how);

#define SAVED_NOT_OPEN	(-1)
#define SAVED_BY_SIZE	(-2)		/* saved_files_cut() has dealt with it */

/* Return the size at the checkpoint of a file that was open for writing, or SAVED_*. */
int64_t saved_files_size(const struct saved_files *s, const char *path);

/* Did the process have this regular file open or mapped? */
bool saved_files_has(const struct saved_files *s, const char *path);

/* Could it read the file that way? */
bool saved_files_reads(const struct saved_files *s, const char *path);

/* Is the file output that saved_files_cut() cuts back? */
bool saved_files_cuts(const struct saved_files *s, const char *path);

/* Is the file mapped for writing, so that the checkpoint has its contents? */
bool saved_files_refills(const struct saved_files *s, const char *path);

/* Is a time of a file, which may be on a @shared file system, after @end_ns? 0 means unknown. */
bool saved_files_is_later(int64_t end_ns, const struct timespec *t, bool shared);

/* Report the files that were open for appending, and are still longer than they were. */
void saved_files_tell_rest(struct saved_files *s);

/* Also removes a file that was created again but not filled. */
void saved_files_free(struct saved_files *s);

/*
 * For a new checkpoint: flush what its process has written, so that a crash cannot shorten it. Add
 * checksums of the ends of its output files to the image.
 */
int saved_files_sync(struct image_place *place);

/* If the caller is root, use the file system with the rights of @c, until they are returned. */
int saved_files_take_rights(const struct ctm_rec_creds *c);
void saved_files_return_rights(void);
/* The same for the member that has @fsuid. It prints nothing. Without one, it returns -ESRCH. */
int saved_files_act_as(const struct saved_files *s, uint32_t fsuid);

/*
 * Open the directory of a path from the journal, and point @base to the last part. Such a path has
 * no symbolic links, so one that is there now leads to another file. Return a descriptor, or -1.
 */
int saved_files_open_parent(const char *path, const char **base);

/* Return a copy of @path that is safe to print. It lasts until the next call. */
const char *printable_path(const char *path);

/* Does some program have the file open for writing? */
bool saved_files_has_writer(int directory, const char *name);

/* From now on, output is cut back only while @guard returns true. Once false, it must stay so. */
void saved_files_set_guard(bool (*guard)(void));

/* Ask the guard, with the caller's own rights. It prints nothing. */
bool saved_files_may_cut(void);

/* Copy the rest of @from, from @at on, to a new file. @path is SAVED_CUT_COPY. It prints nothing. */
int saved_files_set_aside(int from, off_t at, char *path);

/* Make those of the permitted capabilities effective that are in @wanted. Prints nothing. */
int saved_files_use_capabilities(uint64_t wanted);

/* Close @fd, and return a checksum of its last 512 bytes before @end, or 0 if they cannot be read. */
uint32_t saved_files_sum_before(int fd, uint64_t end);

#endif /* CONTINUUMCTL_SAVED_FILES_H */
