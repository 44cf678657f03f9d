// SPDX-License-Identifier: GPL-2.0
/*
 * Tracks shared memory: anonymous shared mappings, memfds, System V segments and unlinked files of
 * a tmpfs that are mapped. Each is called an object here.
 *
 * Page tables cannot tell which pages of an object have changed. write(2) uses none, and a child
 * can be forked, write and exit between two scans. So the tracker remembers a fingerprint of each
 * page that it has sent, and a survey compares every page with its fingerprint. The last survey
 * runs while the process is frozen. It reads at the speed of memory, not that of the network.
 *
 * The tracker holds only inodes. The dump takes a reference to a file or a dentry that it cannot
 * account for as a sign of a user outside the process.
 */
#include <linux/fdtable.h>
#include <linux/file.h>
#include <linux/magic.h>
#include <linux/mount.h>
#include <linux/random.h>
#include <linux/shmem_fs.h>
#include <linux/siphash.h>
#include <linux/slab.h>

#include "base/strerror.h"
#include "compat/compat.h"
#include "dump/track_internal.h"
#include "process/freeze.h"

#define OBJECTS_MAX	64
#define OBJECT_MIN	SZ_256K		/* a smaller object goes into the image */
#define PAGE_WORDS	(PAGE_SIZE / sizeof(u64))
#define SPARE_PRINTS	4096
#define TODO		XA_MARK_0

/**
 * struct object - one piece of shared memory
 * @inode: referenced
 * @mnt: referenced, so that @inode does not outlive its file system
 * @window: where the destination keeps it
 * @prints: by page index, the fingerprint of what the window has; no entry means zeros. Its size
 *	is about that of the object's own page cache index.
 * @nprints: number of entries
 * @todo: number of entries that have the mark TODO
 * @exclusive: no other process had it before the last survey
 * @verified: the image has a DIGEST record for it
 */
struct object {
	struct inode *inode;
	struct vfsmount *mnt;
	struct ctm_window *window;
	struct xarray prints;
	u64 nprints, todo;
	bool exclusive, verified;
};

/**
 * struct ctm_objects - the shared memory of one process
 * @object: the objects; an entry without an inode is free
 * @frozen_tasks: the number of live tasks before the last survey if they were frozen, else 0
 * @empty: a page of zeros
 * @zeros: its fingerprint
 * @nh_key: see fingerprint()
 * @sip_key: likewise
 */
struct ctm_objects {
	struct object object[OBJECTS_MAX];
	unsigned int frozen_tasks;
	u64 empty[PAGE_WORDS];
	void *zeros;
	u64 nh_key[PAGE_WORDS];
	siphash_key_t sip_key;
};

#define each_object(o, all) \
	for ((o) = next_object(all, NULL); (o); (o) = next_object(all, o))

static struct object *next_object(struct ctm_objects *all, struct object *o)
{
	if (!all)
		return NULL;
	for (o = o ? o + 1 : all->object; o < all->object + OBJECTS_MAX; o++)
		if (o->inode)
			return o;
	return NULL;
}

static struct object *find_object(struct ctm_objects *all, const struct file *f)
{
	struct object *o;

	each_object(o, all)
		if (o->inode == file_inode(f))
			return o;
	return NULL;
}

/*
 * The program's clients may choose the contents, so XXH3 will not do. This is NH (J. Black et al.,
 * "UMAC: Fast and Secure Message Authentication", CRYPTO 1999) with a secret key, shortened by
 * SipHash. Any two pages collide with a probability below 2^-62.
 */
static void *fingerprint(const struct ctm_objects *all, const u64 *word)
{
	unsigned __int128 sum = 0;
	const u64 *key = all->nh_key;
	unsigned int i;

	for (i = 0; i < PAGE_WORDS; i += 2)
		sum += (unsigned __int128)(word[i] + key[i]) * (word[i + 1] + key[i + 1]);
	return xa_mk_value(siphash_2u64(sum, sum >> 64, &all->sip_key) >> 1);
}

/* ---- finding the objects ---- */

/* One referenced file of each object that is worth tracking. */
struct found {
	struct file *file[OBJECTS_MAX];
	unsigned int n;
};

static u64 allocated_bytes(const struct inode *inode)
{
	return (u64)READ_ONCE(inode->i_blocks) << 9;
}

static bool has_found(const struct found *found, const struct inode *inode)
{
	unsigned int i;

	for (i = 0; i < found->n; i++)
		if (file_inode(found->file[i]) == inode)
			return true;
	return false;
}

static int consider_file(const void *arg, struct file *f, unsigned int fd)
{
	struct found *found = (struct found *)arg;
	const struct inode *inode = file_inode(f);

	if (found->n < OBJECTS_MAX && f->f_mode & FMODE_READ && S_ISREG(inode->i_mode) &&
	    inode->i_sb->s_magic == TMPFS_MAGIC && ctm_is_shmem(f) &&
	    allocated_bytes(inode) >= OBJECT_MIN && !has_found(found, inode))
		found->file[found->n++] = get_file(f);
	return 0;
}

