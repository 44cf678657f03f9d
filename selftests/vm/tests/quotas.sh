# SPDX-License-Identifier: GPL-2.0
#
# One user takes all that it can get of a pool, and another user is still served.
# The programs are in workloads/greedy.c.

# while_greedy NODE MODE ARGUMENT PATTERN COMMAND...: run COMMAND while $USER holds what it got.
while_greedy() {
	local said=$SHARED/greedy.$count.$2 pid status=0

	as "$1" "$bin/greedy" "$said.stop" "$2" "$3" >"$(here "$said")" 2>&1 &
	pid=$!
	says "$said" '^ready|^FAIL' && says "$said" "^got $4" 1 && "${@:5}" || status=1
	touch "$(here "$said").stop"
	wait $pid && return $status
}

test_image_quotas() {
	local own

	start ballast 8 && own=$GPID || return
	USER=daemon start ballast 8 || return
	while_greedy n1 checkpoints "$own" '[1-9][0-9]?: No space' holds_image &&
		while_greedy n1 restores "$own" '128: Disk quota' holds_image || return
	USER=daemon stop && GPID=$own put_down
}

# A checkpoint on another node passes through an image buffer.
holds_image() { as_other n2 "$ctl" checkpoint "$GPID" "$SHARED/quota.$count.$((run_nr += 1))"; }

test_gpid_quota() {
	local status=0

	ctl n2 set accept off && USER=daemon forks waste 256 n2 || status=1
	ctl n2 set accept on && forks each 1 n1 && return $status
}

test_call_quota() {
	USER=daemon start counter &&
		while_greedy n2 calls "$GPID" '64: Disk quota' as_other n2 "$ctl" logs "$GPID" &&
		USER=daemon stop
}

test_signal_quota() {
	USER=daemon start counter && USER=daemon move n2 &&
		while_greedy n1 signals "$GPID" '[0-9]+: Resource temporarily' others_can_signal &&
		USER=daemon stop
}

others_can_signal() { ctl n1 kill -s CONT "$GPID" && as_other n1 "$ctl" kill -s CONT "$GPID"; }

as_other() { USER=daemon as "$@"; }

test_connection_quota() {
	while_greedy n1 connections /run/continuum/continuumd.sock '256:' \
		as_other n1 "$ctl" run true
}

# Closing each descriptor takes for ever. The user has 256 helpers, and all users share one more.
sends_stuck_descriptors() {
	local stuck='pgrep -c -r D -P "$(cat /run/continuum/continuumd.pid)"'

	USER=root jams n1 "${1:-pipes}" "${2:-$(id -u "$USER")}" && serves_others &&
		becomes 30 257 on n1 sh -c "$stuck" || return
	end_fuse n1
	poll 60 as n1 "$ctl" run true
}

sends_them_as_subordinate() {
	local status=0

	on n1 sh -c 'echo a:3000000:65536 >/etc/subuid' && poll 20 uid_is_refused 3000000 run true &&
		sends_stuck_descriptors spread 3000000 || status=1
	on n1 rm /etc/subuid && return $status
}

# A job makes one fork at a time. Of 65 jobs, one is refused; the others fail with the server.
forks_beside_stalled_ones() {
	local said=$SHARED/forks.$count

	as n1 sh -c 'for i in $(seq 65); do
			"$0" run -d -- sh -c "exec $1 /none forks $2 >$3.$i" >/dev/null || exit
		done' "$ctl" "$bin/greedy" "$fuse/file" "$said" &&
		await_failures 1 'Resource temporarily' &&
		as_other n1 "$ctl" map --workers 2 --command cat /etc/services >/dev/null || return
	end_fuse n1
	await_failures 64 'Bad address'
}

await_failures() {
	poll 30 forks_failed "$@" || { cat "$(here "$said")".* | sort | uniq -c; return 1; }
}

forks_failed() { [ "$(cat "$(here "$said")".* | grep -c "^got 0: $2")" = "$1" ]; }

