// SPDX-License-Identifier: GPL-2.0
/*
 * Coverage of the module by all tasks of this node. See module/base/coverage.c.
 */
#include <fcntl.h>
#include <unistd.h>

#include "fuzzer.h"

/* Needs root. Returns the number of sites that have run, or 0 if the module is not instrumented. */
unsigned long count_sites(void)
{
	static uint64_t words[32768];
	int fd = open("/sys/kernel/debug/continuum-sites", O_RDONLY | O_CLOEXEC);
	unsigned long count = 0;
	ssize_t got;

	while ((got = read(fd, words, sizeof(words))) > 0)
		for (size_t i = 0; i < got / sizeof(*words); i++)
			count += words[i] ? __builtin_popcountll(words[i]) : 0;
	close(fd);
	return count;
}
