// SPDX-License-Identifier: GPL-2.0
/*
 * The view at home: the table of the files that a process has open through it.
 *
 * The file server keeps no open file itself. It puts each into the process's table of exported
 * files (file_table.c) and fetches it for each request. A file therefore stays the same open file,
 * with its locks, when the process moves on, when it returns home, and when the server is replaced.
 * That also holds for a file that has been removed or renamed.
 */
#include <linux/file.h>
#include <linux/fsnotify_backend.h>
#include <linux/module.h>
#include <linux/mount.h>
#include <linux/slab.h>

#include "base/fs_kind.h"
#include "base/redirect.h"
#include "compat/compat.h"
#include "core/fs_magic.h"
#include "core/image.h"
#include "process/format.h"
#include "process/sysv.h"
#include "process/temporary.h"
#include "process/vanished.h"
#include "remote/file_internal.h"
#include "remote/homefs_internal.h"
#include "remote/journal.h"

/**
 * struct table - an open table descriptor
 * @p: the process; NULL if this structure owns @rf
 * @member: @p, or one of the children of a fork that share the table; referenced; may be NULL
 * @rf: holds the files
 * @uid: for a shared table, the user of the children
 * @host: the node that the server of @p serves
 * @user: number of this descriptor; later ones have higher numbers
 * @appender: the server, which appends for @p
 * @limited: the owner of @p has opened it, and may only ask about temporary files
 * @link: in @tables
 */
struct table {
	struct ctm_process *p, *member;
	struct ctm_rfiles *rf;
	u32 uid, host;
	u64 user;
	struct ctm_appender appender;
	bool limited;
	struct list_head link;
};

/* All table descriptors, for CTM_HOMEFS_BORROW. The lock nests outside each rf->lock. */
static LIST_HEAD(tables);
static DEFINE_MUTEX(tables_lock);

static bool is_callers(const struct ctm_process *p)
{
	return p && READ_ONCE(p->uid) == from_kuid(&init_user_ns, current_uid());
}

static u64 unused_handle(struct ctm_rfiles *rf)
{
	u64 handle;

	do
		handle = CTM_VIEW_HANDLE_FIRST + rf->next_view++ % CTM_VIEW_HANDLE_FIRST;
	while (ctm_hfile_at(rf, handle));
	return handle;
}

static int add_file(struct ctm_rfiles *rf, struct file *f, u64 user, unsigned int flags,
		    u64 *handle)
{
	umode_t mode = file_inode(f)->i_mode;
	bool exec = flags & CTM_EXPORT_EXEC;
	struct ctm_hfile *hf, *new;
	int err = 0;

	if (!(S_ISREG(mode) || S_ISDIR(mode)) || f->f_mode & FMODE_PATH)
		return -EINVAL;
	new = ctm_hfile_new(rf, f);
	if (!new)
		return -ENOMEM;
	new->view_inode = ctm_homefs_inode(f);
	new->view_user = user;
	new->twin = flags & CTM_EXPORT_TWIN;
	new->shared = flags & CTM_EXPORT_SHARED;
	new->denies_write = exec && !deny_write_access(f);
	if (exec && user && !new->denies_write && ctm_home_await_old_copy(rf))
		new->denies_write = !deny_write_access(f);
	if (exec && user && !new->denies_write) {
		ctm_hfile_put(new);
		return -ETXTBSY;
	}
	spin_lock(&rf->lock);
	hf = ctm_hfile_of_file(rf, file_inode(f), f, true);
	if (hf) {
		*handle = hf->handle;
		WRITE_ONCE(hf->shared, hf->shared || new->shared);
	} else if (rf->closed || rf->nviews == CTM_FILES_MAX) {
		err = rf->closed ? -ESRCH : -EMFILE;
	} else {
		*handle = unused_handle(rf);
		new->handle = *handle;
		ctm_hfile_link(new);
		new = NULL;
	}
	spin_unlock(&rf->lock);
	if (new)
		ctm_hfile_put(new);
	return err;
}

