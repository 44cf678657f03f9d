// SPDX-License-Identifier: GPL-2.0
/*
 * Remote files on the host: waiting for a home node that is away, and going on when it returns.
 *
 * After a partition home still has its table of files, and the link only sends again. After a
 * reboot the table has another ID. The link thread then has home open each regular file again,
 * before any other operation is sent. core/reopen.h decides about the operations in flight.
 *
 * Only the link thread changes host->kept, so it reads the list without the lock.
 */
#include <linux/sched/mm.h>
#include <linux/slab.h>

#include "base/strerror.h"
#include "compat/compat.h"
#include "core/reopen.h"
#include "net/peers.h"
#include "process/format.h"
#include "remote/file_internal.h"

#define NOTICE_S	60	/* by then, keepalives have ended the link to a dead home */

/**
 * struct ctm_rkept - what the host needs to have a regular file opened again
 * @link: entry in host->kept
 * @table: ID of the table at home that has the file
 * @told_at: highest operation ID when the state arrived; it may include the effects of those
 * @written_at: time in seconds of the last write since a sync, or 0. The arrival counts as one.
 * @home: the node that has that table
 * @len: bytes of the description
 * @file: the description, with the latest state
 * @path: its path; follows @file without a gap
 */
struct ctm_rkept {
	struct list_head link;
	u64 table, told_at, written_at;
	u32 home, len;
	struct ctm_rw_file file;
	char path[];
};

/* ---- messages ---- */

/* All users can read events, so only the kernel's log has the path. */
void ctm_outage_report(u64 gpid, const char *path, const char *what)
{
	char text[CTM_REASON_MAX];

	pr_warn_ratelimited("continuum: process %s: %*pE%s%s\n", ctm_gpid_string(gpid),
			    path ? (int)strnlen(path, 200) : 0, path ?: "", path ? " " : "", what);
	snprintf(text, sizeof(text), "%s%s", path ? "an open file " : "", what);
	ctm_event_process(CTM_NL_EV_PROCESS_OUTAGE, gpid, ctm_home_of(gpid), text);
}

void ctm_outage_unopened(u64 gpid, const char *path, int err)
{
	char text[CTM_REASON_MAX], other[80];

	snprintf(other, sizeof(other), "could not be opened again (%s)", ctm_error_string(err));
	snprintf(text, sizeof(text), "%s while its home was down; calls on it fail with EIO",
		 err == -ESTALE || err == -EISDIR || err == -ENXIO ? "was replaced" :
		 err == -ENOENT || err == -ENOTDIR ? "was removed or renamed" :
		 err == -EACCES || err == -EPERM ? "became inaccessible to the user" :
		 err == -ENOLCK ? "lost its lock" :
		 err == -ENOTUNIQ ? "lost the offset that it shared with another job" :
		 err == -EIO ? "lost its deputy" : other);
	ctm_outage_report(gpid, path, text);
}

/* ---- waiting ---- */

bool ctm_rhost_has_written(struct ctm_rhost *host)
{
	return READ_ONCE(host->log.head) || READ_ONCE(host->has_writable);
}

bool ctm_rhost_needs_home(struct ctm_rhost *host)
{
	if (READ_ONCE(host->watching) || READ_ONCE(host->nops) || READ_ONCE(host->expected))
		return true;
	/* Stay connected, to hear of an orderly stop and to open the files again early. */
	return READ_ONCE(host->table) && READ_ONCE(host->live) &&
	       (!list_empty(&host->nodes) || ctm_rhost_has_written(host));
}

bool ctm_rhost_cut_off(struct ctm_rhost *host)
{
	struct ctm_peer_info home;

	return READ_ONCE(host->away) || ctm_peer_by_id(ctm_home_of(host->gpid), &home) ||
	       home.state != CTM_PEER_ALIVE;
}

bool ctm_rhost_paused(struct ctm_rhost *host)
{
	return ctm_rhost_cut_off(host) && !READ_ONCE(host->expired) && !ctm_rhost_lost(host);
}

static bool has_callers(struct ctm_rhost *host)
{
	unsigned long held = READ_ONCE(host->epoll_held);

	return atomic_read(&host->callers) || (held && jiffies - held < HZ);
}

