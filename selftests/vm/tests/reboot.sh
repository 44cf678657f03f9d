# SPDX-License-Identifier: GPL-2.0
#
# What a job takes through the reboot of its home, and what "drain" says about it.

# counts_in_tmp OPTION...: start a job that does what a JVM does. It counts in a mapping of a file in
# its own directory in /tmp, and the mapping alone holds the file's lock. It also has a busy pipe.
counts_in_tmp() {
	file=${parent:-/tmp}/perf.$count/data STOP=$SHARED/perf.$count.stop
	GPID=$(as n1 "$ctl" run -d "$@" -- python3 -c 'import ctypes, fcntl, os, sys, threading, time
libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p
os.mkdir(os.path.dirname(sys.argv[1]), 0o750)
fd = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT, 0o640)
fcntl.flock(fd, fcntl.LOCK_EX)
os.write(fd, b"x" * 32768)
number = ctypes.c_uint64.from_address(libc.mmap(None, 32768, 3, 1, fd, 0))
os.close(fd)
threading.Thread(target=os.read, args=(os.pipe()[0], 1), daemon=True).start()
number.value = n = 0
print("ready", flush=True)
while not os.path.exists(sys.argv[2]):
    assert number.value == n
    number.value = n = n + 1
    time.sleep(.2)
sys.exit(7 if open(sys.argv[1], "rb").read() == bytes(number) + b"x" * 32760 else 1)' "$file" "$STOP") &&
		poll 90 has_logged ready
}

has_logged() { as n1 "$ctl" logs "$GPID" | grep -q "$1"; }

# The file is back with its permissions and its lock, and the job finds its contents.
tmp_has_survived() {
	poll 60 on n1 test -s "$file" || { echo "$file is gone"; return 1; }
	[ "$(on n1 stat -c %a "${file%/*}" "$file" | xargs)" = "750 640" ] && "$@" &&
		fails as n1 flock -n "$file" true && touch "$(here "$STOP")" && home_status 7 ||
		{ as n1 "$ctl" logs "$GPID"; return 1; }
}

test_reboot_tmp_file() {
	local file

	needs_disks || return
	counts_in_tmp && ctl n1 drain --check && ctl n1 drain >"$work/said" || return
	! grep -v ' moved to ' "$work/said" && reboots n1 && tmp_has_survived move n1
}

has_changed() { [ "$(on n1 stat -c %Y "$file")" != "$1" ]; }

# Home crashes after the host has written the page back once.
test_reboot_tmp_file_crash() {
	local file sum

	needs_disks || return
	counts_in_tmp && move n2 && sum=$(on n1 stat -c %Y "$file") &&
		poll 90 has_changed "$sum" && lab crash n1 && boots n1 && tmp_has_survived move n1
}

# On overlayfs, the mapping of the copy that the move leaves behind is not another user of the file.
test_reboot_overlay_mapping() {
	local file parent=/overlay.$count

	on n1 mkdir -m 777 "$parent" && counts_in_tmp && move n2 &&
		poll 90 has_changed "$(on n1 stat -c %Y "$file")" && home_shows "n2 running" &&
		! on n2 grep "process $GPID " /var/log/continuum/continuumd.log &&
		touch "$(here "$STOP")" && home_status 7
}

test_reboot_tmp_file_parked() {
	local file

	needs_disks || return
	counts_in_tmp --pin && ctl n1 drain --check | grep 'would be saved to disk' && reboots n1 &&
		tmp_has_survived home_finds "n1 running"
}

# The job maps a file of /usr that differs on the host, and one that an update replaces. It also
# has two removed files, and gives one of them a name after the reboot.
test_reboot_removed_files() {
	local dir=/local/removed.$count

	needs_disks || return
	OUT=$SHARED/removed.$count STOP=$SHARED/removed.$count.stop
	on n1 sh -c 'mkdir -m 777 "$0" && yes old | head -c 1M >"$0/old"' "$dir" || return
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec python3 -c "$@" >"$0" 2>&1' "$OUT" 'import fcntl, mmap, os, sys, time
stop, home = sys.argv[1:]
maps = [mmap.mmap(os.open(p, os.O_RDONLY), 0, mmap.MAP_PRIVATE, mmap.PROT_READ)
        for p in ("/usr/bin/yes", home + "/old")]
unnamed, gone = os.open(home, os.O_TMPFILE | os.O_WRONLY), open(home + "/gone", "w+b", 0)
again = open(gone.name, "rb")
os.unlink(gone.name)
print("ready", flush=True)
n = 0
while not os.path.exists(stop):
    n += 1
    if os.path.exists(stop + ".lock"):
        for how in fcntl.LOCK_EX, fcntl.LOCK_UN: fcntl.flock(gone, how)
        os.unlink(stop + ".lock")
        print("unlocked", flush=True)
    for fd in unnamed, gone.fileno(): os.write(fd, b"%d\n" % n)
    time.sleep(.2)
os.link(f"/proc/self/fd/{unnamed}", "named", dst_dir_fd=os.open(home, os.O_RDONLY))
lines = b"".join(b"%d\n" % (i + 1) for i in range(n))
assert open(home + "/named", "rb").read() == os.pread(gone.fileno(), 1 << 20, 0) == again.read() == lines
assert maps[0][:4] == b"\x7fELF" and maps[1][:] == b"old\n" * (1 << 18)
print("PASS")' "$STOP" "$dir") && says "$OUT" ^ready &&
		on n1 sh -c 'cd "$0" && echo new >new && mv new old' "$dir" && ctl n1 drain --check &&
		on n2 touch /usr/bin/yes && move n2 && as n1 touch "$STOP.lock" && says "$OUT" ^unlocked &&
		ctl n1 drain --check && reboots n1 && move n3 && stop &&
		[ -z "$(on n1 ls /var/lib/continuum/removed/files)" ]
}

# Counted for each descriptor, the two files would be too large and too many.
test_reboot_many_descriptors() {
	needs_disks && step_dirs &&
		GPID=$(as n1 "$ctl" run -d -- perl -e '($step, $gone, $kept) = @ARGV; $| = 1;
		for $name ($gone, $kept) { open $f{"$name$_"}, "+>>", $name or die for 1 .. 70 }
		syswrite $f{"${gone}1"}, "a"; syswrite $f{"${kept}1"}, "a"; truncate $gone, 20 << 20; unlink $gone;
		print "ready\n"; sleep 1 until -e "$step.2";
		print scalar(grep { sysseek $_, 0, 0; sysread($_, $b, 1) && $b eq "a" } values %f), "\n"; exit 7' \
		"$STEP" "$DIR/gone" "/tmp/kept.$count") && poll 90 has_logged ready && check_says 'can reboot' &&
		move n2 && check_says 'can reboot' && reboots n1 && allow_step 2 && home_status 7 &&
		becomes 10 'ready 140' logged_lines
}

# A job works with SQLite, and writes to a read-only file and to one in /tmp. Its directory is renamed
# before the reboot, and a library that it maps is replaced while the node is down.
test_reboot_everyday_files() {
	local dir=/local/everyday.$count

	needs_disks || return
	OUT=$SHARED/everyday.$count STOP=$SHARED/everyday.$count.stop
	on n1 sh -c 'mkdir -m 777 "$0" "$0/run" && yes old | head -c 1M >"$0/lib"' "$dir" || return
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec python3 -c "$@" >"$0" 2>&1' "$OUT" 'import mmap, os, sqlite3, sys, time
stop, top = sys.argv[1:]
def wait(name):
    print(name, flush=True)
    while not os.path.exists(stop + "." + name): time.sleep(.1)
os.chdir(top + "/run")
lib = mmap.mmap(os.open("../lib", os.O_RDONLY), 0, mmap.MAP_PRIVATE, mmap.PROT_READ)
db, names = sqlite3.connect("../db", isolation_level=None), ["copy", "/tmp/" + os.path.basename(top)]
db.execute("create table t (n)")
wait("ready")
files, n = [os.open(names[0], os.O_WRONLY | os.O_CREAT, 0o444)], 0
db.execute("insert into t values (0)")
wait("idle")
files.append(os.open(names[1], os.O_WRONLY | os.O_CREAT, 0o600))
print("busy", flush=True)
while not os.path.exists(stop):
    n += 1
    db.execute("insert into t values (?)", (n,))
    for fd in files: os.write(fd, b"%d\n" % n)
assert list(db.execute("select n from t")) == [(i,) for i in range(n + 1)]
assert all(open(p).read().split() == [str(i + 1) for i in range(n)] for p in names)
assert lib[:] == b"old\n" * (1 << 18) and os.getcwd() == top + "/moved"
print("PASS")' "$STOP" "$dir") && says "$OUT" ^ready && move n2 && as n1 touch "$STOP.ready" &&
		says "$OUT" ^idle && on n1 sh -c 'cd "$0" && mv run moved && mkdir -m 777 run' "$dir" &&
		ctl n1 drain --check && as n1 touch "$STOP.idle" && says "$OUT" ^busy || return
	on n1 sh -c 'p=$(cat /run/continuum/continuumd.pid) && touch /run/nologin && kill "$p" &&
		while [ -e "/proc/$p" ]; do sleep 0.1; done
		cd "$0" && echo new >new && mv new lib' "$dir" && reboots n1 && move n3 && stop
}

# A job in /tmp has not yet read the inputs that were there before it started. A lock stays away.
test_reboot_inputs_in_tmp() {
	local dir=/tmp/inputs.$count

	needs_disks || return
	OUT=$SHARED/inputs.$count STOP=$SHARED/inputs.$count.stop
	as n1 sh -c 'mkdir "$0" && echo one >"$0/a.csv" && echo no >"$0.lock"' "$dir" &&
		poll 30 on n1 sh -c '[ $(($(date +%s) - $(stat -c %Z "$0.lock"))) -gt 3 ]' "$dir" || return
	GPID=$(as n1 sh -c 'cd "$0" && exec "$@"' "$dir" "$ctl" run -d -- sh -c 'exec >"$0" 2>&1; echo ready
		until [ -e "$1" ]; do sleep 0.5; done
		[ "$(cat ./*.csv)" = one ] && [ ! -e "$PWD.lock" ] && echo PASS' "$OUT" "$STOP") &&
		says "$OUT" ^ready && move n2 && ctl n1 drain --check && reboots n1 && move n3 && stop
}

# The job has not used its working directory between the boot and the rename.
test_reboot_later_rename() {
	needs_disks || return
	step_dirs && as n1 mkdir "$DIR/run" &&
		GPID=$(as n1 env -C "$DIR/run" "$ctl" run -d --to n2 -- sh -c 'echo ready
			until [ -e $0.2 ]; do :; done; echo 1 >out && exit 7' "$STEP") &&
		poll 60 has_logged ready && reboots n1 && poll 60 on n1 pgrep -x continuum-files && sleep 3 &&
		as n1 mv "$DIR/run" "$DIR/moved" && allow_step 2 && home_status 7 && has_lines "$DIR/moved/out" 1
}

# Somebody has read the input before, so relatime does not record that the job reads it.
test_reboot_input_read_before() {
	local file=/tmp/patterns.$count

	needs_disks || return
	step_dirs && as n1 sh -c 'echo one >"$0"; sleep 1; cat "$0"; sleep 4' "$file" &&
		GPID=$(as n1 "$ctl" run -d -- sh -c 'echo >$2/used; cat $1; until [ -e $0.2 ]; do sleep 0.5; done
			cat $1; exit 7' "$STEP" "$file" "$DIR") && becomes 60 one logged_lines && move n2 &&
		ctl n1 drain --check && reboots n1 && allow_step 2 && home_status 7 &&
		becomes 10 'one one' logged_lines
}

# reads_later NODE SCRIPT: start a job on NODE that runs SCRIPT after step 2. Its $0 is a name in /tmp.
reads_later() {
	GPID=$(as n1 "$ctl" run -d --pin --to "$1" -- sh -c "until [ -e $STEP.2 ]; do sleep 1; done; $2" \
		"/tmp/later.$count")
}

# No job has read its input yet. A small one comes back, but another user's does not.
test_reboot_unread_input() {
	local name=/tmp/later.$count node right=() told=()

	needs_disks && step_dirs && as n1 sh -c 'mkdir $0.d && echo 1 >$0.d/in && echo $$ | tee $0.lock >$0.d/app.pid' "$name" &&
		on n1 sh -c 'echo 1 | tee $0.other $0.n1 $0.n2' "$name" && sleep 3 || return
	for node in n1 n2; do
		reads_later $node '[ ! -e $0.lock -a ! -e $0.d/app.pid ] && cat $0.d/in' && right+=("$GPID") &&
			reads_later $node "[ -e \$0.$node ] || echo 1 >\$0.$node; cat \$0.$node" && right+=("$GPID") &&
			reads_later $node 'cat $0.other | wc -l' && told+=("$GPID") &&
			reads_later $node 'cd /tmp; [ -e ./${0##*/}.other ] || :' && told+=("$GPID") || return
	done
	reboots n1 && allow_step 2 || return
	for GPID in "${right[@]}"; do
		home_status 0 && becomes 10 1 logged_lines || return
	done
	for GPID in "${told[@]}"; do
		ends_incomplete || return
	done
	reads_later n1 '[ ! -e $0.other ]' && home_status 0
}

