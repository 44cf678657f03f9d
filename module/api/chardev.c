// SPDX-License-Identifier: GPL-2.0
/*
 * /dev/continuum: the ioctl interface for programs.
 *
 * An open file starts without a role. ADOPT and LAND make it a keeper's file, DEPUTY a deputy's,
 * and CHECKPOINT or the first step of RESTORE the holder of an image.
 * ctm_file.lock serializes this change. The role and its object then stay constant until release,
 * so readers need only the acquire in get_role().
 *
 * There is one exception. When RESTORE starts a process from an image, the file becomes the deputy
 * of that process. The image's structure stays allocated until release.
 */
#include <linux/capability.h>
#include <linux/fs.h>
#include <linux/miscdevice.h>
#include <linux/module.h>
#include <linux/poll.h>
#include <linux/slab.h>
#include <linux/uaccess.h>

#include "api/chardev.h"
#include "checkpoint/increment.h"
#include "checkpoint/save.h"
#include "compat/compat.h"
#include "core/keeper.h"
#include "dump/dump.h"
#include "fork/parent.h"
#include "lifecycle/keeper.h"
#include "lifecycle/members.h"
#include "lifecycle/property.h"
#include "lifecycle/protect.h"
#include "lifecycle/record.h"
#include "lifecycle/ttl.h"
#include "migrate/dest.h"
#include "migrate/fenced.h"
#include "migrate/recover.h"
#include "migrate/request.h"
#include "migrate/source.h"
#include "migrate/spread.h"
#include "process/access.h"
#include "process/origin.h"
#include "process/pids.h"
#include "process/route.h"
#include "remote/deputy.h"
#include "remote/file.h"
#include "remote/homefs.h"
#include "remote/journal.h"
#include "remote/lock_take.h"
#include "remote/nfs.h"
#include "remote/tty.h"
#include "remote/tty_jobs.h"
#include "signal/deliver.h"
#include "store/index.h"

enum role { ROLE_NONE, ROLE_KEEPER, ROLE_RESTORE, ROLE_DEPUTY, ROLE_IMAGE,
	    ROLE_TICKET, ROLE_RECORD, ROLE_SERIES };

struct ctm_file {
	struct mutex lock;
	enum role role;
	struct ctm_keeper *keeper;	/* ROLE_KEEPER */
	struct ctm_mig_dst *dst;	/* ROLE_RESTORE */
	struct ctm_deputy_file *deputy;	/* ROLE_DEPUTY */
	struct ctm_process *p;		/* ROLE_DEPUTY: a reference */
	struct ctm_ticket *ticket;	/* ROLE_TICKET */
	struct ctm_series *series;	/* ROLE_SERIES */
	struct ctm_pids_hold pids;	/* from PIDS until ADOPT */
	struct ctm_image_file *saved;	/* ROLE_IMAGE, and ROLE_DEPUTY after RESTORE */
};

static enum role get_role(struct ctm_file *cf)
{
	/* Pairs with set_role(). */
	return smp_load_acquire(&cf->role);
}

static void set_role(struct ctm_file *cf, enum role role)
{
	/* Pairs with get_role(). */
	smp_store_release(&cf->role, role);
}

/* Returns the file's keeper after ADOPT, or after a restore has committed. Otherwise NULL. */
static struct ctm_keeper *get_keeper(struct ctm_file *cf)
{
	switch (get_role(cf)) {
	case ROLE_KEEPER:
		return cf->keeper;
	case ROLE_RESTORE:
		return ctm_mig_dst_keeper(cf->dst);
	default:
		return NULL;
	}
}

/* ---- ioctls ---- */

