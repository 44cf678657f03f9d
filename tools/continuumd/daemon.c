// SPDX-License-Identifier: GPL-2.0
/*
 * continuumd's main program: options, startup, signals, requests and shutdown.
 *
 * Capsules, keepers and the deputies of detached processes outlive the daemon.  The next daemon
 * takes over the running node.
 */
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/file.h>
#include <sys/personality.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/reboot.h"
#include "arbiter.h"
#include "capsule.h"
#include "client.h"
#include "common/homefs.h"
#include "common/io.h"
#include "confine.h"
#include "detach.h"
#include "disk.h"
#include "helper.h"
#include "keeper.h"
#include "locked_directories.h"
#include "log.h"
#include "lsm.h"
#include "node.h"
#include "notify.h"
#include "park.h"
#include "parked_offsets.h"
#include "protect.h"
#include "record.h"
#include "rehome.h"
#include "rejoin.h"
#include "standby.h"
#include "placement.h"
#include "start.h"
#include "subordinate.h"
#include "temporary.h"
#include "trial.h"
#include "view.h"

#define PID_FILE	RUN_DIR "/continuumd.pid"
#define STOP_MS		3000	/* time for the standby keepers to exit */
#define DRAIN_LOOK_MS	200
#define ARRIVAL_MS	10000	/* time for migrations under way to end, after the drain */
#define JOIN_MS		3000	/* a node with an empty disk waits this long for a peer */
#define JOIN_LOOK_MS	100
#define REPORTS_MS	500	/* and then this long for the reports of its processes */
#define DISKS_S		90	/* systemd waits as long for a device */
#define DRAIN_EXTEND	"EXTEND_TIMEOUT_USEC=300000000"	/* one poll may wait for a busy disk */
#define STOPPING	"STOPPING=1\nWATCHDOG_USEC=300000000"

static struct {
	const char *config_path;
	struct config config;
	struct source signals;
	struct client *stopper;		/* waits for the reply to STOP */
	struct timer stop_timer;
	struct timer drain_timer;	/* polls the drain during shutdown */
	struct timer term_timer;	/* puts a SIGTERM off */
	struct timer watchdog;
	struct timer open_timer;	/* delays the first request; see look_for_peers() */
	unsigned int join_left_ms;
	int status;			/* the exit status */
	unsigned int drain_left_ms;
	unsigned int arrival_left_ms;
	bool draining;
	bool hurried;			/* by a second SIGTERM */
	bool shutdown;			/* the last result of machine_stops() */
	bool shutdown_is_certain;	/* that result is no guess */
	bool closed;			/* no further process can arrive */
	bool stopping;
	int pid_file;
} daemon_state = { .config_path = CONFIG_FILE, .pid_file = -1 };

static const char usage[] =
	"usage: continuumd [--config FILE] [--daemon | --hold-locks]\n"
	"\n"
	"The daemon of a Continuum node.  It must be started as root, with the module loaded.\n"
	"\n"
	"  --config FILE   instead of " CONFIG_FILE "\n"
	"  --daemon        go to the background once the node is up\n"
	"  --hold-locks    only take the file locks of saved processes, early in a boot\n";

/* If no keeper is configured, prefer one beside this program, as in a build tree. */
static void find_keeper(struct config *config)
{
	const char *chosen = getenv("CONTINUUM_KEEPER");
	char path[PATH_MAX] = "";
	char *slash;

	if (readlink("/proc/self/exe", path, sizeof(path) - sizeof("keeper")) < 0)
		return;
	slash = strrchr(path, '/');
	if (!chosen && !config->keeper[0] && slash) {
		strcpy(slash + 1, "keeper");
		if (!access(path, X_OK))
			chosen = path;
	}
	if (chosen)
		snprintf(config->keeper, sizeof(config->keeper), "%s", chosen);
	else if (!config->keeper[0])
		strcpy(config->keeper, KEEPER_PATH);
}

static int read_config(struct config *config, char *error, size_t room)
{
	int result = config_read(daemon_state.config_path, config, error, room) ?:
		     config_find_group(config, error, room);

	if (!result)
		find_keeper(config);
	return result;
}

