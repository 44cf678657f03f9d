// SPDX-License-Identifier: GPL-2.0
/*
 * Records the locks that FUSE passes on to its servers; see fuse_locks.h.
 */
#include <linux/module.h>
#include <linux/rbtree.h>
#include <linux/slab.h>

#include "base/fs_kind.h"
#include "base/redirect.h"
#include "compat/compat.h"
#include "process/registry.h"
#include "remote/fuse_locks.h"
#include "remote/homefs.h"

#define SEARCH_MAX	4096

/* The pointers in these structures are only compared. */
struct holder_key {
	const void *inode, *owner;
};

struct span {
	const struct file *file;
	loff_t start, end;
	bool write;
};

/* The locks of one owner on one inode. */
struct holder {
	struct rb_node node;
	struct holder_key key;
	unsigned int flock, count;
	struct span overflow;		/* covers those that have found no room, if it has a file */
	struct span span[CTM_FUSE_RANGES];
};

#define holder_at(n)	rb_entry_safe(n, struct holder, node)

static struct rb_root holders;
static DEFINE_SPINLOCK(holders_lock);

static int compare_inode(const void *inode, const struct rb_node *node)
{
	const void *other = holder_at(node)->key.inode;

	return (inode > other) - (inode < other);
}

static int compare_key(const void *wanted, const struct rb_node *node)
{
	const struct holder_key *key = wanted, *other = &holder_at(node)->key;

	return compare_inode(key->inode, node) ?:
	       (key->owner > other->owner) - (key->owner < other->owner);
}

static bool precedes(struct rb_node *a, const struct rb_node *b)
{
	return compare_key(&holder_at(a)->key, b) < 0;
}

static struct holder *find_holder(const struct file *f, const void *owner)
{
	const struct holder_key key = { file_inode(f), owner };

	lockdep_assert_held(&holders_lock);
	return holder_at(rb_find(&key, &holders, compare_key));
}

static void drop_holder(struct holder *h)
{
	if (h)
		rb_erase(&h->node, &holders);
	kfree(h);
}

/* ---- questions ---- */

static bool may_have_holder(const struct file *f)
{
	return ctm_fs_users(file_inode(f)->i_sb) && !RB_EMPTY_ROOT(&holders);
}

/* Copy the holder to @to. Return false if there is none. */
static bool read_holder(const struct file *f, const void *owner, struct holder *to)
{
	const struct holder *h;

	if (!may_have_holder(f))
		return false;
	spin_lock(&holders_lock);
	h = find_holder(f, owner);
	if (h)
		*to = *h;
	spin_unlock(&holders_lock);
	return h;
}

unsigned int ctm_fuse_flock(const struct file *f)
{
	struct holder h;

	return read_holder(f, f, &h) ? h.flock : 0;
}

bool ctm_fuse_has_range(const struct file *f, const void *owner)
{
	struct holder h;

	return read_holder(f, owner, &h) && (h.count || h.overflow.file);
}

bool ctm_fuse_has_lock(const struct file *f)
{
	unsigned int i, left = SEARCH_MAX;
	struct rb_node *node;
	bool found = false;

	if (!may_have_holder(f))
		return false;
	spin_lock(&holders_lock);
	rb_for_each(node, file_inode(f), &holders, compare_inode) {
		const struct holder *h = holder_at(node);

		found = h->key.owner == f || h->overflow.file == f || !--left;
		for (i = 0; i < h->count; i++)
			found |= h->span[i].file == f;
		if (found)
			break;
	}
	spin_unlock(&holders_lock);
	return found;
}

