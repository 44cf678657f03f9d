/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The restorer's assembly routines: stack switches, thread creation and the final wait.
 *
 * The code is position-independent, because the restorer runs a copy at another address.
 */
	.text

/* void stack_jump(void *top, void (*fn)(void *), void *arg): fn never returns */
	.globl	stack_jump
	.type	stack_jump, @function
stack_jump:
	xorl	%ebp, %ebp
	movq	%rdi, %rsp
	movq	%rdx, %rdi
	call	*%rsi
	ud2
	.size	stack_jump, . - stack_jump

/*
 * long thread_clone(struct clone_args *, size_t, void (*fn)(void *), void *arg)
 * Calls clone3.  The child runs fn, which never returns, on its own stack.
 */
	.globl	thread_clone
	.type	thread_clone, @function
thread_clone:
	movq	%rdx, %r8
	movq	%rcx, %r9
	movl	$435, %eax		/* clone3 */
	syscall
	testq	%rax, %rax
	jnz	1f
	xorl	%ebp, %ebp
	movq	%r9, %rdi
	call	*%r8
	ud2
1:	ret
	.size	thread_clone, . - thread_clone

/*
 * void thread_seccomp_bypass(void *page)
 * Enters the module through a page fault, not a system call; see <linux/continuum.h>.
 */
	.globl	thread_seccomp_bypass
	.type	thread_seccomp_bypass, @function
thread_seccomp_bypass:
	leaq	1f(%rip), %rax
	cmpb	$0, (%rdi)
	ud2
1:	ret
	.size	thread_seccomp_bypass, . - thread_seccomp_bypass

/* void thread_sigreturn(struct ucontext *): loads all registers from the frame */
	.globl	thread_sigreturn
	.type	thread_sigreturn, @function
thread_sigreturn:
	movq	%rdi, %rsp
	movl	$15, %eax		/* rt_sigreturn */
	syscall
	ud2
	.size	thread_sigreturn, . - thread_sigreturn

/*
 * The final wait.  The frame of thread_sigreturn() continues here, with an lseek(2) call set up
 * in rax, rdi, rsi and rdx.  In a main thread the call may return a signal number.  The thread
 * then queues that signal to its process, with the siginfo found below its stack pointer, and
 * waits again.  Any other return means that the restore was aborted.
 */
	.globl	thread_last_wait
	.type	thread_last_wait, @function
thread_last_wait:
	syscall
	decq	%rax
	cmpq	$64, %rax
	jae	1f
	leaq	1(%rax), %rbx
	movq	%rdi, %r12
	movq	%rsi, %r13
	movq	%rdx, %r14
	movl	$39, %eax		/* getpid */
	syscall
	movl	%eax, %edi
	movl	%ebx, %esi
	leaq	-256(%rsp), %rdx	/* CTM_SEEK_SIGINFO */
	movl	$129, %eax		/* rt_sigqueueinfo */
	syscall
	movq	%r12, %rdi
	movq	%r13, %rsi
	movq	%r14, %rdx
	movl	$8, %eax		/* lseek */
	jmp	thread_last_wait
1:	movl	$231, %eax		/* exit_group */
	xorl	%edi, %edi
	syscall
	ud2
	.size	thread_last_wait, . - thread_last_wait

	.section .note.GNU-stack,"",@progbits
