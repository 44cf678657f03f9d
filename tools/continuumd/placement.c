// SPDX-License-Identifier: GPL-2.0
/*
 * Puts a job under the cgroup limits of its caller and of this node.
 *
 * At home, the job's cgroup is a child of the caller's cgroup.  The job counts against the
 * caller's limits like any other child, and a batch scheduler that kills that cgroup kills the job.
 *
 * If that cgroup is gone, the job stays below the limits above it; see place_above().  If it cannot,
 * on another node, and if the caller's cgroup is the root, a job with limits runs in this tree:
 *
 *   continuum-limited/
 *     user-UID/              user_memory_max; see is_exempt() for user-UID-home
 *       from-NODE-CGROUP/    a copy of each cgroup with limits above the caller, nested as at home,
 *         ...                so that jobs share here what they share there
 *           cap-NUMBER/      job_memory_max, job_cpu_max, family_budget, and the limits above again
 *           continuum-files-PID/  a file server or a deputy; job_memory_max
 *
 * A controller is enabled only where a limit needs it.  A job without any limit stays in the
 * cgroup that its keeper was started with.
 *
 * Users cannot list this tree, and so cannot lock it.  They can lock the root, so its top
 * is never removed.
 */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <ftw.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/sysinfo.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "cgroup.h"
#include "common/descriptors.h"
#include "common/io.h"
#include "lib/continuum.h"
#include "log.h"
#include "placement.h"

#define LIMITED_TREE	"/continuum-limited"
#define COPY_NAME	"/from-%08x-%llu"	/* of a caller's cgroup: its node, and its id */
#define TREE_LOCK	"/run/continuum/limited.lock"
#define CPU_PERIOD_US	100000u
#define CPU_LIST_MAX	8192

enum { MEMORY = 1, CPU = 2, CPUSET = 4, PIDS = 8 };

static const char *const controllers[] = { "memory", "cpu", "cpuset", "pids" };

/* One directory of the tree above. */
struct level {
	char name[64];
	struct ctm_limits limits;
	__u64 seed;		/* spreads cpusets over the CPUs */
};

static unsigned int controllers_for(const struct ctm_limits *l)
{
	return ((l->memory_max & l->memory_high & l->swap_max) != CTM_UNLIMITED ? MEMORY : 0) |
	       (l->cpu_max != CTM_UNLIMITED ? CPU : 0) | (l->cpus != CTM_UNLIMITED ? CPUSET : 0) |
	       (l->pids_max != CTM_UNLIMITED ? PIDS : 0);
}

/* ---- the caller's limits ---- */

static void lower(__u64 *limit, __u64 value)
{
	if (value < *limit)
		*limit = value;
}

static void lower_to_file(__u64 *limit, const char *cgroup, const char *file)
{
	unsigned long long value;
	char text[32];

	if (!control_read(cgroup, file, text, sizeof(text)) && sscanf(text, "%llu", &value) == 1)
		lower(limit, value);
}

/* Return: the number of CPUs that @cgroup may use, or 0 if it has no cpuset controller */
static unsigned int read_cpus(const char *cgroup, cpu_set_t *set)
{
	char text[CPU_LIST_MAX], *at = text;

	CPU_ZERO(set);
	if (control_read(cgroup, "cpuset.cpus.effective", text, sizeof(text)))
		return 0;
	while (*at >= '0' && *at <= '9') {
		unsigned long cpu = strtoul(at, &at, 10);
		unsigned long last = *at == '-' ? strtoul(at + 1, &at, 10) : cpu;

		for (; cpu <= last && cpu < CPU_SETSIZE; cpu++)
			CPU_SET(cpu, set);
		at += *at == ',';
	}
	return (unsigned int)CPU_COUNT(set);
}

