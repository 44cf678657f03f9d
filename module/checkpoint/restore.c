// SPDX-License-Identifier: GPL-2.0
/*
 * CTM_IOC_RESTORE: create a process from an image that user space supplies.
 *
 * The image is untrusted input. core/image.c validates each record as it is written. Unless the
 * caller is an administrator, the record is also checked against the caller's own privileges: the
 * same IDs, no capabilities, and no higher limits. The process is then restored like a child of a
 * distributed fork (migrate/dest.c), with this node as its home.
 *
 * The process gets its old GPID back if that is certain to be free. The exit record of the
 * previous holder is replaced only at the restore, and is put back if the restore fails.
 */
#include <linux/cred.h>
#include <linux/file.h>
#include <linux/ioprio.h>
#include <linux/membarrier.h>
#include <linux/mm.h>
#include <linux/mman.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/securebits.h>
#include <linux/slab.h>
#include <linux/swap.h>
#include <linux/time.h>
#include <linux/uio.h>

#include "checkpoint/internal.h"
#include "compat/compat.h"
#include "core/ttl.h"
#include "lifecycle/exit.h"
#include "lifecycle/protect.h"
#include "lifecycle/record.h"
#include "migrate/dest.h"
#include "migrate/source.h"
#include "migrate/frame.h"
#include "net/peers.h"
#include "process/access.h"
#include "process/clock.h"
#include "process/format.h"
#include "process/gpid.h"
#include "process/origin.h"
#include "process/permit.h"
#include "process/pids.h"
#include "process/route.h"
#include "remote/file.h"
#include "signal/deliver.h"

#define PIECE		(64u << 10)
#define EPOCH_MAX	0x7fffffffu
#define EPOCHS_FORGOTTEN 65536u		/* exceeds any epoch advance that is no longer on record */
#define TTY_GID		5		/* the group of new terminals (tools/keeper/main.c) */
#define ASK_MS		2000
#define REMOVAL_MS	15000		/* for CTM_DUTY_REMOVE */
#define REMOVAL_STEP_MS	50
#define SIGNAL_MS	12000		/* longer than a signal is retried (signal/deliver.c) */
#define SECBITS_LOCKS	0xaaau		/* each locks the bit below it */
#define SECBITS_EXEC	0xf00u		/* SECBIT_EXEC_* of Linux 6.14, with their locks */
#define TOO_LARGE	"a file that is larger than the user may write (ulimit -f)"

/* ---- privilege checks for unprivileged callers ---- */

static const char *check_ids(const struct cred *own, const struct ctm_rec_creds *c)
{
	u32 uid = from_kuid(&init_user_ns, own->uid), gid = from_kgid(&init_user_ns, own->gid);
	u32 i;

	if (c->ruid != uid || c->euid != uid || c->suid != uid || c->fsuid != uid)
		return "another user";
	if (c->rgid != gid || c->egid != gid || c->sgid != gid || c->fsgid != gid)
		return "another group";
	/* Dropping a group is refused too, because a file's mode can deny access to a group. */
	if (c->ngroups != own->group_info->ngroups)
		return "supplementary groups that differ from the user's";
	for (i = 0; i < c->ngroups; i++)	/* the kernel keeps both lists sorted */
		if (from_kgid(&init_user_ns, own->group_info->gid[i]) != c->groups[i])
			return "supplementary groups that differ from the user's";
	return NULL;
}

/* Returns the securebits that a task with @own can change without a capability. */
static u32 free_securebits(u32 own)
{
	u32 locks = own & SECBITS_LOCKS;

	return (SECBIT_KEEP_CAPS | SECBITS_EXEC) & ~(locks | locks >> 1);
}

static const char *check_creds(const struct ctm_image_file *s, const struct ctm_rec_creds *c)
{
	const struct cred *own = s->cred;
	const char *bad = check_ids(own, c);

	if (bad)
		return bad;
	if (c->cap_permitted || c->cap_effective || c->cap_inheritable || c->cap_ambient ||
	    c->cap_bset & ~ctm_cap_u64(own->cap_bset))
		return "a capability";
	if ((c->securebits ^ own->securebits) & ~free_securebits(own->securebits))
		return "securebits that differ from the user's";
	return s->no_new_privs && !c->no_new_privs ? "freedom from the user's no_new_privs" : NULL;
}

static const char *check_rlimits(const struct ctm_image_file *s, const struct ctm_rec_rlimits *r)
{
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(r->lim) && i < RLIM_NLIMITS; i++)
		if (r->lim[i].max > s->rlim[i].rlim_max)
			return "a resource limit above the user's";
	return NULL;
}

static bool is_alarm(u64 clock)
{
	return clock == CLOCK_REALTIME_ALARM || clock == CLOCK_BOOTTIME_ALARM;
}

static void *path_digest(const char *path, u32 len)
{
	unsigned long digest;

	if (!len)
		return NULL;
	blake2s(NULL, 0, (const u8 *)path, len, (u8 *)&digest, sizeof(digest));
	return xa_mk_value(digest >> 1);
}

static const char *check_task(struct ctm_image_file *s, const struct ctm_rec_task *t)
{
	s->exe = path_digest(t->paths + t->cwd_len, t->exe_len);
	return min_t(int, t->oom_score_adj, t->oom_score_adj_min) < s->oom_min ?
	       "an oom_score_adj below the user's minimum" : NULL;
}

