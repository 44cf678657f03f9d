// SPDX-License-Identifier: GPL-2.0
/*
 * Redirects socket(2) to the home node for a process that runs on a remote host.
 *
 * A process always uses the network of its home node, which has its listeners, its connections, its
 * address and its 127.0.0.1. Network sockets that it creates on a remote host are therefore created
 * at home too (sock_host.c). Otherwise it could not migrate again. The same goes for the unix
 * sockets of a process that has its home's paths: their names are home's, for the process and for
 * the programs there. Only socketpair(2) makes local ones. For the kinds of socket that cannot stay
 * at home, such as raw ones, that process goes home.
 *
 * Two kinds of task get a socket of the host instead. One is in another network namespace, and must
 * stay confined to it. The other has IDs or capabilities that the deputy lacks (a set-user-ID
 * program), and must not depend on a process that the user controls; with the view, it goes home
 * instead. A task that has confined itself to a part of the file tree gets local unix sockets.
 *
 * The kernel has no hook for this, so __sock_create() is redirected (base/redirect.h).
 *
 * A second probe, at sock_ioctl(), redirects the questions about network interfaces in the same
 * way. They can be asked on any socket, and some never reach the socket's protocol.
 *
 * Two more see the addresses that mean "this machine". A process that has used one keeps its home.
 * For one that has lost its first home they are unreachable, because another machine would answer.
 *
 * The probes of connect(2), accept(2) and bind(2) tell the journal of new sockets for input.
 */
#include <linux/net.h>
#include <linux/nsproxy.h>
#include <linux/pid_namespace.h>
#include <linux/ptrace.h>
#include <linux/rcupdate.h>
#include <linux/sched/task_stack.h>
#include <linux/socket.h>
#include <linux/un.h>
#include <linux/unistd.h>
#include <linux/xarray.h>
#include <net/ipv6.h>

#include "base/redirect.h"
#include "compat/compat.h"
#include "process/recall.h"
#include "remote/file_internal.h"
#include "remote/journal.h"
#include "remote/sock.h"
#include "remote/sock_probe.h"
#include "remote/sock_save.h"

typedef int create_fn(struct net *net, int family, int type, int protocol, struct socket **res,
		      u64 kern);

static int create_local(struct net *net, int family, int type, int protocol, struct socket **res)
{
	create_fn *fn = (void *)__sock_create;

	return fn(net, family, type, protocol, res, CTM_PASS);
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
	int err, remote = CTM_RW_STAY_LOCAL;
	struct socket *local;

	if (IS_ERR(host)) {
		ctm_process_put(p);
		return ctm_redirect_end(PTR_ERR(host));
	}
	err = create_local(net, family, type, protocol, res);
	local = err ? NULL : *res;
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
	return ctm_redirect_end(err);
}

/* Would a socket that ctm_sock_type_ok() rejects show or change the host's network? */
static bool belongs_to_network(int family, int protocol)
{
	if (family == AF_NETLINK)	/* for continuumctl and PAM */
		return protocol != NETLINK_GENERIC && protocol != NETLINK_AUDIT;
	return family != AF_ALG;
}

/* Programs try raw sockets and fall back to others, so move only for a call that would work. */
static int create_at_home(struct net *net, int family, int type, int protocol, struct socket **res)
{
	int err = create_local(net, family, type, protocol, res);

	if (err)
		return ctm_redirect_end(err);
	sock_release(*res);
	return ctm_redirect_end(ctm_recall_caller("creates a rare kind of socket"));
}

/* ---- checking that the probe works ---- */

#define TEST_PROTOCOL	0x43544d	/* invalid, so the call fails if it is not redirected */

static struct socket *test_result;	/* its address identifies the test call */

static int test_create(struct net *net, int family, int type, int protocol, struct socket **res,
		       int kern)
{
	return ctm_redirect_end(net == current->nsproxy->net_ns && family == AF_INET &&
				type == SOCK_DGRAM && protocol == TEST_PROTOCOL && !kern);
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
	/* At a new home, the deputy would look up the name of a unix socket on the wrong disk. */
	away = p && !ctm_process_is_home(p) &&
	       (!with_view || (READ_ONCE(p->flags) & CTM_ADOPT_HOMEFS && !ctm_is_rehomed(p->gpid)));
	rcu_read_unlock();
	return away;
}

/*
 * Go makes every listener an MPTCP socket, which could neither stay at home nor be saved. MPTCP may
 * fall back to TCP for any connection, so a job gets that from the start.
 */
static void prefer_tcp(struct pt_regs *regs, int family, int type)
{
	if ((int)regs->cx != IPPROTO_MPTCP || type != SOCK_STREAM ||
	    (family != AF_INET && family != AF_INET6))
		return;
	rcu_read_lock();
	if (ctm_process_under(current))
		regs->cx = IPPROTO_TCP;
	rcu_read_unlock();
}

