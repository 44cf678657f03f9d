// SPDX-License-Identifier: GPL-2.0
/*
 * Workload that holds a resource that cannot be migrated, and counts.
 *
 *   refuse STOP KIND [DIRECTORY]
 *
 * The migration must be refused before the process is frozen, the refusal must name the resource,
 * and the process must keep running. "refuse - kinds" lists each kind with the pattern that its
 * refusal must match.
 */
#include "workload.h"
#include <linux/netlink.h>
#include <asm/ldt.h>
#include <fcntl.h>
#include <linux/bpf.h>
#include <linux/filter.h>
#include <linux/io_uring.h>
#include <linux/keyctl.h>
#include <linux/perf_event.h>
#include <linux/seccomp.h>
#include <linux/userfaultfd.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/ioctl.h>
#include <sys/ipc.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/msg.h>
#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <sys/xattr.h>

#define CANNOT_TRY 4	/* exit status: the kernel or user does not allow the setup */

static const char *dir = "/tmp";

static void cannot(const char *what)
{
	printf("SKIP %s: %s\n", what, strerror(errno));
	fflush(stdout);
	exit(CANNOT_TRY);
}

static int file(const char *name)
{
	char path[1024];
	int fd;

	snprintf(path, sizeof(path), "%s/refuse.%s.%d", dir, name, getpid());
	fd = open(path, O_CREAT | O_RDWR, 0600);
	MUST(fd >= 0);
	return fd;
}

static void do_io_uring(void)
{
	struct io_uring_params p = {};

	if (syscall(SYS_io_uring_setup, 4, &p) < 0)
		cannot("io_uring");
}

static void do_socket(void)
{
	int fd = socket(AF_INET, SOCK_STREAM, 0), one = 1;

	MUST(fd >= 0 && !setsockopt(fd, SOL_SOCKET, SO_ZEROCOPY, &one, sizeof(one)));
}

static void do_unix(void)
{
	int fd = socket(AF_UNIX, SOCK_DGRAM, 0), one = 1;

	MUST(fd >= 0 && !setsockopt(fd, SOL_SOCKET, SO_PEEK_OFF, &one, sizeof(one)));
}

static void do_netlink(void)
{
	struct sockaddr_nl events = { .nl_family = AF_NETLINK, .nl_groups = 1 };

	MUST(!bind(socket(AF_NETLINK, SOCK_RAW, NETLINK_KOBJECT_UEVENT), (void *)&events,
		   sizeof(events)));
}

static void do_lock(void)
{
	struct flock l = { .l_type = F_WRLCK };
	char path[1024];
	int fd;

	snprintf(path, sizeof(path), "%s.lock", work_stop);	/* on the shared file system */
	fd = open(path, O_CREAT | O_RDWR, 0600);
	MUST(fd >= 0 && !fcntl(fd, F_SETLK, &l));
}

static void do_dir_lock(void)
{
	int fd = open("/", O_RDONLY | O_DIRECTORY);

	MUST(fd >= 0 && !flock(fd, LOCK_SH));
}

static void do_lease(void)
{
	if (fcntl(file("lease"), F_SETLEASE, F_WRLCK))
		cannot("lease");
}

static void do_userfaultfd(void)
{
	if (syscall(SYS_userfaultfd, UFFD_USER_MODE_ONLY) < 0)
		cannot("userfaultfd");
}

static void do_perf(void)
{
	struct perf_event_attr a = {
		.type = PERF_TYPE_SOFTWARE, .size = sizeof(a), .config = PERF_COUNT_SW_CPU_CLOCK,
		.exclude_kernel = 1,
	};

	if (syscall(SYS_perf_event_open, &a, 0, -1, -1, 0) < 0)
		cannot("perf_event_open");
}

static void do_bpf(void)
{
	union bpf_attr a = { .map_type = BPF_MAP_TYPE_ARRAY, .key_size = 4, .value_size = 4,
			     .max_entries = 1 };

	if (syscall(SYS_bpf, BPF_MAP_CREATE, &a, sizeof(a)) < 0)
		cannot("bpf");
}

static void do_pidfd(void)
{
	if (syscall(SYS_pidfd_open, gettid(), O_EXCL /* PIDFD_THREAD */) < 0)
		cannot("pidfd_open of a thread");
}