/* Return: 0 or -errno with a line in @error */
static int apply_restrictions(const struct config *config, char *error, size_t room)
{
	int result = confine_device(config->allow_group) ?:
		     subordinate_configure(config->allow_subordinate_uids) ?:
		     placement_configure(config);

	if (result)
		snprintf(error, room, "cannot apply allow_group, /etc/subuid and the job limits: %s",
			 strerror(-result));
	return result;
}

static int reload(char *error, size_t room)
{
	struct config fresh;
	int result = read_config(&fresh, error, room);

	if (result)
		return result;
	if (strcmp(fresh.name, daemon_state.config.name) ||
	    strcmp(fresh.cluster, daemon_state.config.cluster) ||
	    strcmp(fresh.address, daemon_state.config.address) ||
	    fresh.port != daemon_state.config.port || fresh.id != daemon_state.config.id)
		log_warning("name, cluster, id, address and port change only at the next up");
	memcpy(fresh.name, daemon_state.config.name, sizeof(fresh.name));
	memcpy(fresh.cluster, daemon_state.config.cluster, sizeof(fresh.cluster));
	memcpy(fresh.address, daemon_state.config.address, sizeof(fresh.address));
	fresh.port = daemon_state.config.port;
	fresh.id = daemon_state.config.id;
	daemon_state.config = fresh;
	config_accept(daemon_state.config_path);
	result = apply_restrictions(&fresh, error, room) ?: node_reload(&daemon_state.config, error, room);
	result = result ?: arbiter_configure(&daemon_state.config, error, room);
	view_configure(&daemon_state.config);
	standby_configure(&daemon_state.config);
	disk_configure(&daemon_state.config);
	return result;
}

static void finish(void)
{
	struct daemon_reply reply = { 0 };
	static bool finished;	/* the steps below have children, whose exits lead here again */

	if (finished)
		return;
	finished = true;
	protect_stop();
	arbiter_stop();
	disk_stop();
	temporary_save(&daemon_state.config);
	record_stop();		/* the client may now unload the module */
	if (daemon_state.stopper)
		client_answer(daemon_state.stopper, &reply, -1);
	daemon_state.stopper = NULL;
	loop_stop();
}

static void finish_if_quiet(void)
{
	if (daemon_state.stopping && !standby_count())
		finish();
}

static void stop_late(struct timer *timer)
{
	(void)timer;
	log_warning("some standby keepers did not exit");
	finish();
}

static void stop_standby_and_finish(void)
{
	daemon_state.stopping = true;
	notify(STOPPING);
	standby_stop();
	daemon_state.stop_timer.expired = stop_late;
	timer_set(&daemon_state.stop_timer, STOP_MS);
	finish_if_quiet();
}

/* Is the whole machine going down?  Init systems other than systemd create /run/nologin then. */
static bool machine_stops(void)
{
	char state[16] = "";
	FILE *answer;

	if (access("/run/systemd/system", F_OK)) {
		daemon_state.shutdown_is_certain = !access("/run/nologin", F_OK);
		return daemon_state.shutdown_is_certain;
	}
	if (daemon_state.shutdown_is_certain)
		return true;
	notify(DRAIN_EXTEND);
	answer = popen("timeout 50 systemctl is-system-running", "re");
	daemon_state.shutdown_is_certain = answer && fscanf(answer, "%15s", state) == 1 &&
					   !strcmp(state, "stopping");
	if (answer)
		pclose(answer);
	/* In doubt, it is safer to save the jobs. */
	return daemon_state.shutdown_is_certain || !state[0] || !strcmp(state, "unknown");
}

static void prepare_down(void)
{
	disk_release_reserve();
	rejoin_save();
	view_stop();
	temporary_list(&daemon_state.config);
	protect_finish();
	record_save_all();	/* for CTM_ENTRY_UNSYNCED, which does not count as a change */
}