/* A process that has exited waits until its output is delivered, which keeps this node up. */
void ctm_rhost_show_waiting(struct ctm_rhost *host)
{
	struct ctm_process *p = ctm_process_find(host->gpid);
	struct ctm_peer_info home;
	bool waits, patient;

	if (!p)
		return;
	/* Output is kept beyond home_timeout, as long as the home belongs to the cluster. */
	patient = !READ_ONCE(p->here) && !ctm_peer_by_id(ctm_home_of(host->gpid), &home);
	spin_lock(&host->lock);
	if (READ_ONCE(p->here))
		waits = host->away && has_callers(host);
	else
		waits = host->away ? ctm_rhost_keeps_output(host) : ctm_rlog_owes(host);
	assign_bit(CTM_AWAITS_FILES, &p->awaits,
		   waits && (patient || !host->expired) && !ctm_rhost_lost(host));
	spin_unlock(&host->lock);
	ctm_process_put(p);
}

void ctm_rhost_enter(struct ctm_rhost *host)
{
	if (atomic_inc_return(&host->callers) == 1 && READ_ONCE(host->away))
		ctm_rhost_show_waiting(host);
}

void ctm_rhost_leave(struct ctm_rhost *host)
{
	if (atomic_dec_and_test(&host->callers) && READ_ONCE(host->away))
		ctm_rhost_show_waiting(host);
}

void ctm_outage_end(struct ctm_rhost *host)
{
	if (!host->away)
		return;
	spin_lock(&host->lock);
	host->away = false;
	host->expired = false;
	spin_unlock(&host->lock);
	ctm_rhost_show_waiting(host);
}

/* A dead home counts as alive for a while. In a large cluster, a live one is seldom heard. */
void ctm_outage_heard(struct ctm_rhost *host, bool frame)
{
	u64 now = ktime_get_seconds(), age = 0;
	struct ctm_peer_info home;

	if (!frame) {
		if (ctm_peer_by_id(ctm_home_of(host->gpid), &home) || home.boot != host->boot)
			return;
		age = min_t(u64, home.age_ms / MSEC_PER_SEC, NOTICE_S);
	}
	if (now > host->heard_at + age)
		WRITE_ONCE(host->heard_at, now - age);
}

static bool has_caller(const struct ctm_rop *op, void *arg)
{
	return !op->nowait;
}

static bool is_awaited_write(const struct ctm_rop *op, void *arg)
{
	return !op->nowait && op->is_output;
}

/* Few programs check each write, and the next one succeeds when home is back. */
void ctm_outage_refused(struct ctm_rhost *host, const struct ctm_rop *op)
{
	if (READ_ONCE(host->expired) && is_awaited_write(op, NULL))
		ctm_outage_loss(host);
}

void ctm_outage_tick(struct ctm_rhost *host)
{
	u64 now = ktime_get_seconds();
	bool expires;

	if (!ctm_rhost_needs_home(host)) {
		ctm_outage_end(host);
		return;
	}
	spin_lock(&host->lock);
	if (!host->away)
		host->away_since = now;
	host->away = true;
	expires = !host->expired && now - host->away_since > ctm_home_timeout();
	host->expired |= expires;
	spin_unlock(&host->lock);
	if (expires) {
		ctm_outage_report(host->gpid, NULL,
				  "its home has been away for longer than home_timeout; calls that need it fail with EIO");
		if (ctm_rops_fail(host, is_awaited_write, NULL))
			ctm_outage_loss(host);
		ctm_rops_fail(host, has_caller, NULL);
		ctm_rnodes_wake(host);
	}
	wake_up_all(&host->room);
	ctm_rhost_show_waiting(host);
}

bool ctm_rhost_settled(struct ctm_rhost *host)
{
	struct ctm_peer_info home;
	bool is_member = !ctm_peer_by_id(ctm_home_of(host->gpid), &home), expired;

	if (ctm_rhost_lost(host))
		return true;
	if (ctm_rlog_owes(host))
		return false;
	spin_lock(&host->lock);
	expired = host->expired &&
		  !(is_member && !READ_ONCE(host->unknown) && ctm_rhost_keeps_output(host));
	spin_unlock(&host->lock);
	if (!READ_ONCE(host->table) || expired || !ctm_rhost_needs_home(host))
		return true;
	return is_member && home.boot == READ_ONCE(host->boot);
}

