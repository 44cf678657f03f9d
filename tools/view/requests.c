// SPDX-License-Identifier: GPL-2.0
/*
 * Requests from /dev/fuse and their replies.
 *
 * A request stays pending until home answers, through any outage up to home_timeout. The kernel
 * makes even a killed task wait for the reply, so the relay answers for those itself. It does the
 * same for tasks outside the job, such as the module's workers, when home is silent.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/queue.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "relay.h"

#define OUTSIDER_MS	10000
#define HURRY_MS	30000		/* a dump has asked for a handle within this time */
#define SILENT_MS	3000
#define SERIES_GAP_MS	1000	/* between the barriers of one dump */
#define KILLED_MS	200
#define PATIENCE_MS	60000		/* for a request, while home answers others */
#define EARLY_MAX	(256u << 20)	/* bytes of writes that the relay confirms for home */
#define OWN_MAX		(8u << 20)	/* bytes of queued requests that are not charged to the job */
#define EARLY_FREE	(4u << 20)	/* bytes of writes that are confirmed in any outage */
#define DIRECT_MAX	(16u << 20)	/* bytes of direct reads that home is asked for at once */
#define FOREVER		(1ull << 32)	/* seconds */
#define PINS_MAX	1024

/**
 * struct request - a request that home has not answered
 * @by_unique: in the table of pending requests
 * @in_queue: in @queued_reads
 * @frame: the request
 * @creds: the FRAME_CREDS that the server must execute it with, or NULL
 * @since: when it was read
 * @answered: the kernel has had a reply already; this is a write or close that home must still get
 * @unpaid: the job had no room for it, so it must not make way for more
 * @held: it is not sent yet; see follows_background()
 * @queued: it is not sent yet; see send_reads()
 * @interrupted: it is for a lock, and its task has got a signal; or its task has been killed
 */
struct request {
	struct map_entry by_unique;
	TAILQ_ENTRY(request) in_queue;
	struct frame *frame, *creds;
	uint64_t since;
	bool answered, unpaid, held, queued, interrupted;
};

/* A name on the way to a mount point. If the kernel found it changed, it would remove the mount. */
struct pin {
	struct pin *next;
	uint64_t parent;
	struct fuse_entry_out entry;
	char name[];
};

/* A CTM_VIEW_IOC_HANDLE that waits for requests_settled(). Without a @file: CTM_VIEW_XATTR_WRITTEN. */
struct barrier {
	struct barrier *next;
	uint64_t unique, file, since;
};

/* An open file of a shared view that has had a CTM_VIEW_IOC_ASSIGN. */
struct assigned {
	struct map_entry by_file;
	uint64_t gpid;
};

static struct map pending, assigned_files;
static size_t unsettled, reads, held, early_bytes, direct_bytes;
static TAILQ_HEAD(, request) queued_reads = TAILQ_HEAD_INITIALIZER(queued_reads);
static uint64_t settled_since;
static bool has_made_room;	/* a write has been answered since /dev/fuse was empty */
static struct frame *init, *creds;
static struct pin *pins;
static unsigned int pin_count;
static struct barrier *barriers;
static uint64_t hurry_until;

/* stat(2) looks a name up and then asks for the attributes, which the lookup has just brought. */
static struct {
	uint32_t tid, call;
	uint64_t node, until;
	struct fuse_attr attr;
} looked_up;

static struct fuse_in_header *header_of(const struct request *request)
{
	return (void *)request->frame->data;
}

static bool is_writeback(const struct fuse_in_header *in)
{
	return in->opcode == FUSE_WRITE &&
	       ((const struct fuse_write_in *)(in + 1))->write_flags & FUSE_WRITE_CACHE;
}

/* No task waits for these. */
static bool is_background(const struct fuse_in_header *in)
{
	return is_writeback(in) || in->opcode == FUSE_RELEASE || in->opcode == FUSE_RELEASEDIR;
}

/* Return the size of a read that bypasses the cache, or else 0. */
static uint32_t direct_size(const struct fuse_in_header *in)
{
	const struct fuse_read_in *arg = (const void *)(in + 1);

	return in->opcode == FUSE_READ && arg->read_flags & FUSE_READ_LOCKOWNER ? arg->size : 0;
}

static bool may_be_readahead(const struct fuse_in_header *in)
{
	return in->opcode == FUSE_READ && !direct_size(in);
}

static bool gets_xattr(const struct fuse_in_header *in, const char *name)
{
	return in->opcode == FUSE_GETXATTR &&
	       !strcmp((const char *)(in + 1) + sizeof(struct fuse_getxattr_in), name);
}

/* Is a write from the cache of @node, or of any node for 0, unanswered? */
static bool has_writeback(uint64_t node)
{
	for (struct map_entry *entry = NULL; unsettled && (entry = map_next(&pending, entry)); ) {
		const struct fuse_in_header *in =
			header_of(container_of(entry, struct request, by_unique));

		if (is_writeback(in) && (!node || in->nodeid == node))
			return true;
	}
	return false;
}