static const char *check_file(struct ctm_image_file *s, const struct ctm_rec_file *f)
{
	if ((f->kind == CTM_FILE_MAPPED || f->kind == CTM_FILE_PATH) &&
	    xa_err(xa_store(&s->paths, f->id, path_digest(f->path, f->path_len),
			    GFP_KERNEL_ACCOUNT)))
		return "more files than there is memory for";
	if (f->kind == CTM_FILE_TIMERFD && is_alarm(f->u[0]))
		return "a timer that wakes the machine";
	if (f->kind == CTM_FILE_MEMFD && f->u[1] >= CTM_MEMFD_FILE) {
		if (f->size > s->rlim[RLIMIT_FSIZE].rlim_max)
			return TOO_LARGE;
		s->makes_files = true;
	}
	return NULL;
}

static const char *check_pty(const struct ctm_image_file *s, const struct ctm_rec_pty *p)
{
	const struct group_info *groups = s->cred->group_info;
	kgid_t gid = make_kgid(&init_user_ns, p->gid);
	bool member = p->gid == TTY_GID || gid_eq(gid, s->cred->gid);
	int i;

	for (i = 0; i < groups->ngroups; i++)
		member |= gid_eq(gid, groups->gid[i]);
	return member && p->uid == from_kuid(&init_user_ns, s->cred->uid) ?
	       NULL : "a terminal of another user or group";
}

/* Data beyond the end of a file would extend it. */
static const char *check_filedata(const struct ctm_image_file *s, const struct ctm_rec_filedata *d)
{
	return s->makes_files && d->off + d->len > s->rlim[RLIMIT_FSIZE].rlim_max ?
	       TOO_LARGE : NULL;
}

static const char *check_vma(struct ctm_image_file *s, const struct ctm_rec_vma *v)
{
	if (v->kind != CTM_VMA_ANON && !(v->flags & CTM_VMA_CONTENT) &&
	    xa_load(&s->paths, v->id) == s->exe)
		s->exe = NULL;
	if (v->flags & (CTM_VMA_LOCKED | CTM_VMA_LOCKONFAULT))
		s->locked += v->end - v->start;
	s->mapped += v->end - v->start;
	if (v->kind != CTM_VMA_FILE_SHARED && v->prot & PROT_WRITE &&
	    !(v->flags & CTM_VMA_GROWSDOWN))
		s->data += v->end - v->start;
	if (s->mapped > s->rlim[RLIMIT_AS].rlim_max || s->data > s->rlim[RLIMIT_DATA].rlim_max)
		return "more memory than the user may have (ulimit -v, -d)";
	return s->locked > s->rlim[RLIMIT_MEMLOCK].rlim_max ?
		"more locked memory than the user may have" : NULL;
}

static const char *check_thread(const struct ctm_image_file *s, const struct ctm_rec_thread *t)
{
	bool may_be_as_nice = (u64)(MAX_NICE - t->nice + 1) <= s->rlim[RLIMIT_NICE].rlim_max;
	u32 policy = t->policy & ~CTM_SCHED_RESET_ON_FORK;

	if (policy != SCHED_NORMAL && policy != SCHED_BATCH && policy != SCHED_IDLE &&
	    ((policy != SCHED_FIFO && policy != SCHED_RR) ||
	     max(t->rt_priority, 1u) > s->rlim[RLIMIT_RTPRIO].rlim_max))
		return "a real-time priority above the user's (ulimit -r)";
	if (t->nice < s->nice && !may_be_as_nice)
		return "a nice value below the user's";
	/* As for sched_setscheduler(2), SCHED_IDLE counts as a nice value of 20. */
	if (s->idle && policy != SCHED_IDLE && !may_be_as_nice)
		return "a scheduling policy above the user's SCHED_IDLE";
	return IOPRIO_PRIO_CLASS(t->ioprio) == IOPRIO_CLASS_RT ? "a real-time I/O priority" : NULL;
}

/* Without no_new_privs, a filter could fake system call results for a set-user-ID program. */
static const char *check_seccomp(const struct ctm_rec_confined *c)
{
	return c->filter && !c->no_new_privs ? "a seccomp filter without no_new_privs" : NULL;
}

/* The restorer creates timers and queues signals under the keeper's limit. */
static const char *count_signal(struct ctm_image_file *s)
{
	return ++s->signals > s->rlim[RLIMIT_SIGPENDING].rlim_max ?
		"more queued signals and timers than the user may have (ulimit -i)" : NULL;
}

/* Returns a description of what @rec claims beyond the caller's privileges, or NULL. */
static const char *check_privileges(struct ctm_image_file *s, const struct ctm_rec *rec)
{
	const void *p = rec + 1;

	switch (rec->type) {
	case CTM_REC_TREE:
		return ((const struct ctm_rec_tree *)p)->threads > s->rlim[RLIMIT_NPROC].rlim_cur ?
			"more processes than the user may have" : NULL;
	case CTM_REC_NEXT:		/* the limits of memory apply to each process separately */
		s->locked = 0;
		s->mapped = 0;
		s->data = 0;
		return NULL;
	case CTM_REC_CREDS:
		s->loginuid = ((const struct ctm_rec_creds *)p)->loginuid;
		return check_creds(s, p);
	case CTM_REC_OTHER_CREDS:	/* the first set gets the caller's login uid */
		return ((const struct ctm_rec_creds *)p)->loginuid != s->loginuid ?
			"another login uid" : check_creds(s, p);
	case CTM_REC_TASK:
		return check_task(s, p);
	case CTM_REC_RLIMITS:
		return check_rlimits(s, p);
	case CTM_REC_PTY:
		return check_pty(s, p);
	case CTM_REC_FILE:
		return check_file(s, p);
	case CTM_REC_FILEDATA:
		return check_filedata(s, p);
	case CTM_REC_FD:
		return ((const struct ctm_rec_fd *)p)->fd >= s->rlim[RLIMIT_NOFILE].rlim_max ?
			"more descriptors than the user may have" : NULL;
	case CTM_REC_VMA:
		return check_vma(s, p);
	case CTM_REC_POSIX_TIMER:
		return is_alarm(((const struct ctm_rec_posix_timer *)p)->clock) ?
			"a timer that wakes the machine" : count_signal(s);
	case CTM_REC_PENDING:		/* the kernel exempts the other signals too */
		return ((const struct ctm_rec_pending *)p)->signo < SIGRTMIN ? NULL :
									       count_signal(s);
	case CTM_REC_THREAD:
		return s->exe ? "an executable that it has not mapped" : check_thread(s, p);
	case CTM_REC_CONFINED:
		return check_seccomp(p);
	default:
		return NULL;
	}
}

