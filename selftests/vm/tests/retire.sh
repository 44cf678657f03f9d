# SPDX-License-Identifier: GPL-2.0
# shellcheck shell=bash
#
# A job gets another home. n1 is retired, so the commands run on the other nodes.

# The job numbers lines in its log. For each SIGUSR2 it writes what it sees to a shared file, and
# SIGUSR1 ends it with status 7.
retire_script='trap "done=1" USR1; trap "ask=1" USR2; echo ready >"$0"; n=0
until [ "$done" ]; do
	echo "line $((n += 1))"; sleep 0.3
	[ "$ask" ] || continue
	ask=
	{ uname -n; echo $$; cat /etc/retire-mark; [ -z "$1" ] || cat "$1"; } >"$0.new" 2>&1
	mv "$0.new" "$0"
done
echo "line end $n"; exit 7'

# retire_job [PATH] [OPTION...]: start that job on n1. It also reads PATH when asked.
retire_job() {
	OUT=$SHARED/retire.$count.$RANDOM
	on n1 sh -c 'echo first-home >/etc/retire-mark' &&
		GPID=$(as n1 "$ctl" run -d "${@:2}" -- sh -c "$retire_script" "$OUT" "${1:-}") &&
		says "$OUT" ^ready
}

# retire_sees NODE: print what the job sees.
retire_sees() {
	rm "$(here "$OUT")" && as "$1" "$ctl" kill -s USR2 "$GPID" && says "$OUT" . && cat "$(here "$OUT")"
}

retire_same() {
	local now

	now=$(retire_sees "$1") && [ "$now" = "$2" ] || { printf 'it sees:\n%s\nand not:\n%s\n' "$now" "$2"; return 1; }
}

retire_move() {
	as "$1" "$ctl" migrate "$GPID" "$2" >/dev/null && [ "$(host "$1")" = "$2" ] ||
		{ echo "$GPID has not moved to $2"; return 1; }
}

retire_home_is() { [ "$(field home "$1")" = "$2" ]; }
retire_logs() { as "$1" "$ctl" logs "$GPID"; }
retire_beyond() { (($(retire_logs "$1" 2>/dev/null | wc -l) > $2)); }
retire_advances() { poll 60 retire_beyond "$1" $(($(retire_logs "$1" 2>/dev/null | wc -l) + 1)); }
retire_ends() { as "$1" "$ctl" kill -s USR1 "$GPID" && home_status 7 "$1"; }

# retired COMMAND...: whatever COMMAND does, n1 accepts jobs afterwards.
retired() {
	local n status=0

	needs_disks || return
	"$@" || status=$?
	[ $status = 0 ] || for n in "${NODES[@]}"; do
		LIMIT=10 on "$n" sh -c 'tail -n 6 /var/log/continuum/continuumd.log; dmesg | grep "continuum: process" | tail -n 6
			timeout 2 "$0" events -s 0 | tail -n 12' "$ctl"
	done
	LIMIT=20 on n1 true || boots n1
	on n1 test -e /sys/module/continuum || { goes_up n1 && all_alive; }
	ctl n1 drain off && on n1 rm -f /etc/retire-mark && return $status
}

retire_missed() { has_missed_input && ctl n1 drain --retire && allow_step 3 && ends_incomplete n2; }

# The only other node could not fetch the log.
retire_unreachable() {
	local status=0

	retire_job && move n2 && on n3 ip rule add to 10.77.0.1 ipproto tcp blackhole || return
	fails ctl n1 drain --retire && retire_home_is n2 n1 || status=1
	on n3 ip rule del blackhole && all_alive && retire_ends n2 && return $status
}

# The job keeps its GPID, its log, its names and its /etc, on its host and on its new home. Neither
# shows it their own /local. The exit record of an earlier job moves too.
retire_moves() {
	local ended seen n path=/local/retire.$count

	for n in "${NODES[@]}"; do on "$n" sh -c "echo $n >$path" || return; done
	retire_job && retire_ends n1 && ended=$GPID && retire_job "$path" && move n2 || return
	ctl n1 drain --retire --check && retire_home_is n2 n1 || return
	ctl n1 drain --retire | grep "^$GPID .* has its home on n3" && ctl n1 down || return
	retire_home_is n2 n3 && retire_advances n2 && seen=$(retire_sees n2) || return
	[[ $seen == n1$'\n'*$'\nfirst-home\n'*'Transport endpoint is not connected' ]] ||
		{ echo "it sees: $seen"; return 1; }
	retire_move n2 n3 && retire_same n2 "$seen" && retire_advances n2 &&
		retire_move n3 n2 && retire_same n3 "$seen" &&
		as n3 "$ctl" checkpoint "$GPID" "$SHARED/retire.$count.image" &&
		GPID=$ended home_status 7 n2 && GPID=$ended retire_logs n2 | lines_whole || return
	# The old home is a host like any other when it is back.
	goes_up n1 && all_alive && poll 30 retire_home_is n1 n3 && retire_move n1 n1 &&
		retire_same n1 "$seen" && retire_ends n1 || return
	for n in "${NODES[@]}"; do retire_logs "$n" | lines_whole || return; done
}

