// SPDX-License-Identifier: GPL-2.0
/*
 * continuumctl checkpoint and continuumctl image.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <linux/magic.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <time.h>

#include "common/config.h"
#include "common/descriptors.h"
#include "common/io.h"
#include "common/reboot.h"
#include "common/temporary_annex.h"
#include "continuumctl/util/call.h"
#include "continuumctl/util/image_source.h"
#include "continuumctl/util/outcome.h"
#include "continuumctl/util/output.h"
#include "lib/cluster.h"
#include "lib/imageblocks.h"
#include "checkpoint.h"
#include "image_info.h"
#include "saved_files.h"
#include "saved_ipc.h"
#include "saved_journal.h"
#include "view/mounts.h"

#define AGAIN		(-1)	/* like an exit status: repeat the dump while it is suspended */
#define KILL_TRIES	5
#define SPARE_DIR	"/var/tmp"

/* Install a cleanup handler for the terminating signals that are not ignored. */
static void catch_fatal_signals(void (*handler)(int))
{
	static const int ends[] = { SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGPIPE };

	for (size_t i = 0; i < sizeof(ends) / sizeof(ends[0]); i++)
		if (signal(ends[i], SIG_IGN) != SIG_IGN)
			signal(ends[i], handler);
}

/* ---- the process is suspended before the dump: for --kill, or for its temporary files ---- */

/* The process that this command has suspended. It is global because a signal handler resumes it. */
static struct {
	int device;
	uint64_t gpid;
	pid_t guard;		/* see start_guard(); or 0 */
	bool begun;		/* it is suspended, though perhaps by another command */
	bool kills;
	uint64_t watched;	/* its GPID, if the checkpoint must have all its signals */
} held;

/*
 * Start a child that resumes the process if SIGKILL ends this command. It has its own session, so
 * that a signal to the process group spares it. The checkpoint goes on if there can be no child.
 */
static void start_guard(void)
{
	char reason[CTM_REASON_MAX];
	struct pollfd command = { .fd = (int)syscall(SYS_pidfd_open, getpid(), 0), .events = POLLIN };
	int kept[] = { command.fd, held.device };
	pid_t pid = command.fd < 0 ? -1 : fork();
	sigset_t all;

	if (!pid) {
		sigfillset(&all);
		sigprocmask(SIG_BLOCK, &all, NULL);
		setsid();
		close_all_but(kept, 2);
		while (poll(&command, 1, -1) < 0 && errno == EINTR)
			;
		_exit(!!continuum_resume(held.device, held.gpid, reason));
	}
	held.guard = pid < 0 ? 0 : pid;
	close(command.fd);
}

static void forget_held(void)
{
	pid_t guard = held.guard;

	held.gpid = 0;
	held.guard = 0;
	if (guard && !kill(guard, SIGKILL))
		waitpid(guard, NULL, 0);
}

static void release_held(void)
{
	char reason[CTM_REASON_MAX];

	if (held.gpid)
		continuum_resume(held.device, held.gpid, reason);
	forget_held();
}

static void release_and_die(int sig)
{
	release_held();
	signal(sig, SIG_DFL);
	raise(sig);
}

static int hold(uint64_t gpid, const char *name)
{
	char reason[CTM_REASON_MAX] = "";
	struct ctm_info info;
	int error;

	held.begun = true;
	held.device = open_device();
	if (held.device < 0)
		return exit_status_of(held.device) == DENIED ? DENIED : FAILED;
	if (!continuum_info(held.device, 0, &info) && info.gpid == gpid)
		return fail(-EINVAL, "%s: a process cannot make its own checkpoint", name);
	error = continuum_info(held.device, gpid, &info);
	if (!error && info.state != CTM_STATE_SUSPENDED) {
		held.gpid = gpid;
		start_guard();
		catch_fatal_signals(release_and_die);
		error = continuum_suspend(held.device, gpid, reason);
	}
	return error ? fail(error, "%s: %s", name, process_cause(error, reason)) : DONE;
}

static int check_held(uint64_t gpid, const char *name)
{
	struct ctm_info info;

	if (continuum_info(held.device, gpid, &info) || info.state != CTM_STATE_RUNNING)
		return DONE;
	return fail(-EAGAIN, "%s: it was resumed during the checkpoint", name);
}

static int call_watched(unsigned long request, uint32_t flags)
{
	struct ctm_target arg = { .size = sizeof(arg), .flags = flags, .gpid = held.watched };

	return held.watched && ioctl(held.device, request, &arg) ? -errno : 0;
}

