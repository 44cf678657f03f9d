/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Sanitises untrusted strings for display.
 *
 * A process can choose its own name, and that name appears in many messages from the kernel.
 */
#ifndef CONTINUUM_LIB_TEXT_H
#define CONTINUUM_LIB_TEXT_H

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

#endif /* CONTINUUM_LIB_TEXT_H */
