# SPDX-License-Identifier: GPL-2.0
#
# The load balancer (the "valve"), draining a node, and the scheduler tick hook. With LONG=1, the
# check that nothing more migrates lasts two minutes instead of twenty seconds.

# everywhere ARGUMENT...: run continuumctl on all nodes.
everywhere() {
	local n

	for n in "${NODES[@]}"; do
		ctl "$n" "$@" || return
	done
}

# valve_open COMMAND...: run COMMAND with the load balancer on.
valve_open() {
	local status=0

	everywhere set valve on || return
	"$@" || status=$?
	everywhere set valve off || return
	return $status
}

# Print how many processes run on each node, as n1 sees it, such as "2 2 2".
spread() {
	ctl n1 ps -j | tr '{' '\n' | sed -n 's/.*"state": *"\([a-z]*\)".*"host": *"\([^"]*\)".*/\1 \2/p' |
		awk -v nodes="${NODES[*]}" '
			$1 == "running" { n[$2]++ }
			END { c = split(nodes, v, " "); for (i = 1; i <= c; i++) printf "%d%s", n[v[i]], i < c ? " " : "\n" }'
}

# Print the hop count of each process, in ascending order.
hops() { ctl n1 ps -j | tr '{' '\n' | sed -n 's/.*"hops": *\([0-9]*\).*/\1/p' | sort -n; }

# counter NODE KEY, word NODE KEY: print a number or a string from "status -j".
counter() { ctl "$1" status -j | tr ',{}' '[\n*]' | sed -n "s/^ *\"$2\": *\([0-9.]*\).*/\1/p" | head -n 1; }
word() { ctl "$1" status -j | tr ',{}' '[\n*]' | sed -n "s/^ *\"$2\": *\"\(.*\)\".*/\1/p" | head -n 1; }
counter_exceeds() { (($(counter "$1" "$2") > $3)); }

# hogs N: start N CPU-bound programs on n1. Sets GPIDS.
hogs() {
	local i

	GPIDS=()
	for ((i = 0; i < $1; i++)); do
		GPIDS+=("$(as n1 "$ctl" run -d -- sh -c 'while :; do :; done')") || return
	done
}

end_all() {
	local g

	for g in "${GPIDS[@]}"; do
		as n1 "$ctl" kill -s KILL "$g" || return
	done
	GPIDS=()
}

# ---- the load balancer ----

# even N...: each count is between 1 and 3, where 2 would be ideal.
even() {
	local n

	for n in "$@"; do
		((n >= 1 && n <= 3)) || return 1
	done
}

