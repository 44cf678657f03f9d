// SPDX-License-Identifier: GPL-2.0
/*
 * Splits a file into chunks and stores them as blocks in the cluster.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "chunks.h"
#include "frames.h"

#define BATCH_BYTES	(8u << 20)	/* maximum bytes per batch */
#define BATCH_MAX	128u		/* maximum blocks per batch */
#define TRIES		6		/* retries of a put while nodes join or leave */
#define FULL_TRIES	20		/* retries while not even one block fits */
#define AGAIN_MAX	1000u

static int report_error(const struct chunks *c, int error, const char *what)
{
	frame_message("%s: %s", c->path, what ? what : strerror(-error));
	return error;
}

int chunks_open(struct chunks *c)
{
	int null;

	if (!strcmp(c->path, "-")) {
		c->fd = STDIN_FILENO;
	} else {
		c->fd = open(c->path, O_RDONLY | O_CLOEXEC);
		if (c->fd < 0)
			return report_error(c, -errno, NULL);
	}
	if (fstat(c->fd, &c->before))
		return report_error(c, -errno, NULL);
	if (S_ISDIR(c->before.st_mode))
		return report_error(c, -EISDIR, NULL);
	c->seekable = S_ISREG(c->before.st_mode) && c->fd != STDIN_FILENO;
	c->total = S_ISREG(c->before.st_mode) ? (uint64_t)c->before.st_size : 0;
	if (c->fd == STDIN_FILENO) {
		/* Move the input away from descriptor 0, which the workers inherit. */
		c->fd = fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3);
		null = open("/dev/null", O_RDONLY | O_CLOEXEC);
		if (c->fd < 0 || null < 0 || dup2(null, STDIN_FILENO) < 0)
			return report_error(c, -errno, NULL);
		close(null);
	}
	c->buffer_size = BATCH_BYTES + CTM_BLOCK_MAX;
	c->buffer = mmap(NULL, c->buffer_size, PROT_READ | PROT_WRITE,
			 MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (c->buffer == MAP_FAILED || madvise(c->buffer, c->buffer_size, MADV_DONTFORK))
		return report_error(c, -errno, NULL);
	return 0;
}

/* ---- reading ---- */

/* Reopen the file. It is closed during forks, so that the workers do not inherit it. */
static int reopen(struct chunks *c)
{
	struct stat now;

	if (c->fd >= 0 || !c->seekable)
		return 0;
	c->fd = open(c->path, O_RDONLY | O_CLOEXEC);
	if (c->fd < 0 || fstat(c->fd, &now))
		return report_error(c, -errno, NULL);
	if (now.st_dev != c->before.st_dev || now.st_ino != c->before.st_ino)
		return report_error(c, -ESTALE, "changed while it was read");
	return 0;
}

/* Before forking, free the buffer, which would count towards a child's size, and close the file. */
static void release_for_fork(struct chunks *c)
{
	size_t keep = c->seekable ? 0 : (c->held + 4095) & ~(size_t)4095;

	madvise(c->buffer + keep, c->buffer_size - keep, MADV_DONTNEED);
	if (!c->seekable || c->fd < 0)
		return;
	c->held = 0;		/* these bytes will be read again */
	c->at_end = false;
	close(c->fd);
	c->fd = -1;
}

/* Read until the buffer has @want bytes or the file ends. */
static int fill_buffer(struct chunks *c, size_t want)
{
	while (c->held < want && !c->at_end) {
		ssize_t n = c->seekable ?
			pread(c->fd, c->buffer + c->held, want - c->held, (off_t)(c->bytes + c->held)) :
			read(c->fd, c->buffer + c->held, want - c->held);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return report_error(c, -errno, NULL);
		c->at_end = !n;
		c->held += (size_t)n;
	}
	return 0;
}

/* Return the length of the next chunk at @from, or 0 if a line is longer than a block. */
static size_t next_chunk_length(const struct chunks *c, const char *from, size_t left)
{
	size_t length = left < c->size ? left : c->size;
	const char *end;

	if (!c->lines || length == left)
		return length <= CTM_BLOCK_MAX ? length : 0;
	end = memrchr(from, '\n', length);
	if (!end)
		end = memchr(from + length, '\n', (left < CTM_BLOCK_MAX ? left : CTM_BLOCK_MAX) - length);
	if (!end)
		return left <= CTM_BLOCK_MAX && c->at_end ? left : 0;
	return (size_t)(end + 1 - from);
}

