// SPDX-License-Identifier: GPL-2.0
/*
 * The ioctls that ask about network interfaces, such as SIOCGIFCONF.
 *
 * A job uses the network of its home, so it must see the interfaces there. sock_probe.c redirects
 * the call on the host. At home, a thread of the deputy repeats it on a temporary socket.
 */
#include <linux/file.h>
#include <linux/if.h>
#include <linux/nsproxy.h>
#include <linux/sockios.h>
#include <linux/uaccess.h>

#include "remote/file_internal.h"
#include "remote/sock.h"

bool ctm_iface_is_query(unsigned int cmd)
{
	switch (cmd) {
	case SIOCGIFCONF:
	case SIOCGIFNAME:
	case SIOCGIFINDEX:
	case SIOCGIFFLAGS:
	case SIOCGIFADDR:
	case SIOCGIFDSTADDR:
	case SIOCGIFBRDADDR:
	case SIOCGIFNETMASK:
	case SIOCGIFMETRIC:
	case SIOCGIFMTU:
	case SIOCGIFHWADDR:
	case SIOCGIFTXQLEN:
	case SIOCGIFMAP:
		return true;
	default:
		return false;
	}
}

/* ---- host ---- */

/* These ioctls never fail with EINTR. */
static s64 call_home(struct ctm_rhost *host, struct ctm_rop *op, unsigned int cmd)
{
	s64 ret;

	op->w.a = cpu_to_le64(cmd);
	ret = ctm_rop_call(host, op, true);
	return ret == -ERESTARTSYS ? restart_syscall() : ret;
}

static long ask_list(struct ctm_rhost *host, struct ifconf __user *arg)
{
	struct ctm_rop *op;
	struct ifconf conf;
	u32 room;
	s64 ret;

	if (copy_from_user(&conf, arg, sizeof(conf)))
		return -EFAULT;
	room = conf.ifc_buf ? clamp_t(int, conf.ifc_len, 0, CTM_RW_IFACE_MAX) : 0;
	op = ctm_rop_new(CTM_RW_SOCK_IFACE, 0, 0, 0, room);
	if (!op)
		return -ENOMEM;
	ret = call_home(host, op, SIOCGIFCONF);
	if (ret >= 0 && conf.ifc_buf)
		ret = copy_to_user(conf.ifc_buf, op->data, op->got) ? -EFAULT : (s64)op->got;
	if (ret >= 0)
		ret = put_user((int)ret, &arg->ifc_len);
	ctm_rop_put(op);
	return ret;
}

long ctm_iface_ask(struct ctm_rhost *host, unsigned int cmd, void __user *arg)
{
	const u32 size = sizeof(struct ifreq);
	struct ctm_rop *op;
	s64 ret;

	if (cmd == SIOCGIFCONF)
		return ask_list(host, arg);
	op = ctm_rop_new(CTM_RW_SOCK_IFACE, 0, 0, size, size);
	if (!op)
		return -ENOMEM;
	ret = copy_from_user(op->data, arg, size) ? -EFAULT : call_home(host, op, cmd);
	if (ret >= 0)
		ret = op->got != size ? -EIO : copy_to_user(arg, op->data, size) ? -EFAULT : 0;
	ctm_rop_put(op);
	return ret;
}

/* ---- home ---- */

static s64 answer_list(struct ctm_hop *op, struct file *f, struct ifconf __user *arg)
{
	struct ifconf conf = { .ifc_len = op->room };
	void __user *list = arg + 1;
	long err;
	int len;

	conf.ifc_buf = op->room ? list : NULL;
	if (copy_to_user(arg, &conf, sizeof(conf)))
		return -EFAULT;
	err = f->f_op->unlocked_ioctl(f, SIOCGIFCONF, (unsigned long)arg);
	if (err)
		return err;
	if (get_user(len, &arg->ifc_len) || len < 0 ||
	    copy_from_user(op->data, list, min_t(u32, len, op->room)))
		return -EFAULT;
	op->out = min_t(u32, len, op->room);
	return len;
}

static s64 answer_one(struct ctm_hop *op, struct file *f, void __user *arg)
{
	long err;

	if (op->len != sizeof(struct ifreq) || op->room != op->len)
		return -EINVAL;
	if (copy_to_user(arg, op->data, op->len))
		return -EFAULT;
	err = f->f_op->unlocked_ioctl(f, op->a, (unsigned long)arg);
	if (err)
		return err;
	if (copy_from_user(op->data, arg, op->room))
		return -EFAULT;
	op->out = op->room;
	return 0;
}

s64 ctm_iface_answer(struct ctm_hop *op, const struct ctm_hscratch *sc)
{
	struct socket *sock;
	struct file *f;
	s64 ret;

	/* The answer passes through the deputy's memory, which the user controls. */
	if (op->stronger)
		return CTM_RW_STAY_LOCAL;
	if (op->a > U32_MAX || !ctm_iface_is_query(op->a) ||
	    sc->len < sizeof(struct ifconf) + op->room)
		return -EINVAL;
	if (!net_eq(current->nsproxy->net_ns, &init_net))
		return -EPERM;
	ret = sock_create(AF_INET, SOCK_DGRAM, 0, &sock);
	if (ret)
		return ret;
	f = sock_alloc_file(sock, 0, NULL);	/* consumes the socket even on failure */
	if (IS_ERR(f))
		return PTR_ERR(f);
	ret = op->a == SIOCGIFCONF ? answer_list(op, f, sc->buf) : answer_one(op, f, sc->buf);
	fput(f);
	return ret;
}
