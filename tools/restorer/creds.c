/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Credentials and capabilities of the restorer.
 *
 * The restorer starts with the keeper's credentials. As soon as it has the CREDS record, it takes
 * the program's IDs and effective capabilities, so the kernel checks permissions, quotas and
 * limits as the program's own. Only CAPS_KEPT stay permitted beyond that, and creds_raise() makes
 * one of them effective for the calls that need it. Each thread gives them up with creds_drop()
 * before the last wait. The program never gets a capability that the keeper lacks.
 *
 * If the image has several sets of credentials, the restorer must switch between them. All its
 * capabilities then stay permitted, and the steps that cannot be undone wait for creds_drop().
 */
#include "common/bounding_set.h"
#include "restore.h"
#include <asm/errno.h>
#include <linux/prctl.h>
#include <linux/securebits.h>

#define CAP(c)		(1ull << (c))
#define CAPS_KEPT ( \
	CAP(CAP_CHECKPOINT_RESTORE) |	/* PIDs, System V IDs, /proc/PID/exe */ \
	CAP(CAP_CHOWN) |		/* the owner of a pseudoterminal */ \
	CAP(CAP_DAC_OVERRIDE) |		/* its own files in /proc, as it is not dumpable */ \
	CAP(CAP_IPC_OWNER) |		/* its own System V objects, whatever their mode */ \
	CAP(CAP_SYS_ADMIN) |		/* seccomp filters, terminal input */ \
	CAP(CAP_SYS_NICE) |		/* priorities */ \
	CAP(CAP_SYS_RESOURCE))		/* hard limits, oom_score_adj */

struct caps {
	__u64 effective, permitted, inheritable;
};

static long caps_get(struct caps *c)
{
	struct __user_cap_header_struct h = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct d[2] = { 0 };
	long ret = SYS(capget, &h, d);

	c->effective = d[0].effective | (__u64)d[1].effective << 32;
	c->permitted = d[0].permitted | (__u64)d[1].permitted << 32;
	c->inheritable = d[0].inheritable | (__u64)d[1].inheritable << 32;
	return ret;
}

static long caps_set(const struct caps *c)
{
	struct __user_cap_header_struct h = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct d[2] = {
		{ c->effective, c->permitted, c->inheritable },
		{ c->effective >> 32, c->permitted >> 32, c->inheritable >> 32 },
	};

	return SYS(capset, &h, d);
}

void creds_bounds(struct restore *r)
{
	__u64 has = 0;

	for (unsigned int cap = 0; cap < 64; cap++) {
		long ret = sys_prctl(PR_CAPBSET_READ, cap, 0, 0, 0);

		if (ret < 0)		/* past the last capability */
			break;
		has |= ret ? CAP(cap) : 0;
	}
	r->cap_bounds = has;
}

void creds_own(struct restore *r)
{
	struct caps caps;

	restore_must(r, caps_get(&caps), "credentials: capget");
	r->cap_own = caps.permitted;
	r->cap_inheritable = caps.inheritable;
	/* Keep the capabilities when the ids change.  They are set explicitly later. */
	restore_must(r, sys_prctl(PR_SET_SECUREBITS, SECBIT_NO_SETUID_FIXUP, 0, 0, 0),
		     "credentials: securebits");
}

/* Shrink the bounding set to the image's, and return what remains. */
static __u64 bounds_drop(struct restore *r, const struct ctm_rec_creds *c)
{
	__u64 drop = r->cap_bounds & ~c->cap_bset;

	restore_must(r, bounding_set_drop(drop), "credentials: bounding set");
	return r->cap_bounds & ~drop;
}

static void ids_set(struct restore *r, const struct ctm_rec_creds *c)
{
	restore_must(r, SYS(setgroups, c->ngroups, c->groups), "credentials: setgroups");
	restore_must(r, SYS(setresgid, c->rgid, c->egid, c->sgid), "credentials: gid %u", c->egid);
	restore_must(r, SYS(setresuid, c->ruid, c->euid, c->suid), "credentials: uid %u", c->euid);
	SYS(setfsgid, c->fsgid);
	SYS(setfsuid, c->fsuid);
	/* These calls return only the previous id, so call them again to check. */
	if ((__u32)SYS(setfsgid, -1) != c->fsgid || (__u32)SYS(setfsuid, -1) != c->fsuid)
		restore_fail(r, EPERM, "credentials: file system ids");
	/* With fs.suid_dumpable=1 the owner could trace a thread without capabilities. */
	restore_must(r, sys_prctl(PR_SET_DUMPABLE, 0, 0, 0, 0), "credentials: dumpable");
}

