# SPDX-License-Identifier: GPL-2.0
#
# Restores that are killed or refused while they put files back, and are tried again. The helpers
# are those of changes.sh and shortage.sh.

needs_strace() { command -v strace >/dev/null || { echo "strace is not installed"; return 4; }; }

# restore_until CALL N [SIGNAL]: a signal meets the Nth such call. Without that many, it sets GPID.
restore_until() {
	local said

	said=$(as n1 strace -qq -o /dev/null -e "trace=$1" -e "inject=$1:signal=${3:-KILL}:when=$2" \
		"$ctl" restore -d "$IMAGE" 2>"$work/restore") && GPID=$said
}

killed_at() {
	restore_until "$@"
	[ $? -gt 128 ] || { echo "not killed at $*: $(cat "$work/restore")"; return 1; }
}

# restore_with_kills STRIDE: kill up to 40 restores, each within its first STRIDE calls of one kind.
restore_with_kills() {
	local calls=(fchownat pwrite64 utimensat pwrite64 ftruncate pwrite64 chmod pwrite64) call at kills

	for ((kills = 0; kills < 40; kills++)); do
		call=${calls[kills % 8]} at=$((RANDOM % 2 + 1))
		[ "$call" != pwrite64 ] || at=$((RANDOM % $1 + 2))
		echo -n "$call:$at "
		restore_until "$call" $at && { [ $kills -ge 4 ]; return; }
		[ $? = 137 ] || { cat "$work/restore"; return 1; }
	done
	bring_back n1
}

has_no_progress() { ! on n1 find /dev/shm /run/continuum -name '*undo*' -newer "$IMAGE" | grep .; }

# test_interrupted STRIDE PLACE CASE...
test_interrupted() {
	needs_strace && changed_on "$2" n1 "${@:3}" && put_down && allow_step 4 && restore_with_kills "$1" &&
		changes_end && has_plain_result "${@:3}" && has_no_progress
}

# As in a shutdown: the restore gets SIGTERM, and the record of its progress is lost.
test_terminated_restore() {
	needs_strace && changed_on tmp n1 tree && put_down && allow_step 4 && killed_at fchownat 2 TERM &&
		on n1 sh -c 'rm -f /dev/shm/continuum-undo.*' && bring_back n1 && changes_end &&
		has_plain_result tree
}

# A file "in" stops the undo of the second step, just after it has exchanged two others again.
before_swaps='echo a >a; echo b >b; echo >in; swap() { mv a c; mv b a; cp c b; rm c; }'
swaps='swap; rm in; swap; swap'

resumes_swaps() {
	as n1 rm "$DIR/in" && bring_back n1 && ends_with_7 && has_lines "$DIR/a" b && has_lines "$DIR/b" a
}

test_refused_halfway() {
	changes_dirs tmp && two_steps "$before_swaps" "$swaps" && allow_step 2 && ends_with_7 &&
		as n1 touch "$DIR/in" && refused n1 'in cannot be put back.*has its name' "$IMAGE" && resumes_swaps
}

# The first restore comes before the mount. The second one must still take the increment back.
test_restore_before_mount() {
	local real

	changes_dirs shared && real=$DIR && DIR=/local/mounted.$count &&
		on n1 sh -c 'mkdir "$1" && mount --bind "$0" "$1"' "$real" "$DIR" &&
		two_steps 'echo 1 >count' 'read -r n <count; echo $((n + 1)) >count' && allow_step 2 &&
		ends_with_7 && poll 30 on n1 umount "$DIR" && refused n1 'shared file system is not mounted' --force "$IMAGE" &&
		on n1 mount --bind "$real" "$DIR" && bring_back n1 && ends_with_7 &&
		has_lines "$DIR/count" 2 && poll 30 on n1 umount "$DIR"
}

