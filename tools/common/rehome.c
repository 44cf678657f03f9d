// SPDX-License-Identifier: GPL-2.0
/*
 * Finds another home for a job; see rehome.h.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "call.h"
#include "io.h"
#include "lib/cluster.h"
#include "lib/continuum.h"
#include "lib/text.h"
#include "rehome.h"
#include "view/mounts.h"

#define FRESH_S		1	/* since an estate was last compared */
#define DRAFT_FRESH_S	10
#define PACKED_S	600	/* the list of trees is not compared */
#define ASKED_MAX	16	/* nodes that are asked to adopt one job */
#define BUSY_TRIES	50
#define BUSY_US		100000

static struct node self;
static char log_path[PATH_MAX + CTM_NAME_MAX + 16];	/* of the job whose will is drawn up */

int (*rehome_connect)(uint32_t node) = call_open;

__attribute__((format(printf, 3, 4)))
static int refuse(int error, char *why, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(why, CTM_REASON_MAX, format, arguments);
	va_end(arguments);
	text_clean(why);
	return error;
}

int rehome_forward(int device, const struct ctm_forward *forward)
{
	return rehome_call(device, &(struct ctm_home){
		.op = CTM_HOME_FORWARD, .gpid = forward->gpid, .entries = (uintptr_t)forward,
	});
}

/* ---- wills ---- */

char *will_path(const char *directory, uint64_t gpid, char path[ESTATE_PATH_MAX])
{
	snprintf(path, ESTATE_PATH_MAX, "%s/%llu", directory, (unsigned long long)gpid);
	return path;
}

bool will_read(const char *directory, uint64_t gpid, struct will *will)
{
	char path[ESTATE_PATH_MAX];
	int fd = open(will_path(directory, gpid, path), O_RDONLY | O_CLOEXEC);
	bool whole = read_full(fd, will, sizeof(*will)) == sizeof(*will);

	close(fd);
	return whole && will->version == WILL_VERSION;
}

int will_find_owed(uint32_t former, char why[CTM_REASON_MAX])
{
	DIR *list = opendir(OWED_DIR);
	char home[CTM_NAME_MAX] = "?";
	static struct will will;
	bool found = false;
	struct dirent *e;

	while (list && !found && (e = readdir(list)))
		found = will_read(OWED_DIR, strtoull(e->d_name, NULL, 10), &will) &&
			(!former || will.former == former);
	if (list)
		closedir(list);
	if (!found)
		return 0;
	names_find_name(will.forward.home, home);
	return refuse(-EBUSY, why, "%s.%u: its new home %s has not taken it yet",
		      will.forward.issuer, CTM_GPID_SEQ(will.forward.gpid), home);
}

/* A file with room for a will, which nobody reads yet. */
struct blank {
	const char *directory;
	char path[ESTATE_PATH_MAX];
	int fd;
};

static void blank_drop(struct blank *blank)
{
	close(blank->fd);
	unlink(blank->path);
}

static int blank_make(struct blank *blank, const char *directory)
{
	int error;

	blank->directory = directory;
	mkdir(directory, 0700);
	snprintf(blank->path, sizeof(blank->path), "%s/new-XXXXXX", directory);
	blank->fd = mkostemp(blank->path, O_CLOEXEC);
	if (blank->fd < 0)
		return -errno;
	error = -posix_fallocate(blank->fd, 0, sizeof(struct will));
	if (error)
		blank_drop(blank);
	return error;
}

/* This drops @blank, also after a failure. */
static int blank_fill(struct blank *blank, const struct will *will)
{
	int fd, error = write_full(blank->fd, will, sizeof(*will));
	char path[ESTATE_PATH_MAX];

	will_path(blank->directory, will->forward.gpid, path);
	if (!error && (fsync(blank->fd) || rename(blank->path, path)))
		error = -errno;
	blank_drop(blank);
	fd = open(blank->directory, O_DIRECTORY | O_CLOEXEC);
	if (!error && fsync(fd))
		error = -errno;
	close(fd);
	return error;
}

int will_write(const char *directory, const struct will *will)
{
	struct blank blank;

	return blank_make(&blank, directory) ?: blank_fill(&blank, will);
}

static int send_will(int stream, enum call_type type, const struct will *will, char *why)
{
	struct call_request request = {
		.type = type, .gpid = will->forward.gpid, .offset = sizeof(*will),
	};
	struct call_reply reply = { 0 };
	int data = memfd_create("will", MFD_CLOEXEC);
	int error = stream < 0 ? stream : pwrite(data, will, sizeof(*will), 0) < 0 ? -errno :
		    call_ask_with(stream, &request, data, &reply);

	close(data);
	strcpy(why, reply.reason[0] ? reply.reason : strerror(-error));
	return error;
}

