# SPDX-License-Identifier: GPL-2.0
# The keeper, which contains the restorer: build/tools/keeper.

here := $(dir $(abspath $(lastword $(MAKEFILE_LIST))))
top := $(abspath $(here)../..)
O ?= $(top)/build/tools
obj := $(O)/restorer

# as core/image.h says
base := $(shell sed -n 's/^\#define CTM_KEEPER_BASE[[:space:]]*\(0x[0-9a-f]*\).*/\1/p' $(top)/module/core/image.h)

# No table of pointers may come about: the restorer runs where it was not linked.
# The check below is the proof.
flags := -std=gnu11 -O2 -g -Wall -Wextra -I$(top)/uapi -I$(top)/module -I$(here)
flags += -ffreestanding -fPIE -fvisibility=hidden -mgeneral-regs-only
flags += -fno-jump-tables -fno-tree-switch-conversion -fno-tree-loop-distribute-patterns
flags += -fno-stack-protector -fcf-protection=none -fno-asynchronous-unwind-tables
flags += -fno-strict-aliasing -Wa,--noexecstack
ldflags := -nostdlib -static -T $(here)keeper.lds -Wl,--defsym=BASE=$(base),--build-id=none

parts := start str pty keeper zygote run land homefs mind \
	 restore creds task mm files ptys sig timers usage locks seccomp sysv unix tree threads
objects := $(parts:%=$(obj)/%.o)
headers := $(wildcard $(here)*.h) $(top)/uapi/linux/continuum.h $(top)/module/core/image.h \
	   $(top)/module/core/env.h

all: $(O)/keeper

$(obj)/%.o: $(here)%.c $(headers) $(here)Makefile
	@mkdir -p $(@D)
	$(CC) $(flags) -c -o $@ $<

$(obj)/%.o: $(here)%.S $(here)Makefile
	@mkdir -p $(@D)
	$(CC) $(flags) -c -o $@ $<

# Linked once more as what may be placed anywhere: it needs no relocation then.
$(obj)/movable: $(objects) $(here)keeper.lds
	$(CC) $(ldflags) -Wl,-pie,--no-dynamic-linker,-z,text,--orphan-handling=place -o $@.new $(objects)
	@if readelf -rW $@.new | grep R_X86_64; then echo "keeper: absolute addresses" >&2; exit 1; fi
	@mv -f $@.new $@

$(O)/keeper: $(objects) $(obj)/movable $(here)keeper.lds
	$(CC) $(ldflags) -no-pie -o $@.new $(objects)
	@mv -f $@.new $@

clean:
	rm -rf $(obj) $(O)/keeper

.PHONY: all clean
