# SPDX-License-Identifier: GPL-2.0
#
# A job keeps its device numbers, and the inode numbers and ctimes of its temporary files.

# numbers_job DIRECTORY [OPTION...]: at steps 2 to 4, the job compares the number with the first.
numbers_job() {
	STEP=$SHARED/step.$count
	GPID=$(as n1 "$ctl" run -d "${@:2}" -- sh -c 'first=$(stat -c %d "$1"); echo ready
		for step in 2 3 4; do
			until [ -e "$0.$step" ]; do sleep 0.5; done
			echo "step $step: $(($(stat -c %d "$1") - first)), $(($(find "$1" -prune -printf %D) - first))"
		done; exit 7' "$STEP" "$1") && poll 60 has_logged ready
}

numbers_kept() {
	allow_step "$1" && poll 60 has_logged "step $1: .*" && has_logged "step $1: 0, 0" ||
		{ logged_lines; return 1; }
}

# test_numbers_reboot FIRST SECOND [OPTION...]: after the reboot, the job moves to these nodes.
# The lab always numbers its disks alike, so a loop device stands in for /local until the reboot.
test_numbers_reboot() {
	local before

	needs_disks || return
	on n1 modprobe loop || { echo "this kernel has no loop devices"; return 4; }
	on n1 sh -c 'cd /var/lib/continuum && mkfs.ext4 -qF -I 256 stand-in 8M && born=$(stat -c %.9W /local) &&
		printf "sif / crtime @%s\nsif / crtime_extra %s\n" "${born%.*}" $(((1${born#*.} - 1000000000) * 4)) |
		debugfs -w stand-in && mount -o loop stand-in /local && rm stand-in' &&
		before=$(on n1 stat -c %d /local) && numbers_job /local "${@:3}" && reboots n1 &&
		[ "$(on n1 stat -c %d /local)" != "$before" ] &&
		numbers_kept 2 && move "$1" && numbers_kept 3 && move "$2" && numbers_kept 4 && ends_with_7
}

# test_numbers_disks TEST: each node has a disk of its own at /opt.
test_numbers_disks() {
	local status=0 n

	needs_disks || return
	on n1 modprobe loop || { echo "this kernel has no loop devices"; return 4; }
	for n in n1 n2; do
		on $n sh -c 'modprobe loop && E2FSPROGS_FAKE_TIME=1700000000 mkfs.ext4 -q -I 256 /local/disk 8M &&
			mount -o loop /local/disk /opt' || return
	done
	"numbers_$1" || status=1
	for n in n1 n2; do on $n sh -c 'umount -l /opt && rm /local/disk' || return; done
	return $status
}

# The walk waits in its first directory. Meanwhile the disk gets another device.
numbers_walk() {
	STEP=$SHARED/step.$count
	on n1 mkdir -p /opt/{a,b,c}/deep && on n1 touch /opt/{a,b,c}/deep/file &&
		GPID=$(as n1 "$ctl" run -d -- sh -c '[ "$(find /opt -xdev -type f -exec sh -c "$1" "$0" \; \
			-print | wc -l)" = 3 ] && exit 7' "$STEP" \
			'echo ready >&2; until [ -e "$0.2" ]; do sleep 0.5; done') &&
		poll 60 has_logged ready && keep && put_down &&
		on n1 sh -c 'other=$(losetup -f --show /local/disk) && umount /opt && mount "$other" /opt &&
			losetup -d "$other"' &&
		as n1 "$ctl" restore -d "$IMAGE" && allow_step 2 && ends_with_7
}

# Two cloned disks have the same device number, and two libraries on them the same inode number.
numbers_libraries() {
	STEP=$SHARED/step.$count
	on n1 cp -L /usr/lib/x86_64-linux-gnu/libzstd.so.1 /opt/first &&
		on n2 cp -L /usr/lib/x86_64-linux-gnu/libmnl.so.0 /opt/second &&
		[ "$(on n1 stat -c %d.%i /opt/first)" = "$(on n2 stat -c %d.%i /opt/second)" ] &&
		GPID=$(as n1 "$ctl" run -d -- /usr/bin/python3 -uc 'if True:
			import ctypes, os, sys, time
			ctypes.CDLL("/opt/first")
			print("ready")
			while not os.path.exists(sys.argv[1]): time.sleep(0.5)
			ctypes.CDLL("/opt/second").mnl_socket_open
			sys.exit(7)' "$STEP.2") &&
		poll 60 has_logged ready && keep && put_down && allow_step 2 || return
	as n2 "$ctl" restore "$IMAGE"
	[ $? = 7 ]
}

# The root of each node is an overlay. gcc would drop a directory of -I as a copy of /usr/include.
test_numbers_overlay() {
	local twice

	twice=$(as n1 "$ctl" run --to n2 find /usr/include /usr/lib /etc "$top/module" "$top/tools" \
		-maxdepth 2 -type d -printf '%D:%i\n' 2>/dev/null | sort | uniq -c | sort -rn | head -n 1)
	[[ $twice =~ ^\ *1\  ]] || { echo "directories with one number: $twice"; return 1; }
}

# test_numbers_local_paths NODE|saved...: find waits deep in /usr, and tar in a large file there.
test_numbers_local_paths() {
	local node pause='echo paused >&2; until [ -e $0 ]; do sleep 0.5; done'

	STEP=$SHARED/step.$count
	GPID=$(as n1 "$ctl" run -d --to "$1" -- bash -eo pipefail -c '
		tar -cf - -C /usr/lib/x86_64-linux-gnu libc.so.6 | { head -c 20000; sh -c "$1" $0; cat; } >/dev/null &
		find /usr -path "/usr/lib/gcc/*/include/stddef.h" -exec sh -c "$1" $0 \; -o \
			-regex "/usr\(/lib\(/gcc.*\)?\)?" -o -prune
		wait $!; exit 7' "$STEP.2" "$pause") && becomes 60 'paused paused' logged_lines || return
	for node in "${@:2}"; do
		if [ "$node" = saved ]; then keep && put_down && bring_back n1; else move "$node"; fi || return
	done
	allow_step 2 && ends_with_7 || { logged_lines; return 1; }
}

# local_tree NODE PADDING: the same files in a new tree of local_paths, after PADDING other inodes.
local_tree() {
	on "$1" sh -ec 'mount -t tmpfs -o mode=755 none /media; cd /media; mkdir pad; cd pad
		seq "$0" | xargs touch; cd ..; rm -r pad; mkdir -p a/deep b; ln -s a link
		for name in a/one a/deep/two b/three; do echo $name >$name; done; ln a/one b/twin
		find . -exec touch -h -d @1000000000 {} +' "$2" &&
		edit_configuration 's|^ *local_paths.*|& /media|' "$1"
}

# The job has closed all files when it moves, and meets the second name of a file only afterwards.
check_closed_numbers() {
	local node step=1

	STEP=$SHARED/step.$count
	GPID=$(as n1 "$ctl" run -d --to "$1" -- /usr/bin/python3 -uc 'if True:
		import ctypes, os, sys, time
		def number(name):
			# STATX_INO alone, as in "ls -i". The number is at offset 32.
			ctypes.CDLL(None).statx(0, b"/media/" + name.encode(), 0x100, 0x100, x := (ctypes.c_uint64 * 32)())
			st = os.lstat("/media/" + name)
			assert x[4] == st.st_ino, (name, x[4], st.st_ino)
			return st.st_dev, st.st_ino, st.st_ctime_ns
		seen = {name: number(name) for name in ("", "a", "a/deep", "a/one", "a/deep/two", "link")}
		seen = {"b/twin": seen["a/one"], **seen}
		for step in range(1, int(sys.argv[2])):
			print("ready", step)
			while not os.path.exists(f"{sys.argv[1]}.{step}"): time.sleep(0.2)
			for name in (*seen, "b", "b/three"):
				assert number(name) == seen.setdefault(name, number(name)), (step, name)
			for top in "", "a/", "a/deep/", "b/":
				for e in os.scandir("/media/" + top): assert e.inode() == seen[top + e.name][1], e
			assert len({n[:2] for n in seen.values()}) == len(seen) - 1, seen
		sys.exit(7)' "$STEP" $#) || return
	for node in "${@:2}"; do
		poll 60 has_logged "ready $step" || break
		if [ "$node" = saved ]; then keep && put_down && bring_back n1; else move "$node"; fi &&
			allow_step $((step++)) || return
	done
	ends_with_7 || { logged_lines; return 1; }
}

# Between the checkpoint and the restore, root renames, changes and replaces files.
check_changed_numbers() {
	STEP=$SHARED/step.$count
	GPID=$(as n1 "$ctl" run -d -- bash -ec 'cd /media; old=($(stat -c %i a/deep/two b/three a/deep))
		changed=$(stat -c %z b); echo ready
		until [ -e "$0" ]; do sleep 0.2; done
		set -x; [ $(stat -c %i a/deep) != ${old[2]} ]; [ $(stat -c %i a/renamed) = ${old[2]} ]
		[ $(stat -c %i a/renamed/two) = ${old[0]} ]; [ $(stat -c %i b/three) != ${old[1]} ]
		[ "$(stat -c %z b)" != "$changed" ]; exit 7' "$STEP.1") &&
		poll 60 has_logged ready && keep && put_down &&
		on n1 sh -ec 'cd /media; mv a/deep a/renamed; mkdir a/deep; echo more >>a/renamed/two
			tr a-z A-Z <b/three >new; mv new b/three' &&
		bring_back n1 && allow_step 1 && ends_with_7 || { logged_lines; return 1; }
}

# Root rewrites a file on both nodes, and keeps its size and mtime. Only the ctime tells that.
check_rewritten_ctime() {
	local node

	STEP=$SHARED/step.$count
	GPID=$(as n1 "$ctl" run -d -- bash -ec 'old=$(stat -c %z /media/b/three); echo ready
		until [ -e "$0" ]; do sleep 0.2; done
		[ "$(stat -c %z /media/b/three)" != "$old" ]; exit 7' "$STEP.1") && poll 60 has_logged ready || return
	for node in n1 n2; do
		on $node sh -ec 'echo B/THREE >$0; touch -d @1000000000 $0' /media/b/three || return
	done
	move n2 && allow_step 1 && ends_with_7
}

# The job waits below a directory of which it has seen more subdirectories than the module records.
check_many_numbers() {
	local node

	for node in n1 n2; do on $node sh -ec 'mount -o remount,nr_inodes=0 /media; cd /media/a/deep; seq 66000 | xargs mkdir' || return; done
	STEP=$SHARED/step.$count
	GPID=$(as n1 "$ctl" run -d -- bash -ec 'old=$(stat -c %i /media/a /media/a/deep)
		seq -f /media/a/deep/%g 66000 | xargs stat -c %i >/dev/null; echo ready
		until [ -e "$0" ]; do sleep 0.2; done
		[ "$(stat -c %i /media/a /media/a/deep)" = "$old" ]; exit 7' "$STEP.1") &&
		poll 300 has_logged ready && move n2 && allow_step 1 && ends_with_7
}

check_open_number() {
	local node

	for node in n1 n2; do on $node sh -ec 'cd /media/b; seq 8300 | xargs touch' || return; done
	STEP=$SHARED/step.$count
	GPID=$(as n1 "$ctl" run -d -- bash -ec 'exec </media/a/deep/two; old=$(stat -c %i -); echo ready
		until [ -e "$0" ]; do sleep 0.2; done
		seq -f /media/b/%g 8300 | xargs stat -c %i >/dev/null
		[ "$(stat -c %i -)" = "$old" ]; exit 7' "$STEP.1") &&
		poll 60 has_logged ready && move n2 && allow_step 1 && ends_with_7
}

# The record of each job has 2 MiB.
check_numbers_freed() {
	local before after

	on n1 sh -ec 'cd /media/b; seq 8000 | xargs touch' && before=$(node_slab_kib) || return
	for _ in 1 2 3 4 5 6; do
		GPID=$(as n1 "$ctl" run -d -- sh -c 'du -s /media/b; exit 7') && ends_with_7 || return
	done
	after=$(node_slab_kib)
	((after - before < 6000)) || { echo "the kernel keeps $((after - before)) KiB"; return 1; }
}

# with_local_tree CHECK [ARGUMENT...]
with_local_tree() {
	local node status=0

	local_tree n1 1 && local_tree n2 4 && "$@" || status=1
	edit_configuration '/^ *local_paths/s| /media$||' n1 n2 || return
	for node in n1 n2; do on $node umount -l /media || return; done
	return $status
}

# find takes the number of one name from stat(2), and those of the others from the directories.
check_samefile() {
	[ "$(as n1 "$ctl" run --to n2 find /media -samefile /media/a/one | sort | xargs)" = '/media/a/one /media/b/twin' ]
}

# du counts a number once, so no file in a host's overlay may have that of one in the home's.
test_numbers_layers() {
	local top=/usr/local/layer.$count status=0

	on n1 sh -ec 'mkdir $0; seq -f $0/%g 2000 | xargs touch' "$top" &&
		on n2 sh -ec 'mkdir $0; seq -f $0/%g 2000 | xargs touch' "$top" &&
		[ "$({ as n1 "$ctl" run find "$top" -type f -printf '%i\n'
		       as n1 "$ctl" run --to n2 find "$top" -type f -printf '%i\n'; } | sort -u | wc -l)" = 4000 ] || status=1
	on n1 rm -r "$top" && on n2 rm -r "$top" && return $status
}

# On a new home, a directory that the job has seen is on the same device as those that it has not.
test_numbers_new_device() {
	STEP=$SHARED/step.$count
	GPID=$(as n1 "$ctl" run -d -- bash -ec 'cd /; test -d /usr/include/linux; echo ready
		until [ -e "$0" ]; do sleep 0.2; done
		[ $(find /usr/include/linux -type d -printf "%D\n" | sort -u | wc -l) = 1 ]; exit 7' "$STEP.1") &&
		poll 60 has_logged ready && keep && put_down && bring_back n2 && allow_step 1 || return
	as n2 "$ctl" wait "$GPID"
	[ $? = 7 ]
}

# rsync opens each source directory again for each file, and compares its number.
test_numbers_rsync() {
	local from=(/usr/bin/bash /usr/include/linux/can /usr/include/linux/usb)

	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'to=$0; rsync -av --outbuf=L --bwlimit=150 "$@" $to &&
		for name; do diff -r $name $to/${name##*/} || exit; done; exit 7' "$DIR" "${from[@]}") &&
		poll 60 has_logged 'sending incremental file list' && move n2 && ends_with_7 ||
		{ logged_lines; return 1; }
}

# The job makes memfds on n2 until one has the number of the library that it has loaded on n1.
test_numbers_memfd() {
	STEP=$SHARED/step.$count
	GPID=$(as n1 "$ctl" run -d -- /usr/bin/python3 -uc 'if True:
		import ctypes, os, sys, time
		def load(name, number):
			while os.fstat(fd := os.memfd_create(name)).st_ino < number: os.close(fd)
			with open("/usr/lib/x86_64-linux-gnu/" + name, "rb") as f: os.write(fd, f.read())
			return ctypes.CDLL(f"/proc/self/fd/{fd}"), os.fstat(fd).st_ino
		first, number = load("libzstd.so.1", int(sys.argv[2]) + 3000)
		print("ready")
		while not os.path.exists(sys.argv[1]): time.sleep(0.5)
		load("libmnl.so.0", number)[0].mnl_socket_open
		sys.exit(7)' "$STEP.2" "$(on n2 python3 -c 'import os; print(os.fstat(os.memfd_create("")).st_ino)')") &&
		poll 60 has_logged ready && move n2 && allow_step 2 && ends_with_7 || { logged_lines; return 1; }
}

# With --fs host, /dev/shm is another file system after a move. Its files have the same small numbers.
test_numbers_host_tmpfs() {
	numbers_job /dev/shm --fs host && move n2 && allow_step 2 && poll 60 has_logged 'step 2: .*' &&
		! has_logged 'step 2: 0, 0' && move n1 && numbers_kept 3 && numbers_kept 4 && ends_with_7
}

# inodes_job [OPTION...]: SQLite, "tail -F" and the shell each have a file in /tmp open. At steps 2
# to 4, the job prints 0 if the shell's has its number, and closed files and directories have their
# numbers and ctimes. It prints another 0 if SQLite can write.
inodes_job() {
	STEP=$SHARED/step.$count SCRATCH=/tmp/inodes.$count
	GPID=$(as n1 "$ctl" run -d "$@" -- sh -c 'mkdir $1; cd $1; touch a b c; rm a b c; exec 3>file
		mkdir -p tree/deep; echo x >tree/closed; ln tree/closed tree/deep/again; ln -s x tree/link
		closed() { stat -c %d.%i.%.9Z tree tree/* tree/deep/*; }; known=$(closed)
		first=$(stat -c %d.%i file); echo once >log; tail ---disable-inotify --max-unchanged-stats=0 -F log &
		{ echo "create table t(n); select '"'ready'"';"
		  for step in 2 3 4; do
			until [ -e "$0.$step" ]; do sleep 0.5; done
			[ "$(stat -c %d.%i file - <&3 | uniq)" = "$first" ] && [ "$(closed)" = "$known" ]
			echo "insert into t values(0); select '"'step \$step: \$?, '"' || (count(*) + 1 - $step) from t;"
		  done; } | sqlite3 db; kill $!; rm -r $1; exit 7' "$STEP" "$SCRATCH") &&
		poll 60 has_logged ready && poll 60 has_logged once
}

inodes_end() { numbers_kept 4 && ends_with_7 && [ "$(as n1 "$ctl" logs "$GPID" | grep -c once)" = 1 ]; }

# test_inodes_reboot NODE [OPTION...]: the job moves to NODE between two reboots of its home.
test_inodes_reboot() {
	needs_disks || return
	inodes_job "${@:2}" && ctl n1 drain --check && reboots n1 && numbers_kept 2 && move "$1" &&
		numbers_kept 3 && reboots n1 && inodes_end
}

inodes_are_remade() {
	as n1 "$ctl" checkpoint --kill "$GPID" "$STEP.image" && as n1 rm -r "$SCRATCH" &&
		as n1 "$ctl" restore -d "$STEP.image"
}

test_inodes_restore() {
	inodes_job && inodes_are_remade && numbers_kept 2 && move n2 && numbers_kept 3 &&
		inodes_are_remade && inodes_end
}

# The outer job sees other numbers than the journal of the inner one has. Its restore must not.
test_inodes_nested() {
	local dir=/tmp/nested.$count inner='until [ -e ../go ]; do sleep 0.2; done; read n <count; echo $((n + 1)) >count'

	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'mkdir -p $1/in; cd $1/in; touch a b; echo 1 >count; rm a b
		echo ready; until [ -e $0.1 ]; do sleep 0.2; done
		job=$($2 run -d -- sh -c "$3") && $2 checkpoint $job ../image && touch ../go && $2 wait $job &&
		$2 restore -d ../image && $2 wait $job && [ $(cat count) = 2 ] && exit 7' \
		"$STEP" "$dir" "$ctl" "$inner") && poll 60 has_logged ready && SCRATCH=$dir inodes_are_remade &&
		allow_step 1 && ends_with_7 || { logged_lines; return 1; }
}

# test_inodes_seen SCRIPT: SCRIPT prints the same before and after its job's files are made again.
test_inodes_seen() {
	SCRATCH=/tmp/seen.$count
	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'mkdir $1; cd $1; touch a b c; mkdir dir; echo 1 >dir/file
		rm a b c; export ctl=$2 ino=$(stat -c %i dir/file); before=$(sh -c "$3"); echo "$before"; echo ready
		for step in 2 3; do
			until [ -e $0.$step ]; do sleep 0.2; done
			[ "$before" ] && [ "$(sh -c "$3" | tee /dev/stderr)" = "$before" ]; echo "step $step: $?, 0"
		done; exit 7' "$STEP" "$SCRATCH" "$ctl" "$1") && poll 60 has_logged ready && inodes_are_remade &&
		numbers_kept 2 && poll 60 move n2 && allow_step 3 && ends_with_7 && numbers_kept 3
}

test_inodes_crash() {
	needs_disks || return
	inodes_job --protect 1s && numbers_kept 2 && is_saved && lab crash n1 && boots n1 &&
		numbers_kept 3 && inodes_end
}

numbers_tests() {
	add wide,debug "numbers: temporary files keep their inodes in a restore" test_inodes_restore
	add slow,debug "numbers: temporary files keep their inodes in a reboot" test_inodes_reboot n1 --to n2
	add slow  "numbers: temporary files of a parked job keep their inodes" test_inodes_reboot n2 --pin
	add slow  "numbers: temporary files of a protected job keep their inodes" test_inodes_crash
	add debug "numbers: a job passes them on to the jobs that it starts" test_inodes_seen \
		'for node in n1 n2; do $ctl run --to $node -- stat -c %d.%i.%.9Z dir dir/file; done'
	add debug "numbers: directory entries have the numbers that stat reports" test_inodes_seen \
		'find . -inum $ino; /usr/bin/python3 -c "import os; print([e.inode() for e in os.scandir()])"'
	add debug "numbers: a job restores another among its copies" test_inodes_nested
	add -     "numbers: a guest keeps them in its home's reboot" test_numbers_reboot n1 n2 --to n2
	add -     "numbers: a job that waits on disk keeps them" test_numbers_reboot n2 n1 --pin
	add -     "numbers: find -xdev goes on after its disk is renumbered" test_numbers_disks walk
	add -     "numbers: the tmpfs of a host is another file system" test_numbers_host_tmpfs
	add -     "numbers: dlopen tells the disks of two nodes apart" test_numbers_disks libraries
	add -     "numbers: directories of the host and the home differ" test_numbers_overlay
	add debug "numbers: find goes on in local_paths after it leaves home" test_numbers_local_paths n1 n2 n3
	add smoke,debug "numbers: closed files of local_paths keep theirs" with_local_tree check_closed_numbers n1 n2 n1
	add -     "numbers: closed files of local_paths, first seen on a remote host" with_local_tree check_closed_numbers n2 n1 saved n2
	add -     "numbers: files of local_paths that change before a restore" with_local_tree check_changed_numbers
	add -     "numbers: a move hides no change in local_paths" with_local_tree check_rewritten_ctime
	add slow  "numbers: local_paths has more directories than a job remembers" with_local_tree check_many_numbers
	add -     "numbers: an open file in local_paths outlasts thousands of others" with_local_tree check_open_number
	add -     "numbers: a job's record of local_paths ends with the job" with_local_tree check_numbers_freed
	add -     "numbers: find -samefile in local_paths" with_local_tree check_samefile
	add -     "numbers: files in the overlays of two nodes differ" test_numbers_layers
	add -     "numbers: local_paths is one device on a new home" test_numbers_new_device
	add -     "numbers: rsync copies from local_paths while it moves" test_numbers_rsync
	add -     "numbers: find goes on in local_paths after it comes home" test_numbers_local_paths n2 n1
	add -     "numbers: find goes on in local_paths after restores" test_numbers_local_paths n2 saved saved
	add -     "numbers: dlopen tells the memfds of two nodes apart" test_numbers_memfd
}
