# SPDX-License-Identifier: GPL-2.0
# shellcheck shell=bash
#
# The etcd cluster of "lab up --etcd"; the script "lab" sources this. The members 1 to 3 run in the
# namespaces that etcd_net.c describes. The lab's directory etcd/ has the certificates, and for
# each member data.N, log.N and pid.N.

ETCD_URLS="https://10.77.0.101:2379 https://10.77.0.102:2379 https://10.77.0.103:2379"

# etcd_certificate NAME [OPTION...]
etcd_certificate() {
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 3650 \
		-subj "/CN=$1" -keyout "$1.key" -out "$1.crt" "${@:2}" 2>>openssl.log ||
		die "openssl cannot make a certificate: $(tail -n 1 openssl.log)"
}

etcd_prepare() {
	local signed=(-CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE)

	hash etcd etcdctl openssl 2>/dev/null ||
		die "--etcd needs: sudo apt install etcd-server etcd-client openssl"
	mkdir "$RUN/$NAME/etcd"
	(
		cd "$RUN/$NAME/etcd" || exit
		etcd_certificate ca
		etcd_certificate member "${signed[@]}" \
			-addext subjectAltName=IP:10.77.0.101,IP:10.77.0.102,IP:10.77.0.103
		etcd_certificate node "${signed[@]}"
	)
}

# etcd_inside COMMAND...: run a command beside the members, in their directory.
etcd_inside() (
	cd "$RUN/$NAME/etcd" && exec nsenter -t "$(<pid)" -U -n -p --preserve-credentials "$@"
)

etcd_ctl() {
	local endpoints=(--endpoints "${ETCD_URLS// /,}")

	[[ ${1:-} != --endpoints* ]] || endpoints=()
	etcd_inside env -u https_proxy -u HTTPS_PROXY ETCDCTL_API=3 etcdctl --cacert ca.crt \
		--cert node.crt --key node.key "${endpoints[@]}" "$@"
}

# etcd_identity N: the options that etcd and "etcdctl snapshot restore" have in common.
etcd_identity() {
	echo --name "m$1" --data-dir "data.$1" --initial-advertise-peer-urls "https://10.77.0.10$1:2380" \
		--initial-cluster m1=https://10.77.0.101:2380,m2=https://10.77.0.102:2380,m3=https://10.77.0.103:2380
}

etcd_signal() { etcd_inside sh -c 'kill "-$0" "$(cat "pid.$1")"' "$@" 2>/dev/null; }

etcd_start() {
	! etcd_signal CONT "$1" || return 0
	# shellcheck disable=SC2046 # a list of words
	etcd_inside setsid -f sh -c 'echo $$ >"pid.$0"; exec env -i "$@" >>"log.$0" 2>&1' "$1" \
		"$(command -v etcd)" $(etcd_identity "$1") \
		--listen-peer-urls "https://10.77.0.10$1:2380" \
		--listen-client-urls "https://10.77.0.10$1:2379" \
		--advertise-client-urls "https://10.77.0.10$1:2379" \
		--cert-file member.crt --key-file member.key --trusted-ca-file ca.crt --client-cert-auth \
		--peer-cert-file member.crt --peer-key-file member.key --peer-trusted-ca-file ca.crt \
		--peer-client-cert-auth --auto-compaction-retention 10m --quota-backend-bytes 16777216 \
		</dev/null >/dev/null 2>&1
}

etcd_stop() {
	while etcd_signal KILL "$1"; do sleep 0.05; done
}

etcd_pause() { etcd_signal STOP "$1" || die "member $1 is not running"; }

# etcd_restore FILE: replace the data of all members with a snapshot.
etcd_restore() {
	local i file

	[[ -r ${1:-} ]] || wrong "etcd restore needs the file of a snapshot"
	file=$(realpath "$1")
	for i in 1 2 3; do etcd_stop "$i"; done
	for i in 1 2 3; do
		rm -rf "$RUN/$NAME/etcd/data.$i"
		# shellcheck disable=SC2046 # a list of words
		etcd_ctl snapshot restore "$file" $(etcd_identity "$i")
	done
}

cmd_etcd() {
	local action=${1:-} i members=("${@:2}")

	daemon >/dev/null || { not_up; exit 125; }
	[[ -e $RUN/$NAME/etcd/pid ]] || die "this lab has no etcd: start it with $(command_line "up --etcd")"
	case $action in
	ctl|restore) "etcd_$action" "${@:2}" ;;
	start|stop|pause)
		((${#members[@]})) || members=(1 2 3)
		for i in "${members[@]}"; do
			[[ $i == [123] ]] || wrong "etcd has the members 1, 2 and 3"
			"etcd_$action" "$i"
		done ;;
	*) wrong "usage: lab etcd start|stop|pause [MEMBER...] | ctl ARGUMENT... | restore FILE" ;;
	esac
}

# etcd_equip NODE: give a node its certificate.
etcd_equip() {
	tar -C "$RUN/$NAME/etcd" -c ca.crt node.crt node.key |
		labc exec "$1" -- sh -c 'mkdir -p "$0" && tar -C "$0" -xom' /etc/continuum/arbiter
}

# The lines for continuum.conf, separated by ";".
etcd_settings() {
	local dir=/etc/continuum/arbiter

	echo "arbiter = $ETCD_URLS;arbiter_ca = $dir/ca.crt;arbiter_cert = $dir/node.crt;arbiter_key = $dir/node.key;"
}
