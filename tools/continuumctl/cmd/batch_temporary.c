// SPDX-License-Identifier: GPL-2.0
/*
 * The list of a batch job's temporary files; see batch_temporary.h.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "batch_temporary.h"
#include "common/temporary.h"
#include "lib/text.h"

#define NAMED_MAX	3

struct listing {
	FILE *file;
	time_t since;
	unsigned int count;
};

static char *gone[TEMPORARY_FILES_MAX];
static size_t gone_count;

static void list_file(const char *path, bool savable, void *data)
{
	struct listing *l = data;
	struct stat st;

	(void)savable;
	if (!lstat(path, &st) && st.st_ctime >= l->since && l->count++ < TEMPORARY_FILES_MAX)
		fwrite(path, strlen(path) + 1, 1, l->file);
}

void batch_temporary_list(int directory, time_t since)
{
	const struct ctm_entry any_job = { .uid = getuid(), .flags = CTM_ADOPT_USED_DISK };
	int fd = openat(directory, BATCH_TEMPORARY,
			O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
	struct listing l = { .file = fdopen(fd, "w"), .since = since };

	if (!l.file)
		return;
	temporary_each(&any_job, &(struct temporary_limits){ 0 }, list_file, &l);
	if (l.count && !fflush(l.file))
		fsync(fd);
	fclose(l.file);
}

static bool is_gone(const char *path)
{
	return faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW);
}

void batch_temporary_check(int directory)
{
	FILE *file = fdopen(openat(directory, BATCH_TEMPORARY, O_RDONLY | O_CLOEXEC), "r");
	char *path = NULL;
	size_t room = 0;

	while (file && gone_count < TEMPORARY_FILES_MAX && getdelim(&path, &room, '\0', file) > 0)
		if (is_gone(path) && (gone[gone_count] = strdup(path)))
			gone_count++;
	free(path);
	if (file)
		fclose(file);
}

void batch_temporary_tell(void)
{
	size_t count = 0;

	for (size_t i = 0; i < gone_count; free(gone[i++])) {
		if (!is_gone(gone[i]) || count++ >= NAMED_MAX)
			continue;
		text_clean(gone[i]);
		fprintf(stderr, "continuumctl: %s is gone since the checkpoint\n", gone[i]);
	}
	gone_count = 0;
	if (count)
		fprintf(stderr,
			"continuumctl: the job goes on without %zu temporary file%s of its user; if it needs any, start it again with TMPDIR on a disk\n",
			count, count == 1 ? "" : "s");
}
