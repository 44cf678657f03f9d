// SPDX-License-Identifier: GPL-2.0
/*
 * The file server: its session, its credentials and its main loop.
 *
 * The server has the job's ids, and is under the limits of the job's caller. It changes its uid
 * without a later exec, so the user can stop or kill it but not trace it.
 */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/fuse.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/fsuid.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "common/devices.h"
#include "common/io.h"
#include "common/temporary.h"
#include "continuumd/cgroup.h"
#include "continuumd/placement.h"
#include "lib/continuum.h"
#include "server.h"
#include "service.h"

#define NO_GROUP	65534
#define POLL_MS		500
#define POLL_MAX_MS	5000
#define POLL_REST	4	/* times the duration of a poll of very many files */
#define MOUNTS_MS	1000	/* users can mount and unmount all the time */
#define REPLACED_MS	30000	/* until the job is asked again to come home */
#define BYE_MS		10000
#define UNLOCK_MS	5000	/* a server that stops waits this long for the end of a transaction */
#define QUEUED_MAX	(128u << 20)

struct server server;

static struct fuse_session *session;
static bool has_groups;		/* FRAME_CREDS has been applied */
static bool is_shared;
static uint32_t opcode;		/* of the request that is being executed */
static const struct fuse_in_header *request;
static struct frame *last_creds;	/* the last FRAME_CREDS */
static int wake;		/* an eventfd */
static int mount_table;		/* reports changes by POLLPRI */
static char *first_mounts;	/* from FRAME_MOUNTS, or NULL */
static uint64_t mounts_due;	/* when to look at them, or 0 */
static uint64_t stop_by;	/* 0 until the node stops */
static uint64_t disk_floor;	/* from SERVICE_STOP */
static uint32_t kernel_flags;	/* from its FUSE_INIT */

/* ---- credentials ---- */

static int set_capabilities(uint32_t permitted, uint32_t effective)
{
	struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct data[2] = { { .permitted = permitted,
						    .effective = effective } };

	return (int)syscall(SYS_capset, &header, data);
}

/* Make the permitted capabilities in @wanted effective, and no others. */
static int raise_capabilities(uint64_t wanted)
{
	struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct data[2];

	if (syscall(SYS_capget, &header, data))
		return -1;
	for (size_t i = 0; i < 2; i++)
		data[i].effective = data[i].permitted & (uint32_t)(wanted >> 32 * i);
	return (int)syscall(SYS_capset, &header, data);
}

/* The groups are known only when the restorer has set them, so keep the right to set them once. */
static int become_user(uid_t uid)
{
	if (!uid)
		return 0;
	if (setgroups(0, NULL) || setresgid(NO_GROUP, NO_GROUP, NO_GROUP) ||
	    prctl(PR_SET_KEEPCAPS, 1) || setresuid(uid, uid, uid) ||
	    set_capabilities(1u << CAP_SETGID, 0) || prctl(PR_SET_DUMPABLE, 0))
		return -errno;
	return 0;
}

/*
 * The members of a privileged job may have any ids, and may have dropped capabilities.
 *
 * The C library's wrappers would change the thread that syncs the disks too. They would wait for it,
 * and then abort, because capabilities belong to one thread.
 */
static void take_credentials(const struct creds_frame *creds, size_t size)
{
	size_t count = (size - sizeof(*creds)) / sizeof(creds->groups[0]);
	bool failed;

	if (size < sizeof(*creds) || (server.uid && (has_groups || creds->uid != server.uid)))
		return;
	has_groups = true;
	if (server.uid) {
		failed = set_capabilities(1u << CAP_SETGID, 1u << CAP_SETGID) ||
			 syscall(SYS_setgroups, count, creds->groups) ||
			 syscall(SYS_setresgid, creds->gid, creds->gid, creds->gid) ||
			 prctl(PR_SET_DUMPABLE, 0) || set_capabilities(0, 0);
	} else {
		failed = raise_capabilities(UINT64_MAX) ||
			 syscall(SYS_setgroups, count, creds->groups);
		setfsgid(creds->gid);
		setfsuid(creds->uid);
		/* Both fail silently without memory. */
		failed |= (gid_t)setfsgid((gid_t)-1) != creds->gid ||
			  (uid_t)setfsuid((uid_t)-1) != creds->uid;
		/* Another user may have its capabilities in a user namespace only. */
		failed |= raise_capabilities(creds->uid ? 0 : creds->capabilities);
	}
	if (failed) {
		log_error("process %s: its file server cannot take its groups: %s", server.job,
			  strerror(errno));
		exit(1);
	}
}

