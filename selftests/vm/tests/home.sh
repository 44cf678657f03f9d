# SPDX-License-Identifier: GPL-2.0
# shellcheck shell=bash
#
# The home node's durable record: its reboot and crash, and a damaged, full or lost database.

# home_job [NODE]: start a job on n1 and move it to NODE. It needs nothing from home, and exits
# with status 7 on SIGUSR1. Sets GPID.
home_job() {
	local ready=$SHARED/home.$count.$RANDOM

	GPID=$(as n1 "$ctl" run -d -- bash -c 'exec >"$0" 2>&1; trap "exit 7" USR1; echo ready
		sleep 1000 & wait' "$ready") && says "$ready" '^ready' || return
	[ $# = 0 ] || move "$1"
}

# home_status STATUS [NODE]: "wait" on NODE (n1) returns STATUS for $GPID.
home_status() {
	local status=0

	LIMIT=$((90 * SLOW)) as "${2:-n1}" "$ctl" wait "$GPID" >"$work/said" 2>&1 || status=$?
	[ $status = "$1" ] || { echo "wait $GPID: status $status, not $1: $(cat "$work/said")"; return 1; }
}

ends_incomplete() {
	home_status 135 "$@" && grep 'results may be incomplete' "$work/said" &&
		[ "$(field end "$@")" = incomplete ]
}

home_ends() { as n1 "$ctl" kill -s USR1 "$GPID" && home_status 7; }
home_shows() { [ "$(host) $(state)" = "$1" ]; }
home_finds() { poll 60 home_shows "$1" || { echo "$GPID is not \"$1\""; ctl n1 ps -a; return 1; }; }
home_lacks() { [[ $(ctl "$1" ps -j) != *"\"$GPID\""* ]]; }
home_logged() { on n1 grep -qE "$1" /var/log/continuum/continuumd.log; }

# home_cycles COMMAND: take n1's module down, run the shell COMMAND there, and bring it up.
home_cycles() { ctl n1 down && on n1 sh -c "$1" && goes_up n1 && all_alive; }

# These are the temporary names of logs, as a crash leaves them for a daemon with the same pid.
test_home_stale_log_names() {
	on n1 sh -c 'cd /var/log/continuum && for pid in $(pgrep -x continuumd); do
		seq -f ".start-$pid-%g" 0 999; done | xargs touch' && as n1 "$ctl" run -d true
	local status=$?
	on n1 sh -c 'rm /var/log/continuum/.start-*' && return $status
}

# One crash finds a process in each state: ended, at home, away, and ending while home is down.
test_home_crash() {
	local ended here away ending

	needs_disks || return
	home_job && ended=$GPID && home_ends && home_job && here=$GPID &&
		home_job n2 && ending=$GPID && home_job n2 && away=$GPID && lab crash n1 || return
	GPID=$ending
	as n2 "$ctl" kill -s USR1 "$GPID" && poll 60 home_lacks n2 &&
		poll 60 eval 'ctl n2 ps 2>&1 | grep "n1 does not answer, so jobs may be missing"' &&
		ctl n2 ps "$here" 2>&1 | grep 'its home n1 does not answer' && boots n1 || return
	home_status 7 && GPID=$ended home_status 7 n2 || return
	GPID=$here home_status 125 && grep -q 'host lost' "$work/said" || return
	GPID=$away
	home_finds "n2 running" && move n3 && move n1 && home_ends
}

# The host of an ended process reboots too before home returns.
test_home_held_exit() {
	needs_disks || return
	home_job n2 && lab crash n1 && as n2 "$ctl" kill -s USR1 "$GPID" && poll 60 home_lacks n2 &&
		lab reboot n2 && boots n1 && booted n2 && home_status 7
}

host_crashes() { on n2 sync && lab crash n2 && lab boot n2; }

host_restarts() {
	on n2 sh -c 'p=$(cat /run/continuum/continuumd.pid) && kill "$p" &&
		while [ -e "/proc/$p" ]; do sleep 0.1; done; sleep 8' && ctl n2 up
}

# Home has taken the last line, and crashes before it is on disk. Then the host loses its copy by COMMAND.
test_home_unwritten_output() {
	needs_disks || return
	step_dirs && GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'trap "kill \$!; wait; exit 0" USR1
		sleep 1000 & until [ -e $0.1 ]; do :; done; echo result; wait' "$STEP") &&
		poll 60 servers_rest && on n1 sync && allow_step 1 && poll 60 has_logged result &&
		lab crash n1 && as n2 "$ctl" kill -s USR1 "$GPID" && poll 60 fails on n2 pgrep -u "$USER" -x sh &&
		poll 60 eval '[ "$(state n2)" = waiting ]' && "$@" &&
		boots n1 && booted n2 && home_status 135
}

# home_appender CODE NUMBER: the job runs CODE at step 1, on n2. Its standard output appends to n1.
home_appender() {
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec >>"$1"; : >"$0.ready$2"; until [ -e "$0.1" ]; do sleep 0.2; done
		'"$1"'; until [ -e "$0.2" ]; do sleep 0.2; done' "$STEP" "$DIR/out.$2" "$2") &&
		reached_step "ready$2" && move n2 && jobs+=("$GPID")
}

# has_result_or_fails FILE: the crash need not have lost the line.
has_result_or_fails() { home_status 135 || { home_status 0 && on n1 grep -x result "$1"; }; }

# The jobs write a line just before home crashes. They close the file, or exit, or are outdone by
# another writer, or their line becomes zeros.
test_home_appended_output() {
	local jobs=() i status=0

	needs_disks && step_dirs || return
	home_appender 'echo result; exec >/dev/null; : >"$0.a"' 0 && home_appender 'echo result; : >"$0.b"' 1 &&
		home_appender 'echo result; : >"$0.c"; until [ -e "$0.3" ]; do sleep 0.2; done' 2 &&
		home_appender 'echo result; : >"$0.d"' 3 &&
		poll 60 servers_rest && on n1 sync && allow_step 1 && reached_step a && reached_step b &&
		reached_step c && reached_step d && lab crash n1 && allow_step 2 && sleep 3 &&
		lab net n2 cut && lab boot n1 &&
		on n1 sh -c 'echo a longer line >>"$0.2"; head -c 7 /dev/zero >"$0.3"' "$DIR/out" &&
		lab net n2 heal && booted n1 && allow_step 3 || return
	for i in 0 1 2 3; do GPID=${jobs[i]} has_result_or_fails "$DIR/out.$i" || status=1; done
	return $status
}

# No third node confirms that home is dead, so the host waits longer before it says so.
test_home_unnoticed_crash() {
	local jobs=()

	needs_disks && step_dirs || return
	home_appender 'echo result; exec >/dev/null; : >"$0.a"' 0 && poll 60 servers_rest && on n1 sync &&
		allow_step 1 && reached_step a && sleep 23 && lab crash n1 && lab crash n3 && sleep 40 &&
		lab boot n3 && boots n1 && booted n3 && allow_step 2 && has_result_or_fails "$DIR/out.0"
}

# The job has written to an open file, and ends after its home has been away for too long.
test_home_expired_dirty() {
	local status=0

	needs_disks && step_dirs && ctl n2 set home_timeout 5 || return
	GPID=$(as n1 "$ctl" run -d --to n2 -- bash -c 'exec 3>"$1"; : >"$0.0"; until [ -e "$0.1" ]; do :; done
		echo result >&3; : >"$0.a"; until [ -e "$0.2" ]; do :; done' "$STEP" "$DIR/out") &&
		reached_step 0 && sleep 40 && allow_step 1 && reached_step a && lab crash n1 && allow_step 2 &&
		sleep 25 && boots n1 && has_result_or_fails "$DIR/out" || status=1
	ctl n2 set home_timeout 3600 && return $status
}

# A crash can leave many blocks of zeros at the end of the log. The host still has their bytes.
test_home_zeros_in_log() {
	needs_disks && step_dirs || return
	GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'seq 15000; until [ -e "$0.1" ]; do sleep 0.2; done' "$STEP") &&
		poll 60 eval 'as n1 "$ctl" logs "$GPID" | grep -qx 15000' && on n1 sync && lab crash n1 &&
		lab net n2 cut && lab boot n1 && on n1 sh -c 'size=$(stat -c %s "$0"); truncate -s -16K "$0"
			truncate -s $size "$0"' "/var/log/continuum/$GPID" && lab net n2 heal && booted n1 &&
		allow_step 1 && home_status 0 && as n1 "$ctl" logs "$GPID" | cmp - <(seq 15000)
}

# After the crash, home still knows whose children they are, and ends them with their parent.
test_home_family() {
	needs_disks || return
	start dfork move_sleep 2 n2 n2 n3 && says "$OUT" ^forked && lab crash n1 && boots n1 &&
		becomes 30 3 family_of "$GPID" && as n1 "$ctl" kill -s KILL "$GPID" && nothing_left
}

# The parent has the child's status 0, and goes on after the crash that has taken the child's file.
test_home_child_output() {
	needs_disks && step_dirs || return
	GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'cd "$1" || exit; until [ -e "$0.1" ]; do sleep 0.2; done
		"$2" "$0.1" store 1 n3 >/dev/null || exit; : >"$0.a"
		until [ -e "$0.2" ]; do sleep 0.2; done' "$STEP" "$DIR" "$bin/dfork") &&
		poll 60 servers_rest && on n1 sync && allow_step 1 && reached_step a && lab crash n1 &&
		boots n1 && allow_step 2 || return
	home_status 135 || { home_status 0 && on n1 grep prints "$DIR/result"; }
}

test_home_given_up() {
	needs_disks || return
	home_job n2 && lab net n2 cut && home_finds "n2 limbo" && as n1 "$ctl" recover "$GPID" &&
		lab crash n1 && lab boot n1 && booted_alone && lab net n2 heal && all_alive || return
	poll 60 home_lacks n2 || { echo "the copy that was given up still runs"; return 1; }
	home_status 125
}
booted_alone() { ! $fixed || addresses fixed n1; }

# Without continuumd, nothing saves the move. Home must not take the job for lost.
test_home_unrecorded_move() {
	needs_disks || return
	home_job && kill_daemon n1 && move n2 && lab net n2 cut && lab crash n1 && lab boot n1 &&
		booted_alone && home_finds "n1 limbo" && lab net n2 heal && all_alive &&
		home_finds "n2 running" && home_ends
}

# continuumd saves a move late. After a crash, home must still know that the job had come back.
test_home_move_recorded_late() {
	needs_disks && home_job && on n1 sh -c 'kill -STOP "$(cat /run/continuum/continuumd.pid)"' || return
	move n2 && on n1 sh -c 'ls /var/lib/continuum/unrecorded-*'
	local status=$?
	on n1 sh -c 'kill -CONT "$(cat /run/continuum/continuumd.pid)"' && ((!status)) && move n1 &&
		poll 20 fails on n1 sh -c 'ls /var/lib/continuum/unrecorded-*' && on n1 sync && lab crash n1 &&
		boots n1 && home_status 125 && grep 'host lost' "$work/said"
}

# Each stream has its own open file of the log. One has buffered output when the other writes.
test_home_log_opened_twice() {
	needs_disks && step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'exec 2>>/dev/stderr; : >"$0.0"
		until [ -e "$0.1" ]; do :; done; echo 1; echo 2; : >"$0.a"; echo 3 >&2; echo 4' "$STEP") &&
		reached_step 0 && move n2 && lab shutdown n1 && allow_step 1 && reached_step a && boots n1 &&
		home_status 0 && becomes 10 '1 2 3 4' logged_lines
}

# No buffer has what goes through the second one, so a crash loses it for good.
test_home_second_log_crash() {
	needs_disks && step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'exec 3>/dev/stderr; : >"$0.0"
		step() { until [ -e "$0.$1" ]; do :; done; }; step 1; echo result >&3; exec 3>&-; : >"$0.a"; step 2' "$STEP") &&
		reached_step 0 && move n2 && poll 60 servers_rest && on n1 sync && allow_step 1 && reached_step a &&
		lab crash n1 && boots n1 && allow_step 2 && has_result_or_fails "/var/log/continuum/$GPID"
}

# Another user's program has a lock on the job's output. That is no lock of the job's.
test_home_lock_of_reader() {
	needs_disks && step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'exec >>"$1"; echo 1
		until [ -e "$0.1" ]; do sleep 0.2; done; echo 2' "$STEP" "$DIR/out") && has_lines "$DIR/out" 1 &&
		move n2 && USER=daemon as n1 python3 -c 'import fcntl, os, signal, sys, time
if os.fork():
    os.wait()
    sys.exit()
os.setsid()
signal.signal(signal.SIGTERM, signal.SIG_IGN)
os.closerange(0, 3)
os.fork() and sys.exit()
fcntl.lockf(out := open(sys.argv[1]), fcntl.LOCK_SH)
time.sleep(600)' "$DIR/out" && poll 30 on n1 grep 'POSIX.*READ.*EOF' /proc/locks &&
		as n2 "$ctl" checkpoint "$GPID" "$STEP.image" && reboots n1 &&
		allow_step 1 && home_status 0 && has_lines "$DIR/out" '1 2'
}

test_home_damaged() {
	home_job n2 && home_cycles 'cd /var/lib/continuum && rm -f state.db-wal &&
		yes | head -c 6000 | dd of=state.db bs=1 seek=200 conv=notrunc status=none' || return
	home_logged 'state.db is damaged' && home_finds "n2 running" && move n1 && home_ends
}

# The home returns without its record, and its host cannot tell it of the job.
test_home_forgets_followed() {
	local follower status=0

	exits_remotely 'echo result' || return
	as n3 "$ctl" logs -f "$GPID" >"$work/followed" 2>&1 &
	follower=$!
	poll 60 grep -q ready "$work/followed" && lab net n2 cut && ctl n1 down &&
		on n1 sh -c 'rm /var/lib/continuum/state.db*' && goes_up n1 || status=1
	fails wait $follower && grep 'more output may follow' "$work/followed" || status=1
	lab net n2 heal && all_alive && home_finds "n2 running" && allow_step 1 && home_status 0 && return $status
}

# exits_remotely COMMAND: start a job on n2 that runs COMMAND at step 1, and exits with 0.
exits_remotely() {
	step_dirs && GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'echo ready
		until [ -e "$0.1" ]; do :; done; '"$1" "$STEP" "$DIR") && poll 60 has_logged ready
}

test_home_damaged_after_exit() {
	exits_remotely 'echo result' &&
		home_cycles ": >$STEP.1; sleep $((10 * SLOW)); rm /var/lib/continuum/state.db*" &&
		poll 90 lines_left && home_status 0
}

# The host has saved the exit. The job's log is too old to be in doubt.
test_home_both_crash_after_exit() {
	needs_disks || return
	exits_remotely 'seq 1000 >$1/out' && on n1 sh -c 'sleep 50; sync; kill -STOP "$(cat /run/continuum/continuumd.pid)"' &&
		allow_step 1 && poll 60 protect_shows 'n2 ended' && sleep 3 && lab crash n1 && host_crashes &&
		boots n1 && booted n2 && ends_incomplete
}

# Home has the exit only in memory when it crashes, and so has the job's result.
test_home_crashes_after_exit() {
	needs_disks || return
	exits_remotely 'seq 1000 >$1/out' && on n1 sh -c 'sleep 2; sync; kill -STOP "$(cat /run/continuum/continuumd.pid)"' &&
		allow_step 1 && poll 60 protect_shows 'n2 ended' && sleep 3 && lab crash n1 && boots n1 &&
		ends_incomplete
}

test_home_empty_disk() {
	local old

	home_job n2 && old=$GPID && home_cycles 'rm -r /var/lib/continuum/*' && home_job || return
	((${GPID#*.} > ${old#*.})) || { echo "$GPID was issued after $old"; return 1; }
	home_ends && GPID=$old && home_finds "n2 running" && move n1 && home_ends
}

# The machine also has a new id. Its first job must not have the name of one that still runs.
test_home_installed_anew() {
	local status=0 id

	home_job n2 && id=$(on n1 cat /etc/machine-id) && home_has_id "$(tr 0-9a-f 1-9a-f0 <<<"$id")" || return
	ctl n2 ps | grep "^#[0-9a-f]*\.${GPID#*.} " && on n2 dmesg | grep 'another /etc/machine-id' || status=1
	home_has_id "$id" && home_finds "n2 running" && home_ends && return $status
}

home_has_id() {
	ctl n1 down && on n1 sh -c 'rm -r /var/lib/continuum/*; echo "$0" >/etc/machine-id' "$1" && goes_up n1 &&
		poll 60 on n2 sh -c '"$0" peers | grep "^n1 .*alive"' "$ctl"
}

# with_small_state COMMAND...: run COMMAND while n1 has only 1 MiB for its state.
with_small_state() {
	local status=0

	home_cycles 'cd /var/lib && cp -a continuum /tmp/state && mount -t tmpfs -o size=1m none continuum &&
		cp -a --sparse=always /tmp/state/. continuum && rm -r /tmp/state' || return
	"$@" || status=1
	on n1 rm -f /var/lib/continuum/filler
	home_cycles 'cd /var/lib && cp -a continuum /tmp/state && umount continuum && rm -rf continuum/* &&
		cp -a /tmp/state/. continuum && rm -r /tmp/state' && return $status
}

fill_state() { ! on n1 sh -c 'cat /dev/zero >/var/lib/continuum/filler' 2>/dev/null; }

# The database's log may have room for some more changes. Each job needs a few.
state_is_full() { as n1 "$ctl" run true; on n1 tail -n 5 /var/log/continuum/continuumd.log | grep -q 'disk is full'; }

# If the home crashed without that record, a restart would repeat the fork.
home_cannot_record_fork() {
	local run_options=(--protect 1h)

	start dfork late && poll 90 saved_since 0 && fill_state && poll 90 state_is_full &&
		touch "$(here "$STOP")" && says "$OUT" 'cannot save that the protected job has forked'
}

home_cannot_record_move() {
	local status=0

	home_job && fill_state || return
	fails as n1 "$ctl" migrate "$GPID" n2 >"$work/said" 2>&1 && grep 'the disk is full' "$work/said" &&
		home_logged 'cannot write .*state.db: the disk is full' && home_finds "n1 running" || status=1
	on n1 rm /var/lib/continuum/filler
	poll 30 home_logged 'is written again' && move n2 && home_ends && return $status
}

# ---- commands on any node ----

# home_counter: start a job on n1 that prints 1, 2, ... to its log until SIGUSR1. Sets GPID.
home_counter() {
	GPID=$(as n1 "$ctl" run -d "$@" -- bash -c 'trap "echo end; exit 7" USR1
		for ((i = 1; ; i++)); do echo $i; sleep 0.5; done') &&
		poll 60 home_counted 1
}
home_lines() { as "${1:-n1}" "$ctl" logs "$GPID" | wc -l; }
home_counted() { (($(home_lines) >= $1)); }

# home_whole FILE: FILE has all numbers once, and the end.
home_whole() { diff <(seq "$(($(wc -l <"$1") - 1))"; echo end) "$1"; }

test_home_any_node() {
	local follower image=$SHARED/any.$count

	home_counter && move n2 || return
	as n3 "$ctl" logs -f "$GPID" >"$work/followed" &
	follower=$!
	USER=daemon fails as n3 "$ctl" logs "$GPID" &&
		USER=daemon fails as n3 "$ctl" checkpoint "$GPID" "$image" &&
		fails as n3 "$ctl" checkpoint --kill "$GPID" /nowhere/image && home_shows "n2 running" &&
		as n3 "$ctl" checkpoint --kill "$GPID" "$image" && home_status 137 n3 && wait $follower &&
		as n1 "$ctl" logs "$GPID" | diff - "$work/followed" || return
	as n1 "$ctl" restore -d "$image" && poll 60 home_counted $(($(wc -l <"$work/followed") + 2)) &&
		home_ends && as n2 "$ctl" logs "$GPID" >"$work/all" && home_whole "$work/all"
}

# ---- drain and the service's stop ----

# home_loses PATTERN...: "drain --check" fails and lists each loss.
home_loses() {
	local what

	fails ctl n1 drain --check >"$work/said" 2>&1 || return
	for what; do
		grep -q "^$GPID .* would lose in a reboot: $what" "$work/said" ||
			{ echo "not listed: $what"; cat "$work/said"; return 1; }
	done
}

test_home_drain_check() {
	local losses=("a pipe" "a lock: /local/locked" "a socket" "a file that is only in memory") clean

	needs_disks || return
	home_counter && clean=$GPID && ctl n1 drain --check && home_shows "n1 running" || return
	on n1 touch /tmp/roots || return	# a user's own file would be saved
	GPID=$(as n1 bash -c 'exec 5> >(exec cat >/dev/null 2>&1) 6>/local/locked 7>/dev/udp/127.0.0.1/9 8</tmp/roots
		flock 6 && "$0" run -d -- sh -c "exec sleep 1000" >/tmp/gpid 2>&5; cat /tmp/gpid' "$ctl") &&
		home_loses "${losses[@]}" && move n2 && home_loses "${losses[@]}" || return
	! grep -E "^$clean |keeps all that" "$work/said" && fails ctl n1 drain -j >"$work/json" &&
		grep -q '"lost"' "$work/json" && fails ctl n1 down && ctl n1 drain off || return
	"$top/selftests/vm/schema" outcome "$work/json" || [ $? = 4 ] || return
	as n1 "$ctl" kill "$GPID" && home_status 143 && ctl n1 drain --check && GPID=$clean home_ends
}

# home_parks COMMAND...: COMMAND restarts n1, from which no job can leave.
home_parks() {
	local waiter lines status=0

	home_counter --pin && ctl n1 drain --check | grep 'would be saved to disk' || return
	LIMIT=$((300 * SLOW)) as n2 "$ctl" wait "$GPID" &
	waiter=$!
	"$@" && home_finds "n1 running" && lines=$(home_lines) && poll 60 home_counted $((lines + 2)) &&
		on n1 pgrep -u "$USER" -f '^continuumd --deputy' && home_ends || return
	wait $waiter || status=$?
	[ $status = 7 ] || { echo "the wait on n2 returned $status"; return 1; }
	as n1 "$ctl" logs "$GPID" >"$work/all" && home_whole "$work/all"
}

# home_stops [SIGNAL...]: these signals (TERM) end n1's daemon, and it leaves no job running.
home_stops() {
	on n1 sh -c 'p=$(cat /run/continuum/continuumd.pid) && for s; do kill -s "$s" "$p"; done &&
		while [ -e "/proc/$p" ]; do sleep 0.1; done' sh "${@:-TERM}" && ! on n1 pgrep -u "$USER" bash
}

home_restarts() {
	local status=0

	home_stops "$@" || { status=1; on n1 tail /var/log/continuum/continuumd.log; }
	ctl n1 up && all_alive && return $status
}

test_home_parks_reboot() { needs_disks && home_parks reboots n1; }

ps_has() { as n1 "$ctl" ps | grep -E "$1"; }

# stays_saved CAUSE: the restore of $GPID has failed, and its user can see why.
stays_saved() { poll 120 ps_has "^! $GPID stays saved.*$1" || { as n1 "$ctl" ps -a; return 1; }; }

# takes_away PATH: only a copy is left, as PATH.away. A saved job would follow a rename.
takes_away() { on n1 sh -c 'cp -a "$0" "$0.away" && rm -r "$0"' "$1"; }

# The directory of a parked job's file is there only after the first attempt, like a late mount.
test_home_parks_late_file() {
	local dir=/local/late.$count

	needs_disks || return
	GPID=$(as n1 "$ctl" run -d --pin -- bash -c 'mkdir "$0"; exec 3>"$0/out"; trap "exit 7" USR1
		echo ready >&3; sleep 1000 & wait' "$dir") && says "$dir/out" ^ready && home_stops &&
		takes_away "$dir" || return
	on n1 sh -c 'until grep -q "$1 .*\(stays saved\|not restored\)" "$2"; do sleep 0.2; done
		mv "$0.away" "$0"' "$dir" "$GPID" /var/log/continuum/continuumd.log &
	ctl n1 up && wait $! && all_alive && home_finds "n1 running" && home_ends
}

# Two jobs with a file on the disk are parked. One of the files is removed while the node is down.
test_home_parks_files() {
	local job='exec 3>"$0"; trap "echo end >&3; exit 7" USR1
		for ((i = 1; ; i++)); do echo $i >&3; sleep 0.5; done' kept=/local/kept.$count whole

	needs_disks || return
	whole=$(on n1 "$ctl" run -d --pin -- bash -c "$job" "$kept") &&
		GPID=$(as n1 "$ctl" run -d --pin -- bash -c "$job" "/local/gone.$count") &&
		says "$kept" '^2$' && says "/local/gone.$count" '^2$' && home_stops &&
		on n1 rm "/local/gone.$count" && reboots n1 || return
	stays_saved "gone.$count" && as n1 "$ctl" recover "$GPID" && home_status 125 &&
		poll 90 home_logged "$GPID is not restored" &&
		ctl n1 image "/var/lib/continuum/$GPID.checkpoint" >/dev/null &&
		fails as n1 cat "/var/lib/continuum/$GPID.checkpoint" || return
	GPID=$whole
	home_finds "n1 running" && USER=root home_ends && on n1 cat "$kept" >"$work/all" &&
		home_whole "$work/all"
}

# The user runs the command again while its job is saved. Another job removes a file that it has open.
test_home_parks_overwritten() {
	local out=/local/overwritten.$count item=/tmp/item.$count

	needs_disks && GPID=$(as n1 "$ctl" run -d --pin -- sh -c 'echo work >$1; exec >"$0" 3<$1; echo job
		sleep 1000' "$out" "$item") && says "$out" job && home_stops && as n1 sh -c 'seq 10000 >$0' "$out" &&
		ctl n1 up && all_alive && stays_saved "$out has been replaced or emptied" &&
		! on n1 setpriv --reuid 4321 "$ctl" ps | grep "$out" &&
		says_and_fails 'only SIGKILL' as n1 "$ctl" kill "$GPID" && as n1 rm "$item" &&
		poll 120 on n1 sh -c '[ $(grep -c "$0 stays saved" $1) -gt 2 ]' "$GPID" /var/log/continuum/continuumd.log &&
		on n1 test ! -e "$item" && put_down
}

# The user sets the output of a saved job aside, and makes another file of that name, for a while.
test_home_parks_replaced() {
	local out=/local/replaced.$count

	needs_disks && GPID=$(as n1 "$ctl" run -d --pin -- sh -c 'exec >"$0"; while echo job; do sleep 0.5; done' "$out") &&
		says "$out" job && home_stops && takes_away "$out" && as n1 sh -c 'seq 10000 >$0' "$out" &&
		ctl n1 up && all_alive && stays_saved "$out has been replaced" &&
		as n1 sh -c 'seq 10000 | cmp - $0 && mv $0.away $0' "$out" && home_finds "n1 running" &&
		! ps_has '^!' && as n1 sh -c 'size=$(wc -c <$0); until [ $(wc -c <$0) -gt $size ]; do sleep 0.2; done
			! grep -v job $0' "$out" && put_down
}

# test_home_parks_moved_aside NAME [PLACE [NEW_TEXT [REMOVER]]]: the job works in dir, and reads a log
# that has a writer. With a REMOVER that does nothing, the new text has the old inode number.
test_home_parks_moved_aside() {
	needs_disks && changes_dirs "${2:-disk}" && as n1 sh -c 'cd $0; mkdir dir; seq 3 >log; setsid sleep 300 >>log 2>&1 &
			echo $! >writer' "$DIR" &&
		GPID=$(as n1 "$ctl" run -d --pin -- sh -c 'cd $1/dir; exec <../log; read a; echo $a >part; echo ready
			until [ -e "$0.1" ]; do sleep 0.2; done; [ "$(cat part - | xargs)" = "1 2 3" ] && exit 7' \
			"$STEP" "$DIR") && poll 60 has_logged ready && home_stops &&
		as n1 sh -c 'cd $0; read pid <writer; kill $pid; while [ -e /proc/$pid/fd/1 ]; do sleep 0.1; done
			cp -a $1 old; $3 -r $1; [ -d old ] && mkdir $1 || printf "$2" >$1' "$DIR" "$1" "${3:-x}" "${4:-rm}" &&
		ctl n1 up && all_alive && stays_saved "$DIR/$1 has been replaced" &&
		as n1 sh -c 'cd $0; rm -r $1; mv old $1' "$DIR" "$1" && home_finds "n1 running" && allow_step 1 &&
		home_status 7
}

# A job that reads a line of "in", and copies it to two outputs, before and after a step.
home_renamed_job='cd $1/run; exec 3<in 4>>log 5>out; take() { read a <&3; echo $a >&4; echo $a >&5; }
	take; echo ready; until [ -e "$0.1" ]; do sleep 0.2; done; take; touch done'

starts_renamed_job() {
	needs_disks && changes_dirs "$1" && as n1 sh -c 'cd $0; mkdir run archive; seq 2 >run/in' "$DIR" &&
		GPID=$(as n1 "$ctl" run -d --pin -- sh -c "$home_renamed_job" "$STEP" "$DIR") &&
		poll 60 has_logged ready && home_stops
}

# test_home_parks_renamed PLACE [COMMAND...]: all of a saved job's paths get new files.
test_home_parks_renamed() {
	starts_renamed_job "$1" && shift &&
		as n1 sh -c 'cd $0/run; for f in in log out; do mv $f $f.1; seq 5 9 >$f; done; cd ..
			mv run run.1; mkdir run' "$DIR" && "${@:-home_starts_cold}" && home_finds "n1 running" &&
		allow_step 1 && home_status 0 && as n1 sh -xc 'cd $0/run.1; cmp in.1 log.1 && cmp in.1 out.1 &&
			seq 5 9 | cmp - log && cmp log out && ls done' "$DIR"
}

# test_home_parks_numbered PLACE: without file handles, the files are known by their inode numbers.
test_home_parks_numbered() {
	starts_renamed_job "$1" &&
		as n1 sh -c 'cd $0/run; for f in in log out; do mv $f $f.1; seq 5 9 >$f; done; cd ..
			mv run run.1; mkdir run; touch -d "1 min ago" run.1' "$DIR" && home_starts_cold &&
		stays_saved "$DIR/run" && as n1 sh -c 'cd $0; rmdir run; mv run.1 run' "$DIR" &&
		home_finds "n1 running" && allow_step 1 && home_status 0 &&
		as n1 sh -xc 'cd $0/run; cmp in.1 log.1 && cmp in.1 out.1 && seq 5 9 | cmp - log && cmp log out' "$DIR"
}

home_starts_cold() { on n1 sh -c 'sync; echo 2 >/proc/sys/vm/drop_caches' && ctl n1 up && all_alive; }

# while_saved SETUP JOB CHANGE: run the scripts in $DIR, CHANGE in a boot. The job waits in "away".
while_saved() {
	needs_disks && changes_dirs disk && as n1 sh -c "cd $DIR; $1" &&
		GPID=$(as n1 "$ctl" run -d --pin -- sh -c 'away() { echo ready >&2
			until [ -e "$0.1" ]; do sleep 0.2; done; }; cd $1; '"$2" "$STEP" "$DIR") &&
		poll 60 has_logged ready &&
		before_daemon "runuser -u $USER -- sh -c 'cd $DIR; $3'; sync; echo 2 >/proc/sys/vm/drop_caches" reboots n1
}

# test_home_parks_goes_on SETUP JOB CHANGE CHECK: CHECK runs beside the job, and must succeed.
test_home_parks_goes_on() {
	while_saved "${@:1:3}" && poll 90 home_logged "$GPID is restored" && allow_step 1 &&
		as n1 timeout 60 sh -c "cd $DIR; $4" && home_status 0
}

# test_home_parks_refuses SETUP JOB CHANGE MESSAGE
test_home_parks_refuses() { while_saved "${@:1:3}" && stays_saved "$DIR/$4" && put_down; }

home_mapper='python3 -c "import ctypes, mmap, os, sys, time
libc = ctypes.CDLL(None); libc.mmap.restype = ctypes.c_void_p; fd = os.open(\"data\", os.O_RDONLY)
at = libc.mmap(None, 3, mmap.PROT_READ, mmap.MAP_SHARED, fd, 0); os.close(fd); print(\"ready\", flush=True)
while not os.path.exists(sys.argv[1]): time.sleep(0.2)
sys.exit(ctypes.string_at(at, 3) != b\"old\")" "$0.1"'
home_writer='echo old >data; setsid sleep 300 >>data 2>&1 &'

home_renames_tests() {
	add slow "home: logs -f fails if the home has lost its record" test_home_forgets_followed
	add slow "home: it loses its record while an exited job still has output" test_home_damaged_after_exit
	add slow "home: it crashes before it has saved an exit" test_home_crashes_after_exit
	add slow "home: an older file replaces the output of a saved job" test_home_parks_refuses \
		'seq 5 >prev; sleep 0.1' 'exec >out; away; echo result' 'mv prev out' 'out has been replaced'
	add slow "home: an older file replaces the input of a saved job" test_home_parks_refuses \
		'seq 5 >in; seq 100 200 >new; sleep 0.1' 'exec <in; read a; away; cat >out' 'mv new in' 'in'
	add slow "home: a saved job that shares an offset cannot wait" test_home_parks_late_sharer
	add slow "home: an older directory replaces that of a saved job" test_home_parks_refuses \
		'mkdir cur next' 'cd cur; away' 'rmdir cur; mv next cur' 'cur has been replaced'
	add slow "home: a file that a saved job maps is replaced" test_home_parks_refuses \
		"$home_writer" "$home_mapper" 'rm data; echo new >data' 'data has been replaced'
	add slow "home: a saved job would miss the rotation of a log" test_home_parks_refuses \
		"$home_writer" 'tail -F data & sleep 3; away' 'mv data data.1; echo new >data' 'data has been moved'
	add slow "home: a file that a saved job maps is renamed" test_home_parks_goes_on \
		"$home_writer" "$home_mapper" 'mv data data.1; echo new >data' true
	add slow "home: a saved job's log is compressed" test_home_parks_goes_on \
		: 'exec >>log; echo a; away; echo b' 'gzip log' 'until grep -s b log; do sleep 0.2; done'
	add slow "home: a saved job's directory of logs is renamed" test_home_parks_goes_on \
		'mkdir logs' 'exec >>logs/l; away; echo b' 'mv logs old; mkdir logs' \
		'until grep b old/l; do sleep 0.2; done'
	add slow "home: a saved job keeps its pipe, socket and watch in a renamed directory" test_home_parks_goes_on \
		'mkdir p; mkfifo p/f; : >p/l' 'cd p; exec 3<>f; tail -f l | head -n 1 >seen &
			perl -MIO::Socket::UNIX -e "IO::Socket::UNIX->new(Local => q(s), Listen => 1)->accept" &
			until [ -S s ]; do sleep 0.2; done; away; read x <&3; wait $!; [ $x = right ]' \
		'mv p q; mkdir p; mkfifo p/f' 'echo line >>q/l; until grep line q/seen; do sleep 0.2; done
			perl -MIO::Socket::UNIX -e "IO::Socket::UNIX->new(q(q/s)) or die" && echo right >q/f'
}

# After a boot, the kernel cannot name a regular file by its handle.
test_home_parks_archived() {
	starts_renamed_job disk && as n1 sh -c 'cd $0; mv run/log archive; seq 5 9 >run/log' "$DIR" &&
		reboots n1 && stays_saved "$DIR/run/log has been moved" &&
		as n1 sh -c 'cd $0; mv archive/log run/log.1' "$DIR" && home_finds "n1 running" && allow_step 1 &&
		home_status 0 && as n1 sh -c 'cd $0/run; cmp in log.1 && seq 5 9 | cmp - log' "$DIR"
}

# The repair comes only after another reboot. The job needs a file in /tmp that it has closed.
test_home_parks_two_reboots() {
	local out=/local/twice.$count

	needs_disks && GPID=$(as n1 "$ctl" run -d --pin -- bash -c 'echo kept >/tmp/$1; exec >"$0"
		trap "cat /tmp/$1; exit 7" USR1; echo ready; sleep 1000 & wait' "$out" "twice.$count") &&
		says "$out" ready && home_stops && takes_away "$out" && reboots n1 && stays_saved "$out" &&
		check_says "^$GPID .* stays saved on .*$out" && fails ctl n1 drain --retire --check &&
		ctl n1 drain | grep "^$GPID .* stays saved" && reboots n1 && stays_saved "$out" &&
		on n1 mv "$out.away" "$out" && poll 150 home_shows "n1 running" && home_ends && says "$out" kept
}

# Two jobs that a loop has started share the offset of its output, and are parked.
test_home_parks_shared_output() {
	local out=/local/both.$count jobs

	as n1 sh -c 'for name in a b; do "$1" run -d --pin -- bash -c "$2" $name; done >"$0"' "$out" "$ctl" \
		'trap "kill \$!; echo $0 ends; exit 7" USR1; sleep 1000 & echo $0 begins; wait' &&
		says "$out" '^a begins' && says "$out" '^b begins' && jobs=$(on n1 grep '^n1' "$out") &&
		home_restarts || return
	for GPID in $jobs; do home_finds "n1 running" || return; done
	for GPID in $jobs; do home_ends || return; done
	[ "$(on n1 tail -n 2 "$out" | xargs)" = 'a ends b ends' ] || { on n1 cat "$out"; return 1; }
}

# A job that copies a line from descriptor 3 to descriptor 4 on SIGUSR2, and a last one on SIGUSR1.
home_copier='take() { read -u 3 line; echo $0$line >&4; }
	trap "take; kill \$!; exit 7" USR1; trap take USR2
	sleep 1000 & echo $0 >&4; while :; do wait; done'

# Job a is parked. Job b shares its input, and job c shares only the output of b. Both are away.
test_home_fetches_sharers() {
	local jobs

	needs_disks || return
	step_dirs && as n1 env -C "$DIR" sh -c 'seq 5 >in; exec 3<in 4>out
		"$0" run -d --pin -- bash -c "$1" a 4>>own >jobs
		"$0" run -d --to n2 -- bash -c "$1" b >>jobs
		"$0" run -d --to n2 -- bash -c "$1" c 3<in >>jobs' "$ctl" "$home_copier" &&
		says "$DIR/own" ^a && says "$DIR/out" ^b && says "$DIR/out" ^c &&
		mapfile -t jobs < <(on n1 cat "$DIR/jobs") &&
		as n1 "$ctl" kill -s USR2 "${jobs[1]}" && says "$DIR/out" ^b1 && "$@" || return
	for GPID in "${jobs[@]}"; do poll 60 eval '[ "$(state)" = running ]' || return; done
	for GPID in "${jobs[@]}"; do home_ends || return; done
	[ "$(on n1 tail -qn 3 "$DIR/own" "$DIR/out" | xargs)" = 'a a2 b1 b3 c1' ] ||
		{ on n1 cat "$DIR/own" "$DIR/out"; return 1; }
}

# The job that is away also has a pipe to a program at home, so it is not fetched.
test_home_names_sharer() {
	local jobs

	needs_disks || return
	step_dirs && as n1 env -C "$DIR" sh -c 'seq 5 >in; exec 3<in 4>>out
		"$0" run -d --pin -- bash -c "$1" a >jobs
		{ "$0" run -d --to n2 -- bash -c "$1" b 5>&1 >>jobs | cat & } >/dev/null 2>&1' \
		"$ctl" "$home_copier" && says "$DIR/out" ^a && says "$DIR/out" ^b &&
		poll 30 eval 'mapfile -t jobs < <(on n1 cat "$DIR/jobs"); [ ${#jobs[@]} = 2 ]' &&
		reboots n1 && home_logged "process ${jobs[1]} is not saved, and stops sharing" || return
	for GPID in "${jobs[@]}"; do poll 60 eval '[ "$(state)" = running ]' && home_ends || return; done
}

# Two parked jobs have inherited an input, an output and a lock. The lock lasts until both have ended.
test_home_parks_shared_input() {
	local jobs

	needs_disks || return
	step_dirs && as n1 env -C "$DIR" sh -c 'seq 5 >in; exec 3<in 4>out 9>lock; flock 9
		for name in a b; do "$0" run -d --pin -- bash -c "$1" $name; done >jobs' "$ctl" "$home_copier" &&
		says "$DIR/out" ^a && says "$DIR/out" ^b && mapfile -t jobs < <(on n1 cat "$DIR/jobs") &&
		as n1 "$ctl" kill -s USR2 "${jobs[1]}" && says "$DIR/out" ^b1 && reboots n1 || return
	for GPID in "${jobs[@]}"; do home_finds "n1 running" || return; done
	GPID=${jobs[0]} home_ends && fails as n1 flock -n "$DIR/lock" true && home_ends &&
		as n1 flock -w 30 "$DIR/lock" true && [ "$(on n1 tail -n 3 "$DIR/out" | xargs)" = 'b1 a2 b3' ] ||
		{ on n1 cat "$DIR/out"; return 1; }
}

# The job that was saved last cannot be restored at first. It must not come back with its own offset.
test_home_parks_late_sharer() {
	local jobs

	needs_disks && step_dirs && as n1 env -C "$DIR" sh -c 'seq 5 >in; exec 3<in 4>out
		for name in a b; do "$0" run -d --pin -- bash -c "exec 6>own.$name; $1" $name; done >jobs' \
		"$ctl" "$home_copier" && says "$DIR/out" ^a && says "$DIR/out" ^b &&
		mapfile -t jobs < <(on n1 cat "$DIR/jobs") && stops_as_for_shutdown && takes_away "$DIR/own.b" &&
		goes_up n1 && all_alive && GPID=${jobs[1]} &&
		poll 90 home_logged "$GPID (is not restored|stays saved until)" &&
		home_logged "$GPID is not restored" && GPID=${jobs[0]} && home_ends
}

# home_owed: start a job on n2 that writes a last line to its log on SIGUSR1, and exits with 0.
home_owed() {
	GPID=$(as n1 "$ctl" run -d -- sh -c 'trap "kill \$!; wait; echo end; exit 0" USR1
		sleep 1000 & echo ready; wait') && poll 60 has_logged ready && move n2
}

# home_is_owed: that job ends while its home is away.
home_is_owed() { as n2 "$ctl" kill -s USR1 "$GPID" && poll 60 has_no_leader && poll 60 lines_waits; }

test_home_lost_output() {
	local status=0

	needs_disks || return
	home_owed && ctl n1 down || return
	home_is_owed && on n2 sh -c 'echo "drain_seconds = 1" >>/etc/continuum/continuum.conf' &&
		ctl n2 reload && lab reboot n2 || status=1
	on n2 sed -i /^drain_seconds/d /etc/continuum/continuum.conf && ctl n2 reload &&
		goes_up n1 && booted n2 && [ $status = 0 ] && home_status 135 &&
		poll 30 outage_logged '.*may lack data' >/dev/null && ! has_logged end
}

# The home hears of the exit but cannot save it, and the host goes down at once.
test_home_fresh_exit() {
	needs_disks || return
	home_job n2 && kill_daemon n1 || return
	on n2 sh -c 'kill -USR1 "$1" && until "$0" down 2>/dev/null; do :; done' "$ctl" "$(field pid n2)"
	lab crash n1 && goes_up n2 && boots n1 && home_status 7
}

# home_would_leave PATTERN: "drain --check" fails, and gives this reason for $GPID.
home_would_leave() {
	fails ctl n1 drain --check >"$work/said" 2>&1 && grep "^$GPID .* would be left: .*$1" "$work/said" ||
		{ echo "not listed: $1"; cat "$work/said"; return 1; }
}

# The job has closed its queue, which a reboot would remove. It is free once it has unlinked that.
test_home_closed_queue() {
	local program='import ctypes, os, sys, time
libc = ctypes.CDLL("librt.so.1")
def step(n):
    print(n - 1, flush=True)
    while not os.path.exists(f"{sys.argv[1]}.{n}"): time.sleep(0.2)
os.close(libc.mq_open(b"/closed", os.O_CREAT | os.O_RDWR, 0o600, None)); step(2)
libc.mq_unlink(b"/closed"); step(3); sys.exit(7)'

	step_dirs && GPID=$(as n1 "$ctl" run -d -- python3 -c "$program" "$STEP") &&
		becomes 90 1 logged_lines && home_would_leave 'message queue' && no_checkpoint 'message queue' &&
		allow_step 2 && becomes 60 '1 2' logged_lines && move n2 && allow_step 3 && ends_with_7
}

home_lacks_room() { leaves_free 0 && home_would_leave 'no room'; }

test_home_check_stop() {
	local run_options=(--pin) status=0

	needs_disks || return
	start ballast 32 && ctl n1 drain --check || return
	edit_configuration '$a drain_seconds = 0' n1 && home_would_leave 'drain_seconds = 0' || status=1
	edit_configuration 's/^drain_seconds.*/park_reserve = 1M/' n1 &&
		poll 30 on n1 sh -c '[ "$(stat -c %s /var/lib/continuum/reserve)" -le 1048576 ]' &&
		on_full_disk home_lacks_room || status=1
	edit_configuration /^park_reserve/d n1 && ctl n1 drain --check && kill_daemon n1 &&
		home_would_leave 'continuumd is not running' || status=1
	on n1 sh -c 'rm /var/lib/continuum/state.db*' && ctl n1 up && home_would_leave 'no record' &&
		stop && return $status
}

test_home_check_moving() {
	local status=0

	start ballast 1 && move n2 && lab net n3 delay 100ms || return
	move n3 &
	as n2 sh -c 'until "$0" ps "$1" | grep -q moving; do :; done' "$ctl" "$GPID" &&
		ctl n2 drain --check || status=1
	lab net n3 heal && wait $! && stop && return $status
}

# The exit of another job is a change that the daemon cannot write. Then the module is unloaded.
home_restarts_unwritable() {
	local status=0 files='/var/lib/continuum/state.db /var/lib/continuum/state.db-wal'

	on n1 sh -c "chattr +i $files" && as n1 "$ctl" run true &&
		poll 30 on n1 sh -c 'tail -n 3 /var/log/continuum/continuumd.log | grep "cannot write"' &&
		home_stops || status=1
	on n1 sh -c "chattr -i $files" && ctl n1 down && goes_up n1 && all_alive && return $status
}

test_home_parks_unwritable() { needs_disks && home_parks home_restarts_unwritable; }

# home_loses_record COMMAND: the shell COMMAND harms the database while a job waits on disk.
home_loses_record() {
	home_stops && home_cycles "cd /var/lib/continuum && $1" && on n1 test ! -e /var/lib/continuum/state.db.spare
}

home_forgets_and_restarts() {
	move n2 && home_cycles 'rm /var/lib/continuum/state.db*' && home_finds "n2 running" && move n1 &&
		ctl n1 drain --check | grep 'would be saved to disk' && home_restarts
}

# home_restarts_with COMMAND: restart n1's daemon. It runs the shell COMMAND after the first image of
# each job that it parks, with the GPID in $2. With EACH=1, it does so after each image.
home_restarts_with() {
	local status=0

	on n1 sh -c 'mkdir "$1" && cp "$0" "$1" && printf "%s\n" "#!/bin/sh" "ctl=$1/continuumctl" \
		"\$ctl \"\$@\" || exit" "[ \$1 = checkpoint ] && mkdir $3 $1/\$2 2>/dev/null || exit 0" "$2" >"$1/hook" &&
		chmod 755 "$1/hook" && mount --bind "$1/hook" "$0"' "$ctl" "/tmp/hook.$count" "$1" ${EACH:+-p} || return
	home_stops || { status=1; on n1 tail /var/log/continuum/continuumd.log; }
	on n1 umount "$ctl" && on n1 rm -r "/tmp/hook.$count" && ctl n1 up && all_alive && return $status
}

home_sees_one_taker() { [ "$(ctl n1 peers -j | grep -o '"accepting": *true' | wc -l)" = $((${#NODES[@]} - 2)) ]; }

test_home_parks_arrival() {
	local first status=0

	home_counter --pin && first=$GPID && home_counter --pin && move n2 && ctl n2 set accept off &&
		poll 30 home_sees_one_taker &&
		home_restarts_with "[ \$2 = $GPID ] || \$ctl migrate $GPID home" || status=1
	ctl n2 set accept on && [ $status = 0 ] || return
	for GPID in "$GPID" "$first"; do home_finds "n1 running" && home_ends || return; done
}

# The host begins to shut down while the home is away. One job runs, and one has output for its log.
test_home_is_awaited() {
	local running pid status=0

	home_job n2 && running=$GPID && home_owed && pid=$(on n2 cat /run/continuum/continuumd.pid) &&
		ctl n1 down || return
	home_is_owed && on n2 sh -c 'touch /run/nologin && kill "$0"' "$pid" &&
		NODE=n2 says /var/log/continuum/continuumd.log 'waiting up to .* for the homes' 30 || status=1
	goes_up n1 && poll 90 on n2 test ! -e "/proc/$pid" && on n2 rm /run/nologin && ctl n2 down || status=1
	goes_up n2 && all_alive && [ $status = 0 ] && home_status 0 && has_logged end && GPID=$running home_ends
}

test_home_parks_signals() {
	local resumed

	home_counter --pin && resumed=$GPID && as n1 "$ctl" suspend "$GPID" && home_counter --pin &&
		home_restarts_with "if [ \$2 = $GPID ]; then \$ctl kill -s USR1 \$2; else \$ctl resume \$2; fi" &&
		home_status 7 && GPID=$resumed && home_finds "n1 running" && home_ends
}

# home_counts_signals: start a job that logs each SIGRTMIN, and exits with 0 at SIGRTMIN + 1. Sets GPID.
home_counts_signals() {
	GPID=$(as n1 "$ctl" run -d --pin -- python3 -Suc 'import signal
signal.pthread_sigmask(signal.SIG_BLOCK, {34, 35}); print("ready")
while signal.sigwait({34, 35}) == 34: print("got")') && poll 120 has_logged ready
}

test_home_parks_signal_stream() {
	local confirmed=$SHARED/confirmed.$count

	home_counts_signals && EACH=1 home_restarts_with "! \$ctl kill -s 34 \$2 || echo got >>$confirmed" &&
		home_finds "n1 running" && as n1 "$ctl" kill -s 35 "$GPID" && home_status 0 &&
		diff <(echo ready; on n1 cat "$confirmed") <(as n1 "$ctl" logs "$GPID")
}

test_home_parks_direct_signals() {
	home_counts_signals && EACH=1 home_restarts_with "pkill -34 -u $USER -x python3" &&
		home_finds "n1 running" && as n1 "$ctl" kill -s 35 "$GPID" && home_status 135
}

test_home_parks_suspend() {
	local said=$SHARED/said.$count

	home_counter --pin && home_restarts_with "! \$ctl suspend \$2 2>$said" &&
		on n1 grep 'saving it to disk' "$said" && home_finds "n1 running" && home_ends
}

# ---- crashes during migrations ----

home_decided() { [[ $(state) == @(running|ended) ]] || { as n1 "$ctl" recover "$GPID"; false; }; }

# Home crashes at a random moment while the job goes round. If it runs on, it is not lost.
home_crashes_once() {
	local mover survives=false

	home_job || return
	on n2 sh -c 'while :; do for n in n2 n3 n1 n3; do "$0" migrate "$1" $n || exit; done; done' \
		"$ctl" "$GPID" >/dev/null 2>&1 &
	mover=$!
	sleep "$((RANDOM % 4)).$((RANDOM % 100))"	# the random moment
	lab crash n1
	wait $mover
	[[ $(state n2) != @(running|waiting) ]] || survives=true
	boots n1 && poll 90 home_decided || { ctl n1 ps -a; return 1; }
	note "$GPID: $(state) on $(host)"
	if [ "$(state)" = running ]; then
		home_ends
	else
		! $survives && home_status 125
	fi && poll 30 home_lacks n2
}

test_home_random_crashes() {
	local i

	needs_disks || return
	RANDOM=$SEED
	for ((i = 0; i < ${CRASHES:-4}; i++)); do home_crashes_once || return; done
}

# test_home_slow_drain NODE DELAY: the migration from NODE outlasts drain_seconds and all other
# steps of the stop. Only its home n1 could save the job instead.
test_home_slow_drain() {
	local status=0

	needs_disks && start heap 32 warm && { [ "$1" = n1 ] || move "$1"; } &&
		on "$1" sysctl -qw net.ipv4.tcp_wmem='4096 16384 65536' && lab net "$1" delay "$2" || return
	protect_sets "$1" 'drain_seconds = 1' lab reboot "$1" || status=1
	lab net "$1" heal && booted "$1" && [ $status = 0 ] && stop ||
		{ on "$1" tail /var/log/continuum/continuumd.log; return 1; }
}

# test_home_unsynced_exit STATUS BREAK MEND: a job closes its result, and exits after the lab's BREAK.
test_home_unsynced_exit() {
	needs_disks || return
	GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'cd /; trap "kill \$!; wait; exit 0" USR1
		sleep 1000 & sleep 2; echo result >"$0"; echo closed; wait' "/local/result.$count") &&
		poll 60 has_logged closed && eval "lab $2" && as n2 "$ctl" kill -s USR1 "$GPID" &&
		poll 60 fails on n2 pgrep -u "$USER" -x sh && eval "$3" && home_status "$1"
}

# home_result NAME [OPTION...]: a job writes /local/NAME.$count, and ends with 0. Sets GPID.
home_result() {
	GPID=$(as n1 "$ctl" run -d "${@:2}" -- sh -c 'seq 100000 >$0' "/local/$1.$count") && home_status 0
}

home_has_result() { on n1 sh -c 'seq 100000 | cmp - $0' "/local/$1.$count"; }

# The device below the file system has no room for the job's result. Only the page cache has it.
test_home_failed_sync() {
	needs_disks && on n1 sh -ec 'mkdir /tmp/small $0; mount -t tmpfs -o size=4m small /tmp/small
		modprobe loop; mkfs.ext4 -q -O ^has_journal /tmp/small/disk 64m; mount /tmp/small/disk $0
		chmod 777 $0' "/local/thin.$count" &&
		GPID=$(as n1 "$ctl" run -d -- sh -c 'head -c 8M /dev/zero >$0/result' "/local/thin.$count") &&
		home_status 0 && poll 30 home_logged "$GPID .*a disk has lost data" && home_restarts
	local status=$?
	[ $status = 4 ] || { reboots n1 && ends_incomplete; } && return $status
}

# The crash may come before the last job's record (125) or its sync (135) has reached the disk.
test_home_synced_exit() {
	local here away

	needs_disks && home_result here && here=$GPID && home_result away --to n2 && away=$GPID &&
		sleep $((5 * SLOW)) && home_result last && lab crash n1 && boots n1 || return
	GPID=$here home_status 0 && home_has_result here && GPID=$away home_status 0 && home_has_result away &&
		{ home_status 125 || home_status 135 || { home_status 0 && home_has_result last; }; }
}

home_objects() { fails ctl n1 "${@:2}" >"$work/said" 2>&1 && grep "$1" "$work/said"; }

test_home_check_silent() {
	local status=0

	home_job n2 && lab net n2 cut && home_finds "n2 limbo" &&
		home_objects 'its host does not answer' drain --check || status=1
	lab net n2 heal && all_alive && home_finds "n2 running" && kill_daemon n1 &&
		home_objects 'no temporary files' drain || status=1
	ctl n1 up && ctl n1 drain off && home_ends && return $status
}

test_home_refused_output() {
	local log status=0

	needs_disks && home_owed && log=$(on n1 find /var/log/continuum -name "$GPID*") &&
		lab net n2 cut && home_is_owed && on n1 chattr +i "$log" || status=1
	lab net n2 heal && all_alive && home_status 135 || status=1
	on n1 chattr -i "$log" && return $status
}

home_is_still_owed() {
	local status=0

	needs_disks && home_owed && ctl n1 down || return
	home_is_owed && poll 60 on n2 sh -c 'dmesg | grep "$0:.*longer than home_timeout"' "$GPID" &&
		fails ctl n2 drain --check && ctl n2 leave n1 && poll 30 ctl n2 drain --check || status=1
	goes_up n1 && all_alive && return $status
}

# The disk needs 40 s for what the job has written to its open file.
test_home_slow_disk() {
	local file=/local/slow.$count

	needs_io_limits && on n1 sh -c 'cd /sys/fs/cgroup; echo +io >cgroup.subtree_control
		echo "$(stat -c %Hd:%Ld /local) wbps=100000" >continuum/io.max' || return
	GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'exec 3>"$0"; trap "echo end >&3 && exit 7" USR1
		head -c 4000000 /dev/zero >&3; sleep 1000 & echo ready; wait' "$file") &&
		poll 60 has_logged ready && reboots n1 && home_ends &&
		[ "$(on n1 stat -c %s "$file")" = 4000004 ]
}

# holds_up_ctl COMMAND [ACTION]: on n1, the first such command of continuumctl makes "once" in
# /tmp/hook.$count, runs ACTION, and waits for the file "on" there. Unmount $ctl afterwards.
holds_up_ctl() {
	on n1 sh -c 'mkdir "$1" && cp "$0" "$1" && printf "%s\n" "#!/bin/sh" \
		"[ \$1 = $2 ] && mkdir $1/once && $3 &&" \
		"until [ -e $1/on ]; do sleep 0.1; done" "exec $1/continuumctl \"\$@\"" >"$1/hook" &&
		chmod 755 "$1/hook" && mount --bind "$1/hook" "$0"' "$ctl" "/tmp/hook.$count" "$1" "${2:-:}"
}

# home_is_killed_in checkpoint|restore: n1's daemon is killed when its worker first runs that command.
home_is_killed_in() {
	local dir=/tmp/hook.$count status=0

	holds_up_ctl "$1" 'kill -9 $(cat /run/continuum/continuumd.pid)' || return
	home_stops
	[ "$1" = checkpoint ] || { on n1 touch "$dir/on" && on n1 "${ctl%/*}/continuumd" --daemon &&
		poll 30 on n1 test -e "$dir/once" && poll 30 fails on n1 pgrep continuum-park; } || status=1
	on n1 umount -l "$ctl" && ctl n1 up && on n1 touch "$dir/on" && all_alive && return $status
}

# The worker has taken the image away, as for a restore, and is killed. The module stays loaded.
test_home_stranded() {
	local kept

	home_counter --pin && kept=/var/lib/continuum/$GPID.checkpoint && home_stops &&
		on n1 mv "/var/lib/continuum/parked/${GPID#*.}" "$kept" && ctl n1 up && all_alive &&
		home_status 125 && home_logged "$GPID .* was interrupted.*$kept" &&
		ctl n1 restore -d --keep-output "$kept" && on n1 rm "$kept" && home_ends
}

test_home_earlier_run() {
	local runner status=0

	step_dirs || return
	as n1 sh -c 'echo $$ >"$1.pid"; exec "$0" run -- sh -c "$2" "$1" >/dev/null 2>&1' "$ctl" "$STEP" \
		'"'"$ctl"'" whereami -j >$0.id; touch $0.1; until [ -e $0.2 ]; do sleep 0.2; done' &
	runner=$! IMAGE=$STEP.image
	reached_step 1 && GPID=$(sed -n 's/.*"gpid": *"\([^"]*\)".*/\1/p' "$(here "$STEP.id")") &&
		as n1 sh -c 'kill -STOP "$(cat "$0.pid")"' "$STEP" && as n1 "$ctl" checkpoint --kill "$GPID" "$IMAGE" &&
		allow_step 2 && bring_back n1 && home_status 0 && as n1 sh -c 'kill -CONT "$(cat "$0.pid")"' "$STEP" || return
	wait $runner || status=$?
	[ $status = 137 ] || { echo "run returned $status"; return 1; }
}

# The job has never used its home's disk. That disk is too slow for a sync before the crash.
test_home_visit() {
	needs_disks && needs_io_limits && home_job n2 && move n1 || return
	on n1 sh -ec 'cd /sys/fs/cgroup; echo +io +memory >cgroup.subtree_control; mkdir slow
		echo "$(stat -c %Hd:%Ld /local) wbps=10000" >slow/io.max; echo 0 >slow/cgroup.procs
		head -c 4000000 /dev/zero >/local/backlog' && move n2 && lab crash n1 && boots n1 &&
		home_finds "n2 running" && home_ends
}

test_home_stale_reader() {
	local program='import signal, socket, sys, threading
signal.signal(signal.SIGUSR1, lambda *_: sys.exit(7)); a, b = socket.socketpair()
old = threading.Thread(target=a.recv, args=(9,), daemon=True); old.start()
while open(f"/proc/self/task/{old.native_id}/syscall").read()[:3] != "45 ": pass
a.close(); c, d = socket.socketpair(); print("ready", flush=True)
while True: old.join(0.2)'

	needs_disks || return
	GPID=$(as n1 "$ctl" run -d --to n2 -- python3 -c "$program") && poll 90 has_logged ready &&
		protect_sets n2 'drain_seconds = 1' reboots n2 && home_finds "n1 running" && home_ends ||
		{ on n2 tail /var/log/continuum/continuumd.log; return 1; }
}

has_expired() { [[ $(ctl n1 ps -a -j) != *"\"$1\""* ]]; }

# A restored copy has ended long before the lost host returns. A later job shows when records expire.
test_home_superseded() {
	local later status=0

	home_job && keep && move n2 && lab net n2 cut && home_finds "n2 limbo" &&
		as n1 "$ctl" recover "$GPID" && bring_back n1 && home_ends &&
		later=$(as n1 "$ctl" run -d true) && poll 90 has_expired "$later" || status=1
	lab net n2 heal && all_alive && [ $status = 0 ] && poll 60 has_no_copy n2
}

test_home_keeps_loss() {
	local later

	home_job n2 && lab crash n2 && boots n2 && home_status 125 &&
		later=$(as n1 "$ctl" run -d true) && poll 90 has_expired "$later" && home_status 125 &&
		grep lost "$work/said"
}

# The log stands for a terminal, which such a redirection does not empty. OPTIONs are for run.
test_home_log_redirected() {
	step_dirs && GPID=$(as n1 "$ctl" run -d "${@:2}" -- sh -c 'seq 3; echo a >/dev/stderr; echo b | tee /dev/stdout
		until [ -e "$0.1" ]; do sleep 0.2; done; echo c' "$STEP") && becomes 60 '1 2 3 a b b' logged_lines &&
		[ "$(host)" = "$1" ] && allow_step 1 && home_status 0 && becomes 10 '1 2 3 a b b c' logged_lines
}

# This file only has the name of the log.
test_home_named_like_log() {
	step_dirs && GPID=$(on n1 "$ctl" run -d -- sh -c 'until [ -e "$0.1" ]; do sleep 0.2; done
		for n in 1 2; do echo $n >"/run/$(cat "$0.name")"; done' "$STEP") &&
		echo "$GPID" >"$(here "$STEP.name")" && allow_step 1 && USER=root home_status 0 &&
		[ "$(on n1 cat "/run/$GPID")" = 2 ] && on n1 rm "/run/$GPID"
}

test_home_mixed_output() {
	step_dirs && as n1 sh -c '"$0" run -d echo result 2>&1 >"$1"' "$ctl" "$STEP" | grep 'both the GPID and' &&
		[ -z "$(as n1 sh -c '"$0" run -d true 2>&1 >/dev/null' "$ctl")" ]
}

test_home_piped_input() {
	as n1 sh -c 'seq 5 | (sleep 1; exec "$0" run -d wc -l 2>&1)' "$ctl" | grep 'reads /dev/null' &&
		! as n1 sh -c 'seq 2 | while read -r n; do "$0" run -d true 2>&1; done' "$ctl" | grep 'reads /dev/null'
}

# The job empties its log. It is then shorter than before, and later longer.
test_home_log_truncated() {
	local STEP=$SHARED/truncated.$count

	GPID=$(as n1 "$ctl" run -d -- sh -c 'step() { until [ -e "$0.$1" ]; do sleep 0.2; done; }
		anew() { truncate -s 0 /dev/stderr; echo $1; }; seq 9; step 1; anew a; step 2; anew bcd' "$STEP") || return
	as "$1" "$ctl" logs -f "$GPID" >"$work/$count" &
	poll 60 grep -qx 9 "$work/$count" && allow_step 1 && poll 30 grep -qx a "$work/$count" &&
		allow_step 2 && wait $! && [ "$(xargs <"$work/$count")" = "1 2 3 4 5 6 7 8 9 a bcd" ]
}

# home_has_member: start a job whose child exits with 7 at SIGUSR1. Sets GPID.
home_has_member() {
	GPID=$(as n1 "$ctl" run -d --pin -- bash -c '(trap "exit 7" USR1; echo -n member >/proc/self/comm
		echo ready; sleep 1000 & wait); exit $?') && poll 60 home_counted 1
}

test_home_parks_member_signal() { home_has_member && home_restarts_with 'pkill -USR1 -x member' && home_status 7; }

# The module looks for old records once a minute.
test_home_long_downtime() {
	home_job && home_ends && home_cycles 'python3 -c "import sqlite3
with sqlite3.connect(\"/var/lib/continuum/state.db\") as db:
	assert db.execute(\"UPDATE process SET ended_at = ended_at - 7200\").rowcount"' &&
		on n1 sleep 70 && home_status 7
}

is_explained_as() { as n1 "$ctl" explain "$GPID" | grep -q "$1"; }

test_home_drained_recall() {
	local status=0

	step_dirs && GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'cd "$0"; echo ready
		until [ -e "$1" ]; do sleep 0.2; done; flock . true && exit 7' "$DIR" "$STEP.1") &&
		poll 60 has_logged ready && on n1 script -qec "$ctl drain" /dev/null | grep 'waits until the reboot' &&
		allow_step 1 && poll 60 is_explained_as 'waits while its home is away, drained' || status=1
	ctl n1 drain off && ends_with_7 && [ $status = 0 ] &&
		on n2 sh -c 'timeout 3 "$0" events --since 0; true' "$ctl" |
		grep "$GPID .*to n1: it .*, which works only at home"
}

home_tests() {
	add wide             "home: logs, checkpoint and wait on any node" test_home_any_node
	add -                "home: drain lists what a reboot would end" test_home_drain_check
	add -                "home: a job waits on disk while the service restarts" home_parks home_restarts
	add -                "home: a second signal does not skip the saving" home_parks home_restarts STOP TERM INT CONT
	add slow             "home: a job waits on disk while its node reboots" test_home_parks_reboot
	add slow             "home: jobs with files wait on disk" test_home_parks_files
	add slow             "home: parked jobs share their output" test_home_parks_shared_output
	add slow             "home: a parked job shares open files with jobs that are away" test_home_fetches_sharers reboots n1
	add slow             "home: the same when only its service stops" test_home_fetches_sharers home_restarts
	add slow             "home: a job that shares a file with a parked one stays away" test_home_names_sharer
	add slow             "home: parked jobs share an input and a lock" test_home_parks_shared_input
	add slow             "home: the file of a parked job comes late" test_home_parks_late_file
	add slow             "home: output that its host has lost changes the status 0" test_home_lost_output
	add slow             "home: a host that stops at once keeps an exit" test_home_fresh_exit
	add -                "home: drain --check knows what the stop cannot save" test_home_check_stop
	add debug            "home: drain --check names a closed message queue" test_home_closed_queue
	add -                "home: explain says that a call waits for a drained home" test_home_drained_recall
	add -                "home: drain --check waits for a migration" test_home_check_moving
	add -                "home: a job is saved although the database fails" test_home_parks_unwritable
	add -                "home: a job is saved after the loss of the database" home_parks home_forgets_and_restarts
	add -                "home: a job that arrives during the saving is saved too" test_home_parks_arrival
	add -                "home: a host that shuts down waits for the home" test_home_is_awaited
	add -                "home: a signal and a resume during the saving take effect" test_home_parks_signals
	add debug            "home: no confirmed signal is lost in the saving" test_home_parks_signal_stream
	add -                "home: a kill(2) that the saving loses changes the status 0" test_home_parks_direct_signals
	add -                "home: a suspend during the saving is not confirmed" test_home_parks_suspend
	add slow             "home: crashes during migrations" test_home_random_crashes
	add slow             "home: a crash with a process in each state" test_home_crash
	add slow             "home: a host keeps an exit across its own reboot" test_home_held_exit
	add slow             "home: a family outlives a crash" test_home_family
	add slow             "home: a crash that has lost a child's output changes the parent's status 0" test_home_child_output
	add slow             "home: a copy that was given up stays given up" test_home_given_up
	add slow             "home: a crash after a move without continuumd" test_home_unrecorded_move
	add slow             "home: a crash after a move that was saved late" test_home_move_recorded_late
	add slow             "home: a log that is open twice keeps its order" test_home_log_opened_twice
	add slow             "home: another program has locked the job's output" test_home_lock_of_reader
	add slow             "home: a reboot waits for a slow migration" test_home_slow_drain n2 20ms
	add slow             "home: a reboot saves a job whose migration is too slow" test_home_slow_drain n1 100ms
	add slow             "home: a job ends after a crash that has lost its result" test_home_unsynced_exit 135 'crash n1' 'boots n1'
	add slow             "home: a crash after the end of a job keeps its result" test_home_synced_exit
	add slow             "home: a disk loses the result of a job" test_home_failed_sync
	add slow             "home: a job ends during a cut, and keeps its result" test_home_unsynced_exit 0 'net n2 cut' 'lab net n2 heal && all_alive'
	add -                "home: drain names a silent host and a dead daemon" test_home_check_silent
	add slow             "home: buffered output that home refuses changes the status 0" test_home_refused_output
	add -                "home: output is owed beyond home_timeout" protect_sets n2 'home_timeout = 5' home_is_still_owed
	add slow             "home: a reboot waits for a slow disk" test_home_slow_disk
	add -                "home: continuumd is killed while it saves a job" home_parks home_is_killed_in checkpoint
	add -                "home: continuumd is killed while it restores a job" home_parks home_is_killed_in restore
	add slow             "home: output that a crash may have lost changes the status 0" test_home_unwritten_output host_crashes
	add slow             "home: the same when only the host's service stops" test_home_unwritten_output host_restarts
	add slow             "home: the same when the host notices the crash late" test_home_unnoticed_crash
	add slow             "home: home and host crash just after an exit" test_home_both_crash_after_exit
	add slow             "home: appended output that a crash has lost changes the status 0" test_home_appended_output
	add slow             "home: so does an open file after home_timeout" test_home_expired_dirty
	add slow             "home: zeros at the end of a log are repaired" test_home_zeros_in_log
	add -                "home: a saved job whose restore was interrupted" test_home_stranded
	add -                "home: run does not return the status of a later restore" test_home_earlier_run
	add slow             "home: a crash does not harm a job that has only visited" test_home_visit
	add slow             "home: a guest with a reused descriptor outlives its host" test_home_stale_reader
	add -                "home: a damaged database" test_home_damaged
	add -                "home: a saved job outlives a damaged database" home_parks home_loses_record 'yes | head -c 9000 1<>state.db'
	add -                "home: a saved job outlives an emptied database" home_parks home_loses_record ': >state.db'
	add -                "home: an empty disk" test_home_empty_disk
	add -                "home: the machine is installed anew" test_home_installed_anew
	add debug            "home: >/dev/stderr does not empty the log" test_home_log_redirected n1
	add debug            "home: nor does it on a remote host" test_home_log_redirected n2 --to n2
	add -                "home: a file with the name of the log is emptied" test_home_named_like_log
	add slow             "home: a crash takes output to a second open file of the log" test_home_second_log_crash
	add -                "home: run -d warns of a GPID in the job's output" test_home_mixed_output
	add -                "home: run -d warns of piped input" test_home_piped_input
	add -                "home: a full disk" with_small_state home_cannot_record_move
	add -                "home: a full disk prevents a protected job's fork" with_small_state home_cannot_record_fork
	add slow "home: a copy stays given up after its successor has ended" \
		with_parameter exit_record_s 1 test_home_superseded
	add slow "home: the record of a lost job does not expire" with_parameter exit_record_s 1 test_home_keeps_loss
	add -    "home: a job starts although a crash has left names of logs" test_home_stale_log_names
	add slow "home: the output of a saved job is replaced" test_home_parks_replaced
	add slow "home: the input of a saved job is replaced" test_home_parks_moved_aside log
	add slow "home: such an input on a shared file system" test_home_parks_moved_aside log shared
	add slow "home: a longer one there" test_home_parks_moved_aside log shared 'a longer text'
	add slow "home: a longer one there with the old number" test_home_parks_moved_aside log shared 'a longer text' :
	add slow "home: a saved job keeps its renamed files there" test_home_parks_numbered shared
	add slow "home: the directory of a saved job is replaced" test_home_parks_moved_aside dir
	add slow "home: a saved job keeps its renamed files" test_home_parks_renamed disk reboots n1
	add slow "home: the output of a saved job is moved to an archive" test_home_parks_archived
	home_renames_tests
	add slow "home: a job stays saved through a drain and another reboot" test_home_parks_two_reboots
	add slow "home: the output of a saved job is overwritten" test_home_parks_overwritten
	add - "home: logs -f follows a truncated log" test_home_log_truncated n1
	add - "home: logs -f follows a truncated log from another node" test_home_log_truncated n3
	add -                "home: a signal to a member during the saving takes effect" test_home_parks_member_signal
	add slow "home: an exit record outlasts a long downtime" test_home_long_downtime
}
