// SPDX-License-Identifier: GPL-2.0
/*
 * The numbers that a job has seen in local_paths; see locals.h.
 *
 * A replacement of vfs_getattr_nosec() has the path, and keeps the record. homefs_devices.c
 * applies the record when a result is copied to the program, together with the job's other tables.
 * A replacement of iterate_dir() gives directory entries the same numbers.
 */
#include <linux/file.h>
#include <linux/namei.h>
#include <linux/rbtree.h>
#include <linux/sched/task_stack.h>
#include <linux/slab.h>
#include <linux/unistd.h>

#include "base/fs_kind.h"
#include "base/node.h"
#include "base/redirect.h"
#include "compat/compat.h"
#include "core/locals.h"
#include "remote/homefs_internal.h"
#include "remote/locals.h"

#define TREES_BYTES_MAX		(4 * PATH_MAX)
#define NAMES_BYTES_MAX		(8u << 20)	/* further files count as having one link */

/* Programs remember directories, hard links and open files for long. Others do not evict them. */
enum { PLAIN, LASTING, KINDS };
static const u32 kind_max[KINDS] = { [PLAIN] = 8192, [LASTING] = 65536 };

enum sight { ASKED, ASKED_HOME, LISTED };	/* how the job has met a file */

enum { BY_PATH, BY_KNOWN, BY_NOW, INDEXES };

struct index_key {
	struct rb_node node;
	struct ctm_file_number value;
};

struct entry {
	struct index_key key[INDEXES];	/* BY_NOW has no device until this node's copy is found */
	struct list_head age;
	struct ctm_rec_local rec;
	s64 now_ns;			/* the ctime of this node's copy */
	bool marked;			/* rec.in_use of the next image */
	char name[];			/* the path of a file with several links, or "" */
};

/* A file that the job meets, with its number on this node and the entry that it would get. */
struct sighting {
	const char *name;
	struct ctm_file_number number;
	struct ctm_local_file file;
	struct ctm_rec_local rec;
};

/**
 * struct ctm_locals - the record of one job. It lasts as long as the struct ctm_process.
 * @rcu: for freeing
 * @change: held for each change, also across lookups of paths
 * @lock: also held for changes of @index, and protects readers that cannot sleep
 * @index: the entries by each of their keys
 * @age: the entries of each kind, with the least recently used first
 * @count: the lengths of @age
 * @name_bytes: the sum of the lengths of their names
 * @has_links: there may be entries with a name that nobody has looked for on this node
 * @restored: the job has come from an image
 * @restoring: see ctm_locals_begin()
 */
struct ctm_locals {
	struct rcu_head rcu;
	struct mutex change;
	spinlock_t lock;
	struct rb_root index[INDEXES];
	struct list_head age[KINDS];
	u32 count[KINDS], name_bytes;
	bool has_links, restored, restoring;
};

/* This node's local_paths. An empty string follows the last. */
struct trees {
	struct rcu_head rcu;
	char text[];
};

static struct trees __rcu *trees;
static DEFINE_MUTEX(setup_lock);	/* for changes of @trees, and for the probe */

/* ---- the table ---- */

static int compare(const void *wanted, const struct rb_node *node)
{
	return memcmp(wanted, &rb_entry(node, struct index_key, node)->value,
		      sizeof(struct ctm_file_number));
}

static bool is_less(struct rb_node *a, const struct rb_node *b)
{
	return compare(&rb_entry(a, struct index_key, node)->value, b) < 0;
}

static struct entry *find(struct ctm_locals *l, int index, struct ctm_file_number value)
{
	struct rb_node *node = rb_find(&value, &l->index[index], compare);

	if (!node)
		return NULL;
	return container_of(rb_entry(node, struct index_key, node) - index, struct entry, key[0]);
}

static struct ctm_file_number path_key(u64 hash)
{
	return (struct ctm_file_number){ .ino = hash };
}

