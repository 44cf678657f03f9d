; SPDX-License-Identifier: GPL-2.0
;
; The ioctls of /dev/continuum for NASM programs (x86-64).
;
;	%include "continuum.inc"
;	...
;	section .text
;	ctm_routines		; once in a program: the routines themselves
;
; <linux/continuum.h> documents what each call does, its errors and its permissions. This file
; provides the same constants, the structures as strucs, and wrapper routines.
;
; Calling convention
; ------------------
; The routines follow the System V ABI. Arguments are in rdi, rsi, rdx, rcx, r8 and r9. rax
; returns the value listed below, or -errno (-1 to -4095). They clobber rax, rcx, rdx, rsi, rdi,
; r8 to r11 and the flags. They preserve rbx, rbp, rsp, r12 to r15, the vector registers and the
; direction flag, which must be clear. rsp needs no alignment. They work with or without libc.
;
; A routine builds its ioctl argument on the stack, in up to 512 bytes. The only variable is
; ctm_device (dd, in .data), the descriptor of /dev/continuum. The first call that needs it opens
; it with close-on-exec, and it stays open. Threads that make their first calls concurrently may
; open it twice. It migrates with the process, and children of sys_dist_fork inherit it.
;
; "reason" is 0 or the address of CTM_REASON_MAX bytes, which receive the kernel's NUL-terminated
; error message. They are unchanged if the routine fails before the ioctl. "node" is the address
; of a NUL-terminated name. A "gpid" of 0 means the caller, where the ioctl allows that. The
; routines initialise the structures passed to them, including size and flags. The ctm_wait of
; sys_wait is output only.
;
;	routine			arguments				rax
;	sys_info		gpid, ctm_info *			0
;	sys_migrate		gpid, node, reason			0, on the new node
;	sys_yield						1: on another node, 0: not
;	sys_dist_fork		children, count, nodes, nnodes, index, reason
;								made; 0 in a child
;	sys_wait		gpid, CTM_WAIT_*, ctm_wait *		0
;	sys_result		data, length				0
;	sys_signal		gpid, signal, CTM_SIGNAL_*, reason	0
;	sys_destroy		gpid, reason				0
;	sys_suspend		gpid, reason				0
;	sys_resume		gpid, reason				0
;	sys_recover		gpid, reason				0
;	sys_set			gpid, CTM_SET_*, value, reason		0
;	sys_worked						time to live
;	sys_put_block		data, length, name, CTM_BLOCKS_*, reason	copies
;	sys_get_block		name, buffer, room, reason		length
;	sys_pin_block		name, reason				0
;	sys_drop_block		name, CTM_BLOCKS_*, reason		0
;	sys_locate_block	name, ctm_holder *, room, reason	nodes that hold it
;	sys_log			text, length				0
;
; sys_dist_fork: children is an array of ctm_fork_child. nodes is an array of char[CTM_NAME_MAX],
; or 0 if nnodes is 0. index is the address of a dword, or 0.
;
; sys_yield migrates the caller to the best peer. If there is none, it calls sched_yield(2).
; sys_log writes the whole text to standard error. sys_get_block returns -EMSGSIZE if room is too
; small.

%ifndef CONTINUUM_INC
%define CONTINUUM_INC

; ---- constants ----

%assign CTM_NAME_MAX		64
%assign CTM_REASON_MAX		256
%assign CTM_RESULT_MAX		64
%assign CTM_PROBLEM_MAX		160
%assign CTM_COMM_MAX		16
%assign CTM_FORK_MAX		4096
%assign CTM_FORK_NODES_MAX	4096
%assign CTM_BLOCK_NAME		32
%assign CTM_BLOCK_MAX		(4 << 20)
%assign CTM_BLOCKS_MAX		256
%assign CTM_BLOCK_COPIES	2
%assign CTM_BLOCK_COPIES_MAX	8
%assign CTM_TTL_MAX		1000000

%assign CTM_STATE_RUNNING	1
%assign CTM_STATE_SUSPENDED	2
%assign CTM_STATE_MOVING	3
%assign CTM_STATE_LIMBO		4
%assign CTM_STATE_ENDED		5
%assign CTM_STATE_WAITING	6
%assign CTM_STATE_HELD		7

