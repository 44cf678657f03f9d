# SPDX-License-Identifier: GPL-2.0
#
# The kernel fuzzer, which selftests/vm/fuzz runs in the lab. It is linked statically, because that
# keeps the images of its jobs small.

top := ../../..
include $(top)/tools/quiet.mk
out := $(top)/build/selftests/fuzz
CPPFLAGS := -D_GNU_SOURCE -I$(top)/uapi -iquote $(top)/module -iquote $(top)/tools
CFLAGS := -std=gnu11 -O1 -g -Wall -Wextra -Wno-unused-parameter -Wno-unused-result \
	-Wno-missing-field-initializers
headers := fuzzer.h $(wildcard $(top)/uapi/linux/*.h $(top)/tools/common/*_proto.h) \
	$(top)/module/core/image.h

$(out)/kernel-fuzz: $(wildcard *.c) $(headers)
	@mkdir -p $(out)
	$(call quiet,CC)$(CC) $(CPPFLAGS) $(CFLAGS) -static -o $@ $(filter %.c,$^) -lpthread
