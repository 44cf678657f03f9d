# SPDX-License-Identifier: GPL-2.0
#
# Files that a job replaces, removes or overwrites after its checkpoint. The helpers are those of
# batch.sh and protect.sh.

changes=$top/selftests/vm/guest/changes.py

# changes_dirs disk|tmp|shared|DIRECTORY: sets DIR for the job, and makes one for an undisturbed run.
changes_dirs() {
	step_dirs || return
	case $1 in
	tmp) DIR=/tmp/changes.$count ;;
	shared) DIR=$SHARED/changes.$count ;;
	/*) DIR=$1/changes.$count ;;
	esac
	as n1 mkdir -p "$DIR" && on n1 install -d -o "$USER" "/local/plain.$count"
}

reached_step() {
	poll 300 test -e "$(here "$STEP.$1")" || { echo "no step $1"; as n1 "$ctl" logs "$GPID"; return 1; }
}

# changed_on PLACE NODE CASE...: the job was saved on NODE after two rounds, and has done two more.
changed_on() {
	changes_dirs "$1" && GPID=$(as n1 "$ctl" run -d -- "$changes" work "$DIR" "$STEP" "${@:3}") &&
		reached_step 1 && { [ "$2" = n1 ] || move "$2"; } && keep && allow_step 2 && reached_step 3
}

has_plain_result() {
	as n1 "$changes" work "/local/plain.$count" "" "$@"
	[ $? = 7 ] && diff <(as n1 "$changes" list "/local/plain.$count") <(as n1 "$changes" list "$DIR") ||
		{ cat "$work/restore"; return 1; }
}

changes_end() {
	ends_with_7 || { cat "$work/restore"; protect_problem; as n1 "$ctl" logs "$GPID"; return 1; }
}

# test_changes PLACE NODE CASE...: it is restored after a kill, and again after its end.
test_changes() {
	changed_on "$@" && put_down && allow_step 4 && bring_back n1 && changes_end &&
		restore_said 'is put back as it was' && bring_back n1 && changes_end &&
		has_plain_result "${@:3}"
}

# test_changes_on_return CASE...: the job has its mappings when it comes home.
test_changes_on_return() {
	changed_on disk n2 "$@" && { [ "$(host)" = n1 ] || move n1; } && allow_step 4 && ends_with_7 &&
		bring_back n1 && changes_end && has_plain_result "$@"
}

# test_changes_crash PLACE CASE...: the host of a protected job loses power.
test_changes_crash() {
	changes_dirs "$1" && protected --to n2 -- "$changes" work "$DIR" "$STEP" "${@:2}" &&
		reached_step 1 && is_saved && on n2 pkill -STOP -x continuum-prote && allow_step 2 &&
		reached_step 3 && protect_is "n2 running" && lab crash n2 && allow_step 4 && boots n2 &&
		: >"$work/restore" && changes_end && has_plain_result "${@:2}"
}

begin_batch_of() {
	as n1 sh -c 'echo $$ >"$0/pid"; exec "$@" 2>>"$0/said"' "$DIR" \
		"$ctl" batch --state "$DIR/state" -- "$@" &
	RUNNER=$!
}

begin_changing() { begin_batch_of "$changes" work "$DIR/job" "$STEP"; }

# The job is killed, and then the node forgets the journal.
test_changes_batch() {
	changes_dirs disk && as n1 mkdir "$DIR/job" &&
		begin_changing && reached_step 1 && signal_batch USR1 && batch_exits 85 &&
		begin_changing && allow_step 2 && reached_step 3 &&
		journal_has_step 3 && signal_batch KILL &&
		batch_exits 137 && left_running && ctl n1 down && goes_up n1 && all_alive && allow_step 4 &&
		begin_changing && batch_exits 7 && on n1 cat "$DIR/said" >"$work/restore" &&
		DIR=$DIR/job has_plain_result
}

# The job removes an input that is too large for the journal, so batch saves it again at once.
test_changes_batch_large() {
	step_dirs && as n1 sh -c 'yes | head -c 8M >"$0/input"' "$DIR" || return
	local steps="echo 1; until [ -e \$0.2 ]; do sleep 0.2; done; wc -l <$DIR/input; rm $DIR/input
		until [ -e \$0.3 ]; do sleep 0.2; done; exit 7"

	begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 && begin_batch &&
		allow_step 2 && has_lines "$DIR/out" '1 4194304' &&
		poll 60 on n1 test "$DIR/state/continuum.checkpoint" -nt "$DIR/out" && signal_batch KILL &&
		batch_exits 137 && left_running && allow_step 3 && begin_batch && batch_exits 7 &&
		has_lines "$DIR/out" '1 4194304'
}

# test_changes_batch_kept PLACE END: the job reads and destroys far more than the journal holds. An open
# namespace prevents the early checkpoint.
test_changes_batch_kept() {
	local setup='seq 1000000 >zip; seq 200000 | tee gone >cut; truncate -s 1M holes; echo x >>holes
		cp cut linked; ln linked link
		for i in 1 2 3 4 5 6 7; do seq $i 150000 >part$i; done
		sqlite3 db "create table t as select value as n, zeroblob(900) from generate_series(1, 1000)"'
	local changes='gzip -1n zip; cat part? | cksum; rm part?; cksum gone holes; rm gone holes; tail -n 1 cut
		: >cut; sqlite3 db "update t set n = n + 1; select sum(n) from t"; cksum zip.gz cut
		rm link; cksum linked; echo new >linked'
	local steps expected

	[ "$1" != disk ] || needs_disks || return
	changes_dirs "$1" && as n1 sh -c "mkdir $DIR/job; cd $DIR/job; $setup" &&
		expected=$(as n1 sh -c "cd /local/plain.$count; $setup; echo 1; $changes; ls; rm *" | xargs) || return
	steps="cd $DIR/job; echo 1; until [ -e \$0.2 ]; do sleep 0.2; done; exec 9</proc/self/ns/uts; $changes
		touch \$0.3; until [ -e \$0.4 ]; do sleep 0.2; done; ls; exit 7"
	begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 && begin_batch &&
		allow_step 2 && reached_step 3 && "$2" && allow_step 4 && begin_batch && batch_exits 7 &&
		has_lines "$DIR/out" "$expected" && on n1 test ! -e "$DIR/state" && as n1 rm -r "$DIR/job"
}

kills_batch() { signal_batch KILL && batch_exits 137 && left_running; }
crashes_batch() { lab crash n1 && { wait "$RUNNER" || boots n1; }; }

# The copies go when a later checkpoint has succeeded.
test_changes_kept_trimmed() {
	needs_disks && step_dirs && as n1 sh -c 'yes | head -c 8M >"$0/input"' "$DIR" || return
	local steps="echo 1; until [ -e \$0.2 ]; do sleep 0.2; done; exec 9</proc/self/ns/uts; wc -l <$DIR/input
		rm $DIR/input; touch \$0.3; until [ -e \$0.4 ]; do sleep 0.2; done; exec 9<&-
		until [ -e \$0.5 ]; do sleep 0.2; done; exit 7"
	local copies=(on n1 sh -c 'ls $0/state/*.old.*' "$DIR")

	begin_batch --every 2s && poll 60 on n1 test -e "$DIR/state/continuum.checkpoint" && allow_step 2 &&
		reached_step 3 && "${copies[@]}" && allow_step 4 && poll 90 fails "${copies[@]}" && allow_step 5 &&
		batch_exits 7
}

# Checkpoints fail at their last step. The job then loses its input again, and that is too large to copy.
test_changes_kept_first() {
	needs_disks && step_dirs && as n1 sh -c 'yes | head -c 8M >"$0/input"' "$DIR" || return
	local steps="cd $DIR; echo 1; until [ -e \$0.2 ]; do sleep 0.2; done; wc -l <input; seq 2000000 >input; touch \$0.3
		until [ -e \$0.4 ]; do sleep 0.2; done; truncate -s 4G input; : >input; touch \$0.5
		until [ -e \$0.6 ]; do sleep 0.2; done; exit 7"

	begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 && begin_batch --every 2s &&
		poll 60 fails on n1 test -e "$DIR/state/continuum.stopped" &&
		on n1 chattr +i "$DIR/state/continuum.checkpoint" && allow_step 2 && reached_step 3 &&
		poll 60 on n1 grep -q 'is not saved' "$DIR/said" && sleep $((6 * SLOW)) && allow_step 4 && reached_step 5 &&
		kills_batch && on n1 chattr -i "$DIR/state/continuum.checkpoint" && allow_step 6 && begin_batch &&
		batch_exits 7 && has_lines "$DIR/out" '1 4194304'
}

# A checkpoint that batch has not made does not replace its own.
test_changes_kept_other_checkpoint() {
	needs_disks && step_dirs && as n1 sh -c 'yes | head -c 8M >"$0/input"' "$DIR" || return
	local steps="echo 1; until [ -e \$0.2 ]; do sleep 0.2; done; exec 9</proc/self/ns/uts; wc -l <$DIR/input
		rm $DIR/input; until [ -e \$0.3 ]; do sleep 0.2; done; exec 9<&-; echo 2
		until [ -e \$0.4 ]; do sleep 0.2; done; exit 7"

	begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 && begin_batch &&
		allow_step 2 && poll 60 on n1 grep -q 'is not saved' "$DIR/said" && allow_step 3 &&
		has_lines "$DIR/out" '1 4194304 2' && GPID=$(ctl n1 ps | awk '/running/ { print $1 }') && keep &&
		sleep 2 && kills_batch && allow_step 4 && begin_batch && batch_exits 7 && has_lines "$DIR/out" '1 4194304 2'
}

# batch is killed while the job waits for the copy of a file, and so before the change.
test_changes_killed_while_kept() {
	needs_disks && step_dirs && as n1 sh -c 'yes | head -c 8M >"$0/input"' "$DIR" || return
	local steps="echo 1; until [ -e \$0.2 ]; do sleep 0.2; done; wc -l <$DIR/input
		until [ -e \$0.3 ]; do sleep 0.2; done; rm $DIR/input; exit 7"

	begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 && begin_batch &&
		allow_step 2 && has_lines "$DIR/out" '1 4194304' && signal_batch STOP && allow_step 3 &&
		as n1 timeout 60 sh -c 'until pgrep -r D -x rm; do sleep 0.1; done; kill -KILL $(cat $0/pid)' "$DIR" &&
		batch_exits 137 && left_running && on n1 test -e "$DIR/input" && begin_batch && batch_exits 7 &&
		has_lines "$DIR/out" '1 4194304'
}

# The job has written a large file anew, read that, and removed it.
test_changes_rewritten_removed() {
	changed_between 'yes | head -c 7M >big; chmod 640 big' \
		'[ "$(stat -c %s.%a big)" = 7340032.640 ] && echo x >big && grep x big && rm big || exit 1'
}

# test_changes_root_stand_in PLACE: root's job removes two large files. When it repeats that, it
# tries to read one.
test_changes_root_stand_in() {
	USER=root PLACE=$1 killed_after 'yes | head -c 7M | tee a >b' \
		'[ ! -e $0.4 ] || ! head -c 1 b || exit 1; [ -s a ] && rm a b || exit 2' &&
		USER=root bring_back n1 && USER=root changes_end
}

test_changes_large_unread() {
	changed_on disk n1 large_unread && put_down && allow_step 4 && bring_back n1 && changes_end &&
		restore_said 'large_unread is not put back.*had not read it' && has_plain_result large_unread
}

# The job has removed the start of a large file, and would remove another piece.
test_changes_large_collapsed() {
	needs_disks && step_dirs && as n1 sh -c 'yes | head -c 8M >"$0/data"' "$DIR" &&
		GPID=$(as n1 "$ctl" run -d -- sh -c 'echo 1; until [ -e $0.2 ]; do sleep 0.2; done
			fallocate -c -l 1M $1/data && touch $0.3; exec sleep 600' "$STEP" "$DIR") &&
		becomes 60 1 logged_lines && keep && allow_step 2 && reached_step 3 && put_down &&
		refused n1 'data cannot be put back' "$IMAGE"
}

# The job has claimed its work in a directory that is closed at the restore.
test_changes_hidden_claim() {
	step_dirs && as n1 mkdir "$DIR/claims" &&
		GPID=$(as n1 "$ctl" run -d -- sh -c 'echo 1; until [ -e $0.2 ]; do sleep 0.2; done
			mkdir $1/claims/one && touch $0.3; exec sleep 600' "$STEP" "$DIR") &&
		becomes 60 1 logged_lines && keep && allow_step 2 && reached_step 3 && put_down &&
		as n1 chmod 0 "$DIR/claims" && refused n1 'one cannot be put back.*cannot be searched' "$IMAGE"
}

# test_changes_large_updated NODE
test_changes_large_updated() {
	changed_on disk "$1" large_updated && put_down && allow_step 4 && bring_back n1 && changes_end &&
		restore_said 'large_updated.*had not read it' && has_plain_result large_updated
}

# test_changes_large_counted NODE CASE: the job reads through the descriptor by which it writes.
test_changes_large_counted() {
	changed_on disk "$@" && put_down && refused n1 'large_counted cannot be put back' "$IMAGE"
}

# The host has had the file in its cache since before the checkpoint.
test_changes_large_cached() {
	step_dirs && as n1 sh -c 'yes | head -c 8M >$0/big' "$DIR" && sleep 3 &&
		GPID=$(as n1 "$ctl" run -d --to n2 -- sh -c 'cd $1; pause() { touch $0.$1; until [ -e $0.$2 ]; do sleep 0.2; done; }
		cat big >/dev/null; pause 1 2; exec 3<>big; head -c 1 <&3; yes n | head -c 7M >&3; exec 3>&-
		pause 3 4' "$STEP" "$DIR") && reached_step 1 && keep && allow_step 2 && reached_step 3 && put_down &&
		refused n1 'big cannot be put back' "$IMAGE"
}

# killed_after BEFORE AFTER: a shell is saved between the two, and killed after them.
killed_after() {
	changes_dirs "${PLACE:-disk}" && GPID=$(as n1 "$ctl" run -d -- sh -c "cd \$1
		pause() { touch \$0.\$1; until [ -e \$0.\$2 ]; do sleep 0.2; done; }
		$1; pause 1 2; $2; pause 3 4; exit 7" "$STEP" "$DIR") && reached_step 1 && keep &&
		allow_step 2 && reached_step 3 && put_down && allow_step 4
}

changed_between() { killed_after "$@" && bring_back n1 && changes_end; }

# test_changes_open_abroad PLACE: the job's first checkpoint is made on n2. It has opened one input
# at home, and one there.
test_changes_open_abroad() {
	changes_dirs "$1" && GPID=$(as n1 "$ctl" run -d -- sh -c 'cd $1
		pause() { touch $0.$1; until [ -e $0.$2 ]; do sleep 0.2; done; }
		yes | head -c 2M | tee a >b; exec 3<a; pause 1 2; exec 4<b; pause 3 4
		n=$(cat <&3 | wc -l) m=$(cat <&4 | wc -l); exec 3<&- 4<&-; rm a; : >b; pause 5 6
		[ $n$m = 10485761048576 ] && exit 7' "$STEP" "$DIR") && reached_step 1 && move n2 && allow_step 2 &&
		reached_step 3 && keep && allow_step 4 && reached_step 5 && [ "$(host)" = n2 ] && put_down &&
		allow_step 6 && bring_back n1 && changes_end
}

# test_changes_of_other SETUP CHANGE OTHER: after the job's end, the script OTHER changes the file f.
test_changes_of_other() {
	local sum

	killed_after "$1" "$2" && sleep 1 && as n1 sh -c "cd $DIR; $3" &&
		sum=$(on n1 sh -c 'find $0 -name f -exec md5sum {} +' "$DIR") &&
		refused n1 'f cannot be put back.*another program' "$IMAGE" && on n1 sh -c 'echo "$0" | md5sum -c' "$sum"
}

test_changes_in_renamed() {
	killed_after : 'mkdir t; echo a >t/f; mv t out' && sleep 1 && as n1 sh -c 'echo precious >>$0/out/f' "$DIR" &&
		bring_back n1 && restore_said 't/f is not put back, because another program' && ends_with_7
}

# The other program has mapped the file before the job changes it, so its stores go unseen.
test_changes_beside_mapping() {
	local status=0

	as n1 python3 -c 'import mmap, os, sys, time
def wait(path):
    while not os.path.exists(path): time.sleep(0.2)
step = sys.argv[1]; wait(step + ".path")
with open(open(step + ".path").read().strip(), "r+b") as f: m = mmap.mmap(f.fileno(), 0)
open(step + ".mapped", "w").close(); wait(step + ".3"); m[2:3] = b"2"; wait(step + ".end")' "$SHARED/step.$count" &
	killed_after 'echo 000 >f; echo $PWD/f >$0.new; mv $0.new $0.path; until [ -e $0.mapped ]; do sleep 0.2; done' \
		'printf 1 1<>f' && refused n1 'f cannot be put back' "$IMAGE" && has_lines "$DIR/f" 102 || status=1
	touch "$(here "$SHARED/step.$count.end")"
	wait $! && return $status
}

test_changes_link_consumed() {
	killed_after : 'echo mail >tmp; ln tmp new; rm tmp' && as n1 rm "$DIR/new" && bring_back n1 &&
		restore_said 'taken it away' && changes_end
}

# The copy names the whole file, but replaces two bytes. The job then adds 1 to another byte.
test_changes_short_copy() {
	killed_after 'head -c 2M /dev/zero >f; printf hh >h' "python3 -Sc 'import os
os.copy_file_range(os.open(\"h\", 0), os.open(\"f\", os.O_WRONLY), 1 << 30)
f = os.open(\"f\", os.O_RDWR); os.pwrite(f, bytes([os.pread(f, 1, 9999)[0] + 1]), 9999)'" &&
		refused n1 'f cannot be put back' "$IMAGE"
}

# The job rotates a spool file, to which another program appends.
test_changes_rotated_spool() {
	local line other='until [ -e "$0.$1" ]; do sleep 0.2; done; echo $1 >>"$(cat "$0.$1")/inbox"; : >"$0.$1.done"'
	local ask='ask() { pwd >$0.new; mv $0.new $0.$1; until [ -e $0.$1.done ]; do sleep 0.2; done; }'

	for line in A B; do as n1 sh -c "$other" "$SHARED/step.$count" $line & done
	killed_after "$ask" 'touch inbox; ask A; mv inbox inbox.1; touch inbox; ask B' &&
		refused n1 'inbox cannot be put back' "$IMAGE" && has_lines "$DIR/inbox.1" A
}

test_changes_appended_successor() {
	changed_between 'exec 3>out; echo head >&3; echo old >next' 'mv out out.1; mv next out; echo more >>out' &&
		has_lines "$DIR/out" 'old more'
}

# Another program writes to the job's file after a power loss.
test_changes_written_after_crash() {
	local steps

	needs_disks && step_dirs || return
	steps="cd $DIR; echo a >file; echo 1; until [ -e \$0.2 ]; do sleep 0.2; done
		{ cat >/dev/null; echo b >&0; } <>file; sync; : >\$0.3; sleep 600"
	begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 && begin_batch &&
		allow_step 2 && reached_step 3 && crashes_batch && as n1 sh -c 'echo precious >>"$0"' "$DIR/file" &&
		batch_refused 'another program has written' sh -c "$steps" "$STEP" &&
		has_lines "$DIR/file" 'a b precious'
}

# The job asks about files, and then overwrites, replaces and removes them. Two do not fit.
test_changes_stat() {
	killed_after 'yes | head -c 7M >big; yes | head -c 8M >moved; echo 1 >small; echo 2 >gone; ln -s x link
		ask() { stat -c %i.%s.%.9Y.%.9Z big moved small gone; stat -c %i link; }; known=$(ask)' \
		'[ "$(ask)" = "$known" ] || exit 1; echo new >big; echo new >t; mv t moved; echo 22 >small
		rm gone link; touch a b c; [ $(stat -c %s big) = 4 ] || exit 2' &&
		as n1 touch "$DIR"/other{1,2} && bring_back n1 && changes_end && bring_back n1 && changes_end
}

# The checkpoint falls into the archiving of two trees. The job then changes one and removes the other.
test_changes_directory_times() {
	{ appears "$SHARED/step.$count.5" && as n1 sh -c 'touch "$(cat "$0")/other/foreign"' "$SHARED/step.$count.5"; } &
	killed_after 'mkdir -p stays/sub goes/sub other; touch stays/sub/a goes/sub/a
		ask() { stat -c %i.%.9Y.%.9Z stays stays/sub goes goes/sub; }; known=$(ask); sleep 0.1
		for tree in stays goes; do
			{ tar -b1 -cf $tree.tar --checkpoint=2 --checkpoint-action=exec="
				touch $tree.waits; until [ -e $0.2 ]; do sleep 0.2; done" $tree; } & tars="$tars $!"
			until [ -e $tree.waits ]; do sleep 0.2; done
		done; old=$(stat -c %.9Y other)' \
		'for tar in $tars; do wait $tar || exit 1; done; [ "$(ask)" = "$known" ] || exit 2
		[ ! -e other/foreign ] || [ $(stat -c %.9Y other) != $old ] || exit 3
		touch stays/new other/new; mv stays/sub/a stays/sub/b; mv goes gone; rm -r gone
		pwd >$0.new; mv $0.new $0.5; until [ -e other/foreign ]; do sleep 0.2; done' &&
		bring_back n1 && changes_end && bring_back n1 && changes_end
}

test_changes_full_log() {
	changed_between 'head -c 7000000 /dev/zero >log; n=0' \
		'while [ $(stat -c %s log) -lt 7000030 ]; do echo 123456789 >>log; n=$((n + 1)); done
		: >log; echo $n >>log' && has_lines "$DIR/log" 3
}

# The old contents do not fit into the journal, but each file still has them under another name.
test_changes_linked_backup() {
	changed_between 'mkdir d; for f in a b d/c; do yes old | head -c 7M >$f; done; ln d/c earlier' \
		'ln -f a a.bak; head -1 b >seen; ln b b.bak; head -1 d/c >>seen
		for f in a b d/c; do echo new >t; mv t $f; done' && has_lines "$DIR/seen" 'old old' &&
		[ "$(on n1 sh -c 'cd "$0"; head -qn1 a.bak b.bak earlier a b d/c' "$DIR" | xargs)" = \
		  'old old old new new new' ]
}

test_changes_removed_link() {
	changed_between 'yes | head -c 4M >a; ln a b' 'exec 3>>a; rm a; echo more >&3' &&
		[ "$(on n1 stat -c %s "$DIR/b")" = $((4 * 1024 * 1024 + 5)) ]
}

# written_without_name COMMAND WRITE: the job opens "a" and "c". Root removes them, and runs
# COMMAND. The job then runs WRITE. Both names are back before the restore.
written_without_name() {
	step_dirs || return
	{ appears "$STEP.5" && on n1 sh -c "cd $DIR; rm a c; $1" && allow_step 6; } &
	killed_after 'echo 1 >a; ln a b; echo long >c; ln c d; :>seen' \
		'cat a c >>seen; exec 3<>a 4<>c 5>>a; pause 5 6; '"$2"'; exec 3>&- 4>&- 5>&-' &&
		on n1 sh -c 'cd "$0"; ln $(find . -name b) a; ln d c' "$DIR"
}

test_changes_without_name() {
	written_without_name 'ls -l b d' 'echo 2 >&3; perl -e "truncate STDIN, 2" <&4' &&
		bring_back n1 && changes_end && has_lines "$DIR/seen" '1 long'
}

# test_changes_no_name COMMAND WRITE: after COMMAND, the kernel knows no name that the job can use.
test_changes_no_name() {
	written_without_name "$@" && refused n1 'name was removed.*--keep-output' "$IMAGE"
}

# The file does not fit into the journal when it loses a name. The job reads it only afterwards.
test_changes_read_by_link() {
	killed_after 'yes 1 | head -c 8M >a; ln a b' 'rm a; echo $(($(head -1 b) + 1)) 1<>b' &&
		refused n1 'a cannot be put back.*has read and changed' "$IMAGE"
}

# test_changes_output_time NODE: as make(1) would, the job compares its output with a newer file.
test_changes_output_time() {
	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'cd $1
		pause() { touch $0.$1; until [ -e $0.$2 ]; do sleep 0.2; done; }
		exec 3>out; echo 1 >&3; sleep 0.1; touch in; pause 1 2
		[ in -nt out ] || exit 1; echo 2 >&3; pause 3 4; exit 7' "$STEP" "$DIR") &&
		reached_step 1 && { [ "$1" = n1 ] || move "$1"; } && keep && allow_step 2 &&
		reached_step 3 && put_down && allow_step 4 && bring_back n1 && changes_end
}

# The same for a file that stays at home while the job is on n2.
test_changes_remote_output_time() {
	local before

	step_dirs && GPID=$(as n1 "$ctl" run -d --fs host -- sh -c "exec >$DIR/out; $steps" \
		"$STEP") && has_lines "$DIR/out" 1 && move n2 && keep &&
		before=$(on n1 stat -c %y "$DIR/out") && allow_step 2 &&
		has_lines "$DIR/out" '1 2' && put_down && rm "$(here "$STEP.2")" &&
		bring_back n1 && put_down && [ "$(on n1 stat -c %y "$DIR/out")" = "$before" ]
}

# A directory is still there after two attempts to remove it, and must get its oldest time.
test_changes_failed_removals() {
	changed_between 'mkdir d; :>d/a; touch -d @1000 d' \
		'[ $(stat -c %Y d) = 1000 ] || exit 1; :>d/b; rmdir d; rmdir d'
}

# A rename has failed, and another program has written to the file since the job's end.
test_changes_failed_rename() {
	killed_after 'mkdir e; echo 1 >e/a' \
		'cat e/a >seen; echo 2 >e/a; chmod 555 e; mv e/a b' && sleep 1 &&
		as n1 sh -c 'echo other >"$0"' "$DIR/e/a" &&
		refused n1 'e/a cannot be put back.*another program' "$IMAGE"
}

# Another program has taken the lock that the job held. A removal that has failed does not matter.
test_changes_directory_lock() {
	killed_after 'mkdir lock full; :>full/a' 'rmdir full 2>/dev/null; :>full/b; rmdir lock' &&
		as n1 mkdir "$DIR/lock" && refused n1 'lock cannot be put back.*another file' "$IMAGE" &&
		as n1 rmdir "$DIR/lock" && bring_back n1 && changes_end
}

# The checkpoint falls into the writing of a large snapshot, which the next one has replaced since.
test_changes_snapshots() {
	changed_between 'exec 3>new; yes | head -c 2M >&3' \
		'echo 1 >&3; exec 3>&-; mv new snapshot; echo 2 >new; mv -f new snapshot' &&
		has_lines "$DIR/snapshot" 2
}

test_changes_append_beside_lock() {
	changed_between 'echo 1 >results; exec 9<>results; flock 9' 'echo 2 >>results' &&
		has_lines "$DIR/results" '1 2'
}

# make has begun to rebuild two large targets: one in place, and one after it has removed it.
test_changes_half_made() {
	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'cd $1; yes | head -c 2M | tee a >b
		touch -d yesterday a b; touch in "$0.1"; until [ -e "$0.2" ]; do sleep 0.2; done
		echo "a b: in; [ \$@ = a ] || rm b; exec >\$@; echo 1; until [ -e $0.3 ]; do sleep 0.2; done; echo 2" |
			make -j2 -f - a b; exit 7' "$STEP" "$DIR") && reached_step 1 && keep && allow_step 2 &&
		poll 60 on n1 grep -q 1 "$DIR/a" && poll 60 on n1 grep -q 1 "$DIR/b" && put_down &&
		allow_step 3 && bring_back n1 && changes_end && has_lines "$DIR/a" '1 2' && has_lines "$DIR/b" '1 2'
}

# test_changes_large_read NODE: the refusal comes before any file is changed.
test_changes_large_read() {
	changed_on disk "$1" replaced large_read && put_down && allow_step 4 &&
		refused n1 'large_read cannot be put back.*--keep-output' "$IMAGE" &&
		has_lines "$DIR/replaced" 12 && bring_back n1 --keep-output && changes_end
}

test_changes_huge_mapping() {
	changes_dirs disk && GPID=$(as n1 "$ctl" run -d -- "$changes" work "$DIR" "$STEP" mapped_huge) &&
		reached_step 1 && IMAGE=$STEP.image && as n1 "$ctl" checkpoint "$GPID" "$IMAGE" 2>&1 |
		grep 'too large to save' && allow_step 2 && reached_step 3 && put_down && allow_step 4 &&
		refused n1 'mapped_huge.db cannot be put back.*--keep-output' "$IMAGE" &&
		has_lines "$DIR/mapped_huge" 4 && on n1 rm -r "$DIR"
}

# The job goes on at n2 with a copy of its mapped file, and comes back to the outdated original.
test_changes_outdated_mapping() {
	step_dirs && own_disks && IMAGE=$STEP.image &&
		GPID=$(as n1 "$ctl" run -d -- "$changes" work "$DISK" "$STEP" mapped) && reached_step 1 &&
		as n1 "$ctl" checkpoint --kill "$GPID" "$IMAGE" && bring_back n2 && allow_step 2 &&
		reached_step 3 && as n2 "$ctl" checkpoint --kill "$GPID" "$IMAGE" && allow_step 4 &&
		bring_back n1 && changes_end && [ "$(on n1 od -An -N1 -tu1 "$DISK/mapped" | xargs)" = 5 ]
}

# The journal has 3 MiB when the disk for further checkpoints is full.
test_changes_failed_checkpoints() {
	local full=/tmp/full.$count

	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'cd $1; yes | head -c 3M >a; touch "$0.1"
		until [ -e "$0.2" ]; do sleep 0.2; done; wc -c <a >size; echo >a
		until [ -e "$0.3" ]; do sleep 0.2; done; exit 7' "$STEP" "$DIR") && reached_step 1 && keep &&
		allow_step 2 && becomes 60 1 on n1 stat -c %s "$DIR/a" &&
		on n1 sh -c 'mkdir "$0" && mount -t tmpfs -o size=64k none "$0"' "$full" || return
	as n1 sh -c 'for i in $(seq 20); do ! "$@" 2>/dev/null || exit; done' sh \
		"$ctl" checkpoint "$GPID" "$full/image" && on n1 umount "$full" && put_down && allow_step 3 &&
		bring_back n1 && changes_end && has_lines "$DIR/size" $((3 << 20))
}

# The job rewrites 4 MiB in place between the failed checkpoints, and reads them first.
test_changes_between_failed_checkpoints() {
	local full=/tmp/full.$count round

	step_dirs && GPID=$(as n1 "$ctl" run -d -- sh -c 'cd $1; yes 0 | head -c 4M >a; touch "$0.0"
		for i in 1 2 3 4 5 6; do
			until [ -e "$0.go$i" ]; do sleep 0.2; done
			sort -u a >>seen; yes $i | head -c 4M 1<>a; touch "$0.$i"
		done
		until [ -e "$0.end" ]; do sleep 0.2; done; exit 7' "$STEP" "$DIR") && reached_step 0 && keep &&
		on n1 sh -c 'mkdir "$0" && mount -t tmpfs -o size=64k none "$0"' "$full" || return
	for round in 1 2 3 4 5 6; do
		allow_step go$round && reached_step $round &&
			says_and_fails 'No space' as n1 "$ctl" checkpoint "$GPID" "$full/image" || return
	done
	on n1 umount "$full" && put_down && allow_step end && bring_back n1 && changes_end &&
		has_lines "$DIR/seen" '0 1 2 3 4 5'
}

# The file is too large for the temporary files, but the image has its pages.
test_changes_sparse_in_tmp() {
	changes_dirs tmp && GPID=$(as n1 "$ctl" run -d -- "$changes" work "$DIR" "$STEP" mapped_sparse) &&
		reached_step 1 && IMAGE=$STEP.image && as n1 "$ctl" checkpoint --kill "$GPID" "$IMAGE" &&
		on n1 rm -r "$DIR" && allow_step 2 && allow_step 4 && bring_back n2 && changes_end &&
		[ "$(on n2 cat "$DIR/mapped_sparse")" = 5 ] && on n2 rm -r "$DIR"
}

# test_changes_shared_mapping DIRECTORY: it needs NFS, because 9p has no shared mappings.
test_changes_shared_mapping() {
	changed_on "$1" n1 mapped_array && put_down && allow_step 4 &&
		refused n2 'mapped_array.db .*--force' "$IMAGE" && bring_back n2 --force && changes_end &&
		has_lines "$DIR/mapped_array" 6
}

add_row() {
	as n1 python3 -c 'import sqlite3, sys
with sqlite3.connect(sys.argv[1]) as db:
    db.execute("insert into t values(1)")
    print(db.execute("select count(*) from t").fetchone()[0])' "$DIR/database.db"
}

# test_changes_of_others before|after: another program adds a row, before or after the job's end.
test_changes_of_others() {
	changed_on disk n1 database || return
	if [ "$1" = before ]; then add_row && put_down; else put_down && add_row; fi &&
		refused n1 'database.db cannot be put back.*another program' "$IMAGE" &&
		[ "$(add_row)" = 6 ]
}

# A second job is restored with a mapping of the first job's file, and writes through that.
test_changes_of_restored() {
	local second second_image program='import mmap, os, sys, time
with open(sys.argv[2], "r+b") as f: m = mmap.mmap(f.fileno(), 0)
open(sys.argv[1] + ".1", "w").close()
while not os.path.exists(sys.argv[1] + ".3"): time.sleep(0.2)
m[2:3] = b"2"; sys.exit(7)'

	step_dirs && as n1 sh -c 'echo 000 >"$0"' "$DIR/file" &&
		second=$(as n1 "$ctl" run -d -- python3 -c "$program" "$STEP" "$DIR/file") && GPID=$second &&
		reached_step 1 && keep b && put_down && second_image=$IMAGE &&
		GPID=$(as n1 "$ctl" run -d -- sh -c 'until [ -e "$0.2" ]; do sleep 0.2; done
			printf 1 1<>"$1"; exec sleep 600' "$STEP" "$DIR/file") && keep && allow_step 2 &&
		has_lines "$DIR/file" 100 && as n1 "$ctl" restore -d --keep-output "$second_image" &&
		allow_step 3 && GPID=$second ends_with_7 && put_down &&
		refused n1 'file cannot be put back.*another program' "$IMAGE" && has_lines "$DIR/file" 102
}

# The job can overwrite a file that its user must not read.
test_changes_secret() {
	changes_dirs disk && on n1 sh -c 'echo secret-text >"$0"; chmod 622 "$0"' "$DIR/file" &&
		GPID=$(as n1 "$ctl" run -d -- sh -c 'until [ -e "$0.2" ]; do sleep 0.2; done
			[ -e "$0.3" ] || echo new >"$1"; exit 7' "$STEP" "$DIR/file") &&
		keep && allow_step 2 && ends_with_7 && allow_step 3 && bring_back n1 && ends_with_7 &&
		restore_said 'file is not put back.*lacks its old contents' && has_lines "$DIR/file" new
}

# The job has removed its lock file, and another program has made one since.
test_changes_other_lock() {
	changes_dirs disk && GPID=$(as n1 "$ctl" run -d -- sh -c 'until [ -e "$0.2" ]; do sleep 0.2; done
			[ -e "$0.3" ] || { : >"$1"; rm "$1"; echo >"$0.1"; }
			until [ -e "$0.3" ]; do sleep 0.2; done; exit 7' "$STEP" "$DIR/lock") &&
		keep && allow_step 2 && reached_step 1 && as n1 touch "$DIR/other" &&
		as n1 mv "$DIR/other" "$DIR/lock" && put_down && allow_step 3 && bring_back n1 &&
		ends_with_7 && on n1 test -e "$DIR/lock"
}

# A member of root's job makes a name in a chroot. The same path outside is not the job's.
test_changes_chroot() {
	local USER=root

	changes_dirs disk && as n1 mkdir -p "$DIR/same" "$DIR/root$DIR" &&
		GPID=$(as n1 "$ctl" run -d -- sh -c 'until [ -e "$0.2" ]; do sleep 0.2; done
			[ -e "$0.3" ] || perl -e "chroot q($1/root) and mkdir q($1/same) or die" && exit 7' \
			"$STEP" "$DIR") && IMAGE=$DIR.image && as n1 "$ctl" checkpoint "$GPID" "$IMAGE" &&
		allow_step 2 && ends_with_7 && allow_step 3 && refused n1 'in a chroot' "$IMAGE" &&
		on n1 test -d "$DIR/same"
}

# The job starts another one, which appends to a file. A restore would make it do so again.
test_changes_other_job() {
	changes_dirs disk &&
		GPID=$(as n1 "$ctl" run -d -- sh -c 'until [ -e "$0.2" ]; do sleep 0.2; done
			"$2" run --to n2 sh -c "echo line >>$1/out; touch $0.3; until [ -e $0.4 ]; do sleep 0.2; done"
			exit 7' "$STEP" "$DIR" "$ctl") && keep && allow_step 2 && reached_step 3 &&
		says_and_fails 'a job that it has started' as n1 "$ctl" checkpoint "$GPID" "$IMAGE.2" &&
		allow_step 4 && ends_with_7 && refused n1 'started other jobs.*--keep-output' "$IMAGE" &&
		has_lines "$DIR/out" line
}

# test_changes_gap PLACE NODE CASE PATTERN: the journal lacks a change, so nothing is put back.
# After --keep-output the job makes no change, and the gap is gone.
test_changes_gap() {
	changed_on "$1" "$2" replaced "$3" && put_down && refused n1 "$4.*--keep-output" "$IMAGE" &&
		has_lines "$DIR/replaced" 12 && rm "$(here "$STEP.2")" && bring_back n1 --keep-output &&
		put_down && bring_back n1 && put_down
}

test_changes_privileged() {
	changes_dirs disk && on n1 install -g daemon -m 2755 /usr/bin/touch "/local/touch.$count" &&
		GPID=$(as n1 "$ctl" run -d -- sh -c 'until [ -e "$0.2" ]; do sleep 0.2; done
			"$2" "$1"; exit 7' "$STEP" "$DIR/file" "/local/touch.$count") &&
		keep && allow_step 2 && ends_with_7 && bring_back n1 && ends_with_7 &&
		restore_said 'a member with other rights'
}

# A protected job runs at home, which loses power. Suspending and resuming cause checkpoints.
test_changes_home_crash() {
	needs_disks && changes_dirs disk || return
	GPID=$(as n1 "$ctl" run -d --protect 1h -- "$changes" work "$DIR" "$STEP" PORTABLE) &&
		reached_step 1 && checkpoints_now || return
	allow_step 2 && reached_step 3 && lab crash n1 && allow_step 4 && boots n1 && : >"$work/restore" && changes_end &&
		has_plain_result PORTABLE && becomes 20 '' on n1 ls /var/lib/continuum/protected
}

relentless=$top/selftests/vm/guest/relentless.py

rounds_done() { on n1 sh -c 'cat "$0" 2>/dev/null || echo 0' "$DIR/job/count"; }
passed_round() { [ "$(rounds_done)" -gt "$1" ]; }
works_on() { poll 90 passed_round $(($(rounds_done) + 5)); }

begin_relentless() { begin_batch_of "$relentless" "$DIR/job" "$STEP.2"; }

# The node loses power in the middle of the job's changes, twice after one checkpoint.
test_changes_batch_power() {
	needs_disks && step_dirs && as n1 mkdir "$DIR/job" && begin_relentless && works_on &&
		signal_batch USR1 && batch_exits 85 || return
	for _ in 1 2; do
		begin_relentless && works_on || { lines_of "$DIR/said"; return 1; }
		lab crash n1 && boots n1 || return
	done
	allow_step 2 && begin_relentless && batch_exits 7
}

# test_changes_protected_power HOST NODE...: these nodes lose power while the job runs on HOST.
test_changes_protected_power() {
	local n

	needs_disks && step_dirs && as n1 mkdir "$DIR/job" &&
		GPID=$(as n1 "$ctl" run -d --protect 5s --pin -- "$relentless" "$DIR/job" "$STEP.2") &&
		{ [ "$1" = n1 ] || move "$1"; } && works_on && is_saved && works_on || return
	for n in "${@:2}"; do lab crash "$n" || return; done
	allow_step 2 || return
	for n in "${@:2}"; do lab boot "$n" >/dev/null || return; done
	for n in "${@:2}"; do booted "$n" || return; done
	: >"$work/restore" && changes_end
}

# The file server dies in the job's mkdir(2). An error would end the job, and so its checkpoints.
test_changes_lost_call() {
	local tracer status=0

	needs_strace && step_dirs && protected --to n2 -- sh -c 'echo 1; until [ -e "$0.2" ]; do sleep 0.2; done
		mkdir "$1/new" && exit 7' "$STEP" "$DIR" && becomes 60 1 logged_lines && is_saved || return
	on n1 sh -c 'exec strace -f -o /dev/null -p "$(pgrep -nx continuum-files)" \
		-e inject=mkdirat:signal=KILL 2>"$0"' "$STEP.traced" &
	tracer=$!
	says "$STEP.traced" attached && allow_step 2 && : >"$work/restore" && changes_end || status=1
	on n1 pkill -x strace
	wait $tracer
	return $status
}

# The job either waits for the copy of its journal, and an event says so, or it goes on without.
waits_or_works() { told_event outage 'wait for the copy' 5 >/dev/null || passed_round $(($1 + 20)); }

# test_changes_dead_daemon HOST: the home's continuumd dies some time before the home loses power.
test_changes_dead_daemon() {
	needs_disks && step_dirs && as n1 mkdir "$DIR/job" &&
		GPID=$(as n1 "$ctl" run -d --protect 5s --pin -- "$relentless" "$DIR/job" "$STEP.2") &&
		{ [ "$1" = n1 ] || move "$1"; } && works_on && is_saved && works_on &&
		on n1 pkill -KILL -ox continuumd && poll 90 waits_or_works "$(rounds_done)" && on n1 sync &&
		lab crash n1 && allow_step 2 && boots n1 && : >"$work/restore" && changes_end
}

# The files are on the shared file system, because changes on a tmpfs do not wait.
test_changes_daemon_returns() {
	step_dirs && DIR=$STEP.dir && as n1 mkdir -p "$DIR/job" &&
		GPID=$(as n1 "$ctl" run -d --protect 5s --pin -- sh -c 'cd "$1"; until [ -e "$0.2" ]; do
			echo $((i += 1)) >new && mv new count || exit; done; exit 7' "$STEP" "$DIR/job") &&
		works_on && is_saved && on n1 pkill -KILL -ox continuumd || return
	told_event outage 'wait for the copy'
	goes_up n1 && told_event outage 'wait for the copy' && works_on && allow_step 2 &&
		: >"$work/restore" && changes_end
}

# test_changes_lost_names SETUP CHANGES: the copy of the journal is on another disk, so a crash could
# take any number of the last changes. The restored job lists its files, and finds those of SETUP.
test_changes_lost_names() {
	local steps='list() { ls -ARF; find . -type f | sort | xargs cat; }; mkdir job; cd job; '$1'
		list >../before; echo 1; until [ -e "$0.2" ]; do sleep 0.2; done
		list | diff ../before - && echo same; [ -e "$0.4" ] && exit 7
		'$2'; : >"$0.3"; sleep 600'

	needs_disks && step_dirs || return
	steps="cd $DIR; $steps"
	as n1 sh -c 'mkdir "$0.state" && ln -s "$0.state" "$1/state"' "$STEP" "$DIR" && begin_batch &&
		has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 && begin_batch &&
		poll 60 test -e "$(here "$STEP.state/continuum.appends")" && on n1 sync && allow_step 2 &&
		reached_step 3 && lab crash n1 && boots n1 && allow_step 4 && begin_batch &&
		batch_exits 7 && has_lines "$DIR/out" '1 same'
}

# Workers take files from a queue, and all of them replace one file. The job is killed afterwards.
test_changes_workers() {
	local steps='list() { ls -AR; cat status; }; mkdir job; cd job; mkdir todo w1 w2 w3; seq 12 | (cd todo; xargs touch)
		echo 0 >status; list >../before; echo 1; until [ -e "$0.2" ]; do sleep 0.2; done
		list | diff ../before - && echo same; [ -e "$0.4" ] && exit 7
		for w in w1 w2 w3; do
			perl -e "for (1 .. 12) { rename qq(todo/\$_), qq($w/\$_); open F, q(>), q($w/new); print F 1;
				close F; rename q($w/new), q(status) }" &
		done; wait; : >"$0.3"; sleep 600'

	step_dirs || return
	steps="cd $DIR; $steps"
	begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 && begin_batch &&
		allow_step 2 && reached_step 3 && signal_batch KILL && batch_exits 137 && left_running &&
		allow_step 4 && begin_batch && batch_exits 7 && has_lines "$DIR/out" '1 same'
}

# batch_has_consumed [COMMAND...]: the job uses up its input, and is killed after the command.
batch_has_consumed() {
	steps='mkdir todo work; echo A >todo/x; exec 3>open; echo B >&3; echo 1
		until [ -e "$0.2" ]; do sleep 0.2; done
		cat todo/x; ls work; [ -e "$0.4" ] && exit 7; mv todo/x work; rm work/x; : >"$0.3"; sleep 600'

	step_dirs || return
	steps="cd $DIR; $steps"
	begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 && begin_batch &&
		allow_step 2 && reached_step 3 && "$@" && signal_batch KILL && batch_exits 137 && left_running
}

journal_has_step() { poll 60 as n1 grep -aqs "$STEP.$1" "$DIR/state/continuum.appends"; }

test_changes_after_chmod() {
	local steps

	batch_has_consumed journal_has_step 3 && as n1 chmod -R u+x "$DIR/state" && allow_step 4 &&
		begin_batch && batch_exits 7 && has_lines "$DIR/out" '1 A' && has_lines "$DIR/todo/x" A
}

# The first restore takes the changes back, and then refuses a file that has shrunk. The node crashes.
test_changes_undone_once() {
	local steps

	needs_disks && batch_has_consumed &&
		as n1 truncate -s 0 "$DIR/open" && begin_batch && batch_exits 125 && has_lines "$DIR/todo/x" A &&
		as n1 sh -c 'echo B >>"$0"' "$DIR/open" && on n1 sync && lab crash n1 && boots n1 &&
		allow_step 4 && begin_batch && batch_exits 7 && has_lines "$DIR/out" '1 A' &&
		has_lines "$DIR/todo/x" A
}

# overtake_job COMMAND: the stopped batch command holds the job's call up, for at most ten seconds.
overtake_job() {
	as n1 sh -c 'cd $0; kill -STOP $(cat pid); : >$1.2
		until grep -qs "await_\|journal_wait" /proc/$(pgrep -x "${2%% *}")/wchan; do sleep 0.1; done
		$2 && kill -CONT $(cat pid)' "$DIR" "$STEP" "$1"
}

# test_changes_lost_race COMMAND LISTING: another worker runs the same command while the job's waits
# for its journal entry. The restore must leave that worker's change alone.
test_changes_lost_race() {
	local steps='mkdir todo done; echo A >todo/x; echo 1; until [ -e "$0.2" ]; do sleep 0.2; done
		[ -e "$0.4" ] && exit 7; '$1' || : >"$0.3"; sleep 600'

	step_dirs && steps="cd $DIR; $steps" &&
		begin_batch && has_lines "$DIR/out" 1 && signal_batch USR1 && batch_exits 85 && begin_batch &&
		poll 60 as n1 test -s "$DIR/state/continuum.appends" && overtake_job "$1" &&
		reached_step 3 && signal_batch KILL && batch_exits 137 && left_running && allow_step 4 &&
		begin_batch && batch_exits 7 && becomes 1 "$2" as n1 sh -c 'cd $0; echo $(find todo done)' "$DIR"
}

# The home reboots in order, and the host loses power before the next checkpoint.
test_changes_after_reboot() {
	needs_disks && changes_dirs disk && protected --to n2 -- "$changes" work "$DIR" "$STEP" PORTABLE &&
		reached_step 1 && is_saved && on n2 pkill -STOP -x continuum-prote && reboots n1 &&
		allow_step 2 && reached_step 3 && lab crash n2 && allow_step 4 && boots n2 &&
		: >"$work/restore" && changes_end && has_plain_result PORTABLE
}

# The job has removed its private directory, and another user has made one of that name.
test_changes_other_directory() {
	local private=/tmp/private.$count

	step_dirs && as n1 sh -c 'mkdir -m 700 "$0" && echo secret >"$0/file"' "$private" &&
		GPID=$(as n1 "$ctl" run -d -- sh -c 'until [ -e "$0.2" ]; do sleep 0.2; done
			rm -r "$1"; exit 7' "$STEP" "$private") && keep && allow_step 2 && ends_with_7 &&
		USER=daemon as n1 mkdir -m 777 "$private" &&
		refused n1 "$private cannot be put back" "$IMAGE" && on n1 rmdir "$private"
}

# test_changes_later_segment NODE: the job runs on there.
# It would count to 2, because it finds the segment that it has made after the checkpoint.
test_changes_later_segment() {
	local key=$((0x5e0000 + count))

	step_dirs && GPID=$(as n1 "$ctl" run -d -- perl -e '$| = 1; ($step, $key) = @ARGV;
		sub at { open my $f, ">", "$step.$_[0]"; select undef, undef, undef, 0.2 until -e "$step.$_[1]" }
		at 1, 2; $id = shmget($key, 8, 01600); shmread($id, $n, 0, 8); $n = unpack("q", $n) + 1;
		shmwrite($id, pack("q", $n), 0, 8); print "$n\n"; at 3, 4; shmctl($id, 0, 0); exit 7' \
		"$STEP" $key) && reached_step 1 && keep && { [ "$1" = n1 ] || { put_down && bring_back "$1"; }; } &&
		allow_step 2 && reached_step 3 && put_down && allow_step 4 &&
		refused "$1" "shared memory with key $(printf %#x $key).*ipcrm -m" "$IMAGE" &&
		as "$1" ipcrm -M $key && bring_back "$1" && ends_with_7 && becomes 10 1 logged_lines
}

# It would find two messages in the queue that it has made after the checkpoint.
test_changes_later_queue() {
	local name=later.$count

	step_dirs && GPID=$(as n1 "$ctl" run -d -- perl -e '$| = 1; ($step, $name) = @ARGV;
		sub at { open my $f, ">", "$step.$_[0]"; select undef, undef, undef, 0.2 until -e "$step.$_[1]" }
		at 1, 2; $queue = syscall 240, $name, 0102, 0600, 0; syscall 242, $queue, $text = "x", 1, 0, 0;
		syscall 245, $queue, 0, $state = "\0" x 64; print unpack("x24 q", $state), "\n";
		at 3, 4; syscall 241, $name; exit 7' "$STEP" "$name") && reached_step 1 && keep &&
		allow_step 2 && reached_step 3 && put_down && allow_step 4 &&
		refused n1 "remove /dev/mqueue/$name" "$IMAGE" &&
		as n1 rm "/dev/mqueue/$name" && bring_back n1 && ends_with_7 && becomes 10 1 logged_lines
}

# On the other node, another program of the user has semaphores with the same id.
test_changes_other_semaphores() {
	local make='$| = 1; $id = semget(0, 1, 0600); semop($id, pack("s!3", 0, $ARGV[0], 0)); print "$id\n"' id

	GPID=$(as n1 "$ctl" run -d -- perl -e "$make; sleep" 1) && poll 60 has_logged '^[0-9]' &&
		id=$(as n1 "$ctl" logs "$GPID") && keep && put_down && on n1 ipcrm -s "$id" &&
		on n2 sh -c 'echo "$0" >/proc/sys/kernel/sem_next_id' "$id" &&
		[ "$(as n2 perl -e "$make" 5)" = "$id" ] &&
		refused n2 "ipcrm -s $id" "$IMAGE" &&
		[ "$(as n2 perl -e 'print semctl($ARGV[0], 0, 12, 0)' "$id")" = 5 ] && on n2 ipcrm -s "$id" &&
		bring_back n2 && ctl n2 kill -s KILL "$GPID" && ! ctl n2 wait "$GPID" && on n2 ipcrm -s "$id"
}

# Root restores the job, as after the loss of a host. The user has replaced its mapped file by a link.
test_changes_sysctl() {
	local file=/local/mapped.$count setting=/proc/sys/kernel/core_pattern before

	IMAGE=/local/root-image.$count
	before=$(on n1 cat $setting) && as n1 sh -c 'echo hostile >"$0"' "$file" &&
		start_python "import mmap; m = mmap.mmap(os.open('$file', os.O_RDWR), 0)" &&
		ctl n1 checkpoint "$GPID" "$IMAGE" && put_down && as n1 ln -sf $setting "$file" || return
	! ctl n1 restore -d "$IMAGE" || put_down || return
	[ "$(on n1 cat $setting)" = "$before" ] || { on n1 cat $setting; return 1; }
}

# test_changes_append_times NODE: git and "tar -g" take a file with another ctime for changed.
test_changes_append_times() {
	changes_dirs disk && GPID=$(as n1 "$ctl" run -d -- sh -c 'cd "$0" && echo old >file && : >empty
		was=$(stat -c "%i %s %y %z" file empty); : >"$1.1"; until [ -e "$1.2" ]; do sleep 0.2; done
		[ "$(stat -c "%i %s %y %z" file empty)" = "$was" ] || exit 1
		echo new >>file; echo new >>empty; exit 7' "$DIR" "$STEP") &&
		reached_step 1 && { [ "$1" = n1 ] || move "$1"; } && keep && allow_step 2 && ends_with_7 &&
		bring_back n1 && changes_end && bring_back n1 && changes_end
}

test_btrfs_snapshots() {
	needs_disks && step_dirs || return
	on n1 sh -c 'command -v mkfs.btrfs && modprobe -a loop btrfs' || { echo "btrfs is not installed"; return 4; }
	on n1 sh -ec 'cd $0; truncate -s 16M disk; mkfs.btrfs -qM disk; mkdir m; mount -o loop disk m; cd m
		btrfs subvolume create a; echo 0 >a/n; chown $1 a/n; btrfs subvolume snapshot a b' "$DIR" "$USER" &&
		two_steps : 'for f in m/?/n; do echo $(($(<$f) + 1)) 1<>$f; done' && allow_step 2 && ends_with_7 &&
		bring_back n1 && ends_with_7 && has_lines "$DIR/m/a/n" 1 && has_lines "$DIR/m/b/n" 1 &&
		poll 30 on n1 umount "$DIR/m"
}

# The clock is an hour ahead while the job writes, and is corrected before the job is killed.
test_clock_corrected() {
	local status=0

	step_dirs && two_steps 'echo 0 >n' "echo \$((\$(<n) + 1)) 1<>n; echo 2
		until [ -e $STEP.3 ]; do sleep 0.2; done" && on n1 date -s '+1 hour' || return
	allow_step 2 && becomes 60 '1 2' logged_lines || status=1
	on n1 date -s '-1 hour' && [ $status = 0 ] && put_down && allow_step 3 && bring_back n1 && ends_with_7 &&
		has_lines "$DIR/n" 1
}

changes_tests() {
	add wide  "security: root's restore writes no setting for a user" test_changes_sysctl
	add slow,debug "changes: a busy batch job loses power" test_changes_batch_power
	add slow       "changes: a busy protected job loses power" test_changes_protected_power n1 n1
	add slow,debug "changes: the home of a busy protected job loses power" \
		test_changes_protected_power n2 n1
	add debug      "changes: a call of a protected job loses its answer" test_changes_lost_call
	add slow       "changes: its home and its host lose power" test_changes_protected_power n2 n1 n2
	add slow       "changes: continuumd dies before the crash" test_changes_dead_daemon n1
	add slow       "changes: continuumd dies before the crash of a guest's home" \
		test_changes_dead_daemon n2
	add slow,debug "changes: they wait for continuumd" test_changes_daemon_returns
	add debug      "changes: workers rename the same files" test_changes_workers
	add slow       "changes: a crash follows a restore that has failed" test_changes_undone_once
	add slow       "changes: chmod -R on the state directory skips no undo" test_changes_after_chmod
	add slow       "changes: a crash loses a rename" test_changes_lost_names \
		'echo A >a; echo B >b' 'mv a b; rm b'
	add slow       "changes: a crash loses none of the moves of equal files" test_changes_lost_names \
		'echo A >a; echo B >b; touch -r a b' 'mv a now; rm now; mv b now; sync'
	add slow       "changes: a crash loses a rename, but no later write" test_changes_lost_names \
		'mkdir todo work; seq 2000 >todo/x' \
		'mv todo/x work; dd if=/dev/zero of=work/x bs=4k count=1 conv=notrunc oflag=direct'
	add slow       "changes: a crash loses the removal of a link" test_changes_lost_names \
		'echo A >a' 'ln a b; rm a; rm b'
	add slow       "changes: a crash loses the rotation of directories" test_changes_lost_names \
		'mkdir d out; echo A >d/a' 'mv d d.old; rm -r d.old; mv out out.old; mkdir out'
	add slow       "changes: the journal outlasts a reboot of the home" test_changes_after_reboot
	add wide,debug "changes: taken back" test_changes disk n1
	add gate,debug "changes: random calls are taken back" test_changes disk n1 at_random
	add -     "changes: random calls of a guest" test_changes disk n2 at_random
	add debug "changes: in /tmp" test_changes tmp n1
	add debug "changes: of a guest" test_changes disk n2
	add debug "changes: of a guest to shared files" test_changes shared n2 PORTABLE
	add debug "changes: through a mapping that was made abroad" test_changes_on_return mapped_meanwhile
	add -     "changes: mapped files that come home" test_changes_on_return mapped mapped_large database_wal
	add -     "changes: large files that keep a hard link" test_changes_linked_backup
	add debug "changes: an append through a hard link that is removed" test_changes_removed_link
	add debug "changes: through names that another program has removed" test_changes_without_name
	add debug "changes: a mode is set through a removed name" test_changes disk n1 removed_name
	add debug "changes: an append to a file with no known name" test_changes_no_name \
		'sync; echo 2 >/proc/sys/vm/drop_caches' 'echo 2 >&5'
	add debug "changes: to a file with only a hidden name" test_changes_no_name \
		'mkdir -m 700 hidden; mv b hidden' 'echo 2 >&3'
	add -     "changes: a large file is read by its other name" test_changes_read_by_link
	add debug "changes: access control lists" test_changes disk n1 access_lists
	add -     "changes: access control lists of a guest" test_changes disk n2 access_lists
	add -     "changes: renames of directories that fail" test_changes disk n1 failed_renames
	add -     "changes: another worker renames a file first" test_changes_lost_race \
		'mv todo/x done' 'todo done done/x'
	add -     "changes: another worker removes a file first" test_changes_lost_race 'rm todo/x' 'todo done'
	add -     "changes: another worker makes a directory first" test_changes_lost_race \
		'mkdir done/lock' 'todo todo/x done done/lock'
	add -     "changes: a rename of a file that fails" test_changes_failed_rename
	add -     "changes: removals of a directory that fail" test_changes_failed_removals
	add debug "changes: a mapping of a removed file grows" test_changes disk n1 \
		mapped_removed replaced
	add -     "changes: such a mapping of a guest grows" test_changes disk n2 \
		mapped_removed replaced
	add -     "changes: output that is cut back gets its old time" test_changes_output_time n1
	add -     "changes: such output of a guest" test_changes_output_time n2
	add -     "changes: such output that stays at home" test_changes_remote_output_time
	add -     "changes: extended attributes" test_changes disk n1 marks
	add -     "changes: extended attributes of a guest" test_changes disk n2 marks
	add -     "changes: another program takes a mkdir lock" test_changes_directory_lock
	add slow  "changes: the host crashes" test_changes_crash disk
	add slow  "changes: to shared files, and the host crashes" test_changes_crash shared PORTABLE
	add -     "changes: below a directory that the job has renamed" test_changes disk n1 same_path
	add debug "changes: through mremap and madvise" test_changes disk n1 mapped_growing
	add -     "changes: a sparse mapping" test_changes disk n1 mapped_sparse
	add debug "changes: a sparse mapping in /tmp, on another node" test_changes_sparse_in_tmp
	add -     "changes: a mapping that is too large" test_changes_huge_mapping
	add slow  "changes: large mappings, and the host crashes" test_changes_crash disk mapped_array mapped_sparse
	add -     "changes: an outdated copy of a mapped file" test_changes_outdated_mapping
	add debug "changes: bound sockets of a guest" test_changes disk n2 bound replaced
	add -     "changes: the names of sockets" test_changes disk n1 socket_names
	add -     "changes: the time of a symbolic link" test_changes disk n1 link_times
	add debug "changes: failed checkpoints leave the journal whole" test_changes_failed_checkpoints
	add debug "changes: a file is rewritten between failed checkpoints" test_changes_between_failed_checkpoints
	add -     "changes: batch keeps the journal" test_changes_batch
	add slow  "changes: batch saves early after a change that is too large" test_changes_batch_large
	add -     "changes: batch keeps large files for its restore" test_changes_batch_kept disk kills_batch
	add slow  "changes: the same on a shared file system" test_changes_batch_kept shared kills_batch
	add slow  "changes: the same after a power loss" test_changes_batch_kept disk crashes_batch
	add slow  "changes: batch needs only its first copy of a large file" test_changes_kept_first
	add slow  "changes: batch removes its copies of large files" test_changes_kept_trimmed
	add slow  "changes: another checkpoint leaves those copies alone" test_changes_kept_other_checkpoint
	add slow  "changes: batch is killed before it has such a copy" test_changes_killed_while_kept
	add slow  "changes: a guest has replaced large files, and its host crashes" test_changes_crash disk large_read
	add slow  "changes: the same with large files that are shared" test_changes_crash shared large_read
	add -     "changes: a large file is written anew and removed" test_changes_rewritten_removed
	add -     "changes: root's job cannot read a stand-in" test_changes_root_stand_in disk
	add debug "changes: nor one on a shared file system" test_changes_root_stand_in shared
	add -     "changes: a large file whose start the job has removed" test_changes_large_collapsed
	add -     "changes: a new directory that the restore cannot reach" test_changes_hidden_claim
	add -     "changes: a large file that the job has not read" test_changes_large_unread
	for n in n1 n2; do
		add - "changes: a large file that is opened for reading too, on $n" test_changes_large_updated $n
		add - "changes: a large file that is read and updated, on $n" test_changes_large_counted $n large_counted
	done
	add -     "changes: a large file that is mapped and updated" test_changes_large_counted n1 large_mapped_in
	add -     "changes: a large file that is updated through a mapping" test_changes_large_counted n1 large_shared
	add -     "changes: a large file that is read from a host's cache" test_changes_large_cached
	add debug "changes: stat gives the same answers again" test_changes_stat
	add debug "changes: directories get their times back" test_changes_directory_times
	add -     "changes: a large log is emptied at a certain size" test_changes_full_log
	add -     "changes: a snapshot that was half written, and is replaced" test_changes_snapshots
	add -     "changes: appends to a file that is also open for its lock" test_changes_append_beside_lock
	add -     "changes: make finishes a large file" test_changes_half_made
	add -     "changes: a large file that the job has read" test_changes_large_read n1
	add -     "changes: a large file that a guest has read" test_changes_large_read n2
	add -     "changes: another program writes meanwhile" test_changes_of_others before
	add -     "changes: another program writes afterwards" test_changes_of_others after
	add -     "changes: a restored job writes through a mapping" test_changes_of_restored
	add -     "changes: the journal has nothing that the user cannot read" test_changes_secret
	add -     "changes: the lock file of another program stays" test_changes_other_lock
	add -     "changes: nothing is put into the directory of another user" test_changes_other_directory
	add slow  "changes: git commit and gc" test_changes disk n1 repository
	add debug "changes: by another job" test_changes_other_job
	add debug "changes: in a chroot" test_changes_chroot
	add debug "changes: a path that is too long" test_changes_gap disk n1 deep 'path is too long'
	add debug "changes: too many" test_changes_gap disk n1 many 'more changes than'
	add debug "changes: through io_uring" test_changes_gap disk n1 ring io_uring
	add debug "changes: of a guest through io_uring" test_changes_gap shared n2 ring io_uring
	add debug "changes: after mprotect" test_changes_gap disk n1 unprotected mprotect
	add -     "changes: by a set-group-ID member" test_changes_privileged
	add slow  "changes: the home crashes" test_changes_home_crash
	add -     "changes: a segment that is newer than the checkpoint" test_changes_later_segment n1
	add -     "changes: such a segment on another node" test_changes_later_segment n2
	add -     "changes: a POSIX queue that is newer than the checkpoint" test_changes_later_queue
	add -     "changes: the semaphores of another program stay" test_changes_other_semaphores
	add debug "changes: a file keeps its ctime when an append is taken back" test_changes_append_times n1
	add - "changes: a file keeps its ctime when a remote append is taken back" test_changes_append_times n2
	add - "changes: a rotated file with another program's data stays" test_changes_rotated_spool
	add - "changes: another program has replaced a changed file" test_changes_of_other \
		'echo 1 >f' 'echo $(($(cat f) + 1)) >f; mkdir t; mv t u' 'sed -i s/2/5/ f'
	add - "changes: the same, and the new file has the old inode number" test_changes_of_other \
		'seq 100000 >f; seq 5 200000 >new' 'printf X 1<>f' 'rm f; cp -p new f'
	add - "changes: another program has changed a file in a renamed directory" test_changes_in_renamed
	add - "changes: another program has the file mapped" test_changes_beside_mapping
	add - "changes: a result that was published by a link has been consumed" test_changes_link_consumed
	add - "changes: a short copy does not replace the whole file" test_changes_short_copy
	add - "changes: a work directory is archived" changed_between \
		'mkdir run; w() { yes | head -c 2M >run/t; mv run/t run/r; }; w' 'w; mv run case1; mkdir run; w'
	add - "changes: an input that was open at the checkpoint is removed" changed_between \
		'yes | head -c 2M >in; exec 3<in' 'cksum <&3; exec 3<&-; rm in'
	add debug "changes: inputs that were open at a guest's first checkpoint" test_changes_open_abroad disk
	add - "changes: such inputs on a shared file system" test_changes_open_abroad shared
	add - "changes: appends to a file that has taken the name of an output" test_changes_appended_successor
	add slow "changes: another program writes after a power loss" test_changes_written_after_crash
	add - "changes: the same file in two snapshots of btrfs" test_btrfs_snapshots
	add - "changes: the clock is set back before the job ends" test_clock_corrected
}
