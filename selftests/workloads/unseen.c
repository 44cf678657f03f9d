// SPDX-License-Identifier: GPL-2.0
/*
 * Changes of memory that a dirty page tracker can miss.
 *
 *   unseen STOP forced|reserved|halves|growing|stack|watcher|twins|zeros|scattered
 *   unseen STOP async FILE     FILE starts with a page of 'N', and is on a slow disk
 */
#include "workload.h"
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#define PAGE	4096ul
#define MIB	(1ul << 20)
#define BASE	((char *)0x200000000ul)
#define RW	(PROT_READ | PROT_WRITE)
#define PROBES	8
#define TWINS	4096

static volatile char *probes;

static char *map(void *at, size_t size, int prot, int flags)
{
	char *p = mmap(at, size, prot, MAP_PRIVATE | MAP_ANONYMOUS | flags | (at ? MAP_FIXED : 0),
		       -1, 0);

	MUST(p != MAP_FAILED);
	return p;
}

static uint64_t random_word(void)
{
	static uint64_t count;

	count++;
	return XXH64(&count, sizeof(count), 0);
}

static char *fill(char *p, size_t size)
{
	for (size_t i = 0; i < size / 8; i++)
		((uint64_t *)p)[i] = random_word();
	return p;
}

/* Has the tracker write-protected the memory since the last call? */
static bool round_began(void)
{
	struct rusage before, after;

	getrusage(RUSAGE_SELF, &before);
	for (int i = 0; i < PROBES; i++)
		probes[i * PAGE]++;
	getrusage(RUSAGE_SELF, &after);
	return after.ru_minflt - before.ru_minflt >= PROBES / 2;
}

static void await_first_round(void)
{
	probes = map(BASE - 4 * MIB, PROBES * PAGE, RW, 0);
	round_began();
	work_ready();
	while (!round_began() && VERIFY(working()))
		pause_ms(20);
}

/* One merge sets VM_SOFTDIRTY before a forced write, and another clears it. */
static void forced(void)
{
	int fd;

	fill(map(NULL, 12 * MIB, RW, MAP_NORESERVE), 12 * MIB);
	memset(map(BASE, 8 * PAGE, RW, MAP_NORESERVE), 'o', 8 * PAGE);
	MUST(!mprotect(BASE, 8 * PAGE, PROT_READ) && !mprotect(BASE, PAGE, PROT_NONE));
	await_first_round();
	pause_ms(2000);		/* for the round to pass these pages */
	map(BASE + 8 * PAGE, PAGE, PROT_READ, MAP_NORESERVE);
	fd = open("/proc/self/mem", O_RDWR);
	if (pwrite(fd, "N", 1, (off_t)BASE + 4 * PAGE) != 1)
		MUST(errno == EIO);	/* this kernel forbids it */
	close(fd);
	MUST(!mprotect(BASE, PAGE, PROT_READ));
}

/* The committed and the reserved half must still merge after the move. */
static void reserved(void)
{
	pid_t child;

	MUST(!mprotect(map(BASE, 16 * MIB, PROT_NONE, 0), 8 * MIB, RW));
	fill(BASE, 8 * MIB);
	MUST((child = fork()) >= 0);
	while (!child)
		pause();
	work_ready();
	work_idle();
	kill(child, SIGKILL);
	MUST(!mprotect(BASE, 16 * MIB, RW));
	VERIFY(mremap(BASE, 16 * MIB, 32 * MIB, MREMAP_MAYMOVE) != MAP_FAILED);
}

static void growing(void)
{
	fill(map(BASE, 12 * MIB, RW, MAP_NORESERVE), 12 * MIB);
	await_first_round();
	map(BASE + 12 * MIB, 1200 * MIB, RW, MAP_NORESERVE);
}

/* Fortran programs keep their arrays on the stack. It must still grow after the move. */
static void stack(void)
{
	struct rlimit limit = { 64 * MIB, 64 * MIB };
	uint64_t hash;
	char *array;

	MUST(!setrlimit(RLIMIT_STACK, &limit));
	array = fill(alloca(12 * MIB), 12 * MIB);
	hash = XXH64(array, 12 * MIB, 0);
	await_first_round();
	probes = fill(alloca(MIB), MIB);
	work_idle();
	probes = fill(alloca(8 * MIB), 8 * MIB);
	round_began();
	VERIFY(hash == XXH64(array, 12 * MIB, 0));
}

/* Reads are in flight at the second scan, and the context is gone by the third. */
static void async(const char *path)
{
	char *ballast = fill(map(NULL, 20 * MIB, RW, 0), 20 * MIB);
	struct iocb read = { .aio_nbytes = PAGE }, *list = &read;
	aio_context_t context = 0;
	struct io_event event;

	memset(map(BASE, MIB, RW, 0), 'o', MIB);
	await_first_round();
	read.aio_fildes = open(path, O_RDONLY | O_DIRECT);
	fill(ballast, 12 * MIB);
	MUST(!syscall(SYS_io_setup, 16, &context));
	for (size_t i = 0; i < MIB / PAGE && !round_began(); i++) {
		read.aio_buf = (uintptr_t)BASE + i * PAGE;
		MUST(syscall(SYS_io_submit, context, 1, &list) == 1);
		if (i >= 8)
			syscall(SYS_io_getevents, context, 1, 1, &event, NULL);
	}
	syscall(SYS_io_destroy, context);
	close(read.aio_fildes);
}

