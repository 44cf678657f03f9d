# SPDX-License-Identifier: GPL-2.0
#
# The programs: continuumd, continuumctl, the C library, the keeper (which is the
# restorer too), into build/tools.

here := $(dir $(abspath $(lastword $(MAKEFILE_LIST))))
top := $(abspath $(here)..)
include $(top)/tools/quiet.mk
O ?= $(top)/build/tools
PREFIX ?= /usr
LIBDIR ?= $(PREFIX)/lib
# Where systemd's units go; empty: they are installed by other means, and udev's rules too.
UNITDIR ?= /lib/systemd/system
DESTDIR ?=

VERSION := $(shell sed -n 's/^PACKAGE_VERSION="\(.*\)"/\1/p' $(top)/dkms.conf)

CFLAGS ?= -O2 -g
flags := -std=gnu11 -D_GNU_SOURCE -DCONTINUUM_VERSION='"$(VERSION)"'
flags += -I$(top)/uapi -iquote $(top)/tools -iquote $(top)/module
flags += -Wall -Wextra -Wmissing-prototypes -Wstrict-prototypes -Wshadow -pthread
ifdef WERROR
flags += -Werror
endif

lib := libcontinuum blocks gpid netlink cluster names address text base64
# Checkpoint files. The module's own code, core/image.c, validates them.
image := imagefile imageblocks imagezstd

# Linked into both continuumd and continuumctl.
common := call claim config deputy deputy_group deputy_signals deputy_threads deputy_waker \
	  descriptors estate disks fdinfo file_handle homefs io journal_copy journal_old \
	  kept_attributes kept_file kept_writer key machine message reboot rehome stalled_fuse \
	  temporary temporary_annex temporary_store timed_open tty vanished

continuumd := daemon loop log node capsule keeper standby client start_request start \
	      cgroup placement confine detach notify discover announcement view database record \
	      results park parked_offsets calls lsm trial helper disk protect arbiter \
	      rehome adopt orphans temporary lock_guard rejoin locked_directories subordinate

commands := batch batch_input batch_owner blocklist blocks check checkpoint drain drain_machine \
	    drain_mounts events image_info logs mapreduce metrics metrics_text migrate node peers process ps \
	    ps_tree report report_data \
	    report_svg restore run saved_absence saved_appends saved_changes saved_cuts saved_environment \
	    saved_fault saved_files saved_handles saved_ipc saved_journal saved_limits saved_mounts saved_place \
	    saved_progress saved_shares saved_sockets saved_temporary saved_undo settings shell status top top_data top_view \
	    trace trace_data up whereami
util := arbiter arguments baseline baseline_peers call canvas cli daemon event home_need \
	image_source launch libexec module outcome output repeats signals start_request suggest targets
continuumctl := main $(commands:%=cmd/%) $(util:%=util/%)

# continuum-view: the relay and the file server of the view of home's files
view := service bin util link mounts relay requests records tasks recall ahead sysv_send server slow nodes removed \
	files ops file_ops locks kept sizes sync sysv_take estate renumber writers formats unguarded hung

# continuum-protect: makes the checkpoints of a protected job, and restarts it
protect := main store store_directory store_blocks piece files save assemble restart will

# what wordcount and map, which continuumctl starts, have in common
chunked := chunks workers options frames
wordcount := wordcount words
map := map filter

lib-objects := $(lib:%=$(O)/obj/lib/%.o)
common-objects := $(common:%=$(O)/obj/common/%.o) $(O)/obj/view/mounts.o
continuumd-objects := $(continuumd:%=$(O)/obj/continuumd/%.o) $(common-objects) \
		      $(O)/obj/common/devices.o
continuumctl-objects := $(continuumctl:%=$(O)/obj/continuumctl/%.o) $(common-objects) \
		       $(image:%=$(O)/obj/lib/%.o) $(O)/obj/core/image.o

view-objects := $(view:%=$(O)/obj/view/%.o) $(O)/obj/continuumd/log.o $(O)/obj/continuumd/cgroup.o \
		$(O)/obj/common/descriptors.o $(O)/obj/common/message.o $(O)/obj/common/kept_file.o \
		$(O)/obj/common/estate.o $(O)/obj/common/io.o $(O)/obj/common/homefs.o \
		$(O)/obj/common/devices.o $(O)/obj/core/devices.o $(O)/obj/common/kept_writer.o \
		$(O)/obj/common/disks.o $(O)/obj/common/temporary.o $(O)/obj/common/fdinfo.o \
		$(O)/obj/common/kept_attributes.o $(O)/obj/common/file_handle.o \
		$(O)/obj/continuumd/placement.o

arbiter-objects := $(addprefix $(O)/obj/,arbiter/main.o arbiter/etcd.o arbiter/txn.o core/fence.o \
		   continuumd/log.o)

