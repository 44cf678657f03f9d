# SPDX-License-Identifier: GPL-2.0
#
# The operator's commands: events, metrics, report, trace, top, check and others. The tests cover
# the text output, the JSON output, wrong arguments and the rights of an ordinary user.

# events_begin FILE [OPTION...]: run "events" as $USER on $NODE (n1), writing to a shared file.
events_begin() {
	local out=$1 i
	shift

	as "${NODE:-n1}" sh -c 'echo $$ >"$0.pid"; exec "$@" >"$0" 2>&1' "$out" "$ctl" events "$@" &
	events_pid=$!
	for ((i = 0; i < 50 * SLOW; i++)); do
		# Wait until it has joined a multicast group of generic netlink (protocol 16).
		! on "${NODE:-n1}" sh -c 'awk -v pid="$(cat "$0.pid")" '\''$2 == 16 && $3 == pid && $4 != "00000000" { n++ }
			END { exit !n }'\'' /proc/net/netlink' "$out" || return 0
		sleep 0.2
	done
	echo "events does not begin to listen"
	return 1
}

# events_end FILE SIGNAL: stop "events" with SIGNAL. It must exit with status 0.
events_end() {
	local status=0

	on n1 sh -c 'kill -s "$1" "$(cat "$0.pid")"' "$1" "$2"
	wait "$events_pid" || status=$?
	[ $status = 0 ] || { echo "events: exit status $status at $2: $(cat "$(here "$1")")"; return 1; }
}

# An ordinary user sees a process start, migrate and end, as it happens.
test_events() {
	local out=$SHARED/events.$count line='^[0-9]{4}-[0-9]{2}-[0-9]{2} [0-9:]{8}\.[0-9]{3}  '

	events_begin "$out" || return
	start counter && move n2 || return
	says "$out" "${line}started   $GPID +on n1\$" && says "$out" "${line}moved     $GPID +to n2\$" || return
	fails as n1 "$ctl" migrate "$GPID" n2 || return
	stop && says "$out" "${line}ended     $GPID +on n2\$" && events_end "$out" INT || return
	says_status 2 events too much && says_status 2 events --nonsense
}

test_events_json() {
	local out=$SHARED/events.$count

	events_begin "$out" -j || return
	start counter && stop && says "$out" '"ended"' && events_end "$out" TERM || return
	python3 - "$(here "$out")" "$GPID" <<'END'
import json, sys
events = [json.loads(line) for line in open(sys.argv[1])]
ours = [e for e in events if e["gpid"] == sys.argv[2]]
assert all(list(e) == ["time", "time_ms", "event", "gpid", "node", "text", "seq", "stream"] for e in events), events
assert [(e["event"], e["node"]) for e in ours] == [("started", "n1"), ("ended", "n1")], events
assert [e["seq"] for e in events] == list(range(events[0]["seq"], events[-1]["seq"] + 1)), events
assert len({e["stream"] for e in events}) == 1 and int(events[0]["stream"], 16), events
assert ours[0]["time"].endswith("Z") and 0 <= ours[1]["time_ms"] - ours[0]["time_ms"] < 1e6, ours
END
}

# A stopped reader overflows its socket buffer, and then fetches the missed events from the module.
test_events_missed() {
	local out=$SHARED/events.$count was

	was=$(on n1 cat /proc/sys/net/core/rmem_default)
	on n1 sh -c 'echo 2304 >/proc/sys/net/core/rmem_default'
	events_begin "$out" -j
	local status=$?
	on n1 sh -c 'echo "$0" >/proc/sys/net/core/rmem_default' "$was"
	[ $status = 0 ] || return
	on n1 sh -c 'kill -STOP "$(cat "$0.pid")"; i=0
		while [ $i -lt 12 ]; do "$1" run true || exit; i=$((i + 1)); done
		kill -CONT "$(cat "$0.pid")"' "$out" "$ctl" || return
	start counter && says "$out" "started\".*$GPID" && stop && events_end "$out" TERM || return
	python3 - "$(here "$out")" <<'END'
import json, sys
events = [json.loads(line) for line in open(sys.argv[1])]
assert [e["seq"] for e in events] == list(range(events[0]["seq"], events[0]["seq"] + len(events))), events
assert sum(e["event"] == "started" for e in events) >= 13 and all(e["event"] != "missed" for e in events), events
END
}

# numbers FILE: print the first and last sequence number and the "missed" texts of "events -j".
numbers() {
	python3 - "$1" <<'END'
import json, sys
events = [json.loads(line) for line in open(sys.argv[1])]
seen = [e["seq"] for e in events if e["event"] != "missed"]
missed = [e["text"] for e in events if e["event"] == "missed"]
assert seen == list(range(seen[0], seen[-1] + 1)), seen
print(seen[0], seen[-1], *missed)
END
}

# since NODE N: fetch the events after number N, and print their numbers.
since() { on "$1" sh -c 'timeout 3 "$0" events -j --since "$1"; true' "$ctl" "$2" >"$work/since" && numbers "$work/since"; }

