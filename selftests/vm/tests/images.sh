# SPDX-License-Identifier: GPL-2.0
#
# An image gives its user nothing: no data that the program may not read, and no state that the
# program could not have created. The helpers are those of checkpoint.sh and blocks.sh.

# start_after SCRIPT [WRAPPER...]: as "start counter", after a shell script in the same process.
start_after() {
	OUT=$SHARED/after.$count.out STOP=$SHARED/after.$count.stop
	GPID=$(as n1 "${@:2}" "$ctl" run -d -- sh -c 'exec >"$0" 2>&1; '"$1"'; exec "$@"' \
		"$OUT" "$bin/counter" "$STOP") && says "$OUT" '^ready'
}

# no_checkpoint PATTERN: the checkpoint of $GPID is refused with this message.
no_checkpoint() {
	fails as n1 "$ctl" checkpoint "$GPID" "$SHARED/no.$count" 2>"$work/said" &&
		grep -q "$1" "$work/said" || { cat "$work/said"; return 1; }
}

# forge HOW: replace $IMAGE by an edited copy.
forge() {
	python3 "$top/selftests/vm/hostile_image.py" "$(here "$IMAGE")" "$(here "$IMAGE.$1")" "$1" &&
		IMAGE=$IMAGE.$1 && chmod 644 "$(here "$IMAGE")"
}

test_unreadable_file() {
	local file=/tmp/secret.$count

	on n1 sh -c 'echo secret >"$0" && chmod 622 "$0"' "$file" &&
		start_after "exec 3>>$file" && on n1 rm "$file" &&
		no_checkpoint 'fd 3.*a removed file that it may not read' || return
	# Once the program could reopen the file for reading, the file is saved.
	on n1 chmod 666 "/proc/$(field pid)/fd/3" && keep && stop
}

# Root's reader has gone and left data in a FIFO that the program has open for writing.
test_unreadable_pipe() {
	local fifo=/tmp/fifo.$count

	on n1 mkfifo -m 622 "$fifo" || return
	on n1 sh -c 'exec 3<>"$0"; echo secret >&3; echo ready >"$1"
		until [ -e "$1.close" ]; do sleep 0.2; done' "$fifo" "$SHARED/reader.$count" &
	says "$SHARED/reader.$count" ready && start_after "exec 3>$fifo"
	touch "$(here "$SHARED/reader.$count.close")"
	wait
	no_checkpoint 'fd 3.*a pipe' && stop
}

test_image_claims() {
	local lowest status=0

	start counter && keep && put_down && lowest=$(on n1 cat /proc/sys/vm/mmap_min_addr) || return
	on n1 sh -c 'echo 1048576 >/proc/sys/vm/mmap_min_addr' || return
	(forge low && refused n1 'memory at 20000.*(not permitted|denied)' "$IMAGE") || status=1
	on n1 sh -c 'echo "$0" >/proc/sys/vm/mmap_min_addr' "$lowest"
	[ $status = 0 ] && forge exe && refused n1 'program /etc/passwd.*denied' "$IMAGE" && nothing_left
}

test_image_usage() {
	local ticks

	start counter && keep && put_down && forge usage && bring_back n1 || return
	ticks=$(on n1 cut -d ' ' -f 14 "/proc/$(field pid)/stat") || return
	put_down || return
	((ticks < 360000)) || { echo "it has a user time of $ticks ticks"; return 1; }
}

test_image_groups() {
	local two=(setpriv --reuid "$USER" --regid nogroup --groups '1,2')

	USER=root start_after : "${two[@]}" && keep && put_down && forge groups || return
	! on n1 "${two[@]}" "$ctl" restore -d "$IMAGE" 2>"$work/said" &&
		grep -q 'supplementary groups' "$work/said" || { cat "$work/said"; return 1; }
	GPID=$(on n1 "${two[@]}" "$ctl" restore -d "${IMAGE%.groups}") && stop
}

