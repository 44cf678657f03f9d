// SPDX-License-Identifier: GPL-2.0
/*
 * Remote files: the interface to the rest of the module.
 *
 * p->rfiles is allocated on first use, at home or on a remote host, and lives as long as the struct
 * ctm_process. A node never uses its home part and its host part together: a process that runs at
 * home accesses its files directly.
 */
#include <linux/file.h>
#include <linux/memcontrol.h>
#include <linux/random.h>
#include <linux/sched/mm.h>
#include <linux/slab.h>
#include <linux/sockios.h>
#include <linux/termios.h>

#include "compat/compat.h"
#include "process/usage.h"
#include "remote/changes.h"
#include "remote/file_internal.h"
#include "remote/file_log.h"
#include "remote/homefs.h"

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
	/* After a partial send, the peer would take the next frame for the rest of this one. */
	if (err)
		ctm_conn_abort(conn);
	return err;
}

/* ---- forwarded ioctls: plain data only, and none that refers to a process ---- */

#define KTERMIOS	36	/* size of the kernel's struct termios */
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

struct ctm_rfiles *ctm_rfiles_alloc(struct ctm_process *p)
{
	struct ctm_rfiles *rf = kzalloc(sizeof(*rf), GFP_KERNEL_ACCOUNT);

	if (!rf)
		return NULL;
	rf->p = p;
	rf->lock_id = ctm_hlock_id();
	rf->table = get_random_u64() | 1;
	spin_lock_init(&rf->lock);
	init_waitqueue_head(&rf->ev_wait);
	init_waitqueue_head(&rf->work_wait);
	INIT_LIST_HEAD(&rf->files);
	INIT_LIST_HEAD(&rf->mounts);
	INIT_LIST_HEAD(&rf->ops);
	INIT_LIST_HEAD(&rf->queue);
	INIT_LIST_HEAD(&rf->ready);
	INIT_LIST_HEAD(&rf->ready_link);
	mutex_init(&rf->send);
	return rf;
}

struct ctm_rfiles *ctm_rfiles_of(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles), *old;

	if (rf)
		return rf;
	rf = ctm_rfiles_alloc(p);
	if (!rf)
		return NULL;
	old = cmpxchg(&p->rfiles, NULL, rf);
	if (!old)
		return rf;
	kfree(rf);
	return old;
}

/*
 * Connection threads, the deputy and its serving threads all hold references to @p, so none of them
 * is left. Only exported files and their work items can remain.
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
	ctm_home_drop_mounts(rf);
	ctm_rfiles_end_lost_input(p);
	ctm_process_put(rf->root);
	ctm_hlock_forget(rf);
	mem_cgroup_put(rf->memcg);
	mem_cgroup_put(rf->job_memcg);
	kfree(rf);
	p->rfiles = NULL;
}

struct mem_cgroup *ctm_home_charge(struct ctm_rfiles *rf)
{
	rf = ctm_home_server(rf);
	return set_active_memcg(READ_ONCE(rf->memcg) ?: READ_ONCE(rf->job_memcg));
}

void ctm_rfile_set_origin(struct ctm_process *p, u64 handle, bool inherited, bool joint)
{
	struct ctm_rfiles *rf = ctm_rfiles_of(p);
	struct ctm_hfile *hf = rf ? ctm_hfile_find(rf, handle) : NULL;

	if (hf) {
		WRITE_ONCE(hf->inherited, hf->inherited || inherited);
		WRITE_ONCE(hf->joint, joint);
		ctm_hfile_put(hf);
	}
}

bool ctm_rfile_is_inherited(struct ctm_process *p, u64 handle)
{
	struct ctm_rfiles *rf = ctm_rfiles_of(p);
	struct ctm_hfile *hf = rf ? ctm_hfile_find(rf, handle) : NULL;
	bool ret = hf && READ_ONCE(hf->inherited);

	if (hf)
		ctm_hfile_put(hf);
	return ret;
}

int ctm_rfile_export(struct ctm_process *p, struct file *f, u64 *handle)
{
	struct ctm_rfiles *rf = ctm_rfiles_of(p);
	int err = rf ? ctm_home_export(rf, f, handle) : -ENOMEM;

	if (!err && !READ_ONCE(ctm_home_server(rf)->job_memcg)) {
		struct mem_cgroup *memcg = ctm_process_memcg(p);

		if (cmpxchg(&ctm_home_server(rf)->job_memcg, NULL, memcg))
			mem_cgroup_put(memcg);
	}
	return err;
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

/*
 * Returns the host state with a reference, or NULL. A stopped state dates from an earlier time that
 * the process ran here, and @make replaces it.
 */
