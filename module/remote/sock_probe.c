// SPDX-License-Identifier: GPL-2.0
/*
 * Redirects socket(2) to the home node for a process that runs on a remote host.
 *
 * A process always uses the network of its home node, which has its listeners, its connections, its
 * address and its 127.0.0.1. Network sockets that it creates on a remote host are therefore created
 * at home too (sock_host.c). Otherwise it could not migrate again. The same goes for the unix
 * sockets of a process that has its home's paths: their names are home's, for the process and for
 * the programs there. Only socketpair(2) makes local ones.
 *
 * Two kinds of task get a socket of the host instead. One is in another network namespace, and must
 * stay confined to it. The other has IDs or capabilities that the deputy lacks (a set-user-ID
 * program), and must not depend on a process that the user controls. For a unix socket, so does a
 * task that has confined itself to a part of the file tree.
 *
 * The kernel has no hook for this. A kprobe at the entry of __sock_create() redirects such calls by
 * changing the instruction pointer, as error injection does. The probe sees every socket on the
 * machine, and returns early based on the address family or the task.
 *
 * A second probe, at sock_ioctl(), redirects the questions about network interfaces in the same
 * way. They can be asked on any socket, and some never reach the socket's protocol.
 *
 * Unloading: a redirected task holds a reference to the module. It does not sleep between dropping
 * that reference and returning, so synchronize_rcu_tasks() covers the gap.
 */
#include <linux/kprobes.h>
#include <linux/module.h>
#include <linux/net.h>
#include <linux/nsproxy.h>
#include <linux/ptrace.h>
#include <linux/rcupdate.h>
#include <linux/sched/task_stack.h>
#include <linux/socket.h>
#include <linux/unistd.h>

#include "base/strerror.h"
#include "compat/compat.h"
#include "process/registry.h"
#include "remote/file_internal.h"
#include "remote/sock.h"
#include "remote/sock_probe.h"

/*
 * Tells the probe not to redirect a call again. It is passed in the upper half of the register that
 * holds the int argument @kern.
 */
#define PASS	0x43544d31ull

typedef int create_fn(struct net *net, int family, int type, int protocol, struct socket **res,
		      u64 kern);

static int create_local(struct net *net, int family, int type, int protocol, struct socket **res)
{
	create_fn *fn = (void *)__sock_create;

	return fn(net, family, type, protocol, res, PASS << 32);
}

/*
 * Runs in place of __sock_create(), with the same arguments and context. The local socket is always
 * created, because only that lets the host's security modules refuse the call.
 */
static int remote_create(struct net *net, int family, int type, int protocol, struct socket **res,
			 int kern)
{
	struct ctm_process *p = ctm_process_of_task(current);
	struct ctm_rhost *host = p ? ctm_rfiles_live(p) : NULL;
	int err = create_local(net, family, type, protocol, res), remote = CTM_RW_STAY_LOCAL;
	struct socket *local = err ? NULL : *res;

	if (host && err != -EACCES && err != -EPERM &&
	    (family != AF_UNIX || (!err && !ctm_rsock_confined(p))))
		remote = ctm_rsock_create(host, family, type, protocol, res);
	if (remote != CTM_RW_STAY_LOCAL) {
		if (local)
			sock_release(local);
		err = remote;
	}
	ctm_rhost_put(host);
	ctm_process_put(p);
	module_put(THIS_MODULE);
	return err;
}

/* ---- checking that the probe works ---- */

#define TEST_PROTOCOL	0x43544d	/* invalid, so the call fails if it is not redirected */

static struct socket *test_result;	/* its address identifies the test call */

static int test_create(struct net *net, int family, int type, int protocol, struct socket **res,
		       int kern)
{
	return net == current->nsproxy->net_ns && family == AF_INET && type == SOCK_DGRAM &&
	       protocol == TEST_PROTOCOL && !kern;
}

/* This also fails if the compiler has inlined __sock_create(), or if kprobes are switched off. */
bool ctm_sockhook_works(void)
{
	return sock_create(AF_INET, SOCK_DGRAM, TEST_PROTOCOL, &test_result) == 1;
}

