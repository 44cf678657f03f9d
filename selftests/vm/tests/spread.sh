# SPDX-License-Identifier: GPL-2.0
#
# A job's identity on every node, starting jobs on other nodes, and jobs that start jobs.

ctm_sh=$top/build/tools/continuum-sh

# prints TEXT COMMAND...: COMMAND, run as $USER on n1, succeeds and prints these words.
prints() {
	local said

	said=$(as n1 "${@:2}") || { echo "exit status $?: ${*:2}"; return 1; }
	# shellcheck disable=SC2053
	[[ ${said//$'\n'/ } == $1 ]] || { echo "\"$said\" instead of \"$1\": ${*:2}"; return 1; }
}

# ends_with STATUS PATTERN COMMAND...: COMMAND ends with STATUS, and its output matches PATTERN.
ends_with() {
	local status=0

	as n1 "${@:3}" >"$work/said" 2>&1 || status=$?
	[ $status = "$1" ] && grep -qE -- "$2" "$work/said" && return
	echo "exit status $status instead of $1 and \"$2\": ${*:3}"
	cat "$work/said"
	return 1
}

# with_sysctl NODE KEY VALUE COMMAND...
with_sysctl() {
	local before status=0

	before=$(on "$1" cat "/proc/sys/kernel/$2") || return
	on "$1" sh -c 'echo "$1" >"/proc/sys/kernel/$0"' "$2" "$3" || return
	"${@:4}" || status=$?
	on "$1" sh -c 'echo "$1" >"/proc/sys/kernel/$0"' "$2" "$before" && return $status
}

# ---- identity ----

# visits NODE...: the workload "identity" is on the first node, and checks itself on each.
visits() {
	local n

	says "$OUT" "^on $1\$|^FAIL" || return
	for n in "${@:2}"; do move "$n" && says "$OUT" "^on $n\$|^FAIL" || return; done
}

test_identity() {
	start identity && visits "${NODES[@]}" && move n1 && stop || return
	grep -q '^ids .* 0$' "$(here "$OUT")" ||
		{ echo "pids were reused:"; cat "$(here "$OUT")"; return 1; }
}

test_own_address() {
	local home

	home=$(as n1 sh -c 'ip -o -4 addr | cut -d " " -f 2-7; ip -4 route; hostname -I') &&
		prints "${home//$'\n'/ }" "$ctl" run --to n2 \
			sh -c 'ip -o -4 addr | cut -d " " -f 2-7; ip -4 route; hostname -I' &&
		prints "n1 reached" "$ctl" run --to n2 python3 -S -c 'import socket
server = socket.create_server((socket.gethostname(), 0))
socket.create_connection(server.getsockname()).send(b"reached")
print(socket.gethostname(), server.accept()[0].recv(9).decode())'
}

test_network_files() {
	local command home

	for command in 'cat /proc/net/if_inet6 /proc/net/fib_trie' 'cat /sys/class/net/*/address'; do
		home=$(as n1 sh -c "$command | cksum") &&
			[ "$home" != "$(as n2 sh -c "$command | cksum")" ] &&
			prints "n2 $home" "$ctl" run --to n2 sh -c "\$0; $command | cksum" \
				"$bin/where.static" || return
	done
	prints "n2" "$ctl" run --to n2 sh -c \
		'cat /sys/devices/system/cpu/online /proc/stat >/dev/null; $0' "$bin/where.static"
}

# Two jobs at once name a file after their pid, one of them on another node.
test_pid_files() {
	local dir=$SHARED/pids.$count job='echo $1 >"$0/x.$$"; : >"$0/$1"
		until [ -e "$0/A" ] && [ -e "$0/B" ]; do sleep 0.1; done; [ "$(cat "$0/x.$$")" = $1 ]'

	as n1 sh -c 'mkdir "$1"; "$0" run sh -c "$2" "$1" A &
		"$0" run --to n2 sh -c "$2" "$1" B && wait $!' \
		"$ctl" "$dir" "$job"
}

# Each job creates more threads than its range has ids, at home and on another node.
ranges_stay_apart() {
	local a b first_gpid first_out first_stop

	start identity 2000 && visits n1 n2 || return
	first_gpid=$GPID first_out=$OUT first_stop=$STOP
	start identity 2000 && visits n1 n2 && stop || return
	read -ra b < <(grep ^ids "$(here "$OUT")")
	GPID=$first_gpid OUT=$first_out STOP=$first_stop
	stop || return
	read -ra a < <(grep ^ids "$(here "$OUT")")
	note "lowest id, highest id, wraps: ${a[*]:1}; ${b[*]:1}"
	((a[3] && b[3] && (a[2] < b[1] || b[2] < a[1])))
}

pid_max_is_global() {
	[ "$(on n1 uname -r | awk -F . '{ print $1 * 100 + $2 }')" -lt 614 ] ||
		{ echo "each PID namespace has its own pid_max"; return 4; }
}

test_pid_ranges() { pid_max_is_global && with_sysctl n1 pid_max 32768 ranges_stay_apart; }

test_pid_max() {
	pid_max_is_global &&
		with_sysctl n2 pid_max 32768 \
			ends_with 125 'n2: kernel.pid_max is 32768' "$ctl" run --to n2 true
}

# ---- run --to ----

test_run_to() {
	prints "n1.* n2 n1" "$ctl" run --to n2 sh -c '"$0" whereami; uname -n' "$ctl" &&
		ends_with 127 'no-such-command: No such file' "$ctl" run --to n2 no-such-command &&
		ends_with 126 'passwd: Permission denied' "$ctl" run -d --to n2 /etc/passwd &&
		prints "n1.* n2 piped" "$ctl" run --to n2 sh -c \
			'echo piped | "$0" run --to n2 sh -c "$0 whereami; cat"' "$ctl"
}

# Without a dynamic loader, the program asks for its host within microseconds of its start.
test_never_at_home() {
	local i

	for ((i = 0; i < 8; i++)); do
		prints "n2" "$ctl" run --to n2 "$bin/where.static" || return
	done
	prints "n1" "$ctl" run --to home "$bin/where.static" &&
		prints "n1" "$ctl" run --to n1 "$bin/where.static" &&
		ends_with 3 'not a Continuum process' "$ctl" whereami &&
		ends_with 127 'No such file' "$ctl" run -d --to n2 /nonexistent &&
		ends_with 126 'Permission denied' "$ctl" run --to any /etc/passwd &&
		prints "0 1 2 3" "$ctl" run --to n2 ls /proc/self/fd || return
	GPID=$(as n1 "$ctl" run -d --to n2 sleep 900) && [ "$(host) $(field comm)" = "n2 sleep" ] &&
		as n1 "$ctl" kill "$GPID"
}

refused_start() {
	local stem=$SHARED/refused.$count

	ends_with 125 'on n2: .*does not accept' "$ctl" run --to n2 touch "$stem" &&
		ends_with 125 'on n2: .*does not accept' "$ctl" run -d --to n2 touch "$stem" &&
		[ ! -e "$(here "$stem")" ] && prints 'n[13]' "$ctl" run --to any "$bin/where.static"
}

test_refused_start() {
	local status=0

	ctl n2 set accept off || return
	refused_start || status=$?
	ctl n2 set accept on && return $status
}

# ---- spreading ----

hosts_of_all() {
	ctl n1 ps -j | tr , '\n' | sed -n 's/.*"host": *"\([^"]*\)".*/\1/p' | sort | xargs
}

# covers_all HOST...: every node is among the hosts.
covers_all() {
	note "hosts: $*"
	[ "$(printf '%s\n' "$@" | sort -u | xargs)" = "${NODES[*]}" ]
}

is_idle() {
	ctl n1 peers -j | python3 -c 'import json, sys
alive = [p for p in json.load(sys.stdin) if p["state"] == "alive"]
sys.exit(any(p["runnable"] > 0.3 or not p["accepting"] for p in alive))'
}

# The jobs sleep, so no load report shows them.
test_any_counts() {
	local hosts

	poll 60 is_idle || return
	as n1 sh -c 'for n in "$@" "$@"; do "$0" run -d --to any sleep 900 || exit; done' \
		"$ctl" "${NODES[@]}" || return
	read -ra hosts < <(hosts_of_all)
	covers_all "${hosts[@]}" && as n1 "$ctl" kill -s KILL --all
}

test_queue() {
	local stem=$SHARED/queue.$count n=$((${#NODES[@]} * ${LAB_CPUS:-1})) i gpids=()
	local job='"$1" >"$0"; exec sleep 900' hosts

	for ((i = 0; i < n + 2; i++)); do
		gpids+=("$(as n1 "$ctl" run -d --queue sh -c "$job" "$stem.$i" "$bin/where.static")") ||
			return
	done
	for ((i = 0; i < n; i++)); do says "$stem.$i" n || return; done
	mapfile -t hosts < <(cat "$(here "$stem")".*)
	covers_all "${hosts[@]}" || return
	# A job that does not queue overtakes the last two.
	prints 'n?' "$ctl" run --to any "$bin/where.static" && [ ! -e "$(here "$stem.$n")" ] || return
	as n1 "$ctl" kill "${gpids[0]}" && says "$stem.$n" "$(cat "$(here "$stem.0")")" &&
		[ ! -e "$(here "$stem.$((n + 1))")" ] && as n1 "$ctl" kill -s KILL --all
}

# Fill n2 with queued jobs, and queue one more. Sets $first and $GPID.
queues_behind() {
	local job=(run -d --queue --to n2 sh -c 'echo started; exec sleep 900') i

	poll 60 is_idle || return
	for ((i = 0; i < ${LAB_CPUS:-1}; i++)); do
		GPID=$(as n1 "$ctl" "${job[@]}") && first=$GPID && poll 60 has_logged started || return
	done
	GPID=$(as n1 "$ctl" "${job[@]}") && sleep 2
}

test_queue_keeps_turn() {
	local first second third

	queues_behind && second=$GPID && third=$(as n1 "$ctl" run -d --queue --to n2 sleep 900) && sleep 2 &&
		as n1 "$ctl" suspend "$second" && as n1 "$ctl" resume "$second" && echo "$third is behind it" &&
		gets_its_turn
}

gets_its_turn() {
	! has_logged started && as n1 "$ctl" kill "$first" && poll 60 has_logged started &&
		as n1 "$ctl" kill -s KILL --all
}

test_queue_waits_for_node() {
	local first

	queues_behind && ctl n2 set accept off && sleep 5 && ctl n2 set accept on && gets_its_turn
}

# The drain moves the job that waits.
test_queue_in_drain() {
	local first status=0

	queues_behind && ctl n1 drain && sleep 5 || status=1
	ctl n1 drain off && [ $status = 0 ] && home_finds "n1 running" && gets_its_turn
}

# The inner continuum-sh needs its job at home.
test_submit_only() {
	local status=0

	ctl n1 set accept off || return
	LIMIT=$((60 * SLOW)) prints 'n[23]' "$ctm_sh" -c '"$0" -c "$1"' "$ctm_sh" "$bin/where.static" || status=1
	ctl n1 set accept on && return $status
}

# Ctrl-C comes while signals are blocked. The shell would go on with its loop if run exited.
test_interrupted_submit() {
	as n1 perl -e 'use POSIX; if (!($pid = fork)) { $SIG{INT} = "DEFAULT"; exec @ARGV }
		do { open S, "/proc/$pid/status"; $_ = join "", <S> } until /^SigBlk:.*[2367abef]$/m || /^State:.Z/m;
		kill INT, $pid; wait; exit(($? & 127) != SIGINT)' "$ctl" run -d --to n2 true
}

# Each command waits until all have started, so all of them count at once.
meets='"$WHERE" >"$DIR/$0"; until [ "$(ls "$DIR" | wc -l)" = $ALL ]; do sleep 0.5; done'

# all_nodes_meet COMMAND...: COMMAND runs the script $MEETS $ALL times at once, on all nodes.
all_nodes_meet() {
	local dir=$SHARED/meet.$count hosts

	poll 60 is_idle && as n1 mkdir "$dir" || return
	as n1 env DIR="$dir" ALL=$((2 * ${#NODES[@]})) MEETS="$meets" WHERE="$bin/where.static" \
		PATH="${ctm_sh%/*}:/usr/bin:/bin" "$@" || return
	mapfile -t hosts < <(cat "$(here "$dir")"/*)
	covers_all "${hosts[@]}"
}

test_xargs() {
	all_nodes_meet "$ctl" run sh -c 'seq $ALL | xargs -P $ALL -n 1 continuum-sh -c "$MEETS"'
}

test_parallel() {
	command -v parallel >/dev/null || { echo "GNU parallel is not installed"; return 4; }
	all_nodes_meet sh -c 'HOME=/tmp PARALLEL_SHELL=$(command -v continuum-sh) \
		parallel --will-cite -j $ALL -q sh -c "$MEETS" ::: $(seq $ALL)'
}

# The commands meet only if the inner make gets the outer one's job slots.
test_recursive_make() {
	local file=$SHARED/Makefile.$count

	printf '%s\n' 'top:; $(MAKE) -f $(firstword $(MAKEFILE_LIST)) $(JOBS)' \
		"j%:; sh -c \"\$\$MEETS\" \$@" >"$(here "$file")"
	all_nodes_meet sh -c 'make -s -f "$0" -j $ALL SHELL=continuum-sh \
		JOBS="$(seq -f j%g -s " " $ALL)"' "$file"
}

test_shell() {
	prints "name one two" "$ctm_sh" -c 'echo $0 $*' name one two &&
		ends_with 7 before "$ctm_sh" -ec 'echo before; (exit 7); exit 0' &&
		ends_with 2 usage "$ctm_sh" &&
		prints "n2 [0-9]*" env CONTINUUM_SHELL=bash "$ctm_sh" --to n2 --queue -c \
			'"$0"; echo $BASH_VERSION' "$bin/where.static"
}

test_one_shell() {
	printf '.ONESHELL:\nx:\n\t@echo one\n\t@echo two \\\n\t-n\n\t-echo three\n' >"$(here "$SHARED/one.$count")" &&
		[ "$(as n1 make -f "$SHARED/one.$count" SHELL="$ctm_sh" | xargs)" = "one two -n three" ] &&
		printf '.ONESHELL:\nx:\n\t@if 1:\n\t  print("in")\n' >"$(here "$SHARED/one.$count")" &&
		prints in env CONTINUUM_SHELL=python3 make -f "$SHARED/one.$count" SHELL="$ctm_sh"
}

# A later make would take the half-written targets for finished ones.
test_killed_recipe() {
	local dir=$SHARED/killed.$count

	as n1 mkdir "$dir" && printf '%s\n' 'a: SHELL = $(SPREAD)' 'a:; echo >$@; kill -SEGV $$$$' \
		'b:; $(CTL) run sh script' >"$(here "$dir/Makefile")" &&
		echo 'echo >b; kill -KILL $$' >"$(here "$dir/script")" &&
		fails as n1 make -k -C "$dir" SPREAD="$ctm_sh" CTL="$ctl" a b &&
		[ "$(as n1 ls "$dir" | xargs)" = "Makefile script" ]
}

# A loop that reads its input gets no warning.
test_unused_input() {
	as n1 sh -c '"$0" run -d true </etc/passwd' "$ctl" 2>&1 | grep 'not this standard input' &&
		! as n1 sh -c '{ read -r _; "$0" run -d true; } </etc/passwd' "$ctl" 2>&1 | grep input
}

# builds DIRECTORY MAKE-OPTION...: compile the library, and print the seconds that it took.
builds() {
	local begin=$SECONDS

	LIMIT=$((3600 * SLOW)) as n1 env PATH="${ctm_sh%/*}:/usr/bin:/bin" \
		make -s -C "$top/tools" O="$1" CFLAGS=-O0 "${@:2}" "${BUILD_GOAL:-$1/libcontinuum.a}" >&2 &&
		echo $((SECONDS - begin))
}

objects_in() { on n1 sh -c 'cd "$0" && find . -name "*.o" | sort | xargs cksum' "$1"; }

# The output is on a disk that only the home has.
test_build() {
	local alone spread before hosts

	needs_disks && step_dirs && alone=$(builds "$DIR/out" -j "${LAB_CPUS:-1}") &&
		objects_in "$DIR/out" >"$work/alone" && on n1 rm -r "$DIR/out" && poll 60 is_idle || return
	before=$(ctl n1 ps -a) && spread=$(builds "$DIR/out" -j6 SHELL=continuum-sh) &&
		objects_in "$DIR/out" | diff "$work/alone" - || return
	note "$(wc -l <"$work/alone") objects; one node: $alone s, all: $spread s; the nodes share $(nproc) CPUs"
	mapfile -t hosts < <(ctl n1 ps -a | grep -vFwf <(cut -d ' ' -f 1 <<<"$before") |
		awk -v column="$(head -n 1 <<<"$before" | xargs -n 1 | grep -nx HOST)" \
			'{ print $(column + 0) }')
	covers_all "${hosts[@]}"
}

# ---- jobs that start jobs ----

# test_nested NODE: a job on NODE starts others.
test_nested() {
	local outer=("$ctl" run --to "$1" sh -c)

	prints 'n1.* n2 n1 IN' "${outer[@]}" 'x=$(echo in | "$0" run --to n2 sh -c \
		"\"$0\" whereami; uname -n; tr a-z A-Z") && echo "$x"' "$ctl" &&
		ends_with 9 inner "${outer[@]}" '"$0" run sh -c "echo inner; exit 9"' "$ctl" &&
		prints '77 7' "${outer[@]}" \
			'ulimit -n 77; nice -n 7 "$0" run --to n2 sh -c "ulimit -Hn; nice"' "$ctl" &&
		ends_with 125 no_new_privs "${outer[@]}" \
			'setpriv --no-new-privs "$0" run true' "$ctl" &&
		ends_with 125 'user namespace' "${outer[@]}" \
			'unshare -rn "$0" run true' "$ctl" || return
	# A detached job outlives the job that started it.
	GPID=$(as n1 "${outer[@]}" '"$0" run -d sleep 900' "$ctl") &&
		move n2 && as n1 "$ctl" kill "$GPID"
}

# The inner job is under the cgroup limits of the outer job's caller, on any node.
test_nested_limits() {
	local group=/sys/fs/cgroup/nested.$count said

	on n1 sh -c 'mkdir "$0" && echo 55 >"$0/pids.max"' "$group" || return
	said=$(on n1 sh -c 'echo $$ >"$1/cgroup.procs"
		exec "$0" run --to n2 "$0" run --to n2 sh -c "$2"' "$ctl" "$group" \
		'cat "/sys/fs/cgroup$(cut -d : -f 3 /proc/self/cgroup)/../pids.max"')
	poll 20 on n1 rmdir "$group" && [ "$said" = 55 ] || { echo "pids.max: $said"; return 1; }
}

# Only n2 accepts jobs. It refuses root's for a while, when four of them are queued.
test_queue_after_refusal() {
	local USER=root jobs=() i status=0

	poll 60 is_idle && ctl n1 set accept off && ctl n3 set accept off && ctl n2 set accept off &&
		sleep 3 || status=1
	for i in 1 2 3 4; do jobs+=("$(ctl n1 run -d --queue true)"); done
	GPID=${jobs[-1]} configured n2 'allow_root = no' accepts_and n2 home_status 0 || status=1
	for i in "${NODES[@]}"; do ctl "$i" set accept on; done
	return $status
}
accepts_and() { ctl "$1" set accept on && "${@:2}"; }

# The home has not noticed the crash when the job gets its turn.
test_queue_meets_crash() {
	poll 60 is_idle && lab crash n2 && GPID=$(as n1 "$ctl" run -d --queue --to n2 true) &&
		sees n1 n2 dead 90
	local status=$?
	boots n2 && [ $status = 0 ] && home_status 0
}

test_script_in_recipe() {
	printf 'x:; @%s -c "$$SCRIPT"\n' "$ctm_sh" >"$(here "$SHARED/script.$count")" &&
		prints -5 env SCRIPT=$'cat <<E\n-5\nE' make -f "$SHARED/script.$count" SHELL=/bin/bash
}

# The only node that accepts jobs has just crashed.
test_queue_spares_home() {
	poll 60 is_idle && ctl n1 set accept off && ctl n3 set accept off && poll 30 home_sees_one_taker &&
		lab crash n2 && GPID=$(as n1 "$ctl" run -d --queue true) && sees n1 n2 dead 90
	local status=$?
	boots n2 && home_status 0 && [ "$(host)" = n2 ] || status=1
	ctl n1 set accept on && ctl n3 set accept on && return $status
}

# n2 fails the job's first attempt, and the only other taker stays busy.
test_queue_tries_again() {
	local busy=() i status=0

	poll 60 is_idle && ctl n1 set accept off || return
	for ((i = 0; i < ${LAB_CPUS:-1}; i++)); do busy+=("$(as n1 "$ctl" run -d --queue --to n3 sleep 9999)"); done
	GPID=${busy[-1]} && poll 60 eval '[ "$(host)" = n3 ]' && lab crash n2 &&
		GPID=$(as n1 "$ctl" run -d --queue true) && sees n1 n2 dead 90 || status=1
	boots n2 && home_status 0 && [ "$(host)" = n2 ] || status=1
	for GPID in "${busy[@]}"; do as n1 "$ctl" kill -s KILL "$GPID"; done
	ctl n1 set accept on && return $status
}

test_queue_waits_for_daemon() {
	local jobs=() i

	poll 60 is_idle && kill_daemon n2 || return
	for i in 1 2 3 4 5; do jobs+=("$(as n1 "$ctl" run -d --queue --to n2 true)"); done
	sleep 20
	ctl n2 up && for GPID in "${jobs[@]}"; do home_status 0 || return; done
}

spread_tests() {
	add gate   "run --to starts the command there" test_run_to
	add -      "identity: names and addresses on every node" \
		with_sysctl n1 domainname home.example test_identity
	add -      "identity: ip, and a server on its own name" test_own_address
	add -      "identity: /proc/net and /sys/class/net" test_network_files
	add -      "identity: files named after pids" test_pid_files
	add -      "identity: pid ranges wrap around" test_pid_ranges
	add -      "identity: a node with a low pid_max" test_pid_max
	add -      "spread: nothing runs at home" test_never_at_home
	add -      "spread: a node refuses the start" test_refused_start
	add -      "spread: any counts placed jobs" test_any_counts
	add -      "spread: the queue" test_queue
	add -      "spread: the queue waits for its node" test_queue_waits_for_node
	add -      "spread: the queue outlasts a drain of its home" test_queue_in_drain
	add -      "spread: a home that accepts no processes" test_submit_only
	add -      "spread: Ctrl-C ends a loop of run -d" test_interrupted_submit
	add -      "spread: continuum-sh is a shell" test_shell
	add -      "spread: make removes the target of a killed recipe" test_killed_recipe
	add -      "spread: a recipe with .ONESHELL" test_one_shell
	add -      "spread: xargs in a job" test_xargs
	add slow   "spread: GNU parallel" test_parallel
	add -      "spread: recursive make" test_recursive_make
	add slow   "spread: make builds identical objects" test_build
	add -    "spread: a detached job does not get its input" test_unused_input
	add -      "nested: at home" test_nested n1
	add -      "nested: on another node" test_nested n2
	add -      "nested: limits" test_nested_limits
	add -      "spread: the queue goes on after a refusal" test_queue_after_refusal
	add slow   "spread: the queue outlasts a crash of its node" test_queue_meets_crash
	add -      "spread: a recipe gives continuum-sh a script" test_script_in_recipe
	add slow   "spread: a queue does not fall back to a home that accepts nothing" test_queue_spares_home
	add slow   "spread: a queue tries a node again that has failed" test_queue_tries_again
	add -      "spread: a queue waits for its node's continuumd" test_queue_waits_for_daemon
	add - "spread: a queued job keeps its turn through a suspension" test_queue_keeps_turn
}
