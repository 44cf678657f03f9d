// SPDX-License-Identifier: GPL-2.0
/*
 * Compare the kernel's per-process state before and after the migrations.
 *
 * The program sets every attribute that it can to an unusual value and reads it back with the
 * ordinary calls. It reads everything again after the migrations. The two reports must be equal.
 */
#include "workload.h"
#include <fcntl.h>
#include <grp.h>
#include <linux/futex.h>
#include <linux/membarrier.h>
#include <pthread.h>
#include <sched.h>
#include <stddef.h>
#include <signal.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/times.h>
#include <sys/wait.h>

#ifndef PR_SET_MDWE
#define PR_SET_MDWE	65	/* since Linux 6.3 */
#define PR_GET_MDWE	66
#endif

#define REPORT	(64 * 1024)

struct report { char text[REPORT]; size_t len; };

__attribute__((format(printf, 2, 3)))
static void put(struct report *r, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	r->len += vsnprintf(r->text + r->len, REPORT - r->len, fmt, ap);
	va_end(ap);
}

static void ids(struct report *r)
{
	uid_t ru, eu, su;
	gid_t rg, eg, sg, groups[64];
	int n = getgroups(64, groups), i;

	getresuid(&ru, &eu, &su);
	getresgid(&rg, &eg, &sg);
	put(r, "uids %u %u %u\ngids %u %u %u\n", ru, eu, su, rg, eg, sg);
	for (i = 0; i < n; i++)
		put(r, "group %u\n", groups[i]);
	put(r, "pid %d\nppid %d\npgrp %d\nsession %d\ntid %ld\n", getpid(), getppid(), getpgrp(),
	    getsid(0), syscall(SYS_gettid));
}

static void limits(struct report *r)
{
	struct sched_param p = { };
	struct rlimit l;
	int i;

	for (i = 0; i < 16; i++) {
		if (i == RLIMIT_CPU)	/* grows when it is reached */
			continue;
		getrlimit(i, &l);
		put(r, "limit %d %llu %llu\n", i, (unsigned long long)l.rlim_cur,
		    (unsigned long long)l.rlim_max);
	}
	put(r, "nice %d\n", getpriority(PRIO_PROCESS, 0));
	put(r, "ioprio %ld\n", syscall(SYS_ioprio_get, 1, 0));
	sched_getparam(0, &p);
	put(r, "scheduler %d %d\n", sched_getscheduler(0), p.sched_priority);
}

static void file_text(struct report *r, const char *path)
{
	char text[256] = "";
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t n = fd < 0 ? -1 : read(fd, text, sizeof(text) - 1);

	if (fd >= 0)
		close(fd);
	put(r, "%s %.*s\n", path, (int)n, text);
}

static void capabilities(struct report *r)
{
	FILE *f = fopen("/proc/self/status", "re");
	char line[128];

	while (f && fgets(line, sizeof(line), f))
		if (!strncmp(line, "Cap", 3))
			put(r, "%s", line);
	if (f)
		fclose(f);
}

static void link_text(struct report *r, const char *path)
{
	char text[1024] = "";

	if (readlink(path, text, sizeof(text) - 1) < 0)
		strcpy(text, strerror(errno));
	put(r, "%s %s\n", path, text);
}

static void prctls(struct report *r)
{
	char name[17] = "";
	int value = 0;

	prctl(PR_GET_NAME, name);
	put(r, "name %s\n", name);
	put(r, "dumpable %d\n", prctl(PR_GET_DUMPABLE));
	prctl(PR_GET_PDEATHSIG, &value);
	put(r, "pdeathsig %d\n", value);
	prctl(PR_GET_CHILD_SUBREAPER, &value);
	put(r, "subreaper %d\n", value);
	put(r, "timerslack %d\n", prctl(PR_GET_TIMERSLACK));
	put(r, "no_new_privs %d\n", prctl(PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0));
	put(r, "thp_disable %d\n", prctl(PR_GET_THP_DISABLE, 0, 0, 0, 0));
	put(r, "securebits %d\n", prctl(PR_GET_SECUREBITS));
	put(r, "speculation %d %d\n", prctl(PR_GET_SPECULATION_CTRL, PR_SPEC_STORE_BYPASS, 0, 0, 0),
	    prctl(PR_GET_SPECULATION_CTRL, PR_SPEC_INDIRECT_BRANCH, 0, 0, 0));
	put(r, "memory without new code %d\n", prctl(PR_GET_MDWE, 0, 0, 0, 0));
	put(r, "personality %x\n", personality(0xffffffff));
}

