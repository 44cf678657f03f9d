# SPDX-License-Identifier: GPL-2.0
#
# The programs that the tests migrate, each linked dynamically and statically (NAME and
# NAME.static). "make native" runs them without migration, where they must also pass. "make races"
# in this directory runs each RUNS times with random delays; use it after changing a workload.

top := ../..
include $(top)/tools/quiet.mk
out := $(top)/build/selftests/workloads

CFLAGS := -std=gnu11 -O2 -g -Wall -Wextra -Wno-unused-result
CPPFLAGS := -D_GNU_SOURCE -I$(top)/uapi

moved := counter fp threads signals timers calls files pipes sparse memory state steady crew temps tokens dirs bound
modes := channels tree:zombies tree:groups,deserted tree:daemons tree:stopped,orphan,later,reaper tree:heirs tree:churn tree:threads tree:many=40 tree:ballast=1 \
	shares:pipes shares:sockets shares:events shares:offset,memory,proc \
	rights:queued,nested,relay tables:family,stopped,lock exact:mapping,removed,closed,timer,netlink,filter,pool=8
RUNS := 20
programs := $(moved) tree shares bad_input ballast blocks borrower channels clocks corners dfork epochs events exact forks greedy heap home hostile huge identity late lines locks mapped odd percpu policy refuse rights rtcount sandbox self socks spinners tables team unseen watchdogs watches worked
static := $(addsuffix .static,$(moved) home dfork socks where)

all: $(addprefix $(out)/,$(programs) $(static) refuse32) examples

$(out)/%: %.c workload.h step.h tree.h ../unit/random.h
	@mkdir -p $(out)
	$(call quiet,CC)$(CC) $(CPPFLAGS) $(CFLAGS) -o $@ $< -lpthread -lm $(LDLIBS)

$(out)/greedy: LDLIBS := $(top)/build/tools/libcontinuum.a -lmnl
$(out)/policy: LDLIBS := -lbpf

$(out)/%.static: %.c workload.h step.h tree.h ../unit/random.h
	@mkdir -p $(out)
	$(call quiet,CC)$(CC) $(CPPFLAGS) $(CFLAGS) -static -o $@ $< -lpthread -lm

$(out)/delay.so: delay.c
	@mkdir -p $(out)
	$(call quiet,CC)$(CC) $(CPPFLAGS) $(CFLAGS) -shared -fPIC -o $@ $<

$(out)/refuse32: refuse32.asm
	@mkdir -p $(out)
	$(call quiet,NASM)nasm -f elf32 -o $@.o $<
	$(Q)ld -m elf_i386 -o $@ $@.o

examples:
	$(Q)$(MAKE) -C $(top)/examples

native: all
	@./native $(addprefix $(out)/,$(moved) $(addsuffix .static,$(moved)) $(modes) sandbox:threads,shared,deadly)

# sandbox:deadly is left out, because its filter forbids the injected sleeps.
races: all $(out)/delay.so
	@./native -d $(RUNS) $(addprefix $(out)/,$(moved) $(modes) sandbox:threads,shared \
		shares:sysv shares:names shares:terminals tree:punctual=2)

clean:
	rm -rf $(out)

.PHONY: all examples native races clean
