/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A Spin model of the fencing protocol; see module/core/fence.h for its six rules.
 *
 * One protected process moves between its home and a host. The home also watches the host. Time
 * passes in ticks between any two steps, so each node may be paused or cut off for any time. A
 * request may time out and be executed later. The host's daemon restarts, the host reboots, and
 * etcd is restored from a backup of its first state. With -DBACKUPS, the backup may be of any age,
 * and in return no request is late and the host does not restart.
 * With -DUNSAVED, the process has no checkpoint at first, and a fenced host may keep it.
 *
 * Each of these breaks one rule, and the assertion must then fail:
 *   -DFROM_REPLY     the permit is counted from the reply
 *   -DBLIND_RENEW    a renewal only checks that there is no fence
 *   -DBLIND_FENCE    a fence is written without comparing the beat
 *   -DHASTY_FENCE    the watcher waits one tick less
 *   -DKEEP_COPIES    a fenced host keeps its copy
 *   -DBLIND_JOIN     a join compares nothing
 *   -DNO_QUARANTINE  a host takes a permit as soon as it has lifted its fence
 *   -DANY_BEAT       a renewal accepts a beat that was created after the last one
 *   -DNO_CONFIRM     a copy thaws after a lapse without asking its home
 *   -DHASTY_TRUST    the home relies on a fence right after a restore
 *   -DKEEP_SAVED     a host keeps its copy although the home has a checkpoint
 */
#ifndef REVISIONS
#define REVISIONS 6
#endif
#ifdef HASTY_TRUST
#define BACKUPS
#endif
#ifdef KEEP_SAVED
#define UNSAVED
#endif
#define TIMEOUT	2
#define NOTICE	1

#define JOIN	1
#define RENEW	2

byte revision = 1, beat = 1, born = 1, fence;	/* etcd */
byte b_revision = 1, b_beat = 1, b_born = 1, b_fence, young;	/* its backup */
bit restored, undetected;			/* the host's next renewal succeeds */

byte permit = TIMEOUT, permit_revision = 1;	/* the host's module; timers count down */
bit copy, doubt, kept;
bit joined = 1;					/* the host's daemon */
byte own = 1, own_fence, quarantine;
byte asking, since_asked;			/* its request: JOIN or RENEW */
byte answer, a_beat, a_fence;			/* 1: it has succeeded; 2: it has failed */
byte late, l_own, l_fence;			/* a request that has timed out */

byte watched, watch_left, fencing, notice, distrust;	/* the home */
bit at_home = 1;
#ifdef UNSAVED
bit saved;
#else
bit saved = 1;
#endif

#define down(timer)	timer = (timer -> timer - 1 : 0)

#ifdef BLIND_RENEW
#define may_renew(b)	(!fence)
#elif defined(ANY_BEAT)
#define may_renew(b)	(beat >= b)
#else
#define may_renew(b)	(beat >= b && born <= b)
#endif
#ifdef BLIND_JOIN
#define may_join(b, f)	1
#else
#define may_join(b, f)	(beat == b && fence == f)
#endif
#define holds(op, b, f)	(op == RENEW && may_renew(b) || op == JOIN && may_join(b, f))

inline write_beat() { revision++; born = (beat -> born : revision); beat = revision; fence = 0 }
inline end_request() { asking = 0; since_asked = 0; answer = 0; a_beat = 0; a_fence = 0 }
inline time_out() {
#ifndef BACKUPS
	if :: asking && !answer -> late = asking; l_own = own; l_fence = own_fence :: else fi;
#endif
	end_request()
}
inline start_daemon() {
	time_out(); own = permit_revision; joined = own > 0; own_fence = 0; quarantine = 0
}