# Two programs per node start on n1. They must spread out, and then stay. A query loads an emulated
# node enough for the balancer to notice, so queries are rare and a difference of one is accepted.
spread_out() {
	local n=$((2 * ${#NODES[@]})) want begin now seen="" i before

	want=$(printf '2 %.0s' "${NODES[@]}")
	want=${want% }
	hogs "$n" || return
	begin=$SECONDS
	# Real nodes need ten seconds. Emulated ones need several for each handoff.
	while ((SECONDS - begin < ${BALANCE_S:-$((120 * SLOW))})); do
		now=$(spread)
		[ "$now" = "$seen" ] || echo "after $((SECONDS - begin)) s: $now"
		seen=$now
		[ "$now" != "$want" ] || break
		sleep 5
	done
	# shellcheck disable=SC2086
	even $seen || { ctl n1 peers; ctl n1 ps; for i in "${NODES[@]}"; do ctl "$i" status; done; return 1; }
	[ "$(hops | tail -n 1)" -le 2 ] || { echo "moved more than twice:"; ctl n1 ps; return 1; }
	sleep 5				# let migrations in progress finish
	before=$(hops | awk '{ n += $1 } END { print n }')
	sleep "${LONG:+1}20"
	now=$(hops | awk '{ n += $1 } END { print n }')
	((now - before <= 1)) || { echo "hops were $before and are $now"; ctl n1 ps; return 1; }
	# shellcheck disable=SC2046
	even $(spread) || { echo "it did not stay so: $(spread)"; ctl n1 ps; return 1; }
	[ "$(counter n1 valve_moved)" -ge $((n - 3)) ] || { echo "n1 does not count it:"; ctl n1 status; return 1; }
}

test_spread() {
	local status=0

	valve_open spread_out || status=$?
	end_all || return
	return $status
}

# A pinned process stays on an overloaded node, and leaves once it is unpinned.
pin_holds() {
	local i

	hogs 3 || return
	for i in "${GPIDS[@]}"; do
		as n1 "$ctl" set "$i" pin on || return
	done
	everywhere set valve on || return
	becomes 30 ejecting word n1 mode || return
	sleep 6		# time in which nothing may move
	[ "$(spread | cut -d ' ' -f 1)" = 3 ] || { echo "pinned, and yet: $(spread)"; return 1; }
	[ "$(word n1 mode)" = ejecting ] || { echo "n1 is $(word n1 mode), not ejecting"; ctl n1 status; return 1; }
	as n1 "$ctl" explain "${GPIDS[0]}" | grep -q pinned || { echo "explain does not say so"; return 1; }
	USER=daemon fails as n1 "$ctl" set "${GPIDS[0]}" pin off || return
	as n1 "$ctl" set "${GPIDS[0]}" pin off || return
	for ((i = 0; i < 60; i++)); do
		[ "$(spread | cut -d ' ' -f 1)" = 3 ] || return 0
		sleep 0.5
	done
	echo "unpinned, it does not go"
	ctl n1 status
	return 1
}

test_pin() {
	local status=0

	pin_holds || status=$?
	everywhere set valve off
	end_all || return
	return $status
}

some_abroad() { [[ $(spread) == *' '[1-9]* ]]; }

# Memory runs short on n1. A large process must leave before the OOM killer runs.
relieve() {
	local i killed

	# They grow slowly, and together exceed the node's 512 MiB.
	for ((i = 0; i < 5; i++)); do
		GPIDS+=("$(as n1 "$ctl" run -d -- python3 -c '
import time, sys
held = []
for _ in range(85):
    held.append(bytearray(b"x" * (1 << 20)))
    time.sleep(0.2 if len(held) < 35 else 1.4)	# slow down, to leave time to migrate
time.sleep(600)')") || return
		sleep 1
	done
	for ((i = 0; i < 60; i++)); do
		killed=$(on n1 dmesg | grep -c 'Out of memory\|oom-kill')
		[ "$killed" = 0 ] || { echo "the OOM killer was faster"; ctl n1 status; return 1; }
		if some_abroad && [ "$(word n1 mode)" = normal ]; then
			break
		fi
		sleep 2
	done
	some_abroad || { echo "nobody left"; ctl n1 status; ctl n1 peers; return 1; }
	for i in "${GPIDS[@]}"; do
		GPID=$i
		becomes 90 running state || return	# it may be migrating right now
	done
}

test_memory_pressure() {
	local status=0

	GPIDS=()
	# Emulated nodes encrypt too slowly to keep up with the growth.
	everywhere set encrypt off || return
	valve_open relieve || status=$?
	end_all || status=1
	everywhere set encrypt on || return
	return $status
}

# ---- drain ----

test_drain() {
	local i n=${DRAIN:-20} status=0 said sleeper last

	GPIDS=()
	for ((i = 1; i < n; i++)); do
		GPIDS+=("$(as n1 "$ctl" run -d -- sleep 900)") || return
	done
	# Add one process with a pipe that stays at home, and one that is pinned.
	as n1 sh -c '"$0" run -- sh -c "echo \$\$; exec sleep 900" | cat >/tmp/drain.pipe' "$ctl" >"$work/pipe" 2>&1 &
	sleeper=$!
	GPIDS+=("$(as n1 "$ctl" run -d --pin -- sleep 900)") || return
	for ((i = 0; i < 60; i++)); do
		[ "$(spread | cut -d ' ' -f 1)" = $((n + 1)) ] && break
		sleep 0.5
	done
	fails ctl n1 drain nonsense || return
	LIMIT=300 ctl n1 drain >"$work/said" 2>&1 || status=$?
	said=$(cat "$work/said")
	[ $status = 1 ] && grep -q "1 process is left" <<<"$said" || { echo "exit status $status: $said"; return 1; }
	grep -q "would lose in a reboot: a pipe" <<<"$said" || { echo "no descriptor is named: $said"; return 1; }
	grep -q "is left: it is pinned" <<<"$said" || { echo "the pinned one is not named: $said"; return 1; }
	[ "$(grep -c "moved to n[23]" <<<"$said")" = "$n" ] || { echo "not $n moved: $said"; return 1; }
	[ "$(word n1 mode)" = draining ] || return
	fails as n1 "$ctl" migrate "${GPIDS[0]}" n1 || return	# a draining node accepts none
	# The node is empty then, but the pipe would not survive its reboot.
	LIMIT=300 fails ctl n1 drain -j --force >"$work/json" || return
	python3 -c 'import json, sys
o = json.load(open(sys.argv[1]))
assert any("a pipe" in lost["reason"] for lost in o["lost"]) and "left" not in o, o
assert o["status"] == 1 and [m["gpid"] for m in o["moved"]] == [sys.argv[2]], o' "$work/json" "${GPIDS[-1]}" || return
	"$top/selftests/vm/schema" outcome "$work/json" || [ $? = 4 ] || return
	[ "$(counter n1 processes)" = 0 ] || { ctl n1 status; return 1; }
	ctl n1 drain off || return
	[ "$(word n1 mode)" = normal ] || return
	# No process is lost.
	[ "$(ctl n1 ps -j | grep -o '"state": *"running"' | wc -l)" = $((n + 1)) ] || { ctl n1 ps; return 1; }
	last=$(ctl n1 ps | awk '$NF == "sleep" || $NF == "sh" { print $1 }')
	for i in $last; do
		ctl n1 kill -s KILL "$i" || return
	done
	GPIDS=()
	wait $sleeper
	return 0
}

# No node accepts the first candidate, a process of root. The others still leave, and the drain
# ends.
test_drain_refused() {
	local n refused status=0 said

	for n in "${NODES[@]:1}"; do ctl "$n" set allow_root off || return; done
	refused=$(on n1 "$ctl" run -d -- sh -c 'while :; do :; done') || return
	GPIDS=("$(as n1 "$ctl" run -d -- sleep 900)" "$(as n1 "$ctl" run -d -- sleep 900)") || return
	LIMIT=120 ctl n1 drain >"$work/said" 2>&1 || status=$?
	[ "$(ctl n2 peers -j | tr '{' '\n' | grep '"n1"' | grep -c '"mode": *"draining"')" = 1 ] || status="$status, and n2 does not show it"
	ctl n1 drain off
	for n in "${NODES[@]:1}"; do ctl "$n" set allow_root on; done
	ctl n1 kill -s KILL "$refused"
	said=$(cat "$work/said")
	[ "$status" = 1 ] && [ "$(grep -c "moved to n[23]" <<<"$said")" = 2 ] && grep -q "1 process is left" <<<"$said" ||
		{ echo "exit status $status: $said"; return 1; }
	end_all
}

# continuumd drains its node when it is stopped, and a new daemon can take over.
test_stop_drains() {
	GPIDS=("$(as n2 "$ctl" run -d -- sleep 900)") || return
	on n2 sh -c 'kill -TERM $(cat /run/continuum/continuumd.pid)' || return
	poll 120 on n2 sh -c '! pgrep -x continuumd' >/dev/null || { echo "continuumd runs on"; return 1; }
	GPID=${GPIDS[0]}
	[[ "$(host)" = n[13] ]] || { echo "it is on $(host), $(state)"; ctl n1 peers; on n2 cat /var/log/continuum/continuumd.log; return 1; }
	ctl n2 up && all_alive && end_all
}

# ---- settings ----

test_settings() {
	local said

	ctl n1 set t_high 150 || return
	[ "$(ctl n1 get t_high)" = 150 ] || { ctl n1 get; return 1; }
	said=$(ctl n1 set t_low 160 2>&1) && { echo "thresholds out of order were taken"; return 1; }
	grep -q 't_low must be below t_high' <<<"$said" || { echo "said: $said"; return 1; }
	(($(counter n1 settings_refused) > 0)) || { echo "it is not counted"; return 1; }
	[ "$(ctl n1 get t_low)" = 100 ] || { ctl n1 get; return 1; }
	fails ctl n1 set t_high 301 || return
	fails ctl n1 set t_high much || return
	fails as n1 "$ctl" set t_high 200 || return		# not an administrator
	ctl n1 set t_high 290 t_low 190 || return		# both at once
	[ "$(ctl n1 get t_low)" = 190 ] || { ctl n1 get; return 1; }
	ctl n1 set t_high 180 t_low 100 || return
	ctl n1 get -j | python3 -m json.tool >/dev/null
}

# ---- ticks ----

tick_parameter=/sys/module/continuum/parameters/tick

tick_from() { on n1 sh -c 'echo "$1" >"$0"' $tick_parameter "$1"; }

# hits_grow LABEL: the tick hook samples a running Continuum process.
hits_grow() {
	local first

	first=$(counter n1 tick_hits)
	poll 20 counter_exceeds n1 tick_hits "$first" ||
		{ echo "$1: no tick hits it"; ctl n1 status -j; return 1; }
}

test_ticks() {
	local i status=0

	hogs 2 || return
	{
		[ "$(word n1 tick)" = ftrace ] && hits_grow ftrace &&
		tick_from hrtimer && [ "$(word n1 tick)" = hrtimer ] && hits_grow hrtimer &&
		# Switch back and forth under load.
		for i in 1 2 3 4 5 6; do
			tick_from ftrace && tick_from hrtimer || break
		done && [ "$(word n1 tick)" = hrtimer ] &&
		tick_from auto && [ "$(word n1 tick)" = ftrace ] && hits_grow auto
	} || { status=1; ctl n1 status; }
	end_all || return
	return $status
}

# When ftrace is switched off, the timer takes over and "status" says why.
test_tick_fallback() {
	local i status=1

	hogs 1 || return
	on n1 sysctl -qw kernel.ftrace_enabled=0 || return
	for ((i = 0; i < 60; i++)); do
		[ "$(word n1 tick)" != hrtimer ] || { status=0; break; }
		sleep 0.5
	done
	[ $status = 0 ] && [[ "$(word n1 tick_why)" = ftrace:* ]] && hits_grow fallback || { status=1; ctl n1 status; }
	on n1 sysctl -qw kernel.ftrace_enabled=1
	tick_from auto || return
	[ "$(word n1 tick)" = ftrace ] || status=1
	end_all || return
	return $status
}

# The module is unloaded and loaded while the CPU is busy, with each tick source.
test_reload_under_load() {
	local m last=${NODES[-1]} ko

	ko=$top/build/$(on "$last" uname -r)/$BUILD/continuum.ko
	on "$last" sh -c '(while :; do :; done) & echo $! >/tmp/busy' || return
	for m in ftrace hrtimer auto; do
		LIMIT=300 ctl "$last" down || return
		on "$last" insmod "$ko" tick=$m || return
		LIMIT=300 ctl "$last" up || return
		[ "$(word "$last" tick)" = "${m/auto/ftrace}" ] || { ctl "$last" status; return 1; }
	done
	on "$last" sh -c 'kill $(cat /tmp/busy)'
	fails on "$last" insmod "$ko" tick=nonsense || return
	alive_again "$last"
}

# ---- processes that keep opening files ----

# restless COMMAND...: COMMAND makes a process leave n1 while it keeps opening files that all nodes
# have. None of these files may stay on the home node.
restless() {
	local stem=$SHARED/restless.$count status=0

	GPID=$(as n1 "$ctl" run -d -- bash -c 'boot=/proc/cmdline; read -r home <$boot
		while read -r host <$boot && [ "$host" = "$home" ]; do
			eval "exec $((10 + ++i % 20))>>$0.$i"
			((i != 20)) || echo ready >"$0.ready"
		done; echo "$host" >"$0.left"; exec sleep 900' "$stem") || return
	says "$stem.ready" ready && "$@" && says "$stem.left" . && as n1 "$ctl" explain "$GPID" >"$work/said" &&
		! grep '^home: fd [12][0-9] ' "$work/said" || status=1
	as n1 "$ctl" kill -s KILL "$GPID" && return $status
}

drained() {
	local status=0

	LIMIT=120 ctl n1 drain || status=$?
	ctl n1 drain off && return $status
}

crowded_out() {
	GPIDS=("$(as n1 "$ctl" run -d --pin -- sh -c 'while :; do :; done')") && says "$stem.left" . && end_all
}

balance_tests() {
	add wide             "settings of the valve" test_settings
	add gate,smoke,debug "ticks from ftrace and from timers" test_ticks
	add debug            "ticks without ftrace" test_tick_fallback
	add slow             "balance: work spreads out" test_spread
	add -                "balance: pinned" test_pin
	add slow             "balance: memory pressure" test_memory_pressure
	add slow             "drain" test_drain
	add -                "drain of one that nobody takes" test_drain_refused
	add wide             "drain of one that opens file after file" restless drained
	add gate             "balance: one that opens file after file" \
		restless valve_open crowded_out
	add gate             "drain at the daemon's end" test_stop_drains
	add slow             "module reloaded under load" test_reload_under_load
}
