/* SPDX-License-Identifier: GPL-2.0 */
/* Internal to this directory: which assembly routines have passed the self-test. */
#ifndef CTM_ASM_INTERNAL_H
#define CTM_ASM_INTERNAL_H

#include <linux/jump_label.h>
#include <linux/types.h>

DECLARE_STATIC_KEY_FALSE(ctm_asm_use_fsgs);
DECLARE_STATIC_KEY_FALSE(ctm_asm_use_avx2);

/* Each returns true if assembly and C agree, and sets *@use if this CPU can run the assembly. */
bool ctm_asm_fsgs_agree(bool *use);
bool ctm_asm_pages_agree(void *page, bool *use);

#endif /* CTM_ASM_INTERNAL_H */
