// SPDX-License-Identifier: GPL-2.0
/*
 * Coverage for the kernel fuzzer, in a module that is built with CTM_KCOV=y.
 *
 * KCOV's own buffers follow single tasks. Most of a migration runs in workers, keepers, restorers
 * and new copies of the job, so this file takes the calls of KCOV's instrumentation instead.
 *
 * The debugfs file "continuum-sites" has a byte for every SITE_BYTES of code, at the code's address
 * modulo TEXT_MAX. A byte is 1 once a call has returned there.
 */
#include <linux/debugfs.h>
#include <linux/sizes.h>

#include "base/coverage.h"

#define TEXT_MAX	SZ_4M
#define SITE_BYTES	4	/* less than a call instruction */

static u8 sites[TEXT_MAX / SITE_BYTES];
static struct debugfs_blob_wrapper blob = { .data = sites, .size = sizeof(sites) };
static struct dentry *file;

void notrace __sanitizer_cov_trace_pc(void)
{
	WRITE_ONCE(sites[_RET_IP_ % TEXT_MAX / SITE_BYTES], 1);
}

int ctm_coverage_init(void)
{
	file = debugfs_create_blob("continuum-sites", 0400, NULL, &blob);
	return PTR_ERR_OR_ZERO(file);
}

void ctm_coverage_exit(void)
{
	debugfs_remove(file);
}
