# SPDX-License-Identifier: GPL-2.0
#
# Distributed fork: processes that create children on other nodes.

# ends_well [SECONDS]: the workload finishes by itself and prints PASS.
ends_well() {
	local status=0

	LIMIT=$((${1:-60} * SLOW)) as n1 "$ctl" wait "$GPID" >"$work/wait" 2>&1 || status=$?
	[ $status = 0 ] && grep -q '^PASS$' "$(here "$OUT")" && return
	echo "wait $GPID: exit status $status, $(cat "$work/wait"); $OUT:"
	cat "$(here "$OUT")"
	return 1
}

# family_of GPID: print how many members of this family are alive, as n1 sees it.
family_of() {
	ctl n1 ps -j | python3 -c 'import json, sys
print(sum(p["family"] == sys.argv[1] for p in json.load(sys.stdin)))' "$1"
}

# capsules NODE: print the number of capsules that contain a process.
capsules() {
	on "$1" sh -c 'grep -l "populated 1" /sys/fs/cgroup/continuum/cap-*/process/cgroup.events 2>/dev/null | wc -l'
}

# Wait until no process is listed and no capsule is populated on any node.
nothing_left() {
	local n

	becomes 30 '[]' sh -c "$(printf '%q ' "$top/tools/lab/lab" -L "$LAB" exec n1 -- "$ctl" ps -j) | tr -d ' \n'" || return
	for n in "${NODES[@]}"; do
		becomes 30 0 capsules "$n" || return
	done
}

# forks MODE COUNT [NODE...]: run dfork in this mode. It must pass and leave nothing behind.
forks() {
	start "${fork_program:-dfork}" "$@" && ends_well "${fork_limit:-60}" && nothing_left
}

