# SPDX-License-Identifier: GPL-2.0
#
# File descriptors that stay on the home node, and named files that migrate with a process.

ports() { on "$1" ss -Htn state established | awk '{ print $3, $4 }' | sort; }

# renewed NODE: with a low limit on TLS records, the node must replace its connections.
renewed() {
	local n before

	before=$(ports "$1")
	for n in "${NODES[@]}"; do on "$n" sh -c 'echo 150 >/sys/module/continuum/parameters/tls_records'; done
	sleep 4
	for n in "${NODES[@]}"; do on "$n" sh -c 'echo 1073741824 >/sys/module/continuum/parameters/tls_records'; done
	[ "$before" != "$(ports "$1")" ] || { echo "the same connections on $1: $before"; return 1; }
}

# tail -f sees writes on the home node from any host: the file and its inotify watch stay at home.
test_watches() {
	local n dir=/dev/shm/watched.$count out=$SHARED/watched.$count

	on n1 sh -c 'mkdir "$0" && echo first >"$0/log" && chmod -R a+rX "$0"' "$dir" || return
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec tail -n +1 -f "$0/log" >"$1" 2>&1' "$dir" "$out") || return
	says "$out" first && on n1 sh -c 'ls -l "/proc/$0/fd" | grep -q inotify' "$(field pid)" ||
		{ echo "tail does not watch"; return 1; }
	for n in n2 "${NODES[-1]}" n1; do
		on n1 sh -c 'echo "before $0" >>"$1/log"' "$n" "$dir" && move "$n" && says "$out" "before $n" &&
			on n1 sh -c 'echo "after $0" >>"$1/log"' "$n" "$dir" && says "$out" "after $n" || return
	done
	as n1 "$ctl" kill "$GPID"
	as n1 "$ctl" wait "$GPID"
	[ $? = 143 ]
}

# With the host's files, inotify watches that were added on a remote host migrate, also back home
# and into a checkpoint.
test_watches_anew() {
	local dir=/dev/shm/watches.$count n run_options=(--fs host)

	for n in n2 n1; do
		as "$n" sh -c 'mkdir -p "$0/sub dir" && { [ "$1" = n1 ] || : >"$0/file"; }' "$dir" "$n" || return
	done
	start watches "$dir" && move n2 && touch "$(here "$STOP.more")" && says "$OUT" '^more' || return
	fails as n1 "$ctl" migrate "$GPID" n1 2>"$work/said" && grep "watch of $dir/file" "$work/said" ||
		{ cat "$work/said"; return 1; }
	as n1 touch "$dir/file" && move n1 && keep && put_down && bring_back n1 && stop
}

