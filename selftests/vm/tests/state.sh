# SPDX-License-Identifier: GPL-2.0
#
# State that a program could tell from a careless copy, and what "explain" knows in advance.

# exact_abroad MODES: the workload verifies its state on n2, after it has also been moved back.
exact_abroad() { start exact "$1" && goes_as_explained n2 && move n1 && move n2 && stop; }

goes_as_explained() {
	as n1 "$ctl" explain "$GPID" "$1" >"$work/said" 2>&1 &&
		grep -qx 'nothing stands in the way' "$work/said" ||
		{ grep ^stop "$work/said" || head "$work/said"; return 1; }
	[ "$(state)" = running ] && [ "$(host)" != "$1" ] && move "$1"
}

# fails_as_explained PATTERN: explain and migrate both name an obstacle on the way to n2.
fails_as_explained() {
	as n1 "$ctl" explain "$GPID" n2 >"$work/said" 2>&1
	grep -qE "^stop: .*($1)" "$work/said" ||
		{ echo "explain says: $(cat "$work/said")"; return 1; }
	as n1 "$ctl" explain "$GPID" >"$work/said" 2>&1
	grep -qE "^(stop|note): .*($1)" "$work/said" ||
		{ echo "without a node: $(cat "$work/said")"; return 1; }
	fails as n1 "$ctl" migrate "$GPID" n2 2>"$work/said" && grep -qE "$1" "$work/said" ||
		{ echo "migrate says: $(cat "$work/said")"; return 1; }
}

test_exact_as_root() { USER=root; exact_abroad "$1"; }

test_exact_restored() { start exact "$1" && keep && put_down && bring_back n1 && stop; }

# With the host's paths, a mapped file that the destination lacks is copied.
test_channels() {
	local run_options=(--fs host)

	start channels fork && move n2 && move n1 && move n2 && stop
}

test_channels_restored() { TREE=1 start channels && keep && put_down && bring_back n1 && stop; }

# does_not_move PATTERN: the migration to n2 fails for this reason, and the workload is unharmed.
does_not_move() {
	fails as n1 "$ctl" migrate "$GPID" n2 2>"$work/said" && grep -E "$1" "$work/said" && stop ||
		{ echo "not \"$1\": $(cat "$work/said")"; return 1; }
}

test_channels_refused() {
	local status=0 limit=/proc/sys/net/core/wmem_max before

	start channels mixed && does_not_move "packets and other data" || { status=1; sweep; }
	before=$(on n2 cat $limit) && on n2 sh -c "echo 150000 >$limit" || return
	start channels && does_not_move wmem_max || status=1
	on n2 sh -c "echo $before >$limit" && return $status
}

