# SPDX-License-Identifier: GPL-2.0
#
# The commands checkpoint, restore and image.

# keep [NAME]: checkpoint $GPID on its host. Sets IMAGE.
keep() {
	local said

	IMAGE=$SHARED/image.$count.${1:-a}
	said=$(as "$(host)" "$ctl" checkpoint "$GPID" "$IMAGE" 2>&1) || { echo "checkpoint $GPID: $said"; return 1; }
	[[ $said =~ ^"$GPID $IMAGE "bytes=[0-9]+\ pages=[0-9]+$ ]] || { echo "checkpoint said: $said"; return 1; }
}

# abroad_with BEFORE AFTER: in $dir, a job on n2 runs BEFORE, and AFTER at view_goes.
abroad_with() {
	OUT=$SHARED/abroad.$count
	GPID=$(as n1 sh -c 'mkdir "$1" && cd "$1" && exec "$0" run -d --to n2 -- sh -c "$2"' \
		"$ctl" "$dir" "$1; echo ready >$OUT; until [ -e $OUT.go ]; do sleep 0.2; done; $2") &&
		says "$OUT" ^ready
}

ends_after_restore() { keep && put_down && bring_back n1 && view_goes && view_ends; }

# has_text FILE TEXT: that file in $dir has these lines.
has_text() { [ "$(on n1 cat "$dir/$1" | xargs)" = "$2" ] || { echo "$1: $(on n1 cat "$dir/$1")"; return 1; }; }

# The host still knows the open files by their old names.
test_checkpoint_rotated() {
	local dir=/tmp/rotated.$count

	abroad_with 'echo old >input; echo short >growing; exec 3>log 4<input 5<growing; echo one >&3' \
		'echo two >&3; cat <&4 >copy; cat <&5 >>copy' &&
		as n1 sh -c 'cd "$0" && mv log log.1 && echo a new log >log && echo new >new && mv new input &&
			echo longer >>growing' "$dir" &&
		ends_after_restore && has_text log 'a new log' && has_text log.1 'one two' &&
		has_text copy 'old short longer'
}

# The job's output is a remote file, because a program at home has the same open file.
test_checkpoint_shared_output() {
	local dir=/tmp/rotated.$count status=0

	OUT=$SHARED/abroad.$count
	as n1 sh -c 'mkdir "$1" && cd "$1" && exec >log && { "$0" run --to n2 -- sh -c "$3" &
		until [ -e "$2" ]; do sleep 0.2; done
		echo home; mv log log.1; echo a new log >log; echo rotated >"$2.home"; wait; }' "$ctl" "$dir" "$OUT" \
		"echo one; echo ready >$OUT; until [ -e $OUT.go ]; do sleep 0.2; done; echo two" </dev/null >/dev/null 2>&1 &
	says "$OUT.home" ^rotated && GPID=$(ctl n1 ps | awk 'NR == 2 { print $1 }') && ends_after_restore &&
		has_text log 'a new log' && has_text log.1 'one home two' || status=1
	wait $!
	return $status
}

# Kill $GPID and wait until it has ended.
put_down() {
	as n1 "$ctl" kill -s KILL "$GPID" || return
	as n1 "$ctl" wait "$GPID" >"$work/wait" 2>&1
	[ $? = 137 ] || { echo "killed: $(cat "$work/wait")"; return 1; }
}

# bring_back NODE [OPTION...]: restore $IMAGE, detached. Sets GPID.
bring_back() {
	local node=$1
	shift

	GPID=$(as "$node" "$ctl" restore -d "$@" "$IMAGE" 2>"$work/restore") ||
		{ echo "restore: exit status $?: $(cat "$work/restore")"; return 1; }
}

test_checkpoint_removed_twice() {
	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'cd $1; exec 3>t 4<t; rm t; echo a >&3; echo ready
		until [ -e $0.1 ]; do sleep 0.2; done; echo b >&3; [ "$(xargs <&4)" = "a b" ] && exit 7' \
		"$STEP" "$DIR") && poll 60 has_logged ready && move n2 && keep && put_down && allow_step 1 &&
		bring_back n1 && ends_with_7
}

# refused NODE PATTERN OPTION...: restore must fail with a message that matches PATTERN.
refused() {
	local node=$1 pattern=$2 status=0
	shift 2

	as "$node" "$ctl" restore -d "$@" >"$work/refused" 2>&1 || status=$?
	[ $status = 125 ] && grep -qE "$pattern" "$work/refused" && return
	echo "restore $*: exit status $status, not \"$pattern\": $(cat "$work/refused")"
	return 1
}

# A workload is checkpointed, killed and restored. It keeps its ids and all of its state.
test_restored() {
	local before was

	case $1 in
	timers*) start "$1" kept ;;
	files*|memory*) start "$1" "$SHARED/$1.kept.dir" ;;
	*) start "$@" ;;
	esac || return
	was=$GPID before=$(field epoch)
	sleep 0.5
	# Suspend workloads that write files: later writes would not match the checkpoint.
	[[ $* != files* && $* != memory* && $* != *offset* ]] || as n1 "$ctl" suspend "$GPID" || return
	keep && put_down && sleep 1 && bring_back n1 || return
	[ "$GPID" = "$was" ] || { echo "$was came back as $GPID"; return 1; }
	(($(field epoch) > before)) || { echo "epoch $(field epoch), it was $before"; return 1; }
	sleep 0.5
	stop
}

# A restored process can migrate and be checkpointed again.
test_restored_moves() {
	start threads && keep && put_down && bring_back n1 && move n2 && move n1 || return
	keep b && put_down && bring_back n1 && move n2 && stop
}

