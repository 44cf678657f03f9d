/* SPDX-License-Identifier: GPL-2.0 */
/* The names of the states, events and actions of a handoff, for traces and for the Spin model. */
#ifndef HANDOFF_NAMES_H
#define HANDOFF_NAMES_H

#include "core/handoff.h"

#define NAME_OF(table, i) ((unsigned int)(i) < ARRAY_SIZE(table) && (table)[i] ? (table)[i] : "?")

static inline const char *ctm_ho_source_state_name(enum ctm_ho_source_state s)
{
	static const char *const name[] = {
		"running", "consent", "offered", "freezing", "sending", "wait-prepared",
		"committed", "limbo", "released", "aborted", "recovered",
	};
	return NAME_OF(name, s);
}

static inline const char *ctm_ho_dest_state_name(enum ctm_ho_dest_state s)
{
	static const char *const name[] = {
		"idle", "accepted", "incoming", "prepared", "limbo", "started", "settled",
		"discarded", "refused",
	};
	return NAME_OF(name, s);
}

static inline const char *ctm_ho_event_name(enum ctm_ho_event_type t)
{
	static const char *const name[] = {
		"OFFER", "ACCEPT", "REFUSE", "BEGIN", "PREPARED", "COMMIT", "STARTED",
		"RELEASED", "ABORT", "QUERY", "ANSWER", "start", "consented", "frozen",
		"image-sent", "record", "built", "failed", "copy-died", "cancel", "conn-lost",
		"peer-boot", "timer", "superseded", "recover", "destroy",
	};
	return NAME_OF(name, t);
}

static inline const char *ctm_ho_action_name(enum ctm_ho_action a)
{
	static const char *const name[] = {
		[CTM_HO_ASK_HOME] = "ask-home", [CTM_HO_SEND_OFFER] = "send-offer",
		[CTM_HO_FREEZE] = "freeze", [CTM_HO_SEND_IMAGE] = "send-image",
		[CTM_HO_SEND_COMMIT] = "send-commit", [CTM_HO_SEND_ABORT] = "send-abort",
		[CTM_HO_SEND_RELEASED] = "send-released", [CTM_HO_THAW] = "thaw",
		[CTM_HO_DESTROY_COPY] = "destroy-copy", [CTM_HO_QUERY_DEST] = "query-dest",
		[CTM_HO_FORWARD_KILL] = "forward-kill", [CTM_HO_GIVE_BACK] = "give-back",
		[CTM_HO_REPORT_DONE] = "report-done", [CTM_HO_REPORT_FAILED] = "report-failed",
		[CTM_HO_SEND_ACCEPT] = "send-accept", [CTM_HO_SEND_REFUSE] = "send-refuse",
		[CTM_HO_BUILD] = "build", [CTM_HO_SEND_PREPARED] = "send-prepared",
		[CTM_HO_RELEASE] = "release", [CTM_HO_SEND_STARTED] = "send-started",
		[CTM_HO_TELL_HOME] = "tell-home", [CTM_HO_DISCARD] = "discard",
		[CTM_HO_KILL_COPY] = "kill-copy", [CTM_HO_QUERY_SOURCE] = "query-source",
		[CTM_HO_SETTLE] = "settle", [CTM_HO_SEND_ANSWER] = "send-answer",
		[CTM_HO_ENTER_LIMBO] = "enter-limbo", [CTM_HO_LEAVE_LIMBO] = "leave-limbo",
	};
	return NAME_OF(name, a);
}

#endif /* HANDOFF_NAMES_H */
