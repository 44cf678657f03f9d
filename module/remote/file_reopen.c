// SPDX-License-Identifier: GPL-2.0
/*
 * Remote files on the home node: describing regular files, and opening them again after a reboot.
 *
 * Home stores nothing on disk. The host keeps each description, and sends it back in a
 * CTM_RW_REOPEN. A thread of the deputy opens the path, so the user's own rights apply.
 */
#include <linux/file.h>
#include <linux/namei.h>
#include <linux/pagemap.h>
#include <linux/random.h>
#include <linux/siphash.h>
#include <linux/slab.h>

#include "base/fs_kind.h"
#include "base/node.h"
#include "compat/compat.h"
#include "core/reopen.h"
#include "net/peers.h"
#include "process/format.h"
#include "remote/file_internal.h"

#define REOPEN_FLAGS	(O_ACCMODE | O_APPEND | O_DSYNC | O_SYNC | O_NOATIME | O_LARGEFILE)
#define SHARE_BOOT	GENMASK_ULL(63, 40)	/* these bits of a share change with tag_key */
#define LATE_TIME	(60 * HZ)		/* for a host that is back to open its files */

/*
 * Files that were opened again (ctm_hfile.reopened). Processes that shared one share it again.
 * While @awaits_hosts, a shared file stays on the list with a reference after its last process has
 * closed it or come home.
 */
static LIST_HEAD(reopened);
static DEFINE_MUTEX(reopened_lock);
static bool awaits_hosts;
static unsigned long awaits_until;
static siphash_key_t tag_key;
static bool has_shared;		/* a shared file has been opened again in this boot */
static atomic_t lateness_changed;

static void check_late_hosts(struct work_struct *work);
static DECLARE_DELAYED_WORK(late_work, check_late_hosts);

static bool note_remote_process(struct ctm_process *p, void *any)
{
	struct ctm_peer_info host;

	if (!ctm_process_is_home(p) || READ_ONCE(p->here) || READ_ONCE(p->ended))
		return true;
	*(bool *)any = true;
	if (ctm_peer_by_id(READ_ONCE(p->host), &host) || host.state != CTM_PEER_ALIVE)
		WRITE_ONCE(awaits_until, jiffies + LATE_TIME);
	return true;
}

/*
 * A lock must not outlast its last user, and a finished output may be executed next. A late writer
 * that was at the end goes to the new end anyway.
 */
static bool may_hold(const struct ctm_hfile *hf)
{
	struct file *f = hf->file;

	return file_count(f) > 1 ||
	       !(ctm_file_has_lock(f) ||
		 (hf->wrote_at_end && READ_ONCE(f->f_pos) == i_size_read(file_inode(f))));
}

static void release_closed_files(bool awaits)
{
	struct ctm_hfile *hf, *next;

	mutex_lock(&reopened_lock);
	WRITE_ONCE(awaits_hosts, awaits && time_before(jiffies, READ_ONCE(awaits_until)));
	list_for_each_entry_safe(hf, next, &reopened, reopened) {
		if (!hf->is_awaited || (awaits_hosts && may_hold(hf)))
			continue;
		list_del(&hf->reopened);
		ctm_hfile_put(hf);
	}
	if (awaits_hosts)
		queue_delayed_work(ctm_rfile_wq, &late_work, HZ);
	mutex_unlock(&reopened_lock);
}

static void check_late_hosts(struct work_struct *work)
{
	bool any = !ctm_node_is_up();	/* continuumd may be restarting */

	if (any)
		WRITE_ONCE(awaits_until, jiffies + LATE_TIME);
	ctm_process_each(note_remote_process, &any);
	release_closed_files(any);
}

bool ctm_rfiles_is_late(const struct ctm_process *p)
{
	return p->loaded && !READ_ONCE(p->files_described) &&
	       (p->was_late || READ_ONCE(has_shared));
}

bool ctm_rfiles_take_lateness_change(void)
{
	return atomic_xchg(&lateness_changed, 0);
}

