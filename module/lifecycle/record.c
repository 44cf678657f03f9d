// SPDX-License-Identifier: GPL-2.0
/*
 * The durable record: continuumd saves changed registry entries, and loads them after a reboot.
 *
 * The record may lag behind, but it obeys three rules:
 *
 * - A process is on the recorded host or on the recorded destination, because a consent is saved
 *   before it is given. So a process that neither of them has is lost.
 * - A host forgets an exit only when the home node has saved it.
 * - An operator's decision is saved before it is confirmed.
 *
 * Hosts report the rest when the home node returns; see location.c.
 *
 * record_lock protects the state of this file. It nests inside all other locks.
 */
#include <linux/fs.h>
#include <linux/slab.h>
#include <linux/uaccess.h>

#include "lifecycle/internal.h"
#include "lifecycle/location.h"
#include "lifecycle/record.h"
#include "net/peers.h"
#include "process/format.h"
#include "process/gpid.h"
#include "process/servers.h"
#include "process/sysv.h"
#include "process/vanished.h"
#include "remote/deputy.h"
#include "remote/file.h"
#include "remote/file_log.h"
#include "signal/deliver.h"

#define SYNC_MS		2000
#define AGE_MAX_S	(366 * 24 * 3600)

static DEFINE_SPINLOCK(record_lock);
static const void *recorder;		/* the attached file, or NULL */
static LIST_HEAD(unsaved);		/* empty without a recorder */
static u64 changes, saved, wanted;	/* serial numbers: latest, on disk, awaited */
static u64 taken;			/* the serial number that the recorder has read up to */
static int failure;			/* why the last attempt to save failed, or 0 */
static DECLARE_WAIT_QUEUE_HEAD(saved_wait);
DECLARE_WAIT_QUEUE_HEAD(ctm_recorder_wait);

/* ---- changes ---- */

void ctm_record_changed(struct ctm_process *p)
{
	spin_lock(&record_lock);
	p->recorded = true;
	p->change = ++changes;
	if (recorder && list_empty(&p->unsaved)) {
		ctm_process_get(p);
		list_add_tail(&p->unsaved, &unsaved);
	}
	spin_unlock(&record_lock);
}

void ctm_record_forgotten(struct ctm_process *p)
{
	spin_lock(&p->lock);
	p->entry |= CTM_ENTRY_FORGOTTEN;
	spin_unlock(&p->lock);
	if (READ_ONCE(p->recorded))
		ctm_record_changed(p);
}

bool ctm_record_is_saved(struct ctm_process *p)
{
	return READ_ONCE(p->change) <= READ_ONCE(saved);
}

u64 ctm_record_hurry(struct ctm_process *p)
{
	u64 serial;

	spin_lock(&record_lock);
	serial = p ? p->change : changes;
	wanted = max(wanted, serial);
	spin_unlock(&record_lock);
	wake_up_all(&ctm_recorder_wait);
	return serial;
}

static int sync_state(u64 serial)
{
	int err;

	spin_lock(&record_lock);
	err = saved >= serial ? 0 : !recorder ? -ETIME : failure ?: -EAGAIN;
	spin_unlock(&record_lock);
	return err;
}

int ctm_record_sync(struct ctm_process *p)
{
	u64 serial = ctm_record_hurry(p);
	int err;

	wait_event_timeout(saved_wait, (err = sync_state(serial)) != -EAGAIN,
			   msecs_to_jiffies(SYNC_MS));
	return err == -EAGAIN ? -ETIME : err;
}

struct mark {
	struct work_struct work;
	u64 number;
	int err;
};

static void write_mark(struct work_struct *work)
{
	struct mark *m = container_of(work, struct mark, work);
	char path[sizeof(CTM_UNSURE_FILE) + 20];
	struct file *f;

	snprintf(path, sizeof(path), CTM_UNSURE_FILE "%llu", m->number);
	f = filp_open(path, O_WRONLY | O_CREAT, 0600);
	m->err = PTR_ERR_OR_ZERO(f);
	if (m->err)
		return;
	m->err = vfs_fsync(f, 0);
	filp_close(f, NULL);
}