/* Each answer lets the kernel give out another write, which queues behind a request that waits. */
static bool may_overtake_writeback(void)
{
	return has_made_room || has_writeback(0);
}

/* A later write would undo this. */
static bool sets_time(const struct fuse_in_header *in)
{
	return in->opcode == FUSE_SETATTR &&
	       (((const struct fuse_setattr_in *)(in + 1))->valid & (FATTR_MTIME | FATTR_MTIME_NOW)) ==
	       FATTR_MTIME;
}

/*
 * The kernel keeps background requests beyond BACKGROUND_MAX to itself, and lets others overtake
 * them. These must not: a lock or an execve(2) would meet a file that the job has closed, and a
 * sync, a stat(2) or a search for holes would miss writes.
 */
static bool follows_background(const struct fuse_in_header *in)
{
	return in->opcode == FUSE_OPEN || in->opcode == FUSE_GETLK || in->opcode == FUSE_SETLK ||
	       in->opcode == FUSE_SETLKW || in->opcode == FUSE_LSEEK || sets_time(in) ||
	       gets_xattr(in, CTM_VIEW_XATTR_SYNC) || gets_xattr(in, CTM_VIEW_XATTR_CLOSED) ||
	       (in->opcode == FUSE_GETATTR && may_overtake_writeback());
}

static int compare_requests(const void *a, const void *b)
{
	uint64_t first = (*(struct request *const *)a)->by_unique.key;
	uint64_t second = (*(struct request *const *)b)->by_unique.key;

	return (first > second) - (first < second);
}

/* Return the pending requests in the kernel's order, ending with NULL. The caller frees the array.
 */
static struct request **list_pending(void)
{
	struct request **list = must_alloc((pending.count + 1) * sizeof(*list));
	size_t count = 0;

	for (struct map_entry *entry = NULL; (entry = map_next(&pending, entry)); )
		list[count++] = container_of(entry, struct request, by_unique);
	qsort(list, count, sizeof(*list), compare_requests);
	return list;
}

/* ---- replies to the kernel ---- */

void requests_deliver(const struct fuse_out_header *out)
{
	if (write(relay.fuse, out, out->len) < 0 && errno == EINVAL) {
		const struct fuse_out_header failed = { sizeof(failed), -EIO, out->unique };

		if (write(relay.fuse, &failed, sizeof(failed)) < 0)
			return;
	}
}

static void answer(uint64_t unique, int error, const void *data, size_t size)
{
	struct fuse_out_header out = { (uint32_t)(sizeof(out) + size), -error, unique };
	const struct iovec iov[] = { { &out, sizeof(out) }, { (void *)data, size } };

	if (writev(relay.fuse, iov, 2) < 0)
		return;			/* the view has been unmounted */
}

/* Nothing on this node waits for such a close. */
static bool is_late_close(const struct request *request)
{
	return request->answered && !is_writeback(header_of(request));
}

static void settle(const struct request *request)
{
	has_made_room |= is_writeback(header_of(request));
	if (is_background(header_of(request)) && !is_late_close(request) && !--unsettled)
		settled_since = now_ms();
}

static void remove_request(struct request *request)
{
	settle(request);
	reads -= may_be_readahead(header_of(request));
	if (request->queued)
		TAILQ_REMOVE(&queued_reads, request, in_queue);
	else
		direct_bytes -= direct_size(header_of(request));
	held -= request->held;
	early_bytes -= request->answered ? request->frame->head.size : 0;
	map_remove(&pending, &request->by_unique);
	frame_put(request->frame);
	frame_put(request->creds);
	free(request);
}

/* Home would keep the locks of the file, so the request stays pending. */
static bool close_later(struct request *request, int error)
{
	uint32_t opcode = header_of(request)->opcode;

	if ((opcode != FUSE_FLUSH && opcode != FUSE_RELEASE && opcode != FUSE_RELEASEDIR) ||
	    request->unpaid || early_bytes > EARLY_FREE)
		return false;
	answer(request->by_unique.key, error, NULL, 0);
	settle(request);
	request->answered = true;
	early_bytes += request->frame->head.size;
	return true;
}

/*
 * Scripts ignore a failed write or rename, take a failed read for the end of their input, and a
 * failed lookup for a missing file. The next call succeeds when home is back.
 */
static bool is_loss(const struct request *request)
{
	const struct fuse_in_header *in = header_of(request);

	if (!relay.expired && !request->unpaid)
		return false;
	/* A close takes effect later, and the module does without the others. */
	if (in->opcode == FUSE_FLUSH || gets_xattr(in, CTM_VIEW_XATTR_CLOSED) ||
	    gets_xattr(in, CTM_VIEW_XATTR_PATH) || gets_xattr(in, CTM_VIEW_XATTR_HOLD))
		return false;
	return in->opcode == FUSE_WRITE || task_member(in->pid);
}

