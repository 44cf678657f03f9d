// SPDX-License-Identifier: GPL-2.0
/*
 * The claims of processes on the node's System V objects; see sysv.h.
 *
 * An object without a claim stays at home, and each use on a remote host recalls the process. A
 * claim that cannot be recorded therefore costs only time.
 *
 * The lock of the xarray protects all claims. It nests inside the locks of the objects.
 */
#include <linux/bitfield.h>
#include <linux/cred.h>
#include <linux/hash.h>
#include <linux/kprobes.h>
#include <linux/nsproxy.h>
#include <linux/pid_namespace.h>
#include <linux/random.h>
#include <linux/sched/task.h>
#include <linux/sched/task_stack.h>
#include <linux/slab.h>
#include <linux/xarray.h>

#include "base/redirect.h"
#include "compat/compat.h"
#include "core/image.h"
#include "process/sysv.h"

#define CLAIMS_MAX	4096u		/* for each process */
#define IPCGETS_MAX	256		/* calls at once */
#define ID_TRIES	16
#define SEQUENCES	126
#define INDEX_MASK	0xffffff	/* of an id, with the boot option ipcmni_extend */
#define INDEX_MASK_OLD	0x7fff		/* without it */

struct claim {
	struct ctm_process *p;		/* holds no reference; see ctm_ipc_forget() */
	kuid_t creator;			/* the id may pass to another user's object */
	bool shared, lent;
	unsigned long attached;		/* how often @p had a segment attached when it was lent */
	bool dormant;			/* @p has only created it; it stays at home */
	u64 lost_with;			/* a process; @p is NULL from then on */
	bool told;			/* ctm_ipc_next_lost() has returned it */
};

static DEFINE_XARRAY(claims);
static unsigned int lost_claims;

static_assert(CTM_IPC_SEMAPHORES == CTM_HOMEFS_SEMAPHORES);
static_assert(CTM_IPC_SEGMENTS == CTM_HOMEFS_SEGMENT);

/* Never 0. */
static unsigned long key_of(enum ctm_ipc_kind kind, int id)
{
	return (kind + 1ul) << 32 | (u32)id;
}

static enum ctm_ipc_kind kind_of(unsigned long key)
{
	return (key >> 32) - 1;
}

struct ipc_namespace *ctm_ipc_node(void)
{
	return init_task.nsproxy->ipc_ns;
}

struct kern_ipc_perm *ctm_ipc_find(struct ipc_namespace *ns, enum ctm_ipc_kind kind, int id)
{
	struct kern_ipc_perm *o = idr_find(&ns->ids[kind].ipcs_idr, id & INDEX_MASK_OLD);

	if (!o || o->id != id)
		o = idr_find(&ns->ids[kind].ipcs_idr, id & INDEX_MASK);
	return o && o->id == id && !READ_ONCE(o->deleted) ? o : NULL;
}

/* Does the object exist? Unless @c is NULL, it must be one that this claim can mean. */
static bool exists(unsigned long key, const struct claim *c)
{
	const struct kern_ipc_perm *o;
	bool ret;

	rcu_read_lock();
	o = ctm_ipc_find(ctm_ipc_node(), kind_of(key), (u32)key);
	ret = o && (!c || uid_eq(o->cuid, c->creator));
	rcu_read_unlock();
	return ret;
}

static void drop_claim(unsigned long key, struct claim *c)
{
	if (c->p)
		c->p->ipc_claims--;
	else
		WRITE_ONCE(lost_claims, lost_claims - 1);
	__xa_erase(&claims, key);
	kfree(c);
}

/* Drop the claims of @p: all of them, or those on objects that have been removed. */
static void drop_claims(struct ctm_process *p, bool all)
{
	unsigned long key;
	struct claim *c;

	xa_for_each(&claims, key, c)
		if (c->p == p && (all || !exists(key, c)))
			drop_claim(key, c);
}

