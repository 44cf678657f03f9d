# SPDX-License-Identifier: GPL-2.0
#
# A command under "run" behaves like the plain command: what it inherits, the signals that it gets,
# the children that it leaves, and its terminal.

# guest/exec_state.py compares each way to start a job with a plain exec.
like_exec() { as n1 python3 -S "$top/selftests/vm/guest/exec_state.py" "$1" "$ctl" "/tmp/exec.$count"; }

# A child that is still at work may finish. One that stays is killed, and the user is told.
test_leftovers() {
	local late=/tmp/late.$count to said

	for to in home n2; do
		said=$(as n1 "$ctl" run --to $to bash -c 'exec > >(sort >"$0"); seq 20000' "$late.$to" 2>&1) &&
			[ "$said$(on n1 wc -l "$late.$to")" = "20000 $late.$to" ] ||
			{ echo "on $to, the output is lost: $said"; return 1; }
		said=$(as n1 "$ctl" run --to $to sh -c 'sleep 600 & sleep 600 & exit 3' 2>&1)
		[[ $?$said == 3*"killed 2 processes"*"(sleep)"*--linger* ]] ||
			{ echo "on $to: \"$said\""; return 1; }
	done
	GPID=$(as n1 "$ctl" run -d --to n2 sh -c 'yes >/dev/null &') && as n1 "$ctl" wait "$GPID" &&
		poll 30 logged 'killed 1 process .*(yes)'
}

# Such children cannot migrate, so a drain of their host waits for them.
test_leftovers_drained() {
	local orphan=$SHARED/orphan.$count status=0

	GPID=$(as n1 "$ctl" run -d --to n2 sh -c '(while kill -0 $$; do :; done 2>/dev/null
		: >"$0"; exec yes >/dev/null) &' "$orphan") && appears "$orphan" || return
	ctl n2 drain && ! on n2 pgrep -x yes || status=1
	ctl n2 drain off && as n1 "$ctl" wait "$GPID" && return $status
}

# with_rtprio LIMIT COMMAND...: run COMMAND as the user, who may use real-time priorities up to LIMIT.
with_rtprio() {
	on n1 prlimit --rtprio="$1" setpriv --reuid "$USER" --regid "$(as n1 id -g)" --init-groups \
		"${@:2}"
}

test_realtime_restored() {
	GPID=$(with_rtprio 5 chrt -f 5 "$ctl" run -d sleep 600) && keep && put_down || return
	with_rtprio 4 "$ctl" restore -d "$IMAGE" 2>&1 | grep 'real-time priority above' &&
		GPID=$(with_rtprio 5 "$ctl" restore -d "$IMAGE") &&
		on n1 chrt -p "$(field pid)" | grep 'priority: 5$' && put_down
}

