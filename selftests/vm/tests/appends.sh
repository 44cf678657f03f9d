# SPDX-License-Identifier: GPL-2.0
#
# Files that a job opens for appending after its checkpoint. The helpers are those of batch.sh.

# As $steps, but it opens the file $1 for each line. Step 2 also leaves a file that says it is done.
appending='echo 1 >>$1; for i in 2 3; do until [ -e "$0.$i" ]; do sleep 0.2; done
	[ -e $1.done$i ] || { echo >>$1.done$i; echo $i >>$1; }; done; exit 7'

# appended_on disk|shared [NODE]: the job was saved after "1", on NODE, and has appended "2".
appended_on() {
	step_dirs && FILE=$DIR/out || return
	[ "$1" = disk ] || FILE=$STEP.out
	GPID=$(as n1 "$ctl" run -d -- sh -c "$appending" "$STEP" "$FILE") && has_lines "$FILE" 1 &&
		{ [ -z "${2:-}" ] || move "$2"; } && keep && allow_step 2 && has_lines "$FILE" '1 2'
}

# test_appends disk|shared NODE [HOST]: it is restored on NODE, twice.
test_appends() {
	appended_on "$1" "${3:-}" && put_down && bring_back "$2" &&
		restore_said "$FILE is cut back from 4 to 2 bytes" && restore_said 'done2 is removed' &&
		has_lines "$FILE" '1 2' && put_down && allow_step 3 && bring_back "$2" && ends_with_7 &&
		has_lines "$FILE" '1 2 3'
}

test_appends_after_move() {
	appended_on disk && move n2 && allow_step 3 && ends_with_7 && bring_back n1 && ends_with_7 &&
		restore_said "$FILE is cut back from 6 to 2 bytes" && has_lines "$FILE" '1 2 3'
}

test_appends_of_others() {
	appended_on disk && as n1 sh -c 'echo other >>"$0"' "$FILE" && allow_step 3 && ends_with_7 &&
		as n1 sh -c 'echo last >>"$0"' "$FILE" && bring_back n1 && ends_with_7 &&
		restore_said '11 other bytes stay' && has_lines "$FILE" '1 other last 2 3'
}

test_appends_replaced() {
	appended_on disk && put_down && as n1 sh -c 'printf "a\nb\n" >"$0"' "$FILE" && allow_step 3 &&
		bring_back n1 && ends_with_7 && restore_said "$FILE has been changed" &&
		has_lines "$FILE" 'a b 2 3'
}

