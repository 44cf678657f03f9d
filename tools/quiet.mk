# SPDX-License-Identifier: GPL-2.0
#
# Short build output, as in kbuild: one line for each file that is made. "make V=1" shows the
# commands instead, and "make -s" shows neither. Set $(top) before including this file.
#
#   $(call quiet,CC)$(CC) ...    prints "  CC      build/tools/obj/lib/text.o", hides the command
#   $(Q)mv ...                   only hides the command

ifneq ($(V),1)
Q := @
MAKEFLAGS += --no-print-directory
# The first word of MAKEFLAGS has the one-letter options.
ifeq ($(findstring s,$(firstword -$(MAKEFLAGS))),)
quiet = @printf '  %-7s %s\n' $(1) '$(patsubst $(abspath $(top))/%,%,$(abspath $@))';
else
quiet = @
endif
endif
