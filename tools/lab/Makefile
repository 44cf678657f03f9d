# SPDX-License-Identifier: GPL-2.0
# Builds the lab's programs into build/lab/. `lab up` runs this automatically.

here := $(dir $(abspath $(lastword $(MAKEFILE_LIST))))
top := $(abspath $(here)../..)
include $(top)/tools/quiet.mk
out ?= $(top)/build/lab
CFLAGS ?= -O2 -g
flags := -std=gnu11 -Wall -Wextra $(CFLAGS)
headers := $(wildcard $(here)*.h)

# labd and labc run on the host. init and agent start from the initramfs, so they are static.
labd_parts := labd vm relay control switch etcd_net fresh loop buf wire
labd_libs := -lsystemd
labc_parts := client buf wire
init_parts := init
agent_parts := agent user buf wire
static := init agent
programs := labd labc init agent

all: $(programs:%=$(out)/%)

$(out)/%.o: $(here)%.c $(headers) $(here)Makefile
	@mkdir -p $(out)
	$(call quiet,CC)$(CC) $(flags) -c -o $@ $<

define program
$(out)/$(1): $$($(1)_parts:%=$(out)/%.o)
	$$(call quiet,LD)$$(CC) $(flags) $(if $(filter $(1),$(static)),-static) -o $$@.new $$^ $($(1)_libs)
	@mv -f $$@.new $$@
endef
$(foreach p,$(programs),$(eval $(call program,$(p))))

clean:
	rm -rf $(out)

.PHONY: all clean
.SECONDARY:
