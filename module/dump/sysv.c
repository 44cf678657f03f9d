// SPDX-License-Identifier: GPL-2.0
/*
 * System V shared memory and semaphores.
 *
 * A capsule started with "run --ipc" has its own IPC namespace, and the objects in it migrate,
 * attached or not. A segment is dumped like a memfd that has an id instead of a descriptor. A
 * semaphore set has its own record. The kernel's structures are private to ipc/, apart from struct
 * kern_ipc_perm, so their first members are repeated here.
 *
 * Without that option the objects belong to the node and cannot migrate. A member counts as using
 * a segment if it has it attached, and a semaphore or message queue if it was the last user.
 *
 * Only members are in a capsule's IPC namespace, so nothing in it changes while they are frozen.
 * While they run, an object may be locked, and the scan must then be retried.
 */
#include <linux/ipc.h>
#include <linux/ipc_namespace.h>
#include <linux/nsproxy.h>
#include <linux/pid_namespace.h>
#include <linux/sched/task.h>
#include <linux/slab.h>

#include "compat/compat.h"
#include "dump/internal.h"

#define SEGMENTS_MAX	4096u		/* SHMMNI */
#define SHM_DEST	01000		/* destroy after the last detach */
#define SHM_LOCKED	02000

enum { IDS_SEMAPHORES, IDS_MESSAGES, IDS_SEGMENTS };

/* struct shmid_kernel */
struct segment {
	struct kern_ipc_perm perm;
	struct file *file;
	unsigned long attached;
	unsigned long size;
};

/* struct sem and struct sem_array */
struct semaphore_one {
	int value;
	struct pid *pid;
	spinlock_t lock;
	struct list_head alter, constant;
	time64_t when;
} ____cacheline_aligned_in_smp;

struct semaphore_set {
	struct kern_ipc_perm perm;
	time64_t when;
	struct list_head alter, constant, undo;
	int n;
	int complex;
	unsigned int global;
	struct semaphore_one one[];
};

/* struct msg_queue */
struct message_queue {
	struct kern_ipc_perm perm;
	time64_t sent, received, changed;
	unsigned long bytes, n, room;
	struct pid *sender, *receiver;
};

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
 * Return the next object at or after index *@at, locked. Returns NULL at the end, or with -EAGAIN
 * in *@err if the object is busy. This must be a trylock: the kernel takes task_lock() inside an
 * object's lock, and the caller holds task_lock() already.
 */
static struct kern_ipc_perm *next_locked(struct ipc_namespace *ns, int ids, int *at, int *err)
{
	struct kern_ipc_perm *p;

