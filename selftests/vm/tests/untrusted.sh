# SPDX-License-Identifier: GPL-2.0
#
# Malformed input on the device, on netlink and from the network.

test_bad_input() {
	as n1 env SEED="$SEED" "$bin/bad_input" "${1:-8}"
	local status=$?
	[ $status = 0 ] || return $status
	on n1 "$bin/bad_input" capsules && ctl n1 status >/dev/null
}

test_hostile_net() {
	on n1 python3 "$top/selftests/vm/guest/net_hostile.py"
}

untrusted_tests() {
	add gate,debug       "nonsense for device and netlink" test_bad_input
	add wide             "frames from an enemy" test_hostile_net
}
