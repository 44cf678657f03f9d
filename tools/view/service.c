// SPDX-License-Identifier: GPL-2.0
/*
 * continuum-view: the service behind the view of home's files. continuumd starts one on each node.
 *
 * It forks a relay for each job that arrives from another home, and a file server for each host on
 * which a job of this home runs. Both outlive it.
 *
 * It also guards the files that such jobs could have mapped for writing. fanotify holds up any
 * other process that opens one, until the job's host has confirmed that the file is not mapped, or
 * has frozen the job and written its changes back. This is done here and not in the server, because
 * a user can stop the server: no open waits longer than GUARD_MS for a silent server. One that still
 * expects changes renews that time, and has the open fail if they do not come.
 *
 * A file that a job has mapped only for reading is guarded against writers. If it is another
 * user's, they are only reported and do not wait, because the right to read a file must not let a
 * user slow down its owner.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/fanotify.h>
#include <sys/ioctl.h>
#include <sys/ipc.h>
#include <sys/mount.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/config.h"
#include "common/descriptors.h"
#include "common/devices.h"
#include "common/io.h"
#include "common/reboot.h"
#include "continuumd/cgroup.h"
#include "lib/continuum.h"
#include "mounts.h"
#include "service.h"

#define GUARD_MS	10000
#define HOLD_MAX_MS	600000	/* an open fails if servers renew its time for longer */
#define OTHERS_HOLD_MS	60000	/* the most for a file of another user; its open then goes on */
#define GUARDS_MAX	16384	/* for each user */
#define NEWS_CROWDED	(SERVICE_UNMERGED * 1024)	/* unread bytes from which notices are merged */
#define NEWS_ROOM	(GUARDS_MAX * 2048)	/* doubled, it holds three more notices for each guard */
#define STOP_MS		14000	/* the servers write their files to disk */
#define SYNCED_MS	5000	/* and get this much more once the disks have been written */
#define STARTS_KEPT	256
#define SHORT_LIFE_MS	30000
#define OOM_KILLS_MAX	3

struct watch {
	int fd;
	void (*ready)(struct watch *watch);
};

/* A relay or a file server. Only a server has @news. */
struct child {
	struct child *next;
	pid_t pid;
	uint64_t session;		/* for a relay, its fork */
	uint64_t job;			/* only for a server, like @host; see job_of() */
	uint32_t uid, host;
	struct watch calls, news;
	struct map guards;		/* struct guard, by node id */
};

struct guard {
	struct map_entry by_node, by_inode;
	struct child *server;
	dev_t device;
	int fd;
	bool writers_only;
	unsigned int limit_ms;
	uint64_t asked, answered;	/* numbers of SERVICE_OPENED messages */
	uint64_t due;			/* when the oldest unanswered one is given up */
	uint64_t writers;		/* in the last one */
	bool has_risen;			/* @writers has, since the socket became crowded */
	uint64_t deferred_since;	/* the oldest open that is not yet reported, or 0 */
};

/* A process that waits to open a guarded file. */
struct opener {
	struct opener *next;
	int fd;
	pid_t pid;
	dev_t device;
	ino_t inode;
	uint64_t since, due;
	bool refused;
};

static struct {
	int epoll, vmstat, own_fds;
	struct watch socket, listener, fanotify, signals, mounts, publisher;
	bool mounts_changed;		/* since the publisher has started */
	struct child *children;
	struct map guards;		/* struct guard, by inode number */
	struct opener *openers;
	uint64_t stop_by;		/* 0 unless stopping */
} service;

static void watch_start(struct watch *watch, int fd, void (*ready)(struct watch *watch))
{
	struct epoll_event event = { .events = EPOLLIN, .data.ptr = watch };

	*watch = (struct watch){ fd, ready };
	if (fd >= 0)
		epoll_ctl(service.epoll, EPOLL_CTL_ADD, fd, &event);
}

/* A child may still have the file open, so closing it would not remove it from the epoll set. */
static void watch_end(struct watch *watch)
{
	if (watch->fd < 0)
		return;
	epoll_ctl(service.epoll, EPOLL_CTL_DEL, watch->fd, NULL);
	close(watch->fd);
	watch->fd = -1;
}

/* ---- guards ---- */

static struct guard *next_guard(dev_t device, ino_t inode, const struct guard *after)
{
	struct map_entry *entry = after ? (struct map_entry *)&after->by_inode : NULL;

