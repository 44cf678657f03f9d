// SPDX-License-Identifier: GPL-2.0
/*
 * Replays the records of a chain, as the restorer of a pre-copy does, but with the numbers of pages
 * instead of their contents. The checkpoint file is then laid out with gaps for its data, which one
 * pass over the pieces fills.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "assemble.h"
#include "job.h"

#define UNREADABLE_NS	(60 * NS_PER_S)
#define CHUNK_PAGES	(CTM_WINDOW_ALIGN / CTM_PAGE)

struct window {
	uint64_t start, end;
	uint64_t **chunks;		/* page numbers, or 0 for zeros */
};

/* A PAGES or PACKED part, which begins at the offset @at. */
struct extent {
	uint64_t first, count, at;
	size_t piece;
};

struct parts {
	struct part **items;
	size_t count;
};

static struct {
	struct window *windows;
	size_t window_count;
	struct extent *extents;
	size_t extent_count;
	uint64_t pages;
	struct parts image, mapped;
} replay;

static uint64_t part_buffer[(sizeof(struct part) + PART_MAX) / sizeof(uint64_t)];

static int invalid(void)
{
	return job_fail(-EBADMSG, "it has an invalid record");
}

static void parts_add(struct parts *list, struct part *part)
{
	*(struct part **)grow(&list->items, list->count++, 1, sizeof(part)) = part;
}

static void parts_clear(struct parts *list)
{
	while (list->count)
		free(list->items[--list->count]);
}

/* Walks over the runs of a part. */
struct numbers {
	const struct run *run, *end;
	uint64_t done;
};

static struct numbers numbers_of(const struct part *part, size_t after)
{
	const char *payload = (const char *)(part + 1);

	return (struct numbers){
		(const void *)(payload + padded(after)), (const void *)(payload + part->length), 0,
	};
}

/* Return 0 after the last. */
static uint64_t next_number(struct numbers *n)
{
	uint64_t number;

	if (n->run >= n->end)
		return 0;
	number = n->run->first + n->done++;
	if (n->done == n->run->count)
		*n = (struct numbers){ n->run + 1, n->end, 0 };
	return number;
}

/* ---- replaying ---- */

static struct window *window_with(uint32_t id, uint64_t start, uint64_t end)
{
	struct window *w = id < replay.window_count ? &replay.windows[id] : NULL;

	return w && w->start <= start && start <= end && end <= w->end ? w : NULL;
}

static uint64_t **chunk_at(const struct window *w, uint64_t address)
{
	return &w->chunks[(address - w->start) / CTM_WINDOW_ALIGN];
}

static void release_window(struct window *w)
{
	for (uint64_t at = w->start; at < w->end; at += CTM_WINDOW_ALIGN)
		free(*chunk_at(w, at));
	free(w->chunks);
	*w = (struct window){ 0 };
}

static void forget_chain(void)
{
	while (replay.window_count)
		release_window(&replay.windows[--replay.window_count]);
	parts_clear(&replay.image);
	parts_clear(&replay.mapped);
	replay.extent_count = 0;
	replay.pages = 0;
}

static int add_window(const struct ctm_rec_window *r)
{
	if ((r->start | r->end) % CTM_WINDOW_ALIGN || r->start >= r->end || r->end > CTM_WINDOW_TOP)
		return invalid();
	*(struct window *)grow(&replay.windows, replay.window_count++, 1, sizeof(struct window)) =
		(struct window){
			r->start, r->end,
			must(calloc((r->end - r->start) / CTM_WINDOW_ALIGN, sizeof(uint64_t *))),
		};
	return 0;
}

/* A DROP has no runs, so its pages get the number 0. */
static int change_window(const struct ctm_rec_early *r, struct numbers numbers)
{
	struct window *w = window_with(r->window, r->start, r->end);

	if (!w)
		return invalid();
	if (r->op == CTM_EARLY_RELEASE) {
		release_window(w);
		return 0;
	}
	for (uint64_t at = r->start; at < r->end; at += CTM_PAGE) {
		uint64_t **chunk = chunk_at(w, at);

		if (!*chunk)
			*chunk = must(calloc(CHUNK_PAGES, sizeof(**chunk)));
		(*chunk)[at / CTM_PAGE % CHUNK_PAGES] = next_number(&numbers);
	}
	return 0;
}

