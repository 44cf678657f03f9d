// SPDX-License-Identifier: GPL-2.0
/*
 * The temporary files of a family; see temporary.h.
 */
#include <linux/fs.h>
#include <linux/slab.h>

#include "process/registry.h"
#include "process/temporary.h"

#define ENTRIES_MAX	16384

/* A file system that reuses inode numbers gives the next file another @generation. */
struct identity {
	struct rb_node node;
	u64 ino;
	dev_t dev;
	u32 generation;
};

#define identity_of(n)	rb_entry_safe(n, struct identity, node)

static int compare_inode(const void *key, const struct rb_node *node)
{
	const struct identity *id = identity_of(node);
	const struct inode *inode = key;

	if (inode->i_ino != id->ino)
		return inode->i_ino < id->ino ? -1 : 1;
	return (inode->i_sb->s_dev > id->dev) - (inode->i_sb->s_dev < id->dev);
}

static bool is_less(struct rb_node *a, const struct rb_node *b)
{
	const struct identity *x = identity_of(a), *y = identity_of(b);

	return x->ino != y->ino ? x->ino < y->ino : x->dev < y->dev;
}

static struct identity *find_inode(struct ctm_temporaries *set, const struct inode *inode)
{
	lockdep_assert_held(&set->lock);
	return identity_of(rb_find(inode, &set->root, compare_inode));
}

static struct identity *insert_inode(struct ctm_temporaries *set, const struct inode *inode)
{
	struct identity *id;

	if (set->closed || set->count == ENTRIES_MAX)
		return NULL;
	id = kmalloc(sizeof(*id), GFP_NOWAIT | __GFP_ACCOUNT | __GFP_NOWARN);
	if (!id)
		return NULL;
	id->ino = inode->i_ino;
	id->dev = inode->i_sb->s_dev;
	rb_add(&id->node, &set->root, is_less);
	set->count++;
	return id;
}

static void erase_identity(struct ctm_temporaries *set, struct identity *id)
{
	rb_erase(&id->node, &set->root);
	set->count--;
	kfree(id);
}

static void empty_set(struct ctm_temporaries *set)
{
	while (set->count)
		erase_identity(set, identity_of(set->root.rb_node));
}

void ctm_temporary_add(struct ctm_process *p, const struct inode *inode)
{
	struct ctm_temporaries *set;
	struct identity *id;

	rcu_read_lock();
	p = ctm_process_eldest(p);
	set = &p->temporaries;
	spin_lock(&set->lock);
	id = inode ? find_inode(set, inode) ?: insert_inode(set, inode) : NULL;
	if (id)
		id->generation = inode->i_generation;
	else
		set->incomplete = true;
	spin_unlock(&set->lock);
	ctm_process_add_flags(p, CTM_ADOPT_USED_DISK);
	rcu_read_unlock();
}

void ctm_temporary_remove(struct ctm_process *p, const struct inode *inode)
{
	struct ctm_temporaries *set;
	struct identity *id;

	rcu_read_lock();
	set = &ctm_process_eldest(p)->temporaries;
	spin_lock(&set->lock);
	id = find_inode(set, inode);
	if (id)
		erase_identity(set, id);
	spin_unlock(&set->lock);
	rcu_read_unlock();
}

u32 ctm_temporary_test(struct ctm_process *p, const struct inode *inode)
{
	struct ctm_temporaries *set;
	const struct identity *id;
	u32 state;

	rcu_read_lock();
	set = &ctm_process_eldest(p)->temporaries;
	spin_lock(&set->lock);
	id = inode ? find_inode(set, inode) : NULL;
	state = set->incomplete ? CTM_HOMEFS_INCOMPLETE : 0;
	if (inode ? id && id->generation == inode->i_generation : set->count)
		state |= CTM_HOMEFS_OWN;
	spin_unlock(&set->lock);
	rcu_read_unlock();
	return state;
}

unsigned int ctm_temporary_count(struct ctm_process *p, dev_t dev)
{
	struct ctm_temporaries *set;
	unsigned int count = 0;
	struct rb_node *node;

	rcu_read_lock();
	set = &ctm_process_eldest(p)->temporaries;
	spin_lock(&set->lock);
	for (node = rb_first(&set->root); node; node = rb_next(node))
		count += identity_of(node)->dev == dev;
	spin_unlock(&set->lock);
	rcu_read_unlock();
	return count;
}

void ctm_temporary_move(struct ctm_process *to, struct ctm_process *from)
{
	struct ctm_temporaries *old = &from->temporaries, *new = &to->temporaries;
	struct rb_root root = RB_ROOT;
	unsigned int count = 0;
	bool incomplete;

	spin_lock(&old->lock);
	swap(root, old->root);
	swap(count, old->count);
	incomplete = old->incomplete;
	spin_unlock(&old->lock);
	spin_lock(&new->lock);
	empty_set(new);
	new->root = root;
	new->count = count;
	new->incomplete = incomplete;
	spin_unlock(&new->lock);
}

void ctm_temporary_close(struct ctm_process *p)
{
	struct ctm_temporaries *set = &p->temporaries;

	spin_lock(&set->lock);
	empty_set(set);
	set->closed = true;
	spin_unlock(&set->lock);
}