# A block that is dropped while a get holds it still takes memory, so it still counts.
drops_held_block() {
	local held reader status=0

	random_file n1 block1 600000 && held=$NAME && random_file n1 block2 600000 &&
		as n1 "$ctl" put --copies 8 /tmp/block1 || return
	quota 0 1
	as n1 "$bin/blocks" into "$fuse/file" "$held" 1 &
	reader=$!
	says "$server" '^holds' && as n1 "$ctl" drop "$held" &&
		says_and_fails 'node n1: the quota of user' as n1 "$ctl" put --copies 8 /tmp/block2 || status=1
	end_fuse n1
	wait $reader && as n1 "$ctl" put --copies 8 /tmp/block2 || status=1
	quota 0 0
	drop_everything
	[ $status = 0 ] && none_left
}

# Print the number of established TCP connections of a node.
connections_of() { on "$1" sh -c 'cat /proc/net/tcp* | grep -c "^ *[0-9]*: [^ ]* [^ ]* 01 "'; }
has_connections() { (($(connections_of "$1") >= $2)); }

# 200 gets of a block on another node stall. Only 128 have a connection, and the others wait.
gets_beside_stalled_ones() {
	local holder=n1 before reader status=0

	until [ "$holder" != n1 ]; do
		random_file n1 block 1000 && as n1 "$ctl" put --copies 1 /tmp/block >/dev/null &&
			holder=$(as n1 "$ctl" locate "$NAME") || return
	done
	before=$(connections_of "$holder")
	as n1 "$bin/blocks" into "$fuse/file" "$NAME" 200 &
	reader=$!
	becomes 60 200 blocks_of n1 in_flight && poll 60 has_connections "$holder" 128 &&
		as_other n1 "$ctl" put --copies 8 /etc/passwd &&
		fails has_connections "$holder" $((before + 140)) || status=1
	note "$holder has $(connections_of "$holder") connections"
	end_fuse n1
	wait $reader || status=1
	drop_everything
	[ $status = 0 ] && none_left
}

have_put() { [ "$(cat "$(here "$OUT")".* | grep -c '^status')" = "$1" ]; }

# 49 families of one user put the same block and live on. One is refused, and another user is not.
test_block_owners() {
	local status=0

	OUT=$SHARED/owners.$count
	as n1 sh -c 'for i in $(seq 49); do
			"$0" run -d --pin -- sh -c "exec >$1.$i 2>&1; $0 put --family --copies 8 /etc/passwd
				echo status \$?; exec sleep 600" >/dev/null || exit
		done' "$ctl" "$OUT" && poll 90 have_put 49 &&
		grep 'has 48 owners of this user' "$(here "$OUT")".* &&
		as_other n1 "$ctl" put --copies 8 /etc/passwd || status=1
	as n1 "$ctl" kill -s KILL --all
	drop_everything
	[ $status = 0 ] && all_gone
}

guards_are() {
	local marks

	marks=$(on n1 sh -c 'cat /proc/$0/fdinfo/* 2>/dev/null | grep -c "^fanotify ino"' \
		"$service")
	[ "$marks" = "$1" ] || { echo "$marks files are guarded, not $1"; return 1; }
}

# With 128 descriptors, the service has 64 for guards.
test_guard_quota() {
	local service limit first first_out first_stop status=0

	start greedy files "/var/tmp/guard.$count.a" && move n2 || return
	first=$GPID first_out=$OUT first_stop=$STOP
	USER=daemon start greedy files "/var/tmp/guard.$count.b" && USER=daemon move n2 || return
	service=$(on n1 pgrep -x continuum-view) &&
		limit=$(on n1 prlimit -p "$service" -n -o SOFT --noheadings) &&
		on n1 prlimit -p "$service" --nofile=128: || return
	STOP=$first_stop step go && says "$first_out" '^opened' && guards_are 32 &&
		step go && says "$OUT" '^opened' && guards_are 48 || status=1
	on n1 prlimit -p "$service" --nofile="${limit// /}:"
	USER=daemon stop && GPID=$first OUT=$first_out STOP=$first_stop stop && return $status
}

