// SPDX-License-Identifier: GPL-2.0
/*
 * CTM_IOC_CHECKPOINT: dump a process into an image that user space keeps.
 *
 * The process is frozen, dumped as for a migration, and thawed. By default the image goes into an
 * image buffer, and the caller then reads it from its /dev/continuum file. With
 * CTM_CHECKPOINT_FILE the image goes straight into a file of the caller, which saves two copies;
 * the caller then reads only the checksums. Unlike a migration image, a checkpoint refers to
 * nothing that stays on the home node: see the checkpoint rules in dump/classify.c.
 */
#include <linux/cred.h>
#include <linux/file.h>
#include <linux/mm.h>
#include <linux/pid_namespace.h>
#include <linux/sched/task.h>
#include <linux/slab.h>
#include <linux/uio.h>
#include <linux/vmalloc.h>
#include <linux/xxhash.h>

#include "checkpoint/internal.h"
#include "compat/compat.h"
#include "dump/dump.h"
#include "dump/file_id.h"
#include "lifecycle/keeper.h"
#include "lifecycle/ttl.h"
#include "migrate/frame.h"
#include "net/peers.h"
#include "process/access.h"
#include "process/deadline.h"
#include "process/freeze.h"
#include "process/origin.h"
#include "process/route.h"
#include "process/usage.h"
#include "remote/tty.h"

#define SETTLE_TRIES	5
#define SETTLE_MS	20
#define FREEZE_MS	10000
#define TTY_MS		10000
#define ARRIVAL_MS	10000
#define IDENTS_ROOM	(256u << 10)	/* at first */
#define IDENTS_MAX	(4u << 20)
#define KEEP_MAX	(256u << 20)	/* a larger mapped file is recorded only by its path */
#define KEEP_PART	16		/* so is one above this part of an image buffer */

/* The state of one CTM_IOC_CHECKPOINT. The dump runs with p->op_lock held. */
struct checkpoint_ctx {
	struct ctm_process *p;
	struct task_struct *leader;
	struct ctm_caller by;
	struct ctm_image_buf *image;
	struct ctm_sink sink;
	struct ctm_dump cap;
	void *idents;
	unsigned long *bits;
	void *tty;
	char *why;			/* CTM_REASON_MAX bytes */
	struct ctm_step *step;		/* only for an increment */
	unsigned long frozen_at;	/* jiffies */
	/* Only with CTM_CHECKPOINT_FILE, where @image holds the checksums. */
	struct file *file;
	loff_t begin, pos;
	bool unwritten;			/* writing to @file failed */
	u64 held;			/* see count_held() */
	struct ctm_image_state *check;
	struct ctm_checkpoint_sum sum;	/* checksum of the last record */
};

/* ---- dumping into an image buffer ---- */

static int sink_record(struct ctm_sink *s, const struct ctm_rec *rec, u32 len)
{
	struct checkpoint_ctx *m = container_of(s, struct checkpoint_ctx, sink);
	const char *why;
	int err;

	if (fatal_signal_pending(current))
		return -EINTR;
	err = ctm_image_buf_record(m->image, rec, len, &why);
	if (err == -EBADMSG)
		snprintf(m->why, CTM_REASON_MAX, "bad image: record of type %u: %s", rec->type,
			 why);
	if (err == -ENOSPC)
		strscpy(m->why, "this node has no room for the image", CTM_REASON_MAX);
	return err;
}

static int sink_pages(struct ctm_sink *s, struct bio_vec *bv, unsigned int nr)
{
	struct checkpoint_ctx *m = container_of(s, struct checkpoint_ctx, sink);
	unsigned int i;
	int err = 0;

	for (i = 0; i < nr && !err; i++)
		err = ctm_image_buf_bytes(m->image, page_address(bv[i].bv_page), PAGE_SIZE);
	if (err == -ENOSPC)
		strscpy(m->why, "this node has no room for the image", CTM_REASON_MAX);
	return err;
}

