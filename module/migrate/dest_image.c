// SPDX-License-Identifier: GPL-2.0
/*
 * The restorer's calls at the destination: they read the image, record by record and page by page.
 *
 * Each record is validated before the restorer sees it. The restorers of a capsule take turns, so
 * only one of them reads at a time.
 */
#include <linux/file.h>
#include <linux/mm.h>
#include <linux/mman.h>
#include <linux/namei.h>
#include <linux/pid_namespace.h>
#include <linux/sched/mm.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/slab.h>
#include <linux/uaccess.h>

#include "base/fault.h"
#include "base/trace.h"
#include "compat/compat.h"
#include "dump/dump.h"
#include "dump/file_id.h"
#include "migrate/dest_internal.h"
#include "migrate/image_buf.h"
#include "process/anonymous.h"
#include "process/cpus.h"
#include "process/raw_clock.h"
#include "process/usage.h"
#include "remote/file.h"
#include "remote/homefs.h"
#include "remote/locals.h"
#include "remote/lock_take.h"
#include "remote/nfs.h"
#include "signal/deliver.h"

#define COPY_RECORDS_MAX	32	/* each makes keep_copies() copy the earlier ones */

/* A read failed: either the restorer was killed, or the connection broke. */
static void reading_failed(struct ctm_mig_dst *l, int err)
{
	if (fatal_signal_pending(current))
		ctm_dest_fail(l, ECANCELED, "the restorer died");
	else
		ctm_dest_event(l, CTM_HO_EV_CONN_LOST, -err);
}

static void reader_leave(struct ctm_mig_dst *l)
{
	if (atomic_dec_and_test(&l->reading))
		wake_up_all(&l->read);
}

/* Start using the connection. Return false if the restorer no longer owns it. */
static bool reader_enter(struct ctm_mig_dst *l)
{
	atomic_inc(&l->reading);
	smp_mb__after_atomic();		/* the serve thread sets verdict, then checks reading */
	if (READ_ONCE(l->verdict) == UNDECIDED && (l->conn || l->order))
		return true;
	reader_leave(l);
	return false;
}

/* A user's view has one set of credentials, unless the OFFER has asked for more. */
static bool fits_view(const struct ctm_mig_dst *l, const struct ctm_rec_creds *c)
{
	if (!(l->p->flags & CTM_ADOPT_HOMEFS) || ctm_process_is_home(l->p) || !l->offer.uid ||
	    le32_to_cpu(l->offer.flags) & CTM_HO_OFFER_PRIVILEGED)
		return true;
	return !l->sets && !c->cap_permitted &&
	       c->euid == c->ruid && c->suid == c->ruid && c->fsuid == c->ruid &&
	       c->egid == c->rgid && c->sgid == c->rgid && c->fsgid == c->rgid;
}

/* The image is untrusted: its credentials must match the OFFER and this node's policy. */
static int check_image_creds(struct ctm_mig_dst *l, const struct ctm_rec_creds *c)
{
	u32 uid = le32_to_cpu(l->offer.uid), gid = le32_to_cpu(l->offer.gid);
	bool root = !c->ruid || !c->euid || !c->suid || !c->fsuid || c->cap_permitted ||
		    c->cap_effective || c->cap_ambient;

	if (!l->sets && (c->ruid != uid || c->rgid != gid)) {
		ctm_dest_fail(l, EPERM, "the image's user does not match the offer");
		return -EPERM;
	}
	if (root && !ctm_node_allow_root() && !(l->order && l->order->resumes)) {
		ctm_dest_fail(l, EPERM, "processes of root may not run here (allow_root)");
		return -EPERM;
	}
	if (!fits_view(l, c)) {
		ctm_dest_fail(l, EAGAIN, "its credentials have changed during the move: try again");
		return -EAGAIN;
	}
	l->caps[l->sets++] = c->cap_permitted;	/* the validator limits their number */
	return 0;
}

static int handle_thread(struct ctm_mig_dst *l, const struct ctm_rec_thread *t)
{
	int err = l->set ? xa_err(xa_store(&l->thread_sets, t->tid, xa_mk_value(l->set),
					   GFP_KERNEL_ACCOUNT)) : 0;

	if (err)
		ctm_dest_fail(l, ENOMEM, "out of memory");
	return err;
}

static int handle_abort(struct ctm_mig_dst *l, const struct ctm_rec *rec)
{
	const struct ctm_rec_abort *a = (const void *)(rec + 1);
	size_t n = rec->len - sizeof(*a);

	mutex_lock(&l->todo.lock);
	memcpy(l->why, a->text, n);
	l->why[n] = 0;
	l->error = a->error;
	mutex_unlock(&l->todo.lock);
	ctm_dest_event(l, CTM_HO_EV_ABORT, a->error);	/* same connection, so the same attempt */
	return -ECONNABORTED;
}

