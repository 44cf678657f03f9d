# SPDX-License-Identifier: GPL-2.0
#
# The files of a restored process, and the batch command. The helpers are those of checkpoint.sh.

# This script prints 1, 2 and 3. Before the last two, it waits for the files $0.2 and $0.3.
steps='echo 1; for i in 2 3; do until [ -e "$0.$i" ]; do sleep 0.2; done; echo $i; done; exit 7'

# Sets DIR, a directory of the user on n1's disk, and STEP, the $0 of $steps.
step_dirs() {
	DIR=/local/steps.$count STEP=$SHARED/step.$count
	on n1 install -d -o "$USER" "$DIR"
}

allow_step() { touch "$(here "$STEP.$1")"; }
lines_of() { on n1 sh -c 'cat "$0" 2>/dev/null' "$1" | xargs; }
has_lines() { becomes 60 "$2" lines_of "$1"; }
restore_said() { grep -E "$1" "$work/restore" || { cat "$work/restore"; return 1; }; }

ends_with_7() {
	local status

	as n1 "$ctl" wait "$GPID"
	status=$?
	((status == 7)) || { echo "wait ended with $status, not 7 (124 is the test's time limit)"; return 1; }
}

# ran_on REDIRECTION [NODE]: the job was saved after "1", on NODE, and killed after "2".
ran_on() {
	step_dirs && GPID=$(as n1 "$ctl" run -d -- bash -c "exec $1$DIR/out; $steps" "$STEP") &&
		has_lines "$DIR/out" 1 && { [ -z "${2:-}" ] || move "$2"; } && keep && allow_step 2 &&
		has_lines "$DIR/out" '1 2' && put_down && allow_step 3
}

test_output_cut() {
	ran_on "$@" && as n1 sh -c 'echo other >>"$0"' "$DIR/out" && bring_back n1 && ends_with_7 || return
	if [ "$1" = '>>' ]; then
		has_lines "$DIR/out" '1 other 2 3' && restore_said "$DIR/out loses the 2 bytes" &&
			has_lines "$(sed -n 's/.*its old end is in //p' "$work/restore")" '2 other'
	else
		has_lines "$DIR/out" '1 2 3' && restore_said "$DIR/out is cut back from 10 to 2 bytes" &&
			has_lines "$(sed -n 's/.*the rest is in //p' "$work/restore")" '2 other'
	fi
}

# The job has written its slice of a file. Another program writes a later one, of 17 MiB.
slice='exec 3<>"$0.slices"; printf A >&3; echo 1; until [ -e "$1.2" ]; do sleep 0.2; done
	printf B >&3; echo 2; until [ -e "$1.3" ]; do sleep 0.2; done; printf C >&3; exit 7'

writes_slice() { as n1 sh -c 'yes | head -c 17M | dd of="$0" bs=1M seek=1 conv=notrunc status=none' "$DIR/a.slices"; }
has_slices() { on n1 sh -c '[ "$(head -c 3 "$0")" = ABC ] && [ "$(stat -c %s "$0")" = 18874368 ]' "$DIR/a.slices"; }

# test_slice STEPS: these take place between the checkpoint and the end of the job.
test_slice() {
	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c "$slice" "$DIR/a" "$STEP") &&
		becomes 60 1 logged_lines && keep && eval "$1" && put_down && allow_step 2 && allow_step 3 &&
		bring_back n1 && ends_with_7 && has_slices && restore_said 'slices is not cut back'
}

# The shell has the caller's output only as fd 10, and the caller writes to it between two runs.
test_batch_hidden_output() {
	step_dirs || return
	as n1 sh -c 'd=$1; shift; { until sh -c "echo \$\$ >$d/pid; exec \"\$@\"" sh "$@"; do echo retry; done; } >"$d/out" 2>&1' \
		sh "$DIR" "$ctl" batch --state "$DIR/state" -- sh -c 'echo 1
		{ echo ready; until [ -e "$0.2" ]; do sleep 0.2; done; } >"$1" 2>&1; echo 2' "$STEP" "$DIR/res" &
	RUNNER=$!
	has_lines "$DIR/res" ready && signal_batch USR1 && poll 60 on n1 test -e "$DIR/state/continuum.checkpoint" &&
		allow_step 2 && batch_exits 0 && has_lines "$DIR/out" '1 2'
}

# Like mpirun, the job catches the signal and exits with 1.
test_batch_hangup() {
	local steps="trap 'exit 1' HUP; $steps"

	step_dirs && begin_batch --every 1s && poll 60 on n1 test -e "$DIR/state/continuum.checkpoint" &&
		signal_batch HUP && batch_exits 1 && allow_step 2 && allow_step 3 && begin_batch &&
		batch_exits 7 && has_lines "$DIR/out" '1 2 3'
}

test_batch_slice() {
	local steps="exec sh -c '$slice' /local/steps.$count/a \"\$0\""

	step_dirs && begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 &&
		writes_slice && allow_step 2 && allow_step 3 && begin_batch && batch_exits 7 && has_slices
}

test_output_kept() {
	ran_on '>>' && bring_back n1 --keep-output && ends_with_7 && has_lines "$DIR/out" '1 2 2 3' &&
		as n1 truncate -s 1 "$DIR/out" && refused n1 "$DIR/out has shrunk from 2 to 1" "$IMAGE"
}

# The user replaces the output by a link to a file of root's. Root's restore does not cut that.
test_output_rights() {
	on n1 sh -c 'seq 5 >"$0"' "/tmp/roots.$count" && ran_on '>>' &&
		on n1 cp "$IMAGE" "/tmp/image.$count" && as n1 ln -sf "/tmp/roots.$count" "$DIR/out" &&
		USER=root refused n1 'denied' "/tmp/image.$count" && has_lines "/tmp/roots.$count" '1 2 3 4 5'
}

logged_lines() { as n1 "$ctl" logs "$GPID" | xargs; }

test_log_cut() {
	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c "$steps" "$STEP") && becomes 60 1 logged_lines &&
		{ [ -z "${1:-}" ] || move "$1"; } && keep && allow_step 2 && becomes 60 '1 2' logged_lines &&
		put_down && allow_step 3 && bring_back n1 && ends_with_7 && becomes 10 '1 2 3' logged_lines
}

# The shell has its log only under other descriptors. The rest goes to the caller of the restore.
test_log_aside() {
	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c '{ :>$0.1; until [ -e $0.2 ]; do sleep 0.2; done; } \
		>/dev/null 2>&1; echo rest' "$STEP") && reached_step 1 && keep && put_down && allow_step 2 &&
		[ "$(as n1 "$ctl" restore "$IMAGE")" = rest ]
}

# A database is written in place, so it is not cut.
test_written_in_place() {
	step_dirs && start_after "echo old >$DIR/db; exec 3<>$DIR/db" && keep && put_down &&
		as n1 sh -c 'echo newer >"$0"' "$DIR/db" && bring_back n1 &&
		restore_said "$DIR/db has been changed" && has_lines "$DIR/db" newer && stop
}

test_input_at_home() {
	step_dirs && as n1 sh -c 'echo old >"$0"' "$DIR/in" &&
		GPID=$(as n1 "$ctl" run -d --fs host -- sh -c "exec 3<$DIR/in; $steps" "$STEP") &&
		becomes 60 1 logged_lines && move n2 && keep && put_down && bring_back n1 && put_down &&
		as n1 sh -c 'echo new >"$0"' "$DIR/in" && refused n1 "$DIR/in" "$IMAGE"
}

test_cannot_reopen() {
	step_dirs && start_after "exec 3>$DIR/file" && on n1 chown root "$DIR/file" &&
		as n1 "$ctl" set "$GPID" pin on && no_checkpoint 'fd 3.*may not open again' &&
		home_would_leave 'fd 3.*may not open again' && stop
}

# A restore could not reach the job's file, or its working directory.
test_closed_directory() {
	step_dirs && start_after "mkdir -p $DIR/a/b; exec 3>$DIR/a/b/file; chmod 0 $DIR/a" &&
		no_checkpoint 'fd 3.*may not open again' && stop && as n1 chmod 700 "$DIR/a" && rm "$(here "$STOP")" &&
		: >"$(here "$OUT")" && start_after "cd $DIR/a/b; chmod 0 .." && no_checkpoint 'working directory' && stop
}

# Another program appends to the job's input, as it may while a node stops and boots.
test_input_grows() {
	step_dirs && start_after "echo 1 >$DIR/input; exec 3<$DIR/input" && keep && put_down &&
		as n1 sh -c 'echo 2 >>"$0"' "$DIR/input" && refused n1 'input: .*changed.*--keep-output' "$IMAGE" &&
		bring_back n1 --keep-output && restore_said 'input has been changed' && put_down &&
		as n1 sed -i s/1/3/ "$DIR/input" && refused n1 'input: another file' --keep-output "$IMAGE"
}

