// SPDX-License-Identifier: GPL-2.0
/*
 * Compresses and decompresses checkpoint files.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <zstd.h>

#include "imagezstd.h"

#define LEVEL		1
#define PACKED_MAX	ZSTD_COMPRESSBOUND(IMAGE_FRAME)
#define FRAMES_MAX	(1u << 26)
#define TABLE_MAGIC	0x184d2a5eu
#define FOOTER_MAGIC	0x8f92eab1u

/* The skippable frame is a seek_head, a seek_entry for each frame, and a seek_footer. */
struct seek_head {
	uint32_t magic, size;
};

struct seek_entry {
	uint32_t packed, plain;
};

struct seek_footer {
	uint32_t frames;
	uint8_t flags;
	uint32_t magic;
} __attribute__((packed));

/* ---- writing ---- */

#define PUNCHES_MAX	64	/* each is a synchronous call to a file server */

static int write_table(struct image_place *to, const struct seek_entry *table, uint32_t frames,
		       uint64_t at)
{
	struct seek_footer footer = { .frames = frames, .magic = FOOTER_MAGIC };
	size_t length = frames * sizeof(*table);
	struct seek_head head = { TABLE_MAGIC, (uint32_t)(length + sizeof(footer)) };

	return to->write(to, &head, sizeof(head), at) ?:
	       to->write(to, table, length, at + sizeof(head)) ?:
	       to->write(to, &footer, sizeof(footer), at + sizeof(head) + length);
}

static int pack_frames(struct image_file *from, uint64_t size, struct image_place *to,
		       struct seek_entry *table)
{
	char *plain = malloc(IMAGE_FRAME), *packed = malloc(PACKED_MAX);
	ZSTD_CCtx *context = ZSTD_createCCtx();
	int error = plain && packed && context ? 0 : -ENOMEM;
	uint32_t frames = 0;
	uint64_t end = 0, freed = 0;

	for (uint64_t at = 0; !error && at < size; at += IMAGE_FRAME) {
		size_t length = size - at < IMAGE_FRAME ? size - at : IMAGE_FRAME, got;

		error = from->place.read(&from->place, plain, length, at);
		if (error)
			break;
		/* Where this works, the disk needs no room for both files. */
		if (at + length - freed > size / PUNCHES_MAX) {
			fallocate(from->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
				  (off_t)freed, (off_t)(at + length - freed));
			freed = at + length;
		}
		got = ZSTD_compressCCtx(context, packed, PACKED_MAX, plain, length, LEVEL);
		error = ZSTD_isError(got) ? -ENOMEM : to->write(to, packed, got, end);
		table[frames++] = (struct seek_entry){ (uint32_t)got, (uint32_t)length };
		end += got;
	}
	ZSTD_freeCCtx(context);
	free(packed);
	free(plain);
	return error ?: write_table(to, table, frames, end);
}

int image_zstd_pack(struct image_file *from, struct image_place *to)
{
	struct seek_entry *table;
	uint64_t size;
	int error = from->place.size(&from->place, &size);

	if (error)
		return error;
	if (size / IMAGE_FRAME >= FRAMES_MAX)
		return -EFBIG;
	table = calloc(size / IMAGE_FRAME + 1, sizeof(*table));
	error = table ? pack_frames(from, size, to, table) : -ENOMEM;
	free(table);
	return error;
}

/* ---- reading ---- */

static int read_packed(struct image_zstd *z, void *to, size_t length, uint64_t at)
{
	int error = z->from->read(z->from, to, length, at);

	return error ? image_place_bad(&z->place, error, "%s", z->from->why) : 0;
}

