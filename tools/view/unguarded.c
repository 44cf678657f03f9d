// SPDX-License-Identifier: GPL-2.0
/*
 * Remembers since when the mapped files of a job have had no guards.
 *
 * Guards end with their file server, but the job runs on with its cached pages. The next server for
 * that host must find the files that other programs have written meanwhile. The record is a file,
 * because a restart of continuumd replaces the service too.
 */
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "service.h"

#define RECORD	"/run/continuum/view.unguarded"
#define GAPS	16384		/* most are of jobs that have ended, and are overwritten in turn */

static struct record {
	uint64_t next;
	struct gap { uint64_t job, host; int64_t since_ns; } gap[GAPS];
} *record;

void unguarded_init(void)
{
	int fd = open(RECORD, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	void *map = posix_fallocate(fd, 0, sizeof(*record)) ? MAP_FAILED :
		    mmap(NULL, sizeof(*record), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

	close(fd);
	if (map == MAP_FAILED || madvise(map, sizeof(*record), MADV_DONTFORK))
		log_warning("view: cannot write " RECORD "; a restart may hide changes to mapped files");
	else
		record = map;
}

void unguarded_note(uint64_t job, uint32_t host, int64_t since_ns)
{
	if (record)
		record->gap[record->next++ % GAPS] = (struct gap){ job, host, since_ns };
}

int64_t unguarded_take(uint64_t job, uint32_t host)
{
	for (uint64_t age = 1; record && age <= GAPS && age <= record->next; age++) {
		struct gap *gap = &record->gap[(record->next - age) % GAPS];

		if (gap->job == job && gap->host == host) {
			gap->host = 0;
			return gap->since_ns;
		}
	}
	return 0;
}
