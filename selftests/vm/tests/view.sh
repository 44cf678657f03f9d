# SPDX-License-Identifier: GPL-2.0
#
# The view: a job has the files of its home node, wherever it runs.

# view_step N: the path operations of step N have taken effect on n1, with the right owner.
view_step() {
	on n1 sh -c 'cd "$0" && touch go.$1 && i=0 && while [ ! -e done.$1 ]; do
			i=$((i + 1)); [ $i -lt "$3" ] && ! grep -s Error said || { cat said; echo "step $1: not done"; exit 1; }
			sleep 1; done
		[ "$(cat kept.$1)" = "text $1" ] && [ "$(stat -c %U:%a:%h:%i kept.$1)" = "$2:640:2:$(cat ino.$1)" ] &&
			[ "$(readlink sub.$1/link)" = ../kept.$1 ] && [ ! -e victim.$1 ] && [ -z "$(ls roots)" ] ||
			{ echo "step $1:"; ls -li; cat said; exit 1; }' \
		"$dir" "$1" "$USER" $((200 * SLOW))
}

# The directory exists only on n1.
test_view_paths() {
	local n dir=/var/tmp/view.$count names=300	# more than fit into one reply

	on n1 sh -c 'umask 022 && mkdir -m 777 "$0" && mkdir "$0/roots" && cd "$0" && touch secret && chmod 600 secret &&
		printf "#!/bin/sh\nread -r line <kept.\$1; echo \"\$line \$(id -u)\"\n" >tool && chmod 755 tool &&
		touch victim.1 victim.2 victim.3 && mkdir -m 777 many.1 many.2 many.3 && touch many.1/one &&
		cd many.2 && seq -f "%0255g" "$1" | xargs touch' "$dir" $names || return
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec python3 "$1" "$0" >"$0/said" 2>&1' \
		"$dir" "$top/selftests/vm/guest/view_paths.py") || return
	NODE=n1 says "$dir/said" '^ready' || return
	move n2 && view_step 1 && move "${NODES[-1]}" && view_step 2 && move n1 && view_step 3 || return
	as n1 "$ctl" wait "$GPID" || { on n1 cat "$dir/said"; return 1; }
	for n in "${NODES[@]:1}"; do fails on "$n" test -e "$dir" || return; done
	[ "$(on n1 xargs -a "$dir/log")" = "1 2 3" ] || { on n1 cat "$dir/log"; return 1; }
}