/* ---- receiving records ---- */

static int reject_image(struct ctm_image_file *s, int err, const char *fmt, const char *what)
{
	s->error = err;
	snprintf(s->why, sizeof(s->why), fmt, what);
	return err;
}

static int accept_head(struct ctm_image_file *s, const struct ctm_rec_head *h)
{
	s->head = *h;
	if (h->gpid != s->of)
		return reject_image(s, -EBADMSG, "bad image: it belongs to another %s",
				    "process");
	if (h->epoch > EPOCH_MAX)
		return reject_image(s, -EBADMSG, "bad image: %s", "its epoch is out of range");
	s->error = ctm_abi_may_take(&s->abi, h->flags | s->needs, s->why);
	return s->error;
}

static int accept_mm(struct ctm_image_file *s, const struct ctm_rec_mm *mm)
{
	u32 needs = s->head.flags | (s->needs & CTM_NEEDS_FORCED) | CTM_NEEDS_PER_CPU;

	if (!(mm->barriers & MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED_RSEQ))
		return 0;
	s->error = ctm_abi_may_take(&s->abi, needs, s->why);
	return s->error;
}

static int accept_record(struct ctm_image_file *s, const struct ctm_rec *rec)
{
	const void *p = rec + 1;
	const struct ctm_rec_creds *creds = p;
	const struct ctm_rec_file *file = p;
	const struct ctm_rec_thread *thread = p;
	const char *claim = s->admin ? NULL : check_privileges(s, rec);

	if (claim)
		return reject_image(s, -EPERM, "the image claims %s", claim);
	switch (rec->type) {
	case CTM_REC_HEAD:
		return accept_head(s, p);
	case CTM_REC_CREDS:
		s->uid = creds->ruid;
		s->gid = creds->rgid;
		return 0;
	case CTM_REC_MM:
		return accept_mm(s, p);
	case CTM_REC_THREAD:
		s->threads++;
		if (memchr_inv(thread->cpus, 0, sizeof(thread->cpus)))
			s->needs |= CTM_NEEDS_CPUS;
		if (thread->tid == s->head.leader)
			memcpy(s->comm, thread->comm, sizeof(s->comm));
		s->comm[CTM_COMM_MAX - 1] = 0;
		return 0;
	case CTM_REC_FILE:
		if (file->kind == CTM_FILE_HOME &&
		    (file->handle < CTM_STREAM(0) || file->handle >= CTM_STREAM(CTM_STREAMS_MAX)))
			return reject_image(s, -EBADMSG, "bad image: it refers to a file at %s",
					    "its home node");
		s->in_memory = file->kind != CTM_FILE_MEMFD || file->u[1] != CTM_MEMFD_FILE;
		return 0;
	case CTM_REC_FILEDATA:
		s->contents += s->in_memory ? rec->len : 0;
		return 0;
	case CTM_REC_LAST_CHILD:
		s->last_child = rec->len == sizeof(u64) ? *(const u64 *)p : 0;
		return 0;
	case CTM_REC_NEXT_PID:
		s->next_pid = rec->len == sizeof(u64) ? *(const u64 *)p % PID_MAX_LIMIT : 0;
		return 0;
	case CTM_REC_WAITS:
		s->took = ((const struct ctm_rec_waits *)p)->took;
		return 0;
	case CTM_REC_USAGE:
		ctm_usage_digest_add(&s->usage, p);
		s->sealed = false;
		return 0;
	case CTM_REC_SEAL:
		s->usage.uid = s->uid;
		s->sealed = rec->len == CTM_SEAL_BYTES && ctm_usage_sealed(&s->usage, p);
		return 0;
	case CTM_REC_PAGES:
		if (!s->data_last)
			s->due = (u64)((const struct ctm_rec_pages *)p)->count * CTM_PAGE;
		return 0;
	case CTM_REC_END:
		if (s->data_last)
			ctm_feed_open(&s->feed, s->buf);
		return 0;
	}
	return 0;
}

static int write_record(struct ctm_image_file *s, size_t n)
{
	const struct ctm_rec *rec = s->buf;
	const char *why = "not a record";
	int err = -EBADMSG;

	if (n >= sizeof(*rec) && rec->len == n - sizeof(*rec) && rec->type != CTM_REC_ABORT)
		err = ctm_image_buf_record(s->image, rec, n, &why);
	if (err == -EBADMSG) {
		ctm_count(CTM_CNT_BAD_IMAGE);
		return reject_image(s, err, "bad image: %s", why);
	}
	if (err)
		return reject_image(s, err, "there is no room for the image%s", "");
	return accept_record(s, rec);
}