/* The files of /proc are open only for a moment. */
static void watcher(void)
{
	uint64_t entry;
	int fd;

	await_first_round();
	MUST(write(fd = open("/proc/self/clear_refs", O_WRONLY), "4", 1) == 1 && !close(fd));
	probes[0]++;
	puts("written");
	fflush(stdout);
	work_idle();
	MUST(pread(open("/proc/self/pagemap", O_RDONLY), &entry, 8, (off_t)probes / PAGE * 8) == 8);
	VERIFY(entry >> 55 & 1);
}

/*
 * XXH3 adds its seed to public keys, so their difference is known. Each pair of pages guesses the
 * XOR of two keys, and collides if that is right.
 */
static void twins(void)
{
	uint64_t key[24], (*page)[PAGE / 8] = (void *)map(BASE, 2 * TWINS * PAGE, RW, 0);
	int a = 0, b = 0, least = 64, lane;

	memcpy(key, XXH3_kSecret, sizeof(key));
	for (int i = 0; i < 23; i++) {
		for (int k = i + 2; k < 23 && k < i + 16; k += 2) {
			uint32_t d = (key[i] - key[k]) >> 32;

			if (!((key[i] ^ key[k]) & 1) && __builtin_popcount(d ^ 3 * d) < least)
				least = __builtin_popcount(d ^ 3 * d), a = i, b = k;
		}
	}
	lane = b > 15 ? b - 15 : 0;
	for (int i = 0; i < 2 * TWINS; i += 2) {
		uint64_t seed = random_word(), guess = ((key[a] + seed) ^ (key[b] + seed)) >> 32 << 32;

		for (int k = 0; k < 2; k++) {
			page[i + k][300] = i + 1;
			page[i + k][(a - lane) * 8 + lane] = k;
			page[i + k][(b - lane) * 8 + lane] = guess | !k;
		}
	}
	work_ready();
	work_idle();
	for (int i = 0; i < 2 * TWINS; i += 2)
		VERIFY(memcmp(page[i], page[i + 1], PAGE));
}

static pid_t fork_sleeper(void)
{
	pid_t child = fork();

	MUST(child >= 0);
	if (!child)
		prctl(PR_SET_PDEATHSIG, SIGKILL);
	while (!child)
		pause();
	return child;
}

/* A child shares one half of a mapping. The halves must still merge after the move. */
static void halves(void)
{
	uint64_t hash;

	fill(map(BASE, 16 * MIB, RW, 0), 16 * MIB);
	MUST(!mprotect(BASE, 8 * MIB, PROT_READ));
	fork_sleeper();
	fill(BASE + 8 * MIB, 8 * MIB);
	hash = XXH64(BASE, 16 * MIB, 0);
	work_ready();
	work_idle();
	MUST(!mprotect(BASE, 16 * MIB, RW));
	VERIFY(hash == XXH64(BASE, 16 * MIB, 0));
	VERIFY(mremap(BASE, 16 * MIB, 32 * MIB, MREMAP_MAYMOVE) != MAP_FAILED);
}

/* Together the workers have more than a node's memory, but they share it. */
static void zeros(void)
{
	explicit_bzero(map(NULL, 24 * MIB, RW, 0), 24 * MIB);
	for (int i = 0; i < 30; i++)
		fork_sleeper();
	work_ready();
}

/*
 * Sleepers make the job look large. In each round it shares single pages at new addresses, and
 * outgrows a window to get another round.
 */
static void scattered(void)
{
	const size_t span = 2048 * MIB, step = 2 * span;
	char *grown = (char *)(32ul << 40), *at = (char *)(16ul << 40);
	pid_t child;

	prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
	memset(map(NULL, 24 * MIB, RW, 0), 1, 24 * MIB);
	for (int i = 0; i < 40; i++)
		fork_sleeper();
	map(grown, 16 * MIB, RW, MAP_NORESERVE)[0] = 1;
	MUST(!madvise(grown, 16 * MIB, MADV_DONTFORK));
	await_first_round();
	MUST(!madvise((void *)probes, PROBES * PAGE, MADV_DONTFORK));
	for (size_t size = 16 * MIB; working(); size += step, at += 16 * step) {
		map(at, span, RW, MAP_NORESERVE);
		for (size_t i = 0; i < span; i += 2 * MIB)
			at[i] = 1;
		child = fork_sleeper();
		mremap(grown, size, size + step, 0);
		while (!round_began() && working())
			pause_ms(50);
		kill(child, SIGKILL);
		waitpid(child, NULL, 0);
		munmap(at, span);
	}
}

/* Where a mode checks nothing itself, the migration's verify mode does. */
int main(int argc, char **argv)
{
	work_begin(argc, argv);
	MUST(argc > 2);
	if (!strcmp(argv[2], "forced"))
		forced();
	else if (!strcmp(argv[2], "reserved"))
		reserved();
	else if (!strcmp(argv[2], "halves"))
		halves();
	else if (!strcmp(argv[2], "growing"))
		growing();
	else if (!strcmp(argv[2], "stack"))
		stack();
	else if (!strcmp(argv[2], "watcher"))
		watcher();
	else if (!strcmp(argv[2], "twins"))
		twins();
	else if (!strcmp(argv[2], "zeros"))
		zeros();
	else if (!strcmp(argv[2], "scattered"))
		scattered();
	else
		async(argv[3]);
	work_idle();
	return work_end();
}
