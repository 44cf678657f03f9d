// SPDX-License-Identifier: GPL-2.0
/*
 * Tells the module whether this node has a security policy for calls on sockets, or on files.
 *
 * The module cannot run the security hooks of the calls that it makes for a job on another node.
 * While a policy could refuse them, the job comes home and makes them itself (sock_home.c and
 * file_exec.c in module/remote/).  Nothing announces a new policy, so this file looks once a
 * second.
 */
#include <errno.h>
#include <linux/bpf.h>
#include <linux/btf.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "cgroup.h"
#include "log.h"
#include "loop.h"
#include "lsm.h"

#define LOOK_MS		1000
#define HOOK_PREFIX	"bpf_lsm_"
#define KIND_ENUM64	19

enum { SOCKETS = 1, FILES = 2, BOTH = SOCKETS | FILES };

static const struct { const char *name; int kind; } hooks[] = {
	{ "socket_bind", SOCKETS },		{ "socket_connect", SOCKETS },
	{ "socket_listen", SOCKETS },		{ "socket_accept", SOCKETS },
	{ "socket_shutdown", SOCKETS },		{ "socket_setsockopt", SOCKETS },
	{ "socket_getsockopt", SOCKETS },	{ "socket_getsockname", SOCKETS },
	{ "socket_getpeername", SOCKETS },	{ "file_lock", FILES },
	{ "file_truncate", FILES },		{ "path_truncate", FILES },
	{ "path_chmod", FILES },		{ "path_chown", FILES },
};

#define HOOKS		(sizeof(hooks) / sizeof(hooks[0]))

/* ---- labels ---- */

/* A job that can migrate has the label of continuumd.  SELinux without a policy says "kernel". */
static bool has_label(void)
{
	char label[256];

	if (control_read("/proc/self/attr", "current", label, sizeof(label)))
		return false;
	label[strcspn(label, "\n")] = '\0';
	return strcmp(label, "unconfined") && strcmp(label, "kernel") &&
	       !strstr(label, " (unconfined)");
}

static bool tomoyo_enforces(void)
{
	char text[8192];

	return !control_read("/sys/kernel/security/tomoyo", "profile", text, sizeof(text)) &&
	       strstr(text, "mode=enforcing");
}

/* ---- BPF ---- */

/* See Documentation/bpf/btf.rst.  libbpf would be loaded by every deputy, which is this program. */
static size_t type_size(const struct btf_type *type)
{
	static const struct { unsigned char once, each; } tails[32] = {
		[BTF_KIND_INT] = { 4, 0 },	[BTF_KIND_ARRAY] = { 12, 0 },
		[BTF_KIND_STRUCT] = { 0, 12 },	[BTF_KIND_UNION] = { 0, 12 },
		[BTF_KIND_ENUM] = { 0, 8 },	[BTF_KIND_FUNC_PROTO] = { 0, 8 },
		[BTF_KIND_VAR] = { 4, 0 },	[BTF_KIND_DATASEC] = { 0, 12 },
		[BTF_KIND_DECL_TAG] = { 4, 0 },	[KIND_ENUM64] = { 0, 12 },
	};
	unsigned int kind = BTF_INFO_KIND(type->info);

	return sizeof(*type) + tails[kind].once + tails[kind].each * BTF_INFO_VLEN(type->info);
}

static void find_hooks_in(const struct btf_header *btf, __u32 ids[HOOKS])
{
	const char *types = (const char *)btf + btf->hdr_len + btf->type_off;
	const char *names = (const char *)btf + btf->hdr_len + btf->str_off;
	const struct btf_type *type;

	for (__u32 id = 1, at = 0; at < btf->type_len; id++, at += (__u32)type_size(type)) {
		type = (const void *)(types + at);
		if (BTF_INFO_KIND(type->info) > KIND_ENUM64)
			return;
		if (BTF_INFO_KIND(type->info) != BTF_KIND_FUNC ||
		    strncmp(names + type->name_off, HOOK_PREFIX, strlen(HOOK_PREFIX)))
			continue;
		for (size_t i = 0; i < HOOKS; i++)
			if (!strcmp(names + type->name_off + strlen(HOOK_PREFIX), hooks[i].name))
				ids[i] = id;
	}
}

