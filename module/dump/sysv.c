// SPDX-License-Identifier: GPL-2.0
/*
 * System V shared memory, semaphores and message queues.
 *
 * At home, the objects that the capsule has claimed migrate with it (see process/sysv.h). On a
 * remote host it has an IPC namespace of its own, and all objects in it migrate. A segment is
 * dumped like a memfd that has an id instead of a descriptor. A semaphore set has its own record.
 *
 * An object may be locked during the scan, which must then be retried.
 */
#include <linux/magic.h>
#include <linux/mount.h>
#include <linux/nsproxy.h>
#include <linux/sched/task.h>
#include <linux/slab.h>
#include <linux/uaccess.h>

#include "compat/compat.h"
#include "dump/internal.h"
#include "process/sysv.h"

#define SEGMENTS_MAX	4096u		/* SHMMNI */
#define SHM_LOCKED	02000
#define UNDO_MAX	64		/* sets of a task, and semaphores of one, that are read */

#ifdef __CHECKER__			/* sparse cannot track trylocks */
bool try_lock(spinlock_t *lock);
void unlock(spinlock_t *lock);
#else
#define try_lock(lock)	spin_trylock(lock)
#define unlock(lock)	spin_unlock(lock)
#endif

/* Pin the IPC namespace of @t with task_lock() until ipc_leave(). The caller must not sleep. */
static struct ipc_namespace *ipc_enter(struct task_struct *t)
{
	task_lock(t);
	rcu_read_lock();
	if (!t->nsproxy) {
		rcu_read_unlock();
		task_unlock(t);
		return NULL;
	}
	__release(&t->alloc_lock);	/* for sparse; see ipc_leave() */
	__release(RCU);
	return t->nsproxy->ipc_ns;
}

static void ipc_leave(struct task_struct *t)
{
	__acquire(&t->alloc_lock);
	__acquire(RCU);
	rcu_read_unlock();
	task_unlock(t);
}

/*
 * Return the next object at or after index *@at that migrates with @t, locked. Returns NULL at the
 * end, or with -EAGAIN in *@err if the object is busy. This must be a trylock: the kernel takes
 * task_lock() inside an object's lock, and the caller holds task_lock() already.
 */
static struct kern_ipc_perm *next_locked(const struct ctm_files *t, struct ipc_namespace *ns,
					 enum ctm_ipc_kind kind, int *at, int *err)
{
	struct kern_ipc_perm *p;

	*err = 0;
	for (; (p = idr_get_next(&ns->ids[kind].ipcs_idr, at)); ++*at) {
		if (ns == ctm_ipc_node() &&
		    !ctm_ipc_owned(t->p, kind, p->id, t->c && !t->checkpoint, t->checkpoint))
			continue;
		if (!try_lock(&p->lock)) {
			*err = -EAGAIN;
			return NULL;
		}
		if (!p->deleted)
			return p;
		unlock(&p->lock);
	}
	return NULL;
}

/* ---- segments ---- */

static void copy_segment(struct ctm_segment *to, const struct ctm_ipc_segment *s,
			 const struct pid_namespace *own)
{
	to->file = get_file(s->file);
	to->id = s->perm.id;
	to->key = s->perm.key;
	to->mode = s->perm.mode;
	to->uid = from_kuid(&init_user_ns, s->perm.uid);
	to->gid = from_kgid(&init_user_ns, s->perm.gid);
	to->maker = from_kuid(&init_user_ns, s->perm.cuid);
	to->is_own = own && ns_of_pid(s->creator) == own;
	to->size = s->size;
	to->attached = s->attached;
}

static int read_segments(struct ctm_files *t, struct task_struct *leader, unsigned int room)
{
	struct ipc_namespace *ns = ipc_enter(leader);
	struct kern_ipc_perm *p;
	int at = 0, err = 0;

	if (!ns)
		return -ESRCH;
	for (; (p = next_locked(t, ns, CTM_IPC_SEGMENTS, &at, &err)); at++) {
		if (t->nsegments < room)
			copy_segment(&t->segment[t->nsegments++],
				     container_of(p, struct ctm_ipc_segment, perm),
				     t->at_home ? READ_ONCE(t->p->pid_ns) : NULL);
		else
			err = -ENOBUFS;
		unlock(&p->lock);
		if (err)
			break;
	}
	ipc_leave(leader);
	return err;
}

