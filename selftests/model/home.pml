/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A Spin model of the home node's durable record; see module/lifecycle/record.c and core/home.h.
 *
 * One process migrates among three nodes, MOVES times at most. Each handoff is one step, because
 * handoff.pml has its details. Reports are late and repeated, the disk lags behind the memory, any
 * node crashes at any time, and an operator gives the process up.
 *
 * -DLATE_CONSENT, -DEARLY_ACK and -DLATE_RECOVER each break one rule, and an assertion must fail.
 */
#ifndef MOVES
#define MOVES 4
#endif

#define HOME	1

byte host = HOME, leaving, epoch;		/* home's entry in memory */
bit ended, status;
byte d_host = HOME, d_leaving, d_epoch;		/* and on its disk */
bit d_ended, d_status;

byte at = HOME, true_epoch;			/* the copy; at == 0: there is none */
byte going;					/* the destination for which it has consent */
byte holder;					/* the node that keeps its exit on disk */
bit acked, given_up;
byte late_host, late_epoch;			/* a report in the network */
byte search, a_host, a_leaving, a_epoch;	/* the search for a missing process */

#define has(node)	(node && (at == node || holder == node))
#define stale(n, e)	(ended || e < epoch || (e == epoch && n != host))

inline save() {
	d_host = host; d_leaving = leaving; d_epoch = epoch; d_ended = ended; d_status = status
}

inline report(n, e) {
	if
	:: !stale(n, e) && e > epoch -> host = n; epoch = e; leaving = 0
	:: else
	fi
}

inline consent(target) {
	at && at != target && true_epoch < MOVES && !ended && host == at && epoch == true_epoch ->
	assert(!given_up);
	leaving = target;
#ifndef LATE_CONSENT
	save();
#endif
	going = target
}

inline end_search() {
	search = 0; a_host = 0; a_leaving = 0; a_epoch = 0
}

inline crash(node) {
	at = (at == node -> 0 : at);
	going = (!at || going == node -> 0 : going)
}

active proctype cluster()
{
	bit with_home;

	do
	:: atomic { consent(1) }
	:: atomic { consent(2) }
	:: atomic { consent(3) }
	:: atomic {
		at && going ->
		with_home = at == HOME || going == HOME;
		at = going; going = 0; true_epoch++;
		if :: with_home -> report(at, true_epoch) :: else fi;
		with_home = 0
	}
	:: atomic { at > HOME -> late_host = at; late_epoch = true_epoch }
	:: atomic {
		late_host ->
		if
		:: stale(late_host, late_epoch) && at == late_host && true_epoch == late_epoch ->
			assert(given_up);	/* only such a copy is killed */
			at = 0; going = 0
		:: else ->
			assert(!given_up || ended);
			report(late_host, late_epoch)
		fi
	}
	:: atomic { at == HOME && !ended -> at = 0; going = 0; ended = 1; status = 1 }
	:: atomic { at > HOME -> holder = at; at = 0; going = 0 }
	:: atomic {
		holder ->
		if :: !ended -> ended = 1; status = 1 :: else fi;
#ifdef EARLY_ACK
		holder = 0; acked = 1
#else
		if :: d_ended -> holder = 0; acked = 1 :: else fi
#endif
	}
	:: atomic { !search && !ended -> a_host = host; a_leaving = leaving; a_epoch = epoch; search = 1 }
	:: atomic { search == 1 -> if :: has(a_host) -> end_search() :: else -> search++ fi }
	:: atomic { search == 2 -> if :: has(a_leaving) -> end_search() :: else -> search++ fi }
	:: atomic {
		search == 3 ->
		if
		:: !ended && epoch == a_epoch && leaving == a_leaving ->
			assert(given_up || !(at || holder || acked));	/* it really is lost */
			ended = 1
		:: else
		fi;
		end_search()
	}
	:: atomic {
		!ended && at != HOME ->
		ended = 1;
#ifndef LATE_RECOVER
		save();
#endif
		given_up = 1; going = 0
	}
	:: atomic { save() }
	:: atomic { crash(2) }
	:: atomic { crash(3) }
	:: atomic {
		crash(HOME);
		host = d_host; leaving = d_leaving; epoch = d_epoch; ended = d_ended; status = d_status;
		end_search();
		assert(!acked || given_up || status)	/* a confirmed exit is not lost */
	}
	od
}
