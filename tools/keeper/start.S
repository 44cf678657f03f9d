/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The keeper's entry point.  It passes the initial stack pointer to keeper_main().
 */
	.text

	.globl	_start
	.type	_start, @function
_start:
	xorl	%ebp, %ebp
	movq	%rsp, %rdi
	andq	$-16, %rsp
	call	keeper_main
	ud2
	.size	_start, . - _start

	.section .note.GNU-stack,"",@progbits