active proctype cluster()
{
end:	do
	:: d_step {
		down(permit); down(quarantine); down(since_asked); down(watch_left); down(notice);
		down(young); down(distrust)
	}

	/* the host */
	:: d_step { !asking -> asking = (joined -> RENEW : JOIN); since_asked = TIMEOUT }
	:: d_step {
		asking && !answer && revision < REVISIONS ->
		if :: holds(asking, own, own_fence) -> write_beat(); answer = 1 :: else -> answer = 2 fi;
		a_beat = beat; a_fence = fence
	}
	:: d_step { asking -> time_out() }
	:: d_step {
		late && revision < REVISIONS ->
		if :: holds(late, l_own, l_fence) -> write_beat() :: else fi;
		late = 0; l_own = 0; l_fence = 0
	}
	:: d_step {
		answer == 1 && asking == JOIN ->
#ifndef NO_QUARANTINE
		quarantine = (own || own_fence -> NOTICE : 0);
#endif
		joined = 1; own = a_beat; own_fence = 0; end_request()
	}
	:: d_step {
		answer == 1 && asking == RENEW ->
#ifdef FROM_REPLY
		since_asked = TIMEOUT;
#endif
		own = a_beat;
		if
		:: !quarantine ->
#ifndef NO_CONFIRM
			doubt = doubt || copy && undetected && !permit;
#endif
			permit = since_asked; permit_revision = own
		:: else
		fi;
		end_request()
	}
	:: d_step {
		answer == 2 ->
#ifdef UNSAVED
		kept = kept || copy;
#endif
#ifndef KEEP_COPIES
		copy = 0;
#endif
		permit = 0; permit_revision = 0; joined = 0; own = a_beat; own_fence = a_fence;
		end_request()
	}
#ifndef BACKUPS
	:: d_step { start_daemon() }
	:: d_step { copy = 0; kept = 0; permit = 0; permit_revision = 0; start_daemon() }
#endif

	/* the home as a watcher; a request to fence may be executed at any later time */
	:: d_step {
		beat != watched -> watched = beat;
#ifdef HASTY_FENCE
		watch_left = TIMEOUT - 1
#else
		watch_left = TIMEOUT
#endif
	}
	:: d_step { watched && !watch_left -> fencing = watched }
	:: d_step {
		fencing && revision < REVISIONS ->
#ifdef BLIND_FENCE
		fencing = beat;
#endif
		if :: beat && beat == fencing -> revision++; fence = revision; beat = 0; born = 0 :: else fi;
		fencing = 0
	}
	:: d_step { fence && !distrust -> notice = NOTICE }

	/* the process */
	:: d_step { at_home && permit && !copy && !kept -> at_home = 0; copy = 1; doubt = 0 }
	:: d_step { doubt && !at_home -> doubt = 0 }
	:: d_step { !at_home && (notice && saved || !copy && !kept) -> at_home = 1 }
	:: d_step { !saved -> saved = 1 }
#ifdef KEEP_SAVED
	:: d_step { kept && permit -> copy = 1; kept = 0 }
#else
	:: d_step { kept && permit -> copy = !saved && !at_home; kept = 0 }
#endif
	:: d_step { assert(!(at_home && copy && permit && !doubt)) }

	/*
	 * A restore outlasts the notice, and ends all requests. The home notices it, unless the
	 * backup is younger than its last renewal. Rule 5 is applied only where it is needed, so
	 * that it does not hide the lack of another rule.
	 */
#ifdef BACKUPS
	:: d_step {
		!restored && b_revision == 1 ->
		b_revision = revision; b_beat = beat; b_born = born; b_fence = fence; young = NOTICE
	}
#endif
	:: d_step {
		!restored && !notice ->
		restored = 1; revision = b_revision; beat = b_beat; born = b_born; fence = b_fence;
		undetected = copy && beat >= permit_revision;
#ifndef HASTY_TRUST
		distrust = (young -> 0 : TIMEOUT);
#endif
		b_revision = 0; b_beat = 0; b_born = 0; b_fence = 0; young = 0;
		end_request(); late = 0; l_own = 0; l_fence = 0;
		watched = 0; watch_left = 0; fencing = 0
	}
	od
}
