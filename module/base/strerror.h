/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Turns an errno into text for messages.
 *
 * ctm_error_words() brings its own buffer, which lasts until the end of the enclosing block.
 */
#ifndef CTM_BASE_STRERROR_H
#define CTM_BASE_STRERROR_H

#define CTM_ERROR_TEXT	24

/** ctm_error_text() - what errno @err, of either sign, means; "error N" in @buf where that says nothing.  Any context */
const char *ctm_error_text(int err, char buf[CTM_ERROR_TEXT]);

#define ctm_error_words(err)	ctm_error_text(err, (char[CTM_ERROR_TEXT]){ })

#endif /* CTM_BASE_STRERROR_H */
