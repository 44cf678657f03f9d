// SPDX-License-Identifier: GPL-2.0
/*
 * Credentials. The image holds one set, the leader's, which all threads of all members must share.
 *
 * The kernel replaces a task's credentials and never modifies them, so a reference keeps them
 * stable.
 */
#include <linux/cred.h>
#include <linux/fs.h>
#include <linux/fs_struct.h>
#include <linux/key.h>
#include <linux/mount.h>
#include <linux/sched.h>
#include <linux/sched/task.h>
#include <linux/security.h>
#include <linux/user_namespace.h>

#include "compat/compat.h"
#include "dump/internal.h"
#include "dump/landlock.h"
#include "remote/file.h"

static bool creds_equal(const struct cred *a, const struct cred *b)
{
	if (a == b)
		return true;
	if (a->group_info != b->group_info &&
	    (a->group_info->ngroups != b->group_info->ngroups ||
	     memcmp(a->group_info->gid, b->group_info->gid,
		    a->group_info->ngroups * sizeof(kgid_t))))
		return false;
	return uid_eq(a->uid, b->uid) && uid_eq(a->euid, b->euid) &&
	       uid_eq(a->suid, b->suid) && uid_eq(a->fsuid, b->fsuid) &&
	       gid_eq(a->gid, b->gid) && gid_eq(a->egid, b->egid) &&
	       gid_eq(a->sgid, b->sgid) && gid_eq(a->fsgid, b->fsgid) &&
	       a->securebits == b->securebits &&
	       ctm_cap_u64(a->cap_inheritable) == ctm_cap_u64(b->cap_inheritable) &&
	       ctm_cap_u64(a->cap_permitted) == ctm_cap_u64(b->cap_permitted) &&
	       ctm_cap_u64(a->cap_effective) == ctm_cap_u64(b->cap_effective) &&
	       ctm_cap_u64(a->cap_bset) == ctm_cap_u64(b->cap_bset) &&
	       ctm_cap_u64(a->cap_ambient) == ctm_cap_u64(b->cap_ambient);
}

/* Do all live threads of @leader have credentials equal to @cred? */
static bool threads_share_creds(struct task_struct *leader, const struct cred *cred)
{
	struct task_struct *t;
	bool ret = true;

	rcu_read_lock();
	for_each_thread(leader, t) {
		if (!(t->flags & PF_EXITING) && !creds_equal(__task_cred(t), cred)) {
			ret = false;
			break;
		}
	}
	rcu_read_unlock();
	return ret;
}

/*
 * A Landlock domain is stored in the credentials, where only Landlock can read it. But a domain
 * that restricts files also forbids remounting, and the LSM hook for that has no side effects.
 */
static bool in_sandbox(const struct cred *cred)
{
	const struct cred *own = override_creds(cred);
	int err = security_sb_remount(init_task.fs->root.mnt->mnt_sb, NULL);

	revert_creds(own);
	return err;
}

#define CREDS_AT_ONCE	32

/* Get references to the credentials of a batch of threads, from index @from. Returns the count. */
static unsigned int get_thread_creds(struct task_struct *leader, unsigned int from,
				     const struct cred **v)
{
	struct task_struct *t;
	unsigned int n = 0;

	rcu_read_lock();
	for_each_thread(leader, t) {
		if (from) {
			from--;
			continue;
		}
		if (n == CREDS_AT_ONCE)
			break;
		v[n++] = get_cred_rcu(__task_cred(t));
	}
	rcu_read_unlock();
	return n;
}

/*
 * Other Landlock sandboxes cannot be probed. landlock.c only records that one was created in the
 * capsule. A task in it must have no_new_privs, which cannot be cleared, unless the sandbox was
 * created with CAP_SYS_ADMIN.
 */
static bool perhaps_in_sandbox(const struct ctm_explain_ctx *x)
{
	struct task_struct *t;
	bool any = READ_ONCE(x->p->landlock_used_by_admin);

	if (any || !(READ_ONCE(x->p->landlock_used) || ctm_landlock_blind()))
		return any;
	rcu_read_lock();
	for_each_thread(x->leader, t)
		any = any || (!(t->flags & PF_EXITING) && task_no_new_privs(t));
	rcu_read_unlock();
	return any;
}

/* Check every thread, because each can create its own sandbox. */
static void explain_sandbox(struct ctm_explain_ctx *x)
{
	const struct cred *v[CREDS_AT_ONCE];
	unsigned int i, n, from = 0;
	bool any = false;

	do {
		n = get_thread_creds(x->leader, from, v);
		for (i = 0; i < n; i++) {
			any = any || (v[i] && in_sandbox(v[i]));
			put_cred(v[i]);
		}
		from += n;
	} while (n && !any);
	if (any)
		ctm_stop(x, "is in a sandbox (Landlock): cannot move");
	else if (perhaps_in_sandbox(x))
		ctm_stop(x, "may be in %s: cannot move", ctm_landlock_blind() ?
			 "a sandbox (Landlock), which cannot be detected without kprobes" :
			 "the sandbox (Landlock) that a process in its capsule created");
}

#ifdef CONFIG_KEYS
/* Per-user keyrings belong to the node, like its files, and do not prevent a migration. */
static bool holds_keys(const struct key *ring)
{
	return ring && !test_bit(KEY_FLAG_UID_KEYRING, &ring->flags) &&
	       READ_ONCE(ring->keys.nr_leaves_on_tree);
}