static void fail_request(struct request *request, int error)
{
	if (is_late_close(request) || close_later(request, error))
		return;
	if (is_writeback(header_of(request)))
		relay_report_lost_mapping(header_of(request)->nodeid, error);
	if (error == EIO && is_loss(request))
		relay_report_lost_call(header_of(request)->pid);
	if (!request->answered)
		answer(request->by_unique.key, error, NULL, 0);
	remove_request(request);
}

/* ---- what the relay answers itself ---- */

static bool answer_pinned(const struct fuse_in_header *in)
{
	for (const struct pin *pin = pins; pin; pin = pin->next) {
		if (pin->parent == in->nodeid && !strcmp(pin->name, (const char *)(in + 1))) {
			answer(in->unique, 0, &pin->entry, sizeof(pin->entry));
			return true;
		}
	}
	return false;
}

static void note_looked_up(const struct fuse_in_header *in, const struct fuse_entry_out *entry)
{
	looked_up.tid = in->pid;
	looked_up.call = task_call(in->pid);
	looked_up.node = entry->nodeid;
	looked_up.attr = entry->attr;
	looked_up.until = now_ms() + SAME_CALL_MS;
}

static bool answer_ahead(const struct fuse_in_header *in)
{
	const struct fuse_entry_out *entry = ahead_take(in);

	if (entry) {
		note_looked_up(in, entry);
		answer(in->unique, 0, entry, sizeof(*entry));
	}
	return entry;
}

static bool answer_looked_up(const struct fuse_in_header *in)
{
	const struct fuse_attr_out out = { .attr = looked_up.attr };

	if (in->pid != looked_up.tid || in->nodeid != looked_up.node ||
	    now_ms() > looked_up.until || may_overtake_writeback() ||
	    ((const struct fuse_getattr_in *)(in + 1))->getattr_flags & FUSE_GETATTR_FH ||
	    task_call(in->pid) != looked_up.call)
		return false;
	answer(in->unique, 0, &out, sizeof(out));
	return true;
}

/* Node.js and Rust ask with each stat. A time in whole seconds may be from invent_birth(). */
static bool answer_birth(const struct fuse_in_header *in)
{
	int64_t ns = gets_xattr(in, CTM_VIEW_XATTR_BIRTH) ? records_birth(in->nodeid) : 0;

	if (!(ns % 1000000000) || ((const struct fuse_getxattr_in *)(in + 1))->size != sizeof(ns))
		return false;
	answer(in->unique, 0, &ns, sizeof(ns));
	return true;
}

static void answer_handle(uint64_t unique, uint64_t id)
{
	const struct file_record *file = records_file(id);
	struct fuse_ioctl_out out = { 0 };

	if (!file || file->handle < CTM_VIEW_HANDLE_FIRST || file->handle > CTM_VIEW_HANDLE_LAST) {
		answer(unique, EIO, NULL, 0);
		return;
	}
	if (records_locked(file->node) && task_locks_orphaned(id)) {
		answer(unique, ENOLCK, NULL, 0);
		return;
	}
	/* The table of a shared view belongs to no job. */
	out.result = (int32_t)((relay.shared ? 0 : file->handle) |
			       (records_locked(file->node) ? CTM_VIEW_HANDLE_LOCKED : 0));
	answer(unique, 0, &out, sizeof(out));
}

static void add_barrier(uint64_t unique, uint64_t file)
{
	struct barrier *barrier = must_alloc(sizeof(*barrier));

	*barrier = (struct barrier){ barriers, unique, file, now_ms() };
	barriers = barrier;
}

static bool take_write_barrier(const struct fuse_in_header *in)
{
	if (!gets_xattr(in, CTM_VIEW_XATTR_WRITTEN))
		return false;
	add_barrier(in->unique, 0);
	return true;
}

static bool take_barrier(const struct fuse_in_header *in)
{
	const struct fuse_ioctl_in *arg = (const void *)(in + 1);

	if (arg->cmd != CTM_VIEW_IOC_HANDLE)
		return false;
	hurry_until = now_ms() + HURRY_MS;
	if (!arg->arg && relay.ready)
		answer_handle(in->unique, arg->fh);
	else
		add_barrier(in->unique, arg->fh);
	return true;
}

/* Each open() of Python, for example, asks whether the file is a terminal. */
static bool answer_ioctl(const struct fuse_in_header *in)
{
	if (_IOC_TYPE(((const struct fuse_ioctl_in *)(in + 1))->cmd) != _IOC_TYPE(TCGETS))
		return false;
	answer(in->unique, ENOTTY, NULL, 0);
	return true;
}

static bool answer_mount(const struct fuse_in_header *in)
{
	const struct fuse_ioctl_in *arg = (const void *)(in + 1);
	const struct file_record *file = records_file(arg->fh);
	struct fuse_ioctl_out out = { 0 };

	if (arg->cmd == CTM_VIEW_IOC_NOEXEC)
		out.result = !file || file->noexec;
	else if (arg->cmd == CTM_VIEW_IOC_KIND)
		out.result = file ? file->kind << FILE_KIND_SHIFT : 0;
	else
		return false;
	answer(in->unique, 0, &out, sizeof(out));
	return true;
}

