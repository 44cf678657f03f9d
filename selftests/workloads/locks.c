// SPDX-License-Identifier: GPL-2.0
/*
 * Workload with locks on files that stay on the home node, and a rival that contends for them.
 *
 *   locks STOP DIR [MIB]    the holder: take locks in DIR, which exists only on the home node,
 *                           and keep taking new ones; use MIB of memory
 *   locks - rival DIR       on the home node: hold some locks that the holder wants, and keep
 *                           trying all of the holder's; print PASS and exit on getting them
 *   locks - try DIR         on the home node: wait a few seconds for all of the holder's locks
 *   locks - who DIR         on the home node: report the owner of the holder's POSIX lock
 *
 * The holder publishes its state as a byte in DIR/state: H (held), R (releasing) or F (free). The
 * rival answers in DIR/rival: r (ready) or G (got the locks).
 */
#include "workload.h"
#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/time.h>
#include <sys/wait.h>

#define PROMPT_MS	3000

static const char *dir;

static int use(const char *name)
{
	char path[256];
	int fd;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	fd = open(path, O_CREAT | O_RDWR, 0666);
	MUST(fd >= 0);
	fchmod(fd, 0666);
	return fd;
}

static int range(int fd, int cmd, int type, off_t start, off_t len)
{
	struct flock l = { .l_type = type, .l_start = start, .l_len = len };

	return fcntl(fd, cmd, &l);
}

static char look(int fd)
{
	char c = 0;

	return pread(fd, &c, 1, 0) == 1 ? c : 0;
}

static void say(int fd, char c)
{
	MUST(pwrite(fd, &c, 1, 0) == 1);
}

/* Return the lock that conflicts with a write lock. l_type is F_UNLCK if there is none. */
static struct flock in_way(int fd, off_t start, off_t len)
{
	struct flock l = { .l_type = F_WRLCK, .l_start = start, .l_len = len };

	VERIFY(!fcntl(fd, F_GETLK, &l));
	return l;
}

/* ---- the holder's locks, as other processes try them ---- */

static int posix_fd, ofd_fd, flock_fd;

static const struct held {
	const char *name;
	off_t start, len;
} held[] = {
	{ "bytes below a hole", 100, 40 },
	{ "bytes above a hole", 150, 50 },
	{ "bytes of readers", 300, 100 },
	{ "bytes of a child", 1000, 100 },
	{ "an open file's", 0, 10 },
	{ "a whole file", 0, 0 },
};
#define POSIX	4u
#define OFD	4u
#define ALL	6u

/* Try lock @i and keep it on success. */
static bool try(unsigned int i)
{
	if (i < POSIX)
		return !range(posix_fd, F_SETLK, F_WRLCK, held[i].start, held[i].len);
	if (i == OFD)
		return !range(ofd_fd, F_SETLK, F_WRLCK, held[i].start, held[i].len);
	return !flock(flock_fd, LOCK_EX | LOCK_NB);
}

static void let_go(unsigned int i)
{
	if (i < POSIX)
		range(posix_fd, F_SETLK, F_UNLCK, held[i].start, held[i].len);
	else if (i == OFD)
		range(ofd_fd, F_SETLK, F_UNLCK, held[i].start, held[i].len);
	else
		flock(flock_fd, LOCK_UN);
}

static void use_all(void)
{
	posix_fd = use("posix");
	ofd_fd = use("ofd");
	flock_fd = use("flock");
}

/* ---- the holder ---- */

static int state_fd, rival_fd, theirs_fd, whole_fd, drop_fd, drop_too_fd;
static pid_t child;
static int ask_child[2], child_says[2];

