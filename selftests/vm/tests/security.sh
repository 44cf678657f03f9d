# SPDX-License-Identifier: GPL-2.0
#
# A user gains nothing by Continuum.  The programs are in workloads/hostile.c.

# step NAME: let the program $GPID go on from await_step(NAME).
step() { touch "$(here "$STOP.$1")"; }

# Another process aims the rseq areas of a program at the restorer while the program is restored.
test_rseq_in_restorer() {
	local page=/tmp/rseq.$count attack=$SHARED/attack.$count attacker status=0

	OUT=$SHARED/rseq.$count.out STOP=$SHARED/rseq.$count.stop
	GPID=$(as n1 env GLIBC_TUNABLES=glibc.pthread.rseq=0 "$ctl" run -d -- \
		sh -c 'exec "$@" >>"$0" 2>&1' "$OUT" "$bin/hostile" "$STOP" rseq-subject "$page") || return
	says "$OUT" '^ready' && keep && put_down || return
	as n1 "$bin/hostile" "$attack.stop" rseq-attacker "$page" >"$(here "$attack")" &
	attacker=$!
	says "$attack" '^ready' || status=1
	for _ in 1 2 3 4; do
		((status)) || { bring_back n1 && put_down; } || status=1
	done
	((status)) || { bring_back n1 && stop; } || status=1
	touch "$(here "$attack.stop")"
	wait $attacker || { cat "$(here "$attack")"; return 1; }
	return $status
}

# no_locks_at_home: the kernel has no POSIX lock left on the byte that the programs lock.
no_locks_at_home() { ! on n1 grep -E ' 77 77$' /proc/locks; }

test_lock_closed_by_sibling() {
	start hostile lock-closed-by-sibling "/tmp/lock.$count" && move n2 && step lock &&
		says "$OUT" '^closed' && move n1 && stop && no_locks_at_home
}

test_lock_outlives_taker() {
	start hostile lock-outlives-taker "/tmp/lock.$count" && move n2 && step lock &&
		says "$OUT" '^inherited' || return
	fails as n1 "$ctl" migrate "$GPID" n1 2>"$work/said" && grep -q 'POSIX locks' "$work/said" ||
		{ cat "$work/said"; return 1; }
	step close && says "$OUT" '^closed' && move n1 && stop && no_locks_at_home
}

# ---- the caller's restrictions ----

# limited_cgroup FILE=VALUE...: make a cgroup with these limits on n1, and set CGROUP.
limited_cgroup() {
	CGROUP=/sys/fs/cgroup/limited.$count
	on n1 sh -c 'echo "+memory +cpu +pids" >/sys/fs/cgroup/cgroup.subtree_control && mkdir "$0" &&
		for limit; do echo "${limit#*=}" >"$0/${limit%%=*}" || exit; done' "$CGROUP" "$@"
}

# in_cgroup COMMAND...: on n1 in $CGROUP as $USER, with login uid 4711 and only CAP_CHOWN in the bounding set.
in_cgroup() {
	on n1 sh -c 'echo $$ >"$0/cgroup.procs" && echo 4711 >/proc/self/loginuid && exec "$@"' "$CGROUP" \
		setpriv --reuid "$USER" --regid "$(id -g "$USER")" --init-groups --bounding-set -all,+chown "$@"
}