/* Set @fact, on which ctm_rfiles_is_late() depends. */
static void change_lateness(bool *fact)
{
	if (READ_ONCE(*fact))
		return;
	WRITE_ONCE(*fact, true);
	atomic_set_release(&lateness_changed, 1);
}

void ctm_reopen_init(void)
{
	get_random_bytes(&tag_key, sizeof(tag_key));
}

void ctm_reopen_exit(void)
{
	cancel_delayed_work_sync(&late_work);
	release_closed_files(false);
}

u64 ctm_open_file_tag(const struct file *f)
{
	return siphash_2u64((unsigned long)f, 0, &tag_key);
}

static char *copy_path(struct file *f)
{
	char *buf = kmalloc(CTM_RW_PATH_MAX, GFP_KERNEL);
	char *path = buf ? d_path(&f->f_path, buf, CTM_RW_PATH_MAX) : ERR_PTR(-ENOMEM);

	path = IS_ERR(path) ? NULL : kstrndup(path, CTM_RW_PATH_MAX, GFP_KERNEL_ACCOUNT);
	kfree(buf);
	return path;
}

/*
 * The mounts of a capsule are detached when it leaves, and the paths of its files then lack the
 * mount point. Prefer the path from before that, unless the file has been renamed.
 */
static const char *choose_path(const char *first, const char *now)
{
	size_t len = strlen(now);

	return first && strlen(first) > len && !strcmp(first + strlen(first) - len, now) ?
	       first : now;
}

bool ctm_is_job_log(const struct ctm_process *p, const struct file *f)
{
	char name[CTM_GPID_TEXT + 1];

	snprintf(name, sizeof(name), "%pd", f->f_path.dentry);
	return f->f_flags & O_APPEND && !(f->f_mode & FMODE_READ) &&
	       !strcmp(name, ctm_gpid_string(p->family));
}

void ctm_hfile_classify(struct ctm_hfile *hf)
{
	struct file *f = hf->file;

	INIT_LIST_HEAD(&hf->reopened);
	hf->regular = S_ISREG(ctm_home_type(f));
	hf->path = hf->regular ? copy_path(f) : NULL;
	if (!hf->regular || !(f->f_mode & FMODE_WRITE))
		return;
	if (f->f_flags & O_APPEND)
		hf->log = hf->rf->p && ctm_is_job_log(hf->rf->p, f);
	else
		hf->rewritten = f->f_mode & FMODE_READ || f->f_pos != i_size_read(file_inode(f));
}

void ctm_hfile_sync_log(struct ctm_hfile *hf)
{
	struct file *f = hf->file;
	const struct super_block *sb = file_inode(f)->i_sb;
	loff_t older = i_size_read(file_inode(f)) - CTM_RLOG_HELD;
	int err;

	if (!READ_ONCE(hf->log) || !sb->s_bdev || ctm_fs_users(sb))
		return;
	/* The job is frozen, so bound the work. No host could repair a larger loss either. */
	if (older >= (loff_t)PAGE_SIZE &&
	    filemap_range_has_writeback(f->f_mapping, 0, older - PAGE_SIZE))
		return;
	err = vfs_fsync(f, 1);
	if (err)			/* for the job's own fsync(2) */
		errseq_set(&f->f_mapping->wb_err, err);
}

bool ctm_hop_rewrites(const struct ctm_hop *op)
{
	const struct file *f = op->hf->file;

	switch (op->op) {
	case CTM_RW_WRITE:
		return !(f->f_flags & O_APPEND) && !(op->a & (__force u32)RWF_APPEND) &&
		       (op->pos == CTM_RW_POS_CURRENT ? READ_ONCE(f->f_pos) : op->pos) <
		       i_size_read(file_inode(f));
	case CTM_RW_SETATTR:
		return !READ_ONCE(op->hf->log);
	default:
		return op->op == CTM_RW_FALLOCATE;
	}
}