/*
 * A host cannot turn its job back to the former home. If that has returned meanwhile and has only
 * confirmed the same copy, the host's claim goes behind its claim.
 */
static int place_claim(int directory, struct will *will)
{
	struct claim *own = &will->claim, last;
	int error;

	while ((error = claim_make(directory, own)) == -EEXIST && !(will->flags & WILL_ORPHAN)) {
		if (claim_read_last(directory, will->entry.gpid, &last) || last.number < own->number)
			return -EAGAIN;
		if (last.forward.tenure == own->forward.tenure && last.forward.home == own->forward.home)
			return 0;
		if (last.forward.tenure >= own->forward.tenure || last.epoch > own->epoch || last.parked)
			break;
		own->number = last.number + 1;
	}
	return error;
}

/* -ESTALE: another node has acted first, or the job has ended. */
static int make_claim(const struct config *config, struct will *will, char *why)
{
	int directory = claim_open(config, &will->entry);
	int error = directory < 0 ? directory : place_claim(directory, will);

	close(directory);
	if (error == -EEXIST || error == -ENOENT)
		return refuse(-ESTALE, why, "another node has taken it over");
	if (error)
		return refuse(error, why, "protect_dir: %s", strerror(-error));
	will->flags &= ~WILL_UNCLAIMED;
	will_write(OWED_DIR, will);
	return 0;
}

int rehome_deliver(const struct config *config, struct will *will, char why[CTM_REASON_MAX])
{
	int stream, error = will->flags & WILL_UNCLAIMED ? make_claim(config, will, why) : 0;
	bool lost = error == -ESTALE;
	char path[ESTATE_PATH_MAX];
	struct ctm_forward now;
	struct will owed;

	continuum_where(will->forward.gpid, &now);
	if (!error && now.tenure <= will->forward.tenure) {
		stream = rehome_connect(will->forward.home);
		error = send_will(stream, CALL_ADOPT, will, why) ?: will_write(WILL_DIR, will);
		close(stream);
	}
	/* A later will may have taken its place. */
	if ((!error || lost) && will_read(OWED_DIR, will->forward.gpid, &owed) &&
	    owed.forward.tenure == will->forward.tenure)
		unlink(will_path(OWED_DIR, will->forward.gpid, path));
	return error;
}

/* ---- estates ---- */

/* The jobs of one home share an estate, until they are adopted. */
static char *copy_path(const struct ctm_forward *f, char path[ESTATE_PATH_MAX])
{
	snprintf(path, ESTATE_PATH_MAX, ESTATE_DIR "/copy-%llu", f->tenure ? f->gpid : f->home);
	return path;
}

/* These two return -EALREADY if the copy @had, which may be -1, is still right. */
static int fetch_estate(const struct ctm_forward *f, int had, int fd)
{
	struct call_request request = {
		.type = CALL_GET_ESTATE, .gpid = f->gpid, .offset = had < 0 ? 0 : estate_hash(had),
	};
	struct call_reply reply;
	int stream = call_open(f->home);
	int error = stream < 0 ? stream : call_ask(stream, &request, &reply);

	if (!error)
		error = reply.length > ESTATE_MAX ? -EFBIG : copy_full(fd, stream, reply.length);
	close(stream);
	return error;
}

static int pack_estate(const struct config *config, int had, int fd)
{
	struct timespec begun[2] = { { .tv_sec = time(NULL) }, { .tv_sec = time(NULL) } };
	struct stat st;

	if (!fstat(had, &st) && labs(begun->tv_sec - st.st_mtime) < PACKED_S &&
	    !estate_has_changed(had, st.st_mtime))
		return -EALREADY;
	return estate_pack(config, fd) ?: futimens(fd, begun) ? -errno : 0;
}

/* The ctime of a copy is that of the last comparison. */
static int refresh_estate(const struct config *config, const struct ctm_forward *f,
			  const char *path)
{
	char fresh[] = ESTATE_DIR "/new-XXXXXX";
	int fd, error, had = open(path, O_RDONLY | O_CLOEXEC);

	fd = mkostemp(fresh, O_CLOEXEC);
	error = fd < 0 ? -errno : f->home == self.id ? pack_estate(config, had, fd) :
						       fetch_estate(f, had, fd);
	if (error == -EALREADY)
		error = fchmod(had, 0600) ? -errno : 0;
	else if (!error && (fsync(fd) || rename(fresh, path)))
		error = -errno;
	unlink(fresh);
	close(fd);
	close(had);
	return error;
}

