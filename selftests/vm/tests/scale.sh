# SPDX-License-Identifier: GPL-2.0
#
# What large jobs meet: many files and threads, vast mappings, and operations that take long.

# test_scale TEST [ARGUMENT...]
test_scale() {
	[ -n "${CGROUP:-}" ] || limited_cgroup || return
	in_cgroup prlimit --nofile=4096 \
		python3 "$top/selftests/vm/guest/scale.py" "$1" "$ctl" n2 n2 "${@:2}"
}

# test_excess TEST: the job has the most descriptors that systemd allows a user.
test_excess() {
	on n1 prlimit --nofile=524288 setpriv --reuid "$USER" --regid nogroup --clear-groups \
		python3 "$top/selftests/vm/guest/scale.py" "$1" "$ctl" n2 n2
}

# with_slow_disk RATE COMMAND...: $CGROUP, which is new, writes RATE bytes a second.
with_slow_disk() {
	local status=0

	needs_disks && needs_io_limits && limited_cgroup || return
	on n1 sh -ec 'cd /sys/fs/cgroup; echo +io >cgroup.subtree_control
		echo "$(stat -c %Hd:%Ld /local) wbps=$1" >"$0/io.max"' "$CGROUP" "$1" || return
	"${@:2}" || status=1
	on n1 sh -c 'echo -io >/sys/fs/cgroup/cgroup.subtree_control' && return $status
}

test_slow_sync() { with_slow_disk 100000 test_scale "${1:-slow_sync}" "/local/sync.$count"; }

