// SPDX-License-Identifier: GPL-2.0
/*
 * Log files and deputies of detached processes.
 */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "cgroup.h"
#include "common/deputy.h"
#include "common/homefs.h"
#include "common/io.h"
#include "confine.h"
#include "detach.h"
#include "disk.h"
#include "lib/continuum.h"
#include "log.h"
#include "node.h"
#include "placement.h"

#define DEPUTY_FD	3
#define INODES_KEPT	16384
#define LOG_VARIABLE	"CONTINUUM_LOG"	/* tells a deputy the path of its process's log */
#define LOG_ENTRY_MAX	(PATH_MAX + PROCESS_NAME_MAX + sizeof(LOG_VARIABLE "=/"))

const char *process_name(const struct config *config, __u64 gpid, char name[PROCESS_NAME_MAX])
{
	struct ctm_forward forward = { 0 };

	if (CTM_GPID_NODE(gpid) != node_id(config))
		continuum_where(gpid, &forward);
	snprintf(name, PROCESS_NAME_MAX, "%s.%u", forward.tenure ? forward.issuer : config->name,
		 CTM_GPID_SEQ(gpid));
	return name;
}

unsigned long long process_number(const struct config *config, __u64 gpid)
{
	return CTM_GPID_NODE(gpid) == node_id(config) ? CTM_GPID_SEQ(gpid) : gpid;
}

/* Root creates the logs, so no quota of inodes applies, and no file system reserves any for root. */
static int prepare_log_dir(const struct config *config, const struct ucred *peer)
{
	int result = make_directory(config->log_dir);
	struct statvfs fs;

	if (result)
		return result;
	if (disk_logs_are_over(peer->uid))
		return -EDQUOT;
	return peer->uid && !statvfs(config->log_dir, &fs) && fs.f_favail < fs.f_files / 32 &&
	       fs.f_favail < INODES_KEPT ? -ENOSPC : 0;
}

int process_log_create(struct process_log *log, const struct config *config,
		       const struct ucred *peer)
{
	static unsigned int counter;
	int result = prepare_log_dir(config, peer);

	if (result)
		return result;
	/* A crash can leave such a name behind, and the next boot may give the same pid again. */
	do {
		snprintf(log->path, sizeof(log->path), "%s/.start-%d-%u", config->log_dir, getpid(),
			 counter++);
		log->fd = open(log->path, O_WRONLY | O_APPEND | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	} while (log->fd < 0 && errno == EEXIST);
	if (log->fd < 0) {
		result = -errno;
		log->path[0] = '\0';
		return result;
	}
	return 0;
}

static bool is_older(const struct timespec *a, const struct timespec *b)
{
	return a->tv_sec < b->tv_sec || (a->tv_sec == b->tv_sec && a->tv_nsec < b->tv_nsec);
}

/* A rename waits for the locks of both files, which a write holds during its page faults. */
int process_log_name(struct process_log *log, const struct config *config, __u64 gpid,
		     const struct ucred *peer)
{
	char path[PATH_MAX + CTM_NAME_MAX + 32];
	struct stat own, other;

	if (log->fd < 0)
		return 0;
	snprintf(path, sizeof(path), "%s/%s.%u", config->log_dir, config->name,
		 CTM_GPID_SEQ(gpid));
	/* The user may have got that name from process_log_open() since the start began. */
	if (!lstat(path, &other) && (fstat(log->fd, &own) || !is_older(&other.st_ctim, &own.st_ctim)))
		return -EEXIST;
	if (rename(log->path, path))
		return -errno;
	log->path[0] = '\0';
	return fchown(log->fd, peer->uid, peer->gid) ? -errno : 0;
}

/* A real open could wait for a guard of the view, and the log's user can stop its file server. */
static int log_open_again(const char *path, const struct ucred *peer)
{
	int fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	struct stat st;
	int result = -EPERM;

	if (fd < 0)
		return -errno;
	if (!fstat(fd, &st) && S_ISREG(st.st_mode) && (!peer->uid || st.st_uid == peer->uid))
		return fd;
	close(fd);
	return result;
}

/* The module knows the next number once it has reserved some; see module/process/gpid.c. */
static bool number_is_issued(__u32 sequence)
{
	char text[16] = "";

	control_read("/sys/module/continuum/parameters", "next_seq", text, sizeof(text));
	if (!strtoul(text, NULL, 10))
		control_read(STATE_DIR, "sequence", text, sizeof(text));
	return sequence && sequence < strtoul(text, NULL, 10);
}

static bool is_of_other_user(__u64 gpid, uid_t uid)
{
	struct ctm_entry job;
	int error = home_describe(-1, gpid, &job);

	return error ? error != -ESRCH : job.uid != uid && job.confinement.uid != uid;
}

int process_log_open(const struct config *config, const struct ucred *peer, uid_t owner, __u64 gpid)
{
	char name[PROCESS_NAME_MAX];
	char path[PATH_MAX + CTM_NAME_MAX + 32], old[sizeof(path) + 4];
	struct stat st;
	int fd, result;

	if (CTM_GPID_NODE(gpid) == node_id(config) ? !number_is_issued(CTM_GPID_SEQ(gpid)) :
						     peer->uid)
		return -ESRCH;
	snprintf(path, sizeof(path), "%s/%s", config->log_dir, process_name(config, gpid, name));
	result = prepare_log_dir(config, peer);
	if (result && access(path, F_OK))
		return result;
	if (peer->uid && is_of_other_user(gpid, peer->uid))
		return access(path, F_OK) ? -EPERM : log_open_again(path, peer);
	fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0 && errno == EEXIST && !peer->uid && !lstat(path, &st) && st.st_uid != owner) {
		/* That user must not get the output, and could make a rename wait forever. */
		if (st.st_uid)
			return -EPERM;
		snprintf(old, sizeof(old), "%s.old", path);
		if (rename(path, old))
			return -errno;
		fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	}
	if (fd < 0)
		return errno == EEXIST ? log_open_again(path, peer) : -errno;
	if (!fchown(fd, peer->uid, peer->gid))
		return fd;
	close(fd);
	unlink(path);
	return -EIO;
}