static void do_mqueue(void)
{
	if (syscall(SYS_mq_open, "refuse", O_CREAT | O_RDWR, 0600, NULL) < 0)
		cannot("mq_open");
	syscall(SYS_mq_unlink, "refuse");
}

static void do_dispatch(void)
{
	static char allow;

	if (prctl(59 /* PR_SET_SYSCALL_USER_DISPATCH */, 1, 0, 0, &allow))
		cannot("PR_SET_SYSCALL_USER_DISPATCH");
}

static void do_device(void)
{
	if (open("/dev/kmsg", O_RDONLY) < 0)
		cannot("/dev/kmsg");
}

static void do_seccomp(void)
{
	struct sock_filter allow = BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
	struct sock_fprog prog = { 1, &allow };

	MUST(!prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0));
	if (syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &prog) < 0)
		cannot("seccomp");
}

static void landlock(uint64_t files, uint64_t network)
{
	uint64_t handled[] = { files, network };
	int fd = syscall(444 /* landlock_create_ruleset */, handled, sizeof(handled), 0);

	if (fd < 0 && errno == E2BIG)	/* before 6.7 */
		errno = EOPNOTSUPP;
	if (fd < 0)
		cannot(files ? "Landlock" : "Landlock for the network");
	MUST(!prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0));
	MUST(!syscall(446 /* landlock_restrict_self */, fd, 0) && !close(fd));
}

static void do_landlock(void)
{
	landlock(1 /* LANDLOCK_ACCESS_FS_EXECUTE */, 0);
}

static void do_landlock_net(void)
{
	landlock(0, 2 /* LANDLOCK_ACCESS_NET_CONNECT_TCP */);
}

/* A new AppArmor namespace has a profile even if no policy is loaded. */
static void do_apparmor(void)
{
	static const char change[] = "changeprofile :refuse:unconfined";
	int fd;

	if (mkdir("/sys/kernel/security/apparmor/policy/namespaces/refuse", 0755) && errno != EEXIST)
		cannot("AppArmor");
	fd = open("/proc/self/attr/apparmor/current", O_WRONLY);
	MUST(fd >= 0 && write(fd, change, strlen(change)) > 0 && !close(fd));
}

static void do_keys(void)
{
	if (syscall(SYS_add_key, "user", "refuse", "secret", 6, KEY_SPEC_PROCESS_KEYRING) < 0)
		cannot("add_key");
}

static void do_ldt(void)
{
	struct user_desc d = { .entry_number = 0, .base_addr = 0, .limit = 0xfffff,
			       .seg_32bit = 1, .limit_in_pages = 1, .useable = 1 };

	if (syscall(SYS_modify_ldt, 1, &d, sizeof(d)))
		cannot("modify_ldt");
}

static void do_shm(void)
{
	int id = shmget(IPC_PRIVATE, 4096, 0600);

	MUST(id >= 0 && shmat(id, NULL, 0) != (void *)-1 && !shmctl(id, SHM_LOCK, NULL));
	shmctl(id, IPC_RMID, NULL);	/* removed at the last detach */
}

static void do_semundo(void)
{
	struct sembuf op = { 0, 1, SEM_UNDO };
	int id = semget(IPC_PRIVATE, 1, 0600);

	MUST(id >= 0 && !semop(id, &op, 1));
}

static void do_msg(void)
{
	int id = msgget(IPC_PRIVATE, 0600);

	MUST(id >= 0 && !msgsnd(id, &(long){ 1 }, 0, 0));
}

/* A shared writable mapping of a file that exists only on this node. */
static void do_mapping(void)
{
	int fd = file("map");

	MUST(!ftruncate(fd, 4096) && !fcntl(fd, F_SETFL, O_APPEND));
	MUST(mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0) != MAP_FAILED);
}

static void do_hugetlb(void)
{
	int fs = fsopen("hugetlbfs", 0), root;

	if (fs < 0)
		cannot("hugetlbfs");
	MUST(!fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0) && (root = fsmount(fs, 0, 0)) >= 0);
	MUST(openat(root, "named", O_CREAT | O_RDWR, 0600) >= 0 && !close(root) && !close(fs));
}