chunked-objects := $(chunked:%=$(O)/obj/wordcount/%.o)
wordcount-objects := $(wordcount:%=$(O)/obj/wordcount/%.o) $(O)/obj/wordcount/words.asm.o
map-objects := $(map:%=$(O)/obj/wordcount/%.o)

all: $(O)/libcontinuum.a $(O)/continuumd $(O)/continuumctl $(O)/wordcount $(O)/map keeper \
     $(O)/continuum-sh $(O)/continuum-view $(O)/continuum-protect $(O)/continuum-arbiter

# trace: a program for the kernel, embedded. Without clang, bpftool or libbpf continuumctl
# is built all the same, and trace says what was missing.
CLANG ?= clang
BPFTOOL ?= $(shell PATH="$$PATH:/usr/sbin:/sbin" command -v bpftool)
have-bpf := $(shell command -v $(CLANG) >/dev/null && [ -n "$(BPFTOOL)" ] && \
	      pkg-config --exists libbpf 2>/dev/null && echo yes)

ifeq ($(have-bpf),yes)
trace-flags := -DHAVE_BPF -I$(O)/obj/continuumctl/cmd
trace-libs := -lbpf
trace-skeleton := $(O)/obj/continuumctl/cmd/trace.skel.h

$(O)/obj/continuumctl/cmd/trace.bpf.o: $(here)continuumctl/cmd/trace.bpf.c $(here)continuumctl/cmd/trace_bpf.h
	@mkdir -p $(@D)
	$(call quiet,BPF)$(CLANG) -target bpf -D__TARGET_ARCH_x86 -O2 -g -Wall \
		-I/usr/include/$(shell $(CC) -print-multiarch) -c -o $@ $<

$(trace-skeleton): $(O)/obj/continuumctl/cmd/trace.bpf.o
	$(call quiet,GEN)$(BPFTOOL) gen skeleton $< name trace_bpf >$@.new
	@mv $@.new $@
endif

$(O)/obj/continuumctl/cmd/trace.o: flags += $(trace-flags)
$(O)/obj/continuumctl/cmd/trace.o: $(trace-skeleton)

$(O)/obj/%.o: $(here)%.c $(here)Makefile
	@mkdir -p $(@D)
	$(call quiet,CC)$(CC) $(flags) $(CPPFLAGS) $(CFLAGS) -MMD -MP -c -o $@ $<

$(O)/obj/unit/%.o: $(top)/selftests/tools/%.c $(here)Makefile
	@mkdir -p $(@D)
	$(call quiet,CC)$(CC) $(flags) $(CPPFLAGS) $(CFLAGS) -MMD -MP -c -o $@ $<

$(O)/obj/core/%.o: $(top)/module/core/%.c $(here)Makefile
	@mkdir -p $(@D)
	$(call quiet,CC)$(CC) $(flags) -Wno-unused-parameter -Wno-missing-field-initializers $(CPPFLAGS) $(CFLAGS) \
		-MMD -MP -c -o $@ $<

$(O)/libcontinuum.a: $(lib-objects)
	@rm -f $@
	$(call quiet,AR)$(AR) rcs $@ $^

$(O)/continuumd: $(continuumd-objects) $(O)/libcontinuum.a
	$(call quiet,LD)$(CC) $(CFLAGS) $(LDFLAGS) -pthread -o $@ $^ -lmnl -lsystemd -lb2 -lsqlite3

monitor-objects := $(O)/obj/continuumctl/cmd/top.o $(O)/obj/continuumctl/cmd/trace.o

$(O)/continuumctl: $(filter-out $(monitor-objects),$(continuumctl-objects)) \
		   $(O)/obj/continuumctl/cmd/monitor.o $(O)/libcontinuum.a | $(O)/monitor
	$(call quiet,LD)$(CC) $(CFLAGS) $(LDFLAGS) -pthread -o $@ $^ -lmnl -ljson-c -lzstd

$(O)/monitor: $(continuumctl-objects) $(O)/libcontinuum.a
	$(call quiet,LD)$(CC) $(CFLAGS) $(LDFLAGS) -pthread -o $@ $^ -lmnl -ljson-c -lzstd -lncursesw $(trace-libs)

$(O)/continuum-protect: $(protect:%=$(O)/obj/protect/%.o) $(O)/obj/continuumd/log.o \
			$(filter-out $(monitor-objects) %/main.o,$(continuumctl-objects)) \
			$(O)/libcontinuum.a
	$(call quiet,LD)$(CC) $(CFLAGS) $(LDFLAGS) -pthread -o $@ $^ -lmnl -ljson-c -lzstd

$(O)/continuum-sh: | $(O)/continuumctl
	@ln -sf continuumctl $@

$(O)/obj/view/%.o: flags += $(patsubst -I%,-isystem %,$(shell pkg-config --cflags fuse3))