static void memory_layout(struct report *r)
{
	unsigned long field[52];
	char line[4096];
	FILE *f = fopen("/proc/self/stat", "re");
	char *p;
	int i, n = 0;

	if (!f || !fgets(line, sizeof(line), f))
		return;
	fclose(f);
	for (p = strtok(strrchr(line, ')') + 1, " "); p && n < 52; p = strtok(NULL, " "))
		field[n++] = strtoul(p, NULL, 10);
	/* startcode endcode startstack; start_data end_data start_brk arg.. env.. */
	for (i = 23; i <= 25; i++)
		put(r, "layout %d %lx\n", i, field[i]);
	for (i = 42; i <= 48; i++)
		put(r, "layout %d %lx\n", i, field[i]);
	put(r, "auxv %lx %lx %lx %s\n", getauxval(AT_PHDR), getauxval(AT_ENTRY),
	    getauxval(AT_SYSINFO_EHDR), (char *)getauxval(AT_EXECFN));
}

static void lists(struct report *r)
{
	void *head = NULL;
	size_t len = 0;
	stack_t ss;

	syscall(SYS_get_robust_list, 0, &head, &len);
	put(r, "robust list %p %zu\n", head, len);
	sigaltstack(NULL, &ss);
	put(r, "alternate stack %p %zu %d\n", ss.ss_sp, ss.ss_size, ss.ss_flags);
}

/* Check that glibc's rseq registration still works: the area must show the current CPU. */
static void check_rseq(void)
{
	extern const ptrdiff_t __rseq_offset __attribute__((weak));
	extern const unsigned int __rseq_size __attribute__((weak));
	volatile uint32_t *cpu_id;
	unsigned int i, cpu;

	if (!&__rseq_offset || !&__rseq_size || !__rseq_size)
		return;
	cpu_id = (uint32_t *)((char *)__builtin_thread_pointer() + __rseq_offset) + 1;
	for (i = 0; i < 1000; i++) {
		*cpu_id = 12345;	/* the kernel writes it at every return from sleep */
		pause_ms(1);
		cpu = *cpu_id;
		if (cpu == (unsigned int)sched_getcpu())
			return;
	}
	fail("rseq: the kernel does not tell the CPU any more (%u)", cpu);
}

/* ---- resource usage, which must never decrease ---- */

enum { PROCESS_CLOCK, THREAD_CLOCK, USER, SYSTEM, TICKS, SWITCHES, FAULTS, MAXRSS,
       CHILDREN_TIME, CHILDREN_TICKS, CHILDREN_FAULTS, CHILDREN_MAXRSS, USED };

static const char *const used_names[USED] = {
	"CLOCK_PROCESS_CPUTIME_ID", "CLOCK_THREAD_CPUTIME_ID", "ru_utime", "ru_stime", "times", "ru_nvcsw",
	"ru_minflt", "ru_maxrss", "time of children", "times of children", "ru_minflt of children",
	"ru_maxrss of children",
};

static uint64_t ns(const struct timeval *t)
{
	return t->tv_sec * SEC + t->tv_usec * 1000ull;
}

static void read_used(uint64_t *v)
{
	struct rusage own, children;
	struct tms t;

	times(&t);
	getrusage(RUSAGE_SELF, &own);
	getrusage(RUSAGE_CHILDREN, &children);
	v[PROCESS_CLOCK] = clock_ns(CLOCK_PROCESS_CPUTIME_ID);
	v[THREAD_CLOCK] = clock_ns(CLOCK_THREAD_CPUTIME_ID);
	v[USER] = ns(&own.ru_utime);
	v[SYSTEM] = ns(&own.ru_stime);
	v[TICKS] = t.tms_utime + t.tms_stime;
	v[SWITCHES] = own.ru_nvcsw;
	v[FAULTS] = own.ru_minflt;
	v[MAXRSS] = own.ru_maxrss;
	v[CHILDREN_TIME] = ns(&children.ru_utime) + ns(&children.ru_stime);
	v[CHILDREN_TICKS] = t.tms_cutime + t.tms_cstime;
	v[CHILDREN_FAULTS] = children.ru_minflt;
	v[CHILDREN_MAXRSS] = children.ru_maxrss;
}

static void compare_used(uint64_t *last)
{
	uint64_t now[USED];
	int i;

	read_used(now);
	for (i = 0; i < USED; i++)
		if (now[i] < last[i] || (i >= CHILDREN_TIME && now[i] != last[i]))
			fail("%s was %llu, is %llu", used_names[i], (unsigned long long)last[i],
			     (unsigned long long)now[i]);
	memcpy(last, now, sizeof(now));
}

static void burn_until(uint64_t cpu_ns)
{
	while (clock_ns(CLOCK_PROCESS_CPUTIME_ID) < cpu_ns)
		;
}

/* CPUCLOCK_PROF of this process. It counts ticks, as RLIMIT_CPU does; an emulator loses some. */
#define LIMIT_CLOCK	((clockid_t)-8)

static volatile uint64_t limit_came;	/* CPU time at which the limit signal arrived */

static void on_limit(int sig)
{
	(void)sig;
	if (!limit_came)
		limit_came = clock_ns(LIMIT_CLOCK);
}

/*
 * Run a child that uses some resources, and set a CPU time limit that is reached after the
 * migrations. Returns the limit in nanoseconds.
 */
