/* SPDX-License-Identifier: GPL-2.0 */
/* The module's journal of what a process has done to files (CTM_IOC_APPENDS), for a restore. */
#ifndef CONTINUUMCTL_SAVED_JOURNAL_H
#define CONTINUUMCTL_SAVED_JOURNAL_H

#include <string.h>
#include <time.h>

#include "common/temporary_store.h"
#include "saved_files.h"

/* What follows the path in an entry, such as the new name of a rename. */
static inline const char *saved_second_part(const struct ctm_append *a)
{
	return a->path + strlen(a->path) + 1;
}

/*
 * Changes of names cannot be undone twice. The values are bits in the mode of the copy. Those of
 * UNDONE_WHOLE are a pattern that neither "chmod -R" nor a mount option is likely to make.
 */
enum saved_undone {
	UNDONE_NONE = 0,
	UNDONE_HALF = SAVED_UNFINISHED,
	UNDONE_WHOLE = SAVED_UNFINISHED | S_IXUSR | S_IXOTH,
};

/**
 * struct saved_journal - what a process has done since a checkpoint
 * @bytes: the entries as they were read, and room for more
 * @length: the bytes that are in use
 * @entry: the entries behind the checkpoint's mark, in order
 * @count: their number, or -1 if no journal has the mark
 * @error: -errno if its copy exists and cannot be read, or 0
 * @node: the home that has recorded them. After an earlier restore, it is not that of the checkpoint.
 * @ended_ns: when the process ended, or 0 if that is unknown
 * @gaps: CTM_GAP_* of the mark
 * @lags: it comes from a copy, so the disk may lack changes that it has
 * @copy: the path of the copy that was read, or NULL
 * @has_elsewhere: it has had entries for the disks of another node
 * @keeps_appends: some could not be taken back, or another program has built on them; or the
 *	process has shared a named pipe
 * @keeps_changes: the same for other changes
 * @undone: see saved_journal_set_undone()
 * @copied_ns: when that copy was written, or 0
 * @busy_ns: the same, but 0 if the process was idle then
 * @head: of the checkpoint
 * @gpid: that the process will have
 * @has_store: the process is protected, and this node has a store of its temporary files
 * @copies: after saved_undo(), what the process must see of the files; see module/core/inodes.h
 * @copy_count: their number
 * @old_prefix: of the files with old contents; see saved_journal_take_old()
 * @outputs: after saved_undo(), the files to cut back that the process has written since
 */
struct saved_journal {
	char *bytes;
	size_t length;
	struct ctm_append **entry;
	ssize_t count;
	int error;
	uint32_t node;
	int64_t ended_ns;
	uint32_t gaps;
	bool lags;
	const char *copy;
	bool has_elsewhere, keeps_appends, keeps_changes;
	enum saved_undone undone;
	int64_t copied_ns, busy_ns;
	const struct image_head *head;
	uint64_t gpid;
	bool has_store;
	struct ctm_copy *copies;
	size_t copy_count;
	char old_prefix[PATH_MAX];
	struct saved_output *outputs;
};

static inline struct timespec saved_journal_time(const struct ctm_append *a)
{
	return (struct timespec){ a->time_ns / 1000000000, a->time_ns % 1000000000 };
}

/**
 * saved_journal_load() - fetch the journal for a restore
 * @j: receives it; free it with saved_journal_free()
 * @s: the files of the checkpoint, after the first pass
 * @head: its header
 * @gpid: the GPID that the process will have
 * @copy: a file from journal_copy_update() for the case that the journal is gone, or NULL
 */
void saved_journal_load(struct saved_journal *j, const struct saved_files *s,
			const struct image_head *head, uint64_t gpid, const char *copy);
/* Leave out the entries for the files that @match accepts. Return true if the journal has any. */
bool saved_journal_drop(struct saved_journal *j, bool (*match)(const char *path));
/*
 * Make a DATA entry of each LOST one for which journal_old_keep() has made a file. Such an entry has
 * a call number, and its bytes are in the file that saved_journal_open_old() opens.
 */
void saved_journal_take_old(struct saved_journal *j, const char *prefix);
/* Return a descriptor, or -1. The caller has its own rights. */
int saved_journal_open_old(const struct saved_journal *j, const struct ctm_append *a);

/* Return a copy of @a with another path and a NUL behind that, or NULL. It lasts as long as @j. */
struct ctm_append *saved_journal_copy(struct saved_journal *j, const struct ctm_append *a,
				      const char *path, size_t length);
void saved_journal_free(struct saved_journal *j);

/* Note on the copy, if there is one, how far the changes are undone. That outlasts a crash. */
void saved_journal_set_undone(struct saved_journal *j, enum saved_undone undone);

/* Name a second copy, which gets the same notes and goes with the first. */
void saved_journal_set_mirror(const char *path);

/* Remove the file @copy durably, once the disks have what the restore has done. */
void saved_journal_remove_copy(const char *copy);

/* Give the entries the inode numbers that their files have since they were made again. */
void saved_journal_renumber(struct saved_journal *j, const struct revived *revived);

/* The same after orderly reboots. @lists is from temporary_copies_map(). Return: 0 or -ENOMEM */
int saved_journal_follow_reboots(struct saved_journal *j, const struct temporary_copies *lists);

/* Note that @gpid is restored from @head. Return true if another such copy runs on some node. */
bool saved_journal_has_copy(const struct image_head *head, uint64_t gpid, bool ask_peers);

/* A file system. @id is 0 if it does not answer. */
struct saved_mount {
	uint64_t id;
	dev_t device;		/* on this node */
	bool is_shared;
	bool may_be_shared;	/* such as ceph-fuse, which the journal takes for a node's own */
};

/* Find the file system of the deepest directory above @a's path that exists. */
struct saved_mount saved_journal_mount(const struct ctm_append *a);

/* Return what tells the shared file system of @a from others, or 0 if it is not on one. */
dev_t saved_journal_volume(const struct ctm_append *a);

/* Can a file with this mtime have appends that a crash has kept out of the copy? */
bool saved_journal_may_lack(const struct saved_journal *j, int64_t changed_ns);

/* Can it end with those, because nobody has written to it since? */
bool saved_journal_lacks_tail(const struct saved_journal *j, int64_t seconds, int64_t ns);

/*
 * Has the node @home booted since the checkpoint, and does its journal for that GPID lack the mark?
 * A live process with the GPID is then another one.
 */
bool saved_journal_is_forgotten(const struct saved_files *s, const struct image_head *head,
				uint32_t home);

/* Does another job that runs, and has checkpoints, append to the file of @a? */
bool saved_journal_is_shared(const struct saved_journal *j, const struct ctm_append *a);

/*
 * Drop the entries behind the checkpoint's mark, and go on from there as @gpid. With @copied, the
 * process's first change waits for journal_copy_update().
 */
void saved_journal_rewind(const struct saved_files *s, const struct image_head *head, uint64_t gpid,
			  bool copied);

/*
 * The same in two steps, for a restore that takes nothing back. The first precedes the start of the
 * process, and drops nothing. The second follows if the process has started.
 */
void saved_journal_start_anew(const struct saved_files *s, const struct image_head *head, uint64_t gpid);
void saved_journal_drop_former(const struct saved_files *s, const struct image_head *head, uint64_t gpid);

/* Tell the home of @gpid that its latest checkpoint is complete. */
void saved_journal_confirm(int device, uint64_t gpid);

#endif /* CONTINUUMCTL_SAVED_JOURNAL_H */