# --since resumes after an event. It reports events that were lost, and a reloaded module.
test_events_since() {
	local last=${NODES[-1]} first newest stream said

	start counter && stop || return
	read -r first newest said < <(since n1 0)
	stream=$(sed -n 's/.*"stream": *"\([^"]*\)".*/\1/p' "$work/since" | tail -n 1)
	[ "$first $said" = "1 " ] && ((newest >= 2)) || { cat "$work/since"; return 1; }
	[ "$(since n1 "$stream:$((newest - 1))")" = "$newest $newest" ] || { cat "$work/since"; return 1; }
	since n1 "1234:$((newest - 1))" | grep -q '^1 .*was reloaded' || { cat "$work/since"; return 1; }
	says_status 2 events --since x && says_status 2 events --since 1:2:3 || return
	# Reload the module so that it keeps only 16 events.
	ctl "$last" down || return
	on "$last" insmod "$top/build/$(on "$last" uname -r)/$BUILD/continuum.ko" events_kept=1 && goes_up "$last" || return
	alive_again "$last" || return
	on "$last" sh -c 'i=0; while [ $i -lt 10 ]; do "$0" run true || exit; i=$((i + 1)); done' "$ctl" || return
	since "$last" 2 | grep -qE '^[0-9]+ [0-9]+ 3 to [0-9]+ are lost' || { cat "$work/since"; return 1; }
	(($(wc -l <"$work/since") == 17))
}

# "events" exits when its pipe is closed, even if idle. It fails in another network namespace.
test_events_ends() {
	as n1 timeout $((10 * SLOW)) bash -c '"$0" events | sleep 1' "$ctl" ||
		{ echo "it does not see that its reader is gone"; return 1; }
	on n1 unshare -n "$ctl" events >"$work/said" 2>&1 && { echo "no error in a network namespace"; return 1; }
	grep -q 'network namespace' "$work/said" || { cat "$work/said"; return 1; }
}

# "events" fails with a message when the module is unloaded. Listeners on other nodes that have
# subscribed to node events see the node leave.
test_events_unloaded() {
	local last=${NODES[-1]} out=$SHARED/groups.$count status=0 others

	as n1 "$top/selftests/vm/guest/groups.py" "$out" $((60 * SLOW)) >"$work/groups" &
	others=$!
	says "$out" listening && on n1 "$ctl" run true || return
	NODE=$last events_begin "$out.events" && ctl "$last" down || return
	wait "$events_pid" || status=$?
	[ $status = 1 ] && says "$out.events" unloaded 1 || { echo "exit status $status"; return 1; }
	wait $others || { cat "$work/groups"; return 1; }
	goes_up "$last" && alive_again "$last"
}

# metric NAME: print its value from $work/metrics.
metric() { awk -v name="$1 " 'index($0, name) == 1 { print $NF }' "$work/metrics"; }

