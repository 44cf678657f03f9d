# SPDX-License-Identifier: GPL-2.0
#
# Migrations that fail before COMMIT. In each case the error names the cause, the process keeps
# running on the source, nothing is left on either node, each kernel logs at most one line about
# processes, and the next migration succeeds.

groups=/sys/fs/cgroup/continuum

# mark NODE...: wait until each node has its two standby keepers, and record its resource counts.
# unmarked NODE...: wait until the counts are back at these values.
mark() {
	local n

	for n in "$@"; do
		on "$n" sh -c 'i=0
			while [ $(($(ls -d "$0"/cap-* | wc -l) - $(grep -l "populated 1" "$0"/cap-*/process/cgroup.events | wc -l))) != 2 ] &&
			      [ $i -lt 100 ]; do
				i=$((i + 1)); sleep 0.2
			done
			dmesg | grep -c "continuum: process" >/run/mark.log
			cat /sys/module/continuum/refcnt >/run/mark.ref
			ls "$0" | grep -c ^cap- >/run/mark.cap' "$groups"
	done
}

unmarked() {
	local n

	for n in "$@"; do
		on "$n" sh -c 'read -r capsules </run/mark.cap; read -r refs </run/mark.ref; i=0
			until set -- "$0"/cap-*; read -r now </sys/module/continuum/refcnt
			      [ -e "$1" ] && [ $# = "$capsules" ] && [ "$now" -le "$refs" ]; do
				[ $((i += 1)) -lt 80 ] || { echo "left behind: $* (were $capsules), $now references (were $refs)"
					ps -ef; exit 1; }
				sleep 0.5
			done
			n=$(($(dmesg | grep -c "continuum: process") - $(cat /run/mark.log)))
			[ $n -le 1 ] || { echo "$n lines in the log:"; dmesg | grep "continuum: process" | tail -n $n; exit 1; }' \
			"$groups" || { echo "on $n"; return 1; }
	done
}

# in_landing NODE CODE: run the shell CODE on NODE as soon as a process is being restored there.
# NODE must host no other process. In CODE, $leader is the first thread and $keeper its parent.
in_landing() {
	on "$1" sh -c 'cd "$0" && while :; do
		for c in cap-*; do
			read -r leader <"$c/process/cgroup.procs" || continue
			read -r keeper <"$c/keeper/cgroup.procs"
			sleep 0.1
			eval "$1"
			exit
		done 2>/dev/null
		sleep 0.02
	done' "$groups" "$2"
}

# in_restores NODE CODE FILE: run the shell CODE on NODE once for each process that is being restored
# there, and then append a line to FILE. End when FILE.over exists. NODE must host no other process.
# In CODE, $leader is the first thread and $keeper its parent.
in_restores() {
	on "$1" sh -c 'cd "$0" && echo ready >"$2" && until [ -e "$2.over" ]; do
		for c in cap-*; do
			read -r leader <"$c/process/cgroup.procs" || continue
			case "$hit " in *" $c "*) continue ;; esac
			read -r keeper <"$c/keeper/cgroup.procs"
			sleep 0.1
			eval "$1"
			hit="$hit $c"
			echo hit >>"$2"
		done 2>/dev/null
		sleep 0.02
	done' "$groups" "$2" "$3"
}

# still_here PATTERN: $work/said matches PATTERN, and the process runs on n1.
still_here() {
	grep -qE "$1" "$work/said" || { echo "nothing like \"$1\": $(cat "$work/said")"; return 1; }
	[ "$(host) $(state)" = "n1 running" ] || { echo "it is $(host) $(state)"; return 1; }
}

ballast=(ballast 12)	# the workload that failed_move migrates