int ctm_homefs_export(struct ctm_process *p, struct file *f, unsigned int flags, u64 *handle)
{
	struct ctm_rfiles *rf = ctm_rfiles_of(p);

	return rf ? add_file(rf, f, 0, flags, handle) : -ENOMEM;
}

int ctm_homefs_open_directory(struct ctm_process *p, u64 ino)
{
	struct ctm_rfiles *rf = ctm_process_is_home(p) ? ctm_rfiles_of(p) : NULL;
	struct ctm_hfile *hf;
	struct file *f = NULL;
	int fd, err;

	if (!rf)
		return -ENOENT;
	spin_lock(&rf->lock);
	/* The dump has just had it added. An earlier one may be of another file system. */
	list_for_each_entry_reverse(hf, &rf->files, link) {
		if (hf->view_inode && S_ISDIR(file_inode(hf->file)->i_mode) &&
		    file_inode(hf->file)->i_ino == ino) {
			f = get_file(hf->file);
			break;
		}
	}
	spin_unlock(&rf->lock);
	if (!f)
		return -ENOENT;
	err = ctm_give_descriptor(ctm_home_remount(f, O_PATH), &fd);
	fput(f);
	return err ?: fd;
}

static u32 kind_of(const struct super_block *sb)
{
	return sb->s_magic == FUSE_SUPER_MAGIC ? CTM_HOMEFS_FUSE :
	       ctm_magic_is_smb(sb->s_magic) ? CTM_HOMEFS_SMB : 0;
}

int ctm_homefs_kind(struct file *f)
{
	struct super_block *sb = file_inode(f)->i_sb;
	long kind;

	if (!ctm_fs_view(sb))
		return kind_of(sb);
	kind = f->f_op->unlocked_ioctl(f, CTM_VIEW_IOC_KIND, 0);
	return kind < 0 ? -EIO : kind & (CTM_HOMEFS_FUSE | CTM_HOMEFS_SMB);
}

static u32 mount_state(const struct file *f)
{
	return (f->f_path.mnt->mnt_flags & MNT_NOEXEC ? CTM_HOMEFS_NOEXEC : 0) |
	       kind_of(file_inode(f)->i_sb);
}

static int put_file(struct table *t, struct ctm_homefs *arg)
{
	struct file *f = fget(arg->fd);
	int err;

	if (!f)
		return -EBADF;
	err = add_file(t->rf, f, t->user, arg->flags & CTM_HOMEFS_EXEC ? CTM_EXPORT_EXEC : 0,
		       &arg->handle);
	arg->state = mount_state(f);
	/* The host notes this too, but the home decides which temporary files a reboot keeps. */
	if (t->p && !uid_eq(file_inode(f)->i_uid, GLOBAL_ROOT_UID) && !ctm_is_rehomed(t->p->gpid) &&
	    !(READ_ONCE(t->p->flags) & CTM_ADOPT_USED_DISK) &&
	    !ctm_is_log_of(t->p->gpid, f->f_path.dentry))
		ctm_process_add_flags(t->p, CTM_ADOPT_USED_DISK);
	fput(f);
	return err;
}

static int get_descriptor(struct table *t, struct ctm_hfile *hf, struct ctm_homefs *arg)
{
	struct file_lock_context *ctx = locks_inode_context(file_inode(hf->file));

	arg->fd = get_unused_fd_flags(O_CLOEXEC);
	if (arg->fd < 0)
		return arg->fd;
	fd_install(arg->fd, arg->flags & CTM_HOMEFS_PATH ? ctm_home_remount(hf->file, O_PATH) :
							   get_file(hf->file));
	spin_lock(&t->rf->lock);
	if (hf->rf == t->rf)
		hf->view_user = max(hf->view_user, t->user);
	spin_unlock(&t->rf->lock);
	arg->state = mount_state(hf->file);
	if (ctx && !(list_empty_careful(&ctx->flc_posix) && list_empty_careful(&ctx->flc_flock)))
		arg->state |= CTM_HOMEFS_LOCKED;
	if (ctm_file_has_lock(hf->file))
		arg->state |= CTM_HOMEFS_LOCKED | CTM_HOMEFS_HOLDS_LOCK;
	return 0;
}