/* Home may just have returned, so the first barrier of a series waits for a new connection. */
static void answer_barriers(void)
{
	static uint64_t first_asked, last_asked;
	uint64_t now = now_ms();

	if (!barriers)
		return;
	if (now - last_asked > SERIES_GAP_MS)
		first_asked = now;
	last_asked = now;
	for (struct barrier **at = &barriers, *barrier; (barrier = *at); ) {
		if (!barrier->file && requests_written_back(0, barrier->since)) {
			answer(barrier->unique, ENODATA, NULL, 0);
		} else if (barrier->file && relay.ready && requests_settled(barrier->since)) {
			answer_handle(barrier->unique, barrier->file);
		} else if (now - barrier->since > 2 * PATIENCE_MS ||
			   (now - relay.heard > SILENT_MS &&
			    (relay.ready ? requests_stalled(SILENT_MS) :
					   now - first_asked > SILENT_MS))) {
			answer(barrier->unique, EAGAIN, NULL, 0);
		} else {
			at = &barrier->next;
			continue;
		}
		*at = barrier->next;
		free(barrier);
	}
}

/* The restorer, and the copy that a migration leaves behind, close files that the job still has. */
static bool may_close(void)
{
	return relay.shared || relay_jobs(NULL, NULL) & CTM_HOMEFS_RUNS;
}

static struct assigned *find_assigned(uint64_t file)
{
	struct map_entry *entry = map_find(&assigned_files, file, NULL);

	return entry ? container_of(entry, struct assigned, by_file) : NULL;
}

static void note_assigned(const struct fuse_ioctl_in *arg)
{
	struct assigned *file;

	if (arg->cmd != CTM_VIEW_IOC_ASSIGN || !records_file(arg->fh) || find_assigned(arg->fh))
		return;
	file = must_alloc(sizeof(*file));
	file->gpid = arg->arg;
	map_add(&assigned_files, &file->by_file, arg->fh);
}

/* The same for a shared view: has a child taken this file along? */
static bool has_moved(const struct assigned *file)
{
	uint64_t *gpids, *gpid;
	bool moved;

	if (!file)
		return false;
	relay_jobs(&gpids, NULL);
	for (gpid = gpids; *gpid && *gpid != file->gpid; gpid++)
		;
	moved = !*gpid;
	free(gpids);
	return moved;
}

static void mark_release(struct fuse_release_in *arg)
{
	struct assigned *file = find_assigned(arg->fh);

	arg->flags = (arg->flags & ~RELEASE_MOVED) | (has_moved(file) ? RELEASE_MOVED : 0);
	if (file)
		map_remove(&assigned_files, &file->by_file);
	free(file);
}

static bool answer_flush(struct fuse_in_header *in)
{
	struct fuse_flush_in *arg = (void *)(in + 1);
	uint64_t table = arg->lock_owner;

	/* The request for a lock may still be on its way, if its task has been killed. */
	arg->lock_owner = records_locked(in->nodeid) || task_has_asked(table, arg->fh) ?
			  task_lock_owner(in->pid, table, arg->fh, false) : 0;
	task_closed(table, arg->fh);
	if (arg->lock_owner && may_close() && !has_moved(find_assigned(arg->fh)))
		return false;
	answer(in->unique, 0, NULL, 0);
	return true;
}

static bool answer_closed(const struct fuse_in_header *in)
{
	const struct fuse_getxattr_in *arg = (const void *)(in + 1);

	if (!gets_xattr(in, CTM_VIEW_XATTR_CLOSED) ||
	    ((arg->size || records_locked(in->nodeid)) && may_close()))
		return false;
	answer(in->unique, ENODATA, NULL, 0);
	return true;
}

/* Return true if the request needs no answer from home. */
static bool answer_here(struct fuse_in_header *in)
{
	switch (in->opcode) {
	case FUSE_LOOKUP:
		return answer_pinned(in);
	case FUSE_GETATTR:
		return answer_looked_up(in);
	case FUSE_GETXATTR:
		return answer_birth(in) || answer_closed(in) || take_write_barrier(in);
	case FUSE_IOCTL:
		note_assigned((const void *)(in + 1));
		return take_barrier(in) || answer_mount(in) || answer_ioctl(in);
	case FUSE_FLUSH:
		return answer_flush(in);
	case FUSE_RELEASE:
	case FUSE_RELEASEDIR:
		mark_release((void *)(in + 1));
		if (may_close())
			return false;
		answer(in->unique, 0, NULL, 0);
		return true;
	case FUSE_POLL:
	case FUSE_DESTROY:
		answer(in->unique, ENOSYS, NULL, 0);
		return true;
	}
	return false;
}

