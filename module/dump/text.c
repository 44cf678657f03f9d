// SPDX-License-Identifier: GPL-2.0
/*
 * The read position in a text that the kernel generates, in /proc, /sys or a cgroup.
 *
 * The destination makes the text anew, with other lengths. At the old offset, the process would get
 * the tail of another line. A seq_file keeps the record that is being read in its buffer, so the
 * image has the unread part of that. Most texts are a single record.
 */
#include <linux/file.h>
#include <linux/magic.h>
#include <linux/seq_file.h>
#include <linux/slab.h>
#include <linux/string.h>
#include <linux/uaccess.h>

#include "dump/internal.h"

/* Copy the seq_file of @f, which may have been freed. Return false if @f is not a text. */
static bool peek_text(const struct file *f, struct seq_file *copy)
{
	unsigned long magic = file_inode(f)->i_sb->s_magic;

	return (magic == PROC_SUPER_MAGIC || magic == SYSFS_MAGIC ||
		magic == CGROUP2_SUPER_MAGIC) && f->private_data &&
	       !copy_from_kernel_nofault(copy, f->private_data, sizeof(*copy)) && copy->file == f;
}

/*
 * The removal of an entry of /proc frees the seq_files of its open files. The files of a task are
 * not such entries, and have their operations without a wrapper.
 */
static bool keeps_seq_file(const struct file *f)
{
	static const char *const permanent[] = {
		"buddyinfo", "cmdline", "cpuinfo", "diskstats", "filesystems", "interrupts",
		"loadavg", "meminfo", "partitions", "stat", "uptime", "version", "vmstat",
		"zoneinfo",
	};
	const struct dentry *dentry = f->f_path.dentry;		/* /proc has no rename */

	return dentry->d_sb->s_magic != PROC_SUPER_MAGIC || f->f_op->llseek == seq_lseek ||
	       (dentry->d_parent == dentry->d_sb->s_root &&
		match_string(permanent, ARRAY_SIZE(permanent), dentry->d_name.name) >= 0);
}

/* Return the seq_file of @f if that is a text which lasts as long as @f, or NULL. */
static struct seq_file *text_of(const struct file *f)
{
	struct seq_file copy;

	return keeps_seq_file(f) && peek_text(f, &copy) ? f->private_data : NULL;
}

/* Was @m opened by single_open()? Its functions are not exported, so compare with a sample. */
static bool is_single_record(const struct seq_file *m)
{
	struct file *sample = kzalloc(sizeof(*sample), GFP_KERNEL);
	void *start;
	bool ret = false;

	if (sample && !single_open(sample, NULL, NULL)) {
		ret = !copy_from_kernel_nofault(&start, &m->op->start, sizeof(start)) &&
		      start == ((struct seq_file *)sample->private_data)->op->start;
		single_release(NULL, sample);
	}
	kfree(sample);
	return ret;
}

enum ctm_seek ctm_text_position(const struct file *f)
{
	struct seq_file m;

	if (!f->f_pos || !peek_text(f, &m) || m.read_pos != f->f_pos || m.count)
		return CTM_SEEK_EXACT;
	/* The file "maps" ends with a negative index. */
	if (m.index < 0 || file_inode(f)->i_sb->s_magic == SYSFS_MAGIC || is_single_record(&m))
		return CTM_SEEK_END;
	return CTM_SEEK_LINE;
}

static size_t entry_size(size_t len)
{
	return sizeof(struct ctm_rec_text) + ALIGN(len, 8);
}

/* Write the entry for @o to @to. Return its size, which is 0 if none is needed, or -E2BIG. */
static ssize_t fill_entry(const struct ctm_open *o, struct ctm_rec_text *to, size_t room)
{
	struct seq_file *m = text_of(o->file);
	ssize_t size = 0;

	/* Only a process outside the job can have the lock, and it moves the position anyway. */
	if (!m || !mutex_trylock(&m->lock))
		return 0;
	if (m->count && m->read_pos == o->file->f_pos)
		size = entry_size(m->count) <= room ? entry_size(m->count) : -E2BIG;
	if (size > 0) {
		memset(to, 0, size);
		*to = (struct ctm_rec_text){ .pos = m->read_pos, .fd = o->fd, .len = m->count };
		memcpy(to + 1, m->buf + m->from, m->count);
	}
	mutex_unlock(&m->lock);
	return size;
}

int ctm_dump_texts(struct ctm_dump *c)
{
	const struct ctm_files *t = &ctm_state(c)->files;
	size_t at = sizeof(struct ctm_rec);
	const struct ctm_open *o;
	ssize_t size;

	for (o = t->o; o < t->o + t->n; o++) {
		if (o->holder != ctm_present(c) || o->kind != CTM_FILE_PATH || o->fd < 0)
			continue;
		size = fill_entry(o, c->buf + at, CTM_REC_MAX - at);
		if (size < 0)
			return ctm_fail(c, -EBUSY, "fd %d (%pD): too much of its text is unread",
					o->fd, o->file);
		at += size;
	}
	at -= sizeof(struct ctm_rec);
	return at ? ctm_put_record(c, CTM_REC_TEXTS, 0, at) : 0;
}

/* The restorer has sought to the position, so the file goes on with the following record. */
static int replace_unread(struct seq_file *m, const struct ctm_rec_text *text)
{
	size_t size = max_t(size_t, text->len, PAGE_SIZE);
	char *buf;

	if (m->read_pos != text->pos)
		return 0;
	if (!m->buf || m->size < text->len) {
		buf = kvmalloc(size, GFP_KERNEL_ACCOUNT);
		if (!buf)
			return -ENOMEM;
		kvfree(m->buf);
		m->buf = buf;
		m->size = size;
	}
	memcpy(m->buf, text + 1, text->len);
	m->from = 0;
	m->count = text->len;
	return 0;
}

static int restore_text(const struct ctm_rec_text *text)
{
	struct file *f = fget(text->fd);
	struct seq_file *m = f && f->f_mode & FMODE_READ ? text_of(f) : NULL;
	int err = 0;

	if (m && mutex_trylock(&m->lock)) {
		err = replace_unread(m, text);
		mutex_unlock(&m->lock);
	}
	if (f)
		fput(f);
	return err;
}

int ctm_texts_restore(const void *texts, size_t size)
{
	const struct ctm_rec_text *text;
	size_t at;
	int err = 0;

	for (at = 0; !err && at < size; at += entry_size(text->len)) {
		text = texts + at;
		if (size - at < sizeof(*text) || size - at < entry_size(text->len))
			return -EBADMSG;
		err = restore_text(text);
	}
	return err;
}