/* Many jobs can ask at once. One packs this node's estate, and the others wait for the result. */
static int refresh_if_old(const struct config *config, const struct ctm_forward *f,
			  const char *path, int max_age)
{
	time_t asked = time(NULL);
	int lock, error = 0;
	struct stat st;

	mkdir(ESTATE_DIR, 0700);
	lock = open(ESTATE_DIR, O_DIRECTORY | O_CLOEXEC);
	if (f->home == self.id)
		flock(lock, LOCK_EX);
	if (stat(path, &st) ||
	    (!f->tenure && (asked - st.st_ctime >= max_age || st.st_ctime > time(NULL))))
		error = refresh_estate(config, f, path);
	close(lock);
	return error;
}

int rehome_estate(const struct config *config, uint64_t gpid, int max_age)
{
	int fd, error = cluster_survey(&self, NULL);
	char path[ESTATE_PATH_MAX];
	struct ctm_forward f;

	if (error)
		return error;
	continuum_where(gpid, &f);
	if (f.tenure && f.home == self.id)
		estate_of_job(gpid, ESTATE_PACKED, path);
	else if (copy_path(&f, path) && max_age >= 0)
		error = refresh_if_old(config, &f, path, max_age);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	return fd >= 0 ? fd : error ?: -errno;
}

/* ---- what the job has open ---- */

static bool has_prefix(const char *text, const char *prefix)
{
	return !strncmp(text, prefix, strlen(prefix));
}

int rehome_check_path(const struct will *will, const char *how, const char *path,
		      char why[CTM_REASON_MAX])
{
	/* The module judges remote files. */
	if (path[0] != '/' || has_prefix(path, "/memfd:") || has_prefix(path, "/[home]") ||
	    estate_has(will->trees, path) || !strcmp(path, log_path))
		return 0;
	return refuse(-EBUSY, why, "%s %s, which is not on a shared file system or in local_paths",
		      how, path);
}

static int check_link(const struct will *will, const char *how, int at, const char *link, char *why)
{
	char path[PATH_MAX] = "";

	return readlinkat(at, link, path, sizeof(path) - 1) > 0 ?
	       rehome_check_path(will, how, path, why) : 0;
}

static int check_member(const struct will *will, int pid, char *why)
{
	char path[PATH_MAX + 128];
	int proc, error;
	struct dirent *e;
	FILE *maps;
	DIR *fds;

	snprintf(path, sizeof(path), "/proc/%d", pid);
	proc = open(path, O_DIRECTORY | O_CLOEXEC);
	error = check_link(will, "it works in", proc, "cwd", why) ?:
		check_link(will, "it runs", proc, "exe", why);
	fds = fdopendir(openat(proc, "fd", O_DIRECTORY | O_CLOEXEC));
	while (!error && fds && (e = readdir(fds)))
		error = check_link(will, "it has opened", dirfd(fds), e->d_name, why);
	maps = fdopen(openat(proc, "maps", O_RDONLY | O_CLOEXEC), "r");
	while (!error && maps && fgets(path, sizeof(path), maps)) {
		path[strcspn(path, "\n")] = '\0';
		if (strchr(path, '/'))
			error = rehome_check_path(will, "it maps", strchr(path, '/'), why);
	}
	if (fds)
		closedir(fds);
	if (maps)
		fclose(maps);
	close(proc);
	return error;
}

/* The new deputy gets the ids of the first process, and any member can use it. */
static int check_user(const struct will *will, int pid, char *why)
{
	char value[PATH_MAX];

	if (read_proc((unsigned int)pid, "status", "Uid:", value) &&
	    strtoul(value, NULL, 10) != will->entry.uid)
		return refuse(-EBUSY, why, "its members belong to several users");
	return 0;
}

static int check_members(const struct will *will, unsigned int leader, char *why)
{
	FILE *members = open_members(leader);
	int pid, error = 0;

	if (!members && errno == ESRCH)
		return 0;		/* it has just ended */
	if (!members)
		return refuse(-EIO, why, "its members cannot be listed: %s", strerror(errno));
	while (!error && fscanf(members, "%d", &pid) == 1)
		error = check_user(will, pid, why) ?:
			will->entry.flags & CTM_ADOPT_HOMEFS ? check_member(will, pid, why) : 0;
	fclose(members);
	return error;
}

