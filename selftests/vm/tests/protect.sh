# SPDX-License-Identifier: GPL-2.0
#
# run --protect. The script $steps and its helpers are those of batch.sh.

protect_dir=/shared/.protect

# protected [OPTION...] -- COMMAND...: start a detached job with a checkpoint every second.
protected() { GPID=$(as n1 "$ctl" run -d --protect 1s "$@"); }

protect_files() { on n1 sh -c 'ls "$0"/*/*."$1"-*/[0-9]* 2>/dev/null' $protect_dir "${GPID#*.}"; }
protect_has_nothing() {
	on n1 sh -c '! ls -d "$0"/*/*."$1"-* 2>/dev/null' $protect_dir "${GPID#*.}"
}
protect_problem() { ctl n1 ps -a "$GPID" | sed -n 's/^! //p'; }
protect_tells() { protect_problem | grep -qE "$1"; }
told_problem() { poll 60 protect_tells "$1" || { ctl n1 ps -a "$GPID"; return 1; }; }

# told_event KIND PATTERN [SECONDS]: wait until home has had this event about the job.
told_event() {
	on n1 sh -c 'timeout "$2" "$0" events --since 0 | grep -m 1 -E "$1"' \
		"$ctl" " $1 +${GPID/./\\.} .*$2" $((${3:-90} * SLOW)) ||
		{ on n1 timeout 5 "$ctl" events --since 0; return 1; }
}

saved_since() {
	local now=${EPOCHREALTIME/./} age

	age=$(field checkpoint_age_ms)
	[ -n "$age" ] && ((age < (now - $1) / 1000))
}

# is_saved [GPID...]: wait for a checkpoint that has everything up to now.
is_saved() {
	local begin=${EPOCHREALTIME/./} GPID=$GPID

	for GPID in "${@:-$GPID}"; do
		poll 90 saved_since "$begin" || { ctl n1 ps; return 1; }
	done
}

# saves_after COMMAND...: it causes one checkpoint. An age looks too high by the time that ps takes.
saves_after() {
	local begin

	poll 90 saved_since 0 && begin=${EPOCHREALTIME/./} && sleep 2 && "$@" && poll 90 saved_since "$begin"
}

checkpoints_now() { saves_after ctl n1 suspend "$GPID" && saves_after ctl n1 resume "$GPID"; }

protect_shows() { [ "$(host) $(state)" = "$1" ]; }
protect_is() { poll 90 protect_shows "$1" || { echo "$GPID: not $1"; ctl n1 ps -a; return 1; }; }

# loses NODE: cut it off until home shows the job in limbo. regains NODE: the opposite.
loses() { lab net "$1" cut && protect_is "$1 limbo"; }
regains() { lab net "$1" heal && all_alive; }
protect_recovers() { as n1 "$ctl" recover "$GPID" && protect_is "n1 ${1:-running}"; }
has_no_copy() { ! on "$1" pgrep -u "$USER" >/dev/null; }

# protect_sets NODE LINE COMMAND...: run COMMAND with one more line in the node's configuration.
protect_sets() {
	local status=0

	on "$1" sh -c 'echo "$0" >>/etc/continuum/continuum.conf' "$2" && ctl "$1" reload || return
	"${@:3}" || status=$?
	on "$1" sed -i '$d' /etc/continuum/continuum.conf && ctl "$1" reload && return $status
}

# After a base on each host, the increments are small. Only root can reach them.
test_protect_increments() {
	local run_options=(--protect 1s) sizes

	start heap 4 warm && is_saved && move n2 && is_saved && is_saved || return
	poll 90 on n1 sh -c 'ls "$0"/*/*."$1"-*/1-*.increment >/dev/null 2>&1' $protect_dir "${GPID#*.}" || return
	sizes=$(on n1 sh -c 'cd "$0"/*/*."$1"-* && stat -c "%n %s" 1-*' $protect_dir "${GPID#*.}")
	awk '/base/ { base = $2 } /increment$|increment / { n++; if ($2 > 600000) big = 1 }
	     END { exit !(base > 4194304 && n && !big) }' <<<"$sizes" ||
		{ echo "$sizes"; return 1; }
	fails as n1 ls $protect_dir && stop && poll 20 protect_has_nothing
}

test_protect_unseen() {
	local run_options=(--protect 1s --to n2)

	start unseen "$1" && is_saved && loses n2 && protect_recovers && regains n2 && stop
}

test_protect_watcher() {
	local run_options=(--protect 1s)

	start unseen watcher && says "$OUT" ^written && is_saved && is_saved && stop
}

# The host loses power and comes back. Nobody helps.
# The job's file is born before the checkpoint, but later than that by the clock of the host.
test_protect_skew() {
	local status=0

	needs_disks && on n2 date -s '-40 sec' >/dev/null || return
	step_dirs && protected --to n2 -- sh -c 'exec 3>"$1/f" 4<"$1/f"; echo 1
		until [ -e "$0.1" ]; do sleep 0.2; done; exit 7' "$STEP" "$DIR" && becomes 60 1 logged_lines &&
		sleep 5 && poll 90 saved_since 0 && (($(field checkpoint_age_ms) < 30000)) && is_saved || status=1
	lab crash n2 && boots n2 && protect_is "n1 running" && allow_step 1 && home_status 7 && return $status
}

test_protect_crash() {
	local waiter status=0

	step_dirs && protected --to n2 -- sh -c "$steps" "$STEP" && becomes 60 1 logged_lines &&
		is_saved && on n2 pkill -STOP -x continuum-prote && allow_step 2 &&
		becomes 60 '1 2' logged_lines || return
	as n3 "$ctl" wait "$GPID" &
	waiter=$!
	lab crash n2 && boots n2 && protect_is "n1 running" && (($(field epoch) > 2)) &&
		told_event restarted 'n2 was lost; up to [0-9.]+ s of work is repeated' &&
		told_event protect 'is cut back from 4 to 2 bytes' && is_saved &&
		allow_step 3 || return
	wait $waiter || status=$?
	[ $status = 7 ] && becomes 10 '1 2 3' logged_lines && poll 20 protect_has_nothing
}

# The restored job is protected without an option, and survives the loss of its next host.
test_protect_restored() {
	protect_restores() {
		as n1 "$ctl" checkpoint --kill "$GPID" "$DIR/saved" && GPID=$(as n1 "$ctl" restore -d "$@" "$DIR/saved")
	}
	step_dirs && protected -- sh -c "$steps" "$STEP" && becomes 60 1 logged_lines &&
		protect_restores --protect off && (($(field protect_ms) == 0)) &&
		protect_restores --protect 2s && (($(field protect_ms) == 2000)) &&
		protect_restores && (($(field protect_ms) == 2000)) && move n2 && is_saved &&
		loses n2 && protect_recovers && regains n2 && allow_step 2 && allow_step 3 &&
		ends_with_7 && becomes 10 '1 2 3' logged_lines && poll 20 protect_has_nothing
}

sees_no_blocks() { [[ $("$1" n1 "$ctl" blocks --list -j) != *name* ]]; }

# The job listens on a port, and opens a file for each line that it appends.
test_protect_socket() {
	local port=$((4800 + count))

	protect_listens() { as n1 python3 -c "import socket; socket.create_connection(('127.0.0.1', $port))"; }
	step_dirs && protected --to n2 -- python3 -c "import os, socket, sys
a = socket.socket(); a.bind(('', $port)); a.listen(); a.set_inheritable(True)
os.execvp('sh', ['sh', '-c'] + sys.argv[1:])" "$appending" "$STEP" "$DIR/out" &&
		has_lines "$DIR/out" 1 && is_saved && on n2 pkill -STOP -x continuum-prote &&
		allow_step 2 && has_lines "$DIR/out" '1 2' && lab crash n2 && boots n2 &&
		protect_is "n1 running" && told_event protect "$DIR/out is cut back from 4 to 2 bytes" &&
		told_event protect 'forgets what other programs have sent' && is_saved && protect_listens && allow_step 3 && ends_with_7 && has_lines "$DIR/out" '1 2 3'
}

