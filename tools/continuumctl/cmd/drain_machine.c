// SPDX-License-Identifier: GPL-2.0
/*
 * Checks for a reboot that concern the machine; see drain_machine.h.
 */
#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "common/io.h"
#include "common/keeper_proto.h"
#include "continuumctl/util/output.h"
#include "drain_machine.h"

#define KERNELS		"/boot/vmlinuz-"

/* Any user can give a process the name, but not root's uid. */
static bool lingers(unsigned int pid)
{
	char value[PATH_MAX];

	return read_proc(pid, "comm", KEEPER_LINGERS, value) && !value[0] &&
	       read_proc(pid, "status", "Uid:", value) && !strtoul(value, NULL, 10);
}

int drain_check_lingering(void)
{
	DIR *all = opendir("/proc");
	char file[48], children[PATH_MAX];
	const struct dirent *e;
	int status = DONE;

	while (all && (e = readdir(all))) {
		unsigned int pid = (unsigned int)strtoul(e->d_name, NULL, 10);

		snprintf(file, sizeof(file), "task/%u/children", pid);
		if (pid && lingers(pid) && read_proc(pid, file, "", children))
			status = fail(-EBUSY, "a job with --linger has left processes that cannot migrate (pids %.*s): let them end first",
				      (int)strlen(children) - 1, children);
	}
	if (all)
		closedir(all);
	return status;
}

static bool has_module(const char *release)
{
	char path[PATH_MAX], *line = NULL;
	bool found = false;
	size_t room = 0;
	FILE *list;

	snprintf(path, sizeof(path), "/lib/modules/%s/modules.dep", release);
	list = fopen(path, "re");
	while (list && !found && getline(&line, &room, list) > 0)
		found = strstr(line, "/continuum.ko");
	free(line);
	if (list)
		fclose(list);
	return found;
}

/* Return the end of a release such as "6.1.0-28-rt-amd64", from the first word on. */
static const char *flavour_of(const char *release)
{
	while (*release && !(release[0] == '-' && isalpha((unsigned char)release[1])))
		release++;
	return release;
}

/* "make install" leaves a vmlinuz-RELEASE.old. */
static bool is_successor(const char *release, const char *of)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "/lib/modules/%s/modules.dep", release);
	return strverscmp(release, of) > 0 && !strcmp(flavour_of(release), flavour_of(of)) &&
	       !access(path, F_OK);
}

int drain_check_next_kernel(void)
{
	glob_t kernels = { 0 };
	struct utsname names;
	const char *newest = names.release;
	int status = DONE;

	uname(&names);
	glob(KERNELS "[0-9]*", 0, NULL, &kernels);
	for (size_t i = 0; i < kernels.gl_pathc; i++)
		if (is_successor(kernels.gl_pathv[i] + strlen(KERNELS), newest))
			newest = kernels.gl_pathv[i] + strlen(KERNELS);
	if (has_module(names.release) && !has_module(newest))
		status = fail(-ENOENT, "the module is not installed for Linux %s, so this node's jobs would wait in vain: install linux-headers-%s, and run dkms autoinstall -k %s",
			      newest, newest, newest);
	globfree(&kernels);
	return status;
}