/* If processes remain, node_down() lists them, and the node stays up for the next daemon. */
static void finish_terminating(void)
{
	uint32_t node = node_id(&daemon_state.config);
	unsigned int away = 0;
	char error[256];

	if (machine_stops()) {
		temporary_note_shutdown();
		node_abandon_protected(node);
	} else {
		away = node_count_dependent(node);
	}
	parked_offsets_report(node);
	prepare_down();
	notify(DRAIN_EXTEND);	/* the module writes the log of each job to disk */
	if (away)
		snprintf(error, sizeof(error), "%u of its processes on remote hosts %s on it (continuumctl drain --check)",
			 away, away == 1 ? "depends" : "depend");
	if (away || node_down(error, sizeof(error))) {
		log_warning("the node stays up: %s", error);
		node_drain(false, NULL, error, sizeof(error));
	}
	if (daemon_state.shutdown_is_certain)
		rehome_call(-1, &(struct ctm_home){ .op = CTM_HOME_RESET });
	stop_standby_and_finish();
}

/* What could not be saved would be lost, so the drain may exceed its time while it makes progress. */
static bool drain_goes_on(void)
{
	char error[256];
	bool done = true;

	return daemon_state.shutdown && !daemon_state.hurried && park_sees_progress() &&
	       !node_drain(true, &done, error, sizeof(error)) && !done;
}

/* A reboot can begin while the service stops. It would end the jobs that this stop has left running. */
static bool begins_shutdown(void)
{
	if (daemon_state.shutdown || !machine_stops())
		return false;
	daemon_state.shutdown = true;
	park_gather(&daemon_state.config, true);
	return true;
}

/* Other nodes that stop send this node's processes home.  Take them for as long as possible. */
static bool park_more(void)
{
	bool more = park_all(&daemon_state.config, daemon_state.shutdown);

	if (park_is_busy() || park_awaits_migration() || drain_goes_on())
		return true;
	if (!daemon_state.closed && begins_shutdown())
		return true;
	if (!daemon_state.closed && !daemon_state.hurried &&
	    (park_gather_more() || park_await_inner_jobs()))
		return true;
	if (!daemon_state.closed) {
		daemon_state.closed = true;
		daemon_state.arrival_left_ms = ARRIVAL_MS;
		standby_stop();
		return true;
	}
	daemon_state.arrival_left_ms -= DRAIN_LOOK_MS;
	return more && daemon_state.arrival_left_ms;
}

/* An inner job must come home to start another. */
static void follow_inner_wait(void)
{
	static bool waits;
	char error[256];

	if (waits == park_awaits_inner_jobs())
		return;
	waits = !waits;
	if (waits)
		node_interrupt_drain();
	else
		node_drain(true, NULL, error, sizeof(error));
}

static void look_at_parking(struct timer *timer)
{
	notify(DRAIN_EXTEND);
	follow_inner_wait();
	if (park_is_busy() || park_more())
		timer_set(timer, DRAIN_LOOK_MS);
	else
		finish_terminating();
}

static void look_at_gathering(struct timer *timer)
{
	notify(DRAIN_EXTEND);
	if (park_is_busy()) {
		timer_set(timer, DRAIN_LOOK_MS);
		return;
	}
	disk_release_reserve();
	daemon_state.shutdown = machine_stops();
	timer->expired = look_at_parking;
	look_at_parking(timer);
}

/* A guest can neither leave nor hand over its output without its home, which may be rebooting. */
static bool awaits_homes(void)
{
	if (!daemon_state.drain_left_ms || !node_awaits_homes(node_id(&daemon_state.config)))
		return false;
	if (!daemon_state.shutdown && machine_stops()) {
		daemon_state.shutdown = true;
		log_info("waiting up to %u s for the homes of processes that run here",
			 daemon_state.drain_left_ms / 1000);
	}
	return daemon_state.shutdown;
}

static void look_at_drain(struct timer *timer)
{
	char error[256];
	bool done;

	if (node_drain(true, &done, error, sizeof(error)))
		log_warning("drain: %s", error);
	notify(DRAIN_EXTEND);
	if ((!done || awaits_homes()) && daemon_state.drain_left_ms >= DRAIN_LOOK_MS) {
		daemon_state.drain_left_ms -= DRAIN_LOOK_MS;
		timer_set(timer, DRAIN_LOOK_MS);
		return;
	}
	park_gather(&daemon_state.config, machine_stops());
	timer->expired = look_at_gathering;
	look_at_gathering(timer);
}

static void look_at_retaining(struct timer *timer)
{
	notify(DRAIN_EXTEND);
	if (park_is_busy()) {
		timer_set(timer, DRAIN_LOOK_MS);
		return;
	}
	timer->expired = look_at_drain;
	look_at_drain(timer);
}