static bool is_found(const struct entry *e)
{
	return e->key[BY_NOW].value.dev;
}

static int kind_of(const struct entry *e)
{
	return e->rec.size == CTM_LOCAL_DIRECTORY || e->rec.len || e->rec.in_use ? LASTING : PLAIN;
}

static void drop(struct ctm_locals *l, struct entry *e)
{
	int i;

	if (!e)
		return;
	spin_lock(&l->lock);
	for (i = 0; i < (is_found(e) ? INDEXES : BY_NOW); i++)
		rb_erase(&e->key[i].node, &l->index[i]);
	spin_unlock(&l->lock);
	list_del(&e->age);
	l->count[kind_of(e)]--;
	l->name_bytes -= e->rec.len;
	kfree(e);
}

static void drop_all(struct ctm_locals *l)
{
	struct entry *e, *next;
	int kind;

	for (kind = 0; kind < KINDS; kind++) {
		list_for_each_entry_safe(e, next, &l->age[kind], age) {
			drop(l, e);
			cond_resched();
		}
	}
}

/* The new entry replaces those with its path or its number. @name has @rec->len bytes. */
static struct entry *add(struct ctm_locals *l, const struct ctm_rec_local *rec, const char *name)
{
	u32 len = l->name_bytes < NAMES_BYTES_MAX ? rec->len : 0;
	struct entry *e = kzalloc(struct_size(e, name, len + 1), GFP_KERNEL_ACCOUNT);
	int kind, i;

	if (!e)
		return NULL;
	e->key[BY_PATH].value = path_key(rec->path);
	e->key[BY_KNOWN].value = rec->known;
	e->rec = *rec;
	e->rec.len = len;
	memcpy(e->name, name, len);
	l->name_bytes += len;
	for (i = 0; i < BY_NOW; i++) {
		drop(l, find(l, i, e->key[i].value));
		spin_lock(&l->lock);
		rb_add(&e->key[i].node, &l->index[i], is_less);
		spin_unlock(&l->lock);
	}
	kind = kind_of(e);
	list_add_tail(&e->age, &l->age[kind]);
	if (++l->count[kind] > kind_max[kind])
		drop(l, list_first_entry(&l->age[kind], struct entry, age));
	return e;
}

/* Files get their times from this clock. */
static s64 file_time_ns(void)
{
	struct timespec64 now;

	ktime_get_coarse_real_ts64(&now);
	return timespec64_to_ns(&now);
}

static void set_found(struct ctm_locals *l, struct entry *e, const struct sighting *s)
{
	spin_lock(&l->lock);
	e->key[BY_NOW].value = s->number;
	e->now_ns = s->file.ctime_ns;
	ctm_local_match(&e->rec, &s->file, file_time_ns());
	rb_add(&e->key[BY_NOW].node, &l->index[BY_NOW], is_less);
	spin_unlock(&l->lock);
}

static struct ctm_locals *locals_of(const struct ctm_process *p)
{
	/* Pairs with make_locals(). */
	return smp_load_acquire(&p->locals);
}

static struct ctm_locals *make_locals(struct ctm_process *p)
{
	struct ctm_locals *l = locals_of(p);

	if (l)
		return l;
	l = kzalloc(sizeof(*l), GFP_KERNEL_ACCOUNT);
	if (!l)
		return NULL;
	mutex_init(&l->change);
	spin_lock_init(&l->lock);
	INIT_LIST_HEAD(&l->age[PLAIN]);
	INIT_LIST_HEAD(&l->age[LASTING]);
	if (cmpxchg(&p->locals, NULL, l))
		kfree(l);
	return locals_of(p);
}

void ctm_locals_end(struct ctm_process *p)
{
	struct ctm_locals *l = locals_of(p);

	/* A member of an outdated copy may hold the lock while it waits for a file server. */
	if (!l || !mutex_trylock(&l->change))
		return;
	WRITE_ONCE(l->restoring, true);
	drop_all(l);
	mutex_unlock(&l->change);
}

