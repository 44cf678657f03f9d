// SPDX-License-Identifier: GPL-2.0
/*
 * Coverage from KCOV. A site is the offset of an instrumented branch in the module's code.
 *
 * KCOV follows single tasks. It sees the executor's threads, and each job's first thread until the
 * job migrates. It does not see kernel workers, keepers or restorers.
 */
#include <fcntl.h>
#include <linux/kcov.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/mman.h>

#include "fuzzer.h"

#define ENTRIES	(256ul << 10)

static struct {
	int fd;
	unsigned long *area;	/* the number of addresses, then the addresses */
} buffers[THREADS + SLOTS];
static unsigned long text;

/* Needs root. Returns false if the kernel has no KCOV; the other functions then do nothing. */
bool coverage_open(void)
{
	FILE *file = fopen("/sys/module/continuum/sections/.text", "re");

	if (!file || fscanf(file, "%lx", &text) != 1)
		die("the module's address");
	fclose(file);
	for (unsigned int i = 0; i < ARRAY_SIZE(buffers); i++) {
		int fd = open("/sys/kernel/debug/kcov", O_RDWR | O_CLOEXEC);

		if (fd < 0 && !i)
			return false;
		if (fd < 0 || ioctl(fd, KCOV_INIT_TRACE, ENTRIES))
			die("kcov");
		buffers[i].fd = fd;
		buffers[i].area = mmap(NULL, ENTRIES * sizeof(long), PROT_READ | PROT_WRITE,
				       MAP_SHARED, fd, 0);
		if (buffers[i].area == MAP_FAILED)
			die("mmap kcov");
	}
	return true;
}

int coverage_fd(unsigned int buffer)
{
	return buffers[buffer].area ? buffers[buffer].fd : -1;
}

/* Traces the calling thread until it exits. This fails while another task uses the buffer. */
void coverage_enable(int fd)
{
	ioctl(fd, KCOV_ENABLE, KCOV_TRACE_PC);
}

void coverage_collect(unsigned int buffer)
{
	unsigned long *area = buffers[buffer].area;
	unsigned long count;

	if (!area)
		return;
	count = __atomic_load_n(area, __ATOMIC_RELAXED);
	for (unsigned long i = 1; i <= count && i < ENTRIES; i++) {
		unsigned long site = area[i] - text;
		uint8_t bit = 1 << site % 8;

		if (site < TEXT_MAX && !(shared->reached[site / 8] & bit) &&
		    !(__atomic_fetch_or(&shared->reached[site / 8], bit, __ATOMIC_RELAXED) & bit))
			COUNT(sites);
	}
	__atomic_store_n(area, 0, __ATOMIC_RELAXED);
}

/* Writes the sites that were reached, one decimal number per line. */
void coverage_save(const char *path)
{
	FILE *file = fopen(path, "we");

	if (!file)
		die(path);
	for (unsigned int site = 0; shared->sites && site < TEXT_MAX; site++)
		if (shared->reached[site / 8] & 1 << site % 8)
			fprintf(file, "%u\n", site);
	if (fclose(file))
		die(path);
}