int ctm_record_consent(struct ctm_process *p)
{
	struct mark m = {
		.number = ctm_is_rehomed(p->gpid) ? p->gpid : CTM_GPID_SEQ(p->gpid),
		.err = ctm_record_sync(p),
	};

	if (m.err != -ETIME)
		return m.err;
	/* Use a worker, so that the caller's root directory and credentials do not matter. */
	INIT_WORK_ONSTACK(&m.work, write_mark);
	schedule_work(&m.work);
	flush_work(&m.work);
	destroy_work_on_stack(&m.work);
	return !m.err || m.err == -ENOSPC ? m.err : -EUCLEAN;
}

/* ---- entries ---- */

void ctm_record_describe(struct ctm_process *p, struct ctm_entry *e)
{
	ctm_process_refresh(p);
	spin_lock(&p->lock);
	*e = (struct ctm_entry){
		.gpid = p->gpid, .family = p->family, .parent = p->parent,
		.host_boot = p->host_boot == CTM_EARLIER_BOOT ? 0 : p->host_boot,
		.take_nr = p->take_nr, .offered = p->offered,
		.state = p->entry | (p->taken ? CTM_ENTRY_TAKEN : 0), .flags = p->flags,
		.host = p->ended ? p->exit.host : p->host, .leaving_to = p->leaving_to,
		.epoch = p->epoch, .hops = p->hops, .uid = p->uid, .gid = p->gid,
		.pid_first = p->pids.first, .pid_count = p->pids.count, .pid_floor = p->pids.floor,
		.confinement = p->confinement, .protection = p->protection,
	};
	memcpy(e->comm, p->comm, sizeof(e->comm));
	if (ktime_get_seconds() < READ_ONCE(p->cached_until))
		e->state |= CTM_ENTRY_UNSYNCED;
	if (p->state == CTM_STATE_ENDED) {
		e->status = p->exit.status;
		e->end = p->exit.end;
		e->cpu_ns = p->exit.cpu_ns;
		e->age_s = (jiffies - p->ended_at) / HZ;
		e->result_len = p->exit.result_len;
		memcpy(e->result, p->exit.result, sizeof(e->result));
		memcpy(e->host_name, p->exit.host_name, sizeof(e->host_name));
	}
	spin_unlock(&p->lock);
}

static void fill_process(struct ctm_process *p, const struct ctm_entry *e)
{
	p->parent = e->parent;
	p->take_nr = e->take_nr;
	p->offered = e->offered;
	p->entry = e->state & ~(CTM_ENTRY_TAKEN | CTM_ENTRY_FORGOTTEN | CTM_ENTRY_UNSYNCED);
	p->taken = e->state & CTM_ENTRY_TAKEN;
	p->flags = e->flags & CTM_ADOPT_FLAGS;
	p->host = e->host;
	p->host_boot = e->host_boot ?: CTM_EARLIER_BOOT;
	p->leaving_to = e->leaving_to;
	p->epoch = e->epoch;
	p->hops = e->hops;
	p->uid = e->uid;
	p->gid = e->gid;
	p->pids = (struct ctm_pid_range){ e->pid_first, e->pid_count, e->pid_floor };
	p->confinement = e->confinement;
	p->protection = e->protection;
	p->protection.problem[CTM_PROBLEM_MAX - 1] = 0;
	p->recorded = true;
	p->loaded = true;
	p->was_late = e->state & CTM_ENTRY_LATE;
	memcpy(p->comm, e->comm, sizeof(p->comm) - 1);
	if (e->end) {
		p->state = CTM_STATE_ENDED;
		p->ended = !(e->state & CTM_ENTRY_HELD);
		p->ended_at = jiffies - min_t(u64, e->age_s, AGE_MAX_S) * HZ;
		p->exit.status = e->status;
		p->exit.end = e->end;
		p->exit.cpu_ns = e->cpu_ns;
		p->exit.host = e->host;
		p->exit.result_len = min_t(u32, e->result_len, CTM_RESULT_MAX);
		memcpy(p->exit.result, e->result, sizeof(e->result));
		memcpy(p->exit.host_name, e->host_name, sizeof(e->host_name) - 1);
	} else if (ctm_process_is_parked(p)) {
		p->state = CTM_STATE_SUSPENDED;
		p->host_boot = 0;
	} else {
		p->unconfirmed = true;
	}
}