# The paths of its inputs have more than 256 KiB together.
test_many_inputs() {
	local deep

	step_dirs && deep=$DIR$(printf '/%0200d' {1..15}) && GPID=$(as n1 "$ctl" run -d -- bash -c 'mkdir -p $1
		for i in {1..100}; do echo 1 >$1/$i; exec {fd}<$1/$i; done; touch "$0.1"; exec sleep 1000' \
		"$STEP" "$deep") && reached_step 1 && keep && put_down && bring_back n1 && put_down &&
		as n1 sed -i s/1/22/ "$deep/100" && refused n1 "file $DIR/" "$IMAGE"
}

# roots_output MODE COMMAND...: like systemd, root opens the output of the user's COMMAND. The file has
# MODE, and only root can enter its directory unless MODE is 644.
roots_output() {
	on n1 sh -c 'install -d -m "$([ "$1" = 644 ] && echo 755 || echo 700)" "$0" && : >"$0/out" &&
		chmod "$1" "$0/out" && shift && exec setpriv --clear-groups --regid nogroup "$@" >>"$0/out"' \
		"$DIR.root" "$1" --reuid "$USER" "${@:2}"
}

# test_inherited_output MODE NODE: the restored job writes to the output of the restore instead.
test_inherited_output() {
	local runner before

	step_dirs && before=$(ctl n1 ps | awk '{ print $1 }') || return
	roots_output "$1" "$ctl" run --to "$2" -- sh -c "$steps" "$STEP" &
	runner=$!
	has_lines "$DIR.root/out" 1 && GPID=$(ctl n1 ps | awk '{ print $1 }' | grep -vxF "$before") &&
		keep && put_down && allow_step 2 && allow_step 3 || return
	wait "$runner"
	[ "$(as n1 "$ctl" restore "$IMAGE" | xargs)" = '2 3' ]
}

# test_read_only_output [NODE]: like cp and git, the job writes to files that are read-only.
test_read_only_output() {
	step_dirs && GPID=$(as n1 "$ctl" run -d -- bash -c \
		"umask 222; exec 3>$DIR/out 4<>$DIR/db; { $steps; } | while read -r n; do
			echo \$n >&4; echo \$n >&3; done; exit 7" "$STEP") &&
		has_lines "$DIR/out" 1 && { [ -z "${1:-}" ] || move "$1"; } && keep && allow_step 2 &&
		has_lines "$DIR/out" '1 2' && put_down && allow_step 3 && bring_back n1 && ends_with_7 &&
		has_lines "$DIR/out" '1 2 3' && has_lines "$DIR/db" '1 2 3' &&
		[ "$(on n1 stat -c %a "$DIR/out" "$DIR/db" | xargs)" = '444 444' ]
}

# The job is a script on its home's disk, has files of /proc/self open, and is saved abroad.
test_script_abroad() {
	step_dirs && as n1 sh -c 'echo "$1" >"$0"' "$DIR/script" \
		"exec >$DIR/out 3</proc/self 4</proc/self/status 5>>$DIR/out; ${steps//\$0/$STEP}" &&
		GPID=$(as n1 "$ctl" run -d -- bash "$DIR/script") && has_lines "$DIR/out" 1 && move n2 &&
		keep && put_down && allow_step 2 && allow_step 3 && bring_back n1 && ends_with_7 &&
		has_lines "$DIR/out" '1 2 3'
}

# A library is replaced by one of the same size and time. A shared temporary file is removed.
test_mapped_files() {
	local program='import mmap, os, sys, time
os.chdir(sys.argv[1]); os.mkdir("tmp")
for name in "library", "tmp/shared":
    with open(name, "wb") as f: f.write(b"old\n" * 2048)
with open("library", "rb") as f: library = mmap.mmap(f.fileno(), 0, mmap.MAP_PRIVATE, mmap.PROT_READ)
with open("tmp/shared", "r+b") as f: shared = mmap.mmap(f.fileno(), 0)
shared[:4] = b"set\n"; print(1, flush=True)
while not os.path.exists(sys.argv[2]): time.sleep(0.2)
shared[4:8] = b"new\n"
print((library[-4:] + open("tmp/shared", "rb").read(12)).decode()); sys.exit(7)'

	step_dirs && GPID=$(as n1 "$ctl" run -d -- python3 -c "$program" "$DIR" "$STEP.2") &&
		becomes 90 1 logged_lines && { [ -z "${1:-}" ] || move "$1"; } && keep && put_down &&
		as n1 sh -c 'cd "$0" && rm -r tmp && sed s/old/bad/ library >new && touch -r library new &&
			mv new library' "$DIR" &&
		allow_step 2 && bring_back n1 && ends_with_7 && becomes 10 '1 old set new old' logged_lines
}

# test_named_semaphore [before|after]: the job moves to n2 before or after it creates the semaphore.
# A child opens it by its name after the restore, and must find the same one.
test_named_semaphore() {
	local program='import ctypes, os, sys, time
libc = ctypes.CDLL(None); libc.sem_open.restype = ctypes.c_void_p
name = sys.argv[2].encode(); value = ctypes.c_int()
def step(n):
    print(n - 1, flush=True)
    while not os.path.exists(f"{sys.argv[1]}.{n}"): time.sleep(0.2)
step(2); made = ctypes.c_void_p(libc.sem_open(name, os.O_CREAT | os.O_EXCL, 0o600, 1))
libc.sem_post(made); step(3)
os.spawnlp(os.P_WAIT, "python3", "python3", "-c", f"""import ctypes
libc = ctypes.CDLL(None); libc.sem_open.restype = ctypes.c_void_p
libc.sem_post(ctypes.c_void_p(libc.sem_open({name}, 0)))""")
libc.sem_getvalue(made, ctypes.byref(value)); print(value.value); libc.sem_unlink(name); sys.exit(7)'

	step_dirs && GPID=$(as n1 "$ctl" run -d -- python3 -c "$program" "$STEP" "/named.$count") &&
		becomes 90 1 logged_lines && { [ "${1:-}" != before ] || move n2; } && allow_step 2 &&
		becomes 60 '1 2' logged_lines && { [ "${1:-}" != after ] || move n2; } && keep && put_down &&
		{ [ -z "${1:-}" ] || as n1 rm "/dev/shm/sem.named.$count"; } && allow_step 3 &&
		bring_back n1 && ends_with_7 && becomes 10 '1 2 3' logged_lines
}

# The job has half of the node's memory.
test_large_image() {
	start ballast "$(on n1 awk '/^MemTotal/ { print int($2 / 1024 / 2) }' /proc/meminfo)" &&
		IMAGE=$SHARED/large.$count && as n1 "$ctl" checkpoint --kill "$GPID" "$IMAGE" &&
		zstd -qt "$(here "$IMAGE")" && bring_back n1 && rm "$(here "$IMAGE")" && stop
}

# Like find, the job keeps opening directories. Its shared files make the checkpoint wait meanwhile.
test_changing_directories() {
	local program='$| = 1; chdir shift; mkdir $_ for 0 .. 499;
		open($files[$_], ">", "$ARGV[0].$_") for 0 .. 19; print "1\n";
		for (;;) { opendir(my $next, $i++ % 500); $held = $next }'

	step_dirs && GPID=$(as n1 "$ctl" run -d -- perl -e "$program" "$DIR" "$STEP") &&
		becomes 60 1 logged_lines && keep && keep && keep && put_down && bring_back n1 && put_down
}

# ---- batch ----

# begin_batch [OPTION...]: start $steps under "batch". Sets RUNNER, the pid of the lab's command.
begin_batch() {
	as n1 sh -c 'echo $$ >"$0/pid"; exec "$@" >>"$0/out" 2>>"$0/said"' "$DIR" \
		"$ctl" batch --state "$DIR/state" "$@" -- sh -c "$steps" "$STEP" &
	RUNNER=$!
}

signal_batch() { as n1 sh -c 'kill -"$1" "$(cat "$0/pid")"' "$DIR" "$1"; }

batch_exits() {
	local status=0

	wait "$RUNNER" || status=$?
	[ $status = "$1" ] || { echo "exit status $status, not $1: $(lines_of "$DIR/said")"; return 1; }
}

# batch_refused PATTERN COMMAND...
batch_refused() {
	as n1 "$ctl" batch --state "$DIR/state" -- "${@:2}" 2>"$work/said"
	[ $? = 125 ] && grep "$1" "$work/said" || { cat "$work/said"; return 1; }
}

# systemd signals a whole unit, and the job catches the signal. It must not be saved in that state.
test_batch_unit_stopped() {
	local group=/sys/fs/cgroup/batch.$count
	local steps='trap "stop=1" TERM; echo 1; until [ -e "$0.2" ]; do sleep 0.2; done
		[ -z "$stop" ] || exit 0; echo 2; exit 7'

	step_dirs && begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 &&
		on n1 mkdir "$group" || return
	on n1 sh -c 'echo $$ >"$0/cgroup.procs"; d=$1; echo $$ >"$d/pid"; shift
		exec "$@" >>"$d/out" 2>>"$d/said"' \
		"$group" "$DIR" setpriv --reuid "$USER" --regid nogroup --init-groups \
		"$ctl" batch --state "$DIR/state" -- sh -c "$steps" "$STEP" &
	RUNNER=$!
	poll 60 eval '[[ $(ctl n1 ps) == *running* ]]' &&
		on n1 sh -c 'kill $(find "$0" -name cgroup.procs -exec cat {} + | grep -vx "$(cat "$1")"); kill "$(cat "$1")"' \
			"$group" "$DIR/pid" &&
		poll 60 on n1 grep -q 'has just got SIGTERM' "$DIR/said"
	local status=$?
	allow_step 2 && batch_exits 85 && begin_batch && batch_exits 7 && has_lines "$DIR/out" '1 2' &&
		poll 20 on n1 rmdir "$group" && return $status
}

test_batch() {
	step_dirs && begin_batch && has_lines "$DIR/out" 1 && batch_refused 'in use' true &&
		signal_batch USR1 && batch_exits 85 && batch_refused 'another command' true || return
	# What another program appends between two runs stays.
	as n1 sh -c 'echo other >>"$0"' "$DIR/out" && allow_step 2 && begin_batch &&
		has_lines "$DIR/out" '1 other 2' && signal_batch TERM && batch_exits 85 &&
		allow_step 3 && begin_batch && batch_exits 7 && has_lines "$DIR/out" '1 other 2 3' &&
		has_lines "$DIR/said" '' && on n1 test ! -e "$DIR/state"
}

# SIGTERM reaches only the command, while the job waits for another one and cannot be saved.
test_batch_finishes_after_term() {
	local steps="$ctl run -- sh -c 'echo 1; until [ -e \$0.2 ]; do sleep 0.2; done' \$0; echo 2"

	step_dirs && begin_batch && has_lines "$DIR/out" 1 && signal_batch TERM &&
		poll 30 on n1 grep -q 'not saved' "$DIR/said" && allow_step 2 && batch_exits 0 &&
		has_lines "$DIR/out" '1 2' && on n1 test ! -e "$DIR/state"
}

# The job cannot be saved, ignores the SIGTERM that it then gets, and finishes. Slurm requeues it.
test_batch_ignores_term() {
	local steps='trap "" TERM; exec 9</proc/self/ns/uts; echo 1; until [ -e $0.2 ]; do sleep 0.2; done; echo 2'
	local ctl=$ctl

	step_dirs && as n1 sh -c 'printf "#!/bin/sh\nSLURM_JOB_ID=1 exec $1 \"\$@\"" >$0; chmod +x $0' "$DIR/ctl" "$ctl" || return
	ctl=$DIR/ctl
	begin_batch && has_lines "$DIR/out" 1 && signal_batch TERM && sleep $((20 * SLOW)) && allow_step 2 &&
		batch_exits 0 && begin_batch && batch_exits 0 && has_lines "$DIR/out" '1 2'
}

# SIGTERM ends a resume before the job has run. The state must still say that the job was stopped.
test_batch_resume_interrupted() {
	local steps="x=\$(head -c 20M /dev/urandom | base64); $steps"

	step_dirs && begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 || return
	as n1 bash -c 'set -m; "$@" >>"$0/out" 2>>"$0/said" &
		until read -r child _ </proc/$!/task/$!/children; [ "$child" ] && [ ! -e "$0/state/continuum.stopped" ]; do :; done
		sleep 0.1; kill -TERM -- -$!; wait' "$DIR" "$ctl" batch --state "$DIR/state" -- sh -c "$steps" "$STEP" &&
		on n1 test -e "$DIR/state/continuum.stopped" && allow_step 2 && allow_step 3 && begin_batch &&
		batch_exits 7 && has_lines "$DIR/out" '1 2 3'
}

# A purge of old files takes none that a resume needs.
test_batch_state_purged() {
	step_dirs && begin_batch && has_lines "$DIR/out" 1 && as n1 sh -c 'touch -d "90 days ago" "$0"/state/*' "$DIR" &&
		signal_batch USR1 && batch_exits 85 && as n1 find "$DIR/state" -type f -mtime +30 -delete &&
		allow_step 2 && allow_step 3 && begin_batch && batch_exits 7 && has_lines "$DIR/out" '1 2 3'
}

boots_empty() { ctl n1 down && on n1 sh -c 'rm -r /var/lib/continuum/* && sync' && lab crash n1 && boots n1; }

# A node without a disk gives the job's GPID to the next job of the same user.
test_batch_gpid_reused() {
	local first

	needs_disks && boots_empty && step_dirs && begin_batch && has_lines "$DIR/out" 1 &&
		first=$(ctl n1 ps | awk 'NR == 2 { print $1 }') && signal_batch USR1 && batch_exits 85 &&
		boots_empty && GPID=$(as n1 "$ctl" run -d -- sleep 600) || return
	[ "$GPID" = "$first" ] || { echo "the new job is $GPID, not $first"; return 1; }
	allow_step 2 && allow_step 3 && begin_batch && batch_exits 7 && has_lines "$DIR/out" '1 2 3' && put_down
}

# As after "git clean". A resume would refuse the checkpoint, so the job must not be ended.
test_batch_state_removed() {
	step_dirs && begin_batch && has_lines "$DIR/out" 1 && as n1 rm "$DIR/state/continuum.command" &&
		signal_batch USR1 && poll 30 on n1 grep 'not saved: files in .* have been removed' "$DIR/said" &&
		allow_step 2 && allow_step 3 && batch_exits 7
}

# shared_batch NODE: run a job whose state and output are on 9p, where each node has its own locks.
shared_batch() {
	as "$1" sh -c 'echo $$ >"$0/pid.$1"; shift; exec "$@" >>"$0/out"' "$DIR" "$1" \
		"$ctl" batch --state "$DIR/state" -- sh -c "$steps" "$STEP"
}

# second_batch STATUS PATTERN
second_batch() {
	shared_batch n2 2>"$work/said"
	[ $? = "$1" ] && grep "$2" "$work/said" || { cat "$work/said"; return 1; }
}

# The job runs on while its command is stopped. The command has replaced its killed child before.
test_batch_stopped_owner() {
	step_dirs && DIR=$SHARED/batch.$count && as n1 mkdir "$DIR" || return
	shared_batch n1 &
	RUNNER=$!
	has_lines "$DIR/out" 1 || return
	! as n1 pkill -KILL -x continuum-owner || poll 30 as n1 pgrep -r S -x continuum-owner || return
	as n1 pkill -STOP -x continuumctl && LIMIT=$((60 * SLOW)) second_batch 125 'in use by a batch command on n1'
	local status=$?
	as n1 pkill -CONT -x continuumctl && allow_step 2 && allow_step 3 && batch_exits 7 &&
		has_lines "$DIR/out" '1 2 3' && return $status
}

# A command that has been silent finds a successor, and ends together with its job.
test_batch_replaced_owner() {
	local successor

	step_dirs && DIR=$SHARED/batch.$count && as n1 mkdir "$DIR" || return
	shared_batch n1 2>"$work/first" &
	RUNNER=$!
	has_lines "$DIR/out" 1 && as n1 pkill -STOP -x continuum-owner || return
	second_batch 7 'starts again' &
	successor=$!
	has_lines "$DIR/out" '1 1' && as n1 pkill -CONT -x continuum-owner && batch_exits 137 &&
		grep 'has taken the job over' "$work/first" && poll 60 fails on n1 pgrep -u "$USER" -x sh &&
		allow_step 2 && allow_step 3 && wait $successor && has_lines "$DIR/out" '1 1 2 3'
}

# The job's tidying removes the locked file.
test_batch_lock_removed() {
	local steps="find /local/steps.$count/state -type f -empty -delete; $steps"

	step_dirs && begin_batch --every 1s && has_lines "$DIR/out" 1 &&
		poll 60 on n1 test -e "$DIR/state/continuum.checkpoint" &&
		batch_refused 'in use by a batch command on n1' sh -c "$steps" "$STEP" &&
		allow_step 2 && allow_step 3 && batch_exits 7 && has_lines "$DIR/out" '1 2 3'
}

# test_batch_copied_back COPY: the job copies the state out on n1, and back when it has resumed on n2.
# It then changes a file, and n2 crashes.
test_batch_copied_back() {
	local steps="await() { echo \$1; until [ -e \$0.\$1 ]; do sleep 0.2; done; }
		await 1; $1 \$0.dir/state/. \$0.copy; await 2; await 3; echo a >>\$0.sum; $1 \$0.copy/. \$0.dir/state
		await 4; echo b >>\$0.sum; await 5; cat \$0.sum; exit 7"

	needs_disks && step_dirs || return
	DIR=$STEP.dir && as n1 mkdir "$DIR" && batch_on n1 "$DIR/out" && has_lines "$DIR/out" 1 &&
		allow_step 1 && has_lines "$DIR/out" '1 2' && stop_batch_on n1 && allow_step 2 &&
		batch_on n2 "$DIR/out" && has_lines "$DIR/out" '1 2 3' && allow_step 3 &&
		has_lines "$DIR/out" '1 2 3 4' && poll 60 on n2 grep -qa ^n2 "$DIR/state/continuum.owner" &&
		allow_step 4 && has_lines "$DIR/out" '1 2 3 4 5' && lab crash n2 || return
	wait "$RUNNER"
	boots n2 && allow_step 5 && batch_on n2 "$DIR/out" && batch_exits 7 && has_lines "$DIR/out" '1 2 3 4 5 a b'
}

# The copy has an earlier checkpoint and its journal.
test_batch_older_copied_back() {
	local steps="await() { echo \$1; until [ -e \$0.\$1 ]; do sleep 0.2; done; }
		await 1; cp -r \$0.dir/state/. \$0.copy; await 2; echo a >>\$0.sum; await 3
		cp -r \$0.copy/. \$0.dir/state; await 4; cat \$0.sum; exit 7"

	needs_disks && step_dirs || return
	DIR=$STEP.dir && as n1 mkdir "$DIR" && batch_on n2 "$DIR/out" && has_lines "$DIR/out" 1 &&
		stop_batch_on n2 && allow_step 1 && batch_on n2 "$DIR/out" && has_lines "$DIR/out" '1 2' &&
		allow_step 2 && has_lines "$DIR/out" '1 2 3' && stop_batch_on n2 && allow_step 3 &&
		batch_on n2 "$DIR/out" && has_lines "$DIR/out" '1 2 3 4' && lab crash n2 || return
	wait "$RUNNER"
	boots n2 && allow_step 4 && batch_on n2 "$DIR/out" || return
	wait "$RUNNER"
	case $? in
	7) has_lines "$DIR/out" '1 2 3 4 a' ;;
	125) on n2 grep 'does not go back that far' "$DIR/said" || { lines_of "$DIR/said"; false; } ;;
	*) false ;;
	esac
}