# Each of these jobs needs n1, and goes on unharmed.
retire_refuses() {
	local open closed front

	open=$(as n1 "$ctl" run -d -- sh -c 'exec 3>"$0"; exec sleep 1000' "/local/open.$count") &&
		closed=$(as n1 "$ctl" run -d -- sh -c ': >"$0"; exec sleep 1000' "/local/closed.$count") &&
		poll 30 on n1 test -e "/local/closed.$count" || return
	as n1 "$ctl" run -- sh -c 'echo ready >"$0"; exec sleep 1000' "$SHARED/front.$count" >/dev/null 2>&1 &
	says "$SHARED/front.$count" ^ready || return
	front=$(ctl n1 ps | awk 'NR > 1 { print $1 }' | grep -vxF -e "$open" -e "$closed")
	fails ctl n1 drain --retire >"$work/said" 2>&1 &&
		grep "^$open .*needs this node: it has opened /local/open.$count" "$work/said" &&
		grep "^$closed .*needs this node: it has used files on its home's own disk" "$work/said" &&
		grep "^$front .*needs this node: the command that started it" "$work/said" &&
		fails ctl n1 drain --retire --force -j >"$work/said" &&
		GPID=$open retire_home_is n2 n1 && ! GPID=$closed retire_home_is n2 n1 ||
		{ cat "$work/said"; return 1; }
	as n1 "$ctl" kill "$open" "$closed" "$front" || return
	for GPID in "$open" "$closed" "$front"; do home_status 143 || return; done
	wait
}

# The first job has used n1's 127.0.0.1, and reaches nothing of another machine afterwards. The
# second has written to a file that is only named like a log.
retire_loopback() {
	local out=$SHARED/loopback.$count local_job named

	local_job=$(as n1 "$ctl" run -d -- bash -c 'try() { for to in tcp/127.0.0.1/9 udp/::1/9; do
			(: </dev/$to) 2>&1 | grep -cm1 "Network is unreachable"; done; }
		try >"$0"; until [ -e "$0.go" ]; do sleep 0.2; done; try >"$0.new"
		python3 -IBc "from socket import *; socket(type=SOCK_DGRAM).sendto(b\"x\", (\"127.0.0.1\", 9))" 2>&1 |
			grep -c "Network is unreachable" >>"$0.new"
		ipcmk -Q 2>&1 | grep -c "not connected" >>"$0.new"; exit 7' "$out") &&
		named=$(as n1 sh -c '"$0" run -d -- sh -c "exec sleep 1000 2>/dev/null" 2>>/local/.start-1-1' "$ctl") &&
		says "$out" 0 && fails ctl n1 drain --retire >"$work/said" 2>&1 &&
		grep "^$local_job .*needs this node: it has used a service on its home's 127.0.0.1" "$work/said" &&
		grep "^$named .*needs this node: it has used files on its home's own disk" "$work/said" &&
		as n1 "$ctl" kill "$named" && ctl n1 drain --retire --force || { cat "$work/said"; return 1; }
	touch "$(here "$out.go")" && GPID=$local_job home_status 7 n2 &&
		[ "$(tr -d '\n' <"$(here "$out.new")")" = 1111 ] || { cat "$(here "$out.new")"; return 1; }
}

# n1 is gone for good. The new home crashes, and later reboots with the job on it and nowhere to go.
retire_reboots() {
	local seen bare

	needs_disks || return
	retire_job "" --fs host --to n2 && bare=$GPID &&
		retire_job && seen=$(retire_sees n1) && move n2 && ctl n1 drain --retire && lab crash n1 &&
		lab crash n3 && lab boot n3 && WATCH=n2 alive_again n3 || return
	poll 60 retire_home_is n3 n3 && retire_advances n3 && retire_same n3 "$seen" || return
	GPID=$bare retire_move n3 n3 && retire_move n3 n3 && ctl n2 set accept off &&
		lab reboot n3 && WATCH=n2 alive_again n3 && ctl n2 set accept on || return
	retire_advances n2 && retire_same n2 "$seen" && retire_move n2 n2 && boots n1 && booted n3 || return
	for GPID in "$GPID" "$bare"; do
		retire_home_is n1 n3 && retire_ends n1 && retire_logs n1 | lines_whole || return
	done
}