/* ---- descriptions ---- */

static struct ctm_rkept *find_kept(struct ctm_rhost *host, __le64 handle)
{
	struct ctm_rkept *k;

	list_for_each_entry(k, &host->kept, link)
		if (k->file.handle == handle)
			return k;
	return NULL;
}

/* If home has crashed, it has lost the output that was still in its page cache. */
static bool is_recent(const struct ctm_rhost *host, u64 written)
{
	return written && READ_ONCE(host->heard_at) < written + CTM_WRITEBACK_S;
}

static bool may_be_cached(const struct ctm_rhost *host, const struct ctm_rkept *k)
{
	if (ctm_rw_has(&k->file.state, CTM_RW_CLEAN))
		return false;
	if (le64_to_cpu(k->file.handle) == READ_ONCE(host->log.handle))
		return is_recent(host, READ_ONCE(host->log.acked_at));
	return READ_ONCE(host->has_writable) && is_recent(host, k->written_at);
}

/* Home tells of an orderly stop only through the open files. See CTM_ENTRY_UNSYNCED for it. */
static bool closed_may_be_cached(const struct ctm_rhost *host)
{
	const struct ctm_rkept *k;

	list_for_each_entry(k, &host->kept, link)
		if (ctm_rw_has(&k->file.state, CTM_RW_CLEAN))
			return false;
	return READ_ONCE(host->has_writable) && is_recent(host, host->closed_at);
}

bool ctm_rhost_keeps_output(struct ctm_rhost *host)
{
	const struct ctm_rkept *k;

	list_for_each_entry(k, &host->kept, link)
		if (may_be_cached(host, k))
			return true;
	return closed_may_be_cached(host) || ctm_rlog_owes(host);
}

bool ctm_rfile_describe(struct file *f, struct ctm_rw_state *state, char *path)
{
	struct ctm_rkept *k;
	struct ctm_rnode *n;

	if (!ctm_rfile_handle(f) || !S_ISREG(ctm_home_type(f)) || ctm_rfile_lost(f))
		return false;
	n = ctm_rnode_of(f);
	spin_lock(&n->host->lock);
	k = find_kept(n->host, cpu_to_le64(n->handle));
	if (k)
		*state = k->file.state;
	if (k && path)
		memcpy(path, k->path, k->len - sizeof(k->file));
	spin_unlock(&n->host->lock);
	return k;
}

static void drop_kept(struct ctm_rhost *host, struct ctm_rkept *k)
{
	if (!k)
		return;
	spin_lock(&host->lock);
	list_del(&k->link);
	host->nkept--;
	spin_unlock(&host->lock);
	kfree(k);
}

void ctm_rkept_free(struct ctm_rhost *host)
{
	while (host->nkept)
		drop_kept(host, list_first_entry(&host->kept, struct ctm_rkept, link));
}

int ctm_rkept_receive(struct ctm_rhost *host, struct ctm_conn *conn, u32 len)
{
	struct mem_cgroup *own = set_active_memcg(READ_ONCE(host->memcg));
	struct ctm_rkept *old, *k;
	int err;

	k = kzalloc(offsetof(struct ctm_rkept, file) + len, GFP_KERNEL_ACCOUNT);
	set_active_memcg(own);
	if (!k)
		return -ENOMEM;
	err = ctm_conn_recv(conn, (u8 *)k + offsetof(struct ctm_rkept, file), len) ?:
	      ctm_rw_file_check(&k->file, len);
	old = err ? NULL : find_kept(host, k->file.handle);
	if (err || (old ? old->table != host->table : host->nkept >= CTM_RFILES_MAX)) {
		kfree(k);
		return err;
	}
	k->len = len;
	k->home = ctm_conn_peer(conn);
	k->table = host->table;
	if (ctm_rw_has(&k->file.state, CTM_RW_LOG))
		ctm_rlog_found(host, le64_to_cpu(k->file.handle), le64_to_cpu(k->file.state.size));
	spin_lock(&host->lock);
	k->told_at = host->next_id;
	/* Only the first open file of the log has a buffer, from which it is repaired. */
	if (ctm_rw_has(&k->file.state, CTM_RW_WRITABLE) &&
	    le64_to_cpu(k->file.handle) != READ_ONCE(host->log.handle)) {
		k->written_at = old ? old->written_at : ktime_get_seconds();
		WRITE_ONCE(host->has_writable, true);
	}
	list_add_tail(&k->link, &host->kept);
	host->nkept++;
	spin_unlock(&host->lock);
	drop_kept(host, old);
	return 0;
}

