// SPDX-License-Identifier: GPL-2.0
/*
 * Serves this node's files to a process on a remote host (run --home-fs).
 *
 * Each such process has one server, which forks a child for each host that the process runs on or
 * migrates to.  The server has only the owner's ids and groups, so this kernel checks permissions
 * as if the process were local.
 *
 * The owner must not control the server, because another node's kernel parses its replies.  The
 * server therefore changes its uid after its last exec, which leaves it undumpable.  The owner can
 * kill it but not trace it.
 */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/continuum.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "confine.h"
#include "homefs.h"
#include "log.h"
#include "loop.h"
#include "ninep.h"

#define DEVICE_FD	3

static void become_server(const struct client *client, int device)
{
	const struct ucred *peer = &client->peer;
	char uid[16];
	char *const arguments[] = { (char *)"continuumd", (char *)"--homefs", uid, NULL };
	char *const environment[] = { NULL };
	int null = open("/dev/null", O_RDWR | O_CLOEXEC);
	sigset_t none;

	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	snprintf(uid, sizeof(uid), "%u", peer->uid);
	device = fcntl(device, F_DUPFD_CLOEXEC, DEVICE_FD + 1);
	if (setsid() < 0 || chdir("/") || dup2(null, STDIN_FILENO) < 0 || dup2(null, STDOUT_FILENO) < 0 ||
	    dup2(device, DEVICE_FD) < 0 || close_range(DEVICE_FD + 1, ~0U, 0) ||
	    confine_limits(&client->origin) || setgroups(client->group_count, client->groups) ||
	    setresgid(peer->gid, peer->gid, peer->gid))
		_exit(125);
	execve("/proc/self/exe", arguments, environment);
	_exit(125);
}

int homefs_start(const struct client *client, __u64 gpid)
{
	struct ctm_homefs bind = {
		.size = sizeof(bind), .flags = CTM_HOMEFS_BIND, .gpid = gpid,
		.uid = client->peer.uid, .gid = client->peer.gid,
	};
	int device = open("/dev/continuum", O_RDWR | O_CLOEXEC);
	pid_t pid = 0;
	int result;

	if (device < 0)
		return -errno;
	result = ioctl(device, CTM_IOC_HOMEFS, &bind) ? -errno : 0;
	if (!result)
		pid = fork();
	if (!result && !pid)
		become_server(client, device);
	if (pid < 0)
		result = -errno;
	close(device);
	return result;
}

/* Switch to the owner's uid without letting the owner trace this process. */
static int take_owner(const char *uid)
{
	uid_t id = (uid_t)strtoul(uid, NULL, 10);

	if (prctl(PR_SET_DUMPABLE, 0) || setresuid(id, id, id) || prctl(PR_SET_DUMPABLE, 0))
		return -errno;
	return 0;
}

void homefs_main(int device, const char *uid)
{
	struct ctm_homefs next = { .size = sizeof(next) };
	int result = take_owner(uid);

	if (result) {
		log_error("--homefs: uid %s: %s", uid, strerror(-result));
		exit(1);
	}
	prctl(PR_SET_NAME, "continuum-files");
	umask(0);			/* the client has applied the process's umask */
	signal(SIGPIPE, SIG_IGN);
	signal(SIGXFSZ, SIG_IGN);
	signal(SIGCHLD, SIG_IGN);
	loop_room();			/* each fid needs a descriptor */
	for (;;) {
		if (ioctl(device, CTM_IOC_HOMEFS, &next)) {
			if (errno == EINTR)
				continue;
			exit(errno != ESRCH);
		}
		if (!fork()) {
			close(device);
			ninep_serve(next.fd);
			_exit(0);
		}
		close(next.fd);
		next.fd = 0;
	}
}
