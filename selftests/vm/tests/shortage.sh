# SPDX-License-Identifier: GPL-2.0
#
# Restores and restarts that meet a full disk, a quota or a read error. The helpers are those of
# batch.sh and protect.sh.

# on_small_disk COMMAND...: $DIR/small is a file system of 16 MiB meanwhile.
on_small_disk() {
	local status=0

	needs_disks && step_dirs || return
	on n1 sh -ec 'cd "$0"; mkdir small; mkfs.ext4 -q -m 0 -b 4096 disk 16M; modprobe loop
		mount -o loop disk small; chown "$1" small' "$DIR" "$USER" || return
	"$@" || status=1
	on n1 sh -c 'umount -l "$0/small" && rm "$0/disk"' "$DIR" && return $status
}

leaves_little() { as n1 sh -c 'sync -f "${0%/*}"; cat /dev/zero >"$0"; truncate -s -512K "$0"' "$DIR/small/ballast"; }
frees_disk() { as n1 rm "$DIR/small/ballast"; }

# two_steps FIRST SECOND: start a job in $DIR, and save it between the two commands.
two_steps() {
	GPID=$(as n1 "$ctl" run -d -- bash -c "cd $DIR; $1; echo 1; until [ -e $STEP.2 ]; do sleep 0.2; done
		$2; exit 7") && becomes 60 1 logged_lines && keep
}

# short_append FIRST SIZE
short_append() {
	two_steps "$1" 'echo 2 >>small/out; dd if=/dev/urandom bs=2M count=1 iflag=fullblock >>small/out' &&
		leaves_little && allow_step 2 && ends_with_7 && frees_disk && bring_back n1 && ends_with_7 &&
		becomes 1 $(((2 << 20) + $2)) on n1 stat -c %s "$DIR/small/out"
}

removed_needs_room() {
	two_steps 'seq 200000 >small/in' 'wc -l <small/in; rm small/in' && allow_step 2 && ends_with_7 &&
		leaves_little && refused n1 'No space' "$IMAGE" && frees_disk && bring_back n1 && ends_with_7 &&
		becomes 10 '1 200000' logged_lines
}

batch_in_small() { as n1 env -C "$DIR/small" "$ctl" batch --state "$DIR/state" -- sh -ec "$1"; }

batch_meets_full_disk() {
	local job="echo 1 >>../out; until [ -e $STEP.2 ]; do sleep 0.2; done; seq 200000 >result"

	batch_in_small "$job" &
	RUNNER=$!
	has_lines "$DIR/out" 1 && as n1 pkill -o -USR1 -x continuumctl && batch_exits 85 && leaves_little &&
		allow_step 2 && ! batch_in_small "$job" && frees_disk && batch_in_small "$job" &&
		[ "$(lines_of "$DIR/out")" = 1 ]
}

test_no_room_to_set_aside() {
	local status=0

	appended_on disk && put_down && as n1 sh -c 'echo other >>"$0"' "$FILE" && allow_step 3 &&
		on n1 mount -t tmpfs -o nr_inodes=1 none /var/tmp || return
	refused n1 'cannot be set aside' "$IMAGE" || status=1
	on n1 umount /var/tmp && [ $status = 0 ] && bring_back n1 && ends_with_7 && has_lines "$FILE" '1 other 2 3'
}

test_no_room_for_log() {
	local status=0

	step_dirs && GPID=$(as n1 "$ctl" run -d --to n2 --protect 1h -- sh -c "$steps" "$STEP") &&
		becomes 60 1 logged_lines && checkpoints_now && allow_step 2 && becomes 60 '1 2' logged_lines &&
		on n1 mount -t tmpfs -o nr_inodes=1 none /var/tmp || return
	loses n2 && protect_recovers || status=1
	on n1 umount /var/tmp && regains n2 && [ $status = 0 ] && allow_step 3 && ends_with_7 &&
		becomes 10 '1 2 3' logged_lines
}

# The long path makes 7,000 entries too many for the journal.
test_many_outputs() {
	step_dirs && two_steps 'd=$(printf "%0250d/" {1..12}); mkdir -p $d; cd $d
		for i in {10..109}; do eval "exec $i>>$i"; done' \
		'for n in {1..70}; do for i in {10..109}; do echo >&$i; done; done; cat * | wc -l' &&
		allow_step 2 && ends_with_7 && bring_back n1 && ends_with_7 && becomes 10 '1 7000' logged_lines
}

# One job has changed a file and rests. Three others then need all room for journals.
test_journal_quota() {
	local first image i round others=()

	needs_disks && step_dirs &&
		two_steps 'echo 0 >count' "echo \$((\$(<count) + 1)) >count; until [ -e $STEP.3 ]; do sleep 2; done" &&
		first=$GPID image=$IMAGE && allow_step 2 && has_lines "$DIR/count" 1 || return
	for i in 1 2 3; do
		GPID=$(as n1 "$ctl" run -d -- sh -c 'for round in 0 1 2 3; do
			yes | dd of="$1" bs=4M count=1 iflag=fullblock conv=notrunc status=none; echo $round >"$1.round"
			until [ -e "$0.$round" ]; do sleep 1; done; done' "$STEP.$i" "$DIR/$i") || return
		others+=("$GPID")
		for round in 0 1 2; do
			has_lines "$DIR/$i.round" $round && keep b && allow_step "$i.$round" || return
		done
		has_lines "$DIR/$i.round" 3 || return
	done
	GPID=$first IMAGE=$image
	as n1 "$ctl" kill "${others[@]}" && put_down && allow_step 3 && bring_back n1 && ends_with_7 &&
		has_lines "$DIR/count" 1
}

# The second job has a checkpoint from n2, and changes a file where it is not protected.
counts_unprotected() {
	step_dirs && protected -- sleep 900 && is_saved && OTHER=$GPID && protected --to n2 -- bash -c "cd $DIR
		echo 0 >count; until [ -e $STEP.2 ]; do sleep 0.2; done; echo \$((\$(<count) + 1)) >count; sleep 900" &&
		has_lines "$DIR/count" 0 && is_saved && move n1 && told_problem protect_user_jobs && allow_step 2 &&
		has_lines "$DIR/count" 1 && on n1 sync
}

test_journal_abandoned() {
	local OTHER

	needs_disks || return
	on n1 sh -c 'echo protect_user_jobs = 1 >>/etc/continuum/continuum.conf' && ctl n1 reload &&
		counts_unprotected && lab crash n1 && boots n1 && told_problem 'changes to files .* are unknown' &&
		has_lines "$DIR/count" 1 && GPID=$OTHER && protect_is 'n1 running' && put_down
}

journal_copies() { on n1 find /var/lib/continuum/protected -name '*.journal'; }

# unreadable CALL LISTER: for a while, CALL fails on the files that LISTER prints.
unreadable() {
	local status=0 tracer

	needs_strace || return
	step_dirs && protected --to n2 -- sh -c "$steps" "$STEP" && becomes 60 1 logged_lines && is_saved &&
		loses n2 || return
	# shellcheck disable=SC2046
	on n1 sh -c 'exec strace -f -o /dev/null -p "$(cat /run/continuum/continuumd.pid)" \
		"$@" 2>"$0"' "$STEP.traced" -e "inject=$1:error=EIO" $("$2" | sed 's/^/-P/') &
	tracer=$!
	says "$STEP.traced" attached && as n1 "$ctl" recover "$GPID" && told_problem 'restart waits' || status=1
	on n1 pkill -x strace
	wait $tracer
	regains n2 && [ $status = 0 ] && protect_is 'n1 running' && allow_step 2 && allow_step 3 && ends_with_7
}

test_log_truncated() {
	step_dirs && two_steps : 'echo 2' && put_down && as n1 truncate -s 0 "/var/log/continuum/$GPID" &&
		allow_step 2 && bring_back n1 && ends_with_7 && becomes 10 2 logged_lines
}

# The disk is thinly provisioned, so the write succeeds and only the writeback fails.
test_syncfs_error() {
	local status=0

	needs_disks && step_dirs && on n1 sh -ec 'cd "$0"; mkdir pool thin; mount -t tmpfs -o size=2M pool pool
		modprobe loop; mkfs.ext4 -q -O ^has_journal pool/disk 16M; mount -o loop pool/disk thin
		chown "$1" thin' "$DIR" "$USER" || return
	says_and_fails 'error syncing' as n1 "$ctl" run --to n2 -- sh -c 'head -c 4M /dev/zero >$0/f; sync; sync -f $0' \
		"$DIR/thin" || status=1
	on n1 umount -l "$DIR/thin" "$DIR/pool" && return $status
}

shortage_tests() {
	add wide "shortage: an append is cut short" on_small_disk short_append 'echo 1 >>small/out' 4
	add -    "shortage: an append to a new file is cut short" on_small_disk short_append : 2
	add -    "shortage: no room to bring back a removed file" on_small_disk removed_needs_room
	add -    "shortage: a batch job fails on a full disk" on_small_disk batch_meets_full_disk
	add -    "shortage: no room to set output aside" test_no_room_to_set_aside
	add slow "shortage: a restart has no room to set the log aside" test_no_room_for_log
	add -    "shortage: the log was truncated" test_log_truncated
	add debug      "shortage: a job appends to 100 files in turn" test_many_outputs
	add debug,slow "shortage: other jobs need the room for journals" test_journal_quota
	add slow "shortage: the store cannot be read for a while" unreadable pread64 protect_files
	add slow "shortage: the journal cannot be read for a while" unreadable read journal_copies
	add slow "shortage: the journal has no copy when the home crashes" test_journal_abandoned
	add - "shortage: syncfs reports a write error of the home" test_syncfs_error
}