/* ---- dumping into a file ---- */

static int write_all(struct checkpoint_ctx *m, const void *data, size_t len)
{
	ssize_t n;

	for (; len; data += n, len -= n) {
		n = fatal_signal_pending(current) ? -EINTR :
		    kernel_write(m->file, data, len, &m->pos);
		if (n <= 0) {
			m->unwritten = true;
			/* No restart, because part of the image is already written.. */
			return n == -ERESTARTSYS ? -EINTR : n ?: -EIO;
		}
	}
	return 0;
}

static int append_checksum(struct checkpoint_ctx *m)
{
	int err = ctm_image_buf_append(m->image, &m->sum, sizeof(m->sum));

	if (err)
		strscpy(m->why, "this node has no room for the checksums", CTM_REASON_MAX);
	return err;
}

/* A restore holds the records in memory, without their bulk data. They must fit there. */
static int count_held(struct checkpoint_ctx *m, const struct ctm_rec *rec, u32 len)
{
	if (rec->type == CTM_REC_FILEDATA)
		len = sizeof(*rec) + sizeof(struct ctm_rec_filedata);
	m->held += len;
	if (m->held <= ctm_image_buf_share(m->image))
		return 0;
	strscpy(m->why, "this node would have no room to restore so many mappings and files",
		CTM_REASON_MAX);
	return -ENOSPC;
}

static int file_record(struct ctm_sink *s, const struct ctm_rec *rec, u32 len)
{
	struct checkpoint_ctx *m = container_of(s, struct checkpoint_ctx, sink);
	const char *why;
	int err = ctm_image_check(m->check, rec, len, &why);

	if (err) {
		snprintf(m->why, CTM_REASON_MAX, "bad image: record of type %u: %s", rec->type,
			 why);
		return err;
	}
	m->sum = (struct ctm_checkpoint_sum){ .length = len, .sum = xxh64(rec, len, 0) };
	err = count_held(m, rec, len) ?: write_all(m, rec, len);
	return err || rec->type == CTM_REC_PAGES ? err : append_checksum(m);
}

/*
 * Write all pages of the last record. They are mapped contiguously first, because the 9p client
 * would send one request for each page of a bio_vec.
 */
static int file_pages(struct ctm_sink *s, struct bio_vec *bv, unsigned int nr)
{
	struct checkpoint_ctx *m = container_of(s, struct checkpoint_ctx, sink);
	struct page **pages = kmalloc_array(nr, sizeof(*pages), GFP_KERNEL);
	unsigned int i;
	void *row;
	int err;

	if (!pages)
		return -ENOMEM;
	for (i = 0; i < nr; i++)
		pages[i] = bv[i].bv_page;
	row = vmap(pages, nr, VM_MAP, PAGE_KERNEL_RO);
	kfree(pages);
	if (!row)
		return -ENOMEM;
	m->sum.pages = nr;
	m->sum.pages_sum = xxh64(row, nr * PAGE_SIZE, 0);
	err = write_all(m, row, nr * PAGE_SIZE);
	vunmap(row);
	return err ?: append_checksum(m);
}

/*
 * The process stays frozen, with p->op_lock held, while the image is written. Accept only files
 * whose write latency an unprivileged user cannot control.
 */
static bool is_trusted_file(const struct file *f)
{
	const struct super_block *sb = file_inode(f)->i_sb;

	return S_ISREG(file_inode(f)->i_mode) && f->f_op->write_iter &&
	       !(f->f_flags & (O_DIRECT | O_APPEND)) &&
	       (ctm_fs_local(sb) || ctm_fs_disk(sb) || ctm_fs_shared(sb)) && !ctm_fs_users(sb);
}

