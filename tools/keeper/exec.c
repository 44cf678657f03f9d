// SPDX-License-Identifier: GPL-2.0
/*
 * execvpe(3) without a C library.
 */
#include "restorer/str.h"
#include "restorer/sys.h"
#include "exec.h"
#include <asm/errno.h>

#define DEFAULT_PATH	"/usr/local/bin:/bin:/usr/bin"

/* Run a script that has no "#!" line with /bin/sh. */
static long try_script(char **argv, char **envp, const char *path)
{
	size_t argc = 0;
	char **shell;
	long table;

	while (argv[argc])
		argc++;
	table = sys_mmap(0, (argc + 2) * sizeof(char *), PROT_READ | PROT_WRITE,
			 MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (sys_failed(table))
		return table;
	shell = (char **)table;
	shell[0] = (char *)"/bin/sh";
	shell[1] = (char *)path;
	for (size_t i = 1; i < argc; i++)
		shell[i + 1] = argv[i];
	return SYS(execve, shell[0], shell, envp);
}

static long try_path(char **argv, char **envp, const char *path)
{
	long ret = SYS(execve, path, argv, envp);

	return ret == -ENOEXEC ? try_script(argv, envp, path) : ret;
}

static const char *search_path(char **envp)
{
	for (; *envp; envp++)
		if (!memcmp(*envp, "PATH=", 5))
			return *envp + 5;
	return DEFAULT_PATH;
}

long exec_search(char **argv, char **envp)
{
	const char *name = argv[0], *p, *end;
	char path[CTM_PATH_MAX];
	long ret, first = -ENOENT;

	for (p = name; *p; p++)
		if (*p == '/')
			return try_path(argv, envp, name);
	if (!*name)
		return -ENOENT;
	for (p = search_path(envp); ; p = end + 1) {
		size_t len;

		for (end = p; *end && *end != ':'; end++)
			;
		len = end - p;
		if (len + strlen(name) + 3 > sizeof(path)) {
			ret = -ENAMETOOLONG;
		} else {
			memcpy(path, p, len);
			text_format(path + len, sizeof(path) - len, "%s%s", len ? "/" : "./", name);
			ret = try_path(argv, envp, path);
		}
		if (ret != -ENOENT && ret != -ENOTDIR && ret != -EACCES && ret != -ENAMETOOLONG)
			return ret;
		if (ret == -EACCES)	/* report this rather than ENOENT */
			first = ret;
		if (!*end)
			return first;
	}
}
