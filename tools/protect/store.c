// SPDX-License-Identifier: GPL-2.0
/*
 * What both kinds of storage have in common.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "job.h"
#include "store.h"

#define PUBLISH_TRIES	10
#define READ_AHEAD	(256u << 10)

static int by_serial(const void *a, const void *b)
{
	const struct stored *x = a, *y = b;

	return (x->serial > y->serial) - (x->serial < y->serial);
}

int store_open(struct storage *s)
{
	bool in_dir = job.known.entry.protection.flags & CTM_PROTECTION_IN_DIR;
	int error;

	*s = (struct storage){
		.kind = in_dir ? &store_in_directory : &store_in_blocks, .user_dir = -1, .dir = -1,
	};
	error = s->kind->open(s);
	if (s->count)
		qsort(s->pieces, s->count, sizeof(*s->pieces), by_serial);
	return error;
}

static void release(struct storage *s)
{
	if (s->place)
		s->kind->release(s);
	s->place = NULL;
	s->writing = false;
}

void store_close(struct storage *s)
{
	if (!s->kind)
		return;
	release(s);
	close(s->dir);
	close(s->user_dir);
	free(s->pieces);
	*s = (struct storage){ 0 };
}

int store_create(struct storage *s, bool is_base)
{
	uint64_t last = (uint64_t)job.epoch << 32, known = job.known.entry.protection.serial;

	if (s->count && last < s->pieces[s->count - 1].serial)
		last = s->pieces[s->count - 1].serial;
	s->piece = (struct stored){
		.serial = (last > known ? last : known) + 1, .is_base = is_base,
	};
	s->writing = true;
	s->allowed = 0;
	return s->kind->create(s);
}

int store_write(struct storage *s, const void *data, size_t length)
{
	int error = s->kind->may_grow ? s->kind->may_grow(s, length) : 0;

	if (error)
		return error;
	error = s->place->write(s->place, data, length, s->piece.bytes);
	s->piece.bytes += length;
	if (error && s->kind == &store_in_blocks)
		return job_fail(error, "without protect_dir, the block store must hold it: %s",
				s->place->why);
	return error ? job_fail(error, "its checkpoint cannot be written: %s", s->place->why) : 0;
}

int store_commit(struct storage *s)
{
	int error = s->kind->commit(s);

	if (error)
		return error;
	s->writing = false;
	release(s);
	*(struct stored *)grow(&s->pieces, s->count, 1, sizeof(*s->pieces)) = s->piece;
	s->count++;
	return 0;
}

int store_publish(struct storage *s)
{
	int error = s->kind->publish ? s->kind->publish(s) : 0, tries = PUBLISH_TRIES;

	if (error)
		return error;
	job.known.entry.protection.serial = s->piece.serial;
	/* A failure costs a new base, which would keep a slow home busy. */
	do
		error = job_call(CTM_PROTECT_SAVED);
	while ((error == -ETIME || error == -ETIMEDOUT) && --tries && !stopping);
	if (error)
		return job_fail(error, "its home cannot record the checkpoint: %s",
				strerror(-error));
	if (s->kind->published)
		s->kind->published(s);
	return 0;
}

/* The pieces of a later epoch belong to the next host, which may have begun already. */
void store_trim(struct storage *s)
{
	uint64_t known = job.known.entry.protection.serial, base = 0;
	size_t kept = 0;

	for (size_t i = 0; i < s->count; i++)
		if (s->pieces[i].is_base && s->pieces[i].serial <= known)
			base = s->pieces[i].serial;
	for (size_t i = 0; i < s->count; i++) {
		uint64_t serial = s->pieces[i].serial;

		if (serial < base || (known && serial > known && serial >> 32 <= job.epoch))
			s->kind->drop(s, &s->pieces[i]);
		else
			s->pieces[kept++] = s->pieces[i];
	}
	s->count = kept;
}

int store_select(struct storage *s, size_t index)
{
	int error;

	release(s);
	s->ahead_length = 0;
	error = s->kind->read(s, &s->pieces[index]);
	if (error)
		return error;
	error = s->place->size(s->place, &s->size);
	return error ? job_fail(error, "%s", s->place->why) : 0;
}

static int read_place(struct storage *s, void *to, size_t length, uint64_t at)
{
	int error = s->place->read(s->place, to, length, at);

	return error ? job_fail(error, "%s", s->place->why) : 0;
}

/* Most parts are small, and each read may be a round trip to a file server. */
int store_read(struct storage *s, void *to, size_t length, uint64_t at)
{
	static char ahead[READ_AHEAD];

	if (at < s->ahead_at || at + length > s->ahead_at + s->ahead_length) {
		size_t wanted = s->size - at < READ_AHEAD ? s->size - at : READ_AHEAD;
		int error;

		if (at > s->size || length >= wanted)
			return read_place(s, to, length, at);
		error = read_place(s, ahead, wanted, at);
		s->ahead_at = at;
		s->ahead_length = error ? 0 : wanted;
		if (error)
			return error;
	}
	memcpy(to, ahead + (at - s->ahead_at), length);
	return 0;
}
