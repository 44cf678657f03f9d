# SPDX-License-Identifier: GPL-2.0
# shellcheck shell=bash
#
# Pre-copy: memory is sent while the process runs. All migrations of the tests are verified page
# by page (see verify_moves in lib.sh).

# precopy NODE [OPTION...]: migrate $GPID, which must take at least one round. Sets $bytes.
precopy() {
	local said

	said=$(as n1 "$ctl" migrate "${@:2}" "$GPID" "$1" 2>&1) &&
		[[ $said =~ \ bytes=([0-9]+)\ rounds=[1-9][0-9]*$ ]] ||
		{ echo "migrate ${*:2} $GPID $1: $said"; return 1; }
	bytes=${BASH_REMATCH[1]}
	echo "$said"
}

counter_of() { ctl "$1" status -j | sed -n "s/.*\"$2\": *\([0-9]*\).*/\1/p"; }
available_kib() { on "$1" awk '/^MemAvailable/ { print $2 }' /proc/meminfo; }
rounds_above() { (($(counter_of "$1" precopy_rounds) > $2)); }
has_freed() { (($(available_kib "$1") > $2 - 8192)); }

# Nearly all bytes cross while the process runs.
test_precopy() {
	local before frozen

	(($#)) || set -- heap 12 warm
	start "$@" || return
	before=$(counter_of n1 precopy_bytes)
	precopy n2 || return
	frozen=$((bytes - $(counter_of n1 precopy_bytes) + before))
	((bytes > 12 << 20 && frozen < 3 << 20)) || { echo "$frozen bytes while frozen"; return 1; }
	stop
}

# A round takes six seconds, in which children come and go. It is repeated at most once.
test_precopy_forks() {
	local before frozen

	start heap 12 "$1" || return
	before=$(counter_of n1 precopy_bytes)
	precopy n2 --bandwidth 2M --max-downtime 1s || return
	frozen=$((bytes - $(counter_of n1 precopy_bytes) + before))
	((bytes < 30 << 20 && frozen < 3 << 20)) || { echo "$frozen bytes while frozen"; return 1; }
	stop
}

test_precopy_unseen() { start unseen "$@" && precopy n2 --bandwidth 2M && stop; }

test_merging_halves() { start unseen halves && as n1 "$ctl" migrate "$1" "$GPID" n2 && stop; }

test_precopy_top() {
	OUT=$SHARED/top.$count.out STOP=$SHARED/top.$count.stop
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec setarch -R "$@" >>"$0" 2>&1' "$OUT" \
		"$bin/unseen" "$STOP" stack) && says "$OUT" ^ready && precopy n2 && precopy n1 && stop
}

# The job's first use of its home's disk falls into the rounds, and does not end them.
test_precopy_async() {
	local aborted status=0 limit='cd /sys/fs/cgroup; echo +io >cgroup.subtree_control
		echo "$(stat -c %Hd:%Ld /local) riops=5" >"$(cut -d/ -f2 /proc/"$(pgrep -nx unseen)"/cgroup)/io.max"'

	needs_io_limits || return
	as n1 sh -c 'yes N | head -c 4096 >"$0"; sync' "/local/async.$count" &&
		start unseen async "/local/async.$count" && on n1 sh -ec "$limit" &&
		aborted=$(counter_of n1 handoff_aborted) && precopy n2 --bandwidth 2M &&
		becomes 1 "$aborted" counter_of n1 handoff_aborted && stop || status=1
	on n1 sh -c 'echo -io >/sys/fs/cgroup/cgroup.subtree_control' && return $status
}

# The job is small when its migration begins, and large when the destination has answered.
test_precopy_grown() {
	local status=0

	view_job "/tmp/grown.$count" perl -e '$| = 1; print "ready\n";
		select undef, undef, undef, .02 until -e "grow"; $heap = "x"; $heap x= 12 << 20;
		select undef, undef, undef, .1 until -e "end"' &&
		says "$OUT" ^ready && lab net n2 delay 300ms || return
	as n1 sh -c 'until "$0" ps "$1" | grep -q moving; do :; done; touch "$2/grow"' \
		"$ctl" "$GPID" "/tmp/grown.$count" &
	precopy n2 || status=1
	lab net n2 heal && wait $! && as n1 touch "/tmp/grown.$count/end" && view_ends && return $status
}

# Five processes share 24 MiB. It is sent once, and is still shared on the destination.
test_precopy_pool() {
	local n before

	start heap 24 pool || return
	for n in n2 n1; do
		before=$(available_kib $n)
		precopy $n || return
		((bytes < 40 << 20 && before - $(available_kib $n) < 60 << 10)) ||
			{ echo "$((before - $(available_kib $n))) KiB on $n"; return 1; }
	done
	stop
}

# Shared memory crosses in the rounds too, although its writes bypass the page tables.
test_precopy_shared() {
	local n from=n1 before frozen

	start heap 15 shared || return
	for n in n2 n1; do
		before=$(counter_of $from precopy_bytes)
		precopy $n || return
		frozen=$((bytes - $(counter_of $from precopy_bytes) + before)) from=$n
		((bytes > 14 << 20 && frozen < 2 << 20)) || { echo "$frozen bytes while frozen"; return 1; }
	done
	stop
}

# memory_pressure on|off: give the nodes swap space, and merge pages eagerly.
memory_pressure() {
	local n

	for n in n1 n2; do
		on $n sh -ec 'cd /sys/kernel/mm/ksm
			if [ $0 = off ]; then echo 0 >run; swapoff -a; exit; fi
			echo 1 >run
			grep -q " /local ext4 " /proc/mounts || exit 0
			[ -e /local/swap ] || { fallocate -l 24M /local/swap; chmod 600 /local/swap; }
			mkswap -q /local/swap; swapon /local/swap' "$1" || return
	done
}

# The nodes are so small that the kernel has turned huge pages off.
with_huge_pages_allowed() {
	local n status=0 setting=/sys/kernel/mm/transparent_hugepage/enabled
	local -A was

	for n in n1 n2; do
		was[$n]=$(on $n sed 's/.*\[\(.*\)\].*/\1/' $setting) && on $n sh -c "echo always >$setting" || return
	done
	"$@" || status=1
	for n in n1 n2; do on $n sh -c "echo ${was[$n]} >$setting"; done
	return $status
}

with_huge_pages() { with_huge_pages_allowed "$@" && on n2 grep '^thp_fault_alloc [1-9]' /proc/vmstat; }

# test_precopy_random [MIB]
test_precopy_random() {
	local i said rounds=0 to=(n2 n1) status=0

	memory_pressure on && start heap "${1:-6}" random || return
	for ((i = 0; i < ${SOAK:-8} && !status; i++)); do
		said=$(as n1 "$ctl" migrate --max-downtime 1ms "$GPID" "${to[i % 2]}" 2>&1) || status=1
		echo "$said"
		((status)) || rounds=$((rounds + ${said##*rounds=}))
	done
	note "$i migrations, $rounds rounds"
	stop && ((rounds >= i)) || status=1
	memory_pressure off && return $status
}

# A process that rewrites everything moves all the same, unless the limit is strict.
test_precopy_hot() {
	start heap 8 hot || return
	fails as n1 "$ctl" migrate --strict --bandwidth 4M "$GPID" n2 2>"$work/said" &&
		grep 'above the limit of 300 ms: raise --max-downtime, or add --throttle' "$work/said" &&
		[ "$(host) $(state)" = "n1 running" ] || { cat "$work/said"; return 1; }
	precopy n2 --bandwidth 4M && ((bytes < 20 << 20)) && stop
}

received_by() { on "$1" sh -c 'cat /sys/class/net/e*/statistics/rx_bytes' | awk '{ n += $1 } END { print n }'; }
has_received() { (($(received_by "$1") > $2)); }

# The node is empty, so its drain ends at once.
test_precopy_drained() {
	local before mover status=0

	start heap 12 hot && before=$(received_by n2) || return
	as n1 "$ctl" migrate --bandwidth 512K "$GPID" n2 >"$work/said" 2>&1 &
	mover=$!
	poll 60 has_received n2 $((before + (1 << 20))) && ctl n2 drain || status=1
	! wait $mover && grep -q 'stopped accepting' "$work/said" || { cat "$work/said"; status=1; }
	ctl n2 drain off && [ "$(host)" = n1 ] && stop && return $status
}

test_precopy_throttle() {
	local before

	start heap 8 hot || return
	before=$(counter_of n1 precopy_bytes)
	precopy n2 --throttle --bandwidth 4M --max-downtime 1s || return
	((bytes - $(counter_of n1 precopy_bytes) + before < 4 << 20)) && stop
}

# with_lanes TEST: run TEST with three further connections that compress, and check that they carry
# pages.
with_lanes() {
	local n before status=0

	for n in n1 n2; do
		on $n sh -c 'cd /sys/module/continuum/parameters && echo 3 >lanes && echo 1 >lz4' || return
	done
	before=$(($(counter_of n1 lane_bytes) + $(counter_of n2 lane_bytes)))
	"$@" && (($(counter_of n1 lane_bytes) + $(counter_of n2 lane_bytes) > before)) || status=1
	for n in n1 n2; do on $n sh -c 'echo -1 >/sys/module/continuum/parameters/lanes'; done
	return $status
}

has_lz4() { on n1 sh -c 'modprobe -q lz4; grep -qw lz4 /proc/crypto' || { echo "the kernel has no LZ4"; return 4; }; }

# The link is slow and the memory compresses well. The first 24 MiB are the measurement without LZ4.
test_precopy_compresses() {
	has_lz4 && start heap 80 text && precopy n2 --bandwidth 6M || return
	((bytes > 20 << 20 && bytes < 40 << 20)) && stop
}

# without_rounds MODE [OPTION...]
test_without_rounds() {
	start heap 6 "$1" && as n1 "$ctl" migrate "${@:2}" "$GPID" n2 | grep ' rounds=0$' && stop
}

# Migrations and checkpoints take all memory in the freeze.
test_untracked() {
	local run_options=(--protect 1s)

	start heap 6 warm &&
		says_and_fails limit as n1 "$ctl" migrate --strict --max-downtime 1ms "$GPID" n2 &&
		as n1 "$ctl" migrate --max-downtime 1ms "$GPID" n2 | grep ' rounds=0$' && is_saved &&
		is_saved && loses n2 && protect_recovers && regains n2 && stop
}

test_precopy_watcher() { test_without_rounds watcher; }

# in_rounds NODE: start a slow migration from n2 in the background, asked for on NODE.
in_rounds() {
	local before mode=warm options=(--bandwidth 512K)

	((${round:-1} == 1)) || mode=hot options=(--bandwidth 2M --throttle)
	start heap 16 $mode && move n2 || return
	before=$(counter_of n2 precopy_rounds) free_before=$(available_kib n3)
	as "$1" env --default-signal=INT "$ctl" migrate "${options[@]}" "$GPID" n3 >"$work/said" 2>&1 &
	mover=$!
	poll 120 rounds_above n2 $((before + ${round:-1} - 1))
}

# in_round N TEST: in_rounds returns when that round has begun.
in_round() { round=$1 "$2"; }

# gave_up PATTERN: the migration has failed for that reason, and the process runs on.
gave_up() {
	! wait "$mover" && grep -E "$1" "$work/said" && [ "$(host) $(state)" = "n2 running" ] ||
		{ cat "$work/said"; ctl n1 ps; return 1; }
}

test_precopy_cancel() {
	in_rounds n1 && on n1 pkill "-${1:-INT}" -f "^$ctl migrate" && gave_up "was cancelled" &&
		poll 20 has_freed n3 "$free_before" && stop
}

test_precopy_crash() {
	in_rounds n1 && lab crash n3 && gave_up "n3|destination" && boots n3 && precopy n3 && stop
}

test_precopy_cut() {
	in_rounds n1 && lab net n3 cut && gave_up "n3|destination" || { lab net n3 heal; return 1; }
	lab net n3 heal && all_alive && poll 90 has_freed n3 "$free_before" && stop
}

test_precopy_source_crash() {
	in_rounds n1 && lab crash n2 && ! wait "$mover" && boots n2 &&
		poll 90 has_freed n3 "$free_before" && fails on n3 pgrep -x heap &&
		poll 60 eval '[ "$(state)" = ended ]'
}

test_precopy_ends() {
	in_rounds n1 && stop && ! wait "$mover" && grep -E "has ended|is ending" "$work/said" &&
		poll 20 has_freed n3 "$free_before"
}

# Something else takes the destination's memory after it has accepted the process.
# leave_only NODE KIB: take the rest of the node's memory, until /run/ballast is unmounted.
leave_only() {
	on "$1" sh -c 'mkdir -p /run/ballast && mount -t tmpfs -o size=100% none /run/ballast &&
		fallocate -l "$(awk "/^MemAvailable/ { print \$2 - $0 }" /proc/meminfo)K" /run/ballast/a' "$2"
}

test_precopy_source_short() {
	local before status=0

	start heap 12 warm && move n2 && before=$(counter_of n2 precopy_rounds) || return
	leave_only n2 30000 && poll 20 eval 'ctl n1 peers -j | grep -qE "\"mem_pct\": *9[0-9]"' &&
		ctl n2 drain && ! rounds_above n2 "$before" || { ctl n2 peers; status=1; }
	on n2 umount /run/ballast
	ctl n2 drain off && stop && return $status
}

test_precopy_setting() {
	local status=0

	ctl n1 set max_downtime 1m && test_without_rounds warm || status=1
	ctl n1 set max_downtime 300ms && return $status
}

# The process is small, so nothing tells in advance that the slow link will exceed the limit.
test_precopy_strict_in_freeze() {
	local status=0

	start counter && lab net n2 delay 400ms || return
	says_and_fails 'the downtime has reached the limit' as n1 "$ctl" migrate --strict "$GPID" n2 || status=1
	lab net n2 heal && [ "$(host) $(state)" = "n1 running" ] && stop && return $status
}

test_precopy_no_room() {
	local status=0

	in_rounds n1 || return
	leave_only n3 18000 && gave_up "n3: no room" || status=1
	on n3 umount /run/ballast
	poll 20 has_freed n3 "$free_before" && stop && return $status
}

# The job forks after its heap has been sent. The destination has no room for two copies.
test_precopy_fork_room() {
	local before status=0

	view_job "/tmp/fork.$count" perl -e '$| = 1; $SIG{USR1} = sub { fork or sleep 1000 };
		$heap = "x"; $heap x= 80 << 20; print "ready\n";
		for (;;) { substr($heap, $_ << 12, 1) ^= "\1" for 1 .. 1000; select undef, undef, undef, .1 }' &&
		says "$OUT" ^ready && before=$(counter_of n1 precopy_rounds) && leave_only n2 170000 || return
	as n1 "$ctl" migrate --bandwidth 16M "$GPID" n2 &
	poll 120 rounds_above n1 "$before" && as n1 "$ctl" kill -s USR1 "$GPID" && wait $! || status=1
	on n2 umount /run/ballast
	put_down && return $status
}

# Like Redis, the job has turned huge pages off for itself: prctl(PR_SET_THP_DISABLE).
test_precopy_small_pages() {
	view_job "/tmp/small.$count" perl -e '$| = 1; syscall 157, 41, 1, 0, 0, 0; $heap = "x"; $heap x= 24 << 20;
		print "ready\n"; select undef, undef, undef, .1 until -e "end"' && says "$OUT" ^ready &&
		precopy n2 && on n2 grep '^AnonHugePages: *0 ' "/proc/$(field pid)/smaps_rollup" && put_down
}

test_pool_of_zeros() { start unseen zeros && move n2 && stop; }

node_slab_kib() { on n1 awk '/^SUnreclaim/ { print $2 }' /proc/meminfo; }

# No cgroup pays for the tracker. The job has 24 MiB, which its members share.
test_precopy_allowance() {
	local before most=0 now

	start unseen scattered && before=$(node_slab_kib) || return
	as n1 "$ctl" migrate --max-downtime 1ms --bandwidth 2M "$GPID" n2 &
	while kill -0 $! 2>/dev/null && ((most < 80 << 10)); do
		now=$(($(node_slab_kib) - before)) most=$((now > most ? now : most))
		sleep 1
	done
	note "the kernel has taken $((most >> 10)) MiB"
	((most < 80 << 10)) && wait $! && stop
}

# The job needs its home in the rounds, and cannot leave it again.
test_precopy_recalled() {
	local before

	view_job "/tmp/recalled.$count" perl -e '$| = 1; $heap = join "", map { pack "d", rand } 1 .. 1e5; $heap x= 16;
		$SIG{USR1} = sub { open L, "/proc/locks" and print "opened\n" }; print "ready\n"; sleep 1 while 1' &&
		says "$OUT" ^ready && move n2 && before=$(counter_of n2 precopy_rounds) || return
	as n1 "$ctl" migrate --bandwidth 256K "$GPID" n3 &
	poll 120 rounds_above n2 "$before" && as n1 "$ctl" kill -s USR1 "$GPID" && says "$OUT" ^opened && ! wait $! &&
		[ "$(host) $(field hops)" = "n1 2" ] && put_down
}

# The OFFER has the old settings. The rounds are not repeated for that.
test_precopy_settings() {
	local aborted

	aborted=$(counter_of n2 handoff_aborted) && in_rounds n1 && as n1 "$ctl" set "$GPID" ttl 77 && wait "$mover" &&
		[ "$(host) $(field ttl) $(counter_of n2 handoff_aborted)" = "n3 77 $aborted" ] &&
		stop || { cat "$work/said"; ctl n1 ps; return 1; }
}

# The same for a process that is frozen, on a slow link.
test_late_setting() {
	local pid status=0

	start counter && move n2 && pid=$(field pid) && lab net n2 delay 400ms || return
	as n2 sh -c 'until grep -qs "frozen 1" /sys/fs/cgroup$(cut -d: -f3 /proc/$2/cgroup)/cgroup.events ||
		[ ! -e /proc/$2 ]; do sleep 0.05; done; "$0" set "$1" lease 1h' "$ctl" "$GPID" "$pid" &
	as n2 "$ctl" migrate "$GPID" n3 && wait $! || status=1
	lab net n2 heal && [ "$(host) $(field lease_ms)" = "n3 3600000" ] && stop && return $status
}

test_precopy_progress() {
	start heap 6 warm || return
	timeout 300 "${lab_exec[@]}" -t -u "$USER" n1 -- "$ctl" migrate --bandwidth 2M "$GPID" n2 \
		</dev/null >"$work/said"
	grep -a 'round 1: [0-9.]*[KM] remaining' "$work/said" || { cat -v "$work/said"; return 1; }
	on n1 sh -c '"$0" events --since 0 | { grep -m 1 "$1"; found=$?; pkill -f "^$0 events"; exit $found; }' \
		"$ctl" "$GPID .*to n2: round 1: [0-9]* KiB remaining" && stop
}

# The tools on the source show the round, the rest, the dirty rate and the expected downtime.
test_precopy_shown() {
	local tracer name

	start heap 8 warm || return
	on n1 sh -c '"$0" report -o /run/report.svg & "$0" trace --moves 1 "$1"; kill $!; wait' \
		"$ctl" "$GPID" >"$work/trace" 2>&1 &
	tracer=$!
	poll 60 grep -q 'tracing\|continuumctl' "$work/trace" || return
	grep -q ^tracing "$work/trace" || { cat "$work/trace"; return 4; }
	precopy n2 --bandwidth 1M &
	mover=$!
	poll 60 eval 'ctl n1 metrics >"$work/metrics" && grep -q "_precopy_round{" "$work/metrics"'
	wait "$mover" && wait "$tracer" || return
	for name in round remaining_bytes dirty_bytes_per_second expected_downtime_seconds; do
		grep "^continuum_precopy_$name{gpid=\"$GPID\"} [0-9]" "$work/metrics" || return
	done
	grep "^$GPID round 1: 8.*M remaining, dirty .*/s, expected downtime [0-9]* ms" "$work/trace" &&
		on n1 grep "v10\"><title>$GPID.*round 1: [0-9]* KiB remaining" /run/report.svg && stop
}

test_precopy_drain() {
	local before

	start heap 8 pool && move n2 || return
	before=$(counter_of n2 precopy_rounds)
	ctl n2 drain && ctl n2 drain off && rounds_above n2 "$before" && stop
}

# Both want the CPU. The older one would be chosen, if it did not keep rewriting its memory.
test_precopy_valve() {
	local hot status=0

	((${LAB_CPUS:-1} == 1)) || { echo "two processes do not overload several CPUs"; return 4; }
	start heap 24 hot || return
	hot=("$GPID" "$OUT" "$STOP")
	start heap 24 busy && poll 60 eval '(($(field cpu_ms) > 4000))' && ctl n1 set valve on || return
	poll 90 eval 'hops | grep -qv ^0' && [ "$(field hops) $(GPID=${hot[0]} field hops)" = "1 0" ] ||
		{ ctl n1 ps; ctl n1 explain "${hot[0]}"; status=1; }
	ctl n1 set valve off
	stop && GPID=${hot[0]} OUT=${hot[1]} STOP=${hot[2]} stop && return $status
}

test_precopy_loginuid() {
	local before

	view_job "/tmp/login.$count" perl -e '$| = 1; $heap = "x"; $heap x= 12 << 20;
		$SIG{USR1} = sub { open F, ">/proc/self/loginuid"; syswrite F, 4711 and close F and print "set\n" };
		print "ready\n"; sleep 1 while 1' && says "$OUT" ^ready &&
		before=$(counter_of n1 precopy_rounds) || return
	as n1 "$ctl" migrate --bandwidth 1M "$GPID" n2 &
	poll 120 rounds_above n1 "$before" && as n1 "$ctl" kill -s USR1 "$GPID" && says "$OUT" ^set &&
		wait $! && on n2 grep -x 4711 "/proc/$(field pid)/loginuid" && put_down
}

# The job has a change that is not on disk when the migration begins, and syncs it in the rounds.
test_precopy_home_crash() {
	local before mover dir=/local/synced.$count status=0

	needs_disks && as n1 sh -c 'mkdir "$0"; : >"$0/f"; sync' "$dir" &&
		view_job "$dir" perl -e '$| = 1; $heap = "x"; $heap x= 32 << 20;
		$SIG{USR1} = sub { exit if ++$n == 3; open F, "+<f" or die;
			$n == 1 ? syswrite F, "x" : syscall 74, fileno F; close F; print "step$n\n" };
		print "ready\n"; sleep 1 while 1' && says "$OUT" ^ready && move n2 &&
		as n2 "$ctl" kill -s USR1 "$GPID" && says "$OUT" ^step1 &&
		before=$(counter_of n2 precopy_rounds) || return
	as n2 "$ctl" migrate --bandwidth 256K "$GPID" n3 &
	mover=$!
	poll 120 rounds_above n2 "$before" && as n2 "$ctl" kill -s USR1 "$GPID" &&
		says "$OUT" ^step2 && sleep 2 && lab crash n1 && boots n1 || status=1
	ctl n2 set accept off		# lifts the limit on the bandwidth
	wait $mover || status=1
	ctl n2 set accept on && as n3 "$ctl" kill -s USR1 "$GPID" && home_status 0 && return $status
}

precopy_tests() {
	local n

	[ "$BUILD" != untracked ] || add untracked "pre-copy: a kernel without soft-dirty" test_untracked
	add - "pre-copy: a job that grows before it is frozen" test_precopy_grown
	add gate,smoke,debug,versions "pre-copy: memory crosses while it runs" test_precopy
	add debug "pre-copy: a pool of workers" test_precopy_pool
	add - "pre-copy: a pool that shares pages of zeros" test_pool_of_zeros
	add slow "pre-copy: the tracker's memory is bounded" test_precopy_allowance
	add debug "pre-copy: a call brings the job home first" test_precopy_recalled
	add debug "pre-copy: a setting changes in the rounds" test_precopy_settings
	add debug "pre-copy: a setting changes before the commit" test_late_setting
	add debug "pre-copy: a parent keeps forking" test_precopy_forks spawner
	add debug "pre-copy: children save the parent's memory" test_precopy_forks saver
	add - "pre-copy: the last child ends" test_precopy_forks leaver
	add - "pre-copy: huge pages, a parent keeps forking" with_huge_pages test_precopy_forks spawner
	add - "pre-copy: no huge pages for a job that forbids them" with_huge_pages_allowed test_precopy_small_pages
	add - "pre-copy: huge pages, a pool of workers" with_huge_pages test_precopy_pool
	add debug "pre-copy: a heap outgrows its window" test_precopy unseen growing
	add wide,debug "pre-copy: a large stack" test_precopy unseen stack
	add - "pre-copy: a large stack at the highest address" test_precopy_top
	add - "pre-copy: a forced write between two merges" test_precopy_unseen forced
	add wide "pre-copy: inherited memory merges with its reserve" test_precopy_unseen reserved
	add - "pre-copy: shared and own halves merge" test_merging_halves --max-downtime=1ms
	add - "pre-copy: shared and own halves merge after stop-and-copy" test_merging_halves --stop-and-copy
	add - "pre-copy: asynchronous reads" test_precopy_async
	add debug "pre-copy: shared memory" test_precopy_shared
	add debug,soak,slow "pre-copy: random changes" test_precopy_random
	add debug,slow "pre-copy: huge pages, random changes" with_huge_pages test_precopy_random 30
	add debug,slow "pre-copy: lanes, random changes" with_lanes test_precopy_random
	add debug "pre-copy: lanes, shared memory" with_lanes test_precopy_shared
	add debug "pre-copy: lanes, Ctrl-C" with_lanes test_precopy_cancel
	add slow "pre-copy: lanes, the network is cut" with_lanes test_precopy_cut
	add - "pre-copy: LZ4 where it pays" test_precopy_compresses
	add - "pre-copy: everything changes" test_precopy_hot
	add debug "pre-copy: a drain of the destination ends it" test_precopy_drained
	add debug "pre-copy: --throttle" test_precopy_throttle
	add - "pre-copy: --stop-and-copy" test_without_rounds warm --stop-and-copy
	add - "pre-copy: not within a generous limit" test_without_rounds warm --max-downtime 1m
	add - "pre-copy: the node's own limit" test_precopy_setting
	add - "pre-copy: --strict gives up in the freeze" test_precopy_strict_in_freeze
	add - "pre-copy: not on a node that is short of memory" test_precopy_source_short
	add - "pre-copy: not if it reads soft-dirty bits" test_precopy_watcher
	add - "pre-copy: progress on a terminal" test_precopy_progress
	add - "pre-copy: trace, metrics and report" test_precopy_shown
	add - "pre-copy: the valve prefers a process that writes little" test_precopy_valve
	add - "pre-copy: drain" test_precopy_drain
	add debug "pre-copy: Ctrl-C" test_precopy_cancel
	add -     "pre-copy: SIGTERM" test_precopy_cancel TERM
	add debug "pre-copy: the process ends" test_precopy_ends
	add slow "pre-copy: a fork needs no room for two copies" test_precopy_fork_room
	add - "pre-copy: the destination runs out of memory" test_precopy_no_room
	add slow "pre-copy: the destination crashes" test_precopy_crash
	add slow "pre-copy: the login uid is set in the rounds" test_precopy_loginuid
	add slow "pre-copy: the home crashes in the rounds, after a sync" test_precopy_home_crash
	add slow "pre-copy: the source crashes" test_precopy_source_crash
	add slow "pre-copy: the network is cut" test_precopy_cut
	for n in 2 3; do
		add slow "pre-copy: round $n, the destination crashes" in_round $n test_precopy_crash
		add slow "pre-copy: round $n, the source crashes" in_round $n test_precopy_source_crash
		add slow "pre-copy: round $n, the network is cut" in_round $n test_precopy_cut
	done
}
