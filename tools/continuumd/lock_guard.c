// SPDX-License-Identifier: GPL-2.0
/*
 * The guard of a saved job's file locks.
 *
 * The guard opens each locked file with the rights of the job's user, once for each lock.  It
 * listens on a socket in RUN_DIR, and answers each connection with a struct verdict.
 *
 * POSIX locks of different members would merge, so each member has a thread with its own
 * descriptor table.  A user thus gets no more threads than the job had processes.
 * A lock of the open file would not do: F_GETLK gives its pid as -1, and programs pass that to kill.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <libgen.h>
#include <linux/magic.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "common/config.h"
#include "common/descriptors.h"
#include "common/fdinfo.h"
#include "common/file_handle.h"
#include "common/io.h"
#include "common/trusted_path.h"
#include "core/fs_magic.h"
#include "lib/continuum.h"
#include "lock_guard.h"

#define LOCKS_MAX	1000
#define FILES_MAX	(2 * LOCKS_MAX + 16)	/* descriptors of a thread */
#define START_MS	20000
#define LOOK_MS		5000		/* for a list that was removed without lock_guard_end() */
#define RETRY_MS	20		/* for a file on a disk that is mounted later */
#define STACK_SIZE	(64 << 10)

/**
 * struct saved_lock - an entry of the list
 * @lock: the lock; its @fd is not used
 * @member: the pid that its owner had
 * @on_server: a file server manages it, and has released it when the job was saved
 * @remake: the file is its user's, is empty, and is where a boot removes it
 * @mode: of the file
 * @size: of the file at that time
 * @mtime_ns: the same
 * @path: the file
 */
struct saved_lock {
	struct ctm_rec_lock lock;
	pid_t member;
	bool on_server, remake;
	mode_t mode;
	uint64_t size;
	int64_t mtime_ns;
	char path[PATH_MAX];
};

/*
 * The list is this, followed by @count struct saved_lock, and optionally by the handles of their
 * files.  @broken is "" or a lasting failure.
 */
struct list_header {
	struct owner owner;
	uint32_t count;
	char broken[LOCK_GUARD_WHY_MAX];
};

struct verdict {
	int result;
	char why[LOCK_GUARD_WHY_MAX];
};

/**
 * struct hold - how the guard holds a lock
 * @lock: the lock
 * @fd: the locked file, or 0 if it is not open yet
 * @from: the job's open file, from which the lock is taken over, or -1
 * @task: the thread that has @fd
 * @error: 0, or why the lock could not be had
 */
struct hold {
	const struct ctm_rec_lock *lock;
	int fd, from;
	pid_t task;
	int error;
};

/**
 * struct stand_in - the thread that owns the POSIX locks of a member
 * @member: the member, or 0 if there is no thread yet
 * @asked: is posted when @hold has the next lock to acquire
 * @hold: that lock
 */
struct stand_in {
	pid_t member;
	sem_t asked;
	struct hold *hold;
};

static struct list_header head;
static struct saved_lock locks[LOCKS_MAX];
static union handle handles[LOCKS_MAX];
static struct hold holds[LOCKS_MAX];
static struct stand_in stand_ins[LOCKS_MAX];
static sem_t acquired;
static int list_fd = -1;
static bool has_temporary;	/* the saved temporary files are back */

#define explain(why, ...) \
	((why)[0] ? (void)0 : (void)(snprintf(why, LOCK_GUARD_WHY_MAX, __VA_ARGS__) < 0))

static ssize_t transfer_entries(ssize_t (*transfer)(int, const struct iovec *, int, off_t))
{
	const struct iovec parts[] = {
		{ locks, head.count * sizeof(*locks) }, { handles, head.count * sizeof(*handles) },
	};

	return transfer(list_fd, parts, 2, sizeof(head));
}

static void save_list(void)
{
	if (transfer_entries(pwritev) >= 0 && !fdatasync(list_fd) &&
	    pwrite(list_fd, &head, sizeof(head), 0) >= 0)
		fdatasync(list_fd);
}

static bool load_list(const char *list)
{
	list_fd = open(list, O_RDWR | O_CLOEXEC);
	if (read_full(list_fd, &head, sizeof(head)) != sizeof(head) || head.count > LOCKS_MAX)
		return false;
	memset(handles, 0, head.count * sizeof(*handles));
	return transfer_entries(preadv) >= (ssize_t)(head.count * sizeof(*locks));
}

