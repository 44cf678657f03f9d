// SPDX-License-Identifier: GPL-2.0
/*
 * The view on a remote host: what the relay cannot do or learn through FUSE.
 *
 * FUSE does not tell a server that a file is mapped, and it gives all files one device number. Two
 * assumptions about its client are made here. It hashes inodes by their node id; the relay treats
 * an inode that is not found as mapped, which brings the process home. And it has the functions
 * that are probed below; without them, this node refuses to make a view.
 */
#include <linux/cgroup.h>
#include <linux/cred.h>
#include <linux/file.h>
#include <linux/jhash.h>
#include <linux/memcontrol.h>
#include <linux/mman.h>
#include <linux/pagemap.h>
#include <linux/personality.h>
#include <linux/pid_namespace.h>
#include <linux/sched/mm.h>
#include <linux/sched/signal.h>
#include <linux/sched/task_stack.h>
#include <linux/uaccess.h>
#include <linux/unistd.h>
#include <linux/xattr.h>

#include "base/fs_kind.h"
#include "base/redirect.h"
#include "compat/compat.h"
#include "core/image.h"
#include "process/origin.h"
#include "process/recall.h"
#include "process/usage.h"
#include "remote/file_internal.h"
#include "remote/homefs_internal.h"
#include "remote/lock_query.h"

/* ---- redirected functions of FUSE ---- */

/* FUSE cannot carry the pid -1, by which F_GETLK reports the lock of an open file description. */
static void name_holder(struct file_lock_core *l)
{
	if (l->flc_pid == CTM_VIEW_PID_OFD)
		l->flc_flags |= FL_OFDLCK;	/* the kernel then reports pid -1 */
	else
		l->flc_flags &= ~FL_OFDLCK;	/* F_OFD_GETLK has set it for the question */
}

/* The kernel has resolved SEEK_END with the size that FUSE has cached. Do it again with home's. */
static int resolve_end(struct file *f, struct file_lock *fl)
{
	const struct pt_regs *regs = task_pt_regs(current);
	struct flock asked;

	if (regs->orig_ax != __NR_fcntl || ctm_lock_core(fl)->flc_flags & FL_CLOSE ||
	    copy_from_user(&asked, (void __user *)regs->dx, sizeof(asked)) ||
	    asked.l_whence != SEEK_END)
		return 0;
	return ctm_homefs_refresh(f) ?: ctm_lock_set_range(fl, &asked, i_size_read(file_inode(f)));
}

static int lock_instead(struct file *f, int cmd, struct file_lock *fl)
{
	int (*lock)(struct file *f, u64 cmd, struct file_lock *fl) = (void *)f->f_op->lock;
	int err = resolve_end(f, fl) ?: lock(f, CTM_PASS | (u32)cmd, fl);

	if (!err && cmd == F_GETLK && ctm_lock_core(fl)->flc_type != F_UNLCK)
		name_holder(ctm_lock_core(fl));
	return ctm_redirect_end(ctm_or_recall(err));
}

static int on_lock(struct kprobe *kp, struct pt_regs *regs)
{
	return !ctm_passes(regs->si) && ctm_fs_view(file_inode((struct file *)regs->di)->i_sb) &&
	       ctm_redirect(regs, lock_instead);
}
NOKPROBE_SYMBOL(on_lock);

/* No access control list applies to the owner, or to root. */
static bool may_be_closed(const struct inode *dir)
{
	if (!(READ_ONCE(dir->i_blocks) & CTM_VIEW_PROTECTED))
		return false;
	if (uid_eq(current_fsuid(), GLOBAL_ROOT_UID) && cap_raised(current_cap(), CAP_DAC_OVERRIDE))
		return false;
	return !uid_eq(dir->i_uid, current_fsuid()) || !(dir->i_mode & 0100);
}

/*
 * The kernel follows "." and ".." by itself, but a program at home may have moved the directory, or
 * home may forbid to search it. FUSE asks about that permission only with MAY_ACCESS.
 */