/* The child is a separate process, so its parent's locks conflict with its own. */
static void child_main(void)
{
	off_t at[2];
	int fd;

	close(ask_child[1]);
	MUST(!range(posix_fd, F_SETLKW, F_WRLCK, 1000, 100));
	MUST(write(child_says[1], "c", 1) == 1);
	while (read(ask_child[0], at, sizeof(at)) == sizeof(at)) {
		struct flock l;

		fd = at[0];
		l = in_way(fd, at[1], 1);
		MUST(write(child_says[1], &l, sizeof(l)) == sizeof(l));
	}
	exit(0);	/* releases its locks */
}

static struct flock child_sees(int fd, off_t at)
{
	off_t q[2] = { fd, at };
	struct flock l = { .l_type = -1 };

	MUST(write(ask_child[1], q, sizeof(q)) == sizeof(q));
	MUST(read(child_says[0], &l, sizeof(l)) == sizeof(l));
	return l;
}

/* Use blocking calls: until the locks are held, the rival takes each one briefly now and then. */
static void take_all(void)
{
	char c;

	MUST(!range(posix_fd, F_SETLKW, F_WRLCK, 100, 100));
	MUST(!range(posix_fd, F_SETLK, F_UNLCK, 140, 10));
	MUST(!range(posix_fd, F_SETLKW, F_RDLCK, 300, 100));
	MUST(!range(ofd_fd, F_OFD_SETLKW, F_WRLCK, 0, 10));
	MUST(!flock(flock_fd, LOCK_EX));
	MUST(!pipe(ask_child) && !pipe(child_says));
	child = fork();
	MUST(child >= 0);
	if (!child)
		child_main();
	close(ask_child[0]);
	MUST(read(child_says[0], &c, 1) == 1);
}

static volatile uint64_t alarm_count;

static void on_alarm(int sig)
{
	(void)sig;
	alarm_count++;
}

/*
 * Wait for a lock that the rival never releases. A signal must end the wait; a migration must not.
 */
static void be_interrupted(void)
{
	struct sigaction a = { .sa_handler = on_alarm };	/* no SA_RESTART */
	struct itimerval t = { { 0, 100000 }, { 0, 100000 } }, none = { { 0, 0 }, { 0, 0 } };
	uint64_t before = alarm_count;
	int err[2];

	MUST(!sigaction(SIGALRM, &a, NULL) && !setitimer(ITIMER_REAL, &t, NULL));
	err[0] = flock(whole_fd, LOCK_SH) ? errno : 0;
	err[1] = range(theirs_fd, F_SETLKW, F_RDLCK, 5, 1) ? errno : 0;
	setitimer(ITIMER_REAL, &none, NULL);
	VERIFY(err[0] == EINTR && err[1] == EINTR && alarm_count >= before + 2);
}

/* Check that the rival's locks conflict, and wait for one of them. */
static void meet_rival(void)
{
	struct flock l = in_way(theirs_fd, 5, 100);
	uint64_t begin = clock_ns(CLOCK_MONOTONIC), took;

	VERIFY(l.l_type == F_WRLCK && l.l_start == 0 && l.l_len == 10);
	VERIFY(range(theirs_fd, F_SETLK, F_WRLCK, 5, 1) && errno == EAGAIN);
	VERIFY(range(theirs_fd, F_OFD_SETLK, F_RDLCK, 0, 1) && errno == EAGAIN);
	VERIFY(!range(theirs_fd, F_SETLK, F_WRLCK, 10, 1));
	VERIFY(!range(theirs_fd, F_SETLK, F_UNLCK, 10, 1));
	VERIFY(flock(whole_fd, LOCK_SH | LOCK_NB) && errno == EWOULDBLOCK);
	be_interrupted();
	begin = clock_ns(CLOCK_MONOTONIC);
	VERIFY(!range(theirs_fd, F_SETLKW, F_WRLCK, 20, 10));
	took = clock_ns(CLOCK_MONOTONIC) - begin;
	if (took > 60 * SEC)
		fail("waited %llu ms for a lock", (unsigned long long)(took / MS));
	VERIFY(!range(theirs_fd, F_SETLK, F_UNLCK, 20, 10));
	VERIFY(!range(theirs_fd, F_SETLK, F_UNLCK, 20, 10));
}