/* This takes over @part. */
static int replay_part(struct part *part)
{
	const struct ctm_rec *rec = (const void *)(part + 1);
	int error = 0;

	if (part->type == PART_MAPPED) {
		parts_add(&replay.mapped, part);
		return 0;
	}
	switch (rec->type) {
	case CTM_REC_ROUND:
		break;
	case CTM_REC_WINDOW:
		error = add_window((const void *)(rec + 1));
		break;
	case CTM_REC_EARLY:
		error = change_window((const void *)(rec + 1), numbers_of(part, record_kept(rec)));
		break;
	default:
		if (rec->type == CTM_REC_HEAD)
			parts_clear(&replay.image);
		parts_add(&replay.image, part);
		return 0;
	}
	free(part);
	return error;
}

static int read_piece(struct storage *s, size_t index, uint64_t previous, struct parts *parts,
		      struct piece_end *end)
{
	struct part *part = (void *)part_buffer;
	const struct piece_begin *begin = (const void *)(part + 1);
	uint64_t serial = s->pieces[index].serial, at = 0;
	int error = store_select(s, index) ?: piece_next(s, serial, &at, part);

	if (error)
		return error;
	if (part->type != PART_BEGIN || (begin->magic != PIECE_MAGIC && begin->magic != PIECE_MAGIC_1))
		return job_fail(-EBADMSG, "another version of Continuum has written it");
	if (begin->previous != previous)
		return job_fail(-EBADMSG, "the one before it is missing");
	for (uint64_t start = at;
	     !(error = piece_next(s, serial, &at, part)) && part->type != PART_END; start = at) {
		size_t size = sizeof(*part) + part->length;
		struct extent e = { replay.pages + 1, part->length / CTM_PAGE, start, index };

		if (part->type != PART_PAGES) {
			parts_add(parts, memcpy(must(malloc(size)), part, size));
			continue;
		}
		*(struct extent *)grow(&replay.extents, replay.extent_count++, 1, sizeof(e)) = e;
		replay.pages += e.count;
	}
	if (!error)
		memcpy(end, part + 1, sizeof(*end));
	return error;
}

/*
 * EIO may be a timeout of NFS, and the node of a missing block may be cut off. Only if that lasts is
 * an older checkpoint better than waiting.
 */
static bool is_damage(int error, uint64_t last_whole, bool has_older)
{
	bool in_blocks = job.known.entry.protection.flags & CTM_PROTECTION_IN_BLOCKS;
	static uint64_t since, furthest;

	if (error != -EIO && !(error == -ENOENT && in_blocks && has_older))
		return error == -EBADMSG || error == -ENOENT || error == -EUCLEAN;
	if (!since || last_whole > furthest) {	/* the last error has passed */
		since = clock_ns(CLOCK_MONOTONIC);
		furthest = last_whole;
	}
	return has_older && clock_ns(CLOCK_MONOTONIC) - since > UNREADABLE_NS &&
	       !(in_blocks && store_awaits_nodes());
}

/* Replay the whole pieces from the base @first up to before @last. */
static int load_chain(struct storage *s, size_t first, size_t last, struct state *state)
{
	struct parts parts = { 0 };
	int error = 0;

	forget_chain();
	for (size_t i = first; !error && i < last; i++) {
		uint64_t serial = s->pieces[i].serial;

		error = read_piece(s, i, state->serial, &parts, &state->end);
		if (error) {
			snprintf(state->damage, sizeof(state->damage),
				 "checkpoint %u-%u is damaged (%.160s)", (uint32_t)(serial >> 32),
				 (uint32_t)serial, job.why);
			parts_clear(&parts);
			break;
		}
		for (size_t k = 0; k < parts.count; k++)
			error = replay_part(parts.items[k]) ?: error;
		parts.count = 0;
		state->serial = error ? 0 : serial;
	}
	free(parts.items);
	return is_damage(error, state->serial, state->serial || (first && s->pieces[0].is_base)) ?
	       0 : error;
}

