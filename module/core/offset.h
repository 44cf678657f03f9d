/* SPDX-License-Identifier: GPL-2.0 */
/* Decides what a restart does with a file offset that the process shares with other programs. */
#ifndef CTM_CORE_OFFSET_H
#define CTM_CORE_OFFSET_H

#include <linux/continuum.h>

#include "env.h"

/**
 * struct ctm_offset_use - what is known about a shared offset since a checkpoint
 * @seen: the CTM_USED_BY_* flags that the home has recorded
 * @has_written: the journal shows that the process has written to the file
 * @has_moved: the offset differs from the saved one
 * @extends: the file is open only for writing, and the saved offset was at or beyond its end
 */
struct ctm_offset_use {
	u32 seen;
	bool has_written, has_moved, extends;
};

/**
 * enum ctm_offset_verdict - what the restart does
 * @CTM_OFFSET_KEEP: the process has not used the offset, so what others have done stays
 * @CTM_OFFSET_REWIND: only the process has used it, and it gets its saved value
 * @CTM_OFFSET_CONFLICT: both may have used it, so no value is right for both
 */
enum ctm_offset_verdict { CTM_OFFSET_KEEP, CTM_OFFSET_REWIND, CTM_OFFSET_CONFLICT };

/**
 * ctm_offset_judge() - decide about a shared offset
 * @u: its use
 *
 * The home does not see who moves an offset while the process runs there. The journal tells who has
 * written at the end of a file, but not who has read it.
 *
 * Return: the verdict.
 */
static inline enum ctm_offset_verdict ctm_offset_judge(const struct ctm_offset_use *u)
{
	if (u->seen & CTM_USED_AT_HOME && u->has_moved && !u->extends)
		return CTM_OFFSET_CONFLICT;
	if (!(u->seen & CTM_USED_BY_PROCESS) && !u->has_written)
		return CTM_OFFSET_KEEP;
	return u->seen & CTM_USED_BY_OTHERS ? CTM_OFFSET_CONFLICT : CTM_OFFSET_REWIND;
}

#endif /* CTM_CORE_OFFSET_H */