static bool has_own_keys(const struct cred *cred, const struct cred *keeper, bool fork)
{
	if (!fork && (holds_keys(cred->thread_keyring) || holds_keys(cred->process_keyring)))
		return true;
	return cred->session_keyring != keeper->session_keyring &&
	       holds_keys(cred->session_keyring);
}
#else
static bool has_own_keys(const struct cred *cred, const struct cred *keeper, bool fork)
{
	return false;
}
#endif

/*
 * A restored process inherits the keeper's LSM profile and keyrings. It would escape from a profile
 * of its own, and it would lose its own keys.
 */
static void explain_profile_and_keys(struct ctm_explain_ctx *x)
{
	struct task_struct *keeper, *t;
	bool confined = false, keys = false;

	rcu_read_lock();
	keeper = ctm_keeper_rcu(x->top);
	for_each_thread(x->leader, t) {
		if (!keeper || t->flags & PF_EXITING || (x->fork && t != x->leader))
			continue;
		confined = confined || !ctm_same_label(t, keeper);
		keys = keys || has_own_keys(__task_cred(t), __task_cred(keeper), x->fork);
	}
	rcu_read_unlock();
	if (confined)
		ctm_stop(x, "is confined by a profile of its own (AppArmor, SELinux): cannot move");
	if (keys)
		ctm_stop(x, "has keys in a keyring of its own (keyctl): cannot move");
}

/* The image has no place for a member's credentials if they differ from the leader's. */
static void explain_member(struct ctm_explain_ctx *x, const struct cred *cred)
{
	const struct cred *top = get_task_cred(x->top);

	if (!creds_equal(cred, top))
		ctm_stop(x, "has other credentials than the first process: cannot move");
	put_cred(top);
}

void ctm_explain_creds(struct ctm_explain_ctx *x)
{
	const struct cred *cred = get_task_cred(x->leader);

	if (cred->user_ns != &init_user_ns)
		ctm_stop(x, "is in a user namespace: cannot move");
	if (cred->group_info->ngroups > CTM_GROUPS_MAX)
		ctm_stop(x, "is in %d groups: at most %u can move", cred->group_info->ngroups,
			 CTM_GROUPS_MAX);
	if (!x->fork && !threads_share_creds(x->leader, cred))
		ctm_stop(x, "its threads have different credentials: cannot move");
	/* On a remote host, all its files would come from a server that runs as the user. */
	if (ctm_homefs(x->p, x->fork, x->checkpoint) && x->at_home &&
	    (!ctm_cred_one_identity(cred) || !cap_isclear(cred->cap_permitted)))
		ctm_stop(x,
			 "is set-user-ID or has capabilities, and was started with --home-fs: cannot move");
	if (x->leader != x->top)
		explain_member(x, cred);
	explain_sandbox(x);
	explain_profile_and_keys(x);
	put_cred(cred);
}

bool ctm_may_read(const struct ctm_files *t, const struct file *f)
{
	struct ctm_idmap *idmap = ctm_mnt_idmap(f->f_path.mnt);
	struct inode *inode = file_inode(f);
	const struct cred *cred, *own;
	const struct ctm_open *o;
	bool ret;

	if (f->f_mode & FMODE_READ)
		return true;
	ctm_each_open(o, t, inode)
		if (o->file->f_mode & FMODE_READ)
			return true;
	cred = get_task_cred(t->tree->m[0].leader);
	own = override_creds(cred);
	ret = inode_owner_or_capable(idmap, inode) ||
	      (!ctm_fs_users(inode->i_sb) && !inode_permission(idmap, inode, MAY_READ));
	revert_creds(own);
	put_cred(cred);
	return ret;
}

static u32 uid_of(kuid_t uid)
{
	return from_kuid(&init_user_ns, uid);
}

static u32 gid_of(kgid_t gid)
{
	return from_kgid(&init_user_ns, gid);
}

/* If only some threads have no_new_privs, seccomp.c records it per thread. */
static bool all_no_new_privs(const struct ctm_dump *c)
{
	unsigned int i;

	for (i = 0; i < c->ntasks; i++)
		if (!task_no_new_privs(c->tasks[i]))
			return false;
	return true;
}

int ctm_dump_creds(struct ctm_dump *c)
{
	struct ctm_rec_creds *r = c->buf + sizeof(struct ctm_rec);
	const struct cred *cred = get_task_cred(c->leader);
	u32 i, n = min_t(u32, cred->group_info->ngroups, CTM_GROUPS_MAX);

	*r = (struct ctm_rec_creds) {
		.ruid = uid_of(cred->uid), .euid = uid_of(cred->euid),
		.suid = uid_of(cred->suid), .fsuid = uid_of(cred->fsuid),
		.rgid = gid_of(cred->gid), .egid = gid_of(cred->egid),
		.sgid = gid_of(cred->sgid), .fsgid = gid_of(cred->fsgid),
		.cap_inheritable = ctm_cap_u64(cred->cap_inheritable),
		.cap_permitted = ctm_cap_u64(cred->cap_permitted),
		.cap_effective = ctm_cap_u64(cred->cap_effective),
		.cap_bset = ctm_cap_u64(cred->cap_bset),
		.cap_ambient = ctm_cap_u64(cred->cap_ambient),
		.securebits = cred->securebits,
		.no_new_privs = all_no_new_privs(c),
		.ngroups = n,
	};
	for (i = 0; i < n; i++)
		r->groups[i] = gid_of(cred->group_info->gid[i]);
	put_cred(cred);
	return ctm_put_buf(c, CTM_REC_CREDS, struct_size(r, groups, n));
}