static struct ctm_process *recall(const struct ctm_entry *e)
{
	struct ctm_process *p;

	if (!(e->state & CTM_ENTRY_HELD) && !ctm_is_rehomed(e->gpid))
		ctm_sequence_skip(CTM_GPID_SEQ(e->gpid));
	p = ctm_process_recall(e, fill_process);
	if (!IS_ERR(p))
		ctm_ipc_load_loans(p);
	return p;
}

void ctm_record_whose(struct ctm_process *p, struct ctm_whose *w)
{
	ctm_process_refresh(p);
	spin_lock(&p->lock);
	*w = (struct ctm_whose){
		.family = p->family, .born = p->confinement.boot, .uid = p->uid, .gid = p->gid,
		.flags = p->flags,
	};
	memcpy(w->comm, p->comm, sizeof(w->comm));
	spin_unlock(&p->lock);
}

/* The host does not know a child's parent, so the child goes to the first process of the family. */
static struct ctm_process *recall_reported(u64 gpid, const struct ctm_whose *w, u32 host)
{
	struct ctm_entry e = {
		.gpid = gpid, .family = w->family, .parent = w->family == gpid ? 0 : w->family,
		.state = CTM_ENTRY_FOUND | CTM_ENTRY_UNSURE, .flags = w->flags, .host = host,
		.uid = w->uid, .gid = w->gid, .confinement.boot = w->born,
	};
	struct ctm_process *p;

	if (w->born == ctm_node_boot() ||
	    (e.parent && ctm_sequence_where(CTM_GPID_SEQ(gpid)) == CTM_SEQUENCE_PRESENT))
		return ERR_PTR(-ESRCH);		/* it was known, and is forgotten */
	memcpy(e.comm, w->comm, sizeof(e.comm));
	p = recall(&e);
	if (!IS_ERR(p) && !e.parent)
		pr_warn_ratelimited("continuum: process %s: this node has lost its record of it; its host has reported it\n",
				    ctm_gpid_string(gpid));
	return p;
}

struct ctm_process *ctm_record_reported(u64 gpid, const struct ctm_whose *w, u32 host)
{
	struct ctm_process *p;
	int err = -EEXIST;

	if (ctm_home_of(gpid) != ctm_node_id())
		return ERR_PTR(-EAGAIN);	/* this node is going down */
	p = ctm_process_find(gpid);
	if (!p) {
		p = recall_reported(gpid, w, host);
		return p == ERR_PTR(-EEXIST) ? ERR_PTR(-EAGAIN) : p;
	}
	/* A restore gives a process a new birth. Once it has started, epochs tell the two apart. */
	if (READ_ONCE(p->forking) && !p->parent)
		err = -EAGAIN;
	else if (p->confinement.boot == w->born || p->entry & CTM_ENTRY_RESTORED)
		return p;
	ctm_process_put(p);
	return ERR_PTR(err);
}

/* ---- CTM_IOC_HOME ---- */

