# SPDX-License-Identifier: GPL-2.0
#
# The block store.

# blocks_of NODE KEY: print a number from "continuumctl blocks", as $WATCH (n1) shows it.
blocks_of() {
	ctl "${WATCH:-n1}" blocks -j | python3 -c 'import json, sys
print(next((s[sys.argv[2]] for s in json.load(sys.stdin) if s["name"] == sys.argv[1]), "missing"))' "$1" "$2"
}

# all_blocks KEY: print the sum of that number over all nodes.
all_blocks() {
	ctl "${WATCH:-n1}" blocks -j | python3 -c 'import json, sys
print(sum(s[sys.argv[1]] for s in json.load(sys.stdin)))' "$1"
}

# becomes SECONDS VALUE COMMAND...: wait until COMMAND prints VALUE.
becomes() {
	local end=$((SECONDS + $1 * SLOW)) want=$2 said
	shift 2

	until said=$("$@") && [ "$said" = "$want" ]; do
		((SECONDS < end)) || { echo "$*: $said, not $want"; ctl "${WATCH:-n1}" blocks; return 1; }
		sleep 0.5
	done
}

# shared_out NODE MIN MAX: print the number of blocks, the number that lack copies, and "share" if
# NODE holds between MIN and MAX of them.
shared_out() {
	local n

	n=$(blocks_of "$1" blocks)
	echo "$(all_blocks blocks) $(all_blocks under) $( ((n > $2 && n < $3)) && echo share || echo "$n")"
}

none_left() { becomes 30 0 all_blocks blocks; }