/*
 * SIGTERM means that init is stopping the service or the machine.  First migrate the local
 * processes away, for a limited time, and then park the rest.  A second SIGTERM ends that time.
 */
static void terminate(struct timer *timer)
{
	if (daemon_state.stopping)
		return;
	if (daemon_state.draining) {
		daemon_state.drain_left_ms = 0;
		daemon_state.hurried = true;
		park_hurry();
		return;
	}
	/* A restore needs this daemon to serve requests. */
	if (park_is_busy()) {
		park_limit_restores();
		notify(DRAIN_EXTEND);
		timer->expired = terminate;
		timer_set(timer, DRAIN_LOOK_MS);
		return;
	}
	park_end_restores();
	if (!daemon_state.config.drain_seconds) {
		finish_terminating();
		return;
	}
	daemon_state.draining = true;
	daemon_state.drain_left_ms = 1000 * daemon_state.config.drain_seconds;
	daemon_state.drain_timer.expired = look_at_retaining;
	notify(STOPPING);
	if (machine_stops())
		park_retain(&daemon_state.config);
	look_at_retaining(&daemon_state.drain_timer);
}

static void reap_children(void)
{
	pid_t pid;
	int status;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
		protect_reaped(pid, status);
		keeper_reaped(pid);
		capsule_reaped(pid, status);
		park_reaped(pid, status);
		disk_reaped(pid);
		temporary_reaped(pid);
		arbiter_reaped(pid);
		helper_reaped(pid);
		record_reaped(pid, status);
	}
	finish_if_quiet();
}

static void signalled(struct source *source, uint32_t events)
{
	struct signalfd_siginfo info;
	char error[256];

	(void)events;
	while (read(source->fd, &info, sizeof(info)) == sizeof(info)) {
		switch (info.ssi_signo) {
		case SIGCHLD:
			reap_children();
			break;
		case SIGHUP:
			if (reload(error, sizeof(error)))
				log_error("reload: %s", error);
			break;
		default:
			terminate(&daemon_state.term_timer);
		}
	}
}

static void stopper_gone(void *waiting)
{
	(void)waiting;
	daemon_state.stopper = NULL;
}

/* A restore needs the node to be up, or it gives its job up. */
static void stop_for_client(struct timer *timer)
{
	struct client *client = daemon_state.stopper;
	char error[256];
	int result;

	if (!client || daemon_state.stopping)
		return;
	if (park_is_busy()) {
		timer_set(timer, DRAIN_LOOK_MS);
		return;
	}
	prepare_down();
	result = node_down(error, sizeof(error));
	if (result) {
		temporary_restore(&daemon_state.config);	/* the lists would get out of date */
		view_configure(&daemon_state.config);
		disk_renew_reserve();
		daemon_state.stopper = NULL;
		client_refuse(client, -result, "%s", error);
		return;
	}
	park_end_restores();
	stop_standby_and_finish();
}

static void request_stop(struct client *client)
{
	static struct timer timer = { .expired = stop_for_client };

	if (daemon_state.stopper) {
		client_refuse(client, EBUSY, "another command is taking the node down");
		return;
	}
	daemon_state.stopper = client;
	client->gone = stopper_gone;
	stop_for_client(&timer);
}

static void request_reload(struct client *client)
{
	struct daemon_reply reply = { 0 };
	char error[256];
	int result = reload(error, sizeof(error));

	if (result)
		client_refuse(client, -result, "%s", error);
	else
		client_answer(client, &reply, -1);
}

static void request_check(struct client *client)
{
	struct daemon_reply reply = { 0 };
	const char *why = NULL;

	if (!daemon_state.config.drain_seconds)
		why = "continuumd does not drain the node when it stops (drain_seconds = 0)";
	else if (client->head.gpid)
		why = park_obstacle(client->head.gpid, (uint64_t)client->head.flags << 20);
	if (why)
		client_refuse(client, EBUSY, "%s", why);
	else
		client_answer(client, &reply, -1);
}