void ctm_locals_free(struct ctm_process *p)
{
	if (!p->locals)
		return;
	drop_all(p->locals);
	kfree_rcu(p->locals, rcu);
}

bool ctm_locals_translate(const struct ctm_process *p, struct ctm_file_number *number,
			  s64 *changed_ns)
{
	struct ctm_locals *l = locals_of(p);
	const struct entry *e;

	if (!l || RB_EMPTY_ROOT(&l->index[BY_NOW]))
		return false;
	spin_lock(&l->lock);
	e = find(l, BY_NOW, *number);
	if (e) {
		*number = e->key[BY_KNOWN].value;
		*changed_ns = *changed_ns == e->now_ns ? e->rec.known_ns : *changed_ns;
	}
	spin_unlock(&l->lock);
	return e;
}

static bool has_path(struct ctm_locals *l, const char *name)
{
	u64 hash;
	bool result;

	if (!l || RB_EMPTY_ROOT(&l->index[BY_PATH]))
		return false;
	hash = ctm_name_hash(name, strlen(name));
	spin_lock(&l->lock);
	result = find(l, BY_PATH, path_key(hash));
	spin_unlock(&l->lock);
	return result;
}

/* ---- stat(2) ---- */

/* @st must have the home's numbers. */
static struct sighting describe(const struct ctm_process *p, const char *name,
				const struct kstat *st)
{
	bool has_birth = st->result_mask & STATX_BTIME;
	struct sighting s = { .name = name, .number = ctm_stat_number(st) };

	s.file = (struct ctm_local_file){
		.path = ctm_name_hash(name, strlen(name)), .node = ctm_node_id(),
		.ctime_ns = timespec64_to_ns(&st->ctime), .mtime_ns = timespec64_to_ns(&st->mtime),
		.birth_ns = has_birth ? timespec64_to_ns(&st->btime) : CTM_BIRTH_UNKNOWN,
		.size = S_ISDIR(st->mode) ? CTM_LOCAL_DIRECTORY : st->size,
	};
	s.rec = (struct ctm_rec_local){
		.path = s.file.path, .known_ns = s.file.ctime_ns, .seen_ns = file_time_ns(),
		.mtime_ns = s.file.mtime_ns, .size = s.file.size, .node = s.file.node,
		.len = !S_ISDIR(st->mode) && st->nlink > 1 ? strlen(name) : 0,
	};
	s.rec.known = ctm_homefs_known_number(p, st, &s.rec.known_ns);
	s.file.known_dev = s.rec.known.dev;
	return s;
}

static bool is_copy(const struct entry *e, const struct sighting *s)
{
	return !is_found(e) && ctm_local_is_copy(&e->rec, &s->file);
}

/* Since Linux 6.13, a disk reports times only on request. In a view, that would cost a flush. */
static int real_getattr(const struct path *path, struct kstat *st, u32 mask, unsigned int flags)
{
	int (*getattr)(const struct path *path, struct kstat *st, u32 mask, u64 flags);
	int err;

	mask |= ctm_fs_view(path->dentry->d_sb) ? 0 : STATX_CTIME | STATX_MTIME | STATX_BTIME;
	getattr = (void *)vfs_getattr_nosec;
	err = getattr(path, st, mask, CTM_PASS | flags);
	if (!err)
		ctm_homefs_tag_layer(path->dentry, st);
	return err;
}

static void find_link(struct ctm_process *p, struct entry *e)
{
	struct ctm_locals *l = p->locals;
	struct sighting s;
	struct path path;
	struct kstat st;

	if (kern_path(e->name, 0, &path))
		return;
	if (!ctm_fs_view(path.dentry->d_sb) && !real_getattr(&path, &st, STATX_BASIC_STATS, 0)) {
		ctm_homefs_use_homes_number(&st);
		s = describe(p, e->name, &st);
		if (st.dev && is_copy(e, &s) && !find(l, BY_NOW, s.number))
			set_found(l, e, &s);
	}
	path_put(&path);
}