static struct claim *find_claim(unsigned long key)
{
	struct claim *c = xa_load(&claims, key);

	if (!c || (exists(key, c) && (!c->p || !READ_ONCE(c->p->ended))))
		return c;
	drop_claim(key, c);
	return NULL;
}

static struct claim *add_claim(struct ctm_process *p, unsigned long key, kuid_t creator)
{
	struct claim *c;

	if (!kref_read(&p->ref))	/* ctm_ipc_forget() may have run */
		return NULL;
	/* One dump can ask for millions of claims, and each search would be in vain. */
	if (p->ipc_claims == CLAIMS_MAX && get_jiffies_64() - p->ipc_full_at > HZ) {
		drop_claims(p, false);
		p->ipc_full_at = p->ipc_claims == CLAIMS_MAX ? get_jiffies_64() : 0;
	}
	c = p->ipc_claims < CLAIMS_MAX ? kzalloc(sizeof(*c), GFP_NOWAIT | __GFP_NOWARN) : NULL;
	if (!c || __xa_insert(&claims, key, c, GFP_NOWAIT | __GFP_NOWARN)) {
		kfree(c);
		return NULL;
	}
	c->p = p;
	c->creator = creator;
	p->ipc_claims++;
	return c;
}

/*
 * Was the last user of @o, or else the creator of a segment, a task in @ns? Another object that
 * nobody has used gives @if_new.
 */
static bool is_last_in(struct kern_ipc_perm *o, enum ctm_ipc_kind kind,
		       const struct pid_namespace *ns, bool if_new)
{
	struct ctm_ipc_segment *segment = container_of(o, struct ctm_ipc_segment, perm);
	struct ctm_ipc_set *set = container_of(o, struct ctm_ipc_set, perm);
	struct ctm_ipc_queue *queue = container_of(o, struct ctm_ipc_queue, perm);
	bool ret;

	spin_lock(&o->lock);
	if (o->deleted) {
		ret = false;
	} else if (kind == CTM_IPC_SEGMENTS) {
		ret = ns_of_pid(segment->last ?: segment->creator) == ns;
	} else if (kind == CTM_IPC_MESSAGES) {
		ret = ctm_ipc_is_made_by_job(o->id) &&
		      (queue->sender ? ns_of_pid(queue->sender) == ns : if_new) &&
		      (!queue->receiver || ns_of_pid(queue->receiver) == ns);
	} else {
		spin_lock(&set->one[0].lock);
		ret = set->one[0].pid ? ns_of_pid(set->one[0].pid) == ns : if_new;
		spin_unlock(&set->one[0].lock);
	}
	spin_unlock(&o->lock);
	return ret;
}

/* Did the current task's user create @o, and was its last user a task of the same capsule? */
static bool is_unused(struct kern_ipc_perm *o, enum ctm_ipc_kind kind)
{
	return CTM_LAYOUTS_KNOWN && uid_eq(o->cuid, current_euid()) &&
	       is_last_in(o, kind, task_active_pid_ns(current), true);
}

/* A call that the kernel is going to deny must not disturb another user's process. */
static bool may_use(const struct kern_ipc_perm *o, umode_t rights)
{
	const struct cred *c = current_cred();

	if (uid_eq(c->euid, o->uid) || uid_eq(c->euid, o->cuid))
		return true;
	if (c->user_ns == &init_user_ns && (cap_raised(c->cap_effective, CAP_IPC_OWNER) ||
					    cap_raised(c->cap_effective, CAP_SYS_ADMIN)))
		return true;
	return READ_ONCE(o->mode) & rights &
	       (in_group_p(o->gid) || in_group_p(o->cgid) ? 0070 : 0007);
}

/* Another user who can only read a segment must not end the moves and checkpoints of its job. */
static bool is_onlooker(const struct kern_ipc_perm *o, enum ctm_ipc_kind kind)
{
	return kind == CTM_IPC_SEGMENTS && !may_use(o, 0222);
}