int state_load(struct storage *s, struct state *state)
{
	uint64_t known = job.known.entry.protection.serial;
	size_t last = s->count;
	int error = 0;

	*state = (struct state){ 0 };
	while (last && known && s->pieces[last - 1].serial > known)
		last--;
	for (size_t first = last; !error && !state->serial && first--; ) {
		if (!s->pieces[first].is_base)
			continue;
		error = load_chain(s, first, last, state);
		last = first;
	}
	if (known && state->serial != known && !state->damage[0])
		snprintf(state->damage, sizeof(state->damage), "checkpoint %u-%u is missing",
			 (uint32_t)(known >> 32), (uint32_t)known);
	if (error || state->serial)
		return error;
	return job_fail(-ENODATA, "%s",
			state->damage[0] ? state->damage : "it had no checkpoint yet");
}

/* ---- laying out the file ---- */

#define REPEATED_MAX	(256u << 20)	/* of further copies of files that the job has opened again */
#define LOOK_BYTES	(64u << 20)	/* between two looks at the free space */

struct gap {
	uint64_t page, at, length;
};

static struct {
	struct image_file file;
	uint64_t at;
	uint64_t records, pages;
	struct gap *gaps;
	size_t gap_count;
	struct ctm_rec_range *due;	/* ranges of windows whose pages are still to be laid out */
	size_t due_count;
	bool *is_copied;		/* for each of replay.mapped */
	uint64_t repeated;
	int error;
} out;

static void write_at(const void *data, size_t length, uint64_t at)
{
	if (!out.error)
		out.error = out.file.place.write(&out.file.place, data, length, at);
}

static void put_bytes(const void *data, size_t length)
{
	write_at(data, length, out.at);
	out.at += length;
}

/* @length bytes of the payload are at @body, and @more follow as gaps. */
static void put_record(const struct ctm_rec *like, const void *body, size_t length, size_t more)
{
	struct ctm_rec rec = { like->type, like->flags, (uint32_t)(length + more) };

	put_bytes(&rec, sizeof(rec));
	put_bytes(body, length);
	out.records++;
}

static void put_gap(uint64_t page, uint64_t length)
{
	*(struct gap *)grow(&out.gaps, out.gap_count++, 1, sizeof(struct gap)) =
		(struct gap){ page, out.at, length };
	out.at += length;
}

static void put_gaps(struct numbers *numbers, uint64_t bytes)
{
	for (uint64_t at = 0; at < bytes; at += CTM_PAGE)
		put_gap(next_number(numbers), bytes - at < CTM_PAGE ? bytes - at : CTM_PAGE);
}

static int put_window_pages(const struct ctm_rec_range *range)
{
	static const struct ctm_rec like = { CTM_REC_PAGES, CTM_REC_F_MUST, 0 };
	const struct window *w = window_with(range->window, range->start, range->end);

	if (!w)
		return invalid();
	for (uint64_t at = range->start; at < range->end; ) {
		struct ctm_rec_pages pages = { .vaddr = at };
		uint64_t first = at / CTM_PAGE % CHUNK_PAGES;
		const uint64_t *chunk = *chunk_at(w, at);

		if (!chunk) {
			at += (CHUNK_PAGES - first) * CTM_PAGE;
			continue;
		}
		for (; first + pages.count < CHUNK_PAGES && at < range->end &&
		     chunk[first + pages.count]; at += CTM_PAGE)
			pages.count++;
		if (!pages.count) {
			at += CTM_PAGE;
			continue;
		}
		put_record(&like, &pages, sizeof(pages), 0);
		for (uint32_t i = 0; i < pages.count; i++)
			put_gap(chunk[first + i], CTM_PAGE);
		out.pages += pages.count;
	}
	return 0;
}