/* A guest has an IPC namespace with only the objects that its home has lent it. */
static bool has_objects(unsigned int leader)
{
	struct shm_info segments = { 0 };
	struct seminfo semaphores = { 0 };
	char path[32];
	int status;
	pid_t pid = fork();

	if (pid)
		return pid < 0 || waitpid(pid, &status, 0) != pid || status;
	snprintf(path, sizeof(path), "/proc/%u/ns/ipc", leader);
	if (!setns(open(path, O_RDONLY), CLONE_NEWIPC)) {
		shmctl(0, SHM_INFO, (struct shmid_ds *)&segments);
		semctl(0, 0, SEM_INFO, &semaphores);
	}
	_exit(segments.used_ids || semaphores.semusz);
}

/* The job has at most what its caller had, so its deputy can go by the job. */
static bool read_origin(unsigned int leader, struct will *will)
{
	struct ctm_origin *origin = &will->origin;
	char value[PATH_MAX];
	struct rlimit limit;

	for (int i = 0; i < RLIM_NLIMITS; i++) {
		if (prlimit((pid_t)leader, i, NULL, &limit))
			return false;
		origin->rlimit_max[i] = limit.rlim_max;
	}
	origin->confinement = will->entry.confinement;
	origin->uid = will->entry.uid;
	origin->nice = getpriority(PRIO_PROCESS, leader);
	origin->oom_score_adj = read_proc(leader, "oom_score_adj", "", value) ? atoi(value) : 0;
	if (!read_proc(leader, "status", "CapBnd:", value))
		return false;
	origin->cap_bset = strtoull(value, NULL, 16);
	return true;
}

static int explain_ties(uint32_t ties, char *why)
{
	static const char *const reasons[] = {
		"it has a terminal there",
		"it ends with the command that started it (see run -d)",
		"it belongs to a family of forks, which its home keeps track of",
		"it has files, pipes or sockets open there (see continuumctl explain)",
		"it has used files on its home's own disk, or has programs there in its PATH (drain --force disregards this)",
		"it is migrating, or does not run",
		"it has used a service on its home's 127.0.0.1 or an abstract socket, and may do so again (drain --force disregards this)",
	};

	for (unsigned int i = 0; i < sizeof(reasons) / sizeof(reasons[0]); i++)
		if (ties >> i & 1)
			return refuse(-EBUSY, why, "%s", reasons[i]);
	return 0;
}

static int check_job(struct will *will, unsigned int flags, char *why)
{
	struct ctm_home arg = { .op = CTM_HOME_EXAMINE, .gpid = will->entry.gpid };
	int device = continuum_open(), error = rehome_call(-1, &arg);
	uint32_t ties = arg.count & ~CTM_TIE_MOVING & ~(flags & REHOME_FORCE ? CTM_TIES_SOFT : 0);
	struct ctm_info info = { 0 };

	if (!will->entry.end && will->entry.host == self.id)
		continuum_info(device, will->entry.gpid, &info);
	close(device);
	if (error)
		return refuse(error, why, "it has left %s", self.name);
	if (will->entry.protection.interval_ms && !will->entry.protection.id && !will->entry.end)
		return refuse(-EAGAIN, why, "its host has not heard where its checkpoints are; try again");
	if (info.host != self.id || !info.pid)
		return explain_ties(ties, why);
	if (read_origin(info.pid, will))
		will->flags |= WILL_ORIGIN;
	error = check_members(will, info.pid, why);	/* a path says more than a tie */
	if (!error && info.home != self.id && has_objects(info.pid))
		error = refuse(-EBUSY, why, "it has System V objects of its home");
	return error ?: explain_ties(ties, why);
}

/* ---- the new home ---- */

static int ask_to_adopt(struct will *will, int estate, char *why)
{
	struct call_request request = { .type = CALL_PUT_ESTATE };
	int stream = rehome_connect(will->forward.home);
	int error = send_will(stream, CALL_MAY_ADOPT, will, why);
	struct call_reply reply;

	if (error == -ENODATA) {
		request.offset = (uint64_t)lseek(estate, 0, SEEK_END);
		lseek(estate, 0, SEEK_SET);
		error = call_ask_with(stream, &request, estate, &reply);
		if (error)
			refuse(error, why, "cannot store files in " ESTATE_DIR ": %s", strerror(-error));
		else
			error = send_will(stream, CALL_MAY_ADOPT, will, why);
	}
	close(stream);
	return error;
}

