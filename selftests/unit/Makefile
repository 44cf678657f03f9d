# SPDX-License-Identifier: GPL-2.0
#
# Unit tests of module/core/, built in user space with sanitizers. "make run" runs them all.

top := ../..
include $(top)/tools/quiet.mk
core := $(top)/module/core
out := $(top)/build/selftests/unit

CFLAGS := -std=gnu11 -O1 -g -Wall -Wextra -Wno-unused-parameter -Wno-missing-field-initializers \
	-fsanitize=address,undefined -fno-sanitize-recover=all
CPPFLAGS := -I$(top)/uapi -I$(top)/module -I$(core)

# Tests of the tools' code that needs no cluster.
tool-tests := words inc imagefile imageblocks chunked proxy
tests := abi call image handoff frame replay wire rwire sock sim policy signal ttl member place pids precopy spread home
tests += devices
tests += inodes
tests += locals
tests += fence
tests += forward
tests += offset
all: $(addprefix $(out)/,$(tests) $(tool-tests))

call-core := call.o
image-core := image.o
handoff-core := handoff.o image.o
frame-core := handoff.o image.o
replay-core := replay.o
signal-core := signal.o
ttl-core := ttl.o
wire-core :=
member-core := member.o
rwire-core :=
sock-core :=
sim-core := handoff.o image.o
policy-core := policy.o abi.o
abi-core := abi.o baseline.o policy.o
place-core := place.o
pids-core := pids.o
precopy-core := precopy.o image.o handoff.o
spread-core := spread.o
home-core :=
devices-core := devices.o
inodes-core := inodes.o
locals-core := locals.o
fence-core := fence.o
forward-core :=
offset-core :=

.SECONDEXPANSION:
$(out)/%: %.c $$(addprefix $(out)/core/,$$(%-core)) $(wildcard *.h ../lib/*.h $(core)/*.h)
	@mkdir -p $(out)
	$(call quiet,CC)$(CC) $(CPPFLAGS) $(CFLAGS) -o $@ $(filter %.c %.o,$^)

$(addprefix $(out)/core/,$(notdir $(patsubst %.c,%.o,$(wildcard $(core)/*.c)))): $(out)/core/%.o: $(core)/%.c $(wildcard $(core)/*.h)
	@mkdir -p $(@D)
	$(call quiet,CC)$(CC) $(CPPFLAGS) $(CFLAGS) -c -o $@ $<

$(out)/words.o: $(top)/tools/wordcount/words.asm
	@mkdir -p $(out)
	$(call quiet,NASM)nasm -f elf64 -g -F dwarf -o $@ $<

$(out)/words: words.c $(top)/tools/wordcount/words.c $(out)/words.o $(top)/tools/wordcount/words.h random.h ../lib/ktap.h
	$(call quiet,CC)$(CC) $(CPPFLAGS) -D_GNU_SOURCE $(CFLAGS) -o $@ $(filter %.c %.o,$^)

image-file := $(addprefix $(top)/tools/lib/,imagefile.c) $(out)/core/image.o
$(out)/imagefile: imagefile.c $(image-file) $(wildcard $(top)/tools/lib/*.h *.h ../lib/*.h $(core)/*.h)
	@mkdir -p $(out)
	$(call quiet,CC)$(CC) $(CPPFLAGS) -D_GNU_SOURCE $(CFLAGS) -o $@ $(filter %.c %.o,$^)

# Keep core/ off the include path: core/signal.h would hide <signal.h>.
image-blocks := $(addprefix $(top)/tools/lib/,imageblocks.c blocks.c)
$(out)/imageblocks: imageblocks.c $(image-blocks) $(image-file) $(wildcard $(top)/tools/lib/*.h *.h ../lib/*.h $(core)/*.h)
	@mkdir -p $(out)
	$(call quiet,CC)$(CC) $(filter-out -I$(core),$(CPPFLAGS)) -D_GNU_SOURCE $(CFLAGS) -o $@ $(filter %.c %.o,$^) -lb2

proxy := $(addprefix $(top)/tools/restorer/,vdso_proxy.c vdso_proxy.h vdso_stubs.S)
$(out)/proxy: proxy.c own_proxy.h $(proxy) ../lib/ktap.h
	@mkdir -p $(out)
	$(call quiet,CC)$(CC) -D_GNU_SOURCE -Dtext_format=snprintf -fno-builtin-snprintf $(CFLAGS) -o $@ $(filter %.c %.S,$^)

$(out)/inc.o: inc.asm $(top)/tools/lib/continuum.inc
	@mkdir -p $(out)
	$(call quiet,NASM)nasm -f elf64 -g -F dwarf -I $(top)/tools/lib/ -o $@ $<

# The test calls the routines with arbitrary arguments, so it declares no prototypes.
$(out)/inc: inc.c $(out)/inc.o $(top)/uapi/linux/continuum.h ../lib/ktap.h
	$(call quiet,CC)$(CC) $(CPPFLAGS) -D_GNU_SOURCE $(CFLAGS) -Wno-strict-prototypes -o $@ $(filter %.c %.o,$^)

# wordcount and map on a simulated cluster. The address sanitizer makes forks slow.
comma := ,
tool := $(top)/tools/wordcount
fake := fake_cluster.c $(addprefix $(tool)/,chunks.c workers.c options.c frames.c)

$(out)/fake-wordcount: $(fake) $(tool)/wordcount.c $(tool)/words.c $(out)/words.o
$(out)/fake-map: $(fake) $(tool)/map.c $(tool)/filter.c
$(out)/fake-wordcount $(out)/fake-map: $(wildcard $(tool)/*.h)
	@mkdir -p $(out)
	$(call quiet,CC)$(CC) -I$(top)/uapi -D_GNU_SOURCE $(subst address$(comma),,$(CFLAGS)) -o $@ $(filter %.c %.o,$^) -lb2

$(out)/chunked: $(out)/fake-wordcount $(out)/fake-map chunked.py
	$(call quiet,GEN)printf '#!/bin/sh\nexec python3 "%s" "%s"\n' "$(abspath chunked.py)" "$(abspath $(out))" >$@
	$(Q)chmod 755 $@

run: all
	@status=0; for t in $(tests) $(tool-tests); do $(out)/$$t || status=1; done; exit $$status

clean:
	rm -rf $(out)

# A longer simulation than "run" does, without sanitizers. Takes HANDOFFS=n and SEED=n.
sim: $(out)/sim-fast
	$(out)/sim-fast -n $(or $(HANDOFFS),1000000)

$(out)/sim-fast: sim.c $(addprefix $(core)/,$(sim-core:.o=.c)) $(wildcard *.h ../lib/*.h $(core)/*.h)
	@mkdir -p $(out)
	$(call quiet,CC)$(CC) $(CPPFLAGS) $(filter-out -fsanitize=% -fno-sanitize%,$(CFLAGS)) -O2 -o $@ $(filter %.c,$^)

.PHONY: all run clean sim
