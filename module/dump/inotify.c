// SPDX-License-Identifier: GPL-2.0
/*
 * inotify instances and their watches.
 *
 * An instance that watches files on the home node stays there, where the events occur, and is read
 * as a remote file. That is not possible on a remote host or in a checkpoint. There the watches are
 * recreated by path, with the same watch descriptors, and the unread events are queued again.
 *
 * A watch refers to an inode, not to a path. The path is rebuilt from a cached dentry of the inode
 * and a mount of its file system that the process can see.
 */
#include <linux/file.h>
#include <linux/fsnotify_backend.h>
#include <linux/inotify.h>
#include <linux/magic.h>
#include <linux/mount.h>
#include <linux/poll.h>
#include <linux/string_helpers.h>

#include "base/strerror.h"
#include "compat/compat.h"
#include "dump/internal.h"
#include "process/format.h"
#include "process/origin.h"

#define MOUNTINFO_MAX	(1u << 20)	/* mounts beyond this many bytes are ignored */
#define EVENTS_MAX	65536u		/* four times the default of max_queued_events */

/* The kernel's private structures; see CTM_LAYOUTS_KNOWN. */
struct queued_event {
	struct fsnotify_event event;
	u32 mask;
	int wd;
	u32 cookie;
	int name_len;
	char name[];
};

struct numbered_mark {
	struct fsnotify_mark mark;
	int wd;
};

/* State of a walk over the watches of one inotify instance. */
struct walk {
	struct ctm_dump *c;
	struct fsnotify_group *group;
	struct path mount;		/* root of the mount that was tried last, or NULL */
	bool behind_fuse;		/* a mount point lies in a user's FUSE mount */
	char path[CTM_PATH_MAX];
	char mountinfo[MOUNTINFO_MAX];
};

static struct fsnotify_group *group_of(const struct ctm_open *o)
{
	return o->file->private_data;
}

static bool has_events(const struct ctm_open *o)
{
	return vfs_poll(o->file, NULL) & EPOLLIN;
}

static bool has_watches(const struct ctm_open *o)
{
	return !list_empty(&group_of(o)->marks_list);
}

void ctm_inotify_fill(const struct ctm_open *o, struct ctm_rec_file *r)
{
	r->u[0] = min_t(u32, idr_get_cursor(&group_of(o)->inotify_data.idr), INT_MAX);
}

/*
 * Return the first mark whose watch descriptor is at least *@wd, NULL, or ERR_PTR(-EAGAIN). The
 * caller holds the group's lock, which keeps marks attached to their inodes. This relies on the
 * mark being the first member of struct inotify_inode_mark (see CTM_LAYOUTS_KNOWN).
 */
static struct fsnotify_mark *next_mark(struct fsnotify_group *group, int *wd)
{
	struct fsnotify_mark *mark;

	spin_lock(&group->inotify_data.idr_lock);
	mark = idr_get_next(&group->inotify_data.idr, wd);
	if (mark && !(READ_ONCE(mark->flags) & FSNOTIFY_MARK_FLAG_ATTACHED))
		mark = ERR_PTR(-EAGAIN);	/* being removed, which will queue an event */
	spin_unlock(&group->inotify_data.idr_lock);
	return mark;
}

/* The process would change such a file through its host, or have a copy of it there. */
static const char *unseen_from_home(const struct inode *inode)
{
	if (ctm_fs_shared(inode->i_sb) && !sb_rdonly(inode->i_sb))
		return "a network file system";
	if (inode->i_sb->s_magic == DEVPTS_SUPER_MAGIC || inode->i_sb->s_magic == PIPEFS_MAGIC)
		return "a terminal or a pipe";
	return S_ISREG(inode->i_mode) && !inode->i_nlink ? "a removed file or a memfd" : NULL;
}