static void put_off(uint64_t start, uint64_t end, uint32_t window)
{
	*(struct ctm_rec_range *)grow(&out.due, out.due_count++, 1, sizeof(*out.due)) =
		(struct ctm_rec_range){ .start = start, .end = end, .window = window };
}

/* Common pages follow their ranges.  A member's own pages follow its threads. */
static bool comes_after_pages(uint16_t type, bool common)
{
	if (common)
		return type != CTM_REC_COMMON && type != CTM_REC_JOIN;
	return type == CTM_REC_PAGES || type == CTM_REC_PENDING || type == CTM_REC_NEXT ||
	       type == CTM_REC_APPLIED || type == CTM_REC_RESULT || type == CTM_REC_WAITS ||
	       type == CTM_REC_SEAL || type == CTM_REC_DEVICES || type == CTM_REC_END;
}

/* A job can open one file thousands of times.  A record without a copy has only its path. */
static bool may_copy(size_t i, uint64_t size)
{
	if (out.is_copied[i] && size > REPEATED_MAX - out.repeated)
		return false;
	out.repeated += out.is_copied[i] ? size : 0;
	out.is_copied[i] = true;
	return true;
}

static void put_file(const struct ctm_rec *rec, struct state *state)
{
	static const struct ctm_rec like = { CTM_REC_FILEDATA, CTM_REC_F_MUST, 0 };
	static uint64_t copy[(sizeof(struct ctm_rec_file) + CTM_PATH_MAX) / sizeof(uint64_t)];
	struct ctm_rec_file *file = memcpy(copy, rec + 1, rec->len);
	bool may_have_copy = !file->u[4] &&
			     (file->kind == CTM_FILE_MAPPED || ctm_file_is_installed(file));
	struct numbers numbers = { 0 };

	if (file->kind == CTM_FILE_HOME && file->handle - CTM_STREAM(0) < CTM_STREAMS) {
		state->stream[file->handle - CTM_STREAM(0)] =
			(struct held_stream){ true, file->u[0], file->u[1], file->u[2], file->pos };
		file->u[0] = file->u[1] = file->u[2] = file->pos = 0;
	}
	if (file->kind == CTM_FILE_PATH && file->peer && CTM_HELD_FD(file->peer) < CTM_STREAMS &&
	    !state->stream[CTM_HELD_FD(file->peer)].needed)
		state->stream[CTM_HELD_FD(file->peer)].handle = CTM_HELD_HANDLE(file->peer);
	for (size_t i = replay.mapped.count; may_have_copy && i--; ) {	/* the newest copy first */
		const struct mapped_file *m = (const void *)(replay.mapped.items[i] + 1);

		if (!is_mapped_file(m, file))
			continue;
		if (!may_copy(i, m->size))
			break;
		numbers = numbers_of(replay.mapped.items[i], sizeof(*m) + m->path_len);
		file->size = m->size;
		file->u[2] = (uint64_t)m->mtime_ns;
		if (file->kind == CTM_FILE_MAPPED)
			file->u[4] = CTM_SAVED_CONTENTS;
		else
			file->u[3] = 1;
		break;
	}
	put_record(rec, file, rec->len, 0);
	for (uint64_t at = 0; numbers.run && at < file->size; at += FILEDATA_MAX) {
		struct ctm_rec_filedata data = {
			.id = file->id, .off = at,
			.len = file->size - at < FILEDATA_MAX ? file->size - at : FILEDATA_MAX,
		};

		put_record(&like, &data, sizeof(data), data.len);
		put_gaps(&numbers, data.len);
	}
}

static void put_vma(const struct ctm_rec *rec)
{
	struct ctm_rec_vma vma = *(const struct ctm_rec_vma *)(rec + 1);

	if (vma.flags & CTM_VMA_STAGED) {
		put_off(vma.start, vma.end, (uint32_t)vma.off);
		vma.flags &= ~CTM_VMA_STAGED;
		vma.off = 0;
	}
	put_record(rec, &vma, sizeof(vma), 0);
}