union arg {
	struct { __u32 size, flags; } head;
	struct ctm_info info;
	struct ctm_migrate migrate;
	struct ctm_place place;
	struct ctm_where where;
	struct ctm_wait wait;
	struct ctm_dist_fork dist_fork;
	struct ctm_result result;
	struct ctm_signal signal;
	struct ctm_target target;
	struct ctm_explain explain;
	struct ctm_tree tree;
	struct ctm_set set;
	struct ctm_worked worked;
	struct ctm_blocks blocks;
	struct ctm_locate locate;
	struct ctm_adopt adopt;
	struct ctm_land land;
	struct ctm_dismiss dismiss;
	struct ctm_pointers pointers;
	struct ctm_record record;
	struct ctm_land_file land_file;
	struct ctm_land_fail land_fail;
	struct ctm_land_usage land_usage;
	struct ctm_land_timer land_timer;
	struct ctm_land_name land_name;
	struct ctm_take_lock take_lock;
	struct ctm_land_socket land_socket;
	struct ctm_land_epoll land_epoll;
	struct ctm_land_events land_events;
	struct ctm_event event;
	struct ctm_deputy deputy;
	struct ctm_arbiter arbiter;
	struct ctm_home home;
	struct ctm_call call;
	struct ctm_checkpoint checkpoint;
	struct ctm_increment increment;
	struct ctm_protect protect;
	struct ctm_appends appends;
	struct ctm_restore restore;
	struct ctm_homefs homefs;
	struct ctm_origin origin;
	struct ctm_land_cgroup land_cgroup;
};

/* The kernel copy of an ioctl argument, and the user address that it came from. */
struct frame {
	unsigned long user;
	union arg arg;
};

static struct frame *arg_to_frame(void *arg)
{
	return container_of(arg, struct frame, arg);
}

/* Define call_NAME(), a handler that only passes the argument on. */
#define FORWARD(name, call) \
	static int call_##name(struct ctm_file *cf, void *arg) { return call; }

FORWARD(info, ctm_info(arg))
FORWARD(migrate, ctm_migrate(arg))
FORWARD(place, ctm_spread_place(arg))
FORWARD(result, ctm_result(arg))
FORWARD(signal, ctm_signal(arg))
FORWARD(destroy, ctm_target(CTM_IOC_DESTROY, arg))
FORWARD(suspend, ctm_target(CTM_IOC_SUSPEND, arg))
FORWARD(resume, ctm_target(CTM_IOC_RESUME, arg))
FORWARD(recover, ctm_recover(arg))
FORWARD(explain, ctm_explain(arg))
FORWARD(tree, ctm_tree(arg))
FORWARD(set, ctm_property_set(arg))
FORWARD(worked, ctm_worked(arg))
FORWARD(get, ctm_store_call(CTM_IOC_GET, arg))
FORWARD(pin, ctm_store_call(CTM_IOC_PIN, arg))
FORWARD(drop, ctm_store_call(CTM_IOC_DROP, arg))
FORWARD(locate, ctm_store_locate(arg))
FORWARD(pointers, ctm_dest_try_pointers(arg))
FORWARD(arbiter, ctm_arbiter_call(arg))
FORWARD(daemon, ctm_daemon_call(arg))
FORWARD(appends, ctm_journal_ioctl(arg))
FORWARD(protect, ctm_protect_call(arg))
FORWARD(where, ctm_where(arg))
FORWARD(homefs, ctm_homefs_call(arg))
FORWARD(record, ctm_mig_dst_record(cf->dst, arg))
FORWARD(land_file, ctm_mig_dst_file(cf->dst, arg))
FORWARD(land_fail, ctm_mig_dst_fail(cf->dst, arg))
FORWARD(land_usage, ctm_mig_dst_usage(cf->dst, arg))
FORWARD(land_timer, ctm_timer_complete(arg))
FORWARD(land_cgroup, ctm_mig_dst_cgroup(cf->dst, arg))
FORWARD(land_name, ctm_mig_dst_name(cf->dst, arg))
FORWARD(land_socket, ctm_sock_complete(arg))
FORWARD(land_epoll, ctm_epoll_disarm(arg))
FORWARD(land_events, ctm_inotify_queue(arg))

static bool was_undisturbed(const struct ctm_wait *w)
{
	struct ctm_process *p = w->host == ctm_node_id() ? ctm_process_find(w->gpid) : NULL;
	bool ret = p && ctm_process_is_home(p) && !READ_ONCE(p->terminated);

	ctm_process_put(p);
	return ret;
}

static int call_wait(struct ctm_file *cf, void *arg)
{
	struct ctm_wait *w = arg;
	bool asks = w->flags & CTM_WAIT_UNDISTURBED;
	int err;

	if (w->flags & CTM_WAIT_CHILD)
		err = asks ? -EINVAL : ctm_wait_child(w);
	else
		err = ctm_wait(w) ?: asks && !was_undisturbed(w) ? -ECANCELED : 0;
	/* Home has done this when it learned of the end. */
	if (!err && w->host != ctm_node_id() && ctm_home_of(w->gpid) != ctm_node_id())
		ctm_nfs_expire();
	return err;
}

