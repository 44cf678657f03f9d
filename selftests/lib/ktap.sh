# SPDX-License-Identifier: GPL-2.0
# shellcheck shell=bash
#
# KTAP output for tests written in bash. To be sourced.
#
#   ktap_begin 2; ktap_pass first; ktap_skip second "needs root"; ktap_end
#
# Notes about a test come before its result line.

ktap_count=0 ktap_failed=0 ktap_skipped=0 ktap_planned=

# ktap_begin [TESTS]: print the header. Without TESTS, ktap_end prints the plan.
ktap_begin() {
	ktap_planned=${1:-}
	echo "KTAP version 1"
	[ -z "$ktap_planned" ] || echo "1..$ktap_planned"
}

# ktap_note [TEXT]: print TEXT, or standard input, as diagnostic lines.
ktap_note() {
	if (($#)); then ktap_note <<<"$*"; else awk '{ print "# " $0 }'; fi
}

ktap_pass() { echo "ok $((++ktap_count)) $1"; }

ktap_fail() {
	ktap_failed=$((ktap_failed + 1))
	echo "not ok $((++ktap_count)) $1"
}

# ktap_skip NAME REASON
ktap_skip() {
	ktap_skipped=$((ktap_skipped + 1))
	echo "ok $((++ktap_count)) $1 # SKIP $2"
}

# ktap_result STATUS NAME [LOG]: report a test by its exit status. Status 4 is a skip, and the last
# line of the file LOG gives the reason. A failure shows the whole file.
ktap_result() {
	case $1 in
	0) ktap_pass "$2" ;;
	4) ktap_skip "$2" "$(tail -n 1 "${3:-/dev/null}")" ;;
	*) ktap_note <"${3:-/dev/null}"; ktap_fail "$2" ;;
	esac
}

# ktap_expect_empty NAME PROBLEMS: the test passes if the text PROBLEMS is empty.
ktap_expect_empty() {
	[ -n "$2" ] || { ktap_pass "$1"; return; }
	head -n 20 <<<"$2" | ktap_note
	ktap_fail "$1"
}

# ktap_skip_all REASON: call instead of ktap_begin if no test can run here. Exits.
ktap_skip_all() {
	ktap_begin "0 # SKIP $1"
	exit 4
}

# ktap_bail_out REASON: the remaining tests cannot run. Exits.
ktap_bail_out() {
	echo "Bail out! $1"
	exit 1
}

# Print the totals. Returns kselftest's exit status: 0 passed, 1 failed, 4 all skipped.
ktap_end() {
	local passed=$((ktap_count - ktap_failed - ktap_skipped))

	[ -n "$ktap_planned" ] || echo "1..$ktap_count"
	echo "# Totals: pass:$passed fail:$ktap_failed skip:$ktap_skipped"
	((!ktap_failed)) || return 1
	((passed)) || return 4
}
