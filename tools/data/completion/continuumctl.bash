# SPDX-License-Identifier: GPL-2.0
#
# Bash completion for continuumctl: commands, options, nodes, GPIDs and signals.
#
# It does not need the bash-completion package. Nodes and processes come from the live
# cluster; if the query fails, none are offered.

# Print the first column of a listing, without the heading.
_continuumctl_column() {
	local first rest head=true

	"$_continuumctl" "$1" 2>/dev/null </dev/null | while read -r first rest; do
		$head || printf '%s\n' "$first"
		head=false
	done
}

_continuumctl_gpids() { _continuumctl_column ps; }

_continuumctl_nodes() {
	local key name rest

	_continuumctl_column peers
	"$_continuumctl" status 2>/dev/null </dev/null | while read -r key name rest; do
		[ "$key" != node ] || printf '%s\n' "$name"
	done
}

# Print the signal names without SIG. Real-time signals are rarely wanted and are omitted.
_continuumctl_signals() {
	local name

	for name in $(compgen -A signal SIG); do
		[[ $name == *RT* ]] || printf '%s\n' "${name#SIG}"
	done
}

_continuumctl_commands="up down join leave reload drain set get genkey status peers ps top events trace
	metrics report run migrate kill wait explain suspend resume recover checkpoint restore image logs put cat pin drop locate blocks
	batch whereami wordcount map check version help"
_continuumctl_settings="accept allow_root blocks_node_mib blocks_owner_mib encrypt family_budget home_timeout max_downtime t_high t_low valve watchdog watchdog_contention"

# Print the options of a command.
_continuumctl_options() {
	case $1 in
	up) echo -j --json --module ;;
	down) echo -j --json --keep --force ;;
	drain) echo -j --json --force --check --retire ;;
	join|leave|reload|set|recover|version) echo -j --json ;;
	get|status|peers|wait|explain|check|locate|whereami) echo -j --json ;;
	blocks) echo -j --json -l --list --node ;;
	image) echo -j --json --blocks ;;
	checkpoint) echo -j --json --blocks --kill --skip-temporary --unless-terminated ;;
	logs) echo -f --follow ;;
	events) echo -j --json -s --since ;;
	ps) echo -a --tree -j --json ;;
	report) echo -d --duration -o --output -r --record ;;
	trace) echo -j --json -d --duration -n --moves ;;
	metrics) echo -p --processes -o --output ;;
	run) echo --to --queue --cpu --pin --ttl --lease --protect --linger --fs -d --detach -j --json ;;
	batch) echo --state --every --cpu --force --keep-output --skip-temporary ;;
	restore) echo --force --as-new --keep-output --protect --suspended -d --detach -j --json --blocks ;;
	migrate) echo -j --json --bandwidth --cluster --force --max-downtime --stop-and-copy --strict --throttle --verify ;;
	kill) echo -j --json -s -u --user --family --all ;;
	put) echo -j --json --copies --chunk --family ;;
	wordcount) echo -v --verbose -j --json --chunk --workers --timeout ;;
	map) echo -v --verbose --command --chunk --workers --timeout ;;
	pin) echo -j --json --copies ;;
	drop) echo -j --json --family --all --checkpoint ;;
	suspend|resume) echo -j --json -u --user --family --all ;;
	esac
	echo --help
}

