# SPDX-License-Identifier: GPL-2.0
#
# File locks, which stay on the home node while their owner migrates.

# Create a directory that only n1 has. Sets dir.
lock_dir() {
	dir=/tmp/locks.$count
	on n1 mkdir -m 777 "$dir"
}

# Start a process on n1 that competes for all of the workload's locks. Sets rival_out.
with_rival() {
	rival_out=$SHARED/rival.$count
	as n1 sh -c 'setsid "$0" - rival "$1" >"$2" 2>&1 </dev/null &' "$bin/locks" "$dir" "$rival_out" &&
		says "$rival_out" '^ready|FAIL'
}

rival_content() {
	says "$rival_out" '^PASS|FAIL' 10 && ! grep FAIL "$(here "$rival_out")"
}

test_locks() {
	local n

	lock_dir && with_rival && start locks "$dir" || return
	for n in "${NODES[@]:1}" n1 n2 n1 "${NODES[-1]}" ${1:-}; do
		sleep 1
		move "$n" || { cat "$(here "$OUT")"; return 1; }
		! grep FAIL "$(here "$OUT")" "$(here "$rival_out")" || return
	done
	sleep 1
	stop && rival_content
}

# The job locks a directory through its caller's descriptor, and the caller keeps the lock.
test_flock_for_caller() {
	as n1 sh -c 'mkdir $1 && exec 9<$1 && "$0" run --to n2 -- flock 9 && ! flock -n $1 true' \
		"$ctl" "/tmp/locked.$count"
}