/* Passes the user address too, because each child's index is written to its copy of @arg. */
static int call_dist_fork(struct ctm_file *cf, void *arg)
{
	return ctm_dist_fork(arg, arg_to_frame(arg)->user + offsetof(struct ctm_dist_fork, index));
}

static int call_put(struct ctm_file *cf, void *arg)
{
	struct ctm_blocks *blocks = arg;
	struct ctm_worked worked;
	int err = ctm_store_call(CTM_IOC_PUT, arg);

	if (blocks->done)
		/*
		 * Storing a block counts as progress, like a write. This is a no-op outside a
		 * capsule.
		 */
		ctm_worked(&worked);
	return err;
}

static int read_ticket(struct ctm_origin *a)
{
	int err = ctm_ticket_read(a);
	struct ctm_process *outer = err ? NULL : ctm_ticket_process(a->ticket);

	if (outer && ctm_deputy_is_foreground(outer))
		a->flags |= CTM_ORIGIN_FOREGROUND;
	ctm_process_put(outer);
	return err;
}

static int call_origin(struct ctm_file *cf, void *arg)
{
	struct ctm_origin *a = arg;
	struct ctm_process *p;
	int err = -EINVAL;

	if (a->pad)
		return -EINVAL;
	if (a->flags & CTM_ORIGIN_READ)
		return read_ticket(a);
	if (mutex_lock_interruptible(&cf->lock))
		return -ERESTARTSYS;
	if (cf->role == ROLE_NONE) {
		cf->ticket = ctm_ticket_issue(a);
		err = PTR_ERR_OR_ZERO(cf->ticket);
	}
	if (!err)
		set_role(cf, ROLE_TICKET);
	mutex_unlock(&cf->lock);
	p = err ? NULL : ctm_process_of_task(current);
	if (p)
		ctm_temporary_use(p, NULL);
	ctm_process_put(p);
	return err ?: ctm_journal_note_job();
}

static int call_pids(struct ctm_file *cf, void *arg)
{
	return ctm_pids_reserve(&cf->pids);
}

static int call_adopt(struct ctm_file *cf, void *arg)
{
	struct ctm_keeper *k = ctm_adopt(arg, &cf->pids.range);

	ctm_pids_release(&cf->pids);
	if (IS_ERR(k))
		return PTR_ERR(k);
	cf->keeper = k;
	set_role(cf, ROLE_KEEPER);
	return 0;
}

static int call_land(struct ctm_file *cf, void *arg)
{
	struct ctm_mig_dst *dst = ctm_dest_wait(arg);

	if (IS_ERR(dst))
		return PTR_ERR(dst);
	cf->dst = dst;
	set_role(cf, ROLE_RESTORE);
	return 0;
}

static int call_dismiss(struct ctm_file *cf, void *arg)
{
	const struct ctm_dismiss *d = arg;

	return d->pad || d->pid <= 0 ? -EINVAL : ctm_dest_dismiss(d->pid);
}

static int call_take_lock(struct ctm_file *cf, void *arg)
{
	if (get_role(cf) == ROLE_RESTORE)
		return ctm_mig_dst_lock(cf->dst, arg);
	return capable(CAP_SYS_ADMIN) ? ctm_lock_take_from_file(arg) : -EPERM;
}

static int call_event(struct ctm_file *cf, void *arg)
{
	struct ctm_keeper *k = get_keeper(cf);

	if (k)
		return ctm_keeper_event(k, arg);
	if (get_role(cf) == ROLE_DEPUTY)
		return ctm_deputy_event(cf->deputy, arg);
	return -EINVAL;
}