/* ---- the probe ---- */

/* Called with preemption disabled. */
static bool on_remote_host(bool with_view)
{
	struct ctm_process *p;
	bool away;

	rcu_read_lock();
	p = ctm_process_under(current);
	away = p && !ctm_process_is_home(p) &&
	       (!with_view || READ_ONCE(p->flags) & CTM_ADOPT_HOMEFS);
	rcu_read_unlock();
	return away;
}

static int create_pre_handler(struct kprobe *kp, struct pt_regs *regs)
{
	int family = (int)regs->si, type = (int)regs->dx;

	if (regs->r8 == (unsigned long)&test_result) {
		regs->ip = (unsigned long)test_create;
		return 1;
	}
	if ((int)regs->r9 || regs->r9 >> 32 == PASS)
		return 0;
	if (!ctm_sock_type_ok(family, type, (int)regs->cx))
		return 0;
	if (family == AF_UNIX && (u32)current_pt_regs()->orig_ax != __NR_socket)
		return 0;
	if ((struct net *)regs->di != &init_net)
		return 0;
	if (!on_remote_host(family == AF_UNIX) || !try_module_get(THIS_MODULE))
		return 0;
	regs->ip = (unsigned long)remote_create;
	return 1;
}
NOKPROBE_SYMBOL(create_pre_handler);

typedef long ioctl_fn(struct file *f, u64 cmd, unsigned long arg);

/* Runs in place of sock_ioctl(), with the same arguments and context. */
static long remote_ioctl(struct file *f, unsigned int cmd, unsigned long arg)
{
	struct ctm_process *p = ctm_process_of_task(current);
	struct ctm_rhost *host = p ? ctm_rfiles_live(p) : NULL;
	long ret = host ? ctm_iface_ask(host, cmd, (void __user *)arg) : CTM_RW_STAY_LOCAL;
	ioctl_fn *local = (void *)f->f_op->unlocked_ioctl;

	if (ret == CTM_RW_STAY_LOCAL)
		ret = local(f, PASS << 32 | cmd, arg);
	ctm_rhost_put(host);
	ctm_process_put(p);
	module_put(THIS_MODULE);
	return ret;
}

static int ioctl_pre_handler(struct kprobe *kp, struct pt_regs *regs)
{
	const struct sock *sk;

	if (regs->si >> 32 == PASS || !ctm_iface_is_query(regs->si) || !on_remote_host(false))
		return 0;
	sk = ctm_sock_of((struct file *)regs->di);
	if (!sk || sock_net(sk) != &init_net || !try_module_get(THIS_MODULE))
		return 0;
	regs->ip = (unsigned long)remote_ioctl;
	return 1;
}
NOKPROBE_SYMBOL(ioctl_pre_handler);

/* An empty post handler prevents jump optimization, which would ignore the new regs->ip. */
static void create_post_handler(struct kprobe *kp, struct pt_regs *regs, unsigned long flags)
{
}
NOKPROBE_SYMBOL(create_post_handler);

static struct kprobe ioctl_hook = {
	.symbol_name	= "sock_ioctl",
	.pre_handler	= ioctl_pre_handler,
	.post_handler	= create_post_handler,
};

static struct kprobe hook = {
	.symbol_name	= "__sock_create",
	.pre_handler	= create_pre_handler,
	.post_handler	= create_post_handler,
};

static bool hooked;

int ctm_sockhook_init(void)
{
	int err = register_kprobe(&hook);

	if (!err) {
		err = register_kprobe(&ioctl_hook);
		if (err) {
			unregister_kprobe(&hook);
			synchronize_rcu_tasks();
		}
	}
	hooked = !err;
	if (err)
		pr_notice("continuum: cannot probe socket(2) (%s): this node accepts no processes from other nodes\n",
			  ctm_error_string(err));
	return 0;
}

void ctm_sockhook_exit(void)
{
	if (!hooked)
		return;
	unregister_kprobe(&ioctl_hook);
	unregister_kprobe(&hook);
	synchronize_rcu_tasks();
}
