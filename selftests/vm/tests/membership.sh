# SPDX-License-Identifier: GPL-2.0
#
# Cluster membership: partitions, busy nodes, clock jumps, duplicate names and discovery.

# sees NODE OTHER STATE [SECONDS]: wait until NODE lists OTHER in STATE, such as "left|dead".
sees() {
	local i

	for ((i = 0; i < ${4:-30} * 2 * SLOW; i++)); do
		! ctl "$1" peers -j | tr '{' '\n' | grep "\"name\": *\"$2\"" | grep -qE "\"($3)\"" || return 0
		sleep 0.5
	done
	echo "$1 does not see $2 $3:"
	ctl "$1" peers
	return 1
}

# Print how often the nodes have logged another node as dead.
deaths() {
	local n

	for n in "${NODES[@]}"; do
		on "$n" dmesg | grep -c 'continuum: node .* is dead'
	done | paste -sd+ | bc
}

# The cluster splits, with a process on each side. Each side declares the other dead, and both
# processes survive the healing.
test_halves() {
	local last=${NODES[-1]} other=${NODES[-2]} near stop_near out_near began

	start counter || return
	near=$GPID stop_near=$STOP out_near=$OUT
	start counter && move "$last" || return
	lab net "$last" cut
	sees n1 "$last" dead 60 && sees "$other" "$last" dead 60 && sees "$last" n1 dead 120
	local status=$?
	lab net "$last" heal
	[ $status = 0 ] || return
	(($(counter n1 peers_lost) > 0)) || { echo "n1 does not count whom it has lost"; return 1; }
	began=$SECONDS
	sees n1 "$last" alive && sees "$other" "$last" alive && sees "$last" n1 alive &&
		sees "$last" "$other" alive && sees n1 "$other" alive || return
	echo "healed in $((SECONDS - began)) s"
	[ "$(state)" = running ] && [ "$(host)" = "$last" ] || { ctl n1 ps; return 1; }
	move n1 && stop || return
	GPID=$near STOP=$stop_near OUT=$out_near
	stop
}

# A node that runs only real-time tasks for three seconds is not declared dead.
test_busy() {
	local before i

	: >"$work/disturbed"		# this test checks for false deaths itself
	before=$(deaths)
	for i in 1 2 3; do
		# The shell that kills the loops needs a higher priority than they have.
		on n2 chrt -f 60 sh -c 'pids=; for cpu in $(seq "$(nproc)"); do
			chrt -f 50 sh -c "while :; do :; done" & pids="$pids $!"; done
			sleep 3; kill $pids' || return
		sleep 2
	done
	sees n1 n2 alive && sees n2 n1 alive || return
	[ "$(deaths)" = "$before" ] || { echo "somebody was held for dead"; return 1; }
}

# Setting the wall clock of a node does not affect membership, or a process that runs there.
test_clock_jumps() {
	local before jumps status

	: >"$work/disturbed"
	before=$(deaths)
	start counter && move n2 || return
	jumps=$(counter n2 clock_jumps)
	# After each jump has been noticed, some heartbeats pass with the wrong time.
	on n2 date -s "+1 day" && poll 30 counter_exceeds n2 clock_jumps "$jumps" && sleep 2 &&
		on n2 date -s "-40 days" && poll 30 counter_exceeds n2 clock_jumps $((jumps + 1)) &&
		sleep 2
	status=$?
	on n2 date -s "+39 days"
	[ $status = 0 ] || { echo "n2 did not count both jumps"; return 1; }
	sees n1 n2 alive 5 && sees n2 n1 alive 5 || return
	(($(counter n2 clock_jumps) >= jumps + 2)) && on n2 dmesg | grep -q "clock of n2 was set" || { echo "it does not say so"; return 1; }
	[ "$(deaths)" = "$before" ] || { echo "somebody was held for dead"; return 1; }
	move n1 && stop
}

wrong_clock_refused() {
	local reason='the clock of n2 is 3[56].. s behind that of n1'

	start counter && fails as n1 "$ctl" migrate "$GPID" n2 2>"$work/said" &&
		grep "$reason" "$work/said" && [ "$(host) $(state)" = "n1 running" ] &&
		grep "$reason" <(as n1 "$ctl" explain "$GPID" n2) &&
		as n1 "$ctl" migrate --force "$GPID" n2 && move n1 || return
	ctl n1 drain && [ "$(host)" = n3 ] && stop
}

# A node may boot with a wrong time. The time of day must not jump for a job.
test_wrong_clock() {
	local status=0

	on n2 date -s "-1 hour" || return
	wrong_clock_refused || status=1
	on n2 date -s "+1 hour" && ctl n1 drain off && return $status
}

# A node that joins with a name already in use is told so, and the cluster is unaffected.
test_same_name() {
	local last=${NODES[-1]} status=0

	ctl "$last" down || return
	sees n1 "$last" "left|dead" && on "$last" sed -i 's/^name = .*/name = n1/' /etc/continuum/continuum.conf || return
	goes_up "$last" && fails ctl "$last" join 10.77.0.1 >"$work/said" 2>&1 || status=1
	grep -q "n1 is another node's already" "$work/said" || { cat "$work/said"; status=1; }
	(($(counter n1 names_refused) > 0)) || { echo "n1 does not count it"; status=1; }
	[ "$(ctl n1 peers -j | grep -c '"n1"')" = 0 ] || { ctl n1 peers; status=1; }
	ctl "$last" down
	on "$last" sed -i "s/^name = .*/name = $last/" /etc/continuum/continuum.conf
	goes_up "$last" && sees n1 "$last" alive && [ $status = 0 ]
}

# A node without seeds finds the others by discovery, and they find it.
test_discovery() {
	local last=${NODES[-1]} conf=/etc/continuum/continuum.conf status

	on n1 sh -c "echo 'discover = yes' >>$conf" && ctl n1 reload || return
	ctl "$last" down && sees n1 "$last" "left|dead" || return
	on "$last" cp $conf $conf.kept
	on "$last" sed -i 's/^seeds.*/discover = yes/' $conf
	goes_up "$last" && sees "$last" n1 alive && sees n1 "$last" alive && sees "$last" n2 alive
	status=$?
	ctl "$last" down
	on "$last" mv $conf.kept $conf
	on n1 sed -i '/^discover/d' $conf
	ctl n1 reload && goes_up "$last" && sees n1 "$last" alive || return
	return $status
}

membership_tests() {
	add slow             "two halves" test_halves
	add slow             "a busy node" test_busy
	add -                "a clock that jumps" test_clock_jumps
	add -                "a node with a wrong clock gets no job" test_wrong_clock
	add -                "two nodes with one name" test_same_name
	add -                "discovery" test_discovery
}
