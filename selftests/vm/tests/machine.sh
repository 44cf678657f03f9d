# SPDX-License-Identifier: GPL-2.0
#
# A job has the devices, settings and network of its home, wherever it runs.

# test_machine USER TEST
test_machine() {
	USER=$1 as n1 env TMPDIR=/local python3 "$top/selftests/vm/guest/machine.py" "$2" "$ctl" n2 \
		"${NODES[-1]}"
}

test_large_pipe() {
	local status=0 limit=/proc/sys/fs/pipe-max-size

	on n1 sh -c "echo 4194304 >$limit" && test_machine "$USER" large_pipe || status=1
	on n1 sh -c "echo 1048576 >$limit" && return $status
}

yama_scope() { for n in "${NODES[@]}"; do on "$n" sh -c "echo $1 >/proc/sys/kernel/yama/ptrace_scope" || return; done; }

test_ptracer() {
	local n status=0

	on n1 test -d /proc/sys/kernel/yama || { echo "this kernel lacks Yama"; return 4; }
	yama_scope 1 && test_machine "$USER" ptracer || status=1
	yama_scope 0 && return $status
}

# The lab loads the module with insmod, which ignores its soft dependency.
test_host_formats() {
	local status=0

	on n2 sh -ec 'modprobe binfmt_misc; cd /proc/sys/fs; mount -t binfmt_misc x binfmt_misc
		echo :magic:M::HOST::/bin/true: >binfmt_misc/register
		echo :name:E::host::/bin/true: >binfmt_misc/register' && reload_module n2 &&
		test_machine "$USER" no_format || status=1
	on n2 sh -c 'cd /proc/sys/fs; echo -1 >binfmt_misc/status; umount binfmt_misc' && return $status
}

test_local_listing() {
	local status=0

	edit_configuration 's|^ *local_paths.*|& /local|' n1 n2 && test_machine "$USER" listing || status=1
	edit_configuration '/^ *local_paths/s| /local$||' n1 n2 && return $status
}

# local_libraries NODE NAME...: copy these libraries, in this order, into a new tree of local_paths.
local_libraries() {
	on "$1" sh -ec 'mount -t tmpfs -o mode=755 none /media
		for name; do cp -pL "/lib/x86_64-linux-gnu/$name" /media; done' sh "${@:2}" &&
		edit_configuration 's|^ *local_paths.*|& /media|' "$1"
}

test_local_inodes() {
	local status=0

	local_libraries n1 libblkid.so.1 libuuid.so.1 && local_libraries n2 libuuid.so.1 libblkid.so.1 &&
		test_machine "$USER" local_inodes || status=1
	edit_configuration '/^ *local_paths/s| /media$||' n1 n2 && on n1 umount -l /media &&
		on n2 umount -l /media && return $status
}

test_random_addresses() {
	local status=0

	addresses random n1 n2 && test_machine "$USER" fixed_addresses || status=1
	! $fixed || addresses fixed n1 n2
	return $status
}

# The migration copies the library, which frees its inode at home.
test_removed_library_on_host() {
	local program='import ctypes, os, shutil, sys, time
def load(name, i):
    return ctypes.CDLL(shutil.copy(f"/lib/x86_64-linux-gnu/{name}.so.1", f"{sys.argv[2]}/{i}.so"))
load("libuuid", "first"); os.unlink(sys.argv[2] + "/first.so"); print(1, flush=True)
while not os.path.exists(sys.argv[1] + ".2"): time.sleep(0.2)
sys.exit(6 + all(hasattr(load("libblkid", i), "blkid_probe_all") for i in range(8)))'

	needs_disks && step_dirs || return
	GPID=$(as n1 "$ctl" run -d --fs host -- python3 -c "$program" "$STEP" "$DIR") &&
		becomes 90 1 logged_lines && move n2 && move n1 && allow_step 2 && ends_with_7
}

test_sparse_huge() {
	local status=0

	huge_pages 12 n1 n2 && test_machine "$USER" sparse_huge || status=1
	huge_pages 0 n1 n2 && return $status
}

