// SPDX-License-Identifier: GPL-2.0
/*
 * The controller that continuumctl map starts. It runs a command on each chunk of a file.
 *
 * A worker runs the command for each chunk of its job and stores the output as blocks. Its result
 * is the name of one more block, which lists the output blocks. The controller fetches and prints
 * them in file order. If a job runs twice, only one output is used.
 *
 * The exit status is the highest status of the commands, or 125 if Continuum failed.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "workers.h"
#include "filter.h"

#define MAP_FAILED_STATUS	125
#define ENTRIES_MAX		(CTM_BLOCK_MAX / sizeof(struct entry))
#define GET_TRIES		10

enum kind {
	KIND_OUTPUT,
	KIND_ERRORS,
	KIND_END,		/* end of a chunk, with the command's status */
};

/* One entry in the list of a job's output. */
struct entry {
	uint32_t kind;
	uint32_t status;
	uint64_t chunk;
	uint32_t length;
	uint32_t pad;
	uint8_t name[CTM_BLOCK_NAME];
};

struct map {
	struct chunks chunks;
	struct pool pool;
	const char *command;
	struct chunk *used;	/* output blocks of this wave */
	uint32_t used_count, used_slots;
	int status;
	bool reports;		/* the standard error of this chunk has begun */
};

/* ---- a worker ---- */

struct output {
	const struct map *m;
	struct entry *list;
	uint32_t count, slots;
	uint64_t chunk, bytes;
};

static struct entry *add_entry(struct output *o, enum kind kind)
{
	if (o->count == ENTRIES_MAX)
		return NULL;
	if (o->count == o->slots) {
		uint32_t slots = o->slots ? 2 * o->slots : 64;
		struct entry *list = reallocarray(o->list, slots, sizeof(*list));

		if (!list)
			return NULL;
		o->list = list;
		o->slots = slots;
	}
	o->list[o->count] = (struct entry){ .kind = kind, .chunk = o->chunk };
	return &o->list[o->count++];
}

static int put_entry(struct output *o, enum kind kind, const void *data, size_t length)
{
	struct entry *entry = add_entry(o, kind);

	if (!entry)
		return -ENOMEM;
	entry->length = (uint32_t)length;
	return continuum_put(o->m->pool.device, 0, data, length, entry->name, NULL);
}

static int put_output(void *context, const void *data, size_t length)
{
	struct output *o = context;

	o->bytes += length;
	return put_entry(o, KIND_OUTPUT, data, length);
}

static int put_errors(void *context, const void *data, size_t length)
{
	return put_entry(context, KIND_ERRORS, data, length);
}

static int run_command(struct output *o, const void *data, size_t length)
{
	struct filter f = {
		.command = o->m->command, .input = data, .input_bytes = length, .chunk = o->chunk,
		.output = put_output, .report = put_errors, .context = o,
	};
	int status = filter_run(&f);
	struct entry *end;

	if (status < 0)
		return status;
	end = add_entry(o, KIND_END);
	if (!end)
		return -ENOMEM;
	end->status = (uint32_t)status;
	return 0;
}