/* Load the list of signals already applied on other hosts. The restorer does not need it. */
static int handle_applied(struct ctm_mig_dst *l, const struct ctm_rec *rec)
{
	int err = ctm_signals_load(l->p, (void *)(rec + 1),
				   rec->len / sizeof(struct ctm_rec_applied));

	if (err)
		ctm_dest_fail(l, ENOMEM, "out of memory");
	return err;
}

static void handle_result(struct ctm_mig_dst *l, const struct ctm_rec *rec)
{
	const struct ctm_rec_result *r = (const void *)(rec + 1);

	spin_lock(&l->p->lock);
	l->p->result_len = r->len;
	memcpy(l->p->result, r->data, sizeof(r->data));
	spin_unlock(&l->p->lock);
}

static void handle_waits(struct ctm_mig_dst *l, const struct ctm_rec *rec)
{
	const struct ctm_rec_waits *w = (const void *)(rec + 1);

	mutex_lock(&l->p->wait_lock);
	l->p->took = w->took;
	mutex_unlock(&l->p->wait_lock);
}

static void handle_file(struct ctm_mig_dst *l, const struct ctm_rec_file *file)
{
	struct ctm_std_stream *s = l->p->streams;
	unsigned int i;
	u64 *unused;

	for (i = 0; i < CTM_STREAMS; i++) {
		if (file->id == 1)
			memset(s[i].handle, 0, sizeof(s[i].handle));
		unused = ctm_std_stream_find(&s[i], 0);
		if (unused && file->kind == CTM_FILE_HOME && file->u[2] & BIT(i))
			*unused = file->handle;
	}
}

/* Grow l->buf, which holds a record header, to fit the payload. NULL: the restore has failed. */
static struct ctm_rec *make_room(struct ctm_mig_dst *l)
{
	struct ctm_rec *rec = l->buf;

	if (l->buf_full || ctm_rec_room(sizeof(*rec) + rec->len) <= REC_USUAL)
		return rec;
	rec = kvmalloc(CTM_REC_ROOM, GFP_KERNEL_ACCOUNT);
	if (!rec) {
		ctm_dest_fail(l, ENOMEM, "out of memory");
		return NULL;
	}
	memcpy(rec, l->buf, sizeof(*rec));
	kvfree(l->buf);
	l->buf = rec;
	l->buf_full = true;
	return rec;
}

static int read_buffered_body(struct ctm_mig_dst *l, struct ctm_rec *rec)
{
	u32 held = ctm_image_buf_held(l->order->image, rec);
	struct kvec rest = { (void *)(rec + 1) + held, rec->len - held };
	int err = ctm_image_buf_read(l->order->image, &l->image_at, rec + 1, held);
	struct iov_iter to;

	if (err || !rest.iov_len)
		return err;
	iov_iter_kvec(&to, ITER_DEST, &rest, 1, rest.iov_len);
	return l->order->read_data(l->order, &to);
}

/* Read the next record from an image buffer, which was validated when it was received. */
static int read_buffered_record(struct ctm_mig_dst *l)
{
	struct ctm_rec *rec = l->buf;
	int err = ctm_image_buf_read(l->order->image, &l->image_at, rec, sizeof(*rec));

	if (!err) {
		rec = make_room(l);
		if (!rec)
			return -ENOMEM;
	}
	if (!err && rec->len)
		err = read_buffered_body(l, rec);
	/* The buffer and the process count against the same memory limit. */
	if (!err && l->from_checkpoint)
		ctm_image_buf_discard(l->order->image, l->image_at);
	if (!err && rec->type == CTM_REC_RESULT)
		handle_result(l, rec);
	if (err)
		ctm_dest_fail(l, -err, "its image cannot be read");
	return err ?: sizeof(*rec) + rec->len;
}

/* Replace the forking thread's id by the child's pid. The record has been validated. */
static void rename_child(struct ctm_mig_dst *l, struct ctm_rec *rec)
{
	u32 pid = le32_to_cpu(l->begin.leader), *id;
	void *body = rec + 1;

	switch (rec->type) {
	case CTM_REC_HEAD:
		id = &((struct ctm_rec_head *)body)->leader;
		break;
	case CTM_REC_TASK:
		id = &((struct ctm_rec_task *)body)->pgid;
		break;
	case CTM_REC_THREAD:
		id = &((struct ctm_rec_thread *)body)->tid;
		break;
	case CTM_REC_XSTATE:
		id = &((struct ctm_rec_xstate *)body)->tid;
		break;
	case CTM_REC_USAGE:
		id = &((struct ctm_usage *)body)->who;
		break;
	case CTM_REC_FILE:
		id = (u32 *)&((struct ctm_rec_file *)body)->owner;
		break;
	default:
		return;
	}
	if (*id == l->image_pid || *id == -l->image_pid)
		*id = *id == l->image_pid ? pid : -pid;
}