/* ---- requests to home ---- */

static void name_lock_owner(struct fuse_in_header *in)
{
	struct fuse_lk_in *arg = (void *)(in + 1);

	if (in->opcode == FUSE_GETLK || in->opcode == FUSE_SETLK || in->opcode == FUSE_SETLKW)
		arg->owner = arg->lk_flags & FUSE_LK_FLOCK || task_locks_file(in->pid) ?
			     0 : task_lock_owner(in->pid, arg->owner, arg->fh,
						 in->opcode != FUSE_GETLK && arg->lk.type != F_UNLCK);
}

/* What does not fit into the program's buffer would leave home's position ahead of the job's. */
static void fit_listing(struct fuse_in_header *in)
{
	struct fuse_read_in *arg = (void *)(in + 1);
	uint32_t room = in->opcode == FUSE_READDIR ? task_listing_room(in->pid) & ~7u : 0;

	if (room && room < arg->size / 4 * 3)		/* the server lists three quarters */
		arg->size = (room + 2) / 3 * 4;
}

static void send_credentials(const struct fuse_in_header *in)
{
	struct {
		struct creds_frame ids;
		uint32_t groups[CREDS_GROUPS_MAX];
	} now;
	size_t size;

	if (!relay.privileged && (creds || in->uid != relay.uid))
		return;
	/* Other tasks can reach the view through /proc. One of the user's may be set-group-ID. */
	if (relay.privileged ? !in->pid : !relay_serves(in->pid))
		return;
	now.ids = (struct creds_frame){ .uid = in->uid, .gid = in->gid };
	size = sizeof(now.ids) +
	       task_rights(in->pid, &now.ids.capabilities, now.groups) * sizeof(now.groups[0]);
	if (creds && creds->head.size == size && !memcmp(creds->data, &now, size))
		return;
	frame_put(creds);
	creds = frame_new(FRAME_CREDS, &now, size);
	link_send(&relay.link, FRAME_CREDS, 0, &now, size);
}

void requests_note_running(void)
{
	if (relay.told_runs || relay.mounting || !(relay_jobs(NULL, NULL) & CTM_HOMEFS_RUNS))
		return;
	relay.has_run = true;
	relay.told_runs = true;
	link_send(&relay.link, FRAME_RUNS, 0, NULL, 0);
}

/* The server ignores this unless the request has to wait. */
static void send_interrupt(const struct request *request)
{
	const struct {
		struct fuse_in_header in;
		struct fuse_interrupt_in arg;
	} all = { { .len = sizeof(all), .opcode = FUSE_INTERRUPT }, { request->by_unique.key } };

	if (request->interrupted)
		link_send(&relay.link, FRAME_FUSE, 0, &all, sizeof(all));
}

/* A signal ends the wait for a lock. As at home, only SIGKILL ends other calls on files. */
static void forward_interrupt(const struct fuse_in_header *in)
{
	struct map_entry *entry =
		map_find(&pending, ((const struct fuse_interrupt_in *)(in + 1))->unique, NULL);
	struct request *request = entry ? container_of(entry, struct request, by_unique) : NULL;

	if (!request ||
	    (header_of(request)->opcode != FUSE_SETLKW && !task_is_killed(header_of(request)->pid)))
		return;
	request->interrupted = true;
	if (!request->held)
		send_interrupt(request);
}

/* Return a copy of the request that counts against the job's memory limits, or NULL. */
static struct frame *charged_frame(const struct fuse_in_header *in)
{
	struct ctm_homefs charge = { .fd = memfd_create("request", MFD_CLOEXEC),
				     .end = frame_bytes(in->len) };
	struct frame *frame = NULL;
	uint64_t *gpids;

	relay_jobs(&gpids, NULL);
	charge.gpid = gpids[0];
	free(gpids);
	if (!homefs_call(relay.device, CTM_HOMEFS_CHARGE, &charge))
		frame = frame_map(charge.fd, FRAME_FUSE, in, in->len);
	close(charge.fd);
	return frame;
}

/*
 * The job pays for a backlog. Writeback is exempt until the relay confirms it early: the kernel
 * limits it, and may need it to free the job's memory.
 */
static struct request *new_request(const struct fuse_in_header *in)
{
	struct request *request = must_alloc(sizeof(*request));

	if (relay.link.queued > OWN_MAX && (early_bytes > EARLY_FREE || !is_background(in))) {
		request->frame = charged_frame(in);
		request->unpaid = !request->frame;
	}
	request->frame = request->frame ?: frame_new(FRAME_FUSE, in, in->len);
	request->since = now_ms();
	return request;
}

static void send_request(struct request *request)
{
	requests_note_running();
	send_credentials(header_of(request));
	request->creds = creds;
	if (creds)
		creds->users++;
	request->frame->users++;
	link_queue(&relay.link, request->frame);
	send_interrupt(request);
}