# While the original lives, its image can only be restored with --as-new, under a new id.
test_restored_beside() {
	local first out=() status=0

	start counter && keep || return
	first=$GPID
	refused n1 "$first: it is still alive on n1" "$IMAGE" && refused n2 "$first: it is still alive on n1" "$IMAGE" || return
	move n2 && refused n1 "$first: it is still alive on n2" "$IMAGE" || return
	bring_back n1 --as-new || return
	[ "$GPID" != "$first" ] || { echo "the same id"; return 1; }
	grep -q "$first is $GPID now" "$work/restore" || { cat "$work/restore"; return 1; }
	[ "$(state)" = running ] && GPID=$first && [ "$(state)" = running ] || { ctl n1 ps; return 1; }
	stop
}

# A restore on another node gets a new id, and reports it.
test_restored_elsewhere() {
	local first

	start counter && keep || return
	first=$GPID
	put_down && bring_back n2 || return
	[[ $GPID == n2.* ]] && grep -q "$first is $GPID now" "$work/restore" || { echo "$GPID"; cat "$work/restore"; return 1; }
	[ "$(host)" = n2 ] || { ctl n1 ps; return 1; }
	stop
}

# The checkpoint of a process on a remote host is restored at home, under the same GPID.
test_checkpoint_of_guest() {
	local first

	start counter && move n2 || return
	first=$GPID
	keep && put_down && bring_back n1 || return
	[ "$GPID" = "$first" ] || { echo "$first came back as $GPID"; return 1; }
	stop
}

# A foreground process whose streams are pipes is restored with new pipes.
test_restored_pipes() {
	local dir=$SHARED/pipes.$count gpid status

	on n1 mkdir -m 777 "$dir" || return
	as n1 sh -c 'cd / && echo | "$0" run -- "$1" "$2/stop" 2>&1 | cat >"$2/first"' \
		"$ctl" "$bin/counter" "$dir" &
	says "$dir/first" ^ready 30 || return
	GPID=$(ctl n1 ps | awk '/counter/ { print $1 }')
	keep && put_down || return
	wait
	(sleep 2; touch "$(here "$dir/stop")") &
	as n1 sh -c '"$0" restore "$1" </dev/null | cat >"$2/second"; exit "${PIPESTATUS:-0}"' "$ctl" "$IMAGE" "$dir" ||
		return
	grep -q '^PASS$' "$(here "$dir/second")" && return
	cat "$(here "$dir/first")" "$(here "$dir/second")"
	return 1
}

# on_terminal COMMAND...: run COMMAND on n1 with a terminal.
on_terminal() {
	timeout $((120 * SLOW)) "$top/tools/lab/lab" -L "$LAB" exec -t -u "$USER" n1 -- "$@" </dev/null
}

# A process that had a terminal is restored onto another one, and is refused without one.
test_restored_terminal() {
	on_terminal "$ctl" run -- "$bin/counter" "$SHARED/tty.$count.stop" >"$(here "$SHARED/tty.$count.first")" &
	says "$SHARED/tty.$count.first" ready || return		# it follows the echo of EOF
	GPID=$(ctl n1 ps | awk '/counter/ { print $1 }')
	keep && put_down || return
	wait
	refused n1 'has a terminal' "$IMAGE" || return
	(sleep 4; touch "$(here "$SHARED/tty.$count.stop")") &
	on_terminal "$ctl" restore "$IMAGE" >"$work/tty.second" || { cat "$work/tty.second"; return 1; }
	grep -qE '^(\^@)?PASS' "$work/tty.second" && return		# as above
	cat "$(here "$SHARED/tty.$count.first")" "$work/tty.second"
	return 1
}

# Input that waits in the terminal when the job starts arrives whole, with its end-of-file keys.
test_typed_ahead() {
	as n1 python3 -c 'import os, pty, subprocess, sys
master, slave = pty.openpty()
os.write(master, b"one\ntwo\4\4three\n\4")
subprocess.run([sys.argv[1], "run", "sh", "-c", "cat >$0.1; cat >$0.2", sys.argv[2]],
               stdin=slave, stdout=slave, timeout=60, check=True)
got = [open(sys.argv[2] + n).read() for n in (".1", ".2")]
assert got == ["one\ntwo", "three\n"], got' "$ctl" "/tmp/typed.$count"
}

logged() { as n1 "$ctl" logs "$GPID" | grep -q "$1"; }

# The output of a detached process is still logged after a restore.
test_restored_log() {
	local first

	GPID=$(as n1 "$ctl" run -d -- "$bin/counter" "$SHARED/log.$count.stop") || return
	poll 60 logged '^ready' || { echo "it does not become ready"; return 1; }
	first=$GPID
	keep && put_down && bring_back n1 || return
	touch "$(here "$SHARED/log.$count.stop")"
	as n1 "$ctl" wait "$GPID" || return
	as n1 "$ctl" logs "$GPID" >"$work/log.said"
	grep -q '^ready' "$work/log.said" && grep -q '^PASS$' "$work/log.said" || { cat "$work/log.said"; return 1; }
	# On another node it gets a new log.
	bring_back n2 && as n2 "$ctl" wait "$GPID" || return
	as n2 "$ctl" logs "$GPID" | grep -q '^PASS$' || { echo "no log of $GPID on n2"; return 1; }
}

