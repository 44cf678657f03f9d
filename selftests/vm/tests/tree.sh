# SPDX-License-Identifier: GPL-2.0
#
# Migration of process trees. The workloads tree and shares verify themselves. A script must give
# the same output and exit status as a run that does not migrate. To migrate at a chosen stage, the
# script creates the file at.STAGE and waits for go.STAGE.

# ---- programs of several processes ----

test_tree() { travels tree "$1"; }

# The exit of the source copy is not reported to any process.
test_tree_heirs() { USER=root travels tree heirs; }

# Single-process workloads run as children of a shell. Each keeps its own state.
test_tree_crowd() {
	local p

	run_nr=$((${run_nr:-0} + 1))
	OUT=$SHARED/crowd.$count.$run_nr.out STOP=$SHARED/crowd.$count.$run_nr.stop
	GPID=$(as n1 "$ctl" run -d -- sh -c 'out=$0; exec sh -c "$@" >"$out" 2>&1' "$OUT" '
		stop=$0 bin=$1 pids= failed=0
		shift
		for p; do
			case $p in files|memory) dir=$stop.$p.dir ;; *) dir= ;; esac
			"$bin/$p" "$stop" $dir >"$stop.$p" 2>&1 &
			pids="$pids $!"
		done
		for p; do until grep -qsE "^ready|^FAIL" "$stop.$p"; do sleep 0.1; done; done
		echo ready
		for p in $pids; do wait $p || failed=$?; done
		for p; do sed "s/^/$p: /" "$stop.$p"; done
		[ $failed = 0 ] && echo PASS; exit $failed' "$STOP" "$bin" "$@") || return
	says "$OUT" ^ready 60 || return
	for n in "${NODES[@]:1}" n1; do move "$n" || { tail -n 3 "$(here "$STOP")".*; return 1; }; done
	stop || return
	for p; do grep -q "^$p: PASS" "$(here "$OUT")" || { cat "$(here "$OUT")"; return 1; }; done
}

# A tree with many kinds of members migrates back and forth.
test_tree_often() {
	local i to=n1

	start tree zombies,groups,stopped,later,orphan=1,reaper,threads,many=10 || return
	for ((i = 0; i < ${SOAK:-6}; i++)); do
		[ $to = n1 ] && to=n2 || to=n1
		move $to || { cat "$(here "$OUT")"; return 1; }
	done
	stop
}

# Members that are forking, executing or exiting are no reason to refuse a migration.
test_tree_explained() {
	start tree churn || return
	as n1 sh -c 'for i in $(seq 60); do "$0" explain "$1" n2; done' "$ctl" "$GPID" >"$work/said" 2>&1
	! grep '^stop: \|^continuumctl: ' "$work/said" && stop
}

test_shares() { travels shares "$1"; }

# System V shared memory and semaphores that only the members use.
test_sysv() { travels shares sysv; }

# POSIX shared memory and semaphores are files in the /dev/shm of the home node.
test_shm_names() { travels shares names; }

# When the first process exits on a remote host, its remaining children are killed.
test_tree_leaves() {
	local status=0

	start tree leaves && move n2 || return
	touch "$(here "$STOP")"
	as n1 "$ctl" wait "$GPID" >"$work/wait" 2>&1 || status=$?
	[ $status = 3 ] || { echo "wait: exit status $status: $(cat "$work/wait")"; return 1; }
	nothing_left
}

test_tree_killed() {
	start tree many=12 && move n2 && move "${NODES[-1]}" || return
	as n2 "$ctl" kill -s KILL "$GPID" || return
	as n1 "$ctl" wait "$GPID" >"$work/wait" 2>&1
	[ $? = 137 ] || { echo "killed: $(cat "$work/wait")"; return 1; }
	nothing_left
}

# ---- scripts ----

# Shell code that defines the stages of a script, whose directory is $1.
gates='gate() { : >"$dir/at.$1"; until [ -e "$dir/go.$1" ]; do sleep 0.1; done; }; dir=$1'