# random_file NODE NAME BYTES: create a readable file in the node's /tmp. Sets FILE to its path and
# NAME to its block name.
random_file() {
	FILE=/tmp/$2
	NAME=$(on "$1" python3 -c 'import hashlib, os, sys
b = os.urandom(int(sys.argv[2]))
open(sys.argv[1], "wb").write(b)
print(hashlib.blake2s(b).hexdigest())' "$FILE" "$3")
}

# same NODE NAME FILE: the block, as read on NODE, equals FILE on n1.
same() {
	local want got

	want=$(on n1 sha256sum "$3" | cut -d' ' -f1)
	got=$(as "$1" "$ctl" cat "$2" | sha256sum | cut -d' ' -f1)
	[ "$got" = "$want" ] || { echo "$1 has another content of block $2"; return 1; }
}

test_blocks() {
	local n said

	for n in 1500000 0; do
		random_file n1 block "$n" || return
		said=$(as n1 "$ctl" put /tmp/block) || return
		[ "$said" = "$NAME" ] || { echo "its name is $said, not $NAME"; return 1; }
		same n1 "$NAME" /tmp/block && same n2 "$NAME" /tmp/block && same "${NODES[-1]}" "$NAME" /tmp/block || return
		[ "$(as n2 "$ctl" locate "$NAME" | sort -u | wc -l)" = 2 ] || { as n2 "$ctl" locate "$NAME"; return 1; }
		[ "$(all_blocks blocks)" = 2 ] || { ctl n1 blocks; return 1; }
		# Putting the same data again gives the same block, and one drop removes it.
		[ "$(as n2 "$ctl" put - </dev/null)" ] || return
		[ "$n" = 0 ] || as n2 "$ctl" drop 69217a3079908094e11121d042354a7c1f55b6482ca1a51e1b250dfd1ed0eef9 || return
		as n1 "$ctl" put /tmp/block >/dev/null && as n2 "$ctl" drop "$NAME" || return
		says_status 3 cat "$NAME" && says_status 3 drop "$NAME" && says_status 3 locate "$NAME" || return
	done
	# Split a file into blocks and read it back.
	random_file n1 block 250000 || return
	# shellcheck disable=SC2046
	set -- $(as n1 "$ctl" put --chunk 100K --copies 1 /tmp/block)
	[ $# = 3 ] && [ "$(all_blocks blocks)" = 3 ] || { echo "3 pieces of one copy: $*"; ctl n1 blocks; return 1; }
	said=$(as n2 "$ctl" get "$@" | sha256sum | cut -d' ' -f1)
	[ "$said" = "$(on n1 sha256sum /tmp/block | cut -d' ' -f1)" ] || { echo "in pieces it is another"; return 1; }
	as n1 "$ctl" drop "$@" && none_left
}

test_blocks_batch() {
	local n

	as n2 "$bin/blocks" batch 60 "$SEED" 60000 && as "${NODES[-1]}" "$bin/blocks" batch 200 "$SEED" 300 || return
	none_left
}

test_blocks_bad() {
	local c

	as n1 "$bin/blocks" errors || return
	random_file n1 block 4194305 || return
	for c in "put" "cat" "drop" "cat 12" "drop nonsense" "locate" "put --copies 9 /etc/passwd" \
		 "put --chunk 0 /etc/passwd" "put --chunk 5M /etc/passwd" "drop --all --family $NAME" "blocks more"; do
		# shellcheck disable=SC2086
		says_status 2 $c || return
	done
	says_status 1 put /tmp/block && grep -q -- --chunk "$work/said" || { cat "$work/said"; return 1; }
	says_status 3 put /nonexistent && says_status 3 put --family /etc/passwd || return
	random_file n1 block 1000 && as n1 "$ctl" put /tmp/block >/dev/null || return
	for c in cat pin locate; do
		USER=daemon as n2 "$ctl" $c "$NAME" >"$work/said" 2>&1
		[ $? = 4 ] || { echo "$c by somebody else: $(cat "$work/said")"; return 1; }
	done
	USER=daemon as n2 "$ctl" drop "$NAME" >"$work/said" 2>&1
	[ $? = 3 ] || { echo "drop by somebody else: $(cat "$work/said")"; return 1; }
	USER=daemon as n2 "$ctl" drop --all "$NAME" >"$work/said" 2>&1
	[ $? = 4 ] || { echo "drop --all by somebody else: $(cat "$work/said")"; return 1; }
	# Root may read and pin the block. It then takes two drops to remove it.
	same n2 "$NAME" /tmp/block && ctl n2 pin "$NAME" && as n1 "$ctl" drop "$NAME" || return
	as n1 "$ctl" cat "$NAME" >/dev/null 2>&1
	[ $? = 4 ] || { echo "whoever dropped it may read what root has pinned"; return 1; }
	ctl n2 drop --all "$NAME" && none_left
}

# quota NODE_MIB OWNER_MIB: set the quotas on all nodes.
quota() {
	local n

	for n in "${NODES[@]}"; do
		ctl "$n" set blocks_node_mib "$1" blocks_owner_mib "$2"
	done
}

fill_blocks() {
	local status=0 user=$1 words=$2 i

	for i in 1 2 3 4 5 6 7 8; do
		random_file n1 "block$user$RANDOM" 600000 || return
		USER=$user as n1 "$ctl" put "$FILE" >"$work/said" 2>&1 || { status=$?; break; }
	done
	[ $status = 1 ] && grep -qE "$words" "$work/said" ||
		{ echo "the ${i}th block of 600000 bytes: exit status $status: $(cat "$work/said")"; return 1; }
}

test_blocks_quota() {
	local status=0 before

	quota 2 1
	fill_blocks nobody "node n[123]: the quota of user $(id -u nobody) is used up: 1 MiB.*: continuumctl blocks --list" || status=1
	before=$(all_blocks used)
	[ $status = 1 ] || fill_blocks nobody "quota of user" || status=1
	[ "$(all_blocks used)" = "$before" ] || { echo "what was refused is still there"; ctl n1 blocks; status=1; }
	quota 1 64
	[ $status = 1 ] || fill_blocks daemon "node (n[123]): its quota for blocks is used up: 1 MiB.*: continuumctl blocks --list --node \\1" || status=1
	quota 0 0
	as n1 sh -c '"$0" put --copies 1 /etc/passwd >/dev/null' "$ctl" || status=1
	drop_everything
	[ $status = 0 ] && none_left
}

# Drop all blocks, and remove the files on n1 that they were made from.
drop_everything() {
	on n1 sh -c 'rm -f /tmp/block*'
	drop_blocks
}

# listed NODE USER [--node NODE]: print "NAME LEN NODES FAMILIES USERS" for each block.
listed() {
	local at=$1 user=$2
	shift 2

	USER=$user as "$at" "$ctl" blocks --list -j "$@" | python3 -c 'import json, sys
for b in json.load(sys.stdin):
    assert b["pinned"] == any(not o["family"] for o in b["owners"]) and not b["corrupt"], b
    print(b["name"], b["len"], ",".join(b["nodes"]), ",".join(o["family"] for o in b["owners"] if o["family"]) or "-",
          ",".join(str(o["uid"]) for o in b["owners"] if not o["family"]) or "-")'
}

# lists LABEL TEXT COMMAND...: COMMAND must print exactly TEXT.
lists() {
	local what=$1 want=$2 said
	shift 2

	said=$("$@") || { echo "$what: exit status $?"; return 1; }
	[ "$said" = "$want" ] || { printf '%s is\n%s\nand not\n%s\n' "$what" "$said" "$want"; return 1; }
}

# The listing shows owner, size and location of a block only to users who may read it.
test_blocks_list() {
	local one two three nobody daemon want n all

	nobody=$(id -u nobody) daemon=$(id -u daemon) all=$(IFS=,; echo "${NODES[*]}")
	lists "the list of nothing" "" listed n1 root || return
	random_file n1 block1 70000 && one=$NAME && random_file n1 block2 5000 && two=$NAME &&
		random_file n1 block3 1 && three=$NAME || return
	as n1 "$ctl" put --copies 8 /tmp/block1 >/dev/null 2>&1 && USER=daemon as n2 sh -c 'exec "$0" put --copies 1 -' "$ctl" >/dev/null || return
	GPID=$(as n1 "$ctl" run -d -- sh -c '"$0" put --family --copies 8 /tmp/block2 /tmp/block3 >"$1.put"
		while [ ! -e "$1" ]; do sleep 0.5; done' "$ctl" "$SHARED/list.$count") || return
	says "$SHARED/list.$count.put" "$three" && USER=root as n2 "$ctl" pin --copies 8 "$two" || return
	want=$(printf '%s\n' "$one 70000 $all - $nobody" "$two 5000 $all $GPID 0" "$three 1 $all $GPID -" | sort)
	lists "what nobody may read, on n1" "$want" listed n1 nobody && lists "the same on n2" "$want" listed n2 nobody &&
		lists "what n2 has of it" "${want//$all/n2}" listed n1 nobody --node n2 || return
	# The user daemon sees only the empty block that it has put. Root sees all blocks.
	n=69217a3079908094e11121d042354a7c1f55b6482ca1a51e1b250dfd1ed0eef9
	USER=daemon as n1 "$ctl" locate "$n" >"$work/where" || return
	lists "what daemon may read" "$n 0 $(cat "$work/where") - $daemon" listed n1 daemon &&
		lists "all" "$(printf '%s\n' "$want" "$n 0 $(cat "$work/where") - $daemon" | sort)" listed n1 root || return
	lists "the text" "$one 70000 $all - nobody" sh -c '"$@" | awk "/$0/ { print \$1, \$2, \$3, \$4, \$5 }"' "$one" \
		"$top/tools/lab/lab" -L "$LAB" exec -F -u nobody n1 -- "$ctl" blocks -l || return
	says_status 2 blocks --list n1 && says_status 2 blocks --node n1 && says_status 2 blocks --list --node &&
		says_status 3 blocks --list --node n99 || return
	on n1 python3 "$top/selftests/vm/guest/borrowed_socket.py" "$nobody" || return
	on n1 touch "$SHARED/list.$count"
	as n1 "$ctl" wait "$GPID" && becomes 20 "$two - 0" pinned_one "$two" || return
	# More users put one block than it may have owners. Some are refused; listing still works.
	on n1 "$bin/blocks" crowd 80 100000 && ctl n1 blocks --list >"$work/said" || { cat "$work/said"; return 1; }
	# The cleanup that follows a failed test removes all of them.
	drop_everything && lists "the list after a sweep" "" listed n1 root && none_left
}

# pinned_one NAME: print "NAME FAMILIES USERS" for this block and for all blocks of families.
pinned_one() { listed n1 root | awk -v n="$1" '$1 == n || $4 != "-" { print $1, $4, $5 }'; }

# A listing of several pages shows each block once, and hides those of other users.
test_blocks_list_long() {
	local said

	as n1 "$bin/blocks" small 2500 "$SEED" || return
	USER=daemon as n1 sh -c 'echo x | "$0" put - >/dev/null' "$ctl" || return
	said=$(listed n2 nobody | awk '{ n++; names[$1]++; copies += split($3, a, ",") }
		END { for (i in names) d++; print n, d, copies }') || return
	[ "$said" = "2500 2500 5000" ] || { echo "2500 blocks, twice each: $said"; return 1; }
	said=$(listed n2 daemon | wc -l)
	[ "$said" = 1 ] || { echo "one of another user: $said"; return 1; }
	# A reader that is killed during the listing leaks nothing.
	on n1 timeout -s KILL 0.2 "$ctl" blocks --list >/dev/null
	drop_blocks
	none_left
}

# Blocks are dropped when the family that put them ends, unless they are pinned.
test_blocks_family() {
	local one two

	random_file n1 block1 70000 && one=$NAME && random_file n1 block2 5000 && two=$NAME || return
	GPID=$(as n1 "$ctl" run -d -- sh -c '"$0" put --family /tmp/block1 /tmp/block2 >"$1.put"
		while [ ! -e "$1" ]; do sleep 0.5; done' "$ctl" "$SHARED/family.$count") || return
	says "$SHARED/family.$count.put" "$two" || return
	# After a migration its user can still read the blocks, on any node.
	move n2 && same "${NODES[-1]}" "$one" /tmp/block1 && as n1 "$ctl" pin "$two" || return
	[ "$(all_blocks blocks) $(all_blocks pinned)" = "4 2" ] || { ctl n1 blocks; return 1; }
	on n1 touch "$SHARED/family.$count"
	as n1 "$ctl" wait "$GPID" || return
	becomes 20 2 all_blocks blocks && same n2 "$two" /tmp/block2 && says_status 3 cat "$one" || return
	as n1 "$ctl" drop "$two" && none_left
}

# test_blocks_crash SEED [NODE]: a node crashes while the others write and read blocks. Every
# acknowledged block survives and gets its second copy back, and the node takes its share again
# after it reboots.
test_blocks_crash() {
	local seed=$1 last=${2:-n$((2 + $1 % 2))} n pids="" status=0 total before
	local writers="n1 n2 n3" WATCH=n1

	read -r writers <<<"${writers//$last/}"
	[ "$last" != n1 ] || WATCH=n2
	before=$(all_blocks blocks)	# left by an earlier test
	for n in $writers; do
		as "$n" sh -c '"$0" write "$1.$4" "$1.stop" $2 $3 >"$1.$4.out" 2>&1' "$bin/blocks" \
			"$SHARED/blocks.$count" "$seed" 40000 "$n" &
		pids+=" $!"
		seed=$((seed + 1000))
	done
	for n in $writers; do says "$SHARED/blocks.$count.$n.out" "ready|FAIL" || status=1; done
	sleep "$((seed % 3)).$((seed % 7))"
	lab crash "$last"
	becomes 60 missing blocks_of "$last" blocks || status=1
	sleep 3
	on $WATCH touch "$SHARED/blocks.$count.stop"
	# shellcheck disable=SC2086
	wait $pids
	seed=$1
	for n in $writers; do
		on $WATCH tail -n 3 "$SHARED/blocks.$count.$n.out"
		on $WATCH grep -q ^PASS "$SHARED/blocks.$count.$n.out" || status=1
		as $WATCH "$bin/blocks" verify "$SHARED/blocks.$count.$n" "$seed" || status=1
		seed=$((seed + 1000))
	done
	total=$(on $WATCH sh -c 'cat "$0".n? | cut -d" " -f1 | sort -u | wc -l' "$SHARED/blocks.$count")
	[ $status = 1 ] || becomes 60 $((before + 2 * total)) all_blocks blocks || status=1
	lab boot "$last" && alive_again "$last" || return
	[ $status = 0 ] || return 1
	# The rebooted node gets a copy of about two thirds of the blocks.
	becomes 120 "$((before + 2 * total)) 0 share" shared_out "$last" $((total / 3)) "$total" || return
	as "$last" "$bin/blocks" verify "$SHARED/blocks.$count.${writers:0:2}" "$1" || return
	note "$total blocks"
	on $WATCH sh -c 'cat "$0".n? | cut -d" " -f1 | xargs -n 200 "$1" drop --all' \
		"$SHARED/blocks.$count" "$ctl" && none_left
}

# Fault injection corrupts one copy. No reader sees it, and it is repaired.
test_blocks_corrupt() {
	local n i names=()

	fault n2 "store block=drop" || return
	# Put enough blocks for n2 to get one of them.
	for i in 1 2 3 4 5; do
		random_file n1 "block$i" 30000 && as n1 "$ctl" put "$FILE" >/dev/null || return
		names+=("$NAME")
	done
	# Every reader gets the original data, starting with n2 itself.
	for n in n2 n1 n3; do
		for i in 1 2 3 4 5; do same "$n" "${names[i - 1]}" "/tmp/block$i" || return; done
	done
	[ "$(blocks_of n2 corrupt) $(all_blocks corrupt)" = "1 1" ] || { ctl n1 blocks; echo "one was spoilt"; return 1; }
	becomes 20 1 blocks_of n2 repaired && becomes 5 10 all_blocks blocks || return
	on n2 dmesg | grep "continuum: block .* does not match its name" || return
	for i in 1 2 3 4 5; do same n2 "${names[i - 1]}" "/tmp/block$i" || return; done
	[ "$(all_blocks corrupt)" = 1 ] || { ctl n1 blocks; echo "it was not mended"; return 1; }
	drop_everything
	none_left
}

# A reader's buffer changes during the call. That says nothing about the stored copy.
test_blocks_changed_buffer() {
	local before

	before=$(all_blocks corrupt) && as n1 "$bin/blocks" alias &&
		lists "the number of corrupt blocks" "$before" all_blocks corrupt && none_left
}

blocks_tests() {
	local i

	add gate,debug,versions "blocks put and got" test_blocks
	add -                "blocks in batches" test_blocks_batch
	add -                "blocks and bad input" test_blocks_bad
	add -                "blocks are not spoilt by a reader" test_blocks_changed_buffer
	add -                "blocks have quotas" test_blocks_quota
	add -                "blocks are listed" test_blocks_list
	add slow             "blocks are listed, thousands" test_blocks_list_long
	add -                "blocks go with their family" test_blocks_family
	add slow             "blocks outlive a node" test_blocks_crash "$SEED"
	add slow             "blocks outlive a node, again" test_blocks_crash $((SEED + 1))
	for ((i = 0; i < ${SEEDS:-10}; i++)); do
		add slow "blocks outlive n$((1 + i % 3)), seed $((SEED + 5000 * i + i))" \
			test_blocks_crash $((SEED + 5000 * i + i)) n$((1 + i % 3))
	done
}