static void put_common(const struct ctm_rec *rec)
{
	struct ctm_rec_range range = *(const struct ctm_rec_range *)(rec + 1);

	if (range.flags & CTM_VMA_STAGED) {
		put_off(range.start, range.end, range.window);
		range.flags &= ~CTM_VMA_STAGED;
		range.window = 0;
	}
	put_record(rec, &range, sizeof(range), 0);
}

static bool is_privileged(const struct ctm_rec *rec)
{
	const struct ctm_rec_creds *c = (const void *)(rec + 1);
	uint32_t uid = job.known.entry.protection.uid;

	if (rec->type == CTM_REC_TASK)
		return ((const struct ctm_rec_task *)(rec + 1))->dumpable != 1;
	return rec->type == CTM_REC_OTHER_CREDS ||
	       (rec->type == CTM_REC_CREDS &&
		(c->ruid != uid || c->euid != uid || c->suid != uid || c->egid != c->rgid ||
		 c->sgid != c->rgid || c->cap_permitted));
}

static int put_part(const struct part *part, struct state *state)
{
	const struct ctm_rec *rec = (const void *)(part + 1);
	size_t kept = record_kept(rec) - sizeof(*rec);
	struct numbers numbers = numbers_of(part, record_kept(rec));

	state->privileged |= is_privileged(rec);
	state->has_locks |= rec->type == CTM_REC_LOCK;
	if (rec->type == CTM_REC_MARK)
		state->mark = ((const struct ctm_rec_mark *)(rec + 1))->mark;
	switch (rec->type) {
	case CTM_REC_JOIN:
		break;
	case CTM_REC_COPY:
		return put_window_pages((const void *)(rec + 1));
	case CTM_REC_FILE:
		put_file(rec, state);
		break;
	case CTM_REC_VMA:
		put_vma(rec);
		break;
	case CTM_REC_COMMON:
		put_common(rec);
		break;
	case CTM_REC_PAGES:
		put_record(rec, rec + 1, kept, 0);
		put_gaps(&numbers, record_pages(rec) * CTM_PAGE);
		out.pages += record_pages(rec);
		break;
	case CTM_REC_END:
		put_record(rec, &(struct ctm_rec_end){ out.records, out.pages }, rec->len, 0);
		break;
	default:
		put_record(rec, rec + 1, kept, rec->len - kept);
		put_gaps(&numbers, rec->len - kept);
	}
	return 0;
}

static int check_room(void)
{
	return may_fill(out.file.fd, out.at) ? 0 :
	       job_fail(-ENOSPC, "%s has no room to assemble its checkpoint", job.config.name);
}

static int lay_out(struct state *state)
{
	uint64_t checked = 0;
	bool common = false;
	int error = 0;

	for (size_t i = 0; !error && i < replay.image.count; i++) {
		const struct ctm_rec *rec = (const void *)(replay.image.items[i] + 1);

		if (comes_after_pages(rec->type, common)) {
			for (size_t k = 0; !error && k < out.due_count; k++)
				error = put_window_pages(&out.due[k]);
			out.due_count = 0;
		}
		common = rec->type == CTM_REC_COMMON || rec->type == CTM_REC_JOIN;
		error = error ?: put_part(replay.image.items[i], state);
		if (!error && out.at > job.config.protect_user_max)
			error = job_fail(-EFBIG, "its checkpoint exceeds protect_user_max");
		if (!error && out.at >= checked + LOOK_BYTES) {
			checked = out.at;
			error = check_room();
		}
	}
	return error ?: check_room();
}

/* ---- filling it ---- */

static int by_page(const void *a, const void *b)
{
	const struct gap *x = a, *y = b;

	return x->page != y->page ? (x->page > y->page) - (x->page < y->page) :
	       (x->at > y->at) - (x->at < y->at);
}