static void find_files(struct found *found, const struct ctm_tgroups *tree)
{
	const struct ctm_area *a;
	struct ctm_tgroup *m;

	found->n = 0;
	ctm_each_tgroup(m, tree) {
		for (a = m->areas.a; a < m->areas.a + m->areas.n; a++)
			if (a->file)
				consider_file(found, a->file, 0);
		task_lock(m->leader);
		if (m->leader->files)
			iterate_fd(m->leader->files, 0, consider_file, found);
		task_unlock(m->leader);
	}
}

u64 ctm_objects_bytes(const struct ctm_tgroups *tree)
{
	struct found found;
	u64 bytes = 0;

	find_files(&found, tree);
	while (found.n--) {
		bytes += allocated_bytes(file_inode(found.file[found.n]));
		fput(found.file[found.n]);
	}
	return bytes;
}

static struct ctm_objects *objects_new(void)
{
	struct ctm_objects *all = kvzalloc(sizeof(*all), GFP_KERNEL);

	if (!all)
		return NULL;
	get_random_bytes(all->nh_key, sizeof(all->nh_key));
	get_random_bytes(&all->sip_key, sizeof(all->sip_key));
	all->zeros = fingerprint(all, all->empty);
	return all;
}

/* The window has room for the object to double. What lies beyond it goes into the image. */
static void add_object(struct ctm_tracker *t, struct file *f)
{
	u64 room = ALIGN_DOWN((CTM_STAGE_END - t->next_at) / 4, CTM_WINDOW_ALIGN);
	u64 size = min_t(u64, i_size_read(file_inode(f)), room);
	struct ctm_rec_window r = {
		.start = CTM_SHARED_BASE, .at = t->next_at, .flags = CTM_WINDOW_SHARED,
		.end = CTM_SHARED_BASE + min(ALIGN(2 * size, CTM_WINDOW_ALIGN), room),
	};
	struct object *o;

	t->objects = t->objects ?: objects_new();
	if (!t->objects || !size || t->nwindows >= CTM_WINDOWS_MAX / 2)
		return;
	for (o = t->objects->object; o->inode; o++)	/* only found objects are left */
		;
	o->window = ctm_window_new(&r, ctm_shmem_name(f));
	if (!o->window)
		return;
	ctm_window_add(t, o->window);
	o->inode = file_inode(f);
	ihold(o->inode);
	o->mnt = mntget(f->f_path.mnt);
	o->nprints = 0;
	o->todo = 0;
	xa_init(&o->prints);
}

static void remove_object(struct object *o)
{
	o->window->dead = true;
	xa_destroy(&o->prints);
	iput(o->inode);
	mntput(o->mnt);
	o->inode = NULL;
}

/* A failure only means that some shared memory goes into the image. */
static void renew_objects(struct ctm_tracker *t)
{
	struct ctm_tgroups tree;
	struct found found;
	struct object *o;

	if (ctm_tgroups_get(&tree, t->c->p, t->c->leader))
		return;
	if (!ctm_tgroups_areas(&tree, false)) {
		find_files(&found, &tree);
		each_object(o, t->objects)
			if (!has_found(&found, o->inode))
				remove_object(o);
		while (found.n--) {
			if (!find_object(t->objects, found.file[found.n]))
				add_object(t, found.file[found.n]);
			fput(found.file[found.n]);
		}
	}
	ctm_tgroups_put(&tree);
}

void ctm_objects_free(struct ctm_objects *all)
{
	struct object *o;

	each_object(o, all)
		remove_object(o);
	kvfree(all);
}

/* ---- surveys ---- */

static u64 window_bytes(const struct object *o)
{
	return o->window->rec.end - o->window->rec.start;
}

/* Return the number of pages that lie both in the object and in its window. */
static unsigned long pages_of(const struct object *o)
{
	return DIV_ROUND_UP(min_t(u64, i_size_read(o->inode), window_bytes(o)), PAGE_SIZE);
}

/* A page that is swapped out has an entry too. */
static bool has_page(const struct object *o, unsigned long index)
{
	return index < pages_of(o) && xa_load(&o->inode->i_mapping->i_pages, index);
}

/* Return a reference to a page, NULL for a hole, or an ERR_PTR(). */
static struct page *read_page(const struct object *o, unsigned long index)
{
	struct page *page = has_page(o, index) ?
			    shmem_read_mapping_page(o->inode->i_mapping, index) : NULL;

	return page == ERR_PTR(-EINVAL) ? NULL : page;		/* it has just been truncated */
}