/* seteuid(3) would interrupt all threads. */
static void act_as(uid_t uid)
{
	if (syscall(SYS_setresuid, -1, uid, -1))
		_exit(1);
}

/* Return a descriptor or -errno.  The path had no links, and a user's may lead to another's lock. */
static int open_saved(const struct saved_lock *s, int flags)
{
	return (int)trusted_open(s->path, 0, (unsigned int)flags | O_NOFOLLOW, flags & O_CREAT ? 0600 : 0);
}

/* A rival would make the file, and could lock and unlock it unnoticed. */
static void remake_file(const struct saved_lock *s)
{
	const struct timespec time = { s->mtime_ns / 1000000000, s->mtime_ns % 1000000000 };
	int fd = open_saved(s, O_WRONLY | O_CREAT | O_EXCL);

	if (fd < 0)
		return;
	fchmod(fd, s->mode & ACCESSPERMS);
	futimens(fd, (struct timespec[]){ time, time });
	close(fd);
}

/* If the file exists, but its path leads elsewhere, return an O_PATH descriptor.  Otherwise -1. */
static int find_renamed(const struct saved_lock *s)
{
	const union handle *saved = &handles[s - locks];
	union handle now;
	bool is_in_place;
	int fd;

	if (!saved->head.handle_bytes)
		return -1;
	act_as(head.owner.uid);
	fd = open_saved(s, O_PATH);
	act_as(0);
	is_in_place = !handle_get(fd, "", &now) && handle_equal(&now, saved);
	close(fd);
	return is_in_place ? -1 : handle_open(saved, s->path, head.owner.uid);
}

/* Return a descriptor in a mode that allows the lock, or -1. */
static int open_locked(const struct saved_lock *s)
{
	const int flags = O_NONBLOCK | O_NOCTTY;
	bool any_mode = s->lock.kind == CTM_LOCK_FLOCK;
	int mode = s->lock.write && !any_mode ? O_WRONLY : O_RDONLY;
	int path_fd = find_renamed(s), fd;

	act_as(head.owner.uid);
	if (path_fd < 0 && s->remake && has_temporary)
		remake_file(s);
	fd = path_fd < 0 ? open_saved(s, flags | mode) : reopen_path(path_fd, flags | mode);
	if (fd == -EACCES && (any_mode || s->lock.write)) {
		path_fd = path_fd < 0 ? open_saved(s, O_PATH) : path_fd;
		fd = path_fd < 0 ? fd : reopen_as_owner(path_fd, flags | O_WRONLY);
	}
	act_as(0);
	close(path_fd);
	errno = fd < 0 ? -fd : 0;
	return fd < 0 ? -1 : fd;
}

/* ---- acquiring a lock ---- */

static int set_lock(int fd, const struct ctm_rec_lock *lock)
{
	struct flock range = {
		.l_type = lock->write ? F_WRLCK : F_RDLCK, .l_start = (off_t)lock->start,
		.l_len = (off_t)lock->len,
	};

	if (lock->kind == CTM_LOCK_FLOCK)
		return flock(fd, (lock->write ? LOCK_EX : LOCK_SH) | LOCK_NB) ? errno : 0;
	return fcntl(fd, lock->kind == CTM_LOCK_OFD ? F_OFD_SETLK : F_SETLK, &range) ? errno : 0;
}

static int take_lock(int fd, int from, const struct ctm_rec_lock *lock)
{
	struct ctm_take_lock arg = {
		.size = sizeof(arg), .fd = fd, .from_fd = from, .kind = lock->kind,
		.write = lock->write, .start = lock->start, .len = lock->len,
	};
	int device = continuum_open();
	int error = device < 0 ? -device : ioctl(device, CTM_IOC_TAKE_LOCK, &arg) ? errno : 0;

	close(device);
	return error;
}

static void acquire_here(struct hold *h)
{
	h->task = gettid();
	h->error = h->from < 0 ? set_lock(h->fd, h->lock) : take_lock(h->fd, h->from, h->lock);
}

static void await(sem_t *semaphore)
{
	while (sem_wait(semaphore))
		;
}