#define SEGMENT_TRIES	1000

void ctm_segments_put(struct ctm_files *t)
{
	while (t->nsegments)
		fput(t->segment[--t->nsegments].file);
	kvfree(t->segment);
	t->segment = NULL;
}

/* A restored process has attached segments without claiming them. The inode number is the id. */
static void claim_attached(struct ctm_files *t)
{
	const struct ctm_tgroup *m;
	const struct file *f;
	unsigned int i;

	ctm_each_tgroup(m, t->tree) {
		for (i = 0; i < m->areas.n; i++) {
			f = m->areas.a[i].file;
			if (f && file_inode(f)->i_sb->s_flags & SB_KERNMOUNT && ctm_is_shmem(f) &&
			    str_has_prefix(f->f_path.dentry->d_name.name, "SYSV"))
				ctm_ipc_attached(t->p, file_inode(f)->i_ino);
			cond_resched();
		}
	}
}

int ctm_segments_get(struct ctm_files *t)
{
	struct task_struct *leader = t->tree->m[0].leader;
	unsigned int room = 64, tries = SEGMENT_TRIES;
	int err;

	if (t->fork || !CTM_LAYOUTS_KNOWN)
		return 0;
	if (t->at_home)
		claim_attached(t);
	if (t->at_home && t->c && t->frozen && t->c->priv &&
	    ctm_ipc_note_created(t->p, ctm_state(t->c)->ns))
		return -ENOMEM;
	for (;;) {
		ctm_segments_put(t);
		t->segment = kvcalloc(room, sizeof(*t->segment), GFP_KERNEL_ACCOUNT);
		err = t->segment ? read_segments(t, leader, room) : -ENOMEM;
		if (err == -ENOBUFS && room < SEGMENTS_MAX)
			room *= 4;
		else if (err == -EAGAIN && --tries)	/* a segment is locked at the moment */
			usleep_range(50, 200);
		else
			return err;
	}
}

void ctm_segment_classify(struct ctm_files *t, struct ctm_open *o)
{
	const struct ctm_segment *s = o->segment;
	struct task_struct *leader = t->tree->m[0].leader;

	if (ctm_huge_shift(o->file))
		strscpy(o->refused, "System V shared memory in huge pages", sizeof(o->refused));
	else if (s->mode & SHM_LOCKED)
		strscpy(o->refused, "System V shared memory that is locked", sizeof(o->refused));
	else if (t->at_home && READ_ONCE(ctm_ipc_node()->shm_rmid_forced))
		strscpy(o->refused, "System V shared memory under kernel.shm_rmid_forced",
			sizeof(o->refused));
	else if (s->maker != from_kuid(&init_user_ns, task_euid(leader)))
		strscpy(o->refused, "System V shared memory that another user created",
			sizeof(o->refused));
	else if (s->attached != o->maps)
		strscpy(o->refused, "System V shared memory that another process has attached",
			sizeof(o->refused));
	else
		o->kind = CTM_FILE_SEGMENT;
	t->unsure = s->attached != o->maps;	/* a member may be attaching it */
}

void ctm_segment_fill(const struct ctm_open *o, struct ctm_rec_file *r)
{
	const struct ctm_segment *s = o->segment;

	r->oflags = 0;
	r->pos = 0;
	r->size = s->size;
	r->peer = s->is_own;
	r->u[0] = s->id;
	r->u[1] = (u32)s->key;
	r->u[2] = s->mode & (0777 | CTM_SHM_DEST);
	r->u[3] = s->uid;
	r->u[4] = s->gid;
}

/* ---- semaphores ---- */

