# SPDX-License-Identifier: GPL-2.0
#
# The handoff for Spin. "make run" (KTAP): the table of the code is the one in the
# tree, and the properties hold for all of the model's bounds. "make table" takes
# over a table that was meant to change.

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
