# SPDX-License-Identifier: GPL-2.0
#
# A user must not get the rights that Continuum or a set-user-ID member has. The helpers are those
# of checkpoint.sh, home.sh, reboot.sh and security.sh.

# as_set_id MODE COMMAND...: $copy is a copy of sleep on all nodes, of root and with this mode.
as_set_id() {
	local copy=/usr/local/bin/borrowed.$count status=0 n

	for n in "${NODES[@]}"; do on "$n" install -m "$1" /usr/bin/sleep "$copy" || return; done
	"${@:2}" || status=$?
	for n in "${NODES[@]}"; do on "$n" rm "$copy"; done
	return $status
}

runs_copy() { poll 30 on "${1:-n1}" pgrep -x "${copy##*/}" >/dev/null; }
root_ends() { ctl n1 kill -s KILL "$GPID" && { ctl n1 wait "$GPID" || :; }; }

# A restore would open the user's file with the program's rights, so nobody can save the job.
borrowed_unsaved() {
	GPID=$(as n1 "$ctl" run -d --pin -- sh -c 'exec 3>/tmp/held; exec "$0" 600' "$copy") &&
		runs_copy || return
	! ctl n1 checkpoint "$GPID" "/tmp/image.$count" 2>"$work/said" && grep 'ID: no checkpoint' "$work/said" &&
		! ctl n1 drain --check >"$work/said" && grep 'be left.*ID: no checkpoint' "$work/said" ||
		{ cat "$work/said"; return 1; }
	root_ends
}

# Without a copy of the temporary files, the restorer itself has to notice who has taken their names.
keep_bare() { IMAGE=$SHARED/image.$count && as n1 "$ctl" checkpoint --skip-temporary "$GPID" "$IMAGE"; }

# Root's job writes into a user's directory. The user redirects the name, and then the directory.
test_borrowed_link() {
	local dir=/tmp/users.$count secret=/tmp/secret.$count

	as n1 mkdir "$dir" && on n1 sh -c 'mkdir -m 700 "$0" && echo secret >"$0/out"' "$secret" &&
		USER=root start_after "exec 3>$dir/out" && USER=root keep_bare && root_ends &&
		as n1 ln -sf "$secret/out" "$dir/out" && USER=root refused n1 'symbolic links' "$IMAGE" &&
		as n1 sh -c 'mv "$0" "$0.old" && ln -s "$1" "$0"' "$dir" "$secret" &&
		USER=root refused n1 'symbolic links' "$IMAGE" &&
		[ "$(on n1 cat "$secret/out")" = secret ] || return
	# Root's own link is followed.
	on n1 sh -c 'rm "$0" "$0.old/out" && : >"$0.old/out" && ln -s "$0.old" "$0"' "$dir" &&
		GPID=$(ctl n1 restore -d "$IMAGE") && root_ends
}

# After a boot, another user has taken the name of the job's output, and then of its directory.
test_borrowed_squatter() {
	local dir=/tmp/victim.$count other=(setpriv --reuid 4242 --regid 4242 --clear-groups)

	start_after "mkdir -p $dir/in; exec 3>$dir.out; cd $dir/in" && keep && keep_bare && put_down || return
	on n1 rm "$dir.out" && on n1 "${other[@]}" install -m 666 /dev/null "$dir.out" &&
		refused n1 "$dir.out: another user has that name" "$IMAGE.a" &&
		refused n1 "$dir.out: it belongs to another user" "$IMAGE" &&
		on n1 chown "$USER" "$dir.out" && on n1 mv "$dir" "$dir.own" &&
		on n1 "${other[@]}" mkdir -pm 777 "$dir/in" &&
		refused n1 "$dir/in: it belongs to another user" "$IMAGE" &&
		on n1 rm -r "$dir" && on n1 "${other[@]}" ln -s "$dir.own" "$dir" &&
		refused n1 'symbolic links' "$IMAGE" &&
		on n1 rm "$dir" && as n1 ln -s "$dir.own" "$dir" && as n1 mv "$dir.out" "$dir.own" &&
		as n1 ln -s "$dir.own/${dir##*/}.out" "$dir.out" && bring_back n1 && stop
}

# The image has the contents of a file that is gone, and another user has made its directory.
test_borrowed_squatted_parent() {
	local dir=/tmp/private.$count

	start_after "mkdir -m 700 $dir; exec 3<>$dir/data; echo secret >&3" && keep_bare && put_down &&
		on n1 rm -r "$dir" && on n1 install -d -o 4242 -m 777 "$dir" &&
		refused n1 'another user owns a directory above it' "$IMAGE" && ! on n1 ls "$dir/data" &&
		on n1 rmdir "$dir" && as n1 "$ctl" restore -d "$IMAGE" && on n1 grep -x secret "$dir/data" && stop
}

# The leader becomes another user altogether, as under sudo -u.
test_borrowed_other_user() {
	local copy=/usr/local/bin/become.$count status=0

	on n1 install -m 4755 /usr/bin/setpriv "$copy" &&
		GPID=$(as n1 "$ctl" run -d -- "$copy" --reuid 4242 --regid 4242 --clear-groups sleep 600) &&
		poll 30 on n1 pgrep -U 4242 -x sleep || status=1
	on n1 rm "$copy" && [ $status = 0 ] &&
		! ctl n1 checkpoint "$GPID" "/tmp/image.$count" 2>"$work/said" &&
		grep 'ID: no checkpoint' "$work/said" && root_ends
}

# On the destination, the directory of the member's named pipe is a link to one of root's.
borrowed_fifo() {
	local dir=/tmp/pipes.$count secret=/tmp/secret.$count

	as n2 mkdir "$dir" && on n1 mkdir -m 700 "$secret" && as n1 ln -s "$secret" "$dir" &&
		GPID=$(as n1 "$ctl" run -d --fs host --to n2 -- \
			sh -c 'mkfifo "$1/p"; exec 3<>"$1/p"; exec "$0" 600' "$copy" "$dir") &&
		runs_copy n2 || return
	! ctl n1 migrate "$GPID" n1 2>"$work/said" && grep "user's directory" "$work/said" &&
		[ -z "$(on n1 ls "$secret")" ] || { cat "$work/said"; return 1; }
	root_ends
}

test_borrowed_oom_floor() {
	on n1 choom -n 500 -- setpriv --reuid "$USER" --regid nogroup --clear-groups "$ctl" run --to n2 -- \
		sh -c 'f=/proc/self/oom_score_adj; echo 600 >$f && echo 500 >$f && ! echo 0 >$f'
}

test_borrowed_log() {
	! as n1 "$ctl" run -- $'x\e[2J\nforged line' && home_logged 'x..2J.forged line' &&
		! home_logged '^forged'
}

# The user removes the cgroup from which the job was started. The limit above it must still hold.
test_borrowed_cgroup() {
	local parent

	limited_cgroup memory.max=100M && parent=$CGROUP && CGROUP=$parent/own &&
		on n1 mkdir "$CGROUP" "$parent/other" && GPID=$(in_cgroup "$ctl" run -d --to n2 -- \
			sh -c 'until [ -e "$0" ]; do echo ready; sleep 0.2; done' "/tmp/end.$count") &&
		poll 60 has_logged ready || return
	on n1 sh -c 'for p in $(cat "$0/cgroup.procs"); do echo "$p" >"$0/../other/cgroup.procs"; done
		for i in $(seq 50); do rmdir "$0" && exit; sleep 0.2; done; exit 1' "$CGROUP" &&
		on n1 pkill -KILL -x continuum-files &&
		poll 60 on n1 sh -c 'grep -q . "$0"/continuum-files-*/cgroup.procs' "$parent" &&
		on n1 grep "$GPID: its file server has ended" /var/log/continuum/continuumd.log &&
		on n1 touch "/tmp/end.$count" && home_status 0 &&
		poll 30 on n1 rmdir "$parent/other" && CGROUP=$parent leaves_no_cgroup
}