static void work(void *context, const struct pool_job *job, struct pool_result *result)
{
	const struct map *m = context;
	struct output o = { .m = m };
	char *buffer = mmap(NULL, CTM_BLOCK_MAX, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	int error = buffer == MAP_FAILED ? -errno : 0;

	/* Pin the worker: it could not migrate together with the commands that it spawns. */
	continuum_set(m->pool.device, 0, CTM_SET_PIN, 1, NULL);
	for (uint32_t i = 0; i < job->count && !error; i++) {
		size_t length = CTM_BLOCK_MAX;
		uint64_t begin = clock_ns(), middle;

		o.chunk = m->chunks.first + job->first + i;
		error = continuum_get(m->pool.device, m->chunks.list[job->first + i].name, buffer,
				      &length, NULL);
		middle = clock_ns();
		result->fetch_ns += middle - begin;
		result->chunk = job->first + i;
		if (error)
			break;
		error = run_command(&o, buffer, length);
		/* An error in storing output must not be mistaken for a lost input chunk. */
		if (error == -ENOENT || error == -EUCLEAN)
			error = -EIO;
		result->work_ns += clock_ns() - middle;
	}
	if (!error)
		error = continuum_put(m->pool.device, 0, o.list, o.count * sizeof(*o.list),
				      result->name, NULL);
	result->error = (uint32_t)-error;
}

/* ---- the controller ---- */

static int get_block(struct map *m, const uint8_t name[CTM_BLOCK_NAME], void *data, size_t *length)
{
	char reason[CTM_REASON_MAX] = "";
	size_t room = *length;
	int error = -EAGAIN;

	for (int try = 0; try < GET_TRIES && error; try++) {
		if (try)
			sleep(1);
		*length = room;
		error = continuum_get(m->pool.device, name, data, length, reason);
	}
	if (error)
		frame_message("output of a worker: %s", reason[0] ? reason : strerror(-error));
	return error;
}

/* Remember to drop a block after the wave. If this fails, it is freed when the family ends. */
static void note_used(struct map *m, const uint8_t name[CTM_BLOCK_NAME])
{
	if (m->used_count == m->used_slots) {
		uint32_t slots = m->used_slots ? 2 * m->used_slots : 256;
		struct chunk *list = reallocarray(m->used, slots, sizeof(*list));

		if (!list)
			return;
		m->used = list;
		m->used_slots = slots;
	}
	memcpy(m->used[m->used_count++].name, name, CTM_BLOCK_NAME);
}

static int print_entry(struct map *m, const struct entry *entry, void *buffer)
{
	size_t length = CTM_BLOCK_MAX;
	int error;

	if (entry->kind == KIND_END) {
		m->status = (int)entry->status > m->status ? (int)entry->status : m->status;
		m->reports = false;
		return 0;
	}
	error = get_block(m, entry->name, buffer, &length);
	if (error)
		return error;
	note_used(m, entry->name);
	if (entry->kind == KIND_ERRORS && !m->reports)
		frame_message("chunk %llu, standard error:", (unsigned long long)entry->chunk);
	m->reports |= entry->kind == KIND_ERRORS;
	frame_send(entry->kind == KIND_ERRORS ? FRAME_ERRORS : FRAME_DATA, buffer, length);
	return 0;
}

/*
 * Print the output of a job. Its blocks are kept until the end of the wave, because another job
 * with identical output shares them.
 */
static int print_job(void *context, const struct pool_job *job)
{
	struct map *m = context;
	char *buffer = malloc(CTM_BLOCK_MAX), *table = malloc(CTM_BLOCK_MAX);
	size_t length = CTM_BLOCK_MAX, count;
	const struct entry *list = (const struct entry *)table;
	int error = buffer && table ? get_block(m, job->result.name, table, &length) : -ENOMEM;

	count = error ? 0 : length / sizeof(*list);
	if (!error)
		note_used(m, job->result.name);
	for (size_t i = 0; i < count && !error; i++)
		error = print_entry(m, &list[i], buffer);
	free(buffer);
	free(table);
	return error;
}

static void wave_over(void *context)
{
	struct map *m = context;

	chunks_drop(m->pool.device, m->used, m->used_count);
	m->used_count = 0;
}

static int send_output(void *context, const void *data, size_t length)
{
	(void)context;
	frame_send(FRAME_DATA, data, length);
	return 0;
}

static int send_errors(void *context, const void *data, size_t length)
{
	(void)context;
	frame_send(FRAME_ERRORS, data, length);
	return 0;
}

/* An empty file has no chunk, but a command such as "grep -q" has a status for it. */
static int run_without_input(const struct map *m)
{
	int status = filter_run(&(struct filter){
		.command = m->command, .output = send_output, .report = send_errors,
	});

	if (status < 0)
		frame_message("%s: %s", m->command, strerror(-status));
	return status < 0 ? MAP_FAILED_STATUS : status;
}

int main(int argc, char **argv)
{
	static struct map m;
	struct options o;

	if (options_parse(&o, argc, argv))
		return MAP_FAILED_STATUS;
	m.pool.device = continuum_open();
	if (m.pool.device < 0) {
		frame_message("/dev/continuum: %s", strerror(-m.pool.device));
		return MAP_FAILED_STATUS;
	}
	m.command = o.what;
	m.chunks = (struct chunks){
		.device = m.pool.device, .fd = -1, .path = o.file, .size = o.chunk, .lines = true, .room = o.room,
	};
	m.pool.context = &m;
	m.pool.work = work;
	m.pool.done = print_job;
	m.pool.over = wave_over;
	m.pool.chunks = &m.chunks;
	m.pool.timeout_ns = o.timeout_ms * 1000000;
	if (pool_run(&m.pool, &o))
		return MAP_FAILED_STATUS;
	if (!m.chunks.bytes)
		m.status = run_without_input(&m);
	pool_report(&m.pool);
	return m.status;
}
