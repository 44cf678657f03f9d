// SPDX-License-Identifier: GPL-2.0
/*
 * Names a process in messages and events.
 */
#include <linux/cred.h>
#include <linux/fs.h>
#include <linux/kernel.h>

#include "base/events.h"
#include "base/node.h"
#include "net/peers.h"
#include "process/format.h"
#include "process/registry.h"

const char *ctm_gpid_text(u64 gpid, char buf[CTM_GPID_TEXT])
{
	struct ctm_forward f;

	ctm_forward_get(gpid, &f);
	if (!f.tenure)
		ctm_peer_name(f.home, f.issuer);
	snprintf(buf, CTM_GPID_TEXT, "%s.%u", f.issuer, CTM_GPID_SEQ(gpid));
	return buf;
}

void ctm_event_process(u32 type, u64 gpid, u32 node, const char *text)
{
	/* A signal counts against its sender. */
	struct ctm_process *p = type == CTM_NL_EV_PROCESS_SIGNALLED ? NULL : ctm_process_find(gpid);
	u32 uid = p ? READ_ONCE(p->uid) : from_kuid(&init_user_ns, current_uid());
	char name[CTM_NAME_MAX];

	ctm_process_put(p);
	ctm_peer_name(node, name);
	ctm_event_send(type, gpid, uid, node, name, text);
}

/* Only root can give a file this name in log_dir. */
bool ctm_is_log_of(u64 gpid, const struct dentry *dentry)
{
	char name[CTM_GPID_TEXT + 1];
	const struct inode *dir;
	bool roots;

	rcu_read_lock();
	dir = d_inode_rcu(READ_ONCE(dentry->d_parent));
	roots = dir && uid_eq(dir->i_uid, GLOBAL_ROOT_UID) && !(dir->i_mode & 0022);
	rcu_read_unlock();
	snprintf(name, sizeof(name), "%pd", dentry);
	return roots && !strcmp(name, ctm_gpid_string(gpid));
}