int ctm_fuse_locks_list(const struct file *f, const void *owner, struct ctm_rec_lock *to)
{
	const struct span *s;
	struct holder h;
	int n = 0;

	if (!read_holder(f, owner, &h))
		return 0;
	for (s = h.span; s < h.span + h.count; s++)
		if (s->file == f)
			to[n++] = (struct ctm_rec_lock){
				.kind = owner == f ? CTM_LOCK_OFD : CTM_LOCK_POSIX,
				.write = s->write, .start = s->start,
				.len = s->end == OFFSET_MAX ? 0 : s->end - s->start + 1,
			};
	if (h.flock)
		to[n++] = (struct ctm_rec_lock){
			.kind = CTM_LOCK_FLOCK, .write = h.flock == LOCK_EX,
		};
	return h.overflow.file ? -EOPNOTSUPP : n;
}

/* ---- changes ---- */

static void add_span(struct holder *h, const struct file *f, loff_t start, loff_t end, bool write)
{
	struct span *rest = &h->overflow;

	if (h->count < CTM_FUSE_RANGES)
		h->span[h->count++] = (struct span){ f, start, end, write };
	else if (rest->file)
		*rest = (struct span){ f, min(start, rest->start), max(end, rest->end) };
	else
		*rest = (struct span){ f, start, end };
}

static void merge_span(struct holder *h, const struct file *f, loff_t start, loff_t end, bool write)
{
	unsigned int i;

	for (i = h->count; i--; ) {
		const struct span *s = &h->span[i];

		if (s->file != f || s->write != write ||
		    (s->end != start - 1 && s->start - 1 != end))
			continue;
		start = min(start, s->start);
		end = max(end, s->end);
		h->span[i] = h->span[--h->count];
	}
	add_span(h, f, start, end, write);
}

static void cut_overflow(struct span *rest, loff_t start, loff_t end)
{
	if (start <= rest->start && end >= rest->end)
		rest->file = NULL;
	else if (start <= rest->start)
		rest->start = max(rest->start, end + 1);
	else if (end >= rest->end)
		rest->end = min(rest->end, start - 1);
}

static void cut_spans(struct holder *h, loff_t start, loff_t end)
{
	unsigned int i;

	cut_overflow(&h->overflow, start, end);
	for (i = h->count; i--; ) {
		struct span old = h->span[i];

		if (old.end < start || old.start > end)
			continue;
		h->span[i] = h->span[--h->count];
		if (old.start < start)
			add_span(h, old.file, old.start, start - 1, old.write);
		if (old.end > end)
			add_span(h, old.file, end + 1, old.end, old.write);
	}
}

static void change_holder(struct holder *h, const struct file *f, const struct file_lock *fl)
{
	unsigned int type = ctm_lock_core(fl)->flc_type;

	if (ctm_lock_core(fl)->flc_flags & FL_FLOCK) {
		h->flock = type == F_UNLCK ? 0 : type == F_WRLCK ? LOCK_EX : LOCK_SH;
	} else {
		cut_spans(h, fl->fl_start, fl->fl_end);
		if (type != F_UNLCK)
			merge_span(h, f, fl->fl_start, fl->fl_end, type == F_WRLCK);
	}
	if (!h->flock && !h->count && !h->overflow.file)
		drop_holder(h);
}

/* This takes *@spare if it needs a new holder. An unlock has none. */
static void note_lock(const struct file *f, const struct file_lock *fl, struct holder **spare)
{
	const void *owner = ctm_lock_core(fl)->flc_owner;
	struct holder *h;

	spin_lock(&holders_lock);
	h = find_holder(f, owner);
	if (!h && *spare) {
		swap(h, *spare);
		h->key = (struct holder_key){ file_inode(f), owner };
		rb_add(&h->node, &holders, precedes);
	}
	if (h)
		change_holder(h, f, fl);
	spin_unlock(&holders_lock);
}

/* For a server that does not support them, the kernel keeps locks by itself. */
static bool is_kept_by_kernel(struct file *f, bool flock)
{
	struct file_lock_context *ctx = locks_inode_context(file_inode(f));

	return ctx && !list_empty_careful(flock ? &ctx->flc_flock : &ctx->flc_posix);
}