static void sweep_files(struct table *t)
{
	struct ctm_hfile *hf;
	u64 handle = 0;
	bool unused;

	do {
		spin_lock(&t->rf->lock);
		hf = ctm_hfile_above(t->rf, handle);
		handle = hf ? hf->handle : 0;
		unused = hf && hf->view_inode && hf->view_user < t->user;
		spin_unlock(&t->rf->lock);
		if (unused)
			ctm_hfile_close(t->rf, handle);
		cond_resched();
	} while (handle);
}

static u32 find_other_users(struct ctm_rfiles *rf, const struct file *f)
{
	const struct inode *inode = ctm_homefs_inode(f);
	bool copy_lives = rf->p && READ_ONCE(rf->p->here);
	struct ctm_hfile *hf = NULL;
	int readers, writers;

	spin_lock(&rf->lock);
	ctm_homefs_users(inode, &readers, &writers);
	while ((hf = ctm_hfile_of_inode(rf, inode, hf))) {
		if (hf->file->f_mode & FMODE_WRITE)
			writers -= 1 + (hf->twin && copy_lives);
		else
			readers -= 1 + (hf->twin && copy_lives);
	}
	spin_unlock(&rf->lock);
	return (readers > 0 ? CTM_HOMEFS_READERS : 0) | (writers > 0 ? CTM_HOMEFS_WRITERS : 0);
}

bool ctm_homefs_has_all_users(struct ctm_process *p, const struct file *f)
{
	/* Pairs with the cmpxchg() in ctm_rfiles_of(). */
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);

	return rf && !find_other_users(rf, f);
}

static int call_on_file(struct table *t, struct ctm_hfile *hf, struct ctm_homefs *arg)
{
	switch (arg->op) {
	case CTM_HOMEFS_GET:
		return get_descriptor(t, hf, arg);
	case CTM_HOMEFS_DROP:
		ctm_hfile_close(hf->rf, hf->handle);
		return 0;
	case CTM_HOMEFS_USERS:
		arg->state = find_other_users(t->rf, hf->file);
		return 0;
	case CTM_HOMEFS_LOCK:
		return ctm_hlock_range(hf, arg);
	}
	return -EINVAL;
}

/* CTM_HOMEFS_ASSIGN takes its handle from @t, and the other operations from @rf. */
static int call_on_handle(struct table *t, struct ctm_rfiles *rf, struct ctm_homefs *arg)
{
	bool assign = arg->op == CTM_HOMEFS_ASSIGN;
	struct ctm_hfile *hf = ctm_hfile_find(assign ? t->rf : rf, arg->handle);
	int err = -EBADF;

	if (!hf)
		return err;
	if (hf->view_inode)
		err = assign ? add_file(rf, hf->file, 0, 0, &arg->handle) :
			       call_on_file(t, hf, arg);
	ctm_hfile_put(hf);
	return err;
}

/*
 * A shared table ends with its view. A file that is to leave the host with a child must be in the
 * child's own table too. POSIX locks are set there from the start, so they need no new owner.
 */
static int call_for_child(struct table *t, struct ctm_homefs *arg)
{
	struct ctm_process *p = t->p ? NULL : ctm_process_find(arg->gpid);
	struct ctm_rfiles *rf;
	int err = -ESRCH;

	if (p && p->parent && (!t->uid || READ_ONCE(p->uid) == t->uid) && ctm_process_is_home(p) &&
	    !READ_ONCE(p->here) && !READ_ONCE(p->ended)) {
		rf = ctm_rfiles_of(p);
		err = rf ? call_on_handle(t, rf, arg) : -ENOMEM;
	}
	ctm_process_put(p);
	return err;
}

