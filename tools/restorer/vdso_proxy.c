/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Builds a vDSO proxy from the symbol tables of two vDSOs; see vdso_proxy.h.
 */
#include "vdso_proxy.h"
#include "str.h"
#include <elf.h>

#define JUMP_BYTES	6	/* jmp *disp32(%rip) */
#define PREFIX		"__vdso_"

struct function {
	const char *name;
	__u64 at;
};

struct functions {
	unsigned int count;
	struct function f[PROXY_FUNCTIONS];
};

static bool same_text(const char *a, const char *b)
{
	return strlen(a) == strlen(b) && !memcmp(a, b, strlen(a));
}

static bool starts_with(const char *text, const char *start)
{
	return strlen(text) >= strlen(start) && !memcmp(text, start, strlen(start));
}

/* Return @size bytes at offset @at of the vDSO, or NULL if they are outside or misaligned. */
static const void *part(const void *text, __u64 len, __u64 at, __u64 size, unsigned int align)
{
	return at <= len && size <= len - at && !(at % align) ? (const char *)text + at : NULL;
}

/* A vDSO is linked at address 0, so its addresses are also offsets. */
static const Elf64_Phdr *find_segment(const void *text, __u64 len, unsigned int type)
{
	const Elf64_Ehdr *e = part(text, len, 0, sizeof(*e), 8);
	const Elf64_Phdr *p;

	if (!e || memcmp(e->e_ident, ELFMAG, SELFMAG) || e->e_ident[EI_CLASS] != ELFCLASS64)
		return NULL;
	p = part(text, len, e->e_phoff, e->e_phnum * sizeof(*p), 8);
	for (unsigned int i = 0; p && i < e->e_phnum; i++)
		if (p[i].p_type == type && part(text, len, p[i].p_offset, p[i].p_filesz, 1))
			return &p[i];
	return NULL;
}

bool vdso_has_id(const void *text, __u64 len, const __u8 *id)
{
	const Elf64_Phdr *notes = find_segment(text, len, PT_NOTE);

	for (__u64 at = 0; notes && at + PROXY_ID <= notes->p_filesz; at += 4)
		if (!memcmp((const char *)text + notes->p_offset + at, id, PROXY_ID))
			return true;
	return false;
}

/* Return the value of a dynamic tag, or an offset outside the vDSO. */
static __u64 dynamic_value(const void *text, __u64 len, __s64 tag)
{
	const Elf64_Phdr *segment = find_segment(text, len, PT_DYNAMIC);
	const Elf64_Dyn *d = segment ? part(text, len, segment->p_offset, segment->p_filesz, 8) : NULL;

	for (unsigned int i = 0; d && i < segment->p_filesz / sizeof(*d) && d[i].d_tag; i++)
		if (d[i].d_tag == tag)
			return d[i].d_un.d_val;
	return len + 1;
}

/* Most functions have two names, with and without the prefix. */
static bool add_function(struct functions *all, const char *name, __u64 at)
{
	for (unsigned int i = 0; i < all->count; i++)
		if (all->f[i].at == at)
			return true;
	if (starts_with(name, PREFIX))
		name += strlen(PREFIX);
	if (all->count == PROXY_FUNCTIONS || strlen(name) >= PROXY_NAME)
		return false;
	all->f[all->count++] = (struct function){ name, at };
	return true;
}

static bool list_functions(const void *text, __u64 len, struct functions *all)
{
	const __u32 *hash = part(text, len, dynamic_value(text, len, DT_HASH), 8, 4);
	__u64 names_len = dynamic_value(text, len, DT_STRSZ);
	const char *names = part(text, len, dynamic_value(text, len, DT_STRTAB), names_len, 1);
	const Elf64_Sym *s;

	all->count = 0;
	if (!hash || !names || !names_len || names[names_len - 1])
		return false;
	s = part(text, len, dynamic_value(text, len, DT_SYMTAB), hash[1] * sizeof(*s), 8);
	for (unsigned int i = 0; s && i < hash[1]; i++) {
		if (ELF64_ST_TYPE(s[i].st_info) != STT_FUNC || s[i].st_shndx == SHN_UNDEF)
			continue;
		if (s[i].st_name >= names_len || s[i].st_value >= len ||
		    !add_function(all, names + s[i].st_name, s[i].st_value))
			return false;
	}
	return all->count;
}

/* None of the old code runs again, so a jump may overwrite all but another function's start. */
static __u64 room_at(const struct functions *all, __u64 at, __u64 len)
{
	for (unsigned int i = 0; i < all->count; i++)
		if (all->f[i].at > at && all->f[i].at < len)
			len = all->f[i].at;
	return len - at;
}

/* Defined in vdso_stubs.S. */
#pragma GCC visibility push(hidden)
extern const char stubs_start[], stubs_end[];
extern const char stub_enosys[], stub_getrandom[], stub_unlock64[], stub_unlock32[];
#pragma GCC visibility pop

static __u64 find_stub(const char *name)
{
	const char *stub = same_text(name, "getrandom") ? stub_getrandom :
			   same_text(name, "sgx_enter_enclave") ? stub_enosys :
			   same_text(name, "futex_robust_list64_try_unlock") ? stub_unlock64 :
			   same_text(name, "futex_robust_list32_try_unlock") ? stub_unlock32 : NULL;

	return stub ? offsetof(struct vdso_proxy, stubs) + (stub - stubs_start) : 0;
}

bool proxy_make(struct vdso_proxy *p, __u64 len, const __u8 *id, char *why)
{
	char *text = (char *)p + PROXY_PAGE;
	struct functions all;

	if (!list_functions(text, len, &all)) {
		text_format(why, PROXY_WHY, "the program's vDSO has no valid symbol table");
		return false;
	}
	for (unsigned int i = 0; i < all.count; i++) {
		if (room_at(&all, all.f[i].at, len) < JUMP_BYTES) {
			text_format(why, PROXY_WHY, "the program's vDSO has no room for a jump in %s",
				    all.f[i].name);
			return false;
		}
		memcpy(p->function[i].name, all.f[i].name, strlen(all.f[i].name));
		p->function[i].stub = find_stub(all.f[i].name);
	}
	for (unsigned int i = 0; i < all.count; i++) {
		char *jump = text + all.f[i].at;
		__s32 distance = (char *)&p->function[i].target - (jump + JUMP_BYTES);

		memcpy(jump, "\xff\x25", 2);
		memcpy(jump + 2, &distance, sizeof(distance));
	}
	p->magic = PROXY_MAGIC;
	p->count = all.count;
	memcpy(p->id, id, PROXY_ID);
	memcpy(p->stubs, stubs_start, stubs_end - stubs_start);
	return true;
}

bool proxy_aim(struct vdso_proxy *p, const void *real, __u64 len, char *why)
{
	struct functions all;

	if (!list_functions(real, len, &all)) {
		text_format(why, PROXY_WHY, "this kernel's vDSO has no valid symbol table");
		return false;
	}
	for (unsigned int i = 0; i < p->count && i < PROXY_FUNCTIONS; i++) {
		struct proxy_function *f = &p->function[i];
		unsigned int n = 0;

		f->name[PROXY_NAME - 1] = 0;
		while (n < all.count && !same_text(all.f[n].name, f->name))
			n++;
		if (n < all.count) {
			f->target = (__u64)real + all.f[n].at;
		} else if (f->stub) {
			f->target = (__u64)p + f->stub;
			p->stubs_used = 1;
		} else {
			text_format(why, PROXY_WHY, "this kernel's vDSO lacks the function %s", f->name);
			return false;
		}
	}
	p->real = (__u64)real;
	return true;
}
