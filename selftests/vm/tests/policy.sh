# SPDX-License-Identifier: GPL-2.0
#
# The home's security policy holds for the sockets and files of a job on another node.
# The programs are in workloads/policy.c.

# with_policy KIND ARGUMENT COMMAND...: run COMMAND while n1 has that policy.
with_policy() {
	local said=$SHARED/policy.$count pid status=0

	on n1 "$bin/policy" "$said.stop" "$1" ${2:+"$2"} >"$(here "$said")" 2>&1 &
	pid=$!
	says "$said" '^ready|^SKIP|^FAIL' && grep -q '^ready' "$(here "$said")" &&
		"${@:3}" || status=1
	touch "$(here "$said").stop"
	wait $pid
	! grep -E '^(SKIP|FAIL)' "$(here "$said")" ||
		{ put_down; grep -q '^FAIL' "$(here "$said")" || return 4; }
	return $status
}

policy_is() { on n1 grep -qx "$1" /sys/module/continuum/parameters/"${kind:-socket}"_policy; }

# call_gives CALL RESULT NODE: the job makes CALL, and is then on NODE.
call_gives() {
	step "$1" && says "$OUT" "^$1: " && grep -qx "$1: $2" "$(here "$OUT")" &&
		[ "$(host)" = "$3" ] || { echo "on $(host):"; cat "$(here "$OUT")"; return 1; }
}

refuses_each() {
	local call

	poll 10 policy_is Y || { echo "continuumd has not noticed the policy"; return 1; }
	for call; do
		call_gives "$call" 'Operation not permitted' n1 && move n2 || return
	done
}

test_lsm_at_home() {
	local calls=(bind connect listen accept shutdown setsockopt getsockopt
		set-keepalive get-keepalive getsockname getpeername)

	start policy try connect-before "${calls[@]}" accept-after && move n2 &&
		call_gives connect-before allowed n2 &&
		with_policy lsm '' refuses_each "${calls[@]}" &&
		poll 10 policy_is N && call_gives accept-after allowed n2 && stop
}

# The job shares its standard input with its caller, so the deputy holds that file.
test_file_lsm_at_home() {
	local kind=file deputy

	OUT=$SHARED/file-policy.$count STOP=$SHARED/file-policy.$count.stop
	as n1 sh -c 'exec <>"$0"; "$@"; exit' "/tmp/file-policy.$count" "$ctl" run -- \
		sh -c 'exec "$@" >"$0" 2>&1' "$OUT" "$bin/policy" "$STOP" try lockf-before lockf fchmod fchmod-after &
	deputy=$!
	says "$OUT" '^ready' && GPID=$(ctl n1 ps | awk 'NR == 2 { print $1 }') && move n2 &&
		call_gives lockf-before allowed n2 && with_policy files '' refuses_each lockf fchmod &&
		poll 10 policy_is N && call_gives fchmod-after allowed n2 && touch "$(here "$STOP")" &&
		wait $deputy
}

# continuumd and the caller have a profile that allows everything but locks in /tmp.
locks_under_apparmor() {
	OUT=$SHARED/apparmor.$count STOP=$SHARED/apparmor.$count.stop
	ctl n1 down && goes_up n1 aa-exec -p continuum-test && all_alive &&
		poll 10 policy_is Y && kind="file" policy_is Y || return
	GPID=$(as n1 aa-exec -p continuum-test "$ctl" run -d -- sh -c 'exec "$@" >"$0" 2>&1' \
		"$OUT" "$bin/policy" "$STOP" try lockf connect) && says "$OUT" '^ready' && move n2 &&
		call_gives lockf 'Permission denied' n1 && move n2 && call_gives connect allowed n1 && stop
}

test_apparmor_at_home() {
	local profile=$SHARED/profile.$count status=0

	on n1 sh -c 'command -v apparmor_parser && grep -q Y /sys/module/apparmor/parameters/enabled' ||
		{ echo "needs AppArmor and the package apparmor"; return 4; }
	echo 'profile continuum-test flags=(attach_disconnected, mediate_deleted) {
		capability, network, mount, umount, pivot_root, ptrace, signal, unix, file,
		deny /tmp/** k, }' >"$(here "$profile")"
	on n1 sh -c 'mountpoint -q "$0" || mount -t securityfs none "$0"' /sys/kernel/security &&
		on n1 apparmor_parser -K --config-file /dev/null "$profile" && policy_is N || return
	locks_under_apparmor || status=1
	sweep
	ctl n1 down && goes_up n1 && all_alive && poll 10 policy_is N && return $status
}

test_cgroup_program_at_home() {
	OUT=$SHARED/cgroup-policy.$count STOP=$SHARED/cgroup-policy.$count.stop
	limited_cgroup && GPID=$(in_cgroup "$ctl" run -d -- sh -c 'exec "$@" >"$0" 2>&1' \
		"$OUT" "$bin/policy" "$STOP" try connect connect-after) && says "$OUT" '^ready' &&
		move n2 &&
		with_policy cgroup "$CGROUP" call_gives connect 'Operation not permitted' n2 &&
		call_gives connect-after allowed n2 && stop && leaves_no_cgroup
}

# The destination looks up the files of a job in a kernel thread.
test_apparmor_link() {
	local dir=/tmp/magic.$count link=/sys/kernel/security/apparmor/policy

	on n2 sh -c 'mountpoint -q "$0" || mount -t securityfs none "$0"' /sys/kernel/security &&
		on n2 test -L $link || { echo "this kernel has no AppArmor"; return 4; }
	as n2 ln -s $link "$dir" && as n1 sh -c 'mkdir "$0" && cp /bin/sleep "$0"' "$dir" &&
		GPID=$(as n1 "$ctl" run -d --fs host -- "$dir/sleep" 600) || return
	as n1 "$ctl" migrate "$GPID" n2
	! on n2 dmesg | grep -A20 'NULL pointer' && [ "$(state)" = running ] && put_down
}

policy_tests() {
	add debug "security: the destination follows no magic link" test_apparmor_link
	add - "security: the home's security module checks the socket calls of a job abroad" \
		test_lsm_at_home
	add - "security: the home's security module checks the locks and files of a job abroad" \
		test_file_lsm_at_home
	add slow "security: an AppArmor profile at home checks a job abroad" test_apparmor_at_home
	add - "security: a BPF program of the caller's cgroup checks a job abroad" \
		test_cgroup_program_at_home
}
