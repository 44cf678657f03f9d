// SPDX-License-Identifier: GPL-2.0
/*
 * Workload with shared mappings of files that exist only on the home node.
 *
 *   mapped STOP FILE
 *
 * It counts in mappings of FILE and of FILE.closed, whose descriptor it has closed. The mapping and
 * I/O on the descriptor must agree in both directions. At the end it prints the last number, with
 * which both files must then begin.
 */
#include "workload.h"
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>

#define PAGE	512			/* 64-bit words per page */
#define SIZE	(3 * 4096 + 100)	/* the last page is partial */

static uint64_t *map(int fd)
{
	uint64_t *at;

	MUST(fd >= 0 && !ftruncate(fd, SIZE));
	at = mmap(NULL, 4 * 4096, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	MUST(at != MAP_FAILED);
	return at;
}

static void count(int fd, uint64_t *a, uint64_t *b, uint64_t n)
{
	uint64_t got = 0;

	a[0] = n;
	a[PAGE + 7] = ~n;
	b[0] = n;
	b[3 * PAGE] = n;
	VERIFY(pread(fd, &got, 8, 0) == 8 && got == n);
	VERIFY(pread(fd, &got, 8, 8 * (PAGE + 7)) == 8 && got == ~n);
	VERIFY(pwrite(fd, &n, 8, 8 * (2 * PAGE + n % 100)) == 8);
	VERIFY(a[2 * PAGE + n % 100] == n && a[PAGE + 7] == ~n);
}

int main(int argc, char **argv)
{
	uint64_t *a, *b, n = 0;
	char closed[256];
	struct stat st;
	int fd, other;

	work_begin(argc, argv);
	MUST(argc > 2);
	snprintf(closed, sizeof(closed), "%s.closed", argv[2]);
	fd = open(argv[2], O_CREAT | O_TRUNC | O_RDWR, 0644);
	other = open(closed, O_CREAT | O_TRUNC | O_RDWR, 0644);
	a = map(fd);
	b = map(other);
	close(other);
	work_ready();
	while (working()) {
		count(fd, a, b, ++n);
		VERIFY(n % 64 || !msync(b, 4 * 4096, MS_SYNC));
		pause_ms(2);
	}
	VERIFY(!fstat(fd, &st) && st.st_size == SIZE);
	VERIFY(b[3 * PAGE] == n && b[0] == n);
	printf("last %llu\n", (unsigned long long)n);
	return work_end();
}