static bool may_be_shared(const struct ctm_hfile *hf)
{
	return file_count(hf->file) > 1 || (hf->shares_offset && READ_ONCE(awaits_hosts));
}

void ctm_hfile_state(struct ctm_hfile *hf, struct ctm_rw_state *out)
{
	struct file *f = hf->file;

	if (!hf->regular) {
		if (READ_ONCE(f->f_flags) & O_NONBLOCK)
			out->flags = cpu_to_le32(CTM_RW_NONBLOCKING);
		return;
	}
	out->pos = cpu_to_le64(READ_ONCE(f->f_pos));
	out->size = cpu_to_le64(i_size_read(file_inode(f)));
	out->flags = cpu_to_le32(CTM_RW_REGULAR | (hf->log ? CTM_RW_LOG : 0) |
				 (f->f_mode & FMODE_WRITE ? CTM_RW_WRITABLE : 0) |
				 (READ_ONCE(hf->rewritten) ? CTM_RW_REWRITTEN : 0) |
				 (READ_ONCE(hf->inherited) && !hf->log ? CTM_RW_INHERITED : 0) |
				 (ctm_fs_holds_files(file_inode(f)->i_sb) &&
				  !inode_is_open_for_write(file_inode(f)) ? CTM_RW_STILL : 0) |
				 (may_be_shared(hf) ? CTM_RW_SHARED : 0) |
				 (file_count(f) > 1 && READ_ONCE(hf->joint) ? CTM_RW_JOINT : 0) |
				 (READ_ONCE(hf->was_read) ? CTM_RW_WAS_READ : 0) |
				 (READ_ONCE(hf->lost) ? CTM_RW_DAMAGED : 0) |
				 (ctm_file_has_lock(f) ? CTM_RW_HAS_LOCKS : 0));
}

static int identify(struct file *f, struct ctm_rw_file *out, unsigned int sync)
{
	const struct inode *inode = file_inode(f);
	struct kstat st;
	int err = vfs_getattr(&f->f_path, &st, STATX_INO | STATX_SIZE | STATX_BTIME, sync);

	if (err)
		return err;
	out->ino = cpu_to_le64(st.ino);
	out->generation = cpu_to_le32(inode->i_generation);
	memcpy(out->uuid, &inode->i_sb->s_uuid, sizeof(out->uuid));
	if (st.result_mask & STATX_BTIME) {
		out->btime.sec = cpu_to_le64(st.btime.tv_sec);
		out->btime.nsec = cpu_to_le32(st.btime.tv_nsec);
	}
	return 0;
}

void ctm_hfile_describe(struct ctm_hfile *hf, struct ctm_conn *conn, bool clean)
{
	struct ctm_rw_file d = {
		.handle = cpu_to_le64(hf->handle),
		.share = cpu_to_le64((ctm_open_file_tag(hf->file) & ~SHARE_BOOT) |
				     (ctm_open_file_tag(NULL) & SHARE_BOOT)),
		.oflags = cpu_to_le32(hf->file->f_flags & REOPEN_FLAGS),
	};
	const char *path;
	char *now;

	lockdep_assert_held(&hf->rf->send);
	if (!hf->regular || identify(hf->file, &d, AT_STATX_DONT_SYNC))
		return;
	if (hf->rf->p && hf->rf->p->loaded)
		change_lateness(&hf->rf->p->files_described);
	ctm_hfile_state(hf, &d.state);
	if (clean)
		d.state.flags |= cpu_to_le32(CTM_RW_CLEAN);
	now = current->fs ? copy_path(hf->file) : NULL;		/* a deputy may be exiting */
	path = now ? choose_path(hf->path, now) : hf->path;
	if (path)
		ctm_rw_send(conn, CTM_RW_FILE, 0, &d, sizeof(d), path, strlen(path) + 1, false);
	kfree(now);
}