static int load_entry(const struct ctm_home *arg)
{
	bool adopt = arg->op == CTM_HOME_ADOPT;
	struct ctm_process *p;
	struct ctm_entry e;

	if (copy_from_user(&e, u64_to_user_ptr(arg->entries), sizeof(e)))
		return -EFAULT;
	if (!CTM_GPID_SEQ(e.gpid) || e.pid_first > PID_MAX_LIMIT || e.pid_count > PID_MAX_LIMIT ||
	    e.parent == e.gpid ||
	    (e.state & CTM_ENTRY_HELD && !e.end))
		return -EINVAL;
	if (ctm_node_is_up() != adopt)
		return adopt ? -ENETDOWN : -EBUSY;
	p = adopt ? ctm_process_recall(&e, fill_process) : recall(&e);
	if (IS_ERR(p))
		return PTR_ERR(p);
	if (e.state & CTM_ENTRY_SERVES)
		ctm_servers_changed();
	if (adopt) {
		ctm_record_changed(p);
		ctm_process_settle(p, HZ);	/* its host may have rebooted by now */
	}
	ctm_process_put(p);
	return 0;
}

static bool is_asked_for(struct ctm_process *p, void *data)
{
	const struct ctm_home *arg = data;

	return arg->gpid ? p->gpid == arg->gpid :
	       arg->serial ? ctm_home_of(p->gpid) == arg->serial : !ctm_process_is_home(p);
}

/* A boot and a new home forget what a process has missed, and which of its inputs is lost. */
static void describe_with_misses(struct ctm_process *p, struct ctm_entry *e)
{
	ctm_record_describe(p, e);
	if (ctm_vanished_is_missed(p) || ctm_rfiles_has_lost_input(p))
		e->flags |= CTM_ADOPT_FILE_LOSS;
}

static int describe_entries(struct ctm_home *arg)
{
	struct ctm_entry __user *to = u64_to_user_ptr(arg->entries);
	struct ctm_process **v;
	unsigned int i, n = ctm_process_collect(is_asked_for, arg, &v);
	int err = 0;
	struct ctm_entry e;

	arg->count = min(arg->count, n);
	for (i = 0; !err && i < arg->count; i++) {
		describe_with_misses(v[i], &e);
		err = copy_to_user(to + i, &e, sizeof(e)) ? -EFAULT : 0;
	}
	ctm_process_collect_put(v, n);
	return err;
}

static bool is_recorded(struct ctm_process *p, void *arg)
{
	return p->recorded;
}

static int attach(const void *file)
{
	struct ctm_process **v;
	unsigned int i, n;
	bool first;

	if (!ctm_node_is_up())
		return -ENETDOWN;
	spin_lock(&record_lock);
	first = !recorder;
	if (first) {
		recorder = file;
		failure = 0;
	}
	spin_unlock(&record_lock);
	if (READ_ONCE(recorder) != file)
		return -EBUSY;
	n = ctm_process_collect(is_recorded, NULL, &v);
	for (i = 0; i < n; i++) {
		ctm_record_changed(v[i]);
		if (first && v[i]->state == CTM_STATE_ENDED)
			ctm_exit_resume(v[i]);
		if (first && ctm_process_is_home(v[i]))
			ctm_process_settle(v[i], 0);
	}
	ctm_process_collect_put(v, n);
	return 0;
}

/* Return the next changed process with its reference, or NULL after setting *@serial. */
static struct ctm_process *next_unsaved(u64 *serial)
{
	struct ctm_process *p;

	spin_lock(&record_lock);
	p = list_first_entry_or_null(&unsaved, struct ctm_process, unsaved);
	if (p) {
		list_del_init(&p->unsaved);
	} else {
		taken = changes;
		*serial = changes;
	}
	spin_unlock(&record_lock);
	return p;
}

/* Exchange the reference to @p for one to the entry that belongs on record under its GPID. */
static struct ctm_process *entry_on_record(struct ctm_process *p)
{
	struct ctm_process *old;

	spin_lock(&p->lock);
	old = p->replaced;
	if (old)
		ctm_process_get(old);
	spin_unlock(&p->lock);
	if (old)
		ctm_process_put(p);
	return old ?: p;
}

