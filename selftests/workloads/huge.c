// SPDX-License-Identifier: GPL-2.0
/*
 * Workload with 2 MiB hugetlb pages. It needs five of them.
 *
 *   huge STOP MODE,...
 *
 *   private   two pages, one of them untouched until the end
 *   shared    one page shared with a child, and two pages of a sealed memfd
 */
#include "tree.h"
#include <sys/mman.h>

#define HUGE	(2u << 20)
#define STEP	300007u			/* few small pages are not zero */

static char *huge_map(size_t len, int flags, int fd)
{
	char *at = mmap(NULL, len, PROT_READ | PROT_WRITE, flags | (fd < 0 ? MAP_ANONYMOUS | MAP_HUGETLB : 0), fd, 0);

	SURE(at != MAP_FAILED);
	return at;
}

static void fill(char *page, int seed)
{
	for (unsigned int i = 0; i < HUGE; i += STEP)
		page[i] = seed + i / STEP;
}

/*
 * Read the page size from smaps. Probing it by splitting the VMA would trigger a warning in Linux
 * 6.1.195 itself when lockdep is enabled.
 */
static unsigned long page_kib(const char *at)
{
	unsigned long from, to, kib = 0;
	FILE *f = fopen("/proc/self/smaps", "r");
	bool here = false;
	char line[512];

	SURE(f);
	while (fgets(line, sizeof(line), f))
		if (sscanf(line, "%lx-%lx", &from, &to) == 2)
			here = (unsigned long)at >= from && (unsigned long)at < to;
		else if (here)
			sscanf(line, "KernelPageSize: %lu", &kib);
	fclose(f);
	return kib;
}

/* A @seed of 0 expects zeros. */
static void verify(char *page, int seed)
{
	for (unsigned int i = 0; i < HUGE; i++)
		SURE(page[i] == (char)(i % STEP || !seed ? 0 : seed + i / STEP));
	SURE(page_kib(page) == HUGE / 1024);
}

static void private(int unused)
{
	char *at = huge_map(2 * HUGE, MAP_PRIVATE, -1);

	(void)unused;
	fill(at + HUGE, 10);
	SURE(!mprotect(at, 2 * HUGE, PROT_READ));
	mode_idle();
	verify(at, 0);
	verify(at + HUGE, 10);
}

static void shared(int unused)
{
	int fd = memfd_create("huge", MFD_HUGETLB | MFD_ALLOW_SEALING);
	char *anon = huge_map(HUGE, MAP_SHARED, -1), *file;
	pid_t pid;

	(void)unused;
	SURE(fd >= 0 && !ftruncate(fd, 2 * HUGE) && !fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK));
	file = huge_map(2 * HUGE, MAP_SHARED, fd);
	fill(anon, 20);
	fill(file + HUGE, 30);
	pid = member();
	if (!pid) {
		mode_idle();
		verify(anon, 20);
		fill(anon, 40);
		_exit(0);
	}
	SURE(status_of(pid) == 0 && fcntl(fd, F_GET_SEALS) == F_SEAL_SHRINK);
	verify(anon, 40);
	verify(file, 0);
	verify(file + HUGE, 30);
}

int main(int argc, char **argv)
{
	static const struct mode modes[] = { { "private", private }, { "shared", shared }, {} };

	return modes_main(modes, argc, argv);
}