	while ((entry = map_find(&service.guards, inode, entry)))
		if (container_of(entry, struct guard, by_inode)->device == device)
			return container_of(entry, struct guard, by_inode);
	return NULL;
}

static int mark_file(int fd, unsigned int action)
{
	char name[16];

	snprintf(name, sizeof(name), "%d", fd);
	return fanotify_mark(service.fanotify.fd, action, FAN_OPEN_PERM, service.own_fds, name) ? errno : 0;
}

/*
 * Each guard holds a descriptor. Half of the descriptors are kept for the rest of the service. Of
 * the other half, a user gets one only while holding fewer than are free.
 */
static bool may_guard(uint32_t uid)
{
	size_t count = 0;

	for (const struct child *child = service.children; child; child = child->next)
		count += child->uid == uid ? child->guards.count : 0;
	return count < GUARDS_MAX &&
	       count + service.guards.count < (size_t)sysconf(_SC_OPEN_MAX) / 2;
}

/*
 * Return 0 or a positive errno. The server passes only files of local file systems. The module knows
 * whether an overlay is a user's, who could stall it. It cannot be asked once the stop has begun.
 */
static int add_guard(struct child *server, const struct service_msg *request, int fd)
{
	bool writers_only = request->type != SERVICE_GUARD;
	struct ctm_homefs users = { .fd = fd };
	struct guard *guard;
	struct stat st;
	int error = request->on_overlay ? -homefs_call(service.listener.fd, CTM_HOMEFS_USERS, &users) : 0;

	error = error ?: fstat(fd, &st) ? errno : !may_guard(server->uid) ? EMFILE :
		mark_file(fd, FAN_MARK_ADD);
	if (error) {
		bin_close(fd);
		return error;
	}
	guard = must_alloc(sizeof(*guard));
	guard->server = server;
	guard->device = st.st_dev;
	guard->fd = fd;
	guard->writers_only = writers_only;
	guard->limit_ms = writers_only && server->uid && server->uid != st.st_uid &&
			  !(st.st_mode & S_IWOTH) ? 0 : GUARD_MS;
	map_add(&server->guards, &guard->by_node, request->node);
	map_add(&service.guards, &guard->by_inode, st.st_ino);
	return 0;
}

static void remove_guard(struct map_entry *entry)
{
	struct guard *guard = container_of(entry, struct guard, by_node);

	map_remove(&guard->server->guards, &guard->by_node);
	map_remove(&service.guards, &guard->by_inode);
	if (!next_guard(guard->device, guard->by_inode.key, NULL))
		mark_file(guard->fd, FAN_MARK_REMOVE);
	bin_close(guard->fd);
	free(guard);
}

/* A server that has missed one deadline is not waited for again until it has caught up. */
static bool must_wait(const struct opener *opener, uint64_t now)
{
	for (struct guard *g = NULL;
	     now < opener->due && (g = next_guard(opener->device, opener->inode, g));)
		if (g->server->pid != opener->pid && g->answered < g->asked && now < g->due)
			return true;
	return false;
}

static void release_openers(void)
{
	uint64_t now = now_ms();

	for (struct opener **at = &service.openers, *opener; (opener = *at); ) {
		const struct fanotify_response verdict = {
			.fd = opener->fd, .response = opener->refused ? FAN_DENY : FAN_ALLOW,
		};

		if (!opener->refused && must_wait(opener, now)) {
			at = &opener->next;
			continue;
		}
		/* The event refers to the opener's mount too, until its answer. */
		bin_hold(open_tree(opener->fd, "", AT_EMPTY_PATH | OPEN_TREE_CLOEXEC));
		/* Close it first, or a server would count it as another user of the file. */
		close(opener->fd);
		if (write(service.fanotify.fd, &verdict, sizeof(verdict)) < 0 && errno != ENOENT)
			log_warning("view: fanotify: %s", strerror(errno));
		bin_drop();
		*at = opener->next;
		free(opener);
	}
}