static struct ctm_rhost *get_rhost(struct ctm_rfiles *rf, bool make)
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

struct ctm_rhost *ctm_rfiles_host(struct ctm_process *p)
{
	struct ctm_rfiles *rf = READ_ONCE(p->rfiles);

	return rf ? get_rhost(rf, false) : NULL;
}

static u32 read_epoch(struct ctm_process *p)
{
	u32 epoch;

	spin_lock(&p->lock);
	epoch = p->epoch;
	spin_unlock(&p->lock);
	return epoch;
}

struct ctm_rhost *ctm_rfiles_live(struct ctm_process *p)
{
	bool home = ctm_process_is_home(p);
	struct ctm_rfiles *rf = home ? NULL : ctm_rfiles_of(p);
	struct ctm_rhost *host = rf ? get_rhost(rf, true) : NULL;

	if (!host && !home)
		return ERR_PTR(-ENOMEM);
	if (host && !READ_ONCE(host->live))
		ctm_rhost_live(host, read_epoch(p), true);	/* first use */
	if (host && READ_ONCE(host->live) && !READ_ONCE(host->stop))
		return host;
	ctm_rhost_put(host);
	return NULL;
}

/* ---- attributes prefetched for the children of a fork ---- */

#define KNOWN_MAX	(CTM_RPC_MAX / sizeof(struct ctm_rw_known))
#define ASK_MS		5000

struct ctm_rfiles_known {
	u32 n;
	struct ctm_rw_known v[KNOWN_MAX];
};

struct ctm_rfiles_known *ctm_rfiles_ask(u64 gpid)
{
	struct ctm_rfiles_known *k;
	size_t len = sizeof(k->v);

	if (ctm_home_of(gpid) == ctm_node_id())
		return NULL;
	k = kvmalloc(sizeof(*k), GFP_KERNEL_ACCOUNT);
	if (!k)
		return NULL;
	if (ctm_rpc(ctm_home_of(gpid), CTM_RPC_FORK_FILES, &gpid, sizeof(gpid), k->v, &len,
		    ASK_MS) ||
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
		ctm_rfiles_inherit(rf->p);	/* on failure the lookup below finds nothing */
	if (ctm_process_is_home(rf->p))
		return ctm_home_file(rf, handle, oflags) ?: ERR_PTR(-EBADF);
	host = get_rhost(rf, true);
	if (!host)
		return ERR_PTR(-ENOMEM);
	f = ctm_remote_open(host, handle, oflags, fmt, find_known(known, handle));
	ctm_rhost_put(host);
	return f;
}

void ctm_rfiles_expect(struct ctm_process *p)
{
	struct ctm_rfiles *rf = ctm_process_is_home(p) ? NULL : ctm_rfiles_of(p);
	struct ctm_rhost *host = rf ? get_rhost(rf, true) : NULL;

	if (host)
		ctm_rhost_expect(host);
	ctm_rhost_put(host);
}

int ctm_rfiles_settle(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);
	struct ctm_rhost *host = rf && !ctm_process_is_home(p) ? get_rhost(rf, false) : NULL;
	int err = host ? ctm_remote_settle(host) : 0;

	ctm_rhost_put(host);
	return err;
}

void ctm_rfile_seek_listing(struct ctm_process *p, u64 handle, loff_t pos)
{
	struct ctm_rfiles *rf = ctm_process_is_home(p) ? ctm_rfiles_of(p) : NULL;
	struct ctm_hfile *hf = rf ? ctm_hfile_find(rf, handle) : NULL;

	if (!hf)
		return;
	if (d_is_dir(hf->file->f_path.dentry) && ctm_homefs_kind(hf->file) == CTM_HOMEFS_FUSE)
		vfs_llseek(hf->file, pos, SEEK_SET);
	ctm_hfile_put(hf);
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

int ctm_give_descriptor(struct file *f, s32 *fd)
{
	if (IS_ERR(f))
		return PTR_ERR(f);
	*fd = get_unused_fd_flags(O_CLOEXEC);
	if (*fd < 0)
		fput(f);
	else
		fd_install(*fd, f);
	return min(*fd, 0);
}

void ctm_rfiles_here(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);
	struct ctm_rhost *host;

	if (!rf)
		return;
	if (ctm_process_is_home(p)) {
		ctm_hlock_leave(rf, false);
		ctm_hlock_pass_on(rf);
		ctm_home_drop(rf);
		return;
	}
	host = get_rhost(rf, false);
	if (!host)
		return;
	ctm_rhost_live(host, read_epoch(p), false);
	ctm_rhost_put(host);
}

