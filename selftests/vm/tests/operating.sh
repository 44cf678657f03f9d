# SPDX-License-Identifier: GPL-2.0
#
# Run the commands of docs/operating.md as they are written there. A command is a line in a
# "console" block that starts with a prompt: NODE# (root), NODE$ (a user) or lab$ (a simulated
# failure). Each must succeed. The shell variable $id carries over from one command to the next, on
# any node. The "console systemd" blocks are for selftests/deb/run, and the "console upgrade" block
# is for selftests/vm/upgrade.

names=(alpha beta gamma)

# Print the commands, one per line, with the names of the lab's nodes.
operating_commands() {
	local i script=()

	for i in "${!names[@]}"; do
		script+=(-e "s/\\b${names[i]}\\b/${NODES[i]}/g")
	done
	awk '/^```/ { inside = $0 == "```console"; next } inside' "$top/docs/operating.md" |
		grep -E '^(lab|alpha|beta|gamma)[#$] ' | sed "${script[@]}"
}

# type_in PROMPT COMMAND
type_in() {
	local who=on words script

	case $1 in
	lab*) read -ra words <<<"$2"; lab "${words[@]}"; return ;;
	*\$) who=as ;;
	esac
	script='. "$0" 2>/dev/null; eval "$1"; status=$?; echo "id=$id" >"$0"; exit $status'
	"$who" "${1%?}" env PATH="${ctl%/*}:$PATH" bash -c "$script" "$SHARED/operating" "$2"
}

# The guide changes the cluster key, but a rebooted node has the lab's key, so that is put back.
keep_key() { on n1 cp -p /etc/continuum/cluster.key "$SHARED/lab.key"; }
lab_key_again() {
	everywhere_sh "cd /etc/continuum && mv cluster.key cluster.key.old &&
		cp -p $SHARED/lab.key cluster.key && continuumctl reload" &&
		everywhere_sh 'rm /etc/continuum/cluster.key.old && continuumctl reload'
}

everywhere_sh() {
	local n

	for n in "${NODES[@]}"; do
		on "$n" sh -c "PATH=${ctl%/*}:\$PATH; $1" || return
	done
}

test_operating() {
	local line prompt command n=0

	on n1 sh -c ': >"$0"; chmod 666 "$0"' "$SHARED/operating" || return
	keep_key || return
	while IFS= read -r line <&3; do
		prompt=${line%% *} command=${line#* }
		echo "$line"
		# a node may be suspected just now
		type_in "$prompt" "$command" ||
			{ [[ $command == *"peers |"* ]] && sleep 3 && type_in "$prompt" "$command"; } || { echo "fails with status $?"; return 1; }
		n=$((n + 1))
	done 3< <(operating_commands)
	goes_up n1 && alive_again n2 && lab_key_again || return
	[ $n -gt 50 ] || { echo "only $n commands"; return 1; }
}

operating_tests() {
	add slow             "the operator's guide" test_operating
}
