# SPDX-License-Identifier: GPL-2.0
#
# Builds each example from NASM (NAME) and from C (NAME-c) into build/examples. If Continuum is
# installed, the examples also build without this tree:
#
#	nasm -f elf64 -I /usr/include/ pingpong.asm && ld -o pingpong pingpong.o
#	cc -o pingpong-c pingpong.c -lcontinuum

here := $(dir $(abspath $(lastword $(MAKEFILE_LIST))))
top := $(abspath $(here)..)
include $(top)/tools/quiet.mk
out := $(top)/build/examples

CFLAGS ?= -O2 -g
flags := -std=gnu11 -D_GNU_SOURCE -Wall -Wextra -I$(top)/uapi -I$(top)/tools/lib
names := pingpong census healing

all: library
	$(Q)$(MAKE) -f $(here)Makefile programs

programs: $(names:%=$(out)/%) $(names:%=$(out)/%-c)

$(out)/%.o: $(here)%.asm $(here)common.inc $(top)/tools/lib/continuum.inc
	@mkdir -p $(@D)
	$(call quiet,NASM)nasm -f elf64 -g -F dwarf -I $(here) -I $(top)/tools/lib/ -o $@ $<

$(out)/%: $(out)/%.o
	$(call quiet,LD)ld -o $@ $<

$(out)/%-c: $(here)%.c $(top)/build/tools/libcontinuum.a
	@mkdir -p $(@D)
	$(call quiet,CC)$(CC) $(flags) $(CFLAGS) -o $@ $< $(top)/build/tools/libcontinuum.a

library:
	$(Q)$(MAKE) -C $(top)/tools $(top)/build/tools/libcontinuum.a

clean:
	rm -rf $(out)

.PHONY: all programs library clean
.PRECIOUS: $(out)/%.o