/* Audit records name the login uid. A kernel without audit has none. */
static int take_loginuid(uint32_t uid)
{
	char own[16];

	if (control_read("/proc/self", "loginuid", own, sizeof(own)) || strtoul(own, NULL, 10) == uid)
		return 0;
	return control_write("/proc/self", "loginuid", "%u", uid);
}

/* ---- libfuse ---- */

/* The request has succeeded with this @reply. Open files account for their own data. */
static void note_changes(const void *reply)
{
	const struct fuse_entry_out *entry = reply;
	const void *argument = request + 1;

	switch (opcode) {
	case FUSE_CREATE:	/* a sync of the new file writes its name too */
		sync_note_made(node_of(entry->nodeid),
			       ((const struct fuse_create_in *)argument)->flags & (O_TRUNC | O_EXCL));
		sync_note_change(node_of(entry->nodeid));
		return;
	case FUSE_OPEN:
		if (!(((const struct fuse_open_in *)argument)->flags & O_TRUNC))
			return;
		sync_note_made(node_of(request->nodeid), true);
		break;
	case FUSE_SETATTR:
		if (((const struct fuse_setattr_in *)argument)->valid & FATTR_SIZE)
			sync_note_written(node_of(request->nodeid));
		break;
	case FUSE_IOCTL:
		if (_IOC_DIR(((const struct fuse_ioctl_in *)argument)->cmd) & _IOC_WRITE)
			break;
		return;
	case FUSE_RENAME: case FUSE_RENAME2:
		sync_note_change(node_of(((const struct fuse_rename_in *)argument)->newdir));
		break;
	case FUSE_MKNOD: case FUSE_MKDIR: case FUSE_SYMLINK: case FUSE_LINK:
		sync_note_made(node_of(entry->nodeid), true);
		break;
	case FUSE_UNLINK: case FUSE_RMDIR: case FUSE_SETXATTR: case FUSE_REMOVEXATTR:
		break;
	default:
		return;
	}
	sync_note_change(node_of(request->nodeid));
}

static ssize_t send_reply(int fd, struct iovec *iov, int count, void *data)
{
	size_t size = 0, at = 0;
	struct frame *frame;

	(void)fd, (void)data;
	if (opcode && !((struct fuse_out_header *)iov[0].iov_base)->error)
		note_changes(iov[count - 1].iov_base);
	for (int i = 0; i < count; i++)
		size += iov[i].iov_len;
	frame = link_send(&server.link, FRAME_FUSE, server.hint.node, NULL, size);
	frame->head.flags = server.hint.flags;
	frame->head.ino = server.hint.ino;
	server.hint = (struct frame_head){ 0 };
	for (int i = 0; i < count; at += iov[i++].iov_len)
		memcpy(frame->data + at, iov[i].iov_base, iov[i].iov_len);
	/* This kernel clears set-user-ID bits, so the host need not ask about them before each
	 * write. */
	if (opcode == FUSE_INIT &&
	    size >= sizeof(struct fuse_out_header) + sizeof(struct fuse_init_out))
		((struct fuse_init_out *)(frame->data + sizeof(struct fuse_out_header)))->flags |=
			kernel_flags & FUSE_HANDLE_KILLPRIV_V2;
	return (ssize_t)size;
}

/* Requests are passed to libfuse as buffers, so it never reads. */
static ssize_t read_nothing(int fd, void *buffer, size_t size, void *data)
{
	(void)fd, (void)buffer, (void)size, (void)data;
	errno = EIO;
	return -1;
}

static int start_session(void)
{
	static const struct fuse_custom_io io = { .writev = send_reply, .read = read_nothing };
	struct fuse_args args = FUSE_ARGS_INIT(1, (char *[]){ (char *)"continuum-view" });
	struct fuse_lowlevel_ops ops = { 0 };

	ops_fill(&ops);
	file_ops_fill(&ops);
	lock_ops_fill(&ops);
	session = fuse_session_new(&args, &ops, sizeof(ops), NULL);
	return session ? fuse_session_custom_io(session, &io, STDIN_FILENO) : -ENOMEM;
}

