// SPDX-License-Identifier: GPL-2.0
/*
 * Replay protection for datagrams.
 *
 * The window is a ring of bits, as in RFC 6479. Advancing it clears whole words, so no bits have
 * to be shifted.
 */
#include "replay.h"

#define WORDS	(CTM_REPLAY_BITS / 64)

void ctm_replay_init(struct ctm_replay *r)
{
	memset(r, 0, sizeof(*r));
}

/* Clear the words after the highest counter's, up to @word. They are from the previous lap. */
static void advance_window(struct ctm_replay *r, u64 word)
{
	u64 last = r->highest / 64;
	u64 n = word - last;

	if (n > WORDS)
		n = WORDS;
	while (n--)
		r->seen[++last % WORDS] = 0;
}

bool ctm_replay_accept(struct ctm_replay *r, u64 counter)
{
	u64 word = counter / 64, bit = 1ull << (counter % 64);

	/* Reject the maximum value, so that a sender's counter cannot wrap. */
	if (!counter || counter == ~0ull)
		return false;
	if (counter > r->highest) {
		advance_window(r, word);
		r->highest = counter;
	} else if (r->highest - counter >= CTM_REPLAY_WINDOW) {
		return false;
	}
	if (r->seen[word % WORDS] & bit)
		return false;
	r->seen[word % WORDS] |= bit;
	return true;
}
