// SPDX-License-Identifier: GPL-2.0
/*
 * Sanitises untrusted strings for display.
 */
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "text.h"

/* Return the length of the UTF-8 character at @text, or 0 if it is malformed or a control. */
static size_t printable_length(const unsigned char *text)
{
	static const uint32_t least[] = { 0, 0, 0x80, 0x800, 0x10000 };
	size_t length = *text < 0x80 ? 1 : *text < 0xc0 ? 0 : *text < 0xe0 ? 2 : *text < 0xf0 ? 3 :
			*text < 0xf8 ? 4 : 0;
	uint32_t ch = length < 2 ? *text : *text & (0x7fu >> length);

	for (size_t i = 1; i < length; i++) {
		if ((text[i] & 0xc0) != 0x80)
			return 0;
		ch = ch << 6 | (text[i] & 0x3f);
	}
	if (length && (ch < least[length] || ch < 0x20 || (ch >= 0x7f && ch < 0xa0) ||
		       (ch >= 0xd800 && ch < 0xe000) || ch > 0x10ffff ||
		       (ch & ~1u) == 0xfffe))		/* noncharacters, which XML forbids */
		return 0;
	return length;
}

void text_clean(char *text)
{
	while (*text) {
		size_t length = printable_length((unsigned char *)text);

		if (!length)
			*text = '?';
		text += length ? length : 1;
	}
}

void text_clean_lines(char *text)
{
	char *end = strchr(text, '\n');

	for (; end; text = end + 1, end = strchr(text, '\n')) {
		*end = '\0';
		text_clean(text);
		*end = '\n';
	}
	text_clean(text);
}

void text_shorten(char *to, size_t room, const char *text)
{
	size_t length = strlen(text), kept = room - sizeof("..."), head = kept / 2;

	if (length < room)
		memcpy(to, text, length + 1);
	else
		snprintf(to, room, "%.*s...%s", (int)head, text, text + length - (kept - head));
	text_clean(to);
}
