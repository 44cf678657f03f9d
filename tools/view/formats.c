// SPDX-License-Identifier: GPL-2.0
/*
 * Looks a program up in home's binfmt_misc; see the kernel's admin-guide/binfmt-misc.rst.
 */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/io.h"
#include "server.h"

#define FORMATS		"/proc/sys/fs/binfmt_misc/"
#define ENTRY_MAX	4096

static bool read_enabled(const char *path, char entry[ENTRY_MAX + 1])
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	read_full(fd, memset(entry, 0, ENTRY_MAX + 1), ENTRY_MAX);
	close(fd);
	return !strncmp(entry, "enabled", strlen("enabled"));
}

static unsigned int digit_value(char digit)
{
	return digit <= '9' ? digit - '0' : digit - 'a' + 10;
}

/* @partly is set if the answer depends on bytes beyond @head. */
static bool has_magic(const char *entry, const char *head, bool *partly)
{
	const char *rule = strstr(entry, "\noffset ");
	char magic[513], mask[513] = "";
	size_t at;

	if (!rule || sscanf(rule, " offset %zu magic %512s mask %512s", &at, magic, mask) < 2)
		return false;
	*partly |= at >= CTM_VIEW_FORMAT_BYTES;
	for (size_t i = 0; magic[i] && 2 * at + i < 2 * CTM_VIEW_FORMAT_BYTES; i++)
		if ((digit_value(magic[i]) ^ digit_value(head[2 * at + i])) & digit_value(mask[i] ?: 'f'))
			return false;
	return at < CTM_VIEW_FORMAT_BYTES;
}

int formats_find(const char *program)
{
	char entry[ENTRY_MAX + 1], extension[NAME_MAX + 16];
	glob_t entries = { 0 };
	bool found = false, partly = false;

	if (strlen(program) < 2 * CTM_VIEW_FORMAT_BYTES || !read_enabled(FORMATS "status", entry))
		return -ENODATA;
	snprintf(extension, sizeof(extension), "\nextension %s\n", program + 2 * CTM_VIEW_FORMAT_BYTES);
	glob(FORMATS "*", GLOB_NOSORT | GLOB_PERIOD, NULL, &entries);
	for (size_t i = 0; !found && i < entries.gl_pathc; i++)
		found = read_enabled(entries.gl_pathv[i], entry) &&
			(strstr(entry, extension) || has_magic(entry, program, &partly));
	globfree(&entries);
	return found ? 0 : partly ? -EDOM : -ENODATA;
}