# The job offers 256 MiB to a server that is stopped. Its memory limit bounds the queue.
test_relay_queue() {
	local status=0

	OUT=$SHARED/queue.$count STOP=$SHARED/queue.$count.stop
	limited_cgroup memory.max=100M &&
		GPID=$(in_cgroup "$ctl" run -d -- sh -c 'exec "$@" >"$0" 2>&1' "$OUT" \
			"$bin/greedy" "$STOP" appends "/var/tmp/queue.$count") &&
		says "$OUT" '^ready' && move n2 && step open && says "$OUT" '^opened' &&
		on n2 dmesg -n err && on n1 pkill -STOP -u "$USER" -x continuum-files && step go || return
	poll 60 on n2 sh -c 'dmesg | grep "Memory cgroup out of memory: Killed process .*(greedy)"' || status=1
	on n1 pkill -KILL -u "$USER" -x continuum-files
	exits_with 137 as n1 "$ctl" wait "$GPID" || status=1
	on n2 dmesg -n notice && on n1 sh -c 'rm "$0".*' "/var/tmp/queue.$count" && leaves_no_cgroup &&
		return $status
}

# The peers refuse each of root's jobs several times, so the drain always has one to try.
drains_beside_new_jobs() {
	local over=$SHARED/flood.$count flood status=0

	USER=daemon start ballast 8 || return
	on n1 sh -c 'until [ -e "$1" ]; do "$0" run -d sleep 10 && sleep 0.5; done' "$ctl" "$over" >/dev/null &
	flood=$!
	poll 30 fails runs_at_most 3 && LIMIT=$((120 * SLOW)) says_and_fails \
		'is left: it has started during the drain' ctl n1 drain --force &&
		grep "^$GPID .* moved to" "$work/said" || status=1
	touch "$(here "$over")"
	wait $flood
	ctl n1 drain off && USER=daemon stop && poll 60 nothing_runs && return $status
}

test_drain_beside_new_jobs() {
	local n status=0

	for n in "${NODES[@]:1}"; do ctl "$n" set allow_root off || return; done
	drains_beside_new_jobs || status=1
	for n in "${NODES[@]:1}"; do ctl "$n" set allow_root on; done
	return $status
}

# ---- the disk ----

# leaves_free MIB: fill the disk of n1, with the blocks that ext4 reserves for root.
leaves_free() {
	on n1 sh -c 'cd /local && fallocate -l $(($0 + 1))M room && sync && for step in 256M 16M 1M 64K 4K; do
			while fallocate -l $step "$(mktemp filler.XXXXXX)"; do :; done; done 2>/dev/null
		[ $0 = 0 ] || rm room' "$1"
}

# on_full_disk COMMAND...: run COMMAND, and then remove what fills the disk of n1.
on_full_disk() {
	local status=0

	needs_disks || return
	"$@" || { status=1; on n1 tail /var/log/continuum/continuumd.log; }
	on n1 sh -c 'rm -f /local/room /local/filler.*; find /var/log/continuum -size +50M -delete'
	return $status
}

# Each migration needs a commit. Without its own blocks, the database's log could not grow.
records_on_full_disk() {
	home_cycles true && home_job && leaves_free 0 && move n2 && move n1 && move n2 && home_ends
}

# has_owner NUMBER: the database of n1 has the owner of that process. The daemon keeps it locked.
has_owner() {
	on n1 sh -c 'mkdir -p "$0" && cp /var/lib/continuum/state.db* "$0" && cd "$0" && python3 -c "$1" "$2"
		status=$?; rm -r "$0"; exit $status' "/tmp/database.$count" 'import sqlite3, sys
rows = sqlite3.connect("state.db").execute("SELECT gpid FROM start")
sys.exit(int(sys.argv[1]) not in [gpid & 0xffffffff for gpid, in rows])' "$1"
}

# Only the end of a family's first process removes an owner.
test_owners_of_children() {
	local child status=0

	start greedy child - && child=$(awk '/^child/ { print $2 }' "$(here "$OUT")") &&
		while_greedy n1 deputy "n1.$child" '0: Invalid argument' has_owner "${GPID#*.}" &&
		fails has_owner "$child" || status=1
	stop && all_gone && return $status
}

state_is() { [ "$(state)" = "$1" ]; }
gets_log() { as n1 "$ctl" run -d -- true; }
gets_no_log() {
	gets_log 2>"$work/said"
	[ $? = 125 ] && grep 'your share of the disk' "$work/said"
}

