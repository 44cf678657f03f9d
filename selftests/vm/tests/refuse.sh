# SPDX-License-Identifier: GPL-2.0
#
# Processes that cannot migrate. The refusal names the reason and the process keeps running.

# test_refused KIND PATTERN: the refusal matches PATTERN, and the process keeps running.
test_refused() {
	local status=0 said first run_options=()

	[ "$1" != dir_lock ] || run_options=(--fs host)		# the view keeps such a lock at home
	start refuse "$1" || status=$?
	if [ "$status" = 4 ]; then		# it may need root
		USER=root status=0
		start refuse "$1" || status=$?
	fi
	[ "$status" = 0 ] || return "$status"
	said=$(on n1 "$ctl" explain "$GPID" n2 2>&1)
	grep -qE "^stop: .*($2)" <<<"$said" || { echo "explain says: $said"; return 1; }
	first=$(sed -n 's/^stop: //p' <<<"$said" | head -n 1)
	said=$(on n1 "$ctl" migrate "$GPID" n2 2>&1)
	status=$?
	[ $status = 1 ] && [[ $said == *"$first"* ]] ||
		{ echo "migrate: exit status $status: $said"; return 1; }
	[ "$(host) $(state)" = "n1 running" ] || { echo "it is $(host) $(state)"; return 1; }
	stop
}

# A sandboxed child prevents migration only as long as it lives.
test_sandbox_has_ended() {
	OUT=$SHARED/sandboxed.$count.out STOP=$SHARED/sandboxed.$count.stop
	GPID=$(as n1 "$ctl" run -d -- sh -c 'exec >"$0" 2>&1; "$1/refuse" "$2.child" landlock >"$0.child" &&
		exec "$1/counter" "$2"' "$OUT" "$bin" "$STOP") || return
	says "$OUT.child" '^ready|^SKIP' || return
	! grep ^SKIP "$(here "$OUT.child")" || return 4
	fails as n1 "$ctl" migrate "$GPID" n2 && touch "$(here "$STOP.child")" && says "$OUT" '^ready' && move n2 && stop
}

refuse_tests() {
	local kind words tags

	while read -r kind words; do
		case $kind in
		io_uring) tags=gate,debug ;;
		socket|lock|seccomp|landlock_net|apparmor|traced) tags=debug ;;
		*) tags=- ;;
		esac
		add $tags "refused $kind" test_refused "$kind" "$words"
	done < <("$bin/refuse" - kinds)
	add -                "moved after a child in a sandbox has ended" test_sandbox_has_ended
	add -                "refused 32-bit" test_32bit
	add -                "refused setuid" test_setuid
	add wide             "refused root" test_root_not_allowed
	add -                "refused for want of room" test_no_room
	add slow             "refused by a lesser CPU" test_lesser_cpu
}