/* Each server keeps to the limit for another user's file, but two of one user could take turns. */
static void hold_openers(struct guard *guard, bool refuse)
{
	uint64_t now = now_ms();
	struct stat st;
	bool own = !guard->server->uid || (!fstat(guard->fd, &st) && st.st_uid == guard->server->uid);

	guard->due = now + guard->limit_ms;
	for (struct opener *opener = service.openers; opener; opener = opener->next) {
		if (opener->device != guard->device || opener->inode != guard->by_inode.key ||
		    opener->pid == guard->server->pid)
			continue;
		if (own || now + GUARD_MS <= opener->since + OTHERS_HOLD_MS)
			opener->due = now + GUARD_MS;
		opener->refused |= refuse || (own && now - opener->since > HOLD_MAX_MS);
		if (opener->refused && !refuse)
			log_warning("view: pid %d cannot open a file: a job on another node keeps changing it through a mapping",
				    opener->pid);
	}
}

static void send_notice(struct guard *guard)
{
	struct service_msg message = {
		.type = SERVICE_OPENED, .node = guard->by_node.key,
		.since = guard->deferred_since, .writers = guard->writers,
	};

	if (send_with_fd(guard->server->news.fd, &message, sizeof(message), -1))
		return;
	guard->deferred_since = 0;
	if (guard->answered == guard->asked++)
		guard->due = now_ms() + guard->limit_ms;
}

/*
 * A server that was held up must learn of each file that had a writer meanwhile. So that the socket
 * never fills, notices that show no new writer are merged, and sent after the server's answer.
 */
static void report_open(struct guard *guard, uint64_t writers)
{
	int unread = 0;
	bool crowded = guard->answered < guard->asked &&
		       !ioctl(guard->server->news.fd, SIOCOUTQ, &unread) && unread > NEWS_CROWDED;

	guard->deferred_since = guard->deferred_since ?: now_ms();
	if (crowded && writers <= guard->writers)
		return;
	guard->writers = crowded && guard->has_risen ? UINT64_MAX : writers;
	guard->has_risen = crowded;
	send_notice(guard);
}

static void take_opener(const struct fanotify_event_metadata *event)
{
	struct opener *opener = must_alloc(sizeof(*opener));
	struct ctm_homefs users = { .fd = event->fd };
	struct stat st = { 0 };

	fstat(event->fd, &st);
	homefs_call(service.listener.fd, CTM_HOMEFS_USERS, &users);
	*opener = (struct opener){
		service.openers, event->fd, event->pid, st.st_dev, st.st_ino,
		.since = now_ms(), .due = now_ms() + GUARD_MS,
	};
	service.openers = opener;
	for (struct guard *guard = NULL; (guard = next_guard(st.st_dev, st.st_ino, guard)); )
		if (guard->server->pid != event->pid && (!guard->writers_only || users.state))
			report_open(guard, users.handle);
}

static void read_fanotify(struct watch *watch)
{
	struct fanotify_event_metadata events[32], *event = events;
	ssize_t got = read(watch->fd, events, sizeof(events));

	for (; FAN_EVENT_OK(event, got); event = FAN_EVENT_NEXT(event, got))
		if (event->fd >= 0)
			take_opener(event);
}

/* ---- children ---- */

static bool has_successor(const struct child *server)
{
	const struct child *child = service.children;	/* the newest comes first */

	while (child->job != server->job || child->host != server->host)
		child = child->next;
	return child != server && server->job != server->uid;
}

/* A writer that the server has not answered for has gone on when its time was up. */
static int64_t guarded_until(const struct child *server)
{
	uint64_t now = now_ms(), first = now;

	for (struct map_entry *entry = NULL; (entry = map_next(&server->guards, entry)); ) {
		const struct guard *guard = container_of(entry, struct guard, by_node);

		if (guard->answered < guard->asked && guard->limit_ms)
			first = MIN(first, guard->due);
	}
	return realtime_ns() - (int64_t)(now - first) * 1000000;
}

static void forget_child(struct child *child)
{
	struct child **at = &service.children;
	struct map_entry *entry, *next;

	if (child->guards.count && !has_successor(child))
		unguarded_note(child->job, child->host, guarded_until(child));
	for (entry = map_next(&child->guards, NULL); entry; entry = next) {
		next = map_next(&child->guards, entry);
		remove_guard(entry);
	}
	while (*at != child)
		at = &(*at)->next;
	*at = child->next;
	/* An unread call may have a descriptor. */
	epoll_ctl(service.epoll, EPOLL_CTL_DEL, child->calls.fd, NULL);
	bin_close(child->calls.fd);
	watch_end(&child->news);
	free(child->guards.buckets);
	free(child);
}

