/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The program is one contiguous block at CTM_KEEPER_BASE (core/image.h).  The restorer copies
 * image_start to image_end into its hole.  The code comes first and ends at image_data.
 */
ENTRY(_start)

PHDRS {
	text PT_LOAD FILEHDR PHDRS FLAGS(5);
	data PT_LOAD FLAGS(6);
	stack PT_GNU_STACK FLAGS(6);
}

SECTIONS {
	. = BASE;
	image_start = .;
	. += SIZEOF_HEADERS;
	.text : { *(.text .text.*) *(.rodata .rodata.*) } :text
	. = ALIGN(4096);
	image_data = .;
	.data : { *(.data .data.*) } :data
	.bss : { *(.bss .bss.*) *(COMMON) }
	. = ALIGN(4096);
	image_end = .;
	.got : { *(.got .got.*) }
	ASSERT(SIZEOF(.got) == 0, "a table of addresses")
	/DISCARD/ : { *(.comment .note.* .eh_frame .eh_frame_hdr .interp .dyn* .gnu.*) }
}
