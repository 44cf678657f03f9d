// SPDX-License-Identifier: GPL-2.0
/*
 * Puts a job under the cgroup limits of its caller and of this node.
 *
 * At home, the job's cgroup is a child of the caller's cgroup.  The job counts against the
 * caller's limits like any other child, and a batch scheduler that kills that cgroup kills the job.
 *
 * On another node, and at home if the caller's cgroup is the root or is gone, a job with limits
 * runs in this tree:
 *
 *   continuum-limited/
 *     user-UID/              user_memory_max
 *       from-NODE-CGROUP/    the caller's limits, shared by all jobs from that cgroup
 *         cap-NUMBER/        job_memory_max, job_cpu_max, family_budget
 *
 * A controller is enabled only where a limit needs it.  A job without any limit stays in the
 * cgroup that its keeper was started with.
 */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cgroup.h"
#include "placement.h"

#define LIMITED_TREE	"/continuum-limited"
#define CPU_PERIOD_US	100000u
#define CPU_LIST_MAX	8192

enum { MEMORY = 1, CPU = 2, CPUSET = 4, PIDS = 8 };

static const char *const controllers[] = { "memory", "cpu", "cpuset", "pids" };

/* One directory of the tree above. */
struct level {
	char name[64];
	struct ctm_limits limits;
};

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

static void measure_one(const char *cgroup, unsigned int all_cpus, struct ctm_limits *limits)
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
	if (cpus && cpus < all_cpus)
		lower(&limits->cpus, cpus);
}

/* The effective limit is the lowest one on the way to the root. */
static void measure(const char *cgroup, struct ctm_limits *limits)
{
	char path[PATH_MAX];
	cpu_set_t set;
	unsigned int all_cpus = read_cpus(cgroup_mount(), &set);

	*limits = CTM_LIMITS_NONE;
	strcpy(path, cgroup);
	for (; strlen(path) > strlen(cgroup_mount()); *strrchr(path, '/') = '\0')
		measure_one(path, all_cpus, limits);
}

/* ---- the tree of limited jobs ---- */

static unsigned int controllers_for(const struct ctm_limits *l)
{
	return ((l->memory_max & l->memory_high & l->swap_max) != CTM_UNLIMITED ? MEMORY : 0) |
	       (l->cpu_max != CTM_UNLIMITED ? CPU : 0) | (l->cpus != CTM_UNLIMITED ? CPUSET : 0) |
	       (l->pids_max != CTM_UNLIMITED ? PIDS : 0);
}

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

/* Take @count of this node's CPUs.  @seed spreads different callers over them. */
static int write_cpus(const char *cgroup, __u64 count, __u64 seed)
{
	char list[CPU_LIST_MAX] = "\n";
	size_t length = 0;
	cpu_set_t set;
	unsigned int all = read_cpus(cgroup_mount(), &set), index = 0;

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
	return result ?: write_limit(cgroup, "memory.max", l->memory_max) ?:
	       write_limit(cgroup, "memory.high", l->memory_high) ?:
	       write_limit(cgroup, "pids.max", l->pids_max) ?:
	       write_limit(cgroup, "cpu.max", quota) ?: write_cpus(cgroup, l->cpus, seed);
}

static int make_levels(const struct level *level, unsigned int count, __u64 seed, char path[PATH_MAX],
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
		result = mkdir(path, 0755) && errno != EEXIST ? -errno : 0;
		if (!result && i)
			result = write_limits(path, &level[i].limits, seed);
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

static int place_limited(const struct config *config, unsigned int number, const struct keeper_place *job,
			 char path[PATH_MAX], char *error, size_t room)
{
	struct level top = { LIMITED_TREE, CTM_LIMITS_NONE }, levels[] = { top, top, top, top };
	struct level *user = &levels[1], *caller = &levels[2], *own = &levels[3];
	int result;

	sprintf(user->name, "/user-%u", job->uid);
	user->limits.memory_max = config->user_memory_max;
	sprintf(caller->name, "/from-%08x-%llu", job->home, job->caller.cgroup);
	caller->limits = job->caller.limits;
	sprintf(own->name, "/cap-%u", number);
	own->limits.memory_max = config->job_memory_max;
	own->limits.cpu_max = config->job_cpu_max;
	if (!(controllers_for(&user->limits) | controllers_for(&caller->limits) | controllers_for(&own->limits)))
		return 0;
	own->limits.pids_max = config->family_budget;

	result = check_size(job->rss, config->job_memory_max, "job_memory_max", error, room) ?:
		 check_size(job->rss, config->user_memory_max, "user_memory_max", error, room);
	if (result)
		return result;
	result = make_levels(levels, sizeof(levels) / sizeof(*levels), job->caller.cgroup, path, error, room);
	if (result && strstr(path, LIMITED_TREE)) {
		rmdir(path);
		placement_prune(path);
	}
	return result;
}

void placement_prune(const char *path)
{
	size_t mount = strlen(cgroup_mount());
	char above[PATH_MAX];

	if (strncmp(path + mount, LIMITED_TREE "/", strlen(LIMITED_TREE "/")))
		return;
	strcpy(above, path);
	do
		*strrchr(above, '/') = '\0';
	while (strlen(above) > mount && !rmdir(above));
}

/* ---- choosing the place ---- */

int placement_make(const struct config *config, unsigned int number, struct keeper_place *job,
		   char path[PATH_MAX], char *error, size_t room)
{
	struct ctm_confinement *caller = &job->caller;
	int result;

	path[0] = '\0';
	if (!job->at_home || caller->cgroup == CGROUP_ROOT_ID)
		return place_limited(config, number, job, path, error, room);

	result = cgroup_find(caller->cgroup, path);
	if (result == -ESTALE && caller->flags & CTM_CONFINEMENT_MEASURED)
		return place_limited(config, number, job, path, error, room);
	if (result) {
		snprintf(error, room, "cannot find the caller's cgroup");
		return result;
	}
	measure(path, &caller->limits);
	caller->flags |= CTM_CONFINEMENT_MEASURED;
	sprintf(path + strlen(path), "/continuum-%u", number);
	if (!mkdir(path, 0755))
		return 0;
	result = -errno;
	snprintf(error, room, "cannot create the cgroup %.150s below the caller's", path);
	return result;
}

int placement_configure(const struct config *config)
{
	int fd;

	if ((config->job_memory_max & config->job_cpu_max & config->user_memory_max) == CTM_UNLIMITED)
		return unlink(KEEPER_LIMITS_FILE) && errno != ENOENT ? -errno : 0;
	fd = open(KEEPER_LIMITS_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
	return fd < 0 ? -errno : close(fd);
}