# The caller's cgroup has gone with the reboot. The job then writes to the tmpfs of its home.
test_borrowed_tmpfs() {
	local file=/dev/shm/charged.$count copy='/sys/fs/cgroup/continuum-limited/user-*-home/from-*'

	needs_disks || return
	OUT=$SHARED/charged.$count STOP=$SHARED/charged.$count.stop
	limited_cgroup memory.max=100M && GPID=$(in_cgroup "$ctl" run -d --to n2 -- bash -c 'exec >"$0" 2>&1
		echo ready; until [ -e "$1.go" ]; do sleep 0.2; done
		head -c 8M /dev/zero >"$2" && echo written; until [ -e "$1" ]; do sleep 0.2; done' \
		"$OUT" "$STOP" "$file") && says "$OUT" ^ready && reboots n1 && step go &&
		says "$OUT" ^written || return
	on n1 sh -c "cd $copy"' && grep -x $((100 << 20)) memory.max && grep "^shmem " memory.stat &&
		[ "$(sed -n "s/^shmem //p" memory.stat)" -ge $((7 << 20)) ] &&
		grep continuum-limited "/proc/$(pgrep -f "^continuumd --deputy")/cgroup"' &&
		on n1 rm "$file" && touch "$(here "$STOP")" && home_status 0 && leaves_no_cgroup
}

# asks_log USER SEQUENCE ERRNO: continuumd gives that answer to a request for the log on n1.
asks_log() {
	local got

	got=$(USER=$1 as n1 "$top/selftests/vm/guest/ask_log.py" "$id" "$2") && [ "$got" = "$3" ] ||
		{ echo "$1 asks for the log of n1.$2: $got, not $3"; return 1; }
}

# The victim's job has no log, as if it wrote to a file.
test_borrowed_next_log() {
	local id

	id=$(id_of_node n1) &&
		GPID=$(as n1 "$ctl" run -d -- sleep 1000) && on n1 rm "/var/log/continuum/$GPID" || return
	asks_log daemon $((${GPID#*.} + 1)) 3 && asks_log daemon "${GPID#*.}" 1 && put_down &&
		asks_log daemon "${GPID#*.}" 1 && asks_log "$USER" "${GPID#*.}" 0
}

# The user mounts a file in /tmp that claims to be root's. Root's job never touches it.
test_forged_temporary() {
	local file=/tmp/forged.$count uid

	needs_disks && uid=$(id -u "$USER") && step_dirs && on n1 modprobe fuse &&
		GPID=$(ctl n1 run -d --pin -- sh -c 'echo x >$1; echo ready
			until [ -e $0.2 ]; do sleep 0.5; done; test -s $1 && exit 7' "$STEP" "$file.own") &&
		USER=root poll 60 has_logged ready && as n1 touch "$file" &&
		on n1 sh -c 'setsid "$@" >/dev/null 2>&1 &' - "$top/selftests/vm/guest/stalled_fuse.py" \
			"$file" "$uid" poll && poll 60 on n1 test -u "$file" &&
		reboots n1 && allow_step 2 && USER=root home_status 7 && ! on n1 ls -l "$file"
}

# ---- root's job in a user's directory, $DIR. Only root can reach $DIR.secret. ----

# roots_job BEFORE AFTER: save a Python job in $DIR between the two statements, and kill it.
roots_job() {
	IMAGE=/tmp/roots.$count
	GPID=$(ctl n1 run -d --pin -- python3 -Suc "import mmap, os, time
os.chdir('$DIR'); $1
os.chdir('/'); print('ready')
while not os.path.exists('$STEP.2'): time.sleep(.2)
os.chdir('$DIR'); $2
print('changed'); time.sleep(1000)") && USER=root poll 90 has_logged ready &&
		ctl n1 checkpoint "$GPID" "$IMAGE" && allow_step 2 &&
		USER=root poll 60 has_logged changed && root_ends
}

users_directory() {
	needs_disks && step_dirs && on n1 mkdir -m 700 "$DIR.secret" && as n1 mkdir "$DIR/d"
}

# forges FROM TO: mount as a user can with user_allow_other, and call root the owner.
forges() {
	command -v bindfs >/dev/null || { echo "bindfs is not installed"; return 4; }
	on n1 modprobe fuse && on n1 setpriv --ruid "$USER" bindfs -u root -g root -o nosuid "$1" "$2" &&
		on n1 grep " $2 .*user_id=[1-9]" /proc/mounts
}

# The restore may refuse or succeed.
tries_restore() {
	if GPID=$(ctl n1 restore -d --suspended "$IMAGE"); then root_ends; fi
}

secret_is_empty() { ! on n1 ls -A "$DIR.secret" | grep .; }
maps_file="fd = os.open('d/f', os.O_RDWR); m = mmap.mmap(fd, 0); os.closerange(3, 9)"

test_forged_link() {
	users_directory && as n1 sh -c 'echo evil >$0/d/f' "$DIR" && roots_job "$maps_file" pass &&
		as n1 sh -c 'rm -r $0/d && mkdir -m 755 $0.lie && ln -s $0.secret $0.lie/d' "$DIR" &&
		forges "$DIR.lie" "$DIR" && tries_restore && poll 30 on n1 umount "$DIR" && secret_is_empty
}

test_mapped_owner() {
	users_directory && as n1 sh -c 'echo evil >$0/d/f' "$DIR" && roots_job "$maps_file" pass &&
		as n1 rm "$DIR/d/f" && tries_restore && on n1 stat -c %U "$DIR/d/f" | grep -x "$USER"
}

# takes_name: the user replaces root's file with an older one, which gets its inode number.
takes_name() {
	as n1 sh -ec 'cd $0/d; old=$(stat -c %i f); rm -f f
		for i in $(seq 200); do echo mine >$i; [ $(stat -c %i $i) != $old ] || break; done
		touch -d yesterday $i; mv $i f; [ $(stat -c %i f) = $old ]' "$DIR"
}

# keeps_secret BEFORE AFTER
keeps_secret() {
	users_directory && on n1 sh -c 'umask 077; echo secret >$0/d/f' "$DIR" && roots_job "$@" &&
		sleep 2 && takes_name && tries_restore && on n1 cat "$DIR/d/f" | grep -x mine
}

test_given_away() {
	users_directory && on n1 sh -c 'echo before >$0/d/f' "$DIR" &&
		roots_job pass "open('d/f', 'r+').write('later'); os.chown('d/f', 4242, 0)" &&
		tries_restore && on n1 cat "$DIR/d/f" | grep -x before
}

# The file comes back only while the mount is there.
test_forged_journal() {
	users_directory && as n1 sh -c 'mkdir $0.lie && install -m 4755 /dev/null $0.lie/f' "$DIR" &&
		on n1 chown root "$DIR/d" && forges "$DIR.lie" "$DIR/d" && roots_job pass "os.unlink('d/f')" &&
		poll 30 on n1 umount "$DIR/d" && tries_restore && ! on n1 ls -l "$DIR/d/f" &&
		forges "$DIR.lie" "$DIR/d" && tries_restore && on n1 ls "$DIR/d/f" && poll 30 on n1 umount "$DIR/d"
}

test_linked_fifo() {
	users_directory && as n1 mkfifo -m 666 "$DIR/d/p" && roots_job "os.open('d/p', os.O_RDWR)" pass &&
		as n1 sh -c 'mv $0/d $0/old && ln -s $0.secret $0/d' "$DIR" && tries_restore && secret_is_empty
}

# The first request to the view comes from the user's set-group-ID program in another capsule.
test_borrowed_group() {
	local file=tmp/groups.$count

	on n1 install -m 040 -g 4242 /dev/null "/$file" &&
		GPID=$(as n1 env -C / LC_ALL=C "$ctl" run -d -- sleep 1234) && move n2 || return
	! on n2 unshare -pf python3 -Sc 'import os, sys
root = os.open(f"/proc/{sys.argv[1]}/root", os.O_PATH)
os.setgid(4242); os.setuid(int(sys.argv[2])); os.open(sys.argv[3], 0, dir_fd=root)' \
		"$(on n2 pgrep -xf 'sleep 1234')" "$(id -u "$USER")" "$file" 2>"$work/said" &&
		grep "Permission denied: .$file" "$work/said" && put_down
}

# A crash has removed the job's working directory, and another user makes or mounts one there.
test_taken_directory() {
	local dir=/tmp/taken.$count

	needs_disks && step_dirs && as n1 mkdir "$dir" &&
		GPID=$(as n1 env -C "$dir" "$ctl" run -d --to n2 -- sh -c 'echo ready
			until [ -e $0.2 ]; do sleep 0.5; done; echo secret >result || echo secret >$PWD/result' "$STEP") &&
		poll 60 has_logged ready && lab crash n1 && boots n1 &&
		on n1 install -d -o 4242 -m 777 "$dir" && { [ -z "${1:-}" ] || USER=daemon forges "$dir" "$dir"; } &&
		allow_step 2 && home_status 2 && ! on n1 ls "$dir/result" &&
		{ [ -z "${1:-}" ] || poll 30 on n1 umount "$dir"; }
}

# Root's temporary directory is gone, and the user mounts one that claims to be it.
test_forged_directory() {
	local dir=/tmp/claimed.$count

	users_directory && roots_job "os.mkdir('$dir', 0o700); open('$dir/f', 'w').write('secret')" pass &&
		on n1 rm -r "$dir" && as n1 mkdir "$dir" && forges "$DIR/d" "$dir" &&
		USER=root refused n1 'another user' "$IMAGE" && poll 30 on n1 umount "$dir" && ! on n1 ls "$DIR/d/f"
}

test_check_user_mounts() {
	on n1 sh -c 'echo user_allow_other >/etc/fuse.conf' && ctl n1 check | grep '^weak.*user mounts' &&
		on n1 sed -i 's/^/#/' /etc/fuse.conf && ctl n1 check | grep '^ok.*user mounts'
}

# Root's job has not made its working directory, so the checkpoint has only its path and owner.
test_forged_cwd() {
	local dir=/tmp/worked.$count

	users_directory && IMAGE=$DIR.secret/image && on n1 mkdir "$dir" &&
		GPID=$(on n1 env -C "$dir" "$ctl" run -d -- sleep 1000) && ctl n1 checkpoint --kill "$GPID" "$IMAGE" &&
		on n1 rmdir "$dir" && as n1 mkdir "$dir" && forges "$DIR/d" "$dir" &&
		USER=root refused n1 "another user's FUSE mount" "$IMAGE" && poll 30 on n1 umount "$dir"
}

# libfuse mounts with nosuid for root too.
test_roots_fuse() {
	command -v bindfs >/dev/null || { echo "bindfs is not installed"; return 4; }
	own_disks && on n1 sh -c 'modprobe fuse; mkdir -m 1777 $0.real; bindfs -o nosuid $0.real $0' "$DISK" &&
		disk_job "$DISK" && as n1 env TMPDIR="$DISK" "$ctl" checkpoint --kill "$GPID" "$IMAGE" &&
		on n1 rm -r "$DISK/parts" && allow_step 2 && scratch_prints n1 '1 2' && poll 30 on n1 umount "$DISK"
}

# ext4 has no room for a birth time in small inodes. NFS has none either.
test_given_away_timeless() {
	users_directory && on n1 sh -ec 'cd $0; modprobe loop; /sbin/mkfs.ext4 -qI 128 disk 4M; mount -o loop disk d
		mkdir d/stage; echo before >d/stage/f' "$DIR" &&
		roots_job pass "open('d/stage/f', 'r+').write('later'); os.chown('d/stage/f', 4242, 0)
os.rename('d/stage', 'd/live')" &&
		tries_restore && on n1 cat "$DIR/d/stage/f" | grep -x before && poll 30 on n1 umount "$DIR/d"
}

borrowed_tests() {
	add wide "security: a set-user-ID member prevents a checkpoint" as_set_id 4755 borrowed_unsaved
	add -    "security: a set-group-ID member prevents a checkpoint" as_set_id 2755 borrowed_unsaved
	add -    "security: a restore for root follows no user's link" test_borrowed_link
	add -    "security: a set-user-ID member makes no name through a link" as_set_id 4755 borrowed_fifo
	add -    "security: a restore takes no file of a third user" test_borrowed_squatter
	add -    "security: a restore makes no file in a third user's directory" test_borrowed_squatted_parent
	add -    "security: a leader of another user prevents a checkpoint" test_borrowed_other_user
	add -    "security: the lowest oom_score_adj travels" test_borrowed_oom_floor
	add -    "security: a user cannot forge lines of the log" test_borrowed_log
	add -    "security: a file server stays below the caller's limits" test_borrowed_cgroup
	add slow "security: tmpfs counts against a job's limits after a reboot" test_borrowed_tmpfs
	add -    "security: a user cannot create the log of another's job" test_borrowed_next_log
	add slow "security: a reboot does not make a forged file real" test_forged_temporary
	add -    "security: a restore follows no link of a user's FUSE mount" test_forged_link
	add -    "security: a user's mapped file does not come back as root's" test_mapped_owner
	add -    "security: a mapped file is not put back into another user's" keeps_secret "$maps_file" pass
	add -    "security: old contents are not put into another user's file" keeps_secret pass \
		"open('d/f', 'r+').write('later')"
	add -    "security: they are put into a file that the job has given away" test_given_away
	add -    "security: changes on FUSE are not taken back on a disk" test_forged_journal
	add -    "security: a named pipe is not made through a user's link" test_linked_fifo
	add gate "security: a file server takes no group of another process" test_borrowed_group
	add slow "security: another user's directory does not pass for the job's" test_taken_directory
	add -    "security: temporary files are not put into a user's FUSE mount" test_forged_directory
	add -    "security: check warns of user_allow_other" test_check_user_mounts
	add -    "security: a user's FUSE mount does not pass for the working directory" test_forged_cwd
	add -    "security: temporary files on root's FUSE mount are saved" test_roots_fuse
	add -    "security: a file without a birth time is known after a chown" test_given_away_timeless
	add slow "security: nor does another user's FUSE mount" test_taken_directory mounted
}
