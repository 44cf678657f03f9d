# SPDX-License-Identifier: GPL-2.0
#
# One user holds up neither root nor other users, and gets no more than a share of what all use.
# The programs are in workloads/borrower.c.

# says_and_fails PATTERN COMMAND...: COMMAND fails, and its output matches PATTERN.
says_and_fails() {
	fails "${@:2}" >"$work/said" 2>&1 && grep -qE "$1" "$work/said" ||
		{ echo "${*:2}: nothing like \"$1\" in: $(cat "$work/said")"; return 1; }
}

# waits_in NODE PID NUMBER: the process is asleep in that system call.
waits_in() { on "$1" grep -q "^$3 0x" "/proc/$2/syscall"; }

# ---- file systems that do not answer ----

# with_stalled_fuse NODE REQUEST COMMAND...: run COMMAND while $USER has a FUSE mount at $fuse on
# NODE that answers no such REQUEST. The server's output is in $server. See guest/stalled_fuse.py.
with_stalled_fuse() {
	local fuse=/tmp/fuse.$count server=$SHARED/fuse.$count status=0 pid

	on "$1" sh -c 'modprobe -q fuse; [ -e /dev/fuse ]' || { echo "the kernel has no FUSE"; return 4; }
	on "$1" sh -c 'mkdir "$2" && exec "$@" >"$0" 2>&1' "$server" \
		"$top/selftests/vm/guest/stalled_fuse.py" "$fuse" "$(id -u "$USER")" "$2" &
	pid=$!
	says "$server" '^ready' && "${@:3}" || status=1
	end_fuse "$1"
	wait $pid
	on "$1" umount -l "$fuse"
	return $status
}

# The server goes first, because pkill waits for a memory map that the server keeps locked.
end_fuse() {
	on "$1" kill -9 "$(awk '/^ready/ { print $2 }' "$(here "$server")")" 2>/dev/null
	on "$1" pkill -CONT -x continuum-dirs || :
}

# The job's file has the name of one in the mount, directly and through a link on the destination.
arrives_beside_mount() {
	local link=/tmp/link.$count

	on n1 sh -c 'mkdir "$0" "$1" && echo data | tee "$0/file" >"$1/file"' "$fuse" "$link" &&
		on n2 ln -s "../tmp/./fuse.$count" "$link" || return
	start_after "exec 3<$fuse/file 4<$link/file" && move n2 && stop || return
	! grep holds "$(here "$server")"
}

# The service would guard a file that is open for reading and writing.
moves_with_users_overlay() {
	local top=/tmp/overlay.$count pid status=0

	as n1 mkdir "$top" && as n1 setsid -f unshare -Urm sh -c 'exec >"$2" 2>&1
		mount -t tmpfs none "$0" && cd "$0" && mkdir upper work all &&
		mount -t overlay none -o "lowerdir=$1,upperdir=upper,workdir=work" all && echo "ready $$" &&
		exec sleep 600' "$top" "$fuse" "$server.overlay" && says "$server.overlay" '^ready' || return
	pid=$(awk '{ print $2 }' "$(here "$server.overlay")")
	GPID=$(as n1 sh -c 'exec "$0" run -d sleep 600 3<>"$1"' "$ctl" "/proc/$pid/root$top/all/file") &&
		move n2 && sleep 5 && ! grep holds "$(here "$server")" || status=1
	on n1 kill "$pid"
	as n1 "$ctl" kill -s KILL "$GPID" && return $status
}