static void take_request(struct fuse_in_header *in)
{
	struct request *request;
	bool handled;

	if (in->opcode == FUSE_LOOKUP && answer_ahead(in))
		return;
	ahead_drop();
	handled = answer_here(in);
	looked_up.until = 0;
	if (handled)
		return;
	if (in->opcode == FUSE_INTERRUPT) {
		forward_interrupt(in);
		return;
	}
	if (in->opcode == FUSE_FORGET || in->opcode == FUSE_BATCH_FORGET) {
		if (!relay.expired)
			link_send(&relay.link, FRAME_FUSE, 0, in, in->len);
		return;
	}
	if (in->opcode == FUSE_LOOKUP)
		ahead_ask(in);
	name_lock_owner(in);
	fit_listing(in);
	request = new_request(in);
	map_add(&pending, &request->by_unique, in->unique);
	unsettled += is_background(in);
	reads += may_be_readahead(in);
	request->queued = direct_size(in);
	if (request->queued)
		TAILQ_INSERT_TAIL(&queued_reads, request, in_queue);
	if (relay.expired || (!is_background(in) && request->unpaid)) {
		fail_request(request, EIO);
		return;
	}
	request->held = follows_background(in);
	held += request->held;
	if (!request->held && !request->queued)
		send_request(request);
}

/* The server keeps each reply until it is acknowledged. The kernel limits only readahead. */
static void send_reads(void)
{
	struct request *request;

	while (direct_bytes < DIRECT_MAX && (request = TAILQ_FIRST(&queued_reads))) {
		TAILQ_REMOVE(&queued_reads, request, in_queue);
		request->queued = false;
		direct_bytes += direct_size(header_of(request));
		send_request(request);
	}
}

/*
 * Return the time up to which the kernel has given out all writes and closes. Readahead shares its
 * queue with them, and many threads can keep that full. They come before the reads that follow
 * them, so there were none if each read has been replaced by another.
 */
static uint64_t background_seen(void)
{
	uint64_t oldest = UINT64_MAX;

	if (unsettled + reads < BACKGROUND_MAX)
		return UINT64_MAX;
	if (unsettled)
		return 0;
	for (struct map_entry *entry = NULL; (entry = map_next(&pending, entry)); ) {
		const struct request *request = container_of(entry, struct request, by_unique);

		if (may_be_readahead(header_of(request)) && request->since < oldest)
			oldest = request->since;
	}
	return oldest > settled_since ? oldest : 0;
}

/* The kernel also keeps a write to itself while an earlier one of the same page is unanswered. */
bool requests_written_back(uint64_t node, uint64_t since)
{
	return !has_writeback(node) && since < background_seen();
}

/* Call this when /dev/fuse is empty. */
static void send_held(void)
{
	uint64_t seen = held ? background_seen() : 0;
	struct request **list;

	if (!seen)
		return;
	list = list_pending();
	for (struct request **request = list; *request; request++) {
		if (!(*request)->held || (*request)->since >= seen)
			continue;
		send_request(*request);
		(*request)->held = false;
		held--;
	}
	free(list);
}

bool requests_read(void)
{
	static uint64_t buffer[FRAME_PAYLOAD_MAX / sizeof(uint64_t)];
	ssize_t got;

	while ((got = read(relay.fuse, buffer, sizeof(buffer))) > 0 || errno == ENOENT ||
	       errno == EINTR)
		if (got > 0)
			take_request((void *)buffer);
	if (errno != EAGAIN)
		return false;
	has_made_room = false;
	send_held();
	send_reads();
	answer_barriers();
	return true;
}

/* ---- replies from home ---- */

static void add_pin(uint64_t parent, const char *name, struct fuse_entry_out *entry)
{
	struct pin *pin = must_alloc(sizeof(*pin) + strlen(name) + 1);

	entry->entry_valid = FOREVER;
	pin->next = pins;
	pin->parent = parent;
	pin->entry = *entry;
	strcpy(pin->name, name);
	pins = pin;
	pin_count++;
}

/* No server uses node ids as low as these. */
static void pin_devices(uint64_t parent)
{
	static const char names[][VIEW_DEVICE_MAX] = VIEW_DEVICES;

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		struct fuse_entry_out entry = {
			.nodeid = FUSE_ROOT_ID + 1 + i, .attr_valid = FOREVER,
			.attr = { .mode = strcmp(names[i], "pts") ? S_IFREG : S_IFDIR, .nlink = 1 },
		};

		add_pin(parent, names[i], &entry);
	}
}

static void pin_entry(const struct fuse_in_header *in, struct fuse_entry_out *entry)
{
	const char *name = (const char *)(in + 1);

	add_pin(in->nodeid, name, entry);
	if (in->nodeid == FUSE_ROOT_ID && !strcmp(name, "dev"))
		pin_devices(entry->nodeid);
}