# Two instances get the same events, and one is read before the checkpoint. A third has overflowed.
test_unread_events() {
	step_dirs && GPID=$(as n1 "$ctl" run -d -- /usr/bin/python3 -uc 'if True:
		import ctypes, os, sys, time
		libc = ctypes.CDLL(None)
		def watch(mask): return fd if libc.inotify_add_watch(fd := libc.inotify_init(), b".", mask) else -1
		os.chdir(sys.argv[1]); open("gone", "w").close()
		early, late = watch(0x3c8), watch(0x3c8)
		for fd in early, late: libc.inotify_add_watch(fd, b"gone", 0x400)
		os.remove("gone"); os.mkdir("directory")
		for i in range(600): open(name := f"{i:0255}", "w").close(); os.rename(name, "x" * (1 + i % 9))
		wanted = os.read(early, 1 << 20)
		full, limit = watch(4), int(open("/proc/sys/fs/inotify/max_queued_events").read())
		for i in range(limit + 1): os.utime("x" * (1 + i % 2))
		print("ready")
		while not os.path.exists(sys.argv[2]): time.sleep(0.2)
		os.mkdir("later")
		assert os.read(late, 1 << 20) == wanted + os.read(early, 99) and len(wanted) > 1 << 18
		events = os.read(full, 1 << 20)
		assert len(events) == 32 * limit + 16 and events[-16:-8] == b"\xff\xff\xff\xff\0\x40\0\0"
		sys.exit(7)' "$DIR" "$STEP.1") && poll 90 has_logged ready &&
		keep && put_down && bring_back n1 && allow_step 1 && ends_with_7 || { logged_lines; return 1; }
}

# only_left NODE STEM.SUFFIX: remove this file, which made a restore fail, and check that the failed
# restore left no other STEM.* behind.
only_left() {
	as "$1" sh -c 'rm "$0" && for i in $(seq 50); do ls "${0%%.*}".* >/dev/null 2>&1 || exit 0; sleep 0.1; done
		echo left behind: "${0%%.*}".*; exit 1' "$2"
}

# With the host's files, unix sockets that were bound on a remote host migrate with their names,
# unless a name is taken. A restore from a checkpoint takes over the names that the process left.
test_bound() {
	local name run_options=(--fs host)

	start bound later && move n2 && touch "$(here "$STOP.more")" && says "$OUT" '^more' || return
	name=$(on n2 sh -c 'ls -v /tmp/bound.*' | tail -n 1)
	as n1 touch "$name" && fails as n1 "$ctl" migrate "$GPID" n1 2>"$work/said" &&
		grep "unix socket $name: Address already in use" "$work/said" || { cat "$work/said"; return 1; }
	only_left n1 "$name" || return
	[ "${NODES[-1]}" = n2 ] || { move "${NODES[-1]}" && move n2; } || return
	move n1 && keep && put_down || return
	as n2 touch "$name" && refused n2 'Address already in use' "$IMAGE" && only_left n2 "$name" || return
	bring_back n1 && stop
}

# Two programs share an eventfd, and one of them migrates.
test_eventfd_shared() {
	as n1 env GO="$SHARED/eventfd.$count" python3 -c 'import itertools, os, subprocess, sys, time
there, back = os.eventfd(0), os.eventfd(0)
p = subprocess.Popen([sys.argv[1], "run", "python3", "-c", "import os, sys\nt, b = map(int, sys.argv[1:])\nopen(os.environ[\"GO\"], \"w\").close()\ni, n = 0, 7\nwhile n == 7:\n    i, n = i + 1, os.eventfd_read(t)\n    os.eventfd_write(b, n + i)", str(there), str(back)], pass_fds=(there, back))
for i in itertools.count(1):
    time.sleep(.02)
    n = 8 if i > 198 and os.path.exists(os.environ["GO"] + ".end") else 7
    os.eventfd_write(there, n)
    got = os.eventfd_read(back)
    assert got == n + i, (i, got)
    if n == 8: break
sys.exit(p.wait())' "$ctl" >"$work/said" 2>&1 &
	local i program=$!

	appears "$SHARED/eventfd.$count" || { cat "$work/said"; return 1; }
	GPID=$(ctl n1 ps | awk '$NF ~ /^python3/ { print $1 }')
	local status=0
	for i in n2 "${NODES[-1]}"; do move "$i" || { status=1; break; }; done
	touch "$(here "$SHARED/eventfd.$count.end")"
	wait $program && [ $status = 0 ] || { cat "$work/said"; return 1; }
}

# Memory that is shared with an outside process is named as the obstacle, and the program runs on.
test_memory_shared() {
	local said

	as n1 env GO="$SHARED/memory.$count" python3 -c 'import mmap, os, subprocess, sys
fd = os.memfd_create("ours", 0)
os.ftruncate(fd, 4096)
m = mmap.mmap(fd, 4096)
p = subprocess.Popen([sys.argv[1], "run", "python3", "-c", "import mmap, os, sys, time\nm = mmap.mmap(int(sys.argv[1]), 4096)\nopen(os.environ[\"GO\"], \"w\").close()\nwhile m[0] != 7: time.sleep(.1)", str(fd)], pass_fds=(fd,))
while not os.path.exists(os.environ["GO"] + ".end"): pass
m[0] = 7
sys.exit(p.wait())' "$ctl" >"$work/said" 2>&1 &
	local program=$!

	appears "$SHARED/memory.$count" || { cat "$work/said"; return 1; }
	GPID=$(ctl n1 ps | awk '$NF ~ /^python3/ { print $1 }')
	said=$(as n1 "$ctl" explain "$GPID" n2; as n1 "$ctl" migrate "$GPID" n2 2>&1) && { echo "it moved: $said"; return 1; }
	touch "$(here "$SHARED/memory.$count.end")"
	wait $program || { cat "$work/said"; return 1; }
	[ "$(grep -c 'another process' <<<"$said")" -ge 2 ] || { echo "$said"; return 1; }
}

# The deputy of a detached job is killed. The job goes on, and its files on the home node return EIO.
test_deputy_dies() {
	local file=/tmp/deputy.$count out=$SHARED/deputy.$count

	GPID=$(as n1 "$ctl" run -d --fs host python3 -c 'import os, sys, time
f, out = open(sys.argv[1], "wb", 0), sys.argv[2]
open(out + ".up", "w").close()
while not os.path.exists(out + ".go"): time.sleep(.1)
try: f.write(b"x"); said = "written"
except OSError as e: said = e.strerror
print(said, file=open(out, "w"))' "$file" "$out") || return
	appears "$out.up" && move n2 || return
	on n1 sh -c 'pkill -9 -f "^continuumd --deputy"
		while pgrep -f "^continuumd --deputy"; do sleep 0.1; done' || return
	touch "$(here "$out.go")"
	says "$out" 'Input/output error'
}

# Unlinked files that were created at home stay there. Those created on a remote host migrate.
test_temporary() {
	start temps && move n2 && touch "$(here "$STOP.more")" && says "$OUT" '^more' && move "${NODES[-1]}" &&
		sleep 0.5 && move n2 && sleep 0.5 && move n1 && sleep 0.5 && stop
}

test_temporary_kept() {
	start temps && touch "$(here "$STOP.more")" && says "$OUT" '^more' && sleep 0.5 && as n1 "$ctl" suspend "$GPID" &&
		keep && put_down && bring_back n1 && sleep 0.5 && stop
}

# A FIFO that a program shares only with its children, as make does, migrates. Nothing is left on
# the source node.
test_named_pipe() {
	local n name run_options=(--fs host)

	start tokens && move n2 && touch "$(here "$STOP.more")" && says "$OUT" '^more' || return
	name=$(on n2 sh -c 'ls /tmp/tokens.*.1')
	as n1 touch "$name" && fails as n1 "$ctl" migrate "$GPID" n1 && only_left n1 "$name" || return
	for n in "${NODES[-1]}" n2 n1 n2; do
		[ "$(host)" = "$n" ] || move "$n" || return
		sleep 0.5
		[ "$(on "$n" sh -c 'ls /tmp/tokens.* | wc -l')" = 2 ] || { on "$n" ls -l /tmp; return 1; }
		[ "$n" = n1 ] || ! on n1 sh -c 'ls /tmp/tokens.*' 2>/dev/null || { echo "left behind"; return 1; }
	done
	stop && ! on n2 sh -c 'ls /tmp/tokens.*' 2>/dev/null
}

# A directory that differs between nodes can migrate only at its start or end, because any other
# offset has no meaning on the destination.
test_directories() {
	local n status=0 run_options=(--fs host)

	on n1 sh -c 'cd /tmp && touch read.1 read.2 read.3' && on n2 sh -c 'cd /tmp && touch $(seq -f "read.%g" 100)' &&
		start dirs || return
	as n1 "$ctl" migrate "$GPID" n2 >"$work/said" 2>&1 && { echo "it moved, with a part read"; return 1; }
	grep -q 'read in part' "$work/said" || { cat "$work/said"; return 1; }
	touch "$(here "$STOP.more")" && says "$OUT" '^more' && move n2 && stop || status=1
	for n in n1 n2; do on "$n" sh -c 'rm -f /tmp/read.*'; done
	return $status
}

# Shared mappings of files on the home node's disk are written back periodically, on migration and
# at exit.
test_home_memory() {
	local file=/tmp/mapped.$count first now last n

	first_number() { on n1 od -An -tu8 -N8 "$1" | tr -d ' '; }
	start mapped "$file" && move n2 || return
	on n1 "$ctl" explain "$GPID" | grep -q "^home: .*memory in" || { on n1 "$ctl" explain "$GPID"; return 1; }
	first=$(first_number "$file.closed")
	for ((n = 0; n < 20 * SLOW; n++)); do
		now=$(first_number "$file.closed")
		[ "$now" = "$first" ] || break
		sleep 0.5
	done
	[ "$now" -gt "$first" ] || { echo "$first, and $now later: nothing comes home"; return 1; }
	move "${NODES[-1]}" && move n1 && move n2 && stop || return
	last=$(sed -n 's/^last //p' "$(here "$OUT")")
	now="$(first_number "$file") $(first_number "$file.closed")"
	[ "$now" = "$last $last" ] || { echo "it ended with $last, home has $now"; return 1; }
	on n1 rm -f "$file" "$file.closed"
}
test_home_renewed() { renew=true; test_home home; }
renew=false

test_home() {
	local dir=/tmp/home.$count stop=$SHARED/home.$count.stop gpid='' i

	on n1 mkdir -m 777 "$dir" || return
	# The cwd and the stop file are looked up on the host, so they must be shared paths.
	as n1 sh -c 'cd / && seq 0 1000000 | "$2" run -- "$0" "$3" "$1/file" 2>"$1/err" |
		cat >"$1/copy"; cat "$1/err"' "$bin/$1" "$dir" "$ctl" "$stop" >"$work/home" 2>&1 &
	for ((i = 0; i < 100 * SLOW; i++)); do
		gpid=$(ctl n1 ps | awk '$NF ~ /^home/ { print $1 }')
		[ -z "$gpid" ] || break
		sleep 0.2
	done
	GPID=$gpid
	says "$dir/err" '^ready|FAIL' || { wait; return 1; }
	for i in "${NODES[@]:1}" n1 n2; do
		move "$i" || { on n1 touch "$stop"; wait; cat "$work/home"; return 1; }
		sleep 0.5
		! $renew || [ "$i" = n1 ] || renewed "$i" || { on n1 touch "$stop"; wait; return 1; }
	done
	on n1 touch "$stop"
	wait
	grep -q '^PASS' "$work/home" || { cat "$work/home"; return 1; }
	# The copy must be 0, 1, 2, ..., with as many lines as the workload reports.
	on n1 sh -c 'n=$(wc -l <"$0/copy"); seq 0 $((n - 1)) | cmp - "$0/copy" &&
		[ "$n" = "$(sed -n "s/^PASS \([0-9]*\).*/\1/p" "$0/err")" ]' "$dir"
}

# A process on the home node answers after random delays. The remote poll() must wake up each time.
test_talk() {
	local talk=$SHARED/talk.$count status talker

	as n1 python3 -c 'import os, random, subprocess, sys, time
p = subprocess.Popen([sys.argv[1], "run", "--", "python3", "-c", sys.argv[2], sys.argv[3]],
                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
while os.read(p.stdout.fileno(), 1):
    time.sleep(random.uniform(0, .006))
    os.write(p.stdin.fileno(), b"y")
sys.exit(p.wait())' "$ctl" 'import os, select, sys
p = select.poll()
p.register(0, select.POLLIN)
n = late = 0
while not os.path.exists(sys.argv[1]):
    os.write(1, b"x")
    late += not p.poll(5000)
    os.read(0, 1)
    n += 1
    if n == 10: print("ready", file=open(sys.argv[1] + ".out", "w"))
print(n, "answers,", late, "not heard of", file=open(sys.argv[1] + ".out", "w"))
sys.exit(late > 0)' "$talk" &
	talker=$!
	says "$talk.out" ready && GPID=$(ctl n1 ps | awk '$NF ~ /^python3/ { print $1 }') && move n2 && sleep 6
	status=$?
	on n1 touch "$talk"
	wait $talker || status=1
	note "$(cat "$(here "$talk.out")")"
	return $status
}

# shares_files PROGRAM: run it as a job whose fds 3 (read-only) and 4 are shared with a process
# outside. The function wait(NAME) prints NAME and waits for "step NAME". Sets GPID and file.
shares_files() {
	file=/tmp/shared.$count OUT=$SHARED/shared.$count.out STOP=$SHARED/shared.$count.stop
	GPID=$(as n1 sh -c 'seq 5000 >"$1" && exec 3<"$1" 4<>"$1.lock" || exit
		setsid sh -c "until [ -e $3 ]; do sleep 0.2; done" >/dev/null 2>&1 </dev/null &
		"$0" run -d -- sh -c "exec python3 -c \"\$0\" $3 >$2 2>&1" "$4"' "$ctl" "$file" "$OUT" "$STOP" \
		'import fcntl, mmap, os, sys, time
def wait(name):
    print(name, flush=True)
    while not os.path.exists(sys.argv[1] + "." * bool(name) + name): time.sleep(.1)
'"$1"'
wait("")
print("PASS")')
}

is_home() { [ "$(host)" = n1 ] || { echo "it is on $(host), not at home"; return 1; }; }

# stays_for WORDS: explain and migrate name the reason why the job cannot leave its home.
stays_for() {
	as n1 "$ctl" explain "$GPID" n2 >"$work/said" 2>&1
	fails as n1 "$ctl" migrate "$GPID" n2 2>>"$work/said" && [ "$(grep -c "$1" "$work/said")" -ge 2 ] ||
		{ cat "$work/said"; return 1; }
}

# Mapping or locking a file that is shared with an outside process brings the job home. It can leave
# again with a read-only mapping and with flock(2), but not with a POSIX lock.
test_shared_file_recalls() {
	local file

	shares_files 'wait("map")
m = mmap.mmap(3, 0, prot=mmap.PROT_READ)
assert os.read(3, 2) == b"1\n"
wait("flock")
assert m[-5:] == b"5000\n" and os.read(3, 2) == b"2\n"
fcntl.flock(4, fcntl.LOCK_EX)
wait("lockf")
assert os.read(3, 2) == b"3\n"
fcntl.lockf(4, fcntl.LOCK_EX)
wait("unlock")
fcntl.lockf(4, fcntl.LOCK_UN)
print("free", flush=True)' && says "$OUT" ^map && move n2 || return
	step map && says "$OUT" ^flock && is_home && move n2 || return
	step flock && says "$OUT" ^lockf && is_home && move n2 && fails as n1 flock -n "$file.lock" true || return
	step lockf && says "$OUT" ^unlock && is_home && stays_for 'holds a file lock' || return
	step unlock && says "$OUT" ^free && move n2 && stop
}

# With the host's files there is no view, which alone serves shared mappings and POSIX locks.
test_host_files_stay() {
	local run_options=(--fs host) dir

	start mapped "/tmp/mapped.$count" && stays_for 'a shared writable mapping' && stop || return
	lock_dir && start locks "$dir" && stays_for 'holds a file lock' && stop
}

test_large_writes() {
	as n1 sh -c '"$0" run --to n2 perl -e "fork; fork; syswrite STDOUT, chr(97 + \$\$ % 26) x 300000 . qq(\n) for 1 .. 3;
		1 while wait > 0" >>"$1" && [ "$(tr -s a-z <"$1" | grep -cx .)" = 12 ]' "$ctl" "/tmp/large.$count"
}

# Both files share their positions with the shell, so they stay at home.
test_copy_with_limit() {
	as n1 sh -c 'echo data >"$1.in"; ulimit -f 100000; { "$0" run --to n2 cat; :; } <"$1.in" >"$1.out" &&
		grep -x data "$1.out"' "$ctl" "/tmp/limited.$count"
}

with_delay() {
	local status=0

	lab net n2 delay 30ms && "$@" || status=$?
	lab net n2 heal && return $status
}

# The job has another open file of its memfd for most of the time, but no other process has.
test_reopened_memfd() {
	local i

	start_python 'import _thread; name = "/proc/self/fd/%d" % os.memfd_create("ours")
def reopen():
	while True: os.close(os.open(name, os.O_RDONLY))
_thread.start_new_thread(reopen, ())' || return
	for i in {1..12}; do move "n$((i % 2 + 1))" || return; done
	put_down
}

files_tests() {
	add -     "files: a memfd that the job keeps opening" test_reopened_memfd
	add debug            "a shared file is mapped and locked at home" test_shared_file_recalls
	add -                "mappings and locks keep a job without the view at home" test_host_files_stay
	add gate,debug,versions "home pipes and files" test_home home
	add debug            "a read that sleeps at home is interrupted" test_coherence sleeping
	add debug            "large writes to a file at home stay whole" test_large_writes
	add -                "copy_file_range under ulimit -f" test_copy_with_limit
	add -                "a killed member's socket is closed at home" with_delay test_coherence left_socket
	add wide,debug       "memory in files at home" test_home_memory
	add wide,debug       "temporary files" test_temporary
	add debug            "a named pipe within the program" test_named_pipe
	add wide,debug       "unix sockets with names" test_bound
	add -                "directories that are read" test_directories
	add -                "restored: temporary files" test_temporary_kept
	add wide,debug       "watches of inotify are made anew" test_watches_anew
	add smoke,debug      "a checkpoint keeps unread events of inotify" test_unread_events
	add -                "tail -f hears of its home" test_watches
	add -                "an eventfd shared with somebody at home" test_eventfd_shared
	add -                "refused memory shared with another" test_memory_shared
	add -                "the deputy of a detached job is killed" test_deputy_dies
	add -                "home over connections that are renewed" test_home_renewed
	add -                "talk with somebody at home" test_talk
	add -                "home pipes and files static" test_home home.static
}
