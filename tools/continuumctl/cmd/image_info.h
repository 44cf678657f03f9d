/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Summarises the records of a checkpoint for continuumctl image.
 *
 * The records have been validated but are untrusted input, so their strings are sanitised.
 */
#ifndef CONTINUUMCTL_IMAGE_INFO_H
#define CONTINUUMCTL_IMAGE_INFO_H

#include <limits.h>

#include "continuumctl/util/output.h"
#include "core/image.h"

#define DIGEST_VDSO_ID	20	/* the first bytes of the ABI; see module/core/handoff.h */

/*
 * The summary of a checkpoint.
 *
 * @cwd, @exe: those of the leader
 * @areas, @area_bytes, @signals, @cpu_ns: totals of all members, without exited children
 * @semaphores: number of System V semaphore sets
 * @files: one object per file, at index id - 1; its "fds" are those of the leader
 * @members: one object per member of a process tree; empty for a single process
 */
struct digest {
	uint64_t areas, area_bytes, signals, cpu_ns, semaphores;
	struct json_object *files, *members;
	struct json_object *member;	/* the current entry of @members, or NULL */
	uint32_t nexts;			/* NEXT records seen; 0 while reading the leader */
	char vdso[2 * DIGEST_VDSO_ID + 1];
	char cwd[PATH_MAX], exe[PATH_MAX];
	bool terminal;
};

void digest_init(struct digest *d);

/**
 * digest_record() - add the next record to the summary
 * @d: the summary
 * @rec: a record that has passed ctm_image_check()
 */
void digest_record(struct digest *d, const struct ctm_rec *rec);

/**
 * digest_member_text() - format one member as a line that starts with its PID
 * @member: an entry of &digest.members
 * @text: output buffer
 * @size: size of @text
 *
 * Return: @text.
 */
const char *digest_member_text(struct json_object *member, char *text, size_t size);
void digest_free(struct digest *d);

#endif /* CONTINUUMCTL_IMAGE_INFO_H */