/* The caller releases m->file and m->check, even after an error. */
static int choose_sink(struct checkpoint_ctx *m, const struct ctm_checkpoint *arg)
{
	if (!(arg->flags & CTM_CHECKPOINT_FILE)) {
		m->sink = (struct ctm_sink){ .record = sink_record, .pages = sink_pages };
		return arg->fd ? -EINVAL : 0;
	}
	m->file = fget(arg->fd);
	if (!m->file || !(m->file->f_mode & FMODE_WRITE))
		return -EBADF;
	if (!IS_ENABLED(CONFIG_XXHASH) || !is_trusted_file(m->file))
		return -EXDEV;
	m->sink = (struct ctm_sink){ .record = file_record, .pages = file_pages };
	m->pos = m->begin = READ_ONCE(m->file->f_pos);
	m->check = kvzalloc(sizeof(*m->check), GFP_KERNEL_ACCOUNT);
	return m->check ? 0 : -ENOMEM;
}

/* ---- the dump ---- */

static int check_dumpable(struct checkpoint_ctx *m)
{
	struct ctm_explain_ctx x = {
		.p = m->p, .leader = m->leader, .at_home = ctm_process_is_home(m->p),
		.checkpoint = true, .will_freeze = true, .buf = m->cap.buf, .room = CTM_REASON_MAX,
	};
	int err = ctm_explain_process(&x);

	/* A thread in a system call can make a file look shared. The dump rechecks when frozen. */
	if (err || !x.blockers || x.unsure)
		return err;
	strscpy(m->why, x.first, CTM_REASON_MAX);
	return -EOPNOTSUPP;
}

/* The restore could not check a file that the list lacks. Return its length, or -errno. */
static ssize_t list_all_files(struct checkpoint_ctx *m)
{
	size_t room;
	ssize_t n;

	for (room = IDENTS_ROOM; room <= IDENTS_MAX; room *= 4) {
		m->cap.nidents = 0;
		kvfree(m->idents);
		m->idents = kvmalloc(room, GFP_KERNEL_ACCOUNT);
		n = m->idents ? ctm_idents_collect(&m->cap, m->idents, room, &m->cap.nidents) :
				-ENOMEM;
		if (n < 0 || room - n >= sizeof(struct ctm_file_ident) + CTM_PATH_MAX)
			return n;
	}
	strscpy(m->why, "it has too many files open or mapped", CTM_REASON_MAX);
	return -EMFILE;
}

/*
 * Treat all files as present at the destination. The restore checks them again. The process must be
 * frozen, because a directory that it opened after this list would be refused.
 */
static int collect_idents(struct checkpoint_ctx *m)
{
	struct ctm_dump *c = &m->cap;
	ssize_t n = list_all_files(m);

	if (n < 0)
		return n;
	kvfree(m->bits);
	m->bits = kvmalloc_array(BITS_TO_LONGS(c->nidents + 1), sizeof(long), GFP_KERNEL_ACCOUNT);
	if (!m->bits)
		return -ENOMEM;
	memset(m->bits, 0xff, BITS_TO_LONGS(c->nidents + 1) * sizeof(long));
	c->idents = m->idents;
	c->idents_len = n;
	c->ident_bits = m->bits;
	return 0;
}

static int save_terminal(struct checkpoint_ctx *m)
{
	int err = ctm_keeper_save_tty(m->p, &m->tty, &m->cap.tty_len, TTY_MS);

	if (!err)
		err = ctm_term_flush(m->p, TTY_MS);
	if (err)
		strscpy(m->why, "its terminal could not be saved", CTM_REASON_MAX);
	m->cap.tty = m->tty;
	return err;
}

/* True for exactly one thread of each member process. */
static bool represents_member(struct task_struct *t)
{
	bool ret;

	rcu_read_lock();
	ret = pid_alive(t) && ctm_thread_of(t->group_leader) == t;
	rcu_read_unlock();
	return ret;
}

/*
 * ptrace_may_access() is not exported, but opening /proc/PID/mem calls it, with Yama and the other
 * LSMs. Use init's /proc, because the caller may have mounted something else on its own.
 */