/* Read and validate one record into l->buf. Return its size or a negative errno. */
static int next_record(struct ctm_mig_dst *l)
{
	struct ctm_rec *rec = l->buf;
	const char *why;
	char text[CTM_REASON_MAX];
	int err;

	if (l->order) {
		err = read_buffered_record(l);
		if (err > 0 && l->image_pid)
			rename_child(l, l->buf);
		return err;
	}
	err = ctm_conn_recv(l->conn, rec, sizeof(*rec));
	if (err)
		goto lost;
	if (rec->len > CTM_REC_MAX - sizeof(*rec)) {
		why = "longer than any record";
		goto bad;
	}
	rec = make_room(l);
	if (!rec)
		return -ENOMEM;
	if (rec->len) {
		err = ctm_conn_recv(l->conn, rec + 1, rec->len);
		if (err)
			goto lost;
	}
	err = ctm_image_check(&l->check, rec, sizeof(*rec) + rec->len, &why);
	if (err)
		goto bad;
	if (rec->type == CTM_REC_ABORT)
		return handle_abort(l, rec);
	if (rec->type == CTM_REC_APPLIED && handle_applied(l, rec))
		return -ENOMEM;
	if (rec->type == CTM_REC_RESULT)
		handle_result(l, rec);
	if (rec->type == CTM_REC_FILE)
		handle_file(l, (const void *)(rec + 1));
	if (rec->type == CTM_REC_WAITS)
		handle_waits(l, rec);
	return sizeof(*rec) + rec->len;
bad:
	ctm_count(CTM_CNT_BAD_IMAGE);
	snprintf(text, sizeof(text), "bad image: record %llu of type %u: %s", l->check.records,
		 rec->type, why);
	ctm_dest_fail(l, EBADMSG, text);
	return -EBADMSG;
lost:
	reading_failed(l, err);
	return -ECONNABORTED;
}

/* HEAD must agree with OFFER and BEGIN, because the restorer relies on it. */
static int handle_head(struct ctm_mig_dst *l)
{
	const u32 noted = CTM_FLAGS_USED | CTM_ADOPT_FOREGROUND | CTM_ADOPT_FORKED |
			  (l->p->flags & CTM_ADOPT_FILE_LOSS);	/* see CTM_HOME_PARK */
	const struct ctm_rec *rec = l->buf;

	memcpy(&l->head, rec + 1, sizeof(l->head));
	if (l->head.gpid == (l->order ? l->order->parent : l->m.id.gpid) &&
	    l->head.uid == le32_to_cpu(l->offer.uid) &&
	    !((l->head.flags ^ l->p->flags) & ~noted) &&
	    l->head.leader == le32_to_cpu(l->begin.leader) &&
	    l->head.hole == le64_to_cpu(l->begin.hole) &&
	    l->head.hole_len == le64_to_cpu(l->begin.hole_len)) {
		ctm_process_add_flags(l->p, l->head.flags & CTM_FLAGS_USED);
		l->threads = l->head.threads;
		l->building = l->head.leader;
		ctm_nfs_expire();
		return 0;
	}
	ctm_dest_fail(l, EBADMSG, "bad image: HEAD does not match what was offered");
	return -EBADMSG;
}

static int handle_task(struct ctm_mig_dst *l)
{
	const struct ctm_rec_task *t = (const void *)((const struct ctm_rec *)l->buf + 1);
	struct restored_group *g = kzalloc(sizeof(*g), GFP_KERNEL_ACCOUNT);

	if (!g) {
		ctm_dest_fail(l, ENOMEM, "out of memory");
		return -ENOMEM;
	}
	g->pid = l->building;
	g->stops = t->stopped;
	g->was_stopped = t->stopped;
	g->report = t->report;
	g->dumpable = t->dumpable == 1;
	mutex_init(&g->remove_lock);
	mutex_lock(&l->todo.lock);
	list_add_tail(&g->list, &l->groups);
	mutex_unlock(&l->todo.lock);
	return 0;
}

/* Return the process whose records are being read. Only the reader adds to the list. */
static struct restored_group *current_group(struct ctm_mig_dst *l)
{
	return list_last_entry(&l->groups, struct restored_group, list);
}

/*
 * Refuse a named pipe if a pipe of that name exists here and is open or being opened. Only the
 * kernel can check this without disturbing its users. The lookup runs in the restorer's context.
 */
