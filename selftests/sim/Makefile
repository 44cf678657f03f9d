# SPDX-License-Identifier: GPL-2.0
#
# Programs of the simulator: PROGRAM [-b] prints KTAP, and tables in its comments.
#
#   make run     the whole of all programs (minutes)
#   make brief   what "make check-full" runs (seconds); PROGRAM -b
#
# A program is NAME.c, with the files of core/ that NAME-core names; sim.c is linked
# to all. SEED=n repeats a run.

top := ../..
include $(top)/tools/quiet.mk
core := $(top)/module/core
out := $(top)/build/selftests/sim

CFLAGS := -std=gnu11 -O2 -g -Wall -Wextra -Wno-unused-parameter -Wno-missing-field-initializers
CPPFLAGS := -I$(top)/uapi -I$(top)/module -I$(core)

programs := balance network signal member
all: $(addprefix $(out)/,$(programs))

balance-core := policy.c
network-core :=
signal-core := signal.c
member-core := member.c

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