# A peer that the host has paused is a suspect for a moment.
metrics_show_peers() {
	as n1 "$ctl" metrics >"$work/metrics" && [ "$(metric 'continuum_peers{state="alive"}')" = $((${#NODES[@]} - 1)) ]
}

test_metrics() {
	local out=$SHARED/metrics.$count

	start counter && move n2 || return
	poll 30 metrics_show_peers && [ "$(metric continuum_up)" = 1 ] &&
		(($(metric continuum_handoff_out_total) > 0)) && [ "$(metric 'continuum_peer_up{peer="n2"}')" = 1 ] &&
		grep -q '^continuum_handoff_downtime_seconds_total [0-9.]*[1-9]' "$work/metrics" &&
		(($(metric continuum_handoff_bytes_total) > 4096 && $(metric continuum_blocks_limit_bytes) > 0)) ||
		{ cat "$work/metrics"; return 1; }
	as n2 "$ctl" metrics -p >"$work/metrics" || return
	grep -qF "continuum_process_resident_memory_bytes{gpid=\"$GPID\"," "$work/metrics" ||
		{ cat "$work/metrics"; return 1; }
	stop || return
	on n1 "$ctl" metrics -o "$out" && grep -q '^continuum_up 1$' "$(here "$out")" || return
	[ "$(on n1 sh -c 'stat -c %a "$0"; ls "$0"*' "$out" | xargs)" = "644 $out" ] || return
	# An ordinary user cannot write into a directory of root.
	as n1 "$ctl" metrics -o /metrics >"$work/said" 2>&1
	[ $? = 4 ] && grep -q 'Permission denied' "$work/said" || { cat "$work/said"; return 1; }
	says_status 2 metrics -o && says_status 2 metrics too much
}

# The SVG report shows a migration and a signal. It can also be drawn from the recorded samples and
# from the output of "events -j".
test_report() {
	local out=$SHARED/report.$count watcher events=$SHARED/events.$count

	events_begin "$events" -j || return
	on n1 sh -c '"$1" report -r "$0" -o "$0.svg" 2>"$0.err" & echo $! >"$0.pid"; wait' "$out" "$ctl" &
	watcher=$!
	says "$out" '"sample"' && start counter && move n2 && as n1 "$ctl" kill -s CONT "$GPID" && sleep $((2 * SLOW)) ||
		return
	on n1 sh -c 'kill "$(cat "$0.pid")"' "$out"
	wait $watcher || { cat "$(here "$out.err")"; return 1; }
	stop && events_end "$events" TERM || return
	"$ctl" report -o "$work/again.svg" "$(here "$out")" && cmp "$work/again.svg" "$(here "$out.svg")" || return
	"$ctl" report "$(here "$events")" >"$work/events.svg" || return
	python3 - "$GPID" "$work/again.svg" "$work/events.svg" "${NODES[@]}" <<'END' || return
import sys, xml.etree.ElementTree as tree
gpid, *files = sys.argv[1:4]
for file in files:
    svg = tree.parse(file).getroot()
    lines = [p for p in svg.iter("{http://www.w3.org/2000/svg}path") if p.get("class") == "process"
             and p[0].text.startswith(gpid + " ")]
    assert [p[0].text.split(" on ")[1].split(",")[0] for p in lines] == ["n1", "n2"], file
    assert "L" in lines[0].get("d"), "the move is no line"
    titles = [t.text for t in svg.iter("{http://www.w3.org/2000/svg}title")]
    assert f"{gpid}: signal 18" in titles and f"{gpid}: started" in titles, titles
    assert not any(a.endswith("href") for e in svg.iter() for a in e.keys()), "not self-contained"
picture = open(files[0]).read()
assert all(f">{n}<" in picture for n in sys.argv[4:]) and picture.count('class="cpu"') > len(sys.argv[4:]), picture
END
	says_status 2 report -d never && says_status 2 report -d 5s "$out" && says_status 3 report /nonexistent &&
	says_status 1 report /etc/hostname && grep -q 'line 1: not an event' "$work/said" || return
	as n1 "$ctl" report -d 1s -o /picture >"$work/said" 2>&1
	[ $? = 4 ] && grep -q 'Permission denied' "$work/said" || { cat "$work/said"; return 1; }
}

# fits NAME FILE [lines]: validate FILE against the JSON schema NAME.
fits() {
	"$top/selftests/vm/schema" "$@" || return
	fitted+=("$1")
}

# fits_now NAME ARGUMENT...: run continuumctl on n1 as $USER and validate its output.
fits_now() {
	local name=$1
	shift

	as n1 "$ctl" "$@" >"$work/json" || { echo "$*: exit status $?"; return 1; }
	fits "$name" "$work/json"
}

json_gpid() { sed -n 's/.*"gpid": *"\([^"]*\)".*/\1/p' "$work/json"; }

# Every -j output matches its schema, and every schema is used.
test_schemas() {
	local out=$SHARED/schema.$count block other fitted=()

	events_begin "$out.events" -j || return
	on n1 sh -c 'exec "$1" trace -j -n 1 >"$0" 2>"$0.err"' "$out.trace" "$ctl" &
	local tracer=$!
	says "$out.trace.err" '^tracing$' || return
	on n1 "$ctl" report -d 3s -r "$out.record" -o "$out.svg" &
	local reporter=$!
	says "$out.record" sample && start counter || return
	fits_now status status -j && fits_now peers peers -j && fits_now get get -j && fits_now get get -j t_high &&
	fits_now explain explain -j "$GPID" n2 && fits_now migrate migrate -j "$GPID" n2 &&
	fits_now ps ps -j && fits_now ps ps -a -j "$GPID" && fits_now ps ps --tree -j || return
	fits_now version version -j && fits_now outcome kill -j -s 0 "$GPID" && fits_now outcome suspend -j "$GPID" &&
		fits_now outcome resume --json "$GPID" || return
	as n1 "$ctl" set -j t_high 200 >"$work/json" 2>/dev/null
	[ $? = 4 ] && fits outcome "$work/json" && grep -q '"status": *4' "$work/json" || { cat "$work/json"; return 1; }
	as n2 "$ctl" checkpoint -j "$GPID" "$out.image" >"$work/json" && fits outcome "$work/json" &&
		fits_now image image -j "$out.image" || return
	echo block >"$(here "$out")"
	fits_now put put -j "$out" || return
	block=$(sed -n 's/.*"name": *"\([0-9a-f]*\)".*/\1/p' "$work/json")
	fits_now locate locate -j "$block" && fits_now blocks blocks -j && fits_now blocks-list blocks --list -j &&
		fits_now outcome pin -j "$block" && fits_now outcome drop -j "$block" || return
	! as n1 "$ctl" recover -j "$GPID" >"$work/json" 2>/dev/null && fits outcome "$work/json" &&
		grep -q '"errors": *\[ *"[^"]*limbo' "$work/json" || { cat "$work/json"; return 1; }
	fits_now run run -d -j sleep 600 && other=$(json_gpid) && as n1 "$ctl" checkpoint "$other" "$out.sleep" &&
		fits_now run restore --as-new -d -j "$out.sleep" && as n1 "$ctl" kill -s KILL "$other" "$(json_gpid)" &&
		says_status 2 run -j true && says_status 2 restore -j "$out.sleep" || return
	fits_now whereami run "$ctl" whereami -j || return
	on n1 "$ctl" check -j >"$work/json"
	fits check "$work/json" || return
	as n1 "$ctl" kill -s KILL "$GPID"
	as n1 "$ctl" wait -j "$GPID" >"$work/json"
	fits wait "$work/json" && fits_now ps ps -a -j && fits_now wordcount wordcount -j --workers 2 "$out" || return
	wait $tracer && wait $reporter && events_end "$out.events" TERM || return
	fits events "$(here "$out.events")" lines && fits trace "$(here "$out.trace")" lines &&
		fits record "$(here "$out.record")" lines || return
	diff <(printf '%s\n' "${fitted[@]}" | sort -u) <(cd "$top/tools/data/schema" && printf '%s\n' *.json | sed 's/\.json//' | sort) ||
		{ echo "not every schema was tried"; return 1; }
}

# "trace" and "migrate" give the same downtime, and the same size within 5%.
trace_agrees() {
	python3 - "$@" <<'END'
import json, sys
lines = [json.loads(line) for line in open(sys.argv[1])]
said = [dict(f.split("=") for f in line.split()[2:]) for line in open(sys.argv[2])]
moves = [l for l in lines if l.get("side") == "source"]
landed = [l for l in lines if l.get("side") == "destination"]
assert len(moves) == len(said) == 2 and len(landed) == 2, lines
for move, migrate in zip(moves, said):
    assert move["gpid"] == sys.argv[3], move
    assert move["us"]["downtime"] == int(migrate["downtime_us"]), (move, migrate)
    assert abs(move["bytes"] - int(migrate["bytes"])) <= 0.05 * int(migrate["bytes"]), (move, migrate)
    parts = sum(move["us"][p] for p in ("freeze", "records", "pages", "prepare", "decide", "commit"))
    assert abs(parts - move["us"]["downtime"]) <= 10, move
h = {h["name"]: h for h in lines[-1]["histograms"]}
assert all(sum(b["count"] for b in x["buckets"]) == x["count"] for x in h.values()), h
assert h["downtime"]["count"] == 2 and h["bytes"]["count"] == 2 and h["run"]["count"] == 2, h
assert h["signal"]["count"] == 2 and h["signal_failed"]["count"] == 0 and h["tick_hit"]["count"] > 0, h
assert 0 < h["tick_hit"]["min"] <= h["tick_hit"]["sum"] / h["tick_hit"]["count"] <= h["tick_hit"]["max"], h
END
}

# The traced process migrates to n2 and back twice, with a signal each time. The migrations of
# another process must not appear.
test_trace() {
	local out=$SHARED/trace.$count i other ours

	on n1 test -e /sys/kernel/btf/vmlinux || { echo "this kernel has no BTF"; return 4; }
	start counter busy && other=$GPID && start counter busy && ours=$GPID || return
	on n1 sh -c 'exec "$1" trace -j -n 4 "$2" >"$0" 2>"$0.err"' "$out" "$ctl" "$ours" &
	local tracer=$!
	says "$out.err" '^tracing$' || return
	for i in n2 n1 n2 n1; do
		[ $i != n2 ] || as n1 "$ctl" migrate "$other" n2 >/dev/null || return
		as "$([ $i = n2 ] && echo n1 || echo n2)" "$ctl" migrate "$ours" $i >"$work/said" || return
		[ $i != n2 ] || { cat "$work/said" >>"$work/moved"; as n1 "$ctl" kill -s CONT "$ours" || return; }
		[ $i != n2 ] || as n1 "$ctl" migrate "$other" n1 >/dev/null || return
	done
	wait $tracer || { echo "trace: exit status $?: $(cat "$(here "$out.err")")"; return 1; }
	as n1 "$ctl" kill -s KILL "$other" "$ours" || return
	trace_agrees "$(here "$out")" "$work/moved" "$ours"
}

# The text output of "trace", and its errors for an ordinary user and for a kernel without BTF.
test_trace_text() {
	local out=$SHARED/trace.$count

	start counter busy && on n1 sh -c '"$1" trace -d 3s >"$0" 2>&1' "$out" "$ctl" &&
		says "$out" 'tick hook, on a Continuum process' && says "$out" '[0-9] \|#' && stop || return
	as n1 "$ctl" trace >"$work/said" 2>&1
	[ $? = 4 ] && grep -q 'only root' "$work/said" || { cat "$work/said"; return 1; }
	on n1 unshare -m sh -c 'mount -t tmpfs none /sys/kernel/btf && exec "$0" trace' "$ctl" >"$work/said" 2>&1
	[ $? = 1 ] && grep -q 'no BTF' "$work/said" || { cat "$work/said"; return 1; }
	says_status 2 trace -d never && says_status 2 trace -n 0 && says_status 2 trace 1.2.3 too
}

# An ordinary user runs "top" on a terminal.
test_top() {
	start counter || return
	LIMIT=$((240 * SLOW)) as n1 env SLOW=$((60 * SLOW)) python3 "$top/selftests/vm/guest/top.py" "$ctl" "$GPID" n2 || return
	move n1 && stop || return
	says_status 2 top too && says_status 1 top && grep -q 'needs a terminal' "$work/said"
}

# "check" reports each problem with a fix, and its exit status shows failures.
test_check() {
	local last=${NODES[-1]} status

	says_status 2 check --nonsense && says_status 0 check || return
	! grep -e '^FAIL' -e $'\e' "$work/said" && grep -q '^ok .* peers .*2 of 2' "$work/said" &&
		grep -q '^ok .* restorers .*[1-9][0-9]* ready' "$work/said" && grep -q '^ok .* memory map ' "$work/said" ||
		{ cat "$work/said"; return 1; }
	! grep -A1 -E '^(weak|none)' "$work/said" | grep -v -E '^(weak|none|--| *fix: )' ||
		{ echo "something has no fix:"; cat "$work/said"; return 1; }
	ctl "$last" down || return
	on "$last" env TERM=xterm script -qc "$ctl check" /dev/null | grep -q $'^\e\\[1;31mFAIL\e\\[m ' ||
		{ echo "no colours on a terminal"; goes_up "$last"; return 1; }
	ctl "$last" check >"$work/said"
	status=$?
	goes_up "$last" && sees n1 "$last" alive || return
	[ $status = 1 ] && grep -A1 '^FAIL .* module' "$work/said" | grep -q 'fix: continuumctl up' ||
		{ echo "exit status $status:"; cat "$work/said"; return 1; }
}

# "explain" estimates the cost of a migration and shows the load balancer's view.
test_explain() {
	local n

	start counter || return
	says_status 0 explain "$GPID" || return
	for n in "${NODES[@]:1}"; do
		grep -qE "^peer: $n: (about|perhaps) [0-9]+ ms for [0-9]+ MiB" "$work/said" || { cat "$work/said"; return 1; }
	done
	grep -q '^nothing stands in the way' "$work/said" && grep -q '^valve: turned off' "$work/said" &&
		move n2 || { cat "$work/said"; return 1; }
	says_status 0 explain "$GPID" && ! grep '^peer: n2:' "$work/said" && grep -q '^peer: n1: ' "$work/said" ||
		{ cat "$work/said"; return 1; }
	stop
}

# family NODE FILE: start a process that migrates to NODE and then creates a zombie, a child and a
# grandchild. Sets GPID. All members are asleep on return.
family() {
	local i

	GPID=$(as n1 "$ctl" run -d -- sh -c ': >"$0.ready"; until [ -e "$0" ]; do :; done
		true & sh -c "sleep 600 & wait" & exec sleep 600' "$2") || return
	for ((i = 0; i < 60 * SLOW; i++)); do
		[ ! -e "$(here "$2.ready")" ] || break
		sleep 0.5
	done
	[ "$1" = n1 ] || move "$1" || return
	touch "$(here "$2")"
	for ((i = 0; i < 60 * SLOW; i++)); do
		as n1 "$ctl" ps --tree -j "$GPID" >"$work/json"
		! grep -q '"state": *"Z"' "$work/json" || ! grep -q '"members_total": *4' "$work/json" ||
			! grep -q '"comm": *"sleep".*"comm": *"sleep"' "$work/json" ||
			grep -q '"state": *"[RD]"' "$work/json" || return 0
		sleep 0.5
	done
	echo "not the members that it should have:"
	cat "$work/json"
	return 1
}

# family_fits NODE: the tree in $work/json agrees with /proc on NODE.
family_fits() {
	# shellcheck disable=SC2046 # one argument for each pid
	on "$1" sh -c 'for p in "$@"; do
		echo "$p $(tr "\0" " " <"/proc/$p/cmdline" | cut -d" " -f1) $(awk "/^NSpid/ { print \$NF }" "/proc/$p/status")"
		done' - $(tr '{' '\n' <"$work/json" | sed -n 's/.*"host_pid": *\([0-9]*\).*/\1/p') >"$work/proc" || return
	python3 - "$1" "$work/json" "$work/proc" <<'END'
import json, sys
node, file, proc = sys.argv[1:]
(process,) = json.load(open(file))
seen = {int(l.split(" ")[0]): l.rstrip("\n").split(" ")[1:] for l in open(proc)}
members = process["members"]
assert process["host"] == node and process["members_total"] == len(members) == 4, process
by_pid = {m["pid"]: m for m in members}
leader, = (m for m in members if not m["ppid"])
below = [m for m in members if m["ppid"] == leader["pid"]]
zombie, = (m for m in below if m["state"] == "Z")
shell, = (m for m in below if m["comm"] == "sh" and m is not zombie)
last, = (m for m in members if m["ppid"] == shell["pid"])
assert (leader["comm"], last["comm"], zombie["rss_kib"]) == ("sleep", "sleep", 0), members
assert leader["host_pid"] == process["pid"] and leader["cpu_ms"] > 0, process
assert all(m["threads"] == 1 and m["state"] in "SZ" for m in members), members
assert all(m["rss_kib"] > 0 for m in members if m is not zombie), members
for m in members:
    name, nspid = seen[m["host_pid"]]
    assert nspid == str(m["pid"]) and name == ("" if m is zombie else m["comm"]), (m, seen)
END
}

# Any user can list the members of a process, on its home node and on a remote host.
test_ps_tree() {
	local node file=$SHARED/tree.$count waited=0

	for node in n1 n2; do
		family $node "$file.$node" && family_fits $node || return
		as n1 "$ctl" ps --tree "$GPID" >"$work/said" || return
		python3 - "$GPID" "$work/said" <<'END' || { cat "$work/said"; return 1; }
import re, sys
head, process, *lines = open(sys.argv[2]).read().splitlines()
at = head.index("COMMAND")
assert process.startswith(sys.argv[1] + " ") and process[at:] == "sleep", process
assert [re.sub(r"(true|sh)$", "CHILD", l[at:]) for l in lines] in (
    [" \\_ sleep", "     \\_ CHILD", "     \\_ CHILD", "         \\_ sleep"],), lines
assert [l.split()[0] for l in lines] == ["S", "Z", "S", "S"], lines
assert process.split()[4] == lines[0].split()[1], "the first is not the leader"
END
		as n1 "$ctl" kill -s KILL "$GPID"
		! as n1 "$ctl" wait "$GPID" || return
		says_status 0 ps -a --tree -j "$GPID" && fits ps "$work/said" && grep -q '"members": *\[ *\]' "$work/said" ||
			{ cat "$work/said"; return 1; }
	done
	# Another user can list a process of root.
	GPID=$(on n1 "$ctl" run -d sleep 600) || return
	as n1 "$ctl" ps --tree -j >"$work/json" && grep -q '"comm": *"sleep", "state"' "$work/json" ||
		{ cat "$work/json"; return 1; }
	on n1 "$ctl" kill -s KILL "$GPID" || return
	# A name with control characters is sanitized.
	GPID=$(as n1 "$ctl" run -d python3 -c 'import ctypes, time
ctypes.CDLL(None).prctl(15, b"\x1b[2J\xff", 0, 0, 0)
time.sleep(600)') || return
	until as n1 "$ctl" ps --tree -j "$GPID" >"$work/json" && grep -q '"?\[2J?".*"?\[2J?"' "$work/json"; do
		((waited++ < 60 * SLOW)) || { cat "$work/json"; return 1; }
		sleep 0.5
	done
	fits ps "$work/json" && as n1 "$ctl" ps --tree "$GPID" >"$work/said" || return
	[ "$(grep -c '?\[2J?$' "$work/said")" = 2 ] || { cat -v "$work/said"; return 1; }
	on n1 "$ctl" kill -s KILL "$GPID" || return
	! as n1 "$ctl" ps -j | grep members && says_status 2 ps --tree=n1 && says_status 2 ps --trees &&
		says_status 2 ps --tree nonsense && says_status 3 ps --tree n1.999999
}

# A process name with a newline, an escape and an invalid byte appears in the kernel's refusal.
# These bytes must not reach a terminal or JSON output.
test_hostile_name() {
	local out=$SHARED/hostile.$count i fitted=() name='thread \?\?\[2J\? has a seccomp filter'

	GPID=$(as n1 "$ctl" run -d python3 -c 'import ctypes, struct, time
libc = ctypes.CDLL(None)
allow = ctypes.create_string_buffer(struct.pack("HBBI", 6, 0, 0, 0x7fff0000))
program = ctypes.create_string_buffer(struct.pack("HxxxxxxQ", 1, ctypes.addressof(allow)))
libc.prctl(38, 1, 0, 0, 0)
libc.syscall(317, 1, 8, program)	# seccomp(2), with a listener
libc.prctl(15, b"\n\x1b[2J\xff", 0, 0, 0)
time.sleep(600)') || return
	for ((i = 0; i < 60 * SLOW; i++)); do
		! as n1 "$ctl" explain "$GPID" >"$work/said" || ! grep -qE "^stop: $name" "$work/said" || break
		sleep 0.5
	done
	events_begin "$out" -j || return
	! as n1 "$ctl" migrate "$GPID" n2 >>"$work/said" 2>&1 && says "$out" "$name" && events_end "$out" INT || return
	on n1 sh -c 'timeout 3 "$0" events --since 0; true' "$ctl" >>"$work/said"
	[ "$(grep -cE "$name" "$work/said")" = 3 ] || { cat -v "$work/said"; return 1; }
	! cat "$work/said" "$(here "$out")" | LC_ALL=C grep -aP '[\x1b\xff]' | cat -v | grep . || return
	fits events "$(here "$out")" lines || return
	on n1 "$ctl" kill -s KILL "$GPID"
}

# Threads are counted, not listed. The pid inside the capsule survives a migration.
test_tree_moved() {
	start crew && as n1 "$ctl" ps --tree -j "$GPID" >"$work/before" && move n2 &&
		as n1 "$ctl" ps --tree -j "$GPID" >"$work/after" && fits ps "$work/before" && fits ps "$work/after" || return
	python3 - "$work/before" "$work/after" <<'END' && stop
import json, sys
before, after = (json.load(open(f))[0] for f in sys.argv[1:])
(a,), (b,) = before["members"], after["members"]
assert a["threads"] > 1 and b["threads"] > 1 and a["pid"] == b["pid"], (a, b)
assert b["host_pid"] == after["pid"] and after["host"] == "n2", after
END
}

# outcome STATUS COMMAND...: run COMMAND -j as root on $last; check its status and its schema.
outcome() {
	local want=$1 status=0
	shift

	ctl "$last" "$1" -j "${@:2}" >"$work/json" 2>"$work/said" || status=$?
	[ $status = "$want" ] && fits outcome "$work/json" && grep -q "\"status\": *$want" "$work/json" ||
		{ echo "$* -j: exit status $status, not $want:"; cat "$work/json" "$work/said"; return 1; }
}

# A node refuses to go down while it hosts a process. It then leaves, is forgotten and joins again.
test_node() {
	local last=${NODES[-1]} fitted=()

	start counter && move "$last" || return
	outcome 1 down && grep -q '1 process lives here' "$work/said" && grep -q "^  $GPID counter" "$work/said" ||
		{ cat "$work/said"; return 1; }
	! on "$last" rmmod continuum 2>/dev/null || { echo "the module goes while a process is there"; return 1; }
	outcome 0 reload && move n1 && stop || return
	outcome 0 leave && sees n1 "$last" left || return
	ctl n1 leave "$last" && ! ctl n1 peers | grep "^$last " || return
	ctl "$last" peers >"$work/said" 2>&1 && grep -q 'no other nodes' "$work/said" || { cat "$work/said"; return 1; }
	outcome 0 join 10.77.0.1 && alive_again "$last" || return
	outcome 3 leave nobody && outcome 0 down && ctl "$last" ps >"$work/said" 2>&1 && return 1
	grep -q 'continuumctl up' "$work/said" || { cat "$work/said"; return 1; }
	for c in status peers "run true" "kill n1.1" "migrate n1.1 n2" "blocks" events; do
		# shellcheck disable=SC2086
		! ctl "$last" $c >"$work/said" 2>&1 && grep -q 'continuumctl up' "$work/said" ||
			{ echo "$c without the module: $(cat "$work/said")"; return 1; }
	done
	# A node that joins with the wrong key is told so.
	on "$last" sh -c 'cd /etc/continuum && cp -p cluster.key kept.key && "$0" genkey >cluster.key' "$ctl" &&
		goes_up "$last" || return
	! ctl "$last" join 10.77.0.1 >"$work/said" 2>&1 && grep -q 'cluster.key' "$work/said" ||
		{ echo "with another key: $(cat "$work/said")"; return 1; }
	ctl "$last" down && on "$last" mv /etc/continuum/kept.key /etc/continuum/cluster.key &&
		LIMIT=300 outcome 0 up --module "$top/build/$(on "$last" uname -r)/$BUILD/continuum.ko" &&
		alive_again "$last"
}

# Tools of a different ABI version than the module say what to do, and do nothing else.
test_other_version() {
	local last=${NODES[-1]} out=$SHARED/other.$count built=$work/other c status=0

	make -s -C "$top/tools" O="$built" CFLAGS=-O0 CPPFLAGS=-DCTM_ABI_VERSION=999 "$built/continuumctl" "$built/continuumd" &&
		cp "$built/continuumctl" "$(here "$out.ctl")" && cp "$built/continuumd" "$(here "$out.d")" || return
	for c in "run true" "run -d true" "kill n1.1" "checkpoint n1.1 /tmp/no"; do
		# shellcheck disable=SC2086
		! on n1 "$out.ctl" $c >"$work/said" 2>&1 && grep -q 'speaks version 2, these tools 999:.*down and up' "$work/said" ||
			{ echo "$c: $(cat "$work/said")"; return 1; }
	done
	on n1 "$out.ctl" status | grep -q '^warning .*different versions' || { echo "status does not warn"; return 1; }
	ctl "$last" down --keep || return
	on "$last" "$out.d" >"$work/said" 2>&1 || status=$?
	goes_up "$last" && alive_again "$last" || return
	[ $status = 1 ] && grep -q 'speaks version 2, continuumd 999: continuumctl down, then up' "$work/said" ||
		{ echo "continuumd: exit status $status: $(cat "$work/said")"; return 1; }
}

# The TTL and the lease of a running process can be changed, and the new lease ends it.
test_set_process() {
	start counter && as n1 "$ctl" set "$GPID" ttl 5 && as n1 "$ctl" ps -j "$GPID" | grep -q '"ttl": *5' || return
	says_status 2 set "$GPID" ttl 0 && says_status 2 set "$GPID" lease never || return
	as n1 "$ctl" set "$GPID" lease 300ms || return
	! as n1 "$ctl" wait -j "$GPID" >"$work/json" && grep -q '"end": *"lease"' "$work/json" || { cat "$work/json"; return 1; }
}

# Listings fit 80 columns, and "status" warns about unsafe settings.
test_status() {
	start counter && move n2 && move n1 || return
	for c in status peers ps "blocks"; do
		ctl n1 $c >"$work/said" || return
		! grep -E '.{81}' "$work/said" || { echo "$c is wider than a screen"; return 1; }
	done
	stop && ctl n1 status >"$work/said" && grep -q '^node  *n1 ' "$work/said" && grep -q 'handoff_bytes [0-9.]*[KM]' "$work/said" ||
		{ cat "$work/said"; return 1; }
	ctl n1 set encrypt off && ctl n1 status >"$work/said"
	ctl n1 set encrypt on && grep -q '^warning .*encrypt is off' "$work/said" || { cat "$work/said"; return 1; }
}

# Commands that an ordinary user must be denied. PROCESS, BLOCK and FILE belong to another user.
refused=(up down "join 10.77.0.2" leave reload drain "set t_high 200" "set PROCESS pin on" trace
	"migrate PROCESS n2" "kill PROCESS" "explain PROCESS" "suspend PROCESS" "resume PROCESS"
	"recover PROCESS" "checkpoint PROCESS /tmp/refused" "restore FILE" "image FILE" "logs PROCESS" "put FILE"
	"cat BLOCK" "get BLOCK" "pin BLOCK" "drop --all BLOCK" "wordcount FILE" "map --command cat FILE"
	"metrics -o /refused" "report -d 1s -o /refused")
# Commands that only list, or that act on the caller's own objects.
free=(status peers ps top events genkey run batch wait locate blocks check version whereami)

# Every command rejects an unknown option, and a caller who lacks permission.
test_manners() {
	local block out=/manners.$count

	start counter || return
	on n1 sh -c 'date >"$0" && chmod 600 "$0"' "$out" && block=$(on n1 "$ctl" put "$out") || return
	diff <("$ctl" --help | sed -n 's/^  \([a-z]*\) .*/\1/p' | sort) \
		<(printf '%s\n' "${refused[@]%% *}" "${free[@]}" | sort -u) || { echo "not all that there is"; return 1; }
	# shellcheck disable=SC2016
	USER=daemon as n1 bash -c 'for c in "${@:4}"; do
			c=${c/PROCESS/$1} c=${c/BLOCK/$2} c=${c/FILE/$3}
			said=$(timeout 20 "$0" $c 2>&1); status=$?
			[[ "${c%% *} $status" != @(restore|map)" 125" ]] || status=4	# as run
			[ $status = 4 ] && [[ $said == "continuumctl: "* ]] || echo "$c: exit status $status, not 4: $said"
			c=${c%% *} said=$("$0" $c --nonsense 2>&1); status=$?
			[ $status = 2 ] && [[ $said == *"unknown option"*"usage: continuumctl $c"* ]] ||
				echo "$c --nonsense: exit status $status, not 2: $said"
		done' "$ctl" "$GPID" "$block" "$out" "${refused[@]}" >"$work/said" || return
	# shellcheck disable=SC2016
	USER=daemon as n1 bash -c 'for c; do
			said=$("$0" $c --nonsense 2>&1); status=$?
			[ $status = 2 ] && [[ $said == *"unknown option"*"usage: continuumctl $c"* ]] ||
				echo "$c --nonsense: exit status $status, not 2: $said"
		done' "$ctl" "${free[@]}" >>"$work/said" || return
	# Root of a user namespace has no rights here, although continuumctl sees uid 0.
	# shellcheck disable=SC2016
	USER=daemon as n1 bash -c 'for c in "join 10.77.0.2" leave reload drain "set t_high 200" "kill $1"; do
			said=$(unshare -Ur "$0" $c 2>&1); status=$?
			[ $status = 4 ] || echo "$c in a user namespace: exit status $status, not 4: $said"
		done' "$ctl" "$GPID" >>"$work/said" || return
	# The kernel denies the same requests when they bypass continuumctl.
	for c in "" "unshare -Ur"; do
		# shellcheck disable=SC2086
		USER=daemon as n1 $c "$top/selftests/vm/guest/permissions.py" >>"$work/said" || echo "permissions.py: status $?" >>"$work/said"
	done
	[ ! -s "$work/said" ] || { cat "$work/said"; return 1; }
	ctl n1 drop "$block" && stop
}

console_tests() {
	add wide             "a node goes, and comes again" test_node
	add slow             "tools of another version" test_other_version
	add -                "a process's ttl and lease are set" test_set_process
	add slow             "every command's manners" test_manners
	add -                "explain" test_explain
	add -                "check" test_check
	add gate             "events" test_events
	add -                "events are JSON" test_events_json
	add -                "events for a slow reader" test_events_missed
	add -                "events since" test_events_since
	add -                "events end" test_events_ends
	add -                "events end with the module" test_events_unloaded
	add gate             "metrics" test_metrics
	add -                "report" test_report
	add -                "ps --tree" test_ps_tree
	add -                "ps --tree of one that moves" test_tree_moved
	add -                "a process with a hostile name" test_hostile_name
	add slow             "JSON schemas" test_schemas
	add debug            "trace agrees with migrate" test_trace
	add -                "trace" test_trace_text
	add -                "top" test_top
}