%assign CTM_END_EXIT		1
%assign CTM_END_SIGNAL		2
%assign CTM_END_HOST_LOST	3
%assign CTM_END_TTL		4
%assign CTM_END_LEASE		5
%assign CTM_END_DESTROYED	6
%assign CTM_END_INCOMPLETE	7

%assign CTM_MIGRATE_CLUSTER	1
%assign CTM_WAIT_NOHANG		1
%assign CTM_WAIT_CHILD		2
%assign CTM_SIGNAL_GROUP	1
%assign CTM_SET_PIN		1
%assign CTM_SET_TTL		2
%assign CTM_SET_LEASE		3
%assign CTM_BLOCK_DEGRADED	1
%assign CTM_BLOCKS_PIN		1
%assign CTM_BLOCKS_FAMILY	2
%assign CTM_BLOCKS_ALL		4

%assign CTM_IOC_INFO		0x4310
%assign CTM_IOC_MIGRATE		0x4311
%assign CTM_IOC_DIST_FORK	0x4312
%assign CTM_IOC_WAIT		0x4313
%assign CTM_IOC_SIGNAL		0x4314
%assign CTM_IOC_DESTROY		0x4315
%assign CTM_IOC_SUSPEND		0x4316
%assign CTM_IOC_RESUME		0x4317
%assign CTM_IOC_PUT		0x4318
%assign CTM_IOC_GET		0x4319
%assign CTM_IOC_PIN		0x431a
%assign CTM_IOC_DROP		0x431b
%assign CTM_IOC_LOCATE		0x431c
%assign CTM_IOC_WORKED		0x431d
%assign CTM_IOC_RESULT		0x431e
%assign CTM_IOC_EXPLAIN		0x4321
%assign CTM_IOC_SET		0x4322
%assign CTM_IOC_RECOVER		0x4323

; ---- structures: offsets are NAME.FIELD, the size is NAME_size ----

struc ctm_info
	.size		resd 1
	.flags		resd 1
	.gpid		resq 1
	.home		resd 1
	.host		resd 1
	.state		resd 1
	.pid		resd 1
	.uid		resd 1
	.epoch		resd 1
	.hops		resd 1
	.ttl		resd 1
	.cpu_ns		resq 1
	.rss		resq 1
	.comm		resb CTM_COMM_MAX
	.home_name	resb CTM_NAME_MAX
	.host_name	resb CTM_NAME_MAX
	.family		resq 1
	.end		resd 1
	.lease_ms	resd 1
	.protect_ms	resd 1
	.restarts	resd 1
	.saved_ns	resq 1
	.problem	resb CTM_PROBLEM_MAX
endstruc

struc ctm_migrate
	.size		resd 1
	.flags		resd 1
	.gpid		resq 1
	.node		resb CTM_NAME_MAX
	.downtime_ns	resq 1
	.total_ns	resq 1
	.bytes		resq 1
	.reason		resb CTM_REASON_MAX
	.max_downtime_ms resd 1
	.rounds		resd 1
	.bandwidth	resq 1
	.progress	resq 4
endstruc

struc ctm_wait
	.size		resd 1
	.flags		resd 1
	.gpid		resq 1
	.status		resd 1
	.end		resd 1
	.cpu_ns		resq 1
	.host		resd 1
	.result_len	resd 1
	.result		resb CTM_RESULT_MAX
	.host_name	resb CTM_NAME_MAX
endstruc

struc ctm_result
	.size		resd 1
	.flags		resd 1
	.len		resd 1
	.pad		resd 1
	.data		resb CTM_RESULT_MAX
endstruc

struc ctm_fork_child
	.gpid		resq 1
	.node		resd 1
	.error		resd 1
endstruc

struc ctm_dist_fork
	.size		resd 1
	.flags		resd 1
	.count		resd 1
	.nnodes		resd 1
	.nodes		resq 1
	.children	resq 1
	.index		resd 1
	.made		resd 1
	.reason		resb CTM_REASON_MAX
endstruc

struc ctm_signal
	.size		resd 1
	.flags		resd 1
	.gpid		resq 1
	.sig		resd 1
	.timeout_ms	resd 1
	.reason		resb CTM_REASON_MAX