static void note_entry(const struct fuse_in_header *in, struct fuse_entry_out *entry)
{
	if (S_ISDIR(entry->attr.mode) && relay.mounting && pin_count < PINS_MAX)
		pin_entry(in, entry);
	note_looked_up(in, entry);
}

static void inspect_reply(const struct request *request, struct fuse_out_header *out)
{
	const struct fuse_in_header *in = header_of(request);
	size_t size = out->len - sizeof(*out);
	struct fuse_lk_out *lock = (void *)(out + 1);

	looked_up.until = 0;	/* this reply may confirm a change that is later than that lookup */
	if (out->error && is_writeback(in))
		relay_report_lost_mapping(in->nodeid, -out->error);
	ahead_assign(in);
	if (in->opcode == FUSE_LOOKUP && size == sizeof(struct fuse_entry_out))
		note_entry(in, (void *)(out + 1));
	if (in->opcode == FUSE_GETLK && size == sizeof(*lock))
		lock->lk.pid = task_of_lock_owner(in->pid, lock->lk.pid);
	if (in->opcode == FUSE_INIT) {
		frame_put(init);
		init = frame_new(FRAME_FUSE, in, in->len);
	}
}

/* Only direct writes name a lock owner. The rest of a short one goes through the cache. */
static bool is_direct_write(const struct fuse_in_header *in)
{
	return in->opcode == FUSE_WRITE &&
	       ((const struct fuse_write_in *)(in + 1))->write_flags & FUSE_WRITE_LOCKOWNER;
}

/* A purge waits for locked pages, and the other requests may be made with one locked. */
static bool may_purge(const struct fuse_in_header *in)
{
	return in->opcode == FUSE_GETATTR || in->opcode == FUSE_GETXATTR || in->opcode == FUSE_LOOKUP ||
	       in->opcode == FUSE_ACCESS || is_direct_write(in);
}

static void pass_reply(const struct fuse_in_header *in, const struct frame_head *hint,
		       struct fuse_out_header *out)
{
	if (in->opcode == FUSE_GETATTR && recall_follow_purge(hint, out))
		return;
	if (hint->flags & FRAME_F_UNSETTLED && may_be_readahead(in) && recall_repeat_reads(hint))
		*out = (struct fuse_out_header){ sizeof(*out), -EIO, out->unique };
	if ((hint->flags || recall_holds_replies()) && !is_writeback(in))
		recall_reply(hint, out);
	else
		requests_deliver(out);
}

/* A page fault would kill only one member, for which the others might wait for ever. */
static void report_gone(const struct fuse_in_header *in, const struct frame_head *hint, int error)
{
	if (in->opcode == FUSE_READ && error == EIO && recall_is_mapped(hint))
		relay_report_lost_mapping(in->nodeid, error);
	else if ((error == ESTALE || error == EACCES) && task_member(in->pid))
		relay_report_lost_call(in->pid);
}

void requests_take_reply(const struct frame_head *head, struct fuse_out_header *out)
{
	struct map_entry *entry = head->size < sizeof(*out) || out->len != head->size ? NULL :
				  map_find(&pending, out->unique, NULL);
	struct request *request = entry ? container_of(entry, struct request, by_unique) : NULL;
	struct frame_head hint = *head;

	if (!request) {
		ahead_drop();
		return;
	}
	relay.heard = now_ms();
	inspect_reply(request, out);
	if (hint.flags & FRAME_F_GONE)
		report_gone(header_of(request), head, -out->error);
	hint.flags &= ~FRAME_F_GONE;
	if (!may_purge(header_of(request)))
		hint.flags &= ~FRAME_F_STALE;
	if (!request->answered)
		pass_reply(header_of(request), &hint, out);
	remove_request(request);
}

/* ---- outages ---- */

/* Is the result the same whether or not a server that crashed has executed the request? */
static bool can_repeat(const struct fuse_in_header *in)
{
	switch (in->opcode) {
	case FUSE_WRITE:
		return is_writeback(in) ||
		       !(((const struct fuse_write_in *)(in + 1))->flags & O_APPEND);
	case FUSE_CREATE: case FUSE_MKNOD: case FUSE_MKDIR: case FUSE_SYMLINK: case FUSE_LINK:
	case FUSE_UNLINK: case FUSE_RMDIR: case FUSE_RENAME: case FUSE_RENAME2: case FUSE_SETXATTR:
	case FUSE_REMOVEXATTR: case FUSE_FALLOCATE:
		return false;
	}
	return true;
}

static void repeat_credentials(const struct frame *which)
{
	if (which)
		link_send(&relay.link, FRAME_CREDS, 0, which->data, which->head.size);
}

static void repeat_request(struct request *request)
{
	if (request->frame->sent && !relay.said_bye && !can_repeat(header_of(request))) {
		log_warning(
			"process %s: a call fails with EIO: its home's file server was lost before it answered",
			relay.job);
		relay_report_lost_call(header_of(request)->pid);
		fail_request(request, EIO);
		return;
	}
	/* The members of a privileged job differ, and one must not get the rights of another. */
	if (relay.privileged)
		repeat_credentials(request->creds);
	request->frame->sent = false;
	request->frame->users++;
	link_queue(&relay.link, request->frame);
	send_interrupt(request);
}