# Print the values of an option, or "file". Fail if the option takes no value.
_continuumctl_value() {
	case $1:$2 in
	up:--module|report:-o|report:--output|report:-r|report:--record|metrics:-o|metrics:--output) echo file ;;
	batch:--state) echo file ;;
	batch:--every) ;;
	run:--to) _continuumctl_nodes; echo any ;;
	run:--fs) echo home host ;;
	run:--cpu | batch:--cpu) echo x86-64-v2 x86-64-v3 x86-64-v4 native ;;
	blocks:--node) _continuumctl_nodes ;;
	report:-d|report:--duration|events:-s|events:--since|trace:-d|trace:--duration|trace:-n|trace:--moves|migrate:--max-downtime|migrate:--bandwidth|run:--ttl|run:--lease|run:--protect|restore:--protect|put:--copies|put:--chunk|pin:--copies|restore:--blocks|image:--blocks) ;;
	wordcount:--chunk|wordcount:--workers|wordcount:--timeout) ;;
	map:--command|map:--chunk|map:--workers|map:--timeout) ;;
	kill:-s) _continuumctl_signals ;;
	kill:-u|kill:--user|suspend:-u|suspend:--user|resume:-u|resume:--user) compgen -u ;;
	kill:--family|suspend:--family|resume:--family) _continuumctl_gpids ;;
	*) return 1 ;;
	esac
}

# _continuumctl_argument COMMAND NUMBER BEFORE: print candidates for operand NUMBER (from 0).
_continuumctl_argument() {
	case $1:$2 in
	leave:0) _continuumctl_nodes ;;
	drain:0) echo off ;;
	get:0) echo "$_continuumctl_settings" ;;
	set:0) echo "$_continuumctl_settings"; _continuumctl_gpids ;;
	set:1)
		case $3 in
		t_high|t_low|blocks_*_mib|family_budget|home_timeout|max_downtime) ;;
		*.*|'#'*) echo pin ttl lease ;;
		*) echo on off ;;
		esac
		;;
	set:2)
		case $3 in
		pin) echo on off ;;
		lease) echo off ;;
		on|off|[0-9]*) echo "$_continuumctl_settings" ;;
		esac
		;;
	ps:*|kill:*|suspend:*|resume:*) _continuumctl_gpids ;;
	trace:0|migrate:0|wait:0|explain:0|recover:0|checkpoint:0|logs:0) _continuumctl_gpids ;;
	migrate:1) _continuumctl_nodes; echo any home ;;
	explain:1) _continuumctl_nodes ;;
	esac
}

# Add only the candidates that start with the current word to COMPREPLY.
_continuumctl_reply() {
	local word

	for word in $1; do
		[[ $word != "$2"* ]] || COMPREPLY+=("$word")
	done
}

_continuumctl_files() {
	compopt -o filenames 2>/dev/null
	mapfile -t COMPREPLY < <(compgen -f -- "$1")
}

_continuumctl() {
	local _continuumctl=${COMP_WORDS[0]} command=${COMP_WORDS[1]} word=${COMP_WORDS[COMP_CWORD]}
	local i arguments=0 options=true before='' value

	COMPREPLY=()
	if ((COMP_CWORD == 1)); then
		_continuumctl_reply "$_continuumctl_commands --help --version" "$word"
		return
	fi
	for ((i = 2; i < COMP_CWORD; i++)); do
		before=${COMP_WORDS[i]}
		if $options && [ "$before" = -- ]; then
			options=false
		elif $options && [[ $before == -* ]]; then
			# An option value is not an operand. A partial value is completed below.
			! value=$(_continuumctl_value "$command" "$before") || i=$((i + 1))
		else
			options=false arguments=$((arguments + 1))
		fi
	done
	if ((i > COMP_CWORD)); then
		[ "$value" = file ] || { _continuumctl_reply "$value" "$word"; return; }
		_continuumctl_files "$word"
	elif $options && [[ $word == -* ]]; then
		_continuumctl_reply "$(_continuumctl_options "$command")" "$word"
	elif [[ $command == run || $command == batch ]] && ((arguments == 0)); then
		mapfile -t COMPREPLY < <(compgen -c -- "$word")
	elif [ "$command:$arguments" = checkpoint:1 ]; then
		_continuumctl_files "$word"
	elif [[ " run batch put wordcount map report restore image " == *" $command "* ]]; then
		_continuumctl_files "$word"
	else
		_continuumctl_reply "$(_continuumctl_argument "$command" "$arguments" "$before")" "$word"
	fi
}

complete -F _continuumctl continuumctl
