// SPDX-License-Identifier: GPL-2.0
/*
 * The relay: the mount, the keepers that use it, the connection to home and the main loop.
 *
 * The relay creates the file system, so that requests carry this node's pids. Each keeper mounts
 * it a second time, from the same /dev/fuse. The relay ends when the last mount has gone.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/continuum.h"
#include "mounts.h"
#include "relay.h"
#include "service.h"

#define START_MS	30000
#define RECONNECT_MS	500
#define WATCH_MS	100
#define SAME_LOSS_MS	1000
#define WAITING_MS	1000
#define ABANDON_MS	5000
#define PROVOKED_MAX	(1u << 20)	/* twice the checks that may wait */
#define STACK_SIZE	(128 << 10)

struct relay relay;

enum keeper_state { KEEPER_WAITS, KEEPER_MOUNTS, KEEPER_RUNS, KEEPER_SETTLES };

struct keeper {
	int fd;
	pid_t pid;
	enum keeper_state state;
	uint64_t ping;		/* the number that home must echo before the job has succeeded */
	uint64_t since;		/* of its last message */
	bool succeeds;		/* the job has ended with status 0 */
};

struct aside {
	void (*call)(void *data);
	void (*done)(void *data);
	void *data;
};

static struct keeper *keepers;
static size_t keeper_count;
static uint64_t pinged, echoed;
static int service;
static int finished[2];		/* a pipe of pointers to struct aside */
static unsigned int asides;
static struct view_msg offer;	/* the reply to VIEW_OPEN */
static bool started;		/* @offer is filled in */

static struct {
	struct ctm_homefs call;
	int result;
	bool busy;
	uint64_t session, next_try, down_since;
} connection;

/* ---- other threads ---- */

static void *call_aside(void *argument)
{
	struct aside *aside = argument;

	aside->call(aside->data);
	if (write(finished[1], &aside, sizeof(aside)) != sizeof(aside))
		_exit(1);
	return NULL;
}

void run_aside(void (*call)(void *data), void (*done)(void *data), void *data)
{
	struct aside *aside = must_alloc(sizeof(*aside));
	pthread_attr_t attributes;
	pthread_t thread;

	*aside = (struct aside){ call, done, data };
	pthread_attr_init(&attributes);
	pthread_attr_setstacksize(&attributes, STACK_SIZE);
	pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
	while (pthread_create(&thread, &attributes, call_aside, aside))
		usleep(10000);
	pthread_attr_destroy(&attributes);
	asides++;
}

static void finish_aside(void)
{
	struct aside *aside;

	if (read(finished[0], &aside, sizeof(aside)) != sizeof(aside))
		return;
	asides--;
	aside->done(aside->data);
	free(aside);
}

/* ---- keepers ---- */

uint32_t relay_jobs(uint64_t **gpids, uint32_t *all)
{
	uint32_t any = 0, each = ~0u;
	size_t count = 0;

	if (gpids)
		*gpids = must_alloc((keeper_count + 1) * sizeof(**gpids));
	for (size_t i = 0; i < keeper_count; i++) {
		struct ctm_homefs job = { .pid = keepers[i].pid,
					  .gpid = relay.shared ? 0 : relay.gpid };

		if (homefs_call(relay.device, CTM_HOMEFS_STATE, &job) ||
		    !(job.state & CTM_HOMEFS_RUNS))
			continue;
		any |= job.state;
		each &= job.state;
		if (gpids)
			(*gpids)[count++] = job.gpid;
	}
	if (all)
		*all = each;
	return any;
}

bool relay_abandoned(void)
{
	uint32_t all;

	relay_jobs(NULL, &all);
	return !keeper_count || (relay.has_run && all & CTM_HOMEFS_KILLED);
}

static ino_t pid_namespace_of(pid_t tid)
{
	char path[32];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/ns/pid", tid);
	return stat(path, &st) ? 0 : st.st_ino;
}

bool relay_serves(uint32_t tid)
{
	ino_t namespace = pid_namespace_of((pid_t)tid);

	for (size_t i = 0; namespace && i < keeper_count; i++)
		if (pid_namespace_of(keepers[i].pid) == namespace)
			return true;
	return false;
}