# A checkpoint that is refused names the reason, and the process is unaffected.
test_checkpoint_refuses() {
	local status=0

	start counter || return
	USER=daemon as n1 "$ctl" checkpoint "$GPID" "/tmp/no.$count" >"$work/said" 2>&1 || status=$?
	[ $status = 4 ] || { echo "another user: $status, $(cat "$work/said")"; return 1; }
	as n1 "$ctl" checkpoint n1.999999 "/tmp/no.$count" >"$work/said" 2>&1
	[ $? = 3 ] || { echo "nobody: $(cat "$work/said")"; return 1; }
	as n1 "$ctl" checkpoint "$GPID" "/nowhere/no" >"$work/said" 2>&1 && { echo "no directory: done"; return 1; }
	stop || return
	GPID=$(as n1 "$ctl" run -d -- python3 -c 'import socket, time
import sys
s = socket.socket(); s.setsockopt(socket.SOL_SOCKET, 60, 1)  # SO_ZEROCOPY
open(sys.argv[1], "w").write("ready\n"); time.sleep(600)' "$SHARED/socket.$count") || return
	says "$SHARED/socket.$count" ready || return
	as n1 "$ctl" checkpoint "$GPID" "/tmp/no.$count" >"$work/said" 2>&1 && { echo "a socket: done"; return 1; }
	grep -q 'fd 3: .*no checkpoint can be made' "$work/said" || { cat "$work/said"; return 1; }
	put_down || return
	# A checkpoint would reveal the memory of a program that its user may run but not read.
	on n1 install -m 711 /bin/sleep "/tmp/unread.$count" || return
	GPID=$(as n1 "$ctl" run -d -- sh -c '"$0" 600; exit 1' "/tmp/unread.$count") &&
		becomes 60 1 on n1 pgrep -cf "^/tmp/unread.$count 600" || return
	status=0
	as n1 "$ctl" checkpoint "$GPID" "/tmp/no.$count" >"$work/said" 2>&1 || status=$?
	[ $status = 4 ] && grep -q 'only root may read' "$work/said" ||
		{ echo "what cannot be read: $status, $(cat "$work/said")"; return 1; }
	[ "$(state)" = running ] || { state; return 1; }
	on n1 sh -c '[ -z "$(ls /tmp/no.* 2>/dev/null)" ]' || { echo "something is left"; return 1; }
	put_down
}

# saves_compressible HOST DIRECTORY: the job has 24 MiB. The dump can go to /var/tmp if that is a disk.
saves_compressible() {
	local status=0

	needs_disks && step_dirs && IMAGE=$2/image &&
		GPID=$(as n1 "$ctl" run -d --to "$1" -- python3 -Suc "import os, time
data = b'x' * (24 << 20); print('ready')
while not os.path.exists('$STEP.1'): time.sleep(.2)
os._exit(7)") && poll 120 has_logged ready && on n1 mount --bind "$DIR" /var/tmp || return
	as n1 "$ctl" checkpoint --kill "$GPID" "$IMAGE" && allow_step 1 && bring_back n1 && ends_with_7 || status=1
	on n1 umount -l /var/tmp "$2" && return $status
}

# test_checkpoint_small_disk HOST
test_checkpoint_small_disk() {
	on n1 sh -c 'mkdir $0 && mount -t tmpfs -o size=12m,mode=1777 none $0' "/tmp/small.$count" &&
		saves_compressible "$1" "/tmp/small.$count"
}

# When the disk fills up, no partial file is left and the previous image is intact.
test_checkpoint_disk_full() {
	local status

	start counter || return
	on n1 sh -c 'mkdir -p /tmp/full && mount -t tmpfs -o size=256k,mode=1777 none /tmp/full && echo old >/tmp/full/image &&
		chown '"$USER"' /tmp/full/image' || return
	as n1 "$ctl" checkpoint "$GPID" /tmp/full/image >"$work/said" 2>&1 && { echo "it had room"; return 1; }
	grep -q 'No space left' "$work/said" || { cat "$work/said"; return 1; }
	[ "$(on n1 sh -c 'cat /tmp/full/*; ls -A /tmp/full | wc -l')" = "old
1" ] || { on n1 ls -lA /tmp/full; return 1; }
	on n1 umount /tmp/full
	stop
}

# The module does not write directly to a file system that a user has mounted. The image goes
# through a buffer in memory instead.
test_checkpoint_on_users() {
	local told=$SHARED/mounted.$count holder

	as n1 unshare -Urm sh -c 'mount -t tmpfs none /var/tmp && echo $$ >"$0" &&
		while [ -e "$0" ]; do sleep 0.5; done' "$told" &
	holder=$!
	says "$told" . && start counter && IMAGE=/proc/$(<"$(here "$told")")/root/var/tmp/image &&
		as n1 "$ctl" checkpoint "$GPID" "$IMAGE" && put_down && bring_back n1 && stop
	local status=$?
	rm -f "$(here "$told")"
	wait $holder && return $status
}

# spoil FILE CODE: copy $IMAGE to FILE, after the Python CODE has changed its bytes, "f".
spoil() {
	python3 -c 'import struct, sys
f = bytearray(open(sys.argv[1], "rb").read())
exec(sys.argv[3])
open(sys.argv[2], "wb").write(f)' "$(here "$IMAGE")" "$(here "$1")" "$2"
	chmod 644 "$(here "$1")"
}

test_image_spoilt() {
	local bad=$SHARED/bad.$count

	start counter && keep && put_down || return
	chmod 644 "$(here "$IMAGE")"
	spoil "$bad" 'f[len(f) // 2] ^= 1' && refused n1 'damaged' "$bad" || return
	spoil "$bad" 'f[-12] ^= 1' && refused n1 'damaged|cut short|extra data' "$bad" || return
	spoil "$bad" 'del f[-100:]' && refused n1 'cut short' "$bad" || return
	spoil "$bad" 'f += b"x"' && refused n1 'extra data at the end' "$bad" || return
	# The plain file is a checkpoint too.
	zstd -qdc "$(here "$IMAGE")" >"$work/plain" && cat "$work/plain" >"$(here "$IMAGE")" || return
	spoil "$bad" 'f[600] ^= 1' && refused n1 'record 0 is damaged' "$bad" || return
	spoil "$bad" 'f[len(f) // 2] ^= 1' && refused n1 'damaged' "$bad" || return
	spoil "$bad" 'del f[-100:]' && refused n1 'cut short' "$bad" || return
	spoil "$bad" 'del f[100:]' && refused n1 'cut short' "$bad" || return
	spoil "$bad" 'f += b"x"' && refused n1 'extra data at the end' "$bad" || return
	spoil "$bad" 'f[0:4] = b"\x7fELF"' && refused n1 'not a checkpoint' "$bad" || return
	spoil "$bad" 'f[8] = 9' && refused n1 'format version 9' "$bad" || return
	spoil "$bad" 'f[40] ^= 1' && refused n1 'header is damaged' "$bad" || return
	as n1 "$ctl" image "$bad" >"$work/said" 2>&1 && { echo "image finds nothing"; return 1; }
	nothing_left && bring_back n1 && stop
}

# Forged images with correct checksums are rejected by the kernel's validation.
test_image_hostile() {
	local bad=$SHARED/hostile.$count how

	start counter && keep && put_down || return
	while IFS=: read -r how pattern; do
		python3 "$top/selftests/vm/hostile_image.py" "$(here "$IMAGE")" "$(here "$bad")" "$how" || return
		chmod 644 "$(here "$bad")"
		refused n1 "$pattern" "$bad" || { echo "$how"; return 1; }
	done <<-'END'
		machine:another CPU
		image_version:image has version
		cpu:CPU
		kernel:older kernel
		root:another user
		group:another group|group that is not
		capability:a capability
		inheritable:a capability
		securebits:securebits that differ
		realtime:real-time priority
		nice:nice value below
		oom:oom_score_adj below
		locked:locked memory
		handle:file at its home
		negative:bad image|record
		overlap:record .*vma
		keeper:Permission denied|No such process|Operation not permitted
		gpid:another process
	END
	nothing_left && bring_back n1 && stop
}

# Only the owner and root can restore an image. It runs as its owner in both cases.
test_restored_user() {
	start counter && keep && put_down || return
	chmod 644 "$(here "$IMAGE")"
	USER=daemon refused n1 'another user' "$IMAGE" &&
		USER=daemon refused n1 'another user' --as-new "$IMAGE" || return
	GPID=$(on n1 "$ctl" restore -d "$IMAGE" 2>"$work/said") || { cat "$work/said"; return 1; }
	[ "$(field uid)" = "$(as n1 id -u)" ] || { echo "uid $(field uid)"; return 1; }
	stop
}

# The process keeps its executable if that is replaced or gone, also in the next checkpoint.
test_restored_other_program() {
	local program=$SHARED/program.$count

	cp "$bin/counter" "$(here "$program")" && chmod 755 "$(here "$program")"
	GPID=$(as n1 "$ctl" run -d -- "$program" "$SHARED/other.$count.stop") || return
	poll 60 logged '^ready' || { echo "it does not become ready"; return 1; }
	keep && put_down && on n1 cp --remove-destination /bin/false "$program" || return
	bring_back n1 && grep "$program is another file now" "$work/restore" && put_down || return
	on n1 rm "$program" && bring_back n1 && grep "$program is gone" "$work/restore" || return
	keep b && put_down && bring_back n1 && move n2 || return
	touch "$(here "$SHARED/other.$count.stop")"
	as n1 "$ctl" wait "$GPID" && logged '^PASS$'
}

# The job is reading a file in /etc, of which the other node has its own.
test_restored_settings() {
	local file=/etc/settings.$count

	on n1 sh -c 'printf "first\nsecond\n" >"$0"' "$file" && on n2 sh -c 'echo other >"$0"' "$file" &&
		GPID=$(as n1 "$ctl" run -d -- sh -c 'exec 3<"$0"; read -r one <&3; echo ready
			until [ -e "$1" ]; do sleep 0.1; done; read -r two <&3; [ "$one $two" = "first second" ]' \
			"$file" "$SHARED/settings.$count") && poll 60 logged '^ready' || return
	keep && put_down && bring_back n2 && grep "$file is another file now" "$work/restore" &&
		touch "$(here "$SHARED/settings.$count")" && as n2 "$ctl" wait "$GPID"
}

test_image_shown() {
	start counter && keep || return
	as n1 "$ctl" image "$IMAGE" >"$work/shown" || return
	grep -q "^process  *$GPID (counter, uid $(as n1 id -u)" "$work/shown" && grep -q "^fd 1  *path $OUT" "$work/shown" ||
		{ cat "$work/shown"; return 1; }
	as n1 "$ctl" image -j "$IMAGE" >"$work/image.json" &&
		"$top/selftests/vm/schema" image "$work/image.json" || { cat "$work/image.json"; return 1; }
	stop
}

# Checkpoint $GPID into the block store. Sets ID, and PIECES to the names of its blocks.
keep_in_blocks() {
	ID=$(as "$(host)" "$ctl" checkpoint "$GPID" --blocks 2>"$work/said") ||
		{ echo "checkpoint $GPID --blocks: $(cat "$work/said")"; return 1; }
	[[ $ID =~ ^[0-9a-f]{64}$ ]] || { echo "checkpoint --blocks said: $ID"; return 1; }
	mapfile -t PIECES < <(as n1 "$ctl" cat "$ID" | tail -c +65 | od -An -v -tx1 -w32 | tr -d ' ')
}

# A checkpoint in blocks is made on one node, restored on a second and dropped on a third.
test_restored_from_blocks() {
	local first

	start ballast 12 && keep_in_blocks || return
	first=$GPID
	# There are at least four blocks of 4 MiB and the index, with two copies each.
	((${#PIECES[@]} >= 4)) && [ "$(all_blocks blocks)" = $((2 * ${#PIECES[@]} + 2)) ] ||
		{ echo "${#PIECES[@]} pieces"; ctl n1 blocks; return 1; }
	as n2 "$ctl" image --blocks "$ID" >"$work/shown" && grep -q "^process  *$GPID (ballast" "$work/shown" ||
		{ cat "$work/shown"; return 1; }
	put_down && GPID=$(as n2 "$ctl" restore --blocks "$ID" -d 2>"$work/restore") ||
		{ echo "restore: $(cat "$work/restore")"; return 1; }
	[[ $GPID == n2.* ]] && grep -q "$first is $GPID now" "$work/restore" || { echo "$GPID"; cat "$work/restore"; return 1; }
	stop && as n1 "$ctl" drop --checkpoint "$ID" || return
	# Two checkpoints share no block, so dropping one leaves the other intact.
	start ballast 5 && keep_in_blocks || return
	first=$ID
	as n1 "$ctl" suspend "$GPID" && keep_in_blocks && as n1 "$ctl" resume "$GPID" || return
	as n1 "$ctl" drop --checkpoint "$first" && as n2 "$ctl" image --blocks "$ID" >"$work/shown" ||
		{ cat "$work/shown"; return 1; }
	stop && as "${NODES[-1]}" "$ctl" drop --checkpoint "$ID" && none_left
}

# A missing block, or one of another user, is named in the error, and no process is started.
test_blocks_missing() {
	local nothing piece status

	nothing=$(printf '%064d' 0)
	says_status 2 restore --blocks nonsense && says_status 2 restore --blocks "$nothing" /tmp/file &&
		says_status 2 drop --checkpoint --family "$nothing" && says_status 2 checkpoint n1.1 --blocks x || return
	refused n1 "$nothing: index: " --blocks "$nothing" || return
	says_status 3 image --blocks "$nothing" && says_status 3 drop --checkpoint "$nothing" || return
	start ballast 12 && keep_in_blocks && put_down || return
	piece=${PIECES[1]}
	refused n1 "not a checkpoint index" --blocks "$piece" || return
	USER=daemon refused n1 "$ID: index: " --blocks "$ID" || return
	as n2 "$ctl" drop "$piece" || return
	refused n2 "$ID: block 2 of ${#PIECES[@]}, $piece: " --blocks "$ID" || return
	[ "$(state)" = ended ] || { echo "the record: $(state)"; return 1; }
	as n1 "$ctl" image --blocks "$ID" >"$work/said" 2>&1
	status=$?
	[ $status = 3 ] || { echo "image: exit status $status: $(cat "$work/said")"; return 1; }
	as n1 "$ctl" drop --checkpoint "$ID" && none_left
}

# A checkpoint that hits the quota or is interrupted by a signal leaves no blocks behind.
test_blocks_half() {
	local status=0 how

	start ballast 24 || return
	quota 64 5
	as n1 "$ctl" checkpoint "$GPID" --blocks >"$work/said" 2>&1 || status=$?
	quota 0 0
	[ $status = 1 ] && grep -q "$GPID: block [2-9]: .*quota of user" "$work/said" ||
		{ echo "exit status $status: $(cat "$work/said")"; return 1; }
	none_left || return
	# If the checkpoint finished before the signal, drop it.
	how=$(as n1 sh -c '"$0" checkpoint "$1" --blocks & sleep "$2"; kill -TERM $!; wait $!; echo "$?"' \
		"$ctl" "$GPID" "$1" 2>"$work/said")
	note "after $1 s: $(paste -sd " " "$work/said")"
	[ "$how" = 143 ] || as n1 "$ctl" drop --checkpoint "${how%%$'\n'*}" || { echo "$how"; cat "$work/said"; return 1; }
	[ "$(state)" = running ] && none_left && stop
}

# Seccomp filters are restored, but never without no_new_privs: such a filter would also apply to
# setuid programs.
test_restored_filters() {
	local bad=$SHARED/hostile.$count

	start sandbox threads && keep && put_down || return
	python3 "$top/selftests/vm/hostile_image.py" "$(here "$IMAGE")" "$(here "$bad")" filter || return
	chmod 644 "$(here "$bad")"
	refused n1 "seccomp filter without no_new_privs" "$bad" && bring_back n1 && stop
}

# The kernel has room for images of an eighth of its memory for each user. The file is larger.
test_checkpoint_large_removed() {
	local steps='yes | head -c $((MIB << 20)) >big; exec 3<big; rm big; echo 1
		until [ -e "$0.2" ]; do sleep 0.2; done; yes | head -c $((MIB << 20)) | cmp - /dev/fd/3 && exit 7'
	local mib

	needs_disks && step_dirs && mib=$(on n1 awk '/^MemTotal/ { print int($2 / 1024 / 7) }' /proc/meminfo) &&
		GPID=$(as n1 env -C "$DIR" "MIB=$mib" "$ctl" run -d -- sh -c "$steps" "$STEP") &&
		poll 90 has_logged 1 && keep && put_down && allow_step 2 || return
	in_small_cgroup $((mib / 2))M "$ctl" restore "$IMAGE"
	[ $? = 7 ]
}

# An examination refers to the job's open files, which then look shared with another program.
test_checkpoint_while_examined() {
	local i id status=0 flag=/run/examines.$count

	id=$(id_of_node n1)
	GPID=$(as n1 "$ctl" run -d -- perl -e 'for (1 .. 100) { pipe my $r, my $w; push @all, $r, $w }
		$| = 1; print "ready\n"; sleep 1000') && poll 60 has_logged ready || return
	# CTM_IOC_EXPLAIN with CTM_EXPLAIN_REBOOT, as "drain --check" calls it.
	on n1 perl -e '($flag, $node, $seq) = @ARGV; open D, "+<", "/dev/continuum"; open F, ">$flag";
		$buf = "\0" x 4096; $arg = pack "LLLLx64PLx20", 112, 1, $seq, $node, $buf, 4096;
		while (-e $flag) { ioctl D, 0x4321, $arg or $! == 16 or die $!; select undef, undef, undef, 0.01 }' \
		"$flag" "$id" "${GPID##*.}" &
	poll 30 on n1 test -e "$flag" || status=1
	for ((i = 0; i < 10 && !status; i++)); do keep || status=1; done
	on n1 rm "$flag" && wait $! && put_down && return $status
}

# strace holds the command up when its first checkpoint is complete.
test_checkpoint_kill_signalled() {
	IMAGE=$SHARED/image.$count
	needs_strace && home_has_member && { [ "$1" = n1 ] || move "$1"; } || return
	as n1 strace -o /dev/null -e trace=/^rename -e inject=/^rename:signal=STOP:when=1 \
		"$ctl" checkpoint --kill "$GPID" "$IMAGE" &
	appears "$IMAGE" && on "$1" pkill -USR1 -x member && on n1 pkill -CONT -x continuumctl && wait $! &&
		bring_back n1 && home_status 7
}

# The job goes on between the rename and the kill, so the command cannot save it again.
test_checkpoint_kill_fails() {
	needs_strace && home_has_member && keep && as n1 cp "$IMAGE" "$IMAGE-older" || return
	as n1 strace -o /dev/null -e trace=/^rename -e inject=/^rename:signal=STOP:when=1 \
		"$ctl" checkpoint --kill "$GPID" "$IMAGE" &
	poll 90 on n1 sh -c '! cmp -s "$0" "$0-older"' "$IMAGE" && as n1 "$ctl" resume "$GPID" &&
		on n1 pkill -CONT -x continuumctl && ! wait $! && on n1 cmp "$IMAGE" "$IMAGE-older" &&
		as n1 "$ctl" checkpoint --kill "$GPID" "$IMAGE" && fails on n1 sh -c 'ls "$0".*' "$IMAGE"
}

# The second checkpoint finds the threads as the restore has left them.
test_restored_suspended() {
	start "$@" && keep && put_down && bring_back n1 --suspended && home_shows "n1 suspended" &&
		keep b && put_down && bring_back n1 --suspended && as n1 "$ctl" resume "$GPID" && stop
}

# The job is frozen for longer than its alarm allows. At last it really waits for the alarm.
test_checkpoint_watchdog() {
	step_dirs && GPID=$(as n1 "$ctl" run -d -- perl -e '$| = 1; alarm 8; print "ready\n";
		until (-e "$ARGV[0].1") { alarm 8; sleep 1 } print "waits\n"; sleep 1000' "$STEP") &&
		poll 60 has_logged ready && as n1 "$ctl" suspend "$GPID" && sleep 10 && keep && put_down &&
		allow_step 1 && bring_back n1 --suspended && sleep 10 && as n1 "$ctl" resume "$GPID" &&
		home_status 142 && has_logged waits
}

test_watchdogs_migrate() {
	start watchdogs && as n1 "$ctl" migrate --stop-and-copy --bandwidth 256K "$GPID" n2 | tee "$work/said" &&
		grep -qE 'downtime_us=[0-9]{8}' "$work/said" && stop
}

# The job stays frozen after the dump, as it does while its temporary files are copied.
test_watchdogs_checkpoint() {
	IMAGE=$SHARED/image.$count
	start watchdogs && as n1 sh -c '"$0" suspend $1 && "$0" checkpoint $1 $2 && sleep 11 && "$0" checkpoint $1 $2 &&
		"$0" resume $1' "$ctl" "$GPID" "$IMAGE" && stop && rm "$(here "$STOP")" && bring_back n2 && stop
}

# The timer is on CLOCK_TAI, which runs on while the job is saved.
test_restored_tai_timer() {
	scale_job 'import ctypes as c; libc = c.CDLL(None); timer = c.c_void_p(); due = int(time.clock_gettime(11)) + 999
spec = (c.c_long * 4)(0, 0, due, 0)
assert not libc.timer_create(11, None, c.byref(timer)) and not libc.timer_settime(timer, 1, spec, None)' pass \
		'now = time.clock_gettime(11); libc.timer_gettime(timer, spec); assert 0 < spec[2] <= due - now + 1' &&
		keep && put_down && sleep 3 && bring_back n1 && stop
}

# The image of a guest does not have the contents of its output, which has stayed at home.
test_checkpoint_guest_output_gone() {
	ran_on '>>' n2 && as n1 rm "$DIR/out" && ! bring_back n1 && restore_said "$DIR/out" &&
		on n1 test ! -e "$DIR/out"
}

# Root has mounted the file system, as it does with GlusterFS.
test_mapped_on_fuse() {
	as n1 sh -c 'echo 0 >$0' "$DIR/f" && GPID=$(as n1 "$ctl" run -d -- python3 -Suc "import mmap, os, time
m = mmap.mmap(os.open('$DIR/f', os.O_RDWR), 0); m[0] += 1; print('ready')
while not os.path.exists('$STEP.2'): time.sleep(.5)
m[0] += 1; m.flush(); os._exit(7)") && poll 120 has_logged ready && keep && allow_step 2 && ends_with_7 &&
		bring_back n1 && ends_with_7 && has_lines "$DIR/f" 2
}

# lists_on_fuse [NODE [FILES]]: the job removes each file that it has handled. bindfs counts entries.
lists_on_fuse() {
	as n1 sh -c 'cd $0; touch $(seq -f %0200g $1)' "$DIR.real" "${2:-300}" &&
		GPID=$(as n1 "$ctl" run -d ${1:+--to "$1"} -- python3 -Suc "import os, time
for i, entry in enumerate(os.scandir('$DIR')):
    if os.path.exists(entry): os.unlink(entry)
    if i == 10: print('ready')
    while i == 10 and not os.path.exists('$STEP.2'): time.sleep(.5)
print(len(os.listdir('$DIR'))); os._exit(7)") && poll 120 has_logged ready
}

# test_listing_on_fuse [COUNT [NODE]]: another program removes that many of the next files.
test_listing_on_fuse() {
	lists_on_fuse "${2:-}" &&
		as n1 sh -c 'cd $0; ls -U | head -n $1 | xargs -r rm' "$DIR" "${1:-0}" && keep && put_down &&
		allow_step 2 && bring_back n1 && ends_with_7 && becomes 1 'ready 0' logged_lines
}

# thins_out head|tail COUNT: another program removes the first or last files that $DIR lists.
thins_out() { as n1 sh -c 'cd $0; ls -U | $1 -n $2 | xargs rm' "$DIR" "$@"; }

# The job has seven more entries in its buffer. Some of them go, and some that it has not read.
test_listing_changes_later() {
	lists_on_fuse && keep && put_down && thins_out head 5 && thins_out tail 20 && allow_step 2 &&
		bring_back n1 && ends_with_7 && becomes 1 'ready 0' logged_lines
}

test_listing_loses_place() {
	lists_on_fuse && keep && put_down && thins_out head 200 && allow_step 2 && ! bring_back n1 &&
		restore_said "has changed where it was read.*$DIR" && bring_back n1 --force && ends_with_7
}

# test_listing_comes_home [FILES]: with so few, a checkpoint reads all that are not in the job's buffer.
test_listing_comes_home() {
	lists_on_fuse n2 "${1:-}" && { [ -z "${1:-}" ] || keep; } && move n1 && move n2 && move n1 && allow_step 2 && ends_with_7 &&
		becomes 1 'ready 0' logged_lines
}

# on_overlay upper|merged|tmpfs TEST...: run a test with $DIR on an overlay. With "merged", both
# layers have that directory.
on_overlay() {
	local layers

	needs_disks && step_dirs && layers=$DIR.layers && on n1 sh -c 'mkdir $0
		[ $2 != tmpfs ] || mount -t tmpfs layers $0; cd $0; mkdir lower upper work top
		[ $2 != merged ] || mkdir lower/d
		mount -t overlay top -o lowerdir=$0/lower,upperdir=$0/upper,workdir=$0/work top &&
		install -d -o $1 top/d' "$layers" "$USER" "$1" || return
	DIR=$layers/top/d
	on n1 ln -s d "$DIR.real" && "${@:2}" && poll 30 on n1 umount "$layers/top" &&
		{ [ "$1" != tmpfs ] || on n1 umount "$layers"; }
}

# A checkpoint on another node cannot see how the home counts. The restore must not guess.
test_listing_right_or_refused() {
	lists_on_fuse n2 && keep && put_down && allow_step 2 || return
	if bring_back n1; then ends_with_7 && becomes 1 'ready 0' logged_lines; else restore_said "$DIR"; fi
}

# test_rewind NODE COMMAND...: the job has read all of a directory on NODE, and reads it again after
# the command.
test_rewind() {
	needs_disks && step_dirs && as n1 touch "$DIR/a" "$DIR/b" &&
		GPID=$(as n1 "$ctl" run -d --to "$1" -- perl -e '$| = 1; opendir D, $ARGV[0]; readdir D;
		print "ready\n"; sleep 1 until -e "$ARGV[1].2"; 1 while readdir D; rewinddir D;
		print join(" ", sort readdir D), "\n"; exit 7' "$DIR" "$STEP") && poll 90 has_logged ready &&
		"${@:2}" && allow_step 2 && ends_with_7 && becomes 10 'ready . .. a b' logged_lines
}

is_restored() { keep && put_down && bring_back n1; }

test_listing_on_users_fuse() {
	local mode status=0

	step_dirs && mode=$(on n1 sh -c 'modprobe fuse; stat -c %a /dev/fuse') &&
		on n1 sh -c 'install -d -o "$1" $0.real; chmod 666 /dev/fuse' "$DIR" "$USER" &&
		as n1 sh -c 'bindfs --no-allow-other $0.real $0 && cd $0 && touch $(seq -f %0200g 300)' "$DIR" || return
	GPID=$(as n1 "$ctl" run -d -- python3 -Suc "import os, time
entries = os.scandir('$DIR'); next(entries); print('ready'); time.sleep(1000)") && poll 120 has_logged ready &&
		says_and_fails "user's FUSE mount" ctl n1 checkpoint "$GPID" "$SHARED/image.$count.root" && keep || status=1
	on n1 chmod "$mode" /dev/fuse && put_down && poll 30 on n1 umount "$DIR" && return $status
}

checkpoint_tests() {
	local layer

	add - "restored while it reads a file in /etc" test_restored_settings
	add -                "restored: counter" test_restored counter
	add -                "restored: fp" test_restored fp
	add wide,smoke,debug "restored: threads" test_restored threads
	add -                "restored: signals" test_restored signals
	add -                "restored: timers" test_restored timers
	add -                "restored: calls" test_restored calls
	add -                "restored: files" test_restored files
	add -                "restored: pipes" test_restored pipes
	add -                "restored: sparse" test_restored sparse
	add -                "restored: memory" test_restored memory
	add -                "restored: state" test_restored state
	add -                "restored: counter.static" test_restored counter.static
	add wide,debug       "restored: a tree" \
		test_restored tree zombies,groups,daemons,stopped,orphan=1,threads,many=6
	add -                "restored: a tree that shares" \
		test_restored shares pipes,sockets,events,offset,memory,proc
	add -                "restored: seccomp filters" test_restored_filters
	add -                "restored: terminals" test_restored shares terminals
	add -                "restored, and moved" test_restored_moves
	add -                "restored beside the first" test_restored_beside
	add gate,debug       "restored on another node" test_restored_elsewhere
	add -                "checkpoint of a guest" test_checkpoint_of_guest
	add -                "restored with other pipes" test_restored_pipes
	add -                "restored with its terminal" test_restored_terminal
	add -                "end of file that is typed ahead" test_typed_ahead
	add -                "restored from blocks" test_restored_from_blocks
	add -                "restore from blocks that are not there" test_blocks_missing
	add -                "checkpoint in blocks that stops half way" test_blocks_half 1
	add -                "restored with its log" test_restored_log
	add -                "checkpoint while the job is examined" test_checkpoint_while_examined
	add -                "checkpoint of a guest with a removed file that is open twice" \
		test_checkpoint_removed_twice
	add -                "checkpoint refuses" test_checkpoint_refuses
	add -                "checkpoint: the disk is full" test_checkpoint_disk_full
	add -                "checkpoint: only the compressed image fits" test_checkpoint_small_disk n1
	add -                "checkpoint: only the compressed image of a remote job fits" test_checkpoint_small_disk n2
	add -                "checkpoint on a user's file system" test_checkpoint_on_users
	add -                "checkpoint with a removed file that exceeds the job's memory" \
		test_checkpoint_large_removed
	add -                "restore refuses a spoilt image" test_image_spoilt
	add wide,debug       "restore refuses a hostile image" test_image_hostile
	add -                "restore refuses another user's" test_restored_user
	add -                "restored with its old program" test_restored_other_program
	add wide,debug       "restored with files that its home has renamed or replaced" test_checkpoint_rotated
	add debug            "restored with output that its home has written and renamed" \
		test_checkpoint_shared_output
	add -                "image shows it" test_image_shown
	add -                "checkpoint: --kill keeps a late signal" test_checkpoint_kill_signalled n1
	add -                "checkpoint: --kill keeps a late signal on a host" test_checkpoint_kill_signalled n2
	add -                "checkpoint: --kill fails late, and leaves the older file" test_checkpoint_kill_fails
	add -                "restored suspended: threads" test_restored_suspended threads
	add -                "restored suspended: signals" test_restored_suspended signals
	add -                "restored suspended: timers" test_restored_suspended timers kept
	add debug            "checkpoint: a watchdog does not kill the frozen job" test_checkpoint_watchdog
	add -                "watchdogs outlast a slow migration" test_watchdogs_migrate
	add debug            "watchdogs outlast a slow checkpoint" test_watchdogs_checkpoint
	add -                "restored: a timer on CLOCK_TAI" test_restored_tai_timer
	add -                "checkpoint: the lost output of a guest is not made up" test_checkpoint_guest_output_gone
	add -                "restored: a mapped file on root's FUSE mount" on_locking_fuse test_mapped_on_fuse
	add debug            "restored: a directory on FUSE that shrinks while it is read" on_locking_fuse test_listing_on_fuse
	add -                "restored: a directory on FUSE whose next entries are gone" on_locking_fuse test_listing_on_fuse 20
	add debug            "restored: a directory on home's FUSE mount, saved on another node" on_locking_fuse test_listing_on_fuse 0 n2
	add -                "restored: a directory on FUSE that has changed since" on_locking_fuse test_listing_changes_later
	add -                "restore refuses to guess a position on FUSE" on_locking_fuse test_listing_loses_place
	for layer in upper merged tmpfs; do
		add debug "overlay, $layer: a job comes home while it empties a directory" \
			on_overlay $layer test_listing_comes_home
		add debug "overlay, $layer: a job is restored while it empties a directory" \
			on_overlay $layer test_listing_on_fuse
		add -     "overlay, $layer: the same after a checkpoint on another node" \
			on_overlay $layer test_listing_right_or_refused
	done
	add -                "rewinddir after a job has come home" test_rewind n2 move n1
	add -                "rewinddir after a checkpoint on another node" test_rewind n2 is_restored
	add slow             "rewinddir after a reboot of the home" test_rewind n2 reboots n1
	add debug            "a job comes home while it empties a directory on FUSE" on_locking_fuse test_listing_comes_home
	add -                "a job comes home after a checkpoint has read to the end of a directory on FUSE" on_locking_fuse test_listing_comes_home 150
	add -                "checkpoint: root does not guess a position on a user's FUSE mount" test_listing_on_users_fuse
}
