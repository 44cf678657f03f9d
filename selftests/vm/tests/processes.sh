# SPDX-License-Identifier: GPL-2.0
#
# A job finds the other processes of its home in /proc: ordinary ones, and those of other jobs.

# put_script NAME TEXT: make the program $DIR/NAME.
put_script() { as n1 sh -c 'printf "#!/bin/sh\n%s\n" "$1" >"$0" && chmod +x "$0"' "$DIR/$1" "$2"; }

# start_producer NAME [NODE]: start a program that holds NAME.data open until NAME.end exists. With
# NODE, it is a job there. Sets GPID for a job.
start_producer() {
	put_script "make-$1" 'cd "${0%/*}" && exec 5>$1.data && echo $$ >$1.pid &&
		until [ -e $1.end ]; do sleep 1; done' || return
	if [ -n "${2:-}" ]; then
		GPID=$(as n1 "$ctl" run -d --to "$2" -- "$DIR/make-$1" "$1")
	else
		as n1 sh -c 'setsid "$@" >/dev/null 2>&1 &' - "$DIR/make-$1" "$1"
	fi && poll 60 on n1 test -s "$DIR/$1.pid"
}

# Looks at each producer in the usual ways, tells it to end, and waits until it is gone.
observer='cd "${0%/*}"
	for name; do
		read -r pid <$name.pid
		[ "$(ps -o comm= -p $pid)" = make-$name ] || echo $name:ps
		pgrep -f "make-$name $name" | grep -qx $pid || echo $name:pgrep
		[ -O /proc/$pid ] || echo $name:owner
		[ "$(readlink /proc/$pid/cwd)" = "$PWD" ] || echo $name:cwd
		[ /proc/$pid/fd/5 -ef $name.data ] || echo $name:fd
		[ "$(ls /proc/$pid/task)" = $pid ] || echo $name:task
		: >$name.end
		while [ -d /proc/$pid ]; do sleep 0.2; done
		echo $name
	done
	pgrep -fc "$0"'

# test_sees_processes NODE PRODUCER...: the observer runs on NODE, and stays there. A PRODUCER is
# "program" or the name of a node.
test_sees_processes() {
	local node=$1 name
	shift

	step_dirs && put_script observer "$observer" || return
	for name; do start_producer "$name" "${name#program}" || return; done
	GPID=$(as n1 "$ctl" run -d --to "$node" -- sh -c '"$@" >$0.out; exit 7' "$DIR/observer" \
		"$DIR/observer" "$@") && ends_with_7 && has_lines "$DIR/observer.out" "$* 2" &&
		[ "$(host)" = "$node" ]
}