static int fill_gaps(struct storage *s)
{
	struct part *part = (void *)part_buffer;
	const char *buffer = (const char *)(part + 1);
	const struct gap *gap = out.gaps, *end = gap + out.gap_count;
	size_t selected = SIZE_MAX;

	if (out.gap_count)
		qsort(out.gaps, out.gap_count, sizeof(*gap), by_page);
	for (size_t i = 0; !out.error && gap < end && i < replay.extent_count; i++) {
		const struct extent *e = &replay.extents[i];
		uint64_t at = e->at;
		int error;

		if (gap->page >= e->first + e->count)
			continue;
		if (gap->page < e->first || e->count > CTM_PAGES_MAX)
			return invalid();
		error = selected == e->piece ? 0 : store_select(s, e->piece);
		selected = e->piece;
		error = error ?: piece_next(s, s->pieces[e->piece].serial, &at, part);
		if (error)
			return error;
		if (part->length != e->count * CTM_PAGE)
			return invalid();
		while (gap < end && gap->page < e->first + e->count) {
			struct gap row = *gap++;

			for (; gap < end && gap->page < e->first + e->count &&
			     gap->at == row.at + row.length &&
			     (gap->page - row.page) * CTM_PAGE == row.length; gap++)
				row.length += gap->length;
			write_at(buffer + (row.page - e->first) * CTM_PAGE, row.length, row.at);
		}
	}
	return gap < end && !out.error ? invalid() : 0;
}

static int add_checksum(struct image_writer *w, char *buffer)
{
	struct image_place *p = w->place;
	struct ctm_checkpoint_sum sum = { 0 };
	uint64_t at = sizeof(struct image_head) + w->at;
	struct ctm_rec *rec = (void *)buffer;
	int error = p->read(p, rec, sizeof(*rec), at) ?:
		    p->read(p, rec + 1, rec->len, at + sizeof(*rec));

	if (error)
		return error;
	sum.length = (uint32_t)sizeof(*rec) + rec->len;
	sum.sum = image_sum(rec, sum.length);
	sum.pages = rec->type == CTM_REC_PAGES ? (uint32_t)record_pages(rec) : 0;
	error = p->read(p, buffer, (size_t)sum.pages * CTM_PAGE, at + sum.length);
	sum.pages_sum = sum.pages ? image_sum(buffer, (size_t)sum.pages * CTM_PAGE) : 0;
	return error ?: image_written(w, &sum);
}

int state_write(struct storage *s, struct state *state, int fd)
{
	static uint64_t buffer[IMAGE_BUFFER / sizeof(uint64_t)];
	struct image_writer w;
	int error;

	image_file_init(&out.file, fd);
	out.at = sizeof(struct image_head);
	out.records = out.pages = out.gap_count = out.due_count = 0;
	out.error = 0;
	out.repeated = 0;
	out.is_copied = must(calloc(replay.mapped.count + 1, sizeof(*out.is_copied)));
	error = lay_out(state) ?: fill_gaps(s);
	free(out.is_copied);
	if (error)
		return error;
	image_write_begin(&w, &out.file.place);
	for (uint64_t i = 0; !out.error && i < out.records; i++)
		out.error = add_checksum(&w, (char *)buffer);
	error = out.error ?: image_write_end(&w, &state->end.head);
	image_write_free(&w);
	return error ? job_fail(error, "its checkpoint cannot be assembled: %s",
				strerror(-error)) : 0;
}

bool state_has_file(const char *path, bool copied)
{
	for (size_t i = 0; i < replay.image.count; i++) {
		const struct ctm_rec *rec = (const void *)(replay.image.items[i] + 1);
		const struct ctm_rec_file *file = (const void *)(rec + 1);

		if (rec->type != CTM_REC_FILE ||
		    (file->kind != CTM_FILE_PATH && file->kind != CTM_FILE_MAPPED) ||
		    file->path_len != strlen(path) || memcmp(file->path, path, file->path_len))
			continue;
		if (!copied || (!file->u[1] && (file->kind == CTM_FILE_MAPPED ?
						file->u[4] == CTM_SAVED_CONTENTS : file->u[3])))
			return true;
	}
	return false;
}
