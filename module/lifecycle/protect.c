// SPDX-License-Identifier: GPL-2.0
/*
 * CTM_IOC_PROTECT: the module's part in "run --protect". continuumd and its helpers do the rest.
 *
 * The home node has the original of a process's struct ctm_protection. The host asks for it before
 * each checkpoint and reports to it afterwards. Home answers only the current host, so a copy that
 * was given up cannot add a checkpoint, and learns here that it is outdated.
 *
 * A restart keeps the registry entry, with its deputy and its waiters. The process then arrives
 * like one that returns home; see checkpoint/restore.c.
 */
#include <linux/random.h>
#include <linux/uaccess.h>

#include "lifecycle/internal.h"
#include "lifecycle/location.h"
#include "lifecycle/protect.h"
#include "lifecycle/record.h"
#include "net/peers.h"
#include "process/format.h"
#include "process/permit.h"
#include "process/sysv.h"
#include "process/vanished.h"
#include "remote/file.h"
#include "remote/homefs.h"
#include "remote/journal.h"

#define ASK_MS		5000

void ctm_protect_begin(struct ctm_process *p, u32 interval_ms)
{
	u64 id = get_random_u64();

	spin_lock(&p->lock);
	if (interval_ms && !ctm_process_is_protected(p))
		p->protection = (struct ctm_protection){
			.id = id, .interval_ms = interval_ms, .uid = p->uid,
			.flags = p->last_child ? CTM_PROTECTION_FORKED : 0,
		};
	spin_unlock(&p->lock);
}

/* ---- a lost host ---- */

static void begin_restart(struct ctm_process *p, bool undone)
{
	bool first;

	if (!ctm_process_is_protected(p)) {
		ctm_exit_lost(p);
		return;
	}
	spin_lock(&p->lock);
	first = !p->ended && !p->here && !p->restarting && (p->host_boot || p->unconfirmed);
	if (first) {
		p->epoch += 2 * CTM_EPOCH_LAG;
		p->lost = (struct ctm_lost_copy){
			.node = p->host, .epoch = p->epoch - 1, .boot = p->host_boot,
			.silent_ns = p->silent_ns, .undone = undone,
		};
		p->silent_ns = 0;
		p->host = ctm_node_id();
		p->host_boot = 0;
		p->leaving_to = 0;
		p->unconfirmed = false;
		p->entry &= ~CTM_ENTRY_UNSURE;
		p->entry |= CTM_ENTRY_SUPERSEDES;
		p->restarting = true;
		p->protection.restarts++;
		p->protection.restarted_ns = ktime_get_real_ns();
		snprintf(p->protection.problem, sizeof(p->protection.problem),
			 "%s, and it is being restarted",
			 undone ? "its home has lost its changes to files" : "its host is lost");
	}
	spin_unlock(&p->lock);
	if (!first)
		return;
	if (ctm_ipc_abandon(p))
		ctm_homefs_wake();
	ctm_record_changed(p);
	ctm_record_hurry(p);
	ctm_process_settle(p, 0);	/* to kill the old copy, if its node answers */
}

void ctm_protect_lost(struct ctm_process *p)
{
	begin_restart(p, false);
}

void ctm_protect_undone(struct ctm_process *p)
{
	begin_restart(p, true);
}

static void set_forked(struct ctm_process *p, bool forked)
{
	spin_lock(&p->lock);
	p->protection.flags &= ~CTM_PROTECTION_FORKED;
	p->protection.flags |= forked ? CTM_PROTECTION_FORKED : 0;
	ctm_record_changed(p);
	spin_unlock(&p->lock);
}

/* A process runs one fork at a time. */
int ctm_protect_forks(struct ctm_process *p, bool *is_first)
{
	int err;

	if (!ctm_process_is_protected(p) || READ_ONCE(p->protection.flags) & CTM_PROTECTION_FORKED)
		return 0;
	set_forked(p, true);
	err = ctm_record_sync(p);
	*is_first = !err;
	if (!err)
		return 0;
	ctm_protect_unfork(p);
	return err == -ETIME ? -ETIMEDOUT : -EROFS;
}

void ctm_protect_unfork(struct ctm_process *p)
{
	set_forked(p, false);
}

static int give_up(struct ctm_process *p, const struct ctm_protection *new)
{
	static const struct ctm_exit_report lost = { .status = SIGKILL, .end = CTM_END_HOST_LOST };
	bool waits;

	spin_lock(&p->lock);
	waits = p->restarting && !p->ended;
	if (waits)
		memcpy(p->protection.problem, new->problem, sizeof(new->problem));
	spin_unlock(&p->lock);
	if (!waits)
		return -EINVAL;
	ctm_event_process(CTM_NL_EV_PROCESS_UNPROTECTED, p->gpid, p->lost.node, new->problem);
	ctm_exit_record(p, &lost, p->lost.node);
	WRITE_ONCE(p->restarting, false);
	return 0;
}