static void use_own(void)
{
	struct flock l;

	l = child_sees(posix_fd, 120);
	VERIFY(l.l_type == F_WRLCK && l.l_pid == getpid() && l.l_start == 100 && l.l_len == 40);
	l = child_sees(posix_fd, 350);
	VERIFY(l.l_type == F_RDLCK && l.l_pid == getpid() && l.l_start == 300);
	l = in_way(posix_fd, 1000, 1);
	VERIFY(l.l_type == F_WRLCK && l.l_pid == child && l.l_len == 100);
	VERIFY(range(posix_fd, F_SETLK, F_WRLCK, 1099, 1) && errno == EAGAIN);
	l = in_way(ofd_fd, 0, 1);
	VERIFY(l.l_type == F_WRLCK && l.l_pid == -1);
	/* lockf() starts at the file offset, whichever node keeps that offset. */
	VERIFY(lseek(posix_fd, 700, SEEK_SET) == 700 && !lockf(posix_fd, F_TLOCK, 10));
	l = child_sees(posix_fd, 709);
	VERIFY(l.l_type == F_WRLCK && l.l_start == 700 && l.l_len == 10);
	VERIFY(!lockf(posix_fd, F_ULOCK, 5));
	VERIFY(child_sees(posix_fd, 700).l_type == F_UNLCK);
	VERIFY(child_sees(posix_fd, 705).l_type == F_WRLCK);
	VERIFY(!lockf(posix_fd, F_ULOCK, 0));
	VERIFY(child_sees(posix_fd, 705).l_type == F_UNLCK);
	/* Closing any descriptor of a file releases the process's locks on it. */
	VERIFY(!range(drop_fd, F_SETLK, F_WRLCK, 0, 0));
	VERIFY(child_sees(drop_fd, 7).l_pid == getpid());
	close(dup(drop_too_fd));
	VERIFY(child_sees(drop_fd, 7).l_type == F_UNLCK);
	/* Convert between shared and exclusive locks. */
	VERIFY(!flock(drop_fd, LOCK_SH) && !flock(drop_fd, LOCK_EX) && !flock(drop_fd, LOCK_SH));
	VERIFY(!flock(drop_too_fd, LOCK_SH) && flock(drop_too_fd, LOCK_EX | LOCK_NB));
	VERIFY(!flock(drop_fd, LOCK_UN) && !flock(drop_too_fd, LOCK_EX | LOCK_NB));
	VERIFY(!flock(drop_too_fd, LOCK_UN));
	VERIFY(range(drop_fd, F_SETLK, 99, 0, 0) && errno == EINVAL);
}

static void give_all(void)
{
	int status;

	say(state_fd, 'R');
	VERIFY(!range(ofd_fd, F_OFD_SETLK, F_UNLCK, 0, 0));
	VERIFY(!flock(flock_fd, LOCK_UN));
	close(ask_child[1]);
	VERIFY(waitpid(child, &status, 0) == child && !status);
	VERIFY(in_way(posix_fd, 1000, 1).l_type == F_UNLCK);
	close(dup(posix_fd));		/* releases all POSIX locks on the file */
	say(state_fd, 'F');
}

static int first(int argc, char **argv)
{
	size_t size = (size_t)(argc > 3 ? atoi(argv[3]) : 0) << 20, i;
	volatile char *ballast = malloc(size + 1);
	unsigned int turns = 0;
	bool rival;

	for (i = 0; i < size; i++)
		ballast[i] = i * 2654435761u >> 13;
	use_all();
	state_fd = use("state");
	rival_fd = use("rival");
	theirs_fd = use("theirs");
	whole_fd = use("whole");
	drop_fd = use("drop");
	drop_too_fd = use("drop");
	rival = look(rival_fd) == 'r';
	take_all();
	say(state_fd, 'H');
	work_ready();
	while (working()) {
		use_own();
		if (rival)
			meet_rival();
		turns++;
		pause_ms(20);
	}
	give_all();
	for (i = 0; rival && i < 2 * PROMPT_MS / 10 && look(rival_fd) != 'G'; i++)
		pause_ms(10);
	VERIFY(!rival || look(rival_fd) == 'G');
	VERIFY(turns > 0);
	printf("%u turns\n", turns);
	return work_end();
}