/* struct sem_undo_list and struct sem_undo, which are private to ipc/sem.c */
struct undo_list {
	refcount_t refcnt;
	spinlock_t lock;
	struct list_head sets;
};

struct undo {
	struct list_head in_task;
	struct rcu_head rcu;
	struct undo_list *list;
	struct list_head in_set;
	int id;
#if CTM_UNDO_HAS_POINTER
	short *pointer;
#endif
	short adjustment[];
};

/* An entry stays when a task has released its semaphore, but has no effect then. */
static bool is_pending(const struct undo *u, const struct ctm_ipc_set *s)
{
	short v[UNDO_MAX];
	size_t size = s->n * sizeof(*v);

	return size > sizeof(v) || copy_from_kernel_nofault(v, u->adjustment, size) ||
	       memchr_inv(v, 0, size);
}

/* A running task can free its list at any time. The dump asks again when the task is frozen. */
bool ctm_has_undo(struct task_struct *t)
{
	struct undo_list *l = (struct undo_list *)READ_ONCE(t->sysvsem.undo_list);
	struct kern_ipc_perm *p;
	struct list_head *at;
	struct undo u;
	int i;

	if (!l || copy_from_kernel_nofault(&at, &l->sets.next, sizeof(at)))
		return false;
	for (i = 0; CTM_LAYOUTS_KNOWN && i < UNDO_MAX && at != &l->sets; i++, at = u.in_task.next) {
		if (copy_from_kernel_nofault(&u, at, sizeof(u)) || u.list != l)
			break;
		p = ctm_ipc_find(ctm_ipc_node(), CTM_IPC_SEMAPHORES, u.id);
		if (!p || is_pending((struct undo *)at, container_of(p, struct ctm_ipc_set, perm)))
			break;
	}
	return at != &l->sets && (void *)READ_ONCE(t->sysvsem.undo_list) == l;
}

/* The caller holds the lock of @s. */
static bool has_pending(const struct ctm_ipc_set *s)
{
	const struct undo *u;

	list_for_each_entry(u, &s->undo, in_set)
		if (is_pending(u, s))
			return true;
	return false;
}

/* Read the next set from index *@at on into @r. Returns its size, 0 at the end, or -errno. */
static int read_set(struct ctm_dump *c, struct ctm_rec_semaphores *r, int *at)
{
	struct ipc_namespace *ns = ipc_enter(c->leader);
	const struct ctm_ipc_set *s;
	struct kern_ipc_perm *p;
	bool awaited;
	int err = 0;
	u32 i;

	if (!ns)
		return -ESRCH;
	p = next_locked(&ctm_state(c)->files, ns, CTM_IPC_SEMAPHORES, at, &err);
	if (p) {
		s = container_of(p, struct ctm_ipc_set, perm);
		*r = (struct ctm_rec_semaphores) {
			.id = p->id, .key = (u32)p->key, .mode = p->mode & 0777,
			.uid = from_kuid(&init_user_ns, p->uid),
			.gid = from_kgid(&init_user_ns, p->gid),
			.n = min_t(u32, s->n, CTM_SEMAPHORES_MAX),
		};
		awaited = !list_empty(&s->alter) || !list_empty(&s->constant) || has_pending(s);
		for (i = 0; i < r->n; i++) {
			awaited |= !list_empty(&s->one[i].alter) ||
				   !list_empty(&s->one[i].constant);
			r->value[i] = s->one[i].value;
			if (s->one[i].when)
				r->mode |= CTM_SEMAPHORES_USED;
		}
		err = p->cuid.val == task_euid(c->leader).val && !awaited ?
		      sizeof(*r) + r->n * sizeof(r->value[0]) : -EPERM;
		unlock(&p->lock);
		++*at;
	}
	ipc_leave(c->leader);
	return err;
}