/* ---- reports ---- */

/* Apply a report to this node's copy, and tell of a change between protected and not. */
static void take_report(struct ctm_process *p, u32 op, const struct ctm_protection *new, u32 host)
{
	const char *problem = op == CTM_PROTECT_PROBLEM ? new->problem : "";
	struct ctm_protection *own = &p->protection;
	bool changed;

	spin_lock(&p->lock);
	changed = strcmp(own->problem, problem) || (op == CTM_PROTECT_SAVED && !own->saved_ns);
	strscpy(own->problem, problem, sizeof(own->problem));
	if (op == CTM_PROTECT_SAVED) {
		own->saved_ns = new->saved_ns;
		own->serial = new->serial;
		/* The host knew of the kill when the checkpoint began, so the signal was lost. */
		own->flags &= ~(new->flags & CTM_PROTECTION_KILLED);
		own->restarts = min(own->restarts, new->restarts);
		memcpy(own->block, new->block, sizeof(own->block));
	}
	spin_unlock(&p->lock);
	if (changed && problem[0])
		ctm_event_process(CTM_NL_EV_PROCESS_UNPROTECTED, p->gpid, host, problem);
	else if (changed)
		ctm_event_process(CTM_NL_EV_PROCESS_PROTECT, p->gpid, host, "it has a checkpoint");
}

static int check_sender(struct ctm_process *p, u32 from, u32 epoch)
{
	int err = 0;

	spin_lock(&p->lock);
	if (p->ended)
		err = -ESRCH;
	else if (from == ctm_node_id() && !(p->protection.flags & CTM_PROTECTION_PLACES))
		err = 0;		/* CTM_DUTY_PREPARE may report a problem */
	else if (epoch > p->epoch)
		err = -EAGAIN;		/* the report of its arrival is still to come */
	else if (epoch < p->epoch || from != p->host)
		err = -ESTALE;
	else
		p->silent_ns = 0;
	spin_unlock(&p->lock);
	return err;
}

/* A home that has lost its disk learns from the host what it needs for a restart. */
static void adopt_protection(struct ctm_process *p, const struct ctm_protect_call *c)
{
	spin_lock(&p->lock);
	if (!p->protection.id) {
		p->protection = c->protection;
		p->confinement = c->confinement;
	}
	spin_unlock(&p->lock);
}

/* The host does not know of a miss, so its checkpoints lack CTM_ADOPT_FILE_LOSS. */
static void note_miss(struct ctm_process *p)
{
	bool missed = ctm_vanished_is_missed(p);

	spin_lock(&p->lock);
	if (missed)
		p->protection.flags |= CTM_PROTECTION_MISSED;
	else if (!(p->flags & CTM_ADOPT_FILE_LOSS))	/* that is all that a boot leaves of it */
		p->protection.flags &= ~CTM_PROTECTION_MISSED;
	spin_unlock(&p->lock);
}

int ctm_serve_protect(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	struct ctm_protect_call call = *(const struct ctm_protect_call *)req, *c = &call;
	struct ctm_protect_reply *reply = resp;
	struct ctm_process *p = ctm_process_find(c->gpid);
	int err = p && ctm_process_is_home(p) ? check_sender(p, from, c->epoch) : -ESRCH;

	c->protection.problem[sizeof(c->protection.problem) - 1] = 0;
	*resp_len = 0;
	if (err)
		goto out;
	adopt_protection(p, c);
	if (c->op == CTM_PROTECT_SAVED)
		note_miss(p);
	if (c->op != CTM_PROTECT_GET) {
		take_report(p, c->op, &c->protection, from);
		ctm_record_changed(p);
	}
	/* The host drops older checkpoints by this answer, and a restart counts from it. */
	if (c->op != CTM_PROTECT_PROBLEM)
		err = ctm_record_sync(p);
	spin_lock(&p->lock);
	reply->protection = p->protection;
	spin_unlock(&p->lock);
	reply->is_outdated = READ_ONCE(p->checkpoint_outdated);
	ctm_rfiles_check_offsets(p);
	reply->home_ns = ktime_get_boottime_ns();
	*resp_len = sizeof(*reply);
out:
	ctm_process_put(p);
	return err;
}