# At the checkpoint, the shell has its log only under other descriptors.
retire_redirected() {
	local STEP=$SHARED/step.$count

	protected --to n2 -- sh -c 'echo 1; until [ -e "$0.1" ]; do sleep 0.2; done >/dev/null 2>&1
		echo 2; exit 7' "$STEP" && becomes 60 1 logged_lines && is_saved && ctl n1 drain --retire &&
		is_saved && lab crash n2 && boots n2 && protect_is "n3 running" && allow_step 1 &&
		home_status 7 && becomes 10 '1 2' logged_lines
}

# The program is on a shared file system, but its libraries are not.
retire_needs_libraries() {
	edit_configuration 's|^ *local_paths|#&|' n1 &&
		as n1 sh -c 'cd "$1" && cp /bin/true . && exec "$0" run -d --protect 1h -- ./true' "$ctl" "$SHARED" 2>&1 |
		grep 'local_paths = /usr'
	local status=$?
	edit_configuration 's|^#\( *local_paths\)|\1|' n1 && return $status
}

# A protected job is restarted by its new home, with the files of the first.
retire_protected() {
	local seen

	as n1 sh -c 'cd /local && exec "$0" run -d --protect 1h -- true' "$ctl" 2>&1 |
		grep 'needs the disk of its home n1 (/local)' &&
		retire_job "" --protect 1s 2>"$work/said" && [ ! -s "$work/said" ] &&
		seen=$(retire_sees n1) && move n2 && is_saved && ctl n1 drain --retire && is_saved &&
		lab crash n2 && boots n2 && protect_is "n3 running" && retire_same n1 "$seen" &&
		retire_ends n1 && retire_logs n1 | lines_whole
}

# A user has got the GPID of another's log, as by restoring an edited checkpoint.
retire_foreign_log() {
	retire_job && retire_ends n1 &&
		on n1 sh -c 'chown root "$0" && echo secret >"$0"' "/var/log/continuum/$GPID" &&
		ctl n1 drain --retire && ! retire_home_is n2 n1 || return
	! on n2 grep -rs secret /var/log/continuum && ! on n3 grep -rs secret /var/log/continuum
}

# The user has a directory in /etc, and keeps exchanging its files with links to a closed directory.
retire_swapped_links() {
	local i status=0 swap='import ctypes, os
libc = ctypes.CDLL(None); os.chdir("/etc/users")
for i in range(100): open(f"a{i}", "w").close(); os.symlink("/etc/closed/file", f"b{i}")
print("ready", flush=True)
while True: [libc.renameat2(-100, b"a%d" % i, -100, b"b%d" % i, 2) for i in range(100)]'

	on n1 sh -c 'install -d -o "$0" /etc/users; install -d -m 700 /etc/closed
		echo roots-secret >/etc/closed/file' "$USER" && retire_job && move n2 || return
	as n1 python3 -c "$swap" >"$work/swaps" &
	poll 60 grep -q ready "$work/swaps" || status=1
	for i in {1..5}; do
		sleep 2; ctl n1 drain --retire --check >/dev/null && on n2 sh -c 'cd /var/lib/continuum/estates &&
			grep -qa /etc/users/a1 copy-* && ! grep -a -c roots-secret copy-*' || status=1
	done
	as n1 pkill -x python3; wait
	on n1 rm -r /etc/users /etc/closed && retire_ends n1 && return $status
}

# The host cannot record the change. The job keeps its home until it can.
retire_unwritable() {
	local owed=/var/lib/continuum/owed status=0

	retire_job && move n2 && on n2 sh -c 'mkdir -p "$0" && mount -t tmpfs -o ro none "$0"' $owed || return
	fails ctl n1 drain --retire >"$work/said" 2>&1 && grep "$owed on n2: Read-only" "$work/said" &&
		retire_home_is n2 n1 && retire_advances n1 || { cat "$work/said"; status=1; }
	on n2 umount $owed && ctl n1 drain --retire && retire_home_is n2 n3 && retire_ends n2 && return $status
}

