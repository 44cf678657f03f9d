# SPDX-License-Identifier: GPL-2.0
#
# Fuzz the parsers of untrusted input in module/core/, with sanitizers.
#
#   make run      fuzz RUNS images, then each other target for SECONDS
#   make check-T  fuzz target T for SECONDS; prints KTAP
#   make brief    fuzz every target, about 80 seconds in all; prints KTAP
#   make cut      build the helper of make_seeds
#
# SEED=n repeats a run, and AT=n a single execution of it (see plain.c). A failing input is saved
# in the build directory.

top := ../..
include $(top)/tools/quiet.mk
core := $(top)/module/core
out := $(top)/build/selftests/fuzz
RUNS ?= 10000000
SECONDS ?= 10

targets := image frame machines member blocks

CPPFLAGS := -I$(top)/uapi -I$(top)/module
warn := -std=gnu11 -O2 -g -Wall -Wextra -Wno-unused-parameter -Wno-missing-field-initializers
sanitize := -fsanitize=address,undefined -fno-sanitize-recover=all
sources = $(core)/image.c $(core)/handoff.c $(core)/member.c
headers := $(wildcard *.h ../lib/*.h ../unit/*.h $(core)/*.h)

all: $(addprefix $(out)/,$(targets)) $(out)/seeds

$(out)/seeds: seeds.c $(sources) $(headers)
	@mkdir -p $(out)
	$(call quiet,CC)$(CC) $(CPPFLAGS) $(warn) -o $@ seeds.c $(sources)

# Objects that all fuzzers link.
objects := $(addprefix $(out)/obj/,$(notdir $(sources:.c=.o)))

$(objects): $(out)/obj/%.o: $(core)/%.c $(headers)
	@mkdir -p $(@D)
	$(call quiet,CC)$(CC) $(CPPFLAGS) $(warn) $(sanitize) -c -o $@ $<

$(out)/%: %.c plain.c $(objects) $(headers)
	$(call quiet,CC)$(CC) $(CPPFLAGS) $(warn) $(sanitize) -o $@ $< plain.c $(objects)

$(out)/cut: cut.c $(top)/tools/lib/imagefile.c $(core)/image.c $(headers)
	@mkdir -p $(out)
	$(call quiet,CC)$(CC) $(CPPFLAGS) -D_GNU_SOURCE $(warn) -o $@ $(filter %.c,$^)

cut: $(out)/cut

# The corpus has generated valid inputs and, for images, dumps of real programs.
$(out)/corpus: $(out)/seeds
	@rm -rf $@
	@mkdir -p $(addprefix $@/,$(targets))
	@$(out)/seeds $@

image-too := $(abspath seeds)
fuzz = (cd $(out) && ./$(1) $(2) corpus/$(1) $($(1)-too))

run: all $(out)/corpus
	@$(call fuzz,image,-n $(RUNS))
	@$(foreach t,$(filter-out image,$(targets)),$(call fuzz,$(t),-t $(SECONDS)) || exit;) :

check-%: $(out)/% $(out)/corpus
	@$(call fuzz,$*,-t $(SECONDS))

# Images get most of the time, because their format is by far the largest. FUZZ=n: n seconds each.
brief: all $(out)/corpus
	@status=0; $(foreach t,$(targets),\
		$(call fuzz,$(t),-t $(or $(FUZZ),$(if $(filter image,$(t)),60,4))) || status=1;) exit $$status

clean:
	rm -rf $(out)

.PHONY: all cut run brief clean