	*err = 0;
	for (; (p = idr_get_next(&ns->ids[ids].ipcs_idr, at)); ++*at) {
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

/* Count the objects of @kind in the leader's IPC namespace. */
static int count_objects(struct task_struct *leader, int kind)
{
	struct ipc_namespace *ns = ipc_enter(leader);
	int n;

	if (!ns)
		return 0;
	n = ns->ids[kind].in_use;
	ipc_leave(leader);
	return n;
}

/* ---- segments ---- */

static void copy_segment(struct ctm_segment *to, const struct segment *s)
{
	to->file = get_file(s->file);
	to->id = s->perm.id;
	to->key = s->perm.key;
	to->mode = s->perm.mode;
	to->uid = from_kuid(&init_user_ns, s->perm.uid);
	to->gid = from_kgid(&init_user_ns, s->perm.gid);
	to->maker = from_kuid(&init_user_ns, s->perm.cuid);
	to->size = s->size;
}

static int read_segments(struct ctm_files *t, struct task_struct *leader, unsigned int room)
{
	struct ipc_namespace *ns = ipc_enter(leader);
	struct kern_ipc_perm *p;
	int at = 0, err = 0;

	if (!ns)
		return -ESRCH;
	for (; (p = next_locked(ns, IDS_SEGMENTS, &at, &err)); at++) {
		if (t->nsegments < room)
			copy_segment(&t->segment[t->nsegments++],
				     container_of(p, struct segment, perm));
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

int ctm_segments_get(struct ctm_files *t)
{
	struct task_struct *leader = t->tree->m[0].leader;
	unsigned int room = 64, tries = SEGMENT_TRIES;
	int err;

	if (!(t->p->flags & CTM_ADOPT_IPC))
		return 0;
	if (!CTM_LAYOUTS_KNOWN)
		return count_objects(leader, IDS_SEGMENTS) ? -EOPNOTSUPP : 0;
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
	else if (s->maker != from_kuid(&init_user_ns, task_euid(leader)))
		strscpy(o->refused, "System V shared memory that another user created",
			sizeof(o->refused));
	else
		o->kind = CTM_FILE_SEGMENT;
}

void ctm_segment_fill(const struct ctm_open *o, struct ctm_rec_file *r)
{
	const struct ctm_segment *s = o->segment;

	r->oflags = 0;
	r->pos = 0;
	r->size = s->size;
	r->u[0] = s->id;
	r->u[1] = (u32)s->key;
	r->u[2] = s->mode & (0777 | SHM_DEST);
	r->u[3] = s->uid;
	r->u[4] = s->gid;
}

/* ---- semaphores ---- */

/* Read the next set from index *@at on into @r. Returns its size, 0 at the end, or -errno. */
static int read_set(struct ctm_dump *c, struct ctm_rec_semaphores *r, int *at)
{
	struct ipc_namespace *ns = ipc_enter(c->leader);
	const struct semaphore_set *s;
	struct kern_ipc_perm *p;
	int err = 0;
	u32 i;

	if (!ns)
		return -ESRCH;
	p = next_locked(ns, IDS_SEMAPHORES, at, &err);
	if (p) {
		s = container_of(p, struct semaphore_set, perm);
		*r = (struct ctm_rec_semaphores) {
			.id = p->id, .key = (u32)p->key, .mode = p->mode & 0777,
			.uid = from_kuid(&init_user_ns, p->uid),
			.gid = from_kgid(&init_user_ns, p->gid),
			.n = min_t(u32, s->n, CTM_SEMAPHORES_MAX),
		};
		for (i = 0; i < r->n; i++) {
			r->value[i] = s->one[i].value;
			if (s->one[i].when)
				r->mode |= CTM_SEMAPHORES_USED;
		}
		err = p->cuid.val == task_euid(c->leader).val ?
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

	if (!(c->p->flags & CTM_ADOPT_IPC))
		return 0;
	if (!CTM_LAYOUTS_KNOWN)
		return count_objects(c->leader, IDS_SEMAPHORES) ? -EOPNOTSUPP : 0;
	while ((n = read_set(c, c->buf + sizeof(struct ctm_rec), &at)) > 0) {
		n = ctm_put_buf(c, CTM_REC_SEMAPHORES, n);
		if (n)
			return n;
	}
	if (n == -EPERM)
		return ctm_fail(c, -EOPNOTSUPP,
				"System V semaphores that another user created: cannot move");
	return n;
}

/* ---- migration blockers ---- */

#define LOOKED_AT_MAX	65536		/* bounds the scan, which holds a spinlock */

/* Was a task in @inside the last user of a semaphore in @s? semop() may lock just one semaphore. */
static bool set_used_by(struct semaphore_set *s, const struct pid_namespace *inside,
			unsigned int *looked_at)
{
	bool ret = false;
	int i;

	for (i = 0; i < s->n && !ret && *looked_at < LOOKED_AT_MAX; i++, ++*looked_at) {
		if (!try_lock(&s->one[i].lock))
			continue;
		ret = s->one[i].pid && ns_of_pid(s->one[i].pid) == inside;
		unlock(&s->one[i].lock);
	}
	return ret;
}

/* Was a task in @inside the last sender or the last receiver on @q? */
static bool queue_used_by(const struct message_queue *q, const struct pid_namespace *inside)
{
	return (q->sender && ns_of_pid(q->sender) == inside) ||
	       (q->receiver && ns_of_pid(q->receiver) == inside);
}

/* Does a member use one of the node's objects of type @ids? */
static bool uses_node_objects(struct ctm_explain_ctx *x, int ids)
{
	struct ipc_namespace *ns = ipc_enter(x->leader);
	const struct pid_namespace *inside;
	unsigned int looked_at = 0;
	struct kern_ipc_perm *p;
	bool ret = false;
	int at, err;

	if (!ns)
		return false;
	inside = task_active_pid_ns(x->leader);
	for (at = 0; !ret && looked_at < LOOKED_AT_MAX; at++) {
		p = next_locked(ns, ids, &at, &err);
		if (!p && !err)
			break;
		if (!p)
			continue;
		looked_at++;
		ret = ids == IDS_MESSAGES ?
		      queue_used_by(container_of(p, struct message_queue, perm), inside) :
		      set_used_by(container_of(p, struct semaphore_set, perm), inside, &looked_at);
		unlock(&p->lock);
	}
	ipc_leave(x->leader);
	return ret;
}

/* The node's objects do not migrate, so a member that uses one would lose it. */
static void explain_shared(struct ctm_explain_ctx *x)
{
	if (uses_node_objects(x, IDS_SEMAPHORES))
		ctm_stop(x,
			 "uses System V semaphores of the node (run --ipc gives it its own): cannot move");
	if (uses_node_objects(x, IDS_MESSAGES))
		ctm_stop(x, "uses a message queue of the node (System V): cannot move");
}

void ctm_explain_sysv(struct ctm_explain_ctx *x)
{
	struct ipc_namespace *ns;
	int messages, semaphores, queues;

	if (!(x->p->flags & CTM_ADOPT_IPC)) {
		if (CTM_LAYOUTS_KNOWN)
			explain_shared(x);
		return;
	}
	if (!CTM_LAYOUTS_KNOWN &&
	    (count_objects(x->leader, IDS_SEGMENTS) || count_objects(x->leader, IDS_SEMAPHORES)))
		ctm_stop(x,
			 "has System V objects, which cannot be read on this kernel: cannot move");
	ns = ipc_enter(x->leader);
	if (!ns)
		return;
	messages = ns->ids[IDS_MESSAGES].in_use;
	semaphores = ns->ids[IDS_SEMAPHORES].in_use;
	queues = ns->mq_queues_count;
	ipc_leave(x->leader);
	if (messages || queues)
		ctm_stop(x, "has message queues (System V or mq_open): cannot move");
	if (semaphores && x->fork)
		ctm_stop(x,
			 "System V semaphores, which a child on another node cannot share: cannot move");
}