static void read_call(struct watch *watch)
{
	struct child *child = container_of(watch, struct child, calls);
	struct service_msg message;
	struct map_entry *entry;
	int fd, result = receive_with_fd(watch->fd, &message, sizeof(message), &fd);

	if (result < 0)
		forget_child(child);
	if (result <= 0)
		return;
	entry = map_find(&child->guards, message.node, NULL);
	if (message.type == SERVICE_HOLD || message.type == SERVICE_REFUSE) {
		if (entry)
			hold_openers(container_of(entry, struct guard, by_node),
				     message.type == SERVICE_REFUSE);
		send_with_fd(watch->fd, &message, sizeof(message), -1);
		return;
	}
	if (message.type != SERVICE_UNGUARD)
		message.error = fd < 0 ? EMFILE : (uint32_t)add_guard(child, &message, fd);
	if (entry)			/* only now, so that the file keeps its mark */
		remove_guard(entry);
	if (message.type != SERVICE_UNGUARD)
		send_with_fd(watch->fd, &message, sizeof(message), -1);
}

static void read_answer(struct watch *watch)
{
	struct child *child = container_of(watch, struct child, news);
	struct service_msg message;
	struct map_entry *entry;
	struct guard *guard;
	int fd, result = receive_with_fd(watch->fd, &message, sizeof(message), &fd);

	if (result < 0)
		forget_child(child);
	entry = result > 0 ? map_find(&child->guards, message.node, NULL) : NULL;
	if (!entry)
		return;
	guard = container_of(entry, struct guard, by_node);
	guard->answered += MIN(message.count, guard->asked - guard->answered);
	guard->due = now_ms() + guard->limit_ms;
	if (guard->deferred_since && guard->answered == guard->asked)
		send_notice(guard);
}

static struct child *find_child(bool server, uint64_t session, uint32_t uid)
{
	struct child *child = service.children;

	while (child &&
	       ((child->news.fd >= 0) != server || child->session != session || child->uid != uid))
		child = child->next;
	return child;
}

static int make_pair(int fds[2])
{
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds))
		return -1;
	return fcntl(fds[0], F_SETFL, O_NONBLOCK);
}

static int make_news_pair(int fds[2])
{
	int room = NEWS_ROOM;

	return make_pair(fds) ?:
	       setsockopt(fds[0], SOL_SOCKET, SO_SNDBUFFORCE, &room, sizeof(room)) ?:
	       setsockopt(fds[1], SOL_SOCKET, SO_SNDBUFFORCE, &room, sizeof(room));
}

/* Return 0 in the child, which keeps @fd and gets its sockets in @ends. Otherwise 1, or -1. */
static int fork_child(bool server, const struct child *like, int fd, int ends[2])
{
	int calls[2] = { -1, -1 }, news[2] = { -1, -1 };
	pid_t pid = make_pair(calls) || (server && make_news_pair(news)) ? -1 :
		    fork_with(fd, calls[1], news[1]);
	struct child *child;

	ends[0] = calls[1];
	ends[1] = news[1];
	if (!pid)
		return 0;
	if (pid < 0)
		log_error("view: cannot start a %s: %s", server ? "file server" : "relay",
			  strerror(errno));
	close(calls[1]);
	close(news[1]);
	if (pid < 0) {
		close(calls[0]);
		close(news[0]);
		return -1;
	}
	child = must_alloc(sizeof(*child));
	*child = *like;
	child->next = service.children;
	child->pid = pid;
	service.children = child;
	watch_start(&child->calls, calls[0], read_call);
	watch_start(&child->news, news[0], read_answer);
	return 1;
}

/* Their old contents would be wrong. Programs expect such objects to vanish in a crash. */
static void remove_lost_objects(int listener)
{
	for (struct ctm_homefs lost = { 0 }; !homefs_call(listener, CTM_HOMEFS_LOST, &lost); ) {
		bool segment = lost.type == CTM_HOMEFS_SEGMENT;
		char job[CONTINUUM_GPID_MAX];

		if (!(segment ? lent_ipc(SYS_shmctl, lost.handle, IPC_RMID, 0, 0) :
				lent_ipc(SYS_semctl, lost.handle, 0, IPC_RMID, 0)))
			log_warning("process %s: System V %s %d removed: the contents were lost with it on another node",
				    continuum_gpid_print(lost.gpid, job),
				    segment ? "shared memory" : "semaphores", (int)lost.handle);
	}
}