static int load_frame(struct image_zstd *z, uint64_t frame)
{
	size_t length = z->start[frame + 1] - z->start[frame];
	size_t plain = frame + 1 < z->frames ? IMAGE_FRAME : z->size - frame * IMAGE_FRAME;
	int error;

	if (z->loaded == frame)
		return 0;
	z->loaded = UINT64_MAX;
	error = read_packed(z, z->packed, length, z->start[frame]);
	if (error)
		return error;
	if (ZSTD_decompressDCtx(z->context, z->plain, IMAGE_FRAME, z->packed, length) != plain)
		return image_place_bad(&z->place, -EBADMSG, "its compressed frame %llu is damaged",
				       (unsigned long long)frame);
	z->loaded = frame;
	return 0;
}

static int zstd_read(struct image_place *p, void *to, size_t length, uint64_t at)
{
	struct image_zstd *z = (struct image_zstd *)p;

	if (at > z->size || length > z->size - at)
		return image_place_bad(p, -EBADMSG, "it is cut short");
	while (length) {
		size_t skip = at % IMAGE_FRAME;
		size_t part = length < IMAGE_FRAME - skip ? length : IMAGE_FRAME - skip;
		int error = load_frame(z, at / IMAGE_FRAME);

		if (error)
			return error;
		to = mempcpy(to, (char *)z->plain + skip, part);
		length -= part;
		at += part;
	}
	return 0;
}

static int zstd_size(struct image_place *p, uint64_t *size)
{
	*size = ((struct image_zstd *)p)->size;
	return 0;
}

/* Turn the entries, which are in z->start from index 1 on, into offsets. */
static bool add_up_table(struct image_zstd *z, uint64_t end)
{
	for (uint64_t i = 0; i < z->frames; i++) {
		struct seek_entry entry;

		memcpy(&entry, &z->start[i + 1], sizeof(entry));
		if (entry.packed > PACKED_MAX || entry.plain > IMAGE_FRAME ||
		    (entry.plain < IMAGE_FRAME && i + 1 < z->frames))
			return false;
		z->start[i + 1] = z->start[i] + entry.packed;
		z->size += entry.plain;
	}
	return z->start[z->frames] == end;
}

static int read_table(struct image_zstd *z, uint64_t size)
{
	struct seek_footer footer = { 0 };
	uint64_t length;
	int error = size < sizeof(footer) ? 0 :
		    read_packed(z, &footer, sizeof(footer), size - sizeof(footer));

	if (error)
		return error;
	z->frames = footer.frames;
	length = z->frames * sizeof(struct seek_entry);
	if (footer.magic != FOOTER_MAGIC || footer.flags || z->frames > FRAMES_MAX ||
	    sizeof(struct seek_head) + length + sizeof(footer) > size)
		return image_place_bad(&z->place, -EBADMSG,
				       "it is cut short or has extra data at the end");
	z->start = calloc(z->frames + 1, sizeof(*z->start));
	z->context = ZSTD_createDCtx();
	z->packed = malloc(PACKED_MAX);
	z->plain = malloc(IMAGE_FRAME);
	if (!z->start || !z->context || !z->packed || !z->plain)
		return image_place_bad(&z->place, -ENOMEM, "%s", strerror(ENOMEM));
	size -= length + sizeof(footer);
	error = read_packed(z, z->start + 1, length, size);
	if (!error && !add_up_table(z, size - sizeof(struct seek_head)))
		error = image_place_bad(&z->place, -EBADMSG, "its table of frames is damaged");
	return error;
}

int image_zstd_open(struct image_zstd *z, struct image_place *from, struct image_place **place)
{
	uint32_t magic;
	uint64_t size;
	int error = from->size(from, &size) ?: from->read(from, &magic, sizeof(magic), 0);

	*z = (struct image_zstd){
		.place = { .read = zstd_read, .size = zstd_size },
		.from = from, .loaded = UINT64_MAX,
	};
	*place = from;
	if (error || magic != ZSTD_MAGICNUMBER)
		return error;
	*place = &z->place;
	return read_table(z, size);
}

void image_zstd_close(struct image_zstd *z)
{
	ZSTD_freeDCtx(z->context);
	free(z->start);
	free(z->packed);
	free(z->plain);
	*z = (struct image_zstd){ 0 };
}