static ssize_t write_some(struct ctm_image_file *s, struct iov_iter *from)
{
	size_t n = iov_iter_count(from);
	int err;

	if (!s->written || !s->image || ctm_feed_is_open(&s->feed))	/* that has s->buf now */
		return -EINVAL;
	if (s->error)
		return s->error;
	if (s->due)
		n = min_t(u64, min_t(size_t, n, PIECE), s->due);
	if (n > CTM_REC_MAX)
		return reject_image(s, -EBADMSG, "bad image: %s", "longer than any record");
	if (!copy_from_iter_full(s->buf, n, from))
		return -EFAULT;
	if (!s->due)
		return write_record(s, n) ?: n;
	err = ctm_image_buf_bytes(s->image, s->buf, n);
	if (err)
		return reject_image(s, err, "there is no room for the image%s", "");
	s->due -= n;
	return n;
}

ssize_t ctm_image_file_write(struct ctm_image_file *s, struct iov_iter *from)
{
	size_t left = iov_iter_count(from);
	ssize_t n, done = 0;

	if (!left)
		return 0;
	if (ctm_feed_is_open(&s->feed))
		return ctm_feed_write(&s->feed, from);
	if (mutex_lock_interruptible(&s->lock))
		return -ERESTARTSYS;
	do {
		n = write_some(s, from);
		done += max_t(ssize_t, n, 0);
		cond_resched();
		/* One write takes any amount of page data, but only a single record. */
	} while (n > 0 && done < left && s->due && !fatal_signal_pending(current));
	mutex_unlock(&s->lock);
	return done ?: n;
}

/* ---- is the original process still alive? ---- */

static int check_ended(const struct ctm_info *info, char *why)
{
	if (info->state == CTM_STATE_ENDED)
		return 0;
	snprintf(why, CTM_REASON_MAX, "it is still alive on %.63s", info->host_name);
	return -EEXIST;
}

static int report_unreachable(const char *node, char *why)
{
	snprintf(why, CTM_REASON_MAX, "cannot tell whether it is still alive: %s does not answer",
		 node);
	return -EHOSTUNREACH;
}

static int query_peer(const struct ctm_peer_info *peer, u64 gpid, char *why)
{
	struct ctm_route r = { .gpid = gpid };
	struct ctm_info info;
	size_t len = sizeof(info);
	int err;

	if (peer->state == CTM_PEER_LEFT)
		return 0;
	ctm_caller_current(&r.by);
	err = peer->state == CTM_PEER_ALIVE ?
		ctm_rpc(peer->id, CTM_RPC_INFO, &r, sizeof(r), &info, &len, ASK_MS) : -EHOSTUNREACH;
	if (err == -ESRCH)
		return 0;
	if (err || len != sizeof(info))
		return report_unreachable(peer->name, why);
	info.host_name[CTM_NAME_MAX - 1] = 0;
	return check_ended(&info, why);
}

/* The home node has no record of the process, so ask every peer. */
static int query_all_peers(u64 gpid, char *why)
{
	struct ctm_peer_row *rows;
	int i, n = ctm_peer_rows(&rows), err = 0;

	if (n < 0)
		return n;
	for (i = 0; i < n && !err; i++)
		err = query_peer(&rows[i].info, gpid, why);
	kvfree(rows);
	return err;
}

/* Returns 0 if the process is gone, -EEXIST if it is alive, or -EHOSTUNREACH if unknown. */
static int check_gpid_free(u64 gpid, char *why)
{
	struct ctm_info info = { .size = sizeof(info), .gpid = gpid };
	char home[CTM_NAME_MAX];
	int err = ctm_info(&info);

	info.host_name[CTM_NAME_MAX - 1] = 0;
	if (!err)
		return check_ended(&info, why);
	if (err == -ESRCH)
		return query_all_peers(gpid, why);
	ctm_peer_name(ctm_home_of(gpid), home);
	return report_unreachable(home, why);
}

/* May this node reuse @gpid, given that no live process has it? */
static bool may_reuse_gpid(u64 gpid)
{
	struct ctm_process *p;
	bool is_needed;

	if (CTM_GPID_NODE(gpid) != ctm_node_id() || ctm_home_of(gpid) != ctm_node_id() ||
	    ctm_sequence_where(CTM_GPID_SEQ(gpid)) == CTM_SEQUENCE_FUTURE)
		return false;
	/* Surviving children must not be attached to the new process and be destroyed with it. */
	if (ctm_process_family(gpid) == CTM_FAMILY_LIVES)
		return false;
	/* A parent may wait for the exit record, and set_id.c needs it for lingering tasks. */
	p = ctm_process_find(gpid);
	is_needed = p && (p->parent || ctm_pids_lingering(p));
	ctm_process_put(p);
	return !is_needed;
}

/*
 * The exit record of a protected process tells continuumd to remove its directory in protect_dir.
 * If that stayed, another node could restart the process from there, beside the restored one.
 */
static int await_removal(u64 gpid, char *why)
{
	struct ctm_process *p = ctm_process_find(gpid);
	unsigned int ms = 0;
	int err = 0;

	while (p && !err && READ_ONCE(p->protection.flags) & CTM_PROTECTION_IN_DIR) {
		schedule_timeout_killable(msecs_to_jiffies(REMOVAL_STEP_MS));
		ms += REMOVAL_STEP_MS;
		err = fatal_signal_pending(current) ? -EINTR : ms < REMOVAL_MS ? 0 : -EEXIST;
	}
	ctm_process_put(p);
	if (err == -EEXIST)
		strscpy(why, "its home cannot remove its checkpoints from protect_dir yet",
			CTM_REASON_MAX);
	return err;
}

