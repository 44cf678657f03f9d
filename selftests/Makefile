# SPDX-License-Identifier: GPL-2.0
#
# The kselftest interface. It installs no packages; "make setup" at the top does that.
#
#   make -C selftests                           build the test programs
#   make -C selftests run_tests [TARGETS=...]   run suites and print KTAP
#
# TARGETS lists tags or names from the table in "suites". The default is what "make check" runs.

top := $(abspath ..)
include $(top)/tools/quiet.mk
TARGETS ?= check
programs := unit workloads sim fuzz model

all: $(programs) tools-unit vm kernel-fuzz

run_tests:
	@./run -k $(TARGETS)

clean:
	rm -rf $(top)/build/selftests

# The targets below are what the NEEDS column of the table refers to.

$(programs):
	$(Q)$(MAKE) -C $@

tools:
	$(Q)$(MAKE) -C $(top)/tools

tools-unit: tools
	$(Q)$(MAKE) -C $(top)/tools $(top)/build/tools/unit

# The examples, which the workloads include, link the library of the tools.
workloads: tools

vm: tools workloads
	$(Q)$(MAKE) -C $(top)/tools/lab

jdk:
	$(top)/tools/setup upgrade

debian-programs:
	$(top)/tools/setup programs

slurm:
	$(top)/tools/setup slurm

kernel-fuzz:
	$(Q)$(MAKE) -C fuzz/kernel

# The same directory and compiler flags as in build/run, so the module is compiled only once.
module-%:
	$(top)/tools/kernels/module -d check $* W=1 KCFLAGS=-g0 CTM_PCH=y

# A module that also offers the next versions of the protocols, as the next release would.
plus_one = -D$(1)=$(shell awk '/^.define $(1)/ { print $$3 + 1 }' $(top)/module/core/$(2))

next-%:
	$(top)/tools/kernels/module -d next $* CTM_PCH=y \
		KCFLAGS="-g0 $(call plus_one,CTM_WIRE_VERSION,wire.h) $(call plus_one,CTM_RW_VERSION,rwire.h)"

# A module as it would be for a kernel without CONFIG_MEM_SOFT_DIRTY.
untracked-%:
	$(top)/tools/kernels/module -d untracked $* CTM_PCH=y KCFLAGS="-g0 -DCTM_SOFT_DIRTY=0"

faults-%:
	$(top)/tools/kernels/module -d faults $* CTM_FAULTS=y KCFLAGS=-g0 CTM_PCH=y

module-debug: kernel-debug
	$(top)/tools/kernels/module debug

faults-debug: kernel-debug

kcov-debug: kernel-debug
	$(top)/tools/kernels/module -d kcov debug CTM_KCOV=y CTM_PCH=y

kernel-debug:
	$(top)/tools/kernels/kernel image debug

.PHONY: all run_tests clean $(programs) tools tools-unit vm module-debug kernel-debug \
	kernel-fuzz kcov-debug jdk debian-programs slurm