static int check_ptrace_policy(struct task_struct *t)
{
	struct task_struct *init;
	struct path root;
	struct file *f;
	char name[32];
	bool found;

	rcu_read_lock();
	init = pid_task(find_pid_ns(1, &init_pid_ns), PIDTYPE_PID);
	found = init && ctm_root_of(init, &root);
	rcu_read_unlock();
	if (!found)
		return -ENOENT;
	snprintf(name, sizeof(name), "proc/%d/mem", task_pid_nr(t));
	f = file_open_root(&root, name, O_RDONLY, 0);
	path_put(&root);
	if (IS_ERR(f))
		return PTR_ERR(f);
	fput(f);
	return 0;
}

/*
 * The image exposes the memory of every member. A member that is not dumpable hides its memory
 * even from its own user.
 */
static int check_memory_access(struct ctm_dump *c)
{
	struct checkpoint_ctx *m = container_of(c, struct checkpoint_ctx, cap);
	unsigned int i;
	int err;

	for (i = 0; i < c->ntasks; i++) {
		struct task_struct *t = c->tasks[i];

		if (!represents_member(t))
			continue;
		if (ctm_may_look(t, &m->by)) {
			snprintf(m->why, CTM_REASON_MAX,
				 "only root may read the memory of process %d (%.16s)",
				 task_tgid_nr(t), t->comm);
			return -EPERM;
		}
		err = check_ptrace_policy(t);
		if (err == -EACCES || err == -EPERM) {
			snprintf(m->why, CTM_REASON_MAX,
				 "the node's ptrace policy (kernel.yama.ptrace_scope, or an LSM) forbids reading the memory of process %d (%.16s); ask root",
				 task_tgid_nr(t), t->comm);
			return -EPERM;
		}
		if (err)
			return err;
	}
	return 0;
}

static int dump_tasks(struct checkpoint_ctx *m)
{
	struct task_struct **tasks;
	int n = ctm_tasks(m->p, &tasks), err;

	if (n < 0)
		return n;
	m->cap.tasks = tasks;
	m->cap.ntasks = n;
	m->cap.may_read = m->step ? NULL : check_memory_access;
	err = ctm_dump_hole(&m->cap);
	if (!err)
		err = ctm_dump_process(&m->cap);
	ctm_dump_done(&m->cap);
	ctm_tasks_put(tasks, n);
	return err;
}

static int freeze_and_dump(struct checkpoint_ctx *m)
{
	u64 start = ktime_get_ns();
	int err = ctm_freeze(m->p, FREEZE_MS, m->why);

	if (err)
		return err;
	m->frozen_at = jiffies;
	err = ctm_may_act(m->p, &m->by);
	if (err)
		strscpy(m->why, "its owner changed during the checkpoint", CTM_REASON_MAX);
	if (!err && m->step) {
		err = m->step->frozen(m->step, m->leader);
		m->cap.tracker = m->step->tracker;
	}
	if (!err && m->p->term)
		err = save_terminal(m);
	if (!err)
		err = collect_idents(m);
	if (!err)
		err = dump_tasks(m);
	if (m->tty)
		ctm_keeper_keep_tty(m->p, m->tty);
	ctm_thaw(m->p);
	if (m->step)
		m->step->pause_ns = max(m->step->pause_ns, ktime_get_ns() - start);
	return err;
}

/* Let the process run on if it was frozen at a point from which it cannot always be restored. */
static int dump_settled(struct checkpoint_ctx *m)
{
	unsigned int tries = SETTLE_TRIES;
	int err;

	for (;;) {
		m->cap.may_wait = --tries;
		err = freeze_and_dump(m);
		if (err != -EAGAIN || m->cap.records || !tries)
			return err;
		kvfree(m->tty);
		m->tty = NULL;
		m->why[0] = 0;
		if (schedule_timeout_killable(msecs_to_jiffies(SETTLE_MS)))
			return -EINTR;
	}
}

