// SPDX-License-Identifier: GPL-2.0
/*
 * Reads and writes the checkpoint file format.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define XXH_INLINE_ALL		/* header-only, so there is no library to link */
#include <xxhash.h>

#include "imagefile.h"

_Static_assert(sizeof(struct image_head) == 512, "file format");
_Static_assert(sizeof(struct image_entry) == 24, "file format");
_Static_assert(IMAGE_BUFFER >= CTM_REC_MAX, "a record fits");

#define SUMMED	offsetof(struct image_head, sum)

uint64_t image_sum(const void *data, size_t length)
{
	return XXH64(data, length, 0);
}

/* The checksum of the annex is that of its pieces of IMAGE_BUFFER bytes, each the next one's seed. */
static size_t annex_piece(uint64_t size, uint64_t at)
{
	return size - at < IMAGE_BUFFER ? size - at : IMAGE_BUFFER;
}

/* ---- the file backend ---- */

int image_place_bad(struct image_place *p, int error, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	vsnprintf(p->why, sizeof(p->why), format, args);
	va_end(args);
	return error;
}

static int file_write(struct image_place *p, const void *from, size_t length, uint64_t at)
{
	int fd = ((struct image_file *)p)->fd;

	while (length) {
		ssize_t put = pwrite(fd, from, length, (off_t)at);

		if (put < 0 && errno == EINTR)
			continue;
		if (put <= 0) {
			int error = put ? -errno : -EIO;

			return image_place_bad(p, error, "%s", strerror(-error));
		}
		from = (const char *)from + put;
		length -= (size_t)put;
		at += (uint64_t)put;
	}
	return 0;
}

static int file_read(struct image_place *p, void *to, size_t length, uint64_t at)
{
	int fd = ((struct image_file *)p)->fd;

	while (length) {
		ssize_t got = pread(fd, to, length, (off_t)at);

		if (got < 0 && errno == EINTR)
			continue;
		if (got < 0) {
			int error = -errno;

			return image_place_bad(p, error, "cannot be read: %s", strerror(-error));
		}
		if (!got)
			return image_place_bad(p, -EBADMSG, "it is cut short");
		to = (char *)to + got;
		length -= (size_t)got;
		at += (uint64_t)got;
	}
	return 0;
}

static int file_size(struct image_place *p, uint64_t *size)
{
	struct stat st;

	if (fstat(((struct image_file *)p)->fd, &st)) {
		int error = -errno;

		return image_place_bad(p, error, "%s", strerror(-error));
	}
	*size = (uint64_t)st.st_size;
	return 0;
}

void image_file_init(struct image_file *f, int fd)
{
	*f = (struct image_file){
		.place = { .read = file_read, .write = file_write, .size = file_size }, .fd = fd,
	};
}

/* ---- writing ---- */

void image_write_begin(struct image_writer *w, struct image_place *place)
{
	*w = (struct image_writer){ .place = place };
}

static int append_bytes(struct image_writer *w, const void *from, size_t length)
{
	int error = w->place->write(w->place, from, length, sizeof(struct image_head) + w->at);

	w->at += length;
	return error;
}

static int add_entry(struct image_writer *w, const struct image_entry *entry)
{
	if (w->count == IMAGE_RECORDS_MAX)
		return -EFBIG;
	if (w->count == w->room) {
		uint64_t room = w->room ? 2 * w->room : 1024;
		struct image_entry *table = realloc(w->table, room * sizeof(*table));

		if (!table)
			return -ENOMEM;
		w->table = table;
		w->room = room;
	}
	w->table[w->count++] = *entry;
	return 0;
}

int image_write_record(struct image_writer *w, const struct ctm_rec *rec)
{
	struct image_entry entry = { .length = (uint32_t)sizeof(*rec) + rec->len };
	int error;

	if (entry.length > CTM_REC_MAX)
		return -EBADMSG;
	entry.sum = image_sum(rec, entry.length);
	error = add_entry(w, &entry);
	return error ? error : append_bytes(w, rec, entry.length);
}