# A process on the host passes a file of one job to another, where its handle means another file.
# test_foreign_file FD: 50 is a file of the view, and 51 a remote socket
test_foreign_file() {
	local giver pid pass='import ctypes, os, socket, sys
def take(pid, fd): return ctypes.CDLL(None).syscall(438, os.pidfd_open(int(pid)), int(fd), 0)
socket.send_fds(socket.socket(fileno=take(sys.argv[1], 52)), [b"x"], [take(*sys.argv[2:])])'
	local program="os.dup2(os.open('/local/foreign.$count', os.O_CREAT, 0o600), 50)
udp, pair = s.socket(type=s.SOCK_DGRAM), s.socketpair()
os.dup2(udp.fileno(), 51); os.dup2(pair[0].fileno(), 52)"

	start_python "$program" && move n2 && giver=$GPID && pid=$(field pid n2) &&
		start_python "$program" && move n2 &&
		on n2 python3 -c "$pass" "$(field pid n2)" "$pid" "$1" &&
		fails as n1 "$ctl" migrate "$GPID" n1 2>"$work/said" &&
		grep 'a remote file of another job' "$work/said" && put_down && GPID=$giver put_down
}

machine_tests() {
	add debug "security: a file of another job's view" test_foreign_file 50
	add debug "security: a remote socket of another job" test_foreign_file 51
	add debug "security: a vast memfd with huge pages" test_sparse_huge
	add wide,debug       "machine: devices" test_machine root devices
	add debug "machine: root's job changes the settings of its home" test_machine root settings
	add debug "machine: a job that mounts a file system" test_machine root mounts
	add -     "machine: the user's keyring" test_machine "$USER" keys
	add debug "machine: raw sockets and rare calls on sockets" test_machine root network
	add debug "machine: long datagrams" test_machine "$USER" datagrams
	add debug "machine: rare calls on inherited pipes and files" test_machine "$USER" inherited
	add debug "machine: files in /proc of a child that has ended" test_machine "$USER" former_child
	add debug "machine: birth times" test_machine "$USER" birth
	add -     "machine: the boot id" test_machine "$USER" boot_id
	add -     "machine: O_NOATIME that is changed after the open" test_machine "$USER" noatime
	add -     "machine: descriptors that cannot be opened again" test_machine root refused
	add -     "machine: files of /proc and /sys in a checkpoint" test_machine "$USER" kernel_files
	add debug "machine: a closed file is closed at home" test_machine root close
	add debug "machine: O_PATH descriptors of renamed and removed files" test_machine root place
	add debug "machine: statfs and the ioctls of a disk" test_machine "$USER" disk
	add wide,debug       "machine: locks and settings in /proc" test_machine root proc
	add debug "machine: a text in /proc that is read in part" test_machine "$USER" half_read
	add debug "machine: state that cannot migrate is made at home" test_machine "$USER" stranding
	add debug "machine: a removed library in a checkpoint" test_machine "$USER" removed_library
	add debug "machine: unused System V objects in a checkpoint" test_machine "$USER" unused_objects
	add -     "machine: the pids of new children after a restore" test_machine "$USER" next_pid
	add debug "machine: a removed library with --fs host" test_removed_library_on_host
	add -     "machine: the peak memory of a small member" test_machine "$USER" peak
	add debug "machine: a child's pidfd in a shared epoll" test_machine "$USER" watched_pidfd
	add -     "machine: addresses under setarch -R" test_random_addresses
	add -     "machine: a 32-bit program" test_machine "$USER" i386
	add -     "machine: a format that only home's binfmt_misc has" test_machine root binfmt
	add -     "machine: formats that home lacks" test_host_formats
	add -     "machine: a removed named pipe waits for a writer" test_machine "$USER" removed_fifo
	add -     "machine: statmount and listmount" test_machine "$USER" statmount
	add -     "machine: home's mount points" test_machine "$USER" mount_root
	add wide,debug "machine: errors and options of connections" test_machine "$USER" reset
	add debug "machine: poll follows the job's own calls" test_machine "$USER" ready
	add debug "machine: epoll follows the job's own changes" test_machine "$USER" epoll_inotify
	add debug "machine: epoll follows the close of a named pipe" test_machine "$USER" epoll_fifo
	add -     "machine: the port of a netlink socket" test_machine "$USER" netlink
	add -     "machine: the owner of a socket file in a checkpoint" test_machine root socket_owner
	add debug "machine: O_NONBLOCK of a shared pipe" test_machine "$USER" blocking
	add debug "security: a lingering socket in flight" test_machine "$USER" linger
	add wide,debug "machine: signals during calls that do not wait" test_machine "$USER" interrupted
	add wide,debug "machine: signals to a process group outside the job" test_machine "$USER" foreign_group
	add -     "machine: the pidfd of a reaped child keeps its status" test_machine "$USER" reaped_pidfd
	add wide  "machine: a pidfd for a process outside the job" test_machine "$USER" foreign_pidfd
	add wide,debug "machine: the time of a file that is mapped" test_machine "$USER" mapped_time
	add debug "machine: a user signals their member of root's job" test_machine root own_member
	add -     "machine: sendmmsg stops at a short message" test_machine "$USER" short_message
	add debug "machine: what an event loop relies on" test_machine "$USER" event_loop
	add -     "machine: home's /proc in a checkpoint after a return" test_machine "$USER" proc_returned
	add -     "machine: home's /proc in a guest's checkpoint" test_machine "$USER" proc_abroad
	add wide,debug "security: the journal follows no magic link" test_machine "$USER" magic_link
	add wide,debug "machine: a child of a fork appends to a file at home" test_machine "$USER" fork_appends
	add debug "security: a member that has dropped root does not send as root" test_machine root sender
	add - "security: nor does one with only the effective uid 0" test_machine root real_sender
	add debug "security: a file that comes home keeps its mount" test_machine root bind_mount
	add debug "security: a job closes a locked pipe" test_machine "$USER" locked_pipe
	add debug "security: root opens nothing below the root directory of a job" test_machine root own_proc
	add debug "security: a segment is replaced during a restore" test_machine root replaced_segment
	add debug "security: a thawed member runs another program" test_machine root thawed_exec
	add debug "security: a thawed member changes during a dump" test_machine root thawed_dump
	add wide,debug       "security: a frozen member stays in its cgroup" test_machine root stays_frozen
	add -     "saved sockets: two with one name" test_machine "$USER" same_name
	add -     "saved sockets: two with one port" test_machine "$USER" same_port
	add wide  "machine: a directory is emptied while it is read" test_machine "$USER" emptied
	add debug "machine: a write across the border of a page is not torn" test_machine "$USER" torn
	add wide  "machine: a write that fails cuts nothing off" test_machine root failed_write
	add debug "machine: full socket pairs report room" test_machine "$USER" room_again
	add -     "machine: a timerfd that the clock has cancelled" test_machine root cancelled_timer
	add -     "machine: a robust mutex outlasts checkpoint --kill" test_machine "$USER" robust_mutex
	add -     "machine: a restore raises no inotify events" test_machine "$USER" quiet_restore
	add debug "machine: a hangup that is still to come" test_machine "$USER" late_hangup
	add debug "machine: a terminal whose foreground group has ended" test_machine "$USER" ended_foreground
	add -     "machine: credentials that nobody has asked for yet" test_machine "$USER" unread_credentials
	add -     "machine: a job moves while it empties a directory" test_machine "$USER" emptied_moving
	add -     "machine: a file is replaced while it is opened" test_machine "$USER" replaced
	add -     "machine: a mapped file gets a name" test_machine "$USER" published
	add -     "machine: two jobs open each other's files" test_machine "$USER" crosswise
	add -     "machine: a directory of local_paths that is read in part" test_local_listing
	add -     "machine: room for a large stack" test_machine "$USER" stack_room
	add -     "machine: tcdrain during freezes" test_machine "$USER" tcdrain
	add debug "machine: a descriptor is reused under a blocked call" test_machine "$USER" reused
	add debug "machine: two files of local_paths never look like one" test_local_inodes
	add -     "security: a remount holds for a job that comes home" test_machine root remount
	add debug "security: no path leads through a closed directory" test_machine "$USER" closed
	add -     "machine: a listing of System V objects recalls no job" test_machine "$USER" listed_objects
	add -     "machine: a copy leaves the System V objects of its original" test_machine "$USER" copied_objects
	add debug "machine: one of many System V queues is left" test_machine "$USER" many_queues
	add -     "machine: restored System V objects migrate" test_machine "$USER" restored_objects
	add -     "machine: sparse and short-lived System V memory" test_machine root odd_segments
	add slow  "machine: a timer expires during a checkpoint" test_machine "$USER" timer_in_dump
	add slow  "machine: timerfds expire during a checkpoint" test_machine "$USER" timerfd_in_dump
	add -     "machine: a mapped O_TMPFILE file gets its name" test_machine "$USER" mapped_tmpfile
	add debug "machine: closed connections wait in a checkpoint" test_machine "$USER" closed_clients
	add debug "machine: closed connections wait, on a remote host" test_machine "$USER" closed_clients_away
	add -     "machine: a shared socket with unread data is not saved" test_machine "$USER" shared_unread
	add -     "machine: an MPTCP listener moves and is saved" test_machine "$USER" mptcp
	add -     "security: a closed connection of another user prevents no checkpoint" test_machine root stranger_has_left
	add -     "machine: the io_uring of libuv does not keep a job at home" test_machine "$USER" optional_ring
	add debug "machine: a thread that waits to open a named pipe" test_machine "$USER" waiting_open
	add -     "machine: a signal in a recall interrupts a blocking call" test_machine "$USER" signal_in_recall
	add -     "machine: the arguments and priority of a busy program" test_machine "$USER" busy_program
	add -     "machine: an input in an epoll is restored" test_machine "$USER" polled_input
	add -     "machine: what a restore could not open is refused" test_machine "$USER" not_again
	add -     "machine: a removed file is mapped after O_APPEND is cleared" test_machine "$USER" append_cleared
	add debug "machine: pipes, socket pairs and memfds keep their inode numbers" test_machine "$USER" anonymous_numbers
	add debug "machine: a thread keeps its children" test_machine "$USER" thread_awaits_child
	add -     "machine: so does a thread of another user" test_machine root other_users_thread
	add -     "machine: a thread with a seccomp filter awaits SIGCHLD" test_machine "$USER" confined_forker
	add debug "machine: an image names a parent thread that it lacks" test_machine "$USER" forged_forker
	add -     "machine: an open list of mounts is restored" test_machine "$USER" saved_mounts
	add -     "machine: PR_SET_PTRACER lasts" test_ptracer
	add -     "machine: a large pipe is restored" test_large_pipe
	add -     "machine: many threads wait to open a named pipe" test_machine "$USER" many_waiting_opens
	add debug "machine: common opens do not bring a job home" test_machine "$USER" common_opens
	add -     "machine: a reader of a JVM's counters does not bring it home" test_machine "$USER" jvm_counters
	add -     "machine: a unix socket that only a group may use" test_machine root socket_group
	add -     "machine: System V objects go into a checkpoint with their job" test_machine "$USER" saved_objects
	add debug "machine: an empty System V queue goes into a checkpoint" test_machine "$USER" unused_queue
	add -     "machine: sockets with devices and lowered limits are restored" test_machine "$USER" narrowed_sockets
	add debug "machine: locked descriptors work in paths after a return" test_machine "$USER" locked_paths
	add -     "machine: a listening socket keeps its owner" test_machine "$USER" owned_listener
	add debug "machine: a half-read directory works in paths after a return" test_machine "$USER" listed_paths
	add debug "machine: a reopened O_TMPFILE file gets a name" test_machine "$USER" reopened_unnamed
	add -     "machine: a replaced directory keeps its parent" test_machine "$USER" replaced_parent
	add debug "machine: a semaphore with nothing left to undo" test_machine "$USER" undone
}