static int create_pre_handler(struct kprobe *kp, struct pt_regs *regs)
{
	int family = (int)regs->si, type = (int)regs->dx;

	if (regs->r8 == (unsigned long)&test_result)
		return ctm_redirect(regs, test_create);
	if ((int)regs->r9 || ctm_passes(regs->r9))
		return 0;
	if (family == AF_UNIX && (u32)current_pt_regs()->orig_ax != __NR_socket)
		return 0;
	if ((struct net *)regs->di != &init_net)
		return 0;
	prefer_tcp(regs, family, type);
	if (!ctm_sock_type_ok(family, type, (int)regs->cx))
		return belongs_to_network(family, regs->cx) && on_remote_host(true) &&
		       ctm_redirect(regs, create_at_home);
	return on_remote_host(family == AF_UNIX) && ctm_redirect(regs, remote_create);
}
NOKPROBE_SYMBOL(create_pre_handler);

typedef long ioctl_fn(struct file *f, u64 cmd, unsigned long arg);

/* Runs in place of sock_ioctl(), with the same arguments and context. */
static long remote_ioctl(struct file *f, unsigned int cmd, unsigned long arg)
{
	struct ctm_process *p = ctm_process_of_task(current);
	struct ctm_rhost *host = p ? ctm_rfiles_live(p) : NULL;
	ioctl_fn *local = (void *)f->f_op->unlocked_ioctl;
	long ret;

	if (IS_ERR(host)) {
		ctm_process_put(p);
		return ctm_redirect_end(PTR_ERR(host));
	}
	ret = host ? ctm_iface_ask(host, cmd, (void __user *)arg) : CTM_RW_STAY_LOCAL;
	if (ret == CTM_RW_STAY_LOCAL)
		ret = local(f, CTM_PASS | cmd, arg);
	ctm_rhost_put(host);
	ctm_process_put(p);
	return ctm_redirect_end(ret);
}

static long ioctl_at_home(void)
{
	return ctm_redirect_end(ctm_recall_caller("uses a rare ioctl of a socket"));
}

/* Those from SIOCGSTAMP on concern the protocol, routes, neighbours and devices. */
static int ioctl_pre_handler(struct kprobe *kp, struct pt_regs *regs)
{
	bool query = ctm_iface_is_query(regs->si);
	const struct sock *sk;

	if (ctm_passes(regs->si) || _IOC_TYPE(regs->si) != SOCK_IOC_TYPE ||
	    _IOC_NR(regs->si) < _IOC_NR(SIOCGSTAMP_OLD) || !on_remote_host(!query))
		return 0;
	sk = ctm_sock_of((struct file *)regs->di);
	return sk && sock_net(sk) == &init_net &&
	       ctm_redirect(regs, query ? (void *)remote_ioctl : (void *)ioctl_at_home);
}
NOKPROBE_SYMBOL(ioctl_pre_handler);

/* ---- the services of the first home ---- */

#define DNS_PORT	53		/* any machine's resolver gives the same answers */

static bool is_own_ipv4(__be32 address)
{
	return !address || ipv4_is_loopback(address);
}

static bool means_this_machine(const void *name, int len)
{
	const struct sockaddr_in6 *in6 = name;
	const struct sockaddr_in *in = name;
	const struct sockaddr_un *un = name;

	if (!name || len <= (int)sizeof(sa_family_t))
		return false;
	if (un->sun_family == AF_UNIX)
		return !un->sun_path[0];
	if (len < (int)sizeof(*in) || in->sin_port == htons(DNS_PORT))
		return false;
	if (in->sin_family == AF_INET)
		return is_own_ipv4(in->sin_addr.s_addr);
	if (in6->sin6_family != AF_INET6 || len < SIN6_LEN_RFC2133)
		return false;
	return ipv6_addr_v4mapped(&in6->sin6_addr) ? is_own_ipv4(in6->sin6_addr.s6_addr32[3]) :
	       ipv6_addr_any(&in6->sin6_addr) || ipv6_addr_loopback(&in6->sin6_addr);
}

static int refuse_address(void)
{
	return ctm_redirect_end(-ENETUNREACH);
}

static int check_address(struct pt_regs *regs, const void *name, int len)
{
	struct ctm_process *p;
	bool refuse;

	if (!means_this_machine(name, len) || !in_task() || !current->nsproxy ||
	    current->nsproxy->net_ns != &init_net)
		return 0;
	rcu_read_lock();
	p = ctm_process_under(current);
	refuse = p && ctm_is_rehomed(p->gpid);
	if (p && !refuse)
		ctm_process_add_flags(p, CTM_ADOPT_USED_LOOPBACK);
	rcu_read_unlock();
	return refuse && ctm_redirect(regs, refuse_address);
}