/* ---- CTM_RESTORE_BEGIN ---- */

/* The ABI is compared once the image has told what the process needs. */
static int take_abi(struct ctm_image_file *s, struct ctm_restore *arg)
{
	if (arg->abi_len != sizeof(s->abi)) {
		strscpy(arg->reason, "it was made by another version of Continuum", CTM_REASON_MAX);
		return -EXDEV;
	}
	memcpy(&s->abi, arg->abi, sizeof(s->abi));
	s->needs = arg->flags & CTM_RESTORE_FORCE ? CTM_NEEDS_FORCED : 0;
	s->suspended = arg->flags & CTM_RESTORE_SUSPENDED;
	return 0;
}

/* Another task may write the image, such as a set-user-ID program that inherits the descriptor. */
static void record_caller(struct ctm_image_file *s)
{
	s->cred = get_current_cred();
	s->admin = capable(CAP_SYS_ADMIN);
	s->no_new_privs = task_no_new_privs(current);
	s->nice = task_nice(current);
	s->idle = current->policy == SCHED_IDLE;
	s->oom_min = current->signal->oom_score_adj_min;
	task_lock(current->group_leader);
	memcpy(s->rlim, current->signal->rlim, sizeof(s->rlim));
	task_unlock(current->group_leader);
}

/*
 * Does this restore bring back a process that continuumd has parked? If so, the process keeps its
 * own restrictions and losses, which @offer receives unless it is NULL.
 */
static bool resumes_parked(const struct ctm_image_file *s, struct ctm_ho_offer *offer)
{
	struct ctm_process *p = s->admin ? ctm_process_find(s->gpid) : NULL;
	bool parked = p && ctm_process_is_parked(p);

	if (parked && offer) {
		offer->confinement = p->confinement;
		offer->flags |= cpu_to_le32(READ_ONCE(p->flags) & CTM_ADOPT_FILE_LOSS);
	}
	ctm_process_put(p);
	return parked;
}

/* The files of the lost copy may hold locks and addresses that the new one needs. */
static int begin_restart(struct ctm_image_file *s, char *why)
{
	struct ctm_process *p = s->admin ? ctm_process_find(s->gpid) : NULL;

	s->restart = p && READ_ONCE(p->restarting);
	if (s->restart)
		ctm_rfiles_abandon(p);
	else
		strscpy(why, "it does not wait for a restart", CTM_REASON_MAX);
	ctm_process_put(p);
	return s->restart ? 0 : s->admin ? -EINVAL : -EPERM;
}

static int choose_gpid(struct ctm_image_file *s, const struct ctm_restore *arg, char *why)
{
	bool as_new = arg->flags & CTM_RESTORE_AS_NEW;
	u32 seq;
	int err;

	s->of = arg->gpid;
	s->gpid = arg->gpid;
	if (arg->flags & CTM_RESTORE_RESTART)
		return begin_restart(s, why);
	s->parked = !as_new && resumes_parked(s, NULL);
	if (s->parked)
		return 0;
	err = as_new ? 0 : check_gpid_free(arg->gpid, why);
	if (err)
		return err;
	if (!as_new && may_reuse_gpid(arg->gpid))
		return await_removal(arg->gpid, why);
	err = ctm_sequence_next(&seq);
	s->gpid = CTM_GPID(ctm_node_id(), seq);
	return err;
}

struct ctm_image_file *ctm_restore_begin(struct ctm_restore *arg)
{
	struct ctm_confinement confinement;
	struct ctm_image_file *s;
	int err;

	arg->reason[0] = 0;
	/* This only refuses early. The call that starts the process checks its own caller. */
	err = ctm_origin_validate(&confinement, arg->reason);
	if (err)
		return ERR_PTR(err);
	if (!arg->gpid)
		return ERR_PTR(-EINVAL);
	s = ctm_image_file_new();
	if (IS_ERR(s))
		return s;
	s->written = true;
	s->data_last = arg->flags & CTM_RESTORE_DATA_LAST;
	record_caller(s);
	s->buf = kvmalloc(CTM_REC_MAX, GFP_KERNEL_ACCOUNT);
	s->image = ctm_image_buf_new(current_uid());
	err = s->buf ? PTR_ERR_OR_ZERO(s->image) : -ENOMEM;
	if (IS_ERR(s->image))
		s->image = NULL;
	else if (s->data_last)
		ctm_image_buf_omit_data(s->image);
	if (err == -EDQUOT)
		strscpy(arg->reason, "the user has too many images in memory on this node",
			CTM_REASON_MAX);
	if (!err)
		err = take_abi(s, arg);
	if (!err)
		err = choose_gpid(s, arg, arg->reason);
	if (!err) {
		arg->gpid = s->gpid;
		return s;
	}
	ctm_image_file_free(s);
	return ERR_PTR(err);
}

/* ---- the restore ---- */

/* The state of one CTM_IOC_RESTORE. */
struct restore_ctx {
	struct ctm_restore_batch order;
	struct ctm_ho_offer offer;
	struct ctm_ho_begin begin;
	struct file *stream[CTM_STREAMS_MAX];
	struct ctm_process *p, *old;	/* the new entry, and the exit record it replaces */
	struct ctm_deputy_file *deputy;
	struct ctm_feed *feed;
	const struct ctm_image_file *disowns;	/* for disown_children(), or NULL */
	u32 protect_ms;
	bool foreground;		/* the process ends with its deputy */
};

static bool restore_is_wanted(const struct ctm_restore_batch *o)
{
	return !fatal_signal_pending(current);
}