# test_protect_new_socket NODE WORK [PEER]: the job runs the Python code WORK after its checkpoint,
# which has no socket. A PEER calls go() and sends a task, and the restart must tell of that loss.
test_protect_new_socket() {
	local setup="import pwd, socket, time; at = ('127.0.0.1', $((4800 + count)))" peer

	step_dirs && GPID=$(as n1 "$ctl" run -d --to "$1" --protect 1h -- sh -c '
		await() { until [ -e $0.$1 ]; do sleep 0.2; done; }
		await 1; [ -e $0.2 ] || { python3 -c "$1" && echo worked; }; await 3' "$STEP" "$setup; $2") &&
		poll 90 saved_since 0 && checkpoints_now || return
	LIMIT=$((120 * SLOW)) as n1 python3 -c "$setup; go = lambda: open('$STEP.1', 'w'); ${3:-go()}" &
	peer=$!
	becomes 90 worked logged_lines && wait $peer && { [ "$(host)" = n2 ] || move n2; } && allow_step 2 &&
		protect_restarts && allow_step 3 && home_status 0 || return
	if [ -n "${3:-}" ]; then
		told_event protect 'forgets what other programs have sent'
	else
		! home_logged "$GPID: .*forgets what"
	fi
}

# Three jobs that check all of their memory. The last one is kept in the block store.
test_protect_memory() {
	local run_options=(--protect 1s) jobs=() job

	protect_job() { start "$@" && move n2 && is_saved && jobs+=("$GPID $OUT $STOP"); }
	protect_job heap 4 pool && protect_job heap 4 random &&
		protect_sets n1 'protect_dir =' protect_job heap 4 hot &&
		protect_has_nothing || return
	sees_no_blocks as && ! sees_no_blocks on || { echo "only root must see blocks"; return 1; }
	is_saved "${jobs[@]%% *}" && loses n2 || return
	for job in "${jobs[@]}"; do
		read -r GPID OUT STOP <<<"$job"
		protect_recovers && stop || { regains n2; return 1; }
	done
	regains n2 && poll 30 has_no_copy n2 && poll 30 sees_no_blocks on
}

# The job's RSS is small, but its removed file has two thirds of the node's memory.
test_protect_large_removed_file() {
	local least status=0

	needs_disks && step_dirs && scale_job "import tempfile; f = tempfile.TemporaryFile(dir='$DIR')
for i in range(os.sysconf('SC_PHYS_PAGES') // 256 * 2 // 3): f.write(b'x' * (1 << 20))
f.flush(); os.fsync(f.fileno())" pass pass --pin --protect 1h && ctl n1 suspend "$GPID" || return
	on n1 sh -c 'until [ -e $0 ]; do awk "/^MemTotal/ { all = \$2 } /^MemAvailable/ { print int(100 * \$2 / all) }" /proc/meminfo
		sleep 0.3; done' "$STEP.1" >"$work/free" &
	saves_after ctl n1 resume "$GPID" || status=1
	allow_step 1
	wait $!
	least=$(sort -n "$work/free" | head -1)
	echo "at least $least % of the memory were available"
	((least > 35)) && stop && return $status
}

# The second pool shares more than the first has left room for. A restart must not multiply it.
test_protect_second_pool() {
	local before

	scale_job 'def pool(size, n):
    m = mmap.mmap(-1, size, mmap.MAP_PRIVATE | 0x4000); m[:16 << 20] = os.urandom(16 << 20)
    for i in range(n):
        if not os.fork(): time.sleep(1e6)
    return m
a = pool(16 << 20, 1)
signal.signal(signal.SIGUSR1, lambda *_: (globals().update(b=pool(3 << 30, 8)), print("forked")))' \
		pass pass --protect 1s --to n2 && is_saved && as n1 "$ctl" kill -s USR1 "$GPID" &&
		says "$OUT" ^forked && is_saved && before=$(anonymous_kib) && protect_restarts &&
		echo "it takes $(($(anonymous_kib) - before)) KiB" && (($(anonymous_kib) - before < 110 << 10)) && put_down
}

anonymous_kib() { on n1 awk '/^AnonPages/ { print $2 }' /proc/meminfo; }

# The node's disk has no room for the job's memory, which does not have to pass through it.
test_protect_small_disk() {
	local run_options=(--protect 1s --pin) status=0

	needs_disks && on n1 sh -c 'fallocate -l $(($(df -B1 --output=avail /local | tail -1) - (200 << 20))) $0' \
		/local/ballast || return
	start heap 160 warm && sleep 5 && is_saved && is_saved && stop ||
		{ status=1; on n1 timeout 3 "$ctl" events --since 0 | tail; }
	on n1 rm /local/ballast && return $status
}

# The restart must not lay out a copy of the program for each descriptor: that would be gigabytes.
test_protect_opened_often() {
	scale_job "import sys; fds = [os.open(sys.executable, os.O_RDONLY) for i in range(900)]" pass \
		"assert all(os.read(fd, 4) == b'\\177ELF' for fd in fds)" --protect 1h --to n2 && checkpoints_now &&
		protect_restarts && stop
}

# The job has 16 MiB of text in which no two pages are equal, and 2 MiB that do not compress.
test_protect_compressed() {
	local size

	scale_job 'import zlib
m = b"".join(b"%4095d\n" % i for i in range(4096)) + os.urandom(2 << 20); check = zlib.crc32(m)' \
		pass 'assert zlib.crc32(m) == check' --protect 1h --to n2 && checkpoints_now || return
	size=$(on n1 sh -c 'cat "$0"/*/*."$1"-*/[0-9]* | wc -c' $protect_dir "${GPID#*.}")
	((size < 16 << 20)) || { echo "its checkpoints have $size bytes"; return 1; }
	loses n2 && protect_recovers && regains n2 && stop
}

# The old copy waits to add 1 to a shared file. Its home reboots before the two meet again.
test_protect_outdated_copy() {
	local counter=$SHARED/counter.$count

	needs_disks && step_dirs && protected --to n2 -- sh -c 'echo 0 >$1; until [ -e $0.1 ]; do sleep 0.2; done
		read -r n <$1; echo $((n + 1)) >$1.new; mv $1.new $1; until [ -e $0.2 ]; do sleep 0.2; done
		exit 7' "$STEP" "$counter" && has_lines "$counter" 0 && is_saved && loses n2 || return
	allow_step 1 && protect_recovers && has_lines "$counter" 1 && as n1 sh -c 'echo 5 >$0' "$counter" &&
		lab reboot n1 && protect_is "n3 running"
	local status=$?
	lab net n2 heal && booted n1 && [ $status = 0 ] && poll 30 has_no_copy n2 &&
		has_lines "$counter" 5 && allow_step 2 && ends_with_7
}

protect_newest() { ctl n1 ps -j | grep -o '"gpid": *"[^"]*"' | tail -n 1 | cut -d'"' -f4; }

# Jobs in the foreground keep their pipe and their terminal. Input cannot be read twice.
test_protect_foreground() {
	local piped typed reads status=0

	step_dirs
	as n1 sh -c 'tail -f /dev/null --pid=$$ | "$@" | cat' sh \
		"$ctl" run --protect 1s --to n2 -- sh -c "$steps" "$STEP" >"$work/piped" 2>&1 &
	poll 60 grep -q 1 "$work/piped" && piped=$(protect_newest) || return
	timeout 300 "${lab_exec[@]}" -F -t -u "$USER" n1 -- "$ctl" run --protect 1s --to n2 -- \
		sh -c "$steps" "$STEP" >"$work/typed" 2>&1 < <(sleep 300) &
	typed=$!
	poll 60 grep -q 1 "$work/typed" || return
	piped+=" $(protect_newest)"
	as n1 sh -c '{ until [ -e "$0" ]; do sleep 0.2; done; echo word; } | "$@"' "$STEP.in" \
		"$ctl" run --protect 1h --to n2 -- \
		sh -c 'echo waits; read -r word; echo "$word"; sleep 300' >"$work/reads" 2>&1 &
	reads=$!
	poll 60 grep -q waits "$work/reads" && GPID=$(protect_newest) &&
		poll 60 saved_since 0 && allow_step in &&
		poll 60 grep -q word "$work/reads" || return
	# shellcheck disable=SC2086
	is_saved $piped && loses n2 || return
	as n1 "$ctl" recover "$GPID" &&
		told_problem 'standard input .* cannot be read again' || status=1
	for GPID in $piped; do protect_recovers || status=1; done
	regains n2 && [ $status = 0 ] && allow_step 2 && allow_step 3 || return
	wait $reads
	[ $? = 125 ] && grep 'not restarted: .*standard input' "$work/reads" || { cat "$work/reads"; return 1; }
	wait $typed
	[ $? = 7 ] && [ "$(tr -d '\r' <"$work/typed" | xargs)" = '1 2 3' ] &&
		becomes 30 '1 2 3' xargs -a "$work/piped" || { cat "$work/typed"; return 1; }
}

# protect_piped READER COMMAND: the job writes "first", and runs COMMAND after its checkpoint. It
# then loses its host, and writes "last" at step 3. Its shell writes its status behind that.
protect_piped() {
	step_dirs
	as n1 sh -c '{ "$@" </dev/null; echo "status $?"; } | eval "$0"' "$1" "$ctl" run --protect 1h --to n2 -- sh -c '
		echo first; touch $0.0; until [ -e $0.1 ]; do sleep 0.2; done; eval "$1"; touch $0.2
		until [ -e $0.3 ]; do sleep 0.2; done; echo last >/dev/stdout; exit 7' "$STEP" "$2" \
		>"$work/piped" 2>"$work/said" &
	reached_step 0 && GPID=$(protect_newest) && checkpoints_now && allow_step 1
}

test_protect_log_redirected() {
	step_dirs && protected --pin -- sh -c 'step() { until [ -e "$0.$1" ]; do sleep 0.2; done; }
		echo 1; step 1; echo 2 >/dev/stderr; step 2; echo 3' "$STEP" && becomes 60 1 logged_lines &&
		keep && allow_step 1 && becomes 60 '1 2' logged_lines && put_down && bring_back n1 &&
		allow_step 2 && home_status 0 && becomes 10 '1 2 3' logged_lines
}

protect_restarts() { loses n2 && protect_recovers && regains n2; }

# piped_was COMMAND: the job of protect_piped has ended, and its pipe has got what COMMAND prints.
piped_was() {
	wait $! && { echo first; eval "$1"; printf 'last\nstatus 7\n'; } | cmp - "$work/piped" ||
		{ tail "$work/piped" "$work/said"; return 1; }
}

test_protect_piped_output() {
	protect_piped cat 'seq 30000; touch $0.4; until [ -e $0.5 ]; do sleep 0.2; done; seq 500' &&
		reached_step 4 && rm "$(here "$STEP.4")" && protect_restarts && reached_step 4 || return
	move n2 && checkpoints_now && allow_step 5 && reached_step 2 && protect_restarts && allow_step 3 &&
		piped_was 'seq 30000; seq 500' && ! grep . "$work/said"
}

# Another user listens under names that begin like that of run's socket.
test_protect_piped_beside_impostor() {
	local impostor

	protect_piped cat 'echo again' && reached_step 2 || return
	USER=daemon LIMIT=$((200 * SLOW)) as n1 python3 -c 'import os, re, socket, sys, time
start = re.search("@(continuum/output/.*/)", open("/proc/net/unix").read())[1]
held = [socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) for end in range(200)]
for end, s in enumerate(held): s.bind("\0%s%x" % (start, end)); s.listen(0)
print("listening", flush=True)
while not os.path.exists(sys.argv[1]): time.sleep(.2)' "$STEP.3" >"$work/impostor" &
	impostor=$!
	poll 60 grep -q listening "$work/impostor" && protect_restarts && allow_step 3 && wait $impostor &&
		becomes 60 'first again last status 7' xargs -a "$work/piped" && ! grep . "$work/said"
}

# The job waits in a write when it is lost. The reader is still behind when the job ends.
test_protect_piped_to_slow_reader() {
	protect_piped "until [ -e $SHARED/step.$count.read ]; do sleep 0.2; done
		dd bs=70000 count=1 iflag=fullblock status=none; sleep 8; cat" 'seq 30000' &&
		sleep 5 && protect_restarts && allow_step 3 && allow_step read && piped_was 'seq 30000' &&
		! grep . "$work/said"
}

# The reader begins only when run has returned, so all of the job's short lines must fit into the pipe.
test_protect_piped_to_late_reader() {
	protect_piped "until [ -e $SHARED/step.$count.read ]; do sleep 0.2; done; cat" \
		'echo again; touch $0.4; until [ -e $0.5 ]; do sleep 0.2; done; for i in $(seq 40); do echo $i; sleep 0.05; done' &&
		reached_step 4 && protect_restarts && allow_step 5 && allow_step 3 &&
		poll 60 on n1 sh -c '! pgrep -x continuumctl' && allow_step read && piped_was 'echo again; seq 40'
}

# run dies of the same signal as its job, but only after the job's last output.
test_protect_piped_and_killed() {
	protect_piped "until [ -e $SHARED/step.$count.read ]; do sleep 0.2; done; cat" \
		'echo again; touch $0.4; until [ -e $0.5 ]; do sleep 0.2; done; seq 20000; kill $$' &&
		reached_step 4 && protect_restarts && allow_step 5 && home_status 143 && sleep 2 &&
		allow_step read && wait $! && { printf 'first\nagain\n'; seq 20000; echo status 143; } | cmp - "$work/piped"
}

test_protect_piped_differs() {
	protect_piped cat '[ -e $0.4 ] && echo two || echo one' && reached_step 2 && allow_step 4 &&
		protect_restarts && allow_step 3 && piped_was 'echo one; echo two' &&
		grep 'twice: it differs this time' "$work/said"
}

# Nobody counts what the job writes at home. A named pipe brings it there, and prevents checkpoints.
test_protect_piped_at_home() {
	local pipe=/local/steps.$count/pipe

	protect_piped "mkfifo $pipe; cat 7<>$pipe" "exec 5<$pipe; echo again" && reached_step 2 &&
		move n2 && protect_restarts &&
		allow_step 3 && piped_was 'echo again; echo again' && grep 'twice: its home cannot tell' "$work/said"
}

test_protect_reopened_input() {
	local reads

	step_dirs
	as n1 sh -c 'seq 100 | { "$@"; exit; }' sh "$ctl" run --protect 1h --to n2 -- sh -c 'echo waits
		until [ -e "$0" ]; do sleep 0.2; done; wc -l /dev/stdin; sleep 300' "$STEP.1" >"$work/reads" 2>&1 &
	reads=$!
	poll 60 grep -q waits "$work/reads" && GPID=$(protect_newest) && poll 60 saved_since 0 &&
		allow_step 1 && poll 60 grep -q ^100 "$work/reads" && loses n2 && as n1 "$ctl" recover "$GPID" &&
		regains n2 && told_problem 'standard input .* cannot be read again' && ! wait $reads
}

# Root has opened its input. The lost copy has read all of it since the checkpoint.
test_protect_inherited_input() {
	local runner

	step_dirs && on n1 sh -c 'umask 77; seq 100 >$0/in' "$DIR" || return
	on n1 sh -c 'exec <$0/in; setpriv --reuid "$1" --regid "$(id -g "$1")" --clear-groups \
		"$2" run --protect 1h --to n2 -- sh -c "$3" "$4"; exit' "$DIR" "$USER" "$ctl" '
		await() { until [ -e "$0.$1" ]; do sleep 0.2; done; }
		read -r first; echo "$first"; await 1; n=$(wc -l); : >$0.read; await 2; echo "$n"' "$STEP" >"$work/read" &
	runner=$!
	poll 60 grep -q 1 "$work/read" && GPID=$(protect_newest) && checkpoints_now && allow_step 1 &&
		reached_step read && loses n2 && protect_recovers && regains n2 && allow_step 2 &&
		wait $runner && [ "$(xargs <"$work/read")" = '1 99' ] || { cat "$work/read"; return 1; }
}

# test_protect_remapped DIRECTORY CODE: CODE changes a file to "b", but not its size and time.
test_protect_remapped() {
	local path=$1/remapped.$count

	needs_disks || return
	step_dirs && protected -- python3 -uSc "import mmap, os, time
def pause(step):
	print(step)
	while not os.path.exists('$STEP.%d' % step): time.sleep(.2)
def unpack(data):
	with open('$path.new', 'wb') as f: f.write(data * 8192)
	os.utime('$path.new', (1e9, 1e9)); os.rename('$path.new', '$path')
def mapped(mode):
	with open('$path', mode) as f:
		return mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ | mmap.PROT_WRITE * ('+' in mode))
unpack(b'a'); m = mapped('rb'); pause(1); m.close()
$2
m = mapped('rb'); pause(2); print(chr(m[0])); os._exit(7)" &&
		becomes 60 1 logged_lines && is_saved && is_saved && allow_step 1 &&
		becomes 60 '1 2' logged_lines && is_saved && is_saved && lab crash n1 && boots n1 &&
		allow_step 2 && home_status 7 && becomes 10 '1 2 b' logged_lines
}

