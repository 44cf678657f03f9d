# SPDX-License-Identifier: GPL-2.0
#
# Unix sockets, named pipes, inotify and System V IPC are the home node's, wherever a job runs.

# test_ipc TEST [ARGUMENT]
test_ipc() { as n1 python3 "$top/selftests/vm/guest/ipc.py" "$1" "$ctl" n2 "${NODES[-1]}" "${@:2}"; }

test_mpi() {
	command -v mpicc >/dev/null || { echo "needs libopenmpi-dev"; return 4; }
	mpicc -o "$(here "$SHARED/ranks")" "$top/selftests/vm/guest/ranks.c" && test_ipc mpi "$SHARED/ranks"
}

ipc_tests() {
	add debug      "ipc: unix sockets that are bound and connected abroad" test_ipc names
	add debug      "ipc: descriptors on unix sockets" test_ipc descriptors
	add wide,debug "ipc: credentials on unix sockets" test_ipc credentials
	add -          "ipc: a named pipe that is opened abroad" test_ipc fifo
	add -          "ipc: inotify watches that are added abroad" test_ipc inotify
	add debug      "ipc: System V objects" test_ipc sysv
	add -          "ipc: a call that needs home in a job that cannot move" test_ipc stranded
	add -          "ipc: a call that needs home outlasts a passing obstacle" test_ipc delayed
	add slow       "ipc: Python's multiprocessing with fork" test_ipc multiprocessing fork
	add slow       "ipc: Python's multiprocessing with spawn" test_ipc multiprocessing spawn
	add slow       "ipc: Python's multiprocessing with forkserver" test_ipc multiprocessing forkserver
	add slow       "ipc: Open MPI" test_mpi
	add debug      "ipc: named unix sockets that are bound at home" test_bound_at_home
}

test_bound_at_home() {
	start bound && move n2 && stop
}
