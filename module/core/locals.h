/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides whether a file in local_paths is one that a job has seen before.
 *
 * remote/locals.c keeps the job's record. A wrong match hides a change from the job, and a missed
 * one shows it a change that did not happen. In doubt, these rules report a change.
 */
#ifndef CTM_CORE_LOCALS_H
#define CTM_CORE_LOCALS_H

#include "image.h"

#define CTM_BIRTH_UNKNOWN	0x7fffffffffffffffll

/**
 * struct ctm_local_file - a file as this node has it now. Times are CLOCK_REALTIME in nanoseconds.
 * @path: the ctm_name_hash() of its path
 * @known_dev: the device number that the job gets for it
 * @ctime_ns: its change time
 * @mtime_ns: its modification time
 * @birth_ns: its birth time, or CTM_BIRTH_UNKNOWN
 * @size: in bytes, or CTM_LOCAL_DIRECTORY
 * @node: this node
 */
struct ctm_local_file {
	u64 path, known_dev;
	s64 ctime_ns, mtime_ns, birth_ns, size;
	u32 node;
};

/**
 * ctm_local_is_copy() - decide whether a file gets a recorded number
 * @seen: the entry with the file's path
 * @f: the file
 *
 * Return: true if @f stands for the file of @seen, and false if it has replaced that.
 */
bool ctm_local_is_copy(const struct ctm_rec_local *seen, const struct ctm_local_file *f);

/**
 * ctm_local_is_original() - decide whether a job is back at the very file that it has recorded
 * @seen: the entry with the file's number
 * @f: the file, which may have been renamed
 *
 * Return: false on another node, or if a new file has got the number.
 */
bool ctm_local_is_original(const struct ctm_rec_local *seen, const struct ctm_local_file *f);

/**
 * ctm_local_match() - update an entry for the copy that has been found
 * @seen: the entry. It gets the copy's ctime if that is later than the job's last look.
 * @f: the copy
 * @now_ns: CLOCK_REALTIME
 */
void ctm_local_match(struct ctm_rec_local *seen, const struct ctm_local_file *f, s64 now_ns);

/**
 * ctm_local_bytes() - validate the next entry of a LOCALS record
 * @rec: untrusted input
 * @left: the number of bytes that can be read at @rec
 *
 * Return: the size of the entry with its padded path, or 0 if it is invalid or exceeds @left.
 */
u32 ctm_local_bytes(const struct ctm_rec_local *rec, u32 left);

#endif /* CTM_CORE_LOCALS_H */