int image_write_pages(struct image_writer *w, const void *pages, size_t length)
{
	struct image_entry *entry = w->count ? &w->table[w->count - 1] : NULL;

	if (!entry || entry->pages || length % CTM_PAGE || length > IMAGE_BUFFER)
		return -EINVAL;
	entry->pages = (uint32_t)(length / CTM_PAGE);
	entry->pages_sum = length ? image_sum(pages, length) : 0;
	return append_bytes(w, pages, length);
}

int image_written(struct image_writer *w, const struct ctm_checkpoint_sum *sum)
{
	w->at += sum->length + (uint64_t)sum->pages * CTM_PAGE;
	return add_entry(w, &(struct image_entry){ sum->length, sum->pages, sum->sum, sum->pages_sum });
}

static int write_annex(struct image_writer *w, struct image_head *head)
{
	struct image_place *from = &w->annex->place;
	char *piece = malloc(IMAGE_BUFFER);
	int error = piece ? from->size(from, &head->annex_bytes) : -ENOMEM;

	for (uint64_t at = 0; !error && at < head->annex_bytes; at += IMAGE_BUFFER) {
		size_t length = annex_piece(head->annex_bytes, at);

		error = from->read(from, piece, length, at) ?: append_bytes(w, piece, length);
		head->annex_sum = error ? 0 : XXH64(piece, length, head->annex_sum);
		fallocate(w->annex->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)at,
			  IMAGE_BUFFER);
	}
	free(piece);
	return error;
}

int image_write_end(struct image_writer *w, struct image_head *head)
{
	uint64_t bytes = w->at;
	size_t table = w->count * sizeof(*w->table);
	int error = append_bytes(w, w->table, table);

	head->annex_bytes = 0;
	head->annex_sum = 0;
	if (!error && w->annex)
		error = write_annex(w, head);
	memcpy(head->magic, IMAGE_FILE_MAGIC, sizeof(head->magic));
	head->version = head->annex_bytes ? IMAGE_FILE_VERSION : 1;
	head->size = sizeof(*head);
	head->image_version = CTM_IMAGE_VERSION;
	head->bytes = bytes;
	head->records = w->count;
	head->pages = 0;
	for (uint64_t i = 0; i < w->count; i++)
		head->pages += w->table[i].pages;
	head->table_sum = image_sum(w->table, table);
	memset(head->zero, 0, sizeof(head->zero));
	head->sum = image_sum(head, SUMMED);
	return error ? error : w->place->write(w->place, head, sizeof(*head), 0);
}

void image_write_free(struct image_writer *w)
{
	free(w->table);
	w->table = NULL;
}

/* ---- reading ---- */

static __attribute__((format(printf, 3, 4))) int reader_error(struct image_reader *r, int error,
							      const char *format, ...)
{
	va_list args;

	va_start(args, format);
	vsnprintf(r->why, sizeof(r->why), format, args);
	va_end(args);
	return error;
}

static int read_at(struct image_reader *r, void *to, size_t length, uint64_t at)
{
	int error = r->place->read(r->place, to, length, at);

	return error ? reader_error(r, error, "%s", r->place->why) : 0;
}

static bool is_text(const char *text, size_t room)
{
	return memchr(text, '\0', room);
}

static int check_head(struct image_reader *r)
{
	const struct image_head *h = &r->head;

	if (memcmp(h->magic, IMAGE_FILE_MAGIC, sizeof(h->magic)))
		return reader_error(r, -EBADMSG, "it is not a checkpoint");
	if (!h->version || h->version > IMAGE_FILE_VERSION)
		return reader_error(r, -EBADMSG, "it has format version %u, but this program supports %u: use a later release of Continuum",
				    h->version, IMAGE_FILE_VERSION);
	if (h->size != sizeof(*h) || h->sum != image_sum(h, SUMMED))
		return reader_error(r, -EBADMSG, "its header is damaged");
	if (!is_text(h->comm, sizeof(h->comm)) || !is_text(h->home, sizeof(h->home)) ||
	    !is_text(h->host, sizeof(h->host)) || !is_text(h->kernel, sizeof(h->kernel)) ||
	    !is_text(h->machine, sizeof(h->machine)) || h->abi_len > sizeof(h->abi) || !h->gpid)
		return reader_error(r, -EBADMSG, "its header is invalid");
	if (strcmp(h->machine, IMAGE_MACHINE))
		return reader_error(r, -EBADMSG, "it was made on another CPU (%s)", h->machine);
	if (!ctm_image_version_ok(h->image_version))
		return reader_error(r, -EBADMSG, "its image has version %u, but this program reads %u to %u: use %s release of Continuum",
				    h->image_version, CTM_IMAGE_OLDEST, CTM_IMAGE_VERSION,
				    h->image_version > CTM_IMAGE_VERSION ? "a later" : "an earlier");
	return 0;
}