static uint64_t count_oom_kills(void)
{
	static char text[16384];
	ssize_t got = lseek(service.vmstat, 0, SEEK_SET) ?: read_full(service.vmstat, text, sizeof(text) - 1);
	const char *at;

	text[got > 0 ? got : 0] = '\0';
	at = strstr(text, "\noom_kill ");
	return at ? strtoull(at + strlen("\noom_kill "), NULL, 10) : 0;
}

/* The children of a fork have one server, so their whole family ends. */
static void kill_job(const struct ctm_homefs *stream)
{
	char job[CONTINUUM_GPID_MAX], reason[CTM_REASON_MAX];
	struct ctm_info info;
	int device;

	if (fork())
		return;
	close_range(STDERR_FILENO + 1, ~0U, 0);
	device = continuum_open();
	if (!(stream->flags & CTM_HOMEFS_SHARED) || continuum_info(device, stream->gpid, &info))
		info.family = stream->gpid;
	log_warning("process %s is killed: its file server keeps running out of memory, as when a tmpfs fills the caller's memory.max",
		    continuum_gpid_print(info.family, job));
	_exit(!!continuum_signal(device, info.family, SIGKILL, 0, 0, reason));
}

/*
 * At home, the OOM killer would end a job that fills a tmpfs. Now it ends the job's server, and the
 * relay repeats the write. A relay keeps its session only if the server has died.
 */
static void note_start(const struct ctm_homefs *stream)
{
	static struct start { uint64_t session, when, kills, in_a_row; } starts[STARTS_KEPT];
	static unsigned int next;
	struct start *start = starts;
	uint64_t now = now_ms(), kills;
	char job[CONTINUUM_GPID_MAX];

	while (start < starts + STARTS_KEPT && start->session != stream->session)
		start++;
	if (start == starts + STARTS_KEPT) {
		starts[next++ % STARTS_KEPT] = (struct start){ .session = stream->session };
		return;
	}
	if (!start->when)	/* only once, because its user can kill it again and again */
		log_warning("process %s: its file server has ended, and is started again",
			    continuum_gpid_print(stream->gpid, job));
	kills = count_oom_kills();
	start->in_a_row = start->when && kills != start->kills && now - start->when < SHORT_LIFE_MS ?
			  start->in_a_row + 1 : 0;
	start->kills = kills;
	start->when = now;
	if (start->in_a_row && !(start->in_a_row % OOM_KILLS_MAX))
		kill_job(stream);
}

/* The server of a fork goes by any child that is left, so the user's forks count as one job. */
static uint64_t job_of(const struct ctm_homefs *stream)
{
	return stream->flags & CTM_HOMEFS_SHARED ? stream->uid : stream->gpid;
}

static void accept_stream(struct watch *watch)
{
	const struct service_msg message = { .type = SERVICE_STREAM };
	struct ctm_homefs stream = { 0 };
	int64_t unguarded_ns = 0;
	struct child *server;
	int ends[2];

	if (homefs_call(watch->fd, CTM_HOMEFS_ACCEPT, &stream)) {
		remove_lost_objects(watch->fd);
		return;
	}
	server = find_child(true, stream.session, stream.uid);
	if (!server) {
		note_start(&stream);
		unguarded_ns = unguarded_take(job_of(&stream), stream.state);
	}
	if (server) {
		send_with_fd(server->news.fd, &message, sizeof(message), stream.fd);
	} else if (!fork_child(true, &(struct child){ .session = stream.session, .job = job_of(&stream),
						      .uid = stream.uid, .host = stream.state },
			       stream.fd, ends)) {
		server_main(&stream, ends[0], ends[1], unguarded_ns);
	}
	close(stream.fd);
}

static void open_view(const struct view_msg *request, int keeper)
{
	struct child *relay = request->fork ? find_child(false, request->fork, request->uid) : NULL;
	int ends[2];

	if (relay && !send_with_fd(relay->calls.fd, request, sizeof(*request), keeper))
		return;
	if (!fork_child(false, &(struct child){ .session = request->fork, .uid = request->uid },
			keeper, ends))
		relay_main(request, keeper, ends[0]);
}

/* ---- requests ---- */