# The user's job has its log open for reading and writing, and the user stops the file server.
test_guarded_log() {
	local id server status=0

	id=$(id_of_node n1) &&
		GPID=$(as n1 "$ctl" run -d --to n2 sh -c 'until [ -s "$0" ]; do sleep 1; done
			exec 3<>"$(cat "$0")"; echo ready; exec sleep 600' "$SHARED/log.$count") &&
		as n1 sh -c 'echo "$1" >"$0"' "$SHARED/log.$count" "/var/log/continuum/$GPID" &&
		poll 60 has_logged ready && server=$(as n1 pgrep -n -x continuum-files) &&
		as n1 kill -STOP "$server" || return
	# A guard would hold the daemon up for ten seconds.
	as n1 timeout 8 "$top/selftests/vm/guest/ask_log.py" "$id" "${GPID#*.}" | grep -x 0 || status=1
	as n1 kill -CONT "$server" && as n1 "$ctl" kill -s KILL "$GPID" && return $status
}

# leaves_last_reference HOW: the service gets the last reference to a tree whose FUSE mount cannot be
# destroyed. The stuck read ends with the server of $fuse.
leaves_last_reference() {
	local file=/tmp/last.$count holder files status=0

	on n1 chmod 666 /dev/fuse && as n1 touch "$file" &&
		as n1 setsid -f sh -c 'exec unshare -Urm "$@" >"$0" 2>&1' "$server.tree" \
			"$top/selftests/vm/guest/stuck_tree.py" "$file.mount" "$fuse/file" &&
		says "$server.tree" '^ready' && says "$server" holds || status=1
	on n1 chmod 600 /dev/fuse && [ $status = 0 ] || return
	holder=$(awk '{ print $2 }' "$(here "$server.tree")")
	"$1" "/proc/$holder/fd/9/${file##*/}" &&
		poll 30 on n1 sh -c 'grep -q "fuse_.*wait_aborted" /proc/[0-9]*/task/*/stack 2>/dev/null' &&
		LIMIT=$((60 * SLOW)) as n1 "$ctl" run --to n2 true
}

guard_with_stopped_server() {
	GPID=$(as n1 sh -c 'exec "$0" run -d sleep 600 3<>"$1"' "$ctl" "$1") && move n2 &&
		files=$(as n1 pgrep -n -x continuum-files) && as n1 kill -STOP "$files"
}

in_guard() {
	guard_with_stopped_server "$1" && as n1 kill "$holder" && as n1 "$ctl" kill -s KILL "$GPID" &&
		sleep 5 && as n1 kill -KILL "$files"
}

# The opener is killed while it waits for the server.
in_opener() {
	guard_with_stopped_server "$file" &&
		as n1 sh -c 'true <"$0" & sleep 3; kill "$1" && sleep 1 && kill -KILL $!' "$1" "$holder" &&
		sleep 10 && as n1 kill -CONT "$files" && as n1 "$ctl" kill -s KILL "$GPID"
}

# The service must not look anything up in its own directory of /proc.
guards_beside_locked_proc() {
	local service

	GPID=$(as n1 sh -c 'exec "$0" run -d sleep 600 3<>"$1"' "$ctl" "/tmp/guarded.$count") &&
		service=$(on n1 pgrep -o -x continuum-view) && on n1 sh -c 'echo 2 >/proc/sys/vm/drop_caches' &&
		jams n1 directory "/proc/$service" && says "$server" '^holds' &&
		LIMIT=$((60 * SLOW)) move n2 && sleep 3 && LIMIT=$((60 * SLOW)) as n1 "$ctl" run --to n2 true &&
		as n1 "$ctl" kill -s KILL "$GPID"
}

test_onlooker() {
	local id

	GPID=$(as n1 "$ctl" run -d perl -e '$| = 1; $id = shmget 0, 4096, 0644; shmwrite $id, "x", 0, 1 or die;
		$SIG{USR1} = sub { shmread $id, $x, 0, 1; shmctl $id, 0, 0; exit($x eq "x" ? 7 : 1) };
		print "$id\nready\n"; sleep while 1') && poll 60 has_logged ready && move n2 &&
		id=$(as n1 "$ctl" logs "$GPID" | head -n 1) &&
		as_other n1 perl -e 'shmctl shift, 2, $status or die $!' "$id" &&
		poll 60 move n3 && as n1 "$ctl" kill -s USR1 "$GPID" && ends_with_7
}

drains_beside_jammed_job() {
	local jammed

	start borrower jam-memory-map "$fuse/file" && says "$server" '^holds' && step go || return
	jammed=$GPID
	poll 30 waits_in n1 "$(field pid)" 11 || { echo "it does not wait in munmap"; return 1; }
	USER=daemon start counter || return
	says_and_fails "^$jammed .* is left: its memory map stays locked" ctl n1 drain --force &&
		[ "$(host)" != n1 ] && ctl n1 drain off && USER=daemon stop || return
	end_fuse n1
	GPID=$jammed put_down
}

test_jammed_job() {
	local status=0

	with_stalled_fuse n1 read drains_beside_jammed_job || status=$?
	ctl n1 drain off >/dev/null
	return $status
}

# The checkpoint syncs the mapped file while it has the job's operation lock.
dies_during_stuck_checkpoint() {
	local saver status=0

	start borrower map-shared "$fuse/file" || return
	as n1 "$ctl" checkpoint "$GPID" "$SHARED/image.$count" &
	saver=$!
	says "$server" '^holds' && says_and_fails 'still in progress' ctl n1 migrate "$GPID" n2 &&
		ctl n1 kill -s KILL "$GPID" && LIMIT=$((40 * SLOW)) is_killed || status=1
	end_fuse n1
	wait $saver
	return $status
}

# A thread cannot be frozen, so the migration fails. But it ends.
gives_up_on_jammed_pipe() {
	start borrower jam-pipe "$fuse/file" && says "$server" '^holds' || return
	LIMIT=$((60 * SLOW)) fails ctl n1 migrate "$GPID" n2 || return
	end_fuse n1
	stop
}

# jams NODE KIND ARGUMENT: start guest/jam.py, and wait until it is ready. It ends with the server.
jams() {
	rm -f "$work/jam"
	on "$1" pkill -STOP -x continuum-dirs	# it would cut the server off, and hide a wait
	as "$1" "$top/selftests/vm/guest/jam.py" "$fuse/file" "${@:2}" >"$work/jam" 2>&1 &
	poll 90 grep -qs '^ready' "$work/jam" || { cat "$work/jam"; return 1; }
}

# jammed_directory NODE FS READS: a job leaves for n2 while a directory is locked on NODE. It has a
# file of that directory open and, if READS is True, the directory too.
jammed_directory() {
	local dir=/tmp/jammed.$count

	as n1 sh -c 'mkdir "$0" && touch "$0/file"' "$dir" && as n2 mkdir "$dir" || return
	OUT=$SHARED/jammed.$count
	GPID=$(as n1 "$ctl" run -d --fs "$2" -- sh -c 'exec python3 -c "$1" "$2" >"$0" 2>&1' "$OUT" 'import os, sys, time
file, entries = open(sys.argv[1] + "/file"), os.scandir(sys.argv[1])
next(entries) if '"$3"' else entries.close()
print("ready", flush=True)
time.sleep(1000)' "$dir") && says "$OUT" ^ready && jams "$1" directory "$dir" && says "$server" '^holds' &&
		poll 30 waits_in "$1" "$(cut -d ' ' -f 2 "$work/jam")" 83 &&
		LIMIT=$((60 * SLOW)) move n2 && put_down
}

# jammed_in_dump KIND STATUS: another process locks a file of the job after the dump has classified
# it. The migration ends with STATUS.
jammed_in_dump() {
	local status=0

	OUT=$SHARED/jammed.$count STOP=$SHARED/jammed.$count.stop
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec "$@" >"$0" 2>&1' "$OUT" \
		"$top/selftests/vm/guest/jam.py" "$STOP" job) && says "$OUT" ^ready &&
		jams n1 "$1" "$(field pid)" || return
	# The attacker must not come too late, so it gets a high priority and a slow dump.
	on n1 sh -c 'renice -n -20 -p $(pgrep -f "[j]am.py.* $0 ")' "$1" >/dev/null &&
		lab net n2 delay 100ms || return
	LIMIT=$((90 * SLOW)) as n1 "$ctl" migrate --stop-and-copy "$GPID" n2 || status=$?
	lab net n2 heal
	grep holds "$(here "$server")" && [ $status = "$2" ] || { echo "exit status $status"; return 1; }
	end_fuse n1
	stop
}

# saves_without_server MODE [CONDITION]: root's checkpoint sends the server nothing to hold.
saves_without_server() {
	start borrower "$1" "$fuse/file" && poll 30 "${2:-true}" &&
		LIMIT=$((30 * SLOW)) ctl n1 checkpoint "$GPID" "$SHARED/image.$count" && put_down &&
		! grep holds "$(here "$server")"
}

pauses() { on n1 grep -q '^34 ' "/proc/$(field pid)/syscall"; }

polls_without_server() {
	local deputy

	as n1 ln -s "$fuse/file" "/tmp/file.$count" && start_with_file poll-input && move n2 &&
		step go && says "$OUT" '^done' 30 && touch "$(here "$STOP")" && wait "$deputy" &&
		! grep holds "$(here "$server")"
}

# stalls_now NODE: the server of a "late-" request answers it no longer.
stalls_now() { on "$1" kill -USR1 "$(awk '/^ready/ { print $2 }' "$(here "$server")")"; }

serves_others() { USER=daemon LIMIT=$((20 * SLOW)) as n1 "$ctl" run -d -- true; }

# The exec of a job waits for the server, while a write of its user locks the job's log.
locks_new_log() {
	local logs=/var/log/continuum last starter

	last=$(as n1 "$ctl" run -d -- true) || return
	as n1 "$ctl" run -d -- "$fuse/program" &
	starter=$!
	says "$server" '^holds' || return
	# Nothing is renamed or removed once the user can reach it.
	on n1 sh -c 'cd "$0" && ls -l "$1" && ! ls -d .start-*' $logs "n1.$((${last#*.} + 1))" &&
		jams n1 file "$logs/n1.$((${last#*.} + 1))" && poll 30 jam_writes || return
	wait $starter
	[ $? = 125 ] && serves_others
}

# Its write(2) waits for the page that the exec has asked for.
jam_writes() { on n1 sh -c 'grep -q "^1 " "/proc/$(pgrep -r D -f "jam[.]py")/syscall"' 2>/dev/null; }

# The job watches a file system that is mounted inside the user's.
watches_inner_mount() {
	on n1 mount -t tmpfs none "$fuse/dir" || return
	OUT=$SHARED/inner.$count
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec python3 -c "$1" "$2" >"$0" 2>&1' "$OUT" 'import ctypes, sys, time
libc = ctypes.CDLL(None)
assert libc.inotify_add_watch(libc.inotify_init(), sys.argv[1].encode(), 256) > 0
print("ready", flush=True)
time.sleep(1000)' "$fuse/dir") && says "$OUT" ^ready && stalls_now n1 &&
		LIMIT=$((30 * SLOW)) says_and_fails "inside a user's FUSE" \
			ctl n1 checkpoint "$GPID" "/tmp/image.$count" &&
		put_down && ! grep holds "$(here "$server")"
}

# root_ends_stuck_job NODE: the job waits there for the answer to an open.
root_ends_stuck_job() {
	GPID=$(as n1 "$ctl" run -d --fs host --to "$1" -- cat "$fuse/file") && says "$server" '^holds' &&
		ctl n1 kill -s KILL "$GPID" 2>&1 | grep "on $1, .* its mount is cut off" &&
		LIMIT=$((20 * SLOW)) is_killed
}

# The copy that a migration leaves behind closes its files, and so does the keeper at the start.
drains_beside_stuck_close() {
	local stuck status=0

	start_after "exec 3<$fuse/file" && stuck=$GPID && USER=daemon start counter && stalls_now n1 || return
	LIMIT=$((120 * SLOW)) ctl n1 drain --force || status=$?
	((status < 124)) && [ "$(host)" != n1 ] && says "$server" '^holds' 1 && status=0 || status=1
	ctl n1 drain off && USER=daemon stop && GPID=$stuck && ctl n1 kill -s KILL "$GPID" &&
		LIMIT=$((60 * SLOW)) is_killed && return $status
}

# The restorer at home opens the job's working directory.
returns_to_stuck_directory() {
	local status=0

	start_after "cd $fuse/dir" && move n2 && stalls_now n1 || return
	LIMIT=$((200 * SLOW)) ctl n1 migrate "$GPID" n1 || status=$?
	((status < 124)) && says "$server" '^holds' 1 && serves_others && ctl n1 kill -s KILL "$GPID" &&
		LIMIT=$((60 * SLOW)) is_killed
}

restores_beside_stuck_restore() {
	local run_options=(--pin) stuck

	stuck=$(as n1 "$ctl" run -d --pin -- sh -c 'cd "$0" && echo ready && exec sleep 1000' "$fuse/dir") &&
		GPID=$stuck poll 30 has_logged ready && USER=daemon start counter &&
		home_stops && stalls_now n1 && ctl n1 up && all_alive &&
		poll 100 home_logged 'its mount is cut off' &&
		poll 60 home_logged "process $GPID is restored" && USER=daemon stop &&
		poll 60 home_logged "process $stuck stays saved" && as n1 "$ctl" kill -s KILL "$stuck" &&
		poll 90 nothing_runs
}

holds_requests() { (($(grep -c ^holds "$(here "$server")") >= $1)); }

# Two jobs of $USER cannot be frozen. Another user's job has started later, but waits for only one.
parks_beside_stuck_jobs() {
	local run_options=(--pin) stuck=() status=0 i

	for i in 1 2; do
		stuck+=("$(as n1 "$ctl" run -d --pin -- cat "$fuse/file")") || return
	done
	poll 30 holds_requests 2 && USER=daemon start counter && home_stops &&
		on n1 grep -E "process (${stuck[1]} cannot be|$GPID is) saved" \
			/var/log/continuum/continuumd.log >"$work/said" &&
		head -n 1 "$work/said" | grep "$GPID is saved" || { cat "$work/said"; status=1; }
	end_fuse n1
	ctl n1 up && all_alive && poll 60 home_logged "process $GPID is restored" &&
		USER=daemon stop && poll 60 nothing_runs && return $status
}

# The user's program keeps /dev/continuum open while it waits for the server.
down_names_server() {
	local waiter status=0

	as n3 sh -c 'exec 3<>/dev/continuum; exec cat "$0"' "$fuse/file" &
	waiter=$!
	says "$server" '^holds' && says_and_fails 'uid [0-9]+ may not answer .*/abort' ctl n3 down || status=1
	end_fuse n3
	wait $waiter
	ctl n3 down && goes_up n3 && all_alive && return $status
}

test_unlisted_directories() {
	local dir

	for dir in /var/log/continuum /var/lib/continuum /run/continuum{,/started} \
		/sys/fs/cgroup/continuum{,-limited}; do
		says_and_fails 'Permission denied' as n1 ls "$dir" || return
	done
}

# locks_directory NODE PATH: the user keeps that directory locked, and a writer waits for it.
locks_directory() {
	jams "$1" directory "$2" && says "$server" '^holds' &&
		poll 30 waits_in "$1" "$(cut -d ' ' -f 2 "$work/jam")" 83
}

serves_beside_locked_logs() { locks_directory n1 /var/log && serves_others; }

# One job of the locked cgroup ends, and another starts. Both go on when the lock is free.
serves_beside_locked_cgroup() {
	local starter

	limited_cgroup memory.max=100M && start_limited eat 1 || return
	# Entering the cgroup needs its lock too.
	in_cgroup sh -c 'echo inside >>"$0"; until [ -e "$0.locked" ]; do sleep 0.2; done
		exec "$1" run true' "$OUT" "$ctl" &
	starter=$!
	says "$OUT" ^inside && locks_directory n1 "$CGROUP"
	touch "$(here "$OUT.locked")"
	put_down && poll 30 children_wait 2 && serves_others || return
	end_fuse n1
	wait $starter && leaves_no_cgroup
}

children_wait() { (($(on n1 sh -c 'pgrep -c -r D -P "$(cat /run/continuum/continuumd.pid)"') >= $1)); }

# The kernel's cache of names is emptied first, so that each lookup would need the lock.
arrives_beside_locked_root() {
	limited_cgroup memory.max=100M && start_limited eat 1 &&
		on n2 sh -c 'echo 2 >/proc/sys/vm/drop_caches' && locks_directory n2 /sys/fs/cgroup &&
		LIMIT=$((60 * SLOW)) move n2 && put_down &&
		USER=daemon LIMIT=$((20 * SLOW)) as n2 "$ctl" run true || return
	end_fuse n2
	leaves_no_cgroup
}

# drain looks through the user's directories in /tmp for files that a reboot would remove.
drains_beside_locked_directory() {
	local dir=/tmp/searched.$count status=0

	as n1 mkdir "$dir" && start_after "echo >$dir/file" && locks_directory n1 "$dir" || return
	LIMIT=$((90 * SLOW)) says_and_fails "^$GPID .* a directory is locked" ctl n1 drain --force ||
		status=1
	end_fuse n1
	ctl n1 drain off && stop && on n1 rm -r "$dir" && return $status
}

# The job waits for the copy of its journal with the lock of a file. The keeper of that copy looks
# up a directory that the job has changed.
journal_beside_locked_directory() {
	local status=0

	needs_disks || return
	step_dirs && as n1 mkdir -p "$DIR/a/b" && GPID=$(as n1 "$ctl" run -d --pin --protect 1h -- sh -c '
		await() { echo $1; until [ -e "$0.$1" ]; do sleep 0.2; done; }
		exec 3>>$1/file; await 1; mkdir $1/a/b/c; until [ -e "$0.2" ]; do sleep 0.2; done
		echo data >&3; : >$0.written; exit 7' "$STEP" "$DIR") && becomes 60 1 logged_lines &&
		checkpoints_now && allow_step 1 && poll 60 on n1 test -d "$DIR/a/b/c" &&
		as n1 mv "$DIR/a/b" "$DIR/a/moved" && locks_directory n1 "$DIR/a" && allow_step 2 && reached_step written || status=1
	end_fuse n1
	ends_with_7 && return $status
}

# The start of a long line in /proc/self/mounts looks like a mount of root's in the shared directory.
test_long_mount_line() {
	local point=$SHARED/long.$count status=0

	on n1 sh -c 'modprobe -q fuse; [ -e /dev/fuse ]' || { echo "the kernel has no FUSE"; return 4; }
	as n1 mkdir "$point" && USER=daemon start counter && ctl n1 migrate "$GPID" n2 &&
		on n1 python3 -Sc 'import ctypes, os, sys
options = f"fd={os.open(sys.argv[3], os.O_RDWR)},rootmode=40000,user_id={sys.argv[2]},group_id=0"
sys.exit(ctypes.CDLL(None).mount(b"a" * (4093 - len(sys.argv[1])), sys.argv[1].encode(), b"fuse", 6, options.encode()))' \
		"$point" "$(id -u "$USER")" /dev/fuse || return
	sleep $((8 * SLOW))
	[ "$(host)" = n2 ] || { echo "the job was recalled"; status=1; }
	on n1 umount -l "$point" && USER=daemon stop && return $status
}

# The machine shuts down. Another user's job has a temporary file, so the stop searches all of /tmp.
parks_beside_locked_directory() {
	local dir=/tmp/searched.$count file=/tmp/own.$count status=0

	OUT=$SHARED/own.$count STOP=$SHARED/own.$count.stop
	GPID=$(as_other n1 "$ctl" run -d --pin -- sh -c 'exec >"$0" 2>&1; echo >"$1"; shift; exec "$@"' \
		"$OUT" "$file" "$bin/counter" "$STOP") && says "$OUT" ^ready &&
		as n1 mkdir "$dir" && locks_directory n1 "$dir" || return
	on n1 touch /run/nologin && home_stops && home_logged "$GPID: .* cannot be listed" &&
		home_logged "process $GPID is saved to disk" ||
		{ status=1; on n1 tail /var/log/continuum/continuumd.log; }
	end_fuse n1
	on n1 rm /run/nologin && ctl n1 up && all_alive && poll 60 state_is running &&
		USER=daemon stop && on n1 rm -r "$dir" "$file" && return $status
}

# The user holds the lock of the directory in /proc that tells the job's file locks.
parks_beside_locked_proc() {
	local run_options=(--pin) pid status=0

	start counter && pid=$(field pid) && locks_directory n1 "/proc/$pid/fdinfo" || return
	LIMIT=$((90 * SLOW)) home_stops && home_logged "process $GPID is saved to disk" || status=1
	end_fuse n1
	ctl n1 up && all_alive && poll 60 state_is running && stop && return $status
}

# Each new process has to look up its own directory there, and so has the worker that saves jobs.
parks_beside_locked_root_of_proc() {
	local run_options=(--pin) status=0

	USER=daemon start counter && on n1 sh -c 'p=$(pgrep -x continuum-dirs); (until [ -e "$0" ]; do sleep 0.2; done
		kill -CONT "$p"; kill "$(cat /run/continuum/continuumd.pid)") >/dev/null 2>&1 &' "$SHARED/term.$count" &&
		jams n1 directory /proc && says "$server" '^holds' && touch "$(here "$SHARED/term.$count")" || return
	poll 120 home_logged "process $GPID is saved to disk" &&
		home_logged 'keeps a directory or an epoll locked: .* is cut off' || status=1
	end_fuse n1
	poll 30 fails on n1 pgrep -x continuumd && ctl n1 up && all_alive && poll 60 state_is running &&
		USER=daemon stop && return $status
}

guest_waits_in() {
	on n2 sh -c 'for p in $(pgrep -u "$0" -r D); do cat /proc/$p/syscall; done' "$USER" | grep -q "^$1 0x"
}

# test_guest_holds_lock MODE NUMBER COMMAND...: a job on n2 holds a lock there during a page fault
# in the view, whose server its user has stopped. Its child waits in the system call NUMBER. The job
# lives on until root's COMMAND needs the lock.
test_guest_holds_lock() {
	local file=/tmp/mapped.$count status=0

	as n1 truncate -s 4096 "$file" && start borrower "$1" "$file" && move n2 && step go &&
		says "$OUT" ^mapped && as n1 pkill -STOP -x continuum-files || return
	as n1 "$ctl" kill -s USR1 "$GPID" && poll 30 guest_waits_in "$2" && sleep 40 && guest_waits_in "$2" &&
		LIMIT=$((60 * SLOW)) on n2 "${@:3}" >/dev/null &&
		on n2 grep -q 'keeps others waiting .* it is killed' /var/log/continuum/continuumd.log || status=1
	on n1 pkill -CONT -x continuum-files	# the exit status waits for the job's last closes
	((status == 0)) && is_killed
}

# The job is root's, but has become $USER, who can therefore reach its root directory in /proc.
test_outsider_in_view() {
	local dir=/var/tmp/outsider.$count root

	on n1 sh -c 'mkdir -m 755 "$0" && cd "$0" && echo open >open && echo secret >secret &&
		chmod 644 open && chgrp 4242 secret && chmod 640 secret' "$dir" || return
	OUT=$SHARED/outsider.$count STOP=$SHARED/outsider.$count.stop
	GPID=$(ctl n1 run -d -- sh -c 'setpriv --reuid "$2" --regid "$(id -g "$2")" --clear-groups \
			sh -c "echo ready >$0; exec sleep 1000" &
		until [ -e "$1" ]; do read -r line <"$3/secret" || exit; sleep 0.1; done; kill $!' \
		"$OUT" "$STOP" "$USER" "$dir") || return
	says "$OUT" '^ready' && USER=root move n2 || return
	root=/proc/$(on n2 pgrep -u "$USER" -x sleep)/root$dir
	[ "$(as n2 cat "$root/open")" = open ] &&
		says_and_fails 'Permission denied' as n2 cat "$root/secret" &&
		says_and_fails 'Permission denied' as n2 touch "$root/new" || return
	touch "$(here "$STOP")"
	ctl n1 wait "$GPID"
}

# Root's job reads a user's private files, with and without its capabilities and groups.
test_root_without_capabilities() {
	local dir=/var/tmp/capless.$count

	on n1 sh -c 'mkdir -m 755 "$0" && cd "$0" && echo own >own && echo shared >shared &&
		chown "$1:4242" own shared && chmod 600 own && chmod 640 shared' \
		"$dir" "$USER" || return
	ctl n1 run --to n2 -- sh -c 'cd "$0" && bare="setpriv --bounding-set -all" && cat own &&
		! $bare --groups 4242 cat own && $bare --groups 4242 cat shared &&
		! $bare --clear-groups cat shared && cat own && "$1" whereami' \
		"$dir" "$ctl" >"$work/said" &&
		grep -q n2 "$work/said" || { cat "$work/said"; return 1; }
}

# ---- the deputy ----

# start_with_file MODE [WRAPPER...]: run borrower in the foreground, with a new file of n1 as its
# descriptor 0. Sets $deputy to the background job.
start_with_file() {
	OUT=$SHARED/file.$count.out STOP=$SHARED/file.$count.stop
	as n1 sh -c 'exec "$@" <>"$0"' "/tmp/file.$count" "${@:2}" "$ctl" run -- \
		sh -c 'exec "$@" >"$0" 2>&1' "$OUT" "$bin/borrower" "$STOP" "$1" - &
	deputy=$!
	says "$OUT" '^ready' && GPID=$(ctl n1 ps | awk 'NR == 2 { print $1 }')
}

# drains_while_stopped PATTERN: stop the user's processes on n1 that match, and drain $GPID off n2.
drains_while_stopped() {
	local status=0

	on n1 pkill -STOP -u "$USER" -f "$1" || return
	poll 30 waits_in n2 "$(field pid n2)" 1 || { echo "it does not wait in write"; status=1; }
	ctl n2 drain --force && [ "$(host)" != n2 ] || status=1
	on n1 pkill -CONT -u "$USER" -f "$1"
	ctl n2 drain off && return $status
}

test_drain_of_blocked_writer() {
	local deputy

	start_with_file write-lines && move n2 && drains_while_stopped "^$ctl run" || return
	touch "$(here "$STOP")"
	wait "$deputy" || { cat "$(here "$OUT")"; return 1; }
}

test_drain_of_blocked_logger() {
	local stop=$SHARED/logger.$count lines

	GPID=$(as n1 "$ctl" run -d -- sh -c 'i=0; until [ -e "$0" ]; do echo $((i += 1)); done' "$stop") &&
		move n2 && drains_while_stopped . || return
	touch "$(here "$stop")" && as n1 "$ctl" wait "$GPID" && as n1 "$ctl" logs "$GPID" >"$work/lines" || return
	lines=$(wc -l <"$work/lines")
	((lines)) && seq "$lines" | cmp - "$work/lines"
}

test_own_size_limit() {
	local deputy

	start_with_file change-size-limit prlimit --fsize=8192:unlimited && move n2 && step go &&
		says "$OUT" '^done' && touch "$(here "$STOP")" || return
	wait "$deputy" || { cat "$(here "$OUT")"; return 1; }
}

# The deputy of a detached job has continuumd's log as its standard error.
test_deputy_is_closed() {
	local deputy

	start counter && deputy=$(poll 30 on n1 pgrep -n -u "$USER" -f '^continuumd --deputy') &&
		says_and_fails 'Permission denied' as n1 readlink -v "/proc/$deputy/fd/2" && stop
}

# relay_has FIELD: print a size from the status of the newest relay on n2, in MiB.
relay_has() { on n2 sh -c 'awk "/^$0:/ { print int(\$2 / 1024) }" "/proc/$(pgrep -nx continuum-relay)/status"' "$1"; }
relay_is_full() { (($(relay_has RssAnon) + $(relay_has RssShmem) >= 38)); }

# Forty threads each write 1 MiB from one buffer, while the file server is stopped. That server has
# the caller's login uid.
test_relay_backlog() {
	local dir=/tmp/backlog.$count status=0 own charged

	OUT=$SHARED/backlog.$count
	limited_cgroup memory.max=200M && as n1 mkdir "$dir" &&
		GPID=$(in_cgroup "$ctl" run -d -- sh -c 'cd "$1" && exec python3 -c "$2" "$0.go" >"$0" 2>&1' \
			"$OUT" "$dir" 'import mmap, os, sys, threading, time
data = mmap.mmap(-1, 1 << 20, mmap.MAP_PRIVATE)
data[:] = b"x" * len(data)
fds = [os.open(str(i), os.O_WRONLY | os.O_CREAT) for i in range(40)]
print("ready", flush=True)
while not os.path.exists(sys.argv[1]): time.sleep(.1)
for fd in fds: threading.Thread(target=os.write, args=(fd, data)).start()') &&
		says "$OUT" ^ready && move n2 &&
		on n1 sh -c 'grep -x 4711 "/proc/$(pgrep -nx continuum-files)/loginuid"' &&
		as n1 pkill -STOP -x continuum-files && view_goes || return
	poll 60 relay_is_full || status=1
	own=$(relay_has RssAnon)
	charged=$(on n2 awk '/^shmem / { print int($2 / 1048576) }' /sys/fs/cgroup/continuum-limited/memory.stat)
	note "the relay has $own MiB of its own, and $charged MiB are charged to the job"
	as n1 pkill -CONT -x continuum-files && view_ends && ((!status && own < 16 && charged >= 24)) &&
		[ "$(on n1 sh -c 'cat "$0"/* | tr -cd x | wc -c; rm -r "$0"' "$dir")" = $((40 << 20)) ] &&
		leaves_no_cgroup
}

# ---- shares ----

# reload_module NODE [PARAMETER...]
reload_module() {
	ctl "$1" down && on "$1" insmod "$top/build/$(on "$1" uname -r)/$BUILD/continuum.ko" "${@:2}" &&
		goes_up "$1" && alive_again "$1"
}

test_event_share() {
	local other status=0

	reload_module n2 events_kept=16 && other=$(USER=daemon as n2 "$ctl" run -d -- true) || return
	as n2 sh -c 'for i in $(seq 12); do "$0" run true || exit; done' "$ctl" || status=1
	on n2 timeout $((3 * SLOW)) "$ctl" events --since 0 >"$work/events"
	grep -q 'are lost' "$work/events" && grep -qE "started +$other " "$work/events" &&
		grep -qE "ended +$other " "$work/events" || { cat "$work/events"; status=1; }
	reload_module n2 && return $status
}

# put_random USER BYTES: store a new block on all nodes.
put_random() {
	USER=$1 as n1 sh -c 'head -c "$1" /dev/urandom >"$2" && "$0" put --copies "$3" "$2"' \
		"$ctl" "$2" "/tmp/block.$1" "${#NODES[@]}" >"$work/said" 2>&1
}

# room_of USER: store blocks until that fails, and print their number.
room_of() {
	local n=0

	while put_random "$1" 1800000; do n=$((n + 1)); done
	echo $n
}

# A third user gets less than a share, and the job's problem says why.
keeps_share_of_blocks() {
	local alone beside

	alone=$(room_of nobody) && drop_everything && none_left && room_of daemon &&
		beside=$(room_of nobody) && echo "$alone blocks alone, $beside beside another user" &&
		((alone > 0 && beside == alone)) && room_of bin && grep 'other users' "$work/said" &&
		USER=sys protected -- python3 -Sc 'import os, time; a = os.urandom(4 << 20); time.sleep(999)' &&
		told_problem 'other users' && protect_problem && USER=sys put_down
}

test_share_of_blocks() {
	local status=0

	quota 24 0 && protect_sets n1 'protect_dir =' keeps_share_of_blocks || status=1
	quota 0 0
	drop_everything
	[ $status = 0 ] && none_left
}

test_room_for_third_user() {
	local user i status=0

	quota 8 0
	for user in nobody daemon; do
		for ((i = 0; i < 14; i++)); do put_random $user 600000 || break; done
		grep -q 'quota of user' "$work/said" || { cat "$work/said"; status=1; }
	done
	put_random bin 1250000 || { cat "$work/said"; status=1; }
	quota 0 0
	drop_everything
	[ $status = 0 ] && none_left
}

# The header of a handshake has 16 bytes. One byte comes every two seconds.
test_slow_handshake() {
	as n1 python3 -c 'import select, socket, sys
s = socket.create_connection(("10.77.0.2", 7117))
for _ in range(15):
    s.send(b"x")
    if select.select([s], [], [], 2)[0]:
        sys.exit(0)
sys.exit("the connection is still open after 30 s")'
}

# ---- the administrator's policy ----

test_ptrace_policy() {
	local scope=/proc/sys/kernel/yama/ptrace_scope status=0

	on n1 test -e $scope || { echo "the kernel has no Yama"; return 4; }
	start counter && on n1 sh -c 'echo 1 >"$0"' $scope || return
	no_checkpoint ptrace_scope && USER=root keep root && move n2 && move n1 || status=1
	on n1 sh -c 'echo 0 >"$0"' $scope
	keep && stop && return $status
}

test_unmapped_exe() {
	start counter && keep && put_down && forge other_exe &&
		refused n1 'executable that it has not mapped' "$IMAGE"
}

test_chroot() {
	local jail=/tmp/jail.$count status=0

	start counter && keep && put_down || return
	on n1 sh -c 'mkdir "$0" && mount --rbind --make-rprivate / "$0"' "$jail" || return
	escapes_not chroot chroot "$jail" || status=1
	on n1 umount -l "$jail" && return $status
}

test_cpuset() {
	local one='^Cpus_allowed_list:.[0-9]+$'

	(($(on n2 nproc) > 1)) || { echo "needs LAB_CPUS=2"; return 4; }
	on n1 sh -c 'echo +cpuset >/sys/fs/cgroup/cgroup.subtree_control' && limited_cgroup cpuset.cpus=1 &&
		start_limited eat 1 && job_has status "$one" && move n2 || return
	as n2 taskset -p 3 "$(field pid n2)" && job_has status "$one" && put_down && leaves_no_cgroup
}

test_without_kprobes() {
	local switch='mountpoint -q /sys/kernel/debug || mount -t debugfs none /sys/kernel/debug
		echo "$0" >/sys/kernel/debug/kprobes/enabled' status=0

	start counter && on n2 sh -c "$switch" 0 || return
	says_and_fails 'needs working kprobes' as n1 "$ctl" migrate "$GPID" n2 || status=1
	on n2 sh -c "$switch" 1 && move n2 && stop && return $status
}

isolation_tests() {
	add debug      "security: the destination does not look into a user's FUSE mount" \
		with_stalled_fuse n2 lookup arrives_beside_mount
	add slow       "security: a locked directory does not hold up the copy of a journal" \
		with_stalled_fuse n1 read journal_beside_locked_directory
	add -          "security: the view's service does not touch a user's overlay" \
		with_stalled_fuse n1 service-getattr moves_with_users_overlay
	add -          "security: nor does it destroy a user's mount" \
		with_stalled_fuse n1 read leaves_last_reference in_guard
	add -          "security: nor that of a killed opener" \
		with_stalled_fuse n1 read leaves_last_reference in_opener
	add -          "security: nor does it wait for its locked directory in /proc" \
		with_stalled_fuse n1 read guards_beside_locked_proc
	add -          "security: a guarded log does not hold up continuumd" test_guarded_log
	add -          "security: a user who can read a segment does not pin its job" test_onlooker
	add -          "security: a long line in the table of mounts recalls no job" test_long_mount_line
	add slow       "security: a job with a locked memory map does not hold up a drain" test_jammed_job
	add debug,slow "security: a stuck checkpoint does not delay the end of a killed job" \
		with_stalled_fuse n1 fsync dies_during_stuck_checkpoint
	add debug,slow "security: a job with a locked pipe does not hold up root" \
		with_stalled_fuse n1 read gives_up_on_jammed_pipe
	add debug      "security: a locked directory does not hold up the source" \
		with_stalled_fuse n1 read jammed_directory n1 home True
	add debug      "security: a locked directory does not hold up the destination" \
		with_stalled_fuse n2 read jammed_directory n2 host False
	add debug,slow "security: a locked epoll does not hold up a dump" \
		with_stalled_fuse n1 read jammed_in_dump epoll 1
	add debug,slow "security: a locked memfd does not hold up a dump" \
		with_stalled_fuse n1 read jammed_in_dump memfd 0
	add debug      "security: root's checkpoint reads no stack from a user's FUSE mount" \
		with_stalled_fuse n1 read saves_without_server stack-in-file pauses
	add debug      "security: root's checkpoint does not sync a user's FUSE mount" \
		with_stalled_fuse n1 fsync saves_without_server map-shared
	add debug      "security: the home's kernel threads do not poll a user's FUSE mount" \
		with_stalled_fuse n1 poll polls_without_server
	add debug,slow "security: a locked log does not hold up continuumd" \
		with_stalled_fuse n1 read locks_new_log
	add debug      "security: a dump does not look for a watched mount in a user's FUSE mount" \
		with_stalled_fuse n1 late-lookup watches_inner_mount
	add debug,slow "security: root's kill ends a job that waits for its user's FUSE server" \
		with_stalled_fuse n1 open root_ends_stuck_job n1
	add slow       "security: root's kill ends such a job on another node" \
		with_stalled_fuse n2 open root_ends_stuck_job n2
	add debug,slow "security: a stuck close does not hold up a drain" \
		with_stalled_fuse n1 late-flush drains_beside_stuck_close
	add debug,slow "security: a stuck restorer does not hold up a migration" \
		with_stalled_fuse n1 late-lookup returns_to_stuck_directory
	add slow       "security: a stuck restore does not hold up other saved jobs" \
		with_stalled_fuse n1 late-lookup restores_beside_stuck_restore
	add slow       "security: stuck jobs do not keep another user's from being saved" \
		with_stalled_fuse n1 open parks_beside_stuck_jobs
	add slow       "security: down names the FUSE server that keeps the module in use" \
		with_stalled_fuse n3 open down_names_server
	add -          "security: a user cannot lock the directories of continuumd" \
		test_unlisted_directories
	add -          "security: a locked /var/log does not hold up continuumd" \
		with_stalled_fuse n1 read serves_beside_locked_logs
	add -          "security: a locked cgroup of a caller does not hold up continuumd" \
		with_stalled_fuse n1 read serves_beside_locked_cgroup
	add -          "security: a locked root cgroup does not hold up a job's arrival" \
		with_stalled_fuse n2 read arrives_beside_locked_root
	add slow       "security: a locked directory in /tmp does not hold up drain" \
		with_stalled_fuse n1 read drains_beside_locked_directory
	add slow       "security: a locked directory in /tmp does not keep a job from being saved" \
		with_stalled_fuse n1 read parks_beside_locked_directory
	add slow       "security: a locked directory in /proc does not hold up the stop" \
		with_stalled_fuse n1 read parks_beside_locked_proc
	add slow       "security: a user cannot keep /proc locked" \
		with_stalled_fuse n1 read parks_beside_locked_root_of_proc
	add slow       "security: a stalled view does not keep a directory of the host locked" \
		test_guest_holds_lock jam-directory 258 ls /sys/fs/cgroup
	add slow       "security: a stalled view does not keep the host's epolls locked" \
		test_guest_holds_lock jam-epolls 233 python3 -c 'import select as s; s.epoll().register(e := s.epoll())'
	add -          "security: root's job has only its own capabilities in the view" \
		test_root_without_capabilities
	add -          "security: an outsider in root's view has only its own rights" \
		test_outsider_in_view
	add wide,debug "security: drain moves a job that waits for its stopped deputy" \
		test_drain_of_blocked_writer
	add debug      "security: drain moves a job whose log waits for its stopped deputy" \
		test_drain_of_blocked_logger
	add -          "security: a user cannot take continuumd's log from a deputy" \
		test_deputy_is_closed
	add slow       "security: a job pays for the backlog in its relay" test_relay_backlog
	add -          "security: writes at home obey the program's limit of file size" test_own_size_limit
	add -          "security: a user cannot push others' events out of the history" test_event_share
	add -          "security: two users leave room for a third one's blocks" test_room_for_third_user
	add -          "security: a user cannot take another's share of the blocks" test_share_of_blocks
	add -          "security: a slow handshake is cut off" test_slow_handshake
	add -          "security: a checkpoint obeys Yama" test_ptrace_policy
	add -          "security: an image must map its executable" test_unmapped_exe
	add -          "security: a caller in a chroot is refused" test_chroot
	add soak       "security: the size of a cpuset travels" test_cpuset
	add -          "security: a node without kprobes accepts no processes" test_without_kprobes
}