static void fail_request(uint64_t unique, int error)
{
	const struct fuse_out_header out = { sizeof(out), -error, unique };

	link_send(&server.link, FRAME_FUSE, 0, &out, sizeof(out));
}

/* The restart takes the job's changes back. One that follows the lost ones would confuse that. */
static void refuse_request(const struct fuse_in_header *in)
{
	if (in->opcode != FUSE_FORGET && in->opcode != FUSE_BATCH_FORGET &&
	    in->opcode != FUSE_INTERRUPT)
		fail_request(in->unique, EIO);
}

static void interrupt_request(uint64_t unique)
{
	if (hung_cancel(unique))
		fail_request(unique, EINTR);
	locks_interrupt(unique);
	slow_interrupt(unique);
}

/* Return the string that follows the name in a FUSE_LOOKUP, or NULL. */
static char *find_rest(struct fuse_in_header *in)
{
	char *nul = memchr(in + 1, 0, in->len - sizeof(*in)), *last = (char *)in + in->len - 1;

	return nul && nul < last && !*last ? nul + 1 : NULL;
}

static void execute_request(struct fuse_in_header *in)
{
	struct fuse_buf buffer = { .mem = in, .size = in->len };

	server.hint.flags &= ~FRAME_F_GONE;	/* the server looks nodes up by itself too */
	if (server.begun && !server.runs)	/* the job still ran when this server began */
		sync_inherit(false);
	request = in;
	opcode = in->opcode;
	server.unique = in->unique;
	server.rest = opcode == FUSE_LOOKUP ? find_rest(in) : NULL;
	if (opcode == FUSE_INIT && in->len >= sizeof(*in) + FUSE_COMPAT_INIT_OUT_SIZE * 2)
		kernel_flags = ((struct fuse_init_in *)(in + 1))->flags;
	if (opcode == FUSE_SETATTR || opcode == FUSE_FALLOCATE || opcode == FUSE_SETLK ||
	    opcode == FUSE_SETLKW)
		kept_withdraw(node_of(in->nodeid));
	/* libfuse knows this request only from version 3.17 on. The kernel sends the name "/". */
	if (opcode == FUSE_TMPFILE)
		in->opcode = FUSE_CREATE;
	fuse_session_process_buf(session, &buffer);
	opcode = 0;
}

void server_execute(struct fuse_in_header *in, const void *creds, size_t creds_size)
{
	take_credentials(creds, creds_size);
	execute_request(in);
	if (last_creds)
		take_credentials((const void *)last_creds->data, last_creds->head.size);
}

static void take_request(struct fuse_in_header *in, size_t size)
{
	if (size < sizeof(*in) || in->len != size)
		return;
	if (server.undone)
		refuse_request(in);
	else if (in->opcode == FUSE_INTERRUPT && size >= sizeof(*in) + sizeof(struct fuse_interrupt_in))
		interrupt_request(((struct fuse_interrupt_in *)(in + 1))->unique);
	else if (!hung_defer(in, last_creds ? last_creds->data : "", last_creds ? last_creds->head.size : 0))
		execute_request(in);
}

/* ---- frames ---- */

static union device_table numbers;

static void take_numbers(const void *data, size_t size)
{
	union device_table first, now = numbers;

	if (size <= sizeof(first) && ctm_devices_valid(memcpy(&first, data, size), size))
		ctm_devices_merge(&numbers.head, &first.head, &now.head);
}

dev_t server_device(dev_t real)
{
	return real ? ctm_devices_translate(&numbers.head, (uint32_t)real) : 0;
}

static void send_devices(void)
{
	struct tree_sample sample;
	char path[PATH_MAX + sizeof(sample)];
	uint64_t device;
	size_t size;

	for (const char *entry = server.mounts; *entry; entry += strlen(entry) + 1) {
		snprintf(path, PATH_MAX, "%.*s", (int)strcspn(entry + 1, "\n"), entry + 1);
		if (!mounts_device(path, &device))
			continue;
		size = strlen(path) + 1;
		if (*entry == VIEW_PATH_LOCAL && mounts_sample(path, &sample)) {
			memcpy(path + size, &sample, sizeof(sample));
			size += sizeof(sample);
		}
		link_send(&server.link, FRAME_DEVICE, server_device(device), path, size);
	}
}

