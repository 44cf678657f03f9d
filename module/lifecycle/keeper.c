// SPDX-License-Identifier: GPL-2.0
/*
 * Adoption of processes, and the events between a keeper and the module.
 *
 * Only two pointers to a struct ctm_keeper exist: in the keeper's file, and in p->keeper while the
 * process runs here. p->keeper is read only under p->lock.
 */
#include <linux/cgroup.h>
#include <linux/cred.h>
#include <linux/delay.h>
#include <linux/fdtable.h>
#include <linux/file.h>
#include <linux/magic.h>
#include <linux/poll.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/sched/task_stack.h>
#include <linux/slab.h>
#include <linux/tty.h>
#include <linux/uaccess.h>

#include "base/fs_kind.h"
#include "compat/compat.h"
#include "core/keeper.h"
#include "lifecycle/exit.h"
#include "lifecycle/internal.h"
#include "lifecycle/keeper.h"
#include "lifecycle/protect.h"
#include "lifecycle/record.h"
#include "lifecycle/ttl.h"
#include "net/transport.h"
#include "process/capsule.h"
#include "process/format.h"
#include "process/freeze.h"
#include "process/origin.h"
#include "process/pids.h"
#include "process/usage.h"
#include "remote/deputy.h"
#include "remote/file.h"
#include "remote/homefs.h"
#include "remote/nfs.h"
#include "remote/sock_probe.h"
#include "remote/tty.h"

#define TTY_FLUSH_MS	5000
#define LAST_MEMBER_MS	5000	/* a large one takes seconds to free its memory */
#define TTY_FLUSH_TRIES	6
#define EVENT_CALL_MS	2000

struct ctm_keeper *ctm_keeper_new(struct ctm_process *p)
{
	struct ctm_keeper *k = kzalloc(sizeof(*k), GFP_KERNEL_ACCOUNT);

	if (!k)
		return NULL;
	ctm_process_get(p);
	k->p = p;
	spin_lock_init(&k->lock);
	init_waitqueue_head(&k->wait);
	init_completion(&k->tty_told);
	init_completion(&k->tty_kept);
	return k;
}

void ctm_keeper_free(struct ctm_keeper *k)
{
	struct ctm_process *p = k->p;
	bool ours;

	spin_lock(&p->lock);
	ours = p->keeper == k;
	if (ours)
		p->keeper = NULL;
	spin_unlock(&p->lock);
	/* PID 1 of the capsule is gone, so the kernel has killed all its other tasks. */
	if (ours)
		ctm_process_ended(p, SIGKILL, CTM_END_DESTROYED, 0);
	kvfree(k->tty);
	kfree(k);
	ctm_process_put(p);
}

/* ---- adoption ---- */

static struct pid *child_of_current(int nr, struct cgroup *cgrp)
{
	struct pid *pid = find_get_pid(nr);
	struct task_struct *t;
	bool good = false;

	if (!pid)
		return NULL;
	rcu_read_lock();
	t = pid_task(pid, PIDTYPE_TGID);
	if (t)
		good = rcu_dereference(t->real_parent)->tgid == current->tgid &&
		       task_dfl_cgroup(t) == cgrp;
	rcu_read_unlock();
	if (good)
		return pid;
	put_pid(pid);
	return NULL;
}

static void note_streams(struct ctm_process *p, const struct ctm_adopt *arg)
{
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(p->streams); i++) {
		struct file *f = fget(arg->stream[i]);

		if (!f)
			continue;
		p->streams[i] = ctm_std_stream_of(f);
		fput(f);
	}
}

static int inherit_numbers(struct ctm_process *p, u64 ticket)
{
	struct ctm_process *outer = ctm_ticket_process(ticket);
	int err = outer ? ctm_numbers_inherit(p, outer) : 0;

	ctm_process_put(outer);
	return err;
}

