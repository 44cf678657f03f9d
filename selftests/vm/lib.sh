# SPDX-License-Identifier: GPL-2.0
# shellcheck shell=bash
#
# Helpers for the tests that run on a cluster of virtual machines. To be sourced by bash.
#
#   . lib.sh; parse_options "$@"; add TAGS NAME COMMAND...; ...; run_tests
#
# A test is a command that returns 0 if it passes. Its output is shown if it fails. Status 4 means
# skipped, and the last line of its output says why. A test runs once and is never repeated.
# Programs run as $USER (nobody) and see the directory $SHARED, which all nodes share. $count is
# the number of the running test, which makes file names unique.
#
#   LAB=NAME      the name of the lab
#   BUILD=NAME    load the module from build/VERSION/NAME (module)
#   SLOW=N        multiply every timeout by N (the debug kernel multiplies it by 4 again)
#   LOCAL_PATHS=  the nodes' local_paths (/usr); empty is the default of an installation
#   TIMES=FILE    append the duration of each test to FILE
#   PASSED=FILE   record the tests that pass in FILE, and do not run those that it lists

top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd -P)
. "$top/selftests/lib/ktap.sh"
bin=$top/build/selftests/workloads
ctl=$top/build/tools/continuumctl
: "${LAB:=check-$$}"
USER=nobody
: "${BUILD:=module}"		# which build of the module
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
count=0
NODES=()
lab_options=() lab_settings=	# for "lab up" and for continuum.conf
: "${SLOW:=1}"

lab() {
	[[ $1 != @(crash|net|reboot|shutdown) ]] || : >"$work/disturbed"
	"$top/tools/lab/lab" -L "$LAB" "$@"
}

# The command behind "lab exec". Tests run it thousands of times, and starting the lab script each
# time would cost more than the commands themselves.
lab_dir=${XDG_RUNTIME_DIR:-/tmp}/continuum-lab-$UID/$LAB
lab_exec=("$top/build/lab/labc" "$lab_dir" exec)

# on NODE COMMAND...: run COMMAND as root. as NODE COMMAND...: run it as $USER. Both give up after
# $LIMIT seconds. Address randomization is off, for speed, unless the command starts a job, which
# would inherit that. For jobs, see addresses().
on() { exec_on "$1" -- "${@:2}"; }
as() { exec_on -u "$USER" "$1" -- "${@:2}"; }
exec_on() {
	local starts='[[:space:]](run|batch)[[:space:]]|continuum-sh' random_off=(-F)

	[[ -z ${ASLR:-} && ! "$* " =~ $starts ]] || random_off=()
	timeout "${LIMIT:-$((300 * SLOW))}" "${lab_exec[@]}" "${random_off[@]}" "$@" </dev/null
}
ctl() { local n=$1; shift; on "$n" "$ctl" "$@"; }

# fault NODE POINT=ACTION: inject a fault; see module/base/fault.c.
fault() { on "$1" sh -c 'echo "$0" >/sys/module/continuum/parameters/fault' "$2"; }
fault_says() { on "$1" cat /sys/module/continuum/parameters/fault 2>/dev/null | grep -q "$2"; }

# ---- the lab ----

lab_begin() {
	KERNEL=$1
	local i mib=512

	if [ ! -x "$top/build/selftests/workloads/counter" ]; then
		echo "the programs to move are missing: make -C selftests/workloads" >"$work/up"
		return 1
	fi
	if [ "$KERNEL" = debug ]; then
		mib=1024 SLOW=$((4 * SLOW))
		export LAB_BOOT_TIMEOUT=${LAB_BOOT_TIMEOUT:-600}
	fi

	for ((i = 1; i <= $2; i++)); do NODES+=("n$i"); done
	trap lab_end EXIT
	trap 'exit 143' TERM HUP
	trap 'exit 130' INT
	# The load balancer is off unless a test turns it on.
	LAB_CONF="valve = no; local_paths = ${LOCAL_PATHS-/usr}; $lab_settings" lab up -n "$2" -k "$KERNEL" \
		--append print-fatal-signals=1 "${lab_options[@]}" \
		-m "${LAB_MIB:-$mib}" --cpus "${LAB_CPUS:-1}" \
		--build "$BUILD" --cached >"$work/up" 2>&1 || return 1
	# Workloads poll their stop files here. In a subdirectory each lookup takes four times as long.
	SHARED=/shared
	shared_here=$lab_dir/shared
}

