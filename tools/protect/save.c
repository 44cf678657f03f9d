// SPDX-License-Identifier: GPL-2.0
/*
 * The duty of the host: make a checkpoint at each interval.
 *
 * As in a pre-copy migration, changed pages are stored in rounds while the job runs. The last few,
 * and the image, go to a spool while it is frozen. So the job never waits for the store.
 *
 * A chain is folded by starting a new one from the job's memory. That costs less than reading the
 * old one, and replaces any piece that has been damaged.
 */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#include <sys/sysinfo.h>
#include <time.h>

#include "common/homefs.h"
#include "common/reboot.h"
#include "continuumctl/cmd/checkpoint.h"
#include "continuumctl/cmd/saved_journal.h"
#include "continuumctl/util/call.h"
#include "continuumctl/util/libexec.h"
#include "continuumctl/util/output.h"
#include "continuumd/log.h"
#include "files.h"
#include "job.h"
#include "lib/cluster.h"
#include "will.h"

#define FROZEN_BYTES	(2u << 20)	/* of changed pages that are worth no further round */
#define ROUNDS_MAX	8
#define FUTILE_BYTES	(16u << 20)	/* a smaller round may be stored in vain */
#define FUTILE_SKIPS	16		/* checkpoints without rounds, before they are tried again */
#define CHAIN_PIECES	100
#define PIPE_BYTES	(1 << 20)
#define SWEEP_NS	(600 * NS_PER_S)
#define OVERFLOW_NS	(300 * NS_PER_S)
#define RETRY_MS	250
#define LOOK_MS		250
#define ASK_MS		5000		/* between questions to home, whether a checkpoint is due */
#define REST_FACTOR	20		/* such early ones take at most a 20th of the time */
#define BLOCKS_FACTOR	3		/* the same if the last one may be lost */
#define FAILURES_TOLD	3		/* a shell often has a descriptor for just a moment */
#define PATIENCE_NS	(30 * NS_PER_S)	/* with what usually passes, such as a migration */
#define STALL_NS	(10 * NS_PER_S)	/* a longer step mostly waits for a store or a disk */
#define PROVEN_NS	(600 * NS_PER_S) /* after this time, the last restart no longer counts */
#define PROVEN_INTERVALS 3

/* A chain, and the module's stream that it holds. */
static struct {
	int device;			/* -1: there is none */
	struct storage store;
	struct chain chain;
	struct job_files files;
	uint64_t base_rss;		/* the job's memory at the chain's base */
	uint64_t least_base;		/* the stored bytes of that base, with each page once */
	uint64_t first_round;		/* those of the first round of this checkpoint's base, or 0 */
	uint64_t members;		/* see sum_members() */
	uint32_t windows;
	bool untracked;			/* tracking has failed for this job */
	bool scanned;			/* @call has figures */
	struct ctm_increment call;
	uint64_t pause_ns;		/* the longest one of this checkpoint */
} series = { .device = -1, .chain.store = &series.store };

static _Atomic uint64_t progress_ns;	/* of the checkpoint that is being made; else 0 */
static unsigned int without_rounds;	/* that many of the next checkpoints */
/* A restart takes these from the checkpoint. A new home may lack the journal since the last one. */
static struct settings {
	uint32_t lease_ms, pin, home;
} saved_settings;
static bool saved_suspended;		/* the job was suspended at its last checkpoint */
static uint64_t unexpected_bytes;	/* of the last image: removed and mapped files are not in the RSS */
static uint64_t overflowed_until;	/* a step has recently not fitted into a spool on the disk */
static uint64_t stalled_ns;		/* how long it has waited without progress */

static void note_progress(void)
{
	uint64_t now = clock_ns(CLOCK_MONOTONIC);

	if (progress_ns && now > progress_ns + STALL_NS)
		stalled_ns += now - progress_ns - STALL_NS;
	progress_ns = now;
}

static void end_series(void)
{
	if (series.device >= 0)
		close(series.device);
	series.device = -1;
	series.windows = 0;
	series.scanned = false;
	store_close(&series.store);
	chain_free(&series.chain);
	files_free(&series.files);
}

/* ---- from the module to the chain ---- */