# failed_move CODE PATTERN [COMMAND...]: during a migration to n2, run CODE on n2 and then COMMAND
# here. The migration must fail with PATTERN. It may make several attempts, so CODE hits each one.
failed_move() {
	local mover injector moved=0 status=0 what=$1 words=$2 hits=$SHARED/hits.$count
	shift 2

	start "${ballast[@]}" || return
	mark n1 n2
	in_restores n2 "$what" "$hits" &
	injector=$!
	says "$hits" '^ready' || return
	as n1 "$ctl" migrate "$GPID" n2 >"$work/said" 2>&1 &
	mover=$!
	says "$hits" '^hit' || status=1
	[ $# = 0 ] || "$@"
	wait $mover || moved=$?
	touch "$(here "$hits.over")"
	wait $injector
	[ $status = 0 ] || return
	[ $moved = 1 ] || { echo "migrate: exit status $moved: $(cat "$work/said")"; return 1; }
	still_here "$words" && unmarked n1 n2
}

# slowly NODE COMMAND...: run COMMAND with a link so slow that an image of 12 MiB takes seconds.
slowly() {
	local n=$1 status=0
	shift

	lab net "$n" delay 100ms || return
	"$@" || status=$?
	lab net "$n" heal
	return $status
}

# The process can still migrate, and verifies its state.
goes_on() { move n2 && move n1 && stop; }
goes() { move n2 && stop; }

test_restorer_dies() {
	failed_move 'kill -9 "$leader"' "during its restore|n2" && goes_on
}

# Without a zygote, continuumd starts keepers itself, and each restorer copies its own code.
test_zygote_dies() {
	local i own=0

	start counter && move n2 && move n1 || return
	on n2 pkill -9 -x keeper-zygote || { echo "n2 has none"; return 1; }
	for i in 1 2 3; do	# a new zygote comes after half a minute
		move n2 && move n1 || return
		# In a keeper cloned from the zygote, fd 6 is the restorer's code.
		own=$((own + $(on n2 sh -c 'for p in $(pgrep -x keeper); do readlink "/proc/$p/fd/6"; done' |
			grep -vc continuum-restorer)))
	done
	[ "$own" -ge 1 ] || { echo "all keepers of n2 are a zygote's"; on n2 pgrep -l keeper; return 1; }
	stop
}

# A zygote that answers too late has made a surplus keeper. No capsule may end up with two.
test_zygote_stops() {
	local last=${NODES[-1]}

	on "$last" pkill -STOP -x keeper-zygote || { echo "$last has none"; return 1; }
	GPID=$(as "$last" "$ctl" run -d -- sleep 1000) || return
	on "$last" pkill -CONT -x keeper-zygote
	sleep 2
	on "$last" sh -c 'cd /sys/fs/cgroup/continuum && for c in cap-*; do
		[ "$(wc -l <"$c/keeper/cgroup.procs")" -le 1 ] || { echo "$c has two keepers"; exit 1; }; done' &&
		as "$last" "$ctl" kill "$GPID"
}

test_keeper_dies() {
	failed_move 'kill -9 "$keeper"' "keeper|restorer.* died|restored thread was killed" && goes
}

# The restorer stops in the middle of the image, with the connection open.
test_restorer_stops() {
	failed_move 'kill -STOP "$leader"' "n2" && goes
}

test_cut_in_image() {
	slowly n2 failed_move : "n2" lab net n2 cut && alive_again n2 && goes
}

# ---- no room ----

# A remote process that writes to a full disk on its home node gets ENOSPC, and nothing else breaks.
test_home_is_full() {
	local dir=/tmp/full.$count go=$SHARED/full.$count.go err=$SHARED/full.$count.err status=0

	on n1 sh -c 'mkdir "$0" && mount -t tmpfs -o size=64k,mode=1777 none "$0"' "$dir" || return
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec 3>"$0/file" 2>"$2"; echo ready >&2
		while [ ! -e "$1" ]; do :; done
		head -c 200000 /dev/zero >&3; exit $?' "$dir" "$go" "$err") || return
	says "$err" ready && move n2 && on n1 touch "$go" || return
	as n1 "$ctl" wait "$GPID" || status=$?
	[ $status = 1 ] && on n1 grep -q 'No space left' "$err" ||
		{ echo "exit status $status, and it says: $(on n1 cat "$err")"; return 1; }
	[ "$(on n1 stat -c %s "$dir/file")" = 65536 ] || { on n1 ls -l "$dir"; return 1; }
	on n1 umount "$dir"
}

# The state directory is full, so no new process id can be reserved. "run" says so.
test_state_is_full() {
	local dir=/var/lib/continuum status

	mark n1
	on n1 sh -c 'mount -t tmpfs -o size=4k,nr_inodes=2 none "$0" && dd if=/dev/zero of="$0/all" bs=4k count=1 status=none' \
		"$dir" || return
	# Ids are reserved in ranges of 64.
	as n1 sh -c 'for i in $(seq 70); do
			"$0" run -d -- true >/tmp/said 2>&1; s=$?
			[ $s = 0 ] || break
		done; cat /tmp/said; exit $s' "$ctl" >"$work/said" 2>&1
	status=$?
	on n1 umount "$dir"
	[ $status = 125 ] && grep -qiE 'no space|space left' "$work/said" ||
		{ echo "exit status $status: $(cat "$work/said")"; return 1; }
	unmarked n1 || return
	as n1 "$ctl" run -- true
}

# ---- a dead daemon ----

kill_daemon() {
	on "$1" sh -c 'p=$(cat /run/continuum/continuumd.pid) && kill -9 "$p" &&
		while [ -e "/proc/$p" ]; do sleep 0.1; done'
}

# Without the daemon on the home node nothing can start, but running processes still migrate.
test_daemon_dies_at_home() {
	local status=0

	start ballast 4 && kill_daemon n1 || return
	as n1 "$ctl" run -- true >"$work/said" 2>&1 || status=$?
	[ $status = 125 ] && grep -q 'continuumd is not running' "$work/said" ||
		{ echo "run: exit status $status: $(cat "$work/said")"; status=1; }
	move n2 || status=1
	ctl n1 up || return
	[ $status != 1 ] && as n1 "$ctl" run -- true && move n1 && stop
}

# Without the daemon on its host a process runs on and can leave. Once the standby keepers are used
# up, that node refuses migrations and says why.
test_daemon_dies_elsewhere() {
	local status=0 i

	start ballast 4 && move n2 && kill_daemon n2 || return
	move n1 || status=1
	for ((i = 0; i < 3 && status == 0; i++)); do
		as n1 "$ctl" migrate "$GPID" n2 >"$work/said" 2>&1 || break
		move n1 || status=1
	done
	[ $status = 0 ] && still_here "n2.*(continuumd|lander)" || status=1
	ctl n2 up || return
	[ $status = 0 ] && goes
}

# ---- refusals by the destination ----

# refused_by_target PATTERN: n2 refuses the migration with PATTERN.
refused_by_target() {
	local status=0

	on n1 "$ctl" migrate "$GPID" n2 >"$work/said" 2>&1 || status=$?
	[ $status = 1 ] || { echo "migrate: exit status $status: $(cat "$work/said")"; return 1; }
	still_here "$1"
}

test_no_room() {
	local status=0

	start ballast 48 || return
	# Leave only 48 MiB available.
	on n2 sh -c 'mount -t tmpfs -o size=90% none /mnt && n=$(awk "/^MemAvailable/ { print int(\$2 / 1024) - 48 }" /proc/meminfo) &&
		head -c "${n}M" /dev/zero >/mnt/all' || return
	refused_by_target "no room: needs [0-9]+ MiB, has" || status=1
	on n2 umount /mnt
	[ $status = 0 ] && goes
}

test_root_not_allowed() {
	local status=0

	USER=root
	start counter && ctl n2 set allow_root off || return
	refused_by_target "processes of root may not run" || status=1
	ctl n2 set allow_root on || return
	[ $status = 0 ] && goes
}

# A user cannot migrate a setuid program, even after starting it.
test_setuid() {
	local status=0 run=/usr/local/bin/setuid.$count

	on n1 sh -c 'cp "$0" "$1" && chmod 4755 "$1"' "$bin/counter" "$run" || return
	OUT=$SHARED/setuid.$count.out STOP=$SHARED/setuid.$count.stop
	GPID=$(as n1 "$ctl" run -d -- sh -c 'out=$0; exec "$@" >"$out" 2>&1' "$OUT" "$run" "$STOP") || return
	says "$OUT" ^ready || return
	[ "$(on n1 ps -o euid= -C "${run##*/}" | xargs)" = 0 ] || { echo "it is not setuid here"; return 1; }
	as n1 "$ctl" migrate "$GPID" n2 >"$work/said" 2>&1 || status=$?
	[ $status = 4 ] || { echo "migrate: exit status $status: $(cat "$work/said")"; return 1; }
	still_here "owner|yours" && stop
}

test_32bit() {
	[ "$(on n1 "$bin/refuse32" /etc/passwd 2>&1 | tail -n 1)" = PASS ] ||
		{ echo "this kernel runs no 32-bit programs"; return 4; }
	start refuse32 || return
	on n1 "$ctl" explain "$GPID" n2 | grep '^stop: .*32-bit' && refused_by_target "32-bit" && stop
}

# n2 reboots without AVX2, and must refuse a process from a node that has it.
test_lesser_cpu() {
	local status=0

	start counter && lab crash n2 && lab boot --cpu -avx2 n2 && alive_again n2 || return
	refused_by_target "avx2" || status=1
	[ $status = 0 ] && stop || status=1
	lab crash n2
	lab boot n2 && alive_again n2 && return $status
}

# ---- the network and the destination ----

test_no_such_node() {
	start counter || return
	fails as n1 "$ctl" migrate "$GPID" n99 || return
	fails as n1 "$ctl" migrate n1.999999 n2 || return
	stop
}

test_cut_off() {
	local last=${NODES[-1]}

	start counter || return
	lab net "$last" cut
	fails as n1 "$ctl" migrate "$GPID" "$last"
	local status=$?
	lab net "$last" heal
	[ $status = 0 ] || return
	[ "$(host) $(state)" = "n1 running" ] || { echo "it is $(host) $(state)"; return 1; }
	alive_again "$last" && move "$last" && move n1 && stop
}

# The destination crashes during the restore. The process keeps running on the source.
test_destination_crashes() {
	local last=${NODES[-1]}

	start ballast 12 && slowly "$last" crash_in_landing "$last"
	local status=$?
	boots "$last" >/dev/null 2>&1 || { echo "$last does not boot again"; return 1; }
	[ $status = 0 ] && still_here "$last" && stop
}

crash_in_landing() {
	local mover i

	as n1 "$ctl" migrate "$GPID" "$1" >"$work/said" 2>&1 &
	mover=$!
	in_landing "$1" 'kill -STOP "$leader"' || { echo "the restore did not begin"; lab crash "$1"; return 1; }
	lab crash "$1"
	! wait $mover || { echo "it moved: $(cat "$work/said")"; return 1; }
	for ((i = 0; i < 40 * SLOW; i++)); do
		[ "$(state)" = moving ] || return 0
		sleep 1
	done
	echo "it is moving still"
	return 1
}

# Packet loss and delay do not corrupt a migration.
test_bad_network() {
	lab net n2 loss 5% && lab net n2 delay 5ms || return
	start threads && move n2 && move n1 && move n2
	local status=$?
	lab net n2 heal
	[ $status = 0 ] || return $status
	stop
}

failures_tests() {
	add -                "no such node" test_no_such_node
	add wide,debug       "node cut off" test_cut_off
	add -                "bad network" test_bad_network
	add wide,debug       "restorer dies" test_restorer_dies
	add -                "keeper dies in a landing" test_keeper_dies
	add -                "zygote dies" test_zygote_dies
	add -                "zygote stops" test_zygote_stops
	add slow             "restorer stops" test_restorer_stops
	add slow             "cut off in the image" test_cut_in_image
	add -                "home is full" test_home_is_full
	add -                "no room for numbers" test_state_is_full
	add -                "continuumd dies at home" test_daemon_dies_at_home
	add -                "continuumd dies elsewhere" test_daemon_dies_elsewhere
	add gate,debug,slow  "destination crashes" test_destination_crashes
}
