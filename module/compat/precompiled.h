/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The kernel's headers that CTM_PCH=y precompiles; see Kbuild. No source file includes this one.
 */
#include <linux/cgroup.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/mm.h>
#include <linux/module.h>
#include <linux/pagemap.h>
#include <linux/pid_namespace.h>
#include <linux/poll.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>
#include <linux/swap.h>
#include <net/genetlink.h>
#include <net/sock.h>

/* kbuild includes <linux/compiler-version.h> again, which refuses that. */
#undef __LINUX_COMPILER_VERSION_H