/* Different jobs begin with different nodes. A job that is still at home needs a host as well. */
static int choose_home(struct will *will, int estate, const struct list *peers, char *why)
{
	uint64_t gpid = will->forward.gpid;
	unsigned int asked = 0, wanted = will->former == self.id && !will->entry.end ? 2 : 1;
	char said[CTM_REASON_MAX];

	refuse(0, why, "no node besides its host can be its home (see continuumctl peers)");
	for (size_t i = 0; i < peers->count && asked < ASKED_MAX; i++) {
		const struct peer *peer = (struct peer *)peers->items + (gpid + i) % peers->count;

		if (peer->state != CTM_NL_PEER_ALIVE || !peer->accepting ||
		    (peer->id == self.id && !(will->flags & WILL_ORPHAN)) ||
		    peer->id == will->former || peer->id == CTM_GPID_NODE(gpid) ||
		    !strcmp(peer->name, will->forward.issuer))
			continue;
		asked++;
		will->forward.home = peer->id;
		if (ask_to_adopt(will, estate, said))
			refuse(0, why, "%s cannot be its home: %s", peer->name, said);
		else if (!--wanted)
			return 0;
	}
	return -EHOSTUNREACH;
}

/* ---- the change ---- */

static int describe(struct will *will)
{
	return home_describe(-1, will->forward.gpid, &will->entry);
}

/* An exit that this node holds reaches the new home in the usual way, after the last output. */
static void prepare_entry(struct ctm_entry *entry)
{
	if (entry->end && !(entry->state & CTM_ENTRY_HELD))
		return;
	entry->end = 0;
	entry->state = CTM_ENTRY_FOUND | CTM_ENTRY_RESTORED;
	entry->host = self.id;
	entry->host_boot = self.boot;
	entry->leaving_to = 0;
}

static int turn(struct will *will, unsigned int flags, char *why)
{
	struct ctm_home arg;
	int error;

	for (int tries = BUSY_TRIES; ; usleep(BUSY_US)) {
		arg = (struct ctm_home){
			.op = CTM_HOME_TURN, .gpid = will->forward.gpid,
			.entries = (uintptr_t)&will->forward,
			.count = flags & REHOME_FORCE ? CTM_TIES_SOFT : 0,
		};
		error = describe(will) ?: rehome_call(-1, &arg);
		if (error || arg.count != CTM_TIE_MOVING || !--tries)
			break;
	}
	if (error)
		return refuse(error, why, "it has left %s, or has just got another home", self.name);
	will->flags |= arg.serial ? WILL_LOG : 0;
	return explain_ties(arg.count, why);
}

/* Until the claim is made, the old home or an heir can still take the job. */
static void plan_claim(struct will *will, const struct claim *last)
{
	will->flags |= WILL_UNCLAIMED;
	will->claim = (struct claim){
		.number = last->number + 1, .epoch = will->entry.epoch,
		.restarts = will->entry.protection.restarts, .forward = will->forward,
	};
}

static int read_claim(const struct config *config, const struct will *will, struct claim *last,
		      char *why)
{
	int directory = claim_open(config, &will->entry);
	int error = directory < 0 ? directory : claim_check(directory, will->entry.gpid, last);

	close(directory);
	if (error == -ESTALE || (!error && last->epoch > will->entry.epoch))
		return refuse(-ESTALE, why, "its copy on %s is outdated", self.name);
	return error ? refuse(error, why, "protect_dir on %s: %s", self.name, strerror(-error)) : 0;
}

static int carry_out(const struct config *config, struct will *will, int estate,
		     unsigned int flags, char *why)
{
	bool claims = !will->entry.end && claim_is_needed(&will->entry);
	char path[ESTATE_PATH_MAX], said[CTM_REASON_MAX], from[32];
	struct claim last;
	struct blank owed;
	int error = claims ? read_claim(config, will, &last, why) : 0;

	if (error)
		return error;
	/* After the turn, only the will can lead to a new home. */
	error = blank_make(&owed, OWED_DIR);
	if (error)
		return refuse(error, why, OWED_DIR " on %s: %s", self.name, strerror(-error));
	error = turn(will, flags, why);
	if (error) {
		blank_drop(&owed);
		return error;
	}
	prepare_entry(&will->entry);
	will->entry.flags |= flags & REHOME_LOSS ? CTM_ADOPT_FILE_LOSS : 0;
	if (claims)
		plan_claim(will, &last);
	blank_fill(&owed, will);	/* after an I/O error, there is only the one try below */
	snprintf(from, sizeof(from), "/proc/self/fd/%d", estate);
	linkat(AT_FDCWD, from, AT_FDCWD, copy_path(&will->forward, path), AT_SYMLINK_FOLLOW);
	error = rehome_deliver(config, will, said);
	return error ? refuse(error, why, "its new home has not taken it yet: %s", said) : 0;
}