static bool update_lateness(struct ctm_process *p, void *unused)
{
	bool is_late = ctm_rfiles_is_late(p), differs;

	spin_lock(&p->lock);
	differs = p->state != CTM_STATE_ENDED && is_late != !!(p->entry & CTM_ENTRY_LATE);
	if (differs)
		p->entry ^= CTM_ENTRY_LATE;
	spin_unlock(&p->lock);
	if (differs)
		ctm_record_changed(p);
	return true;
}

static int read_entries(struct ctm_home *arg)
{
	struct ctm_entry __user *to = u64_to_user_ptr(arg->entries);
	u32 room = arg->count;
	struct ctm_process *p;
	struct ctm_entry e;

	if (ctm_rfiles_take_lateness_change())
		ctm_process_each(update_lateness, NULL);
	for (arg->count = 0; arg->count < room && (p = next_unsaved(&arg->serial)); arg->count++) {
		p = entry_on_record(p);
		describe_with_misses(p, &e);
		/* The entry is loaded only after the module has gone with what it knew and held. */
		if (e.state & CTM_ENTRY_HELD &&
		    (READ_ONCE(p->unsaved_boot) || ctm_rfiles_owe_log(p)))
			e.flags |= CTM_ADOPT_FILE_LOSS;
		ctm_process_put(p);
		if (copy_to_user(to + arg->count, &e, sizeof(e)))
			return -EFAULT;
	}
	return 0;
}

static void note_saved(const struct ctm_home *arg)
{
	spin_lock(&record_lock);
	failure = !arg->error ? 0 : arg->error == ENOSPC ? -ENOSPC : -EUCLEAN;
	if (!failure)
		saved = clamp(arg->serial, saved, changes);
	spin_unlock(&record_lock);
	wake_up_all(&saved_wait);
}

static int park(struct ctm_process *p, bool if_saved)
{
	bool lacks_signal = !if_saved && !READ_ONCE(p->as_saved);

	if (if_saved && ctm_signals_close_if_saved(p))
		return -ESTALE;
	if (!if_saved && READ_ONCE(p->state) != CTM_STATE_SUSPENDED)
		return -EINVAL;
	WRITE_ONCE(p->parking, true);
	if (!ctm_process_discard(p)) {
		WRITE_ONCE(p->parking, false);
		return -EINVAL;
	}
	spin_lock(&p->lock);
	p->entry |= CTM_ENTRY_PARKED;
	p->stalled = false;
	if (lacks_signal)
		p->flags |= CTM_ADOPT_FILE_LOSS;
	spin_unlock(&p->lock);
	if (lacks_signal)
		pr_warn("continuum: process %s: its checkpoint lacks a signal, so its exit status cannot be 0\n",
			ctm_gpid_string(p->gpid));
	ctm_deputy_post(p, CTM_EV_EXITED, 0);
	ctm_record_changed(p);
	return 0;
}

static int stall(struct ctm_process *p, const struct ctm_home *arg)
{
	char why[CTM_PROBLEM_MAX];

	if (copy_from_user(why, u64_to_user_ptr(arg->entries), sizeof(why)))
		return -EFAULT;
	spin_lock(&p->lock);
	strscpy_pad(p->protection.problem, why, sizeof(why));
	WRITE_ONCE(p->stalled, true);
	spin_unlock(&p->lock);
	return 0;
}

/* park() has the entry saved. */
static void set_serves(struct ctm_process *p, bool serves)
{
	spin_lock(&p->lock);
	p->entry = serves ? p->entry | CTM_ENTRY_SERVES : p->entry & ~CTM_ENTRY_SERVES;
	spin_unlock(&p->lock);
	if (serves)
		ctm_servers_changed();
}