# A user's file claims a group that the user does not have. Root does not restore it either.
test_image_owner() {
	local disk=(setpriv --reuid "$USER" --regid nogroup --groups 6)

	USER=root start_after : "${disk[@]}" && keep && put_down &&
		on n1 sh -c 'cp "$0" "$1" && chown "$2" "$1"' "$IMAGE" "/tmp/image.$count" "$USER" || return
	! on n1 "$ctl" restore -d "/tmp/image.$count" 2>"$work/said" &&
		grep -q 'groups' "$work/said" || { cat "$work/said"; return 1; }
	on n1 sh -c 'chown root "$0" && chmod 666 "$0"' "/tmp/image.$count" &&
		! on n1 "$ctl" restore -d "/tmp/image.$count" 2>"$work/said" &&
		grep 'a user can change it' "$work/said"
}

# A user may have written the contents of a file of root, such as a log.
test_image_link() {
	local file=/tmp/roots.$count

	USER=root start_after : && USER=root keep && USER=root put_down &&
		on n1 install -m 600 "$IMAGE" "$file" &&
		as n1 sh -c 'mkdir "$0.d" && ln -s "$0" "$0.d/link"' "$file" && on n1 ln -s "$file" "$file.link" || return
	! on n1 "$ctl" restore -d "$file.d/link" 2>"$work/said" && grep "symbolic link" "$work/said" &&
		! on n1 env -C "$file.d" "$ctl" restore -d link 2>"$work/said" && grep "symbolic link" "$work/said" ||
		{ cat "$work/said"; return 1; }
	GPID=$(ctl n1 restore -d "$file.link") && USER=root stop
}

# Root treats a checkpoint in the block store like a file of the user who has stored it.
test_image_block_owner() {
	local disk=(setpriv --reuid "$USER" --regid nogroup --groups 6)

	USER=root start_after : "${disk[@]}" &&
		ID=$(on n1 "${disk[@]}" "$ctl" checkpoint --kill "$GPID" --blocks) || return
	! ctl n1 restore -d --blocks "$ID" 2>"$work/said" && grep 'groups' "$work/said" ||
		{ cat "$work/said"; return 1; }
	GPID=$(on n1 "${disk[@]}" "$ctl" restore -d --blocks "$ID") &&
		ID=$(ctl n1 checkpoint --kill "$GPID" --blocks) &&
		GPID=$(ctl n1 restore -d --blocks "$ID") && stop && drop_everything
}

test_image_address_space() {
	start_after : prlimit --as=$((1 << 30)) && keep && put_down && forge large || return
	! as n1 prlimit --as=$((1 << 30)) "$ctl" restore -d "$IMAGE" 2>"$work/said" &&
		grep 'ulimit -v' "$work/said" || { cat "$work/said"; return 1; }
	GPID=$(as n1 prlimit --as=$((1 << 30)) "$ctl" restore -d "${IMAGE%.large}") && stop
}

# The user has less than at the checkpoint. The job goes on, and keeps nothing that the user has lost.
test_image_lower_limits() {
	local less=(nice -n 3 choom -n 200 -- prlimit --nproc=500 --sigpending=600 --nofile=700 --memlock=65536)
	local pid

	start counter && keep && put_down || return
	! as n1 prlimit --cpu=1000 "$ctl" restore -d "$IMAGE" 2>"$work/said" && grep 'ulimit -Ht' "$work/said" &&
		grep 'resource limit above' "$work/said" || { cat "$work/said"; return 1; }
	GPID=$(as n1 "${less[@]}" "$ctl" restore -d "$IMAGE" 2>"$work/said") && pid=$(field pid) &&
		grep 'lower ulimit -Hu' "$work/said" || { cat "$work/said"; return 1; }
	becomes 1 '65536 700 500 600 3 200' as n1 sh -c 'echo $(prlimit -p "$0" -l -n -u -i -o HARD --noheadings) \
		$(ps -o ni= -p "$0") $(cat "/proc/$0/oom_score_adj")' "$pid" && stop
}