static int read_fed_data(const struct ctm_restore_batch *o, struct iov_iter *to)
{
	return ctm_feed_read(container_of(o, struct restore_ctx, order)->feed, to);
}

struct former_parent {
	u64 gpid;
	u64 last_child;		/* at the checkpoint */
	u64 collected;		/* a child that it had collected but not confirmed, or 0 */
	u32 uid;		/* the user who restores it, or 0 for an administrator */
};

static bool is_unknown_child(struct ctm_process *p, void *arg)
{
	const struct former_parent *f = arg;

	return p->parent == f->gpid && !p->taken &&
	       (p->gpid > f->last_child || p->gpid == f->collected ||
		(f->uid && p->uid != f->uid));
}

/*
 * The children of a distributed fork name their parent by its GPID. The new process must not
 * collect those that its former holder @old has forked after the checkpoint, nor another user's.
 */
static void disown_children(const struct ctm_image_file *s, const struct ctm_process *old)
{
	struct former_parent f = {
		.gpid = s->gpid, .last_child = s->last_child, .uid = s->admin ? 0 : s->uid,
		.collected = old && old->take_nr == s->took ? old->offered : 0,
	};
	struct ctm_process **v;
	unsigned int i, n = ctm_process_collect(is_unknown_child, &f, &v);

	for (i = 0; i < n; i++)
		ctm_exit_mark_taken(v[i]);
	ctm_process_collect_put(v, n);
}

static int may_start(const struct ctm_restore_batch *o, u64 gpid)
{
	const struct restore_ctx *r = container_of(o, struct restore_ctx, order);
	struct ctm_process *p = r->p;

	if (!restore_is_wanted(o))
		return -EINTR;
	if (READ_ONCE(p->restarting) && !ctm_permit_allows(p))
		return -EAGAIN;		/* another node may have adopted it meanwhile */
	if (READ_ONCE(p->restarting) && READ_ONCE(p->protection.flags) & CTM_PROTECTION_KILLED)
		return -ECANCELED;
	if (r->disowns)			/* not earlier: a restore that fails must change nothing */
		disown_children(r->disowns, r->old);
	ctm_protect_begin(p, r->protect_ms);
	spin_lock(&p->lock);
	p->forking = false;
	p->replaced = NULL;
	p->entry |= CTM_ENTRY_RESTORED;
	p->host_boot = 0;
	p->epoch = o->epoch + 1;
	p->hops = 0;
	p->protection.problem[0] = 0;
	spin_unlock(&p->lock);
	return 0;
}

static void fill_restore_request(struct restore_ctx *r, const struct ctm_image_file *s,
				 const struct ctm_restore *arg)
{
	u32 lost = CTM_ADOPT_FOREGROUND | (s->gpid == s->of ? 0 : CTM_ADOPT_FORKED);
	struct ctm_ho_offer *o = &r->offer;

	o->abi = s->abi;
	o->flags = cpu_to_le32((s->head.flags & ~lost) | s->needs |
			       (s->suspended ? CTM_HO_OFFER_SUSPENDED : 0));
	o->uid = cpu_to_le32(s->uid);
	o->gid = cpu_to_le32(s->gid);
	o->threads = cpu_to_le32(s->head.threads);
	o->hops = cpu_to_le32(U32_MAX);	/* this restore is not a hop */
	o->ttl = cpu_to_le32(arg->ttl ?: CTM_TTL_DEFAULT);
	o->ttl_max = o->ttl;
	o->lease_ms = cpu_to_le32(arg->lease_ms);
	o->rss = cpu_to_le64(ctm_image_buf_pages(s->image) * CTM_PAGE + s->contents);
	memcpy(o->comm, s->comm, sizeof(o->comm));
	o->family = cpu_to_le64(s->gpid);
	r->begin.leader = cpu_to_le32(s->head.leader);
	r->begin.hole = cpu_to_le64(s->head.hole);
	r->begin.hole_len = cpu_to_le64(s->head.hole_len);
	/* The process's clocks continue from their values at the checkpoint. */
	r->begin.mono_off_ns = cpu_to_le64(s->head.mono_ns - ktime_get_ns());
	r->begin.boot_off_ns = cpu_to_le64(s->head.boot_ns - ktime_get_boottime_ns());
	r->order = (struct ctm_restore_batch){
		.image = s->image, .offer = &r->offer, .begin = &r->begin, .parent = s->of,
		.source = ctm_node_id(), .source_boot = ctm_node_boot(), .restore = true,
		.stream = r->stream, .may_start = may_start, .wanted = restore_is_wanted,
		.no_usage = !s->admin && !s->sealed, .began_ns = ktime_get_ns(),
		.read_data = s->data_last ? read_fed_data : NULL, .by_admin = s->admin,
	};
}

/*
 * A sender may still be retrying a signal to the previous holder of the GPID, and the new process
 * must not receive it. If the previous holder ended on this node, inherit its record of applied
 * signals. Otherwise wait until all retries have timed out.
 */
static int inherit_applied_signals(struct restore_ctx *r)
{
	struct ctm_rec_applied *v;
	unsigned long quiet = r->old->ended_at + msecs_to_jiffies(SIGNAL_MS);
	unsigned int n;
	int err;

	if (r->old->exit.host != ctm_node_id()) {
		long left = quiet - jiffies;

		while (left > 0 && !fatal_signal_pending(current))
			left = schedule_timeout_killable(left);
		return fatal_signal_pending(current) ? -EINTR : 0;
	}
	v = kvmalloc_array(CTM_APPLIED_MAX, sizeof(*v), GFP_KERNEL);
	if (!v)
		return -ENOMEM;
	n = ctm_signals_save(r->old, v);
	err = ctm_signals_load(r->p, v, n);
	kvfree(v);
	return err;
}