/* Wait for the exit record, so that the checkpoint can be restored at once. */
static int kill_held(uint64_t gpid, const char *name)
{
	int error = call_watched(CTM_IOC_DESTROY, CTM_TARGET_IF_SAVED);
	char reason[CTM_REASON_MAX] = "";
	struct ctm_wait record;

	if (error == -ESTALE)
		return AGAIN;
	forget_held();
	/* Only this call keeps the home from restarting a protected process. */
	error = error ?: continuum_destroy(held.device, gpid, reason);
	if (error && error != -ESRCH)
		return fail(error, "%s: the checkpoint is complete, but the process stays suspended: %s", name,
			    process_cause(error, reason));
	continuum_wait(held.device, gpid, 0, &record);
	return DONE;
}

/* ---- atomic file creation ---- */

/*
 * The temporary files next to the target: the dump, the annex, the compressed copy of both, and a link
 * to the file that it replaces. They are global because a signal handler removes them.
 */
static char dumped[PATH_MAX], annex[PATH_MAX], unfinished[PATH_MAX], older[PATH_MAX];
static bool replaces;

static void remove_unfinished(int sig)
{
	unlink(dumped);
	unlink(annex);
	unlink(unfinished);
	unlink(older);
	release_and_die(sig);
}

/* Return: a descriptor or -errno */
static int file_create(const char *path, char temporary[PATH_MAX])
{
	int fd;

	if (snprintf(temporary, PATH_MAX, "%s" UNFINISHED_INFIX "XXXXXX", path) >= PATH_MAX)
		return -ENAMETOOLONG;
	fd = mkostemp(temporary, O_CLOEXEC);
	if (fd < 0)
		return -errno;
	catch_fatal_signals(remove_unfinished);
	return fd;
}

/* NFS reports a full disk only now, and would give zeros for what it has failed to write. */
static int check_written(int fd)
{
	return mounts_is_network(fd) && fdatasync(fd) ? -errno : 0;
}

/* Make the new directory entry durable too. */
static int sync_parent(const char *path)
{
	char copy[PATH_MAX];
	int fd, error = 0;

	snprintf(copy, sizeof(copy), "%s", path);
	fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	if (fsync(fd) && errno != EINVAL)
		error = -errno;
	close(fd);
	return error;
}

/* Only the kill tells if the new file has all signals, so keep the one that it replaces until then. */
static void link_older(const char *path)
{
	int fd = file_create(path, older);

	close(fd);
	if (fd < 0 || unlink(older) || link(path, older))
		older[0] = '\0';
	replaces = !access(path, F_OK);
}

/* If the file system has no hard links, a checkpoint that lacks a signal is better than none. */
static void withdraw_file(const char *path)
{
	if (replaces ? !rename(older, path) : !unlink(path))
		sync_parent(path);
}

/* Return -ERESTART if the process has got a signal, and must be saved again. */
static int file_finish(int fd, const char *path, int error)
{
	if (!error && fsync(fd))
		error = -errno;
	if (close(fd) && !error)
		error = -errno;
	if (!error && held.watched)
		link_older(path);
	if (!error && call_watched(CTM_IOC_SUSPEND, CTM_TARGET_IF_SAVED) == -ESTALE)
		error = -ERESTART;
	if (!error && rename(unfinished, path))
		error = -errno;
	if (error)
		unlink(unfinished);
	else
		error = sync_parent(path);
	return error;
}

/* ---- temporary files ---- */

static struct {
	bool skipped, went_on;
	struct image_file store;
} temporary = { .store.fd = -1 };

/* Return a stream with the data of the reply, or -errno. */
static int ask_home(uint32_t type, uint64_t gpid, uint64_t room, struct call_reply *reply)
{
	struct call_request request = { .type = type, .gpid = gpid, .offset = room };
	struct ctm_info info;
	int device = continuum_open(), error = continuum_info(device, gpid, &info), stream;

	close(device);
	stream = error ? -ENODATA : call_open(info.home);
	error = stream < 0 ? 0 : call_ask(stream, &request, reply);
	if (error)
		close(stream);
	return error ?: stream;
}

/* Return 1 if the process has temporary files, 0 if it has none, or -errno. */
static int find_temporary(uint64_t gpid)
{
	struct call_reply reply;
	int found = temporary.skipped ? 0 : temporary_annex_is_needed(gpid), stream;

	if (found >= 0)
		return found;
	stream = ask_home(CALL_HAS_ANNEX, gpid, 0, &reply);
	if (stream < 0)
		return stream == -ENODATA ? 0 : stream;
	close(stream);
	return 1;
}

