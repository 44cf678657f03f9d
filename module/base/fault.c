// SPDX-License-Identifier: GPL-2.0
/*
 * Fault injection, controlled by writing to /sys/module/continuum/parameters/fault:
 *
 *   POINT=ACTION[,N]    arm one point; it fires once
 *   go                  release the tasks that are held
 *   (empty)             disarm, and release the tasks that are held
 *
 * POINT is one of:
 *
 *   send NAME, recv NAME    a handoff frame (OFFER ACCEPT REFUSE BEGIN READY IMAGE PREPARED COMMIT
 *                           STARTED RELEASED ABORT) or an RPC (CONSENT MOVED EXITED QUERY ...)
 *   answer NAME             the reply to an RPC that has been served
 *   restore record          the restorer reads a record
 *   resume thread           a restored thread leaves the last wait
 *   send ROUND              early pages of a pre-copy
 *   track writes            a dirty page tracker starts; "drop" makes it miss changes
 *   alloc any               an allocation in the handoff code
 *
 * ACTION is one of:
 *
 *   drop      lose the message, or fail the allocation
 *   dup       duplicate the message
 *   delay     sleep for N ms (default 1000)
 *   hold      sleep until "go", for at most two minutes, so that a test can cut the network
 *   crash     restart the node immediately
 *   kill      send SIGKILL to the current task
 *
 * Except for delay, the fault fires the Nth time that the point is reached (default 1). Reading the
 * parameter gives "POINT=ACTION,N fired=0|1 held=0|1".
 *
 * Only one point is armed at a time, and `lock` protects it.
 */
#include <linux/delay.h>
#include <linux/module.h>
#include <linux/reboot.h>
#include <linux/sched/signal.h>
#include <linux/spinlock.h>
#include <linux/string.h>
#include <linux/wait.h>

#include "base/fault.h"
#include "core/handoff.h"
#include "core/rpc.h"

#define HOLD_MS		120000
#define DELAY_MS	1000

enum action { NOTHING, DROP, DUP, DELAY, HOLD, CRASH, KILL, ACTIONS };

static const char *const action_names[ACTIONS] = {
	[DROP] = "drop", [DUP] = "dup", [DELAY] = "delay", [HOLD] = "hold",
	[CRASH] = "crash", [KILL] = "kill",
};

static DEFINE_SPINLOCK(lock);
static char point[32];
static enum action action;
static unsigned int count;
static bool armed, fired;
static unsigned int held, releases;
static DECLARE_WAIT_QUEUE_HEAD(wait);

/* Return the action if this point fires now. @n receives the delay. */
static enum action check_point(const char *way, const char *name, unsigned int *n)
{
	size_t len = strlen(way);
	enum action a = NOTHING;
	unsigned long flags;

	spin_lock_irqsave(&lock, flags);
	if (armed && !strncmp(point, way, len) && point[len] == ' ' &&
	    !strcmp(point + len + 1, name) && (action == DELAY || !--count)) {
		a = action;
		*n = count;
		armed = false;
		fired = true;
	}
	spin_unlock_irqrestore(&lock, flags);
	return a;
}

static void hold_task(void)
{
	unsigned long flags;
	unsigned int mine;

	spin_lock_irqsave(&lock, flags);
	held++;
	mine = releases;
	spin_unlock_irqrestore(&lock, flags);
	wait_event_timeout(wait, READ_ONCE(releases) != mine, msecs_to_jiffies(HOLD_MS));
	spin_lock_irqsave(&lock, flags);
	held--;
	spin_unlock_irqrestore(&lock, flags);
}

enum ctm_fault ctm_fault(const char *way, const char *name)
{
	unsigned int n = 0;
	enum action a = READ_ONCE(armed) ? check_point(way, name, &n) : NOTHING;

	if (a != NOTHING)
		pr_info("continuum: fault: %s %s: %s\n", way, name, action_names[a]);
	switch (a) {
	case DROP:
		return CTM_FAULT_DROP;
	case DUP:
		return CTM_FAULT_DUP;
	case DELAY:
		msleep(n);
		break;
	case HOLD:
		hold_task();
		break;
	case CRASH:		/* not panic(): tests would take its backtrace for a kernel bug */
		pr_emerg("continuum: fault: %s %s\n", way, name);
		emergency_restart();
		break;
	case KILL:
		send_sig(SIGKILL, current, 1);
		break;
	default:
		break;
	}
	return CTM_FAULT_NONE;
}