static int search_instead(void *idmap, struct inode *dir, int mask)
{
	struct dentry *dentry;
	int err;

	if (mask & MAY_NOT_BLOCK)
		return ctm_redirect_end(-ECHILD);
	if (ctm_homefs_retries_rename(dir->i_sb))
		ctm_homefs_find_names();
	err = dir->i_op->permission(idmap, dir, mask | MAY_ACCESS);
	dentry = !err && ctm_homefs_climbs_from(dir) ? d_find_any_alias(dir) : NULL;
	if (dentry) {
		err = ctm_homefs_find_parent(dentry);
		dput(dentry);
	}
	return ctm_redirect_end(err);
}

static int on_permission(struct kprobe *kp, struct pt_regs *regs)
{
	const struct inode *dir = (void *)regs_get_kernel_argument(regs, 1);
	int mask = regs_get_kernel_argument(regs, 2);

	return (mask & ~MAY_NOT_BLOCK) == MAY_EXEC && S_ISDIR(dir->i_mode) &&
	       ctm_fs_view(dir->i_sb) && (may_be_closed(dir) || ctm_homefs_climbs_from(dir) ||
					  ctm_homefs_retries_rename(dir->i_sb)) &&
	       ctm_redirect(regs, search_instead);
}
NOKPROBE_SYMBOL(on_permission);

/* The same for ".." in a symbolic link. @link is NULL if the caller must not sleep. */
static long get_link_instead(struct dentry *link, struct inode *inode, struct delayed_call *done)
{
	const char *(*get_link)(struct dentry *link, struct inode *inode, struct delayed_call *done,
				u64 pass) = (void *)inode->i_op->get_link;
	const char *target = get_link(link, inode, done, CTM_PASS);
	struct dentry *dir;
	int err;

	if (IS_ERR_OR_NULL(target) || target[0] == '/' || !strstr(target, ".."))
		return ctm_redirect_end((long)target);
	dir = link ? dget_parent(link) : NULL;
	err = dir ? ctm_homefs_find_parent(dir) : -ECHILD;
	if (dir)
		dput(dir);
	if (err) {
		do_delayed_call(done);
		clear_delayed_call(done);
	}
	return ctm_redirect_end(err ?: (long)target);
}

static int on_get_link(struct kprobe *kp, struct pt_regs *regs)
{
	return !ctm_passes(regs->cx) && ctm_fs_view(((struct inode *)regs->si)->i_sb) &&
	       ctm_redirect(regs, get_link_instead);
}
NOKPROBE_SYMBOL(on_get_link);

/* READ_IMPLIES_EXEC does not apply on a noexec mount. Each ABI has the protection in dx. */
static bool asks_for_code(const struct vm_area_struct *vma)
{
	return vma->vm_flags & VM_EXEC && (!(current->personality & READ_IMPLIES_EXEC) ||
					   task_pt_regs(current)->dx & PROT_EXEC);
}

/*
 * The view is one mount, so this does what do_mmap() would do for a noexec mount of home. The
 * caller holds mmap_lock, but the relay answers without asking home.
 */
static int map_instead(struct file *f, struct vm_area_struct *vma)
{
	int (*map)(struct file *f, struct vm_area_struct *vma, u64 pass) = (void *)f->f_op->mmap;
	long noexec = f->f_op->unlocked_ioctl(f, CTM_VIEW_IOC_NOEXEC, 0);

	if (noexec < 0 || (noexec && asks_for_code(vma)))
		return ctm_redirect_end(noexec < 0 ? noexec : -EPERM);
	if (noexec)
		vm_flags_init(vma, vma->vm_flags & ~(VM_EXEC | VM_MAYEXEC));
	return ctm_redirect_end(map(f, vma, CTM_PASS));
}

static int on_map(struct kprobe *kp, struct pt_regs *regs)
{
	return !ctm_passes(regs->dx) && ctm_fs_view(file_inode((struct file *)regs->di)->i_sb) &&
	       ctm_redirect(regs, map_instead);
}
NOKPROBE_SYMBOL(on_map);

static int open_device_instead(void *idmap, const struct path *path, int mask)
{
	return ctm_redirect_end(inode_permission(idmap, d_inode(path->dentry), mask | MAY_ACCESS) ?:
				ctm_recall_caller("opens a device"));
}