test_batch_two_nodes() {
	step_dirs && DIR=$SHARED/batch.$count && as n1 mkdir "$DIR" || return
	shared_batch n1 &
	RUNNER=$!
	has_lines "$DIR/out" 1 && second_batch 125 'in use by a batch command on n1' &&
		as n1 sh -c 'kill -KILL $(cat $0/pid.n1)' "$DIR" && batch_exits 137 && allow_step 2 && allow_step 3 &&
		second_batch 7 'starts again' && has_lines "$DIR/out" '1 1 2 3' && on n2 test ! -e "$DIR/state"
}

# At some limit of processes, the restore works and the deputy then lacks a thread.
test_batch_deputy_fails() {
	local limit

	step_dirs && begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 || return
	for ((limit = 2; ; limit++)); do
		LIMIT=$((30 * SLOW)) as n1 sh -c 'exec "$@" >>"$0/out" 2>"$0/said"' "$DIR" prlimit --nproc=$limit: \
			"$ctl" batch --state "$DIR/state" -- sh -c "$steps" "$STEP"
		[ $? = 125 ] || { echo "with $limit processes: $(lines_of "$DIR/said")"; return 1; }
		on n1 test -e "$DIR/state" || { echo "the checkpoint is gone: $(lines_of "$DIR/said")"; return 1; }
		lines_of "$DIR/said" | tee "$work/said"
		! grep -q "was killed" "$work/said" || break
	done
	allow_step 2 && allow_step 3 && begin_batch && batch_exits 7 && has_lines "$DIR/out" '1 2 3'
}

# The command is killed while it writes a checkpoint that is not its first.
test_batch_crash() {
	step_dirs && begin_batch --every 100ms && has_lines "$DIR/out" 1 && allow_step 2 &&
		as n1 timeout $((60 * SLOW)) sh -c 'cd "$0"; until [ -e state/continuum.checkpoint ] && grep -q 2 out &&
			set -- state/continuum.checkpoint.* && [ -e "$1" ]; do :; done; kill -KILL "$(cat pid)"' "$DIR" &&
		batch_exits 137 && allow_step 3 && begin_batch && batch_exits 7 &&
		has_lines "$DIR/out" '1 2 3' && on n1 test ! -e "$DIR/state"
}

# The job catches SIGTERM. It cannot be saved while the directory of its file is closed.
test_batch_unwilling() {
	step_dirs || return
	local steps="trap 'exit 0' TERM; mkdir $DIR/a; exec 3>$DIR/a/file; $steps"

	begin_batch && has_lines "$DIR/out" 1 && as n1 chmod 0 "$DIR/a" && signal_batch USR1 &&
		says "$DIR/said" 'not saved' && as n1 chmod 700 "$DIR/a" && batch_exits 85 || return
	allow_step 2 && begin_batch && has_lines "$DIR/out" '1 2' && as n1 chmod 0 "$DIR/a" &&
		signal_batch TERM && batch_exits 85 && as n1 chmod 700 "$DIR/a" &&
		allow_step 3 && begin_batch && batch_exits 7 && has_lines "$DIR/out" '1 2 3'
}

# The job has no checkpoint, cannot be saved at the stop, and catches the signal.
test_batch_never_saved() {
	step_dirs || return
	local steps="trap 'exit 0' TERM; mkdir $DIR/a; exec 3>$DIR/a/file; $steps"

	begin_batch && has_lines "$DIR/out" 1 && as n1 chmod 0 "$DIR/a" && signal_batch TERM && batch_exits 143
}

# What prevents the checkpoint ends some seconds after the signal.
test_batch_saved_late() {
	step_dirs || return
	local steps="mkdir $DIR/a; exec 3>$DIR/a/file; $steps"

	begin_batch && has_lines "$DIR/out" 1 && as n1 chmod 0 "$DIR/a" && signal_batch TERM && sleep 7 &&
		as n1 chmod 700 "$DIR/a" && batch_exits 85 && allow_step 2 && allow_step 3 && begin_batch &&
		batch_exits 7 && has_lines "$DIR/out" '1 2 3'
}

test_batch_elsewhere() {
	step_dirs && begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 &&
		allow_step 2 && allow_step 3 || return
	as n1 env -C "$DIR" "$ctl" batch --state state -- sh -c "$steps" "$STEP" 2>&1 |
		grep 'checkpoint of a job in /' && begin_batch && batch_exits 7
}

test_batch_other_files() {
	step_dirs && batch_in_shell 'seq 3 >in; seq 4 6 >other; batch <in >out; batch <other >>out
		echo "status $?" >status; batch <in >elsewhere' \
		'read a; echo $a; until [ -e "$0.2" ]; do sleep 0.2; done; cat; exit 7' &&
		has_lines "$DIR/out" 1 && signal_batch USR1 && has_lines "$DIR/status" 'status 125' &&
		allow_step 2 && batch_exits 7 && has_lines "$DIR/out" '1 2 3' &&
		on n1 grep "a job that reads $DIR/in:" "$DIR/said" &&
		on n1 grep "standard output is still $DIR/out" "$DIR/said"
}

test_batch_foreign_state() {
	step_dirs && on n1 install -d -o 4242 -m 777 "$DIR/state" && batch_refused 'another user' true &&
		on n1 sh -c 'rmdir "$0" && ln -s . "$0" && chown -h 4242 "$0"' "$DIR/state" &&
		batch_refused 'another user' true || return
	on n1 sh -c 'rm "$0" && mkdir -m 1777 "$0" && cd "$0" && printf "0 " >continuum.finished && chown 4242 *' \
		"$DIR/state" && batch_refused 'finished belongs to another user' true
}

test_batch_users_files() {
	step_dirs && as n1 sh -c 'mkdir "$0" && echo data >"$0/continuum.input"' "$DIR/state" &&
		batch_refused 'input would be overwritten' true && as n1 mv "$DIR/state/continuum.input" "$DIR/state/data" &&
		as n1 "$ctl" batch --state "$DIR/state" -- cp "$DIR/state/data" "$DIR/state/continuum.checkpoint.pickle" &&
		has_lines "$DIR/state/continuum.checkpoint.pickle" data
}

test_batch_jobs_files() {
	local names='appends checkpoint command directory input lock stopped streams task'

	step_dirs || return
	local steps="for name in $names; do echo \$name >$DIR/state/\$name; done; $steps"

	begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 &&
		allow_step 2 && allow_step 3 && begin_batch && batch_exits 7 &&
		[ "$(as n1 sh -c 'cat "$0"/*' "$DIR/state" | xargs)" = "$names" ]
}

# To restore a member of another user, the command takes that user's ids for a while.
test_batch_killed_as_root() {
	local USER=root member="setpriv --reuid 4242 --regid 4242 --clear-groups"

	step_dirs && on n1 chown 4242 "$DIR" || return
	local steps="exec $member sh -c 'exec >>$DIR/own; echo 1; until [ -e $STEP.2 ]; do sleep 0.2; done
		echo 2; exec sleep 1000'"

	begin_batch && has_lines "$DIR/own" 1 && signal_batch USR1 && batch_exits 85 && allow_step 2 &&
		begin_batch && has_lines "$DIR/own" '1 2' && signal_batch KILL && batch_exits 137 &&
		poll 30 fails on n1 pgrep -u 4242
}

test_batch_unsaved() {
	step_dirs && begin_batch && has_lines "$DIR/out" 1 && signal_batch KILL && batch_exits 137 &&
		allow_step 2 && allow_step 3 && begin_batch && batch_exits 7 && says "$DIR/said" 'never saved'
}

# The job has closed a file just before its checkpoint, and then the node loses power.
test_batch_power() {
	needs_disks && step_dirs || return
	local steps="echo whole >$DIR/closed; $steps"

	begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 &&
		lab crash n1 && boots n1 && allow_step 2 && allow_step 3 && begin_batch &&
		batch_exits 7 && has_lines "$DIR/out" '1 2 3' && [ "$(lines_of "$DIR/closed")" = whole ]
}

# The node loses power just after the job has ended, and its checkpoint is gone.
test_batch_results() {
	needs_disks && step_dirs || return
	begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 &&
		allow_step 2 && allow_step 3 && begin_batch && batch_exits 7 &&
		lab crash n1 && boots n1 && has_lines "$DIR/out" '1 2 3'
}