# The shell has its pipes under other descriptors when it is saved, on a remote host.
test_protect_redirected() {
	local runner

	step_dirs
	as n1 bash -c '"$@" 2> >(sed s/^/error:/) | cat' - "$ctl" run --protect 1s --to n2 -- sh -c '
		echo waits; until [ -e "$0" ]; do sleep 0.2; done >/dev/null 2>&1; echo out; echo err >&2' \
		"$STEP.1" >"$work/piped" &
	runner=$!
	poll 60 grep -q waits "$work/piped" && GPID=$(protect_newest) && is_saved && loses n2 &&
		protect_recovers && regains n2 && is_saved && allow_step 1 && wait $runner &&
		grep -x out "$work/piped" && poll 10 grep -x error:err "$work/piped"
}

# Three more jobs lose their host: one has a socket, one shares its output with a shell, and one
# is killed meanwhile.
test_protect_others() {
	local listens shares shell status=0 program='use IO::Socket::INET; $| = 1;
		$s = IO::Socket::INET->new(Listen => 1) or die; print "1\n";
		select(undef, undef, undef, 0.2) until -e "$ARGV[0].3";
		IO::Socket::INET->new("127.0.0.1:" . $s->sockport) and $s->accept and exit 7'

	step_dirs && protected --to n2 -- perl -e "$program" "$STEP" && becomes 60 1 logged_lines &&
		listens=$GPID || return
	as n1 sh -c 'exec >"$0" </dev/null 2>/dev/null; "$@"; echo "done"' "$DIR/out" \
		"$ctl" run --protect 1s --to n2 -- sh -c "$steps" "$STEP" &
	shell=$!
	has_lines "$DIR/out" 1 && shares=$(protect_newest) && protected --to n2 -- sleep 300 &&
		is_saved "$listens" "$shares" "$GPID" && loses n2 || return
	LIMIT=3 as n1 "$ctl" kill -s KILL "$GPID"
	as n1 "$ctl" recover "$GPID" && told_problem 'had been killed' || status=1
	for GPID in "$shares" "$listens"; do protect_recovers || status=1; done
	regains n2 && [ $status = 0 ] && allow_step 2 && allow_step 3 && ends_with_7 && wait $shell &&
		has_lines "$DIR/out" '1 2 3 done'
}

# Two jobs that a loop has started share the offset of its output. One ends before the other restarts.
test_protect_shared_output() {
	local jobs status=0

	step_dirs && as n1 sh -c 'for i in 2 3; do "$1" run -d --protect 1s --to n2 -- sh -c "$2" "$3.$i" $i; done >"$0"' \
		"$DIR/out" "$ctl" 'until [ -e "$0" ]; do sleep 0.2; done; echo "job $1"; exit 7' "$STEP" &&
		mapfile -t jobs < <(on n1 cat "$DIR/out") && GPID=${jobs[0]} && is_saved "${jobs[@]}" &&
		loses n2 && allow_step 2 && allow_step 3 || return
	for GPID in "${jobs[@]}"; do as n1 "$ctl" recover "$GPID" && ends_with_7 || status=1; done
	regains n2 && [ $status = 0 ] && has_lines "$DIR/out" "${jobs[*]} job 2 job 3"
}