static int check_named_pipe(struct ctm_mig_dst *l, const struct ctm_rec_file *f)
{
	const struct cred *own;
	struct cred *owner;
	struct path path;
	bool used;
	char *name;
	int err;

	if ((f->kind != CTM_FILE_PIPE_R && f->kind != CTM_FILE_PIPE_W) || !f->path_len ||
	    f->peer != f->id)		/* a further open file of a pipe already checked */
		return 0;
	name = kstrndup(f->path, f->path_len, GFP_KERNEL);
	owner = prepare_creds();
	if (!name || !owner) {
		kfree(name);
		if (owner)
			abort_creds(owner);
		return -ENOMEM;
	}
	/* The restorer may still have the keeper's privileges, so look up as the owner. */
	owner->fsuid = make_kuid(&init_user_ns, le32_to_cpu(l->offer.uid));
	owner->fsgid = make_kgid(&init_user_ns, le32_to_cpu(l->offer.gid));
	if (l->offer.uid)		/* a process of root keeps root's access */
		owner->cap_effective = (kernel_cap_t){ };
	own = override_creds(owner);
	err = ctm_lookup(name, &path);
	revert_creds(own);
	put_cred(owner);
	if (!err) {
		used = S_ISFIFO(d_inode(path.dentry)->i_mode) &&
		       READ_ONCE(d_inode(path.dentry)->i_pipe);
		path_put(&path);
		if (used) {
			ctm_dest_fail(l, EBUSY,
				      "another program has its named pipe open, or waits to open it: end that one first");
			err = -EBUSY;
		}
	}
	kfree(name);
	return err == -EBUSY ? err : 0;		/* the restorer reports other errors */
}

/*
 * Map the first page of a window, inaccessible, and write to it. That gives the mapping an anon_vma
 * without charging it as writable memory; see tools/restorer/early.c. User space cannot do this on
 * kernels that restrict /proc/PID/mem. The restorer has applied all earlier records.
 */
static int handle_window(struct ctm_mig_dst *l, const struct ctm_rec_window *w)
{
	unsigned long flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE |
			      (w->flags & CTM_VMA_GROWSDOWN ? MAP_GROWSDOWN : 0) |
			      (w->flags & CTM_VMA_NORESERVE ? MAP_NORESERVE : 0);
	char zero = 0;

	if (w->flags & CTM_WINDOW_SHARED)
		return 0;
	if (vm_mmap(NULL, w->start, PAGE_SIZE, PROT_NONE, flags, 0) == w->start &&
	    access_process_vm(current, w->start, &zero, 1, FOLL_FORCE | FOLL_WRITE) == 1)
		return 0;
	ctm_dest_fail(l, EAGAIN, "cannot map a window for early pages");
	return -ECONNABORTED;
}

/* The process may have grown since the OFFER, and so may others on this node. */
static int handle_early(struct ctm_mig_dst *l, const struct ctm_rec_early *e)
{
	char why[CTM_REASON_MAX];

	if (e->op > CTM_EARLY_HUGE)
		return 0;
	if (ctm_dest_check_memory(e->end - e->start + ctm_dest_lanes_bytes(l), why)) {
		ctm_dest_fail(l, EXDEV, "no room: it has run out of memory during pre-copy");
		return -ECONNABORTED;
	}
	l->raw_left = e->end - e->start;
	l->raw_lane = e->lane;
	l->copy_of = 0;
	return 0;
}

/* Return a reference to the file of the shared memory that a DIGEST names, or NULL. */
static struct file *digest_file(const struct ctm_rec_digest *d)
{
	struct vm_area_struct *vma;
	struct file *f;

	if (!d->end)
		return fget(d->start);
	if (mmap_read_lock_killable(current->mm))
		return NULL;
	vma = vma_lookup(current->mm, d->start);
	f = vma && vma->vm_flags & VM_MAYSHARE && vma->vm_file ? get_file(vma->vm_file) : NULL;
	mmap_read_unlock(current->mm);
	return f;
}

/* The restorer has applied all earlier records; see has_more(). */
static int handle_digest(struct ctm_mig_dst *l, const struct ctm_rec_digest *d)
{
	struct file *f = digest_file(d);
	char why[CTM_REASON_MAX];
	u64 digest;
	int err = f ? ctm_shmem_digest(f, &digest) :
		  d->end ? ctm_memory_digest(current->mm, d->start, d->end, &digest) : -EBADF;

	if (f)
		fput(f);
	if (!err && digest == d->digest)
		return 0;
	if (d->end)
		snprintf(why, sizeof(why), "verify: the memory of process %u at %llx-%llx %s",
			 l->building, d->start, d->end, err ? "cannot be read" : "differs");
	else
		snprintf(why, sizeof(why), "verify: the memory of process %u in fd %llu %s",
			 l->building, d->start, err ? "cannot be read" : "differs");
	ctm_dest_fail(l, err ? -err : EILSEQ, why);
	return -ECONNABORTED;
}

/* Within a round, a page is sent or dropped only once, so those records need no order. */
static int await_lanes(struct ctm_mig_dst *l, const struct ctm_rec *rec)
{
	const struct ctm_rec_early *e = (const void *)(rec + 1);
	int err = rec->type == CTM_REC_EARLY && e->op != CTM_EARLY_RELEASE ? 0 :
		  ctm_dest_lanes_await(l);

	if (err)
		reading_failed(l, err);
	return err ? -ECONNABORTED : 0;
}