# many_threads [CODE]: start a job with 30 threads under "ulimit -u 55". It then runs the Python CODE.
many_threads() {
	GPID=$(as n1 prlimit --nproc=55 "$ctl" run -d "${run_options[@]}" -- python3 -Suc "import resource, threading, time
for i in range(29): threading.Thread(target=time.sleep, args=[999]).start()
${1:-}
print('ready')") && poll 90 has_logged ready
}

# Each job lowers its own limit to 0, which must neither keep it from moving nor exempt it.
test_task_limit() {
	local first lower='resource.setrlimit(resource.RLIMIT_NPROC, (0, 0))'

	many_threads "$lower" && move n2 && first=$GPID && many_threads "$lower" &&
		says_and_fails 'too many processes' as n1 "$ctl" migrate "$GPID" n2 &&
		says_and_fails 'too many processes' as n1 "$ctl" migrate "$first" n1 &&
		put_down && GPID=$first && move n1 && put_down
}

others_accept() { ctl n2 set accept "$1" && ctl n3 set accept "$1"; }

# The job is saved to its home's disk. Then a job of n2 takes the room there.
test_task_limit_after_reboot() {
	local other status=0

	needs_disks || return
	many_threads && others_accept off && reboots n1 || status=1
	others_accept on && ((!status)) && home_finds "n1 running" &&
		other=$(as n2 "$ctl" run -d -- sh -c 'for i in $(seq 29); do sleep 999 & done; echo ready; wait') &&
		GPID=$other poll 60 has_logged ready &&
		says_and_fails 'too many processes' as n1 "$ctl" migrate "$GPID" n2 &&
		GPID=$other put_down && move n2 && put_down
}

test_task_limit_explained() {
	local first

	many_threads && move n2 && first=$GPID && many_threads &&
		as n1 "$ctl" explain "$GPID" n2 | grep '^stop: .*too many processes' &&
		put_down && GPID=$first && put_down
}

# with_set_id PROGRAM COMMAND...: $copy is a set-user-ID root copy of PROGRAM on all nodes.
with_set_id() {
	local copy=/usr/local/bin/${1##*/}.$count status=0 n

	for n in "${NODES[@]}"; do on "$n" install -m 4755 "$1" "$copy" || return; done
	step_dirs && "${@:2}" || status=$?
	for n in "${NODES[@]}"; do on "$n" rm -f "$copy"; done
	return $status
}

# recalled_at STEP NODE: a job with 30 threads on NODE then runs a program that needs its home.
recalled_at() {
	many_threads "import os; print('ready')
while not os.path.exists('$STEP.$1'): time.sleep(0.2)
os.system('$copy')" && move "$2"
}

# One job may come home beyond the limit. The next one waits until there is room.
recalls_at_task_limit() {
	local first second third

	recalled_at 1 n2 && first=$GPID && recalled_at 2 n3 && second=$GPID && many_threads && third=$GPID &&
		GPID=$first && allow_step 1 && poll 60 has_logged euid=0 &&
		GPID=$second && allow_step 2 && poll 60 eval '[ "$(state n3)" = waiting ]' &&
		GPID=$third put_down && poll 60 has_logged euid=0 && put_down && GPID=$first put_down
}

# The drain leaves a pinned job out. Its host must send it off even while it waits for room at home.
waits_in_shutdown() {
	local run_options=(--pin) first second third

	needs_disks || return
	recalled_at 1 n2 && first=$GPID && recalled_at 2 n3 && second=$GPID && many_threads && third=$GPID &&
		GPID=$first && allow_step 1 && poll 60 has_logged euid=0 &&
		GPID=$second && allow_step 2 && poll 60 is_waiting_on n3 && reboots n3 &&
		GPID=$third put_down && poll 60 has_logged euid=0 && put_down && GPID=$first put_down
}

# sudo dates its tickets by CLOCK_BOOTTIME, which a restore sets back.
test_privileged_clock() {
	local copy=/usr/local/bin/cut.$count before times

	step_dirs && on n1 install -m 4755 /usr/bin/cut "$copy" &&
		GPID=$(as n1 "$ctl" run -d -- sh -c 'until [ -e $0.1 ]; do sleep 0.2; done
			born() { cut -d" " -f22 /proc/$$/stat; }; was=$(born)
			cut -d. -f1 /proc/uptime; $1 -d. -f1 /proc/uptime; [ $(born) = $was ]' "$STEP" "$copy") &&
		keep && put_down && sleep 15 && allow_step 1 && before=$(on n1 cut -d. -f1 /proc/uptime) &&
		bring_back n1 && home_status 0 && on n1 rm "$copy" && read -ra times <<<"$(logged_lines)" &&
		echo "$before, then ${times[*]}" && ((times[0] < before && times[1] >= before))
}

# sudo chooses its rules by the host name.
test_privileged_host_name() {
	local copy=/usr/local/bin/uname.$count said

	on n2 install -m 4755 /bin/uname "$copy" || return
	said=$(as n1 "$ctl" run --fs host --to n2 -- sh -c 'uname -n; $0 -n; uname -n' "$copy" | xargs)
	on n2 rm "$copy" && echo "$said" && [ "$said" = 'n1 n2 n1' ]
}

# The last program has left the job's cgroup, as a user can arrange in a delegated one.
gets_all_names() {
	GPID=$(as n1 "$ctl" run -d --fs host --to n2 -- sh -c 'name=/proc/sys/kernel/hostname
		$1 cat $name; cat $name; setarch i686 $1 uname -nm; (until [ -e $0.1 ]; do sleep 0.2; done
		$1 uname -n) & wait' "$STEP" "$copy") && poll 60 has_logged ' ' &&
		on n2 sh -c 'pgrep -u "$0" -x sh | tail -n 1 >/sys/fs/cgroup/cgroup.procs' "$USER" &&
		allow_step 1 && home_status 0 && becomes 10 'n2 n1 n2 i686 n2' logged_lines
}

# A ticket that sudo dates ahead of the node's clock would be valid again when that gets there.
gets_no_clock_ahead() {
	local code='import time; print(int(time.clock_gettime(time.CLOCK_BOOTTIME)))' said times after

	needs_disks || return
	reboots n2 && on n2 install -m 4755 /usr/bin/env "$copy" &&
		said=$(as n1 "$ctl" run --fs host --to n2 -- \
			sh -c 'for how in env $0 env; do $how python3 -ISc "$1"; done' "$copy" "$code" | xargs) &&
		after=$(on n2 cut -d. -f1 /proc/uptime) && read -ra times <<<"$said" &&
		echo "$said, then $after" && ((times[0] > after && times[1] <= after && times[2] >= times[0]))
}

# lags_by SECONDS COMMAND...: start a job whose clocks a restore has set back. It logs "ready" first.
lags_by() {
	GPID=$(as n1 "$ctl" run -d -- "${@:2}") && poll 60 has_logged ready && keep && put_down &&
		sleep "$1" && bring_back n1
}

# The job's own clock must not jump either.
runs_set_id_in_rounds() {
	local aborted mover

	lags_by 15 python3 -Suc 'import os, sys, time
def lead(): return time.clock_gettime(time.CLOCK_BOOTTIME) - time.monotonic()
memory, was = os.urandom(12 << 20), lead(); print("ready")
def await_step(n):
    while not os.path.exists(sys.argv[1] + n): time.sleep(0.2)
await_step(".1"); os.system(sys.argv[2]); await_step(".2"); sys.exit(abs(lead() - was) > 5)' "$STEP" "$copy" &&
		aborted=$(counter_of n1 handoff_aborted) || return
	precopy n2 --bandwidth 1M --max-downtime 2s &
	mover=$!
	poll 60 eval '[ "$(state)" = moving ]' && sleep 2 && allow_step 1 && poll 60 has_logged euid=0 &&
		[ "$(host)" = n1 ] && wait $mover && becomes 1 "$aborted" counter_of n1 handoff_aborted &&
		allow_step 2 && home_status 0
}

# A second restore must not take the record by which the first one's children are known.
lingerer_gets_node_clock() {
	local code='import time; print("clock", int(time.clock_gettime(time.CLOCK_BOOTTIME)))' first before

	GPID=$(as n1 "$ctl" run -d --linger -- sh -c 'await() { until [ -e $0.$1 ]; do sleep 0.2; done; }
		echo ready; await 1; mkdir $0.first || exit 0; (await 2; $1 python3 -ISc "$2" >$0.said) &' \
		"$STEP" "$copy" "$code") && poll 60 has_logged ready && keep && put_down && sleep 20 &&
		bring_back n1 && first=$GPID && allow_step 1 && home_status 0 &&
		bring_back n1 --keep-output && home_status 0 && before=$(on n1 cut -d. -f1 /proc/uptime) &&
		allow_step 2 && says "$STEP.said" clock && echo "$first, then $GPID; $before" &&
		(($(cut -d ' ' -f 2 "$(here "$STEP.said")") >= before))
}

# A job has one clock on its destination, so it stays while its members have two.
moves_with_one_clock() {
	lags_by 3 sh -c 'await() { until [ -e $0.$1 ]; do sleep 0.2; done; }; echo ready; await 1
		"$2" run true && $1 --reuid 0 "$2" run true || exit
		$1 --reuid 0 sh -c "echo child; until [ -e $0.2 ]; do sleep 0.2; done"
		exec $1 --reuid 0 sh -c "echo leader; until [ -e $0.3 ]; do sleep 0.2; done"' "$STEP" "$copy" "$ctl" &&
		allow_step 1 && poll 60 has_logged child &&
		says_and_fails "set-ID program.*clock" on n1 "$ctl" migrate "$GPID" n2 &&
		allow_step 2 && USER=root poll 60 has_logged leader && USER=root move n2 && USER=root move n1 &&
		allow_step 3 && USER=root home_status 0
}

# SysRq runs the OOM killer once. Another user's job is far larger than the restart that waits.
restart_is_killed_first() {
	local other holder lock

	lock=/run/continuum/restarts.$(id -u "$USER")
	USER=daemon start heap 64 warm && other=$GPID && step_dirs &&
		protected --to n2 -- sh -c "$steps" "$STEP" && becomes 60 1 logged_lines && is_saved || return
	on n1 flock "$lock" sh -c 'touch $0.held; until [ -e $0.free ]; do sleep 0.2; done' "$STEP" &
	holder=$!
	poll 60 test -e "$(here "$STEP.held")" && loses n2 || return
	as n1 "$ctl" recover "$GPID" &
	poll 60 on n1 grep -q -- '-> FLOCK' /proc/locks && on n1 sh -c 'echo f >/proc/sysrq-trigger' &&
		poll 60 on n1 sh -c 'dmesg | grep "Killed process"' >"$work/victim"
	allow_step free && wait $holder && regains n2 && cat "$work/victim" &&
		tail -n 1 "$work/victim" | grep -q continuum-prote && protect_is "n1 running" &&
		job_has oom_score_adj '^0$' && allow_step 2 && allow_step 3 && ends_with_7 &&
		GPID=$other USER=daemon stop
}

# start_limited ARGUMENT...: as start, for hostile, from $CGROUP.
start_limited() {
	OUT=$SHARED/limited.$count.$((run_nr = ${run_nr:-0} + 1))
	STOP=$OUT.stop
	GPID=$(in_cgroup "$ctl" run -d -- sh -c 'exec "$@" >>"$0" 2>&1' "$OUT" "$bin/hostile" "$STOP" "$@") &&
		says "$OUT" '^ready'
}

# job_has FILE PATTERN: a line of that file in /proc of the job $GPID matches.
job_has() {
	local node

	node=$(host)
	on "$node" sh -c 'grep -qE "$2" "/proc/$0/$1" || { echo "$1:"; cat "/proc/$0/$1"; exit 1; }' \
		"$(field pid "$node")" "$1" "$2"
}

# job_limit FILE VALUE: the job's cgroup, or one above it, has this limit.
job_limit() {
	local node

	node=$(host)
	on "$node" sh -c 'cd "/sys/fs/cgroup$(sed -n "s/^0:://p" "/proc/$0/cgroup")" || exit
		until grep -qsx "$2" "$1"; do [ -e cgroup.type ] || { echo "no $1 of $2"; exit 1; }; cd ..; done' \
		"$(field pid "$node")" "$1" "$2"
}

is_killed() {
	as n1 "$ctl" wait "$GPID" >"$work/wait" 2>&1
	[ $? = 137 ] || { echo "not killed: $(cat "$work/wait" "$(here "$OUT")")"; return 1; }
}

# runs_out_of_memory: the job eats, and the kernel kills it.  The kernel's report of that has a call
# trace, so it is kept off the console.
runs_out_of_memory() {
	local node

	node=$(host)
	quietly "$node" eats_until_killed && on "$node" dmesg | grep -q 'Memory cgroup out of memory' &&
		rm "$(here "$STOP.eat")"
}

eats_until_killed() { step eat && is_killed; }

# leaves_no_cgroup: $CGROUP can be removed, and no node keeps a cgroup of a limited job.
leaves_no_cgroup() {
	local n

	for n in "${NODES[@]}"; do
		LIMIT=$((60 * SLOW)) on "$n" sh -c 'while ls -d /sys/fs/cgroup/continuum-limited/*/ >/dev/null 2>&1 ||
			{ [ -e "$0" ] && ! rmdir "$0" 2>/dev/null; }; do sleep 0.2; done' "${CGROUP:-/none}" ||
			{ on "$n" find /sys/fs/cgroup -mindepth 1 -type d; return 1; }
	done
}

test_limits_travel() {
	local below

	limited_cgroup memory.max=40M pids.max=50 "cpu.max=70000 100000" && start_limited eat 150 || return
	below="^0::${CGROUP#/sys/fs/cgroup}/"
	job_has cgroup "$below" && job_has loginuid '^4711$' && job_has status '^CapBnd:.0*1$' || return
	move n2 && job_limit pids.max 50 && job_limit cpu.max '70000 100000' && job_has loginuid '^4711$' &&
		move n1 && job_has cgroup "$below" && keep || return
	runs_out_of_memory || return
	GPID=$(in_cgroup "$ctl" restore -d "$IMAGE") && job_has cgroup "$below" && move n2 &&
		runs_out_of_memory && leaves_no_cgroup
}

# Like a JVM, the job looks for its limits only in its own cgroup. Like Go, it keeps cpu.max open.
test_limits_are_visible() {
	local job='own() { echo "/sys/fs/cgroup$(cut -d: -f3 /proc/self/cgroup)"; }
		for step in 1 2 3 4; do
			until [ -e "$0.$step" ]; do sleep 0.2; done
			[ $step != 2 ] || exec 3<"$(own)/cpu.max"
			[ $step = 1 ] || cat /dev/fd/3
			cat "$(own)/memory.max"
		done; exit 7' memory=$((40 << 20)) said

	STEP=$SHARED/step.$count
	limited_cgroup memory.max=40M "cpu.max=70000 100000" &&
		GPID=$(in_cgroup "$ctl" run -d -- sh -c "$job" "$STEP") &&
		allow_step 1 && becomes 60 "${said:=$memory}" logged_lines && move n2 &&
		allow_step 2 && said+=" 70000 100000 $memory" && becomes 60 "$said" logged_lines && move n1 &&
		allow_step 3 && said+=" 70000 100000 $memory" && becomes 60 "$said" logged_lines &&
		keep && put_down && GPID=$(in_cgroup "$ctl" restore -d "$IMAGE") &&
		allow_step 4 && ends_with_7 && becomes 60 "$said 70000 100000 $memory" logged_lines &&
		leaves_no_cgroup
}

# test_limit_open_at_home NODE...: the job opens the file at home, and is saved on the last NODE.
test_limit_open_at_home() {
	local node

	STEP=$SHARED/step.$count
	limited_cgroup "cpu.max=70000 100000" &&
		GPID=$(in_cgroup "$ctl" run -d -- sh -c 'exec <"/sys/fs/cgroup$(cut -d: -f3 /proc/self/cgroup)/cpu.max"
			echo ready; until [ -e "$0.2" ]; do sleep 0.2; done; cat; exit 7' "$STEP") &&
		becomes 60 ready logged_lines || return
	for node; do move "$node" || return; done
	keep && put_down && GPID=$(in_cgroup "$ctl" restore -d "$IMAGE") && allow_step 2 && ends_with_7 &&
		becomes 60 'ready 70000 100000' logged_lines && leaves_no_cgroup
}

test_restore_stays_idle() {
	start counter && keep && put_down && GPID=$(as n1 chrt --idle 0 "$ctl" restore -d "$IMAGE") &&
		on n1 chrt -p "$(field pid)" | grep SCHED_IDLE && stop
}

# Each job has room by itself.  Their callers' cgroups have a parent whose limit they share.
test_limit_of_parent_is_shared() {
	local parent child jobs=() status=0

	limited_cgroup memory.max=100M && parent=$CGROUP || return
	for child in a b; do
		CGROUP=$parent/$child
		on n1 mkdir "$CGROUP" && start_limited eat 1 && move n2 || return
		jobs+=("$GPID")
	done
	[ "$(on n2 sh -c "grep -rlx --include=memory.max --exclude-dir=cap-\* $((100 << 20)) /sys/fs/cgroup | wc -l")" = 1 ] ||
		{ echo "the jobs do not share one limit"; status=1; }
	for GPID in "${jobs[@]}"; do put_down || status=1; done
	for CGROUP in "$parent"/{a,b} "$parent"; do leaves_no_cgroup || status=1; done
	return $status
}

# The second job has started when the first had left. Each fits into their limit, but not both.
test_callers_limit_admits() {
	local first

	limited_cgroup memory.max=100M && start_limited eat 60 && step eat && says "$OUT" ^eaten && move n2 &&
		first=$GPID && start_limited eat 50 && step eat && says "$OUT" ^eaten &&
		as n1 "$ctl" explain "$GPID" n2 | grep "^stop: .*caller's memory.max" &&
		says_and_fails "caller's memory.max" as n1 "$ctl" migrate "$GPID" n2 && move n3 && put_down &&
		GPID=$first && [ "$(state)" = running ] && put_down && leaves_no_cgroup
}

# in_scope COMMAND...: run COMMAND with CGROUP set to a scope in the limited slice $SLICE.
in_scope() {
	local status=0

	count=$count.slice limited_cgroup memory.max=100M && SLICE=$CGROUP CGROUP+=/session.scope &&
		on n1 mkdir "$CGROUP" && "$@" && put_down && leaves_no_cgroup || status=1
	((status)) || CGROUP=$SLICE leaves_no_cgroup && return $status
}

deputy_is_in() { on n1 grep "^0::${1#/sys/fs/cgroup}" "/proc/$(newest_deputy)/cgroup"; }

# While its loader has a file open, the job would come home again to map that.
moves_asleep() { poll 20 on n1 grep -q nanosleep "/proc/$(field pid)/wchan" && move n2; }

# The scope can be removed because a job with --fs host has no file server in it.
scope_ends() {
	GPID=$(in_cgroup "$ctl" run -d --fs host sleep 600) && moves_asleep && unit_stops &&
		poll 20 deputy_is_in "$SLICE/continuum-" && poll 20 on n1 rmdir "$CGROUP" && move n1 &&
		job_has cgroup "^0::${SLICE#/sys/fs/cgroup}/"
}

user_removes_cgroup() {
	local own=$CGROUP/own

	on n1 sh -ec 'for cgroup in "$1/.." "$1"; do echo +pids >"$cgroup/cgroup.subtree_control"; done
		mkdir "$1/own" "$1/other" && echo 99 >"$1/own/pids.max" && chown -R "$0" "$1"' "$USER" "$CGROUP" &&
		GPID=$(CGROUP=$own in_cgroup "$ctl" run -d --fs host sleep 600) && moves_asleep &&
		as n1 sh -c 'echo "$1" >"$0/other/cgroup.procs"' "$CGROUP" "$(newest_deputy)" &&
		poll 20 as n1 rmdir "$own" && move n1 && job_has cgroup "^0::${CGROUP#/sys/fs/cgroup}/" &&
		job_limit pids.max 99 &&
		on n1 sh -c 'echo "$1" >/sys/fs/cgroup/cgroup.procs && rmdir "$0/other"' "$CGROUP" "$(newest_deputy)"
}

# With rt_sigqueueinfo(), the user names init as the sender.
test_forged_stop() {
	local deputy

	start counter && move n2 && deputy=$(newest_deputy) &&
		as n1 perl -e 'syscall 129, 0 + shift, 15, $info = pack "i6x104", 15, 0, -1, 0, 1, 0 and die $!' "$deputy" &&
		poll 20 on n1 grep -q '^ShdPnd:.0*$' "/proc/$deputy/status" && move n1 &&
		[ "$(newest_deputy)" = "$deputy" ] && stop
}

test_limits_hold_for_forks() {
	local said

	limited_cgroup memory.max=200M || return
	said=$(in_cgroup "$ctl" map --chunk 1K --workers 6 --command 'cat /proc/self/cgroup' /etc/services) || return
	grep -q continuum-limited <<<"$said" && ! grep -vE "^0::(/continuum-limited|${CGROUP#/sys/fs/cgroup})/" <<<"$said" ||
		{ echo "$said"; return 1; }
	leaves_no_cgroup
}

# configured NODE LINES COMMAND...: run COMMAND while NODE has LINES in its configuration.
configured() {
	local conf=/etc/continuum/continuum.conf status=0

	on "$1" sh -c 'cp "$0" "$0.kept" && echo "$1" >>"$0"' $conf "$2" && ctl "$1" reload && "${@:3}" || status=1
	on "$1" mv $conf.kept $conf && ctl "$1" reload && return $status
}

meets_limits_of_host() {
	start hostile eat 60 && move n2 && job_limit cpu.max '50000 100000' && job_limit memory.max $((100 << 20)) &&
		runs_out_of_memory || return
	start hostile eat 60 && step eat && says "$OUT" '^eaten' || return
	fails as n1 "$ctl" migrate "$GPID" n2 2>"$work/said" && grep -q job_memory_max "$work/said" ||
		{ cat "$work/said"; return 1; }
	stop && leaves_no_cgroup
}

# Each job fits into the user's limit, but not both.
keeps_first_job() {
	local first

	start heap 40 warm && move n2 && first=("$GPID" "$OUT" "$STOP") && start heap 30 warm &&
		says_and_fails 'the rest of user_memory_max' as n1 "$ctl" migrate "$GPID" n2 && stop &&
		GPID=${first[0]} OUT=${first[1]} STOP=${first[2]} stop
}

# The second job comes while the first has sent only a little.
counts_arrivals() {
	local first mover

	start heap 40 warm && first=("$GPID" "$OUT" "$STOP") && start heap 30 warm || return
	as n1 "$ctl" migrate --bandwidth 2M "${first[0]}" n2 &
	mover=$!
	poll 60 on n2 sh -c 'ls -d /sys/fs/cgroup/continuum-limited/user-*/cap-* >/dev/null 2>&1' &&
		says_and_fails 'the rest of user_memory_max' as n1 "$ctl" migrate "$GPID" n2 &&
		wait $mover && stop && GPID=${first[0]} OUT=${first[1]} STOP=${first[2]} stop
}

test_limits_of_host() {
	configured n2 $'job_memory_max = 40M\njob_cpu_max = 0.5\nuser_memory_max = 100M' meets_limits_of_host
}

# escapes_not WORDS WRAPPER...: run and restore refuse a caller under WRAPPER, and say WORDS.
escapes_not() {
	local command user=(setpriv --reuid "$USER" --regid "$(id -g "$USER")" --init-groups)

	for command in "run true" "restore -d $IMAGE"; do
		# shellcheck disable=SC2086
		on n1 "${@:2}" "${user[@]}" "$ctl" $command >"$work/said" 2>&1
		[ $? = 125 ] && grep -q "$1" "$work/said" || { echo "${*:2} $command: $(cat "$work/said")"; return 1; }
	done
}

test_confined_callers() {
	start counter && keep && put_down || return
	escapes_not 'mount namespace' unshare -m && escapes_not 'network namespace' unshare -n &&
		escapes_not 'IPC namespace' unshare -i && escapes_not 'PID namespace' unshare -pf &&
		escapes_not no_new_privs setpriv --no-new-privs
}

test_foreground_ends_with_deputy() {
	local deputy

	OUT=$SHARED/foreground.$count
	as n1 "$ctl" run -- sh -c 'trap "" HUP TERM; echo ready >"$0"; exec sleep 1000' "$OUT" &
	deputy=$!
	says "$OUT" '^ready' && GPID=$(ctl n1 ps | awk 'NR == 2 { print $1 }') && move n2 || return
	on n1 pkill -9 -f "^$ctl run"
	wait $deputy
	LIMIT=$((60 * SLOW)) is_killed
}

nothing_runs_on() { ! on "$1" pgrep -u "$USER" -x sleep; }

test_lingerer_ends_with_deputy() {
	local deputy run_options=(--linger)

	OUT=$SHARED/lingerer.$count
	as n1 "$ctl" run --linger --to n2 -- sh -c 'sleep 1000 & echo ready >"$0"; wait' "$OUT" &
	deputy=$!
	says "$OUT" '^ready' && GPID=$(ctl n1 ps | awk 'NR == 2 { print $1 }') || return
	on n1 pkill -9 -f "^$ctl run"
	wait $deputy
	LIMIT=$((60 * SLOW)) is_killed && poll 30 nothing_runs_on n2 || return
	start dfork sleep 2 && says "$OUT" ^forked 60 && put_down && nothing_left
}

# No listing has such children, so they must be below the caller's cgroup.
test_lingerer_comes_home() {
	limited_cgroup pids.max=50 &&
		in_cgroup "$ctl" run --linger --to n2 -- sh -c 'sleep 1000 >/dev/null 2>&1 & exit 3'
	[ $? = 3 ] && poll 30 nothing_runs_on n2 && poll 30 on n1 pgrep -u "$USER" -x sleep &&
		on n1 sh -c 'echo 1 >"$0/cgroup.kill"' "$CGROUP" && poll 30 nothing_runs_on n1 &&
		leaves_no_cgroup
}

test_child_priority() { USER=root test_coherence child_priority; }

test_restore_of_many_signals() {
	OUT=$SHARED/signals.$count
	GPID=$(as n1 "$ctl" run -d -- perl -MPOSIX -e 'sigprocmask SIG_BLOCK, POSIX::SigSet->new(40);
		kill 40, $$ for 1 .. 30; system "echo ready >$ARGV[0]"; sleep 1000' "$OUT") &&
		says "$OUT" ^ready && keep && put_down || return
	as n1 prlimit --sigpending=20 "$ctl" restore -d "$IMAGE" >"$work/said" 2>&1
	[ $? = 125 ] && grep -q 'claims .*ulimit -i' "$work/said" || { cat "$work/said"; return 1; }
	bring_back n1 && put_down
}

# quietly NODE COMMAND...: keep the reports of the OOM killer off the node's console meanwhile.
quietly() {
	local level status=0

	level=$(on "$1" sh -c 'cut -f 1 /proc/sys/kernel/printk && dmesg -n err') || return
	"${@:2}" || status=1
	on "$1" sh -c 'echo "$0" >/proc/sys/kernel/printk' "$level" && return $status
}

# fills FILE OPTION...: a job from $CGROUP writes 25 MiB to that file on a tmpfs.
fills() {
	LIMIT=$((90 * SLOW)) in_cgroup "$ctl" run --to n2 "${@:2}" -- dd if=/dev/zero of="$1" bs=1M count=25
}

no_job_cgroups() { ! on n2 find /sys/fs/cgroup/continuum-limited -name 'cap-*' | grep -q .; }

# second_file_is_too_much NODE OPTION...: the files are on that node, and the limit is 40 MiB.
second_file_is_too_much() {
	local file=/dev/shm/filled.$count status

	limited_cgroup memory.max=40M && fills "$file.1" "${@:2}" && poll 30 no_job_cgroups || return
	fills "$file.2" "${@:2}"
	status=$?
	on "$1" rm "$file.1" "$file.2" && leaves_no_cgroup || return
	[ $status = 137 ] || { echo "the second job has exit status $status"; return 1; }
}

only_members_may() {
	local command

	for command in "run true" "put /etc/passwd"; do
		# shellcheck disable=SC2086
		! as n1 "$ctl" $command 2>"$work/said" && grep -q allow_group "$work/said" ||
			{ cat "$work/said"; return 1; }
	done
	USER=daemon as n1 "$ctl" run true && ctl n1 run true
}

test_allow_group() { configured n1 'allow_group = daemon' only_members_may && as n1 "$ctl" run true; }

device_calls=$top/selftests/vm/guest/device.py

# under_uid UID COMMAND...
under_uid() { on n1 setpriv --reuid "$1" --regid 65534 --clear-groups "${@:2}"; }

# uid_is_refused UID ARGUMENT...
uid_is_refused() { under_uid "$1" "$ctl" "${@:2}" 2>&1 | grep -q allow_subordinate_uids; }

refuses_subordinate_uids() {
	local uid

	poll 20 uid_is_refused 3000000 run true && uid_is_refused 3131071 put /etc/hosts &&
		uid_is_refused 6099000 run true || return
	# A descriptor that the user has opened before is of no use.
	on n1 "$device_calls" ask_as 3000001 2>&1 | grep 'Permission denied' || return
	for uid in 1000 2999999 3131072 4000000 5000000; do under_uid $uid "$ctl" run true || return; done
	configured n1 'allow_subordinate_uids = yes' under_uid 3000000 "$ctl" run true &&
		uid_is_refused 3000000 run true
}

# Each uid has its own quotas. The file has more ranges than the module takes.
test_subordinate_uids() {
	local status=0

	on n1 sh -c 'printf "%s\n" "$@" >/etc/subuid' sh b:3065536:65536 a:3000000:65536 a:1000:10 \
		root:4000000:65536 a:5000000:1 c:6{000..099}000:500 || return
	refuses_subordinate_uids || status=1
	on n1 rm /etc/subuid && poll 20 under_uid 3000000 "$ctl" run true && return $status
}

test_result_is_private() {
	local gpid

	gpid=$(as n1 "$ctl" run "$device_calls" set_result secret) &&
		as n2 "$device_calls" get_result "$gpid" | grep -x secret &&
		on n1 "$device_calls" get_result "$gpid" | grep -x secret &&
		as_other n2 "$device_calls" get_result "$gpid" | grep -x none
}

# Root must not take the file's group for the user's.
test_restore_of_unknown_user() {
	GPID=$(on n1 setpriv --reuid 4321 --regid 0 --clear-groups "$ctl" run -d sleep 600) &&
		ctl n1 checkpoint --kill "$GPID" /tmp/unknown && on n1 chown 4321:0 /tmp/unknown &&
		ctl n1 restore -d /tmp/unknown 2>&1 | grep 'user 4321 is unknown'
}

slab_kib() { on n1 awk '$1 == "slab_unreclaimable" { print int($2 / 1024) }' "$CGROUP/memory.stat"; }

# Each of 8 children gets an entry at home, with a path of 4 KiB, for each of 100 files.
test_tables_of_children() {
	local before grown caller status=0

	OUT=$SHARED/tables.$count STOP=$SHARED/tables.$count.step
	limited_cgroup memory.max=200M || return
	in_cgroup bash -c 'long=/tmp/tables$(printf "/%0250d" {1..12}) && mkdir -p "$long" || exit
		for n in {1..100}; do exec {fd}>"$long/$n"; done
		"$@"; rm -r /tmp/tables' bash "$ctl" run "$device_calls" fork_with_files "$STOP" >"$(here "$OUT")" &
	caller=$!
	says "$OUT" ready && GPID=$(ctl n1 ps | awk 'NR == 2 { print $1 }') && move n2 &&
		before=$(slab_kib) && step fork && says "$OUT" forked && grown=$(($(slab_kib) - before)) &&
		echo "the user was charged $grown KiB" && ((grown > 2800)) || status=1
	sweep
	wait $caller
	leaves_no_cgroup && return $status
}

# ---- nothing of root's waits for a user ----

# A descriptor with O_PATH has no file operations, so it does not pin the module by itself.
test_path_of_remote_file() {
	local holder status=0

	OUT=$SHARED/path.$count STOP=$SHARED/path.$count.stop
	GPID=$(as n1 "$ctl" run -d sleep 600) && move n2 || return
	as n2 "$device_calls" hold_path "/proc/$(field pid n2)/fd/1" "$STOP" >"$(here "$OUT")" &
	holder=$!
	says "$OUT" ready && put_down && LIMIT=$((60 * SLOW)) fails ctl n2 down || status=1
	touch "$(here "$STOP")"
	wait $holder && ctl n2 down && goes_up n2 && all_alive && return $status
}

test_lingering_descriptors() {
	local attacker status=0 signal='kill -$0 "$(cat /run/continuum/continuumd.pid)"'

	OUT=$SHARED/linger.$count
	STOP=$OUT.stop
	on n1 sh -c "$signal" STOP || return
	as n1 "$bin/hostile" "$STOP" send-lingering >"$(here "$OUT")" &
	attacker=$!
	says "$OUT" '^ready' || status=1
	on n1 sh -c "$signal" CONT
	step reset && says "$OUT" '^reset' || status=1
	for _ in 1 2; do
		USER=daemon LIMIT=$((60 * SLOW)) as n1 "$ctl" run true || status=1
	done
	touch "$(here "$STOP")"
	wait $attacker && return $status
}

# The job fills its terminal's buffers, because the deputy does not read them.
test_kill_with_unread_terminal() {
	local deputy status=0

	OUT=$SHARED/unread.$count
	"${lab_exec[@]}" -t -u "$USER" n1 -- "$ctl" run -- sh -c 'echo ready >"$0"
		until [ -e "$0.go" ]; do sleep 0.2; done
		timeout 3 yes; echo full >>"$0"; exec sleep 1000' "$OUT" </dev/null >/dev/null &
	deputy=$!
	says "$OUT" '^ready' && GPID=$(ctl n1 ps | awk 'NR == 2 { print $1 }') &&
		on n1 pkill -STOP -f "^$ctl run" && touch "$(here "$OUT").go" && says "$OUT" '^full' &&
		ctl n1 kill -s KILL "$GPID" && LIMIT=$((30 * SLOW)) is_killed || status=1
	on n1 pkill -9 -f "^$ctl run"
	wait $deputy
	return $status
}

# ---- the mounts of home ----

# The job's second and third rounds are on n2, and back at home.
runs_no_code() {
	OUT=$SHARED/noexec.$count STOP=$SHARED/noexec.$count.stop
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec "$@" >"$0" 2>&1' "$OUT" \
		"$top/selftests/vm/guest/noexec.py" "$STOP" "$dir") && says "$OUT" '^round 0' &&
		move n2 && step 1 && says "$OUT" '^round 1|Error|^dlopen' && says "$OUT" '^round 1' 1 &&
		[ "$(host)" = n2 ] && move n1 && step 2 && says "$OUT" '^round 2' && home_status 0
}

# The image has a library of the mount as code, as a forged one would.
restores_no_code() {
	on n1 mount -o remount,exec "$dir" &&
		start_after "export LD_PRELOAD=$dir/lib.so" && keep && put_down &&
		on n1 mount -o remount,noexec "$dir" && refused n1 'not permitted' "$IMAGE"
}

# with_noexec COMMAND...: $dir is a noexec mount of n1, with a program and a library.
with_noexec() {
	local dir=/var/tmp/noexec.$count status=0

	on n1 sh -c 'mkdir "$0" && mount -t tmpfs -o noexec none "$0" && cp /bin/true "$0" &&
		cp /lib/x86_64-linux-gnu/libutil.so.1 "$0/lib.so"' "$dir" || return
	"$@" || status=1
	on n1 umount -l "$dir" && return $status
}

# Another user has prepared a link, a file and a named pipe in a sticky directory of the home. Each
# command must say the same at home and on n2.
meets_planted_files() {
	local command here_says there_says

	for command in 'echo >link' 'echo >>file' 'echo <>pipe' 'cat plain/link' 'cat directory/file' \
		'exec 3<file; echo more >>/proc/self/fd/3' \
		'readlink link; head -n 1 file; stat -c %b file link; echo >own; echo >>own'; do
		here_says=$(as n1 sh -c "cd $dir; $command" 2>&1)
		there_says=$(as n1 "$ctl" run --to n2 -- sh -c "cd $dir; $command" 2>&1)
		[ "$here_says" = "$there_says" ] || { echo "$command: \"$there_says\", not \"$here_says\""; return 1; }
		echo "$here_says" >>"$work/planted"
	done
	# A child of vfork(2) cannot go home, and must get an error.
	says_and_fails 'Error' as n1 "$ctl" run --to n2 -- python3 -c 'import os, sys
os.posix_spawn("/bin/true", ["true"], {}, file_actions=[(os.POSIX_SPAWN_OPEN, 1, sys.argv[1], 1, 0)])' \
		"$dir/link" || return
	[ "$(grep -c 'denied\|Too many' "$work/planted")" = 4 ] && [ "$(on n1 cat "$dir/victim")" = old ]
}

# The nodes share a file system, and only the home has mounted it with nosymfollow. So the host
# must leave the link to the home.
test_shared_nosymfollow() {
	local link=$SHARED/link.$count status=0

	as n1 ln -s /etc/hostname "$link" && on n1 mount -o remount,bind,nosymfollow "$SHARED" &&
		as n1 "$ctl" run --to n2 -- sh -c '"$0" whereami; cat "$1" 2>&1; "$0" whereami' \
			"$ctl" "$link" | xargs | grep -E '^\S+ n2 cat: .* Too many levels .* \S+ n1$' || status=1
	on n1 mount -o remount,bind,symfollow "$SHARED" && as n1 cat "$link" && return $status
}

# Only the home has the protections.
test_protected_files() {
	local dir=/local/sticky.$count before status=0 settings=(fs.protected_{symlinks,regular,fifos})

	before=$(on n1 sysctl "${settings[@]}" | tr -d ' ') && : >"$work/planted" &&
		on n1 sh -c 'mkdir -m 1777 "$0" "$0/plain" && cd "$0" && echo old >victim && echo old >file &&
			mkfifo pipe && chmod 666 victim file pipe && ln -s victim link && ln -s . directory &&
			chown -h daemon file pipe link directory && mount -t tmpfs -o nosymfollow none plain &&
			ln -s ../file plain/link' "$dir" && on n1 sysctl -q "${settings[@]/%/=1}" &&
		meets_planted_files || status=1
	# shellcheck disable=SC2086 # one setting on each line
	on n1 sysctl -q $before && on n1 umount -l "$dir/plain" && return $status
}

# A reader can lock a file, and continuumd would then not start or not record anything.
test_daemon_files() {
	local file

	for file in /run/continuum/{continuumd.pid,start.lock} /var/lib/continuum/state.db; do
		on n1 test -e "$file" && fails as n1 test -r "$file" || return
	done
}

security_tests() {
	add - "security: a user cannot lock the files of continuumd" test_daemon_files
	add gate,debug       "security: rseq does not steer the restorer" \
		test_rseq_in_restorer
	add gate,debug       "security: a lock is closed by a sibling that shares the table" \
		test_lock_closed_by_sibling
	add wide,debug       "security: a lock outlives the process that took it" \
		test_lock_outlives_taker
	add gate,debug       "security: a job keeps its caller's limits" test_limits_travel
	add debug            "security: a job can read its caller's limits" test_limits_are_visible
	add -                "security: a guest with an open limit is restored" test_limit_open_at_home n2
	add -                "security: an open limit is restored after a return" test_limit_open_at_home n2 n1
	add -                "security: a restore does not leave SCHED_IDLE" test_restore_stays_idle
	add -                "security: forked children keep the caller's limits" test_limits_hold_for_forks
	add -                "security: jobs share the limit of a parent cgroup" \
		test_limit_of_parent_is_shared
	add -                "security: an arrival does not push a job out of its caller's limit" \
		test_callers_limit_admits
	add -                "security: a host has limits of its own" test_limits_of_host
	add - "security: an arrival does not push a job out of its user's limit" \
		configured n2 'user_memory_max = 64M' keeps_first_job
	add - "security: two arrivals at once stay within their user's limit" \
		configured n2 'user_memory_max = 64M' counts_arrivals
	add wide             "security: confined callers are refused" test_confined_callers
	add gate             "security: a foreground job ends with its deputy" \
		test_foreground_ends_with_deputy
	add wide,debug       "security: a job with --linger ends with its deputy" test_lingerer_ends_with_deputy
	add debug            "security: a job with --linger leaves its children at home" test_lingerer_comes_home
	add -                "security: the child of a fork obeys SCHED_RESET_ON_FORK" test_child_priority
	add debug            "security: the children of a fork obey RLIMIT_NPROC" test_coherence child_count
	add debug            "security: a migration obeys RLIMIT_NPROC" test_task_limit
	add -                "security: explain foresees RLIMIT_NPROC" test_task_limit_explained
	add slow             "security: RLIMIT_NPROC holds after a reboot" test_task_limit_after_reboot
	add slow             "security: a recall does not fail for RLIMIT_NPROC" \
		with_set_id /usr/bin/id recalls_at_task_limit
	add slow             "security: a job that waits for that outlives its host" \
		with_set_id /usr/bin/id waits_in_shutdown
	add slow             "security: the OOM killer ends a restart before a job" \
		quietly n1 restart_is_killed_first
	add debug            "security: a set-user-ID program of the host gets the host's name" test_privileged_host_name
	add debug            "security: a set-user-ID program gets no clock that is set back" test_privileged_clock
	add debug            "security: a set-user-ID program gets the host's name in every way" \
		with_set_id /usr/bin/env gets_all_names
	add slow             "security: a set-user-ID program gets no clock that is ahead" \
		with_set_id /usr/bin/env gets_no_clock_ahead
	add slow             "security: a set-user-ID program does not disturb a pre-copy" \
		with_set_id /usr/bin/id runs_set_id_in_rounds
	add debug            "security: a set-user-ID program keeps the node's clock" \
		with_set_id /usr/bin/setpriv moves_with_one_clock
	add debug            "security: a lingering child's set-user-ID program gets that clock" \
		with_set_id /usr/bin/env lingerer_gets_node_clock
	add -                "security: a restore obeys RLIMIT_SIGPENDING" test_restore_of_many_signals
	add -                "security: files in a host's tmpfs count after their job" \
		quietly n2 second_file_is_too_much n2 --fs host
	add -                "security: a job that fills its home's tmpfs is killed" \
		quietly n1 second_file_is_too_much n1
	add -                "security: a job and its deputy stay in the slice of a scope that ends" in_scope scope_ends
	add -                "security: a job stays above a cgroup that its user removes" in_scope user_removes_cgroup
	add -                "security: a user cannot have a deputy replaced" test_forged_stop
	add -                "security: allow_group" test_allow_group
	add -                "security: subordinate uids get no quotas of their own" test_subordinate_uids
	add -                "security: only its owner gets a job's result" test_result_is_private
	add -                "security: root does not restore for an unknown user" test_restore_of_unknown_user
	add debug            "security: a user pays for the file tables of children" test_tables_of_children
	add debug            "security: a descriptor with O_PATH does not hang the unload" test_path_of_remote_file
	add wide             "security: lingering descriptors do not block continuumd" \
		test_lingering_descriptors
	add -                "security: a stopped deputy does not delay the end of a killed job" \
		test_kill_with_unread_terminal
	add wide,debug       "security: planted files in /tmp are refused on another node" test_protected_files
	add -                "security: home follows the links of its nosymfollow mount" test_shared_nosymfollow
	add debug            "security: noexec holds on another node" with_noexec runs_no_code
	add -                "security: noexec holds in a restore" with_noexec restores_no_code
}