# shares_results NAME NODE [SETUP]: start a job that appends NAME1 to NAME3 to $FILE, each on request.
shares_results() {
	GPID=$(as n1 "$ctl" run -d --to "$2" --protect 1h -- sh -c "${3:-:}"'; for i in 1 2 3; do
		until [ -e $0.$2$i ]; do sleep 0.2; done; echo $2$i >>$1; touch $0.did.$2$i; done
		until [ -e $0.end ]; do sleep 0.2; done' "$STEP" "$FILE" "$1") && poll 90 saved_since 0 &&
		sharer[$1]=$GPID
}

add_results() { local line; for line; do allow_step "$line" && reached_step "did.$line" || return; done; }

# ends_sharing NAME STATUS LINES
ends_sharing() {
	GPID=${sharer[$1]} home_status "$2" && [ "$(on n1 grep "$1" "$FILE" | xargs)" = "$3" ] && return
	echo "$1: $(lines_of "$FILE")"
	on n1 timeout 3 "$ctl" events --since 0 | tail -n 20
	return 1
}

# test_protect_shared_results ORDER [LINES]: two jobs have appended lines to one file in turns. They
# restart in that order, or at once. The second has the file open at its checkpoint, before LINES.
test_protect_shared_results() {
	local -A sharer
	local name order

	read -ra order <<<"${2:-b1 a2 b2 a3 b3}"
	step_dirs && FILE=$DIR/results && shares_results a n2 && checkpoints_now && add_results a1 &&
		shares_results b n2 "${2:+exec 3>>\$1; until [ -e \$0.close ]; do sleep 0.2; done; exec 3>&-; touch \$0.did.close}" &&
		checkpoints_now && add_results "${order[@]}" || return
	if [ -z "$1" ]; then lab crash n2 && boots n2; else loses n2; fi || return
	for name in $1; do GPID=${sharer[$name]} protect_recovers || return; done
	for name in a2 a3 b1 b2 b3 end; do allow_step $name; done
	{ [ -z "$1" ] || regains n2; } && ends_sharing a 0 'a1 a2 a3' && ends_sharing b 0 'b1 b2 b3'
}

# The second job goes on while the first restarts. Its next line begins where its last one has ended.
test_protect_shared_results_later() {
	local -A sharer

	needs_disks && step_dirs && FILE=$DIR/results && shares_results a n2 && checkpoints_now &&
		shares_results b n3 && checkpoints_now && add_results a1 b1 &&
		lab crash n2 && boots n2 && has_lines "$FILE" 'b1 a1' && add_results b2 a2 && "$@" &&
		add_results a3 b3 && allow_step end && ends_sharing a 0 'a1 a2 a3' && ends_sharing b 0 'b1 b2 b3'
}

# The restart moves the line of a batch job, which is killed later.
test_protect_shared_with_batch() {
	local steps="echo 1; until [ -e \$0.2 ]; do sleep 0.2; done; echo b1 >>/local/steps.$count/results; touch \$0.3
		until [ -e \$0.4 ]; do sleep 0.2; done; exit 7"
	local -A sharer

	needs_disks && step_dirs && FILE=$DIR/results && begin_batch && has_lines "$DIR/out" 1 &&
		stop_batch_on n1 && begin_batch && shares_results a n2 && checkpoints_now && add_results a1 &&
		allow_step 2 && reached_step 3 && lab crash n2 && boots n2 && told_event restarted 'n2 was lost' &&
		add_results a2 a3 && allow_step end && ends_sharing a 0 'a1 a2 a3' && kills_batch &&
		allow_step 4 && begin_batch && batch_exits 7 && [ "$(on n1 grep -c b1 "$FILE")" = 1 ]
}

loses_second() { lab crash n3 && boots n3 && GPID=${sharer[b]} told_event restarted 'n3 was lost'; }

# On a shared file system, the lines of the first job have to stay.
test_protect_shared_results_stay() {
	local -A sharer

	step_dirs && FILE=$STEP.results && shares_results a n2 && checkpoints_now && shares_results b n3 &&
		checkpoints_now && add_results a1 b1 && lab crash n2 && boots n2 &&
		GPID=${sharer[a]} told_event restarted 'n2 was lost' && add_results a2 a3 b2 b3 && allow_step end &&
		ends_sharing a 135 'a1 a1 a2 a3' && ends_sharing b 0 'b1 b2 b3'
}

# test_protect_not_undone COMMAND [WORK [NODE]]: the user runs COMMAND after the job has done WORK on
# NODE, which then crashes.
test_protect_not_undone() {
	local node=${3:-n2}

	needs_disks && step_dirs && as n1 sh -c 'echo head >$0' "$DIR/results" &&
		GPID=$(as n1 "$ctl" run -d --to "$node" --protect 1h -- sh -c 'until [ -e $0.1 ]; do sleep 0.2; done
			cd $1; eval "$2"; touch $0.2; until [ -e $0.3 ]; do sleep 0.2; done' "$STEP" "$DIR" "${2:-echo result >>results}") &&
		poll 90 saved_since 0 && checkpoints_now && allow_step 1 && reached_step 2 &&
		as n1 env -C "$DIR" sh -c "$1" && lab crash "$node" && boots "$node" && allow_step 3 && ends_incomplete
}

# The job opens a named pipe before or after a feeder does, and takes a line. The feeder keeps its
# end open, so no later checkpoint succeeds. $1 holds the job back, and $2 the feeder.
test_protect_named_pipe() {
	local feeder status=0

	step_dirs && as n1 mkfifo "$DIR/queue" && GPID=$(as n1 "$ctl" run -d --protect 1h -- sh -c '
		'"$1"'; exec 3<$1; read -r task <&3; echo $task; until [ -e $0.3 ]; do sleep 0.2; done' \
		"$STEP" "$DIR/queue") && poll 90 saved_since 0 && checkpoints_now || return
	as n1 sh -c 'exec 3'"$2"'$1; echo first >&3; touch $0.1; until [ -e $0.2 ]; do sleep 0.2; done
		trap "" PIPE; until echo second >&3; do sleep 0.2; done 2>/dev/null
		until [ -e $0.3 ]; do sleep 0.2; done' "$STEP" "$DIR/queue" &
	feeder=$!
	becomes 60 first logged_lines && move n2 && protect_restarts && allow_step 2 &&
		becomes 60 second logged_lines && told_event protect 'has shared a named pipe' || status=1
	allow_step 2 && allow_step 3 && wait $feeder && ends_incomplete && return $status
}

# test_protect_used_pipe OTHER JOB: after the checkpoint, each runs its command on the named pipe $1.
# Both also have a pipe that nobody uses. That prevents the early checkpoint.
test_protect_used_pipe() {
	local await='await() { until [ -e $0.$1 ]; do sleep 0.2; done; }' other status=0

	step_dirs && as n1 mkfifo "$DIR/pipe" "$DIR/pipe.unused" &&
		GPID=$(as n1 "$ctl" run -d --protect 1h -- sh -c "$await"'; await 1
			[ -e $0.2 ] || { exec 4<>$1.unused; eval "$2"; echo met; }; await 3' "$STEP" "$DIR/pipe" "$2") &&
		poll 90 saved_since 0 && checkpoints_now || return
	as n1 sh -c "$await"'; exec 4<>$1.unused; touch $0.1; eval "$2"; await 3' "$STEP" "$DIR/pipe" "$1" &
	other=$!
	becomes 60 met logged_lines && move n2 && allow_step 2 && protect_restarts &&
		told_event protect 'has shared a named pipe' || status=1
	allow_step 3 && wait $other && ends_incomplete && return $status
}

test_protect_own_named_pipe() {
	step_dirs && protected -- sh -c 'mkfifo $0; exec 3<>$0; echo ready; read -r x <&3' "$DIR/pipe" &&
		poll 60 has_logged ready && is_saved &&
		says_and_fails 'named pipe that no checkpoint' as n1 "$ctl" migrate "$GPID" n2 && is_saved && put_down
}

# GNU make 4.4 opens such a pipe. An unprotected job stays on its host for that.
test_protect_jobserver() {
	step_dirs && protected --to n2 -- sh -c 'mkfifo $0; exec 3<>$0; echo ready; read -r x <&3' "$DIR/GMfifo1" &&
		poll 60 has_logged ready && protect_is 'n1 running' && is_saved && put_down
}

test_protect_replaced_input() {
	local replace='seq $1 $(($1 + 4)) >$0.new; touch -d @1 $0.new; mv $0.new $0'

	needs_disks && step_dirs && as n1 sh -c "$replace" "$DIR/in" 1 &&
		GPID=$(as n1 "$ctl" run -d --to n2 --protect 1h -- sh -c 'exec <$1; read -r x; echo $x
			until [ -e $0.1 ]; do sleep 0.2; done; cat' "$STEP" "$DIR/in") && becomes 60 1 logged_lines &&
		checkpoints_now && loses n2 && as n1 sh -c "$replace" "$DIR/in" 5 && protect_recovers && regains n2 &&
		allow_step 1 && ends_incomplete
}

# As with "sudo tee -a". The user may not take that line back.
test_protect_privileged_append() {
	needs_disks && on n1 install -m 4755 /usr/bin/tee "/local/set-id.$count" &&
		test_protect_not_undone : "echo result | /local/set-id.$count -a results" n1
}

# Two workers fill their halves of one mapped file. One cannot put it back while the other runs.
test_protect_shared_mapping() {
	local worker='import mmap, os, sys, time
file = open(sys.argv[2], "r+b"); data = mmap.mmap(file.fileno(), 0); print("ready", flush=True)
while not os.path.exists(sys.argv[1] + ".1"): time.sleep(.2)
data[int(sys.argv[3])] += 1; data.flush(); print("done", flush=True)
while not os.path.exists(sys.argv[1] + ".2"): time.sleep(.2)' i statuses=
	local jobs=()

	needs_disks && step_dirs && as n1 truncate -s 2 "$DIR/data" || return
	for i in 0 1; do
		GPID=$(as n1 "$ctl" run -d --pin --protect 1h -- python3 -c "$worker" "$STEP" "$DIR/data" $i) &&
			poll 90 has_logged ready && checkpoints_now && jobs+=("$GPID") || return
	done
	allow_step 1 && for GPID in "${jobs[@]}"; do poll 60 has_logged 'done' || return; done
	on n1 sync && lab crash n1 && boots n1 || return
	for GPID in "${jobs[@]}"; do told_event restarted 'n1 was lost' || return; done
	allow_step 2
	for GPID in "${jobs[@]}"; do as n1 "$ctl" wait "$GPID"; statuses+=" $?"; done
	[[ $statuses = *135* || "$statuses $(on n1 od -An -tu1 "$DIR/data" | xargs)" = ' 0 0 1 1' ]]
}

# As under "xargs -P". The second job has ended when the first loses its host.
test_protect_parallel_output() {
	local runner

	needs_disks && step_dirs || return
	LIMIT=$((300 * SLOW)) as n1 sh -c 'exec >$1/out; wait="until [ -e \$0 ]; do sleep 0.2; done"
		$0 run --to n2 --protect 1h -- sh -c "echo start; $wait; echo first" $2.2 &
		sh -c "$wait" $2.1; $0 run --protect 1h -- echo second; wait $!' "$ctl" "$DIR" "$STEP" &
	runner=$!
	has_lines "$DIR/out" start && GPID=$(protect_newest) && checkpoints_now && allow_step 1 &&
		has_lines "$DIR/out" 'start second' && lab crash n2 && boots n2 && told_event restarted 'n2 was lost' &&
		allow_step 2 && wait $runner && has_lines "$DIR/out" 'start second first'
}

# test_protect_slices WORK: another program fills the second slice of a file. Then the job does WORK.
test_protect_slices() {
	needs_disks && step_dirs && GPID=$(as n1 "$ctl" run -d --to n2 --protect 1h -- sh -c 'exec 3>$1; echo a >&3
		until [ -e $0.1 ]; do sleep 0.2; done; eval "$2"; touch $0.2
		until [ -e $0.3 ]; do sleep 0.2; done; echo c >&3' "$STEP" "$DIR/out" "$1") && has_lines "$DIR/out" a &&
		checkpoints_now && as n1 sh -c 'echo other | dd of=$0 bs=1 seek=$1 conv=notrunc' "$DIR/out" "$2" &&
		allow_step 1 && reached_step 2 && loses n2 && protect_recovers && regains n2 && allow_step 3 &&
		home_status 0 && has_lines "$DIR/out" "$3"
}

# test_protect_shares SCRIPT STATUS [WORK [END]]: SCRIPT runs the job as "$@", and calls "later" after
# its checkpoint. The job then does WORK, and after its restart also END.
test_protect_shares() {
	local runner status=0 GPID=

	needs_disks && step_dirs && as n1 sh -c 'seq 4 >$0' "$DIR/in" || return
	LIMIT=$((300 * SLOW)) as n1 env -C "$DIR" sh -c 'later() { until [ -e $0.1 ]; do sleep 0.2; done; "$@"; touch $0.2; }
		'"$1"'; wait $!' "$STEP" "$ctl" run --to n2 --protect 1h -- sh -c 'touch $0.started
		await() { until [ -e $0.$1 ]; do sleep 0.2; done; }; await 2; eval "$1"; touch $0.4; await 3; eval "$2"' \
		"$STEP" "${3:-}" "${4:-}" &
	runner=$!
	reached_step started && GPID=$(protect_newest) && checkpoints_now && allow_step 1 && reached_step 4 &&
		loses n2 && protect_recovers && regains n2 && allow_step 3 || return
	wait $runner || status=$?
	[ $status = "$2" ] || { echo "status $status"; on n1 timeout 3 "$ctl" events --since 0 | tail; return 1; }
}

# test_protect_shares_since_home NODE: after its last checkpoint there, the job opens a named pipe.
# That brings it home, and prevents further checkpoints. Its shell has the pipe too, but nobody uses it.
test_protect_shares_since_home() {
	local runner

	needs_disks && step_dirs && as n1 mkfifo "$DIR/pipe" || return
	LIMIT=$((300 * SLOW)) as n1 env -C "$DIR" sh -c 'exec </dev/null >out 7<>pipe; "$@" 7<&-; echo "status $?"' - \
		"$ctl" run --to "$1" --protect 1h -- sh -c 'await() { touch $0.at.$1; until [ -e $0.$1 ]; do sleep 0.2; done; }
		await 1; exec 5<pipe; echo one; await 2; echo the-result' "$STEP" &
	runner=$!
	reached_step at.1 && GPID=$(protect_newest) && checkpoints_now && allow_step 1 && reached_step at.2 &&
		move n2 && loses n2 && protect_recovers && regains n2 && allow_step 2 && wait $runner &&
		has_lines "$DIR/out" 'one the-result status 0'
}

# test_protect_reads_at_home SHELL WORK: the job shares its standard input with its shell, which runs
# SHELL after the checkpoint. Then a named pipe brings the job home, where it first reads, in WORK.
test_protect_reads_at_home() {
	local runner status=0

	needs_disks && step_dirs && as n1 sh -c 'cd "$0" && mkfifo pipe && seq 4 >in' "$DIR" || return
	LIMIT=$((300 * SLOW)) as n1 env -C "$DIR" sh -c 'exec 3<in 7<>pipe; "$@" <&3 3<&- 7<&- &
		until [ -e $0.0 ]; do sleep 0.2; done; '"$1"'; touch $0.1; wait $!' "$STEP" \
		"$ctl" run --to n2 --protect 1h -- sh -c 'await() { touch $0.at.$1; until [ -e $0.$1 ]; do sleep 0.2; done; }
		await 1; exec 5<pipe; eval "$1"; await 2; echo "it has read $line"' "$STEP" "$2" &
	runner=$!
	reached_step at.1 && GPID=$(protect_newest) && checkpoints_now && allow_step 0 && reached_step at.2 &&
		protect_is 'n1 running' && move n2 && loses n2 && protect_recovers && regains n2 && allow_step 2 || return
	wait $runner || status=$?
	[ $status = 135 ] || { echo "status $status"; return 1; }
}

# test_protect_roots_input WORK RESULT: the job cannot open its input by the path. Root's shell reads
# a line of it after the checkpoint, and the job then does WORK. RESULT has the status and the rest.
test_protect_roots_input() {
	local runner

	step_dirs && on n1 sh -c 'umask 77; seq 4 >$0/in' "$DIR" || return
	LIMIT=$((300 * SLOW)) on n1 sh -c 'exec 3<$0; setpriv --reuid "$1" --regid "$(id -g "$1")" --clear-groups \
		"$2" run --protect 1h --to n2 -- sh -c "$3" "$4" "$5" <&3 3<&- &
		until [ -e $4.0 ]; do sleep 0.2; done; read -r x <&3; touch $4.1; wait $!; echo $? $(cat <&3)' \
		"$DIR/in" "$USER" "$ctl" 'await() { touch $0.at.$1; until [ -e $0.$1 ]; do sleep 0.2; done; }
		await 1; eval "$1"; await 2' "$STEP" "$1" >"$work/read" &
	runner=$!
	reached_step at.1 && GPID=$(protect_newest) && checkpoints_now && allow_step 0 && reached_step at.2 &&
		loses n2 && protect_recovers && regains n2 && allow_step 2 && wait $runner &&
		grep -x "$2" "$work/read" || { cat "$work/read"; return 1; }
}

# A member is killed just as the job leaves. The stopped keeper keeps its old copy as a zombie.
test_protect_member_killed() {
	protected -- sh -c 'sleep 300 & echo 1; wait; echo 2; exec sleep 300' &&
		becomes 60 1 logged_lines && is_saved || return
	LIMIT=$((60 * SLOW)) on n1 sh -c 'member=$(pgrep -P "$2") && keeper=$(ps -o ppid= -p "$2") &&
			kill -STOP $keeper || exit
		"$0" migrate "$1" n2 &
		until grep -q "^State:.Z" /proc/$member/status; do sleep 0.1; done
		kill -KILL $member && kill -CONT $keeper && wait $!' "$ctl" "$GPID" "$(field pid)" &&
		becomes 60 '1 2' logged_lines && is_saved && loses n2 || return
	protect_recovers || { regains n2; return 1; }
	regains n2 && poll 30 has_no_copy n2 && as n1 "$ctl" kill "$GPID"
}

# Only the home learns of the kill, and then it crashes too.
test_protect_kill_is_saved() {
	needs_disks || return
	protected --to n2 -- sleep 300 && is_saved && lab crash n2 || return
	as n1 "$ctl" kill -s KILL "$GPID"
	lab crash n1 && lab boot n1 && boots n2 && booted n1 && told_problem 'had been killed'
}

# A kill does not reach the host, and the user lets the job run on.
test_protect_lost_kill() {
	step_dirs && protected --to n2 -- sh -c "$steps" "$STEP" && is_saved && loses n2 || return
	as n1 "$ctl" kill -s KILL "$GPID"
	sleep 15
	regains n2 && protect_is "n2 running" && is_saved && is_saved && loses n2 && protect_recovers
	local status=$?
	regains n2 && [ $status = 0 ] && allow_step 2 && allow_step 3 && ends_with_7
}

# The host shuts down without a drain. The job would exit with 0 on init's SIGTERM.
test_protect_host_shuts_down() {
	local status=0

	needs_disks && step_dirs && protected --to n2 -- sh -c "trap 'exit 0' TERM; $steps" "$STEP" && is_saved &&
		on n2 sh -c 'echo "drain_seconds = 0" >>/etc/continuum/continuum.conf' || return
	ctl n2 reload && reboots n2 || status=1
	on n2 sed -i '/^drain_seconds = 0$/d' /etc/continuum/continuum.conf
	ctl n2 reload && [ $status = 0 ] && told_event restarted 'n2 was lost' && allow_step 2 && allow_step 3 &&
		ends_with_7
}

# The newest increment is damaged, and the one after it was never finished.
test_protect_damage() {
	local last status=0

	step_dirs && protected --to n2 -- sh -c "exec >>$DIR/out; $steps" "$STEP" &&
		has_lines "$DIR/out" 1 && is_saved && is_saved && allow_step 2 &&
		has_lines "$DIR/out" '1 2' && is_saved && on n2 pkill -STOP -x continuum-prote &&
		loses n2 || return
	last=$(protect_files | grep -v '\.new$' | tail -n 2 | head -n 1)
	on n1 sh -c 'head -c 999 "$0" >"${0%/*}/1-999999.increment.new"
		printf broken | dd of="$0" bs=1 seek=600 conv=notrunc status=none' "$last" &&
		protect_recovers && told_event protect 'is damaged .* the last whole one is used' ||
		status=1
	on n2 pkill -CONT -x continuum-prote
	regains n2 && [ $status = 0 ] && poll 30 has_no_copy n2 && is_saved && allow_step 3 &&
		ends_with_7 && has_lines "$DIR/out" '1 2 3'
}

# Root has opened the checkpoints to a group. The restart waits, and then tells all its notes.
test_protect_opened() {
	local status=0

	step_dirs && protected --to n2 -- sh -c 'echo 1; until [ -e "$0.2" ]; do sleep 0.2; done
		for i in $(seq 20); do echo x >>"$1.$i"; done; echo 2; until [ -e "$0.3" ]; do sleep 0.2; done
		exit 7' "$STEP" "$DIR/log" && as n1 sh -c 'for i in $(seq 20); do echo old >"$0.$i"; done' "$DIR/log" &&
		becomes 60 1 logged_lines && is_saved && on n2 pkill -STOP -x continuum-prote &&
		allow_step 2 && becomes 60 '1 2' logged_lines && loses n2 || return
	on n1 find $protect_dir -name '*.base' -exec chmod g+r {} + && as n1 "$ctl" recover "$GPID" &&
		told_problem 'must belong to root' &&
		on n1 chmod -R g-r $protect_dir && protect_is "n1 running" || status=1
	on n2 pkill -CONT -x continuum-prote
	regains n2 && [ $status = 0 ] && told_event protect 'more notes are in the log' &&
		on n1 grep "$GPID: .*$DIR/log" /var/log/continuum/continuumd.log >"$work/notes" &&
		(($(wc -l <"$work/notes") == 20)) &&
		allow_step 3 && ends_with_7 && has_lines "$DIR/log.20" 'old x'
}

# What a job may do: its ids, capabilities, limits and cgroup.
protect_rights() {
	on n1 sh -c 'cd "/proc/$0" && grep -E "^(Uid|Gid|Groups|Cap|NoNewPrivs)" status &&
		cat limits oom_score_adj loginuid && sed "s,/continuum-.*,," cgroup' "$(field pid)"
}

# It keeps its restrictions through three restarts. Then it is given up, and its work is kept.
test_protect_given_up() {
	local before group=/sys/fs/cgroup/protect.$count

	step_dirs && on n1 sh -c 'echo +memory >"${0%/*}/cgroup.subtree_control" && mkdir "$0" &&
		echo 100M >"$0/memory.max"' "$group" || return
	GPID=$(on n1 sh -c 'echo $$ >"$0/cgroup.procs" && ulimit -n 99 && exec "$@"' "$group" \
		setpriv --reuid "$USER" --regid nogroup --groups 7 --bounding-set -net_raw \
		"$ctl" run -d --protect 1s -- sh -c "$steps" "$STEP") &&
		becomes 60 1 logged_lines && before=$(protect_rights) &&
		grep -q "protect.$count" <<<"$before" || return
	for _ in 1 2 3; do
		move n2 && is_saved && loses n2 && protect_recovers &&
			diff - <(protect_rights) <<<"$before" && regains n2 &&
			poll 30 has_no_copy n2 || { regains n2; return 1; }
	done
	move n2 && is_saved && loses n2 && as n1 "$ctl" recover "$GPID"
	regains n2 && told_problem 'given up after 3 restarts' &&
		[ "$(field end)" = 'host lost' ] && poll 20 protect_has_nothing &&
		as n1 "$ctl" image "/var/lib/continuum/$GPID.checkpoint"
}

# The home loses its record, and then restarts the job. The host has told it the caller's limits.
test_protect_lost_record() {
	limited_cgroup memory.max=100M && step_dirs &&
		GPID=$(in_cgroup "$ctl" run -d --protect 1s -- sh -c "$steps" "$STEP") && becomes 60 1 logged_lines &&
		move n2 && is_saved && home_cycles 'rm /var/lib/continuum/state.db*' && home_finds "n2 running" &&
		is_saved && protect_restarts && job_has loginuid '^4711$' && move n3 &&
		job_limit memory.max $((100 << 20)) && allow_step 2 && allow_step 3 && ends_with_7
}

# Its checkpoints must not go to the node's own disk, below the mount point.
test_protect_unmounted() {
	local status

	on n1 sh -c 'cp /etc/fstab /run/fstab 2>/dev/null || : >/run/fstab; mkdir -pm 700 /shared/.protect
		echo "server:/ /shared/.protect nfs nofail" >>/etc/fstab' || return
	GPID=$(as n1 "$ctl" run -d --protect 1s sleep 1000) && told_problem '.protect is not mounted'
	status=$?
	on n1 cp /run/fstab /etc/fstab && [ $status = 0 ] && is_saved && ctl n1 kill -s KILL "$GPID"
}

# The home crashes, and the job is given up. Its kept checkpoint needs its temporary files.
test_protect_given_up_files() {
	local file=/tmp/given-up.$count

	needs_disks && step_dirs || return
	protected -- sh -c "echo data >$file; echo 1; until [ -e $STEP.2 ]; do sleep 0.2; done
		grep data $file && exit 7" && becomes 60 1 logged_lines && is_saved && is_saved || return
	for _ in 1 2 3; do lab crash n1 && boots n1 && told_event restarted 'n1 was lost' || return; done
	lab crash n1 && boots n1 && told_problem 'given up after 3 restarts' && allow_step 2 &&
		poll 60 as n1 "$ctl" restore -d "/var/lib/continuum/$GPID.checkpoint" && ends_with_7
}

# The job is at home when that crashes.
test_protect_home_crash() {
	needs_disks || return
	step_dirs && protected -- sh -c "$steps" "$STEP" && becomes 60 1 logged_lines && is_saved &&
		lab crash n1 && boots n1 && told_event restarted 'n1 was lost' &&
		move n2 && allow_step 2 && allow_step 3 && ends_with_7 &&
		becomes 10 '1 2 3' logged_lines
}

# The home holds the connection of the lost copy. Its peer must not see an end of the data.
test_protect_peer_reset() {
	local peer port=$((4800 + count))

	OUT=$SHARED/reset.$count
	as n1 sh -c 'exec "$@" >"$0"' "$OUT" python3 -uSc 'import socket, sys
server = socket.create_server(("127.0.0.1", int(sys.argv[1]))); server.settimeout(300); print("listens")
peer = server.accept()[0]; peer.settimeout(300); print("ready")
try: sys.exit(f"it has got {peer.recv(1)}")
except ConnectionResetError: pass' $port &
	peer=$!
	says "$OUT" ^listens && protected --to n2 -- bash -c "exec 3<>/dev/tcp/127.0.0.1/$port; exec sleep 900" &&
		says "$OUT" ^ready && saves_after true && lab crash n2 && boots n2 && wait $peer &&
		protect_is "n1 running" && as n1 "$ctl" kill -s KILL "$GPID" && home_status 137
}

# The crash takes the files in /tmp. One job works there, and sort has closed its runs there.
test_protect_temporary_files() {
	local sorter worker wait='until [ -e "$0.2" ]; do sleep 0.2; done'

	needs_disks || return
	step_dirs && protected -- sh -c "(seq 30000; echo 1 >&2; $wait; seq 30001 31000) |
		sort -S 64k -r | md5sum" "$STEP" && becomes 90 1 logged_lines && sorter=$GPID &&
		protected -- sh -c "cd \$(mktemp -d); echo 2 >f; echo 1; $wait; cat f" "$STEP" &&
		becomes 60 1 logged_lines && worker=$GPID && is_saved "$sorter" "$worker" &&
		lab crash n1 && boots n1 && allow_step 2 &&
		as n1 "$ctl" wait "$worker" && becomes 10 '1 2' logged_lines && GPID=$sorter &&
		as n1 "$ctl" wait "$sorter" &&
		becomes 10 "1 $(seq 31000 | LC_ALL=C sort -r | md5sum | xargs)" logged_lines &&
		becomes 20 '' on n1 ls /var/lib/continuum/protected
}

# The input was read before the job started, so its time does not show the job's read.
test_protect_input_read_before() {
	local file=/tmp/input.$count

	needs_disks || return
	step_dirs && as n1 sh -c 'find /tmp /dev/shm -mindepth 1 -user "$(id -u)" -delete
		echo one >"$0"; sleep 1; cat "$0"; sleep 4' "$file" &&
		protected -- sh -c 'echo >$2/used; cat $1; until [ -e $0.2 ]; do sleep 0.5; done; cat $1; exit 7' \
			"$STEP" "$file" "$DIR" && becomes 60 one logged_lines && is_saved && lab crash n1 && boots n1 &&
		allow_step 2 && ends_with_7 && becomes 10 'one one' logged_lines
}

# The job first reads its input after a checkpoint, and the next is not due for an hour.
test_protect_input_read_later() {
	local file=/tmp/later.$count

	needs_disks && step_dirs && as n1 sh -c 'echo one >$0; sleep 4' "$file" &&
		GPID=$(as n1 "$ctl" run -d --protect 1h -- sh -c 'for i in 1 2; do
			until [ -e $0.$i ]; do sleep 0.5; done; cat $1; done; exit 7' "$STEP" "$file") &&
		saves_after allow_step 1 && lab crash n1 && boots n1 && allow_step 2 && ends_with_7 &&
		becomes 10 'one one' logged_lines
}

# The crash comes before any job has read its input. One input is too large for a checkpoint.
test_protect_unread_input() {
	local name=/tmp/unread.$count await='until [ -e $0.2 ]; do sleep 1; done' small large listed
	local deep

	needs_disks && step_dirs && as n1 sh -c 'find /tmp /dev/shm -mindepth 1 -user "$(id -u)" -delete
		echo one >$0.small; seq 400000 >$0.large; mkdir $0.d; cp $0.large $0.d/in; sleep 4' "$name" || return
	protected -- sh -c "$await"'; cat $1.small; rm $1.small; [ ! -e $1.small ]' "$STEP" "$name" && small=$GPID &&
		protected -- sh -c "$await"'; cat $1.large | wc -l' "$STEP" "$name" && large=$GPID &&
		protected -- sh -c "$await"'; ls /tmp | wc -l' "$STEP" && listed=$GPID &&
		protected -- sh -c ':>$1.d/out; '"$await"'; cat $1.d/in | wc -l' "$STEP" "$name" && deep=$GPID &&
		is_saved "$small" "$large" "$listed" "$deep" && lab crash n1 && boots n1 &&
		is_saved "$small" "$large" "$listed" "$deep" && allow_step 2 || return
	GPID=$small && home_status 0 && becomes 10 one logged_lines &&
		GPID=$large && ends_incomplete && told_event outage "missed $name.large" &&
		GPID=$listed && ends_incomplete && GPID=$deep && ends_incomplete &&
		told_event outage "missed $name.d/\.\.\.,"
}

# Other programs change and remove files after the checkpoint of a job that never uses them.
test_protect_outdated_input() {
	local name=/tmp/later.$count list=/var/lib/continuum/temporary.names other call jobs=()

	needs_disks && step_dirs && as n1 sh -c 'find /tmp /dev/shm -mindepth 1 -user "$(id -u)" -delete
		echo 1 | tee $0 $0.gone $0.log; sleep 4' "$name" &&
		protected --pin -- sh -c 'until [ -e $0.2 ]; do sleep 1; done' "$STEP" && other=$GPID && is_saved &&
		on n1 pkill -STOP -x continuum-prote && as n1 sh -c 'echo 2 | tee $0 $0.log; mv $0.gone $0.new' "$name" || return
	for call in 'cat $0 | :' 'echo 3 >>$0.log'; do
		reads_later n2 "$call" && jobs+=("$GPID") || return
	done
	poll 60 on n1 grep -qs "$name.new" $list && lab crash n1 && boots n1 && GPID=$other protect_is "n1 running" &&
		on n1 test ! -e "$name" -a ! -e "$name.gone" && allow_step 2 && GPID=$other home_status 0 || return
	for GPID in "${jobs[@]}"; do ends_incomplete || return; done
}

# The reboot brings back an unrelated file that no checkpoint could take.
test_protect_unused_after_reboot() {
	local name=/tmp/unused.$count

	needs_disks && step_dirs && as n1 sh -c 'find /tmp /dev/shm -mindepth 1 -user "$(id -u)" -delete
		echo one >$0.in; seq 400000 >$0.large; sleep 4' "$name" &&
		protected --pin -- sh -c 'for i in 1 2; do until [ -e $0.$i ]; do sleep 1; done; cat $1.in; done' \
			"$STEP" "$name" && is_saved && reboots n1 && on n1 test -s "$name.large" && allow_step 1 &&
		becomes 60 one logged_lines && is_saved && lab crash n1 && boots n1 && allow_step 2 &&
		home_status 0 && becomes 10 'one one' logged_lines
}

# After its checkpoint, the job rotates its log and renames its working directory.
test_protect_renames() {
	needs_disks || return
	step_dirs && protected -- sh -c 'mkdir $1/a; cd $1/a; exec 3>>log; echo 1 >&3
		until [ -e "$0.2" ]; do sleep 0.2; done; mv log old; exec 3>>log; mv $1/a $1/b; echo 2 >&3
		until [ -e "$0.3" ]; do sleep 0.2; done; exit 7' "$STEP" "$DIR" &&
		has_lines "$DIR/a/log" 1 && move n2 && is_saved && on n2 pkill -STOP -x continuum-prote &&
		allow_step 2 && has_lines "$DIR/b/log" 2 && lab crash n2 && boots n2 && allow_step 3 &&
		ends_with_7 && has_lines "$DIR/b/old" 1 && has_lines "$DIR/b/log" 2
}

test_protect_links() {
	needs_disks || return
	step_dirs && protected -- sh -c "$with_links" "$STEP" && becomes 60 1 logged_lines && is_saved &&
		lab crash n1 && boots n1 && allow_step 2 && has_used_links
}

# The job changes files in /tmp all the time, so their copies are newer than its checkpoint. The
# second crash comes before it has another one.
test_protect_busy_temporary_files() {
	local program='$| = 1; chdir "/tmp"; $step = shift; $name = "busy.$$";
		sub put { open(my $f, $_[0], "$name.$_[1]") or die; print $f $_[2] }
		sub get { open(my $f, "<", "$name.$_[0]") or die; <$f> }
		put(">", "n", 0); put(">", "list", ""); print "1\n";
		until (-e $step) { put("+<", "n", get("n") + 1); put(">>", "list", "x"); $i++;
				   select undef, undef, undef, 0.002 }
		print get("n") - $i, " ", length(get("list")) - $i, "\n"; exit 7'

	needs_disks || return
	step_dirs && GPID=$(as n1 "$ctl" run -d --protect 5s -- perl -e "$program" "$STEP.2") &&
		becomes 60 1 logged_lines && is_saved && is_saved &&
		lab crash n1 && boots n1 && told_event restarted 'restart 1' &&
		lab crash n1 && boots n1 && allow_step 2 && ends_with_7 &&
		becomes 10 '1 0 0' logged_lines
}

# Another job of the user was last saved before this one had changed and removed its files.
test_protect_others_temporary_files() {
	local file=/tmp/others.$count worker

	needs_disks || return
	step_dirs && protected -- sh -c "echo old | tee $file.a >$file.b; echo 1
		until [ -e $STEP.2 ]; do sleep 0.2; done; echo new >$file.a; rm $file.b; echo 2
		until [ -e $STEP.3 ]; do sleep 0.2; done; cat $file.*; exit 7" &&
		becomes 60 1 logged_lines && is_saved && worker=$GPID &&
		GPID=$(as n1 "$ctl" run -d --protect 1h -- sh -c ":>$file-own; $steps" "$STEP") &&
		becomes 60 1 logged_lines && saves_after ctl n1 suspend "$GPID" || return
	allow_step 2 && GPID=$worker becomes 60 '1 2' logged_lines && is_saved "$worker" &&
		lab crash n1 && boots n1 && told_event restarted 'n1 was lost' &&
		as n1 "$ctl" kill -s KILL "$GPID" && GPID=$worker && allow_step 3 && ends_with_7 &&
		becomes 10 '1 2 new' logged_lines
}

# The checkpoint of a bystander has seen an older state of a counter, and another program's lock.
test_protect_bystander() {
	local file=/tmp/bystander.$count bystander

	needs_disks && step_dirs && as n1 sh -c 'echo 0 >$0' "$file" &&
		GPID=$(as n1 "$ctl" run -d --protect 1h -- sh -c ":>$DIR/used; $steps" "$STEP") &&
		becomes 60 1 logged_lines && bystander=$GPID && sleep 2 && as n1 sh -c 'cat $0; mkdir $0.lock' "$file" &&
		checkpoints_now && as n1 rmdir "$file.lock" &&
		protected -- perl -e '$| = 1; $large = join "", map { pack "d", rand } 1 .. 1e5; $large x= 40;
			system "echo 1 >$ARGV[1]"; print "1\n"; sleep 1 until -e "$ARGV[0].2";
			system "cat $ARGV[1]; ls -d $ARGV[1]* | wc -l"; exit 7' "$STEP" "$file" &&
		becomes 60 1 logged_lines && is_saved && lab crash n1 && boots n1 &&
		told_event restarted 'n1 was lost' && GPID=$bystander told_event restarted 'n1 was lost' &&
		as n1 "$ctl" kill -s KILL "$bystander" && allow_step 2 && ends_with_7 && becomes 10 '1 1 1' logged_lines
}

# The home's daemon dies when a suspended job has been restored, but the restart is not reported.
test_protect_daemon_dies_in_restart() {
	local begin catcher helper='continuum-protect restart'

	step_dirs && protected --to n2 -- sh -c "$steps" "$STEP" && becomes 60 1 logged_lines &&
		ctl n1 suspend "$GPID" && begin=${EPOCHREALTIME/./} && poll 90 saved_since "$begin" &&
		loses n2 || return
	LIMIT=120 on n1 chrt -f 1 sh -c ':>$1; until pid=$(pgrep -of "^$0"); do sleep 0.05; done
		until read -r child <"/proc/$pid/task/$pid/children"; [ "$child" ]; do sleep 0.02; done
		kill -STOP "$pid"' "$helper" "$STEP.watched" &
	catcher=$!
	poll 30 test -e "$(here "$STEP.watched")" && protect_recovers suspended &&
		wait $catcher && on n1 pkill -KILL -ox continuumd && goes_up n1 &&
		on n1 pkill -CONT -f "^$helper" && told_event restarted 'n2 was lost' &&
		protect_is "n1 suspended" && regains n2 && as n1 "$ctl" resume "$GPID" && is_saved &&
		allow_step 2 && allow_step 3 && ends_with_7
}

# Its watches would stay at home, where no checkpoint on n2 could read them.
test_protect_inotify() {
	step_dirs && as n1 sh -c 'echo ready >"$0/log"' "$DIR" && protected -- tail -f "$DIR/log" &&
		poll 60 has_logged ready && is_saved &&
		says_and_fails 'inotify that no checkpoint' as n1 "$ctl" migrate "$GPID" n2 && is_saved &&
		put_down
}

# A file arrives after the last checkpoint, and the home crashes. The restarted job gets no event.
test_protect_missed_event() {
	needs_disks && step_dirs && GPID=$(as n1 "$ctl" run -d --protect 1h -- perl -e '$| = 1;
		$watch = syscall 253; syscall 254, $watch, $ARGV[1], 8; print "ready\n";
		sleep 1 until -e "$ARGV[0].1"' "$STEP" "$DIR") && poll 60 has_logged ready &&
		checkpoints_now || return
	as n1 sh -c 'sleep 1; echo work >$0/new; sync' "$DIR" && lab crash n1 && allow_step 1 && boots n1 &&
		home_status 135
}

warns_root() { ctl n1 run -d --protect 1h -- true 2>&1 | grep 'a job of root stays on n1'; }

# The home crashes. The holder of a lock is large, so the job that waits for it is ready first.
# Another program's placeholder of tar in /tmp must not keep either from restarting.
test_protect_lock_order() {
	local holder

	needs_disks || return
	step_dirs && protected -- perl -e '$| = 1; $large = join "", map { pack "d", rand } 1 .. 1e5; $large x= 40;
		open L, ">", "$ARGV[1]/lock"; flock L, 2; print "locked\n"; sleep 1 until -e "$ARGV[0].1";
		open O, ">>", "$ARGV[1]/order"; print O "first\n"; close O; exit 7' "$STEP" "$DIR" &&
		poll 90 has_logged locked && holder=$GPID &&
		protected -- sh -c 'echo ready; flock $0/lock sh -c "echo second >>$0/order"; exit 7' "$DIR" &&
		poll 90 has_logged ready && as n1 sh -c 'umask 777; : >$0' "/tmp/placeholder.$count" &&
		is_saved "$holder" "$GPID" && lab crash n1 && boots n1 &&
		told_event restarted 'n1 was lost' && GPID=$holder told_event restarted 'n1 was lost' &&
		allow_step 1 && ends_with_7 && GPID=$holder ends_with_7 && has_lines "$DIR/order" 'first second'
}

# The job appends a line and is saved for a reboot. It then prevents checkpoints, and its home crashes.
test_protect_crash_after_reboot() {
	needs_disks || return
	step_dirs && GPID=$(as n1 "$ctl" run -d --pin --protect 1h -- sh -c 'id=/proc/sys/kernel/random/boot_id
		read first <$id; echo ready; until [ -e $0.1 ]; do sleep 0.2; done; echo line >>$1/out
		while read now <$id; [ $now = $first ]; do sleep 0.05; done; exec 9</proc/locks; echo rebooted
		until [ -e $0.2 ]; do sleep 0.2; done; exit 7' "$STEP" "$DIR") && poll 90 has_logged ready &&
		poll 90 saved_since 0 && allow_step 1 && has_lines "$DIR/out" line && reboots n1 &&
		poll 90 has_logged rebooted && sleep 3 && lab crash n1 && boots n1 &&
		told_event restarted 'n1 was lost' && allow_step 2 && ends_with_7 && has_lines "$DIR/out" line
}

# The host crashes while the home is shut down, which has copied the job's programs.
test_protect_crash_in_reboot() {
	needs_disks || return
	step_dirs && GPID=$(as n1 "$ctl" run -d --to n2 --protect 1h -- sh -c "$steps" "$STEP") &&
		becomes 60 1 logged_lines && poll 90 saved_since 0 && lab shutdown n1 && lab crash n2 &&
		lab boot n2 && boots n1 && told_event restarted 'n2 was lost' && allow_step 2 && allow_step 3 &&
		ends_with_7 && becomes 10 '1 2 3' logged_lines
}

# After its checkpoint, the job changes temporary files both before and after its home reboots.
test_protect_changes_around_reboot() {
	local dir=/tmp/around.$count

	needs_disks || return
	step_dirs && GPID=$(as n1 "$ctl" run -d --to n2 --protect 1h -- sh -c 'mkdir $1; cd $1; exec 3>open
		echo 1 | tee closed >&3; echo 1 >count; echo 1
		for i in 2 3; do until [ -e $0.$i ]; do sleep 0.2; done
			echo $i | tee -a closed >&3; echo $(($(cat count) + 1)) >count
			echo x >$(mktemp new.XXXXXX); echo $i; done
		until [ -e $0.4 ]; do sleep 0.2; done; cat open closed count new.*; rm -r $1; exit 7' "$STEP" "$dir") &&
		becomes 60 1 logged_lines && checkpoints_now && on n2 pkill -STOP -x continuum-prote &&
		allow_step 2 && becomes 60 '1 2' logged_lines && reboots n1 &&
		allow_step 3 && becomes 90 '1 2 3' logged_lines && lab crash n2 && boots n2 &&
		told_event restarted 'n2 was lost' && allow_step 4 && ends_with_7 &&
		becomes 10 '1 2 3 1 2 3 1 2 3 3 x x' logged_lines
}

# The restart says why the job does not run, and that its offset is its own now.
test_protect_restart_notes() {
	local begin

	needs_disks || return
	step_dirs && as n1 sh -c 'seq 5 >$0' "$DIR/in" && GPID=$(as n1 sh -c 'exec 3<$0; "$@"
		setsid sleep 1000 >/dev/null 2>&1 &' "$DIR/in" "$ctl" run -d --protect 1s -- sh -c "$steps" "$STEP") &&
		becomes 60 1 logged_lines && ctl n1 suspend "$GPID" && begin=${EPOCHREALTIME/./} &&
		poll 90 saved_since "$begin" && is_saved && lab crash n1 && boots n1 &&
		told_event '[a-z]+' "no longer shares its offset in $DIR/in" &&
		told_event '[a-z]+' "continuumctl resume $GPID" && as n1 "$ctl" kill -s KILL "$GPID"
}

# A temporary file is too large to be saved. The job must not go on without it.
test_protect_large_temporary_file() {
	needs_disks || return
	step_dirs && protected -- sh -c "head -c 3M /dev/zero >/tmp/large; $steps" "$STEP" &&
		becomes 60 1 logged_lines && is_saved && told_event '[a-z]+' 'cannot save /tmp/large' &&
		lab crash n1 && boots n1 &&
		told_event '[a-z ]+' 'not restarted.*removed /tmp/large'
}

# One large store stands for those of many jobs. Only the jobs of its own user lack room.
test_protect_stores_of_one_user() {
	local first job='echo data >/tmp/share.$(id -u); sleep 1000'

	needs_disks && protected --protect 1h -- sh -c ':>/tmp/first; sleep 1000' && checkpoints_now && first=$GPID &&
		on n1 sh -c 'truncate -s 1G "$(ls -d /var/lib/continuum/protected/*[0-9])"' &&
		protected -- sh -c "$job" && told_event '[a-z]+' 'cannot save /tmp/share' && put_down &&
		USER=daemon protected -- sh -c "$job" && is_saved && is_saved &&
		! on n1 timeout 3 "$ctl" events --since 0 | grep " $GPID .*cannot save" &&
		ctl n1 kill -s KILL "$GPID" && GPID=$first put_down
}

# Other programs of the user have too much in /tmp. Only the jobs that have read there depend on it.
test_protect_unrelated_temporary_files() {
	local dir=/tmp/others.$count node readers=() jobs=()

	needs_disks && step_dirs && as n1 sh -c 'mkdir $0; echo ready >$0/input' "$dir" || return
	for node in n1 n2; do
		protected --to $node -- sh -c 'echo >$2/used; cat $1/input; sleep 1000' "$STEP" "$dir" "$DIR" &&
			poll 90 has_logged ready && readers+=("$GPID") &&
			protected --to $node -- sh -c 'echo ready >$1; cat $1; until [ -e $0.1 ]; do sleep 1; done
				grep -q ready $1 && exit 7' "$STEP" "/tmp/own.$count.$node" &&
			poll 90 has_logged ready && jobs+=("$GPID") || return
	done
	as n1 sh -c 'head -c 2M /dev/zero >$0/large; cd /tmp; seq -f "$0.%g" 300 | xargs touch' "$dir" &&
		is_saved "${readers[@]}" "${jobs[@]}" && lab crash n1 && lab crash n2 && lab boot n2 && boots n1 &&
		allow_step 1 || return
	for GPID in "${jobs[@]}"; do ends_with_7 || return; done
	for GPID in "${readers[@]}"; do told_event '[a-z ]+' "not restarted.*removed $dir" || return; done
	as n1 sh -c 'rm -rf $0 $0.*' "$dir"
}

# Saving the temporary files must not bring a job home that has one of them mapped.
test_protect_mapped_temporary_file() {
	local file=/tmp/mapped.$count

	step_dirs && protected --to n2 -- python3 -Suc 'import mmap, os, sys, time
fd = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT); os.write(fd, b"x")
m = mmap.mmap(fd, 1); m[0] = 1; print(1); time.sleep(600)' "$file" &&
		becomes 60 1 logged_lines && is_saved && is_saved &&
		on n1 grep -qr "$file" /var/lib/continuum/protected &&
		protect_shows "n2 running" || { ctl n1 ps; on n1 timeout 5 "$ctl" events --since 0; return 1; }
	as n1 "$ctl" kill "$GPID" && on n1 rm "$file"
}

# A descriptor that no checkpoint can have is named, for as long as it is open.
test_protect_refusal() {
	step_dirs && protected -- sh -c "mkdir $DIR/a; exec 3>$DIR/a/file; chmod 0 $DIR/a
		until [ -e $STEP.1 ]; do sleep 0.2; done; exec 3>&-; $steps" "$STEP" &&
		told_problem 'is unprotected: fd 3.*may not open again' &&
		told_event unprotected 'fd 3' && allow_step 1 && is_saved &&
		[ -z "$(protect_problem)" ] && allow_step 2 && allow_step 3 && ends_with_7 &&
		fails as n1 "$ctl" run --protect 10ms -- true
}

# The job rewrites a file that is too large for the journal, long before its interval is over.
test_protect_outdated() {
	step_dirs && as n1 sh -c 'yes | head -c 8M >"$0"' "$DIR/large" &&
		GPID=$(as n1 "$ctl" run -d --protect 1h --to n2 -- sh -c "until [ -e $STEP.1 ]; do sleep 0.2; done
			head -1 $DIR/large; echo new >$DIR/large; $steps" "$STEP") &&
		told_event protect 'has a checkpoint' && allow_step 1 && has_lines "$DIR/large" new &&
		SLOW=$((4 * SLOW)) is_saved && loses n2 && protect_recovers && regains n2 && allow_step 2 &&
		allow_step 3 && ends_with_7
}

protect_refused() {
	protected "${@:2}" -- sleep 300 && told_problem "$1" && as n1 "$ctl" kill "$GPID"
}

protect_second_waits() {
	local first

	protected -- sleep 300 && is_saved && first=$GPID && protected -- sleep 300 &&
		told_problem protect_user_jobs && as n1 "$ctl" kill "$first" && is_saved &&
		as n1 "$ctl" kill "$GPID"
}

test_protect_quotas() {
	protect_sets n1 'protect_user_max = 1M' protect_refused protect_user_max &&
		protect_sets n1 'protect_user_jobs = 1' protect_second_waits
}

test_protect_bad_directory() {
	on n2 mkdir -m 700 "/tmp/own.$count" && as n2 mkdir -m 700 "/tmp/users.$count" &&
		protect_sets n2 "protect_dir = /tmp/own.$count" \
			protect_refused 'must share' --to n2 &&
		protect_sets n2 "protect_dir = /tmp/users.$count" \
			protect_refused 'must belong to root' --to n2
}

protect_has_folded() { ! protect_files | grep -q -- '-000001\.'; }

# A job that keeps changing all of its memory never has more than two chains.
test_protect_folds() {
	local run_options=(--protect 1s)

	start heap 4 hot && is_saved && poll 90 protect_has_folded && is_saved &&
		(($(protect_files | grep -c 'base$') <= 2)) && stop
}

# Some blocks of the checkpoint are only on the lost host and on a node that is cut off for a while.
test_protect_blocks_away() {
	local run_options=(--protect 1s --to n2) status=0

	protect_sets n1 'protect_dir =' start heap 16 warm && is_saved && lab net n3 cut && loses n2 &&
		as n1 "$ctl" recover "$GPID" && sleep 15 || status=1
	lab net n3 heal && protect_is "n1 running" && stop || status=1
	regains n2 && poll 30 has_no_copy n2 && poll 30 sees_no_blocks on && return $status
}

# Some blocks are only on the two nodes that stop. The next checkpoint must not build on them.
test_protect_blocks_lost() {
	local run_options=(--protect 1s --pin) status=0

	needs_disks && protect_sets n1 'protect_dir =' start heap 24 warm && is_saved &&
		on n1 pkill -STOP -x continuum-prote && lab crash n2 && lab crash n3 && lab boot n2 && boots n3 &&
		booted n2 && on n1 pkill -CONT -x continuum-prote && is_saved && is_saved || return
	lab crash n1 && boots n1 && protect_is "n1 running" && told_event restarted 'n1 was lost' && stop || status=1
	poll 30 sees_no_blocks on && return $status
}

# No regular checkpoint is due after the loss. An early one waits three times as long as the last took.
test_protect_blocks_renewed() {
	local run_options=(--protect 1h --pin) begin status=0

	needs_disks && protect_sets n1 'protect_dir =' start heap 4 warm && poll 90 saved_since 0 &&
		lab crash n2 && lab crash n3 && lab boot n2 && boots n3 && booted n2 &&
		begin=${EPOCHREALTIME/./} && poll 300 saved_since $((begin - 10000000)) &&
		sleep 20 || return
	lab crash n1 && boots n1 && protect_is "n1 running" && stop || status=1
	poll 30 sees_no_blocks on && return $status
}

names_capability() {
	GPID=$(on n1 "$ctl" run -d --protect 1s -- setpriv --reuid "$USER" --regid nogroup --clear-groups \
		--inh-caps +net_raw --ambient-caps +net_raw sleep 1000) &&
		told_problem 'its restart needs allow_root' && ctl n1 kill -s KILL "$GPID"
}

test_protect_hot() {
	local run_options=(--protect 1s)

	start heap 20 hot && is_saved &&
		! on n1 sh -c 'find "$0"/*/*."$1"-* -name "[0-9]*" -size +30M | grep .' $protect_dir "${GPID#*.}" &&
		stop
}

# Use up the quota with sealed blocks of the job, as helpers do that die in a checkpoint.
leaks_blocks() {
	on n1 sh -c 'exec python3 "$0" leak $(pgrep -ax continuum-prote | cut -d " " -f 4)' \
		"$top/selftests/vm/guest/device.py"
}

test_protect_blocks_leaked() {
	local run_options=(--protect 1s --pin) status=0

	quota 0 16 && protect_sets n1 'protect_dir =' start heap 1 warm && is_saved &&
		on n1 pkill -STOP -x continuum-prote && leaks_blocks && on n1 pkill -KILL -x continuum-prote &&
		is_saved && move n2 && loses n2 && protect_recovers && regains n2 && stop || status=1
	quota 0 0 && poll 30 sees_no_blocks on && return $status
}

# The quota has room for two bases, but not for an increment beside them.
test_protect_blocks_tight() {
	local status=0

	protect_sets n1 'protect_dir =' protected --pin -- python3 -c 'import os, time
memory = bytearray(2048 << 12)
for at in range(0, len(memory), 4096): memory[at:at + 4096] = os.urandom(4096)
while True: memory[::4096] = os.urandom(2048); time.sleep(0.2)' && quota 0 18 &&
		is_saved && is_saved && is_saved && is_saved || status=1
	ctl n1 kill -s KILL "$GPID"
	quota 0 0 && poll 30 sees_no_blocks on && return $status
}

# The job's second step holds 80 MiB until the third is allowed.
hungry_job() {
	STEP=$SHARED/step.$count
	GPID=$(as n1 "$ctl" run -d "$@" -- choom -n 1000 -- sh -c 'await() { until [ -e "$0.$1" ]; do sleep 0.2; done; }
		echo 1; await 2
		{ head -c 80M /dev/zero; echo full >"$0.full"; await 3; } | tail -n 1 | wc -c' "$STEP") &&
		becomes 60 1 logged_lines && move n2
}

# starves COMMAND...: let that job go on, call the OOM killer of n2, and run COMMAND. A node that
# really lacks memory can thrash for ten minutes before it kills.
starves() {
	allow_step 2 && says "$STEP.full" full && on n2 sh -c 'echo f >/proc/sysrq-trigger' &&
		poll 60 on n2 sh -c 'dmesg | grep -q "process $0: .*lack of memory"' "$GPID" &&
		allow_step 3 && "$@"
}

tells_of_memory() {
	on n2 sh -c 'timeout 3 "$0" events --since 0 | grep -q "$1.*lack of memory"' "$ctl" "$GPID"
}

test_host_out_of_memory() { hungry_job && quietly n2 starves ends_incomplete && tells_of_memory; }

kills_worker() {
	poll 90 on n2 pgrep -x tac && on n2 sh -c 'echo f >/proc/sysrq-trigger' &&
		poll 60 fails on n2 pgrep -x tac
}

# The command of one worker loses its input, and exits with 0.
test_map_out_of_memory() {
	local STEP=$SHARED/step.$count status=0

	seq 30000 >"$(here "$STEP.in")" || return
	as n1 "$ctl" map --chunk 64K --workers 3 --command "{ cat; until [ -e $STEP.1 ]; do sleep 1; done; } |
		choom -n 1000 tac | cat" "$STEP.in" >"$work/mapped" &
	quietly n2 kills_worker || status=1
	allow_step 1 && wait $! && sort -n "$work/mapped" | cmp - "$(here "$STEP.in")" && return $status
}

test_protect_out_of_memory() {
	hungry_job --protect 1s && is_saved && quietly n2 starves home_status 0 &&
		becomes 10 '1 83886080' logged_lines
}

# The crash brings the file back as it was before the append.
test_protect_appended_temporary() {
	local STEP=$SHARED/step.$count

	needs_disks || return
	GPID=$(as n1 "$ctl" run -d --protect 1h -- sh -c 'await() { echo $1; until [ -e "$0.$1" ]; do sleep 0.2; done; }
		t=$(mktemp); echo a >$t; await 1; echo b >>$t; mv $t "$0.result"; await 2; cat "$0.result"' "$STEP") &&
		becomes 60 1 logged_lines && checkpoints_now && allow_step 1 && becomes 60 '1 2' logged_lines &&
		lab crash n1 && boots n1 && allow_step 2 && home_status 0 && becomes 10 '1 2 a b' logged_lines
}

test_protect_refused_fork() {
	local run_options=(--protect 1s) status=0

	start dfork excess 32 && is_saved && ctl n1 set family_budget 16 || return
	touch "$(here "$STOP")" && says "$OUT" '^refused: .*budget' && is_saved && is_saved || status=1
	ctl n1 set family_budget 4096 && as n1 "$ctl" kill -s KILL "$GPID" && return $status
}

protect_tests() {
	add slow "protect: a temporary file is appended to and removed" test_protect_appended_temporary
	add -     "host: map repeats a worker that has lacked memory" test_map_out_of_memory
	add debug "host: a member is killed for lack of memory" test_host_out_of_memory
	add -    "protect: its host kills a member for lack of memory" test_protect_out_of_memory
	add slow "protect: memory that always changes is stored once" test_protect_hot
	add -    "protect: a refused fork does not end the checkpoints" test_protect_refused_fork
	add slow "protect: pages that are made to collide" test_protect_unseen twins
	add slow "protect: continuumd dies during a restart" test_protect_daemon_dies_in_restart
	add - "protect: root is told that its job stays" configured n1 'allow_root = no' warns_root
	add slow "protect: input that was read through /dev/stdin" test_protect_reopened_input
	add slow "protect: an input that root has opened is rewound" test_protect_inherited_input
	add slow "protect: a mapped file is replaced with the same size and time" \
		test_protect_remapped /local "unpack(b'b')"
	add slow "protect: a mapped file changes on a tmpfs" \
		test_protect_remapped /dev/shm "m = mapped('r+b'); m[0] += 1; m.close()"
	add slow,debug "protect: a shell in a redirection" test_protect_redirected
	add slow "protect: a large stack" test_protect_unseen stack
	add - "protect: a job that clears its soft-dirty bits" test_protect_watcher
	add gate,debug "protect: increments" test_protect_increments
	add slow "protect: the host crashes" test_protect_crash
	add slow "protect: a restored job stays protected" test_protect_restored
	add slow "protect: the host's clock is behind" test_protect_skew
	add slow "protect: a listener and appends, and the host crashes" test_protect_socket
	add debug,slow "protect: a new socket: it connects to a queue" test_protect_new_socket n2 \
		'assert socket.create_connection(at).recv(9)' \
		's = socket.create_server(at); go(); s.accept()[0].send(b"task")'
	add slow "protect: a new socket: it accepts a task" test_protect_new_socket n1 \
		'assert socket.create_server(at).accept()[0].recv(9)' \
		$'go(); s = socket.socket()\nwhile s.connect_ex(at): time.sleep(.2)\ns.send(b"task")'
	add slow "protect: a new socket: a lookup of a user is not told of" test_protect_new_socket n2 'pwd.getpwuid(0)'
	add debug,slow "protect: memory is whole after a restart" test_protect_memory
	add debug,slow "protect: pipes and a terminal" test_protect_foreground
	add debug,slow "protect: piped output comes once, after two restarts" test_protect_piped_output
	add slow       "protect: piped output comes once beside an impostor" test_protect_piped_beside_impostor
	add slow       "protect: piped output comes once to a slow reader" test_protect_piped_to_slow_reader
	add slow       "protect: piped output fits into the pipe of a late reader" test_protect_piped_to_late_reader
	add slow       "protect: piped output is whole when a signal ends the job" test_protect_piped_and_killed
	add slow       "protect: piped output that differs is kept, and told" test_protect_piped_differs
	add slow       "protect: piped output is told of after a visit home" test_protect_piped_at_home
	add slow       "protect: two jobs append to one file, and restart at once" test_protect_shared_results ''
	add slow       "protect: two jobs append to one file, and restart in turn" test_protect_shared_results 'a b'
	add slow       "protect: two jobs append to one file, which one had open" test_protect_shared_results 'a b' 'close b1 a2'
	add slow       "protect: two jobs append to one file, and one finds it shorter" test_protect_shared_results 'a b' close
	add slow       "protect: two jobs append to one file, and one restarts later" test_protect_shared_results_later loses_second
	add slow       "protect: two jobs append to one file on a shared file system" test_protect_shared_results_stay
	add slow       "protect: its results are moved away before the restart" test_protect_not_undone 'mv results old'
	add slow       "protect: its results are rotated before the restart" test_protect_not_undone 'mv results old; : >results'
	add slow       "protect: its results are emptied before the restart" test_protect_not_undone ': >results'
	add slow       "protect: its results in a new file are emptied" test_protect_not_undone ': >new' 'echo result >>new'
	add slow       "protect: its results in a new file are consumed" test_protect_not_undone 'rm new' 'echo result >tmp; mv tmp new'
	add slow       "protect: its results would overwrite those of others" test_protect_not_undone 'echo other >>results' 'echo result >results'
	add slow       "protect: its results are numbered together with those of others" test_protect_not_undone \
		'wc -l <results >>results' 'wc -l <results >>results'
	add slow       "protect: sharing: a privileged member has appended" test_protect_privileged_append
	add slow       "protect: sharing: a new file is consumed, and its home crashes" \
		test_protect_not_undone 'rm new; sync' 'echo result >tmp; mv tmp new' n1
	add slow       "protect: sharing: its input is replaced with the same size and time" test_protect_replaced_input
	add slow       "protect: sharing: it waits at a named pipe, and takes a task" test_protect_named_pipe : '>'
	add debug,slow "protect: sharing: it takes a task that waits in a named pipe" test_protect_named_pipe \
		'until [ -e $0.1 ]; do sleep 0.2; done' '<>'
	add slow       "protect: sharing: it splices from a named pipe" test_protect_used_pipe \
		'exec 3<>$1; echo task | python3 -c "import os; os.splice(0, 3, 9)"' \
		'exec 3<>$1; python3 -c "import os; os.splice(3, os.pipe()[1], 9)"'
	add slow       "protect: sharing: it holds a task in a named pipe" test_protect_used_pipe \
		'exec 3<>$1; echo task >&3; touch $1.full' 'until [ -e $1.full ]; do sleep 0.2; done; exec 3<$1'
	add slow       "protect: sharing: it only meets another at a named pipe" test_protect_used_pipe ': >$1' ': <$1'
	add -          "protect: a job with its own named pipe stays where it can be saved" test_protect_own_named_pipe
	add -          "protect: a job with a jobserver comes to where it can be saved" test_protect_jobserver
	add slow       "protect: two jobs map one file" test_protect_shared_mapping
	add slow       "protect: two jobs in the foreground share their output" test_protect_parallel_output
	add slow       "protect: sharing: a slice of another program stays" test_protect_slices : 4 'a c other'
	add slow       "protect: sharing: a slice stays that precedes its own write" \
		test_protect_slices 'echo b >&3' 6 'a b c other'
	add slow       "protect: sharing: the output of its shell is cut off" \
		test_protect_shares 'exec >out; "$@" & later echo shell' 135 'echo job'
	add slow       "protect: sharing: the output of only its shell stays" test_protect_shares \
		'exec >out; "$@" & later echo shell; wait $! && [ "$(xargs <out)" = "shell job" ]; exit' 0 : 'echo job'
	add slow       "protect: sharing: it reads in turns with its shell" \
		test_protect_shares 'exec 3<in; "$@" & later read -r line <&3' 135 'read -r line <&3'
	add slow       "protect: sharing: it reads on where its shell has stopped" \
		test_protect_shares 'exec 3<in; "$@" & later read -r line <&3' 0 : 'read -r line <&3; [ $line = 2 ]'
	add slow       "protect: sharing: only it has read" test_protect_shares \
		'exec 3<in; "$@" & later :; wait $! && read -r line <&3 && [ $line = 2 ]; exit' 0 'read -r line <&3'
	add slow       "protect: sharing: only its shell reads its standard input" test_protect_shares \
		'exec 3<in; "$@" <&3 3<&- & later read -r x <&3; wait $! && read -r x <&3 && [ $x = 2 ]; exit' 0
	add slow       "protect: sharing: its shell has read before its checkpoint" test_protect_shares \
		'exec 3<in; "$@" <&3 3<&- & until [ -e $0.started ]; do sleep 0.1; done; read -r x <&3; later :' \
		0 'read -r line; [ $line = 2 ] || exit'
	add slow       "protect: sharing: both read its standard input" test_protect_shares \
		'exec 3<in; "$@" <&3 3<&- & later read -r x <&3' 135 'read -r line'
	add slow       "protect: sharing: only it has written" test_protect_shares \
		'exec 3>log; echo a >&3; "$@" 4<in & later :; wait $! && echo c >&3 && [ "$(xargs <log)" = "a b c" ]; exit' \
		0 'read -r line <&4; echo b >&3'
	add slow       "protect: sharing: its checkpoint was made at home" test_protect_shares_since_home n1
	add slow       "protect: sharing: it has been at home since its checkpoint" test_protect_shares_since_home n2
	add slow       "protect: input: it first reads at home" test_protect_reads_at_home : 'read -r line'
	add slow       "protect: input: it reads at home after its shell, and closes it" \
		test_protect_reads_at_home 'read -r x <&3' 'read -r line; exec </dev/null'
	add slow       "protect: input: it reads after its shell, and closes it" test_protect_shares \
		'exec 3<in; "$@" <&3 3<&- & later read -r x <&3' 135 'read -r line; exec </dev/null'
	add slow       "protect: input: only it reads, and closes it" test_protect_shares \
		'exec 3<in; "$@" <&3 3<&- & later :' 0 'read -r line; exec </dev/null' '[ $line = 1 ]'
	add slow       "protect: input: only root's shell reads" test_protect_roots_input : '0 2 3 4'
	add slow       "protect: input: it reads after root's shell" test_protect_roots_input 'read -r line' '135 .*'
	add slow       "protect: a batch job appends to the same file" test_protect_shared_with_batch
	add slow       "protect: two jobs share their output" test_protect_shared_output
	add debug,slow "protect: a socket, a shared offset and a kill" test_protect_others
	add slow "protect: a kill of one member keeps the protection" test_protect_member_killed
	add slow "protect: a kill outlasts a crash of the home" test_protect_kill_is_saved
	add -    "protect: a job with inotify watches stays where it can be saved" test_protect_inotify
	add slow "protect: a restarted job has missed an event of inotify" test_protect_missed_event
	add slow "protect: the holder of a lock restarts before a waiter" test_protect_lock_order
	add slow "protect: a kill that was lost does not end the protection" test_protect_lost_kill
	add slow "protect: its host shuts down without a drain" test_protect_host_shuts_down
	add slow "protect: a crash follows a reboot" test_protect_crash_after_reboot
	add slow "protect: the host crashes during a reboot of the home" test_protect_crash_in_reboot
	add slow "protect: temporary files change around a reboot" test_protect_changes_around_reboot
	add slow "protect: a restart names a suspension and a shared offset" test_protect_restart_notes
	add slow "protect: the node with its blocks is cut off for a while" test_protect_blocks_away
	add slow "protect: two nodes with its blocks crash at once" test_protect_blocks_lost
	add slow "protect: the same within a long interval" test_protect_blocks_renewed
	add - "protect: a capability without allow_root is told" configured n1 'allow_root = no' names_capability
	add slow "protect: a checkpoint with a wrong mode is kept" test_protect_opened
	add slow "protect: a large removed file is not saved in memory" test_protect_large_removed_file
	add slow "protect: one file is open 900 times" test_protect_opened_often
	add slow "protect: the limits hold after its home has lost its record" test_protect_lost_record
	add slow "protect: a second, larger pool of workers goes on sharing" test_protect_second_pool
	add slow "protect: the job is larger than the room on its node's disk" test_protect_small_disk
	add slow "protect: checkpoints are compressed" test_protect_compressed
	add slow "protect: an outdated copy changes no file after a reboot of its home" test_protect_outdated_copy
	add slow "protect: a damaged increment" test_protect_damage
	add slow "protect: same rights, and given up after three restarts" test_protect_given_up
	add slow "protect: a job that is given up keeps its temporary files" test_protect_given_up_files
	add - "protect: protect_dir is not mounted" test_protect_unmounted
	add slow "protect: the home crashes" test_protect_home_crash
	add slow "protect: the peer of a lost copy sees a reset" test_protect_peer_reset
	add slow "protect: an input in /tmp whose time does not show the job's read" test_protect_input_read_before
	add slow "protect: an input in /tmp that is read after a checkpoint" test_protect_input_read_later
	add slow "protect: a restart does not bring outdated files of others back" test_protect_outdated_input
	add slow "protect: an input in /tmp that is not read yet comes back, or is missed loudly" test_protect_unread_input
	add slow "protect: an unused file that a reboot has kept does not bar a restart" test_protect_unused_after_reboot
	add slow "protect: temporary files in a crash" test_protect_temporary_files
	add slow "protect: links and named pipes in a crash" test_protect_links
	add slow "protect: a rotated log and a renamed directory" test_protect_renames
	add slow "protect: busy temporary files in a crash" test_protect_busy_temporary_files
	add slow "protect: the temporary files of another job" test_protect_others_temporary_files
	add slow "protect: a bystander brings no old temporary files back" test_protect_bystander
	add slow "protect: a temporary file that is too large" test_protect_large_temporary_file
	add slow "protect: the temporary files of a user's jobs share their room" test_protect_stores_of_one_user
	add slow "protect: temporary files that the job has not used" test_protect_unrelated_temporary_files
	add - "protect: a mapped temporary file" test_protect_mapped_temporary_file
	add slow "protect: an early checkpoint after a large change" test_protect_outdated
	add - "protect: a refusal is told" test_protect_refusal
	add - "protect: quotas" test_protect_quotas
	add - "protect: a wrong protect_dir" test_protect_bad_directory
	add - "protect: chains are folded" test_protect_folds
	add slow "protect: interrupted checkpoints have filled its quota of blocks" test_protect_blocks_leaked
	add slow "protect: increments leave room in the block store for the next base" test_protect_blocks_tight
	add -    "protect: a restore takes back a write to /dev/stderr" test_protect_log_redirected
}