/* Lower @limits to those of @cgroup.  @cpus_above is the size of its parent's cpuset, and is updated. */
static void measure_one(const char *cgroup, unsigned int *cpus_above, struct ctm_limits *limits)
{
	unsigned long long quota, period;
	unsigned int cpus;
	char text[64];
	cpu_set_t set;

	lower_to_file(&limits->memory_max, cgroup, "memory.max");
	lower_to_file(&limits->memory_high, cgroup, "memory.high");
	lower_to_file(&limits->swap_max, cgroup, "memory.swap.max");
	lower_to_file(&limits->pids_max, cgroup, "pids.max");
	if (!control_read(cgroup, "cpu.max", text, sizeof(text)) &&
	    sscanf(text, "%llu %llu", &quota, &period) == 2 && period)
		lower(&limits->cpu_max, quota * 1000 / period);
	cpus = read_cpus(cgroup, &set);
	if (cpus && cpus < *cpus_above) {
		lower(&limits->cpus, cpus);
		*cpus_above = cpus;
	}
}

static bool is_delegated(const char *cgroup)
{
	struct stat st;

	return !stat(cgroup, &st) && st.st_uid;
}

/*
 * Record the cgroups with limits from the root down to @cgroup. The first delegated one counts too,
 * because it is the deepest that its user cannot remove.
 */
static void measure(const char *cgroup, struct ctm_limit_level level[CTM_LIMIT_LEVELS])
{
	size_t end = strlen(cgroup_mount());
	unsigned int count = 0, delegated = 0;
	char path[PATH_MAX];
	cpu_set_t set;
	unsigned int cpus = read_cpus(cgroup_mount(), &set);

	memset(level, 0, CTM_LIMIT_LEVELS * sizeof(*level));
	while (cgroup[end]) {
		struct ctm_limits limits = CTM_LIMITS_NONE;
		struct stat st;

		end += 1 + strcspn(cgroup + end + 1, "/");
		snprintf(path, sizeof(path), "%.*s", (int)end, cgroup);
		measure_one(path, &cpus, count == CTM_LIMIT_LEVELS ? &level[count - 1].limits : &limits);
		/* A cgroup's id is its inode number. */
		if (count < CTM_LIMIT_LEVELS && !stat(path, &st) &&
		    ((st.st_uid && !delegated++) || controllers_for(&limits)))
			level[count++] = (struct ctm_limit_level){ st.st_ino, limits };
	}
}

/* ---- the tree of limited jobs ---- */

/* Return: NULL, or the controller that @cgroup cannot give its children */
static const char *enable(const char *cgroup, unsigned int wanted)
{
	for (unsigned int i = 0; wanted >> i; i++)
		if (wanted >> i & 1 && control_write(cgroup, "cgroup.subtree_control", "+%s", controllers[i]))
			return controllers[i];
	return NULL;
}

/* An earlier job may have left a limit in a shared cgroup, so "no limit" is written too. */
static int write_limit(const char *cgroup, const char *file, __u64 limit)
{
	if (limit != CTM_UNLIMITED)
		return control_write(cgroup, file, "%llu", limit);
	control_write(cgroup, file, "max");
	return 0;
}

/* Take @count of the parent's CPUs. */
static int write_cpus(const char *cgroup, __u64 count, __u64 seed)
{
	char list[CPU_LIST_MAX] = "\n";
	size_t length = 0;
	cpu_set_t set;
	unsigned int all, index = 0;
	char parent[PATH_MAX + 4];

	snprintf(parent, sizeof(parent), "%s/..", cgroup);
	all = read_cpus(parent, &set);
	for (unsigned int cpu = 0; count < all && cpu < CPU_SETSIZE; cpu++)
		if (CPU_ISSET(cpu, &set) && (index++ + seed % all) % all < count)
			length += (size_t)sprintf(list + length, "%u,", cpu);
	if (length)
		list[length - 1] = '\0';
	return control_write(cgroup, "cpuset.cpus", "%s", list) && length ? -EINVAL : 0;
}

static int write_limits(const char *cgroup, const struct ctm_limits *l, __u64 seed)
{
	/* The kernel accepts no quota below a millisecond. */
	__u64 quota = l->cpu_max == CTM_UNLIMITED ? CTM_UNLIMITED :
		      (l->cpu_max < 10 ? 10 : l->cpu_max) * (CPU_PERIOD_US / 1000);
	int result = write_limit(cgroup, "memory.swap.max", l->swap_max);

	/* A kernel that does not account for swap has no such file. */
	if (result == -ENOENT)
		result = 0;
	/* One missing controller must not cost the other limits. */
	result = write_limit(cgroup, "memory.max", l->memory_max) ?: result;
	result = write_limit(cgroup, "memory.high", l->memory_high) ?: result;
	result = write_limit(cgroup, "pids.max", l->pids_max) ?: result;
	result = write_limit(cgroup, "cpu.max", quota) ?: result;
	return write_cpus(cgroup, l->cpus, seed) ?: result;
}

