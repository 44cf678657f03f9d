// SPDX-License-Identifier: GPL-2.0
/*
 * The output of a dump: the records of the image, the reason for a failure, and the findings of
 * "continuumctl explain".
 */
#include <linux/string.h>

#include "dump/internal.h"

#define STOPS_ROOM	8192	/* the end of the findings is kept for blockers */

#define WHOSE_MAX	64

/* ---- findings ---- */

/* Write the prefix "process 1234 (sh): " for a member, or nothing for the leader. */
static void name_member(const struct ctm_explain_ctx *x, char *buf, size_t room)
{
	buf[0] = 0;
	if (x->top && x->leader != x->top)
		snprintf(buf, room, "process %d (%.16s): ", task_tgid_nr(x->leader),
			 x->leader->comm);
}

static __printf(3, 0)
void add_line(struct ctm_explain_ctx *x, const char *kind, const char *fmt, va_list args)
{
	size_t start = min(x->len, x->room), at = start;
	char whose[WHOSE_MAX];
	va_list again;
	int n;

	name_member(x, whose, sizeof(whose));
	va_copy(again, args);
	n = snprintf(x->buf + at, x->room - at, "%s: ", kind);
	x->len += n;
	at = min(x->len, x->room);
	if (whose[0])
		x->len += snprintf(x->buf + at, x->room - at, "%s", whose);
	at = min(x->len, x->room);
	n = vsnprintf(x->buf + at, x->room - at, fmt, again);
	va_end(again);
	x->len += n;
	if (start < x->room)
		strreplace(x->buf + start, '\n', '?');	/* or a name could forge a finding */
	if (x->len < x->room)
		x->buf[x->len] = '\n';
	x->len++;
}

void ctm_stop(struct ctm_explain_ctx *x, const char *fmt, ...)
{
	va_list args;
	size_t n;

	va_start(args, fmt);
	if (!x->blockers++) {
		va_list first;

		va_copy(first, args);
		name_member(x, x->first, WHOSE_MAX);
		n = strlen(x->first);
		vsnprintf(x->first + n, sizeof(x->first) - n, fmt, first);
		va_end(first);
	}
	add_line(x, "stop", fmt, args);
	va_end(args);
}

void ctm_note(struct ctm_explain_ctx *x, const char *kind, const char *fmt, ...)
{
	static const char cut[] = CTM_EXPLAIN_CUT;
	va_list args;

	/* Thousands of notes must not crowd out a later blocker. */
	if (x->room >= 2 * STOPS_ROOM && x->len + STOPS_ROOM > x->room) {
		if (x->len + sizeof(cut) <= x->room &&
		    memcmp(x->buf + x->len - strlen(cut), cut, strlen(cut)))
			x->len += strscpy(x->buf + x->len, cut, sizeof(cut));
		return;
	}
	va_start(args, fmt);
	add_line(x, kind, fmt, args);
	va_end(args);
}

/* ---- records ---- */

int ctm_fail(struct ctm_dump *c, int err, const char *fmt, ...)
{
	const struct ctm_dump_state *s = c->priv;
	va_list args;
	int n = 0;

	if (c->why[0])
		return err;
	if (s && s->now && s->now != s->tree.m)
		n = snprintf(c->why, WHOSE_MAX, "process %d (%.16s): ",
			     task_tgid_nr(s->now->leader), s->now->leader->comm);
	va_start(args, fmt);
	vsnprintf(c->why + n, CTM_REASON_MAX - n, fmt, args);
	va_end(args);
	return err;
}

int ctm_put_record(struct ctm_dump *c, enum ctm_rec_type type, u16 flags, u32 len)
{
	struct ctm_rec *rec = c->buf;
	int err;

	if (WARN_ON_ONCE(len > CTM_REC_MAX - sizeof(*rec)))
		return -EMSGSIZE;
	rec->type = type;
	rec->flags = flags;
	rec->len = len;
	err = c->sink->record(c->sink, rec, sizeof(*rec) + len);
	if (!err)
		c->records++;
	return err;
}

int ctm_put_buf(struct ctm_dump *c, enum ctm_rec_type type, u32 len)
{
	return ctm_put_record(c, type, CTM_REC_F_MUST, len);
}

static int put_copy(struct ctm_dump *c, enum ctm_rec_type type, u16 flags, const void *data,
		    u32 len)
{
	if (WARN_ON_ONCE(len > CTM_REC_MAX - sizeof(struct ctm_rec)))
		return -EMSGSIZE;
	memcpy(c->buf + sizeof(struct ctm_rec), data, len);
	return ctm_put_record(c, type, flags, len);
}

int ctm_put(struct ctm_dump *c, enum ctm_rec_type type, const void *data, u32 len)
{
	return put_copy(c, type, CTM_REC_F_MUST, data, len);
}

int ctm_put_spare(struct ctm_dump *c, enum ctm_rec_type type, const void *data, u32 len)
{
	return put_copy(c, type, 0, data, len);
}

void *ctm_filedata_buf(struct ctm_dump *c)
{
	return c->buf + sizeof(struct ctm_rec) + sizeof(struct ctm_rec_filedata);
}

int ctm_put_filedata(struct ctm_dump *c, u32 id, u64 off, u32 len)
{
	struct ctm_rec_filedata *r = c->buf + sizeof(struct ctm_rec);

	r->id = id;
	r->len = len;
	r->off = off;
	return ctm_put_buf(c, CTM_REC_FILEDATA, sizeof(*r) + len);
}

#define ALIVE_EVERY	(5 * HZ)

/* The destination gives up a silent connection. With @c->verify, each stop-and-copy tries this. */
static int keep_alive(struct ctm_dump *c)
{
	static const struct ctm_rec alive = { .type = CTM_REC_ALIVE };

	if (!c->to || c->fork || !c->priv || !c->records)
		return 0;
	if (!c->alive_due)
		c->alive_due = jiffies + (c->verify && !c->tracker ? 0 : ALIVE_EVERY);
	if (time_before(jiffies, c->alive_due))
		return 0;
	c->alive_due = jiffies + ALIVE_EVERY;
	c->records++;
	return c->sink->record(c->sink, &alive, sizeof(alive));
}

int ctm_dump_go_on(struct ctm_dump *c)
{
	if (fatal_signal_pending(current))
		return -EINTR;
	return READ_ONCE(c->leader->signal->flags) & SIGNAL_GROUP_EXIT ?
	       ctm_fail(c, -ESRCH, "the process was killed") : keep_alive(c);
}
