# SPDX-License-Identifier: GPL-2.0
#
# Sockets in checkpoints. The helpers are those of checkpoint.sh, images.sh and batch.sh.

# with_sockets COMMAND...: run COMMAND beside a job that has all kinds of sockets.
with_sockets() {
	local script=$top/selftests/vm/guest/saved_sockets.py dir=/tmp/sockets.$count status=0

	on n1 test -e /proc/net/if_inet6 || { echo "this kernel has no IPv6"; return 4; }
	OUT=$SHARED/sockets.$count.out STOP=$SHARED/sockets.$count.stop
	as n1 mkdir "$dir" || return
	as n1 python3 "$script" outside "$dir" &
	says "$dir/port" . && GPID=$(as n1 "$ctl" run -d "${run_options[@]}" -- \
		sh -c 'exec "$@" >>"$0" 2>&1' "$OUT" python3 "$script" job "$dir" "$STOP") &&
		says "$OUT" '^ready|Error' && "$@" || { status=1; cat "$(here "$OUT")"; }
	as n1 rm -r "$dir"
	wait
	return $status
}

# verified WORD: see guest/saved_sockets.py
verified() { echo "$1" >"$(here "$STOP.new")" && mv "$(here "$STOP.new")" "$(here "$STOP")" && stop; }

sockets_run_on() { keep && keep && verified same; }

# sockets_restored NODE WORD
sockets_restored() {
	keep && put_down && bring_back "$1" && restore_said 'connection to 127.0.0.1:.* is reset' &&
		restore_said 'forgets what other programs have sent to its sockets' &&
		restore_said 'connection through .*/stream is reset' && ! grep 'waiting' "$work/restore" &&
		{ [ "$2" = restored ] || restore_said 'is not on this node: the socket gets'; } &&
		verified "$2"
}

sockets_moved() { move n2 && sockets_restored n1 restored; }

sockets_twice() {
	keep && as n1 "$ctl" image "$IMAGE" | grep 'network tcp 127.0.0.1:.* -> ' && put_down &&
		bring_back n1 && move n2 && keep b && put_down && bring_back n1 && verified restored
}