void ctm_rkept_update(struct ctm_rhost *host, const struct ctm_rop *op)
{
	struct ctm_rkept *k = find_kept(host, op->w.handle);

	if (!k || k->table != host->table)
		return;
	if (op->w.op == cpu_to_le32(CTM_RW_CLOSE)) {
		spin_lock(&host->lock);
		host->closed_at = max(host->closed_at, k->written_at);
		spin_unlock(&host->lock);
		drop_kept(host, k);
	} else if (ctm_rw_has(&op->state, CTM_RW_REGULAR)) {
		k->file.state = op->state;
		k->told_at = READ_ONCE(host->next_id);
		if (op->w.op == cpu_to_le32(CTM_RW_WRITE))
			k->written_at = ktime_get_seconds();
		else if (op->w.op == cpu_to_le32(CTM_RW_FSYNC) && !op->ret)
			k->written_at = 0;
	}
}

bool ctm_rnode_lost(struct ctm_rnode *n)
{
	struct ctm_rhost *host = n->host;
	bool lost;

	spin_lock(&host->lock);
	lost = n->handle <= host->stale && !find_kept(host, cpu_to_le64(n->handle));
	spin_unlock(&host->lock);
	return lost;
}

/* ---- home has rebooted ---- */

/* The process may never use the file again, and must not then end as if all were well. */
static void note_loss(struct ctm_rhost *host, bool expired)
{
	struct ctm_process *p = ctm_process_find(host->gpid);

	if (!p)
		return;
	if (expired)
		ctm_process_harmed(p);
	else
		ctm_process_add_flags(p, CTM_ADOPT_FILE_LOSS);
	ctm_process_put(p);
}

/* A dead link counts as settled, and nothing repairs or checks the output after it. */
void ctm_outage_give_up(struct ctm_rhost *host)
{
	bool unchecked;

	spin_lock(&host->lock);
	unchecked = host->live && !ctm_rhost_lost(host) && ctm_rhost_keeps_output(host);
	spin_unlock(&host->lock);
	if (unchecked)
		note_loss(host, false);
	spin_lock(&host->lock);
	host->dead = true;
	spin_unlock(&host->lock);
}

void ctm_outage_new_table(struct ctm_rhost *host, u64 table)
{
	struct ctm_rnode *n;
	bool streams = false, closed;

	spin_lock(&host->lock);
	closed = closed_may_be_cached(host) && !ctm_is_rehomed(host->gpid);
	host->closed_at = 0;
	if (host->table) {
		list_for_each_entry(n, &host->nodes, link)
			streams |= n->handle > host->stale &&
				   !find_kept(host, cpu_to_le64(n->handle));
		host->stale = host->top_handle;
	}
	host->table = table;
	spin_unlock(&host->lock);
	if (streams)
		ctm_outage_report(host->gpid, NULL,
				  "its home has rebooted; calls on its pipes, sockets and devices there fail with EIO");
	if (!closed)
		return;
	ctm_outage_report(host->gpid, NULL,
			  "the crash of its home may have lost the end of a file that it has closed");
	note_loss(host, false);
}

struct verdict {
	const struct ctm_rkept *kept;
	u64 found;
};

static bool is_in_doubt(const struct ctm_rop *op, void *arg)
{
	const struct verdict *v = arg;
	const struct ctm_rkept *k = v->kept;
	bool append = le32_to_cpu(op->w.oflags) & O_APPEND ||
		      le64_to_cpu(op->w.a) & (__force u32)RWF_APPEND;

	return op->gen && !op->log && op->w.handle == k->file.handle &&
	       !ctm_reopen_may_repeat(&op->w, append, &k->file.state, op->id > k->told_at,
				      v->found);
}

void ctm_outage_loss(struct ctm_rhost *host)
{
	note_loss(host, READ_ONCE(host->expired));
}