# The job makes files of each kind in $1 and $1.shm, changes them after step 2, and then prints them.
scratch_work='await() { until [ -e "$0.$1" ]; do sleep 0.2; done; }
	mkdir -p $1/sub $1/empty; echo a >$1/sub/a; echo b >$1/b; echo c >$1/c; ln -s sub/a $1/link
	ln $1/b $1/sub/b; mkfifo $1/pipe; chmod 500 $1/empty; echo d >/dev/shm/${1##*/}; yes | head -c 8M >$1/large; echo 1
	await 2; echo e >>$1/b; mv $1/c $1/f; wc -l <$1/large; rm $1/large; echo g >$1/g; echo 2
	await 3; cd $1; ls -F; stat -c %a empty; cat link sub/b f g /dev/shm/${1##*/}; exit 7'
scratch_result='1 4194304 2 b empty/ f g link@ pipe| sub/ 500 a b e c g d'

# Sets SCRATCH. The job is saved before it changes its files.
begin_scratch() {
	step_dirs && SCRATCH=/tmp/scratch.$count &&
		GPID=$(as n1 "$ctl" run -d -- sh -c "exec >$STEP.out; $scratch_work" "$STEP" "$SCRATCH") &&
		has_lines "$STEP.out" 1 && { [ -z "${1:-}" ] || move "$1"; } && IMAGE=$STEP.image &&
		as n1 "$ctl" checkpoint "$GPID" "$IMAGE"
}

change_scratch() { allow_step 2 && has_lines "$STEP.out" '1 4194304 2' && put_down; }
wipe_scratch() { as n1 rm -r "$SCRATCH" "/dev/shm/${SCRATCH##*/}"; }
scratch_ends() { allow_step 3 && ends_with_7 && has_lines "$STEP.out" "$scratch_result"; }

# test_scratch stay|wipe NODE [HOST]: what becomes of its files at home, and where it is restored.
test_scratch() {
	begin_scratch "${3:-}" && change_scratch && { [ "$1" = stay ] || wipe_scratch; } &&
		bring_back "$2" && scratch_ends
}

# The job comes back to a node that has its files of an earlier time.
test_scratch_stale() {
	begin_scratch && put_down && bring_back n2 && allow_step 2 &&
		has_lines "$STEP.out" '1 4194304 2' && as n2 "$ctl" checkpoint --kill "$GPID" "$IMAGE" &&
		refused n1 "$SCRATCH/.*a different file" "$IMAGE" && wipe_scratch && bring_back n1 &&
		scratch_ends
}

# Root saves and restores a user's job. Another user takes the name of its directory at first.
test_scratch_root() {
	begin_scratch && IMAGE=/root/image.$count && ctl n1 checkpoint --kill "$GPID" "$IMAGE" &&
		wipe_scratch && on n1 install -d -m 777 -o daemon "$SCRATCH" &&
		USER=root refused n1 "$SCRATCH: another user" "$IMAGE" && on n1 rmdir "$SCRATCH" &&
		USER=root bring_back n1 && allow_step 2 && scratch_ends &&
		[ -z "$(on n1 find "$SCRATCH" ! -user "$USER")" ]
}

test_scratch_unsaved() {
	local file=/tmp/linked.$count

	step_dirs && on n1 install -d -m 700 "$file.d" && start_after "echo 1 >$file" &&
		on n1 ln "$file" "$file.d/name" && IMAGE=$STEP.image &&
		as n1 "$ctl" checkpoint --kill "$GPID" "$IMAGE" 2>"$work/said" &&
		grep "$file.* cannot be saved" "$work/said" && refused n2 "$file.*could not be saved" "$IMAGE" &&
		USER=daemon as n2 sh -c 'echo 2 >"$0"' "$file" && refused n2 'could not be saved' "$IMAGE" &&
		bring_back n1 && stop
}

# It is killed on a new node before its next checkpoint, and restored there again.
test_scratch_twice() {
	begin_scratch && put_down && bring_back n2 && change_scratch && bring_back n2 && scratch_ends
}

# scratch_job NODE SCRIPT: start SCRIPT, which may call "pause", and save it on NODE in that call.
scratch_job() {
	step_dirs && SCRATCH=/tmp/scratch.$count IMAGE=$STEP.image &&
		GPID=$(as n1 "$ctl" run -d -- sh -c "exec >$STEP.out; export STEP=$STEP
			pause() { touch $STEP.1; until [ -e $STEP.2 ]; do sleep 0.2; done; }
			$2; exit 7" "$SCRATCH") && reached_step 1 &&
		as "$1" "$ctl" checkpoint --kill "$GPID" "$IMAGE" && allow_step 2
}

scratch_prints() { bring_back "$1" && ends_with_7 && has_lines "$STEP.out" "$2"; }

# The file's group may do nothing, and one other user may write. Its mode shows that as 660.
test_scratch_acl() {
	local acl=0200000001000600ffffffff020006000100000004000000ffffffff10000600ffffffff20000000ffffffff

	scratch_job n1 "echo 1 >\$0; python3 -c 'import os, sys
os.setxattr(sys.argv[1], \"system.posix_acl_access\", bytes.fromhex(\"$acl\"))' \$0
		stat -c %a \$0; pause; stat -c %a \$0" && scratch_prints n2 '660 660'
}

# consumes_directory NODE: the job removes the files of a large directory as it lists them. It is
# saved on NODE after 500 of them, and prints how many it has missed.
consumes_directory() {
	scratch_job "$1" "mkdir \$0; cd \$0; seq 3000 | xargs touch; perl -e 'opendir D, \".\";
		sub pause { open F, \">\$ENV{STEP}.\$_[0]\"; close F; sleep 1 until -e \"\$ENV{STEP}.\$_[1]\" }
		while (defined(\$_ = readdir D)) { unlink or next; pause 1, 2 if ++\$n == 500; pause 3, 4 if \$n == 600 }'
		ls | wc -l"
}

test_scratch_consumed() { consumes_directory n1 && allow_step 4 && scratch_prints n1 0; }

# The files that it has removed since the checkpoint come back at other positions.
test_scratch_consumed_again() {
	consumes_directory n1 && bring_back n1 && reached_step 3 && put_down &&
		refused n1 'has read a part of' "$IMAGE"
}

test_scratch_from_afar() { scratch_job n2 'echo 1 >$0; pause; cat $0' && scratch_prints n2 1; }

# The file is replaced by another of the user's, and then by the start of an interrupted restore.
test_scratch_replaced() {
	scratch_job n1 'echo mine >$0; pause; cat $0' && as n1 sh -c 'rm "$0"; echo your >"$0"' "$SCRATCH" &&
		refused n1 'a different file' "$IMAGE" &&
		as n1 sh -c 'rm "$0"; printf mi >"$0"; chmod 0 "$0"' "$SCRATCH" && scratch_prints n1 mine
}

# As with libpam-tmpdir, the user's directory is in one that cannot be listed. The file lies deep.
test_scratch_hidden() {
	local n deep

	deep=/tmp/user.$count/$(on n1 id -u "$USER")/1/2/3/4/5/6/7/8/9
	for n in n1 n2; do
		on "$n" sh -c 'install -d -m 711 "${0%/*}"; install -d -m 700 -o "$1" "$0"' \
			"${deep%/1/*}" "$USER" || return
	done
	scratch_job n1 "mkdir -p $deep; echo 1 >$deep/file; pause; cat $deep/file" && scratch_prints n2 1
}

# Another user has made the sticky directory that was root's, and could replace the file in it.
test_scratch_squatted() {
	local top=/tmp/public.$count

	on n1 install -d -m 755 "$top" && on n1 install -d -m 700 -o "$USER" "$top/own" &&
		scratch_job n1 "echo 1 >$top/own/file; pause; cat $top/own/file" &&
		on n2 install -d -m 1777 -o daemon "$top" &&
		refused n2 'another user owns a directory above it' "$IMAGE" && on n2 chown root "$top" &&
		scratch_prints n2 1
}

# checkpoint has suspended the job to copy its files, and gets SIGKILL with its process group.
test_scratch_killed_command() {
	step_dirs && SCRATCH=/tmp/scratch.$count && start_after "head -c 32M /dev/urandom >$SCRATCH" &&
		as n1 bash -c 'set -m; "$0" checkpoint --kill "$1" "$2" &
			until set -- "$1" "$2" "$2".unfinished-*; [ $# = 4 ] || ! kill -0 $!; do sleep 0.02; done
			kill -KILL -- -$!; wait $!; [ $? = 137 ]' "$ctl" "$GPID" "$STEP.image" &&
		becomes 30 running state && stop && as n1 rm "$SCRATCH"
}

test_scratch_closed_directory() {
	scratch_job n1 'mkdir $0; echo 1 >$0/file; chmod 600 $0; pause; chmod 700 $0; cat $0/file' &&
		refused n2 'could not be saved' "$IMAGE" && scratch_prints n1 1
}

# test_scratch_listing FILES NODE: the job has begun to read a directory. NODE lists it rightly.
test_scratch_listing() {
	local program='opendir my $d, shift; $seen{readdir $d}++; open my $f, ">", "$ENV{STEP}.1";
		select undef, undef, undef, 0.2 until -e "$ENV{STEP}.2";
		$seen{$_}++, $n++ for readdir $d; print keys(%seen) - 2, " ", $n - 1, "\n"'

	scratch_job n1 "mkdir \$0; (cd \$0; seq $1 | xargs touch); perl -e '$program' \$0" &&
		{ [ "$2" = n2 ] || refused n2 'has read a part of that directory' "$IMAGE"; } &&
		scratch_prints "$2" "$1 $1"
}

half_listing='opendir my $d, shift; readdir $d; open my $f, ">", "$ENV{STEP}.1";
	select undef, undef, undef, 0.2 until -e "$ENV{STEP}.2"; print @{[readdir $d]} - 1, "\n"'

test_listing_of_copy() {
	local data=/local/data.$count n

	for n in n1 n2; do on $n sh -c 'mkdir "$0" && cd "$0" && seq 2000 | xargs touch' "$data" || return; done
	scratch_job n1 "perl -e '$half_listing' $data" && refused n2 "has read a part of $data" "$IMAGE" &&
		scratch_prints n1 2000
}

# To statfs(2), a 9p share looks like its server's disk. The C library reads up to 1 MiB there.
test_listing_of_share() {
	local data=$SHARED/data.$count

	mkdir "$(here "$data")" && (cd "$(here "$data")" && seq -f %0250g 5000 | xargs touch) &&
		scratch_job n1 "perl -e '$half_listing' $data" && scratch_prints n2 5000
}

# Sets DISK, a directory of the user on each node's own disk, below none that everyone can write.
own_disks() {
	DISK=/var/lib/scratch.$count
	on n1 install -d -o "$USER" "$DISK" && on n2 install -d -o "$USER" "$DISK"
}

# on_var_tmp TEST...: /var/tmp is on each node's disk, as on a real machine.
on_var_tmp() {
	local status=0 n

	needs_disks || return
	for n in n1 n2; do
		on $n sh -c 'mkdir -m 1777 "$0" && mount --bind "$0" /var/tmp' "/local/tmp.$count" || return
	done
	"$@" || status=1
	on n1 umount -l /var/tmp && on n2 umount -l /var/tmp && return $status
}

test_scratch_var_tmp() {
	scratch_job n1 "mkdir /var\$0; echo 1 >/var\$0/a; pause; cat /var\$0/*" && scratch_prints n2 1
}

# disk_job DIRECTORY [OPTION...]: a job that writes its parts there, and adds them up at step 2.
disk_job() {
	step_dirs && IMAGE=$STEP.image && GPID=$(as n1 "$ctl" run -d "${@:2}" -- sh -c 'exec >"$0.out"
		mkdir "$1/new"; echo 1 >"$1/new/a"; mv "$1/new" "$1/parts"; touch "$0.1"
		until [ -e "$0.2" ]; do sleep 0.2; done
		mkdir -p "$1/parts"; echo 2 >"$1/parts/b"; cat "$1"/parts/*; exit 7' "$STEP" "$1") && reached_step 1
}

test_scratch_tmpdir() {
	own_disks && disk_job "$DISK" && as n1 env TMPDIR="$DISK" "$ctl" checkpoint --kill "$GPID" "$IMAGE" &&
		bring_back n2 && as n2 env TMPDIR="$DISK" "$ctl" checkpoint --kill "$GPID" "$IMAGE" &&
		on n1 rm -r "$DISK/parts" && allow_step 2 && scratch_prints n1 '1 2'
}

# The second checkpoint still knows of the files.
test_own_disk() {
	own_disks && disk_job "$DISK" "$@" && as n1 "$ctl" checkpoint --kill "$GPID" "$IMAGE" &&
		bring_back n1 && as n1 "$ctl" checkpoint --kill "$GPID" "$IMAGE" && allow_step 2 &&
		refused n2 "$DISK/parts(/a)? .* another node" "$IMAGE" &&
		as n1 tar -C "$DISK" -cf "$STEP.tar" parts && as n2 tar -C "$DISK" -xf "$STEP.tar" &&
		scratch_prints n2 '1 2'
}

test_own_disk_renamed() {
	own_disks && as n1 mkdir "$DISK"/{work,done} &&
		scratch_job n1 "cd $DISK; mkdir work/empty; echo 1 >work/a; mv work/a done; cd /; pause; echo 2" &&
		refused n2 "$DISK/done/a .* another node" "$IMAGE" && bring_back n2 --force && ends_with_7
}

# The other node has the first 300 directories, which fill the module's list.
test_own_disk_crowded() {
	own_disks && scratch_job n1 "cd $DISK; seq 300 | xargs mkdir; for d in *; do echo >\$d/a; done
		tar -cf \$STEP.tar *; mkdir last; echo 1 >last/a; cd /; pause; cat $DISK/last/a" &&
		as n2 tar -C "$DISK" -xf "$STEP.tar" && refused n2 "$DISK/last .* another node" "$IMAGE" &&
		as n2 mkdir "$DISK/last" && refused n2 "$DISK/ has more files" "$IMAGE" && scratch_prints n1 1
}

# The other node has all parts but the newest.
test_own_disk_outdated() {
	own_disks && scratch_job n1 "cd $DISK; seq 300 | xargs touch; tar -cf \$STEP.tar *; sleep 1
		echo 1 >150; cd /; pause; cat $DISK/150" && as n2 tar -C "$DISK" -xf "$STEP.tar" &&
		refused n2 "$DISK/150 .* another node" "$IMAGE" && scratch_prints n1 1
}

# test_own_disk_empty NODE: the job makes its directories there, and fills them after the restores.
test_own_disk_empty() {
	own_disks && step_dirs && IMAGE=$STEP.image &&
		GPID=$(as n1 "$ctl" run -d --to "$1" -- sh -c 'exec >"$0.out"; cd "$1"; mkdir -m 710 a
		mkdir gone; rmdir gone; seq -f a/%g/deep 300 | xargs mkdir -p; chmod 555 a/1; cd /; touch "$0.1"
		until [ -e "$0.2" ]; do sleep 0.2; done
		cd "$1"; echo 1 >a/40/deep/file; ls; stat -c %a a; find a | wc -l; exit 7' "$STEP" "$DISK") &&
		reached_step 1 && as n1 "$ctl" checkpoint --kill "$GPID" "$IMAGE" &&
		on n2 mkdir "$DISK/a" && refused n2 "$DISK/a .* something else" "$IMAGE" &&
		on n2 rmdir "$DISK/a" && bring_back n2 && as n2 "$ctl" checkpoint --kill "$GPID" "$IMAGE" &&
		on n1 rm -r "$DISK/a" && allow_step 2 && scratch_prints n1 'a 710 602'
}

test_own_disk_empty_times() {
	needs_disks || return
	DISK=/local/scratch.$count
	on n1 install -d -o "$USER" "$DISK" && on n2 install -d -o "$USER" "$DISK" &&
		start_asked "os.makedirs('$DISK/a/b'); both = '$DISK/a', '$DISK/a/b'
for d in both: os.setxattr(d, 'user.n', b'7'); os.utime(d, (5, 1234.5)); os.chmod(d, 0o550)" \
		"*{(os.stat(d).st_mtime, attempt(os.getxattr, d, 'user.n')) for d in both}" &&
		keep && put_down && bring_back n2 && answers "(1234.5, b'7')"
}

test_own_disk_cleared() {
	own_disks && scratch_job n1 "echo 1 >$DISK/a; rm $DISK/a; pause; echo 2" && scratch_prints n2 2
}

test_nscd() {
	local status=0

	[ -x /usr/sbin/nscd ] || { echo "nscd is not installed"; return 4; }
	on n1 sh -c 'mkdir -p /run/nscd /var/cache/nscd && nscd' && poll 30 on n1 nscd -g >/dev/null || return
	scratch_job n1 "perl -le 'print scalar getpwuid 0; open F, \">\$ENV{STEP}.1\";
			sleep 1 until -e \"\$ENV{STEP}.2\"; print scalar getpwuid 1'" &&
		scratch_prints n1 'root daemon' || status=1
	on n1 nscd -K && return $status
}

test_closed_mapping() {
	step_dirs && as n1 install -m 644 /usr/lib/x86_64-linux-gnu/libmnl.so.0 "$DIR/library" &&
		GPID=$(as n1 "$ctl" run -d -- env LD_PRELOAD="$DIR/library" sh -c "unset LD_PRELOAD; $steps" "$STEP") &&
		becomes 60 1 logged_lines && as n1 chmod 0 "$DIR/library" &&
		as n1 "$ctl" checkpoint "$GPID" "$STEP.image" 2>&1 | grep 'may not open again' && put_down
}

test_scratch_database() {
	scratch_job n1 'sqlite3 $0 "create table t(a)" ".shell touch $STEP.1; until [ -e $STEP.2 ]; do sleep 0.2; done" \
			"insert into t values(1)" "select * from t"' &&
		scratch_prints n2 1
}

# batch_on NODE OUTPUT: like begin_batch, with the state in DIR, which all nodes have.
batch_on() {
	as "$1" sh -c 'echo $$ >"$0/pid"; out=$1; shift; exec "$@" >>"$out" 2>>"$0/said"' "$DIR" "$2" \
		"$ctl" batch --state "$DIR/state" -- sh -c "$steps" "$STEP" &
	RUNNER=$!
}

stop_batch_on() { as "$1" sh -c 'kill -USR1 "$(cat "$0/pid")"' "$DIR" && batch_exits 85; }

# The job returns to a node that has its old files. Another job uses their directory meanwhile.
test_batch_returns() {
	local top=${1:-/tmp}/scratch.$count
	local steps="await() { echo \$1; until [ -e \$0.\$1 ]; do sleep 0.2; done; }
		mkdir -p $top/job; echo a >>$top.sum; echo b >$top/job/b; echo c >$top/job/c; await 1
		rm $top.sum $top/job/c; echo d >$top/job/b; await 2
		echo e >>$top.sum; cat $top.sum $top/job/*; exit 7"

	step_dirs && DIR=$STEP.dir && as n1 mkdir "$DIR" && as n2 mkdir -p "$top/other" &&
		batch_on n1 "$DIR/out" && has_lines "$DIR/out" 1 && stop_batch_on n1 && allow_step 1 &&
		batch_on n2 "$DIR/out" && has_lines "$DIR/out" '1 2' && stop_batch_on n2 && allow_step 2 &&
		batch_on n1 "$DIR/out" && batch_exits 7 && has_lines "$DIR/out" '1 2 e d' &&
		on n2 test -d "$top/other" && on n1 test ! -e "$DIR/state"
}

# Another user gives the name of the job's old directory to a link.
test_batch_returns_to_link() {
	local top=/tmp/scratch.$count
	local steps="await() { echo \$1; until [ -e \$0.\$1 ]; do sleep 0.2; done; }
		mkdir $top; echo a >$top/victim; await 1; rm -r $top; await 2; exit 7"

	step_dirs && DIR=$STEP.dir && as n1 sh -c 'mkdir "$0" "$1" && echo a >"$1/victim"' "$DIR" "$top.own" &&
		batch_on n1 "$DIR/out" && has_lines "$DIR/out" 1 && stop_batch_on n1 && allow_step 1 &&
		batch_on n2 "$DIR/out" && has_lines "$DIR/out" '1 2' && stop_batch_on n2 && allow_step 2 &&
		as n1 rm -r "$top" && USER=daemon as n1 ln -s "$top.own" "$top" &&
		batch_on n1 "$DIR/out" && batch_exits 7 && has_lines "$top.own/victim" a
}

# The job touches a stamp after its checkpoint, and its user changes the mode after its end.
test_stamp_and_chmod() {
	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'cd $1; touch -d @1000 stamp; touch $0.1
		until [ -e $0.2 ]; do sleep 0.2; done; stat -c %Y stamp >>$0.out; touch stamp $0.3
		until [ -e $0.4 ]; do sleep 0.2; done; exit 7' "$STEP" "$DIR") && reached_step 1 && keep &&
		allow_step 2 && reached_step 3 && put_down && sleep 3 && as n1 chmod 600 "$DIR/stamp" &&
		allow_step 4 && bring_back n1 && ends_with_7 && has_lines "$STEP.out" 1000 &&
		[ "$(on n1 stat -c %a "$DIR/stamp")" = 600 ]
}

kill_batch_on() {
	as "$1" sh -c 'kill -KILL "$(cat "$0/pid")"' "$DIR" && batch_exits 137 && poll 60 fails on "$1" pgrep -u "$USER" -x sh
}

# The job is saved on n1, and killed on n2 and on n3. n2 still has the journal of its attempt.
test_batch_attempts() {
	local steps='d=$0.dir; echo 1; until [ -e $0.1 ]; do sleep 0.2; done
		ls $d | grep made; touch $d/made.mark; echo 2 >$d/made; touch $0.2
		until [ -e $0.3 ]; do sleep 0.2; done; exit 7' n

	step_dirs && DIR=$STEP.dir && as n1 mkdir "$DIR" && batch_on n1 "$DIR/out" && has_lines "$DIR/out" 1 &&
		stop_batch_on n1 && allow_step 1 || return
	for n in n2 n3; do
		batch_on $n "$DIR/out" && reached_step 2 && kill_batch_on $n && rm "$(here "$STEP.2")" && sleep 5 || return
	done
	allow_step 3 && batch_on n2 "$DIR/out" && batch_exits 7 && has_lines "$DIR/out" 1
}

# The job has more temporary files than the module records, and changes its node twice.
test_batch_many_files() {
	local dir=/dev/shm/many.$count status=0 n
	local steps="mkdir $dir; cd $dir; seq 17000 | xargs touch; cd /; echo 1
		until [ -e \$0.1 ]; do sleep 0.2; done; echo 2; until [ -e \$0.2 ]; do sleep 0.2; done
		ls $dir | wc -l; exit 7"

	step_dirs && DIR=$STEP.dir && as n1 mkdir "$DIR" && LIMIT=$((600 * SLOW)) batch_on n1 "$DIR/out" &&
		becomes 300 1 lines_of "$DIR/out" && stop_batch_on n1 && allow_step 1 &&
		LIMIT=$((600 * SLOW)) batch_on n2 "$DIR/out" && becomes 300 '1 2' lines_of "$DIR/out" &&
		stop_batch_on n2 && allow_step 2 && LIMIT=$((600 * SLOW)) batch_on n3 "$DIR/out" && batch_exits 7 &&
		has_lines "$DIR/out" '1 2 17000' || status=1
	for n in "${NODES[@]}"; do on "$n" rm -rf "$dir"; done
	return $status
}

# Another program appends to one of the job's files before the job goes on elsewhere.
test_batch_returns_to_shared() {
	local file=${1:-/tmp}/scratch.$count copy
	local steps="await() { echo \$1; until [ -e \$0.\$1 ]; do sleep 0.2; done; }
		echo a >>$file; await 1; echo b >>$file; await 2; cat $file; exit 7"

	step_dirs && DIR=$STEP.dir && as n1 mkdir "$DIR" &&
		batch_on n1 "$DIR/out" && has_lines "$DIR/out" 1 && stop_batch_on n1 && allow_step 1 &&
		as n1 sh -c 'echo other >>"$0"' "$file" &&
		batch_on n2 "$DIR/out" && has_lines "$DIR/out" '1 2' && stop_batch_on n2 && allow_step 2 &&
		batch_on n1 "$DIR/out" && batch_exits 7 && has_lines "$DIR/out" '1 2 a b' &&
		copy=$(on n1 sed -n "s,.*$file has .* is in ,,p" "$DIR/said") && [ -n "$copy" ] &&
		has_lines "$copy" "${2:-other}" && as n1 rm "$copy"
}

batch_task() { as n1 sh -c 'echo $$ >"$0/pid"; exec "$@" >>"$0/out"' "$DIR" \
	env SLURM_ARRAY_TASK_ID="$1" "$ctl" batch --state "$DIR/state" -- sh -c "$steps" "$STEP"; }

test_batch_other_task() {
	step_dirs || return
	batch_task 1 &
	RUNNER=$!
	has_lines "$DIR/out" 1 && stop_batch_on n1 && allow_step 2 && allow_step 3 &&
		batch_task 2 2>&1 | grep 'task 1 of an array' && ! batch_task 1 && has_lines "$DIR/out" '1 2 3'
}

# in_small_cgroup LIMIT COMMAND...: run the command on n1, as the user, with that much memory.
in_small_cgroup() {
	local group=/sys/fs/cgroup/short.$count status=0

	on n1 sh -c 'mkdir "$0" && echo $1 >"$0/memory.max" && dmesg -n err' "$group" "$1" || return 99
	on n1 sh -c 'echo $$ >"$0/cgroup.procs" && exec "$@"' "$group" \
		setpriv --reuid "$USER" --regid "$(as n1 id -g)" --init-groups "${@:2}" || status=$?
	on n1 dmesg -n notice && poll 30 on n1 find "$group" -type d -delete || return 99
	return $status
}

# A child is killed for its memory, and the job fails. It is resumed with more.
test_batch_short_of_memory() {
	local steps='echo 1; until [ -e "$0.2" ]; do sleep 0.2; done
		dd if=/dev/zero of=/dev/null bs=64M count=1 || exit 1; echo 2; exit 7'

	step_dirs && begin_batch && has_lines "$DIR/out" 1 && stop_batch_on n1 && allow_step 2 || return
	in_small_cgroup 40M "$ctl" batch --state "$DIR/state" -- sh -c "$steps" "$STEP"
	[ $? = 1 ] && begin_batch && batch_exits 7 && has_lines "$DIR/out" '1 2'
}

# The job cleans up for several intervals after a hangup, and then fails.
test_batch_slow_failure() {
	local steps='trap "echo cleaning >\$0.3; until [ -e \$0.4 ]; do sleep 0.2; done; exit 1" HUP
		echo 1; until [ -e "$0.2" ]; do sleep 0.2; done; echo 2; exit 7'

	step_dirs && begin_batch --every 2s && poll 60 on n1 test -e "$DIR/state/continuum.checkpoint" &&
		signal_batch HUP && reached_step 3 && sleep $((8 * SLOW)) && allow_step 4 && batch_exits 1 &&
		allow_step 2 && begin_batch && batch_exits 7
}

# The job ignores SIGPIPE, as Python does.
test_batch_lost_reader() {
	local steps='trap "" PIPE; echo 1 >$0.1; until [ -e "$0.2" ]; do sleep 0.2; done; echo 2 || exit 1; exit 7'

	step_dirs && as n1 sh -c '{ "$0" batch --state "$1/state" --every 2s -- sh -c "$2" "$3"; } |
		{ until [ -e "$1/state/continuum.checkpoint" ]; do sleep 0.2; done; exec <&-; : >"$3.2"; }' \
		"$ctl" "$DIR" "$steps" "$STEP" && on n1 test -e "$DIR/state/continuum.checkpoint"
}

# The user keeps a copy of the stopped state, and goes back to it after the job has failed.
test_batch_copied_state() {
	local steps='echo 1; until [ -e "$0.2" ]; do sleep 0.2; done; echo 2; [ -e "$0.3" ] && exit 7'

	step_dirs && begin_batch && has_lines "$DIR/out" 1 && stop_batch_on n1 && allow_step 2 &&
		as n1 cp "$1" "$DIR/state" "$DIR/copy" && begin_batch && batch_exits 1 && allow_step 3 &&
		as n1 mv -T "$DIR/copy" "$DIR/state" && begin_batch && batch_exits 7 && has_lines "$DIR/out" '1 2'
}

# The user puts an older checkpoint in place of the last one. The stop is not that one's.
test_batch_older_checkpoint() {
	step_dirs && begin_batch && has_lines "$DIR/out" 1 && stop_batch_on n1 &&
		as n1 cp "$DIR/state/continuum.checkpoint" "$DIR" && allow_step 2 && begin_batch &&
		has_lines "$DIR/out" '1 2' && stop_batch_on n1 && as n1 cp "$DIR/continuum.checkpoint" "$DIR/state" &&
		allow_step 3 && begin_batch && batch_exits 7 && has_lines "$DIR/out" '1 2 3'
}

# two_batches: run the jobs a and b, which append to one file on request. Their statuses go to $DIR/ends.
two_batches() {
	as n1 sh -c 'cd $1; for job in a b; do { $0 batch --state $job -- sh -c "$2" $3 $job 2>>said; echo $? >>ends; } & done
		wait' "$ctl" "$DIR" 'echo ready >>ready; for i in 1 2; do until [ -e $0.$1$i ]; do sleep 0.2; done
			echo $1$i >>results; touch $0.did.$1$i; done; until [ -e $0.end ]; do sleep 0.2; done' "$STEP" &
	RUNNER=$!
}

# The node crashes, and both jobs are resumed at once.
test_batch_shared_results() {
	needs_disks && step_dirs && two_batches && has_lines "$DIR/ready" 'ready ready' &&
		as n1 pkill -USR1 -f '^[^ ]*continuumctl batch' && wait "$RUNNER" && two_batches &&
		add_results a1 b1 a2 b2 && sleep 2 && on n1 sync && crashes_batch && allow_step end && two_batches &&
		wait "$RUNNER" && has_lines "$DIR/ends" '85 85 0 0' &&
		[ "$(on n1 sort "$DIR/results" | xargs)" = 'a1 a2 b1 b2' ] || { lines_of "$DIR/said"; return 1; }
}

# Another program has appended behind the job's line, and keeps the file open.
test_batch_repeats() {
	local steps="echo 1; until [ -e \$0.2 ]; do sleep 0.2; done; echo line >>/local/steps.$count/results; touch \$0.3
		until [ -e \$0.4 ]; do sleep 0.2; done"
	local status=0

	step_dirs && as n1 touch "$DIR/results" && begin_batch && has_lines "$DIR/out" 1 && stop_batch_on n1 &&
		begin_batch && allow_step 2 && reached_step 3 && kills_batch || return
	as n1 sh -c 'exec >>$0; echo other; until [ -e $1.5 ]; do sleep 0.2; done' "$DIR/results" "$STEP" &
	has_lines "$DIR/results" 'line other' && begin_batch && has_lines "$DIR/results" 'line other line' &&
		stop_batch_on n1 && allow_step 4 && begin_batch && batch_exits 135 && on n1 test ! -e "$DIR/state" || status=1
	allow_step 5
	return $status
}

# The command's own message follows the job's in a separate file for errors.
test_batch_own_errors() {
	local steps='echo 1; until [ -e $0.2 ]; do sleep 0.2; done; echo warning >&2; touch $0.3
		until [ -e $0.4 ]; do sleep 0.2; done'

	step_dirs && begin_batch && has_lines "$DIR/out" 1 && stop_batch_on n1 && begin_batch && allow_step 2 &&
		reached_step 3 && signal_batch HUP && batch_exits 129 && allow_step 4 && begin_batch && batch_exits 0 &&
		[ "$(on n1 grep -cx warning "$DIR/said")" = 1 ]
}

# test_batch_copied_output END: the job goes on with a copy of its output, and is then lost.
test_batch_copied_output() {
	local steps="exec >/local/steps.$count/own; $steps"

	needs_disks && step_dirs && begin_batch && has_lines "$DIR/own" 1 && stop_batch_on n1 &&
		as n1 sh -c 'cp -a $0/own $0/copy; mv $0/copy $0/own; sync' "$DIR" && allow_step 2 && begin_batch &&
		has_lines "$DIR/own" '1 2' && on n1 sync && "$1" && allow_step 3 && begin_batch && batch_exits 7 &&
		has_lines "$DIR/own" '1 2 3'
}

# The user runs the command by hand between two runs, with the same output file.
test_batch_overwritten() {
	local steps="exec $1/local/steps.$count/own; $steps"

	step_dirs && begin_batch && has_lines "$DIR/own" 1 && stop_batch_on n1 &&
		as n1 sh -c "${2:-:}"'; seq 5 9 >$0/own' "$DIR" && allow_step 2 && allow_step 3 || return
	for _ in 1 2; do
		as n1 "$ctl" batch --state "$DIR/state" -- sh -c "$steps" "$STEP" 2>&1 |
			grep 'own has been replaced or emptied' || return
	done
	has_lines "$DIR/own" '5 6 7 8 9'
}

# The shell makes the job's output again, empty, before each run.
test_batch_temporary_output() {
	local out=/tmp/out.$count

	step_dirs && batch_on n1 "$out" && has_lines "$out" 1 && stop_batch_on n1 && as n1 rm "$out" &&
		allow_step 2 && allow_step 3 && batch_on n1 "$out" && batch_exits 7 && has_lines "$out" '1 2 3'
}

# The files are lost between two runs, twice. The second checkpoint has them although they are old.
test_batch_temporary() {
	local SCRATCH=/tmp/scratch.$count
	local steps="set -- $SCRATCH; $scratch_work"

	step_dirs && begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 &&
		wipe_scratch && allow_step 2 && begin_batch && has_lines "$DIR/out" '1 4194304 2' &&
		signal_batch USR1 && batch_exits 85 && wipe_scratch && allow_step 3 && begin_batch &&
		batch_exits 7 && has_lines "$DIR/out" "$scratch_result"
}

# The job may not read its files. It is resumed once with them, and once without.
test_batch_unreadable() {
	local SCRATCH=/tmp/scratch.$count
	local steps="await() { echo \$1; until [ -e \$0.\$1 ]; do sleep 0.2; done; }
		mkdir $SCRATCH; cd $SCRATCH; echo x >a; echo y >b; chmod 0 a; chmod 200 b; cd /
		look() { stat -c '%a %z' $SCRATCH/*; }; first=\$(look); await 1; await 2
		[ \"\$(look)\" = \"\$first\" ] && chmod 400 $SCRATCH/* && cat $SCRATCH/*; exit 7"

	step_dirs && begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 &&
		allow_step 1 && begin_batch && has_lines "$DIR/out" '1 2' && signal_batch USR1 &&
		batch_exits 85 && on n1 rm -r "$SCRATCH" && allow_step 2 && begin_batch && batch_exits 7 &&
		has_lines "$DIR/out" '1 2 x y' && fails on n1 grep 'has been changed' "$DIR/said"
}

# batch_in_shell LINE JOB: run a line of bash in $DIR. In it, "batch" runs the script JOB.
batch_in_shell() {
	as n1 env -C "$DIR" bash -o pipefail -c 'ctl=$0 job=$1 step=$2
		batch() { (echo $BASHPID >pid; exec "$ctl" batch --state state "$@" -- bash -c "$job" "$step" 2>>said); }
		'"$1" "$ctl" "$2" "$STEP" &
	RUNNER=$!
}

# This script adds up its input. It waits for $0.N after the numbers 2000 and 3000.
sums='while read -r n; do
	((sum += n))
	case $n in 2000|3000) echo $n; until [ -e "$0.$n" ]; do sleep 0.2; done; esac
done; echo $sum; exit 7'

test_batch_piped_input() {
	step_dirs && batch_in_shell 'seq 4000 | batch >>out' "$sums" && has_lines "$DIR/out" 2000 &&
		signal_batch USR1 && batch_exits 85 && allow_step 2000 &&
		batch_in_shell 'seq 2 4000 | batch >>out' "$sums" && batch_exits 125 &&
		on n1 grep 'lacks what the job has read' "$DIR/said" &&
		batch_in_shell 'seq 4000 | batch >>out' "$sums" && has_lines "$DIR/out" '2000 3000' &&
		signal_batch KILL && batch_exits 137 && allow_step 3000 &&
		batch_in_shell 'seq 4000 | batch >>out' "$sums" && batch_exits 7 &&
		has_lines "$DIR/out" '2000 3000 8002000' && on n1 test ! -e "$DIR/state"
}

# As with "kill -USR1 %1". The job cannot be saved at first, and must not take that for the end.
test_batch_producer_signalled() {
	local job="mkdir -p \$0.d; exec 3>\$0.d/file; $sums"

	step_dirs && STEP=$DIR/step && as n1 touch "$STEP.2000" "$STEP.3000" &&
		batch_in_shell '{ seq 2000; exec sleep 999; } | batch >>out' "$job" && has_lines "$DIR/out" 2000 &&
		as n1 chmod 0 "$STEP.d" && as n1 sh -c 'kill -USR1 $(cat $0/pid) $(pgrep -xf "sleep 999")' "$DIR" &&
		says "$DIR/said" 'not saved' && sleep 3 && as n1 chmod 700 "$STEP.d" && batch_exits 85 &&
		batch_in_shell 'seq 4000 | batch >>out' "$job" && batch_exits 7 &&
		has_lines "$DIR/out" '2000 3000 8002000'
}

test_batch_older_checkpoint_of_pipe() {
	local run=(batch_in_shell 'seq 4000 | batch >>out' "$sums")

	step_dirs && "${run[@]}" && has_lines "$DIR/out" 2000 && signal_batch USR1 && batch_exits 85 &&
		as n1 cp "$DIR/state/continuum.checkpoint" "$DIR" && allow_step 2000 &&
		"${run[@]}" && has_lines "$DIR/out" '2000 3000' && signal_batch USR1 && batch_exits 85 &&
		"${run[@]}" && poll 60 eval '[[ $(ctl n1 ps) == *running* ]]' && signal_batch USR1 && batch_exits 85 &&
		as n1 cp "$DIR/continuum.checkpoint" "$DIR/state" && allow_step 3000 && "${run[@]}" &&
		batch_exits 125 && on n1 grep 'not one of the last two checkpoints' "$DIR/said"
}

# As with "systemctl kill". The job catches the signal, and fails before it can be saved.
test_batch_all_get_usr1() {
	step_dirs || return
	local steps="trap 'exit 1' USR1; mkdir $DIR/a; exec 3>$DIR/a/file; $steps"

	begin_batch && has_lines "$DIR/out" 1 && stop_batch_on n1 && allow_step 2 && begin_batch &&
		has_lines "$DIR/out" '1 2' && as n1 chmod 0 "$DIR/a" && signal_batch USR1 &&
		says "$DIR/said" 'not saved' && as n1 pkill -USR1 -f '^sh -c trap' && batch_exits 85 &&
		as n1 chmod 700 "$DIR/a" && allow_step 3 && begin_batch && batch_exits 7 && has_lines "$DIR/out" '1 2 3'
}

# The first resume takes back what it can, and is then refused. The second has no record of that.
test_batch_repeats_after_refusal() {
	local steps="exec 3</local/steps.$count/in; echo 1; until [ -e \$0.2 ]; do sleep 0.2; done; cd /local/steps.$count
		mkdir made; echo line >>results; touch \$0.3; until [ -e \$0.4 ]; do sleep 0.2; done"
	local status=0

	step_dirs && as n1 touch "$DIR/results" "$DIR/in" && begin_batch && has_lines "$DIR/out" 1 &&
		stop_batch_on n1 && begin_batch && allow_step 2 && reached_step 3 && kills_batch || return
	as n1 sh -c 'exec >>$0; echo other; until [ -e $1.5 ]; do sleep 0.2; done' "$DIR/results" "$STEP" &
	has_lines "$DIR/results" 'line other' && as n1 mv "$DIR/in" "$DIR/away" && begin_batch && batch_exits 125 &&
		on n1 test ! -e "$DIR/made" && on n1 sh -c 'rm -f /dev/shm/continuum-undo.*' &&
		as n1 mv "$DIR/away" "$DIR/in" && allow_step 4 && begin_batch && batch_exits 135 || status=1
	allow_step 5
	return $status
}

test_blocks_power() {
	needs_disks && step_dirs &&
		GPID=$(as n1 "$ctl" run -d -- sh -c "echo whole >$DIR/closed; $steps" "$STEP") &&
		becomes 60 1 logged_lines && ID=$(as n1 "$ctl" checkpoint --kill --blocks "$GPID") &&
		lab crash n1 && boots n1 && [ "$(lines_of "$DIR/closed")" = whole ] && drop_blocks
}

# A loop resumes the job with the same pipe. After SIGKILL, some of the input is gone.
test_batch_same_pipe() {
	step_dirs && batch_in_shell 'seq 4000 | for i in 1 2 3; do batch; done >>out' "$sums" &&
		has_lines "$DIR/out" 2000 && signal_batch USR1 && poll 60 on n1 test -e "$DIR/state/continuum.checkpoint" &&
		allow_step 2000 && has_lines "$DIR/out" '2000 3000' && signal_batch KILL && batch_exits 125 &&
		on n1 grep 'since its checkpoint is gone' "$DIR/said" && allow_step 3000 &&
		batch_in_shell 'seq 4000 | batch >>out' "$sums" && batch_exits 7 &&
		has_lines "$DIR/out" '2000 3000 8002000'
}

test_batch_same_pipe_unsaved() {
	step_dirs && batch_in_shell 'seq 4000 | for i in 1 2 3; do batch; done >>out' "$sums" &&
		has_lines "$DIR/out" 2000 && signal_batch KILL && batch_exits 125 &&
		on n1 grep 'in its last run is gone' "$DIR/said" && allow_step 2000 && allow_step 3000 &&
		batch_in_shell 'seq 4000 | batch >out' "$sums" && batch_exits 7 &&
		has_lines "$DIR/out" '2000 3000 8002000'
}

# The named pipe stays open, so what is in it is not the start of the input.
test_batch_named_pipe() {
	step_dirs && batch_in_shell 'mkfifo in; seq 4000 >in & exec <in; batch >>out; batch >>out
		[ $? = 125 ] && batch --force >>out' "$sums" &&
		has_lines "$DIR/out" 2000 && signal_batch USR1 &&
		poll 60 on n1 grep -q 'from this named pipe before: if' "$DIR/said" &&
		allow_step 2000 && allow_step 3000 && batch_exits 7 && has_lines "$DIR/out" '2000 3000 8002000'
}

# What the job does not read is for the next command. A job that has had all needs no more.
test_batch_rest_of_input() {
	step_dirs && batch_in_shell 'seq 3 | { batch; cat; } >rest' 'read -r n; echo "job $n"' && batch_exits 0 &&
		has_lines "$DIR/rest" 'job 1 2 3' &&
		batch_in_shell 'batch <<<0 >>out' "cat; $steps" && has_lines "$DIR/out" '0 1' &&
		signal_batch USR1 && batch_exits 85 && allow_step 2 && allow_step 3 &&
		batch_in_shell 'batch </dev/null >>out' "cat; $steps" && batch_exits 7 && has_lines "$DIR/out" '0 1 2 3'
}

# The caller reads the pipe while the job runs. That matters only if the job reads it too.
test_batch_shared_input() {
	step_dirs && batch_in_shell 'seq 3 | { batch <&0 >out & until [ -s out ]; do sleep 0.2; done; cat >rest; wait $!; }' \
		"$steps" && has_lines "$DIR/rest" '1 2 3' && allow_step 2 && has_lines "$DIR/out" '1 2' &&
		allow_step 3 && batch_exits 7 && has_lines "$DIR/said" ''
}

# The shell that has opened the job's input and output goes on where the job ends.
test_batch_shared_offsets() {
	step_dirs && batch_in_shell 'seq 3 >in; { batch; batch; echo "status $?"; cat <&3; } >out 3<in' \
		'read -u 3 a; echo $a; until [ -e "$0.2" ]; do sleep 0.2; done; read -u 3 a; echo $a; exit 7' &&
		has_lines "$DIR/out" 1 && signal_batch USR1 && poll 60 on n1 test -e "$DIR/state/continuum.checkpoint" &&
		allow_step 2 && batch_exits 0 && has_lines "$DIR/out" '1 2 status 7 3'
}

# A loop reads the names of checkpoints from the file that their jobs had as standard input.
test_restore_leaves_input() {
	step_dirs && as n1 env -C "$DIR" bash -c 'seq 2 >list; { cat >/dev/null
			"$0" run -- sh -c "$1" "$2" >out <&0 & until [ -s out ]; do sleep 0.2; done
			"$0" checkpoint --kill $("$0" ps | awk "NR == 2 { print \$1 }") image; wait; } <list
		touch "$2.2" "$2.3"
		while read -r n; do [ $n = 2 ] || "$0" restore image; echo $n >>seen; done <list' \
		"$ctl" "$steps" "$STEP" && has_lines "$DIR/out" '1 2 3' && has_lines "$DIR/seen" '1 2'
}

# The job was saved on another node, and has run on. Its shell goes on where the restored job ends.
test_restore_shared_offset() {
	local shell

	step_dirs || return
	as n1 sh -c 'exec >"$0/out"; "$1" run --to n2 -- sh -c "$2" "$3"; "$1" restore "$4"; echo "status $?"' \
		"$DIR" "$ctl" "$steps" "$STEP" "$SHARED/image.$count" 2>"$work/restore" &
	shell=$!
	has_lines "$DIR/out" 1 && GPID=$(ctl n1 ps | awk 'NR == 2 { print $1 }') &&
		as n1 "$ctl" checkpoint "$GPID" "$SHARED/image.$count" && allow_step 2 &&
		has_lines "$DIR/out" '1 2' && as n1 "$ctl" kill -s KILL "$GPID" &&
		poll 60 grep -q 'is cut back' "$work/restore" && allow_step 3 && wait $shell && has_lines "$DIR/out" '1 2 3 status 7'
}

# The job enlarges its pipe, and relies on whole records. Checkpoints come while it reads.
test_batch_input_records() {
	local writer='syswrite STDOUT, sprintf("%099d\n", $_) for 1 .. 6000'
	local reader='fcntl STDIN, 1031, 1 << 20; while (sysread STDIN, $r, 100) {
		$r eq sprintf("%099d\n", ++$n) or die "record $n"; $n % 500 or select $u, $u, $u, 0.3 } print $n'

	step_dirs && batch_in_shell "perl -e ${writer@Q} | batch --every 100ms >out" "perl -e ${reader@Q}" &&
		batch_exits 0 && has_lines "$DIR/out" 6000 &&
		batch_in_shell 'batch >out <<<"$(seq 5000)"' 'dd bs=20000 count=1 status=none | wc -c' &&
		batch_exits 0 && has_lines "$DIR/out" 20000 &&
		batch_in_shell 'seq 5 | batch >out 5<&0' 'read a; read -u 5 b; read c; echo $a $b $c' &&
		batch_exits 0 && has_lines "$DIR/out" '1 2 3'
}

# The input had ended, perhaps because its producer was killed. A longer or another one is refused.
test_batch_ended_input() {
	step_dirs && batch_in_shell 'batch <<<a >>out' "cat; $steps" && has_lines "$DIR/out" 'a 1' &&
		signal_batch USR1 && batch_exits 85 && allow_step 2 && allow_step 3 &&
		batch_in_shell 'batch <<<b >>out' "cat; $steps" && batch_exits 125 &&
		batch_in_shell "batch <<<\$'a\nb' >>out" "cat; $steps" && batch_exits 125 &&
		on n1 grep 'is longer now' "$DIR/said" &&
		batch_in_shell 'echo a | batch >>out' "cat; $steps" && batch_exits 7 && has_lines "$DIR/out" 'a 1 2 3'
}

test_batch_piped_output() {
	step_dirs && batch_in_shell 'batch | cat >>out' "$steps" && has_lines "$DIR/out" 1 &&
		signal_batch USR1 && batch_exits 85 && allow_step 2 && batch_in_shell 'batch | cat >>out' "$steps" &&
		has_lines "$DIR/out" '1 2' && has_lines "$DIR/said" '' && signal_batch KILL && batch_exits 137 &&
		allow_step 3 && batch_in_shell 'batch | cat >>out' "$steps" && batch_exits 7 &&
		on n1 grep 'repeats what it has written to its pipe' "$DIR/said"
}

# The shell has its pipes under other descriptors, and the rest of its input in a here-document.
test_batch_redirected() {
	local loop="read a; for i in 1; do echo \$a >>loop; until [ -e \$0.1 ]; do sleep 0.2; done; done </dev/null >/dev/null
		wc -l; exit 7" line

	step_dirs || return
	for line in 'seq 20000 | batch | cat >out' '(echo $BASHPID >pid
		exec "$ctl" batch --state state -- bash -c "$job" "$step" <<<"$(seq 20000)") | cat >out'; do
		rm -f "$(here "$STEP.1")" && as n1 rm -f "$DIR/loop" &&
			batch_in_shell "$line" "$loop" && has_lines "$DIR/loop" 1 && signal_batch USR1 &&
			poll 60 on n1 test -e "$DIR/state/continuum.checkpoint" && batch_exits 85 && allow_step 1 &&
			batch_in_shell "$line" "$loop" && batch_exits 7 && has_lines "$DIR/out" 19999 || return
	done
}

test_batch_under_lock() {
	local line='exec 9>lock; flock -n 9 && batch >>out'

	step_dirs && batch_in_shell "$line" "$steps" && has_lines "$DIR/out" 1 && signal_batch USR1 &&
		batch_exits 85 && allow_step 2 && batch_in_shell "$line" "$steps" && has_lines "$DIR/out" '1 2' &&
		fails as n1 flock -n "$DIR/lock" true && allow_step 3 && batch_exits 7
}

# find is deep in a tree at the checkpoint, and removes it. The restore makes it again.
test_batch_tree_walk() {
	local job='mkdir -p t/{a,b}/c/d/e/f/g; touch t/{a,b}/c/d/e/f/g/x
		find t -type f -exec sh -c "echo in; until [ -e $0.2 ]; do sleep 0.2; done" \; -delete -o -delete
		echo $? $(ls -d t); mkdir -p other/{1..20}; until [ -e "$0.3" ]; do sleep 0.2; done; exit 7'

	step_dirs && batch_in_shell 'batch >>out' "$job" && has_lines "$DIR/out" in && signal_batch USR1 &&
		batch_exits 85 && allow_step 2 && batch_in_shell 'batch >>out' "$job" &&
		has_lines "$DIR/out" 'in in 0' && poll 60 on n1 test -d "$DIR/other/20" && signal_batch KILL &&
		batch_exits 137 && allow_step 3 && batch_in_shell 'batch >>out' "$job" && batch_exits 7 &&
		has_lines "$DIR/out" 'in in 0'
}

# The restore puts an open input back, on a file system that sets times in whole seconds.
test_batch_coarse_time() {
	local job="echo a >in; exec 3<in; echo 1; until [ -e \$0.2 ]; do sleep 0.2; done; cat in; rm in
		echo 2; until [ -e \$0.3 ]; do sleep 0.2; done; exit 7"

	step_dirs && DIR=$STEP.dir && as n1 mkdir "$DIR" && batch_in_shell 'batch >>out' "$job" &&
		has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 && allow_step 2 &&
		batch_in_shell 'batch >>out' "$job" && has_lines "$DIR/out" '1 a 2' && signal_batch KILL &&
		batch_exits 137 && allow_step 3 && batch_in_shell 'batch >>out' "$job" && batch_exits 7 &&
		has_lines "$DIR/out" '1 a 2'
}

# wrapped_batch NODE SETUP [OPTION...]: a wrapper runs SETUP, and removes $scratch afterwards.
wrapped_batch() {
	as "$1" sh -c 'eval "$1"; shift
		sh -c "echo \$\$ >$0/pid; exec \"\$@\"" sh "$@" >>"$0/out" 2>"$0/said"
		status=$?; rm -r "$scratch"; exit $status' "$DIR" "$2" \
		"$ctl" batch --state "$DIR/state" "${@:3}" -- sh -c "$steps" "$STEP" &
	RUNNER=$!
}

wrapped_is_stopped() {
	step_dirs && DIR=$STEP.dir && as n1 mkdir "$DIR" && wrapped_batch n1 "$1" && has_lines "$DIR/out" 1 &&
		stop_batch_on n1 && allow_step 2
}

wrapped_is_refused() { wrapped_batch "$1" "$2" && batch_exits 125 && on n1 grep "$3" "$DIR/said"; }

# test_batch_scratch NODE: the job first uses TMPDIR when it has resumed on NODE.
test_batch_scratch() {
	local steps='echo 1; until [ -e $0.2 ]; do sleep 0.2; done; seq 9000 | sort -S 1k | wc -l'
	local setup='scratch=$(mktemp -d); export TMPDIR=$scratch'

	wrapped_is_stopped "$setup" &&
		wrapped_is_refused "$1" "$setup; : >\$scratch/staged" 'as $TMPDIR, and that is gone' &&
		wrapped_batch "$1" "$setup" && batch_exits 0 && has_lines "$DIR/out" '1 9000'
}

# The second run has another TMPDIR than the job. Its checkpoint must have the job's files.
test_batch_scratch_on_disk() {
	local steps='exec 2>&1; echo a >$TMPDIR/a; echo 1; until [ -e $0.2 ]; do sleep 0.2; done
		echo b >$TMPDIR/b; echo 2; until [ -e $0.3 ]; do sleep 0.2; done; cat $TMPDIR/a $TMPDIR/b'
	local setup='scratch=$(mktemp -d -p /local); export TMPDIR=$scratch'

	needs_disks || return
	wrapped_is_stopped "$setup" && wrapped_batch n2 "$setup" && has_lines "$DIR/out" '1 2' &&
		stop_batch_on n2 && allow_step 3 && wrapped_batch n3 "$setup" && batch_exits 0 &&
		has_lines "$DIR/out" '1 2 a b'
}

# The command that takes over has the job's busy output as its standard error.
test_batch_takeover_is_silent() {
	local steps='i=0; until [ -e $0.2 ]; do echo $((i += 1)) >&2; sleep 0.1; done' status=0
	local command=(sh -c 'exec "$1" batch --state "$0/state" --every 5s -- sh -c "$2" "$3" >>"$0/out" 2>&1')

	step_dirs && DIR=$STEP.dir && as n1 mkdir "$DIR" || return
	as n2 "${command[@]}" "$DIR" "$ctl" "$steps" "$STEP" &
	appears "$DIR/state/continuum.checkpoint" && poll 60 test -e "$(here "$DIR/state/continuum.appends")" &&
		lab crash n2 || return
	wait $!
	sleep 20	# a write of the job could not be so late
	allow_step 2 && as n1 "${command[@]}" "$DIR" "$ctl" "$steps" "$STEP" || status=1
	grep -v '^[0-9]*$' "$(here "$DIR/out")"
	boots n2 && [ $status = 0 ] && [ -z "$(grep '^[0-9]*$' "$(here "$DIR/out")" | sort | uniq -d)" ]
}

# test_batch_staged SETUP: the wrapper would look for the result at another path than the job has.
test_batch_staged() {
	local steps='echo 1; until [ -e $0.2 ]; do sleep 0.2; done; echo 2'
	local setup="scratch=\$(mktemp -d); $1"

	wrapped_is_stopped "$setup" && wrapped_is_refused n1 "$setup" 'as $DATA, and that is gone' &&
		wrapped_batch n1 "$setup" --force && batch_exits 0 && has_lines "$DIR/out" '1 2'
}

# test_batch_wiped STAGING: each run has the same directory on a disk, whose files are not saved.
test_batch_wiped() {
	local steps='echo a >>$DATA/part; sleep 1; echo 1; until [ -e $0.2 ]; do sleep 0.2; done; cat $DATA/part'
	local setup="scratch=/local/scratch.$count; export DATA=\$scratch; mkdir \$scratch; $1"

	needs_disks || return
	wrapped_is_stopped "$setup" && wrapped_is_refused n1 "$setup" 'part was written.* made anew'
}

# A scheduler has made TMPDIR in a directory that cannot be listed.
test_hidden_tmpdir() {
	local n dir=/var/tmp/jobs/17

	for n in n1 n2; do
		on $n sh -c 'install -d -m 711 "${0%/*}"; install -d -o "$1" "$0"' $dir "$USER" || return
	done
	disk_job $dir && as n1 env TMPDIR=$dir "$ctl" checkpoint --kill "$GPID" "$IMAGE" && allow_step 2 &&
		scratch_prints n2 '1 2'
}

# A hard link keeps a file from being saved. Then the scheduler empties TMPDIR.
test_unsaved_in_tmpdir() {
	own_disks && disk_job "$DISK" && on n1 ln "$DISK/parts/a" "$DISK.link" &&
		as n1 env TMPDIR="$DISK" "$ctl" checkpoint --kill "$GPID" "$IMAGE" && on n1 rm -r "$DISK/parts" &&
		refused n1 'parts/a .*could not be saved' "$IMAGE"
}

test_unlisted_shm() {
	local status=0

	on n1 chmod 1733 /dev/shm && disk_job /dev/shm && as n1 "$ctl" checkpoint --kill "$GPID" "$IMAGE" &&
		refused n2 '/dev/shm.*could not be saved' "$IMAGE" || status=1
	on n1 sh -c 'chmod 1777 /dev/shm; rm -r /dev/shm/parts' && return $status
}

batch_tests() {
	add -     "batch: the job finishes after SIGTERM to the command" test_batch_finishes_after_term
	add slow  "batch: the job ignores SIGTERM, and finishes" test_batch_ignores_term
	add -     "batch: SIGTERM interrupts a resume" test_batch_resume_interrupted
	add -     "batch: old files of the state are purged" test_batch_state_purged
	add slow  "batch: another job of the user has its GPID" test_batch_gpid_reused
	add debug "restored: an input that had stayed at home has changed" test_input_at_home
	add gate  "batch: stopped twice, and resumed" test_batch
	add -     "batch: its state has been removed" test_batch_state_removed
	add -     "batch: a second command on another node" test_batch_two_nodes
	add -     "batch: a stopped command keeps its directory" test_batch_stopped_owner
	add -     "batch: a command that was replaced ends" test_batch_replaced_owner
	add -     "batch: the checkpoint stays if the deputy fails" test_batch_deputy_fails
	add -     "batch: its whole unit gets SIGTERM" test_batch_unit_stopped
	add wide  "batch: input from a pipe is read once" test_batch_piped_input
	add -     "batch: resumed with the same pipe" test_batch_same_pipe
	add -     "batch: started again with the same pipe" test_batch_same_pipe_unsaved
	add slow  "batch: resumed with the same named pipe" test_batch_named_pipe
	add -     "batch: input that the job has not read, or all read" test_batch_rest_of_input
	add -     "batch: its caller reads the same pipe" test_batch_shared_input
	add wide  "batch: its caller shares the offsets of its files" test_batch_shared_offsets
	add -     "restored: its caller reads its former input" test_restore_leaves_input
	add debug "restored: its caller shares the offset of its output" test_restore_shared_offset
	add -     "batch: its input keeps its records" test_batch_input_records
	add -     "batch: an input that had ended" test_batch_ended_input
	add -     "batch: output that a pipe gets twice is reported" test_batch_piped_output
	add -     "batch: under a lock of its caller" test_batch_under_lock
	add debug "batch: a walk through a tree that is made again" test_batch_tree_walk
	add -     "batch: an input comes back with a coarser time" test_batch_coarse_time
	add -     "restore: a stamp gets its time back after a chmod" test_stamp_and_chmod
	add slow  "batch: killed on two nodes after one checkpoint" test_batch_attempts
	add slow  "batch: 17,000 temporary files through two changes of node" test_batch_many_files
	add -     "batch: killed during a checkpoint" test_batch_crash
	add -     "batch: the checkpoint at a stop fails" test_batch_unwilling
	add -     "batch: so does the first checkpoint" test_batch_never_saved
	add -     "batch: a job that can be saved only after some seconds" test_batch_saved_late
	add -     "batch: the same command in another directory" test_batch_elsewhere
	add -     "batch: resumed with other files as its streams" test_batch_other_files
	add -     "batch: another user has made its state directory" test_batch_foreign_state
	add -     "batch: the state directory has files of the user" test_batch_users_files
	add -     "batch: the job makes files in the state directory" test_batch_jobs_files
	add -     "batch: killed after it has resumed another user's process" test_batch_killed_as_root
	add -     "batch: killed before its first checkpoint" test_batch_unsaved
	add debug "batch: closed temporary files come back" test_batch_temporary
	add -     "batch: temporary files that their owner may not read" test_batch_unreadable
	add -     "restored: closed temporary files are put back" test_scratch stay n1
	add -     "restored: closed temporary files that are gone" test_scratch wipe n1
	add -     "restored: closed temporary files, on another node" test_scratch stay n2
	add debug "restored: closed temporary files of a guest" test_scratch wipe n1 n2
	add -     "restored: closed temporary files of an earlier time" test_scratch_stale
	add -     "batch: closed temporary files that it has left on a node" test_batch_returns
	add -     "batch: what others have appended to a file that it has left" test_batch_returns_to_shared
	add -     "security: a link does not lead batch to other files on its old node" test_batch_returns_to_link
	add -     "batch: files that it has left in /var/tmp" on_var_tmp test_batch_returns /var/tmp
	add -     "batch: a changed file in /var/tmp is set aside" on_var_tmp test_batch_returns_to_shared /var/tmp 'a other'
	add -     "batch: the state of another task of an array" test_batch_other_task
	add -     "batch: a job that fails for lack of memory keeps its checkpoint" test_batch_short_of_memory
	add -     "batch: a job that fails slowly keeps its good checkpoint" test_batch_slow_failure
	add -     "batch: a job that loses its reader keeps its checkpoint" test_batch_lost_reader
	add -     "batch: a copy of a stopped state repeats no output" test_batch_copied_state -a
	add -     "batch: nor does a copy that consists of hard links" test_batch_copied_state -al
	add slow  "batch: two jobs append to one file, and their node crashes" test_batch_shared_results
	add -     "batch: a job that has repeated a line does not end with 0" test_batch_repeats
	add -     "batch: the job's errors are taken back before the command's" test_batch_own_errors
	add -     "batch: the user goes back to an older checkpoint" test_batch_older_checkpoint
	add -     "batch: an older checkpoint does not get the newest position in a pipe" \
		test_batch_older_checkpoint_of_pipe
	add -     "batch: the stop signal ends the producer too" test_batch_producer_signalled
	add -     "batch: the job gets SIGUSR1 too, and fails" test_batch_all_get_usr1
	add -     "batch: a refused resume does not forget repeated lines" test_batch_repeats_after_refusal
	add slow  "checkpoint: closed files survive a crash after one in blocks" test_blocks_power
	add -     "batch: killed after it has written to a copy of its output" test_batch_copied_output kills_batch
	add slow  "batch: its node crashes after it has written to such a copy" test_batch_copied_output crashes_batch
	add - "batch: the output is overwritten between two runs" test_batch_overwritten '>'
	add - "batch: so is output that the job appends" test_batch_overwritten '>>'
	add - "batch: that is noticed after a chmod of the state" test_batch_overwritten '>' 'chmod -R g+rX $0'
	add -     "batch: a log that a shell has put aside" test_log_aside
	add debug "batch: a shell in a redirection" test_batch_redirected
	add -     "batch: its temporary output comes back" test_batch_temporary_output
	add -     "restored: closed temporary files, twice on another node" test_scratch_twice
	add debug "restored: closed temporary files, saved from another node" test_scratch_from_afar
	add -     "restored: a temporary file with an access control list" test_scratch_acl
	add slow  "restored: a directory that the job empties as it reads it" test_scratch_consumed
	add slow  "restored: a directory whose entries are put back" test_scratch_consumed_again
	add -     "restored: a temporary file that is replaced" test_scratch_replaced
	add -     "restored: a temporary file below an unlisted directory" test_scratch_hidden
	add -     "restored: a temporary file below another user's directory" test_scratch_squatted
	add -     "checkpoint: SIGKILL while it copies temporary files" test_scratch_killed_command
	add -     "restored: a temporary directory that cannot be searched" test_scratch_closed_directory
	add -     "restored: a small temporary directory that is being read" test_scratch_listing 50 n2
	add -     "restored: a large temporary directory that is being read" test_scratch_listing 2000 n1
	add -     "restored: a directory that is being read, with a copy on each node" test_listing_of_copy
	add -     "restored: a directory that is being read, on 9p and another node" test_listing_of_share
	add -     "restored: files in /var/tmp, on another node" on_var_tmp test_scratch_var_tmp
	add debug "restored: files in TMPDIR on a disk, on another node" test_scratch_tmpdir
	add debug "restored: closed files on its home's disk, on another node" test_own_disk
	add debug "restored: the last of many inputs is checked too" test_many_inputs
	add debug "restored: closed files in very many directories" test_own_disk_crowded
	add -     "restored: empty directories of its home's disk" test_own_disk_empty n1
	add -     "restored: empty directories that a guest has made" test_own_disk_empty n3
	add -     "restored: empty directories keep times and attributes" test_own_disk_empty_times
	add -     "restored: closed files of which another node has older ones" test_own_disk_outdated
	add -     "restored: a guest's closed files on its home's disk" test_own_disk --to n2
	add -     "restored: a renamed file on its home's disk" test_own_disk_renamed
	add -     "restored: files on its home's disk that it has removed" test_own_disk_cleared
	add debug "restored: a job that has asked nscd" test_nscd
	add -     "checkpoint refuses a mapping that cannot be opened again" test_closed_mapping
	add -     "restored: a temporary database that is open" test_scratch_database
	add -     "restored: closed temporary files, by root" test_scratch_root
	add -     "restored: closed temporary files that cannot be saved" test_scratch_unsaved
	add slow  "batch: closed files survive a crash" test_batch_power
	add slow  "batch: results survive a crash after the end" test_batch_results
	add -     "restored: appended output is cut back" test_output_cut '>>'
	add -     "restored: written output is cut back" test_output_cut '>'
	add -     "restored: another program's slice of a file stays" test_slice writes_slice
	add -     "restored: a slice stays if the job has written too" test_slice \
		'allow_step 2 && becomes 60 "1 2" logged_lines && writes_slice'
	add -     "batch: the caller's output is cut back during a redirection" test_batch_hidden_output
	add -     "batch: a slice that is written between two runs stays" test_batch_slice
	add -     "batch: a hangup that the job catches leaves the checkpoint" test_batch_hangup
	add -     "restored: output of a guest is cut back" test_output_cut '>>' n2
	add -     "restored: written output of a guest is cut back" test_output_cut '>' n2
	add -     "restored: output is kept, or has shrunk" test_output_kept
	add -     "restored: output is cut with the user's rights" test_output_rights
	add -     "restored: its log is cut back" test_log_cut
	add -     "restored: the log of a guest is cut back" test_log_cut n2
	add -     "restored: a job that keeps opening directories" test_changing_directories
	add debug "restored: output of a guest that root has opened" test_inherited_output 644 n2
	add debug "restored: output in a directory of root" test_inherited_output 666 n1
	add debug "checkpoint refuses what lies below a closed directory" test_closed_directory
	add -     "restored: an input that has grown" test_input_grows
	add debug "restored: output that is read-only" test_read_only_output
	add -     "restored: read-only output of a guest" test_read_only_output n2
	add -     "restored: a file that is written in place" test_written_in_place
	add -     "restored: a script that was saved abroad" test_script_abroad
	add -     "restored: mapped files that are replaced or gone" test_mapped_files
	add -     "restored: mapped files of a guest" test_mapped_files n2
	add debug "restored: a named semaphore" test_named_semaphore
	add -     "restored: a named semaphore that a guest has made" test_named_semaphore before
	add -     "restored: a named semaphore that has migrated" test_named_semaphore after
	add slow  "restored: half of the node's memory" test_large_image
	add -     "checkpoint refuses a file that cannot be opened again" test_cannot_reopen
	add -     "restored: TMPDIR in a directory that cannot be listed" on_var_tmp test_hidden_tmpdir
	add -     "batch: the job removes the locked file" test_batch_lock_removed
	add slow  "batch: the job copies its state out and back" test_batch_copied_back 'cp -r'
	add slow  "batch: the job replaces the files of its state" test_batch_copied_back 'cp -r --remove-destination'
	add slow  "batch: the job copies an older checkpoint back" test_batch_older_copied_back
	add -     "batch: a wrapper removes TMPDIR" test_batch_scratch n1
	add -     "batch: a wrapper's TMPDIR, on another node" test_batch_scratch n2
	add -     "batch: a wrapper's TMPDIR on a disk, in three runs" test_batch_scratch_on_disk
	add slow  "batch: a takeover adds nothing to the job's output" test_batch_takeover_is_silent
	add -     "batch: a wrapper has a new directory for results" test_batch_staged 'export DATA=$scratch'
	add -     "batch: a wrapper has a new file for input" test_batch_staged 'export DATA=$scratch/in; : >$DATA'
	add -     "batch: a wrapper wipes a directory on a disk" test_batch_wiped :
	add -     "batch: a wrapper stages a changed file again" test_batch_wiped 'echo in >$DATA/part'
	add -     "restored: an unsaved file in TMPDIR is missed" test_unsaved_in_tmpdir
	add -     "restored: files in a tmpfs that cannot be listed are missed" test_unlisted_shm
}
