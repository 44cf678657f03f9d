/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores credentials.
 *
 * creds_own() records the keeper's capabilities.  They are then given up in two steps:
 *
 * 1. creds_assume() runs before any file is opened.  It switches to the process's ids and
 *    file-related capabilities, and keeps the others for restoring thread ids, limits and
 *    priorities.  creds_bare() and creds_again() disable those around every use of a path.
 * 2. creds_drop() drops the rest, in each thread, just before the final wait.
 *
 * Neither step grants a capability that the keeper lacks.
 */
#include "restore.h"
#include <asm/errno.h>
#include <linux/capability.h>
#include <linux/prctl.h>
#include <linux/securebits.h>

#define CAP(c)		(1ull << (c))
#define CAP_FILES	(CAP(CAP_CHOWN) | CAP(CAP_DAC_OVERRIDE) | CAP(CAP_DAC_READ_SEARCH) | \
			 CAP(CAP_FOWNER) | CAP(CAP_FSETID) | CAP(CAP_MKNOD) | \
			 CAP(CAP_LINUX_IMMUTABLE) | CAP(CAP_MAC_OVERRIDE))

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

void creds_take(struct restore *r, const struct ctm_rec_creds *rec)
{
	if (rec->ngroups > CTM_GROUPS_MAX)
		restore_fail(r, EBADMSG, "credentials: %u groups", rec->ngroups);
	r->creds = restore_keep(r, rec, sizeof(*rec) + rec->ngroups * 4);
}

/* Shrink the bounding set to the image's, and return what remains. */
static __u64 bounds_drop(struct restore *r)
{
	__u64 drop = r->cap_bounds & ~r->creds->cap_bset;

	for (unsigned int cap = 0; cap < 64; cap++)
		if (drop & CAP(cap))
			restore_must(r, sys_prctl(PR_CAPBSET_DROP, cap, 0, 0, 0),
				     "credentials: bounding set");
	return r->cap_bounds & ~drop;
}

static void ids_set(struct restore *r)
{
	const struct ctm_rec_creds *c = r->creds;

	restore_must(r, SYS(setgroups, c->ngroups, c->groups), "credentials: setgroups");
	restore_must(r, SYS(setresgid, c->rgid, c->egid, c->sgid), "credentials: gid %u", c->egid);
	restore_must(r, SYS(setresuid, c->ruid, c->euid, c->suid), "credentials: uid %u", c->euid);
	SYS(setfsgid, c->fsgid);
	SYS(setfsuid, c->fsuid);
	/* These calls return only the previous id, so call them again to check. */
	if ((__u32)SYS(setfsgid, -1) != c->fsgid || (__u32)SYS(setfsuid, -1) != c->fsuid)
		restore_fail(r, EPERM, "credentials: file system ids");
}

void creds_assume(struct restore *r)
{
	const struct ctm_rec_creds *c = r->creds;
	__u64 bounds = bounds_drop(r);
	struct caps caps = {
		.permitted = r->cap_own,
		.effective = r->cap_own & (~CAP_FILES | c->cap_effective),
		.inheritable = c->cap_inheritable & (bounds | r->cap_inheritable),
	};

	ids_set(r);
	/*
	 * With fs.suid_dumpable=1 the owner could trace a thread that has dropped its capabilities.
	 */
	restore_must(r, sys_prctl(PR_SET_DUMPABLE, 0, 0, 0, 0), "credentials: dumpable");
	sys_prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0);
	restore_must(r, caps_set(&caps), "credentials: capset");
	for (unsigned int cap = 0; cap < 64; cap++)
		if (c->cap_ambient & caps.inheritable & c->cap_permitted & r->cap_own & CAP(cap))
			restore_must(r, sys_prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, cap, 0, 0),
				     "credentials: ambient capability %u", cap);
}

/*
 * Permission checks on open must see the process's capabilities only.  Some files, such as
 * /proc/PID/mem, check capabilities outside CAP_FILES.
 */
static void effective_set(struct restore *r, __u64 effective)
{
	struct caps caps;

	restore_must(r, caps_get(&caps), "credentials: capget");
	caps.effective = effective & caps.permitted;
	restore_must(r, caps_set(&caps), "credentials: capset");
}

void creds_bare(struct restore *r)
{
	effective_set(r, r->creds->cap_effective);
}

void creds_full(struct restore *r)
{
	effective_set(r, r->cap_own);
}

void creds_again(struct restore *r)
{
	effective_set(r, r->cap_own & (~CAP_FILES | r->creds->cap_effective));
}

void creds_drop(struct restore *r)
{
	const struct ctm_rec_creds *c = r->creds;
	struct caps caps;

	restore_must(r, caps_get(&caps), "credentials: capget");
	restore_must(r, sys_prctl(PR_SET_SECUREBITS, c->securebits, 0, 0, 0),
		     "credentials: securebits %x", c->securebits);
	caps.permitted = c->cap_permitted & r->cap_own;
	caps.effective = c->cap_effective & caps.permitted;
	restore_must(r, caps_set(&caps), "credentials: capset");
}
