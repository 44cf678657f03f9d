# SPDX-License-Identifier: GPL-2.0
#
# A Spin model of the handoff. "make run" checks that the code's transition table equals the
# committed one and that the properties hold within the model's bounds, and prints KTAP. "make
# table" updates the committed table after an intended change.

top := ../..
include $(top)/tools/quiet.mk
core := $(top)/module/core
out := $(top)/build/selftests/model

all: $(out)/table $(out)/table.pml

$(out)/table: table.c $(core)/handoff.c $(core)/image.c $(wildcard $(core)/*.h)
	@mkdir -p $(out)
	$(call quiet,CC)$(CC) -std=gnu11 -O1 -Wall -Wextra -Wno-unused-parameter -I$(top)/uapi -I$(top)/module \
		-I$(core) -o $@ $(filter %.c,$^)

$(out)/table.pml: $(out)/table
	$(call quiet,GEN)$< -p >$@.new
	$(Q)mv $@.new $@

run: all
	@./run

table: $(out)/table
	$< >handoff.table

.PHONY: all run table
