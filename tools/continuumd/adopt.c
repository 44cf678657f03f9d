// SPDX-License-Identifier: GPL-2.0
/*
 * Serves the calls by which a job changes its home.  They run as root, in the process of the call.
 *
 * An adoption puts the estate, the log and the will on this node's disk, and then registers the
 * job.  The daemon sees the new entry, saves it and starts a deputy, as for a job that a host has
 * reported.  A will may arrive any number of times.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "common/call.h"
#include "common/io.h"
#include "core/fs_magic.h"
#include "lib/continuum.h"
#include "log.h"
#include "node.h"
#include "rehome.h"
#include "view/mounts.h"

#define CALL_S		600
#define FRESH_S		1
#define LARGE_LOG	(1 << 30)	/* beyond this, a copy leaves half of the free space */

bool rehome_find_owner(struct owner *owner)
{
	static struct will will;

	if (!will_read(WILL_DIR, owner->gpid, &will))
		return false;
	owner->detached = true;
	owner->has_origin = will.flags & WILL_ORIGIN;
	owner->origin = will.origin;
	return true;
}

/* This node would have to restart the job. */
static void may_protect(const struct config *config, const struct will *will, char *why)
{
	struct ctm_arbiter state = { .size = sizeof(state), .op = CTM_ARBITER_GET };
	struct ctm_home fits = { .op = CTM_HOME_FITS, .serial = will->entry.host, .count = will->entry.flags };
	struct ctm_entry entry;
	int device = continuum_open(), directory;

	if (will->flags & WILL_ORPHAN && (ioctl(device, CTM_IOC_ARBITER, &state) || !state.left_ms))
		strcpy(why, "it has no permit from the arbiter");
	if (will->flags & WILL_AT_HOME && rehome_call(device, &fits) == -EXDEV)
		strcpy(why, "it has an older kernel or fewer CPU features than the lost home");
	/* A home thaws its own copy, of whatever term. */
	if (home_describe(device, will->entry.gpid, &entry) != -ESRCH)
		strcpy(why, "it still has an outdated copy");
	close(device);
	if (!(will->entry.protection.flags & CTM_PROTECTION_IN_DIR))
		return;
	directory = claim_open(config, &will->entry);
	if (directory < 0)
		strcpy(why, "it does not have the same protect_dir");
	close(directory);
}

static bool reaches(uint32_t node)
{
	int stream = call_open(node);

	close(stream);
	return stream >= 0;
}

static int may_adopt(const struct config *config, const struct will *will, char *why)
{
	char path[ESTATE_PATH_MAX], common[VIEW_TEXT_MAX];
	int fd = open(estate_path(will->estate, ESTATE_PACKED, path), O_RDONLY | O_CLOEXEC);
	static struct estate estate;
	int error = estate_read(fd, &estate);

	close(fd);
	if (error)
		return -ENODATA;
	utimensat(AT_FDCWD, estate_path(will->estate, "", path), NULL, 0);
	strcpy(local_paths, config->local_paths);
	mounts_in_common(estate.trees, sizeof(estate.trees), common);
	for (const char *tree = will->trees; *tree; tree += strlen(tree) + 1)
		if (!mounts_cover(common, tree + 1))
			snprintf(why, CTM_REASON_MAX, "it does not have the same %.160s", tree + 1);
	if (strcmp(estate.log_dir, config->log_dir))
		strcpy(why, "it has another log_dir");
	if (will->flags & WILL_RETIRED && !reaches(will->former))
		strcpy(why, "it cannot reach the old home, which has the log");
	if (!will->entry.uid && !will->entry.end && !config->allow_root)
		strcpy(why, "processes of root may not run there (allow_root)");
	/* Its deputy here would have the ids of its leader. */
	if (!will->entry.end && will->entry.confinement.uid &&
	    will->entry.confinement.uid != will->entry.uid)
		strcpy(why, "a set-user-ID program has changed its user");
	if (will->entry.protection.interval_ms && !will->entry.end)
		may_protect(config, will, why);
	return why[0] ? -EXDEV : 0;
}

/* ---- the log ---- */

/* The owner can write ahead of the copy and punch holes behind it. Root's copy obeys no quota. */
static bool takes_too_much(int fd)
{
	struct statfs fs;
	struct stat st;

	return !fstat(fd, &st) && st.st_blocks > LARGE_LOG / 512 && !fstatfs(fd, &fs) &&
	       (uint64_t)st.st_blocks * 512 > fs.f_bavail * (uint64_t)fs.f_frsize;
}

