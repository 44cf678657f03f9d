// SPDX-License-Identifier: GPL-2.0
/*
 * The record of a restore's progress; see saved_progress.h.
 *
 * The file has a struct head, and then the result of each step.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/io.h"
#include "saved_fault.h"
#include "saved_progress.h"

#define VERSION		3	/* of the steps and their results */
#define ANY_TIME	(-1)

/* Each run of a process may leave the same entries, so the key also tells the runs apart. */
struct key {
	uint64_t version, boot, mark;
	int64_t time_ns;
	uint64_t node, epoch, changes;
	uint64_t mounts;		/* a step does nothing while its file system is missing */
};

struct head {
	struct key key;
	off_t intent_at;		/* where the result of the step with @intent belongs, or 0 */
	char intent[SAVED_INTENT_MAX];
};

static struct {
	char path[PATH_MAX];
	int fd;
	struct head head;
	off_t at, replay_end;
	bool resumes;
} record = { .fd = -1 };

static struct key key_of(uint64_t mark, const struct saved_journal *j)
{
	struct key key = {
		.version = VERSION, .boot = read_boot_id(), .mark = mark, .node = j->node,
		.time_ns = j->copied_ns ?: j->ended_ns,
	};

	for (ssize_t i = 0; i < j->count; i++) {
		if (j->entry[i]->kind == CTM_CHANGE_END)
			continue;
		key.epoch = j->entry[i]->epoch;
		key.changes++;
		key.mounts += saved_journal_mount(j->entry[i]).id;
	}
	return key;
}

static void close_record(void)
{
	close(record.fd);
	record.fd = -1;
}

/* A record that lacks a step is worse than none. The caller may not have the right to remove it. */
static void put(const void *bytes, size_t size, off_t at)
{
	if (record.fd < 0 || pwrite(record.fd, bytes, size, at) == (ssize_t)size)
		return;
	if (ftruncate(record.fd, 0))
		unlink(record.path);
	close_record();
}

void saved_progress_set_path(const char *path)
{
	snprintf(record.path, sizeof(record.path), "%s", path);
}

static char *default_path(uid_t uid, uint64_t mark, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%s/continuum-undo.%016" PRIx64, uid ? "/dev/shm" : "/run/continuum",
		 mark);
	return path;
}

void saved_progress_hand_over(uid_t uid)
{
	int from = open(record.path, O_RDONLY | O_CLOEXEC), to = -1;
	char path[PATH_MAX];
	struct head head;
	struct stat st;

	if (!fstat(from, &st) && read_full(from, &head, sizeof(head)) == sizeof(head))
		to = open(default_path(uid, head.key.mark, path),
			  O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	head.key.time_ns = ANY_TIME;
	if (to >= 0 && (write_full(to, &head, sizeof(head)) ||
			copy_full(to, from, (uint64_t)st.st_size - sizeof(head)) ||
			fchown(to, uid, (gid_t)-1)))
		unlink(path);
	close(to);
	close(from);
}

static bool read_head(const struct key *key)
{
	if (read_full(record.fd, &record.head, sizeof(record.head)) != sizeof(record.head))
		return false;
	if (record.head.key.time_ns == ANY_TIME)
		record.head.key.time_ns = key->time_ns;
	return !memcmp(&record.head.key, key, sizeof(*key));
}

void saved_progress_begin(uint64_t mark, const struct saved_journal *j)
{
	struct key key = key_of(mark, j);
	struct stat st;

	if (!record.path[0])
		default_path(geteuid(), mark, record.path);
	if (!key.changes)
		return;
	record.fd = open(record.path, O_RDWR | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
	record.at = sizeof(record.head);
	if (saved_fault_check(record.fd < 0 ? -1 : fstat(record.fd, &st), record.path) ||
	    st.st_uid != geteuid() || st.st_nlink != 1 || st.st_mode != (S_IFREG | 0600)) {
		close_record();
	} else if (read_head(&key)) {
		record.replay_end = st.st_size;
		record.resumes = st.st_size > record.at;
	} else {
		record.head = (struct head){ .key = key };
		if (ftruncate(record.fd, 0))
			close_record();
	}
	put(&record.head, sizeof(record.head), 0);
}

void saved_progress_end(bool obsolete)
{
	if (obsolete || (!record.head.intent_at && lseek(record.fd, 0, SEEK_END) == sizeof(record.head)))
		unlink(record.path);
	close_record();
}

bool saved_progress_is_kept(void)
{
	return record.fd >= 0;
}

bool saved_progress_resumes(void)
{
	return record.resumes;
}

bool saved_progress_replay(void *result, size_t size)
{
	if (record.at + (off_t)size > record.replay_end ||
	    saved_fault_check(pread(record.fd, result, size, record.at), record.path) != (long)size) {
		record.replay_end = 0;
		return false;
	}
	record.at += (off_t)size;
	return true;
}

void saved_progress_note(const void *result, size_t size)
{
	put(result, size, record.at);
	record.at += (off_t)size;
}

void saved_progress_intend(const void *intent, size_t size)
{
	record.head.intent_at = record.at;
	memcpy(record.head.intent, intent, size);
	put(&record.head, sizeof(record.head), 0);
}

bool saved_progress_was_intended(void *intent, size_t size)
{
	if (record.fd < 0 || record.head.intent_at != record.at)
		return false;
	memcpy(intent, record.head.intent, size);
	return true;
}