static int fetch_temporary(uint64_t gpid, int fd, char lost[PATH_MAX])
{
	uint64_t room = temporary_annex_room(fd);
	struct call_reply reply;
	int stream, error;

	if (temporary_annex_is_needed(gpid) >= 0)
		return temporary_annex_write(gpid, fd, room, lost);
	stream = ask_home(CALL_ANNEX, gpid, room, &reply);
	if (stream < 0)
		return stream;
	snprintf(lost, PATH_MAX, "%.*s", (int)sizeof(reply.reason), reply.reason);
	error = copy_full(fd, stream, reply.length);
	close(stream);
	return error;
}

static int write_annex(const struct ctm_checkpoint *c, const char *name, const char *path)
{
	int fd = path ? file_create(path, annex) : memfd_create("annex", MFD_CLOEXEC);
	int error = fd >= 0 ? 0 : path ? fd : -errno;
	char lost[PATH_MAX] = "";

	image_file_init(&temporary.store, fd);
	error = error ?: fetch_temporary(c->gpid, fd, lost) ?: check_written(fd);
	if (error)
		return fail(error, "%s: its temporary files cannot be saved (see --skip-temporary): %s",
			    name, strerror(-error));
	if (check_held(c->gpid, name))
		return FAILED;
	if (lost[0])
		fprintf(stderr,
			"continuumctl: the temporary file %s cannot be saved, so a restore needs it to be there\n",
			printable_path(lost));
	return DONE;
}

/* The process has just been dumped, for the file @path or else for blocks. */
static int copy_temporary(const struct ctm_checkpoint *c, const char *name, const char *path)
{
	int found = find_temporary(c->gpid), status = DONE;

	if (found > 0)
		status = held.begun ? write_annex(c, name, path) : AGAIN;
	else if (found)
		fprintf(stderr,
			"continuumctl: %s: its home does not answer (%s), so the checkpoint lacks the temporary files that it has closed\n",
			name, strerror(-found));
	temporary.went_on = held.gpid && !held.kills;
	if (temporary.went_on)
		release_held();
	return status;
}

/* ---- copying the image from the kernel, or from another node ---- */

/* The kernel release of the host, if that is another node. */
static char host_kernel[64];

static int read_whole(int fd, void *to, size_t length)
{
	ssize_t got = read_full(fd, to, length);

	return got < 0 ? (int)got : (size_t)got < length ? -ENODATA : 0;
}

static int copy_record(struct image_writer *w, int device, char *buffer)
{
	struct ctm_rec *rec = (void *)buffer;
	uint32_t count = 0;
	int error = read_whole(device, rec, sizeof(*rec));

	if (!error && rec->len > CTM_REC_MAX - sizeof(*rec))
		error = -EBADMSG;
	if (!error)
		error = read_whole(device, rec + 1, rec->len);
	if (!error)
		error = image_write_record(w, rec) ?: saved_ipc_scan(rec);
	if (error || rec->type != CTM_REC_PAGES)
		return error;
	count = ((struct ctm_rec_pages *)(rec + 1))->count;
	if (count > CTM_PAGES_MAX)
		return -EBADMSG;
	error = read_whole(device, buffer, (size_t)count * CTM_PAGE);
	return error ? error : image_write_pages(w, buffer, (size_t)count * CTM_PAGE);
}

static int copy_sum(struct image_writer *w, int device)
{
	struct ctm_checkpoint_sum sum;
	int error = read_whole(device, &sum, sizeof(sum));

	return error ? error : image_written(w, &sum);
}