/* Other nodes can write a user's checkpoint, so the policy for migrations applies to its restart. */
static bool needs_allow_root(const struct ctm_rec *rec)
{
	const struct ctm_rec_creds *c = (const void *)(rec + 1);
	const struct ctm_entry *entry = &job.known.entry;

	return (rec->type == CTM_REC_CREDS || rec->type == CTM_REC_OTHER_CREDS) &&
	       (entry->uid || entry->confinement.uid) &&
	       (!c->ruid || !c->euid || !c->suid || !c->fsuid || c->cap_permitted);
}

static bool allows_root(void)
{
	struct node node;

	return cluster_survey(&node, NULL) ? job.config.allow_root : node.allow_root;
}

/* Find now what would stop the restart. */
static int check_record(struct ctm_image_state *check, const struct ctm_rec *rec)
{
	const char *why;

	if (ctm_image_check(check, rec, (uint32_t)sizeof(*rec) + rec->len, &why))
		return job_fail(-EBADMSG, "bad image: record of type %u: %s", rec->type, why);
	if (needs_allow_root(rec) && !allows_root())
		return job_fail(-EPERM, "it has a capability or root's id, so its restart needs allow_root");
	return 0;
}

static int read_exactly(int fd, void *to, size_t length)
{
	return read_full(fd, to, length) == (ssize_t)length ? 0 :
	       job_fail(-ENODATA, "its memory could not be read");
}

static int store_record(int fd, const struct ctm_rec *rec)
{
	static char pages[IMAGE_BUFFER];
	size_t kept = record_kept(rec), inside = sizeof(*rec) + rec->len - kept;
	uint64_t count = record_pages(rec);
	int error = 0;

	if (count > CTM_PAGES_MAX)
		return job_fail(-EBADMSG, "bad image: too many pages in a record");
	if (inside) {
		memcpy(pages, (const char *)rec + kept, inside);
		memset(pages + inside, 0, count * CTM_PAGE - inside);
	} else {
		error = read_exactly(fd, pages, count * CTM_PAGE);
	}
	if (!error && count)
		error = chain_add_pages(&series.chain, pages, count);
	series.windows += rec->type == CTM_REC_WINDOW;
	return error ?: chain_put(&series.chain, PART_RECORD, rec, kept);
}

/* Store what the module has written to @fd, but an image only if it is @whole. */
static int store_stream(int fd, bool whole)
{
	static uint64_t buffer[CTM_REC_MAX / sizeof(uint64_t)];
	struct ctm_rec *rec = (void *)buffer;
	struct ctm_image_state check = { 0 };
	bool in_image = false;
	int error = 0;
	ssize_t got;

	while (!error && (got = read_full(fd, rec, sizeof(*rec)))) {
		if (got != sizeof(*rec)) {
			error = job_fail(got < 0 ? (int)got : -EIO, "its pages cannot be read back");
			break;
		}
		in_image |= rec->type == CTM_REC_HEAD;
		check.windows = series.windows;
		if (in_image && !whole)
			break;
		if (stopping || rec->len > CTM_REC_MAX - sizeof(*rec))
			error = job_fail(-EINTR, "its checkpoint was cancelled");
		error = error ?: read_exactly(fd, rec + 1, rec->len);
		if (!error && in_image)
			error = check_record(&check, rec) ?:
				files_take(&series.files, &series.chain, rec);
		if (!error && in_image)
			will_take(rec);
		error = error ?: store_record(fd, rec);
		note_progress();
	}
	files_end_image(&series.files);
	return error ?: whole && !check.ended ? job_fail(-EIO, "its image is incomplete") : 0;
}

static int call_module(uint32_t flags, int fd)
{
	struct ctm_increment *call = &series.call;

	call->size = sizeof(*call);
	call->flags = flags;
	call->gpid = job.gpid;
	call->epoch = job.epoch;
	call->fd = fd;
	call->whole = 0;
	call->result.reason[0] = '\0';
	return ioctl(series.device, CTM_IOC_INCREMENT, call) ? -errno : 0;
}

static int module_failure(int error)
{
	const char *reason = series.call.result.reason;

	return job_fail(error, "%s", reason[0] ? reason : error == -EBUSY ?
			"it is busy with a migration or a checkpoint" : strerror(-error));
}

static void start_thread(pthread_t *thread, void *(*run)(void *), void *data)
{
	sigset_t all, before;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	if (pthread_create(thread, NULL, run, data))
		must(NULL);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
}