static int call_tell(struct ctm_file *cf, void *arg)
{
	struct ctm_keeper *k = get_keeper(cf);
	struct ctm_event *ev = arg;

	if (k)
		return ctm_keeper_tell(k, ev);
	if (get_role(cf) == ROLE_DEPUTY && ev->type == CTM_EV_WINSIZE)
		return ctm_keeper_winsize(cf->p, ev->value);
	if (get_role(cf) == ROLE_DEPUTY && ev->type == CTM_EV_PAUSE)
		return ctm_deputy_pause(cf->deputy);
	if (get_role(cf) == ROLE_DEPUTY && ev->type == CTM_EV_TRUSTED)
		return ctm_deputy_trust(cf->deputy);
	if (get_role(cf) == ROLE_DEPUTY && ev->type == CTM_DEPUTY_CHECK_GROUP)
		return ctm_group_is_orphaned(current) ? -EIO : 0;
	return -EINVAL;
}

static int check_deputy_access(struct ctm_process *p)
{
	struct ctm_caller by;

	if (!ctm_process_is_home(p))
		return -EXDEV;
	ctm_caller_current(&by);
	/* The credentials and the dumpable flag of a process on a remote host are not known. */
	if (!READ_ONCE(p->here))
		return by.flags & CTM_CALLER_ADMIN ? 0 : -EPERM;
	return ctm_may_act(p, &by);
}

static int call_deputy(struct ctm_file *cf, void *arg)
{
	struct ctm_deputy *a = arg;
	struct ctm_process *p = ctm_process_find(a->gpid);
	int err = p ? check_deputy_access(p) : -ESRCH;

	if (!err) {
		cf->deputy = ctm_deputy_bind(p, a->flags & CTM_DEPUTY_FOREGROUND);
		err = PTR_ERR_OR_ZERO(cf->deputy);
	}
	if (err) {
		ctm_process_put(p);
		return err;
	}
	cf->p = p;			/* the file now owns the reference */
	set_role(cf, ROLE_DEPUTY);
	return 0;
}

static int call_home(struct ctm_file *cf, void *arg)
{
	if (cf->role == ROLE_NONE)
		set_role(cf, ROLE_RECORD);
	return cf->role == ROLE_RECORD ? ctm_record_call(arg, cf) : -EINVAL;
}

/* Gives the file ROLE_IMAGE. @s may be an ERR_PTR(). */
static int hold_saved(struct ctm_file *cf, struct ctm_image_file *s)
{
	if (IS_ERR(s))
		return PTR_ERR(s);
	cf->saved = s;
	set_role(cf, ROLE_IMAGE);
	return 0;
}

static int call_checkpoint(struct ctm_file *cf, void *arg)
{
	return hold_saved(cf, ctm_checkpoint(arg));
}

static int call_increment(struct ctm_file *cf, void *arg)
{
	if (cf->role == ROLE_NONE) {
		cf->series = ctm_series_new(arg);
		if (IS_ERR(cf->series))
			return PTR_ERR(cf->series);
		set_role(cf, ROLE_SERIES);
	}
	return cf->role == ROLE_SERIES ? ctm_series_call(cf->series, arg) : -EINVAL;
}

static int restore_begin(struct ctm_file *cf, struct ctm_restore *a)
{
	if (cf->role != ROLE_NONE)
		return -EINVAL;
	return hold_saved(cf, ctm_restore_begin(a)) ?: ctm_journal_note_job();
}

static int restore_process(struct ctm_file *cf, struct ctm_restore *a)
{
	struct ctm_deputy_file *d;
	struct ctm_process *p;

	if (cf->role != ROLE_IMAGE)
		return -EINVAL;
	d = ctm_restore(cf->saved, a, &p);
	if (IS_ERR_OR_NULL(d))
		return PTR_ERR_OR_ZERO(d);
	cf->deputy = d;
	cf->p = p;
	set_role(cf, ROLE_DEPUTY);
	return 0;
}

static int call_restore(struct ctm_file *cf, void *arg)
{
	struct ctm_restore *a = arg;

	return a->flags & CTM_RESTORE_BEGIN ? restore_begin(cf, a) : restore_process(cf, a);
}

/**
 * enum need - what dispatch() ensures before it calls a handler
 * @ADMIN: the caller has CAP_SYS_ADMIN
 * @RESTORER: the file has ROLE_RESTORE
 * @LOCK: ctm_file.lock is held. LAND and CHECKPOINT hold it for long, which delays only other
 *        changes of this file's role.
 * @NO_ROLE: ctm_file.lock is held, and the file has no role yet
 * @ANY_UID: skip ctm_caller_is_refused(), as @RESTORER does. The call serves an existing job.
 */