# script_dir STAGE...: create $DIR, and $DIR/alone, in which all stages are already open.
script_dir() {
	local stage

	DIR=$SHARED/script.$count.$((run_nr = ${run_nr:-0} + 1))
	mkdir -m 777 "$(here "$DIR")" "$(here "$DIR")/alone" || return
	for stage; do : >"$(here "$DIR")/alone/go.$stage"; done
}

# script COMMAND...: run it on n1 with $DIR as its last argument, writing $DIR/out and $DIR/err.
script() {
	GPID=$(as n1 "$ctl" run -d "${run_options[@]}" -- \
		sh -c 'exec "$@" >"$0/out" 2>"$0/err"' "$DIR" "$@" "$DIR") ||
		{ echo "run: exit status $?"; return 1; }
}

# alone COMMAND...: run it on this machine, and save its output and exit status for comparison.
alone() {
	local status=0

	"$@" "$(here "$DIR")/alone" >"$work/alone" 2>"$work/alone.err" </dev/null || status=$?
	echo "exit status $status" >>"$work/alone"
}

# reaches STAGE: wait until the script has reached STAGE.
reaches() {
	local i

	for ((i = 0; i < 600 * SLOW; i++)); do
		[ ! -e "$(here "$DIR")/at.$1" ] || return 0
		sleep 0.1
	done
	echo "it does not come to stage $1"
	ctl n1 ps
	script_said
	return 1
}

# stage NAME NODE: at this stage, migrate the script to NODE and let it continue.
stage() {
	reaches "$1" || return
	move "$2" || { script_said; return 1; }
	: >"$(here "$DIR")/go.$1"
}

script_said() { head -n 40 "$(here "$DIR/out")" "$(here "$DIR/err")"; }

# The script must end with the same output and exit status as the run that did not migrate.
script_ends() {
	local status=0

	as n1 "$ctl" wait "$GPID" >"$work/wait" 2>&1 || status=$?
	{ cat "$(here "$DIR/out")"; echo "exit status $status"; } >"$work/moved.out"
	[ $status != 124 ] || { where_it_hangs; cat "$work/wait"; }
	# A file that was created on another node may have a time in the future.
	sed -i '/[Cc]lock skew\|modification time/d' "$(here "$DIR/err")"
	diff "$work/alone" "$work/moved.out" && diff "$work/alone.err" "$(here "$DIR/err")" && nothing_left && return
	echo "(unmoved <, moved >)"
	return 1
}

