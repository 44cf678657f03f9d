// SPDX-License-Identifier: GPL-2.0
/*
 * Mapped files that the destination lacks, such as a library that an upgrade has replaced.
 *
 * The image has the whole file as a sealed memfd, and the changed pages of its mappings as usual.
 * So MADV_DONTNEED brings the file's bytes back, mremap(2) reaches the rest of the file, and all
 * members share one copy.
 */
#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/mm.h>

#include "base/fs_kind.h"
#include "compat/compat.h"
#include "dump/internal.h"

#define COPIES_MAX	1024
#define MEMORY_PART	16	/* of the node's memory, which may have to hold the image */
#define EXCESS_MAX	(4 << 20)
#define NAME_ROOM	128

bool ctm_may_read_mapped(struct ctm_dump *c, const struct file *f)
{
	const struct inode *inode = file_inode(f);

	if (!ctm_in_view(f))
		return ctm_task_may(c->leader, file_user_path(f), MAY_READ);
	/* Home decides. Do not try what it would probably refuse. */
	return inode->i_mode & (uid_eq(inode->i_uid, task_uid(c->leader)) ? 0400 : 0004);
}

bool ctm_has_file_server(const struct file *f)
{
	const struct super_block *sb = file_inode(f)->i_sb;

	return ctm_fs_shared(sb) || (sb->s_magic == FUSE_SUPER_MAGIC && !ctm_in_view(f));
}

/*
 * The copy crosses in the freeze, and the destination has admitted only the mapped pages. But
 * /proc/PID/exe needs all of a program.
 */
static bool is_worth_sending(const struct ctm_files *t, const struct ctm_area *a)
{
	return i_size_read(file_inode(a->file)) <= 2 * (a->end - a->start) + EXCESS_MAX ||
	       ctm_is_program(t, a->file);
}

/* A file server may have dropped the parts that are not mapped. */
static bool may_add(const struct ctm_files *t, const struct ctm_area *a)
{
	const struct file *f = a->file;
	u64 room = min_t(u64, t->checkpoint ? t->c->keep_max : CTM_COPY_MAX,
			 totalram_pages() / MEMORY_PART * PAGE_SIZE);

	return S_ISREG(file_inode(f)->i_mode) && !(f->f_flags & O_DIRECT) && t->n < CTM_FILES_MAX &&
	       t->copied_bytes + i_size_read(file_inode(f)) <= room &&
	       (t->checkpoint || is_worth_sending(t, a)) && !ctm_has_file_server(f) &&
	       ctm_members_are_equals(t) && ctm_may_read_mapped(t->c, f);
}

static struct ctm_open *get_copy(struct ctm_files *t, const struct ctm_area *a,
				 struct ctm_open *fd_entry)
{
	struct file *f = a->file;
	unsigned int count = 0;
	struct ctm_open *o;

	for (u32 id = t->last_copy; id; id = t->o[id - 1].next, count++)
		if (ctm_shmem_same(t->o[id - 1].file, f))
			return &t->o[id - 1];
	o = count < COPIES_MAX && may_add(t, a) ? ctm_files_add(t, f, true) : NULL;
	if (!o)
		return NULL;
	if (fd_entry)
		fd_entry->own++;
	o->kind = CTM_FILE_MEMFD;
	o->copy = true;
	o->peer = o->id;
	o->next = t->last_copy;
	t->last_copy = o->id;
	t->copied_bytes += i_size_read(file_inode(f));
	return o;
}

bool ctm_copy_area(struct ctm_files *t, struct ctm_area *a, struct ctm_open *fd_entry)
{
	const struct ctm_open *o = get_copy(t, a, fd_entry);

	if (!o)
		return false;
	a->kind = CTM_VMA_FILE_PRIVATE;
	a->id = o->id;
	return true;
}

/* This does not seek for holes, because another process may share the position. */
int ctm_copy_put(struct ctm_dump *c, const struct ctm_open *o)
{
	struct ctm_rec_file *r = c->buf + sizeof(struct ctm_rec);
	loff_t size = min_t(loff_t, i_size_read(file_inode(o->file)), CTM_COPY_MAX);

	*r = (struct ctm_rec_file){
		.id = o->id, .kind = CTM_FILE_MEMFD, .oflags = O_RDONLY | O_LARGEFILE,
		.peer = o->id, .size = size, .u[0] = CTM_SEALS_ALL,
		.mode = S_IFREG | 0400 | (file_inode(o->file)->i_mode & 0111),
	};
	r->path_len = scnprintf(r->path, NAME_ROOM, "%pd", file_user_path(o->file)->dentry);
	return ctm_put_buf(c, CTM_REC_FILE, sizeof(*r) + r->path_len) ?:
	       ctm_put_range(c, o, o->file, 0, c->trial ? 0 : size);
}