static void describe_misfit(struct ctm_process *p, char why[CTM_REASON_MAX])
{
	struct ctm_peer_info home;

	why[0] = 0;
	if (!ctm_process_is_home(p) && !ctm_peer_by_id(ctm_home_of(p->gpid), &home))
		ctm_abi_may_send(&home.abi, READ_ONCE(p->flags), why);
}

static int ask_home(struct ctm_process *p, struct ctm_protect *arg)
{
	struct ctm_protect_call c = {
		.gpid = p->gpid, .epoch = arg->entry.epoch, .op = arg->op,
		.protection = arg->entry.protection,
	};
	struct ctm_protect_reply reply;
	bool home = ctm_process_is_home(p);
	size_t len = sizeof(reply);
	int err;

	if (!home && c.epoch != READ_ONCE(p->epoch))
		return -ESTALE;
	if (arg->op == CTM_PROTECT_GET)
		c.protection = p->protection;
	c.confinement = p->confinement;
	err = ctm_rpc(ctm_home_of(p->gpid), CTM_RPC_PROTECT, &c, sizeof(c), &reply, &len, ASK_MS);
	if (!home && (err == -ESTALE || err == -ESRCH || err == -EAGAIN))
		ctm_process_settle(p, 0);
	else if (!home && (c.op == CTM_PROTECT_PROBLEM || (c.op == CTM_PROTECT_SAVED && !err)))
		take_report(p, arg->op, &c.protection, ctm_node_id());
	if (err || len != sizeof(reply))
		return err ?: -EPROTO;
	reply.protection.problem[sizeof(reply.protection.problem) - 1] = 0;
	spin_lock(&p->lock);
	if (!home)
		p->protection = reply.protection;
	arg->node = p->lost.undone ? ctm_node_id() : p->lost.node;
	arg->silent_ns = p->lost.silent_ns;
	spin_unlock(&p->lock);
	arg->count = reply.is_outdated;
	arg->home_ns = reply.home_ns;
	describe_misfit(p, arg->text);
	ctm_record_describe(p, &arg->entry);
	return 0;
}

int ctm_protect_ask_to_keep(struct ctm_process *p)
{
	struct ctm_protect_call c = {
		.gpid = p->gpid, .epoch = READ_ONCE(p->epoch), .op = CTM_PROTECT_GET,
		.protection = p->protection, .confinement = p->confinement,
	};
	struct ctm_protect_reply reply;
	size_t len = sizeof(reply);
	int err;

	if (ctm_protection_restarts(&c.protection) && !READ_ONCE(p->last_child))
		return -ESTALE;
	/* Without a permit, the home could still act on the fence after its answer. */
	if (!ctm_permit_valid())
		return -EAGAIN;
	err = ctm_process_tell_home(p) ?:
	      ctm_rpc(ctm_home_of(p->gpid), CTM_RPC_PROTECT, &c, sizeof(c), &reply, &len, ASK_MS);
	if (err == -ESRCH || err == -EEXIST)
		return -ESTALE;
	if (err || len != sizeof(reply))
		return err ?: -EPROTO;
	return ctm_protection_restarts(&reply.protection) ? -ESTALE : 0;
}

/* ---- the ioctl ---- */

/* After a lapse of its permit, the home needs a claim to thaw a copy, here or on a host. */
static bool needs_claim(struct ctm_process *p)
{
	return (READ_ONCE(p->here) || READ_ONCE(p->host) != ctm_node_id()) &&
	       ctm_permit_valid() && !ctm_permit_allows(p);
}

static enum ctm_protect_duty duty_of(struct ctm_process *p)
{
	u32 place = READ_ONCE(p->protection.flags) & CTM_PROTECTION_PLACES;

	if (!ctm_process_is_protected(p))
		return 0;
	if (READ_ONCE(p->ended))
		return place & CTM_PROTECTION_IN_DIR ? CTM_DUTY_REMOVE : 0;
	if (READ_ONCE(p->restarting))
		return CTM_DUTY_RESTART;
	if (ctm_process_is_home(p) && !place)
		return CTM_DUTY_PREPARE;
	if (ctm_process_is_home(p) && place & CTM_PROTECTION_IN_DIR && needs_claim(p))
		return CTM_DUTY_CLAIM;
	return READ_ONCE(p->here) ? CTM_DUTY_SAVE : ctm_process_is_home(p) ? CTM_DUTY_JOURNAL : 0;
}

static bool has_duty(struct ctm_process *p, void *arg)
{
	return duty_of(p);
}