/* A user can lead the path to /proc or to FUSE, where only the inode number would have to match. */
static bool may_be_forged(const struct ctm_rw_file *was, const struct super_block *sb)
{
	return memchr_inv(was->uuid, 0, sizeof(was->uuid)) &&
	       !memchr_inv(&sb->s_uuid, 0, sizeof(sb->s_uuid)) &&
	       (ctm_fs_users(sb) || !ctm_fs_holds_files(sb));
}

/* cp and git write to files that they create read-only. The owner could change the mode anyway. */
static struct file *open_as_owner(const char *name, int flags)
{
	struct file *f = filp_open(name, flags, 0);
	struct inode *inode;
	struct path path;

	if (f != ERR_PTR(-EACCES) || kern_path(name, LOOKUP_FOLLOW, &path))
		return f;
	inode = d_inode(path.dentry);
	if (S_ISREG(inode->i_mode) && (inode->i_mode & 0600) == 0400 && !IS_APPEND(inode) &&
	    inode_owner_or_capable(ctm_mnt_idmap(path.mnt), inode) && ctm_fs_disk(inode->i_sb))
		f = dentry_open(&path, flags, current_cred());
	path_put(&path);
	return f;
}

/* O_NONBLOCK, because the path may name a FIFO by now. Each operation sets that flag anew. */
static struct file *open_same(const struct ctm_rw_file *was, u64 gpid)
{
	const int flags = (le32_to_cpu(was->oflags) & REOPEN_FLAGS) | O_NONBLOCK | O_NOCTTY;
	struct file *f = open_as_owner((const char *)(was + 1), flags);
	struct ctm_rw_file now = {};
	int err;

	if (IS_ERR(f))
		return f;
	err = S_ISREG(file_inode(f)->i_mode) ? identify(f, &now, AT_STATX_SYNC_AS_STAT) : -ESTALE;
	/* continuumd has made the log of an adopted process anew. */
	if (!err && (!ctm_reopen_is_same(was, &now) || may_be_forged(was, file_inode(f)->i_sb)) &&
	    !(ctm_is_rehomed(gpid) && ctm_rw_has(&was->state, CTM_RW_LOG)))
		err = -ESTALE;
	if (!err && ctm_rw_has(&was->state, CTM_RW_ADOPTED))
		err = vfs_truncate(&f->f_path, le64_to_cpu(was->state.size) & LLONG_MAX) ?:
		      vfs_fsync(f, 0);
	if (err) {
		fput(f);
		return ERR_PTR(err);
	}
	spin_lock(&f->f_lock);
	f->f_flags &= ~O_NONBLOCK;
	spin_unlock(&f->f_lock);
	return f;
}

/* Returns @size without the zeros before it, or a negative errno. @tail has room for a page. */
static loff_t skip_zeros(struct file *in, loff_t size, u8 *tail)
{
	const loff_t limit = max_t(loff_t, size - CTM_RLOG_HELD - PAGE_SIZE, 0);
	ssize_t n = 0;
	loff_t pos;

	while (!n && size > limit) {
		n = min_t(loff_t, size, PAGE_SIZE);
		size -= n;
		pos = size;
		n = kernel_read(in, tail, n, &pos);
		while (n > 0 && !tail[n - 1])
			n--;
	}
	return n < 0 ? n : size + n;
}

/*
 * ext4 can record the size of appends before their data, so after a crash a file may end in zeros.
 * Returns the size without them, or a negative errno.
 */
static loff_t size_of_data(struct file *f, const char *path)
{
	struct file *in = filp_open(path, O_RDONLY | O_LARGEFILE | O_NONBLOCK | O_NOCTTY, 0);
	u8 *tail = kmalloc(PAGE_SIZE, GFP_KERNEL);
	loff_t ret = tail ? PTR_ERR_OR_ZERO(in) ?: -ESTALE : -ENOMEM;

	if (!IS_ERR(in) && tail && file_inode(in) == file_inode(f))
		ret = skip_zeros(in, i_size_read(file_inode(f)), tail);
	if (!IS_ERR(in))
		fput(in);
	kfree(tail);
	return ret;
}