/* The view is mounted nodev, because its device numbers would lead to the host's drivers. */
static int on_may_open(struct kprobe *kp, struct pt_regs *regs)
{
	const struct inode *inode = d_inode(((const struct path *)regs->si)->dentry);

	return inode && (S_ISCHR(inode->i_mode) || S_ISBLK(inode->i_mode)) &&
	       ctm_fs_view(inode->i_sb) && ctm_redirect(regs, open_device_instead);
}
NOKPROBE_SYMBOL(on_may_open);

CTM_DEFINE_REDIRECTS(redirects,
		     CTM_PROBE("may_open", on_may_open),
		     CTM_PROBE("fuse_file_mmap", on_map),
		     CTM_PROBE("fuse_get_link", on_get_link),
		     CTM_PROBE("fuse_file_lock", on_lock),
		     CTM_PROBE("fuse_permission", on_permission));

static DEFINE_MUTEX(probe_lock);
static enum { UNTRIED, PROBED, FAILED } probe_state;
static struct module *fuse_module;	/* referenced while PROBED; NULL if FUSE is built in */

static void unregister_probes(void)
{
	ctm_homefs_getattr_exit();
	ctm_redirects_unregister(&redirects);
	ctm_homefs_io_exit();
}

static int register_probes(void)
{
	int err = ctm_homefs_getattr_init() ?: ctm_redirects_register(&redirects) ?:
		  ctm_homefs_io_init();

	if (err)
		unregister_probes();
	return err;
}

static bool probe_fuse(const struct super_block *sb)
{
	bool probed;

	mutex_lock(&probe_lock);
	if (probe_state == UNTRIED) {
		probe_state = register_probes() ? FAILED : PROBED;
		if (probe_state == PROBED) {
			fuse_module = sb->s_type->owner;
			__module_get(fuse_module);
		} else {
			pr_warn("continuum: cannot probe FUSE: this node accepts only processes that were started with --fs host\n");
		}
	}
	probed = probe_state == PROBED;
	mutex_unlock(&probe_lock);
	return probed;
}

void ctm_homefs_mount_exit(void)
{
	ctm_homefs_devices_exit();
	unregister_probes();
	module_put(fuse_module);
}

int ctm_homefs_mark(struct ctm_homefs *arg)
{
	struct file *f = fget_raw(arg->fd);
	struct super_block *sb = f ? file_inode(f)->i_sb : NULL;
	int err = sb && sb->s_magic == FUSE_SUPER_MAGIC ? 0 : -EINVAL;

	if (!err && !probe_fuse(sb))
		err = -EOPNOTSUPP;
	if (!err)
		strscpy(sb->s_id, CTM_VIEW_ID, sizeof(sb->s_id));
	if (f)
		fput(f);
	return err;
}

/* ---- the page cache ---- */

static int has_number(struct inode *inode, void *data)
{
	const struct ctm_homefs *arg = data;

	return inode->i_ino == arg->ino;
}

/* Runs under the lock of the inode hash, and takes no reference that could be the last. */
static int note_mappings(struct inode *inode, ctm_inode_hash_t hash, void *data)
{
	struct ctm_homefs *arg = data;

	if (!has_number(inode, data)) {
		arg->state |= mapping_mapped(&inode->i_data) ? CTM_HOMEFS_MAPPED : 0;
		return 0;
	}
	if (arg->start) {		/* as FUSE does when it next gets the attributes */
		inode->i_ino = arg->start;
		swap(inode->i_blocks, arg->end);
	}
	if (arg->type)
		ctm_homefs_repeat_reads(inode);
	arg->state = (mapping_mapped(&inode->i_data) ? CTM_HOMEFS_MAPPED : 0) |
		     (mapping_writably_mapped(&inode->i_data) ? CTM_HOMEFS_MAPPED_SHARED : 0);
	return 1;
}

/* While a rename holds its locks, a lookup cannot move the old name of a directory, and fails. */
static void forget_name(struct inode *dir)
{
	struct dentry *name = d_find_any_alias(dir);

	if (name)
		shrink_dcache_parent(name);
	dput(name);
	d_prune_aliases(dir);
	if (!hlist_empty(&dir->i_dentry))
		ctm_homefs_note_stale_rename(dir->i_sb);
}

