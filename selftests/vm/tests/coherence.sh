# SPDX-License-Identifier: GPL-2.0
#
# A job on another node gets the results that it would get at home, whatever happens there.

# test_coherence TEST [ARGUMENT...]
test_coherence() {
	as n1 python3 "$top/selftests/vm/guest/coherence.py" "$1" "$ctl" n2 "${NODES[-1]}" "${@:2}"
}

test_coherence_on_disk() {
	needs_disks &&
		as n1 env TMPDIR=/local python3 "$top/selftests/vm/guest/coherence.py" "$1" "$ctl" n2 n2
}

test_coherence_as_root() { USER=root test_coherence "$@"; }

test_coherence_long_scan() { LIMIT=$((900 * SLOW)) test_coherence long_scan; }

test_coherence_on_fuse() {
	command -v bindfs >/dev/null || { echo "bindfs is not installed"; return 4; }
	USER=root test_coherence_on_disk "$1"
}

test_coherence_privileged() {
	local dir=/local/coherence.$count

	needs_disks && on n1 sh -c 'mkdir "$0" && cd "$0" && echo secret >secret && chmod 600 secret &&
		install -m 4755 /bin/cat set-id && cp /bin/cat capable && setcap cap_dac_read_search+ep capable' "$dir" &&
		test_coherence privileged "$dir/secret" "$dir/set-id" "$dir/capable"
}

# A user's job has a member that is set-user-ID. Abroad, each member has its own rights at home.
test_coherence_two_users() {
	local dir=/local/coherence.$count

	needs_disks && on n1 sh -c 'mkdir -m 777 "$0" && cd "$0" && echo secret >secret && chmod 600 secret &&
		install -m 4755 /bin/bash set-id' "$dir" || return
	view_job "$dir" sh -c './set-id -pc "$1"; cat secret; touch users' sh 'exec 3<secret; echo ready
		until [ -e go ]; do sleep 0.1; done; cat secret - <&3; touch roots; echo acted
		until [ -e end ]; do sleep 0.1; done; : 4<>/dev/udp/127.0.0.1/9; echo ended
		until [ -e last ]; do sleep 0.1; done' &&
		says "$OUT" ^ready && USER=root move n2 && on n1 touch "$dir/go" && says "$OUT" ^acted &&
		[ "$(host)" = n2 ] && on n1 touch "$dir/end" && says "$OUT" ^ended && is_back_home &&
		USER=root move n2 && on n1 touch "$dir/last" && view_ends || return
	[ "$(grep -cx secret "$(here "$OUT")")" = 2 ] && grep 'secret: Permission denied' "$(here "$OUT")" &&
		[ "$(on n1 stat -c %U "$dir/roots" "$dir/users" | xargs)" = "root $USER" ] ||
		{ cat "$(here "$OUT")"; return 1; }
}

