# SPDX-License-Identifier: GPL-2.0
#
# Benchmarks that run on this machine, without virtual machines. "make run" runs them.

top := ../..
include $(top)/tools/quiet.mk
out := $(top)/build/selftests/bench
words := $(top)/tools/wordcount

CFLAGS := -std=gnu11 -D_GNU_SOURCE -Wall -Wextra

all: $(out)/mapper $(out)/proxy

$(out)/words.o: $(words)/words.asm
	@mkdir -p $(out)
	$(call quiet,NASM)nasm -f elf64 -o $@ $<

# The reference loops that the word counter is compared with.
$(out)/plain.o: plain.c plain.h
	@mkdir -p $(out)
	$(call quiet,CC)$(CC) $(CFLAGS) -O3 -march=native -c -o $@ $<

$(out)/mapper: mapper.c plain.h $(out)/plain.o $(words)/words.c $(words)/words.h $(out)/words.o
	$(call quiet,CC)$(CC) $(CFLAGS) -O2 -o $@ $(filter %.c %.o,$^)

proxy := $(addprefix $(top)/tools/restorer/,vdso_proxy.c vdso_proxy.h vdso_stubs.S)
$(out)/proxy: proxy.c ../unit/own_proxy.h $(proxy)
	@mkdir -p $(out)
	$(call quiet,CC)$(CC) $(CFLAGS) -Dtext_format=snprintf -fno-builtin-snprintf -O2 -o $@ $(filter %.c %.S,$^)

run: all
	$(out)/proxy
	$(out)/mapper

clean:
	rm -rf $(out)

.PHONY: all run clean