struct ctm_keeper *ctm_adopt(struct ctm_adopt *arg, const struct ctm_pid_range *pids)
{
	const struct ctm_abi abi = ctm_abi_self();
	struct ctm_capsule capsule;
	struct ctm_process *p;
	struct ctm_keeper *k;
	struct pid *leader;
	int err;

	if (arg->flags & ~CTM_ADOPT_FLAGS || arg->pad ||
	    (arg->protect_ms && arg->protect_ms < CTM_PROTECT_MIN_MS))
		return ERR_PTR(-EINVAL);
	if (!capable(CAP_SYS_ADMIN))
		return ERR_PTR(-EPERM);
	err = ctm_capsule_open(arg->cgroup_fd, &capsule);
	if (err)
		return ERR_PTR(err);
	leader = child_of_current(arg->pid, capsule.cgrp);
	err = -ESRCH;
	if (!leader)
		goto err_capsule;
	p = ctm_process_new(0, 0);
	err = PTR_ERR_OR_ZERO(p);
	if (err)
		goto err_leader;
	p->flags = arg->flags | ctm_abi_start_flags(&abi);
	p->pids = *pids;
	p->uid = arg->uid;
	p->confinement = arg->confinement;
	note_streams(p, arg);
	ctm_protect_begin(p, arg->protect_ms);
	ctm_ticket_describe(arg->ticket, p);
	err = inherit_numbers(p, arg->ticket);
	if (!err && arg->flags & CTM_ADOPT_TTY)
		err = ctm_term_create(p);
	if (err)
		goto err_process;
	k = ctm_keeper_new(p);
	err = -ENOMEM;
	if (!k)
		goto err_process;
	ctm_process_note_cpuset(p, leader);
	ctm_nfs_attach();
	ctm_process_host(p, leader, &capsule, k);
	WRITE_ONCE(p->synced, true);	/* until migrate/home_disk.c sees a change */
	ctm_pids_confine(p, arg->pid + 1);
	ctm_expiry_adopted(p, arg->ttl, arg->lease_ms);
	ctm_record_changed(p);
	arg->gpid = p->gpid;
	ctm_event_process(CTM_NL_EV_PROCESS_STARTED, p->gpid, ctm_node_id(), NULL);
	ctm_process_put(p);
	put_pid(leader);
	return k;

err_process:
	ctm_process_forget(p);
	ctm_process_put(p);
err_leader:
	put_pid(leader);
err_capsule:
	ctm_capsule_close(&capsule);
	return ERR_PTR(err);
}

/* ---- events to the keeper ---- */

static void queue_event(struct ctm_keeper *k, u32 type, u64 value)
{
	unsigned int i, at;

	spin_lock(&k->lock);
	for (i = 0; i < k->count; i++) {	/* only the latest window size matters */
		at = (k->first + i) % CTM_KEEPER_EVENTS;
		if (k->ev[at].type == type && type == CTM_EV_WINSIZE) {
			k->ev[at].value = value;
			goto out;
		}
	}
	if (k->count < CTM_KEEPER_EVENTS) {
		at = (k->first + k->count++) % CTM_KEEPER_EVENTS;
		k->ev[at].type = type;
		k->ev[at].value = value;
	}
out:
	spin_unlock(&k->lock);
	wake_up_all(&k->wait);
}

void ctm_keeper_post(struct ctm_process *p, u32 type, u64 value)
{
	spin_lock(&p->lock);
	if (p->keeper)
		queue_event(p->keeper, type, value);
	spin_unlock(&p->lock);
}

void ctm_keeper_gone(struct ctm_keeper *k)
{
	spin_lock(&k->lock);
	k->gone = true;
	spin_unlock(&k->lock);
	wake_up_all(&k->wait);
}

int ctm_keeper_event(struct ctm_keeper *k, struct ctm_event *ev)
{
	int err = -EAGAIN;

	spin_lock(&k->lock);
	if (k->count) {
		ev->type = k->ev[k->first].type;
		ev->value = k->ev[k->first].value;
		k->first = (k->first + 1) % CTM_KEEPER_EVENTS;
		k->count--;
		err = 0;
	}
	spin_unlock(&k->lock);
	return err;
}

