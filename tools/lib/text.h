/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Sanitises untrusted strings for display.
 *
 * A process can choose its own name, and that name appears in many messages from the kernel.
 */
#ifndef CONTINUUM_LIB_TEXT_H
#define CONTINUUM_LIB_TEXT_H

#include <stddef.h>

/**
 * text_clean() - replace control characters and invalid UTF-8 with '?'
 * @text: the string, modified in place
 *
 * A terminal would interpret the former, and JSON cannot represent the latter.
 */
void text_clean(char *text);

/**
 * text_clean_lines() - like text_clean(), but keep newlines
 * @text: the string, modified in place
 */
void text_clean_lines(char *text);

/**
 * text_shorten() - copy a message, with "..." in the place of its middle if it is too long
 * @to: receives it, cleaned as by text_clean()
 * @room: size of @to, at least 4
 * @text: the message. Its end usually has the cause.
 */
void text_shorten(char *to, size_t room, const char *text);

#endif /* CONTINUUM_LIB_TEXT_H */
