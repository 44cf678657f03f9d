/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides how a remote regular file goes on after its home node has rebooted.
 *
 * The host has the last state that home reported (@was), and home has found the file with a size
 * (@found). After an orderly stop, @was has CTM_RW_CLEAN and is exact. After a crash, the end of
 * the file may be lost with the page cache, and an operation in flight may or may not have run.
 */
#ifndef CTM_CORE_REOPEN_H
#define CTM_CORE_REOPEN_H

#include "rwire.h"

static inline bool ctm_rw_has(const struct ctm_rw_state *s, u32 flags)
{
	return le32_to_cpu(s->flags) & flags;
}

/**
 * ctm_reopen_is_same() - check that a path still names the same file
 * @was: the description from before the reboot
 * @now: that of the file that was found
 *
 * A file system may lack any of the fields but the inode number, and another kernel may fill in
 * more of them. A field counts only if both descriptions have it.
 *
 * Return: True if no field differs.
 */
static inline bool ctm_reopen_is_same(const struct ctm_rw_file *was, const struct ctm_rw_file *now)
{
	static const __u8 none[sizeof(was->uuid)];

	if (was->ino != now->ino)
		return false;
	if (was->generation && now->generation && was->generation != now->generation)
		return false;
	if (was->btime.sec && now->btime.sec &&
	    (was->btime.sec != now->btime.sec || was->btime.nsec != now->btime.nsec))
		return false;
	return !memcmp(was->uuid, none, sizeof(none)) || !memcmp(now->uuid, none, sizeof(none)) ||
	       !memcmp(was->uuid, now->uuid, sizeof(none));
}

/* Returns true if others may have read on in an input, so that a crash has lost its position. */
static inline bool ctm_reopen_has_lost_pos(const struct ctm_rw_state *was)
{
	return ctm_rw_has(was, CTM_RW_JOINT) && !ctm_rw_has(was, CTM_RW_CLEAN | CTM_RW_WRITABLE) &&
	       le64_to_cpu(was->pos) < le64_to_cpu(was->size);
}

/*
 * Returns true if data that home had acknowledged is gone, or may be. Many processes inherit an
 * input that they never read, so its position counts only for a reader.
 */
static inline bool ctm_reopen_has_lost(const struct ctm_rw_state *was, u64 found)
{
	u64 size = le64_to_cpu(was->size);

	if (ctm_rw_has(was, CTM_RW_CLEAN))
		return false;
	if (ctm_rw_has(was, CTM_RW_WRITABLE))
		return found < size || ctm_rw_has(was, CTM_RW_REWRITTEN);
	return (found < size && le64_to_cpu(was->pos) < size) ||
	       (ctm_reopen_has_lost_pos(was) && ctm_rw_has(was, CTM_RW_WAS_READ));
}

/*
 * Returns the position at which the file goes on. A writer at the end stays at the end: whoever
 * shared the position may have written more, which must not be overwritten. If nobody did, and
 * the state is exact, the process may be waiting to read what others add.
 */
static inline u64 ctm_reopen_pos(const struct ctm_rw_state *was, u64 found)
{
	u64 pos = le64_to_cpu(was->pos);

	if (ctm_rw_has(was, CTM_RW_CLEAN) && !ctm_rw_has(was, CTM_RW_SHARED))
		return pos;
	return ctm_rw_has(was, CTM_RW_WRITABLE) && was->pos == was->size && found > pos ?
	       found : pos;
}

/**
 * ctm_reopen_may_repeat() - decide about an operation that was sent and never answered
 * @op: the operation
 * @append: it is a write that appends
 * @was: the file's last state
 * @exact: @was dates from before @op
 * @found: the size that the file was found with
 *
 * Return: True if sending @op again has the same result as running it once.
 */
static inline bool ctm_reopen_may_repeat(const struct ctm_rw_op *op, bool append,
					 const struct ctm_rw_state *was, bool exact, u64 found)
{
	u64 pos = le64_to_cpu(op->pos), size = le64_to_cpu(was->size);

	if (ctm_rw_has(was, CTM_RW_CLEAN))
		return true;
	switch (le32_to_cpu(op->op)) {
	case CTM_RW_GETATTR:
	case CTM_RW_INFO:
	case CTM_RW_POLL:
	case CTM_RW_CLOSE:
	case CTM_RW_FSYNC:
		return true;
	case CTM_RW_READ:
		return exact || pos != CTM_RW_POS_CURRENT;
	case CTM_RW_LSEEK:
		return exact;
	case CTM_RW_WRITE:
		/* A write at the end has left no trace if the file has not grown. */
		if (pos == CTM_RW_POS_CURRENT)
			pos = le64_to_cpu(was->pos);
		return exact && (append || pos >= size) && found <= size;
	default:
		return false;
	}
}

/**
 * struct ctm_reopen_log - the host's copy of a log
 * @end: size of the file after the last acknowledged write
 * @held: bytes before @end that the host still has
 * @sent: bytes of the write that was sent and never answered
 */
struct ctm_reopen_log {
	u64 end, held, sent;
};

/**
 * ctm_reopen_log() - find the byte at which a log goes on
 * @log: the host's copy
 * @was: the file's last state
 * @found: the size that the file was found with
 * @whole: set to false if output is missing from the log, or may be
 *
 * Return: The distance of that byte from the first one that home has not acknowledged. It is
 * negative if the host has to write again what the crash has lost.
 */
static inline s64 ctm_reopen_log(const struct ctm_reopen_log *log, const struct ctm_rw_state *was,
				 u64 found, bool *whole)
{
	*whole = true;
	if (ctm_rw_has(was, CTM_RW_CLEAN))
		return 0;
	if (found <= log->end) {
		*whole = log->end - found <= log->held;
		return -(s64)(*whole ? log->end - found : log->held);
	}
	if (found - log->end <= log->sent && !ctm_rw_has(was, CTM_RW_SHARED))
		return found - log->end;
	/* Others have written too, so the size says nothing about the write in flight. */
	*whole = !log->sent;
	return log->sent;
}

#endif /* CTM_CORE_REOPEN_H */
