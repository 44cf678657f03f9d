# SPDX-License-Identifier: GPL-2.0
#
# Two copies of a large program run at once, in one directory that only their home has. Each is
# moved before it has opened anything, and then again 200 ms after each move.

# pair_starts SCRIPT: the script gets the number of its copy as $1. Sets $dir, and $pair to the
# GPIDs. The output of copy N is in $OUT.N, and the results of its moves in $work/moves.N.
pair_starts() {
	local i

	dir=/var/tmp/pair.$count OUT=$SHARED/pair.$count pair=()
	as n1 mkdir "$dir" || return
	for i in 0 1; do
		GPID=$(as n1 env -C "$dir" "$ctl" run -d -- sh -c 'exec >"$0.$1" 2>&1; echo ready
			until [ -e "$0.go" ]; do sleep 0.2; done; '"$1" "$OUT" $i) &&
			says "$OUT.$i" ^ready && move n2 || return
		pair+=("$GPID")
	done
	view_goes
	for i in 0 1; do
		LIMIT=$((1800 * SLOW)) as n1 "$top/selftests/vm/guest/moves" "$ctl" "${pair[i]}" \
			"${NODES[@]:2}" n1 n2 >"$work/moves.$i" &
	done
}

moves_of() { grep -c downtime_us "$work/moves.$1"; }

# pair_ends: both copies succeed, and were moved. A program that forks may refuse a move at times.
pair_ends() {
	local i status=0

	for i in 0 1; do
		LIMIT=$((1800 * SLOW)) GPID=${pair[i]} OUT=$OUT.$i view_ends || status=1
	done
	[ $status = 0 ] || sweep
	wait
	for i in 0 1; do
		note "copy $i: $(moves_of $i) moves, $(grep -c ^refused "$work/moves.$i") refused"
		(($(moves_of $i) >= 3)) || status=1
	done
	grep -hv downtime_us "$work"/moves.[01] | sort | uniq -c | head -n 8 >>"$work/notes"
	return $status
}

# test_pair EXPECTED SCRIPT: each copy prints these lines, in any order.
test_pair() {
	local i

	pair_starts "$2" && pair_ends || return
	for i in 0 1; do
		[ "$(tail -n +2 "$(here "$OUT.$i")" | sort | xargs)" = "$1" ] ||
			{ cat "$(here "$OUT.$i")"; return 1; }
	done
}

test_pair_numpy() {
	python3 -c 'import numpy' || { echo "needs python3-numpy and libopenblas0-pthread"; return 4; }
	test_pair 8 "exec $top/selftests/vm/guest/matrices.py"
}

test_pair_mpi() {
	command -v mpicc >/dev/null || { echo "needs libopenmpi-dev"; return 4; }
	mpicc -o "$(here "$SHARED/ranks")" "$top/selftests/vm/guest/ranks.c" &&
		test_pair '0: 300 1: 300' "exec mpirun --oversubscribe -n 2 $SHARED/ranks"
}

# redis_counts COPY: a client at home counts by TCP, and has the server fork to save its data.
redis_counts() {
	local total=0 port=$((7200 + $1)) before

	poll 300 as n1 test -S "$dir/socket.$1" || return
	before=$(moves_of "$1")
	while ((total < 60 || $(moves_of "$1") < before + 6)); do
		[ "$(as n1 redis-cli -p $port -r 20 -i 0.05 incr count)" = "$(seq $((total + 1)) $((total + 20)))" ] &&
			as n1 redis-cli -s "$dir/socket.$1" bgsave schedule || { echo "wrong after $total"; return 1; }
		total=$((total + 20))
	done
	as n1 redis-cli -p $port shutdown save &&
		[ "$(on n1 sh -c 'cat "$0"/*.incr.aof | grep -c incr' "$dir/log.$1")" = $total ] &&
		as n1 redis-check-rdb "$dir/dump.$1" | grep '1 keys read'
}

test_pair_redis() {
	local first status=0

	command -v redis-server >/dev/null || { echo "needs redis-server"; return 4; }
	pair_starts 'exec redis-server --port $((7200 + $1)) --unixsocket "$PWD/socket.$1" \
		--appendonly yes --appenddirname "log.$1" --dbfilename "dump.$1"' || return
	redis_counts 0 &
	first=$!
	redis_counts 1 || status=1
	wait $first && [ $status = 0 ] || { cat "$(here "$OUT")".[01] "$work"/moves.[01]; return 1; }
	pair_ends
}

pairs_tests() {
	local method

	add slow "pairs: Redis with a client at home" test_pair_redis
	add slow "pairs: numpy with OpenBLAS" test_pair_numpy
	add slow "pairs: Open MPI" test_pair_mpi
	for method in fork spawn; do
		add slow "pairs: Python's multiprocessing with $method" test_pair '285 285 285' \
			"exec python3 $top/selftests/vm/guest/workers.py $method"
	done
}
