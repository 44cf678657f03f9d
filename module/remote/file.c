// SPDX-License-Identifier: GPL-2.0
/*
 * rfile.c - remote files as the rest of the module sees them
 *
 * p->rfiles is made when it is first needed, on either side, and lives as long
 * as the process's structure.  Its home part and its host part never serve the
 * same stay: a process at home uses its files themselves.
 */
#include <linux/file.h>
#include <linux/slab.h>
#include <linux/sockios.h>
#include <linux/termios.h>

#include "compat/compat.h"
#include "remote/file_internal.h"

struct workqueue_struct *ctm_rfile_wq;

int ctm_rw_send(struct ctm_conn *conn, enum ctm_rw_kind kind, u64 id, const void *payload,
		u32 len, const void *data, u32 data_len, bool more)
{
	struct {
		struct ctm_rw_head head;
		u8 payload[CTM_RW_ACKS_MAX * sizeof(__le64)];
	} frame = {
		.head.len = cpu_to_le32(len + data_len),
		.head.kind = cpu_to_le16(kind),
		.head.id = cpu_to_le64(id),
	};
	int err;

	if (WARN_ON_ONCE(len > sizeof(frame.payload)))
		return -EINVAL;
	memcpy(frame.payload, payload, len);
	err = ctm_conn_send(conn, &frame, sizeof(frame.head) + len, more || data_len);
	if (!err && data_len)
		err = ctm_conn_send(conn, data, data_len, more);
	/* a part of it may be on its way: the next frame would be taken for the rest */
	if (err)
		ctm_conn_abort(conn);
	return err;
}

/* ---- ioctls: of plain data, and none that names a process ---- */

#define KTERMIOS	36	/* struct termios of the kernel */
#define KTERMIOS2	44
#define KTERMIO		18

static const struct ctm_plain_ioctl plain_ioctls[] = {
	{ TCGETS,	0,		KTERMIOS },
	{ TCSETS,	KTERMIOS,	0 },
	{ TCSETSW,	KTERMIOS,	0 },
	{ TCSETSF,	KTERMIOS,	0 },
	{ TCGETS2,	0,		KTERMIOS2 },
	{ TCSETS2,	KTERMIOS2,	0 },
	{ TCSETSW2,	KTERMIOS2,	0 },
	{ TCSETSF2,	KTERMIOS2,	0 },
	{ TCGETA,	0,		KTERMIO },
	{ TCSETA,	KTERMIO,	0 },
	{ TCSETAW,	KTERMIO,	0 },
	{ TCSETAF,	KTERMIO,	0 },
	{ TCSBRK,	0,		0 },
	{ TCSBRKP,	0,		0 },
	{ TCXONC,	0,		0 },
	{ TCFLSH,	0,		0 },
	{ TIOCGWINSZ,	0,		8 },
	{ TIOCSWINSZ,	8,		0 },
	{ TIOCOUTQ,	0,		4 },
	{ FIONREAD,	0,		4 },
	{ TIOCMGET,	0,		4 },
	{ TIOCMSET,	4,		0 },
	{ TIOCMBIS,	4,		0 },
	{ TIOCMBIC,	4,		0 },
	{ TIOCGETD,	0,		4 },
	{ TIOCGSOFTCAR,	0,		4 },
	{ SIOCATMARK,	0,		4 },
};

const struct ctm_plain_ioctl *ctm_plain_ioctl(unsigned int cmd)
{
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(plain_ioctls); i++)
		if (plain_ioctls[i].cmd == cmd)
			return &plain_ioctls[i];
	return NULL;
}

struct ctm_rfiles *ctm_rfiles_of(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles), *old;

	if (rf)
		return rf;
	rf = kzalloc(sizeof(*rf), GFP_KERNEL_ACCOUNT);
	if (!rf)
		return NULL;
	rf->p = p;
	rf->lock_id = ctm_hlock_id();
	spin_lock_init(&rf->lock);
	init_waitqueue_head(&rf->ev_wait);
	init_waitqueue_head(&rf->work_wait);
	INIT_LIST_HEAD(&rf->files);
	INIT_LIST_HEAD(&rf->ops);
	INIT_LIST_HEAD(&rf->queue);
	INIT_LIST_HEAD(&rf->ready);
	INIT_LIST_HEAD(&rf->ready_link);
	mutex_init(&rf->send);
	old = cmpxchg(&p->rfiles, NULL, rf);
	if (!old)
		return rf;
	kfree(rf);
	return old;
}

/*
 * The last reference to @p is gone, and with it every serve thread (each holds
 * one), deputy and serving thread.  What may be left: files and their work.
 */