/* Returns the size from which the file goes on, or -ENOMEM. Sets *@damaged if its end is unsure. */
static loff_t check_end(struct file *f, const struct ctm_rw_file *was, bool *damaged)
{
	loff_t size = i_size_read(file_inode(f)), data;

	*damaged = false;
	if (ctm_rw_has(&was->state, CTM_RW_CLEAN) || ctm_rw_has(&was->state, CTM_RW_ADOPTED) ||
	    !(f->f_mode & FMODE_WRITE))
		return size;
	data = size_of_data(f, (const char *)(was + 1));
	if (data == -ENOMEM)
		return data;
	/* The host writes the end of a log again. */
	if (data >= 0 && data < size && ctm_rw_has(&was->state, CTM_RW_LOG) &&
	    !vfs_truncate(&f->f_path, data))
		return data;
	*damaged = data != size;
	return size;
}

static bool is_opened_alike(const struct ctm_hfile *hf, const struct file *f)
{
	return file_inode(hf->file) == file_inode(f) && hf->file->f_mode == f->f_mode;
}

/* Returns the file that a process with the same @share has opened already, or NULL. */
static struct ctm_hfile *find_shared(u64 share, const struct file *f)
{
	struct ctm_hfile *hf;

	lockdep_assert_held(&reopened_lock);
	list_for_each_entry(hf, &reopened, reopened)
		if (!((hf->was_share ^ share) & ~SHARE_BOOT) && is_opened_alike(hf, f))
			return hf;
	return NULL;
}

/*
 * If @p's host has missed a whole boot of this node, others may have moved the offset meanwhile.
 * The record tells that. Should it be outdated, an open file from another boot still does.
 */
static bool has_rival(const struct ctm_process *p, u64 share, const struct file *f)
{
	struct ctm_hfile *hf;

	if (p->was_late && (share ^ ctm_open_file_tag(NULL)) & SHARE_BOOT)
		return true;
	list_for_each_entry(hf, &reopened, reopened)
		if (hf->shares_offset && (hf->was_share ^ share) & SHARE_BOOT &&
		    is_opened_alike(hf, f))
			return true;
	return false;
}

static int install_file(struct ctm_hop *op, const struct ctm_rw_file *was, struct file *f)
{
	const bool shares = ctm_rw_has(&was->state, CTM_RW_SHARED) && !(f->f_flags & O_APPEND);
	struct ctm_hfile *first, *hf;
	bool damaged;
	loff_t found = check_end(f, was, &damaged);
	int err = -ENOMEM;

	if (found < 0)
		return found;
	mutex_lock(&reopened_lock);
	first = find_shared(le64_to_cpu(was->share), f);
	if (!first && shares && has_rival(op->rf->p, le64_to_cpu(was->share), f)) {
		ctm_process_add_flags(op->rf->p, CTM_ADOPT_FILE_LOSS);
		err = -ENOTUNIQ;
		goto out;
	}
	hf = ctm_hfile_new(op->rf, first ? first->file : f);
	if (!hf)
		goto out;
	hf->handle = le64_to_cpu(was->handle);
	hf->was_share = le64_to_cpu(was->share);
	hf->offset.is_reopened = true;
	hf->found = first ? first->found : found;
	hf->log = ctm_rw_has(&was->state, CTM_RW_LOG);
	hf->rewritten = false;
	hf->joint = ctm_rw_has(&was->state, CTM_RW_JOINT);
	hf->shares_offset = shares;
	hf->wrote_at_end = f->f_mode & FMODE_WRITE && was->state.pos == was->state.size;
	/* The host repairs a log, or reports the loss itself. */
	hf->lost = !hf->log && (damaged || ctm_reopen_has_lost(&was->state, hf->found) ||
				ctm_reopen_has_lost_pos(&was->state));
	if (!first)
		f->f_pos = min_t(u64, ctm_reopen_pos(&was->state, hf->found), LLONG_MAX);
	err = ctm_home_insert(op, hf);
	if (err)
		goto out;
	list_add(&hf->reopened, &reopened);
	if (shares) {
		change_lateness(&has_shared);
		WRITE_ONCE(awaits_hosts, true);
		WRITE_ONCE(awaits_until, jiffies + LATE_TIME);
		queue_delayed_work(ctm_rfile_wq, &late_work, HZ);
	}
	/* This is for fsync(2), if the process returns home first. */
	if (hf->lost && f->f_mode & FMODE_WRITE)
		errseq_set(&f->f_mapping->wb_err, -EIO);
out:
	mutex_unlock(&reopened_lock);
	return err;
}

