# SPDX-License-Identifier: GPL-2.0
#
# Sockets, which stay on the home node.

# with_peer PROGRAM: start its peer outside Continuum, then the workload.
with_peer() {
	local dir=/tmp/socks.$count

	STOP=$SHARED/$1.$count.$((${run_nr:-0} + 1)).stop
	on n1 mkdir -m 777 "$dir" || return
	as n1 "$bin/socks" peer "$STOP" "$dir" >"$work/peer" 2>&1 &
	peer=$!
	start "$1" "$dir"
}

# Wait for the peer, which must pass too.
peer_ends() {
	wait "$peer" || { echo "the peer: exit status $?"; cat "$work/peer"; return 1; }
	note "$(sed -n 1p "$work/peer")"
}

test_sockets() {
	local n status=0 peer

	with_peer "$1" || status=$?
	if [ $status = 0 ]; then
		for n in "${NODES[@]:1}" n1 n2 "${@:2}"; do
			sleep 0.5
			move "$n" || { status=1; break; }
			! grep -h '^FAIL' "$(here "$OUT")" "$work/peer" || { status=1; break; }
		done
	fi
	[ $status = 0 ] && stop || status=1
	touch "$(here "$STOP")"
	peer_ends && [ $status = 0 ]
}

# Python's web server migrates while a client fetches pages without errors.
test_web_server() {
	local n dir=$SHARED/web.$count status=0 fetch port

	on n1 sh -c 'mkdir -m 777 "$0" && seq 30000 >"$0/page"' "$dir" || return
	GPID=$(as n1 sh -c 'cd / && exec "$0" run -d -- sh -c '\''exec python3 -u -m http.server \
		--bind 127.0.0.1 --directory "$1" 0 >"$0" 2>&1'\'' "$1" "$2"' \
		"$ctl" "$SHARED/web.$count.out" "$dir") || return
	says "$SHARED/web.$count.out" 'port [0-9]+' 60 || return
	port=$(sed -n 's/.*port \([0-9]*\).*/\1/p' "$(here "$SHARED/web.$count.out")" | head -n 1)
	as n1 python3 -c 'import http.client, os, sys, time
port, stop, page = int(sys.argv[1]), sys.argv[2], open(sys.argv[3], "rb").read()
n = 0
while not os.path.exists(stop):
    c = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    c.request("GET", "/page")
    r = c.getresponse()
    body = r.read()
    assert r.status == 200 and body == page, (r.status, len(body))
    n += 1
    time.sleep(.05)
print(n, "pages")' "$port" "$SHARED/web.$count.stop" "$dir/page" >"$work/pages" 2>&1 &
	fetch=$!
	for n in "${NODES[@]:1}" n1 n2; do
		sleep 1
		move "$n" || { status=1; break; }
	done
	sleep 1
	touch "$(here "$SHARED/web.$count.stop")"
	wait $fetch || { cat "$work/pages"; status=1; }
	as n1 "$ctl" kill -s INT "$GPID" && as n1 "$ctl" wait "$GPID"
	note "$(tail -n 1 "$work/pages")"
	return $status
}

# A process and its child create sockets on a remote host. The sockets are reachable on the home
# node, and survive further migrations.
test_new_sockets() {
	local n

	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec >"$0" 2>&1; exec python3 -c "$1" "$0.go" "$0.stop"' \
		"$SHARED/new.$count" 'import os, socket, sys, time
print("ready", flush=True)
while not os.path.exists(sys.argv[1]): time.sleep(.1)
child = os.fork()
s = socket.create_server(("127.0.0.1", 0))
u = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
print("%s port %d" % ("parent" if child else "child", s.getsockname()[1]), flush=True)
c, who = s.accept()
c.sendall(b"%s of %d" % (c.recv(100), s.getsockname()[1]))
c.close()
while not os.path.exists(sys.argv[2]): time.sleep(.1)
if not child: os._exit(3)
print("PASS" if os.waitstatus_to_exitcode(os.wait()[1]) == 3 else "FAIL", flush=True)') || return
	OUT=$SHARED/new.$count STOP=$SHARED/new.$count.stop
	says "$OUT" ready && move n2 && touch "$(here "$OUT.go")" && says "$OUT" 'parent port' &&
		says "$OUT" 'child port' && move "${NODES[-1]}" || { cat "$(here "$OUT")"; return 1; }
	# shellcheck disable=SC2013 # each line is one word
	for n in $(sed -n 's/.* port //p' "$(here "$OUT")"); do
		as n1 python3 -c 'import socket, sys
c = socket.create_connection(("127.0.0.1", int(sys.argv[1])), 60)
c.sendall(b"hello")
assert c.recv(100) == b"hello of " + sys.argv[1].encode()
assert c.recv(1) == b""' "$n" || return
	done
	move n1 && stop
}

# Idioms of threaded programs: signals, shutdown() to wake a receiver, and reuse of a port.
test_idioms() {
	OUT=$SHARED/idioms.$count STOP=$SHARED/idioms.$count.stop
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec "$1" "$2" >"$0" 2>&1' "$OUT" "$top/selftests/vm/guest/idioms.py" "$STOP") || return
	says "$OUT" ready && move n2 && touch "$(here "$STOP.go")" && says "$OUT" '^done' 180 && move n1 && stop
}

# During a network outage socket calls wait, and no data is lost.
test_sockets_cut() {
	local peer status=0

	with_peer socks || return
	move n2 && sleep 1 && lab net n2 cut && sleep 3 && lab net n2 heal && alive_again n2 || status=1
	[ $status = 0 ] && sleep 1 && move "${NODES[-1]}" && stop || { status=1; cat "$(here "$OUT")"; }
	touch "$(here "$STOP")"
	peer_ends && [ $status = 0 ]
}

# Killing the process on a remote host closes its sockets on the home node.
test_sockets_killed() {
	local peer before

	before=$(on n1 sh -c 'ss -Htan | wc -l')
	with_peer socks && move n2 && sleep 1 && as n1 "$ctl" kill -s KILL "$GPID" || return
	as n1 "$ctl" wait "$GPID"
	[ $? = 137 ] || return
	touch "$(here "$STOP")" "$(here "$STOP.done")"
	on n1 pkill -x socks	# the peer, whose connections were cut
	wait "$peer"
	becomes 20 1 sockets_as "$before"
}

# sockets_as N: print 1 if n1 has at most N TCP sockets.
sockets_as() { on n1 sh -c '[ "$(ss -Htan state all exclude time-wait | wc -l)" -le "$0" ] && echo 1 || echo 0' "$1"; }

# "explain" must not hold references to files: epoll would then report events for a closed one.
test_looked_at() {
	local i out=$SHARED/looked.$count

	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec python3 -c "$1" "$0.stop" >"$0" 2>&1' "$out" 'import os, select, socket, sys
e = select.epoll()
held = [os.pipe() for i in range(150)]	# these make the inspection slow
n = 0
print("ready", flush=True)
while not os.path.exists(sys.argv[1]):
    for i in range(100):
        a, b = socket.socketpair()
        e.register(a, select.EPOLLIN)
        b.send(b"x")
        a.close()
        if e.poll(0): sys.exit("FAIL: an event for what is closed, after %d" % n)
        b.close()
        n += 1
print(n, "closed")') || return
	says "$out" ready || return
	as n1 sh -c 'for i in $(seq "$2"); do "$0" explain "$1" || exit; done' "$ctl" "$GPID" 25 >"$work/said" ||
		{ cat "$work/said" "$(here "$out")"; return 1; }
	touch "$(here "$out.stop")"
	as n1 "$ctl" wait "$GPID" || { cat "$(here "$out")"; return 1; }
	note "$(tail -n 1 "$(here "$out")")"
}

# The move interrupts a call that has got one of its two datagrams.
test_after_partial_recvmmsg() {
	GPID=$(as n1 "$ctl" run -d -- python3 -Suc 'import ctypes, socket
libc = ctypes.CDLL(None, use_errno=True); heads = (ctypes.c_long * 16)()
s = socket.socket(type=socket.SOCK_DGRAM); s.bind(("127.0.0.1", 0)); s.connect(s.getsockname())
s.send(b"1"); print("ready"); libc.recvmmsg(s.fileno(), heads, 2, 0, None)
print(libc.recv(s.fileno(), heads, 1, socket.MSG_DONTWAIT), ctypes.get_errno()); libc.pause()') &&
		poll 60 has_logged ready && sleep 1 && as n1 "$ctl" migrate --stop-and-copy "$GPID" n2 &&
		becomes 30 'ready -1 11' logged_lines && put_down
}

sockets_tests() {
	add - "sockets: a receive after an interrupted recvmmsg" test_after_partial_recvmmsg
	add gate,smoke,debug,versions "sockets stay at home" test_sockets socks
	add -                "sockets stay at home static" test_sockets socks.static n1
	add -                "a web server" test_web_server
	add -                "sockets made on the way" test_new_sockets
	add -                "sockets and threads" test_idioms
	add -                "looked at while it closes files" test_looked_at
	add -                "sockets and a network that fails" test_sockets_cut
	add -                "sockets of who is killed" test_sockets_killed
}