static int draw_up(const struct config *config, struct will *will, int estate, bool all_trees,
		   char *why)
{
	static struct estate first;

	if (estate < 0 || estate_read(estate, &first))
		return refuse(-ENODATA, why, "%s has no copy of its home's /etc: %s", self.name,
			      strerror(estate < 0 ? -estate : EBADMSG));
	if (!will->forward.tenure && names_find_name(will->former, will->forward.issuer))
		return refuse(-ENODATA, why, "the name of its home is unknown");
	snprintf(log_path, sizeof(log_path), "%s/%s.%u", first.log_dir, will->forward.issuer,
		 CTM_GPID_SEQ(will->entry.gpid));
	will->estate = estate_hash(estate);
	strcpy(local_paths, config->local_paths);
	if (all_trees || (will->entry.flags & CTM_ADOPT_HOMEFS && !will->entry.end))
		mounts_in_common(first.trees, sizeof(first.trees), will->trees);
	return 0;
}

int rehome(const struct config *config, uint64_t gpid, unsigned int flags,
	   struct ctm_forward *forward, char why[CTM_REASON_MAX])
{
	struct will will = { .version = WILL_VERSION, .flags = flags & REHOME_FENCED ? 0 : WILL_RETIRED };
	struct list peers = { 0 };
	int estate, error = cluster_survey(&self, &peers);

	will.former = continuum_where(gpid, &will.forward);
	if (error || describe(&will)) {
		free(peers.items);
		return refuse(-ESRCH, why, "it has left its host");
	}
	estate = rehome_estate(config, gpid, flags & REHOME_FENCED ? -1 : FRESH_S);
	error = draw_up(config, &will, estate, false, why);
	will.forward.tenure++;
	error = error ?: check_job(&will, flags, why) ?: choose_home(&will, estate, &peers, why);
	if (!error && !(flags & REHOME_CHECK))
		error = carry_out(config, &will, estate, flags, why);
	*forward = will.forward;
	free(peers.items);
	close(estate);
	return error;
}

/* ---- protected jobs ---- */

int rehome_draft(const struct config *config, uint64_t gpid, struct will *will,
		 char why[CTM_REASON_MAX])
{
	static int max_age = FRESH_S;	/* the job may count on a change just before its start */
	int estate, error;

	*will = (struct will){ .version = WILL_VERSION };
	will->former = continuum_where(gpid, &will->forward);
	if (describe(will))
		return refuse(-ESRCH, why, "it has left its host");
	estate = rehome_estate(config, gpid, max_age);
	max_age = DRAFT_FRESH_S;
	will->entry.host_boot = self.boot;
	error = draw_up(config, will, estate, true, why) ?: check_job(will, 0, why);
	if (!error && (will->entry.uid != will->entry.protection.uid || !(will->flags & WILL_ORIGIN)))
		error = refuse(-EBUSY, why, "it has changed its user, or is ending");
	if (error)
		close(estate);
	return error ?: estate;
}

int rehome_orphan(const struct config *config, struct will *will, const struct claim *last,
		  int estate, char why[CTM_REASON_MAX])
{
	struct list peers = { 0 };
	int error = cluster_survey(&self, &peers);
	struct peer *own = error ? NULL : reallocarray(peers.items, peers.count + 1, sizeof(*own));

	if (own) {
		peers.items = own;
		own += peers.count++;
		*own = (struct peer){
			.id = self.id, .state = CTM_NL_PEER_ALIVE, .accepting = self.accepting,
		};
		strcpy(own->name, self.name);
	}
	error = own ? choose_home(will, estate, &peers, why) : -EAGAIN;
	free(peers.items);
	if (error)
		return error;
	plan_claim(will, last);
	/* Without it, a crash after the claim would leave the job to a node that does not know. */
	error = will_write(OWED_DIR, will);
	return error ? refuse(error, why, OWED_DIR ": %s", strerror(-error)) :
		       rehome_deliver(config, will, why);
}
