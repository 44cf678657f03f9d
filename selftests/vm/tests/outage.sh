# SPDX-License-Identifier: GPL-2.0
# shellcheck shell=bash
#
# An outage of the home node is a pause: partitions, reboots and crashes of n1 while its jobs write
# from other nodes. The program is workloads/lines.c.

# Print how many lines $GPID has written, as its host $AT (n2) shows it.
lines_count() { field comm "${AT:-n2}" | sed -n 's/^\(lines\|failed\)-//p'; }
lines_beyond() { local now; now=$(lines_count); ((${now:-0} > $1)); }
lines_advance() {
	poll 60 lines_beyond $(($(lines_count) + ${1:-3})) || { echo "$GPID does not go on"; ctl n2 ps; return 1; }
}
lines_failed() { [[ $(field comm n2) == failed-* ]]; }
lines_waits() { [ "$(state n2) $(field waiting_for n2)" = "waiting n1" ]; }
lines_left() { [[ $(ctl n2 ps -j) != *"\"$GPID\""* ]]; }
lines_go_remote() { AT=n1 poll 60 lines_beyond 0 && move n2 && lines_advance; }

# lines_to_log MILLISECONDS WIDTH: start a job that writes to its log from n2. Sets GPID.
lines_to_log() { GPID=$(as n1 "$ctl" run -d -- "$bin/lines" "$@") && lines_go_remote; }