/* ---- storing ---- */

static struct chunk *add_chunk(struct chunks *c)
{
	if (c->count == c->slots) {
		uint32_t slots = c->slots ? 2 * c->slots : 256;
		struct chunk *list = reallocarray(c->list, slots, sizeof(*list));

		if (!list)
			return NULL;
		c->list = list;
		c->slots = slots;
	}
	return &c->list[c->count++];
}

static bool is_transient(uint32_t error)
{
	return error == EHOSTUNREACH || error == ETIMEDOUT || error == EAGAIN || error == ECONNRESET ||
	       error == EINTR;
}

static uint32_t first_failed(const struct ctm_block *blocks, uint32_t count)
{
	uint32_t i = 0;

	while (i < count && !blocks[i].error)
		i++;
	return i;
}

/*
 * Store the blocks in order until the store is full. After a transient error, retry from the first
 * block that failed. Return: the number stored, or -errno.
 */
static int put_blocks(struct chunks *c, struct ctm_block *blocks, uint32_t count)
{
	char reason[CTM_REASON_MAX] = "";
	uint32_t done = 0;

	for (int try = 0; done < count; try++) {
		int error = continuum_blocks(c->device, CTM_IOC_PUT, 0, blocks + done, count - done, 0,
					     reason);
		uint32_t more;

		if (!error)
			return (int)count;
		more = first_failed(blocks + done, count - done);
		done += more;
		if (done == count)	/* the call itself failed */
			return report_error(c, error, reason[0] ? reason : NULL);
		if (blocks[done].error == ENOSPC)
			return (int)done;
		if (!is_transient(blocks[done].error) || try >= TRIES)
			return report_error(c, -(int)blocks[done].error, reason[0] ? reason : NULL);
		if (more)
			try = 0;
		for (uint32_t i = done; i < count; i++)
			blocks[i].flags = 0;		/* clear the kernel's output flags */
		sleep(1);
	}
	return (int)done;
}

/* Prepare the blocks for one ioctl. Return: their number, or -errno. */
static int next_batch(struct chunks *c, struct ctm_block *blocks)
{
	uint64_t in_wave = c->count ? c->bytes - c->list[0].at : 0;
	size_t at = 0, length;
	uint32_t count = 0;
	int error = fill_buffer(c, BATCH_BYTES);

	if (!error && c->lines && c->held)
		error = fill_buffer(c, c->buffer_size);	/* buffer the longest allowed line */
	if (error)
		return error;
	while (at < c->held && count < BATCH_MAX) {
		/*
		 * In line mode, exactly one block of data is not enough: its last line may
		 * continue.
		 */
		if (!c->at_end && c->held - at < (c->lines ? CTM_BLOCK_MAX + 1 : c->size) && count)
			break;
		length = next_chunk_length(c, c->buffer + at, c->held - at);
		if (!length)
			return report_error(c, -EMSGSIZE, "a line is longer than 4 MiB");
		if (in_wave + at + length > c->room && (c->count || count))
			break;
		blocks[count++] = (struct ctm_block){
			.buf = (uintptr_t)(c->buffer + at), .len = (uint32_t)length,
		};
		at += length;
	}
	return (int)count;
}

/* Record that the first @count blocks are stored, and remove them from the buffer. */
static int record_chunks(struct chunks *c, const struct ctm_block *blocks, uint32_t count)
{
	size_t length = 0;

	for (uint32_t i = 0; i < count; i++) {
		struct chunk *chunk = add_chunk(c);

		if (!chunk)
			return report_error(c, -ENOMEM, NULL);
		*chunk = (struct chunk){ .at = c->bytes, .length = blocks[i].len };
		memcpy(chunk->name, blocks[i].name, CTM_BLOCK_NAME);
		c->bytes += blocks[i].len;
		length += blocks[i].len;
	}
	c->held -= length;
	memmove(c->buffer, c->buffer + length, c->held);
	return 0;
}

