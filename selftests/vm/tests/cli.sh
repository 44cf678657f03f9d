# SPDX-License-Identifier: GPL-2.0
#
# The continuumctl command line: exit statuses, permissions, JSON output and terminals.

test_exit_status() {
	local status

	GPID=$(as n1 "$ctl" run -d -- sh -c 'while [ ! -e "$0" ]; do :; done; exit 7' "$SHARED/exit7") ||
		return
	move n2 || return
	on n1 touch "$SHARED/exit7"
	as n1 "$ctl" wait "$GPID"
	status=$?
	[ $status = 7 ] || { echo "wait: exit status $status, not 7"; return 1; }
	[ "$(state)" = ended ] || { echo "state: $(state)"; return 1; }
}

# A signal is sent from a node that is neither the home nor the host of the process.
test_kill() {
	local status last=${NODES[-1]}

	start counter || return
	move n2 || return
	as "$last" "$ctl" kill -s TERM "$GPID" || return
	as n1 "$ctl" wait "$GPID"
	status=$?
	[ $status = 143 ] || { echo "wait: exit status $status, not 143"; return 1; }
}

# A daemon stays behind. It finds an ordinary program, and signals it.
test_linger_signals() {
	local file=$SHARED/daemon.$count other status=0

	as n1 sh -c 'echo $$ >"$0"; exec sleep 985' "$file" &
	other=$!
	says "$file" . && as n1 "$ctl" run --linger -- setsid -f sh -c 'exec >"$0.out" 2>&1
		until [ -e "$0.go" ]; do sleep 0.2; done
		pid=$(cat "$0") && ps -o args= -p $pid && kill $pid; echo "status $?"' "$file" &&
		touch "$(here "$file.go")" && says "$file.out" ^status &&
		[ "$(xargs <"$(here "$file.out")")" = 'sleep 985 status 0' ] || { cat "$(here "$file.out")"; status=1; }
	[ $status = 0 ] || on n1 pkill -f 'sleep 98[5]'
	wait $other
	[ $? = 143 ] && return $status
}

# A daemon stays behind. An ordinary program and another job find it by its pid file.
test_linger_pid_file() {
	local file=$SHARED/daemon.$count check='pid=$(cat "$0") && kill -0 $pid && grep -q sleep /proc/$pid/cmdline'

	as n1 "$ctl" run --linger --to n2 -- sh -c 'setsid sleep 986 >/dev/null 2>&1 & echo $! >"$0"; sleep 1' "$file" &&
		as n1 sh -c "$check" "$file" && as n1 "$ctl" run --to n2 -- sh -c "$check && pgrep -f 'sleep 98[6]'" "$file" &&
		as n1 sh -c 'kill $(cat "$0")' "$file" && poll 60 fails as n1 sh -c 'kill -0 $(cat "$0")' "$file" &&
		fails on n1 pgrep -f 'sleep 98[6]'
}

# Children that outlive the command are killed, unless it was started with --linger.
test_linger() {
	local late=$SHARED/linger.$count option status=0

	for option in "" --linger; do
		# shellcheck disable=SC2086
		as n1 "$ctl" run $option -- sh -c '(sleep 4; echo late >"$0") & exit 3' "$late$option"
		[ $? = 3 ] || { echo "run $option: not the command's exit status"; return 1; }
	done
	# The same for a child that still writes to the abandoned terminal.
	as n1 env SHELL=/bin/sh script -qc "$ctl run --linger -- sh -c 'trap \"\" HUP; (seq 100000; echo late >$late.tty) & exit 3'" /dev/null \
		>/dev/null
	says "$late--linger" late && says "$late.tty" late || status=1
	[ ! -e "$(here "$late")" ] || { echo "it lives on without --linger"; status=1; }
	return $status
}

# A user cannot act on another user's process.
test_denied() {
	local status

	start counter || return
	for c in "kill -s TERM" suspend migrate explain; do
		# shellcheck disable=SC2046,SC2086
		USER=daemon as n1 "$ctl" $c "$GPID" $([ "$c" != migrate ] || echo n2) >"$work/said" 2>&1
		status=$?
		[ $status = 4 ] || { echo "$c: exit status $status, not 4: $(cat "$work/said")"; return 1; }
	done
	move n2 || return
	USER=daemon as n1 "$ctl" kill "$GPID"
	[ $? = 4 ] || { echo "kill of a process elsewhere: not denied"; return 1; }
	# A caller must not escape no_new_privs by having the daemon start the program.
	as n1 setpriv --no-new-privs "$ctl" run true >"$work/said" 2>&1
	[ $? = 125 ] && grep -q no_new_privs "$work/said" || { echo "started with new privileges: $(cat "$work/said")"; return 1; }
	stop
}