# The user joins a group after the checkpoint, or leaves one.
test_image_changed_groups() {
	local user=(setpriv --reuid "$USER" --regid nogroup --bounding-set -net_raw --groups)

	USER=root start_after : "${user[@]::5}" --groups 2 && keep && put_down &&
		GPID=$(on n1 "${user[@]}" 1,2 "$ctl" restore -d "$IMAGE") && has_groups '1 2' && put_down &&
		! on n1 "${user[@]}" 1 "$ctl" restore -d "$IMAGE" 2>"$work/said" &&
		grep -e --force "$work/said" && GPID=$(on n1 "${user[@]}" 1 "$ctl" restore --force -d "$IMAGE") &&
		has_groups 1 && stop
}

has_groups() { on n1 grep -P "^Groups:\t$1 \$" "/proc/$(field pid)/status"; }

# The job has set PR_SET_KEEPCAPS, and has locked more memory than the soft limit of its user.
test_image_own_settings() {
	local soft=(prlimit --memlock=4096:8388608) program='import ctypes, os, resource, sys, time
libc = ctypes.CDLL(None); resource.setrlimit(resource.RLIMIT_MEMLOCK, (1 << 23, 1 << 23))
memory = ctypes.create_string_buffer(1 << 16)
print(libc.prctl(8, 1, 0, 0, 0), libc.mlock(memory, 1 << 16), flush=True)
while not os.path.exists(sys.argv[1]): time.sleep(0.2)
sys.exit(6 + libc.prctl(7, 0, 0, 0, 0))'

	step_dirs && GPID=$(as n1 "${soft[@]}" "$ctl" run -d -- python3 -c "$program" "$STEP.2") &&
		becomes 90 '0 0' logged_lines && keep && put_down && allow_step 2 &&
		GPID=$(as n1 "${soft[@]}" "$ctl" restore -d "$IMAGE") && ends_with_7
}

# The program has a sparse file of 1 GiB, and has lowered its limit since.
test_image_file_size() {
	local file=/tmp/large.$count limit=$((64 << 20))

	start_after "truncate -s 1G $file; exec 3<>$file; rm $file; prlimit --fsize=$limit --pid \$\$" &&
		keep && put_down || return
	! as n1 prlimit --fsize=$limit "$ctl" restore -d "$IMAGE" 2>"$work/said" &&
		grep -q 'larger than the user may write' "$work/said" || { cat "$work/said"; return 1; }
	bring_back n1 && stop
}

# The blocks of a family and the pinned blocks of its user share one quota.
test_blocks_user_total() {
	local status=0

	quota 64 1
	random_file n1 block.pinned 600000 && as n1 "$ctl" put --copies "${#NODES[@]}" "$FILE" >/dev/null &&
		fails as n1 "$ctl" run -- "$bin/blocks" own 600000 >"$work/said" 2>&1 &&
		grep -q 'quota of user' "$work/said" || { cat "$work/said"; status=1; }
	quota 0 0
	drop_everything
	[ $status = 0 ] && none_left
}

images_tests() {
	add wide "security: a checkpoint omits a file that may not be read" test_unreadable_file
	add -    "security: a checkpoint omits a pipe that may not be read" test_unreadable_pipe
	add wide "security: the kernel checks a restore as the program's own" test_image_claims
	add -    "security: an image cannot forge CPU time" test_image_usage
	add -    "security: an image cannot drop a group" test_image_groups
	add -    "security: root restores a file as its owner" test_image_owner
	add -    "security: root follows no link of a user to a checkpoint" test_image_link
	add -    "security: root restores blocks as their owner" test_image_block_owner
	add -    "security: an image obeys the limit of address space" test_image_address_space
	add wide "restored: with the user's lower limits" test_image_lower_limits
	add -    "restored: with the user's present groups" test_image_changed_groups
	add -    "restored: what a job may set for itself" test_image_own_settings
	add -    "security: a restored file obeys the limit of file size" test_image_file_size
	add wide "security: a user's families share the quota for blocks" test_blocks_user_total
}
