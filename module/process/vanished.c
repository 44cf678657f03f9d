// SPDX-License-Identifier: GPL-2.0
/*
 * Notices a job that looks for a temporary file of an earlier boot; see vanished.h.
 *
 * At home, probes on the dentry cache see each step of a lookup, also behind a symbolic link. They
 * are registered only while the list has entries. For a job on another node, its file server
 * reports the lookups that fail.
 */
#include <linux/fs.h>
#include <linux/hashtable.h>
#include <linux/namei.h>
#include <linux/sched/task_stack.h>
#include <linux/slab.h>
#include <linux/string.h>
#include <linux/uaccess.h>
#include <linux/unistd.h>

#include "base/node.h"
#include "base/redirect.h"
#include "process/format.h"
#include "process/registry.h"
#include "process/vanished.h"

#define NOTES_MAX	1024	/* of one family */

/**
 * struct entry - one file of the list
 * @file: as continuumd has given it
 * @below: the part of its path that follows the public directory, such as /tmp
 * @dev: the file system of that directory
 * @ino: its inode number
 * @generation: tells the subvolumes of btrfs apart
 * @exists: some program has made the file again
 */
struct entry {
	struct ctm_vanished file;
	const char *below;
	dev_t dev;
	unsigned long ino;
	u32 generation;
	bool exists;
};

/**
 * struct place - a path in the form of &entry.below; a dentry has no mount, and so no whole path
 * @top: the public directory
 * @below: the rest, in @text
 * @text: has room for a directory and a name
 */
struct place {
	const struct inode *top;
	char *below;
	char text[2 * CTM_VANISHED_PATH];
};

/* What a family has done about one file of the list. */
struct note {
	struct hlist_node link;
	u64 family;
	bool made, unsaved;
	struct ctm_vanished file;
};

static DEFINE_SPINLOCK(lock);		/* protects the next four */
static struct entry *entries;
static unsigned int entry_count;
static u32 newest;			/* the highest in @entries, or 0 */
static DEFINE_HASHTABLE(notes, 10);	/* by family, newest first */

static DEFINE_MUTEX(probes_lock);	/* protects the probes, and serializes new lists */

bool ctm_vanished_concerns(const struct ctm_process *p)
{
	return CTM_GPID_SEQ(p->family) <= READ_ONCE(newest) &&
	       CTM_GPID_NODE(p->family) == ctm_node_id();
}

static bool can_miss(const struct ctm_process *p, const struct ctm_vanished *file)
{
	return CTM_GPID_SEQ(p->family) <= file->newest &&
	       (file->flags & CTM_VANISHED_PUBLIC || file->uid == READ_ONCE(p->uid));
}

static void add_note(struct ctm_process *p, const struct ctm_vanished *file, bool made)
{
	struct note *n, *spare = NULL;
	unsigned int count = 0;

	lockdep_assert_held(&lock);
	hash_for_each_possible(notes, n, link, p->family) {
		if (n->family != p->family)
			continue;
		if (!strcmp(n->file.path, file->path)) {
			n->unsaved |= made && !n->made;
			n->made |= made;
			return;
		}
		spare = n->made ? n : spare;
		count++;
	}
	if (count == NOTES_MAX && spare) {
		hash_del(&spare->link);
		kfree(spare);
		count--;
	}
	n = count < NOTES_MAX ? kmalloc(sizeof(*n), GFP_ATOMIC | __GFP_ACCOUNT) : NULL;
	if (n) {
		*n = (struct note){ .family = p->family, .made = made, .unsaved = !made };
		n->file = *file;
		hash_add(notes, &n->link, n->family);
	} else if (!made) {
		ctm_process_add_flags(p, CTM_ADOPT_FILE_LOSS);
	}
}

/* Set @at to the path of @d. Return false unless a sticky directory is above it. Needs RCU. */
static bool find_place(const struct dentry *d, struct place *at)
{
	char *start = at->text + CTM_VANISHED_PATH;

	*start = '\0';
	for (at->top = NULL; ; d = READ_ONCE(d->d_parent)) {
		const struct inode *inode = d_inode_rcu(d);
		const char *name = READ_ONCE(d->d_name.name);
		size_t len = strlen(name);

		if (inode && S_ISDIR(inode->i_mode) && inode->i_mode & S_ISVTX) {
			at->top = inode;
			at->below = start;
		}
		if (IS_ROOT(d) || len >= start - at->text)
			return at->top;
		start = memcpy(start - len, name, len);
		*--start = '/';
	}
}