static void find_hooks(__u32 ids[HOOKS])
{
	FILE *file = fopen("/sys/kernel/btf/vmlinux", "re");
	struct stat st;
	void *btf = file && !fstat(fileno(file), &st) ? malloc((size_t)st.st_size) : NULL;

	if (btf && fread(btf, (size_t)st.st_size, 1, file) == 1)
		find_hooks_in(btf, ids);
	free(btf);
	if (file)
		fclose(file);
}

/* If the ids of the hooks cannot be found, any function may be one of them. */
static int kind_of_hook(__u32 id)
{
	static __u32 ids[HOOKS];

	if (!ids[0])
		find_hooks(ids);
	for (size_t i = 0; i < HOOKS; i++)
		if (ids[i] == id)
			return hooks[i].kind;
	return ids[0] ? 0 : BOTH;
}

static int bpf(enum bpf_cmd command, union bpf_attr *attr)
{
	return (int)syscall(SYS_bpf, command, attr, sizeof(*attr));
}

/* The other programs of a cgroup run for the socket's cgroup, which is the caller's. */
static int kind_of_program(__u32 id)
{
	struct bpf_prog_info info = { 0 };
	union bpf_attr attr;
	int fd, failed;

	memset(&attr, 0, sizeof(attr));
	attr.prog_id = id;
	fd = bpf(BPF_PROG_GET_FD_BY_ID, &attr);
	if (fd < 0)
		return errno == ENOENT ? 0 : BOTH;
	attr.info.bpf_fd = (__u32)fd;
	attr.info.info_len = sizeof(info);
	attr.info.info = (uintptr_t)&info;
	failed = bpf(BPF_OBJ_GET_INFO_BY_FD, &attr);
	close(fd);
	return failed ? BOTH : info.type == BPF_PROG_TYPE_CGROUP_SOCKOPT ? SOCKETS :
	       info.type == BPF_PROG_TYPE_LSM ? kind_of_hook(info.attach_btf_id) : 0;
}

/* New programs get higher ids, so those before the first that matters are examined only once. */
static int kinds_of_programs(void)
{
	static __u32 harmless;
	union bpf_attr attr;
	int kinds = 0;

	for (__u32 id = harmless; kinds != BOTH; id = attr.next_id) {
		if (!kinds)
			harmless = id;
		memset(&attr, 0, sizeof(attr));
		attr.start_id = id;
		if (bpf(BPF_PROG_GET_NEXT_ID, &attr))
			return errno == ENOENT || errno == ENOSYS ? kinds : BOTH;
		kinds |= kind_of_program(attr.next_id);
	}
	return kinds;
}

/* ---- the module's parameters ---- */

/* *@told is the present value of the parameter for @kind, or -1. */
static void tell(const char *kind, bool restricted, const char *policy, int *told)
{
	char name[32];

	snprintf(name, sizeof(name), "%s_policy", kind);
	if (*told == restricted ||
	    control_write("/sys/module/continuum/parameters", name, "%d", restricted))
		return;
	*told = restricted;
	if (restricted)
		log_info("%s may restrict %s calls: jobs come home for them", policy, kind);
}

static void look(struct timer *timer)
{
	static int sockets = -1, files = -1;
	const char *policy = has_label() ? "the security label of continuumd" :
			     tomoyo_enforces() ? "TOMOYO" : NULL;
	int kinds = policy ? BOTH : kinds_of_programs();

	tell("file", kinds & FILES, policy ?: "a BPF program", &files);
	tell("socket", kinds & SOCKETS, policy ?: "a BPF program", &sockets);
	timer_set(timer, LOOK_MS);
}

void lsm_watch(void)
{
	static struct timer timer = { .expired = look };

	look(&timer);
}