test_given_up_halfway() {
	changes_dirs tmp && protected --to n2 -- bash -c "cd $DIR; $before_swaps; echo 1
		until [ -e $STEP.2 ]; do sleep 0.2; done; $swaps; echo 2
		until [ -e $STEP.3 ]; do sleep 0.2; done; exit 7" && becomes 60 1 logged_lines && is_saved &&
		on n2 pkill -STOP -x continuum-prote && allow_step 2 && becomes 60 '1 2' logged_lines &&
		as n1 touch "$DIR/in" && lab crash n2 && allow_step 3 && boots n2 &&
		told_problem 'not restarted.*has its name' && IMAGE=/var/lib/continuum/$GPID.checkpoint &&
		resumes_swaps
}

test_crash_halfway() {
	needs_disks && step_dirs || return
	local job=(bash -c "cd $DIR; $before_swaps; touch $STEP.1; until [ -e $STEP.2 ]; do sleep 0.2; done
		$swaps; touch $STEP.3; until [ -e $STEP.4 ]; do sleep 0.2; done")

	begin_batch_of "${job[@]}" && reached_step 1 && signal_batch USR1 && batch_exits 85 &&
		begin_batch_of "${job[@]}" && allow_step 2 && reached_step 3 && signal_batch KILL &&
		batch_exits 137 && left_running && allow_step 4 && as n1 touch "$DIR/in" &&
		begin_batch_of "${job[@]}" && batch_exits 125 && as n1 rm "$DIR/in" && lab crash n1 && boots n1 &&
		begin_batch_of "${job[@]}" && batch_exits 125 && on n1 grep 'only in part' "$DIR/said"
}

# test_written_between COMMANDS
test_written_between() {
	local cause='count cannot be put back.*another program'

	step_dirs && two_steps 'echo 0 >count; echo >in; up() { echo $(($(<count) + 1)) >count; }' "$1" &&
		allow_step 2 && ends_with_7 && as n1 touch "$DIR/in" && refused n1 'has its name' "$IMAGE" &&
		as n1 rm "$DIR/in" && as n1 sh -c 'echo other >"$0"' "$DIR/count" && refused n1 "$cause" "$IMAGE" &&
		refused n1 "$cause" "$IMAGE" && has_lines "$DIR/count" other
}

# The first attempt finishes "count". The file system of "small/count" is mounted only afterwards.
mounted_between() {
	two_steps 'echo 0 | tee count >small/count; echo >in' \
		'rm in; for f in count small/count; do echo $(($(<$f) + 1)) >$f; done' && allow_step 2 &&
		ends_with_7 && as n1 touch "$DIR/in" && poll 30 on n1 umount "$DIR/small" &&
		refused n1 'has its name' "$IMAGE" && on n1 mount -o loop "$DIR/disk" "$DIR/small" &&
		as n1 rm "$DIR/in" && bring_back n1 && ends_with_7 && has_lines "$DIR/small/count" 1
}

test_half_file_removed() {
	needs_strace && step_dirs && two_steps 'seq 100000 >in' 'seq 100000 | cmp - in && rm in || exit' &&
		allow_step 2 && ends_with_7 && killed_at pwrite64 16 &&
		as n1 sh -c '[ -s $0 ] && ! seq 100000 | cmp -s - $0 && rm $0' "$DIR/in" && bring_back n1 && ends_with_7
}

# test_interrupted_move CALL N: another program's lines move down, in ten pieces.
test_interrupted_move() {
	needs_strace && step_dirs && two_steps 'echo first >>out' 'echo second >>out' && allow_step 2 &&
		ends_with_7 && as n1 sh -c 'seq 100000 >>"$0"' "$DIR/out" && killed_at "$@" && bring_back n1 &&
		ends_with_7 && cmp <(on n1 cat "$DIR/out") <(echo first; seq 100000; echo second)
}

# The mapped file is gone, and the restore is killed before it writes the contents.
test_interrupted_filling() {
	needs_strace && changes_dirs disk &&
		GPID=$(as n1 "$ctl" run -d -- "$changes" work "$DIR" "$STEP" mapped) && reached_step 1 && keep &&
		put_down && as n1 rm "$DIR/mapped" && allow_step 2 && allow_step 4 && killed_at pwrite64 1 &&
		bring_back n1 && changes_end && has_plain_result mapped
}

# sweep_faults CALL STRIDE: each STRIDEth such call fails in one restore, which may then refuse.
sweep_faults() {
	local at=$((RANDOM % $2 + 1)) state='cd $0; grep -r "" . | sort | xargs' saved now

	needs_strace && step_dirs && as n1 sh -c 'cd $0; for f in log open count gone old; do echo $f >$f; done' "$DIR" &&
		saved=$(on n1 sh -c "$state" "$DIR") &&
		two_steps 'exec 3>>open' 'echo 2 >>log; echo 2 >&3; echo 2 1<>count; rm gone; mv old new; echo >made' &&
		allow_step 2 && ends_with_7 || return
	for ((; ; at += $2)); do
		GPID=$(as n1 strace -o "$STEP.calls" -e "trace=$1" -e "inject=$1:error=EIO:when=$at" \
			"$ctl" restore -d --suspended "$IMAGE" 2>"$work/restore") || bring_back n1 --suspended &&
			now=$(on n1 sh -c "$state" "$DIR") && [ "$now" = "$saved" ] &&
			as n1 "$ctl" resume "$GPID" >/dev/null && ends_with_7 ||
			{ grep INJECTED "$(here "$STEP.calls")"; cat "$work/restore"; echo "call $at: ${now:-}"; return 1; }
		grep -q INJECTED "$(here "$STEP.calls")" || { [ $at -gt "$2" ]; return; }
	done
}

# The job is killed, and from then on the state directory gives errors.
test_batch_io_error() {
	local tracer

	needs_strace && step_dirs || return
	local job=(sh -c "touch $STEP.1; until [ -e $STEP.2 ]; do sleep 0.2; done; touch $STEP.3
		until [ -e $STEP.4 ]; do sleep 0.2; done; kill -KILL \$\$")

	begin_batch_of "${job[@]}" && reached_step 1 && signal_batch USR1 && batch_exits 85 &&
		begin_batch_of "${job[@]}" && allow_step 2 && reached_step 3 || return
	on n1 sh -c 'exec strace -o /dev/null -e inject=/^faccessat:error=EIO -p "$(cat "$0/pid")"' "$DIR" &
	tracer=$!
	poll 30 on n1 sh -c 'grep -q "^TracerPid:.[1-9]" "/proc/$(cat "$0/pid")/status"' "$DIR" &&
		allow_step 4 && batch_exits 137 && wait $tracer && on n1 ls "$DIR/state/continuum.checkpoint"
}

interrupted_tests() {
	add gate "interrupted: a restore is refused halfway" test_refused_halfway
	add -    "interrupted: another program writes to a file that is not back yet" \
		test_written_between 'up; rm in; echo >new'
	add -    "interrupted: another program writes to a file that is back" test_written_between 'rm in; up'
	add -    "interrupted: a file system is mounted late" on_small_disk mounted_between
	add -    "interrupted: while another program's appends move" test_interrupted_move pwrite64 6
	add -    "interrupted: while a file is made again" test_interrupted_filling
	add -    "interrupted: the user removes half a file" test_half_file_removed
	add slow "interrupted: a restart is given up halfway" test_given_up_halfway
	add - "interrupted: a restore before its file system is mounted" test_restore_before_mount
	add slow "interrupted: the node of a batch job crashes halfway" test_crash_halfway
	add -    "interrupted: by SIGTERM" test_terminated_restore
	add slow "interrupted: many times" test_interrupted 40 disk
	add slow "interrupted: many times, after random calls" test_interrupted 30 disk at_random
	add slow "interrupted: many times, in /tmp" test_interrupted 40 tmp
	add slow "interrupted: many times, with shared files" test_interrupted 20 shared PORTABLE
	add slow "interrupted: by an I/O error in a lookup" sweep_faults openat2 "${STRIDE:-4}"
	add slow "interrupted: by an I/O error in stat" sweep_faults newfstatat "${STRIDE:-4}"
	add slow "interrupted: by an I/O error in statx" sweep_faults statx 1
	add slow "interrupted: by an I/O error in open" sweep_faults openat "${STRIDE:-4}"
	add slow "interrupted: by an I/O error in a read" sweep_faults pread64 "${STRIDE:-4}"
	add -    "interrupted: batch keeps its state after an I/O error" test_batch_io_error
}