void checkpoint_fill_head(struct image_head *head, const struct ctm_checkpoint *c)
{
	struct ctm_forward forward;
	int device = continuum_open();
	struct ctm_info info;
	struct timespec now;
	struct utsname names;

	memset(head, 0, sizeof(*head));
	clock_gettime(CLOCK_REALTIME, &now);
	uname(&names);
	head->made_ns = now.tv_sec * 1000000000ll + now.tv_nsec;
	head->boot = read_boot_id();
	head->gpid = c->gpid;
	head->epoch = c->epoch;
	head->uid = c->uid;
	head->gid = c->gid;
	head->threads = c->threads;
	head->ttl = c->ttl;
	head->lease_ms = c->lease_ms;
	head->abi_len = c->abi_len > sizeof(head->abi) ? 0 : c->abi_len;
	memcpy(head->abi, c->abi, sizeof(head->abi));
	snprintf(head->comm, sizeof(head->comm), "%.15s", c->comm);
	continuum_where(c->gpid, &forward);
	snprintf(head->home, sizeof(head->home), "%.63s",
		 forward.tenure ? forward.issuer : c->home_name);
	snprintf(head->kernel, sizeof(head->kernel), "%.63s", host_kernel[0] ? host_kernel : names.release);
	snprintf(head->machine, sizeof(head->machine), "%.15s", names.machine);
	if (!continuum_info(device, c->gpid, &info)) {
		snprintf(head->host, sizeof(head->host), "%.63s", info.host_name);
		head->protect_ms = info.protect_ms;
	}
	close(device);
}

static int copy_image(int device, struct image_place *place, const struct ctm_checkpoint *c)
{
	char *buffer = aligned_alloc(CTM_PAGE, IMAGE_BUFFER);
	struct image_writer w;
	struct image_head head;
	int error = 0;

	if (!buffer)
		return -ENOMEM;
	image_write_begin(&w, place);
	for (uint64_t i = 0; i < c->records && !error; i++)
		error = c->flags & CTM_CHECKPOINT_FILE ? copy_sum(&w, device) : copy_record(&w, device, buffer);
	checkpoint_fill_head(&head, c);
	head.went_on = temporary.went_on;
	w.annex = temporary.store.fd < 0 ? NULL : &temporary.store;
	if (!error && w.at != c->bytes)
		error = -EBADMSG;
	if (!error)
		error = image_write_end(&w, &head);
	image_write_free(&w);
	free(buffer);
	return error;
}

static const char *place_cause(const struct image_place *place, int error)
{
	return place->why[0] ? place->why : strerror(-error);
}

/* Have the host dump the process. On success, @device becomes the stream with the image. */
static int dump_on_host(int device, uint64_t gpid, struct ctm_checkpoint *c)
{
	struct call_request request = { .type = CALL_CHECKPOINT, .gpid = gpid };
	struct call_checkpoint head;
	struct call_reply reply = { 0 };
	struct ctm_info info;
	int stream, error = continuum_info(device, gpid, &info);

	c->reason[0] = '\0';
	if (error)
		return error;
	stream = call_open(info.host);
	error = stream < 0 ? stream : call_ask(stream, &request, &reply) ?: read_whole(stream, &head, sizeof(head));
	if (!error && dup2(stream, device) < 0)
		error = -errno;
	if (stream >= 0)
		close(stream);
	if (!error) {
		*c = head.result;
		c->flags = 0;
		snprintf(host_kernel, sizeof(host_kernel), "%.63s", head.kernel);
	} else if (is_outage(error) && !reply.reason[0]) {
		snprintf(c->reason, sizeof(c->reason), "continuumd on its host %.63s does not answer", info.host_name);
	} else {
		strcpy(c->reason, reply.reason);
	}
	return error;
}

/* Dump into the memory of the host's module. */
static int dump(int device, uint64_t gpid, struct ctm_checkpoint *c)
{
	int error = continuum_checkpoint(device, gpid, c);

	for (int tries = 0; error == -EREMOTE && tries < 3; tries++)	/* it may be migrating */
		error = dump_on_host(device, gpid, c);
	return error;
}

static bool is_file_error(int error, const struct ctm_checkpoint *c)
{
	return !c->reason[0] && (error == -ENOSPC || error == -EDQUOT || error == -EFBIG || error == -EIO);
}

/* The process believes in the files that it has closed, so they must be on disk before the checkpoint is. */
static void sync_closed_files(bool on_clusters)
{
	int error = on_clusters ? reboot_sync_clusters() : 0;

	error = reboot_sync_disks() ?: error;
	if (error)		/* it may be any disk, so that is no reason to lose the job */
		fprintf(stderr,
			"continuumctl: a disk of this node cannot be written (%s); files that the process has closed there may be incomplete\n",
			strerror(-error));
}

/* The process runs again by now, so compressing adds nothing to its pause. */
static int compress_to(struct image_file *plain, const char *path)
{
	int fd = file_create(path, unfinished);
	struct image_file packed;
	int error;

	if (fd < 0)
		return fd;
	image_file_init(&packed, fd);
	/* The uncompressed dump need not reach the disk. */
	error = image_zstd_pack(plain, &packed.place) ?: ftruncate(plain->fd, 0) ? -errno : 0;
	/* A shutdown unmounts cluster file systems, and has no time to wait for each job. */
	if (!error)
		sync_closed_files(!path_is_within(path, PARK_DIR));
	return file_finish(fd, path, error);
}

