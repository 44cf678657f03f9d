// SPDX-License-Identifier: GPL-2.0
/*
 * Reads the "reboot:" and "kept:" findings of CTM_IOC_EXPLAIN.
 */
#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "config.h"
#include "lib/text.h"
#include "reboot.h"
#include "temporary.h"
#include "temporary_store.h"

#define MENDED		"mended: "
#define BUSY_TRIES	5	/* each waits 2 s for a checkpoint or migration to classify the files */

/* strtok_r() has only touched the lines before @rest. */
static bool is_mended(const char *what, const char *rest)
{
	size_t length = strlen(what);

	for (const char *at = rest; (at = strstr(at, MENDED)); at++)
		if ((at == rest || at[-1] == '\n') && !strncmp(at + strlen(MENDED), what, length) &&
		    at[strlen(MENDED) + length] == '\n')
			return true;
	return false;
}

/*
 * Return the number of lines with @prefix, or -1 - that number if some may be missing. With
 * @is_saved, those do not count that a checkpoint mends.
 */
static int read_some(int device, const struct ctm_info *p, const char *prefix, bool is_saved,
		     void (*each)(const struct ctm_info *p, const char *what))
{
	static char text[60000];
	struct ctm_explain explain = {
		.size = sizeof(explain), .flags = CTM_EXPLAIN_REBOOT, .gpid = p->gpid,
		.buf = (uintptr_t)text, .buf_len = sizeof(text) - 1,
	};
	char *line, *state = NULL;
	int error, count = 0, tries = BUSY_TRIES;
	bool whole;

	memset(text, 0, sizeof(text));
	do
		error = ioctl(device, CTM_IOC_EXPLAIN, &explain) ? errno : 0;
	while (error == EBUSY && --tries);
	if (error == ESRCH)
		return 0;
	whole = !error && explain.needed <= explain.buf_len && !strstr(text, "\n" CTM_EXPLAIN_CUT);
	text_clean_lines(text);
	for (line = strtok_r(text, "\n", &state); line; line = strtok_r(NULL, "\n", &state)) {
		if (strncmp(line, prefix, strlen(prefix)) ||
		    (is_saved && is_mended(line + strlen(prefix), state)))
			continue;
		count++;
		if (each)
			each(p, line + strlen(prefix));
	}
	return whole ? count : -1 - count;
}

static int read_findings(int device, const struct ctm_info *p, const char *prefix,
			 void (*each)(const struct ctm_info *p, const char *what))
{
	return read_some(device, p, prefix, false, each);
}

unsigned int reboot_losses_if(int device, const struct ctm_info *p, bool is_saved,
			      void (*each)(const struct ctm_info *p, const char *what))
{
	int count = read_some(device, p, "reboot: ", is_saved, each);

	if (count < 0 && each)
		each(p, "perhaps more: not all of its files can be examined");
	return (unsigned int)abs(count);
}

static bool has_finding(int device, const struct ctm_info *p, const char *prefix)
{
	int count = read_findings(device, p, prefix, NULL);

	return count && count != -1;
}

bool reboot_loses_lock(int device, const struct ctm_info *p)
{
	return has_finding(device, p, "reboot: a lock: ");
}

bool reboot_serves(int device, const struct ctm_info *p)
{
	return has_finding(device, p, "save: a socket");
}

bool reboot_needs_saving(int device, const struct ctm_info *p)
{
	return has_finding(device, p, "save: ");
}

bool reboot_saving_prevents(int device, const struct ctm_info *p, unsigned int losses)
{
	return losses && read_findings(device, p, "save: ", NULL) == (int)losses;
}

static int passing;

/* See module/dump/dir.c.  The process may close such a directory at any moment. */
static void count_passing(const struct ctm_info *p, const char *what)
{
	(void)p;
	passing += !!strstr(what, "that it is reading");
}

bool reboot_can_save(int device, const struct ctm_info *p)
{
	int count;

	passing = 0;
	count = read_findings(device, p, "unsaved: ", count_passing);
	return count == passing;
}

static bool awaits_job;

/* See module/dump/classify.c. */
static void note_inner_job(const struct ctm_info *p, const char *what)
{
	(void)p;
	awaits_job |= !!strstr(what, "waits for a job that it has started");
}

bool reboot_awaits_job(int device, const struct ctm_info *p)
{
	awaits_job = false;
	read_findings(device, p, "", note_inner_job);
	return awaits_job;
}

static struct list *devices;

static void add_device(dev_t number)
{
	dev_t *item = list_grow(devices, sizeof(*item));

	if (item)
		*item = number;
}

static void parse_device(const struct ctm_info *p, const char *text)
{
	unsigned int major, minor;

	(void)p;
	if (sscanf(text, "%u:%u", &major, &minor) == 2)
		add_device(makedev(major, minor));
}

int reboot_devices(int device, const struct ctm_info *p, struct list *numbers)
{
	char path[64], text[96] = "";
	unsigned long long start;
	int mount = -1;

	devices = numbers;
	snprintf(path, sizeof(path), STARTED_DIR "/%llu", p->family);
	if (readlink(path, text, sizeof(text) - 1) > 0 &&
	    sscanf(text, "%llu %*u %*d %d", &start, &mount) > 0)
		add_device(start);
	read_findings(device, p, "device: ", parse_device);
	return mount;
}

void reboot_kept_files(int device, const struct ctm_info *p,
		       void (*each)(const struct ctm_info *p, const char *path))
{
	read_findings(device, p, "kept: ", each);
}

void reboot_open_directories(int device, const struct ctm_info *p,
			     void (*each)(const struct ctm_info *p, const char *path))
{
	read_findings(device, p, "directory: ", each);
}

void reboot_shared_offsets(int device, const struct ctm_info *p,
			   void (*each)(const struct ctm_info *p, const char *tag))
{
	read_findings(device, p, "offset: ", each);
}

/* A user who owns an earlier one could keep it locked, and a rename onto it would wait. */
void reboot_kept_path(const char *name, char *path, size_t room)
{
	struct stat st;

	snprintf(path, room, STATE_DIR "/%s.checkpoint", name);
	for (unsigned int i = 2; !lstat(path, &st) && st.st_uid; i++)
		snprintf(path, room, STATE_DIR "/%s.checkpoint.%u", name, i);
}

int reboot_sync_job(__u64 gpid, char lost[PATH_MAX])
{
	return (gpid ? temporary_protect(gpid, lost) : 0) ?: reboot_sync_disks();
}

const char *reboot_skip_prefixes(const char *line, const char *image)
{
	static const char prefix[] = "continuumctl: ";
	size_t length = strlen(image);

	if (!strncmp(line, prefix, strlen(prefix)))
		line += strlen(prefix);
	return !strncmp(line, image, length) && !strncmp(line + length, ": ", 2) ? line + length + 2 : line;
}

void reboot_restore_cause(int messages, const char *image, char *cause, size_t room)
{
	char tail[8192], *last;
	off_t start = lseek(messages, 0, SEEK_END) - (off_t)sizeof(tail);
	ssize_t got = pread(messages, tail, sizeof(tail), start > 0 ? start : 0);

	tail[got > 0 ? got - 1 : 0] = '\0';
	last = strrchr(tail, '\n');
	snprintf(cause, room, "%s", reboot_skip_prefixes(last ? last + 1 : tail, image));
}
