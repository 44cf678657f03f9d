/* SPDX-License-Identifier: GPL-2.0 */
/*
 * image_info.h - what "image" says of the records of a checkpoint; pure
 *
 * They were judged, but anybody may have written them: texts of theirs are made harmless.
 */
#ifndef CONTINUUMCTL_IMAGE_INFO_H
#define CONTINUUMCTL_IMAGE_INFO_H

#include <limits.h>

#include "continuumctl/util/output.h"
#include "core/image.h"

#define DIGEST_VDSO_ID	20	/* the first bytes of an ABI: see module/core/handoff.h */

/**
 * struct digest
 * @cwd, @exe: of the leader
 * @areas, @area_bytes, @signals, @cpu_ns: of all members together; without children that have ended
 * @semaphores: sets of System V
 * @files: an object each; index: id - 1.  "fds" are the leader's
 * @members: of a tree, an object for each entry; else empty
 */
struct digest {
	uint64_t areas, area_bytes, signals, cpu_ns, semaphores;
	struct json_object *files, *members;
	struct json_object *member;	/* the present one, of @members; NULL: none */
	uint32_t nexts;			/* 0: the leader's records come */
	char vdso[2 * DIGEST_VDSO_ID + 1];
	char cwd[PATH_MAX], exe[PATH_MAX];
	bool terminal;
};

void digest_init(struct digest *d);
/** digest_record() - the next one, which ctm_image_check() has let pass */
void digest_record(struct digest *d, const struct ctm_rec *rec);
/** digest_member_text() - a line for one of d->members, from the PID on.  Return: @text */
const char *digest_member_text(struct json_object *member, char *text, size_t size);
void digest_free(struct digest *d);

#endif /* CONTINUUMCTL_IMAGE_INFO_H */