# addresses fixed|random NODE...: switch address randomization for programs that start from now on.
# The emulator translates a program again at each new address, which doubles the cost of a script.
addresses() {
	local n how=2

	[ "$1" = random ] || how=0
	for n in "${@:2}"; do on "$n" sh -c 'echo "$0" >/proc/sys/kernel/randomize_va_space' $how; done
}

# verify_moves NODE...: make every migration from these nodes compare the memory at both ends.
verify_moves() {
	local n

	for n; do on "$n" sh -c 'echo 1 >/sys/module/continuum/parameters/verify'; done
}

# scattered COMMAND...: what COMMAND starts on n1 gets random addresses, even while $fixed is true.
fixed=false
scattered() {
	local status=0

	! $fixed || addresses random n1
	"$@" || status=$?
	! $fixed || addresses fixed n1
	return $status
}

lab_end() {
	trap - EXIT
	lab down >/dev/null 2>&1
	rm -rf "$work"
}

# ---- the kernel's log ----

# Log lines that a healthy kernel never writes.
complaints='WARNING:|BUG:|Oops|general protection|[Ll]ockup|detected stall|self-detected|hung_task'
complaints+='|blocked for more than|refcount_t|Call Trace|sleeping function|scheduling while atomic'
complaints+='|bad frame from node'
complaints+='|Comm: continuum(d|-[^s]|-s[^h])'	# a crash; continuum-sh only imitates its command's
complaints+='|list_(add|del) corruption|suspected memory leak|still has locks|unexpected.*continuum|KASAN|UBSAN'

# Inspect all nodes in parallel. $work/look.NODE gets the complaints on the node's console, and a
# last line "up" if the node answers. Reading the log on the node would take ten times as long.
look() {
	local n asked=()

	for n in "${NODES[@]}"; do
		{ grep -aE "$complaints" "$lab_dir/console.$n"; on "$n" true && echo up; } >"$work/look.$n" 2>/dev/null &
		asked+=($!)
	done
	wait "${asked[@]}"
}

# Fail if a kernel has logged a complaint since the previous test. Call after look.
log_clean() {
	local now n

	now=$(for n in "${NODES[@]}"; do sed "\$ { /^up\$/d }; s/^/$n: /" "$work/look.$n"; done)
	[ "$now" != "$(cat "$work/logs" 2>/dev/null)" ] || return 0
	[ -n "$now" ] || { : >"$work/logs"; return 0; }
	echo "the kernel's log:"
	diff "$work/logs" - <<<"$now" 2>/dev/null | sed -n 's/^> //p' | head -n 20
	for n in "${NODES[@]}"; do
		grep -a -B 3 -A 25 'Call Trace' "$lab_dir/console.$n" | tail -n 29 | sed "s/^/$n: /"
	done
	printf '%s\n' "$now" >"$work/logs"
	return 1
}

# Fail if a node went down unexpectedly; show its console and boot it again. Call after look.
nodes_up() {
	local n status=0

	for n in "${NODES[@]}"; do
		[ "$(tail -n 1 "$work/look.$n")" != up ] || continue
		status=1
		echo "$n went down; the end of its console:"
		lab console "$n" | tail -n 60
		lab boot "$n"
	done
	return $status
}

