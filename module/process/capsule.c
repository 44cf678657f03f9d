// SPDX-License-Identifier: GPL-2.0
/*
 * The cgroup of a capsule: opens its control files, and reads and sets its limit on processes.
 */
#include <linux/cgroup.h>
#include <linux/delay.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/magic.h>

#include "process/capsule.h"

#define WRITE_TRIES	1000
#define WRITE_PAUSE_MS	10

/* kernfs allocates a buffer for each write. A failed thaw would leave a process frozen forever. */
int ctm_cgroup_write(struct file *f, const char *text)
{
	unsigned int tries = WRITE_TRIES;
	loff_t pos = 0;
	ssize_t n;

	while ((n = kernel_write(f, text, strlen(text), &pos)) == -ENOMEM && --tries)
		msleep(WRITE_PAUSE_MS);
	return n < 0 ? n : 0;
}

int ctm_capsule_open(int cgroup_fd, struct ctm_capsule *c)
{
	struct file *dir = fget_raw(cgroup_fd);
	struct ctm_capsule new;
	int err = 0;

	if (!dir)
		return -EBADF;
	new.cgrp = cgroup_get_from_fd(cgroup_fd);	/* accepts only cgroup v2 directories */
	if (IS_ERR(new.cgrp)) {
		err = PTR_ERR(new.cgrp);
		goto out;
	}
	/* Another thread may have replaced the descriptor between the two lookups. */
	if (file_inode(dir)->i_sb->s_magic == CGROUP2_SUPER_MAGIC &&
	    file_inode(dir)->i_ino == cgroup_ino(new.cgrp))
		new.freeze = file_open_root(&dir->f_path, "cgroup.freeze", O_WRONLY, 0);
	else
		new.freeze = ERR_PTR(-EBADF);
	if (IS_ERR(new.freeze)) {
		err = PTR_ERR(new.freeze);
		cgroup_put(new.cgrp);
		goto out;
	}
	new.budget = file_open_root(&dir->f_path, "pids.events", O_RDONLY, 0);
	if (IS_ERR(new.budget))
		new.budget = NULL;
	*c = new;
out:
	fput(dir);
	return err;
}

/* pids.events contains "max N", where N is the number of failed forks. */
static u64 budget_hits(struct file *f)
{
	char text[64];
	loff_t pos = 0;
	ssize_t n = kernel_read(f, text, sizeof(text) - 1, &pos);
	unsigned long long hits;

	if (n <= 0)
		return 0;
	text[n] = 0;
	return sscanf(text, "max %llu", &hits) == 1 ? hits : 0;
}

bool ctm_capsule_again(struct ctm_capsule *c)
{
	bool taken;

	rcu_read_lock();
	taken = ctm_process_in_cgroup(c->cgrp);	/* only a copy ended; it is migrating */
	rcu_read_unlock();
	if (taken)
		return false;
	/* Thaw it, in case it was killed while suspended. The next process would inherit hits. */
	return !ctm_cgroup_write(c->freeze, "0") && (!c->budget || !budget_hits(c->budget));
}

void ctm_capsule_close(struct ctm_capsule *c)
{
	if (!c->cgrp)
		return;
	cgroup_put(c->cgrp);
	fput(c->freeze);
	if (c->budget)
		fput(c->budget);
	c->cgrp = NULL;
	c->freeze = NULL;
	c->budget = NULL;
}

static struct file *open_beside(struct file *freeze, const char *name, int flags)
{
	struct path dir = {	/* cgroups are not renamed */
		.mnt = freeze->f_path.mnt, .dentry = freeze->f_path.dentry->d_parent,
	};

	return file_open_root(&dir, name, flags, 0);
}

void ctm_capsule_take(struct file *freeze, pid_t pid)
{
	struct file *f = open_beside(freeze, "cgroup.procs", O_WRONLY);
	char text[16];

	if (IS_ERR(f))
		return;
	snprintf(text, sizeof(text), "%d", pid);
	ctm_cgroup_write(f, text);
	fput(f);
}

void ctm_process_bar(struct ctm_process *p, bool bar)
{
	struct file *f;
	loff_t pos = 0;
	ssize_t n;

	lockdep_assert_held(&p->op_lock);
	if (!p->here || bar == !!p->barred[0])
		return;
	f = open_beside(p->freeze_file, "pids.max", O_RDWR);
	if (IS_ERR(f))
		return;
	if (bar) {
		n = kernel_read(f, p->barred, sizeof(p->barred) - 1, &pos);
		if (n > 0 && ctm_cgroup_write(f, "0"))
			n = 0;
		p->barred[max_t(ssize_t, n, 0)] = 0;
	} else {
		ctm_cgroup_write(f, p->barred);
		p->barred[0] = 0;
	}
	fput(f);
}

u64 ctm_expiry_budget_hits(struct ctm_process *p)
{
	struct file *f;
	u64 hits;

	spin_lock(&p->lock);
	f = p->budget_file ? get_file(p->budget_file) : NULL;
	spin_unlock(&p->lock);
	if (!f)
		return 0;
	hits = budget_hits(f);
	fput(f);
	return hits;
}