/* Create the registry entry. Only its owner or an administrator may replace an exit record. */
static int register_process(struct restore_ctx *r, const struct ctm_image_file *s, char *why)
{
	struct ctm_process *old = s->gpid == s->of ? ctm_process_find(s->gpid) : NULL;
	bool parked = old && ctm_process_is_parked(old);

	r->order.epoch = s->head.epoch;
	if (s->gpid == s->of && !old)
		r->order.epoch += EPOCHS_FORGOTTEN;
	if (old) {
		spin_lock(&old->lock);
		r->order.epoch = max(r->order.epoch, old->epoch);
		spin_unlock(&old->lock);
	}
	r->old = old;
	if (old && !s->admin && old->uid != from_kuid(&init_user_ns, s->cred->uid)) {
		strscpy(why, "its GPID belonged to another user", CTM_REASON_MAX);
		return -EPERM;
	}
	if (parked && !s->admin)
		return -EEXIST;
	if (s->parked && !parked) {
		strscpy(why, "it has been killed or given up meanwhile", CTM_REASON_MAX);
		return -ECANCELED;
	}
	/* Any time may have passed since CTM_RESTORE_BEGIN. */
	if (s->gpid == s->of && !parked && !may_reuse_gpid(s->gpid)) {
		strscpy(why, "it is still alive on this node, or its children are", CTM_REASON_MAX);
		return -EEXIST;
	}
	r->p = ctm_process_replace(s->gpid, old);
	if (IS_ERR(r->p)) {
		int err = PTR_ERR(r->p);

		r->p = NULL;
		if (err == -EEXIST)
			strscpy(why, "it is still alive on this node", CTM_REASON_MAX);
		return err;
	}
	spin_lock(&r->p->lock);
	r->p->uid = s->uid;
	r->p->took = s->took;
	r->p->last_child = s->last_child;
	if (old && (old->exit.end == CTM_END_HOST_LOST || old->entry & CTM_ENTRY_SUPERSEDES))
		r->p->entry |= CTM_ENTRY_SUPERSEDES;
	if (parked) {		/* it has not run since its checkpoint, and keeps its children */
		r->p->protection = old->protection;
		r->p->take_nr = old->take_nr;
		r->p->offered = old->offered;
		r->p->lock_guard = READ_ONCE(old->lock_guard);
	}
	memcpy(r->p->comm, s->comm, sizeof(r->p->comm));
	spin_unlock(&r->p->lock);
	r->disowns = parked ? NULL : s;
	r->deputy = ctm_deputy_bind(r->p, r->foreground);
	if (!IS_ERR(r->deputy))
		return old && old->ended ? inherit_applied_signals(r) : 0;
	r->deputy = NULL;
	return -ENOMEM;
}

/* Undo register_process() after a failure. */
static void unregister_process(struct restore_ctx *r)
{
	if (r->p) {
		ctm_process_put_back(r->p, r->old);
		spin_lock(&r->p->lock);
		r->p->ended = true;	/* so that unbinding the deputy notifies nobody */
		r->p->replaced = NULL;
		spin_unlock(&r->p->lock);
		if (r->old)
			ctm_record_changed(r->old);
	}
	if (r->deputy)
		ctm_deputy_unbind(r->deputy);
	ctm_process_put(r->p);
}

/* Existing tasks keep their pids. If possible, new tasks get those that would have come next. */
static int assign_pids(struct restore_ctx *r, const struct ctm_image_file *s, char *why)
{
	struct ctm_pids_hold hold = { .heir = r->p };
	int err = 0;

	/* A process that was saved, or waits for a restart, has kept its range. */
	if (r->old && !READ_ONCE(r->old->ended) && r->old->pids.count)
		hold.range = r->old->pids;
	else
		err = ctm_pids_hold(&hold, 1, max_t(u32, s->next_pid, s->head.leader));
	if (err == -EUSERS)
		strscpy(why, "this node has no pids left: raise kernel.pid_max", CTM_REASON_MAX);
	r->p->pids = hold.range;
	ctm_offer_pids(&r->offer, &hold.range);
	ctm_pids_release(&hold);
	return err;
}

/* A home can save more processes than its memory holds. The OOM killer would end one of them. */
static int check_room_beside_others(u64 rss, char *why)
{
	u64 swap = (u64)get_nr_swap_pages() << PAGE_SHIFT;

	return ctm_process_count_here() && rss > swap && ctm_dest_check_memory(rss - swap, why) ?
	       -ENOMEM : 0;
}

static int start_process(struct restore_ctx *r, struct ctm_image_file *s,
			 const struct ctm_restore *arg, char *why)
{
	bool parked;
	int err;

	fill_restore_request(r, s, arg);
	/* The policy for incoming processes does not apply to one that never left. */
	parked = resumes_parked(s, &r->offer);
	r->order.resumes = parked || (s->admin && CTM_GPID_NODE(s->of) == ctm_node_id());
	err = parked ? check_room_beside_others(le64_to_cpu(r->offer.rss), why) :
		       ctm_dest_validate_restore(&r->order, why);
	if (!err && s->gpid != s->of && !(arg->flags & CTM_RESTORE_AS_NEW))
		err = check_gpid_free(s->of, why);	/* again: the writes took time */
	if (!err)
		err = register_process(r, s, why);
	if (!err)
		err = assign_pids(r, s, why);
	if (!err)
		err = ctm_dest_child(&r->order, s->gpid, 0, why);
	if (err)
		unregister_process(r);
	else if (r->order.no_usage)
		pr_notice_ratelimited("continuum: restore by user %u: CPU times restart at 0, because the checkpoint was edited or made with another cluster key\n",
				      s->uid);
	if (!err && r->old)
		wake_up_all(&r->old->wait);	/* its waiters go on to the new entry */
	ctm_process_put(r->old);
	return err;
}