/* The thread closes no file, because that would release its other locks on the file. */
static void *run_stand_in(void *stand_in)
{
	struct stand_in *s = stand_in;
	int guard;

	if (unshare(CLONE_FILES))
		_exit(1);
	close_all_but(NULL, 0);
	guard = (int)syscall(SYS_pidfd_open, getpid(), 0);
	for (;;) {
		await(&s->asked);
		s->hold->fd = (int)syscall(SYS_pidfd_getfd, guard, s->hold->fd, 0);
		if (s->hold->from >= 0)
			s->hold->from = (int)syscall(SYS_pidfd_getfd, guard, s->hold->from, 0);
		acquire_here(s->hold);
		sem_post(&acquired);
	}
	return NULL;
}

/* Return NULL with errno set if the thread cannot be made. */
static struct stand_in *stand_in_for(pid_t member)
{
	struct stand_in *s = stand_ins;
	pthread_attr_t attributes;
	pthread_t thread;

	while (s->member && s->member != member)
		s++;
	if (s->member)
		return s;
	sem_init(&s->asked, 0, 0);
	pthread_attr_init(&attributes);
	pthread_attr_setstacksize(&attributes, STACK_SIZE);
	errno = pthread_create(&thread, &attributes, run_stand_in, s);
	s->member = errno ? 0 : member;
	pthread_attr_destroy(&attributes);
	return s->member ? s : NULL;
}

/* Return false with errno set if the lock cannot be tried yet.  Otherwise @h->error tells. */
static bool acquire(struct hold *h, const struct saved_lock *s, int from)
{
	bool is_posix = s->lock.kind == CTM_LOCK_POSIX;
	struct stand_in *owner = is_posix ? stand_in_for(s->member) : NULL;
	int fd = is_posix && !owner ? -1 : open_locked(s);

	if (fd < 0)
		return false;
	*h = (struct hold){ .lock = &s->lock, .fd = fd, .from = from };
	if (!owner) {
		acquire_here(h);
		return true;
	}
	owner->hold = h;
	sem_post(&owner->asked);
	await(&acquired);
	close(fd);
	return true;
}

/* ---- taking the locks from the job ---- */

static int proc = -1;	/* from open_private_proc() */

static bool read_path(pid_t pid, int fd, char *path, size_t size)
{
	char link[64];

	snprintf(link, sizeof(link), "%d/fd/%d", pid, fd);
	return readlinkat(proc, link, path, size) > 0;
}

/* Only a file with a path matters.  The fdinfo of an epoll waits for a mutex that a user can hold. */
static bool has_locks(pid_t pid, int fd)
{
	char first = '/';

	read_path(pid, fd, &first, 1);
	return first == '/' && fdinfo_lock_kinds(proc, pid, fd);
}

/*
 * Call @each for the descriptors of the job that have locks.  Return their number, or -1.  Without
 * @each, stop at the first: a job can have thousands of locks under each of a million descriptors.
 */
static int each_locked(void (*each)(pid_t pid, int fd))
{
	static struct ctm_tree_process members[CTM_TREE_MAX];
	int device = continuum_open(), found = 0;
	uint32_t count;
	int error = continuum_tree(device, head.owner.gpid, members, CTM_TREE_MAX, &count);
	const struct dirent *e;
	char path[64];

	close(device);
	for (uint32_t i = 0; i < count && i < CTM_TREE_MAX; i++) {
		pid_t pid = (pid_t)members[i].host_pid;
		DIR *fds;

		snprintf(path, sizeof(path), "%d/fdinfo", pid);
		fds = fdopendir(openat(proc, path, O_DIRECTORY | O_CLOEXEC));
		while (fds && (each || !found) && (e = readdir(fds))) {
			if (e->d_name[0] == '.' || !has_locks(pid, atoi(e->d_name)))
				continue;
			found++;
			if (each)
				each(pid, atoi(e->d_name));
		}
		if (fds)
			closedir(fds);
	}
	return error || proc < 0 ? -1 : found;
}

static void take_over(struct saved_lock *s, struct hold *h, int from)
{
	int error = acquire(h, s, from) ? h->error : errno;

	s->on_server = error == EOPNOTSUPP;
	if (error && !s->on_server)
		explain(head.broken, "its lock on %s could not be kept: %s", s->path, strerror(error));
}