test_json() {
	local c

	for c in "status -j" "peers -j" "ps -j" "ps -a -j" "blocks -j"; do
		# shellcheck disable=SC2086
		ctl n1 $c >"$work/json" || return
		python3 -m json.tool "$work/json" >/dev/null || { echo "$c:"; cat "$work/json"; return 1; }
	done
}

# says_status STATUS ARGUMENT...: run continuumctl on n1 as root and check its exit status. Its
# output is left in $work/said.
says_status() {
	local want=$1 status=0
	shift

	on n1 "$ctl" "$@" >"$work/said" 2>&1 || status=$?
	[ $status = "$want" ] || { echo "$*: exit status $status, not $want: $(cat "$work/said")"; return 1; }
	[ "$want" = 0 ] || [ -s "$work/said" ] || { echo "$*: says nothing"; return 1; }
}

# Exit statuses: 2 for wrong usage, 3 for not found, and those that "run" passes on.
test_command_line() {
	local c

	for c in frobnicate "migrate" "migrate nonsense n2" "migrate n1.1 n2 n3" "kill" "kill -s NOSUCH n1.1" \
		 "explain" "explain n1.1 n2 n3" "wait" "wait n1.1 n1.2" "wait nonsense" "logs" "ps --nonsense" \
		 "suspend" "resume nonsense" "run" "run --nonsense true" "run --ttl 0 true" "set nonsense on"; do
		# shellcheck disable=SC2086
		says_status 2 $c || return
	done
	for c in "migrate n1.999999 n2" "kill n1.999999" "explain n1.999999" "suspend n1.999999" \
		 "resume n1.999999" "logs n1.999999"; do
		# shellcheck disable=SC2086
		says_status 3 $c || return
	done
	says_status 125 wait n1.999999 && says_status 127 run /nonexistent &&
		says_status 127 run no-such-command && says_status 126 run /etc/passwd &&
		says_status 125 run --to n99 true || return
	on n1 "$ctl" run sh -c 'exit 9'
	[ $? = 9 ] || { echo "run: not the command's exit status"; return 1; }
	on n1 "$ctl" run sh -c 'kill -TERM $$'
	[ $? = 143 ] || { echo "run: not 128 and the signal"; return 1; }
	GPID=$(on n1 "$ctl" run -d sh -c 'echo out; echo err >&2; exit 3') || return
	says_status 3 wait -j "$GPID" && python3 -m json.tool <"$work/said" >/dev/null || return
	says_status 0 logs "$GPID" && [ "$(sort "$work/said" | xargs)" = "err out" ] ||
		{ echo "logs: $(cat "$work/said")"; return 1; }
	start counter || return
	says_status 0 explain -j "$GPID" n2 && python3 -m json.tool <"$work/said" >/dev/null || return
	says_status 0 migrate -j "$GPID" n2 && python3 -m json.tool <"$work/said" >/dev/null && stop
}

test_terminal() {
	local status=0

	LIMIT=$((400 * SLOW)) as n1 env SLOW=$((60 * SLOW)) python3 "$top/selftests/tools/terminal.py" "$ctl run" \
		>"$work/cases" || status=$?
	[ $status = 0 ] || cat "$work/cases"
	! grep ' # SKIP ' "$work/cases" >"$work/said" || note "$(cat "$work/said")"
	return $status
}

# A full-screen program keeps its screen contents across migrations.
test_screen() {
	LIMIT=$((240 * SLOW)) as n1 env SLOW=$((60 * SLOW)) python3 "$top/selftests/vm/guest/screen.py" "$ctl" "$1" "${NODES[@]:1}" n1 &&
		return
	GPID=$(ctl n1 ps | awk -v name="${1%-}" '$NF == name { print $1 }')
	[ -z "$GPID" ] || where_it_hangs
	return 1
}

cli_tests() {
	add -                "status fits the screen" test_status
	add -                "what lingers" test_linger
	add debug            "a lingering daemon is found by its pid file" test_linger_pid_file
	add debug            "a lingering daemon finds and signals other programs" test_linger_signals
	add gate             "exit status" test_exit_status
	add gate,versions    "kill from a third node" test_kill
	add gate             "others are denied" test_denied
	add -                "listings are JSON" test_json
	add wide             "command line" test_command_line
	add slow             "a shell's terminal" test_terminal
	add gate,debug,slow,versions "screen of vim" test_screen vim
	add slow             "screen of htop" test_screen htop
	add slow             "screen of less" test_screen less
	add slow             "screen of vim-" test_screen vim-
	add slow             "screen of less-" test_screen less-
}