retire_ended_stays() {
	local status=0

	retire_job && retire_ends n1 && ctl n2 set accept off && ctl n3 set accept off &&
		poll 60 sees_no_room n1 || return
	says_and_fails 'keeps its exit record here' ctl n1 drain --retire --check &&
		says_and_fails 'keeps its exit record here' ctl n1 drain --retire || status=1
	ctl n2 set accept on && ctl n3 set accept on && return $status
}

# The new home has no room for the log. The second attempt finds the job with that home already.
retire_without_room() {
	local status=0

	GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'seq 200000; echo ready; exec sleep 1000') &&
		poll 60 has_logged ready && on n3 mount -t tmpfs -o size=256k,mode=711 none /var/log/continuum || return
	fails ctl n1 drain --retire && says_and_fails 'has not taken it yet' ctl n1 drain --retire || status=1
	on n3 umount -l /var/log/continuum && poll 120 ctl n1 drain --retire && put_down && return $status
}

# The user has made the logs of two jobs sparse. Neither takes room on the new home.
retire_sparse_logs() {
	local size n jobs=()

	for size in 30M 1T; do
		retire_job && retire_ends n1 && as n1 truncate -s $size "/var/log/continuum/$GPID" &&
			jobs+=("$GPID") || return
	done
	ctl n1 drain --retire && [ "$(GPID=${jobs[0]} retire_logs n2 | wc -c)" = $((30 << 20)) ] || return
	for n in n2 n3; do (($(on $n du -sm /var/log/continuum | cut -f1) < 20)) || return; done
	for n in "${NODES[@]}"; do on "$n" rm -f "/var/log/continuum/${jobs[1]}"; done
}

# One log has a block in each 256 KiB. The other grows faster than anyone could copy it.
retire_hostile_logs() {
	local striped n status=0

	retire_job && retire_ends n1 && striped=$GPID && as n1 perl -e 'open LOG, "+<", shift or die;
		sysseek LOG, $_ << 18, 0 and syswrite LOG, "x" for 1 .. 200' "/var/log/continuum/$GPID" &&
		retire_job && retire_ends n1 || return
	as n1 perl -e 'open LOG, "+<", shift or die; $n = -s LOG; 1 while truncate LOG, ++$n' \
		"/var/log/continuum/$GPID" &
	LIMIT=$((90 * SLOW)) ctl n1 drain --retire || status=1
	on n1 pkill -u "$USER" -x perl
	wait $!
	for n in n2 n3; do (($(on $n du -sm /var/log/continuum | cut -f1) < 20)) || return; done
	[ "$(GPID=$striped retire_logs n2 | tr -dc x | wc -c)" = 200 ] && return $status
}

retire_held_exit() {
	local status=0

	home_job n2 && ctl n1 down || return
	as n2 "$ctl" kill -s USR1 "$GPID" && poll 60 home_lacks n2 &&
		fails ctl n2 drain --retire --check >"$work/said" 2>&1 &&
		grep "^$GPID .*has not taken its exit status" "$work/said" || status=1
	goes_up n1 && all_alive && home_status 7 && poll 60 ctl n2 drain --retire --check && return $status
}