/* ---- the other processes ---- */

static int rival(void)
{
	uint64_t until = clock_ns(CLOCK_MONOTONIC) + 600 * SEC, turn = 0, since = 0;
	unsigned int got = 0, i;
	bool have = false;

	use_all();
	state_fd = use("state");
	rival_fd = use("rival");
	theirs_fd = use("theirs");
	whole_fd = use("whole");
	MUST(!range(theirs_fd, F_SETLK, F_WRLCK, 0, 10) && !flock(whole_fd, LOCK_EX));
	say(rival_fd, 'r');
	work_ready();
	while (got < ALL && clock_ns(CLOCK_MONOTONIC) < until) {
		char before = look(state_fd);

		for (i = 0; i < ALL; i++) {
			if (i < got && since)
				continue;
			if (!try(i)) {
				VERIFY(errno == EAGAIN || errno == EACCES);
				if (since && clock_ns(CLOCK_MONOTONIC) - since > PROMPT_MS * MS) {
					fail("%s: not to be had, though free", held[i].name);
					return 1;
				}
				break;
			}
			if (since) {
				got = i + 1;
				continue;
			}
			/*
			 * If the state is H before and after, the lock should have been held
			 * throughout.
			 */
			if (before == 'H' && look(state_fd) == 'H')
				fail("%s: got it in turn %llu", held[i].name, (unsigned long long)turn);
			let_go(i);
		}
		/*
		 * Try the remaining locks too: the loop above ends at the first one that is held.
		 */
		for (i = 0; i < ALL && before == 'H'; i++)
			if (try(i)) {
				if (look(state_fd) == 'H')
					fail("%s: got it in turn %llu", held[i].name, (unsigned long long)turn);
				let_go(i);
			}
		if (before == 'H')
			for (i = 0; i < POSIX; i++) {
				struct flock l = in_way(posix_fd, held[i].start, held[i].len);

				if (look(state_fd) == 'H' && (l.l_type == F_UNLCK || l.l_pid <= 0))
					fail("%s: type %d, pid %d in turn %llu", held[i].name, l.l_type,
					     l.l_pid, (unsigned long long)turn);
			}
		if (look(state_fd) == 'F' && !since)
			since = clock_ns(CLOCK_MONOTONIC);
		/* Periodically take and release the lock that the holder waits for. */
		if (turn++ % 100 == 0 && !have)
			have = !range(theirs_fd, F_SETLK, F_WRLCK, 20, 10);
		else if (turn % 100 == 50 && have)
			have = range(theirs_fd, F_SETLK, F_UNLCK, 20, 10);
		pause_ms(3);
	}
	VERIFY(got == ALL);
	say(rival_fd, 'G');
	printf("%llu turns\n", (unsigned long long)turn);
	return work_end();
}

static int try_all(void)
{
	unsigned int i, n;

	use_all();
	for (i = 0; i < ALL; i++) {
		for (n = 0; n < 1000 && !try(i); n++)
			pause_ms(10);
		VERIFY(n < 1000);
	}
	return work_end();
}

int main(int argc, char **argv)
{
	work_begin(argc, argv);
	MUST(argc > 2);
	if (strcmp(argv[1], "-")) {
		dir = argv[2];
		return first(argc, argv);
	}
	MUST(argc > 3);
	dir = argv[3];
	if (!strcmp(argv[2], "rival"))
		return rival();
	if (!strcmp(argv[2], "try"))
		return try_all();
	use_all();
	printf("%d\n", in_way(posix_fd, 100, 1).l_pid);
	return 0;
}