/* Name a watched file that would cause no event at home once the process has left, or NULL. */
static const char *find_unseen(struct fsnotify_group *group)
{
	struct fsnotify_mark *mark;
	const char *found = NULL;
	int wd = 0;

	fsnotify_group_lock(group);
	while (CTM_LAYOUTS_KNOWN && !found && (mark = next_mark(group, &wd))) {
		found = IS_ERR(mark) ? NULL : unseen_from_home(ctm_mark_inode(mark));
		if (wd++ == INT_MAX)
			break;
	}
	fsnotify_group_unlock(group);
	return found;
}

/* An instance without watches is recreated, because watches cannot be added to a remote file. */
void ctm_inotify_classify(struct ctm_files *t, struct ctm_open *o)
{
	const char *unseen = t->at_home && !t->checkpoint ? find_unseen(group_of(o)) : NULL;

	if (unseen)
		snprintf(o->refused, sizeof(o->refused), "an inotify that watches %s", unseen);
	else if (t->at_home && !t->checkpoint && !t->fork && has_watches(o) &&
		 ctm_process_is_protected(t->p))
		strscpy(o->refused, "an inotify that no checkpoint on another node could record",
			sizeof(o->refused));
	else if (ctm_open_outside(t, o))
		ctm_stay_home(t, o, "an inotify shared with another process");
	else if ((has_watches(o) || has_events(o)) &&
		 ((t->at_home && !t->checkpoint) || !CTM_LAYOUTS_KNOWN))
		ctm_stay_home(t, o, "an inotify that watches files");
}

/*
 * Advance @r to the next watch, and store its descriptor and mask there and its device in @dev.
 * Returns 1, 0 after the last watch, or -EAGAIN.
 */
static int next_watch(struct walk *w, struct ctm_rec_watch *r, dev_t *dev)
{
	struct fsnotify_mark *mark;

	if (r->wd == INT_MAX)
		return 0;
	r->wd++;
	fsnotify_group_lock(w->group);
	mark = next_mark(w->group, &r->wd);
	if (!IS_ERR_OR_NULL(mark)) {
		*dev = ctm_mark_inode(mark)->i_sb->s_dev;
		r->mask = (mark->mask & IN_ALL_EVENTS) |
			  (mark->flags & FSNOTIFY_MARK_FLAG_EXCL_UNLINK ? IN_EXCL_UNLINK : 0) |
			  (mark->flags & FSNOTIFY_MARK_FLAG_IN_ONESHOT ? IN_ONESHOT : 0);
	}
	fsnotify_group_unlock(w->group);
	return IS_ERR(mark) ? PTR_ERR(mark) : !!mark;
}

/*
 * Return the path of watch @wd below w->mount, or NULL. Hold the dentry only while holding the
 * mount, because umount does not tolerate dentries that are still in use.
 */
static const char *path_below(struct walk *w, int wd)
{
	struct path path = { .mnt = w->mount.mnt };
	struct fsnotify_mark *mark;
	const char *name = NULL;
	int found = wd;

	fsnotify_group_lock(w->group);
	mark = next_mark(w->group, &found);
	if (!IS_ERR_OR_NULL(mark) && found == wd && ctm_mark_inode(mark)->i_sb == path.mnt->mnt_sb)
		path.dentry = d_find_alias(ctm_mark_inode(mark));
	fsnotify_group_unlock(w->group);
	if (path.dentry && is_subdir(path.dentry, path.mnt->mnt_root) && !ctm_is_removed(&path))
		name = ctm_path(&path, w->path);
	dput(path.dentry);
	return IS_ERR(name) ? NULL : name;
}

/* If @line of proc_pid_mountinfo(5) is a mount of @dev, make it w->mount and return true. */
static bool select_mount(struct walk *w, const char *line, dev_t dev)
{
	unsigned int major, minor;
	struct path root, found;
	int err;

	BUILD_BUG_ON(sizeof(w->path) <= 4095);
	if (sscanf(line, "%*u %*u %u:%u %*s %4095s", &major, &minor, w->path) != 3 ||
	    MKDEV(major, minor) != dev)
		return false;
	string_unescape_inplace(w->path, UNESCAPE_OCTAL);
	if (!ctm_root_of(w->c->leader, &root))
		return false;
	err = ctm_lookup_in(&root, w->path, &found);
	path_put(&root);
	w->behind_fuse |= err == -EXDEV;
	if (err)
		return false;
	path_put(&w->mount);
	w->mount = found;
	return true;
}