static int list_duties(struct ctm_protect *arg)
{
	struct ctm_duty __user *to = u64_to_user_ptr(arg->list);
	struct ctm_process **v;
	unsigned int i, n = ctm_process_collect(has_duty, NULL, &v);
	int err = 0;

	for (i = 0; !err && i < min(n, arg->count); i++) {
		struct ctm_duty d = {
			.gpid = v[i]->gpid, .epoch = READ_ONCE(v[i]->epoch),
			.uid = READ_ONCE(v[i]->protection.uid), .duty = duty_of(v[i]),
		};

		err = copy_to_user(to + i, &d, sizeof(d)) ? -EFAULT : 0;
	}
	ctm_process_collect_put(v, n);
	arg->count = n;
	return err;
}

static int set_place(struct ctm_process *p, u32 flags)
{
	spin_lock(&p->lock);
	p->protection.flags &= ~CTM_PROTECTION_PLACES;
	p->protection.flags |= flags & CTM_PROTECTION_PLACES;
	spin_unlock(&p->lock);
	ctm_record_changed(p);
	return 0;
}

static int take_stream(struct ctm_process *p, struct ctm_protect *arg)
{
	struct file *f = READ_ONCE(p->restarting) ? ctm_rfiles_stream(p, arg) : ERR_PTR(-EINVAL);

	return ctm_give_descriptor(f, &arg->fd);
}

static int describe_output(struct ctm_process *p, struct ctm_protect *arg)
{
	if (!READ_ONCE(p->restarting))
		return -EINVAL;
	/* A restart that has failed may have installed its own pipe. */
	if ((arg->ino != p->streams[1].ino && arg->ino != p->former_output) ||
	    ctm_journal_output(p, arg->handle, &arg->saved))
		return -ENOENT;
	spin_lock(&p->lock);
	arg->lost = p->output;
	p->former_output = arg->ino;
	spin_unlock(&p->lock);
	return 0;
}

static int call_on_process(struct ctm_process *p, struct ctm_protect *arg)
{
	switch (arg->op) {
	case CTM_PROTECT_GET:
	case CTM_PROTECT_SAVED:
	case CTM_PROTECT_PROBLEM:
		return ask_home(p, arg);
	case CTM_PROTECT_ENTRY:
		arg->count = READ_ONCE(p->held);
		ctm_record_describe(p, &arg->entry);
		return 0;
	case CTM_PROTECT_PLACE:
		return ctm_process_is_home(p) ? set_place(p, arg->entry.protection.flags) : -EINVAL;
	case CTM_PROTECT_STREAM:
		return take_stream(p, arg);
	case CTM_PROTECT_OUTPUT:
		return describe_output(p, arg);
	case CTM_PROTECT_GIVE_UP:
		return give_up(p, &arg->entry.protection);
	case CTM_PROTECT_STINT:
		arg->count = ctm_permit_stint();
		return ctm_permit_valid() ? 0 : -EAGAIN;
	case CTM_PROTECT_CLAIMED:
		if (!ctm_process_is_home(p))
			return -ESTALE;
		ctm_permit_confirm(p, arg->count);
		return 0;
	case CTM_PROTECT_OUTDATED:
		WRITE_ONCE(p->checkpoint_outdated, arg->count);
		return 0;
	case CTM_PROTECT_REPEATS:
		spin_lock(&p->lock);
		p->protection.flags |= CTM_PROTECTION_REPEATS;
		spin_unlock(&p->lock);
		ctm_record_changed(p);
		return 0;
	case CTM_PROTECT_RESTARTED:
	case CTM_PROTECT_NOTE:
		ctm_event_process(arg->op == CTM_PROTECT_NOTE ? CTM_NL_EV_PROCESS_PROTECT :
				  CTM_NL_EV_PROCESS_RESTARTED, p->gpid, ctm_node_id(), arg->text);
		return 0;
	}
	return -EINVAL;
}

int ctm_protect_call(struct ctm_protect *arg)
{
	struct ctm_process *p;
	int err;

	if (!capable(CAP_SYS_ADMIN))
		return -EPERM;
	if (!ctm_node_is_up())
		return -ENETDOWN;
	arg->text[sizeof(arg->text) - 1] = 0;
	arg->entry.protection.problem[sizeof(arg->entry.protection.problem) - 1] = 0;
	if (arg->op == CTM_PROTECT_LIST)
		return list_duties(arg);
	p = ctm_process_find(arg->gpid);
	/* continuumd also tells by a note why it has suspended a process. */
	err = p && (ctm_process_is_protected(p) || arg->op == CTM_PROTECT_NOTE) ?
	      call_on_process(p, arg) : -ESRCH;
	ctm_process_put(p);
	return err;
}
