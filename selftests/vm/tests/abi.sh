# SPDX-License-Identifier: GPL-2.0
#
# Images of other kernel builds, CPUs and versions, on one kernel. ../platforms has the tests with
# nodes that really differ. The helpers are those of checkpoint.sh and images.sh.

# Print the number of memory areas of $GPID and their total size.
memory_size() {
	local node

	node=$(host)
	on "$node" sh -c 'wc -l <"$0/maps" && grep VmSize "$0/status"' "/proc/$(field pid "$node")" | xargs
}

# Is the address that the program knows as its vDSO no longer the kernel's?
has_proxy() {
	local node pid known

	node=$(host) && pid=$(field pid "$node") &&
		known=$(on "$node" od -An -tx8 -w16 "/proc/$pid/auxv" | sed -n 's/^ 0*21 0*//p') &&
		[ -n "$known" ] && on "$node" cat "/proc/$pid/maps" >"$work/maps" || return 2
	! grep -q "^$known-.*\[vdso\]" "$work/maps"
}

test_other_build() {
	local first

	start clocks && keep && put_down && forge other_build && bring_back n1 && has_proxy || return
	first=$(memory_size)
	move n2 && move n1 && keep b && put_down && forge other_build && bring_back n1 || return
	[ "$(memory_size)" = "$first" ] || { echo "it grew from $first to $(memory_size)"; return 1; }
	stop
}

test_no_room_for_jump() {
	start clocks && keep && put_down || return
	(forge no_room && refused n1 'vDSO has no room for a jump' "$IMAGE") || return
	(forge later && refused n1 'image of a later version' "$IMAGE") || return
	nothing_left && bring_back n1 && stop
}

test_other_layout() {
	start fp && keep && put_down && forge other_layout && bring_back n1 && stop
}

test_released_images() {
	local file status

	for file in "$top"/selftests/vm/released/image-*.xz; do
		rm -f "$(here "$SHARED/released.stop")"
		xz -d <"$file" >"$(here "$SHARED/released.$count")" &&
			GPID=$(ctl n1 restore -d --as-new "$SHARED/released.$count") && move n2 || return
		touch "$(here "$SHARED/released.stop")"
		status=0
		ctl n1 wait "$GPID" || status=$?
		[ $status = 42 ] || { echo "$file: exit status $status"; return 1; }
	done
}

test_baseline_option() {
	local status=0

	as n1 "$ctl" run --cpu pentium true 2>"$work/said" || status=$?
	[ $status = 2 ] && grep -q x86-64-v3 "$work/said" || { cat "$work/said"; return 1; }
	as n1 env GLIBC_TUNABLES=glibc.cpu.hwcaps=-ERMS "$ctl" run --cpu x86-64-v2 -- \
		sh -c 'echo "$GLIBC_TUNABLES"; /lib64/ld-linux-x86-64.so.2 --help' >"$work/said" &&
		grep -q -e '=-ERMS,.*-AVX2' "$work/said" && grep -qx ' *x86-64-v3' "$work/said" ||
		{ cat "$work/said"; return 1; }
}

test_spinners() {
	local image=$SHARED/image.$count

	start spinners && as n1 "$ctl" migrate "$GPID" n2 >"$work/said" && note "$(cat "$work/said")" &&
		move n1 && as n1 "$ctl" checkpoint --kill "$GPID" "$image" &&
		as n1 "$ctl" restore -d "$image" && stop
}

stops_in_vdso() {
	on n1 bash -c 'IFS="- " read -r from to _ < <(grep -F "[vdso]" /proc/$0/maps)
		while kill -CONT $0 && sleep 0.1 && kill -STOP $0 && sleep 0.1; do
			ip=$(</proc/$0/syscall) && [ "${ip%% *}" = -1 ] && ((${ip##* } >= 0x$from && ${ip##* } < 0x$to)) && exit
		done; exit 1' "$(field pid)"
}

test_stopped_in_vdso() {
	start counter vdso && stops_in_vdso && says_and_fails 'stopped in the vDSO' ctl n1 drain --check &&
		ctl n1 explain "$GPID" | grep '^stop: .*wrong time' &&
		says_and_fails 'wrong time' ctl n1 migrate "$GPID" n2 && ctl n1 migrate --force "$GPID" n2 &&
		keep && put_down && bring_back n1 && as n1 "$ctl" kill -s CONT "$GPID" && stop
}

# Half of the time, a handler runs above the vDSO. The freeze waits for it to return.
test_ticking() {
	start clocks ticking && move n2 && move n3 && move n1 && move n2 && move n3 && move n1 &&
		touch "$(here "$STOP.go")" && stop
}

abi_tests() {
	add debug "abi: many threads in the vDSO" test_spinners
	add gate,debug "abi: a checkpoint of another kernel build" test_other_build
	add - "abi: no room in the vDSO, and a later version" test_no_room_for_jump
	add - "abi: another layout of the extended state" test_other_layout
	add - "abi: the images of released versions" test_released_images
	add - "abi: run --cpu limits the C library" test_baseline_option
	add - "abi: a thread is stopped in the vDSO" test_stopped_in_vdso
	add - "abi: a job moves between its signal handlers" test_ticking
}
