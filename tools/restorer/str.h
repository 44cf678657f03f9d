/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The few string functions that the keeper and the restorer need.
 */
#ifndef RESTORER_STR_H
#define RESTORER_STR_H

#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <string.h>

/**
 * text_format() - a minimal snprintf()
 * @buf: output, always NUL-terminated if @room > 0
 * @room: size of @buf
 * @fmt: format; supports the conversions s, d, u, x and c, and the modifiers l and ll
 * @...: arguments for @fmt
 *
 * Return: The number of bytes written, excluding the NUL.
 */
size_t text_format(char *buf, size_t room, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
size_t text_vformat(char *buf, size_t room, const char *fmt, va_list ap);

/* Are the strings equal?  NULL equals nothing. */
bool text_equal(const char *a, const char *b);

/* Return what follows @prefix in @text, or NULL if @text begins otherwise. */
const char *text_after(const char *text, const char *prefix);

/* strerror(3) for common errors, and "error" for the rest. */
const char *text_errno(int err);

#endif /* RESTORER_STR_H */