static int mark_unsynced(struct table *t, struct ctm_homefs *arg)
{
	struct ctm_process *p = t->p;

	if (!p)
		return -ESRCH;
	spin_lock(&p->lock);
	if (arg->flags & CTM_HOMEFS_TEST) {
		arg->type = !READ_ONCE(p->synced) && !ctm_is_rehomed(p->gpid);
	} else if (arg->type || p->unsynced_by == t->user) {
		WRITE_ONCE(p->synced, !arg->type);
		p->unsynced_by = t->user;
		if (arg->type && !ctm_is_rehomed(p->gpid))
			p->flags |= CTM_ADOPT_USED_DISK;
	}
	spin_unlock(&p->lock);
	return 0;
}

static int call_place(struct ctm_process *p, struct ctm_homefs *arg)
{
	char *path = kmalloc(PATH_MAX, GFP_KERNEL_ACCOUNT);
	int err;

	if (!path)
		return -ENOMEM;
	arg->state = ctm_temporary_place(p, arg->handle, path);
	err = copy_to_user(u64_to_user_ptr(arg->start), path, strlen(path) + 1) ? -EFAULT : 0;
	kfree(path);
	return err;
}

static int call_temporary(struct table *t, struct ctm_homefs *arg)
{
	bool test = arg->flags & CTM_HOMEFS_TEST;
	struct file *f;

	if (!t->member || ctm_is_rehomed(t->member->gpid))
		return -ESRCH;
	if (test && arg->fd == -1 && arg->type)
		return call_place(t->member, arg);
	if (test && arg->fd == -1) {
		arg->state = ctm_temporary_test(t->member, NULL);
		arg->handle = ctm_temporary_is_sharing(t->member);
		return 0;
	}
	f = fget_raw(arg->fd);
	if (!f)
		return -EBADF;
	if (test && arg->type)
		arg->handle = ctm_temporary_count(t->member, file_inode(f)->i_sb->s_dev,
						  arg->type == 2);
	else if (test)
		arg->state = ctm_temporary_test(t->member, file_inode(f));
	else if (arg->type == 2)
		ctm_journal_note_input(t->member, file_inode(f));
	else if (!file_inode(f)->i_nlink)
		ctm_temporary_remove(t->member, file_inode(f));
	else if (!arg->type)
		ctm_temporary_add(t->member, file_inode(f));
	else if (ctm_fs_disk(file_inode(f)->i_sb))
		ctm_temporary_add_lasting(t->member, file_inode(f),
					  ctm_temporary_is_subtree(t->member, f->f_path.dentry) ?
					  NULL : &f->f_path);
	fput(f);
	return 0;
}

static int call_missed(struct table *t, const struct ctm_homefs *arg)
{
	char name[CTM_VANISHED_PATH] = "";
	struct file *dir;

	if (!t->member || !ctm_vanished_concerns(t->member))
		return -ENODATA;
	if (arg->start &&
	    strncpy_from_user(name, u64_to_user_ptr(arg->start), sizeof(name) - 1) < 0)
		return -EFAULT;
	dir = fget_raw(arg->fd);
	if (!dir)
		return -EBADF;
	if (arg->type)
		ctm_vanished_note_made(t->member, dir->f_path.dentry,
				       arg->type == CTM_MISSED_REPLACED);
	else
		ctm_vanished_note_miss(t->member, dir->f_path.dentry, arg->start ? name : NULL);
	fput(dir);
	return 0;
}

static struct file *get_readable(struct ctm_rfiles *rf, const struct inode *inode)
{
	struct ctm_hfile *hf = NULL;
	struct file *f = NULL;

	spin_lock(&rf->lock);
	while (!f && (hf = ctm_hfile_of_inode(rf, inode, hf)))
		if (hf->file->f_mode & FMODE_READ && !(hf->file->f_flags & O_DIRECT))
			f = get_file(hf->file);
	spin_unlock(&rf->lock);
	return f;
}

/* A guard exists only while a server does, so the tables of the servers have each guarded file. */
static struct file *find_borrowable(const struct table *own, const struct file *path)
{
	const struct inode *inode = ctm_homefs_inode(path);
	struct file *f = NULL;
	struct table *t;
	int readers, writers;