# What the inner job writes to the new home's tmpfs counts against the limits of its deputy.
retire_limits_deputy() {
	local inner

	OUT=$SHARED/retire.$count.$RANDOM
	GPID=$(as n1 "$ctl" run -d --fs host --to n2 -- sh -c 'until [ -e "$1.go" ]; do sleep 0.3; done
		"$0" run -d --fs host --to n2 sleep 600 >"$1" && exit 7' "$ctl" "$OUT") &&
		ctl n1 drain --retire | grep "^$GPID .* has its home on n3" && touch "$(here "$OUT").go" &&
		home_status 7 n3 && inner=$(cat "$(here "$OUT")") || return
	on n3 sh -c 'cat "/proc/$(pgrep -nf "^continuumd --deputy")/cgroup"' >"$work/said"
	as n3 "$ctl" kill -s KILL "$inner" && grep /continuum-files- "$work/said" || { cat "$work/said"; return 1; }
}

# Each script fails to use the former home, and exits with 0. Every second one runs on the new home.
retire_lost_result() {
	local STEP=$SHARED/lost.$count call jobs=() i

	for call in 'echo result >/local/result' 'cp /etc/passwd /local' 'cat /local/lib1.sorted | wc' \
		'seq 9 | tac | wc' '[ -e /local/robin/option ]' ': >/dev/shm/result' 'cat /var/lib/input'; do
		GPID=$(as n1 "$ctl" run -d -- sh -c 'echo ready; until [ -e "$0.1" ]; do sleep 1; done
			(eval "$1"); true' "$STEP" "$call") && poll 60 has_logged ready && move n2 && jobs+=("$GPID") || return
	done
	ctl n1 drain --retire || return
	for i in 1 3 5; do GPID=${jobs[i]} retire_move n2 n3 || return; done
	allow_step 1
	for GPID in "${jobs[@]}"; do ends_incomplete n2 || return; done
}

# These programs only look for settings and libraries on the former home. The log is no tie.
retire_probes() {
	local STEP=$SHARED/probe.$count jobs=()

	for _ in 1 2; do
		GPID=$(as n1 env HOME=/local OLDPWD=/local/old LD_LIBRARY_PATH=/local/libs/ "$ctl" run -d -- bash -ec '
			: >/dev/stderr; echo ready >>/dev/stderr; until [ -e "$0.1" ]; do sleep 1; done
			git check-ref-format --branch main; git config -l; bash -c :; python3 -c "import json"; perl -e 1
			echo done >>/dev/stderr' "$STEP") && poll 60 has_logged ready && move n2 && jobs+=("$GPID") || return
	done
	ctl n1 drain --retire && retire_move n2 n3 && allow_step 1 || return
	for GPID in "${jobs[@]}"; do
		home_status 0 n2 && retire_logs n2 | grep -x 'done' || { retire_logs n2; return 1; }
	done
}

# The user has settings for git only, and a program in ~/.local/bin. The jobs have not used them yet.
retire_lost_settings() {
	local STEP=$SHARED/settings.$count home=/home/settings.$count call jobs=() i

	on n1 sh -c 'mkdir -p "$0/.local/bin" "$0/bin" "$0/.config/git" "$0/.cache/pip" && echo "[user]" >"$0/.gitconfig" &&
		ln -s /bin/true "$0/.local/bin/seq" && ln -s /bin/true "$0/bin/tool" && chown -R "$1" "$0" && chmod 700 "$0"' "$home" "$USER" || return
	for call in 'java -Xint -Xmx32m -version; python3 -c "import json"; cat ~/.cache/pip/x ~/.config/other/x; PATH=~/.local/bin:$PATH; tr a b </dev/null' \
		'git config -l' 'cat ~/.config/git/config' 'PATH=~/.local/bin:$PATH; seq 1' 'cat /local/data/.secret' /local/data/tool \
		'cat /../local/data/.secret ~/.config/../../../local/data' '[ -x ~/bin/tool ]'; do
		GPID=$(as n1 env HOME="$home" "$ctl" run -d -- sh -c 'echo ready; until [ -e "$0.1" ]; do sleep 1; done
			(eval "$1"); true' "$STEP" "$call") && poll 60 has_logged ready && move n2 && jobs+=("$GPID") || return
	done
	ctl n1 drain --retire && on n1 rm -r "$home" || return
	for i in 1 3 6; do GPID=${jobs[i]} retire_move n2 n3 || return; done
	allow_step 1 && GPID=${jobs[0]} home_status 0 n2 || return
	for GPID in "${jobs[@]:1}"; do ends_incomplete n2 || return; done
}

# The first directory of PATH is on the former home, like ~/.local/bin.
retire_searches_path() {
	local STEP=$SHARED/path.$count

	GPID=$(as n1 "$ctl" run -d -- sh -c 'echo ready; until [ -e "$0.1" ]; do sleep 1; done
		PATH=/local/bin:/usr/bin; env timeout 60 echo found' "$STEP") && poll 60 has_logged ready &&
		move n2 && ctl n1 drain --retire && allow_step 1 && home_status 0 n2 && retire_logs n2 | grep found
}

# Each job would find the "seq" or zlib of /usr instead of that on its former home. The first has
# only started with a PATH that leads to an empty and to a missing directory.
retire_lost_programs() {
	local STEP=$SHARED/programs.$count tree=/opt/tree.$count call jobs=() i

	on n1 sh -c 'mkdir -p "$0/bin" "$0/lib" "$0/empty" && ln -s /bin/true "$0/bin/seq" &&
		cp -L /usr/lib/x86_64-linux-gnu/libz.so.1 "$0/lib"' "$tree" || return
	for call in 'seq 1; env seq 1; bash -c "seq 1"; [ -e /opt/none/file ]' "PATH=$tree/bin:\$PATH; seq 1" \
		"env PATH=$tree/bin:/usr/bin seq 1" "LD_LIBRARY_PATH=$tree/lib python3 -c pass" '[ -d ~ ]'; do
		GPID=$(as n1 env HOME=/local PATH="$tree/empty:$tree/missing/bin:/usr/bin" LD_LIBRARY_PATH="$tree/empty" \
			"$ctl" run -d -- sh -c 'echo ready; until [ -e "$0.1" ]; do sleep 1; done
			(eval "$1"); true' "$STEP" "$call") && poll 60 has_logged ready && move n2 && jobs+=("$GPID") || return
	done
	ctl n1 drain --retire && on n1 rm -r "$tree" || return
	for i in 1 3; do GPID=${jobs[i]} retire_move n2 n3 || return; done
	allow_step 1 && GPID=${jobs[0]} home_status 0 n2 || return
	for GPID in "${jobs[@]:1}"; do ends_incomplete n2 || return; done
	GPID=${jobs[2]} retire_logs n2 | grep -x 1
}

# An earlier job has started with the directories that this one adds to its PATH. They were missing then.
retire_known_path() {
	local STEP=$SHARED/known.$count tree=${1:-/opt}/tree.$count

	as n1 env PATH="$tree/bin:$tree:/usr/bin" "$ctl" run -d /bin/true &&
		on n1 sh -c 'mkdir -p "$0/bin" && cd "$0/bin" && touch $(seq 1500) ../README' "$tree" &&
		GPID=$(as n1 "$ctl" run -d -- sh -c 'echo ready; until [ -e "$0.1" ]; do sleep 1; done
			PATH=$1/bin:$1:$PATH; seq 1' "$STEP" "$tree") && poll 60 has_logged ready && move n2 &&
		ctl n1 drain --retire && on n1 rm -r "$tree" && allow_step 1 && home_status 0 n2
}

# A search on a new home would find the other "seq".
retire_own_programs() {
	local bin=/local/bin.$count

	as n1 sh -c 'mkdir "$0" && ln -s /bin/true "$0/seq"' "$bin" &&
		GPID=$(as n1 env PATH="$bin:/usr/bin" "$ctl" run -d --protect 1h /bin/sleep 900 2>"$work/said") &&
		grep "needs the disk of its home n1 ($bin).* out of PATH" "$work/said" &&
		fails ctl n1 drain --retire --check >"$work/said" && grep "^$GPID .*needs this node.* PATH" "$work/said" &&
		as n1 "$ctl" kill -s KILL "$GPID" && home_status 137
}

retire_tests() {
	add -     "retire: a job needs the programs in its PATH" retired retire_own_programs
	add -     "retire: a search of PATH goes past the former home" retired retire_searches_path
	add -     "retire: a job that misses a program or library says so" retired retire_lost_programs
	add slow  "retire: a search of a large directory is no loss" retired retire_known_path
	add slow  "retire: a known search path lies below /tmp" retired retire_known_path /tmp
	add slow  "retire: holes in a log take no room" retired retire_sparse_logs
	add slow  "retire: a log with stripes, and one that keeps growing" retired retire_hostile_logs
	add slow  "retire: the node holds an exit for a home that is down" retired retire_held_exit
	add -     "retire: a host that cannot write its disk changes nothing" retired retire_unwritable
	add -     "retire: an exit record that cannot move makes it fail" retired retire_ended_stays
	add slow  "retire: a second attempt waits for the log too" retired retire_without_room
	add -     "retire: the copy of /etc follows no link of a user" retire_swapped_links
	add - "retire: a job keeps its log, names and files" retired retire_moves
	add -     "retire: drain names the jobs that need this node" retired retire_refuses
	add -     "retire: 127.0.0.1 is never another machine" retired retire_loopback
	add -     "retire: the log of another user stays" retired retire_foreign_log
	add -     "retire: the new home's limits hold for an inner job's deputy" \
		retired configured n3 'job_memory_max = 200M' retire_limits_deputy
	add slow  "retire: the new home knows that a job has missed a file" retired retire_missed
	add slow  "retire: a node that cannot fetch the log does not become the home" retired retire_unreachable
	add slow  "retire: the new home crashes and reboots" retired retire_reboots
	add slow  "retire: the new home restarts a protected job" retired retire_protected
	add -     "retire: run --protect names the libraries of the home" retire_needs_libraries
	add slow  "retire: the new home restarts a shell in a redirection" retired retire_redirected
	add -     "retire: a job that cannot write to its former home says so" retired retire_lost_result
	add debug "retire: a job that misses its settings says so" retired retire_lost_settings
	add debug "retire: programs do without the settings of a former home" retired retire_probes
}