/* Return true if a host would show the job other files than this node now has. */
static bool send_replaced(void)
{
	char path[PATH_MAX];
	bool any = false;

	for (const char *entry = first_mounts ?: server.mounts; *entry; entry += strlen(entry) + 1) {
		if (server.adopted || !strchr(entry, '\n') || !mounts_replaced(entry))
			continue;
		snprintf(path, sizeof(path), "%.*s", (int)strcspn(entry, "\n"), entry);
		link_send(&server.link, FRAME_REPLACED, 0, path, strlen(path) + 1);
		any = true;
	}
	return any;
}

static struct temporary_copies *copy_lists;

/* Only the relay knows in which boot the job has last been here. An older one does not say. */
static void send_copies(const struct frame_head *begin, const uint64_t *boot)
{
	const struct temporary_copies *copies =
		begin->size < sizeof(*boot) ? copy_lists : temporary_copies_of(copy_lists, *boot);
	const size_t most = FRAME_DATA_MAX / sizeof(*copies->entry);

	for (size_t at = 0, count; copies && at < copies->count; at += count) {
		struct ctm_copy *e;

		count = copies->count - at < most ? copies->count - at : most;
		e = (void *)link_send(&server.link, FRAME_COPIES, copies->boot, copies->entry + at,
				      count * sizeof(*e))->data;
		for (size_t i = 0; i < count; i++)
			e[i].known.dev = e[i].now.dev = server_device(e[i].now.dev);
	}
}

static void begin(const struct frame_head *head, const void *data)
{
	const struct ctm_protection *protection = &server.entry.protection;
	uint64_t last_boot = head->size < sizeof(last_boot) ? 0 : *(const uint64_t *)data;
	size_t size = 1;
	bool lost;

	server.undone = head->ino && head->ino != server.boot && !server.adopted &&
			protection->interval_ms && !(protection->flags & CTM_PROTECTION_FORKED);
	server.next_id = head->node;
	server.has_run = head->flags & FRAME_F_HAS_RUN;
	server.devices = head->flags & FRAME_F_DEVICES;
	if (!server.undone)
		nodes_connect();
	lost = !server.undone && files_reopen(last_boot);
	lost |= !server.undone && !server.adopted &&
		((last_boot != server.boot && nodes_lack_mount()) || temporary_are_gone(server.entry.family));
	if (server.has_run && !server.adopted)
		send_copies(head, data);
	while (server.mounts[size - 1])
		size += strlen(server.mounts + size - 1) + 1;
	if (!server.adopted)
		link_send(&server.link, FRAME_NUMBERS, 0, &numbers,
			  ctm_devices_size(numbers.head.count));
	link_send(&server.link, FRAME_READY, server.boot, server.mounts, size)->head.flags =
		(server.adopted ? FRAME_F_ADOPTED : lost ? FRAME_F_LOST : 0) |
		(temporary_are_back(server.entry.family) ? FRAME_F_RESTORED : 0);
	if (!server.adopted)
		send_devices();
	server.begun = true;
	if (!server.undone)
		sync_inherit(head->flags & FRAME_F_UNSYNCED && !server.adopted);
}

static void note_running(void)
{
	struct ctm_homefs sweep = { 0 };

	server.runs = true;
	homefs_call(server.table, CTM_HOMEFS_SWEEP, &sweep);
	sync_inherit(false);
	sync_inputs();
}

static void handle_frame(const struct frame_head *head, void *data)
{
	switch (head->type) {
	case FRAME_FUSE:
		take_request(data, head->size);
		break;
	case FRAME_NODE:
		node_restore(head->node, data, head->size);
		break;
	case FRAME_FILE:
		if (head->size == sizeof(struct file_record))
			file_restore(head->node, data);
		break;
	case FRAME_KEPT:
		kept_take(head->node, data, head->size);
		break;
	case FRAME_BEGIN:
		begin(head, data);
		break;
	case FRAME_CREDS:
		frame_put(last_creds);
		last_creds = frame_new(FRAME_CREDS, data, head->size);
		take_credentials(data, head->size);
		break;
	case FRAME_MOUNTS:
		free(first_mounts);
		first_mounts = memcpy(must_alloc(head->size + 2), data, head->size);
		mounts_due = now_ms();
		break;
	case FRAME_NUMBERS:
		take_numbers(data, head->size);
		break;
	case FRAME_RUNS:
		note_running();
		break;
	case FRAME_CHECKED:
		files_checked(head->node);
		break;
	case FRAME_OBJECT:
		sysv_take(head, data);
		break;
	case FRAME_PING:
		if (head->flags & FRAME_F_OPENED && server.runs)
			files_poll();
		link_send(&server.link, FRAME_PING, head->node, NULL, 0);
		break;
	case FRAME_BYE:
		exit(0);
	}
}