static int make_levels(const struct level *level, unsigned int count, char path[PATH_MAX],
		       char *error, size_t room)
{
	strcpy(path, cgroup_mount());
	for (unsigned int i = 0; i < count; i++) {
		unsigned int wanted = 0;
		const char *missing;
		int result;

		for (unsigned int below = i; below < count; below++)
			wanted |= controllers_for(&level[below].limits);
		missing = enable(path, wanted);
		if (missing) {
			snprintf(error, room, "the job has a limit that needs the cgroup v2 controller \"%s\"; enable it on this node",
				 missing);
			return -EOPNOTSUPP;
		}
		strcat(path, level[i].name);
		result = make_directory(path);
		if (!result && i)
			result = write_limits(path, &level[i].limits, level[i].seed);
		if (result) {
			snprintf(error, room, "cannot set the job's limits in %.150s", path);
			return result;
		}
	}
	return 0;
}

static int check_size(__u64 rss, __u64 limit, const char *key, char *error, size_t room)
{
	if (rss <= limit)
		return 0;
	snprintf(error, room, "the job needs %llu MiB, and %s allows %llu MiB here; choose another node",
		 rss >> 20, key, limit >> 20);
	return -EDQUOT;
}

static bool node_has_limits(const struct config *config)
{
	return (config->job_memory_max & config->job_cpu_max & config->user_memory_max) != CTM_UNLIMITED;
}

