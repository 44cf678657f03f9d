// SPDX-License-Identifier: GPL-2.0
/*
 * Serves the calls from other nodes.
 *
 * Each call has a process of its own, with the caller's ids, that the caller cannot trace.  The
 * module limits the calls of each user.  An alarm ends the process if the caller is silent.
 */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "common/call_proto.h"
#include "common/io.h"
#include "common/reboot.h"
#include "common/stalled_fuse.h"
#include "common/temporary_annex.h"
#include "lib/continuum.h"
#include "calls.h"
#include "detach.h"
#include "log.h"
#include "node.h"
#include "rehome.h"

#define STREAM		3
#define SILENT_S	120
#define ANNEX_S		3600

static char buffer[CALL_LOG_MAX];

static void send_bytes(const void *data, size_t length)
{
	for (ssize_t put; length; data = (const char *)data + put, length -= (size_t)put) {
		alarm(SILENT_S);
		put = write(STREAM, data, length);
		if (put <= 0)
			_exit(0);
	}
}

static void receive_request(struct call_request *request)
{
	alarm(SILENT_S);
	for (ssize_t got, at = 0; at < (ssize_t)sizeof(*request); at += got) {
		got = read(STREAM, (char *)request + at, sizeof(*request) - (size_t)at);
		if (got <= 0)
			_exit(0);
	}
}

static void send_reply(int error, __u64 length, const char *reason)
{
	struct call_reply reply = { .error = (__u32)error, .length = error ? 0 : length };

	snprintf(reply.reason, sizeof(reply.reason), "%s", reason);
	send_bytes(&reply, sizeof(reply));
}

static uint64_t hole_at(int fd, uint64_t offset)
{
	off_t data = lseek(fd, (off_t)offset, SEEK_DATA);
	struct stat st;

	if (data < 0 && errno == ENXIO && !fstat(fd, &st) && lseek(fd, (off_t)offset, SEEK_DATA) < 0)
		data = st.st_size;
	return data > (off_t)offset ? (uint64_t)data - offset : 0;
}

/* Return how many of the @length bytes at @offset come before a hole. */
static ssize_t data_at(int fd, uint64_t offset, ssize_t length)
{
	off_t hole = lseek(fd, (off_t)offset, SEEK_HOLE);

	return hole > (off_t)offset && hole - (off_t)offset < length ? hole - (off_t)offset : length;
}

/* The owner can make a log grow faster than it is copied, so a copy ends at the first size. */
static bool is_past_first_size(int fd, const struct call_request *request)
{
	static off_t size;

	if (!request->offset)
		size = lseek(fd, 0, SEEK_END);
	return (off_t)request->offset >= size;
}

static void serve_log(const struct config *config, const struct call_request *request)
{
	char path[PATH_MAX + CTM_NAME_MAX + 32], name[PROCESS_NAME_MAX];
	struct call_reply reply = { 0 };
	struct ctm_forward forward;
	uint64_t hole = 0;
	ssize_t got = -1;
	struct stat st;
	int fd;

	/* Until this node has adopted the process, the name would be that of one of its own. */
	if (CTM_GPID_NODE(request->gpid) != node_id(config) &&
	    continuum_where(request->gpid, &forward) == CTM_GPID_NODE(request->gpid)) {
		send_reply(EHOSTUNREACH, 0, "");
		return;
	}
	snprintf(path, sizeof(path), "%s/%s", config->log_dir,
		 process_name(config, request->gpid, name));
	fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
	if (fd >= 0 && request->owner && (fstat(fd, &st) || st.st_uid != request->owner - 1))
		errno = ENOENT;
	else if (fd >= 0)
		got = pread(fd, buffer, sizeof(buffer), (off_t)request->offset);
	if (got > 0 && request->type == CALL_SPARSE_LOG && is_past_first_size(fd, request)) {
		got = 0;
	} else if (got > 0 && request->type == CALL_SPARSE_LOG) {
		hole = hole_at(fd, request->offset);
		got = data_at(fd, request->offset, got);
	}
	reply.error = got < 0 ? (__u32)errno : 0;
	reply.length = got < 0 ? 0 : hole ?: (__u64)got;
	reply.flags = (access(strcat(path, LOG_GAP_SUFFIX), F_OK) ? 0 : CALL_F_GAP) |
		      (hole ? CALL_F_HOLE : 0);
	send_bytes(&reply, sizeof(reply));
	if (got > 0 && !hole)
		send_bytes(buffer, (size_t)got);
	if (fd >= 0)
		close(fd);
}

