// SPDX-License-Identifier: GPL-2.0
/*
 * Claims; see claim.h. The target of a link is "HOME TENURE EPOCH RESTARTS PARKED ISSUER".
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "claim.h"
#include "journal_copy.h"
#include "lib/cluster.h"
#include "lib/continuum.h"
#include "rehome.h"

#define NAME_ROOM	32
#define TEXT_ROOM	(CTM_NAME_MAX + 64)

bool claim_is_needed(const struct ctm_entry *job)
{
	struct ctm_arbiter state = { .size = sizeof(state), .op = CTM_ARBITER_GET };
	int device;

	if (!(job->protection.flags & CTM_PROTECTION_IN_DIR))
		return false;
	device = continuum_open();
	if (ioctl(device, CTM_IOC_ARBITER, &state))
		state.timeout_ms = 1;
	close(device);
	return state.timeout_ms;
}

char *claim_directory(const struct ctm_entry *job, char name[CLAIM_DIRECTORY_MAX])
{
	snprintf(name, CLAIM_DIRECTORY_MAX, "%08x.%u-%016llx", CTM_GPID_NODE(job->gpid),
		 CTM_GPID_SEQ(job->gpid), job->protection.id);
	return name;
}

/* ESTALE from NFS must not pass for the claim of another node. */
static int last_error(void)
{
	return errno == ESTALE ? -EIO : -errno;
}

int claim_open_private(int parent, const char *name)
{
	int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	struct stat st;
	int error = fd < 0 || fstat(fd, &st) ? last_error() :
		    st.st_uid || st.st_mode & 077 ? -EPERM : 0;

	if (error)
		close(fd);
	return error ?: fd;
}

int claim_open(const struct config *config, const struct ctm_entry *job)
{
	int top = claim_open_private(AT_FDCWD, config->protect_dir), user, fd;
	char name[CLAIM_DIRECTORY_MAX];

	snprintf(name, sizeof(name), "%u", job->protection.uid);
	user = top < 0 ? top : claim_open_private(top, name);
	fd = user == -ENOENT ? -ENXIO : user < 0 ? user :
	     claim_open_private(user, claim_directory(job, name));
	close(top);
	close(user);
	return fd;
}

char *claim_journal(int directory, char path[CLAIM_PATH_MAX])
{
	snprintf(path, CLAIM_PATH_MAX, "/proc/self/fd/%d/appends", directory);
	return path;
}

int claim_load_journal(const struct config *config, const struct ctm_entry *job)
{
	int error, directory = claim_is_needed(job) ? claim_open(config, job) : -ENOENT;
	char path[CLAIM_PATH_MAX];

	if (directory < 0)
		return directory == -ENOENT ? 0 : directory;
	error = journal_copy_load(job, claim_journal(directory, path));
	close(directory);
	return error;
}

static char *link_name(uint32_t number, char name[NAME_ROOM])
{
	snprintf(name, NAME_ROOM, "claim-%u", number);
	return name;
}

static int read_link(int directory, uint32_t number, char text[TEXT_ROOM])
{
	char name[NAME_ROOM];

	memset(text, 0, TEXT_ROOM);
	return readlinkat(directory, link_name(number, name), text, TEXT_ROOM - 1) < 0 ?
	       last_error() : 0;
}

int claim_read_last(int directory, uint64_t gpid, struct claim *c)
{
	char text[TEXT_ROOM];
	int error;

	_Static_assert(CTM_NAME_MAX == 64, "the format has this length");
	*c = (struct claim){ .forward = { .gpid = gpid, .home = CTM_GPID_NODE(gpid) } };
	for (; !(error = read_link(directory, c->number + 1, text)); c->number++)
		if (sscanf(text, "%x %u %u %u %u %63s", &c->forward.home, &c->forward.tenure,
			   &c->epoch, &c->restarts, &c->parked, c->forward.issuer) < 5)
			return -EBADMSG;
	return error == -ENOENT ? 0 : error;
}

int claim_make(int directory, const struct claim *c)
{
	char name[NAME_ROOM], text[TEXT_ROOM], found[TEXT_ROOM];
	int error = 0;

	snprintf(text, sizeof(text), "%08x %u %u %u %u %.63s", c->forward.home, c->forward.tenure,
		 c->epoch, c->restarts, c->parked, c->forward.issuer);
	if (symlinkat(text, directory, link_name(c->number, name)))
		error = last_error();
	/* It may be this node's own, from before a crash or from a request that NFS has repeated. */
	if (error == -EEXIST)
		error = read_link(directory, c->number, found) ? -EAGAIN :
			strcmp(text, found) ? -EEXIST : 0;
	return error ?: fsync(directory) && errno != EINVAL ? last_error() : 0;
}

int claim_check(int directory, uint64_t gpid, struct claim *c)
{
	int error = claim_read_last(directory, gpid, c);
	struct ctm_forward known;

	continuum_where(gpid, &known);
	if (error || c->forward.tenure < known.tenure ||
	    (c->forward.tenure == known.tenure && c->forward.home == known.home))
		return error;
	/* If it is this node again, the will is still to come. */
	if (c->forward.home != known.home)
		rehome_forward(-1, &c->forward);
	return -ESTALE;
}

int claim_as_home(const struct config *config, const struct ctm_entry *job, bool parked)
{
	int directory = claim_open(config, job), error = directory < 0 ? directory : -EEXIST;
	struct claim own = {
		.epoch = job->epoch, .restarts = job->protection.restarts, .parked = parked,
	};
	struct claim last;
	struct node self;

	if (cluster_survey(&self, NULL))
		error = -EAGAIN;
	while (error == -EEXIST) {
		error = claim_check(directory, job->gpid, &last);
		if (!error && continuum_where(job->gpid, &own.forward) != self.id)
			error = -ESTALE;
		own.number = last.number + 1;
		error = error ?: claim_make(directory, &own);
	}
	close(directory);
	return error;
}