static int purge_pages(struct super_block *sb, struct ctm_homefs *arg)
{
	struct inode *inode = ilookup5(sb, arg->handle, has_number, arg);

	if (!inode)
		return -ENOENT;
	/* This writes dirty pages back. The relay waits for that, and reports errors. */
	invalidate_inode_pages2(inode->i_mapping);
	if (S_ISDIR(inode->i_mode))
		forget_name(inode);
	iput(inode);
	return 0;
}

int ctm_homefs_cache(struct ctm_homefs *arg)
{
	struct file *f = fget_raw(arg->fd);
	struct super_block *sb = f ? file_inode(f)->i_sb : NULL;
	int err = sb && ctm_fs_view(sb) ? 0 : -EINVAL;

	if (!err && arg->flags & CTM_HOMEFS_PURGE)
		err = purge_pages(sb, arg);
	arg->state = 0;
	if (!err && !find_inode_nowait(sb, arg->handle, note_mappings, arg))
		err = arg->state ? -ESTALE : -ENOENT;
	if (f)
		fput(f);
	return err;
}

long ctm_homefs_handle(struct file *f, bool flush)
{
	long ret = f->f_op->unlocked_ioctl(f, CTM_VIEW_IOC_HANDLE, 0);

	/* The first call has told the relay not to let the writeback wait for a silent home. */
	if (ret < 0 || !flush || !(f->f_mode & FMODE_WRITE) || !(f->f_mode & FMODE_READ))
		return ret;
	return filemap_write_and_wait(f->f_mapping) ?:
	       f->f_op->unlocked_ioctl(f, CTM_VIEW_IOC_HANDLE, 1);
}

bool ctm_homefs_await_writes(struct task_struct *t)
{
	struct path root;
	bool done;

	if (!ctm_root_of(t, &root))
		return true;
	done = !ctm_fs_view(root.dentry->d_sb) ||
	       __vfs_getxattr(root.dentry, d_inode(root.dentry), CTM_VIEW_XATTR_WRITTEN, NULL,
			      0) != -EAGAIN;
	path_put(&root);
	return done;
}

long ctm_homefs_assign(struct file *f, u64 gpid)
{
	long ret = f->f_op->unlocked_ioctl(f, CTM_VIEW_IOC_ASSIGN, gpid);

	return ret >= 0 && (ret < CTM_VIEW_HANDLE_FIRST || ret > CTM_VIEW_HANDLE_LAST) ? -EIO : ret;
}

/* FUSE names only the inode, so tell the server which of its hard links is meant. */
static ssize_t ask_link(struct dentry *dentry, char *buf, size_t room)
{
	char name[sizeof(CTM_VIEW_XATTR_LINK) + 16];
	const char *known = dentry_path_raw(dentry, buf, room);

	if (IS_ERR(known))
		return PTR_ERR(known);
	snprintf(name, sizeof(name), CTM_VIEW_XATTR_LINK "%llx", ctm_view_path_hash(known));
	return __vfs_getxattr(dentry, d_inode(dentry), name, buf, room);
}

char *ctm_homefs_path(struct dentry *dentry, char *buf, u32 *removed, u64 *ino)
{
	const size_t room = CTM_PATH_MAX - sizeof(CTM_DELETED);
	bool is_linked = d_is_reg(dentry) && ctm_has_other_alias(dentry);
	ssize_t n = is_linked ? ask_link(dentry, buf, room) : 0;
	char *path = buf + CTM_VIEW_PATH_AT;

	if (n <= 0)
		n = __vfs_getxattr(dentry, d_inode(dentry), CTM_VIEW_XATTR_PATH, buf, room);
	if (n < 0)
		return ERR_PTR(n);
	if (n <= CTM_VIEW_PATH_AT || path[0] != '/' || (u8)path[-1] > CTM_REMOVED_MAX)
		return ERR_PTR(-ESTALE);
	buf[n] = 0;
	*removed = (u8)path[-1];
	if (ino)
		memcpy(ino, buf, sizeof(*ino));
	return path;
}

/* ---- tasks ---- */