static void request_log(struct client *client)
{
	struct daemon_reply reply = { 0 };
	int fd = process_log_open(&daemon_state.config, &client->peer,
				  client->peer.uid ? client->peer.uid : client->head.flags,
				  client->head.gpid);

	if (fd < 0) {
		client_refuse(client, -fd, "cannot open the log: %s",
			      fd == -EDQUOT ? LOGS_ARE_OVER : fd != -EPERM ? strerror(-fd) :
			      "it belongs to another user (use --as-new)");
		return;
	}
	client_answer(client, &reply, fd);
	close(fd);
}

/* Runs in a helper. */
static void start_deputy(struct client *client, struct request *request)
{
	const struct config *config = &daemon_state.config;
	struct daemon_reply reply = { 0 };
	int result = request->count == 1 && is_deputy_file(request->fds[0]) ? 0 : -EINVAL;

	if (!result)
		result = client->waiting ?
			 detach_deputy_as(config, client->waiting, request->fds[0]) :
			 detach_deputy(config, client, client->head.gpid, request->fds[0]);
	if (result)
		client_refuse(client, -result, "cannot start the deputy: %s", strerror(-result));
	else
		client_answer(client, &reply, -1);
}

/* A restored process gets a deputy of the client, but a parked one gets that of its owner back. */
static int request_deputy(struct client *client)
{
	static const int none[CLIENT_KEEP_FDS] = { -1, -1 };
	static struct owner owner;
	__u64 gpid = client->head.gpid;
	bool known;

	record_save();
	known = database_find_owner(gpid, &owner);
	if (known && !client->peer.uid)
		client->waiting = &owner;
	else if (!known && (!client->peer.uid || database_runs_as(gpid, client->peer.uid)))
		record_started(client, gpid, true);
	return client_delegate(client, none, start_deputy);
}

/* START and DEPUTY create processes that belong to the client. */
static void request_process(struct client *client)
{
	int result = confine_read(client);

	if (!result && client->head.type == DAEMON_START)
		start_begin(&daemon_state.config, client);
	else if (!result)
		result = request_deputy(client);
	if (result)
		client_refuse(client, -result, "cannot take the request: %s", strerror(-result));
}

/* A shutdown waits for the jobs of "make SHELL=continuum-sh", and one of them may be a make too. */
static bool is_needed_for_stop(struct client *client)
{
	return park_awaits_inner_jobs() && client->head.type == DAEMON_START &&
	       !(client->head.flags & DAEMON_DETACH) && !confine_read(client) &&
	       client->origin.flags & CTM_ORIGIN_FOREGROUND;
}

static void take_request(struct client *client)
{
	uint32_t type = client->head.type, group = daemon_state.config.allow_group;

	if (daemon_state.stopping || (daemon_state.draining && !is_needed_for_stop(client)))
		client_refuse(client, ESHUTDOWN, "continuumd is stopping");
	else if (client->peer.uid && group != CONFIG_EVERYONE && !client_in_group(client, group))
		client_refuse(client, EACCES, "only members of group %u may use Continuum here (allow_group)", group);
	else if (subordinate_is_refused(client->peer.uid))
		client_refuse(client, EACCES, "a subordinate uid may not use Continuum here (allow_subordinate_uids)");
	else if (type == DAEMON_START || type == DAEMON_DEPUTY)
		request_process(client);
	else if (type == DAEMON_LOG)
		request_log(client);
	else if (client->peer.uid)
		client_refuse(client, EPERM, "only root may stop, reload or check the node");
	else if (type == DAEMON_STOP)
		request_stop(client);
	else if (type == DAEMON_RELOAD)
		request_reload(client);
	else if (type == DAEMON_CHECK)
		request_check(client);
	else
		client_refuse(client, EINVAL, "unknown request");
}

/* A newly forked child of a dead continuumd may still hold the lock. */
static bool is_left_over(void)
{
	char pid[16] = "";

	return pread(daemon_state.pid_file, pid, sizeof(pid) - 1, 0) > 0 && atoi(pid) > 0 &&
	       kill(atoi(pid), 0) && errno == ESRCH;
}