static int check_size(struct image_reader *r)
{
	const struct image_head *h = &r->head;
	uint64_t size;
	int error = r->place->size(r->place, &size);

	if (error)
		return reader_error(r, error, "%s", r->place->why);
	if (h->records > IMAGE_RECORDS_MAX || h->bytes > INT64_MAX / 2 ||
	    h->annex_bytes > INT64_MAX / 2)
		return reader_error(r, -EBADMSG, "its header is invalid");
	if (size != sizeof(*h) + h->bytes + h->records * sizeof(*r->table) + h->annex_bytes)
		return reader_error(r, -EBADMSG, "it is cut short or has extra data at the end");
	return 0;
}

static int check_table(struct image_reader *r)
{
	uint64_t bytes = 0, pages = 0;

	for (uint64_t i = 0; i < r->head.records; i++) {
		const struct image_entry *entry = &r->table[i];

		if (entry->length < sizeof(struct ctm_rec) || entry->length > CTM_REC_MAX ||
		    entry->pages > CTM_PAGES_MAX)
			return reader_error(r, -EBADMSG, "record %llu: invalid length", (unsigned long long)i);
		bytes += entry->length + (uint64_t)entry->pages * CTM_PAGE;
		pages += entry->pages;
	}
	if (bytes != r->head.bytes || pages != r->head.pages)
		return reader_error(r, -EBADMSG, "its table does not match its header");
	return 0;
}

static int read_table(struct image_reader *r)
{
	size_t length = r->head.records * sizeof(*r->table);
	int error;

	r->table = malloc(length ? length : 1);
	if (!r->table)
		return reader_error(r, -ENOMEM, "%s", strerror(ENOMEM));
	error = read_at(r, r->table, length, sizeof(r->head) + r->head.bytes);
	if (!error && image_sum(r->table, length) != r->head.table_sum)
		error = reader_error(r, -EBADMSG, "its table is damaged");
	return error ? error : check_table(r);
}

int image_open(struct image_reader *r, struct image_place *place)
{
	int error;

	memset(r, 0, sizeof(*r));
	r->place = place;
	error = read_at(r, &r->head, sizeof(r->head), 0);
	if (!error)
		error = check_head(r);
	if (!error)
		error = check_size(r);
	if (!error)
		error = read_table(r);
	if (error)
		image_close(r);
	return error;
}

static int check_record(struct image_reader *r, const struct ctm_rec *rec, const struct image_entry *entry)
{
	unsigned long long nr = r->next;
	const struct ctm_rec_pages *pages = (const void *)(rec + 1);
	const char *why = "";

	if (image_sum(rec, entry->length) != entry->sum)
		return reader_error(r, -EBADMSG, "record %llu is damaged", nr);
	if (rec->len != entry->length - sizeof(*rec) || rec->type == CTM_REC_ABORT)
		return reader_error(r, -EBADMSG, "record %llu: not valid in a checkpoint", nr);
	if (ctm_image_check(&r->check, rec, entry->length, &why))
		return reader_error(r, -EBADMSG, "record %llu: %s", nr, why);
	if (entry->pages != (rec->type == CTM_REC_PAGES ? pages->count : 0))
		return reader_error(r, -EBADMSG, "record %llu: wrong number of pages", nr);
	return 0;
}

