# SPDX-License-Identifier: GPL-2.0
#
# Unix sockets, named pipes, inotify and System V IPC are the home node's, wherever a job runs.

# test_ipc TEST [ARGUMENT]
test_ipc() { as n1 python3 "$top/selftests/vm/guest/ipc.py" "$1" "$ctl" n2 "${NODES[-1]}" "${@:2}"; }

test_mpi() {
	command -v mpicc >/dev/null || { echo "needs libopenmpi-dev"; return 4; }
	mpicc -o "$(here "$SHARED/ranks")" "$top/selftests/vm/guest/ranks.c" && test_ipc mpi "$SHARED/ranks"
}

# The job has used up its claims. Each attachment made the module search them all, without a pause.
test_many_attachments() {
	local status=0

	GPID=$(as n1 "$ctl" run -d --pin -- python3 -Suc 'import ctypes
libc = ctypes.CDLL(None)
for i in range(4096): libc.semget(0, 1, 0o600)
segment = libc.shmget(0, 4096, 0o600)
for i in range(30000): libc.shmat(segment, None, 0)
print("ready"); libc.pause()') && poll 180 has_logged ready &&
		{ as n1 "$ctl" explain "$GPID" || [ $? = 1 ]; } || status=1
	put_down && as n1 ipcrm --all && return $status
}

ipc_tests() {
	add slow       "ipc: a segment that is attached very often" test_many_attachments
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