/* A lock that is taken over no longer shows under the job's other descriptors of the file. */
static void take_over_all(pid_t pid, int fd)
{
	int process = (int)syscall(SYS_pidfd_open, pid, 0);
	int from = (int)syscall(SYS_pidfd_getfd, process, fd, 0);
	FILE *info = fdinfo_open(proc, pid, fd);
	struct saved_lock s = { .member = pid };
	struct statx st = { 0 };
	struct statfs fs = { 0 };
	union handle handle = { 0 };

	if (!read_path(pid, fd, s.path, sizeof(s.path) - 1) ||
	    statx(from, "", AT_EMPTY_PATH, STATX_BASIC_STATS, &st))
		explain(head.broken, "its locks could not be listed: %s", strerror(errno));
	if (!fstatfs(from, &fs) && ctm_magic_is_lasting((uint32_t)fs.f_type))
		handle_get(from, "", &handle);
	s.remake = S_ISREG(st.stx_mode) && !st.stx_size && st.stx_uid == head.owner.uid &&
		   (path_is_within(s.path, "/tmp") || fs.f_type == TMPFS_MAGIC);
	s.mode = st.stx_mode;
	s.size = st.stx_size;
	s.mtime_ns = statx_ns(st.stx_mtime);
	while (fdinfo_next_lock(info, &s.lock)) {
		/* No other program can open a file without a name. */
		if (!st.stx_nlink || s.path[0] != '/')
			continue;
		if (head.count == LOCKS_MAX) {
			explain(head.broken, "it had more than %d locks", LOCKS_MAX);
			continue;
		}
		locks[head.count] = s;
		handles[head.count] = handle;
		take_over(&locks[head.count], &holds[head.count], from);
		head.count++;
	}
	close(from);
	close(process);
}

/* ---- holding them ---- */

/*
 * Take the locks that are missing.  Return true if a file cannot be opened yet.  Its disk may come
 * later, or the restore may make it.
 */
static bool take_missing(void)
{
	bool lacks = false;

	for (unsigned int i = 0; i < head.count && !head.broken[0]; i++) {
		const struct saved_lock *s = &locks[i];

		if (s->on_server || holds[i].fd)
			continue;
		if (!acquire(&holds[i], s, -1)) {
			lacks = true;
		} else if (holds[i].error) {
			explain(head.broken, "another program has locked %s", s->path);
			save_list();
		}
	}
	return lacks;
}

/* Is the deepest directory that exists on the way to @file not on a file server? */
static bool is_on_own_disk(const char *file)
{
	char path[PATH_MAX], *directory = dirname(strcpy(path, file));
	struct statfs fs;

	while (statfs(directory, &fs)) {
		if (errno != ENOENT || !directory[1])
			return false;
		directory = dirname(directory);
	}
	return fs.f_type != FUSE_SUPER_MAGIC && !ctm_magic_is_shared((uint32_t)fs.f_type);
}

/*
 * Return true if the file system is not mounted.
 *
 * Any client of the server may have had the lock.  That is harmless if it protects the data of the
 * file, and that has not changed.  What an empty file or a pid file protects is unknown.
 */
static bool check_unheld(const struct saved_lock *s, char why[LOCK_GUARD_WHY_MAX])
{
	bool unmounted = false;
	struct statx st;

	act_as(head.owner.uid);
	if (statx(AT_FDCWD, s->path, AT_STATX_FORCE_SYNC, STATX_BASIC_STATS, &st)) {
		explain(why, "its locked file %s cannot be found: %s", s->path, strerror(errno));
		unmounted = is_on_own_disk(s->path);
	} else if (!S_ISREG(st.stx_mode) || s->size <= CTM_LOCK_FILE_MAX ||
		   st.stx_size != s->size || statx_ns(st.stx_mtime) != s->mtime_ns) {
		explain(head.broken, "the file server has released its lock on %s", s->path);
	}
	act_as(0);
	return unmounted;
}

static void judge(struct verdict *v)
{
	bool was_broken = head.broken[0], unmounted = false;

	*v = (struct verdict){ 0 };
	take_missing();
	for (unsigned int i = 0; i < head.count; i++)
		if (locks[i].on_server)
			unmounted |= check_unheld(&locks[i], v->why);
		else if (holds[i].fd && !fdinfo_lock_kinds(proc, holds[i].task, holds[i].fd))
			explain(head.broken, "a failed restore has released its lock on %s",
				locks[i].path);
	if (head.broken[0] && !was_broken)
		save_list();
	if (head.broken[0])
		strcpy(v->why, head.broken);
	v->result = head.broken[0] ? -EBUSY : unmounted ? -EINPROGRESS : v->why[0] ? -EAGAIN : getpid();
}