# locked_at_home DIRECTORY locked|free: check both locks from a program on the home node.
locked_at_home() {
	on n1 python3 -c 'import fcntl, os, sys
os.chdir(sys.argv[1])
def free(name, lock):
    with open(name, "r+") as f:
        try: lock(f, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError: return False
        return True
got = free("whole", fcntl.flock), free("part", fcntl.lockf)
print("free at home:", got)
sys.exit(got != (False, False) if sys.argv[2] == "locked" else got != (True, True))' "$1" "$2"
}

# A lock stays held on the home node when remote children that share the file exit, until unlocked.
test_view_locks() {
	local dir=/var/tmp/view.$count

	on n1 mkdir -m 777 "$dir" || return
	GPID=$(as n1 "$ctl" run -d -- python3 -c 'import fcntl, os, subprocess, sys, time
os.chdir(sys.argv[1])
print("ready", file=open("ready", "w"))
while not os.path.exists("go"): time.sleep(.1)
with open("whole", "w") as f, open("part", "w+") as g, open("part", "r+") as h:
    subprocess.run(["flock", "-n", str(f.fileno())], pass_fds=[f.fileno()], check=True)
    fcntl.lockf(g, fcntl.LOCK_EX | fcntl.LOCK_NB, 10, 5)
    subprocess.run(["true"], pass_fds=[f.fileno(), g.fileno()], check=True)
    print("locked", file=open("locked", "w"))
    while not os.path.exists("next"): time.sleep(.1)
    fcntl.flock(f, fcntl.LOCK_UN)
    fcntl.lockf(h, fcntl.LOCK_UN, 10, 5)	# through the other opening
    print("free", file=open("free", "w"))
    while not os.path.exists("end"): time.sleep(.1)' "$dir") || return
	NODE=n1 says "$dir/ready" ready && move n2 && on n1 touch "$dir/go" || return
	NODE=n1 says "$dir/locked" locked && locked_at_home "$dir" locked && on n1 touch "$dir/next" &&
		NODE=n1 says "$dir/free" free && locked_at_home "$dir" free && on n1 touch "$dir/end" &&
		as n1 "$ctl" wait "$GPID"
}

# view_job DIRECTORY COMMAND...: start COMMAND in a new directory that only n1 has. Sets GPID, and
# OUT to its output in the shared directory.
view_job() {
	OUT=$SHARED/view.$count.out
	as n1 mkdir -p "$1" &&
		GPID=$(as n1 sh -c 'cd "$1" && out=$2 && shift 2 && exec "$0" run -d -- sh -c "exec \"\$@\" >$out 2>&1" sh "$@"' \
			"$ctl" "$1" "$OUT" "${@:2}")
}

# view_ends [STATUS]: the job exits with this status.
view_ends() {
	local status=0

	as n1 "$ctl" wait "$GPID" || status=$?
	[ $status = "${1:-0}" ] || { echo "exit status $status:"; cat "$(here "$OUT")"; return 1; }
}

step_done() { [ -e "$(here "$1")" ] || grep -q Error "$(here "$OUT")"; }

# Every kind of file is acquired on each node, and is the same on the following ones. Programs at
# home find the locks taken throughout.
test_view_state() {
	local dir=$1/view.$count control=$SHARED/view.$count step=0 n

	view_job "$dir" python3 "$top/selftests/vm/guest/view_state.py" "$dir" "$control" && says "$OUT" ^ready || return
	for n in "${@:2}"; do
		[ "$n" != last ] || n=${NODES[-1]}
		[ "$(host)" = "$n" ] || move "$n" || return
		step=$((step + 1))
		touch "$(here "$control.go.$step")"
		poll 90 step_done "$control.done.$step" && [ -e "$(here "$control.done.$step")" ] ||
			{ echo "step $step on $n:"; cat "$(here "$OUT")"; return 1; }
		[ "$(on n1 grep -c WRITE /proc/locks)" -ge $((3 * step)) ] || { on n1 cat /proc/locks; return 1; }
	done
	touch "$(here "$control.end")"
	view_ends && [ "$(on n1 od -An -tu1 -j5000 -N1 "$dir/mapped.1")" -eq $step ] &&
		as n1 flock -n "$dir/locks.1.flock" true && ! on n1 grep OFDLCK /proc/locks &&
		on n1 sh -c 'rm -r "$0" /dev/shm/view.*' "$dir"
}

test_view_overlay() { on n1 mkdir -p -m 777 /srv/view && test_view_state /srv/view "$@"; }
test_view_disk() { needs_disks && test_view_state /local "$@"; }

# A job that was moved before it opened anything leaves its temporary files and results at home.
test_view_sort() {
	local dir=/tmp/view.$count

	view_job "$dir" sh -c '(seq 60000; echo ready >&2; until [ -e go ]; do sleep 0.2; done) | sort -nr -S 100K >result' &&
		says "$OUT" ^ready && move n2 && on n1 touch "$dir/go" && view_ends &&
		on n1 sh -c 'seq 60000 -1 1 | cmp - "$0/result"' "$dir" && fails on n2 test -e "$dir"
}

# A job has a database in WAL mode mapped. It and a program at home then both insert rows.
test_view_sqlite() {
	local dir=/tmp/view.$count insert='import os, sqlite3, sys, time
db = sqlite3.connect("db", timeout=200, isolation_level=None)
db.execute("pragma journal_mode=wal")
db.execute("create table if not exists t(who, i)")
print("ready", db.execute("select count(*) from t").fetchone(), flush=True)
while not os.path.exists("go"): time.sleep(.05)
for i in range(300):
    db.execute("insert into t values(?, ?)", (sys.argv[1], i))
    if i == 20: open("begun", "w").close()
    while i == 40 and not os.path.exists("both." + sys.argv[2]): open("both." + sys.argv[1], "w").close(); time.sleep(.05)
    if i == 40: open("both." + sys.argv[1], "w").close()'

	view_job "$dir" python3 -c "$insert" job home && says "$OUT" ^ready && move n2 || return
	as n1 sh -c 'cd "$0" && touch go && until [ -e begun ]; do sleep 0.1; done && python3 -c "$1" home job' "$dir" "$insert" &&
		view_ends && [ "$(host)" = n1 ] || return
	as n1 python3 -c 'import sqlite3, sys
db = sqlite3.connect(sys.argv[1])
got = [db.execute(q).fetchone()[0] for q in ("select count(*) from t", "pragma integrity_check")]
sys.exit(got != [600, "ok"] and str(got))' "$dir/db"
}

# The job maps a file that a program at home already has mapped. It comes home, and then stays.
test_view_mapped_later() {
	local dir=/tmp/view.$count other said program='import mmap, os, sys, time
me = int(sys.argv[1])
print("ready", flush=True)
while not os.path.exists("go." + sys.argv[1]): time.sleep(.05)
m = mmap.mmap(os.open("turn", os.O_RDWR), 4096)
open("mapped." + sys.argv[1], "w").close()
for i in range(me, 200, 2):
    while m[0] != i: time.sleep(.002)
    m[0] = i + 1
open("through." + sys.argv[1], "w").close()
while not os.path.exists("end"): time.sleep(.05)'

	view_job "$dir" python3 -c "$program" 1 && says "$OUT" ^ready && move n2 || return
	as n1 sh -c 'cd "$0" && truncate -s 4096 turn && touch go.0 && exec python3 -c "$1" 0' "$dir" "$program" &
	other=$!
	poll 90 on n1 test -e "$dir/mapped.0" && on n1 touch "$dir/go.1" && poll 90 on n1 test -e "$dir/through.1" &&
		[ "$(host)" = n1 ] && ! said=$(as n1 "$ctl" migrate "$GPID" n2 2>&1) && grep 'maps turn' <<<"$said" ||
		{ ctl n1 ps; on n1 touch "$dir/end"; return 1; }
	on n1 touch "$dir/end" && wait $other && view_ends
}

# The job reads a file that is rewritten in place at home, with the same size and time.
test_view_fresh_reads() {
	as n1 python3 -c 'import os, subprocess, sys
fd = os.open(sys.argv[2], os.O_RDWR | os.O_CREAT)
p = subprocess.Popen([sys.argv[1], "run", "--to", "n2", "python3", "-c", """import os, sys
fd = os.open(sys.argv[1], os.O_RDONLY)
while os.read(0, 1): os.write(1, os.pread(fd, 4, 0))""", sys.argv[2]], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
for i in range(100):
    word = b"%04d" % i
    os.pwrite(fd, word, 0)
    os.utime(fd, (1, 1))
    p.stdin.write(b"?")
    got = p.stdout.read(4)
    assert got == word, (got, word)
p.stdin.close()
sys.exit(p.wait())' "$ctl" "/tmp/view.$count"
}

# The destination has another library of the same name, size and time.
test_view_other_library() {
	local dir=/var/tmp/view.$count n options

	for n in n1 n2; do
		on "$n" sh -c 'mkdir "$0" && { printf "\177ELF$1"; head -c 9000 /dev/zero; } >"$0/lib.so" &&
			touch -d 2020-01-01 "$0/lib.so"' "$dir" "$n" || return
	done
	for options in home host; do
		OUT=$SHARED/view.$count.$options
		GPID=$(as n1 "$ctl" run -d --fs $options -- sh -c 'exec python3 -c "$1" "$2" "$0.go" >"$0" 2>&1' "$OUT" 'import ctypes, os, sys, time
libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p
fd = os.open(sys.argv[1], os.O_RDONLY)
at = libc.mmap(None, 8192, 1, 2, fd, 0)
os.close(fd)
print("ready", flush=True)
while not os.path.exists(sys.argv[2]): time.sleep(.1)
sys.exit(ctypes.string_at(at + 4, 2) != b"n1")' "$dir/lib.so") || return
		says "$OUT" ^ready && move n2 && touch "$(here "$OUT.go")" && view_ends || return
	done
}

test_view_many_files() {
	local dir=/tmp/view.$count

	view_job "$dir" python3 -c 'import os, resource, time
resource.setrlimit(resource.RLIMIT_NOFILE, (2000, 2000))
fds = [os.open(str(i), os.O_RDWR | os.O_CREAT) for i in range(1100)]
print("ready", flush=True)
while not os.path.exists("go"): time.sleep(.1)
for fd in fds[::10]: os.write(fd, b"x")' && says "$OUT" ^ready && move n2 && move n1 && move n2 &&
		on n1 touch "$dir/go" && view_ends && [ "$(on n1 sh -c 'cat "$0"/* | wc -c' "$dir")" = 110 ]
}

# appender DIRECTORY: start a job on n2 that appends numbered lines and renames a file, until the
# file $OUT.end appears. appended DIRECTORY: end it, and check that nothing was lost or doubled.
appender() {
	view_job "$1" python3 -c 'import itertools, os, sys, time
fd = os.open("lines", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
open("name.0", "w").close()
for i in itertools.count():
    os.write(fd, b"%d\n" % i)
    os.rename(f"name.{i}", f"name.{i + 1}")
    print(i, flush=True)
    if os.path.exists(sys.argv[1]): break
    time.sleep(.02)' "$SHARED/view.$count.out.end" && says "$OUT" '^3$' && move n2
}

advances() { says "$OUT" "^$(($(tail -n 1 "$(here "$OUT")") + 5))\$"; }
is_waiting() { [ "$(state n2)" = waiting ]; }

appended() {
	advances && touch "$(here "$OUT.end")" && view_ends || return
	on n1 sh -c 'seq 0 "$1" | cmp - "$0/lines" && [ -e "$0/name.$(($1 + 1))" ]' "$1" "$(tail -n 1 "$(here "$OUT")")"
}

test_view_cut() {
	local status=0

	appender "/tmp/view.$count" || return
	lab net n2 cut
	poll 60 is_waiting || { echo "it is not shown as waiting"; status=1; }
	lab net n2 heal
	all_alive && [ $status = 0 ] && appended "/tmp/view.$count"
}

test_view_reboot() {
	needs_disks || return
	appender "/local/view.$count" && reboots n1 && advances && move "${NODES[-1]}" && advances && move n1 &&
		appended "/local/view.$count"
}

# A file server that is told to end is replaced, and the locks and removed files survive.
test_view_server_replaced() {
	appender "/tmp/view.$count" && on n1 pkill -x continuum-files && advances &&
		on n1 pkill -KILL -x continuum-view && advances && appended "/tmp/view.$count"
}

# A stopped file server holds up neither another user, nor those who open its files, nor a kill.
test_view_server_stopped() {
	local dir=/tmp/view.$count

	view_job "$dir" python3 -c 'import mmap, os, time
fd = os.open("file", os.O_RDWR | os.O_CREAT)
os.ftruncate(fd, 4096)
m = mmap.mmap(fd, 4096)
print("ready", flush=True)
while True:
    m[0] = 1
    os.stat("file")
    time.sleep(.1)' && says "$OUT" ^ready && move n2 && as n1 pkill -STOP -x continuum-files || return
	LIMIT=$((60 * SLOW)) ctl n1 run --to n2 cat /etc/hostname | grep -x n1 &&
		LIMIT=$((60 * SLOW)) on n1 cat "$dir/file" >/dev/null &&
		ctl n1 kill -s KILL "$GPID" && LIMIT=$((60 * SLOW)) view_ends 137 &&
		poll 60 fails on n2 pgrep -x continuum-relay
	local status=$?
	on n1 pkill -KILL -x continuum-files
	return $status
}

# test_view_server_lies HOW: see guest/liar.py. The job keeps making calls of many kinds.
test_view_server_lies() {
	local liar status=0

	view_job "/tmp/view.$count" python3 -c 'import fcntl, mmap, os, signal
fd = os.open("file", os.O_RDWR | os.O_CREAT)
os.ftruncate(fd, 8192)
m = mmap.mmap(fd, 8192)
os.symlink("file", "link")
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
print("ready", flush=True)
signal.sigwait([signal.SIGUSR1])
while True:
    m[0] = 1
    for call in (lambda: os.stat("link"), os.listdir, os.getcwd, lambda: os.pread(fd, 9, 4096),
                 lambda: os.pwrite(fd, b"x", 0), lambda: os.close(os.open("new", os.O_CREAT)),
                 lambda: os.mkdir("new"), lambda: os.listxattr(fd), lambda: os.statvfs("."),
                 lambda: fcntl.lockf(fd, fcntl.LOCK_EX), lambda: os.lseek(fd, 0, os.SEEK_HOLE)):
        try: call()
        except Exception: pass' && says "$OUT" ^ready && move n2 && poll 60 servers_rest || return
	on n1 python3 "$top/selftests/vm/guest/liar.py" "$1" "$SEED" >"$(here "$OUT.liar")" 2>&1 &
	liar=$!
	says "$OUT.liar" ^ready && ctl n1 kill -s USR1 "$GPID" && says "$OUT.liar" ^lied &&
		ctl n1 run --to n2 cat /etc/hostname | grep -x n1 || status=1
	ctl n2 drain --force
	(($? < 124)) || { echo "drain is stuck"; status=1; }
	ctl n1 kill -s KILL "$GPID"
	poll 120 nothing_runs && poll 120 fails on n2 pgrep -x continuum-relay || status=1
	on n1 pkill -KILL -f guest/liar.py
	on n1 pkill -KILL -x continuum-files
	wait $liar
	note "$(grep -m 1 ^lied "$(here "$OUT.liar")")"
	ctl n2 drain off && return $status
}

# The user's quota at home is used up. Root's writes are not affected.
test_view_quota() {
	local dir=/local/view.$count said status=0

	needs_disks && on n1 sh -c 'modprobe -a loop quota_v2 && truncate -s 8M "$0.disk" && mkdir "$0" &&
		mkfs.ext4 -qO quota "$0.disk" && mount -o loop,usrquota "$0.disk" "$0" && chmod 777 "$0"' "$dir" &&
		on n1 python3 -c 'import ctypes, os, struct, sys
limits = struct.pack("8QI", 64, 0, 0, 2, 0, 0, 0, 0, 5)   # 64 KiB and two files
sys.exit(ctypes.CDLL(None).syscall(443, os.open(sys.argv[1], 0), 0x80000800, 65534, limits))' "$dir" || status=1
	said=$(as n1 "$ctl" run --to n2 sh -c 'cd "$0"; dd if=/dev/zero of=big bs=4k count=100
		fallocate -l 1M big; touch second third' "$dir" 2>&1)
	ctl n1 run --to n2 dd if=/dev/zero of="$dir/roots" bs=4k count=100 || status=1
	on n1 sh -c 'umount -l "$0"; rm "$0.disk"' "$dir"
	[ "$(grep -c 'Disk quota exceeded' <<<"$said")" = 3 ] || { echo "$said"; return 1; }
	return $status
}

# Home's disk is full. A write fails with ENOSPC, and lost changes to a mapping give SIGBUS.
test_view_full() {
	local dir=/tmp/view.$count said status=0

	on n1 sh -c 'mkdir "$0" && mount -t tmpfs -o size=64k,mode=1777 small "$0"' "$dir" || return
	said=$(as n1 "$ctl" run --to n2 dd if=/dev/zero of="$dir/big" bs=4k count=100 2>&1)
	as n1 "$ctl" run --to n2 python3 -c 'import mmap, os, sys
fd = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
os.ftruncate(fd, 1 << 20)
m = mmap.mmap(fd, 0)
m[:] = b"x" * (1 << 20)
os._exit(0)' "$dir/mapped" || status=$?
	on n1 umount -l "$dir"
	grep 'No space left' <<<"$said" && [ $status = 135 ] || { echo "$said; exit status $status"; return 1; }
}

# test_view_full_script SCRIPT: the writer exits with 0 before its pages reach the full disk.
test_view_full_script() {
	local dir=/tmp/view.$count status=0

	on n1 sh -c 'mkdir "$0" && mount -t tmpfs -o size=64k,mode=1777 small "$0"' "$dir" || return
	as n1 env -C "$dir" "$ctl" run --to n2 bash -c ': >source
		work() { sh -c "python3 -c \"\$0\" && rm source" "$0"; }; '"$1" 'import mmap, os
fd = os.open("mapped", os.O_RDWR | os.O_CREAT)
os.ftruncate(fd, 1 << 20)
m = mmap.mmap(fd, 0)
m[:] = b"x" * (1 << 20)
os._exit(0)' || status=$?
	on n1 test -e "$dir/source" || status="$status, and the source is removed"
	on n1 umount -l "$dir"
	[ "$status" = 135 ] || { echo "exit status $status"; return 1; }
}

# The job opens its own standard streams by name.
test_view_streams() {
	[ "$(as n1 sh -c 'echo in | "$0" run --to n2 sh -c "cat /dev/stdin >/dev/stderr; \"\$0\" whereami" "$0" 2>&1 | sed "s/.* //" | xargs' "$ctl")" = 'in n2' ] &&
		[ "$(as n1 sh -c 'echo file >"$1" && "$0" run --to n2 sh -c "cat >/dev/null; cat /dev/stdin" <"$1"' "$ctl" "/tmp/view.$count")" = file ]
}

# edit_configuration SED NODE...: edit continuum.conf on these nodes, and reload it.
edit_configuration() {
	local n

	for n in "${@:2}"; do
		on "$n" sed -i "$1" /etc/continuum/continuum.conf && ctl "$n" reload || return
	done
}

# local_paths are read-only. Without them, a program that only home has runs on another node.
test_view_local_paths() {
	local tool=/usr/local/bin/view.$count status=0

	on n1 cp /bin/cat "$tool" && fails ctl n1 run --to n2 touch "$tool.new" && edit_configuration 's/^ *local_paths/#&/' n1 || return
	[ "$(as n1 "$ctl" run --to n2 "$tool" /etc/hostname)" = n1 ] || status=1
	edit_configuration 's/^#\( *local_paths\)/\1/' n1 && on n1 rm "$tool" && [ $status = 0 ]
}

# Root's jobs get the view only if home allows root too.
test_view_root() {
	local said status=0

	[ "$(ctl n1 run --to n2 setpriv --reuid=1000 --regid=1000 --clear-groups sh -c 'touch "$0"; cat /etc/shadow' "/tmp/view.$count" 2>&1)" = \
		'cat: /etc/shadow: Permission denied' ] && [ "$(on n1 stat -c %u:%g "/tmp/view.$count")" = 1000:1000 ] || return
	GPID=$(ctl n1 run -d sleep 1000) && edit_configuration '/^allow_root/s/yes/no/' n1 || return
	said=$(ctl n1 explain "$GPID" n2; ctl n1 migrate "$GPID" n2 2>&1) && status=1
	edit_configuration '/^allow_root/s/no/yes/' n1 && ctl n1 kill -s KILL "$GPID" && [ $status = 0 ] &&
		[ "$(grep -c allow_root <<<"$said")" = 2 ] || { echo "$said"; return 1; }
}

view_waiters() { (($(on n2 sh -c 'grep -ls request_wait_answer /proc/[0-9]*/wchan' | wc -l) >= $1)); }

# The file server is replaced while a call of a member without privilege waits, and after it a call
# of root. Each is repeated with its own credentials.
test_view_replayed_credentials() {
	local dir=/tmp/view.$count USER=root

	view_job "$dir" python3 -c 'import os, signal
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1, signal.SIGUSR2])
fd = os.open("secret", os.O_RDONLY | os.O_CREAT, 0o600)
r, w = os.pipe()
if not os.fork():
    os.setuid(65534)
    os.read(r, 1)
    try:
        os.fchmod(fd, 0o666)
    finally:
        os._exit(0)
print("ready", flush=True)
signal.sigwait([signal.SIGUSR1])
os.write(w, b"x")
signal.sigwait([signal.SIGUSR2])
os.listdir(".")
os.wait()' && says "$OUT" ^ready && move n2 && on n1 pkill -STOP -x continuum-files &&
		ctl n1 kill -s USR1 "$GPID" && poll 30 view_waiters 1 &&
		ctl n1 kill -s USR2 "$GPID" && poll 30 view_waiters 2 &&
		on n1 pkill -KILL -x continuum-files && view_ends &&
		[ "$(on n1 stat -c %a "$dir/secret")" = 600 ]
}

# view_waits DIRECTORY SCRIPT: start a job that runs SCRIPT once the file $OUT.go appears, and
# migrate it to n2. view_goes: let it run.
view_waits() {
	view_job "$1" sh -c 'echo ready; until [ -e "$0" ]; do sleep 0.1; done; '"$2" \
		"$SHARED/view.$count.out.go" && says "$OUT" ^ready && move n2
}
view_goes() { touch "$(here "$OUT.go")"; }

# A program at home renames the job's working directory, and makes another one of the old name.
test_view_renamed() {
	local dir=/tmp/view.$count

	view_waits "$dir" 'echo old >result' &&
		as n1 sh -c 'mv "$0" "$0.1" && mkdir "$0" && echo new >"$0/result"' "$dir" &&
		move "${NODES[-1]/n2/n1}" && view_goes && view_ends &&
		[ "$(on n1 cat "$dir.1/result" "$dir/result" | xargs)" = 'old new' ]
}

# Root closes a directory above the job's. The job needs its home then, and stays there.
test_view_closed_above() {
	local dir=/tmp/view.$count

	on n1 install -d -m 755 "$dir" && on n1 install -d -o "$USER" "$dir/work" &&
		as n1 cp /bin/sh "$dir/work/shell" &&
		view_waits "$dir/work" 'exec ./shell -c "echo started; until [ -e $0.2 ]; do sleep 0.1; done
			ipcrm -q \$(ipcmk -Q | tr -dc 0-9); /bin/pwd >here; echo done
			until [ -e $0.3 ]; do sleep 0.1; done"' &&
		view_goes && says "$OUT" ^started && on n1 chmod 700 "$dir" && touch "$(here "$OUT.go.2")" &&
		says "$OUT" ^done && [ "$(host)" = n1 ] && [ "$(on n1 cat "$dir/work/here")" = "$dir/work" ] &&
		{ as n1 "$ctl" explain "$GPID" || true; } | grep 'may not search a directory above' &&
		touch "$(here "$OUT.go.3")" && view_ends
}

# An open directory below a closed one must not look empty on another node.
test_view_closed_above_open() {
	local dir=/tmp/view.$count

	as n1 mkdir -p "$dir/closed/open" && as n1 touch "$dir/closed/open/file" &&
		view_job "$dir" sh -c 'exec 3<closed/open; chmod 0 closed; echo ready
			until [ -e "$0" ]; do sleep 0.1; done; [ "$(ls /dev/fd/3/)" = file ]' \
			"$SHARED/view.$count.out.go" && says "$OUT" ^ready || return
	says_and_fails 'below one that its user may not search' as n1 "$ctl" migrate "$GPID" n2 &&
		view_goes && view_ends
}

test_view_directory_lock() {
	local dir=/tmp/view.$count

	view_waits "$dir" 'flock . sh -c "echo locked; until [ -e end ]; do sleep 0.1; done"' &&
		view_goes && says "$OUT" ^locked && fails as n1 flock -n "$dir" true &&
		as n1 touch "$dir/end" && view_ends
}

test_view_locked_directory() {
	start refuse dir_lock && move n2 && fails as n1 flock -n / true && move n1 &&
		fails as n1 flock -n / true && stop
}

# The directory has another inode number on each node.
test_view_local_directory() {
	local dir=/usr/local/view.$count n

	for n in "${NODES[@]}"; do on "$n" mkdir -p "$dir.$n/$n" "$dir/sub" || return; done
	view_waits "/tmp/view.$count" "exec 3<$dir; echo open; until [ -e end ]; do sleep 0.1; done
		test -d /proc/self/fd/3/sub" && view_goes && says "$OUT" ^open &&
		move "${NODES[-1]/n2/n1}" && as n1 touch "/tmp/view.$count/end" && view_ends
}

# The job and a program at home append records to one file. The job then maps the file.
test_view_appends() {
	local dir=/tmp/view.$count program='import mmap, os, sys
f = open("log", "a+b", 0)
tag = sys.argv[1].encode()
for i in range(300): f.write(tag * 2999 + b"\n")
while tag == b"h" and not os.path.exists("end"): f.write(b"h\n")
open("end", "w").close()
sys.exit({len(set(line)) for line in mmap.mmap(f.fileno(), 0)[:].split()} != {1})'

	as n1 sh -c 'mkdir "$1" && cd "$1" && { python3 -c "$2" h & "$0" run --to n2 python3 -c "$2" j && wait $!; }' \
		"$ctl" "$dir" "$program"
}

test_view_text_busy() {
	local dir=/tmp/view.$count

	view_waits "$dir" 'cp /bin/sh . && ./sh -c "echo runs; until [ -e end ]; do sleep 0.1; done"' &&
		view_goes && says "$OUT" ^runs && as n1 cp /bin/cat "$dir/sh" 2>&1 | grep 'Text file busy' &&
		move n1 && move n2 && as n1 cp /bin/cat "$dir/sh" 2>&1 | grep 'Text file busy' &&
		as n1 touch "$dir/end" && view_ends && poll 30 as n1 cp /bin/cat "$dir/sh"
}

# execve(2) closes a locked file while it holds a lock that kcmp(2) and /proc need.
test_view_exec_closes() {
	LIMIT=$((90 * SLOW)) as n1 "$ctl" run --to n2 python3 -c 'import fcntl, os, sys
fcntl.lockf(os.open(sys.argv[1], os.O_RDWR | os.O_CREAT), fcntl.LOCK_EX)
if not os.fork(): os.execv("/bin/true", ["true"])
sys.exit(os.wait()[1])' "/tmp/view.$count"
}

# Home crashes before it has written a file that the job has closed. The job does not exit with 0.
test_view_crash() {
	local dir=/local/view.$count

	needs_disks && as n1 mkdir "$dir" && on n1 sync || return
	view_waits "$dir" 'echo result >result; echo closed; until [ -e "$0.on" ]; do sleep 0.1; done; ls .' &&
		view_goes && says "$OUT" ^closed && lab crash n1 && boots n1 &&
		touch "$(here "$OUT.go.on")" && view_ends 135
}

# test_view_crash_input WHEN [REDIRECTION]: a program at home writes the job's input before or after it has left.
# Only in the first case can that be on the disk at the crash.
test_view_crash_input() {
	local dir=/local/view.$count writes=(as n1 sh -c 'seq 300000 >>"$0/in"' "/local/view.$count")

	needs_disks && as n1 sh -c 'mkdir "$0" && : >"$0/in"' "$dir" && on n1 sync &&
		{ [ "$1" = after ] || "${writes[@]}"; } &&
		view_waits "$dir" "exec ${2:-<}in"'; read -r first; echo reads; until [ -e "$0.on" ]; do sleep 0.1; done; wc -l; true' &&
		poll 15 on n1 grep -Eq '^Dirty: +[0-9]{1,3} kB' /proc/meminfo && { [ "$1" = before ] || "${writes[@]}"; } &&
		view_goes && says "$OUT" ^reads && lab crash n1 && boots n1 && touch "$(here "$OUT.go.on")" || return
	if [ "$1" = before ] || [ "$(on n1 tail -n 1 "$dir/in")" = 300000 ]; then
		view_ends && says "$OUT" ^299999
	else
		view_ends 135
	fi
}

test_view_hangup() {
	appender "/tmp/view.$count" && on n1 pkill -STOP -x continuum-files && sleep 2 &&
		on n1 sh -c 'p=$(pgrep -x continuum-files); kill -TERM $p; kill -HUP $p; kill -CONT $p; true' &&
		advances && appended "/tmp/view.$count"
}

# The stop of the service has told the job that its files are safe.
test_view_crash_after_stop() {
	local dir=/local/view.$count

	needs_disks && as n1 mkdir "$dir" && on n1 sync || return
	view_waits "$dir" 'echo result >result; echo closed; until [ -e "$0.on" ]; do sleep 0.1; done; ls .' &&
		view_goes && says "$OUT" ^closed && stops_as_for_shutdown && lab crash n1 && boots n1 &&
		touch "$(here "$OUT.go.on")" && view_ends && [ "$(on n1 cat "$dir/result")" = result ]
}

# in_outage STATUS BEFORE DURING AFTER: run Python at home, and on n2 during and after a cut.
in_outage() {
	view_job "/tmp/view.$count" python3 -c 'import fcntl, os, signal, sys, time
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
for step, code in enumerate(sys.argv[1:]):
    if step: print("step", step, flush=True); signal.sigwait([signal.SIGUSR1])
    exec(code)' "${@:2}" &&
		says "$OUT" '^step 1' && move n2 && lab net n1 cut && next_step 2 &&
		lab net n1 heal && all_alive && next_step && view_ends "$1"
}

next_step() {
	on n2 pkill -USR1 -o -u "$USER" -x python3 || { echo "it is not on n2:"; cat "$(here "$OUT")"; return 1; }
	[ -z "${1:-}" ] || says "$OUT" "^step $1"
}

test_view_killed_locker() {
	in_outage 0 'fd = os.open("lock", os.O_RDWR | os.O_CREAT)' \
		'pid = os.fork() or fcntl.lockf(fd, fcntl.LOCK_EX); time.sleep(3); os.kill(pid, 9); os.wait()' \
		'os.stat("."); fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)'
}

test_view_late_close() {
	ctl n2 set home_timeout 5 &&
		in_outage 135 'fd = os.open("lock", os.O_RDWR | os.O_CREAT); fcntl.flock(fd, fcntl.LOCK_EX)' \
			'assert not os.path.exists("lock"); os.closerange(fd, fd + 1)' \
			'while not os.path.exists("lock"): time.sleep(1)
fcntl.flock(open("lock"), fcntl.LOCK_EX | fcntl.LOCK_NB)'
}

# Home's writer waits for the cut, and the reader is dead by the time that the data could reach it.
test_view_killed_reader() {
	local fifo=/tmp/fifo.$count

	as n1 mkfifo "$fifo" || return
	as n1 sh -c 'exec >"$0"; until grep -q ^killed "$1"; do sleep 0.1; done; echo data' \
		"$fifo" "$SHARED/view.$count.out" &
	in_outage 135 "fd = os.open('$fifo', 0); pid = os.fork() or os.read(fd, 9)" \
		'time.sleep(2); os.kill(pid, 9); os.wait(); print("killed", flush=True); time.sleep(4)' \
		'os.read(fd, 9)'
}

# test_view_crash_synced DIRECTORY STATUS: a sync saves a file on a disk, but not one in /tmp.
test_view_crash_synced() {
	needs_disks || return
	GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'echo result >"$0"; sync "$0"; echo closed
		until [ -e "$1" ]; do sleep 0.1; done; ls /' "$1/result.$count" "$SHARED/on.$count") &&
		poll 60 has_logged closed && lab crash n1 && boots n1 &&
		touch "$(here "$SHARED/on.$count")" && home_status "$2"
}

# Nor does sync(2) save it. The server's own first sync is over by then, and has found no such file.
test_view_crash_all_synced() {
	local stop=$SHARED/all.$count

	needs_disks || return
	GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'echo ready; until [ -e "$1.go" ]; do sleep 0.1; done
		echo result >"$0"; sync; echo closed
		until [ -e "$1.on" ]; do sleep 0.1; done; ls /' "/tmp/result.$count" "$stop") &&
		poll 60 has_logged ready && poll 60 servers_rest && touch "$(here "$stop.go")" &&
		poll 60 has_logged closed && lab crash n1 && boots n1 &&
		touch "$(here "$stop.on")" && home_status 135
}

# No job uses its file again after the crash. Only the one that has called sync(2) ends with 0.
test_view_crash_unused() {
	local file=/local/unused.$count synced written locked shared
	local wait='echo ready; until [ -e "$0.on" ]; do sleep 0.1; done; ls /'
	local late='until [ -e "$0.go" ]; do sleep 0.1; done; echo result >&3;'

	needs_disks && as n1 touch "$file".{written,locked,shared} && STOP=$SHARED/unused.$count || return
	written=$(as n1 "$ctl" run -d --to n2 sh -c 'exec 3>>"$1"; '"$late $wait" "$STOP" "$file.written") &&
		locked=$(as n1 "$ctl" run -d --to n2 sh -c 'exec 3<"$1"; flock 3; '"$wait" "$STOP" "$file.locked") &&
		shared=$(as n1 sh -c 'exec 3>"$1"; "$0" run -d --to n2 sh -c "$2" "$3" || exit
			setsid sleep 1000 >/dev/null 2>&1 &' "$ctl" "$file.shared" "$late $wait" "$STOP") || return
	GPID=$locked poll 60 has_logged ready || return
	synced=$(as n1 "$ctl" run -d --to n2 sh -c 'echo result >"$1"; sync; '"$wait" "$STOP" "$file.synced") &&
		GPID=$synced poll 60 has_logged ready && touch "$(here "$STOP.go")" || return
	for GPID in "$written" "$shared"; do poll 60 has_logged ready || return; done
	lab crash n1 && boots n1 && touch "$(here "$STOP.on")" || return
	for GPID in "$written" "$locked" "$shared"; do home_status 135 || return; done
	GPID=$synced home_status 0 && [ "$(on n1 cat "$file.synced")" = result ]
}

# The job's exit closes a locked file, and waits for home. Such a task takes no more signals.
test_view_killed_in_exit() {
	local dir=/tmp/view.$count

	view_job "$dir" python3 -c 'import fcntl, os, signal
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
fcntl.lockf(os.open("lock", os.O_RDWR | os.O_CREAT), fcntl.LOCK_EX)
print("ready", flush=True)
signal.sigwait([signal.SIGUSR1])
os._exit(0)' && says "$OUT" ^ready && move n2 && lab net n1 cut || return
	ctl n2 kill -s USR1 "$GPID" && poll 60 view_waiters 1 && ctl n2 kill -s KILL "$GPID" &&
		poll 30 lines_left
}

# The job comes home for the exec, which dash makes in a child of vfork(2).
test_view_set_id() {
	local copy=/srv/view.$count said

	on n1 install -D -m 4755 /usr/bin/id "$copy" || return
	said=$(as n1 "$ctl" run --to n2 bash -c '"$0" -u; echo $?' "$copy" 2>&1
		as n1 "$ctl" run --to n2 dash -c '"$0" -u; echo $?' "$copy" 2>/dev/null)
	on n1 rm "$copy" && [ "$(xargs <<<"$said")" = '0 0 0 0' ] || { echo "$said"; return 1; }
}

is_spread() { [ "$(spread)" = "$(printf '1\n%.0s' "${NODES[@]}" | xargs)" ]; }

# With all defaults, the load balancer spreads busy jobs, and their results appear at home.
test_view_balanced() {
	local dir=/var/tmp/view.$count n gpids=()

	for n in "${NODES[@]}"; do
		view_job "$dir" sh -c 'until [ -e end ]; do
			i=0; while [ $i -lt 20000 ]; do i=$((i + 1)); done; done; echo ok >"result.$0"' "$n" || return
		gpids+=("$GPID")
	done
	poll 120 is_spread && on n1 touch "$dir/end" || { ctl n1 ps; return 1; }
	for GPID in "${gpids[@]}"; do view_ends || return; done
	[ "$(on n1 sh -c 'cat "$0"/result.* | grep -c ok' "$dir")" = ${#NODES[@]} ]
}

# test_view_suite COMMAND...: a program that verifies its own I/O passes while it is migrated.
test_view_suite() {
	local moves run total=0

	command -v "$1" >/dev/null || { echo "$1 is not installed"; return 4; }
	needs_disks || return
	# It runs for a fixed time, in which a busy machine makes few moves. Each run must pass.
	for run in 1 2 3; do
		view_job "/local/view.$count.$run" "$@" || return
		moves=$(as n1 "$top/selftests/vm/guest/moves" "$ctl" "$GPID" "${NODES[@]:1}" n1)
		total=$((total + $(grep -c downtime_us <<<"$moves")))
		view_ends && ! grep -E '^(refused|explain):' <<<"$moves" || return
		((total < 3)) || break
	done
	note "$total moves"
	((total >= 3))
}

view_tests() {
	local name

	add gate,smoke,debug,versions "view: open files move on" test_view_state /tmp n2 last n1 n2
	add gate,debug       "view: a database that home uses too" test_view_sqlite
	add debug,slow       "view: paths" test_view_paths
	add -                "view: open files on a disk" test_view_disk n1 n2 last n1
	add -                "view: open files on an overlay" test_view_overlay n1 n2 n1
	add -                "view: locks" test_view_locks
	add -                "view: temporary files and results" test_view_sort
	add debug            "view: a mapping that home has already" test_view_mapped_later
	add -                "view: reads see the latest write" test_view_fresh_reads
	add -                "view: another library of the same size and time" test_view_other_library
	add slow             "view: 1,100 open files" test_view_many_files
	add slow             "view: the network is cut" test_view_cut
	add slow             "view: home reboots" test_view_reboot
	add debug            "view: the file server is replaced" test_view_server_replaced
	add debug,slow       "view: the file server is stopped" test_view_server_stopped
	add debug            "view: standard streams by name" test_view_streams
	add -                "view: a full disk" test_view_full
	add debug            "view: a script does not go on after lost changes to a mapping" test_view_full_script \
		'trap "sleep 2" EXIT; work; :'
	add -                "view: nor does a child that outlives the command" test_view_full_script 'work &'
	add -                "view: a user's quota" test_view_quota
	add debug,slow       "view: the file server talks but does not answer" test_view_server_lies chatter
	add debug,slow       "view: the file server gives random answers" test_view_server_lies random
	add -                "view: local_paths" test_view_local_paths
	add -                "view: root" test_view_root
	add -                "view: a repeated call keeps its credentials" \
		test_view_replayed_credentials
	add -                "view: the working directory is renamed" test_view_renamed
	add debug            "view: a directory above the working directory is closed" test_view_closed_above
	add -                "view: a directory above an open one is closed" test_view_closed_above_open
	add debug            "view: a lock on a directory" test_view_directory_lock
	add debug            "view: appends from two nodes" test_view_appends
	add debug            "view: a running program cannot be overwritten" test_view_text_busy
	add -                "view: a locked directory moves" test_view_locked_directory
	add -                "view: a directory of local_paths moves on" test_view_local_directory
	add debug            "view: exec closes a locked file" test_view_exec_closes
	add debug            "view: a set-user-ID program" test_view_set_id
	add slow             "view: home crashes with unwritten data" test_view_crash
	add slow             "view: home crashes with an input that it has just got" test_view_crash_input before
	add slow             "view: a crash takes the end of an open input" test_view_crash_input after
	add slow             "view: the same if the input is open for writing too" test_view_crash_input after '<>'
	add -                "view: a session ends, with SIGTERM and SIGHUP" test_view_hangup
	add slow             "view: home crashes after its service has stopped" test_view_crash_after_stop
	add slow             "view: a process is killed while it asks for a lock" healed test_view_killed_locker
	add slow             "view: a locked file is closed after home_timeout" healed test_view_late_close
	add slow             "view: a reader is killed in an outage" healed test_view_killed_reader
	add slow             "view: a crash takes a synced file in /tmp" test_view_crash_synced /tmp 135
	add slow             "view: a crash takes a file in /tmp after sync(2)" test_view_crash_all_synced
	add slow             "view: a crash leaves a synced file on disk" test_view_crash_synced /local 0
	add slow             "view: a crash takes data and a lock of idle files" healed test_view_crash_unused
	add -                "view: a job is killed while its exit waits for home" healed test_view_killed_in_exit
	add slow             "view: the load balancer" valve_open test_view_balanced
	for name in psync mmap; do
		add slow     "view: fio with $name" test_view_suite fio --name=job --ioengine=$name --rw=randwrite \
			--size=4m --loops=8 --verify=crc32c --verify_fatal=1 --thread
	done
	for name in hdd fallocate rename dentry xattr seek lockf 'mmap --mmap-file --mmap-bytes 4m' \
		'msync --msync-bytes 4m' 'mremap --mremap-bytes 4m' 'copy-file --copy-file-bytes 128m' \
		'readahead --readahead-bytes 4m' fpunch link symlink dir getdent utime chmod lockofd; do
		# shellcheck disable=SC2086 # the name of the stressor, and its options
		add slow     "view: stress-ng ${name%% *}" test_view_suite stress-ng --verify -t 20 \
			--hdd-bytes 4m --fallocate-bytes 4m --seek-size 4m --${name%% *} 1 ${name#"${name%% *}"}
	done
}