# The home lacks the job's working directory by now, so a call that needs the home fails in the end.
test_recall_without_directory() {
	local dir=$SHARED/gone.$count

	step_dirs && as n1 mkdir "$dir" && as n1 mkfifo "$DIR/fifo" &&
		GPID=$(as n1 env -C "$dir" "$ctl" run -d --to n2 -- bash -c 'echo ready
			until [ -e $0.1 ]; do :; done; exec 3<>$1; exit 0' "$STEP" "$DIR/fifo") &&
		poll 60 has_logged ready && as n1 rmdir "$dir" && allow_step 1 &&
		poll 240 eval '[ "$(state)" = ended ]' && { home_status 0 || home_status 135; }
}

# test_released_at_once CODE: CODE takes something in a loop, and releases it by a close. The old copy
# of a large process takes a while to exit.
test_released_at_once() {
	local n

	step_dirs && GPID=$(as n1 env -C "$DIR" "$ctl" run -d -- perl -MSocket -e '$| = 1; $big = "x"; $big x= 100 << 20;
		sub rest { select undef, undef, undef, 0.02 } print "ready\n";
		until (-e "$ARGV[0].1") { '"$1"' or die "$!\n" } exit 7' "$STEP") && poll 120 has_logged ready || return
	for n in n2 n1 n2 n1 n2; do move $n || { as n1 "$ctl" logs "$GPID"; return 1; }; done
	allow_step 1 && home_status 7
}

test_locks_home() { test_locks n1; }

# A checkpoint includes the locks. It cannot be restored while another process holds one of them.
test_locks_kept() {
	lock_dir && start locks "$dir" && as n1 "$ctl" suspend "$GPID" && keep && put_down || return
	as n1 flock "$dir/flock" "$ctl" restore -d "$IMAGE" 2>"$work/said"
	[ $? = 125 ] && grep "somebody else has locked" "$work/said" || { cat "$work/said"; return 1; }
	bring_back n1 && fails as n1 flock -n "$dir/flock" true && sleep 1 && stop
}

# Killing the process on a remote host releases its locks.
test_locks_killed() {
	local status

	lock_dir && start locks "$dir" && move n2 || return
	fails as n1 flock -n "$dir/flock" true || return
	as n1 "$ctl" kill -s KILL "$GPID"
	as n1 "$bin/locks" - try "$dir" || return
	as n1 "$ctl" wait "$GPID"
	status=$?
	[ $status = 137 ] || { echo "wait: exit status $status, not 137"; return 1; }
}

# After an aborted migration the process still owns its locks, and F_GETLK reports its pid.
test_locks_aborted() {
	local pid ballast

	lock_dir && with_rival || return
	ballast=(locks "$dir" 12)
	failed_move 'kill -9 "$leader"' "during its restore|n2" || return
	pid=$(as n1 "$bin/locks" - who "$dir")
	[ "$pid" = "$(field pid)" ] || { echo "the lock is $pid's, not $(field pid)'s"; return 1; }
	! grep FAIL "$(here "$OUT")" "$(here "$rival_out")" && goes_on && rival_content
}

# The host crashes. The home node releases the locks only when it knows that the process is gone.
test_locks_host_lost() {
	local last=${NODES[-1]}

	lock_dir && start locks "$dir" && move "$last" || return
	lab crash "$last"
	sees n1 "$last" dead 60 || { lab boot "$last"; return 1; }
	fails as n1 flock -n "$dir/flock" true		# the host might only be cut off
	local status=$?
	lab boot "$last" >/dev/null 2>&1 && alive_again "$last" && [ $status = 0 ] || return
	LIMIT=$((60 * SLOW)) as n1 "$ctl" wait "$GPID" >"$work/said" 2>&1
	as n1 "$bin/locks" - try "$dir"
}

# flock(1) and the shell that it runs share the locked file.
test_flock() {
	local go=$SHARED/flock.$count n

	lock_dir || return
	GPID=$(as n1 "$ctl" run -d -- flock "$dir/file" \
		sh -c 'echo yes >"$0.has"; while [ ! -e "$0" ]; do sleep 0.1; done; exit 3' "$go") || return
	says "$go.has" yes || return
	for n in "${NODES[@]:1}" n1 n2; do
		move "$n" || return
		fails as n1 flock -n "$dir/file" true || return
	done
	on n1 touch "$go"
	as n1 "$ctl" wait "$GPID"
	[ $? = 3 ] || { echo "wait: not exit status 3"; return 1; }
	as n1 flock -w 5 "$dir/file" true
}

# flock(1) migrates while it waits for a lock that a process on the home node holds.
test_flock_waits() {
	local go=$SHARED/flock.$count

	lock_dir || return
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec 9>"$0/file"; echo yes >"$1.has"
		while [ ! -e "$1" ]; do sleep 0.1; done; flock 9; echo got >"$1.got"' "$dir" "$go") || return
	says "$go.has" yes && move n2 || return
	as n1 sh -c 'setsid flock "$0/file" sh -c "echo has >\$0.held; while [ ! -e \$0.free ]; do sleep 0.1; done" "$1" \
		</dev/null >/dev/null 2>&1 &' "$dir" "$go"
	says "$go.held" has && on n1 touch "$go" || return
	sleep 1
	move "${NODES[-1]}" && [ ! -e "$(here "$go.got")" ] ||
		{ echo "it did not wait"; touch "$(here "$go.free")"; return 1; }
	touch "$(here "$go.free")"
	says "$go.got" got 15 && as n1 "$ctl" wait "$GPID"
}

# sqlite3 migrates with a transaction open. Readers on the home node never see a partial result.
test_sqlite() {
	local go=$SHARED/sqlite.$count out=$SHARED/sqlite.$count.out n said

	lock_dir || return
	as n1 sqlite3 "$dir/db" "PRAGMA journal_mode=PERSIST; CREATE TABLE t(x); INSERT INTO t VALUES(1);" || return
	as n1 sh -c '(echo "PRAGMA journal_mode=PERSIST; BEGIN EXCLUSIVE; INSERT INTO t VALUES(2);
			SELECT \"first\", count(*) FROM t;"
		while [ ! -e "$2" ]; do sleep 0.2; done
		echo "INSERT INTO t VALUES(3); COMMIT; SELECT \"second\", count(*) FROM t;"
		while [ ! -e "$2.end" ]; do sleep 0.2; done) |
		"$0" run -- sqlite3 "$1/db" >"$3" 2>&1' "$ctl" "$dir" "$go" "$out" &
	says "$out" 'first.2' || return
	GPID=$(ctl n1 ps | awk '$NF ~ /^sqlite3/ { print $1 }')
	for n in "${NODES[@]:1}" ${1:-}; do
		move "$n" || { on n1 touch "$go" "$go.end"; wait; return 1; }
		said=$(as n1 sqlite3 "$dir/db" "SELECT count(*) FROM t" 2>&1)
		[[ $said == *locked* ]] || { echo "from $n: $said"; on n1 touch "$go" "$go.end"; wait; return 1; }
	done
	on n1 touch "$go"
	says "$out" 'second.3' 20 && said=$(as n1 sqlite3 "$dir/db" "SELECT count(*) FROM t; PRAGMA integrity_check" 2>&1)
	on n1 touch "$go.end"
	wait
	[ "$said" = $'3\nok' ] || { echo "home sees: $said"; cat "$(here "$out")"; return 1; }
}

# on_locking_fuse TEST...: $DIR is a FUSE mount that locks the files in $DIR.real, as GlusterFS would.
on_locking_fuse() {
	command -v bindfs >/dev/null || { echo "bindfs is not installed"; return 4; }
	step_dirs && on n1 sh -c 'modprobe fuse; install -d -o "$1" $0.real
		bindfs --multithreaded --enable-lock-forwarding $0.real $0' "$DIR" "$USER" &&
		"$@" && poll 30 on n1 umount "$DIR"
}

# locks_on_fuse lockf|flock [OPTION...]: the job holds such a lock until step 2.
locks_on_fuse() {
	GPID=$(as n1 "$ctl" run -d "${@:2}" -- python3 -Suc "import fcntl, os, time
f = open('$DIR/f', 'a+'); fcntl.$1(f, fcntl.LOCK_EX); print('locked')
while not os.path.exists('$STEP.2'): time.sleep(.5)
fcntl.$1(f, fcntl.LOCK_UN); print('free'); time.sleep(1000)") && poll 120 has_logged locked
}

server_has_lock() { on n1 sh -c 'grep ":$(stat -c %i "$0") " /proc/locks' "$DIR.real/f"; }

test_fuse_fcntl() {
	locks_on_fuse lockf && says_and_fails 'that a server knows of' as n1 "$ctl" migrate "$GPID" n2 &&
		keep && put_down && poll 30 fails server_has_lock && bring_back n1 && server_has_lock &&
		says_and_fails 'that a server knows of' as n1 "$ctl" migrate "$GPID" n2 &&
		allow_step 2 && poll 60 has_logged free && move n2 && put_down
}

test_fuse_flock() {
	locks_on_fuse flock --to n2 && says_and_fails "a lock: $DIR/f" ctl n1 drain --check && keep &&
		move n1 && server_has_lock && put_down && poll 30 fails server_has_lock && bring_back n1 &&
		server_has_lock && put_down
}

fuse_ranges() { server_has_lock | awk '{ print $4, $7, $8 }' | sort | xargs; }

# A close has released the first lock. Single bytes make up the second, and later calls split it.
# In between, the job has had more ranges than the module records.
test_fuse_ranges() {
	local held='READ 15 16 WRITE 10 11 WRITE 13 14 WRITE 17 39'

	GPID=$(as n1 "$ctl" run -d -- python3 -Suc "from fcntl import *; import time
f = open('$DIR/f', 'a+'); lockf(f, LOCK_EX, 5); open('$DIR/f').close()
for how in LOCK_EX, LOCK_UN:
    for at in range(100, 134, 2): lockf(f, how, 1, at)
for at in range(10, 40): lockf(f, LOCK_EX, 1, at)
lockf(f, LOCK_UN, 1, 12); lockf(f, LOCK_SH, 2, 15)
print('locked'); time.sleep(1000)") && poll 120 has_logged locked && keep && put_down &&
		poll 30 fails server_has_lock && bring_back n1 && becomes 1 "$held" fuse_ranges && put_down
}

locks_tests() {
	add debug            "restored: locks" test_locks_kept
	add wide,debug       "locks on files" test_locks
	add slow             "released at once after a move: a lock" test_released_at_once \
		'open F, ">lock" and flock F, 6 and rest() + 1 and close F'
	add slow             "released at once after a move: a port" test_released_at_once \
		'socket F, AF_INET, SOCK_STREAM, 0 and bind F, pack_sockaddr_in(7654, INADDR_ANY) and rest() + 1 and close F'
	add slow             "released at once after a move: an abstract name" test_released_at_once \
		'socket F, AF_UNIX, SOCK_DGRAM, 0 and bind F, pack_sockaddr_un("\0once") and rest() + 1 and close F'
	add slow             "released at once after a move: a script" test_released_at_once \
		'open F, ">s" and print F "#!/bin/true\n" and chmod 0755, "s" and rest() + 1 and close F and !system "./s"'
	add -                "locks on files, and home" test_locks_home
	add -                "locks of one that is killed abroad" test_locks_killed
	add -                "locks and a move that is aborted" test_locks_aborted
	add slow             "locks and a host that is lost" test_locks_host_lost
	add -                "flock of a directory for the caller" test_flock_for_caller
	add slow             "a recall ends if the working directory is gone" test_recall_without_directory
	add -                "flock moves" test_flock
	add -                "flock waits, and moves" test_flock_waits
	add -                "sqlite in a transaction" test_sqlite
	add -                "sqlite in a transaction, and home" test_sqlite n1
	add - "locks: one that a FUSE server holds keeps the job at home" on_locking_fuse test_fuse_fcntl
	add debug "locks: a flock that a FUSE server holds is saved" on_locking_fuse test_fuse_flock
	add debug "locks: ranges that a FUSE server holds are saved" on_locking_fuse test_fuse_ranges
}