static int act_on_process(const struct ctm_home *arg)
{
	struct ctm_process *p = ctm_process_find(arg->gpid);
	int err = 0;

	if (!p || !ctm_process_is_home(p))
		err = -ESRCH;
	else if (arg->op == CTM_HOME_PARK)
		err = park(p, arg->count);
	else if (arg->op == CTM_HOME_SAVING)
		err = ctm_signals_set_saving(p, arg->count);
	else if (arg->op == CTM_HOME_SERVES)
		set_serves(p, arg->count);
	else if (!ctm_process_is_parked(p))
		err = -EINVAL;
	else if (arg->op == CTM_HOME_GUARD)
		WRITE_ONCE(p->lock_guard, arg->count);
	else if (arg->op == CTM_HOME_STALLED)
		err = stall(p, arg);
	else
		ctm_exit_lost(p);
	ctm_process_put(p);
	return err;
}

static int check_fit(const struct ctm_home *arg)
{
	struct ctm_peer_info host;

	return ctm_peer_by_id(arg->serial, &host) ?: ctm_abi_may_take(&host.abi, arg->count, NULL);
}

/* The next boot forgets what a family misses, so its entry on disk has CTM_ADOPT_FILE_LOSS. */
static int set_vanished(const struct ctm_home *arg)
{
	struct ctm_process *p;
	u64 family;

	while ((family = ctm_vanished_next_unsaved())) {
		p = ctm_process_find(family);
		if (p)
			ctm_record_changed(p);
		ctm_process_put(p);
	}
	return ctm_vanished_set(arg);
}

int ctm_record_call(struct ctm_home *arg, const void *file)
{
	if (arg->pad)
		return -EINVAL;
	if (arg->op == CTM_HOME_LOAD || arg->op == CTM_HOME_ADOPT)
		return load_entry(arg);
	if (arg->op == CTM_HOME_DESCRIBE)
		return describe_entries(arg);
	if (arg->op == CTM_HOME_EXAMINE || arg->op == CTM_HOME_TURN || arg->op == CTM_HOME_FORWARD)
		return ctm_rehome_call(arg);
	if (arg->op == CTM_HOME_SEEK)
		return ctm_rehome_seek(arg);
	if (arg->op == CTM_HOME_FITS)
		return check_fit(arg);
	if (arg->op == CTM_HOME_VANISHED)
		return set_vanished(arg);
	if (arg->op == CTM_HOME_RESET) {
		ctm_rfiles_disconnect_sockets();
		return 0;
	}
	if (arg->op == CTM_HOME_ATTACH)
		return attach(file);
	if (arg->op == CTM_HOME_PARK || arg->op == CTM_HOME_GIVE_UP || arg->op == CTM_HOME_GUARD ||
	    arg->op == CTM_HOME_SAVING || arg->op == CTM_HOME_STALLED || arg->op == CTM_HOME_SERVES)
		return act_on_process(arg);
	if (READ_ONCE(recorder) != file)
		return -EINVAL;
	if (arg->op == CTM_HOME_READ)
		return read_entries(arg);
	if (arg->op != CTM_HOME_SAVED)
		return -EINVAL;
	note_saved(arg);
	return 0;
}

__poll_t ctm_record_poll(struct file *f, struct poll_table_struct *pt)
{
	poll_wait(f, &ctm_recorder_wait, pt);
	return (READ_ONCE(wanted) > READ_ONCE(taken) ? EPOLLIN : 0) |
	       (ctm_daemon_call_waits() ? EPOLLPRI : 0);
}

bool ctm_record_has_daemon(void)
{
	return READ_ONCE(recorder);
}

void ctm_record_detach(const void *file)
{
	struct ctm_process *p;

	spin_lock(&record_lock);
	while (recorder == file && !list_empty(&unsaved)) {
		p = list_first_entry(&unsaved, struct ctm_process, unsaved);
		list_del_init(&p->unsaved);
		spin_unlock(&record_lock);
		ctm_process_put(p);
		spin_lock(&record_lock);
	}
	if (recorder == file)
		recorder = NULL;
	spin_unlock(&record_lock);
	wake_up_all(&saved_wait);
}