static const char *find_watch_path(struct walk *w, int wd, dev_t dev)
{
	const char *line = w->mountinfo, *name = w->mount.mnt ? path_below(w, wd) : NULL, *end;

	for (; !name && (end = strchr(line, '\n')); line = end + 1)
		if (select_mount(w, line, dev))
			name = path_below(w, wd);
	return name;
}

static int read_mounts(struct walk *w)
{
	struct file *f;
	loff_t pos = 0;
	ssize_t n;

	snprintf(w->path, sizeof(w->path), "proc/%d/mountinfo",
		 task_pid_nr_ns(w->c->leader, ctm_state(w->c)->ns));
	f = ctm_open_proc(w->c->leader, w->path);
	if (IS_ERR(f))
		return PTR_ERR(f);
	do
		n = kernel_read(f, w->mountinfo + pos, sizeof(w->mountinfo) - 1 - pos, &pos);
	while (n > 0);
	fput(f);
	w->mountinfo[pos] = 0;
	return n;
}

static int put_watch_records(struct walk *w, const struct ctm_open *o)
{
	struct ctm_rec_watch watch = { .id = o->id }, *r = w->c->buf + sizeof(struct ctm_rec);
	const char *name;
	dev_t dev = 0;
	int err;

	while ((err = next_watch(w, &watch, &dev)) > 0) {
		name = find_watch_path(w, watch.wd, dev);
		if (!name)
			return ctm_fail(w->c, -EOPNOTSUPP,
					"fd %d: inotify watches a file %s: cannot move", o->fd,
					w->behind_fuse ? "of a mount inside a user's FUSE mount" :
					"whose name is gone or no longer cached");
		*r = watch;
		r->path_len = strlen(name);
		memcpy(r->path, name, r->path_len);
		err = ctm_put_buf(w->c, CTM_REC_WATCH, struct_size(r, path, r->path_len));
		if (err)
			return err;
		cond_resched();
	}
	return err ? ctm_fail(w->c, err, "fd %d: an inotify watch is being removed", o->fd) : 0;
}

static int put_watches(struct ctm_dump *c, const struct ctm_open *o)
{
	struct walk *w = kvmalloc(sizeof(*w), GFP_KERNEL);
	int err;

	if (!w)
		return -ENOMEM;
	w->c = c;
	w->group = group_of(o);
	w->mount = (struct path){};
	w->behind_fuse = false;
	err = read_mounts(w);
	err = err ? ctm_fail(c, err, "its mounts cannot be read: %s", ctm_error_string(err)) :
	      put_watch_records(w, o);
	path_put(&w->mount);
	kvfree(w);
	return err;
}

/**
 * struct events - the progress of a dump through a queue
 * @done: the number of events that have been copied
 * @earlier: the number of those that were queued before the watches were listed
 * @outdated: a later one says that a watch is gone
 */
struct events {
	u32 done, earlier;
	bool outdated;
};

/* Fill @r with the next events, as far as they fit. */
static void copy_events(struct fsnotify_group *group, struct ctm_rec_events *r, struct events *at)
{
	const u32 room = CTM_REC_MAX - sizeof(struct ctm_rec) - sizeof(*r);
	const struct queued_event *e;
	u32 skip = at->done;

	r->len = 0;
	spin_lock(&group->notification_lock);
	list_for_each_entry(e, &group->notification_list, event.list) {
		struct inotify_event *out = (void *)(r->events + r->len);
		u32 len = e->name_len ? round_up(e->name_len + 1, 4) : 0;

		if (skip) {
			skip--;
			continue;
		}
		if (sizeof(*out) + len > room - r->len || at->done == EVENTS_MAX)
			break;
		*out = (struct inotify_event){ e->wd, e->mask, e->cookie, len };
		memcpy_and_pad(out + 1, len, e->name, e->name_len, 0);
		r->len += sizeof(*out) + len;
		at->outdated |= at->done++ >= at->earlier && e->mask & IN_IGNORED;
	}
	spin_unlock(&group->notification_lock);
}