static void add_keeper(int fd)
{
	struct ucred peer = { 0 };
	socklen_t size = sizeof(peer);

	getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size);
	keepers = reallocarray(keepers, keeper_count + 1, sizeof(*keepers));
	if (!keepers)
		_exit(1);
	keepers[keeper_count++] = (struct keeper){ .fd = fd, .pid = peer.pid };
}

__attribute__((format(printf, 2, 3)))
static _Noreturn void fail_start(int error, const char *format, ...)
{
	va_list arguments;

	offer.error = (uint32_t)error;
	va_start(arguments, format);
	vsnprintf(offer.text, sizeof(offer.text), format, arguments);
	va_end(arguments);
	for (size_t i = 0; i < keeper_count; i++)
		send_with_fd(keepers[i].fd, &offer, sizeof(offer), -1);
	_exit(1);
}

/* Return false if the service will pass no more keepers. */
static bool read_service(void)
{
	struct view_msg request;
	int fd, result = receive_with_fd(service, &request, sizeof(request), &fd);

	if (result > 0 && fd >= 0)
		add_keeper(fd);
	if (result < 0) {
		close(service);
		service = -1;
	}
	return result > 0;
}

/* Could a crash or a reboot of home still cost the job a file that it has closed? */
static bool has_files_at_stake(void)
{
	return relay.unsynced || relay.saving;
}

uint64_t relay_ping(uint16_t flags)
{
	link_send(&relay.link, FRAME_PING, ++pinged, NULL, 0)->head.flags = flags;
	return pinged;
}

bool relay_has_echo(uint64_t ping)
{
	return echoed >= ping;
}

static void read_keeper(size_t i)
{
	struct view_msg message;
	int fd, result = receive_with_fd(keepers[i].fd, &message, sizeof(message), &fd);

	if (!result)
		return;
	if (keepers[i].state == KEEPER_MOUNTS)
		relay.mounting = false;
	if (result > 0) {
		keepers[i].state = message.type == VIEW_SETTLE ? KEEPER_SETTLES : KEEPER_RUNS;
		keepers[i].since = now_ms();
		keepers[i].succeeds = message.type == VIEW_SETTLE && !message.error;
		if (keepers[i].succeeds && has_files_at_stake())
			keepers[i].ping = relay_ping(0);
		return;
	}
	close(keepers[i].fd);
	keepers[i] = keepers[--keeper_count];
	if (!keeper_count && service >= 0) {
		shutdown(service, SHUT_RD);
		while (read_service())
			;
	}
}

/* Home may have crashed before the job ended, and lost what the job had written and closed. */
static bool is_in_doubt(uint64_t ping)
{
	return has_files_at_stake() && ping > echoed;
}

static bool has_settled(const struct keeper *keeper)
{
	if (is_in_doubt(keeper->ping) && !relay.expired && !relay_abandoned())
		return false;
	return requests_settled(keeper->since) || (requests_stalled(WAITING_MS) && relay_abandoned());
}

/* Call this right after requests_read(), so that no write is still on its way to the relay. */
static void answer_keepers(void)
{
	static bool offered;

	for (struct keeper *keeper = keepers; keeper < keepers + keeper_count; keeper++) {
		if (keeper->state == KEEPER_WAITS && started && !relay.mounting) {
			relay.mounting = !offered;
			offered = true;
			keeper->state = KEEPER_MOUNTS;
			send_with_fd(keeper->fd, &offer, sizeof(offer), relay.fuse);
		} else if (keeper->state == KEEPER_SETTLES && sysv_send(keeper->pid) &&
			   has_settled(keeper)) {
			const struct view_msg reply = {
				.type = VIEW_SETTLE,
				.error = relay.lost || is_in_doubt(keeper->ping) ||
					 (keeper->succeeds && relay.expired && relay.was_dirty) ? EIO : 0,
			};

			keeper->state = KEEPER_RUNS;
			send_with_fd(keeper->fd, &reply, sizeof(reply), -1);
		}
	}
}