# The job maps a read-only file of another user, and its file server is stopped. The owner can
# write at once.
test_coherence_foreign() {
	local file=/tmp/foreign.$count status=0

	USER=daemon as n1 sh -c 'printf old >"$0" && chmod 644 "$0"' "$file" &&
		test_coherence foreign "$file" && USER=daemon as n1 chmod 444 "$file" &&
		view_job "/tmp/coherence.$count" python3 -c 'import mmap, os, sys, time
m = mmap.mmap(os.open(sys.argv[1], os.O_RDONLY), 0, prot=mmap.PROT_READ)
print("ready", flush=True)
while m[:] == b"old" or not os.path.exists("end"): time.sleep(.1)' "$file" &&
		says "$OUT" ^ready && move n2 && as n1 pkill -STOP -x continuum-files || return
	USER=daemon as n1 python3 -c 'import os, sys, time
os.chmod(sys.argv[1], 0o644)
begin = time.monotonic()
fd = os.open(sys.argv[1], os.O_WRONLY)
took = time.monotonic() - begin
os.write(fd, b"new")
assert took < .9, took' "$file" || status=1
	as n1 pkill -CONT -x continuum-files && poll 60 is_back_home &&
		as n1 touch "/tmp/coherence.$count/end" && view_ends && return $status
}
# Root points a link elsewhere, and tells the job at once. The job has just followed the link.
test_coherence_relinked() {
	local dir=/local/relinked.$count

	needs_disks && on n1 sh -c 'mkdir "$0" && cd "$0" && mkdir 1 2 3 4 && ln -s 1 now &&
		for i in 1 2 3 4; do echo $i >$i/n; done && mkfifo -m 666 to from' "$dir" &&
		view_job "/tmp/coherence.$count" sh -c 'exec 3<>"$0/to" 4<>"$0/from"; echo ready
			while read -r i <&3 && [ "$i" != end ]; do read -r n <"$0/now/n"; echo "$n" >&4; done' "$dir" &&
		says "$OUT" ^ready && move n2 || return
	[ "$(on n1 sh -c 'cd "$0" && exec 3<>to 4<>from && for i in 1 2 3 4; do ln -sfn $i now &&
		echo >&3 && read -r n <&4 && printf %s "$n"; done; echo end >&3' "$dir")" = 1234 ] && view_ends
}

is_back_home() { [ "$(host)" = n1 ]; }

has_no_objects() { [ "$(on n1 cat /proc/sysvipc/shm /proc/sysvipc/sem | grep -c "^ *$1 ")" = 0 ]; }

# The contents of a job's System V objects are lost with its host, so the objects are removed.
test_coherence_host_lost() {
	local key=$((4354000 + count))

	view_job "/tmp/coherence.$count" python3 -c 'import ctypes, sys
libc, key = ctypes.CDLL(None), int(sys.argv[1])
libc.shmat(libc.shmget(key, 4096, 0o1600), None, 0)
libc.semctl(libc.semget(key, 1, 0o1600), 0, 16, 1)
print("ready", flush=True)
libc.pause()' $key && says "$OUT" ^ready && move n2 && ! has_no_objects $key &&
		lab crash n2 && boots n2 && poll 90 has_no_objects $key
}

# The job has private System V objects on n2, where it has changed their contents from 1 to 2.
coherence_borrows() {
	view_job "/tmp/coherence.$count" python3 -uc 'import ctypes, os, time
libc = ctypes.CDLL(None)
libc.shmat.restype = ctypes.c_void_p
shm, sem = libc.shmget(0, 4096, 0o640), libc.semget(0, 1, 0o640)
word = ctypes.c_int.from_address(libc.shmat(shm, None, 0))
word.value = 1; libc.semctl(sem, 0, 16, 1); print("ready", shm, sem)
while not os.path.exists("go"): time.sleep(.1)
word.value = 2; libc.semctl(sem, 0, 16, 2); print("changed"); libc.pause()' &&
		says "$OUT" ^ready && move n2 && as n1 touch "/tmp/coherence.$count/go" &&
		says "$OUT" ^changed && [ "$(host)" = n2 ] && read -r _ SEGMENT SET <"$(here "$OUT")"
}

# coherence_reads TEXT: a program at home finds these contents and modes. -1 stands for an error.
coherence_reads() {
	as n1 python3 -c 'import ctypes, sys
libc, shm, sem = ctypes.CDLL(None), int(sys.argv[1]), int(sys.argv[2])
libc.shmat.restype = ctypes.c_long
def mode(kind, n):
    return next(w[2] for w in map(str.split, open("/proc/sysvipc/" + kind)) if w[1] == str(n))
at = libc.shmat(shm, None, 0)
got = [at if at < 0 else ctypes.c_int.from_address(at).value, libc.semctl(sem, 0, 12)]
got = " ".join(map(str, got + [mode("shm", shm), mode("sem", sem)]))
assert got == sys.argv[3], got' "$SEGMENT" "$SET" "$1"
}

# test_coherence_reloaded COMMAND: home's module is loaded anew, twice. COMMAND runs after that.
test_coherence_reloaded() {
	local status=0

	coherence_borrows && home_cycles : && home_cycles : && home_finds "n2 running" &&
		"$@" && coherence_reads "2 2 640 640" || status=1
	put_down
	as n1 ipcrm --all && return $status
}

# The contents of a killed job go home only if its file server is back.
coherence_killed() {
	poll 60 on n1 pgrep -x continuum-files && as n1 "$ctl" kill -s KILL "$GPID" && home_status 137
}

test_coherence_restarted() {
	local status=0

	coherence_borrows && ctl n1 down --keep && goes_up n1 && all_alive &&
		coherence_reads "2 2 640 640" || status=1
	put_down
	as n1 ipcrm --all && return $status
}

test_coherence_unloaded() {
	local status=0

	coherence_borrows && ctl n1 down && coherence_reads "-1 -1 0 0" || status=1
	goes_up n1 && all_alive && put_down
	as n1 ipcrm --all && return $status
}

# test_coherence_covered STATUS [FILE]: root covers a part of a shared file system. FILE keeps the
# job from coming home, so it never finds what root has put there.
test_coherence_covered() {
	local dir=$SHARED/covered.$count status=0

	as n1 mkdir "$dir" && GPID=$(as n1 "$ctl" run -d --to n2 sh -c 'exec 3>"$1"; echo ready
		until [ -e "$0/new" ] || [ -e "$0.end" ]; do sleep 0.2; done' "$dir" "${2:-/dev/null}") &&
		poll 60 has_logged ready && on n1 mount -t tmpfs none "$dir" || return
	on n1 touch "$dir/new" && { [ $# = 1 ] || { poll 60 on n2 grep "with the old mounts" \
		/var/log/continuum/continuumd.log && touch "$(here "$dir.end")"; }; } &&
		home_status "$1" || status=1
	on n1 umount "$dir" && return $status
}

# Home crashes just after a rename. The job does not exit with 0, although it ends on another node.
test_coherence_crash() {
	local dir=/local/coherence.$count

	needs_disks && as n1 mkdir "$dir" "$dir/old" && on n1 sync || return
	view_waits "$dir" 'mv old new; echo renamed; until [ -e "$0.on" ]; do sleep 0.1; done' &&
		view_goes && says "$OUT" ^renamed && lab crash n1 && boots n1 && as n1 mkdir -p "$dir" &&
		poll 60 as n2 "$ctl" migrate "$GPID" n1 && touch "$(here "$OUT.go.on")" && view_ends 135
}

# A job closes a file at home, and moves. After a crash the file is there, or the job fails.
test_coherence_earlier_node() {
	local dir=/local/coherence.$count status=0

	needs_disks && as n1 mkdir "$dir" && on n1 sync || return
	view_job "$dir" sh -c 'echo result >result; echo ready; until [ -e "$0" ]; do sleep 0.1; done' \
		"$SHARED/view.$count.out.go" && says "$OUT" ^ready && move n2 && lab crash n1 && boots n1 &&
		poll 60 as n2 "$ctl" migrate "$GPID" n1 && view_goes || return
	as n1 "$ctl" wait "$GPID" || status=$?
	note "exit status $status"
	[ $status = 135 ] || { [ $status = 0 ] && on n1 grep -x result "$dir/result"; }
}

# Only the destination's restorer finds out that the job may not enter its directory there.
test_coherence_explain() {
	local dir=/var/tmp/coherence.$count

	on n1 mkdir -m 755 "$dir" && on n2 mkdir -m 700 "$dir" &&
		GPID=$(as n1 sh -c 'cd "$1" && exec "$0" run -d --fs host sleep 1000' "$ctl" "$dir") &&
		fails_as_explained "working directory" && on n2 chmod 755 "$dir" &&
		goes_as_explained n2 && ctl n1 kill -s KILL "$GPID"
}

# A program at home opens each file that the job makes, which the job never maps.
test_coherence_short_lived() {
	local reader status=0

	step_dirs || return
	as n1 python3 -c 'import os, sys
os.chdir(sys.argv[1])
while not os.path.exists("end"):
    try:
        os.close(os.open("file", os.O_RDONLY))
    except FileNotFoundError:
        pass' "$DIR" &
	reader=$!
	GPID=$(as n1 "$ctl" run -d --to n2 -- python3 -c 'import os, sys
os.chdir(sys.argv[1])
for _ in range(500):
    fd = os.open("file", os.O_RDWR | os.O_CREAT)
    os.unlink("file")
    os.close(fd)
sys.exit(7)' "$DIR") && ends_with_7 && [ "$(host)" = n2 ] || status=1
	as n1 touch "$DIR/end" && wait $reader && return $status
}

# The host has not answered for ten seconds when a writer comes. It answers while that one waits.
test_coherence_late_writer() {
	local writer status=0

	step_dirs && GPID=$(as n1 "$ctl" run -d --to n2 -- python3 -c 'import mmap, os, sys, time
fd = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
os.ftruncate(fd, 4096)
m = mmap.mmap(fd, 0)
m[0] = 1
print("ready", flush=True)
time.sleep(3)
for i in range(2500):
    m[0] = i & 255
    time.sleep(.01)
sys.exit(7)' "/dev/shm/late.$count") && poll 60 has_logged ready && sleep 5 &&
		on n2 pkill -STOP -x continuum-relay || return
	as n1 chmod 640 "/dev/shm/late.$count" && sleep 11 || status=1
	as n1 sh -c ': <>"$0"' "/dev/shm/late.$count" &
	writer=$!
	sleep 3
	on n2 pkill -CONT -x continuum-relay && wait $writer && ends_with_7 && return $status
}

# changed_mapping [OPTION...]: a job on n2 changes "old" to "new" in its mapping of $DIR/mapped. It
# exits with 7 after step 1 if it still sees that.
changed_mapping() {
	step_dirs && as n1 sh -c 'printf old >"$0"' "$DIR/mapped" &&
		GPID=$(as n1 "$ctl" run -d --to n2 "$@" -- python3 -Suc 'import mmap, os, sys, time
m = mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0)
m[:] = b"new"
print("ready")
while not os.path.exists(sys.argv[2]): time.sleep(.1)
sys.exit(7 if m[:] == b"new" else 1)' "$DIR/mapped" "$STEP.1") && poll 60 has_logged ready
}

# The home takes no jobs, as on a login node. It must take this one, which could not go on otherwise.
test_coherence_submit_only() {
	local status=0

	changed_mapping && ctl n1 set accept off || return
	as n1 sh -c 'exec 3<>$0; until [ -e $1.1 ]; do sleep 0.5; done' "$DIR/mapped" "$STEP" &
	home_finds "n1 running" || status=1
	ctl n1 set accept on && allow_step 1 && wait $! && ends_with_7 && return $status
}

test_coherence_late_reader() {
	local reader

	changed_mapping && on n2 pkill -STOP -x continuum-relay || return
	as n1 cat "$DIR/mapped" >"$work/read" &
	reader=$!
	sleep 20
	on n2 pkill -CONT -x continuum-relay && wait $reader && grep -x new "$work/read" && allow_step 1 &&
		ends_with_7
}

test_coherence_refused_opens() {
	changed_mapping && lab net n2 cut && says_and_fails 'not permitted' as n1 cat "$DIR/mapped" &&
		says_and_fails 'not permitted' as n1 sh -c 'printf bad >"$0"' "$DIR/mapped" &&
		regains n2 && poll 60 as n1 grep -qsx new "$DIR/mapped" && allow_step 1 && ends_with_7
}

# The file server of the lost host must not keep the restart from opening the file.
test_coherence_given_up() {
	changed_mapping --protect 1s && is_saved && loses n2 && protect_recovers &&
		as n1 grep -x new "$DIR/mapped" && regains n2 && allow_step 1 && ends_with_7
}

coherence_tests() {
	add - "coherence: files that are never mapped keep no job at home" test_coherence_short_lived
	add - "coherence: root replaces a link" test_coherence_relinked
	add debug      "coherence: System V objects of a job that is killed" test_coherence killed KILL
	add -          "coherence: System V objects of a job that crashes" test_coherence killed SEGV
	add debug      "coherence: a move between shmget and shmat" test_coherence created
	add slow       "coherence: System V objects of a lost host" test_coherence_host_lost
	add debug      "coherence: privileged programs" test_coherence_privileged
	add debug      "coherence: members of two users" test_coherence_two_users
	add debug      "coherence: names after a rename" test_coherence renamed
	add debug      "coherence: renaming a directory that another has moved" test_coherence queue
	add debug      "coherence: renaming an open directory that another has moved" test_coherence open_queue
	add -          "coherence: parallel readers of a rewritten file" test_coherence_on_disk parallel_readers
	add debug      "coherence: parallel readers of a file that is being emptied" test_coherence rewritten
	add -          "coherence: a file that has just shrunk" test_coherence shrunk
	add debug      "coherence: a lock at the end of a file that has grown" test_coherence lock_at_end
	add debug      "coherence: the parent after a rename" test_coherence parent
	add slow       "coherence: a rename after a long scan" test_coherence_long_scan
	add slow       "coherence: a rename during a move" test_coherence swapped
	add -          "coherence: a directory is replaced just after a move" test_coherence replaced_directory
	add debug      "coherence: a mapping of a file that has grown" test_coherence grown_mapping
	add -          "coherence: the same after mremap" test_coherence grown_remapping
	add wide,debug "coherence: a text of /proc that has been read" test_coherence generated_text
	add -          "coherence: a periodic timer that has died" test_coherence dead_timer
	add debug      "coherence: one round trip for a path" test_coherence_as_root whole_path
	add debug      "coherence: a member without the terminal" test_coherence no_terminal
	add debug      "coherence: read-only mappings" test_coherence mapped
	add debug      "coherence: a reader does not hold up the owner" test_coherence_foreign
	add debug,slow "coherence: private mappings and truncate" test_coherence changed
	add debug      "coherence: the name of a hard link" test_coherence linked
	add debug      "coherence: two hard links in use at once" test_coherence twin_links
	add debug      "coherence: a shared position" test_coherence position
	add debug      "coherence: large writes to a shared file" test_coherence whole_writes
	add debug      "coherence: a reset outlasts a move" test_coherence late_reset
	add debug      "coherence: a hangup wakes exclusive waiters" test_coherence exclusive_hangup
	add -          "coherence: a socket's timeout of many days" test_coherence long_timeout
	add -          "coherence: MSG_WAITALL with a late descriptor" test_coherence whole_message
	add -          "coherence: a signal during an interface's ioctl" test_coherence interface_under_signal
	add debug      "coherence: no SIGPIPE after a partial send" test_coherence cut_send
	add debug      "coherence: a named pipe without a writer" test_coherence no_writer
	add debug      "coherence: a pipe is opened again" test_coherence opened_again
	add debug      "coherence: the last page of a pipe" test_coherence pipe_room
	add -          "coherence: a terminal with VMIN=0" test_coherence no_input
	add -          "coherence: new names in a spool" test_coherence spool
	add wide,debug       "coherence: appends" test_coherence appends
	add debug      "coherence: an append of 1 MiB" test_coherence large_append
	add -          "coherence: a mapping keeps its pages" test_coherence pages_stay
	add -          "coherence: a reader beside a read-only mapping" test_coherence mere_reader
	add -          "coherence: a killed member's open" test_coherence killed_opener
	add slow       "coherence: a writer comes while the host is held up" test_coherence_late_writer
	add slow       "coherence: a reader waits for a host that is held up" test_coherence_late_reader
	add slow       "coherence: a mapped file does not open while its host is cut off" \
		healed test_coherence_refused_opens
	add slow       "coherence: a mapped file opens when its host is given up" healed test_coherence_given_up
	add wide,debug  "coherence: a file that grows" test_coherence grown
	add debug      "coherence: holes and times of a mapped file" test_coherence unwritten
	add debug      "coherence: holes and times after many scattered writes" test_coherence scattered
	add debug      "coherence: a mapped file is renamed and read at home" test_coherence published
	add -          "coherence: a mapping at home changes no time" test_coherence timeless
	add wide,debug "coherence: the end of a log that the job writes too" test_coherence busy_log
	add -          "coherence: O_APPEND is set later" test_coherence late_append
	add -          "coherence: a listing with a small buffer" test_coherence small_listing
	add -          "coherence: the same, and the job moves" test_coherence small_listing_moving
	add debug      "coherence: a signal comes during a listing, and the job moves" test_coherence signalled_listing
	add -          "coherence: stat after many scattered writes" test_coherence scattered_time
	add debug      "coherence: a move just after munmap of a closed file" test_coherence unmapped_moving
	add -          "coherence: O_DIRECT on a file system that may lack it" test_coherence direct
	add -          "coherence: O_DIRECT is set later" test_coherence late_direct
	add -          "coherence: O_DIRECT is set later on a disk" test_coherence_on_disk late_direct n3
	add -          "coherence: a suspended job maps the file" test_coherence suspended_mapper
	add -          "coherence: a job that cannot come home for a mapping is resumed" test_coherence resumed_mapper
	add -          "coherence: a job that cannot come home for a mapping is suspended" test_coherence detained_suspended
	add -          "coherence: a job that cannot come home for a mapping has a silent server" test_coherence detained_silent
	add -          "coherence: a shared mount is covered" test_coherence_covered 0
	add -          "coherence: a shared mount is covered, and the job cannot come home" \
		test_coherence_covered 135 /proc/self/oom_score_adj
	add -          "coherence: lent objects after down and up" test_coherence_reloaded true
	add -          "coherence: lent objects of a job that is killed after that" test_coherence_reloaded coherence_killed
	add -          "coherence: lent objects after a restart of continuumd" test_coherence_restarted
	add -          "coherence: lent objects while the module is unloaded" test_coherence_unloaded
	add -          "coherence: a suspended job has the semaphore" test_coherence suspended_borrower
	add -          "coherence: a home that accepts no jobs takes one for a mapping" test_coherence_submit_only
	add -          "coherence: a file is opened by its second name" test_coherence second_name
	add -          "coherence: flock waits its turn" test_coherence queued
	add debug      "coherence: a mapping and uncached descriptors" test_coherence uncached
	add wide,debug "coherence: writes to a page that a mapping keeps changing" test_coherence busy_mapping
	add debug      "coherence: a fork during an uncached read" test_coherence read_in_fork
	add -          "coherence: several readers of a growing file" test_coherence two_readers
	add -          "coherence: times in whole seconds" test_coherence_as_root coarse_times
	add -          "coherence: a file of size 0 with contents" test_coherence_as_root generated
	add -          "coherence: a lease at home" test_coherence_on_disk lease
	add -          "coherence: a rename under a lease" test_coherence_on_disk renamed_under_lease
	add -          "coherence: a write with RWF_DSYNC" test_coherence_on_disk synced_write
	add wide,debug "coherence: a loop renames what it lists" test_coherence_on_disk renames_listed
	add -          "coherence: a link on FUSE is replaced" test_coherence_on_fuse fuse_link
	add -          "coherence: a FUSE mount hangs" test_coherence_on_fuse fuse_hangs
	add -          "coherence: two files on FUSE have one inode number" test_coherence_on_fuse fuse_twins
	add -          "coherence: a file with two mounts" test_coherence_as_root two_mounts
	add debug      "coherence: the working directory is unmounted" test_coherence_as_root unmounted_directory
	add -          "coherence: that happens while the job is at home" test_coherence_as_root unmounted_at_home
	add debug      "coherence: a mount covers the working directory" test_coherence_as_root covered_directory
	add -          "coherence: the working directory loses its search bit" test_coherence unsearchable_directory
	add -          "coherence: a parent is moved into its child" test_coherence inverted
	add -          "coherence: the statistics of mounts" test_coherence mount_statistics
	add debug      "coherence: large reads at a shared position" test_coherence large_reads
	add wide       "coherence: flags of a write to an inherited file" test_coherence call_flags
	add debug      "coherence: O_NONBLOCK changes at home" test_coherence shared_mode
	add debug      "coherence: O_NONBLOCK of a socket changes at home" test_coherence shared_socket_mode
	add -          "coherence: sendfile leaves no data corked" test_coherence sendfile_pushes
	add -          "coherence: a tight control buffer, a renamed socket" test_coherence socket_details
	add -          "coherence: a copy after O_APPEND is cleared" test_coherence append_cleared
	add debug      "coherence: a lock after many closes" test_coherence closed
	add debug      "coherence: the mount table" test_coherence_on_disk mounts
	add -          "coherence: the status of a child that has dumped core" test_coherence core
	add debug      "coherence: start times" test_coherence started
	add debug      "coherence: rare calls" test_coherence_on_disk rare
	add debug      "coherence: signals from a connection" test_coherence signals
	add -          "coherence: a name that comes and goes" test_coherence contended
	add debug      "coherence: an unreadable program" test_coherence unreadable
	add debug      "coherence: private files of /proc" test_coherence private
	add debug      "coherence: deadlocks" test_coherence deadlock
	add -          "coherence: the holder of a lock" test_coherence holder
	add debug      "coherence: another job holds a lock" test_coherence other_holder
	add debug      "coherence: a lock on a standard device" test_coherence device_lock
	add debug      "coherence: locks on pipes, sockets and terminals" test_coherence own_locks
	add debug      "coherence: ustat and quotactl_fd" test_coherence superblock
	add wide,debug "coherence: a child of a fork moves on with locks and removed files" \
		test_coherence child_moves on
	add debug      "coherence: a child of a fork goes home with locks and removed files" \
		test_coherence child_moves home
	add debug      "coherence: a child of a fork that has not moved releases its locks" \
		test_coherence child_stays
	add -          "coherence: a child of a fork goes home with a mapped file" test_coherence child_mapping
	add debug      "coherence: a child of a fork maps files that were renamed" test_coherence fork_after_rename
	add -          "coherence: a child of a fork keeps a lock when its server is killed" \
		test_coherence child_server
	add -          "coherence: a child of a fork is no subreaper, and reads its parent's /proc" \
		test_coherence child_inherits
	add debug      "coherence: a fork that only the home can make" test_coherence fork_needs_home
	add -          "coherence: explain knows the destination's permissions" test_coherence_explain
	add slow       "coherence: home crashes after a rename" test_coherence_crash
	add slow       "coherence: home crashes after a move" test_coherence_earlier_node
	add slow       "coherence: a large file is replaced while it is opened" test_coherence large_replaced
	add -          "coherence: a mapping follows a change on a tmpfs" test_coherence late_mapping
	add -          "coherence: a new file server watches a tmpfs" test_coherence timeless_again
	add debug      "coherence: an answer comes before the reset" with_delay test_coherence refused_upload
	add -          "coherence: root forces a large buffer" test_coherence_as_root forced_buffer
	add -          "coherence: a split mapping merges again" test_coherence split_mapping
	add debug      "coherence: a signal to a process group comes at one moment" test_coherence group_once
	add -          "coherence: kill does not fail with EINTR" test_coherence kill_under_timer
	add -          "coherence: timers with unusual notifications" test_coherence odd_timers
	add debug      "coherence: the main thread gets a signal from a freeze" test_coherence signal_in_freeze
}
