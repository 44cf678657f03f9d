# SPDX-License-Identifier: GPL-2.0
#
# Continuum. "make help" says what there is.

# The kernel to build for: running, bookworm, trixie, sid, or a kernel release.
KVER ?= running
PREFIX ?= /usr
DESTDIR ?=
# The parts that check-full runs: tags or names from selftests/suites.
PARTS ?= full

VERSION := $(shell sed -n 's/^PACKAGE_VERSION="\(.*\)"/\1/p' dkms.conf)
build-module := tools/kernels/module
top := $(CURDIR)
include tools/quiet.mk

.PHONY: all module modules-all tools setup demo check check-full check-debug lint fuzz fuzz-kernel \
	sim bench install install-headers dkms dkms-source deb compile_commands.json clean help

all: module tools

module:
	$(build-module) $(KVER)

modules-all:
	$(build-module) bookworm
	$(build-module) trixie
	$(build-module) sid

tools:
	$(Q)$(MAKE) $(if $(findstring jobserver,$(MAKEFLAGS)),,-j$$(nproc)) -C tools

setup:
	tools/setup

# The programs below build the modules for the kernels that they boot.
demo: setup
	$(if $(FULL),tools/setup upgrade)
	$(Q)$(MAKE) tools
	tools/demo/demo

# selftests/suites is the table of what these four targets run.
check: setup
	selftests/run check

check-full: setup
	tools/setup full
	$(if $(filter full deb,$(PARTS)),tools/setup deb)
	selftests/run -r $(PARTS)

check-debug: setup
	selftests/run debug

lint: setup
	selftests/run lint

# Ten million mutated images, then the other parsers of untrusted input. SEED=n repeats a run.
fuzz: setup
	$(Q)$(MAKE) -s -C selftests/fuzz run

# A hostile user on the debug kernel. See selftests/vm/fuzz for FUZZ_SECONDS, SEED and REPLAY.
fuzz-kernel: setup
	$(Q)$(MAKE) -C selftests vm kernel-fuzz kcov-debug
	selftests/vm/fuzz -t fuzz debug

# Clusters of thousands of nodes, and one million handoffs under random faults.
sim: setup
	$(Q)$(MAKE) -C selftests/sim run
	$(Q)$(MAKE) -C selftests/unit sim

bench: setup
	tools/setup full
	$(Q)$(MAKE) tools
	selftests/bench/bench
	selftests/bench/downtime
	selftests/bench/rivals
	selftests/bench/programs
	selftests/bench/tick
	selftests/bench/spread
	$(Q)$(MAKE) -s -C selftests/bench run
	selftests/bench/blocks
	selftests/bench/forks --children 1000
	selftests/bench/trees
	selftests/bench/checkpoint
	selftests/bench/protect
	selftests/bench/sockets
	selftests/bench/start
	selftests/bench/files
	selftests/bench/listings

# The module goes to the running kernel, so KVER does not apply.
install: tools
	ko=$$($(build-module) running) && \
	install -D -m 644 "$$ko" "$(DESTDIR)/lib/modules/$$(uname -r)/updates/continuum.ko"
	$(if $(DESTDIR),,depmod)
	$(Q)$(MAKE) -C tools install DESTDIR=$(DESTDIR) PREFIX=$(PREFIX)
	$(Q)$(MAKE) install-headers DESTDIR=$(DESTDIR) PREFIX=$(PREFIX)

install-headers:
	install -D -m 644 uapi/linux/continuum.h $(DESTDIR)$(PREFIX)/include/linux/continuum.h
	install -D -m 644 uapi/linux/continuum_netlink.h $(DESTDIR)$(PREFIX)/include/linux/continuum_netlink.h

# What DKMS needs, where it looks for it.
dkms-source := $(DESTDIR)/usr/src/continuum-$(VERSION)

dkms-source:
	rm -rf $(dkms-source)
	install -d $(dkms-source)
	cp -r dkms.conf module uapi $(dkms-source)/
	find $(dkms-source) -name '.*' -type f -delete

