// SPDX-License-Identifier: GPL-2.0
/*
 * Reads /etc/subuid, and passes its ranges to the module. See subordinate.h.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "cgroup.h"
#include "log.h"
#include "loop.h"
#include "subordinate.h"

#define SUBUID_PATH	"/etc/subuid"
#define LOOK_MS		2000
#define RANGES_MAX	64	/* as in module/process/access.c */
#define LOWEST		65536	/* entries below this lend out the uids of real accounts */

/* Sorted and disjoint. The spare entry holds a new range until two are joined. */
static struct range { uint64_t first, end; } ranges[RANGES_MAX + 1];
static unsigned int count;
static struct stat known;	/* the file that the ranges are from */

static void join_with_next(unsigned int i)
{
	ranges[i].end = MAX(ranges[i].end, ranges[i + 1].end);
	memmove(&ranges[i + 1], &ranges[i + 2], (--count - i - 1) * sizeof(*ranges));
}

static int64_t gap_after(unsigned int i)
{
	return (int64_t)(ranges[i + 1].first - ranges[i].end);
}

/* Ranges that touch become one. If there are too many, so do the closest two. */
static void add_range(struct range range)
{
	unsigned int i;

	for (i = count++; i && ranges[i - 1].first > range.first; i--)
		ranges[i] = ranges[i - 1];
	ranges[i] = range;
	while (count > 1) {
		unsigned int closest = 0;

		for (i = 1; i < count - 1; i++)
			if (gap_after(i) < gap_after(closest))
				closest = i;
		if (gap_after(closest) > 0 && count <= RANGES_MAX)
			break;
		join_with_next(closest);
	}
}

/* Root's ranges give a user nothing. A single uid maps a real account into a container. */
static void add_line(const char *line)
{
	int64_t first, size;

	if (line[0] == '#' || !strncmp(line, "root:", 5) || !strncmp(line, "0:", 2) ||
	    sscanf(line, "%*[^:]:%" SCNi64 ":%" SCNi64, &first, &size) != 2 ||
	    first < 0 || first >= UINT32_MAX || size < 2)
		return;
	size = MIN(size, UINT32_MAX - first);
	if (first + size > LOWEST)
		add_range((struct range){ (uint64_t)MAX(first, LOWEST), (uint64_t)(first + size) });
}

static int read_ranges(void)
{
	FILE *file = fopen(SUBUID_PATH, "re");
	char *line = NULL;
	size_t room = 0;

	if (!file && errno != ENOENT)
		return -errno;
	count = 0;
	if (!file)
		return 0;
	while (getline(&line, &room, file) > 0)
		add_line(line);
	free(line);
	fclose(file);
	return 0;
}

static int tell_module(void)
{
	char text[RANGES_MAX * sizeof(",4294967295,4294967295")] = ",0,0", *end = text;
	int result;

	for (unsigned int i = 0; i < count; i++)
		end += sprintf(end, ",%" PRIu64 ",%" PRIu64, ranges[i].first,
			       ranges[i].end - ranges[i].first);
	result = control_write("/sys/module/continuum/parameters", "refused_uids", "%s", text + 1);
	if (result != -ENOENT)
		return result;
	log_warning("the loaded module is too old to refuse subordinate uids: run continuumctl down and up");
	return 0;
}

static void look(struct timer *timer)
{
	struct stat now = { 0 };

	stat(SUBUID_PATH, &now);
	if ((now.st_ino != known.st_ino || now.st_size != known.st_size ||
	     memcmp(&now.st_ctim, &known.st_ctim, sizeof(now.st_ctim))) &&
	    !read_ranges() && !tell_module())
		known = now;
	timer_set(timer, LOOK_MS);
}

int subordinate_configure(bool allowed)
{
	static struct timer timer = { .expired = look };

	if (allowed) {
		timer_cancel(&timer);
		count = 0;
		return tell_module();
	}
	timer_set(&timer, LOOK_MS);
	return read_ranges() ?: tell_module();
}

bool subordinate_is_refused(uid_t uid)
{
	for (unsigned int i = 0; i < count; i++)
		if (uid >= ranges[i].first && uid < ranges[i].end)
			return true;
	return false;
}
