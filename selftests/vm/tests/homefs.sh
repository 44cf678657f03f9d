# SPDX-License-Identifier: GPL-2.0
#
# run --home-fs: paths resolve on the home node, wherever the process runs.

# homefs_step N: the path operations of step N have taken effect on n1, with the right owner.
homefs_step() {
	on n1 sh -c 'cd "$0" && touch go.$1 && i=0 && while [ ! -e done.$1 ]; do
			i=$((i + 1)); [ $i -lt "$3" ] && ! grep -s Error said || { cat said; echo "step $1: not done"; exit 1; }
			sleep 1; done
		[ "$(cat kept.$1)" = "text $1" ] && [ "$(stat -c %U:%a:%h:%i kept.$1)" = "$2:640:2:$(cat ino.$1)" ] &&
			[ "$(readlink sub.$1/link)" = ../kept.$1 ] && [ ! -e victim.$1 ] && [ -z "$(ls roots)" ] ||
			{ echo "step $1:"; ls -li; cat said; exit 1; }' \
		"$dir" "$1" "$USER" $((200 * SLOW))
}

# The directory exists only on n1.
test_homefs() {
	local n dir=/var/tmp/homefs.$count names=300	# more than fit into one reply

	on n1 sh -c 'umask 022 && mkdir -m 777 "$0" && mkdir "$0/roots" && cd "$0" && touch secret && chmod 600 secret &&
		printf "#!/bin/sh\nread -r line <kept.\$1; echo \"\$line \$(id -u)\"\n" >tool && chmod 755 tool &&
		touch victim.1 victim.2 victim.3 && mkdir -m 777 many.1 many.2 many.3 && touch many.1/one &&
		cd many.2 && seq -f "%0255g" "$1" | xargs touch' "$dir" $names || return
	GPID=$(as n1 "$ctl" run -d --home-fs -- sh -c 'exec python3 "$1" "$0" >"$0/said" 2>&1' \
		"$dir" "$top/selftests/vm/guest/homefs.py") || return
	NODE=n1 says "$dir/said" '^ready' || return
	move n2 && homefs_step 1 && move "${NODES[-1]}" && homefs_step 2 && move n1 && homefs_step 3 || return
	as n1 "$ctl" wait "$GPID" || { on n1 cat "$dir/said"; return 1; }
	for n in "${NODES[@]:1}"; do fails on "$n" test -e "$dir" || return; done
	[ "$(on n1 xargs -a "$dir/log")" = "1 2 3" ] || { on n1 cat "$dir/log"; return 1; }
}

# The home node crashes. Path lookups soon fail with EIO, and the host can still be shut down.
test_homefs_lost() {
	local last=${NODES[-1]} said=/dev/shm/homefs.$count status

	GPID=$(as "$last" "$ctl" run -d --home-fs -- python3 -c 'import errno, os, sys, time
with open(sys.argv[1] + ".up", "w") as f: print("up", file=f)
try:
    while True:
        os.stat("/etc/passwd")
        time.sleep(.2)
except OSError as e:
    with open(sys.argv[1], "w") as f: print(errno.errorcode[e.errno], file=f)
time.sleep(1000)' "$said") || return
	NODE=$last says "$said.up" up && as "$last" "$ctl" migrate "$GPID" n2 || return
	sleep 1
	lab crash "$last"
	NODE=n2 says "$said" '^EIO$' 90 || on n2 sh -c 'for p in $(pgrep -x python3); do
		cat /proc/$p/stack; ls -l /proc/$p/fd; done; "$0" peers; "$0" ps; dmesg | tail -n 5' "$ctl"
	on n2 grep -q EIO "$said" && as n2 "$ctl" kill -s KILL "$GPID" && ctl n2 down && goes_up n2
	status=$?
	lab boot "$last" >/dev/null 2>&1 || { echo "$last does not boot again"; return 1; }
	alive_again "$last" && [ $status = 0 ]
}

# A lock on the home file system prevents a migration and is named as the reason. Once it is
# released, the process migrates. A shared writable mapping cannot be made on a remote host.
test_homefs_refusals() {
	local what said dir=/var/tmp/homefs.$count
	local run_options=(--home-fs)

	said=$(on n1 "$ctl" run --home-fs true 2>&1) && { echo "root's files are served"; return 1; }
	grep -q "root's files" <<<"$said" || { echo "$said"; return 1; }
	start dfork refuse nothing && ends_well && grep -q '^reason: .*--home-fs' "$(here "$OUT")" ||
		{ cat "$(here "$OUT")"; return 1; }
	on n1 mkdir -m 777 "$dir" || return
	GPID=$(as n1 "$ctl" run -d --home-fs -- python3 -c 'import fcntl, mmap, os, sys, time
os.chdir(sys.argv[1])
def await_next(what):
    with open("at." + what, "w") as f: print("here", file=f)
    while not os.path.exists("next." + what): time.sleep(.1)
await_next("start")
gone = open("gone", "w+b"); os.remove("gone"); gone.write(b"gone" * 50000); gone.flush()
f = open("kept", "w+b"); fcntl.flock(f, fcntl.LOCK_EX); await_next("lock"); f.close()
f = open("kept", "w+b"); f.truncate(4096)
try: m = mmap.mmap(f.fileno(), 4096)
except OSError: m = None		# the mount refuses it; the file alone may move
if m: f.close()
await_next("shared" if m else "unmapped")
f.close()
if m: m.close()
await_next("end")
gone.seek(0)
sys.exit(gone.read() != b"gone" * 50000)' "$dir") && move n2 || return
	for what in start lock unmapped end; do
		NODE=n1 says "$dir/at.$what" here || return
		as n2 "$ctl" explain "$GPID" "${NODES[-1]}" >"$work/said" || { cat "$work/said"; return 1; }
		case $what in
		start|unmapped|end)
			grep -q 'nothing stands in the way' "$work/said" || { cat "$work/said"; return 1; } ;;
		*)
			grep -q "^stop: .*$what" "$work/said" || { echo "$what: $(cat "$work/said")"; return 1; }
			! as n1 "$ctl" migrate "$GPID" "${NODES[-1]}" >"$work/said" 2>&1 && grep -q "$what" "$work/said" ||
				{ echo "moved with $what: $(cat "$work/said")"; return 1; } ;;
		esac
		[ "$what" = end ] || on n1 touch "$dir/next.$what" || return
	done
	said=$(as n2 "$ctl" checkpoint "$GPID" /tmp/homefs.image 2>&1) && { echo "kept in a file abroad"; return 1; }
	grep -q 'before it is at home' <<<"$said" || { echo "$said"; return 1; }
	move n1 && as n1 "$ctl" checkpoint "$GPID" /tmp/homefs.image && on n1 touch "$dir/next.end" &&
		as n1 "$ctl" wait "$GPID"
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
test_homefs_locks() {
	local dir=/var/tmp/homefs.$count

	on n1 mkdir -m 777 "$dir" || return
	GPID=$(as n1 "$ctl" run -d --home-fs -- python3 -c 'import fcntl, os, subprocess, sys, time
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

homefs_tests() {
	add -                "home's files and locks" test_homefs_locks
	add gate,debug,slow  "home's files abroad" test_homefs
	add -                "home's files and what cannot move" test_homefs_refusals
	add slow             "home's files when home is lost" test_homefs_lost
}
