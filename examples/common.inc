; SPDX-License-Identifier: GPL-2.0
;
; Text output and other helpers for the examples.
;
; put_text (rsi: NUL-terminated string) and put_number (rax) append to the current line. put_end
; writes the line to standard output. Like the routines of continuum.inc, they preserve rbx, rbp
; and r12 to r15.

section .bss
line:		resb 512
line_at:	resq 1
reason:		resb CTM_REASON_MAX

section .rodata
why:		db ": error ", 0
ten_ms:		dq 0, 10000000

section .text

put_text:
	mov rdi, [rel line_at]
.next:
	lodsb
	test al, al
	jz .done
	cmp rdi, 400
	ja .done
	mov [line + rdi], al
	inc rdi
	jmp .next
.done:
	mov [rel line_at], rdi
	ret

put_number:
	sub rsp, 24
	lea rsi, [rsp + 23]
	mov byte [rsi], 0
	mov ecx, 10
.next:
	xor edx, edx
	div rcx
	add dl, '0'
	dec rsi
	mov [rsi], dl
	test rax, rax
	jnz .next
	call put_text
	add rsp, 24
	ret

put_end:
	mov rdx, [rel line_at]
	mov byte [line + rdx], 10
	inc rdx
	mov rsi, line
	mov edi, 1
	mov eax, 1			; write
	syscall
	mov qword [rel line_at], 0
	ret

; Parse the decimal string at rsi into rax.
get_number:
	xor eax, eax
.next:
	movzx edx, byte [rsi]
	sub edx, '0'
	cmp edx, 9
	ja .done
	imul rax, 10
	add rax, rdx
	inc rsi
	jmp .next
.done:
	ret

; Sleep for the struct timespec at rdi.
pause_for:
	xor esi, esi
	mov eax, 35			; nanosleep
	syscall
	ret

; Copy the argument at rsi into the node name buffer at rdi (CTM_NAME_MAX bytes).
copy_name:
	mov ecx, CTM_NAME_MAX - 1
.next:
	lodsb
	stosb
	test al, al
	loopnz .next
	ret

; Print the usage text at rsi and exit with status 2.
give_usage:
	call put_text
	call put_end
	mov edi, 2
	jmp leave_with

; Exit with the status in rdi.
leave_with:
	mov eax, 231			; exit_group
	syscall

; Print the message at rsi with the kernel's reason or the error in rax, and exit with status 1.
give_up:
	push rax
	call put_text
	mov rsi, why
	call put_text
	pop rax
	neg rax
	call put_number
	mov rsi, blank
	call put_text
	mov rsi, reason
	call put_text
	call put_end
	mov edi, 1
	jmp leave_with

section .rodata
blank:		db " ", 0
