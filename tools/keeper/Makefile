# SPDX-License-Identifier: GPL-2.0
# The keeper, which contains the restorer: build/tools/keeper. Also build/tools/launch.

here := $(dir $(abspath $(lastword $(MAKEFILE_LIST))))
top := $(abspath $(here)../..)
include $(top)/tools/quiet.mk
O ?= $(top)/build/tools
obj := $(O)/obj

# The link address, from core/image.h.
base := $(shell sed -n 's/^\#define CTM_KEEPER_BASE[[:space:]]*\(0x[0-9a-f]*\).*/\1/p' $(top)/module/core/image.h)

# The restorer runs at another address than it was linked for, so the compiler must not
# generate tables of pointers.
flags := -std=gnu11 -O2 -g -Wall -Wextra -I$(top)/uapi -iquote $(top)/module -iquote $(top)/tools
flags += -ffreestanding -fPIE -fvisibility=hidden -mgeneral-regs-only
flags += -fno-jump-tables -fno-tree-switch-conversion -fno-tree-loop-distribute-patterns
flags += -fno-stack-protector -fcf-protection=none -fno-asynchronous-unwind-tables
flags += -fno-strict-aliasing -Wa,--noexecstack
ldflags := -nostdlib -static -T $(here)keeper.lds -Wl,--defsym=BASE=$(base),--build-id=none

keeper := start main common confine zygote run exec standby view members supervise
restorer := entry str pty restore creds task mm files file_data fdtable ptys sig timers usage \
	    locks seccomp sysv unix pstree path removed_dir common early sock inet threads vdso vdso_proxy vdso_stubs view
objects := $(restorer:%=$(obj)/restorer/%.o) $(keeper:%=$(obj)/keeper/%.o)
headers := $(wildcard $(here)*.h $(top)/tools/restorer/*.h) $(top)/tools/common/keeper_proto.h $(top)/tools/common/view_proto.h \
	   $(top)/tools/common/bounding_set.h $(top)/tools/common/notes.h $(top)/tools/common/trusted_path.h \
	   $(top)/uapi/linux/continuum.h $(top)/module/core/image.h $(top)/module/core/env.h \
	   $(top)/module/core/sock.h $(top)/module/core/sock_options.h $(top)/module/core/keeper.h

all: $(O)/keeper $(O)/launch

$(obj)/%.o: $(top)/tools/%.c $(headers) $(here)Makefile
	@mkdir -p $(@D)
	$(call quiet,CC)$(CC) $(flags) -c -o $@ $<

$(obj)/%.o: $(top)/tools/%.S $(here)Makefile
	@mkdir -p $(@D)
	$(call quiet,AS)$(CC) $(flags) -c -o $@ $<

# Check that: link the objects as a PIE, which must then contain no relocations.
$(obj)/keeper/movable: $(objects) $(here)keeper.lds
	$(call quiet,LD)$(CC) $(ldflags) -Wl,-pie,--no-dynamic-linker,-z,text,--orphan-handling=place -o $@.new $(objects)
	@if readelf -rW $@.new | grep R_X86_64; then echo "keeper: absolute addresses" >&2; exit 1; fi
	@mv -f $@.new $@

$(O)/keeper: $(objects) $(obj)/keeper/movable $(here)keeper.lds
	$(call quiet,LD)$(CC) $(ldflags) -no-pie -o $@.new $(objects)
	@mv -f $@.new $@

$(O)/launch: $(obj)/keeper/launch.o $(obj)/keeper/exec.o $(obj)/restorer/str.o
	$(call quiet,LD)$(CC) -nostdlib -static -no-pie -Wl,--build-id -o $@.new $^
	@mv -f $@.new $@

clean:
	rm -rf $(obj)/keeper $(obj)/restorer $(O)/keeper $(O)/launch

.PHONY: all clean