/* A child that shares memory as with vfork, but without blocking the parent. */
static int sharing(void *arg)
{
	while (getppid() == *(pid_t *)arg)
		pause_ms(20);
	_exit(0);
}

static void do_shared_vm(void)
{
	static char stack[65536];
	static pid_t parent;

	parent = getpid();
	MUST(clone(sharing, stack + sizeof(stack), CLONE_VM | SIGCHLD, &parent) > 0);
}

/* The process is traced by its own child. */
static void do_traced(void)
{
	int ready[2];
	char c;
	pid_t parent = getpid();

	MUST(!pipe(ready));
	prctl(PR_SET_PTRACER, PR_SET_PTRACER_ANY, 0, 0, 0);
	if (!fork()) {
		long r = syscall(SYS_ptrace, 0x4206 /* PTRACE_SEIZE */, parent, 0, 0);

		c = r ? 'n' : 'y';
		if (write(ready[1], &c, 1) != 1)
			_exit(1);
		while (!r && waitpid(-1, NULL, __WALL) > 0)
			;
		_exit(0);
	}
	MUST(read(ready[0], &c, 1) == 1);
	close(ready[0]);
	close(ready[1]);
	if (c != 'y') {
		errno = EPERM;
		cannot("ptrace");
	}
}

/* ---- private namespaces and chroot ---- */

static void apart(int flag, const char *name)
{
	if (unshare(flag))
		cannot(name);
}

static void do_netns(void) { apart(CLONE_NEWNET, "network namespace"); }
static void do_ipcns(void) { apart(CLONE_NEWIPC, "IPC namespace"); }
static void do_utsns(void) { apart(CLONE_NEWUTS, "UTS namespace"); }
static void do_mntns(void) { apart(CLONE_NEWNS, "mount namespace"); }
static void do_pidns(void) { apart(CLONE_NEWPID, "PID namespace"); }
static void do_cgroupns(void) { apart(CLONE_NEWCGROUP, "cgroup namespace"); }
static void do_timens(void) { apart(CLONE_NEWTIME, "time namespace"); }
static void do_userns(void) { apart(CLONE_NEWUSER, "user namespace"); }

static void do_chroot(void)
{
	static const char root[] = "/shared";

	if (chroot(root))
		cannot("chroot");
	MUST(!strncmp(work_stop, root, strlen(root)));
	work_stop += strlen(root);
}

/* A child becomes the leader of a session, and gets a console as its terminal. */
static void do_console(void)
{
	int ready[2], fd = open("/dev/tty9", O_RDWR | O_NOCTTY | O_NONBLOCK);
	char c = 0;

	if (fd < 0 || !isatty(fd))
		cannot("/dev/tty9");
	MUST(!pipe(ready));
	if (!fork()) {
		MUST(!prctl(PR_SET_PDEATHSIG, SIGKILL) && setsid() > 0 && !ioctl(fd, TIOCSCTTY, 0) &&
		     open("/dev/tty", O_RDWR) >= 0 && !close(fd) && write(ready[1], &c, 1) == 1);
		pause();
	}
	MUST(!close(fd) && !close(ready[1]) && read(ready[0], &c, 1) == 1);
}

static void do_memfd_xattr(void)
{
	if (fsetxattr(memfd_create("marked", 0), "user.mark", "1", 1, 0))
		cannot("extended attributes");
}

static pthread_barrier_t done;

static void *call_and_stay(void *fn)
{
	(*(void (**)(void))fn)();
	pthread_barrier_wait(&done);
	for (;;)
		pause();
	return NULL;
}

static void in_thread(void (*fn)(void))
{
	pthread_t thread;

	MUST(!pthread_barrier_init(&done, NULL, 2) && !pthread_create(&thread, NULL, call_and_stay, &fn));
	pthread_barrier_wait(&done);
}

static void watch_directory(void)
{
	signal(SIGIO, SIG_IGN);
	if (fcntl(open(dir, O_RDONLY | O_DIRECTORY), F_NOTIFY, DN_CREATE | DN_MULTISHOT))
		cannot("F_NOTIFY");
}

