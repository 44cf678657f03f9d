; SPDX-License-Identifier: GPL-2.0
;
; Macros for the module's NASM routines. Kbuild defines these symbols from the
; configuration of the target kernel:
;
;   CTM_IBT       indirect calls must land on endbr64
;   CTM_RETHUNK   returns go through the kernel's return thunk
;   CTM_PADDING   bytes before a function that the kernel may overwrite with a
;                 call thunk (CONFIG_CALL_PADDING); 0 if it does not
;
; A routine has this form:
;
;	CTM_FUNC ctm_asm_name
;	...
;	CTM_RET
;	CTM_END ctm_asm_name
;
; The calling convention is System V: arguments in rdi, rsi, rdx and rcx, the
; result in rax, and rbx, rbp and r12 to r15 preserved. Routines are leaf
; functions that do not change the stack pointer, so objtool needs no unwind
; hints. Those that use ymm registers run between kernel_fpu_begin() and
; kernel_fpu_end(), and end with vzeroupper. Do not use k0 or k1 as names:
; NASM treats them as registers.

%ifndef CTM_ASM_INC
%define CTM_ASM_INC

default rel

%ifndef CTM_PADDING
%define CTM_PADDING 0
%endif

%ifdef CTM_RETHUNK
extern __x86_return_thunk
%endif

; objtool and the unwinder need the symbol's type and size.
%macro CTM_FUNC 1
	align 16, nop
	times CTM_PADDING nop
	global %1:function (%1.end - %1)
%1:
%ifdef CTM_IBT
	endbr64
%endif
%endmacro

%macro CTM_END 1
%1.end:
%endmacro

; int3 stops straight-line speculation past the return.
%macro CTM_RET 0
%ifdef CTM_RETHUNK
	jmp __x86_return_thunk
%else
	ret
	int3
%endif
%endmacro

; The module needs no executable stack.
section .note.GNU-stack noalloc noexec nowrite progbits
section .text

%endif