static void note_shared(struct ctm_process *p, unsigned long key)
{
	unsigned long *slot, *end = p->ipc_shared + ARRAY_SIZE(p->ipc_shared);

	for (slot = p->ipc_shared; slot < end; slot++)
		if (*slot == key)
			return;
	for (slot = p->ipc_shared; slot < end && *slot && exists(*slot, NULL); slot++)
		;
	if (slot < end)
		WRITE_ONCE(*slot, key);
	else
		set_bit(kind_of(key), &p->ipc_overflow);
}

struct ctm_process *ctm_ipc_use(struct ctm_process *p, enum ctm_ipc_kind kind, int id)
{
	unsigned long key = key_of(kind, id);
	struct ctm_process *borrower = NULL;
	struct kern_ipc_perm *o;
	struct claim *c;
	bool unused;

	if (!p && !xa_load(&claims, key))
		return NULL;
	o = ctm_ipc_find(ctm_ipc_node(), kind, id);
	if (!o || !may_use(o, 0777))
		return NULL;
	unused = p && is_unused(o, kind);
	xa_lock(&claims);
	c = find_claim(key);
	if (c && c->dormant && c->p != p) {
		drop_claim(key, c);
		c = NULL;
	}
	if (c)
		c->dormant = false;
	else if (unused)
		c = add_claim(p, key, o->cuid);
	if (c && !c->p) {
		borrower = ERR_PTR(-EIDRM);
	} else if (c && c->p != p) {
		if (!is_onlooker(o, kind)) {
			c->shared = true;
			note_shared(c->p, key);
		}
		if (READ_ONCE(c->p->here) && !READ_ONCE(c->p->under_way))
			c->lent = false;
		borrower = c->lent ? c->p : NULL;
	}
	if (p && (!c || c->p != p || c->shared || kind == CTM_IPC_MESSAGES))
		note_shared(p, key);
	xa_unlock(&claims);
	return borrower;
}

void ctm_ipc_attached(struct ctm_process *p, int id)
{
	unsigned long key = key_of(CTM_IPC_SEGMENTS, id);
	struct kern_ipc_perm *o;

	rcu_read_lock();
	o = ctm_ipc_find(ctm_ipc_node(), CTM_IPC_SEGMENTS, id);
	xa_lock(&claims);
	if (o && from_kuid(&init_user_ns, o->cuid) == READ_ONCE(p->uid) && !find_claim(key))
		add_claim(p, key, o->cuid);
	xa_unlock(&claims);
	rcu_read_unlock();
}

void ctm_ipc_restored_queue(struct ctm_process *p, int id)
{
	unsigned long key = key_of(CTM_IPC_MESSAGES, id);
	struct kern_ipc_perm *o;
	struct claim *c;

	rcu_read_lock();
	o = ctm_ipc_find(ctm_ipc_node(), CTM_IPC_MESSAGES, id);
	xa_lock(&claims);
	c = find_claim(key);
	if (c && c->p && c->p->gpid == p->gpid && !c->shared)	/* it was parked */
		drop_claim(key, c);
	if (o && __kuid_val(o->cuid) == READ_ONCE(p->uid) && !find_claim(key))
		add_claim(p, key, o->cuid);
	note_shared(p, key);
	xa_unlock(&claims);
	rcu_read_unlock();
}

/* A restorer that has filled @o counts as a user. */
static bool was_used(struct kern_ipc_perm *o, enum ctm_ipc_kind kind)
{
	if (kind == CTM_IPC_SEGMENTS)
		return READ_ONCE(container_of(o, struct ctm_ipc_segment, perm)->last);
	return READ_ONCE(container_of(o, struct ctm_ipc_set, perm)->one[0].pid);
}

