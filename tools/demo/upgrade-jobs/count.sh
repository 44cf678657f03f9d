#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
#
# count.sh STEPS HURRY_FILE WORDS: print STEPS lines of random words, the same in each run.

RANDOM=1
for ((i = 1; i <= $1; i++)); do
	line=$i
	for ((k = 0; k < $3; k++)); do line+=" $RANDOM"; done
	echo "$line" || exit 1
	[ -e "$2" ] || sleep 3
done
until [ -e "$2" ]; do sleep 1; done
exit 4