endstruc

struc ctm_target
	.size		resd 1
	.flags		resd 1
	.gpid		resq 1
	.reason		resb CTM_REASON_MAX
endstruc

struc ctm_set
	.size		resd 1
	.flags		resd 1
	.gpid		resq 1
	.property	resd 1
	.pad		resd 1
	.value		resq 1
	.reason		resb CTM_REASON_MAX
endstruc

struc ctm_worked
	.size		resd 1
	.flags		resd 1
	.ttl		resd 1
	.pad		resd 1
endstruc

struc ctm_block
	.name		resb CTM_BLOCK_NAME
	.buf		resq 1
	.len		resd 1
	.error		resd 1
	.copies		resd 1
	.flags		resd 1
endstruc

struc ctm_blocks
	.size		resd 1
	.flags		resd 1
	.list		resq 1
	.count		resd 1
	.copies		resd 1
	.done		resd 1
	.pad		resd 1
	.reason		resb CTM_REASON_MAX
	.family		resq 1
endstruc

struc ctm_holder
	.node		resd 1
	.pad		resd 1
	.name		resb CTM_NAME_MAX
endstruc

struc ctm_locate
	.size		resd 1
	.flags		resd 1
	.name		resb CTM_BLOCK_NAME
	.holders	resq 1
	.room		resd 1
	.count		resd 1
	.len		resd 1
	.copies		resd 1
	.reason		resb CTM_REASON_MAX
endstruc

; ---- the routines ----

; Allocate a structure of %1 bytes at rsp, followed by %2 more bytes. Zero them all and set the
; size field. Clobbers rax, r10 and r11.
%macro ctm__begin 1-2 0
	push rbp
	mov rbp, rsp
	push rbx
	sub rsp, ((%1) + (%2) + 15) & -16
	mov r10, rdi
	mov r11, rcx
	mov rdi, rsp
	mov ecx, (%1) + (%2)
	xor eax, eax
	rep stosb
	mov rdi, r10
	mov rcx, r11
	mov dword [rsp], %1
%endmacro

; Issue the ioctl on that structure. The result is in rax; the structure stays at rsp.
%macro ctm__call 1
	mov esi, %1
	mov rdx, rsp
	call ctm__ioctl
%endmacro

; Copy the string at offset %1 of the structure to the address in rbx, unless rbx is 0.
%macro ctm__reason 1
	lea rsi, [rsp + %1]
	call ctm__copy_reason
%endmacro

%macro ctm__end 0
	mov rbx, [rbp - 8]
	leave
	ret
%endmacro

; Define routine %1, with the arguments gpid and reason, for the ioctl %2.
%macro ctm__target 2
	global %1:function
%1:
	ctm__begin ctm_target_size
	mov rbx, rsi
	mov [rsp + ctm_target.gpid], rdi
	ctm__call %2
	ctm__reason ctm_target.reason
	ctm__end
%endmacro

%macro ctm_routines 0

section .data
	global ctm_device
	align 4
ctm_device:	dd -1
section .rodata
ctm__path:	db "/dev/continuum", 0
ctm__any:	db "any", 0

section .text

; esi: request, rdx: argument
ctm__ioctl:
	mov edi, [rel ctm_device]
	test edi, edi
	jns .opened
	push rsi
	push rdx
	lea rdi, [rel ctm__path]
	mov esi, 0o2000002		; O_RDWR | O_CLOEXEC
	xor edx, edx
	mov eax, 2			; open
	syscall
	pop rdx
	pop rsi
	test eax, eax
	js .failed
	mov [rel ctm_device], eax
	mov edi, eax
.opened:
	mov eax, 16			; ioctl
	syscall
.failed:
	cdqe
	ret

; Copy the reason at rsi to rbx, unless rbx is 0. Preserves rax.
ctm__copy_reason:
	test rbx, rbx
	jz .none
	mov rdi, rbx
	mov ecx, CTM_REASON_MAX
	rep movsb
.none:
	ret

; Copy the name at rsi to the zeroed CTM_NAME_MAX bytes at rdi. Sets CF if it does not fit.
ctm__copy_name:
	mov ecx, CTM_NAME_MAX
