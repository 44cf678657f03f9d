// SPDX-License-Identifier: GPL-2.0
/*
 * Notices a job that looks for a temporary file of an earlier boot; see vanished.h.
 *
 * At home, return probes see the lookups that fail. They are registered only while the list has
 * entries. For a job on another node, its file server reports them.
 */
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/fs_struct.h>
#include <linux/kprobes.h>
#include <linux/slab.h>
#include <linux/string.h>
#include <linux/uaccess.h>

#include "base/node.h"
#include "compat/compat.h"
#include "process/format.h"
#include "process/registry.h"
#include "process/vanished.h"

#define NOTES_MAX	1024	/* of one family */
#define CALLS_MAX	1024	/* lookups of jobs at one time */

/* What a family has done about one file of the list. */
struct note {
	struct list_head link;
	u64 family;
	bool made, unsaved;
	struct ctm_vanished file;
};

/* The first two arguments of both functions that look a path up. */
struct lookup {
	int dirfd;
	const struct filename *name;
};

static DEFINE_SPINLOCK(lock);		/* protects the next four */
static struct ctm_vanished *files;
static unsigned int file_count;
static u32 newest;			/* the highest in @files, or 0 */
static LIST_HEAD(notes);

static DEFINE_MUTEX(probes_lock);	/* protects the probes, and serializes new lists */
static struct kretprobe probes[3];
static unsigned int probe_count;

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
	unsigned int count = 0;
	struct note *n;

	lockdep_assert_held(&lock);
	list_for_each_entry(n, &notes, link) {
		if (n->family != p->family)
			continue;
		if (!strcmp(n->file.path, file->path)) {
			n->unsaved |= made && !n->made;
			n->made |= made;
			return;
		}
		count++;
	}
	n = count < NOTES_MAX ? kmalloc(sizeof(*n), GFP_ATOMIC) : NULL;
	if (n) {
		*n = (struct note){ .family = p->family, .made = made, .unsaved = !made };
		n->file = *file;
		list_add_tail(&n->link, &notes);
	} else if (!made) {
		ctm_process_add_flags(p, CTM_ADOPT_FILE_LOSS);
	}
}

/* Write the start of the absolute path to @to. Return false if @dir has none, or a long one. */
static bool make_absolute(const struct path *dir, const char *name, char *to, size_t room)
{
	const char *base = name[0] == '/' ? "" : d_path(dir, to, room);
	size_t len;

	if (IS_ERR(base) || (*base && *base != '/'))
		return false;
	len = strcmp(base, "/") ? strlen(base) : 0;
	memmove(to, base, len);
	for (to[len] = '\0'; *name && len < room - 1; name += *name == '/') {
		int part = strcspn(name, "/");

		if (part == 2 && name[0] == '.' && name[1] == '.')
			len = len ? strrchr(to, '/') - to : 0;
		else if (part > 1 || (part && *name != '.'))
			len += scnprintf(to + len, room - len, "/%.*s", part, name);
		to[len] = '\0';
		name += part;
	}
	return true;
}

/* Is @path the directory @top, or does it lie below? */
static bool is_within(const char *path, const char *top)
{
	size_t len = str_has_prefix(path, top);

	return len && (!path[len] || path[len] == '/');
}

static bool is_entry_of(const char *path, const char *dir)
{
	return is_within(path, dir) && strrchr(path, '/') == path + strlen(dir);
}

void ctm_vanished_note_miss(struct ctm_process *p, const struct path *dir, const char *name)
{
	char path[CTM_VANISHED_PATH + 1];
	const struct ctm_vanished *f;

	if (!ctm_vanished_concerns(p) || !make_absolute(dir, name ?: "", path, sizeof(path)))
		return;
	spin_lock(&lock);
	for (f = files; f < files + file_count; f++)
		if (can_miss(p, f) &&
		    (name ? is_within(path, f->path) :
			    f->flags & CTM_VANISHED_LISTED && f->uid == READ_ONCE(p->uid) &&
			    is_entry_of(f->path, path)))
			add_note(p, f, false);
	spin_unlock(&lock);
}

/* A dentry has no mount, so compare only the names below the public directory. Needs RCU. */
static bool is_at(const struct dentry *d, const struct ctm_vanished *file)
{
	const char *end = file->path + strlen(file->path), *start, *name;
	const struct inode *top;

	for (; end >= file->path + file->shown; d = READ_ONCE(d->d_parent), end = start - 1) {
		for (start = end; start[-1] != '/'; )
			start--;
		name = READ_ONCE(d->d_name.name);
		if (strncmp(name, start, end - start) || name[end - start])
			return false;
	}
	top = d_inode_rcu(d);
	return top && top->i_mode & S_ISVTX;
}

void ctm_vanished_note_made(struct ctm_process *p, const struct dentry *name)
{
	const struct ctm_vanished *f;

	if (!ctm_vanished_concerns(p))
		return;
	rcu_read_lock();
	spin_lock(&lock);
	for (f = files; f < files + file_count; f++)
		if (can_miss(p, f) && is_at(name, f))
			add_note(p, f, true);
	spin_unlock(&lock);
	rcu_read_unlock();
}

bool ctm_vanished_is_missed(const struct ctm_process *p)
{
	const struct note *n;
	bool missed = false;

	spin_lock(&lock);
	list_for_each_entry(n, &notes, link)
		missed |= n->family == p->gpid && !n->made;
	spin_unlock(&lock);
	return missed;
}