void ctm_rfiles_flush(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);
	struct ctm_rhost *host = rf && !ctm_process_is_home(p) ? get_rhost(rf, false) : NULL;

	if (host)
		ctm_rhost_drain(host);
	ctm_rhost_put(host);
}

bool ctm_rfiles_delivered(struct ctm_process *p, bool leaves, unsigned int timeout_ms)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);
	struct ctm_rhost *host = rf && !ctm_process_is_home(p) ? get_rhost(rf, false) : NULL;
	bool ret = !host || wait_event_idle_timeout(host->room, ctm_rhost_settled(host) &&
						    (!leaves || ctm_rhost_closed_all(host)),
						    msecs_to_jiffies(timeout_ms));

	ctm_rhost_put(host);
	return ret;
}

bool ctm_rfiles_unknown(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);	/* see ctm_rfiles_of() */
	struct ctm_rhost *host = rf ? get_rhost(rf, false) : NULL;
	bool ret = host && READ_ONCE(host->unknown);

	ctm_rhost_put(host);
	return ret;
}

bool ctm_rfiles_owe_log(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);	/* see ctm_rfiles_of() */
	struct ctm_rhost *host = rf ? get_rhost(rf, false) : NULL;
	bool owes;

	if (!host)
		return false;
	spin_lock(&host->lock);
	owes = ctm_rhost_keeps_output(host);
	spin_unlock(&host->lock);
	ctm_rhost_put(host);
	return owes;
}

bool ctm_rfiles_beyond_log(struct ctm_process *p, bool *has_log)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);	/* see ctm_rfiles_of() */
	struct ctm_rhost *host = rf && !ctm_process_is_home(p) ? get_rhost(rf, false) : NULL;
	struct ctm_rnode *n;
	bool others = false;

	*has_log = host && READ_ONCE(host->log.handle);
	if (!host)
		return false;
	spin_lock(&host->lock);
	list_for_each_entry(n, &host->nodes, link)
		others |= n->handle != READ_ONCE(host->log.handle);
	spin_unlock(&host->lock);
	ctm_rhost_put(host);
	return others;
}

void ctm_rfiles_reconnect(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);	/* see ctm_rfiles_of() */
	struct ctm_rhost *host = rf ? get_rhost(rf, false) : NULL;

	if (!host)
		return;
	mutex_lock(&host->send);
	if (host->conn)
		ctm_conn_abort(host->conn);
	mutex_unlock(&host->send);
	ctm_rhost_put(host);
}

void ctm_rfiles_leave(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);

	if (!rf || !ctm_process_is_home(p)) {
		ctm_rfiles_flush(p);
		return;
	}
	spin_lock(&rf->lock);
	rf->unseen_ns = ktime_get_boottime_ns();
	spin_unlock(&rf->lock);
	ctm_hlock_leave(rf, true);
}

void ctm_rfiles_ended(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);
	struct ctm_rhost *host;
	bool ended;

	if (!rf)
		return;
	host = get_rhost(rf, false);
	if (host) {
		if (READ_ONCE(p->exit.status))		/* a loss changes only the status 0 */
			WRITE_ONCE(host->has_writable, false);
		WRITE_ONCE(host->ended, true);
		/* Files may have to be repaired or checked until home has the exit status. */
		if (READ_ONCE(p->committed) || !READ_ONCE(host->live) ||
		    !ctm_rhost_has_written(host))
			ctm_rhost_stop(host);
		else
			ctm_rhost_show_waiting(host);
		ctm_rhost_put(host);
	}
	ctm_hlock_forget(rf);
	spin_lock(&p->lock);
	ended = p->ended;
	spin_unlock(&p->lock);
	if (ended && ctm_process_is_home(p))
		ctm_rfiles_close(p);
}

void ctm_rfiles_close(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);	/* see ctm_rfiles_of() */

	if (!rf)
		return;
	spin_lock(&rf->lock);
	rf->closed = true;
	spin_unlock(&rf->lock);
	ctm_home_drop(rf);
	ctm_home_drop_mounts(rf);
	ctm_rfiles_end_lost_input(p);
	ctm_deputy_drain(rf);
	wake_up_all(&rf->work_wait);
	wake_up_all(&rf->ev_wait);
}

/* The data of a read is still on its way for a moment. What was read at home is unknown. */
static bool may_have_read(const struct ctm_hfile *hf, bool input, u64 before_ns)
{
	u64 read_ns = READ_ONCE(hf->read_ns);

	return (read_ns && read_ns + NSEC_PER_SEC > before_ns) ||
	       (input && hf->file->f_mode & FMODE_READ && hf->since_ns > before_ns);
}