static uint64_t use(void)
{
	struct rlimit l;
	int child = fork();

	if (!child) {
		memset(malloc(8 << 20), 1, 8 << 20);
		burn_until(50 * MS);
		_exit(0);
	}
	MUST(child > 0 && waitpid(child, NULL, 0) == child);
	burn_until(300 * MS);
	signal(SIGXCPU, on_limit);
	MUST(!getrlimit(RLIMIT_CPU, &l));
	l.rlim_cur = clock_ns(LIMIT_CLOCK) / SEC + 1;
	MUST(!setrlimit(RLIMIT_CPU, &l));
	return l.rlim_cur * SEC;
}

static void check_limit(uint64_t limit)
{
	while (!limit_came && clock_ns(LIMIT_CLOCK) < 2 * limit)
		;
	if (limit_came < limit)
		fail("SIGXCPU for %llu ms came after %llu ms", (unsigned long long)(limit / MS),
		     (unsigned long long)(limit_came / MS));
}

/* Check that earlier requests still apply. For example, membarrier() requires registration. */
static void promises(struct report *r)
{
	char *p = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	unsigned char there = 1;

	put(r, "barrier %ld %ld\n", syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0),
	    syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED_SYNC_CORE, 0, 0));
	/* After mlockall(), MADV_DONTNEED fails on new memory. */
	put(r, "new memory %d %d\n", madvise(p, 4096, MADV_DONTNEED), mincore(p, 4096, &there));
	munmap(p, 4096);
}

static void set_unusual(char *altstack, size_t len)
{
	stack_t ss = { .ss_sp = altstack, .ss_size = len };
	int fd = open("/proc/self/coredump_filter", O_WRONLY);
	struct rlimit l;

	MUST(fd >= 0 && write(fd, "0x15", 4) == 4);
	close(fd);
	umask(0137);
	nice(3);
	syscall(SYS_ioprio_set, 1, 0, 2 << 13 | 5);
	getrlimit(RLIMIT_CORE, &l);
	l.rlim_cur = 4096 < l.rlim_max ? 4096 : l.rlim_max;
	setrlimit(RLIMIT_CORE, &l);
	getrlimit(RLIMIT_NOFILE, &l);
	l.rlim_cur = 321;
	setrlimit(RLIMIT_NOFILE, &l);
	prctl(PR_SET_NAME, "odd (name) )x");
	prctl(PR_SET_TIMERSLACK, 123456);
	prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
	prctl(PR_SET_PDEATHSIG, SIGWINCH);
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	prctl(PR_SET_SPECULATION_CTRL, PR_SPEC_STORE_BYPASS, PR_SPEC_DISABLE, 0, 0);
	prctl(PR_SET_MDWE, 1, 0, 0, 0);
	if (geteuid())
		sched_setscheduler(0, SCHED_BATCH | SCHED_RESET_ON_FORK, &(struct sched_param){ 0 });
	else
		MUST(!sched_setscheduler(0, SCHED_RR, &(struct sched_param){ 7 }));
	syscall(SYS_membarrier, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED, 0, 0);
	mlockall(MCL_FUTURE | MCL_ONFAULT);
	sigaltstack(&ss, NULL);
	if (chdir("/usr/lib"))
		fail("chdir: %s", strerror(errno));
	setpgid(0, 0);
}

static void report(struct report *r)
{
	mode_t mask = umask(0);

	umask(mask);
	r->len = 0;
	ids(r);
	capabilities(r);
	limits(r);
	put(r, "umask %o\n", mask);
	link_text(r, "/proc/self/cwd");
	link_text(r, "/proc/self/exe");
	link_text(r, "/proc/self/root");
	file_text(r, "/proc/self/comm");
	file_text(r, "/proc/self/oom_score_adj");
	file_text(r, "/proc/self/coredump_filter");
	prctls(r);
	memory_layout(r);
	lists(r);
	promises(r);
}

static void compare(char *before, char *now)
{
	char *a, *b, *sa, *sb;

	a = strtok_r(before, "\n", &sa);
	b = strtok_r(now, "\n", &sb);
	while (a || b) {
		if (!a || !b || strcmp(a, b))
			fail("was \"%s\", is \"%s\"", a ? a : "", b ? b : "");
		a = a ? strtok_r(NULL, "\n", &sa) : NULL;
		b = b ? strtok_r(NULL, "\n", &sb) : NULL;
	}
}

int main(int argc, char **argv)
{
	static struct report before, now;
	static char altstack[65536];
	uint64_t used[USED], limit;

	work_begin(argc, argv);
	limit = use();
	set_unusual(altstack, sizeof(altstack));
	report(&before);
	read_used(used);
	work_ready();
	while (working()) {
		pause_ms(20);
		compare_used(used);
	}
	report(&now);
	compare(before.text, now.text);
	check_limit(limit);
	check_rseq();
	return work_end();
}
