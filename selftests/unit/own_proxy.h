/* SPDX-License-Identifier: GPL-2.0 */
/* Helpers that make a proxy of this machine's own vDSO, for a test and a benchmark. */
#include <dlfcn.h>
#include <elf.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include "../../tools/restorer/vdso_proxy.h"

static inline const char *own_vdso(void)
{
	return (const char *)getauxval(AT_SYSINFO_EHDR);
}

/* The first segment holds all of it. */
static inline size_t own_vdso_len(void)
{
	const Elf64_Phdr *load = (const void *)(own_vdso() + ((const Elf64_Ehdr *)own_vdso())->e_phoff);

	return (load->p_filesz + PROXY_PAGE - 1) / PROXY_PAGE * PROXY_PAGE;
}

/* Return the argument for proxy_make(), between two inaccessible pages. */
static inline struct vdso_proxy *own_copy(void)
{
	char *p = mmap(NULL, own_vdso_len() + 3 * PROXY_PAGE, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	mprotect(p + PROXY_PAGE, PROXY_PAGE + own_vdso_len(), PROT_READ | PROT_WRITE | PROT_EXEC);
	memcpy(p + 2 * PROXY_PAGE, own_vdso(), own_vdso_len());
	return (void *)(p + PROXY_PAGE);
}

/* Return a function of the vDSO, or with @p, that of the proxy. */
static inline void *own_function(struct vdso_proxy *p, const char *name)
{
	char *real = dlsym(dlopen("linux-vdso.so.1", RTLD_LAZY | RTLD_NOLOAD), name);

	return p && real ? (char *)p + PROXY_PAGE + (real - own_vdso()) : real;
}