$(O)/continuum-view: $(view-objects) $(O)/libcontinuum.a
	$(call quiet,LD)$(CC) $(CFLAGS) $(LDFLAGS) -pthread -o $@ $^ -lmnl -lfuse3

$(O)/continuum-arbiter: $(arbiter-objects) $(O)/libcontinuum.a
	$(call quiet,LD)$(CC) $(CFLAGS) $(LDFLAGS) -pthread -o $@ $^ -lmnl -ljson-c -lcurl

$(O)/obj/%.asm.o: $(here)%.asm $(here)Makefile
	@mkdir -p $(@D)
	$(call quiet,NASM)nasm -f elf64 -g -F dwarf -o $@ $<

# static: less to copy to each worker, and the same on every node
$(O)/wordcount: $(wordcount-objects) $(chunked-objects) $(O)/libcontinuum.a
	$(call quiet,LD)$(CC) $(CFLAGS) $(LDFLAGS) -static -o $@ $^

$(O)/map: $(map-objects) $(chunked-objects) $(O)/libcontinuum.a
	$(call quiet,LD)$(CC) $(CFLAGS) $(LDFLAGS) -static -o $@ $^

keeper:
	$(Q)$(MAKE) -C $(here)keeper O=$(O)

# Pure parts, in user space, without a module: argument and text forms.
$(O)/unit: $(O)/obj/unit/unit.o $(O)/obj/common/config.o $(O)/obj/common/machine.o \
	   $(O)/obj/continuumd/start_request.o $(O)/obj/continuumd/announcement.o \
	   $(O)/obj/continuumctl/util/signals.o $(O)/obj/common/tty.o \
	   $(O)/obj/continuumctl/util/suggest.o $(O)/obj/continuumctl/util/event.o \
	   $(O)/obj/continuumctl/cmd/metrics_text.o $(O)/obj/continuumctl/util/canvas.o \
	   $(O)/obj/continuumctl/util/arguments.o $(O)/obj/continuumctl/cmd/trace_data.o \
	   $(O)/obj/continuumctl/cmd/report_data.o $(O)/obj/continuumctl/cmd/report_svg.o $(O)/obj/continuumctl/cmd/top_data.o $(O)/obj/continuumctl/cmd/top_view.o $(O)/obj/continuumctl/util/output.o \
	   $(O)/obj/continuumctl/cmd/ps_tree.o $(O)/obj/continuumctl/cmd/image_info.o \
	   $(O)/obj/continuumctl/cmd/saved_sockets.o \
	   $(O)/obj/continuumctl/cmd/peers.o $(O)/obj/continuumctl/util/baseline_peers.o \
	   $(O)/obj/view/records.o $(O)/obj/view/link.o $(O)/obj/view/util.o \
	   $(O)/obj/common/message.o $(O)/obj/continuumd/log.o $(O)/libcontinuum.a
	$(call quiet,LD)$(CC) $(CFLAGS) $(LDFLAGS) -pthread -o $@ $^ -lmnl -ljson-c -lb2

check-unit: $(O)/unit
	$(O)/unit

check: check-unit $(O)/continuumctl
	$(top)/selftests/tools/completion $(O)/continuumctl
	$(top)/selftests/tools/manuals $(O)/continuumctl
	$(top)/selftests/tools/dashboard $(O)/unit