static void watch_own(int fd)
{
	char path[32];

	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	MUST(inotify_add_watch(inotify_init(), path, IN_MODIFY) >= 0);
}

static void do_watched_pty(void)
{
	int master = posix_openpt(O_RDWR | O_NOCTTY);

	MUST(master >= 0 && !unlockpt(master));
	watch_own(open(ptsname(master), O_RDWR | O_NOCTTY));
}

static void do_watched_memfd(void) { watch_own(memfd_create("watched", 0)); }
static void change_personality(void) { MUST(personality(personality(0xffffffff) ^ SHORT_INODE) >= 0); }
static void do_dnotify(void) { in_thread(watch_directory); }
static void do_personality(void) { in_thread(change_personality); }

static const struct {
	const char *name;
	void (*fn)(void);
	const char *words;	/* extended regular expression for the "stop:" lines */
} kinds[] = {
	{ "io_uring", do_io_uring, "io_uring" },
	{ "socket", do_socket, "SO_ZEROCOPY" },
	{ "unix", do_unix, "offset for peeking" },
	{ "netlink", do_netlink, "netlink socket that listens" },
	{ "lock", do_lock, "file lock .*server" },
	{ "dir_lock", do_dir_lock, "not a file on a disk" },
	{ "lease", do_lease, "lease" },
	{ "dnotify", do_dnotify, "F_NOTIFY" },
	{ "watched_pty", do_watched_pty, "watches a terminal" },
	{ "watched_memfd", do_watched_memfd, "watches a removed file" },
	{ "userfaultfd", do_userfaultfd, "userfaultfd" },
	{ "perf", do_perf, "perf" },
	{ "bpf", do_bpf, "bpf" },
	{ "pidfd", do_pidfd, "pidfd of a thread" },
	{ "device", do_device, "device.*kmsg" },
	{ "console", do_console, "controls a session" },
	{ "mqueue", do_mqueue, "message queue" },
	{ "dispatch", do_dispatch, "system calls itself" },
	{ "seccomp", do_seccomp, "seccomp filter that asks a supervisor" },
	{ "landlock", do_landlock, "is in a sandbox .Landlock" },
	{ "landlock_net", do_landlock_net, "may be in the sandbox .Landlock" },
	{ "apparmor", do_apparmor, "AppArmor" },
	{ "keys", do_keys, "keyring of its own" },
	{ "ldt", do_ldt, "modify_ldt" },
	{ "personality", do_personality, "personality" },
	{ "shm", do_shm, "System V shared memory that is locked" },
	{ "msg", do_msg, "System V message queue" },
	{ "semundo", do_semundo, "SysV semaphores" },
	{ "mapping", do_mapping, "maps a file that is open for appending" },
	{ "memfd_xattr", do_memfd_xattr, "extended attributes" },
	{ "hugetlb", do_hugetlb, "a file of huge pages" },
	{ "shared_vm", do_shared_vm, "shares its memory" },
	{ "traced", do_traced, "traced" },
	{ "netns", do_netns, "network namespace" },
	{ "ipcns", do_ipcns, "IPC namespace" },
	{ "utsns", do_utsns, "UTS namespace" },
	{ "mntns", do_mntns, "mount namespace" },
	{ "pidns", do_pidns, "PID namespace" },
	{ "cgroupns", do_cgroupns, "cgroup namespace" },
	{ "timens", do_timens, "time namespace" },
	{ "userns", do_userns, "user namespace" },
	{ "chroot", do_chroot, "root directory" },
};
#define KINDS (sizeof(kinds) / sizeof(kinds[0]))

int main(int argc, char **argv)
{
	unsigned int i;
	uint64_t turns = 0;

	work_begin(argc, argv);
	MUST(argc > 2);
	if (!strcmp(argv[2], "kinds")) {
		for (i = 0; i < KINDS; i++)
			printf("%s %s\n", kinds[i].name, kinds[i].words);
		return 0;
	}
	if (argc > 3)
		dir = argv[3];
	for (i = 0; i < KINDS && strcmp(kinds[i].name, argv[2]); i++)
		;
	MUST(i < KINDS);
	kinds[i].fn();
	work_ready();
	for (; working(); turns++)
		pause_ms(100);
	VERIFY(turns > 0);
	return work_end();
}