/* A lookup has the rest of its path behind @name. Other names may not even be terminated. */
static void add_name(struct place *at, const char *name)
{
	char *to = at->text + CTM_VANISHED_PATH;

	for (*to++ = '/'; to < at->text + sizeof(at->text) - 1; to++)
		if (copy_from_kernel_nofault(to, name++, 1) || !*to)
			break;
	*to = '\0';
}

static bool has_top(const struct entry *e, const struct place *at)
{
	return e->ino == at->top->i_ino && e->dev == at->top->i_sb->s_dev &&
	       e->generation == at->top->i_generation;
}

/* Is @path the directory @top, or does it lie below? */
static bool is_within(const char *path, const char *top)
{
	size_t len = str_has_prefix(path, top);

	return len && (!path[len] || path[len] == '/');
}

/* /tmp itself always has files of other users. */
static bool is_listed_in(const struct entry *e, const char *dir, const struct ctm_process *p)
{
	size_t len = strlen(dir);

	return e->file.flags & CTM_VANISHED_LISTED && (len || e->file.uid == READ_ONCE(p->uid)) &&
	       !strncmp(e->below, dir, len) && strrchr(e->below, '/') == e->below + len;
}

void ctm_vanished_note_miss(struct ctm_process *p, const struct dentry *dir, const char *name)
{
	const struct entry *e;
	struct place at;

	rcu_read_lock();
	if (!ctm_vanished_concerns(p) || !find_place(dir, &at))
		goto out;
	if (name)
		add_name(&at, name);
	spin_lock(&lock);
	for (e = entries; e < entries + entry_count; e++)
		if (!e->exists && has_top(e, &at) && can_miss(p, &e->file) &&
		    (name ? is_within(at.below, e->below) : is_listed_in(e, at.below, p)))
			add_note(p, &e->file, false);
	spin_unlock(&lock);
out:
	rcu_read_unlock();
}

void ctm_vanished_note_made(struct ctm_process *p, const struct dentry *name, bool anew)
{
	const struct entry *e;
	struct place at;

	rcu_read_lock();
	if (!ctm_vanished_concerns(p) || !find_place(name, &at))
		goto out;
	spin_lock(&lock);
	for (e = entries; e < entries + entry_count; e++)
		if (has_top(e, &at) && can_miss(p, &e->file) && !strcmp(at.below, e->below) &&
		    (anew || !(e->file.flags & CTM_VANISHED_LISTED)))
			add_note(p, &e->file, true);
	spin_unlock(&lock);
out:
	rcu_read_unlock();
}

bool ctm_vanished_is_missed(const struct ctm_process *p)
{
	const struct note *n;
	bool missed = false;

	spin_lock(&lock);
	hash_for_each_possible(notes, n, link, p->gpid)
		missed |= n->family == p->gpid && !n->made;
	spin_unlock(&lock);
	return missed;
}

bool ctm_vanished_end(const struct ctm_process *p)
{
	char text[CTM_REASON_MAX] = "";
	struct hlist_node *next;
	struct note *n;

	spin_lock(&lock);
	hash_for_each_possible_safe(notes, n, next, link, p->gpid) {
		if (n->family != p->gpid)
			continue;
		if (!n->made)
			scnprintf(text, sizeof(text),
				  "it has missed %.*s%s, which a boot of its home removed",
				  n->file.shown, n->file.path,
				  n->file.path[n->file.shown] ? "/..." : "");
		hash_del(&n->link);
		kfree(n);
	}
	spin_unlock(&lock);
	if (text[0])
		ctm_event_process(CTM_NL_EV_PROCESS_OUTAGE, p->gpid, ctm_node_id(), text);
	return text[0];
}

/* ---- the probes ---- */

static void watch(const struct dentry *dir, const struct qstr *name)
{
	struct ctm_process *p;

	rcu_read_lock();
	p = ctm_process_under(current);
	if (p && ctm_process_is_home(p))
		ctm_vanished_note_miss(p, dir, name ? name->name : NULL);
	rcu_read_unlock();
}

static int on_listing(struct kprobe *kp, struct pt_regs *regs)
{
	watch(((const struct file *)regs->di)->f_path.dentry, NULL);
	return 0;
}

/* A job that only removes a file does not miss it. */
static int on_lookup(struct kprobe *kp, struct pt_regs *regs)
{
	u32 call = task_pt_regs(current)->orig_ax;

	if (call != __NR_unlink && call != __NR_unlinkat && call != __NR_rmdir)
		watch((const struct dentry *)regs->di, (const struct qstr *)regs->si);
	return 0;
}

