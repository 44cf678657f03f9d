# SPDX-License-Identifier: GPL-2.0
#
# Packages are upgraded while jobs use their files, and not on all nodes at once.

# test_packages TEST [local]: each node has its own /opt, which may be one of local_paths.
test_packages() {
	local status=0 n

	for n in n1 n2; do on $n mount -t tmpfs -o mode=755 none /opt || return; done
	[ $# = 1 ] || edit_configuration 's|^ *local_paths.*|& /opt|' n1 n2 || return
	STEP=$SHARED/step.$count
	"packages_$1" || { status=1; logged_lines; }
	edit_configuration '/^ *local_paths/s| /opt$||' n1 n2 && on n1 umount -l /opt &&
		on n2 umount -l /opt && return $status
}

# installs FILE NODE...: replace /opt/file with a copy of FILE, as dpkg does.
installs() {
	local n

	for n in "${@:2}"; do
		on "$n" sh -c 'cp -pL "$0" /opt/new && mv /opt/new /opt/file' "$1" || return
	done
}

# packages_job SHELL FIRST LAST [OPTION...]: a job that runs the commands FIRST, and LAST at step 2.
packages_job() {
	GPID=$(as n1 "$ctl" run -d "${@:4}" -- "$1" -c "$2"'; echo ready
		until [ -e "$0.2" ]; do sleep 0.5; done; '"$3 && exit 7" "$STEP") && poll 60 has_logged ready
}

packages_reader() { packages_job bash 'exec 3</opt/file' 'cmp - /bin/true <&3' "$@"; }
packages_ends() { allow_step 2 && ends_with_7; }

# Each job is a reason why the other's removed file is open elsewhere.
packages_readers() {
	local first

	installs /bin/true n1 n2 && packages_reader --to n2 && first=$GPID && packages_reader --to n2 &&
		installs /bin/false n2 && move n1 && packages_ends && GPID=$first ends_with_7
}

packages_parked() {
	local first

	installs /bin/true n1 && packages_reader --pin && first=$GPID && packages_reader --pin &&
		installs /bin/false n1 && home_restarts && packages_ends && GPID=$first ends_with_7
}

packages_unpacked() {
	installs /bin/true n1 && on n1 cp /bin/cat /opt/next && packages_reader && keep && put_down &&
		on n1 mv /opt/next /opt/file && as n1 "$ctl" restore -d --keep-output "$IMAGE" && packages_ends
}

packages_last_host() {
	installs /bin/true n1 n2 && packages_reader --to n2 && installs /bin/cat n1 && move n1 &&
		packages_ends
}

# The shell maps its host's copy, and its child the next version through the view.
packages_two_versions() {
	installs /bin/dash n1 n2 && packages_job /opt/file : \
		'/opt/file -c "echo both; until [ -e $0.3 ]; do sleep 0.5; done; [[ bash ]]"' &&
		move n2 && installs /bin/bash n1 && allow_step 2 && poll 60 has_logged both && keep &&
		put_down && as n1 "$ctl" restore -d "$IMAGE" && allow_step 3 && ends_with_7
}

# The restart of n2's daemon begins a new chain after the upgrade.
packages_protected() {
	installs /bin/dash n1 n2 && packages_job /opt/file : : --protect 1s && move n2 &&
		kill_daemon n2 && installs /bin/false n1 && ctl n2 up && is_saved && is_saved &&
		loses n2 && as n1 "$ctl" recover "$GPID" && regains n2 && packages_ends
}

# packages_itself COMMAND: the shell and its subshell still have their own program after COMMAND.
packages_itself() {
	local same='read -r me _ </proc/self/stat && cmp /proc/$me/exe /bin/dash && /proc/$me/exe -c :'

	installs /bin/dash n1 n2 &&
		packages_job /opt/file "(until [ -e \$0.2 ]; do sleep 0.5; done; $same) & :" \
			"$same && wait \$!" && eval "$1" && packages_ends
}

packages_restores() { as n1 "$ctl" restore -d "$IMAGE"; }
packages_on_host() { packages_itself 'move n2 && installs /bin/false n2 && move n1 && move n2'; }
packages_away() { packages_itself 'move n2 && installs /bin/false n1 && move n3 && move n1'; }
packages_at_home() { packages_itself 'installs /bin/false n1 && move n2 && move n1'; }
packages_before() { packages_itself 'installs /bin/false n1 && keep && put_down && packages_restores'; }
packages_after() { packages_itself 'keep && put_down && installs /bin/false n1 && packages_restores && move n2'; }

packages_saved_reader() {
	installs /bin/true n1 &&
		packages_job bash 'exec 3</opt/file' '! echo x >/dev/fd/3 && cmp - /bin/true <&3' &&
		keep && put_down && installs /bin/cat n1 && packages_restores && packages_ends
}

packages_protected_reader() {
	installs /bin/true n1 n2 && packages_reader --protect 1s --to n2 && installs /bin/cat n1 &&
		is_saved && loses n2 && as n1 "$ctl" recover "$GPID" && regains n2 && packages_ends
}

# packages_dropped COMMAND: after COMMAND, a parent and its child drop the pages of a replaced
# library. One mapping has a changed page.
packages_dropped() {
	installs /bin/dash n1 n2 && GPID=$(as n1 "$ctl" run -d --to n2 -- python3 -Suc "import mmap, os, time
fd, data = os.open('/opt/file', 0), open('/bin/dash', 'rb').read()
text, changed = (mmap.mmap(fd, 0, mmap.MAP_PRIVATE, prot) for prot in (5, 3)); os.closerange(3, 9)
changed[0] = 1; child = os.fork(); child and print('ready')
while not os.path.exists('$STEP.2'): time.sleep(.2)
assert changed[0] == 1 and changed[1:] == data[1:]
for m in text, changed: m.madvise(mmap.MADV_DONTNEED); assert m[:] == data
os._exit(os.wait()[1] >> 8 if child else 7)") && poll 60 has_logged ready &&
		installs /bin/false n1 n2 && eval "$1" && packages_ends
}

packages_dropped_moved() { packages_dropped 'move n1 && move n2'; }
packages_dropped_saved() { packages_dropped 'keep && put_down && packages_restores'; }

# Both nodes have the same library of the user. A change to the host's is none of the job's business.
packages_own_library() {
	installs /bin/dash n1 n2 && on n1 chown "$USER" /opt/file && on n2 chown "$USER" /opt/file &&
		GPID=$(as n1 "$ctl" run -d -- python3 -Suc "import mmap, os, time
text = mmap.mmap(os.open('/opt/file', 0), 0, mmap.MAP_PRIVATE, 5); os.closerange(3, 9); print('ready')
while not os.path.exists('$STEP.2'): time.sleep(.2)
os._exit(7 if text[:] == open('/bin/dash', 'rb').read() else 1)") && poll 60 has_logged ready &&
		move n2 && as n2 cp /bin/bash /opt/file && packages_ends
}

# The same in local_paths. The job needs no home for it, and so could get another one.
packages_local_library() {
	installs /bin/dash n1 n2 && on n1 chown "$USER" /opt/file && on n2 chown "$USER" /opt/file &&
		GPID=$(as n1 "$ctl" run -d -- python3 -Suc "import mmap, os, time
text = mmap.mmap(os.open('/opt/file', 0), 0, mmap.MAP_PRIVATE, 5); os.closerange(3, 9); print('ready')
time.sleep(999)") && poll 60 has_logged ready && move n2 &&
		on n2 grep ' /opt/file$' "/proc/$(field pid n2)/maps" && put_down
}

# The text is only a small part of the file.
packages_large_program() {
	on n1 sh -c 'cp /bin/dash /opt/file && truncate -s 20M /opt/file' &&
		packages_job /opt/file : 'cmp -n 99999 /proc/$$/exe /bin/dash' --fs host && move n2 && packages_ends
}

# The new continuumctl cannot work with the loaded module.
packages_restarts_upgraded() {
	local status=0

	on n1 sh -c 'cp -p "$0" "$0.old" && cp /bin/false "$0.new" && mv "$0.new" "$0"' "$ctl" &&
		home_stops || status=1
	on n1 mv "$ctl.old" "$ctl" && ctl n1 up && all_alive && return $status
}

packages_own() { home_parks packages_restarts_upgraded; }

packages_tests() {
	add debug "packages: two guests read a replaced file" test_packages readers local
	add -     "packages: two jobs with a replaced file wait on disk" test_packages parked
	add debug "packages: a job leaves the last host that has its open file" test_packages last_host local
	add -     "packages: a checkpoint has two versions of a program" test_packages two_versions
	add -     "packages: a protected job outlives an upgrade of its home" test_packages protected
	add -     "packages: the program of a guest is replaced at home" test_packages away
	add -     "packages: a user's library is overwritten on the host" test_packages own_library
	add -     "packages: a user's library in local_paths is the host's" test_packages local_library local
	add -     "packages: a large program that the host lacks" test_packages large_program
	add debug "packages: the program is replaced on its host" test_packages on_host
	add -     "packages: the program is replaced at home" test_packages at_home
	add -     "packages: the program is replaced before a checkpoint" test_packages before
	add -     "packages: the program is replaced after a checkpoint" test_packages after
	add -     "packages: an open file is replaced after a checkpoint" test_packages saved_reader
	add -     "packages: the next version is unpacked before a checkpoint" test_packages unpacked
	add -     "packages: the home replaces a protected guest's open file" test_packages protected_reader local
	add debug "packages: the pages of a replaced library are dropped after a move" test_packages dropped_moved local
	add debug "packages: the pages of a replaced library are dropped after a restore" test_packages dropped_saved
	add -     "packages: Continuum is upgraded before the stop" test_packages own
}