/* Return the pid of @t's process in its capsule, or 0. Runs under RCU. */
static u32 member_pid(struct task_struct *t)
{
	unsigned int level = task_active_pid_ns(current)->level + 1;
	struct pid *pid = task_tgid(t);

	return pid && pid->level >= level ? pid->numbers[level].nr : 0;
}

/* Find a member of @t's capsule. Runs under RCU. */
static struct task_struct *find_member(struct task_struct *t, u32 nr)
{
	unsigned int level = task_active_pid_ns(current)->level + 1;
	struct pid *pid = task_tgid(t);

	return pid ? pid_task(find_pid_ns(nr, pid->numbers[level].ns), PIDTYPE_PID) : NULL;
}

/* Describe the system call that @t is in. */
static void describe_call(struct task_struct *t, struct ctm_homefs *arg)
{
	arg->fd = 0;
	/* A task keeps its stack until after it has given up its descriptor table. */
	task_lock(t);
	if (t->files && !(t->flags & PF_KTHREAD)) {
		const struct pt_regs *regs = task_pt_regs(t);
		u32 cmd = regs->si;

		if (regs->orig_ax == __NR_fcntl &&
		    (cmd == F_OFD_GETLK || cmd == F_OFD_SETLK || cmd == F_OFD_SETLKW))
			arg->state |= CTM_HOMEFS_OFD;
		if (regs->orig_ax == __NR_getdents64 || regs->orig_ax == __NR_getdents)
			arg->fd = min_t(u32, regs->dx, INT_MAX);
		arg->type = jhash(regs, sizeof(*regs), 0);
	}
	task_unlock(t);
}

/* A task that is exiting has taken the signal, which is then its exit status. */
static bool is_killed(struct task_struct *t)
{
	return sigismember(&t->pending.signal, SIGKILL) ||
	       sigismember(&t->signal->shared_pending.signal, SIGKILL) ||
	       (t->flags & PF_EXITING && READ_ONCE(t->signal->group_exit_code) & 0x7f);
}

/* kcmp(2) and /proc would wait for a task in execve(2), which may be waiting for the relay. */
int ctm_homefs_task(struct ctm_homefs *arg)
{
	struct task_struct *t, *owner, *parent;
	const struct ctm_process *p;

	rcu_read_lock();
	t = pid_task(find_vpid(arg->pid), PIDTYPE_PID);
	if (t && arg->start) {
		ctm_lock_query_answer(t, (u32)arg->start);
		t = member_pid(t) ? find_member(t, arg->start) : NULL;
	}
	for (owner = t; t && READ_ONCE(t->files) && member_pid(owner); owner = parent) {
		parent = rcu_dereference(owner->real_parent);
		if (READ_ONCE(parent->files) != READ_ONCE(t->files) || !pid_alive(parent))
			break;
	}
	if (t) {
		p = ctm_process_under(t);
		arg->gpid = p ? p->gpid : 0;
		arg->pid = task_tgid_vnr(t);
		arg->start = member_pid(t);
		arg->handle = task_tgid_vnr(owner);
		arg->end = member_pid(owner);
		arg->state = (is_killed(t) ? CTM_HOMEFS_KILLED : 0) |
			     (READ_ONCE(ctm_thread_of(t)->files) ? CTM_HOMEFS_RUNS : 0);
		describe_call(t, arg);
	}
	rcu_read_unlock();
	return t ? 0 : -ESRCH;
}

/* Get the page of @t's first argument, or of the second if the first looks like a descriptor. */
static struct page *get_argument_page(struct task_struct *t, unsigned long *at)
{
	struct mm_struct *mm = get_task_mm(t);
	struct page *page;
	long got = 0;

	if (!mm)
		return NULL;
	task_lock(t);		/* see describe_call() */
	if (t->files) {
		const struct pt_regs *a = task_pt_regs(t);

		*at = (int)a->di == AT_FDCWD || a->di < SZ_1M ? a->si : a->di;
	}
	task_unlock(t);
	if (mmap_read_trylock(mm)) {
		if (vma_lookup(mm, *at))
			got = get_user_pages_remote(mm, *at & PAGE_MASK, 1, FOLL_NOFAULT, &page,
						    NULL);
		mmap_read_unlock(mm);
	}
	mmput_async(mm);	/* the last reference would wait for the relay */
	return got == 1 ? page : NULL;
}