# Six workers share 24 MiB, which is offered, sent and restored once.
test_pool() {
	local said

	start exact pool=24 && said=$(as n1 "$ctl" explain "$GPID" n2) || return
	grep -qE '^size: [23][0-9](\.[0-9])?M' <<<"$said" || { echo "$said"; return 1; }
	said=$(as n1 "$ctl" migrate "$GPID" n2) || return
	note "$said"
	((${said##*=} < 32 << 20)) && move n1 && stop
}

test_pool_image() {
	start exact pool=16 && keep || return
	(($(zstd -qdc "$(here "$IMAGE")" | wc -c) < 24 << 20)) || { ls -l "$(here "$IMAGE")"; return 1; }
	put_down && bring_back n1 && stop
}

# runs_below FS PROGRAM: start the workload as the child of a shell.
runs_below() {
	GPID=$(as n1 "$ctl" run -d --fs "$1" -- \
		sh -c 'exec >"$0" 2>&1; "$@"; exit $?' "$OUT" "$2" "$STOP") && says "$OUT" ^ready
}

# A user's job has a child that is set-user-ID. Only root moves it, and only where root may run.
test_privileged_member() {
	local status=0 run=/usr/local/bin/member.$count

	on n1 sh -c 'cp "$0" "$1" && chmod 4755 "$1"' "$bin/counter" "$run" || return
	OUT=$SHARED/member.$count.out STOP=$SHARED/member.$count.stop
	runs_below "$1" "$run" && fails_as_explained "only root can move it" || return
	USER=root
	ctl n2 set allow_root off && fails_as_explained "allow_root" || status=1
	ctl n2 set allow_root on && [ $status = 0 ] && move n2 || return
	[ "$(on n2 ps -o ruid=,euid= -C "${run##*/}" | xargs)" = "65534 0" ] && stop
}

# Only the user's own tasks may enter this mount, as with sshfs.
test_privileged_with_fuse() {
	command -v bindfs >/dev/null || { echo "bindfs is not installed"; return 4; }
	step_dirs && on n1 sh -c 'modprobe fuse; mkdir $0/real $0/mount && touch $0/real/data &&
		install -m 4755 /bin/sleep $0/sleep &&
		setpriv --ruid $1 --rgid "$(id -g $1)" --clear-groups bindfs --no-allow-other -o nosuid $0/real $0/mount' \
		"$DIR" "$USER" &&
		GPID=$(as n1 "$ctl" run -d -- sh -c '$1/sleep 1000 & look() { [ -f $1/mount/data ] && echo yes; }; look $1
			until [ -e $0.1 ]; do sleep 0.2; done; look $1; kill $!; exit 0' "$STEP" "$DIR") &&
		poll 60 has_logged yes && poll 30 on n1 pgrep -u root -x sleep && USER=root move n2 && allow_step 1 &&
		ends_incomplete && poll 30 on n1 umount "$DIR/mount"
}

test_moves_with_others() { start exact itself && [ "$(host)" = n2 ] && stop; }

# The destination's answer, and a step that only the restorer takes.
test_explain_asks() {
	local status=0

	start counter && ctl n2 drain >/dev/null && fails_as_explained "does not accept" || status=1
	ctl n2 drain off >/dev/null && [ $status = 0 ] && goes_as_explained n2 && stop || return
	huge_pages 10 n1 && start huge private && fails_as_explained nr_hugepages && stop ||
		status=1
	huge_pages 0 n1 && return $status
}

# test_stressor OPTION...: stress-ng is moved while it runs, and reports success.
test_stressor() {
	local out=$SHARED/stress.$count.out

	GPID=$(as n1 "$ctl" run -d -- ${files:+prlimit --nofile=$files} \
		sh -c 'cd "${0%/*}"; exec stress-ng -v --verify -t 20 "$@" >"$0" 2>&1' \
		"$out" "$@") &&
		says "$out" 'started' && poll 15 has_worked && move n2 &&
		as n1 "$ctl" wait "$GPID" && grep -q ' successful run' "$(here "$out")" ||
		{ cat "$(here "$out")"; return 1; }
}
# With 1,024 descriptors, this stressor fills the memory of a node, also without Continuum.
test_sockpair_stressor() { files=256 test_stressor --sockpair 1; }
has_worked() { (($(field cpu_ms) >= 2000)); }

slew() { on "$1" python3 "$top/selftests/vm/guest/slew.py" "$2"; }

# The numbers are clocks.
test_on_their_way() {
	local timers=blocked=0,blocked=1,blocked=7,eager=0,eager=1,queue,wall,tick status

	slew n2 300 || return
	start events $timers,raw,silent,faults,stopped,zombies &&
		move n2 && move n1 && keep && put_down && bring_back n1 && move n2 && stop
	status=$?
	slew n2 -300 && return $status
}

# The signal is pending in the image. Which thread resumes first is a race, so run it three times.
test_main_thread() {
	local i

	start events main && as n1 "$ctl" suspend "$GPID" && as n1 "$ctl" kill -s USR1 "$GPID" &&
		keep && put_down || return
	for i in 1 2 3; do
		bring_back n1 && stop || return
	done
}

# As for a daemon that script(1) has started on another node: only the slave is still open.
test_hung_up_terminal() {
	STEP=$SHARED/step.$count
	GPID=$(as n1 "$ctl" run -d --to n2 python3 -c 'import errno, os, select, sys, time
master, slave = os.openpty()
other = os.openpty()
os.close(master)
def observe():
    poll = select.poll()
    poll.register(slave)
    try:
        os.write(slave, b"x")
    except OSError as error:
        return error.errno, os.read(slave, 1), poll.poll(0), os.isatty(slave), os.ttyname(other[1])
before = observe()
print("ready", flush=True)
while not os.path.exists(sys.argv[1] + ".1"):
    time.sleep(0.2)
sys.exit(7 if before[0] == errno.EIO and observe() == before else f"{before} {observe()}")' "$STEP") &&
		becomes 60 ready logged_lines && move n3 && move n1 && move n2 && allow_step 1 && ends_with_7
}

# The job's own terminal has lines that no newline ends, and one with a NUL.
test_unread_lines() {
	as n1 python3 "$top/selftests/vm/guest/unread_lines.py" "$ctl" n2 n1 n2
}

test_much_input() { as n1 python3 "$top/selftests/vm/guest/much_input.py" "$ctl" n2; }
test_background_read() { as n1 python3 "$top/selftests/vm/guest/background_read.py" "${ctl%/*}/continuum-sh" "$@"; }

test_overdue() { start events overdue=20 && move n2 && move n1 && stop; }

test_parent_death() { travels events doomed; }

# Each suspension has an even chance to interrupt the call.
test_allocating() {
	start corners allocating || return
	for _ in {1..10}; do ctl n1 suspend "$GPID" && ctl n1 resume "$GPID" || break; done
	stop
}

state_tests() {
	local unread=urgent,typed,inherited,execed,booted

	add gate             "state: removed files, epoll, timerfd, netlink, filters" \
		exact_abroad mapping,removed,closed,timer,netlink,filter
	add -                "state: the same in a checkpoint" \
		test_exact_restored mapping,removed,closed,timer,netlink,$unread
	add debug            "state: unread input, children" exact_abroad $unread
	add -                "state: unread lines of the job's terminal" test_unread_lines
	add debug            "state: more unread input than the job's terminal holds" test_much_input
	add -                "state: a read of the caller's terminal waits for the foreground" test_background_read n2
	add -                "state: such a read waits at home too" test_background_read home
	add -                "state: such a read waits even if it does not block" test_background_read n2 polls
	add -                "state: such a read does not wait in another session" test_background_read home daemon
	add -                "state: a terminal that is hung up" test_hung_up_terminal
	add debug            "state: channels" test_channels
	add -                "state: channels in a checkpoint" test_channels_restored
	add -                "state: channels that cannot be copied" test_channels_refused
	add -                "state: the holder of a flock" exact_abroad locked
	add debug            "state: other users, a terminal's owner" test_exact_as_root users,pty
	add -                "state: a privileged member" test_privileged_member home
	add -                "state: a privileged member and its user's FUSE mount" test_privileged_with_fuse
	add -                "state: a privileged member with --fs host" test_privileged_member host
	add slow             "state: thousands of descriptors" test_exact_as_root many=1100
	add debug            "state: a pool of workers" test_pool
	add -                "state: a pool of workers in a checkpoint" test_pool_image
	add debug            "state: a thread of a child moves the job" test_moves_with_others
	add -                "state: explain asks the destination" test_explain_asks
	add debug            "state: events on their way" test_on_their_way
	add -                "state: events that fall due during a stop" test_overdue
	add -                "state: events for the main thread" test_main_thread
	add -                "state: events that a restore would cause" test_parent_death
	add debug            "state: a handler runs before a wait restarts" travels corners masked
	add -                "state: fallocate on a tmpfs" test_allocating
	add -                "state: execute-only memory" travels corners execute_only
	add slow             "state: stress-ng timerfd" test_stressor --timerfd 1
	add slow             "state: stress-ng sockpair" test_sockpair_stressor
}