static void ignore_frame(const struct frame_head *head, void *data)
{
	(void)head, (void)data;
}

/* Tell the relay that its unanswered requests were not executed, and wait until it hangs up. */
static _Noreturn void stop_serving(bool node_stops)
{
	uint64_t until;

	files_sync(node_stops);
	until = now_ms() + BYE_MS;
	link_send(&server.link, FRAME_BYE, 0, NULL, 0);
	for (link_flush(&server.link); server.link.fd >= 0 && now_ms() < until;
	     link_flush(&server.link)) {
		struct pollfd stream = { .fd = server.link.fd,
					 .events = link_events(&server.link) };

		if (poll(&stream, 1, 100) > 0)
			link_receive(&server.link, ignore_frame);
	}
	removed_save(disk_floor);
	exit(0);
}

static void read_news(void)
{
	struct service_msg message;
	int fd;

	if (receive_with_fd(server.news, &message, sizeof(message), &fd) < 0) {
		/* A new service would start another server for the session's next stream. */
		stop_serving(stop_by);
	} else if (message.type == SERVICE_STREAM && fd >= 0) {
		link_attach(&server.link, fd, server.link.received ? 0 : FRAME_F_FRESH);
	} else if (message.type == SERVICE_OPENED) {
		files_opened(message.node, message.since, message.writers);
	} else if (message.type == SERVICE_STOP) {
		stop_by = now_ms() + UNLOCK_MS;
		disk_floor = message.floor;
	}
}

/* Other news cannot be handled in the middle of a request. */
bool server_read_notices(void)
{
	struct service_msg next;
	unsigned int count;

	for (count = 0; recv(server.news, &next, sizeof(next), MSG_PEEK | MSG_DONTWAIT) > 0; count++) {
		if (next.type != SERVICE_OPENED)
			return false;
		read_news();
	}
	return count < SERVICE_UNMERGED;
}

void server_catch_up(void)
{
	static uint64_t last;

	if (!files_guarded() || now_ms() - last < POLL_MS)
		return;
	last = now_ms();
	server_read_notices();
}

/* ---- the main loop ---- */

enum { STREAM, NEWS, SIGNALS, TABLE, WAKE, MOUNTS, POLLED };

void server_wake(void)
{
	eventfd_write(wake, 1);
}

static uint64_t rest_after_poll(uint64_t took_ms)
{
	uint64_t ms = POLL_REST * took_ms;

	return ms < POLL_MS ? POLL_MS : ms > POLL_MAX_MS ? POLL_MAX_MS : ms;
}

/* SIGUSR1 only ends a thread's wait. */
static void ignore_signal(int signal)
{
	(void)signal;
}

/* Return the milliseconds until this is due again, or -1. */
static int do_chores(void)
{
	static uint64_t next_poll, down_since;
	static bool watching;
	uint64_t now = now_ms();
	int wait = locks_retry();
	bool trimming = nodes_trim();
	bool unsynced = sync_continue();
	bool interrupting = slow_continue();

	if (mounts_due && now >= mounts_due && server.runs && server.link.up) {
		hung_read_mounts();
		mounts_due = send_replaced() ? now + REPLACED_MS : 0;
	}
	/* The server of a fork cannot tell whether a silent host still has the children. */
	if (!is_shared || server.link.fd >= 0)
		files_hold_openers();
	if (now >= next_poll) {
		sync_follow();
		watching = !server.link.up || !server.runs || files_poll();
		next_poll = now_ms() + rest_after_poll(now_ms() - now);
	} else {
		watching = true;	/* a file may have been opened since */
	}
	if (stop_by && (now >= stop_by || !files_in_transaction()))
		stop_serving(true);
	down_since = server.link.fd >= 0 ? 0 : down_since ?: now;
	if (down_since && now - down_since > home_timeout_ms())
		exit(0);
	return wait >= 0 ? wait :
	       watching || trimming || unsynced || interrupting || stop_by || mounts_due ? POLL_MS : -1;
}