int ctm_homefs_guess_path(struct ctm_homefs *arg)
{
	struct task_struct *t;
	unsigned long at = 0;
	struct page *page;
	const char *path;
	bool failed;

	rcu_read_lock();
	t = pid_task(find_vpid(arg->pid), PIDTYPE_PID);
	t = t && ctm_process_under(t) ? get_task_struct(t) : NULL;
	rcu_read_unlock();
	if (!t)
		return -ESRCH;
	page = get_argument_page(t, &at);
	put_task_struct(t);
	if (!page)
		return -EAGAIN;
	path = page_address(page) + offset_in_page(at);
	arg->end = strnlen(path, min_t(u64, arg->end, PAGE_SIZE - offset_in_page(at)));
	failed = copy_to_user(u64_to_user_ptr(arg->start), path, arg->end);
	put_page(page);
	return failed ? -EFAULT : 0;
}

int ctm_homefs_rights(struct ctm_homefs *arg)
{
	const struct cred *cred;
	struct task_struct *t;
	bool failed;

	rcu_read_lock();
	t = pid_task(find_vpid(arg->pid), PIDTYPE_PID);
	cred = t ? get_task_cred(t) : NULL;
	rcu_read_unlock();
	if (!cred)
		return -ESRCH;
	arg->handle = cred->user_ns == &init_user_ns ? ctm_cap_u64(cred->cap_effective) : 0;
	arg->end = min_t(u64, arg->end, cred->group_info->ngroups);
	failed = copy_to_user(u64_to_user_ptr(arg->start), cred->group_info->gid,
			      arg->end * sizeof(kgid_t));
	put_cred(cred);
	return failed ? -EFAULT : 0;
}

/* ---- the process ---- */

struct search {
	struct pid_namespace *ns;
	struct ctm_homefs *arg;
};

/* Returns false, which ends the search, if @p runs in the keeper's namespace. */
static bool report_state(struct ctm_process *p, void *data)
{
	struct search *s = data;
	struct task_struct *leader;
	bool found;

	spin_lock(&p->lock);
	found = p->here && ns_of_pid(p->leader) == s->ns;
	if (found) {
		rcu_read_lock();
		leader = pid_task(p->leader, PIDTYPE_TGID);
		s->arg->gpid = p->gpid;
		s->arg->state = (p->committed ? 0 : CTM_HOMEFS_RUNS) |
				(READ_ONCE(p->cgrp->freezer.freeze) ? CTM_HOMEFS_FREEZING : 0);
		if (p->killed || (leader && READ_ONCE(leader->signal->group_exit_code) == SIGKILL))
			s->arg->state |= CTM_HOMEFS_KILLED;
		rcu_read_unlock();
	}
	spin_unlock(&p->lock);
	return !found;
}

int ctm_homefs_state(struct ctm_homefs *arg)
{
	struct pid *keeper = find_get_pid(arg->pid);
	struct search s = { .ns = ns_of_pid(keeper), .arg = arg };
	struct ctm_process *p = keeper && arg->gpid ? ctm_process_find(arg->gpid) : NULL;

	arg->state = 0;
	if (p)
		report_state(p, &s);
	else if (keeper && !arg->gpid)
		ctm_process_each_here(report_state, &s);
	ctm_process_put(p);
	put_pid(keeper);
	return 0;
}

int ctm_homefs_charge(struct ctm_homefs *arg)
{
	struct ctm_process *p = ctm_process_find(arg->gpid);
	struct mem_cgroup *own, *memcg = p ? ctm_process_memcg(p) : NULL;
	struct file *f;
	int err;

	ctm_process_put(p);
	if (!memcg)
		return -ESRCH;
	f = fget(arg->fd);
	own = set_active_memcg(memcg);
	err = f ? vfs_fallocate(f, 0, 0, arg->end) : -EBADF;
	set_active_memcg(own);
	if (f)
		fput(f);
	mem_cgroup_put(memcg);
	return err;
}