/* A restart that has failed may have moved the offset itself. */
static void check_offset(struct ctm_hfile *hf)
{
	if (hf->regular && !hf->view_inode && !hf->for_restart)
		ctm_hfile_check_offset(hf);
}

void ctm_rfiles_check_offsets(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);	/* see ctm_rfiles_of() */
	struct ctm_hfile *hf;

	if (!rf)
		return;
	spin_lock(&rf->lock);
	list_for_each_entry(hf, &rf->files, link)
		check_offset(hf);
	spin_unlock(&rf->lock);
}

void ctm_rfiles_note_inputs(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);	/* see ctm_rfiles_of() */
	const struct ctm_hfile *hf;

	if (!rf)
		return;
	spin_lock(&rf->lock);
	list_for_each_entry(hf, &rf->files, link)
		ctm_changes_note_input(p, hf->file);
	spin_unlock(&rf->lock);
}

/* If the file was opened again after a reboot, @before_ns may be from the earlier boot. */
static u32 use_since(struct ctm_hfile *hf, u64 before_ns)
{
	check_offset(hf);
	if (hf->offset.is_reopened)
		return CTM_USED_BY_PROCESS | CTM_USED_AT_HOME;
	return (hf->offset.users || hf->offset.used_ns > before_ns ? CTM_USED_BY_PROCESS : 0) |
	       (hf->offset.others_ns > before_ns ? CTM_USED_BY_OTHERS : 0) |
	       (hf->since_ns > before_ns ? CTM_USED_AT_HOME : 0);
}

struct file *ctm_rfiles_stream(struct ctm_process *p, struct ctm_protect *arg)
{
	const bool is_stream = (u32)arg->fd < CTM_STREAMS;
	const u64 ino = is_stream && arg->ino == p->former_output ? p->streams[1].ino : arg->ino;
	struct ctm_rfiles *rf = ctm_rfiles_of(p);
	struct file *f = ERR_PTR(-ENOENT);
	struct ctm_hfile *hf, *other;

	if (!rf)
		return ERR_PTR(-ENOMEM);
	spin_lock(&rf->lock);
	arg->count = rf->unseen_ns > arg->home_ns ? CTM_USED_BY_OTHERS : 0;
	list_for_each_entry(hf, &rf->files, link) {
		if (hf->view_inode || (arg->handle ? hf->handle != arg->handle :
				       hf->regular == is_stream ||
				       file_inode(hf->file)->i_ino != ino))
			continue;
		list_for_each_entry(other, &rf->files, link)
			ctm_hfile_share_reads(other, hf);
		arg->count = hf->regular ? use_since(hf, arg->home_ns) :
			     hf->since_ns > arg->home_ns ? CTM_USED_AT_HOME : 0;
		hf->for_restart = hf->regular || !may_have_read(hf, !arg->fd, arg->home_ns);
		f = hf->for_restart ? get_file(hf->file) : ERR_PTR(-ESPIPE);
		break;
	}
	spin_unlock(&rf->lock);
	return f;
}

static u64 next_abandoned(struct ctm_rfiles *rf)
{
	struct ctm_hfile *hf;
	u64 handle = 0;

	spin_lock(&rf->lock);
	list_for_each_entry(hf, &rf->files, link) {
		if (!hf->for_restart) {
			handle = hf->handle;
			break;
		}
	}
	spin_unlock(&rf->lock);
	return handle;
}

void ctm_rfiles_abandon(struct ctm_process *p)
{
	struct ctm_rfiles *rf = ctm_rfiles_of(p);
	u64 handle;

	if (!rf)
		return;
	ctm_hlock_forget(rf);
	ctm_home_disconnect(rf);
	ctm_hfile_reset_sockets(rf);
	while ((handle = next_abandoned(rf))) {
		ctm_hfile_close(rf, handle);
		cond_resched();
	}
}

int ctm_rfile_init(void)
{
	int err;

	ctm_rfile_wq = alloc_workqueue("ctm_rfile", WQ_UNBOUND, 0);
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
	/* Drop the files first: a wakeup on one of them would queue work. */
	n = ctm_process_collect(has_files, NULL, &v);
	for (i = 0; i < n; i++)
		ctm_home_drop(v[i]->rfiles);
	ctm_process_collect_put(v, n);
	ctm_reopen_exit();
	ctm_remote_exit();
	destroy_workqueue(ctm_rfile_wq);
}