/* Return false if there is no memory for the claim. */
static bool add_created(struct ctm_process *p, enum ctm_ipc_kind kind, struct kern_ipc_perm *o)
{
	unsigned long key = key_of(kind, o->id);
	bool done = true;

	xa_lock(&claims);
	if (!find_claim(key)) {
		struct claim *c = add_claim(p, key, o->cuid);

		if (c)
			c->dormant = !was_used(o, kind);
		done = c || p->ipc_claims == CLAIMS_MAX;
	}
	xa_unlock(&claims);
	return done;
}

static int note_created(struct ctm_process *p, enum ctm_ipc_kind kind,
			const struct pid_namespace *ns)
{
	struct kern_ipc_perm *o;
	int i, err = 0;

	rcu_read_lock();
	idr_for_each_entry(&ctm_ipc_node()->ids[kind].ipcs_idr, o, i)
		if (from_kuid(&init_user_ns, o->cuid) == READ_ONCE(p->uid) &&
		    is_last_in(o, kind, ns, false) && !add_created(p, kind, o))
			err = -ENOMEM;
	rcu_read_unlock();
	return err;
}

int ctm_ipc_note_created(struct ctm_process *p, const struct pid_namespace *ns)
{
	return note_created(p, CTM_IPC_SEGMENTS, ns) ?: note_created(p, CTM_IPC_SEMAPHORES, ns);
}

/* A semaphore set does not record its creator. One that nobody has used yet counts as new. */
static int ipcget_ends(struct kretprobe_instance *ri, struct pt_regs *regs)
{
	const struct pt_regs *a = task_pt_regs(current);
	bool is_queue = (u32)a->orig_ax == __NR_msgget;
	int id = regs_return_value(regs);
	struct kern_ipc_perm *o = NULL;
	struct ctm_process *p;

	if (id < 0 || (!is_queue && (u32)a->orig_ax != __NR_semget) ||
	    ((int)a->di != IPC_PRIVATE && !((is_queue ? a->si : a->dx) & IPC_CREAT)) ||
	    current->nsproxy->ipc_ns != ctm_ipc_node())
		return 0;
	rcu_read_lock();
	p = ctm_process_under(current);
	if (p && is_queue)	/* no queue migrates, so the process must stay with this one */
		ctm_ipc_use(p, CTM_IPC_MESSAGES, id);
	else if (p)
		o = ctm_ipc_find(ctm_ipc_node(), CTM_IPC_SEMAPHORES, id);
	if (o && is_unused(o, CTM_IPC_SEMAPHORES))
		add_created(p, CTM_IPC_SEMAPHORES, o);
	rcu_read_unlock();
	return 0;
}

/* The system call itself has a redirect, which should have its address to itself. */
static struct kretprobe ipcget_probe = {
	.kp.symbol_name	= "ipcget",
	.handler	= ipcget_ends,
	.maxactive	= IPCGETS_MAX,
};

/* The kernel holds the lock of @segment while it prints a line, so nobody else sees the change. */
struct shown {
	struct ctm_ipc_segment *segment;
	unsigned long attached;
};

/* Scripts remove the segments for which ipcs(1) shows no attachment. */
static int show_begins(struct kretprobe_instance *ri, struct pt_regs *regs)
{
	struct ctm_ipc_segment *s = (struct ctm_ipc_segment *)regs->si;
	unsigned long key = key_of(CTM_IPC_SEGMENTS, s->perm.id), attached = 0;
	const struct claim *c;

	rcu_read_lock();
	xa_lock(&claims);
	c = xa_load(&claims, key);
	if (c && c->p && c->lent && !READ_ONCE(c->p->ended) && uid_eq(s->perm.cuid, c->creator) &&
	    (!READ_ONCE(c->p->here) || READ_ONCE(c->p->under_way)) &&
	    ctm_ipc_find(ctm_ipc_node(), CTM_IPC_SEGMENTS, s->perm.id) == &s->perm)
		attached = c->attached;
	xa_unlock(&claims);
	rcu_read_unlock();
	if (attached <= s->attached)
		return 1;
	*(struct shown *)ri->data = (struct shown){ s, s->attached };
	s->attached = attached;
	return 0;
}

