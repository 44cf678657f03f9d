// SPDX-License-Identifier: GPL-2.0
/*
 * sockhook.c - socket(2) of a process that is away from home
 *
 * A process has one network, its home's: there are its listeners and connections, its
 * address, and what 127.0.0.1 means. So what it makes abroad is made there, too
 * (rsock_host.c); only then may it move on.
 *
 * The kernel has no hook for this, so a kprobe at the entry of __sock_create() sends such
 * calls to ours, by the instruction pointer, as error injection does. It sees every socket of
 * the machine, and leaves after a look at the family, or at whose the task is. Unix sockets
 * are of the host, as paths are.
 *
 * Unloading: who is in remote_create() has the module; between its last line and its
 * caller's nobody sleeps, which synchronize_rcu_tasks() waits for.
 */
#include <linux/kprobes.h>
#include <linux/module.h>
#include <linux/net.h>
#include <linux/rcupdate.h>
#include <linux/socket.h>

#include "compat/compat.h"
#include "process/registry.h"
#include "remote/sock.h"
#include "remote/sock_probe.h"

/* In the upper half of the register of @kern, which is an int: not to be sent here again. */
#define PASS	0x43544d31ull

typedef int create_fn(struct net *net, int family, int type, int protocol, struct socket **res, u64 kern);

static int create_here(struct net *net, int family, int type, int protocol, struct socket **res)
{
	create_fn *fn = (void *)__sock_create;

	return fn(net, family, type, protocol, res, PASS << 32);
}

/* in place of __sock_create(): the same arguments, the same context */
static int remote_create(struct net *net, int family, int type, int protocol, struct socket **res, int kern)
{
	struct ctm_process *p = ctm_process_of_task(current);
	struct ctm_rhost *host = p ? ctm_rfiles_live(p) : NULL;
	int err;

	if (host)
		err = ctm_rsock_create(host, family, type, protocol, res);
	else
		err = create_here(net, family, type, protocol, res);
	ctm_rhost_put(host);
	ctm_process_put(p);
	module_put(THIS_MODULE);
	return err;
}

/* preemption is off */
static bool is_away(void)
{
	struct ctm_process *p;
	bool away;

	rcu_read_lock();
	p = ctm_process_under(current);
	away = p && !ctm_process_is_home(p);
	rcu_read_unlock();
	return away;
}

static int at_create(struct kprobe *kp, struct pt_regs *regs)
{
	int family = (int)regs->si, type = (int)regs->dx;

	if ((int)regs->r9 || regs->r9 >> 32 == PASS)
		return 0;
	if ((family != AF_INET && family != AF_INET6) || (type != SOCK_STREAM && type != SOCK_DGRAM))
		return 0;
	if (!is_away() || !try_module_get(THIS_MODULE))
		return 0;
	regs->ip = (unsigned long)remote_create;
	return 1;
}
NOKPROBE_SYMBOL(at_create);

/* without one, a kprobe may be made a jump, after which nobody looks at regs->ip */
static void after(struct kprobe *kp, struct pt_regs *regs, unsigned long flags)
{
}
NOKPROBE_SYMBOL(after);

static struct kprobe hook = {
	.symbol_name	= "__sock_create",
	.pre_handler	= at_create,
	.post_handler	= after,
};
static bool hooked;

int ctm_sockhook_init(void)
{
	int err = register_kprobe(&hook);

	hooked = !err;
	if (err)
		pr_notice("continuum: no probe in socket(2) (error %d): sockets made away from home are the host's\n",
			  err);
	return 0;
}

void ctm_sockhook_exit(void)
{
	if (!hooked)
		return;
	unregister_kprobe(&hook);
	synchronize_rcu_tasks();
}