int image_next(struct image_reader *r, void *buffer)
{
	const struct image_entry *entry = &r->table[r->next];
	int error;

	if (r->next == r->head.records)
		return r->check.ended ? 0 : reader_error(r, -EBADMSG, "it has no end record");
	error = read_at(r, buffer, entry->length, sizeof(r->head) + r->at);
	if (!error)
		error = check_record(r, buffer, entry);
	if (error)
		return error;
	if (!r->next && ((const struct ctm_rec_head *)((struct ctm_rec *)buffer + 1))->gpid !=
			r->head.gpid)
		return reader_error(r, -EBADMSG, "its image belongs to another process than its header");
	return image_skip(r);
}

bool image_skip(struct image_reader *r)
{
	if (r->next == r->head.records)
		return false;
	r->at += r->table[r->next].length + (uint64_t)r->table[r->next].pages * CTM_PAGE;
	r->next++;
	return true;
}

/* The position in the file of the record that was passed last. */
static uint64_t last_position(const struct image_reader *r)
{
	const struct image_entry *entry = &r->table[r->next - 1];

	return sizeof(r->head) + r->at - entry->length - (uint64_t)entry->pages * CTM_PAGE;
}

long image_record(struct image_reader *r, void *buffer)
{
	const struct image_entry *entry = &r->table[r->next - 1];
	int error = read_at(r, buffer, entry->length, last_position(r));

	if (!error && image_sum(buffer, entry->length) != entry->sum)
		error = reader_error(r, -EBADMSG, "record %llu is damaged", (unsigned long long)r->next - 1);
	return error ?: (long)entry->length;
}

int image_update(struct image_reader *r, const struct ctm_rec *rec)
{
	struct image_entry *entry = &r->table[r->next - 1];
	uint64_t entry_at = sizeof(r->head) + r->head.bytes + (r->next - 1) * sizeof(*entry);

	entry->sum = image_sum(rec, entry->length);
	r->head.table_sum = image_sum(r->table, r->head.records * sizeof(*entry));
	r->head.sum = image_sum(&r->head, SUMMED);
	return r->place->write(r->place, rec, entry->length, last_position(r)) ?:
	       r->place->write(r->place, entry, sizeof(*entry), entry_at) ?:
	       r->place->write(r->place, &r->head, sizeof(r->head), 0);
}

long image_pages(struct image_reader *r, void *buffer)
{
	const struct image_entry *entry = &r->table[r->next - 1];
	size_t length = (size_t)entry->pages * CTM_PAGE;
	int error = read_at(r, buffer, length, sizeof(r->head) + r->at - length);

	if (error)
		return error;
	if (length && image_sum(buffer, length) != entry->pages_sum)
		return reader_error(r, -EBADMSG, "the pages of record %llu are damaged",
				    (unsigned long long)r->next - 1);
	return (long)length;
}

int image_read_annex(struct image_reader *r, void *to, size_t length, uint64_t at)
{
	const struct image_head *h = &r->head;

	if (at > h->annex_bytes || length > h->annex_bytes - at)
		return reader_error(r, -EBADMSG, "its temporary files are cut short");
	return read_at(r, to, length, sizeof(*h) + h->bytes + h->records * sizeof(*r->table) + at);
}

int image_check_annex(struct image_reader *r, void *buffer)
{
	uint64_t sum = 0;

	for (uint64_t at = 0; at < r->head.annex_bytes; at += IMAGE_BUFFER) {
		size_t length = annex_piece(r->head.annex_bytes, at);
		int error = image_read_annex(r, buffer, length, at);

		if (error)
			return error;
		sum = XXH64(buffer, length, sum);
	}
	return sum == r->head.annex_sum ? 0 :
	       reader_error(r, -EBADMSG, "its temporary files are damaged");
}

void image_rewind(struct image_reader *r)
{
	r->next = 0;
	r->at = 0;
	memset(&r->check, 0, sizeof(r->check));
}

void image_close(struct image_reader *r)
{
	free(r->table);
	r->table = NULL;
}