/* File servers and deputies change the tree too. Closing the descriptor unlocks it. */
static int lock_tree(void)
{
	int fd = open(TREE_LOCK, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	flock(fd, LOCK_EX);
	return fd;
}

/* The node's limits do not apply in a caller's cgroup, so they must not begin to after a reboot. */
static bool is_exempt(const struct keeper_place *job)
{
	return job->rebooted && job->caller.cgroup != CGROUP_ROOT_ID;
}

/* Make the cgroup @own below the copies of the job's limits. */
static int make_limited(const struct keeper_place *job, __u64 user_memory_max,
			const struct level *own, char path[PATH_MAX], char *error, size_t room)
{
	struct level levels[CTM_LIMIT_LEVELS + 3] = {
		{ LIMITED_TREE, CTM_LIMITS_NONE, 0 }, { "", CTM_LIMITS_NONE, 0 },
	};
	unsigned int count = 2;
	int result, lock;

	sprintf(levels[1].name, "/user-%u%s", job->uid, is_exempt(job) ? "-home" : "");
	levels[1].limits.memory_max = user_memory_max;
	for (unsigned int i = 0; i < CTM_LIMIT_LEVELS && job->caller.level[i].cgroup; i++, count++) {
		const struct ctm_limit_level *from = &job->caller.level[i];

		sprintf(levels[count].name, COPY_NAME, job->home, from->cgroup);
		levels[count].limits = from->limits;
		levels[count].seed = from->cgroup;
	}
	levels[count++] = *own;
	lock = lock_tree();
	result = make_levels(levels, count, path, error, room);
	close(lock);
	if (result && strstr(path, LIMITED_TREE "/")) {
		rmdir(path);
		placement_prune(path);
	}
	return result;
}

/* Lower @limits to those of the caller's levels from @first on, except for pids and CPUs. */
static void lower_to_levels(struct ctm_limits *limits, const struct ctm_confinement *caller, int first)
{
	for (int i = first; i < CTM_LIMIT_LEVELS && caller->level[i].cgroup; i++) {
		lower(&limits->memory_max, caller->level[i].limits.memory_max);
		lower(&limits->memory_high, caller->level[i].limits.memory_high);
		lower(&limits->swap_max, caller->level[i].limits.swap_max);
		lower(&limits->cpu_max, caller->level[i].limits.cpu_max);
	}
}

uint64_t placement_memory(const char *cgroup)
{
	unsigned long long anon = 0, shmem = 0;
	char text[4096] = "";
	const char *line;

	if (!control_read(cgroup, "memory.stat", text, sizeof(text)) && (line = strstr(text, "\nshmem "))) {
		sscanf(text, "anon %llu", &anon);
		sscanf(line, " shmem %llu", &shmem);
	}
	return anon + shmem;
}

/* An arrival beyond the user's limit would make the kernel kill a job that is here already. */
static int check_share(const struct config *config, const struct keeper_place *job, uint64_t awaited,
		       char *error, size_t room)
{
	char path[PATH_MAX];
	uint64_t taken = 0;

	snprintf(path, sizeof(path), "%s" LIMITED_TREE "/user-%u", cgroup_mount(), job->uid);
	/* A job that resumes at home has nowhere else to go. */
	if (!job->at_home && !job->rebooted && config->user_memory_max != CTM_UNLIMITED)
		taken = placement_memory(path) + awaited;
	return check_size(job->rss, config->user_memory_max > taken ? config->user_memory_max - taken : 0,
			  taken >= 1 << 20 ? "the rest of user_memory_max" : "user_memory_max", error, room);
}

/* The same for a limit of the caller, which its jobs on this node share. Swap prevents the kill. */
static int check_callers_share(const struct keeper_place *job, uint64_t awaited, char *error, size_t room)
{
	const struct ctm_limit_level *level = job->caller.level;
	struct sysinfo machine;
	char path[PATH_MAX];
	int result = 0;
	bool swaps = !sysinfo(&machine) && machine.freeswap;

	if (job->at_home || job->rebooted)
		return 0;
	for (int i = 0; i < CTM_LIMIT_LEVELS && level[i].cgroup; i++)
		swaps &= level[i].limits.swap_max != 0;
	snprintf(path, sizeof(path), "%s" LIMITED_TREE "/user-%u", cgroup_mount(), job->uid);
	for (int i = 0; i < CTM_LIMIT_LEVELS && level[i].cgroup && !swaps && !result; i++) {
		uint64_t limit = level[i].limits.memory_max, taken;

		sprintf(path + strlen(path), COPY_NAME, job->home, level[i].cgroup);
		taken = placement_memory(path);
		if (limit != CTM_UNLIMITED && taken >= 1 << 20)
			result = check_size(job->rss, limit > taken + awaited ? limit - taken - awaited : 0,
					    "the rest of its caller's memory.max", error, room);
	}
	return result;
}

static int place_limited(const struct config *config, unsigned int number, const struct keeper_place *job,
			 uint64_t awaited, char path[PATH_MAX], char *error, size_t room)
{
	struct level own = { "", CTM_LIMITS_NONE, 0 };
	static struct config unlimited;

	if (is_exempt(job)) {
		unlimited = *config;
		unlimited.job_memory_max = unlimited.job_cpu_max = unlimited.user_memory_max = CTM_UNLIMITED;
		config = &unlimited;
	}
	if (!job->caller.level[0].cgroup && !node_has_limits(config))
		return 0;
	sprintf(own.name, "/cap-%u", number);
	own.limits.memory_max = config->job_memory_max;
	own.limits.cpu_max = config->job_cpu_max;
	own.limits.pids_max = config->family_budget;
	/* Runtimes such as the JVM look only at their own cgroup to size their heap and threads. */
	lower(&own.limits.memory_max, config->user_memory_max);
	lower_to_levels(&own.limits, &job->caller, 0);
	return check_size(job->rss, config->job_memory_max, "job_memory_max", error, room) ?:
	       check_share(config, job, awaited, error, room) ?:
	       check_callers_share(job, awaited, error, room) ?:
	       make_limited(job, config->user_memory_max, &own, path, error, room);
}

/* Files in a tmpfs outlive their job. In a new cgroup, its user would have the limits again. */
static int remove_unused(const char *cgroup)
{
	char text[4096];

	if (!control_read(cgroup, "memory.stat", text, sizeof(text)) && strstr(text, "\nshmem ") &&
	    !strstr(text, "\nshmem 0\n"))
		return -1;
	return rmdir(cgroup);
}

void placement_prune(const char *path)
{
	size_t mount = strlen(cgroup_mount());
	char above[PATH_MAX];
	int lock;

	if (strncmp(path + mount, LIMITED_TREE "/", strlen(LIMITED_TREE "/")))
		return;
	strcpy(above, path);
	lock = lock_tree();
	do
		*strrchr(above, '/') = '\0';
	while (strlen(above) > mount + strlen(LIMITED_TREE) && !remove_unused(above));
	close(lock);
}

static int sweep_level(const char *path, const struct stat *st, int type, struct FTW *at)
{
	const char *name = path + at->base;

	(void)st;
	if (type == FTW_DP && (!fnmatch("user-*", name, 0) || !fnmatch("from-*", name, 0)))
		remove_unused(path);
	return 0;
}

void placement_sweep(void)
{
	char path[PATH_MAX];
	int lock = lock_tree();

	snprintf(path, sizeof(path), "%s" LIMITED_TREE, cgroup_mount());
	nftw(path, sweep_level, CTM_LIMIT_LEVELS + 3, FTW_DEPTH | FTW_PHYS);
	close(lock);
}

/* ---- the cgroups above a caller's that is gone ---- */

/* Return the deepest of the caller's levels before @end that exists, with its @path, or -1. */
static int find_level(const struct ctm_confinement *caller, int end, char path[PATH_MAX])
{
	while (end-- && (!caller->level[end].cgroup || cgroup_find(caller->level[end].cgroup, path)))
		;
	return end;
}

/*
 * Make the cgroup "continuum-KINDNUMBER" in @path, which is the caller's @level, and append it there.
 * It gets the limits of that level and the deeper ones, as far as their controllers are enabled.
 */
static int make_below(const struct ctm_confinement *caller, int level, char path[PATH_MAX],
		      const char *kind, unsigned int number)
{
	struct ctm_limits limits = CTM_LIMITS_NONE;

	sprintf(path + strlen(path), "/continuum-%s%u", kind, number);
	if (mkdir(path, 0755))
		return -errno;
	lower_to_levels(&limits, caller, level);
	for (int i = level + 1; i < CTM_LIMIT_LEVELS && caller->level[i].cgroup; i++) {
		lower(&limits.pids_max, caller->level[i].limits.pids_max);
		lower(&limits.cpus, caller->level[i].limits.cpus);
	}
	write_limits(path, &limits, caller->cgroup);
	return 0;
}

/*
 * A user can remove the caller's cgroup, and would have the limits above it twice if the job got
 * a copy of them. Only limits that root has set and removed need the copy.
 */
static int place_above(const struct config *config, unsigned int number, const struct keeper_place *job,
		       char path[PATH_MAX], char *error, size_t room)
{
	const struct ctm_confinement *caller = &job->caller;
	int result, level = find_level(caller, CTM_LIMIT_LEVELS, path);

	if (level < 0 || (level + 1 < CTM_LIMIT_LEVELS && caller->level[level + 1].cgroup &&
			  controllers_for(&caller->level[level + 1].limits) && !is_delegated(path))) {
		path[0] = '\0';
		return place_limited(config, number, job, 0, path, error, room);
	}
	result = make_below(caller, level, path, "", number);
	if (result)
		snprintf(error, room, "cannot create the cgroup %.150s", path);
	return result;
}

/* ---- processes that write for a job at its home ---- */

/* Enter the new cgroup @path. A child stays outside, and removes it after this process. */
static int enter_own(const char *path)
{
	struct pollfd end = { .fd = (int)syscall(SYS_pidfd_open, getpid(), 0), .events = POLLIN };

	if (!fork()) {
		prctl(PR_SET_NAME, "continuum-sweep");
		close_all_but(&end.fd, 1);
		poll(&end, 1, -1);
		rmdir(path);
		placement_prune(path);
		_exit(0);
	}
	close(end.fd);
	return control_write(path, "cgroup.procs", "0");
}

static int enter_below(const struct ctm_confinement *caller, int level, char path[PATH_MAX])
{
	return make_below(caller, level, path, "files-", (unsigned int)getpid()) ?: enter_own(path);
}

static int enter_copy(const struct keeper_place *job, struct level *own)
{
	char path[PATH_MAX], error[256], text[64] = "";
	__u64 user_memory_max = CTM_UNLIMITED;
	int result;

	if (!is_exempt(job))
		control_read("", KEEPER_LIMITS_FILE, text, sizeof(text));
	if (sscanf(text, "%llu %llu", &own->limits.memory_max, &user_memory_max) != 2 &&
	    !job->caller.level[0].cgroup)
		return 0;
	result = make_limited(job, user_memory_max, own, path, error, sizeof(error));
	if (result)
		log_error("%s", error);
	return result ?: enter_own(path);
}

/* A user can remove a delegated cgroup, or close it to processes. The limits above it still apply. */
int placement_enter(__u64 gpid, uid_t uid, __u64 cgroup, const struct ctm_confinement *caller)
{
	struct level own = { "", CTM_LIMITS_NONE, 0 };
	struct keeper_place job = { .uid = uid, .caller = *caller };
	struct ctm_forward forward;
	char path[PATH_MAX];
	int level;

	if (cgroup > CGROUP_ROOT_ID && !cgroup_find(cgroup, path) &&
	    !control_write(path, "cgroup.procs", "0"))
		return 0;
	job.home = continuum_where(gpid, &forward);
	job.rebooted = !cgroup && job.home == CTM_GPID_NODE(gpid);
	sprintf(own.name, "/continuum-files-%d", getpid());
	level = cgroup ? find_level(caller, CTM_LIMIT_LEVELS, path) : -1;
	return level < 0 ? enter_copy(&job, &own) : enter_below(caller, level, path);
}

int placement_enter_slice(const struct ctm_confinement *caller)
{
	char path[PATH_MAX];

	for (int level = CTM_LIMIT_LEVELS; (level = find_level(caller, level, path)) >= 0;)
		if (!fnmatch("*.slice", path, 0) && !is_delegated(path))
			return enter_below(caller, level, path);
	return -ENOENT;
}

/* ---- choosing the place ---- */

bool placement_may_wait(const struct keeper_place *job)
{
	return job->at_home && job->caller.cgroup != CGROUP_ROOT_ID;
}

int placement_make(const struct config *config, unsigned int number, struct keeper_place *job,
		   uint64_t awaited, char path[PATH_MAX], char *error, size_t room)
{
	struct ctm_confinement *caller = &job->caller;
	int result;

	path[0] = '\0';
	if (!placement_may_wait(job))
		return place_limited(config, number, job, awaited, path, error, room);

	result = cgroup_find(caller->cgroup, path);
	if (result == -ESTALE && caller->flags & CTM_CONFINEMENT_MEASURED)
		return place_above(config, number, job, path, error, room);
	if (result) {
		snprintf(error, room, "cannot find the caller's cgroup");
		return result;
	}
	measure(path, caller->level);
	caller->flags |= CTM_CONFINEMENT_MEASURED;
	sprintf(path + strlen(path), "/continuum-%u", number);
	if (!mkdir(path, 0755))
		return 0;
	/* EAGAIN would make a migration try again. */
	result = errno == EAGAIN ? -EDQUOT : -errno;
	snprintf(error, room, "cannot create the cgroup %.130s below the caller's%s", path,
		 result == -EDQUOT ? " (raise cgroup.max.descendants or cgroup.max.depth)" : "");
	return result;
}

int placement_init(void)
{
	char path[PATH_MAX];
	int result;

	snprintf(path, sizeof(path), "%s" LIMITED_TREE, cgroup_mount());
	result = make_unlisted(path);
	cgroup_keep_name(LIMITED_TREE);
	cgroup_keep_name("/cgroup.subtree_control");
	return result;
}

int placement_configure(const struct config *config)
{
	int fd, result;

	if (!node_has_limits(config))
		return unlink(KEEPER_LIMITS_FILE) && errno != ENOENT ? -errno : 0;
	fd = open(KEEPER_LIMITS_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0)
		return -errno;
	/* For enter_copy(). The fixed width overwrites the old values at once. */
	result = dprintf(fd, "%20llu %20llu\n", (__u64)config->job_memory_max,
			 (__u64)config->user_memory_max) < 0 ? -errno : 0;
	close(fd);
	return result;
}