/* The job may meet a file under another name than on the last node. */
static void find_links(struct ctm_process *p)
{
	struct ctm_locals *l = p->locals;
	struct entry *e;

	list_for_each_entry(e, &l->age[LASTING], age) {
		if (fatal_signal_pending(current))
			return;
		if (e->rec.len && !is_found(e))
			find_link(p, e);
		cond_resched();
	}
	l->has_links = false;
}

/* Return the entry of a file that has not been found on this node, or NULL if it is a new one. */
static struct entry *match(struct ctm_process *p, const struct sighting *s)
{
	struct ctm_locals *l = p->locals;
	struct entry *e = find(l, BY_KNOWN, s->rec.known);

	/* Back on its first node, a file needs no entry to keep its number. */
	if (e && !is_found(e) && ctm_local_is_original(&e->rec, &s->file))
		drop(l, e);
	if (l->has_links && s->rec.len) {
		find_links(p);
		e = find(l, BY_NOW, s->number);
		if (e)
			return e;
	}
	e = find(l, BY_PATH, path_key(s->rec.path));
	if (e && is_copy(e, s)) {
		set_found(l, e, s);
		return e;
	}
	drop(l, e);	/* the file has been replaced */
	return NULL;
}

static void renew(struct ctm_locals *l, struct entry *e)
{
	list_move_tail(&e->age, &l->age[kind_of(e)]);
}

/* Return the entry of the next directory in @name that has one. *@at begins as @name. */
static struct entry *next_parent(struct ctm_locals *l, const char *name, const char **at)
{
	struct entry *e = NULL;

	while (!e && (*at = strchr(*at + 1, '/')))
		e = find(l, BY_PATH, path_key(ctm_name_hash(name, *at - name)));
	return e;
}

static void add_found(struct ctm_locals *l, const struct sighting *s)
{
	const char *at = s->name;
	struct entry *e;

	/* fts(3) looks at the directories above the file again only at its end. */
	while (l->count[LASTING] == kind_max[LASTING] && (e = next_parent(l, s->name, &at)))
		renew(l, e);
	e = add(l, &s->rec, s->name);
	if (e)
		set_found(l, e, s);
}

/* A listing would flood the record, so it adds a file only if that needs another number. */
static void record(struct ctm_process *p, struct sighting *s, enum sight sight)
{
	struct ctm_locals *l = p->locals;
	struct entry *e = find(l, BY_NOW, s->number);

	if (e && e->now_ns != s->file.ctime_ns) {	/* it has changed, and keeps its number */
		add_found(l, s);
		return;
	}
	e = e ?: match(p, s);
	if (e) {
		renew(l, e);
		return;
	}
	if (sight == LISTED && !find(l, BY_KNOWN, s->rec.known))
		return;
	/* A disk that has been made again can give this file the number of another one. */
	while (find(l, BY_KNOWN, s->rec.known))
		s->rec.known = ctm_inodes_vacant(s->rec.known);
	add_found(l, s);
}

/* The job has reached the home's own file, so this node's copy has yet to be found. */
static void record_homes(struct ctm_process *p, struct sighting *s)
{
	struct ctm_locals *l = p->locals;

	s->rec.node = ctm_home_of(p->gpid);
	if (!find(l, BY_PATH, path_key(s->rec.path)) && !find(l, BY_KNOWN, s->rec.known))
		add(l, &s->rec, s->name);
}

static bool is_in_trees(const char *name)
{
	const struct trees *list;
	bool found = false;
	const char *tree;
	size_t len;

	rcu_read_lock();
	list = rcu_dereference(trees);
	for (tree = list ? list->text : ""; *tree && !found; tree += len + 1) {
		len = strlen(tree);
		found = !strncmp(name, tree, len) && (!name[len] || name[len] == '/');
	}
	rcu_read_unlock();
	return found;
}