__poll_t ctm_keeper_poll(struct ctm_keeper *k, struct file *f, struct poll_table_struct *pt)
{
	__poll_t mask = 0;

	ctm_process_refresh(k->p);	/* the program has exec'ed before its keeper polls */
	poll_wait(f, &k->wait, pt);
	if (k->p->term)
		mask |= ctm_term_keeper_poll(k->p, f, pt);
	spin_lock(&k->lock);
	if (k->count)
		mask |= EPOLLPRI;
	if (k->gone)
		mask |= EPOLLHUP;
	spin_unlock(&k->lock);
	return mask;
}

/* ---- events between home and host: CTM_RPC_EVENT ---- */

static int send_event(u32 node, struct ctm_process *p, u32 type, u64 value)
{
	struct ctm_event_call c = {
		.gpid = p->gpid, .value = value, .type = type, .epoch = p->epoch,
	};
	size_t none = 0;

	return ctm_rpc(node, CTM_RPC_EVENT, &c, sizeof(c), NULL, &none, EVENT_CALL_MS);
}

int ctm_serve_event(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_event_call *c = req;
	struct ctm_process *p;
	int err = 0;

	*resp_len = 0;
	p = ctm_process_find(c->gpid);
	if (!p)
		return -ESRCH;
	if (c->epoch != p->epoch)
		err = -ESTALE;
	else if (c->type == CTM_EV_WINSIZE)
		ctm_keeper_post(p, c->type, c->value);
	else if (c->type == CTM_EV_STOPPED || c->type == CTM_EV_CONTINUED)
		ctm_deputy_post(p, c->type, c->value);
	else if (c->type != CTM_KEEPER_ASK_HOME)
		err = -EBADMSG;
	ctm_process_put(p);
	return err;
}

int ctm_keeper_winsize(struct ctm_process *p, u64 value)
{
	u32 host = READ_ONCE(p->host);

	/* The new host may have reported to home while the old copy here is still being killed. */
	if (!READ_ONCE(p->here) || host != ctm_node_id())
		return send_event(host, p, CTM_EV_WINSIZE, value);
	ctm_keeper_post(p, CTM_EV_WINSIZE, value);
	return 0;
}

static int notify_deputy(struct ctm_process *p, u32 type, u64 value)
{
	if (!ctm_process_is_home(p))
		return send_event(ctm_home_of(p->gpid), p, type, value);
	ctm_deputy_post(p, type, value);
	return 0;
}

/* ---- events from the keeper ---- */

/*
 * Outlasts an outage. That may have ended just before this call, so a home that seems well gets
 * time to replace a stale connection.
 */
static void flush_terminal(struct ctm_process *p)
{
	bool had_hangup = p->term && ctm_term_hung_up(p);	/* then the process knew */
	unsigned int tries = 0;

	while (ctm_term_flush(p, TTY_FLUSH_MS) == -ETIMEDOUT && !had_hangup) {
		tries = ctm_term_awaits_home(p) ? 0 : tries + 1;
		if (tries == TTY_FLUSH_TRIES || READ_ONCE(p->killed) || !READ_ONCE(p->here) ||
		    ctm_term_hung_up(p)) {
			ctm_process_add_flags(p, CTM_ADOPT_FILE_LOSS);
			return;
		}
	}
}

/* Others read the results as soon as the job ends. This waits as close(2) would on a hard mount. */
static void flush_nfs(struct ctm_process *p)
{
	while (!ctm_process_is_home(p) && READ_ONCE(p->here) && !READ_ONCE(p->committed) &&
	       ctm_nfs_has_mapped(p) && !ctm_nfs_publish(p)) {
		if (READ_ONCE(p->killed) || schedule_timeout_killable(HZ)) {
			ctm_process_add_flags(p, CTM_ADOPT_FILE_LOSS);
			return;
		}
	}
}