void ctm_rfiles_free(struct ctm_process *p)
{
	struct ctm_rfiles *rf = p->rfiles;

	if (!rf)
		return;
	if (rf->host) {
		ctm_rhost_stop(rf->host);
		ctm_rhost_put(rf->host);
	}
	ctm_home_drop(rf);
	ctm_process_put(rf->root);
	ctm_hlock_forget(rf);
	kfree(rf);
	p->rfiles = NULL;
}

int ctm_rfile_export(struct ctm_process *p, struct file *f, u64 *handle)
{
	struct ctm_rfiles *rf = ctm_rfiles_of(p);

	return rf ? ctm_home_export(rf, f, handle) : -ENOMEM;
}

int ctm_rfiles_inherit(struct ctm_process *p)
{
	struct ctm_process *parent = p->parent ? ctm_process_find(p->parent) : NULL;
	struct ctm_rfiles *from = parent ? smp_load_acquire(&parent->rfiles) : NULL, *rf;
	int err = 0;

	if (from && READ_ONCE(from->nfiles)) {
		rf = ctm_rfiles_of(p);
		err = rf ? ctm_home_lead(rf) : -ENOMEM;
		if (!err)
			err = ctm_home_inherit(rf, from);
	}
	ctm_process_put(parent);
	return err;
}

/* the host part for this stay, with a reference; a stopped one is of an earlier stay */
static struct ctm_rhost *host_of(struct ctm_rfiles *rf, bool make)
{
	struct ctm_rhost *new = make ? ctm_rhost_new(rf->p) : NULL, *host, *old = NULL;

	spin_lock(&rf->lock);
	if (new && (!rf->host || READ_ONCE(rf->host->stop))) {
		old = rf->host;
		rf->host = new;
		new = NULL;
	}
	host = rf->host;
	if (host)
		kref_get(&host->ref);
	spin_unlock(&rf->lock);
	ctm_rhost_put(old);
	ctm_rhost_put(new);
	return host;
}

static u32 epoch_of(struct ctm_process *p)
{
	u32 epoch;

	spin_lock(&p->lock);
	epoch = p->epoch;
	spin_unlock(&p->lock);
	return epoch;
}

struct ctm_rhost *ctm_rfiles_live(struct ctm_process *p)
{
	struct ctm_rfiles *rf = ctm_process_is_home(p) ? NULL : ctm_rfiles_of(p);
	struct ctm_rhost *host = rf ? host_of(rf, true) : NULL;

	if (host && !READ_ONCE(host->live))
		ctm_rhost_live(host, epoch_of(p), true);	/* it was not needed before */
	if (host && READ_ONCE(host->live) && !READ_ONCE(host->stop))
		return host;
	ctm_rhost_put(host);
	return NULL;
}

/* ---- what the children of a fork need not ask ---- */

#define KNOWN_MAX	(CTM_CALL_MAX / sizeof(struct ctm_rw_known))
#define ASK_MS		5000

struct ctm_rfiles_known {
	u32 n;
	struct ctm_rw_known v[KNOWN_MAX];
};

struct ctm_rfiles_known *ctm_rfiles_ask(u64 gpid)
{
	struct ctm_rfiles_known *k;
	size_t len = sizeof(k->v);

	if (CTM_GPID_NODE(gpid) == ctm_node_id())
		return NULL;
	k = kvmalloc(sizeof(*k), GFP_KERNEL_ACCOUNT);
	if (!k)
		return NULL;
	if (ctm_call(CTM_GPID_NODE(gpid), CTM_CALL_FORK_FILES, &gpid, sizeof(gpid), k->v, &len, ASK_MS) ||
	    len % sizeof(k->v[0])) {
		kvfree(k);
		return NULL;
	}
	k->n = len / sizeof(k->v[0]);
	return k;
}

static const struct ctm_rw_attr *find_known(const struct ctm_rfiles_known *k, u64 handle)
{
	u32 i;

	for (i = 0; k && i < k->n; i++)
		if (le64_to_cpu(k->v[i].handle) == handle)
			return &k->v[i].attr;
	return NULL;
}

static struct file *open_file(struct ctm_rfiles *rf, u64 handle, unsigned int oflags, umode_t fmt,
			      const struct ctm_rfiles_known *known)
{
	struct ctm_rhost *host;
	struct file *f;

	if (READ_ONCE(rf->p->forking))
		ctm_rfiles_inherit(rf->p);	/* if that fails, there is no such file */
	if (ctm_process_is_home(rf->p))
		return ctm_home_file(rf, handle, oflags) ?: ERR_PTR(-EBADF);
	host = host_of(rf, true);
	if (!host)
		return ERR_PTR(-ENOMEM);
	f = ctm_remote_open(host, handle, oflags, fmt, find_known(known, handle));
	ctm_rhost_put(host);
	return f;
}

