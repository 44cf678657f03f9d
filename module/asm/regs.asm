; SPDX-License-Identifier: GPL-2.0
;
; Reads the user-mode segment bases of the running task.

%include "ctm_asm.inc"

; void ctm_asm_fsgs(u64 out[2]): out[0] = fs base, out[1] = gs base.
;
; Context: CR4.FSGSBASE set, FRED off, interrupts disabled. Between the two
; swapgs instructions the kernel's GS base is not loaded, so nothing there may
; fault; the stores therefore come last. An NMI is safe, because its entry code
; examines the GS base itself rather than the interrupted context.
CTM_FUNC ctm_asm_fsgs
	rdfsbase rax
	swapgs
	rdgsbase rdx
	swapgs
	mov [rdi], rax
	mov [rdi + 8], rdx
	CTM_RET
CTM_END ctm_asm_fsgs