# The log grows outside its job. Half of the disk is fine, and all but 150 MiB is not.
limits_logs() {
	local log lines

	home_counter && log=/var/log/continuum/$GPID && as n1 fallocate -n -l 900M "$log" &&
		lines=$(home_lines) && poll 60 home_counted $((lines + 6)) && gets_log &&
		as n1 sh -c 'fallocate -n -l $((900 + $(stat -f -c "%a / 256" "$0") - 150))M "$0"' "$log" &&
		poll 30 state_is suspended && gets_no_log &&
		USER=daemon gets_log || return
	on n1 timeout $((3 * SLOW)) "$ctl" events --since 0 | grep "$GPID .*log_user_max" &&
		as n1 sh -c 'truncate -r "$0" "$0"' "$log" && poll 30 gets_log &&
		as n1 "$ctl" resume "$GPID" && home_ends &&
		as n1 "$ctl" logs "$GPID" >"$work/all" && home_whole "$work/all"
}

# The greedy user comes first. Only the reserve is left, and its jobs would take all of that.
parks_beside_greedy_user() {
	local run_options=(--pin) greedy=() i

	on n1 sh -c 'echo "park_reserve = 40M" >>/etc/continuum/continuum.conf' && ctl n1 reload &&
		becomes 30 $((40 << 20)) on n1 stat -c %s /var/lib/continuum/reserve || return
	for i in 1 2 3 4; do start ballast 8 && greedy+=("$GPID") || return; done
	USER=daemon start ballast 8 && leaves_free 0 && home_stops || return
	on n1 sh -c 'rm /local/room /local/filler.*' && ctl n1 up && all_alive &&
		poll 60 home_logged "process $GPID is restored" && USER=daemon stop || return
	for GPID in "${greedy[@]}"; do poll 60 state_is running && put_down || return; done
}

test_parking_share() {
	local status=0

	on_full_disk parks_beside_greedy_user || status=$?
	ctl n1 up && edit_configuration /^park_reserve/d n1 && return $status
}

# The first checkpoint never ends. Its job gets another turn, after that of the other user.
test_parking_time() {
	local run_options=(--pin) first staller

	needs_disks && start ballast 1 && first="$GPID $OUT $STOP" && USER=daemon start ballast 1 || return
	LIMIT=$((120 * SLOW)) on n1 sh -c 'until pkill -STOP -f "^continuumctl checkpoint"; do :; done' &
	staller=$!
	LIMIT=$((300 * SLOW)) stops_as_for_shutdown && wait $staller && ctl n1 up && all_alive &&
		home_logged 'checkpoint takes too long' && protect_is 'n1 running' && USER=daemon stop || return
	read -r GPID OUT STOP <<<"$first"
	protect_is 'n1 running' && stop
}

# One user stops each keeper that comes. That delays the job of another user only once.
test_restoring_time() {
	local run_options=(--pin) stalled=() stopper i status=0

	needs_disks || return
	for i in 1 2 3; do start ballast 1 && stalled+=("$GPID") || return; done
	USER=daemon start ballast 1 && stops_as_for_shutdown || return
	LIMIT=$((400 * SLOW)) as n1 bash -c 'until [ -e "$0" ]; do kill -STOP -1; done' "$SHARED/enough.$count" 2>/dev/null &
	stopper=$!
	ctl n1 up && poll 200 home_logged "process $GPID is restored" &&
		! home_logged "process ${stalled[2]} (is restored|stays saved)" || status=1
	touch "$(here "$SHARED/enough.$count")"
	wait $stopper
	on n1 pkill -CONT -u "$USER"
	all_alive && USER=daemon stop || return
	for GPID in "${stalled[@]}"; do poll 200 state_is running && put_down || return; done
	return $status
}