static void begin_stop(void)
{
	const struct service_msg message = { .type = SERVICE_STOP, .floor = removed_floor() };

	if (service.stop_by)
		return;
	service.stop_by = now_ms() + STOP_MS;
	unlink(VIEW_SOCKET);
	watch_end(&service.socket);
	watch_end(&service.listener);
	for (struct child *child = service.children; child; child = child->next)
		if (child->news.fd >= 0) {
			send_with_fd(child->news.fd, &message, sizeof(message), -1);
			kill(child->pid, SIGCONT);	/* for a stopped server, a reboot is a crash */
		}
}

static bool has_servers(void)
{
	for (struct child *child = service.children; child; child = child->next)
		if (child->news.fd >= 0)
			return true;
	return false;
}

static void publish_local_paths(void)
{
	char list[VIEW_TEXT_MAX];
	struct ctm_homefs call = { .start = (uintptr_t)list, .end = mounts_local_trees(list) };
	int device = continuum_open();
	int result = device < 0 ? -errno : homefs_call(device, CTM_HOMEFS_LOCAL_PATHS, &call);

	if (result && call.end)
		log_warning("files in local_paths get other inode numbers when a job moves: %s",
			    strerror(-result));
	if (device >= 0)
		close(device);
}

static void read_request(struct watch *watch)
{
	struct view_msg request;
	int fd, result = receive_with_fd(watch->fd, &request, sizeof(request), &fd);

	if (!result)
		return;
	if (result > 0 && request.type == VIEW_CONFIG) {
		snprintf(local_paths, sizeof(local_paths), "%.*s", VIEW_TEXT_MAX - 1, request.text);
		publish_local_paths();
		return;
	}
	if (result > 0 && request.type == VIEW_STOP) {
		begin_stop();
		return;
	}
	if (result > 0 && request.type == VIEW_OPEN)
		open_view(&request, watch->fd);
	if (result > 0 && request.type == VIEW_ESTATE && !fork()) {
		close_all_but(&watch->fd, 1);
		estate_send(request.gpid, watch->fd);
		_exit(0);
	}
	watch_end(watch);
	free(watch);
}

static void accept_client(struct watch *watch)
{
	int fd = accept4(watch->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

	if (fd >= 0)
		watch_start(must_alloc(sizeof(*watch)), fd, read_request);
}

static void read_signal(struct watch *watch)
{
	struct signalfd_siginfo info;

	if (read(watch->fd, &info, sizeof(info)) == sizeof(info))
		begin_stop();
}

/* ---- device numbers ---- */

static void publish_devices(struct watch *watch);

static void publisher_ended(struct watch *watch)
{
	watch_end(watch);
	if (service.mounts_changed)
		publish_devices(&service.mounts);
}

/* A child does this, because the path to a disk may lead through a file server. */
static void publish_devices(struct watch *watch)
{
	int ends[2], result;

	(void)watch;
	service.mounts_changed = service.publisher.fd >= 0 || pipe2(ends, O_CLOEXEC);
	if (service.mounts_changed)
		return;
	if (!fork()) {
		close_all_but(&ends[1], 1);
		result = devices_publish();
		if (result)
			log_warning("view: cannot list the device numbers: %s", strerror(-result));
		_exit(0);
	}
	close(ends[1]);
	watch_start(&service.publisher, ends[0], publisher_ended);
}

/* The file is always readable, so the first event comes at once. */
static void watch_mounts(void)
{
	struct epoll_event event = { .events = EPOLLIN | EPOLLET, .data.ptr = &service.mounts };

	service.publisher.fd = -1;
	service.mounts.fd = open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC);
	service.mounts.ready = publish_devices;
	epoll_ctl(service.epoll, EPOLL_CTL_ADD, service.mounts.fd, &event);
}

/* ---- startup ---- */