install: all
	install -D -m 755 $(O)/continuumctl $(DESTDIR)$(PREFIX)/bin/continuumctl
	ln -sf continuumctl $(DESTDIR)$(PREFIX)/bin/continuum-sh
	install -D -m 755 $(O)/continuumd $(DESTDIR)$(PREFIX)/sbin/continuumd
	install -D -m 755 $(O)/keeper $(DESTDIR)$(PREFIX)/lib/continuum/keeper
	install -D -m 755 $(O)/monitor $(DESTDIR)$(PREFIX)/lib/continuum/monitor
	install -D -m 755 $(O)/launch $(DESTDIR)$(PREFIX)/lib/continuum/launch
	install -D -m 755 $(O)/continuum-view $(DESTDIR)$(PREFIX)/lib/continuum/continuum-view
	install -D -m 755 $(O)/continuum-protect $(DESTDIR)$(PREFIX)/lib/continuum/continuum-protect
	install -D -m 755 $(O)/continuum-arbiter $(DESTDIR)$(PREFIX)/lib/continuum/continuum-arbiter
	install -D -m 755 $(O)/wordcount $(DESTDIR)$(PREFIX)/lib/continuum/wordcount
	install -D -m 755 $(O)/map $(DESTDIR)$(PREFIX)/lib/continuum/map
	install -D -m 644 $(O)/libcontinuum.a $(DESTDIR)$(LIBDIR)/libcontinuum.a
	install -D -m 644 $(here)lib/continuum.h $(DESTDIR)$(PREFIX)/include/continuum.h
	install -D -m 644 $(here)lib/continuum.inc $(DESTDIR)$(PREFIX)/include/continuum.inc
	install -D -m 644 $(top)/docs/man/continuumctl.1 $(DESTDIR)$(PREFIX)/share/man/man1/continuumctl.1
	install -D -m 644 $(top)/docs/man/continuum-sh.1 $(DESTDIR)$(PREFIX)/share/man/man1/continuum-sh.1
	install -D -m 644 $(top)/docs/man/continuum.7 $(DESTDIR)$(PREFIX)/share/man/man7/continuum.7
	install -D -m 644 $(top)/docs/man/continuumd.8 $(DESTDIR)$(PREFIX)/share/man/man8/continuumd.8
	install -D -m 644 $(top)/docs/man/continuum-arbiter.8 $(DESTDIR)$(PREFIX)/share/man/man8/continuum-arbiter.8
	install -D -m 644 $(top)/docs/man/continuum-view.8 $(DESTDIR)$(PREFIX)/share/man/man8/continuum-view.8
	install -D -m 644 $(top)/docs/man/continuum.conf.5 $(DESTDIR)$(PREFIX)/share/man/man5/continuum.conf.5
	install -D -m 644 $(top)/docs/man/continuum.4 $(DESTDIR)$(PREFIX)/share/man/man4/continuum.4
	install -D -m 644 $(top)/docs/man/libcontinuum.3 $(DESTDIR)$(PREFIX)/share/man/man3/libcontinuum.3
	install -D -m 644 $(here)data/completion/continuumctl.bash $(DESTDIR)$(PREFIX)/share/bash-completion/completions/continuumctl
	install -D -m 644 $(here)data/completion/_continuumctl $(DESTDIR)$(PREFIX)/share/zsh/vendor-completions/_continuumctl
	install -D -m 644 $(here)data/system/stop-order.conf $(DESTDIR)$(PREFIX)/lib/systemd/system/session-.scope.d/continuum.conf
	install -D -m 644 $(here)data/system/stop-order.conf $(DESTDIR)$(PREFIX)/lib/systemd/system/user@.service.d/continuum.conf
	install -D -m 644 $(here)data/system/logind.conf $(DESTDIR)$(PREFIX)/lib/systemd/logind.conf.d/50-continuum.conf
	install -D -m 755 $(here)data/system/continuum-generator $(DESTDIR)$(PREFIX)/lib/systemd/system-generators/continuum-generator
	[ -e $(DESTDIR)/etc/needrestart/conf.d/continuum.conf ] || \
	install -D -m 644 $(here)data/system/needrestart.conf $(DESTDIR)/etc/needrestart/conf.d/continuum.conf
	install -D -m 644 $(here)data/system/modules-load.conf $(DESTDIR)$(PREFIX)/lib/modules-load.d/continuum.conf
	[ -e $(DESTDIR)/etc/modprobe.d/continuum.conf ] || \
	install -D -m 644 $(here)data/system/modprobe.conf $(DESTDIR)/etc/modprobe.d/continuum.conf
	[ -e $(DESTDIR)/etc/continuum/continuum.conf ] || \
	install -D -m 644 $(here)data/continuum.conf $(DESTDIR)/etc/continuum/continuum.conf

	install -d $(DESTDIR)$(PREFIX)/share/continuum/schema
	install -m 644 $(here)data/schema/*.json $(DESTDIR)$(PREFIX)/share/continuum/schema
	install -D -m 644 $(here)data/metrics/grafana.json $(DESTDIR)$(PREFIX)/share/continuum/grafana/continuum.json
	install -D -m 755 $(here)data/batch/job.sbatch $(DESTDIR)$(PREFIX)/share/continuum/job.sbatch
	install -D -m 644 $(here)data/batch/continuum-batch@.service $(DESTDIR)$(PREFIX)/lib/systemd/user/continuum-batch@.service
ifneq ($(UNITDIR),)
	install -D -m 644 $(here)data/continuumd.service $(DESTDIR)$(UNITDIR)/continuumd.service
	install -D -m 644 $(here)data/continuum-locks.service $(DESTDIR)$(UNITDIR)/continuum-locks.service
	install -D -m 644 $(here)data/metrics/continuum-metrics.service $(DESTDIR)$(UNITDIR)/continuum-metrics.service
	install -D -m 644 $(here)data/metrics/continuum-metrics.timer $(DESTDIR)$(UNITDIR)/continuum-metrics.timer
	install -D -m 644 $(here)data/system/udev.rules $(DESTDIR)/lib/udev/rules.d/60-continuum.rules
endif

clean:
	rm -rf $(O)

.PHONY: all keeper check check-unit install clean

-include $(shell find $(O)/obj -name '*.d' 2>/dev/null)