/* Set a property of all jobs, unless *@last says that they have this value. */
static void set_property(enum ctm_property property, unsigned int value, unsigned int *last)
{
	uint64_t *gpids;

	if (value == *last)
		return;
	relay_jobs(&gpids, NULL);
	for (const uint64_t *gpid = gpids; *gpid; gpid++)
		continuum_set(relay.device, *gpid, property, value, NULL);
	if (gpids[0] || !value)
		*last = value;
	free(gpids);
}

/* The module has to know of a loss, because the job may end on another node. */
static void report_state(void)
{
	static unsigned int waiting, loss;

	set_property(CTM_SET_WAITING,
		     !relay.ready && (is_in_doubt(pinged) || requests_stalled(WAITING_MS)), &waiting);
	set_property(CTM_SET_LOSS, relay.lost ? CTM_LOSS_LIKELY :
		     has_files_at_stake() && !relay.ready ? CTM_LOSS_UNKNOWN :
		     relay.file_lost ? CTM_LOSS_FILE : CTM_LOSS_NONE, &loss);
}

void relay_report_lost_call(uint32_t tid)
{
	uint64_t gpid = task_job(tid);

	if (gpid)
		continuum_set(relay.device, gpid, CTM_SET_LOSS, CTM_LOSS_CALL, NULL);
	else
		set_property(CTM_SET_LOSS, CTM_LOSS_CALL, &(unsigned int){ CTM_LOSS_NONE });
}

/* A leader that handles SIGBUS may start another writer, but one loss fails many writes. */
void relay_report_lost_mapping(uint64_t node, int error)
{
	static uint64_t last_node, last_ms;
	bool is_new = node != last_node || now_ms() > last_ms + SAME_LOSS_MS;

	if (!last_ms)
		log_warning("process %s gets SIGBUS: its home cannot read or write a mapped file: %s",
			    relay.job, strerror(error));
	relay.lost = true;
	if (is_new)
		set_property(CTM_SET_LOSS, CTM_LOSS_MAPPING, &(unsigned int){ CTM_LOSS_NONE });
	last_node = node;
	last_ms = now_ms();
}

/* ---- the connection ---- */

static const char *connect_error(int error)
{
	switch (error) {
	case EACCES:
		return "its home does not serve root's files (allow_root)";
	case ECONNREFUSED:
		return "continuum-view does not run at its home";
	case EDQUOT:
		return "its user has too many connections to that node";
	}
	return strerror(error);
}

static void call_connect(void *unused)
{
	(void)unused;
	connection.result = homefs_call(relay.device, CTM_HOMEFS_CONNECT, &connection.call);
}

static void connect_done(void *unused)
{
	(void)unused;
	connection.busy = false;
	connection.next_try = now_ms() + RECONNECT_MS;
	if (connection.result && connection.result != -ETIMEDOUT && !started)
		fail_start(-connection.result, "%s", connect_error(-connection.result));
	if (connection.result)
		return;
	if (connection.call.session == connection.session)
		link_attach(&relay.link, connection.call.fd, 0);
	else
		close(connection.call.fd);
}

static void prepare_connect(void)
{
	uint64_t *gpids;

	/* Home may have forgotten the first child of a fork by now. */
	relay_jobs(&gpids, NULL);
	relay.gpid = gpids[0] ?: relay.gpid;
	free(gpids);
	while (!connection.session)
		if (getrandom(&connection.session, sizeof(connection.session), GRND_INSECURE) < 0)
			_exit(1);
	connection.call = (struct ctm_homefs){
		.flags = (relay.shared ? CTM_HOMEFS_SHARED : 0) |
			 (relay.privileged ? CTM_HOMEFS_PRIVILEGED : 0),
		.gpid = relay.gpid, .uid = relay.uid, .session = connection.session,
	};
	connection.busy = true;
}

/* Requests that have failed must not be executed later, so the next server is a new one. */
static void expire(void)
{
	log_warning(
		"process %s: its calls on files fail with EIO: its home has been away for longer than home_timeout",
		relay.job);
	relay.expired = true;
	relay.was_dirty = !relay.said_bye && records_have_dirty();
	connection.session = 0;
	link_detach(&relay.link);
	link_reset(&relay.link);
	requests_expire();
}