/* A node may have a recorded file although its local_paths lack the tree. */
static void note_name(struct ctm_process *p, const char *name, struct kstat st, enum sight sight)
{
	struct ctm_locals *l;
	struct sighting s;

	if (!is_in_trees(name) && !has_path(locals_of(p), name))
		return;
	ctm_homefs_use_homes_number(&st);
	l = make_locals(p);
	if (!l || !st.dev || mutex_lock_killable(&l->change))
		return;
	s = describe(p, name, &st);
	if (!l->restoring && sight == ASKED_HOME)
		record_homes(p, &s);
	else if (!l->restoring)
		record(p, &s, sight);
	mutex_unlock(&l->change);
}

static int getattr_instead(const struct path *path, struct kstat *st, u32 mask, unsigned int flags)
{
	int err = real_getattr(path, st, mask, flags);
	struct ctm_process *p = err ? NULL : ctm_process_of_task(current);
	char *buf = p && ctm_homefs_translates(p) ? kmalloc(PATH_MAX, GFP_KERNEL) : NULL;
	const char *name = buf ? d_path(path, buf, PATH_MAX) : NULL;

	if (!IS_ERR_OR_NULL(name))
		note_name(p, name, *st, ctm_fs_view(path->dentry->d_sb) ? ASKED_HOME : ASKED);
	kfree(buf);
	ctm_process_put(p);
	return ctm_redirect_end(err);
}

/* Return the system call that a program waits for, or -1. Overlays use other credentials. */
static int programs_call(void)
{
	const struct pt_regs *regs = task_pt_regs(current);

	return current->flags & (PF_KTHREAD | PF_IO_WORKER) || in_ia32_syscall() ||
	       current_cred() != current_real_cred() || regs->ax != -ENOSYS ? -1 : regs->orig_ax;
}

static bool is_stat(int call)
{
	return call == __NR_stat || call == __NR_fstat || call == __NR_lstat ||
	       call == __NR_newfstatat || call == __NR_statx;
}

static int on_getattr(struct kprobe *kp, struct pt_regs *regs)
{
	const struct super_block *sb = ((struct path *)regs->di)->dentry->d_sb;
	bool is_job;

	if (ctm_passes(regs->cx) || !is_stat(programs_call()))
		return 0;
	rcu_read_lock();
	is_job = ctm_process_under(current);
	rcu_read_unlock();
	return is_job && ctm_fs_holds_files(sb) && !ctm_fs_shared(sb) &&
	       ctm_redirect(regs, getattr_instead);
}
NOKPROBE_SYMBOL(on_getattr);

/* ---- getdents64(2) ---- */

/* A mount point is left alone, because its entry has the number of what it covers. */
static int stat_entry(const struct path *dir, const char *name, struct kstat *st)
{
	struct inode *inode = d_inode(dir->dentry);
	struct path path = { .mnt = dir->mnt };
	int err = down_read_killable(&inode->i_rwsem);

	if (err)
		return err;
	path.dentry = ctm_lookup_locked(name, dir->dentry);
	inode_unlock_shared(inode);
	if (IS_ERR(path.dentry))
		return PTR_ERR(path.dentry);
	err = d_is_negative(path.dentry) || d_managed(path.dentry) ? -ENOENT :
	      real_getattr(&path, st, STATX_BASIC_STATS, 0);
	dput(path.dentry);
	return err;
}