static int show_ends(struct kretprobe_instance *ri, struct pt_regs *regs)
{
	const struct shown *before = (const struct shown *)ri->data;

	before->segment->attached = before->attached;
	return 0;
}

static struct kretprobe show_probe = {
	.kp.symbol_name	= "sysvipc_shm_proc_show",
	.entry_handler	= show_begins,
	.handler	= show_ends,
	.data_size	= sizeof(struct shown),
};

/*
 * Each boot and each node counts ids from 0, so a job that returns or is restored would find those
 * of its objects taken. This sets what /proc/sys/kernel/shm_next_id does. The kernel holds
 * ids->rwsem, so no other task can get that id.
 */
static int choose_id(struct kprobe *kp, struct pt_regs *regs)
{
	struct ipc_ids *ids = (struct ipc_ids *)regs->di, *node = ctm_ipc_node()->ids;
	unsigned int tries;

	if (ids < node || ids > &node[CTM_IPC_SEGMENTS])
		return 0;
	rcu_read_lock();
	tries = ctm_process_under(current) ? ID_TRIES : 0;
	for (; tries && ids->next_id < 0; tries--) {
		u32 index = CTM_IPC_INDEX_FIRST + get_random_u32() % CTM_IPC_INDEXES;
		u32 sequence = 1 + get_random_u32() % SEQUENCES;

		if (!idr_find(&ids->ipcs_idr, index))
			ids->next_id = sequence << CTM_IPC_SEQUENCE_SHIFT | index;
	}
	rcu_read_unlock();
	return 0;
}
NOKPROBE_SYMBOL(choose_id);

CTM_DEFINE_REDIRECTS(id_probe, CTM_PROBE("ipc_addid", choose_id));

/*
 * The objects outlive the module, and so must their loans. While it is not loaded, a lent object
 * has no permissions, and the loan takes the place of its change time. No user can set that time.
 */
#define LOAN_MODE	GENMASK_ULL(8, 0)
#define LOAN_ATTACHED	GENMASK_ULL(21, 9)
#define LOAN_BORROWER	GENMASK_ULL(63, 22)

static u64 borrower_of(const struct ctm_process *p)
{
	return BIT_ULL(32) | hash_64(p->gpid, 32);	/* ctime(3) still accepts the result */
}

static time64_t *change_time(struct kern_ipc_perm *o, enum ctm_ipc_kind kind)
{
	return kind == CTM_IPC_SEGMENTS ? &container_of(o, struct ctm_ipc_segment, perm)->times[2] :
					  &container_of(o, struct ctm_ipc_set, perm)->when;
}

static void store_loan(struct kern_ipc_perm *o, enum ctm_ipc_kind kind, struct ctm_process *unused)
{
	const struct claim *c = find_claim(key_of(kind, o->id));

	if (!c || !c->p || !c->lent || ctm_process_is_parked(c->p))
		return;
	*change_time(o, kind) = FIELD_PREP(LOAN_BORROWER, borrower_of(c->p)) |
				FIELD_PREP(LOAN_ATTACHED, c->attached) | (o->mode & LOAN_MODE);
	o->mode &= ~LOAN_MODE;
}

static void load_loan(struct kern_ipc_perm *o, enum ctm_ipc_kind kind, struct ctm_process *p)
{
	u64 loan = *change_time(o, kind);
	struct claim *c;

	if (FIELD_GET(LOAN_BORROWER, loan) != borrower_of(p))
		return;
	c = add_claim(p, key_of(kind, o->id), o->cuid);
	if (!c)
		return;
	c->lent = true;
	c->attached = FIELD_GET(LOAN_ATTACHED, loan);
	o->mode |= loan & LOAN_MODE;
	*change_time(o, kind) = ktime_get_real_seconds();
}