enum ctm_fault ctm_fault_frame(const char *way, unsigned int type)
{
	static const char *const names[CTM_HO_FRAME_MAX] = {
		[CTM_HO_FRAME_OFFER] = "OFFER", [CTM_HO_FRAME_ACCEPT] = "ACCEPT",
		[CTM_HO_FRAME_REFUSE] = "REFUSE", [CTM_HO_FRAME_BEGIN] = "BEGIN",
		[CTM_HO_FRAME_PREPARED] = "PREPARED", [CTM_HO_FRAME_COMMIT] = "COMMIT",
		[CTM_HO_FRAME_STARTED] = "STARTED", [CTM_HO_FRAME_RELEASED] = "RELEASED",
		[CTM_HO_FRAME_ABORT] = "ABORT", [CTM_HO_FRAME_READY] = "READY",
	};

	return type < ARRAY_SIZE(names) && names[type] ?
	       ctm_fault(way, names[type]) : CTM_FAULT_NONE;
}

enum ctm_fault ctm_fault_call(const char *way, unsigned int type)
{
	static const char *const names[CTM_RPC_TYPES] = {
		[CTM_RPC_CONSENT] = "CONSENT", [CTM_RPC_MOVED] = "MOVED",
		[CTM_RPC_EXITED] = "EXITED", [CTM_RPC_QUERY] = "QUERY",
		[CTM_RPC_RELEASED] = "RELEASED", [CTM_RPC_HANDED] = "HANDED",
		[CTM_RPC_HELD] = "HELD", [CTM_RPC_VOID] = "VOID", [CTM_RPC_RECLAIM] = "RECLAIM",
		[CTM_RPC_FORK_START] = "START", [CTM_RPC_FORK_CLOSE] = "CLOSE",
		[CTM_RPC_FORK_TAKE] = "TAKE",
		[CTM_RPC_FORK_FILES] = "FILES",
	};

	return type < ARRAY_SIZE(names) && names[type] ?
	       ctm_fault(way, names[type]) : CTM_FAULT_NONE;
}

bool ctm_fault_alloc(void)
{
	unsigned int n;

	return READ_ONCE(armed) && check_point("alloc", "any", &n) == DROP;
}

/* ---- the parameter ---- */

static void release_held(void)
{
	WRITE_ONCE(releases, releases + 1);
	wake_up_all(&wait);
}

static int parse_fault(char *text, char **where, enum action *what, unsigned int *n)
{
	char *act = strchr(text, '='), *number;
	int i;

	if (!act)
		return -EINVAL;
	*act++ = 0;
	number = strchr(act, ',');
	if (number)
		*number++ = 0;
	i = match_string(action_names + 1, ACTIONS - 1, act);
	if (i < 0 || strlen(text) >= sizeof(point))
		return -EINVAL;
	*where = text;
	*what = i + 1;
	*n = *what == DELAY ? DELAY_MS : 1;
	if (number && (kstrtouint(number, 10, n) || !*n))
		return -EINVAL;
	return 0;
}

static int set(const char *value, const struct kernel_param *kp)
{
	char copy[64], *text, *where;
	enum action what;
	unsigned long flags;
	unsigned int n;

	if (strscpy(copy, value, sizeof(copy)) < 0)
		return -EINVAL;
	text = strim(copy);
	if (!strcmp(text, "go")) {
		release_held();
		return 0;
	}
	if (*text && parse_fault(text, &where, &what, &n))
		return -EINVAL;
	spin_lock_irqsave(&lock, flags);
	fired = false;
	armed = *text;
	if (armed) {
		strscpy(point, where, sizeof(point));
		action = what;
		count = n;
	}
	spin_unlock_irqrestore(&lock, flags);
	if (!*text)
		release_held();
	return 0;
}

static int get(char *buffer, const struct kernel_param *kp)
{
	unsigned long flags;
	int n;

	spin_lock_irqsave(&lock, flags);
	n = sysfs_emit(buffer, "%s=%s,%u fired=%d held=%d\n", point, action_names[action] ?: "",
		       count, fired, !!held);
	spin_unlock_irqrestore(&lock, flags);
	return n;
}

static const struct kernel_param_ops ops = { .set = set, .get = get };
module_param_cb(fault, &ops, NULL, 0600);
MODULE_PARM_DESC(fault, "fault to inject, for tests");
