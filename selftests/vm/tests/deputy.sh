# SPDX-License-Identifier: GPL-2.0
#
# Calls that are made at home give a program no more than it has, and a stopped deputy holds up
# nobody else. The programs are in workloads/borrower.c.

# acts_remotely MODE ARGUMENT: the program does its work on n2, and passes.
acts_remotely() { start borrower "$@" && move n2 && step go && says "$OUT" '^done' && stop; }

# The same with the files of n2.
acts_on_host() {
	local run_options=(--fs host)

	acts_remotely "$@"
}

# with_setuid_copy NODE COMMAND...: $copy is a set-user-ID root copy of the program on NODE.
with_setuid_copy() {
	local copy=/usr/local/bin/borrower.$count status=0

	on "$1" install -m 4755 "$bin/borrower" "$copy" || return
	"${@:2}" "$copy" || status=$?
	on "$1" rm "$copy"
	return $status
}

test_dropped_root() { USER=root acts_remotely drop-root "/var/tmp/dropped.$count"; }

# The job's first program is set-user-ID. No process of the user serves its files.
gets_files_from_root() {
	start borrower become "$1" && USER=root move n2 &&
		[ "$(on n1 sh -c 'ps -o ruid= -p "$(pgrep -nx continuum-files)"' | xargs)" = 0 ] && stop
}

test_late_write() {
	acts_remotely late-write "/var/tmp/late.$count"
}

test_neighbouring_bytes() {
	local file=/tmp/neighbours.$count got

	start borrower neighbours "$file" && move n2 && step go && says "$OUT" '^cached' || return
	on n1 sh -c 'printf HOME | dd of="$0" bs=1 seek=2 conv=notrunc,fsync status=none' "$file" &&
		step written && says "$OUT" '^done' && stop || return
	got=$(on n1 head -c 8 "$file")
	[ "$got" = .bHOMEcd ] || { echo "the file begins with $got"; return 1; }
}

# Print the duration of a migration of $GPID from n2 to n1.
timed_move() {
	local said

	said=$(as n2 "$ctl" migrate "$GPID" n1 2>&1) || { echo "$said" >&2; return 1; }
	# shellcheck disable=SC2001 # the pattern needs a group
	sed 's/.*total_us=\([0-9]*\).*/\1/' <<<"$said"
}

nothing_runs() { [[ $(ctl n1 ps -j) != *gpid* ]]; }
runs_at_most() { (($(ctl n2 ps -j | grep -o '"gpid"' | wc -l) <= $1)); }

# stalled_user COUNT: the user runs COUNT programs on n2 that depend on their deputies, stops the
# deputies and asks for all programs to be moved. Root and another user are not held up.
stalled_user() {
	local stuck plain other usual now pid

	stuck=$(LIMIT=$((900 * SLOW)) as n1 sh -c 'for i in $(seq "$2"); do
			g=$("$0" run -d -- sh -c "exec $1 /none scribble $3.$i >$3.$i.out") || exit
			until grep -qs ready "$3.$i.out"; do sleep 0.1; done
			"$0" migrate "$g" n2 >/dev/null && echo "$g" || exit
		done' "$ctl" "$bin/borrower" "$1" "/tmp/stuck.$count") || return
	start borrower hold "/tmp/plain.$count" && move n2 || return
	plain=$GPID pid=$(field pid n2)
	USER=daemon start borrower hold "/tmp/other.$count" && USER=daemon move n2 &&
		usual=$(USER=daemon timed_move) && USER=daemon move n2 || return
	other=$GPID

	on n1 pkill -STOP -u "$USER" && sleep 3 || return
	# shellcheck disable=SC2086
	as n2 sh -c 'for g; do "$0" migrate "$g" n1 & done; wait' "$ctl" $stuck >"$work/asked" 2>&1 &
	LIMIT=$((60 * SLOW)) on n2 sh -c 'stat -L /proc/$0/fd/3; sync' "$pid" >/dev/null ||
		{ echo "root's stat or sync does not return"; return 1; }
	sleep 3
	now=$(USER=daemon timed_move) || return
	note "another user's migration: $((usual / 1000)) ms before, $((now / 1000)) ms during the stall"
	GPID=$other USER=daemon stop || return
	wait $!
	note "requests refused by the quota: $(grep -c "too many of its owner" "$work/asked") of $1"

	# One stuck program is left for the first drain, which must end and move the other program.
	# shellcheck disable=SC2046
	on n2 sh -c 'for g; do "$0" kill -s KILL "$g"; done' "$ctl" $(tail -n +2 <<<"$stuck")
	poll 90 runs_at_most 2 || { echo "root's kill has no effect"; return 1; }
	ctl n2 drain --force
	(($? < 124)) && [[ $(GPID=$plain host) == n[13] ]] || { echo "drain is stuck"; return 1; }
	ctl n2 kill -s KILL "$(head -n 1 <<<"$stuck")" && ctl n1 kill -s KILL "$plain"
	poll 90 nothing_runs && ctl n2 drain --force
}

test_stalled_user() {
	local status=0

	stalled_user "$1" || status=$?
	on n1 pkill -CONT -u "$USER"
	ctl n2 drain off >/dev/null || status=1
	return $status
}

deputy_tests() {
	add wide,debug       "security: a sandbox without a network does not get home's" \
		acts_on_host sandbox -
	add -                "security: the same, for a job that goes home to make the sandbox" \
		acts_remotely sandbox -
	add debug            "security: a set-user-ID program gets no socket from the user's deputy" \
		with_setuid_copy n2 acts_on_host run-setuid
	add -                "security: a set-user-ID program gets no files from the user's server" \
		with_setuid_copy n1 gets_files_from_root
	add wide,debug       "security: a program that has dropped root cannot use its deputy's rights" \
		test_dropped_root
	add wide,debug       "security: writeback of a mapping keeps the bytes written at home" \
		test_neighbouring_bytes
	add wide             "security: a late writable mapping does not crash the host" \
		test_late_write
	add debug            "security: a stopped deputy does not hold the lock of all epolls" \
		test_coherence nested_poll
	add wide,debug,slow  "security: stopped deputies hold up neither root nor other users" \
		test_stalled_user 2
	add slow             "security: 64 stopped deputies do not use up the migration slots" \
		test_stalled_user 64
}