/* @name is the path of @dir with a slash. Room for a name of an entry follows at @last. */
static void renumber(struct ctm_process *p, const struct path *dir, const char *name, char *last,
		     void __user *buf, size_t size)
{
	struct linux_dirent64 __user *entry;
	struct kstat st;
	size_t at;
	long len;

	for (at = 0; at < size && !fatal_signal_pending(current); at += ctm_listing_size(len)) {
		entry = buf + at;
		len = strncpy_from_user(last, entry->d_name, NAME_MAX + 1);
		if (len < 0 || len > NAME_MAX)
			return;
		cond_resched();
		if (stat_entry(dir, last, &st))
			continue;
		note_name(p, name, st, LISTED);
		ctm_homefs_use_homes_number(&st);
		if (put_user(ctm_homefs_known_number(p, &st, &(s64){ 0 }).ino, &entry->d_ino))
			return;
	}
}

static void renumber_listing(struct file *f, size_t size)
{
	struct ctm_process *p = ctm_process_of_task(current);
	char *buf = p && ctm_homefs_translates(p) ? kmalloc(PATH_MAX, GFP_KERNEL) : NULL;
	const int room = PATH_MAX - NAME_MAX - 1;
	const char *name = buf ? d_path(&f->f_path, buf, room) : NULL;

	if (!IS_ERR_OR_NULL(name) && is_in_trees(name) && !file_permission(f, MAY_EXEC)) {
		buf[room - 1] = '/';
		renumber(p, &f->f_path, name, buf + room,
			 (void __user *)task_pt_regs(current)->si, size);
	}
	kfree(buf);
	ctm_process_put(p);
}

/*
 * "find -samefile" compares the numbers in directory entries with one from stat(2). No lookup is
 * possible while a file system lists a directory, so this corrects the program's buffer afterwards.
 */
static int list_instead(struct file *f, struct dir_context *ctx)
{
	int (*list)(struct file *f, struct dir_context *ctx, u64 pass) = (void *)iterate_dir;
	struct file *asked = fget_raw(task_pt_regs(current)->di);
	struct ctm_listing l = { *ctx, ctx };
	int err;

	l.ctx.actor = ctm_listing_pass;
	err = list(f, &l.ctx, CTM_PASS);
	ctx->pos = l.ctx.pos;
	if (l.used && asked == f)	/* and not a layer below it */
		renumber_listing(f, l.used);
	if (asked)
		fput(asked);
	return ctm_redirect_end(err);
}

static int on_list(struct kprobe *kp, struct pt_regs *regs)
{
	const struct super_block *sb = file_inode((struct file *)regs->di)->i_sb;
	const struct ctm_process *p;
	const struct ctm_locals *l;
	bool has_moved;

	if (ctm_passes(regs->dx) || programs_call() != __NR_getdents64)
		return 0;
	rcu_read_lock();
	p = ctm_process_under(current);
	l = p ? locals_of(p) : NULL;
	has_moved = l && READ_ONCE(l->restored) && !READ_ONCE(l->restoring);
	rcu_read_unlock();
	return has_moved && ctm_fs_local(sb) && ctm_redirect(regs, list_instead);
}
NOKPROBE_SYMBOL(on_list);

/* ---- setup ---- */

/* They see every such call on the machine, so they are registered only when they are needed. */
CTM_DEFINE_REDIRECTS(probe,
		     CTM_PROBE("vfs_getattr_nosec", on_getattr),
		     CTM_PROBE("iterate_dir", on_list));

static int arm_probe(void)
{
	int err;

	mutex_lock(&setup_lock);
	err = ctm_redirects_once(&probe);
	mutex_unlock(&setup_lock);
	return err;
}

int ctm_locals_configure(struct ctm_homefs *arg)
{
	struct trees *list;
	int err;

	if (arg->end > TREES_BYTES_MAX)
		return -EINVAL;
	list = kzalloc(struct_size(list, text, arg->end + 2), GFP_KERNEL);
	if (!list)
		return -ENOMEM;
	err = copy_from_user(list->text, u64_to_user_ptr(arg->start), arg->end) ? -EFAULT :
	      list->text[0] ? arm_probe() : 0;
	mutex_lock(&setup_lock);
	if (!err)
		list = rcu_replace_pointer(trees, list, lockdep_is_held(&setup_lock));
	mutex_unlock(&setup_lock);
	kfree_rcu(list, rcu);
	return err;
}