# A shell migrates while it waits for a child, and within a loop.
test_tree_sh() {
	local words=(sh -c 'sleep 3; echo a; : >"$1/at.loop"; until [ -e "$1/go.loop" ]; do sleep 0.1; done; echo b
		sleep 1; exit 3' sh)

	script_dir loop && alone "${words[@]}" && script "${words[@]}" || return
	move n2 && move "${NODES[-1]}" && stage loop n1 && script_ends
}

# Pipelines, command substitution, background jobs and wait, traps, here-documents.
test_tree_bash() {
	local words=(bash -c "$gates"'
		trap "echo leaving with \$?" EXIT
		trap "usr1=came" USR1
		sum=$( { seq 3000; gate 1; seq 5000; } | sort | md5sum)
		echo "$sum"
		{ for i in {1..500}; do echo $((i * i % 1009)); done; gate 2; (exit 7); } | sort -n | uniq -c | tail -n 3
		echo "${PIPESTATUS[*]}"
		(gate 3; kill -USR1 $$; exit 5) & a=$!
		(until [ -e "$dir/go.3" ]; do sleep 0.1; done; exit 6) & b=$!
		until [ "$usr1" ]; do sleep 0.1; done
		wait $b; echo "b $?"
		wait $a; echo "a $?"
		while read -r word; do echo "read $word"; done < <(echo one; gate 4; echo two)
		seq 7 | xargs -n 1 -P 3 sh -c "[ \$0 != 2 ] || { : >$dir/at.5; until [ -e $dir/go.5 ]; do sleep 0.1; done; }
			exit \$((\$0 == 7 ? 255 : 0))" 2>&1 | grep -o "exited with status.*"
		echo "${PIPESTATUS[*]}"
		wait
		exit 4' bash)

	script_dir 1 2 3 4 5 && alone "${words[@]}" && script "${words[@]}" || return
	stage 1 n2 && stage 2 "${NODES[-1]}" && stage 3 n1 && stage 4 n2 && stage 5 n1 && script_ends
}

# A script creates a FIFO on a remote host and is its only user. The FIFO migrates with its data.
# With the view, opening it would bring the job home.
test_lone_pipe() {
	local run_options=(--fs host)
	local words=(bash -c "$gates"'
		gate away; rm -f /tmp/lone; mkfifo -m 666 /tmp/lone; exec 3<>/tmp/lone; echo token >&3
		gate back; read -r word <&3; stat -c "$word %a" /tmp/lone; rm /tmp/lone' bash)

	script_dir away back && alone "${words[@]}" && script "${words[@]}" || return
	stage away n2 && stage back n1 && script_ends && ! on n2 ls /tmp/lone 2>/dev/null
}

# Several processes take turns on two pipes and a file that stay on the home node.
test_tree_home() {
	local home=/tmp/tree.$count alone status=0 pid words=(bash -c "$gates"'
		exec 3>"$2/file"
		take() { read -r line; echo "$1 $line" >&3; echo "$1 has taken $line"; }
		take first; (take second); gate 1; take third
		(gate 2; take fourth; (take fifth); take sixth) <&0 & wait
		take seventh | cat
		(gate 3; take eighth; exec cat >&3)
		echo "$?"; exit 9' bash)

	script_dir 1 2 3 && on n1 mkdir -m 777 "$home" || return
	alone=$(here "$DIR")/alone
	seq 500 | "${words[@]}" "$alone" "$alone" >"$work/alone" 2>"$work/alone.err" || status=$?
	echo "exit status $status" >>"$work/alone"
	as n1 bash -c 'cd /; dir=$0 home=$1; shift; seq 500 | "$@" "$dir" "$home" 2>"$dir/err" | cat >"$dir/out"
		echo "exit status ${PIPESTATUS[1]}" >>"$dir/out"' "$DIR" "$home" "$ctl" run -- "${words[@]}" >"$work/said" 2>&1 &
	pid=$!
	status=0
	reaches 1 && GPID=$(ctl n1 ps | awk '/bash/ { print $1 }') &&
		stage 1 n2 && stage 2 "${NODES[-1]}" && stage 3 n1 || { status=1; sweep; }
	wait $pid || { cat "$work/said"; return 1; }
	[ $status = 0 ] && diff "$work/alone" "$(here "$DIR/out")" && diff "$work/alone.err" "$(here "$DIR/err")" &&
		on n1 cat "$home/file" >"$work/file" && diff "$alone/file" "$work/file" && nothing_left
}

# make runs four jobs, one of which waits until the migrations are over.
test_tree_make() {
	local style='' words

	! make --help | grep -q jobserver-style || style=--jobserver-style=pipe		# a FIFO would be local to one node
	words=(sh -c 'cd / && exec make -s -j4 $0 -f "$1/makefile" "dir=$1"' "$style")
	script_dir hold || return
	tee "$(here "$DIR")/makefile" >"$(here "$DIR")/alone/makefile" <<-'END'
		parts := $(foreach i,1 2 3 4 5 6 7 8 9 10 11 12,$(dir)/part.$(i))
		$(dir)/all: $(dir)/held $(parts); @cat $(parts) | md5sum; cat $(parts) | wc -l
		$(dir)/part.%: ; @sleep 0.2; seq $*000 | sort -r | awk '{ print $$1 * 7 % 1013 }' >$@
		$(dir)/held: ; @: >$(dir)/at.hold; until [ -e $(dir)/go.hold ]; do sleep 0.1; done; : >$@
	END
	alone "${words[@]}" && script "${words[@]}" && reaches hold || return
	move n2 && move "${NODES[-1]}" && stage hold n1 && script_ends
}

# ---- on a terminal ----

test_tree_jobs() {
	LIMIT=$((300 * SLOW)) as n1 env SLOW=$((60 * SLOW)) HOME=/tmp IN="${1:-}" python3 "$top/selftests/vm/guest/jobs.py" "$ctl" \
		"${NODES[@]:1}" n1 n2 n1
}

# ---- what goes wrong ----

# ballast_ends MEMBER...: stop the workload. Each of these members must end exactly once.
ballast_ends() {
	local i

	stop || return
	for i in "$@"; do
		[ "$(grep -c "^member $i ends" "$(here "$OUT")")" = 1 ] || { echo "member $i:"; cat "$(here "$OUT")"; return 1; }
	done
	nothing_left
}

# The destination crashes during the restore. All members keep running on the source.
test_tree_destination_crashes() {
	local last=${NODES[-1]} status

	start tree ballast=4 && slowly "$last" crash_in_landing "$last"
	status=$?
	lab boot "$last" >/dev/null 2>&1 || { echo "$last does not boot again"; return 1; }
	[ $status = 0 ] && still_here "$last" && alive_again "$last" && move "$last" && ballast_ends 0 1 2
}

# A member is killed on the source during the restore. It must be dead afterwards, wherever the tree
# then runs.
test_tree_member_killed() { start tree victim=4 && slowly n2 kill_in_landing && victim_ends; }
kill_in_landing() {
	local mover

	as n1 "$ctl" migrate "$GPID" n2 >"$work/said" 2>&1 &
	mover=$!
	in_landing n2 : || { echo "it did not come to a landing"; return 1; }
	if on n1 pkill -KILL -x tree-victim; then
		wait $mover
	else				# on a slow node, it has already migrated
		wait $mover
		on n2 pkill -KILL -x tree-victim || { echo "no victim: $(cat "$work/said")"; return 1; }
	fi
	note "the move in which a member was killed: $(tail -n 1 "$work/said")"
	becomes 60 running state
}
victim_ends() {
	if { [ "$(host)" = n1 ] || move n1; } && move n2; then
		ballast_ends 0 2
		return
	fi
	sleep 2
	ctl n1 ps -a "$GPID"
	cat "$(here "$OUT")"
	return 1
}

# A member's copy dies during the restore. The migration fails, and all members keep running.
test_tree_copy_dies() { start tree ballast=4 && mark n1 n2 && slowly n2 copy_dies && ballast_ends 0 1 2; }
copy_dies() {
	local mover status=0

	# After a pre-copy, the members are built so late that the kill may come after COMMIT.
	as n1 "$ctl" migrate --stop-and-copy "$GPID" n2 >"$work/said" 2>&1 &
	mover=$!
	in_landing n2 'i=0; until [ "$(grep -c . "$c/process/cgroup.procs")" -ge 3 ]; do
		i=$((i + 1)); [ $i -lt 500 ] || exit 1; sleep 0.02; done
		kill -9 "$(tail -n 1 "$c/process/cgroup.procs")"' || { echo "no members are built there"; status=1; }
	wait $mover
	local moved=$?
	[ $status = 0 ] || return
	[ $moved = 1 ] || { echo "migrate: exit status $moved: $(cat "$work/said")"; return 1; }
	note "the move in which a copy died: $(tail -n 1 "$work/said")"
	still_here n2 && unmarked n1 n2
}

# The whole tree is killed during the restore. Nothing is left on either node.
test_tree_killed_in_landing() { start tree ballast=4 && slowly n2 killed_in_landing && nothing_left; }
killed_in_landing() {
	local mover

	as n1 "$ctl" migrate "$GPID" n2 >"$work/said" 2>&1 &
	mover=$!
	in_landing n2 : || { echo "it did not come to a landing"; wait $mover; return 1; }
	as n1 "$ctl" kill -s KILL "$GPID" || { wait $mover; return 1; }
	as n1 "$ctl" wait "$GPID" >"$work/wait" 2>&1
	[ $? = 137 ] || { echo "killed: $(cat "$work/wait")"; wait $mover; return 1; }
	wait $mover
	return 0
}

# A member that cannot migrate is named in the refusal, and all members keep running.
test_tree_odd() {
	local status=0 said

	start odd "$1" || status=$?
	if [ "$status" = 4 ]; then		# it may need root
		USER=root status=0
		start odd "$1" || status=$?
	fi
	[ "$status" = 0 ] || return "$status"
	said=$(on n1 "$ctl" explain "$GPID" n2 2>&1)
	grep '^stop: .*cannot move' <<<"$said" | grep -qE "$2" || { echo "explain says: $said"; return 1; }
	said=$(on n1 "$ctl" migrate "$GPID" n2 2>&1)
	status=$?
	[ $status = 1 ] && grep -qE '(odd|even)-one.*cannot move' <<<"$said" ||
		{ echo "migrate: exit status $status: $said"; return 1; }
	[ "$(host) $(state)" = "n1 running" ] || { echo "it is $(host) $(state)"; return 1; }
	stop
}

test_tree_peeks() {
	local i

	OUT=$SHARED/peeks.$count STOP=$SHARED/peeks.$count.stop
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec "$@" >"$0" 2>&1' "$OUT" \
		"$top/selftests/vm/guest/peeks.py" "$STOP") && says "$OUT" ^ready || return
	for ((i = 0; i < 4; i++)); do
		move n2 && move n1 || { cat "$(here "$OUT")"; return 1; }
	done
	stop
}

tree_tests() {
	local kind words tags

	add debug            "tree: a shell and its children" scattered test_tree_sh
	add -                "tree: bash with pipelines and jobs" test_tree_bash
	add -                "tree: members read each other's memory" test_tree_peeks
	add debug            "tree: a named pipe that only it has" test_lone_pipe
	add debug,slow       "tree: make -j4" test_tree_make
	add -                "tree: pipes and files at home" test_tree_home
	add -                "tree: programs of all kinds" \
		scattered test_tree_crowd state fp signals pipes
	add -                "tree: more programs of all kinds" \
		test_tree_crowd threads files memory counter
	add wide,debug       "tree: zombies" test_tree zombies
	add wide,debug       "tree: groups and sessions" test_tree groups
	add debug            "tree: groups that their leaders have left" test_tree deserted
	add debug            "tree: daemons" test_tree daemons
	add debug            "tree: stopped, orphans, exec and fork later" \
		test_tree stopped,orphan=1,later,reaper
	add debug            "tree: the old copy ends unheard" test_tree_heirs
	add debug            "tree: forks all the time" test_tree churn
	add -                "tree: explained while it forks" test_tree_explained
	add gate,smoke,debug "tree: pipes and sockets" test_shares pipes,sockets,events
	add debug            "tree: descriptors in flight" travels rights queued,nested,relay
	add debug            "tree: one table of descriptors, one directory" \
		travels tables family,stopped,lock
	add debug            "tree: an offset, memory, files of /proc" \
		test_shares offset,memory,proc
	add debug            "tree: memory and semaphores of System V" test_sysv
	add debug            "tree: memory and semaphores with names" test_shm_names
	add wide,debug       "tree: terminals" test_shares terminals
	add -                "tree: threads and timers" test_tree threads
	add -                "tree: no timer comes early" test_tree punctual=2
	add -                "tree: forty processes" test_tree many=40
	add -                "tree: moved often" test_tree_often
	add debug,slow       "tree: jobs on a terminal" test_tree_jobs
	add slow             "tree: jobs within script" test_tree_jobs script
	add slow             "tree: panes of tmux" test_tree_jobs tmux
	add -                "tree: leaves children" test_tree_leaves
	add -                "tree: killed" test_tree_killed
	add slow             "tree: destination crashes" test_tree_destination_crashes
	add -                "tree: a member is killed" test_tree_member_killed
	add -                "tree: the copy of a member dies" test_tree_copy_dies
	add -                "tree: killed in a landing" test_tree_killed_in_landing
	while read -r kind words; do
		[ "$kind" = session ] && tags=debug || tags=-
		add $tags "tree: refused $kind" test_tree_odd "$kind" "$words"
	done < <("$bin/odd" - kinds)
}