static void *send_pages(void *fd)
{
	intptr_t error = call_module(CTM_INCREMENT_SEND, *(int *)fd);

	close(*(int *)fd);
	return (void *)error;
}

static int store_round(void)
{
	pthread_t thread;
	int ends[2], error;
	void *result;

	if (pipe2(ends, O_CLOEXEC))
		return job_fail(-errno, "%s", strerror(errno));
	fcntl(ends[0], F_SETPIPE_SZ, PIPE_BYTES);
	start_thread(&thread, send_pages, &ends[1]);
	error = store_stream(ends[0], false);
	close(ends[0]);
	pthread_join(thread, &result);
	return error ?: result ? module_failure((int)(intptr_t)result) : 0;
}

static uint64_t available_memory(void)
{
	FILE *file = fopen("/proc/meminfo", "re");
	unsigned long long kib = 0;
	char line[128];

	while (file && fgets(line, sizeof(line), file) &&
	       sscanf(line, "MemAvailable: %llu", &kib) < 1)
		;
	if (file)
		fclose(file);
	return kib << 10;
}

static int lacks_spool(void)
{
	return job_fail(-ENOSPC, "%s has too little memory, and too little room in " STATE_DIR,
			job.config.name);
}

/* Return the bytes of memory that the next step may write. */
static uint64_t expected_pages(uint64_t rss)
{
	const struct ctm_increment *last = &series.call;

	return !series.scanned || !last->tracked || last->limit != FROZEN_BYTES ? rss :
	       last->limit + last->untracked;
}