static void effective_set(struct restore *r, __u64 raised)
{
	struct caps caps = {
		.permitted = r->nsets > 1 ? r->cap_own :
			     (r->creds->cap_permitted | CAPS_KEPT) & r->cap_own,
		.inheritable = r->cap_inheritable,
	};

	caps.effective = (r->creds->cap_effective | raised) & caps.permitted;
	restore_must(r, caps_set(&caps), "credentials: capset");
}

void creds_raise(struct restore *r, unsigned int cap)
{
	effective_set(r, CAP(cap));
}

void creds_lower(struct restore *r)
{
	effective_set(r, 0);
}

/* Set what cannot be undone, while all capabilities are effective.  Return the inheritable set. */
static __u64 limits_set(struct restore *r, const struct ctm_rec_creds *c)
{
	struct caps caps = {
		.permitted = r->cap_own,
		.effective = r->cap_own,
		.inheritable = c->cap_inheritable,
	};

	restore_try(r, sys_prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0),
		    "credentials: ambient capabilities");
	caps.inheritable &= bounds_drop(r, c) | r->cap_inheritable;
	if (caps.inheritable != r->cap_inheritable)
		restore_must(r, caps_set(&caps), "credentials: capset");
	for (unsigned int cap = 0; cap < 64; cap++)
		if (c->cap_ambient & caps.inheritable & c->cap_permitted & r->cap_own & CAP(cap))
			restore_must(r, sys_prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, cap, 0, 0),
				     "credentials: ambient capability %u", cap);
	restore_must(r, sys_prctl(PR_SET_SECUREBITS, c->securebits, 0, 0, 0),
		     "credentials: securebits %x", c->securebits);
	return caps.inheritable;
}

void creds_take(struct restore *r, const struct ctm_rec_creds *rec)
{
	if (rec->ngroups > CTM_GROUPS_MAX || r->nsets == CTM_CREDS_MAX)
		restore_fail(r, EBADMSG, "credentials: too many groups or sets");
	r->sets[r->nsets++] = restore_keep(r, rec, sizeof(*rec) + rec->ngroups * 4);
}

void creds_select(struct restore *r, const struct ctm_rec_use_creds *rec)
{
	if (rec->set >= r->nsets)
		restore_fail(r, EBADMSG, "credentials: set %u", rec->set);
	r->selected = rec->set;
}

void creds_use(struct restore *r, unsigned int set)
{
	if (r->creds == r->sets[set])
		return;
	if (r->creds)
		effective_set(r, ~0ull);
	r->creds = r->sets[set];
	ids_set(r, r->creds);
	if (r->nsets == 1)
		r->cap_inheritable = limits_set(r, r->creds);
	creds_lower(r);
}

void creds_member(struct restore *r)
{
	r->own = r->selected;
	creds_use(r, r->own);
	if (r->creds->loginuid != r->sets[0]->loginuid)
		task_loginuid(r, r->pid, r->creds->loginuid);
}

void creds_thread(struct restore *r, unsigned int from, unsigned int to, __u32 tid)
{
	if (from == to)
		return;
	if (r->sets[to]->loginuid != r->sets[from]->loginuid)
		task_loginuid(r, tid, r->sets[to]->loginuid);
	effective_set(r, ~0ull);
	ids_set(r, r->sets[to]);
}

void creds_drop(struct restore *r, unsigned int set)
{
	const struct ctm_rec_creds *c = r->sets[set];
	struct caps caps = {
		.permitted = c->cap_permitted & r->cap_own,
		.effective = c->cap_effective & r->cap_own,
		.inheritable = r->cap_inheritable,
	};

	if (r->nsets > 1) {
		effective_set(r, ~0ull);
		caps.inheritable = limits_set(r, c);
	}
	restore_must(r, caps_set(&caps), "credentials: capset");
}