# lines_to_file REDIRECTION FILE TAG...: start a job for each TAG. They share one open file with
# each other and with a program outside. Sets the array JOBS, and GPID to the last job.
lines_to_file() {
	# shellcheck disable=SC2207 # one GPID on each line
	JOBS=($(as n1 sh -c 'ctl=$0 lines=$1; eval "exec 3$2 \$3"; shift 3
		for tag; do { "$ctl" run -d -- sh -c "exec $lines 50 1 $tag >&3 3>&-"; } || exit; done
		setsid sleep 1000 >/dev/null 2>&1 &' "$ctl" "$bin/lines" "$@")) || return
	for GPID in "${JOBS[@]}"; do lines_go_remote || return; done
}

# lines_in_front TAG [-t]: start a job in the foreground, with a pipe or a terminal. Its output
# goes to $work/TAG. Sets GPID, and FRONT to the pid of the command that waits for it.
# FS is the argument of run --fs.
lines_in_front() {
	local before

	before=$(ctl n1 ps | awk '{ print $1 }')
	rm -f "$work/$1"		# of an earlier test
	timeout $((600 * SLOW)) "${lab_exec[@]}" -u "$USER" "${@:2}" n1 -- \
		"$ctl" run ${FS:+--fs "$FS"} -- "$bin/lines" 50 1 \
		>"$work/$1" 2>"$work/$1.err" < <(exec sleep $((600 * SLOW))) &
	FRONT=$!
	poll 60 grep -q '^line 1' "$work/$1" || return
	GPID=$(ctl n1 ps | awk '{ print $1 }' | grep -vxF "$before") && lines_go_remote
}

# lines_exits STATUS: $GPID exits, or has exited, with STATUS.
lines_exits() {
	local status=0

	LIMIT=$((90 * SLOW)) as n1 "$ctl" wait "$GPID" >"$work/said" 2>&1 || status=$?
	[ $status = "$1" ] && return
	echo "wait $GPID: status $status, not $1: $(cat "$work/said")"
	ctl n1 ps -a
	on n2 dmesg | grep "continuum: process" | tail
	return 1
}

lines_end() { as n1 "$ctl" kill -s USR1 "$GPID" && lines_exits "${1:-7}"; }

# lines_whole [TAG]: standard input has each line of the job once and in order, and its last line.
lines_whole() {
	tr -d '\r' | awk -v tag="${1:-line}" '
		NF < 2 || NF > 3 || $1 !~ /^[a-z]+$/ { print "damaged: " substr($0, 1, 60); bad = 1; exit }
		$1 != tag { next }
		$2 == "end" { last = $3; next }
		$2 != ++n { print "line " $2 " where " n " should be"; bad = 1; exit }
		END { if (!bad && (!n || last != n)) print n " lines, and the end says \"" last "\""
		      exit bad || !n || last != n }'
}

log_whole() { as n1 "$ctl" logs "$GPID" | lines_whole; }
file_whole() { as n1 cat "$1" | lines_whole "$2"; }

# outage_logged PATTERN: n2 has logged this about $GPID.
outage_logged() {
	on n2 dmesg | grep -E "continuum: process $GPID: $1" ||
		{ echo "nothing like \"$1\" in:"; on n2 dmesg | tail; return 1; }
}

# healed COMMAND...: whatever COMMAND does, n1 is connected afterwards, and the timeout is as before.
healed() {
	local status=0

	"$@" || status=$?
	lab net n1 heal
	ctl n2 set home_timeout 1h
	on n1 pkill -u "$USER" -x sleep
	all_alive && return $status
}

# The freeze tries to cancel a write to the log. The deputy is stopped, so the cancellation succeeds.
outage_frozen_writer() {
	local status=0

	lines_to_log 10 1 && on n1 pkill -STOP -u "$USER" -f '^continuumd --deputy' && lab net n1 cut &&
		{ LIMIT=$((60 * SLOW)) as n2 "$ctl" suspend "$GPID"; as n2 "$ctl" resume "$GPID"; } && lines_advance 20 &&
		lab net n1 heal && all_alive && sleep 5 || status=1
	on n1 pkill -CONT -u "$USER" -f '^continuumd --deputy'
	[ $status = 0 ] && lines_advance && lines_end && log_whole
}

# One partition finds every kind of output. Jobs with room in their logs go on, and the others wait.
outage_partition() {
	local log flood ending file pipe piped tty typed bare plain path=/local/cut.$count

	lines_to_log 50 1 && log=$GPID && lines_to_log 50 1 && ending=$GPID &&
		lines_to_file '>>' "$path" one && file=$GPID &&
		lines_in_front pipe && pipe=$GPID piped=$FRONT &&
		lines_in_front tty -t && tty=$GPID typed=$FRONT &&
		FS=host lines_in_front bare -t && bare=$GPID plain=$FRONT &&
		lines_to_log 200 30000 && flood=$GPID || return
	lab net n1 cut && sees n2 n1 dead 90 || return
	for GPID in "$flood" "$file" "$pipe"; do
		poll 90 lines_waits || { echo "$GPID does not wait"; ctl n2 ps; return 1; }
	done
	ctl n2 ps | grep "^$file .*waiting (for n1)" || return
	GPID=$log lines_advance 20 && [ "$(GPID=$log state n2)" = running ] || return
	for GPID in "$tty" "$bare" "$ending"; do
		as n2 "$ctl" kill -s USR1 "$GPID" && poll 60 lines_waits || return
	done
	fails ctl n2 down 2>"$work/said" && grep "$GPID" "$work/said" || return
	lab net n1 heal && all_alive || return
	# The output is complete as soon as the status is known.
	lines_exits 7 && log_whole || return
	for GPID in "$flood" "$log"; do lines_advance && lines_end && log_whole || return; done
	GPID=$file
	lines_advance && move n1 && lines_end && file_whole "$path" one || return
	GPID=$pipe lines_end && GPID=$tty lines_exits 7 && GPID=$bare lines_exits 7 || return
	wait "$piped" "$typed" "$plain"
	lines_whole <"$work/pipe" && lines_whole <"$work/tty" && lines_whole <"$work/bare"
}

# A waiting job can be killed. home_timeout ends the wait of another, which works again later.
outage_timeout() {
	lines_to_file '>>' "/local/timeout.$count" one two && lab net n1 cut && poll 120 lines_waits || return
	as n2 "$ctl" kill -s TERM "$GPID" && poll 30 lines_left || return
	GPID=${JOBS[0]}
	lines_waits && ctl n2 set home_timeout 2 && poll 60 lines_failed && lines_advance &&
		outage_logged '.*longer than home_timeout' || return
	lab net n1 heal && all_alive && GPID=${JOBS[1]} lines_exits 143 || return
	poll 60 move n1 && lines_end 8 && as n1 grep -q '^one end' "/local/timeout.$count"
}

# outage_hole SECONDS [CALL]: a script goes on after a failed call. It must not end as if all were well.
# A program at home shares the open file for that long, which makes it a remote file.
outage_hole() {
	local path=/local/hole.$count STEP=$SHARED/hole.$count

	GPID=$(as n1 sh -c 'exec 3>>"$0" 4<"$0"; setsid sleep "$1" >/dev/null 2>&1 & shift; "$@"' "$path" "$1" \
		"$ctl" run -d -- bash -c 'echo 1 >&3; until [ -e "$0.1" ]; do :; done
			eval "$1"; : >"$0.2"; until [ -e "$0.3" ]; do :; done; echo 3 >&3; true' \
		"$STEP" "${2:-echo 2 >&3}" "$path") &&
		says "$path" '^1$' && move n2 && ctl n2 set home_timeout 2 && lab net n1 cut &&
		allow_step 1 && poll 90 test -e "$(here "$STEP.2")"
	local status=$?
	lab net n1 heal && all_alive && allow_step 3 && home_status 135 && return $status
}

# A call that works only at home ends too.
outage_recall() {
	step_dirs && GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'echo ready; until [ -e "$0.1" ]; do :; done
		kill -CONT 299; : >"$0.2"; until [ -e "$0.3" ]; do :; done' "$STEP") && poll 60 has_logged ready &&
		ctl n2 set home_timeout 2 && lab net n1 cut && allow_step 1 && poll 90 test -e "$(here "$STEP.2")"
	local status=$?
	lab net n1 heal && all_alive && allow_step 3 && home_status 135 && return $status
}

# So does an exit that would bring the job's children home.
outage_lingering_exit() {
	step_dirs && GPID=$(as n1 "$ctl" run -d --linger --to n2 -- sh -c 'sleep 600 & echo ready
		until [ -e "$0.1" ]; do :; done' "$STEP") && poll 60 has_logged ready &&
		ctl n2 set home_timeout 2 && lab net n1 cut && allow_step 1 && poll 90 has_no_leader
	local status=$?
	lab net n1 heal && all_alive && home_status 135 && return $status
}

# A protected job goes back to its checkpoint instead. Its output does not fit into the host's buffer.
outage_protected() {
	step_dirs && protected --to n2 -- sh -c 'echo ready; until [ -e "$0.1" ]; do sleep 0.2; done
		seq 400000 && exit 7' "$STEP" && poll 60 has_logged ready && is_saved &&
		ctl n2 set home_timeout 2 && lab net n1 cut && allow_step 1 && poll 90 has_no_copy n2
	local status=$?
	lab net n1 heal && all_alive && home_status 7 &&
		cmp <(echo ready; seq 400000) <(as n1 "$ctl" logs "$GPID") && return $status
}

# Like outage_hole, with a socket to a program at home.
outage_socket_hole() {
	local STEP=$SHARED/hole.$count

	GPID=$(as n1 python3 -c 'import os, socket, subprocess, sys
ours, theirs = socket.socketpair()
subprocess.Popen(["sleep", "1000"], stdin=theirs, stdout=theirs, stderr=theirs, start_new_session=True)
os.dup2(ours.fileno(), 9)
os.execv(sys.argv[1], sys.argv[1:])' "$ctl" run -d -- bash -c 'echo 1 >&9; : >"$0.0"
			until [ -e "$0.1" ]; do :; done; echo 2 >&9; : >"$0.2"; true' "$STEP") &&
		poll 60 test -e "$(here "$STEP.0")" && move n2 && ctl n2 set home_timeout 2 && lab net n1 cut &&
		allow_step 1 && poll 90 test -e "$(here "$STEP.2")" && lab net n1 heal && all_alive &&
		home_status 135
}

# writes_with_timer: start a job on n2 that writes to an empty pipe at step 1. Its handler does not
# restart calls.
writes_with_timer() {
	GPID=$(as n1 bash -c 'exec 3> >(exec setsid sleep 1000 &>/dev/null); exec "$@"' - "$ctl" run -d -- \
		perl -MTime::HiRes=ualarm -e 'open PIPE, ">&=3"; $SIG{ALRM} = sub {}; $| = 1; print "ready\n";
			select undef, undef, undef, 0.2 until -e "$ARGV[0].0";
			syswrite PIPE, "a"; open STEP, ">$ARGV[0].written";
			select undef, undef, undef, 0.2 until -e "$ARGV[0].1";
			ualarm 200000, 200000; $put = syswrite PIPE, "b"; ualarm 0; $put or die "$!\n"; exit 7' "$STEP") &&
		poll 60 has_logged ready && move n2 && allow_step 0 && poll 60 test -e "$(here "$STEP.written")"
}

# Neither a signal nor a timeout ends a call that would succeed at home.
outage_timers() {
	local STEP=$SHARED/timers.$count writer

	writes_with_timer && writer=$GPID || return
	GPID=$(as n1 bash -c 'exec 3< <(exec setsid sh -c "while echo; do sleep 0.5; done" 2>/dev/null)
		exec "$@"' - "$ctl" run -d -- perl -e 'open PIPE, "<&=3"; $| = 1; print "ready\n";
			while (select($ready = "\x08", undef, undef, $ARGV[1]) > 0) {
				sysread PIPE, $_, 4096; exit 7 if -e "$ARGV[0].2" }
			exit 1' "$STEP" $((20 * SLOW))) &&
		poll 60 has_logged ready && move n2 && lab net n1 cut && sees n2 n1 dead 90 &&
		poll 90 lines_waits && allow_step 1 && GPID=$writer poll 30 lines_waits &&
		sleep $((3 * SLOW)) && lab net n1 heal && all_alive && allow_step 2 && home_status 7 &&
		GPID=$writer home_status 7
}

outage_slow_deputy() {
	local STEP=$SHARED/timers.$count deputy

	writes_with_timer && deputy=$(newest_deputy) && on n1 kill -STOP "$deputy" && allow_step 1 &&
		sleep $((4 * SLOW)) && on n1 kill -CONT "$deputy" && home_status 7
}

# The module of n1 is unloaded and loaded again while n1 holds the log of a job.
test_outage_down() {
	local force=

	needs_disks || force=--force	# a log in memory would not outlast a reboot, and "down" says so
	lines_to_log 50 1 && ctl n1 down $force || return
	lines_advance
	local status=$?
	goes_up n1 && all_alive && [ $status = 0 ] && lines_advance && move n1 && lines_end && log_whole
}

# Two jobs share the position of one file, and go on sharing it.
outage_reboot() {
	local log ending path=/local/reboot.$count

	needs_disks || return
	lines_to_log 10 1 && log=$GPID && lines_to_log 50 1 && ending=$GPID &&
		lines_to_file '>' "$path" one two && lab shutdown n1 || return
	poll 90 lines_waits && GPID=$log lines_advance && as n2 "$ctl" kill -s USR1 "$ending"
	local status=$?
	boots n1 && [ $status = 0 ] || return
	GPID=$ending
	lines_exits 7 && log_whole || return
	for GPID in "${JOBS[@]}" "$log"; do lines_advance || return; done
	# The descriptions must also last for a second reboot.
	reboots n1 || return
	for GPID in "${JOBS[@]}" "$log"; do lines_advance || return; done
	for GPID in "${JOBS[@]}" "$log"; do move n1 && lines_end || return; done
	log_whole && file_whole "$path" one && file_whole "$path" two
}

# outage_misses_boot FILE: two jobs share FILE. n1 reboots, and only the first job's host sees it return.
outage_misses_boot() {
	lines_to_file '>' "$1" one two && move n3 && lab shutdown n1 && lab net n3 cut && lab boot n1 &&
		booted_alone && GPID=${JOBS[0]} && lines_advance 20
}

outage_late_sharer() {
	local path=/local/late.$count

	needs_disks || return
	outage_misses_boot "$path" && poll 60 move n1 && lab net n3 heal && all_alive || return
	GPID=${JOBS[1]}
	AT=n3 lines_advance 20 && lines_end && GPID=${JOBS[0]} lines_end &&
		file_whole "$path" one && file_whole "$path" two
}

outage_later_sharer() {
	local path=/local/later.$count

	needs_disks || return
	outage_misses_boot "$path" && lab reboot n1 && booted_alone &&
		lines_advance 20 && lab net n3 heal && all_alive || return
	GPID=${JOBS[1]}
	AT=n3 lines_advance 20 && lines_end 8 && GPID=${JOBS[0]} lines_end && file_whole "$path" one
}

# The other job has ended by the second reboot, so only the home's record knows of it.
outage_sharer_has_ended() {
	local path=/local/ended.$count

	needs_disks || return
	outage_misses_boot "$path" && lines_end && lab reboot n1 && booted_alone &&
		lab net n3 heal && all_alive || return
	GPID=${JOBS[1]}
	AT=n3 lines_advance 20 && lines_end 8 && file_whole "$path" one
}

# ext4 gives the new file the same inode number.
outage_replaced() {
	local path=/local/replaced.$count

	lines_to_file '>>' "$path" one && ctl n1 down || return
	on n1 pkill -u "$USER" -x sleep
	as n1 sh -c 'while pgrep -u "$USER" -x sleep; do :; done; rm "$0" && echo other >"$0"' "$path"
	goes_up n1 && all_alive && poll 60 lines_failed && outage_logged "$path was replaced" || return
	fails as n1 "$ctl" migrate "$GPID" n1 2>"$work/said" && grep 'lost when its home rebooted' "$work/said" &&
		lines_advance && lines_end 8 && [ "$(as n1 cat "$path")" = other ]
}

# The crash loses the page cache. The host repairs a log; for other output the job gets an error.
outage_crash() {
	local log file pipe tty path=/local/crash.$count

	needs_disks || return
	lines_in_front pipe && pipe=$GPID && lines_in_front tty -t && tty=$GPID &&
		lines_to_log 10 1 && log=$GPID && lines_to_file '>>' "$path" one && file=$GPID &&
		on n1 sync && lines_advance && lab crash n1 && boots n1 || return
	poll 60 lines_failed && outage_logged "$path may have lost data" && lines_advance && lines_end 8 &&
		as n1 grep -q '^one end' "$path" || return
	GPID=$pipe
	poll 60 lines_failed && outage_logged '.*pipes' && lines_end 8 && GPID=$tty lines_exits 129 || return
	GPID=$log
	lines_advance && move n1 && lines_end && log_whole
}

# The new host cannot repeat what was logged before. A stopped deputy writes nothing to disk for it.
outage_crash_after_move() {
	needs_disks && GPID=$(as n1 "$ctl" run -d -- "$bin/lines" 50 1) && on n1 sync &&
		AT=n1 lines_advance 10 && on n1 pkill -STOP -n -u "$USER" -f '^continuumd --deputy' &&
		move n2 && lab crash n1 && boots n1 && lines_advance && lines_end && log_whole
}

# outage_closed_output OPTION...: the job closes the file that it has inherited, and leaves the host
# that knows of this. The home then crashes. The job may succeed only if its result has survived.
outage_closed_output() {
	local result=/local/closed.$count

	needs_disks && step_dirs && GPID=$(as n1 "$ctl" run -d "$@" -- sh -c 'cd /; exec 3>"$1"; echo ready
		wait_for() { until [ -e "$0.$1" ]; do :; done; }
		wait_for 1; seq 1000 >&3; exec 3>&-; : >"$0.2"; wait_for 3' "$STEP" "$result") &&
		poll 60 has_logged ready && on n1 sync && move n2 && allow_step 1 && reached_step 2 &&
		move n3 && lab crash n1 && boots n1 && allow_step 3 || return
	if on n1 sh -c 'seq 1000 | cmp -s - $0' "$result"; then
		as n1 "$ctl" wait "$GPID" || [ $? = 135 ]
	else
		home_status 135
	fi
}

# outage_strikes crash|cut: strike n1 once, at a random moment, which may be during a migration.
outage_strikes() {
	local mover

	as n2 "$ctl" migrate "$GPID" "n$((2 + RANDOM % (${#NODES[@]} - 1)))" >/dev/null 2>&1 &
	mover=$!
	sleep "$((RANDOM % 3)).$((RANDOM % 10))$((RANDOM % 10))"
	if [ "$1" = crash ]; then
		lab crash n1 && boots n1 >/dev/null || return
	else
		lab net n1 cut && sleep "${CUT_SECONDS:-60}" && lab net n1 heal && all_alive || return
	fi
	wait "$mover"
	poll 60 lines_running && AT=$(host) lines_advance
}

lines_running() { [ "$(state)" = running ]; }

# lines_account FILE: end $GPID. It has written no line twice, and all of them unless it got EIO.
lines_account() {
	poll 60 lines_running && AT=$(host) lines_advance && as n1 "$ctl" kill -s USR1 "$GPID" || return
	LIMIT=$((90 * SLOW)) as n1 "$ctl" wait "$GPID"
	case $? in
	7) file_whole "$1" one ;;
	8|135) as n1 cat "$1" | tr -d '\0' | grep -xE 'one [0-9]+' | sort -cunk 2 ;;
	*) return 1 ;;
	esac
}

# A crash finds two new jobs that append to files: one shares its open file, and one uses the view.
outage_crashes_files() {
	local log=$GPID own path=/local/random.$count.$1

	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec 3>>"$0"; until [ -e "$0.go" ]; do sleep 0.2; done
		exec "$1" 50 1 one >&3' "$path.own" "$bin/lines") && move n2 && own=$GPID &&
		as n1 touch "$path.own.go" && lines_advance && lines_to_file '>>' "$path" one && on n1 sync || return
	JOBS+=("$own" "$log" "$log")
	GPID=${JOBS[RANDOM % 4]} outage_strikes crash && lines_account "$path" && GPID=$own lines_account "$path.own"
}

# outage_at_random crash|cut COUNT: a second copy of the job would show in its log.
outage_at_random() {
	local i log path=/local/random.$count

	[ "$1" = cut ] || needs_disks || return
	RANDOM=$SEED
	[ "$1" = crash ] || lines_to_file '>>' "$path" one || return
	lines_to_log 20 1 && log=$GPID || return
	for ((i = 1; i <= $2; i++)); do
		[ "$1" = crash ] || ((RANDOM % 2)) && GPID=$log || GPID=${JOBS[0]}
		if [ "$1" = crash ]; then outage_crashes_files $i; else outage_strikes cut; fi ||
			{ echo "in round $i"; return 1; }
	done
	GPID=$log
	lines_end && log_whole || return
	[ "$1" = crash ] || { GPID=${JOBS[0]} lines_end && file_whole "$path" one; }
}

newest_deputy() { on n1 pgrep -n -u "$USER" -f '^continuumd --deputy'; }

# Init stops the unit that has started the job.
unit_stops() {
	on n1 /bin/kill -s USR1 -q "$(newest_deputy)" 1 && poll 30 home_logged "$GPID: its deputy runs again"
}

outage_unit_stops() {
	lines_to_log 50 1 && unit_stops && lines_advance && move n3 && lines_end && log_whole
}

# One epoll watches a pipe that gets data twice a second. Another has only a local file.
outage_epoll() {
	local STEP=$SHARED/epoll.$count

	GPID=$(as n1 bash -c 'exec 3< <(exec setsid sh -c "while echo; do sleep 0.5; done" 2>/dev/null)
		exec "$@"' - "$ctl" run -d -- python3 -c 'import os, select, sys, threading
step, remote, local = sys.argv[1], select.epoll(), select.epoll()
remote.register(3, select.EPOLLIN); local.register(os.eventfd(0), select.EPOLLIN)
def tick():
    while not local.poll(.2) and not os.path.exists(step + ".1"): pass
    os.close(os.open(step + ".ticks", os.O_CREAT))
threading.Thread(target=tick, daemon=True).start()
print("ready", flush=True)
while remote.poll(int(sys.argv[2])):
    os.read(3, 4096)
    if os.path.exists(step + ".2"): sys.exit(7)' "$STEP" $((20 * SLOW))) &&
		poll 60 has_logged ready && move n2 && lab net n1 cut && sees n2 n1 dead 90 &&
		poll 90 lines_waits && allow_step 1 && appears "$STEP.ticks" &&
		as n2 "$ctl" suspend "$GPID" && sleep 1 && as n2 "$ctl" resume "$GPID" && poll 30 lines_waits &&
		lab net n1 heal && all_alive && allow_step 2 && home_status 7
}

# "run" has stopped with its job, which is continued on its host while home is cut off.
outage_continued() {
	lines_in_front pipe && as n2 "$ctl" kill -s STOP "$GPID" && poll 30 on n1 pgrep -r T -x continuumctl &&
		lab net n1 cut && sees n2 n1 dead 90 && as n2 "$ctl" kill -s CONT "$GPID" &&
		poll 90 lines_waits && sleep 3 && lab net n1 heal && all_alive && lines_advance && lines_end || return
	wait "$FRONT"
	lines_whole <"$work/pipe"
}

# Both scripts go on after the error of a pipe that the reboot of their home has cut.
outage_cut_pipes() {
	local STEP=$SHARED/pipes.$count call jobs=()

	for call in 'while read -u 3; do :; done' 'echo result >&4'; do
		GPID=$(as n1 bash -c 'exec 3< <(exec setsid sleep 1000 2>&-) 4> >(exec setsid sleep 1000 &>/dev/null)
			exec "$@"' - "$ctl" run -d -- bash -c 'echo ready; until [ -e "$0.1" ]; do sleep 1; done
			eval "$1"; true' "$STEP" "$call") && poll 60 has_logged ready && move n2 && jobs+=("$GPID") || return
	done
	needs_disks && reboots n1 && allow_step 1 || return
	for GPID in "${jobs[@]}"; do ends_incomplete || return; done
}

# outage_killed NODE PATTERN CALL: a script on n2 makes CALL after that helper has been killed.
outage_killed() {
	local STEP=$SHARED/killed.$count

	GPID=$(as n1 "$ctl" run -d -- bash -c 'trap "$1; exit 0" USR1; : >"$0"; sleep 1000 & wait' \
		"$STEP" "kill %1; $3") && appears "$STEP" && move n2 &&
		on "$1" sh -c 'pkill -KILL $0 && while pgrep $0; do sleep 0.1; done' "$2" &&
		as n2 "$ctl" kill -s USR1 "$GPID" && home_status 135
}

# The job prints its result and exits during a partition. Its terminal is then given up.
outage_last_words() {
	local STEP=$SHARED/words.$count front

	timeout $((600 * SLOW)) "${lab_exec[@]}" -u "$USER" -t n1 -- "$ctl" run --to n2 -- sh -c \
		': >"$0.0"; until [ -e "$0.1" ]; do :; done; echo result' "$STEP" < <(exec sleep $((600 * SLOW))) &
	front=$!
	appears "$STEP.0" && GPID=$(ctl n1 ps | awk 'NR == 2 { print $1 }') && lab net n1 cut && allow_step 1 &&
		poll 90 lines_waits && ctl n2 set home_timeout 2 && poll 90 lines_left &&
		lab net n1 heal && all_alive && lines_exits 135 && ! wait $front
}

# The same for sockets as standard streams. The last script handles the error of its own connection.
outage_cut_sockets() {
	local STEP=$SHARED/sockets.$count call jobs=()

	for call in 'cat <&3' 'echo result >&3' 'read -u 3'; do
		GPID=$(as n1 perl -MSocket -MPOSIX -e '$^F = 3; socketpair A, B, AF_UNIX, SOCK_STREAM, 0;
			exec @ARGV if fork; setsid; close STDOUT; close STDERR; sleep' \
			"$ctl" run -d -- bash -c 'echo ready; until [ -e "$0.1" ]; do sleep 1; done
			eval "$1"; true' "$STEP" "$call") && poll 60 has_logged ready && move n2 && jobs+=("$GPID") || return
	done
	needs_disks && reboots n1 && allow_step 1 && home_status 0 || return
	for GPID in "${jobs[@]::2}"; do ends_incomplete || return; done
}

# One member spins, while the one that renews the lease waits for the home.
outage_lease() {
	step_dirs && GPID=$(as n1 "$ctl" run -d --lease 4s --to n2 -- sh -c 'while :; do :; done &
		echo ready; until [ -e "$0.1" ]; do echo x >>"$1/file"; sleep 0.2; done; kill $!; exit 7' "$STEP" "$DIR") &&
		poll 60 has_logged ready && lab net n1 cut && sleep 30 && lab net n1 heal && all_alive &&
		allow_step 1 && home_status 7
}

outage_tests() {
	add slow             "outage: a writer is frozen as the network fails" healed outage_frozen_writer
	add debug            "outage: init stops the deputy while the node stays up" outage_unit_stops
	add gate,debug       "outage: home goes down and up under a job's log" test_outage_down
	add debug,slow       "outage: a partition loses no output" healed outage_partition
	add slow             "outage: kill and home_timeout end a wait" healed outage_timeout
	add slow             "outage: a write fails at home_timeout, in the view" healed outage_hole 0
	add slow             "outage: a write fails at home_timeout, to a remote file" healed outage_hole 1000
	add slow             "outage: an open fails at home_timeout" healed outage_hole 0 'echo 2 >>"$2"; : >"$0.2"; exit 0'
	add slow             "outage: a read fails at home_timeout" healed outage_hole 1000 'read -u 4'
	add slow             "outage: a write fails at home_timeout, to a socket" healed outage_socket_hole
	add slow             "outage: a call that needs the home fails at home_timeout" healed outage_recall
	add slow             "outage: a lease does not run out" healed outage_lease
	add slow             "outage: an exit with --linger goes on at home_timeout" healed outage_lingering_exit
	add slow             "outage: a protected job restarts after home_timeout" healed outage_protected
	add slow,debug       "outage: timers and timeouts wait with their calls" healed outage_timers
	add debug            "outage: a timer does not fail a write while the deputy is slow" healed outage_slow_deputy
	add slow             "outage: files go on after a reboot" healed outage_reboot
	add slow,debug       "outage: a host that returns late shares a file again" healed outage_late_sharer
	add slow             "outage: a host that has missed a boot cannot share it" healed outage_later_sharer
	add slow             "outage: nor if the other job has ended meanwhile" healed outage_sharer_has_ended
	add debug            "outage: a file was replaced meanwhile" healed outage_replaced
	add slow             "outage: a crash of home is repaired or reported" healed outage_crash
	add slow             "outage: home crashes just after a move" healed outage_crash_after_move
	add slow             "outage: home crashes after a close and a move" healed outage_closed_output --fs host
	add slow,outages     "outage: home crashes at random moments" healed outage_at_random crash "${OUTAGES:-2}"
	add slow,outages     "outage: home is cut off at random moments" healed outage_at_random cut "${OUTAGES:-2}"
	add slow,debug       "outage: the timeout of epoll_wait waits for home" healed outage_epoll
	add slow             "outage: a stopped job is continued meanwhile" healed outage_continued
	add slow             "outage: a script does not succeed with a cut pipe" healed outage_cut_pipes
	add -                "outage: a script does not succeed without its deputy" outage_killed n1 '-f ^continuumd.--deputy' 'echo result'
	add -                "outage: a script does not succeed without its relay" outage_killed n2 '-x continuum-relay' 'echo result >/tmp/lost'
	add slow             "outage: output to a terminal is lost at home_timeout" healed outage_last_words
	add slow "outage: a reboot cuts a socket that is a standard stream" outage_cut_sockets
}