enum need { ADMIN = 1, RESTORER = 2, LOCK = 4, NO_ROLE = 8, ANY_UID = 16 };

/**
 * struct call - an entry in the ioctl table
 * @nr: the ioctl
 * @size: the size of its argument
 * @min: the size up to and including the last required field
 * @flags: the flags that the argument may have
 * @needs: a mask of &enum need
 * @fn: the handler
 */
struct call {
	unsigned int nr, size, min, flags, needs;
	int (*fn)(struct ctm_file *cf, void *arg);
};

#define CALL(_nr, _struct, _last, _fn, ...) \
	{ .nr = (_nr), .size = sizeof(struct _struct), \
	  .min = offsetofend(struct _struct, _last), .fn = (_fn), __VA_ARGS__ }

static const struct call calls[] = {
	CALL(CTM_IOC_INFO,	ctm_info,	gpid,		call_info),
	CALL(CTM_IOC_MIGRATE,	ctm_migrate,	node,		call_migrate,
	     .flags = CTM_MIGRATE_FLAGS),
	CALL(CTM_IOC_PLACE,	ctm_place,	at_home,	call_place,
	     .flags = CTM_PLACE_QUEUE),
	CALL(CTM_IOC_WHERE,	ctm_where,	forward,	call_where),
	CALL(CTM_IOC_WAIT,	ctm_wait,	gpid,		call_wait,
	     .flags = CTM_WAIT_NOHANG | CTM_WAIT_CHILD | CTM_WAIT_UNDISTURBED),
	CALL(CTM_IOC_DIST_FORK,	ctm_dist_fork,	made,		call_dist_fork),
	CALL(CTM_IOC_RESULT,	ctm_result,	data,		call_result),
	CALL(CTM_IOC_SIGNAL,	ctm_signal,	timeout_ms,	call_signal,
	     .flags = CTM_SIGNAL_GROUP),
	CALL(CTM_IOC_DESTROY,	ctm_target,	gpid,		call_destroy,
	     .flags = CTM_TARGET_IF_SAVED),
	CALL(CTM_IOC_SUSPEND,	ctm_target,	gpid,		call_suspend,
	     .flags = CTM_TARGET_FLAGS),
	CALL(CTM_IOC_RESUME,	ctm_target,	gpid,		call_resume,
	     .flags = CTM_TARGET_DETAIN),
	CALL(CTM_IOC_WORKED,	ctm_worked,	flags,		call_worked),
	CALL(CTM_IOC_RECOVER,	ctm_target,	gpid,		call_recover),
	CALL(CTM_IOC_EXPLAIN,	ctm_explain,	rss_bytes,	call_explain,
	     .flags = CTM_EXPLAIN_REBOOT),
	CALL(CTM_IOC_TREE,	ctm_tree,	count,		call_tree),
	CALL(CTM_IOC_SET,	ctm_set,	value,		call_set),
	CALL(CTM_IOC_PUT,	ctm_blocks,	pad,		call_put,
	     .flags = CTM_BLOCKS_PIN | CTM_BLOCKS_FAMILY | CTM_BLOCKS_ALL),
	CALL(CTM_IOC_GET,	ctm_blocks,	pad,		call_get),
	CALL(CTM_IOC_PIN,	ctm_blocks,	pad,		call_pin),
	CALL(CTM_IOC_DROP,	ctm_blocks,	pad,		call_drop,
	     .flags = CTM_BLOCKS_PIN | CTM_BLOCKS_FAMILY | CTM_BLOCKS_ALL),
	CALL(CTM_IOC_LOCATE,	ctm_locate,	copies,		call_locate),
	CALL(CTM_IOC_CHECKPOINT, ctm_checkpoint, reason,	call_checkpoint, .needs = NO_ROLE,
	     .flags = CTM_CHECKPOINT_FILE),
	CALL(CTM_IOC_INCREMENT,	ctm_increment,	result,		call_increment, .needs = LOCK,
	     .flags = CTM_INCREMENT_SEND | CTM_INCREMENT_UNTRACKED),
	CALL(CTM_IOC_PROTECT,	ctm_protect,	text,		call_protect),
	CALL(CTM_IOC_RESTORE,	ctm_restore,	reason,		call_restore, .needs = LOCK,
	     .flags = CTM_RESTORE_BEGIN | CTM_RESTORE_AS_NEW | CTM_RESTORE_FOREGROUND |
		      CTM_RESTORE_FORCE | CTM_RESTORE_DATA_LAST | CTM_RESTORE_RESTART |
		      CTM_RESTORE_SUSPENDED),
	CALL(CTM_IOC_APPENDS,	ctm_appends,	len,		call_appends),
	CALL(CTM_IOC_ORIGIN,	ctm_origin,	reason,		call_origin,
	     .flags = CTM_ORIGIN_READ),
	CALL(CTM_IOC_PIDS,	ctm_pids,	flags,		call_pids, .needs = NO_ROLE),
	CALL(CTM_IOC_ADOPT,	ctm_adopt,	protect_ms,	call_adopt, .needs = NO_ROLE,
	     .flags = CTM_ADOPT_FLAGS),
	CALL(CTM_IOC_LAND,	ctm_land,	names,		call_land,
	     .needs = ADMIN | NO_ROLE),
	CALL(CTM_IOC_LAND_CGROUP, ctm_land_cgroup, confinement,	call_land_cgroup,
	     .needs = RESTORER),
	CALL(CTM_IOC_DISMISS,	ctm_dismiss,	pad,		call_dismiss, .needs = ADMIN),
	CALL(CTM_IOC_POINTERS,	ctm_pointers,	robust_list,	call_pointers),
	CALL(CTM_IOC_RECORD,	ctm_record,	len,		call_record, .needs = RESTORER),
	CALL(CTM_IOC_LAND_FILE,	ctm_land_file,	fd,		call_land_file, .needs = RESTORER,
	     .flags = CTM_LAND_FILE_DIRECTORY | CTM_LAND_FILE_NUMBER),
	CALL(CTM_IOC_LAND_FAIL,	ctm_land_fail,	reason,		call_land_fail, .needs = RESTORER),
	CALL(CTM_IOC_LAND_USAGE, ctm_land_usage, step,		call_land_usage, .needs = RESTORER),
	CALL(CTM_IOC_LAND_TIMER, ctm_land_timer, next,		call_land_timer, .needs = RESTORER),
	CALL(CTM_IOC_LAND_NAME,	ctm_land_name,	pad,		call_land_name, .needs = RESTORER),
	CALL(CTM_IOC_LAND_SOCKET, ctm_land_socket, name,	call_land_socket, .needs = RESTORER,
	     .flags = CTM_LAND_SOCKET_ROOM | CTM_LAND_SOCKET_AWAITS_ROOM | CTM_LAND_SOCKET_PEER |
		      CTM_LAND_SOCKET_ERROR),
	CALL(CTM_IOC_LAND_EPOLL, ctm_land_epoll, pad,		call_land_epoll, .needs = RESTORER),
	CALL(CTM_IOC_LAND_EVENTS, ctm_land_events, events,	call_land_events,
	     .needs = RESTORER),
	CALL(CTM_IOC_TAKE_LOCK,	ctm_take_lock,	len,		call_take_lock, .needs = ANY_UID),
	CALL(CTM_IOC_EVENT,	ctm_event,	cpu_ns,		call_event, .needs = ANY_UID),
	CALL(CTM_IOC_TELL,	ctm_event,	cpu_ns,		call_tell, .needs = ANY_UID),
	CALL(CTM_IOC_ARBITER,	ctm_arbiter,	incident,	call_arbiter),
	CALL(CTM_IOC_HOME,	ctm_home,	pad,		call_home, .needs = ADMIN | LOCK),
	CALL(CTM_IOC_CALL,	ctm_call,	fd,		call_daemon,
	     .flags = CTM_CALL_ACCEPT),
	CALL(CTM_IOC_DEPUTY,	ctm_deputy,	gpid,		call_deputy, .needs = NO_ROLE,
	     .flags = CTM_DEPUTY_FOREGROUND),
	CALL(CTM_IOC_HOMEFS,	ctm_homefs,	end,		call_homefs, .needs = ANY_UID,
	     .flags = CTM_HOMEFS_FLAGS),
};