	if (!uid_eq(file_inode(path)->i_uid, current_fsuid()) && !capable(CAP_SYS_ADMIN))
		return ERR_PTR(-EACCES);
	ctm_homefs_users(inode, &readers, &writers);
	if (!readers && !writers)
		return ERR_PTR(-ENOENT);
	if (own->limited && task_no_new_privs(current))		/* it may be in a sandbox */
		return ERR_PTR(-EACCES);
	if (own->limited)
		return get_readable(own->rf, inode) ?: ERR_PTR(-ENOENT);
	mutex_lock(&tables_lock);
	list_for_each_entry(t, &tables, link)
		f = f ?: get_readable(t->rf, inode);
	mutex_unlock(&tables_lock);
	return f ?: ERR_PTR(-ENOENT);
}

/* Its owner could read the file after a chmod(2), but the job would see that in the ctime. */
static bool is_closed_to_owner(const struct table *t, const struct path *path)
{
	const struct inode *inode = d_inode(path->dentry);

	return S_ISREG(inode->i_mode) && !(inode->i_mode & 0400) && ctm_fs_local(inode->i_sb) &&
	       inode_owner_or_capable(ctm_mnt_idmap(path->mnt), inode) && !IS_IMMUTABLE(inode) &&
	       !IS_APPEND(inode) && !__mnt_is_readonly(path->mnt) &&
	       !(t->limited && task_no_new_privs(current));
}

static int borrow_file(const struct table *t, struct ctm_homefs *arg)
{
	struct file *f, *path = fget_raw(arg->fd);

	if (!path)
		return -EBADF;
	f = find_borrowable(t, path);
	if (f == ERR_PTR(-ENOENT) && is_closed_to_owner(t, &path->f_path))
		f = dentry_open(&path->f_path, O_RDONLY | O_LARGEFILE | O_NOATIME | O_NONBLOCK,
				current_cred());
	fput(path);
	return ctm_give_descriptor(f, &arg->fd);
}

static int call_table(void *data, struct ctm_homefs *arg)
{
	struct table *t = data;

	arg->state = 0;
	if (t->limited && !is_callers(t->member))
		return -EPERM;
	if (arg->op == CTM_HOMEFS_TEMPORARY)
		return call_temporary(t, arg);
	if (arg->op == CTM_HOMEFS_BORROW)
		return borrow_file(t, arg);
	if (t->limited)
		return -EPERM;
	if (t->p && !READ_ONCE(t->appender.p) &&
	    (arg->op == CTM_HOMEFS_PUT || arg->op == CTM_HOMEFS_GET || arg->op == CTM_HOMEFS_SWEEP))
		ctm_appender_begin(&t->appender, t->p);
	if (arg->op == CTM_HOMEFS_PUT)
		return put_file(t, arg);
	if (arg->op == CTM_HOMEFS_UNSYNCED)
		return mark_unsynced(t, arg);
	if (arg->op == CTM_HOMEFS_RETURN)
		return t->p && ctm_ipc_return(t->p, arg->type, arg->handle,
					      arg->flags & CTM_HOMEFS_TEST) ? 0 : -ENOENT;
	if (arg->op == CTM_HOMEFS_MISSED)
		return call_missed(t, arg);
	if (arg->op == CTM_HOMEFS_PRIVATE) {
		WRITE_ONCE(t->appender.excluded, arg->type ? current : NULL);
		return 0;
	}
	if (arg->op == CTM_HOMEFS_SWEEP) {
		sweep_files(t);
		return 0;
	}
	return arg->gpid ? call_for_child(t, arg) : call_on_handle(t, t->rf, arg);
}

static long table_ioctl(struct file *f, unsigned int nr, unsigned long uarg)
{
	return ctm_homefs_ioctl(f, nr, uarg, call_table);
}

/* A server without a stream learns from this that its host no longer has the process. */
static __poll_t table_poll(struct file *f, struct poll_table_struct *pt)
{
	struct table *t = f->private_data;
	struct ctm_process *p = t->p;
	bool gone;

	if (!p)
		return 0;
	poll_wait(f, &p->wait, pt);
	spin_lock(&p->lock);
	gone = p->ended || p->here || (p->host != t->host && p->leaving_to != t->host);
	spin_unlock(&p->lock);
	return gone || !ctm_process_is_home(p) ? EPOLLIN : 0;
}

