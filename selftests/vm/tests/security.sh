# SPDX-License-Identifier: GPL-2.0
#
# A user gains nothing by Continuum.  The programs are in workloads/hostile.c.

# step NAME: let the program $GPID go on from await_step(NAME).
step() { touch "$(here "$STOP.$1")"; }

# Another process aims the rseq areas of a program at the restorer while the program is restored.
test_rseq_in_restorer() {
	local page=/tmp/rseq.$count attack=$SHARED/attack.$count attacker status=0

	OUT=$SHARED/rseq.$count.out STOP=$SHARED/rseq.$count.stop
	GPID=$(as n1 env GLIBC_TUNABLES=glibc.pthread.rseq=0 "$ctl" run -d -- \
		sh -c 'exec "$@" >>"$0" 2>&1' "$OUT" "$bin/hostile" "$STOP" rseq-subject "$page") || return
	says "$OUT" '^ready' && keep && put_down || return
	as n1 "$bin/hostile" "$attack.stop" rseq-attacker "$page" >"$(here "$attack")" &
	attacker=$!
	says "$attack" '^ready' || status=1
	for _ in 1 2 3 4; do
		((status)) || { bring_back n1 && put_down; } || status=1
	done
	((status)) || { bring_back n1 && stop; } || status=1
	touch "$(here "$attack.stop")"
	wait $attacker || { cat "$(here "$attack")"; return 1; }
	return $status
}

# no_locks_at_home: the kernel has no POSIX lock left on the byte that the programs lock.
no_locks_at_home() { ! on n1 grep -E ' 77 77$' /proc/locks; }

test_lock_closed_by_sibling() {
	start hostile lock-closed-by-sibling "/tmp/lock.$count" && move n2 && step lock &&
		says "$OUT" '^closed' && move n1 && stop && no_locks_at_home
}

test_lock_outlives_taker() {
	start hostile lock-outlives-taker "/tmp/lock.$count" && move n2 && step lock &&
		says "$OUT" '^inherited' || return
	fails as n1 "$ctl" migrate "$GPID" n1 2>"$work/said" && grep -q 'POSIX locks' "$work/said" ||
		{ cat "$work/said"; return 1; }
	step close && says "$OUT" '^closed' && move n1 && stop && no_locks_at_home
}

security_tests() {
	add gate,debug       "security: rseq does not steer the restorer" \
		test_rseq_in_restorer
	add gate,debug       "security: a lock is closed by a sibling that shares the table" \
		test_lock_closed_by_sibling
	add gate,debug       "security: a lock outlives the process that took it" \
		test_lock_outlives_taker
}