static int handle_exited(struct ctm_keeper *k, struct ctm_event *ev)
{
	struct ctm_process *p = k->p;
	int status = ev->value;
	bool mine;

	if (ev->value > 0xffff)
		return -EINVAL;
	spin_lock(&p->lock);
	mine = p->keeper == k && !p->exit_told;
	if (mine)
		p->exit_told = true;
	spin_unlock(&p->lock);
	if (!mine)
		return 0;
	/* A restore may follow at once, and need the members' ports and locks. */
	if (READ_ONCE(p->end_why) == CTM_END_DESTROYED && ctm_kill_copy(p, LAST_MEMBER_MS))
		ctm_sockhook_reset_late();
	flush_terminal(p);
	flush_nfs(p);
	ctm_process_ended(p, status, status & 0x7f ? CTM_END_SIGNAL : CTM_END_EXIT, ev->cpu_ns);
	return 0;
}

static int handle_tty_state(struct ctm_keeper *k, struct ctm_event *ev)
{
	struct ctm_tty_state *s;
	void *old;

	if (ev->data_len < sizeof(*s) || ev->data_len > CTM_TTY_STATE_MAX)
		return -EINVAL;
	s = kvmalloc(ev->data_len, GFP_KERNEL_ACCOUNT);
	if (!s)
		return -ENOMEM;
	if (copy_from_user(s, u64_to_user_ptr(ev->data), ev->data_len)) {
		kvfree(s);
		return -EFAULT;
	}
	if (s->in_len != ev->data_len - sizeof(*s)) {
		kvfree(s);
		return -EINVAL;
	}
	spin_lock(&k->lock);
	old = k->tty;
	k->tty = s;
	k->tty_len = ev->data_len;
	spin_unlock(&k->lock);
	kvfree(old);
	complete(&k->tty_told);
	return 0;
}

/* The members' own connections take longer to notice an outage than an idle member may live. */
static int handle_ask_home(struct ctm_process *p, u64 waited)
{
	bool waits = !ctm_process_is_home(p) && waited <= ctm_home_timeout();
	int err = waits ? send_event(ctm_home_of(p->gpid), p, CTM_KEEPER_ASK_HOME, 0) : 0;

	spin_lock(&p->lock);
	if (p->here)
		assign_bit(CTM_AWAITS_REPLY, &p->awaits, err && err != -ESRCH && err != -ESTALE);
	spin_unlock(&p->lock);
	return waits && READ_ONCE(p->awaits) ? -EAGAIN : 0;
}

static u64 find_readers(struct files_struct *files, unsigned int argument, struct file *pty)
{
	struct file *f;
	u64 found = 0;

	spin_lock(&files->file_lock);
	for (unsigned int i = 0; i <= CTM_KEEPER_ARGUMENT; i++) {
		f = files_lookup_fd_locked(files, i == CTM_KEEPER_ARGUMENT ? argument : i);
		if (f && f->f_op == pty->f_op && f->f_mode & FMODE_READ &&
		    ctm_tty_of(f) == ctm_tty_of(pty))
			found |= BIT_ULL(i);
	}
	spin_unlock(&files->file_lock);
	return found;
}

/* /proc would wait for a task in execve(2), which may be waiting for a user's file system. */
static int handle_call_of(struct ctm_event *ev)
{
	struct file *pty = fget(ev->data);
	bool is_pty = pty && file_inode(pty)->i_sb->s_magic == DEVPTS_SUPER_MAGIC &&
		      S_ISCHR(file_inode(pty)->i_mode);
	struct task_struct *t;
	int err = -ESRCH;

	rcu_read_lock();
	t = pid_task(find_vpid(ev->value), PIDTYPE_PID);
	if (t) {
		/* A task keeps its stack until after it has given up its descriptor table. */
		task_lock(t);
		if (t->files && !(t->flags & (PF_KTHREAD | PF_IO_WORKER)) && !task_is_running(t)) {
			ev->value = task_pt_regs(t)->orig_ax;
			ev->cpu_ns = is_pty ? find_readers(t->files, task_pt_regs(t)->di, pty) : 0;
			err = 0;
		}
		task_unlock(t);
	}
	rcu_read_unlock();
	if (pty)
		fput(pty);
	return err;
}