/* Collect the entries of an INODES or COPIES record, to apply them together at the end. */
static int keep_copies(struct ctm_mig_dst *l, const struct ctm_rec *rec)
{
	const struct ctm_inode *inode = (const void *)(rec + 1);
	size_t size = rec->type == CTM_REC_INODES ? sizeof(*inode) : sizeof(*l->copies);
	u32 count = rec->len / size, total = l->copy_count + count;
	struct ctm_copy *all, *e;

	if (rec->len % size || total > CTM_COPIES_LISTED || l->copy_records++ == COPY_RECORDS_MAX)
		return -EBADMSG;
	all = kvmalloc_array(total, sizeof(*all), GFP_KERNEL_ACCOUNT);
	if (!all)
		return -ENOMEM;
	memcpy(all, l->copies, l->copy_count * sizeof(*all));
	e = all + l->copy_count;
	if (rec->type == CTM_REC_COPIES)
		memcpy(e, rec + 1, rec->len);
	for (; rec->type == CTM_REC_INODES && e < all + total; e++, inode++)
		*e = (struct ctm_copy){
			.now = inode->now, .known = inode->known,
			.kind = inode->file ? CTM_COPY_SEEN : CTM_COPY_EARLIER,
		};
	kvfree(l->copies);
	l->copies = all;
	l->copy_count = total;
	return 0;
}

static int handle_numbers(struct ctm_mig_dst *l, const struct ctm_rec *rec)
{
	int err;

	if (rec->type == CTM_REC_HEAD)		/* the restorer compares real numbers */
		err = ctm_inodes_restore(l->p, NULL, 0) ?: ctm_locals_begin(l->p);
	else if (rec->type == CTM_REC_DEVICES)
		err = ctm_devices_restore(l->p, (const void *)(rec + 1), rec->len);
	else if (rec->type == CTM_REC_LOCALS)
		err = ctm_locals_restore(l->p, rec + 1, rec->len);
	else if (rec->type == CTM_REC_END)
		err = l->copy_count ? ctm_inodes_restore(l->p, l->copies, l->copy_count) : 0;
	else
		err = keep_copies(l, rec);
	if (err)
		ctm_dest_fail(l, -err,
			      err == -ENOMEM ? "out of memory" : "bad image: file numbers");
	return err;
}

/* Some files of /proc are opened only when all members exist, so the last wait applies these. */
static int keep_texts(struct ctm_mig_dst *l, const struct ctm_rec *rec)
{
	struct restored_group *g = list_empty(&l->groups) ? NULL : current_group(l);

	if (!g || g->pid != task_pid_vnr(current) || g->texts || !rec->len)
		return 0;
	g->texts = kvmalloc(rec->len, GFP_KERNEL_ACCOUNT);
	if (!g->texts) {
		ctm_dest_fail(l, ENOMEM, "out of memory");
		return -ENOMEM;
	}
	memcpy(g->texts, rec + 1, rec->len);
	g->texts_size = rec->len;
	return 0;
}

/* Process the parts of a record that the module needs itself. Return 0 or a negative errno. */
static int handle_record(struct ctm_mig_dst *l)
{
	const struct ctm_rec *rec = l->buf;
	const void *p = rec + 1;

	switch (rec->type) {
	case CTM_REC_HEAD:
		ctm_process_note_cpuset(l->p, task_pid(current));
		return handle_numbers(l, rec) ?: handle_head(l);
	case CTM_REC_RAW_CLOCK:		/* any value concerns only the process itself */
		if (rec->len == sizeof(s64))
			ctm_raw_clock_set(*(const s64 *)p);
		return 0;
	case CTM_REC_CPUSET:		/* it has listed its CPUs, and ignores further ones */
		if (rec->len == sizeof(l->p->cpuset))
			bitmap_and(l->p->cpuset, l->p->cpuset, p, CTM_CPUS_MAX);
		return 0;
	case CTM_REC_CPUSETS:
		if (rec->len == sizeof(l->p->cpusets))
			ctm_cpus_restore(l->p, p);
		return 0;
	case CTM_REC_LAST_CHILD:	/* as RAW_CLOCK */
		if (rec->len == sizeof(u64))
			WRITE_ONCE(l->p->last_child, *(const u64 *)p);
		return 0;
	case CTM_REC_NEXT_PID:		/* the process is kept within its range */
		if (rec->len == sizeof(u64))
			l->next_pid = *(const u64 *)p % PID_MAX_LIMIT;
		return 0;
	case CTM_REC_DEVICES:
	case CTM_REC_INODES:
	case CTM_REC_COPIES:
	case CTM_REC_LOCALS:
		return handle_numbers(l, rec);
	case CTM_REC_QUEUE:
		if (l->queues < ARRAY_SIZE(l->queue))
			l->queue[l->queues++] = ((const struct ctm_rec_queue *)p)->id;
		return 0;
	case CTM_REC_TEXTS:
		return keep_texts(l, rec);
	case CTM_REC_WINDOW:
		return handle_window(l, p);
	case CTM_REC_EARLY:
		return handle_early(l, p);
	case CTM_REC_SYNC:
		WRITE_ONCE(l->ready_told, false);
		wake_up_all(&l->todo.wait);
		return 0;
	case CTM_REC_DIGEST:		/* a user's checkpoint must not make the module do this */
		return l->order ? 0 : handle_digest(l, p);
	case CTM_REC_TREE:
		l->threads = ((const struct ctm_rec_tree *)p)->threads;
		return 0;
	case CTM_REC_CREDS:
	case CTM_REC_OTHER_CREDS:
		return check_image_creds(l, p);
	case CTM_REC_USE_CREDS:
		l->set = ((const struct ctm_rec_use_creds *)p)->set;
		return 0;
	case CTM_REC_THREAD:
		return handle_thread(l, p);
	case CTM_REC_TASK:
		return handle_task(l);
	case CTM_REC_FILE:
		return check_named_pipe(l, p);
	case CTM_REC_NEXT:
		WRITE_ONCE(l->building, ((const struct ctm_rec_next *)p)->pid);
		return ctm_dest_restorer_alive(l) ? 0 : ctm_dest_restorer_died(l);
	case CTM_REC_PENDING:		/* a SIGSTOP would stop the restorer at once */
		if (((const struct ctm_rec_pending *)p)->signo == SIGSTOP &&
		    !current_group(l)->stops)
			current_group(l)->stops = SIGSTOP;
		return 0;
	case CTM_REC_END:		/* loading may have taken minutes */
		if (l->from_checkpoint &&
		    task_active_pid_ns(current) == ns_of_pid(l->keeper_pid))
			ctm_clocks_set_back(ktime_get_ns() - l->order->began_ns);
		return handle_numbers(l, rec);
	default:
		return 0;
	}
}

