# SPDX-License-Identifier: GPL-2.0
#
# Cluster simulations. Each program prints KTAP, with tables in its diagnostic lines.
#
#   make run     run all programs in full (minutes)
#   make brief   run each with -b, as "make check-full" does (seconds)
#
# A program consists of NAME.c, sim.c, and the files of core/ listed in NAME-core. SEED=n repeats a
# run.

top := ../..
include $(top)/tools/quiet.mk
core := $(top)/module/core
out := $(top)/build/selftests/sim

CFLAGS := -std=gnu11 -O2 -g -Wall -Wextra -Wno-unused-parameter -Wno-missing-field-initializers
CPPFLAGS := -I$(top)/uapi -I$(top)/module -I$(core)

programs := balance network signal member precopy fence
all: $(addprefix $(out)/,$(programs))

balance-core := policy.c abi.c
network-core :=
signal-core := signal.c
member-core := member.c
precopy-core := precopy.c
fence-core := fence.c

.SECONDEXPANSION:
$(out)/%: %.c sim.c $$(addprefix $(core)/,$$(%-core)) $(wildcard *.h ../lib/*.h ../unit/*.h $(core)/*.h)
	@mkdir -p $(out)
	$(call quiet,CC)$(CC) $(CPPFLAGS) $(CFLAGS) -o $@ $(filter %.c,$^) -lm

run: all
	@status=0; for p in $(programs); do $(out)/$$p || status=1; done; exit $$status

brief: all
	@status=0; for p in $(programs); do $(out)/$$p -b || status=1; done; exit $$status

clean:
	rm -rf $(out)

.PHONY: all run brief clean