/* The process keeps its entry, so it arrives like one that returns home. */
static int restart_process(struct restore_ctx *r, struct ctm_image_file *s,
			   const struct ctm_restore *arg, char *why)
{
	static atomic64_t promised;	/* bytes of the restarts in progress */
	struct ctm_process *p = ctm_process_find(s->gpid);
	int err = -EINVAL;

	if (!p || !READ_ONCE(p->restarting) || READ_ONCE(p->ended))
		goto out;
	if (s->head.flags & CTM_ADOPT_TTY && !p->term) {
		strscpy(why, "its terminal was lost when its home rebooted", CTM_REASON_MAX);
		goto out;
	}
	fill_restore_request(r, s, arg);
	spin_lock(&p->lock);
	r->offer.confinement = p->confinement;
	if (p->protection.flags & CTM_PROTECTION_REPEATS)
		r->offer.flags |= cpu_to_le32(CTM_ADOPT_FILE_LOSS);
	r->offer.hops = cpu_to_le32(p->hops - 1);
	ctm_offer_pids(&r->offer, &p->pids);
	r->order.epoch = p->epoch;
	/* Other nodes can write a user's checkpoint, and must not make it root's. */
	r->order.resumes = !p->uid && !p->confinement.uid;
	spin_unlock(&p->lock);
	disown_children(s, p);
	r->p = p;
	if (ctm_dest_check_memory(atomic64_add_return(le64_to_cpu(r->offer.rss), &promised), why))
		err = -ENOMEM;
	else
		err = ctm_dest_child(&r->order, s->gpid, 0, why);
	atomic64_sub(le64_to_cpu(r->offer.rss), &promised);
	r->p = NULL;
out:
	ctm_process_put(p);
	return err;
}

static int get_streams(struct restore_ctx *r, const struct ctm_restore *arg)
{
	unsigned int i;

	for (i = 0; i < CTM_STREAMS + arg->nshared; i++) {
		int fd = i < CTM_STREAMS ? arg->stream[i] : arg->shared[i - CTM_STREAMS];

		if (fd < 0)
			continue;
		r->stream[i] = fget(fd);
		if (!r->stream[i])
			return -EBADF;
	}
	return 0;
}

static int restore_image(struct restore_ctx *r, struct ctm_image_file *s, struct ctm_restore *arg)
{
	int err = s->error;

	strscpy(arg->reason, s->why, sizeof(arg->reason));
	if (err)
		return err;
	if (!s->written || !s->image || arg->nshared > CTM_RESTORE_SHARED_MAX ||
	    (arg->protect_ms && arg->protect_ms < CTM_PROTECT_MIN_MS))
		return -EINVAL;
	if (!ctm_image_buf_whole(s->image)) {
		strscpy(arg->reason, "bad image: it is incomplete", sizeof(arg->reason));
		return -EBADMSG;
	}
	if (!ctm_node_is_up())
		return -ENETDOWN;
	if (from_kuid(&init_user_ns, current_uid()) != from_kuid(&init_user_ns, s->cred->uid))
		return -EPERM;
	/* The restorer runs with the keeper's RLIMIT_NPROC, so check the caller's here. */
	if (!s->admin && get_rlimit_value(s->cred->ucounts, UCOUNT_RLIMIT_NPROC) + s->threads >
			 s->rlim[RLIMIT_NPROC].rlim_cur) {
		strscpy(arg->reason, "the user would have too many processes (ulimit -u)",
			sizeof(arg->reason));
		return -EAGAIN;
	}
	err = ctm_origin_validate(&r->offer.confinement, arg->reason) ?: get_streams(r, arg);
	r->offer.confinement.uid = s->uid;
	r->offer.confinement.gid = s->gid;
	return err ?: (s->restart ? restart_process : start_process)(r, s, arg, arg->reason);
}

struct ctm_deputy_file *ctm_restore(struct ctm_image_file *s, struct ctm_restore *arg,
				    struct ctm_process **p)
{
	struct restore_ctx *r = kzalloc(sizeof(*r), GFP_KERNEL_ACCOUNT);
	struct ctm_deputy_file *deputy;
	unsigned int i;
	int err;

	if (!r) {
		ctm_feed_close(&s->feed);
		return ERR_PTR(-ENOMEM);
	}
	r->feed = &s->feed;
	r->protect_ms = arg->protect_ms;
	r->foreground = arg->flags & CTM_RESTORE_FOREGROUND;
	err = mutex_lock_killable(&s->lock);
	if (err)
		goto out;
	err = restore_image(r, s, arg);
	if (!err) {
		arg->gpid = s->gpid;
		ctm_image_buf_put(s->image);
		s->image = NULL;
	}
	if (!err && !s->restart)
		ctm_event_process(CTM_NL_EV_PROCESS_STARTED, s->gpid, ctm_node_id(), NULL);
	mutex_unlock(&s->lock);
out:
	ctm_feed_close(&s->feed);
	for (i = 0; i < CTM_STREAMS_MAX; i++)
		if (r->stream[i])
			fput(r->stream[i]);
	*p = r->p;
	deputy = r->deputy;
	kfree(r);
	return err ? ERR_PTR(err) : deputy;
}