test_fork_each() { forks each $((2 * ${#NODES[@]})) "${NODES[@]}" && fork_program=dfork.static forks each 4; }
test_fork_threads() { forks threads "${#NODES[@]}" "${NODES[@]}"; }
test_fork_nest() { forks nest 2; }
test_fork_errors() { forks errors 2 "${NODES[@]:0:2}"; }

test_fork_refuses() {
	local what

	for what in pipe socketpair eventfd timerfd epoll memfd shared; do
		start dfork refuse $what && ends_well || return
		grep -q '^reason: .*cannot share' "$(here "$OUT")" || { cat "$(here "$OUT")"; return 1; }
	done
}

# A process that was not started by Continuum cannot fork this way, and is told why.
test_fork_alone() {
	as n1 "$bin/dfork" /nowhere time 1 >"$work/alone"
	grep -q 'not a Continuum process' "$work/alone" && return
	cat "$work/alone"
	return 1
}

# Remote children write to their parent's pipe and terminal on the home node.
test_fork_prints() {
	local n=${#NODES[@]} i

	as n1 sh -c '"$@" | cat' - "$ctl" run -- "$bin/dfork" /nowhere print "$n" "${NODES[@]}" >"$work/printed"
	timeout $((120 * SLOW)) "$top/tools/lab/lab" -L "$LAB" exec -t -u "$USER" n1 -- "$ctl" run -- \
		"$bin/dfork" /nowhere print "$n" "${NODES[@]}" </dev/null >"$work/printed.tty"
	for i in "$work/printed" "$work/printed.tty"; do
		[ "$(grep -cE 'child [0-9]+ prints' "$i")" = "$n" ] && grep -q PASS "$i" ||
			{ cat "$i"; return 1; }
	done
	nothing_left
}

# The parent runs on a remote host. Its home node still authorizes and records the children.
test_fork_away() {
	local run_options=()

	start dfork move_each 4 n2 "${NODES[@]}" && ends_well && nothing_left
}

# A family that exceeds its budget is told why, and other processes are unaffected.
test_fork_budget() {
	local neighbour out stop status=0

	start counter || return
	neighbour=$GPID out=$OUT stop=$STOP
	ctl n1 set family_budget 12 || return
	start dfork bomb && says "$OUT" '^stopped: Resource temporarily unavailable: .*budget' 60 || status=1
	ctl n1 set family_budget 4096
	[ $status = 0 ] || return
	ends_well || return	# the first process exits, which ends the family
	becomes 30 0 family_of "$GPID" || return
	GPID=$neighbour OUT=$out STOP=$stop
	stop && nothing_left
}

# Remote children also fork locally. Their capsules on one node share one budget.
test_fork_mixed() {
	local neighbour out stop node n status=0

	start counter || return
	neighbour=$GPID out=$OUT stop=$STOP
	for node in "${NODES[@]}"; do ctl "$node" set family_budget 30 || return; done
	start dfork mixed 6 "${NODES[@]}" && says "$OUT" '^fork: Resource temporarily unavailable' 60 &&
		says "$OUT" '^stopped: Resource temporarily unavailable: .*budget' 60 || status=1
	for node in "${NODES[@]}"; do
		n=$(on "$node" cat /sys/fs/cgroup/continuum/pids.current)
		echo "$node: $n processes"
		[ "$n" -lt 1000 ] || status=1
	done
	for node in "${NODES[@]}"; do ctl "$node" set family_budget 4096; done
	[ $status = 0 ] && ends_well && becomes 60 0 family_of "$GPID" || return
	GPID=$neighbour OUT=$out STOP=$stop
	[ "$(state)" = running ] && stop && nothing_left
}

# When the first process of a family exits or is killed, all others end too, except with --linger.
test_fork_family_ends() {
	start dfork sleep 6 && says "$OUT" ^forked 60 || return
	[ "$(family_of "$GPID")" = 7 ] || { ctl n1 ps; return 1; }
	stop && nothing_left || return
	start dfork sleep 6 && says "$OUT" ^forked 60 || return
	as n1 "$ctl" kill -s KILL "$GPID" || return
	nothing_left || return
	run_options=(--linger)
	start dfork sleep 3 && says "$OUT" ^forked 60 && stop || return
	run_options=()
	sleep 3
	[ "$(family_of "$GPID")" = 3 ] || { echo "with --linger:"; ctl n1 ps; return 1; }
	as n1 "$ctl" kill --family "$GPID" || return
	nothing_left
}

# A node reboots. The parent learns that its children there are lost.
test_fork_host_lost() {
	local last=${NODES[-1]}

	start dfork lost 4 n1 "$last" && says "$OUT" ^forked 60 || return
	lab crash "$last" && lab boot "$last" && alive_again "$last" || return
	says "$OUT" "^ended 3 on $last" 60 || return
	becomes 30 3 family_of "$GPID" || return
	as n1 "$ctl" kill -s KILL "$GPID"
	nothing_left
}

# A node crashes while children are created on it. Each child is either reported or does not exist.
test_fork_host_crashes() {
	local last=${NODES[-1]} status=0

	start dfork crash 24 "${NODES[@]}" || return
	sleep 1.$((RANDOM % 10))
	lab crash "$last"
	lab boot "$last" && alive_again "$last" || return
	ends_well 240 && nothing_left
}

# The parent is killed at various points of the fork. No child is left, complete or not.
test_fork_killed() { slowly n2 killed_in_forks && nothing_left; }
killed_in_forks() {
	local after status early=0

	for after in 0.2 0.8 1.6 3; do
		start dfork sleep 9 "${NODES[@]}" || return
		sleep "$after"
		grep -q ^forked "$(here "$OUT")" || early=$((early + 1))
		as n1 "$ctl" kill -s KILL "$GPID" || return
		status=0
		as n1 "$ctl" wait "$GPID" || status=$?
		[ $status = 137 ] || { echo "wait: exit status $status, not 137"; return 1; }
	done
	note "$early of 4 were killed in the call"
	((early))
}

# who_lives NODE...: print "agreed" if the home node's list matches the capsules on these nodes.
who_lives() {
	local n known there

	for n in "$@"; do
		known=$(ctl n1 ps -j | python3 -c 'import json, sys
print(sum(p["host"] == sys.argv[1] and p["state"] == "running" for p in json.load(sys.stdin)))' "$n")
		there=$(capsules "$n")
		[ "$known" = "$there" ] || { echo "$n: $known known, $there there"; return; }
	done
	echo agreed
}

# The parent's remote host crashes during the fork. The home node knows which children are alive.
test_fork_caller_crashes() {
	local after last=${NODES[-1]} run_options=(--linger)

	for after in 0.5 2; do
		start dfork move_sleep 12 n2 n1 "$last" && says "$OUT" ^moved || return
		slowly "$last" crash_after "$after" n2 || return
		becomes 60 missing blocks_of n2 blocks && becomes 60 agreed who_lives n1 "$last" || return
		note "$(($(capsules n1) + $(capsules "$last"))) of 12 lived"
		lab boot n2 && alive_again n2 || return
		as n1 "$ctl" kill --family "$GPID"
		nothing_left || return
	done
}
crash_after() { sleep "$1"; lab crash "$2"; }

# The home node is cut off while children ask it for permission to start. Once it is back, each
# child is either reported or does not exist.
test_fork_home_cut() {
	local after last=${NODES[-1]} status=0

	for after in 0.5 2; do
		start dfork move_crash 12 n2 n2 "$last" && says "$OUT" ^moved || return
		slowly n1 cut_after "$after" n1 || return
		alive_again n2 && alive_again "$last" && ends_well 240 && nothing_left || return
		note "$(grep ^made "$(here "$OUT")")"
	done
}

cut_after() { sleep "$1"; lab net "$2" cut; sleep 12; }

# Let "dfork collect" fork, and wait until its children have ended.
children_end() { step fork && says "$OUT" ^forked && becomes 30 1 family_of "$GPID"; }

# The parent migrates between two waits. It gets each child once.
test_fork_moves_between_waits() { start dfork collect 3 && children_end && move n2 && stop && nothing_left; }

# The parent forks after its checkpoint, and again after the restore. It gets only the new children.
test_fork_restored() {
	local was

	start dfork collect 3 && was=$GPID && keep && children_end && put_down &&
		refused n1 'started other jobs' "$IMAGE" && bring_back n1 --keep-output || return
	[ "$GPID" = "$was" ] || { echo "$was came back as $GPID"; return 1; }
	stop && nothing_left
}

# Under the GPID of another node, the parent's waits would find no children.
test_fork_restored_elsewhere() {
	start dfork collect 3 && children_end && keep && put_down &&
		refused n2 'yet to wait for children.*--force' "$IMAGE" && bring_back n1 && stop && nothing_left
}

# The checkpoint is made between two waits. The restored parent gets each other child once.
test_fork_restored_between_waits() {
	start dfork collect 3 && children_end && keep && put_down && bring_back n1 && stop && nothing_left
}

# The parent is saved to disk between two waits. It gets each child once.
test_fork_parked() {
	local run_options=(--pin)

	start dfork collect 3 && children_end && home_restarts && home_finds "n1 running" &&
		home_logged "$GPID is restored" && stop
}

# with_parameter NAME VALUE COMMAND...: run COMMAND while the module on n1 has this parameter.
with_parameter() {
	local file=/sys/module/continuum/parameters/$1 was status=0

	was=$(on n1 cat "$file") && on n1 sh -c 'echo "$1" >"$0"' "$file" "$2" || return
	"${@:3}" || status=$?
	on n1 sh -c 'echo "$1" >"$0"' "$file" "$was" && return $status
}

is_forgotten() { ctl n1 ps -a >"$work/all" && ! grep -q "^$1 " "$work/all"; }

# The parent waits only after the record of a job that ended later than its children has expired.
waits_late() {
	local later

	start dfork collect 3 && children_end && later=$(as n1 "$ctl" run -d true) &&
		poll 90 is_forgotten "$later" && stop && nothing_left
}

# Create many children, and note the time beside that of fork and exec on one node. See also
# selftests/bench/forks.
test_fork_many() {
	local n=${FORK_MANY:-300} spawned forked

	fork_program=dfork.static fork_limit=400 forks spawn $((n / 3)) || return
	spawned=$(sed -n 's/^spawned .* all_ms //p' "$(here "$OUT")")
	fork_program=dfork.static fork_limit=400 forks time "$n" || return
	forked=$(sed -n 's/^children .* all_ms //p' "$(here "$OUT")")
	note "$n children: $forked ms, fork and exec of as many on one node: $((spawned * 3)) ms"
}

fork_tests() {
	add gate,debug,versions "fork onto nodes" test_fork_each
	add debug            "fork with threads" test_fork_threads
	add debug            "children fork" test_fork_nest
	add -                "fork and bad input" test_fork_errors
	add -                "fork refuses what cannot be shared" test_fork_refuses
	add -                "fork outside of the cluster" test_fork_alone
	add -                "children print at home" test_fork_prints
	add debug            "fork away from home" test_fork_away
	add -                "fork bomb in the cluster" test_fork_budget
	add -                "fork bomb, here and there" test_fork_mixed
	add -                "families end together" test_fork_family_ends
	add -                "a parent migrates between two waits" test_fork_moves_between_waits
	add -                "a restored parent has no later children" test_fork_restored
	add -                "a parent is restored between two waits" test_fork_restored_between_waits
	add -                "a parent with children to collect keeps its GPID" test_fork_restored_elsewhere
	add slow             "a parked parent keeps its children" test_fork_parked
	add slow             "children's results wait for their parent" with_parameter exit_record_s 1 waits_late
	add -                "children's results are not pushed out" with_parameter family_records 4 forks hoard 20
	add slow             "many children" test_fork_many
	add slow             "children are lost with their host" test_fork_host_lost
	add slow             "a node crashes during a fork" test_fork_host_crashes
	add slow             "killed while it forks" test_fork_killed
	add slow             "the forking node crashes" test_fork_caller_crashes
	add slow             "home is cut off during a fork" test_fork_home_cut
}
