# SPDX-License-Identifier: GPL-2.0
#
# Calls that a freeze interrupts halfway, and calls between vfork and exec. The helpers are those of
# checkpoint.sh and batch.sh.

# begin_calls TEST [REDIRECTION]: see guest/whole_calls.py
begin_calls() {
	OUT=$SHARED/calls.$count.out STOP=$SHARED/calls.$count.stop
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec "$@" >"$0" 2>&1 '"${2:-}" "$OUT" \
		python3 "$top/selftests/vm/guest/whole_calls.py" "$1" "$STOP" "${DIR:-}") &&
		says "$OUT" '^ready|Error'
}

calls_pause() { as n1 "$ctl" suspend "$GPID" && as n1 "$ctl" resume "$GPID"; }

test_calls_moved() { begin_calls blocked && calls_pause && move n2 && calls_pause && move n1 && move n2 && stop; }
test_calls_restored() { begin_calls blocked && keep && put_down && bring_back n1 && calls_pause && stop; }
test_calls_peek() { begin_calls peeks && move n2 && stop; }

test_calls_outside() {
	local status=0 reader

	step_dirs && as n1 mkfifo "$DIR/fifo" || return
	as n1 sh -c 'exec <"$0/fifo"; until [ -e "$1" ]; do sleep 0.2; done; wc -c >"$0/count"' \
		"$DIR" "$STEP.2" &
	reader=$!
	begin_calls outside "3>$DIR/fifo" && move n2 && calls_pause && move n1 && move n2 || status=1
	allow_step 2 && stop && wait $reader && has_lines "$DIR/count" 602400 && return $status
}

test_calls_busy() {
	local round

	begin_calls busy || return
	for round in 1 2 3 4 5 6; do calls_pause || return; done
	stop
}

test_calls_handler() {
	begin_calls handler && move n2 && calls_pause && as n1 "$ctl" kill -s USR1 "$GPID" && stop
}

paused_until_over() { calls_pause >/dev/null 2>&1; grep -qE 'PASS|FAIL' "$(here "$OUT")"; }

# The pauses go on until the call has timed out.
test_calls_timeout() {
	begin_calls timeout && poll 60 paused_until_over && stop
}

test_calls_spawned() {
	step_dirs && as n1 mkfifo "$DIR/fifo" && begin_calls spawned && move n2 &&
		touch "$(here "$STOP")" && LIMIT=$((60 * SLOW)) as n1 sh -c 'echo through >"$0"' "$DIR/fifo"
	stop
}

# The kernel passes a freeze on to a FUSE server as an interrupt.
test_polite_fuse() {
	GPID=$(as n1 "$ctl" run -d --pin -- perl -e 'stat "$ARGV[0]/file" or die "$!\n"; exit 7' "$fuse") &&
		says "$server" ^holds && as n1 "$ctl" suspend "$GPID" && as n1 "$ctl" resume "$GPID" && home_status 7
}

whole_calls_tests() {
	add - "whole calls: a FUSE server that honours interrupts" with_stalled_fuse n1 polite-lookup test_polite_fuse
	add debug "whole calls: blocked transfers are moved" test_calls_moved
	add debug "whole calls: blocked transfers are restored" test_calls_restored
	add -     "whole calls: a pipe to a program at home" test_calls_outside
	add -     "whole calls: a peek waits for all" test_calls_peek
	add -     "whole calls: large reads and copies" test_calls_busy
	add -     "whole calls: a handler gets the short count" test_calls_handler
	add -     "whole calls: a socket's timeout ends" test_calls_timeout
	add debug "whole calls: a child of vfork opens files of home" test_calls_spawned
}