static long lock_and_note(struct file *f, int cmd, struct file_lock *fl)
{
	const struct file_lock_core *l = ctm_lock_core(fl);
	bool flock = l->flc_flags & FL_FLOCK, takes = l->flc_type != F_UNLCK;
	void *method = flock ? f->f_op->flock : f->f_op->lock;
	int (*lock)(struct file *f, int cmd, struct file_lock *fl, u64 pass) = method;
	struct holder *spare = takes ? kzalloc(sizeof(*spare), GFP_KERNEL_ACCOUNT) : NULL;
	int err = takes && !spare ? -ENOLCK : lock(f, cmd, fl, CTM_PASS);

	if (!err && !(takes && is_kept_by_kernel(f, flock)))
		note_lock(f, fl, &spare);
	kfree(spare);
	return ctm_redirect_end(err);
}

/* Restorers and file servers are no members, but another program's wait must not pin the module. */
static bool is_of_interest(struct file_lock *fl)
{
	bool member;

	rcu_read_lock();
	member = ctm_process_under(current);
	rcu_read_unlock();
	return member || !(ctm_lock_core(fl)->flc_flags & FL_SLEEP) ||
	       ctm_lock_core(fl)->flc_type == F_UNLCK;
}

static int on_lock(struct kprobe *kp, struct pt_regs *regs)
{
	int cmd = regs->si;

	return !ctm_fs_view(file_inode((struct file *)regs->di)->i_sb) && !ctm_passes(regs->cx) &&
	       (cmd == F_SETLK || cmd == F_SETLKW) && is_of_interest((void *)regs->dx) &&
	       ctm_redirect(regs, lock_and_note);
}
NOKPROBE_SYMBOL(on_lock);

static void forget_owner(const struct file *f, const void *owner)
{
	if (!may_have_holder(f))
		return;
	spin_lock(&holders_lock);
	drop_holder(find_holder(f, owner));
	spin_unlock(&holders_lock);
}

/* The server releases locks by itself when a descriptor is closed, and when the last one is. */
static int on_flush(struct kprobe *kp, struct pt_regs *regs)
{
	forget_owner((void *)regs->di, (void *)regs->si);
	return 0;
}
NOKPROBE_SYMBOL(on_flush);

static int on_release(struct kprobe *kp, struct pt_regs *regs)
{
	forget_owner((void *)regs->si, (void *)regs->si);
	return 0;
}
NOKPROBE_SYMBOL(on_release);

CTM_DEFINE_REDIRECTS(redirects,
		     CTM_PROBE("fuse_flush", on_flush),
		     CTM_PROBE("fuse_release", on_release),
		     CTM_PROBE("fuse_file_lock", on_lock),
		     CTM_PROBE("fuse_file_flock", on_lock));

static DEFINE_MUTEX(probe_lock);

static int on_module(struct notifier_block *block, unsigned long state, void *module)
{
	if (strcmp(((struct module *)module)->name, "fuse"))
		return NOTIFY_DONE;
	mutex_lock(&probe_lock);
	if (state == MODULE_STATE_LIVE)
		ctm_redirects_try(&redirects, "FUSE", "a migration can release its locks");
	else if (state == MODULE_STATE_GOING)
		ctm_redirects_unregister(&redirects);
	mutex_unlock(&probe_lock);
	return NOTIFY_OK;
}

static struct notifier_block notifier = { .notifier_call = on_module };

int ctm_fuse_locks_init(void)
{
	int err = register_module_notifier(&notifier);

	mutex_lock(&probe_lock);
	if (!err)
		ctm_redirects_register(&redirects);	/* this fails if FUSE is not loaded yet */
	mutex_unlock(&probe_lock);
	return err;
}

void ctm_fuse_locks_exit(void)
{
	unregister_module_notifier(&notifier);
	ctm_redirects_unregister(&redirects);
	while (holders.rb_node)
		drop_holder(holder_at(holders.rb_node));
}