void ctm_rfiles_expect(struct ctm_process *p)
{
	struct ctm_rfiles *rf = ctm_process_is_home(p) ? NULL : ctm_rfiles_of(p);
	struct ctm_rhost *host = rf ? host_of(rf, true) : NULL;

	if (host)
		ctm_rhost_expect(host);
	ctm_rhost_put(host);
}

int ctm_rfiles_settle(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);
	struct ctm_rhost *host = rf && !ctm_process_is_home(p) ? host_of(rf, false) : NULL;
	int err = host ? ctm_remote_settle(host) : 0;

	ctm_rhost_put(host);
	return err;
}

int ctm_rfile_install(struct ctm_process *p, u64 handle, unsigned int oflags, umode_t fmt,
		      const struct ctm_rfiles_known *known)
{
	struct ctm_rfiles *rf = ctm_rfiles_of(p);
	struct file *f;
	int fd;

	if (!rf)
		return -ENOMEM;
	fd = get_unused_fd_flags(0);
	if (fd < 0)
		return fd;
	f = open_file(rf, handle, oflags, fmt, known);
	if (IS_ERR(f)) {
		put_unused_fd(fd);
		return PTR_ERR(f);
	}
	fd_install(fd, f);
	return fd;
}

void ctm_rfiles_here(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);
	struct ctm_rhost *host;

	if (!rf)
		return;
	if (ctm_process_is_home(p)) {
		ctm_hlock_leave(rf, false);
		ctm_home_drop(rf);
		return;
	}
	host = host_of(rf, false);
	if (!host)
		return;
	ctm_rhost_live(host, epoch_of(p), false);
	ctm_rhost_put(host);
}

bool ctm_rfile_owns_locks(struct ctm_process *p, const void *table, u32 pid)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);
	struct ctm_rhost *host = rf && !ctm_process_is_home(p) ? host_of(rf, false) : NULL;
	bool ret = !host || ctm_rhost_numbers(host, table, pid);

	ctm_rhost_put(host);
	return ret;
}

void ctm_rfiles_flush(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);
	struct ctm_rhost *host = rf && !ctm_process_is_home(p) ? host_of(rf, false) : NULL;

	if (host)
		ctm_rhost_drain(host);
	ctm_rhost_put(host);
}

void ctm_rfiles_leave(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);

	if (rf && ctm_process_is_home(p))
		ctm_hlock_leave(rf, true);
	else
		ctm_rfiles_flush(p);
}

void ctm_rfiles_ended(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);
	struct ctm_rhost *host;
	bool ended;

	if (!rf)
		return;
	host = host_of(rf, false);
	if (host) {
		if (!READ_ONCE(p->committed))	/* else it goes on elsewhere, and what was changed has left before */
			ctm_rhost_sync(host);
		ctm_rhost_stop(host);
		ctm_rhost_put(host);
	}
	ctm_hlock_forget(rf);
	spin_lock(&p->lock);
	ended = p->ended;
	spin_unlock(&p->lock);
	if (!ended || !ctm_process_is_home(p))
		return;
	spin_lock(&rf->lock);
	rf->closed = true;
	spin_unlock(&rf->lock);
	ctm_home_drop(rf);
	ctm_deputy_drain(rf);
	wake_up_all(&rf->work_wait);
	wake_up_all(&rf->ev_wait);
}

int ctm_rfile_init(void)
{
	int err;

	ctm_rfile_wq = alloc_workqueue("continuum_rfile", WQ_UNBOUND, 0);
	if (!ctm_rfile_wq)
		return -ENOMEM;
	err = ctm_remote_init();
	if (err)
		goto err_wq;
	err = ctm_home_init();
	if (err)
		goto err_remote;
	return 0;

err_remote:
	ctm_remote_exit();
err_wq:
	destroy_workqueue(ctm_rfile_wq);
	return err;
}

static bool has_files(struct ctm_process *p, void *arg)
{
	return p->rfiles;
}

void ctm_rfile_exit(void)
{
	struct ctm_process **v;
	unsigned int i, n;

	ctm_home_exit();
	/* whoever wakes one of their files has the workqueue do the rest */
	n = ctm_process_collect(has_files, NULL, &v);
	for (i = 0; i < n; i++)
		ctm_home_drop(v[i]->rfiles);
	ctm_process_collect_put(v, n);
	ctm_remote_exit();
	destroy_workqueue(ctm_rfile_wq);
}
