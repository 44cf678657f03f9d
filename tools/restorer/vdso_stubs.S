/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Substitutes for functions that the vDSO of an older kernel lacks.  A proxy has a copy of them.
 */
	.section .rodata
	.globl	stubs_start, stubs_end, stub_enosys, stub_getrandom, stub_unlock64, stub_unlock32

stubs_start:
stub_enosys:
	movq	$-38, %rax		/* ENOSYS */
	ret

/* getrandom(buffer, len, flags, state, state_len) */
stub_getrandom:
	cmpq	$-1, %r8		/* the caller asks how to allocate a state */
	je	stub_enosys
	movl	$318, %eax		/* getrandom */
	syscall
	ret

/* try_unlock(lock, tid, pending): release the lock if it holds just @tid; return the old value */
	.macro	try_unlock clear
	movl	%esi, %eax
	xorl	%ecx, %ecx
	lock cmpxchgl %ecx, (%rdi)
	jne	1f
	mov	\clear, (%rdx)
1:	ret
	.endm

stub_unlock64:
	try_unlock %rcx
stub_unlock32:
	try_unlock %ecx
stubs_end:
	.org	stubs_start + 512	/* fails if they outgrow vdso_proxy.stubs */

	.section .note.GNU-stack, "", @progbits