static void serve_checkpoint(int device, const struct call_request *request)
{
	struct call_checkpoint head = { 0 };
	struct utsname names;
	ssize_t got;
	int result;

	alarm(0);
	result = continuum_checkpoint(device, request->gpid, &head.result);
	send_reply(-result, sizeof(head) + head.result.bytes, head.result.reason);
	if (result)
		return;
	uname(&names);
	snprintf(head.kernel, sizeof(head.kernel), "%s", names.release);
	send_bytes(&head, sizeof(head));
	while ((got = read(device, buffer, sizeof(buffer))) > 0)
		send_bytes(buffer, (size_t)got);
	if (got)
		_exit(0);
}

static void serve_annex(const struct call_request *request)
{
	char lost[PATH_MAX] = "";
	int fd = open("/var/tmp", O_TMPFILE | O_RDWR, 0600), error = fd < 0 ? -errno : 0;
	uint64_t room = temporary_annex_room(fd);
	off_t at = 0;

	alarm(ANNEX_S);
	error = error ?: temporary_annex_write(request->gpid, fd,
					       room < request->offset ? room : request->offset, lost);
	send_reply(-error, (__u64)lseek(fd, 0, SEEK_END), lost);
	for (ssize_t got; !error && (got = pread(fd, buffer, sizeof(buffer), at)); at += got) {
		if (got < 0)
			_exit(0);
		send_bytes(buffer, (size_t)got);
	}
	close(fd);
}

static void serve_time(void)
{
	struct timespec now;
	__s64 ns;

	clock_gettime(CLOCK_REALTIME, &now);
	ns = now.tv_sec * 1000000000ll + now.tv_nsec;
	send_reply(0, sizeof(ns), "");
	send_bytes(&ns, sizeof(ns));
}

/* The groups decide whether the caller may open /dev/continuum here (allow_group). */
static int become_caller(const struct ctm_call *call)
{
	const struct passwd *user;

	if (call->flags & CTM_CALL_ADMIN)
		return 0;
	user = getpwuid(call->uid);
	return (user ? initgroups(user->pw_name, call->gid) : setgroups(0, NULL)) ||
	       setresgid(call->gid, call->gid, call->gid) || drop_to_uid(call->uid);
}

static _Noreturn void serve_call(const struct config *config, const struct ctm_call *call)
{
	struct call_request request;
	sigset_t none;
	int device;

	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	prctl(PR_SET_NAME, "continuum-call");
	alarm(SILENT_S);
	if (dup2(call->fd, STREAM) < 0 || close_range(STREAM + 1, ~0U, 0) || become_caller(call))
		_exit(1);
	for (;;) {
		receive_request(&request);
		if (request.version != CALL_VERSION) {
			send_reply(EPROTO, 0, "that node runs another version of Continuum");
		} else if (request.type == CALL_LOG || request.type == CALL_SPARSE_LOG) {
			serve_log(config, &request);
		} else if (request.type >= CALL_REHOME && request.type <= CALL_ADOPT) {
			if (!(call->flags & CTM_CALL_ADMIN) || rehome_serve(config, STREAM, &request))
				_exit(0);
		} else if (request.type == CALL_SYNC) {
			char lost[PATH_MAX] = "";

			send_reply(call->flags & CTM_CALL_ADMIN ?
				   -reboot_sync_job(request.gpid, lost) : EPERM, 0, lost);
		} else if (request.type == CALL_END_FUSE && call->flags & CTM_CALL_ADMIN) {
			char report[CTM_REASON_MAX];

			stalled_fuse_end_for(request.gpid, report);
			send_reply(0, 0, report);
		} else if (request.type == CALL_OWES_WILL && call->flags & CTM_CALL_ADMIN) {
			char why[CTM_REASON_MAX] = "";

			send_reply(-will_find_owed((uint32_t)request.offset, why), 0, why);
		} else if (request.type == CALL_TIME) {
			serve_time();
		} else if (request.type == CALL_HAS_ANNEX) {
			int needed = temporary_annex_is_needed(request.gpid);

			send_reply(needed < 0 ? -needed : needed ? 0 : ENODATA, 0, "");
		} else if (request.type == CALL_ANNEX) {
			serve_annex(&request);
		} else if (request.type != CALL_CHECKPOINT) {
			send_reply(EINVAL, 0, "");
		} else if ((device = continuum_open()) < 0) {
			send_reply(-device, 0, "");
		} else {
			serve_checkpoint(device, &request);
			close(device);
		}
	}
}

void calls_accept(const struct config *config, int device)
{
	for (;;) {
		struct ctm_call call = { .size = sizeof(call), .flags = CTM_CALL_ACCEPT };
		pid_t pid;

		if (ioctl(device, CTM_IOC_CALL, &call))
			return;
		pid = fork();
		if (!pid)
			serve_call(config, &call);
		if (pid < 0)
			log_error("cannot serve a call of uid %u: %s", call.uid, strerror(errno));
		close(call.fd);
	}
}
