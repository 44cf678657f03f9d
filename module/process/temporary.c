// SPDX-License-Identifier: GPL-2.0
/*
 * The temporary files of a family; see temporary.h.
 */
#include <linux/fs.h>
#include <linux/slab.h>

#include "process/registry.h"
#include "process/temporary.h"

#define ENTRIES_MAX	16384	/* of each kind */
#define PLACES_MAX	255
#define PARENTS_MAX	64	/* of those, for ctm_temporary_add_place() */
#define GFP_PROBE	(GFP_NOWAIT | __GFP_ACCOUNT | __GFP_NOWARN)

/* A directory in which @files of the set were opened. With @is_parent, they count one more. */
struct ctm_file_place {
	struct ctm_file_place *next;
	unsigned int files;
	bool is_parent;
	char path[];
};

/* A file system that reuses inode numbers gives the next file another @generation. */
struct identity {
	struct rb_node node;
	u64 ino;
	dev_t dev;
	u32 generation;
	struct ctm_file_place *place;
	bool lasting, unplaced;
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

static unsigned int *counter_of(struct ctm_temporaries *set, bool lasting)
{
	return lasting ? &set->lasting : &set->count;
}

static struct ctm_file_place *join_place(struct ctm_temporaries *set, const char *path)
{
	struct ctm_file_place **at = &set->places;
	unsigned int count = 0;

