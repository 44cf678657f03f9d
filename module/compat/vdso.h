/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Where the vDSO's page of a time namespace has its clocks.
 */
#ifndef CTM_COMPAT_VDSO_H
#define CTM_COMPAT_VDSO_H

#include <linux/clocksource.h>
#include <linux/time.h>
#include <linux/version.h>
#include <vdso/datapage.h>

/* "vdso: Rework struct vdso_time_data and introduce struct vdso_clock" (6.15) */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 15, 0)
#define ctm_vdso_clocks(page)	(((struct vdso_time_data *)(page))->clock_data)
#else
#define vdso_clock		vdso_data
/* "x86/vdso: Place vdso_data at beginning of vvar page" (6.13) */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 13, 0)
#define ctm_vdso_clocks(page)	((struct vdso_data *)(page))
#else
#define ctm_vdso_clocks(page)	((struct vdso_data *)((page) + 128))
#endif
#endif

#endif /* CTM_COMPAT_VDSO_H */