static void keep_connected(uint64_t now)
{
	if (!relay.link.up)
		relay.ready = false;
	if (relay.ready) {
		connection.down_since = 0;
		return;
	}
	connection.down_since = connection.down_since ?: now;
	if (!started && now - connection.down_since > START_MS)
		fail_start(ETIMEDOUT, "the file server at its home does not answer");
	if (started && !relay.expired && !relay.link.up &&
	    now - connection.down_since > home_timeout_ms())
		expire();
	if (relay.link.fd < 0 && !connection.busy && now >= connection.next_try) {
		prepare_connect();
		run_aside(call_connect, connect_done, NULL);
	}
}

/* Ask for a tag on the inode numbers of the tree @path, unless they are known to be the home's. */
static void choose_tag(struct ctm_homefs *pair, const char *path, const void *sample, size_t size)
{
	struct tree_sample own, homes = { 0 };

	if (size == sizeof(homes))
		memcpy(&homes, sample, size);
	pair->type = mounts_sample(path, &own) || size;
	pair->handle = (uint64_t)mounts_cloned_at(&own, &homes);
}

/* A tree that this node provides gets home's device number. The descriptors are never closed. */
static void take_device(const struct frame_head *head, const char *path)
{
	static bool taken[VIEW_TEXT_MAX];
	struct ctm_homefs pair = { .fd = relay.mount, .end = head->node };
	const char *entry = offer.text;
	size_t size = strnlen(path, head->size) + 1;
	uint64_t own;
	int result;

	if (size > head->size)
		return;
	while (*entry && strcmp(entry + 1, path))
		entry += strlen(entry) + 1;
	if (!*entry || taken[entry - offer.text])
		return;
	taken[entry - offer.text] = true;
	if (*entry == VIEW_PATH_LOCAL)
		choose_tag(&pair, entry + 1, path + size, head->size - size);
	if (!mounts_device(entry + 1, &own) || (own == head->node && !pair.type))
		return;
	pair.start = own;
	result = homefs_call(relay.device, CTM_HOMEFS_DEVICE, &pair);
	if (result)
		log_warning("process %s: %s does not have the device number of its home: %s",
			    relay.job, entry + 1, strerror(-result));
}

/* The module validates the table. */
static void take_numbers(const void *table, size_t size)
{
	struct ctm_homefs call = { .fd = relay.mount, .start = (uintptr_t)table, .end = size };

	if (relay.numbers || homefs_call(relay.device, CTM_HOMEFS_MOUNTS, &call))
		return;
	relay.numbers = memcpy(must_alloc(size), table, size);
	relay.numbers_size = size;
}

/* Each later server has to watch the mounts of the first, because the job has those. */
static void take_mounts(const void *list, size_t size)
{
	static size_t first_size;
	static void *first;

	if (started) {
		link_send(&relay.link, FRAME_MOUNTS, 0, first, first_size);
		return;
	}
	mounts_in_common(list, size, offer.text);
	first = memcpy(must_alloc(size + 1), list, size);
	first_size = size;
}

/* A new server has answered. If its machine has booted since, was everything safe? */
static void judge_boot(const struct frame_head *ready)
{
	const char *why = NULL;

	if (relay.unsynced && relay.unsynced != ready->node)
		why = "its last changes to files, or its temporary files, may have been lost when its home crashed";
	else if (relay.saving && relay.saving != ready->node && !(ready->flags & FRAME_F_RESTORED))
		why = "not all of its temporary files have survived the reboot of its home";
	if (!why)
		return;
	log_warning("process %s will end as if by SIGBUS, or be restarted if it is protected: %s",
		    relay.job, why);
	relay.lost = true;
}

/* A frame may cause an answer. A server that acknowledges none would fill this node's memory. */
static bool is_flooded(void)
{
	static size_t provoked;

	provoked = provoked < relay.link.count ? provoked + 1 : relay.link.count;
	return provoked > PROVOKED_MAX;
}

