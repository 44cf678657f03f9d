// SPDX-License-Identifier: GPL-2.0
/*
 * Probes what this node's kernel and CPUs offer to programs.
 *
 * All but the online CPUs is filled in at NODE_UP, before its first use, and is then constant.
 */
#include <linux/cpumask.h>
#include <linux/elf.h>
#include <linux/elfcore.h>
#include <linux/mm_types.h>
#include <linux/regset.h>
#include <linux/sched.h>
#include <linux/string.h>
#include <linux/version.h>
#include <asm/cpufeature.h>
#include <asm/fpu/xcr.h>
#include <asm/processor.h>
#include <asm/vdso.h>
#include "base/abi.h"
#include "core/image.h"

#ifndef NT_GNU_BUILD_ID
#define NT_GNU_BUILD_ID 3	/* not in the headers of every kernel */
#endif

static struct ctm_abi self;
static struct ctm_xfeature layout[CTM_XFEATURES];

/* Bits of EAX and then EDX in CPUID leaf 7, subleaf 1. The kernel knows few of them. */
#define LEAF_7_1	0x8000
enum {
	X86_FEATURE_7_1_SHA512 = LEAF_7_1 + 0,
	X86_FEATURE_7_1_SM3 = LEAF_7_1 + 1,
	X86_FEATURE_7_1_SM4 = LEAF_7_1 + 2,
	X86_FEATURE_7_1_CMPCCXADD = LEAF_7_1 + 7,
	X86_FEATURE_7_1_AMX_FP16 = LEAF_7_1 + 21,
	X86_FEATURE_7_1_AVX_IFMA = LEAF_7_1 + 23,
	X86_FEATURE_7_1_AVX_VNNI_INT8 = LEAF_7_1 + 36,
	X86_FEATURE_7_1_AVX_NE_CONVERT = LEAF_7_1 + 37,
	X86_FEATURE_7_1_AVX_VNNI_INT16 = LEAF_7_1 + 42,
	X86_FEATURE_7_1_AVX10 = LEAF_7_1 + 51,
};

static const u16 features[] = {
#define CPU_FEATURE(id, name, level) X86_FEATURE_##id,
#include "core/cpu_features.h"
#undef CPU_FEATURE
};

struct ctm_abi ctm_abi_self(void)
{
	struct ctm_abi a = self;

	a.cpus = num_online_cpus();
	a.cpu_set = cpumask_bits(cpu_online_mask)[0];
	return a;
}

const struct ctm_xfeature *ctm_abi_xstate(void)
{
	return layout;
}

int ctm_abi_may_send(const struct ctm_abi *to, u32 needs, char *why)
{
	struct ctm_abi from = ctm_abi_self();

	return ctm_abi_check(&from, to, needs, why);
}

int ctm_abi_may_take(const struct ctm_abi *from, u32 needs, char *why)
{
	struct ctm_abi to = ctm_abi_self();

	return ctm_abi_check(from, &to, needs, why);
}

static bool has_feature(unsigned int feature)
{
	u32 eax, ebx, ecx, edx;

	if (feature < LEAF_7_1)
		return test_cpu_cap(&boot_cpu_data, feature);
	if (boot_cpu_data.cpuid_level < 7)
		return false;
	asm("cpuid" : "=a"(eax), "=b"(ebx), "=c"(ecx), "=d"(edx) : "a"(7), "c"(1));
	return ((u64)edx << 32 | eax) >> (feature - LEAF_7_1) & 1;
}

static void probe_cpu(struct ctm_abi *a)
{
	unsigned int i;

	BUILD_BUG_ON(ARRAY_SIZE(features) > 64 * ARRAY_SIZE(a->cpu));
	for (i = 0; i < ARRAY_SIZE(features); i++)
		if (has_feature(features[i]))
			a->cpu[i / 64] |= 1ull << (i % 64);
	a->xfeatures = test_cpu_cap(&boot_cpu_data, X86_FEATURE_OSXSAVE) ?
		       xgetbv(XCR_XFEATURE_ENABLED_MASK) : CTM_XFEATURES_LEGACY;
}

/* Take the size of an XSTATE record from the kernel's regset, and its layout from the CPU. */
static void probe_xstate(struct ctm_abi *a)
{
	const struct user_regset_view *view = task_user_regset_view(current);
	unsigned int i, size, offset, ecx, edx;

	for (i = 2; i < CTM_XFEATURES; i++) {
		if (!(a->xfeatures >> i & 1))
			continue;
		/* The header of cpuid_count() depends on the kernel version. */
		asm("cpuid" : "=a"(size), "=b"(offset), "=c"(ecx), "=d"(edx) : "a"(0xd), "c"(i));
		layout[i] = (struct ctm_xfeature){ .offset = offset, .size = size };
	}
	for (i = 0; i < view->n; i++)
		if (view->regsets[i].core_note_type == NT_X86_XSTATE)
			a->xstate_size = view->regsets[i].n * view->regsets[i].size;
	a->xstate_size = max(a->xstate_size, CTM_XSTATE_MIN);
}

/* Find the build id in the ELF notes at @p. */
static int find_build_id(const void *p, size_t len, u8 id[20])
{
	while (len >= sizeof(struct elf64_note)) {
		const struct elf64_note *n = p;
		size_t name = ALIGN((size_t)n->n_namesz, 4);
		size_t desc = ALIGN((size_t)n->n_descsz, 4);

		if (name > len || desc > len || sizeof(*n) + name + desc > len)
			return -ENOEXEC;
		if (n->n_type == NT_GNU_BUILD_ID && n->n_descsz == 20 &&
		    n->n_namesz == sizeof("GNU") && !memcmp(n + 1, "GNU", sizeof("GNU"))) {
			memcpy(id, (const u8 *)(n + 1) + name, 20);
			return 0;
		}
		p += sizeof(*n) + name + desc;
		len -= sizeof(*n) + name + desc;
	}
	return -ENOEXEC;
}

/* Read the build id from the kernel's image of the caller's vDSO. */
static int probe_vdso(struct ctm_abi *a)
{
	const struct vdso_image *image = current->mm ? current->mm->context.vdso_image : NULL;
	const Elf64_Ehdr *eh;
	const Elf64_Phdr *ph;
	unsigned int i;

	if (!image || image->size < sizeof(*eh))
		return -ENOEXEC;
	eh = image->data;
	if (memcmp(eh->e_ident, ELFMAG, SELFMAG) || eh->e_ident[EI_CLASS] != ELFCLASS64)
		return -ENOEXEC;
	ph = image->data + eh->e_phoff;
	for (i = 0; i < eh->e_phnum; i++)
		if (ph[i].p_type == PT_NOTE &&
		    !find_build_id(image->data + ph[i].p_offset, ph[i].p_filesz, a->vdso_id))
			return 0;
	return -ENOEXEC;
}

int ctm_abi_probe(void)
{
	struct ctm_abi a = {
		.kernel = CTM_KERNEL(LINUX_VERSION_MAJOR, LINUX_VERSION_PATCHLEVEL),
		.version = CTM_IMAGE_VERSION, .oldest = CTM_IMAGE_OLDEST,
	};
	int err;

	err = probe_vdso(&a);
	if (err)
		return err;
	probe_cpu(&a);
	probe_xstate(&a);
	self = a;
	return 0;
}