static int make_image(struct checkpoint_ctx *m)
{
	struct ctm_dump *c = &m->cap;
	int err;

	c->p = m->p;
	c->leader = m->leader;
	c->checkpoint = true;
	c->increment = m->step;
	c->sink = m->step ? m->step->sink : &m->sink;
	c->why = m->why;
	c->buf = kvmalloc(CTM_REC_MAX, GFP_KERNEL_ACCOUNT);
	m->image = ctm_image_buf_new(current_uid());
	err = c->buf ? PTR_ERR_OR_ZERO(m->image) : -ENOMEM;
	if (IS_ERR(m->image))
		m->image = NULL;
	if (err == -EDQUOT)
		strscpy(m->why, "the user has too many images in memory on this node",
			CTM_REASON_MAX);
	if (!err) {
		c->keep_max = m->file && !m->step ? KEEP_MAX :
			      min_t(u64, KEEP_MAX, ctm_image_buf_share(m->image) / KEEP_PART);
		err = check_dumpable(m);
	}
	if (!err)
		err = dump_settled(m);
	kvfree(m->tty);
	kvfree(m->bits);
	kvfree(m->idents);
	kvfree(c->buf);
	return err;
}

/* ---- the ioctl ---- */

static void fill_result(struct checkpoint_ctx *m, struct ctm_checkpoint *arg)
{
	unsigned long terminated = READ_ONCE(m->p->terminated);
	const struct ctm_abi abi = ctm_abi_self();
	struct ctm_life life;
	struct ctm_info info;

	ctm_process_info(m->p, &info);
	ctm_expiry_look(m->p, &life);
	BUILD_BUG_ON(sizeof(abi) > sizeof(arg->abi));
	memcpy(arg->abi, &abi, sizeof(abi));
	arg->abi_len = sizeof(abi);
	arg->gpid = m->p->gpid;
	arg->bytes = m->file ? m->pos - m->begin : ctm_image_buf_len(m->image);
	arg->records = m->cap.records;
	arg->pages = m->cap.pages;
	arg->epoch = info.epoch;
	arg->uid = info.uid;
	arg->gid = from_kgid(&init_user_ns, task_cred_xxx(m->leader, gid));
	arg->threads = m->cap.ntasks;
	arg->terminated = terminated && time_after(terminated + 60 * HZ, m->frozen_at);
	arg->ttl = life.ttl_max;
	arg->lease_ms = info.lease_ms;
	memcpy(arg->comm, info.comm, sizeof(arg->comm));
	memcpy(arg->home_name, info.home_name, sizeof(arg->home_name));
}

static int report_host(struct ctm_process *p, char *why)
{
	char host[CTM_NAME_MAX];

	if (READ_ONCE(p->ended))
		return -ESRCH;
	ctm_peer_name(READ_ONCE(p->host), host);
	snprintf(why, CTM_REASON_MAX, "it runs on %s: make its checkpoint there", host);
	return -EREMOTE;
}

/* The caller holds p->op_lock. */
static int checkpoint_here(struct checkpoint_ctx *m, struct ctm_checkpoint *arg)
{
	int err;

	if (!m->p->here)
		return report_host(m->p, m->why);
	if (READ_ONCE(m->p->arriving) || m->p->committed) {
		strscpy(m->why, "its last migration has not finished; try again", CTM_REASON_MAX);
		return -EBUSY;
	}
	m->leader = ctm_process_leader(m->p);
	if (!m->leader)
		return -ESRCH;
	err = ctm_may_act(m->p, &m->by);
	if (!err)
		err = make_image(m);
	if (!err)
		fill_result(m, arg);
	put_task_struct(m->leader);
	return err;
}