/* The C library tries nscd for each name that it looks up, and a lookup can be repeated. */
static int connect_pre_handler(struct kprobe *kp, struct pt_regs *regs)
{
	const struct socket *sock = (const struct socket *)regs->di;

	if ((sock->type == SOCK_STREAM || sock->type == SOCK_SEQPACKET) &&
	    !ctm_is_nscd((const void *)regs->si, regs->dx))
		ctm_journal_note_socket();
	return check_address(regs, (const void *)regs->si, regs->dx);
}
NOKPROBE_SYMBOL(connect_pre_handler);

static int accept_pre_handler(struct kprobe *kp, struct pt_regs *regs)
{
	ctm_journal_note_socket();
	return 0;
}
NOKPROBE_SYMBOL(accept_pre_handler);

static int bind_pre_handler(struct kprobe *kp, struct pt_regs *regs)
{
	const struct socket *sock = (const struct socket *)regs->di;

	if (sock->type == SOCK_DGRAM && sock->sk->sk_family != AF_NETLINK)
		ctm_journal_note_socket();
	return 0;
}
NOKPROBE_SYMBOL(bind_pre_handler);

static int send_pre_handler(struct kprobe *kp, struct pt_regs *regs)
{
	const struct msghdr *msg = (const struct msghdr *)regs->si;

	return check_address(regs, msg->msg_name, msg->msg_namelen);
}
NOKPROBE_SYMBOL(send_pre_handler);

/*
 * The keepers that wait for a stuck member of a destroyed process, by the address of their PID
 * namespace. Each entry is a reference to a struct pid, which keeps that address from reuse.
 */
static DEFINE_XARRAY(late_keepers);
static DEFINE_MUTEX(late_lock);		/* for changes */

static void forget_late_keepers(bool all)
{
	struct pid *keeper;
	unsigned long ns;

	xa_for_each(&late_keepers, ns, keeper)
		if (all || !pid_has_task(keeper, PIDTYPE_PID))
			put_pid(xa_erase(&late_keepers, ns));
}

void ctm_sockhook_reset_late(void)
{
	mutex_lock(&late_lock);
	forget_late_keepers(false);
	put_pid(xa_store(&late_keepers, (unsigned long)task_active_pid_ns(current),
			 get_pid(task_pid(current)), GFP_KERNEL | __GFP_NOFAIL));
	mutex_unlock(&late_lock);
}

/* Such a process can go on from its checkpoint. */
static bool is_parked_or_destroyed(void)
{
	const struct pid *pid = task_pid(current);
	const struct ctm_process *p;
	bool ret;

	if (!(current->flags & PF_EXITING))
		return false;
	/* The task may be in a namespace below the capsule's. */
	if (pid->level && xa_load(&late_keepers, (unsigned long)pid->numbers[1].ns))
		return true;
	rcu_read_lock();
	p = ctm_process_under(current);
	ret = p && (READ_ONCE(p->parking) || READ_ONCE(p->end_why) == CTM_END_DESTROYED);
	rcu_read_unlock();
	return ret;
}

/*
 * A socket that is in flight in one of a job's is closed by the worker of fput(), which serves the
 * whole machine. No task waits for such a close, so it must not linger. A time of 0 means a reset.
 */
static int close_pre_handler(struct kprobe *kp, struct pt_regs *regs)
{
	struct sock *sk = SOCKET_I((struct inode *)regs->di)->sk;

	if (current->flags & PF_KTHREAD && sk && !sk->sk_kern_sock && sk->sk_lingertime)
		WRITE_ONCE(sk->sk_lingertime, 1);
	if (is_parked_or_destroyed())
		ctm_sock_resets((struct file *)regs->si);
	return 0;
}
NOKPROBE_SYMBOL(close_pre_handler);

CTM_DEFINE_REDIRECTS(sends, CTM_PROBE("security_socket_sendmsg", send_pre_handler));
CTM_DEFINE_REDIRECTS(redirects,
		     CTM_PROBE("security_socket_connect", connect_pre_handler),
		     CTM_PROBE("security_socket_accept", accept_pre_handler),
		     CTM_PROBE("security_socket_bind", bind_pre_handler),
		     CTM_PROBE("__sock_create", create_pre_handler),
		     CTM_PROBE("sock_close", close_pre_handler),
		     CTM_PROBE("sock_ioctl", ioctl_pre_handler));

void ctm_sockhook_guard_sends(void)
{
	if (redirects.armed)
		ctm_redirects_register(&sends);
}

int ctm_sockhook_init(void)
{
	ctm_redirects_try(&redirects, "socket(2)",
			  "this node accepts no processes from other nodes");
	return 0;
}

void ctm_sockhook_exit(void)
{
	ctm_redirects_unregister(&sends);
	ctm_redirects_unregister(&redirects);
	forget_late_keepers(true);
}
