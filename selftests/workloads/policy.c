// SPDX-License-Identifier: GPL-2.0
/*
 * An administrator's policy for sockets, and a job that tries each of the calls.
 *
 *   policy STOP lsm              a BPF security module refuses the calls on nobody's stream sockets
 *   policy STOP files            it refuses nobody's locks and changes of mode
 *   policy STOP cgroup DIRECTORY a program of that cgroup refuses connect(2)
 *   policy STOP try CALL...      after the file STOP.CALL appears, print the result of that call
 *
 * A policy ends with its process.
 */
#include "step.h"
#include <arpa/inet.h>
#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <fcntl.h>
#include <netinet/tcp.h>

#define NOBODY		65534
#define ARRAY_SIZE(a)	(sizeof(a) / sizeof(*(a)))
#define SET(reg, value)	{ BPF_ALU64 | BPF_MOV | BPF_K, reg, 0, 0, value }
#define RETURN		{ BPF_JMP | BPF_EXIT, 0, 0, 0, 0 }

static void attach(const char *hook, const struct bpf_insn *code, size_t count)
{
	LIBBPF_OPTS(bpf_prog_load_opts, options, .expected_attach_type = BPF_LSM_MAC);
	int program, id = libbpf_find_vmlinux_btf_id(hook, BPF_LSM_MAC);

	if (id < 0) {
		report("SKIP the kernel has no BPF security module");
		exit(0);
	}
	options.attach_btf_id = id;
	program = bpf_prog_load(BPF_PROG_TYPE_LSM, NULL, "GPL", code, count, &options);
	MUST(program >= 0 && bpf_raw_tracepoint_open(NULL, program) >= 0);
}

static void attach_file_hooks(void)
{
	static const struct bpf_insn refuse[] = {
		{ BPF_JMP | BPF_CALL, 0, 0, 0, BPF_FUNC_get_current_uid_gid },
		{ BPF_JMP32 | BPF_JNE | BPF_K, 0, 0, 2, NOBODY },
		SET(0, -EPERM), RETURN,
		SET(0, 0), RETURN,
	};

	attach("path_chmod", refuse, ARRAY_SIZE(refuse));
	attach("file_lock", refuse, ARRAY_SIZE(refuse));
}

static void attach_hooks(void)
{
	static const char *const hooks[] = {
		"socket_bind", "socket_connect", "socket_listen", "socket_accept",
		"socket_shutdown", "socket_setsockopt", "socket_getsockopt",
		"socket_getsockname", "socket_getpeername",
	};
	/* The first argument is a struct socket, which has its type at offset 4. */
	static const struct bpf_insn refuse[] = {
		{ BPF_LDX | BPF_MEM | BPF_DW, 1, 1, 0, 0 },
		{ BPF_LDX | BPF_MEM | BPF_H, 1, 1, 4, 0 },
		{ BPF_JMP | BPF_JNE | BPF_K, 1, 0, 4, SOCK_STREAM },
		{ BPF_JMP | BPF_CALL, 0, 0, 0, BPF_FUNC_get_current_uid_gid },
		{ BPF_JMP32 | BPF_JNE | BPF_K, 0, 0, 2, NOBODY },
		SET(0, -EPERM), RETURN,
		SET(0, 0), RETURN,
	};

	for (size_t i = 0; i < ARRAY_SIZE(hooks); i++)
		attach(hooks[i], refuse, ARRAY_SIZE(refuse));
}

static void attach_to_cgroup(const char *path)
{
	static const struct bpf_insn refuse[] = { SET(0, 0), RETURN };
	LIBBPF_OPTS(bpf_prog_load_opts, options, .expected_attach_type = BPF_CGROUP_INET4_CONNECT);
	int program = bpf_prog_load(BPF_PROG_TYPE_CGROUP_SOCK_ADDR, NULL, "GPL", refuse,
				    ARRAY_SIZE(refuse), &options);

	MUST(program >= 0);
	MUST(bpf_link_create(program, open(path, O_RDONLY), BPF_CGROUP_INET4_CONNECT, NULL) >= 0);
}

static struct sockaddr_in at;	/* of the listener */

/* Without a policy, each call succeeds. A name may have a suffix, so that it can be repeated. */
static int make_call(const char *name, int listener, int client)
{
	struct sockaddr_in to = { .sin_family = AF_INET };
	socklen_t length = sizeof(to);
	int on = 1, fresh = socket(AF_INET, SOCK_STREAM, 0);

	MUST(fresh >= 0);
	if (strstr(name, "bind"))
		return bind(fresh, (void *)&to, length);
	if (strstr(name, "listen"))
		return listen(fresh, 1);
	if (strstr(name, "accept"))
		return accept(listener, NULL, NULL);
	if (strstr(name, "shutdown"))
		return shutdown(client, SHUT_WR);
	if (strstr(name, "set-keepalive"))
		return setsockopt(fresh, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	if (strstr(name, "get-keepalive"))
		return getsockopt(fresh, SOL_SOCKET, SO_KEEPALIVE, &on, &(socklen_t){ sizeof(on) });
	if (strstr(name, "getsockname"))
		return getsockname(client, (void *)&to, &length);
	if (strstr(name, "getpeername"))
		return getpeername(client, (void *)&to, &length);
	if (strstr(name, "lockf"))
		return lockf(open("/tmp", O_TMPFILE | O_RDWR, 0600), F_TLOCK, 0);
	if (strstr(name, "fchmod"))
		return fchmod(STDIN_FILENO, 0600);
	if (strstr(name, "setsockopt"))
		return setsockopt(fresh, SOL_TCP, TCP_NODELAY, &on, sizeof(on));
	if (strstr(name, "getsockopt"))
		return getsockopt(fresh, SOL_TCP, TCP_NODELAY, &on, &(socklen_t){ sizeof(on) });
	return connect(fresh, (void *)&at, length);
}

static void try_calls(char **names)
{
	int listener = socket(AF_INET, SOCK_STREAM, 0), client = socket(AF_INET, SOCK_STREAM, 0);
	socklen_t length = sizeof(at);

	at = (struct sockaddr_in){ AF_INET, 0, { htonl(INADDR_LOOPBACK) }, { 0 } };
	MUST(!bind(listener, (void *)&at, length) && !listen(listener, 8));
	MUST(!getsockname(listener, (void *)&at, &length) && !connect(client, (void *)&at, length));
	work_ready();
	for (; *names; names++) {
		await_step(*names);
		printf("%s: %s\n", *names,
		       make_call(*names, listener, client) < 0 ? strerror(errno) : "allowed");
		fflush(stdout);
	}
}

int main(int argc, char **argv)
{
	work_begin(argc, argv);
	MUST(argc > 2);
	if (!strcmp(argv[2], "try")) {
		try_calls(argv + 3);
	} else {
		if (argc > 3)
			attach_to_cgroup(argv[3]);
		else if (!strcmp(argv[2], "files"))
			attach_file_hooks();
		else
			attach_hooks();
		work_ready();
	}
	work_idle();
	return work_end();
}
