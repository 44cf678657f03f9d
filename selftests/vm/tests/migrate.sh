# SPDX-License-Identifier: GPL-2.0
#
# Migration of single processes. Each workload holds one kind of state and verifies it.

needs_directory() { [[ $1 == files* || $1 == memory* ]]; }

test_moved() {
	if needs_directory "$1"; then
		travels "$1" "$SHARED/$1.dir"
	elif [[ $* == counter?(.static) ]]; then
		travels "$1" busy
	else
		travels "$@"
	fi
}

# After a series of migrations the uid is unchanged and every hop has been counted.
test_many_moves() {
	local i n=0 before

	start counter || return
	before=$(field uid)
	for i in 2 3 1 3 2 1 2 1 3 1; do
		[ -n "${NODES[i - 1]:-}" ] || i=2
		[ "$(host)" = "n$i" ] && continue
		move "n$i" || return
		n=$((n + 1))
	done
	[ "$(field hops)" = $n ] || { echo "hops: $(field hops), not $n"; return 1; }
	[ "$(field uid)" = "$before" ] || { echo "uid changed"; return 1; }
	stop
}

# A process of root migrates with its credentials.
test_root_moves() {
	USER=root
	travels state
}

test_fresh_files() { start files "$SHARED/fresh.$count" fresh && move n2 && stop; }

test_moves_itself() {
	start self "${NODES[1]}" n1 || return
	stop
}

# A destination without huge pages refuses the process and names the sysctl to set.
test_huge() {
	local status=0

	huge_pages 10 n1 && start huge private,shared && fails as n1 "$ctl" migrate "$GPID" n2 2>"$work/said" &&
		grep nr_hugepages "$work/said" && huge_pages 10 n2 && move n2 && move n1 && stop ||
		{ cat "$work/said"; status=1; }
	huge_pages 0 n1 n2 && return $status
}

# A seccomp filter on a node's continuumd applies to processes restored on that node, and does not
# follow them to other nodes.
test_filter_of_node() {
	local status=0 last=${NODES[-1]}

	ctl "$last" down && goes_up "$last" "$bin/sandbox" - && alive_again "$last" || return
	start sandbox node=1 && move "$last" && stop &&
		start sandbox node=0 && move "$last" && move n1 && stop || { status=1; sweep; }
	ctl "$last" down && goes_up "$last" && alive_again "$last" && return $status
}

test_suspend() {
	start calls still || return
	for _ in 1 2 3 4 5; do
		as n1 "$ctl" suspend "$GPID" || return
		[ "$(state)" = suspended ] || { echo "state: $(state)"; return 1; }
		as n1 "$ctl" suspend "$GPID" || return		# suspend is idempotent
		sleep 0.3
		as n1 "$ctl" resume "$GPID" || return
		[ "$(state)" = running ] || { echo "state: $(state)"; return 1; }
		sleep 0.3
	done
	stop
}

# System calls with a 40 s timeout are interrupted partway, and must not restart with the full
# timeout. One workload is only suspended; the other also migrates.
test_time_left() {
	local still still_out still_stop

	start calls left,still || return
	still=$GPID still_out=$OUT still_stop=$STOP
	start calls left || return
	sleep 16
	as n1 "$ctl" suspend "$still" && as n1 "$ctl" suspend "$GPID" && sleep 1 && as n1 "$ctl" resume "$GPID" &&
		sleep 1 && as n1 "$ctl" resume "$still" || return
	move n2 || return
	says "$OUT" "^done" 90 && stop || return
	GPID=$still OUT=$still_out STOP=$still_stop
	says "$OUT" "^done" 90 && stop
}

# Signals arrive while the process is frozen, before and after its state is dumped.
test_late() {
	local sent_before

	start late || return
	sends n1 40000
	sleep 2
	move n2 || return
	sent && wakes n2 && stop
}

# Signals arrive at a high rate, also while the source copy exits. All are delivered, in order.
test_late_many() {
	local sent_before from=n1 to

	start late || return
	for to in n2 n1 n2; do
		sends $from "${1:-1000}"
		sleep 1
		move $to && sent || return
		from=$to
	done
	wakes n2 && stop
}

# One member sleeps for ever. Another spends nearly all its time in a poll(2) that does not wait.
test_extreme_timeouts() {
	local n

	view_job "/tmp/timeouts.$count" sh -c 'sleep infinity & python3 -c "$0" && kill $!' '
import os, select
fds = [os.dup(fd) for fd in os.pipe()[:1] * 900]
p = select.poll()
for fd in fds: p.register(fd, select.POLLIN)
print("ready", flush=True)
while not os.path.exists("end"):
    for _ in range(200): assert not p.poll(0)' && says "$OUT" ^ready || return
	for n in "${NODES[@]:1}" n1 "${NODES[@]:1}" n1; do move "$n" || return; done
	on n1 pgrep -xf 'sleep infinity' && as n1 touch "/tmp/timeouts.$count/end" && view_ends
}

test_moved_child() { TREE=1 travels "$@"; }

migrate_tests() {
	add gate,debug       "moved counter" test_moved counter
	add gate,debug       "moved fp" test_moved fp
	add gate,smoke,debug,versions "moved threads" test_moved threads
	add gate,debug       "moved signals" test_moved signals
	add gate,smoke,debug "moved timers" test_moved timers
	add wide,debug       "moved calls" test_moved calls
	add gate,debug       "moved files" test_moved files
	add wide,debug       "moved pipes" test_moved pipes
	add wide,debug       "moved sparse" test_moved sparse
	add gate,debug       "moved memory" test_moved memory
	add gate,smoke,debug "moved state" test_moved state
	add wide,debug       "moved counter static" test_moved counter.static
	add -                "moved fp static" test_moved fp.static
	add -                "moved threads static" test_moved threads.static
	add -                "moved signals static" test_moved signals.static
	add -                "moved timers static" test_moved timers.static
	add -                "moved calls static" test_moved calls.static
	add -                "moved files static" test_moved files.static
	add -                "moved pipes static" test_moved pipes.static
	add -                "moved sparse static" test_moved sparse.static
	add -                "moved memory static" test_moved memory.static
	add -                "moved state static" test_moved state.static
	add debug            "moved threads that have outlived the main one" \
		test_moved threads alone
	add wide,debug       "moved threads that have outlived the main one, in a child" \
		test_moved_child threads alone
	add -                "moved files that are just made" test_fresh_files
	add debug            "moved huge pages" test_huge
	add wide,smoke,debug "moved seccomp filters" test_moved sandbox threads,shared,deadly
	add -                "seccomp filter of a node" test_filter_of_node
	add wide,debug       "moved counter in the vDSO" test_moved counter vdso
	add -                "moved counter deep in its stack" test_moved counter deep
	add -                "moved fp without AVX" test_moved fp sse
	add -                "moved ten times" test_many_moves
	add -                "moved as root" test_root_moves
	add gate,debug       "moves itself" test_moves_itself
	add gate,debug       "suspend and resume" test_suspend
	add debug            "signals on the way" test_late
	add -                "many signals on the way" test_late_many
	add slow             "time left after a move and a suspend" test_time_left
	add -                "timeouts of zero and of infinity" test_extreme_timeouts
}
