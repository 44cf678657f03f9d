// SPDX-License-Identifier: GPL-2.0
/*
 * The log of a detached process stands for a terminal or a pipe, which "echo >/dev/stderr" does not
 * empty. Such an open therefore appends. rfile_reopen() does the same on a remote host.
 */
#include <linux/fdtable.h>
#include <linux/fs.h>

#include "base/fs_kind.h"
#include "base/redirect.h"
#include "process/format.h"
#include "process/pids.h"
#include "process/registry.h"
#include "remote/log_open.h"

static int appends_to(const void *inode, struct file *f, unsigned int fd)
{
	return file_inode(f) == inode && f->f_flags & O_APPEND;
}

/* The name alone could be that of another file. A file server truncates in the open itself. */
bool ctm_open_keeps_log(const struct dentry *dentry, int flags)
{
	const struct ctm_process *p;
	bool ret;

	rcu_read_lock();
	p = (flags & O_ACCMODE) == O_WRONLY ? ctm_pids_job_of(current) : NULL;
	ret = p && ctm_process_is_home(p) && ctm_is_log_of(p->family, dentry);
	rcu_read_unlock();
	return ret && !ctm_fs_shared(dentry->d_sb) &&
	       iterate_fd(current->files, 0, appends_to, d_inode(dentry));
}

/* Runs in place of do_truncate(). */
static int append_instead(void *idmap, struct dentry *dentry, loff_t length, unsigned int attrs,
			  struct file *f)
{
	spin_lock(&f->f_lock);
	f->f_flags |= O_APPEND;
	f->f_iocb_flags = iocb_flags(f);
	spin_unlock(&f->f_lock);
	return ctm_redirect_end(0);
}

static int on_truncate(struct kprobe *kp, struct pt_regs *regs)
{
	const struct file *f = (const struct file *)regs->r8;

	return regs->cx & ATTR_OPEN && f && ctm_open_keeps_log(f->f_path.dentry, f->f_flags) &&
	       ctm_redirect(regs, append_instead);
}
NOKPROBE_SYMBOL(on_truncate);

CTM_DEFINE_REDIRECTS(redirects, CTM_PROBE("do_truncate", on_truncate));

int ctm_log_open_init(void)
{
	ctm_redirects_try(&redirects, "truncations", "a write to /dev/stderr empties a job's log");
	return 0;
}

void ctm_log_open_exit(void)
{
	ctm_redirects_unregister(&redirects);
}