.next:
	lodsb
	stosb
	test al, al
	jz .fits			; which clears CF
	dec ecx
	jnz .next
	stc
.fits:
	ret

	global sys_info:function
sys_info:
	push rsi
	push rdi
	mov rdi, rsi
	mov ecx, ctm_info_size
	xor eax, eax
	rep stosb
	pop rax
	pop rdx
	mov dword [rdx + ctm_info.size], ctm_info_size
	mov [rdx + ctm_info.gpid], rax
	mov esi, CTM_IOC_INFO
	jmp ctm__ioctl

	global sys_migrate:function
sys_migrate:
	ctm__begin ctm_migrate_size
	mov rbx, rdx
	mov [rsp + ctm_migrate.gpid], rdi
	lea rdi, [rsp + ctm_migrate.node]
	call ctm__copy_name
	mov eax, -113			; EHOSTUNREACH: no node has such a name
	cdqe
	jc .end
	ctm__call CTM_IOC_MIGRATE
	ctm__reason ctm_migrate.reason
.end:
	ctm__end

	global sys_yield:function
sys_yield:
	xor edi, edi
	lea rsi, [rel ctm__any]
	xor edx, edx
	call sys_migrate
	test rax, rax
	mov eax, 1
	jz .moved
	mov eax, 24			; sched_yield
	syscall
.moved:
	ret

	global sys_dist_fork:function
sys_dist_fork:
	push r12
	push r8
	mov r12, rdi
	ctm__begin ctm_dist_fork_size
	mov rbx, r9
	mov [rsp + ctm_dist_fork.children], r12
	mov [rsp + ctm_dist_fork.count], esi
	mov [rsp + ctm_dist_fork.nodes], rdx
	mov [rsp + ctm_dist_fork.nnodes], ecx
	ctm__call CTM_IOC_DIST_FORK
	mov ecx, [rsp + ctm_dist_fork.index]
	mov rdx, [rbp + 8]
	test rdx, rdx
	jz .no_index
	mov [rdx], ecx
.no_index:
	ctm__reason ctm_dist_fork.reason
	mov rbx, [rbp - 8]
	leave
	pop r8
	pop r12
	ret

	global sys_wait:function
sys_wait:
	push rdi
	push rsi
	push rdx
	mov rdi, rdx
	mov ecx, ctm_wait_size
	xor eax, eax
	rep stosb
	pop rdx
	pop rcx
	pop rax
	mov dword [rdx + ctm_wait.size], ctm_wait_size
	mov [rdx + ctm_wait.flags], ecx
	mov [rdx + ctm_wait.gpid], rax
	mov esi, CTM_IOC_WAIT
	jmp ctm__ioctl

	global sys_result:function
sys_result:
	ctm__begin ctm_result_size
	mov rax, -22			; EINVAL
	cmp rsi, CTM_RESULT_MAX
	ja .end
	mov [rsp + ctm_result.len], esi
	mov ecx, esi
	mov rsi, rdi
	lea rdi, [rsp + ctm_result.data]
	rep movsb
	ctm__call CTM_IOC_RESULT
.end:
	ctm__end

	global sys_signal:function
sys_signal:
	ctm__begin ctm_signal_size
	mov rbx, rcx
	mov [rsp + ctm_signal.gpid], rdi
	mov [rsp + ctm_signal.sig], esi
	mov [rsp + ctm_signal.flags], edx
	ctm__call CTM_IOC_SIGNAL
	ctm__reason ctm_signal.reason
	ctm__end

	ctm__target sys_destroy, CTM_IOC_DESTROY
	ctm__target sys_suspend, CTM_IOC_SUSPEND
	ctm__target sys_resume, CTM_IOC_RESUME
	ctm__target sys_recover, CTM_IOC_RECOVER

	global sys_set:function
sys_set:
	ctm__begin ctm_set_size
	mov rbx, rcx
	mov [rsp + ctm_set.gpid], rdi
	mov [rsp + ctm_set.property], esi
	mov [rsp + ctm_set.value], rdx
	ctm__call CTM_IOC_SET
	ctm__reason ctm_set.reason
	ctm__end

	global sys_worked:function