dkms: dkms-source
	$(if $(DESTDIR),,dkms add continuum/$(VERSION))
	$(if $(DESTDIR),,dkms install continuum/$(VERSION))

# Debian packages of all this, unsigned, in build/deb.
deb: setup
	tools/setup deb
	tools/deb/build

# For clangd and similar tools. It builds the module for KVER to learn kbuild's commands.
compile_commands.json:
	@mkdir -p build
	$(call quiet,GEN)tools/compile_commands $(KVER) >build/$@
	$(Q)mv build/$@ $@

clean:
	rm -rf build compile_commands.json
	[ ! -e tools/Makefile ] || $(MAKE) -C tools clean

help:
	@echo 'make               the module for the running kernel, and the tools'
	@echo 'make KVER=sid      the same for that kernel: bookworm, trixie, sid, 6.12, ...'
	@echo 'make modules-all   the module for the three Debian kernels'
	@echo 'make tools         continuumd, continuumctl, restorer, keeper'
	@echo 'make setup         install by apt what all this needs'
	@echo 'make demo          a cluster in virtual machines, and what it can do'
	@echo 'make check         unit tests, builds for three kernels, a test of each capability'
	@echo 'make check-full    all other tests (hours); a second run skips what has passed.'
	@echo '                   PARTS="..." selects parts; selftests/run -l full lists them:'
	@echo '     host            DKMS, the Spin model, simulators, fuzzers, unmigrated workloads'
	@echo '     lab             the virtual machines themselves'
	@echo '     bookworm, trixie, sid   every cluster test on Linux 6.1, 6.12, 7.2'
	@echo '     platforms       migrations between different kernels and CPUs'
	@echo '     versions        a cluster in which one node offers the next protocol versions'
	@echo '     faults          crashes and link failures at every message of a handoff'
	@echo '     programs        about sixty Debian programs, migrated continuously and restored'
	@echo '     nfs             jobs whose files are on NFS 3 and 4.2, on each kernel'
	@echo '     smb             jobs that read directories on a Samba share'
	@echo '     slurm           batch jobs under Slurm: time limits, preemption, --mem, scancel'
	@echo '     races           the workloads, unmigrated, with random delays'
	@echo '     matrix          every kind of state through every kind of migration'
	@echo '     hostile         fuzz-kernel, and a failure of each allocation in turn'
	@echo '     deb             the packages, on Debian systems and in an upgrade (needs root)'
	@echo '     upgrade         rolling upgrades under jobs, from 6.1 to 6.12 and on to 7.2'
	@echo '     outages         50 crashes of a home node, and 50 partitions of a minute'
	@echo '     precopy         1,000 verified pre-copies of a random program, on two CPUs'
	@echo '     arbiter         fencing with a real etcd, and 100 rounds of random faults'
	@echo '     soak            200 migrations under load on 6.1, 20 on the other kernels'
	@echo 'make check-debug   cluster tests on a kernel with KASAN, lockdep and kmemleak'
	@echo 'make lint          checkpatch, kernel-doc, shellcheck and flake8; part of make check'
	@echo 'make fuzz          ten million mutated images, and the other parsers (minutes)'
	@echo 'make fuzz-kernel   fuzz the device, netlink and continuumd as an ordinary user on'
	@echo '                   the debug kernel: FUZZ_SECONDS=600, SEED=N, REPLAY=DIR'
	@echo 'make sim           clusters of up to 4,096 nodes, and a million handoffs, in'
	@echo '                   virtual time (minutes)'
	@echo 'make bench         measurements'
	@echo 'make install       module and tools into this machine'
	@echo 'make dkms          the module for every kernel of this machine, by DKMS'
	@echo 'make deb           Debian packages of it, into build/deb'
	@echo 'make compile_commands.json   for clangd: the tools, and the module for KVER'
	@echo 'make clean         remove what was built (not the downloaded kernels)'
	@echo
	@echo 'V=1 shows the commands that build the tools, the examples and the tests.'
	@echo 'Modules are built below build/. Kernels, headers and compilers of other'
	@echo 'releases are downloaded once, see tools/kernels/kernel help.'
	@echo 'demo and check install missing packages with apt: tools/packages.list.'