static _Noreturn void serve(int signals)
{
	for (;;) {
		int wait = do_chores();
		struct pollfd polls[POLLED];
		eventfd_t count;

		link_flush(&server.link);
		polls[STREAM] = (struct pollfd){ .fd = server.link.fd,
						 .events = link_events(&server.link) };
		polls[NEWS] = (struct pollfd){ .fd = server.news, .events = POLLIN };
		polls[SIGNALS] = (struct pollfd){ .fd = signals, .events = POLLIN };
		polls[TABLE] = (struct pollfd){ .fd = server.link.fd < 0 ? server.table : -1,
						.events = POLLIN };
		polls[WAKE] = (struct pollfd){ .fd = wake, .events = POLLIN };
		polls[MOUNTS] = (struct pollfd){ .fd = mounts_due ? -1 : mount_table,
						 .events = POLLPRI };
		if (poll(polls, POLLED, wait) <= 0)
			continue;
		if (polls[MOUNTS].revents)
			mounts_due = now_ms() + MOUNTS_MS;
		if (polls[WAKE].revents)
			eventfd_read(wake, &count);
		if (polls[TABLE].revents)
			exit(0);
		if (server.link.queued > QUEUED_MAX) {
			log_error("process %s: its host does not take its file server's replies",
				  server.job);
			exit(1);
		}
		if (polls[SIGNALS].revents)
			stop_serving(stop_by);
		/* The relay must hear of a writer before any reply that could tell of its work. */
		if (polls[NEWS].revents)
			read_news();
		if (polls[STREAM].revents & ~POLLOUT)
			link_receive(&server.link, handle_frame);
	}
}

static int describe_job(void)
{
	int result = home_describe(-1, server.gpid, &server.entry);

	return result == -ESRCH ? 0 : result;
}

static int open_table(const struct ctm_homefs *stream)
{
	struct ctm_homefs table = { .gpid = stream->gpid, .uid = stream->uid, .state = stream->state,
				    .flags = is_shared ? CTM_HOMEFS_SHARED : 0 };

	server.table = homefs_table(&table);
	server.table_id = table.session;
	return server.table < 0 ? server.table : 0;
}

static int choose_root(void)
{
	struct ctm_forward forward;

	continuum_where(server.gpid, &forward);
	server.adopted = forward.tenure;
	return server.adopted ? estate_enter(server.gpid, server.mounts, sizeof(server.mounts)) : 0;
}

void server_main(const struct ctm_homefs *stream, int calls, int news, int64_t unguarded_ns)
{
	char job[CONTINUUM_GPID_MAX];
	sigset_t term;
	int result;

	prctl(PR_SET_NAME, "continuum-files");
	signal(SIGXFSZ, SIG_IGN);
	sigaction(SIGUSR1, &(struct sigaction){ .sa_handler = ignore_signal }, NULL);
	server.link.fd = -1;
	server.gpid = stream->gpid;
	server.owner = stream->uid;
	server.uid = stream->flags & CTM_HOMEFS_PRIVILEGED ? 0 : stream->uid;
	server.boot = read_boot_id();
	server.calls = calls;
	server.news = news;
	server.unguarded_ns = unguarded_ns;
	snprintf(server.job, sizeof(server.job), "%s", continuum_gpid_print(stream->gpid, job));
	signal(SIGHUP, SIG_IGN);	/* logind sends it together with SIGTERM */
	is_shared = stream->flags & CTM_HOMEFS_SHARED;
	mount_table = open("/proc/self/mounts", O_RDONLY | O_CLOEXEC);
	mounts_describe(server.mounts, sizeof(server.mounts));
	devices_list(&numbers);
	removed_init();
	copy_lists = temporary_copies_map(stream->uid);
	wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	result = wake < 0 ? -errno : describe_job() ?:
		 placement_enter(stream->gpid, stream->uid, stream->cgroup,
				 &server.entry.confinement) ?:
		 take_loginuid(stream->type) ?: open_table(stream) ?: choose_root() ?:
		 become_user(server.uid) ?: nodes_init() ?: start_session();
	if (result) {
		log_error("process %s: its file server cannot start: %s", server.job,
			  strerror(-result));
		exit(1);
	}
	hung_read_mounts();
	link_attach(&server.link, stream->fd, FRAME_F_FRESH);
	sigemptyset(&term);
	sigaddset(&term, SIGTERM);
	serve(signalfd(-1, &term, SFD_CLOEXEC | SFD_NONBLOCK));
}