/* CTM_IOC_SERVE bypasses the table, because it blocks for as long as the deputy lives. */
static long call_serve(struct ctm_file *cf, unsigned long uarg)
{
	return get_role(cf) == ROLE_DEPUTY ? ctm_deputy_serve_ioctl(cf->deputy, uarg) : -EINVAL;
}

static const struct call *find_call(unsigned int nr)
{
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(calls); i++)
		if (calls[i].nr == nr)
			return &calls[i];
	return NULL;
}

static int dispatch(struct ctm_file *cf, const struct call *c, union arg *arg)
{
	int err;

	if (arg->head.flags & ~c->flags)
		return -EINVAL;
	if (!(c->needs & (RESTORER | ANY_UID)) &&
	    ctm_caller_is_refused(get_role(cf) == ROLE_DEPUTY ? cf->p : NULL))
		return -EACCES;
	if (c->needs & ADMIN && !capable(CAP_SYS_ADMIN))
		return -EPERM;
	if (c->needs & RESTORER && get_role(cf) != ROLE_RESTORE)
		return -EINVAL;
	if (!(c->needs & (LOCK | NO_ROLE)))
		return c->fn(cf, arg);
	if (mutex_lock_interruptible(&cf->lock))
		return -ERESTARTSYS;
	err = c->needs & NO_ROLE && cf->role != ROLE_NONE ? -EINVAL : c->fn(cf, arg);
	mutex_unlock(&cf->lock);
	return err;
}