static void handle_frame(const struct frame_head *head, void *data)
{
	static bool begun;	/* the present server has sent FRAME_READY */
	static bool adopted;

	if (head->type != FRAME_HELLO && (is_flooded() || (head->type == FRAME_READY && begun))) {
		log_warning("process %s: its file server breaks the protocol, and is replaced",
			    relay.job);
		link_detach(&relay.link);
		connection.session = 0;
		return;
	}
	if (!relay.ready)
		relay.heard = now_ms();
	switch (head->type) {
	case FRAME_HELLO:
		relay.expired = false;
		begun &= !(head->flags & FRAME_F_FRESH);
		if (head->flags & FRAME_F_FRESH) {
			requests_replay();
			sysv_server_replaced();
		}
		relay.ready = begun;
		break;
	case FRAME_READY:
		take_mounts(data, head->size);
		renumber_finish(head->node);
		/* The job does not need what it has left on its first home. */
		if (!(head->flags & FRAME_F_ADOPTED) || adopted)
			judge_boot(head);
		adopted = head->flags & FRAME_F_ADOPTED;
		echoed = pinged;
		relay.unsynced = 0;
		relay.saving = 0;
		relay.file_lost |= !!(head->flags & FRAME_F_LOST);
		started = true;
		begun = true;
		relay.ready = true;
		report_state();		/* before the keeper of a job that has ended is answered */
		break;
	case FRAME_LOSS:
		relay.file_lost = true;
		report_state();		/* before the job sees the error */
		break;
	case FRAME_UNSYNCED:
		relay.unsynced = head->node;
		relay.saving = head->ino;
		break;
	case FRAME_PING:
		echoed = head->node > echoed ? head->node : echoed;
		break;
	case FRAME_NUMBERS:
		take_numbers(data, head->size);
		break;
	case FRAME_DEVICE:
		take_device(head, data);
		break;
	case FRAME_REPLACED:
		for (const char *entry = offer.text; *entry; entry += strlen(entry) + 1)
			if (strlen(entry) + 1 == head->size && !memcmp(entry, data, head->size))
				recall_for_mount(entry + 1);
		break;
	case FRAME_AHEAD:
		ahead_store(head, data);
		break;
	case FRAME_OBJECT:
		sysv_confirmed();
		break;
	case FRAME_FUSE:
		requests_take_reply(head, data);
		break;
	case FRAME_NODE:
	case FRAME_FILE:
	case FRAME_KEPT:
		records_store(head, data);
		break;
	case FRAME_RENUMBERED:
		if (head->size == sizeof(struct renumbered))
			renumber_note(head, data);
		break;
	case FRAME_COPIES:
		renumber_closed(head, data);
		break;
	case FRAME_APPENDED:
		homefs_call(relay.device, CTM_HOMEFS_APPENDED,
			    &(struct ctm_homefs){ .fd = relay.mount, .pid = (int32_t)head->node,
						  .end = head->ino });
		break;
	case FRAME_CHECK:
		recall_check(head);
		break;
	case FRAME_BYE:
		relay.said_bye = true;
		link_detach(&relay.link);
		connection.session = 0;		/* that server may take a moment to exit */
		break;
	}
}

/* ---- the mount ---- */

static int set_option(int context, const char *key, const char *value)
{
	return fsconfig(context, value ? FSCONFIG_SET_STRING : FSCONFIG_SET_FLAG, key, value, 0);
}

static void mount_view(void)
{
	int context = fsopen("fuse", FSOPEN_CLOEXEC);
	struct ctm_homefs mark = { 0 };
	char number[16];

	relay.fuse = context < 0 ? -1 : open("/dev/fuse", O_RDWR | O_NONBLOCK | O_CLOEXEC);
	snprintf(number, sizeof(number), "%d", relay.fuse);
	if (relay.fuse < 0 || set_option(context, "source", "home") ||
	    set_option(context, "subtype", "continuum") || set_option(context, "fd", number) ||
	    set_option(context, "rootmode", "40000") || set_option(context, "user_id", "0") ||
	    set_option(context, "group_id", "0") || set_option(context, "allow_other", NULL) ||
	    fsconfig(context, FSCONFIG_CMD_CREATE, NULL, NULL, 0))
		fail_start(errno, "this node cannot mount FUSE: %s", strerror(errno));
	mark.fd = fsmount(context, FSMOUNT_CLOEXEC, MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV);
	if (mark.fd < 0)
		fail_start(errno, "this node cannot mount FUSE: %s", strerror(errno));
	if (homefs_call(relay.device, CTM_HOMEFS_MARK, &mark))
		fail_start(errno, "the module does not support this kernel's FUSE client; upgrade Continuum");
	close(context);
	relay.mount = mark.fd;
}