/* Call @fn for each segment and semaphore set of the node, with it and the claims locked. */
static void each_lendable(void (*fn)(struct kern_ipc_perm *o, enum ctm_ipc_kind kind,
				     struct ctm_process *p), struct ctm_process *p)
{
	static const enum ctm_ipc_kind kinds[] = { CTM_IPC_SEMAPHORES, CTM_IPC_SEGMENTS };
	struct kern_ipc_perm *o;
	int i, k;

	for (k = 0; CTM_LAYOUTS_KNOWN && k < ARRAY_SIZE(kinds); k++) {
		rcu_read_lock();
		idr_for_each_entry(&ctm_ipc_node()->ids[kinds[k]].ipcs_idr, o, i) {
			spin_lock(&o->lock);
			xa_lock(&claims);
			if (!o->deleted)
				fn(o, kinds[k], p);
			xa_unlock(&claims);
			spin_unlock(&o->lock);
		}
		rcu_read_unlock();
	}
}

void ctm_ipc_load_loans(struct ctm_process *p)
{
	if (!READ_ONCE(p->ended))
		each_lendable(load_loan, p);
}

static bool ipcget_probed, show_probed;

int ctm_ipc_init(void)
{
	ctm_redirects_try(&id_probe, "new System V objects", "a job may find their ids taken");
	ipcget_probed = !register_kretprobe(&ipcget_probe);
	if (!ipcget_probed)
		pr_notice("continuum: cannot probe semget(2): a checkpoint lacks semaphores that were never used\n");
	show_probed = CTM_LAYOUTS_KNOWN && !register_kretprobe(&show_probe);
	if (CTM_LAYOUTS_KNOWN && !show_probed)
		pr_notice("continuum: cannot probe /proc/sysvipc/shm: ipcs does not count remote jobs\n");
	return 0;
}

void ctm_ipc_exit(void)
{
	each_lendable(store_loan, NULL);
	ctm_redirects_unregister(&id_probe);
	if (show_probed)
		unregister_kretprobe(&show_probe);
	if (ipcget_probed)
		unregister_kretprobe(&ipcget_probe);
}

/* Context: under rcu_read_lock(). */
static unsigned long count_attachments(int id)
{
	struct kern_ipc_perm *o = ctm_ipc_find(ctm_ipc_node(), CTM_IPC_SEGMENTS, id);

	return o ? READ_ONCE(container_of(o, struct ctm_ipc_segment, perm)->attached) : 0;
}

bool ctm_ipc_owned(struct ctm_process *p, enum ctm_ipc_kind kind, int id, bool lend,
		   bool checkpoint)
{
	struct claim *c;
	bool ret;

	xa_lock(&claims);
	c = xa_load(&claims, key_of(kind, id));
	ret = c && c->p == p && !c->shared && (checkpoint || !c->dormant) &&
	      exists(key_of(kind, id), c);
	if (ret && lend) {
		c->lent = true;
		c->attached = kind == CTM_IPC_SEGMENTS ? count_attachments(id) : 0;
	}
	xa_unlock(&claims);
	return ret;
}

/* Return the key of an object that the user of @p has created, or 0. */
static unsigned long find_of_user(const struct ctm_process *p, enum ctm_ipc_kind kind)
{
	const struct kern_ipc_perm *o;
	unsigned long key = 0;
	int i;

	rcu_read_lock();
	idr_for_each_entry(&ctm_ipc_node()->ids[kind].ipcs_idr, o, i)
		if (__kuid_val(o->cuid) == READ_ONCE(p->uid))
			key = key_of(kind, o->id);
	rcu_read_unlock();
	return key;
}