# The command holds the only writing end of a FIFO at home. Its child reads the other end.
test_leftovers_get_eof() {
	local late=/tmp/eof.$count said

	as n1 mkfifo "$late.fifo" || return
	said=$(as n1 bash -c 'exec 5<>"$1.fifo" 3<"$1.fifo" 4>"$1.fifo" 5>&-
		exec "$0" run --to n2 python3 -S -c "$2" "$1"' "$ctl" "$late" 'import os, sys
r, w = os.pipe()
if not os.fork():
    os.close(4)
    os.close(w)
    open(sys.argv[1], "w").write(open(3).read())
else:
    os.close(w)
    os.read(r, 1)
    os.write(4, b"whole")' 2>&1)
	[ "$said$(on n1 cat "$late")" = whole ] || { echo "the output is lost: $said"; return 1; }
}

# orphan_waits NAME: start a job on n2. When told, its command exits, and a child writes to home.
orphan_waits() {
	GPID=$(as n1 "$ctl" run -d --to n2 python3 -S -c 'import os, signal, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
r, w = os.pipe()
if not os.fork():
    os.close(w)
    os.read(r, 1)
    open(sys.argv[1], "w").write("whole")
else:
    print("ready", flush=True)
    signal.sigwait([signal.SIGUSR1])
os._exit(0)' "/tmp/$1.$count") && poll 60 logged ready
}

has_no_leader() { [ -z "$(field pid n2 | tr -d 0nul)" ]; }

# The children outlast an outage that is longer than their time. A signal or home_timeout ends them.
# The host keeps the last job listed, because home has not confirmed that its log is on disk.
leftovers_in_outage() {
	local kept ended

	orphan_waits kept && kept=$GPID && orphan_waits ended && ended=$GPID &&
		lab net n1 cut || return
	for GPID in "$kept" "$ended"; do as n2 "$ctl" kill -s USR1 "$GPID" || return; done
	poll 60 has_no_leader && poll 60 lines_waits && sees n2 n1 dead 90 &&
		as n2 "$ctl" kill "$ended" && poll 60 outage_logged 'killed 1 ' >/dev/null || return
	GPID=$kept lines_waits && lab net n1 heal && all_alive && lines_exits 143 &&
		GPID=$kept lines_exits 0 && [ "$(on n1 cat "/tmp/kept.$count")" = whole ] || return
	GPID=$(as n1 "$ctl" run -d --to n2 sh -c 'trap "exit 0" USR1; sleep 600 & echo ready; wait') &&
		poll 60 logged ready && ctl n2 set home_timeout 2 && lab net n1 cut &&
		as n2 "$ctl" kill -s USR1 "$GPID" && poll 60 outage_logged 'killed 1 ' >/dev/null &&
		poll 60 fails on n2 pgrep -x sleep && poll 60 lines_waits &&
		lab net n1 heal && all_alive && lines_exits 137
}

# An outage does not change the status 0, although the child that is left only sleeps.
sleeper_in_outage() {
	GPID=$(as n1 "$ctl" run -d --to n2 sh -c 'trap "exit 0" USR1; sleep 600 & echo ready; wait') &&
		poll 60 logged ready && lab net n1 cut && as n2 "$ctl" kill -s USR1 "$GPID" &&
		poll 60 has_no_leader && sees n2 n1 dead 90 && poll 60 lines_waits &&
		lab net n1 heal && all_alive && lines_exits 0 && poll 30 logged 'killed 1 process'
}

# asks_terminal [OPTION...]: the cases of tools/terminal.py in which the input is redirected.
asks_terminal() {
	as n1 env SLOW=$((30 * SLOW)) ONLY_RUN=1 \
		ONLY="password tty_is_read tty_beside_pager pager_at_the_end keys_of_others" \
		python3 "$top/selftests/tools/terminal.py" "$ctl run $*"
}

test_password_after_move() {
	as n1 env SLOW=$((30 * SLOW)) ONLY_RUN=1 ONLY=password \
		BEFORE="$ctl migrate \$($ctl whereami -j | grep -o 'n1\.[0-9]*' | head -n 1) n2 >/dev/null;" \
		python3 "$top/selftests/tools/terminal.py" "$ctl run"
}

test_move_after_hangup() {
	as n1 env SLOW=$((30 * SLOW)) ONLY_RUN=1 ONLY="hangup survived_hangup" \
		AFTER="$ctl migrate \$($ctl whereami -j | grep -o 'n1\.[0-9]*' | head -n 1) n2 >/dev/null" \
		python3 "$top/selftests/tools/terminal.py" "$ctl run"
}

# follows_stops CASE: run a case of guest/stops.py with a job at home, and with one on another node.
follows_stops() {
	local to

	for to in home n2; do
		as n1 env SECONDS_MAX=$((60 * SLOW)) python3 -S "$top/selftests/vm/guest/stops.py" \
			"$1" "$ctl" $to || return
	done
}

# timeout signals its process group, and so ends the child for which the trap waits. kill does not.
test_group_signals() {
	local to

	for to in home n2; do
		as n1 bash -c 'job() { exec "$0" run --to $1 sh -c "trap \"echo trapped\" USR1 TERM
				sh -c \"echo >$2; sleep $3; echo slept\""; }
			export -f job; ready() { until [ -e "$1" ]; do sleep 0.1; done; rm "$1"; }
			job $1 $2 3 & ready $2; kill -USR1 $!; wait
			timeout 1000 bash -c "job $1 $2 1000" "$0" & ready $2; kill -ALRM $!; wait' \
			"$ctl" $to "/tmp/group.$count" 2>/dev/null | xargs | grep -x 'slept trapped trapped.*' || return
	done
}

# The signal ends the command's shell at once, while a child needs a moment for its handler.
test_child_cleans_up() {
	local to mark=/tmp/cleaned.$count

	for to in home n2; do
		as n1 bash -c 'timeout 1000 "$0" run --to $1 sh -c "sh -c \"\$0\" \$1; :" "$3" "$2" &
			until [ -e "$2" ]; do sleep 0.1; done; kill -ALRM $!; wait; [ ! -e "$2" ]' \
			"$ctl" $to "$mark" 'trap "sleep 1; rm $0; exit" TERM; : >$0; while :; do sleep 0.1; done' || return
	done
}

# The shell above make dies at once. make removes its half-written targets after it has reset its handler.
test_make_cleans_up() {
	step_dirs && as n1 sh -c 'printf "all: a b c d\na b c d: ; echo half >\$@; sleep 1000\n" >$0/Makefile' "$DIR" &&
		as n1 env -C "$DIR" bash -c 'timeout 1000 "$0" run --to n2 sh -c "make -j4; :" &
			until [ -e a -a -e b -a -e c -a -e d ]; do sleep 0.1; done; kill -ALRM $!; wait
			ls; [ "$(ls)" = Makefile ]' "$ctl"
}

# The commands overlap, and the first one ends first.
test_parallel_terminal() {
	timeout $((120 * SLOW)) "${lab_exec[@]}" -t -u "$USER" n1 -- sh -c 'before=$(stty -g); : >"$1"
		echo "0; until [ -s $1 ]; do sleep 0.2; done; sleep 1" >"$1.list"
		echo "5; echo >$1; sleep 8" >>"$1.list"
		xargs -a "$1.list" -P2 -I{} sh -c "sleep \${1%%;*}; exec $0 run sh -c \"\${1#*;}\"" - {}
		[ "$(stty -g)" = "$before" ]' "$ctl" "/tmp/parallel.$count" < <(exec sleep $((120 * SLOW)))
}

# setsid(1) waits for its command unless it leads a process group.
test_setsid() {
	local way said

	for way in '"$0" run' '"$0" run --to n2' '"${0%/*}/continuum-sh" -c "exec \"\$@\"" -' \
		'setsid -w "$0" run' '"$0" batch --state /tmp/setsid.$$ --'; do
		said=$(as n1 sh -c "$way"' setsid sh -c "sleep 3; echo done; exit 3"; echo $?' "$ctl" 2>&1)
		[ "$said" = $'done\n3' ] || { echo "$way: $said"; return 1; }
	done
	GPID=$(as n1 "$ctl" run -d nohup setsid sh -c 'sleep 3; exit 3') && home_status 3 || return
	as n1 setsid -w "$ctl" run perl -e 'exit(getpgrp != $$)' &&
		as n1 sh -c '"$0" wait $("$0" run -d perl -e "$1"; :)' "$ctl" 'exit(getpgrp != $$)'
}

# The script's next line does not go over the message of run.
test_message_in_log() {
	as n1 sh -c '{ "$0" run sh -c "sleep 600 &"; seq 1000; } >"$1" 2>&1
		grep -c "killed 1 process" "$1" && [ $(wc -l <"$1") = 1001 ]' "$ctl" "/tmp/script.$count"
}

test_inherited_lock() {
	! as n1 python3 -Sc 'import fcntl, os, sys
fd = os.open(sys.argv[2], os.O_RDWR | os.O_CREAT); os.set_inheritable(fd, True)
fcntl.lockf(fd, fcntl.LOCK_EX); os.execv(sys.argv[1], ["continuumctl", "run", "true"])' \
		"$ctl" "/tmp/lock.$count" 2>"$work/said" && grep 'has an fcntl lock' "$work/said"
}

test_small_file_limit() {
	[ "$(as n1 bash -c 'ulimit -Sf 1; "$0" run bash -c "ulimit -f"' "$ctl")" = 1 ] &&
		as n1 bash -c 'ulimit -f 1; "$0" run true' "$ctl" 2>&1 | grep 'exceed ulimit -f'
}

# terminal_case as|on CASE [ARGUMENT...]: run a case of guest/terminals.py as $USER or as root.
terminal_case() {
	"$1" n1 env SECONDS_MAX=$((45 * SLOW)) python3 -S "$top/selftests/vm/guest/terminals.py" "$ctl" "${@:2}"
}

foreground_tests() {
	add -    "foreground: a child's signal handler cleans up" test_child_cleans_up
	add -    "foreground: make removes its targets after a signal" test_make_cleans_up
	add -    "foreground: parallel commands restore the terminal" test_parallel_terminal
	add -    "foreground: setsid in a script" test_setsid
	add -    "foreground: setsid in a job that moves" test_machine "$USER" session
	add -    "foreground: a shell on a script's terminal" test_machine "$USER" session_terminal
	add -    "foreground: a signal to the process group" test_group_signals
	add -    "foreground: a message in a script's log" test_message_in_log
	add -    "foreground: an inherited fcntl lock is refused" test_inherited_lock
	add -    "foreground: a job inherits what an exec keeps" like_exec inherits
	add wide "foreground: every signal reaches the job" like_exec signals
	add -    "foreground: fg continues a stopped job" follows_stops foreground
	add -    "foreground: a stopped run follows signals from elsewhere" follows_stops elsewhere
	add -    "foreground: a stopped run takes its job along when killed" follows_stops killed
	add -    "foreground: members write while the first is stopped" follows_stops first_only
	add -    "foreground: children that outlive the command" test_leftovers
	add -    "foreground: a drain waits for such children" test_leftovers_drained
	add -    "foreground: an inherited real-time priority is restored" test_realtime_restored
	add -    "foreground: such a child gets the EOF of a FIFO at home" test_leftovers_get_eof
	add -    "foreground: such children wait for an absent home" healed leftovers_in_outage
	add -    "foreground: a sleeping child leaves the status 0 in an outage" healed sleeper_in_outage
	add slow "foreground: /dev/tty in a pipeline" asks_terminal
	add slow "foreground: /dev/tty in a pipeline, on another node" asks_terminal --to n2
	add -    "foreground: /dev/tty after a migration" test_password_after_move
	add -     "run: under a small ulimit -f" test_small_file_limit
	add debug "run: a job survives a hangup, and moves" test_move_after_hangup
	add -    "foreground: a stopped job that is terminated does not run again" follows_stops terminated
	add -    "foreground: the first process leaves the terminal to its child" test_machine "$USER" session_left
	add slow "terminal: a job moves while nobody reads its output" terminal_case as unread
	add -    "terminal: so does a command of continuum-sh" terminal_case as unread_plain
	add -    "terminal: so does one that waits for a serial line" terminal_case on drains
	add -    "terminal: a job ends while nobody reads its output" terminal_case as unread_ends
	add -    "terminal: Ctrl-S outlasts a checkpoint and a move" terminal_case as ctrl_s
	add -    "terminal: continuum-sh on a virtual console" terminal_case on console /dev/tty8 0x5603
	add -    "terminal: continuum-sh on a serial line" terminal_case on console /dev/ttyS0 0x541e
	add -    "terminal: a read in an orphaned process group fails" terminal_case as orphaned
}