# test_rotated '>>'|'>' [HOST]: after its checkpoint, the job renames its log and begins a new one.
test_rotated() {
	step_dirs && FILE=$DIR/out && GPID=$(as n1 "$ctl" run -d -- sh -c "exec 3$1\$1"'; echo 1 >&3
		until [ -e "$0.2" ]; do sleep 0.2; done; mv $1 $1.old; exec 3'"$1"'$1; echo 2 >&3; echo 3 >&3
		until [ -e "$0.3" ]; do sleep 0.2; done; exit 7' "$STEP" "$FILE") && has_lines "$FILE" 1 &&
		{ [ -z "${2:-}" ] || move "$2"; } && keep && allow_step 2 && has_lines "$FILE" '2 3' &&
		put_down && allow_step 3 || return
	bring_back n1 && ends_with_7 && has_lines "$FILE.old" 1 &&
		has_lines "$FILE" '2 3'
}

# After its checkpoint, the job replaces one file and removes another. Then the journal is lost.
test_other_changes() {
	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'cd $1; mkdir in; echo >in/one; echo >same; echo 1 >count
		until [ -e "$0.2" ]; do sleep 0.2; done
		echo 2 >new; mv new count; rm -f in/one; exit 7' "$STEP" "$DIR") &&
		has_lines "$DIR/count" 1 && keep && allow_step 2 && ends_with_7 && ctl n1 down && goes_up n1 &&
		all_alive && bring_back n1 && ends_with_7 && restore_said "$DIR/count has changed" &&
		restore_said "$DIR/in has changed" && ! restore_said '/same has changed'
}

# Root's job appends as another user, whose rights the checkpoint does not have.
test_appends_other_user() {
	local user=$USER USER=root

	step_dirs && on n1 chown "$user" "$DIR" && GPID=$(as n1 "$ctl" run -d -- sh -c 'echo 1 >>$1.root
		until [ -e "$0.2" ]; do sleep 0.2; done; [ -e "$0.3" ] ||
		setpriv --reuid "$2" sh -c "echo 2 >>$1"; exit 7' "$STEP" "$DIR/out" "$user") &&
		has_lines "$DIR/out.root" 1 && IMAGE=$DIR.image &&
		as n1 "$ctl" checkpoint "$GPID" "$IMAGE" && allow_step 2 && ends_with_7 && allow_step 3 &&
		bring_back n1 && ends_with_7 && restore_said 'a user that the checkpoint does not have' &&
		has_lines "$DIR/out" 2
}

# The file is rewritten. It is shorter, and begins as the job's did.
test_appends_same_start() {
	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'echo 1 >$1.first
		until [ -e "$0.2" ]; do sleep 0.2; done
		[ -e "$0.3" ] || for i in head one two; do echo $i >>$1; done; exit 7' "$STEP" "$DIR/out") &&
		has_lines "$DIR/out.first" 1 && keep && allow_step 2 && ends_with_7 && allow_step 3 &&
		as n1 sh -c 'printf "head\nx\n" >"$0"' "$DIR/out" && bring_back n1 && ends_with_7 &&
		restore_said 'out has been changed' && has_lines "$DIR/out" 'head x'
}

# Another restore has removed the line before the job's, so the journal has a wrong position.
test_appends_moved() {
	appended_on disk && put_down && as n1 sh -c 'echo 2 | dd of="$0" status=none' "$FILE" && bring_back n1 &&
		restore_said 'out has been changed' && put_down
}

test_appends_two_copies() {
	local first

	appended_on disk && put_down && bring_back n1 --as-new && first=$GPID && has_lines "$FILE" '1 2' &&
		bring_back n1 --as-new && ! grep -E 'cut back from|is removed' "$work/restore" && put_down &&
		GPID=$first && put_down && has_lines "$FILE" '1 2'
}

test_appends_link() {
	appended_on disk && put_down && on n1 sh -c 'mv "$0" "$0.new" && ln -s "$0.new" "$0"' "$DIR" &&
		bring_back n1 && restore_said "$FILE: .* stays.*symbolic links" && put_down &&
		has_lines "$FILE" '1 2'
}

test_appends_kept() {
	appended_on disk && put_down && as n1 rm "$FILE.done2" && allow_step 3 &&
		bring_back n1 --keep-output && ends_with_7 && has_lines "$FILE" '1 2 2 3'
}

# with_port SCRIPT: print a script that runs SCRIPT with a listener on a TCP port.
with_port() {
	echo "exec perl -MSocket -e '\$^F = 9; socket S, AF_INET, SOCK_STREAM, 0;
		bind S, pack_sockaddr_in(4712, INADDR_ANY) and listen S, 1 and exec @ARGV' sh -c '$1' \"\$0\" \"\$@\""
}

# port_is_taken COMMAND...: a restore fails meanwhile, but only when the process is being made.
port_is_taken() {
	local holder status=0

	as n1 sh -c "$(with_port 'touch $0.taken; until [ -e $0.free ]; do sleep 0.2; done')" "$STEP" &
	holder=$!
	reached_step taken && "$@" || status=1
	allow_step free && wait $holder && return $status
}

keeping_batch_fails() { begin_batch --keep-output && batch_exits 125; }

# A restore with --keep-output makes the job's changes final only if it succeeds.
test_appends_kept_fails() {
	appending=$(with_port "$appending") appended_on disk && put_down && allow_step 3 &&
		port_is_taken refused n1 'already in use' --keep-output "$IMAGE" &&
		bring_back n1 && ends_with_7 && restore_said "$FILE is cut back from 4 to 2 bytes" &&
		as n1 rm "$FILE.done2" && bring_back n1 --keep-output && ends_with_7 && has_lines "$FILE" '1 2 3 2' &&
		bring_back n1 && ends_with_7 && restore_said "$FILE is cut back from 8 to 6 bytes"
}

# The same if only batch's copy of the journal is left.
test_appends_kept_fails_in_batch() {
	local steps

	step_dirs && steps=$(with_port "set $DIR/log; $appending") &&
		begin_batch && has_lines "$DIR/log" 1 && signal_batch USR1 && batch_exits 85 &&
		begin_batch && allow_step 2 && has_lines "$DIR/log" '1 2' && signal_batch KILL && batch_exits 137 &&
		left_running && ctl n1 down && goes_up n1 && all_alive && allow_step 3 &&
		port_is_taken keeping_batch_fails && begin_batch && batch_exits 7 &&
		on n1 grep 'log is cut back from 4 to 2 bytes' "$DIR/said" && has_lines "$DIR/log" '1 2 3'
}

test_appends_forgotten() {
	appended_on shared && put_down && ctl n1 down && goes_up n1 && all_alive && bring_back n1 &&
		restore_said 'no node knows what the process has appended' && put_down
}

# Another program has the job's output open, and goes on appending to it.
test_appends_live_writer() {
	ran_on '>>' || return
	as n1 sh -c 'exec >>"$0"; echo a; until [ -e "$1" ]; do sleep 0.2; done; echo b' "$DIR/out" "$STEP.4" &
	has_lines "$DIR/out" '1 2 a' && bring_back n1 && ends_with_7 && restore_said 'may be repeated'
	allow_step 4 && wait && restore_said 'may be repeated' && has_lines "$DIR/out" '1 2 a 2 3 b'
}

test_appends_open_forgotten() {
	ran_on '>>' && as n1 sh -c 'echo other >>"$0"' "$DIR/out" && ctl n1 down && goes_up n1 &&
		all_alive && bring_back n1 && ends_with_7 && restore_said 'out keeps 8 bytes.*may be repeated' &&
		has_lines "$DIR/out" '1 2 other 2 3'
}

# The job shares the open file with its caller, so the deputy appends for it.
test_appends_by_deputy() {
	local shell

	step_dirs || return
	as n1 sh -c 'exec >>"$0"; "$@"; exit 0' "$DIR/out" "$ctl" run --protect 1s --to n2 -- \
		sh -c "$steps" "$STEP" &
	shell=$!
	has_lines "$DIR/out" 1 && GPID=$(running_gpid) && is_saved && on n2 pkill -STOP -x continuum-prote &&
		as n1 sh -c 'echo other >>"$0"' "$DIR/out" && allow_step 2 && has_lines "$DIR/out" '1 other 2' &&
		lab crash n2 && boots n2 && protect_is "n1 running" && allow_step 3 && wait $shell &&
		has_lines "$DIR/out" '1 other 2 3'
}

# The job appends without a pause when its host crashes. Its entries need a while to reach home.
test_appends_crash() {
	local lines

	step_dirs && protected --to n2 -- sh -c 'i=0; until [ -e "$0.2" ]; do
		i=$((i + 1)); echo $i >>$1; done; exit 7' "$STEP" "$STEP.out" && says "$STEP.out" '^1$' &&
		is_saved && on n2 pkill -STOP -x continuum-prote && lab net n2 delay 200ms || return
	lines=$(wc -l <"$(here "$STEP.out")")
	says "$STEP.out" "^$((lines + 5))\$" && lab crash n2
	lab net n2 heal && boots n2 && protect_is "n1 running" && allow_step 2 &&
		ends_with_7 && awk '$0 != NR { print NR ": " $0; exit 1 }' "$(here "$STEP.out")"
}

# test_output_of_copy NODE: the first copy runs on NODE, and the second must not cut its output.
test_output_of_copy() {
	local first

	step_dirs && GPID=$(as n1 "$ctl" run -d -- bash -c "exec >$STEP.out; $steps" "$STEP") &&
		has_lines "$STEP.out" 1 && keep && put_down && allow_step 2 && bring_back "$1" --as-new &&
		first=$GPID && has_lines "$STEP.out" '1 2' && bring_back n1 --as-new && allow_step 3 &&
		ends_with_7 && GPID=$first && ends_with_7 && ! grep 'is cut back from' "$work/restore" &&
		restore_said 'another copy still runs'
}

# begin_appending OPTION...: as begin_batch.
begin_appending() {
	as n1 sh -c 'echo $$ >"$0/pid"; exec "$@" 2>>"$0/said"' "$DIR" \
		"$ctl" batch --state "$DIR/state" "$@" -- sh -c "$appending" "$STEP" "$DIR/out" &
	RUNNER=$!
}

running_gpid() { ctl n1 ps | awk '$NF == "sh" { print $1 }'; }

# The job is killed long after its last checkpoint, and then the node forgets the journal.
test_appends_batch() {
	step_dirs && begin_appending && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 &&
		allow_step 2 && begin_appending && has_lines "$DIR/out" '1 2' &&
		as n1 "$ctl" explain "$(running_gpid)" | grep -q pinned &&
		poll 60 as n1 grep -aqs "$DIR/out[^.]" "$DIR/state/continuum.appends" && signal_batch KILL &&
		batch_exits 137 && left_running && ctl n1 down && goes_up n1 && all_alive && allow_step 3 &&
		begin_appending && batch_exits 7 && has_lines "$DIR/out" '1 2 3' &&
		on n1 test ! -e "$DIR/state"
}

# A job that appends all the time is killed at random points.
test_appends_busy() {
	local round

	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'i=0; until [ -e "$0.2" ]; do
		i=$((i + 1)); echo $i >>$1; done; exit 7' "$STEP" "$DIR/out") && says "$DIR/out" '^1$' || return
	for round in 1 2 3; do keep $round && put_down && bring_back n1 || return; done
	allow_step 2 && ends_with_7 && on n1 awk '$0 != NR { print NR ": " $0; exit 1 }' "$DIR/out"
}

# The job holds a named pipe at its checkpoint. Its members open that by name, and so does a stranger
# in the last round. Each round ends with a restore of the one checkpoint.
test_named_pipe_shared() {
	local round

	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'mkfifo $1; exec 3<>$1; touch $0.0
		until [ -e $0.1 ]; do sleep 0.2; done; echo token >$1; read -r x <$1; touch $0.2
		sleep 300' "$STEP" "$DIR/pool") && reached_step 0 && keep || return
	for round in 1 2 3; do
		allow_step 1 && reached_step 2 || return
		((round < 3)) || as n1 sh -c 'echo task >$0' "$DIR/pool" || return
		put_down && rm "$(here "$STEP.1")" && bring_back n1 || return
		((round == 3)) || ! grep 'named pipe' "$work/restore" || return
	done
	restore_said 'has shared a named pipe' && put_down
}

appends_tests() {
	add debug "appends: a named pipe that is shared after the checkpoint" test_named_pipe_shared
	add - "appends: other changes are named if the journal is gone" test_other_changes
	add - "appends: a log that the job has rotated" test_rotated '>>'
	add - "appends: a log that a guest has rotated" test_rotated '>>' n2
	add - "appends: output that the job has replaced" test_rotated '>'
	add debug "appends: taken back" test_appends disk n1
	add debug "appends: of a guest" test_appends disk n1 n2
	add debug "appends: of a guest to a shared file, restored on another node" test_appends shared n2 n2
	add -     "appends: after a move" test_appends_after_move
	add -     "appends: those of other programs stay" test_appends_of_others
	add -     "appends: a file that was rewritten stays" test_appends_replaced
	add -     "appends: root's rights are not lent" test_appends_other_user
	add -     "appends: no link is followed" test_appends_link
	add -     "appends: a rewritten file with the same start stays" test_appends_same_start
	add -     "appends: those that have moved down are reported" test_appends_moved
	add -     "appends: those of a running copy stay" test_appends_two_copies
	add -     "appends: a program that has the output open keeps its lines" test_appends_live_writer
	add -     "appends: an open file stays if the journal is gone" test_appends_open_forgotten
	add slow  "appends: by the deputy, and the host crashes" test_appends_by_deputy
	add slow  "appends: the last one before a crash" test_appends_crash
	add -     "appends: the output of a running copy stays" test_output_of_copy n1
	add -     "appends: the output of a copy on another node stays" test_output_of_copy n2
	add -     "appends: --keep-output" test_appends_kept
	add debug "appends: a restore with --keep-output fails" test_appends_kept_fails
	add -     "appends: batch --keep-output fails" test_appends_kept_fails_in_batch
	add -     "appends: of a busy job" test_appends_busy
	add -     "appends: the journal is gone" test_appends_forgotten
	add -     "appends: batch keeps the journal" test_appends_batch
}