static void close_mount(void *fd)
{
	close((int)(intptr_t)fd);
}

static void do_nothing(void *unused)
{
	(void)unused;
}

/* ---- the main loop ---- */

/* Closing /dev/fuse fails all requests, and so ends any wait for the view in other threads. */
static _Noreturn void finish(void)
{
	close(relay.fuse);
	relay.fuse = -1;
	link_send(&relay.link, FRAME_BYE, 0, NULL, 0);
	link_flush(&relay.link);
	link_detach(&relay.link);
	while (asides > connection.busy)
		finish_aside();
	_exit(0);
}

/* Return the milliseconds until this is due again, or -1. */
static int do_chores(void)
{
	static uint64_t next_watch;
	static bool watching;
	uint64_t now = now_ms();
	bool soon = recall_continue();

	if (!requests_read())
		finish();
	recall_answer_checks();
	answer_keepers();
	if (now >= next_watch || !watching) {
		next_watch = now + WATCH_MS;
		watching = requests_watch() || is_in_doubt(pinged);
		watching |= recall_watch();
		requests_note_running();
		report_state();
		if (!keeper_count && requests_stalled(ABANDON_MS))
			finish();
	}
	/* The last close of the mount waits for the view, which this thread serves. */
	if (!keeper_count && relay.mount >= 0 && asides == connection.busy) {
		run_aside(close_mount, do_nothing, (void *)(intptr_t)relay.mount);
		relay.mount = -1;
	}
	link_flush(&relay.link);
	keep_connected(now);
	return soon ? 1 :
	       watching || !relay.ready || !relay.told_runs || sysv_is_sending() ? WATCH_MS : -1;
}

enum { FUSE, STREAM, FINISHED, SERVICE, KEEPERS };

static void run_once(void)
{
	int wait = do_chores();
	size_t count = keeper_count;
	struct pollfd polls[KEEPERS + count];

	polls[FUSE] = (struct pollfd){ .fd = relay.fuse, .events = POLLIN };
	polls[STREAM] = (struct pollfd){ .fd = relay.link.fd, .events = link_events(&relay.link) };
	polls[FINISHED] = (struct pollfd){ .fd = finished[0], .events = POLLIN };
	polls[SERVICE] = (struct pollfd){ .fd = service, .events = POLLIN };
	for (size_t i = 0; i < count; i++)
		polls[KEEPERS + i] = (struct pollfd){ .fd = keepers[i].fd, .events = POLLIN };
	if (poll(polls, KEEPERS + count, wait) <= 0)
		return;
	for (size_t i = count; i--; )
		if (polls[KEEPERS + i].revents)
			read_keeper(i);
	if (polls[STREAM].revents & ~POLLOUT)
		link_receive(&relay.link, handle_frame);
	if (polls[FINISHED].revents)
		finish_aside();
	if (polls[SERVICE].revents && service >= 0)
		read_service();
}

void relay_main(const struct view_msg *open, int keeper, int service_socket)
{
	char job[CONTINUUM_GPID_MAX];

	prctl(PR_SET_NAME, "continuum-relay");
	relay.link.fd = -1;
	relay.gpid = open->gpid;
	relay.uid = open->uid;
	relay.privileged = open->privileged || !open->uid;
	relay.shared = open->fork;
	relay.heard = now_ms();
	service = service_socket;
	add_keeper(keeper);
	relay.device = continuum_open();
	if (relay.device < 0 || pipe2(finished, O_CLOEXEC))
		fail_start(errno, "cannot start its relay: %s", strerror(errno));
	mount_view();
	prepare_connect();
	call_connect(NULL);
	connect_done(NULL);
	link_flush(&relay.link);
	snprintf(relay.job, sizeof(relay.job), "%s", continuum_gpid_print(open->gpid, job));
	for (;;)
		run_once();
}