# Fail if the test has left processes running, which would disturb the following tests.
left_running() {
	local i

	for ((i = 0; i < 10 * SLOW; i++)); do
		[[ $(ctl n1 ps -j 2>/dev/null) == *gpid* ]] || return 0
		sleep 1
	done
	echo "left running:"
	ctl n1 ps
	sweep
	return 1
}

# ---- tests ----

: >"$work/logs"

# Kill all processes and drop all blocks, so that a failed test does not disturb the next one.
sweep() {
	local g

	for g in $(ctl n1 ps -j 2>/dev/null | tr "{" "\n" | sed -n 's/.*"gpid": *"\([^"]*\)".*/\1/p'); do
		ctl n1 kill -s KILL "$g"
	done >/dev/null 2>&1
	drop_blocks
}

# A test that fails may leave a node cut off, and all later ones would fail too.
heal_network() {
	local n

	[ -e "$work/disturbed" ] || return 0
	for n in "${NODES[@]}"; do lab net "$n" heal; done
	all_alive
} >/dev/null 2>&1

# Drop all blocks, whatever pins them. The blocks of an exiting process may vanish meanwhile.
drop_blocks() {
	on n1 sh -c '"$0" blocks --list -j | python3 -c "import json, sys
print(*(b[\"name\"] for b in json.load(sys.stdin)))" | xargs -r -n 200 "$0" drop --all' "$ctl" >/dev/null 2>&1
}

# Did a kernel report a stalled CPU during this test? An emulated CPU stalls when the host is
# overloaded. Call after look.
stalled='watchdog: BUG: soft lockup|rcu: INFO: .*(detected stalls|self-detected stall)'
cpu_stalled() {
	local n

	for n in "${NODES[@]}"; do
		(($(grep -cE "$stalled" "$work/look.$n") <= $(grep -cE "^$n: .*($stalled)" "$work/logs"))) ||
			return 0
	done
	return 1
}

# Does the backtrace of a stall contain the module?
stalled_in_module() {
	local n

	for n in "${NODES[@]}"; do
		! grep -aE -A60 "$stalled" "$lab_dir/console.$n" | grep -q '\[continuum\]' || return 0
	done
	return 1
}

# declared_dead SECONDS: has a node declared another one dead within the last SECONDS?
declared_dead() {
	local n

	for n in "${NODES[@]}"; do
		! on "$n" sh -c 'read -r up rest </proc/uptime
			dmesg | awk -v from=$((${up%.*} - $0)) "
				/continuum: node .* is dead/ && substr(\$0, 2) + 0 >= from { f = 1 }
				END { exit !f }"' "$1" || return 0
	done
	return 1
}

# diagnose_stall STATUS SECONDS: add a note if there are signs that the lab caused a failure.
# The note does not change the result. Call after look and before log_clean.
diagnose_stall() {
	if cpu_stalled && ! stalled_in_module; then
		note "a CPU of a node stalled outside the module: the host may be overloaded"
	fi
	[ "$1" != 0 ] && [ "$1" != 4 ] || return 0
	if [ ! -e "$work/disturbed" ] && declared_dead "$2"; then
		note "a node was declared dead although it was not cut off: the host may be overloaded"
	fi
	# where_it_hangs shows this. Linux 6.12 can hang in netfs_unbuffered_write_iter_locked().
	if grep -qE 'netfs_|p9_client_rpc' "$work/log"; then
		note "a task was waiting for the lab's 9P file system"
	fi
}

# try NAME COMMAND...: run one test and report it. The test also fails if a node goes down, if a
# kernel logs a warning, or if a process is left running.
try() {
	local name=$1 begin=$SECONDS status=0
	shift

	count=$((ktap_count + 1))
	rm -f "$work/disturbed"
	("$@") >"$work/log" 2>&1 </dev/null || status=$?
	look
	diagnose_stall $status $((SECONDS - begin))
	nodes_up >>"$work/log" 2>&1 || status=1
	log_clean >>"$work/log" || status=1
	[ $status != 0 ] || left_running >>"$work/log" 2>&1 || status=1

	ktap_note <"$work/notes"
	: >"$work/notes"
	ktap_result $status "$name" "$work/log"
	[ $status = 0 ] || [ $status = 4 ] || { heal_network; sweep; }
	[ -z "${TIMES:-}" ] ||
		printf '%s\t%s\t%s\n' "$((SECONDS - begin))" "${KERNEL:-}" "$name" >>"$TIMES"
	return $status
}

# note TEXT...: show TEXT with the result of the test, whether it passes or not.
note() { echo "$*" >>"$work/notes"; }
: >"$work/notes"

# ---- the table of tests ----

tests=()		# the selected tests, each as quoted words: NAME COMMAND...
closing=()		# tests that end every run, in the same form
shard_load=()		# the weight that each shard has been given so far
tag='' shard=1 shards=1 list=false area=''

usage() { sed -n '4,/^$/s/^# \{0,1\}//p' "$0" >&2; exit 2; }

# parse_options [-t TAG] [-s I/N] [-l] KERNEL [PATTERN]
parse_options() {
	local option OPTIND=1

	while getopts t:s:l option; do
		case $option in
		t) tag=$OPTARG ;;
		s) [[ $OPTARG =~ ^([1-9][0-9]*)/([1-9][0-9]*)$ ]] || usage
		   shard=${BASH_REMATCH[1]} shards=${BASH_REMATCH[2]} ;;
		l) list=true ;;
		*) usage ;;
		esac
	done
	shift $((OPTIND - 1))
	(($# == 1 || $# == 2)) && ((shard <= shards)) || usage
	kernel=$1 pattern=${2:-${TESTS:-.}}

	# A resumed run keeps its seed, so that a failed test meets the same input again.
	[ -n "${SEED:-}" ] || [ ! -s "${PASSED:-/nonexistent}.seed" ] || SEED=$(<"$PASSED.seed")
	SEED=${SEED:-$RANDOM}
	[ -z "${PASSED:-}" ] || echo "$SEED" >"$PASSED.seed"
}

# add TAGS NAME COMMAND...: declare a test. TAGS is a comma-separated list, or "-" for none.
# Each test goes to the shard with the least work so far; a slow test counts as five others.
add() {
	local tags=,$1,$area, weight=1 least=1 i
	shift

	[[ $1 =~ $pattern && ( -z $tag || $tags == *,"$tag",* ) ]] || return 0
	[[ $tags != *,slow,* ]] || weight=5
	for ((i = 2; i <= shards; i++)); do
		((${shard_load[i]:-0} >= ${shard_load[least]:-0})) || least=$i
	done
	shard_load[least]=$((${shard_load[least]:-0} + weight))
	((least == shard)) || return 0
	for ((i = 0; i < ${REPEAT:-1}; i++)); do tests+=("$(printf '%q ' "$@")"); done
}

# add_closing NAME COMMAND...: declare a check that runs last, whatever tests are selected.
add_closing() { closing+=("$(printf '%q ' "$@")"); }

print_name() { printf '%s\t%s\n' "$kernel" "$1"; }

# try_unless_passed NAME COMMAND...
try_unless_passed() {
	if [ -z "${PASSED:-}" ]; then
		try "$@"
	elif grep -qsxF -- "$1" "$PASSED"; then
		ktap_pass "$1 # passed earlier"
	else
		try "$@" && echo "$1" >>"$PASSED"
	fi
}

# boot_cluster NODES: start the lab and report that as the first test. Exits if it fails.
boot_cluster() {
	if ! lab_begin "$kernel" "$1"; then
		ktap_result 1 "cluster $kernel" "$work/up"
		exit 1
	fi
	ktap_note "$(sed -n 's/^lab [^:]*: //p' "$work/up")${SEED:+, SEED=$SEED}"
	ktap_pass "cluster $kernel"
}

# run_tests NODES [SETUP...]: list the selected tests, or boot a cluster, call SETUP and run them.
run_tests() {
	local entry

	if $list; then
		for entry in "${tests[@]}" "${closing[@]}"; do eval "print_name $entry"; done
		return 0
	fi
	((${#tests[@]})) || ktap_skip_all "no test matches"
	ktap_begin $((1 + ${#tests[@]} + ${#closing[@]}))
	boot_cluster "$1"
	"${@:2}"
	for entry in "${tests[@]}"; do eval "try_unless_passed $entry"; done
	for entry in "${closing[@]}"; do eval "try $entry"; done
	ktap_end
}

# fails COMMAND...: COMMAND must fail, but not by a timeout or a signal.
fails() {
	local status=0

	"$@" || status=$?
	((status > 0 && status < 124)) || { echo "exit status $status: $*"; return 1; }
}

# poll SECONDS COMMAND...: wait until COMMAND returns 0. Returns 1 after SECONDS.
poll() {
	local end=$((SECONDS + $1 * SLOW))
	shift

	until "$@"; do
		((SECONDS < end)) || { echo "in vain: $*" | cut -c -200 >&2; return 1; }
		sleep 0.5
	done
}

# goes_up NODE [WRAPPER...]: bring a node up again after "down", with the lab's module.
goes_up() {
	LIMIT=300 on "$@" "$ctl" up --module "$top/build/$(on "$1" uname -r)/$BUILD/continuum.ko" &&
		verify_moves "$1"
}

# huge_pages N NODE...: reserve N hugetlb pages on these nodes.
huge_pages() {
	local n

	for n in "${@:2}"; do on "$n" sh -c 'echo "$0" >/proc/sys/vm/nr_hugepages' "$1" || return; done
}

# ---- checks that end a run ----

# kmemleak (debug kernel) reports no object of the module. It scans twice, because an object
# that is just being linked into a list looks like a leak.
test_kmemleak() {
	local n status=0

	for n in "${NODES[@]}"; do
		on "$n" sh -c 'cd /sys/kernel/debug && echo scan >kmemleak && sleep 6 &&
			echo scan >kmemleak && cat kmemleak' >"$work/leaks" || return
		! grep -q '\[continuum\]' "$work/leaks" || { echo "$n:"; head -n 60 "$work/leaks"; status=1; }
	done
	return $status
}

# module_users NODE: print the module's reference count, and the tasks that may hold it.
module_users() {
	on "$1" sh -c 'grep ^continuum /proc/modules
		find /proc/[0-9]*/fd -lname "*continuum*" -printf "%p %l\n" 2>/dev/null
		ps -N --ppid 2 -o pid,ppid,user,stat,wchan:24,args'
}

# Every node shuts down cleanly: the module unloads and no daemon or keeper is left.
test_down() {
	local n

	sweep
	for n in "${NODES[@]}"; do
		ctl "$n" down || { echo "$n:"; module_users "$n"; return 1; }
		! on "$n" grep -q '^continuum ' /proc/modules || { echo "$n: the module is still there"; return 1; }
		! on "$n" pgrep -l 'continuumd|keeper' || { echo "$n: left behind"; return 1; }
	done
}

# ---- processes ----

# start PROGRAM [ARGUMENT...]: run a workload detached on n1 as $USER, and wait until it prints
# "ready". Sets GPID, OUT (its output, in the shared directory) and STOP (the file that tells it to
# finish). With TREE=1 it is the child of a shell that waits for it.
start() { scattered start_program "$@"; }
start_program() {
	local name=$1 how='exec "$@"'
	shift
	[ -z "${TREE:-}" ] || how='"$@"; exit $?'
	[ -z "${SOAK:-}" ] || how="export WORK_SECONDS=$((600 + 60 * SOAK)); $how"

	run_nr=$((${run_nr:-0} + 1))
	OUT=$SHARED/$name.$count.$run_nr.out STOP=$SHARED/$name.$count.$run_nr.stop
	GPID=$(as n1 "$ctl" run -d "${run_options[@]}" -- \
		sh -c 'exec >"$0" 2>&1; '"$how" "$OUT" "$bin/$name" "$STOP" "$@") ||
		{ echo "run: exit status $?"; return 1; }
	says "$OUT" '^ready|^SKIP|^FAIL' || { where_it_hangs; return 1; }
	! skip=$(grep ^SKIP "$(here "$OUT")") || { echo "${skip#SKIP }"; return 4; }
}
run_options=()

# here FILE: print the host's path of a file in the shared directory. Reading it there needs no
# command on a node.
here() { echo "$shared_here${1#/shared}"; }

# says FILE PATTERN [SECONDS]: wait until a line of a node's file matches. The default timeout is
# long, because an emulated node can stall for half a minute.
says() {
	local end=$((SECONDS + ${3:-90} * SLOW))

	if [[ $1 == "$SHARED"/* ]]; then
		until grep -qsE "$2" "$(here "$1")"; do
			((SECONDS < end)) || { echo "nothing like \"$2\" in $1:"; cat "$(here "$1")"; return 1; }
			sleep 0.1
		done
		return 0
	fi
	on "${NODE:-n1}" sh -c 'i=0; while ! grep -qE "$1" "$0" 2>/dev/null; do
		i=$((i + 1)); [ $i -lt "$2" ] || exit 1; sleep 0.5; done' "$1" "$2" "$((${3:-90} * 2 * SLOW))" && return
	echo "nothing like \"$2\" in $1:"
	on "${NODE:-n1}" cat "$1"
	return 1
}

# appears FILE: wait until FILE exists in the shared directory.
appears() {
	local end=$((SECONDS + 90 * SLOW))

	until [ -e "$(here "$1")" ]; do
		((SECONDS < end)) || { echo "$1 does not appear"; return 1; }
		sleep 0.2
	done
}

# alive_again NODE: wait until $WATCH (n1) sees NODE as alive.
alive_again() {
	local i

	for ((i = 0; i < 60 * SLOW; i++)); do
		! ctl "${WATCH:-n1}" peers -j | tr '{' '\n' | grep "\"name\": *\"$1\"" | grep -q '"alive"' || return 0
		sleep 0.5
	done
	ctl "${WATCH:-n1}" peers
	return 1
}

# all_alive: wait until every node sees all others as alive.
all_alive() {
	local a b

	for a in "${NODES[@]}"; do
		for b in "${NODES[@]}"; do
			[ "$a" = "$b" ] || WATCH=$a alive_again "$b" || return
		done
	done
}

# boots [-k KERNEL] NODE: start a node after "lab crash" or "lab shutdown". reboots [-k KERNEL]
# NODE: shut it down in order first. Both wait until the cluster is whole again. The node keeps
# KERNEL, so a test that changes it ends with: reboots -k "$KERNEL" NODE.
boots() { lab boot "$@" && booted "${@: -1}"; }
reboots() { lab reboot "$@" && booted "${@: -1}"; }
booted() {
	! $fixed || addresses fixed "$1"
	all_alive && verify_moves "$1"
}

# needs_disks: skip the test unless the nodes have disks. Use as: needs_disks || return
needs_disks() {
	on n1 grep -q ' /local ext4 ' /proc/mounts || { echo "this kernel cannot mount a disk"; return 4; }
}

# The debug kernel has no io controller.
needs_io_limits() {
	on n1 grep -qw io /sys/fs/cgroup/cgroup.controllers || { echo "this kernel has no io.max"; return 4; }
}

# needs_kernel KERNEL: skip the test unless the module is built for KERNEL too.
needs_kernel() {
	[ -r "$top/build/$("$top/tools/kernels/kernel" version "$1")/$BUILD/continuum.ko" ] ||
		{ echo "the module is not built for $1"; return 4; }
}

# move NODE: migrate $GPID to NODE, and check that it is there.
move() {
	local said

	said=$(as n1 "$ctl" migrate "$GPID" "$1" 2>&1) || { echo "migrate $GPID $1: $said"; return 1; }
	said=${said#"continuumctl: waiting until $GPID is restored"$'\n'}
	[[ $said =~ ^"$GPID $1 "downtime_us=[0-9]+\ total_us=[0-9]+\ bytes=[0-9]+\ rounds=[0-9]+$ ]] ||
		{ echo "migrate said: $said"; return 1; }
	[ "$(host)" = "$1" ] || { echo "ps does not show it on $1: $(host)"; return 1; }
}

id_of_node() { ctl "$1" status -j | python3 -c 'import json, sys; print(json.load(sys.stdin)["id"])'; }

# field NAME [NODE]: print a field of process $GPID, as NODE (n1) lists it.
field() { ctl "${2:-n1}" ps -a -j "$GPID" | sed -n "s/.*\"$1\": *\"\{0,1\}\([^\",}]*\).*/\1/p" | head -n 1; }
host() { field host "$@"; }
state() { field state "$@"; }

# stop [STATUS]: tell the workload to verify its state and exit. It must print PASS.
stop() {
	local status=0

	touch "$(here "$STOP")"
	as n1 "$ctl" wait "$GPID" >"$work/wait" 2>&1 || status=$?
	if [ "$status" = "${1:-0}" ] && grep -q '^PASS$' "$(here "$OUT")"; then
		return 0
	fi
	echo "wait $GPID: exit status $status, $(cat "$work/wait"); $OUT:"
	cat "$(here "$OUT")"
	[ "$status" != 124 ] || where_it_hangs
	return 1
}

# For each thread of $GPID, print its state, pending signals, system call, stack and timers.
where_it_hangs() {
	local node

	node=$(host)
	on "$node" sh -c 'cd /proc && members=$(cat "/sys/fs/cgroup$(sed -n "s/^0:://p" "$0/cgroup")/cgroup.procs") || exit
		for p in $members; do
			grep -H . "$p/timers"
			for t in "$p"/task/*; do
				grep -E "^(Name|State|SigPnd|ShdPnd|SigBlk):" "$t/status" | xargs echo "$t:"
				cat "$t/syscall"
				sed "s/^[^ ]* //; s/+.*//" "$t/stack" | xargs
			done
		done' "$(field pid "$node")" 2>&1 | sed "s/^/$node: /"
}

# ---- signals for the workload "late" ----

# sends NODE MICROSECONDS [PID]: keep queueing signals to $GPID, which runs on NODE, in the
# background. sent: wait until the process has left that node, and record the number of signals.
sends() {
	on "$1" "$bin/late" send "${3:-$(field pid)}" "$2" "${sent_before:-0}" >"$work/sent" &
	sender=$!
}

sent() {
	wait "$sender" || { echo "the sender failed"; return 1; }
	sent_before=$(cat "$work/sent")
	on n1 sh -c 'echo "$1" >"$0.sent"' "$STOP" "$sent_before"
}

# wakes NODE: make the workload "late" check its stop file.
wakes() {
	on n1 touch "$STOP"
	for _ in 1 2 3; do on "$1" pkill -RTMIN -x late; sleep 0.3; done
}

# travels PROGRAM [ARGUMENT...]: start a workload, migrate it to every other node (or to the first
# $stations of them) and back home, and verify it.
travels() {
	local n

	start "$@" || return
	for n in "${NODES[@]:1:${stations:-64}}" n1; do
		move "$n" || { cat "$(here "$OUT")"; ctl n1 ps; return 1; }
		! grep '^FAIL' "$(here "$OUT")" || return 1
	done
	stop
}