static int open_signals(void)
{
	sigset_t set;

	signal(SIGCHLD, SIG_IGN);
	signal(SIGPIPE, SIG_IGN);
	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigprocmask(SIG_SETMASK, &set, NULL);
	return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

static void raise_file_limit(void)
{
	struct rlimit files;

	if (!getrlimit(RLIMIT_NOFILE, &files)) {
		files.rlim_cur = files.rlim_max;
		setrlimit(RLIMIT_NOFILE, &files);
	}
}

/* The listening socket is descriptor 3, so that clients can connect before this program runs. */
static int start(void)
{
	struct ctm_homefs listener = { 0 };
	int device = open("/dev/continuum", O_RDWR | O_CLOEXEC);
	int result = device < 0 ? -errno : homefs_call(device, CTM_HOMEFS_LISTEN, &listener);

	if (result)
		return result;
	close(device);
	service.vmstat = open("/proc/vmstat", O_RDONLY | O_CLOEXEC);	/* users can lock /proc */
	service.own_fds = open("/proc/self/fd", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	service.epoll = epoll_create1(EPOLL_CLOEXEC);
	if (service.epoll < 0)
		return -errno;
	watch_start(&service.socket, STDERR_FILENO + 1, accept_client);
	watch_start(&service.listener, listener.fd, accept_stream);
	watch_start(&service.signals, open_signals(), read_signal);
	watch_mounts();
	tzset();	/* the log must not open a file later: this process may be guarding it */
	watch_start(&service.fanotify,
		    fanotify_init(FAN_CLASS_CONTENT | FAN_CLOEXEC | FAN_NONBLOCK |
					  FAN_UNLIMITED_MARKS | FAN_UNLIMITED_QUEUE,
				  O_RDONLY | O_NONBLOCK | O_CLOEXEC),
		    read_fanotify);
	if (service.fanotify.fd < 0)
		log_warning("view: fanotify: %s; a job that maps a file for writing will come home",
			    strerror(errno));
	close(fsopen("fuse", FSOPEN_CLOEXEC));	/* load the file system before a job needs it */
	return 0;
}

/* A server that is cut short loses its files.  A user can stall a server, but not the disks. */
static bool is_patient(void)
{
	static pid_t syncer;

	if (!syncer && now_ms() >= service.stop_by) {
		syncer = fork();
		if (!syncer) {
			close_range(STDERR_FILENO + 1, ~0U, 0);
			_exit(reboot_sync_disks());
		}
	}
	if (syncer > 0 && !kill(syncer, 0))
		service.stop_by = now_ms() + SYNCED_MS;
	else if (syncer)
		syncer = -1;
	return now_ms() < service.stop_by;
}

/* A user can stop a server again after SIGCONT. It would keep the module in use. */
static void kill_stopped_servers(void)
{
	for (struct child *child = service.children; child; child = child->next) {
		siginfo_t info = { 0 };

		if (child->news.fd >= 0 && !waitid(P_PID, (id_t)child->pid, &info, WSTOPPED | WNOHANG) &&
		    info.si_pid)
			kill(child->pid, SIGKILL);
	}
}

/* The mark of an earlier boot stays for the hosts that have yet to connect. */
static void mark_stopped(bool stopped)
{
	char boot[24], marked[24] = "";

	snprintf(boot, sizeof(boot), "%llx", (unsigned long long)read_boot_id());
	if (stopped || (readlink(SERVICE_STOPPED, marked, sizeof(marked) - 1) > 0 && !strcmp(marked, boot)))
		unlink(SERVICE_STOPPED);
	if (stopped && symlink(boot, SERVICE_STOPPED))
		log_warning("view: %s: %s", SERVICE_STOPPED, strerror(errno));
}

int main(int argc, char **argv)
{
	bool was_serving = false;
	struct epoll_event event;
	int result;

	(void)argv;
	if (argc != 1 || fcntl(STDERR_FILENO + 1, F_GETFD) < 0) {
		fputs("continuum-view: this program is started by continuumd; see continuum-view(8)\n",
		      stderr);
		return 2;
	}
	raise_file_limit();
	bin_start();
	removed_prepare();
	unguarded_init();
	mark_stopped(false);
	result = start();
	if (result) {
		log_error("view: cannot start: %s", strerror(-result));
		return 1;
	}
	while (!service.stop_by || (has_servers() && is_patient())) {
		/* One event at a time, because a handler may free the watch of another. */
		if (epoll_wait(service.epoll, &event, 1,
			       service.openers || service.stop_by ? 100 : -1) == 1)
			((struct watch *)event.data.ptr)->ready(event.data.ptr);
		release_openers();
		was_serving |= service.stop_by && has_servers();
	}
	mark_stopped(was_serving && !has_servers());
	kill_stopped_servers();
	while (service.children)
		forget_child(service.children);
	close(service.fanotify.fd);	/* or each open of a guarded file would wait for the sync */
	/* The servers have told their jobs that no change can be lost any more. */
	if (was_serving)
		reboot_sync_disks();
	return 0;
}