void requests_replay(void)
{
	static uint64_t servers;
	struct request **list = list_pending();
	struct frame_head *begin;

	ahead_drop();
	link_reset(&relay.link);
	recall_forget_checks();
	if (init)
		link_send(&relay.link, FRAME_FUSE, 0, init->data, init->head.size);
	if (relay.numbers)
		link_send(&relay.link, FRAME_NUMBERS, 0, relay.numbers, relay.numbers_size);
	records_replay();
	repeat_credentials(creds);
	/* Each server has its own range of ids, because the kernel may know some that have no
	 * record. */
	begin = &link_send(&relay.link, FRAME_BEGIN, ++servers << 40, &relay.boot,
			   sizeof(relay.boot))->head;
	begin->flags = FRAME_F_DEVICES | (relay.unsynced ? FRAME_F_UNSYNCED : 0) |
		       (relay.has_run ? FRAME_F_HAS_RUN : 0);
	begin->ino = relay.unsynced;
	relay.told_runs = relay.has_run && relay_jobs(NULL, NULL) & CTM_HOMEFS_RUNS;
	if (relay.told_runs)
		link_send(&relay.link, FRAME_RUNS, 0, NULL, 0);
	for (struct request **request = list; *request; request++)
		if (!(*request)->held && !(*request)->queued)
			repeat_request(*request);
	if (relay.privileged)
		repeat_credentials(creds);
	free(list);
	relay.said_bye = false;
}

void requests_expire(void)
{
	struct request **list = list_pending();

	for (struct request **request = list; *request; request++)
		fail_request(*request, EIO);
	free(list);
}

bool requests_settled(uint64_t since)
{
	return !unsettled && since < background_seen();
}

/* For how long has home been silent? Unless @patient, other frames excuse it only for a while. */
static uint64_t silence(const struct request *request, uint64_t now, bool patient)
{
	uint64_t limit = patient ? now : request->since + PATIENCE_MS;
	uint64_t heard = relay.heard < limit ? relay.heard : limit;

	return now - (heard > request->since ? heard : request->since);
}

bool requests_stalled(uint64_t ms)
{
	uint64_t now = now_ms();

	for (struct map_entry *entry = NULL; (entry = map_next(&pending, entry)); ) {
		const struct request *request = container_of(entry, struct request, by_unique);

		if (silence(request, now, relay.ready) >= ms && !is_late_close(request) &&
		    (!relay.ready || header_of(request)->opcode != FUSE_SETLKW))
			return true;
	}
	return false;
}

/* The kernel waits for writeback in places where it cannot be killed. The write stays queued. */
static void confirm_early(struct request *request)
{
	const struct fuse_write_out out = {
		.size = ((struct fuse_write_in *)(header_of(request) + 1))->size
	};

	if (request->answered || request->unpaid || early_bytes > EARLY_MAX)
		return;
	answer(request->by_unique.key, 0, &out, sizeof(out));
	request->answered = true;
	early_bytes += request->frame->head.size;
}

/* A task that has begun to exit takes no signal, so SIGKILL does not show in it. */
static bool is_doomed(uint32_t tid)
{
	return task_is_killed(tid) ||
	       (task_is_exiting(tid) && (!relay.has_run || relay_abandoned()));
}

/*
 * The task may not have run since the signal. Home would then go on waiting, and take the lock, or
 * empty the file once its lease has ended.
 */
static void fail_doomed(struct request *request)
{
	request->interrupted = !request->held && !request->queued;
	send_interrupt(request);
	fail_request(request, EINTR);
}

static void watch_request(struct request *request, uint64_t now, bool hurry)
{
	const struct fuse_in_header *in = header_of(request);
	uint64_t silent = silence(request, now, is_background(in));

	if (is_writeback(in) && (hurry || (silent > (relay.ready ? OUTSIDER_MS : SILENT_MS) &&
					   early_bytes + in->len <= EARLY_FREE)))
		confirm_early(request);
	else if (is_background(in) || request->answered || !in->pid || silent < KILLED_MS)
		return;
	else if ((silent > SILENT_MS || !relay.ready) && is_doomed(in->pid))
		fail_doomed(request);
	else if (silent > OUTSIDER_MS && !task_member(in->pid))
		fail_request(request, EIO);
}

bool requests_watch(void)
{
	uint64_t now = now_ms();
	bool hurry = (requests_stalled(SILENT_MS) || (!relay.ready && now - relay.heard > SILENT_MS)) &&
		     (now < hurry_until || relay_abandoned());
	struct request **list;

	if (!pending.count)
		return barriers;
	list = list_pending();
	for (struct request **request = list; *request; request++)
		watch_request(*request, now, hurry);
	free(list);
	return true;
}
