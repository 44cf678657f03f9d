/* SPDX-License-Identifier: GPL-2.0 */
/*
 * words.h - errors and processes, in messages for people
 *
 * Both are for the arguments of one printf: the text stands in the block around it.
 */
#ifndef CTM_WORDS_H
#define CTM_WORDS_H

#include <linux/continuum.h>

#define CTM_ERROR_TEXT	24
#define CTM_GPID_TEXT	(CTM_NAME_MAX + 12)

/** ctm_error_text() - what errno @err, of either sign, means; "error N" in @buf where that says nothing.  Any context */
const char *ctm_error_text(int err, char buf[CTM_ERROR_TEXT]);
/** ctm_gpid_text() - as "alpha.17", as continuumctl takes it, in @buf.  Any context */
const char *ctm_gpid_text(u64 gpid, char buf[CTM_GPID_TEXT]);

#define ctm_error_words(err)	ctm_error_text(err, (char[CTM_ERROR_TEXT]){ })
#define ctm_gpid_words(gpid)	ctm_gpid_text(gpid, (char[CTM_GPID_TEXT]){ })

#endif /* CTM_WORDS_H */
