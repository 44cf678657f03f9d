/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Base64 with padding (RFC 4648), the format of cluster key files.
 */
#ifndef CONTINUUM_BASE64_H
#define CONTINUUM_BASE64_H

#include <stddef.h>

#define BASE64_LENGTH(bytes)	(((bytes) + 2) / 3 * 4)

/**
 * base64_encode() - encode bytes
 * @data: the bytes
 * @length: number of bytes
 * @text: output buffer of BASE64_LENGTH(@length) + 1 bytes
 */
void base64_encode(const unsigned char *data, size_t length, char *text);

/**
 * base64_decode() - decode a whole string
 * @text: the string
 * @data: output buffer
 * @length: exact number of bytes that @text must encode
 *
 * Return: 0 or -EINVAL.
 */
int base64_decode(const char *text, unsigned char *data, size_t length);

#endif /* CONTINUUM_BASE64_H */