# Root's directories hold those of the user, as with libpam-tmpdir. The other files are rare kinds.
test_reboot_lived_in_tmp() {
	local name=/tmp/later.$count uid node job jobs=()

	needs_disks && step_dirs && uid=$(on n1 id -u "$USER") &&
		on n1 sh -c 'mkdir -m 711 $0.user; mkdir -m 1777 $0.scratch; install -d -m 700 -o $1 $0.user/$1' \
			"$name" "$uid" &&
		as n1 sh -c 'mkdir $0.out $0.odd $0.scratch/d; :>$0.done; echo 1 | tee $0.odd/a $0.scratch/d/a
			ln $0.odd/a $0.odd/b; mkfifo $0.odd/pipe' "$name" && sleep 3 || return
	for node in n1 n2; do
		for job in '[ -e $0.done ] && :>$0.out/r && cat $0.odd/b' 'cat $0.scratch/d/*' \
			"cat $name.user/$uid/own.$node"; do
			reads_later $node "$job" && jobs+=("$GPID") || return
		done
		GPID=$(as n1 "$ctl" run -d --pin --to $node -- sh -c 'echo 1 >$1; until [ -e $0.2 ]; do sleep 1; done
			cat $1' "$STEP" "$name.user/$uid/own.$node") && jobs+=("$GPID") &&
			has_lines "$name.user/$uid/own.$node" 1 || return
	done
	reboots n1 && allow_step 2 || return
	for GPID in "${jobs[@]}"; do
		home_status 0 && becomes 10 1 logged_lines || return
	done
	[ "$(on n1 stat -c %a:%u "$name.user" "$name.scratch" "$name.user/$uid" | xargs)" = \
		"711:0 1777:0 700:$uid" ]
}

# The list of names gets another boot id, so that kernels without a disk have their probes tested.
test_reboot_missed_lookups() {
	local name=/tmp/later.$count list=/var/lib/continuum/temporary.names call right=() told=() status=0

	step_dirs && as n1 sh -c 'mkdir -p $0.d/sub && echo 1 | tee $0 $0.own $0.again $0.log $0.d/a $0.d/sub/b &&
		ln -s $0 $1/link' "$name" "$DIR" || return
	for call in 'cat $0 | :' 'cd /usr; [ -e ../$0 ] || :' "[ -e $DIR/link ] || :" 'echo $0.d/*' \
		'echo 2 >>$0.log'; do
		reads_later n1 "$call" && told+=("$GPID") || return
	done
	for call in ': </tmp; [ -e $0.own ] || { :>$0.own; rm $0.own; }' 'cat $0.again $0.d/a' \
		'[ ! -e /dev/shm/${0##*/} ]' 'unlink $0 || :'; do
		reads_later n1 "$call" && right+=("$GPID") || return
	done
	reads_later n1 'echo $0.d/*' && told+=("$GPID") && poll 60 on n1 grep -qs "$name" $list &&
		kill_daemon n1 && on n1 flock /run/continuum/temporary.names.lock sh -c 'rm -r $1 $1.log $1.own $1.again $1.d/sub
			printf 12345678 | dd of=$0 conv=notrunc status=none' $list "$name" || status=1
	goes_up n1 && as n1 sh -c 'echo 2 >$0.again' "$name" && move n2 && allow_step 2 || return
	for GPID in "${right[@]}"; do home_status 0 || return; done
	for GPID in "${told[@]}"; do ends_incomplete || return; done
	return $status
}

# A program at home reads on in the job's input. The job must not do the same tasks again unnoticed.
test_crash_shared_input() {
	needs_disks && step_dirs && as n1 sh -c 'seq 100 >$0; sync' "$DIR/in" &&
		GPID=$(as n1 sh -c 'exec 3<$1; "$0" run -d --to n2 -- sh -c "$3" "$2" || exit
			(until [ -e $2.a ]; do sleep 0.2; done; for i in $(seq 50); do read x <&3; done; : >$2.b
			sleep 1000) >/dev/null 2>&1 &' "$ctl" "$DIR/in" "$STEP" \
			'read a <&3; : >$0.a; until [ -e $0.1 ]; do :; done; read b <&3; echo "got $b"') &&
		appears "$STEP.b" && lab crash n1 && boots n1 && allow_step 1 && ends_incomplete
}

returns_home() { home_finds "n2 running" && move n1; }

# The job has inherited the list of tasks too, but does not read it. COMMAND follows the crash.
test_crash_unread_input() {
	needs_disks && step_dirs && as n1 sh -c 'seq 100 >$0; sync' "$DIR/in" &&
		GPID=$(as n1 sh -c 'exec 3<$1; read x <&3; "$0" run -d --to n2 -- sh -c "$3" "$2" || exit
			sleep 1000 >/dev/null 2>&1 &' "$ctl" "$DIR/in" "$STEP" ': >$0.a; until [ -e $0.1 ]; do :; done') &&
		appears "$STEP.a" && poll 60 servers_rest && lab crash n1 && boots n1 && "$@" && allow_step 1 &&
		home_status 0
}

# The same, and the job reads the list when it is back at home, after COMMAND.
test_crash_input_read_at_home() {
	needs_disks && step_dirs && as n1 sh -c 'seq 100 >$0; sync' "$DIR/in" &&
		GPID=$(as n1 sh -c 'exec 3<$1; "$0" run -d --to n2 -- sh -c "$3" "$2" || exit
			(until [ -e $2.a ]; do sleep 0.2; done; read x <&3; : >$2.b; sleep 1000) >/dev/null 2>&1 &' \
			"$ctl" "$DIR/in" "$STEP" ': >$0.a; until [ -e $0.1 ]; do :; done; read b <&3; echo "got $b"') &&
		appears "$STEP.b" && poll 60 servers_rest && lab crash n1 && boots n1 && returns_home &&
		"$@" && allow_step 1 && ends_incomplete
}

# Only "run" has had this input too, and the job first reads it after the crash.
test_crash_own_input() {
	needs_disks && step_dirs && as n1 sh -c 'seq 100 >$0; sync' "$DIR/in" &&
		GPID=$(as n1 sh -c 'exec "$0" run -d --to n2 -- sh -c "$3" "$2" 3<$1' "$ctl" "$DIR/in" "$STEP" \
			': >$0.a; until [ -e $0.1 ]; do :; done; [ $(wc -l <&3) = 100 ]') &&
		appears "$STEP.a" && poll 60 servers_rest && lab crash n1 && boots n1 && allow_step 1 && home_status 0
}

# The job would take a hangup for the end of its input.
test_crash_polled_pipe() {
	needs_disks && step_dirs && as n1 sh -c 'mkfifo $0; setsid sleep 1000 <>$0 >/dev/null 2>&1 &' "$DIR/pipe" &&
		GPID=$(as n1 "$ctl" run -d -- python3 -Suc 'import os, select, sys
fd = os.open(sys.argv[1], os.O_RDONLY); p = select.poll(); p.register(fd, select.POLLIN); print("ready")
while not any(events & select.POLLHUP for _, events in p.poll()): os.read(fd, 1)' "$DIR/pipe") &&
		poll 60 has_logged ready && move n2 && poll 60 servers_rest && lab crash n1 && boots n1 &&
		home_status 1 && poll 30 has_logged '.*Input/output error'
}

# The lock file is another program's, and the job has it open only for reading, as flock(1) does.
test_crash_lock_file() {
	needs_disks && step_dirs && on n1 touch "/tmp/lock.$count" &&
		GPID=$(as n1 "$ctl" run -d --to n2 -- perl -e '$| = 1; open L, $ARGV[1] or die; print "ready\n";
			sleep 1 until -e "$ARGV[0].1"; flock L, 2 and print "worked\n"' "$STEP" "/tmp/lock.$count") &&
		poll 60 has_logged ready && poll 60 servers_rest && lab crash n1 && boots n1 && allow_step 1 &&
		ends_incomplete
}

# The job ends while its home is down, and the boot does not bring its result back.
test_ends_without_its_file() {
	needs_disks && step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'truncate -s 2G /tmp/large.$1; echo ready
		until [ -e $0.1 ]; do :; done' "$STEP" "$count") && poll 60 has_logged ready && move n2 &&
		poll 60 servers_rest && lab shutdown n1 && allow_step 1 && sleep 5 && boots n1 && home_status 135
}

# has_missed_input: start a job on n2 that misses a file after a reboot. It exits with 0 at step 3.
has_missed_input() {
	local name=/tmp/later.$count

	needs_disks && step_dirs && on n1 sh -c 'echo 1 >$0' "$name" &&
		GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'until [ -e $0.2 ]; do sleep 1; done; [ -e $1 ] || echo missed
			until [ -e $0.3 ]; do sleep 1; done' "$STEP" "$name") &&
		poll 60 on n1 grep -qs "$name" /var/lib/continuum/temporary.names && reboots n1 && allow_step 2 &&
		poll 60 has_logged missed
}

# After the second boot, only the home's record knows of the miss.
test_missed_and_returned() { has_missed_input && reboots n1 && move n1 && allow_step 3 && ends_incomplete; }

# One job has the file open, and comes back late. Another one opens it and writes before that.
test_reboot_shared_log() {
	local file=/tmp/shared.$count status=0

	needs_disks || return
	step_dirs && GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'exec 3>>$1; echo 1 >&3
		until [ -e $0.2 ]; do sleep 0.5; done; echo 3 >&3; exit 7' "$STEP" "$file") &&
		has_lines "$file" 1 && home_stops && lab net n2 cut || return
	lab reboot n1 && as n1 sh -c 'echo 2 >>"$0"' "$file" || status=1
	lab net n2 heal && all_alive && allow_step 2 && home_status 7 && has_lines "$file" '1 2 3' &&
		return $status
}

# The job closes its files at once, one of them abroad, and reads them after the reboot.
test_reboot_closed_files() {
	local dir=/tmp/closed.$count

	needs_disks || return
	OUT=$SHARED/closed.$count STOP=$SHARED/closed.$count.stop
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec >"$0" 2>&1; mkdir -p $2/empty; echo one >$2/a
		trap "echo two >/dev/shm/$3; truncate -s 2G $2/big; echo written" USR2; echo ready
		until [ -e "$1" ]; do sleep 0.5; done
		[ "$(cat $2/a /dev/shm/$3 | xargs)" = "one two" ] && rm $2/a /dev/shm/$3 && rmdir $2/empty $2 &&
			echo PASS' "$OUT" "$STOP" "$dir" "closed.$count") && says "$OUT" ^ready && move n2 &&
		as n1 "$ctl" kill -s USR2 "$GPID" && says "$OUT" ^written || return
	fails ctl n1 drain --check >"$work/said" && grep "^$GPID .*cannot be saved: $dir/big" "$work/said" &&
		on n1 rm "$dir/big" && ctl n1 drain --check && reboots n1 && stop
}

# The home's clock is set back between the job's start and its write.
test_reboot_clock_set_back() {
	needs_disks || return
	step_dirs && GPID=$(as n1 env -C / "$ctl" run -d --pin -- sh -c 'for i in 1 2; do
		until [ -e "$0.$i" ]; do sleep 0.2; done; echo $i >>"$1"; done; exit 7' "$STEP" "/tmp/set.$count") &&
		on n1 date -s '-1 hour' && allow_step 1 && has_lines "/tmp/set.$count" 1 && reboots n1 &&
		allow_step 2 && ends_with_7 && has_lines "/tmp/set.$count" '1 2'
}

# A snapshot of hard links comes and goes. The name under which the file is open stays.
test_reboot_after_link() {
	needs_disks || return
	step_dirs && GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'exec 3>>"$1"; ln "$1" "$1.bak"; rm "$1.bak"
		echo 1 >&3; echo ready; until [ -e "$0.2" ]; do sleep 0.5; done; echo 2 >&3 && exit 7' "$STEP" "$DIR/log") &&
		poll 60 has_logged ready && reboots n1 && allow_step 2 && home_status 7 && has_lines "$DIR/log" '1 2'
}

# sort has closed runs of more than 1 MiB in /tmp. Two other jobs have a sparse file, and two large
# ones open. One of these jobs is parked.
test_reboot_large_files() {
	local sorter holder job='exec >"$0" 2>&1; exec 3>$2; seq 400000 >&3; seq 300000 >$2.in
		truncate -s 40M $2.sparse; exec 4<$2.in; read -r line <&4; echo ready
		until [ -e "$1" ]; do sleep 0.5; done; seq 400001 400009 >&3
		seq 400009 | cmp - $2 && [ "$(md5sum <&4)" = "$(seq 2 300000 | md5sum)" ] &&
			[ "$(stat -c "%s %b" $2.sparse)" = "41943040 0" ] && rm $2 $2.* && echo PASS'

	needs_disks || return
	OUT=$SHARED/large.$count STOP=$SHARED/large.$count.stop
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec >"$0" 2>&1; export LC_ALL=C; mkdir $2
		(seq -f %0999g 9000; echo ready >&2; until [ -e "$1" ]; do sleep 0.5; done) |
			sort -S 3M -T $2 -r | md5sum >$0.sum
		seq -f %0999g 9000 -1 1 | md5sum | cmp - $0.sum && rmdir $2 && echo PASS' \
		"$OUT.sort" "$STOP" "/tmp/sort.$count") && sorter=$GPID && says "$OUT.sort" ^ready &&
		move n2 && on n1 find "/tmp/sort.$count" -size +1100k | grep . &&
		GPID=$(as n1 "$ctl" run -d -- sh -c "$job" "$OUT.held" "$STOP" "/tmp/held.$count") &&
		holder=$GPID && says "$OUT.held" ^ready && move n2 &&
		GPID=$(as n1 "$ctl" run -d --pin -- sh -c "$job" "$OUT" "$STOP" "/tmp/parked.$count") &&
		says "$OUT" ^ready && ctl n1 drain --check && reboots n1 && home_finds "n1 running" && stop &&
		GPID=$holder OUT=$OUT.held stop && GPID=$sorter OUT=$OUT.sort stop
}

# in_tmp NAME NODE BEFORE AFTER: start a job that runs the shell command BEFORE on NODE, in which $2
# is a free name in /tmp. The job then moves to n3, and runs AFTER once $STOP exists.
in_tmp() {
	local out=$SHARED/$1.$count

	GPID=$(as n1 "$ctl" run -d --to "$2" -- sh -c "exec >\$0 2>&1; $3; echo ready
		until [ -e \$1 ]; do sleep 0.5; done; $4" "$out" "$STOP" "/tmp/$1.$count") &&
		says "$out" ^ready && move n3
}

# A job that makes links and a named pipe in /tmp, and uses them at step 2.
with_links='cd "$(mktemp -d)"; mkdir d; echo a >file; ln file d/same; ln -s d link; ln -s no dangling
	mkfifo -m 640 pipe; echo 1; until [ -e "$0.2" ]; do sleep 0.5; done
	echo b >>file; cat link/same >pipe & cat pipe; readlink dangling; stat -c %a pipe; rm -r "$PWD"; exit 7'
has_used_links() { home_status 7 && becomes 10 '1 a b no 640' logged_lines; }

# One job is on another node, and one is parked.
test_reboot_links() {
	local away

	needs_disks || return
	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c "$with_links" "$STEP") && away=$GPID &&
		becomes 60 1 logged_lines && move n2 &&
		GPID=$(as n1 "$ctl" run -d --pin -- sh -c "$with_links" "$STEP") &&
		becomes 60 1 logged_lines && ctl n1 drain --check && reboots n1 && allow_step 2 &&
		has_used_links && GPID=$away has_used_links
}

# Each job has closed a socket and left its file. The saved one still listens on another.
test_reboot_socket_files() {
	local away job='use Socket; ($step, $d, $listens) = @ARGV; $| = 1; mkdir $d; chdir $d;
		sub bound { socket my $s, AF_UNIX, SOCK_STREAM, 0; bind $s, pack_sockaddr_un "$d/$_[0]" or die; $s }
		bound "closed"; chmod 0640, "closed"; listen $live = bound("live"), 1 if $listens;
		print "ready\n"; sleep 1 until -e "$step.2"; socket C, AF_UNIX, SOCK_STREAM, 0;
		printf "%o %d\n", (stat "closed")[2], connect C, pack_sockaddr_un "$d/live"; exit 7'

	needs_disks && step_dirs &&
		GPID=$(as n1 "$ctl" run -d -- perl -e "$job" "$STEP" "/tmp/away.$count") && away=$GPID &&
		poll 90 has_logged ready && move n2 && check_says 'can reboot' &&
		GPID=$(as n1 "$ctl" run -d --pin -- perl -e "$job" "$STEP" "/tmp/saved.$count" 1) &&
		poll 90 has_logged ready && reboots n1 && allow_step 2 && home_status 7 &&
		becomes 10 'ready 140640 1' logged_lines && GPID=$away && home_status 7 &&
		becomes 10 'ready 140640 0' logged_lines
}

# Nobody has drained the node. The job with the lock waits on disk, and the other one leaves.
test_reboot_with_lock() {
	local other

	needs_disks || return
	home_job && other=$GPID && step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'exec 3>$1; flock 3
		echo 1 >&3; until [ -e "$0.2" ]; do sleep 0.5; done; echo 2 >&3; exit 7' "$STEP" "$DIR/db") &&
		has_lines "$DIR/db" 1 && reboots n1 && home_finds "n1 running" &&
		fails as n1 flock -n "$DIR/db" true && ! as n1 "$ctl" explain "$GPID" | grep pinned &&
		allow_step 2 && home_status 7 && has_lines "$DIR/db" '1 2' &&
		GPID=$other && [ "$(host)" != n1 ] && home_ends
}

# The directories of a remote job and of a saved one keep their times.
test_reboot_directory_times() {
	local job='cd "$(mktemp -d)"; mkdir -p a/b; :>a/b/closed; exec 3>a/open; touch -d @1000 . a a/b; echo 1
		until [ -e "$0.2" ]; do sleep 0.5; done; stat -c %Y . a a/b; exit 7' away

	needs_disks && step_dirs && GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c "$job" "$STEP") &&
		becomes 60 1 logged_lines && away=$GPID &&
		GPID=$(as n1 "$ctl" run -d --pin -- sh -c "$job" "$STEP") && becomes 60 1 logged_lines &&
		reboots n1 && allow_step 2 || return
	for GPID in "$GPID" "$away"; do
		home_status 7 && becomes 10 '1 1000 1000 1000' logged_lines || return
	done
}

test_reboot_deep_tree() {
	local job='cd "$(mktemp -d)"; deep=$(seq -s/ 40); mkdir -p $deep; echo x >$deep/closed; chmod 751 . 1/2
		exec 3>$deep/open; list() { find . -printf "%m %T@ %p\n" | sort | cksum; }; first=$(list); echo 1
		until [ -e "$0.2" ]; do sleep 0.5; done; [ "$(list)" = "$first" ] && echo 2 >&3 && exit 7' away

	needs_disks && step_dirs && GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c "$job" "$STEP") &&
		becomes 60 1 logged_lines && away=$GPID &&
		GPID=$(as n1 "$ctl" run -d --pin -- sh -c "$job" "$STEP") && becomes 60 1 logged_lines &&
		ctl n1 drain --check && reboots n1 && allow_step 2 && home_status 7 && GPID=$away home_status 7
}

# The drain is clean. Then one job takes a lock, and another makes a call that has to wait for home.
# A pin does not let its user bring that one back.
test_reboot_late_lock() {
	local waiter

	needs_disks || return
	step_dirs && GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'until [ -e "$0.1" ]; do sleep 0.5; done
		mkfifo $1; exec 3<>$1; exit 7' "$STEP" "$DIR/pipe") && waiter=$GPID &&
		GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'until [ -e "$0.1" ]; do sleep 0.5; done
		exec 3>$1; flock 3; echo 1 >&3; until [ -e "$0.2" ]; do sleep 0.5; done
		echo 2 >&3; exit 7' "$STEP" "$DIR/db") && ctl n1 drain && allow_step 1 &&
		has_lines "$DIR/db" 1 && as n1 "$ctl" set "$waiter" pin on &&
		GPID=$waiter poll 60 is_waiting_on n2
	local status=$?
	reboots n1 && [ $status = 0 ] && home_finds "n1 running" && fails as n1 flock -n "$DIR/db" true &&
		! as n1 "$ctl" explain "$GPID" | grep pinned && allow_step 2 && home_status 7 &&
		has_lines "$DIR/db" '1 2' && GPID=$waiter home_status 7
}

# test_reboot_drained SETUP CHECK: the drain names what the job would lose, and moves it. The reboot
# keeps that all the same.
test_reboot_drained() {
	needs_disks && step_dirs || return
	GPID=$(as n1 "$ctl" run -d -- python3 -c 'import os, socket, sys, time
os.chdir(sys.argv[1])
exec(sys.argv[3])
print("ready", flush=True)
while not os.path.exists(sys.argv[2]): time.sleep(.2)
exec(sys.argv[4])
sys.exit(7)' "$DIR" "$STEP.1" "$@") && poll 90 has_logged ready &&
		says_and_fails 'would lose' ctl n1 drain && says_and_fails 'keeps all that' ctl n1 drain --check &&
		[ "$(host)" != n1 ]
	local status=$?
	reboots n1 && [ $status = 0 ] && home_finds "n1 running" && allow_step 1 && home_status 7
}

# test_reboot_missed_events [suspend]: another program keeps writing in a directory that a job watches.
test_reboot_missed_events() {
	needs_disks && step_dirs && GPID=$(as n1 "$ctl" run -d --pin -- python3 -c 'import ctypes, os, sys
libc = ctypes.CDLL(None); watch = libc.inotify_init(); libc.inotify_add_watch(watch, sys.argv[1].encode(), 8)
print("ready", flush=True)
while b"last" not in os.read(watch, 4096): pass' "$DIR") && poll 90 has_logged ready &&
		as n1 sh -c 'setsid sh -c "trap \"\" TERM; while sleep 0.1; do : >$0/file; done" >/dev/null 2>&1 &' "$DIR" &&
		{ [ $# = 0 ] || as n1 "$ctl" suspend "$GPID"; } && reboots n1 &&
		{ [ $# = 0 ] || { poll 90 home_logged "$GPID is restored" && as n1 "$ctl" resume "$GPID"; }; } &&
		home_finds "n1 running" && as n1 touch "$DIR/last" && home_status 135
}

# The job has a named pipe, a removed file that is open twice, a watch and a file with two names.
# A checkpoint keeps them all, unless a program outside has the pipe too.
test_reboot_saved_whole() {
	needs_disks && step_dirs || return
	GPID=$(as n1 "$ctl" run -d --pin -- python3 -c 'import ctypes, os, sys, tempfile, time
os.chdir(tempfile.mkdtemp())
os.mkfifo(sys.argv[1] + "/fifo")
fifo = os.open(sys.argv[1] + "/fifo", os.O_RDWR); os.write(fifo, b"queued")
writer, reader = open("gone", "w", 1), open("gone"); os.remove("gone"); print("one", file=writer)
linked = open("a", "w", 1); os.link("a", "b")
libc = ctypes.CDLL(None); watch = libc.inotify_init(); libc.inotify_add_watch(watch, b".", 0x100)
print("ready", flush=True)
while not os.path.exists(sys.argv[2]): time.sleep(.2)
print("two", file=writer); print("both", file=linked); open("new", "w")
assert os.read(fifo, 9) == b"queued" and reader.read() == "one\ntwo\n"
assert open("b").read() == "both\n" and b"new" in os.read(watch, 99)
sys.exit(7)' "$DIR" "$STEP.1") && poll 90 has_logged ready &&
		says_and_fails "$DIR/fifo" on n1 sh -c 'exec 3<>"$1"; "$0" drain --check' "$ctl" "$DIR/fifo" &&
		check_says "^$GPID .* would be saved to disk" &&
		reboots n1 && home_finds "n1 running" && allow_step 1 && home_status 7
}

# The writer of the job's named pipe ends with the reboot.
test_reboot_cut_input() {
	needs_disks && step_dirs && as n1 mkfifo "$DIR/fifo" || return
	as n1 sh -c 'setsid sleep 1000 3<>"$0" >/dev/null 2>&1 &' "$DIR/fifo"
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec <"$1"; echo ready
		until [ -e "$0.1" ]; do sleep 0.5; done; cat || exit 7' "$STEP" "$DIR/fifo") &&
		poll 90 has_logged ready && reboots n1 && allow_step 1 && home_status 7
}

# A shell takes the error of that input for its end.
test_reboot_ended_input() {
	needs_disks && step_dirs && as n1 mkfifo "$DIR/fifo" || return
	as n1 sh -c 'setsid sleep 1000 3<>"$0" >/dev/null 2>&1 &' "$DIR/fifo"
	GPID=$(as n1 "$ctl" run -d --pin -- sh -c 'exec <"$1"; echo ready
		until [ -e "$0.1" ]; do sleep 0.5; done; while read -r line; do :; done' "$STEP" "$DIR/fifo") &&
		poll 90 has_logged ready && reboots n1 && allow_step 1 && home_status 135
}

# reads_pipe NAME COMMAND: the job runs COMMAND, and copies the named pipe $1 from step 1 on.
reads_pipe() {
	GPID=$(as n1 "$ctl" run -d --pin -- sh -c "$2"' exec 3<"$1"; wait; echo ready
		until [ -e "$0.1" ]; do sleep 0.5; done; cat <&3' "$STEP" "$DIR/$1") && poll 90 has_logged ready
}

# One writer ends as in a shutdown, and one is saved before its reader. The third is the job's own.
test_reboot_cut_writer() {
	local own ended

	needs_disks && step_dirs && as n1 mkfifo "$DIR/"{own,ended,saved} &&
		reads_pipe own 'exec 4<>"$1" 5<"$1"; echo 1 >&4; { sleep 1 & } >&4; exec 4>&-;' && own=$GPID && check_says 'can reboot' &&
		as n1 sh -c 'setsid sleep 1000 3<>"$0" >/dev/null 2>&1 & echo $! >"$0.pid"' "$DIR/ended" &&
		reads_pipe ended '' && ended=$GPID && as n1 sh -c 'kill "$(cat "$0")"' "$DIR/ended.pid" &&
		check_refuses "^$ended .*a named pipe" &&
		as n1 "$ctl" run -d --pin -- sh -c 'exec >"$1"; echo 1
			until [ -e "$0.1" ]; do sleep 0.5; done; echo 2' "$STEP" "$DIR/saved" &&
		reads_pipe saved '' && reboots n1 && GPID=$own home_finds 'n1 running' && reboots n1 && allow_step 1 && home_status 135 &&
		GPID=$ended home_status 135 && GPID=$own && home_status 0 && becomes 10 'ready 1' logged_lines
}

# The reader of the job's output ends with the reboot. The rest is in the log, but that is no success.
test_reboot_cut_output() {
	needs_disks && step_dirs && as n1 mkfifo "$DIR/fifo" || return
	as n1 sh -c 'setsid sleep 1000 3<>"$0" >/dev/null 2>&1 &' "$DIR/fifo"
	GPID=$(as n1 "$ctl" run -d --pin -- sh -c 'exec >"$1"; echo ready >&2
		until [ -e "$0.1" ]; do sleep 0.5; done; echo rest' "$STEP" "$DIR/fifo") &&
		poll 90 has_logged ready && reboots n1 && allow_step 1 && home_status 135 && has_logged rest
}

# The job writes to a file that has only its second name left.
test_reboot_first_name_gone() {
	local dir=/tmp/published.$count

	needs_disks && step_dirs &&
		GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'mkdir $1 && cd $1 && exec 3>part && echo 1 >&3 &&
			ln part out && rm part && echo ready; until [ -e $0.1 ]; do sleep 0.5; done
			echo 2 >&3; exit 7' "$STEP" "$dir") && poll 60 has_logged ready && reboots n1 &&
		allow_step 1 && home_status 7 && [ "$(on n1 ls "$dir")" = out ] && has_lines "$dir/out" '1 2'
}

# tar has made a placeholder for a symbolic link. It accepts only a file with the same number.
test_reboot_placeholder() {
	local into=/tmp/untar.$count

	needs_disks && step_dirs &&
		as n1 env -C "$DIR" sh -c 'ln -s ../x link && seq 40000 >big && tar -cf x.tar link big' &&
		GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'mkdir $2 && cd $2 && { head -c 102400 $1
			until [ -e $0.1 ]; do sleep 0.5; done; tail -c +102401 $1; } | tar -xf -' \
			"$STEP" "$DIR/x.tar" "$into") && poll 90 on n1 test -e "$into/big" &&
		ctl n1 drain --check && reboots n1 && allow_step 1 && as n1 "$ctl" wait "$GPID" &&
		on n1 test -L "$into/link"
}

# notes_numbers OPTION...: the job makes no call until SIGUSR1, and then compares what stat says.
notes_numbers() {
	GPID=$(as n1 "$ctl" run -d "$@" -- perl -e '$| = 1; $d = "/tmp/numbers.$$";
		mkdir $d and rmdir $d for 1 .. 20; mkdir $d;	# the next boot must not give the same numbers
		@all = ($d, "$d/a", "$d/b", "/dev/shm/numbers.$$"); open F, ">$_" for @all[1 .. 3]; close F;
		chmod 0, "$d/a"; sub look { join " ", map { (lstat)[0, 1, 10] } @all } $first = look;
		$SIG{USR1} = sub { $now = look; print "$first\n$now\n"; exit($now eq $first ? 7 : 1) };
		print "ready\n"; sleep while 1') && JOBS+=("$GPID") && poll 90 has_logged ready
}

# The host of one job does not see the first of two boots.
test_reboot_twice() {
	local JOBS=() status=0

	needs_disks && notes_numbers --pin && notes_numbers --to n2 && notes_numbers --to n3 &&
		home_stops && lab net n2 cut || return
	lab reboot n1 && poll 90 on n1 pgrep -x perl && lab reboot n1 || status=1
	lab net n2 heal && booted n1 && GPID=${JOBS[0]} home_finds "n1 running" || return
	for GPID in "${JOBS[@]}"; do home_ends || { logged_lines; status=1; }; done
	return $status
}

# increments HOW FILE STEP OPTION...: a job adds 1 to $DIR/FILE under a lock. It waits for STEP
# between its read and its write.
increments() {
	GPID=$(as n1 "$ctl" run -d "${@:4}" -- perl -e 'use Fcntl; ($step, $how, $file, $inside) = @ARGV;
		$| = 1; open L, ">>$file.lock"; print "ready\n"; $range = pack "ssx4qqix4", F_WRLCK, 0, 0, 0, 0;
		if ($how eq "again") { fcntl L, F_SETLKW, $range; fcntl L, F_SETLK, $_ = pack "ssx4qqix4", F_UNLCK, 0, 0, 0, 0;
			print "released\n"; sleep 1 until -e "$step.3" }
		if ($how eq "try") { sleep 1 until flock L, 6 }
		else { $how eq "posix" && fcntl L, F_SETLK, $range; ($how eq "flock" ? flock L, 2 : fcntl L, F_SETLKW, $range) or die }
		open C, $file; $value = <C>; close C; print "locked\n"; sleep 1 until -e "$step.$inside";
		open C, ">$file"; print C $value + 1, "\n"; close C' "$STEP" "$1" "$DIR/$2" "$3") &&
		JOBS+=("$GPID") && poll 90 has_logged "$([ "$3" = 1 ] && echo ready || echo locked)"
}

# The holders are on disk during the reboot. No job that waits may get their locks.
test_reboot_lock_waiters() {
	local JOBS=()

	needs_disks || return
	step_dirs && allow_step 1 && increments again b 1 --to n2 && poll 90 has_logged released &&
		increments flock a 2 --to n2 && increments posix b 2 --pin && allow_step 3 &&
		increments flock a 1 --to n2 && increments try a 1 --to n2 &&
		increments flock a 1 --pin && increments posix b 1 --to n2 && reboots n1 || return
	JOBS=("${JOBS[@]:1}" "${JOBS[0]}")
	GPID=${JOBS[0]} move n3 || return		# it may still be on disk
	GPID=${JOBS[1]} home_finds "n1 running" || return
	for GPID in "${JOBS[@]:2}"; do ! has_logged locked || { echo "$GPID has the lock too"; return 1; }; done
	allow_step 2
	for GPID in "${JOBS[@]}"; do home_status 0 || return; done
	has_lines "$DIR/a" 4 && has_lines "$DIR/b" 3
}

# Stop continuumd on n1 as a shutdown does, but let the machine run on.
stops_as_for_shutdown() {
	on n1 sh -c 'p=$(cat /run/continuum/continuumd.pid) && touch /run/nologin && kill "$p" &&
		while [ -e "/proc/$p" ]; do sleep 0.1; done; rm /run/nologin'
}

no_guards() { ! on n1 pgrep continuum-lock; }

# adds_plainly HOW FILE: a program on n1 that is no job waits for the lock, and then adds 1.
adds_plainly() {
	as n1 sh -c 'setsid "$@" >/dev/null 2>&1 &' - perl -e 'use Fcntl; ($how, $file) = @ARGV;
		open L, ">>$file.lock"; open W, ">$file.waits"; $range = pack "ssx4qqix4", F_WRLCK, 0, 0, 0, 0;
		($how eq "flock" ? flock L, 2 : fcntl L, F_SETLKW, $range) or die;
		open C, $file; $value = <C>; open C, ">$file"; print C $value + 1, "\n"' "$1" "$DIR/$2" &&
		poll 30 on n1 test -e "$DIR/$2.waits"
}

test_saved_locks_exclude_programs() {
	local JOBS=()

	step_dirs && increments flock a 2 --to n2 && increments posix b 2 --pin &&
		adds_plainly flock a && adds_plainly posix b && stops_as_for_shutdown &&
		on n1 test ! -e "$DIR/a" -a ! -e "$DIR/b" && on n1 grep -E '^[0-9]+: POSIX .*WRITE [1-9]' /proc/locks
	local status=$?
	goes_up n1 && all_alive && [ $status = 0 ] || return
	for GPID in "${JOBS[@]}"; do home_finds "n1 running" || return; done
	on n1 test ! -e "$DIR/a" -a ! -e "$DIR/b" && allow_step 2 || return
	for GPID in "${JOBS[@]}"; do home_status 0 || return; done
	has_lines "$DIR/a" 2 && has_lines "$DIR/b" 2 && poll 30 no_guards
}

# The end of the guards stands for a boot. One lock is taken before the early service runs.
test_saved_lock_taken_in_boot() {
	local JOBS=()

	needs_disks || return
	step_dirs && increments flock a 2 --pin && increments flock b 2 --pin && stops_as_for_shutdown &&
		on n1 pkill continuum-lock && poll 30 no_guards &&
		on n1 flock "$DIR/b.lock" "${ctl%/*}/continuumd" --hold-locks &&
		fails as n1 flock -n "$DIR/a.lock" true
	local status=$?
	goes_up n1 && all_alive && [ $status = 0 ] && allow_step 2 && GPID=${JOBS[0]} home_status 0 &&
		poll 60 home_logged "is not restored, because another program has locked $DIR/b.lock" &&
		on n1 rm "/var/lib/continuum/${JOBS[1]}.checkpoint" && on n1 test ! -e "$DIR/b" && poll 30 no_guards
}

# test_saved_lock_renamed HOW: in the boot, another program locks a new file with the old name.
test_saved_lock_renamed() {
	local JOBS=()

	needs_disks || return
	step_dirs && increments "$1" a 2 --pin && stops_as_for_shutdown && on n1 pkill continuum-lock &&
		poll 30 no_guards && as n1 sh -c 'mv $0 $0.old; : >$0' "$DIR/a.lock" &&
		on n1 sh -c 'sync; echo 2 >/proc/sys/vm/drop_caches' &&
		on n1 flock "$DIR/a.lock" "${ctl%/*}/continuumd" --hold-locks &&
		on n1 sh -c 'grep ":$(stat -c %i $0.old) " /proc/locks && ! grep ":$(stat -c %i $0) " /proc/locks' "$DIR/a.lock"
	local status=$?
	goes_up n1 && all_alive && [ $status = 0 ] && allow_step 2 && home_status 0 && poll 30 no_guards
}

# without_seeds NODE COMMAND...: run the command while the node's configuration has no seeds.
without_seeds() {
	local status=0

	on "$1" sed -i 's/^seeds/#seeds/' /etc/continuum/continuum.conf && "${@:2}" || status=1
	on "$1" sed -i 's/^#seeds/seeds/' /etc/continuum/continuum.conf && return $status
}

restarts_node() { ctl "$1" down && goes_up "$1"; }

# As in the README, no node has seeds. The others do not call n1 after its orderly stop.
rejoins() {
	local n

	for n in "${NODES[@]}"; do restarts_node "$n" && all_alive || return; done
	restarts_node n1 && all_alive
}

test_rejoin() {
	local n command=(rejoins) status=0

	for n in "${NODES[@]}"; do command=(without_seeds "$n" "${command[@]}"); done
	"${command[@]}" || status=1
	for n in "${NODES[@]}"; do ctl "$n" reload; done
	all_alive && return $status
}

# The module is missing in one boot, so only the early service runs. Then /tmp is emptied again.
test_boot_without_daemon() {
	local JOBS=() file=/tmp/kept.$count status

	needs_disks && step_dirs && increments flock a 2 --pin &&
		GPID=$(as n1 "$ctl" run -d --pin -- sh -c 'echo data >"$1"; echo ready
			until [ -e "$0.2" ]; do sleep 0.2; done; grep data "$1" && exit 7' "$STEP" "$file") &&
		poll 60 has_logged ready && stops_as_for_shutdown &&
		on n1 sh -c 'rm -f /run/continuum/temporary.restored; "$0" --hold-locks' "${ctl%/*}/continuumd"
	status=$?
	reboots n1 && [ $status = 0 ] && allow_step 2 && home_status 7 && GPID=${JOBS[0]} home_status 0
}

# Each lock would otherwise take a thread of root's, and the jobs of others would not be saved.
test_many_saved_locks() {
	local status

	step_dirs && GPID=$(as n1 "$ctl" run -d --pin -- perl -e 'use Fcntl; $| = 1; open L, ">>$ARGV[0]";
		for (1 .. 600) { fcntl L, F_SETLK, $r = pack "ssx4qqix4", F_WRLCK, 0, 2 * $_, 1, 0 or die }
		print "locked\n"; sleep 1 until -e $ARGV[1]; open I, "/proc/self/fdinfo/" . fileno L;
		exit(600 != grep /^lock/, <I>)' "$DIR/many" "$STEP.1") && poll 90 has_logged locked &&
		stops_as_for_shutdown && [ "$(on n1 pgrep -wx continuum-lock | wc -l)" = 2 ] &&
		[ "$(on n1 grep -c POSIX /proc/locks)" -ge 600 ]
	status=$?
	goes_up n1 && all_alive && [ $status = 0 ] && allow_step 1 && home_status 0
}

# Each descriptor lists all locks. The guard's time runs out, and the stop goes on to the next job.
test_locks_of_many_descriptors() {
	local run_options=(--pin) greedy status

	step_dirs && GPID=$(as n1 "$ctl" run -d --pin -- python3 -Suc 'import fcntl, os, resource, struct, sys, time
resource.setrlimit(resource.RLIMIT_NOFILE, (4096, 4096))
fd = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
for i in range(1000): fcntl.fcntl(fd, fcntl.F_OFD_SETLK, struct.pack("hhqqq", fcntl.F_WRLCK, 0, 2 * i, 1, 0))
for i in range(4000): os.dup(fd)
if os.fork() * os.fork() * os.fork(): print("locked")
while not os.path.exists(sys.argv[2]): time.sleep(1)' "$DIR/many" "$STEP.1") && poll 90 has_logged locked &&
		greedy=$GPID && USER=daemon start ballast 1 && LIMIT=$((120 * SLOW)) stops_as_for_shutdown
	status=$?
	goes_up n1 && all_alive && [ $status = 0 ] && allow_step 1 && protect_is 'n1 running' &&
		USER=daemon stop && on n1 rm -f "/var/lib/continuum/$greedy.checkpoint"
}

# The boot has removed the directory of a lock file, and the user $1 puts a link in its place.
test_saved_lock_behind_link() {
	local JOBS=() lost=/tmp/lost.$count status

	step_dirs && as n1 mkdir "$lost" "$DIR/private" && DIR=$lost increments posix a 2 --pin &&
		stops_as_for_shutdown && on n1 pkill continuum-lock && poll 30 no_guards &&
		on n1 sh -c 'rm -r "$0" /var/lib/continuum/parked/*.files; ln -s "$1" "$0" && chown -h "$2" "$0"' \
			"$lost" "$DIR/private" "$1" && on n1 "${ctl%/*}/continuumd" --hold-locks &&
		on n1 test ! -e "$DIR/private/a.lock"
	status=$?
	on n1 rm "$lost" && as n1 mkdir "$lost" && goes_up n1 && all_alive && [ $status = 0 ] &&
		allow_step 2 && home_status 0
}

# On its host, the job would be without its lock from the shutdown until continuumd is back.
test_lock_file_in_tmp() {
	local file=/tmp/once.$count

	needs_disks || return
	step_dirs && GPID=$(as n1 "$ctl" run -d --to n2 -- flock "$file" sh -c 'echo ready
		until [ -e "$0.2" ]; do sleep 0.5; done; exit 7' "$STEP") && poll 90 has_logged ready &&
		says_and_fails "a lock: $file" ctl n1 drain --check && reboots n1 &&
		home_finds "n1 running" && fails as n1 flock -n "$file" true && allow_step 2 && home_status 7
}

# Earlier runs have left the lock files. Each job waits for the one before it.
test_reboot_pid_files() {
	local i JOBS=()

	needs_disks || return
	step_dirs && as n1 sh -c 'touch "$0.1" && echo 1 >"$0.2"' "/tmp/left.$count" &&
		poll 30 on n1 sh -c '[ $(($(date +%s) - $(stat -c %Z "$0"))) -gt 3 ]' "/tmp/left.$count.2" || return
	for i in 1 2 3 4; do
		GPID=$(as n1 "$ctl" run -d --pin -- perl -e 'use Fcntl; ($step, $dir, $left, $i) = @ARGV; $| = 1;
			open L, ">>$left.$i"; fcntl L, F_SETLK, $_ = pack "ssx4qqix4", F_WRLCK, 0, 0, 0, 0 or die;
			$before = `cat $dir/pid` if $i > 1; system "echo $$ >$dir/pid"; print "ready\n";
			sleep 1 while $before ? kill 0, $before + 0 : !-e "$step.2"; system "echo $i >>$dir/ends"' \
			"$STEP" "$DIR" "/tmp/left.$count" "$i") && JOBS+=("$GPID") && poll 90 has_logged ready || return
	done
	reboots n1 || return
	for GPID in "${JOBS[@]}"; do home_finds "n1 running" || return; done
	as n1 sh -c 'kill -0 "$(cat $0/pid)"' "$DIR" && on n1 test ! -e "$DIR/ends" && allow_step 2 &&
		has_lines "$DIR/ends" '1 2 3 4'
}

test_reboot_open_twice() {
	needs_disks || return
	step_dirs && GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'exec 3>$1 4<$1 5>>$1; echo 1 >&3; echo 2 >&5
		read first <&4; echo ready; until [ -e "$0.2" ]; do sleep 0.5; done
		echo 3 >&5; echo 4 >&3; cat <&4; rm $1; exit 7' "$STEP" "/tmp/twice.$count") &&
		poll 90 has_logged ready && ctl n1 drain --check && reboots n1 && allow_step 2 && home_status 7 &&
		becomes 10 'ready 4 3' logged_lines
}

# SQLite has several locks on two files, and maps one of them. The other job's lock is in /tmp.
test_reboot_in_transaction() {
	local other

	needs_disks || return
	step_dirs && GPID=$(as n1 "$ctl" run -d --pin -- flock "/tmp/once.$count" sh -c 'echo ready
		until [ -e "$0.2" ]; do sleep 0.5; done; exit 7' "$STEP") && other=$GPID &&
		poll 90 has_logged ready &&
		GPID=$(as n1 "$ctl" run -d --to n2 -- python3 -uc 'if True:
		import os, sqlite3, sys, time
		db = sqlite3.connect(sys.argv[2], isolation_level=None)
		db.executescript("pragma journal_mode=wal; create table t(x); begin; insert into t values(1)")
		print("ready")
		while not os.path.exists(sys.argv[1] + ".2"): time.sleep(0.5)
		db.executescript("insert into t values(2)")
		print(db.execute("select sum(x) from t").fetchone()[0])' "$STEP" "$DIR/db") &&
		poll 120 has_logged ready && reboots n1 && home_finds "n1 running" &&
		fails as n1 flock -n "/tmp/once.$count" true &&
		as n1 python3 -c 'import sqlite3, sys; sqlite3.connect(sys.argv[1], 0).execute("begin immediate")' \
			"$DIR/db" 2>&1 | grep 'database is locked' &&
		allow_step 2 && home_status 0 && becomes 10 'ready 3' logged_lines && GPID=$other home_status 7
}

# The job has read one of the inputs that were there before it started.
test_reboot_whole_tree() {
	local dir=/tmp/tree.$count

	needs_disks || return
	step_dirs && as n1 sh -c 'mkdir -p "$0/sub" && echo 1 >"$0/a" && echo 2 >"$0/b" && echo 3 >"$0/sub/c"' "$dir" &&
		poll 30 on n1 sh -c '[ $(($(date +%s) - $(stat -c %Z "$0/sub/c"))) -gt 3 ]' "$dir" &&
		GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'cat $1/a; until [ -e "$0.2" ]; do sleep 0.5; done
		find $1 -type f ! -name a | sort | xargs -r cat; exit 7' "$STEP" "$dir") &&
		becomes 60 1 logged_lines && ctl n1 drain --check && reboots n1 && allow_step 2 && home_status 7 &&
		becomes 10 '1 2 3' logged_lines
}

# The job has started in one part of a tree, and has not touched the other yet.
test_reboot_tree_above() {
	local dir=/tmp/project.$count

	needs_disks || return
	step_dirs && as n1 sh -c 'mkdir -p "$0/run" "$0/data" && echo 2 >"$0/data/b" && ls -R "$0"' "$dir" >/dev/null &&
		poll 30 on n1 sh -c '[ $(($(date +%s) - $(stat -c %Z "$0/data/b"))) -gt 3 ]' "$dir" &&
		GPID=$(as n1 env -C "$dir/run" "$ctl" run -d --to n2 -- sh -c 'echo 1
		until [ -e "$0.2" ]; do sleep 0.5; done; cat ../data/*; exit 7' "$STEP") &&
		becomes 60 1 logged_lines && reboots n1 && allow_step 2 && home_status 7 &&
		becomes 10 '1 2' logged_lines
}

# lists_in_tmp FILES OPTION...: the job waits in a listing. It exits with 0 whatever it finds.
lists_in_tmp() {
	GPID=$(as n1 "$ctl" run -d "${@:2}" -- perl -e '($step, $files) = @ARGV; $| = 1; mkdir($d = "/tmp/list.$$");
		open F, ">$d/" . "x" x 100 . $_ for 1 .. $files; close F; opendir D, $d; @all = scalar readdir D;
		print "ready\n"; sleep 1 until -e "$step.2"; push @all, readdir D; @seen{@all} = ();
		print @all - 2, " ", keys(%seen) - 2, "\n"' "$STEP" "$1") && poll 90 has_logged ready
}

# The C library has fetched all of a small directory, but only a part of a large one.
test_reboot_listing() {
	local small large parked

	needs_disks || return
	step_dirs && lists_in_tmp 9 --to n2 && small=$GPID && lists_in_tmp 400 --to n2 && large=$GPID &&
		lists_in_tmp 400 --pin && parked=$GPID && lists_in_tmp 9 --pin && reboots n1 && allow_step 2 || return
	for GPID in "$GPID" "$small"; do home_status 0 && becomes 10 'ready 9 9' logged_lines || return; done
	GPID=$large home_status 135 && GPID=$parked && stays_saved 'has read a part of /tmp/list' &&
		as n1 "$ctl" recover "$GPID" && home_status 125
}

# holds_directory PATH OPTION...: the job has PATH and /tmp open, and lists PATH at step 2.
holds_directory() {
	GPID=$(as n1 "$ctl" run -d "${@:2}" -- perl -e '($step, $d) = @ARGV; $| = 1;
		mkdir $d and open F, ">$d/file"; close F; opendir D, $d; opendir T, "/tmp"; print "ready\n";
		sleep 1 until -e "$step.2"; print grep(/^\w/, readdir D), "\n"; exit 7' "$STEP" "$1") &&
		poll 90 has_logged ready
}

# An open directory comes back, unless nothing has used it and its name is that of a lock.
test_reboot_open_directory() {
	local old=/tmp/unused.$count.lock away

	needs_disks && step_dirs && as n1 mkdir "$old" &&
		poll 30 on n1 sh -c '[ $(($(date +%s) - $(stat -c %Z "$0"))) -gt 3 ]' "$old" &&
		holds_directory "$old" --to n2 && check_refuses "^$GPID .*: $old\$" && put_down &&
		holds_directory "/tmp/away.$count" --to n2 && away=$GPID &&
		holds_directory "/tmp/saved.$count" --pin && check_says 'can reboot' && reboots n1 &&
		allow_step 2 || return
	for GPID in "$GPID" "$away"; do home_status 7 && becomes 10 'ready file' logged_lines || return; done
}

# Another directory has the name of the job's. The job still finds its own empty, and comes home.
test_reboot_removed_directory() {
	local dir=/local/gone.$count

	needs_disks && step_dirs && as n1 mkdir -p "$dir/a/b" &&
		GPID=$(as n1 env -C "$dir/a/b" "$ctl" run -d -- sh -ec 'echo ready
			for step in 1 2; do
				until [ -e "$0.$step" ]; do sleep 0.3; done
				ls -A; [ "$(stat -c %h .)" = 0 ]; touch new 2>/dev/null && exit 1; [ ../.. -ef "$1" ]; echo $step
			done; exit 7' "$STEP" "$dir") && poll 60 has_logged ready && move n2 &&
		as n1 sh -c 'rm -r "$0/a" && mkdir -p "$0/a/b/other"' "$dir" && check_says 'can reboot' && reboots n1 &&
		allow_step 1 && becomes 60 'ready 1' logged_lines && move n1 && allow_step 2 && home_status 7 &&
		becomes 10 'ready 1 2' logged_lines && [ "$(on n1 find "$dir" -mindepth 1 -printf '%P ')" = 'a a/b a/b/other ' ]
}

# The job has a socket, but its checkpoint cannot be written. It leaves after all.
test_reboot_retained_in_vain() {
	needs_disks || return
	step_dirs && GPID=$(as n1 "$ctl" run -d -- bash -c "exec 3>/dev/udp/127.0.0.1/9; $steps" "$STEP") &&
		becomes 60 1 logged_lines &&
		on n1 sh -c 'mkdir -p "$0" && mount -t tmpfs -o size=64k none "$0"' /var/lib/continuum/parked &&
		reboots n1 && on n1 grep "$GPID cannot be saved to disk" /var/log/continuum/continuumd.log &&
		allow_step 2 && allow_step 3 && home_status 7
}

# A file server writes what it has inherited at once, in a second thread.
servers_rest() { on n1 sh -c '[ "$(pgrep -cx continuum-files)" = "$(pgrep -wcx continuum-files)" ]'; }

# The jobs have made their files on earlier nodes. Home reboots in order, and then crashes. Only the
# jobs that still had files fail, although their user has others.
test_reboot_earlier_files() {
	local lost=() whole=() saved unsaved

	needs_disks || return
	STOP=$SHARED/earlier.$count.stop
	in_tmp rebooted n1 'echo a >$2' : && lost+=("$GPID") &&
		in_tmp unsaved n1 'truncate -s 2G $2' : && unsaved=$GPID &&
		STOP=$STOP.1 in_tmp saved n1 'mkdir $2; echo a >$2/a' 'grep -q a $2/a' && saved=$GPID &&
		reboots n1 && touch "$(here "$STOP.1")" && GPID=$saved home_status 0 &&
		on n1 grep "process $unsaved: .*removed /tmp/unsaved" /var/log/continuum/continuumd.log &&
		on n3 grep "process $unsaved .*SIGBUS" /var/log/continuum/continuumd.log || return
	in_tmp renamed n1 'echo a >$2.new; mv $2.new $2' : && lost+=("$GPID") &&
		in_tmp directory n1 'mkdir $2' : && lost+=("$GPID") &&
		in_tmp host n2 'echo a >$2' : && lost+=("$GPID") &&
		in_tmp removed n1 'mkdir $2; echo a >$2/a; rm -r $2' : && whole+=("$GPID") &&
		in_tmp gone n2 'echo a >$2; rm $2' : && whole+=("$GPID") &&
		in_tmp reader n1 "cat /tmp/host.$count" : && whole+=("$GPID") &&
		as n1 touch "/tmp/other.$count" && poll 60 servers_rest &&
		lab crash n1 && boots n1 && touch "$(here "$STOP")" || return
	for GPID in "${lost[@]}" "$unsaved"; do home_status 135 || return; done
	for GPID in "${whole[@]}"; do home_status 0 || return; done
}

# A crash loses the removed inputs of two jobs. One reads on, and its shell takes EIO for the end.
test_reboot_lost_input() {
	local input=/local/input.$count reader asker

	needs_disks || return
	STOP=$SHARED/input.$count.stop
	as n1 sh -c 'seq 400000 >"$0"' "$input" &&
		in_tmp reads n1 "exec <$input" 'while read -r line; do :; done' && reader=$GPID &&
		in_tmp asks n1 "exec <$input" 'cat | wc' && asker=$GPID &&
		in_tmp holds n1 "exec <$input" : && as n1 rm "$input" && on n1 sync && poll 60 servers_rest &&
		lab crash n1 && boots n1 && touch "$(here "$STOP")" && home_status 0 &&
		GPID=$reader home_status 135 && GPID=$asker home_status 135
}

# Each client asks by TCP and by a unix socket, and fails at the first error. One is older than its
# server, one is younger, and one runs on another node.
test_reboot_clients() {
	local role jobs=() job='import os, select, socket, sys, time
step, role = sys.argv[1:3]
addresses = {socket.AF_INET: ("127.0.0.1", int(sys.argv[3])), socket.AF_UNIX: "/local/server." + sys.argv[3]}
if role == "server": servers = [socket.create_server(a, family=f) for f, a in addresses.items()]
print("ready")
while not os.path.exists(step + ".1"): time.sleep(0.2)
while role == "server" and not os.path.exists(step + ".3"):
	for server in select.select(servers, [], [], 1)[0]:
		with server.accept()[0] as client: client.send(b"x")
while not os.path.exists(step + ".2"):
	for family, address in addresses.items():
		with socket.socket(family) as server: server.connect(address); assert server.recv(1) == b"x"
	print("asked"); time.sleep(0.2)'

	needs_disks && STEP=$SHARED/step.$count || return
	for role in 'client --pin' 'server --pin' 'client --pin' 'client --to=n2'; do
		GPID=$(as n1 "$ctl" run -d "${role#* }" -- /usr/bin/python3 -uSc "$job" "$STEP" "${role% *}" $((4800 + count))) &&
			poll 60 has_logged ready && jobs+=("$GPID") || return
	done
	allow_step 1 && poll 60 has_logged asked && GPID=${jobs[0]} poll 60 has_logged asked && reboots n1 || return
	for GPID in "${jobs[@]::3}"; do home_finds 'n1 running' || { logged_lines; return 1; }; done
	allow_step 2 || return
	for GPID in "${jobs[0]}" "${jobs[@]:2}"; do home_status 0 || { logged_lines; return 1; }; done
	allow_step 3 && GPID=${jobs[1]} home_status 0
}

# The server is a child, as of a script. Its output file is away after the boot, so its restore fails
# for a while.
test_reboot_client_is_shown() {
	local out=/local/served.$count server node jobs=()

	needs_disks && STEP=$SHARED/step.$count || return
	for node in n2 n3; do
		jobs+=("$(as n1 "$ctl" run -d --to $node -- python3 -Sc 'import os, socket, sys, time
while not os.path.exists(sys.argv[1]): time.sleep(0.2)
socket.socket()' "$STEP.${node#n}")") || return
	done
	server=$(as n1 "$ctl" run -d --pin -- python3 -Sc 'import os, signal, socket, sys
if os.fork(): os.wait()
own = socket.create_server(("", 0)); print("ready", file=(out := open(sys.argv[1], "w")), flush=True)
signal.pause()' "$out") && says "$out" ready && on n1 touch /run/nologin && home_stops &&
		takes_away "$out" && reboots n1 && GPID=$server stays_saved "$out" &&
		GPID=${jobs[1]} move n1 && allow_step 2 && allow_step 3 || return
	GPID=${jobs[0]} home_finds 'n2 waiting' && GPID=${jobs[1]} home_finds 'n1 waiting' &&
		ps_has "^! ${jobs[0]} gets no new socket" && on n1 mv "$out.away" "$out" || return
	for GPID in "${jobs[@]}"; do home_status 0 || return; done
	GPID=$server && as n1 "$ctl" kill "$GPID" && home_status 143
}

# Two senders are saved, and one runs on another node. Each receiver runs on. It would take a close
# for the end of the data, and wait for ever without one.
test_reboot_resets() {
	local port=$((4800 + count)) node where address place jobs=() job='import socket, sys, time
family, address = (socket.AF_UNIX, sys.argv[2]) if "/" in sys.argv[2] else (socket.AF_INET, (sys.argv[2], int(sys.argv[3])))
if sys.argv[1] == "receives":
	server = socket.create_server(address, family=family); print("ready"); peer = server.accept()[0]; server.close()
	try:
		while peer.recv(9): print("got")
	except OSError: sys.exit(7)
else:
	peer = socket.socket(family); peer.connect(address)
	while True: peer.send(b"x"); time.sleep(1)'

	needs_disks || return
	for where in "n2 n2 --pin" "n1 /local/resets.$count --pin" "n2 n2 --to=n3"; do
		read -r node address place <<<"$where" && port=$((port + 200))
		GPID=$(as "$node" "$ctl" run -d --to n2 -- /usr/bin/python3 -uSc "$job" receives "$address" $port) &&
			poll 60 eval 'as "$node" "$ctl" logs "$GPID" | grep -q ready' && jobs+=("$GPID") &&
			as n1 "$ctl" run -d "$place" -- /usr/bin/python3 -uSc "$job" sends "$address" $port &&
			poll 60 eval 'as "$node" "$ctl" logs "$GPID" | grep -q got' || return
	done
	reboots n1 || return
	for GPID in "${jobs[@]}"; do home_status 7 n2 || return; done
	poll 120 nothing_runs
}

# The job's last write is not on the home's disk yet when its file server is stopped.
test_reboot_stopped_server() {
	needs_disks && step_dirs || return
	GPID=$(as n1 "$ctl" run -d --to n2 -- bash -c 'exec 3>"$1"; echo 1 >&3; echo ready
		until [ -e "$0.1" ]; do sleep 0.5; done; echo 2 >&3' "$STEP" "$DIR/out") &&
		poll 60 has_logged ready && as n1 pkill -STOP -x continuum-files && reboots n1 &&
		allow_step 1 && home_status 0 && has_lines "$DIR/out" '1 2'
}

# The shutdown fetches the jobs one after the other. The forced drain must not send them away again.
test_reboot_after_forced_drain() {
	local i jobs=()

	needs_disks && STEP=$SHARED/step.$count || return
	for i in 1 2 3; do
		GPID=$(as n1 "$ctl" run -d --pin -- sh -c 'exec 3>"$1"; flock 3; echo ready
			until [ -e "$0.1" ]; do sleep 0.5; done' "$STEP" "/local/forced.$count.$i") &&
			poll 60 has_logged ready && jobs+=("$GPID") || return
	done
	fails ctl n1 drain --force && [ "$(host)" != n1 ] && reboots n1 && allow_step 1 || return
	for GPID in "${jobs[@]}"; do home_status 0 || return; done
}

# Another user's job keeps trying to bind the server's port, and is restored first.
test_reboot_taken_port() {
	local port=$((4800 + count)) rival job='import os, socket, sys, time
own, other = socket.create_server(("127.0.0.1", int(sys.argv[2]))), socket.socket(); print("ready")
while not os.path.exists(sys.argv[1] + ".1"): time.sleep(0.2)
while not os.path.exists(sys.argv[1] + ".2"):
	try: other.bind(("127.0.0.1", int(sys.argv[3]))); sys.exit(1)
	except OSError: time.sleep(0.05)
sys.exit(7)'

	needs_disks && STEP=$SHARED/step.$count || return
	rival=$(USER=daemon as n1 "$ctl" run -d --pin -- /usr/bin/python3 -uSc "$job" "$STEP" $((port + 200)) $port) &&
		poll 60 eval 'ctl n1 logs "$rival" | grep -q ready' &&
		GPID=$(as n1 "$ctl" run -d --pin -- /usr/bin/python3 -uSc "$job" "$STEP" $port $port) &&
		poll 60 has_logged ready && allow_step 1 && reboots n1 && home_finds 'n1 running' &&
		ctl n1 kill -s KILL "$rival" && { ctl n1 wait "$rival"; [ $? = 137 ]; } && allow_step 2 && home_status 7
}

# As in Python's multiprocessing, a worker is the first to touch a removed file in /dev/shm.
test_reboot_lost_mapping() {
	needs_disks && STEP=$SHARED/step.$count || return
	GPID=$(as n1 "$ctl" run -d --to n2 -- /usr/bin/python3 -uSc 'import mmap, os, signal, sys, time
fd = os.open(name := f"/dev/shm/pool.{os.getpid()}", os.O_RDWR | os.O_CREAT); os.unlink(name)
os.ftruncate(fd, 8 << 20); shared = mmap.mmap(fd, 0)
if os.fork(): signal.pause()
print("ready")
while not os.path.exists(sys.argv[1]): time.sleep(0.5)
shared[-1]' "$STEP.1") && poll 90 has_logged ready && on n1 sync && poll 60 servers_rest &&
		lab crash n1 && boots n1 && allow_step 1 && home_status 135
}

# sem_open(3) has removed the name under which the first process has mapped each semaphore.
test_reboot_semaphores() {
	needs_disks && step_dirs && put_script pool 'exec python3 -c "import multiprocessing, os, sys, time
with multiprocessing.get_context(\"spawn\").Pool(1) as pool:
    print(pool.apply(str, [\"ready\"]), flush=True)
    while not os.path.exists(sys.argv[1]): time.sleep(0.5)
    status = pool.apply(abs, [-7])
sys.exit(status)" "$1"' && GPID=$(as n1 "$ctl" run -d -- "$DIR/pool" "$STEP.1") &&
		poll 120 has_logged ready && ctl n1 drain && reboots n1 && allow_step 1 && home_status 7
}

# One file is open, and one is older than the list that its directory passes on to new files.
test_reboot_attributes() {
	local job='import os, sys, time
acl = bytes.fromhex("0200000001000700ffffffff020006000100000004000000ffffffff10000600ffffffff20000000ffffffff")
os.mkdir(top := sys.argv[2]); os.chdir(top); open("older", "w").close()
os.setxattr(".", "system.posix_acl_default", acl); os.mkdir("below"); os.mkfifo("pipe")
held = open("held", "w"); open("below/closed", "w").close()
try: os.setxattr("below/closed", "user.sum", b"1\0002")
except OSError: pass	# a tmpfs before Linux 6.6
os.chmod("below/closed", 0o440); open("first", "w").close(); os.link("first", "second")
def look(): return [(os.stat(p).st_mode, {n: os.getxattr(p, n) for n in os.listxattr(p)})
	for p in (".", "older", "below", "pipe", "held", "below/closed", "first", "second")]
before = look(); print("ready", flush=True)
while not os.path.exists(sys.argv[1] + ".2"): time.sleep(0.5)
print(before, look(), sep="\n"); sys.exit(7 if look() == before else 1)' away

	needs_disks || return
	step_dirs && GPID=$(as n1 "$ctl" run -d -- python3 -c "$job" "$STEP" "/tmp/acl.$count") &&
		away=$GPID && poll 90 has_logged ready && move n2 &&
		GPID=$(as n1 "$ctl" run -d --pin -- python3 -c "$job" "$STEP" "/tmp/acl.$count.parked") &&
		poll 90 has_logged ready && ctl n1 drain --check && reboots n1 && allow_step 2 || return
	for GPID in "$GPID" "$away"; do home_status 7 || { logged_lines; return 1; }; done
}

# Permissions that even their owner runs into.
test_reboot_odd_modes() {
	local dir=/tmp/modes.$count

	needs_disks || return
	OUT=$SHARED/modes.$count STOP=$SHARED/modes.$count.stop
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec >"$0" 2>&1; mkdir -p $2/ro/below $2/public $2/group $2/closed; cd $2
		for f in ro/a ro/b ro/below/c public/d none closed/e; do echo $f >$f; done
		chmod 555 ro/below ro; chmod 1777 public; chmod 2775 group; chmod 0 none closed
		before=$(stat -c %a ro ro/below public group none); echo closed
		until [ -e "$1" ]; do sleep 0.5; done
		[ "$(stat -c %a ro ro/below public group none)" = "$before" ] && chmod 400 none &&
			for f in ro/a ro/b ro/below/c public/d none closed/e; do grep -qx $f $f || exit; done &&
			echo PASS' "$OUT" "$STOP" "$dir") && says "$OUT" ^closed && move n2 || return
	fails ctl n1 drain --check >"$work/said" && grep "^$GPID .*cannot be saved: $dir/closed" "$work/said" &&
		on n1 chmod 700 "$dir/closed" && ctl n1 drain --check && reboots n1 && stop
}

# One file has room for its whole size, and one beyond its end. The last one is open.
test_reboot_set_id_and_room() {
	local away job='mkdir $1; cd $1; exec 3>open; echo x >setid; fallocate -l 2M whole; echo x >beyond
		fallocate -n -l 1M beyond; fallocate -l 64K open; truncate -s 1M sparse; chmod 6755 setid; chmod 4700 open
		look() { stat -c "%n %a %s %b" *; }; first=$(look); echo ready
		until [ -e $0.2 ]; do sleep 0.5; done; look; [ "$(look)" = "$first" ] && exit 7'

	needs_disks && step_dirs &&
		GPID=$(as n1 "$ctl" run -d -- sh -c "$job" "$STEP" "/tmp/away.$count") && away=$GPID &&
		poll 90 has_logged ready && move n2 &&
		GPID=$(as n1 "$ctl" run -d --pin -- sh -c "$job" "$STEP" "/tmp/saved.$count") &&
		poll 90 has_logged ready && reboots n1 && allow_step 2 || return
	for GPID in "$GPID" "$away"; do home_status 7 || { logged_lines; return 1; }; done
}

# A file of the host's own /usr and one of /sys, both opened there, do not tie the job to that host.
# The first is mapped too, and n1 cannot confirm its contents, because it is open for writing there.
test_reboot_host_files() {
	local file=/usr/share/common-licenses/GPL-2

	OUT=$SHARED/opened.$count STOP=$SHARED/opened.$count.stop
	on n1 sh -c 'exec 9>>"$0"; setsid sh -c "until [ -e $1 ]; do sleep 0.2; done" </dev/null >/dev/null 2>&1 &' \
		"$file" "$STOP" || return
	GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'exec python3 -c "$@" >"$0" 2>&1' "$OUT" 'import mmap, os, sys, time
f, cpus = open(sys.argv[1], "rb"), open("/sys/devices/system/cpu/online")
m = mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ)
print("ready", flush=True)
while not os.path.exists(sys.argv[2]): time.sleep(.1)
assert f.read() == m[:] and cpus.read()[0] == "0"
print("PASS")' "$file" "$STOP") && says "$OUT" ^ready && move n1 && stop || { touch "$(here "$STOP")"; return 1; }
}

sees_no_room() { ! ctl "$1" peers -j | grep -q '"accepting": *true'; }

# With nowhere to go, a guest would go home. A forked family would end, and drain says so.
test_reboot_unsaved() {
	local guest n status=0

	home_job n2 && guest=$GPID && start dfork sleep 1 n1 && says "$OUT" ^forked || return
	for n in "${NODES[@]}"; do ctl "$n" set accept off || return; done
	poll 30 sees_no_room n1 && poll 30 sees_no_room n2 &&
		ctl n2 drain --check >"$work/said" 2>&1 && fails ctl n1 drain --check >>"$work/said" 2>&1 &&
		grep "^$guest .* would go to its home" "$work/said" &&
		grep "^$GPID .* would be left: .*a family" "$work/said" || { cat "$work/said"; status=1; }
	for n in "${NODES[@]}"; do ctl "$n" set accept on || return; done
	stop && GPID=$guest home_ends && return $status
}

# No node accepts processes. The host of one job reboots, and then the home of both.
test_reboot_guests() {
	local first n

	needs_disks || return
	home_job n2 && first=$GPID && home_job n3 || return
	for n in "${NODES[@]}"; do ctl "$n" set accept off || return; done
	poll 30 sees_no_room n2 && reboots n2 && ctl n2 set accept off && poll 30 sees_no_room n1 &&
		reboots n1
	local status=$?
	for n in "${NODES[@]}"; do ctl "$n" set accept on || return; done
	[ $status = 0 ] || return
	for GPID in "$GPID" "$first"; do home_finds "n1 running" && home_ends || return; done
}

test_reboot_suspended_guest() {
	needs_disks && home_job n2 && as n1 "$ctl" suspend "$GPID" && reboots n2 && home_finds "n1 suspended" &&
		as n1 "$ctl" resume "$GPID" && home_ends
}

restarts_daemon() { stops_as_for_shutdown && goes_up n1 && all_alive; }

# Root's job cannot leave, so the stop saves it.
roots_job_survives() {
	local USER=root

	home_job && check_says "^$GPID .* would be saved to disk.*allow_root" && restarts_daemon &&
		home_finds "n1 running" && home_ends
}

# A checkpoint that was made on a node can be restored there. Another node keeps its policy.
restores_at_home() {
	local USER=root

	home_job && keep && put_down && configured n2 'allow_root = no' fails bring_back n2 &&
		restore_said allow_root && bring_back n1 && home_ends
}

# The job starts another while its home stops. Saving the second job makes that stop long.
test_reboot_driver() {
	local driver

	step_dirs && GPID=$(as n1 "$ctl" run -d --pin -- sh -c 'until [ -e $1.1 ]; do sleep 0.2; done
		"$0" run -d true; echo $?; exit 7' "$ctl" "$STEP") && driver=$GPID && start heap 40 warm || return
	on n1 sh -c 'until ! "$0" run true 2>/dev/null; do sleep 0.2; done; touch $1.1' "$ctl" "$STEP" &
	restarts_daemon && wait $! && stop && GPID=$driver && home_status 7 && [[ $(logged_lines) == *" 0" ]] ||
		{ logged_lines; return 1; }
}

test_shell_during_restart() {
	local shell

	stops_as_for_shutdown || return
	as n1 "${ctl%ctl}-sh" -c 'exit 7' &
	shell=$!
	sleep 3
	goes_up n1 && all_alive && { wait $shell; [ $? = 7 ]; }
}

# The request is still in the socket's backlog when the daemon exits.
test_shell_request_unread() {
	local shell

	on n1 pkill -STOP -ox continuumd || return
	as n1 "${ctl%ctl}-sh" -c 'exit 7' &
	shell=$!
	poll 60 on n1 sh -c 'grep -q poll /proc/$(pgrep -x continuum-sh)/wchan'
	on n1 pkill -KILL -ox continuumd && goes_up n1 && all_alive && { wait $shell; [ $? = 7 ]; }
}

# Two recipes outlast the drain, and one of them needs a further job after that.
test_reboot_during_make() {
	local reboot recipes='all: a b c ; cat a b c
a: ; :>a.begun; $(AWAIT); echo 1 >>a
b: ; :>b.begun; $(AWAIT); $(SHELL) -c "echo 2" >>b
c: a b ; echo 3 >>c
AWAIT = until [ -e $(STEP).1 ]; do sleep 1; done'

	needs_disks && step_dirs && as n1 sh -c 'echo "$1" >"$0/Makefile"' "$DIR" "$recipes" || return
	GPID=$(as n1 "$ctl" run -d -- make -s -j2 -C "$DIR" SHELL="${ctl%ctl}-sh" STEP="$STEP") &&
		poll 120 on n1 test -e "$DIR/a.begun" -a -e "$DIR/b.begun" || return
	reboots n1 &
	reboot=$!
	poll 120 home_logged "waiting up to .* for the jobs that process $GPID has started"
	allow_step 1
	wait $reboot && home_status 0 && becomes 10 '1 2 3' logged_lines ||
		{ on n1 tail -20 /var/log/continuum/continuumd.log; return 1; }
}

test_queue_absent_node() {
	local status=0

	ctl n2 down && sees n1 n2 left && GPID=$(as n1 "$ctl" run -d --queue --to n2 sh -c 'exit 7' 2>"$work/said") &&
		grep 'n2 is down' "$work/said" || status=1
	goes_up n2 && all_alive && home_status 7 && return $status
}

reloads_module() { stops_as_for_shutdown && ctl n1 down && goes_up n1 && all_alive; }

# One inner job has the log of the outer one. The other starts when the caller's cgroup is gone.
test_reboot_nested() {
	local CGROUP

	needs_disks && step_dirs && limited_cgroup pids.max=200 || return
	GPID=$(in_cgroup "$ctl" run -d --pin -- sh -c 'await="until [ -e $1.1 ]; do sleep 0.2; done"
		exec 3>&1; first=$("$0" run -d --pin -- sh -c "$await; echo 2 >&2" 3>&-) && echo 1 && eval "$await" &&
		"$0" wait "$first" >/dev/null && second=$("$0" run -d --to n2 echo 3 3>&-) &&
		"$0" wait "$second" >/dev/null && "$0" logs "$second" && exit 7' "$ctl" "$STEP") &&
		becomes 60 1 logged_lines && reloads_module && home_finds "n1 running" && allow_step 1 &&
		home_status 7 && becomes 10 '1 2 3' logged_lines && poll 30 on n1 rmdir "$CGROUP"
}

# The inner job is restored when the caller's cgroup is gone, and writes its log from another node.
test_reboot_nested_restore() {
	local CGROUP

	needs_disks && step_dirs && limited_cgroup pids.max=200 || return
	GPID=$(in_cgroup "$ctl" run -d --pin -- sh -c 'await() { until [ -e $1 ]; do sleep 0.2; done; }
		inner=$("$0" run -d -- sh -c "until [ -e $1.2 ]; do sleep 0.2; done; echo 2" 2>&1) &&
		"$0" checkpoint --kill "$inner" "$2" >/dev/null && echo 1 && await $1.1 &&
		inner=$("$0" restore -d "$2" 2>/dev/null) && "$0" migrate "$inner" n2 >/dev/null && :>$1.2 &&
		"$0" wait "$inner" >/dev/null && "$0" logs "$inner" && exit 7' "$ctl" "$STEP" "$DIR/saved") &&
		becomes 60 1 logged_lines && reloads_module && home_finds "n1 running" && allow_step 1 &&
		home_status 7 && becomes 10 '1 2' logged_lines && poll 30 on n1 rmdir "$CGROUP"
}

# One job reads the log of another, and writes to a file below log_dir.
test_reboot_near_logs() {
	local logs=/var/log/continuum

	step_dirs && GPID=$(as n1 "$ctl" run -d seq 3) && home_status 0 &&
		on n1 install -d -o "$USER" "$logs/own.$count" || return
	GPID=$(as n1 "$ctl" run -d --pin -- sh -c 'exec <"$1" >"$2"; while read -r line; do echo "$line"
		until [ -e "$0.1" ]; do sleep 0.2; done; done; exit 7' "$STEP" "$logs/$GPID" "$logs/own.$count/out.1") &&
		has_lines "$logs/own.$count/out.1" 1 && restarts_daemon && home_finds "n1 running" && allow_step 1 &&
		home_status 7 && has_lines "$logs/own.$count/out.1" '1 2 3' && on n1 rm -r "$logs/own.$count"
}

check_refuses() { ! ctl n1 drain --check >"$work/said" 2>&1 && grep -E "$1" "$work/said" || { cat "$work/said"; return 1; }; }

# The settings in force stay so, but continuumd would not start with this file.
test_reboot_bad_configuration() {
	local conf=/etc/continuum/continuum.conf status=0

	step_dirs && on n1 sh -c 'echo "bogus = 1" >>"$0"' $conf && fails ctl n1 reload &&
		protected -- sh -c "$steps" "$STEP" && is_saved && becomes 10 1 logged_lines && put_down &&
		check_refuses 'would not start again.*bogus' || status=1
	on n1 sed -i '/^bogus = 1$/d' $conf && return $status
}

# The repair is slow, so n1 keeps the only copies for a while.
test_reboot_last_copies() {
	local rate=/sys/module/continuum/parameters/blocks_repair_mib_s status=0

	on n1 sh -c 'head -c 1M /dev/urandom >/tmp/block' && ctl n2 down && ctl n3 down &&
		sees n1 n2 left && sees n1 n3 left && ctl n1 put /tmp/block >/dev/null &&
		check_refuses 'no other node has the pinned blocks' &&
		on n1 sh -c 'head -c 50M /dev/urandom >/tmp/block' && ctl n1 put --chunk 1M /tmp/block >/dev/null &&
		on n1 sh -c 'echo 1 >"$0"' $rate && goes_up n2 && sees n1 n2 alive && check_refuses 'too few copies' &&
		on n1 sh -c 'echo 64 >"$0"' $rate && poll 90 ctl n1 drain --check || status=1
	on n1 sh -c 'echo 64 >"$0"' $rate
	drop_everything
	on n2 test -e /sys/module/continuum || goes_up n2
	goes_up n3 && all_alive && return $status
}

# A job would be saved, but not its block. Later, a user has asked for one copy.
test_reboot_only_copies() {
	local status=0

	ctl n2 down && ctl n3 down && sees n1 n2 left && sees n1 n3 left &&
		GPID=$(as n1 "$ctl" run -d -- sh -c 'echo data | "$0" put --family - && echo ready && exec sleep 999' "$ctl") &&
		poll 60 has_logged ready && check_refuses "no other node has the blocks of $GPID" && put_down &&
		ctl n1 drain --check &&
		on n1 sh -c 'for i in $(seq 30); do echo $i | "$0" put --copies 1 - || exit; done' "$ctl" >/dev/null || status=1
	goes_up n2 && goes_up n3 && all_alive && check_refuses 'no other node has the pinned blocks' || status=1
	drop_everything
	return $status
}

# The job is in a cgroup of its caller, where job_memory_max does not apply.
test_reboot_beyond_limit() {
	needs_disks && on n1 sh -c 'echo "job_memory_max = 20M" >>/etc/continuum/continuum.conf' &&
		GPID=$(on n1 sh -c 'mkdir $0 && echo $$ >$0/cgroup.procs && exec "$@"' "/sys/fs/cgroup/caller.$count" \
			"$ctl" run -d --pin -- perl -e '$| = 1; $SIG{USR1} = sub { exit 7 }; $a = "x"; $a x= 30 << 20;
				print "ready\n"; sleep 1 while 1') && USER=root poll 60 has_logged ready &&
		reloads_module && home_finds "n1 running" && USER=root home_ends
	local status=$?
	on n1 sed -i '/^job_memory_max = 20M$/d' /etc/continuum/continuum.conf && ctl n1 reload && return $status
}

check_says() { ctl n1 drain --check >"$work/said" && grep -E "$1" "$work/said" || { cat "$work/said"; return 1; }; }

# The job fits on n3, and then on no other node.
fits_on_n3() {
	check_says 'can reboot' && ! grep "^$GPID " "$work/said" &&
		configured n3 'job_memory_max = 4M' check_says "^$GPID .* would be saved to disk.*job_memory_max"
}

test_check_makes_trial() { start heap 8 warm && configured n2 'job_memory_max = 4M' fits_on_n3 && stop; }

# begins_slow_stop: n2 shuts down, and needs more than half a minute to send its guest anywhere.
begins_slow_stop() {
	lab net n2 delay 400ms && pid=$(on n2 cat /run/continuum/continuumd.pid) &&
		on n2 sh -c 'touch /run/nologin && kill "$0"' "$pid" && poll 60 eval '[ "$(state)" = moving ]'
}

# ends_slow_stop COMMAND...: wait for n2's daemon, run the command, and boot n2 again.
ends_slow_stop() {
	lab net n2 heal && poll 120 on n2 test ! -e "/proc/$pid" && lab crash n2 && "$@" && boots n2
}

# The host has nowhere else to go, and the home begins its own shutdown meanwhile.
test_reboot_during_return() {
	local n pid status=0

	needs_disks && start heap 100 warm && move n2 || return
	for n in "${NODES[@]}"; do ctl "$n" set accept off || return; done
	poll 30 sees_no_room n1 && poll 30 sees_no_room n2 && begins_slow_stop && stops_as_for_shutdown || status=1
	ends_slow_stop goes_up n1 || status=1
	for n in "${NODES[@]}"; do ctl "$n" set accept on || return; done
	[ $status = 0 ] && home_finds "n1 running" && stop
}

loses_destination() {
	local pid status=0

	begins_slow_stop && NODE=n2 says /var/log/continuum/continuumd.log "waiting for the migration of process $GPID" &&
		sleep 21 && lab net n3 cut || status=1
	ends_slow_stop lab net n3 heal && return $status
}

# The drain's time is over when its last migration fails. The home still takes its own job.
test_reboot_stranded_guest() {
	local status=0

	needs_disks && start heap 140 warm && move n2 && ctl n1 set accept off || return
	on n2 sh -c 'echo "drain_seconds = 8" >>/etc/continuum/continuum.conf' && ctl n2 reload &&
		loses_destination || status=1
	on n2 sed -i '/^drain_seconds = 8$/d' /etc/continuum/continuum.conf
	ctl n1 set accept on && ctl n2 reload && [ $status = 0 ] && poll 60 eval '[ "$(state)" = running ]' && stop
}

# The next boot would derive another id for the node.
test_check_machine_id() {
	local old status=0

	old=$(on n1 cat /etc/machine-id) && GPID=$(as n1 "$ctl" run -d -- sleep 1000) &&
		on n1 sh -c 'printf "%032d\n" 7 >/etc/machine-id' || return
	says_and_fails 'another id from /etc/machine-id' ctl n1 drain --check || status=1
	on n1 sh -c 'echo $0 >/etc/machine-id' "$old" && ctl n1 drain --check && put_down && return $status
}

test_check_name() {
	local status=0

	GPID=$(as n1 "$ctl" run -d -- sleep 1000) &&
		on n1 sh -c 'cp -p "$0" "$0.old" && sed -i "/^name *=/d" "$0" && hostname other' \
			/etc/continuum/continuum.conf || return
	says_and_fails 'would be other.*name = n1' ctl n1 drain --check || status=1
	on n1 sh -c 'mv "$0.old" "$0" && hostname n1' /etc/continuum/continuum.conf &&
		ctl n1 drain --check && put_down && return $status
}

# Each of the two jobs would fit beside the one on n2, but not both.
test_check_adds_memory() {
	local node jobs=() status=0

	for node in n2 n1 n1; do
		GPID=$(as n1 "$ctl" run -d --to $node -- perl -e '$| = 1; $SIG{USR1} = sub { exit 7 };
			$a = "x"; $a x= $ARGV[0] << 20; print "ready\n"; sleep 1 while 1' $((${#jobs[@]} ? 120 : 200))) &&
			poll 120 has_logged ready && jobs+=("$GPID") || return
	done
	ctl n3 set accept off && poll 30 check_says 'would be saved to disk.*no memory for all' || status=1
	for GPID in "${jobs[@]}"; do home_ends || return; done
	ctl n3 set accept on && return $status
}

# The home's memory holds only one of the two jobs at a time. The first leaves to make room.
test_reboot_guests_in_turn() {
	local n jobs=() status=0

	needs_disks || return
	for n in n2 n3; do
		GPID=$(as n1 "$ctl" run -d --to $n -- perl -e '$| = 1; $SIG{USR1} = sub { exit 7 };
			$a = "x"; $a x= 220 << 20; print "ready\n"; sleep 1 while 1') &&
			poll 120 has_logged ready && jobs+=("$GPID") || return
	done
	for n in "${NODES[@]}"; do ctl "$n" set accept off || return; done
	poll 30 sees_no_room n1 && ctl n1 drain --check && LIMIT=$((300 * SLOW)) home_stops &&
		[ "$(on n1 sh -c 'ls /var/lib/continuum/parked' | grep -cx '[0-9]*')" = 2 ] ||
		{ on n1 tail /var/log/continuum/continuumd.log; status=1; }
	ctl n1 up && all_alive && GPID=${jobs[1]} && stays_saved 'no room' || status=1
	for n in "${NODES[@]}"; do ctl "$n" set accept on || return; done
	poll 180 home_shows "n1 running" && home_ends && GPID=${jobs[0]} && home_ends && return $status
}

attempts_exceed() { (($(on n1 grep -c "process $GPID stays saved" /var/log/continuum/continuumd.log) > $1)); }

# The job with the lock fits into the home's memory only once the other one is saved. After the
# boot, the home must not send that one away to make room, because it is pinned.
test_reboot_fetch_in_turn() {
	local pinned job='$| = 1; $SIG{USR1} = sub { exit 7 }; open L, ">", $ARGV[0] and flock L, 2;
		$a = "x"; $a x= 220 << 20; print "ready\n"; sleep 1 while 1'

	needs_disks && GPID=$(as n1 "$ctl" run -d --pin -- perl -e "$job") && poll 120 has_logged ready &&
		pinned=$GPID && GPID=$(as n1 "$ctl" run -d --to n2 -- perl -e "$job" "/local/turn.$count") &&
		poll 120 has_logged ready && LIMIT=$((300 * SLOW)) reboots n1 &&
		poll 180 attempts_exceed 1 && GPID=$pinned home_shows "n1 running" && GPID=$pinned home_ends &&
		poll 180 home_shows "n1 running" && fails as n1 flock -n "/local/turn.$count" true && home_ends
}

# Root has restored the user's job. The user's files in /tmp still survive the next reboot.
test_reboot_restored_by_root() {
	local file=/tmp/by_root.$count

	needs_disks || return
	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'echo 0; until [ -e $0.1 ]; do sleep 0.5; done
		echo 1 >$1; exec 3>$1.open; echo 2 >&3; echo 1; until [ -e $0.2 ]; do sleep 0.5; done
		cat $1 $1.open; exit 7' "$STEP" "$file") && becomes 60 0 logged_lines &&
		ctl n1 checkpoint --kill "$GPID" "$DIR/image" && home_cycles 'rm /var/lib/continuum/state.db*' &&
		ctl n1 restore -d "$DIR/image" && ctl n1 set "$GPID" pin on && allow_step 1 &&
		becomes 60 '0 1' logged_lines && ctl n1 drain --check && reboots n1 && allow_step 2 &&
		home_status 7 && becomes 10 '0 1 1 2' logged_lines
}

# The restored job has the higher GPID, but the older file.
test_reboot_after_restore() {
	local job='echo data >$1; echo ready; until [ -e $0.2 ]; do sleep 0.5; done; cat $1 | cat' other

	needs_disks && step_dirs && GPID=$(as n1 "$ctl" run -d --pin sh -c "$job" "$STEP" "/tmp/first.$count") &&
		poll 60 has_logged ready && IMAGE=$DIR/image && as n1 "$ctl" checkpoint --kill "$GPID" "$IMAGE" && sleep 5 &&
		other=$(as n1 "$ctl" run -d --pin sh -c "$job" "$STEP" "/tmp/second.$count") &&
		GPID=$other poll 60 has_logged ready && bring_back n1 --as-new && reboots n1 && allow_step 2 || return
	for GPID in "$GPID" "$other"; do home_status 0 && has_logged data || return; done
}

test_lingering() {
	as n1 "$ctl" run --linger sh -c 'sleep 987 >/dev/null 2>&1 &' &&
		says_and_fails 'linger has left processes' ctl n1 drain --check
	local status=$?
	on n1 pkill -xf 'sleep 987' && poll 30 ctl n1 drain --check && return $status
}

# checks_with_kernel MODULES: a newer kernel has been installed, with these modules.
checks_with_kernel() {
	on n1 unshare -m sh -c 'mount -t tmpfs none /boot && mount -t tmpfs none /lib/modules && cd /lib/modules &&
		mkdir 99.0-amd64 "$(uname -r)" && touch /boot/vmlinuz-99.0-amd64 /boot/vmlinuz-99.1-amd64.old &&
		echo "$1" >99.0-amd64/modules.dep &&
		echo updates/continuum.ko: >"$(uname -r)/modules.dep" && exec "$0" drain --check' "$ctl" "$1"
}

test_kernel_without_module() {
	[[ $(on n1 uname -r) == *-amd64 ]] || { echo "needs a kernel of Debian"; return 4; }
	GPID=$(as n1 "$ctl" run -d --to n2 sleep 999) &&
		says_and_fails 'not installed for Linux 99.0' checks_with_kernel kernel/fuse.ko: &&
		checks_with_kernel updates/dkms/continuum.ko.xz: && put_down
}

# A job on n2 puts a block on all nodes and ends. Wait until they have noticed, and only $1 are left.
families_are_checked() {
	as n2 "$ctl" run -- "$ctl" put --family --copies 8 /etc/passwd && WATCH=n2 becomes 30 "$1" all_blocks blocks
}

forgets_home() { ctl n3 leave n1; }
has_all_copies() { WATCH=$1 becomes 60 0 all_blocks under; }
others_reboot() {
	local n

	for n in n2 n3; do
		lab reboot $n && sees n2 n3 alive && sees n3 n2 alive && sleep 10 &&
			has_all_copies n2 || return
	done
}

# test_reboot_blocks COMMAND: the job waits on the disk of its home, so no node has it. After COMMAND,
# some do not even know that home.
test_reboot_blocks() {
	local status=0

	needs_disks || return
	OUT=$SHARED/blocks.$count STOP=$SHARED/blocks.$count.stop
	GPID=$(as n1 "$ctl" run -d --pin -- sh -c 'exec >"$0" 2>&1
		name=$(echo PASS | "$2" put --family --copies 8 - 2>/dev/null) && echo ready
		until [ -e "$1" ]; do sleep 0.5; done; "$2" cat "$name"' "$OUT" "$STOP" "$ctl") &&
		says "$OUT" ^ready || return
	on n1 sh -c 'p=$(cat /run/continuum/continuumd.pid) && touch /run/nologin && kill "$p" &&
		while [ -e "/proc/$p" ]; do sleep 0.1; done' && sees n2 n1 left && sees n3 n1 left &&
		"$1" && families_are_checked 2 || status=1
	reboots n1 && booted n2 && booted n3 && home_finds "n1 running" && stop && none_left && return $status
}

is_waiting_on() { [ "$(state "$1")" = waiting ]; }

# A parent on n2 waits for its child while their home is cut off, and gets the child's status later.
test_reboot_parent_waits() {
	local status=0

	start dfork move_outage 1 n2 n2 && says "$OUT" ^forked && lab net n1 cut || return
	sees n2 n1 dead 90 && poll 30 is_waiting_on n2 || status=1
	lab net n1 heal && all_alive && stop && return $status
}

# The job needs no file of its home, so it gets as far as these calls.
test_reboot_fork_waits() {
	local run_options=(--fs host) status=0

	start dfork move_late 1 n2 n2 && says "$OUT" ^moved && lab net n1 cut || return
	sees n2 n1 dead 90 && touch "$(here "$STOP")" && poll 30 is_waiting_on n2 || status=1
	lab net n1 heal && all_alive && stop && return $status
}

# The job is away for a while after the writer has gone.
test_reboot_cut_before_move() {
	needs_disks && step_dirs && as n1 mkfifo "$DIR/pipe" &&
		as n1 sh -c 'setsid sleep 1000 3<>"$0" >/dev/null 2>&1 & echo $! >"$0.pid"' "$DIR/pipe" &&
		reads_pipe pipe '' && move n2 && as n1 sh -c 'kill "$(cat "$0")"' "$DIR/pipe.pid" &&
		move n1 && reboots n1 && allow_step 1 && home_status 135
}

# Each boot gives the first semaphore set the same id.
test_reboot_semaphore_id() {
	local start='import ctypes, os, sys, time; c = ctypes.CDLL(None)' other

	needs_disks && reboots n1 && step_dirs || return
	GPID=$(as n1 "$ctl" run -d -- python3 -c "$start"'
own = c.semget(0, 1, 0o600); c.semctl(own, 0, 16, 7); print("ready", flush=True)
while not os.path.exists(sys.argv[1]): time.sleep(.2)
sys.exit(c.semctl(own, 0, 12) + c.semctl(own, 0, 0))' "$STEP.1") &&
		poll 90 has_logged ready && ctl n1 drain && reboots n1 && [ "$(host n2)" != n1 ] &&
		other=$(as n1 python3 -c "$start; print(c.semget(0, 1, 0o600))") &&
		allow_step 1 && home_status 7 &&
		as n1 python3 -c "$start; sys.exit(c.semctl($other, 0, 12) or c.semctl($other, 0, 0))"
}

# The job has a signal pending, so it ends as soon as it runs.
test_reboot_stays_suspended() {
	needs_disks && home_job n2 && as n1 "$ctl" suspend "$GPID" && as n1 "$ctl" kill -s USR1 "$GPID" &&
		reboots n2 && home_finds "n1 suspended" && home_restarts && poll 60 home_logged "$GPID is restored" &&
		on n1 grep -q '^ShdPnd:.*200$' "/proc/$(field pid)/status" && as n1 "$ctl" resume "$GPID" &&
		home_status 7
}

# Root opens descriptor $1 for a user's job, as with "sudo -u user command >file".
test_reboot_foreign_output() {
	step_dirs && GPID=$(on n1 "$ctl" run -d --pin -- sh -c 'exec setpriv --reuid "$1" --regid nogroup --clear-groups \
		sh -c "echo ready >&$3; until [ -e $2 ]; do sleep 0.5; done; echo more >&$3" '"$1"'>$0/out' \
		"$DIR" "$USER" "$STEP.1" "$1") &&
		says "$DIR/out" ready || return
	local USER=root named="would lose.*may not open again: $DIR/out"

	says_and_fails "$named" ctl n1 drain --check && move n2 && says_and_fails "$named" ctl n1 drain --check &&
		move n1 && restarts_daemon && home_finds "n1 running" && allow_step 1 && home_status 135
}

# No node accepts processes, so the home would fetch a job that it cannot save.
test_check_unsavable_remote() {
	local status=0

	as n1 cp /bin/sleep "$SHARED/srun" && GPID=$(as n1 "$ctl" run -d --to n2 "$SHARED/srun" 1000) &&
		ctl n2 set accept off && ctl n3 set accept off || return
	poll 30 says_and_fails 'no checkpoint can be made: it runs srun' ctl n1 drain --check || status=1
	ctl n2 set accept on && ctl n3 set accept on && put_down && return $status
}

# works_in DIRECTORY [OPTION...]: start a job there that ends with 7 at step 1.
works_in() {
	GPID=$(as n1 sh -c 'cd "$0" && exec "$@"' "$1" "$ctl" run -d "${@:2}" -- sh -c 'echo ready
		until [ -e "$0.1" ]; do sleep 0.2; done; : >file && exit 7' "$STEP") && poll 60 has_logged ready
}

# test_check_working_directory OPTION...: the stop saves the user's directory in /tmp, but not root's.
test_check_working_directory() {
	local own=/tmp/own.$count other=/tmp/other.$count

	needs_disks && step_dirs && on n1 mkdir -m 777 "$other" && works_in "$other" "$@" &&
		says_and_fails "would lose.*$other" ctl n1 drain --check && put_down &&
		as n1 sh -c 'mkdir "$0" && touch -d yesterday "$0"' "$own" && works_in "$own" "$@" &&
		ctl n1 drain --check && reboots n1 && allow_step 1 && home_status 7
}

test_check_unreadable_program() {
	step_dirs && on n1 install -m 711 /bin/sleep "$DIR/hidden" && GPID=$(as n1 "$ctl" run -d --pin "$DIR/hidden" 1000) &&
		says_and_fails 'would lose.*may not read: hidden' ctl n1 drain --check && put_down
}

# The job has half a datagram in a socket until three checkpoints have failed.
test_reboot_passing_obstacle() {
	start_python 'a = s.socket(s.AF_INET, s.SOCK_DGRAM); a.connect(("127.0.0.1", 9)); a.send(b"x", s.MSG_MORE)
print("ready", file=open(sys.argv[1], "w"), flush=True)
while not os.path.exists(sys.argv[1] + ".go"): time.sleep(.02)
a.close()' && as n1 "$ctl" set "$GPID" pin on || return
	on n1 sh -c 'tail -n 0 -f /var/log/continuum/continuumd.log | { grep -m 3 "half a datagram"; : >"$0"; }' "$OUT.go" &
	restarts_daemon && home_logged "$GPID is saved" && home_finds "n1 running" && put_down && wait $!
}

# fakeroot talks to its daemon through two message queues, under a semaphore with SEM_UNDO.
test_reboot_fakeroot() {
	command -v fakeroot-sysv || { echo "needs fakeroot"; return 4; }
	needs_disks || return
	step_dirs && GPID=$(as n1 "$ctl" run -d -- fakeroot-sysv bash -c 'cd "$1" && touch file &&
		chown 5:6 file && echo ready && until [ -e "$0.1" ]; do sleep 0.2; done &&
		[ "$(stat -c %u:%g file)" = 5:6 ] && exit 7' "$STEP" "$DIR") && poll 90 has_logged ready &&
		reboots n1 && home_finds 'n1 running' && reboots n1 && allow_step 1 && home_status 7
}

# before_daemon SCRIPT COMMAND...: n1 runs the script if it boots during the command.
before_daemon() {
	on n1 sh -c 'echo "rm \$0; $0" >/var/lib/continuum/lab-boot; sync' "$1" && "${@:2}"
}

test_late_tmp() {
	needs_disks && step_dirs && GPID=$(as n1 "$ctl" run -d --pin -- sh -c 'echo data >"$1"; echo ready
		until [ -e "$0.2" ]; do sleep 0.2; done; grep data "$1" && exit 7' "$STEP" "/tmp/late.$count") &&
		poll 60 has_logged ready && before_daemon 'continuumd --hold-locks; mount -t tmpfs tmp /tmp' reboots n1 &&
		allow_step 2 && home_status 7 && on n1 umount -l /tmp
}

# waits_in_directory DIRECTORY [OPTION...]: start a job there that reads the file "b" at step 2.
waits_in_directory() {
	GPID=$(as n1 sh -c 'cd "$0" && echo data >b && exec "$@"' "$1" "$ctl" run -d "${@:2}" -- sh -c 'echo ready
		until [ -e "$0.2" ]; do sleep 0.2; done; cat b | wc -l' "$STEP") && poll 60 has_logged ready
}

# Only systemd takes all mounts from files, so n1 pretends to have it.
checks_as_with_systemd() {
	on n1 sh -c 'mkdir -p /run/systemd/system; "$0" drain --check; s=$?; rmdir /run/systemd/system; exit $s' "$ctl"
}

test_manual_mount() {
	needs_disks && step_dirs && on n1 sh -c 'truncate -s 8M $0.disk && mkfs.ext4 -q $0.disk && modprobe loop &&
		mount -o loop $0.disk $0 && install -d -o $1 $0/work' "$DIR" "$USER" &&
		waits_in_directory "$DIR/work" && says_and_fails "does not mount.*$DIR" checks_as_with_systemd &&
		move n2 && says_and_fails "does not mount.*$DIR" checks_as_with_systemd || return
	on n1 sh -c 'printf "none %s ext4 lab\n" /local $0 >>/etc/fstab' "$DIR" && checks_as_with_systemd &&
		on n1 sed -i '/ lab$/d' /etc/fstab && reboots n1 && allow_step 2 && home_status 135
}

# The job has a lock too, which must not hide the mount.
test_bind_mount() {
	local status=0

	needs_disks && step_dirs && on n1 sh -c 'mkdir $0.bound && mount --bind $0 $0.bound &&
		echo "none /local ext4 lab" >>/etc/fstab' "$DIR" || return
	GPID=$(as n1 env -C "$DIR.bound" "$ctl" run -d flock lock sh -c 'echo ready; exec sleep 999') &&
		poll 60 has_logged ready && says_and_fails "does not mount.*$DIR.bound" checks_as_with_systemd &&
		put_down || status=1
	on n1 sed -i '/ lab$/d' /etc/fstab && poll 20 on n1 umount "$DIR.bound" && return $status
}

mounts_disk() { on n1 sh -c 'modprobe loop; mount -o loop $0.disk $0 && chown $1 $0' "$DIR" "$USER"; }

# The job works in the mount point itself, which is still there after the boot.
works_in_mount_point() {
	needs_disks && step_dirs && on n1 sh -c 'truncate -s 8M $0.disk && mkfs.ext4 -q $0.disk' "$DIR" &&
		mounts_disk && waits_in_directory "$DIR" "$@"
}

awaits_mount() {
	poll 120 on n1 sh -c "tail -n 1 /var/log/continuum/continuumd.log | grep '$GPID stays saved until'"
}

test_bare_mount() {
	works_in_mount_point --pin && reboots n1 && allow_step 2 && awaits_mount &&
		home_logged "$DIR, which is not mounted" && reboots n1 && awaits_mount &&
		mounts_disk && home_status 0 && has_logged 1
}

test_down_with_saved_job() {
	works_in_mount_point --pin && reboots n1 && allow_step 2 && awaits_mount && home_cycles : &&
		awaits_mount && mounts_disk && home_status 0 && has_logged 1
}

# "down" comes while the home tries again to restore the job.
test_down_during_restore() {
	local hook=/tmp/hook.$count down status=0

	works_in_mount_point --pin && reboots n1 && allow_step 2 && awaits_mount && holds_up_ctl restore || return
	poll 60 on n1 test -e "$hook/once" || status=1
	on n1 umount -l "$ctl"
	ctl n1 down --keep &
	down=$!
	sleep 5
	on n1 touch "$hook/on" && wait $down && poll 30 fails on n1 pgrep continuum-park || status=1
	goes_up n1 && all_alive && [ $status = 0 ] && mounts_disk && home_status 0 && has_logged 1
}

# A stop of the service leaves a job with a lock running. The reboot begins while it saves another.
test_reboot_during_stop() {
	local hook=/tmp/hook.$count JOBS=() status=0

	needs_disks && step_dirs && increments flock a 2 --pin && home_counter --pin &&
		holds_up_ctl checkpoint 'touch /run/nologin' || return
	on n1 touch "$hook/on" && home_stops || status=1
	on n1 sh -c 'rm -f /run/nologin; umount -l $0; test -e "/var/lib/continuum/parked/$1"' "$ctl" "${JOBS[0]#*.}" ||
		status=1
	goes_up n1 && all_alive && [ $status = 0 ] && home_finds "n1 running" && home_ends &&
		GPID=${JOBS[0]} && allow_step 2 && home_status 0
}

# The boot leaves less room, as an upgrade does that makes /tmp a tmpfs. Root gets the file and the job back.
test_small_tmpfs() {
	local state=/var/lib/continuum file=/dev/shm/large.$count kept

	needs_disks && step_dirs && GPID=$(as n1 "$ctl" run -d --pin -- sh -c 'seq 600000 >"$1"; echo ready
		until [ -e "$0.2" ]; do sleep 0.2; done; seq 600000 | cmp - "$1" && exit 7' "$STEP" "$file") &&
		poll 60 has_logged ready && before_daemon 'mount -o remount,size=1M /dev/shm' reboots n1 &&
		home_status 125 && on n1 mount -o remount,size=50% /dev/shm &&
		kept=$(on n1 sed -n 's/.*make room, move \(.*\) into.*/\1/p' /var/log/continuum/continuumd.log) &&
		on n1 mv "$kept" $state/temporary && home_restarts && allow_step 2 &&
		ctl n1 restore -d --keep-output "$state/$GPID.checkpoint" && home_status 7
}

# As after a rollback of the package, which is then installed again.
test_saved_by_later_release() {
	local image

	home_counter --pin && image=/var/lib/continuum/parked/${GPID#*.} && home_stops &&
		on n1 sh -c 'cp $0 /tmp/image && zstd -qdc /tmp/image >$0 &&
			printf "\11" | dd of=$0 bs=1 seek=8 conv=notrunc' "$image" &&
		goes_up n1 && all_alive && awaits_mount && home_logged "$GPID stays saved.*later release" && home_stops &&
		on n1 sh -c 'cat /tmp/image >$0; rm /tmp/image' "$image" && goes_up n1 && all_alive &&
		home_finds "n1 running" && home_ends
}

test_bare_mount_given_up() {
	works_in_mount_point --pin && reboots n1 && awaits_mount && as n1 "$ctl" recover "$GPID" &&
		home_status 125 && mounts_disk && poll 60 home_logged "$GPID is not restored"
}

# As cp does for a read-only file. Without the view, the open file stays at home.
test_reboot_read_only_output() {
	needs_disks && step_dirs &&
		GPID=$(as n1 "$ctl" run -d --fs host -- sh -c "umask 222; exec >$DIR/out; $steps" "$STEP") &&
		has_lines "$DIR/out" 1 && move n2 && ctl n1 drain --check && reboots n1 && allow_step 2 &&
		allow_step 3 && home_status 7 && has_lines "$DIR/out" '1 2 3'
}

# Each mount of FAT gives the files other inode numbers.
test_file_on_fat() {
	local mount

	[ -x /sbin/mkfs.vfat ] || { echo "install dosfstools"; return 4; }
	needs_disks && step_dirs && mount="modprobe -a loop vfat nls_cp437 nls_ascii; mount -o loop,uid=$(as n1 id -u) $DIR.disk $DIR" &&
		on n1 sh -c "truncate -s 8M $DIR.disk && /sbin/mkfs.vfat $DIR.disk && $mount && cd $DIR && touch a b c d" &&
		GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c "exec >$DIR/out; $steps" "$STEP") && has_lines "$DIR/out" 1 &&
		before_daemon "$mount" reboots n1 && allow_step 2 && allow_step 3 && home_status 7 &&
		has_lines "$DIR/out" '1 2 3'
}

# sshfs numbers files in the order of their lookups. The second job's file is replaced in the boot.
test_file_on_sshfs() {
	local server=/usr/lib/openssh/sftp-server mount kept

	command -v sshfs >/dev/null && [ -x $server ] || { echo "install sshfs and its server"; return 4; }
	needs_disks && step_dirs && mount="sshfs -o 'allow_other,ssh_command=sh -c $server' x:$DIR.real $DIR" &&
		on n1 sh -c "modprobe fuse; mkdir -m 777 $DIR.real && $mount && cd $DIR && touch a b c d &&
			install -m 666 /dev/null out && install -m 666 /dev/null other" &&
		kept=$(as n1 "$ctl" run -d --to n2 -- sh -c "exec >$DIR/out; $steps" "$STEP") &&
		GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c "exec >$DIR/other; $steps" "$STEP") &&
		has_lines "$DIR/out" 1 && has_lines "$DIR/other" 1 &&
		before_daemon "cd $DIR.real; rm other; echo new >other; chmod 666 other; cd; modprobe fuse; $mount" \
			reboots n1 && allow_step 2 && allow_step 3 && GPID=$kept home_status 7 &&
		has_lines "$DIR/out" '1 2 3' && home_status 7 && has_lines "$DIR/other" new &&
		poll 30 on n1 umount "$DIR"
}

# bindfs counts entries. The first job only reads its directory. The second removes what it has read.
test_listing_on_fuse_in_reboot() {
	local mount reads

	command -v bindfs >/dev/null || { echo "bindfs is not installed"; return 4; }
	needs_disks && step_dirs && mount="modprobe fuse; bindfs $DIR.real $DIR" &&
		on n1 sh -c "install -d -o $USER $DIR.real $DIR.real/a $DIR.real/b && $mount" &&
		as n1 sh -c 'cd $0/a; touch $(seq -f %0200g 300)' "$DIR.real" && on n1 ln -s b "$DIR.real/b.real" &&
		reads=$(as n1 "$ctl" run -d --to n2 -- perl -e '$| = 1; opendir D, $ARGV[0]; @all = scalar readdir D;
			print "ready\n"; sleep 1 until -e "$ARGV[1].2"; @seen{@all, readdir D} = ();
			exit(keys %seen == 302 ? 7 : 1)' "$DIR/a" "$STEP") && GPID=$reads poll 90 has_logged ready &&
		DIR=$DIR/b lists_on_fuse n2 && before_daemon "$mount" reboots n1 && allow_step 2 &&
		GPID=$reads home_status 7 && home_status 1 && has_logged '.*Input/output error.*' &&
		poll 30 on n1 umount "$DIR"
}

# test_bare_restore OPTION...
test_bare_restore() {
	works_in_mount_point "$@" && keep && put_down && poll 30 on n1 umount "$DIR" &&
		refused n1 "$DIR, which is not mounted" "$IMAGE" &&
		mounts_disk && bring_back n1 && allow_step 2 && home_status 0 && has_logged 1
}

# test_soft_reboot STATUS OPTION...: a soft reboot of systemd empties /tmp, but the kernel stays up.
test_soft_reboot() {
	step_dirs && GPID=$(as n1 "$ctl" run -d "${@:2}" -- sh -c 'echo data >"$1"; echo ready
		until [ -e "$0.2" ]; do sleep 0.2; done; cat "$1" | cat' "$STEP" "/tmp/soft.$count") &&
		poll 60 has_logged ready && stops_as_for_shutdown && on n1 rm "/tmp/soft.$count" &&
		on n1 continuumd --hold-locks
	local status=$?
	goes_up n1 && all_alive && [ $status = 0 ] && allow_step 2 && home_status "$1" && has_logged data
}

# The shutdown is called off. A file that its user has removed meanwhile stays removed.
test_cancelled_shutdown() {
	step_dirs && GPID=$(as n1 "$ctl" run -d --pin -- sh -c 'echo data >"$1"; echo ready
		until [ -e "$0.2" ]; do sleep 0.2; done; [ -e "$1" ] || exit 7' "$STEP" "/tmp/gone.$count") &&
		poll 60 has_logged ready && stops_as_for_shutdown && as n1 rm "/tmp/gone.$count"
	local status=$?
	goes_up n1 && all_alive && [ $status = 0 ] && allow_step 2 && home_status 7
}

# A second instance empties the pid file of the saved job, and then finds it locked.
test_second_instance() {
	local lock='exec 9>"$1"; flock -n 9 || exit; echo $$ >&9; echo ready'

	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c "$lock; ${steps:?}" "$STEP" "$DIR/pid") &&
		poll 60 has_logged ready && stops_as_for_shutdown && fails as n1 sh -c "$lock" - "$DIR/pid"
	local status=$?
	goes_up n1 && all_alive && [ $status = 0 ] && allow_step 2 && allow_step 3 && home_status 7
}

# A program writes to the job's mapped file in the boot, before anything can hold it up.
test_mapped_written_in_boot() {
	needs_disks && keeps_mapping_dirty &&
		before_daemon "printf h | dd of=$DIR/f bs=1 seek=1 conv=notrunc" reboots n1 &&
		home_status 135 && on n1 grep '^.h' "$DIR/f"
}

keeps_mapping_dirty() {
	step_dirs && as n1 sh -c 'echo .. >$0' "$DIR/f" &&
		GPID=$(as n1 "$ctl" run -d --to n2 -- python3 -Suc "import mmap, os, time
m = mmap.mmap(os.open('$DIR/f', os.O_RDWR), 0); print('ready')
while not os.path.exists('$STEP.1'): m[0] = 106; time.sleep(.1)") && poll 120 has_logged ready
}

# The same while continuumd is stopped. A restart without such a writer costs nothing.
test_mapped_written_in_restart() {
	keeps_mapping_dirty && home_restarts && allow_step 1 && home_status 0 && on n1 grep '^j' "$DIR/f" &&
		rm "$(here "$STEP.1")" && keeps_mapping_dirty && home_stops &&
		as n1 sh -c 'printf h | dd of=$0 bs=1 seek=1 conv=notrunc' "$DIR/f"
	local status=$?
	ctl n1 up && all_alive && [ $status = 0 ] && allow_step 1 && home_status 135 && on n1 grep '^.h' "$DIR/f"
}

reboot_tests() {
	add - "drain --check: a remote job that its home cannot save" test_check_unsavable_remote
	add slow "reboot: a mapped and locked file in /tmp survives" test_reboot_tmp_file
	add slow "reboot: a mapped file in /tmp survives a crash" test_reboot_tmp_file_crash
	add slow "reboot: a mapping on an overlay stays on its host" test_reboot_overlay_mapping
	add slow "reboot: a file in /tmp is saved with a parked job" test_reboot_tmp_file_parked
	add slow "reboot: an open file that has had a second name" test_reboot_after_link
	add slow "reboot: removed and replaced files survive" test_reboot_removed_files
	add slow "reboot: a file with many descriptors counts once" test_reboot_many_descriptors
	add slow "reboot: SQLite, a renamed directory and an update" test_reboot_everyday_files
	add slow "reboot: unread inputs in /tmp survive" test_reboot_inputs_in_tmp
	add slow "reboot: an input in /tmp whose time does not show the job's read" test_reboot_input_read_before
	add slow "reboot: an input in /tmp that is not read yet comes back, or is missed loudly" test_reboot_unread_input
	add slow "reboot: markers, links and directories of root in /tmp" test_reboot_lived_in_tmp
	add debug "reboot: lookups and listings miss a file of an earlier boot" test_reboot_missed_lookups
	add slow "reboot: another program appends to an open file in /tmp first" test_reboot_shared_log
	add slow "reboot: the working directory is renamed after the boot" test_reboot_later_rename
	add slow "reboot: temporary files with odd permissions" test_reboot_odd_modes
	add slow "reboot: temporary files keep set-ID bits and reserved room" test_reboot_set_id_and_room
	add slow "reboot: temporary files keep their extended attributes" test_reboot_attributes
	add slow "reboot: closed temporary files survive, or are named" test_reboot_closed_files
	add slow "reboot: the clock was set back" test_reboot_clock_set_back
	add slow "reboot: links and named pipes in /tmp survive" test_reboot_links
	add slow "reboot: the file of a closed socket in /tmp survives" test_reboot_socket_files
	add slow "reboot: a job with a lock stays, and keeps it" test_reboot_with_lock
	add slow "reboot: a lock that is taken after the drain" test_reboot_late_lock
	add slow "reboot: drain --check knows what a checkpoint keeps" test_reboot_saved_whole
	add slow "reboot: a drained server goes on listening" test_reboot_drained \
		's = socket.create_server(("", 0))' 'c = socket.create_connection(s.getsockname()); s.accept()'
	add slow "reboot: temporary directories keep their times" test_reboot_directory_times
	add slow "reboot: a temporary tree of 40 levels" test_reboot_deep_tree
	add slow "reboot: a job with a busy watch is saved, and cannot succeed" test_reboot_missed_events
	add slow "reboot: a suspended job with a busy watch is saved" test_reboot_missed_events suspend
	add slow "reboot: a drained job keeps its watch" test_reboot_drained \
		'import ctypes; c = ctypes.CDLL(None); w = c.inotify_init(); c.inotify_add_watch(w, b".", 256)' \
		'open("new", "w"); assert b"new" in os.read(w, 999)'
	add slow "reboot: a drained job keeps a temporary file with two names" test_reboot_drained \
		'import tempfile; os.chdir(tempfile.mkdtemp()); f = open("a", "w+"); os.link("a", "b")' \
		'print(1, file=f, flush=True); assert open("b").read() == "1\n"'
	add slow "reboot: a drained job keeps its named pipe" test_reboot_drained \
		'os.mkfifo("p"); p = os.open("p", os.O_RDWR); os.write(p, b"x")' 'assert os.read(p, 9) == b"x"'
	add slow "reboot: a drained job's input is cut, not ended" test_reboot_cut_input
	add slow "reboot: a saved job's input is cut" test_reboot_ended_input
	add slow "reboot: the writer of a named pipe goes before its reader is saved" test_reboot_cut_writer
	add slow "reboot: a saved job's output is cut" test_reboot_cut_output
	add slow "reboot: an open temporary file has lost its first name" test_reboot_first_name_gone
	add slow "reboot: tar is about to make a symbolic link in /tmp" test_reboot_placeholder
	add slow "reboot: temporary files keep their numbers through two" test_reboot_twice
	add slow "reboot: no job gets the lock of a saved job" test_reboot_lock_waiters
	add slow,debug "reboot: no other program gets the lock of a saved job" test_saved_locks_exclude_programs
	add slow "reboot: a node without seeds finds the cluster again" test_rejoin
	add slow "reboot: temporary files outlast a boot without continuumd" test_boot_without_daemon
	add slow "reboot: the guard of 600 locks has two threads" test_many_saved_locks
	add slow "reboot: a guard follows no link of another user" test_saved_lock_behind_link daemon
	add slow "reboot: nor one of its own user" test_saved_lock_behind_link "$USER"
	add slow "reboot: a job has many locks under many descriptors" test_locks_of_many_descriptors
	add slow "reboot: a guard follows a renamed file" test_saved_lock_renamed flock
	add slow "reboot: the same with a lock of fcntl" test_saved_lock_renamed posix
	add slow "reboot: a job whose lock was taken in the boot is not restored" test_saved_lock_taken_in_boot
	add slow "reboot: an SQLite transaction and a lock in /tmp go on" test_reboot_in_transaction
	add slow "reboot: a lock file in /tmp brings its job home" test_lock_file_in_tmp
	add slow "reboot: saved jobs find each other, and their old lock files" test_reboot_pid_files
	add slow "reboot: a file in /tmp that is open three times" test_reboot_open_twice
	add slow "reboot: a tree in /tmp comes back whole" test_reboot_whole_tree
	add slow "reboot: the tree around a job's directory comes back" test_reboot_tree_above
	add slow "reboot: a listing in /tmp is right, or fails" test_reboot_listing
	add slow "reboot: drain --check knows which open directories come back" test_reboot_open_directory
	add slow "reboot: a job with a socket leaves if it cannot be saved" test_reboot_retained_in_vain
	add slow "reboot: large temporary files survive" test_reboot_large_files
	add slow "reboot: the loss of temporary files from earlier nodes is reported" test_reboot_earlier_files
	add slow "reboot: a job that reads a lost input does not succeed" test_reboot_lost_input
	add slow "reboot: a removed working directory stays removed" test_reboot_removed_directory
	add -    "reboot: drain --check notices another machine id" test_check_machine_id
	add - "drain --check: the host name has changed" test_check_name
	add slow "reboot: a file server is stopped" test_reboot_stopped_server
	add slow "reboot: locks are kept after a forced drain" test_reboot_after_forced_drain
	add slow "reboot: drain --check adds up the memory of the jobs" test_check_adds_memory
	add slow "reboot: a connection that is lost does not end as usual" test_reboot_resets
	add slow "reboot: no job takes the port of a saved one" test_reboot_taken_port
	add slow "reboot: a lock is fetched when the saved jobs have made room" test_reboot_fetch_in_turn
	add slow "reboot: clients wait for their saved server" test_reboot_clients
	add slow "reboot: ps shows a job that waits for a saved server" test_reboot_client_is_shown
	add slow "reboot: a worker that has lost a mapping ends its job" test_reboot_lost_mapping
	add slow "reboot: a pool of workers with semaphores" test_reboot_semaphores
	add -    "reboot: files of the host move on" test_reboot_host_files
	add -    "reboot: drain names what cannot be saved to disk" test_reboot_unsaved
	add slow "reboot: guests with nowhere to go are saved at home" test_reboot_guests
	add -    "reboot: root's job is restored without allow_root" configured n1 'allow_root = no' roots_job_survives
	add -    "reboot: a checkpoint is restored on a node that accepts nothing" \
		configured n1 $'allow_root = no\naccept = no' restores_at_home
	add slow "reboot: a job starts another while its home stops" test_reboot_driver
	add slow "reboot: jobs that a job starts before and after it" test_reboot_nested
	add slow "reboot: a job restores another after it" test_reboot_nested_restore
	add -    "reboot: a job reads a log, and writes below log_dir" test_reboot_near_logs
	add -    "reboot: an error in continuum.conf" test_reboot_bad_configuration
	add slow "reboot: drain --check knows of the last copies of blocks" test_reboot_last_copies
	add slow "reboot: the same for a job's blocks, and for single copies" test_reboot_only_copies
	add -    "reboot: continuum-sh waits while continuumd restarts" test_shell_during_restart
	add -    "reboot: continuum-sh repeats a request that continuumd has not read" test_shell_request_unread
	add slow "reboot: a make with continuum-sh goes on after a reboot of its home" test_reboot_during_make
	add -    "reboot: a queue says that its node is down" test_queue_absent_node
	add slow "reboot: job_memory_max does not begin to apply at home" test_reboot_beyond_limit
	add -    "reboot: drain --check knows that a job fits nowhere" test_check_makes_trial
	add slow "reboot: a suspended guest goes home" test_reboot_suspended_guest
	add slow "reboot: the home stops while its job is on the way there" test_reboot_during_return
	add slow "reboot: a guest's migration fails after the drain" test_reboot_stranded_guest
	add slow "reboot: a home saves more jobs than its memory holds" test_reboot_guests_in_turn
	add slow "reboot: root has restored a user's job" test_reboot_restored_by_root
	add slow "reboot: temporary files from before a restore survive" test_reboot_after_restore
	add -    "reboot: drain names what a job has left behind" test_lingering
	add -    "reboot: drain finds that the next kernel lacks the module" test_kernel_without_module
	add slow "reboot: the blocks of a parked job survive" test_reboot_blocks forgets_home
	add slow "reboot: they also survive the reboots of all other nodes" test_reboot_blocks others_reboot
	add slow "reboot: a parent waits through an outage" test_reboot_parent_waits
	add slow "reboot: a fork waits through an outage" test_reboot_fork_waits
	add slow "reboot: a job comes home after its named pipe was cut" test_reboot_cut_before_move
	add slow "reboot: another program makes semaphores while the job is away" test_reboot_semaphore_id
	add slow "reboot: a drained job keeps its unused System V memory" test_reboot_drained \
		'import ctypes; c = ctypes.CDLL(None); m = c.shmget(0, 1, 0o600)' 'assert not c.shmctl(m, 0, 0)'
	add slow "reboot: a drained job keeps its System V key" test_reboot_drained \
		'import ctypes; c = ctypes.CDLL(None); s = c.semget(77, 1, 0o1600); c.semctl(s, 0, 16, 5)' \
		'assert c.semctl(s, 0, 12) == 5 and not c.semctl(s, 0, 0)'
	add slow "reboot: a suspended job does not run on its way" test_reboot_stays_suspended
	add slow "reboot: output that the job may not open again is not lost in silence" test_reboot_foreign_output 1
	add slow "reboot: errors that the job may not open again are not lost in silence" test_reboot_foreign_output 2
	add - "reboot: drain names a program that may only be executed" test_check_unreadable_program
	add slow "reboot: drain names a working directory that is not saved" test_check_working_directory --pin
	add slow "reboot: drain names the working directory of a remote job" test_check_working_directory --to n2
	add slow "reboot: an obstacle to the saving passes" test_reboot_passing_obstacle
	add slow "reboot: a job under fakeroot" test_reboot_fakeroot
	add slow "reboot: /tmp is mounted after the early service" test_late_tmp
	add slow "reboot: a file system that was mounted by hand" test_manual_mount
	add -    "reboot: a bind mount that was made by hand" test_bind_mount
	add slow "reboot: a saved job waits for its mount" test_bare_mount
	add slow "reboot: down works while a job stays saved" test_down_with_saved_job
	add slow "reboot: down waits for an attempt to restore a saved job" test_down_during_restore
	add slow "reboot: a job that has missed a file comes home after another" test_missed_and_returned
	add slow "reboot: a crash loses the position in a shared input" test_crash_shared_input
	add slow "reboot: that does not harm a job that never reads it" test_crash_unread_input true
	add slow "reboot: nor one that comes home with that input" test_crash_unread_input returns_home
	add slow "reboot: unless it reads that input there" test_crash_input_read_at_home true
	add slow "reboot: a checkpoint does not forget that position's loss" test_crash_input_read_at_home is_restored
	add slow "reboot: nor one whose input nobody shares" test_crash_own_input
	add slow "reboot: a crash takes a lock file that the job has open" test_crash_lock_file
	add slow "reboot: a lost named pipe does not poll as its end" test_crash_polled_pipe
	add slow "reboot: the job ends meanwhile, and its temporary file is lost" test_ends_without_its_file
	add slow "reboot: it begins while the service stops" test_reboot_during_stop
	add slow "reboot: temporary files no longer fit" test_small_tmpfs
	add slow "reboot: a checkpoint of a later release stays saved" test_saved_by_later_release
	add slow "reboot: an output that was made read-only" test_reboot_read_only_output
	add slow "reboot: an open file on FAT" test_file_on_fat
	add slow "reboot: an open file on sshfs" test_file_on_sshfs
	add slow "reboot: a listing on FUSE is right, or fails" test_listing_on_fuse_in_reboot
	add slow "reboot: recover gives up a job that waits for its mount" test_bare_mount_given_up
	add - "reboot: a restore refuses a bare mount point" test_bare_restore --pin
	add - "reboot: the same with a checkpoint from a host" test_bare_restore --to n2
	add -    "reboot: a soft reboot removes a remote job's temporary file" test_soft_reboot 135 --to n2
	add -    "reboot: a saved job gets its temporary file back after a soft reboot" test_soft_reboot 0 --pin
	add -    "reboot: a shutdown is called off" test_cancelled_shutdown
	add -    "reboot: a second instance empties a saved job's pid file" test_second_instance
	add slow "reboot: a mapped file is written before continuumd starts" test_mapped_written_in_boot
	add -    "reboot: a mapped file is written while continuumd is stopped" test_mapped_written_in_restart
}