# These restores would take a minute each. Their jobs stay saved instead.
test_stop_during_restores() {
	local run_options=(--pin) stalled=() stopper i status=0

	needs_disks || return
	for i in {1..7}; do start ballast 1 && stalled+=("$GPID $OUT $STOP") || return; done
	stops_as_for_shutdown || return
	LIMIT=$((400 * SLOW)) as n1 bash -c 'until [ -e "$0" ]; do kill -STOP -1; done' "$SHARED/enough.$count" 2>/dev/null &
	stopper=$!
	ctl n1 up && LIMIT=$((300 * SLOW)) stops_as_for_shutdown || status=1
	touch "$(here "$SHARED/enough.$count")"
	wait $stopper
	on n1 pkill -CONT -u "$USER"
	[ $status = 0 ] && goes_up n1 && all_alive || return
	for i in "${stalled[@]}"; do read -r GPID OUT STOP <<<"$i" && poll 200 state_is running && stop || return; done
}

# A dump would read a terabyte of zeros.
test_removed_holes() {
	scale_job "f = open('$SHARED/sparse.$count', 'w+'); f.truncate(1 << 40); os.unlink(f.name)" pass pass --pin &&
		says_and_fails 'gigabytes of holes' as n1 "$ctl" checkpoint "$GPID" "$SHARED/holes.$count" && stop
}

# Each file alone is within the limit.
test_removed_holes_together() {
	scale_job "files = [open('$SHARED/sparse.$count.%d' % i, 'w+') for i in range(50)]
for f in files: f.truncate(3 << 30); os.unlink(f.name)" pass pass --pin &&
		says_and_fails 'gigabytes of holes' as n1 "$ctl" checkpoint "$GPID" "$SHARED/holes.$count" && stop
}

test_log_inodes() {
	local logs=/var/log/continuum status=0

	on n1 sh -c 'mount -t tmpfs -o nr_inodes=128,mode=711 none "$0" && cd "$0" &&
		touch $(seq $(($(stat -f -c %d .) - 5)))' $logs || return
	as n1 "$ctl" run -d -- true && as n1 "$ctl" run -d -- true &&
		{ as n1 "$ctl" run -d -- true; [ $? = 125 ]; } && ctl n1 run -d -- true || status=1
	on n1 umount -l $logs && return $status
}

quotas_tests() {
	add debug "security: GPIDs that failed forks waste" test_gpid_quota
	add debug "security: a user gets a share of the images and of their memory" \
		test_image_quotas
	add debug "security: a user gets a share of the calls to another node" test_call_quota
	add debug "security: a user gets a share of the signals in flight" test_signal_quota
	add -     "security: a user gets a share of the connections to continuumd" \
		test_connection_quota
	add slow  "security: a user gets a share of the helpers of continuumd" \
		with_stalled_fuse n1 read sends_stuck_descriptors
	add slow  "security: subordinate uids get one share of those helpers" \
		with_stalled_fuse n1 read sends_them_as_subordinate
	add slow  "security: a user gets a share of the forks" \
		with_stalled_fuse n1 read forks_beside_stalled_ones
	add -     "security: a dropped block counts while it is read" \
		with_stalled_fuse n1 read drops_held_block
	add slow  "security: a user gets a share of the connections for blocks" \
		with_stalled_fuse n1 read gets_beside_stalled_ones
	add slow  "security: a user gets a share of the owners of a block" test_block_owners
	add -     "security: a user gets a share of the guards of mapped files" test_guard_quota
	add slow  "security: the relay queues only so much for a stopped server" test_relay_queue
	add slow  "security: drain ends although new jobs keep starting" test_drain_beside_new_jobs
	add slow  "security: the home's record is written on a full disk" on_full_disk records_on_full_disk
	add slow  "security: a user gets a share of the disk for logs" on_full_disk limits_logs
	add slow  "security: a user gets a share of the disk for parking" test_parking_share
	add slow  "security: a user gets a share of the time for parking" test_parking_time
	add slow  "security: a user gets a share of the time for restores" test_restoring_time
	add slow  "security: a user's slow restores do not hold up a stop" test_stop_during_restores
	add -     "security: a removed file with huge holes is refused" test_removed_holes
	add -     "security: so are many removed files with holes" test_removed_holes_together
	add -     "security: a user cannot fill the database with owners" test_owners_of_children
	add -     "security: users' logs leave inodes for root" test_log_inodes
}
