// SPDX-License-Identifier: GPL-2.0
/*
 * Kernel TLS on the module's sockets: TLS 1.3 records with AES-GCM-128.
 *
 * There is no TLS handshake. The handshake in auth.c provides the keys, and each direction starts
 * at record 0 with a key that has never been used.
 *
 * Newer kernels accept the keys without a warning only from user memory (see CTM_TLS_KEYS_FROM_USER
 * in compat.h). For those kernels continuumd registers one of its pages. A work item borrows the
 * daemon's mm, writes the key to the page, calls setsockopt and wipes the page. The workqueue is
 * ordered, so the page holds one key at a time. The module keeps that mm until the next daemon
 * comes or the node goes down, so that jobs can reach their homes and leave if the daemon dies.
 */
#include <crypto/aead.h>
#include <linux/kthread.h>
#include <linux/mm.h>
#include <linux/mmu_context.h>
#include <linux/mutex.h>
#include <linux/net.h>
#include <linux/sched/mm.h>
#include <linux/sched/signal.h>
#include <linux/sockptr.h>
#include <linux/tcp.h>
#include <linux/uaccess.h>
#include <linux/workqueue.h>
#include <net/sock.h>
#include <net/tls.h>
#include "compat/compat.h"
#include "net/ktls.h"
#include "net/net.h"

MODULE_SOFTDEP("pre: tls aesni_intel gcm");

#define TLS_ULP "tls"

static struct workqueue_struct *borrow_wq;
/* continuumd's page; a node has one daemon. page_lock protects the three variables. */
static DEFINE_MUTEX(page_lock);
static struct mm_struct *page_mm;
static unsigned long page_addr;
static struct pid *daemon_pid;

int ctm_ktls_register(unsigned long addr)
{
	struct mm_struct *old;

	if (!PAGE_ALIGNED(addr) || !access_ok((void __user *)addr, PAGE_SIZE))
		return -EINVAL;
	if (!current->mm)
		return -EINVAL;
	if (clear_user((void __user *)addr, PAGE_SIZE))
		return -EFAULT;
	mmget(current->mm);
	mutex_lock(&page_lock);
	old = page_mm;
	page_mm = current->mm;
	page_addr = addr;
	put_pid(daemon_pid);
	daemon_pid = get_pid(task_tgid(current));
	mutex_unlock(&page_lock);
	if (old)
		mmput(old);
	return 0;
}

void ctm_ktls_unregister(void)
{
	mutex_lock(&page_lock);
	if (page_mm)
		mmput(page_mm);
	page_mm = NULL;
	put_pid(daemon_pid);
	daemon_pid = NULL;
	mutex_unlock(&page_lock);
}

struct task_struct *ctm_daemon_task(void)
{
	struct task_struct *t;

	mutex_lock(&page_lock);
	t = get_pid_task(daemon_pid, PIDTYPE_TGID);
	mutex_unlock(&page_lock);
	return t;
}

bool ctm_ktls_daemon(void)
{
	struct task_struct *t = ctm_daemon_task();
	bool alive = t && !(READ_ONCE(t->flags) & PF_EXITING);

	if (t)
		put_task_struct(t);
	return alive;
}

/* Returns the daemon's mm with a reference, or NULL if none has registered. */
static struct mm_struct *borrow_mm(unsigned long *addr)
{
	struct mm_struct *mm;

	mutex_lock(&page_lock);
	mm = page_mm;
	if (mm)
		mmget(mm);
	*addr = page_addr;
	mutex_unlock(&page_lock);
	return mm;
}

struct mm_struct *ctm_daemon_scratch(char __user **byte)
{
	unsigned long addr;
	struct mm_struct *mm = borrow_mm(&addr);

	*byte = (char __user *)addr + PAGE_SIZE - 1;
	return mm;
}

struct borrow {
	struct work_struct work;
	int (*call)(void __user *copy, void *data);
	void *data, *buf;
	size_t size;
	int err;
};

static void borrow_page(struct work_struct *work)
{
	struct borrow *b = container_of(work, struct borrow, work);
	unsigned long addr;
	struct mm_struct *mm = borrow_mm(&addr);
	void __user *page = (void __user *)addr;

	b->err = -ENOTCONN;
	if (!mm)
		return;
	kthread_use_mm(mm);
	b->err = copy_to_user(page, b->buf, b->size) ? -EFAULT : b->call(page, b->data);
	if (!b->err && copy_from_user(b->buf, page, b->size))
		b->err = -EFAULT;
	if (clear_user(page, b->size))
		pr_warn_once("continuum: cannot wipe continuumd's page\n");
	kthread_unuse_mm(mm);
	mmput(mm);
}

int ctm_daemon_borrow(int (*call)(void __user *copy, void *data), void *data, void *buf,
		      size_t size)
{
	struct borrow b = { .call = call, .data = data, .buf = buf, .size = size };

	INIT_WORK_ONSTACK(&b.work, borrow_page);
	queue_work(borrow_wq, &b.work);
	flush_work(&b.work);
	destroy_work_on_stack(&b.work);
	return b.err;
}

struct key_option {
	struct socket *sock;
	int opt;
};

static int set_key(const struct key_option *k, sockptr_t info)
{
	return READ_ONCE(k->sock->ops)->setsockopt(k->sock, SOL_TLS, k->opt, info,
						   sizeof(struct tls12_crypto_info_aes_gcm_128));
}

static int set_user_key(void __user *info, void *option)
{
	return set_key(option, USER_SOCKPTR(info));
}

int ctm_ktls_attach(struct socket *sock)
{
	return READ_ONCE(sock->ops)->setsockopt(sock, SOL_TCP, TCP_ULP,
						KERNEL_SOCKPTR(TLS_ULP), sizeof(TLS_ULP));
}

int ctm_ktls_key(struct socket *sock, bool tx, const struct ctm_key *key)
{
	struct tls12_crypto_info_aes_gcm_128 info = {
		.info.version = TLS_1_3_VERSION,
		.info.cipher_type = TLS_CIPHER_AES_GCM_128,
	};
	struct key_option option = { sock, tx ? TLS_TX : TLS_RX };
	int err;

	BUILD_BUG_ON(sizeof(info.key) + sizeof(info.salt) + sizeof(info.iv) > sizeof(key->k));
	memcpy(info.key, key->k, sizeof(info.key));
	memcpy(info.salt, key->k + sizeof(info.key), sizeof(info.salt));
	memcpy(info.iv, key->k + sizeof(info.key) + sizeof(info.salt), sizeof(info.iv));
	if (CTM_TLS_KEYS_FROM_USER)
		err = ctm_daemon_borrow(set_user_key, &option, &info, sizeof(info));
	else
		err = set_key(&option, KERNEL_SOCKPTR(&info));
	memzero_explicit(&info, sizeof(info));
	return err;
}

/*
 * Load TLS and the cipher in advance. A user task that opens a connection could not load the tls
 * module, and the cipher's self-test can take longer than the handshake timeout.
 */
static void load_modules(void)
{
	struct crypto_aead *aead;

	request_module("tls");
	aead = crypto_alloc_aead("gcm(aes)", 0, 0);
	if (!IS_ERR(aead))
		crypto_free_aead(aead);
}

int ctm_ktls_init(void)
{
	borrow_wq = alloc_ordered_workqueue("ctm_keys", 0);
	if (!borrow_wq)
		return -ENOMEM;
	load_modules();
	return 0;
}

void ctm_ktls_exit(void)
{
	ctm_ktls_unregister();
	destroy_workqueue(borrow_wq);
}
