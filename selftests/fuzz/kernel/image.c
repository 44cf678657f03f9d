// SPDX-License-Identifier: GPL-2.0
/*
 * Checkpoint images: dump one, and restore it with or without damage.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/image.h"
#include "fuzzer.h"

#define IMAGE_MAX	(16u << 20)

/* Returns the image, which the caller may free, or NULL. With @to_file it is always NULL. */
struct image *image_dump(uint64_t gpid, bool to_file)
{
	struct ctm_checkpoint header = { .gpid = gpid };
	struct image *image = NULL;
	int fd = open_device(), file = to_file ? memfd_create("image", MFD_CLOEXEC) : -1;
	ssize_t got;

	if (to_file) {
		header.flags = CTM_CHECKPOINT_FILE;
		header.fd = file;
	}
	if (CALL(fd, CTM_IOC_CHECKPOINT, &header) || header.bytes > IMAGE_MAX)
		goto out;
	image = malloc(sizeof(*image) + header.bytes);
	if (!image)
		goto out;
	*image = (struct image){ .header = header };
	while ((got = read(fd, image->data + image->size, header.bytes - image->size)) > 0)
		image->size += got;
	if (to_file || image->size != header.bytes) {
		free(image);
		image = NULL;
	}
out:
	close(file);
	close(fd);
	return image;
}

/* Writes a record twice, not at all, or with damaged fields. */
static void write_damaged(int fd, const char *record, size_t size)
{
	size_t skip = one_in(8) ? 0 : sizeof(struct ctm_rec);
	char *copy = malloc(size);

	if (!copy)
		return;
	memcpy(copy, record, size);
	if (one_in(16))
		write(fd, copy, size);
	else
		mutate(copy + skip, size - skip);
	if (!one_in(16))
		write(fd, copy, size);
	free(copy);
}

static void write_records(int fd, const struct image *image, bool damage)
{
	uint64_t victim = damage ? below(image->header.records) : UINT64_MAX;

	for (size_t at = 0, n = 0; at < image->size; n++) {
		struct ctm_rec_pages pages = { 0 };
		struct ctm_rec record;
		size_t data;

		memcpy(&record, image->data + at, sizeof(record));
		if (record.type == CTM_REC_PAGES)
			memcpy(&pages, image->data + at + sizeof(record), sizeof(pages));
		data = pages.from ? 0 : pages.count * 4096ul;
		COUNT(calls);
		if (n == victim)
			write_damaged(fd, image->data + at, sizeof(record) + record.len);
		else if (write(fd, image->data + at, sizeof(record) + record.len) < 0)
			return;
		at += sizeof(record) + record.len;
		if (data && write(fd, image->data + at, data) < 0)
			return;
		at += data;
	}
}

/* Returns the GPID of the new process, whose deputy file @fd then is, or 0. */
uint64_t image_restore(int fd, const struct image *image, unsigned int flags)
{
	struct ctm_restore restore = {
		.flags = flags | CTM_RESTORE_BEGIN,
		.gpid = image->header.gpid,
		.stream = { 0, 0, 0 },
		.abi_len = image->header.abi_len,
	};
	/* Mostly keep the ioctls intact, so that the damaged record gets as far as it can. */
	bool damage = mutating && !one_in(4);

	mutating &= !damage;
	memcpy(restore.abi, image->header.abi, sizeof(restore.abi));
	if (CALL(fd, CTM_IOC_RESTORE, &restore))
		return 0;
	write_records(fd, image, damage);
	restore.flags = flags;
	restore.nshared = one_in(4);
	if (CALL(fd, CTM_IOC_RESTORE, &restore))
		return 0;
	COUNT(restored);
	return restore.gpid;
}