static struct sockaddr_un address_of(const char *list)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };

	snprintf(address.sun_path, sizeof(address.sun_path), RUN_DIR "%s", strrchr(list, '/'));
	return address;
}

static __attribute__((noreturn)) void serve(int listener)
{
	struct pollfd asked = { .fd = listener, .events = POLLIN };
	struct verdict verdict;
	struct stat st;
	int client;

	for (;;) {
		client = poll(&asked, 1, take_missing() ? RETRY_MS : LOOK_MS) > 0 ?
			 accept(listener, NULL, NULL) : -1;
		if (fstat(list_fd, &st) || !st.st_nlink)
			_exit(0);
		if (client < 0)
			continue;
		judge(&verdict);
		send(client, &verdict, sizeof(verdict), MSG_NOSIGNAL);
		close(client);
	}
}

static void become_guard(int listener)
{
	int null = open("/dev/null", O_RDWR);
	sigset_t none;

	sem_init(&acquired, 0, 0);
	setrlimit(RLIMIT_NOFILE, &(struct rlimit){ FILES_MAX, FILES_MAX });
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	prctl(PR_SET_NAME, "continuum-lock");
	for (int fd = 0; fd <= STDERR_FILENO; fd++)
		dup2(null, fd);
	close_all_but((int[]){ list_fd, listener }, 2);
	proc = open_private_proc();
	if (setsid() < 0 || chdir("/") || setgroups(head.owner.group_count, head.owner.groups) ||
	    setegid(head.owner.gid))
		_exit(1);
}

/* Start the guard of the list that is open.  Return its pid, or -1. */
static pid_t spawn(const char *list, bool from_job)
{
	int listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
	struct sockaddr_un address = address_of(list);
	pid_t pid = -1;

	unlink(address.sun_path);
	if (!fchmod(listener, 0600) && !bind(listener, (void *)&address, sizeof(address)) &&
	    !listen(listener, SOMAXCONN))
		pid = fork();
	if (pid) {
		close(listener);
		return pid;
	}
	become_guard(listener);
	if (from_job) {
		head.broken[0] = '\0';
		if (each_locked(take_over_all) < 0)
			explain(head.broken, "its locks could not be listed");
		save_list();
	}
	serve(listener);
}

/* ---- in continuumd ---- */

static int call_guard(const char *list)
{
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	struct sockaddr_un address = address_of(list);

	if (!connect(fd, (void *)&address, sizeof(address)))
		return fd;
	close(fd);
	return -1;
}

int lock_guard_check(const char *list, int64_t until, char why[LOCK_GUARD_WHY_MAX])
{
	struct verdict verdict = { -EAGAIN, "the guard of its locks does not answer" };
	struct pollfd answer = { .events = POLLIN };
	int64_t left = until - monotonic_ms();

	why[0] = '\0';
	if (access(list, F_OK))
		return 0;
	answer.fd = call_guard(list);
	if (answer.fd >= 0 && poll(&answer, 1, left > 0 ? (int)left : 0) > 0)
		recv(answer.fd, &verdict, sizeof(verdict), 0);
	close(answer.fd);
	strcpy(why, verdict.why);
	return verdict.result;
}

bool lock_guard_start(const char *list, const struct owner *owner)
{
	char why[LOCK_GUARD_WHY_MAX];
	pid_t guard;

	lock_guard_end(list);
	has_temporary = false;
	head = (struct list_header){ .owner = *owner, .broken = "its locks were not kept" };
	if (proc < 0)
		proc = open_private_proc();
	if (!each_locked(NULL))
		return false;
	list_fd = open(list, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	save_list();
	guard = spawn(list, true);
	close(list_fd);
	/* A guard that its user stalls would find no more locks once the job is gone. */
	if (guard > 0 && lock_guard_check(list, monotonic_ms() + START_MS, why) == -EAGAIN)
		kill(guard, SIGKILL);
	return true;
}

void lock_guard_resume(const char *list, bool (*prepare)(const struct owner *owner))
{
	int guard = call_guard(list);

	if (guard >= 0) {
		close(guard);
		return;
	}
	if (load_list(list)) {
		has_temporary = prepare;
		if (prepare)
			prepare(&head.owner);
		spawn(list, false);
	}
	close(list_fd);
}

void lock_guard_end(const char *list)
{
	if (unlink(list))
		return;
	close(call_guard(list));
	unlink(address_of(list).sun_path);
}