/* A directory that is renamed brings its @contents along. */
static void note_existing(const struct dentry *name, bool contents)
{
	struct place at;
	struct entry *e;

	rcu_read_lock();
	if (find_place(name, &at)) {
		spin_lock(&lock);
		for (e = entries; e < entries + entry_count; e++)
			e->exists |= has_top(e, &at) && is_within(e->below, at.below) &&
				     (contents || !e->below[strlen(at.below)]);
		spin_unlock(&lock);
	}
	rcu_read_unlock();
}

static int on_instantiate(struct kprobe *kp, struct pt_regs *regs)
{
	if (regs->si)
		note_existing((const struct dentry *)regs->di, false);
	return 0;
}

static int on_move(struct kprobe *kp, struct pt_regs *regs)
{
	note_existing((const struct dentry *)regs->si, true);
	return 0;
}

CTM_DEFINE_REDIRECTS(lookups, CTM_PROBE("__d_lookup_rcu", on_lookup),
		     CTM_PROBE("__d_lookup", on_lookup), CTM_PROBE("iterate_dir", on_listing),
		     CTM_PROBE("security_d_instantiate", on_instantiate),
		     CTM_PROBE("d_move", on_move));

u64 ctm_vanished_next_unsaved(void)
{
	struct note *n;
	unsigned int i;
	u64 family = 0;

	spin_lock(&lock);
	hash_for_each(notes, i, n, link)
		if (n->unsaved && (!family || n->family == family)) {
			family = n->family;
			n->unsaved = false;
		}
	spin_unlock(&lock);
	return family;
}

/* If the public directory is gone, @e gets no top, and nothing finds it. */
static int take_entry(struct entry *e, const struct ctm_vanished __user *from)
{
	char *path = e->file.path, top[CTM_VANISHED_PATH];
	struct path dir;

	if (copy_from_user(&e->file, from, sizeof(e->file)))
		return -EFAULT;
	path[0] = '/';
	path[CTM_VANISHED_PATH - 1] = '\0';
	e->file.shown = clamp_t(u32, e->file.shown, 1, strlen(path));
	for (e->below = path + e->file.shown - 1; *e->below != '/'; )
		e->below--;
	strscpy(top, path, e->below - path + 1);
	if (kern_path(top, LOOKUP_FOLLOW, &dir))
		return 0;
	e->dev = dir.dentry->d_sb->s_dev;
	e->ino = d_inode(dir.dentry)->i_ino;
	e->generation = d_inode(dir.dentry)->i_generation;
	path_put(&dir);
	return 0;
}

/* A file may have been made since continuumd has looked. Its lists keep their order. */
static void keep_existing(struct entry *list, unsigned int count)
{
	const struct entry *old = entries, *end = entries + entry_count;
	struct entry *e;

	lockdep_assert_held(&lock);
	for (e = list; e < list + count; e++) {
		while (old < end && strcmp(old->file.path, e->file.path))
			old++;
		e->exists = old < end && old->exists;
	}
}

static int replace_list(struct entry *list, unsigned int count, u32 highest)
{
	int err = 0;

	mutex_lock(&probes_lock);
	spin_lock(&lock);
	keep_existing(list, count);
	swap(entries, list);
	entry_count = count;
	WRITE_ONCE(newest, highest);
	spin_unlock(&lock);
	if (count)
		err = ctm_redirects_register(&lookups);
	else
		ctm_redirects_unregister(&lookups);
	mutex_unlock(&probes_lock);
	kvfree(list);
	return err;
}

int ctm_vanished_set(const struct ctm_home *arg)
{
	const struct ctm_vanished __user *from = u64_to_user_ptr(arg->entries);
	struct entry *list;
	unsigned int i;
	u32 highest = 0;
	int err = 0;

	if (arg->count > CTM_VANISHED_MAX)
		return -EINVAL;
	list = kvcalloc(arg->count, sizeof(*list), GFP_KERNEL);
	if (!list)
		return -ENOMEM;
	for (i = 0; !err && i < arg->count; i++) {
		err = take_entry(&list[i], from + i);
		highest = max(highest, list[i].file.newest);
	}
	if (!err)
		return replace_list(list, arg->count, highest);
	kvfree(list);
	return err;
}

/* Processes can still end afterwards. */
void ctm_vanished_exit(void)
{
	struct hlist_node *next;
	struct note *n;
	unsigned int i;

	replace_list(NULL, 0, 0);
	spin_lock(&lock);
	hash_for_each_safe(notes, i, next, n, link)
		kfree(n);
	hash_init(notes);
	spin_unlock(&lock);
}