static long ctm_ioctl(struct file *file, unsigned int nr, unsigned long uarg)
{
	struct ctm_file *cf = file->private_data;
	void __user *user = (void __user *)uarg;
	const struct call *c;
	struct frame *frame;
	union arg *arg;
	__u32 usize;
	long ret;

	if (nr == CTM_IOC_SERVE)
		return call_serve(cf, uarg);
	c = find_call(nr);
	if (!c)
		return -ENOTTY;
	if (get_user(usize, (__u32 __user *)user))
		return -EFAULT;
	if (usize < c->min)
		return -EINVAL;
	if (usize > PAGE_SIZE)
		return -E2BIG;
	frame = kzalloc(sizeof(*frame), GFP_KERNEL_ACCOUNT);
	if (!frame)
		return -ENOMEM;
	frame->user = uarg;
	arg = &frame->arg;
	ret = copy_struct_from_user(arg, c->size, user, usize);
	if (ret)
		goto out;
	ret = dispatch(cf, c, arg);
	arg->head.size = usize;
	if (copy_to_user(user, arg, min_t(size_t, usize, c->size)) && !ret)
		ret = -EFAULT;
out:
	kfree(frame);
	return ret;
}

/* ---- other file operations ---- */

static ssize_t ctm_read_iter(struct kiocb *iocb, struct iov_iter *to)
{
	struct ctm_file *cf = iocb->ki_filp->private_data;
	struct ctm_keeper *k = get_keeper(cf);

	if (k)
		return k->p->term ? ctm_term_keeper_read(k->p, iocb->ki_filp, to) : -EINVAL;
	if (get_role(cf) == ROLE_RESTORE)
		return ctm_mig_dst_read(cf->dst, to);
	if (get_role(cf) == ROLE_DEPUTY)
		return ctm_deputy_read(cf->deputy, iocb->ki_filp, to);
	if (get_role(cf) == ROLE_IMAGE)
		return ctm_image_file_read(cf->saved, to);
	return -EINVAL;
}

static ssize_t ctm_write_iter(struct kiocb *iocb, struct iov_iter *from)
{
	struct ctm_file *cf = iocb->ki_filp->private_data;
	struct ctm_keeper *k = get_keeper(cf);

	if (k)
		return k->p->term ? ctm_term_keeper_write(k->p, iocb->ki_filp, from) : -EINVAL;
	if (get_role(cf) == ROLE_DEPUTY)
		return ctm_deputy_write(cf->deputy, iocb->ki_filp, from);
	if (get_role(cf) == ROLE_IMAGE)
		return ctm_image_file_write(cf->saved, from);
	return -EINVAL;
}

static loff_t ctm_llseek(struct file *file, loff_t off, int whence)
{
	struct ctm_file *cf = file->private_data;

	if (whence != CTM_SEEK_WAIT || get_role(cf) != ROLE_RESTORE)
		return -EINVAL;
	return ctm_mig_dst_seek(cf->dst, file, off);
}