sys_worked:
	ctm__begin ctm_worked_size
	ctm__call CTM_IOC_WORKED
	test rax, rax
	js .end
	mov eax, [rsp + ctm_worked.ttl]
.end:
	ctm__end

; Set up a call for one block: ctm_blocks at rsp, followed by a ctm_block.
%assign ctm__one	ctm_blocks_size

	global sys_put_block:function
sys_put_block:
	ctm__begin ctm_blocks_size, ctm_block_size
	mov rbx, r8
	mov r8, rdx
	mov [rsp + ctm_blocks.flags], ecx
	mov [rsp + ctm__one + ctm_block.buf], rdi
	mov rax, -7			; E2BIG
	cmp rsi, CTM_BLOCK_MAX
	ja .end
	mov [rsp + ctm__one + ctm_block.len], esi
	mov eax, CTM_IOC_PUT
	call ctm__block
	lea rsi, [rsp + ctm__one + ctm_block.name]
	mov rdi, r8
	mov ecx, CTM_BLOCK_NAME
	rep movsb
	test rax, rax
	js .end
	mov eax, [rsp + ctm__one + ctm_block.copies]
.end:
	ctm__end

	global sys_get_block:function
sys_get_block:
	ctm__begin ctm_blocks_size, ctm_block_size
	mov rbx, rcx
	mov [rsp + ctm__one + ctm_block.buf], rsi
	mov eax, CTM_BLOCK_MAX
	cmp rdx, rax
	cmova rdx, rax
	mov [rsp + ctm__one + ctm_block.len], edx
	call ctm__name_block
	mov eax, CTM_IOC_GET
	call ctm__block
	test rax, rax
	js .end
	mov eax, [rsp + ctm__one + ctm_block.len]
.end:
	ctm__end

	global sys_pin_block:function
sys_pin_block:
	ctm__begin ctm_blocks_size, ctm_block_size
	mov rbx, rsi
	call ctm__name_block
	mov eax, CTM_IOC_PIN
	call ctm__block
	ctm__end

	global sys_drop_block:function
sys_drop_block:
	ctm__begin ctm_blocks_size, ctm_block_size
	mov rbx, rdx
	mov [rsp + ctm_blocks.flags], esi
	call ctm__name_block
	mov eax, CTM_IOC_DROP
	call ctm__block
	ctm__end

; Copy the name at rdi into the block. This is a subroutine, so the structures are at rsp + 8.
ctm__name_block:
	mov rsi, rdi
	lea rdi, [rsp + 8 + ctm__one + ctm_block.name]
	mov ecx, CTM_BLOCK_NAME
	rep movsb
	ret

; Issue the request in eax and copy out the reason. Preserves r8.
ctm__block:
	lea rdx, [rsp + 8]
	lea rcx, [rdx + ctm__one]
	mov [rdx + ctm_blocks.list], rcx
	mov dword [rdx + ctm_blocks.count], 1
	mov esi, eax
	push rdx
	call ctm__ioctl
	pop rsi
	add rsi, ctm_blocks.reason
	jmp ctm__copy_reason

	global sys_locate_block:function
sys_locate_block:
	ctm__begin ctm_locate_size
	mov rbx, rcx
	mov [rsp + ctm_locate.holders], rsi
	mov [rsp + ctm_locate.room], edx
	mov rsi, rdi
	lea rdi, [rsp + ctm_locate.name]
	mov ecx, CTM_BLOCK_NAME
	rep movsb
	ctm__call CTM_IOC_LOCATE
	ctm__reason ctm_locate.reason
	test rax, rax
	js .end
	mov eax, [rsp + ctm_locate.count]
.end:
	ctm__end

	global sys_log:function
sys_log:
	mov rdx, rsi
	mov rsi, rdi
.next:
	test rdx, rdx
	jz .done
	mov edi, 2
	mov eax, 1			; write
	syscall
	cmp rax, -4			; EINTR
	je .next
	test rax, rax
	js .failed
	add rsi, rax
	sub rdx, rax
	jmp .next
.done:
	xor eax, eax
.failed:
	ret

%endmacro

%endif
