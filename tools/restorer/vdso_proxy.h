/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A proxy stands in for the vDSO of another kernel build, at the address that the program knows.
 *
 * It is a copy of that vDSO in which each function starts with an indirect jump. The page before
 * it, where the vvar area was, holds the targets. They point into the present kernel's vDSO, so a
 * further move changes only that page. A jump is one instruction, so no thread can be frozen
 * halfway through it.
 *
 * This file makes no system calls, so that tests and benchmarks can link it. Both a vDSO from an
 * image and an existing proxy are untrusted input.
 */
#ifndef RESTORER_VDSO_PROXY_H
#define RESTORER_VDSO_PROXY_H

#include <linux/types.h>
#include <stdbool.h>

#define PROXY_MAGIC		0x3159584f52504443ull	/* "CDPROXY1" */
#define PROXY_PAGE		4096u
#define PROXY_FUNCTIONS		32
#define PROXY_NAME		56
#define PROXY_ID		20
#define PROXY_WHY		128

/**
 * struct vdso_proxy - the page before a proxy; checkpoints contain it, so keep its layout
 * @magic: PROXY_MAGIC
 * @real: address of the vDSO that the targets point into
 * @id: build id of the vDSO that was copied
 * @count: number of entries in @function
 * @stubs_used: a target has pointed into @stubs at some time, so a thread may still be there
 * @pad: zero
 * @function: the functions of the copy
 * @function.target: where the function jumps to
 * @function.stub: offset in this page of a substitute for a kernel that lacks the function, or 0
 * @function.name: its name, without "__vdso_"
 * @stubs: the code of the substitutes
 */
struct vdso_proxy {
	__u64 magic;
	__u64 real;
	__u8 id[PROXY_ID];
	__u32 count;
	__u32 stubs_used;
	__u32 pad;
	struct proxy_function {
		__u64 target;
		__u64 stub;
		char name[PROXY_NAME];
	} function[PROXY_FUNCTIONS];
	__u8 stubs[512];
};
_Static_assert(sizeof(struct vdso_proxy) <= PROXY_PAGE, "one page");

/* Check whether the vDSO at @text, of @len bytes, has the build id @id. */
bool vdso_has_id(const void *text, __u64 len, const __u8 *id);

/**
 * proxy_make() - turn a vDSO into a proxy; proxy_aim() must follow
 * @p: a zeroed page, followed by a writable copy of the vDSO
 * @len: size of the vDSO
 * @id: its build id
 * @why: PROXY_WHY bytes for the reason of a failure
 *
 * Return: true on success.
 */
bool proxy_make(struct vdso_proxy *p, __u64 len, const __u8 *id, char *why);

/**
 * proxy_aim() - point a proxy's functions into another vDSO
 * @p: the proxy's page
 * @real: that vDSO, at its final address
 * @len: its size
 * @why: PROXY_WHY bytes for the reason of a failure
 *
 * Return: true on success.
 */
bool proxy_aim(struct vdso_proxy *p, const void *real, __u64 len, char *why);

#endif /* RESTORER_VDSO_PROXY_H */