void ctm_locals_exit(void)
{
	ctm_redirects_unregister(&probe);
	kfree(rcu_dereference_protected(trees, true));
}

/* ---- images ---- */

static void mark(struct entry *e, bool only_copies)
{
	if (e && (!only_copies || e->rec.node != ctm_node_id()))
		e->marked = true;
}

void ctm_locals_mark(struct ctm_process *p, const struct path *path, char *buf, bool only_copies)
{
	struct ctm_locals *l = locals_of(p);
	const char *name, *at;
	struct entry *e;

	if (!l || RB_EMPTY_ROOT(&l->index[BY_PATH]))
		return;
	name = d_path(path, buf, PATH_MAX);
	if (IS_ERR(name) || mutex_lock_killable(&l->change))
		return;
	for (at = name; (e = next_parent(l, name, &at)); )
		mark(e, only_copies);
	mark(find(l, BY_PATH, path_key(ctm_name_hash(name, strlen(name)))), only_copies);
	mutex_unlock(&l->change);
}

static u32 put_entry(void *buf, struct entry *e)
{
	struct ctm_rec_local *rec = buf;

	*rec = e->rec;
	rec->in_use = e->marked;
	e->marked = false;
	memcpy_and_pad(rec + 1, round_up(rec->len, 8), e->name, rec->len, 0);
	return ctm_local_bytes(rec, CTM_LOCALS_ROOM);
}

int ctm_locals_dump(struct ctm_process *p, void *buf, u32 room, int (*put)(void *data, u32 len),
		    void *data)
{
	struct ctm_locals *l = locals_of(p);
	struct entry *e;
	int kind, err = 0;
	u32 len = 0;

	if (!l)
		return 0;
	if (mutex_lock_killable(&l->change))
		return -EINTR;
	for (kind = 0; kind < KINDS; kind++) {
		list_for_each_entry(e, &l->age[kind], age) {
			if (room - len < CTM_LOCALS_ROOM) {
				err = err ?: put(data, len);
				len = 0;
			}
			len += put_entry(buf + len, e);
		}
	}
	mutex_unlock(&l->change);
	return err ?: len ? put(data, len) : 0;
}

int ctm_locals_begin(struct ctm_process *p)
{
	struct ctm_locals *l = make_locals(p);

	if (!l)
		return -ENOMEM;
	if (mutex_lock_killable(&l->change))
		return -EINTR;
	WRITE_ONCE(l->restoring, true);
	WRITE_ONCE(l->restored, true);
	drop_all(l);
	mutex_unlock(&l->change);
	return 0;
}

static int add_all(struct ctm_locals *l, const void *at, u32 left)
{
	while (left) {
		const struct ctm_rec_local *rec = at;
		u32 size = ctm_local_bytes(rec, left);

		if (!size)
			return -EBADMSG;
		if (!add(l, rec, (const char *)(rec + 1)))
			return -ENOMEM;
		l->has_links |= !!rec->len;
		at += size;
		left -= size;
	}
	return 0;
}

int ctm_locals_restore(struct ctm_process *p, const void *payload, u32 len)
{
	struct ctm_locals *l = locals_of(p);
	int err;

	if (!l)
		return -EBADMSG;
	if (arm_probe() || ctm_homefs_probe_stat())
		pr_warn_once("continuum: cannot probe stat(2): jobs see inode numbers change\n");
	if (mutex_lock_killable(&l->change))
		return -EINTR;
	err = add_all(l, payload, len);
	mutex_unlock(&l->change);
	return err;
}

void ctm_locals_resume(struct ctm_process *p)
{
	struct ctm_locals *l = locals_of(p);

	if (l)
		WRITE_ONCE(l->restoring, false);
}
