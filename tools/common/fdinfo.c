// SPDX-License-Identifier: GPL-2.0
/* The file locks of a descriptor; see fdinfo.h. */
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>

#include "fdinfo.h"

FILE *fdinfo_open(int proc, pid_t pid, int fd)
{
	char path[64];

	if (pid)
		snprintf(path, sizeof(path), "%d/fdinfo/%d", pid, fd);
	else
		snprintf(path, sizeof(path), "/proc/self/fdinfo/%d", fd);
	return fdopen(openat(proc, path, O_RDONLY | O_CLOEXEC), "r");
}

bool fdinfo_next_lock(FILE *info, struct ctm_rec_lock *lock)
{
	char line[256], kind[8], type[8], end[24];
	uint64_t start;

	while (info && fgets(line, sizeof(line), info)) {
		if (sscanf(line, "lock: %*s %7s %*s %7s %*s %*s %" SCNu64 " %23s", kind, type, &start,
			   end) != 4 || !strcmp(kind, "LEASE"))
			continue;
		*lock = (struct ctm_rec_lock){
			.kind = !strcmp(kind, "FLOCK") ? CTM_LOCK_FLOCK :
				!strcmp(kind, "POSIX") ? CTM_LOCK_POSIX : CTM_LOCK_OFD,
			.write = !strcmp(type, "WRITE"), .start = start,
			.len = strcmp(end, "EOF") ? strtoull(end, NULL, 10) - start + 1 : 0,
		};
		return true;
	}
	if (info)
		fclose(info);
	return false;
}

int fdinfo_flock(int fd)
{
	FILE *info = fdinfo_open(-1, 0, fd);
	struct ctm_rec_lock lock;
	int how = 0;

	while (fdinfo_next_lock(info, &lock))
		if (lock.kind == CTM_LOCK_FLOCK)
			how = lock.write ? LOCK_EX : LOCK_SH;
	return how;
}

off_t fdinfo_position(int fd)
{
	FILE *info = fdinfo_open(-1, 0, fd);
	long long position;

	if (!info)
		return -1;
	if (fscanf(info, "pos: %lld", &position) != 1)
		position = -1;
	fclose(info);
	return position;
}

unsigned int fdinfo_lock_kinds(int proc, pid_t pid, int fd)
{
	FILE *info = fdinfo_open(proc, pid, fd);
	struct ctm_rec_lock lock;
	unsigned int kinds = 0;

	while (fdinfo_next_lock(info, &lock))
		kinds |= 1u << lock.kind;
	return kinds;
}
