# SPDX-License-Identifier: GPL-2.0
#
# Unix sockets, named pipes, inotify and System V IPC are the home node's, wherever a job runs.

test_ipc() { LIMIT=$((120 * SLOW)) as n1 python3 "$top/selftests/vm/guest/ipc.py" "$1" "$ctl" n2 "${NODES[-1]}"; }

ipc_tests() {
	add debug      "ipc: unix sockets that are bound and connected abroad" test_ipc names
	add debug      "ipc: descriptors on unix sockets" test_ipc descriptors
	add gate,debug "ipc: credentials on unix sockets" test_ipc credentials
	add -          "ipc: a named pipe that is opened abroad" test_ipc fifo
	add -          "ipc: inotify watches that are added abroad" test_ipc inotify
	add debug      "ipc: System V objects" test_ipc sysv
	add -          "ipc: a call that needs home in a job that cannot move" test_ipc stranded
	add debug      "ipc: named unix sockets that are bound at home" test_bound_at_home
}

test_bound_at_home() {
	start bound && move n2 && stop
}
