// SPDX-License-Identifier: GPL-2.0
/*
 * Reads the environment of a checkpoint's leader from its pages; see saved_environment.h.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/io.h"
#include "common/kept_file.h"
#include "continuumctl/util/output.h"
#include "saved_environment.h"
#include "saved_temporary.h"

#define ENVIRONMENT_MAX	(1u << 20)	/* a job cannot be started with more */
#define DOT_ENTRIES	2

static struct {
	uint64_t start, end;		/* its addresses */
	uint64_t pages;			/* the address in the last PAGES record */
	unsigned int members;		/* seen so far */
	char text[ENVIRONMENT_MAX + 1];
} environment;

void saved_environment_scan(const struct ctm_rec *rec)
{
	const struct ctm_rec_pages *pages = (const void *)(rec + 1);
	const struct ctm_rec_mm *mm = (const void *)(rec + 1);

	if (rec->type == CTM_REC_PAGES)
		environment.pages = pages->vaddr;
	if (rec->type != CTM_REC_MM || environment.members++ || mm->env_end < mm->env_start)
		return;
	environment.start = mm->env_start;
	environment.end = mm->env_start + MIN(mm->env_end - mm->env_start, ENVIRONMENT_MAX);
}

void saved_environment_pages(const void *pages, size_t length)
{
	uint64_t from = MAX(environment.pages, environment.start);
	uint64_t to = MIN(environment.pages + length, environment.end);

	if (environment.members == 1 && from < to)
		memcpy(environment.text + (from - environment.start),
		       (const char *)pages + (from - environment.pages), to - from);
}

/* May the process's user have made the file or directory @path after the checkpoint? */
static bool is_for_this_run(const char *path, const struct image_head *head)
{
	struct stat st;

	return !stat(path, &st) && (S_ISDIR(st.st_mode) || S_ISREG(st.st_mode)) &&
	       st.st_uid == head->uid && (kept_file_born(path) ?: INT64_MAX) > head->made_ns;
}

/* Each login or shell has other values for these, and they are no job's scratch. */
static bool is_of_session(const char *name, const char *path)
{
	static const char *const names[] = { "HOME", "PWD", "OLDPWD", "_", "XAUTHORITY", "KRB5CCNAME" };

	for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
		if (!strcmp(name, names[i]))
			return true;
	return strcmp(name, "TMPDIR") && path_is_within(path, "/run");
}

/*
 * A caller that gives each run another path may stage input there, or look for results. Only an
 * empty TMPDIR is taken to be for neither.
 */
static int check_variable(const char *name, const char *path, const struct image_head *head,
			  bool force)
{
	const char *now = getenv(name) ?: "";
	bool differs = strcmp(now, path), is_tmpdir = !strcmp(name, "TMPDIR"), is_renewed, is_gone;
	uint64_t entries;

	if (path[0] != '/' || is_of_session(name, path))
		return 0;
	is_renewed = differs && is_for_this_run(now, head);
	if (!is_renewed && !is_tmpdir)
		return 0;
	is_gone = access(path, F_OK) && errno == ENOENT;
	entries = is_renewed ? kept_file_identify(now).entries : DOT_ENTRIES;	/* 0 for a file */
	if (is_renewed && is_gone && !force && !(is_tmpdir && entries == DOT_ENTRIES)) {
		fail(-ENOENT,
		     "the process still has %s as $%s, and that is gone: use that path for each run; --force goes on all the same",
		     printable_path(path), name);
		return -ENOENT;
	}
	if (is_renewed)
		fprintf(stderr, "continuumctl: the process still has %s as $%s\n", printable_path(path),
			name);
	/* If the caller has the same value, the directory may never have existed. */
	return !is_gone || !entries || saved_temporary_add_directory(path, differs) ? 0 : no_memory();
}

int saved_environment_check(const struct image_head *head, bool force)
{
	const char *end = environment.text + (environment.end - environment.start);
	char name[NAME_MAX + 1];
	int error = 0;

	for (const char *at = environment.text; !error && at < end; at += strlen(at) + 1) {
		size_t length = strcspn(at, "=");

		if (!at[length] || length >= sizeof(name) || strlen(at + length) >= PATH_MAX)
			continue;
		*(char *)mempcpy(name, at, length) = '\0';
		error = check_variable(name, at + length + 1, head, force);
	}
	return error;
}