/* Report progress once a second, which is enough for the state machine's one-minute timeout. */
static void note_progress(struct ctm_mig_dst *l)
{
	if (time_before(jiffies, l->noted + HZ))
		return;
	l->noted = jiffies;
	ctm_dest_event(l, CTM_HO_EV_RECORD, 0);
}

static void note_record(struct ctm_mig_dst *l)
{
	const struct ctm_rec *rec = l->buf;
	const struct ctm_rec_pages *pages = (const void *)(rec + 1);

	if (rec->type == CTM_REC_PAGES) {
		l->raw_left = (u64)pages->count * CTM_PAGE;
		l->raw_lane = 0;
		l->copy_of = pages->from;
		l->copy_at = pages->vaddr;
	}
	if (rec->type == CTM_REC_END)
		WRITE_ONCE(l->end_read, true);
	note_progress(l);
}

/* A drain does not wait for a process that is still on its way, so that must not arrive later. */
static int check_accepting(struct ctm_mig_dst *l)
{
	if (le32_to_cpu(l->offer.flags) & CTM_HO_OFFER_RECALL ?
	    l->was_draining || !ctm_node_draining() : !l->was_accepting || ctm_node_accepting())
		return 0;
	ctm_dest_fail(l, EXDEV, "it has stopped accepting processes");
	return -ECONNABORTED;
}

/* Append the next record to the arg->len bytes in the user buffer. */
static int put_record(struct ctm_mig_dst *l, struct ctm_record *arg)
{
	const struct ctm_rec *rec;
	size_t room;
	int n;

	ctm_fault("restore", "record");
	n = next_record(l);
	if (n > 0)
		n = await_lanes(l, l->buf) ?: check_accepting(l) ?: handle_record(l) ?: n;
	if (n < 0)
		return n;
	rec = l->buf;
	note_record(l);
	trace_handoff_record(&l->m.id, rec->type, n, false);
	room = ctm_rec_room(n);
	memset(l->buf + n, 0, room - n);
	if (copy_to_user(u64_to_user_ptr(arg->buf + arg->len), l->buf, room))
		return -EFAULT;
	arg->len += room;
	return 0;
}

/* Check whether another complete record is buffered and fits, so that it can be batched. */
static bool has_more(struct ctm_mig_dst *l, const struct ctm_record *arg)
{
	struct ctm_rec rec;
	const void *ahead;
	size_t have;

	if (l->raw_left || l->end_read)
		return false;
	if (l->order) {
		u64 at = l->image_at;

		have = CTM_REC_MAX;
		if (ctm_image_buf_read(l->order->image, &at, &rec, sizeof(rec)))
			return false;
	} else {
		ahead = ctm_conn_ahead(l->conn, &have);
		if (have < sizeof(rec))
			return false;
		memcpy(&rec, ahead, sizeof(rec));
	}
	/* The next member exists only when the leader has applied the records before NEXT. */
	return rec.type != CTM_REC_NEXT && rec.type != CTM_REC_DIGEST &&
	       rec.type != CTM_REC_WINDOW && rec.len <= have - sizeof(rec) &&
	       ctm_rec_room(sizeof(rec) + (size_t)rec.len) <= arg->buf_len - arg->len;
}

