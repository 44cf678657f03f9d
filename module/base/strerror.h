/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Turns an errno into text for messages.
 *
 * ctm_error_string() brings its own buffer, which lasts until the end of the enclosing block.
 */
#ifndef CTM_BASE_STRERROR_H
#define CTM_BASE_STRERROR_H

#define CTM_ERROR_TEXT	24

/**
 * ctm_error_text() - describe an errno, in any context
 * @err: the errno, of either sign
 * @buf: used for the name, such as "EXDEV", of an errno that has no description
 *
 * Return: a constant string, or one in @buf.
 */
const char *ctm_error_text(int err, char buf[CTM_ERROR_TEXT]);

#define ctm_error_string(err)	ctm_error_text(err, (char[CTM_ERROR_TEXT]){ })

#endif /* CTM_BASE_STRERROR_H */