static void mark_todo(struct object *o, unsigned long index)
{
	xa_set_mark(&o->prints, index, TODO);
	o->todo++;
}

static int survey_page(struct ctm_objects *all, struct object *o, unsigned long index)
{
	void *print = xa_load(&o->prints, index);
	struct page *page;
	int err;

	if (!print) {
		/* No cgroup pays for the entries, and a process can free pages behind a survey. */
		if (o->nprints > 2 * (allocated_bytes(o->inode) >> PAGE_SHIFT) + SPARE_PRINTS)
			return -ENOBUFS;
		err = xa_err(xa_store(&o->prints, index, all->zeros, GFP_KERNEL));
		if (err)
			return err;
		o->nprints++;
		mark_todo(o, index);
		return 0;
	}
	page = xa_get_mark(&o->prints, index, TODO) ? NULL : read_page(o, index);
	if (IS_ERR_OR_NULL(page))
		return PTR_ERR_OR_ZERO(page);
	if (fingerprint(all, page_address(page)) != print)
		mark_todo(o, index);
	put_page(page);
	return 0;
}

static int take_break(struct ctm_tracker *t, unsigned long *pages)
{
	if (++*pages % CHUNK_PAGES)
		return 0;
	cond_resched();
	return t->c->sink->idle ? t->c->sink->idle(t->c->sink) : 0;
}

static int fail_object(struct ctm_tracker *t, int err)
{
	return ctm_fail(t->c, -EAGAIN, "its shared memory cannot be tracked: %s",
			ctm_error_string(err));
}

static int survey_object(struct ctm_tracker *t, struct object *o)
{
	unsigned long i, end = pages_of(o), pages = 0;
	void *print;
	int err;

	for (i = 0; i < end && xa_find(&o->inode->i_mapping->i_pages, &i, end - 1, XA_PRESENT);
	     i++) {
		err = survey_page(t->objects, o, i);
		err = err ? fail_object(t, err) : take_break(t, &pages);
		if (err)
			return err;
	}
	xa_for_each(&o->prints, i, print) {
		if (!has_page(o, i) && !xa_get_mark(&o->prints, i, TODO)) {
			if (print != t->objects->zeros) {
				mark_todo(o, i);
			} else {
				xa_erase(&o->prints, i);
				o->nprints--;
			}
		}
		err = take_break(t, &pages);
		if (err)
			return err;
	}
	return 0;
}

static unsigned int count_tasks(struct ctm_process *p)
{
	struct task_struct **tasks;
	int n = ctm_tasks(p, &tasks);

	if (n > 0)
		ctm_tasks_put(tasks, n);
	return max(n, 0);
}

/*
 * The dump refuses an object that another process has. That process could write after the last
 * survey and close the object before the dump, so ask before the survey too.
 */
static void find_exclusive(struct ctm_tracker *t)
{
	struct ctm_process *p = t->c->p;
	struct ctm_files files = { .p = p, .at_home = ctm_process_is_home(p), .frozen = true };
	const struct ctm_open *open;
	struct ctm_tgroups tree;
	struct object *o;

	if (ctm_tgroups_get(&tree, p, t->c->leader))
		return;
	if (!ctm_tgroups_areas(&tree, true) && !ctm_files_get(&files, &tree) &&
	    !ctm_files_classify(&files)) {
		each_object(o, t->objects) {
			o->exclusive = true;
			ctm_each_open(open, &files, o->inode)
				o->exclusive &= !open->refused[0];
		}
	}
	ctm_files_put(&files);
	ctm_tgroups_put(&tree);
}

int ctm_tracker_survey(struct ctm_tracker *t, bool frozen)
{
	unsigned int tasks = frozen && t->objects ? count_tasks(t->c->p) : 0;
	struct object *o;
	int err = 0;

	if (!frozen)
		renew_objects(t);
	each_object(o, t->objects)
		o->exclusive = false;
	if (frozen && next_object(t->objects, NULL))
		find_exclusive(t);
	each_object(o, t->objects) {
		o->verified = false;
		if (!err && !(t->blind && t->rounds))
			err = survey_object(t, o);
	}
	if (t->objects)
		t->objects->frozen_tasks = err ? 0 : tasks;
	return err;
}

u64 ctm_objects_todo(struct ctm_objects *all, u64 *covered)
{
	struct object *o;
	u64 todo = 0;

	*covered = 0;
	each_object(o, all) {
		todo += o->todo;
		*covered += min(allocated_bytes(o->inode), window_bytes(o));
	}
	return todo;
}

/* ---- rounds ---- */

/* Consecutive pages for one EARLY record. Their copies are in t->batch.bv. */
struct run {
	enum ctm_early_op op;
	unsigned long first;
	unsigned int n;
};