static int read_records(struct ctm_mig_dst *l, struct ctm_record *arg)
{
	int err;

	lockdep_assert_held(&l->turn);
	if (arg->buf_len < CTM_REC_ROOM || l->raw_left)
		return -EINVAL;
	if (l->end_read)
		return -ENODATA;
	if (!reader_enter(l))
		return -ECONNABORTED;
	if (!l->ready) {
		ctm_trace_phase(&l->m.id, CTM_PHASE_LEADER);
		WRITE_ONCE(l->ready, true);
		wake_up_all(&l->todo.wait);
	}
	arg->len = 0;
	/* After a NEXT record, another restorer reads. */
	do
		err = put_record(l, arg);
	while (!err && ((const struct ctm_rec *)l->buf)->type != CTM_REC_NEXT && has_more(l, arg));
	reader_leave(l);
	return err;
}

/* Restorers take turns by themselves, but another task could obtain the file, so lock. */
int ctm_mig_dst_record(struct ctm_mig_dst *l, struct ctm_record *arg)
{
	int err = mutex_lock_killable(&l->turn);

	if (err)
		return err;
	err = read_records(l, arg);
	mutex_unlock(&l->turn);
	return err;
}

/* Get the mm of a member that is already restored and waiting. NULL if it is unknown or dead. */
static struct mm_struct *mm_of_member(struct ctm_mig_dst *l, u32 nr)
{
	struct task_struct *t = NULL;
	struct restored_group *g;
	struct mm_struct *mm;

	rcu_read_lock();
	list_for_each_entry(g, &l->groups, list)	/* only the reader adds entries */
		if (g->pid == nr && g != current_group(l))
			t = pid_task(find_pid_ns(nr, ns_of_pid(l->keeper_pid)), PIDTYPE_TGID);
	if (t)
		get_task_struct(t);
	rcu_read_unlock();
	if (!t)
		return NULL;
	mm = get_task_mm(t);
	put_task_struct(t);
	return mm;
}

#define COPY_MAX	32

/* Copy up to COPY_MAX pages of @mm at l->copy_at to @to. Return bytes or a negative errno. */
static ssize_t copy_some(struct ctm_mig_dst *l, struct mm_struct *mm, struct iov_iter *to)
{
	size_t off = offset_in_page(l->copy_at), done = 0, n;
	struct page *page[COPY_MAX];
	int locked = 1;
	long i, got;

	if (mmap_read_lock_killable(mm))
		return -EINTR;
	got = get_user_pages_remote(mm, l->copy_at - off,
				    min_t(size_t, COPY_MAX,
					  DIV_ROUND_UP(off + iov_iter_count(to), PAGE_SIZE)),
				    FOLL_FORCE, page, &locked);
	if (locked)
		mmap_read_unlock(mm);
	for (i = 0; i < got; i++, off = 0) {
		n = min(iov_iter_count(to), PAGE_SIZE - off);
		done += copy_page_to_iter(page[i], off, n, to);
		put_page(page[i]);
	}
	l->copy_at += done;
	return got <= 0 ? -ENODATA : done ?: -EFAULT;
}

static int copy_member(struct ctm_mig_dst *l, struct iov_iter *to)
{
	struct mm_struct *mm = mm_of_member(l, l->copy_of);
	ssize_t n = mm ? 1 : -ENODATA;

	while (n > 0 && iov_iter_count(to))
		n = copy_some(l, mm, to);
	if (mm)
		mmput(mm);
	if (n == -ENODATA)
		ctm_dest_fail(l, ECANCELED,
			      "cannot copy common pages: the other member is gone or lacks them");
	return min_t(ssize_t, n, 0);
}

static int receive_pages(struct ctm_mig_dst *l, struct iov_iter *to)
{
	if (l->copy_of)
		return copy_member(l, to);
	if (l->raw_lane)
		return ctm_dest_lane_read(l, to);
	if (l->order && l->order->read_data)
		return l->order->read_data(l->order, to);
	return l->order ? ctm_image_buf_read_iter(l->order->image, &l->image_at, to) :
	       ctm_conn_recv_iter(l->conn, to);
}

static ssize_t read_pages(struct ctm_mig_dst *l, struct iov_iter *to)
{
	size_t n = min_t(u64, iov_iter_count(to), l->raw_left);
	int err;

	lockdep_assert_held(&l->turn);
	if (!n)
		return 0;
	ctm_fault("recv", "IMAGE");
	if (!reader_enter(l))
		return -ECONNABORTED;
	iov_iter_truncate(to, n);
	err = receive_pages(l, to);
	if (!err) {
		l->raw_left -= n;
		WRITE_ONCE(l->raw_read, l->raw_read + n);
		note_progress(l);
	} else if (err != -EFAULT) {
		reading_failed(l, err);
	}
	reader_leave(l);
	return err ? err : n;
}