static bool is_idle_queue(struct ctm_process *p, unsigned long key)
{
	const struct kern_ipc_perm *o = NULL;
	const struct ctm_ipc_queue *q;
	bool ret;

	rcu_read_lock();
	if (kind_of(key) == CTM_IPC_MESSAGES &&
	    ctm_ipc_owned(p, CTM_IPC_MESSAGES, key, false, true))
		o = ctm_ipc_find(ctm_ipc_node(), CTM_IPC_MESSAGES, key);
	q = container_of(o, struct ctm_ipc_queue, perm);
	ret = o && !READ_ONCE(q->count) && __kuid_val(o->cuid) == READ_ONCE(p->uid) &&
	      READ_ONCE(q->bytes) <= ctm_ipc_node()->msg_ctlmnb;
	rcu_read_unlock();
	return ret;
}

int ctm_ipc_shared(struct ctm_process *p, int *id, bool checkpoint)
{
	unsigned long key = 0;
	unsigned int i;

	for (i = 0; !key && i < ARRAY_SIZE(p->ipc_shared); i++) {
		key = READ_ONCE(p->ipc_shared[i]);
		if (key && (!exists(key, NULL) || (checkpoint && is_idle_queue(p, key))))
			key = 0;
	}
	for_each_set_bit(i, &p->ipc_overflow, CTM_IPC_SEGMENTS + 1)
		key = key ?: find_of_user(p, i);
	*id = (u32)key;
	return key ? (int)kind_of(key) : -ENOENT;
}

bool ctm_ipc_needs_originals(const struct ctm_process *p)
{
	const struct kern_ipc_perm *o;
	const struct claim *c;
	unsigned long key;
	bool ret = false;

	if (!READ_ONCE(p->ipc_claims))
		return false;
	rcu_read_lock();
	xa_lock(&claims);
	xa_for_each(&claims, key, c) {
		o = c->p == p ? ctm_ipc_find(ctm_ipc_node(), kind_of(key), (u32)key) : NULL;
		ret |= o && (c->dormant || o->key != IPC_PRIVATE);
	}
	xa_unlock(&claims);
	rcu_read_unlock();
	return ret;
}

bool ctm_ipc_return(struct ctm_process *p, u32 kind, int id, bool test)
{
	struct claim *c;
	bool ret;

	xa_lock(&claims);
	c = xa_load(&claims, key_of(kind, id));
	ret = c && c->p == p && c->lent && !READ_ONCE(p->here) && exists(key_of(kind, id), c);
	if (ret && !test)
		c->lent = false;
	xa_unlock(&claims);
	return ret;
}

bool ctm_ipc_abandon(struct ctm_process *p)
{
	unsigned long key;
	struct claim *c;
	bool any = false;

	if (!READ_ONCE(p->ipc_claims) || READ_ONCE(p->ended))
		return false;
	xa_lock(&claims);
	xa_for_each(&claims, key, c) {
		if (c->p != p || !c->lent || !exists(key, c))
			continue;
		p->ipc_claims--;
		c->p = NULL;
		c->lost_with = p->gpid;
		WRITE_ONCE(lost_claims, lost_claims + 1);
		any = true;
	}
	xa_unlock(&claims);
	return any;
}

bool ctm_ipc_any_lost(void)
{
	return READ_ONCE(lost_claims);
}

bool ctm_ipc_next_lost(u32 *kind, u64 *id, u64 *gpid)
{
	unsigned long key;
	struct claim *c;

	if (!ctm_ipc_any_lost())
		return false;
	xa_lock(&claims);
	xa_for_each(&claims, key, c) {
		if (c->p)
			continue;
		if (!c->told && exists(key, c)) {
			c->told = true;
			*kind = kind_of(key);
			*id = (u32)key;
			*gpid = c->lost_with;
			break;
		}
		drop_claim(key, c);
	}
	xa_unlock(&claims);
	return c;
}

void ctm_ipc_forget(struct ctm_process *p)
{
	xa_lock(&claims);
	if (p->ipc_claims)
		drop_claims(p, true);
	xa_unlock(&claims);
}