void process_log_drop(struct process_log *log)
{
	if (log->fd < 0)
		return;
	if (log->path[0])
		unlink(log->path);
	close(log->fd);
	log->fd = -1;
}

int deputy_open(__u64 gpid, bool foreground)
{
	struct ctm_deputy deputy = {
		.size = sizeof(deputy), .flags = foreground ? CTM_DEPUTY_FOREGROUND : 0, .gpid = gpid,
	};
	int fd = open("/dev/continuum", O_RDWR | O_CLOEXEC | O_NONBLOCK);
	int result;

	if (fd < 0)
		return -errno;
	if (!ioctl(fd, CTM_IOC_DEPUTY, &deputy))
		return fd;
	result = -errno;
	close(fd);
	return result;
}

static void enter_deputy_session(int device)
{
	struct ctm_event trusted = { .size = sizeof(trusted), .type = CTM_EV_TRUSTED };
	sigset_t none;
	int null = open("/dev/null", O_RDWR | O_CLOEXEC);

	ioctl(device, CTM_IOC_TELL, &trusted);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	if (setsid() < 0 || chdir("/"))
		_exit(125);
	device = fcntl(device, F_DUPFD_CLOEXEC, DEPUTY_FD + 1);
	if (dup2(null, STDIN_FILENO) < 0 || dup2(null, STDOUT_FILENO) < 0 ||
	    dup2(device, DEPUTY_FD) < 0 || close_range(DEPUTY_FD + 1, ~0U, 0))
		_exit(125);
}

static char *log_entry(const struct config *config, __u64 gpid, char entry[LOG_ENTRY_MAX])
{
	char name[PROCESS_NAME_MAX];

	snprintf(entry, LOG_ENTRY_MAX, LOG_VARIABLE "=%s/%s", config->log_dir,
		 process_name(config, gpid, name));
	return entry;
}

/*
 * The deputy changes its uid after the exec, which leaves it undumpable.  Its owner could otherwise
 * take this daemon's standard error from it, and forge, lock or fill the daemon's log.
 */
static _Noreturn void exec_deputy(uid_t uid, char *log)
{
	char option[32];
	char *const arguments[] = { (char *)"continuumd", option, NULL };
	char *const environment[] = { log, NULL };

	snprintf(option, sizeof(option), "--deputy=%u", uid);
	execve("/proc/self/exe", arguments, environment);
	_exit(125);
}

