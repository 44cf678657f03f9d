// SPDX-License-Identifier: GPL-2.0
/*
 * Validates and rewrites a client's start request.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/continuum.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "start_request.h"

#define FDS_MAX		250
#define FD_NUMBER_MAX	65536
#define RLIMITS		16
#define NEEDED_SEALS	(F_SEAL_WRITE | F_SEAL_SHRINK | F_SEAL_GROW)
#define KNOWN_FLAGS	CTM_ADOPT_FLAGS

_Static_assert(RLIM_NLIMITS == RLIMITS, "a limit more than keeper_proto.h knows");

/* The cwd, arguments and environment must match the counts and fill the buffer exactly. */
static int check_strings(const struct keeper_start *start)
{
	size_t strings = 0;

	for (__u32 at = 0; at < start->bytes; at++)
		strings += !start->strings[at];
	if (strings != (size_t)1 + start->argc + start->envc)
		return -EINVAL;
	return start->strings[start->bytes - 1] || start->strings[0] != '/' ? -EINVAL : 0;
}

static int check_descriptors(const struct keeper_start *start)
{
	if (start->nfds > FDS_MAX)
		return -EINVAL;
	for (__u32 i = 0; i < start->nfds; i++)
		if (start->fds[i] < 0 || start->fds[i] >= FD_NUMBER_MAX)
			return -EINVAL;
	return 0;
}

int start_request_check(const struct keeper_start *start, size_t length)
{
	if (length < sizeof(*start) || start->size != sizeof(*start))
		return -EINVAL;
	if (length > KEEPER_MSG_MAX)
		return -E2BIG;
	if (start->bytes != length - sizeof(*start) || !start->bytes || !start->argc)
		return -EINVAL;
	if (start->argc > KEEPER_MSG_MAX || start->envc > KEEPER_MSG_MAX)
		return -E2BIG;
	if (start->protect_ms && start->protect_ms < CTM_PROTECT_MIN_MS)
		return -EINVAL;
	if (start->flags & ~KNOWN_FLAGS || start->tty_fds & ~7u || start->umask & ~0777u)
		return -EINVAL;
	if (!(start->flags & CTM_ADOPT_TTY) && start->tty_fds)
		return -EINVAL;
	if (start->nice < -20 || start->nice > 19)
		return -EINVAL;
	if (check_descriptors(start))
		return -EINVAL;
	return check_strings(start);
}

static int read_all(int fd, void *buffer, size_t length)
{
	char *to = buffer;

	for (size_t done = 0; done < length;) {
		ssize_t got = pread(fd, to + done, length - done, (off_t)done);

		if (got < 0 && errno == EINTR)
			continue;
		if (got <= 0)
			return got ? -errno : -EINVAL;
		done += (size_t)got;
	}
	return 0;
}

int start_request_read(int memfd, unsigned int fds, struct start_request *req)
{
	struct stat st;
	int seals = fcntl(memfd, F_GET_SEALS);
	int result;

	/* Only a memfd has seals, so reading it cannot block. */
	if (seals < 0 || (seals & NEEDED_SEALS) != NEEDED_SEALS || fstat(memfd, &st))
		return -EINVAL;
	if (st.st_size < (off_t)sizeof(*req->start))
		return -EINVAL;
	if (st.st_size > KEEPER_MSG_MAX)
		return -E2BIG;
	req->length = (size_t)st.st_size;
	req->start = malloc(req->length);
	if (!req->start)
		return -ENOMEM;
	result = read_all(memfd, req->start, req->length);
	if (!result)
		result = start_request_check(req->start, req->length);
	if (!result && req->start->nfds != fds)
		result = -EINVAL;
	if (result)
		start_request_free(req);
	return result;
}

void start_request_set_owner(struct start_request *req, const struct client *client)
{
	const struct ctm_origin *origin = &client->origin;
	struct keeper_start *start = req->start;

	start->origin = *origin;
	start->uid = client->peer.uid;
	start->gid = client->peer.gid;
	start->ngroups = client->group_count;
	memset(start->groups, 0, sizeof(start->groups));
	memcpy(start->groups, client->groups, client->group_count * sizeof(gid_t));
	if (start->nice < origin->nice)
		start->nice = origin->nice;
	for (int i = 0; i < RLIMITS; i++) {
		if (start->rlimits[i].max > origin->rlimit_max[i])
			start->rlimits[i].max = origin->rlimit_max[i];
		if (start->rlimits[i].cur > start->rlimits[i].max)
			start->rlimits[i].cur = start->rlimits[i].max;
	}
}

int start_request_memfd(const struct start_request *req)
{
	int fd = memfd_create("continuum-start", MFD_CLOEXEC | MFD_ALLOW_SEALING);
	int result;

	if (fd < 0)
		return -errno;
	for (size_t done = 0; done < req->length;) {
		ssize_t put = write(fd, (char *)req->start + done, req->length - done);

		if (put < 0 && errno == EINTR)
			continue;
		if (put <= 0)
			goto err_close;
		done += (size_t)put;
	}
	if (fcntl(fd, F_ADD_SEALS, NEEDED_SEALS | F_SEAL_SEAL))
		goto err_close;
	lseek(fd, 0, SEEK_SET);
	return fd;

err_close:
	result = errno ? -errno : -EIO;
	close(fd);
	return result;
}

void start_request_free(struct start_request *req)
{
	free(req->start);
	req->start = NULL;
}