s64 ctm_hop_reopen(struct ctm_hop *op)
{
	const struct ctm_rw_file *was = (const void *)op->data;
	const char *path = (const char *)(was + 1);
	struct file *f;
	int err;

	if (ctm_rw_file_check(was, op->len))
		return -EINVAL;
	if (op->hf)			/* the first answer was lost */
		return op->hf->was_share == le64_to_cpu(was->share) ? op->hf->found : -ESTALE;
	/* Another program may have taken the lock by now, and the process cannot know. */
	f = ctm_rw_has(&was->state, CTM_RW_HAS_LOCKS) && !ctm_rw_has(&was->state, CTM_RW_LOG) ?
	    ERR_PTR(-ENOLCK) : open_same(was, op->rf->p->gpid);
	err = PTR_ERR_OR_ZERO(f);
	if (!err) {
		err = install_file(op, was, f);
		fput(f);
	}
	if (err && !ctm_interrupted(err) && err != -ENOMEM)
		ctm_outage_unopened(op->rf->p->gpid, path, err);
	else if (!err && op->hf->lost)
		ctm_outage_report(op->rf->p->gpid, path, CTM_OUTAGE_LOST);
	return err ?: op->hf->found;
}

/* Back at home, the process reads without the module. Only the offset shows that it has. */
static void watch_lost_input(struct ctm_hfile *hf)
{
	struct ctm_rfiles *rf = hf->rf;
	bool is_second;

	if (!READ_ONCE(hf->lost) || hf->file->f_mode & FMODE_WRITE || file_count(hf->file) == 1 ||
	    !rf->p || !READ_ONCE(rf->p->here))
		return;
	spin_lock(&rf->lock);
	if (!rf->lost_input && !rf->closed) {
		rf->lost_input = get_file(hf->file);
		rf->lost_offset = READ_ONCE(hf->file->f_pos);
	}
	is_second = !rf->closed && rf->lost_input != hf->file;
	spin_unlock(&rf->lock);
	if (is_second)
		ctm_process_add_flags(rf->p, CTM_ADOPT_FILE_LOSS);
}

bool ctm_rfiles_has_lost_input(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);	/* see ctm_rfiles_of() */

	return rf && READ_ONCE(rf->lost_input);
}

bool ctm_rfiles_end_lost_input(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);	/* see ctm_rfiles_of() */
	struct file *f = NULL;
	bool was_read;

	if (!rf)
		return false;
	spin_lock(&rf->lock);
	swap(f, rf->lost_input);
	was_read = f && READ_ONCE(f->f_pos) != rf->lost_offset;
	spin_unlock(&rf->lock);
	if (f)
		fput(f);
	return was_read;
}

void ctm_hfile_unshare(struct ctm_hfile *hf)
{
	if (!hf->was_share)
		return;
	watch_lost_input(hf);
	mutex_lock(&reopened_lock);
	list_del_init(&hf->reopened);
	hf->is_awaited = awaits_hosts && hf->shares_offset && may_hold(hf) &&
			 !find_shared(hf->was_share, hf->file);
	if (hf->is_awaited) {
		kref_get(&hf->ref);
		list_add(&hf->reopened, &reopened);
	}
	mutex_unlock(&reopened_lock);
}