	for (; *at && strcmp((*at)->path, path); at = &(*at)->next)
		count++;
	if (!*at && count < PLACES_MAX)
		*at = kzalloc(struct_size(*at, path, strlen(path) + 1), GFP_PROBE);
	if (*at && !(*at)->files++)
		memcpy((*at)->path, path, strlen(path));
	return *at;
}

/* Cut set->rest down to the directories that it has in common with @path. */
static void join_rest(struct ctm_temporaries *set, struct identity *id, const char *path)
{
	char *rest = set->rest.path;
	size_t n = 0;

	if (id)
		id->unplaced = true;
	if (!set->unplaced++)
		scnprintf(rest, sizeof(set->rest), "%s/", path);
	while (rest[n] && rest[n] == path[n])
		n++;
	rest[n + (n != 1 && !path[n] && rest[n] == '/')] = 0;
	strrchr(rest, '/')[1] = 0;
}

static void leave_place(struct ctm_temporaries *set, struct ctm_file_place *place)
{
	struct ctm_file_place **at = &set->places;

	if (!place || --place->files)
		return;
	while (*at != place)
		at = &(*at)->next;
	*at = place->next;
	kfree(place);
}

static void erase_identity(struct ctm_temporaries *set, struct identity *id)
{
	rb_erase(&id->node, &set->root);
	--*counter_of(set, id->lasting);
	set->unplaced -= id->unplaced;
	leave_place(set, id->place);
	kfree(id);
}

static struct identity *enter_inode(struct ctm_temporaries *set, const struct inode *inode,
				    bool lasting)
{
	struct identity *id = find_inode(set, inode);

	if (id && id->generation == inode->i_generation && (lasting || !id->lasting))
		return id;
	if (id)
		erase_identity(set, id);
	if (set->closed || *counter_of(set, lasting) == ENTRIES_MAX)
		return NULL;
	id = kzalloc(sizeof(*id), GFP_PROBE);
	if (!id)
		return NULL;
	id->ino = inode->i_ino;
	id->dev = inode->i_sb->s_dev;
	id->generation = inode->i_generation;
	id->lasting = lasting;
	rb_add(&id->node, &set->root, is_less);
	++*counter_of(set, lasting);
	return id;
}

static void empty_set(struct ctm_temporaries *set)
{
	while (set->root.rb_node)
		erase_identity(set, identity_of(set->root.rb_node));
	while (set->places)
		leave_place(set, set->places);
}

void ctm_temporary_add(struct ctm_process *p, const struct inode *inode)
{
	struct ctm_temporaries *set;

	rcu_read_lock();
	p = ctm_process_eldest(p);
	set = &p->temporaries;
	spin_lock(&set->lock);
	if (!inode || !enter_inode(set, inode, false))
		set->incomplete = true;
	spin_unlock(&set->lock);
	ctm_process_add_flags(p, CTM_ADOPT_USED_DISK);
	rcu_read_unlock();
}

bool ctm_temporary_use(struct ctm_process *p, const struct inode *inode)
{
	bool before;

	if (inode && (from_kuid(&init_user_ns, inode->i_uid) != READ_ONCE(p->uid) ||
		      ctm_temporary_test(p, inode) & CTM_HOMEFS_OWN))
		return false;
	rcu_read_lock();
	before = xchg(&ctm_process_eldest(p)->temporaries.shares, true);
	rcu_read_unlock();
	return !before;
}

bool ctm_temporary_is_sharing(struct ctm_process *p)
{
	bool ret;

	rcu_read_lock();
	ret = READ_ONCE(ctm_process_eldest(p)->temporaries.shares);
	rcu_read_unlock();
	return ret;
}

/* Return true if the set knows where the file is. */
static bool enter_lasting(struct ctm_temporaries *set, const struct inode *inode,
			  const char *directory)
{
	struct identity *id;
	bool known;

	spin_lock(&set->lock);
	id = enter_inode(set, inode, true);
	set->overflow |= !id;
	known = id && (id->place || id->unplaced);
	if (!known && directory) {
		if (id && directory[0])
			id->place = join_place(set, directory);
		if (!id || !id->place)
			join_rest(set, id, directory);
	}
	spin_unlock(&set->lock);
	return known;
}

/* A checkpoint searches the first two anyway, and a program makes its caches again. */
static bool needs_no_place(const char *name)
{
	return strstarts(name, "/tmp/") || strstarts(name, "/var/tmp/") ||
	       strstr(name, "/__pycache__") || strstr(name, "/.cache/");
}

/* Return "" if the directory is unknown, and NULL if it does not matter. */
static const char *directory_of(const struct path *path, char *buf)
{
	char *name = buf ? d_path(path, buf, PATH_MAX) : NULL;

	if (IS_ERR_OR_NULL(name) || name[0] != '/')
		return "";
	if (needs_no_place(name))
		return NULL;
	*strrchr(name, '/') = 0;
	return name[0] ? name : "/";
}

void ctm_temporary_add_lasting(struct ctm_process *p, const struct inode *inode,
			       const struct path *path)
{
	struct ctm_temporaries *set;
	char *buf;

	rcu_read_lock();
	set = &ctm_process_eldest(p)->temporaries;
	if (!enter_lasting(set, inode, NULL) && path) {
		buf = kmalloc(PATH_MAX, GFP_NOWAIT | __GFP_NOWARN);
		enter_lasting(set, inode, directory_of(path, buf));
		kfree(buf);
	}
	rcu_read_unlock();
}

static void enter_parent(struct ctm_temporaries *set, const char *directory)
{
	struct ctm_file_place *place;
	unsigned int count = 0;

	spin_lock(&set->lock);
	for (place = set->places; place; place = place->next)
		count += place->is_parent;
	place = set->closed || count == PARENTS_MAX ? NULL : join_place(set, directory);
	if (place && place->is_parent)
		leave_place(set, place);
	else if (place)
		place->is_parent = true;
	spin_unlock(&set->lock);
}

void ctm_temporary_add_place(struct ctm_process *p, const struct path *path)
{
	char *buf = kmalloc(PATH_MAX, GFP_NOWAIT | __GFP_NOWARN);
	const char *directory = directory_of(path, buf);

	rcu_read_lock();
	if (directory && directory[0])
		enter_parent(&ctm_process_eldest(p)->temporaries, directory);
	rcu_read_unlock();
	kfree(buf);
}

bool ctm_temporary_is_subtree(struct ctm_process *p, const struct dentry *name)
{
	const struct inode *parent;
	bool ret;

	rcu_read_lock();
	parent = d_inode_rcu(READ_ONCE(name->d_parent));
	ret = parent && (d_is_negative(name) || d_is_dir(name)) &&
	      ctm_temporary_test(p, parent) & CTM_HOMEFS_OWN;
	rcu_read_unlock();
	return ret;
}

u32 ctm_temporary_place(struct ctm_process *p, u64 index, char *to)
{
	const struct ctm_file_place *place;
	struct ctm_temporaries *set;
	u32 state;

	rcu_read_lock();
	set = &ctm_process_eldest(p)->temporaries;
	spin_lock(&set->lock);
	for (place = set->places; place && index; index--)
		place = place->next;
	strscpy(to, place ? place->path : "", PATH_MAX);
	state = set->overflow ? CTM_HOMEFS_INCOMPLETE : 0;
	if (place ? place->files > place->is_parent : set->lasting)
		state |= CTM_HOMEFS_OWN;
	if (!place && !index && set->unplaced) {
		strscpy(to, set->rest.path, sizeof(set->rest));
		state |= CTM_HOMEFS_UNLISTED;
	}
	spin_unlock(&set->lock);
	rcu_read_unlock();
	return state;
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

unsigned int ctm_temporary_count(struct ctm_process *p, dev_t dev, bool all)
{
	struct ctm_temporaries *set;
	unsigned int count = 0;
	struct rb_node *node;

	rcu_read_lock();
	set = &ctm_process_eldest(p)->temporaries;
	spin_lock(&set->lock);
	for (node = rb_first(&set->root); node; node = rb_next(node))
		count += identity_of(node)->dev == dev && (all || !identity_of(node)->lasting);
	spin_unlock(&set->lock);
	rcu_read_unlock();
	return count;
}

static void swap_sets(struct ctm_temporaries *set, struct ctm_temporaries *private)
{
	spin_lock(&set->lock);
	swap(set->root, private->root);
	swap(set->count, private->count);
	swap(set->lasting, private->lasting);
	swap(set->places, private->places);
	swap(set->unplaced, private->unplaced);
	swap(set->rest, private->rest);
	swap(set->incomplete, private->incomplete);
	swap(set->overflow, private->overflow);
	swap(set->shares, private->shares);
	spin_unlock(&set->lock);
}

void ctm_temporary_move(struct ctm_process *to, struct ctm_process *from)
{
	struct ctm_temporaries held = {};

	swap_sets(&from->temporaries, &held);
	swap_sets(&to->temporaries, &held);
	empty_set(&held);
}

void ctm_temporary_close(struct ctm_process *p)
{
	struct ctm_temporaries *set = &p->temporaries;

	spin_lock(&set->lock);
	empty_set(set);
	set->closed = true;
	spin_unlock(&set->lock);
}