ssize_t ctm_mig_dst_read(struct ctm_mig_dst *l, struct iov_iter *to)
{
	ssize_t ret = mutex_lock_killable(&l->turn);

	if (ret)
		return ret;
	ret = read_pages(l, to);
	mutex_unlock(&l->turn);
	return ret;
}

/* A restored checkpoint has no files at home, only the streams of the caller that restores it. */
static int install_stream(struct ctm_mig_dst *l, u64 handle)
{
	const struct ctm_restore_batch *o = l->order;
	u64 i = handle - CTM_STREAM(0);
	int fd;

	if (i >= CTM_STREAMS_MAX || !o->stream[i])
		return -EBADF;
	if (i < CTM_STREAMS)
		l->p->streams[i] = ctm_std_stream_of(o->stream[i]);
	fd = get_unused_fd_flags(0);
	if (fd >= 0)
		fd_install(fd, get_file(o->stream[i]));
	return fd;
}

static int number_file(const struct ctm_land_file *arg)
{
	struct file *f = fget(arg->fd);

	if (!f)
		return -EBADF;
	ctm_number_anonymous(file_inode(f), arg->handle);
	fput(f);
	return 0;
}

int ctm_mig_dst_file(struct ctm_mig_dst *l, struct ctm_land_file *arg)
{
	int fd = -ECONNABORTED;

	if (arg->pad)
		return -EINVAL;
	if (arg->flags & CTM_LAND_FILE_NUMBER)
		return number_file(arg);
	if (reader_enter(l)) {
		if (arg->pos && !l->from_checkpoint)
			ctm_rfile_seek_listing(l->p, arg->handle, arg->pos);
		if (l->from_checkpoint)
			fd = arg->flags ? -ENOENT : install_stream(l, arg->handle);
		else if (arg->flags & CTM_LAND_FILE_DIRECTORY)
			fd = ctm_homefs_open_directory(l->p, arg->handle);
		else
			fd = ctm_rfile_install(l->p, arg->handle, arg->oflags, arg->mode & S_IFMT,
					       l->order ? l->order->files : NULL);
		reader_leave(l);
	}
	if (fd < 0)
		return fd;
	arg->fd = fd;
	return 0;
}

int ctm_mig_dst_name(struct ctm_mig_dst *l, const struct ctm_land_name *arg)
{
	return arg->pad ? -EINVAL : ctm_bound_names_add(&l->names, arg->fd);
}

int ctm_mig_dst_lock(struct ctm_mig_dst *l, const struct ctm_take_lock *arg)
{
	return ctm_lock_take_from_guard(arg, READ_ONCE(l->p->lock_guard));
}

int ctm_mig_dst_cgroup(struct ctm_mig_dst *l, const struct ctm_land_cgroup *arg)
{
	struct ctm_capsule capsule;
	int err;

	if (!capable(CAP_SYS_ADMIN))
		return -EPERM;
	err = arg->pad ? -EINVAL : ctm_capsule_open(arg->cgroup_fd, &capsule);
	if (err)
		return err;
	/*
	 * Nothing uses the capsule before COMMIT, and there is no COMMIT before the image is read.
	 */
	err = mutex_lock_killable(&l->turn);
	if (!err) {
		if (l->ready) {
			err = -EINVAL;
		} else {
			swap(l->capsule, capsule);
			l->offer.confinement = arg->confinement;
		}
		mutex_unlock(&l->turn);
	}
	ctm_capsule_close(&capsule);
	return err;
}

int ctm_mig_dst_fail(struct ctm_mig_dst *l, struct ctm_land_fail *arg)
{
	arg->reason[CTM_REASON_MAX - 1] = 0;
	if (!arg->error || arg->error > 4095 || arg->pad)
		return -EINVAL;
	ctm_reason_copy(arg->reason, arg->reason);
	ctm_dest_fail(l, arg->error, arg->reason);
	return 0;
}

/* The counters come from user space, so validate them again: their sums must not overflow. */
int ctm_mig_dst_usage(struct ctm_mig_dst *l, const struct ctm_land_usage *arg)
{
	struct ctm_usage u;
	u64 sum = 0;
	u32 i;
	int err = 0;

	if (!arg->count || arg->count > CTM_THREADS_MAX || arg->step < sizeof(u) || arg->step % 8 ||
	    !thread_group_leader(current) || READ_ONCE(l->verdict) != UNDECIDED)
		return -EINVAL;
	if (l->no_usage)
		return 0;
	for (i = 0; !err && i < arg->count; i++) {
		if (copy_from_user(&u, u64_to_user_ptr(arg->first + (u64)i * arg->step), sizeof(u)))
			return -EFAULT;
		err = ctm_usage_ok(&u, &sum) ? ctm_usage_set(&u) : -EINVAL;
	}
	return err;
}