static int send_run(struct ctm_tracker *t, const struct object *o, struct run *run, int err)
{
	struct ctm_rec_early r = {
		.start = CTM_SHARED_BASE + run->first * PAGE_SIZE,
		.end = CTM_SHARED_BASE + (run->first + run->n) * PAGE_SIZE,
		.window = o->window->id, .op = run->op,
	};

	if (!err && run->n)
		err = ctm_put(t->c, CTM_REC_EARLY, &r, sizeof(r));
	if (!err && run->n && run->op == CTM_EARLY_PAGES)
		err = t->c->sink->pages(t->c->sink, t->batch.bv, run->n);
	while (run->op == CTM_EARLY_PAGES && run->n)
		put_page(t->batch.bv[--run->n].bv_page);
	run->n = 0;
	return err;
}

/* The fingerprint must be that of what is sent, so a page that may be changing is copied. */
static struct page *copy_of(const struct object *o, unsigned long index)
{
	struct page *page = read_page(o, index), *copy;

	if (IS_ERR_OR_NULL(page))
		return page;
	copy = alloc_page(GFP_KERNEL);
	if (copy)
		memcpy(page_address(copy), page_address(page), PAGE_SIZE);
	put_page(page);
	return copy ?: ERR_PTR(-ENOMEM);
}

static int add_to_run(struct ctm_tracker *t, struct object *o, struct run *run, unsigned long index)
{
	struct page *copy = copy_of(o, index);
	enum ctm_early_op op;
	void *print;
	int err = 0;

	if (IS_ERR(copy))
		return fail_object(t, PTR_ERR(copy));
	print = copy ? fingerprint(t->objects, page_address(copy)) : t->objects->zeros;
	op = print == t->objects->zeros ? CTM_EARLY_DROP : CTM_EARLY_PAGES;
	xa_clear_mark(&o->prints, index, TODO);
	o->todo--;
	/* The entry exists, so this allocates nothing. */
	if (xa_store(&o->prints, index, print, GFP_KERNEL) != print) {
		if (op != run->op || index != run->first + run->n || !(index % CHUNK_PAGES)) {
			err = send_run(t, o, run, 0);
			*run = (struct run){ .op = op, .first = index };
		}
		t->batch.bv[run->n++] = (struct bio_vec){ .bv_page = copy, .bv_len = PAGE_SIZE };
		if (op == CTM_EARLY_PAGES)
			return err;
	}
	if (copy)
		put_page(copy);
	return err;
}

int ctm_objects_send(struct ctm_tracker *t)
{
	struct object *o;
	unsigned long i;
	void *print;
	int err = 0;

	each_object(o, t->objects) {
		struct run run = {};

		xa_for_each_marked(&o->prints, i, print, TODO) {
			err = add_to_run(t, o, &run, i) ?: ctm_tracker_go_on(t);
			if (err)
				break;
			cond_resched();
		}
		err = send_run(t, o, &run, err);
		if (err)
			break;
	}
	return err;
}

/* ---- the image ---- */

/* A member that was killed since the survey may have written to a robust mutex as it exited. */
static struct object *staged_object(struct ctm_dump *c, const struct file *f)
{
	struct ctm_objects *all = c->tracker ? c->tracker->objects : NULL;
	struct object *o = all && all->frozen_tasks == c->ntasks && f ? find_object(all, f) : NULL;

	return o && o->exclusive && !o->todo ? o : NULL;
}

u64 ctm_stage_object(struct ctm_dump *c, const struct file *f, loff_t *covered)
{
	struct object *o = staged_object(c, f);

	*covered = o ? window_bytes(o) : 0;
	return o ? o->window->id + 1 : 0;
}

static int put_digest(struct ctm_dump *c, struct file *f, u64 start, u64 end)
{
	struct ctm_rec_digest r = { .start = start, .end = end };
	struct object *o = staged_object(c, f);

	if (!o || o->verified)
		return 0;
	o->verified = true;
	return ctm_shmem_digest(f, &r.digest) ?: ctm_put_spare(c, CTM_REC_DIGEST, &r, sizeof(r));
}

int ctm_stage_digests(struct ctm_dump *c)
{
	const struct ctm_files *files = &ctm_state(c)->files;
	const struct ctm_tgroup *m = ctm_present(c);
	const struct ctm_fdent *e = files->fd + m->fds_at;
	const struct ctm_area *a;
	unsigned int i;
	int err = 0;

	for (a = m->areas.a; !err && a < m->areas.a + m->areas.n; a++)
		if (a->kind == CTM_VMA_FILE_SHARED)
			err = put_digest(c, a->file, a->start, a->end);
	for (i = 0; !err && i < m->nfds; i++)
		if (files->o[e[i].open].kind == CTM_FILE_MEMFD)
			err = put_digest(c, files->o[e[i].open].file, e[i].fd, 0);
	return err;
}