# The job looks without a pause, while both it and the other job migrate. It never misses either.
test_processes_while_moving() {
	local other node

	step_dirs && start_producer program && start_producer job n1 && other=$GPID &&
		GPID=$(as n1 "$ctl" run -d -- python3 -c 'import os, sys
os.chdir(sys.argv[1])
pids = {name: open(name + ".pid").read().strip() for name in ("program", "job")}
held = {name: open(f"/proc/{pid}/stat", "rb", 0) for name, pid in pids.items()}
half = open("/proc/" + pids["program"] + "/cmdline", "rb", 0)
start = half.read(4)
print("ready", flush=True)
while not os.path.exists("stop"):
    for name, pid in pids.items():
        assert pid in os.listdir("/proc") and os.getsid(int(pid)) > 0, name
        assert "5" in os.listdir(f"/proc/{pid}/fd"), name
        assert f"make-{name}" in open(f"/proc/{pid}/cmdline").read(), name
        assert os.pread(held[name].fileno(), 99, 0).startswith(f"{pid} (make-".encode()), name
assert (start + half.read()).split(b"\0")[::2] == [b"/bin/sh", b"program"]
sys.exit(7)' "$DIR") && poll 120 has_logged ready || return
	for node in n2 n3 n1 n2; do
		move "$node" && GPID=$other move "$node" || { as n1 "$ctl" logs "$GPID"; return 1; }
	done
	as n1 touch "$DIR/stop" && ends_with_7 || { as n1 "$ctl" logs "$GPID"; return 1; }
	as n1 touch "$DIR/program.end" "$DIR/job.end"
}

# The job has a file of another process open in its checkpoint. That process ends before the restore.
test_processes_in_checkpoint() {
	step_dirs && start_producer program &&
		GPID=$(as n1 "$ctl" run -d -- sh -c 'exec <"/proc/$(cat $1/program.pid)/comm"; echo ready
			until [ -e $0.1 ]; do sleep 0.2; done
			cat 2>&1 | grep -q "No such process" && exit 7' "$STEP" "$DIR") &&
		poll 60 has_logged ready && keep && put_down && as n1 touch "$DIR/program.end" &&
		poll 30 on n1 sh -c '! [ -d "/proc/$(cat $0)" ]' "$DIR/program.pid" && bring_back n1 &&
		allow_step 1 && ends_with_7
}

# in_job NODE SCRIPT [ARGUMENT...]: run a script in $DIR, as a job on NODE.
in_job() { as n1 env -C "$DIR" "$ctl" run --to "$1" -- sh -c "$2" "${@:3}"; }
is_alive() { as n1 sh -c 'kill -0 "$(cat $0)"' "$DIR/$1.pid"; }

# test_signals_processes NODE: each command reaches the one process that it means.
test_signals_processes() {
	step_dirs && start_producer program && start_producer a n1 && start_producer b n3 &&
		in_job "$1" '! pkill -P $PPID make-' && in_job "$1" 'pkill -s $(ps -o sid= -p $(cat a.pid))' &&
		poll 30 fails is_alive a && is_alive b && is_alive program &&
		in_job "$1" 'killall make-b' && poll 30 fails is_alive b &&
		in_job "$1" 'fuser -sk program.data' && poll 30 fails is_alive program
}

# test_processes_of_launcher NODE: the job does not take what has started it for another copy.
test_processes_of_launcher() {
	step_dirs && put_script single 'pgrep -f "$0" >"$0.pids"; ! grep -vx -e $$ -e $PPID "$0.pids"' &&
		as n1 timeout 200 sh -c "$ctl run --to $1 -- $DIR/single; exit" &&
		in_job "$1" 'cd / && ! fuser "$0"' "$DIR"
}

# A program has a long command line, and descriptors that no path leads to.
test_processes_without_paths() {
	step_dirs && as n1 env -C "$DIR" setsid -f python3 -c 'import os, socket, time
port, gone, terminal = socket.create_server(("127.0.0.1", 0)), open("gone", "w"), os.openpty()[1]
os.unlink("gone")
print(os.getpid(), port.getsockname()[1], gone.fileno(), os.fstat(gone.fileno()).st_ino, terminal,
      file=open("facts", "w"), flush=True)
os.close(1), os.close(2), time.sleep(300)' "$(seq 20000)" last && poll 60 on n1 test -s "$DIR/facts" &&
		in_job n2 'set -ex; read -r pid port gone inode terminal <facts
			[ "$(tr "\0" "\n" </proc/$pid/cmdline | tail -n 2 | xargs)" = "20000 last" ]
			[ "$(stat -Lc %i /proc/$pid/fd/$gone)" = $inode ]
			[ -c /proc/$pid/fd/$terminal ]
			[ "$(fuser $port/tcp)" -eq $pid ]
			kill $pid'
}

# The job has listed /proc to its end, and keeps it open.
test_processes_listed() {
	GPID=$(as n1 "$ctl" run -d -- find /proc -maxdepth 1 -name 1 -exec sh -c 'echo ready; sleep 300' \;) &&
		poll 60 has_logged ready && move n2 && move n1 && keep && put_down && bring_back n1 && put_down
}

# An ordinary program finds a job by its pid file, wherever that runs.
test_program_sees_job() {
	local look='cd $0 && read -r pid <a.pid && [ "$(ps -o comm= -q $pid)" = make-a ] &&
		[ "$(ps -o comm= -p 1,$pid,$pid | tail -n +2)" = make-a ] && [ "$(pgrep -cx make-a)" -le 1 ] &&
		[ "$(pgrep -F a.pid)" = $pid ] && pkill -CONT -xF a.pid make-a && [ "$(pgrep -cx "make-a|tail -F")" -le 1 ] &&
		grep -q make-a /proc/$pid/cmdline && [ /proc/$pid/fd/5 -ef a.data ]'
	local exists='[ -d /proc/$(cat $0/a.pid) ]'

	step_dirs && start_producer a n1 && as n1 sh -c "$look" "$DIR" && move n2 &&
		as n1 sh -c "$look" "$DIR" && USER=daemon as n1 sh -c "$exists" "$DIR" &&
		USER=daemon fails as n1 sh -c 'readlink /proc/$(cat $0/a.pid)/cwd' "$DIR" &&
		fails as n1 unshare -rpf --mount-proc sh -c "$exists" "$DIR" &&
		fails as n1 sh -c '[ -d /proc/$(($(cat $0/a.pid) - 1))/. ]' "$DIR" &&
		as n1 touch "$DIR/a.end" && poll 30 fails as n1 sh -c "$exists" "$DIR" &&
		fails as n1 sh -c 'ps -p $(cat $0/a.pid)' "$DIR"
}

# kill(2) finds a thread of a remote job. Root finds the leader also while the host is silent.
test_signals_thread_and_leader() {
	local ids

	GPID=$(as n1 "$ctl" run -d --to n2 -- python3 -c 'import os, threading, time
(thread := threading.Thread(target=time.sleep, args=[600])).start()
print(os.getpid(), thread.native_id, flush=True)') && poll 90 has_logged . &&
		read -ra ids <<<"$(logged_lines)" && as n1 sh -c "kill -0 ${ids[1]}" && lab net n2 cut &&
		on n1 sh -c "kill -0 ${ids[0]} && [ -d /proc/${ids[0]} ]" && sleep 15 &&
		LIMIT=20 as n1 cat "/proc/${ids[1]}/stat" && heal_network && as n1 sh -c "kill ${ids[1]}" &&
		exits_with 143 as n1 "$ctl" wait "$GPID"
}

# Prints what the caller learns about the process $0.
snooper='ls /proc | grep -qx $0 && echo listed
	for name in cmdline environ maps; do head -c 1 /proc/$0/$name >/dev/null && echo $name; done
	for name in cwd exe fd/5; do readlink /proc/$0/$name >/dev/null && echo $name; done
	ls /proc/$0/fd >/dev/null && echo fd; true'

# snoops_as_at_home EXPECTED: another user learns as much in a job as in an ordinary program.
snoops_as_at_home() {
	local pid how said

	pid=$(on n1 cat "$DIR/program.pid") || return
	for how in "" "$ctl run --" "$ctl run --to n2 --"; do
		# shellcheck disable=SC2086
		said=$(USER=daemon as n1 env -C / $how sh -c "$snooper" "$pid" 2>/dev/null | xargs)
		[ "$said" = "$1" ] || { echo "${how:-no job}: \"$said\", not \"$1\""; return 1; }
	done
}

set_hidepid() { on n1 mount -o "remount,hidepid=$1" /proc; }

# A job opens the file, and an ordinary program of the same user reads it.
passes_on='import os, socket, subprocess, sys
mine, its = socket.socketpair()
subprocess.run([sys.argv[1], "run", "python3", "-c", """import os, socket, sys
socket.send_fds(socket.socket(fileno=0), [b"."], [os.open(sys.argv[1], 0)])""", sys.argv[2]], stdin=its, check=True)
print(os.read(socket.recv_fds(mine, 1, 1)[1][0], 999))'

test_hidden_job() {
	local status=0 file

	step_dirs && start_producer job n2 && file=/proc/$(on n1 cat "$DIR/job.pid")/cmdline &&
		USER=daemon as n1 env -C / python3 -c "$passes_on" "$ctl" "$file" | grep make-job && set_hidepid noaccess &&
		USER=daemon says_and_fails PermissionError as n1 env -C / python3 -c "$passes_on" "$ctl" "$file" || status=1
	set_hidepid off && as n1 touch "$DIR/job.end" && return $status
}

test_processes_of_others() {
	local status=0

	step_dirs && start_producer program && snoops_as_at_home 'listed cmdline' &&
		set_hidepid noaccess && snoops_as_at_home listed &&
		set_hidepid invisible && snoops_as_at_home '' || status=1
	set_hidepid off && as n1 touch "$DIR/program.end" && return $status
}

# Each of these waits for the producer "job" in another way. It exits with 7 if that has ended.
waiters=('while [ -d /proc/$pid ]; do sleep 0.1; done'
	'while kill -0 $pid; do sleep 0.1; done'
	'while pgrep -f "make-[j]ob job"; do sleep 0.2; done >/dev/null'
	'while kill -CONT $pid; do sleep 0.2; done')

# start_waiters NODE COUNT OTHER: start that many on NODE, and then the producer on OTHER. Sets
# WAITERS, and GPID to the producer.
start_waiters() {
	local waiter

	WAITERS=()
	for waiter in "${waiters[@]:0:$2}"; do
		WAITERS+=("$(as n1 "$ctl" run -d --to "$1" -- sh -c 'until [ -s $0/job.pid ]; do sleep 1; done
			read -r pid <$0/job.pid; echo ready; '"$waiter"'; [ -e $0/job.end ] && exit 7' "$DIR")")
	done
	start_producer job "$3" || return
	for waiter in "${WAITERS[@]}"; do GPID=$waiter poll 60 has_logged ready || return; done
}

waiters_have_waited() {
	as n1 touch "$DIR/job.end" || return
	for GPID in "${WAITERS[@]}"; do ends_with_7 || { as n1 "$ctl" logs "$GPID"; return 1; }; done
}

# test_processes_in_outage NODE: NODE is cut off. No job takes the job on n3 for ended.
test_processes_in_outage() {
	step_dirs && start_waiters n2 4 n3 &&
		lab net "$1" cut && sleep 45 && heal_network && sleep 5 && waiters_have_waited
}

# The home saves all of them to disk, and restores the producer last.
test_processes_in_reboot() {
	local status=0

	needs_disks && step_dirs || return
	start_waiters n1 4 n1 && ctl n2 set accept off && ctl n3 set accept off &&
		reboots n1 && poll 120 has_no_saved_jobs && sleep 5 && waiters_have_waited || status=1
	ctl n2 set accept on && ctl n3 set accept on && return $status
}

has_no_saved_jobs() { ! ctl n1 ps | grep -q 'saved\|suspended\|waiting'; }

# test_processes_stopped COMMAND...: the producer is stopped, as by batch, while the command runs. A
# job that starts meanwhile finds its pid file stale.
test_processes_stopped() {
	step_dirs && start_waiters n2 2 n1 &&
		IMAGE=$SHARED/image.$count && as n1 "$ctl" checkpoint --kill "$GPID" "$IMAGE" &&
		in_job n1 '! kill -0 "$(cat job.pid)"' && "$@" && sleep 5 && bring_back n1 && waiters_have_waited
}

test_processes_stopped_in_reboot() { needs_disks && test_processes_stopped reboots n1; }

processes_tests() {
	add gate,debug "processes: a job sees a program of its home, and another job" \
		test_sees_processes n2 program n3
	add wide       "processes: the same at home" test_sees_processes n1 program n1 n2
	add debug      "processes: they stay visible while both migrate" test_processes_while_moving
	add debug      "processes: a checkpoint has a file of one open" test_processes_in_checkpoint
	add -          "security: hidepid holds for a file that a job has opened" test_hidden_job
	add -          "processes: those of other users, and hidepid" test_processes_of_others
	add -          "processes: pkill, killall and fuser" test_signals_processes n2
	add -          "processes: those that have started the job" test_processes_of_launcher n1
	add -          "processes: the same on a host" test_processes_of_launcher n2
	add debug      "processes: sockets, removed files and long commands" test_processes_without_paths
	add -          "processes: a finished listing migrates" test_processes_listed
	add debug      "processes: an ordinary program finds a job" test_program_sees_job
	add -          "processes: a thread, and the leader on a silent host" test_signals_thread_and_leader
	add slow       "processes: the home is cut off" test_processes_in_outage n1
	add slow       "processes: the other job is cut off" test_processes_in_outage n3
	add slow       "processes: jobs wait for each other across a reboot" test_processes_in_reboot
	add debug      "processes: the other job is stopped for a while" test_processes_stopped true
	add slow       "processes: the same across a reboot" test_processes_stopped_in_reboot
}