/* The job is in the foreground of its pty, so only the loss of the master makes a read fail. */
static int handle_fail_reads(const struct ctm_event *ev)
{
	struct file *pty = fget(ev->data);
	struct tty_struct *tty = pty ? ctm_tty_of(pty) : NULL;

	/* An open(2) that saw the flag would fail, and break the pty. The keeper retries. */
	if (tty && tty == READ_ONCE(current->signal->tty) && mutex_trylock(&tty->legacy_mutex)) {
		if (!test_and_set_bit(TTY_OTHER_CLOSED, &tty->flags)) {
			wake_up_interruptible_poll(&tty->read_wait, EPOLLIN);
			usleep_range(1000, 2000);
			clear_bit(TTY_OTHER_CLOSED, &tty->flags);
		}
		mutex_unlock(&tty->legacy_mutex);
	}
	if (pty)
		fput(pty);
	return 0;
}

int ctm_keeper_tell(struct ctm_keeper *k, struct ctm_event *ev)
{
	switch (ev->type) {
	case CTM_EV_EXITED:
		return handle_exited(k, ev);
	case CTM_EV_STOPPED:
	case CTM_EV_CONTINUED:
		return notify_deputy(k->p, ev->type, ev->value);
	case CTM_EV_TTY_STATE:
		return handle_tty_state(k, ev);
	case CTM_EV_TTY_KEEP:
		complete(&k->tty_kept);
		return 0;
	case CTM_KEEPER_CALL_OF:
		return handle_call_of(ev);
	case CTM_KEEPER_ASK_HOME:
		return handle_ask_home(k->p, ev->value);
	case CTM_KEEPER_KILLED:
		pr_notice_ratelimited("continuum: process %s: killed %llu that its command left running\n",
				      ctm_gpid_string(k->p->gpid), ev->value);
		return 0;
	case CTM_KEEPER_FAIL_READS:
		return handle_fail_reads(ev);
	case CTM_KEEPER_GRANT:
		if (k->p->term)
			ctm_term_grant(k->p, ev->value);
		return 0;
	default:
		return -EINVAL;
	}
}

int ctm_keeper_save_tty(struct ctm_process *p, void **state, size_t *len, unsigned int timeout_ms)
{
	struct ctm_keeper *k;

	/*
	 * The keeper's file may be closed meanwhile. Freeing k then needs p->op_lock, which the
	 * caller holds, so k stays valid until we return.
	 */
	lockdep_assert_held(&p->op_lock);
	spin_lock(&p->lock);
	k = p->keeper;
	if (k)
		reinit_completion(&k->tty_told);
	spin_unlock(&p->lock);
	if (!k)
		return -ESRCH;
	ctm_keeper_post(p, CTM_EV_TTY_SAVE, 0);
	if (!wait_for_completion_timeout(&k->tty_told, msecs_to_jiffies(timeout_ms))) {
		ctm_keeper_post(p, CTM_EV_TTY_KEEP, 0);		/* cancel a late save */
		return -ETIMEDOUT;
	}
	spin_lock(&k->lock);
	*state = k->tty;
	*len = k->tty_len;
	k->tty = NULL;
	spin_unlock(&k->lock);
	return *state ? 0 : -ETIMEDOUT;
}

void ctm_keeper_keep_tty(struct ctm_process *p, const struct ctm_tty_state *state)
{
	struct ctm_keeper *k;

	lockdep_assert_held(&p->op_lock);
	spin_lock(&p->lock);
	k = state->in_len && p->here ? p->keeper : NULL;
	if (k)
		reinit_completion(&k->tty_kept);
	spin_unlock(&p->lock);
	ctm_keeper_post(p, CTM_EV_TTY_KEEP, !!k);
	if (k)
		wait_for_completion_timeout(&k->tty_kept, 3 * HZ);
}