/* Use memory if there is plenty, and otherwise this node's disk. Set the room for the step. */
static int open_spool(uint64_t bytes, bool *in_memory)
{
	bool has_overflowed = clock_ns(CLOCK_MONOTONIC) < overflowed_until;
	uint64_t memory = available_memory();
	struct sysinfo node;
	struct statvfs disk;
	int fd;

	series.call.room = memory / 4;
	*in_memory = !sysinfo(&node) && node.totalram * node.mem_unit / 4 < memory &&
		     bytes + unexpected_bytes < series.call.room;
	fd = *in_memory ? memfd_create("increment", MFD_CLOEXEC) :
			  open(STATE_DIR, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	if (fd < 0)
		return job_fail(-errno, STATE_DIR ": %s", strerror(errno));
	if (!*in_memory && !fstatvfs(fd, &disk) && disk.f_blocks)
		series.call.room = disk.f_bavail / 2 * disk.f_frsize;
	/* The pages of a tracked job usually go past the spool, so that is worth one attempt. */
	if (bytes <= series.call.room || !(has_overflowed || series.untracked || without_rounds))
		return fd;
	close(fd);
	unexpected_bytes = 0;		/* the job may have closed those files */
	without_rounds = 0;		/* and it may write more slowly by now */
	return lacks_spool();
}

/* No cgroup of the user pays for a spool, so each user has one at a time. */
static int lock_spool(void)
{
	char path[64];
	int fd, parking;

	snprintf(path, sizeof(path), "/run/continuum/spool.%u", job.known.entry.protection.uid);
	fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	flock(fd, LOCK_EX);
	/* A step would keep continuumd from saving the job. */
	parking = open(PARKING_LOCK, O_RDONLY | O_CLOEXEC);
	flock(parking, LOCK_SH);
	close(parking);
	return fd;
}

/* Freeze the job once.  An error of the module leaves the series usable, unless it says so. */
static int take_step(uint64_t rss, struct piece_end *end)
{
	uint64_t expected = expected_pages(rss), written;
	bool in_memory;
	int spool = open_spool(expected, &in_memory), refused, error;

	if (spool < 0)
		return spool;
	end->head.made_ns = (int64_t)clock_ns(CLOCK_REALTIME);
	series.call.pause_ns = 0;
	refused = call_module(series.untracked ? CTM_INCREMENT_UNTRACKED : 0, spool);
	written = refused == -EFBIG ? series.call.room + expected : (uint64_t)lseek(spool, 0, SEEK_END);
	if (refused == -EFBIG || series.call.whole)
		unexpected_bytes = written > expected ? written - expected : 0;
	if (refused == -EFBIG) {
		if (!in_memory)
			overflowed_until = clock_ns(CLOCK_MONOTONIC) + OVERFLOW_NS;
		close(spool);
		end_series();
		return in_memory ? job_fail(-EAGAIN, "its files are too large to be saved in memory") : lacks_spool();
	}
	lseek(spool, 0, SEEK_SET);
	series.scanned |= !refused;
	if (series.pause_ns < series.call.pause_ns)
		series.pause_ns = series.call.pause_ns;
	error = refused == -ENOTRECOVERABLE ? 0 : store_stream(spool, series.call.whole);
	close(spool);
	if (error || refused == -ENOTRECOVERABLE)
		end_series();
	return error ?: refused ? module_failure(refused) : 0;
}

static uint64_t piece_bytes(void)
{
	return series.store.piece.bytes + series.chain.buffered;
}

/*
 * The rounds end when little is left, or when a round has gained less than a quarter.  If most of
 * the memory is left then, the piece would have it three times, so the checkpoint begins anew.
 */
static int converge(uint64_t rss, struct piece_end *end)
{
	uint64_t before = UINT64_MAX;
	int error;

	series.call.limit = without_rounds ? UINT64_MAX : FROZEN_BYTES;
	without_rounds -= !!without_rounds;
	for (int round = 1; ; round++) {
		int lock = lock_spool();

		error = take_step(rss, end);
		close(lock);
		if (!error && series.call.rest <= rss / 2)
			without_rounds = 0;
		if (error || series.call.whole)
			return error;
		if (round == ROUNDS_MAX || series.call.rest > before / 4 * 3)
			series.call.limit = UINT64_MAX;
		before = series.call.rest;
		if (series.call.limit == UINT64_MAX && before > rss / 2 && before > FUTILE_BYTES) {
			without_rounds = FUTILE_SKIPS;
			end_series();
			return job_fail(-EAGAIN, "its memory changes faster than it is stored");
		}
		error = store_round();
		if (error) {
			end_series();
			return error;
		}
		if (round == 1 && !series.chain.last)
			series.first_round = piece_bytes();
	}
}

/* ---- one checkpoint ---- */

/* Return a number that changes when another node joins, stops or restarts. */
static uint64_t sum_members(void)
{
	struct list list = { 0 };
	const struct peer *peer;
	uint64_t sum = 0;

	cluster_survey(NULL, &list);
	for (peer = list.items; peer < (const struct peer *)list.items + list.count; peer++)
		if (peer->state == CTM_NL_PEER_ALIVE || peer->state == CTM_NL_PEER_SUSPECT)
			sum += peer->boot;
	free(list.items);
	return sum;
}

/* Blocks are in memory. Nodes that have stopped may have had all copies of one. */
static bool may_lack_blocks(void)
{
	return job.known.entry.protection.flags & CTM_PROTECTION_IN_BLOCKS &&
	       sum_members() != series.members;
}

static bool should_fold(uint64_t rss)
{
	const struct chain *c = &series.chain;
	uint64_t live = c->base_bytes > rss ? c->base_bytes : rss;

	if (series.store.writing)	/* it holds the rounds of failed attempts */
		return c->open_bytes > 3 * rss + (64u << 20);
	return c->pieces >= CHAIN_PIECES || c->bytes > live / 4 * 7 ||
	       series.windows > CTM_WINDOWS_MAX / 2;
}

/* Rounds store some pages several times. A base that needs too much room for that does without. */
static int finish_base(uint64_t rss)
{
	struct storage *s = &series.store;
	uint64_t least = series.first_round ?: piece_bytes(), repeated = piece_bytes() - least, room;

	series.base_rss = rss;
	series.least_base = least;
	if (repeated <= least / 8)
		return 0;
	room = s->kind->room(s);
	if (room >= least + least / 8 + series.chain.buffered || room + repeated < least)
		return 0;
	without_rounds = FUTILE_SKIPS;
	end_series();
	return job_fail(-EAGAIN, "there is no room for the pages that it changes during a checkpoint");
}

/* A chain stays until the next base is complete, so no piece may take the room for that. */
static int leave_room_for_base(uint64_t rss)
{
	const struct chain *c = &series.chain;
	struct storage *s = &series.store;
	uint64_t growth = rss > series.base_rss ? rss - series.base_rss : 0;
	uint64_t stored = c->stored + piece_bytes(), room;
	/* Increments may have replaced pages that compressed well with ones that do not. */
	uint64_t base = (stored < c->base_bytes ? stored : c->base_bytes) + growth;

	if (!c->last)
		return finish_base(rss);
	room = s->kind->room(s);
	if (room >= base + base / 8 + c->buffered || room + s->piece.bytes < series.least_base + growth)
		return 0;
	end_series();
	return job_fail(-EAGAIN, "there is no room for its increments");
}

/* A new home may not have heard of the last piece, which the next trim would then remove. */
static bool is_off_record(void)
{
	return series.chain.last && series.chain.last != job.known.entry.protection.serial;
}

static int begin_piece(uint64_t rss)
{
	int error = 0;

	if (may_lack_blocks() || (series.device >= 0 && (should_fold(rss) || is_off_record()))) {
		end_series();
		series.members = sum_members();
		series.untracked = false;
	}
	if (series.store.writing)
		return 0;
	if (series.device < 0) {
		series.device = continuum_open();
		error = series.device >= 0 ? store_open(&series.store) :
			job_fail(series.device, "%s", strerror(-series.device));
		if (series.store.kind == &store_in_blocks)
			error = 0;	/* a new chain needs none of the earlier blocks */
	}
	if (!error)
		store_trim(&series.store);
	error = error ?: chain_begin(&series.chain);
	if (error)
		end_series();
	return error;
}

/* With "run --to", the job's first program is the launcher, which is about to migrate. */
static bool is_launcher(const struct ctm_info *info)
{
	char link[32], path[PATH_MAX] = "", launcher[PATH_MAX];

	snprintf(link, sizeof(link), "/proc/%u/exe", info->pid);
	return !info->restarts && !info->saved_ns && readlink(link, path, sizeof(path) - 1) > 0 &&
	       libexec_find("launch", launcher) && !strcmp(path, launcher);
}

/* The state of a suspended job does not show this. */
static bool is_held(void)
{
	struct ctm_protect arg = { .size = sizeof(arg), .op = CTM_PROTECT_ENTRY, .gpid = job.gpid };

	return !ioctl(job.device, CTM_IOC_PROTECT, &arg) && arg.count;
}

/* The checkpoints go on, because another node can restore them by hand. */
static void tell_misfit(const struct ctm_info *info)
{
	static bool told;

	if (job.known.text[0] && !told)
		job_tell(CTM_PROTECT_NOTE, "its home %s could not restart it: %s", info->home_name,
			 job.known.text);
	told = job.known.text[0];
}

static int ask_home(struct ctm_info *info)
{
	const struct ctm_protection *known = &job.known.entry.protection;
	int error = continuum_info(job.device, job.gpid, info);

	if (error || info->epoch != job.epoch || !info->pid)
		return job_fail(-ESRCH, "it has left or ended");
	if (is_held())
		return job_fail(-EBUSY, "it is held: its host cannot reach the arbiter, or its home");
	error = job_call(CTM_PROTECT_GET);
	will_start_watching(info->home == info->host);	/* the job's changes may wait for that */
	if (error == -ETIME || error == -ENOSPC || error == -EUCLEAN)
		return job_fail(error, "its home %s cannot save its record", info->home_name);
	if (error)
		return job_fail(error, "its home %s does not answer", info->home_name);
	if (known->flags & CTM_PROTECTION_FORKED)
		return job_fail(-EOPNOTSUPP,
				"it has forked onto other nodes, which a restart would repeat");
	if (!(known->flags & CTM_PROTECTION_PLACES))
		return job_fail(-EAGAIN, "%s", known->problem[0] ? known->problem :
				"its home has not made a place for its checkpoints");
	if (is_launcher(info))
		return job_fail(-EAGAIN, "it has not started yet");
	tell_misfit(info);
	return 0;
}

static void tell_unsaved(const char *path)
{
	static bool told;

	if (path[0] && !told)
		job_tell(CTM_PROTECT_NOTE,
			 "a crash of its home may end it (set TMPDIR to a disk): cannot save %s", path);
	told |= path[0];
}

/* Return the least by which the clock at the other end of @stream is ahead, or 0 if in doubt. */
static int64_t measure_skew(int stream)
{
	int64_t asked = (int64_t)clock_ns(CLOCK_REALTIME), answered, there;
	struct call_reply reply;

	if (call_ask(stream, &(struct call_request){ .type = CALL_TIME }, &reply) ||
	    read_full(stream, &there, sizeof(there)) != sizeof(there))
		return 0;
	answered = (int64_t)clock_ns(CLOCK_REALTIME);
	return there < asked ? there - asked : there > answered ? there - answered : 0;
}

/*
 * The job believes in the files that it has closed, so a crash of its home must not lose them.
 * A restart compares their times with *@made_ns, so this converts that to the home's clock.
 */
static int sync_home(const struct ctm_info *info, int64_t *made_ns)
{
	/* A job has no temporary files on a new home. */
	struct call_request request = {
		.type = CALL_SYNC, .gpid = CTM_GPID_NODE(job.gpid) == info->home ? job.gpid : 0,
	};
	struct call_reply reply = { 0 };
	char lost[PATH_MAX] = "";
	int stream, error = reboot_sync_clusters();

	if (error)		/* the job may not use that file system */
		log_warning("process %s: a cluster file system cannot be written: %s", job.name,
			    strerror(-error));
	if (info->home == info->host) {
		error = reboot_sync_job(request.gpid, lost);
	} else {
		stream = call_open(info->home);
		error = stream < 0 ? stream : call_ask(stream, &request, &reply);
		if (!error)
			*made_ns += measure_skew(stream);
		close(stream);
		snprintf(lost, sizeof(lost), "%.*s", (int)sizeof(reply.reason), reply.reason);
	}
	if (error)
		return job_fail(error, "its home %s cannot write its files to disk: %s",
				info->home_name, strerror(-error));
	tell_unsaved(lost);
	return 0;
}

static int publish(const struct piece_end *end)
{
	struct ctm_protection *known = &job.known.entry.protection;
	uint64_t made = (uint64_t)end->head.made_ns;
	uint64_t intervals = PROVEN_INTERVALS * NS_PER_MS * known->interval_ms;

	known->saved_ns = made;
	if (made > known->restarted_ns + (intervals > PROVEN_NS ? intervals : PROVEN_NS))
		known->restarts = 0;
	return store_publish(&series.store);
}

static void tell_long_pause(void)
{
	static uint64_t told_ms;
	uint64_t ms = series.pause_ns / NS_PER_MS;

	if (ms <= job.config.max_downtime || ms < 2 * told_ms)
		return;
	told_ms = ms;
	job_tell(CTM_PROTECT_NOTE,
		 "a checkpoint has paused it for %llu ms, more than max_downtime%s",
		 (unsigned long long)ms,
		 series.call.tracked ? "" : ": its pages cannot be tracked");
}

static int make_checkpoint(void)
{
	struct piece_end end = { 0 };
	struct ctm_info info, later = { .state = CTM_STATE_SUSPENDED };
	int64_t made;
	int error = ask_home(&info) ?: begin_piece(info.rss);

	if (error)
		return error;
	end.home_ns = job.known.home_ns;
	series.pause_ns = 0;
	will_begin();
	error = converge(info.rss, &end) ?: leave_room_for_base(info.rss) ?:
		sync_home(&info, &end.head.made_ns);
	if (error)
		return error;
	/* The job may have been resumed meanwhile, and the next checkpoint is a while away. */
	continuum_info(job.device, job.gpid, &later);
	end.suspended = info.state == CTM_STATE_SUSPENDED && later.state != CTM_STATE_RUNNING;
	made = end.head.made_ns;
	checkpoint_fill_head(&end.head, &series.call.result);
	end.head.made_ns = made;
	error = chain_end(&series.chain, &end);
	if (!error)
		will_leave(&series.store);
	error = error ?: publish(&end);
	if (error) {
		end_series();
		return error;
	}
	saved_journal_confirm(job.device, job.gpid);
	saved_suspended = end.suspended;
	tell_long_pause();
	return 0;
}

/* ---- the loop ---- */

/* A file system that hangs returns no error. */
static void *watch_progress(void *unused)
{
	for (;;) {
		uint64_t since = progress_ns;

		if (since && clock_ns(CLOCK_MONOTONIC) > since + 2 * PATIENCE_NS)
			job_tell(CTM_PROTECT_PROBLEM,
				 "its checkpoint makes no progress: the node is overloaded, or the store or a file does not answer");
		sleep(10);
	}
	return unused;
}

static struct settings read_settings(void)
{
	struct ctm_entry entry;
	struct ctm_info info;

	if (continuum_info(job.device, job.gpid, &info) || home_describe(job.device, job.gpid, &entry))
		return saved_settings;
	return (struct settings){ info.lease_ms, entry.flags & CTM_ADOPT_PIN, info.home };
}

static bool settings_have_changed(void)
{
	const struct settings now = read_settings();

	return memcmp(&now, &saved_settings, sizeof(now));
}

/*
 * A restart must know whether the job is suspended, so a change ends the interval.  So does a new
 * setting, a change to a file that a restart could not take back, or a change of the nodes that have
 * the blocks.  These wait for a multiple of the time that the last checkpoint @took.
 */
static void await_change(uint64_t ms, uint64_t took)
{
	uint64_t waited = 0;
	struct ctm_info info;

	for (uint64_t step; ms && !stopping; ms -= step) {
		if (!continuum_info(job.device, job.gpid, &info) &&
		    info.state == (saved_suspended ? CTM_STATE_RUNNING : CTM_STATE_SUSPENDED))
			return;
		step = ms < LOOK_MS ? ms : LOOK_MS;
		rest_ms(step);
		waited += step;
		if (waited % ASK_MS)
			continue;
		if ((waited >= BLOCKS_FACTOR * took && may_lack_blocks()) ||
		    (waited >= REST_FACTOR * took && (job_is_outdated() || settings_have_changed())))
			return;
	}
}

static bool usually_passes(int error)
{
	return error == -EAGAIN || error == -EBUSY || error == -ESRCH || error == -ESTALE ||
	       error == -EREMOTE || error == -EINTR;
}

/* The job is unprotected meanwhile, so a long interval must not follow a long failure. */
static uint64_t retry_ms(int error, unsigned int failures)
{
	unsigned int most = usually_passes(error) ? 2 : 8;

	return (uint64_t)RETRY_MS << (failures < most ? failures : most);
}

static int try_checkpoint(void)
{
	bool fresh = !series.chain.last;
	struct config config;
	char unused[512];
	int error;

	if (!config_read(job.config_path, &config, unused, sizeof(unused)))
		job.config = config;
	stalled_ns = 0;
	saved_settings = read_settings();
	series.first_round = 0;
	note_progress();
	error = make_checkpoint();
	if (error == -ENOSPC && series.first_round && series.device < 0)	/* each page fits once */
		without_rounds = FUTILE_SKIPS;
	note_progress();
	progress_ns = 0;
	/* A tracker that has grown old gets a successor.  If that fails too, do without. */
	if (error == -ENOTRECOVERABLE && fresh)
		series.untracked = true;
	return error;
}

/* A helper or a host that dies leaves blocks behind.  To find them, all nodes must be asked. */
static void make_room(void)
{
	static uint64_t due;

	if (!(job.known.entry.protection.flags & CTM_PROTECTION_IN_BLOCKS) ||
	    clock_ns(CLOCK_MONOTONIC) < due)
		return;
	end_series();
	store_sweep_blocks();
	due = clock_ns(CLOCK_MONOTONIC) + SWEEP_NS;
}

int save_regularly(void)
{
	uint64_t interval = job.known.entry.protection.interval_ms, failing_since = 0;
	unsigned int failures = 0;
	pthread_t watcher;

	start_thread(&watcher, watch_progress, NULL);
	start_thread(&watcher, will_watcher, NULL);
	while (!stopping) {
		uint64_t start = clock_ns(CLOCK_MONOTONIC), wait = interval, took;
		int error = try_checkpoint();

		took = (clock_ns(CLOCK_MONOTONIC) - start - stalled_ns) / NS_PER_MS;
		failures = error ? failures + 1 : 0;
		if (failures == 1)
			failing_since = start;
		if (error && !stopping && (usually_passes(error) ?
					   start > failing_since + PATIENCE_NS :
					   failures >= FAILURES_TOLD))
			job_tell(CTM_PROTECT_PROBLEM, "%s", job.why);
		if (error == -ENOSPC)
			make_room();
		if (error && retry_ms(error, failures) < interval)
			wait = retry_ms(error, failures);
		/* Root's work for a user's job takes half of the time at most. */
		rest_ms(took);
		wait = wait > 2 * took ? wait - 2 * took : 0;
		if (error)
			rest_ms(wait);
		else
			await_change(wait, took);
	}
	end_series();
	will_stop_watching();
	return 0;
}