/* No quota counts the holes of a log, and its user can make terabytes of them. */
static int copy_piece(int fd, int stream, const struct call_reply *reply)
{
	int error;

	if (reply->flags & CALL_F_HOLE)
		return ftruncate(fd, lseek(fd, (off_t)reply->length, SEEK_CUR)) ? -errno : 0;
	error = takes_too_much(fd) ? -ENOSPC : copy_full(fd, stream, reply->length);
	return error == -EIO ? -ECONNRESET : error;	/* a short read */
}

/* Return 0, -ENOENT if the former home has no log, or another -errno. */
static int fetch_log(const struct will *will, int fd, bool *gap)
{
	struct call_request request = {
		.type = CALL_SPARSE_LOG, .gpid = will->forward.gpid,
		.owner = call_log_owner(&will->entry),
	};
	struct call_reply reply = { .length = 1 };
	int stream = call_open(will->former), error = stream < 0 ? -EHOSTUNREACH : 0;

	for (; !error && reply.length; request.offset += reply.length) {
		alarm(CALL_S);
		error = call_ask(stream, &request, &reply) ?: copy_piece(fd, stream, &reply);
		*gap |= !error && reply.flags & CALL_F_GAP;
	}
	close(stream);
	return error;
}

static int copy_left_log(const struct config *config, const struct will *will, int fd, bool *gap)
{
	int directory = claim_open(config, &will->entry), from, error;
	char name[32];
	struct stat st;

	snprintf(name, sizeof(name), LEFT_LOG, will->left_epoch);
	from = openat(directory, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	error = from < 0 || fstat(from, &st) ? -errno : copy_sparse(fd, from, (uint64_t)st.st_size);
	*gap = will->flags & WILL_GAP;
	close(from);
	close(directory);
	return error;
}

static bool may_be_shared(const char *directory)
{
	struct statfs fs;

	return statfs(directory, &fs) || !(ctm_magic_is_lasting((uint32_t)fs.f_type) ||
					   fs.f_type == TMPFS_MAGIC || fs.f_type == OVERLAYFS_SUPER_MAGIC);
}

/* The former home has the log, and the will is delivered again. */
static bool is_worth_retry(int error)
{
	return error == -ENOSPC || error == -EDQUOT || error == -ECONNRESET || error == -EPIPE;
}

/* A set-user-ID program may have changed the ids of the leader. */
static int give_log(int fd, const struct ctm_entry *job)
{
	const struct ctm_confinement *first = &job->confinement;

	return first->uid ? fchown(fd, first->uid, first->gid) : fchown(fd, job->uid, job->gid);
}

/* The host extends the log to the point from which it can write it again. */
static int take_log(const struct config *config, const struct will *will)
{
	char path[PATH_MAX + CTM_NAME_MAX + 32], fresh[PATH_MAX + 32];
	bool gap = false;
	int fd, error;

	make_directory(config->log_dir);
	snprintf(path, sizeof(path), "%s/%s.%u", config->log_dir, will->forward.issuer,
		 CTM_GPID_SEQ(will->forward.gpid));
	snprintf(fresh, sizeof(fresh), "%s/.adopt-XXXXXX", config->log_dir);
	fd = mkostemp(fresh, O_CLOEXEC);
	if (fd < 0)
		return -errno;
	if (will->flags & WILL_ORPHAN)
		error = will->flags & WILL_LOG ? copy_left_log(config, will, fd, &gap) : -ENOENT;
	else
		error = fetch_log(will, fd, &gap);
	if (error && !is_worth_retry(error) &&
	    (will->flags & (WILL_LOG | WILL_ORPHAN)) == WILL_LOG) {
		gap = true;
		error = ftruncate(fd, 0) ? -errno : 0;
	}
	/* With a shared log_dir, the log is there already. */
	if (!error && (give_log(fd, &will->entry) || fsync(fd) ||
		       renameat2(AT_FDCWD, fresh, AT_FDCWD, path,
				 gap && !access(path, F_OK) &&
				 (will->forward.tenure == 1 || may_be_shared(config->log_dir)) ?
				 RENAME_NOREPLACE : 0)) && errno != EEXIST)
		error = -errno;
	unlink(fresh);
	close(fd);
	if (gap)
		mknod(strcat(path, LOG_GAP_SUFFIX), S_IFREG | 0644, 0);
	fd = open(config->log_dir, O_DIRECTORY | O_CLOEXEC);
	fsync(fd);
	close(fd);
	return will->flags & WILL_LOG || is_worth_retry(error) ? error : 0;
}

/* ---- the adoption ---- */

static int take_files(const struct config *config, struct will *will)
{
	char estate[ESTATE_PATH_MAX], link[ESTATE_PATH_MAX];
	int fd, error;

	unlink(estate_of_job(will->forward.gpid, NULL, link));
	if (symlink(estate_path(will->estate, "", estate), link))
		return -errno;
	fd = open(ESTATE_DIR, O_DIRECTORY | O_CLOEXEC);
	error = fsync(fd) ? -errno : take_log(config, will);
	close(fd);
	will->flags |= WILL_PENDING;
	return error ?: will_write(WILL_DIR, will);
}

/* The host goes on reporting the job's changes, and a restart needs the earlier ones too. */
static int take_journal(const struct config *config, const struct will *will)
{
	return will->entry.end || will->flags & WILL_ORPHAN ? 0 :
	       claim_load_journal(config, &will->entry);
}

static int adopt(const struct config *config, struct will *will)
{
	struct ctm_home arg = { .op = CTM_HOME_ADOPT, .entries = (uintptr_t)&will->entry };
	static struct will had;
	bool again = will_read(WILL_DIR, will->forward.gpid, &had) &&
		     had.forward.tenure == will->forward.tenure &&
		     had.forward.home == will->forward.home;
	struct ctm_forward known;
	int error;

	continuum_where(will->forward.gpid, &known);
	if (known.tenure > will->forward.tenure || (again && !(had.flags & WILL_PENDING)))
		return 0;
	error = (again ? 0 : take_files(config, will)) ?: take_journal(config, will) ?:
		rehome_call(-1, &arg);
	if (error && error != -EEXIST)
		return error;
	will->flags &= ~WILL_PENDING;
	error = rehome_forward(-1, &will->forward) ?: will_write(WILL_DIR, will);
	if (!error && !will->entry.end)
		log_info("process %s.%u: this node is its home now", will->forward.issuer,
			 CTM_GPID_SEQ(will->forward.gpid));
	return error;
}

static int take_will(const struct config *config, int stream, const struct call_request *request,
		     char *why)
{
	static struct will will;
	char path[ESTATE_PATH_MAX];
	int lock, error;

	if (request->offset != sizeof(will) || read_full(stream, &will, sizeof(will)) != sizeof(will))
		return -EPROTO;
	memset(will.trees + sizeof(will.trees) - 2, 0, 2);
	will.forward.issuer[CTM_NAME_MAX - 1] = '\0';
	if (will.version != WILL_VERSION || will.forward.home != node_id(config) ||
	    will.entry.gpid != will.forward.gpid || strchr(will.forward.issuer, '/'))
		return -EPROTO;
	if (request->type == CALL_MAY_ADOPT)
		return may_adopt(config, &will, why);
	lock = open(estate_path(will.estate, "", path), O_DIRECTORY | O_CLOEXEC);
	error = flock(lock, LOCK_EX) ? -ENODATA : adopt(config, &will);
	close(lock);
	return error;
}

static int take_estate(int stream, __u64 length)
{
	int fd = memfd_create("estate", MFD_CLOEXEC);
	int error = length > ESTATE_MAX || copy_full(fd, stream, length) ? -EPROTO :
		    estate_unpack(fd);

	close(fd);
	return error;
}

int rehome_serve(const struct config *config, int stream, const struct call_request *request)
{
	struct call_reply reply = { 0 };
	struct ctm_forward forward;
	int result, estate = -1;

	alarm(CALL_S);
	if (request->type == CALL_REHOME) {
		result = rehome(config, request->gpid, request->offset & (REHOME_CHECK | REHOME_FORCE | REHOME_LOSS),
				&forward, reply.reason);
		reply.length = sizeof(forward);
	} else if (request->type == CALL_GET_ESTATE) {
		estate = rehome_estate(config, request->gpid, FRESH_S);
		result = estate < 0 ? estate : estate_hash(estate) == request->offset ? -EALREADY : 0;
		reply.length = (__u64)lseek(estate, 0, SEEK_END);
		lseek(estate, 0, SEEK_SET);
	} else if (request->type == CALL_PUT_ESTATE) {
		result = take_estate(stream, request->offset);
	} else {
		result = take_will(config, stream, request, reply.reason);
	}
	reply.error = (__u32)-result;
	reply.length = result ? 0 : reply.length;
	if (!result)
		reply.reason[0] = '\0';
	result = write_full(stream, &reply, sizeof(reply)) ?: result == -EPROTO ? result :
		 estate >= 0 ? copy_full(stream, estate, reply.length) :
			       write_full(stream, &forward, reply.length);
	close(estate);
	return result;
}

int rehome_serve_self(const struct config *config)
{
	struct call_request request;
	int ends[2];
	pid_t pid;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
		return -errno;
	pid = fork();
	close(ends[!!pid]);
	if (pid)
		return ends[0];		/* if the fork has failed, the call does */
	while (read_full(ends[1], &request, sizeof(request)) == sizeof(request) &&
	       !rehome_serve(config, ends[1], &request))
		;
	_exit(0);
}