/* Return 0, 1 if the records are incomplete or outdated, or -errno. */
static int put_events(struct ctm_dump *c, const struct ctm_open *o, struct events *at)
{
	struct ctm_rec_events *r = c->buf + sizeof(struct ctm_rec);
	int err = 0;

	if (!CTM_LAYOUTS_KNOWN)
		return has_events(o);
	while (!err) {
		r->id = o->id;
		copy_events(group_of(o), r, at);
		if (!r->len)
			return at->outdated || READ_ONCE(group_of(o)->q_len) > EVENTS_MAX;
		err = ctm_put_buf(c, CTM_REC_EVENTS, sizeof(*r) + r->len);
	}
	return err;
}

/*
 * If the records are wrong, fail with -EAGAIN: the program may read its events before a retry.
 * After the last attempt of a shutdown, the whole job would be lost instead.
 */
int ctm_inotify_watches(struct ctm_dump *c, const struct ctm_open *o)
{
	struct events at = { .earlier = READ_ONCE(group_of(o)->q_len) };
	int err = has_watches(o) ? put_watches(c, o) : 0;

	err = err ?: put_events(c, o, &at);
	if (err <= 0)
		return err;
	if (READ_ONCE(c->p->saving) != CTM_SAVING_FINAL)
		return ctm_fail(c, -EAGAIN, "fd %d: inotify has %s", o->fd,
				at.outdated ? "just lost a watch" : "too many unread events");
	ctm_process_add_flags(c->p, CTM_ADOPT_FILE_LOSS);
	pr_warn("continuum: process %s: its checkpoint lacks events of inotify, so its exit status cannot be 0\n",
		ctm_gpid_string(c->p->gpid));
	return 0;
}

/* inotify takes only the group, the flags and the number from a mark, so any will do. */
static int queue_event(struct fsnotify_group *group, const struct inotify_event *e,
		       const char *name)
{
	struct numbered_mark from = { .mark.group = group, .wd = max(e->wd, 0) };
	const struct qstr text = QSTR_INIT(name, strlen(name));
	unsigned int limit = group->max_events;
	int err;

	if (e->mask & IN_Q_OVERFLOW)	/* the group has one such event of its own */
		WRITE_ONCE(group->max_events, 0);
	err = group->ops->handle_inode_event(&from.mark, e->mask, NULL, NULL,
					     text.len ? &text : NULL, e->cookie);
	WRITE_ONCE(group->max_events, limit);
	return err;
}

static int queue_events(struct fsnotify_group *group, const char __user *at, u32 left)
{
	struct inotify_event e;
	char *name;
	int err;

	for (; left; at += sizeof(e) + e.len, left -= sizeof(e) + e.len) {
		if (left < sizeof(e))
			return -EINVAL;
		if (copy_from_user(&e, at, sizeof(e)))
			return -EFAULT;
		if (e.len > left - sizeof(e) || e.len > PATH_MAX)
			return -EINVAL;
		name = memdup_user_nul(at + sizeof(e), e.len);
		if (IS_ERR(name))
			return PTR_ERR(name);
		err = fatal_signal_pending(current) ? -EINTR : queue_event(group, &e, name);
		kfree(name);
		if (err)
			return err;
		cond_resched();
	}
	return 0;
}

int ctm_inotify_queue(const struct ctm_land_events *arg)
{
	struct file *f = fget(arg->fd);
	int err;

	if (!f)
		return -EBADF;
	if (file_inode(f)->i_sb->s_magic != ANON_INODE_FS_MAGIC ||
	    strcmp(f->f_path.dentry->d_name.name, "inotify"))
		err = -EINVAL;
	else if (!CTM_LAYOUTS_KNOWN)
		err = -EOPNOTSUPP;
	else
		err = queue_events(f->private_data, u64_to_user_ptr(arg->events), arg->len);
	fput(f);
	return err;
}
