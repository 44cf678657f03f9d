// SPDX-License-Identifier: GPL-2.0
/*
 * Looks at the working directory, the program, the arguments and the standard streams of a job that
 * is about to start. What it opens later is not known yet; common/rehome.c has the real test.
 */
#include <dirent.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/estate.h"
#include "common/io.h"
#include "home_need.h"
#include "lib/text.h"
#include "view/mounts.h"

static const struct config *get_config(void)
{
	static struct config config;
	static int error = 1;
	char unused[PATH_MAX];

	if (error > 0)
		error = config_in_force(CONFIG_FILE, &config, unused, sizeof(unused)) ? -1 : 0;
	return error ? NULL : &config;
}

static bool is_own(const char *name, char path[PATH_MAX])
{
	static char trees[16 * VIEW_TEXT_MAX];
	static bool described;

	if (!described) {
		strcpy(local_paths, get_config() ? get_config()->local_paths : "");
		mounts_describe(trees, sizeof(trees));
	}
	described = true;
	return realpath(name, path) && !estate_has(trees, path);
}

/* An argument may name a file that the job is going to make. */
static bool names_own(const char *argument, char path[PATH_MAX])
{
	char directory[PATH_MAX], *slash;

	if (!access(argument, F_OK))
		return is_own(argument, path);
	snprintf(directory, sizeof(directory), "%s", argument);
	slash = strrchr(directory, '/');
	if (directory[0] != '/' || slash == directory)
		return false;
	*slash = '\0';
	return is_own(directory, path);
}

static bool has_entries(const char *directory)
{
	DIR *list = opendir(directory);
	const struct dirent *e = NULL;

	while (list && (e = readdir(list)) && e->d_name[0] == '.')
		;
	if (list)
		closedir(list);
	return e;
}

/* A build tree or /opt/continuum is in PATH for the sake of this command, not for the job. */
static bool is_ours(const char *directory)
{
	char self[PATH_MAX];

	return realpath("/proc/self/exe", self) && !strcmp(dirname(self), directory);
}

/* Every program maps the C library, so /usr needs no look. */
static bool lists_own(const char *variable, char path[PATH_MAX])
{
	const char *at = getenv(variable);
	char name[PATH_MAX];

	for (size_t length; at && *at; at += length + !!at[length]) {
		length = strcspn(at, ":");
		snprintf(name, sizeof(name), "%.*s", (int)length, at);
		if (name[0] == '/' && realpath(name, path) && !path_is_within(path, "/usr") &&
		    !is_ours(path) && has_entries(path) && is_own(name, path))
			return true;
	}
	return false;
}

static bool searches_own(char path[PATH_MAX])
{
	return lists_own("PATH", path) || lists_own("LD_LIBRARY_PATH", path);
}

bool home_need_programs(void)
{
	return searches_own((char[PATH_MAX]){ 0 });
}

static bool find_own(char **command, bool host_fs, char path[PATH_MAX])
{
	struct stat st;
	char link[32];

	for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++) {
		snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
		if (!fstat(fd, &st) && S_ISREG(st.st_mode) && is_own(link, path))
			return true;
	}
	if (host_fs)
		return false;
	if (is_own(".", path))
		return true;
	while (*command && !names_own(*command, path))
		command++;
	return *command || is_own("/usr/lib", path);	/* nearly every program maps the C library */
}

void home_need_tell(char **command, bool host_fs, bool detached)
{
	const struct config *config = get_config();
	const char *remedy = "use a shared file system";
	char path[PATH_MAX];

	if (!config)
		return;
	/* Without an arbiter, no job gets another home after a crash. */
	if (config->arbiter_count && (!detached || !config->protect_dir[0])) {
		fprintf(stderr, "continuumctl: the job needs its home %s, because %s\n", config->name,
			detached ? "that node has no protect_dir; it waits if that node is down" :
				   "it runs in the foreground; use -d to let it outlive that node");
		return;
	}
	if (!detached)
		return;
	if (!geteuid() && !config->allow_root) {
		fprintf(stderr,
			"continuumctl: a job of root stays on %s (allow_root), so it waits if that node is down; run it as another user to avoid this\n",
			config->name);
		return;
	}
	if (!find_own(command, host_fs, path)) {
		if (host_fs || !searches_own(path))
			return;
		remedy = "take that directory out of PATH or LD_LIBRARY_PATH";
	}
	text_clean(path);
	fprintf(stderr,
		"continuumctl: the job needs the disk of its home %s (%s), so it waits if that node is down; %s to avoid this\n",
		config->name, path,
		path_is_within(path, "/usr") ? "root can set local_paths = /usr" : remedy);
}
