; SPDX-License-Identifier: GPL-2.0
;
; The program in the images of released versions. It keeps a pattern in a register, a vector
; register and memory. Once /shared/released.stop exists, it exits with 42 if all three are intact.

	global _start
	default rel

	section .text
_start:	mov r12, 0x0123456789abcdef
	movq xmm7, r12
	push r12
.wait:	mov eax, 35			; nanosleep
	lea rdi, [pause]
	xor esi, esi
	syscall
	mov eax, 21			; access
	lea rdi, [stop]
	xor esi, esi
	syscall
	test eax, eax
	jnz .wait

	mov rax, 0x0123456789abcdef
	movq rbx, xmm7
	pop rcx
	xor r12, rax
	xor rbx, rax
	xor rcx, rax
	or rbx, rcx
	or rbx, r12
	mov edi, 42
	jz .exit
	mov edi, 1
.exit:	mov eax, 60
	syscall

pause:	dq 0, 100000000
stop:	db "/shared/released.stop", 0