int ctm_dump_semaphores(struct ctm_dump *c)
{
	int at = 0, n;

	if (!CTM_LAYOUTS_KNOWN)
		return 0;
	while ((n = read_set(c, c->buf + sizeof(struct ctm_rec), &at)) > 0) {
		n = ctm_put_buf(c, CTM_REC_SEMAPHORES, n);
		if (n)
			return n;
	}
	if (n == -EPERM)
		return ctm_fail(c, -EOPNOTSUPP,
				"System V semaphores that another user or process uses: cannot move");
	return n;
}

/* ---- message queues ---- */

/* Read the next queue from index *@at on into @r. Returns 1, 0 at the end, or -errno. */
static int read_queue(struct ctm_dump *c, struct ctm_rec_queue *r, int *at)
{
	struct ipc_namespace *ns = ipc_enter(c->leader);
	const struct ctm_ipc_queue *q;
	struct kern_ipc_perm *p;
	int err = 0;

	if (!ns)
		return -ESRCH;
	p = next_locked(&ctm_state(c)->files, ns, CTM_IPC_MESSAGES, at, &err);
	if (p) {
		q = container_of(p, struct ctm_ipc_queue, perm);
		*r = (struct ctm_rec_queue) {
			.id = p->id, .key = (u32)p->key, .mode = p->mode & 0777,
			.uid = from_kuid(&init_user_ns, p->uid),
			.gid = from_kgid(&init_user_ns, p->gid), .bytes = q->bytes,
		};
		/* The members are frozen, so whoever waits is another process. */
		err = uid_eq(p->cuid, task_euid(c->leader)) && list_empty(&q->messages) &&
		      list_empty(&q->receivers) && list_empty(&q->senders) ? 1 : -EPERM;
		unlock(&p->lock);
		++*at;
	}
	ipc_leave(c->leader);
	return err;
}

int ctm_dump_queues(struct ctm_dump *c)
{
	struct ctm_rec_queue r;
	int at = 0, err;

	if (!CTM_LAYOUTS_KNOWN || !ctm_state(c)->files.checkpoint)
		return 0;
	while ((err = read_queue(c, &r, &at)) > 0) {
		err = ctm_put(c, CTM_REC_QUEUE, &r, sizeof(r));
		if (err)
			return err;
	}
	/* A queue that another process has just used was left out. */
	if (!err && ctm_ipc_shared(c->p, &at, true) == CTM_IPC_MESSAGES)
		err = -EPERM;
	return err != -EPERM ? err :
	       ctm_fail(c, -EOPNOTSUPP, "a System V message queue that others use: %s",
			ctm_refusal_text(true));
}

/* ---- migration blockers ---- */

/* A POSIX message queue outlives its descriptors, and does not record who has created it. */
static bool may_have_queue(const struct ctm_process *p)
{
	struct super_block *sb;
	struct inode *inode;
	bool found = false;

	if (!READ_ONCE(p->made_queue) || !ctm_ipc_node()->mq_mnt)
		return false;
	sb = ctm_ipc_node()->mq_mnt->mnt_sb;
	spin_lock(&sb->s_inode_list_lock);
	list_for_each_entry(inode, &sb->s_inodes, i_sb_list)
		found |= S_ISREG(inode->i_mode) && inode->i_nlink &&
			 __kuid_val(inode->i_uid) == READ_ONCE(p->uid);
	spin_unlock(&sb->s_inode_list_lock);
	return found;
}

void ctm_explain_sysv(struct ctm_explain_ctx *x)
{
	static const char *const what[] = {
		[CTM_IPC_SEMAPHORES] = "semaphores that it does not have to itself",
		[CTM_IPC_MESSAGES] = "message queue",
		[CTM_IPC_SEGMENTS] = "shared memory that it does not have to itself",
	};
	int id, kind = x->fork ? -ENOENT : ctm_ipc_shared(x->p, &id, x->checkpoint);

	if (kind >= 0)
		ctm_stop(x, "uses the node's System V %s (id %d): %s", what[kind], id,
			 ctm_refusal_text(x->checkpoint));
	if (!x->fork && may_have_queue(x->p))
		ctm_stop(x, "has created a message queue (mq_open) that is not unlinked: %s",
			 ctm_refusal_text(x->checkpoint));
}