int ctm_checkpoint_step(struct ctm_process *p, struct ctm_step *step,
			struct ctm_checkpoint *result)
{
	struct checkpoint_ctx m = { .p = p, .step = step, .why = result->reason };
	int err;

	ctm_caller_current(&m.by);
	err = checkpoint_here(&m, result);
	ctm_image_buf_put(m.image);
	return err;
}

/* The process is unknown on this node. If it runs on another one, say which. */
static int report_unknown(u64 gpid, char *why)
{
	struct ctm_info info = { .size = sizeof(info), .gpid = gpid };
	int err = ctm_info(&info);

	if (err)
		return err;
	if (info.state == CTM_STATE_ENDED)
		return -ESRCH;
	info.host_name[CTM_NAME_MAX - 1] = 0;
	snprintf(why, CTM_REASON_MAX, "it runs on %s: make its checkpoint there", info.host_name);
	return -EREMOTE;
}

static bool is_own_process(struct ctm_process *p)
{
	struct ctm_process *own = ctm_process_of_task(current);

	ctm_process_put(own);
	return own == p;
}

static int checkpoint_process(struct checkpoint_ctx *m, struct ctm_checkpoint *arg)
{
	int err;

	m->p = ctm_process_find(arg->gpid);
	if (!m->p)
		return report_unknown(arg->gpid, m->why);
	err = -EINVAL;
	if (is_own_process(m->p)) {
		strscpy(m->why, "a process cannot make its own checkpoint", CTM_REASON_MAX);
		goto out;
	}
	/* The process runs before its source has confirmed the migration. */
	wait_event_killable_timeout(m->p->wait, !READ_ONCE(m->p->arriving),
				    msecs_to_jiffies(ARRIVAL_MS));
	err = ctm_op_wait(m->p);
	if (err)
		goto out;
	err = checkpoint_here(m, arg);
	mutex_unlock(&m->p->op_lock);
out:
	ctm_process_put(m->p);
	return err;
}

struct ctm_image_file *ctm_checkpoint(struct ctm_checkpoint *arg)
{
	struct checkpoint_ctx m = { .why = arg->reason };
	struct ctm_image_file *s = ctm_image_file_new();
	int err;

	if (IS_ERR(s))
		return s;
	arg->reason[0] = 0;
	ctm_caller_current(&m.by);
	err = choose_sink(&m, arg) ?: checkpoint_process(&m, arg);
	if (m.unwritten)
		arg->reason[0] = 0;
	if (m.file)
		fput(m.file);
	kvfree(m.check);
	s->image = m.image;
	if (!err)
		return s;
	ctm_image_file_free(s);
	return ERR_PTR(err);
}

/* ---- the file interface ---- */

struct ctm_image_file *ctm_image_file_new(void)
{
	struct ctm_image_file *s;

	if (!ctm_node_is_up())
		return ERR_PTR(-ENETDOWN);
	s = kzalloc(sizeof(*s), GFP_KERNEL_ACCOUNT);
	if (!s)
		return ERR_PTR(-ENOMEM);
	mutex_init(&s->lock);
	ctm_feed_init(&s->feed);
	xa_init(&s->paths);
	return s;
}

ssize_t ctm_image_file_read(struct ctm_image_file *s, struct iov_iter *to)
{
	ssize_t ret = -EINVAL;

	if (mutex_lock_interruptible(&s->lock))
		return -ERESTARTSYS;
	if (s->image && !s->written) {
		iov_iter_truncate(to, ctm_image_buf_len(s->image) - s->at);
		ret = iov_iter_count(to);
		if (ret)
			ret = ctm_image_buf_read_iter(s->image, &s->at, to) ?: ret;
	}
	mutex_unlock(&s->lock);
	return ret;
}

void ctm_image_file_free(struct ctm_image_file *s)
{
	ctm_image_buf_put(s->image);
	if (s->cred)
		put_cred(s->cred);
	xa_destroy(&s->paths);
	kvfree(s->buf);
	kfree(s);
}