/* The bytes that a crash has taken can have become zeros, or others can have appended more. */
static bool may_hide_loss(const struct ctm_rhost *host, const struct ctm_rkept *k,
			  const struct ctm_rop *op)
{
	return may_be_cached(host, k) &&
	       (ctm_rw_has(&op->state, CTM_RW_DAMAGED) ||
		(!ctm_rw_has(&k->file.state, CTM_RW_SHARED) &&
		 op->ret > le64_to_cpu(k->file.state.size)));
}

static void resume_file(struct ctm_rhost *host, struct ctm_rkept *k, const struct ctm_rop *op)
{
	struct verdict v = { .kept = k, .found = op->ret };

	if (le64_to_cpu(k->file.handle) == host->log.handle ?
	    !ctm_rlog_resume(host, &k->file.state, v.found, le64_to_cpu(op->state.size)) :
	    ctm_reopen_has_lost(&k->file.state, v.found) || may_hide_loss(host, k, op)) {
		ctm_outage_report(host->gpid, k->path, CTM_OUTAGE_LOST);
		note_loss(host, false);
	}
	if (ctm_rops_fail(host, is_in_doubt, &v))
		ctm_outage_report(host->gpid, k->path,
				  "was in use when its home crashed; the outcome of that call is unknown, so it fails with EIO");
	k->file.state = op->state;
	k->table = host->table;
}

static int reopen_file(struct ctm_rhost *host, struct ctm_conn *conn, struct ctm_rkept *k)
{
	bool adopted = k->home != ctm_conn_peer(conn);
	struct ctm_rop *op;
	int err;

	/* Nothing was lost, so a file that cannot be opened any more does no harm. */
	if (READ_ONCE(host->ended) && ctm_rw_has(&k->file.state, CTM_RW_CLEAN) &&
	    le64_to_cpu(k->file.handle) != host->log.handle) {
		drop_kept(host, k);
		return 0;
	}
	/* A new home has the log, up to what this host can write again, and no other file. */
	if (adopted && le64_to_cpu(k->file.handle) != host->log.handle) {
		ctm_outage_report(host->gpid, k->path,
				  "has stayed on its former home; calls on it fail with EIO");
		drop_kept(host, k);
		return 0;
	}
	if (adopted) {
		k->file.state.size = cpu_to_le64(ctm_rlog_held_from(host));
		k->file.state.flags = cpu_to_le32(CTM_RW_REGULAR | CTM_RW_WRITABLE | CTM_RW_LOG |
						  CTM_RW_ADOPTED);
	}
	op = ctm_rop_new(CTM_RW_REOPEN, le64_to_cpu(k->file.handle), 0, k->len, 0);
	if (!op)
		return -ENOMEM;
	memcpy(op->data, (u8 *)k + offsetof(struct ctm_rkept, file), k->len);
	/* No frame replaces or drops @k meanwhile, because it belongs to another table. */
	err = ctm_rop_call_first(host, conn, op);
	if (!err && op->ret == -ENOMEM)
		err = -ENOMEM;
	if (!err && op->ret >= 0) {
		resume_file(host, k, op);
		k->home = ctm_conn_peer(conn);
	} else if (!err) {
		ctm_outage_unopened(host->gpid, k->path, op->ret);
		if (op->ret == -ENOLCK || ctm_rw_has(&k->file.state, CTM_RW_WRITABLE))
			note_loss(host, false);
		drop_kept(host, k);
	}
	ctm_rop_put(op);
	return err;
}

static struct ctm_rkept *next_closed(struct ctm_rhost *host)
{
	struct ctm_rkept *k;

	list_for_each_entry(k, &host->kept, link)
		if (k->table != host->table)
			return k;
	return NULL;
}

int ctm_outage_resume(struct ctm_rhost *host, struct ctm_conn *conn)
{
	struct ctm_rkept *k;
	int err;

	while ((k = next_closed(host))) {
		err = READ_ONCE(host->hello_full) ? reopen_file(host, conn, k) : -ESTALE;
		if (err)
			return err;
	}
	/* Operations follow, so the states of an orderly stop are no longer final. */
	list_for_each_entry(k, &host->kept, link)
		k->file.state.flags &= ~cpu_to_le32(CTM_RW_CLEAN);
	WRITE_ONCE(host->boot, ctm_conn_peer_boot(conn));
	ctm_outage_end(host);
	return 0;
}