static void free_table(struct table *t)
{
	mutex_lock(&tables_lock);
	list_del(&t->link);
	mutex_unlock(&tables_lock);
	if (!t->p && t->rf) {
		ctm_home_drop(t->rf);
		kfree(t->rf);
	}
	ctm_appender_end(&t->appender);
	ctm_process_put(t->member);
	kfree(t);
}

static int table_release(struct inode *inode, struct file *f)
{
	free_table(f->private_data);
	return 0;
}

static const struct file_operations table_fops = {
	.owner		= THIS_MODULE,
	.unlocked_ioctl	= table_ioctl,
	.poll		= table_poll,
	.release	= table_release,
};

int ctm_homefs_table(struct ctm_homefs *arg)
{
	static atomic64_t last_user = ATOMIC64_INIT(0);
	struct table *t = kzalloc(sizeof(*t), GFP_KERNEL_ACCOUNT);

	if (!t)
		return -ENOMEM;
	INIT_LIST_HEAD(&t->link);
	t->user = atomic64_inc_return(&last_user);
	t->member = ctm_process_find(arg->gpid);
	t->limited = !capable(CAP_SYS_ADMIN);
	if (t->limited && (arg->flags || !is_callers(t->member))) {
		free_table(t);
		return -EPERM;
	}
	if (arg->flags & CTM_HOMEFS_SHARED) {
		t->uid = arg->uid;
		t->rf = ctm_rfiles_alloc(NULL);
	} else {
		t->p = t->member;
		t->host = arg->state;
		if (!t->p || !ctm_process_is_home(t->p)) {
			free_table(t);
			return -ESRCH;
		}
		t->rf = ctm_rfiles_of(t->p);
	}
	arg->fd = -ENOMEM;
	if (t->rf) {
		mutex_lock(&tables_lock);
		if (!t->limited)	/* a user must not lengthen the searches of others */
			list_add(&t->link, &tables);
		mutex_unlock(&tables_lock);
		arg->session = t->limited ? 0 : t->rf->table;
		arg->fd = ctm_homefs_install("[continuum-files]", &table_fops, t);
	}
	if (arg->fd < 0)
		free_table(t);
	return min(arg->fd, 0);
}

/* ---- truncate(2) ---- */

/*
 * fanotify holds up a writer that opens a file which a job has mapped. truncate(2) opens nothing,
 * so open the file for it.
 */
static long truncate_instead(const struct path *path, loff_t size)
{
	long (*truncate)(const struct path *path, loff_t size, u64 pass) = (void *)vfs_truncate;
	long err = inode_permission(ctm_mnt_idmap(path->mnt), d_inode(path->dentry), MAY_WRITE);
	struct file *f = err ? NULL : dentry_open(path, O_WRONLY | O_LARGEFILE, current_cred());

	err = f == ERR_PTR(-ENOMEM) ? -ENOMEM : truncate(path, size, CTM_PASS);
	if (!IS_ERR_OR_NULL(f))
		fput(f);
	return ctm_redirect_end(err);
}

static int on_truncate(struct kprobe *kp, struct pt_regs *regs)
{
	const struct inode *inode = d_inode(((const struct path *)regs->di)->dentry);

	return !ctm_passes(regs->dx) && S_ISREG(inode->i_mode) &&
	       READ_ONCE(inode->i_fsnotify_mask) & FS_OPEN_PERM &&
	       ctm_redirect(regs, truncate_instead);
}
NOKPROBE_SYMBOL(on_truncate);

CTM_DEFINE_REDIRECTS(redirects, CTM_PROBE("vfs_truncate", on_truncate));

void ctm_homefs_table_init(void)
{
	ctm_redirects_register(&redirects);
}

void ctm_homefs_table_exit(void)
{
	ctm_redirects_unregister(&redirects);
}