# scale_job BEFORE DURING AFTER [OPTION...]: a Python job. It repeats DURING until "stop" is called.
scale_job() {
	OUT=$SHARED/scale.$count.out STOP=$SHARED/scale.$count.stop
	GPID=$(as n1 "$ctl" run -d "${@:4}" -- sh -c 'exec python3 -uc "$1" >>"$0" 2>&1' "$OUT" "
import mmap, os, signal, time
$1
print('ready')
while not os.path.exists('$STOP'): time.sleep(0.2); $2
$3
print('PASS')") && says "$OUT" ^ready
}

# Eight mappings merge into one, which is larger than the node's memory.
test_overcommitted() {
	scale_job 'ms = [mmap.mmap(-1, 200 << 20, mmap.MAP_PRIVATE) for _ in range(8)]
for m in ms: m[-1] = 7
ms[3][:8 << 20] = os.urandom(8 << 20)
def largest(): return max(-eval("0x" + l.split()[0].replace("-", "-0x")) for l in open("/proc/self/maps"))' \
		pass 'assert all(m[-1] == 7 for m in ms) and largest() >= 1600 << 20' &&
		keep && put_down && bring_back n1 && precopy n2 --bandwidth 4M &&
		as n1 "$ctl" migrate --stop-and-copy "$GPID" n1 && stop
}

# The restore stands still for 14 s while it loads the child. Both members have a watchdog of 10 s.
test_slow_restore() {
	local stall

	scale_job 'child = os.fork(); data = child or os.urandom(4096) * 24000
if not child: print("filled")
def clocks(): return [time.clock_gettime(c) for c in (1, 4, 6, 7)]
last = clocks()' \
		'signal.alarm(10); old, last = last, clocks(); assert all(0 <= b - a < 10 for a, b in zip(old, last))' \
		'assert not child or os.wait()[1] == 0' && says "$OUT" ^filled && IMAGE=/tmp/slow.$count &&
		as n1 "$ctl" checkpoint --kill "$GPID" "$IMAGE" && limited_cgroup || return
	on n1 sh -ec 'cd "$0"; until read -r _ anon <memory.stat && [ "$anon" -gt 40000000 ]; do :; done
		echo 1 >cgroup.freeze; sleep 14; echo 0 >cgroup.freeze' "$CGROUP" &
	stall=$!
	GPID=$(in_cgroup "$ctl" restore -d "$IMAGE") && wait $stall && stop && on n1 rm "$IMAGE"
}

# The quota has room for two bases and a few increments.
folds_within_quota() {
	local i

	scale_job 'm = bytearray(os.urandom(16 << 20))' 'm[:1 << 20] = os.urandom(1 << 20)' pass \
		--protect 1s || return
	for ((i = 0; i < 20; i++)); do is_saved || return; done
	stop
}

stops_during_checkpoint() {
	local dir=/local/busy.$count saving

	as n1 sh -c 'mkdir "$0" && chattr +S "$0"' "$dir" && scale_job 'm = os.urandom(32 << 20)' pass pass --pin ||
		return
	in_cgroup "$ctl" checkpoint "$GPID" "$dir/image" &
	saving=$!
	poll 60 on n1 grep -qE 'wbytes=[0-9]{7}' "$CGROUP/io.stat" && reboots n1
	wait $saving
	home_finds 'n1 running' && stop
}

# ThreadSanitizer reserves that much.
test_vast_area() {
	scale_job 'm = mmap.mmap(-1, 17 << 40, mmap.MAP_PRIVATE | 0x4000); m[0] = m[-1] = 7' pass \
		'assert m[0] == m[-1] == 7' && keep && put_down && bring_back n1 && move n2 && stop
}

test_mapped_often() {
	scale_job 'fd = os.memfd_create("window"); os.write(fd, b"x" * (16 << 20))
ms = [mmap.mmap(fd, 0, mmap.MAP_SHARED | mmap.MAP_POPULATE) for _ in range(40)]' pass \
		'ms[0][5] = 7; assert ms[-1][5] == 7' && move n2 && stop
}

test_restore_near_limit() {
	scale_job 'm = mmap.mmap(-1, 48 << 20); m[::4096] = b"x" * 12288' pass 'assert m[-4096] == 120' &&
		keep && put_down && limited_cgroup memory.max=90M memory.swap.max=0 &&
		GPID=$(in_cgroup "$ctl" restore -d "$IMAGE") && stop
}

test_many_clients() {
	local ports status=0 client

	ports=$(on n1 sysctl -n net.ipv4.ip_local_port_range) || return
	on n2 python3 -c 'import socket, time
cs = []
while len(cs) < 600:
	try: cs.append(socket.create_connection(("n1", 7311)))
	except ConnectionRefusedError: time.sleep(0.5)
cs[0].recv(1)' &
	client=$!
	scale_job 'import socket; s = socket.create_server(("", 7311), backlog=600)
cs = [s.accept()[0] for _ in range(600)]' pass pass && keep && put_down &&
		on n1 sysctl -qw net.ipv4.ip_local_port_range='40000 40999' && bring_back n1 && stop || status=1
	kill $client 2>/dev/null
	on n1 sysctl -qw net.ipv4.ip_local_port_range="$ports" && return $status
}

# n2 has more guests of one user than it can send at once, and no node accepts them before its stop.
test_many_guests() {
	local all status=0

	needs_disks && all=$(as n1 sh -ec 'for i in $(seq 40); do "$0" run -d --to n2 sleep 3000; done' "$ctl") &&
		ctl n1 set accept off && lab net n2 delay 100ms || return
	[ "${NODES[-1]}" = n2 ] || ctl n3 set accept off
	protect_sets n2 'drain_seconds = 1' lab reboot n2 || status=1
	lab net n2 heal && booted n2 && ctl n1 set accept on && ctl "${NODES[-1]}" set accept on || return
	[ "$(ctl n1 ps | grep -c 'running  *n1 ')" = "$(wc -l <<<"$all")" ] ||
		{ status=1; ctl n1 ps -a | tail -n 12; on n2 tail /var/log/continuum/continuumd.log; }
	sweep
	return $status
}

# The members' resident sizes add up to more than any node has.
test_worker_pool() {
	scale_job 'm = b"x" * (64 << 20)
for _ in range(15): os.fork() or time.sleep(3000)' pass pass && drained && [ "$(host)" != n1 ] && put_down
}

# A family cannot be saved to disk, and needs more than drain_seconds to leave.
test_long_drain() {
	needs_disks && start dfork sleep 24 n1 && says "$OUT" ^forked &&
		protect_sets n1 'drain_seconds = 1' reboots n1 && becomes 30 25 family_of "$GPID" &&
		as n1 "$ctl" kill -s KILL "$GPID" && nothing_left
}

# test_extreme BEFORE AFTER: the state that BEFORE makes survives a restore and a migration.
test_extreme() {
	scale_job "import ctypes as c, socket; L = c.CDLL(None); $1" pass "$2" && keep && put_down &&
		bring_back n1 && move n2 && stop
}

# The job is small, and cannot be frozen for 40 s.
stops_during_fsync() {
	GPID=$(in_cgroup "$ctl" run -d --pin -- sh -c 'echo ready
		dd if=/dev/zero of=$0 bs=4M count=1 oflag=direct; sleep 10; exit 7' "/local/synced.$count") &&
		poll 60 on n1 pgrep -r D -x dd && stops_as_for_shutdown
	local status=$?
	goes_up n1 && all_alive && [ $status = 0 ] && home_logged "$GPID is saved to disk" && home_status 7
}

# The service that starts file servers gets no CPU time for 20 s.
test_slow_home() {
	local waker status=0

	start counter && on n1 pkill -STOP -ox continuum-view || return
	{ sleep 20; on n1 pkill -CONT -ox continuum-view; } &
	waker=$!
	move n2 || status=1
	wait $waker && [ $status = 0 ] && stop
}

scale_tests() {
	add debug      "scale: a timer with a high id" test_extreme 't = c.c_void_p()
for _ in range(100001): L.timer_create(1, None, c.byref(t)); L.timer_delete(t)
L.timer_create(1, None, c.byref(t))' 'assert L.timer_delete(t) == 0'
	add wide       "scale: timers that never expire" test_extreme 't = c.c_void_p(); fd = L.timerfd_create(0, 0)
v = (c.c_long * 4)(0, 0, 2**63 - 1, 0); L.timer_create(0, None, c.byref(t))
assert L.timerfd_settime(fd, 3, v, None) == L.timer_settime(t, 0, v, None) == L.setitimer(0, v, None) == 0' \
		'for get, of in (L.timerfd_gettime, fd), (L.timer_gettime, t), (L.getitimer, 0): assert not get(of, v) and v[2] > 1e9'
	add debug      "scale: a full unix socket of the largest size" test_extreme 'a, b = socket.socketpair()
a.setsockopt(1, socket.SO_SNDBUF, 1 << 24); size = a.getsockopt(1, socket.SO_SNDBUF)
sent = a.send(bytes(1 << 24), socket.MSG_DONTWAIT)' \
		'assert len(b.recv(1 << 24)) == sent and a.getsockopt(1, socket.SO_SNDBUF) == size'
	add -          "scale: a locked mapping beyond its file" test_extreme 'fd = os.memfd_create("x")
os.ftruncate(fd, 4096); L.mmap(None, 32768, 3, 0x2001, fd, c.c_long(0))' \
		'assert open("/proc/self/status").read().split("VmLck:")[1].split()[0] == "32"'
	add -          "scale: an area of 17 TiB" test_vast_area
	add debug      "scale: shared memory is mapped forty times" test_mapped_often
	add debug      "scale: shared memory is restored near the memory limit" test_restore_near_limit
	add -          "scale: more clients than ports are restored" test_many_clients
	add slow       "scale: forty guests outlive their host" test_many_guests
	add slow       "scale: 4,000 open files" test_scale files
	add slow       "scale: 160 threads read past the cache" test_scale readers direct
	add wide,debug "scale: 160 threads read through the cache" test_scale readers cached
	add wide       "scale: a mapped file is written while its server stalls" test_scale stalled writer
	add -          "scale: a mapped file is read while its server stalls" test_scale stalled reader
	add -          "scale: a writer follows many readers while the server stalls" \
		test_scale stalled writer crowded
	add -          "scale: many readers come while the server stalls" test_scale stalled reader crowded
	add slow       "scale: a drain moves a pool of forked workers" test_worker_pool
	add slow       "scale: a family leaves a home that reboots" test_long_drain
	add slow       "scale: a mapped file is written during a slow fsync" test_slow_sync
	add wide,debug "scale: a mapping that is larger than the memory" test_overcommitted
	add slow       "scale: a slow restore does not advance the clocks" test_slow_restore
	add slow       "scale: a protected job fills its quota" protect_sets n1 'protect_user_max = 84M' folds_within_quota
	add slow       "scale: a node reboots during a slow checkpoint" with_slow_disk 350000 stops_during_checkpoint
	add slow       "scale: one file is polled many times at once" test_excess pollers
	add slow       "scale: an epoll watches one file many times" test_excess watchers
	add slow       "scale: a node shuts down during a slow write" with_slow_disk 100000 stops_during_fsync
	add -          "scale: a job leaves a home that is very slow" test_slow_home
	add slow       "scale: a thread uses a mapped file during a slow fsync" test_slow_sync slow_thread
	add debug      "scale: a slow deputy does not time a read out" test_scale slow_deputy
}