bool ctm_vanished_end(const struct ctm_process *p)
{
	char text[CTM_REASON_MAX] = "";
	struct note *n, *next;

	spin_lock(&lock);
	list_for_each_entry_safe(n, next, &notes, link) {
		if (n->family != p->gpid)
			continue;
		if (!n->made && !text[0])
			scnprintf(text, sizeof(text),
				  "it has missed %.*s%s, which a boot of its home removed",
				  n->file.shown, n->file.path,
				  n->file.path[n->file.shown] ? "/..." : "");
		list_del(&n->link);
		kfree(n);
	}
	spin_unlock(&lock);
	if (text[0])
		ctm_event_process(CTM_NL_EV_PROCESS_OUTAGE, p->gpid, ctm_node_id(), text);
	return text[0];
}

/* ---- the probes ---- */

/* Return the process of the current task, if it may miss a file at home. Needs RCU. */
static struct ctm_process *watched_process(void)
{
	struct ctm_process *p = ctm_process_under(current);

	return p && ctm_vanished_concerns(p) && ctm_process_is_home(p) && current->fs ? p : NULL;
}

static int listing_begins(struct kretprobe_instance *ri, struct pt_regs *regs)
{
	const struct file *dir = (const struct file *)regs->di;
	struct ctm_process *p;

	rcu_read_lock();
	p = watched_process();
	if (p && file_inode(dir)->i_mode & S_ISVTX)
		ctm_vanished_note_miss(p, &dir->f_path, NULL);
	rcu_read_unlock();
	return 1;
}

static int lookup_begins(struct kretprobe_instance *ri, struct pt_regs *regs)
{
	bool watched;

	rcu_read_lock();
	watched = watched_process();
	rcu_read_unlock();
	*(struct lookup *)ri->data = (struct lookup){ regs->di, (const struct filename *)regs->si };
	return !watched;
}

/* One function returns an int and the other a pointer. The callers free the name afterwards. */
static int lookup_ends(struct kretprobe_instance *ri, struct pt_regs *regs)
{
	const struct lookup *l = (const struct lookup *)ri->data;
	struct ctm_process *p;
	struct file *dir;
	struct path cwd;

	if ((int)regs_return_value(regs) != -ENOENT || IS_ERR(l->name))
		return 0;
	dir = l->dirfd == AT_FDCWD ? NULL : fget_raw(l->dirfd);
	rcu_read_lock();
	p = watched_process();
	cwd.mnt = READ_ONCE(current->fs->pwd.mnt);
	cwd.dentry = READ_ONCE(current->fs->pwd.dentry);
	if (p)
		ctm_vanished_note_miss(p, dir ? &dir->f_path : &cwd, l->name->name);
	rcu_read_unlock();
	if (dir)
		fput(dir);
	return 0;
}

static void remove_probes(void)
{
	while (probe_count)
		unregister_kretprobe(&probes[--probe_count]);
}

static int add_probes(void)
{
	static const char *const names[] = { "iterate_dir", "filename_lookup", CTM_SYMBOL_OPEN };
	int err = 0;

	while (!err && probe_count < ARRAY_SIZE(probes)) {
		probes[probe_count] = (struct kretprobe){
			.kp.symbol_name = names[probe_count], .data_size = sizeof(struct lookup),
			.entry_handler = probe_count ? lookup_begins : listing_begins,
			.handler = lookup_ends, .maxactive = CALLS_MAX,
		};
		err = register_kretprobe(&probes[probe_count]);
		probe_count += !err;
	}
	return err;
}

u64 ctm_vanished_next_unsaved(void)
{
	struct note *n;
	u64 family = 0;

	spin_lock(&lock);
	list_for_each_entry(n, &notes, link)
		if (n->unsaved && (!family || n->family == family)) {
			family = n->family;
			n->unsaved = false;
		}
	spin_unlock(&lock);
	return family;
}

int ctm_vanished_set(const struct ctm_home *arg)
{
	struct ctm_vanished *list = NULL;
	unsigned int i;
	u32 highest = 0;
	int err = 0;

	if (arg->count > CTM_VANISHED_MAX)
		return -EINVAL;
	if (arg->count)
		list = vmemdup_user(u64_to_user_ptr(arg->entries), arg->count * sizeof(*list));
	if (IS_ERR(list))
		return PTR_ERR(list);
	for (i = 0; i < arg->count; i++) {
		list[i].path[0] = '/';
		list[i].path[CTM_VANISHED_PATH - 1] = '\0';
		list[i].shown = clamp_t(u32, list[i].shown, 1, strlen(list[i].path));
		highest = max(highest, list[i].newest);
	}
	mutex_lock(&probes_lock);
	spin_lock(&lock);
	swap(files, list);
	file_count = arg->count;
	WRITE_ONCE(newest, highest);
	spin_unlock(&lock);
	if (arg->count)
		err = add_probes();
	else
		remove_probes();
	mutex_unlock(&probes_lock);
	kvfree(list);
	return err;
}

/* Processes can still end afterwards. */
void ctm_vanished_exit(void)
{
	struct note *n, *next;

	ctm_vanished_set(&(struct ctm_home){ 0 });
	spin_lock(&lock);
	list_for_each_entry_safe(n, next, &notes, link)
		kfree(n);
	INIT_LIST_HEAD(&notes);
	spin_unlock(&lock);
}