/* A job's caller may be another job, whose own caller's cgroup is gone. */
static int enter_limits(const struct client *client, __u64 gpid)
{
	const struct ctm_confinement *caller = &client->origin.confinement;
	bool stale = caller->flags & CTM_CONFINEMENT_EARLIER_BOOT;
	struct ctm_entry job;

	if (!stale && !confine_cgroup(&client->origin))
		return 0;
	/* The client of a helper names the GPID, and must not get the limits of another caller. */
	if (home_describe(-1, gpid, &job) ||
	    (client->in_helper && (job.uid != client->peer.uid || job.confinement.boot != caller->boot ||
				   job.confinement.cgroup != caller->cgroup)))
		return -ESTALE;
	return placement_enter(gpid, client->peer.uid, stale ? 0 : caller->cgroup, &job.confinement);
}

static void become_deputy(const struct client *client, __u64 gpid, int device, char *log)
{
	const struct ucred *peer = &client->peer;

	enter_deputy_session(device);
	if (enter_limits(client, gpid) || confine_task(&client->origin) ||
	    setgroups(client->group_count, client->groups) ||
	    setresgid(peer->gid, peer->gid, peer->gid) ||
	    (!peer->uid && confine_capabilities(&client->origin)))
		_exit(125);
	exec_deputy(peer->uid, log);
}

int detach_deputy(const struct config *config, const struct client *client, __u64 gpid, int device)
{
	char entry[LOG_ENTRY_MAX], *log = log_entry(config, gpid, entry);
	pid_t pid = client->in_helper ? confine_fork(&client->origin) : fork();

	if (!pid)
		become_deputy(client, gpid, device, log);
	return pid < 0 ? -errno : 0;
}

/* The owner's cgroup has gone with the last boot, or init is stopping its unit. */
static void become_deputy_again(const struct owner *owner, int device, char *log)
{
	struct ctm_entry job = { 0 };
	int error = home_describe(-1, owner->gpid, &job);

	enter_deputy_session(device);
	if ((error && error != -ESRCH) ||
	    ((job.confinement.boot != node_boot() || placement_enter_slice(&job.confinement)) &&
	     placement_enter(owner->gpid, owner->uid, 0, &job.confinement)))
		log_error("a deputy of uid %u runs without the limits of its job", owner->uid);
	if (setgroups(owner->group_count, owner->groups) || setresgid(owner->gid, owner->gid, owner->gid))
		_exit(125);
	if (owner->has_origin &&
	    (confine_task(&owner->origin) || (!owner->uid && confine_capabilities(&owner->origin))))
		_exit(125);
	exec_deputy(owner->uid, log);
}

int detach_deputy_as(const struct config *config, const struct owner *owner, int device)
{
	char entry[LOG_ENTRY_MAX], *log = log_entry(config, owner->gpid, entry);
	pid_t pid = fork();

	if (!pid)
		become_deputy_again(owner, device, log);
	return pid < 0 ? -errno : 0;
}

int detach_deputy_again(const struct config *config, const struct owner *owner)
{
	int device = deputy_open(owner->gpid, false);
	int result = device < 0 ? device : detach_deputy_as(config, owner, device);

	if (device >= 0)
		close(device);
	if (!result)
		log_info("process %s: its deputy runs again",
			 process_name(config, owner->gpid, (char[PROCESS_NAME_MAX]){ 0 }));
	return result;
}

bool is_deputy_file(int fd)
{
	struct pollfd poll_fd = { .fd = fd, .events = POLLPRI };
	struct stat own, device;

	/* A file that is not bound to a process reports POLLERR. */
	return !fstat(fd, &own) && !stat("/dev/continuum", &device) && S_ISCHR(own.st_mode) &&
	       own.st_rdev == device.st_rdev && poll(&poll_fd, 1, 0) >= 0 &&
	       !(poll_fd.revents & POLLERR);
}

void detach_main(int device, const char *uid)
{
	struct deputy deputy = { .device = device, .log = getenv(LOG_VARIABLE) };
	uid_t id = uid ? (uid_t)strtoul(uid, NULL, 10) : 0;

	if (id && drop_to_uid(id))
		exit(125);
	exit(deputy_run(&deputy));
}