/* Store one batch. Return: 1 if the wave is complete, 0 if more may fit, or -errno. */
static int grow_wave(struct chunks *c)
{
	struct ctm_block blocks[BATCH_MAX];
	int count = next_batch(c, blocks), done, error;

	if (count <= 0) {
		c->over = !count && c->at_end && !c->held;
		return count < 0 ? count : 1;
	}
	done = put_blocks(c, blocks, (uint32_t)count);
	if (done < 0)
		return done;
	error = record_chunks(c, blocks, (uint32_t)done);
	if (error)
		return error;
	c->over = c->at_end && !c->held;
	return c->over || done < count;
}

uint64_t chunks_bytes(const struct chunks *c, uint32_t first, uint32_t count)
{
	uint64_t bytes = 0;

	for (uint32_t i = first; i < first + count && i < c->count; i++)
		bytes += c->list[i].length;
	return bytes;
}

void chunks_drop(int device, const struct chunk *list, uint32_t count)
{
	struct ctm_block blocks[BATCH_MAX];

	for (uint32_t n; count; list += n, count -= n) {
		n = count < BATCH_MAX ? count : BATCH_MAX;
		memset(blocks, 0, sizeof(blocks));
		for (uint32_t i = 0; i < n; i++)
			memcpy(blocks[i].name, list[i].name, CTM_BLOCK_NAME);
		continuum_blocks(device, CTM_IOC_DROP, CTM_BLOCKS_FAMILY, blocks, n, 0, NULL);
	}
}

int chunks_next(struct chunks *c)
{
	int full = reopen(c);

	chunks_drop(c->device, c->list, c->count);
	c->first += c->count;
	c->count = 0;
	/* Retry when the store is full: the previous wave or other users may be freeing space. */
	for (int tries = 0; !full && !c->over;) {
		full = grow_wave(c);
		frame_send_progress(PHASE_PUT, c->bytes, c->total);
		if (full != 1 || c->count || c->over)
			continue;
		if (++tries > FULL_TRIES)
			return report_error(c, -ENOSPC, "the cluster has no room for a single block");
		full = 0;
		sleep(1);
	}
	if (full < 0)
		return full;
	release_for_fork(c);
	return 0;
}

int chunks_again(struct chunks *c, uint32_t index)
{
	struct chunk *chunk = &c->list[index];
	struct ctm_block block = { .len = chunk->length };
	char *data;
	int error, done;

	if (!c->seekable || c->repaired++ > AGAIN_MAX)
		return report_error(c, -EIO, "one of its blocks was lost and cannot be stored again");
	error = reopen(c);
	if (error)
		return error;
	data = mmap(NULL, CTM_BLOCK_MAX, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (data == MAP_FAILED)
		return report_error(c, -errno, NULL);
	block.buf = (uintptr_t)data;
	if (pread(c->fd, data, chunk->length, (off_t)chunk->at) != (ssize_t)chunk->length)
		error = report_error(c, -ESTALE, "changed while it was read");
	else if ((done = put_blocks(c, &block, 1)) != 1)
		error = done < 0 ? done : report_error(c, -ENOSPC, "no room in the cluster to store a lost block again");
	else if (memcmp(block.name, chunk->name, CTM_BLOCK_NAME))
		error = report_error(c, -ESTALE, "changed while it was read");
	munmap(data, CTM_BLOCK_MAX);
	release_for_fork(c);
	return error;
}

static bool same_time(const struct timespec *a, const struct timespec *b)
{
	return a->tv_sec == b->tv_sec && a->tv_nsec == b->tv_nsec;
}

int chunks_close(struct chunks *c)
{
	struct stat now;
	int error = reopen(c);

	if (error)
		return error;
	if (fstat(c->fd, &now))
		return report_error(c, -errno, NULL);
	close(c->fd);
	if (!S_ISREG(now.st_mode))
		return 0;
	/* Files in /proc report a size of 0. */
	if (now.st_size != c->before.st_size || !same_time(&now.st_mtim, &c->before.st_mtim) ||
	    (now.st_size && c->seekable && c->bytes != (uint64_t)now.st_size))
		return report_error(c, -ESTALE, "changed while it was read");
	return 0;
}