/* The lock on the pid file allows only one continuumd per machine. Any reader could take it. */
static int lock_pid_file(char *error, size_t room)
{
	char pid[16];
	int length = snprintf(pid, sizeof(pid), "%d\n", getpid());
	bool locked;

	if (daemon_state.pid_file < 0)
		daemon_state.pid_file = open(PID_FILE, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	locked = daemon_state.pid_file >= 0 && !flock(daemon_state.pid_file, LOCK_EX | LOCK_NB);
	if (daemon_state.pid_file >= 0 && !locked && is_left_over()) {
		close(daemon_state.pid_file);
		unlink(PID_FILE);
		daemon_state.pid_file = open(PID_FILE, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
		locked = daemon_state.pid_file >= 0 && !flock(daemon_state.pid_file, LOCK_EX | LOCK_NB);
	}
	if (daemon_state.pid_file < 0) {
		snprintf(error, room, PID_FILE ": %s", strerror(errno));
		return -1;
	}
	if (!locked) {
		snprintf(error, room, "continuumd is running already");
		return -1;
	}
	if (fchmod(daemon_state.pid_file, 0600) || ftruncate(daemon_state.pid_file, 0) ||
	    pwrite(daemon_state.pid_file, pid, (size_t)length, 0) != length) {
		snprintf(error, room, PID_FILE ": %s", strerror(errno));
		return -1;
	}
	return 0;
}

/* Serialize startup, so that a second daemon does not take the first one's new file as stale. */
static int take_pid_file(char *error, size_t room)
{
	int guard = open(RUN_DIR "/start.lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	int result;

	if (guard >= 0)
		flock(guard, LOCK_EX);
	result = lock_pid_file(error, room);
	if (guard >= 0)
		close(guard);
	return result;
}

static int watch_signals(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGCHLD);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGHUP);
	sigprocmask(SIG_BLOCK, &set, NULL);
	signal(SIGPIPE, SIG_IGN);
	daemon_state.signals.fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
	daemon_state.signals.ready = signalled;
	return daemon_state.signals.fd < 0 ? -errno : loop_add(&daemon_state.signals, EPOLLIN);
}

static const char *socket_path(void)
{
	const char *path = getenv(DAEMON_SOCKET_ENV);

	return path ? path : DAEMON_SOCKET;
}

/* Set up everything needed to serve.  Return 0, or -1 with a message in @error. */
static int prepare(char *error, size_t room)
{
	int result = loop_init();

	if (!result)
		result = watch_signals();
	if (result) {
		snprintf(error, room, "%s", strerror(-result));
		return -1;
	}
	if (take_pid_file(error, room))
		return -1;
	config_accept(daemon_state.config_path);
	park_init();
	if (trial_run(error, room) || capsules_init(error, room) ||
	    record_load(&daemon_state.config, error, room) ||
	    node_up(&daemon_state.config, error, room) ||
	    arbiter_configure(&daemon_state.config, error, room) ||
	    apply_restrictions(&daemon_state.config, error, room))
		return -1;
	return 0;
}

static void open_for_clients(struct timer *timer)
{
	int result = clients_listen(socket_path(), take_request);
	char error[512];

	(void)timer;
	if (result) {
		snprintf(error, sizeof(error), "%s: %s", socket_path(), strerror(-result));
		log_error("%s", error);
		notify_failed(error);
		daemon_state.status = 1;
		loop_stop();
		return;
	}
	notify("READY=1");
	log_info("node %s is up", daemon_state.config.name);
	if (daemon_state.draining || daemon_state.stopping)
		return;
	park_restore_all(&daemon_state.config);
	protect_start(&daemon_state.config, daemon_state.config_path);
}

/*
 * A node without state is new, or has lost its disk.  In that case its earlier processes
 * may still run, and their GPIDs must not be issued again.  Give their hosts time to report them.
 */
static void look_for_peers(struct timer *timer)
{
	bool joined = node_has_peers();

	daemon_state.join_left_ms -= JOIN_LOOK_MS;
	if (joined || !daemon_state.join_left_ms)
		timer->expired = open_for_clients;
	timer_set(timer, joined ? REPORTS_MS : JOIN_LOOK_MS);
}

/* Tell systemd that the event loop is still running. */
static void tell_watchdog(struct timer *timer)
{
	notify("WATCHDOG=1");
	timer_set(timer, notify_watchdog_ms());
}

/* The boot does not wait for a disk with "nofail", but a job's files are opened again only once. */
static void await_disks(void)
{
	char path[PATH_MAX];

	/* Only the first start after a boot waits. */
	if (!access(STARTED_DIR, F_OK) || !database_exists())
		return;
	for (unsigned int waited = 0; waited < DISKS_S && reboot_lacks_mount(NULL, path); waited++) {
		if (!waited)
			log_info("waiting up to %d s for %s to be mounted", DISKS_S, path);
		notify(DRAIN_EXTEND);
		sleep(1);
	}
}

static int serve(void)
{
	bool fresh = !database_exists() && access(STATE_DIR "/sequence", F_OK) &&
		     (daemon_state.config.seed_count || daemon_state.config.discover);
	char error[512];

	locked_directories_watch();
	await_disks();
	loop_room();
	setenv("RES_OPTIONS", "timeout:1 attempts:1", 0);	/* seeds are retried anyway */
	if (prepare(error, sizeof(error))) {
		log_error("%s", error);
		notify_failed(error);
		return 1;
	}
	temporary_restore(&daemon_state.config);
	park_guard_locks(&daemon_state.config, true);
	lsm_watch();
	view_configure(&daemon_state.config);
	standby_configure(&daemon_state.config);
	disk_configure(&daemon_state.config);
	record_start();
	rehome_start(&daemon_state.config);
	rejoin_start();
	daemon_state.join_left_ms = JOIN_MS;
	daemon_state.open_timer.expired = fresh ? look_for_peers : open_for_clients;
	timer_set(&daemon_state.open_timer, 0);
	daemon_state.watchdog.expired = tell_watchdog;
	if (notify_watchdog_ms())
		tell_watchdog(&daemon_state.watchdog);
	loop_run();
	protect_stop();
	record_stop();
	keepers_end();
	unlink(socket_path());
	flock(daemon_state.pid_file, LOCK_UN);	/* see is_left_over() */
	log_info("stopped");
	return daemon_state.status;
}

/*
 * This early in the boot, the name of a group may be unknown, and /tmp may be on a disk that is not
 * mounted yet.  The locks on all other files can still be taken.
 */
static int hold_locks(void)
{
	char error[512], disk[PATH_MAX];
	bool complete = !read_config(&daemon_state.config, error, sizeof(error)) &&
			!reboot_lacks_mount(NULL, disk) && !reboot_lacks_mount("/tmp", disk);

	make_unlisted(RUN_DIR);
	temporary_note_boot();
	if (!access(STATE_DIR, F_OK))
		park_guard_locks(&daemon_state.config, complete);
	return 0;
}

int main(int argc, char **argv)
{
	static const struct option options[] = {
		{ "config", required_argument, NULL, 'c' },
		{ "daemon", no_argument, NULL, 'd' },
		{ "deputy", optional_argument, NULL, 'D' },
		{ "hold-locks", no_argument, NULL, 'L' },
		{ "help", no_argument, NULL, 'h' },
		{ 0 }
	};
	bool background = false, locks_only = false;
	char error[512];
	int option;

	while ((option = getopt_long(argc, argv, "c:dh", options, NULL)) >= 0) {
		switch (option) {
		case 'c':
			daemon_state.config_path = optarg;
			break;
		case 'd':
			background = true;
			break;
		case 'L':
			locks_only = true;
			break;
		case 'D':
			detach_main(3, optarg);
		case 'h':
			fputs(usage, stdout);
			return 0;
		default:
			fputs(usage, stderr);
			return 2;
		}
	}
	if (geteuid()) {
		fprintf(stderr, "continuumd: must be started as root\n");
		return 4;
	}
	close_range(STDERR_FILENO + 1, ~0U, 0);
	personality(PER_LINUX);		/* undo an inherited ADDR_NO_RANDOMIZE */
	if (locks_only)
		return hold_locks();
	if (read_config(&daemon_state.config, error, sizeof(error))) {
		fprintf(stderr, "continuumd: %s\n", error);
		return 1;
	}
	make_unlisted(STATE_DIR);	/* the module reserves sequence numbers there */
	make_unlisted(RUN_DIR);
	if (strcmp(daemon_state.config.log_dir, LOG_DIR))	/* it may have other uses */
		make_directory(daemon_state.config.log_dir);
	else
		make_unlisted(LOG_DIR);
	if (background && notify_daemonize(daemon_state.config.log_dir))
		return 1;
	return serve();
}