static bool unless_terminated;

/* systemd signals all processes of a unit. The job would give up its work when it is restored. */
static int check_terminated(const struct ctm_checkpoint *c, const char *name)
{
	return !unless_terminated || !c->terminated ? DONE :
	       fail(-ECANCELED, "%s: it has just got SIGTERM; signal only batch (KillMode=mixed)",
		    name);
}

/* Let the module write the dump directly into @fd, after the space for the header. */
static int dump_directly(int device, uint64_t gpid, int fd, struct ctm_checkpoint *c)
{
	int error = lseek(fd, sizeof(struct image_head), SEEK_SET) < 0 ? -EXDEV :
		    continuum_checkpoint_to(device, gpid, fd, c), fresh;

	if (error || !(error = check_written(fd)))
		return error;
	fresh = continuum_open();	/* @device holds the checksums of this dump */
	dup3(fresh, device, O_CLOEXEC);
	close(fresh);
	return error;
}

/* Return a file without a name on another disk than that of @fd, or -1. */
static int open_spare(int fd)
{
	int spare = open(SPARE_DIR, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	struct stat first, st;
	struct statfs fs;

	if (!fstat(spare, &st) && !fstat(fd, &first) && st.st_dev != first.st_dev &&
	    !fstatfs(spare, &fs) && fs.f_type != TMPFS_MAGIC)
		return spare;
	close(spare);
	return -1;
}

static bool has_room(int fd, uint64_t bytes)
{
	struct statfs fs;

	return fstatfs(fd, &fs) || !fs.f_blocks || fs.f_bavail * (uint64_t)fs.f_bsize > bytes;
}

/*
 * The dump is not compressed yet. If it does not fit into @fd, or if the module does not write to
 * that file system, a file on this node's disk takes the place of @fd. The last resort is memory.
 */
static int dump_to_file(int device, uint64_t gpid, const char *path, int fd, struct ctm_checkpoint *c)
{
	int spare = path_is_within(path, PARK_DIR) ? -1 : open_spare(fd);
	int error = dump_directly(device, gpid, fd, c);
	bool untrusted = error == -EXDEV, moves = false;

	if (spare >= 0 && (untrusted || (is_file_error(error, c) && error != -EIO && !ftruncate(fd, 0)))) {
		error = dump_directly(device, gpid, spare, c);
		moves = !error;
	}
	if (error == -EXDEV || error == -EREMOTE || (untrusted && is_file_error(error, c))) {
		error = dump(device, gpid, c);
		moves = !error && spare >= 0 && !has_room(fd, c->bytes);
	}
	if (moves && dup3(spare, fd, O_CLOEXEC) < 0)
		error = -errno;
	close(spare);
	return error;
}

static int save_file(int device, uint64_t gpid, const char *name, const char *path, struct ctm_checkpoint *c)
{
	const char *why = irreplaceable(path);
	struct image_file file;
	int fd, error, status;

	if (why)
		return fail(-EEXIST, "%s: %s", path, why);
	fd = file_create(path, dumped);
	if (fd < 0)
		return fail(fd, "%s: %s", path, strerror(-fd));
	image_file_init(&file, fd);
	error = dump_to_file(device, gpid, path, fd, c);
	if (error && !is_file_error(error, c))
		status = fail(error, "%s: %s", name, process_cause(error, c->reason));
	else
		status = error ? DONE :
			 check_terminated(c, name) ?: copy_temporary(c, name, path);
	if (!status) {
		error = error ?: copy_image(device, &file.place, c) ?: check_written(fd) ?:
			saved_files_sync(&file.place) ?: compress_to(&file, path);
		status = error == -ERESTART ? AGAIN :
			 error ? fail(error, "%s: %s", path, place_cause(&file.place, error)) : DONE;
	}
	close(fd);
	unlink(dumped);
	unlink(annex);
	return status;
}

/* ---- storing in blocks, all or nothing ---- */

static volatile sig_atomic_t stopped;	/* the signal that interrupted us, or 0 */
static uint8_t index_name[CTM_BLOCK_NAME];	/* of the checkpoint that has been stored */

static void on_stop(int sig)
{
	stopped = sig;
}

static int abandon_blocks(struct image_blocks *blocks, const char *gpid, int error)
{
	int status = fail(error, "%s: %s", gpid, place_cause(&blocks->place, error));
	uint32_t left = image_blocks_abandon(blocks);

	if (left)
		fprintf(stderr, "continuumctl: %s: %u %s could not be removed after the failure\n", gpid, left,
			left == 1 ? "block" : "blocks");
	if (stopped)
		release_and_die(stopped);
	return status;
}

static int save_blocks(int device, const struct ctm_checkpoint *c, const char *gpid)
{
	/* the first descriptor is busy with the image */
	int store = open_device(), error, status = DONE;
	char text[CONTINUUM_BLOCK_TEXT];
	struct image_blocks blocks;

	if (store < 0)
		return FAILED;
	catch_fatal_signals(on_stop);
	error = image_blocks_create(&blocks, store);
	blocks.stop = &stopped;
	if (!error)
		error = copy_image(device, &blocks.place, c);
	if (!error) {
		sync_closed_files(true);
		error = image_blocks_finish(&blocks, index_name);
	}
	if (error)
		status = abandon_blocks(&blocks, gpid, error);
	else if (blocks.degraded)
		fprintf(stderr, "continuumctl: %s: degraded: there are not enough nodes for all copies\n",
			continuum_block_print(index_name, text));
	image_blocks_free(&blocks);
	close(store);
	return status;
}

/* ---- checkpoint ---- */

/* Parse "GPID FILE" or "GPID --blocks". @path is NULL for blocks. Return: DONE or USAGE. */
static int parse_checkpoint(int argc, char **argv, const char **gpid, const char **path)
{
	static const struct option longs[] = {
		{ "blocks", no_argument, NULL, 'b' },
		{ "kill", no_argument, NULL, 'k' },
		{ "skip-temporary", no_argument, NULL, 't' },
		{ "unless-terminated", no_argument, NULL, 'u' },
		{ 0 }
	};
	bool blocks = false;
	int option;

	while ((option = next_option(argc, argv, "", longs)) > 0) {
		blocks |= option == 'b';
		held.kills |= option == 'k';
		temporary.skipped |= option == 't';
		unless_terminated |= option == 'u';
	}
	if (option < 0)
		return USAGE;
	*gpid = argv[optind];
	if (argc - optind < 2 - blocks)
		return usage_error(argc == optind ? "missing GPID" : "missing file or --blocks");
	if (argc - optind > 2 - blocks)
		return usage_error("unexpected argument \"%s\"", argv[optind + 2 - blocks]);
	*path = blocks ? NULL : argv[optind + 1];
	return DONE;
}

static void print_saved(const struct ctm_checkpoint *c, const char *gpid, const char *path)
{
	struct json_object *object = outcome();
	char id[CONTINUUM_BLOCK_TEXT];

	continuum_block_print(index_name, id);
	if (object) {
		json_add_text(object, "gpid", gpid);
		if (path)
			json_add_path(object, "file", path);
		else
			json_add_text(object, "blocks", id);
		json_add_number(object, "bytes", c->bytes);
		json_add_number(object, "pages", c->pages);
	} else if (path) {
		printf("%s %s bytes=%" PRIu64 " pages=%" PRIu64 "\n", gpid, path,
		       (uint64_t)c->bytes, (uint64_t)c->pages);
	} else {
		puts(id);
	}
	if (!path && (fflush(stdout) || ferror(stdout)))	/* the process may be gone */
		fprintf(stderr, "continuumctl: %s: its checkpoint is %s\n", gpid, id);
}

static int save(uint64_t gpid, const char *name, const char *path, struct ctm_checkpoint *c)
{
	int device = open_device(), error, status;

	if (device < 0)
		return exit_status_of(device) == DENIED ? DENIED : FAILED;
	if (path)
		status = save_file(device, gpid, name, path, c);
	else if ((error = dump(device, gpid, c)))
		status = fail(error, "%s: %s", name, process_cause(error, c->reason));
	else
		status = check_terminated(c, name) ?: copy_temporary(c, name, NULL) ?:
			 save_blocks(device, c, name);
	if (!status && !held.watched)
		saved_journal_confirm(device, gpid);
	close(temporary.store.fd);
	temporary.store.fd = -1;
	close(device);
	return status;
}

static bool is_home_of(const struct ctm_checkpoint *c)
{
	struct ctm_forward forward;
	struct node self;

	return !cluster_survey(&self, NULL) && self.id == continuum_where(c->gpid, &forward);
}

/* A restore takes this checkpoint for the last state of the process, so a stale one must go. */
static int try_save_and_kill(uint64_t gpid, const char *name, const char *path)
{
	struct ctm_checkpoint c;
	int status;

	saved_ipc_free();
	call_watched(CTM_IOC_SUSPEND, CTM_TARGET_SAVING);
	status = save(gpid, name, path, &c);
	if (status)
		return status;
	status = (held.watched ? DONE : check_held(gpid, name)) ?: kill_held(gpid, name);
	if (status != AGAIN && held.watched)	/* the older checkpoint has needed its journal */
		saved_journal_confirm(held.device, gpid);
	if (!status && is_home_of(&c))
		saved_ipc_remove(c.uid);
	if (status == AGAIN && path)
		withdraw_file(path);
	else if (status == AGAIN)
		image_blocks_discard(held.device, 0, index_name);
	else if (!status || !path)
		print_saved(&c, name, path);
	return status;
}

static int save_and_kill(uint64_t gpid, const char *name, const char *path)
{
	/* Under batch, the signals that come now are a scheduler's, and are to end only this run. */
	held.watched = unless_terminated ? 0 : gpid;
	for (int i = 0; i < KILL_TRIES; i++) {
		int status = try_save_and_kill(gpid, name, path);

		unlink(older);
		if (status != AGAIN)
			return status;
		if (check_held(gpid, name))
			return FAILED;
	}
	return fail(-EAGAIN, "%s: it is not killed, because it keeps getting signals that the checkpoint would lack",
		    name);
}

static int save_and_go_on(uint64_t gpid, const char *name, const char *path)
{
	struct ctm_checkpoint c;
	int status = find_temporary(gpid) > 0 ? AGAIN : save(gpid, name, path, &c);

	if (status == AGAIN)
		status = hold(gpid, name) ?: save(gpid, name, path, &c);
	if (!status)
		print_saved(&c, name, path);
	return status;
}

int command_checkpoint(int argc, char **argv)
{
	const char *path = NULL, *name = NULL;
	uint64_t gpid;
	int status = parse_checkpoint(argc, argv, &name, &path) ?: parse_gpid(name, &gpid);

	if (status)
		return status;
	status = held.kills ? hold(gpid, name) ?: save_and_kill(gpid, name, path) :
			      save_and_go_on(gpid, name, path);
	release_held();
	return status;
}

/* ---- image ---- */

/* Read and validate every record and every page, and summarise them in @d. */
static int digest_image(struct image_reader *r, struct digest *d)
{
	void *buffer = aligned_alloc(CTM_PAGE, IMAGE_BUFFER);
	int more = buffer ? 1 : -ENOMEM;

	while (more > 0 && (more = image_next(r, buffer)) > 0) {
		long pages;

		digest_record(d, buffer);
		pages = image_pages(r, buffer);
		if (pages < 0)
			more = (int)pages;
	}
	more = more ?: image_check_annex(r, buffer);
	free(buffer);
	return more;
}

static const char *head_gpid(const struct image_head *head, char text[CONTINUUM_GPID_MAX])
{
	char node[CTM_NAME_MAX];

	snprintf(text, CONTINUUM_GPID_MAX, "%s.%u",
		 node_text(head->home, CTM_GPID_NODE(head->gpid), node), CTM_GPID_SEQ(head->gpid));
	return text;
}

static void made_text(const struct image_head *head, char text[32])
{
	time_t seconds = head->made_ns / 1000000000ll;
	struct tm tm;

	if (!gmtime_r(&seconds, &tm) || !strftime(text, 32, "%Y-%m-%dT%H:%M:%SZ", &tm))
		strcpy(text, "?");
}

static void print_image_json(const struct image_head *h, const struct digest *d)
{
	struct json_object *object = json_object_new_object();
	char gpid[CONTINUUM_GPID_MAX], made[32];

	made_text(h, made);
	json_add_number(object, "version", h->version);
	json_add_number(object, "image_version", h->image_version);
	json_add_text(object, "gpid", head_gpid(h, gpid));
	json_add_number(object, "epoch", h->epoch);
	json_add_text(object, "comm", h->comm);
	json_add_text(object, "exe", d->exe);
	json_add_text(object, "cwd", d->cwd);
	json_add_number(object, "uid", h->uid);
	json_add_number(object, "gid", h->gid);
	json_add_text(object, "host", h->host);
	json_add_text(object, "made", made);
	json_add_text(object, "machine", h->machine);
	json_add_text(object, "kernel", h->kernel);
	json_add_text(object, "vdso", d->vdso);
	json_add_number(object, "threads", h->threads);
	json_add_bool(object, "terminal", d->terminal);
	json_add_number(object, "ttl", h->ttl);
	json_add_number(object, "lease_ms", h->lease_ms);
	json_add_number(object, "protect_ms", h->protect_ms);
	json_add_number(object, "records", h->records);
	json_add_number(object, "pages", h->pages);
	json_add_number(object, "bytes", h->bytes);
	json_add_number(object, "temporary_bytes", h->annex_bytes);
	json_add_number(object, "areas", d->areas);
	json_add_number(object, "area_bytes", d->area_bytes);
	json_add_number(object, "signals", d->signals);
	json_add_number(object, "cpu_ms", d->cpu_ns / 1000000);
	json_add_number(object, "semaphores", d->semaphores);
	json_object_object_add(object, "files", json_object_get(d->files));
	json_object_object_add(object, "members", json_object_get(d->members));
	json_print(object);
}

static void print_files(struct json_object *files)
{
	for (size_t i = 0; i < json_object_array_length(files); i++) {
		struct json_object *file = json_object_array_get_idx(files, i), *kind, *path, *fds;

		json_object_object_get_ex(file, "kind", &kind);
		json_object_object_get_ex(file, "path", &path);
		json_object_object_get_ex(file, "fds", &fds);
		for (size_t k = 0; k < json_object_array_length(fds); k++)
			printf("fd %-8d %s %s\n",
			       json_object_get_int(json_object_array_get_idx(fds, k)),
			       json_object_get_string(kind), json_object_get_string(path));
	}
}

static void print_members(struct json_object *members)
{
	char text[PATH_MAX + 128];

	for (size_t i = 0; i < json_object_array_length(members); i++)
		printf("pid %s\n", digest_member_text(json_object_array_get_idx(members, i), text,
						       sizeof(text)));
}

static void print_image(const struct image_head *h, const struct digest *d)
{
	char gpid[CONTINUUM_GPID_MAX], made[32], size[16], areas[16];

	made_text(h, made);
	printf("process     %s (%s, uid %u, epoch %u)\n", head_gpid(h, gpid), h->comm, h->uid, h->epoch);
	printf("program     %s\n", d->exe);
	printf("directory   %s\n", d->cwd);
	printf("made        %s on %s, Linux %s, %s\n", made, h->host, h->kernel, h->machine);
	printf("vdso        %s\n", d->vdso);
	printf("format      %u, image %u\n", h->version, h->image_version);
	printf("threads     %u%s\n", h->threads, d->terminal ? ", with a terminal" : "");
	printf("CPU time    %" PRIu64 " ms\n", d->cpu_ns / 1000000);
	printf("memory      %s in %" PRIu64 " areas, %" PRIu64 " pages in the image\n",
	       size_text(d->area_bytes, areas), d->areas, h->pages);
	printf("image       %s, %" PRIu64 " records, whole\n", size_text(h->bytes, size), h->records);
	if (h->annex_bytes)
		printf("temporary   %s of files\n", size_text(h->annex_bytes, size));
	print_members(d->members);
	print_files(d->files);
}

/* The file is untrusted input, so sanitise its strings before printing them. */
static void clean_head(struct image_head *h)
{
	text_clean(h->comm);
	text_clean(h->home);
	text_clean(h->host);
	text_clean(h->kernel);
}

int command_image(int argc, char **argv)
{
	static const struct option longs[] = {
		{ "blocks", required_argument, NULL, 'b' },
		{ 0 }
	};
	const char *name, *blocks = NULL;
	struct digest d;
	struct image_source source;
	bool json = false;
	int option, error, status;

	while ((option = next_option(argc, argv, "j", longs)) > 0) {
		json |= option == 'j';
		blocks = option == 'b' ? optarg : blocks;
	}
	status = option < 0 ? USAGE : image_source_argument(argc, argv, blocks, &name);
	if (status)
		return status;
	error = image_source_open(&source, name, blocks);
	digest_init(&d);
	if (!error)
		error = digest_image(&source.reader, &d);
	if (!error)
		clean_head(&source.reader.head);
	if (error)
		status = fail(error, "%s: %s", name, source.reader.why);
	else
		(json ? print_image_json : print_image)(&source.reader.head, &d);
	image_source_close(&source);
	digest_free(&d);
	return status;
}