static int ctm_mmap(struct file *file, struct vm_area_struct *vma)
{
	struct ctm_file *cf = file->private_data;

	return get_role(cf) == ROLE_RESTORE ? ctm_mig_dst_mmap(cf->dst, vma) : -ENODEV;
}

static __poll_t ctm_poll(struct file *file, struct poll_table_struct *pt)
{
	struct ctm_file *cf = file->private_data;

	switch (get_role(cf)) {
	case ROLE_KEEPER:
		return ctm_keeper_poll(cf->keeper, file, pt);
	case ROLE_RESTORE:
		return ctm_mig_dst_poll(cf->dst, file, pt);
	case ROLE_DEPUTY:
		return ctm_deputy_poll(cf->deputy, file, pt);
	case ROLE_RECORD:
		return ctm_record_poll(file, pt);
	default:
		return EPOLLERR;
	}
}

/* This is checked here and not by the device node's mode, which udev may reset at any time. */
static unsigned int allow_gid = UINT_MAX;
module_param(allow_gid, uint, 0644);
MODULE_PARM_DESC(allow_gid,
		 "Group that may open /dev/continuum; continuumd sets it from allow_group (default 4294967295: everyone)");

static int ctm_open(struct inode *inode, struct file *file)
{
	kgid_t group = make_kgid(&init_user_ns, READ_ONCE(allow_gid));
	struct ctm_file *cf;

	if (gid_valid(group) && !in_group_p(group) && !capable(CAP_SYS_ADMIN))
		return -EACCES;
	cf = kzalloc(sizeof(*cf), GFP_KERNEL_ACCOUNT);
	if (!cf)
		return -ENOMEM;
	mutex_init(&cf->lock);
	file->private_data = cf;
	return 0;
}

static int ctm_release(struct inode *inode, struct file *file)
{
	struct ctm_file *cf = file->private_data;

	switch (cf->role) {
	case ROLE_KEEPER:
		ctm_keeper_free(cf->keeper);
		break;
	case ROLE_RESTORE:
		ctm_mig_dst_close(cf->dst);
		break;
	case ROLE_DEPUTY:
		ctm_deputy_unbind(cf->deputy);
		if (READ_ONCE(cf->p->entry) & CTM_ENTRY_PAUSED && READ_ONCE(cf->p->recorded))
			ctm_record_changed(cf->p);	/* continuumd then starts the next one */
		ctm_process_put(cf->p);
		break;
	case ROLE_TICKET:
		ctm_ticket_free(cf->ticket);
		break;
	case ROLE_RECORD:
		ctm_record_detach(cf);
		break;
	case ROLE_SERIES:
		ctm_series_free(cf->series);
		break;
	case ROLE_IMAGE:
	case ROLE_NONE:
		break;
	}
	ctm_pids_release(&cf->pids);
	if (cf->saved)
		ctm_image_file_free(cf->saved);
	kfree(cf);
	return 0;
}

static const struct file_operations fops = {
	.owner		= THIS_MODULE,
	.open		= ctm_open,
	.release	= ctm_release,
	.unlocked_ioctl	= ctm_ioctl,
	.read_iter	= ctm_read_iter,
	.write_iter	= ctm_write_iter,
	.llseek		= ctm_llseek,
	.mmap		= ctm_mmap,
	.poll		= ctm_poll,
};

/* A file with a role (keeper, restore, deputy) has state, so it cannot be opened again by path. */
static enum ctm_device_use get_use(const struct file *f)
{
	if (f->f_op != &fops)
		return CTM_DEVICE_OTHER;
	switch (get_role(f->private_data)) {
	case ROLE_NONE:
		return CTM_DEVICE_PLAIN;
	case ROLE_TICKET:
	case ROLE_DEPUTY:
		return CTM_DEVICE_JOB;
	default:
		return CTM_DEVICE_OTHER;
	}
}

static struct miscdevice device = {
	.minor	= MISC_DYNAMIC_MINOR,
	.name	= "continuum",
	.fops	= &fops,
	.mode	= 0666,
};

int ctm_chardev_init(void)
{
	ctm_dump_set_device_check(get_use);
	return misc_register(&device);
}

void ctm_chardev_exit(void)
{
	misc_deregister(&device);
}