# test_sockets_peer_reset NODE [CODE [END [OPTION...]]]: the peer of a job that will go on from its
# checkpoint sees no end of data. The job runs CODE first. The command END kills it.
test_sockets_peer_reset() {
	local peer path=/tmp/reset.$count status=0

	OUT=$SHARED/reset.$count
	as n1 sh -c 'exec "$@" >"$0"' "$OUT" python3 -uSc 'import socket, sys
servers = [socket.create_server(("127.0.0.1", int(sys.argv[1]))), socket.create_server(sys.argv[2], family=socket.AF_UNIX)]
print("listens"); peers = [s.accept()[0] for s in servers]; print("ready")
for peer in peers:
	try: sys.exit(f"{peer} has given {peer.recv(1)}")
	except ConnectionResetError: pass' $((4800 + count)) "$path" &
	peer=$!
	says "$OUT" ^listens && GPID=$(as n1 "$ctl" run -d --to "$1" "${@:4}" -- timeout 900 python3 -Sc "${2:-}"'
import signal, socket, sys
tcp, unix = socket.create_connection(("127.0.0.1", sys.argv[1])), socket.socket(socket.AF_UNIX)
unix.connect(sys.argv[2]); signal.pause()' $((4800 + count)) "$path") && says "$OUT" ^ready &&
		"${3:-kills_at_checkpoint}" || { status=1; on n1 pkill -f "$path"; }
	wait $peer && return $status
}

kills_at_checkpoint() { as n1 "$ctl" checkpoint --kill "$GPID" "$OUT.image"; }

# The host kills the child for lack of memory, and so ends the protected job for a restart.
loses_child() {
	is_saved && on n2 sh -c 'echo f >/proc/sysrq-trigger' && protect_is 'n1 running' && put_down
}

test_sockets_reset_for_restart() {
	quietly n2 test_sockets_peer_reset n2 'open("/proc/self/oom_score_adj", "w").write("1000")' \
		loses_child --protect 1s
}

# Its page tables make the exit of the child slow.
test_sockets_reset_by_slow_child() {
	test_sockets_peer_reset n1 'import mmap
m = mmap.mmap(-1, 32 << 30, mmap.MAP_PRIVATE | 0x4000, mmap.PROT_READ); m.madvise(15); m.madvise(22)'
}

# The exit record does not wait for the child, which closes its sockets afterwards.
destroys_stuck_job() {
	local id status=0

	id=$(id_of_node n1) &&
		says "$server" '^holds' && as n1 perl -e 'open(D, "+<", "/dev/continuum") &&
			ioctl(D, 0x4315, $destroy = pack("L4x256", 272, 0, @ARGV)) or die $!' "${GPID#*.}" "$id" &&
		LIMIT=$((30 * SLOW)) is_killed || status=1
	end_fuse n1
	return $status
}

reset_by_stuck_child() {
	test_sockets_peer_reset n1 "import _thread; _thread.start_new_thread(open('$fuse/file').read, ())" destroys_stuck_job
}

# A client is killed at its checkpoint before the server has accepted it. Then the server is saved.
test_sockets_unaccepted_reset() {
	local server out

	start_asked 'a = s.create_server("\0half", family=s.AF_UNIX); a.setblocking(False)' \
		'attempt(lambda: (c := a.accept()[0]).recv(9) + c.recv(9))' && server=$GPID out=$OUT &&
		start_python 'c = s.socket(s.AF_UNIX); c.connect("\0half"); c.send(b"half")' && kills_at_checkpoint &&
		GPID=$server OUT=$out && keep && put_down && bring_back n1 && answers EAGAIN
}

tcp_pair='l = s.create_server(("127.0.0.1", 0)); a = s.create_connection(l.getsockname()); b = l.accept()[0]'

test_sockets_urgent_taken() {
	start_python "$tcp_pair
a.send(b'abc!', s.MSG_OOB); a.send(b'def'); time.sleep(1); b.recv(1, s.MSG_OOB)" &&
		no_checkpoint out-of-band && put_down
}

test_sockets_large_send_buffer() {
	local old status=0

	old=$(on n1 sysctl -n net.core.wmem_max) && on n1 sysctl -qw net.core.wmem_max=$((20 << 20)) || return
	start_asked "$tcp_pair
a.setsockopt(1, s.SO_SNDBUF, 20 << 20); a.sendall(bytes(18 << 20))" 'len(b.recv(18 << 20, s.MSG_WAITALL))' &&
		keep && put_down && bring_back n1 && answers $((18 << 20)) || status=1
	on n1 sysctl -qw "net.core.wmem_max=$old" && return $status
}

test_sockets_abroad() {
	local run_options=(--to n2)

	with_sockets "$@"
}

# start_python CODE [WRAPPER...]: a job that runs CODE and sleeps. s is the module socket.
start_python() {
	OUT=$SHARED/python.$count.$RANDOM
	GPID=$(as n1 "${@:2}" "$ctl" run -d -- python3 -c "import os, socket as s, sys, time
$1
print('ready', file=open(sys.argv[1], 'w'), flush=True); time.sleep(600)" "$OUT") && says "$OUT" ready
}

# The job has bound port 81 while that was allowed.
test_sockets_privileged() {
	local status=0 limit=/proc/sys/net/ipv4/ip_unprivileged_port_start

	on n1 sh -c "echo 80 >$limit" && start_python 'a = s.create_server(("", 81))' && keep || status=1
	on n1 sh -c "echo 1024 >$limit" && [ $status = 0 ] &&
		no_checkpoint 'fd 3: a socket on a privileged port' && put_down &&
		refused n1 'TCP port 81: Permission denied' "$IMAGE"
}

test_sockets_port_taken() {
	start_python 'a = s.socket(); a.bind(("", 4711)); a.listen()' && keep &&
		refused n1 'TCP port 4711: Address already in use' --as-new "$IMAGE" && put_down
}

# After the checkpoint, the job closes a connection itself. That holds the listener's port.
test_sockets_time_wait() {
	start_python 'a = s.socket(); a.bind(("", 4712)); a.listen()
import signal
def serve(*_): b = s.create_connection(("127.0.0.1", 4712)); a.accept()[0].close(); os._exit(7)
signal.signal(signal.SIGUSR1, serve)' && keep && as n1 "$ctl" kill -s USR1 "$GPID" && ends_with_7 &&
		bring_back n1 && restore_said 'holds TCP port 4712' &&
		as n1 "$ctl" kill -s USR1 "$GPID" && ends_with_7
}

# Two sockets share a port, and their peers share another. One has a long timeout.
test_sockets_shared_port() {
	start_python 'import signal, struct
def udp(*name): a = s.socket(type=s.SOCK_DGRAM); a.setsockopt(1, s.SO_REUSEADDR, 1); a.bind(name); return a
pairs = [(udp("127.0.0.1", 4713), udp(f"127.0.0.{i}", 4714)) for i in (1, 2)]
for a, b in pairs: a.connect(b.getsockname()); b.sendto(b.getsockname()[0].encode(), a.getsockname())
a.setsockopt(1, s.SO_RCVTIMEO, hours := struct.pack("ll", 7200, 0))
def right(a, b): return a.recvfrom(99, s.MSG_DONTWAIT) == (b.getsockname()[0].encode(), b.getsockname())
signal.signal(signal.SIGUSR1, lambda *_: os._exit(7 * (all(right(*p) for p in pairs) and
	a.getsockopt(1, s.SO_RCVTIMEO, 16) == hours)))' && keep && put_down && bring_back n1 &&
		as n1 "$ctl" kill -s USR1 "$GPID" && ends_with_7
}

test_sockets_relative() {
	start_python "os.chdir('/tmp'); a = s.socket(s.AF_UNIX); a.bind('relative.$count'); a.listen()" &&
		keep && put_down && bring_back n1 && as n1 python3 -c "import socket as s
s.socket(s.AF_UNIX).connect('/tmp/relative.$count')" && put_down
}

test_sockets_directory() {
	start_python "os.mkdir(d := '/tmp/closed.$count'); a = s.socket(s.AF_UNIX); a.bind(d + '/name')
os.chmod(d, 0o500)" && no_checkpoint 'fd 3: a unix socket in a directory' && put_down
}

# As mpirun does, the job waits for the first writer of a named pipe in a temporary directory.
test_restored_fifo() {
	local fifo=/tmp/fifo.$count/name

	start_python "import select, signal
os.mkdir('${fifo%/*}'); os.mkfifo('$fifo'); a = os.open('$fifo', os.O_NONBLOCK)
signal.signal(signal.SIGUSR1, lambda *_: os._exit(7 + len(select.select([a], [], [], 0)[0])))" &&
		keep && put_down && bring_back n2 && on n2 test -p "$fifo" &&
		as n1 "$ctl" kill -s USR1 "$GPID" && ends_with_7
}

test_restored_temporary() {
	DIR=/tmp/temporary.$count STEP=$SHARED/step.$count
	GPID=$(as n1 "$ctl" run -d -- sh -c "mkdir $DIR; exec >$DIR/out; $steps" "$STEP") &&
		has_lines "$DIR/out" 1 && keep && put_down && allow_step 2 && allow_step 3 &&
		bring_back n2 && ends_with_7 && [ "$(on n2 cat "$DIR/out" | xargs)" = '1 2 3' ]
}

# sockets_rare_options [NODE]: root's job sets the options, on NODE, and is restored.
sockets_rare_options() {
	local USER=root program='import os, socket as so, sys, time
def await_file(name):
    print("ready", name, flush=True)
    while not os.path.exists(sys.argv[1] + name): time.sleep(.2)
# SO_BUSY_POLL, SO_PREFER_BUSY_POLL, SO_INCOMING_CPU, SO_SELECT_ERR_QUEUE, IP_CHECKSUM
options = (1, 46, 50), (1, 69, 1), (1, 49, 0), (1, 45, 1), (0, 23, 1)
s = so.socket(so.AF_INET, so.SOCK_DGRAM)
await_file(".set")
for option in options: s.setsockopt(*option)
s.setsockopt(1, 33, 1 << 24)  # SO_RCVBUFFORCE
await_file("")
now = [s.getsockopt(*option[:2]) for option in options + ((1, so.SO_RCVBUF),)]
print("PASS" if now == [option[2] for option in options] + [2 << 24] else now)'

	OUT=$SHARED/rare.$count.out STOP=$SHARED/rare.$count.stop
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec "$@" >"$0" 2>&1' "$OUT" python3 -c "$program" "$STOP") &&
		says "$OUT" '^ready .set' && { [ -z "${1:-}" ] || move "$1"; } && touch "$(here "$STOP.set")" &&
		says "$OUT" '^ready $|Error' && keep && put_down && bring_back n1 && stop
}

# A server has one socket for each protocol, on one port. It has answered over IPv4.
test_sockets_two_protocols() {
	on n1 test -e /proc/net/if_inet6 || { echo "this kernel has no IPv6"; return 4; }
	start_python 'import signal
six, four, client = (s.socket(family, s.SOCK_DGRAM) for family in (s.AF_INET6, s.AF_INET, s.AF_INET))
six.setsockopt(s.IPPROTO_IPV6, s.IPV6_V6ONLY, 1); six.bind(("", 4715)); four.bind(("", 4715))
client.bind(("127.0.0.1", 4716)); four.sendto(b"\7", client.getsockname())
signal.signal(signal.SIGUSR1, lambda *_: os._exit(client.recv(1, s.MSG_DONTWAIT)[0]))' &&
		keep && put_down && bring_back n1 && as n1 "$ctl" kill -s USR1 "$GPID" && ends_with_7
}

# makes_interfaces NAME...: they get their indexes in this order.
makes_interfaces() {
	on n1 sh -c 'ip link del one 2>/dev/null; ip link del two 2>/dev/null; i=70
		for name; do ip link add "$name" index $((i += 1)) up type dummy || exit; done' - "$@"
}

test_sockets_interfaces() {
	local status=0

	on n1 modprobe dummy numdummies=0 || { echo "this kernel has no dummy interfaces"; return 4; }
	makes_interfaces one two && start_python 'index = s.if_nametoindex("one").to_bytes(4, "little")
a, b = s.socket(s.AF_INET, s.SOCK_DGRAM), s.socket(s.AF_INET6, s.SOCK_DGRAM)
a.setsockopt(s.IPPROTO_IP, s.IP_ADD_MEMBERSHIP, s.inet_aton("239.1.2.3") + bytes(4) + index)
b.setsockopt(s.IPPROTO_IPV6, s.IPV6_JOIN_GROUP, s.inet_pton(s.AF_INET6, "ff02::123") + index)' &&
		keep && put_down && makes_interfaces two one && bring_back n1 &&
		[ "$(on n1 ip maddress show dev one | grep -cE '239.1.2.3|ff02::123')" = 2 ] && put_down || status=1
	makes_interfaces && return $status
}

# start_asked CODE EXPRESSION: as start_python. "answers TEXT" then compares the expression's value.
start_asked() {
	start_python "import errno, select, signal
def attempt(call, *arguments):
	try: return call(*arguments)
	except OSError as error: return errno.errorcode[error.errno]
def unread(a): return list(iter(lambda: attempt(a.recvmsg, 9999, 99, s.MSG_DONTWAIT), 'EAGAIN'))
$1
def answer(*_): print('answer', $2, file=open(sys.argv[1], 'a'), flush=True); os._exit(7)
signal.signal(signal.SIGUSR1, answer)"
}

answers() {
	as n1 "$ctl" kill -s USR1 "$GPID" && ends_with_7 && grep -Fx "answer $1" "$(here "$OUT")" ||
		{ cat "$(here "$OUT")"; return 1; }
}

# net.unix.max_dgram_qlen does not hold for the peer of a socket.
test_sockets_long_queue() {
	start_asked 'a, b = (s.socket(s.AF_UNIX, s.SOCK_DGRAM) for _ in "ab")
a.bind("\0long.a"); b.bind("\0long.b"); a.connect("\0long.b"); b.setsockopt(1, s.SO_SNDBUF, 1 << 20)
for i in range(530): b.sendto(b"%d" % i, "\0long.a")' \
		'[int(m[0]) for m in unread(a)] == list(range(530))' &&
		keep && put_down && bring_back n1 && answers True
}

# far_peers add|del TYPE [DEVICE]: change the routes of test_sockets_unreachable.
far_peers() {
	on n1 sh -c 'ip route $0 $1 192.0.2.1 $2 && ip route $0 $1 2001:db8::1 $2' "$1" "$2" "${3:-}"
}

far_addresses() {
	on n1 sh -c 'ip address $0 192.0.2.1/32 dev lo && ip address $0 2001:db8::1/128 dev lo' "$1"
}

test_sockets_unreachable() {
	local status=0

	on n1 test -e /proc/net/if_inet6 || { echo "this kernel has no IPv6"; return 4; }
	far_peers add unicast 'dev lo' && start_asked 'peers = "192.0.2.1", "::ffff:192.0.2.1", "2001:db8::1"
ends = [s.socket(s.AF_INET6 if ":" in p else s.AF_INET, s.SOCK_DGRAM) for p in peers]
for a, p in zip(ends, peers): a.connect((p, 4717))
def echo(a):
	with s.socket(a.family, a.type) as b:
		a.settimeout(9); b.settimeout(9); b.bind(a.getpeername())
		a.send(b"x"); b.sendto(*b.recvfrom(9)); return a.recvfrom(9)[1][0]' \
		'*(attempt(echo, a) for a in ends)' && keep && put_down || status=1
	far_peers del unicast && far_peers add unreachable && bring_back n1 || status=1
	far_peers del unreachable && far_addresses add && [ $status = 0 ] &&
		answers '192.0.2.1 ::ffff:192.0.2.1 2001:db8::1' || status=1
	far_addresses del && return $status
}

# sockets_keep_relative DIRECTORY [NODE...]: the job binds there, and visits the nodes.
sockets_keep_relative() {
	local node

	start_asked "os.makedirs('$1/names.$count/in'); os.chdir('$1/names.$count')
a, b = (s.socket(s.AF_UNIX, s.SOCK_DGRAM) for _ in 'ab'); a.bind('in/a'); b.bind('./b')
b.connect('in/a'); b.send(b'x'); os.chdir('/usr')" \
		"b.getpeername(), b.sendto(b'x', '$1/names.$count/in/a'), *(m[3] for m in unread(a)),
		os.getcwd()" || return
	for node in "${@:2}"; do move "$node" || return; done
	keep && put_down && bring_back n1 && answers 'in/a 1 ./b ./b /usr'
}

test_sockets_lowered_buffer() {
	local status=0 limit=/proc/sys/net/core/rmem_max before

	start_asked 'a, b = (s.socket(type=s.SOCK_DGRAM) for _ in "ab"); a.bind(("127.0.0.1", 0))
def buffer(a): return a.getsockopt(1, s.SO_RCVBUF), a.getsockopt(1, 72)  # SO_BUF_LOCK
a.setsockopt(1, s.SO_RCVBUF, 200000); usual = buffer(b)
for i in range(150): b.sendto(bytes(1000), a.getsockname())
a.setsockopt(1, s.SO_RCVBUF, 110000)' 'len(unread(a)), *buffer(a), buffer(b) == usual' &&
		keep && put_down && bring_back n1 && answers '150 220000 2 True' &&
		before=$(on n1 cat $limit) || return
	on n1 sh -c "echo 110000 >$limit" && refused n1 'net.core.rmem_max' "$IMAGE" || status=1
	on n1 sh -c "echo $before >$limit" && return $status
}

# sockets_errors [NODE]: the job has taken the errors of the last two sockets.
sockets_errors() {
	start_asked 'ends = [s.socket(type=t | s.SOCK_NONBLOCK) for t in (s.SOCK_STREAM, s.SOCK_DGRAM) * 2]
for a in ends: a.connect_ex(("127.0.0.1", 1)) or a.send(b"x"); select.select([a], [], [])
def error(a): return a.getsockopt(1, s.SO_ERROR)
def take(*_): print("taken", *map(error, ends[2:]), file=open(sys.argv[1], "a"), flush=True)
signal.signal(signal.SIGUSR2, take)' '*map(error, ends * 2)' && { [ -z "${1:-}" ] || move "$1"; } &&
		as n1 "$ctl" kill -s USR2 "$GPID" && says "$OUT" 'taken 111 111' &&
		keep && put_down && bring_back n1 && answers '111 111 0 0 0 0 0 0'
}

# 8 is IP_PKTINFO.
test_sockets_packet_info() {
	on n1 test -e /proc/net/if_inet6 || { echo "this kernel has no IPv6"; return 4; }
	start_asked 'a, six, four = (s.socket(f, s.SOCK_DGRAM) for f in (s.AF_INET6, s.AF_INET6, s.AF_INET))
a.setsockopt(0, 8, 1); a.setsockopt(s.IPPROTO_IPV6, s.IPV6_RECVPKTINFO, 1); a.bind(("", 4718))
def send():
	for b, to in (four, "127.0.0.5"), (six, "::ffff:127.0.0.6"), (six, "::1"): b.sendto(b"x", (to, 4718))
	source = bytes(4) + s.inet_aton("127.0.0.7") + bytes(4)
	four.sendmsg([b"y"], [(0, 8, source)], 0, (s.gethostname(), 4718))
send(); first = [a.recvmsg(9, 99) for _ in range(4)]; send()' '(now := unread(a)) == first or now' &&
		keep && put_down && bring_back n1 && answers True
}

saved_sockets_tests() {
	add - "saved sockets: rare options" sockets_rare_options
	add - "saved sockets: rare options that are set on a remote host" sockets_rare_options n2
	add wide,debug "saved sockets: restored" with_sockets sockets_restored n1 restored
	add debug "saved sockets: the job runs on" with_sockets sockets_run_on
	add -     "saved sockets: restored on another node" with_sockets sockets_restored n2 elsewhere
	add -     "saved sockets: of a job that has moved" with_sockets sockets_moved
	add -     "saved sockets: restored, moved and restored" with_sockets sockets_twice
	add debug "saved sockets: made abroad, and the job runs on" test_sockets_abroad sockets_run_on
	add debug "saved sockets: made abroad, restored on another node" \
		test_sockets_abroad sockets_restored n2 elsewhere
	add -     "saved sockets: a privileged port" test_sockets_privileged
	add -     "saved sockets: the port is taken" test_sockets_port_taken
	add slow  "saved sockets: the port is in TIME_WAIT" test_sockets_time_wait
	add -     "saved sockets: UDP sockets that share a port" test_sockets_shared_port
	add -     "saved sockets: a relative name" test_sockets_relative
	add -     "saved sockets: a directory that is closed" test_sockets_directory
	add -     "restored: a named pipe that has had no writer" test_restored_fifo
	add -     "restored: a temporary file, on another node" test_restored_temporary
	add -     "saved sockets: UDP over IPv4 and IPv6 on one port" test_sockets_two_protocols
	add - "saved sockets: the interfaces have other indexes" test_sockets_interfaces
	add -     "saved sockets: a long queue of unix datagrams" test_sockets_long_queue
	add -     "saved sockets: no route to a UDP peer" test_sockets_unreachable
	add -     "saved sockets: relative names stay" sockets_keep_relative /tmp
	add -     "saved sockets: relative names, after a move" sockets_keep_relative /dev/shm n2
	add -     "saved sockets: relative names, back at home" sockets_keep_relative /tmp n2 n1
	add -     "saved sockets: a UDP buffer that was lowered" test_sockets_lowered_buffer
	add -     "saved sockets: pending errors" sockets_errors
	add -     "saved sockets: pending errors, on a remote host" sockets_errors n2
	add -     "saved sockets: a peer sees a reset, not an end" test_sockets_peer_reset n1
	add -     "saved sockets: the same from a remote host" test_sockets_peer_reset n2
	add -     "saved sockets: the same if the host ends the job for a restart" test_sockets_reset_for_restart
	add slow  "saved sockets: the same if a child is slow to exit" test_sockets_reset_by_slow_child
	add -     "saved sockets: the same if a child is stuck, which does not delay wait" \
		with_stalled_fuse n1 read reset_by_stuck_child
	add -     "saved sockets: an unaccepted connection that was reset" test_sockets_unaccepted_reset
	add -     "saved sockets: an urgent byte that was received ahead" test_sockets_urgent_taken
	add -     "saved sockets: a send buffer beyond tcp_wmem" test_sockets_large_send_buffer
	add -     "saved sockets: datagrams keep their destination" test_sockets_packet_info
}
